/* A node's quarantine records, and their enforcement: see quarantine.h.
 *
 * Records are kept for a day, and every start of a process consults them. A bit filter over the hashes of their ids
 * lets the starts of most other ids skip the lock. */
#include "actor/runtime/crash/quarantine.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/runtime.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/log/limits.h"

enum { QUARANTINE_FILTER_WORDS = 256, QUARANTINE_SIGNAL_NAMES = 16 };

struct quarantine {
    struct quarantine_hooks hooks; /* constant once the runtime runs; NULL in a runtime without a node */

    /* A filter with one bit set for the hash of each recorded id; written under the lock. Relaxed access suffices, here
     * and for runtime->quarantine_records: a record precedes the shard's hand-off, which precedes any start there. */
    _Atomic uint64_t filter[QUARANTINE_FILTER_WORDS];
    _Atomic int64_t unclean_ms; /* when a node's crash or kill was last noticed; INT64_MIN: never */

    pthread_mutex_t lock; /* a leaf lock; guards the fields below */
    struct quarantine_table table;
    uint64_t imposed;                                              /* quarantines imposed since the start */
    char signals[QUARANTINE_SIGNAL_NAMES][QUARANTINE_SIGNAL_SIZE]; /* the names that statuses point to; append-only */
};

void quarantine_init(struct runtime *rt)
{
    rt->quarantine = must_calloc(1, sizeof *rt->quarantine);
    atomic_init(&rt->quarantine->unclean_ms, INT64_MIN);
    pthread_mutex_init(&rt->quarantine->lock, NULL);
}

void quarantine_fini(struct runtime *rt)
{
    quarantine_table_fini(&rt->quarantine->table);
    pthread_mutex_destroy(&rt->quarantine->lock);
    free(rt->quarantine);
}

void quarantine_set_hooks(struct runtime *rt, struct quarantine_hooks hooks)
{
    rt->quarantine->hooks = hooks;
}

static int64_t quarantine_now_ms(void)
{
    return (int64_t)clock_now_ms();
}

struct quarantine_time quarantine_now(void)
{
    return (struct quarantine_time){quarantine_now_ms(), clock_wall_ms()};
}

static struct quarantine_key quarantine_key_of(const struct class *class, mesh_bytes id)
{
    return (struct quarantine_key){class->capability_name, class->module_name, id,
                                   module_serving(class->module)->build.hash};
}

static uint32_t quarantine_filter_bit(const struct runtime *rt, mesh_bytes id)
{
    return (uint32_t)(siphash13(rt->key, id.data, id.len) % (QUARANTINE_FILTER_WORDS * UINT64_C(64)));
}

/* ---- Enforcement ---- */

/* Returns a copy of a signal's name that lives as long as the runtime. Requires the lock. */
static const char *quarantine_intern(struct quarantine *q, const char signal[QUARANTINE_SIGNAL_SIZE])
{
    for (size_t i = 0; i < QUARANTINE_SIGNAL_NAMES; i++) {
        if (q->signals[i][0] == '\0')
            memcpy(q->signals[i], signal, QUARANTINE_SIGNAL_SIZE);
        if (strcmp(q->signals[i], signal) == 0)
            return q->signals[i];
    }
    return "unknown";
}

static OFF_PATH struct quarantine_status quarantine_search(struct runtime *rt, const struct class *class, mesh_bytes id,
                                                           uint64_t saved_message)
{
    struct quarantine *q = rt->quarantine;
    struct quarantine_status status = {0};
    const uint32_t bit = quarantine_filter_bit(rt, id);
    if ((atomic_load_explicit(&q->filter[bit / 64], memory_order_relaxed) >> bit % 64 & 1) == 0)
        return status;
    const struct quarantine_key key = quarantine_key_of(class, id);
    pthread_mutex_lock(&q->lock);
    const int64_t now_ms = quarantine_now_ms();
    const struct quarantine_record *r = quarantine_table_find(&q->table, &key, now_ms);
    if (r != NULL && r->signals > 0)
        status = (struct quarantine_status){quarantine_remaining_ms(r, now_ms), quarantine_signals_of(r, saved_message),
                                            quarantine_intern(q, r->signal)};
    pthread_mutex_unlock(&q->lock);
    return status;
}

