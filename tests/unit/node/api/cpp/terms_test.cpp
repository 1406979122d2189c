// Tests of the terms and codecs of mesh.hpp: a round trip for every type, mismatches, and ownership.
#include <cmath>
#include <deque>
#include <limits>

#include "unit/node/api/cpp/check.hpp"

using namespace mesh::literals;

namespace
{

struct point {
    int x = 0, y = 0;
};

} // namespace

template <> struct mesh::codec<point> : mesh::codec_by<point, std::tuple<int, int>> {
    static std::tuple<int, int> pack(const point &p)
    {
        return {p.x, p.y};
    }
    static point unpack(const std::tuple<int, int> &t)
    {
        return {std::get<0>(t), std::get<1>(t)};
    }
};

// A program's own codecs take precedence over those of the library for the same family of types.
template <class T> struct mesh::codec<T, std::enable_if_t<std::is_enum_v<T>>> : mesh::codec_by<T, int> {
    static int pack(T value)
    {
        return static_cast<int>(value);
    }
    static T unpack(int number)
    {
        return static_cast<T>(number);
    }
};
template <class T> struct mesh::codec<std::deque<T>> : mesh::codec_by<std::deque<T>, std::pair<T, T>> {
    static std::pair<T, T> pack(const std::deque<T> &ends)
    {
        return {ends.front(), ends.back()};
    }
    static std::deque<T> unpack(const std::pair<T, T> &ends)
    {
        return {ends.first, ends.second};
    }
};

