/* Rings of calls, found and opened: the questions of chase.h on their way through this node, and to others.
 *
 * A handler that has waited for DEADLOCK_LOOK_MS for the answer of a call asks whom it waits for, and again after twice
 * as long, and so on. A question is one block of memory, which is posted to the worker on which the next process is
 * suspended: there, and only there, that stands still while it is looked at, with its mailbox. So the call that closes
 * a ring can be taken back without a word to whoever would else begin it.
 *
 * A task that a handler has spawned counts as a process, since a handler may await it. What else one waits for (a
 * function that blocks, an answer that is owed by a handler which has returned, a BEAM node) ends a question: nobody
 * knows who will give that. */
#ifndef RUNTIME_DEADLOCK_H
#define RUNTIME_DEADLOCK_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "runtime/message.h"
#include "runtime/probe.h"

struct class;
struct coroutine;
struct mesh_task;
struct runtime;
struct worker;

enum {
    DEADLOCK_PROBE_MS = 100,
    DEADLOCK_DOUBLINGS_MAX = 24, /* so often the time until the next look is doubled */
    DEADLOCK_BUSY_MS = 10,       /* … and this is it while as many questions as there may be are under way */
    DEADLOCK_PROBES_MAX = 4096,  /* that wait for a worker of this node */
    DEADLOCK_NAMES_BYTES = 1024, /* of the processes of a ring: those beyond it are only counted */
    DEADLOCK_ID_MAX = 64,        /* bytes of an id among them */
};

#define DEADLOCK_TASK UINT64_MAX /* in the place of a process's number: a task */

struct deadlock_probe {
    struct deferred item;   /* first. This and the next four are the runtime's own */
    uint64_t number;        /* the process that is looked at next, … */
    struct mesh_task *task; /* … or the task, held; else NULL */
    uint64_t from, ref;     /* the call that it follows has come from another node under this monitor; ref 0: not so */

    struct probe probe;
    uint32_t hops;  /* from node to node, since it has found a process */
    uint32_t named; /* processes in names, each {Module, Id} as in a term */
    uint32_t names_len;
    uint8_t names[DEADLOCK_NAMES_BYTES];
};

/* When a coroutine that was suspended is to ask for the first time; UINT64_MAX: no handler waits in a call there. */
uint64_t deadlock_first_ns(const struct coroutine *c);

/* That time has come: asks, and returns when it is to ask again. w: its worker, which runs this, between two handlers.
 */
uint64_t deadlock_start_probe(struct worker *w, struct coroutine *c);

/* A question goes on to the process that was called: here, or by elsewhere.ask. It is the callee's, and to be freed by
 * free. w: the running worker, entered, or NULL. */
void deadlock_follow(struct runtime *rt, struct worker *w, const struct class *class, mesh_bytes id,
                     struct deadlock_probe *q);

/* The same to a process of this node that was called by its number. */
void deadlock_follow_to(struct runtime *rt, uint64_t number, struct deadlock_probe *q);

#endif
