// A plugin for typed_test.cpp, with two typed modules and an untyped one.
#include <mesh.hpp>

namespace tools
{

struct tally {
    int count = 0;
    int add(int more)
    {
        return count += more;
    }
};
MESH_FIELDS(tally, count);
MESH_METHODS(tally, add);
MESH_ACTOR(tally, "Tally", mesh::durable);

} // namespace tools

struct relay {
    int add(mesh::process &self, int more) const
    {
        return self.get<tools::tally>("shop", self.id()).call(&tools::tally::add, more * factor);
    }
    int factor = 2;
};
MESH_METHODS(relay, add);
MESH_UNSAVED(relay, factor);
MESH_ACTOR(relay, "Relay");

struct silent {
};
static const mesh::module<silent> silent_module("Silent");
MESH_PLUGIN(&silent_module);
