// Tests of the C++ test kit, of std::chrono deadlines on its clock, and of mesh::table and mesh::log.
#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

using namespace std::chrono_literals;

namespace
{

// The actor `runner` runs this function, which the test sets, in its next call. It also counts its reminders.
std::function<void(mesh::process &)> next_step;

struct runner {
    int reminders = 0;

    int handle_call(mesh::process &self, mesh::term)
    {
        next_step(self);
        return reminders;
    }
    void handle_info(mesh::process &, mesh::term)
    {
        reminders++;
    }
    int snapshot(mesh::process &) const
    {
        return reminders;
    }
    void restore(mesh::process &, mesh::term saved)
    {
        reminders = saved.as<int>();
    }
};

void add_runner(mesh::node_ref node)
{
    mesh::module<runner> module("Runner");
    module.durable = true;
    node.add(module);
    node.add_capability("tests");
}

struct fixture : mesh::test {
    explicit fixture(std::size_t servers = 1) : test({1, servers, quiet(1)})
    {
        on_start(add_runner);
    }
    int run(std::function<void(mesh::process &)> step, const char *id = "a")
    {
        next_step = std::move(step);
        return call<int>({"tests", "Runner", id}, mesh::nil);
    }
    int reminders()
    {
        return run([](mesh::process &) {});
    }
};

// ---- The kit ----

void a_node_may_outlive_its_test()
{
    mesh_test_begin(1);
    mesh::node node(quiet(1));
    mesh_test_end();
    CHECK(node.try_stop() == MESH_OK);
}

void deadlines_of_every_clock_follow_the_simulated_time()
{
    fixture test;
    for (int round = 0; round < 2; round++) {
        const int before = test.run([](mesh::process &self) {
            const std::chrono::system_clock::time_point simulated(std::chrono::milliseconds{mesh_now_ms()});
            self.remind("delay", 1h, 0ms, mesh::nil);
            self.remind("mesh", mesh::clock::now() + 1h, 0ms, mesh::nil);
            self.remind("simulated", simulated + 1h, 0ms, mesh::nil);
            self.remind("system", std::chrono::system_clock::now() + 1h, 0ms, mesh::nil);
            self.remind("steady", std::chrono::steady_clock::now() + 1h, 0ms, mesh::nil);
        });
        // The margin is needed because real time passes between reading a real clock and setting the reminder.
        test.advance(30min);
        CHECK(test.reminders() == before);
        test.advance(30min - 1ms);
        CHECK(test.reminders() <= before + 2);
        test.advance(1ms);
        CHECK(test.reminders() == before + 5);
    }
}

void a_restart_keeps_saved_state_and_takes_no_time()
{
    fixture test;
    test.run([](mesh::process &self) { self.remind("later", 30s, 0ms, mesh::nil); });
    test.restart();
    CHECK(mesh_test_now_ms() == 0 && test.reminders() == 0);
    test.kill();
    CHECK(error_of([&] { test.reminders(); }) > 0);
    CHECK(error_of([&] { test.kill(); }) == MESH_EINVAL && error_of([&] { test.start(1); }) == MESH_EINVAL);
    test.advance(1min);
    test.start();
    test.advance(1s);
    CHECK(test.reminders() == 1 && test.passivate("tests") == 1);
    test.restart(0, [](mesh::node_ref node) { node.add_capability("tests"); });
    CHECK(error_of([&] { test.reminders(); }) == MESH_ENOMODULE);
}

void several_servers_share_the_processes()
{
    fixture test(3);
    mesh::log<int> numbers{"numbers"};
    for (std::size_t round = 0; round < 3; round++) {
        for (char id[] = "a"; id[0] < 'u'; id[0]++)
            test.run([&](mesh::process &) { CHECK(numbers.append(0) == round + 1); }, id);
        CHECK(test.server(round).stats().processes > 0);
        test.restart(round);
    }
}

// ---- Tables ----

struct order {
    std::string sku;
    int qty = 0;
};
MESH_FIELDS(order, sku, qty);

template <class K, class V> std::vector<K> keys(const mesh::selection<K, V> &rows)
{
    std::vector<K> all;
    for (const auto &[key, value] : rows)
        all.push_back(key);
    return all;
}

void a_table_is_an_ordered_map_that_survives_a_kill()
{
    fixture test;
    mesh::table<int, order> orders{"orders"};
    using list = std::vector<int>;
    test.run([&](mesh::process &) {
        CHECK(orders.empty() && !orders.first() && orders.begin() == orders.end());
        for (int key : {300, -5, 0, 7, 8})
            orders.put(key, {"tea", key});
        CHECK(orders.update(7, [](order &o) { o.qty++; }).qty == 8);
        CHECK(orders.update(9, [](order &o) { o.sku = "new"; }).qty == 0);
        orders.erase(8);
    });
    test.restart();
    test.run([&](mesh::process &) {
        CHECK(orders.size() == 5 && orders.at(7).qty == 8 && orders.get(9)->sku == "new" && orders.contains(0));
        CHECK(!orders.get(8) && !orders.contains(8) && error_of([&] { orders.at(8); }) == MESH_ENOROW);
        CHECK(orders.first()->first == -5 && orders.last()->second.qty == 300);
        CHECK(keys(orders.from(0).before(9)) == list{0, 7} && keys(orders.after(0).through(9)) == list{7, 9});
        CHECK(keys(orders.from(0).before(9).reverse()) == list{7, 0});
        CHECK(keys(orders.reverse().through(9).limit(2)) == list{9, 7});
        CHECK(keys(orders.from(7).from(0).before(301).before(300)) == list{7, 9});
        CHECK(orders.from(9).before(0).empty() && orders.limit(0).rows().empty());
        for (int i = 0; i < 2 * MESH_CURSORS_MAX; i++) // Leaving a loop closes its scan, so the cursors do not run out.
            CHECK(orders.begin()->first == -5);
        for (const auto &[key, one] : orders)
            if (one.qty < 0)
                orders.erase(key);
        CHECK(error_of([&] { orders.erase(orders.limit(1)); }) == MESH_EINVAL);
        CHECK(error_of([&] { orders.erase(mesh::table<int, order>("other").all()); }) == MESH_EINVAL);
        orders.erase(orders.after(7));
        CHECK(keys(orders.all()) == list{0, 7} && orders.all().values().size() == 2);
        orders.clear();
        CHECK(orders.size() == 0);
    });
    CHECK(error_of([&] { orders.put(1, {}); }) == MESH_ECONTEXT);
}

void strings_and_tuples_are_keys_with_prefixes()
{
    fixture().run([](mesh::process &) {
        using list = std::vector<std::string>;
        mesh::table<std::string, int> names{"names"};
        const std::string like_a_number = mesh::encode_key(7), highest(MESH_TABLE_KEY_MAX, '\xff');
        const std::string longest = "b" + highest.substr(1);
        for (const std::string &name : list{"", like_a_number, "a", "ab", longest, "c", highest})
            names.put(name, 0);
        CHECK(keys(names.prefix("a")) == list{"a", "ab"} && keys(names.before("a")) == list{"", like_a_number});
        CHECK(keys(names.through("")) == list{""} && names.before("").empty() && names.before("").reverse().empty());
        CHECK(keys(names.after(longest)) == list{"c", highest} && names.after(highest).empty());
        CHECK(keys(names.from("c").through(highest)) == list{"c", highest});
        CHECK(error_of([&] { names.put(highest + "x", 0); }) == MESH_ETOOBIG);

        using level = std::tuple<double, std::string>;
        mesh::table<level, bool> bids{"bids"};
        for (const level &key : {level{10, "b"}, level{9.5, "z"}, level{10, "a"}, level{-1, ""}})
            bids.put(key, true);
        CHECK(keys(bids.prefix(10)) == std::vector<level>{{10, "a"}, {10, "b"}});
        CHECK(bids.first()->first == level{-1, ""});
    });
}

void a_row_of_another_shape_is_refused_and_kept()
{
    fixture().run([](mesh::process &) {
        mesh::table<int, mesh::kept_term> raw{"orders"};
        mesh::value newer;
        CHECK(mesh_build(&newer, "%{sku: \"tea\", qty: 1, colour: :green}") == MESH_OK);
        raw.put(1, mesh::kept_term(newer.view()));
        const auto problem_of = [](auto read) -> std::string {
            try {
                read();
            } catch (const mesh::unreadable &e) {
                return e.problem();
            }
            return "none";
        };
        mesh::table<int, order> orders{"orders"};
        const std::string unknown = "table orders, key 1: unknown field :colour";
        CHECK(problem_of([&] { orders.update(1, [](order &o) { o.qty++; }); }) == unknown);
        CHECK(problem_of([&] { orders.first(); }) == unknown);
        CHECK(problem_of([] { mesh::table<bool, mesh::kept_term>("orders").first(); }) ==
              "table orders, key 1: the key is of another type");
        CHECK(mesh_match(raw.at(1).view(), "%{colour: :green, qty: 1}") == MESH_OK);
    });
}

void a_log_keeps_its_newest_entries_and_never_reuses_a_number()
{
    fixture test;
    using list = std::vector<int>;
    test.run([](mesh::process &) {
        mesh::log<int> history{"history", mesh::keep_last(5)};
        CHECK(history.empty() && history.last_number() == 0);
        for (int i = 1; i <= 8; i++)
            CHECK(history.append(10 * i) == static_cast<std::uint64_t>(i));
        CHECK(history.size() == 5 && !history.get(3) && history.at(4) == 40 && history.last(2) == list{70, 80});
        CHECK(history.after(6).values() == list{70, 80});
    });
    test.restart();
    mesh::log<int> shorter{"history", mesh::keep_last(2)};
    test.run([&](mesh::process &) {
        CHECK(shorter.append(90) == 9 && shorter.last(100) == list{80, 90});
        shorter.erase_before(9);
        CHECK(shorter.size() == 1);
        shorter.clear();
    });
    test.restart();
    test.run([&](mesh::process &) {
        CHECK(shorter.empty() && shorter.size() == 0 && shorter.last(3).empty() && shorter.last_number() == 9);
        CHECK(shorter.append(100) == 10 && shorter.size() == 1);
        CHECK(error_of([] { mesh::log<int>("none", mesh::keep_last(0)).append(1); }) == MESH_EINVAL);
    });
}

// The number of live pens. Both versions of the notebook actor below own a pen, which has virtual functions.
int pens;

struct pen {
    pen()
    {
        pens++;
    }
    pen(const pen &) = delete;
    virtual ~pen()
    {
        pens--;
    }
};

struct notebook_v1 {
    std::vector<std::string> lines;
    std::unique_ptr<pen> tool = std::make_unique<pen>();

