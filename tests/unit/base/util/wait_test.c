/* Tests of timed waits on a condition variable, and of completions. */
#include <errno.h>

#include "base/util/clock.h"
#include "base/util/threads/completion.h"
#include "base/util/threads/wait.h"
#include "support/check.h"

/* On the default clock, CLOCK_REALTIME, a monotonic deadline lies decades in the past and would expire at once. */
TEST(a_deadline_is_on_the_monotonic_clock)
{
    pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    pthread_cond_t cond;
    wait_init_cond(&cond);
    const uint64_t until_ns = clock_now_ns() + 5000000;
    int rc = 0;
    pthread_mutex_lock(&lock);
    while (rc == 0)
        rc = wait_for_change(&cond, &lock, until_ns);
    pthread_mutex_unlock(&lock);
    assert_int_equal(rc, ETIMEDOUT);
    assert_true(clock_now_ns() >= until_ns);
    pthread_cond_destroy(&cond);
}

static void count_destruction(void *count)
{
    ++*(int *)count;
}

TEST(the_last_reference_destroys_a_completion)
{
    struct completion c;
    int destroyed = 0;
    completion_init(&c, 2, count_destruction, &destroyed);
    completion_finish(&c);
    assert_false(completion_wait(&c, 0));
    completion_release(&c); /* the waiter gives up */
    assert_int_equal(destroyed, 0);
    completion_finish(&c);
    assert_int_equal(destroyed, 1);

    completion_init(&c, 1, count_destruction, &destroyed);
    completion_hold(&c);
    completion_finish(&c);
    assert_true(completion_wait(&c, 0));
    completion_release(&c);
    assert_int_equal(destroyed, 1);
    completion_release(&c);
    assert_int_equal(destroyed, 2);
}
