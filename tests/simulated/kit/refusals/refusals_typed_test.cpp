// Tests that a node refuses typed C++ actors with unlisted members or renamed tables.
#include <map>
#include <mutex>

#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

extern "C" {
#include "support/logged.h"
}

namespace
{

// A sequence of nodes that run one after another on the same store.
class deployment
{
  public:
    deployment()
    {
        mesh_test_begin(1);
        options_.store = mesh_test_store();
        options_.log = logged_sink;
        options_.reloadable = true;
        logged_clear();
    }
    deployment(const deployment &) = delete;
    ~deployment()
    {
        node.reset();
        mesh_test_end();
    }
    // Starts the next node with the class T, and returns the result of registering it.
    template <class T, class... Settings> int start(Settings... settings)
    {
        node.emplace(options_).add_capability("app");
        const mesh_module module = mesh::typed_module<T>("Shop", settings...);
        return mesh_register_module(node->get(), &module);
    }
    std::string call(const char *message) const
    {
        return mesh_test_call(node->get(), "app", "Shop", "a", message);
    }

    std::optional<mesh::node> node;

  private:
    mesh::node_options options_;
};

// ---- Members ----

// clang-format off
struct in_gap { std::int64_t coins = 0, gems = 0; };
struct in_padding { std::string holder; int price = 0; bool sold = false; };
struct in_row { std::optional<int> floor; std::string note; };
struct constructed { constructed() {} std::int64_t wide = 0; int narrow = 0; bool last = false; };
struct money {
    money() = default;
    template <class N, class = std::enable_if_t<!std::is_same_v<std::decay_t<N>, money>>>
    constexpr money(N &&units) : cents(units * 100) {}
    long cents = 0;
};
struct forwarding { std::optional<long> limit; money cache; };

struct base { std::int64_t wide; int narrow; };
struct nothing {};
struct derived : base { std::uint8_t letter; };
struct with_base_twice : base { base other; };
struct aligned { std::int64_t wide; std::uint8_t letter; alignas(8) bool flag; alignas(16) int number; };
struct padded { bool flag = false; std::optional<std::string> text; std::variant<int, base> either; };
struct with_array { int number = 0; char cache[3] = {}; };
struct reader { virtual ~reader() = default; };
struct writer { virtual ~writer() = default; };
struct polymorphic : reader, writer { int number = 0; };
struct shared_bases : virtual reader, virtual writer { int number = 0; };
struct shared_empty : virtual nothing { int number = 0; };
struct tagged : nothing { std::int64_t number = 0; };
struct displaced : nothing { tagged first; };
struct sealed final { std::int64_t wide = 0; bool flag = false; };
// clang-format on
MESH_FIELDS(in_gap, coins);
MESH_FIELDS(in_padding, holder, price);
MESH_FIELDS(in_row, note);
MESH_FIELDS(constructed, wide, narrow);
MESH_FIELDS(forwarding, limit);
MESH_FIELDS(base, narrow, wide);
MESH_FIELDS(nothing);
MESH_FIELDS(derived, wide, narrow, letter);
MESH_FIELDS(with_base_twice, wide, narrow, other);
MESH_FIELDS(aligned, wide, letter, flag, number);
MESH_FIELDS(padded, flag, text, either);
MESH_FIELDS(with_array, number);
MESH_UNSAVED(with_array, cache);
MESH_FIELDS(polymorphic, number);
MESH_FIELDS(shared_bases, number);
MESH_FIELDS(shared_empty, number);
MESH_FIELDS(tagged, number);
MESH_FIELDS(displaced, first);
MESH_FIELDS(sealed, wide, flag);

struct with_union {
    bool is_real;
    union {
        int whole;
        double real;
    };
};
MESH_FIELDS(with_union, is_real);
MESH_UNSAVED(with_union, whole, real);

template <class Value> class museum
{
    std::mutex lock;
    std::map<int, std::vector<Value>> rooms;
    friend MESH_FIELDS(museum, rooms);
    friend MESH_UNSAVED(museum, lock);
    friend MESH_METHODS(museum);
};

struct with_rows {
    mesh::table<int, in_row> rows{"rows"};
};
MESH_FIELDS(with_rows);
MESH_TABLES(with_rows, rows);
MESH_METHODS(with_rows);

struct with_methods {
    in_gap give() const
    {
        return {};
    }
};
MESH_METHODS(with_methods, give);

struct with_local_table {
    void put()
    {
        mesh::table<int, in_row>("rows").put(1, {});
    }
};
MESH_FIELDS(with_local_table);
MESH_METHODS(with_local_table, put);

template <class T> void check_refused(deployment &d, const char *why)
{
    CHECK(d.start<T>() == MESH_EINVAL);
    assert_logged("WARN definition refused * why=\"*%s*MESH_FIELDS*MESH_UNSAVED*on_purpose*\"", why);
}

void only_complete_structs_are_registered()
{
    deployment d;
    check_refused<museum<in_gap>>(d, "in_gap has an unlisted member after coins");
    check_refused<museum<in_padding>>(d, "in_padding has an unlisted member after price");
    check_refused<museum<constructed>>(d, "constructed has an unlisted member after narrow");
    check_refused<museum<forwarding>>(d, "forwarding has an unlisted member after limit");
    check_refused<with_rows>(d, "in_row has an unlisted member at its start");
    check_refused<with_methods>(d, "in_gap has an unlisted member after coins");
    CHECK(d.start<museum<in_gap>>(mesh::on_purpose("unlisted_member")) == MESH_OK);
    using complete = std::tuple<nothing, derived, with_base_twice, aligned, padded, with_array, polymorphic,
                                shared_bases, shared_empty, displaced, sealed, with_union>;
    CHECK(d.start<museum<complete>>() == MESH_OK);
    CHECK(d.start<with_local_table>(mesh::durable) == MESH_OK && d.call(":put") != ":ok");
    assert_logged("WARN * function=mesh::table why=\"in_row has an unlisted member at its start*");
}

// clang-format off
struct undeclared { int count = 0; };
struct half_declared { int count = 0, limit = 0; };
struct declared { int count = 0; };
// clang-format on
MESH_METHODS(undeclared);
MESH_METHODS(half_declared);
MESH_UNSAVED(half_declared, count);
MESH_METHODS(declared);
MESH_UNSAVED(declared, count);

void a_class_without_fields_declares_its_data()
{
    deployment d;
    check_refused<undeclared>(d, "undeclared has an unlisted member at its start");
    check_refused<half_declared>(d, "half_declared has an unlisted member after count");
    CHECK(d.start<undeclared>(mesh::on_purpose("discarded_state")) == MESH_OK);
    CHECK(d.start<declared>() == MESH_OK);
    (void)d.call(":unknown");
    std::uint64_t count = 0;
    CHECK(mesh_passivate(d.node->get(), "app", 0, &count) == MESH_OK && count == 1);
    CHECK(logged_count("* hazard=*") == 0);
}

// ---- Tables ----

const char *table_names[2];

// This class writes only to its first table.
struct shop {
    mesh::table<int, int> first{table_names[0]}, second{table_names[1]};

