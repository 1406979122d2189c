/* Wakes durable processes that have a reminder to fire, a post to send or a key to expire: see due.h. An item waits in
 * a timer wheel until its time, and then in a fair queue until the window admits it.
 *
 * An alarm on worker 0 starts each batch of wake-ups and each poll. */
#include "actor/durable/delivery/due.h"

#include <stdlib.h>
#include <string.h>

#include "actor/durable/delivery/due_polls.h"
#include "actor/durable/durable.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/call/incoming.h"
#include "actor/runtime/process/sweep.h"
#include "actor/runtime/routing/closing.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/state/stored/load_slots.h"
#include "base/containers/fair_queue.h"
#include "base/containers/wheel.h"
#include "base/placement/phash2.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/hash_table.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "base/util/threads/simulation.h"
#include "store/store.h"

enum {
    DUE_BATCH = 64,      /* processes woken per sweep step */
    DUE_LATER_MS = 1000, /* delay for a process that cannot start now */
    DUE_LINE_MS = 64,    /* the span of due times that share a line of the fair queue */
    DUE_CLOSED_MS = 100, /* the longest interval between two tests of a closed window */
    DUE_CHECK_MS = 1000, /* interval between comparisons of the two clocks */
    DUE_STEP_MS = 1000,  /* a smaller step of the wall clock is ignored */
};

enum { DUE_SAVES_PER_LOAD = 4, DUE_CREDIT_DIVISOR = 4, DUE_REPORT_AFTER_MS = 2000 };
enum { DUE_MINOR_DIVISOR = 32 }; /* a capability is minor below due_window_max divided by this */

uint32_t due_items_max = 1 << 20;
uint32_t due_window_max = 2048;

struct due_item {
    union {                     /* must be the first member */
        struct timer timer;     /* the deadline may be up to DUE_RECENT_MS in the past when it is added */
        struct fair_item ready; /* used instead of the timer if is_ready is set */
    };
    struct hash_node hashed;
    struct class *class;
    uint32_t id_len;
    bool is_ready;
    char id[];
};

struct due_pass {
    uint64_t end;    /* the pass ends when the queue has served this many entries */
    uint32_t credit; /* the number of processes that the pass still admits */
};

struct due_window {
    struct due_pass loads, saves;
    /* When the window closed, or 0 if it is open. Relaxed: other threads read it only to bring an alarm forward. */
    _Atomic uint64_t closed_ns;
};

struct due_scheduler {
    struct runtime *runtime; /* constant */
    struct alarm alarm;
    struct due_polls polls;
    struct due_window window;
    _Atomic uint32_t round; /* counts the arrivals of shards */

    /* Used only by worker 0. */
    struct sweep_job job; /* the job that wakes one batch of processes */
    bool has_job;
    int64_t offset_ms; /* wall clock minus monotonic clock */

    struct spin lock; /* guards all fields below */
    struct wheel wheel;
    struct fair_queue ready;
    struct fair_queue minor; /* the ready items that bypass the window, by capability: see due_is_minor */
    struct hash_table items; /* all items of `wheel`, `ready` and `minor` */
    /* The time of the next poll, or UINT64_MAX for never. It is also read without the lock. Sequentially consistent. */
    _Atomic uint64_t poll_ns;
};

/* ---- Items; lock held ---- */

/* Returns the item of a process, or NULL. */
static struct due_item *due_find(const struct due_scheduler *s, const struct class *class, mesh_bytes id, uint64_t hash)
{
    for (struct hash_node *n = hash_table_find(&s->items, hash); n != NULL; n = hash_table_find_next(n)) {
        struct due_item *item = container_of(n, struct due_item, hashed);
        if (item->class == class && item->id_len == id.len && memcmp(item->id, id.data, id.len) == 0)
            return item;
    }
    return NULL;
}

/* Whether a capability on a shared node has so little work for the store that it need not wait for the window, which
 * others may keep closed. */
static bool due_is_minor(struct due_scheduler *s, const struct usage *user)
{
    if (!usage_is_shared(&s->runtime->usages))
        return false;
    const uint32_t max = due_window_max / DUE_MINOR_DIVISOR;
    const uint32_t held = fair_queue_held(&s->minor, hash_table_hash_address(user)) +
                          atomic_load_explicit(&user->saves, memory_order_relaxed) +
                          atomic_load_explicit(&user->loads, memory_order_relaxed) +
                          atomic_load_explicit(&user->load_waiters, memory_order_relaxed);
    return held < max;
}

