/* Process functions: identity, stopping, monitors and links, timers, and tasks.
 *
 * Call a function that takes a mesh_process only from that process's handlers, in the thread that runs them. The other
 * functions are thread-safe and allowed in handlers. Pids and references are plain values that can be copied. */
#ifndef MESH_PROCESS_H
#define MESH_PROCESS_H

#include <mesh/module.h>
#include <mesh/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- Identity ----
 *
 * self is the handle that was passed to the running handler, and must not be NULL. In a task, every function that
 * would act on the process fails with MESH_ECONTEXT. The id, capability, pid, shard and epoch can be read there until
 * the handler returns, and are empty or zero afterwards. Both mistakes are logged. */

/* Returns the node on which the calling process runs. */
MESH_API mesh_node *mesh_process_node(const mesh_process *self);

/* Returns the handle of the process whose callback the calling thread is running, or NULL on any other thread, in a
 * task and in mesh_blocking. It serves code that is not passed `self`. */
MESH_API mesh_process *mesh_process_here(void);

/* Writes the calling process's pid to *pid.
 * In Elixir: self/0. */
MESH_API void mesh_self(const mesh_process *self, mesh_pid *pid);

/* Returns the calling process's id. The bytes are valid until the handler returns. */
MESH_API mesh_bytes mesh_id(const mesh_process *self);

/* Returns the id as a C string, which is valid until the handler returns, and so may be assigned to a string of a typed
 * state or result. An id that contains a NUL gives "", which a request refuses with MESH_EBADID, because the part
 * before the NUL is the id of another process. */
MESH_API const char *mesh_id_text(const mesh_process *self);

/* Returns the name of the calling process's capability, which is valid until the node stops. A supervised process
 * belongs to no capability, and gets "". */
MESH_API const char *mesh_capability(const mesh_process *self);

/* Returns the number of the calling process's shard within its capability. */
MESH_API uint32_t mesh_shard(const mesh_process *self);

/* Returns a fencing token, with which an external system can reject writes from an older copy of the process. The token
 * is higher for each new holder of the shard, and never decreases on a node. Read it for every write, because it also
 * grows while the process runs: when two nodes that both held the shard reconnect, and about a second after a node
 * joins or returns, if the linked nodes outnumber those still lost.
 *
 * A copy that no longer exists may have had a higher token: if its node was partitioned and no node joins afterwards,
 * or if its node started with a fast clock and has not been linked to this one since. mesh_raise_epoch recovers from
 * that. */
MESH_API uint64_t mesh_epoch(const mesh_process *self);

/* Immediately raises the fencing token (mesh_epoch) of the process's whole shard to more than `above`. Call it with the
 * token that an external system reports when it rejects a write. This fences out the copy that has that token, so if
 * that copy may still be running, first wait until its writes have stopped.
 * Errors: MESH_EINVAL (self is NULL, or above is 2^62 - 1 or more). */
MESH_API int mesh_raise_epoch(mesh_process *self, uint64_t above);

/* ---- Ending ---- */

/* Stops the calling process when the current handler returns. Calls and casts left in its mailbox go, in order, to a
 * new process with the same id; messages addressed to its pid are dropped. A durable process keeps its saved state, and
 * so does an id that has made a checkpoint. Any other snapshot is deleted, so that the next process starts with init.
 * Has no effect in snapshot and terminate.
 *
 * A typed actor that is durable only because its node has a store must say what becomes of its state. Unless the
 * handler has called mesh_forget or mesh_checkpoint first, mesh_stop fails with MESH_EINVAL, and so does its callback.
 * reason: the exit reason; :normal if data is NULL.
 * Errors: MESH_EINVAL, MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOMEM.
 * In Elixir: {:stop, reason, state}. */
MESH_API int mesh_stop(mesh_process *self, mesh_term reason);

/* Crashes the process when its handler returns, which discards the unsaved state. Returns MESH_ECRASHED, so write:
 * return mesh_crash(self, reason). Any other callback must return that error to fail. A malformed or oversized reason
 * is ignored. */
