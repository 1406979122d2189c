// Tests of typed tables whose types have changed. A restart stands for the next build.
#include "unit/node/api/cpp/table_steps.hpp"

using namespace std::chrono;

namespace
{

template <class K, class V = int> mesh::table<K, V> rows()
{
    return mesh::table<K, V>("rows");
}

// Writes a row as release 0.3 does, without recording the table's types.
template <class K> void put_unrecorded(const K &key)
{
    const std::string bytes = mesh::encode_key(key);
    mesh::check(mesh_table_put(mesh_process_here(), "rows", {bytes.data(), bytes.size()}, mesh::value(1).view()));
}

#define CHECK_REFUSED(text, ...)                                                                                       \
    try {                                                                                                              \
        __VA_ARGS__;                                                                                                   \
        check_at(false, #__VA_ARGS__, __FILE__, __LINE__);                                                             \
    } catch (const mesh::unreadable &e) {                                                                              \
        check_at(std::strstr(e.problem(), text) != nullptr, e.problem(), __FILE__, __LINE__);                          \
    }

template <class K> void check_keyed_accesses_fail(const K &key, const char *text)
{
    auto wrong = rows<K>();
    CHECK_REFUSED(text, wrong.put(key, 2))
    CHECK_REFUSED(text, wrong.get(key))
    CHECK_REFUSED(text, wrong.contains(key))
    CHECK_REFUSED(text, wrong.erase(key))
    CHECK_REFUSED(text, wrong.from(key).first())
    CHECK_REFUSED(text, wrong.before(key).empty())
    CHECK_REFUSED(text, wrong.erase(wrong.before(key)))
    CHECK_REFUSED(text, wrong.erase(wrong.from(key)))
    CHECK(wrong.size() == 1 && !wrong.empty());
}

template <class Old, class New> void a_changed_key_is_refused(const Old &old_key, const New &new_key)
{
    for (const bool is_recorded : {true, false}) {
        table_steps test;
        const auto meet_old_rows = [&] {
            check_keyed_accesses_fail(new_key, is_recorded ? "tables.rows.key" : "of another type");
        };
        test.run("old", [&] { is_recorded ? rows<Old>().put(old_key, 1) : put_unrecorded(old_key); });
        test.restart();
        test.run("old", meet_old_rows);
        test.run("new", [&] { // Without recorded types, an empty table cannot show that the build's key type is wrong.
            CHECK(!rows<New>().get(new_key));
            CHECK(error_of([&] { rows<New>().put(new_key, 1); }) == (is_recorded ? MESH_ENOMATCH : -1));
        });
        test.run("old", meet_old_rows);
        test.restart();
        test.run("old", [&] { CHECK(rows<Old>().from(old_key).first()->second == 1); });
        for (const char *id : {"newer", "old"})
            test.run(id, [&] { rows<Old>().put(old_key, 3); });
        if (!is_recorded)
            test.run("new", [&] { CHECK_REFUSED("rows", rows<Old>().put(old_key, 3)) });
    }
}

void a_scan_refuses_a_key_that_does_not_encode_back()
{
    table_steps().run("a", [] {
        put_unrecorded(1000ms);
        CHECK_REFUSED("key 1000", rows<seconds>().first())
        put_unrecorded(2s);
        CHECK_REFUSED(":second", rows<milliseconds>().get(2s))
        CHECK_REFUSED(":second", mesh::log<int>("rows", mesh::keep_last(1)).append(1))
        CHECK(rows<int>().size() == 2);
    });
}

void keys_of_the_same_encoding_stay_usable()
{
    table_steps test;
    test.run("narrowed", [] {
        put_unrecorded(INT64_MAX);
        rows<int>().put(1, 1);
        rows<int>().erase(rows<int>().before(2));
        CHECK(!rows<int>().get(1) && rows<int>().size() == 1);
    });
    // One build may use the same table name with several types.
    test.run("text", [] { rows<std::string>().put("a", 1); });
}

template <class A, class B> void a_table_may_mix_kinds_of_keys(const A &a, const B &b)
{
    for (const bool is_recorded : {true, false}) {
        table_steps test;
        test.run("a", [&] {
            is_recorded ? rows<A>().put(a, 1) : put_unrecorded(a);
            is_recorded ? rows<B>().put(b, 1) : put_unrecorded(b);
        });
        test.restart();
        for (const char *id : {"a", "b"})
            test.run(id, [&] {
                rows<B>().put(b, 2);
                rows<A>().put(a, 3);
                CHECK(rows<B>().at(b) == 2 && rows<A>().at(a) == 3);
                rows<A>().erase(a);
                CHECK(!rows<A>().get(a));
            });
    }
}

void a_string_may_look_like_another_key()
{
    table_steps test;
    test.run("a", [] {
        put_unrecorded("\5");
        rows<std::string>().put("\5", 1);
    });
    test.restart();
    test.run("a", [] { rows<std::string>().put("a", 1); });
}

void a_cleared_table_takes_another_key()
{
    table_steps test;
    for (const char *id : {"a", "b", "c"})
        test.run(id, [] { rows<int>().put(7, 1); });
    for (const char *id : {"a", "b"}) {
        test.restart();
        test.run(id, [] {
            const auto old = rows<int>().first();
            rows<double>().clear();
            rows<double>().put(old->first, old->second);
            CHECK(rows<double>().at(7) == 1);
        });
    }
    test.run("c", [] { check_keyed_accesses_fail(7.0, "rows"); });
}

void changed_values_leave_the_keys_usable()
{
    using saved = std::variant<int, long>;
    using swapped = std::variant<long, int>;
    table_steps test;
    test.run("a", [] { rows<int, saved>().put(1, 5); });
    test.restart();
    test.run("a", [] {
        auto wrong = rows<int, swapped>();
        CHECK_REFUSED("tables.rows.value", wrong.get(1))
        CHECK_REFUSED("tables.rows.value", wrong.first())
        CHECK_REFUSED("tables.rows.value", wrong.put(2, 5))
        CHECK(wrong.contains(1) && !wrong.get(2) && rows<int, saved>().at(1) == saved(5));
        wrong.erase(1);
    });
}

void recorded_rows_need_no_further_loads()
{
    table_steps test;
    test.run("a", [] { rows<int>().put(1, 1); });
    test.restart();
    test.run("a", [] {
        rows<int>().put(2, 1);
        rows<int>().erase(3);
        CHECK(!rows<int>().get(4));
    });
    CHECK(test.server().stats().table_loads == 1);
}

void computed_names_work_beyond_the_limit_of_records()
{
    table_steps test;
    for (int i = 0; i < 260; i++)
        test.run("a", [&] { mesh::table<int, int>(std::to_string(i).c_str()).put(1, i); });
    test.restart();
    test.run("a", [] {
        CHECK(mesh::table<int, int>("259").at(1) == 259);
        CHECK_REFUSED("another type", mesh::table<double, int>("259").get(1))
        CHECK_REFUSED("another type", mesh::table<double, int>("259").put(1, 1))
    });
}

class shop
{
    mesh::table<double, int> prices_{"prices"};
    mesh::log<std::string> history_{"history"};
    friend MESH_TABLES(shop, prices_, history_);
};
MESH_DROPPED_TABLES(shop, carts, "old, unused");

void declared_tables_have_their_saved_names()
{
    std::string found;
    const auto each = [](void *context, const mesh_table_shape *table) {
        mesh_reason why = {"dropped"};
        const bool fits =
            table->key != nullptr && table->try_row(mesh_key_int(1), mesh::value("a").view(), &why) == MESH_OK;
        *static_cast<std::string *>(context) += table->name + std::string(": ") + (fits ? "fits" : why.text) + ". ";
    };
    CHECK(mesh::detail::declared_tables<shop>(each, &found) == MESH_OK);
    CHECK_TEXT(found, "prices: the key is of another type. history: fits. carts: dropped. old, unused: dropped. ");
}

} // namespace

int main()
{
    a_changed_key_is_refused(mesh::clock::time_point(1h), system_clock::time_point(1h));
    a_changed_key_is_refused(7, 7.0);
    a_changed_key_is_refused(7, std::string("7"));
    a_changed_key_is_refused(std::string("7"), 7);
    a_changed_key_is_refused(std::pair(1, 60s), std::pair(1, 1min));
    a_scan_refuses_a_key_that_does_not_encode_back();
    keys_of_the_same_encoding_stay_usable();
    a_table_may_mix_kinds_of_keys(7, std::string("meta"));
    a_table_may_mix_kinds_of_keys(std::tuple(1, 2), std::tuple(1, 2, 3));
    a_string_may_look_like_another_key();
    a_cleared_table_takes_another_key();
    changed_values_leave_the_keys_usable();
    recorded_rows_need_no_further_loads();
    computed_names_work_beyond_the_limit_of_records();
    declared_tables_have_their_saved_names();
    return failures != 0;
}
