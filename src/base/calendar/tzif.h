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

/* A yearly change of the clock. */
struct tzif_change {
    int32_t month, week, day, time_s; /* with a month, `day` is a weekday; otherwise a day of the year, from 0 */
    bool is_julian;                   /* the day of the year counts from 1 instead, and omits 29 February */
};

/* A zeroed zone is UTC. The pointers are views into the file. */
struct tzif {
    const uint8_t *times, *indices, *types;
    uint32_t count, time_bytes; /* the number of transitions, and the size of each one's time */
    bool has_rule, has_summer;  /* the TZ string's rule applies from the last transition on */
    int32_t standard_s, summer_s;
    struct tzif_change start, end; /* the start and end of summer time */
};

/* A period with one offset. Local time is UTC plus offset_s. */
struct tzif_period {
    int32_t offset_s;
    int64_t until_s; /* exclusive; INT64_MAX: forever */
};

/* Returns false, leaving *zone unusable, if the file is malformed or counts leap seconds, which Unix time omits. */
bool tzif_parse(mesh_bytes file, struct tzif *zone);

/* Returns the period that contains a Unix time in the years 1969 to 10000. */
struct tzif_period tzif_period_at(const struct tzif *zone, int64_t time_s);

#endif
