// Tests of the work that a C++ actor leaves running: repeating timers and detached tasks.
#include <unistd.h>

#include <algorithm>
#include <mutex>

#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

using namespace std::chrono_literals;

namespace
{

std::mutex log_lock;
std::vector<std::string> reasons; // The reasons of the failed tasks in the log.
std::atomic<int> finished;

void keep_reason(void *, const mesh_log_event *event)
{
    const std::lock_guard<std::mutex> held(log_lock);
    if (event->level == MESH_LOG_ERROR && std::string_view(event->message) == "task failed with an exception")
        reasons.emplace_back(mesh::detail::view_of(event->fields[event->count - 1].bytes));
}

std::string take_reasons()
{
    std::string all;
    for (const std::string &reason : std::exchange(reasons, {}))
        all += reason + ";";
    return all;
}

mesh::node_options options_of(std::uint32_t workers, bool reloadable = true)
{
    mesh::node_options options = quiet(workers);
    options.log = keep_reason;
    options.reloadable = reloadable;
    return options;
}

struct silent {
    std::vector<mesh::deferred<void>> waiting;

    void ignore(mesh::deferred<void> &reply)
    {
        waiting.push_back(std::move(reply));
    }
};
MESH_METHODS(silent, ignore);
MESH_UNSAVED(silent, waiting);

// Suspends the calling task for a simulated second.
void wait_a_second(mesh::node_ref node)
{
    CHECK(error_of([&] { node.get<silent>("game", "s").with_timeout(1s).call(&silent::ignore); }) == MESH_ETIMEOUT);
}

struct room {
    int score = 0;
    bool running = false;
    mesh_timer ticker{};
    mesh::task<void> kept;

    void after_restore(mesh::process &self)
    {
        if (running)
            start(self);
    }
    void start(mesh::process &self)
    {
        running = true;
        ticker = self.every(50ms, &room::add, 1);
    }
    bool stop(mesh::process &self)
    {
        running = false;
        return self.node().cancel(ticker);
    }
    void join(mesh::process &, const mesh::client &) const
    {
    }
    void start_and_fail(mesh::process &self, const mesh::client &)
    {
        score = -1000;
        self.every(10ms, &room::add, 100);
        throw mesh::error(MESH_ETOOBIG, "failing the step");
    }
    int try_interval(mesh::process &self, int ms)
    {
        return error_of([&] { self.every(std::chrono::milliseconds(ms), &room::add, 1); });
    }
    void add(int points)
    {
        score += points;
    }
    int read() const
    {
        return score;
    }

