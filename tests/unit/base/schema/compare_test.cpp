// Tests of the verdicts and remedies for C++ types. The rules for plain values are also checked against the codecs.
#include <cstdio>
#include <set>

#include <mesh.hpp>

extern "C" {
#include "base/schema/schema.h"
}

using namespace std::chrono;
using std::array, std::map, std::optional, std::set, std::string, std::tuple, std::variant, std::vector;

// clang-format off
#define STRUCT(name, ...) struct name { int __VA_ARGS__; }; MESH_FIELDS(name, __VA_ARGS__)
#define ENUM(name, ...) enum class name { __VA_ARGS__ }; MESH_VALUES(name, __VA_ARGS__)

STRUCT(purse, coins);
STRUCT(grown, coins, gold);
STRUCT(renamed, gold);
STRUCT(kept, gold);           MESH_SAVED_AS(kept, gold, coins);
STRUCT(shrunk, coins);        MESH_DROPPED_FIELDS(shrunk, gold);
STRUCT(swapped, coins, gold); MESH_SAVED_AS(swapped, coins, gold); MESH_SAVED_AS(swapped, gold, coins);
STRUCT(reused, old, coins);   MESH_SAVED_AS(reused, old, coins); MESH_SAVED_AS(reused, coins, coins2);
STRUCT(pouch, coins);         MESH_SAVED_AS(pouch, purse);
struct roomy { int coins; mesh::rest rest; };
MESH_FIELDS(roomy, coins, rest);
struct early { int gold; mesh::rest rest; };
MESH_FIELDS(early, gold, rest);
struct late { int gold; mesh::rest rest; };
MESH_FIELDS(late, gold, rest); MESH_SAVED_AS(late, gold, coins);
struct hooked { string coins; static void upgrade_fields(mesh::rest &) {} };
MESH_FIELDS(hooked, coins);
template <class T> struct tree { vector<T> a, b; vector<tree> below; };
MESH_FIELDS(tree<int>, a, b, below);
MESH_FIELDS(tree<string>, a, b, below);

ENUM(status, open, paid);
ENUM(longer, paid, lost, open);
ENUM(reworded, open, settled);
ENUM(pinned, open, settled);  MESH_SAVED_AS(pinned, settled, paid);

STRUCT(created, cents);
namespace charge { STRUCT(created, cents); }
namespace refund { STRUCT(created, cents); }
namespace moved::charge { STRUCT(created, cents); }
namespace moved::refund { STRUCT(created, cents); }
namespace tagged::refund { STRUCT(created, cents); MESH_SAVED_AS(created, created); }
using numbered = variant<bool, int32_t, int64_t>;
MESH_SAVED_AS(numbered, (int64_t), 1);

struct shop { mesh::table<int, int> orders{"orders"}; void pay(double) {} };
MESH_FIELDS(shop); MESH_METHODS(shop, pay); MESH_TABLES(shop, orders);
struct kiosk { mesh::table<int, int> sales{"sales"}; void settle(double) {} };
MESH_FIELDS(kiosk); MESH_METHODS(kiosk, settle); MESH_TABLES(kiosk, sales);
struct stall { int settle(double, optional<int>) { return 0; } };
MESH_FIELDS(stall); MESH_METHODS(stall, settle); MESH_SAVED_AS(stall, settle, pay); MESH_DROPPED_TABLES(stall, "orders");
// clang-format on

