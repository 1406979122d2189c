/* Fan-out: sends one info (a plain message, for handle_info) to many local processes.
 *
 * The term is copied at most once. Each mailbox gets a *short message*: only the first cache line of a struct message,
 * of the kind MESSAGE_SHORT. It becomes a whole message when it leaves the mailbox (actor_next). */
#ifndef ACTOR_RUNTIME_MESSAGE_FANOUT_H
#define ACTOR_RUNTIME_MESSAGE_FANOUT_H

#include <stdint.h>

#include <mesh/term.h>

struct message;
struct runtime;
struct worker;

enum { FANOUT_SAMPLES = 16 };

/* Decides whether a fan-out to these processes may start. Returns MESH_EBUSY if most of FANOUT_SAMPLES sampled
 * receivers would soon lose messages (backlog.h). A few slow ones thus cannot stop it for the others. Thread-safe. */
int fanout_admit(struct runtime *rt, const uint64_t *to, uint32_t count);

/* Sends an accepted message (backlog.h) to the processes with these numbers, and skips ended ones. w: the running
 * worker, after worker_enter, or NULL. After MESH_ENOMEM, some processes may have received the message. */
int fanout_push(struct runtime *rt, struct worker *w, const uint64_t *to, uint32_t count, mesh_term message);

/* Like fanout_push, for user code on any thread. Sends in batches, so the watchdog can move the worker in between. */
int fanout_send(struct runtime *rt, const uint64_t *to, uint32_t count, mesh_term message);

/* Consumes a short message, and returns the info that it stands for. Without memory it counts a drop and returns NULL.
 * w: the running worker or NULL. */
struct message *fanout_expand(struct worker *w, struct message *entry);

/* Returns the term of a short message. */
mesh_term fanout_term(const struct message *entry);

#endif
