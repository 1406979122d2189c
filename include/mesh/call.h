/* Calls and casts: sending messages to processes (actors), and replying.
 *
 * A request addresses a process by (capability, module, id) and starts it if it is not running. Delivery is at most
 * once. Every call ends with exactly one reply or one error, at most 100 ms after its deadline. The casts and calls
 * of one sender to one id arrive in order, even while the process moves to another node; docs/reference/processes.md
 * lists the exceptions.
 *
 * Every term argument is validated first. If it is malformed (MESH_EBADTERM) or larger than the node's max_message
 * (MESH_ETOOBIG), the function has no effect, and the node logs the fields function, term, error and offset at
 * MESH_LOG_DEBUG. Functions with a mesh_result also report the offset there; otherwise use mesh_term_check to find
 * it. */
#ifndef MESH_CALL_H
#define MESH_CALL_H

#include <mesh/module.h>
#include <mesh/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The timeout of a call whose timeout_ms is 0. */
enum { MESH_DEFAULT_TIMEOUT_MS = 5000 };

/* A message and the address of the process that receives it. The library copies the data it needs, so the pointers only
 * have to stay valid during the function that takes the request. Zero all unused fields.
 * In Elixir: %Mesh.Request{}. */
typedef struct mesh_request {
    const char *module;     /* name of the receiver's module */
    mesh_bytes id;          /* the receiver's id: 1 to 4096 arbitrary bytes */
    mesh_term payload;      /* the message; nil if data is NULL */
    const char *capability; /* the receiver's capability, which selects the nodes that may run it */
    mesh_term init_arg;     /* passed to the module's init if the process has to start; nil if data is NULL */
    /* Milliseconds until a call fails with MESH_ETIMEOUT; default 5,000. A call from a handler also fails at the
     * deadline of the message being handled, if that is earlier and the message is not a live client's. */
    uint32_t timeout_ms;
    uint32_t reserved; /* must be 0 */
} mesh_request;

/* The outcome of a call. Release it with mesh_result_release. */
typedef struct mesh_result {
    /* The reply. After MESH_ECRASHED or MESH_EINIT: the exit reason. After MESH_ECYCLE: the deadlocked processes as
     * [{Module, Id}, ...], or nil if the deadlock was detected immediately. After MESH_EBACKOFF: the signal, such as
     * :SIGSEGV, if the id is in quarantine. After MESH_EBUSY: the limit, if it is :overload or one of keys.
     * Otherwise nil. */
    mesh_term value;
    mesh_pid pid; /* the process that replied; pid.number is 0 after an error */
    void *held;   /* private to the library: keeps value alive */
    /* byte offset of the fault if a term argument was rejected (MESH_EBADTERM, MESH_ETOOBIG); else 0 */
    size_t fault_at;
    bool fault_in_init_arg; /* true if fault_at refers to the request's init_arg, false for its payload */
} mesh_result;

/* Calls a process, starting it if necessary, and waits for its reply. In a plain thread this blocks. In a handler or
 * task it suspends only that handler or task.
 * result: always set, unless it is NULL (MESH_EINVAL). A plain thread must pass it to mesh_result_release. The results
 * of a handler or task are released when it returns, or its awaiter does, but a long loop should release them itself.
 *
 * Errors after which the call had no effect, so that a retry is safe: MESH_EINVAL (a NULL argument), MESH_EBADNAME,
 * MESH_EBADID, MESH_EBADTERM and MESH_ETOOBIG (result locates the fault), MESH_ENOMODULE, MESH_ENOCAPABILITY,
 * MESH_EDENIED, MESH_ENOQUORUM, MESH_EBUSY, MESH_ESUSPENDED, MESH_ELIMIT, MESH_EBACKOFF, MESH_EINIT, MESH_ECYCLE (the
 * call would deadlock), MESH_ECONTEXT (called from snapshot or a completion callback), MESH_ENOMEM, MESH_ESTOPPED,
 * MESH_ENOTSAVED (a durable handler ran, but its state and messages were discarded).
 *
 * Errors after which the call may have been handled: MESH_ETIMEOUT, MESH_ECRASHED, MESH_ENOREPLY (also if the reply was
 * too large for this node or its memory), MESH_ELOST (the link ended, or another node changed the durable process and
 * an effect may remain), MESH_ESTOPPING. A handler also gets MESH_ESTOPPING when its own process must end, and should
 * then return.
 * In Elixir: Mesh.call/1. */
MESH_API int mesh_call(mesh_node *node, const mesh_request *request, mesh_result *result);

