/* Tests of a thread's decision to spin before it sleeps, on simulated sequences of waits. */
#include "support/check.h"

#include "actor/runtime/scheduler/spin_backoff.h"

enum { SPIN_US = 50, SOON_US = 10, WAKE_US = 10, SLOW_WAKE_US = 100, WAITS = 10000 };

struct thread {
    struct spin_backoff backoff;
    unsigned hits, misses, sleeps;
};

/* Simulates the wait for an event that comes after gap_us. A thread that sleeps sees the event wake_us later. */
static void wait_for(struct thread *t, uint64_t gap_us, uint64_t wake_us)
{
    const bool spins = t->backoff.skips == 0, finds = spins && gap_us <= SPIN_US;
    t->hits += finds;
    t->misses += spins && !finds;
    t->sleeps += !finds;
    t->backoff = spins ? spin_backoff_after_spin(t->backoff, finds)
                       : spin_backoff_after_skip(t->backoff, (gap_us + wake_us) * 1000, SPIN_US);
}

/* Simulates WAITS rounds, each of which has `soon` quick events in a row and then a gap of gap_us. */
static struct thread play(unsigned soon, uint64_t gap_us)
{
    struct thread t = {0};
    for (unsigned round = 0; round < WAITS; round++) {
        for (unsigned i = 0; i < soon; i++)
            wait_for(&t, SOON_US, WAKE_US);
        wait_for(&t, gap_us, WAKE_US);
    }
    return t;
}

TEST(evenly_spaced_events_cause_few_spins)
{
    assert_in_range(play(0, 100).misses, 1, WAITS / 60);
    assert_in_range(play(0, 5000).misses, 1, 3);
}

/* A request often wakes a worker more than once. */
TEST(a_quick_event_within_each_request_does_not_keep_it_spinning)
{
    for (unsigned soon = 1; soon <= 3; soon++)
        assert_in_range(play(soon, 100).misses, 1, WAITS / 10);
}

TEST(pauses_between_runs_of_events_cost_no_spin)
{
    assert_int_equal(play(4, 100).hits, 4 * WAITS);
    assert_int_equal(play(20, 1000000).hits, 20 * WAITS);
}

TEST(back_to_back_events_bring_the_spin_back)
{
    const uint64_t gaps_us[] = {100, 5000};
    for (size_t i = 0; i < sizeof gaps_us / sizeof *gaps_us; i++) {
        struct thread quick = {.backoff = play(0, gaps_us[i]).backoff}, slow = quick;
        for (unsigned n = 0; n < WAITS; n++) {
            wait_for(&quick, SOON_US, WAKE_US);
            wait_for(&slow, SOON_US, SLOW_WAKE_US);
        }
        assert_in_range(quick.sleeps, 1, 5);
        assert_in_range(slow.sleeps, 1, 63);
        assert_int_equal(quick.backoff.debt + slow.backoff.debt, 0);
    }
}
