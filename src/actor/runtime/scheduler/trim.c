/* Returns unused memory to the system after a burst of load: see trim.h. */
#include "actor/runtime/scheduler/trim.h"

#if defined(__GLIBC__)
#include <malloc.h>
#endif

#include "actor/runtime/message/timers.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/containers/buffers.h"
#include "base/util/alloc.h"
#include "base/util/minmax.h"
#include "base/util/os/os_clock.h"
#include "base/util/threads/threads.h"

/* The amounts below which a trim is not worth its time. */
enum { TRIM_BYTES_MIN = 2 << 20, TRIM_OBJECTS_MIN = 4096 };

#define TRIM_TURN_NS UINT64_C(1000000000)
#define TRIM_RETRY_NS UINT64_C(10000000000) /* the retry interval if messages in use keep pages from being freed */
#define TRIM_NS_PER_TIMER UINT64_C(10000)   /* the pause between scans of the timers, per timer: under 1 % of a core */
#define TRIM_PAUSE_FACTOR 10000             /* periodic trims take at most 1/TRIM_PAUSE_FACTOR of a core */

uint64_t trim_period_ns = UINT64_C(60000000000);

/* A poll callback that makes one worker empty its caches. */
struct trim_callback {
    struct poll_callback callback; /* must be first */
    _Atomic bool pending;          /* the callback is queued. The worker's release pairs with trim_start's acquire */
};

struct trim {
    struct runtime *rt;
    struct threads thread;
    _Atomic bool requested; /* trim_request has been called; accessed relaxed */
    /* While a trim runs, the fields below are constant. trim_run's release store pairs with trim_turn's acquire. */
    _Atomic bool running;
    bool frees_memory, frees_timers; /* the resources that the thread's current run must free */
    uint64_t due_ns;                 /* the time of the next periodic trim; written by trim_run */

    uint64_t turn_ns;
    uint64_t ended; /* the number of processes that had ended by the last turn */
    uint64_t peak_bytes, peak_processes;
    uint64_t resident, retry_ns;                  /* the message pool's size before its last trim, and when to retry */
    uint64_t timers, timers_ended, timers_due_ns; /* the timers and ended processes at the last scan; when to rescan */
    struct trim_callback callbacks[];
};

static void trim_on_request(struct worker *w, struct poll_callback *callback)
{
    worker_trim(w);
    buffers_trim_cache();
    atomic_store_explicit(&((struct trim_callback *)callback)->pending, false, memory_order_release);
}

struct trim *trim_create(struct runtime *rt)
{
    struct trim *trim = must_calloc(1, sizeof *trim + rt->worker_count * sizeof *trim->callbacks);
    trim->rt = rt;
    trim->due_ns = os_now_ns() + trim_period_ns;
    (void)threads_init(&trim->thread, &(struct threads_options){.name = "mesh-trim", .max = 1}); /* cannot fail */
    for (uint32_t i = 0; i < rt->worker_count; i++)
        trim->callbacks[i].callback.run = trim_on_request;
    return trim;
}

void trim_stop(struct trim *trim)
{
    if (trim != NULL)
        threads_fini(&trim->thread);
}

void trim_request(struct runtime *rt)
{
    atomic_store_explicit(&rt->trim->requested, true, memory_order_relaxed);
}

void trim_at_once(struct worker *w)
{
    trim_request(w->runtime);
    w->runtime->trim->turn_ns = 0;
}

void trim_note_freed(struct runtime *rt, uint64_t objects)
{
    if (objects >= TRIM_OBJECTS_MIN)
        trim_request(rt);
}

/* ---- On the thread ---- */

static void trim_run(void *arg)
{
    struct trim *trim = arg;
    if (trim->frees_timers)
        timers_drop_orphans(trim->rt);
    if (trim->frees_memory) {
        const uint64_t cpu_ns = os_clock_ns(CLOCK_THREAD_CPUTIME_ID);
        message_pool_trim(&trim->rt->messages);
        buffers_trim_depot();
#if defined(__GLIBC__)
        malloc_trim(0); /* without this, glibc returns only the free memory at the end of a heap */
#endif
        const uint64_t pause_ns = (os_clock_ns(CLOCK_THREAD_CPUTIME_ID) - cpu_ns) * TRIM_PAUSE_FACTOR;
        trim->due_ns = os_now_ns() + max_u64(pause_ns, trim_period_ns);
    }
    atomic_store_explicit(&trim->running, false, memory_order_release);
}

