/* Tests of the heuristic that delays reads on a busy link. */
#include "net/distribution/read_delay.h"

#include <stdatomic.h>

#include "support/check.h"

enum { MANY = 4 * READ_DELAY_MIN_MESSAGES };

/* Simulates one millisecond with these numbers of messages and slow replies. Returns whether reads pause. */
static bool look(struct read_delay *p, uint32_t messages, uint32_t waited)
{
    p->messages += messages;
    atomic_fetch_add(&p->slow_replies, waited);
    return read_delay_should_pause(p, p->checked_ms + 1);
}

TEST(pauses_only_if_most_replies_are_slow)
{
    struct read_delay p = {.messages = 0};
    assert_false(look(&p, 0, 0));
    assert_true(look(&p, MANY, MANY));
    assert_true(look(&p, MANY, MANY * 3 / 4));
    assert_false(look(&p, MANY, MANY * 3 / 4 - 1));
    assert_false(look(&p, READ_DELAY_MIN_MESSAGES - 1, READ_DELAY_MIN_MESSAGES - 1)); /* There are too few messages. */
    assert_true(look(&p, READ_DELAY_MIN_MESSAGES, READ_DELAY_MIN_MESSAGES));
    assert_false(look(&p, 0, 0));
}

/* Messages that arrive while a decision holds count towards the next decision. */
TEST(the_decision_lasts_one_millisecond)
{
    struct read_delay p = {.messages = 0};
    assert_true(look(&p, MANY, MANY));
    p.messages += MANY;
    assert_true(read_delay_should_pause(&p, p.checked_ms));
    assert_false(look(&p, 0, 0));
    assert_false(read_delay_should_pause(&p, p.checked_ms));
}

/* ---- Sampled replies ---- */

static mesh_term alias(mesh_buf *buf, uint32_t number)
{
    const mesh_ref ref = {.node = "b@host", .creation = 7, .count = 5, .words = {number, 2, 3, 4, 5}};
    mesh_buf_init(buf);
    assert_int_equal(mesh_put_ref(buf, &ref), MESH_OK);
    return mesh_buf_term(buf);
}

/* Simulates a reply that reaches its caller after ns, and returns the next decision. */
static bool answer(struct read_delay *p, uint32_t number, uint64_t ns)
{
    mesh_buf buf;
    const mesh_term ref = alias(&buf, number);
    read_delay_note_reply(p, ref);
    p->replied_ns -= ns;
    read_delay_note_demonitor(p, ref);
    mesh_buf_fini(&buf);
    return look(p, MANY, 0);
}

TEST(pauses_if_remote_callers_are_slow)
{
    struct read_delay p = {.messages = 0};
    const uint64_t late_ns = READ_DELAY_SLOW_NS + READ_DELAY_MS * UINT64_C(1000000);
    assert_false(answer(&p, 1, 0));
    assert_true(answer(&p, 2, late_ns));
    assert_true(look(&p, MANY, 0));
    assert_false(look(&p, READ_DELAY_MIN_MESSAGES - 1, 0));
    assert_false(answer(&p, 3, 0));
}

/* A sample ends with its caller's demonitor, or expires if none arrives. */
TEST(one_reply_is_sampled_at_a_time)
{
    struct read_delay p = {.messages = 0};
    mesh_buf bufs[2];
    const mesh_term first = alias(&bufs[0], 1), second = alias(&bufs[1], 2);
    assert_true(answer(&p, 3, UINT64_C(1000000000)));
    read_delay_note_reply(&p, first);
    read_delay_note_reply(&p, second);
    p.replied_ns = 0;
    read_delay_note_demonitor(&p, second);
    for (int ms = 1; ms < READ_DELAY_SAMPLE_TIMEOUT_MS; ms++)
        assert_true(look(&p, MANY, 0));
    assert_false(look(&p, MANY, 0));
    read_delay_note_demonitor(&p, first); /* This demonitor is too late to count. */
    assert_false(look(&p, MANY, 0));
    read_delay_note_reply(&p, second);
    p.replied_ns = 0;
    read_delay_note_demonitor(&p, second);
    assert_true(look(&p, MANY, 0));
    mesh_buf_fini(&bufs[0]);
    mesh_buf_fini(&bufs[1]);
}
