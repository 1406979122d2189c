/* Tests of the spin lock: mutual exclusion under contention, and trylock. */
#include <pthread.h>

#include "base/util/threads/lock.h"
#include "support/check.h"

struct counter {
    struct spin lock;
    long value; /* protected by `lock` */
};

enum { THREADS = 4, TURNS = 20000 };

static void *count(void *arg)
{
    struct counter *c = arg;
    for (int i = 0; i < TURNS; i++) {
        spin_lock(&c->lock);
        c->value++;
        spin_unlock(&c->lock);
    }
    return NULL;
}

static void *try_count(void *arg)
{
    struct counter *c = arg;
    for (int done = 0; done < TURNS;) {
        if (!spin_trylock(&c->lock)) {
            sched_yield();
            continue;
        }
        c->value++;
        done++;
        spin_unlock(&c->lock);
    }
    return NULL;
}

static void check_exclusion(void *(*body)(void *))
{
    struct counter c = {.value = 0};
    pthread_t threads[THREADS];
    for (int i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, body, &c), 0);
    for (int i = 0; i < THREADS; i++)
        pthread_join(threads[i], NULL);
    assert_int_equal(c.value, THREADS * TURNS);
}

TEST(lock_excludes)
{
    check_exclusion(count);
}

TEST(trylock_excludes)
{
    check_exclusion(try_count);
}

TEST(trylock_fails_on_a_held_lock)
{
    struct spin lock = {0};
    assert_int_equal(sizeof lock, 4);
    assert_true(spin_trylock(&lock));
    assert_false(spin_trylock(&lock));
    spin_unlock(&lock);
    spin_lock(&lock);
    assert_false(spin_trylock(&lock));
    spin_unlock(&lock);
}
