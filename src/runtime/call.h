/* Calls and casts of the program, from any place; and calls to servers. Asynchronous ones: call_async.h. */
#ifndef RUNTIME_CALL_H
#define RUNTIME_CALL_H

#include <stdint.h>

#include <mesh/call.h>
#include <mesh/trace.h>

struct runtime;
struct worker;

/* A process that is called as a server: by pid, or by a name that is registered on another node. */
struct call_server {
    uint64_t number;     /* of a process of this node; 0: abroad */
    const mesh_pid *pid; /* NULL: by name */
    mesh_bytes name, node;
    mesh_term message;
    const mesh_trace *trace; /* of a cast; NULL: none */
};

/* mesh_call, with checked arguments: in user code of any place. In a handler or a task it suspends, in any other thread
 * it blocks. Errors of mesh_call, and MESH_EMOVED: the shard is not held. The result is set in every case. */
int call_run(struct runtime *rt, const mesh_request *request, mesh_result *result);

/* The same for mesh_call alone, in which it stands as a whole. */
int call_run_inline(struct runtime *rt, const mesh_request *request, mesh_result *result);

/* The same, but it only starts a process, under a permit (struct route), and links it to a process of this node
 * (parent; 0: none): the result has its pid. */
int call_start(struct runtime *rt, const mesh_request *request, uint64_t permit, uint64_t parent, mesh_result *result);

/* Ends the process of an id, and all that is kept of it (of a durable one but what mesh_forget leaves), also if it
 * cannot be read: the next message begins with init. What is asleep is not started. Errors as above; MESH_EMOVED:
 * another node is to be asked, maybe later; MESH_ENOTSAVED: it has changed meanwhile; MESH_EINVAL: its module keeps
 * nothing. */
int call_forget(struct runtime *rt, const mesh_request *request);

/* The same to a server. timeout_ms: as in a request. */
int call_server_run(struct runtime *rt, const struct call_server *to, uint32_t timeout_ms, mesh_result *result);

/* mesh_cast, likewise, and the same to a server. Nothing waits. */
int call_cast(struct runtime *rt, const mesh_request *request);
int call_server_cast(struct runtime *rt, const struct call_server *to);

/* A cast from inside the runtime: w is the running worker, entered, or NULL. */
int call_cast_on(struct runtime *rt, struct worker *w, const mesh_request *request);

/* The same in a trace, which may be NULL. */
int call_cast_traced(struct runtime *rt, struct worker *w, const mesh_request *request, const mesh_trace *trace);

#endif
