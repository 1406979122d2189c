/* Wakes durable processes that have a reminder to fire, a post to send or a key to expire. It is a timer wheel,
 * refilled by polling the store.
 *
 * An alarm rings for the next item or the next poll, which is a background job. */
#include "actor/durable/delivery/due.h"

#include <stdlib.h>
#include <string.h>

#include "actor/durable/delivery/due_unserved.h"
#include "actor/durable/durable.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/call/incoming.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/process/sweep.h"
#include "actor/runtime/routing/closing.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/background.h"
#include "actor/runtime/scheduler/worker.h"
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
    DUE_POSTPONE_MAX_MS = 3000,
    DUE_RETRY_MS = 500,  /* delay after a failed poll */
    DUE_CHECK_MS = 1000, /* interval between comparisons of the two clocks */
    DUE_STEP_MS = 1000,  /* a smaller step of the wall clock is ignored */
};

uint32_t due_items_max = 1 << 20;

struct due_item {
    struct timer timer; /* first */
    struct hash_node hashed;
    struct class *class;
    size_t id_len;
    char id[];
};

/* The position of a listing. */
struct due_cursor {
    struct capability *capability;
    struct store_due last; /* the last result, whose bytes are in `names`; due_ms 0: none */
    mesh_buf names;
};

struct due_scheduler {
    struct runtime *runtime; /* constant */
    struct alarm alarm;
    struct background poll;
    struct background scan;       /* for dated posts */
    _Atomic bool needs_scan;      /* shards have arrived, so a scan follows the next complete poll */
    _Atomic uint32_t round;       /* counts those arrivals */
    struct sweep_job job;         /* wakes the processes that are due */
    int64_t offset_ms;            /* wall clock minus monotonic clock; used only by worker 0 */
    struct due_unserved unserved; /* used only by the running poll */
    struct due_cursor pause;      /* where a poll has paused; likewise */

