/* For the functions that each call of a process goes through. */
#ifndef BASE_PATH_H
#define BASE_PATH_H

#include <stdint.h>

/* Inlined wherever it is called, also from another file of the same unit (src/CMakeLists.txt). Else a tenth of a call's
 * instructions would be the beginnings and ends of functions: the compiler stops inlining when a unit has grown enough,
 * whatever it was that grew. For functions with few callers; what they do seldom is in functions of their own, whose
 * buffers would make the stack of every call larger. */
#if defined(MESH_PERTURB) || !defined(__OPTIMIZE__) /* the copies would only take long to compile, and much stack */
#define ON_PATH inline
#else
#define ON_PATH __attribute__((always_inline)) inline
#endif

/* Never inlined: what a function on the path does seldom, so that the usual case saves no registers for it. */
#define OFF_PATH __attribute__((noinline))

/* What always holds, for a compiler that cannot see it and would test it again. The sanitizers do test it. */
#define PATH_ASSUME(condition) ((condition) ? (void)0 : __builtin_unreachable())

/* Asks for a cache line that will be written. For an average x86-64 compilers only ask to read it, and the write then
 * has to go to the other core once more. */
static inline void path_fetch(const void *address)
{
#if defined(__x86_64__)
    __asm__ volatile("prefetchw (%0)" : : "r"(address));
#else
    __builtin_prefetch(address, 1);
#endif
}

/* The same for a constant number of lines from there on. They need not exist. */
static ON_PATH void path_fetch_lines(const void *address, unsigned count)
{
    for (uintptr_t i = 0; i < count; i++)
        path_fetch((const void *)((uintptr_t)address + 64 * i));
}

#endif