static uint32_t due_count_ready(const struct due_scheduler *s)
{
    return s->ready.count + s->minor.count;
}

/* Moves the items that are due to `ready` or `minor`, and returns the total length of both. In `ready`, the items of
 * one class with about the same due time share a line of the fair queue, and so do those of a class that are long
 * overdue. */
static uint32_t due_collect(struct due_scheduler *s, uint64_t now_ns)
{
    wheel_advance_exactly(&s->wheel, now_ns);
    for (struct due_item *item; (item = (struct due_item *)wheel_pop(&s->wheel)) != NULL;) {
        const uint64_t at_ms = item->timer.deadline_ns / NS_PER_MS;
        const uint64_t moment = at_ms + DUE_RECENT_MS > now_ns / NS_PER_MS ? at_ms / DUE_LINE_MS : 0;
        const struct usage *user = item->class->capability->usage;
        const bool is_minor = due_is_minor(s, user);
        item->ready = (struct fair_item){.tenant = is_minor ? hash_table_hash_address(user)
                                                            : (uint64_t)class_index_of(item->class) << 48 | moment};
        item->is_ready = true;
        fair_queue_push(is_minor ? &s->minor : &s->ready, &item->ready);
    }
    return due_count_ready(s);
}

static bool due_wants_items(const struct due_scheduler *s)
{
    return s->ready.count < STORE_DUE_MAX && s->items.count < due_items_max;
}

static uint64_t due_time_of(const struct due_item *item)
{
    return item->is_ready ? 0 : item->timer.deadline_ns;
}

/* ---- The wall clock ---- */

/* Whether the wall clock has jumped since this function last returned true. Runs on worker 0. */
static bool due_clock_stepped(struct due_scheduler *s)
{
    const uint64_t before_ms = clock_now_ns() / NS_PER_MS, wall_ms = clock_wall_ms();
    /* If the thread was preempted between reading the two clocks, their difference means nothing. */
    if (clock_now_ns() / NS_PER_MS - before_ms >= DUE_STEP_MS / 10)
        return false;
    const int64_t step_ms = (int64_t)wall_ms - (int64_t)before_ms - s->offset_ms;
    if (step_ms > -DUE_STEP_MS && step_ms < DUE_STEP_MS)
        return false;
    s->offset_ms += step_ms;
    log_write(&s->runtime->log, MESH_LOG_WARN, "wall clock stepped; reminders and key expiry follow it",
              log_number("step_ms", step_ms));
    return true;
}

/* Sets the alarm for at_ns, or for the next comparison of the clocks if that is earlier. */
static void due_set_alarm(struct due_scheduler *s, uint64_t at_ns)
{
    if (at_ns >= s->alarm.at_ns)
        return;
    const uint64_t check_ns = simulation_here() == NULL ? clock_now_ns() + DUE_CHECK_MS * NS_PER_MS : UINT64_MAX;
    alarm_set(s->runtime, &s->alarm, min_u64(at_ns, check_ns));
}

/* ---- Adding ---- */

/* Inserts *item, and sets it to NULL. If the process already has an item, that one gets the earlier of the two times
 * instead. Returns false if the process has none, and there are already `max` items. Lock held. */
static bool due_insert(struct due_scheduler *s, struct due_item **item, uint64_t at_ns, uint32_t max)
{
    struct due_item *existing =
        due_find(s, (*item)->class, (mesh_bytes){(*item)->id, (*item)->id_len}, (*item)->hashed.hash);
    if (existing != NULL) {
        if (at_ns < due_time_of(existing))
            wheel_add(&s->wheel, &existing->timer, at_ns);
        return true;
    }
    if (s->items.count >= max)
        return false;
    hash_table_must_add(&s->items, &(*item)->hashed);
    wheel_add(&s->wheel, &(*item)->timer, at_ns);
    *item = NULL;
    return true;
}

/* Returns the size that the table of items should have. It grows early, so that an insertion before the resize need not
 * allocate under the lock. */
static uint32_t due_wanted_size(const struct due_scheduler *s)
{
    const bool grows = s->items.count >= s->items.size / 4 * 3 && s->items.size < due_items_max;
    return grows ? 2 * s->items.size : hash_table_fitting_size(&s->items);
}