/* Releases the reply in a result and sets its value to nil. Call it in the thread or handler that made the call. NULL,
 * or a result that is already released, is ignored. */
MESH_API void mesh_result_release(mesh_result *result);

/* Sends a message to a process's handle_cast, starting the process if necessary, and returns without waiting. Failures
 * that occur later, such as a failing init, are only counted and logged. In a durable handler the message is sent once
 * the handler's state is saved, and a method that calls the receiver before then gets MESH_ECONTEXT: see mesh_commit.
 * If a typed method changes saved data, its casts are saved with the change (docs/durability.md). Thread-safe.
 * Errors, after which nothing was sent: MESH_EINVAL, MESH_EBADNAME, MESH_EBADID, MESH_EBADTERM, MESH_ETOOBIG,
 * MESH_ENOMODULE, MESH_ENOCAPABILITY, MESH_ENOQUORUM, MESH_ELIMIT, MESH_EBACKOFF, MESH_ENOMEM, MESH_ESTOPPING,
 * MESH_EBUSY (the mailbox, on any node, or the queue for the process's node is full: see mesh_cast_wait).
 * In Elixir: Mesh.cast/1. */
MESH_API int mesh_cast(mesh_node *node, const mesh_request *request);

/* Casts like mesh_cast, but waits for room where that would fail with MESH_EBUSY or MESH_ELIMIT: in a mailbox on any
 * node, in the queue for the process's node, or for a new process. It also waits if the processes that it starts fall
 * behind. It suspends a handler or task, and blocks a plain thread, until the deadline that a call would have. Senders
 * get room in a mailbox or queue in the order in which they began to wait. A durable handler first commits its step, as
 * with mesh_commit; a method's cast is saved with the changes of that commit.
 * Errors, after which nothing was sent: those of mesh_cast that no wait can cure; MESH_ETIMEOUT; MESH_ECYCLE (the
 * receiver waits for the sender, or is the sender); MESH_ESTOPPING (also if the sender must end); MESH_ESUSPENDED;
 * MESH_ECONTEXT (called from snapshot or a completion callback); those of mesh_commit. */
MESH_API int mesh_cast_wait(mesh_node *node, const mesh_request *request);

/* Completion callback of an asynchronous call. It runs once, on a worker thread, and must not block or suspend
 * (mesh_call fails there with MESH_ECONTEXT). error and result are as for mesh_call; result is valid only until the
 * callback returns. */
typedef void (*mesh_done_fn)(void *context, int error, const mesh_result *result);

/* Calls a process without waiting. If this returns MESH_OK, done is called exactly once with the outcome, which may be
 * any error of mesh_call. Otherwise nothing was sent and done is never called. Thread-safe, and allowed in handlers.
 * Only a task or blocking function of a durable typed actor may wait here, for that actor's earlier casts.
 * Errors: those of mesh_cast; MESH_EINVAL also if done is NULL, MESH_EBUSY if 4,194,304 calls are incomplete,
 * MESH_ECONTEXT if the call would overtake an unsent message of its step (see mesh_commit), and MESH_ETIMEOUT if that
 * wait exceeds the timeout. */
MESH_API int mesh_call_async(mesh_node *node, const mesh_request *request, mesh_done_fn done, void *context);

/* ---- Calls with an idempotency key ----
 *
 * After a timeout, a caller cannot know whether its call was handled. An idempotency key makes a retry safe: a durable
 * process handles the first call with that key, and returns the same reply to every repeat, from any caller and even
 * after kill -9. The key and the reply are saved with the handler's changes. They are kept for the module's key_ms,
 * measured by the serving node's wall clock. Each process has its own set of keys.
 *
 * - A repeat that arrives while the first call is being handled waits for its reply.
 * - An error that means "no effect" refers to this attempt only, not to earlier attempts with the same key.
 * - A refusal with the status 429 or 503 is temporary, and is not saved: the next call with the key is treated as the
 *   first. If the handler has called mesh_commit, the key stays used, and repeats get MESH_ENOREPLY.
 * - If the handler crashes, the call counts as not handled, and the next call with the key is treated as the first. */

enum { MESH_KEY_MAX = 255 /* maximum length of an idempotency key, in bytes */ };

/* Calls a durable process like mesh_call, with an idempotency key of 1 to MESH_KEY_MAX bytes. The process handles only
 * the first call with that key, and returns the saved reply to repeats, so retrying is always safe.
 * Errors: those of mesh_call, and also MESH_EINVAL (wrong key length, or the key was used with another payload),
 * MESH_EBUSY (also at the limit :key_waiters of docs/reference/limits.md, which result->value then
 * names; a key never expires early), MESH_ESYSTEM (not handled: the key could not be read from the store),
 * MESH_ENOREPLY (the call was handled but will never be answered), MESH_ENOTDURABLE (no effect: the module is not
 * durable, or the process lives on an Elixir node). */