MESH_API int mesh_crash(mesh_process *self, mesh_term reason);

/* Saves a snapshot of the calling process when the current handler returns. If the process later ends without a newer
 * snapshot, even by a crash or mesh_stop, the next process with its id starts from this one. From then on only
 * mesh_forget deletes the id's snapshot, except that a custom store cannot tell that to a later process. A durable
 * process saves its state anyway.
 * Errors: MESH_EINVAL (self is NULL, or the module has no snapshot callback). */
MESH_API int mesh_checkpoint(mesh_process *self);

/* Declares that the running handler leaves the saved state as it found it, so that a durable process takes no snapshot
 * in this step. Call it anywhere in the handler; it covers the whole handler and no other. Idempotency keys, posts,
 * reminders, tables and tags are still saved, and the reply still waits for earlier saves. A change that the handler
 * does make to the state may be lost; the option check_read_only detects that. Has no effect outside a handler, or if
 * the module is not durable.
 * Errors: MESH_EINVAL (self is NULL). */
MESH_API int mesh_read_only(mesh_process *self);

/* Stops the calling process when the current handler returns, and deletes its saved state, reminders, tables
 * and tags atomically with the handler's other effects. Its pending posts and idempotency keys remain, as do the rows
 * that detect duplicate posts (see `short_lived` and `mesh reclaim`) or keep attempt keys unique. The next message to
 * its id starts it with `init`. Has no effect in `snapshot` and `terminate`.
 * Errors: MESH_EINVAL (self is NULL, or the snapshot is in a custom store without `forget`). */
MESH_API int mesh_forget(mesh_process *self);

/* Sends an exit signal to a process, which then ends with reason. A process that traps exits receives the message
 * {:EXIT, from, reason} instead, unless the reason is :kill. If its handler is suspended in a call, that call returns
 * MESH_ESTOPPING.
 *
 * The signal is queued like a message, so earlier messages are handled first. Later calls fail with MESH_ECRASHED and
 * the reason, as in OTP. Later casts and infos are dropped and counted, and monitors and links receive the reason.
 * Unlike with mesh_stop, no message is passed on to a new process with the same id.
 * Errors: MESH_EINVAL (NULL, including reason.data), MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOPROCESS, MESH_ENOMEM,
 * MESH_EBUSY (as for mesh_monitor; locally only for a signal that the process would trap).
 * In Elixir: Process.exit/2. */
MESH_API int mesh_exit(mesh_node *node, const mesh_pid *pid, mesh_term reason);

/* ---- Messages, monitors and links by pid ----
 *
 * These functions, and mesh_exit, also work on processes of other nodes. If that node is not connected, it is dialled,
 * and the operations are queued in order; a full queue gives MESH_EBUSY. If the connection fails, messages are dropped
 * and counted, and monitors and links fire with the reason :noconnection, as they do when a connection breaks. MESH_OK
 * from mesh_send or mesh_exit means that the message was sent, not that it arrived. On a node outside any cluster, a
 * message to a remote pid fails with MESH_ENOPROCESS, and a monitor or link fires immediately with :noconnection. */

/* Sends a message to the handle_info of the process with this pid, without waiting.
 * Errors: MESH_EINVAL, MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOPROCESS, MESH_EBUSY (the mailbox or the queue for the
 * process's node is full), MESH_ENOMEM.
 * In Elixir: send/2. */
MESH_API int mesh_send(mesh_node *node, const mesh_pid *pid, mesh_term message);

/* Monitors the process pid, and writes the monitor's reference to *ref. When that process ends, the calling process's
 * handle_info receives {:DOWN, ref, :process, pid, reason}, once. If the process does not exist, the message arrives
 * immediately with the reason :noproc.
 * Errors: MESH_EINVAL, MESH_ENOMEM, MESH_ELIMIT (this process has a million monitors, or this node a million remote
 * monitors and links), MESH_EBUSY (the queue for the other node is full; or the process's mailbox is, and so is the
 * node's memory for queued messages).
 * In Elixir: Process.monitor/1. */
