// Tests which C++ classes are durable, and which of their processes need no row in the store.
#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

namespace
{

struct player {
    int score = 0;
    std::string title = "novice";

    int win(int points)
    {
        return score += points;
    }
    void stop(mesh::process &self)
    {
        self.stop();
    }
    void stop_quietly(mesh::process &self)
    {
        try {
            self.stop();
        } catch (const mesh::error &) {
            title = "stuck";
        }
    }
    void retire(mesh::process &self)
    {
        self.checkpoint();
        self.forget();
    }
};
MESH_FIELDS(player, score, title);
MESH_METHODS(player, win, stop, stop_quietly, retire);

struct merging {
    int score = 0;

    int win(int points)
    {
        return score += points;
    }
    void conflict(mesh::process &, const merging &other)
    {
        score += other.score;
    }
};
MESH_FIELDS(merging, score);
MESH_METHODS(merging, win);

struct by_hand {
    int score = 0;

    int win(int points)
    {
        return score += points;
    }
    int snapshot(mesh::process &) const
    {
        return score;
    }
    void restore(mesh::process &, mesh::term saved)
    {
        score = saved.as<int>();
    }
};
MESH_METHODS(by_hand, win);

struct worker {
    void stop(mesh::process &self)
    {
        self.stop();
    }
};
MESH_FIELDS(worker);
MESH_METHODS(worker, stop);

int tickets_drawn;

struct ticket {
    int number = ++tickets_drawn;

    int read() const
    {
        return number;
    }
};
MESH_FIELDS(ticket, number);
MESH_METHODS(ticket, read);

int coins_tossed;
std::int64_t time_now = 1800000000;

// The default state varies: each two consecutive objects get the same side. So a process equals the first sample that
// the library constructs of its class.
struct coin {
    int side = coins_tossed++ / 2 % 2;

    std::int64_t read() const
    {
        return side;
    }
};
MESH_FIELDS(coin, side);
MESH_METHODS(coin, read);

struct trial {
    std::vector<int> visits;
    std::vector<std::chrono::seconds> began = {std::chrono::seconds(time_now)};

    std::int64_t read() const
    {
        return began[0].count();
    }
};
MESH_FIELDS(trial, visits, began);
MESH_METHODS(trial, read);

template <class T, class... Settings> int score_after_a_kill(Settings... settings)
{
    mesh::test test;
    test.add<T>("Player", settings...);
    test.add_capability("game");
    const auto ada = test.get<T>("game", "ada");
    ada.call(&T::win, 7);
    test.restart();
    return ada.call(&T::win, 0);
}

void a_class_that_saves_something_is_durable_unless_it_opts_out()
{
    CHECK(score_after_a_kill<player>() == 7);
    CHECK(score_after_a_kill<player>(mesh::durable(true)) == 7);
    CHECK(score_after_a_kill<by_hand>() == 7);
    CHECK(score_after_a_kill<player>(mesh::durable(false)) == 0);
    CHECK(score_after_a_kill<player>([](mesh_module &module) { module.durable = false; }) == 0);
    CHECK(score_after_a_kill<merging>() == 0);
}

template <class... Settings> void check_stop(bool succeeds, int score_after, Settings... settings)
{
    mesh::test test;
    test.add<player>("Player", settings...);
    test.add_capability("game");
    const auto ada = test.get<player>("game", "ada");
    ada.call(&player::win, 7);
    CHECK(static_cast<bool>(ada.try_call(&player::stop)) == succeeds);
    CHECK(ada.call(&player::win, 0) == score_after);
    CHECK(static_cast<bool>(ada.try_call(&player::stop_quietly)) == succeeds);
    ada.call(&player::win, 1);
    test.passivate("game");
    ada.call(&player::retire);
    CHECK(ada.call(&player::win, 0) == 0);
}

void a_stop_needs_a_setting_and_forgetting_does_not()
{
    check_stop(false, 7);
    check_stop(true, 7, mesh::durable);
    check_stop(true, 0, mesh::durable(false));

    mesh::test test;
    test.add<worker>("Worker");
    test.add_capability("game");
    CHECK(test.get<worker>("game", "w").try_call(&worker::stop).number() == MESH_OK);
}

void only_a_state_that_a_new_process_would_not_have_is_stored()
{
    mesh_test_begin(1);
    auto options = quiet(1);
    const mesh_store *store = options.store = mesh_test_store();
    const auto is_stored = [store](const char *module) {
        mesh::buffer state;
        const mesh_store_key key = {"game", module, mesh_str("ada")};
        return store->load(store->context, &key, &state) == MESH_OK;
    };
    {
        mesh::node node(options);
        node.add<player>("Player");
        node.add<ticket>("Ticket");
        node.add_capability("game");
        CHECK(node.get<player>("game", "ada").call(&player::win, 0) == 0);
        CHECK(node.get<ticket>("game", "ada").call(&ticket::read) > 0);
    }
    CHECK(!is_stored("Player"));
    CHECK(is_stored("Ticket"));
    mesh_test_end();
}

template <class T> void check_that_a_drawn_value_survives_a_kill()
{
    mesh::test test;
    test.add<T>("Drawn");
    test.add_capability("game");
    const auto ada = test.get<T>("game", "ada");
    const std::int64_t first = ada.call(&T::read);
    coins_tossed = 2;
    time_now++;
    test.restart();
    CHECK(ada.call(&T::read) == first);
}

struct report {
    int value = 0;

    void compute(mesh::process &self)
    {
        const mesh::node_ref node = self.node();
        node.spawn([this, node] { value = node.get<player>("game", "bob").call(&player::win, 42); }).detach();
    }
    int read() const
    {
        return value;
    }
};
MESH_FIELDS(report, value);
MESH_METHODS(report, compute, read);

void what_a_detached_task_has_written_is_saved_before_it_is_answered()
{
    mesh::test test;
    test.add<player>("Player");
    test.add<report>("Report");
    test.add_capability("game");
    const auto ada = test.get<report>("game", "ada");
    ada.call(&report::compute);
    test.advance(std::chrono::seconds(1));
    CHECK(ada.call(&report::read) == 42);
    test.restart();
    CHECK(ada.call(&report::read) == 42);
}

} // namespace

int main()
{
    a_class_that_saves_something_is_durable_unless_it_opts_out();
    a_stop_needs_a_setting_and_forgetting_does_not();
    only_a_state_that_a_new_process_would_not_have_is_stored();
    check_that_a_drawn_value_survives_a_kill<coin>();
    check_that_a_drawn_value_survives_a_kill<trial>();
    what_a_detached_task_has_written_is_saved_before_it_is_answered();
    return failures != 0;
}
