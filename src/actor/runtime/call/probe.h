/* Deadlock probe: the algorithm that detects cycles of handlers that wait for each other.
 *
 * A handler waits for at most one call at a time. A probe follows these calls from process to process and from node to
 * node (edge chasing, after Chandy, Misra and Haas), and ends at a handler that is not waiting in a call. Meeting a
 * wait twice does not prove a cycle, because each wait was observed at a different time. So there are three stages:
 *
 *    SEARCH   until a wait is met again
 *    COUNT    one round: each call must still be unanswered at its callee. Computes a checksum of the waits, and picks
 *             the victim: the youngest call that is still in a mailbox
 *    CONFIRM  on to the victim, then another round with the same checksum. Wait numbers are never reused, so all waits
 *             existed together between the two rounds, and no reply can break the cycle
 *
 * The last step removes the victim from its mailbox. All probes of a cycle pick the same victim, so only one call
 * fails. A task that a handler awaits counts as a process.
 *
 * This file is pure logic, without threads, clocks or locks. deadlock.h observes processes and forwards probes. */
#ifndef ACTOR_RUNTIME_CALL_PROBE_H
#define ACTOR_RUNTIME_CALL_PROBE_H

#include <stdbool.h>
#include <stdint.h>

enum {
    PROBE_CYCLE_MAX = 16384, /* the longest cycle that is detected */
    PROBE_SPAN = 64,         /* the steps after which the search first moves its reference point, `tortoise` */
};

/* A handler that is suspended in a call. */
struct probe_wait {
    uint64_t pid;      /* number of the waiting process */
    uint64_t call;     /* the call's number, XORed with a hash of its node to make it unique in the cluster */
    uint64_t since_us; /* when the call began, in Unix time, based on the node's wall clock at its start */
};

enum probe_stage { PROBE_SEARCH, PROBE_COUNT, PROBE_CONFIRM };

struct probe {
    enum probe_stage stage;
    uint32_t left;               /* the steps that remain before the probe gives up */
    uint32_t steps;              /* steps since `tortoise` was set; in CONFIRM, since the victim (0 before it) */
    uint32_t span;               /* in SEARCH, the steps between moves of `tortoise`; in CONFIRM, the cycle's length */
    struct probe_wait initiator; /* the wait that started the probe */
    uint64_t node;               /* the initiator's node */
    uint64_t age_us;             /* how long the initiator had waited when the probe began */
    struct probe_wait at;        /* the wait being followed: its callee is observed next */
    struct probe_wait tortoise;  /* the wait at which this round began; meeting it again completes the round */
    struct probe_wait victim;    /* set in COUNT: the youngest call in a mailbox, to be failed; pid 0 if none is */
    uint64_t sum, counted_sum;   /* checksums of this round and of the COUNT round */
};

/* The state of a call at its callee. */
enum probe_call {
    PROBE_GONE,   /* the call is answered or in transit, or its reply is deferred */
    PROBE_BEGUN,  /* the callee's suspended handler is handling the call */
    PROBE_QUEUED, /* the call is in the callee's mailbox */
};

struct probe_observation {
    bool waits; /* the handler is suspended in a call, which the next three fields describe */
    struct probe_wait wait;
    uint64_t node;        /* identifies the handler's node */
    uint64_t age_us;      /* how long the handler has waited */
    enum probe_call call; /* the state of the call that the probe follows (probe->at); unused in SEARCH */
};

enum probe_next {
    PROBE_END,         /* there is no cycle, or another probe will find it */
    PROBE_FORWARD,     /* forward the probe to the callee of probe->at */
    PROBE_BREAK_CYCLE, /* probe->at is in this mailbox, and closes a cycle of probe->span calls */
};

/* Starts a probe for a handler that has waited for age_us. node: a number that identifies its node. */
void probe_begin(struct probe *q, const struct probe_wait *wait, uint64_t node, uint64_t age_us);

/* Advances the probe with the observation of one process. */
enum probe_next probe_step(struct probe *q, const struct probe_observation *seen);

/* Whether the last observed process is the victim's caller, and the probe has completed a round that confirms the
 * cycle. */
bool probe_has_confirmed(const struct probe *q);

/* Whether the last observed process is part of the cycle being confirmed, and so belongs in the report. */
static inline bool probe_is_in_cycle(const struct probe *q)
{
    return q->stage == PROBE_CONFIRM && q->steps > 0;
}

#endif
