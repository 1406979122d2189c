/* Exported functions: C functions that other nodes may call by rpc (mesh_export in mesh/cluster.h).
 *
 * Each call runs in its own task, so the function may call and wait like a handler. It replies through a mesh_from,
 * before or after it returns. An entry lasts until the node stops, so calls in flight never lose it. Callers of an
 * unexported name get undef. Its entry is reused once the table has CALLABLES_MAX entries. Thread-safe. */
#ifndef NODE_CORE_CALLS_CALLABLES_H
#define NODE_CORE_CALLS_CALLABLES_H

#include <mesh/cluster.h>

#include "net/otp/spawn.h"

enum { CALLABLES_MAX = 4096, CALLABLES_OPEN_MAX = 65536 };

struct callables;
struct rights;
struct runtime;

/* Creates an empty table of exported functions. `rt` must be the runtime of a mesh_node. */
struct callables *callables_create(struct runtime *rt);

/* Returns the table of callable functions. Higher layers add theirs to it; each must be safe on any thread. */
struct spawn_table *callables_table(struct callables *e);

/* Implements mesh_export. Copies the names. */
int callables_add(struct callables *e, const char *module, const char *function, uint32_t arity, mesh_export_fn fn,
                  void *context);

/* Implements mesh_unexport. May block the thread. */
int callables_remove(struct callables *e, const char *module, const char *function, uint32_t arity,
                     uint32_t timeout_ms);

/* Whether the function is an exported one that a connected peer may not call. If so, writes the reason for SPAWN_EXIT.
 * Call it before running a function of callables_table. rights may be NULL. */
bool callables_denies(struct rights *rights, const struct spawn_function *function, mesh_bytes peer, mesh_buf *reason);

/* Whether a function is exported now. An empty `function` matches any function of the module. */
bool callables_has(struct callables *e, mesh_bytes module, mesh_bytes function, uint32_t arity);

/* Refuses new calls from now on, and returns the number of unanswered calls that a stop must wait for. */
uint32_t callables_finish(struct callables *e);

/* Fails the unanswered calls, and counts them as lost. Call from a plain thread, after the runtime has stopped and
 * before the transport does. */
void callables_close(struct callables *e);

/* Call after the transport has stopped. NULL is allowed. */
void callables_destroy(struct callables *e);

#endif
