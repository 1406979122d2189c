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

#define MESH_ERRORS(X)                                                                                                 \
    X(EINVAL, "invalid argument")                                                                                      \
    X(ENOMEM, "out of memory")                                                                                         \
    X(EBADTERM, "malformed term")                                                                                      \
    X(ETOOBIG, "a term or size exceeds its limit")                                                                     \
    X(ENOMATCH, "the term does not match the pattern")                                                                 \
    X(EBADNAME, "a name must be 1 to 255 bytes of UTF-8 (a module: 248 characters; a node: name@host)")                \
    X(EBADID, "an id must be 1 to 4096 bytes")                                                                         \
    X(ENOMODULE, "no module of this name is registered")                                                               \
    X(ENOCAPABILITY, "no node has this capability")                                                                    \
    X(EEXISTS, "already registered or in use")                                                                         \
    X(EINIT, "the process did not start: init or restore failed, or its state could not be loaded")                    \
    X(ECRASHED, "the handler failed, or a crash or an exit signal ended the process")                                  \
    X(ENOREPLY, "the call was dropped without a reply, or its reply could not be delivered")                           \
    X(EREPLIED, "this call has already been answered")                                                                 \
    X(ETIMEOUT, "timed out; the outcome is unknown")                                                                   \
    X(ECYCLE, "the call would deadlock")                                                                               \
    X(EBUSY, "busy: a mailbox, the queue for a node or the store, or the room for idempotency keys is full")           \
    X(ESUSPENDED, "too many handlers and tasks are suspended")                                                         \
    X(ELIMIT, "a limit of the node is reached, such as that of running processes")                                     \
    X(EBACKOFF, "this id keeps crashing and may not start yet")                                                        \
    X(ESTOPPING, "the process or the node is stopping")                                                                \
    X(ESTOPPED, "the node has stopped")                                                                                \
    X(ENOPROCESS, "no such process")                                                                                   \
    X(ECONTEXT, "the function is not allowed in this thread, handler or callback")                                     \
    X(EMOVED, "the shard has moved to another node, or the store has a newer snapshot")                                \
    X(ESTUCK, "still in use: handlers of the node are running, or a node is using the store")                          \
    X(ESYSTEM, "a system call or an external service failed")                                                          \
    X(ENOQUORUM, "this node cannot reach a majority of the cluster, or has no route to the process")                   \
    X(EPLUGIN, "the shared object is not a usable plugin")                                                             \
    X(ELOST, "the link to the process broke, or another node took it over; the outcome is unknown")                    \
    X(ENOSTORE, "a durable module needs a store: mesh run --store, or mesh_store_open")                                \
    X(ENOTSAVED, "not saved: another node changed the state, or a load failed; the call had no effect")                \
    X(ENOTDURABLE, "tables, tags and idempotency keys need a durable process, on a node that supports them")           \
    X(EDENIED, "the node's certificate does not allow it to call or serve this capability")                            \
    X(ENOROW, "the table has no such row, or the scan has no more rows")                                               \
    X(ENOCLIENTS, "the process lives on an Elixir node, which has no live clients or hooks")                           \
    X(ENOSERVICE, "this node has no service of this name")                                                             \
    X(ENOSECRET, "this node has no secret of this name, or cannot read it")                                            \
    X(EBADURL, "malformed URL, or a path that leaves its service")                                                     \
    X(EBADHEADER, "malformed or reserved HTTP header")                                                                 \
    X(EBADCRON, "malformed cron expression, or one that never matches")                                                \
    X(ENOZONE, "this node has no time zone of this name")                                                              \
    X(EBADJSON, "malformed JSON, or JSON that does not fit the type")                                                  \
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
