/* Calls: messages to processes by id, and their answers.
 *
 * A request names a process by (capability, module, id); it is started if it is not running. Delivery is at most once.
 * A call ends in exactly one of: the reply, or an error, by its deadline + 100 ms. Messages of one sender to one
 * process arrive in order, also while that process moves to another node; docs/modules.md has the limits.
 *
 * Every term that is given is checked first. One that is malformed (MESH_EBADTERM) or over max_message of the node
 * (MESH_ETOOBIG) has no effect, whatever the function; the node logs it at MESH_LOG_DEBUG with the fields function,
 * term, error and offset. mesh_call also says where the fault is; other functions leave that to mesh_term_check. */
#ifndef MESH_CALL_H
#define MESH_CALL_H

#include <mesh/module.h>
#include <mesh/node.h>

#ifdef __cplusplus
extern "C" {
#endif

enum { MESH_DEFAULT_TIMEOUT_MS = 5000 };

/* What to send where. Everything it points to is the caller's and may end after the function that takes it returns.
 * In Elixir: %Mesh.Request{}. Zero what is not used, reserved included. */
typedef struct mesh_request {
    const char *module;     /* a registered module's name */
    mesh_bytes id;          /* 1 to 4096 bytes of any value */
    mesh_term payload;      /* the message; data NULL: nil */
    const char *capability; /* which nodes may run it */
    mesh_term init_arg;     /* for the module's init, if the process is not running; data NULL: nil */
    uint32_t timeout_ms;    /* until MESH_ETIMEOUT; 0: 5,000. Inside a handler the deadline of the message that is
                               handled ends it earlier if that comes first. */
    uint32_t reserved;      /* 0 */
} mesh_request;

/* The outcome of a call. */
typedef struct mesh_result {
    mesh_term value;        /* the reply; after MESH_ECRASHED and MESH_EINIT the reason; after MESH_ECYCLE the ring, as
                               [{Module, Id}, ...], or nil if it was found at once; else nil */
    mesh_pid pid;           /* the process that answered; after an error its number is 0 */
    void *held;             /* the library's: what keeps value */
    size_t fault_at;        /* after MESH_EBADTERM and MESH_ETOOBIG from mesh_call: the byte of the refused term that is
                               at fault, as mesh_term_check tells it; else 0 */
    bool fault_in_init_arg; /* ... which is init_arg's, and not payload's */
} mesh_result;

/* Calls a process and waits for its answer.
 * From a thread it blocks the thread; from inside a handler or task it suspends that and not its thread.
 * result: set in every case; value is the caller's to release by mesh_result_release: in a thread always, in a handler
 * or task optionally (what is left is released when it returns; a long loop should release).
 *
 * Errors after which this call has had no effect, so that a retry is safe: MESH_EINVAL (NULL), MESH_EBADNAME,
 * MESH_EBADID, MESH_EBADTERM and MESH_ETOOBIG (payload or init_arg: result says which, and where), MESH_ENOMODULE,
 * MESH_ENOCAPABILITY, MESH_EMOVED, MESH_EDENIED, MESH_ENOQUORUM, MESH_EBUSY, MESH_ESUSPENDED, MESH_ELIMIT,
 * MESH_EBACKOFF, MESH_EINIT, MESH_ECYCLE (the call closes a ring of handlers that wait for each other), MESH_ECONTEXT,
 * MESH_ENOMEM, MESH_ENOTSAVED (a durable handler ran, and its state and messages were discarded).
 *
 * Errors after which the outcome is unknown: MESH_ETIMEOUT, MESH_ECRASHED, MESH_ENOREPLY (also for a reply that is too
 * large for this node or its memory), MESH_ELOST (the link ended, or another node changed the durable process and an
 * effect may remain), MESH_ESTOPPING. A handler also gets MESH_ESTOPPING when its own process is to end: return then.
 * In Elixir: Mesh.call/1. */
MESH_API int mesh_call(mesh_node *node, const mesh_request *request, mesh_result *result);

/* Releases a result's value; it is nil then. A second release does nothing. Same thread or handler as the call. */
MESH_API void mesh_result_release(mesh_result *result);

/* Sends a message that nobody waits for; returns at once, with what is known at once (the errors above that do not
 * depend on the process's handlers). MESH_EBUSY: a full mailbox here, or too much waits for the process's node; send it
 * again a little later. A process that then refuses to start is counted and logged. Any thread. In Elixir: Mesh.cast/1.
 */
MESH_API int mesh_cast(mesh_node *node, const mesh_request *request);

/* Called once when an asynchronous call ends, on a worker thread: it may not block or suspend (mesh_call gives
 * MESH_ECONTEXT). result is valid until it returns. */
typedef void (*mesh_done_fn)(void *context, int error, const mesh_result *result);

/* Calls without waiting. If this returns MESH_OK, done is called exactly once with the outcome; else never.
 * Any thread and inside handlers. Errors at once: MESH_EINVAL, MESH_EBADNAME, MESH_EBADID, MESH_EBADTERM,
 * MESH_ETOOBIG, MESH_ENOMODULE, MESH_ENOCAPABILITY, MESH_ENOMEM, MESH_ESTOPPING. */
MESH_API int mesh_call_async(mesh_node *node, const mesh_request *request, mesh_done_fn done, void *context);

/* ---- Calls that are handled once ----
 *
 * A caller that has waited in vain does not know whether its call was handled. With a key it may ask again: the process
 * handles the first call with that key, and every other one gets the same answer, from any caller, also after kill -9.
 * That is kept together with what the handler has changed, for as long as the module says (key_ms), by the wall clock
 * of the serving node. Keys are those of one process: another id may have the same.
 *
 * - If the first call is still being handled, a repeat waits for its answer.
 * - An error that means "no effect" speaks of this attempt, and not of an earlier one with the same key.
 * - A handler that crashes has not handled its call: the next one with the key is the first.
 * - MESH_EINVAL: the key was used with another payload. MESH_EBUSY: also when the process has no room for another key,
 *   since none is forgotten before its time. MESH_ENOREPLY: also when it was handled and will never be answered.
 *   MESH_ENOTDURABLE: its module is not durable, or the node that serves it is of a version without keys; nothing has
 *   happened. */

enum { MESH_KEY_MAX = 255 /* bytes of a key, at most; 1 at least */ };

/* mesh_call with a key; all else is as there. MESH_EINVAL: also for a key of another length. */
MESH_API int mesh_call_once(mesh_node *node, const mesh_request *request, mesh_bytes key, mesh_result *result);

/* mesh_call_async with a key. */
MESH_API int mesh_call_once_async(mesh_node *node, const mesh_request *request, mesh_bytes key, mesh_done_fn done,
                                  void *context);

/* ---- Answering ---- */

/* Answers a call: value is copied (value.data NULL: nil). Any thread, also after the handler has returned; the
 * process that owes a reply is not passivated. value.owner is not touched.
 * Errors: MESH_EREPLIED (it was answered or dropped before, or its process has ended), MESH_EBADTERM (the value is not
 * a term; the call is still open), MESH_ETOOBIG, MESH_ENOMEM. When the caller has given up meanwhile: MESH_OK for a
 * short while, then MESH_EREPLIED. */
MESH_API int mesh_reply(mesh_from from, mesh_term value);

/* Ends a call without an answer: the caller gets MESH_ENOREPLY at once. Any thread. Errors: MESH_EREPLIED. */
MESH_API int mesh_from_drop(mesh_from from);

/* ---- Servers: processes by pid or name ---- */

/* Whom mesh_gen_call calls: a process of any node, C or BEAM, that takes calls as a GenServer does. Made by the
 * functions below; what it points to is the caller's and may end after the function that takes it returns. */
typedef struct mesh_server {
    const mesh_pid *pid; /* this process; else NULL */
    const char *name;    /* what is registered under this name, an atom, … */
    const char *node;    /* … on this node, alive@host */
    mesh_term global;    /* what has this name in the whole cluster (:global), any term */
} mesh_server;

static inline mesh_server mesh_server_pid(const mesh_pid *pid)
{
    mesh_server to = {pid, NULL, NULL, {NULL, 0, NULL}};
    return to;
}

static inline mesh_server mesh_server_named(const char *name, const char *node)
{
    mesh_server to = {NULL, name, node, {NULL, 0, NULL}};
    return to;
}

static inline mesh_server mesh_server_global(mesh_term name)
{
    mesh_server to = {NULL, NULL, NULL, name};
    return to;
}

/* Calls a server and waits for its answer: handle_call of a process in C, or of a GenServer. Unlike mesh_call it calls
 * one life of a process, and starts none. From a thread it blocks the thread; from inside a handler or task it suspends
 * that, until the deadline of the message that is handled at the latest. Without a link to the node one is asked for.
 * The server sees the calling process as the sender; or, outside of processes, a pid that lives as long as the node. A
 * reply that comes too late reaches nobody.
 * request: data NULL: nil. timeout_ms: 0: 5,000; MESH_NEVER: without end.
 * result: as of mesh_call; pid is that of the server, if it was called by pid or by a global name.
 * Errors without any effect: MESH_EINVAL (NULL, or not exactly one of pid, name and global), MESH_EBADNAME,
 * MESH_EBADTERM and MESH_ETOOBIG (request), MESH_ENOPROCESS (noproc: there is no such process, or nothing has that
 * name), MESH_EBUSY (a full mailbox here, or too much waits for the link), MESH_ESUSPENDED, MESH_ECONTEXT, MESH_ECYCLE,
 * MESH_ENOMEM, MESH_ENOTSAVED. As in OTP, a remote server that exits with the reason :noproc or :system_limit looks
 * like one that refused the call. Errors after which it may have been handled: MESH_ETIMEOUT; MESH_ECRASHED (the server
 * has ended: value is the reason, :normal too); MESH_ELOST (as for mesh_call; also noconnection: the node cannot be
 * reached); MESH_ENOREPLY; MESH_ESTOPPING. In Elixir: GenServer.call/3. */
MESH_API int mesh_gen_call(mesh_node *node, const mesh_server *to, mesh_term request, uint32_t timeout_ms,
                           mesh_result *result);

/* Sends a server a message that nobody waits for: handle_cast. MESH_OK says that it is on its way. Any thread and
 * inside handlers. Errors: MESH_EINVAL, MESH_EBADNAME, MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOPROCESS (of this node, or
 * no such global name; also another node's while this one has not joined a cluster), MESH_EBUSY, MESH_ENOMEM,
 * MESH_ESTOPPING. In Elixir: GenServer.cast/2. */
MESH_API int mesh_gen_cast(mesh_node *node, const mesh_server *to, mesh_term message);

/* ---- Completions for programs with an event loop of their own ---- */

/* Completions in order of arrival, with a descriptor that is readable while there are any. */
typedef struct mesh_queue mesh_queue;

typedef struct mesh_completion {
    void *tag;          /* what mesh_call_queued was given */
    int error;          /* MESH_OK or why not */
    mesh_result result; /* release it with mesh_result_release */
} mesh_completion;

/* Makes a queue; it ends before its node. Errors: MESH_EINVAL, MESH_ESYSTEM (no descriptor). */
MESH_API int mesh_queue_create(mesh_node *node, mesh_queue **queue);

/* Ends a queue and closes its descriptor: completions not taken, and those of calls still under way, are discarded
 * (mesh_queue_waiting says whether there are any).
 * Nobody may be using it. Results that were taken stay their holders'. NULL is allowed. */
MESH_API void mesh_queue_destroy(mesh_queue *queue);

/* How many calls of the queue have a completion that nobody has taken yet, also those under way: take until it is 0 and
 * no tag is lost. 0 for NULL. Any thread. */
MESH_API size_t mesh_queue_waiting(mesh_queue *queue);

/* The descriptor to poll for reading, level-triggered: readable exactly while there is a completion to take. Only for
 * polling, never read it. -1 for NULL. */
MESH_API int mesh_queue_fd(const mesh_queue *queue);

/* Takes the oldest completion; false when there is none. Its result may be released on any thread. Any thread. */
MESH_API bool mesh_queue_take(mesh_queue *queue, mesh_completion *completion);

/* Like mesh_call_async, with the completion on a queue of the same node (MESH_EINVAL). Any thread and inside handlers.
 * Errors: the same. */
MESH_API int mesh_call_queued(mesh_node *node, const mesh_request *request, mesh_queue *queue, void *tag);

#ifdef __cplusplus
}
#endif

#endif
