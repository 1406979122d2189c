/* The scratch of a callback or task: its temporary memory, and the facts that decide how a typed method ends.
 *
 * The scratch is created on first use, so a callback that needs none pays nothing. It is freed, with the callback's
 * results, when the callback returns. That of a task goes to whoever awaits it (leftovers.h). Only the code on the
 * coroutine, or its blocking function, may use it. */
#ifndef ACTOR_RUNTIME_TYPED_SCRATCH_H
#define ACTOR_RUNTIME_TYPED_SCRATCH_H

#include <mesh/call.h>

#include "actor/runtime/typed/scanned_rows.h"
#include "base/term/fields/pieces.h"

struct arena;
struct coroutine;
struct kept_block;
struct leftovers;
struct pointers_view;
struct runtime;

struct scratch {
    struct arena *memory;     /* the arena, which also holds this struct */
    mesh_term refusal;        /* the reason of mesh_refusef, or empty */
    mesh_term callee_refusal; /* the reason of the latest mesh_invoke that was refused, or empty */
    int status;               /* the HTTP status of `refusal` */
    int failure;              /* the error of the first post, reminder, table write, send or commit that has failed */

    /* The leftovers of the awaited tasks, or NULL. In a task, the first element holds the task's own pieces. */
    struct leftovers *leftovers;
    /* In a task: how often the scratch has grown, and the count at which its size is checked next. */
    size_t uses, uses_at_check;

    struct scanned_rows rows;

    /* These fields are set only with guard_states, or for a state with unsaved strings or lists (typed_state_begin). */
    const struct kept_block *block; /* the state's block when the callback began; also detects an overrun of it */
    mesh_bytes argument;            /* the term that was passed to the callback */
    bool tracks_views;
    uint32_t view_count;
    struct pointers_view *views;
};

struct scratch *scratch_of(struct coroutine *c);

/* Returns the arena for new values of the struct or list `owner`. Returns NULL if `owner` must own them itself: outside
 * a process, or in a state that is not copied. If owner is NULL, returns the calling code's arena. Any thread. */
struct arena **scratch_memory_for(const void *owner);

/* Returns who, besides the struct `owner`, frees the values that it owns (pieces.h). Any thread. */
struct pieces_place scratch_place_of(const void *owner);

/* Gives the running task the strings and lists of a typed result, which it may free by releasing their reply. */
void scratch_lend(struct coroutine *c, const mesh_result *reply, struct arena *memory);

/* Takes the scratch and the results of the task on c, or returns NULL if it has neither. Call it inside the runtime. */
struct leftovers *scratch_hand_over(struct coroutine *c);

/* Gives the leftovers of an awaited task to the calling handler, task or plain thread. */
void scratch_inherit(struct leftovers *leftovers);

/* Limits or reports the memory that tasks have left behind. A plain thread calls it only when it spawns a task. */
void scratch_check_leftovers(struct runtime *rt);

/* Implements mesh_release_all, in user code on any thread. */
int scratch_release_all(void);

/* Copies a term into the scratch. Aborts without memory. */
mesh_term scratch_copy(struct coroutine *c, mesh_term term);

/* Returns rc, the result of a post, reminder, table write or broadcast, and records the first error. Any thread. */
int scratch_note_effect(int rc);

/* Like scratch_note_effect, for a send or a timer. It records the error only if the arguments are at fault, and not if
 * the receiver is busy or gone. */
int scratch_note_send(int rc);

/* Frees the scratch of c, if it has one. */
void scratch_release(struct coroutine *c);

#endif
