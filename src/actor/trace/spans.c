/* Ring buffer of trace spans awaiting export. The exporter is woken twice per batch: by its first and last span. */
#include "actor/trace/spans.h"

#include <assert.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/clock.h"
#include "base/util/load.h"
#include "base/util/random.h"
#include "base/util/siphash.h"
#include "base/util/threads/wait.h"

struct spans {
    /* These fields are immutable. */
    uint32_t capacity;
    uint32_t batch; /* at most half the capacity, so that the next batch fills while one is sent */
    struct spans_sampler sampler;
    struct siphash_key key;

    _Atomic uint64_t counter; /* input of spans_random; relaxed, as each call only needs a unique value */

    pthread_mutex_t lock; /* guards the fields below; a leaf lock */
    pthread_cond_t changed;
    bool closed;
    uint32_t first, count;
    uint64_t sent, dropped, rejected, retries;
    struct span ring[];
};

int spans_create(uint32_t capacity, struct spans **spans)
{
    unsigned char key[SIPHASH_KEY_BYTES];
    if (random_bytes(key, sizeof key) != MESH_OK)
        return MESH_ESYSTEM;
    struct spans *s = calloc(1, sizeof *s + capacity * sizeof *s->ring);
    if (s == NULL)
        return MESH_ENOMEM;
    s->capacity = capacity;
    spans_configure(s, SPANS_BATCH, spans_one_in(0));
    s->key = siphash_key_of(key);
    pthread_mutex_init(&s->lock, NULL);
    wait_init_cond(&s->changed);
    *spans = s;
    return MESH_OK;
}

void spans_destroy(struct spans *spans)
{
    pthread_cond_destroy(&spans->changed);
    pthread_mutex_destroy(&spans->lock);
    free(spans);
}

uint64_t spans_random(struct spans *spans)
{
    const uint64_t counter = atomic_fetch_add_explicit(&spans->counter, 1, memory_order_relaxed);
    const uint64_t number = siphash24(spans->key, &counter, sizeof counter);
    return number != 0 ? number : 1;
}

struct spans_sampler spans_one_in(uint32_t n)
{
    return (struct spans_sampler){.share = n != 0 && n != MESH_NEVER ? SPANS_ALL / n : 0};
}

void spans_configure(struct spans *spans, uint32_t max_batch, struct spans_sampler sampler)
{
    spans->batch = spans->capacity < 2 * max_batch ? (spans->capacity + 1) / 2 : max_batch;
    spans->sampler = sampler;
}

/* Whether the sampler selects a trace. It selects the high values, as OpenTelemetry's consistent probability sampling
 * does. */
static bool spans_selects(const struct spans *spans, const mesh_trace *trace)
{
    const uint64_t value = load_be64(trace->trace_id + 8) % SPANS_ALL; /* the last seven bytes of the trace's id */
    return value >= SPANS_ALL - spans->sampler.share;
}

bool spans_records(const struct spans *spans, const mesh_trace *trace)
{
    return spans->sampler.ignores_parent ? spans_selects(spans, trace) : (trace->flags & MESH_TRACE_SAMPLED) != 0;
}

bool spans_sample(struct spans *spans, mesh_trace *trace)
{
    mesh_trace begun = {.flags = MESH_TRACE_SAMPLED};
    if (spans->sampler.share == 0)
        return false;
    const uint64_t last = spans_random(spans);
    memcpy(begun.trace_id + sizeof last, &last, sizeof last);
    if (!spans_selects(spans, &begun))
        return false;
    const uint64_t first = spans_random(spans);
    memcpy(begun.trace_id, &first, sizeof first);
    *trace = begun;
    return true;
}

void spans_add(struct spans *spans, const struct span *span)
{
    pthread_mutex_lock(&spans->lock);
    const bool fits = spans->count < spans->capacity;
    if (fits)
        spans->ring[(spans->first + spans->count++) % spans->capacity] = *span;
    else
        spans->dropped++;
    const bool wakes = fits && (spans->count == 1 || spans->count == spans->batch);
    pthread_mutex_unlock(&spans->lock);
    if (wakes)
        pthread_cond_signal(&spans->changed);
}

/* Waits for `count` spans, the deadline or spans_close. The lock must be held. */
static void spans_wait_for(struct spans *s, uint32_t count, uint64_t until_ns)
{
    while (!s->closed && s->count < count && clock_now_ns() < until_ns)
        (void)wait_for_change(&s->changed, &s->lock, until_ns);
}

uint32_t spans_await(struct spans *spans, uint32_t delay_ms, const struct span **batch)
{
    pthread_mutex_lock(&spans->lock);
    spans_wait_for(spans, 1, UINT64_MAX);
    spans_wait_for(spans, spans->batch, clock_now_ns() + (uint64_t)delay_ms * 1000000);
    const uint32_t count = spans->count < spans->batch ? spans->count : spans->batch;
    const uint32_t contiguous = spans->capacity - spans->first;
    *batch = &spans->ring[spans->first];
    pthread_mutex_unlock(&spans->lock);
    return count < contiguous ? count : contiguous;
}

void spans_done(struct spans *spans, uint32_t count, uint32_t sent, uint32_t rejected)
{
    assert(sent + rejected <= count);
    pthread_mutex_lock(&spans->lock);
    spans->count -= count;
    /* Restart an empty ring at 0, so that a node with few spans never touches most of its pages. */
    spans->first = spans->count > 0 ? (spans->first + count) % spans->capacity : 0;
    spans->sent += sent;
    spans->dropped += count - sent;
    spans->rejected += rejected;
    pthread_mutex_unlock(&spans->lock);
}

void spans_count_retry(struct spans *spans)
{
    pthread_mutex_lock(&spans->lock);
    spans->retries++;
    pthread_mutex_unlock(&spans->lock);
}

void spans_pause(struct spans *spans, uint64_t until_ns)
{
    pthread_mutex_lock(&spans->lock);
    spans_wait_for(spans, UINT32_MAX, until_ns);
    pthread_mutex_unlock(&spans->lock);
}

void spans_close(struct spans *spans)
{
    pthread_mutex_lock(&spans->lock);
    spans->closed = true;
    pthread_mutex_unlock(&spans->lock);
    pthread_cond_signal(&spans->changed);
}

mesh_trace_stats spans_stats(struct spans *spans)
{
    pthread_mutex_lock(&spans->lock);
    const mesh_trace_stats stats = {.size = sizeof stats,
                                    .waiting = spans->count,
                                    .sent = spans->sent,
                                    .dropped = spans->dropped,
                                    .rejected = spans->rejected,
                                    .retries = spans->retries};
    pthread_mutex_unlock(&spans->lock);
    return stats;
}
