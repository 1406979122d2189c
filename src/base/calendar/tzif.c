/* Parsing of TZif files, and lookup of offsets: see tzif.h. A file is a header and a block with 4-byte times. From
 * version 2 on, another header, a block with 8-byte times and a TZ string between newlines follow.
 *
 *     header    "TZif", version, 15 unused bytes, and the six 4-byte counts of the enum below
 *     block     the times of the transitions, the index of each one's type, the types (a 4-byte offset and 2 more
 *               bytes), and data that is not needed here */
#include "base/calendar/tzif.h"

#include <string.h>

#include "base/calendar/civil.h"
#include "base/util/bytes.h"
#include "base/util/load.h"

enum { TZIF_UT_FLAGS, TZIF_STANDARD_FLAGS, TZIF_LEAPS, TZIF_TIMES, TZIF_TYPES, TZIF_CHARS, TZIF_COUNTS };
enum { TZIF_HEADER_BYTES = 20 + 4 * TZIF_COUNTS, TZIF_TYPE_BYTES = 6, TZIF_RULE_SIZE = 256 };

/* ---- The TZ string, such as CET-1CEST,M3.5.0,M10.5.0/3 ---- */

static bool tzif_skip_name(const char **at)
{
    const bool is_quoted = civil_skip(at, '<');
    const size_t len = strspn(*at, is_quoted ? CIVIL_LETTERS "0123456789+-" : CIVIL_LETTERS);
    *at += len;
    return len > 0 && (!is_quoted || civil_skip(at, '>'));
}

/* Reads a time of the form [+-]h[:m[:s]] at *at, and sets *time_s to its seconds multiplied by `sign`. */
static bool tzif_read_time(const char **at, int max_hours, int sign, int32_t *time_s)
{
    sign = !civil_skip(at, '+') && civil_skip(at, '-') ? -sign : sign;
    const int h = civil_read_number(at, 0, max_hours);
    const int m = civil_skip(at, ':') ? civil_read_number(at, 0, 59) : 0;
    const int s = civil_skip(at, ':') ? civil_read_number(at, 0, 59) : 0;
    *time_s = sign * (h * 3600 + m * 60 + s);
    return h >= 0 && m >= 0 && s >= 0;
}

static bool tzif_read_change(const char **at, struct tzif_change *c)
{
    *c = (struct tzif_change){.is_julian = civil_skip(at, 'J'), .time_s = 7200};
    if (!c->is_julian && civil_skip(at, 'M') &&
        ((c->month = civil_read_number(at, 1, 12)) < 0 || !civil_skip(at, '.') ||
         (c->week = civil_read_number(at, 1, 5)) < 0 || !civil_skip(at, '.')))
        return false;
    c->day = civil_read_number(at, c->is_julian, c->month > 0 ? 6 : 365);
    return c->day >= 0 && (!civil_skip(at, '/') || tzif_read_time(at, 167, 1, &c->time_s));
}

/* Parses the TZ string at the end of a TZif file. Its offsets are positive to the west, so they are negated. */
static bool tzif_read_rule(mesh_bytes in, struct tzif *z)
{
    char text[TZIF_RULE_SIZE] = "";
    const char *at = memcpy(text, in.data, in.len < sizeof text ? in.len : sizeof text - 1);
    z->has_rule = civil_skip(&at, '\n') && *at != '\n';
    if (!z->has_rule || !tzif_skip_name(&at) || !tzif_read_time(&at, 24, -1, &z->standard_s))
        return !z->has_rule && *at == '\n';
    z->has_summer = *at != '\n';
    z->summer_s = z->standard_s + 3600;
    return !z->has_summer ||
           (tzif_skip_name(&at) && (*at == ',' || tzif_read_time(&at, 24, -1, &z->summer_s)) && civil_skip(&at, ',') &&
            tzif_read_change(&at, &z->start) && civil_skip(&at, ',') && tzif_read_change(&at, &z->end) && *at == '\n');
}

/* Returns the local time at which a yearly change of the clock happens in the given year. */
static int64_t tzif_local_time_of(const struct tzif_change *c, int year)
{
    int64_t day = civil_first_day(year, 1) + c->day;
    if (c->is_julian) {
        day = c->day < 60 ? day - 1 : civil_first_day(year, 3) + c->day - 60;
    } else if (c->month > 0) {
        day = civil_first_day(year, c->month);
        day += (c->day - civil_weekday(day) + 7) % 7 + (c->week - 1) * 7;
        day -= day >= civil_first_day(year, c->month + 1) ? 7 : 0; /* week 5 means the last week */
    }
    return day * CIVIL_DAY_S + c->time_s;
}

