/* A plugin that has only a typed C actor, and therefore no table of modules. */
#include <mesh/actor.h>

struct gate {
    int passed;
};
MESH_FIELDS(gate, passed);
MESH_METHODS(gate, "Gate", (void, pass, (void)));

int gate_pass(struct gate *g)
{
    return g->passed++ == 0 ? MESH_OK : mesh_refusef(0, ":closed");
}

MESH_ACTOR(gate);
