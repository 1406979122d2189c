/* The steps of a call of a handler or task, which call.c shares with call_ahead.c. They run inside the runtime, on the
 * calling coroutine c. */
#ifndef ACTOR_RUNTIME_CALL_CALL_STEPS_H
#define ACTOR_RUNTIME_CALL_CALL_STEPS_H

#include <stdbool.h>

#include "actor/runtime/call/call.h"

bool call_is_durable(const struct route *r);

/* Whether c may wait no longer, because its node stops or its process ends. */
bool call_must_stop(struct runtime *rt, struct coroutine *c);

/* Checks that c may make a call now, and creates its message and route. w is NULL in an overrunning handler. */
int call_admit(struct runtime *rt, struct worker *w, struct coroutine *c, const struct dispatch *d, struct route *r);

/* Opens the ticket of an admitted call, and records c as the coroutine that waits for its reply. */
void call_open(struct worker *w, struct coroutine *c, uint32_t timeout_ms, struct route *r);

/* Makes the wait visible to deadlock probes and exit signals, under this number, or a new one if that is 0. Returns
 * MESH_ESTOPPING if the process must end. */
int call_begin_wait(struct worker *w, struct coroutine *c, struct message *m, uint64_t number);

/* Marks the process of c as waiting for the call with this number. Returns MESH_ESTOPPING if it must end. */
int call_publish_wait(struct worker *w, struct coroutine *c, uint64_t number);

/* Ends a call whose wait has ended with rc. */
struct call_outcome call_end_wait(struct coroutine *c, const struct route *r, int rc);

#endif
