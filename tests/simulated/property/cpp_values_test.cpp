// Random values of every type that has a codec, through terms and through the JSON of the HTTP interface. Damaged terms
// must be refused or read without a fault. Also: ordinary JSON, and the text of each kind of mismatch.
#include <deque>
#include <list>
#include <set>
#include <unordered_set>

#include "support/rounds.h"
#include "unit/node/api/cpp/check.hpp"

extern "C" {
#include "base/json/convert.h"
}

using namespace std::chrono;

namespace shop
{

enum class status { open, paid, shipped = 7 };
MESH_VALUES(status, open, paid, shipped);

struct item {
    std::string sku;
    std::int8_t qty = 1;
    double price = 0;
};
MESH_FIELDS(item, sku, qty, price);

struct tree {
    status state = status::open;
    std::vector<tree> children;
    std::unique_ptr<tree> next;
};

class secret
{
    int code_ = 5;
    friend MESH_FIELDS(secret, code_);
    friend MESH_SAVED_AS(secret, code_, code);
};

} // namespace shop

MESH_FIELDS(shop::tree, state, children, next);

namespace
{

using shop::item;
using shop::status;
using choice = std::variant<std::monostate, int, std::int64_t, std::string, item, status, std::vector<int>>;

struct everything {
    bool flag = false;
    std::tuple<std::int8_t, std::uint16_t, std::int64_t, std::uint64_t> integers;
    std::pair<float, double> floats;
    std::optional<item> maybe;
    std::shared_ptr<std::string> shared;
    std::vector<choice> choices;
    std::vector<bool> bits;
    std::array<std::uint8_t, 3> bytes{};
    std::deque<std::string> queue;
    std::list<status> history;
    std::set<std::string> names;
    std::unordered_set<int> numbers;
    std::map<std::string, int> by_name;
    std::map<status, std::vector<item>> by_status;
    std::unordered_map<int, mesh::kept_atom> by_number;
    std::tuple<milliseconds, nanoseconds, hours, duration<double>, duration<int, std::ratio<1, 60>>> lengths;
    std::pair<mesh::clock::time_point, system_clock::time_point> times;
    shop::tree tree;
    shop::secret secret;
};
MESH_FIELDS(everything, flag, integers, floats, maybe, shared, choices, bits, bytes, queue, history, names, numbers,
            by_name, by_status, by_number, lengths, times, tree, secret);

// ---- Generating and comparing values of any of these types ----

std::uint64_t state;

std::uint64_t next()
{
    std::uint64_t z = state += 0x9e3779b97f4a7c15u;
    z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9u;
    z = (z ^ z >> 27) * 0x94d049bb133111ebu;
    return z ^ z >> 31;
}

template <class T> using size_of = decltype(std::declval<T &>().size());
template <class T> using tuple_size_of = decltype(std::tuple_size<T>::value);
template <class T> using pointee_of = decltype(*std::declval<T &>());
template <class T> using mapped_of = typename T::mapped_type;
template <class T> using clock_of = typename T::clock;
template <class T> using period_of = typename T::period;
using mesh::detail::is_detected;

template <class T> void fill(T &out, int depth);

template <class T> T generated(int depth)
{
    T made{};
    fill(made, depth);
    return made;
}

template <class T, class... M> void fill_fields(T &out, int depth, mesh::detail::members<M...>)
{
    (fill(out.*M::value, depth), ...);
}

template <std::size_t... I> void fill_choice(choice &out, int depth, std::index_sequence<I...>)
{
    const std::uint64_t index = next() % sizeof...(I);
    ((index == I ? fill(out.emplace<I>(), depth) : void()), ...);
}

// Returns random text that JSON has to escape, or could mistake for another type.
std::string generated_text(bool binary)
{
    const char *const parts[] = {"a", ":", "$", "\"", "é", "nil", "1", "tuple", "\n", "\xff"};
    std::string text;
    for (std::uint64_t n = next() % 4; n > 0; n--)
        text += parts[next() % (std::size(parts) - (binary ? 0 : 1))];
    return text;
}

template <class T> void fill_scalar(T &out)
{
    if constexpr (std::is_same_v<T, bool>) {
        out = next() % 2 != 0;
    } else if constexpr (std::is_integral_v<T>) {
        const T edges[] = {0, std::numeric_limits<T>::min(), std::numeric_limits<T>::max()};
        const std::uint64_t shift = next() % 80;
        out = shift < 64 ? static_cast<T>(next() >> shift) : edges[shift % 3];
    } else if constexpr (std::is_floating_point_v<T>) {
        const std::uint64_t bits = next();
        std::memcpy(&out, &bits, sizeof out);
        if (!std::isfinite(out) || next() % 4 == 0)
            out = static_cast<T>(next() % 100);
    } else {
        out = next() % 2 != 0 ? status::shipped : static_cast<status>(next() % 2);
    }
}

template <class T> void fill(T &out, int depth)
{
    if constexpr (std::is_scalar_v<T>) {
        fill_scalar(out);
    } else if constexpr (std::is_same_v<T, std::string>) {
        out = generated_text(true);
    } else if constexpr (std::is_same_v<T, mesh::kept_atom>) {
        out.name = generated_text(false);
    } else if constexpr (std::is_same_v<T, choice>) {
        fill_choice(out, depth, std::make_index_sequence<std::variant_size_v<choice>>());
    } else if constexpr (is_detected<mesh::detail::fields_of, T>) {
        fill_fields(out, depth + 1, mesh::detail::fields_of<T>());
    } else if constexpr (is_detected<clock_of, T>) {
        out = T(generated<typename T::duration>(depth));
    } else if constexpr (is_detected<period_of, T>) {
        out = T(generated<typename T::rep>(depth));
    } else if constexpr (is_detected<tuple_size_of, T>) {
        std::apply([&](auto &...each) { (fill(each, depth), ...); }, out);
    } else if constexpr (std::is_same_v<T, std::optional<item>>) {
        out = next() % 3 != 0 ? T(generated<item>(depth)) : std::nullopt;
    } else if constexpr (is_detected<pointee_of, T>) {
        if (depth < 4 && next() % 2 != 0)
            out.reset(new auto(generated<typename T::element_type>(depth)));
    } else if constexpr (is_detected<size_of, T>) {
        for (std::uint64_t n = depth < 4 ? next() % 4 : 0; n > 0; n--) {
            if constexpr (is_detected<mapped_of, T>)
                out[generated<typename T::key_type>(depth)] = generated<mapped_of<T>>(depth);
            else
                out.insert(out.end(), generated<typename T::value_type>(depth));
        }
    }
}

template <class T> bool same(const T &a, const T &b);

template <class T, class... M> bool same_fields(const T &a, const T &b, mesh::detail::members<M...>)
{
    return (same(a.*M::value, b.*M::value) && ...);
}

// Compares the C++ values themselves, so that a codec which loses something cannot hide that.
template <class T> bool same(const T &a, const T &b)
{
    if constexpr (is_detected<mesh::detail::fields_of, T>)
        return same_fields(a, b, mesh::detail::fields_of<T>());
    else if constexpr (is_detected<pointee_of, T>)
        return a && b ? same(*a, *b) : !a && !b;
    else if constexpr (std::is_same_v<T, std::vector<shop::tree>>)
        return std::equal(a.begin(), a.end(), b.begin(), b.end(), same<shop::tree>);
    else
        return a == b;
}

} // namespace

