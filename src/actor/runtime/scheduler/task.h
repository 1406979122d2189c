/* Tasks, which are functions that run on a coroutine and may suspend, and blocking functions on helper threads.
 *
 * A service task does the node's own work. It has threads (helpers.h) and stacks (coroutine.h) that user code cannot
 * use up. */
#ifndef ACTOR_RUNTIME_SCHEDULER_TASK_H
#define ACTOR_RUNTIME_SCHEDULER_TASK_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/process.h>

#include "actor/runtime/scheduler/helpers.h"
#include "base/util/threads/shortage.h"

struct capability;
struct coroutine;
struct dispatch;
struct mesh_task;
struct runtime;
struct worker;

enum { TASK_SERVICES_MARGIN = 256 /* how far service tasks may exceed max_suspended */ };

/* Implements mesh_spawn, in user code on any thread. task is NULL for a task that nobody will await. Fails with
 * MESH_ESTOPPING or MESH_ESUSPENDED. */
MUST_CHECK int task_spawn(struct runtime *rt, mesh_task_fn fn, void *arg, struct mesh_task **task);

/* Implements mesh_spawn_service. Otherwise like task_spawn. */
MUST_CHECK int task_spawn_service(struct runtime *rt, mesh_task_fn fn, void *arg, struct mesh_task **task);

/* Like task_spawn, for a task that has no side effects, so that the durable step that spawns it may still be retried.
 * It must not use the spawner's state, which it does not pin. It is a service task if the caller is one. */
MUST_CHECK int task_spawn_without_effect(struct runtime *rt, mesh_task_fn fn, void *arg, struct mesh_task **task);

/* Reserves a coroutine so that the calling handler or task can wait, or returns false at the limit. A handler that has
 * lost its worker does not rejoin it for this check, so that its retries cannot block the worker. */
MUST_CHECK bool task_reserve_wait(struct runtime *rt);

/* Starts a detached service task from any thread. It never fails, even while the node stops or is at its limit. */
void task_start(struct runtime *rt, mesh_task_fn fn, void *arg);

/* Like task_start, but queues the task on w, the running worker (after worker_enter). w may be NULL. */
void task_start_on(struct runtime *rt, struct worker *w, mesh_task_fn fn, void *arg);

/* Like task_start_on, but `helper` selects the threads for its blocking functions: HELPER_USER for user code. */
void task_start_as(struct runtime *rt, struct worker *w, enum helper_kind helper, mesh_task_fn fn, void *arg);

/* Like task_start_on, but the task waits behind the queued processes of a capability, which may be NULL. */
void task_start_behind(struct runtime *rt, struct worker *w, const struct capability *capability, mesh_task_fn fn,
                       void *arg);

/* These return the capability for which a task works, or NULL, and the threads for its blocking functions. */
const struct capability *task_capability(const struct mesh_task *task);
enum helper_kind task_kind(const struct mesh_task *task);

/* Like task_start_on, unless the node is stopping or a test injects a shortage. Returns whether the task started. */
MUST_CHECK bool task_start_unless_stopping(struct runtime *rt, struct worker *w, mesh_task_fn fn, void *arg);

/* Runs a task on c, the running coroutine. */
void task_run(struct worker *w, struct coroutine *c, struct mesh_task *task);

/* Applies state_ops.admit_task_call to the task on c, whose follows_step is set. */
MUST_CHECK int task_admit_call(struct worker *w, struct coroutine *c, const struct dispatch *call);

/* Implements mesh_await, in user code on any thread. On success, it frees the task. value may be NULL. */
MUST_CHECK int task_await(struct mesh_task *task, uint32_t timeout_ms, int *value);

/* Suspends the calling task, from user code. A stop waits for the sleep to end. Fails with MESH_ESUSPENDED. */
MUST_CHECK int task_sleep(uint32_t ms);

/* Take and drop a reference to an awaited task. */
void task_hold(struct mesh_task *task);
void task_drop(struct mesh_task *task);

/* Returns the task's worker and coroutine, encoded as by waiting_at, or 0 before its start and after its end.
 * Thread-safe. If the caller is that worker, the value stays valid until it runs the next handler. */
uint32_t task_where(struct mesh_task *task);

/* Whether the task is running, and awaited by the coroutine whose call_number is `number`. Thread-safe. */
bool task_is_awaited(struct mesh_task *task, uint64_t number);

/* Whether a process that a drain has interrupted awaits this task, directly or through other tasks. Thread-safe. */
bool task_is_overdue(struct mesh_task *task);

/* Prevents the coroutine that awaits a crashed task from ever resuming, and returns that coroutine, or NULL if none
 * awaits the task now. Call it on a plain thread. */
struct coroutine *task_freeze_waiter(struct mesh_task *task);

/* Runs fn(arg) on a helper thread, and suspends c meanwhile. Call it inside the runtime. Fails with MESH_ECONTEXT,
 * MESH_ESUSPENDED (except for HELPER_STORE and HELPER_BACKGROUND), or MESH_ESYSTEM if no thread was free in time. */
MUST_CHECK int task_block(struct worker *w, struct coroutine *c, enum helper_kind kind, void (*fn)(void *arg),
                          void *arg);

/* Suspends the calling coroutine, from user code, without a helper thread. begin(arg, job) starts an operation that
 * calls task_end(job) once, on any thread, possibly before begin returns. That must happen even if no further handler
 * or task can start. Fails with MESH_ECONTEXT, without calling begin, if the caller cannot suspend. */
struct task_job;
MUST_CHECK int task_suspend(void (*begin)(void *arg, struct task_job *job), void *arg);
void task_end(struct task_job *job);

/* Like task_block, in user code on any thread. A plain thread runs fn itself. */
MUST_CHECK int task_blocking_as(enum helper_kind kind, void (*fn)(void *arg), void *arg);

/* Like task_blocking_as, for a library function that waits on behalf of its caller. */
MUST_CHECK int task_blocking(struct runtime *rt, void (*fn)(void *arg), void *arg);

/* Returns the kind of helper threads that mesh_blocking uses in the calling code. */
enum helper_kind task_helper_kind(void);

/* Sets the kind of helper threads that mesh_blocking uses, and returns the previous kind for the caller to restore.
 * HELPER_STORE marks a store's callback, whose calls inherit only the deadline of the process's first message. */
enum helper_kind task_set_helper_kind(enum helper_kind kind);

/* Returns a hash that identifies the gateway client whose call c is handling, or 0 if none. c may be NULL. */
uint64_t task_tenant(const struct coroutine *c);

#endif