/* Grows or shrinks the table if necessary. Its buckets are allocated outside the spin lock. */
static void due_resize(struct due_scheduler *s)
{
    spin_lock(&s->lock);
    const uint32_t size = due_wanted_size(s), old_size = s->items.size;
    spin_unlock(&s->lock);
    if (size == old_size)
        return;
    struct hash_node **buckets = must_calloc(size, sizeof(struct hash_node *));
    spin_lock(&s->lock);
    if (due_wanted_size(s) == size)
        buckets = hash_table_rehash(&s->items, buckets, size);
    spin_unlock(&s->lock);
    free((void *)buckets);
}

/* Schedules a wake-up that is due in delay_ms, or was due late_ms ago; at most one of the two is not 0. Returns false
 * at due_items_max, or if out of memory. */
static bool due_schedule(struct due_scheduler *s, struct class *class, mesh_bytes id, uint64_t delay_ms,
                         uint64_t late_ms)
{
    const uint64_t wake_ns = clock_now_ns() + delay_ms * NS_PER_MS;
    const uint64_t at_ns = wake_ns - min_u64(wake_ns, min_u64(late_ms, DUE_RECENT_MS) * NS_PER_MS);
    struct due_item *item = malloc(sizeof *item + id.len);
    if (item == NULL)
        return false;
    *item = (struct due_item){
        .class = class, .hashed.hash = siphash13(s->runtime->key, id.data, id.len), .id_len = (uint32_t)id.len};
    memcpy(item->id, id.data, id.len);
    spin_lock(&s->lock);
    const bool scheduled = due_insert(s, &item, at_ns, delay_ms <= DUE_LATER_MS ? due_items_max : due_items_max / 2);
    const bool resize = due_wanted_size(s) != s->items.size;
    spin_unlock(&s->lock);
    free(item);
    if (resize)
        due_resize(s);
    if (scheduled)
        due_set_alarm(s, wake_ns);
    else
        limit_reached(s->runtime->limits, LIMIT_DUE_ITEMS);
    return scheduled;
}

/* No lock is taken if an earlier poll is scheduled. That poll has not begun, so it will see everything that is saved
 * now. */
void due_poll_after(struct runtime *rt, uint64_t delay_ms)
{
    struct due_scheduler *s = rt->durable->scheduler;
    if (delay_ms >= UINT64_MAX / NS_PER_MS / 2)
        return;
    const uint64_t at_ns = clock_now_ns() + delay_ms * NS_PER_MS;
    if (at_ns >= s->poll_ns)
        return;
    spin_lock(&s->lock);
    s->poll_ns = min_u64(s->poll_ns, at_ns);
    spin_unlock(&s->lock);
    due_set_alarm(s, at_ns);
}

bool due_add_or_poll(struct runtime *rt, struct class *class, mesh_bytes id, uint64_t at_ms)
{
    const uint64_t now_ms = clock_wall_ms(), delay_ms = at_ms > now_ms ? at_ms - now_ms : 0;
    if (delay_ms > DUE_HORIZON_MS) {
        due_poll_after(rt, delay_ms - DUE_POLL_MS);
        return true;
    }
    if (due_schedule(rt->durable->scheduler, class, id, delay_ms, now_ms - min_u64(now_ms, at_ms)))
        return true;
    due_poll_after(rt, delay_ms / 2 > DUE_LATER_MS ? delay_ms / 2 : DUE_LATER_MS);
    return false;
}

void due_add(struct runtime *rt, struct class *class, mesh_bytes id, uint64_t at_ms)
{
    if (rt->durable->store == NULL || due_add_or_poll(rt, class, id, at_ms))
        return;
    if (awake_may_have_beacon(class->module)) /* a poll does not find beacons, so a scan is needed */
        awake_request_scan(rt, DUE_LATER_MS);
}

bool due_find_wakeup(struct runtime *rt, struct class *class, mesh_bytes id, uint64_t *now_ms, uint64_t *at_ms)
{
    struct due_scheduler *s = rt->durable->scheduler;
    spin_lock(&s->lock);
    const struct due_item *item = due_find(s, class, id, siphash13(rt->key, id.data, id.len));
    const uint64_t at_ns = min_u64(s->poll_ns, item != NULL ? due_time_of(item) : UINT64_MAX);
    const bool is_busy = due_count_ready(s) > 0 || s->polls.is_paused || s->polls.job.is_running ||
                         s->polls.job.wanted_ns != UINT64_MAX || s->alarm.at_ns <= clock_now_ns();
    spin_unlock(&s->lock);
    *now_ms = clock_now_ns() / NS_PER_MS + (uint64_t)s->offset_ms;
    *at_ms = at_ns / NS_PER_MS + (uint64_t)s->offset_ms;
    struct local_shard *shard = shard_lock(class->capability, phash2_range(id, class->capability->shards));
    const bool is_served = shard->held && !shard->guarded; /* a poll follows when the shard's guard ends */
    spin_unlock(&shard->lock);
    return is_served && !is_busy && !atomic_load_explicit(&rt->stopping, memory_order_relaxed);
}

