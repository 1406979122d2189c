/* Tests of the timer wheel: edge cases, and random operations against a plain array. */

#include "base/containers/wheel.h"
#include "support/check.h"

static enum wheel_resolution resolution;

#define SLOT (UINT64_C(1) << resolution)
#define ROUND (SLOT * WHEEL_SLOTS)

static uint64_t next_random(uint64_t *state)
{
    uint64_t z = *state += UINT64_C(0x9E3779B97F4A7C15);
    z = (z ^ (z >> 30)) * UINT64_C(0xBF58476D1CE4E5B9);
    z = (z ^ (z >> 27)) * UINT64_C(0x94D049BB133111EB);
    return z ^ (z >> 31);
}

TEST(an_empty_wheel_has_no_timers)
{
    struct wheel w;
    wheel_init(&w, resolution, 12345);
    assert_null(wheel_pop(&w));
    assert_true(wheel_next_ns(&w) == UINT64_MAX);
    wheel_advance(&w, UINT64_MAX);
    assert_null(wheel_pop(&w));
    wheel_advance(&w, 0); /* an earlier time is ignored */
    assert_true(wheel_next_ns(&w) == UINT64_MAX);
}

TEST(a_timer_is_never_early_and_at_most_a_slot_late)
{
    const uint64_t deadlines[] = {1, SLOT - 1, SLOT, SLOT + 1, 5 * SLOT, ROUND - 1, ROUND, ROUND + 1, 7 * ROUND + 3};
    for (size_t i = 0; i < sizeof deadlines / sizeof *deadlines; i++) {
        struct wheel w;
        struct timer t = {.deadline_ns = 0};
        wheel_init(&w, resolution, 0);
        wheel_add(&w, &t, deadlines[i]);
        assert_true(timer_pending(&t));
        wheel_advance(&w, deadlines[i] - 1);
        assert_null(wheel_pop(&w));
        uint64_t next = wheel_next_ns(&w);
        assert_true(next >= deadlines[i] && next < deadlines[i] + SLOT);
        wheel_advance(&w, next - 1);
        assert_null(wheel_pop(&w));
        wheel_advance(&w, next);
        assert_true(wheel_next_ns(&w) == 0);
        assert_ptr_equal(wheel_pop(&w), &t);
        assert_false(timer_pending(&t));
        assert_null(wheel_pop(&w));
        assert_true(wheel_next_ns(&w) == UINT64_MAX);
    }
}

TEST(exact_advance_has_nanosecond_precision)
{
    const uint64_t deadlines[] = {1, 7, SLOT - 1, SLOT, SLOT + 1, ROUND - 1, ROUND + 5, 7 * ROUND + 3};
    enum { COUNT = sizeof deadlines / sizeof *deadlines };
    struct wheel w;
    struct timer timers[COUNT] = {{.deadline_ns = 0}}, other = {.deadline_ns = 0};
    wheel_init(&w, resolution, 0);
    for (size_t i = COUNT; i-- > 0;)
        wheel_add(&w, &timers[i], deadlines[i]);
    for (size_t i = 0; i < COUNT; i++) {
        wheel_add(&w, &other, deadlines[i] - 1);
        assert_true(wheel_remove(&w, &other)); /* the removed timer's deadline stays recorded in its slot */
        wheel_advance_exactly(&w, deadlines[i] - 1);
        assert_null(wheel_pop(&w));
        assert_true(wheel_first_ns(&w) == deadlines[i]);
        wheel_advance_exactly(&w, deadlines[i]);
        assert_true(wheel_first_ns(&w) == 0);
        assert_ptr_equal(wheel_pop(&w), &timers[i]);
        assert_null(wheel_pop(&w));
    }
    assert_true(wheel_first_ns(&w) == UINT64_MAX);
}

TEST(a_hurried_wheel_fires_within_the_slot_and_in_order)
{
    static struct wheel hurried;
    const uint64_t start_ns = UINT64_C(7) << resolution;
    struct timer earlier = {0}, at_once = {0}, later = {0};
    wheel_init(&hurried, resolution, start_ns);
    wheel_add(&hurried, &later, start_ns + 30);
    wheel_add(&hurried, &at_once, start_ns + 20);
    wheel_add(&hurried, &earlier, start_ns + 10);
    wheel_hurry(&hurried, start_ns + 20);
    wheel_advance(&hurried, start_ns + 5); /* the clock of the wheel's thread may lag */
    assert_null(wheel_pop(&hurried));
    assert_int_equal(wheel_next_ns(&hurried), 0);
    wheel_advance(&hurried, start_ns + 20);
    assert_ptr_equal(wheel_pop(&hurried), &earlier);
    assert_ptr_equal(wheel_pop(&hurried), &at_once);
    assert_null(wheel_pop(&hurried));
    assert_int_equal(wheel_next_ns(&hurried), UINT64_C(8) << resolution);

    wheel_hurry(&hurried, start_ns + 30);
    assert_true(wheel_remove(&hurried, &later));
    assert_int_equal(wheel_next_ns(&hurried), UINT64_MAX);
}

