/* Threads and lifecycle of the HTTP server's event loops, and the choice of their number. */
#include "gateway/http/loop.h"

#include <sched.h>

#include "base/util/container_of.h"
#include "base/util/os/os_clock.h"
#include "base/util/os/os_thread.h"
#include "gateway/http/stream.h"

/* The thresholds of load for adding and removing loops. Doubling the loops halves their load, so the gap between the
 * two percentages prevents oscillation. */
enum { LOOPS_BUSY_PERCENT = 70, LOOPS_CALM_PERCENT = 50, LOOPS_SAMPLE_NS = 250000000 };

void loop_post(struct loop *loop, struct loop_task *task)
{
    struct loop_task *first = atomic_load_explicit(&loop->tasks, memory_order_relaxed);
    do
        task->next = first;
    while (
        !atomic_compare_exchange_weak_explicit(&loop->tasks, &first, task, memory_order_release, memory_order_relaxed));
    if (first == NULL)
        uv_async_send(&loop->wakeup);
}

static void loop_run_tasks(struct loop *loop)
{
    struct loop_task *oldest = NULL, *next;
    for (struct loop_task *t = atomic_exchange_explicit(&loop->tasks, NULL, memory_order_acquire); t != NULL;
         t = next) {
        next = t->next;
        t->next = oldest;
        oldest = t;
    }
    for (struct loop_task *t = oldest; t != NULL; t = next) {
        next = t->next;
        t->run(t);
    }
}

static void loop_on_wakeup(uv_async_t *handle)
{
    struct loop *loop = handle->data;
    stream_pass_input(loop); /* this comes first, since the later steps may pause streams */
    stream_take_inbox(loop);
    loop_run_tasks(loop);
    if (atomic_load(&loop->sweep) && atomic_exchange(&loop->sweep, false))
        stream_sweep_all(loop);
    if (atomic_load(&loop->stop))
        uv_stop(&loop->uv);
}

static void loop_on_turn_end(uv_check_t *handle)
{
    stream_flush_all(handle->data);
}

/* Runs the delayed task and sends its output at once, because the loop may block before its next turn_end. */
static void loop_on_delay_end(uv_timer_t *handle)
{
    struct loop_task *task = handle->data;
    task->run(task);
    stream_flush_all(container_of(handle, struct loop, delay));
}

void loop_delay(struct loop *loop, struct loop_task *task)
{
    loop->delay.data = task;
    uv_timer_start(&loop->delay, loop_on_delay_end, 1, 0);
}

/* Completes the closing of all handles, and frees the loop. */
static void loop_free(struct loop *loop)
{
    uv_run(&loop->uv, UV_RUN_DEFAULT);
    if (uv_loop_close(&loop->uv) != 0)
        abort();
    recycler_clear(&loop->requests);
    recycler_clear(&loop->exchanges);
    free(loop);
}

static struct loop *loop_create(struct loops *all)
{
    struct loop *loop = calloc(1, sizeof *loop);
    if (loop == NULL || uv_loop_init(&loop->uv) != 0) {
        free(loop);
        return NULL;
    }
    if (uv_async_init(&loop->uv, &loop->wakeup, loop_on_wakeup) != 0) {
        loop_free(loop);
        return NULL;
    }
    uv_timer_init(&loop->uv, &loop->delay);
    uv_check_init(&loop->uv, &loop->turn_end);
    uv_check_start(&loop->turn_end, loop_on_turn_end);
    loop->wakeup.data = loop->turn_end.data = loop;
    loop->all = all;
    list_init(&loop->streams);
    list_init(&loop->unswept);
    loop->readers_end = &loop->readers;
    return loop;
}

static void loop_destroy(struct loop *loop)
{
    loop->closing = true;
    stream_close_all(loop);
    stream_take_inbox(loop);
    loop_run_tasks(loop);
    uv_close((uv_handle_t *)&loop->wakeup, NULL);
    uv_close((uv_handle_t *)&loop->turn_end, NULL);
    uv_close((uv_handle_t *)&loop->delay, NULL);
    loop_free(loop);
}

static void *loop_run(void *arg)
{
    struct loop *loop = arg;
    uv_run(&loop->uv, UV_RUN_DEFAULT);
    return NULL;
}