void due_poll_soon(struct runtime *rt)
{
    if (rt->durable->store == NULL)
        return;
    awake_request_scan(rt, DUE_SOON_MS);
    rt->durable->scheduler->polls.needs_scan = true;
    rt->durable->scheduler->round++;
    due_poll_after(rt, DUE_SOON_MS);
}

uint32_t due_round(const struct runtime *rt)
{
    return rt->durable->scheduler->round;
}

void due_ring(struct runtime *rt)
{
    if (rt->durable->store != NULL)
        due_set_alarm(rt->durable->scheduler, clock_now_ns());
}

/* ---- The window: how many processes may be woken now ----
 *
 * A capability's loads and saves are served in their order of arrival. If a backlog entered those queues at once, each
 * of its calls would wait behind it. So processes are woken only while both queues are short, and the rest of the work
 * stays in the store.
 *
 * The window reads the lengths of the queues, and keeps no record of the processes. So no end of a process can leak a
 * place, a handler that hangs takes none, and the loads and saves that a woken process causes elsewhere count too.
 *
 * Calls can keep a queue long by themselves. So that they do not starve due work, a long queue still admits a few
 * processes for each *pass*, in which it serves as many entries as it had when the pass began. */

/* Returns since when the window has admitted nothing, or 0 if it is open. Thread-safe. */
static uint64_t due_window_closed_ns(const struct due_window *window)
{
    return atomic_load_explicit(&window->closed_ns, memory_order_relaxed);
}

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

/* Records whether the window is closed. Every burst of due work closes it now and then, which needs no operator, so
 * only a long closure counts as a limit. */
static void due_window_count(struct due_window *window, struct runtime *rt, bool is_closed)
{
    const uint64_t closed_ns = due_window_closed_ns(window);
    if (!is_closed || closed_ns == 0)
        atomic_store_explicit(&window->closed_ns, is_closed ? clock_now_ns() : 0, memory_order_relaxed);
    else if (clock_now_ns() >= closed_ns + DUE_REPORT_AFTER_MS * NS_PER_MS)
        limit_reached(rt->limits, LIMIT_DUE_WINDOW);
}

/* Returns how many of `wanted` processes may be woken now, and counts them as woken. The caller holds no lock. */
static uint32_t due_window_admit(struct due_window *window, struct runtime *rt, uint32_t wanted)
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

/* ---- Waking ---- */

uint64_t due_jitter_ms(const struct runtime *rt, int error, mesh_bytes name, uint64_t delay_ms)
{
    if (error != MESH_ELIMIT && error != MESH_EBUSY)
        return delay_ms;
    const uint64_t seed[] = {siphash13(rt->key, name.data, name.len), clock_now_ns()};
    return delay_ms - siphash13(rt->key, seed, sizeof seed) % (delay_ms / 2 + 1);
}

void due_wake(struct runtime *rt, struct class *class, mesh_bytes id)
{
    const struct incoming_request s = {
        .class = class, .id = id, .kind = class->durable ? MESSAGE_DUE : MESSAGE_WAKE, .origin = ROUTE_FROM_NODE};
    const int rc = closing_delays_wakeup(rt, class, id) ? MESH_EBUSY : incoming_send_to_id(rt, NULL, &s);
    if (rc != MESH_OK && rc != MESH_EMOVED && rc != MESH_ESTOPPING)
        due_add(rt, class, id, clock_wall_ms() + due_jitter_ms(rt, rc, id, DUE_LATER_MS));
}

bool due_runs_short(struct runtime *rt)
{
    struct due_scheduler *s = rt->durable->scheduler;
    const uint64_t now_ns = clock_now_ns();
    spin_lock(&s->lock);
    (void)due_collect(s, now_ns);
    const bool runs_short = due_wants_items(s);
    spin_unlock(&s->lock);
    return runs_short;
}

void due_note_saved(struct runtime *rt)
{
    if (due_window_closed_ns(&rt->durable->scheduler->window) != 0)
        due_ring(rt);
}

/* Wakes the next process of `queue`, which is `ready` or `minor`. Only worker 0 removes items from those, so the queue
 * cannot have become empty. */
