/* Reliable messages from durable processes: posts, which are handled exactly once, and persistent reminders.
 *
 * Call these functions only from a handler of the process self, in the thread that runs the handler. Their effect is
 * saved atomically with the state that the handler leaves, and is discarded if that save fails.
 *
 * Posts, returned posts, reminders and the outcomes of fetches are saved messages. One whose handler fails is retried,
 * as mesh_module sets. After the last attempt a post is returned, and the others become dead letters.
 * docs/reference/durability.md has the rules. */
#ifndef MESH_DURABLE_H
#define MESH_DURABLE_H

#include <mesh/call.h>
#include <mesh/process.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Sends a cast from a durable process to a durable process, which may be itself, with exactly-once delivery. The post
 * is saved with the sender's state and resent until the receiver has saved the result of handling it, so it survives
 * kills, partitions and outages of any length. Posts to one receiver arrive in order. The receiving handler is saved as
 * a single step even if it makes calls, and its own casts and messages are sent after it returns.
 *
 * An undeliverable post is not handled, and comes back to the sender's handle_returned (mesh/module.h). The reason is
 * :crashed (it has used up the receiver's post_attempts), :not_durable (the receiver is not durable), :too_big (it is
 * too large for a link) or :dropped (by an operator). The node logs the return, and the sender must undo its half of
 * the work.
 * request: copied; its timeout_ms is ignored.
 * Errors: MESH_EINVAL (NULL, or self is not durable), MESH_ECONTEXT (called from terminate), MESH_EBADNAME,
 * MESH_EBADID, MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOMEM, MESH_ELIMIT (the process has 100,000 unacknowledged posts, or
 * the step 512 MiB of posts and reminders). */
MESH_API int mesh_post(mesh_process *self, const mesh_request *request);

/* Schedules a persistent reminder for the calling durable process. When it is due, handle_info receives {:reminder,
 * name, at, missed, message}, even if the process was passivated, its node restarted or its shard moved. at is the due
 * time, and missed counts the later repeats that have also passed and are skipped. mesh_forget cancels all reminders.
 * name: 1 to 255 bytes of UTF-8, delivered as a binary. Replaces any reminder of the same name. In init and
 * restore, one that is already due is delivered first, and replaced afterwards; and one that repeats with the same
 * interval and message keeps its times.
 * at_ms: the due time in milliseconds since 1970 (UTC), by the node's clock. A past time fires immediately, and
 * its repeats count from that time. 0 means at once, and its repeats count from now.
 * every_ms: the repeat interval; 0 for once. A repeat fires only after the handling of the previous one is saved.
 * message: copied; nil if data is NULL.
 * Errors: MESH_EINVAL (NULL, self is not durable, a time after the year 9999, or one from 10 ms to March 1973, which
 * looks like a delay), MESH_ECONTEXT (called from terminate), MESH_EBADNAME, MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOMEM,
 * MESH_ELIMIT (the process has 1,000 reminders, or the step 512 MiB of posts and reminders). */
MESH_API int mesh_remind(mesh_process *self, const char *name, uint64_t at_ms, uint64_t every_ms, mesh_term message);

/* Schedules a reminder that repeats every every_ms, and is first due after one interval. In init and restore, a
 * reminder that has this name and interval keeps its times instead, so a process may set it at every start.
 * Errors: those of mesh_remind; MESH_EINVAL also if every_ms is 0. */
MESH_API int mesh_remind_every(mesh_process *self, const char *name, uint64_t every_ms, mesh_term message);

/* Cancels the calling durable process's reminder of this name. An unknown name is not an error.
 * Errors: MESH_EINVAL (NULL, or self is not durable), MESH_ECONTEXT (called from terminate), MESH_EBADNAME,
 * MESH_ENOMEM. */
MESH_API int mesh_cancel_reminder(mesh_process *self, const char *name);

/* Saves what the running handler has done so far, waits for the store, and sends the handler's casts, publications and
 * events. A later refusal or failure undoes only what follows. A process that is not durable has sent everything
 * already, and only gets MESH_OK.
 *
 * In a call with an idempotency key, it uses up the key, so that the saved part never runs twice. If the call then gets
 * no reply, or a refusal with 429 or 503, a repeat gets MESH_ENOREPLY.
 * In init and restore it saves nothing, and only sends their casts, messages and publications.
 * Errors: MESH_EINVAL (NULL); MESH_ECONTEXT (the handler has a post, reminder or fetch, or has answered its call with a
 * key, and so must be saved as one step; or the caller is snapshot or another thread); those of the snapshot, such as
 * MESH_ETOOBIG; MESH_ENOTSAVED and MESH_ELOST (the store has refused the save, so the step fails); that of an earlier
 * roll-back, or of a failure that fails the typed method. */
MESH_API int mesh_commit(mesh_process *self);

/* Undoes the running step of a durable process, and refuses its message: return mesh_roll_back(self, 409, reason). A
 * plain reply of {:error, reason} would commit what the handler has done so far.
 *
 * The state, tables, posts, reminders, fetches and unsent messages return to the last save. The caller gets {:error,
 * reason}, even if the handler has replied. For a saved message it is a failed attempt, and for a cast it is logged.
 * A changed state is restored from the store, so members that are not saved start anew, and the activation may end
 * (docs/reference/durability.md#rolling-back). A process that is not durable cannot undo its changes, so its caller
 * gets MESH_ECRASHED with {:refused, reason}. A typed actor then keeps them, and any other crashes.
 * status: the HTTP status for a live client or a typed route, from 400 to 599, or 0. Other callers do not see it.
 * With 429 or 503, the refusal is not saved under the call's idempotency key.
 * reason: nil if data is NULL. If it is malformed or oversized, the handler fails with MESH_ECRASHED.
 * Returns MESH_ECRASHED, which the handler must return in turn. */
MESH_API int mesh_roll_back(mesh_process *self, int status, mesh_term reason);

/* Returns the number of the attempt, from 1, if the running handler has a saved message. Otherwise returns 0. An
 * attempt counts if its handler failed, or if its node is known to have died during it. So 1 does not prove that the
 * handler has not run before. */
MESH_API uint32_t mesh_attempt(const mesh_process *self);

#define MESH_ATTEMPT_KEY_SIZE 33 /* 32 hexadecimal digits and a NUL */

/* Writes a key that is the same in every attempt of the running handler's saved message, on every node and in the retry
 * of its dead letter. Every other message has another key, as has each occurrence of a repeating reminder. Use it as
 * the idempotency key of an outside effect, such as a payment. It is no secret. Errors: MESH_EINVAL (NULL, or self is
 * not durable), MESH_ECONTEXT (the handler has no saved message), MESH_ENOMEM. */
MESH_API int mesh_attempt_key(mesh_process *self, char key[MESH_ATTEMPT_KEY_SIZE]);

/* Asks for the running handler's saved message to be delivered again after delay_ms. This uses up no attempt, and the
 * process keeps running. Return MESH_OK afterwards: the handler's changes and messages are saved as usual, so make only
 * those that may be made again. Later posts between the same two processes wait; other reminders do not. Setting or
 * cancelling the reminder in the same handler overrides the request.
 * Errors: MESH_EINVAL (NULL, or self is not durable), MESH_ECONTEXT (the handler has no saved message). */
MESH_API int mesh_retry_after(mesh_process *self, uint32_t delay_ms);

#ifdef __cplusplus
}
#endif

#endif
