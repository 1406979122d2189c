/* Parsing of cron expressions, and the search for their times: see cron.h. */
#include "base/calendar/cron.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/calendar/civil.h"
#include "base/calendar/zones.h"
#include "base/util/reason.h"

static const struct cron_range {
    const char *name;
    int min, max;
    const char *words[13]; /* the names of the values, starting at min */
} cron_ranges[CRON_FIELDS] = {
    {"minute", 0, 59, {NULL}},
    {"hour", 0, 23, {NULL}},
    {"day of month", 1, 31, {NULL}},
    {"month",
     1,
     12,
     {"january", "february", "march", "april", "may", "june", "july", "august", "september", "october", "november",
      "december"}},
    {"day of week", 0, 7, {"sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"}},
};

static const char *const cron_shorthands[][2] = {
    {"@yearly", "0 0 1 1 *"}, {"@annually", "0 0 1 1 *"}, {"@monthly", "0 0 1 * *"}, {"@weekly", "0 0 * * 0"},
    {"@daily", "0 0 * * *"},  {"@midnight", "0 0 * * *"}, {"@hourly", "0 * * * *"}};

static const char cron_blanks[] = " \t\r\n";

static int cron_read_value(const char **at, const struct cron_range *r)
{
    const size_t len = strcspn(*at, ",-/ \t\r\n");
    for (int i = 0; r->words[i] != NULL; i++)
        if ((len == 3 || len == strlen(r->words[i])) && strncasecmp(*at, r->words[i], len) == 0) {
            *at += len;
            return r->min + i;
        }
    return civil_read_number(at, r->min, r->max);
}

/* Reads one item of a list, and adds its values to *bits. */
static int cron_read_item(const char **at, enum cron_field field, uint64_t *bits, mesh_reason *why)
{
    const struct cron_range *r = &cron_ranges[field];
    const bool is_weekday = field == CRON_WEEKDAY;
    int first = r->min, last = r->max, step = 1;
    if (!civil_skip(at, '*')) {
        first = last = cron_read_value(at, r);
        if (civil_skip(at, '-'))
            last = cron_read_value(at, r);
        else if (**at == '/' && first < r->max)
            last = r->max - is_weekday;
    }
    if (civil_skip(at, '/') && (step = civil_read_number(at, 1, r->max - r->min + 1)) < 0)
        return reason_set(why, MESH_EBADCRON, "%s: expected a step from 1 to %d", r->name, r->max - r->min + 1);
    if (first < 0 || last < 0 || strcspn(*at, ", \t\r\n") > 0)
        return reason_set(why, MESH_EBADCRON, "%s: expected *, or %s from %d to %d in a list or range", r->name,
                          r->words[0] != NULL ? "names or numbers" : "numbers", r->min, r->max);
    last = is_weekday && last == 0 && first > 0 ? 7 : last; /* Sunday counts as 7 at the end of a range: FRI-SUN */
    if (last < first)
        return reason_set(why, MESH_EBADCRON, "%s: the range %d-%d runs backwards", r->name, first, last);
    for (int value = first; value <= last; value += step)
        *bits |= UINT64_C(1) << (is_weekday ? value % 7 : value);
    return MESH_OK;
}

static bool cron_has(const struct cron *cron, enum cron_field field, int64_t value)
{
    return (cron->bits[field] >> value & 1) != 0;
}

/* Whether the expression matches any date. Weekdays need no test, since a date falls on each of them in some year. */
static bool cron_has_date(const struct cron *cron)
{
    for (int month = 1; month <= 12; month++)
        if (cron_has(cron, CRON_MONTH, month) &&
            __builtin_ctzll(cron->bits[CRON_DAY]) <= civil_first_day(2000, month + 1) - civil_first_day(2000, month))
            return true;
    return cron->either_day;
}

static int cron_read_fields(const char *at, struct cron *cron, mesh_reason *why)
{
    struct cron read = {.either_day = true};
    for (enum cron_field field = 0; field < CRON_FIELDS; field++, at += strspn(at, cron_blanks)) {
        if (*at == '\0')
            return reason_set(why, MESH_EBADCRON, "%s: missing; expected five fields", cron_ranges[field].name);
        if (*at == '*' && (field == CRON_DAY || field == CRON_WEEKDAY))
            read.either_day = false;
        do {
            if (cron_read_item(&at, field, &read.bits[field], why) != MESH_OK)
                return MESH_EBADCRON;
        } while (civil_skip(&at, ','));
    }
    if (*at != '\0')
        return reason_set(why, MESH_EBADCRON,
                          "expected only five fields: minute, hour, day of month, month, day of week");
    if (!cron_has_date(&read))
        return reason_set(why, MESH_EBADCRON, "day of month: none of the months has such a day");
    *cron = read;
    return MESH_OK;
}

int cron_parse(mesh_bytes text, struct cron *cron, mesh_reason *why)
{
    char copy[CRON_TEXT_MAX + 1] = "";
    if (text.len > CRON_TEXT_MAX || (text.len > 0 && strlen(memcpy(copy, text.data, text.len)) < text.len))
        return reason_set(why, MESH_EBADCRON, "expected a text of at most %d bytes", CRON_TEXT_MAX);
    const char *at = copy + strspn(copy, cron_blanks);
    if (*at != '@')
        return cron_read_fields(at, cron, why);
    for (size_t i = 0; i < sizeof cron_shorthands / sizeof *cron_shorthands; i++) {
        const size_t len = strlen(cron_shorthands[i][0]);
        if (strncasecmp(at, cron_shorthands[i][0], len) == 0 && at[len + strspn(at + len, cron_blanks)] == '\0')
            return cron_read_fields(cron_shorthands[i][1], cron, why);
    }
    return reason_set(why, MESH_EBADCRON, "expected @yearly, @monthly, @weekly, @daily or @hourly");
}

