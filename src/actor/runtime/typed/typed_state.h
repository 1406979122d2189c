/* Modules with a field table (mesh/fields.h).
 *
 * At registration, their init, snapshot, restore and terminate are replaced by wrappers that use the table and then
 * call the module's own callback. The handlers are wrapped too if the state points to values that must be copied. The
 * rest of the runtime sees an ordinary module. The wrappers run as user code. */
#ifndef ACTOR_RUNTIME_TYPED_TYPED_STATE_H
#define ACTOR_RUNTIME_TYPED_TYPED_STATE_H

#include <mesh/module.h>

/* Validates the field table, if any, and the typed methods of a module from runtime_read_module. Fails with
 * MESH_EINVAL, and the reason in why, which may be NULL. */
int typed_state_check(const mesh_module *module, mesh_reason *why);

/* Installs the wrappers and the size of the state, if the module has a table. */
void typed_state_wrap(mesh_module *ops);

/* Call these around a callback that may change the state. typed_state_end copies what the state points to (memory.h),
 * and returns the callback's result rc, or an error that crashes the process. dead: from pointers_dead_stack. */
void typed_state_begin(mesh_process *self, void *state);
int typed_state_end(mesh_process *self, void *state, mesh_bytes dead, int rc);

/* Takes the place of typed_state_end after a callback that only reads. */
void typed_state_end_reading(mesh_process *self, void *state);

/* Run the module's own handlers between typed_state_begin and typed_state_end. */
int typed_state_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message);
int typed_state_handle_cast(mesh_process *self, void *state, mesh_term message);
int typed_state_handle_info(mesh_process *self, void *state, mesh_term message);

/* Reports a snapshot that has failed with rc because of an invalid field. */
void typed_state_report_text(mesh_process *self, int rc, const char *problem);

/* Logs that a value of the running process would change when it is read back. False: no process runs here. */
bool typed_state_warn(const char *problem);

/* The handlers of a typed C actor (mesh/actor.h), which invoke the method that a message names. In methods.c. */
int methods_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message);
int methods_handle_cast(mesh_process *self, void *state, mesh_term message);
int methods_handle_info(mesh_process *self, void *state, mesh_term info);

#endif
