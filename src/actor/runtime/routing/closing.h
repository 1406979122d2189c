/* Closing capabilities: how a leaving node finishes the work that no other node can take over.
 *
 * Ending the processes at once would fail the calls and casts of their handlers halfway. So a capability first
 * *closes*: it gets no new work, while its handlers may still call and cast. New work is a request from outside a
 * handler, a timer, a reminder or a post. Peers stop sending requests by themselves, when they see that the last node
 * is leaving.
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

/* Requires runtime_is_leaving, which is all that the fast paths test. Supervised processes never close. */
void closing_set(struct capability *cap, bool closing);

/* Returns the error for a request of the calling thread to a capability, or MESH_OK. */
int closing_refusal(struct runtime *rt, const char *capability);

/* Whether the timers of a process have to wait, and whether it refuses a cast by pid of the calling thread. Neither
 * holds for one that owes a reply, which may depend on them. */
bool closing_delays_timers(struct runtime *rt, uint64_t number);
bool closing_refuses_cast(struct runtime *rt, uint64_t number);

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
