/* What a supervisor decides: which processes to stop and to start, in which order, and when to give up. A state machine
 * without processes, clock or memory of others; supervisor.c does what it says.
 *
 * Its owner tells it what happened, and then does what supervise_next says until that is to wait. As OTP's supervisor
 * does it one thing at a time: what happens meanwhile waits, and is void if the child was stopped by then. */
#ifndef SUPERVISOR_SUPERVISE_H
#define SUPERVISOR_SUPERVISE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/supervisor.h>

enum supervise_step {
    SUPERVISE_WAIT,  /* for something to be told */
    SUPERVISE_START, /* start the child: supervise_started or supervise_refused is next */
    SUPERVISE_STOP,  /* stop the child: supervise_exited will follow */
    SUPERVISE_AGAIN, /* let everything that waits happen, then supervise_again */
    SUPERVISE_READY, /* all were started for the first time. Once */
    SUPERVISE_END,   /* nothing runs any more */
};

/* Why it ends. */
enum supervise_end {
    SUPERVISE_STOPPED, /* supervise_stop */
    SUPERVISE_FAILED,  /* a child refused its first start */
    SUPERVISE_TOO_MANY /* restarts */
};

struct supervise_child {
    mesh_restart restart;
    uint8_t state;
    uint8_t event; /* what waits to be looked at */
    uint32_t next; /* … after this one: index + 1 */
};

struct supervise {
    mesh_restart_strategy strategy;
    struct supervise_child *children;
    uint64_t *times; /* of the last restarts, a ring of max_restarts */
    uint64_t period_ms;
    uint32_t count, max_restarts, restarts, newest;
    uint32_t first_event, last_event; /* index + 1; 0: none */
    uint32_t low, high, at;           /* the children that are stopped, then started */
    uint8_t phase;
    bool begun; /* the first start is over */
    bool ending;
    enum supervise_end why;
    uint32_t again; /* index + 1 of whose start is to be tried again */
};

/* children, with restart set, and times, max_restarts of them, are the caller's and stay while s is used. */
void supervise_init(struct supervise *s, mesh_restart_strategy strategy, uint32_t max_restarts, uint64_t period_ms,
                    struct supervise_child *children, uint32_t count, uint64_t *times);

/* What to do next, and with which child. now_ms: of a clock that does not go back. */
enum supervise_step supervise_next(struct supervise *s, uint64_t now_ms, uint32_t *child);

void supervise_started(struct supervise *s, uint32_t child);
void supervise_refused(struct supervise *s, uint32_t child);

/* A child has ended. normal: with a reason after which a transient one is not restarted. */
void supervise_exited(struct supervise *s, uint32_t child, bool normal);
void supervise_again(struct supervise *s, uint32_t child);

/* It is to stop everything and end. */
void supervise_stop(struct supervise *s);

#endif
