/* Completion queues (mesh_queue): outcomes of asynchronous calls, signalled on a file descriptor.
 *
 * The user and every call in flight hold a reference, so a queue may be destroyed at any time. */
#ifndef ACTOR_RUNTIME_CALL_QUEUE_H
#define ACTOR_RUNTIME_CALL_QUEUE_H

#include <stdbool.h>

#include <mesh/call.h>

struct mesh_typed_method_;
struct runtime;

/* The most calls per queue whose completions have not been taken (see queue_waiting). Tests lower it. */
extern uint32_t queue_waiting_max;

/* Creates a queue. Fails with MESH_ESYSTEM if no descriptor is available. */
int queue_create(struct runtime *rt, struct mesh_queue **queue);

/* Closes the descriptor, and discards all present and future completions. */
void queue_destroy(struct mesh_queue *queue);

int queue_fd(const struct mesh_queue *queue);

/* Returns the number of calls whose completion has not been taken. Thread-safe. */
size_t queue_waiting(struct mesh_queue *queue);

/* Takes the oldest completion, or returns false if there is none. The caller must release its result. Thread-safe. */
bool queue_take(struct mesh_queue *queue, mesh_completion *completion);

/* Makes a call that completes on the queue. Fails like call_async, with MESH_EBUSY at queue_waiting_max, or with
 * MESH_EINVAL for another node's queue. If there is no memory for a reply of more than 64 bytes, the call completes
 * with MESH_ENOREPLY. method: that of mesh_invoke_queued, or NULL; the completion's message keeps it. */
int queue_call(struct runtime *rt, const mesh_request *request, struct mesh_queue *queue, void *tag,
               const struct mesh_typed_method_ *method);

#endif
