/* Cron expressions, their times, and the files of time zones. tests/system/node/cron_times_test.py has the real zones.
 */
#include "support/check.h"

#include <time.h>
#include <unistd.h>

#include <mesh_test.h>

#include "base/calendar/cron.h"
#include "base/calendar/zones.h"
#include "support/record.h"
#include "support/zone_file.h"

#define FORMAT "%Y-%m-%d %H:%M"

static uint64_t ms_of(const char *utc)
{
    struct tm tm = {0};
    assert_non_null(strptime(utc, FORMAT, &tm));
    return (uint64_t)timegm(&tm) * 1000;
}

/*
 * Checks successive firings of a cron expression. `times` lists them in UTC, separated by ", ". Each must be the next
 * firing after the previous one.
 */
static void expect_times(const char *expression, const char *zone, const char *times)
{
    for (const char *next; (next = strchr(times, ',')) != NULL; times = next + 2) {
        uint64_t at_ms = 0;
        mesh_reason why;
        if (mesh_cron_next(expression, zone, ms_of(times), &at_ms, &why) != MESH_OK)
            fail_msg("%s: %s", expression, why.text);
        if (at_ms != ms_of(next + 2))
            fail_msg("%s after %s: %llu", expression, times, (unsigned long long)at_ms);
    }
}

static void expect_refusal(const char *expression, const char *zone, int error, const char *reason)
{
    uint64_t at_ms = 7;
    mesh_reason why;
    assert_error(mesh_cron_next(expression, zone, 0, &at_ms, &why), error);
    assert_int_equal(at_ms, 7);
    if (strstr(why.text, reason) == NULL)
        fail_msg("%s: %s", expression, why.text);
}

FIXTURE(folder_make, folder_remove)

TEST_WITH(fields_have_lists_ranges_steps_and_names, NULL, NULL)
{
    expect_times("5,50/5 1-5/4 * * *", "UTC", "2026-01-01 01:05, 2026-01-01 01:50, 2026-01-01 01:55, 2026-01-01 05:05");
    expect_times(" 0\t0 1 Feb,OCTOBER *\r\n", "UTC", "2026-01-01 00:00, 2026-02-01 00:00, 2026-10-01 00:00");
    expect_times("0 0 * * 7", "UTC", "2026-01-01 00:00, 2026-01-04 00:00, 2026-01-11 00:00");
    expect_times("0 0 * * sat-sun", "UTC", "2026-01-01 00:00, 2026-01-03 00:00, 2026-01-04 00:00, 2026-01-10 00:00");
    expect_times("0 0 * * 3/2", "UTC", "2026-01-01 00:00, 2026-01-02 00:00, 2026-01-07 00:00");
    expect_times("0 0 31 * *", "UTC", "2026-01-31 00:00, 2026-03-31 00:00");
    expect_times("0 0 29 2 *", "UTC", "2096-02-29 00:00, 2104-02-29 00:00");
    expect_times("@weekly", "UTC", "1970-01-01 00:00, 1970-01-04 00:00");
    expect_times("@YEARLY\n", "UTC", "2026-01-01 00:00, 2027-01-01 00:00");
}

TEST_WITH(a_date_needs_either_day_field_unless_one_begins_with_a_star, NULL, NULL)
{
    expect_times("0 0 3 * mon", "UTC", "2026-01-01 00:00, 2026-01-03 00:00, 2026-01-05 00:00");
    expect_times("0 0 30 2 mon", "UTC", "2026-01-01 00:00, 2026-02-02 00:00");
    expect_times("0 0 */2 * mon", "UTC", "2026-01-05 00:00, 2026-01-19 00:00");
    expect_times("0 0 29 2 */7", "UTC", "2088-02-29 00:00, 2128-02-29 00:00");
}

TEST_WITH(a_bad_expression_names_its_field, NULL, NULL)
{
    static const char *const bad[][2] = {{"", "minute: missing"},
                                         {"* * * *", "day of week: missing"},
                                         {"0 0 9 * * *", "only five fields"},
                                         {"60 * * * *", "minute: "},
                                         {"*/0 * * * *", "step from 1 to 60"},
                                         {"*/90 * * * *", "minute: expected a step"},
                                         {"1, 2 * * *", "minute: "},
                                         {"-1 * * * *", "minute: "},
                                         {"99999999999 * * * *", "minute: "},
                                         {"* 24 * * *", "hour: "},
                                         {"* 22-2 * * *", "hour: the range 22-2"},
                                         {"* * 0 * *", "day of month: "},
                                         {"* * L * *", "day of month: "},
                                         {"* * 30,31 2 *", "day of month: none"},
                                         {"* * * janu *", "month: "},
                                         {"* * * * 8", "day of week: "},
                                         {"* * * * 1#2", "day of week: "},
                                         {"* * * * 1-", "day of week: "},
                                         {"@reboot", "@daily"},
                                         {"@daily 5", "@daily"}};
    char text[CRON_TEXT_MAX + 2] = "";
    uint64_t at_ms;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        expect_refusal(bad[i][0], "UTC", MESH_EBADCRON, bad[i][1]);
    expect_refusal(memset(text, ' ', sizeof text - 1), "UTC", MESH_EBADCRON, "at most 1024 bytes");
    expect_refusal(NULL, "UTC", MESH_EINVAL, "NULL");
    assert_int_equal(mesh_cron_next("@daily", "UTC", UINT64_MAX, &at_ms, NULL), MESH_EINVAL);
    assert_int_equal(mesh_cron_next("@daily", "UTC", ms_of("9999-12-31 00:00"), &at_ms, NULL), MESH_EBADCRON);
}

