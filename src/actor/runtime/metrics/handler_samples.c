/* Stratified sampling of a worker's handlers: see handler_samples.h. */
#include "actor/runtime/metrics/handler_samples.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor.h"
#include "base/util/hot_path.h"

enum {
    HANDLER_SAMPLES_FIRST = 16,   /* the initial capacity of the ring */
    HANDLER_SAMPLES_RAMP = 32,    /* once a stratum exceeds its share, its weight doubles after this many samples */
    HANDLER_SAMPLES_BATCH = 64,   /* the samples that a reader copies before it briefly releases the lock */
    HANDLER_WEIGHT_MAX = 1 << 24, /* keeps the distance between two samples within the int32_t `skip` */
};

/* ---- Rates ---- */

/* A 64-bit linear congruential generator with Knuth's constants. */
uint32_t handler_sampler_draw(struct handler_sampler *s, uint32_t bound)
{
    s->random = s->random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (uint32_t)((s->random >> 32) * bound >> 32);
}

/* Sets a stratum's weight, and draws its first countdown. Gaps between samples are uniform in [1, 2 * weight). The
 * first countdown is the remainder of a gap from a random point in it, which is distributed like the minimum of two
 * draws. So even the first handlers are each recorded with probability 1 / weight. */
static void handler_sampler_set_weight(struct handler_sampler *s, size_t stratum, uint64_t wanted, uint32_t quota)
{
    const uint32_t weight = wanted < HANDLER_WEIGHT_MAX ? (uint32_t)wanted : HANDLER_WEIGHT_MAX;
    assert(weight > 0 && quota > 0);
    s->strata[stratum].weight = weight;
    s->strata[stratum].quota = quota;
    s->skip[stratum] = 0;
    if (weight == 1)
        return;
    const uint32_t a = handler_sampler_draw(s, 2 * weight - 1), b = handler_sampler_draw(s, 2 * weight);
    s->skip[stratum] = (int32_t)(a < b ? a : b);
}

/* Half of the budget is divided in proportion to the strata's counts, which gives precision for frequent ids. The other
 * half is divided equally, so that rare ids are sampled too. */
void handler_sampler_begin_period(struct handler_sampler *s, uint64_t now_ns)
{
    const double periods = 1 + (double)(now_ns - s->period_end_ns) / (double)HANDLER_SAMPLES_PERIOD_NS;
    uint64_t total = 0, active = 0;
    for (size_t i = 0; i < HANDLER_STRATA; i++) {
        total += s->strata[i].count;
        active += s->strata[i].count > 0;
    }
    for (size_t i = 0; i < HANDLER_STRATA; i++) {
        const uint64_t count = s->strata[i].count, half = HANDLER_SAMPLES_BUDGET / 2;
        const uint64_t share = count > 0 ? half * count / total + half / active : HANDLER_SAMPLES_RAMP;
        const uint64_t expected = (uint64_t)((double)count / periods);
        handler_sampler_set_weight(s, i, 1 + expected / (share + 1), (uint32_t)(2 * share));
        s->strata[i].count = 0;
    }
    s->period_end_ns = now_ns + HANDLER_SAMPLES_PERIOD_NS;
}

void handler_sampler_init(struct handler_sampler *s, uint64_t seed, uint64_t now_ns)
{
    s->random = seed;
    s->period_end_ns = now_ns;
    handler_sampler_begin_period(s, now_ns);
}

void handler_sampler_fini(struct handler_sampler *s)
{
    free(s->ring);
}

/* ---- The ring ---- */

static struct handler_sample *handler_sampler_at(const struct handler_sampler *s, uint64_t n)
{
    return &s->ring[n & (s->capacity - 1)];
}

static bool handler_sample_is_recent(const struct handler_sample *sample, uint64_t now_ns)
{
    return sample->ended_ns + HANDLER_SAMPLES_WINDOW_NS > now_ns;
}

