// Tests of the comparison of types before a reload: which changes are reported, which are refused, and which must be
// neither.
#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

extern "C" void retire_records(mesh_node *node, const char *module); // defined in retire_records.c

using namespace std::chrono_literals;

namespace
{

namespace charge
{
struct created {
    int cents = 0;
};
MESH_FIELDS(created, cents);
} // namespace charge
namespace refund
{
struct created {
    int cents = 0;
};
MESH_FIELDS(created, cents);
} // namespace refund

struct noted {
    int cents = 0, note = 0;
};
MESH_FIELDS(noted, cents, note);

using plain = refund::created;
using refunds = std::variant<refund::created>;
using both = std::variant<charge::created, refund::created>;

// One version of the module, with a type for each place that is saved.
#define LEDGER(name, State, Key, Row, Argument)                                                                        \
    struct name {                                                                                                      \
        State last{};                                                                                                  \
        mesh::table<Key, Row> rows{"rows"};                                                                            \
        std::string version() const                                                                                    \
        {                                                                                                              \
            return #name;                                                                                              \
        }                                                                                                              \
        void write()                                                                                                   \
        {                                                                                                              \
            rows.put(Key{}, Row{});                                                                                    \
        }                                                                                                              \
        void plan(mesh::process &self)                                                                                 \
        {                                                                                                              \
            self.remind("settle", 24h, &name::settle, Argument{});                                                     \
        }                                                                                                              \
        void settle(const Argument &)                                                                                  \
        {                                                                                                              \
        }                                                                                                              \
    };                                                                                                                 \
    MESH_FIELDS(name, last);                                                                                           \
    MESH_TABLES(name, rows);                                                                                           \
    MESH_METHODS(name, version, write, plan, settle)

LEDGER(first, refunds, int, plain, refunds);
LEDGER(other_state, both, int, plain, refunds);
LEDGER(other_key, refunds, double, plain, refunds);
LEDGER(other_row, refunds, int, int, refunds);
LEDGER(wider_row, refunds, int, noted, refunds);
LEDGER(other_argument, refunds, int, plain, both);

struct stateless {
    int version() const
    {
        return 0;
    }
};
MESH_FIELDS(stateless);
MESH_METHODS(stateless, version);

mesh::node_options reloadable()
{
    mesh::node_options options = quiet(1);
    options.reloadable = true;
    return options;
}

enum mode { usual, strict, dry };

// Reloads a module. Returns the verdict and the affected part of each new difference, followed by "ok" or "refused".
std::string reload(mesh::node_ref node, const mesh_module &module, mode how)
{
    std::string said;
    const auto report = [](void *to, const mesh_type_difference *d) {
        if (d->is_new)
            *static_cast<std::string *>(to) +=
                d->verdict + (" " + std::string(d->path, std::strcspn(d->path, "."))) + ", ";
    };
    const mesh_reload_options options = {sizeof options, how == strict, how == dry, false, report, &said};
    const mesh_module *const list[] = {&module};
    const int rc = mesh_replace_modules_with(node.get(), list, 1, &options, nullptr);
    return said + (rc == MESH_OK ? "ok" : rc == MESH_ENOMATCH ? "refused" : mesh_error_name(rc));
}

struct fixture : mesh::test {
    fixture() : test({1, 1, reloadable()})
    {
        add<first>("Ledger", mesh::durable);
        add_capability("books");
    }
    auto ledger(const std::string &id = "a")
    {
        return get<first>("books", id);
    }
    template <class T> std::string reload(mode how = usual)
    {
        return ::reload(server(), mesh::typed_module<T>("Ledger", mesh::durable), how);
    }
    // Makes the store look like one of release 0.3.
    void lose_records()
    {
        retire_records(server().get(), "Ledger");
        restart();
    }
};

void a_misread_is_refused_before_any_process_switches(bool has_records)
{
    fixture t;
    t.ledger().call(&first::write);
    t.ledger().call(&first::plan);
    if (!has_records)
        t.lose_records();
    CHECK_TEXT(t.reload<other_state>(), "misreads state, refused");
    CHECK_TEXT(t.reload<other_key>(), "misreads tables, refused");
    CHECK_TEXT(t.reload<other_argument>(), "misreads methods, refused");
    CHECK(error_of([&] { t.server().replace<other_key>("Ledger", mesh::durable); }) == MESH_ENOMATCH);
    CHECK(t.await_reload().reloads == 0);
    CHECK_TEXT(t.ledger().call(&first::version), "first");
}

void types_without_data_change_freely()
{
    fixture t;
    CHECK_TEXT(t.reload<other_state>(dry), "advice state, ok");
    t.ledger().call(&first::plan);
    t.advance(25h);
    CHECK_TEXT(t.reload<other_key>(strict), "ok");
    CHECK_TEXT(t.reload<other_argument>(strict), "advice methods, ok");
    CHECK_TEXT(t.reload<other_argument>(dry), "ok");
    CHECK_TEXT(t.ledger().call(&first::version), "other_argument");
}

void unreadable_rows_refuse_only_a_strict_reload(bool has_records)
{
    fixture t;
    t.ledger().call(&first::write);
    if (!has_records)
        t.lose_records();
    CHECK_TEXT(t.reload<other_row>(strict), "unreadable tables, refused");
    CHECK_TEXT(t.reload<other_row>(dry), "unreadable tables, ok");
    CHECK_TEXT(t.ledger().call(&first::version), "first");
    CHECK_TEXT(t.reload<other_row>(), "unreadable tables, ok");
    CHECK_TEXT(t.reload<other_row>(dry), "ok");
    CHECK_TEXT(t.reload<first>(strict), "ok");
}

void a_one_way_change_is_announced_and_its_roll_back_judged()
{
    fixture t;
    t.ledger().call(&first::write);
    CHECK_TEXT(t.reload<wider_row>(strict), "one-way tables, ok");
    CHECK_TEXT(t.reload<first>(dry), "ok");
    t.ledger().call(&first::write);
    CHECK_TEXT(t.reload<first>(), "unreadable tables, ok");
}

void a_reload_rolls_back_a_start_that_misreads(bool has_records)
{
    fixture t;
    t.ledger().call(&first::write);
    if (!has_records)
        t.lose_records();
    t.restart(0, [](mesh::node_ref node) {
        node.add<other_key>("Ledger", mesh::durable);
        node.add_capability("books");
    });
    CHECK_TEXT(t.ledger().call(&first::version), "other_key");
    CHECK_TEXT(t.reload<first>(strict), "ok");
    t.ledger().call(&first::write);
}

void a_table_that_may_have_rows_is_reported_but_not_refused()
{
    fixture t;
    for (int i = 0; i < 1000; i++)
        t.ledger(std::to_string(i)).call(&first::plan);
    CHECK_TEXT(t.reload<other_key>(strict), "misreads tables, ok");
}

void without_a_store_every_earlier_state_counts()
{
    const fixture t;
    const mesh::node node(reloadable());
    node.add<first>("Ledger");
    CHECK_TEXT(reload(node, mesh::typed_module<other_state>("Ledger"), usual), "misreads state, refused");
    CHECK_TEXT(reload(node, mesh::typed_module<other_argument>("Ledger"), strict), "advice methods, ok");
    CHECK_TEXT(reload(node, mesh::typed_module<stateless>("Ledger"), strict), "orphans data state, ok");
    CHECK_TEXT(reload(node, mesh::typed_module<other_state>("Ledger"), usual), "misreads state, refused");

    const mesh_reload_options without_size{};
    CHECK(mesh_replace_modules_with(node.get(), nullptr, 0, &without_size, nullptr) == MESH_EINVAL);
    CHECK(mesh_reload_files_with(node.get(), 0, &without_size, nullptr, nullptr) == MESH_EINVAL);
}

} // namespace

int main()
{
    for (const bool has_records : {true, false}) {
        a_misread_is_refused_before_any_process_switches(has_records);
        unreadable_rows_refuse_only_a_strict_reload(has_records);
        a_reload_rolls_back_a_start_that_misreads(has_records);
    }
    types_without_data_change_freely();
    a_one_way_change_is_announced_and_its_roll_back_judged();
    a_table_that_may_have_rows_is_reported_but_not_refused();
    without_a_store_every_earlier_state_counts();
    return failures != 0;
}
