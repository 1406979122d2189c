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

/* Call these around a typed method of the process's module. A module with is_plain may skip both. `argument` may be
 * NULL unless it has watches_pointers.
 *
 * The second copies what the state points to (kept.h), unless const_methods.h shows that to be unnecessary, and may
 * replace the state's block. So encode or copy the result before calling it, and reply afterwards. It returns the
 * method's result rc, or an error that fails its message. dead: from pointers_dead_stack. */
void typed_state_begin_method(mesh_process *self, void *state, const struct method_entry *entry,
                              const mesh_term *argument);
int typed_state_end_method(mesh_process *self, void *state, const struct method_entry *entry, mesh_bytes dead, int rc);

/* These run the module's own handlers, with the same preparation and copy of the state. */
int typed_state_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message);
int typed_state_handle_cast(mesh_process *self, void *state, mesh_term message);
int typed_state_handle_info(mesh_process *self, void *state, mesh_term message);
int typed_state_handle_returned(mesh_process *self, void *state, mesh_term message);
int typed_state_handle_leaving(mesh_process *self, void *state, mesh_term reason);

/* Reports a snapshot that has failed with rc because of an invalid field. */
void typed_state_report_text(mesh_process *self, int rc, const char *problem);

/* Logs that a value of the running process would change when it is read back. False: no process runs here. */
bool typed_state_warn(const char *problem);

#endif
