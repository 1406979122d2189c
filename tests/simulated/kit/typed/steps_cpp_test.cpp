// Tests where the step of a typed method in C++ ends, and what a refusal leaves behind.
#include <set>

#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

namespace
{

struct ledger {
    int lines = 0;

    void write()
    {
        lines++;
    }
    int read() const
    {
        return lines;
    }
};
MESH_FIELDS(ledger, lines);
MESH_METHODS(ledger, write, read);

struct vault {
    int coins = 10, misses = 0;
    mesh::table<int, int> receipts{"receipts"};
    mesh::deferred<int> watcher;

    void take(mesh::process &self, int count)
    {
        coins -= count;
        receipts.put(coins, count);
        self.broadcast("taken", std::map<std::string, int>{{"count", count}});
        self.get<ledger>("c", "log").cast(&ledger::write);
        (void)self.get<ledger>("c", "other").call(&ledger::read);
        if (coins < 0)
            mesh::refuse(402, "empty");
    }
    void order(mesh::process &self, const mesh::requester &, int count)
    {
        take(self, count);
    }
    void join(const mesh::client &)
    {
    }
    void unlock(mesh::process &self, const mesh::requester &)
    {
        misses++;
        self.commit();
        mesh::refuse(401, "wrong");
    }
    int write_and_read(mesh::process &self, bool commits)
    {
        const auto log = self.get<ledger>("c", "log");
        log.cast(&ledger::write);
        if (commits)
            self.commit();
        return log.call(&ledger::read);
    }
    void pay(mesh::process &self, int count)
    {
        coins -= count;
        while (count-- > 0)
            self.get<ledger>("c", "log").cast(&ledger::write);
    }
    void watch(mesh::process &self, mesh::deferred<int> &reply)
    {
        [[maybe_unused]] const mesh_timer timeout = self.send_after(std::chrono::hours(1), &vault::look);
        watcher = std::move(reply);
    }
    mesh::http::reply charge(const mesh::http::request &)
    {
        coins--;
        return {401, "unsigned"};
    }
    void reserve(mesh::deferred<int> &reply)
    {
        coins--;
        reply.refuse(409, "taken");
    }
    void book(mesh::deferred<int> &reply, const mesh::requester &)
    {
        reserve(reply);
    }
    void dismiss()
    {
        misses++;
        watcher.refuse("closed");
    }
    void decline(bool rolls_back)
    {
        rolls_back ? mesh::roll_back("no") : mesh::refuse("no");
    }
    std::tuple<int, int, std::size_t, bool> look() const
    {
        return {coins, misses, receipts.size(), static_cast<bool>(watcher)};
    }
};
MESH_FIELDS(vault, coins, misses);
MESH_TABLES(vault, receipts);
MESH_UNSAVED(vault, watcher);
MESH_METHODS(vault, take, order, join, unlock, write_and_read, pay, watch, charge, reserve, book, dismiss, decline,
             look);

// This class does not set the timers of its held seats again after a restore.
struct bench {
    std::set<int> held;
    int releases = 0;
    std::map<int, std::optional<mesh_timer>> timers;

    void hold(mesh::process &self, int seat)
    {
        held.insert(seat);
        timers[seat] = self.send_after(std::chrono::seconds(1), &bench::release, seat);
    }
    void hold_for_good(mesh::process &self, int seat)
    {
        self.send_after(std::chrono::seconds(1), &bench::release, seat);
    }
    bool pay(mesh::process &self, int seat, bool is_covered)
    {
        const bool is_in_time = timers[seat] && self.node().cancel(*timers[seat]);
        held.erase(seat);
        if (!is_covered)
            mesh::refuse("declined");
        return is_in_time;
    }
    int release(int seat)
    {
        held.erase(seat);
        return ++releases;
    }
    int released() const
    {
        return releases;
    }
};
MESH_FIELDS(bench, held, releases);
MESH_UNSAVED(bench, timers);
MESH_METHODS(bench, hold, hold_for_good, pay, release, released);

struct hall : bench {
    void after_restore(mesh::process &self)
    {
        for (const int seat : held)
            hold(self, seat);
    }
};
MESH_FIELDS(hall, held, releases);
MESH_UNSAVED(hall, timers);
MESH_METHODS(hall, hold, pay, release, released);

// Refuses in one of four ways until it is opened.
struct turnstile {
    bool is_open = false;
    int passed = 0;
    mesh::deferred<int> waiting;