ON_PATH struct quarantine_status quarantine_look_up(struct runtime *rt, const struct class *class, mesh_bytes id,
                                                    uint64_t saved_message)
{
    if (__builtin_expect(atomic_load_explicit(&rt->quarantine_records, memory_order_relaxed) == 0, 1))
        return (struct quarantine_status){0};
    return quarantine_search(rt, class, id, saved_message);
}

static bool quarantine_is_housekeeping(const struct class *class, const struct message *m)
{
    return m->kind == MESSAGE_FORGET || m->kind == MESSAGE_EDIT ||
           (class->durable && (m->kind == MESSAGE_DUE || m->kind == MESSAGE_POSTS || m->once == MESSAGE_ONCE_POST));
}

ON_PATH const char *quarantine_refusal(struct runtime *rt, const struct class *class, mesh_bytes id,
                                       const struct message *m)
{
    const struct quarantine_status status = quarantine_look_up(rt, class, id, 0);
    return status.remaining_ms > 0 && !quarantine_is_housekeeping(class, m) ? status.signal : NULL;
}

/* ---- Changes ---- */

/* Rebuilds the filter and the count that lookups read without the lock, and counts evictions. Requires the lock. */
static void quarantine_update_filter(struct runtime *rt)
{
    struct quarantine *q = rt->quarantine;
    uint64_t filter[QUARANTINE_FILTER_WORDS] = {0};
    for (uint32_t i = 0; i < q->table.count; i++) {
        const uint32_t bit = quarantine_filter_bit(rt, q->table.records[i]->key.id);
        filter[bit / 64] |= UINT64_C(1) << bit % 64;
    }
    for (size_t i = 0; i < QUARANTINE_FILTER_WORDS; i++)
        atomic_store_explicit(&q->filter[i], filter[i], memory_order_relaxed);
    atomic_store_explicit(&rt->quarantine_records, q->table.count, memory_order_relaxed);
    for (; q->table.evicted > 0; q->table.evicted--)
        limit_reached(rt->limits, LIMIT_QUARANTINE);
}

/* Frees the forgotten records, and updates the filter. Requires the lock. */
static void quarantine_prune(struct runtime *rt, int64_t now_ms)
{
    struct quarantine_table *table = &rt->quarantine->table;
    const uint32_t before = table->count;
    quarantine_table_prune(table, now_ms);
    if (table->count < before)
        quarantine_update_filter(rt);
}

/* Merges a record into the table, and updates the filter. Requires the lock. */
static enum quarantine_change quarantine_merge(struct runtime *rt, const struct quarantine_record *r, int64_t now_ms)
{
    struct quarantine *q = rt->quarantine;
    const enum quarantine_change change = quarantine_table_merge(&q->table, r, now_ms);
    q->imposed += change == QUARANTINE_IMPOSED;
    quarantine_update_filter(rt);
    return change;
}

static void quarantine_log(struct runtime *rt, const struct quarantine_record *r, enum quarantine_change change,
                           enum quarantine_source source, const char *from)
{
    const mesh_log_field capability = log_bytes("capability", r->key.capability),
                         module = log_bytes("module", r->key.module), id = log_bytes("id", r->key.id),
                         signal = log_name("signal", mesh_str(r->signal)), signals = log_number("signals", r->signals),
                         remaining =
                             log_number("remaining_ms", (int64_t)quarantine_remaining_ms(r, quarantine_now_ms()));
    if (change == QUARANTINE_IMPOSED && source == QUARANTINE_HERE)
        log_write(&rt->log, MESH_LOG_ERROR, "id quarantined", capability, module, id, signal, signals, remaining);
    else if (change == QUARANTINE_IMPOSED)
        log_write(&rt->log, MESH_LOG_WARN, "learned of a quarantined id", capability, module, id, signal, signals,
                  remaining, log_name("from", mesh_str(from)));
    else if (change == QUARANTINE_LIFTED || (source == QUARANTINE_HERE && r->signals == 0))
        log_write(&rt->log, MESH_LOG_INFO, "quarantine lifted", capability, module, id,
                  log_name("from", mesh_str(from)));
}