namespace
{

// ---- Checked at compile time ----

static_assert(mesh::is_writable<std::tuple<int, std::vector<std::string>>>);
static_assert(mesh::is_writable<const char *> && !mesh::is_readable<const char *>);
static_assert(mesh::is_writable<char[4]>);
static_assert(!mesh::is_writable<std::wstring> && !mesh::is_writable<char> && !mesh::is_writable<void *>);
static_assert(mesh::is_writable<mesh::buffer> && !mesh::is_readable<mesh::buffer>);
static_assert(mesh::codec<std::string>::owns && !mesh::codec<std::string_view>::owns);
static_assert(mesh::codec<std::map<std::string, std::optional<int>>>::owns);
static_assert(!mesh::codec<std::tuple<int, mesh::atom>>::owns && !mesh::codec<std::vector<mesh::term>>::owns);
static_assert(std::is_trivially_copyable_v<mesh::term> && std::is_trivially_copyable_v<mesh::atom>);
static_assert(!std::is_copy_constructible_v<mesh::buffer> && std::is_nothrow_move_constructible_v<mesh::buffer>);
static_assert(std::is_copy_constructible_v<mesh::kept_term> && std::is_nothrow_move_constructible_v<mesh::kept_term>);
static_assert(!std::is_copy_constructible_v<mesh::from> && std::is_nothrow_move_assignable_v<mesh::from>);
static_assert(!std::is_copy_constructible_v<mesh::answer> && !std::is_copy_constructible_v<mesh::task<int>>);
static_assert(std::is_nothrow_copy_constructible_v<mesh::error> && std::is_nothrow_copy_constructible_v<mesh::crash> &&
              std::is_nothrow_copy_constructible_v<mesh::call_error>);
static_assert(std::is_error_code_enum_v<mesh_error>);
static_assert("ok"_atom == mesh::atom("ok") && "ok"_atom != "error"_atom);

// ---- Round trips ----

std::string text_of(const mesh::value &value)
{
    return value.view().inspect();
}

// Checks that the encoded value prints as `expected`, and decodes to the same value.
template <class T> void both_ways(const T &value, const char *expected)
{
    const mesh::value encoded(value);
    if (!CHECK(text_of(encoded) == expected))
        std::fprintf(stderr, "  %s instead of %s\n", text_of(encoded).c_str(), expected);
    CHECK(encoded.view().as<T>() == value);
    CHECK(mesh_term_check(encoded.data, encoded.len, nullptr, nullptr) == MESH_OK);
}

void every_type()
{
    both_ways(true, "true");
    both_ways(std::int8_t{-128}, "-128");
    both_ways(std::uint8_t{255}, "255");
    both_ways(std::numeric_limits<std::int64_t>::min(), "-9223372036854775808");
    both_ways(std::numeric_limits<std::uint64_t>::max(), "18446744073709551615");
    both_ways(2.5, "2.5");
    both_ways(0.5f, "0.5");
    both_ways(std::string("a\0b", 3), "<<97, 0, 98>>");
    both_ways(std::string_view("text"), "\"text\"");
    both_ways(std::string(), "\"\"");
    both_ways("ok"_atom, ":ok");
    both_ways(mesh::kept_atom{"an atom"}, ":\"an atom\"");
    both_ways(mesh::nil, "nil");
    both_ways(std::optional<int>(), "nil");
    both_ways(std::optional<int>(3), "3");
    both_ways(std::tuple<>(), "{}");
    both_ways(std::tuple("ok"_atom, 1, std::string("x")), "{:ok, 1, \"x\"}");
    both_ways(std::pair(1, 2.0), "{1, 2.0}");
    both_ways(std::vector<int>(), "[]");
    both_ways(std::vector<std::vector<int>>{{1, 2}, {}, {300}}, "[[1, 2], [], [300]]");
    both_ways(std::map<std::string, int>{{"a", 1}, {"b", 2}}, "%{\"a\" => 1, \"b\" => 2}");
    both_ways(std::map<mesh::atom, bool>{{"on"_atom, true}}, "%{on: true}");
    both_ways(std::unordered_map<int, int>{{1, 2}}, "%{1 => 2}");
    both_ways(std::deque<std::byte>{std::byte{1}, std::byte{2}}, "{1, 2}");
    const mesh::pid pid = {5, 7, "n@h"};
    const mesh::ref ref = {9, 2, {1, 2, 0, 0, 0}, "n@h"};
    CHECK(mesh::value(pid).view().as<mesh::pid>() == pid && mesh::value(ref).view().as<mesh::ref>() == ref);
    CHECK(text_of("a literal") == "\"a literal\"");
    CHECK(text_of(mesh::term()) == "nil" && text_of(std::nullopt) == "nil");
    CHECK(mesh::value(point{1, -2}).view().as<point>().y == -2 && text_of(point{1, -2}) == "{1, -2}");
    CHECK(text_of(std::vector<point>{{1, 2}}) == "[{1, 2}]");
    CHECK(text_of(std::tuple("t"_atom, mesh::value(7).view())) == "{:t, 7}");
}

template <class T> void mismatch(const char *text)
{
    mesh::buffer buf;
    CHECK(mesh_parse(text, std::strlen(text), &buf, nullptr) == MESH_OK);
    T out{};
    if (!CHECK(buf.view().read(out) == MESH_ENOMATCH))
        std::fprintf(stderr, "  %s\n", text);
    CHECK(error_of([&] { buf.view().as<T>(); }) == MESH_ENOMATCH);
}

void mismatches()
{
    mismatch<std::int8_t>("128");
    mismatch<std::uint8_t>("-1");
    mismatch<std::uint32_t>("4294967296");
    mismatch<std::int64_t>("9223372036854775808");
    mismatch<int>("1.0");
    mismatch<double>("\"1\"");
    mismatch<float>("1.0e300");
    mismatch<bool>(":maybe");
    mismatch<std::string>(":ok");
    mismatch<mesh::atom>("\"ok\"");
    mismatch<std::tuple<int, int>>("{1}");
    mismatch<std::tuple<int, int>>("{1, 2, 3}");
    mismatch<std::tuple<int, int>>("{1, :a}");
    mismatch<std::vector<int>>("[1, :a]");
    mismatch<std::vector<int>>("[1 | 2]");
    mismatch<std::map<int, int>>("%{1 => :a}");
    mismatch<std::map<bool, int>>("%{a: 1}");
    mismatch<std::optional<int>>(":none");
    mismatch<mesh::nil_type>("[]");
    mismatch<mesh::pid>("1");

    // Numbers that are not finite are encoded as atoms.
    const mesh::value beyond(std::tuple(HUGE_VAL, -HUGE_VALF, std::nanf("")));
    const auto [high, low, none] = beyond.view().as<std::tuple<float, double, float>>();
    CHECK(beyond.view().inspect() == "{:infinity, :neg_infinity, :nan}");
    CHECK(std::isinf(high) && high > 0 && std::isinf(low) && low < 0 && std::isnan(none));
    CHECK(error_of([] { mesh::encode_key(std::pair(1, std::chrono::duration<float>(HUGE_VALF))); }) == MESH_EINVAL);

    // An atom that is not valid UTF-8 cannot be encoded.
    mesh::value value;
    CHECK(value.assign(mesh::atom("\xff")) == MESH_EINVAL && value.len == 0);
    CHECK(error_of([] { mesh::value(mesh::atom(std::string_view("\xff", 1))); }) == MESH_EINVAL);

    // Reading fails for bytes that are not exactly one term, whatever length they announce.
    const std::uint8_t list[] = {108, 0xff, 0xff, 0xff, 0xff, 97, 1};
    std::vector<int> ints;
    CHECK(mesh::term(mesh_term{list, sizeof list, nullptr}).read(ints) != MESH_OK);
    const std::uint8_t two[] = {97, 1, 97, 2};
    int one = 0;
    CHECK(mesh::term(mesh_term{two, sizeof two, nullptr}).read(one) == MESH_ENOMATCH);
    CHECK(mesh::term().read(one) != MESH_OK);
}

// A list of small integers may come as an old-style string.
void erlang_strings()
{
    const std::uint8_t old[] = {107, 0, 3, 1, 2, 255};
    const std::vector<int> read = mesh::term(mesh_term{old, sizeof old, nullptr}).as<std::vector<int>>();
    CHECK(read == std::vector<int>{1, 2, 255});
}

// ---- Ownership ----

void buffers_move()
{
    // The short text is stored in the struct itself, and the long one on the heap.
    for (std::size_t len : {std::size_t{10}, std::size_t{1000}}) {
        const std::string text(len, 'x');
        mesh::value a(text);
        mesh::value b(std::move(a));
        CHECK(b.view().as<std::string>() == text);
        CHECK(a.len == 0); // NOLINT(bugprone-use-after-move): a moved-from value is guaranteed to be empty
        CHECK(a.assign(1) == MESH_OK && a.view().as<int>() == 1);
        a = std::move(b);
        CHECK(a.view().as<std::string>() == text);
        mesh::value &same = a;
        a = std::move(same);
        CHECK(a.view().as<std::string>() == text);
    }
}

void kept_terms()
{
    mesh::kept_term kept;
    CHECK(kept.empty());
    {
        const mesh::value list(std::vector<int>{1, 2, 3});
        kept = mesh::kept_term(list.view());
    }
    const mesh::kept_term copy = kept;
    CHECK(copy.view().data == kept.view().data); // A copy shares the bytes by reference counting.
    kept = mesh::kept_term();
    CHECK(kept.empty() && copy.view().as<std::vector<int>>().size() == 3);
    mesh_term rest;
    CHECK(mesh_match(copy.view(), "[1 | ~t]", &rest) == MESH_OK);
    const mesh::kept_term adopted = mesh::kept_term::adopt(rest);
    CHECK(adopted.view().inspect() == "[2, 3]" && adopted != copy && copy == mesh::kept_term(copy));
    CHECK(copy.view().as<mesh::kept_term>() == copy);
}

void patterns()
{
    mesh::value built;
    const std::string name = "Ada";
    CHECK(mesh_build(&built, "{~a, ~b, ~t}", "hello"_atom, mesh::bytes(name), mesh::value(1).view()) == MESH_OK);
    mesh::bytes tag, who;
    mesh::term rest;
    CHECK(mesh_match(built.view(), "{~a, ~b, ~t}", &tag, &who, &rest) == MESH_OK);
    CHECK(tag.str() == "hello" && who == std::string_view("Ada") && rest == mesh::value(1).view());
    CHECK(rest != built.view());
}

void errors()
{
    const std::error_code code = MESH_EBUSY;
    CHECK(code == MESH_EBUSY && code != MESH_ETIMEOUT && code.category() == mesh::category());
    CHECK(code.message() == mesh_strerror(MESH_EBUSY) && std::string(mesh::category().name()) == "mesh");
    CHECK(!mesh::code_of(MESH_OK));
    try {
        mesh::check(MESH_EBADID, "trying");
        CHECK(false);
    } catch (const std::system_error &e) {
        CHECK(e.code() == MESH_EBADID && std::string(e.what()).find("trying") == 0);
    }
}

} // namespace

int main()
{
    every_type();
    mismatches();
    erlang_strings();
    buffers_move();
    kept_terms();
    patterns();
    errors();
    return failures != 0;
}
