/* Tests of the restart back-off for crashing processes, with a fake clock. */
#include "base/containers/backoff.h"

#include <pthread.h>

#include "support/check.h"

#define SECOND UINT64_C(1000000000)

static struct backoff backoff;

static int set_up(void **state)
{
    (void)state;
    const unsigned char key[SIPHASH_KEY_BYTES] = {1, 2, 3};
    backoff_init(&backoff, siphash_key_of(key));
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    backoff_fini(&backoff);
    return 0;
}

FIXTURE(set_up, tear_down)

static mesh_bytes id_of(const char *text)
{
    return mesh_str(text);
}

/* Records `count` crashes of an id, all at now_ns. */
static void crash(const char *id, int count, uint64_t now_ns)
{
    for (int i = 0; i < count; i++)
        backoff_note(&backoff, 0, id_of(id), now_ns);
}

static bool refuses(const char *id, uint64_t now_ns)
{
    return backoff_refuses(&backoff, 0, id_of(id), now_ns);
}

/* Asserts that an id is refused for exactly delay_ns from now_ns on. */
static void check_delay(const char *id, uint64_t now_ns, uint64_t delay_ns)
{
    assert_true(refuses(id, now_ns));
    assert_true(refuses(id, now_ns + delay_ns - 1));
    assert_false(refuses(id, now_ns + delay_ns));
}

TEST(nothing_is_refused_before_a_crash)
{
    assert_false(refuses("a", 0));
    assert_false(refuses("a", SECOND));
}

TEST(three_crashes_are_free)
{
    for (uint64_t i = 1; i <= BACKOFF_FREE; i++) {
        crash("a", 1, i * SECOND);
        assert_false(refuses("a", i * SECOND));
    }
    crash("a", 1, 4 * SECOND);
    check_delay("a", 4 * SECOND, BACKOFF_FIRST_NS);
}

/* Every activation looks its id up, so a past crash must not make all workers take the lock for ever. */
TEST(lookups_need_the_lock_until_the_last_delay_ends)
{
    crash("a", BACKOFF_FREE + 3, SECOND);
    crash("b", BACKOFF_FREE + 1, SECOND);
    check_delay("a", SECOND, 4 * BACKOFF_FIRST_NS);
    check_delay("b", SECOND, BACKOFF_FIRST_NS);
    assert_int_equal(atomic_load(&backoff.until_ns), SECOND + 4 * BACKOFF_FIRST_NS);
}

TEST(the_delay_doubles_up_to_its_maximum)
{
    uint64_t now = SECOND, delay = BACKOFF_FIRST_NS;
    crash("a", BACKOFF_FREE, now);
    for (int i = 0; i < 50; i++) {
        crash("a", 1, now);
        check_delay("a", now, delay);
        now += delay; /* the process restarts as soon as it may, and crashes again */
        delay = delay * 2 < BACKOFF_MAX_NS ? delay * 2 : BACKOFF_MAX_NS;
    }
    assert_true(delay == BACKOFF_MAX_NS);
}

TEST(distant_crashes_are_not_consecutive)
{
    uint64_t now = SECOND;
    for (int i = 0; i < 20; i++, now += BACKOFF_WINDOW_NS + 1) {
        crash("a", 1, now);
        assert_false(refuses("a", now));
    }
    now = 1000 * SECOND;
    /* These crashes are just close enough to count as consecutive. */
    for (int i = 0; i < BACKOFF_FREE; i++, now += BACKOFF_WINDOW_NS)
        crash("b", 1, now);
    crash("b", 1, now);
    assert_true(refuses("b", now));
}

/*
 * An id's count of consecutive crashes is reset once it has not crashed for longer than the window plus the longest
 * delay.
 */
TEST(the_crash_count_resets)
{
    crash("a", 20, SECOND);
    crash("b", 20, SECOND);
    uint64_t last = SECOND + BACKOFF_WINDOW_NS + BACKOFF_MAX_NS;
    crash("a", 1, last);
    check_delay("a", last, BACKOFF_MAX_NS);
    crash("b", 1, last + 1);
    assert_false(refuses("b", last + 1));
}

TEST(only_that_id_is_refused)
{
    const char zero[] = {'a', '\0'};
    crash("a", 10, SECOND);
    assert_true(refuses("a", SECOND));
    assert_false(refuses("b", SECOND));
    assert_false(refuses("aa", SECOND));
    assert_false(backoff_refuses(&backoff, 0, (mesh_bytes){zero, sizeof zero}, SECOND));
    assert_false(backoff_refuses(&backoff, 1, id_of("a"), SECOND)); /* the same id in another module is not refused */
}

/*
 * Workers read their clocks at different moments, so a time that is older than the newest known one counts as that one.
 */
TEST(time_does_not_go_back)
{
    for (int i = 0; i < BACKOFF_FREE; i++)
        crash("a", 1, 10 * SECOND - (uint64_t)i);
    crash("a", 1, 9 * SECOND);
    check_delay("a", 10 * SECOND, BACKOFF_FIRST_NS);
}

/*
 * A worker's clock stands still during a handler, while the id may crash on another worker. A *free* crash is one of
 * the first BACKOFF_FREE, which cause no delay.
 */
TEST(a_free_crash_refuses_no_worker_whose_clock_is_behind)
{
    crash("a", BACKOFF_FREE, 10 * SECOND);
    assert_false(refuses("a", 10 * SECOND - 1));
    crash("a", 1, 10 * SECOND);
    assert_true(refuses("a", 10 * SECOND - 1));
}

/* The table has a fixed size. If many ids crash, it forgets those whose crashes are the oldest. */
TEST(old_entries_are_evicted)
{
    char id[32];
    crash("a", 10, SECOND);
    for (int i = 0; i < 100; i++) {
        snprintf(id, sizeof id, "few %d", i);
        crash(id, 1, SECOND + 1);
    }
    assert_true(refuses("a", SECOND + 2));
    for (int i = 0; i < 20 * BACKOFF_ENTRIES; i++) {
        snprintf(id, sizeof id, "many %d", i);
        crash(id, 1, SECOND + 2);
    }
    assert_false(refuses("a", SECOND + 2));
    crash("a", 10, SECOND + 3); /* the id that has crashed last is always in the table */
    assert_true(refuses("a", SECOND + 3));
}

static void *crash_often(void *arg)
{
    (void)arg;
    for (int i = 0; i < 1000; i++) {
        crash("a", 1, SECOND);
        refuses("a", SECOND);
    }
    return NULL;
}

TEST(crashes_are_recorded_concurrently)
{
    enum { THREADS = 4 };
    pthread_t threads[THREADS];
    for (int i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, crash_often, NULL), 0);
    for (int i = 0; i < THREADS; i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    assert_int_equal(atomic_load(&backoff.noted), THREADS * 1000);
    check_delay("a", SECOND, BACKOFF_MAX_NS);
}
