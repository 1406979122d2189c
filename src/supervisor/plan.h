/* What a supervisor is to supervise: a counted copy of its options. The supervisor holds its plan while it lives. A
 * plan holds those of the supervisors below, which may have to be started again. */
#ifndef SUPERVISOR_PLAN_H
#define SUPERVISOR_PLAN_H

#include <stdatomic.h>

#include <mesh/supervisor.h>

struct supervisor_names;

struct part {
    char *id, *module, *name; /* module NULL: a supervisor; name NULL: none */
    char *node, *function;    /* of one that another node starts, or NULL */
    mesh_buf init_arg, global;
    mesh_restart restart;
    uint32_t shutdown_ms;
    struct plan *below;
};

struct plan {
    _Atomic uint32_t refs;
    const struct supervisor_names *names;
    mesh_restart_strategy strategy;
    uint32_t max_restarts;
    uint64_t period_ms;
    uint32_t count;
    struct part parts[];
};

/* A copy of options that are checked, with the defaults filled in. NULL: no memory. */
struct plan *plan_create(const mesh_supervisor *options, const struct supervisor_names *names);
struct plan *plan_hold(struct plan *plan);
/* NULL is allowed. */
void plan_release(struct plan *plan);

#endif
