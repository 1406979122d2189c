/* The memory of a runtime's messages.
 *
 * Workers take and return messages in batches (message.c). Batches mix messages from everywhere, so memory goes back to
 * the system only in message_pool_trim, which sorts the free messages by address.
 *
 * Addresses stay mapped as long as the runtime, because a stale mesh_from reads its message's ticket. A released page
 * reads as zero, which is a closed ticket. When the page is used again, its tickets continue above all earlier ones. */
#ifndef ACTOR_RUNTIME_MESSAGE_MESSAGE_POOL_H
#define ACTOR_RUNTIME_MESSAGE_MESSAGE_POOL_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/containers/region.h"
#include "base/util/threads/lock.h"

struct message;
struct message_region;
struct runtime;

enum { MESSAGE_BATCH = 64 };

/* A free list for one thread at a time: a worker's, or the pool's own under its lock. */
struct message_cache {
    struct message *free;
    uint32_t count;
};

struct message_pool {
    struct runtime *runtime; /* constant */
    struct spin lock;        /* guards the fields below, and the regions */
    struct message_region *regions;
    struct message_region *open; /* the regions that may have free messages outside batches */
    struct message *batches;     /* full batches, linked by list_next */
    struct message_cache loose;  /* the cache that all plain threads share */
    _Atomic uint64_t taken;      /* messages in use or in a cache; also read without the lock */
    uint64_t taken_peak;         /* the maximum of `taken` since the last message_pool_read_usage */
    uint64_t resident;           /* the number of messages whose pages are resident */
};

void message_pool_init(struct message_pool *pool, struct runtime *rt);
/* Unmaps all memory. No message may be in use, and no mesh_from may be used afterwards. */
void message_pool_fini(struct message_pool *pool);

/* Fills an empty cache with up to MESSAGE_BATCH messages. False: no memory. The caller holds the lock. */
bool message_pool_take_batch(struct message_pool *pool, struct message_cache *cache);

/* Gives the pool a list of exactly MESSAGE_BATCH messages. The caller holds the lock. */
void message_pool_put_batch(struct message_pool *pool, struct message *batch);

void message_cache_flush(struct message_pool *pool, struct message_cache *cache);

struct message_pool_usage {
    uint64_t resident;
    uint64_t unused; /* resident messages that were not needed since the previous call */
};

struct message_pool_usage message_pool_read_usage(struct message_pool *pool);

/* Releases the pages on which no message is in use or in a worker's cache. Thread-safe. */
void message_pool_trim(struct message_pool *pool);

/* Returns the runtime of any message, even a free one. */
static inline struct runtime *message_runtime(const struct message *m)
{
    return *(struct runtime **)region_of(m);
}

#endif
