/* Tests of the limit counters: counts, wake-ups, and the rate of log lines. */

#include "base/util/log/limits.h"
#include "base/util/log/log.h"
#include "support/check.h"

struct observed {
    int wakes, lines;
    char limit[32];
    int64_t times;
};

static void count_wake(void *context)
{
    ((struct observed *)context)->wakes++;
}

static void record_line(void *context, const mesh_log_event *event)
{
    struct observed *seen = context;
    assert_string_equal(event->message, "limit reached");
    seen->lines++;
    snprintf(seen->limit, sizeof seen->limit, "%.*s", (int)event->fields[0].bytes.len,
             (const char *)event->fields[0].bytes.data);
    seen->times = event->fields[1].number;
}

TEST(every_refusal_is_counted_and_logged_at_a_limited_rate)
{
    struct observed seen = {0};
    struct logger log;
    struct limits *limits = limits_create(count_wake, &seen);
    log_init(&log, MESH_LOG_INFO, record_line, &seen);
    for (int i = 0; i < 3; i++)
        assert_int_equal(limit_refuse(limits, LIMIT_MAILBOX, MESH_EBUSY), MESH_EBUSY);
    assert_int_equal(seen.wakes, 1);
    assert_int_equal(seen.lines, 0);

    limits_report(limits, &log, 1);
    assert_string_equal(seen.limit, "max_mailbox");
    assert_int_equal(seen.times, 3);
    assert_false(limits_are_unreported(limits));

    limit_reached(limits, LIMIT_MAILBOX);
    limit_reached(limits, LIMIT_MAILBOX);
    limit_reached(limits, LIMIT_CLASSES);
    limits_report(limits, &log, LIMITS_REPORT_NS);
    assert_int_equal(seen.lines, 2);
    assert_string_equal(seen.limit, "classes");
    assert_true(limits_are_unreported(limits));

    limits_report(limits, &log, LIMITS_REPORT_NS + 1);
    assert_int_equal(seen.lines, 3);
    assert_int_equal(seen.times, 2);
    assert_int_equal(limit_count(limits, LIMIT_MAILBOX), 5);
    assert_false(limits_are_unreported(limits));
    free(limits);
}
