/* The fetches of durable processes, which are rows (fetch_record.h) and are scheduled like reminders.
 *
 * Before a request is sent, a *claim* is committed: the row then counts the attempt, and says that it may be in
 * progress. A claim needs a place in a lane (waiters.h). If a place is free, the first claim is part of the step that
 * starts the fetch.
 *
 * A request that is sent outlives its activation, and the next activation on this node adopts it. Any other activation
 * that finds a claim cannot know whether the request was sent, so that attempt is used up. An activation therefore
 * withdraws the claims that it has not sent, even when it crashes. An activation that finds another's claim saves
 * nothing until that claim is due. The claimant may be alive beyond a partition, and any save would keep it from saving
 * its outcome.
 *
 * The outcome is delivered like a reminder (delivery.h), in the step that deletes the row. The response is saved only
 * if that step fails or has to wait.
 *
 * All functions run in a step, on the process's coroutine. Those that take a message consume it. */
#ifndef ACTOR_FETCH_SAVED_H
#define ACTOR_FETCH_SAVED_H

#include "actor/fetch/transfer.h"
#include "actor/runtime/process/fate.h"

struct actor;

/* These run as user code. fetch_saved_start replaces a fetch of the same name. Errors: MESH_ENOMEM, MESH_ETOOBIG. */
int fetch_saved_start(struct coroutine *c, mesh_bytes name, const struct fetch_record *record,
                      const struct services_lane *lane);
int fetch_saved_cancel(struct coroutine *c, mesh_bytes name);

/* Whether the row of the transfer's fetch still holds this activation's claim for that transfer. */
bool fetch_saved_is_current(const struct rows *rows, const struct transfer *t);

/* Schedules a retry or delivers the outcome of a current transfer that has ended. If the request was sent, the process
 * is notified of the transfer once more when this step is saved. The caller holds a reference to t. */
enum fate fetch_saved_end(struct coroutine *c, struct message *m, struct transfer *t);

/* Handles a tick (owned.h): ends the transfers whose rows were deleted, and resumes the fetches that a move has
 * withheld. */
void fetch_saved_on_tick(struct coroutine *c);

/* Keeps the requests that an ended activation has sent, other than streams, as orphans (waiters.h) for the next
 * activation. Runs outside any step. */
void fetch_saved_keep_transfers(struct runtime *rt, struct actor *a);

/* These implement the hooks fire, resume and withdraw of struct fetch_hooks. */
enum fate fetch_saved_fire(struct coroutine *c, struct message *m, const struct store_row *row);
bool fetch_saved_resume(struct coroutine *c);
void fetch_saved_withdraw(struct coroutine *c);

#endif
