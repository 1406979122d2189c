// A struct with a field of each kind of type.
#ifndef TESTS_SYSTEM_MODULES_SAMPLE_HPP
#define TESTS_SYSTEM_MODULES_SAMPLE_HPP

#include <deque>
#include <set>

#include <mesh.hpp>

namespace chrono = std::chrono;

enum class status { open, settled };
MESH_VALUES(status, open, settled);
MESH_SAVED_AS(status, settled, paid);

struct item {
    std::string sku;
    int qty = 1;
    double price = 0;
};
MESH_FIELDS(item, sku, qty, price);

struct tree {
    status state = status::open;
    std::vector<tree> children;
    mesh::rest rest;
};
MESH_FIELDS(tree, rest, state, children);

namespace other
{
struct item {
    bool quantity = false;
};
MESH_FIELDS(item, quantity);
MESH_SAVED_AS(item, quantity, qty);
} // namespace other

struct point {
    int x = 0, y = 0;
};
template <> struct mesh::codec<point> : mesh::codec_by<point, std::pair<int, int>> {
    static std::pair<int, int> pack(const point &p)
    {
        return {p.x, p.y};
    }
    static point unpack(std::pair<int, int> xy)
    {
        return {xy.first, xy.second};
    }
};

using reordered = std::variant<chrono::seconds, chrono::minutes>;
MESH_SAVED_AS(reordered, (chrono::seconds), 7);

// Each field is set by one request, so that a single method covers them all.
struct sample {
    std::int64_t wide = 0;
    std::uint64_t huge = 0;
    std::uint8_t tiny = 0;
    float single = 0;
    mesh::kept_atom name;
    std::optional<std::string> maybe;
    std::unique_ptr<other::item> boxed;
    std::variant<item, int, long, std::monostate, chrono::seconds> choice;
    std::array<int, 2> two{};
    std::set<std::string> unique;
    std::deque<chrono::minutes> waits;
    std::map<std::string, point> places;
    std::map<int, status> by_number;
    std::map<std::pair<status, bool>, int> by_pair;
    chrono::microseconds fine{};
    chrono::duration<double> real{};
    chrono::system_clock::time_point when;
    tree nested;
    mesh::kept_term anything;
    reordered pinned;
};
MESH_FIELDS(sample, wide, huge, tiny, single, name, maybe, boxed, choice, two, unique, waits, places, by_number,
            by_pair, fine, real, when, nested, anything, pinned);

#endif