namespace
{

int failures;
string said;

void expect(bool ok, int line = __builtin_LINE())
{
    if (!ok) {
        std::fprintf(stderr, "%s:%d: failed after:\n%s", __FILE__, line, said.c_str());
        failures++;
    }
}

bool says(const char *text)
{
    return said.find(text) != string::npos;
}

void note(void *, const schema_difference *difference)
{
    char line[SCHEMA_TEXT_BYTES];
    said.append(schema_format("Shop", difference, line, sizeof line)).append("\n");
}

template <class T> const mesh_shape *shape = &mesh::detail::shaped<T>::value;

mesh::kept_term part(const mesh_shape *key, const mesh_shape *value)
{
    mesh::buffer out;
    mesh::check(schema_of_table(mesh_str("t"), key, value, true, &out));
    return mesh::kept_term(out.view());
}

schema_verdict judge(const mesh::kept_term &saved, const mesh::kept_term &next)
{
    said.clear();
    return schema_compare_parts(saved.view(), next.view(), note, nullptr);
}

template <class A, class B> schema_verdict value()
{
    return judge(part(shape<int>, shape<A>), part(shape<int>, shape<B>));
}

template <class A, class B> schema_verdict key()
{
    return judge(part(shape<A>, shape<int>), part(shape<B>, shape<int>));
}

template <class A, class B> bool is_subsumed()
{
    return schema_subsumes(part(shape<int>, shape<B>).view(), part(shape<int>, shape<A>).view());
}

template <class T> schema_verdict advise()
{
    said.clear();
    return schema_advise(mesh::value(vector{part(shape<int>, shape<T>)}).view(), note, nullptr);
}

template <class A, class B> schema_verdict modules()
{
    const mesh_module was = mesh::typed_module<A>("Shop"), is = mesh::typed_module<B>("Shop");
    mesh::buffer saved, next;
    mesh::check(schema_of_module(&was, &saved));
    mesh::check(schema_of_module(&is, &next));
    said.clear();
    return schema_compare(saved.view(), next.view(), note, nullptr);
}

// A type, with the values that other types are least likely to read.
struct sample {
    template <class T>
    sample(T a, T b)
        : types(part(shape<int>, shape<T>)), terms{mesh::kept_term(mesh::value(a).view()),
                                                   mesh::kept_term(mesh::value(b).view())},
          read([](mesh::term saved) { mesh::from_saved<T>(saved); })
    {
    }
    bool reads(const sample &writer) const
    {
        try {
            for (const auto &term : writer.terms)
                read(term.view());
            return true;
        } catch (const mesh::unreadable &) {
            return false;
        }
    }
    mesh::kept_term types, terms[2];
    void (*read)(mesh::term);
};

void verdicts_agree_with_the_codecs()
{
    const sample samples[] = {{int16_t{INT16_MIN}, int16_t{INT16_MAX}},
                              {INT32_MIN, INT32_MAX},
                              {0u, UINT32_MAX},
                              {INT64_MIN, INT64_MAX},
                              {uint64_t{0}, UINT64_MAX},
                              {0.1f, 1.0f},
                              {0.1, 1.0},
                              {true, false},
                              {string("text"), string()},
                              {status::open, status::paid},
                              {longer::lost, longer::paid},
                              {mesh::kept_atom{"any"}, mesh::kept_atom{"nil"}},
                              {optional<int>(), optional(INT32_MIN + 1)},
                              {1s, -1s},
                              {1h, -1h},
                              {vector{1, 1, 1, 1}, vector<int>()},
                              {set{1, 2, 3, 4}, set<int>()},
                              {array{1, 1}, array{1, 2}},
                              {array{1, 1, 1}, array{1, 2, 3}},
                              {tuple(1, 1), tuple(1, 2)},
                              {map<string, int>{{"any", 1}}, map<string, int>()},
                              {map<status, int>{{status::open, 1}}, map<status, int>()},
                              {purse{1}, purse{2}},
                              {grown{1, 2}, grown{}},
                              {variant<int, string>(1), variant<int, string>("text")}};
    for (const sample &a : samples) {
        for (const sample &b : samples) {
            const schema_verdict verdict = judge(a.types, b.types);
            said += "samples " + std::to_string(&a - samples) + " and " + std::to_string(&b - samples) + "\n";
            expect(!b.reads(a) ? verdict >= SCHEMA_UNREADABLE : verdict == (a.reads(b) ? SCHEMA_SAFE : SCHEMA_ONE_WAY));
        }
    }
}

void times_and_positions()
{
    expect(value<int64_t, milliseconds>() == SCHEMA_SAFE);
    expect(value<int64_t, seconds>() == SCHEMA_MISREADS && says("taken for milliseconds"));
    expect(value<mesh::clock::time_point, system_clock::time_point>() == SCHEMA_ONE_WAY);
    expect(value<milliseconds, mesh::clock::time_point>() == SCHEMA_UNCHECKED);
    expect(value<vector<int>, std::multiset<int>>() == SCHEMA_ORPHANS);
    expect(value<tuple<int, int64_t>, tuple<int64_t, int>>() == SCHEMA_MISREADS);
    expect(value<tuple<purse, pouch>, tuple<pouch, purse>>() == SCHEMA_MISREADS);
    expect(value<tuple<purse, renamed>, tuple<renamed, purse>>() == SCHEMA_UNREADABLE);
    expect(value<tuple<int, string>, tuple<string, int>>() == SCHEMA_UNREADABLE && says("value[1]"));
    expect(value<optional<optional<int>>, optional<int>>() == SCHEMA_ORPHANS);
    expect(value<mesh::kept_term, int>() == SCHEMA_UNCHECKED);
    expect(value<tuple<mesh::kept_term, mesh_pid>, tuple<mesh::kept_term, mesh_pid>>() == SCHEMA_SAFE);
    using exchange = tuple<mesh::http::request, mesh::http::response, mesh::http::event>;
    expect(value<exchange, exchange>() == SCHEMA_SAFE);
    expect(value<mesh::http::event, mesh::http::response>() == SCHEMA_UNCHECKED);
}

void keys()
{
    expect(key<int, int64_t>() == SCHEMA_ONE_WAY && key<int64_t, int>() == SCHEMA_UNREADABLE);
    expect(key<int64_t, mesh::clock::time_point>() == SCHEMA_SAFE);
    expect(key<int, double>() == SCHEMA_MISREADS && key<int, string>() == SCHEMA_MISREADS);
    expect(key<seconds, milliseconds>() == SCHEMA_MISREADS && says("tables.t.key: it was int64_t seconds"));
    expect(key<seconds, duration<double>>() == SCHEMA_MISREADS);
    expect(key<mesh::clock::time_point, system_clock::time_point>() == SCHEMA_MISREADS);
    expect(key<tuple<int, string>, tuple<int, status>>() == SCHEMA_MISREADS && says("key[1]"));
    expect(key<tuple<int>, tuple<int, int>>() == SCHEMA_MISREADS);
    expect(key<status, reworded>() == SCHEMA_MISREADS && key<status, pinned>() == SCHEMA_SAFE);
    expect(judge(part(shape<int>, shape<hooked>), part(shape<double>, shape<hooked>)) == SCHEMA_MISREADS);
}

void fields_and_values()
{
    expect(value<purse, renamed>() == SCHEMA_UNREADABLE && says("`MESH_SAVED_AS(renamed, gold, coins);`"));
    expect(value<early, late>() == SCHEMA_ORPHANS && says("(late, gold);`") && !says("gold, gold"));
    expect(value<purse, kept>() == SCHEMA_SAFE);
    expect(value<grown, purse>() == SCHEMA_UNREADABLE && says("`MESH_DROPPED_FIELDS(purse, gold);`"));
    expect(value<grown, shrunk>() == SCHEMA_SAFE && value<shrunk, grown>() == SCHEMA_ONE_WAY);
    expect(value<created, shrunk>() == SCHEMA_UNREADABLE && says("`MESH_DROPPED_FIELDS(shrunk, gold, cents);`"));
    expect(value<roomy, grown>() == SCHEMA_SAFE && value<grown, roomy>() == SCHEMA_ORPHANS);
    expect(value<grown, swapped>() == SCHEMA_MISREADS && value<purse, reused>() == SCHEMA_ONE_WAY);
    expect(value<grown, hooked>() == SCHEMA_UNCHECKED && says("value.coins") && says("value.gold"));
    expect(value<tree<int>, tree<string>>() == SCHEMA_UNREADABLE && says(".a[]") && says(".b[]") && !says("below"));
    expect(value<status, reworded>() == SCHEMA_UNREADABLE && says("`MESH_SAVED_AS(reworded, settled, paid);`"));
    expect(value<status, pinned>() == SCHEMA_SAFE);
}

void alternatives()
{
    using refunds = variant<refund::created>;
    using both = variant<charge::created, refund::created>;
    expect(value<refunds, both>() == SCHEMA_MISREADS && says("`MESH_SAVED_AS(refund::created, created);`"));
    expect(value<refunds, variant<charge::created, tagged::refund::created>>() == SCHEMA_ONE_WAY);
    expect(value<refunds, variant<refund::created, charge::created>>() == SCHEMA_ONE_WAY);
    expect(value<both, refunds>() == SCHEMA_MISREADS);
    expect(value<variant<created>, both>() == SCHEMA_MISREADS && says("but may be refund::created"));
    expect(value<both, variant<moved::charge::created, moved::refund::created>>() == SCHEMA_UNCHECKED);
    expect(value<both, variant<moved::refund::created, moved::charge::created>>() == SCHEMA_MISREADS);
    expect(value<variant<purse, int>, variant<int, pouch>>() == SCHEMA_SAFE);
    expect(value<variant<purse>, variant<kept>>() == SCHEMA_UNREADABLE && says("`MESH_SAVED_AS(kept, purse);`"));
    expect(value<variant<vector<purse>, vector<kept>>, variant<vector<kept>, vector<purse>>>() == SCHEMA_MISREADS);
    expect(value<variant<int, int64_t>, variant<string, int, int64_t>>() == SCHEMA_MISREADS && says("(int64_t), 1)"));
    expect(value<variant<int, int64_t>, numbered>() == SCHEMA_ONE_WAY);
    expect(value<variant<int, int>, variant<int64_t, int>>() == SCHEMA_ONE_WAY);
    expect(value<int, variant<double, int>>() == SCHEMA_MISREADS);
    expect(value<optional<int>, variant<std::monostate, int>>() == SCHEMA_ONE_WAY);
    expect(advise<both>() == SCHEMA_ADVICE && says("(refund::created), 1)") && value<both, both>() == SCHEMA_SAFE);
    expect(advise<variant<int, int>>() == SCHEMA_ADVICE && says("(1), 1)"));
    expect(advise<numbered>() == SCHEMA_SAFE);
}

void tables_and_methods()
{
    expect(modules<shop, kiosk>() == SCHEMA_UNREADABLE && says("`MESH_SAVED_AS(kiosk, settle, pay);`"));
    expect(says("orphans data: Shop tables.orders: orders is gone and sales is new"));
    expect(says("`MESH_DROPPED_TABLES(kiosk, \"orders\");`"));
    expect(modules<shop, stall>() == SCHEMA_ONE_WAY && !says("orders"));
    expect(modules<stall, shop>() == SCHEMA_UNREADABLE);
}

void subsumption()
{
    expect(is_subsumed<purse, grown>() && is_subsumed<status, longer>() && is_subsumed<int, optional<int64_t>>());
    expect(is_subsumed<int64_t, milliseconds>() && !is_subsumed<milliseconds, int64_t>());
    expect(!is_subsumed<grown, shrunk>() && !is_subsumed<purse, hooked>() && !is_subsumed<int64_t, int>());
    expect(!is_subsumed<int, double>() && !is_subsumed<seconds, milliseconds>());
    expect(!is_subsumed<variant<refund::created>, variant<charge::created>>());
}

} // namespace

int main()
{
    verdicts_agree_with_the_codecs();
    times_and_positions();
    keys();
    fields_and_values();
    alternatives();
    tables_and_methods();
    subsumption();
    return failures > 0 ? 1 : 0;
}