static void due_wake_next(struct due_scheduler *s, struct fair_queue *queue)
{
    spin_lock(&s->lock);
    struct due_item *item = (struct due_item *)fair_queue_pop(queue);
    hash_table_remove(&s->items, &item->hashed);
    spin_unlock(&s->lock);
    due_wake(s->runtime, item->class, (mesh_bytes){item->id, item->id_len});
    free(item);
}

/* Returns when to test the closed window again. The interval grows during a stall. */
static uint64_t due_next_test_ns(const struct due_scheduler *s, uint64_t now_ns)
{
    return now_ns + min_u64(NS_PER_MS + (now_ns - due_window_closed_ns(&s->window)) / 8, DUE_CLOSED_MS * NS_PER_MS);
}

/* Wakes one batch of processes. Each batch is a job of its own, so that a backlog delays no other sweep, such as that
 * of a stop. */
static bool due_wake_batch(struct runtime *rt, struct worker *w, struct sweep_job *job)
{
    struct due_scheduler *s = container_of(job, struct due_scheduler, job);
    (void)w;
    spin_lock(&s->lock);
    const uint32_t ready = s->ready.count, minor = (uint32_t)min_u64(s->minor.count, DUE_BATCH);
    spin_unlock(&s->lock);
    const uint32_t admitted = ready > 0 ? due_window_admit(&s->window, rt, ready < DUE_BATCH ? ready : DUE_BATCH) : 0;
    for (uint32_t i = 0; i < minor + admitted; i++)
        due_wake_next(s, i < minor ? &s->minor : &s->ready);
    if (admitted == ready)
        due_resize(s);
    s->has_job = false;
    due_set_alarm(s, minor + admitted > 0 ? clock_now_ns() : due_next_test_ns(s, clock_now_ns()));
    return true;
}

/* ---- The scheduler ---- */

/* Starts a batch and the job of the polls if they are due, and sets the alarm again. */
static void due_on_alarm(struct worker *w, struct alarm *alarm)
{
    struct due_scheduler *s = container_of(alarm, struct due_scheduler, alarm);
    const uint64_t now_ns = clock_now_ns();
    const bool stepped = due_clock_stepped(s);
    spin_lock(&s->lock);
    const uint32_t ready = due_collect(s, now_ns);
    const bool runs_short = due_wants_items(s), polls = stepped || s->poll_ns <= now_ns;
    if (polls) {
        s->poll_ns = UINT64_MAX;
        s->polls.needs_poll = true;
    }
    const uint64_t next_ns = min_u64(wheel_first_ns(&s->wheel), s->poll_ns);
    spin_unlock(&s->lock);
    due_set_alarm(s, next_ns);
    if (ready > 0 && !s->has_job && !atomic_load_explicit(&s->runtime->stopping, memory_order_relaxed)) {
        s->has_job = true;
        s->job = (struct sweep_job){.runs_handlers = true, .step = due_wake_batch};
        sweep_start(w->runtime, &s->job);
    }
    if (polls || (runs_short && atomic_exchange(&s->polls.is_paused, false)))
        background_request(&s->polls.job, 0);
}

uint64_t due_behind_ms(struct runtime *rt)
{
    const struct due_scheduler *s = rt->durable->scheduler;
    const uint64_t since_ns = min_u64(s->polls.job.behind_ns, s->alarm.at_ns), now_ns = clock_now_ns();
    return (now_ns - min_u64(since_ns, now_ns)) / NS_PER_MS;
}

struct due_scheduler *due_create(struct runtime *rt)
{
    struct due_scheduler *s = must_calloc(1, sizeof *s);
    s->runtime = rt;
    alarm_init(&s->alarm, due_on_alarm);
    s->alarm.is_prompt = true;
    due_polls_init(&s->polls, rt);
    wheel_init(&s->wheel, WHEEL_COARSE, clock_now_ns());
    atomic_init(&s->poll_ns, UINT64_MAX);
    s->offset_ms = (int64_t)clock_wall_ms() - (int64_t)(clock_now_ns() / NS_PER_MS);
    return s;
}

void due_free(struct due_scheduler *s)
{
    for (struct hash_node *next, *n = hash_table_iterate(&s->items, NULL); n != NULL; n = next) {
        next = hash_table_iterate(&s->items, n);
        free(container_of(n, struct due_item, hashed));
    }
    hash_table_fini(&s->items, NULL);
    due_polls_fini(&s->polls);
    free(s);
}
