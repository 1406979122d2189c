/* Repetition counts of tests. `make test` runs the short form. `make chaos` sets LONG_TESTS and runs the long form of
 * every program that calls one of these functions, or random_seeds: tests/CMakeLists.txt finds the calls. */
#ifndef TESTS_ROUNDS_H
#define TESTS_ROUNDS_H

#include <stdlib.h>

static inline int rounds_of(int short_form, int long_form)
{
    return getenv("LONG_TESTS") != NULL ? long_form : short_form;
}

/* Like rounds_of, but under a sanitizer the count is divided by `slowdown` and rounded up. */
static inline int rounds_scaled(int short_form, int long_form, int slowdown)
{
#ifndef MESH_PERTURB
    slowdown = 1;
#endif
    return (rounds_of(short_form, long_form) + slowdown - 1) / slowdown;
}

/* Like rounds_of, for fixed input that one thread feeds and that asan runs too. ThreadSanitizer is four times slower,
 * and takes a tenth of the long form. */
static inline int rounds_sequential(int short_form, int long_form)
{
#ifdef __has_feature
#if __has_feature(thread_sanitizer)
    long_form /= 10;
#endif
#endif
    return rounds_of(short_form, long_form);
}

#endif
