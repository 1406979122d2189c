/* The transfers that one process owns, and the wait for them when it has to end.
 *
 * A process with transfers is not passivated. A move or a stop interrupts those that are not sent yet, and gives the
 * others half of drain_ms. The calls to a process that is not durable wait meanwhile, so it gets two seconds at most.
 *
 * A durable process sends fetches as long as it owes a reply, which may depend on them. In a move, its wait for
 * deferred replies comes first (deferred_reply.h). Its transfers then *hold* the release, and those that are no streams
 * get five times drain_ms. It serves calls meanwhile, and waits for their replies anew when those transfers have ended.
 *
 * All functions need ownership of the process. */
#ifndef ACTOR_FETCH_OWNED_H
#define ACTOR_FETCH_OWNED_H

#include "actor/fetch/transfer.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/process/relations.h"

struct owned_transfers {
    struct hash_table by_name;  /* in a durable process, a cancelled transfer may have the name of another */
    struct list unsubmitted;    /* of a process that is not durable */
    struct transfer *unclaimed; /* to which the running handler may add headers; or NULL */
    uint32_t responses;         /* that it has yet to handle; under fetches->lock */
    uint64_t since_ns;          /* when by_name last ceased to be empty */
    uint64_t tick_ns;           /* when a timer sends the next tick; 0: none does */
    bool has_tick;              /* a tick is at the front of the mailbox */
    bool handles_interruption;  /* the running handler has the outcome FETCH_INTERRUPTED */
    uint64_t leave_ns;          /* the end of its first half of drain_ms; 0: the process need not end */
    struct message *requests;   /* the requests to end that wait for its transfers; linked by reply_next */

    /* Of a durable process that moves. */
    bool is_moving;
    uint64_t held_ns;     /* when its transfers first held the release; or 0 */
    uint64_t held_before; /* the transfers with a lower number hold it */
    uint64_t closed_ns;   /* until then its mailbox stays closed for deferred replies */
};

/* Returns NULL if the activation has never had a transfer. */
static inline struct owned_transfers *owned_of(const struct actor *a)
{
    return a->relations != NULL ? a->relations->transfers : NULL;
}

static inline bool owned_is_leaving(const struct actor *a)
{
    return owned_of(a) != NULL && owned_of(a)->leave_ns != 0;
}

/* Takes the caller's reference to a transfer that is not submitted, and begins its span. */
void owned_add(struct actor *a, struct transfer *t);

/* Pass a transfer with its reference from an activation that is ending, and to the next one. */
void owned_give_up(struct actor *a, struct transfer *t);
void owned_adopt(struct actor *a, struct transfer *t);

/* Interrupts a transfer, ends its span, and releases it. */
void owned_remove(struct actor *a, struct transfer *t);

/* Return the next transfer with this name, or of any name. `after` is NULL at the beginning, and so is the result at
 * the end. */
struct transfer *owned_find(const struct runtime *rt, const struct actor *a, mesh_bytes name,
                            const struct transfer *after);
struct transfer *owned_next(const struct actor *a, const struct transfer *after);

/* Returns the transfer that a MESSAGE_FETCH is about, or NULL. */
struct transfer *owned_find_subject(const struct actor *a, const struct message *m);

/* A *tick* is a MESSAGE_FETCH about no transfer. The first function makes one the process's next message, in user code,
 * and may return MESH_ENOMEM. The second sets a timer, unless an earlier one is set. */
int owned_tick_next(struct runtime *rt, struct actor *a);
void owned_tick_at(struct worker *w, struct actor *a, uint64_t at_ns);

/* Handles a tick: submits the transfers whose time has come, or interrupts all at the end of a wait. */
void owned_on_tick(struct worker *w, struct actor *a);

/* Whether a durable process may claim an attempt, or must leave it to its next activation. */
bool owned_may_send(struct runtime *rt, struct actor *a);

/* Whether a process that has to end has exceeded twice its wait. */
bool owned_is_overdue(struct runtime *rt, const struct actor *a);

/* For the members of struct fetch_hooks. */
bool owned_delays_end(struct coroutine *c, struct message *m);
void owned_on_exit(struct worker *w, struct actor *a);

#endif
