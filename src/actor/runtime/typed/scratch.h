/* The scratch of a callback or task: its temporary memory, and the facts that decide how a typed method ends.
 *
 * The scratch is created on first use, so a callback that needs none pays nothing. It is freed, with the callback's
 * results, when the callback returns. Only the code on the coroutine, or its blocking function, may use it. */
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
    int failure;              /* the error of the first post, reminder, table write, send or commit that has failed */

    /* Used only with guard_states, to check the pointers in the state (pointers.c). */
    const void *block; /* a copy of the pointer that is stored after the state, to detect an overrun of the state */
    bool tracks_views;
    uint32_t view_count;
    struct pointers_view *views;
};

struct scratch *scratch_of(struct coroutine *c);

/* Returns the arena for new values of the struct or list `owner`. Returns NULL if `owner` must own them itself: outside
 * a callback, or in a state that is not copied. If owner is NULL, returns the calling code's arena. Any thread. */
struct arena **scratch_memory_for(const void *owner);

/* Copies a term into the scratch. Aborts without memory. */
mesh_term scratch_copy(struct coroutine *c, mesh_term term);

/* Returns rc, the result of a post, reminder, table write or broadcast, and records the first error. Any thread. */
int scratch_note_effect(int rc);

/* The same for a send or a timer, but only if its arguments are at fault. A receiver that is busy or gone is not. */
int scratch_note_send(int rc);

/* Frees the scratch of c, if it has one. */
void scratch_release(struct coroutine *c);

#endif
