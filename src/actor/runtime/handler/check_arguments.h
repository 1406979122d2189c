/* Validation of the process and the terms that user code passes to public functions. node/api/check.h has the checks
 * that need a node. Thread-safe. */
#ifndef ACTOR_RUNTIME_HANDLER_CHECK_ARGUMENTS_H
#define ACTOR_RUNTIME_HANDLER_CHECK_ARGUMENTS_H

#include <stdbool.h>

#include <mesh/process.h>

#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/scheduler/coroutine.h"

/* Whether a task or another process has passed self to `function`, which must then fail with MESH_ECONTEXT. Logs a
 * warning if so, since a task's errors often go unread. False for NULL. self is not dereferenced. */
bool check_is_foreign(const mesh_process *self, const char *function);

/* Succeeds if self is a durable process that is inside a step. */
static inline int check_in_step(const mesh_process *self)
{
    if (self == NULL || self->actor == NULL || !self->actor->class->durable)
        return MESH_EINVAL;
    return self->coroutine == state_pins_caller() && self->coroutine->step != NULL &&
                   callback_rule_for(self->callback, OPERATION_SAVE_MESSAGE) != REFUSE
               ? MESH_OK
               : MESH_ECONTEXT;
}

/* Returns whether a term can skip validation: it is nil, or the library built it and it is within max_bytes. */
static inline bool check_is_trusted(mesh_term term, size_t max_bytes)
{
    return (term.owner == MESH_TERM_SOUND && term.len <= max_bytes) || (term.data == NULL && term.len == 0);
}

/* Validates a term argument; an empty one means nil. The errors and *offset are those of mesh_term_check. */
int check_term_slow(mesh_term term, size_t max_bytes, size_t *offset);

static inline int check_term(mesh_term term, size_t max_bytes, size_t *offset)
{
    return check_is_trusted(term, max_bytes) ? MESH_OK : check_term_slow(term, max_bytes, offset);
}

/* Logs at debug level that function rejected the named term argument with rc, at this byte offset. */
void log_rejected_term(struct runtime *rt, const char *function, const char *argument, int rc, size_t offset);

/* For fast paths. These accept a term or frame that the library has built: any that is not empty, or only one that a
 * message holds inline. */
bool check_is_sound(const struct runtime *rt, mesh_term term);
bool check_is_short(const struct runtime *rt, mesh_term term);

/* Validates a term argument and logs a rejection. For functions that cannot return the offset. */
int check_term_argument(struct runtime *rt, const char *function, const char *argument, mesh_term term);

#endif
