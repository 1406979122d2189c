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

/* Fills a result from an answered message. It leaves fault_at and fault_in_init_arg unchanged. */
void result_read(struct runtime *rt, struct message *m, mesh_result *result);

/* Sets a result to nil, with no pid. */
void result_clear(mesh_result *result);

/* Allocates `size` aligned bytes that are freed with the result, or returns NULL. result->value gets a new address. */
uint8_t *result_extend(mesh_result *result, size_t size);

/* Replaces a result's value, if it is a frame, with its term. Errors: MESH_ENOMEM, which leaves the value nil. */
int result_make_term(mesh_result *result);

/* Records the result m, to release it when c's handler returns. Call it on c's worker, inside the runtime. */
void result_track(struct coroutine *c, struct message *m);

/* Releases the results that the handler on c has not released itself, and frees its scratch memory. */
void result_release_tracked(struct worker *w, struct coroutine *c);

/* Returns c's unreleased results, linked by list_next, which any thread may then drop. Call it like result_track. */
struct message *result_take_tracked(struct coroutine *c);

/* Whether an address is in the memory of one of these results, which list_next links. */
bool result_list_contains(const struct message *results, const void *address);

/* result_hold records that a plain thread now holds the result in m; `class` is the callee's, or NULL. With the option
 * guard_states, such results are counted until released, and result_check_released reports leaks after a stop. */
void result_hold(struct runtime *rt, struct message *m, const struct class *class);
void result_check_released(struct runtime *rt);

/* Implements mesh_result_release, in user code on any thread. */
void result_release(mesh_result *result);

/* Like result_release, for a result that the program has never seen, and so cannot point to. */
void result_discard(mesh_result *result);

/* Encodes a node's name and `creation` (its incarnation) into a new block for ticket_end; NULL if out of memory. */
struct block *result_encode_node(mesh_bytes node, uint32_t creation);

/* Stores `place`, the encoded node of the process that replied, in m->init_arg. Consumes the caller's reference. */
void result_set_node(struct message *m, struct block *place);

/* Builds a pid from an encoded node and a number. */
void result_pid_at(mesh_bytes place, uint64_t number, mesh_pid *pid);

/* Builds the pid of the remote process that answered m. */
void result_remote_pid(const struct message *m, mesh_pid *pid);

/* Returns the message behind a result: the one that it holds, or else that of the running completion callback, which
 * only borrows its result. NULL if there is neither. Call it in user code. */
const struct message *result_message(const mesh_result *result);

#endif
