/* The wait of a call for the saved casts before it: see saved_casts.h.
 *
 * The process cannot serve its outbox meanwhile, since its handler is the waiter or may be awaiting it. So the waiter
 * sends what is ready, and ends the pauses of its stream. The outbox wakes it for everything but the end of a pause. */
#include "actor/durable/posts/saved_casts.h"

#include "actor/durable/posts/cast_outbox.h"
#include "actor/durable/step.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/threads/wait.h"

struct saved_casts_waiter {
    struct cast_outbox_wait wait; /* must be the first member */
    struct deferred resumption;
    struct worker *home; /* the waiter's worker, or NULL if a blocking function waits */
    struct coroutine *coroutine;
    /* The futex word. Its release and acquire ensure that the waker has finished with this struct. */
    _Atomic uint32_t is_woken;
};

static void saved_casts_resume_waiter(struct worker *w, struct deferred *p)
{
    struct saved_casts_waiter *waiter = container_of(p, struct saved_casts_waiter, resumption);
    atomic_store_explicit(&waiter->is_woken, true, memory_order_release);
    coroutine_resume(w, waiter->coroutine, MESH_OK);
}

static void saved_casts_wake(struct cast_outbox_wait *wait)
{
    struct saved_casts_waiter *waiter = (struct saved_casts_waiter *)wait;
    if (waiter->home != NULL) {
        worker_defer(waiter->home, &waiter->resumption);
        return;
    }
    atomic_store_explicit(&waiter->is_woken, true, memory_order_release);
    wait_wake_all(&waiter->is_woken); /* the waiter may be gone, but a spurious wake-up is harmless */
}

/* Sleeps until a poll is due, or for a pause. Errors: MESH_ESUSPENDED. */
static int saved_casts_sleep(struct cast_outbox *o, struct saved_casts_waiter *waiter, uint64_t *pause_ns)
{
    atomic_store_explicit(&waiter->is_woken, false, memory_order_relaxed);
    if (!cast_outbox_watch(o, &waiter->wait))
        return MESH_OK;
    const int rc = step_pause(waiter->home, waiter->coroutine, &waiter->is_woken, pause_ns);
    if (cast_outbox_unwatch(o, &waiter->wait))
        return rc;
    while (!atomic_load_explicit(&waiter->is_woken, memory_order_acquire))
        if (waiter->home != NULL)
            coroutine_suspend_unreserved(waiter->home, waiter->coroutine);
        else
            wait_on_word(&waiter->is_woken, false, UINT64_MAX);
    return rc;
}

int saved_casts_await(struct gate *g, struct worker *w, struct coroutine *c, uint64_t address, uint32_t tolerated,
                      uint64_t until_ns)
{
    struct saved_casts_waiter waiter = {.wait = {address, tolerated, .wake = saved_casts_wake},
                                        .resumption.deliver = saved_casts_resume_waiter,
                                        .home = w,
                                        .coroutine = c};
    int rc;
    for (uint64_t pause_ns = 0; (rc = cast_outbox_poll(g->outbox, w, &waiter.wait)) == MESH_EBUSY;) {
        if (until_ns != 0 && clock_now_ns() >= until_ns)
            return MESH_ETIMEOUT;
        if (atomic_load_explicit(&g->runtime->stopping, memory_order_relaxed) ||
            (c->self.actor != NULL && actor_has_flag(c->self.actor, ACTOR_ENDING)))
            return MESH_ESTOPPING;
        if (waiter.wait.is_plain && (c->step != NULL || g->lent_step != NULL) && !gate_is_stale(g))
            saved_casts_hand_over(g, w, c);
        if ((rc = saved_casts_sleep(g->outbox, &waiter, &pause_ns)) != MESH_OK)
            return rc;
    }
    return rc;
}
