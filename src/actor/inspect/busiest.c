/* Finds the busiest processes (actors) of a node without visiting the idle ones, of which there may be millions.
 *
 * A process with work is in one of four places: on a worker, where CPU samples find it (samples.h); on its own thread,
 * because its handler overran; suspended in a handler; or in a run queue. These places are scanned for process numbers,
 * long run queues by sampling. The details are then looked up by number, which skips processes that have ended. */
#include "actor/inspect/reports.h"

#include <stdlib.h>
#include <time.h>

#include "actor/live/clients.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/metrics/samples.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/array.h"
#include "base/util/clock.h"

enum {
    BUSIEST_MAILBOXES_MAX = MESH_BUSIEST_MAX,
    BUSIEST_SCAN_MAX = 16384, /* entries examined per run queue */
    BUSIEST_SCAN_BATCH = 64   /* entries examined each time the queue is locked */
};

/* The findings about one process from one source. A measurement that the source lacks is 0. */
struct busiest_candidate {
    uint64_t number; /* the process's number; 0 stands for all tasks together */
    uint64_t used_ns;
    uint64_t late_since_ns;
};

struct busiest_candidates {
    struct busiest_candidate *at;
    size_t count, capacity;
    bool failed; /* out of memory */
};

/* The longest mailboxes seen so far. */
struct busiest_longest {
    struct queued_process at[BUSIEST_MAILBOXES_MAX];
    uint32_t count, shortest; /* shortest: index of the minimum, once the array is full */
};

static void busiest_add(struct busiest_candidates *t, struct busiest_candidate candidate)
{
    if (t->count == t->capacity && !t->failed)
        t->failed = !ARRAY_GROW(t->at, t->capacity, 1024);
    if (!t->failed)
        t->at[t->count++] = candidate;
}

/* ---- Mailboxes ---- */

static void busiest_visit_mailbox(void *context, uint64_t number, uint32_t messages)
{
    struct busiest_longest *l = context;
    if (l->count < BUSIEST_MAILBOXES_MAX)
        l->at[l->count++] = (struct queued_process){number, messages};
    else if (messages > l->at[l->shortest].messages)
        l->at[l->shortest] = (struct queued_process){number, messages};
    else
        return;
    if (l->count < BUSIEST_MAILBOXES_MAX)
        return;
    for (uint32_t i = 0; i < BUSIEST_MAILBOXES_MAX; i++)
        if (l->at[i].messages < l->at[l->shortest].messages)
            l->shortest = i;
}

/* Scans a run queue. A queue longer than BUSIEST_SCAN_MAX is sampled at a fixed stride from a varying offset. */
static void busiest_scan_queue(struct worker *w, uint64_t now_ns, struct busiest_longest *longest)
{
    struct queued_process found[BUSIEST_SCAN_BATCH];
    uint32_t step = runq_count(&w->queue) / BUSIEST_SCAN_MAX + 1;
    uint32_t at = (uint32_t)(now_ns / 1000 % step);
    for (bool end = false; !end; at += step * BUSIEST_SCAN_BATCH) {
        uint32_t n = worker_inspect_queue(w, at, step, found, BUSIEST_SCAN_BATCH, &end);
        for (uint32_t i = 0; i < n; i++)
            busiest_visit_mailbox(longest, found[i].number, found[i].messages);
    }
}

static int busiest_add_mailboxes(struct runtime *rt, uint64_t now_ns, struct busiest_candidates *t)
{
    struct busiest_longest longest = {.count = 0};
    int rc = waiting_mailboxes(rt, busiest_visit_mailbox, &longest);
    for (uint32_t i = 0; i < rt->worker_count; i++)
        busiest_scan_queue(&rt->workers[i], now_ns, &longest);
    for (uint32_t i = 0; i < longest.count; i++)
        busiest_add(t, (struct busiest_candidate){.number = longest.at[i].number});
    return rc;
}

/* ---- CPU time ---- */

