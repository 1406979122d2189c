/* The fetches of durable processes, which are rows (fetch_record.h) and are scheduled like reminders.
 *
 * Each send follows a committed *claim*, which counts the attempt. It needs a place in a lane (waiters.h). With
 * one, the first claim is part of the step that starts the fetch.
 *
 * An activation that finds another's claim cannot know whether the request was sent, so that attempt is used up. An
 * activation therefore withdraws the claims that it has not sent, even when it crashes. The finder saves nothing until
 * the claim is due, since the other may be alive beyond a partition, and any save would cost it its outcome.
 *
 * The outcome is delivered like a reminder (delivery.h), in the step that deletes the row. The response is saved only
 * if that step fails or has to wait.
 *
 * All functions run in a step, on the process's coroutine. Those that take a message consume it, and return false if
 * the actor is gone. */
#ifndef ACTOR_FETCH_SAVED_H
#define ACTOR_FETCH_SAVED_H

#include "actor/fetch/transfer.h"
#include "actor/runtime/process/fate.h"

/* In user code. The first replaces a fetch of the same name. Errors: MESH_ENOMEM, MESH_ETOOBIG. */
int fetch_saved_start(struct coroutine *c, mesh_bytes name, const struct fetch_record *record,
                      const struct services_lane *lane);
int fetch_saved_cancel(struct coroutine *c, mesh_bytes name);

/* Whether the row of a transfer still has its claim. */
bool fetch_saved_is_current(const struct coroutine *c, const struct transfer *t);

/* Removes a current transfer that has ended, and schedules a retry or delivers the outcome. The caller has a reference
 * to t. */
enum fate fetch_saved_end(struct coroutine *c, struct message *m, struct transfer *t);

/* Members of struct fetch_hooks. */
enum fate fetch_saved_fire(struct coroutine *c, struct message *m, const struct store_row *row);
bool fetch_saved_resume(struct coroutine *c);
void fetch_saved_withdraw(struct coroutine *c);

#endif