namespace shop
{

bool operator==(const item &a, const item &b);
bool operator==(const item &a, const item &b)
{
    return same(a, b);
}

} // namespace shop

namespace
{

void round_trips(std::uint64_t seed)
{
    state = seed;
    const auto original = generated<everything>(0);
    mesh::value encoded(original);
    mesh::buffer json, back;
    mesh_reason why{};
    const bool fine = CHECK(mesh_term_check(encoded.data, encoded.len, nullptr, nullptr) == MESH_OK) &&
                      CHECK(same(mesh::from_saved<everything>(encoded.view()), original)) &&
                      CHECK(convert_write(encoded.view(), &json) == MESH_OK) &&
                      CHECK(convert_read(mesh_buf_bytes(&json), &back, &why) == MESH_OK) &&
                      CHECK(same(mesh::from_saved<everything>(back.view()), original));
    if (!fine)
        std::fprintf(stderr, "  seed %d: %s %s\n", static_cast<int>(seed), why.text, encoded.view().inspect().c_str());

    // If a damaged term is accepted, the value that was read must survive another round trip.
    encoded.data[next() % encoded.len] = static_cast<std::uint8_t>(next());
    everything damaged;
    if (mesh::term(mesh_term{encoded.data, encoded.len, nullptr}).read(damaged) == MESH_OK &&
        mesh_term_check(encoded.data, encoded.len, nullptr, nullptr) == MESH_OK)
        CHECK(same(mesh::value(damaged).view().as<everything>(), damaged));
}

// ---- Examples ----

// Reads a T from saved data, and returns its term as text, or the error's description. Input that begins with a space
// is JSON.
template <class T> std::string read(const char *text)
{
    mesh::buffer given;
    mesh_reason why;
    mesh::check(text[0] == ' ' ? convert_read(mesh_str(text), &given, &why)
                               : mesh_parse(text, std::strlen(text), &given, nullptr));
    try {
        return mesh::value(mesh::from_saved<T>(given.view())).view().inspect();
    } catch (const mesh::unreadable &e) {
        T ignored{};
        CHECK(given.view().read(ignored) == MESH_ENOMATCH || std::is_same_v<T, float> ||
              std::is_same_v<T, std::array<std::uint8_t, 3>>);
        return e.problem();
    }
}

void ordinary_json()
{
    CHECK_TEXT(read<double>(" 3"), "3.0");
    CHECK_TEXT((read<std::map<std::string, int>>(R"( {"a": 1, "nil": 2})")), R"(%{"a" => 1, "nil" => 2})");
    CHECK_TEXT((read<std::unordered_map<int, mesh::kept_atom>>(R"( {"-7": ":x"})")), "%{-7 => :x}");
    CHECK_TEXT((read<std::pair<float, double>>(" [1, 2]")), "{1.0, 2.0}");
    CHECK_TEXT(read<item>(R"( {"price": 4, "sku": "tea"})"), R"(%{price: 4.0, qty: 1, sku: "tea"})");
    CHECK_TEXT(read<item>(R"(%{"qty" => 2})"), R"(%{price: 0.0, qty: 2, sku: ""})");
    CHECK_TEXT(read<std::vector<choice>>(R"( [null, 1, 5000000000, "x", ["status", "paid"], ["list", [1000]]])"),
               R"([{:none, nil}, {:integer, 1}, {2, 5000000000}, {:string, "x"}, {:status, :paid}, {:list, [1000]}])");
    CHECK_TEXT(read<hours>(" 7200000"), "{2, :hour}");
    CHECK_TEXT(read<milliseconds>(R"( [3, "second"])"), "3000");
    CHECK_TEXT(read<duration<double>>(" 1500"), "{1.5, :second}");
    CHECK_TEXT(read<shop::secret>(" {}"), "%{code: 5}");
}

void mismatches()
{
    CHECK_TEXT(read<item>("%{qty: 128}"), "qty: 128 is out of range");
    CHECK_TEXT(read<item>("%{qty: 1.5}"), "qty: expected integer, got 1.5");
    CHECK_TEXT(read<item>("%{colour: :red}"), "unknown field :colour");
    CHECK_TEXT(read<item>("%{1 => 2}"), "unknown field 1");
    CHECK_TEXT(read<item>(R"(%{:qty => 1, "qty" => 2})"), "qty: duplicate field");
    CHECK_TEXT(read<item>("{1}"), "expected item, got {1}");
    CHECK_TEXT(read<everything>("%{by_status: %{paid: [%{}, %{sku: 1}]}}"),
               "by_status[:paid][1].sku: expected string, got 1");
    CHECK_TEXT(read<everything>("%{history: [:lost]}"), "history[0]: unknown value :lost");
    CHECK_TEXT(read<everything>("%{choices: [{:card, 1}]}"), "choices[0]: unknown alternative :card");
    CHECK_TEXT(read<everything>("%{choices: [{1, 1}]}"), "choices[0]: unknown alternative 1");
    CHECK_TEXT(read<everything>("%{choices: [1.5]}"), "choices[0]: expected variant, got 1.5");
    CHECK_TEXT(read<everything>("%{bytes: [1, 2, 3, 4]}"), "bytes: expected 3 elements, got 4");
    CHECK_TEXT(read<everything>("%{floats: {1.0}}"), "floats: expected 2 elements, got 1");
    CHECK_TEXT(read<everything>("%{numbers: [1, 1]}"), "numbers[1]: duplicate element");
    CHECK_TEXT(read<everything>(R"(%{by_name: %{:a => 1, "a" => 2}})"), R"(by_name["a"]: duplicate key)");
    CHECK_TEXT(read<float>("0.1"), "0.1 is out of range or would be rounded");
    CHECK_TEXT(read<double>("9007199254740993"), "9007199254740993 is out of range or would be rounded");
    CHECK_TEXT(read<hours>("30"), "30 is out of range or would be rounded (a number is milliseconds)");
    CHECK_TEXT(read<nanoseconds>("{200000, :day}"),
               "{200000, :day} is out of range or would be rounded (a number is milliseconds)");
    CHECK_TEXT(read<hours>("{1, {1, 0}}"), "expected duration, got {1, {1, 0}}");
    // Saved data may have fewer elements than the array now has.
    CHECK_TEXT((read<std::array<std::uint8_t, 3>>("[200]")), "[200, 0, 0]");
    CHECK(mesh::value().assign(static_cast<status>(3)) == MESH_EINVAL);
}

} // namespace

int main()
{
    for (int seed = 1; seed <= rounds_of(200, 50000) && failures == 0; seed++)
        round_trips(static_cast<std::uint64_t>(seed));
    ordinary_json();
    mismatches();
    return failures != 0;
}
