/* Stops a node that has real threads and a short drain_ms. */
#ifndef TESTS_SUPPORT_STOP_H
#define TESTS_SUPPORT_STOP_H

#include <mesh/node.h>

#include "base/util/os/os_clock.h"
#include "support/check.h"

/* Stops the node and asserts success. A busy machine may not run the workers within drain_ms, so it retries after
 * MESH_ESTUCK, for up to a minute. */
static inline void stop_with_retries(mesh_node *stopping)
{
    const uint64_t until_ms = os_now_ms() + 60000;
    int rc;
    do
        rc = mesh_node_stop(stopping);
    while (rc == MESH_ESTUCK && os_now_ms() < until_ms);
    assert_int_equal(rc, MESH_OK);
}

#endif