/* Sleeps until the samples cover the minimum period. */
static void busiest_await_samples(struct runtime *rt)
{
    uint64_t now_ns = clock_now_ns(), since_ns = samples_request(&rt->samples, now_ns);
    if (now_ns - since_ns >= SAMPLES_MIN_NS)
        return;
    struct timespec left = {.tv_nsec = (long)(SAMPLES_MIN_NS - (now_ns - since_ns))};
    while (nanosleep(&left, &left) != 0)
        continue;
}

static bool busiest_add_samples(struct runtime *rt, uint64_t now_ns, struct busiest_candidates *t, uint64_t *since_ns)
{
    struct sample *samples;
    size_t count;
    if (!samples_read(&rt->samples, now_ns, &samples, &count, since_ns))
        return false;
    for (size_t i = 0; i < count; i++)
        busiest_add(t, (struct busiest_candidate){.number = samples[i].number, .used_ns = samples[i].ns});
    free(samples);
    return true;
}

/* Adds the overrunning handlers. A handler that returns meanwhile may still be listed. */
static void busiest_add_overrunning(struct runtime *rt, struct busiest_candidates *t)
{
    spin_lock(&rt->thread_slots_lock);
    struct thread_slot *thread = rt->thread_slots;
    spin_unlock(&rt->thread_slots_lock);
    for (; thread != NULL; thread = thread->next) {
        if (!atomic_load_explicit(&thread->occupied, memory_order_acquire) ||
            /* Acquire: pairs with the watchdog's store. */
            atomic_load_explicit(&thread->taken, memory_order_acquire) != SLOT_TAKEN)
            continue;
        busiest_add(t, (struct busiest_candidate){
                           .number = atomic_load_explicit(&thread->late_number, memory_order_relaxed),
                           .late_since_ns = atomic_load_explicit(&thread->late_since_ns, memory_order_relaxed)});
    }
}

/* ---- Ranking ---- */

static int busiest_compare_numbers(const void *a, const void *b)
{
    uint64_t x = ((const struct busiest_candidate *)a)->number, y = ((const struct busiest_candidate *)b)->number;
    return (x > y) - (x < y);
}

/* Combines the candidates that have the same process number. */
static void busiest_merge(struct busiest_candidates *t)
{
    size_t n = 0;
    if (t->count > 1)
        qsort(t->at, t->count, sizeof *t->at, busiest_compare_numbers);
    for (size_t i = 0; i < t->count; i++) {
        const struct busiest_candidate *from = &t->at[i];
        if (n == 0 || t->at[n - 1].number != from->number) {
            t->at[n++] = *from;
            continue;
        }
        struct busiest_candidate *to = &t->at[n - 1];
        to->used_ns += from->used_ns;
        if (to->late_since_ns == 0 || (from->late_since_ns != 0 && from->late_since_ns < to->late_since_ns))
            to->late_since_ns = from->late_since_ns;
    }
    t->count = n;
}

/* Fills in *p except for the id's bytes, which are copied only for listed processes. False: the process has ended, or
 * is an endpoint that is neither stuck nor nearly full. */
static bool busiest_describe(struct runtime *rt, const struct busiest_candidate *t, uint64_t since_ns, uint64_t now_ns,
                             mesh_busy_process *p)
{
    struct process_info info;
    uint64_t span_ns = now_ns > since_ns ? now_ns - since_ns : 1; /* a concurrent query may have ended a window */
    *p = (mesh_busy_process){.core_permille = (uint32_t)(1000 * t->used_ns / span_ns)};
    if (t->late_since_ns != 0 && now_ns > t->late_since_ns)
        p->handler_ms = (now_ns - t->late_since_ns) / 1000000;
    p->stuck = p->handler_ms >= rt->options.stuck_ms;
    if (t->number == 0)
        return true;
    if (!route_inspect(rt, t->number, &info, NULL))
        return false;
    runtime_pid(rt, t->number, &p->pid);
    p->capability = info.class->capability->name;
    p->module = info.class->module->ops.name;
    p->id.len = info.id_len;
    p->core_permille = p->core_permille < 1000 ? p->core_permille : 1000;
    p->mailbox = info.messages;
    p->max_mailbox = info.class->max_mailbox;
    return !clients_is_endpoint(info.class) || p->stuck || p->mailbox >= p->max_mailbox - p->max_mailbox / 10;
}

