/* The scheduler of due work: a timer wheel of processes to wake, refilled by polling the store.
 *
 * Worker 0 has an alarm for the next item or the next poll. A thread that adds an earlier time rearms the alarm through
 * a deferred callback. */
#include "durable/agenda.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/container_of.h"
#include "base/hash_table.h"
#include "base/simulation.h"
#include "containers/wheel.h"
#include "durable/durable.h"
#include "runtime/actor.h"
#include "runtime/classes.h"
#include "runtime/incoming.h"
#include "runtime/runtime.h"
#include "runtime/sweep.h"
#include "runtime/task.h"
#include "runtime/worker.h"
#include "store/store.h"

enum {
    AGENDA_CHUNK = 64,      /* processes woken per sweep step */
    AGENDA_SOON_MS = 20,    /* collects the shards that arrive together into one poll */
    AGENDA_LATER_MS = 1000, /* delay for a process that cannot start now */
    AGENDA_PATIENCE_MS = 3000,
    AGENDA_RETRY_MS = 500,  /* delay after a failed poll */
    AGENDA_CHECK_MS = 1000, /* interval between comparisons of the two clocks */
    AGENDA_STEP_MS = 1000,  /* a smaller step of the wall clock is ignored */
};

#define AGENDA_MS UINT64_C(1000000)

struct agenda_item {
    struct timer timer; /* first */
    struct hash_node hashed;
    struct class *class;
    size_t id_len;
    char id[];
};

struct agenda {
    struct runtime *runtime; /* constant */
    struct deadline alarm;   /* used only by worker 0 */
    struct deferred nudge;   /* makes worker 0 rearm the alarm */
    struct sweep_job job;    /* wakes the processes that are due */
    int64_t offset_ms;       /* wall clock minus monotonic clock; used only by worker 0 */

    struct spin lock; /* guards all fields below */
    struct wheel wheel;
    struct hash_table items;
    uint64_t alarm_ns, look_ns; /* UINT64_MAX: never */
    uint64_t patient_ns;        /* polls are postponed until then while processes are being woken; 0: not set */
    bool nudged, waking, looking;
    bool wants_posts, seeks_posts;   /* due_scan_posts is needed; is running */
    uint64_t seek_ns, seek_pause_ms; /* earliest start of the next scan; its current back-off */
};

/* ---- Items; lock held ---- */

/* Returns the item with the same class and id, or NULL. */
static struct agenda_item *agenda_find(const struct agenda *a, const struct agenda_item *like)
{
    for (struct hash_node *n = hash_table_find(&a->items, like->hashed.hash); n != NULL; n = hash_table_find_next(n)) {
        struct agenda_item *item = container_of(n, struct agenda_item, hashed);
        if (item->class == like->class && item->id_len == like->id_len && memcmp(item->id, like->id, like->id_len) == 0)
            return item;
    }
    return NULL;
}

static struct agenda_item *agenda_pop(struct agenda *a)
{
    struct agenda_item *item = (struct agenda_item *)wheel_pop(&a->wheel);
    if (item != NULL)
        hash_table_remove(&a->items, &item->hashed);
    return item;
}

/* Whether the alarm must be rearmed for this time. If so, the caller must call due_request_rearm. */
static bool agenda_is_earlier(struct agenda *a, uint64_t at_ns)
{
    const bool earlier = at_ns < a->alarm_ns && !a->nudged;
    a->nudged = a->nudged || earlier;
    return earlier;
}

/* Whether to postpone a poll, which would only list the processes that are being woken again. */
static bool agenda_is_patient(struct agenda *a, uint64_t now_ns)
{
    if (!a->waking)
        return false;
    if (a->patient_ns == 0)
        a->patient_ns = now_ns + AGENDA_PATIENCE_MS * AGENDA_MS;
    return now_ns < a->patient_ns;
}

/* ---- The wall clock ---- */

/* Sets *offset_ms, unless the thread was preempted between reading the two clocks. */
static void agenda_read_offset(int64_t *offset_ms)
{
    const uint64_t before_ms = clock_now_ns() / AGENDA_MS, wall_ms = clock_wall_ms();
    if (clock_now_ns() / AGENDA_MS - before_ms < AGENDA_STEP_MS / 10)
        *offset_ms = (int64_t)wall_ms - (int64_t)before_ms;
}

