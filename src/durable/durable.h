/* The steps of a durable process: see gate.h for what waits for them.
 *
 * A step ends with the handler. One that has given something out and then suspends ends before it does: an answer is to
 * reach its caller although the handler goes on to call that very process, and what is cast before a call arrives
 * before it. What the process has changed until then is saved, too. */
#ifndef DURABLE_DURABLE_H
#define DURABLE_DURABLE_H

#include <stdbool.h>

#include <mesh/module.h>

#include "store/store.h"

struct actor;
struct coroutine;
struct gate;
struct message;
struct runtime;
struct worker;

/* Begins the step that handles m, on c with the run right. MESH_OK: durable_end or durable_undo follows. Else this life
 * of the process is void, since another node has changed it; or MESH_ENOMEM, MESH_ESYSTEM. */
int durable_begin(struct worker *w, struct coroutine *c, struct actor *a, struct message *m);

/* The handler has ended: what it has changed is on its way to the store, and what it gave out waits for that. Returns
 * an error of `snapshot`, or MESH_ENOMEM: then durable_undo is to follow. ran: a handler, which may have changed
 * something.
 */
int durable_end(struct worker *w, struct coroutine *c, struct actor *a, bool ran);

/* It has failed: whoever was answered gets this instead, and nothing that it gave out leaves. They are told by
 * durable_tell_undone, when this life of the process has ended: what they send next is to find the next one. w: the
 * running worker or NULL. */
struct gate *durable_undo(struct coroutine *c, int error, mesh_term reason);
void durable_tell_undone(struct gate *undone, struct worker *w);

/* The process ends: waits until all that it has given out has left. */
void durable_leave(struct worker *w, struct coroutine *c, struct actor *a);

/* Whether another durable process may start: not while the store answers nothing, and calls to such processes have all
 * the stacks that they may. */
bool durable_may_start(struct runtime *rt);

/* Reads the state of the process that starts on c. MESH_ENOPROCESS: the store has none. */
int durable_load(struct coroutine *c, mesh_buf *state);

/* Loads a row that the process on c may have in the store and not in its memory, in a step; none is no error. It may
 * suspend c. MESH_ENOMEM, MESH_ESYSTEM. */
int durable_find(struct coroutine *c, enum store_part part, mesh_bytes name);

/* The handler of a durable process on c (c->gate) is about to suspend. waits: and what it has given out until now is to
 * leave before. */
void durable_suspends(struct worker *w, struct coroutine *c, bool waits);

/* Whether the state of a process may not be saved yet. Run right. */
bool durable_is_busy(const struct actor *a);

#endif
