/* Runs a discovery source on a libuv loop. Source and timer both use uv_now, so the timer never fires early. */
#include <assert.h>
#include <stdlib.h>

#include <mesh/error.h>

#include "base/util/clock.h"
#include "base/util/random.h"
#include "base/util/reason.h"
#include "net/discovery/driver_io.h"

static uint64_t driver_kernel_random(void *context)
{
    (void)context;
    uint64_t value;
    return random_bytes(&value, sizeof value) == 0 ? value : clock_now_ns();
}

struct discovery_env driver_env(const struct discovery_env *env)
{
    struct discovery_env filled = *env;
    if (filled.random == NULL)
        filled.random = driver_kernel_random;
    return filled;
}

int driver_fail(const char *strategy, const struct discovery_env *env, int error, mesh_reason *reason)
{
    if (error == MESH_EBADNAME)
        return reason_set(reason, error, "%s: node: expected a name such as game@127.0.0.1, got \"%s\"", strategy,
                          env->node != NULL ? env->node : "");
    return reason_set(reason, error, "%s: %s", strategy, mesh_strerror(error));
}

uint64_t driver_now_ms(const struct discovery *d)
{
    return uv_now(d->timer.loop);
}

static void driver_perform(struct discovery *d, const struct source_action *action)
{
    if (action->kind == ACTION_SEEN)
        d->env.seen(d->env.context, action->name);
    else if (action->kind != ACTION_GONE)
        d->ops->perform(d, action);
    else if (d->env.gone != NULL)
        d->env.gone(d->env.context, action->name);
}

/* Performs all due actions, and arms the timer for the next. */
static void driver_on_timer(uv_timer_t *timer)
{
    struct discovery *d = timer->data;
    struct source_action action;
    uint64_t now_ms = driver_now_ms(d);
    while (!d->stopping && source_next(d->source, now_ms, &action))
        driver_perform(d, &action);
    if (!d->stopping && !d->ready && source_is_ready(d->source)) {
        d->ready = true;
        if (d->env.ready != NULL)
            d->env.ready(d->env.context);
    }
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
    d->env.node = NULL;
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

void discovery_note_failure(struct discovery *d, const char *name, struct roster_failure failure)
{
    roster_note_failure(&d->source->roster, mesh_str(name), failure);
}

bool discovery_next_absent(struct discovery *d, size_t *cursor, struct roster_absence *out)
{
    return roster_next_absent(&d->source->roster, cursor, driver_now_ms(d), out);
}

const char *discovery_dns_without_own(const struct discovery *d)
{
    return d->source->roster.has_listed_own ? NULL : d->dns_name;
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