/* Passes a change to the `changed` hook, and logs it. Call it without the lock. Logging comes last, because it can hang
 * if a thread has crashed while it was writing to the log. */
static void quarantine_announce(struct runtime *rt, const struct quarantine_record *r, enum quarantine_change change,
                                enum quarantine_source source, const char *from)
{
    const struct quarantine_hooks *hooks = &rt->quarantine->hooks;
    if (change != QUARANTINE_UNCHANGED && hooks->changed != NULL)
        hooks->changed(hooks->context, r, change, source);
    quarantine_log(rt, r, change, source, from);
}

static bool quarantine_await(struct runtime *rt, uint32_t wait_ms)
{
    const struct quarantine_hooks *hooks = &rt->quarantine->hooks;
    return hooks->await == NULL || hooks->await(hooks->context, clock_now_ns() + (uint64_t)wait_ms * 1000000);
}

void quarantine_learn(struct runtime *rt, const struct quarantine_record *r, const char *peer)
{
    struct quarantine *q = rt->quarantine;
    pthread_mutex_lock(&q->lock);
    const enum quarantine_change change = quarantine_merge(rt, r, quarantine_now_ms());
    pthread_mutex_unlock(&q->lock);
    quarantine_announce(rt, r, change, peer != NULL ? QUARANTINE_PEER : QUARANTINE_STORE,
                        peer != NULL ? peer : "store");
}

int quarantine_lift(struct runtime *rt, const struct quarantine_key *key, uint32_t wait_ms)
{
    struct quarantine *q = rt->quarantine;
    uint32_t lifted = 0;
    for (; lifted < QUARANTINE_RECORDS_MAX; lifted++) {
        struct quarantine_record lift;
        pthread_mutex_lock(&q->lock);
        const struct quarantine_time time = quarantine_now();
        const bool found = quarantine_after_lift(&q->table, key, time, &lift);
        const enum quarantine_change change = found ? quarantine_merge(rt, &lift, time.now_ms) : QUARANTINE_UNCHANGED;
        pthread_mutex_unlock(&q->lock);
        if (!found)
            break;
        quarantine_announce(rt, &lift, change, QUARANTINE_HERE, rt->name);
    }
    if (lifted == 0)
        return MESH_ENOPROCESS;
    return quarantine_await(rt, wait_ms) ? MESH_OK : MESH_ETIMEOUT;
}

void quarantine_copy(struct runtime *rt, struct quarantine_table *copy)
{
    struct quarantine *q = rt->quarantine;
    pthread_mutex_lock(&q->lock);
    quarantine_prune(rt, quarantine_now_ms());
    quarantine_table_copy(copy, &q->table);
    pthread_mutex_unlock(&q->lock);
}

void quarantine_blame(struct runtime *rt, const struct class *class, mesh_bytes id, uint64_t saved_message,
                      const char *signal, uint32_t wait_ms)
{
    struct quarantine *q = rt->quarantine;
    const struct quarantine_key key = quarantine_key_of(class, id);
    if (class->capability->supervised)
        return;
    pthread_mutex_lock(&q->lock);
    const struct quarantine_time time = quarantine_now();
    const struct quarantine_record r =
        quarantine_after_signal(&q->table, &key, signal, saved_message, rt->options.quarantine_ms, time);
    const enum quarantine_change change = quarantine_merge(rt, &r, time.now_ms);
    pthread_mutex_unlock(&q->lock);
    quarantine_announce(rt, &r, change, QUARANTINE_HERE, rt->name);
    if (wait_ms > 0 && !quarantine_await(rt, wait_ms))
        log_write(&rt->log, MESH_LOG_WARN, "quarantine is not yet confirmed by all peers and the store",
                  log_number("waited_ms", wait_ms));
}

/* ---- Nodes that ended uncleanly, and statistics ---- */

uint64_t quarantine_since_unclean_ms(struct runtime *rt)
{
    /* Acquire: pairs with quarantine_learn_unclean, so that the clock reading below is not earlier than noted_ms. */
    const int64_t noted_ms = atomic_load_explicit(&rt->quarantine->unclean_ms, memory_order_acquire);
    return noted_ms != INT64_MIN ? (uint64_t)(quarantine_now_ms() - noted_ms) : UINT64_MAX;
}

