/* Shared state and counters of the mixed stress test.
 *
 * mix_test.c has the senders and the final checks, mix_acts.c the handlers' actions, and mix_watcher.c a process that
 * monitors the others. */
#ifndef TESTS_STRESS_MIX_H
#define TESTS_STRESS_MIX_H

#include "support/agent.h"

enum { ACTORS = 24, THREADS = 3, TASKS = 4, SENDERS = THREADS + TASKS, ANSWERERS = 2, DEFERRED_REPLIES_MAX = 64 };

enum job_kind { ADD, NEST, ASK, DROP, LATE, BLOCK, SPIN, CRASH, STOP, TIMER };

/* The argument of a message's act. It is stored in the sender's array, which outlives the node's messages. */
struct job {
    struct world *world;
    int sender, actor;
    uint32_t number; /* counts from 1 for each sender and actor; 0: unordered */
    enum job_kind what;
    int other;           /* the actor that NEST and ASK call */
    bool awaits;         /* a completion is expected */
    atomic_int outcomes; /* completions received */
};

/* Replies that agents defer to other threads. */
struct deferred_replies {
    pthread_mutex_t lock; /* guards the fields below */
    pthread_cond_t changed;
    mesh_from from[DEFERRED_REPLIES_MAX];
    int count;
    bool closed;
};

struct sender {
    struct world *world;
    int index;
    uint64_t seed;
    pthread_t thread;
    mesh_task *task;
    mesh_queue *queue;      /* exists only if the sender is a thread */
    uint32_t next[ACTORS];  /* the next message number for each actor */
    mesh_pid known[ACTORS]; /* the pid in each actor's last reply */
    long sent, acknowledged, calls, outcomes, queued, taken;
};

struct watcher; /* see mix_watcher.c */

struct world {
    mesh_node *node;
    struct sender sender[SENDERS];
    struct deferred_replies deferred_replies;
    pthread_t answerer[ANSWERERS];
    struct watcher *watcher;
    _Atomic uint32_t seen[SENDERS][ACTORS]; /* the highest number that arrived */
    atomic_long handled, disorder, unexpected;
    atomic_long asked, told;            /* asynchronous calls that handlers made, and their outcomes */
    atomic_long late, blocked, spun;    /* these counts prove that each case has occurred */
    atomic_long watches, watched, gone; /* monitors and links created, and their signals: at most one each */
    atomic_long exits;
    atomic_bool flipping;
};

extern const uint8_t mix_boom[6]; /* the atom :boom */

void mix_name(int actor, char id[16]);
/* Counts a call's result as unexpected unless it is an allowed one. */
void mix_expect(struct world *w, int rc);
/* The act that performs every job. */
int mix_perform(struct scene *s);

void mix_start_answerers(struct world *w);
/* Stops the answering threads, after they have sent the remaining replies. */
void mix_stop_answerers(struct world *w);
/* Call after the node has stopped, since its processes may defer replies until then. */
void mix_free_answerers(struct world *w);

void mix_start_watcher(struct world *w);
/* Makes the watcher monitor or link to a process. Any thread or task may call it. */
void mix_watch(struct world *w, const mesh_pid *pid, bool link);
/* Call once all watched processes have exited. Waits until the watcher has received every signal. */
void mix_await_exits(struct world *w);
void mix_free_watcher(struct world *w);

#endif
