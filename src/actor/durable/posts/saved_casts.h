/* Saved casts: the casts by id of a typed step that changes saved data, and those that find no room on their way. Each
 * is a row (posts_rows.h) of that step, and stays until its receiver has handled it. cast_outbox.h sends them, and the
 * functions here change their rows.
 *
 * A durable receiver handles each exactly once. It keeps a mark, as for posts, but for one stream instead of its
 * sender, so the sender needs no stored number. The sender has that mark deleted when no copy can exist any more: the
 * rows are deleted, and every copy that it has ever sent is answered. No other activation can have sent one, because an
 * activation writes before it sends the casts that it has loaded, and the deletion would then be refused.
 *
 * The activation that loads a stream cannot know which copies exist. So one that moves or shuts down stops sending, and
 * saves a *seal* for each stream whose copies are all answered. The next activation commits the deletion of the seals
 * before it sends, so only one activation can rely on each. The mark of a stream that is loaded without a seal stays,
 * until posts_reclaim.h deletes it. cast_parking.h avoids the loads after other endings.
 *
 * Any other receiver gets a plain cast, once it has room and the deletion of the row is committed, and so at most once.
 *
 * The functions run in a step, on the process's coroutine, unless noted. */
#ifndef ACTOR_DURABLE_POSTS_SAVED_CASTS_H
#define ACTOR_DURABLE_POSTS_SAVED_CASTS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/call.h>
#include <mesh/trace.h>

struct cast_outbox_item;
struct coroutine;
struct gate;
struct step;
struct worker;

/* Returns MESH_ELIMIT if the process has too many casts and posts that have not arrived. */
int saved_casts_check_room(const struct step *s);

/* Adds the row of a cast to the step. The caller passes *item to cast_outbox_commit when the step is saved or
 * discarded. Errors: MESH_ELIMIT, MESH_ENOMEM. */
int saved_casts_add(struct step *s, const mesh_request *request, uint64_t address, const mesh_trace *trace,
                    struct cast_outbox_item **item);

/* Like saved_casts_add, but commits the item itself, after the step's other output. */
int saved_casts_add_last(struct step *s, const mesh_request *request, const mesh_trace *trace);

/* Does the work that the outbox leaves to its process: deletes rows, retires streams and ends pauses. No user code has
 * run in the step. */
void saved_casts_settle(struct step *s);

/* Deletes the rows of the casts that have arrived, and retires the streams that this empties. */
void saved_casts_drop_done(struct step *s);

/* Leaves the streams of the process on c to its next activation. It runs after `terminate`, in no step. May suspend. */
void saved_casts_leave(struct gate *g, struct coroutine *c);

/* Sends the casts of a process that was just loaded. May suspend. */
void saved_casts_resume(struct step *s);

/* Withdraws the casts whose rows an operator has deleted, and ends all pauses. The edit is saved. */
void saved_casts_reload(struct step *s);

/* Deletes the rows of casts for receivers that are not durable, ahead of the running step, which may be a handler's.
 * Then it sends those casts. May suspend. w and c: as for saved_casts_await. */
void saved_casts_hand_over(struct gate *g, struct worker *w, struct coroutine *c);

/* Waits until the saved casts for an address have arrived, except for the newest `tolerated`. The gate has an outbox.
 * c runs a step of the gate or one of its tasks, on the entered worker w; w NULL: its blocking function waits. until_ns
 * 0: no deadline. Errors: MESH_ETIMEOUT, MESH_ESTOPPING, MESH_ESUSPENDED, and those that say that the receiver is
 * absent. */
int saved_casts_await(struct gate *g, struct worker *w, struct coroutine *c, uint64_t address, uint32_t tolerated,
                      uint64_t until_ns);

#endif
