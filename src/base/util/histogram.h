/* Log-linear latency histogram, covering nanoseconds to two minutes in 2 KiB.
 *
 * Below 64 ns, buckets are 8 ns wide. Above, each power of two has eight equal buckets. A percentile is a bucket's
 * midpoint, so its error is at most 6.25 %. Values from 2^37 ns (137 s) up share the last bucket.
 *
 * A histogram has a single writer, usually a worker. Any thread may merge it concurrently. */
#ifndef BASE_UTIL_HISTOGRAM_H
#define BASE_UTIL_HISTOGRAM_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/util/hot_path.h"

#define HISTOGRAM_BUCKETS 256

/* A zeroed struct is empty. Its atomics are relaxed, so a concurrent reader may briefly be off by one sample. */
struct histogram {
    _Atomic uint64_t counts[HISTOGRAM_BUCKETS];
    _Atomic uint64_t sum_ns;
    _Atomic uint64_t max_ns;
};

/* The sum of several histograms, in plain (non-atomic) numbers. A zeroed struct is empty. */
struct histogram_snapshot {
    uint64_t counts[HISTOGRAM_BUCKETS];
    uint64_t count; /* the number of recorded values, which is the sum of `counts` */
    uint64_t sum_ns;
    uint64_t max_ns; /* the exact largest value, not rounded to a bucket */
};

/* Returns the bucket of a value. When the value is converted to a double, its exponent and top three mantissa bits
 * equal the bucket number plus a constant. */
static inline size_t histogram_bucket(uint64_t ns)
{
    if (ns < 64)
        return (size_t)(ns / 8);
    if (ns >= (uint64_t)1 << 37)
        return HISTOGRAM_BUCKETS - 1;
    double value = (double)(int64_t)ns;
    uint64_t bits;
    memcpy(&bits, &value, sizeof bits);
    return (size_t)(bits >> 49) - ((1023 + 6) * 8 - 8); /* bucket 8 starts at 2^6 */
}

/* Records a value, and returns its bucket. Only the histogram's writer may call it. */
static ON_PATH size_t histogram_add(struct histogram *h, uint64_t ns)
{
    const size_t bucket = histogram_bucket(ns);
    path_add(&h->counts[bucket], 1);
    path_add(&h->sum_ns, ns);
    if (ns > atomic_load_explicit(&h->max_ns, memory_order_relaxed))
        atomic_store_explicit(&h->max_ns, ns, memory_order_relaxed);
    return bucket;
}

/* Adds a histogram's values to a snapshot. It is safe while another thread writes to the histogram. */
void histogram_merge(struct histogram_snapshot *s, struct histogram *h);

/* Returns the p-th percentile in ns. p is clamped to 0..100, and NaN counts as 0. The result is 0 for an empty
 * snapshot, and the exact maximum for 100. */
uint64_t histogram_percentile(const struct histogram_snapshot *s, double p);

/* Returns a bucket's lower bound in ns. For HISTOGRAM_BUCKETS, it is the nominal end of the last bucket. */
uint64_t histogram_floor_ns(size_t bucket);

#endif
