/* Tickets: a call is answered once.
 *
 * A message carries one call after the other, as long as the runtime lives. Its ticket is a number that grows with each
 * of them and is odd while the call is open. What a handler answers with, a mesh_from, is the address of the message
 * and that number: a second answer, or one that comes years later, finds another number there.
 *
 * Whoever closes the ticket writes the answer and delivers it: a reply, a refusal, the end of the handler or of its
 * process, or what another node has answered. A caller that gives up at its deadline does not close the ticket: it
 * notes in the message that nobody waits. The delivery, which comes in any case, then ends the caller's share. */
#ifndef RUNTIME_TICKET_H
#define RUNTIME_TICKET_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/module.h>

#include "base/perturb.h"
#include "runtime/message.h"

struct block;
struct runtime;
struct worker;

/* RETURNED: the handler has returned without an answer, and its share of the message is the debt's (debts.h). */
enum { TICKET_OPEN = 1, TICKET_RETURNED = 2, TICKET_STEP = 4 };

/* Opens the ticket of a new message, before anybody else has it. */
static inline void ticket_open(struct message *m)
{
    uint64_t ticket = atomic_load_explicit(&m->ticket, memory_order_relaxed);
    atomic_store_explicit(&m->ticket, (ticket & ~(uint64_t)3) + TICKET_STEP + TICKET_OPEN, memory_order_relaxed);
}

/* The number that a mesh_from has while the call is open; else an even one. Acquire: pairs with ticket_close and
 * ticket_return. */
static inline uint64_t ticket_value(struct message *m)
{
    return atomic_load_explicit(&m->ticket, memory_order_acquire) & ~(uint64_t)TICKET_RETURNED;
}

static inline bool ticket_is_open(struct message *m)
{
    return (ticket_value(m) & TICKET_OPEN) != 0;
}

/* Closes the ticket if it still is this one, and open. Then the answer is the caller's to write. *owed: the handler has
 * returned before. Acquire: pairs with ticket_return, so that whoever sees RETURNED also sees the debt. */
static inline bool ticket_close(struct message *m, uint64_t ticket, bool *deferred)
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

/* Notes that the handler has returned while the ticket is open. False: the call is answered. Release: pairs with
 * ticket_close. */
static inline bool ticket_return(struct message *m, uint64_t ticket)
{
    return (ticket & TICKET_OPEN) != 0 &&
           atomic_compare_exchange_strong_explicit(&m->ticket, &ticket, ticket | TICKET_RETURNED, memory_order_acq_rel,
                                                   memory_order_relaxed);
}

/* Answers a call with a term, which is copied, or ends it without an answer: MESH_ENOREPLY. Any thread, in user code.
 * MESH_EREPLIED: it was answered before. MESH_ENOMEM: it is still open. */
int ticket_answer(mesh_from from, mesh_term term);
int ticket_drop(mesh_from from);

/* ticket_answer as it nearly always is: a handler gives 1 to MESSAGE_INLINE bytes to the call that it is handling.
 * MESH_EMOVED: it is not so, and nothing has happened. */
int ticket_answer_fast(mesh_from from, const uint8_t *data, size_t len);

/* The first from inside the runtime, for a call that may be over. w: the running worker or NULL. */
void ticket_answer_on(struct runtime *rt, struct worker *w, mesh_from from, mesh_term term);

/* Ends the call of a message with an error and, for a crash or a failed start, its reason. Nothing happens if it was
 * answered. w: the running worker or NULL. */
void ticket_fail(struct runtime *rt, struct worker *w, struct message *m, int error, mesh_term reason);

/* The same for a call whose ticket the caller has closed, and which is no debt. */
void ticket_refuse(struct runtime *rt, struct worker *w, struct message *m, int error);

/* The outcome of a message that elsewhere.take or abroad.ask has taken: the error, the reply or reason, and the process
 * that answered, if any: its number, and its node as result_place notes it (a count that is given away, or NULL). The
 * taker's share of the message ends here. value may be a view of anything. w: the running worker, entered, or NULL in
 * any other place. */
void ticket_end(struct runtime *rt, struct worker *w, struct message *m, int error, mesh_term value, uint64_t number,
                struct block *place);

/* The same for the usual reply, a short one to a handler or task on w, without a count of the note: that would be
 * written by every worker. False: it is not such a one, and nothing has happened. */
bool ticket_end_fast(struct runtime *rt, struct worker *w, struct message *m, mesh_term value, uint64_t number,
                     const struct block *place);

/* Hands a message whose answer is written to whoever waits for it. w: the running worker or NULL. */
void ticket_deliver(struct runtime *rt, struct worker *w, struct message *m);

#endif
