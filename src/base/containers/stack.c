/* Coroutine stack pool: see stack.h.
 *
 * Stacks are carved from chunks of 64, because a process may have only 65,530 mappings (vm.max_map_count). With
 * MADV_GUARD_INSTALL (Linux 6.13), a guard is page-table markers and a chunk remains one mapping, which allows
 * 400,000 stacks. The fallback, mprotect, costs two mappings per stack and allows about 32,000.
 *
 * Code built without -fstack-clash-protection can step over a guard that is smaller than its frame, so a guard is about
 * as wide as the gap that Linux leaves below a main stack. A guard costs only page tables: 2 KiB for each MiB.
 *
 * Stacks are cache-coloured: stack i starts (i % 16) * 128 bytes below the end of its memory. A suspended coroutine's
 * hot bytes are at the top of its stack. At equal page offsets, all tops would compete for the same few L1 cache sets,
 * which address bits 6–11 select. To spread them over the TLB's sets too, the tops are an odd number of pages apart.
 *
 * A free stack is either cached (it keeps its pages) or clean (its pages were released). Address space is kept until
 * stack_pool_fini. Only stack_pool_trim releases pages under the lock, for at most max_cached stacks.
 *
 * Where writable memory is limited, even untouched pages count, so a clean stack is also made inaccessible. Elsewhere
 * that is not worth the system calls and the split mappings. A small RLIMIT_DATA selects the fallback, whose guards do
 * not count as writable. A small RLIMIT_AS selects small chunks. */
#include "base/containers/stack.h"

#include <assert.h>
#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <mesh/error.h>

#include "base/util/defs/defaults.h"
#include "base/util/os/os_file.h"
#include "base/util/os/os_rlimit.h"

/* An rlimit below this allows fewer stacks than vm.max_map_count does. */
#define STACK_SMALL_LIMIT_BYTES (UINT64_C(16) << 30)

enum { CHUNK_STACKS = 64, SMALL_CHUNK_STACKS = 2, STACK_COLOURS = 16, COLOUR_BYTES = 128 };

/* MADV_GUARD_INSTALL, which older C library headers lack. */
enum { ADVICE_GUARD_INSTALL = 102 };

struct stack_chunk {
    char *base;
    struct stack stacks[];
};

static size_t stack_stride(const struct stack_pool *pool)
{
    return pool->guard_bytes + pool->size_bytes;
}

static size_t stack_chunk_limit(const struct stack_pool *pool)
{
    return (pool->max + pool->chunk_stacks - 1) / pool->chunk_stacks;
}

/* Tests for a guard page without faulting: a system call that writes to it fails with EFAULT. getrandom is used because
 * tools such as valgrind do not touch its buffer themselves. */
static bool stack_is_guarded(void *page)
{
    errno = 0;
    return syscall(SYS_getrandom, page, 1, 0) == -1 && errno == EFAULT;
}

/* Probes for MADV_GUARD_INSTALL on a scratch page, and verifies the effect, because emulators such as qemu-user accept
 * unknown advice. */
