/* The internals that deferred_reply.c, which keeps a process's list of deferred replies, shares with
 * deferred_search.c. */
#ifndef ACTOR_RUNTIME_CALL_DEFERRED_LIST_H
#define ACTOR_RUNTIME_CALL_DEFERRED_LIST_H

#include "actor/runtime/call/deferred_reply.h"
#include "actor/runtime/runtime.h"

/* A process's bookkeeping for its deferred replies. Only its owner uses the fields, except for `releases`, `binding`
 * and `has_ended`, which are under the lock of the list. */
struct deferred_notes {
    struct message *releases; /* the move and reload requests that wait for the binding calls */
    mesh_from repeatable;     /* the running call, if its handler has allowed a repeat */
    /* The time of the valid MESSAGE_EXPIRE_REPLIES, which is also its `subject`; 0 if none is scheduled. */
    uint64_t check_ns;
    uint64_t due_ns;       /* no call expires before this time */
    uint32_t binding;      /* the number of binding calls */
    uint32_t departures;   /* runtime->departures at the last search for callers that have left */
    bool has_departure;    /* a caller may have left since that search, although runtime->departures has not changed */
    bool has_ended;        /* a call has left the list since deferred_reply_take_ended */
    bool has_loose_handle; /* since deferred_reply_take_ended, a method has got a handle but has deferred no reply */
    /* The message before which handle_leaving is run, until that message is handled; or NULL. */
    const struct message *occasion;
    enum leaving_reason told; /* the reason that handle_leaving has got since the process last deferred a reply */
};

static inline struct spin *deferred_reply_lock(struct runtime *rt, const struct actor *a)
{
    return &rt->deferred_replies[(uintptr_t)a / 64 % DEFERRED_REPLY_LOCKS];
}

/* ---- deferred_reply.c ---- */

/* Returns the process's notes, and allocates them on first use. */
struct deferred_notes *deferred_notes_of(struct actor *a);

/* Removes m from the list, under the caller's lock. If no binding call is left, returns the move and reload requests
 * that were waiting for that. The caller passes them to deferred_resend_releases after unlocking. */
struct message *deferred_reply_unlink(struct actor *a, struct message *m);

/* Sends the waiting move and reload requests (may be NULL) to their process again, or refuses them if it has ended. */
void deferred_resend_releases(struct runtime *rt, struct worker *w, const struct class *class, uint64_t number,
                              struct message *releases);

/* Fails a list of calls whose tickets are closed, and drops the list's references. */
void deferred_reply_refuse(struct runtime *rt, struct worker *w, struct message *calls, int error);

/* ---- deferred_search.c ---- */

/* Returns when a deferred call expires. This must be before its idempotency key does, or a retry would run it twice. */
uint64_t deferred_expiry_ns(const struct message *m);

/* Schedules a check for expired calls at at_ns, unless one is already scheduled for an earlier or slightly later time.
 * at_ns is UINT64_MAX if no call has a deadline. */
void deferred_schedule_check(struct worker *w, struct actor *a, uint64_t at_ns);

/* Whether the caller of a listed call was interrupted, or has lost its link. A call that has used its key stays, since
 * its caller may be back with a repeat. An open call holds its link until it has left the list, or its process has
 * stored its reply (ticket_write). Relaxed: runtime->departures orders the load. */
bool deferred_caller_is_down(struct message *m);

#endif
