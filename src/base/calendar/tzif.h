/* The UTC offsets of a time zone, from a TZif file (RFC 9636) and the POSIX TZ string at its end. Pure functions.
 *
 * The C library converts times only in the zone of TZ, which all threads share. ICU is large, and C++20's time zones
 * need a newer runtime than Mesh does. */
#ifndef BASE_CALENDAR_TZIF_H
#define BASE_CALENDAR_TZIF_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

enum { TZIF_OFFSET_MAX_S = 26 * 3600 }; /* the largest offset from UTC, in either direction */

/* A rule for the day and time at which the clock changes each year, to or from summer time. */
struct tzif_change {
    int32_t month, week, day, time_s; /* `day` is a weekday, or a day of the year (from 0) if month is 0 */
    bool is_julian;                   /* `day` is a day of the year that counts from 1, and omits 29 February */
};

/* A parsed time zone, whose pointers are views into its TZif file. A zeroed struct is UTC. */
struct tzif {
    const uint8_t *times, *indices, *types;
    uint32_t count, time_bytes; /* the number of transitions, and the size of each one's time */
    bool has_rule, has_summer;  /* whether a TZ rule follows the last transition, and whether it has summer time */
    int32_t standard_s, summer_s;
    struct tzif_change start, end; /* the start and end of summer time */
};

/* A period with one offset. Local time is UTC plus offset_s. */
struct tzif_period {
    int32_t offset_s;
    int64_t until_s; /* the end of the period, exclusive, as Unix time; INT64_MAX if it never ends */
};

/* Returns false, leaving *zone unusable, if the file is malformed or counts leap seconds, which Unix time omits. */
bool tzif_parse(mesh_bytes file, struct tzif *zone);

/* Returns the period that contains a Unix time in the years 1969 to 10000. */
struct tzif_period tzif_period_at(const struct tzif *zone, int64_t time_s);

#endif
