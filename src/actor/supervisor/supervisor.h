/* OTP-style supervisors: processes of a built-in module that start child processes and restart them when they exit. */
#ifndef ACTOR_SUPERVISOR_SUPERVISOR_H
#define ACTOR_SUPERVISOR_SUPERVISOR_H

#include <mesh/call.h>
#include <mesh/supervisor.h>

struct runtime;

/* The built-in module of supervisors. Their capability is SUPERVISED_CAPABILITY. */
#define SUPERVISOR_MODULE "mesh_supervisor"

/* Access to the global name registry, which is in a higher layer: mesh_whereis_global and mesh_register_global. */
struct supervisor_names {
    int (*find)(mesh_node *node, mesh_term name, mesh_pid *pid);
    int (*add)(mesh_node *node, mesh_term name, const mesh_pid *pid, uint32_t timeout_ms);
};

/* Creates the hidden capability of supervised processes, unless it exists. Errors: those of runtime_add_capability. */
int supervisor_ensure_capability(struct runtime *rt);

/* Starts a supervisor and its children from validated options. `names` must outlive the runtime. Suspends. Returns the
 * errors of mesh_supervisor_start. */
int supervisor_start(struct runtime *rt, const mesh_supervisor *options, const struct supervisor_names *names,
                     mesh_pid *pid);

/* Starts a process as the child of a supervisor on another node. The child is linked to `parent`, whose exit signals
 * end it even if it traps exits. The result has the pid, or the reason after MESH_EINIT. Suspends. Returns the errors
 * of mesh_call. */
int supervisor_start_for_remote_parent(struct runtime *rt, const mesh_pid *parent, const char *module,
                                       mesh_term init_arg, mesh_result *result);

/* Stops a supervisor and its children. Suspends. Returns the errors of mesh_supervisor_stop. */
int supervisor_stop(struct runtime *rt, const mesh_pid *pid, uint32_t timeout_ms);

#endif
