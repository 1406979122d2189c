/* Flow control for casts that go through the shard owners of an Elixir Mesh node. Runs on any thread.
 *
 * The sender of a cast does not wait, so a burst to many ids would have the peer start all their actors at once. Its
 * owners would then exceed their 5 s, for everybody's calls too. So a peer gets a window of unconfirmed casts, and
 * further actors are throttled: they wait in a queue, and are admitted as casts are confirmed. */
#include <assert.h>

#include "base/util/container_of.h"
#include "node/beam/beam_state.h"

bool beam_window_enter(struct beam_actor *a, bool has_waited)
{
    struct beam_window *window = a->window;
    assert(!a->throttled);
    spin_lock(&a->beams->lock);
    a->throttled = !has_waited && (window->casts >= BEAM_WINDOW_CASTS || !list_is_empty(&window->throttled));
    if (a->throttled)
        list_append(&window->throttled, &beam_hold(a)->in_window);
    else
        window->casts++;
    spin_unlock(&a->beams->lock);
    return !a->throttled;
}

void beam_window_prefer(struct beam_actor *a)
{
    spin_lock(&a->beams->lock);
    if (a->in_window.next != NULL) { /* otherwise it is being admitted */
        list_remove(&a->in_window);
        list_append(a->window->throttled.next, &a->in_window);
    }
    spin_unlock(&a->beams->lock);
}

/* Dequeues the next actor if there is room, with the queue's reference. Otherwise ends the admission. */
static struct beam_actor *beam_window_next(struct beams *b, struct beam_window *window)
{
    struct beam_actor *a = NULL;
    spin_lock(&b->lock);
    window->admitting = window->casts < BEAM_WINDOW_CASTS && !list_is_empty(&window->throttled);
    if (window->admitting) {
        a = container_of(window->throttled.next, struct beam_actor, in_window);
        list_remove(&a->in_window);
    }
    spin_unlock(&b->lock);
    return a;
}

/* A cast that fails here re-enters this function. That call sees window->admitting and returns. */
void beam_window_leave(struct beams *b, struct beam_window *window)
{
    spin_lock(&b->lock);
    assert(window->casts > 0);
    window->casts--;
    const bool admits = !window->admitting;
    window->admitting = true;
    spin_unlock(&b->lock);
    for (struct beam_actor *a; admits && (a = beam_window_next(b, window)) != NULL; beam_drop(a)) {
        beam_lock(a);
        a->throttled = false;
        beam_unlock(a);
        beam_advance_or_reroute(a);
    }
}
