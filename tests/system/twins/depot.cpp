// The Depot in C++. Only `language` tells it from its twin, depot.c.
#include <array>
#include <numeric>

#include <mesh.hpp>

using numbers = std::vector<std::int32_t>;

struct place {
    std::string city;
    std::int16_t floor = 1;
};
MESH_FIELDS(place, city, floor);

struct item {
    std::string sku;
    std::int32_t qty = 1;
};
MESH_FIELDS(item, sku, qty);

struct parcel {
    std::string label;
    bool is_fragile = false;
    double weight = 0;
    std::uint64_t serial = 0;
    std::array<std::uint8_t, 3> size{};
    std::array<place, 2> route;
    std::vector<item> contents;
};
MESH_FIELDS(parcel, label, is_fragile, weight, serial, size, route, contents);

struct depot {
    std::string visitor;
    ::place place;
    std::vector<item> items;
    std::array<std::int32_t, 3> shelves{};
    std::uint32_t arrivals = 0;

    std::string language() const
    {
        return "C++";
    }
    depot look() const
    {
        return *this;
    }
    parcel echo(const parcel &given) const
    {
        return given;
    }
    numbers reverse(const numbers &given) const
    {
        return {given.rbegin(), given.rend()};
    }
    std::uint64_t add(const item &added)
    {
        if (added.qty < 1)
            mesh::refuse(422, std::tuple(mesh::atom("bad_quantity"), added.qty));
        items.push_back(added);
        return items.size();
    }
    void move(const ::place &to)
    {
        place = to;
    }
    std::int32_t stack(std::uint8_t shelf, std::int32_t height)
    {
        if (shelf >= shelves.size())
            mesh::refuse(mesh::atom("no_shelf"));
        return std::exchange(shelves[shelf], height);
    }
    void burn()
    {
        items.clear();
        mesh::roll_back(409, mesh::atom("insured"));
    }

    void receive(const item &arrived)
    {
        items.push_back(arrived);
        arrivals++;
    }
    void ship(mesh::process &self, const std::string &id, const item &shipped);
    void expect(mesh::process &self, std::uint32_t delay_ms, const item &expected);

    ::place join(const mesh::client &who)
    {
        if (who.subject.empty())
            mesh::refuse(401, "Sign in first.");
        visitor = who.subject;
        return place;
    }
    void left(mesh::process &self, const mesh::client &who)
    {
        self.broadcast("left", who.subject);
    }
    void say(mesh::process &self, const mesh::client &who, const std::string &text)
    {
        self.broadcast("said", std::vector{who.subject, text});
    }
    std::int32_t restack(const mesh::client &, std::uint8_t shelf, std::int32_t height)
    {
        return stack(shelf, height);
    }
    std::uint64_t order(mesh::process &self, const mesh::requester &, const item &ordered)
    {
        const std::uint64_t count = add(ordered);
        self.broadcast("ordered", ordered);
        return count;
    }
    std::int64_t sum(const mesh::requester &, const numbers &given) const
    {
        return std::accumulate(given.begin(), given.end(), std::int64_t{0});
    }
};
MESH_FIELDS(depot, visitor, place, items, shelves, arrivals);
MESH_SAVED_AS(depot, arrivals, received);
MESH_METHODS(depot, language, look, echo, reverse, add, move, stack, burn, receive, ship, expect, join, left, say,
             restack, order, sum);
MESH_ACTOR(depot, "Depot", mesh::durable);

void depot::ship(mesh::process &self, const std::string &id, const item &shipped)
{
    self.get<depot>("abroad", id).post(&depot::receive, shipped);
}

void depot::expect(mesh::process &self, std::uint32_t delay_ms, const item &expected)
{
    self.remind("delivery", std::chrono::milliseconds(delay_ms), &depot::receive, expected);
}
