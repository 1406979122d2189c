/* What a process can do besides calling: know itself, stop, watch others, set timers, run tasks.
 *
 * Functions that take a mesh_process are for its own handlers, in the thread that runs them; the others may be called
 * from any thread and inside handlers. Pids and references are plain values. */
#ifndef MESH_PROCESS_H
#define MESH_PROCESS_H

#include <mesh/module.h>
#include <mesh/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- Itself: self is what the handler was given, and never NULL ---- */

/* The node that the process runs on. */
MESH_API mesh_node *mesh_process_node(const mesh_process *self);

/* The process's pid. In Elixir: self/0. */
MESH_API void mesh_self(const mesh_process *self, mesh_pid *pid);

/* The process's id; valid until the handler returns. */
MESH_API mesh_bytes mesh_id(const mesh_process *self);

/* The process's shard in its capability. */
MESH_API uint32_t mesh_shard(const mesh_process *self);

/* A fencing token, by which another system can refuse the writes of an older copy of the process. It is higher for each
 * new holder of the shard, and never decreases on a node. Read it for every write, because it also grows while the
 * process lives: when two nodes meet that both held the shard, and about a second after a node has joined or returned,
 * if the linked nodes outnumber those that are still lost.
 *
 * A copy that no longer exists can have had a higher one: if its node was cut off and no node joins afterwards, or if
 * its node started with a clock that was ahead, and has not been linked to this one since. See mesh_raise_epoch. */
MESH_API uint64_t mesh_epoch(const mesh_process *self);

/* Makes mesh_epoch greater than `above`, at once and for the whole shard. Call it with the token that the other system
 * has reported when it refuses a write. It fences out the copy with that token, so if that one may still run, wait
 * until its writes have stopped. Errors: MESH_EINVAL if above is 2^62 - 1 or more. */
MESH_API int mesh_raise_epoch(mesh_process *self, uint64_t above);

/* ---- Ending ---- */

/* Ends the process after the running handler, with a reason (data NULL: :normal). Calls and casts that wait in its
 * mailbox start the next process of this id, in order; what was sent to its pid is dropped. That one begins with init:
 * snapshots are forgotten, but for a checkpoint of this process. In terminate it does nothing. Errors: MESH_EINVAL,
 * MESH_EBADTERM, MESH_ETOOBIG. In Elixir: {:stop, reason, state}. */
MESH_API int mesh_stop(mesh_process *self, mesh_term reason);

/* Gives the reason of a crash; a handler returns its value: return mesh_crash(self, reason). Returns MESH_ECRASHED. */
MESH_API int mesh_crash(mesh_process *self, mesh_term reason);

/* Saves a snapshot after the running handler, from which the next process begins if this one ends without another, also
 * by a crash or by mesh_stop. MESH_EINVAL: the module has no snapshot function. */
MESH_API int mesh_checkpoint(mesh_process *self);

/* Ends a durable process after the running handler, and deletes its state and its reminders together with what that
 * handler has done. Posts that are under way stay, and what tells repeated posts and calls with a key apart. The next
 * message to its id begins with `init`. MESH_EINVAL: its module is not durable. */
MESH_API int mesh_forget(mesh_process *self);

/* Sends an exit signal: the process ends with the reason unless it traps exits, in which case it gets the info
 * {:EXIT, from, reason}; the reason :kill cannot be trapped. A handler that is suspended gets MESH_ESTOPPING from the
 * call it waits in. The signal has its place among the messages: what stands before it in the mailbox is handled; of
 * what stands behind it, calls get MESH_ECRASHED with the reason (as callers in OTP do), casts and infos are dropped
 * and counted, monitors and links learn the reason. Unlike after mesh_stop nothing of that goes to the next process of
 * the id: an exit is a failure. Errors: MESH_EINVAL (also without a reason), MESH_EBADTERM, MESH_ETOOBIG,
 * MESH_ENOPROCESS. In Elixir: Process.exit/2. */
MESH_API int mesh_exit(mesh_node *node, const mesh_pid *pid, mesh_term reason);

/* ---- Others ----
 *
 * Processes of other nodes are watched, linked and written to like those of this one. If there is no link to their
 * node, the functions here (and mesh_exit) ask for one, and what they begin waits for it, in order, up to a limit:
 * MESH_EBUSY. When none comes, messages are dropped and counted; monitors and links end with the reason :noconnection,
 * as they do when a link breaks. MESH_OK from mesh_send and mesh_exit says that it is on its way, no more. A node that
 * is not connected to others gives MESH_ENOPROCESS for messages, and :noconnection at once for the rest. */

