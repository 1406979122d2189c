/* How supervised processes start. All but supervisor_take_over suspend. */
#ifndef SUPERVISOR_SUPERVISOR_START_H
#define SUPERVISOR_SUPERVISOR_START_H

#include <stdint.h>

#include <mesh/call.h>

struct plan;
struct runtime;

/* Starts a process of a module of this node, and links it to its parent, which is of this node, or 0; abroad: the pid
 * of one that is not, or no term. The result has its pid, and after MESH_EINIT the reason. Errors of mesh_call. */
int supervisor_start_process(struct runtime *rt, const char *id, const char *module, mesh_term init_arg,
                             uint64_t parent, mesh_term abroad, mesh_result *result);

/* The same for a supervisor, with what it supervises. It takes a share of the plan. */
int supervisor_spawn(struct runtime *rt, const char *id, struct plan *plan, uint64_t parent, mesh_result *result);

/* For the init of a supervisor: the plan of that number, with a share of it, and its parent. NULL: it was taken before.
 */
struct plan *supervisor_take_over(struct runtime *rt, uint64_t number, uint64_t *parent);

#endif
