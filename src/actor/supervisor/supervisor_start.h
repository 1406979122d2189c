/* Starting supervised processes, and supervisors from their specifications. supervisor_start_process and
 * supervisor_spawn suspend. */
#ifndef ACTOR_SUPERVISOR_SUPERVISOR_START_H
#define ACTOR_SUPERVISOR_SUPERVISOR_START_H

#include <stdatomic.h>
#include <stdint.h>

#include <mesh/call.h>
#include <mesh/supervisor.h>

struct runtime;
struct supervisor_names;

struct child_spec {
    char *id, *module, *name;   /* `module` is NULL for a supervisor, and `name` for an unregistered child */
    char *node, *function;      /* where and how a remote child starts; NULL for a local one */
    mesh_term init_arg, global; /* owned; empty if absent */
    mesh_restart restart;
    uint32_t shutdown_ms;
    struct spec *nested;
};

/* An immutable, reference-counted copy of a supervisor's options and child list. It includes the specifications of
 * nested supervisors, which are needed to restart them. */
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
/* Drops a reference to a specification. NULL is ignored. */
void spec_release(struct spec *spec);

/* Starts a local process and links it to its parent: `parent` is the number of a local process or 0, and `remote` is
 * the pid of a remote one or empty. The result has the pid, or the reason after MESH_EINIT. Returns the errors of
 * mesh_call. */
int supervisor_start_process(struct runtime *rt, const char *id, const char *module, mesh_term init_arg,
                             uint64_t parent, mesh_term remote, mesh_result *result);

/* Starts a supervisor and its children, like supervisor_start_process. The supervisor takes a reference to the spec. */
int supervisor_spawn(struct runtime *rt, const char *id, struct spec *spec, uint64_t parent, mesh_result *result);

/* Removes the pending spec with this number, and returns its reference and its parent. NULL: it was already taken. */
struct spec *supervisor_take_spec(struct runtime *rt, uint64_t number, uint64_t *parent);

#endif
