/* Modules with a field table (mesh/fields.h).
 *
 * At registration, their init, snapshot, restore and terminate are replaced by wrappers that use the table and then
 * call the module's own callback. The handlers are wrapped too if the state points to values that must be copied. The
 * rest of the runtime sees an ordinary module. The wrappers run as user code. */
#ifndef ACTOR_RUNTIME_TYPED_TYPED_STATE_H
#define ACTOR_RUNTIME_TYPED_TYPED_STATE_H

#include <mesh/describe.h>
#include <mesh/fields.h>
#include <mesh/module.h>

#include "actor/runtime/scheduler/coroutine.h"
#include "base/containers/stack.h"

struct kept_block;
struct method_entry;
struct module;

/* Validates the field table, if any, and the typed methods of a module. Fails with
 * MESH_EINVAL, and the reason in why, which may be NULL. */
int typed_state_check(const mesh_module *module, mesh_reason *why);

/* Installs the wrappers and the size of the state, if the module has a table. */
void typed_state_wrap(mesh_module *ops);

/* Returns the block that holds a state's copied values, or NULL. */
const struct kept_block *typed_state_block(const struct module *module, void *state);

/* Call these around a typed method, of the process's module. A module with is_plain may skip both. `argument` may be
 * NULL unless it has watches_pointers.
 *
 * The second copies what the state points to (kept.h), unless const_methods.h spares it that, and may replace the
 * block: encode or copy the result before it, and reply after it. It returns the method's result rc, or an error that
 * fails its message. dead: from pointers_dead_stack. */
void typed_state_begin_method(mesh_process *self, void *state, const struct method_entry *entry,
                              const mesh_term *argument);
int typed_state_end_method(mesh_process *self, void *state, const struct method_entry *entry, mesh_bytes dead, int rc);

/* Run the module's own handlers in the same way. */
int typed_state_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message);
int typed_state_handle_cast(mesh_process *self, void *state, mesh_term message);
int typed_state_handle_info(mesh_process *self, void *state, mesh_term message);
int typed_state_handle_returned(mesh_process *self, void *state, mesh_term message);
int typed_state_handle_leaving(mesh_process *self, void *state, mesh_term reason);

/* Reports a snapshot that has failed with rc because of an invalid field. */
void typed_state_report_text(mesh_process *self, int rc, const char *problem);

/* Logs that a value of the running process would change when it is read back. False: no process runs here. */
bool typed_state_warn(const char *problem);

/* ---- pointers.c: the checks of the pointers in a state or a result. User code, on the process's coroutine ---- */

/* Returns the *dead* part of the stack, below `frame`: the frames of called functions that have since returned. */
static inline mesh_bytes pointers_dead_stack(const struct coroutine *c, const void *frame)
{
    return (mesh_bytes){c->stack->low, (uintptr_t)frame - (uintptr_t)c->stack->low};
}

/* Fails the callback because the named member or result points into the dead stack, and returns that error. */
int pointers_crash(struct coroutine *c, const char *name);

/* Checks the result of a method. Returns MESH_OK, or the error of pointers_crash. */
int pointers_check_result(struct coroutine *c, const mesh_field *row, void *result, mesh_bytes dead);

/* Checks a state after a callback, before its values are copied. Returns MESH_OK, or an error that crashes the process
 * because the state cannot be copied. */
int pointers_check_state(struct coroutine *c, const mesh_field *fields, void *state, mesh_bytes dead);

/* Whether an address is in memory that ends with the running callback, or with the state's block. The state must have
 * unsaved strings or lists, or else the node must check its handlers. */
bool pointers_is_temporary(const void *address);

/* Reports hazardous pointers in a state, before a snapshot. */
void pointers_check_owned(const struct coroutine *c, const mesh_field *fields, const void *state, bool checks_strings);

/* Returns the bytes that a table cursor must give the program for a row: `row` itself, or a copy. Marks the
 * cursor's previous row as invalid. When the cursor ends, call this with an empty row. */
mesh_bytes pointers_lend_row(struct coroutine *c, uint64_t cursor, mesh_bytes row);

/* Whether an address is in a copy from pointers_lend_row, or in a result of pointers_retire. */
bool pointers_is_lent(const struct coroutine *c, const void *address);

/* Notes that the program has released a result with this value, which stays valid until the callback returns. */
void pointers_retire(struct coroutine *c, mesh_bytes value);

#endif
