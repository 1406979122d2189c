// Tests that a process keeps its saved work, its state and its joins when a handler fails because of a live client.
#include <mesh/endpoint.h>
#include <mesh_test.hpp>

extern "C" {
#include "support/check.h"
#include "support/logged.h"
}

using namespace std::chrono_literals;
namespace http = mesh::http;

namespace
{

using text = const std::string &;

mesh::test_options options()
{
    mesh::test_options made;
    made.node.log = logged_sink;
    logged_clear();
    return made;
}

void prepare(mesh::test &test)
{
    mesh_capability_options few{};
    few.shards = 2; // Few shards keep the test fast, since the test kit checks every shard often.
    test.add_service("api", "https://api.test");
    test.add_capability("c", few);
}

// ---- A second request for an id that a client has started ----

struct order {
    int placed = 0, done = 0;
    mesh::deferred<int> waiting;
    mesh::table<int, int> items{"items"};

    void init(mesh::process &self)
    {
        self.remind("expiry", 24h, &order::finish); // No client has caused this reminder.
    }
    void place(mesh::process &self, mesh::deferred<int> &reply, const mesh::requester &, text work)
    {
        placed++;
        waiting = std::move(reply);
        if (work == "fetch without expiry")
            self.cancel_reminder("expiry");
        if (work == "fetch" || work == "fetch without expiry")
            self.fetch("charge", http::post("api", "/charge"), &order::charged);
        else if (work == "reminder")
            self.remind("ship", 1s, &order::finish);
        else if (work == "cron")
            self.remind("ship", mesh::cron("* * * * *"), &order::finish);
        else if (work == "table")
            items.put(1, 1);
        else if (work == "timer")
            self.send_after(1s, &order::finish);
    }
    void repeat(mesh::process &self, const mesh::requester &, text how)
    {
        if (how == "change and fail")
            placed++;
        else
            waiting = {};
        if (how == "drop and refuse")
            mesh::refuse(409, "busy");
        self.get<order>("c", "").cast(&order::finish);
    }
    void charged(const http::response &r)
    {
        if (r.ok())
            finish();
        waiting = {};
    }
    void finish()
    {
        done++;
    }
    std::pair<int, int> look() const
    {
        return {placed, done + static_cast<int>(items.size())};
    }
};
MESH_FIELDS(order, placed, done);
MESH_TABLES(order, items);
MESH_UNSAVED(order, waiting);
MESH_METHODS(order, place, repeat, charged, finish, look);

// Starts an order with a request whose reply is deferred.
mesh::actor<order> place(mesh::test &test, text work)
{
    test.add<order>("Order", mesh::durable);
    prepare(test);
    const mesh::value payload(work);
    const mesh_identity anyone{};
    mesh_request to{};
    to.capability = "c";
    to.module = "Order";
    to.id = mesh_str("new");
    to.payload = payload.view();
    mesh::check(mesh_public_request(
        test.get(), &to, &anyone, mesh_str("place"), {}, [](void *, int, const mesh_result *) {}, nullptr));
    test.settle();
    return test.get<order>("c", "new");
}

void expect_work_to_outlast(text work, text second_request, const char *key = nullptr)
{
    mesh::test test(options());
    const auto placed = place(test, work);
    assert_true(test.connect("ada").request(placed, "repeat", second_request, key).refused);
    if (work == "fetch" || work == "fetch without expiry")
        test.next_fetch().respond(200, "{}");
    test.advance(work == "cron" ? 60s : 2s);
    const auto [count, done] = placed.call(&order::look);
    if (count != 1 || done != 1)
        fail_msg("a %s, then %s: %d placed, %d done", work.c_str(), second_request.c_str(), count, done);
}

void a_failed_request_erases_nothing_that_an_earlier_one_has_saved(void **)
{
    for (const char *work : {"fetch", "reminder", "cron", "table", "timer"})
        for (const char *how : {"change and fail", "drop and fail"})
            for (const char *key : {"key", static_cast<const char *>(nullptr)})
                expect_work_to_outlast(work, how, key);
}

void a_dropped_request_cancels_no_saved_work(void **)
{
    for (const char *work : {"fetch", "fetch without expiry", "reminder", "cron"})
        expect_work_to_outlast(work, "drop and refuse");
}

void a_stranger_who_is_dropped_after_a_fetch_leaves_nothing(void **)
{
    mesh::test test(options());
    const auto placed = place(test, "fetch");
    test.next_fetch().respond(403, "{}");
    assert_int_equal(placed.call(&order::look).first, 0);
}

// ---- Each way in which a bad value can reach a room ----

struct game {
    int goals = 0, tries = 0;
    std::string notes;

