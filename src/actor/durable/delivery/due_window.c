/* The window of due work: see due_window.h. */
#include "actor/durable/delivery/due_window.h"

#include "actor/durable/durable.h"
#include "actor/runtime/runtime.h"
#include "actor/state/stored/load_slots.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "store/store.h"

enum { DUE_SAVES_PER_LOAD = 4, DUE_CREDIT_DIVISOR = 4, DUE_REPORT_AFTER_MS = 2000 };

uint32_t due_window_max = 2048;

/* Returns the number of processes that a queue admits. */
static uint64_t due_window_room(struct due_pass *pass, uint64_t waiting, uint64_t served, uint32_t max)
{
    if (waiting < max)
        return max - waiting;
    if (served >= pass->end)
        *pass = (struct due_pass){.end = served + waiting, .credit = max / DUE_CREDIT_DIVISOR + 1};
    return pass->credit;
}

static void due_window_spend(struct due_pass *pass, uint64_t count)
{
    pass->credit -= (uint32_t)min_u64(pass->credit, count);
}

/* Every herd closes the window now and then, which needs no operator. So only a long closure counts as a limit. */
static void due_window_count(struct due_window *window, struct runtime *rt, bool is_closed)
{
    const uint64_t closed_ns = due_window_closed_ns(window);
    if (!is_closed || closed_ns == 0)
        atomic_store_explicit(&window->closed_ns, is_closed ? clock_now_ns() : 0, memory_order_relaxed);
    else if (clock_now_ns() >= closed_ns + DUE_REPORT_AFTER_MS * NS_PER_MS)
        limit_reached(rt->limits, LIMIT_DUE_WINDOW);
}

uint32_t due_window_admit(struct due_window *window, struct runtime *rt, uint32_t wanted)
{
    const struct load_slots_progress loads = load_slots_read_progress(rt);
    struct store_health saves;
    store_read_health(rt->durable->store, &saves);
    const uint64_t for_loads =
        due_window_room(&window->loads, loads.waiting, loads.ended, due_window_max / DUE_SAVES_PER_LOAD + 1);
    const uint64_t for_saves =
        due_window_room(&window->saves, saves.waiting, saves.saved + saves.not_saved, due_window_max);
    const uint64_t admitted = min_u64(wanted, min_u64(for_loads, for_saves));
    due_window_spend(&window->loads, admitted);
    due_window_spend(&window->saves, admitted);
    due_window_count(window, rt, admitted == 0);
    return (uint32_t)admitted;
}
