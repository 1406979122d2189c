// Tests of the store's records of schemas: builds with different types start on one store, in turn or side by side.
#include <mutex>

#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

extern "C" {
#include "simulated/kit/schemas_store.h"
#include "support/logged.h"
}

using namespace std::chrono_literals;

namespace
{

// Each of these two variants would read the other's saved data as the wrong alternative.
using right = std::variant<std::int64_t, std::int32_t>;
using wrong = std::variant<std::int32_t, std::int64_t>;

#define TILL(till, State, Argument, Key)                                                                               \
    struct till {                                                                                                      \
        State last{};                                                                                                  \
        int paid = 0;                                                                                                  \
        bool repeats = false;                                                                                          \
        int get() const                                                                                                \
        {                                                                                                              \
            return paid;                                                                                               \
        }                                                                                                              \
        void pay(Argument)                                                                                             \
        {                                                                                                              \
            paid++;                                                                                                    \
        }                                                                                                              \
        void remind(mesh::process &self)                                                                               \
        {                                                                                                              \
            self.remind("pay", 1min, &till::pay, Argument());                                                          \
        }                                                                                                              \
        void repeat(mesh::process &self)                                                                               \
        {                                                                                                              \
            repeats = true;                                                                                            \
            after_restore(self);                                                                                       \
        }                                                                                                              \
        void post(mesh::process &self)                                                                                 \
        {                                                                                                              \
            post_later(self);                                                                                          \
        }                                                                                                              \
        int put(const std::string &name)                                                                               \
        {                                                                                                              \
            mesh::table<Key, int>(name.c_str()).put(Key(1), 1);                                                        \
            return ++paid;                                                                                             \
        }                                                                                                              \
        void put_later(mesh::process &self)                                                                            \
        {                                                                                                              \
            self.remind("put", 1min, &till::put, std::string("rows"));                                                 \
        }                                                                                                              \
        void after_restore(mesh::process &self)                                                                        \
        {                                                                                                              \
            if (repeats)                                                                                               \
                self.remind("pay", mesh::every(1h), &till::pay, Argument());                                           \
        }                                                                                                              \
    };                                                                                                                 \
    MESH_FIELDS(till, last, paid, repeats);                                                                            \
    MESH_METHODS(till, get, pay, remind, repeat, post, put, put_later)

// The post waits until a node has the capability.
void post_later(mesh::process &self, const mesh::value &message = std::tuple(mesh::atom("pay"), right()))
{
    mesh_request request{};
    request.capability = "later";
    request.module = "Till";
    request.id = mesh_str("a");
    request.payload = message.view();
    mesh::check(mesh_post(self.get(), &request));
}

TILL(first, right, right, std::chrono::seconds);
TILL(other_state, wrong, right, std::chrono::seconds);
TILL(other_parts, right, wrong, std::chrono::minutes);
TILL(unreadable, std::string, right, std::chrono::seconds);

struct lab {
    explicit lab(bool on_database) : is_database(on_database)
    {
        logged_clear();
        mesh_test_begin(1);
    }
    ~lab()
    {
        mesh_test_end();
        lab_close_stores();
    }
    void start(const mesh_module &module)
    {
        mesh::node_options options{};
        options.reloadable = reloadable;
        options.log = logged_sink;
        options.log_level = MESH_LOG_INFO;
        options.store = lab_open_store(is_database);
        mesh::check(mesh_node_start(&options, &node));
        *lab_failing_loads() = std::exchange(failing_loads, 0);
        mesh::check(mesh_register_module(node, &module));
        mesh_test_settle();
        mesh::check(mesh_register_capability(node, "shop", nullptr));
    }
    template <class T> void start()
    {
        start(mesh::typed_module<T>("Till", mesh::durable(durable)));
    }
    template <class T> void restart()
    {
        mesh::check(mesh_node_stop(node));
        logged_clear();
        start<T>();
    }
    std::string call(const std::string &message, const char *id = "a", const char *capability = "shop") const
    {
        return mesh_test_call(node, capability, "Till", id, message.c_str());
    }

