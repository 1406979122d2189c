/* Deadlock detection: carries the probes of probe.h between workers and nodes, and breaks the cycles they find.
 *
 * A handler starts a probe after waiting DEADLOCK_PROBE_MS for a reply, and again at doubling intervals. The probe is
 * sent to the worker on which the next process is suspended. On that worker, the process cannot run or dequeue, so the
 * call that closes a cycle can be removed from its mailbox without a lock.
 *
 * A sender that waits for a remote process's credit has no message there. If it is the victim, its own node fails it.
 *
 * A task that a handler has spawned counts as a process. Any other wait (a blocking function, a deferred reply, a BEAM
 * node) ends the probe, because the source of the reply is unknown. */
#ifndef ACTOR_RUNTIME_CALL_DEADLOCK_H
#define ACTOR_RUNTIME_CALL_DEADLOCK_H

#include <stdint.h>

#include <mesh/bytes.h>

#include "actor/runtime/call/probe.h"
#include "actor/runtime/message/message.h"

struct class;
struct coroutine;
struct mesh_task;
struct runtime;
struct worker;

enum {
    DEADLOCK_PROBE_MS = 100,
    DEADLOCK_BUSY_MS = 10,       /* the delay before a retry, if DEADLOCK_PROBES_MAX probes are queued */
    DEADLOCK_PROBES_MAX = 4096,  /* the most probes that may be queued at this node's workers */
    DEADLOCK_NAMES_BYTES = 1024, /* room for the names in a cycle; further processes are only counted */
    DEADLOCK_ID_MAX = 64,        /* the ids in those names are truncated to this many bytes */
};

#define DEADLOCK_TASK UINT64_MAX /* stands for a task where a process number is expected */

struct deadlock_probe {
    struct deferred item;   /* must be first. This and the next four fields are not sent to other nodes */
    uint64_t number;        /* the process to observe next, unless `task` is set */
    struct mesh_task *task; /* the task to observe next (a counted reference), or NULL */
    uint64_t from, ref;     /* the monitor that identifies a followed remote call by pid; else ref is 0 */

    struct probe probe;
    bool is_for_credit; /* the followed wait is not a call, but a wait for room in the mailbox of a remote process */
    uint32_t hops;      /* hops between nodes since the probe last found a process */
    uint32_t named;     /* the number of entries in `names`, each an encoded {Module, Id} */
    uint32_t names_len;
    uint8_t names[DEADLOCK_NAMES_BYTES];
};

/* Returns the time of a suspended coroutine's first probe, or UINT64_MAX if its wait needs none. */
uint64_t deadlock_first_ns(const struct coroutine *c);

/* Starts a probe for c, and returns the time of the next one. Runs on c's worker, between handlers. */
uint64_t deadlock_start_probe(struct worker *w, struct coroutine *c);

/* Forwards a probe to the process with this id, here or on another node (through routing.send_probe). It takes
 * ownership of q, which must come from malloc. */
void deadlock_follow(struct runtime *rt, const struct class *class, mesh_bytes id, struct deadlock_probe *q);

/* Like deadlock_follow, but forwards the probe to the local process whose pid has this number. */
void deadlock_follow_to(struct runtime *rt, uint64_t number, struct deadlock_probe *q);

#endif
