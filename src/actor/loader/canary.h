/* Runs a function in a child process, the *canary*, to learn whether it would crash, exit or hang this one.
 *
 * The child is a fork without exec. Only a fork has the symbols that a plugin may use: those of the executable, and of
 * every library loaded since. Executing the program again would run its main, which the library does not control.
 *
 * The fork runs no handlers of pthread_atfork. They would run in the serving node, where some stop their library's
 * threads or wait for them without a limit.
 *
 * The child has only the calling thread, so a lock that another thread held stays locked, even one of malloc, stdio or
 * dlopen. A child that waits for such a lock is replaced at once. /proc does not show that for every lock or on every
 * system, so a child that merely takes long is replaced too, twice. That adds up to 30 % to the timeout. The function
 * must take no lock of the node. */
#ifndef ACTOR_LOADER_CANARY_H
#define ACTOR_LOADER_CANARY_H

#include "actor/loader/module_file.h"

/* The child's verdict, in memory that it shares with the parent. */
struct canary_result {
    size_t at; /* set by the function, to say how far it came */
    struct plugin_fault fault;
};

/* Returns MESH_OK, or an error with result->fault. */
typedef int (*canary_fn)(void *context, struct canary_result *result);

/* Returns what fn returned in the child, or MESH_EPLUGIN if it did not return within timeout_ms, MESH_ESTOPPING once
 * *stopping is set, or MESH_ESYSTEM if there is no child. Sets *result. The child has no descriptor but stderr, and
 * runs none of the program's exit or signal handlers. */
int canary_run(canary_fn fn, void *context, uint32_t timeout_ms, const _Atomic bool *stopping,
               struct canary_result *result);

#endif
