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

// This class has no snapshots, so each of its starts runs init.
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

// Each dose begins a chain of timers. All the patient's data is saved, so it cannot tell that it has moved.
struct patient {
    int health = 0;

    void dose(mesh::process &self)
    {
        self.send_after(1min, &patient::heal, 5);
    }
    void heal(mesh::process &self, int left)
    {
        health++;
        rings++;
        if (left > 1)
            self.send_after(1min, &patient::heal, left - 1);
    }
};
MESH_FIELDS(patient, health);
MESH_METHODS(patient, dose, heal);

// Each join begins a chain of timers, and the stage's only client joins again after a move.
struct stage {
    int shows = 0;

    void join(mesh::process &self, const mesh::client &)
    {
        shows++;
        self.send_after(1min, &stage::play);
    }
    void play(mesh::process &self)
    {
        rings++;
        self.send_after(1min, &stage::play);
    }
};
MESH_FIELDS(stage, shows);
MESH_METHODS(stage, join, play);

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

// Calls the process once, and then stops or kills its node.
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

void check_equal_chains_around_a_move(bool has_store)
{
    mesh_test_begin(1);
    rings = 0;
    mesh_store *store = has_store ? mesh_test_store() : nullptr;
    const mesh::node_ref a = join<patient>("a@test", store);
    a.get<patient>("c", "x").call(&patient::dose);
    const mesh::node_ref b = join<patient>("b@test", store);
    mesh::check(mesh_node_stop(a.get()));
    b.get<patient>("c", "x").call(&patient::dose);
    mesh_test_advance(400000);
    CHECK(rings == 10);
    mesh_test_end();
}

void check_chain_of_a_client()
{
    mesh_test_begin(1);
    rings = 0;
    const mesh::node_ref a = join<stage>("a@test", nullptr);
    (void)mesh_test_client_join(mesh_test_connect(a.get(), "ann", nullptr), "c", "Subject", "x", "%{}");
    const mesh::node_ref b = join<stage>("b@test", nullptr);
    mesh::check(mesh_node_stop(a.get()));
    (void)mesh_test_client_join(mesh_test_connect(b.get(), "ann", nullptr), "c", "Subject", "x", "%{}");
    mesh_test_advance(330000);
    CHECK(rings == 5);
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
    check_equal_chains_around_a_move(false);
    check_equal_chains_around_a_move(true);
    check_chain_of_a_client();
    return failures != 0;
}
