/* Tests of the sampling of handlers and of the estimates made from it, on a logical clock. */
#include "support/check.h"

#include "actor/inspect/hot_ids.h"
#include "actor/runtime/actor.h"

#define SECOND_NS UINT64_C(1000000000)
#define MS_NS UINT64_C(1000000)

enum { HOT = 1 << 30, SLOW = HOT + 1 }; /* the ids of the hot and the slow process; all ids here are numbers */

static struct class class = {.id_at = sizeof(struct actor)};
static struct handler_sampler sampler;
static struct handler_sample samples[HANDLER_SAMPLES_MAX];
static struct hot_ids hot;
static uint64_t now_ns;

static int set_up(void **state)
{
    (void)state;
    now_ns = 1000 * SECOND_NS;
    memset(&sampler, 0, sizeof sampler);
    handler_sampler_init(&sampler, 1, now_ns);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    handler_sampler_fini(&sampler);
    return 0;
}

FIXTURE(set_up, tear_down)

/* Records a handler as a worker does. The handler took took_ns, and ends after_ns after the previous one. */
static void handle(uint32_t id, uint64_t took_ns, uint64_t after_ns)
{
    static struct {
        struct actor actor;
        uint32_t id;
    } process = {.actor = {.class = &class, .id_len = sizeof id}};
    process.id = process.actor.entry.check = id;
    now_ns += after_ns;
    if (now_ns >= sampler.period_end_ns)
        handler_sampler_begin_period(&sampler, now_ns);
    handler_sampler_note(&sampler, &process.actor, 1, took_ns, now_ns);
}

static size_t estimate(void)
{
    const size_t count = handler_sampler_read(&sampler, now_ns, samples);
    hot_ids_rank(samples, count, &hot);
    return count;
}

static uint32_t id_at(const struct hot_id_list *list, size_t i)
{
    uint32_t id;
    assert_true(i < list->count);
    memcpy(&id, list->at[i].newest.id, sizeof id);
    return id;
}

TEST(a_light_load_is_counted_exactly)
{
    for (uint32_t i = 0; i < 90; i++)
        handle(i % 3 == 0 ? SLOW : HOT, i % 3 == 0 ? 1000 + 2000 * (i % 2) : 100, 50 * MS_NS);
    estimate();
    assert_int_equal(hot.messages, 90);
    assert_int_equal(hot.most_called.count, 2);
    assert_int_equal(id_at(&hot.most_called, 0), HOT);
    assert_int_equal(hot.most_called.at[0].messages, 60);
    assert_int_equal(id_at(&hot.slowest, 0), SLOW);
    assert_int_equal(hot.slowest.at[0].mean_ns, 2000);
    assert_int_equal(hot.slowest.at[0].max_ns, 3000);
}

/* The load is 200,000 messages a second, of which the hot id gets 2 %. Every other id gets at most one message. */
TEST(a_hot_id_stands_alone_among_a_million_and_leaves_with_its_load)
{
    for (uint32_t i = 0; i < 1400000; i++)
        handle(i % 50 == 0 ? HOT : i, 100, 5000);
    assert_in_range(estimate(), 4 * HANDLER_SAMPLES_BUDGET, 6 * HANDLER_SAMPLES_BUDGET);
    assert_in_range(hot.messages, 950000, 1050000);
    assert_int_equal(hot.most_called.count, 1);
    assert_int_equal(id_at(&hot.most_called, 0), HOT);
    assert_in_range(hot.most_called.at[0].messages, 12000, 28000);
    assert_int_equal(hot.most_called.at[0].mean_ns, 100);

    for (uint32_t i = 0; i < 500; i++)
        handle(7, 100, 10 * MS_NS);
    estimate();
    assert_int_equal(hot.most_called.count, 1);
    assert_int_equal(id_at(&hot.most_called, 0), 7);
    now_ns += HANDLER_SAMPLES_WINDOW_NS;
    assert_int_equal(estimate(), 0);
    assert_int_equal(hot.most_called.count + hot.slowest.count, 0);
}

/*
 * With a fixed distance between samples, some ids would never be sampled if their number shared a factor with that
 * distance.
 */
TEST(ids_that_take_turns_get_equal_shares)
{
    for (uint32_t ids = 2; ids <= 8; ids++) {
        for (uint32_t i = 0; i < 7 * 12288; i++) /* the rate is 24 times the sampling budget */
            handle(i % ids, 100, SECOND_NS / 12288);
        estimate();
        assert_int_equal(hot.most_called.count, ids);
        for (size_t i = 0; i < ids; i++)
            assert_in_range(hot.most_called.at[i].messages * ids, 61440 * 8 / 10, 61440 * 12 / 10);
    }
}

/* The handlers of the other ids together wait 25,000 times as long as those of the slow id. */
TEST(slow_and_hot_ids_show_among_many_that_wait)
{
    for (uint32_t i = 0; i < 600000; i++) {
        if (i % 100000 == 50000)
            handle(SLOW, 200 * MS_NS, 10000);
        else
            handle(i % 20 == 1 ? HOT : i, i % 20 == 1 ? 100 : 50 * MS_NS, 10000);
    }
    estimate();
    assert_int_equal(id_at(&hot.most_called, 0), HOT);
    assert_int_equal(id_at(&hot.slowest, 0), SLOW);
    assert_int_equal(hot.slowest.at[0].messages, 5);
    assert_int_equal(hot.slowest.at[0].mean_ns, 200 * MS_NS);
}

TEST(a_pause_of_the_thread_makes_no_id_slow)
{
    for (uint32_t i = 0; i < 100000; i++)
        handle(i % 2 == 0 ? HOT : i, i % 20001 == 0 ? 20 * MS_NS : 100, 10000);
    handle(SLOW, 100 * MS_NS, 0);
    estimate();
    assert_int_equal(hot.slowest.count, 2);
    assert_int_equal(id_at(&hot.slowest, 0), SLOW);
    assert_int_equal(id_at(&hot.slowest, 1), HOT);
    assert_true(hot.slowest.at[1].mean_ns < 2000 && hot.slowest.at[1].max_ns == 20 * MS_NS);
}

TEST(a_burst_after_a_pause_takes_few_samples)
{
    for (uint32_t i = 0; i < 300000; i++)
        handle(HOT, 100, 1000);
    assert_true(estimate() < HANDLER_SAMPLES_BUDGET);
    assert_in_range(hot.most_called.at[0].messages, 240000, 360000);
}

/* Every other second has a burst of handlers of all durations, which exceeds the sampling budget. */
TEST(a_full_ring_still_gives_the_rate)
{
    for (uint32_t burst = 0; burst < 4; burst++) {
        for (uint32_t i = 0; i < 10000; i++)
            handle(i % 97, (uint64_t)64 << i % 25, 100000);
        handle(0, 1, SECOND_NS / 2);
        handle(0, 1, SECOND_NS / 2);
    }
    assert_int_equal(estimate(), HANDLER_SAMPLES_MAX);
    assert_int_equal(sampler.capacity, HANDLER_SAMPLES_MAX);
    assert_in_range(hot.messages, 18000, 32000);
    assert_int_equal(hot.most_called.count, HOT_IDS_MAX);
    for (size_t i = 1; i < HOT_IDS_MAX; i++)
        assert_true(hot.most_called.at[i - 1].messages >= hot.most_called.at[i].messages);
}