/* Returns the first matching minute of a day from `minute` on, or -1. */
static int64_t cron_find_minute(const struct cron *cron, int64_t minute)
{
    for (; minute < CIVIL_DAY_S / 60; minute += 60 - minute % 60) {
        const uint64_t rest = cron->bits[CRON_MINUTE] >> minute % 60;
        if (rest != 0 && cron_has(cron, CRON_HOUR, minute / 60))
            return minute + __builtin_ctzll(rest);
    }
    return -1;
}

/* Returns the first local time at or after local_s that matches the expression. It is at most 40 years later. */
static int64_t cron_find_local(const struct cron *cron, int64_t local_s)
{
    int64_t day = civil_day_of(local_s), minute = (local_s - day * CIVIL_DAY_S + 59) / 60;
    for (int year = civil_year_of(day), month = 1;; year += month == 12, month = month % 12 + 1)
        for (const int64_t first = civil_first_day(year, month), end = civil_first_day(year, month + 1); day < end;
             day++, minute = 0) {
            const int matches =
                cron_has(cron, CRON_DAY, day - first + 1) + cron_has(cron, CRON_WEEKDAY, civil_weekday(day));
            if (cron_has(cron, CRON_MONTH, month) && matches >= 2 - cron->either_day &&
                (minute = cron_find_minute(cron, minute)) >= 0)
                return day * CIVIL_DAY_S + minute * 60;
        }
}

/* Returns the latest local time that the zone's clock has shown up to time_s. */
static int64_t cron_latest_local(const struct tzif *zone, int64_t time_s)
{
    int64_t latest_s = INT64_MIN;
    for (struct tzif_period p = {.until_s = time_s - INT64_C(2) * TZIF_OFFSET_MAX_S}; p.until_s <= time_s;) {
        p = tzif_period_at(zone, p.until_s);
        const int64_t shown_s = (p.until_s <= time_s ? p.until_s - 1 : time_s) + p.offset_s;
        latest_s = shown_s > latest_s ? shown_s : latest_s;
    }
    return latest_s;
}

/* A schedule with particular hours is due when the local clock first reaches or passes its time. A schedule for every
 * hour is due whenever the clock shows one of its times, even twice when the clock is set back. */
int64_t cron_next(const struct cron *cron, const struct tzif *zone, int64_t after_s)
{
    assert(after_s >= 0 && after_s < INT64_MAX / 1000);
    const bool is_fixed = cron->bits[CRON_HOUR] != (UINT64_C(1) << 24) - 1;
    const int64_t fixed_s = is_fixed ? cron_find_local(cron, cron_latest_local(zone, after_s) + 1) : 0;
    for (int64_t from_s = after_s + 1; from_s < CIVIL_END_S;) {
        const struct tzif_period p = tzif_period_at(zone, from_s);
        const int64_t at_s = (is_fixed ? fixed_s : cron_find_local(cron, from_s + p.offset_s)) - p.offset_s;
        if (at_s < p.until_s && at_s < CIVIL_END_S)
            return at_s > from_s ? at_s : from_s;
        from_s = p.until_s;
    }
    return CIVIL_END_S;
}

/* Returns due_s, the saved time of an occurrence, corrected for a change of the zone's rules since it was saved. If the
 * schedule's next time after due_s is also the nearest to it (a tie counts), that time is returned instead. */
static int64_t cron_moved_time(const struct cron *cron, const struct tzif *zone, int64_t due_s)
{
    const int64_t later_s = cron_next(cron, zone, due_s), shift_s = later_s - due_s;
    const bool is_near = shift_s <= CRON_SHIFT_MAX_S && shift_s <= due_s;
    return is_near && cron_next(cron, zone, due_s - shift_s) == later_s ? later_s : due_s;
}

int cron_advance(mesh_bytes text, mesh_bytes zone_name, uint64_t due_ms, uint64_t now_ms, uint64_t *next_ms,
                 uint64_t *missed, mesh_reason *why)
{
    struct cron cron;
    struct tzif zone;
    char *file = malloc(ZONES_FILE_MAX);
    int rc = file == NULL ? reason_set(why, MESH_ENOMEM, "out of memory") : cron_parse(text, &cron, why);
    rc = rc ? rc : zones_read(zone_name, file, &zone, why);
    const int64_t now_s = (int64_t)(now_ms / 1000);
    const int64_t from_s = rc || due_ms == 0 ? now_s : cron_moved_time(&cron, &zone, (int64_t)(due_ms / 1000));
    int64_t next_s = rc ? CIVIL_END_S : cron_next(&cron, &zone, from_s);
    for (*missed = 0; next_s <= now_s && next_s < CIVIL_END_S;)
        next_s = cron_next(&cron, &zone, ++*missed < CRON_MISSED_MAX ? next_s : now_s);
    free(file);
    if (next_s == CIVIL_END_S)
        return rc ? rc : reason_set(why, MESH_EBADCRON, "the expression has no time before the year 10000");
    *next_ms = (uint64_t)next_s * 1000;
    return MESH_OK;
}
