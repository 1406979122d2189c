/* Savepoints: the points to which a durable step can roll back. All functions run on the process's coroutine.
 *
 * Every step has one, which each partial save renews. A speculation nests another: a restore after whose refusal the
 * activation continues (actor/runtime/reload/reload.h). Tables have no log to roll back. If one has changed, the
 * overlay is replaced with an empty one, which rereads the store. So no savepoint follows a change to a table. */
#ifndef ACTOR_DURABLE_SAVEPOINT_H
#define ACTOR_DURABLE_SAVEPOINT_H

#include "actor/durable/rows.h"
#include "actor/durable/step.h"

struct savepoint {
    struct rows_position rows;
    struct posts_item **posts; /* the end of posts->steps, or NULL if the gate had no posts */
    uint64_t generation;       /* of the tables */
};

struct savepoint savepoint_of(const struct gate *g);

/* Undoes what user code has done to posts, rows and tables since the savepoint. May suspend. False: the step is void.
 */
bool savepoint_roll_back(struct step *s, const struct savepoint *point);

/* Implement state_ops.begin_speculation and end_speculation. */
struct savepoint_speculation *savepoint_begin_speculation(struct coroutine *c);
void savepoint_end_speculation(struct coroutine *c, struct savepoint_speculation *spec, bool accepted);

#endif
