/* Structured logging with levels, a pluggable sink and rate limits.
 *
 *    log_write(logger, MESH_LOG_WARN, "the process crashed", log_name("module", module), log_bytes("id", id));
 *
 * Each node has its own logger. All functions are thread-safe after log_init. Logging does not allocate, and takes no
 * lock except those of log_tail.h and log_queue.h. */
#ifndef BASE_UTIL_LOG_LOG_H
#define BASE_UTIL_LOG_LOG_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/log.h>
#include <mesh/trace.h>

/* Maximum lengths of text and JSON lines, including the newline. Longer lines are truncated with "...". */
#define LOG_LINE_MAX_BYTES 1024
#define LOG_JSON_MAX_BYTES 2048

#define LOG_LIMITED_MAX 96 /* size of logger.suppressed; each log_limited or process_log call site needs an entry */

struct limits;
struct log_tail;

/* Counts the instances of one message that a rate limit has suppressed since they were last reported. */
struct log_suppressed {
    _Atomic(const char *) message; /* the text of the message, set only once; NULL if the entry is free */
    atomic_int level;              /* its log level; relaxed, since the next increment of `count` publishes it */
    _Atomic uint32_t count;
};

struct logger {
    atomic_int level; /* the most verbose mesh_log_level that is logged; relaxed, since it orders nothing */
    mesh_log_fn sink; /* this field and those below are constant after initialization */
    void *context;
    bool is_json, colour;                    /* how the built-in sink formats a line */
    struct log_tail *tail;                   /* optional: keeps recent lines; set before anything is logged */
    const struct mesh_trace *(*trace)(void); /* optional: returns the caller's trace or NULL; set before logging */
    void (*wake)(void *context);             /* optional: called when log_report has new work; set before logging */
    void *wake_context;
    struct limits *limits; /* optional: counts the lines that the built-in sink drops; set before logging */

    /* The time at which log_report logs the counts in `suppressed`, or 0 if there are none. It is set after a count is
     * raised, and cleared before the counts are read. It is sequentially consistent, so no count is missed. */
    _Atomic uint64_t report_ns;
    struct log_suppressed suppressed[LOG_LIMITED_MAX];
};

/* Initializes a logger that passes messages up to `level` to sink. If sink is NULL or mesh_log_json, the built-in sink
 * writes text or JSON to stderr. The logger must not move, and needs no teardown. */
void log_init(struct logger *logger, mesh_log_level level, mesh_log_fn sink, void *context);

void log_set_level(struct logger *logger, mesh_log_level level);

/* Whether the calling thread runs a strict test, which must see messages of this level even if they are not logged. */
bool log_is_checked(struct logger *logger, mesh_log_level level);

static inline bool log_enabled(struct logger *logger, mesh_log_level level)
{
    return (int)level <= atomic_load_explicit(&logger->level, memory_order_relaxed) ||
           (level <= MESH_LOG_WARN && log_is_checked(logger, level));
}

/* Timestamps a message of the application and passes it to the sink, if its level is enabled. */
void log_forward(struct logger *logger, mesh_log_level level, const char *message, const mesh_log_field *fields,
                 size_t count);

/* Marks a field as unused if is_unused is true, so that the text format omits it. Callbacks and JSON get all fields,
 * since programs may read them by position. */
mesh_log_field log_unused_if(bool is_unused, mesh_log_field field);

/* Logs one of Mesh's own messages, which may fail a strict test. The text format omits fields whose text is empty. */
void log_emit(struct logger *logger, mesh_log_level level, const char *message, const mesh_log_field *fields,
              size_t count);

/* Logs one of Mesh's own messages, after removing the fields with empty text from the array. fields[0] always stays. */
void log_emit_filled(struct logger *logger, mesh_log_level level, const char *message, mesh_log_field *fields,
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

/* Limits how often one kind of message is logged in each second. Initialize it with LOG_LIMIT(per_second). */
struct log_limit {
    uint32_t per_second;
    _Atomic uint64_t window; /* high 32 bits: the current second; low 32 bits: messages attempted in that second */
};

#define LOG_LIMIT(n)                                                                                                   \
    {                                                                                                                  \
        (n), 0                                                                                                         \
    }

/* Returns whether a message may be logged at now_ns (from clock_now_ns). */
bool log_limit_pass(struct log_limit *limit, uint64_t now_ns);

/* Returns whether the rate limit lets a message be logged. It counts each suppressed message, and logs that count
 * before the next message that passes. `message` must be a string literal. */
bool log_admit(struct logger *logger, struct log_limit *limit, uint64_t now_ns, mesh_log_level level,
               const char *message);

/* Logs a message with at least one field, unless the rate limit suppresses it. */
#define log_limited(logger, limit, now_ns, level, message, ...)                                                        \
    do {                                                                                                               \
        if (log_enabled((logger), (level)) && log_admit((logger), (limit), (now_ns), (level), (message)))              \
            log_emit((logger), (level), (message), LOG_FIELDS(__VA_ARGS__), LOG_COUNT(__VA_ARGS__));                   \
    } while (0)

/* Whether log_report has something to log, now or later. */
bool log_has_unreported(const struct logger *logger);

/* Logs the counts of suppressed messages a second after the first was suppressed, so that the end of a burst is
 * reported too. If now_ns is UINT64_MAX, it logs them at once. */
void log_report(struct logger *logger, uint64_t now_ns);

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
