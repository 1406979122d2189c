/* Tests of the decision to steal short handlers, on a model of a node, and of the set of sleeping workers. */
#include "support/check.h"

#include "actor/runtime/scheduler/sleepers.h"
#include "actor/runtime/scheduler/steal_trial.h"

enum { MS = 1000000, ALONE_EACH_US = 10 };

struct model {
    struct steal_trial trial;
    struct steal_reading now;
};

/*
 * Simulates a load under which a node runs helped_each_us handlers per microsecond if a second worker helps. Returns
 * the percentage of the time in which it has helped.
 */
static uint64_t play(struct model *m, uint64_t helped_each_us, uint64_t duration_ms)
{
    const uint64_t began_ns = m->now.at_ns;
    uint64_t helped_ns = 0;
    while (m->now.at_ns - began_ns < duration_ms * MS) {
        m->trial = steal_trial_next(m->trial, m->now);
        const uint64_t took_ns = m->trial.until_ns - m->now.at_ns;
        const uint64_t handled = took_ns / 1000 * (m->trial.helps ? helped_each_us : ALONE_EACH_US);
        helped_ns += m->trial.helps ? took_ns : 0;
        m->now.at_ns += took_ns;
        m->now.by_node += handled;
        m->now.by_self += m->trial.helps ? handled / 2 : 0;
    }
    return 100 * helped_ns / (m->now.at_ns - began_ns);
}

TEST(a_worker_helps_while_that_makes_the_node_faster)
{
    struct model m = {.now.at_ns = 1};
    assert_true(play(&m, 13, 200) >= 95);
    (void)play(&m, 6, 100);
    assert_true(play(&m, 6, 1000) <= 1);
    assert_true(play(&m, ALONE_EACH_US, 1000) <= 1);
    (void)play(&m, 19, 100);
    assert_true(play(&m, 19, 200) >= 95);
}

TEST(after_a_pause_a_worker_helps_at_once_unless_that_has_failed)
{
    for (uint64_t rate = 5; rate <= 20; rate += 15) {
        struct model m = {.now.at_ns = 1};
        (void)play(&m, rate, 20);
        const int level = m.trial.level;
        m.now.at_ns += UINT64_C(1000) * MS;
        m.trial = steal_trial_next(steal_trial_interrupt(m.trial), m.now);
        assert_int_equal(m.trial.helps, rate > ALONE_EACH_US);
        assert_int_equal(m.trial.level, level);
    }
}

TEST(sleepers_are_found_by_their_state)
{
    struct sleepers set = {0};
    enum sleepers_state states[SLEEPERS_MAX] = {SLEEPERS_AWAKE};
    for (uint32_t step = 0; step < 3 * SLEEPERS_MAX; step++) {
        const uint32_t worker = step * 37 % SLEEPERS_MAX, from = step * 11 % SLEEPERS_MAX,
                       end = SLEEPERS_MAX - step % 70;
        states[worker] = step >= 2 * SLEEPERS_MAX ? SLEEPERS_AWAKE : step % 19 == 0 ? SLEEPERS_DEEP : SLEEPERS_ASLEEP;
        sleepers_remove(&set, worker);
        if (states[worker] != SLEEPERS_AWAKE)
            sleepers_add(&set, worker, states[worker] == SLEEPERS_DEEP);
        for (enum sleepers_state wanted = SLEEPERS_AWAKE; wanted <= SLEEPERS_DEEP; wanted++) {
            uint32_t first = from;
            while (first < end && states[first] != wanted &&
                   !(wanted == SLEEPERS_ASLEEP && states[first] == SLEEPERS_DEEP))
                first++;
            assert_int_equal(sleepers_find(&set, wanted, from, end), first < end ? first : end);
        }
    }
}
