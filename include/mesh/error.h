/* The error codes of all public functions.
 *
 * Functions return MESH_OK (0) or one of these positive numbers. Results are passed through out-parameters, which
 * change only on success unless noted. The numbers are part of the ABI, so new errors are added at the end.
 *
 * Two errors are not repeated in each function's list. A function that takes a node returns MESH_ESTOPPED if the node
 * has been stopped, and a function that validates a term returns MESH_ENOMEM if it lacks the memory to do so. */
#ifndef MESH_ERROR_H
#define MESH_ERROR_H

#include <mesh/export.h>

/* Each row is X(name, text of mesh_strerror). The comment above it has the cause and the remedy, and begins with the
 * section of docs/reference/errors.md that is generated from it. */
#define MESH_ERRORS(X)                                                                                                 \
    /* [Programming errors] An argument is NULL, out of range or contradicts another; a `size` field is wrong; a key   \
     * is reused with another payload; a pattern does not fit its arguments, or an integer its method's parameter; or  \
     * a text is not a term. `mesh_build_at`, `mesh_match_at` and `mesh_parse` report the column. */                   \
    X(EINVAL, "invalid argument")                                                                                      \
    /* [Time and load] There was no memory for a message, a state or a growing table. Nothing was done; after a failed \
     * reply the call is still open. */                                                                                \
    X(ENOMEM, "out of memory")                                                                                         \
    /* [Programming errors] The bytes are not a valid term. */                                                         \
    X(EBADTERM, "malformed term")                                                                                      \
    /* [Programming errors] Something exceeds its limit: the node's `max_message`, `mesh_limits`, 1 GiB for a buffer,  \
     * or the array you passed for a name. */                                                                          \
    X(ETOOBIG, "a term or size exceeds its limit")                                                                     \
    /* [Programming errors] The term does not match the pattern, or is not the type you tried to read. A reload        \
     * returns this error if the new types [do not fit the saved data](docs/reference/reloading.md#changed-types). */  \
    X(ENOMATCH, "the term does not match the pattern")                                                                 \
    /* [Programming errors] A name is empty, not UTF-8, or over 255 bytes (248 characters for a module); or a node     \
     * name is not `name@host`. */                                                                                     \
    X(EBADNAME, "a name must be 1 to 255 bytes of UTF-8 (a module: 248 characters; a node: name@host)")                \
    /* [Programming errors] An id is empty or longer than 4,096 bytes. Hash long keys. */                              \
    X(EBADID, "an id must be 1 to 4096 bytes")                                                                         \
    /* [Programming errors] The module is not registered. */                                                           \
    X(ENOMODULE, "no module of this name is registered")                                                               \
    /* [The node] No node has this capability, or can serve this id of it. */                                          \
    X(ENOCAPABILITY, "no node has this capability")                                                                    \
    /* [Programming errors] The name is registered with other functions or options. A node remembers a capability's    \
     * shard count even after you unregister it. */                                                                    \
    X(EEXISTS, "already registered or in use")                                                                         \
    /* [The process] `init` or `restore` failed, or the store could not load the state. The result holds the           \
     * reason. */                                                                                                      \
    X(EINIT, "the process did not start: init or restore failed, or its state could not be loaded")                    \
    /* [The process] The [handler failed](docs/lifecycle.md#what-a-failure-leaves), or the process crashed, [could not \
     * be saved](docs/reference/durability.md#permanent-errors) or got an exit signal. The result holds the reason. */ \
    X(ECRASHED, "the handler failed, or a crash or an exit signal ended the process")                                  \
    /* [The process] No reply will come: the handler called `mesh_from_drop`, the module has no `handle_call`, or the  \
     * process ended or became [overdue](docs/reference/stopping.md#busy-processes) before giving a deferred reply. Or \
     * the reply was too large for the calling node's `max_message` or its memory. */                                  \
    X(ENOREPLY, "the call was dropped without a reply, or its reply could not be delivered")                           \
    /* [Programming errors] The call was already answered or dropped, its caller gave up, or its process ended. This   \
     * is harmless for a late reply. */                                                                                \
    X(EREPLIED, "this call has already been answered")                                                                 \
    /* [Time and load] No reply came by the deadline. A running handler continues; a call still in the mailbox is      \
     * discarded. `mesh_store_close` returns this error if the store hangs, which then closes in the background. */    \
    X(ETIMEOUT, "timed out; the outcome is unknown")                                                                   \
    /* [The process] The call would deadlock. Turn one of the calls into a cast, or defer its reply. */                \
    X(ECYCLE, "the call would deadlock")                                                                               \
    /* [Time and load] The mailbox is full (`max_mailbox`), or the process is                                          \
     * [overloaded](docs/reference/processes.md#overload) (the reason is `:overload`): spread the work over more ids.  \
     * Or the calls that wait for a node, the changes that wait for the store, or the calls with a key have reached a  \
     * [limit](docs/reference/limits.md). */                                                                           \
    X(EBUSY, "busy: a mailbox, the queue for a node or the store, or the room for idempotency keys is full")           \
    /* [Time and load] `max_suspended` handlers and tasks are waiting, or the capability has used up its               \
     * [share](docs/reference/limits.md#shares-of-capabilities). Calls to durable processes and queries by tag may use \
     * half of the limit. Make fewer calls at once, or raise the limit. */                                             \
    X(ESUSPENDED, "too many handlers and tasks are suspended")                                                         \
    /* [Time and load] Memory is short, or `max_processes` or `max_shard` is reached: add a store, set an idle timeout \
     * or raise the limit. Or another table is full: the log names the [limit](docs/reference/limits.md). */           \
    X(ELIMIT, "a limit of the node is reached, such as that of running processes")                                     \
    /* [The process] The id [keeps crashing](docs/reference/processes.md#back-off), or is quarantined after a fatal    \
     * signal, which is then the reason. Look for the crash in the log. */                                             \
    X(EBACKOFF, "this id keeps crashing and may not start yet")                                                        \
    /* [The node] The node is stopping, the capability is being removed, or a drain has interrupted the handler. In a  \
     * handler it means that this process must end: clean up and return. */                                            \
    X(ESTOPPING, "the process or the node is stopping")                                                                \
    /* [The node] The node has stopped, or this is a forked child. Do not use the pointer again: a later node may have \
     * the same address. */                                                                                            \
    X(ESTOPPED, "the node has stopped")                                                                                \
    /* [The process] The pid's process has ended (call by id instead), the timer has fired, or a store has no such     \
     * snapshot. */                                                                                                    \
    X(ENOPROCESS, "no such process")                                                                                   \
    /* [Programming errors] The function is [not allowed here](docs/reference/threads.md#what-may-be-called-where),    \
     * such as a call from `snapshot`, or one that would [overtake a                                                   \
     * cast](docs/reference/durability.md#where-a-step-ends). */                                                       \
    X(ECONTEXT, "the function is not allowed in this thread, handler or callback")                                     \
    /* [The node] A `mesh_store` already has a newer snapshot. Or an inspection over HTTP met a shard that was moving: \
     * try again. Calls never return it. */                                                                            \
    X(EMOVED, "the shard has moved to another node, or the store has a newer snapshot")                                \
    /* [The node] Handlers were still running when `mesh_node_stop` had waited `drain_ms`. The log names them. The     \
     * node is not freed: try again, or exit. `mesh_store_close` returns this error if a node still uses the store. */ \
    X(ESTUCK, "still in use: handlers of the node are running, or a node is using the store")                          \
    /* [The node] The system refused a thread, a descriptor or memory, or `mesh_blocking` found no free thread. Or the \
     * store failed to look up a call's key: see the log. After `mesh_store_open`, `why` has the cause, such as [a     \
     * missing, stale or foreign file](docs/reference/store-files.md#mismatched-files). */                             \
    X(ESYSTEM, "a system call or an external service failed")                                                          \
    /* [The node] The node cannot reach the majority that `--majority-of` requires, is [refused by its                 \
     * peers](docs/reference/starting.md#a-refused-node), or has no route to the process during a [partial             \
     * partition](docs/reference/guarantees.md#partial-partitions). */                                                 \
    X(ENOQUORUM, "this node cannot reach a majority of the cluster, or has no route to the process")                   \
    /* [The node] The shared object cannot be used; `mesh_load_modules` or `mesh_reload_files` says why. Usually it    \
     * must be rebuilt with this version's headers. */                                                                 \
    X(EPLUGIN, "the shared object is not a usable plugin")                                                             \
    /* [The node] The link to the process's node ended during the call. Or another node changed the durable process    \
     * first, and [an effect of the call may remain](docs/reference/durability.md#conflicting-writes). Or the node had \
     * reconnected to [a copy of its database](docs/reference/postgresql.md#copies-of-a-database). */                  \
    X(ELOST, "the link to the process broke, or another node took it over; the outcome is unknown")                    \
    /* [Programming errors] A durable module needs a store: use `mesh_store_open` or `--store`. For a table, a tag or  \
     * a query, the error means that the store cannot hold them, as without the privileges in PostgreSQL, or that the  \
     * queried nodes are too old. */                                                                                   \
    X(ENOSTORE, "a durable module needs a store: mesh run --store, or mesh_store_open")                                \
    /* [The process] Another node changed this durable process first, so call again. Or [rows of a table could not be  \
     * loaded](docs/reference/tables.md#when-a-load-fails). `mesh_drain` returns this error if a state was [not handed \
     * over](docs/reference/durability.md#the-size-of-a-state). */                                                     \
    X(ENOTSAVED, "not saved: another node changed the state, or a load failed; the call had no effect")                \
    /* [The process] Keys, tables, tags and queries need a durable module, on a node that supports them. */            \
    X(ENOTDURABLE, "tables, tags and idempotency keys need a durable process, on a node that supports them")           \
    /* [The process] [Access rules](docs/security.md#who-may-call-and-who-may-serve) do not let this node call or      \
     * serve the capability. `mesh_hmac_check` returns this error if the                                               \
     * [signature](docs/reference/hooks.md#signatures) is wrong. */                                                    \
    X(EDENIED, "the node's certificate does not allow it to call or serve this capability")                            \
    /* [The process] The table has no row with this key, or the scan has no more rows. The step is not affected. */    \
    X(ENOROW, "the table has no such row, or the scan has no more rows")                                               \
    /* [The process] A [live client](docs/live.md) or a [hook](docs/reference/hooks.md) has addressed a process on an  \
     * Elixir node. */                                                                                                 \
    X(ENOCLIENTS, "the process lives on an Elixir node, which has no live clients or hooks")                           \
    /* [The process] A [fetch](docs/reference/fetches.md) names a service that this node lacks. Add it to `services`   \
     * on every node that has the capability. */                                                                       \
    X(ENOSERVICE, "this node has no service of this name")                                                             \
    /* [The process] This node has no [secret](docs/reference/services.md#secrets) of this name, or has never been     \
     * able to read its file. */                                                                                       \
    X(ENOSECRET, "this node has no secret of this name, or cannot read it")                                            \
    /* [The process] The URL of a fetch is malformed or not `http` or `https`, or its path [leaves the                 \
     * service](docs/reference/services.md#urls). Percent-encode text from users. */                                   \
    X(EBADURL, "malformed URL, or a path that leaves its service")                                                     \
    /* [The process] A header of a fetch or a hook has an invalid name, a line break in its value, or a name that      \
     * [Mesh sets itself](docs/reference/services.md#headers). */                                                      \
    X(EBADHEADER, "malformed or reserved HTTP header")                                                                 \
    /* [The process] A [cron expression](docs/reference/cron.md) is malformed, or matches no date. */                  \
    X(EBADCRON, "malformed cron expression, or one that never matches")                                                \
    /* [The process] The system has no such [time zone](docs/reference/cron.md#time-zones). Check the name, and        \
     * install `tzdata`. */                                                                                            \
    X(ENOZONE, "this node has no time zone of this name")                                                              \
    /* [The process] A [document](docs/reference/json.md) is not JSON, or does not fit the type. The reason names the  \
     * place. */                                                                                                       \
    X(EBADJSON, "malformed JSON, or JSON that does not fit the type")                                                  \
    /* [The process] The method of `mesh_invoke` has refused or rolled back, or the process has no method that fits    \
     * the message. The result holds the reason. */                                                                    \
    X(EREFUSED, "the method has refused the call")

enum mesh_error {
    MESH_OK = 0,
#define MESH_ERROR_ENUM(name, text) MESH_##name,
    MESH_ERRORS(MESH_ERROR_ENUM)
#undef MESH_ERROR_ENUM
};

/* A human-readable explanation of a failure, as a NUL-terminated sentence without a full stop; empty if there was
 * none. */
typedef struct mesh_reason {
    char text[512];
} mesh_reason;

#ifdef __cplusplus
extern "C" {
#endif

/* Returns a description of an error code, without a full stop: "ok" for 0, and "unknown error" for an unknown code. The
 * string is static. Thread-safe. */
MESH_API const char *mesh_strerror(int error);

/* Returns the C name of an error code, such as "MESH_EBUSY": "MESH_OK" for 0, and "MESH_EUNKNOWN" for an unknown code.
 * The string is static. Thread-safe. */
MESH_API const char *mesh_error_name(int error);

#ifdef __cplusplus
}
#endif

#endif
