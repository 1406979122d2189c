/* Tests of the log of refused requests: its rate limit, its size limit, and its handling of texts from clients. */

#include "gateway/http/refusal_log.h"
#include "support/check.h"
#include "support/limits.h"

static char last_line[512];

static void keep_line(void *count, const char *line)
{
    ++*(size_t *)count;
    snprintf(last_line, sizeof last_line, "%s", line);
}

static size_t lines_at(struct refusal_log *log, uint64_t minute)
{
    size_t count = 0;
    refusal_log_report(log, minute * REFUSAL_LOG_QUIET_MS, keep_line, &count);
    return count;
}

TEST(each_reason_gets_one_line_a_minute)
{
    static struct refusal_log log = {.lock = PTHREAD_MUTEX_INITIALIZER};
    refusal_log_note(&log, "socket", "A", "why", "a\n\x1b\xff");
    assert_int_equal(lines_at(&log, 0), 1);
    assert_string_equal(last_line, "refused a socket: A: why; the first: a???; times: 1");
    for (int i = 0; i < 1000; i++)
        refusal_log_note(&log, "socket", "A", "why", NULL);
    refusal_log_note(&log, "join", "A", "why", NULL);
    assert_int_equal(lines_at(&log, 0), 1);
    assert_string_equal(last_line, "refused a join: A: why; times: 1");
    assert_int_equal(lines_at(&log, 1), 1);
    assert_string_equal(last_line, "refused a socket: A: why; times: 1000");
    assert_int_equal(lines_at(&log, 2), 0);
}

TEST(a_full_table_counts_the_rest_and_recovers)
{
    static struct refusal_log log = {.lock = PTHREAD_MUTEX_INITIALIZER};
    char name[16];
    for (int i = 0; i < REFUSAL_LOG_REASONS + 3; i++) {
        snprintf(name, sizeof name, "%d", i);
        refusal_log_note(&log, "join", name, "why", NULL);
    }
    assert_int_equal(lines_at(&log, 0), REFUSAL_LOG_REASONS + 1);
    assert_string_equal(last_line, "refused a client for another reason; times: 3");
    assert_int_equal(lines_at(&log, 1), 0);
    refusal_log_note(&log, "join", "new", "why", NULL);
    assert_int_equal(lines_at(&log, 1), 1);
    assert_string_equal(last_line, "refused a join: new: why; times: 1");
    record_recovery("reasons of refusals in the log");
}
