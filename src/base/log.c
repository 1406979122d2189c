/* Logger, built-in sinks and rate limits: see log.h.
 *
 * The sinks write each line with a single write(2), so that lines of different threads and processes do not
 * interleave (pipes are atomic up to 4096 bytes). Write errors are ignored: logging must not stop a node. A closed pipe
 * raises SIGPIPE, which workers block; the application's threads keep their own disposition. */
#include <errno.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/load.h"
#include "base/log.h"
#include "base/log_tail.h"
#include "base/quote.h"

static void log_write_once(int fd, const char *line, size_t len)
{
    const int saved = errno;
    while (write(fd, line, len) < 0 && errno == EINTR)
        ;
    errno = saved;
}

static void log_write_line(void *context, const mesh_log_event *event)
{
    const struct logger *logger = context;
    char line[LOG_LINE_MAX_BYTES];
    log_write_once(logger->fd, line, log_line(event, logger->colour, line, sizeof line));
}

void mesh_log_json(void *context, const mesh_log_event *event)
{
    char line[LOG_JSON_MAX_BYTES];
    (void)context;
    log_write_once(STDERR_FILENO, line, log_json_line(event, line));
}

void log_init(struct logger *logger, mesh_log_level level, mesh_log_fn sink, void *context)
{
    log_init_fd(logger, level, STDERR_FILENO);
    if (sink != NULL) {
        logger->sink = sink;
        logger->context = context;
    }
}

void log_init_fd(struct logger *logger, mesh_log_level level, int fd)
{
    const int saved = errno;
    atomic_init(&logger->level, (int)level);
    logger->sink = log_write_line;
    logger->context = logger;
    logger->fd = fd;
    logger->tail = NULL;
    logger->trace = NULL;
    logger->colour = isatty(fd) == 1;
    errno = saved;
}

void log_set_level(struct logger *logger, mesh_log_level level)
{
    atomic_store_explicit(&logger->level, (int)level, memory_order_relaxed);
}

void log_trace_add(mesh_log_event *event, const mesh_trace *trace, struct log_trace_space *space)
{
    size_t count = 0;
    if (trace == NULL || event->count > MESH_LOG_FIELDS_MAX)
        return;
    space->fields[count++] = log_name("trace_id", quote_hex(trace->trace_id, sizeof trace->trace_id, space->trace_id));
    if (load_le64(trace->span_id) != 0)
        space->fields[count++] = log_name("span_id", quote_hex(trace->span_id, sizeof trace->span_id, space->span_id));
    for (size_t i = 0; i < event->count; i++)
        space->fields[count++] = event->fields[i];
    event->fields = space->fields;
    event->count = count;
}

#ifdef MESH_LOG_OBSERVED
/* Defined by tests/signals/observer.c, in builds that only tests use. */
void log_observe(const mesh_log_event *event);
#endif

void log_emit(struct logger *logger, mesh_log_level level, const char *message, const mesh_log_field *fields,
              size_t count)
{
    mesh_log_event event = {level, clock_wall_ms(), message, fields, count};
    struct log_trace_space space;
#ifdef MESH_LOG_OBSERVED
    log_observe(&event);
#endif
    if (logger->trace != NULL)
        log_trace_add(&event, logger->trace(), &space);
    if (logger->tail != NULL)
        log_tail_add(logger->tail, &event);
    logger->sink(logger->context, &event);
}

bool log_limit_pass(struct log_limit *limit, uint64_t now_ns, uint32_t *dropped)
{
    const uint64_t second = now_ns / 1000000000U & UINT32_MAX;
    uint64_t old = atomic_load_explicit(&limit->window, memory_order_relaxed), next;
    /* Relaxed: this word is the whole state. The thread that advances the second reports the previous one's drops. */
    do {
        /* A thread with a slightly stale clock reading counts towards the later second. */
        if ((uint32_t)(second - (old >> 32)) - 1 < UINT32_MAX / 2)
            next = second << 32 | 1;
        else
            next = (uint32_t)old == UINT32_MAX ? old : old + 1;
    } while (
        !atomic_compare_exchange_weak_explicit(&limit->window, &old, next, memory_order_relaxed, memory_order_relaxed));
    *dropped = 0;
    if (next >> 32 != old >> 32 && (uint32_t)old > limit->per_second && limit->per_second > 0)
        *dropped = (uint32_t)old - limit->per_second;
    return (uint32_t)next <= limit->per_second;
}

void log_dropped(struct logger *logger, mesh_log_level level, const char *message, uint32_t dropped)
{
    if (dropped > 0)
        log_emit(logger, level, "log messages suppressed by rate limit",
                 LOG_FIELDS(log_bytes("message", mesh_str(message)), log_number("dropped", dropped)), 2);
}
