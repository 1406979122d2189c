/* Call results (mesh_result): the reply, and the pid of the process that sent it.
 *
 * A result is a view of the call's message, and holds the caller's reference to it. The results of a handler or task
 * are released automatically when it returns; a plain thread must release its own. For a remote process, the message
 * stores the pid's number and an encoding of its node. */
#ifndef ACTOR_RUNTIME_CALL_RESULT_H
#define ACTOR_RUNTIME_CALL_RESULT_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/call.h>

struct block;
struct class;
struct coroutine;
struct message;
struct runtime;
struct worker;

/* Fills a result from an answered message, except for its fault fields. */
void result_read(struct runtime *rt, struct message *m, mesh_result *result);

/* Sets a result to nil, with no pid. */
void result_clear(mesh_result *result);

/* Returns size aligned bytes that last as long as an answered call's result, or NULL. result->value is moved. */
uint8_t *result_extend(mesh_result *result, size_t size);

/* Schedules m for release when the handler on c returns. On its worker, inside the runtime. */
void result_track(struct coroutine *c, struct message *m);

/* Releases the remaining results of the handler on c, and its scratch. */
void result_release_tracked(struct worker *w, struct coroutine *c);

/* result_hold passes the result in m to a plain thread; class, the callee's, may be NULL. A node that checks its
 * handlers counts such results until their release, and result_check_released reports the leaks after a stop. */
void result_hold(struct runtime *rt, struct message *m, const struct class *class);
void result_check_released(struct runtime *rt);

/* Implements mesh_result_release, in user code on any thread. */
void result_release(mesh_result *result);

/* Encodes a node into a new block, for ticket_end. NULL: no memory. */
struct block *result_encode_node(mesh_bytes node, uint32_t creation);

/* Stores an encoded node in m->init_arg, and consumes the caller's reference to it. */
void result_set_node(struct message *m, struct block *place);

/* Builds a pid from an encoded node and a number. */
void result_pid_at(mesh_bytes place, uint64_t number, mesh_pid *pid);

/* Builds the pid of the remote process that answered m. */
void result_remote_pid(const struct message *m, mesh_pid *pid);

/* Whether a result from result_read was produced on this node. */
bool result_is_local(const mesh_result *result);

#endif
