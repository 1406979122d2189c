/* Recent log lines, kept in memory for the dashboard. Each level has its own ring buffer, so that a flood of warnings
 * does not evict the error that caused it. Thread-safe. */
#ifndef BASE_UTIL_LOG_LOG_TAIL_H
#define BASE_UTIL_LOG_LOG_TAIL_H

#include <mesh/log.h>

enum {
    LOG_TAIL_LINES = 100,     /* lines kept for each level */
    LOG_TAIL_LINE_BYTES = 640 /* a longer line is truncated, and ends in "..." */
};

struct log_tail;

/* A line as formatted by log_line (log.h). The texts are valid only during the visit callback. */
struct log_tail_line {
    uint64_t number; /* sequence number across all levels, from 1 */
    uint64_t wall_ms;
    mesh_log_level level;
    mesh_bytes message, fields;
};

struct log_tail *log_tail_create(void);

/* Frees the lines. tail may be NULL. */
void log_tail_destroy(struct log_tail *tail);

/* Stores a message, overwriting the oldest of its level. Does not allocate. */
void log_tail_add(struct log_tail *tail, const mesh_log_event *event);

/* Calls visit for each line since since_wall_ms, level by level and oldest first, with no lock held. */
void log_tail_each(struct log_tail *tail, uint64_t since_wall_ms,
                   void (*visit)(void *context, const struct log_tail_line *line), void *context);

#endif
