/* Merging of latency histograms, and percentiles: see histogram.h. */
#include "base/util/histogram.h"

#include "base/util/minmax.h"

uint64_t histogram_floor_ns(size_t bucket)
{
    if (bucket < 8)
        return bucket * 8;
    size_t octave = bucket / 8 - 1; /* an octave is eight buckets, and octave 0 starts at 64 ns */
    return (8 + (uint64_t)bucket % 8) << (octave + 3);
}

void histogram_merge(struct histogram_snapshot *s, struct histogram *h)
{
    for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
        uint64_t n = atomic_load_explicit(&h->counts[i], memory_order_relaxed);
        s->counts[i] += n;
        s->count += n;
    }
    s->sum_ns += atomic_load_explicit(&h->sum_ns, memory_order_relaxed);
    s->max_ns = max_u64(s->max_ns, atomic_load_explicit(&h->max_ns, memory_order_relaxed));
}

uint64_t histogram_percentile(const struct histogram_snapshot *s, double p)
{
    if (s->count == 0)
        return 0;
    if (p >= 100)
        return s->max_ns;
    double position = p > 0 ? p / 100 * (double)s->count : 0;
    uint64_t rank = (uint64_t)position;
    rank += (double)rank < position || rank == 0; /* round up; ranks start at 1 */
    uint64_t below = 0;
    for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
        below += s->counts[i];
        if (below >= rank)
            return min_u64((histogram_floor_ns(i) + histogram_floor_ns(i + 1)) / 2, s->max_ns); /* the midpoint */
    }
    return s->max_ns;
}
