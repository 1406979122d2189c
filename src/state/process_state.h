/* The state of a process: written by its module as a snapshot, kept for its next life, and read by that.
 *
 * All are called in the runtime, on c, the coroutine that runs the process a; after those that run user code the worker
 * of c may be another. Modules without `snapshot` or `restore`, and supervised processes, have nothing kept; what
 * durable ones keep is durable.h's. */
#ifndef STATE_PROCESS_STATE_H
#define STATE_PROCESS_STATE_H

#include <stdint.h>

#include <mesh/module.h>

#include "state/snapshots.h"

struct actor;
struct coroutine;
struct runtime;
struct worker;

/* Views of its names and its id. */
mesh_store_key process_key_of(struct actor *a);

/* Has the module write it, also in the midst of a handler. A callback that may not suspend. Errors of `snapshot`. */
int process_take_snapshot(struct worker *w, struct coroutine *c, struct actor *a, mesh_buf *out);

/* Starts from what was kept. MESH_ENOPROCESS: nothing; MESH_EINIT: it could not be read. */
int process_restore(struct runtime *rt, struct worker *w, struct coroutine *c, struct actor *a);

/* The same for a durable process. */
int process_restore_durable(struct coroutine *c, struct actor *a);

/* Saves a snapshot. A failure is logged and counted, here and below. */
void process_save(struct runtime *rt, struct coroutine *c, struct actor *a);

/* Takes the state for the next holder of the shard instead. held: the epoch of the hold that ends. The result's
 * snapshot is a view of out, with data NULL if there is none. */
struct remains process_take_leaving(struct runtime *rt, struct coroutine *c, struct actor *a, uint64_t held,
                                    mesh_buf *out);

/* It ends by its own wish: what is kept of it is forgotten, but for a checkpoint of this life. */
void process_forget(struct runtime *rt, struct coroutine *c, struct actor *a);

#endif
