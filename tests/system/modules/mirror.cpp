// A typed actor whose methods return their arguments, with one method for each kind of type.
#include "sample.hpp"

struct mirror {
    std::vector<item> items;

    int add(item what)
    {
        if (what.qty < 1)
            mesh::refuse(":nothing to add");
        items.push_back(std::move(what));
        return static_cast<int>(items.size());
    }
    std::vector<item> list() const
    {
        return items;
    }
    void clear(mesh::process &)
    {
        items.clear();
    }
    sample echo(sample given)
    {
        return given;
    }
    std::string join(const std::string &text, std::optional<std::string_view> more)
    {
        return text + std::string(more.value_or(""));
    }
    void later(mesh::deferred<std::pair<mesh::kept_atom, int>> &reply, const std::vector<int> &numbers)
    {
        reply.reply({mesh::kept_atom{"error"}, numbers.at(0)});
    }
};
MESH_FIELDS(mirror, items);
MESH_METHODS(mirror, add, list, clear, echo, join, later);
MESH_ACTOR(mirror, "Mirror", mesh::durable);

// An actor whose only method is for live clients, and so has no HTTP route.
struct lobby {
    std::string greet(const mesh::client &, const std::string &text)
    {
        return text;
    }
};
MESH_METHODS(lobby, greet);
MESH_ACTOR(lobby, "Lobby");
