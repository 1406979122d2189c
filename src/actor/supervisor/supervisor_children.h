/* A supervisor's state and its operations on child processes. All run in its handlers; start and stop may suspend. */
#ifndef ACTOR_SUPERVISOR_SUPERVISOR_CHILDREN_H
#define ACTOR_SUPERVISOR_SUPERVISOR_CHILDREN_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/process.h>

#include "actor/supervisor/supervise.h"

struct mesh_process;
struct spec;
struct runtime;

struct supervisor_running {
    uint64_t number;  /* the process number, or a unique number for a remote child; 0: not running */
    mesh_pid *remote; /* the pid of a remote child; else NULL */
    mesh_timer timer; /* ends its time to shut down; zero unless it is stopping */
};

struct supervisor {
    struct supervise core;
    struct spec *spec;
    struct supervise_child *children;
    uint64_t *times;
    struct supervisor_running *running;
    uint64_t parent;         /* the process whose exit signal stops the supervisor, or 0 */
    mesh_from start_caller;  /* waits for the start; call NULL: none */
    mesh_from *stop_callers; /* wait for the end */
    size_t stop_count;
    mesh_buf reason; /* the exit reason */
    bool halted;     /* the node is stopping, or an untrappable exit signal is pending */
};

/* Starts the child and reports the outcome to s->core. */
void supervisor_start_child(struct mesh_process *self, struct supervisor *s, uint32_t child);

/* Begins to stop the child; its exit arrives as an info message. The calling handler must return any error. */
int supervisor_stop_child(struct mesh_process *self, struct supervisor *s, uint32_t child);

/* Send the child the exit signal :shutdown, or the untrappable :kill. */
void supervisor_shut_down(struct mesh_process *self, const struct supervisor *s, uint32_t child);
void supervisor_kill_child(struct runtime *rt, const struct supervisor *s, uint32_t child);

/* Clears the record of a child that has exited. */
void supervisor_clear_child(struct runtime *rt, struct supervisor_running *r);

/* Sends {tag, child, number} to the supervisor itself, after delay_ms if `timer` is not NULL. The calling handler must
 * return any error, which crashes the supervisor. */
int supervisor_send_self(struct mesh_process *self, uint32_t delay_ms, const char *tag, uint32_t child, uint64_t number,
                         mesh_timer *timer);

#endif
