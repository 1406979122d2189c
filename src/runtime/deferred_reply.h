/* Debts: calls whose handler has returned without answering them.
 *
 * A handler may keep the handle of a call (mesh_from) and have somebody answer later. Until then its process owes the
 * answer, and lists the call: while it owes one it is not passivated, nor does it leave for another node, and when it
 * ends, the call ends with MESH_ENOREPLY.
 *
 * Nobody tells the process of callers that give up, so it looks for them itself, a moment after the deadline of such a
 * call. Callers at BEAM nodes have no deadline here; they call under a monitor, and take that back.
 *
 * Any thread may answer, so the list is written under a lock: one of a few, chosen by the address of the process. A
 * message that is listed notes which one, since the process may end before it is answered. */
#ifndef RUNTIME_DEFERRED_REPLY_H
#define RUNTIME_DEFERRED_REPLY_H

#include <stdbool.h>
#include <stdint.h>

struct actor;
struct message;
struct runtime;
struct worker;

enum { DEFERRED_REPLY_LOCKS = 64 };

/* The handler of m has returned, and its share of m ends: the process of a owes the answer from here on, if m is an
 * open call. Run right. */
void deferred_reply_on_return(struct runtime *rt, struct worker *w, struct actor *a, struct message *m);

/* The answer to m, which some process owed, is about to be delivered. w: the running worker or NULL. */
void deferred_reply_on_sent(struct runtime *rt, struct worker *w, struct message *m);

/* Keeps the request of a release (MESSAGE_RELEASE) until the process owes nothing; it then comes again. False: it owes
 * nothing now, and the request is still the caller's. Run right. */
bool deferred_reply_delay_release(struct runtime *rt, struct actor *a, struct message *leaving);

/* Ends every call that a process owes an answer: MESH_ENOREPLY. w: the running worker or NULL. Run right. */
void deferred_reply_fail_all(struct runtime *rt, struct worker *w, struct actor *a);

/* Ends those that nobody waits for any more (MESH_ETIMEOUT): those whose deadline has passed, or with MESH_ENOREPLY all
 * of a superseded process; and those that were made under a monitor that is gone, of the process `from` and the
 * reference ref. Run right. */
void deferred_reply_expire(struct runtime *rt, struct worker *w, struct actor *a);
void deferred_reply_on_demonitor(struct runtime *rt, struct worker *w, struct actor *a, uint64_t from, uint64_t ref);

#endif
