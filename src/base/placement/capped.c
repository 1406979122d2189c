/* The placement strategy `capped` (weighted rendezvous hashing with a cap): each shard, from 0 up, goes to the nearest
 * node that is below its cap. docs/internals/protocol.md defines it and its building blocks. They are part of the
 * protocol, and must never change.
 *
 * Distance is weighted rendezvous hashing: the logarithm of a pseudo-random score, divided by the node's weight. Each
 * node is nearest with a probability proportional to its weight, and a node that joins or leaves moves no shard between
 * two others. That alone gives some nodes of a large cluster twice their fair share, hence the cap of ceil(fair + 2 *
 * sqrt(fair)), about two standard deviations above. Only shards that hit a full node move needlessly;
 * docs/internals/protocol.md has the figures.
 *
 * The candidates (nodes below their cap) are ordered by descending weight, then by name. Within a weight the highest
 * score is nearest, and a tie goes to the lower name. Logarithms are needed only between weights, and only if the
 * lighter node has the higher score. */
#include "base/placement/capped.h"

#include <stdlib.h>
#include <string.h>

#include <mesh/error.h>

#include "base/placement/ring.h"
#include "base/util/random.h"
#include "base/util/siphash.h"

/* A candidate for the next shard: a node that is still below its cap. */
struct capped_candidate {
    uint64_t hash;
    uint32_t capacity; /* the number of further shards that the node may get; at least 1 */
    uint16_t node, weight;
};

/* A bijective mixer. A node's score for a shard is capped_mix(hash of its name ^ capped_mix(shard)). */
static inline uint64_t capped_mix(uint64_t x)
{
    return random_splitmix(&x);
}

/* Returns the square root of n, rounded up, for n from 1 to 2^42. It uses integers, so that all machines agree. */
static uint64_t capped_root_up(uint64_t n)
{
    uint64_t below = 0;
    for (uint64_t bit = 1U << 20; bit > 0; bit >>= 1) {
        uint64_t next = below | bit;
        if (next * next < n)
            below = next;
    }
    return below + 1;
}

uint64_t capped_hash(mesh_bytes name)
{
    const struct siphash_key zero = {0, 0};
    return siphash24(zero, name.data, name.len);
}

/* Computes log2 bit by bit. Squaring a number doubles its logarithm, so the next bit is 1 if the square reaches 2. */
uint64_t capped_length(uint64_t score)
{
    const uint64_t two = (uint64_t)1 << 32;
    const uint64_t x = score | 1;
    const unsigned zeros = (unsigned)__builtin_clzll(x);
    uint64_t y = x << zeros >> 32; /* x scaled into [1, 2), as a fixed-point number with 31 fraction bits */
    uint64_t digits = 0;
    for (int i = 0; i < 32; i++) {
        y = y * y >> 31;
        const uint64_t digit = y >= two;
        y >>= digit;
        digits = digits << 1 | digit;
    }
    return ((uint64_t)zeros + 1) * two - digits;
}

uint32_t capped_cap(uint32_t shards, uint32_t weight, uint32_t total)
{
    uint64_t product = (uint64_t)shards * weight;
    return (uint32_t)((product + capped_root_up(4 * product * total) + total - 1) / total);
}

/* Among the candidates that have the same weight as open[from], returns the index of the one with the highest score.
 * Sets *score to that score, and *end to the index after those candidates. */
static inline size_t capped_highest(const struct capped_candidate *open, size_t count, size_t from, uint64_t key,
                                    uint64_t *score, size_t *end)
{
    const uint16_t weight = open[from].weight;
    uint64_t best_score = capped_mix(open[from].hash ^ key);
    size_t best = from, i = from + 1;
    for (; i < count && open[i].weight == weight; i++) {
        uint64_t other = capped_mix(open[i].hash ^ key);
        if (other > best_score) {
            best_score = other;
            best = i;
        }
    }
    *score = best_score;
    *end = i;
    return best;
}

/* Returns the index of the nearest candidate. One always exists, since the caps add up to more than the shards. */
static size_t capped_nearest(const struct capped_candidate *open, size_t count, uint32_t shard)
{
    const uint64_t key = capped_mix(shard);
    uint64_t best_score;
    size_t next;
    size_t best = capped_highest(open, count, 0, key, &best_score, &next);
    while (next < count) {
        uint64_t score;
        size_t other = capped_highest(open, count, next, key, &score, &next);
        /* A node of lower weight can be nearer only if its score is higher. The higher score also wins a tie. */
        if (score > best_score &&
            capped_length(score) * open[best].weight <= capped_length(best_score) * open[other].weight) {
            best = other;
            best_score = score;
        }
    }
    return best;
}

int capped_place(const mesh_bytes *names, const uint32_t *weights, size_t nodes, uint32_t shards, uint16_t *owners)
{
    struct capped_candidate *open = malloc(nodes * sizeof *open);
    if (open == NULL)
        return MESH_ENOMEM;
    uint32_t total = 0;
    for (size_t i = 0; i < nodes; i++)
        total += weights[i];
    size_t count = 0;
    for (uint16_t weight = RING_WEIGHT_MAX; count < nodes; weight--) {
        for (size_t i = 0; i < nodes; i++) {
            if (weights[i] == weight)
                open[count++] = (struct capped_candidate){capped_hash(names[i]), capped_cap(shards, weight, total),
                                                          (uint16_t)i, weight};
        }
    }
    for (uint32_t shard = 0; shard < shards; shard++) {
        size_t best = capped_nearest(open, count, shard);
        owners[shard] = open[best].node;
        if (--open[best].capacity == 0) {
            count--;
            memmove(&open[best], &open[best + 1], (count - best) * sizeof *open);
        }
    }
    free(open);
    return MESH_OK;
}
