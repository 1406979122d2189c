/* Ring buffer of trace spans awaiting export. The exporter is woken twice per batch: by its first and last span. */
#include "trace/spans.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/random.h"
#include "base/siphash.h"
#include "base/wait.h"

struct spans {
    /* Immutable. */
    uint32_t capacity;
    uint32_t batch; /* at most half the capacity, so that the next batch fills while one is sent */
    uint32_t one_in;
    struct siphash_key key;

    _Atomic uint64_t counter; /* input of spans_random; relaxed, as each call only needs a unique value */

    pthread_mutex_t lock; /* guards the fields below; a leaf lock */
    pthread_cond_t changed;
    bool closed;
    uint32_t first, count;
    uint64_t sent, dropped;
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
    s->batch = capacity < 2 * SPANS_BATCH ? (capacity + 1) / 2 : SPANS_BATCH;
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

void spans_set_rate(struct spans *spans, uint32_t one_in)
{
    spans->one_in = one_in;
}

bool spans_sample(struct spans *spans, mesh_trace *trace)
{
    if (spans->one_in == 0 || spans_random(spans) % spans->one_in != 0)
        return false;
    const uint64_t id[2] = {spans_random(spans), spans_random(spans)};
    *trace = (mesh_trace){.flags = MESH_TRACE_SAMPLED};
    memcpy(trace->trace_id, id, sizeof trace->trace_id);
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

void spans_done(struct spans *spans, uint32_t count, bool sent)
{
    pthread_mutex_lock(&spans->lock);
    spans->count -= count;
    /* Restart an empty ring at 0, so that a node with few spans never touches most of its pages. */
    spans->first = spans->count > 0 ? (spans->first + count) % spans->capacity : 0;
    if (sent)
        spans->sent += count;
    else
        spans->dropped += count;
    pthread_mutex_unlock(&spans->lock);
}

void spans_pause(struct spans *spans, uint32_t ms)
{
    pthread_mutex_lock(&spans->lock);
    spans_wait_for(spans, UINT32_MAX, clock_now_ns() + (uint64_t)ms * 1000000);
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
    const mesh_trace_stats stats = {
        .size = sizeof stats, .waiting = spans->count, .sent = spans->sent, .dropped = spans->dropped};
    pthread_mutex_unlock(&spans->lock);
    return stats;
}
