/* Runs a discovery source on a libuv loop. */
#include <assert.h>
#include <stdlib.h>

#include "net/discovery/driver_io.h"

/* Performs all due actions, and arms the timer for the next. */
static void driver_on_timer(uv_timer_t *timer)
{
    struct discovery *d = timer->data;
    struct source_action action;
    uint64_t now_ms = clock_now_ms();
    assert(!d->stopping);
    while (source_next(d->source, now_ms, &action))
        d->ops->perform(d, &action);
    d->env.changed(d->env.context);
    if (d->stopping)
        return;
    uint64_t next_ms = source_next_ms(d->source);
    if (next_ms != ROSTER_FOREVER)
        uv_timer_start(&d->timer, driver_on_timer, next_ms > now_ms ? next_ms - now_ms : 1, 0);
}

void driver_open(struct discovery *d, const struct driver_ops *ops, const struct discovery_env *env,
                 struct source *source)
{
    d->ops = ops;
    d->env = *env;
    d->source = source;
    d->timer.data = d;
    uv_update_time(env->loop);
    uv_timer_init(env->loop, &d->timer); /* these timer calls cannot fail */
    uv_timer_start(&d->timer, driver_on_timer, 0, 0);
    driver_hold(d);
}

void driver_schedule(struct discovery *d)
{
    if (!d->stopping)
        uv_timer_start(&d->timer, driver_on_timer, 0, 0);
}

void driver_release(struct discovery *d)
{
    assert(d->handles > 0);
    if (--d->handles > 0)
        return;
    assert(d->stopping);
    void (*stopped)(void *context) = d->stopped;
    void *context = d->stopped_context;
    source_destroy(d->source);
    free(d);
    if (stopped != NULL)
        stopped(context);
}

static void driver_on_timer_closed(uv_handle_t *handle)
{
    driver_release(handle->data);
}

void discovery_note_wrong_cookie(struct discovery *d, const char *name)
{
    if (d->source->ops->on_wrong_cookie != NULL)
        d->source->ops->on_wrong_cookie(d->source, name, clock_now_ms());
}

const struct discovery_status *discovery_status_of(const struct discovery *d)
{
    return &d->source->status;
}

void discovery_stop(struct discovery *d, void (*stopped)(void *context), void *context)
{
    assert(!d->stopping);
    d->stopping = true;
    d->stopped = stopped;
    d->stopped_context = context;
    if (d->ops->close != NULL)
        d->ops->close(d);
    uv_close((uv_handle_t *)&d->timer, driver_on_timer_closed);
}