TEST(removing_is_idempotent)
{
    struct wheel w;
    struct timer a = {.deadline_ns = 0}, b = {.deadline_ns = 0};
    wheel_init(&w, resolution, 0);
    assert_false(wheel_remove(&w, &a));
    wheel_add(&w, &a, SLOT);
    wheel_add(&w, &b, SLOT);
    assert_true(wheel_remove(&w, &a));
    assert_false(wheel_remove(&w, &a));
    wheel_advance(&w, SLOT);
    assert_true(wheel_remove(&w, &b)); /* removes a timer that is due, but has not been popped */
    assert_false(wheel_remove(&w, &b));
    assert_null(wheel_pop(&w));
    assert_int_equal(w.count, 0);
    assert_true(wheel_next_ns(&w) == UINT64_MAX);
}

TEST(adding_again_moves_a_timer)
{
    struct wheel w;
    struct timer t = {.deadline_ns = 0};
    wheel_init(&w, resolution, 0);
    wheel_add(&w, &t, SLOT);
    wheel_add(&w, &t, 9 * SLOT);
    assert_int_equal(w.count, 1);
    wheel_advance(&w, 8 * SLOT);
    assert_null(wheel_pop(&w));
    wheel_advance(&w, 9 * SLOT);
    wheel_add(&w, &t, 10 * SLOT); /* sets the timer again while it is due */
    assert_null(wheel_pop(&w));
    wheel_advance(&w, 10 * SLOT);
    assert_ptr_equal(wheel_pop(&w), &t);
}

TEST(a_past_deadline_waits_for_the_next_tick)
{
    struct wheel w;
    struct timer t = {.deadline_ns = 0};
    wheel_init(&w, resolution, 100 * SLOT);
    unsigned fired = 0;
    wheel_add(&w, &t, 0);
    for (uint64_t now = 100 * SLOT; now <= 110 * SLOT; now += SLOT) {
        wheel_advance(&w, now);
        for (struct timer *due; (due = wheel_pop(&w)) != NULL; fired++)
            wheel_add(&w, due, 0); /* this loop would never end if the timer were due again at once */
    }
    assert_int_equal(fired, 10);
}

TEST(a_far_timer_does_not_wake_each_round)
{
    struct wheel w;
    struct timer t = {.deadline_ns = 0};
    wheel_init(&w, resolution, 0);
    wheel_add(&w, &t, 100 * ROUND);
    assert_true(wheel_next_ns(&w) == 100 * ROUND);
    wheel_add(&w, &t, UINT64_MAX); /* a deadline that never comes */
    assert_true(wheel_next_ns(&w) == UINT64_MAX);
    wheel_advance(&w, UINT64_MAX - SLOT);
    assert_null(wheel_pop(&w));
    assert_true(wheel_remove(&w, &t));
}

/*
 * A worker asks for the next deadline after each timer that it sets, so the answer must be cached, and not searched for
 * in a thousand slots. The test wipes the slots of a copy of the wheel, and still expects the right answer.
 */
TEST(the_next_deadline_is_cached)
{
    enum { COUNT = 100 };
    struct wheel w;
    struct timer t[COUNT] = {{.deadline_ns = 0}};
    wheel_init(&w, resolution, 0);
    for (uint64_t i = 0; i < COUNT; i++) { /* all deadlines lie beyond the wheel's current round */
        wheel_add(&w, &t[i], (COUNT - i) * 3 * ROUND);
        struct wheel wiped = w;
        memset(wiped.filled, 0, sizeof wiped.filled);
        memset(wiped.first, 0, sizeof wiped.first);
        memset(wiped.slots, 0, sizeof wiped.slots);
        wiped.due.next = wiped.due.prev = &wiped.due;
        assert_true(wheel_next_ns(&wiped) == (COUNT - i) * 3 * ROUND);
    }
}

TEST(timers_in_one_slot_expire_in_order)
{
    enum { COUNT = 5000 };
    struct wheel w;
    struct timer *t = calloc(COUNT, sizeof *t);
    assert_non_null(t);
    wheel_init(&w, resolution, 0);
    uint64_t seed = 7;
    for (int i = 0; i < COUNT; i++)
        wheel_add(&w, &t[i], 1 + next_random(&seed) % 2000); /* all deadlines are in one tick, and many are equal */
    wheel_advance(&w, SLOT);
    int count = 0;
    for (struct timer *due, *last = NULL; (due = wheel_pop(&w)) != NULL; last = due, count++)
        if (last != NULL)
            assert_true(last->deadline_ns < due->deadline_ns || (last->deadline_ns == due->deadline_ns && last < due));
    assert_int_equal(count, COUNT);
    free(t);
}

