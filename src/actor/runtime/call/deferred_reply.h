/* Deferred replies: calls whose handler has returned without replying.
 *
 * A handler may keep a call's mesh_from and reply later. Until then the call is on its process's list. A process with
 * such calls is not passivated, and if it ends they fail with MESH_ENOREPLY. A move or a reload waits for them up to a
 * deadline (deferred_wait.c, overdue.c).
 *
 * A reply may depend on a later request, so the mailbox is open while a move waits. But then new calls could keep the
 * list from ever emptying. So if one is deferred in the wait's first second, the mailbox closes for the next two
 * seconds.
 *
 * A call is *repeatable* if its handler has allowed that (mesh_allow_repeat), and otherwise *binding*. Only binding
 * calls delay a move or a reload. A repeatable one is *given back* when the state that has its mesh_from is discarded:
 * it gets a new ticket and returns to the front of the mailbox, from where it goes the way of any queued call.
 *
 * A caller that times out does not notify the process, so the process checks shortly after each deadline. Callers on
 * BEAM nodes have no deadline here; they remove the monitor under which they called.
 *
 * Any thread may reply, so the list has a lock, picked from a small array by the actor's address. The message records
 * which one, because the process may end before the reply. */
#ifndef ACTOR_RUNTIME_CALL_DEFERRED_REPLY_H
#define ACTOR_RUNTIME_CALL_DEFERRED_REPLY_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/module.h>
#include <mesh/term.h>

struct actor;
struct class;
struct message;
struct runtime;
struct worker;

enum { DEFERRED_REPLY_LOCKS = 64 };

#define DEFERRED_CHECK_NS UINT64_C(100000000) /* the minimum time between two checks for expired calls */

/* Why deferred calls leave their process: see attention.h. */
enum leaving_reason { LEAVING_NONE, LEAVING_TIMEOUT, LEAVING_CALLER_DOWN, LEAVING_MOVE, LEAVING_RELOAD, LEAVING_STOP };

/* How long a deferred call with an idempotency key stays open past its deadline, for retries. Tests lower it. */
extern uint32_t deferred_reply_key_ms;

/* Drops the message m after its handler returns or, if it is an unanswered call, adds it to the list. Owner only. */
void deferred_reply_on_return(struct runtime *rt, struct worker *w, struct actor *a, struct message *m);

/* Removes the call m from its process's list when its deferred reply is sent. w is the running worker or NULL. */
void deferred_reply_on_sent(struct runtime *rt, struct worker *w, struct message *m);

/* Makes the running call m repeatable, should its reply be deferred; NULL undoes that. The second function tells
 * whether it is. Owner only. */
void deferred_reply_allow_repeat(struct actor *a, struct message *m);
bool deferred_reply_may_repeat(const struct actor *a, struct message *m);

/* Notes that the running method gets a handle, and makes the process attentive (attention.h). Owner only. */
void deferred_reply_note_handle(struct actor *a);

/* Whether a handle of an attentive process may have stopped waiting since this was last asked: a deferred call has
 * ended, or a method has got a handle and has deferred no reply. The second function makes the next answer true. Owner
 * only. */
bool deferred_reply_take_ended(struct runtime *rt, struct actor *a);
void deferred_reply_keep_ended(struct runtime *rt, struct actor *a);

/* Whether the process has a binding call. Its owner may ask, or a thread that has locked its shard. */
bool deferred_reply_is_owed(struct runtime *rt, const struct actor *a);

/* Gives back all repeatable calls, oldest first. If the activation `ends`, a call by pid fails, and a peer's call
 * returns to that peer, so that it does not depend on this node while it waits. Owner only. */
void deferred_reply_give_back(struct runtime *rt, struct worker *w, struct actor *a, bool ends);

/* Gives back one deferred call of the process, unless it has ended. Owner only. */
void deferred_reply_give_back_one(struct runtime *rt, struct worker *w, struct actor *a, mesh_from call);

