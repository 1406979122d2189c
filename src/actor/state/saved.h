/* A process's snapshot with its version, as it is saved or sent to another node. */
#ifndef ACTOR_STATE_SAVED_H
#define ACTOR_STATE_SAVED_H

#include <string.h>

#include <mesh/term.h>

#include "actor/state/version.h"

struct saved_state {
    struct state_version version;
    mesh_term snapshot; /* the encoded state, which is not owned; its data is NULL if there is none */
    bool awake;         /* the process was running when its shard moved, and starts at the new holder: awake.h */
    bool deleted;       /* the state is a deletion that a store has not confirmed; the snapshot is an unused nil */
    bool adopted;       /* the snapshot in memory came from another node, and no process has started from it */
};

/* Whether the state has no snapshot, and only says that the process was running. */
static inline bool saved_is_beacon(const struct saved_state *state)
{
    return state->awake && state->snapshot.data == NULL;
}

static inline struct saved_state saved_beacon(uint64_t epoch)
{
    return (struct saved_state){.version.epoch = epoch, .awake = true};
}

static inline bool saved_snapshots_equal(const struct saved_state *a, const struct saved_state *b)
{
    return a->snapshot.len == b->snapshot.len &&
           (a->snapshot.data == NULL || memcmp(a->snapshot.data, b->snapshot.data, a->snapshot.len) == 0);
}

#endif