    void work(mesh::process &self, int points)
    {
        const mesh::node_ref node = self.node();
        node.spawn([node, me = self.get<room>("game", self.id()), points] {
                wait_a_second(node);
                me.cast(&room::add, points);
            })
            .detach();
    }
    void keep_failing_task(mesh::process &self)
    {
        kept = self.node().spawn([] { throw std::runtime_error("kept"); });
    }
};
MESH_FIELDS(room, score, running);
MESH_UNSAVED(room, ticker, kept);
MESH_METHODS(room, start, stop, join, start_and_fail, try_interval, add, read, work, keep_failing_task);

struct next_room : room {
};
MESH_FIELDS(next_room, score, running);
MESH_UNSAVED(next_room, ticker, kept);
MESH_METHODS(next_room, start, stop, add, read);

struct fixture : mesh::test {
    explicit fixture(bool reloadable = true) : test({1, 1, options_of(1, reloadable)})
    {
        add<room>("Room", mesh::durable);
        add<silent>("Silent");
        add_capability("game");
    }
    mesh::actor<room> main() const
    {
        return get<room>("game", "main");
    }
    int score_after(std::chrono::milliseconds time)
    {
        advance(time);
        return main().call(&room::read);
    }
};

// ---- Repeating timers ----

void a_timer_invokes_its_method_until_it_is_cancelled()
{
    fixture test;
    test.main().call(&room::start);
    CHECK(test.score_after(49ms) == 0);
    CHECK(test.score_after(951ms) == 20);
    CHECK(test.main().call(&room::stop));
    CHECK(!test.main().call(&room::stop));
    CHECK(test.main().call(&room::try_interval, 0) == MESH_EINVAL);
    CHECK(test.main().call(&room::try_interval, -5) == MESH_EINVAL);
    CHECK(test.score_after(1s) == 20);
}

void after_restore_renews_the_handle_without_doubling_the_timer()
{
    fixture test;
    test.main().call(&room::start);
    CHECK(test.score_after(100ms) == 2);
    test.replace<next_room>("Room", mesh::durable);
    CHECK(test.await_reload().switched == 1);
    const int switched = test.score_after(0ms);
    CHECK(test.score_after(500ms) == switched + 10);
    CHECK(test.main().call(&room::stop));
    CHECK(test.score_after(500ms) == switched + 10);

    test.main().call(&room::start);
    test.restart();
    const int restarted = test.score_after(500ms);
    CHECK(restarted > switched + 10); // The timer has kept the process awake.
    CHECK(test.score_after(500ms) == restarted + 10);
}

void an_undone_step_takes_back_its_timer(bool reloadable)
{
    fixture test(reloadable);
    test.main().call(&room::start);
    CHECK(test.score_after(120ms) == 2);
    mesh::test_client ada = test.connect("ada");
    CHECK(bool(ada.join(test.main())));
    CHECK(ada.push("start_and_fail").status == 413);
    CHECK(test.score_after(500ms) == 12); // No call has restarted the process meanwhile.
    CHECK(test.main().call(&room::stop));
    CHECK(test.score_after(500ms) == 12);
}

// ---- Tasks ----

void a_detached_task_outlives_its_handler_a_reload_and_its_process()
{
    fixture test;
    test.main().call(&room::work, 7);
    CHECK(test.score_after(100ms) == 0);
    test.replace<next_room>("Room", mesh::durable);
    CHECK(test.await_reload().switched == 1);
    CHECK(test.score_after(100ms) == 0);
    CHECK(test.passivate("game") >= 1);
    CHECK(test.score_after(1s) == 7);
    CHECK_TEXT(take_reasons(), "");
}

void an_exception_is_logged_once_unless_it_is_taken()
{
    fixture test;
    const auto failing = [&](const char *text) { return test.spawn([text] { throw std::runtime_error(text); }); };
    failing("detached early").detach();
    auto late = failing("detached late");
    test.spawn([] { throw 5; }).detach();
    test.settle();
    CHECK(reasons.size() == 2);
    std::sort(reasons.begin(), reasons.end());
    late.detach();
    CHECK(!late && error_of([&] { late.get(); }) == MESH_EINVAL);
    late.detach();
    failing("destroyed");
    CHECK_TEXT(take_reasons(), "detached early;not a std::exception;detached late;destroyed;");

    CHECK(error_of([&] { test.spawn([] { throw mesh::error(MESH_EBUSY, "taken"); }).get(); }) == MESH_EBUSY);
    test.main().call(&room::keep_failing_task);
    test.main().call(&room::keep_failing_task);
    test.passivate("game");
    CHECK_TEXT(take_reasons(), "kept;kept;");
}

void a_stop_waits_for_detached_tasks_and_their_captures_are_freed()
{
    constexpr int tasks = 500;
    const auto captured = std::make_shared<int>(1);
    mesh::node node(options_of(4));
    for (int i = 0; i < tasks; i++)
        node.spawn([captured] { return finished += *captured; }).detach();
    node.stop();
    CHECK(finished == tasks);
    CHECK(captured.use_count() == 1);
}

void the_exception_of_a_handle_that_outlives_its_node_goes_to_standard_error()
{
    mesh::node node(options_of(1));
    auto late = node.spawn([] { throw std::runtime_error("late"); });
    node.stop();
    int ends[2];
    char text[128] = "";
    const int saved = dup(STDERR_FILENO);
    CHECK(pipe(ends) == 0 && dup2(ends[1], STDERR_FILENO) >= 0);
    late = {};
    CHECK(dup2(saved, STDERR_FILENO) >= 0 && close(saved) == 0 && close(ends[1]) == 0);
    CHECK(read(ends[0], text, sizeof text - 1) > 0 && close(ends[0]) == 0);
    CHECK_TEXT(text, "mesh: task failed with an exception: late\n");
}

} // namespace

int main()
try {
    a_timer_invokes_its_method_until_it_is_cancelled();
    after_restore_renews_the_handle_without_doubling_the_timer();
    an_undone_step_takes_back_its_timer(true);
    an_undone_step_takes_back_its_timer(false);
    a_detached_task_outlives_its_handler_a_reload_and_its_process();
    an_exception_is_logged_once_unless_it_is_taken();
    a_stop_waits_for_detached_tasks_and_their_captures_are_freed();
    the_exception_of_a_handle_that_outlives_its_node_goes_to_standard_error();
    return failures != 0;
} catch (const std::exception &e) {
    std::fprintf(stderr, "%s\n", e.what());
    return 1;
}
