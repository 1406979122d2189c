/* The last lines of a log, kept in memory for the dashboard. Each level has a ring of its own, so that a flood of
 * warnings does not push out the error that explains it. Any thread. */
#ifndef BASE_LOG_TAIL_H
#define BASE_LOG_TAIL_H

#include <mesh/log.h>

enum {
    LOG_TAIL_LINES = 100,     /* of each level */
    LOG_TAIL_LINE_BYTES = 640 /* longer lines end in "..." */
};

struct log_tail;

/* A line as log_line (log.h) prints it. The texts are views that end with the visit. */
struct log_tail_line {
    uint64_t number; /* counts the lines of all levels, from 1 */
    uint64_t wall_ms;
    mesh_log_level level;
    mesh_bytes message, fields;
};

struct log_tail *log_tail_create(void);

/* NULL is allowed. */
void log_tail_destroy(struct log_tail *tail);

/* Keeps a message, in the place of the oldest of its level. Allocates nothing. */
void log_tail_add(struct log_tail *tail, const mesh_log_event *event);

/* Visits the lines from since_wall_ms on: level by level, the oldest first. No lock is held during a visit. */
void log_tail_each(struct log_tail *tail, uint64_t since_wall_ms,
                   void (*visit)(void *context, const struct log_tail_line *line), void *context);

#endif
