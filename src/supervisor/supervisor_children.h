/* What a supervisor does to its processes. All are called in its handlers; those that start and stop suspend. */
#ifndef SUPERVISOR_SUPERVISOR_CHILDREN_H
#define SUPERVISOR_SUPERVISOR_CHILDREN_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/process.h>

#include "supervisor/supervise.h"

struct mesh_process;
struct plan;
struct runtime;

struct supervisor_running {
    uint64_t number;  /* of the process, or if that is abroad, one that no other start has; 0: none */
    mesh_pid *abroad; /* of a process of another node; else NULL */
    mesh_timer timer;
    bool timed; /* the timer is set */
};

/* The state of a supervisor. */
struct supervisor {
    struct supervise core;
    struct plan *plan;
    struct supervise_child *children;
    uint64_t *times;
    struct supervisor_running *running;
    uint64_t parent;          /* whose exit signals stop it, or 0 */
    mesh_from opener, closer; /* who waits for the start and for the end; call NULL: nobody */
    mesh_buf reason;          /* with which it ends */
    bool halted;              /* the node stops, or an exit signal that cannot be trapped waits */
};

/* Starts the child, and tells s->core what came of it. */
void supervisor_start_child(struct mesh_process *self, struct supervisor *s, uint32_t child);

/* Has the child end; its end comes as an info. Errors are for its handler to return. */
int supervisor_stop_child(struct mesh_process *self, struct supervisor *s, uint32_t child);

/* The two ways to say so: it may end as it likes, or not. */
void supervisor_shut_down(struct mesh_process *self, const struct supervisor *s, uint32_t child);
void supervisor_kill_child(struct runtime *rt, const struct supervisor *s, uint32_t child);

/* It has ended. */
void supervisor_forget(struct runtime *rt, struct supervisor_running *r);

/* Sends the supervisor itself {what, child, number}, now or, with a timer, later. Without memory for it, it crashes:
 * the error is what its handler is to return. */
int supervisor_tell_self(struct mesh_process *self, uint32_t delay_ms, const char *what, uint32_t child,
                         uint64_t number, mesh_timer *timer);

#endif
