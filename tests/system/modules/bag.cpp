// A typed actor that takes a list of any terms, which elixir/typed.exs calls.
#include <mesh.hpp>

struct bag {
    std::vector<mesh::kept_term> reverse(const std::vector<mesh::kept_term> &all) const
    {
        return {all.rbegin(), all.rend()};
    }
};
MESH_METHODS(bag, reverse);
MESH_ACTOR(bag, "Bag");
