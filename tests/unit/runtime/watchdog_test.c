/* Tests that a worker may still wake the watchdog after its thread has stopped. */
#include <stdlib.h>

#include "base/limits.h"
#include "runtime/runtime.h"
#include "runtime/watchdog.h"
#include "unit/check.h"

static void test_a_worker_may_wake_a_stopped_watchdog(void **state)
{
    (void)state;
    struct runtime *rt = calloc(1, sizeof *rt);
    assert_non_null(rt);
    rt->limits = limits_create(watchdog_on_limit, &rt->watchdog);
    assert_int_equal(watchdog_start(&rt->watchdog, rt), MESH_OK);
    watchdog_stop(&rt->watchdog);
    atomic_store(&rt->watchdog.parked, true);
    watchdog_notice(&rt->watchdog);
    assert_false(atomic_load(&rt->watchdog.parked));
    assert_int_equal(pthread_mutex_trylock(&rt->watchdog.lock), 0); /* refused once it is destroyed */
    pthread_mutex_unlock(&rt->watchdog.lock);
    watchdog_fini(&rt->watchdog);
    free(rt->limits);
    free(rt);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_worker_may_wake_a_stopped_watchdog),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
