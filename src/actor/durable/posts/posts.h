/* Posts: casts between durable processes that are handled exactly once.
 *
 * The sender saves each post as a row with the step that made it, and resends it until the receiver acknowledges. The
 * receiver saves a mark, the highest number from that sender, with the step that handles the post. Three rules keep
 * this correct despite stale owners, lost acknowledgements and delayed duplicates:
 *
 * - A sender's numbers never restart, even after mesh_forget: the last one is in a row that only
 *   posts_reclaim.h deletes.
 * - Posts to one receiver are handled in order. A post is either sent after the previous one is acknowledged, or it is
 *   a *follower* (posts_queues.h), which is handled only if the mark is at its predecessor, and does not record a
 *   refusal. So a number up to the mark is always a duplicate, never an overtaken post.
 * - A post is given up or taken back only by the receiver recording it as refused. Later posts to that receiver
 *   wait until the sender has saved the return, because a higher mark would hide the refusal.
 *
 * Those rows stay for ever. So the posts of a `.short_lived` module, and those of a typed one that have no backlog
 * before them, are *reserved* instead: the receiver keeps a row from before the first copy is sent until the post is
 * handled, and handles no post without one. docs/internals/durable.md has the phases, and says why they are safe.
 *
 * The process sends its posts itself between handlers, driven by MESSAGE_POSTS. If it has ended, the scheduler of due
 * work (due.h) restarts it. All functions except posts_free need ownership of the process. */
#ifndef ACTOR_DURABLE_POSTS_POSTS_H
#define ACTOR_DURABLE_POSTS_POSTS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/call.h>

#include "actor/durable/gate.h"
#include "actor/runtime/process/fate.h"

struct actor;
struct coroutine;
struct incoming_request;
struct message;
struct posts;
struct posts_view;
struct runtime;
struct worker;

enum {
    POSTS_CRASHES = 8,   /* after this many MESH_ECRASHED, the sender takes a post back */
    POSTS_DROPPED = 255, /* stored in place of the count of crashes if an operator has taken the post back */
    POSTS_MAX = 100000,  /* the most unacknowledged posts that a process may have */
};

/* The `event` of a MESSAGE_POSTS. Its `subject` is the number of a post or a step, or for a pause the hash of a
 * queue. A POSTS_RETRY with 0 is for the outbox of saved casts. */
enum posts_event {
    POSTS_RETRY,    /* a back-off has ended; must be 0, which timers_signal_at sends */
    POSTS_RELEASED, /* the throttle has ended a pause: posts_throttle.h */
    POSTS_SAVED,
    POSTS_REFUSED, /* the receiver has refused the post permanently, or its return is being retried */
    POSTS_NONCE,   /* the receiver has made a reservation; the term is {:reserved, Nonce} */
    POSTS_SKIPPED, /* a follower was not handled */
    POSTS_EVENT_END,
};
#define POSTS_COMPLETED ((uint64_t)POSTS_EVENT_END) /* a copy has completed; its error code is added to this */

/* The number of marks at which a process evicts the saved ones from memory. Tests lower it. */
extern uint32_t posts_marks_cached;

/* The limit on a receiver's reservations. Tests lower it. */
extern uint32_t posts_reservations_max;

/* Implements mesh_post with validated arguments, in the handler on c. Errors: MESH_ELIMIT, MESH_ENOMEM. */
int posts_add(struct coroutine *c, const mesh_request *request);

/* Arranges for the running step's posts to be sent once it is saved. Call it before gate_save. */
void posts_end_step(struct coroutine *c);

/* Queues the posts in the rows of a process that was just loaded. With a shared store they are sent after the running
 * step's save or version check, because a failover can undo what a load has seen. Otherwise they are sent at once. */
void posts_resume(struct coroutine *c);

/* Rebuilds the queues from rows that were edited, and ends all pauses. Every step must be saved. */
void posts_reload(struct coroutine *c);

/* Logs that the post or saved cast with this number keeps failing, and saves why. */
void posts_report_row(struct coroutine *c, uint64_t number, int error);

/* Handles and consumes a MESSAGE_POSTS. */
enum fate posts_handle_event(struct runtime *rt, struct coroutine *c, struct message *m);

/* Handles and consumes an incoming post. */
enum fate posts_receive(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m);

/* Begins the first round of incoming posts (posts_receive.c) in an activation that follows a failed post. m is the
 * activation's first call. */
void posts_inherit_round(struct gate *g, const struct message *m, uint64_t now_ns);

/* These return, in order, whether a post has been sent and awaits its acknowledgement; whether any post is
 * unacknowledged; whether that is so, and a queue has waited in a throttle; and whether a post waits for the running
 * step. They accept NULL, and so does posts_free. */
bool posts_are_in_flight(const struct posts *posts);
bool posts_are_pending(const struct posts *posts);
bool posts_are_waiting(const struct posts *posts);
bool posts_are_fresh(const struct posts *posts);

void posts_free(struct posts *posts);

/* ---- posts_send.c: the sending of one copy of a post ---- */

struct posts_copy {
    uint64_t number;
    uint64_t predecessor; /* the number of the previous post if this one is a follower, else 0 */
    bool is_first;        /* tells the receiver that no earlier copy can have reached a handler */
};

/* Sends one copy of a post, and needs ownership of the sender a. After MESH_OK the sender gets exactly one
 * MESSAGE_POSTS with the outcome, and after an error none. */
int posts_send_copy(struct worker *w, struct actor *a, struct posts_copy copy, const struct posts_view *v);

/* Sends a request as a post. The caller has set its id, payload and callback. A closing capability refuses the post,
 * unless is_awaited says that a handler waits for it, since the capability must finish that handler's work. Any thread
 * may call this. */
int posts_send_request(struct runtime *rt, struct worker *w, const char *capability, const char *module,
                       bool is_awaited, struct incoming_request *request);

/* Whether the event says that the receiver is absent or overloaded. The copy has then reached no handler, and the posts
 * of other senders would fail too. */
bool posts_is_not_taken(uint64_t event);

#endif