/* Whether the wall clock has stepped since this last returned true. Runs on worker 0. */
static bool agenda_clock_stepped(struct agenda *a)
{
    int64_t offset_ms = a->offset_ms;
    agenda_read_offset(&offset_ms);
    const int64_t step_ms = offset_ms - a->offset_ms;
    if (step_ms > -AGENDA_STEP_MS && step_ms < AGENDA_STEP_MS)
        return false;
    a->offset_ms = offset_ms;
    log_write(&a->runtime->log, MESH_LOG_WARN, "wall clock stepped; reminders and key expiry follow it",
              log_number("step_ms", step_ms));
    return true;
}

/* ---- The alarm ---- */

static void agenda_turn(struct worker *w, struct agenda *a);

static void agenda_rings(struct worker *w, struct deadline *d)
{
    agenda_turn(w, container_of(d, struct agenda, alarm));
}

static void agenda_nudged(struct worker *w, struct deferred *p)
{
    struct agenda *a = container_of(p, struct agenda, nudge);
    spin_lock(&a->lock);
    a->nudged = false;
    spin_unlock(&a->lock);
    agenda_turn(w, a);
}

static void agenda_tell(struct agenda *a)
{
    worker_defer(&a->runtime->workers[0], &a->nudge);
}

static struct agenda *agenda_create(struct runtime *rt)
{
    struct agenda *a = must_calloc(1, sizeof *a);
    a->runtime = rt;
    a->alarm.expired = agenda_rings;
    a->nudge.deliver = agenda_nudged;
    wheel_init(&a->wheel, clock_now_ns());
    a->alarm_ns = a->look_ns = UINT64_MAX;
    a->offset_ms = (int64_t)clock_wall_ms() - (int64_t)(clock_now_ns() / AGENDA_MS);
    return a;
}

/* Returns the node's scheduler, created on first use, or NULL if the node has no store. */
static struct agenda *agenda_of(struct runtime *rt)
{
    /* Acquire: pairs with the exchange below, which publishes the scheduler. */
    struct agenda *a = atomic_load_explicit(&rt->durable->agenda, memory_order_acquire), *made;
    if (a != NULL || rt->durable->store == NULL)
        return a;
    made = agenda_create(rt);
    if (atomic_compare_exchange_strong_explicit(&rt->durable->agenda, &a, made, memory_order_acq_rel,
                                                memory_order_acquire))
        return made;
    agenda_free(made);
    return a;
}

void agenda_free(struct agenda *a)
{
    if (a == NULL)
        return;
    for (struct hash_node *next, *n = hash_table_iterate(&a->items, NULL); n != NULL; n = next) {
        next = hash_table_iterate(&a->items, n);
        free(container_of(n, struct agenda_item, hashed));
    }
    hash_table_fini(&a->items, NULL);
    free(a);
}

/* ---- Adding ---- */

static struct agenda_item *agenda_make_item(struct runtime *rt, struct class *class, mesh_bytes id)
{
    struct agenda_item *item = malloc(sizeof *item + id.len);
    if (item == NULL)
        return NULL;
    *item = (struct agenda_item){.class = class, .hashed.hash = siphash13(rt->key, id.data, id.len), .id_len = id.len};
    memcpy(item->id, id.data, id.len);
    return item;
}

/* Inserts an item and returns NULL. If its process already has one, that keeps the earlier of both times, and `item` is
 * returned for the caller to free. Lock held. */
static struct agenda_item *agenda_insert(struct agenda *a, struct agenda_item *item, uint64_t at_ns)
{
    struct agenda_item *there = agenda_find(a, item);
    if (there != NULL) {
        if (at_ns < there->timer.deadline_ns)
            wheel_add(&a->wheel, &there->timer, at_ns);
        return item;
    }
    hash_table_must_add(&a->items, &item->hashed);
    wheel_add(&a->wheel, &item->timer, at_ns);
    return NULL;
}

