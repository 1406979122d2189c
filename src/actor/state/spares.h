/* Spare copies of the states that a crashed node hands over, for its store in case no peer confirms them in time.
 *
 * They are saved only then, so that a store which hangs does not delay the handover. */
#ifndef ACTOR_STATE_SPARES_H
#define ACTOR_STATE_SPARES_H

#include "actor/state/saved.h"
#include "base/util/threads/lock.h"

struct class;
struct runtime;
struct spare;

/* Valid when zeroed. It needs no cleanup, because only a program that is about to end has copies. */
struct spares {
    struct spin lock; /* a leaf lock; guards the fields below */
    struct spare *first;
    uint32_t tasks; /* the number of tasks that are saving copies */
    bool saving;
};

/* Keeps a copy of a released state if the node has crashed and has a store; see spares_save. Thread-safe. */
void spares_keep(struct runtime *rt, const struct class *class, mesh_bytes id, const struct saved_state *state);

/* Starts saving the copies, in tasks. Thread-safe. */
void spares_save(struct runtime *rt);

#endif
