/* The scratch of a callback or task: its temporary memory, and the facts that decide how a typed method ends.
 *
 * It is created on first use, and freed with the results when the callback returns, so one that needs none pays
 * nothing. Only the code that runs on the coroutine uses it, or its blocking function. */
#ifndef ACTOR_RUNTIME_TYPED_SCRATCH_H
#define ACTOR_RUNTIME_TYPED_SCRATCH_H

#include <mesh/term.h>

struct arena;
struct coroutine;
struct pointers_view;

struct scratch {
    struct arena *memory;     /* the arena, which also holds this struct */
    mesh_term refusal;        /* the reason of mesh_refusef, or empty */
    mesh_term callee_refusal; /* the reason of the latest mesh_invoke that was refused, or empty */
    int status;               /* the HTTP status of `refusal` */
    int failure;              /* the error of the first effect that has failed */

    /* On a node that checks its handlers; see pointers.h. */
    const void *block; /* the pointer behind the state, which an overrun would change */
    bool tracks_views;
    uint32_t view_count;
    struct pointers_view *views;
};

struct scratch *scratch_of(struct coroutine *c);

/* Returns the arena for the new values of the struct or list `owner`, or NULL if it must own them itself: outside a
 * callback, and in a state that is not copied. If owner is NULL, returns the calling code's arena. Any thread. */
struct arena **scratch_memory_for(const void *owner);

/* Copies a term into the scratch. Aborts without memory. */
mesh_term scratch_copy(struct coroutine *c, mesh_term term);

/* Returns rc, the result of a post, reminder, table write or broadcast, and records the first error. Any thread. */
int scratch_note_effect(int rc);

/* Frees the scratch of c, if it has one. */
void scratch_release(struct coroutine *c);

#endif