static void agenda_put(struct agenda *a, struct class *class, mesh_bytes id, uint64_t at_ns)
{
    struct agenda_item *item = agenda_make_item(a->runtime, class, id);
    if (item == NULL)
        return; /* the next poll finds the work */
    spin_lock(&a->lock);
    const uint32_t size = a->items.count >= a->items.size ? 2 * a->items.size : 0;
    spin_unlock(&a->lock);
    /* A large table is allocated outside the spin lock. */
    struct hash_node **buckets = size > 0 ? must_calloc(size, sizeof(struct hash_node *)) : NULL;
    spin_lock(&a->lock);
    if (buckets != NULL && 2 * a->items.size == size)
        buckets = hash_table_rehash(&a->items, buckets, size);
    item = agenda_insert(a, item, at_ns);
    const bool tell = agenda_is_earlier(a, at_ns);
    spin_unlock(&a->lock);
    free((void *)buckets);
    free(item);
    if (tell)
        agenda_tell(a);
}

/* Schedules a poll of the store for at_ns at the latest. */
static void agenda_look_by(struct agenda *a, uint64_t at_ns)
{
    spin_lock(&a->lock);
    a->look_ns = at_ns < a->look_ns ? at_ns : a->look_ns;
    const bool tell = agenda_is_earlier(a, a->look_ns);
    spin_unlock(&a->lock);
    if (tell)
        agenda_tell(a);
}

void agenda_add(struct runtime *rt, struct class *class, mesh_bytes id, uint64_t at_ms)
{
    struct agenda *a = agenda_of(rt);
    const uint64_t now_ms = clock_wall_ms(), left_ms = at_ms > now_ms ? at_ms - now_ms : 0;
    if (a == NULL)
        return;
    if (left_ms <= AGENDA_AHEAD_MS)
        agenda_put(a, class, id, clock_now_ns() + left_ms * AGENDA_MS);
    else if (left_ms < UINT64_MAX / AGENDA_MS / 2)
        agenda_look_by(a, clock_now_ns() + (left_ms - AGENDA_EVERY_MS) * AGENDA_MS);
}

void agenda_look(struct runtime *rt)
{
    struct agenda *a = agenda_of(rt);
    if (a == NULL)
        return;
    spin_lock(&a->lock);
    a->wants_posts = true;
    spin_unlock(&a->lock);
    agenda_look_by(a, clock_now_ns() + AGENDA_SOON_MS * AGENDA_MS);
}

void agenda_check_clock(struct runtime *rt)
{
    struct agenda *a = atomic_load_explicit(&rt->durable->agenda, memory_order_acquire); /* as in due_scheduler_of */
    if (a == NULL)
        return;
    spin_lock(&a->lock);
    const bool tell = agenda_is_earlier(a, 0);
    spin_unlock(&a->lock);
    if (tell)
        agenda_tell(a);
}

/* ---- Waking ---- */

static void agenda_wake(struct runtime *rt, struct class *class, mesh_bytes id)
{
    const struct incoming_request s = {.class = class, .id = id, .signal = MESSAGE_DUE, .permit = 1};
    const int rc = incoming_send_to_id(rt, NULL, &s);
    if (rc != MESH_OK && rc != MESH_EMOVED && rc != MESH_ESTOPPING)
        agenda_add(rt, class, id, clock_wall_ms() + AGENDA_LATER_MS);
}

static bool agenda_step(struct runtime *rt, struct worker *w, struct sweep_job *job)
{
    struct agenda *a = container_of(job, struct agenda, job);
    (void)w;
    for (int i = 0; i < AGENDA_CHUNK; i++) {
        const uint64_t now_ns = clock_now_ns();
        spin_lock(&a->lock);
        struct agenda_item *item = agenda_pop(a);
        if (item == NULL) {
            wheel_advance_exactly(&a->wheel, now_ns);
            item = agenda_pop(a);
        }
        a->waking = item != NULL;
        const bool tell = item == NULL && !a->nudged; /* the alarm ignored the items while this job ran */
        a->nudged = a->nudged || tell;
        spin_unlock(&a->lock);
        if (tell)
            agenda_tell(a);
        if (item == NULL)
            return true;
        agenda_wake(rt, item->class, (mesh_bytes){item->id, item->id_len});
        free(item);
    }
    return false;
}

