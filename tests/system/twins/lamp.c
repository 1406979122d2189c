/* A second typed actor, for plugins with several modules. With LISTED it is also named in MESH_PLUGIN. */
#include <mesh/actor.h>

struct lamp {
    bool is_lit;
};
MESH_FIELDS(lamp, is_lit);
MESH_METHODS(lamp, "Lamp", (bool, toggle, (void)));

int lamp_toggle(struct lamp *l, bool *is_lit)
{
    *is_lit = l->is_lit = !l->is_lit;
    return MESH_OK;
}

MESH_ACTOR(lamp, .durable = true);

#ifdef LISTED
MESH_PLUGIN(&lamp_module);
#endif