    int write(std::string line)
    {
        lines.push_back(std::move(line));
        return static_cast<int>(lines.size());
    }
};
MESH_FIELDS(notebook_v1, lines);
MESH_UNSAVED(notebook_v1, tool);
MESH_METHODS(notebook_v1, write);

struct notebook_v2 {
    std::unique_ptr<pen> tool = std::make_unique<pen>();
    std::string title = "untitled";
    std::vector<std::string> lines;

    void after_restore(mesh::process &self)
    {
        if (lines.size() > 1)
            throw std::length_error("too long");
        title = self.is_reloading() ? "reloaded" : title;
    }
    std::string read() const
    {
        return title + ": " + lines.at(0);
    }
};
MESH_FIELDS(notebook_v2, title, lines);
MESH_UNSAVED(notebook_v2, tool);
MESH_METHODS(notebook_v2, read);

void typed_actors_switch_unless_they_throw()
{
    mesh::test_options options;
    options.node.reloadable = true;
    options.node.log_level = MESH_LOG_ERROR;
    mesh::test test(options);
    test.add<notebook_v1>("Notebook", mesh::durable);
    test.add_capability("c");
    const auto thick = test.get<notebook_v1>("c", "thick");
    test.get<notebook_v1>("c", "thin").call(&notebook_v1::write, "tea");
    thick.call(&notebook_v1::write, "one");
    thick.call(&notebook_v1::write, "two");
    CHECK(error_of([&] { test.replace<notebook_v2>("Notebook", mesh::durable(false)); }) == MESH_EINVAL);
    test.replace<notebook_v2>("Notebook", mesh::durable);
    const mesh_reload_report report = test.await_reload();
    CHECK(report.switched == 1 && report.refused == 1 && pens == 2);
    CHECK(std::string(report.reason.text) == "{:cpp_exception, \"too long\"}");
    CHECK(thick.call(&notebook_v1::write, "three") == 3);
    test.restart();
    CHECK(test.get<notebook_v2>("c", "thin").call(&notebook_v2::read) == "reloaded: tea");
}

void extreme_times_saturate()
{
    using namespace std::chrono;
    const mesh::test test;
    const std::uint64_t far = std::uint64_t{1} << 62;
    // Without saturation, the second value would wrap to 0 ms.
    for (const hours time : {hours::max(), hours(std::int64_t{1} << 57)}) {
        CHECK(mesh::schedule(time).at_ms > far / 2);
        CHECK(mesh::schedule(time_point<system_clock, hours>(time)).at_ms > far / 2);
        CHECK(mesh::schedule(time_point<steady_clock, hours>(time)).at_ms > far / 2);
        CHECK(mesh::schedule(time_point<system_clock, hours>(-time)).at_ms == 0);
        CHECK(mesh::schedule(time_point<steady_clock, hours>(-time)).at_ms == mesh_now_ms());
        CHECK(error_of([&] { test.send_after(time, mesh_pid{}, 1); }) == MESH_EINVAL);
    }
    CHECK(mesh::schedule(duration<std::int64_t, std::ratio<1, 3>>(far / 400)).at_ms / (far / 2) == 1);
}

struct payer {
    int refunded = 0;