/* Sends an info: handle_info of the process gets it. Errors: MESH_EINVAL, MESH_EBADTERM, MESH_ETOOBIG,
 * MESH_ENOPROCESS, MESH_EBUSY, MESH_ENOMEM, MESH_ESTOPPING. In Elixir: send/2. */
MESH_API int mesh_send(mesh_node *node, const mesh_pid *pid, mesh_term message);

/* Watches a process: when it ends, self gets the info {:DOWN, ref, :process, pid, reason}, once; at once with the
 * reason :noproc if there is no such process. Errors: MESH_EINVAL, MESH_ENOMEM; of processes of other nodes also
 * MESH_EBUSY, and MESH_ELIMIT (a million monitors and links to and from there). In Elixir: Process.monitor/1. */
MESH_API int mesh_monitor(mesh_process *self, const mesh_pid *pid, mesh_ref *ref);

/* Stops watching; a DOWN that is already in the mailbox is dropped. A ref that is not watched is no error. */
MESH_API int mesh_demonitor(mesh_process *self, const mesh_ref *ref);

/* Links two processes: when one ends with a reason other than :normal, the other gets an exit signal with it.
 * A pid that is no process gives self an exit signal with :noproc. Errors as of mesh_monitor. In Elixir:
 * Process.link/1.
 */
MESH_API int mesh_link(mesh_process *self, const mesh_pid *pid);
MESH_API int mesh_unlink(mesh_process *self, const mesh_pid *pid);

/* Turns exit signals into infos {:EXIT, pid, reason}. In Elixir: Process.flag(:trap_exit, bool). */
MESH_API void mesh_trap_exits(mesh_process *self, bool trap);

/* ---- Time ---- */

/* Milliseconds since 1970 in UTC, as the machine believes; in a test of mesh_test.h those of its clock, which begins in
 * 2026. Any thread. */
MESH_API uint64_t mesh_now_ms(void);

/* A timer, passed by value. The fields are the library's. */
typedef struct mesh_timer {
    void *timer;
    uint64_t ticket;
    uint32_t worker;
} mesh_timer;

/* Sends an info to a process of this node after delay_ms (at most 16 ms late while its worker is not blocked), which
 * may be up to 100 years. timer: may be NULL. Errors: MESH_EINVAL, MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOMEM,
 * MESH_ESTOPPING, MESH_ENOPROCESS (a pid of another node). In Elixir: Process.send_after/3. */
MESH_API int mesh_send_later(mesh_node *node, uint64_t delay_ms, const mesh_pid *pid, mesh_term message,
                             mesh_timer *timer);

/* The same by its first name. As a function it takes 49 days at most, which is how programs have it that were built
 * with the first version. */
MESH_API int mesh_send_after(mesh_node *node, uint32_t delay_ms, const mesh_pid *pid, mesh_term message,
                             mesh_timer *timer);
#define mesh_send_after(...) mesh_send_later(__VA_ARGS__)

/* Cancels a timer: MESH_OK if it will not fire, MESH_ENOPROCESS if it has fired or was cancelled before. */
MESH_API int mesh_cancel_timer(mesh_node *node, mesh_timer timer);

/* ---- Tasks ---- */

/* A lightweight thread of the node: a function on a stack of its own that may suspend like a handler. */
typedef struct mesh_task mesh_task;
typedef int (*mesh_task_fn)(mesh_node *node, void *arg);

/* Starts a task. task: NULL if nobody will await it; else exactly one mesh_await must end it.
 * Errors: MESH_EINVAL, MESH_ENOMEM, MESH_ESUSPENDED, MESH_ESTOPPING. */
MESH_API int mesh_spawn(mesh_node *node, mesh_task_fn fn, void *arg, mesh_task **task);

/* Waits for a task to return and frees it; value (may be NULL) gets what fn returned. Blocks a thread, suspends a
 * handler or task. timeout_ms: 0 waits without end. Errors: MESH_EINVAL; MESH_ETIMEOUT, and MESH_ESTOPPING inside a
 * handler that is to end: the task goes on and must still be awaited. MESH_ESTOPPING comes once: the handler that
 * awaits again waits until the task returns. Also MESH_ESUSPENDED and MESH_ECONTEXT as mesh_call. */
MESH_API int mesh_await(mesh_task *task, uint32_t timeout_ms, int *value);

/* Runs fn(arg), which may block in the system, on a thread outside the workers, and waits for it: the handler is
 * suspended meanwhile, its process handles nothing else, and nobody else is delayed. fn may not call functions of a
 * mesh_process. In a plain thread it runs fn directly. Errors: MESH_EINVAL, MESH_ESYSTEM (no thread left). */
MESH_API int mesh_blocking(mesh_node *node, void (*fn)(void *arg), void *arg);

#ifdef __cplusplus
}
#endif

#endif
