/* Runs the cases of one file in two programs. With ON_KIT defined, their nodes run on the test kit, so the program is
 * deterministic. Without it they have real threads, which ThreadSanitizer checks, and the cases about threads run too.
 */
#ifndef TESTS_UNIT_API_VARIANTS_H
#define TESTS_UNIT_API_VARIANTS_H

#include "support/check.h"

#include <mesh_test.h>

#ifndef ON_KIT
#define ON_KIT 0
#endif

/* These set up and tear down the whole group of tests, for cases_run. */
static inline int variant_begin(void **state)
{
    (void)state;
    if (ON_KIT)
        mesh_test_begin(0);
    return 0;
}

static inline int variant_end(void **state)
{
    (void)state;
    if (ON_KIT)
        mesh_test_end();
    return 0;
}

/* A TEST that needs real threads. On the kit it is compiled, but does not run. */
#if ON_KIT
#define THREADED_TEST(name) __attribute__((unused)) static void name(__attribute__((unused)) void **state)
#else
#define THREADED_TEST(name) TEST(name)
#endif

#endif