void quarantine_learn_unclean(struct runtime *rt, uint64_t age_ms)
{
    assert(age_ms <= INT64_MAX);
    _Atomic int64_t *latest_ms = &rt->quarantine->unclean_ms;
    const int64_t at_ms = quarantine_now_ms() - (int64_t)age_ms;
    int64_t known_ms = atomic_load_explicit(latest_ms, memory_order_relaxed);
    while (known_ms < at_ms && !atomic_compare_exchange_weak_explicit(latest_ms, &known_ms, at_ms, memory_order_release,
                                                                      memory_order_relaxed))
        ;
}

void quarantine_note_unclean(struct runtime *rt)
{
    quarantine_learn_unclean(rt, 0);
}

void quarantine_read_stats(struct runtime *rt, mesh_stats *stats)
{
    struct quarantine *q = rt->quarantine;
    pthread_mutex_lock(&q->lock);
    const int64_t now_ms = quarantine_now_ms();
    quarantine_prune(rt, now_ms);
    stats->quarantined = 0;
    for (uint32_t i = 0; i < q->table.count; i++)
        stats->quarantined += quarantine_remaining_ms(q->table.records[i], now_ms) > 0;
    stats->quarantines = q->imposed;
    pthread_mutex_unlock(&q->lock);
}

/* ---- The list that operators see, packed into one allocation ---- */

static int quarantine_list_compare(const void *one, const void *other)
{
    const mesh_quarantined_id *a = one, *b = other;
    int order = strcmp(a->capability, b->capability);
    order = order != 0 ? order : strcmp(a->module, b->module);
    order = order != 0 ? order : bytes_compare(a->id, b->id);
    return order != 0 ? order : (a->build > b->build) - (a->build < b->build);
}

static const char *quarantine_list_pack_text(uint8_t **cursor, mesh_bytes text)
{
    char *copy = (char *)*cursor;
    bytes_to_text(copy, text);
    *cursor += text.len + 1;
    return copy;
}

int quarantine_list_table(const struct quarantine_table *t, int64_t now_ms, mesh_quarantined_ids **ids)
{
    size_t bytes = sizeof(mesh_quarantined_ids) + t->count * sizeof(mesh_quarantined_id);
    for (uint32_t i = 0; i < t->count; i++) {
        const struct quarantine_key *key = &t->records[i]->key;
        bytes += key->capability.len + 1 + key->module.len + 1 + key->id.len + QUARANTINE_SIGNAL_SIZE;
    }
    mesh_quarantined_ids *list = malloc(bytes);
    if (list == NULL)
        return MESH_ENOMEM;
    *list = (mesh_quarantined_ids){.id = (mesh_quarantined_id *)(list + 1)};
    uint8_t *cursor = (uint8_t *)(list->id + t->count);
    for (uint32_t i = 0; i < t->count; i++) {
        const struct quarantine_record *r = t->records[i];
        if (quarantine_remaining_ms(r, now_ms) == 0)
            continue;
        mesh_quarantined_id *entry = &list->id[list->count++];
        *entry = (mesh_quarantined_id){
            .build = r->key.build, .signals = r->signals, .remaining_ms = quarantine_remaining_ms(r, now_ms)};
        entry->capability = quarantine_list_pack_text(&cursor, r->key.capability);
        entry->module = quarantine_list_pack_text(&cursor, r->key.module);
        entry->signal = quarantine_list_pack_text(&cursor, mesh_str(r->signal));
        entry->id = bytes_pack(&cursor, r->key.id);
    }
    qsort(list->id, list->count, sizeof *list->id, quarantine_list_compare);
    *ids = list;
    return MESH_OK;
}

int quarantine_list(struct runtime *rt, mesh_quarantined_ids **ids)
{
    struct quarantine_table copy;
    quarantine_copy(rt, &copy);
    const int rc = quarantine_list_table(&copy, quarantine_now_ms(), ids);
    quarantine_table_fini(&copy);
    return rc;
}