    // Posts `take` without its second argument, as an older version would.
    void pay(mesh::process &self, int amount)
    {
        self.post({"c", "Payer", "other"}, std::tuple(mesh::atom("take"), amount));
    }
    void take(int, const std::optional<std::string> &)
    {
        mesh::refuse("closed");
    }
    int refunds() const
    {
        return refunded;
    }
    void handle_returned(mesh::process &, const mesh::returned_post &post)
    {
        CHECK(!post.arguments_of(&payer::pay) && !post.arguments_of(&payer::refunds));
        if (const auto sent = post.arguments_of(&payer::take))
            refunded += std::get<0>(*sent);
    }
};
MESH_FIELDS(payer, refunded);
MESH_METHODS(payer, pay, take, refunds);

void a_returned_post_may_lack_optional_arguments()
{
    mesh::test test({1, 1, quiet(1)});
    test.add<payer>("Payer", mesh::durable, mesh::post_attempts(1));
    test.add_capability("c");
    const auto ada = test.get<payer>("c", "ada");
    ada.call(&payer::pay, 7);
    test.advance(10s);
    CHECK(ada.call(&payer::refunds) == 7);
}

// An actor whose snapshot is a number, or a map that has the flags under `key`. Its restore sets a timer.
struct badge {
    static inline const char *key;
    int flags = 0, ticks = 0;

