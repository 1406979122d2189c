/* Supervisors as processes: what supervise.c decides, done by a process whose module is the library's. */
#ifndef SUPERVISOR_SUPERVISOR_H
#define SUPERVISOR_SUPERVISOR_H

#include <mesh/call.h>
#include <mesh/supervisor.h>

struct runtime;

/* What the library itself registers for supervisors. */
#define SUPERVISED_CAPABILITY "mesh_supervised"
#define SUPERVISOR_MODULE "mesh_supervisor"

/* Names of the whole cluster, which a layer above has: mesh_whereis_global and mesh_register_global. */
struct supervisor_names {
    int (*find)(mesh_node *node, mesh_term name, mesh_pid *pid);
    int (*take)(mesh_node *node, mesh_term name, const mesh_pid *pid, uint32_t timeout_ms);
};

/* Starts a supervisor whose options are checked, and its processes. names lasts as long as the runtime. Errors of
 * mesh_supervisor_start. Suspends. */
int supervisor_start(struct runtime *rt, const mesh_supervisor *options, const struct supervisor_names *names,
                     mesh_pid *pid);

/* Starts a process of a module for a process of another node, its parent, to which it is linked, and whose exit signals
 * end it even if it traps them. The result has its pid, and after MESH_EINIT the reason. Errors of mesh_call.
 * Suspends. */
int supervisor_start_below(struct runtime *rt, const mesh_pid *parent, const char *module, mesh_term init_arg,
                           mesh_result *result);

/* Stops it: errors of mesh_supervisor_stop. Suspends. */
int supervisor_stop(struct runtime *rt, const mesh_pid *pid, uint32_t timeout_ms);

#endif
