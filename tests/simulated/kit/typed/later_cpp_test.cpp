// Deferred calls of a C++ actor whose callers go, or which moves.
#include <algorithm>

#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

namespace
{

std::string told;

struct room {
    int rounds = 0;
    std::vector<mesh::deferred<int>> waiting;

    void wait(mesh::process &self, mesh::deferred<int> &reply)
    {
        self.allow_repeat();
        waiting.push_back(std::move(reply));
    }
    int open()
    {
        for (auto &reply : waiting)
            reply.reply(rounds);
        rounds++;
        return static_cast<int>(std::exchange(waiting, {}).size());
    }
    void handle_leaving(mesh::process &, mesh::term reason)
    {
        char text[32];
        told += mesh_inspect_text(reason, text, sizeof text);
        waiting.erase(std::remove_if(waiting.begin(), waiting.end(), [](auto &reply) { return !reply.is_waiting(); }),
                      waiting.end());
    }
};
MESH_FIELDS(room, rounds);
MESH_UNSAVED(room, waiting);
MESH_METHODS(room, wait, open);

mesh_node *start(const char *name, mesh_store *store, const mesh_module &module, bool serves)
{
    mesh_node_options options{};
    options.size = sizeof options;
    options.name = name;
    options.store = store;
    options.reloadable = true;
    mesh_node *node = nullptr;
    CHECK(mesh_node_start(&options, &node) == MESH_OK);
    CHECK(mesh_register_module(node, &module) == MESH_OK);
    mesh_test_join(node);
    if (serves)
        CHECK(mesh_register_capability(node, "c", nullptr) == MESH_OK);
    return node;
}

void wait_in_room(mesh_node *node, std::uint32_t timeout_ms, int &error)
{
    mesh_request to{};
    to.capability = "c";
    to.module = "Room";
    to.id = mesh_str("a");
    to.payload = mesh_constant(":wait");
    to.timeout_ms = timeout_ms;
    const auto done = [](void *context, int outcome, const mesh_result *) { *static_cast<int *>(context) = outcome; };
    CHECK(mesh_call_async(node, &to, done, &error) == MESH_OK);
}

void the_destructor_of_a_state_does_not_drop_its_repeatable_calls()
{
    for (const bool is_durable : {false, true}) {
        mesh_test_begin(0);
        told.clear();
        mesh_store *store = is_durable ? mesh_test_store() : nullptr;
        mesh_module module = mesh::typed_module<room>("Room");
        const mesh_module *modules[] = {&module};
        mesh_node *caller = start("a@test", store, module, false), *first = start("b@test", store, module, true);
        int patient = -1, hasty = -1;
        mesh_test_advance(3000);
        wait_in_room(caller, 60000, patient);
        wait_in_room(caller, 100, hasty);
        mesh_test_advance(300);
        module.post_attempts++;
        CHECK(mesh_replace_modules(first, modules, 1, nullptr) == MESH_OK);
        (void)start("c@test", store, module, true);
        CHECK(mesh_node_stop(first) == MESH_OK);
        CHECK(told == ":timeout:reload:move");
        CHECK(std::string(mesh_test_call(caller, "c", "Room", "a", ":open")) == "1");
        mesh_test_settle();
        CHECK(patient == MESH_OK);
        CHECK(hasty == MESH_ETIMEOUT);
        mesh_test_end();
    }
}

} // namespace

int main()
{
    the_destructor_of_a_state_does_not_drop_its_repeatable_calls();
    return failures != 0;
}