TEST(clock_changes_run_a_fixed_time_once)
{
    zone_file_write("Z", ZONE_CENTRAL_EUROPE);
    expect_times("15,30 2 * * *", "Z", "2026-03-28 01:30, 2026-03-29 01:00, 2026-03-30 00:15");
    expect_times("30 2 * * *", "Z", "2026-10-24 00:30, 2026-10-25 00:30, 2026-10-26 01:30");
    expect_times("30 2 * * *", "Z", "2026-10-25 01:10, 2026-10-26 01:30");
    expect_times("30 * * * *", "Z", "2026-03-29 00:30, 2026-03-29 01:30");
    expect_times("30 * * * *", "Z", "2026-10-24 23:30, 2026-10-25 00:30, 2026-10-25 01:30, 2026-10-25 02:30");
}

TEST(every_form_of_a_rule_is_read)
{
    zone_file_write("Fixed", "<+0545>-5:45");
    expect_times("@daily", "Fixed", "2026-01-01 00:00, 2026-01-01 18:15");
    zone_file_write("Summer", "EST5EDT,0/0,J365/25");
    expect_times("0 0 * * *", "Summer", "2027-12-31 04:00, 2028-01-01 04:00, 2028-01-02 04:00");
    zone_file_write("Julian", "AAA0BBB-2,J60,J300");
    expect_times("0 12 * * *", "Julian", "2028-02-28 12:00, 2028-02-29 12:00, 2028-03-01 10:00");
    zone_file_write("Days", "AAA0BBB,59/-1:30:15,300");
    expect_times("0 12 * * *", "Days", "2028-02-27 12:00, 2028-02-28 12:00, 2028-02-29 11:00");
}

TEST(a_bad_zone_is_refused)
{
    static const char *const names[] = {"", "/Z", "./Z", "a/../Z", "Z ", "localtime", "Z\xc3\xa4"};
    zone_file_write("Z", ZONE_CENTRAL_EUROPE);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        expect_refusal("@daily", names[i], MESH_ENOZONE, "expected a name");
    expect_refusal("@daily", "Mars/Olympus", MESH_ENOZONE, "\"Mars/Olympus\": unknown");
    zone_file_write("Bad", "CET-1CEST");
    expect_refusal("@daily", "Bad", MESH_ENOZONE, "not in the TZif format");
    zone_file_write("Cut", ZONE_CENTRAL_EUROPE);
    mesh_test_begin(1);
    for (off_t len = 129; len >= 0; len--) {
        assert_int_equal(truncate(folder_path("Cut"), len), 0);
        expect_refusal("@daily", "Cut", MESH_ENOZONE, "not in the TZif format");
        mesh_test_advance(ZONES_FRESH_MS);
    }
    mesh_test_end();
}

TEST(an_updated_file_is_noticed)
{
    mesh_test_begin(1);
    zone_file_write("Z", "AAA-1");
    expect_times("@daily", "Z", "2026-01-01 00:00, 2026-01-01 23:00");
    zone_file_write("Z", "AAA-2");
    expect_times("@daily", "Z", "2026-01-01 00:00, 2026-01-01 23:00");
    mesh_test_advance(ZONES_FRESH_MS);
    expect_times("@daily", "Z", "2026-01-01 00:00, 2026-01-01 22:00");
    mesh_test_end();
}

TEST(a_name_without_a_file_follows_its_links)
{
    static const char *const linked[] = {"Old/Name", "Older", "Oldest"};
    static const char *const unknown[] = {"Loop", "Self", "Dangling", "Out", "Hidden", "Rule", "Old", "Cut"};
    zone_file_write("Z", "AAA-1");
    zone_file_write("Own", "AAA-2");
    zone_file_write_links("L Older Oldest\nL Z Old/Name\n  Link\tOld/Name\t Older# note\r\nL Z Own\n"
                          "L Loop Pool\nL Pool Loop\nL Self Self\nL Nowhere Dangling\nL ./Z Out\n"
                          "# L Z Hidden\nR Z Rule\nL Z\nL Z Cut");
    for (size_t i = 0; i < sizeof linked / sizeof *linked; i++)
        expect_times("@daily", linked[i], "2026-01-01 00:00, 2026-01-01 23:00");
    expect_times("@daily", "Own", "2026-01-01 00:00, 2026-01-01 22:00");
    for (size_t i = 0; i < sizeof unknown / sizeof *unknown; i++)
        expect_refusal("@daily", unknown[i], MESH_ENOZONE, "unknown");
}

TEST(links_are_read_once_a_minute)
{
    mesh_test_begin(1);
    zone_file_write("Z", "AAA-1");
    expect_refusal("@daily", "Old", MESH_ENOZONE, "unknown");
    zone_file_write_links("L Z Old\n");
    expect_refusal("@daily", "Old", MESH_ENOZONE, "unknown");
    mesh_test_advance(ZONES_FRESH_MS);
    expect_refusal("@daily", "Other", MESH_ENOZONE, "unknown");
    zone_file_write_links("");
    expect_times("@daily", "Old", "2026-01-01 00:00, 2026-01-01 23:00");
    assert_int_equal(unlink(folder_path("Z")), 0);
    expect_times("@daily", "Old", "2026-01-01 00:00, 2026-01-01 23:00");
    mesh_test_end();
}
