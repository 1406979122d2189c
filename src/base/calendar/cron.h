/* Cron expressions, and their times in a zone. docs/reference/cron.md has the syntax and the rules for clock changes.
 * Thread-safe, and pure except for cron_advance, which looks up its zone. Each `why` may be NULL. */
#ifndef BASE_CALENDAR_CRON_H
#define BASE_CALENDAR_CRON_H

#include <mesh/error.h>

#include "base/calendar/tzif.h"

enum { CRON_TEXT_MAX = 1024, CRON_MISSED_MAX = 10000, CRON_SHIFT_MAX_S = 3 * 3600 };

enum cron_field { CRON_MINUTE, CRON_HOUR, CRON_DAY, CRON_MONTH, CRON_WEEKDAY, CRON_FIELDS };

struct cron {
    uint64_t bits[CRON_FIELDS]; /* for each field, bit n is set if the value n matches; Sunday is 0 */
    bool either_day;            /* a date needs to match only one of CRON_DAY and CRON_WEEKDAY */
};

/* Parses an expression. Returns MESH_EBADCRON, and sets *why, if it is invalid. */
int cron_parse(mesh_bytes text, struct cron *cron, mesh_reason *why);

/* Returns the schedule's first Unix time after after_s (>= 0), or CIVIL_END_S if none comes before the year 10000. */
int64_t cron_next(const struct cron *cron, const struct tzif *zone, int64_t after_s);

/* Sets *next_ms to the schedule's first time after now_ms. due_ms is the saved time that is firing now, or 0. *missed
 * is set to the number of scheduled times after due_ms and up to now_ms, at most CRON_MISSED_MAX. Errors:
 * MESH_EBADCRON, MESH_ENOMEM, and those of zones_read. */
int cron_advance(mesh_bytes text, mesh_bytes zone_name, uint64_t due_ms, uint64_t now_ms, uint64_t *next_ms,
                 uint64_t *missed, mesh_reason *why);

#endif
