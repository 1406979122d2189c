/* A segmented Bloom filter of idempotency keys: see keys_filter.h. */
#include "actor/durable/keys/keys_filter.h"

#include <stdlib.h>

enum {
    KEYS_FILTER_BITS = 16, /* bits per key; with 8 probes, a full segment has 0.06 % false positives */
    KEYS_FILTER_PROBES = 8,
    KEYS_SEGMENT_MIN = 1 << 12,
    KEYS_SEGMENT_MAX = 1 << 21,
};

struct keys_segment {
    struct keys_segment *older;
    uint64_t due_ms;          /* the time at which the segment's last key expires */
    uint32_t count, capacity; /* counted in keys; the capacity is a power of two */
    uint64_t words[];
};

/* Returns the index of a probe's bit. It uses double hashing, with the two halves of the hash. */
static uint32_t keys_filter_bit(const struct keys_segment *segment, uint64_t hash, uint32_t probe)
{
    return ((uint32_t)hash + probe * ((uint32_t)(hash >> 32) | 1)) & (segment->capacity * KEYS_FILTER_BITS - 1);
}

/* Adds a segment. It is up to as large as all the others together, so that a filter has few segments. */
static bool keys_filter_grow(struct keys_filter *filter)
{
    uint32_t capacity = KEYS_SEGMENT_MIN;
    while (capacity < KEYS_SEGMENT_MAX && 2 * capacity <= filter->capacity)
        capacity *= 2;
    if (filter->capacity + capacity > KEYS_FILTER_MAX)
        return false;
    struct keys_segment *segment = calloc(1, sizeof *segment + (size_t)capacity * KEYS_FILTER_BITS / 8);
    if (segment == NULL)
        return false;
    segment->older = filter->newest;
    segment->capacity = capacity;
    filter->newest = segment;
    filter->capacity += capacity;
    return true;
}

bool keys_filter_add(struct keys_filter *filter, uint64_t hash, uint64_t due_ms)
{
    if ((filter->newest == NULL || filter->newest->count == filter->newest->capacity) && !keys_filter_grow(filter))
        return false;
    struct keys_segment *segment = filter->newest;
    for (uint32_t probe = 0; probe < KEYS_FILTER_PROBES; probe++) {
        const uint32_t bit = keys_filter_bit(segment, hash, probe);
        segment->words[bit / 64] |= UINT64_C(1) << bit % 64;
    }
    segment->count++;
    segment->due_ms = due_ms > segment->due_ms ? due_ms : segment->due_ms;
    return true;
}

static bool keys_segment_may_have(const struct keys_segment *segment, uint64_t hash)
{
    for (uint32_t probe = 0; probe < KEYS_FILTER_PROBES; probe++) {
        const uint32_t bit = keys_filter_bit(segment, hash, probe);
        if ((segment->words[bit / 64] >> bit % 64 & 1) == 0)
            return false;
    }
    return true;
}

bool keys_filter_may_have(const struct keys_filter *filter, uint64_t hash)
{
    const struct keys_segment *segment = filter->newest;
    while (segment != NULL && !keys_segment_may_have(segment, hash))
        segment = segment->older;
    return segment != NULL;
}

bool keys_filter_move(struct keys_filter *to, struct keys_filter *from)
{
    if (to->capacity + from->capacity > KEYS_FILTER_MAX)
        return false;
    struct keys_segment **end = &to->newest;
    while (*end != NULL)
        end = &(*end)->older;
    *end = from->newest;
    to->capacity += from->capacity;
    *from = (struct keys_filter){0};
    return true;
}

void keys_filter_expire(struct keys_filter *filter, uint64_t now_ms)
{
    for (struct keys_segment **at = &filter->newest, *segment; (segment = *at) != NULL;) {
        if (segment->due_ms > now_ms) {
            at = &segment->older;
            continue;
        }
        *at = segment->older;
        filter->capacity -= segment->capacity;
        free(segment);
    }
}
