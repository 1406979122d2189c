/* What a call has brought: its value, and the process that answered.
 *
 * A result is a view of the message that carried the call, and has the caller's share of it. A handler or a task need
 * not release it: what it has left is released when it returns. The result of a thread is that thread's to release.
 *
 * A process of another node that has answered is noted in the message by its number and a note of its node. */
#ifndef RUNTIME_RESULT_H
#define RUNTIME_RESULT_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/call.h>

struct block;
struct coroutine;
struct message;
struct runtime;
struct worker;

/* Makes a result of an answered message. The fault fields of a result are left as they are. */
void result_read(struct runtime *rt, struct message *m, mesh_result *result);

/* The result of a call that has none: nil, of no process. */
void result_clear(mesh_result *result);

/* Has m released when the handler on c returns. Its worker, in the runtime. */
void result_track(struct coroutine *c, struct message *m);

/* Releases what the handler on c has left. */
void result_release_tracked(struct worker *w, struct coroutine *c);

/* mesh_result_release: in user code of any thread. */
void result_release(mesh_result *result);

/* A counted note of a node, for ticket_end. NULL: no memory. */
struct block *result_encode_node(mesh_bytes node, uint32_t creation);

/* Gives m a count of such a note, in the place of its init_arg. */
void result_set_node(struct message *m, struct block *place);

/* The pid of a number on the node of a note, by the bytes of that. */
void result_pid_at(mesh_bytes place, uint64_t number, mesh_pid *pid);

/* The process that answered m, whose init_arg is such a note. */
void result_remote_pid(const struct message *m, mesh_pid *pid);

/* Whether the outcome that result_read has read is not that of another node. */
bool result_is_local(const mesh_result *result);

#endif
