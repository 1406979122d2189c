/* Invocation of a module's callbacks, and the rules for what each may do. self->callback tells which one is running. */
#ifndef ACTOR_RUNTIME_PROCESS_CALLBACK_H
#define ACTOR_RUNTIME_PROCESS_CALLBACK_H

#include <mesh/term.h>

#include "actor/runtime/running_step.h"
#include "actor/runtime/scheduler/coroutine.h"

/* ---- Running a callback: inside the runtime, on the process's coroutine ---- */

/* Runs restore or, if snapshot is NULL, init with the argument of c->current. After an error there is no state to
 * terminate. A failed restore also sets the process's reason. */
int callback_start(struct coroutine *c, enum callback callback, const mesh_term *snapshot);

/* These run `snapshot` and `terminate`. A callback that has repeatedly caused fatal signals is skipped, and
 * callback_snapshot then returns MESH_ECRASHED. */
int callback_snapshot(struct coroutine *c, mesh_buf *out);
void callback_terminate(struct coroutine *c, enum callback callback, mesh_term reason);

/* These run, as user code, in place of a handler that the module does not define. */
int callback_drop_message(mesh_process *self, mesh_term message);
int callback_drop_call(const struct coroutine *c, mesh_from from);

/* Tells the durable step that user code may change the state, so that it is saved. Not called for `snapshot`. */
static ON_PATH void callback_mark_step(struct coroutine *c)
{
    if (c->step != NULL)
        c->step->ran_user_code = true;
}

/* Records which callback begins, and switches to user code. It is inline so that process.c can call handlers itself. */
static ON_PATH void callback_enter(struct worker *w, struct coroutine *c, enum callback callback)
{
    c->self.callback = (uint8_t)callback;
    user_begin(w);
}

/* These enclose user code that runs under the rules of `snapshot`: it can neither suspend nor stop the process. The
 * first returns the callback that it interrupts, which the second takes. */
static inline uint8_t callback_enter_snapshot(struct coroutine *c)
{
    const uint8_t outer = c->self.callback;
    c->must_not_suspend = true;
    callback_enter(c->worker, c, IN_SNAPSHOT);
    return outer;
}

static inline void callback_leave_snapshot(struct coroutine *c, uint8_t outer)
{
    (void)user_end(c);
    c->self.callback = outer;
    c->must_not_suspend = false;
}

/* Cancels what a callback has requested, such as a stop or a checkpoint, because its work is discarded. */
static inline void callback_withdraw_requests(struct coroutine *c)
{
    c->self.requests = (struct process_requests){.access = c->self.requests.access};
}

/* ---- Checks for the public functions that a callback calls ---- */

/* Groups of public functions that are permitted or refused together; docs/reference/callbacks.md lists them. */
enum operation {
    OPERATION_REQUEST,
    OPERATION_RELATE,
    OPERATION_SEND_EVENT,
    OPERATION_SAVE_MESSAGE,
    OPERATION_FETCH,
    OPERATION_TABLE,
    OPERATION_COUNT
};

/* An ignored operation returns MESH_OK, and a refused one MESH_ECONTEXT. */
enum callback_rule { ALLOW, IGNORE, REFUSE };

enum callback_rule callback_rule_for(enum callback callback, enum operation operation);

static inline bool callback_may(const mesh_process *self, enum operation operation)
{
    return callback_rule_for(self->callback, operation) == ALLOW;
}

/* Whether init or restore is running. */
static inline bool callback_is_start(const mesh_process *self)
{
    return self->callback == IN_START || self->callback == IN_REPLACING_RESTORE;
}

/* Whether terminate is running because the activation ends, and not because its state is being replaced. */
static inline bool callback_is_last(const mesh_process *self)
{
    return self->callback == IN_TERMINATE || self->callback == IN_UNSAVED_TERMINATE;
}

/* Returns the callback that the calling thread runs for the process `number` of rt, or IN_RUNTIME. Any thread. */
enum callback callback_of(const struct runtime *rt, uint64_t number);

#endif
