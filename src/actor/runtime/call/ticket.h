/* Tickets, which ensure that a call is answered exactly once.
 *
 * A message is reused for many calls. Its ticket is a number that grows with each call, and is odd while the call is
 * open. A mesh_from is the message's address plus that number, so a second or stale reply finds a different number and
 * is rejected.
 *
 * The thread that closes the ticket writes and delivers the outcome: a reply, an error, or a peer's answer. A caller
 * that times out does not close it, but only marks that it is gone. The delivery then drops that caller's reference. */
#ifndef ACTOR_RUNTIME_CALL_TICKET_H
#define ACTOR_RUNTIME_CALL_TICKET_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/module.h>

#include "actor/runtime/message/message.h"
#include "base/util/threads/perturb.h"

struct block;
struct runtime;
struct worker;

/* The flag bits of a ticket, and its increment per call. TICKET_RETURNED means that the handler has returned without
 * replying. Its reference to the message then belongs to the list of deferred replies (deferred_reply.h). */
enum { TICKET_OPEN = 1, TICKET_RETURNED = 2, TICKET_STEP = 4 };

/* Opens the ticket of a message that no other thread can see yet. */
static ON_PATH void ticket_open(struct message *m)
{
    uint64_t ticket = atomic_load_explicit(&m->ticket, memory_order_relaxed);
    atomic_store_explicit(&m->ticket, (ticket & ~(uint64_t)3) + TICKET_STEP + TICKET_OPEN, memory_order_relaxed);
}

/* Returns the ticket's number, as stored in a mesh_from. It is odd while the call is open. The acquire pairs with
 * ticket_close and ticket_return. */
static ON_PATH uint64_t ticket_value(struct message *m)
{
    return atomic_load_explicit(&m->ticket, memory_order_acquire) & ~(uint64_t)TICKET_RETURNED;
}

static ON_PATH bool ticket_is_open(struct message *m)
{
    return (ticket_value(m) & TICKET_OPEN) != 0;
}

/* Whether the call of a mesh_from, which may be stale or zeroed, is open. */
static inline bool ticket_is_waiting(mesh_from from)
{
    return from.call != NULL && ticket_value(from.call) == from.ticket;
}

/* Closes the ticket if it is open and has this number; the caller must then write the reply. Sets *deferred if the
 * handler has returned. The acquire pairs with ticket_return, so the call's list entry is then visible. */
static ON_PATH bool ticket_close(struct message *m, uint64_t ticket, bool *deferred)
{
    uint64_t now = atomic_load_explicit(&m->ticket, memory_order_relaxed);
    perturb();
    do {
        if ((now & ~(uint64_t)TICKET_RETURNED) != ticket || (now & TICKET_OPEN) == 0)
            return false;
    } while (!atomic_compare_exchange_weak_explicit(&m->ticket, &now, now & ~(uint64_t)3, memory_order_acq_rel,
                                                    memory_order_relaxed));
    *deferred = (now & TICKET_RETURNED) != 0;
    return true;
}

/* Marks the reply as deferred, or returns false if the call is already answered. Release: pairs with ticket_close. */
static inline bool ticket_return(struct message *m, uint64_t ticket)
{
    return (ticket & TICKET_OPEN) != 0 &&
           atomic_compare_exchange_strong_explicit(&m->ticket, &ticket, ticket | TICKET_RETURNED, memory_order_acq_rel,
                                                   memory_order_relaxed);
}

/* ticket_answer replies with a copy of a term, and ticket_drop fails the call with MESH_ENOREPLY. Both run in user code
 * on any thread, and return MESH_EREPLIED if the call was already answered. After MESH_ENOMEM, it is still open. */
int ticket_answer(mesh_from from, mesh_term term);

/* Like ticket_answer, but may take over the memory of `holder`, as payload_take does. */
int ticket_answer_from(mesh_from from, mesh_term term, mesh_buf *holder);

/* Like ticket_answer, for an error reply with an HTTP status (base/json/annotation.h). Ignores an answered call. */
void ticket_answer_with_status(mesh_from from, mesh_term refusal);
bool ticket_wants_status(const struct message *m);

/* Whether a refusal with this HTTP status asks its caller to try again later. The reply of most callers lacks the
 * status, so ticket_answer_with_status and ticket_answer_on record this in message.is_temporary. */
static inline bool ticket_is_temporary(int status)
{
    return status == 429 || status == 503;
}

int ticket_drop(mesh_from from);

/* The fast path of ticket_answer, for a handler that answers its current call with 1 to MESSAGE_INLINE bytes. In any
 * other case it does nothing, and returns MESH_EMOVED. */
int ticket_answer_fast(mesh_from from, const uint8_t *data, size_t len);

/* Like ticket_answer, from inside the runtime. An answered call is ignored. w is the running worker or NULL. */
void ticket_answer_on(struct runtime *rt, struct worker *w, mesh_from from, mesh_term term);

/* Fails a call unless it is answered. The caller gets the reason only with MESH_ECRASHED, MESH_EINIT, MESH_ECYCLE,
 * MESH_EBUSY and MESH_EBACKOFF. w is the running worker or NULL. */
void ticket_fail(struct runtime *rt, struct worker *w, struct message *m, int error, mesh_term reason);

/* Delivers `error` without a value. The ticket must already be closed, and m in no list of deferred replies. */
void ticket_refuse(struct runtime *rt, struct worker *w, struct message *m, int error);

/* Completes a message that was handed to the cluster (routing.take) or to another node (remote.call), and drops that
 * layer's reference. `value` is the reply or the reason, and is borrowed. `number` and `place` (from
 * result_encode_node; consumed, or NULL) form the replier's pid. w: the running worker (after worker_enter) or NULL. */
void ticket_end(struct runtime *rt, struct worker *w, struct message *m, int error, mesh_term value, uint64_t number,
                struct block *place);

/* The fast path of ticket_end, for a reply to a coroutine on w. It copies `place` instead of taking a reference,
 * because all workers would contend for the count. Returns false, without effect, if it does not apply. */
bool ticket_end_fast(struct runtime *rt, struct worker *w, struct message *m, mesh_term value, uint64_t number,
                     const struct block *place);

/* Delivers a written reply to the caller. w: the running worker or NULL. */
void ticket_deliver(struct runtime *rt, struct worker *w, struct message *m);

#endif
