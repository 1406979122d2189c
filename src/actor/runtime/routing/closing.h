/* Closing capabilities: how a leaving node finishes the work that no other node can take over.
 *
 * Ending the processes at once would fail the calls and casts of their handlers halfway. So a capability first
 * *closes*: it gets no new work, while its handlers may still call and cast. New work is a request from outside a
 * handler, a timer, a reminder or a post. Peers stop sending requests by themselves, when they see that the last node
 * is leaving.
 *
 * A stop, a drain and the removal of a capability have sequences of their own, and all follow three rules:
 * 1. Mark first. A capability closes before any of its processes is interrupted, so their callers are marked
 * (ending.h).
 * 2. Refuse the store last. Its callbacks may call until the last save.
 * 3. Answer while linked. A stopping node answers the claims and lists of its peers until its transport stops.
 *
 * The flags are relaxed, because work that is admitted just after the closing only prolongs the wait. Thread-safe. */
#ifndef ACTOR_RUNTIME_ROUTING_CLOSING_H
#define ACTOR_RUNTIME_ROUTING_CLOSING_H

#include <mesh/bytes.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/runtime.h"

static inline bool capability_is_closing(const struct capability *cap)
{
    return atomic_load_explicit(&cap->closing, memory_order_relaxed);
}

/* Sets whether a capability is closing; a supervised one never is. The flag refuses work only while runtime_is_leaving
 * is true, so that the fast paths need to test nothing else. */
void closing_set(struct capability *cap, bool closing);

/* Returns the error with which a closing capability refuses the calling thread's request, or MESH_OK. */
int closing_refusal(struct runtime *rt, const char *capability);

/* Whether the calling thread runs a handler of this node, or a task, completion or blocking function of one. */
bool closing_is_in_handler(const struct runtime *rt);

/* Whether a process's capability is closing, so that its timers must wait, and casts to its pid from outside a handler
 * are refused. False if the process owes a reply, because the reply may depend on those messages. */
bool closing_delays_timers(struct runtime *rt, uint64_t number);

/* Like closing_delays_timers, for the due work (such as reminders) of a process that need not be running. */
bool closing_delays_wakeup(struct runtime *rt, const struct class *class, mesh_bytes id);

/* The remaining work of all processes. A supervised process may never be idle, so only its queued messages count. */
struct closing_work {
    uint64_t queued;  /* messages in mailboxes; while this number falls, the node is making progress */
    uint64_t handled; /* messages handled since the node started */
    bool running;     /* a handler runs, or has run during the scan, or an idle process has a message or a fetch */
    bool suspended;   /* a handler waits for a call or a task */
    bool deferred;    /* a process owes a reply */
};

/* Scans all processes for remaining work. Also signals the idle processes that have pending fetches, so that they
 * notice a stop and end these fetches. */
struct closing_work closing_find_work(struct runtime *rt);

#endif