    void join(mesh::process &self, const mesh::client &, mesh::term params)
    {
        self.subscribe("news");
        if (std::string value; params.read(value) == MESH_OK)
            use(self, value);
    }
    http::reply hook(mesh::process &self, const http::request &r)
    {
        use(self, r.body);
        return {200, ""};
    }
    void ask(mesh::process &self)
    {
        self.fetch("a", http::get("api", "/"), &game::fetched);
    }
    void fetched(mesh::process &self, const http::response &r)
    {
        use(self, r.body);
    }
    void score(const mesh::client &)
    {
        goals++;
    }
    void use(mesh::process &self, text value)
    {
        tries++;
        if (value == "id")
            self.get<game>("c", "").cast(&game::look);
        else if (value == "json")
            goals = mesh::from_json<int>("{");
        else if (value == "data")
            self.set_data(self.clients().front(), std::string(MESH_CLIENT_DATA_MAX_BYTES, 'x'));
        else if (value == "url")
            self.fetch("b", http::get("api", "/a b\n"), &game::fetched);
        else if (value == "state")
            notes.assign(2000, 'x');
        else if (value == "row")
            throw mesh::error(MESH_ENOROW);
    }
    void now(mesh::process &self, const mesh::client &, text value)
    {
        use(self, value);
    }
    void later(mesh::process &self, const mesh::client &, text value)
    {
        self.send_after(1ms, &game::use, value);
    }
    void left(mesh::process &self, const mesh::client &who)
    {
        use(self, std::string(who.subject));
    }
    std::tuple<int, int, int> look(mesh::process &self) const
    {
        return {goals, tries, static_cast<int>(self.client_count())};
    }
};
MESH_FIELDS(game, goals, tries, notes);
MESH_METHODS(game, join, hook, ask, fetched, score, use, now, later, left, look);

void pass_value(mesh::test &test, mesh::test_client &player, text way, text value)
{
    const auto room = test.get<game>("c", "a");
    const int status = value == "data" || value == "state" ? 413 : value == "row" ? 404 : 400;
    mesh::test_client guest = test.connect(value.c_str());
    if (way == "event" || way == "join") {
        const mesh::test_reply reply = way == "join" ? guest.join(room, value) : player.push("now", value);
        assert_int_equal(reply.status, status);
        assert_true(value != "data" || reply.value.view().inspect() == R"(%{reason: "join_data_too_large"})");
    } else if (way == "hook") {
        mesh_hook_request request{};
        request.body = mesh_str(value.c_str());
        assert_int_equal(mesh_test_hook(test.get(), "c", "Game", "a", &request).status, status);
    } else if (way == "timer") {
        assert_int_equal(player.push("later", value).error, MESH_OK);
    } else if (way == "call") {
        assert_true(!room.try_call(&game::use, value));
    } else if (way == "key") {
        assert_true(!room.with_key("k").try_call(&game::use, value));
    } else if (way == "cast") {
        room.cast(&game::use, value);
    } else if (way == "topic") {
        test.publish("news", std::tuple(mesh::atom("use"), value));
    } else if (way == "fetch") {
        room.call(&game::ask);
        test.next_fetch().respond(200, value);
    } else {
        assert_int_equal(guest.join(room).error, MESH_OK);
        guest.leave();
    }
}

void expect_room_to_survive(bool is_durable, text way, text value)
{
    mesh::test_options made = options();
    made.node.reloadable = value == "json";
    made.node.max_state = 1024;
    mesh::test test(made);
    test.add<game>("Game", [=](mesh_module &module) { module.durable = is_durable; });
    prepare(test);
    const auto room = test.get<game>("c", "a");
    mesh::test_client player = test.connect("player");
    assert_true(player.join(room) && player.push("score"));
    pass_value(test, player, way, value);
    test.advance(1s);
    const auto [goals, tries, clients] = room.call(&game::look);
    if (goals != 1 || tries != (is_durable ? 0 : 1) || clients != 1)
        fail_msg("%s by %s, durable %d: %d goals, %d tries, %d clients", value.c_str(), way.c_str(), is_durable, goals,
                 tries, clients);
    const bool is_of_client = way == "event" || way == "join" || way == "leave" || way == "hook";
    assert_int_equal(logged_count(is_of_client ? "WARN handler failed; message refused *" : "WARN message failed *"),
                     1);
}

void a_bad_value_fails_only_its_message(void **)
{
    for (const char *value : {"id", "json", "data", "url", "row"}) {
        for (const char *way : {"event", "join", "leave", "hook", "call", "cast", "timer", "topic"})
            for (const bool is_durable : {false, true})
                expect_room_to_survive(is_durable, way, value);
        expect_room_to_survive(true, "key", value);
        expect_room_to_survive(false, "fetch", value);
    }
}

void a_value_that_makes_the_state_too_large_fails_only_its_message(void **)
{
    for (const char *way : {"event", "join", "leave", "hook", "call", "key", "cast", "timer", "topic"})
        expect_room_to_survive(true, way, "state");
}

// Like a module in C, this class has no typed methods.
struct untyped_game {
    void handle_call(mesh::process &, mesh::from &call, mesh::term)
    {
        call.reply(std::tuple(mesh::atom("ok"), 1));
    }
    void handle_info(mesh::process &, mesh::term left)
    {
        throw mesh::error(mesh_match(left, R"({:left, %{subject: "guest"}})") == MESH_OK ? MESH_EBADID : MESH_EINVAL);
    }
};

void an_untyped_room_survives_a_bad_value_in_a_leave(void **)
{
    mesh::test test(options());
    test.add(mesh::module<untyped_game>("Game"));
    prepare(test);
    for (const std::string subject : {"player", "guest", "other"}) {
        mesh_test_client *client = mesh_test_connect(test.get(), subject.c_str(), nullptr);
        assert_memory_equal(mesh_test_client_join(client, "c", "Game", "a", nullptr), "{:ok", 4);
        if (subject != "player")
            mesh_test_client_leave(client);
        test.advance(1s);
        assert_int_equal(logged_count("WARN process crashed *"), subject == "other");
    }
}

// ---- A deferred join that a later step accepts ----

struct lobby {
    int seats = 0;
    mesh::deferred<int> waiting;

