/* Calls whose step was discarded, since another node has changed the process.
 *
 * Such a call has had no effect if the discarded step both handled and answered it, and no handler since has done
 * anything that does not wait for a save, such as a call. It is then handled once more, by the next life of the
 * process, which begins with the other node's state. If that is not possible, its caller gets MESH_ENOTSAVED.
 *
 * Any other call gets MESH_ELOST. The step before a deferred reply may be saved, and so may the first part of a handler
 * that casts and then calls (durable.h). */
#ifndef DURABLE_AGAIN_H
#define DURABLE_AGAIN_H

#include <stdbool.h>
#include <stdint.h>

struct coroutine;
struct gate;
struct message;
struct worker;

/* The handler on c does something that others see at once, whatever becomes of its step. */
void again_never(const struct coroutine *c);

/* Whether m, whose answer was discarded with its step, has had no effect. acted: the last step that again_never was
 * told of. */
bool again_is_harmless(const struct message *m, uint64_t acted);

/* Sends such a call to its process again, once and within its deadline. False: it was not sent, and is still the
 * caller's to deliver. w: the running worker. */
bool again_try(struct gate *g, struct worker *w, struct message *m);

#endif
