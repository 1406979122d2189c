/* Reports likely bugs (*hazards*) in which a process loses its state, timers or subscriptions at the end of an
 * *activation*: one period in memory, from start to stop. To expose such bugs, a test in strict mode stops
 * (*passivates*) idle processes between messages. These functions run on the process's coroutine. */
#ifndef ACTOR_RUNTIME_HAZARDS_LOSSES_H
#define ACTOR_RUNTIME_HAZARDS_LOSSES_H

#include <mesh/process.h>

#include "actor/runtime/process/fate.h"

struct actor;
struct coroutine;
struct message;
struct process_ending;

/* Whether the process has snapshots, and restoring one runs no user code. */
bool losses_has_plain_restore(const struct actor *a);

/* Reports a hazard if init sets up `subject`, such as a timer, and no user code would do so again after a restore. */
void losses_note_setup(const struct coroutine *c, const char *subject);

/* Records a timer that the process has set for itself. */
void losses_note_timer(struct coroutine *c, mesh_timer timer, uint64_t delay_ms);

/* Reports a deferred call that has expired, if nothing shows that the process meant to answer it. */
void losses_check_expired(struct coroutine *c, const struct message *call);

/* Reports the state, timers or subscriptions that an ending activation loses. Its module must have started. */
void losses_check_end(struct coroutine *c, const struct process_ending *e);

/* In a strict test, passivates an idle process and gives m to its next activation. Returns false if it did not. */
bool losses_provoke(struct coroutine *c, struct message *m, enum fate *fate);

#endif
