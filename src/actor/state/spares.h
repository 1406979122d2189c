/* Spare copies of the states that a crashed node hands over. They are saved in its store if no peer confirms in time.
 *
 * They are not saved earlier, so that a store which hangs does not delay the handover. */
#ifndef ACTOR_STATE_SPARES_H
#define ACTOR_STATE_SPARES_H

#include "actor/state/saved.h"
#include "base/util/threads/lock.h"

struct class;
struct runtime;
struct spare;

/* The list of copies. It is valid when zeroed, and needs no cleanup, since only a program about to end has copies. */
struct spares {
    struct spin lock; /* a leaf lock; guards the fields below */
    struct spare *first;
    uint32_t tasks; /* the number of tasks that are saving copies */
    bool saving;
};

/* Keeps a copy of a released state for spares_save, if the node has crashed and has a store. Thread-safe. */
void spares_keep(struct runtime *rt, const struct class *class, mesh_bytes id, const struct saved_state *state);

/* Starts saving the copies, in tasks. Thread-safe. */
void spares_save(struct runtime *rt);

#endif
