/* Retry of calls to a durable process whose step was discarded, because another node has changed the process.
 *
 * Such a call has had no effect if the discarded step both handled it and replied, and no handler has since done
 * anything that bypasses the gate, such as a call. It is then retried once, by the next activation, which starts from
 * the other node's state. If it cannot be retried, its caller gets MESH_ENOTSAVED.
 *
 * Any other call gets MESH_ELOST: the step before a deferred reply may be saved, and so may the first part of a handler
 * that casts and then calls (step.h). */
#ifndef ACTOR_DURABLE_RETRY_H
#define ACTOR_DURABLE_RETRY_H

#include <stdbool.h>
#include <stdint.h>

struct coroutine;
struct gate;
struct message;
struct worker;

/* Records that the handler on c causes an effect that a refused save cannot undo. */
void retry_forbid(const struct coroutine *c);

/* Whether the call m, whose reply was discarded, has had no effect. effect_step: the last step with retry_forbid. */
bool retry_is_safe(const struct message *m, uint64_t effect_step);

/* Sends such a call to its process again, at most once and within its deadline. Returns false if it was not sent; the
 * caller must then deliver m. w: the running worker. */
bool retry_call(struct gate *g, struct worker *w, struct message *m);

#endif
