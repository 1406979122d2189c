/* Cron reminders: reminders (mesh/durable.h) that repeat by the calendar, in a time zone of the system.
 *
 *     mesh_remind_cronf(self, "bill", "0 9 1 * *", "Europe/Berlin", "nil");
 *
 * An expression has the fields minute, hour, day of month, month and day of week, or is a shorthand such as "@daily". A
 * fixed time that a clock change skips is due once, at the end of the gap, and one that it repeats is due the first
 * time. docs/reference/cron.md has the rules. */
#ifndef MESH_CRON_H
#define MESH_CRON_H

#include <mesh/durable.h>
#include <mesh/error.h>
#include <mesh/format.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Schedules a reminder for each time of the expression after now. It arrives, is replaced and is cancelled like one of
 * mesh_remind, whose names it shares; `missed` counts up to 10,000. A reminder that already has this name, expression
 * and zone keeps its times, so a process may set it at every start.
 * zone: a name such as "Europe/Berlin" or "UTC". It may come from a user.
 * Errors: those of mesh_remind and mesh_cron_next. The reason for the latter is logged. */
MESH_API int mesh_remind_cron(mesh_process *self, const char *name, const char *expression, const char *zone,
                              mesh_term message);

/* Sets *at_ms to the first time of the expression after after_ms. Both are in milliseconds since 1970 (UTC). It needs
 * no node. Thread-safe.
 * why: may be NULL; receives an explanation of an error, which names the field.
 * Errors: MESH_EINVAL (NULL, or a time after the year 9999), MESH_EBADCRON, MESH_ENOZONE, MESH_ESYSTEM (the zone's file
 * cannot be read), MESH_ENOMEM. */
MESH_API int mesh_cron_next(const char *expression, const char *zone, uint64_t after_ms, uint64_t *at_ms,
                            mesh_reason *why);

/* Returns `at` of the reminder, of any kind, that the running handler has: the time for which it was due. Returns 0 in
 * any other handler. */
MESH_API uint64_t mesh_reminder_due_ms(const mesh_process *self);

/* The function behind mesh_remind_cronf; see mesh/messages.h. */
MESH_API int mesh_remind_cronf_args(struct mesh_pattern *site, mesh_process *self, const char *name,
                                    const char *expression, const char *zone, const char *pattern, const mesh_arg *args,
                                    size_t count);

#ifdef __cplusplus
}
#endif

#pragma GCC system_header /* see mesh/format.h */

/* int mesh_remind_cronf(mesh_process *self, const char *name, const char *expression, const char *zone, const char
 * *pattern, …): see mesh_remind_cron. */
#define mesh_remind_cronf(self, name, expression, zone, ...)                                                           \
    MESH_FORMAT_(mesh_remind_cronf_args, 4, (mesh_process *, const char *, const char *, const char *), void *,        \
                 (self, name, expression, zone), __VA_ARGS__)

#endif
