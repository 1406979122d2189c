/* Deferred replies: calls whose handler has returned without replying.
 *
 * A handler may keep a call's mesh_from and reply later. Until then the call is on its process's list. A process with
 * such calls is not passivated, and if it ends they fail with MESH_ENOREPLY. A move or a reload waits for them until
 * the process is overdue (overdue.h).
 *
 * A reply may depend on a later request, so the mailbox is open while a move waits. But then new calls could keep the
 * list from ever emptying. So if a call is deferred in the first second, the mailbox closes for two seconds.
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

struct actor;
struct class;
struct message;
struct runtime;
struct worker;

enum { DEFERRED_REPLY_LOCKS = 64 };

/* How long a call with an idempotency key outlives its deadline, since retries need its reply. Tests lower it. */
extern uint32_t deferred_reply_key_ms;

/* Consumes the handler's reference to m after it has returned, and lists m if it is an open call. Owner only. */
void deferred_reply_on_return(struct runtime *rt, struct worker *w, struct actor *a, struct message *m);

/* Unlists m when its deferred reply is delivered. w: the running worker or NULL. */
void deferred_reply_on_sent(struct runtime *rt, struct worker *w, struct message *m);

/* Keeps a MESSAGE_RELEASE or MESSAGE_RELOAD until the process has no deferred replies or the wait enters its next
 * phase, then sends it again. Returns false, and leaves m with the caller, if it has none now. Owner only. */
bool deferred_reply_delay_release(struct runtime *rt, struct worker *w, struct actor *a, struct message *m);

/* Resets the wait of a release or reload that must now wait for something else, so that it later starts afresh. Returns
 * the time until which its present phase keeps the mailbox closed, or 0. Owner only. */
uint64_t deferred_reply_end_wait(const struct runtime *rt, const struct actor *a, struct message *m);

/* Resends what deferred_reply_delay_release kept. m: the MESSAGE_RETRY_RELEASE that asks, or NULL. Owner only. */
void deferred_reply_retry_releases(struct runtime *rt, struct worker *w, struct actor *a, const struct message *m);

/* Asks an idle process whose mailbox is closed for the sake of its deferred replies to reopen it. The request may get
 * lost. Thread-safe. */
void deferred_reply_reopen(struct runtime *rt, const struct class *class, mesh_bytes id);

/* Fails all deferred calls of a process with MESH_ENOREPLY. w: the running worker or NULL. Owner only. */
void deferred_reply_fail_all(struct runtime *rt, struct worker *w, struct actor *a);

/* Counts the deferred calls for which other nodes still wait as discarded. Owner only. */
void deferred_reply_count_given_up(struct runtime *rt, struct actor *a);

/* Both fail abandoned calls with MESH_ETIMEOUT. deferred_reply_expire fails those past their deadline, or all (with
 * MESH_ENOREPLY) if the process is superseded. deferred_reply_on_demonitor fails those whose monitor was removed, but
 * leaves a long list to the next check. Owner only. */
void deferred_reply_expire(struct runtime *rt, struct worker *w, struct actor *a);
void deferred_reply_on_demonitor(struct runtime *rt, struct worker *w, struct actor *a);

#endif