MESH_API int mesh_monitor(mesh_process *self, const mesh_pid *pid, mesh_ref *ref);

/* Removes a monitor created by mesh_monitor, and discards its DOWN message if that is already in the mailbox. An
 * unknown ref is not an error.
 * Errors: MESH_EINVAL (NULL). */
MESH_API int mesh_demonitor(mesh_process *self, const mesh_ref *ref);

/* Links the calling process with the process pid: if either ends with a reason other than :normal, the other receives
 * an exit signal with that reason. If pid does not exist, the caller receives an exit signal with :noproc. A process
 * that ends because the other was passivated or moved saves its snapshot first.
 * Errors: those of mesh_monitor.
 * In Elixir: Process.link/1. */
MESH_API int mesh_link(mesh_process *self, const mesh_pid *pid);

/* Removes the link between the calling process and the process pid, if there is one.
 * Errors: MESH_EINVAL (NULL).
 * In Elixir: Process.unlink/1. */
MESH_API int mesh_unlink(mesh_process *self, const mesh_pid *pid);

/* Sets whether the calling process traps exits: if so, an exit signal does not end it, but reaches its handle_info as
 * {:EXIT, pid, reason}.
 * self: must not be NULL.
 * In Elixir: Process.flag(:trap_exit, bool). */
MESH_API void mesh_trap_exits(mesh_process *self, bool trap);

/* ---- Time ---- */

/* Returns the wall-clock time in milliseconds since 1970 (UTC). In the test kit (mesh_test.h) it returns the simulated
 * time, which starts in 2026. Thread-safe. */
MESH_API uint64_t mesh_now_ms(void);

/* Converts a deadline that was computed from the system's wall clock to the clock of mesh_now_ms. Outside the test kit
 * it returns system_ms. In the kit, "30 s after the real time" becomes 30 s after the simulated time. A time that is
 * nearer to the simulated time than to the real one, or over a day before the real one, is unchanged. Thread-safe. */
MESH_API uint64_t mesh_from_system_ms(uint64_t system_ms);

/* The handle of a timer, for mesh_cancel_timer. It is passed by value; the fields are private. */
typedef struct mesh_timer {
    void *timer;
    uint64_t ticket;
    uint32_t worker;
} mesh_timer;

/* Starts a timer that sends message to the handle_info of a local process after delay_ms, which may be up to 30 years.
 * It fires up to about 1 ms late, unless its worker is busy, and even a full mailbox takes its message. One that a
 * process has set for itself passes a backlog, unless its delay is 0. The timers of a process that has ended are freed.
 * timer: may be NULL; receives a handle for mesh_cancel_timer. A timer that a typed actor sets for itself moves and is
 * saved with its state, unless the actor takes the handle. The timer then ends with the actor's unsaved members, as in
 * a move, an undo or a reload, and restore must set it again.
 * Errors: MESH_EINVAL (NULL, or a longer delay, such as a date), MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOMEM,
 * MESH_ESTOPPING, MESH_ENOPROCESS (pid is not of this node), MESH_ELIMIT (too many timers), MESH_EBUSY (the message has
 * 1 KiB or more, and the node's memory for queued messages is full), MESH_ECONTEXT (a typed actor with fields but
 * without restore takes the handle, and defers no reply). In Elixir: Process.send_after/3. */
MESH_API int mesh_send_after(mesh_node *node, uint64_t delay_ms, const mesh_pid *pid, mesh_term message,
                             mesh_timer *timer);

/* Starts a timer that sends message to the handle_info of a local process at each multiple of interval_ms from now,
 * until it is cancelled or the process ends. A late tick does not delay the later ones. A tick is skipped while the
 * previous one is queued or being handled.
 * timer: as in mesh_send_after.
 * Errors: those of mesh_send_after; MESH_EINVAL also for an interval of 0. */
MESH_API int mesh_send_every(mesh_node *node, uint64_t interval_ms, const mesh_pid *pid, mesh_term message,
                             mesh_timer *timer);

