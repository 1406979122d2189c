/* A Bloom filter of the idempotency keys that a process has in the store. It proves most new keys to be new, which
 * saves their lookup.
 *
 * A Bloom filter can neither grow nor delete, so this one is a list of segments. New keys go to the newest segment, and
 * a segment is freed when all its keys have expired. Not thread-safe. A zeroed struct is an empty filter. */
#ifndef ACTOR_DURABLE_KEYS_KEYS_FILTER_H
#define ACTOR_DURABLE_KEYS_KEYS_FILTER_H

#include <stdbool.h>
#include <stdint.h>

enum { KEYS_FILTER_MAX = 1 << 23 }; /* the most keys in a filter; each takes 2 bytes */

struct keys_filter {
    struct keys_segment *newest;
    uint32_t capacity; /* the number of keys that all segments together can hold */
};

/* Adds the hash of a key that expires at due_ms. Returns false at KEYS_FILTER_MAX, or if out of memory. */
bool keys_filter_add(struct keys_filter *filter, uint64_t hash, uint64_t due_ms);

/* Returns true for each hash that was added and has not expired, and for less than 1 % of the others. */
bool keys_filter_may_have(const struct keys_filter *filter, uint64_t hash);

/* Moves all keys of `from` to `to`. Returns false, and changes nothing, if they would exceed KEYS_FILTER_MAX. */
bool keys_filter_move(struct keys_filter *to, struct keys_filter *from);

/* Frees the segments whose keys have all expired by now_ms. UINT64_MAX frees the whole filter. */
void keys_filter_expire(struct keys_filter *filter, uint64_t now_ms);

#endif