MESH_API int mesh_call_once(mesh_node *node, const mesh_request *request, mesh_bytes key, mesh_result *result);

/* Calls a durable process with an idempotency key like mesh_call_once, but without waiting: done receives the outcome,
 * as with mesh_call_async.
 * Errors: those of mesh_call_async, MESH_EINVAL (wrong key length), MESH_ENOTDURABLE. */
MESH_API int mesh_call_once_async(mesh_node *node, const mesh_request *request, mesh_bytes key, mesh_done_fn done,
                                  void *context);

/* ---- Replying ---- */

/* Sends the reply to a call. value is copied and stays the caller's; it is nil if value.data is NULL. Any thread may
 * reply, even after the handler has returned. A process is not passivated while it has a call to answer.
 * Errors: MESH_EREPLIED (the call was already answered or dropped, or its process has ended); MESH_EINVAL (from is
 * zeroed); MESH_EBADTERM, MESH_ETOOBIG and MESH_ENOMEM, after which the call is still open. Replying to a caller that
 * has timed out returns MESH_OK for a short while, then MESH_EREPLIED. */
MESH_API int mesh_reply(mesh_from from, mesh_term value);

/* Ends a call without replying: the caller immediately gets MESH_ENOREPLY. Thread-safe.
 * Errors: MESH_EREPLIED (the call was already answered or dropped), MESH_EINVAL (from is zeroed). */
MESH_API int mesh_from_drop(mesh_from from);

/* Whether a call still waits for its reply; false if from is zeroed. A call stops waiting when it is answered or
 * repeated, or when its process has noticed that the caller is gone. Thread-safe. */
MESH_API bool mesh_is_waiting(mesh_from from);

/* Allows Mesh to handle the running call again, as long as its reply is deferred. Call it if waiting has no effect that
 * must not happen twice. The call then delays neither a move nor a reload: it goes to the process's next state, and
 * keeps its deadline. It does so too if another step is undone. Its present mesh_from then no longer waits.
 * An idempotency key is used only by the reply, unless the handler calls mesh_commit, which withdraws this consent from
 * a keyed call. Has no effect outside the handler of a call. The call can still fail:
 * - as one that was not handled, if no node is left, or it is to the pid of a process that moves. In a move it queues
 *   like a new call, so those beyond max_mailbox may get MESH_EBUSY;
 * - with MESH_ECRASHED, if the undone step has answered it;
 * - with MESH_ENOREPLY, if the process stops itself or crashes. So do a live client's join, and its request to a
 *   process that has yet to accept a client, when they would be repeated.
 * Errors: MESH_EINVAL (self is NULL), MESH_ENOMEM. */
MESH_API int mesh_allow_repeat(mesh_process *self);

/* ---- Servers: processes by pid or name ---- */

/* The target of mesh_gen_call or mesh_gen_cast: a C process or BEAM GenServer on any node, addressed by pid, by
 * registered name or by global name. Create it with mesh_server_pid, mesh_server_named or mesh_server_global. Its
 * pointers only have to stay valid during the function that takes it. */
typedef struct mesh_server {
    const mesh_pid *pid; /* the target's pid, or NULL */
    const char *name;    /* the target's registered name (an atom), or NULL */
    const char *node;    /* the node on which name is registered, as name@host; NULL without a name */
    mesh_term global;    /* the target's cluster-wide (:global) name, any term; data is NULL if unused */
} mesh_server;

/* Returns a target for mesh_gen_call that addresses a process by its pid. */
static inline mesh_server mesh_server_pid(const mesh_pid *pid)
{
    mesh_server to = {pid, NULL, NULL, {NULL, 0, NULL}};
    return to;
}

/* Returns a target for mesh_gen_call that addresses the process registered as name on node (name@host). */
static inline mesh_server mesh_server_named(const char *name, const char *node)
{
    mesh_server to = {NULL, name, node, {NULL, 0, NULL}};
    return to;
}

/* Returns a target for mesh_gen_call that addresses a process by its cluster-wide (:global) name. */
static inline mesh_server mesh_server_global(mesh_term name)
{
    mesh_server to = {NULL, NULL, NULL, name};
    return to;
}

