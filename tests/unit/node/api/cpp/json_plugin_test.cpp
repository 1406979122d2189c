// Tests that the cached description of a type is safe for threads that race to fill it, and ends with its plugin.
#include <dlfcn.h>

#include <array>
#include <thread>

#include "unit/node/api/cpp/check.hpp"

namespace
{

constexpr const char *first = R"({"id":7})", *second = R"({"id":["a"]})";

// Returns the loaded plugin, or null.
void *check_plugin(const char *path, const char *own, const char *other)
{
    void *plugin = dlopen(path, RTLD_NOW | RTLD_LOCAL);
    if (!CHECK(plugin != nullptr))
        return nullptr;
    const auto echoes = reinterpret_cast<bool (*)(const char *)>(dlsym(plugin, "json_plugin_echoes"));
    std::array<std::thread, 4> threads;
    for (std::thread &each : threads)
        each = std::thread([&] { CHECK(echoes(own) && !echoes(other)); });
    for (std::thread &each : threads)
        each.join();
    return plugin;
}

void unload(void *plugin)
{
    CHECK(plugin != nullptr && dlclose(plugin) == 0);
}

} // namespace

int main()
{
    CHECK(mesh::to_json(1) == "1"); // This use makes a static link include the functions that the plugins need.
    for (int round = 0; round < 3; round++) {
        unload(check_plugin(FIRST_PLUGIN, first, second));
        void *beside = check_plugin(SECOND_PLUGIN, second, first);
        unload(check_plugin(FIRST_PLUGIN, first, second));
        unload(beside);
    }
    return failures != 0;
}
