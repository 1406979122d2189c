/* The epoch clock and fencing tokens: see epochs.h.
 *
 * The atomics are relaxed: each is a number that only grows, and publishes no other data. */
#include "actor/runtime/routing/epochs.h"

#include <assert.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/runtime.h"
#include "base/util/clock.h"
#include "base/util/log/log.h"
#include "base/util/minmax.h"

enum { EPOCHS_LOGGED_MS = 1000 };

/* Raises *word to at least min, and returns its previous value. */
static uint64_t epochs_raise(_Atomic uint64_t *word, uint64_t min)
{
    uint64_t before = atomic_load_explicit(word, memory_order_relaxed);
    while (before < min &&
           !atomic_compare_exchange_weak_explicit(word, &before, min, memory_order_relaxed, memory_order_relaxed))
        ;
    return before;
}

/* Returns the epoch clock's time without its forward jumps. It may be negative if the wall clock started near 1970. */
static int64_t epochs_own_us(const struct runtime *rt, uint64_t at_ns)
{
    return (int64_t)(rt->wall_ns + at_ns) / 1000;
}

uint64_t epochs_ms_at(const struct runtime *rt, uint64_t at_ns)
{
    const int64_t us = epochs_own_us(rt, at_ns) + (int64_t)atomic_load_explicit(&rt->ahead_us, memory_order_relaxed);
    return us > 0 ? (uint64_t)us / 1000 : 0;
}

uint64_t epochs_next(struct runtime *rt)
{
    epochs_raise(&rt->epoch, epochs_ms_at(rt, clock_now_ns()) << EPOCH_COUNTER_BITS);
    return atomic_fetch_add_explicit(&rt->epoch, 1, memory_order_relaxed) + 1;
}

uint64_t epochs_latest(const struct runtime *rt)
{
    return atomic_load_explicit(&rt->epoch, memory_order_relaxed);
}

/* This clock never jumps past the clock that made the epoch, because the epoch's time was rounded down and is already
 * in the past. So two nodes cannot keep pushing each other's clocks forward. */
uint64_t epochs_observe(struct runtime *rt, uint64_t epoch)
{
    if (epoch >= EPOCH_LIMIT || epoch <= epochs_latest(rt))
        return 0;
    const int64_t ahead_us = (int64_t)(epoch >> EPOCH_COUNTER_BITS) * 1000 - epochs_own_us(rt, clock_now_ns());
    const int64_t before_us = (int64_t)epochs_raise(&rt->ahead_us, ahead_us > 0 ? (uint64_t)ahead_us : 0);
    epochs_raise(&rt->epoch, epoch);
    return ahead_us > before_us ? (uint64_t)(ahead_us - before_us) / 1000 : 0;
}

void epochs_observe_stored(struct runtime *rt, uint64_t epoch)
{
    const uint64_t jump_ms = epochs_observe(rt, epoch);
    if (jump_ms < EPOCHS_LOGGED_MS)
        return;
    epochs_raise(&rt->min_token, epoch);
    log_write(&rt->log, MESH_LOG_WARN, "clock is behind the store; continuing from the stored epoch",
              log_number("ahead_ms", (int64_t)jump_ms));
}

uint64_t epochs_token(const struct runtime *rt, const struct actor *a)
{
    struct local_shard *local = actor_shard(a);
    spin_lock(&local->lock);
    const uint64_t token = max_u64(local->token, local->epoch);
    spin_unlock(&local->lock);
    return max_u64(token, atomic_load_explicit(&rt->min_token, memory_order_relaxed));
}

void epochs_raise_token(struct runtime *rt, const struct actor *a, uint64_t token)
{
    assert(token < EPOCH_LIMIT);
    struct local_shard *local = actor_shard(a);
    epochs_observe(rt, token); /* this makes the epoch of the shard's next hold exceed the token */
    spin_lock(&local->lock);
    local->token = max_u64(local->token, token);
    spin_unlock(&local->lock);
}

void epochs_renew_tokens(struct capability *cap, uint64_t token)
{
    for (uint32_t shard = 0; shard < cap->shards; shard++) {
        struct local_shard *local = shard_lock(cap, shard);
        if (local->held && !local->paused && local->token < token)
            local->token = token;
        spin_unlock(&local->lock);
    }
}
