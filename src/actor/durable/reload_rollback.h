/* Trials in a durable step: the restore of another version, after whose refusal the activation continues
 * (actor/runtime/reload/reload.h). These implement state_ops.begin_trial and end_trial, on the process's coroutine.
 *
 * A step that fails is normally discarded with its activation. A trial is undone in place: its output, rows and posts
 * are taken back, and if it has changed a table, the overlay is replaced with an empty one, which reads the store
 * again. That is possible because a restore is the first user code of its step. */
#ifndef ACTOR_DURABLE_RELOAD_ROLLBACK_H
#define ACTOR_DURABLE_RELOAD_ROLLBACK_H

#include <stdbool.h>

#include "actor/durable/gate.h"
#include "actor/durable/rows.h"

/* The step as it was before the trial. */
struct reload_rollback_savepoint {
    struct gate_list output; /* only its end and its size */
    struct rows_position rows;
    struct posts_item **posts; /* the end of posts->steps, or NULL if the gate had no posts */
    uint64_t generation;       /* of the tables */
    bool indivisible, superseded;
};

void reload_rollback_begin(struct coroutine *c);

/* May suspend. If it returns false, the step is void. */
bool reload_rollback_end(struct coroutine *c, bool accepted);

/* Undoes the changes to posts, rows and tables since the savepoint. May suspend c. False: the step is void. */
bool reload_rollback_changes(struct coroutine *c, struct reload_rollback_savepoint *s);

#endif
