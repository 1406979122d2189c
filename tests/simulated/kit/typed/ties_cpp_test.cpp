// The timers and subscriptions of a typed actor in C++ move and are saved with its state.
#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

namespace
{

using namespace std::chrono_literals;

int heard, rings;

struct clock_tower {
    int strikes = 0;

    void init(mesh::process &self)
    {
        self.subscribe("news");
    }
    void wind(mesh::process &self)
    {
        self.send_after(1min, &clock_tower::strike, 3);
    }
    void strike(int times)
    {
        strikes += times;
        rings++;
    }
    void hear() const
    {
        heard++;
    }
};
MESH_FIELDS(clock_tower, strikes);
MESH_METHODS(clock_tower, wind, strike, hear);

// It has no snapshots, so each of its starts runs init.
struct echo {
    void init(mesh::process &self)
    {
        self.every(1min, &echo::ring);
    }
    void listen(mesh::process &self)
    {
        self.subscribe("news");
    }
    void ring()
    {
        rings++;
    }
    void hear()
    {
        heard++;
    }
};
MESH_METHODS(echo, listen, ring, hear);

template <class T> mesh::node_ref join(const char *name, mesh_store *store)
{
    mesh_node_options options{};
    mesh_node *started = nullptr;
    options.size = sizeof options;
    options.name = name;
    options.store = store;
    mesh::check(mesh_node_start(&options, &started));
    mesh_test_join(started);
    mesh::node_ref node(started);
    node.add<T>("Subject");
    node.add_capability("c");
    mesh_test_advance(8000);
    return node;
}

// The process gets one call, and then loses its node.
template <class T> void check_ties(void (T::*method)(mesh::process &), bool has_store, bool kills)
{
    mesh_test_begin(1);
    heard = rings = 0;
    mesh_store *store = has_store ? mesh_test_store() : nullptr;
    const mesh::node_ref a = join<T>("a@test", store);
    a.get<T>("c", "x").call(method);
    if (kills)
        mesh_test_crash(a.get());
    const mesh::node_ref b = join<T>("b@test", store);
    if (!kills)
        mesh::check(mesh_node_stop(a.get()));
    mesh_test_advance(55000);
    mesh::check(mesh_publish(b.get(), mesh_str("news"), mesh_constant(":hear")));
    mesh_test_settle();
    CHECK(heard == 1);
    CHECK(rings == 1);
    mesh_test_end();
}

} // namespace

int main()
{
    check_ties(&clock_tower::wind, false, false);
    check_ties(&clock_tower::wind, true, false);
    check_ties(&clock_tower::wind, true, true);
    check_ties(&echo::listen, false, false);
    check_ties(&echo::listen, true, false);
    return failures != 0;
}
