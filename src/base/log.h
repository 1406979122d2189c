/* Structured logging with levels, a pluggable sink and rate limits.
 *
 *    log_write(logger, MESH_LOG_WARN, "the process crashed", log_name("module", module), log_bytes("id", id));
 *
 * Each node has its own logger. All functions are thread-safe after log_init. Logging does not allocate, and takes no
 * lock except the tail's. */
#ifndef BASE_LOG_H
#define BASE_LOG_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/log.h>
#include <mesh/trace.h>

/* Maximum lengths of text and JSON lines, including the newline. Longer lines are truncated with "...". */
#define LOG_LINE_MAX_BYTES 1024
#define LOG_JSON_MAX_BYTES 2048

struct log_tail;

struct logger {
    atomic_int level; /* a mesh_log_level; relaxed, since it orders nothing */
    mesh_log_fn sink; /* from here on: constant after initialization */
    void *context;
    int fd; /* of the default sink */
    bool colour;
    struct log_tail *tail;                   /* optional, also receives every message; set before the first one */
    const struct mesh_trace *(*trace)(void); /* optional, returns the caller's trace or NULL; set like tail */
};

/* Initializes a logger that passes messages up to `level` to sink. A NULL sink selects the default, which writes lines
 * to stderr. The logger must not move, and needs no teardown. */
void log_init(struct logger *logger, mesh_log_level level, mesh_log_fn sink, void *context);

/* Initializes a logger whose default sink writes to fd, in colour if it is a terminal. The caller keeps ownership of
 * fd. */
void log_init_fd(struct logger *logger, mesh_log_level level, int fd);

void log_set_level(struct logger *logger, mesh_log_level level);

static inline bool log_enabled(struct logger *logger, mesh_log_level level)
{
    return (int)level <= atomic_load_explicit(&logger->level, memory_order_relaxed);
}

/* Timestamps a message and passes it to the sink. Does not check the level; the macros below do. */
void log_emit(struct logger *logger, mesh_log_level level, const char *message, const mesh_log_field *fields,
              size_t count);

#define LOG_FIELDS(...)                                                                                                \
    (const mesh_log_field[])                                                                                           \
    {                                                                                                                  \
        __VA_ARGS__                                                                                                    \
    }
#define LOG_COUNT(...) (sizeof LOG_FIELDS(__VA_ARGS__) / sizeof(mesh_log_field))

/* Logs a message with at least one field. The fields are evaluated only if the level is enabled. */
#define log_write(logger, level, message, ...)                                                                         \
    (log_enabled((logger), (level))                                                                                    \
         ? log_emit((logger), (level), (message), LOG_FIELDS(__VA_ARGS__), LOG_COUNT(__VA_ARGS__))                     \
         : (void)0)

/* Logs a message without fields. */
static inline void log_text(struct logger *logger, mesh_log_level level, const char *message)
{
    if (log_enabled(logger, level))
        log_emit(logger, level, message, NULL, 0);
}

static inline mesh_log_field log_name(const char *key, mesh_bytes name)
{
    return (mesh_log_field){key, MESH_LOG_NAME, name, 0};
}

static inline mesh_log_field log_bytes(const char *key, mesh_bytes bytes)
{
    return (mesh_log_field){key, MESH_LOG_BYTES, bytes, 0};
}

static inline mesh_log_field log_number(const char *key, int64_t number)
{
    return (mesh_log_field){key, MESH_LOG_NUMBER, {NULL, 0}, number};
}

/* Rate limit for one kind of message, per second of the clock. Initialize it with LOG_LIMIT(per_second). */
struct log_limit {
    uint32_t per_second;
    _Atomic uint64_t window; /* high half: the second; low half: messages attempted in it */
};

#define LOG_LIMIT(n)                                                                                                   \
    {                                                                                                                  \
        (n), 0                                                                                                         \
    }

/* Returns whether a message may be logged at now_ns (from clock_now_ns). For the first message of a new second,
 * *dropped is the number suppressed in the last second that had messages; otherwise it is 0. */
bool log_limit_pass(struct log_limit *limit, uint64_t now_ns, uint32_t *dropped);

/* Logs how many instances of a message were suppressed, unless that is 0. */
void log_dropped(struct logger *logger, mesh_log_level level, const char *message, uint32_t dropped);

/* Rate-limited log_write. Reports suppressed messages before the next one that passes. */
#define log_limited(logger, limit, now_ns, level, message, ...)                                                        \
    do {                                                                                                               \
        uint32_t log_dropped_before = 0;                                                                               \
        if (log_enabled((logger), (level)) && log_limit_pass((limit), (now_ns), &log_dropped_before)) {                \
            log_dropped((logger), (level), (message), log_dropped_before);                                             \
            log_emit((logger), (level), (message), LOG_FIELDS(__VA_ARGS__), LOG_COUNT(__VA_ARGS__));                   \
        }                                                                                                              \
    } while (0)

/* Formats a message for the default sink and returns its length. The line ends in a newline, without a NUL. size must
 * be at least 80.
 *
 *    2026-11-23T21:41:52.123Z WARN the process crashed module=Counter id="c1"
 *
 * Non-empty names of letters, digits and ._-@:/+ are bare; other names and all bytes are quoted. Within quotes, " and \
 * are escaped with \, and unprintable bytes become \n, \r, \t or \xHH. A peer therefore cannot inject lines or terminal
 * sequences. */
size_t log_line(const mesh_log_event *event, bool colour, char *line, size_t size);

/* Formats a message for mesh_log_json and returns its length. The line ends in a newline, without a NUL. */
size_t log_json_line(const mesh_log_event *event, char line[LOG_JSON_MAX_BYTES]);

struct log_trace_space {
    mesh_log_field fields[2 + MESH_LOG_FIELDS_MAX];
    char trace_id[32], span_id[16];
};

/* Prepends trace_id and span_id to an event's fields, where they survive truncation. The event then points into space.
 * Does nothing if trace is NULL. */
void log_trace_add(mesh_log_event *event, const mesh_trace *trace, struct log_trace_space *space);

#endif
