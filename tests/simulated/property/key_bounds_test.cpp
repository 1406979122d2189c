// Compares a table's ranges and lookups with a plain filter, for bounds of other types and units than its key.
#include <random>

#include "support/rounds.h"
#include "unit/node/api/cpp/table_steps.hpp"

using namespace std::chrono;

namespace
{

std::mt19937_64 generator;

// The numbers in a key or a bound, with times in milliseconds.
using meaning = std::vector<long double>;

// Each overload of draw sets `out` to a random value, and appends its numbers to `of`. Most values are near 0 or near a
// limit of some type.
template <class T> void draw(T &out, meaning &of)
{
    const int bits[] = {0, 0, 0, 7, 8, 24, 31, 32, 53, 63, 64};
    long double number = std::ldexp(1.0L, bits[generator() % std::size(bits)]);
    number += static_cast<long double>(generator() % 9) / 2 - 2;
    number *= generator() % 2 == 0 ? 1 : -1;
    out = static_cast<T>(std::clamp(number, static_cast<long double>(std::numeric_limits<T>::lowest()),
                                    static_cast<long double>(std::numeric_limits<T>::max())));
    of.push_back(static_cast<long double>(out));
}
template <class Rep, class Period> void draw(duration<Rep, Period> &out, meaning &of)
{
    Rep count;
    draw(count, of);
    out = duration<Rep, Period>(count);
    of.back() *= std::ratio_divide<Period, std::milli>::num;
}
template <class D> void draw(time_point<mesh::clock, D> &out, meaning &of)
{
    D since;
    draw(since, of);
    out = time_point<mesh::clock, D>(since);
}
template <class A, class B> void draw(std::pair<A, B> &out, meaning &of)
{
    draw(out.first, of);
    draw(out.second, of);
}

// The model of a table: it maps each key to the value of its row.
using model = std::map<meaning, int>;

std::vector<int> filter(const model &all, const meaning &bound, bool below, bool equal, bool above)
{
    std::vector<int> values;
    for (const auto &[key, value] : all)
        if (key < bound ? below : key == bound ? equal : above)
            values.push_back(value);
    return values;
}

template <class B, class K> void compare(const mesh::table<K, int> &rows, const model &all)
{
    for (int i = 0; i < 20; i++) {
        B bound;
        meaning at;
        draw(bound, at);
        CHECK(rows.from(bound).values() == filter(all, at, false, true, true));
        CHECK(rows.after(bound).values() == filter(all, at, false, false, true));
        CHECK(rows.before(bound).values() == filter(all, at, true, false, false));
        CHECK(rows.through(bound).values() == filter(all, at, true, true, false));
        if (!std::is_floating_point_v<K>)
            CHECK(rows.contains(bound) == (all.count(at) == 1));
    }
}

template <class K, class... Bounds> void bounds_select_by_value(const char *name)
{
    mesh::table<K, int> rows(name);
    model all;
    rows.clear();
    for (int i = 0; i < 30; i++) {
        K key;
        meaning at;
        draw(key, at);
        rows.put(key, all[at] = i);
    }
    (compare<Bounds>(rows, all), ...);
}

void braces_and_prefixes_keep_their_values()
{
    mesh::table<std::tuple<unsigned, std::string>, int> rows("braces");
    rows.put({2, "a"}, 1);
    rows.put({UINT32_MAX, "b"}, 2);
    CHECK(rows.before({-1, "z"}).empty() && rows.from({2.5, ""}).values() == std::vector{2});
    CHECK(rows.prefix(2.5).empty() && rows.prefix(-1).empty() && !rows.prefix(2.0, std::string_view("a")).empty());
    CHECK(rows.contains({2, {"ab", 1}}) && !rows.from({}).empty() && !rows.prefix().empty());
    rows.erase({2.5, "a"});
    CHECK(rows.size() == 2);

    mesh::log<int> history("history");
    history.append(1);
    history.erase_before(-5);
    CHECK(history.size() == 1 && error_of([&] { history.get(NAN); }) == MESH_EINVAL);
    history.erase_before(1.5);
    CHECK(history.empty() && history.last_number() == 1);
}

void a_lookup_finds_a_rounded_float_and_a_hash()
{
    mesh::table<float, int> floats("floats");
    mesh::table<std::int64_t, int> hashes("hashes");
    floats.put(0.1F, 1);
    hashes.put(-1, 1);
    hashes.erase({0});
    CHECK(floats.contains(0.1) && hashes.contains(UINT64_MAX) && hashes.from(UINT64_MAX).empty());
}

} // namespace

int main()
{
    using std::pair;
    table_steps test;
    for (int seed = 1; seed <= rounds_of(3, 100) && failures == 0; seed++) {
        generator.seed(static_cast<unsigned>(seed));
        test.run("a", [] {
            bounds_select_by_value<std::int8_t, int, std::uint64_t, float>("small");
            bounds_select_by_value<std::uint64_t, std::int64_t, double>("unsigned");
            bounds_select_by_value<std::int64_t, unsigned, double>("signed");
            bounds_select_by_value<float, std::int64_t, double>("float");
            bounds_select_by_value<duration<unsigned>, seconds, minutes>("duration");
            bounds_select_by_value<mesh::clock::time_point, time_point<mesh::clock, hours>>("time");
            bounds_select_by_value<pair<pair<std::uint8_t, duration<int>>, int>, pair<pair<double, seconds>, double>>(
                "nested");
        });
        if (failures != 0)
            std::fprintf(stderr, "seed %d\n", seed);
    }
    test.run("a", braces_and_prefixes_keep_their_values);
    test.run("a", a_lookup_finds_a_rounded_float_and_a_hash);
    return failures != 0;
}