/* ---- Polling the store ---- */

struct agenda_question {
    struct agenda *agenda;
    struct capability *capability;
    struct store_due last; /* the last result, as the cursor; its bytes are in `names` */
    uint32_t heard;
    bool at_once;      /* ignore the stored times */
    uint64_t later_ms; /* the earliest time beyond the horizon; 0: none */
    mesh_buf names;
};

static void agenda_keep_last(struct agenda_question *q, const struct store_due *due)
{
    mesh_buf_clear(&q->names);
    if (mesh_buf_append(&q->names, due->of.module.data, due->of.module.len) != MESH_OK ||
        mesh_buf_append(&q->names, due->of.id.data, due->of.id.len) != MESH_OK)
        return; /* the result will be listed again */
    q->last = (struct store_due){.of = {mesh_str(q->capability->name),
                                        {q->names.data, due->of.module.len},
                                        {q->names.data + due->of.module.len, due->of.id.len}},
                                 .due_ms = due->due_ms};
}

static void agenda_hear(void *context, const struct store_due *due)
{
    struct agenda_question *q = context;
    struct runtime *rt = q->agenda->runtime;
    char module[MESH_NAME_SIZE];
    struct class *class;
    q->heard++;
    agenda_keep_last(q, due);
    if (due->of.module.len >= sizeof module)
        return;
    memcpy(module, due->of.module.data, due->of.module.len);
    module[due->of.module.len] = '\0';
    if (runtime_class_here(rt, module, q->capability->name, &class) == MESH_OK && class->durable)
        agenda_add(rt, class, due->of.id, q->at_once ? 0 : due->due_ms);
}

static void agenda_hear_later(void *context, const struct store_due *due)
{
    struct agenda_question *q = context;
    q->later_ms = q->later_ms == 0 || due->due_ms < q->later_ms ? due->due_ms : q->later_ms;
}

/* Sets a bitmap of the store's shards that match the capability's shards held here. Returns false if none is held. */
static bool agenda_shards(const struct capability *cap, uint64_t held[STORE_SHARD_WORDS])
{
    const uint32_t count = cap->shards > STORE_SHARDS ? cap->shards : STORE_SHARDS;
    /* else the two numberings do not map to each other */
    const bool same = count % cap->shards == 0 && count % STORE_SHARDS == 0;
    bool any = false;
    memset(held, 0, STORE_SHARD_WORDS * sizeof *held);
    for (uint32_t i = 0; i < count; i++) {
        struct local_shard *row = &cap->local_shards[i % cap->shards];
        spin_lock(&row->lock);
        const bool is = row->held;
        spin_unlock(&row->lock);
        held[i % STORE_SHARDS / 64] |= (uint64_t)is << i % 64;
        any = any || is;
    }
    if (any && !same)
        memset(held, 0xff, STORE_SHARD_WORDS * sizeof *held);
    return any;
}

static bool agenda_puts_off(struct agenda *a)
{
    spin_lock(&a->lock);
    const bool puts_off = agenda_is_patient(a, clock_now_ns());
    spin_unlock(&a->lock);
    return puts_off;
}

/* Returns the next capability after cap (NULL: the first) that may have durable processes, or NULL. */
static struct capability *agenda_next_capability(struct runtime *rt, struct capability *cap)
{
    pthread_mutex_lock(&rt->lock);
    cap = cap != NULL ? cap->next : rt->capabilities;
    while (cap != NULL && cap->supervised)
        cap = cap->next;
    pthread_mutex_unlock(&rt->lock);
    return cap;
}

/* One poll of the store, over all capabilities. */
struct agenda_outlook {
    uint64_t until_ms; /* the horizon: work that is due by then is scheduled */
    uint64_t next_ms;  /* the earliest time of any other work; UINT64_MAX: there is none */
    bool put_off;      /* the poll was cut short, because processes are being woken */
    bool failed;
};

