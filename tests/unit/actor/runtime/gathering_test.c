/* Tests of a worker's decision to pause so that messages accumulate (gathering.h). The senders are simulated. */
#include "support/check.h"

#include "actor/runtime/scheduler/gathering.h"

enum { MS = 1000000, TURN_NS = 1000 };

struct model {
    struct gathering gathering;
    uint64_t now_ns, handled;
};

/*
 * Simulates a sender that needs each_ns for a message, or gathered_ns while the worker pauses. gathered_ns is 0 for a
 * sender that waits for each reply. Returns the share of the time in which the worker has paused, in thousandths.
 */
static uint64_t play(struct model *m, uint64_t each_ns, uint64_t gathered_ns, uint64_t duration_ms)
{
    const uint64_t began_ns = m->now_ns;
    uint64_t paused_ns = 0;
    while (m->now_ns - began_ns < duration_ms * MS) {
        if (gathering_is_due(&m->gathering))
            m->gathering = gathering_next(m->gathering, m->now_ns, m->handled);
        const uint64_t pause_ns = m->gathering.pause_ns;
        assert_true(pause_ns <= GATHERING_LAST_NS);
        paused_ns += pause_ns;
        m->now_ns += pause_ns + each_ns;
        m->handled += 1 + (gathered_ns != 0 ? pause_ns / gathered_ns : 0);
    }
    return 1000 * paused_ns / (m->now_ns - began_ns);
}

TEST(a_worker_pauses_while_that_speeds_up_the_sender)
{
    struct model m = {.now_ns = MS};
    assert_true(play(&m, TURN_NS, TURN_NS / 4, 200) >= 950);
    assert_true(play(&m, TURN_NS, 0, 200) <= 10);
    (void)play(&m, TURN_NS, TURN_NS / 4, 100);
    assert_true(play(&m, TURN_NS, TURN_NS / 4, 200) >= 950);
}

TEST(a_sender_that_gains_nothing_is_rarely_delayed)
{
    struct model waits = {.now_ns = MS}, paced = {.now_ns = MS}, slow = {.now_ns = MS};
    assert_true(play(&waits, TURN_NS, 0, 500) <= 3);
    assert_true(play(&paced, TURN_NS, TURN_NS, 500) <= 30);
    assert_int_equal(play(&slow, UINT64_C(10) * TURN_NS, TURN_NS, 500), 0);
}
