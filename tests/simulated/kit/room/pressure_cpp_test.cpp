// Tests which typed C++ actors a node passivates when it is short of memory.
#include <mesh_test.hpp>

#include "simulated/kit/room/memory_gauge.h"
#include "unit/node/api/cpp/check.hpp"

namespace
{

struct saved {
    int count = 0;
    int add()
    {
        return ++count;
    }
};
MESH_FIELDS(saved, count);
MESH_METHODS(saved, add);

struct cached {
    int count = 0, cache = 0;
    int add()
    {
        return count = ++cache;
    }
};
MESH_FIELDS(cached, count);
MESH_UNSAVED(cached, cache);
MESH_METHODS(cached, add);

struct part {
    int count = 0, cache = 0;
};
MESH_FIELDS(part, count);
MESH_UNSAVED(part, cache);

struct nested {
    std::vector<part> parts = {{}};
    int add()
    {
        return parts[0].count = ++parts[0].cache;
    }
};
MESH_FIELDS(nested, parts);
MESH_METHODS(nested, add);

struct fleeting {
    int count = 0;
    int add()
    {
        return ++count;
    }
};
MESH_UNSAVED(fleeting, count);
MESH_METHODS(fleeting, add);

template <class T> void serve(bool is_passivated)
{
    auto options = quiet(1);
    options.store = mesh_test_store();
    mesh::node node(options);
    node.add<T>("Counter");
    node.add_capability("c");
    auto counter = node.get<T>("c", "x");
    CHECK(counter.call(&T::add) == 1);
    gauge_set(node.get(), GAUGE_MIB);
    mesh_test_advance(5000);
    mesh_stats stats = {};
    stats.size = sizeof stats;
    CHECK(mesh_stats_read(node.get(), nullptr, nullptr, &stats) == MESH_OK);
    CHECK(stats.passivations == (is_passivated ? 1U : 0U));
    gauge_set(node.get(), 0);
    CHECK(counter.call(&T::add) == 2);
}

template <class T> void keeps_its_count(bool is_passivated)
{
    mesh_test_begin(1);
    serve<T>(is_passivated);
    mesh_test_end();
}

} // namespace

int main()
{
    keeps_its_count<saved>(true);
    keeps_its_count<cached>(false);
    keeps_its_count<nested>(false);
    keeps_its_count<fleeting>(false);
    return failures != 0;
}
