/* The transfers that one process owns, and the wait for them when the process has to end.
 *
 * A process with transfers is not passivated. A move or a stop interrupts those that are not sent yet, and gives the
 * others half of drain_ms. The calls to a non-durable process wait meanwhile, so its transfers get two seconds at most.
 *
 * A durable process sends fetches as long as it owes a reply, which may depend on them. In a move, its wait for
 * deferred replies comes first (deferred_reply.h). Its transfers then *hold*, that is delay, its release, and those
 * that are not streams get five times drain_ms. The process serves calls meanwhile, and waits for its deferred replies
 * again when those transfers have ended.
 *
 * All functions need ownership of the process. */
#ifndef ACTOR_FETCH_OWNED_H
#define ACTOR_FETCH_OWNED_H

#include "actor/fetch/transfer.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/process/relations.h"

struct owned_transfers {
    /* The transfers, by name. In a durable process, a cancelled transfer may have the same name as a current one. */
    struct hash_table by_name;
    struct list unsubmitted;    /* the transfers of a non-durable process that wait for their start_ns */
    struct transfer *unclaimed; /* the transfer to which the running handler may add headers, or NULL */
    uint32_t responses;         /* the number of responses that the process has yet to handle; under fetches->lock */
    uint64_t since_ns;          /* when by_name last ceased to be empty */
    uint64_t tick_ns;           /* when a timer sends the next tick (see owned_tick_next); 0 if no timer is set */
    bool has_tick;              /* a tick is at the front of the mailbox */
    bool handles_interruption;  /* the running handler has received the outcome FETCH_INTERRUPTED */
    /* When the first wait for the transfers of an ending process is over, normally after half of drain_ms. It is 0
     * while the process need not end. */
    uint64_t leave_ns;
    /* The release and shutdown messages that wait until the transfers have ended, linked by reply_next. */
    struct message *requests;

    /* The remaining fields are used while a durable process moves to another node. */
    bool is_moving;
    uint64_t held_ns;     /* when transfers first delayed the release of the process, or 0 */
    uint64_t held_before; /* only the transfers with a lower number than this delay the release */
    uint64_t closed_ns;   /* until this time the mailbox stays closed, to let the deferred replies finish */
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

/* Adds an unsubmitted transfer to the process, and begins its span. Takes over the caller's reference. */
void owned_add(struct actor *a, struct transfer *t);

/* owned_give_up takes a transfer away from an ending activation, and owned_adopt gives it to the next one. The
 * process's reference moves with the transfer. */
void owned_give_up(struct actor *a, struct transfer *t);
void owned_adopt(struct actor *a, struct transfer *t);

/* Interrupts a transfer, ends its span, and releases it. */
void owned_remove(struct actor *a, struct transfer *t);

/* These iterate over the process's transfers: owned_find over those with this name, and owned_next over all. Pass NULL
 * as `after` to begin. The result is NULL at the end. */
struct transfer *owned_find(const struct runtime *rt, const struct actor *a, mesh_bytes name,
                            const struct transfer *after);
struct transfer *owned_next(const struct actor *a, const struct transfer *after);

/* Returns the transfer that a MESSAGE_FETCH is about, or NULL. */
struct transfer *owned_find_subject(const struct actor *a, const struct message *m);

/* A *tick* is a MESSAGE_FETCH that refers to no transfer. owned_tick_next, which runs as user code, makes a tick the
 * process's next message, and may return MESH_ENOMEM. owned_tick_at sets a timer for a tick, unless an earlier timer is
 * set. */
int owned_tick_next(struct runtime *rt, struct actor *a);
void owned_tick_at(struct worker *w, struct actor *a, uint64_t at_ns);

/* Handles a tick: submits the transfers whose start time has come, and interrupts those for which an ending process can
 * wait no longer. */
void owned_on_tick(struct worker *w, struct actor *a);

/* Whether a durable process may claim an attempt, or must leave it to its next activation. */
bool owned_may_send(struct runtime *rt, struct actor *a);

/* Whether a process that has to end has already taken twice the time allowed for its transfers. */
bool owned_is_overdue(struct runtime *rt, const struct actor *a);

/* These implement the hooks delays_end and on_exit of struct fetch_hooks. */
bool owned_delays_end(struct coroutine *c, struct message *m);
void owned_on_exit(struct worker *w, struct actor *a);

#endif
