/* The retry rule for saved messages (src/actor/durable/delivery/attempts.c), played against handlers that fail, nodes
 * that die and clocks that step. */
#include "support/check.h"

#include "actor/durable/delivery/attempts.h"
#include "support/random.h"

enum { SUSPECT_MS = 30000, MESSAGES = 40, STEPS_MAX = 100000 };

#define START_MS UINT64_C(1800000000000)

static const struct attempts_policy reminder_policy = {ATTEMPTS_REMINDER_MAX, ATTEMPTS_REMINDER_DELAY_MS, SUSPECT_MS,
                                                       0};

static struct attempts_situation quiet_at(uint64_t now_ms)
{
    return (struct attempts_situation){.now_ms = now_ms, .since_unclean_ms = UINT64_MAX};
}

/* Failed starts, requested retries and quarantines are mixed in, and must not use up an attempt. */
static void play_failing_handler(uint64_t seed)
{
    const struct attempts_policy policy = {1 + (uint32_t)random_below(&seed, 40),
                                           1 + (uint32_t)random_below(&seed, 5000), SUSPECT_MS, 0};
    struct attempts a = {0};
    uint64_t now_ms = START_MS, earliest_ms = 0, expected_ms = policy.delay_ms;
    uint32_t failures = 0;
    for (int step = 0; step < STEPS_MAX; step++) {
        struct attempts_situation s = quiet_at(now_ms);
        s.blocked_ms = random_below(&seed, 8) == 0 ? 1 + random_below(&seed, 1000) : 0;
        const struct attempts_decision d = attempts_decide(&a, &policy, &s);
        assert_false(d.changed);
        assert_int_equal(d.verdict == ATTEMPTS_GIVE_UP, failures == policy.max);
        if (d.verdict == ATTEMPTS_GIVE_UP)
            return;
        assert_int_equal(d.verdict, now_ms < earliest_ms || s.blocked_ms > 0 ? ATTEMPTS_WAIT : ATTEMPTS_RUN);
        if (d.verdict == ATTEMPTS_WAIT) {
            now_ms += random_below(&seed, 2) == 0 ? d.wait_ms : random_below(&seed, d.wait_ms);
            continue;
        }
        assert_int_equal(attempts_next_number(&a), failures + 1);
        const size_t outcome = random_below(&seed, 4);
        if (outcome == 0) {
            attempts_on_failed_start(&a, &policy, now_ms);
            assert_in_range(a.delay_ms, policy.delay_ms, ATTEMPTS_START_DELAY_MAX_MS);
            earliest_ms = now_ms + a.delay_ms;
        } else if (outcome == 1) {
            const uint32_t delay_ms = (uint32_t)random_below(&seed, 100000);
            attempts_on_retry_request(&a, delay_ms, now_ms);
            earliest_ms = now_ms + delay_ms;
        } else {
            attempts_on_failure(&a, &policy, now_ms);
            failures++;
            earliest_ms = now_ms + expected_ms;
            expected_ms = 2 * expected_ms < ATTEMPTS_DELAY_MAX_MS ? 2 * expected_ms : ATTEMPTS_DELAY_MAX_MS;
        }
    }
    fail_msg("the message was never given up");
}

TEST(only_failed_handlers_count_and_the_delay_doubles)
{
    for (uint64_t seed = 0; seed < 10 * random_seeds(100); seed++)
        play_failing_handler(seed);
}

TEST(a_clock_step_at_most_doubles_a_delay)
{
    for (uint64_t round = 0, seed = 1; round < 100 * random_seeds(100); round++) {
        struct attempts a = {0};
        const uint32_t delay_ms = (uint32_t)random_below(&seed, 10000);
        attempts_on_retry_request(&a, delay_ms, START_MS);
        const uint64_t now_ms = START_MS - 50000 + random_below(&seed, 100000);
        const uint64_t remaining_ms = attempts_remaining_ms(&a, now_ms);
        assert_true(remaining_ms <= 2 * (uint64_t)delay_ms);
        assert_int_equal(attempts_remaining_ms(&a, now_ms + remaining_ms), 0);
    }
}

/* A node with a backlog, of which message 0 may be poison. A handler's step is in progress for a few milliseconds. */
struct backlog {
    struct attempts history[MESSAGES];
    uint64_t ends_ms[MESSAGES]; /* per message, when its running step ends, or 0 if none is running */
    uint64_t wakes_ms[MESSAGES];
    bool finished[MESSAGES], given_up[MESSAGES];
    uint64_t seed, now_ms, unclean_ms, blocked_until_ms;
    uint32_t blamed, deaths;
    uint64_t death_ms[8];
    bool has_poison, reports;
};

static void backlog_kill(struct backlog *b)
{
    b->unclean_ms = b->now_ms;
    for (int i = 0; i < MESSAGES; i++)
        b->ends_ms[i] = b->wakes_ms[i] = 0;
}

static void backlog_die_of_poison(struct backlog *b)
{
    assert_in_range(b->deaths, 0, 7);
    b->death_ms[b->deaths++] = b->now_ms;
    if (b->reports)
        b->blocked_until_ms = b->now_ms + ((uint64_t)SUSPECT_MS << b->blamed++);
    backlog_kill(b);
}

