// Typed actors that elixir/typed.exs calls.
#include <map>

#include <mesh.hpp>

// An actor whose method takes a list of any terms.
struct bag {
    std::vector<mesh::kept_term> reverse(const std::vector<mesh::kept_term> &all) const
    {
        return {all.rbegin(), all.rend()};
    }
};
MESH_METHODS(bag, reverse);
MESH_ACTOR(bag, "Bag");

// An actor whose init_arg looks like the options of a call.
struct lock {
    std::string key;

    void init(mesh::process &, mesh::term options)
    {
        key = options.as<std::map<std::string, std::string>>().at("key");
    }
    std::string read() const
    {
        return key;
    }
};
MESH_FIELDS(lock, key);
MESH_METHODS(lock, read);
MESH_ACTOR(lock, "Lock", mesh::durable);

// An actor whose init takes no init_arg.
struct stamp {
    int number = 0;

    void init(mesh::process &)
    {
        number = 1;
    }
    int read() const
    {
        return number;
    }
};
MESH_FIELDS(stamp, number);
MESH_METHODS(stamp, read);
MESH_ACTOR(stamp, "Stamp", mesh::durable);
