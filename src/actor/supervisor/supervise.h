/* A supervisor's restart logic as a pure state machine: which children to stop and start, in which order, and when to
 * give up. It uses no processes, clock or allocation; supervisor.c carries out its decisions.
 *
 * The caller reports an event, then executes the steps from supervise_next until it gets SUPERVISE_WAIT. As in OTP,
 * events are handled one at a time: later ones are queued, and dropped if their child has been stopped meanwhile. */
#ifndef ACTOR_SUPERVISOR_SUPERVISE_H
#define ACTOR_SUPERVISOR_SUPERVISE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/supervisor.h>

enum supervise_step {
    SUPERVISE_WAIT,  /* nothing to do until the next event */
    SUPERVISE_START, /* start the child, then call supervise_started or supervise_start_failed */
    SUPERVISE_STOP,  /* stop the child, and call supervise_exited when it has exited */
    SUPERVISE_RETRY, /* handle the queued messages, then call supervise_retry */
    SUPERVISE_READY, /* the initial start of all children is complete; returned once */
    SUPERVISE_END,   /* all children have stopped */
};

/* The reason why a supervisor terminates. */
enum supervise_end {
    SUPERVISE_STOPPED,      /* supervise_stop was called */
    SUPERVISE_FAILED,       /* a child's initial start failed */
    SUPERVISE_RESTART_LIMIT /* the restart limit was exceeded */
};

struct supervise_child {
    mesh_restart restart;
    uint8_t state;
    uint8_t event; /* the child's queued event */
    uint32_t next; /* the child with the next queued event, as index + 1 */
};

struct supervise {
    mesh_restart_strategy strategy;
    struct supervise_child *children;
    uint64_t *times; /* ring of the last max_restarts restart times */
    uint64_t period_ms;
    uint32_t count, max_restarts, restarts, newest;
    uint32_t first_event, last_event; /* event queue, as child index + 1; 0: empty */
    uint32_t low, high, at;           /* the range of children being restarted, and the position in it */
    uint8_t phase;
    bool started; /* the initial start is complete */
    bool ending;
    enum supervise_end why;
    uint32_t retry; /* the child whose start is to be retried, as index + 1 */
};

/* Initializes the state machine. The caller owns `children` (with `restart` set) and `times` (max_restarts elements);
 * both must outlive s. */
void supervise_init(struct supervise *s, mesh_restart_strategy strategy, uint32_t max_restarts, uint64_t period_ms,
                    struct supervise_child *children, uint32_t count, uint64_t *times);

/* Returns the next step and sets the child that it applies to. now_ms is monotonic. */
enum supervise_step supervise_next(struct supervise *s, uint64_t now_ms, uint32_t *child);

void supervise_started(struct supervise *s, uint32_t child);
void supervise_start_failed(struct supervise *s, uint32_t child);

/* Reports a child's exit. `normal` says that the exit reason does not restart a transient child. */
void supervise_exited(struct supervise *s, uint32_t child, bool normal);
void supervise_retry(struct supervise *s, uint32_t child);

/* Requests that all children stop and the supervisor terminates. */
void supervise_stop(struct supervise *s);

#endif
