/* Logger, built-in sinks and rate limits: see log.h. The sinks write through log_queue.h. */
#include <assert.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/util/clock.h"
#include "base/util/load.h"
#include "base/util/log/limits.h"
#include "base/util/log/log.h"
#include "base/util/log/log_queue.h"
#include "base/util/log/log_tail.h"
#include "base/util/os/journal.h"
#include "base/util/quote.h"
#include "base/util/threads/simulation.h"

#define LOG_SECOND_NS UINT64_C(1000000000)

/* The built-in sink: formats an event as text or JSON, and queues the line for stderr. */
static void log_write_line(void *context, const mesh_log_event *event)
{
    const struct logger *logger = context;
    char room[JOURNAL_PREFIX_BYTES + LOG_JSON_MAX_BYTES], *line = stpcpy(room, journal_prefix(event->level));
    const size_t len =
        logger->is_json ? log_json_line(event, line) : log_line(event, logger->colour, line, LOG_LINE_MAX_BYTES);
    if (!log_queue_write(room, (size_t)(line - room) + len))
        limit_reached(logger->limits, LIMIT_LOG_QUEUE);
}

/* Writes an event to stderr as JSON, unqueued. Only direct calls get here: as a node's sink, log_init replaces it. */
void mesh_log_json(void *context, const mesh_log_event *event)
{
    char room[JOURNAL_PREFIX_BYTES + LOG_JSON_MAX_BYTES], *line = stpcpy(room, journal_prefix(event->level));
    (void)context;
    log_queue_bypass(room, (size_t)(line - room) + log_json_line(event, line));
}

void log_init(struct logger *logger, mesh_log_level level, mesh_log_fn sink, void *context)
{
    const int saved = errno;
    const bool is_json = sink == mesh_log_json, is_built_in = sink == NULL || is_json;
    *logger = (struct logger){.level = (int)level,
                              .sink = is_built_in ? log_write_line : sink,
                              .context = is_built_in ? logger : context,
                              .is_json = is_json,
                              .colour = sink == NULL && isatty(STDERR_FILENO) == 1};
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
/* Shows each logged event to the tests. Only test builds call it; tests/project/signals/observer.c defines it. */
void log_observe(const mesh_log_event *event);
#endif

void log_forward(struct logger *logger, mesh_log_level level, const char *message, const mesh_log_field *fields,
                 size_t count)
{
    if ((int)level > atomic_load_explicit(&logger->level, memory_order_relaxed))
        return;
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

/* The test kit sets the log level of a killed node to 0, so the last condition ignores that node's messages. */
bool log_is_checked(struct logger *logger, mesh_log_level level)
{
    const struct simulation *test = level <= MESH_LOG_WARN ? simulation_here() : NULL;
    return test != NULL && test->is_strict && atomic_load_explicit(&logger->level, memory_order_relaxed) != 0;
}

void log_emit(struct logger *logger, mesh_log_level level, const char *message, const mesh_log_field *fields,
              size_t count)
{
    mesh_log_field marked[MESH_LOG_FIELDS_MAX];
    assert(count <= MESH_LOG_FIELDS_MAX);
    for (size_t i = 0; i < count; i++)
        marked[i] = log_unused_if(fields[i].kind != MESH_LOG_NUMBER && fields[i].bytes.len == 0, fields[i]);
    if (log_is_checked(logger, level))
        simulation_here()->check_log(simulation_here(),
                                     &(mesh_log_event){level, clock_wall_ms(), message, marked, count});
    log_forward(logger, level, message, marked, count);
}

void log_emit_filled(struct logger *logger, mesh_log_level level, const char *message, mesh_log_field *fields,
                     size_t count)
{
    size_t kept = 1;
    for (size_t i = 1; i < count; i++)
        if (fields[i].kind == MESH_LOG_NUMBER || fields[i].bytes.len > 0)
            fields[kept++] = fields[i];
    log_emit(logger, level, message, fields, kept);
}

bool log_limit_pass(struct log_limit *limit, uint64_t now_ns)
{
    const uint64_t second = now_ns / LOG_SECOND_NS & UINT32_MAX;
    uint64_t old = atomic_load_explicit(&limit->window, memory_order_relaxed), next;
    /* The accesses are relaxed, because `window` is the only state that the rate limit changes. */
    do {
        /* Only a later second starts a new window. A thread with a slightly old `now_ns` counts in the current one. */
        if ((uint32_t)(second - (old >> 32)) - 1 < UINT32_MAX / 2)
            next = second << 32 | 1;
        else
            next = (uint32_t)old == UINT32_MAX ? old : old + 1;
    } while (
        !atomic_compare_exchange_weak_explicit(&limit->window, &old, next, memory_order_relaxed, memory_order_relaxed));
    return (uint32_t)next <= limit->per_second;
}

static struct log_suppressed *log_suppressed_of(struct logger *logger, const char *message)
{
    for (size_t i = 0;; i++) {
        assert(i < LOG_LIMITED_MAX);
        struct log_suppressed *entry = &logger->suppressed[i];
        const char *owner = atomic_load(&entry->message);
        if ((owner == NULL && atomic_compare_exchange_strong(&entry->message, &owner, message)) || owner == message)
            return entry;
    }
}

static void log_report_suppressed(struct logger *logger, struct log_suppressed *entry)
{
    const uint32_t count = atomic_exchange(&entry->count, 0);
    const mesh_log_level level = (mesh_log_level)atomic_load_explicit(&entry->level, memory_order_relaxed);
    if (count > 0)
        log_write(logger, level, "log messages suppressed by rate limit",
                  log_bytes("message", mesh_str(atomic_load(&entry->message))), log_number("dropped", count));
}

bool log_admit(struct logger *logger, struct log_limit *limit, uint64_t now_ns, mesh_log_level level,
               const char *message)
{
    struct log_suppressed *entry = log_suppressed_of(logger, message);
    if (log_limit_pass(limit, now_ns) || log_is_checked(logger, level)) {
        log_report_suppressed(logger, entry);
        return true;
    }
    atomic_store_explicit(&entry->level, (int)level, memory_order_relaxed);
    atomic_fetch_add(&entry->count, 1);
    if (!log_has_unreported(logger) &&
        atomic_compare_exchange_strong(&logger->report_ns, &(uint64_t){0}, now_ns + LOG_SECOND_NS) &&
        logger->wake != NULL)
        logger->wake(logger->wake_context);
    return false;
}

bool log_has_unreported(const struct logger *logger)
{
    return atomic_load(&logger->report_ns) != 0;
}

void log_report(struct logger *logger, uint64_t now_ns)
{
    const uint64_t report_ns = atomic_load(&logger->report_ns);
    if (report_ns == 0 || now_ns < report_ns)
        return;
    atomic_store(&logger->report_ns, 0);
    for (size_t i = 0; i < LOG_LIMITED_MAX; i++)
        log_report_suppressed(logger, &logger->suppressed[i]);
}
