/* The recent permanent errors of saves: see rejections.h. */
#include "actor/durable/rejections.h"

#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/durations.h"

void rejections_fini(struct rejections *r)
{
    for (struct rejection *slot = r->slots; slot < r->slots + REJECTIONS_SLOTS; slot++)
        free(slot->why);
}

void rejections_add(struct rejections *r, uint16_t shard, uint64_t message, const char *why)
{
    struct rejection *slot = &r->slots[shard % REJECTIONS_SLOTS];
    atomic_store_explicit(&slot->alone_until_ns, clock_now_ns() + REJECTIONS_ALONE_MS * NS_PER_MS,
                          memory_order_relaxed);
    if (message == 0)
        return;
    free(atomic_exchange(&slot->why, must_strdup(why)));
    atomic_store_explicit(&slot->message, message, memory_order_relaxed);
}

char *rejections_take_blame(struct rejections *r, uint16_t shard, uint64_t message)
{
    struct rejection *slot = &r->slots[shard % REJECTIONS_SLOTS];
    const bool is_blamed = atomic_load_explicit(&slot->message, memory_order_relaxed) == message;
    return is_blamed ? atomic_exchange(&slot->why, NULL) : NULL;
}

bool rejections_are_recent(const struct rejections *r, uint16_t shard)
{
    const uint64_t until_ns =
        atomic_load_explicit(&r->slots[shard % REJECTIONS_SLOTS].alone_until_ns, memory_order_relaxed);
    return until_ns != 0 && clock_now_ns() < until_ns;
}
