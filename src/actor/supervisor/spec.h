/* Supervisor specification: an immutable, reference-counted copy of a supervisor's options and child list. It includes
 * the specifications of nested supervisors, which are needed to restart them. */
#ifndef ACTOR_SUPERVISOR_SPEC_H
#define ACTOR_SUPERVISOR_SPEC_H

#include <stdatomic.h>

#include <mesh/supervisor.h>

struct supervisor_names;

struct child_spec {
    char *id, *module, *name;   /* module NULL: a supervisor; name NULL: unregistered */
    char *node, *function;      /* where and how a remote child starts; NULL for a local one */
    mesh_term init_arg, global; /* owned; empty if absent */
    mesh_restart restart;
    uint32_t shutdown_ms;
    struct spec *nested;
};

struct spec {
    _Atomic uint32_t refs;
    const struct supervisor_names *names;
    mesh_restart_strategy strategy;
    uint32_t max_restarts;
    uint64_t period_ms;
    uint32_t count;
    struct child_spec children[];
};

/* Copies validated options and fills in the defaults. Returns NULL if out of memory. */
struct spec *spec_create(const mesh_supervisor *options, const struct supervisor_names *names);
struct spec *spec_hold(struct spec *spec);
/* Accepts NULL. */
void spec_release(struct spec *spec);

#endif
