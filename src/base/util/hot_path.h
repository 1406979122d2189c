/* Inlining and prefetch hints for the hot path, the code that every call to a process (actor) runs. */
#ifndef BASE_UTIL_HOT_PATH_H
#define BASE_UTIL_HOT_PATH_H

#include <stdatomic.h>
#include <stdint.h>

/* Forces inlining, also across the files of a unity build (cmake/units.cmake). The compiler stops inlining once a unit
 * is large, and prologues and epilogues would then be a tenth of a call's instructions. Use it for functions with few
 * callers, and move their rare cases to OFF_PATH functions to keep stack frames small. */
#if defined(MESH_PERTURB) || !defined(__OPTIMIZE__) /* in these builds, inlining only costs compile time and stack */
#define ON_PATH inline
#define CHECKED_BUILD 1 /* 1 in builds whose hot path keeps extra state for assertions */
#else
#define ON_PATH __attribute__((always_inline)) inline
#define CHECKED_BUILD 0
#endif

/* Prevents inlining of a rare case, so that the common case saves no registers for it. */
#define OFF_PATH __attribute__((noinline))

/* Marks a function into which a long hot path is inlined. The compiler would guess that the code behind its many
 * branches is cold, and optimize that for size. */
#define PATH_ENTRY __attribute__((hot))

/* States a condition that the compiler cannot prove and would test again. Sanitizer builds verify it. */
#define PATH_ASSUME(condition) ((condition) ? (void)0 : __builtin_unreachable())

/* Adds to a counter that one thread writes and others read. Compilers make three instructions of the relaxed load and
 * store, where x86-64 has one. */
static ON_PATH void path_add(_Atomic uint64_t *counter, uint64_t amount)
{
#if defined(__x86_64__) && !CHECKED_BUILD
    __asm__("addq %1, %0" : "+m"(*(uint64_t *)counter) : "er"(amount));
#else
    atomic_store_explicit(counter, atomic_load_explicit(counter, memory_order_relaxed) + amount, memory_order_relaxed);
#endif
}

/* Prefetches a cache line for writing. For generic x86-64, compilers emit only a read prefetch, and the write then
 * needs a second round trip to the owning core. */
static inline void path_fetch(const void *address)
{
#if defined(__x86_64__)
    __asm__ volatile("prefetchw (%0)" : : "r"(address));
#else
    __builtin_prefetch(address, 1);
#endif
}

/* Prefetches `count` consecutive cache lines for writing. count should be a constant. The lines need not be mapped. */
static ON_PATH void path_fetch_lines(const void *address, unsigned count)
{
    for (uintptr_t i = 0; i < count; i++)
        path_fetch((const void *)((uintptr_t)address + 64 * i));
}

#endif