    badge set(int more)
    {
        flags |= more;
        return *this;
    }
    void tick()
    {
        ticks++;
    }
    mesh::value snapshot(mesh::process &) const
    {
        if (key == nullptr)
            return flags;
        return std::map<std::string, int>{{key, flags}, {"version", 1}};
    }
    void restore(mesh::process &self, mesh::term saved)
    {
        flags = key == nullptr ? saved.as<int>() : saved.as<std::map<std::string, int>>().at(key);
        self.every(1s, &badge::tick);
    }
    void init(mesh::process &self)
    {
        self.every(1s, &badge::tick);
    }
    void conflict(mesh::process &, const badge &other)
    {
        flags |= other.flags;
    }
};
MESH_FIELDS(badge, flags, ticks);
MESH_METHODS(badge, set, tick);

// Merges two badges, and returns the number of timers that the remaining process has.
int merge_badges(const char *key)
{
    const auto named = [](const char *name) {
        mesh::node_options options = quiet(1);
        options.name = name;
        return options;
    };
    mesh_capability_options small{};
    small.shards = 8;
    badge::key = key;
    mesh_test_begin(1);
    const mesh::node a(named("a@test")), b(named("b@test"));
    for (const mesh::node *each : {&a, &b}) {
        mesh_test_join(each->get());
        each->add<badge>("Badge");
        each->add_capability("c", small);
    }
    mesh_test_advance(5000);
    mesh_test_cut(a.get(), b.get());
    mesh_test_advance(5000);
    CHECK(a.get<badge>("c", "x").call(&badge::set, 1).flags == 1);
    CHECK(b.get<badge>("c", "x").call(&badge::set, 2).flags == 2);
    mesh_test_heal();
    mesh_test_advance(5000);
    const badge merged = a.get<badge>("c", "x").call(&badge::set, 0);
    CHECK(merged.flags == 3);
    mesh_test_advance(1000);
    const int timers = a.get<badge>("c", "x").call(&badge::set, 0).ticks - merged.ticks;
    mesh_test_end();
    return timers;
}

void a_conflict_reads_a_snapshot_with_restore()
{
    merge_badges("bits");
    merge_badges(nullptr);
}

void a_conflict_runs_no_restore_if_the_fields_fit()
{
    CHECK(merge_badges("flags") == 1);
}

void extreme_settings_saturate()
{
    // Without saturation, this would wrap to 0 ms, which selects the default.
    const std::chrono::hours forever(std::int64_t{1} << 57);
    const mesh_module module =
        mesh::typed_module<notebook_v1>("Notebook", mesh::idle_timeout(forever), mesh::keep_keys(forever),
                                        mesh::post_attempts(2, forever), mesh::reminder_attempts(2, forever));
    CHECK(module.idle_timeout_ms == MESH_NEVER && module.key_ms > UINT32_MAX);
    CHECK(module.post_retry_ms == MESH_NEVER && module.reminder_retry_ms == MESH_NEVER);

    fixture test;
    test.add<notebook_v1>("Notebook", mesh::durable, mesh::keep_keys(forever));
    const auto once = test.get<notebook_v1>("tests", "a").with_key("k");
    CHECK(once.call(&notebook_v1::write, "tea") == 1);
    CHECK(test.server().passivate("tests", forever) == 0);
    test.restart();
    CHECK(once.call(&notebook_v1::write, "tea") == 1);
}

struct upgrader {
    void upgrade(mesh::process &self)
    {
        try {
            throw std::runtime_error("in flight");
        } catch (const std::runtime_error &) {
            self.node().replace<notebook_v1>("Notebook", mesh::durable(false));
            CHECK(self.node().await_reload(100ms).waiting == 1); // The reload is waiting for this process.
        }
    }
};
MESH_FIELDS(upgrader);
MESH_METHODS(upgrader, upgrade);

void a_handler_awaits_a_reload_in_a_catch_block()
{
    mesh::test_options options{1, 1, quiet(1)};
    options.node.reloadable = true;
    mesh::test test(options);
    test.add<upgrader>("Notebook");
    test.add_capability("c");
    test.get<upgrader>("c", "a").cast(&upgrader::upgrade);
    while (mesh_test_step())
        CHECK(std::current_exception() == nullptr); // The next handler on this thread would see a leftover exception.
    CHECK(test.await_reload().switched == 1);
}

struct desk {
    std::vector<mesh::deferred<void>> waiting;