static bool stack_has_guard_advice(size_t page_bytes)
{
    void *page = mmap(NULL, page_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (page == MAP_FAILED)
        return false;
    bool has = madvise(page, page_bytes, ADVICE_GUARD_INSTALL) == 0 && stack_is_guarded(page);
    munmap(page, page_bytes);
    return has;
}

/* Whether RLIMIT_DATA or strict overcommit limits writable memory. */
static bool stack_has_commit_limit(void)
{
    if (os_rlimit_data_bytes() != UINT64_MAX)
        return true;
    char mode;
    return os_file_read("/proc/sys/vm/overcommit_memory", &mode, 1) == 1 && mode == '2';
}

int stack_pool_init(struct stack_pool *pool, const struct stack_options *options)
{
    static const struct stack_options defaults;
    const struct stack_options *o = options != NULL ? options : &defaults;
    size_t size = o->size_bytes != 0 ? o->size_bytes : DEFAULT_STACK_BYTES;
    size_t max = o->max != 0 ? o->max : DEFAULT_MAX_SUSPENDED;
    if (size < STACK_MIN_BYTES || size > STACK_MAX_BYTES || max > STACK_LIMIT_MAX)
        return MESH_EINVAL;

    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    size_t size_pages = (size + page - 1) / page;
    size_t stride_pages = (size_pages + (STACK_GUARD_BYTES + page - 1) / page) | 1;
    *pool = (struct stack_pool){
        .size_bytes = size_pages * page,
        .guard_bytes = (stride_pages - size_pages) * page,
        .page_bytes = page,
        .max = max,
        .max_cached = o->max_cached != 0 ? o->max_cached : STACK_DEFAULT_MAX_CACHED,
        .chunk_stacks = os_rlimit_mapped_bytes() < STACK_SMALL_LIMIT_BYTES ? SMALL_CHUNK_STACKS : CHUNK_STACKS,
        .guard_by_advice =
            !o->no_advice && os_rlimit_data_bytes() >= STACK_SMALL_LIMIT_BYTES && stack_has_guard_advice(page),
        .closes_clean = stack_has_commit_limit(),
    };
    pool->chunks = calloc(stack_chunk_limit(pool), sizeof *pool->chunks);
    if (pool->chunks == NULL)
        return MESH_ENOMEM;
    pthread_mutex_init(&pool->lock, NULL);
    return MESH_OK;
}

void stack_pool_fini(struct stack_pool *pool)
{
    assert(pool->live == 0);
    for (size_t i = 0; i < stack_chunk_limit(pool); i++) {
        struct stack_chunk *chunk = atomic_load_explicit(&pool->chunks[i], memory_order_relaxed);
        if (chunk == NULL)
            break;
        munmap(chunk->base, pool->chunk_stacks * stack_stride(pool));
        free(chunk);
    }
    free(pool->chunks);
    pthread_mutex_destroy(&pool->lock);
}

/* Maps len bytes of inaccessible memory, replacing the mapping at `at` unless that is NULL. May return MAP_FAILED. */
static void *stack_reserve(void *at, size_t len)
{
    void *base =
        mmap(at, len, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | (at != NULL ? MAP_FIXED : 0), -1, 0);
    /* A huge page would commit 2 MiB for a stack's first byte. Fails only on kernels without huge pages. */
    if (base != MAP_FAILED)
        (void)madvise(base, len, MADV_NOHUGEPAGE);
    return base;
}

/* Maps a chunk of stacks, numbered from `first`. The chunk starts out inaccessible, and stack_open enables each stack
 * on first use. Otherwise strict overcommit and mlockall would charge for all its pages, even untouched ones. */
static struct stack_chunk *stack_map_chunk(const struct stack_pool *pool, size_t first)
{
    struct stack_chunk *chunk = malloc(sizeof *chunk + pool->chunk_stacks * sizeof *chunk->stacks);
    if (chunk == NULL)
        return NULL;
    chunk->base = stack_reserve(NULL, pool->chunk_stacks * stack_stride(pool));
    if (chunk->base == MAP_FAILED) {
        free(chunk);
        return NULL;
    }
    for (size_t i = 0; i < pool->chunk_stacks; i++) {
        struct stack *s = &chunk->stacks[i];
        s->index = first + i;
        s->low = chunk->base + i * stack_stride(pool) + pool->guard_bytes;
        s->top = s->low + pool->size_bytes - s->index % STACK_COLOURS * COLOUR_BYTES;
        s->next = NULL;
    }
    return chunk;
}

/* Makes a stack's memory accessible, while its guard stays inaccessible. It may be called again after a failure. */
static bool stack_open(const struct stack_pool *pool, const struct stack *stack)
{
    char *guard = stack->low - pool->guard_bytes;
    /* madvise can still fail, if the program has locked its memory. The guard then just stays PROT_NONE. */
    bool marked = pool->guard_by_advice && madvise(guard, pool->guard_bytes, ADVICE_GUARD_INSTALL) == 0;
    char *from = marked ? guard : stack->low;
    return mprotect(from, (size_t)(stack->low - from) + pool->size_bytes, PROT_READ | PROT_WRITE) == 0;
}

/* Returns a never-used stack, or NULL. The caller holds the lock. */
static struct stack *stack_carve(struct stack_pool *pool)
{
    size_t index = pool->carved;
    if (index == pool->max)
        return NULL;
    _Atomic(struct stack_chunk *) *slot = &pool->chunks[index / pool->chunk_stacks];
    struct stack_chunk *chunk = atomic_load_explicit(slot, memory_order_relaxed);
    if (chunk == NULL) {
        chunk = stack_map_chunk(pool, index);
        if (chunk == NULL)
            return NULL;
        /* Release: pairs with the acquire in stack_guard_owner, which then sees an initialized chunk. */
        atomic_store_explicit(slot, chunk, memory_order_release);
    }
    struct stack *stack = &chunk->stacks[index % pool->chunk_stacks];
    if (!stack_open(pool, stack))
        return NULL;
    pool->carved++;
    return stack;
}

static struct stack *stack_pop(struct stack **list)
{
    struct stack *stack = *list;
    *list = stack->next;
    return stack;
}

static void stack_push(struct stack **list, struct stack *stack)
{
    stack->next = *list;
    *list = stack;
}

struct stack *stack_pool_get(struct stack_pool *pool)
{
    struct stack *stack;
    pthread_mutex_lock(&pool->lock);
    if (pool->cached != NULL) {
        stack = stack_pop(&pool->cached);
        pool->cached_count--;
    } else if (pool->clean != NULL) {
        stack = !pool->closes_clean || stack_open(pool, pool->clean) ? stack_pop(&pool->clean) : NULL;
    } else {
        stack = stack_carve(pool);
    }
    if (stack != NULL)
        pool->live++;
    pthread_mutex_unlock(&pool->lock);
    return stack;
}

/* Releases all pages of a free stack. Under a memory limit, the stack is mapped anew as inaccessible, because after a
 * mere mprotect it would still count against the limit. */
static void stack_release(const struct stack_pool *pool, const struct stack *stack)
{
    if (!pool->closes_clean || stack_reserve(stack->low - pool->guard_bytes, stack_stride(pool)) == MAP_FAILED)
        (void)madvise(stack->low, pool->size_bytes, MADV_DONTNEED);
}

void stack_pool_put(struct stack_pool *pool, struct stack *stack)
{
    pthread_mutex_lock(&pool->lock);
    assert(pool->live > 0 && stack->index < pool->carved);
    bool keep = pool->cached_count < pool->max_cached;
    if (keep) {
        stack_push(&pool->cached, stack);
        pool->cached_count++;
        pool->live--;
    }
    pthread_mutex_unlock(&pool->lock);
    if (keep)
        return;

    stack_release(pool, stack); /* no other thread has this stack, so no lock is needed */
    pthread_mutex_lock(&pool->lock);
    stack_push(&pool->clean, stack);
    pool->live--;
    pthread_mutex_unlock(&pool->lock);
}

void stack_trim(const struct stack_pool *pool, const struct stack *stack)
{
    size_t cold_bytes = pool->size_bytes > STACK_WARM_BYTES ? pool->size_bytes - STACK_WARM_BYTES : 0;
    (void)madvise(stack->low, cold_bytes - cold_bytes % pool->page_bytes, MADV_DONTNEED); /* fails for locked memory */
}

void stack_pool_trim(struct stack_pool *pool)
{
    pthread_mutex_lock(&pool->lock);
    for (; pool->cached_count > 0; pool->cached_count--) {
        stack_release(pool, pool->cached);
        stack_push(&pool->clean, stack_pop(&pool->cached));
    }
    pthread_mutex_unlock(&pool->lock);
}

void stack_pool_stats(struct stack_pool *pool, struct stack_stats *stats)
{
    pthread_mutex_lock(&pool->lock);
    stats->live = pool->live;
    stats->cached = pool->cached_count;
    stats->carved = pool->carved;
    pthread_mutex_unlock(&pool->lock);
}

const struct stack *stack_guard_owner(const struct stack_pool *pool, const void *addr)
{
    uintptr_t at = (uintptr_t)addr;
    size_t limit = stack_chunk_limit(pool);
    for (size_t i = 0; i < limit; i++) {
        /* Acquire: pairs with the release in stack_carve. */
        const struct stack_chunk *chunk = atomic_load_explicit(&pool->chunks[i], memory_order_acquire);
        if (chunk == NULL)
            return NULL; /* chunks are mapped in order */
        uintptr_t base = (uintptr_t)chunk->base;
        if (at < base || at - base >= pool->chunk_stacks * stack_stride(pool))
            continue;
        bool guard = (at - base) % stack_stride(pool) < pool->guard_bytes;
        return guard ? &chunk->stacks[(at - base) / stack_stride(pool)] : NULL;
    }
    return NULL;
}

const struct stack *stack_of_thread(void)
{
    static _Thread_local struct stack own;
    static _Thread_local bool known;
    if (known)
        return &own;
    pthread_attr_t attr;
    void *low;
    size_t size;
    int error = pthread_getattr_np(pthread_self(), &attr); /* for the main thread, this reads /proc */
    known = error != ENOMEM && error != EMFILE && error != ENFILE;
    if (error != 0)
        return &own;
    if (pthread_attr_getstack(&attr, &low, &size) == 0)
        own = (struct stack){.low = low, .top = (char *)low + size};
    pthread_attr_destroy(&attr);
    return &own;
}
