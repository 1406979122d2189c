/* Reads the counter of a limit by the name that the log and the metrics show.
 *
 * tests/project/checks/limits_test.sh requires a call with each limit's name, in a test that reaches that limit.
 * tests/project/signals/check.sh requires that `make test-all` runs record_recovery for each. */
#ifndef TESTS_UNIT_LIMITS_H
#define TESTS_UNIT_LIMITS_H

#include <mesh.h>

#include "base/util/log/limits.h"
#include "support/check.h"
#include "support/record.h"

static inline uint64_t times_reached(mesh_node *at, const char *limit)
{
    const char *name = "";
    uint64_t count = 0;
    for (size_t i = 0; strcmp(name, limit) != 0; i++)
        assert_int_equal(mesh_limit_read(at, i, &name, &count), MESH_OK);
    return count;
}

/* Like times_reached, for a component that is tested without a node. */
static inline uint64_t times_reached_in(const struct limits *limits, const char *name)
{
    enum limit limit = 0;
    while (limit < LIMITS_COUNT - 1 && strcmp(limit_name(limit), name) != 0)
        limit++;
    assert_string_equal(limit_name(limit), name);
    return limit_count(limits, limit);
}

/* Call it once the test has reached the limit, has made room, and has asserted that the refused work succeeds again.
 * `limit` is the name in the manual's table. */
static inline void record_recovery(const char *limit)
{
    signal_record("recovery", limit);
}

static inline void limits_ignore_wake(void *context)
{
    (void)context;
}

#endif