/* Doubles the ring. Without memory it keeps its size, and covers a shorter time. */
static OFF_PATH void handler_sampler_grow(struct handler_sampler *s)
{
    const uint32_t capacity = s->capacity > 0 ? 2 * s->capacity : HANDLER_SAMPLES_FIRST;
    struct handler_sample *ring = calloc(capacity, sizeof *ring), *old = s->ring;
    if (ring == NULL)
        return;
    for (uint64_t n = s->oldest; n < s->written; n++)
        ring[n & (capacity - 1)] = *handler_sampler_at(s, n);
    spin_lock(&s->lock);
    s->ring = ring;
    s->capacity = capacity;
    spin_unlock(&s->lock);
    free(old);
}

static void handler_sampler_write(struct handler_sampler *s, struct actor *a, uint32_t weight, uint64_t took_ns,
                                  uint64_t now_ns)
{
    if (s->capacity < HANDLER_SAMPLES_MAX && s->written - s->oldest == s->capacity &&
        (s->capacity == 0 || handler_sample_is_recent(handler_sampler_at(s, s->oldest), now_ns)))
        handler_sampler_grow(s);
    if (s->capacity == 0)
        return;
    spin_lock(&s->lock);
    s->oldest += s->written - s->oldest == s->capacity;
    struct handler_sample *sample = handler_sampler_at(s, s->written++);
    sample->class = a->class;
    sample->number = actor_number(a);
    sample->ended_ns = now_ns;
    sample->took_ns = took_ns;
    sample->weight = weight;
    sample->id_hash = a->entry.check;
    sample->id_len = a->id_len;
    memcpy(sample->id, actor_id(a), a->id_len < sizeof sample->id ? a->id_len : sizeof sample->id);
    spin_unlock(&s->lock);
}

static OFF_PATH void handler_sampler_record(struct handler_sampler *s, size_t i, struct actor *a, uint32_t weight,
                                            uint64_t took_ns, uint64_t now_ns)
{
    struct handler_stratum *stratum = &s->strata[i];
    handler_sampler_write(s, a, stratum->weight * weight, took_ns, now_ns);
    stratum->count += stratum->weight;
    if (--stratum->quota > 0)
        s->skip[i] = (int32_t)handler_sampler_draw(s, 2 * stratum->weight - 1);
    else
        handler_sampler_set_weight(s, i, 2 * (uint64_t)stratum->weight, HANDLER_SAMPLES_RAMP);
}

ON_PATH void handler_sampler_note(struct handler_sampler *s, struct actor *a, uint32_t weight, uint64_t took_ns,
                                  uint64_t now_ns)
{
    const size_t stratum = histogram_bucket(took_ns) / HANDLER_STRATUM_BUCKETS;
    if (__builtin_expect(--s->skip[stratum] < 0, 0))
        handler_sampler_record(s, stratum, a, weight, took_ns, now_ns);
}

/* ---- Reading ---- */

static void handler_samples_scale(struct handler_sample *samples, size_t count, uint64_t now_ns)
{
    const uint64_t began_ns = samples[count - 1].ended_ns;
    const double factor = began_ns < now_ns ? (double)HANDLER_SAMPLES_WINDOW_NS / (double)(now_ns - began_ns) : 1;
    for (size_t i = 0; i < count; i++) {
        const double weight = samples[i].weight * factor + 0.5;
        samples[i].weight = weight < UINT32_MAX ? (uint32_t)weight : UINT32_MAX;
    }
}

size_t handler_sampler_read(struct handler_sampler *s, uint64_t now_ns, struct handler_sample out[HANDLER_SAMPLES_MAX])
{
    size_t count = 0;
    spin_lock(&s->lock);
    uint64_t n = s->written;
    while (n > s->oldest && handler_sample_is_recent(handler_sampler_at(s, n - 1), now_ns)) {
        assert(count < HANDLER_SAMPLES_MAX);
        out[count++] = *handler_sampler_at(s, --n);
        if (count % HANDLER_SAMPLES_BATCH == 0) {
            spin_unlock(&s->lock);
            spin_lock(&s->lock);
        }
    }
    const bool overwritten = n <= s->oldest && s->oldest > 0 && s->capacity == HANDLER_SAMPLES_MAX;
    spin_unlock(&s->lock);
    if (overwritten && count > HANDLER_SAMPLES_MAX / 2)
        handler_samples_scale(out, count, now_ns);
    return count;
}