/* Calls a process by pid or name and waits for its reply. The target is a C process (handle_call) or a GenServer.
 * Unlike mesh_call, this never starts a process. If the target's node is not connected, it is dialled.
 *
 * In a plain thread this blocks. In a handler or task it suspends, at most until the deadline of the message being
 * handled. The server sees the calling process as the sender; for other callers it sees a pid that lives as long as the
 * node. A late reply is discarded.
 * request: the message; nil if data is NULL.
 * timeout_ms: 0 for 5,000; MESH_NEVER for no timeout.
 * result: as for mesh_call. result->pid is the server's if it was called by pid or by global name.
 *
 * Errors after which the call had no effect: MESH_EINVAL (NULL, or not exactly one of pid, name and global is set),
 * MESH_EBADNAME, MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOPROCESS (no such process or name), MESH_EBUSY (the mailbox
 * or the queue for the link is full), MESH_ESUSPENDED, MESH_ECONTEXT, MESH_ECYCLE, MESH_ENOMEM, MESH_ENOTSAVED. As in
 * OTP, a remote server that exits with the reason :noproc or :system_limit looks as if it had rejected the call.
 *
 * Errors after which the call may have been handled: MESH_ETIMEOUT, MESH_ECRASHED (the server ended, even with :normal;
 * result->value is the reason), MESH_ELOST (as for mesh_call, or the node is unreachable), MESH_ENOREPLY,
 * MESH_ESTOPPING.
 * In Elixir: GenServer.call/3. */
MESH_API int mesh_gen_call(mesh_node *node, const mesh_server *to, mesh_term request, uint32_t timeout_ms,
                           mesh_result *result);

/* Sends a message to the handle_cast of a C process or GenServer, by pid or name, without waiting. MESH_OK means that
 * the message was sent, not that it arrived. Thread-safe, and allowed in handlers.
 * Errors: MESH_EINVAL, MESH_EBADNAME, MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOPROCESS (no such local process or global
 * name, or the target is remote and this node is not in a cluster), MESH_EBUSY (the mailbox or the queue for
 * the link is full), MESH_ENOMEM, MESH_ESTOPPING.
 * In Elixir: GenServer.cast/2. */
MESH_API int mesh_gen_cast(mesh_node *node, const mesh_server *to, mesh_term message);

/* ---- Completion queues, for programs with their own event loop ---- */

/* A FIFO queue of completed asynchronous calls, with a file descriptor that is readable while the queue is not
 * empty. */
typedef struct mesh_queue mesh_queue;

/* A completed asynchronous call, as returned by mesh_queue_take. */
typedef struct mesh_completion {
    void *tag;          /* the tag that was passed to mesh_call_queued */
    int error;          /* MESH_OK, or an error as from mesh_call */
    mesh_result result; /* the call's outcome; release it with mesh_result_release */
} mesh_completion;

/* Creates a completion queue for mesh_call_queued. Destroy it with mesh_queue_destroy before stopping the node.
 * Errors: MESH_EINVAL (NULL), MESH_ESYSTEM (no file descriptor is available). */
MESH_API int mesh_queue_create(mesh_node *node, mesh_queue **queue);

/* Destroys a completion queue and closes its descriptor. Discards the queued completions and those of calls still in
 * flight; mesh_queue_waiting counts both. Results already taken stay valid. No other thread may be using the queue.
 * NULL is ignored. */
MESH_API void mesh_queue_destroy(mesh_queue *queue);

/* Returns the number of calls made through the queue that are in flight or whose completion has not been taken. To get
 * every tag back, take completions until this is 0. Returns 0 for NULL. Thread-safe. */
MESH_API size_t mesh_queue_waiting(mesh_queue *queue);

/* Returns the queue's file descriptor, or -1 for NULL. It is level-triggered: readable exactly while a completion is
 * queued. Poll it, but never read from it. */
MESH_API int mesh_queue_fd(const mesh_queue *queue);

/* Removes the oldest completion from the queue and writes it to *completion. Returns false, without waiting, if the
 * queue is empty or an argument is NULL. Thread-safe; any thread may release the result. */
MESH_API bool mesh_queue_take(mesh_queue *queue, mesh_completion *completion);

/* Calls a process without waiting, like mesh_call_async, and appends the outcome to a completion queue together with
 * tag. Thread-safe, and allowed in handlers.
 * Errors, after which no completion is queued: those of mesh_cast; MESH_EINVAL also if queue is NULL or belongs to
 * another node, and MESH_EBUSY if mesh_queue_waiting has reached 4,194,304. */
MESH_API int mesh_call_queued(mesh_node *node, const mesh_request *request, mesh_queue *queue, void *tag);

#ifdef __cplusplus
}
#endif

#endif
