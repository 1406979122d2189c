/* A typed module without a `durable` setting, for upgrade/durability.sh and for a capability that Elixir has too. */
#include <mesh/actor.h>

struct score {
    int64_t points;
};
MESH_FIELDS(score, points);
MESH_METHODS(score, "Score", (int64_t, add, (int64_t)), (void, keep, (mesh_process *)));

int score_add(struct score *s, int64_t points, int64_t *total)
{
    *total = s->points += points;
    return MESH_OK;
}

int score_keep(struct score *s, mesh_process *self)
{
    (void)s;
    return mesh_checkpoint(self);
}

#ifdef SCORE_IN_MEMORY
MESH_ACTOR(score, .durable = false);
#else
MESH_ACTOR(score);
#endif
