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
 * The flags are relaxed, because work that slips in only prolongs the wait. All functions are thread-safe. */
#ifndef ACTOR_RUNTIME_ROUTING_CLOSING_H
#define ACTOR_RUNTIME_ROUTING_CLOSING_H

#include "actor/runtime/actor.h"
#include "actor/runtime/runtime.h"

static inline bool capability_is_closing(const struct capability *cap)
{
    return atomic_load_explicit(&cap->closing, memory_order_relaxed);
}

/* It refuses work only while runtime_is_leaving, which is all that the fast paths test. Supervised processes never
 * close. */
void closing_set(struct capability *cap, bool closing);

/* Returns the error for a request of the calling thread to a capability, or MESH_OK. */
int closing_refusal(struct runtime *rt, const char *capability);

/* Whether the calling thread runs a handler of this node, or a task, completion or blocking function of one. */
bool closing_is_in_handler(const struct runtime *rt);

/* Whether the timers of a process have to wait, and it refuses casts by pid from outside a handler. That does not hold
 * for one that owes a reply, which may depend on them. */
bool closing_delays_timers(struct runtime *rt, uint64_t number);

/* Whether the due work of a process, which need not be running, has to wait. The same exception applies. */
bool closing_delays_wakeup(struct runtime *rt, const struct class *class, mesh_bytes id);

/* The work of all processes. Of a supervised one, which may never rest, only the queued messages count. */
struct closing_work {
    uint64_t queued;  /* messages; while they become fewer, the work is not endless */
    uint64_t handled; /* messages, since the start of the node */
    bool running;     /* a handler runs, or has run during the scan, or an idle process has a message or a fetch */
    bool suspended;   /* a handler waits for a call or a task */
    bool deferred;    /* a process owes a reply */
};

/* Visits every process. In a stop, those with fetches begin to end them. */
struct closing_work closing_find_work(struct runtime *rt);

#endif