/* Schedules the work of a capability that is due soon. */
static void agenda_ask(struct agenda *a, struct capability *cap, struct agenda_outlook *o)
{
    struct store *store = a->runtime->durable->store;
    struct agenda_question q = {.agenda = a, .capability = cap};
    uint64_t held[STORE_SHARD_WORDS];
    const mesh_bytes name = mesh_str(cap->name);
    if (!agenda_shards(cap, held))
        return;
    mesh_buf_init(&q.names);
    int rc;
    do {
        q.heard = 0;
        rc = store_list_due(store, name, held, o->until_ms, q.last.due_ms != 0 ? &q.last : NULL, agenda_hear, &q);
        o->put_off = rc == MESH_OK && q.heard == STORE_DUE_MAX && agenda_puts_off(a);
    } while (rc == MESH_OK && q.heard == STORE_DUE_MAX && !o->put_off);
    if (q.last.due_ms != 0 || store_is_shared(store))
        q.later_ms = o->until_ms; /* a listed process hides its later rows, and other nodes may add some */
    else if (rc == MESH_OK)
        rc = store_list_due(store, name, held, INT64_MAX, NULL, agenda_hear_later, &q);
    mesh_buf_fini(&q.names);
    o->failed = o->failed || rc != MESH_OK;
    if (q.later_ms != 0 && q.later_ms < o->next_ms)
        o->next_ms = q.later_ms;
}

/* Returns the time of the next poll after one that began at began_ms, or UINT64_MAX if none is needed. */
static uint64_t agenda_next_look_ns(const struct agenda_outlook *o, uint64_t began_ms)
{
    const uint64_t now_ns = clock_now_ns();
    if (o->put_off || o->next_ms <= began_ms + AGENDA_EVERY_MS)
        return now_ns; /* due_run postpones it if necessary */
    if (o->failed)
        return now_ns + AGENDA_RETRY_MS * AGENDA_MS;
    const uint64_t left_ms = o->next_ms - began_ms - AGENDA_EVERY_MS;
    return left_ms < UINT64_MAX / AGENDA_MS / 2 ? now_ns + left_ms * AGENDA_MS : UINT64_MAX;
}

/* Wakes the senders of posts that an older release saved with a wall-clock time instead of STORE_DUE_AT_ONCE. */
static int agenda_ask_for_posts(struct agenda *a, struct capability *cap)
{
    struct agenda_question q = {.agenda = a, .capability = cap, .at_once = true};
    uint64_t held[STORE_SHARD_WORDS];
    if (!agenda_shards(cap, held))
        return MESH_OK;
    mesh_buf_init(&q.names);
    int rc;
    do {
        q.heard = 0;
        rc = store_list_dated_posts(a->runtime->durable->store, mesh_str(cap->name), held,
                                    q.last.due_ms != 0 ? &q.last : NULL, agenda_hear, &q);
    } while (rc == MESH_OK && q.heard == STORE_DUE_MAX &&
             !atomic_load_explicit(&a->runtime->stopping, memory_order_relaxed));
    mesh_buf_fini(&q.names);
    return rc;
}

/* Runs due_wake_dated_posts for all capabilities, if shards have arrived since the last scan. The scan is slow in a
 * large store, so polls do not wait for it. After failures, such as a statement timeout, it backs off up to
 * DUE_POLL_MS. */
static void agenda_seek_posts(struct agenda *a)
{
    spin_lock(&a->lock);
    const uint64_t seek_ns = a->seek_ns;
    const bool due = a->wants_posts && !a->seeks_posts, seeks = due && clock_now_ns() >= seek_ns;
    a->seeks_posts = a->seeks_posts || seeks;
    a->wants_posts = a->wants_posts && !seeks;
    spin_unlock(&a->lock);
    if (due && !seeks)
        agenda_look_by(a, seek_ns);
    if (!seeks)
        return;
    int rc = MESH_OK;
    for (struct capability *cap = NULL; rc == MESH_OK && (cap = agenda_next_capability(a->runtime, cap)) != NULL;)
        rc = agenda_ask_for_posts(a, cap);
    spin_lock(&a->lock);
    a->seeks_posts = false;
    const bool again = a->wants_posts = a->wants_posts || rc != MESH_OK;
    const uint64_t longer_ms = a->seek_pause_ms != 0 ? 2 * a->seek_pause_ms : AGENDA_RETRY_MS;
    a->seek_pause_ms = rc == MESH_OK ? 0 : longer_ms < AGENDA_EVERY_MS ? longer_ms : AGENDA_EVERY_MS;
    a->seek_ns = clock_now_ns() + a->seek_pause_ms * AGENDA_MS;
    spin_unlock(&a->lock);
    if (again)
        agenda_look_by(a, clock_now_ns() + AGENDA_RETRY_MS * AGENDA_MS);
}