/* Cancels a timer. Returns MESH_OK if the timer will not fire. The queued tick of a repeating timer is discarded too.
 * Errors: MESH_ENOPROCESS (it has fired its only time, or has been cancelled or freed), MESH_EINVAL (node is NULL). */
MESH_API int mesh_cancel_timer(mesh_node *node, mesh_timer timer);

/* ---- Tasks ---- */

/* A task: a lightweight thread that runs a function on the node's workers, on its own stack, and may suspend like a
 * handler. */
typedef struct mesh_task mesh_task;

/* The function that a task runs. mesh_await passes on its return value. */
typedef int (*mesh_task_fn)(mesh_node *node, void *arg);

/* Starts a task that runs fn(node, arg).
 * task: receives a handle, which must be passed to mesh_await until that succeeds, or to mesh_detach. Pass NULL for a
 * detached task.
 * Errors: MESH_EINVAL, MESH_ESUSPENDED (max_suspended tasks already exist, or a handler or task asks for a handle
 * while max_suspended of them wait; or the caller's capability has its share of either), MESH_ESTOPPING. */
MESH_API int mesh_spawn(mesh_node *node, mesh_task_fn fn, void *arg, mesh_task **task);

/* Like mesh_spawn, for a tool that must work while the application overloads the node, such as an admin endpoint. The
 * task is counted separately, and it waits and runs mesh_blocking on the stacks and threads that are reserved for the
 * node's own services. Keep such tasks few and short, and do not use them for the application's work.
 * Errors: MESH_EINVAL, MESH_ESUSPENDED (max_suspended + 256 of them already exist), MESH_ESTOPPING. */
MESH_API int mesh_spawn_service(mesh_node *node, mesh_task_fn fn, void *arg, mesh_task **task)
    __attribute__((warn_unused_result));

/* Waits for a task to return, then frees it. Blocks a plain thread; suspends a handler or task.
 * The results, strings and lists that the task has received or built then last until the calling handler or task
 * returns. On a plain thread they last until its next mesh_spawn, but results at most until the node stops.
 * timeout_ms: 0 or MESH_NEVER waits without limit.
 * value: may be NULL; receives the task function's return value.
 * Errors, after which the task continues and must be awaited again: MESH_EINVAL (task is NULL), MESH_ETIMEOUT,
 * MESH_ECONTEXT (called from snapshot or a completion callback), MESH_ESTOPPING (the calling process must end;
 * this is reported once, and a second mesh_await waits for the task). */
MESH_API int mesh_await(mesh_task *task, uint32_t timeout_ms, int *value);

/* Gives up the handle of a task, which continues and is freed when it returns. Does not wait. Ignores NULL. */
MESH_API void mesh_detach(mesh_task *task);

/* Frees all results, strings and lists that the calling task has received or built, except those that a struct keeps
 * (mesh/actor.h). A task that runs for ever calls this after each round. On a plain thread, it frees those of the tasks
 * that it has awaited.
 * Errors: MESH_ECONTEXT (called from a handler, a completion callback or a function of mesh_blocking). */
MESH_API int mesh_release_all(void);

/* Runs fn(arg) on a helper thread, where it may make blocking system calls, and waits for it to return. The calling
 * handler is suspended meanwhile: its process handles no other message, but other processes are not delayed. In a plain
 * thread, fn is called directly. fn must not use a mesh_process. The helper thread blocks signals, so give a program
 * that fn starts an empty signal mask (docs/reference/threads.md).
 * While max_threads functions run, or the capability's share of them, further ones wait for at most 30 s: in order of
 * arrival, except that capabilities take turns, as do the subjects of live clients.
 * Errors, after which fn has not run: MESH_EINVAL (NULL); in a handler or task, MESH_ESUSPENDED (max_suspended or a
 * share of it is reached) and MESH_ESYSTEM (no thread became free); in snapshot or a completion callback,
 * MESH_ECONTEXT. */
MESH_API int mesh_blocking(mesh_node *node, void (*fn)(void *arg), void *arg);

#ifdef __cplusplus
}
#endif

#endif