    void pass(mesh::process &self, mesh::deferred<int> &reply, int way, int status)
    {
        if (is_open)
            return reply.reply(++passed);
        if (way < 2)
            way == 0 ? mesh::refuse(status, "closed") : mesh::roll_back(status, "closed");
        if (way == 2) {
            passed++;
            return reply.refuse(status, "closed");
        }
        waiting = std::move(reply);
        (void)self.send_after(std::chrono::milliseconds(1), &turnstile::dismiss, status);
    }
    void dismiss(int status)
    {
        waiting.refuse(status, "closed");
    }
    void open()
    {
        is_open = true;
    }
    std::string name(mesh::process &self) const
    {
        return std::string(self.capability()) + "/" + self.id_text();
    }
};
MESH_FIELDS(turnstile, is_open, passed);
MESH_UNSAVED(turnstile, waiting);
MESH_METHODS(turnstile, pass, dismiss, open, name);

struct bank : mesh::test {
    static mesh::test_options options()
    {
        mesh::test_options made;
        made.node.log = quiet(1).log;
        return made;
    }
    bank() : test(options())
    {
        add<ledger>("Ledger", mesh::durable);
        add<vault>("Vault", mesh::durable);
        add<bench>("Bench");
        add<hall>("Hall");
        add<turnstile>("Turnstile");
        add_capability("c");
    }
    bool has(int coins, int misses, std::size_t receipts, bool is_watched)
    {
        return get<vault>("c", "v").call(&vault::look) == std::make_tuple(coins, misses, receipts, is_watched);
    }
};

void a_refusal_undoes_its_step_for_every_kind_of_caller()
{
    bank test;
    const auto main = test.get<vault>("c", "v");
    mesh::test_client ada = test.connect("ada");
    main.call(&vault::take, 1);
    CHECK(static_cast<bool>(ada.join(main)));
    CHECK_TEXT(main.try_call(&vault::take, 20).reason().inspect(), "\"empty\"");
    main.cast(&vault::take, 20);
    CHECK(ada.request(main, "order", 20).status == 402);
    CHECK(ada.request(main, "order", 20, "key").status == 402);
    CHECK(ada.push("order", 20).status == 402);
    CHECK(!ada.next() && !ada.lost());
    CHECK(test.has(9, 0, 1, false));
    CHECK(test.get<ledger>("c", "log").call(&ledger::read) == 1);
}

void so_does_the_status_of_a_hook_or_a_deferred_refusal_of_the_running_call()
{
    bank test;
    const auto main = test.get<vault>("c", "v");
    mesh::test_client ada = test.connect("ada");
    main.call(&vault::take, 1);
    const mesh::http::reply got = test.hook("c", "Vault", "v", {});
    CHECK(got.status == 401 && got.body == "unsigned");
    CHECK(test.has(9, 0, 1, false));
    CHECK_TEXT(main.try_call(&vault::reserve).reason().inspect(), "\"taken\"");
    for (const char *key : {"key", "key", "other"})
        CHECK(ada.request(main, "book", 0, key).status == 409);
    CHECK(test.has(9, 0, 1, false));
}

void a_commit_outlasts_a_refusal_and_precedes_a_call()
{
    bank test;
    const auto main = test.get<vault>("c", "v");
    mesh::test_client ada = test.connect("ada");
    for (const char *key : {"first", "first", "second"})
        CHECK(ada.request(main, "unlock", 0, key).status == 401);
    CHECK(test.has(10, 2, 0, false));
    CHECK(error_of([&] { main.call(&vault::write_and_read, false); }) == MESH_ECRASHED);
    CHECK(main.call(&vault::write_and_read, true) == 1);
}

void a_temporary_refusal_is_not_remembered_under_its_key()
{
    bank test;
    for (const int status : {402, 429, 503}) {
        for (int way = 0; way < 4; way++) {
            const std::string id = std::to_string(status + 1000 * way);
            const auto main = test.get<turnstile>("c", id), keyed = main.with_key("key");
            CHECK(main.call(&turnstile::name) == "c/" + id);
            CHECK(keyed.try_call(&turnstile::pass, way, status).refused());
            main.call(&turnstile::open);
            for (int repeat = 0; repeat < 2; repeat++)
                CHECK(status == 402 ? keyed.try_call(&turnstile::pass, way, status).refused()
                                    : keyed.call(&turnstile::pass, way, status) == 1);
        }
    }
}

void a_refusal_without_a_change_keeps_deferred_replies()
{
    bank test;
    const auto main = test.get<vault>("c", "v");
    mesh_request to{};
    to.capability = "c";
    to.module = "Vault";
    to.id = mesh_str("v");
    to.payload = mesh_constant(":watch");
    mesh::check(mesh_call_async(
        test.get(), &to, [](void *, int, const mesh_result *) {}, nullptr));
    test.settle();
    CHECK(main.try_call(&vault::decline, false).refused() && main.try_call(&vault::decline, true).refused());
    CHECK(test.has(10, 0, 0, true));
    main.call(&vault::dismiss); // This method refuses another call, the deferred one.
    CHECK(test.has(10, 1, 0, false));
}

void an_undo_leaves_each_timer_with_its_handle_and_its_time()
{
    bank test;
    const auto main = test.get<hall>("c", "h");
    for (int seat = 0; seat < 3; seat++)
        main.call(&hall::hold, seat);
    mesh_test_advance(600);
    CHECK(main.try_call(&hall::pay, 0, false).refused());
    CHECK(main.call(&hall::pay, 1, true));
    mesh_test_advance(300);
    CHECK(main.call(&hall::released) == 0);
    mesh_test_advance(200);
    CHECK(main.call(&hall::released) == 2);
    mesh_test_advance(5000);
    CHECK(main.call(&hall::released) == 2);
}

void only_a_conversion_takes_a_handle()
{
    bank test;
    const auto main = test.get<bench>("c", "b");
    CHECK(error_of([&] { main.call(&bench::hold, 0); }) == MESH_ECRASHED);
    main.call(&bench::hold_for_good, 1);
    mesh_test_advance(5000);
    CHECK(main.call(&bench::released) == 1);
}

// The server is killed after one step of the simulation more in each round, until the casts arrive before the kill.
void a_kill_never_parts_a_change_from_its_casts()
{
    bool is_settled = false;
    for (int steps = 0; !is_settled; steps++) {
        bank test;
        test.server().get<vault>("c", "v").cast(&vault::pay, 3);
        for (int i = 0; i < steps && !is_settled; i++)
            is_settled = !mesh_test_step();
        test.kill();
        test.start();
        mesh_test_advance(60000);
        const int lines = test.get<ledger>("c", "log").call(&ledger::read);
        CHECK(test.has(10 - lines, 0, 0, false));
        CHECK(lines == 3 || (lines == 0 && !is_settled));
    }
}

} // namespace

int main()
{
    a_refusal_undoes_its_step_for_every_kind_of_caller();
    so_does_the_status_of_a_hook_or_a_deferred_refusal_of_the_running_call();
    a_commit_outlasts_a_refusal_and_precedes_a_call();
    a_temporary_refusal_is_not_remembered_under_its_key();
    a_refusal_without_a_change_keeps_deferred_replies();
    an_undo_leaves_each_timer_with_its_handle_and_its_time();
    only_a_conversion_takes_a_handle();
    a_kill_never_parts_a_change_from_its_casts();
    return failures != 0;
}