static void backlog_deliver(struct backlog *b, int i)
{
    struct attempts_situation s = {.now_ms = b->now_ms,
                                   .since_unclean_ms = b->unclean_ms != 0 ? b->now_ms - b->unclean_ms : UINT64_MAX,
                                   .blamed = i == 0 ? b->blamed : 0,
                                   .random = (uint32_t)random_next(&b->seed)};
    s.blocked_ms = i == 0 && b->now_ms < b->blocked_until_ms ? b->blocked_until_ms - b->now_ms : 0;
    for (int other = 0; other < MESSAGES; other++)
        s.suspect_running |= b->ends_ms[other] != 0 && b->history[other].signals > 0;
    struct attempts history = b->history[i];
    const struct attempts_decision d = attempts_decide(&history, &reminder_policy, &s);
    if (d.changed)
        b->history[i] = history;
    if (d.verdict == ATTEMPTS_GIVE_UP)
        b->finished[i] = b->given_up[i] = true;
    else if (d.verdict == ATTEMPTS_WAIT)
        b->wakes_ms[i] = b->now_ms + d.wait_ms;
    else
        b->ends_ms[i] = b->now_ms + 1 + random_below(&b->seed, 10);
}

/* Runs the events before until_ms, or all of them. */
static void backlog_run(struct backlog *b, uint64_t until_ms)
{
    for (int step = 0; step < STEPS_MAX; step++) {
        int next = -1;
        uint64_t next_ms = until_ms;
        for (int i = 0; i < MESSAGES; i++) {
            const uint64_t at_ms = b->ends_ms[i] != 0 ? b->ends_ms[i] : b->wakes_ms[i];
            if (!b->finished[i] && at_ms < next_ms)
                next = i, next_ms = at_ms;
        }
        if (next < 0)
            return;
        b->now_ms = next_ms > b->now_ms ? next_ms : b->now_ms;
        if (b->ends_ms[next] == 0)
            backlog_deliver(b, next);
        else if (next == 0 && b->has_poison)
            backlog_die_of_poison(b);
        else
            b->finished[next] = true, b->ends_ms[next] = 0;
    }
    fail_msg("the backlog does not end");
}

static void backlog_expect_innocents_handled(const struct backlog *b)
{
    for (int i = b->has_poison; i < MESSAGES; i++)
        assert_true(b->finished[i] && !b->given_up[i]);
}

TEST(poison_ends_two_nodes_or_three_without_reports)
{
    for (uint64_t seed = 0; seed < random_seeds(100); seed++) {
        struct backlog b = {.seed = seed, .now_ms = START_MS, .has_poison = true, .reports = seed % 2 == 0};
        backlog_run(&b, UINT64_MAX);
        assert_true(b.given_up[0]);
        assert_int_equal(b.deaths, b.reports ? 2 : 3);
        assert_true(b.death_ms[b.deaths - 1] - b.death_ms[b.deaths - 2] >= SUSPECT_MS);
        backlog_expect_innocents_handled(&b);
    }
}

TEST(a_series_of_kills_gives_up_no_message)
{
    for (uint64_t seed = 0; seed < random_seeds(20); seed++) {
        struct backlog b = {.seed = seed, .now_ms = START_MS, .unclean_ms = START_MS};
        for (int kill = 0; kill < 200; kill++) {
            const uint64_t at_ms = b.now_ms + 1 + random_below(&b.seed, kill == 0 ? 5 : 2000);
            backlog_run(&b, at_ms);
            b.now_ms = at_ms;
            backlog_kill(&b);
        }
        backlog_run(&b, UINT64_MAX);
        backlog_expect_innocents_handled(&b);
    }
}

TEST(notes_are_written_only_after_an_unclean_end)
{
    struct attempts a = {0};
    struct attempts_situation s = quiet_at(START_MS);
    s.since_unclean_ms = (uint64_t)ATTEMPTS_MARKER_PERIODS * SUSPECT_MS;
    assert_int_equal(attempts_decide(&a, &reminder_policy, &s).verdict, ATTEMPTS_RUN);
    s.since_unclean_ms--;
    assert_int_equal(attempts_decide(&a, &reminder_policy, &s).verdict, ATTEMPTS_RUN_MARKED);
    s.blamed = 1; /* This reports the same death that the marker shows, so it must count only once. */
    (void)attempts_decide(&a, &reminder_policy, &s);
    assert_int_equal(a.signals, 1);
}

TEST(a_note_counts_after_unanswered_probes_however_long_they_take)
{
    const struct attempts_policy policy = {1, 1, SUSPECT_MS, SUSPECT_MS / ATTEMPTS_PROBES};
    struct attempts a = {0};
    struct attempts_situation s = {.now_ms = START_MS};
    assert_int_equal(attempts_decide(&a, &policy, &s).verdict, ATTEMPTS_RUN_MARKED);
    const struct attempts marked = a;
    for (int i = 0; i < 2 * ATTEMPTS_PROBES; i++) {
        if (i == ATTEMPTS_PROBES)
            assert_true(attempts_answer(&a, &marked));
        assert_false(attempts_decide(&a, &policy, &s).changed);
        s.now_ms += ATTEMPTS_DELAY_MAX_MS;
        assert_int_equal(attempts_decide(&a, &policy, &s).verdict, ATTEMPTS_PROBE);
    }
    s.now_ms += policy.probe_ms;
    assert_int_equal(attempts_decide(&a, &policy, &s).verdict, ATTEMPTS_WAIT);
    assert_int_equal(a.signals, 1);
    assert_true(attempts_withdraw(&a, &marked));
    assert_false(attempts_withdraw(&a, &marked));
    assert_int_equal(a.signals, 0);
}