    int add()
    {
        const int count = first.get(1).value_or(0) + 1;
        first.put(1, count);
        return count;
    }
};
MESH_FIELDS(shop);
MESH_TABLES(shop, first, second);
MESH_METHODS(shop, add);

struct pruned_shop : shop {
};
MESH_FIELDS(pruned_shop);
MESH_TABLES(pruned_shop, first, second);
MESH_DROPPED_TABLES(pruned_shop, orders);
MESH_METHODS(pruned_shop, add);

template <class T = shop> std::string run(deployment &d, const char *first, const char *second)
{
    d.node.reset();
    table_names[0] = first;
    table_names[1] = second;
    const int error = d.start<T>(mesh::durable);
    return error == MESH_OK ? d.call(":add") : mesh_error_name(error);
}

void a_renamed_table_is_refused()
{
    deployment d;
    CHECK_TEXT(run(d, "orders", "notes"), "1");
    CHECK_TEXT(run(d, "sales", "notes"), "MESH_ENOMATCH");
    assert_logged(
        "WARN definition refused * why=\"*orders is gone and sales is new*MESH_TABLES*MESH_DROPPED_TABLES*\"");
    CHECK_TEXT(run<pruned_shop>(d, "sales", "notes"), "1");
    CHECK_TEXT(run(d, "orders", "notes"), "2");
}

void a_table_without_rows_does_not_hinder_a_roll_back()
{
    deployment d;
    CHECK_TEXT(run(d, "orders", "notes"), "1");
    CHECK_TEXT(run(d, "added", "orders"), "1");
    CHECK_TEXT(run(d, "orders", "notes"), "2");
}

} // namespace

int main()
{
    only_complete_structs_are_registered();
    a_class_without_fields_declares_its_data();
    a_renamed_table_is_refused();
    a_table_without_rows_does_not_hinder_a_roll_back();
    return failures != 0;
}
