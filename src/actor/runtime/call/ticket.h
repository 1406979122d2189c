/* Tickets, which ensure that a call is answered exactly once.
 *
 * A message is reused for many calls. Its ticket grows with each, and is odd while the call is open. A mesh_from is the
 * message's address plus that number, so a second or stale reply finds a different number and is rejected.
 *
 * The thread that closes the ticket writes and delivers the outcome: a reply, an error, or a peer's answer. A caller
 * that times out does not close it, but only marks that it is gone. The delivery then drops its reference. */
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

/* TICKET_RETURNED: the reply is deferred, and the list of deferred_reply.h has the handler's reference. */
enum { TICKET_OPEN = 1, TICKET_RETURNED = 2, TICKET_STEP = 4 };

/* Opens the ticket of a message that no other thread can see yet. */
static inline void ticket_open(struct message *m)
{
    uint64_t ticket = atomic_load_explicit(&m->ticket, memory_order_relaxed);
    atomic_store_explicit(&m->ticket, (ticket & ~(uint64_t)3) + TICKET_STEP + TICKET_OPEN, memory_order_relaxed);
}

/* Returns the number for a mesh_from, which is even unless the call is open. Acquire: pairs with ticket_close and
 * ticket_return. */
static inline uint64_t ticket_value(struct message *m)
{
    return atomic_load_explicit(&m->ticket, memory_order_acquire) & ~(uint64_t)TICKET_RETURNED;
}

static inline bool ticket_is_open(struct message *m)
{
    return (ticket_value(m) & TICKET_OPEN) != 0;
}

/* Closes the ticket if it is open and has this number; the caller must then write the reply. *deferred: the handler has
 * returned. Acquire: pairs with ticket_return, so that TICKET_RETURNED implies that the list entry is visible. */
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

/* Marks the reply as deferred. False: the call is already answered. Release: pairs with ticket_close. */
static inline bool ticket_return(struct message *m, uint64_t ticket)
{
    return (ticket & TICKET_OPEN) != 0 &&
           atomic_compare_exchange_strong_explicit(&m->ticket, &ticket, ticket | TICKET_RETURNED, memory_order_acq_rel,
                                                   memory_order_relaxed);
}

/* ticket_answer replies with a copy of a term, and ticket_drop fails the call with MESH_ENOREPLY. In user code on any
 * thread. MESH_EREPLIED: the call was already answered. MESH_ENOMEM: it is still open. */
int ticket_answer(mesh_from from, mesh_term term);

/* Like ticket_answer, for a process's annotated refusal (base/json/annotation.h). A closed call is ignored. */
void ticket_answer_with_status(mesh_from from, mesh_term refusal);
bool ticket_wants_status(const struct message *m);
int ticket_drop(mesh_from from);

/* The fast path of ticket_answer: a handler replies to its current call with 1 to MESSAGE_INLINE bytes. Returns
 * MESH_EMOVED, without effect, if it does not apply. */
int ticket_answer_fast(mesh_from from, const uint8_t *data, size_t len);

/* Like ticket_answer, from inside the runtime. The call may have ended. w: the running worker or NULL. */
void ticket_answer_on(struct runtime *rt, struct worker *w, mesh_from from, mesh_term term);

/* Fails a call unless it is answered. Crashes, failed starts and cycles keep the reason. w: the running worker or
 * NULL. */
void ticket_fail(struct runtime *rt, struct worker *w, struct message *m, int error, mesh_term reason);

/* Ends, with no value, a call whose ticket the caller has closed, and which is on no list of deferred replies. */
void ticket_refuse(struct runtime *rt, struct worker *w, struct message *m, int error);

/* Completes a message that routing.take or remote.call has taken, and drops the taker's reference. value, the reply or
 * reason, is borrowed. number and place (from result_encode_node; consumed, or NULL) identify the process that replied.
 * w: the running worker, entered, or NULL. */
void ticket_end(struct runtime *rt, struct worker *w, struct message *m, int error, mesh_term value, uint64_t number,
                struct block *place);

/* The fast path of ticket_end, for a short reply to a coroutine on w. It copies place, because all workers would
 * contend for its reference count. Returns false, without effect, if it does not apply. */
bool ticket_end_fast(struct runtime *rt, struct worker *w, struct message *m, mesh_term value, uint64_t number,
                     const struct block *place);

/* Delivers a written reply to the caller. w: the running worker or NULL. */
void ticket_deliver(struct runtime *rt, struct worker *w, struct message *m);

#endif