/* Fails the calls of an attentive process (attention.h) whose callers have gone for one reason, and returns that. Call
 * it until it returns LEAVING_NONE. It searches the list only if a deadline has passed or a caller has left. Owner
 * only.
 */
enum leaving_reason deferred_reply_end_departed(struct runtime *rt, struct worker *w, struct actor *a);

/* Records the reason, given by the message m, why all deferred calls are about to leave. Returns false for
 * LEAVING_NONE, or if the same reason was already recorded since the last call was added. If it returns true, m must be
 * put back and passed here again. Until then a call that is given back does not count as added, because a callback that
 * fails would otherwise be called forever. Owner only. */
bool deferred_reply_is_news(struct actor *a, const struct message *m, enum leaving_reason reason);

/* Notes that a caller has been interrupted, or a link is down, after that has become visible. Thread-safe. */
void deferred_reply_note_departure(struct runtime *rt);

/* Notes that the handler or task which made the call m was interrupted, and no longer waits. Runs on its worker. */
void deferred_reply_abandon(struct runtime *rt, struct message *m);

/* Delays a move or a reload (m is a MESSAGE_RELEASE or MESSAGE_RELOAD). m is kept, and resent when all binding calls
 * have ended or the mailbox must open or close. Returns false, leaving m with the caller, if there is nothing to wait
 * for. Owner only. */
bool deferred_reply_delay_release(struct runtime *rt, struct worker *w, struct actor *a, struct message *m);

/* Stops the move or reload request m from waiting for deferred replies, because it must wait for something else first.
 * Its next wait starts afresh. Returns until when the mailbox should stay closed, or 0. Owner only. */
uint64_t deferred_reply_end_wait(struct runtime *rt, struct actor *a, struct message *m);

/* Resends the messages that deferred_reply_delay_release kept. m is a MESSAGE_RETRY_RELEASE or NULL. Owner only. */
void deferred_reply_retry_releases(struct runtime *rt, struct worker *w, struct actor *a, const struct message *m);

/* Asks an idle process to reopen its mailbox, which it has closed in order to finish its deferred replies before a
 * move. Delivery of this request is not guaranteed. Thread-safe. */
void deferred_reply_reopen(struct runtime *rt, const struct class *class, mesh_bytes id);

/* Fails all deferred calls of a process with MESH_ENOREPLY. w: the running worker or NULL. Owner only. */
void deferred_reply_fail_all(struct runtime *rt, struct worker *w, struct actor *a);

/* Counts a discarded reply for each call that a remote caller still waits for, unless it can be given back. Owner
 * only. */
void deferred_reply_count_given_up(struct runtime *rt, struct actor *a);

/* Whether the bytes of a term contain the mesh_from of the call m; or that of any deferred call of a. Owner only. */
bool deferred_reply_is_in(const struct message *m, mesh_term term);
bool deferred_reply_is_any_in(struct runtime *rt, struct actor *a, mesh_term term);

/* These fail the deferred calls whose callers have given up, with MESH_ETIMEOUT. deferred_reply_expire checks deadlines
 * and monitors. If the process may run no more handlers (ACTOR_SUPERSEDED), it fails all binding calls with
 * MESH_ENOREPLY. m is its MESSAGE_EXPIRE_REPLIES. deferred_reply_on_demonitor checks only monitors, and leaves a long
 * list to the next timed check. Owner only. */
void deferred_reply_expire(struct runtime *rt, struct worker *w, struct actor *a, const struct message *m);
void deferred_reply_on_demonitor(struct runtime *rt, struct worker *w, struct actor *a);

/* ---- For deferred_wait.c. Owner only ---- */

/* Keeps the move or reload request m until no binding call is left. Returns false if there is none now. */
bool deferred_reply_keep_release(struct runtime *rt, struct actor *a, struct message *m);

/* Fails the binding calls with MESH_ENOREPLY. */
void deferred_reply_fail_binding(struct runtime *rt, struct worker *w, struct actor *a);

#endif
