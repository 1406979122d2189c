/* Undoing a durable step while its activation continues. A step is undone after a refused speculation; after a failure
 * that a caller's value has caused, such as a key that is too long; after mesh_roll_back; and in a typed process, after
 * an error or after a refusal that follows a change.
 *
 * In all but the first case, a crash would discard the step too, but it would also end all joins, fail the queued calls
 * and start a back-off. Instead only the message fails. The step's rows, tables, output and timers are taken back
 * like those of a speculation (reload.h), and the state is restored from the store. So a step that succeeds takes no
 * extra snapshot. A restore wipes what is not saved, such as the deferred replies of others, so a state that shows no
 * change is kept.
 *
 * If that is impossible, as in a first step whose init has made the state, the activation ends without a back-off.
 * Either way, nothing since the last save is kept. All functions run in a step, on the process's coroutine. */
#ifndef ACTOR_DURABLE_UNDO_H
#define ACTOR_DURABLE_UNDO_H

#include "actor/durable/rows.h"
#include "actor/durable/step.h"
#include "actor/runtime/reload/reload.h"
#include "base/util/bytes.h"

/* ---- Savepoints ----
 *
 * A savepoint is a point to which a step can roll back. Every step has one, which each partial save renews. A
 * speculation has a nested savepoint. It is a restore that may be refused without ending the activation
 * (actor/runtime/reload/reload.h). Tables have no log to roll back. If one has changed, the overlay is replaced with an
 * empty one, which rereads the store. So no savepoint follows a change to a table. */

struct savepoint {
    struct rows_position rows;
    struct posts_item **posts; /* the end of posts->steps, or NULL if the gate had no posts */
    uint64_t generation;       /* the generation of the tables */
};

struct savepoint savepoint_of(const struct gate *g);

/* Implement state_ops.begin_speculation and end_speculation. */
struct savepoint_speculation *savepoint_begin_speculation(struct coroutine *c);
void savepoint_end_speculation(struct coroutine *c, struct savepoint_speculation *spec, bool accepted);

/* ---- Refusals ---- */

/* A copy of the bytes of the state's struct, including its unsaved members. If they do not fit, their hash is kept
 * instead. */
struct undo_image {
    size_t len; /* 0 if the image is unknown */
    uint8_t bytes[COPY_FEW_MAX];
};

/* A step's baseline, taken when its handler begins or commits. An undo compares the step with it to find changes. */
struct undo {
    struct reload_speculation speculation;
    struct step_digest before;
    bool forgets;      /* mesh_forget was called before the baseline was taken */
    bool ends;         /* a stop or mesh_forget was requested before the baseline was taken */
    bool follows_work; /* init or restore has left changes or output in the step, which a rollback would take too */
    struct undo_image image;
};

/* The answer to the message of a step that is undone. */
struct undo_refusal {
    struct message *call; /* the call, which holds its reply; or NULL */
    bool uses_key;
    bool ends_chain;   /* the message is a chained timer, which only restore can set again */
    bool may_continue; /* undo_in_place may be tried */
};

/* undo_begin takes the step's baseline, and undo_end releases it. The worker is entered. In the first step of an
 * activation, undo_begin takes a snapshot. undo_end may also be called without a baseline. */
void undo_begin(struct step *s);
void undo_end(struct step *s);

/* Whether the running method has changed something, so that its refusal must roll the step back. If so, a warning is
 * logged. Otherwise a reply is enough. Runs as user code. */
bool undo_is_needed(struct step *s);

/* Records that user code on c answers the call m with a refusal and goes on, as a hook does with a status of 400. That
 * counts only for the call of the running step. c may be NULL, and need not run a step. */
void undo_note_refusal(const struct coroutine *c, const struct message *m);

/* Implements state_ops.on_refusal. The caller keeps the reply that the handler has given. */
void undo_on_refusal(struct step *s);

/* Returns whether the error rc fails only the message, and not the process (failure_spares_process). If so, consumes m,
 * and sets *refusal. m is NULL if the handler has succeeded, but its snapshot has failed. */
bool undo_refuse(struct step *s, struct message *m, int rc, struct undo_refusal *refusal);

/* Rolls the step back within its activation. Returns false if the activation cannot continue. */
bool undo_in_place(struct step *s, const struct undo_refusal *refusal);

/* Withdraws the timers of a step that is not undone in place. Those for other processes would outlast the activation.
 */
void undo_abandon(struct step *s);

/* Adds the refusal to the step, after its rollback. */
void undo_reply(struct step *s, const struct undo_refusal *refusal);

#endif
