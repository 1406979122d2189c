/* Tests of the run queue: FIFO order during growth, and positions. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/containers/runq.h"

enum { MANY = 1000 };

static char things[MANY];

static void push(struct runq *q, int i)
{
    runq_push(q, (struct work){.task = (struct mesh_task *)&things[i]});
}

static void take(struct runq *q, int expected)
{
    struct work work;
    assert_int_equal(runq_take(q, &work, 1), 1);
    assert_ptr_equal(work.task, &things[expected]);
}

static void a_position_is_passed_once_earlier_work_is_dequeued(void **state)
{
    (void)state;
    const uint32_t beginnings[] = {0, 60, UINT32_MAX - 10};
    for (size_t b = 0; b < sizeof beginnings / sizeof *beginnings; b++) {
        struct runq q = {.head = beginnings[b], .tail = beginnings[b]};
        assert_true(runq_has_passed(&q, runq_position(&q)));
        for (int i = 0; i < 20; i++)
            push(&q, i);
        const uint32_t position = runq_position(&q);
        for (int i = 20; i < MANY; i++) /* it grows four times */
            push(&q, i);
        for (int i = 0; i < MANY; i++) {
            assert_int_equal(runq_has_passed(&q, position), i >= 20);
            take(&q, i);
        }
        assert_int_equal(runq_count(&q), 0);
        runq_fini(&q);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_position_is_passed_once_earlier_work_is_dequeued)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