/* ---- On worker 0 ---- */

/* Whether an amount has fallen to half of its peak, and by at least min. If so, the peak is reset to the amount. */
static bool trim_has_fallen(uint64_t *peak, uint64_t now, uint64_t min)
{
    const bool fallen = now <= *peak / 2 && *peak - now >= min;
    if (fallen || now > *peak)
        *peak = now;
    return fallen;
}

/* Whether the message pool needs a trim. A trim that freed pages is repeated: busy workers may empty caches late. */
static bool trim_has_unused_messages(struct trim *trim, uint64_t now_ns)
{
    const struct message_pool_usage usage = message_pool_read_usage(&trim->rt->messages);
    if (usage.unused < TRIM_OBJECTS_MIN || (usage.resident == trim->resident && now_ns < trim->retry_ns))
        return false;
    trim->resident = usage.resident;
    trim->retry_ns = now_ns + TRIM_RETRY_NS;
    return true;
}

static bool trim_has_fewer_bytes(struct trim *trim)
{
    struct backlog *backlog = &trim->rt->backlog;
    const uint64_t bytes = atomic_load_explicit(&backlog->bytes, memory_order_relaxed);
    const uint64_t peak = atomic_exchange_explicit(&backlog->peak_bytes, bytes, memory_order_relaxed);
    return trim_has_fallen(&trim->peak_bytes, peak, TRIM_BYTES_MIN);
}

/* Whether the process count has fallen far below its peak. Processes that ended since the last check still count. */
static bool trim_has_fewer_processes(struct trim *trim)
{
    const uint64_t before = trim->ended;
    trim->ended = 0;
    for (uint32_t i = 0; i < trim->rt->worker_count; i++)
        trim->ended += atomic_load_explicit(&trim->rt->workers[i].ended, memory_order_relaxed);
    return trim_has_fallen(&trim->peak_processes, runtime_live(trim->rt) + trim->ended - before, TRIM_OBJECTS_MIN);
}

static bool trim_may_have_orphans(struct trim *trim, uint64_t now_ns)
{
    const uint64_t timers = timers_count(trim->rt);
    if (timers < TRIM_OBJECTS_MIN || now_ns < trim->timers_due_ns ||
        (timers == trim->timers && trim->ended == trim->timers_ended))
        return false;
    trim->timers = timers;
    trim->timers_ended = trim->ended;
    trim->timers_due_ns = now_ns + timers * TRIM_NS_PER_TIMER;
    return true;
}

static void trim_start(struct trim *trim)
{
    for (uint32_t i = 0; trim->frees_memory && i < trim->rt->worker_count; i++)
        if (!atomic_exchange_explicit(&trim->callbacks[i].pending, true, memory_order_acquire))
            worker_defer_to_poll(&trim->rt->workers[i], &trim->callbacks[i].callback);
    atomic_store_explicit(&trim->running, true, memory_order_relaxed);
    if (threads_run(&trim->thread, trim_run, trim) != MESH_OK)
        trim_run(trim);
}

uint64_t trim_turn(struct worker *w)
{
    struct trim *trim = w->runtime->trim;
    if (w->runtime->simulation != NULL)
        return UINT64_MAX;
    if (w->now_ns + TRIM_TURN_NS / 8 < trim->turn_ns) /* run slightly early rather than wake the worker again */
        return trim->turn_ns;
    trim->turn_ns = w->now_ns + TRIM_TURN_NS;
    if (atomic_load_explicit(&trim->running, memory_order_acquire))
        return trim->turn_ns;
    buffers_expire();
    const bool messages = trim_has_unused_messages(trim, w->now_ns), bytes = trim_has_fewer_bytes(trim);
    const bool requested = atomic_exchange_explicit(&trim->requested, false, memory_order_relaxed);
    trim->frees_memory = trim_has_fewer_processes(trim) || messages || bytes || requested || w->now_ns >= trim->due_ns;
    trim->frees_timers = trim_may_have_orphans(trim, w->now_ns);
    if (trim->frees_memory || trim->frees_timers)
        trim_start(trim);
    return trim->turn_ns;
}