    void join(mesh::process &self, mesh::deferred<int> &reply, const mesh::client &who)
    {
        seats++;
        waiting = std::move(reply);
        if (who.subject == "early")
            admit(self, "");
        else
            self.send_after(1ms, &lobby::admit, std::string(who.subject == "late" ? "" : "other"));
    }
    void admit(mesh::process &self, text id)
    {
        waiting.reply(seats);
        self.get<lobby>("c", id).cast(&lobby::look);
    }
    void left(const mesh::client &)
    {
        seats--;
    }
    int look() const
    {
        return seats;
    }
};
MESH_FIELDS(lobby, seats);
MESH_UNSAVED(lobby, waiting);
MESH_METHODS(lobby, join, admit, left, look);

void an_undone_acceptance_is_followed_by_left_if_the_join_is_saved(void **)
{
    mesh::test test(options());
    test.add<lobby>("Lobby", mesh::durable);
    prepare(test);
    const auto room = test.get<lobby>("c", "a");
    mesh::test_client player = test.connect("player");
    assert_false(!player.join(room));
    for (const char *subject : {"early", "late"}) {
        assert_true(!test.connect(subject).join(room));
        test.advance(1s);
        assert_int_equal(room.call(&lobby::look), 1);
    }
}

// ---- A timer whose handler sets the next one ----

int ticks, failing_tick;
bool rearms_first;

struct metronome {
    int snapshot(mesh::process &) const
    {
        return 0;
    }
    void init(mesh::process &self)
    {
        self.send_after(1s, &metronome::tick);
    }
    void restore(mesh::process &self, mesh::term)
    {
        init(self);
    }
    void join(const mesh::client &)
    {
    }
    void tick(mesh::process &self)
    {
        if (rearms_first)
            init(self);
        if (++ticks == failing_tick)
            throw mesh::error(MESH_EBADID);
        if (!rearms_first)
            init(self);
    }
    int clients(mesh::process &self) const
    {
        return static_cast<int>(self.client_count());
    }
};
MESH_METHODS(metronome, join, tick, clients);

void expect_ticks_to_continue(bool is_durable)
{
    mesh::test test(options());
    test.add<metronome>("Metronome", [=](mesh_module &module) { module.durable = is_durable; });
    prepare(test);
    const auto room = test.get<metronome>("c", "a");
    mesh::test_client player = test.connect("player");
    ticks = 0;
    assert_int_equal(player.join(room).error, MESH_OK);
    test.advance(2500ms);
    const int clients = room.call(&metronome::clients);
    ticks = failing_tick;
    test.advance(2200ms);
    assert_int_equal(ticks, failing_tick + 2);
    assert_int_equal(clients, 1);
}

template <bool is_durable> void a_bad_value_does_not_end_a_chain_of_timers(void **)
{
    for (const bool first : {false, true}) {
        rearms_first = first;
        for (failing_tick = 1; failing_tick <= 2; failing_tick++)
            expect_ticks_to_continue(is_durable);
    }
}

// ---- A restored state that cannot be saved either ----

int restores;

struct hoard {
    std::string notes;

