/* Reliable messages from durable processes: posts, which are handled exactly once, and persistent reminders.
 *
 * Call these functions only from a handler of the process self, in the thread that runs the handler. Their effect is
 * saved atomically with the state that the handler leaves, and is discarded if that save fails. docs/snapshots.md
 * describes durable processes. */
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
 * An undeliverable post is not handled, and comes back to the sender's handle_info as {:returned, reason, {capability,
 * module, id}, payload}. The reason is :crashed (it crashed the receiver 8 times), :not_durable (the receiver is not
 * durable) or :too_big (it is too large for a link).
 * request: copied; its timeout_ms is ignored.
 * Errors: MESH_EINVAL (NULL, or self is not durable), MESH_ECONTEXT (called from terminate), MESH_EBADNAME,
 * MESH_EBADID, MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOMEM, MESH_ELIMIT (the process has 100,000 unacknowledged posts). */
MESH_API int mesh_post(mesh_process *self, const mesh_request *request);

/* Schedules a persistent reminder for the calling durable process. When it is due, handle_info receives {:reminder,
 * name, at, missed, message}, even if the process was passivated, its node restarted or its shard moved. at is the due
 * time, and missed counts the later repeats that have also passed and are skipped. mesh_forget cancels all reminders.
 * name: 1 to 255 bytes of UTF-8, delivered as a binary. Replaces any reminder of the same name.
 * at_ms: the due time in milliseconds since 1970 (UTC), by the node's clock. A past time fires immediately.
 * every_ms: the repeat interval; 0 for once. A repeat fires only after the handling of the previous one is saved.
 * message: copied; nil if data is NULL.
 * Errors: MESH_EINVAL (NULL, self is not durable, or a time after the year 9999), MESH_ECONTEXT (called from
 * terminate), MESH_EBADNAME, MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOMEM, MESH_ELIMIT (the process has 1,000
 * reminders). */
MESH_API int mesh_remind(mesh_process *self, const char *name, uint64_t at_ms, uint64_t every_ms, mesh_term message);

/* Cancels the calling durable process's reminder of this name. An unknown name is not an error.
 * Errors: MESH_EINVAL (NULL, or self is not durable), MESH_ECONTEXT (called from terminate), MESH_EBADNAME,
 * MESH_ENOMEM. */
MESH_API int mesh_cancel_reminder(mesh_process *self, const char *name);

#ifdef __cplusplus
}
#endif

#endif