    void hold(mesh::deferred<void> &reply)
    {
        waiting.push_back(std::move(reply));
    }
    void ask(mesh::process &self)
    {
        CHECK(self.get<desk>("c", "other").try_call(&desk::hold).number() == MESH_ETIMEOUT);
    }
};
MESH_METHODS(desk, hold, ask);
MESH_UNSAVED(desk, waiting);

void a_test_runs_handlers_in_a_catch_block()
{
    fixture test;
    test.add<desk>("Desk");
    test.add_capability("c");
    test.get<desk>("c", "a").cast(&desk::ask);
    try {
        throw std::runtime_error("of the test");
    } catch (const std::runtime_error &) {
        test.advance(100ms);
        CHECK(std::current_exception() != nullptr); // The suspended handler has not taken the test's exception.
    }
    test.advance(10s);
    CHECK(std::current_exception() == nullptr);
}

struct oracle {
    void ask(mesh::deferred<mesh::value> &reply, bool refuses)
    {
        const mesh::value built(7);
        refuses ? reply.refuse(built) : reply.reply(built);
    }
};
MESH_METHODS(oracle, ask);

void a_deferred_reply_takes_a_built_term()
{
    fixture test;
    test.add<oracle>("Oracle");
    const auto one = test.get<oracle>("tests", "a");
    CHECK_TEXT(one.call(&oracle::ask, false).view().inspect(), "7");
    CHECK_TEXT(one.call(&oracle::ask, true).view().inspect(), "{:error, 7}");
}

} // namespace

int main()
{
    extreme_times_saturate();
    a_node_may_outlive_its_test();
    deadlines_of_every_clock_follow_the_simulated_time();
    a_restart_keeps_saved_state_and_takes_no_time();
    several_servers_share_the_processes();
    a_table_is_an_ordered_map_that_survives_a_kill();
    strings_and_tuples_are_keys_with_prefixes();
    a_row_of_another_shape_is_refused_and_kept();
    a_log_keeps_its_newest_entries_and_never_reuses_a_number();
    typed_actors_switch_unless_they_throw();
    a_returned_post_may_lack_optional_arguments();
    a_conflict_reads_a_snapshot_with_restore();
    a_conflict_runs_no_restore_if_the_fields_fit();
    extreme_settings_saturate();
    a_handler_awaits_a_reload_in_a_catch_block();
    a_test_runs_handlers_in_a_catch_block();
    a_deferred_reply_takes_a_built_term();
    CHECK(pens == 0);
    return failures != 0;
}