TEST(timers_are_added_and_removed_during_expiry)
{
    struct wheel w;
    struct timer t[4] = {{.deadline_ns = 0}};
    wheel_init(&w, resolution, 0);
    for (int i = 0; i < 3; i++)
        wheel_add(&w, &t[i], SLOT + (uint64_t)i);
    wheel_advance(&w, 2 * SLOT);
    assert_ptr_equal(wheel_pop(&w), &t[0]);
    assert_true(wheel_remove(&w, &t[1]));
    wheel_add(&w, &t[3], 3 * SLOT);
    wheel_add(&w, &t[0], 2 * SLOT);
    assert_ptr_equal(wheel_pop(&w), &t[2]);
    assert_null(wheel_pop(&w));
    wheel_advance(&w, 3 * SLOT);
    assert_ptr_equal(wheel_pop(&w), &t[0]);
    assert_ptr_equal(wheel_pop(&w), &t[3]);
    assert_null(wheel_pop(&w));
}

/* The model keeps for each timer whether it is pending, and the latest time at which the wheel must return it. */
enum { TIMERS = 300 };

struct model {
    struct wheel wheel;
    struct timer timers[TIMERS];
    bool pending[TIMERS];
    uint64_t latest_ns[TIMERS];
    uint64_t now_ns;
};

static uint64_t some_delay(uint64_t *seed)
{
    uint64_t r = next_random(seed);
    switch (r % 5) {
    case 0:
        return (r >> 8) % (3 * SLOT);
    case 1:
        return (r >> 8) % (ROUND * 3);
    case 2:
        return (r >> 8) % 20 * SLOT;
    case 3:
        return ROUND - SLOT + (r >> 8) % (2 * SLOT);
    default:
        return (r >> 8) % (200 * SLOT);
    }
}

static void model_add(struct model *m, size_t i, uint64_t *seed)
{
    uint64_t delay = some_delay(seed);
    uint64_t deadline = next_random(seed) % 8 == 0 ? m->now_ns - m->now_ns % (delay + 1) : m->now_ns + delay;
    wheel_add(&m->wheel, &m->timers[i], deadline);
    m->pending[i] = true;
    m->latest_ns[i] = (deadline > m->now_ns ? deadline : m->now_ns) + SLOT;
}

static void model_advance(struct model *m, uint64_t *seed)
{
    uint64_t next = wheel_next_ns(&m->wheel);
    if (next_random(seed) % 2 == 0 && next != UINT64_MAX && next > m->now_ns)
        m->now_ns = next;
    else
        m->now_ns += some_delay(seed);
    wheel_advance(&m->wheel, m->now_ns);
    uint64_t last = 0;
    for (struct timer *due; (due = wheel_pop(&m->wheel)) != NULL;) {
        size_t i = (size_t)(due - m->timers);
        assert_true(m->pending[i]);
        assert_true(due->deadline_ns <= m->now_ns);
        assert_true(due->deadline_ns >= last);
        assert_true(m->now_ns >= next); /* no timer is due before the time that wheel_next_ns has returned */
        last = due->deadline_ns;
        m->pending[i] = false;
    }
    for (size_t i = 0; i < TIMERS; i++) {
        assert_true(timer_pending(&m->timers[i]) == m->pending[i]);
        assert_true(!m->pending[i] || m->latest_ns[i] > m->now_ns);
    }
    assert_true(wheel_next_ns(&m->wheel) > m->now_ns);
}

TEST(random_use_agrees_with_a_plain_array)
{
    struct model *m = malloc(sizeof *m);
    assert_non_null(m);
    for (uint64_t round = 1; round <= 40; round++) {
        uint64_t seed = round;
        memset(m, 0, sizeof *m);
        m->now_ns = next_random(&seed) % (5 * ROUND);
        wheel_init(&m->wheel, resolution, m->now_ns);
        for (int step = 0; step < 1500; step++) {
            size_t i = next_random(&seed) % TIMERS;
            switch (next_random(&seed) % 4) {
            case 0:
                assert_true(wheel_remove(&m->wheel, &m->timers[i]) == m->pending[i]);
                m->pending[i] = false;
                break;
            case 1:
                model_advance(m, &seed);
                break;
            default:
                model_add(m, i, &seed);
                break;
            }
        }
        size_t pending = 0;
        for (size_t i = 0; i < TIMERS; i++)
            pending += m->pending[i];
        assert_int_equal(m->wheel.count, pending);
    }
    free(m);
}

int main(void)
{
    resolution = WHEEL_FINE;
    print_message("fine:\n");
    const int failed = cases_run(NULL, NULL);
    resolution = WHEEL_COARSE;
    print_message("coarse:\n");
    return failed + cases_run(NULL, NULL);
}
