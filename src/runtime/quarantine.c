/* A node's quarantine records, and their enforcement: see quarantine.h.
 *
 * Records are kept for a day, and every start of a process consults them. A bit filter over the hashes of their ids
 * spares other ids the lock. */
#include "runtime/quarantine.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/limits.h"
#include "runtime/actor.h"
#include "runtime/coroutine.h"
#include "runtime/quarantine_table.h"
#include "runtime/runtime.h"

enum { QUARANTINE_FILTER_WORDS = 256, QUARANTINE_SIGNAL_NAMES = 16 };

struct quarantine {
    /* Written under the lock. Relaxed, like runtime->quarantine_records: a start that must see a record is ordered
     * after it by the handover of its shard. */
    _Atomic uint64_t filter[QUARANTINE_FILTER_WORDS];
    _Atomic uint64_t unclean_ms; /* 1 + the time of the last quarantine_note_unclean; 0: none */

    pthread_mutex_t lock; /* a leaf; guards the fields below */
    struct quarantine_table table;
    uint64_t imposed;                                              /* quarantines, since the start */
    char signals[QUARANTINE_SIGNAL_NAMES][QUARANTINE_SIGNAL_SIZE]; /* append-only, for quarantine_status.signal */
};

void quarantine_init(struct runtime *rt)
{
    rt->quarantine = must_calloc(1, sizeof *rt->quarantine);
    pthread_mutex_init(&rt->quarantine->lock, NULL);
}

void quarantine_fini(struct runtime *rt)
{
    quarantine_table_fini(&rt->quarantine->table);
    pthread_mutex_destroy(&rt->quarantine->lock);
    free(rt->quarantine);
}

static int64_t quarantine_now_ms(void)
{
    return (int64_t)(clock_now_ns() / 1000000);
}

static struct quarantine_key quarantine_key_of(const struct class *class, mesh_bytes id)
{
    return (struct quarantine_key){class->capability_name, class->module_name, id, class->module->build};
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

struct quarantine_status quarantine_look_up(struct runtime *rt, const struct class *class, mesh_bytes id,
                                            uint64_t saved_message)
{
    if (__builtin_expect(atomic_load_explicit(&rt->quarantine_records, memory_order_relaxed) == 0, 1))
        return (struct quarantine_status){0};
    return quarantine_search(rt, class, id, saved_message);
}

static bool quarantine_is_housekeeping(const struct class *class, const struct message *m)
{
    return m->kind == MESSAGE_FORGET ||
           (class->durable && (m->kind == MESSAGE_DUE || m->kind == MESSAGE_POSTS || m->once == MESSAGE_ONCE_POST));
}

const char *quarantine_refusal(struct runtime *rt, const struct class *class, mesh_bytes id, const struct message *m)
{
    const struct quarantine_status status = quarantine_look_up(rt, class, id, 0);
    return status.remaining_ms > 0 && !quarantine_is_housekeeping(class, m) ? status.signal : NULL;
}

/* ---- Changes ---- */

/* Brings the lock-free summary of the table up to date. Requires the lock. */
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

void quarantine_blame(struct runtime *rt, const struct class *class, mesh_bytes id, uint64_t saved_message,
                      const char *signal, uint32_t wait_ms)
{
    struct quarantine *q = rt->quarantine;
    const struct quarantine_key key = quarantine_key_of(class, id);
    (void)wait_ms;
    if (class->capability->supervised)
        return;
    pthread_mutex_lock(&q->lock);
    const struct quarantine_time time = {quarantine_now_ms(), clock_wall_ms()};
    const struct quarantine_record r =
        quarantine_after_signal(&q->table, &key, signal, saved_message, rt->options.quarantine_ms, time);
    q->imposed += quarantine_table_merge(&q->table, &r, time.now_ms) == QUARANTINE_IMPOSED;
    quarantine_update_filter(rt);
    pthread_mutex_unlock(&q->lock);
}

void quarantine_report(struct runtime *rt, const struct coroutine *c, const char *signal, uint32_t wait_ms)
{
    struct actor *a = c->self.actor;
    if (a != NULL)
        quarantine_blame(rt, a->class, (mesh_bytes){actor_id(a), a->id_len}, c->saved_message, signal, wait_ms);
}

/* ---- Unclean ends, and statistics ---- */

uint64_t quarantine_since_unclean_ms(struct runtime *rt)
{
    /* Acquire: pairs with quarantine_note_unclean, so that the clock is read after that one's. */
    const uint64_t noted_ms = atomic_load_explicit(&rt->quarantine->unclean_ms, memory_order_acquire);
    return noted_ms != 0 ? (uint64_t)quarantine_now_ms() - (noted_ms - 1) : UINT64_MAX;
}

void quarantine_note_unclean(struct runtime *rt)
{
    atomic_store_explicit(&rt->quarantine->unclean_ms, (uint64_t)quarantine_now_ms() + 1, memory_order_release);
}

void quarantine_read_stats(struct runtime *rt, mesh_stats *stats)
{
    struct quarantine *q = rt->quarantine;
    pthread_mutex_lock(&q->lock);
    const int64_t now_ms = quarantine_now_ms();
    stats->quarantined = 0;
    for (uint32_t i = 0; i < q->table.count; i++)
        stats->quarantined += quarantine_remaining_ms(q->table.records[i], now_ms) > 0;
    stats->quarantines = q->imposed;
    pthread_mutex_unlock(&q->lock);
}