static void agenda_ask_all(void *arg)
{
    struct agenda *a = arg;
    const uint64_t now_ms = clock_wall_ms();
    struct agenda_outlook o = {.until_ms = now_ms + AGENDA_AHEAD_MS, .next_ms = UINT64_MAX};
    for (struct capability *cap = NULL; !o.put_off && (cap = agenda_next_capability(a->runtime, cap)) != NULL;)
        agenda_ask(a, cap, &o);
    spin_lock(&a->lock);
    a->looking = false;
    if (!o.put_off)
        a->patient_ns = 0;
    spin_unlock(&a->lock);
    agenda_look_by(a, agenda_next_look_ns(&o, now_ms));
    if (!o.put_off && !o.failed)
        agenda_seek_posts(a);
}

static int agenda_ask_as_task(mesh_node *node, void *arg)
{
    struct agenda *a = arg;
    (void)node;
    return task_blocking(a->runtime, agenda_ask_all, a);
}

/* Starts a poll as a task, unless the node is stopping. This counts the task before it reads `stopping`, and shutdown
 * uses the opposite order, so no poll starts after shutdown has waited for the tasks. */
static void agenda_begin_look(struct worker *w, struct agenda *a)
{
    struct runtime *rt = w->runtime;
    atomic_fetch_add_explicit(&rt->tasks, 1, memory_order_seq_cst);
    if (!atomic_load_explicit(&rt->stopping, memory_order_seq_cst))
        task_start_on(rt, w, agenda_ask_as_task, a);
    atomic_fetch_sub_explicit(&rt->tasks, 1, memory_order_release);
}

/* Starts the waking job and the poll if they are due, and rearms the alarm. Runs on worker 0. */
static void agenda_turn(struct worker *w, struct agenda *a)
{
    const uint64_t now_ns = worker_clock(w);
    const bool stepped = agenda_clock_stepped(a);
    spin_lock(&a->lock);
    if (stepped)
        a->look_ns = now_ns;
    wheel_advance_exactly(&a->wheel, now_ns);
    uint64_t item_ns = a->waking ? UINT64_MAX : wheel_first_ns(&a->wheel);
    const bool wake = item_ns <= now_ns, time_to_look = !a->looking && a->look_ns <= now_ns;
    a->waking = a->waking || wake;
    const bool later = time_to_look && agenda_is_patient(a, now_ns), look = time_to_look && !later;
    a->looking = a->looking || look;
    if (wake)
        item_ns = UINT64_MAX; /* due_wake_batch rearms the alarm */
    if (look)
        a->look_ns = UINT64_MAX;
    const uint64_t look_ns = a->looking ? UINT64_MAX : later ? a->patient_ns : a->look_ns;
    const uint64_t next_ns = a->alarm_ns = item_ns < look_ns ? item_ns : look_ns;
    spin_unlock(&a->lock);
    wheel_remove(&w->deadlines, &a->alarm.timer);
    const uint64_t check_ns = simulation_here() == NULL ? now_ns + AGENDA_CHECK_MS * AGENDA_MS : UINT64_MAX;
    if (next_ns != UINT64_MAX)
        wheel_add(&w->deadlines, &a->alarm.timer, next_ns < check_ns ? next_ns : check_ns);
    if (wake) {
        a->job = (struct sweep_job){.step = agenda_step};
        sweep_start(w->runtime, &a->job);
    }
    if (look)
        agenda_begin_look(w, a);
}
