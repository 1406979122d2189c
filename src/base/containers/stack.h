/* Pool of coroutine stacks, each with a guard below it.
 *
 * Each node has one pool. Workers cache ready coroutines themselves, so the pool is rarely used and a mutex
 * suffices. */
#ifndef BASE_CONTAINERS_STACK_H
#define BASE_CONTAINERS_STACK_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

#include "base/util/threads/shortage.h"

enum {
    STACK_MIN_BYTES = 16 * 1024,
    STACK_MAX_BYTES = 64 * 1024 * 1024,
    STACK_GUARD_BYTES = (1024 + 64) * 1024, /* the smallest guard; a frame with a 1 MiB array cannot skip it */
    STACK_WARM_BYTES = 64 * 1024,           /* stack_trim keeps the pages of this many bytes at the top */
    STACK_LIMIT_MAX = 1 << 20,
    STACK_DEFAULT_MAX_CACHED = 256,
};

/* A stack grows down from top to low; the guard is directly below low. All fields are constant except next, which
 * belongs to the pool. */
struct stack {
    char *low;    /* first usable byte, page aligned */
    char *top;    /* one past the last usable byte, 64-byte aligned */
    size_t index; /* the stack's number in the pool: 0, 1, 2 … in the order of first use */
    struct stack *next;
};

struct stack_options {
    /* The size of each stack, or 0 for DEFAULT_STACK_BYTES. It is rounded up to pages, and cache colouring takes up to
     * 2 KiB of it. */
    size_t size_bytes;
    size_t max;        /* the most stacks that may be in use; 0 for DEFAULT_MAX_SUSPENDED */
    size_t max_cached; /* the most free stacks that keep their memory; 0 for STACK_DEFAULT_MAX_CACHED */
    bool no_advice;    /* for tests: guard with mprotect even if MADV_GUARD_INSTALL works */
};

struct stack_stats {
    size_t live;   /* stacks in use */
    size_t cached; /* free stacks that still have their pages */
    size_t carved; /* stacks ever allocated: live, cached, and free ones without pages */
};

struct stack_chunk;

struct stack_pool {
    /* These fields are constant after stack_pool_init. */
    size_t size_bytes;
    size_t guard_bytes;
    size_t page_bytes;
    size_t max;
    size_t max_cached;
    size_t chunk_stacks;
    bool guard_by_advice;
    /* A free stack that releases its pages also becomes inaccessible. It is set if writable memory is limited. */
    bool closes_clean;

    /* The mappings that hold the stacks. Each is stored under the lock with release order, because stack_guard_owner
     * reads them without the lock. */
    _Atomic(struct stack_chunk *) *chunks;

    pthread_mutex_t lock; /* leaf lock for the fields below */
    size_t carved;
    size_t live;
    size_t cached_count;
    struct stack *cached;
    struct stack *clean; /* free stacks whose pages were released */
};

/* Initializes a pool without mapping memory. options may be NULL for the defaults. Returns MESH_ENOMEM, or MESH_EINVAL
 * if the size is outside STACK_MIN_BYTES to STACK_MAX_BYTES or max exceeds STACK_LIMIT_MAX. */
int stack_pool_init(struct stack_pool *pool, const struct stack_options *options);

/* Unmaps all stacks, which must all have been returned. */
void stack_pool_fini(struct stack_pool *pool);

/* Allocates a stack with undefined contents. Returns NULL if pool->max stacks are in use, or if mapping or guarding the
 * stack fails. Thread-safe. */
MUST_CHECK struct stack *stack_pool_get(struct stack_pool *pool);

/* Returns an unused stack to the pool. Any thread may call it. */
void stack_pool_put(struct stack_pool *pool, struct stack *stack);

/* Releases the pages of a stack that the caller owns, except the top STACK_WARM_BYTES. No frame may lie below that. */
void stack_trim(const struct stack_pool *pool, const struct stack *stack);

/* Releases all pages of the cached stacks. Thread-safe. */
void stack_pool_trim(struct stack_pool *pool);

/* Copies the pool's counts, which are consistent with each other. Thread-safe. */
void stack_pool_stats(struct stack_pool *pool, struct stack_stats *stats);

/* Returns the stack whose guard contains addr, or NULL. A SIGSEGV handler, running on a sigaltstack, passes
 * si_addr to detect a stack overflow. Async-signal-safe and lock-free; linear in the number of chunks. */
const struct stack *stack_guard_owner(const struct stack_pool *pool, const void *addr);

/* Returns the calling thread's original stack. Only low and top are set; they are NULL if the bounds are unknown. */
const struct stack *stack_of_thread(void);

#endif