/* Returns the period that contains time_s, by the TZ string's yearly rule. It checks nearby years too, since a clock
 * change may spill into them. Of two simultaneous changes the later year's wins, which gives permanent summer time. */
static struct tzif_period tzif_apply_rule(const struct tzif *z, int64_t time_s)
{
    struct tzif_period period = {z->standard_s, INT64_MAX};
    const int year = civil_year_of(civil_day_of(time_s));
    int64_t since_s = INT64_MIN;
    for (int i = 0; z->has_summer && i < 10; i++) {
        const bool is_start = i % 2 == 0;
        const int64_t at_s = tzif_local_time_of(is_start ? &z->start : &z->end, year - 2 + i / 2) -
                             (is_start ? z->standard_s : z->summer_s);
        if (at_s > time_s && at_s < period.until_s)
            period.until_s = at_s;
        if (at_s <= time_s && at_s >= since_s) {
            since_s = at_s;
            period.offset_s = is_start ? z->summer_s : z->standard_s;
        }
    }
    return period;
}

/* ---- The file ---- */

static int64_t tzif_time(const struct tzif *z, size_t i)
{
    return z->time_bytes == 8 ? (int64_t)load_be64(z->times + 8 * i) : (int32_t)load_be32(z->times + 4 * i);
}

static int32_t tzif_offset(const struct tzif *z, size_t type)
{
    return (int32_t)load_be32(z->types + TZIF_TYPE_BYTES * type);
}

/* Reads a header and its block. Returns the header, or NULL. */
static const uint8_t *tzif_read_block(mesh_bytes *in, uint32_t time_bytes, struct tzif *z)
{
    uint64_t n[TZIF_COUNTS];
    const uint8_t *header = bytes_take(in, TZIF_HEADER_BYTES);
    if (header == NULL || memcmp(header, "TZif", 4) != 0)
        return NULL;
    for (size_t i = 0; i < TZIF_COUNTS; i++)
        n[i] = load_be32(header + 20 + 4 * i);
    *z = (struct tzif){.count = (uint32_t)n[TZIF_TIMES], .time_bytes = time_bytes};
    z->times = bytes_take(in, n[TZIF_TIMES] * time_bytes);
    z->indices = bytes_take(in, n[TZIF_TIMES]);
    z->types = bytes_take(in, n[TZIF_TYPES] * TZIF_TYPE_BYTES);
    bool valid = z->times != NULL && z->indices != NULL && z->types != NULL && n[TZIF_TYPES] > 0 &&
                 n[TZIF_LEAPS] == 0 &&
                 bytes_take(in, n[TZIF_CHARS] + n[TZIF_STANDARD_FLAGS] + n[TZIF_UT_FLAGS]) != NULL;
    for (size_t i = 0; valid && i < z->count; i++)
        valid = z->indices[i] < n[TZIF_TYPES] && (i == 0 || tzif_time(z, i - 1) < tzif_time(z, i));
    for (size_t i = 0; valid && i < n[TZIF_TYPES]; i++)
        valid = tzif_offset(z, i) > -TZIF_OFFSET_MAX_S && tzif_offset(z, i) < TZIF_OFFSET_MAX_S;
    return valid ? header : NULL;
}

bool tzif_parse(mesh_bytes file, struct tzif *zone)
{
    const uint8_t *header = tzif_read_block(&file, 4, zone);
    return header != NULL &&
           (header[4] == 0 || (tzif_read_block(&file, 8, zone) != NULL && tzif_read_rule(file, zone)));
}

struct tzif_period tzif_period_at(const struct tzif *zone, int64_t time_s)
{
    uint32_t passed = 0; /* counts the transitions up to time_s */
    for (uint32_t end = zone->count; passed < end;) {
        const uint32_t middle = passed + (end - passed) / 2;
        if (tzif_time(zone, middle) <= time_s)
            passed = middle + 1;
        else
            end = middle;
    }
    if (passed == zone->count && (zone->has_rule || zone->types == NULL))
        return tzif_apply_rule(zone, time_s);
    return (struct tzif_period){tzif_offset(zone, passed > 0 ? zone->indices[passed - 1] : 0),
                                passed < zone->count ? tzif_time(zone, passed) : INT64_MAX};
}
