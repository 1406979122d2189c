/* Driver that runs a discovery source (source.h) on a libuv loop, with one timer and a callback for socket actions.
 * Every strategy embeds a struct discovery as its first member, and starts it with driver_open.
 *
 * A strategy calls driver_hold before it opens a handle, and driver_release when that has closed. discovery_stop
 * closes the timer and the strategy's handles. After the last one, the strategy is freed and `stopped` is called. */
#ifndef NET_DISCOVERY_DRIVER_IO_H
#define NET_DISCOVERY_DRIVER_IO_H

#include <uv.h>

#include "base/util/clock.h"
#include "net/discovery/strategy.h"

struct driver_ops {
    /* Performs an action of the source, such as a query. NULL if the source has no actions. */
    void (*perform)(struct discovery *d, const struct source_action *action);

    /* Closes the strategy's handles. NULL if it has none. */
    void (*close)(struct discovery *d);
};

/* The state common to all running strategies. Each is one heap allocation, with this as its first member. */
struct discovery {
    const struct driver_ops *ops;
    struct discovery_env env;
    struct source *source;
    uv_timer_t timer;
    unsigned handles; /* the number of libuv handles that have not closed yet */
    bool stopping;
    void (*stopped)(void *context);
    void *stopped_context;
};

/* Initializes a zeroed strategy on env's loop, and takes ownership of the source. The source first runs in the loop's
 * next iteration. */
void driver_open(struct discovery *d, const struct driver_ops *ops, const struct discovery_env *env,
                 struct source *source);

/* Schedules the source for the next loop iteration, after it was given input. Repeated calls are coalesced. */
void driver_schedule(struct discovery *d);

static inline void driver_hold(struct discovery *d)
{
    d->handles++;
}

/* Counts a libuv handle as closed. After the last one, it frees the strategy. */
void driver_release(struct discovery *d);

#endif
