/* Buffers in size classes: see buffers.h.
 *
 * There are four classes for each power of two: 16, 32, 48, 64, 80, 96, 112, 128, 160 and so on. Every buffer is one
 * allocation of malloc, with its class's size. Caches and the depot are stacks of pointers, so passing buffers to
 * another thread touches none of them. */
#include "base/containers/buffers.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/containers/context.h"
#include "base/util/alloc.h"
#include "base/util/hot_path.h"
#include "base/util/minmax.h"

enum {
    BUFFERS_CACHED_CLASSES = 40,
    BUFFERS_CLASSES = 77,
    BUFFERS_CACHE_COUNT = 31, /* the most buffers of one class in a cache */
    /* The most bytes of one class in a cache, which keeps a whole cache under 2.5 MiB. */
    BUFFERS_CACHE_CLASS_BYTES = 128 << 10,
    BUFFERS_DEPOT_COUNT = 510, /* the most buffers of one class in the depot */
};

struct buffers_cached {
    uint32_t count, max;
    void *buffers[BUFFERS_CACHE_COUNT];
};

struct buffers_shared {
    /* Protects the other fields. Locking has acquire order, and pairs with the release order of unlocking. */
    _Alignas(64) atomic_bool is_locked;
    uint32_t count;
    uint32_t least; /* the lowest `count` since the last buffers_expire, which is the number of unneeded buffers */
    void *buffers[BUFFERS_DEPOT_COUNT];
};

static struct {
    _Atomic uint32_t caches; /* the number of threads that have a cache; it publishes no other data */
    /* The total size of the depot's buffers. It is relaxed, so concurrent puts may exceed the bound by one batch
     * each. */
    _Atomic size_t bytes;
    struct buffers_shared classes[BUFFERS_CLASSES];
} buffers_depot;

/* The calling thread's cache, with an entry for each cached class, or NULL. A coroutine can change threads, so the
 * functions that read this are never inlined. The initial-exec TLS model saves a call on each access; glibc has room
 * for such a variable even after dlopen. */
#if defined(__GLIBC__)
__attribute__((tls_model("initial-exec")))
#endif
static _Thread_local struct buffers_cached *buffers_cache;

/* Returns the base-2 logarithm of the step between the size classes around `size`. */
static ON_PATH unsigned buffers_shift_of(size_t size)
{
    return 61 - (unsigned)__builtin_clzll((size - 1) | 64);
}

static ON_PATH size_t buffers_class_of(size_t size)
{
    const unsigned shift = buffers_shift_of(size);
    return 4 * (size_t)(shift - 4) + ((size - 1) >> shift);
}

static size_t buffers_size_of(size_t size_class)
{
    return size_class < 4 ? 16 * (size_class + 1) : (size_class % 4 + 5) << (size_class / 4 + 3);
}

ON_PATH size_t buffers_capacity(size_t size)
{
#if defined(CONTEXT_ASAN)
    return size; /* with ASan no buffer is reused, and spare bytes would hide an overrun */
#else
    const unsigned shift = buffers_shift_of(size);
    return size <= BUFFERS_MAX_BYTES ? (((size - 1) >> shift) + 1) << shift : size;
#endif
}

static void buffers_free_all(void **buffers, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        free(buffers[i]);
}

/* ---- The depot ---- */

static struct buffers_shared *buffers_try_lock(size_t size_class)
{
    struct buffers_shared *shared = &buffers_depot.classes[size_class];
    return atomic_exchange_explicit(&shared->is_locked, true, memory_order_acquire) ? NULL : shared;
}

static void buffers_unlock(struct buffers_shared *shared)
{
    atomic_store_explicit(&shared->is_locked, false, memory_order_release);
}

/* Moves the latest `count` buffers of a locked class to `out`. */
static void buffers_pop(size_t size_class, void **out, uint32_t count)
{
    struct buffers_shared *shared = &buffers_depot.classes[size_class];
    assert(count <= shared->count);
    shared->count -= count;
    shared->least = (uint32_t)min_u64(shared->least, shared->count);
    memcpy(out, shared->buffers + shared->count, count * sizeof *out);
    if (count > 0)
        atomic_fetch_sub_explicit(&buffers_depot.bytes, count * buffers_size_of(size_class), memory_order_relaxed);
}

/* Takes up to `wanted` buffers from the depot, and returns their number. */
static uint32_t buffers_withdraw(size_t size_class, void **out, uint32_t wanted)
{
    struct buffers_shared *shared = buffers_try_lock(size_class);
    if (shared == NULL)
        return 0;
    const uint32_t count = (uint32_t)min_u64(wanted, shared->count);
    buffers_pop(size_class, out, count);
    buffers_unlock(shared);
    return count;
}

/* Gives buffers to the depot, or frees them if it has no room. */
static void buffers_deposit(size_t size_class, void **buffers, uint32_t count)
{
    const size_t bytes = count * buffers_size_of(size_class);
    struct buffers_shared *shared = buffers_try_lock(size_class);
    const bool fits = shared != NULL && shared->count + count <= BUFFERS_DEPOT_COUNT &&
                      atomic_load(&buffers_depot.caches) > 0 &&
                      atomic_load_explicit(&buffers_depot.bytes, memory_order_relaxed) + bytes <= BUFFERS_DEPOT_BYTES;
    if (fits) {
        memcpy(shared->buffers + shared->count, buffers, count * sizeof *buffers);
        shared->count += count;
        atomic_fetch_add_explicit(&buffers_depot.bytes, bytes, memory_order_relaxed);
    }
    if (shared != NULL)
        buffers_unlock(shared);
    if (!fits)
        buffers_free_all(buffers, count);
}

