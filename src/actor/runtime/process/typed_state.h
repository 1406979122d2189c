/* Modules with a field table (mesh/fields.h).
 *
 * Their init, snapshot, restore and terminate are replaced at registration by wrappers that use the table and then call
 * the module's own callback. The rest of the runtime sees an ordinary module. The wrappers run as user code. */
#ifndef ACTOR_RUNTIME_PROCESS_TYPED_STATE_H
#define ACTOR_RUNTIME_PROCESS_TYPED_STATE_H

#include <mesh/module.h>

/* Validates the table of a whole (runtime_read_module) module, which need not have one. MESH_EINVAL, with the reason in
 * why, which may be NULL. */
int typed_state_check(const mesh_module *module, mesh_reason *why);

/* Installs the wrappers and the size of the state, if the module has a table. */
void typed_state_wrap(mesh_module *ops);

/* Reports a snapshot that has failed with rc because of an invalid field. */
void typed_state_report_text(mesh_process *self, int rc, const char *problem);

/* Logs that a value of the running process would change when it is read back. False: no process runs here. */
bool typed_state_warn(const char *problem);

#endif
