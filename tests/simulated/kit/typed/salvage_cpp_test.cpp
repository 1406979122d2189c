// Tests that when a typed C++ state in memory moves, a value that no snapshot can hold loses only its own field.
#include <set>

#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

namespace
{

enum class rank { novice, master, unlisted };
MESH_VALUES(rank, novice, master);

struct seat {
    rank before = rank::novice;
    int chips = 0;
    rank after = rank::novice;
};
MESH_FIELDS(seat, before, chips, after);

bool operator<(const seat &a, const seat &b)
{
    return a.before < b.before;
}

struct chain {
    std::shared_ptr<chain> next;
};
MESH_FIELDS(chain, next);

enum { unlisted_value, invalid_atom, equal_keys, deep_value, cycle, equal_elements };

chain *ring;

struct club {
    std::map<std::string, seat> seats;
    std::set<seat> free_seats;
    mesh::kept_atom motto;
    std::unordered_map<double, int> odds;
    chain history;
    int coins = 0;

    void spoil(int kind)
    {
        const rank given = kind == unlisted_value ? rank::unlisted : rank::novice;
        coins = 5;
        seats = {{"ada", {given, 10, given}}, {"bob", {rank::master, 20, rank::master}}};
        motto.name = kind == invalid_atom ? "\xff" : "";
        for (int i = 0; i < 2 && kind == equal_keys; i++)
            odds.emplace(std::nan(""), i);
        for (unsigned i = 0; i < MESH_TERM_MAX_DEPTH && kind == deep_value; i++)
            history.next = std::make_shared<chain>(history);
        if (kind == equal_elements)
            free_seats = {{rank::novice}, {rank::unlisted}};
        if (kind == cycle) {
            history.next = std::make_shared<chain>();
            ring = history.next.get();
            ring->next = history.next;
        }
    }
    bool has_the_rest() const
    {
        return coins == 5 && seats.size() == 2 && seats.at("ada").chips == 10 &&
               seats.at("ada").before == rank::novice && seats.at("bob").after == rank::master && odds.empty() &&
               history.next == nullptr;
    }
};
MESH_FIELDS(club, seats, free_seats, motto, odds, history, coins);
MESH_METHODS(club, spoil, has_the_rest);

int reports;

mesh::node_options named(const char *name)
{
    mesh::node_options options = quiet(1);
    options.name = name;
    options.log = [](void *, const mesh_log_event *event) {
        reports += std::string_view(event->message) == "state has an invalid field";
    };
    return options;
}

void serve(const mesh::node &node)
{
    mesh_test_join(node.get());
    node.add<club>("Club");
    node.add_capability("c");
}

void check_a_move(int kind, bool keeps_the_rest)
{
    mesh_test_begin(1);
    reports = 0;
    {
        mesh::node first(named("a@test"));
        serve(first);
        first.get<club>("c", "chess").call(&club::spoil, kind);
        const mesh::node second(named("b@test"));
        serve(second);
        mesh_test_advance(5000);
        first.stop();
        CHECK(second.get<club>("c", "chess").call(&club::has_the_rest) == keeps_the_rest);
        CHECK(reports == 1);
    }
    mesh_test_end();
}

} // namespace

int main()
{
    for (int kind = 0; kind <= cycle; kind++)
        check_a_move(kind, true);
    check_a_move(equal_elements, false); // In this case the process starts anew, instead of failing at each start.
    const std::shared_ptr<chain> last = std::move(ring->next);
    return failures != 0;
}