/* Frees the depot's unneeded buffers or, with `all`, every one. A locked size class is left for the next call. */
static void buffers_free_depot(bool all)
{
    for (size_t size_class = 0; size_class < BUFFERS_CLASSES; size_class++) {
        void *freed[BUFFERS_DEPOT_COUNT];
        if (atomic_load_explicit(&buffers_depot.bytes, memory_order_relaxed) == 0)
            break;
        struct buffers_shared *shared = buffers_try_lock(size_class);
        if (shared == NULL)
            continue;
        const uint32_t count = all ? shared->count : shared->least;
        buffers_pop(size_class, freed, count);
        shared->least = shared->count;
        buffers_unlock(shared);
        buffers_free_all(freed, count);
    }
}

void buffers_trim_depot(void)
{
    buffers_free_depot(true);
}

void buffers_expire(void)
{
    buffers_free_depot(false);
}

/* ---- Getting and putting ---- */

OFF_PATH void *buffers_get_spare(size_t size)
{
    const size_t size_class = buffers_class_of(size);
    void *buffer = NULL;
    if (size_class >= BUFFERS_CLASSES)
        return NULL;
    if (size_class >= BUFFERS_CACHED_CLASSES || buffers_cache == NULL)
        return buffers_withdraw(size_class, &buffer, 1) > 0 ? buffer : NULL;
    struct buffers_cached *cached = &buffers_cache[size_class];
    if (cached->count == 0)
        cached->count = buffers_withdraw(size_class, cached->buffers, cached->max / 2);
    return cached->count > 0 ? cached->buffers[--cached->count] : NULL;
}

static OFF_PATH void *buffers_get_slow(size_t size)
{
    void *buffer = buffers_get_spare(size);
    return buffer != NULL || size > PTRDIFF_MAX ? buffer : malloc(buffers_capacity(size));
}

OFF_PATH void *buffers_get(size_t size)
{
    if (__builtin_expect(size > BUFFERS_CACHED_MAX_BYTES || buffers_cache == NULL, 0))
        return buffers_get_slow(size);
    struct buffers_cached *cached = &buffers_cache[buffers_class_of(size)];
    return __builtin_expect(cached->count > 0, 1) ? cached->buffers[--cached->count] : buffers_get_slow(size);
}

/* Frees a buffer that does not fit into the thread's cache. A full cache gives its older half to the depot. */
static OFF_PATH void buffers_put_slow(void *buffer, size_t size)
{
    const size_t size_class = buffers_class_of(size);
    if (size_class >= BUFFERS_CLASSES) {
        free(buffer);
    } else if (size_class >= BUFFERS_CACHED_CLASSES || buffers_cache == NULL) {
        buffers_deposit(size_class, &buffer, 1);
    } else {
        struct buffers_cached *cached = &buffers_cache[size_class];
        const uint32_t half = cached->max / 2;
        buffers_deposit(size_class, cached->buffers, half);
        cached->count -= half;
        memmove(cached->buffers, cached->buffers + half, cached->count * sizeof buffer);
        cached->buffers[cached->count++] = buffer;
    }
}

OFF_PATH void buffers_put(void *buffer, size_t size)
{
    if (__builtin_expect(size <= BUFFERS_CACHED_MAX_BYTES && buffers_cache != NULL, 1)) {
        struct buffers_cached *cached = &buffers_cache[buffers_class_of(size)];
        if (__builtin_expect(cached->count < cached->max, 1)) {
            cached->buffers[cached->count++] = buffer;
            return;
        }
    }
    buffers_put_slow(buffer, size);
}

void *buffers_resize(void *buffer, size_t size, size_t new_size, size_t kept)
{
    assert(kept <= buffers_capacity(size) && kept <= new_size);
    if (buffers_capacity(size) == buffers_capacity(new_size))
        return buffer;
    if (new_size > BUFFERS_MAX_BYTES) /* realloc moves a buffer of this size without copying it */
        return new_size <= PTRDIFF_MAX ? realloc(buffer, new_size) : NULL;
    void *moved = buffers_get(new_size);
    if (moved != NULL) {
        memcpy(moved, buffer, kept);
        buffers_put(buffer, size);
    }
    return moved;
}

/* ---- A thread's cache ---- */

OFF_PATH void buffers_open_cache(void)
{
    assert(buffers_cache == NULL);
    assert(buffers_size_of(BUFFERS_CACHED_CLASSES - 1) == BUFFERS_CACHED_MAX_BYTES);
    assert(buffers_size_of(BUFFERS_CLASSES - 1) == BUFFERS_MAX_BYTES);
    if (context_checks_heap())
        return;
    buffers_cache = must_calloc(BUFFERS_CACHED_CLASSES, sizeof *buffers_cache);
    for (size_t size_class = 0; size_class < BUFFERS_CACHED_CLASSES; size_class++)
        buffers_cache[size_class].max =
            (uint32_t)min_u64(BUFFERS_CACHE_COUNT, BUFFERS_CACHE_CLASS_BYTES / buffers_size_of(size_class));
    atomic_fetch_add(&buffers_depot.caches, 1);
}

OFF_PATH void buffers_trim_cache(void)
{
    for (size_t size_class = 0; buffers_cache != NULL && size_class < BUFFERS_CACHED_CLASSES; size_class++) {
        buffers_free_all(buffers_cache[size_class].buffers, buffers_cache[size_class].count);
        buffers_cache[size_class].count = 0;
    }
}

/* Closing the last cache also empties the depot. A buffer that is deposited at that very moment stays there until it is
 * reused, or until a node trims its memory. */
OFF_PATH void buffers_close_cache(void)
{
    if (buffers_cache == NULL)
        return;
    buffers_trim_cache();
    free(buffers_cache);
    buffers_cache = NULL;
    if (atomic_fetch_sub(&buffers_depot.caches, 1) == 1)
        buffers_trim_depot();
}