/* Runs a function on a temporary thread. Closing a loop's io_uring interrupts every thread that has used it, so a loop
 * that the program's own thread created or closed would later make a blocking call there fail with EINTR. */
static bool loops_call_on_new_thread(struct loops *all, void *(*run)(void *))
{
    pthread_t thread;
    return os_thread_start(&thread, NULL, "mesh-http", run, all) && pthread_join(thread, NULL) == 0;
}

static void *loops_create_next(void *arg)
{
    struct loops *all = arg;
    all->at[all->started] = loop_create(all);
    return NULL;
}

bool loops_init(struct loops *all, unsigned max_threads)
{
    cpu_set_t cores;
    if (max_threads == 0)
        max_threads = sched_getaffinity(0, sizeof cores, &cores) == 0 ? (unsigned)CPU_COUNT(&cores) : LOOPS_MAX;
    *all = (struct loops){.used = 1, .max = max_threads < LOOPS_MAX ? max_threads : LOOPS_MAX};
    all->sampled_ns = os_now_ns();
    return loops_call_on_new_thread(all, loops_create_next) && all->at[0] != NULL;
}

bool loops_start(struct loops *all)
{
    struct loop **loop = &all->at[all->started];
    if (*loop == NULL)
        loops_call_on_new_thread(all, loops_create_next);
    if (*loop == NULL || !os_thread_start(&(*loop)->thread, NULL, "mesh-http", loop_run, *loop))
        return false;
    all->started++;
    return true;
}

void loops_use(struct loops *all, unsigned count)
{
    count = count > all->min ? count : all->min;
    while (all->started < count && all->started < all->max && loops_start(all))
        continue;
    atomic_store_explicit(&all->used, count < all->started ? count : all->started, memory_order_release);
}

void loops_reserve(struct loops *all, unsigned count)
{
    all->min = count;
    loops_use(all, atomic_load_explicit(&all->used, memory_order_relaxed));
}

unsigned loops_wanted(unsigned used, unsigned max, uint64_t percent)
{
    if (percent > (uint64_t)used * LOOPS_BUSY_PERCENT)
        return 2 * used < max ? 2 * used : max;
    return percent < (uint64_t)(used - 1) * LOOPS_CALM_PERCENT ? used - 1 : used;
}

/* The load is measured in CPU time, since more threads would not help a loop that only waits for a core. */
void loops_balance(struct loops *all)
{
    const uint64_t now_ns = os_now_ns();
    uint64_t cpu_ns = 0;
    if (now_ns - all->sampled_ns < LOOPS_SAMPLE_NS)
        return;
    for (unsigned i = 0; i < all->started; i++) {
        clockid_t clock;
        if (pthread_getcpuclockid(all->at[i]->thread, &clock) != 0)
            return;
        cpu_ns += os_clock_ns(clock);
    }
    const uint64_t percent = 100 * (cpu_ns - all->cpu_ns) / (now_ns - all->sampled_ns);
    all->cpu_ns = cpu_ns;
    all->sampled_ns = now_ns;
    loops_use(all, loops_wanted(atomic_load_explicit(&all->used, memory_order_relaxed), all->max, percent));
}

void loops_sweep(struct loops *all)
{
    for (unsigned i = 0; i < all->started; i++) {
        atomic_store(&all->at[i]->sweep, true);
        uv_async_send(&all->at[i]->wakeup);
    }
}

void loops_stop(struct loops *all)
{
    for (unsigned i = 0; i < all->started; i++) {
        atomic_store(&all->at[i]->stop, true);
        uv_async_send(&all->at[i]->wakeup);
        pthread_join(all->at[i]->thread, NULL);
    }
    all->started = 0;
}

static void *loops_destroy_all(void *arg)
{
    struct loops *all = arg;
    for (unsigned i = 0; i < LOOPS_MAX && all->at[i] != NULL; i++)
        loop_destroy(all->at[i]);
    return NULL;
}

void loops_fini(struct loops *all)
{
    if (!loops_call_on_new_thread(all, loops_destroy_all))
        loops_destroy_all(all);
}