    bool is_database, durable = true, reloadable = false;
    std::uint32_t failing_loads = 0;
    mesh_node *node = nullptr;
};

void a_misread_state_is_refused_and_kept()
{
    for (int variant = 0; variant < 4; variant++) {
        lab l(variant & 1);
        l.durable = variant & 2;
        l.start<first>();
        CHECK(l.call("{:pay, {:integer, 1}}") == ":ok");
        l.restart<other_state>();
        assert_logged("ERROR changed types would misread saved data change=\"misreads: Till state.last*");
        CHECK(l.call(":get") == "MESH_EINIT" && l.call(":get", "new") == "MESH_EINIT");
        assert_logged("ERROR access to saved data refused change=\"misreads: Till state.last*");
        CHECK(mesh::node_ref(l.node).stats().schema_refusals == 2);
        l.restart<unreadable>();
        assert_logged("WARN changed types do not read all saved data change=\"unreadable: Till state.last*");
        CHECK(l.call(":get") == "MESH_EINIT");
        l.restart<first>();
        CHECK(l.call(":get") == "1" && lab_count_records() == 1 && logged_count("*change=*") == 0);
    }
}

struct boxed {
    int size = 0;
};
MESH_FIELDS(boxed, size);
struct labeled {
    int size = 0, label = 0;
};
MESH_FIELDS(labeled, size, label);

template <class State> struct holder {
    State last{};
    int get() const
    {
        return 0;
    }
    friend MESH_FIELDS(holder, last);
    friend MESH_METHODS(holder, get);
};

struct bare {
    int other = 0;
    int get() const
    {
        return 0;
    }
};
MESH_FIELDS(bare, other);
MESH_DROPPED_FIELDS(bare, last, paid, repeats);
MESH_METHODS(bare, get);

void a_record_stays_until_a_later_one_subsumes_it()
{
    lab l(false);
    l.start<holder<boxed>>();
    CHECK(lab_count_commits() == 0 && l.call(":get") == "0");
    l.restart<holder<labeled>>();
    assert_logged("INFO types of saved data have changed change=\"one-way: Till state.last*");
    CHECK(l.call(":get") == "0" && lab_count_records() == 1);
    l.restart<holder<boxed>>();
    assert_logged("WARN changed types do not read all saved data *");
}

void a_build_in_between_hides_no_misread()
{
    lab l(false);
    l.start<first>();
    CHECK(l.call(":get") == "0");
    l.restart<bare>();
    CHECK(l.call(":get") == "0");
    l.restart<other_state>();
    CHECK(l.call(":get") == "MESH_EINIT");
}

void misread_messages_wait_for_the_right_build()
{
    for (const bool is_database : {false, true}) {
        lab l(is_database);
        l.start<first>();
        CHECK(l.call(":remind") == ":ok" && l.call(":repeat", "b") == ":ok" && l.call(":post") == ":ok");
        l.restart<other_parts>();
        assert_logged("ERROR changed types would misread saved data change=\"misreads: Till methods.pay*");
        mesh::check(mesh_register_capability(l.node, "later", nullptr));
        CHECK(l.call(":remind", "c") == "MESH_ECRASHED" && l.call("{:pay, {:integer, 1}}", "d") == ":ok");
        mesh_test_advance(70 * 60000);
        CHECK(l.call(":get") == "0" && l.call(":get", "b") == "0" && l.call(":get", "a", "later") == "0");
        l.restart<first>();
        mesh::check(mesh_register_capability(l.node, "later", nullptr));
        mesh_test_advance(2 * 60000);
        CHECK(l.call(":get") == "1" && l.call(":get", "b") == "1" && l.call(":get", "a", "later") == "1");
    }
}

void a_method_without_saved_messages_may_change()
{
    for (const bool is_database : {false, true}) {
        lab l(is_database);
        l.start<first>();
        CHECK(l.call(":remind") == ":ok");
        mesh_test_advance(61000);
        l.restart<other_parts>();
        CHECK(l.call(":remind") == ":ok");
        mesh_test_advance(61000);
        CHECK(l.call(":get") == "2" && lab_count_records() == 1 && logged_count("*change=*") == 0);
    }
}

void a_refused_table_uses_up_no_attempts()
{
    lab l(true);
    l.start<first>();
    CHECK(l.call("{:put, \"rows\"}") == "1" && l.call(":put_later") == ":ok");
    l.restart<other_parts>();
    CHECK(l.call("{:put, \"rows\"}") == "MESH_ECRASHED" && l.call("{:put, \"more\"}") == "2");
    mesh_test_advance(10 * 60000);
    CHECK(mesh::node_ref(l.node).stats().failed_attempts == 0);
    l.restart<first>();
    mesh_test_advance(60000);
    CHECK(l.call(":get") == "3");
}

void the_names_of_unlisted_tables_are_bounded()
{
    lab l(false);
    l.start<first>();
    for (int i = 1; i <= 260; i++)
        CHECK(l.call("{:put, \"t" + std::to_string(i) + "\"}") == std::to_string(i));
    CHECK(lab_count_records() == 257);
    l.restart<first>();
    CHECK(l.call("{:put, \"late\"}") == "261" && lab_count_records() == 257);
    lab_retire_table("t1");
    mesh_test_advance(1000);
    CHECK(lab_count_records() == 256 && l.call("{:put, \"late\"}", "b") == "1" && lab_count_records() == 257);
    lab_note_recovery(l.node);
}

void only_one_of_two_racing_builds_writes_until_an_accept()
{
    lab l(true);
    l.start<other_state>();
    mesh_node *loser = l.node;
    mesh::node_ref(loser).get<other_state>("shop", "b").cast(&other_state::get);
    lab_delay_commits();
    mesh_test_settle();
    l.start<first>();
    CHECK(l.call(":get") == "0");
    mesh_node *winner = std::exchange(l.node, loser);
    mesh_test_advance(10000);
    CHECK(mesh::node_ref(loser).stats().schema_refusals > 0 && lab_count_records() == 1 && !lab_has_state("b"));
    const mesh_module next = mesh::typed_module<other_state>("Till", mesh::durable(false));
    lab_accept_state(&next);
    mesh_test_advance(1000);
    CHECK(l.call(":get", "b") == "0");
    l.node = winner;
    CHECK(l.call(":get", "c") == "MESH_EINIT");
}

void an_accept_ends_a_refusal_without_a_restart()
{
    for (const bool is_database : {false, true}) {
        lab l(is_database);
        l.start<first>();
        CHECK(l.call("{:put, \"rows\"}") == "1");
        l.restart<other_parts>();
        CHECK(l.call("{:put, \"rows\"}", "b") == "MESH_ECRASHED");
        lab_retire_table("rows");
        mesh_test_advance(1000);
        CHECK(l.call("{:put, \"rows\"}", "b") == "1");
        l.restart<other_state>();
        CHECK(l.call(":get", "c") == "MESH_EINIT");
        const mesh_module next = mesh::typed_module<other_state>("Till", mesh::durable(false));
        lab_accept_state(&next);
        mesh_test_advance(1000);
        CHECK(l.call(":get", "c") == "0");
    }
}

void records_that_follow_an_accept_at_once_are_saved()
{
    for (const bool is_database : {true, false}) {
        lab l(is_database);
        l.start<first>();
        CHECK(l.call("{:put, \"rows\"}") == "1");
        lab_retire_table("rows");
        CHECK(l.call("{:put, \"x\"}") == "2" && l.call("{:put, \"y\"}") == "3");
        mesh_test_advance(5000);
        CHECK(l.call("{:put, \"z\"}") == "4" && lab_count_records() == 4);
    }
}

// lab_open_store checks at every save that the record is there.
void a_failing_store_only_delays_the_record()
{
    for (int variant = 0; variant < 4; variant++) {
        lab l(variant & 1);
        l.durable = variant & 2;
        l.start<first>();
        lab_delay_commits();
        CHECK(l.call("{:pay, {:integer, 1}}") == (l.durable ? "MESH_ETIMEOUT" : ":ok"));
        CHECK(lab_count_records() == 0);
        mesh_test_advance(30000);
        CHECK(l.call("{:pay, {:integer, 1}}", "b") == ":ok");
        l.failing_loads = 2; // The loads that fail are those of the check for renames and of the report.
        l.restart<other_state>();
        CHECK(logged_count("*change=*") == 0 && l.call(":get", "b") == "MESH_EINIT");
        mesh_test_advance(1000);
        assert_logged("ERROR changed types would misread saved data *");
    }
}

void a_refused_record_blocks_saves_only_while_its_build_serves()
{
    for (const bool reloads : {false, true}) {
        lab l(true);
        l.durable = false;
        l.reloadable = true;
        l.start<other_state>();
        lab_delay_commits();
        CHECK(l.call(":get") == "0");
        mesh_test_advance(15000);
        CHECK(l.call(":get", "b") == "0" && lab_count_records() == 1);
        const mesh_module next = mesh::typed_module<first>("Till", mesh::durable(false)), *const modules = &next;
        lab_accept_state(&next);
        mesh_test_advance(2000);
        if (reloads) {
            mesh::check(mesh_replace_modules(l.node, &modules, 1, nullptr));
            mesh_test_settle();
        }
        CHECK(l.call("{:pay, {:integer, 1}}") == ":ok");
        (void)mesh_node_stop(l.node);
        CHECK(lab_has_state("a") == reloads);
    }
}

void a_damaged_record_is_skipped()
{
    lab l(false);
    l.start<first>();
    CHECK(l.call(":get") == "0");
    lab_damage_record();
    l.restart<first>();
    assert_logged("WARN ignoring invalid schema records in the store module=Till records=1");
    CHECK(l.call(":get") == "0" && lab_count_records() == 1);
}

// The method `run` of this class calls the function that a test has stored in `step`.
struct scripted {
    static inline std::function<void(mesh::process &)> step;
    int steps = 0;
    int run(mesh::process &self)
    {
        step(self);
        return ++steps;
    }
    void pay(right)
    {
    }
};
MESH_FIELDS(scripted, steps);
MESH_METHODS(scripted, run, pay);

template <class Key> mesh::table<Key, int> rows()
{
    return mesh::table<Key, int>("rows");
}

void put_unrecorded(mesh::process &self)
{
    mesh::check(mesh_table_put(self.get(), "rows", mesh_key_int(5), mesh::value(1).view()));
}

void a_handler_may_hold_a_mutex_while_it_writes()
{
    for (const bool is_database : {false, true}) {
        const char *const ids[] = {"a", "b", "c", "d", "e", "f"};
        lab l(is_database);
        l.start<scripted>();
        scripted::step = put_unrecorded;
        for (const char *id : ids)
            CHECK(l.call(":run", id) == "1");
        l.restart<scripted>();
        std::mutex mutex;
        scripted::step = [&](mesh::process &self) {
            const std::unique_lock held(mutex, std::try_to_lock);
            CHECK(held.owns_lock());
            rows<int>().put(1, 1);
            rows<int>().erase(2);
            rows<int>().erase(rows<int>().from(9));
            post_later(self);
            self.remind("pay", 1h, &scripted::pay, right());
        };
        for (const unsigned pause_ms : {3000U, 70000U, 0U}) {
            for (const char *id : ids)
                mesh::node_ref(l.node).get<scripted>("shop", id).cast(&scripted::run);
            mesh_test_advance(pause_ms);
        }
        CHECK(l.call(":run") == "5" && lab_count_records() == 2);
    }
}

void a_step_that_fails_its_late_check_saves_nothing()
{
    lab l(true);
    l.start<scripted>();
    scripted::step = put_unrecorded;
    CHECK(l.call(":run") == "1");
    l.restart<scripted>();
    for (const bool commits : {false, true}) {
        scripted::step = [&](mesh::process &self) {
            rows<double>().erase(rows<double>().before(9));
            rows<double>().put(1, 1);
            post_later(self);
            if (commits)
                self.commit();
        };
        CHECK(l.call(":run") == "MESH_ECRASHED" && lab_count_records() == 1);
        mesh_test_advance(10000);
    }
    scripted::step = [](mesh::process &) { rows<int>().put(1, 1); };
    lab_fail_read();
    CHECK(l.call(":run") == "MESH_ENOTSAVED");
    scripted::step = [](mesh::process &) { CHECK(rows<int>().size() == 1 && rows<int>().at(5) == 1); };
    CHECK(l.call(":run") == "2");
}

void occasional_calls_load_no_records()
{
    lab l(true);
    l.start<first>();
    CHECK(l.call(":remind") == ":ok");
    for (int i = 0; i < 20; i++) {
        mesh_test_advance(5010);
        const std::uint32_t loads = lab_count_loads();
        CHECK(l.call(":remind") == ":ok" && lab_count_loads() == loads);
    }
    mesh_test_advance(180000);
    const std::uint32_t loads = lab_count_loads();
    mesh_test_advance(5000);
    CHECK(lab_count_loads() == loads); // The node has stopped renewing its cache of the records.
}

void a_post_from_a_node_without_the_module_is_not_misread()
{
    const mesh::value name = std::string("pay"), argument = right();
    const mesh::value messages[] = {std::tuple(mesh::atom("pay"), right()), std::tuple(std::string("pay"), right()),
                                    std::vector<mesh::term>{name.view(), argument.view()}};
    for (const mesh::value &message : messages) {
        lab l(true);
        const mesh_module sender = mesh::typed_module<scripted>("Sender", mesh::durable);
        const auto deliver = [&] {
            mesh::check(mesh_register_module(l.node, &sender));
            mesh::check(mesh_register_capability(l.node, "later", nullptr));
            mesh_test_advance(2 * 60000);
            return l.call(":get", "a", "later");
        };
        l.start(sender);
        scripted::step = [&](mesh::process &self) { post_later(self, message); };
        CHECK(std::string(mesh_test_call(l.node, "shop", "Sender", "a", ":run")) == "1");
        l.restart<first>();
        CHECK(l.call(":get") == "0");
        l.restart<other_parts>();
        CHECK(deliver() == "0");
        l.restart<first>();
        CHECK(deliver() == "1");
    }
}

struct stateless {
    int get() const
    {
        return 0;
    }
};
MESH_METHODS(stateless, get);

void a_module_that_saves_nothing_leaves_the_store_alone()
{
    lab l(false);
    l.failing_loads = 1;
    l.start(mesh::typed_module<stateless>("Till"));
    CHECK(l.call(":get") == "0" && *lab_failing_loads() == 1 && lab_count_commits() == 0);
}

} // namespace

int main()
{
    a_misread_state_is_refused_and_kept();
    a_record_stays_until_a_later_one_subsumes_it();
    a_build_in_between_hides_no_misread();
    misread_messages_wait_for_the_right_build();
    a_method_without_saved_messages_may_change();
    a_refused_table_uses_up_no_attempts();
    only_one_of_two_racing_builds_writes_until_an_accept();
    an_accept_ends_a_refusal_without_a_restart();
    records_that_follow_an_accept_at_once_are_saved();
    a_failing_store_only_delays_the_record();
    a_refused_record_blocks_saves_only_while_its_build_serves();
    a_damaged_record_is_skipped();
    a_module_that_saves_nothing_leaves_the_store_alone();
    the_names_of_unlisted_tables_are_bounded();
    a_handler_may_hold_a_mutex_while_it_writes();
    a_step_that_fails_its_late_check_saves_nothing();
    occasional_calls_load_no_records();
    a_post_from_a_node_without_the_module_is_not_misread();
    return failures != 0;
}