    void after_restore(mesh::process &)
    {
        if (++restores < 10) // With this bound, an endless loop of restores fails the test instead of hanging it.
            notes.assign(2000, 'x');
    }
    void join(const mesh::client &)
    {
    }
    void fill(const mesh::client &)
    {
        notes.assign(2000, 'x');
    }
};
MESH_FIELDS(hoard, notes);
MESH_METHODS(hoard, join, fill);

void a_step_is_undone_in_place_only_once(void **)
{
    mesh::test_options made = options();
    made.node.max_state = 1024;
    mesh::test test(made);
    test.add<hoard>("Hoard", mesh::durable);
    prepare(test);
    mesh::test_client player = test.connect("player");
    assert_int_equal(player.join(test.get<hoard>("c", "a")).error, MESH_OK);
    restores = 0;
    assert_int_equal(player.push("fill").status, 413);
    // There may be one restore in place, one for the restart, and one for the next join.
    assert_in_range(restores, 1, 3);
}

// ---- A process without clients ----

struct meter {
    int number = 0;

    void init(mesh::process &self)
    {
        after_restore(self);
    }
    void after_restore(mesh::process &self)
    {
        self.every(1s, &meter::tick);
    }
    void tick() const
    {
        ticks++;
    }
    void put(mesh::process &self, int error, bool cancels)
    {
        number++;
        const mesh_timer timer = self.send_after(1s, &meter::tick);
        if (cancels) // A cancelled timer prevents the step from being undone in place.
            self.node().cancel(timer);
        throw mesh::error(error);
    }
    int look() const
    {
        return number;
    }
};
MESH_FIELDS(meter, number);
MESH_METHODS(meter, tick, put, look);

void expect_timer_to_continue(int error, text way)
{
    mesh::test test(options());
    test.add<meter>("Meter", mesh::durable);
    prepare(test);
    const auto one = test.get<meter>("c", "a");
    assert_int_equal(one.call(&meter::look), 0);
    if (way == "cast")
        one.cast(&meter::put, error, false);
    else
        assert_true(!(way == "key" ? one.with_key("k") : one).try_call(&meter::put, error, way == "cancel"));
    ticks = 0;
    test.advance(3500ms);
    assert_int_equal(ticks, 3);
    assert_int_equal(one.call(&meter::look), 0);
    assert_int_equal(logged_count("WARN message failed *"), 1);
}

void a_bad_value_in_a_plain_request_ends_no_timer(void **)
{
    for (const int error : {MESH_EBADJSON, MESH_ETOOBIG, MESH_EBADID, MESH_EBADNAME})
        for (const char *way : {"call", "key", "cast", "cancel"})
            expect_timer_to_continue(error, way);
}

} // namespace

int main()
{
    const CMUnitTest tests[] = {
        cmocka_unit_test(a_failed_request_erases_nothing_that_an_earlier_one_has_saved),
        cmocka_unit_test(a_dropped_request_cancels_no_saved_work),
        cmocka_unit_test(a_stranger_who_is_dropped_after_a_fetch_leaves_nothing),
        cmocka_unit_test(a_bad_value_fails_only_its_message),
        cmocka_unit_test(a_value_that_makes_the_state_too_large_fails_only_its_message),
        cmocka_unit_test(an_untyped_room_survives_a_bad_value_in_a_leave),
        cmocka_unit_test(an_undone_acceptance_is_followed_by_left_if_the_join_is_saved),
        cmocka_unit_test(a_bad_value_does_not_end_a_chain_of_timers<false>),
        cmocka_unit_test(a_bad_value_does_not_end_a_chain_of_timers<true>),
        cmocka_unit_test(a_step_is_undone_in_place_only_once),
        cmocka_unit_test(a_bad_value_in_a_plain_request_ends_no_timer),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
