/* Accounting of each capability's use of the node's bounded resources: see usage.h. */
#include "actor/runtime/scheduler/usage.h"

#include <assert.h>

#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/containers/share.h"

struct usage *usage_of(struct runtime *rt, const struct coroutine *c)
{
    const bool is_here = c != NULL && c->self.runtime == rt;
    if (!usage_is_shared(&rt->usages) || (is_here && c->helper == HELPER_SERVICE))
        return NULL;
    const struct capability *capability = is_here ? state_pins_capability_of(c) : NULL;
    return capability != NULL ? capability->usage : &rt->usages.outside;
}

void usage_begin_wait(struct coroutine *c)
{
    assert(c->usage == NULL);
    c->usage = usage_of(c->self.runtime, c);
    if (c->usage != NULL)
        atomic_fetch_add_explicit(&c->usage->waits, 1, memory_order_relaxed);
}

void usage_end_wait(struct coroutine *c)
{
    atomic_fetch_sub_explicit(&c->usage->waits, 1, memory_order_relaxed);
    c->usage = NULL;
}

/* Counts the worker's latest waits by arming them. The next regular arming stays due, because the worker also returns
 * its surplus of coroutines then. */
static void usage_count_waits(struct worker *w)
{
    const uint64_t arm_ns = w->arm_ns;
    coroutine_arm_waits(w);
    w->arm_ns = arm_ns;
}

/* No user can exceed its share before half of the limit is in use. Until then, short waits need not be counted. */
bool usage_may_wait(struct worker *w, const struct coroutine *c, uint32_t total, uint32_t limit)
{
    const struct usage *usage = total >= limit / 2 && c->helper == HELPER_USER ? usage_of(c->self.runtime, c) : NULL;
    if (usage == NULL)
        return true;
    if (w != NULL)
        usage_count_waits(w);
    const uint32_t held = atomic_load_explicit(&usage->waits, memory_order_relaxed);
    return held == 0 || share_has_room(held, total, limit);
}
