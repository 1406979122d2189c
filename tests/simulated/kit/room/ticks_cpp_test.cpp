// A typed actor in C++ keeps ticking while a flood keeps its mailbox full, and afterwards.
#include <mesh_test.hpp>

#include "simulated/kit/room/work.h"
#include "unit/node/api/cpp/check.hpp"

namespace
{

using namespace std::chrono_literals;

int ticks, inputs;

struct arena {
    int events = 0;

    void open(mesh::process &self, bool repeats)
    {
        if (repeats)
            self.every(50ms, &arena::tick, true);
        else
            self.send_after(50ms, &arena::tick, false);
    }
    void tick(mesh::process &self, bool repeats)
    {
        events++;
        ticks++;
        if (!repeats)
            open(self, false);
    }
    void input()
    {
        events++;
        inputs++;
        work(1);
    }
};
MESH_FIELDS(arena, events);
MESH_METHODS(arena, open, tick, input);

void flood(bool repeats, bool has_store)
{
    auto options = quiet(1);
    options.store = has_store ? mesh_test_store() : nullptr;
    mesh::node node(options);
    node.add<arena>("Arena");
    node.add_capability("c");
    auto room = node.get<arena>("c", "x");
    room.call(&arena::open, repeats);
    int sent = 0;
    for (const std::uint64_t end_ms = mesh_test_now_ms() + 2000; mesh_test_now_ms() < end_ms;) {
        while (node.try_cast({"c", "Arena", "x"}, mesh::message_for(&arena::input)) == MESH_OK)
            sent++;
        if (!mesh_test_step())
            work(1);
    }
    CHECK(sent - inputs > 4000);
    CHECK(ticks >= 38 && ticks <= 40);
    mesh_test_advance(5000);
    CHECK(inputs == sent);
    const int before = ticks;
    mesh_test_advance(1000);
    CHECK(ticks - before == 20);
}

} // namespace

int main()
{
    for (int i = 0; i < 4; i++) {
        mesh_test_begin(0);
        ticks = inputs = 0;
        flood(i % 2 == 1, i >= 2);
        mesh_test_end();
    }
    return failures != 0;
}