    struct spin lock; /* guards all fields below */
    struct wheel wheel;
    struct hash_table items;
    _Atomic uint64_t poll_ns; /* UINT64_MAX: never. Also read without the lock; sequentially consistent */
    uint64_t postpone_ns;     /* polls are postponed until then while processes are being woken; 0: not set */
    bool waking;
    bool paused;   /* a poll has paused, and is not yet requested again */
    bool restarts; /* the next poll ignores `pause` */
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

static struct due_item *due_pop(struct due_scheduler *s)
{
    struct due_item *item = (struct due_item *)wheel_pop(&s->wheel);
    if (item != NULL)
        hash_table_remove(&s->items, &item->hashed);
    return item;
}

/* Whether to postpone a poll, which would only list the processes that are being woken again. */
static bool due_should_postpone(struct due_scheduler *s, uint64_t now_ns)
{
    if (!s->waking)
        return false;
    if (s->postpone_ns == 0)
        s->postpone_ns = now_ns + DUE_POSTPONE_MAX_MS * NS_PER_MS;
    return now_ns < s->postpone_ns;
}

/* ---- The wall clock ---- */

/* Sets *offset_ms, unless the thread was preempted between reading the two clocks. */
static void due_read_offset(int64_t *offset_ms)
{
    const uint64_t before_ms = clock_now_ns() / NS_PER_MS, wall_ms = clock_wall_ms();
    if (clock_now_ns() / NS_PER_MS - before_ms < DUE_STEP_MS / 10)
        *offset_ms = (int64_t)wall_ms - (int64_t)before_ms;
}

/* Whether the wall clock has stepped since this last returned true. Runs on worker 0. */
static bool due_clock_stepped(struct due_scheduler *s)
{
    int64_t offset_ms = s->offset_ms;
    due_read_offset(&offset_ms);
    const int64_t step_ms = offset_ms - s->offset_ms;
    if (step_ms > -DUE_STEP_MS && step_ms < DUE_STEP_MS)
        return false;
    s->offset_ms = offset_ms;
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

static struct due_item *due_create_item(struct runtime *rt, struct class *class, mesh_bytes id)
{
    struct due_item *item = malloc(sizeof *item + id.len);
    if (item == NULL)
        return NULL;
    *item = (struct due_item){.class = class, .hashed.hash = siphash13(rt->key, id.data, id.len), .id_len = id.len};
    memcpy(item->id, id.data, id.len);
    return item;
}

/* Inserts *item and sets it to NULL. If its process already has one, that keeps the earlier of both times. Returns
 * false if the process has none, and there are `max` items. Lock held. */
static bool due_insert(struct due_scheduler *s, struct due_item **item, uint64_t at_ns, uint32_t max)
{
    struct due_item *existing =
        due_find(s, (*item)->class, (mesh_bytes){(*item)->id, (*item)->id_len}, (*item)->hashed.hash);
    if (existing != NULL) {
        if (at_ns < existing->timer.deadline_ns)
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

/* The table grows early, so that an insertion before the resize need not allocate under the lock. */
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

/* Returns false at due_items_max, or if out of memory. */
static bool due_schedule(struct due_scheduler *s, struct class *class, mesh_bytes id, uint64_t delay_ms)
{
    const uint64_t at_ns = clock_now_ns() + delay_ms * NS_PER_MS;
    struct due_item *item = due_create_item(s->runtime, class, id);
    if (item == NULL)
        return false;
    spin_lock(&s->lock);
    const bool scheduled = due_insert(s, &item, at_ns, delay_ms <= DUE_LATER_MS ? due_items_max : due_items_max / 2);
    const bool resize = due_wanted_size(s) != s->items.size;
    spin_unlock(&s->lock);
    free(item);
    if (resize)
        due_resize(s);
    if (scheduled)
        due_set_alarm(s, at_ns);
    else
        limit_reached(s->runtime->limits, LIMIT_DUE_ITEMS);
    return scheduled;
}

/* Schedules a poll within a delay, which may be too long to ever pass. It takes no lock if an earlier poll is
 * scheduled: that one has not begun, so it will see all that is saved now. */
static void due_poll_after(struct due_scheduler *s, uint64_t delay_ms)
{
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

/* Schedules a wake-up, or a poll that will find the work in time. Returns false if the scheduler is full. */
static bool due_add_or_poll(struct due_scheduler *s, struct class *class, mesh_bytes id, uint64_t at_ms)
{
    const uint64_t now_ms = clock_wall_ms(), delay_ms = at_ms > now_ms ? at_ms - now_ms : 0;
    if (delay_ms > DUE_HORIZON_MS) {
        due_poll_after(s, delay_ms - DUE_POLL_MS);
        return true;
    }
    if (due_schedule(s, class, id, delay_ms))
        return true;
    due_poll_after(s, delay_ms / 2 > DUE_LATER_MS ? delay_ms / 2 : DUE_LATER_MS);
    return false;
}

void due_add(struct runtime *rt, struct class *class, mesh_bytes id, uint64_t at_ms)
{
    if (rt->durable->store == NULL || due_add_or_poll(rt->durable->scheduler, class, id, at_ms))
        return;
    if (class->module->ops.awake) /* no poll finds its mark */
        awake_request_scan(rt, DUE_LATER_MS);
}

void due_poll_later(struct runtime *rt)
{
    due_poll_after(rt->durable->scheduler, DUE_POLL_MS);
}

bool due_find_wakeup(struct runtime *rt, struct class *class, mesh_bytes id, uint64_t *now_ms, uint64_t *at_ms)
{
    struct due_scheduler *s = rt->durable->scheduler;
    spin_lock(&s->lock);
    const struct due_item *item = due_find(s, class, id, siphash13(rt->key, id.data, id.len));
    const uint64_t at_ns = min_u64(s->poll_ns, item != NULL ? item->timer.deadline_ns : UINT64_MAX);
    const bool is_busy = s->waking || s->paused || s->poll.is_running || s->poll.wanted_ns != UINT64_MAX ||
                         s->alarm.at_ns <= clock_now_ns();
    spin_unlock(&s->lock);
    *now_ms = clock_now_ns() / NS_PER_MS + (uint64_t)s->offset_ms;
    *at_ms = at_ns / NS_PER_MS + (uint64_t)s->offset_ms;
    struct local_shard *shard = shard_lock(class->capability, phash2_range(id, class->capability->shards));
    const bool is_served = shard->held && !shard->guarded; /* the end of a guard brings a poll */
    spin_unlock(&shard->lock);
    return is_served && !is_busy && !atomic_load_explicit(&rt->stopping, memory_order_relaxed);
}

void due_poll_soon(struct runtime *rt)
{
    if (rt->durable->store == NULL)
        return;
    awake_request_scan(rt, DUE_SOON_MS);
    rt->durable->scheduler->needs_scan = true;
    rt->durable->scheduler->round++;
    due_poll_after(rt->durable->scheduler, DUE_SOON_MS);
}

uint32_t due_round(const struct runtime *rt)
{
    return rt->durable->scheduler->round;
}

void due_check_clock(struct runtime *rt)
{
    if (rt->durable->store != NULL)
        due_set_alarm(rt->durable->scheduler, clock_now_ns());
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
        .class = class, .id = id, .signal = class->durable ? MESSAGE_DUE : MESSAGE_WAKE, .permit = 1};
    const int rc = capability_is_closing(class->capability) ? MESH_EBUSY : incoming_send_to_id(rt, NULL, &s);
    if (rc != MESH_OK && rc != MESH_EMOVED && rc != MESH_ESTOPPING)
        due_add(rt, class, id, clock_wall_ms() + due_jitter_ms(rt, rc, id, DUE_LATER_MS));
}

static bool due_wake_batch(struct runtime *rt, struct worker *w, struct sweep_job *job)
{
    struct due_scheduler *s = container_of(job, struct due_scheduler, job);
    (void)w;
    for (int i = 0; i < DUE_BATCH; i++) {
        const uint64_t now_ns = clock_now_ns();
        spin_lock(&s->lock);
        struct due_item *item = due_pop(s);
        if (item == NULL) {
            wheel_advance_exactly(&s->wheel, now_ns);
            item = due_pop(s);
        }
        s->waking = item != NULL;
        spin_unlock(&s->lock);
        if (item == NULL) {
            due_set_alarm(s, now_ns); /* it has ignored the items while this job ran */
            due_resize(s);
            return true;
        }
        due_wake(rt, item->class, (mesh_bytes){item->id, item->id_len});
        free(item);
    }
    return false;
}

/* ---- Polling the store ---- */

struct due_query {
    struct due_scheduler *scheduler;
    struct due_cursor at;
    uint32_t received;
    bool at_once;      /* ignore the stored times */
    bool full;         /* the scheduler has refused an item, and arranged another poll */
    uint64_t later_ms; /* the earliest time beyond the horizon; 0: none */
};

static void due_set_cursor(struct due_cursor *at, const struct store_due *due)
{
    mesh_buf_clear(&at->names);
    at->last.due_ms = 0;
    if (mesh_buf_append(&at->names, due->of.module.data, due->of.module.len) != MESH_OK ||
        mesh_buf_append(&at->names, due->of.id.data, due->of.id.len) != MESH_OK)
        return; /* the results will be listed again */
    at->last = (struct store_due){.of = {mesh_str(at->capability->name),
                                         {at->names.data, due->of.module.len},
                                         {at->names.data + due->of.module.len, due->of.id.len}},
                                  .due_ms = due->due_ms};
}

static const struct store_due *due_after(const struct due_query *q)
{
    return q->at.last.due_ms != 0 ? &q->at.last : NULL;
}

static void due_on_result(void *context, const struct store_due *due)
{
    struct due_query *q = context;
    struct runtime *rt = q->scheduler->runtime;
    char module[MESH_NAME_SIZE];
    struct class *class;
    q->received++;
    due_set_cursor(&q->at, due);
    if (due->of.module.len >= sizeof module || q->full)
        return;
    memcpy(module, due->of.module.data, due->of.module.len);
    module[due->of.module.len] = '\0';
    const int rc = runtime_class_here(rt, module, q->at.capability->name, &class);
    if (rc == MESH_OK && class->durable) {
        const bool may_wait = fetch_hooks_have_waiters(&rt->fetches); /* for a place, with a row that stays due */
        const uint64_t at_ms = max_u64(due->due_ms, may_wait ? rt->fetches.next_ms(rt, class, due->of.id) : 0);
        const bool is_added = due_add_or_poll(q->scheduler, class, due->of.id, q->at_once ? 0 : at_ms);
        q->full = !is_added && (q->at_once || at_ms == due->due_ms); /* or else later results may be due earlier */
    } else if (!q->at_once && (rc == MESH_OK || rc == MESH_ENOMODULE)) {
        due_unserved_note(&q->scheduler->unserved, &due->of);
    }
}

/* Whether a listing goes on to its next page. */
static bool due_has_next_page(const struct due_query *q, int rc)
{
    return rc == MESH_OK && q->received == STORE_DUE_MAX && !q->full &&
           !atomic_load_explicit(&q->scheduler->runtime->stopping, memory_order_relaxed);
}

static void due_on_later_result(void *context, const struct store_due *due)
{
    struct due_query *q = context;
    q->later_ms = q->later_ms == 0 || due->due_ms < q->later_ms ? due->due_ms : q->later_ms;
}

/* Sets a bitmap of the store's shards that match the capability's shards held here. Returns false if none is held. */
static bool due_held_shards(struct capability *cap, uint64_t held[STORE_SHARD_WORDS])
{
    /* else the two numberings do not map to each other */
    const bool same = STORE_SHARDS % cap->shards == 0 || cap->shards % STORE_SHARDS == 0;
    bool any = false;
    memset(held, same ? 0 : 0xff, STORE_SHARD_WORDS * sizeof *held);
    for (uint32_t shard = 0; shard < cap->shards && !cap->supervised; shard++) {
        const bool is_held = shard_is_held(cap, shard);
        for (uint32_t i = shard % STORE_SHARDS; is_held && i < STORE_SHARDS; i += cap->shards)
            held[i / 64] |= UINT64_C(1) << i % 64;
        any = any || is_held;
    }
    return any;
}

static bool due_poll_is_postponed(struct due_scheduler *s)
{
    spin_lock(&s->lock);
    const bool postponed = due_should_postpone(s, clock_now_ns());
    spin_unlock(&s->lock);
    return postponed;
}

/* One poll of the store, over all capabilities. */
struct due_poll {
    uint64_t until_ms; /* the horizon: work that is due by then is scheduled */
    uint64_t next_ms;  /* the earliest time of any other work; UINT64_MAX: there is none */
    bool postponed;    /* the poll pauses, because processes are being woken */
    bool failed;
};

/* Schedules the work of a capability that is due soon. */
static void due_poll_capability(struct due_scheduler *s, struct capability *cap, struct due_poll *o)
{
    struct store *store = s->runtime->durable->store;
    struct due_query q = {.scheduler = s, .at.capability = cap};
    uint64_t held[STORE_SHARD_WORDS];
    const mesh_bytes name = mesh_str(cap->name);
    if (!due_held_shards(cap, held))
        return;
    mesh_buf_init(&q.at.names);
    if (s->pause.capability == cap && s->pause.last.due_ms != 0)
        due_set_cursor(&q.at, &s->pause.last);
    int rc;
    do {
        q.received = 0;
        rc = store_list_due(store, name, held, o->until_ms, due_after(&q), due_on_result, &q);
        o->postponed = due_has_next_page(&q, rc) && due_poll_is_postponed(s);
    } while (due_has_next_page(&q, rc) && !o->postponed);
    if (o->postponed && due_after(&q) != NULL) {
        s->pause.capability = cap;
        due_set_cursor(&s->pause, &q.at.last);
    }
    if (due_after(&q) != NULL || store_is_shared(store))
        q.later_ms = o->until_ms; /* a listed process hides its later rows, and other nodes may add some */
    else if (rc == MESH_OK)
        rc = store_find_next_due(store, name, held, due_on_later_result, &q);
    mesh_buf_fini(&q.at.names);
    o->failed = o->failed || rc != MESH_OK;
    if (q.later_ms != 0 && q.later_ms < o->next_ms)
        o->next_ms = q.later_ms;
}

/* Returns the delay of the next poll after one that began at began_ms. due_on_alarm postpones it if necessary. */
static uint64_t due_next_poll_ms(const struct due_poll *o, uint64_t began_ms)
{
    if (o->next_ms <= began_ms + DUE_POLL_MS)
        return 0;
    return o->postponed ? DUE_POLL_MS /* however long the backlog lasts */ : o->next_ms - began_ms - DUE_POLL_MS;
}

/* Wakes the senders of posts that an older release saved with a wall-clock time instead of STORE_DUE_AT_ONCE. */
static int due_wake_dated_posts(struct due_scheduler *s, struct capability *cap)
{
    struct due_query q = {.scheduler = s, .at.capability = cap, .at_once = true};
    uint64_t held[STORE_SHARD_WORDS];
    if (!due_held_shards(cap, held))
        return MESH_OK;
    mesh_buf_init(&q.at.names);
    int rc;
    do {
        q.received = 0;
        rc = store_list_dated_posts(s->runtime->durable->store, mesh_str(cap->name), held, due_after(&q), due_on_result,
                                    &q);
    } while (due_has_next_page(&q, rc));
    mesh_buf_fini(&q.at.names);
    return q.full ? MESH_EBUSY : rc;
}

/* The scan is slow in a large store, so polls do not wait for it. */
static int due_scan_posts(struct background *job)
{
    int rc = MESH_OK;
    for (struct capability *cap = job->runtime->capabilities; cap != NULL && rc == MESH_OK; cap = cap->next)
        rc = due_wake_dated_posts(container_of(job, struct due_scheduler, scan), cap);
    return rc;
}

static int due_poll_all(struct background *job)
{
    struct due_scheduler *s = container_of(job, struct due_scheduler, poll);
    const uint64_t now_ms = clock_wall_ms();
    struct due_poll o = {.until_ms = now_ms + DUE_HORIZON_MS, .next_ms = UINT64_MAX};
    spin_lock(&s->lock);
    if (s->restarts)
        s->pause.capability = NULL;
    s->restarts = s->paused = false;
    spin_unlock(&s->lock);
    struct capability *cap = s->pause.capability != NULL ? s->pause.capability : s->runtime->capabilities;
    for (; cap != NULL && !o.postponed; cap = cap->next)
        due_poll_capability(s, cap, &o);
    spin_lock(&s->lock);
    s->paused = o.postponed;
    s->restarts |= !o.postponed || o.failed;
    if (!o.postponed)
        s->postpone_ns = 0;
    spin_unlock(&s->lock);
    due_poll_after(s, due_next_poll_ms(&o, now_ms));
    if (o.postponed) {
        due_set_alarm(s, clock_now_ns());
    } else if (!o.failed) {
        due_poll_after(s, due_unserved_report(&s->unserved, s->runtime));
        if (atomic_exchange(&s->needs_scan, false))
            background_request(&s->scan, 0);
    }
    return o.failed ? MESH_ESYSTEM : MESH_OK;
}

/* ---- The scheduler ---- */

/* Starts the waking job and the poll if they are due, and sets the alarm again. */
static void due_on_alarm(struct worker *w, struct alarm *alarm)
{
    struct due_scheduler *s = container_of(alarm, struct due_scheduler, alarm);
    const uint64_t now_ns = clock_now_ns();
    const bool stepped = due_clock_stepped(s);
    spin_lock(&s->lock);
    if (stepped)
        s->poll_ns = now_ns;
    wheel_advance_exactly(&s->wheel, now_ns);
    const uint64_t item_ns = s->waking ? UINT64_MAX : wheel_first_ns(&s->wheel);
    const bool wake = item_ns <= now_ns, poll_due = s->paused || s->poll_ns <= now_ns;
    s->waking = s->waking || wake;
    const bool later = poll_due && due_should_postpone(s, now_ns), poll = poll_due && !later;
    s->paused = s->paused && !poll;
    if (poll && s->poll_ns <= now_ns) {
        s->poll_ns = UINT64_MAX;
        s->restarts = true;
    }
    const uint64_t poll_ns = later ? s->postpone_ns : s->poll_ns;
    spin_unlock(&s->lock);
    due_set_alarm(s, wake ? poll_ns : min_u64(item_ns, poll_ns)); /* due_wake_batch sets it for the items */
    if (wake) {
        s->job = (struct sweep_job){.step = due_wake_batch};
        sweep_start(w->runtime, &s->job);
    }
    if (poll)
        background_request(&s->poll, 0);
}

uint64_t due_behind_ms(struct runtime *rt)
{
    const struct due_scheduler *s = rt->durable->scheduler;
    const uint64_t since_ns = min_u64(s->poll.behind_ns, s->alarm.at_ns), now_ns = clock_now_ns();
    return (now_ns - min_u64(since_ns, now_ns)) / NS_PER_MS;
}

struct due_scheduler *due_create(struct runtime *rt)
{
    static const struct background_type poll = {"due poll", due_poll_all, .retry = {.first_ms = DUE_RETRY_MS}};
    static const struct background_type scan = {"dated posts", due_scan_posts,
                                                .retry = {.first_ms = DUE_RETRY_MS, .max_ms = DUE_POLL_MS}};
    struct due_scheduler *s = must_calloc(1, sizeof *s);
    s->runtime = rt;
    alarm_init(&s->alarm, due_on_alarm);
    s->alarm.is_prompt = true;
    background_init(&s->poll, rt, &poll);
    background_init(&s->scan, rt, &scan);
    wheel_init(&s->wheel, WHEEL_COARSE, clock_now_ns());
    mesh_buf_init(&s->pause.names);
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
    due_unserved_fini(&s->unserved);
    mesh_buf_fini(&s->pause.names);
    free(s);
}