/* The process's share of a core or of its mailbox limit, whichever is higher, in thousandths. */
static uint64_t busiest_weight_of(const mesh_busy_process *p)
{
    uint64_t full = p->max_mailbox > 0 ? 1000 * (uint64_t)p->mailbox / p->max_mailbox : 0;
    return full > p->core_permille ? full : p->core_permille;
}

static int busiest_compare_busy(const void *a, const void *b)
{
    const mesh_busy_process *x = a, *y = b;
    uint64_t stuck_x = x->stuck ? x->handler_ms : 0, stuck_y = y->stuck ? y->handler_ms : 0;
    if (stuck_x != stuck_y)
        return stuck_x < stuck_y ? 1 : -1;
    uint64_t weight_x = busiest_weight_of(x), weight_y = busiest_weight_of(y);
    if (weight_x != weight_y)
        return weight_x < weight_y ? 1 : -1;
    return (x->pid.number > y->pid.number) - (x->pid.number < y->pid.number);
}

/* Allocates the result, with the ids after the array. Omits processes that have ended meanwhile. */
static int busiest_write_list(struct runtime *rt, const mesh_busy_process *from, size_t count,
                              mesh_busy_processes **busy)
{
    size_t size = sizeof **busy + count * sizeof *from;
    for (size_t i = 0; i < count; i++)
        size += from[i].id.len;
    mesh_busy_processes *list = malloc(size);
    if (list == NULL)
        return MESH_ENOMEM;
    list->count = 0;
    list->process = (mesh_busy_process *)(list + 1);
    char *id = (char *)&list->process[count];
    for (size_t i = 0; i < count; i++) {
        struct process_info info;
        if (from[i].pid.number != 0 && !route_inspect(rt, from[i].pid.number, &info, id))
            continue;
        mesh_busy_process *to = &list->process[list->count++];
        *to = from[i];
        to->id.data = id;
        id += to->id.len;
    }
    *busy = list;
    return MESH_OK;
}

static int busiest_rank(struct runtime *rt, struct busiest_candidates *t, uint64_t since_ns, uint64_t now_ns,
                        mesh_busy_processes **busy)
{
    busiest_merge(t);
    mesh_busy_process *all = malloc((t->count + 1) * sizeof *all);
    size_t count = 0;
    if (all == NULL)
        return MESH_ENOMEM;
    for (size_t i = 0; i < t->count; i++)
        if (busiest_describe(rt, &t->at[i], since_ns, now_ns, &all[count]) &&
            (all[count].stuck || busiest_weight_of(&all[count]) > 0))
            count++;
    qsort(all, count, sizeof *all, busiest_compare_busy);
    int rc = busiest_write_list(rt, all, count < MESH_BUSIEST_MAX ? count : MESH_BUSIEST_MAX, busy);
    free(all);
    return rc;
}

int busiest_list(struct runtime *rt, mesh_busy_processes **busy)
{
    struct busiest_candidates candidates = {.at = NULL};
    uint64_t since_ns;
    busiest_await_samples(rt);
    uint64_t now_ns = clock_now_ns();
    int rc = busiest_add_samples(rt, now_ns, &candidates, &since_ns) ? MESH_OK : MESH_ENOMEM;
    if (rc == MESH_OK)
        rc = busiest_add_mailboxes(rt, now_ns, &candidates);
    busiest_add_overrunning(rt, &candidates);
    if (rc == MESH_OK)
        rc = candidates.failed ? MESH_ENOMEM : busiest_rank(rt, &candidates, since_ns, now_ns, busy);
    free(candidates.at);
    return rc;
}
