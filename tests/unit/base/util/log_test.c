/* Tests of logging: events passed to sinks, line formats, truncation, escaping and rate limits. */
#include <fcntl.h>
#include <pthread.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/util/clock.h"
#include "base/util/log/log.h"
#include "support/check.h"

/* 2026-11-23T21:41:52.123Z */
#define WHEN_MS 1795470112123U

/* A sink that keeps the last message, as a line. */
struct capture {
    int messages;
    mesh_log_event last;
    char line[LOG_LINE_MAX_BYTES + 1];
};

static void keep(void *context, const mesh_log_event *event)
{
    struct capture *c = context;
    c->messages++;
    c->last = *event;
    mesh_log_event fixed = *event;
    fixed.wall_ms = WHEN_MS;
    c->line[log_line(&fixed, false, c->line, LOG_LINE_MAX_BYTES)] = 0;
}

static const char *line_of(const mesh_log_field *field, size_t count)
{
    static char line[LOG_LINE_MAX_BYTES + 1];
    const mesh_log_event event = {MESH_LOG_INFO, WHEN_MS, "m", field, count};
    line[log_line(&event, false, line, LOG_LINE_MAX_BYTES)] = 0;
    return line;
}

static const char *line_of_one(mesh_log_field field)
{
    return line_of(&field, 1);
}

#define START "2026-11-23T21:41:52.123Z INFO m"

TEST(a_long_message_or_name_keeps_its_beginning)
{
    char text[2 * LOG_LINE_MAX_BYTES + 1] = "", line[LOG_LINE_MAX_BYTES];
    memset(text, 'x', sizeof text - 1);
    assert_non_null(strstr(line_of_one(log_name("k", mesh_str(text))), "xxx...\n"));
    for (size_t i = 0; i < sizeof text - 1; i++)
        text[i] = "é"[i % 2];
    for (size_t size = sizeof line - 1; size <= sizeof line; size++) {
        const size_t len = log_line(&(mesh_log_event){.level = MESH_LOG_ERROR, .message = text}, false, line, size);
        assert_memory_equal(line + len - 6, "é...\n", 6);
    }
}

TEST(a_message_reaches_the_sink_with_its_fields)
{
    struct capture c = {0};
    struct logger logger;
    log_init(&logger, MESH_LOG_INFO, keep, &c);
    const uint64_t before = clock_wall_ms();
    log_write(&logger, MESH_LOG_WARN, "message", log_name("module", mesh_str("Counter")),
              log_bytes("id", mesh_str("c1")));
    assert_int_equal(c.messages, 1);
    assert_int_equal(c.last.level, MESH_LOG_WARN);
    assert_int_equal(c.last.count, 2);
    assert_in_range(c.last.wall_ms, before, clock_wall_ms());
    assert_string_equal(c.line, "2026-11-23T21:41:52.123Z WARN message module=Counter id=\"c1\"\n");
    log_text(&logger, MESH_LOG_ERROR, "no fields");
    assert_string_equal(c.line, "2026-11-23T21:41:52.123Z ERROR no fields\n");
}

static mesh_log_field count_call(int *calls)
{
    (*calls)++;
    return log_number("n", 1);
}

static void keep_json(void *context, const mesh_log_event *event)
{
    char *line = context;
    line[log_json_line(event, line)] = '\0';
}

TEST(only_the_text_format_omits_unused_fields)
{
    const mesh_log_field fields[] = {log_name("peer", mesh_str("")), log_number("casts", 0),
                                     log_bytes("why", mesh_str(NULL)), log_bytes("id", mesh_str("a")),
                                     log_unused_if(true, log_number("n", 0))};
    char json[LOG_JSON_MAX_BYTES + 1];
    struct capture c = {0};
    struct logger logger;
    log_init(&logger, MESH_LOG_INFO, keep_json, json);
    log_emit(&logger, MESH_LOG_INFO, "m", fields, 5);
    assert_non_null(strstr(json, "\"peer\":\"\",\"casts\":0,\"why\":\"\",\"id\":\"a\",\"n\":0}"));
    log_init(&logger, MESH_LOG_INFO, keep, &c);
    log_emit(&logger, MESH_LOG_INFO, "m", fields, 5);
    assert_string_equal(c.line, START " casts=0 id=\"a\"\n");
    log_forward(&logger, MESH_LOG_INFO, "m", fields, 4);
    assert_string_equal(c.line, START " peer=\"\" casts=0 why=\"\" id=\"a\"\n");
}

TEST(disabled_levels_do_not_evaluate_fields)
{
    struct capture c = {0};
    struct logger logger;
    int calls = 0;
    log_init(&logger, MESH_LOG_WARN, keep, &c);
    log_write(&logger, MESH_LOG_INFO, "message", count_call(&calls));
    log_text(&logger, MESH_LOG_DEBUG, "message");
    assert_int_equal(c.messages, 0);
    assert_int_equal(calls, 0);
    log_set_level(&logger, MESH_LOG_DEBUG);
    log_write(&logger, MESH_LOG_DEBUG, "message", count_call(&calls));
    assert_int_equal(c.messages, 1);
    assert_int_equal(calls, 1);
}

TEST(values_are_escaped)
{
    assert_string_equal(line_of_one(log_name("k", mesh_str("a-b_c.D@h:1/+"))), START " k=a-b_c.D@h:1/+\n");
    assert_string_equal(line_of_one(log_name("k", mesh_str("a b"))), START " k=\"a b\"\n");
    assert_string_equal(line_of_one(log_name("k", mesh_str("a=b"))), START " k=\"a=b\"\n");
    assert_string_equal(line_of_one(log_name("k", mesh_str(NULL))), START " k=\"\"\n");
    assert_string_equal(line_of_one(log_bytes("k", mesh_str("\"\\\n\r\t"))), START " k=\"\\\"\\\\\\n\\r\\t\"\n");
    assert_string_equal(line_of_one(log_bytes("k", (mesh_bytes){"\0\x1b[31m\x7f\xc3", 8})),
                        START " k=\"\\x00\\x1b[31m\\x7f\\xc3\"\n");
    assert_string_equal(line_of_one(log_name("k", mesh_str("größe 大"))), START " k=\"größe 大\"\n");
    assert_string_equal(line_of_one(log_name("k", mesh_str("\xef\xbb\xbf!"))), START " k=\"\\xef\\xbb\\xbf!\"\n");
    assert_string_equal(line_of_one(log_number("k", INT64_MIN)), START " k=-9223372036854775808\n");
}

TEST(every_byte_gives_one_printable_line)
{
    for (int byte = 0; byte < 256; byte++) {
        const unsigned char bytes[] = {(unsigned char)byte};
        const mesh_log_field fields[] = {log_name("a", (mesh_bytes){bytes, 1}), log_bytes("b", (mesh_bytes){bytes, 1})};
        const char *line = line_of(fields, 2);
        size_t len = strlen(line);
        assert_int_equal(line[len - 1], '\n');
        for (size_t i = 0; i < len - 1; i++)
            assert_in_range((unsigned char)line[i], 0x20, 0x7e);
    }
}

TEST(long_lines_are_truncated_at_character_boundaries)
{
    char bytes[2 * LOG_LINE_MAX_BYTES];
    memset(bytes, 0x01, sizeof bytes);
    for (size_t len = 0; len <= sizeof bytes; len += 3) {
        const char *line = line_of_one(log_bytes("k", (mesh_bytes){bytes, len}));
        size_t n = strlen(line);
        assert_true(n <= LOG_LINE_MAX_BYTES);
        if (4 * len + 64 < LOG_LINE_MAX_BYTES)
            assert_string_equal(line + n - 2, "\"\n");
        if (4 * len > LOG_LINE_MAX_BYTES)
            assert_string_equal(line + n - 8, "\\x01...\n");
    }
    /*
     * Tries buffers from the smallest allowed size on, with and without colours. Each is allocated with its exact size.
     */
    for (size_t size = 80; size < 160; size++) {
        char *line = malloc(size);
        assert_non_null(line);
        const mesh_log_field field = log_bytes("k", (mesh_bytes){bytes, 64});
        const mesh_log_event event = {MESH_LOG_ERROR, UINT64_MAX, "a message of some length", &field, 1};
        for (int colour = 0; colour < 2; colour++) {
            size_t n = log_line(&event, colour, line, size);
            assert_true(n <= size);
            assert_memory_equal(line + n - 4, "...\n", 4);
        }
        free(line);
    }
}

TEST(the_default_sink_writes_a_line_at_a_time)
{
    int ends[2];
    /* With O_DIRECT, each read returns the bytes of one write. */
    assert_int_equal(pipe2(ends, O_NONBLOCK | O_DIRECT), 0);
    const int original = dup(STDERR_FILENO);
    dup2(ends[1], STDERR_FILENO);
    struct logger logger;
    log_init(&logger, MESH_LOG_INFO, NULL, NULL);
    log_write(&logger, MESH_LOG_INFO, "one", log_number("n", 1));
    log_text(&logger, MESH_LOG_INFO, "two");
    for (int i = 0; i < 1000; i++) /* a full non-blocking pipe loses lines, but does not block the logger */
        log_text(&logger, MESH_LOG_INFO, "more than a pipe holds");
    dup2(original, STDERR_FILENO);

    assert_false(logger.colour);
    char text[LOG_LINE_MAX_BYTES + 1];
    ssize_t n = read(ends[0], text, sizeof text);
    assert_in_range(n, 30, 60);
    assert_memory_equal(text + 24, " INFO one n=1\n", (size_t)n - 24);
    n = read(ends[0], text, sizeof text);
    assert_memory_equal(text + 24, " INFO two\n", (size_t)n - 24);
    assert_int_equal(text[10], 'T');
    close(original);
    close(ends[0]);
    close(ends[1]);
}

/*
 * Logs to a socket that replaces stderr, and asserts how the line begins. JOURNAL_STREAM names that socket if
 * `is_journal` is set, and another one otherwise.
 */
static void assert_line_begins(mesh_log_fn sink, mesh_log_level level, bool is_journal, const char *expected)
{
    int ends[2];
    struct stat named;
    char text[128] = "";
    assert_int_equal(socketpair(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK, 0, ends), 0);
    assert_int_equal(fstat(ends[is_journal ? 1 : 0], &named), 0);
    snprintf(text, sizeof text, "%ju:%ju", (uintmax_t)named.st_dev, (uintmax_t)named.st_ino);
    setenv("JOURNAL_STREAM", text, 1);
    const int original = dup(STDERR_FILENO);
    dup2(ends[1], STDERR_FILENO);
    struct logger logger;
    log_init(&logger, MESH_LOG_DEBUG, sink, NULL);
    logger.sink(logger.context, &(mesh_log_event){.level = level, .wall_ms = WHEN_MS, .message = "one"});
    dup2(original, STDERR_FILENO);
    unsetenv("JOURNAL_STREAM");

    const ssize_t len = read(ends[0], text, sizeof text);
    assert_true(len > 0 && text[len - 1] == '\n');
    assert_memory_equal(text, expected, strlen(expected));
    close(original);
    close(ends[0]);
    close(ends[1]);
}

TEST(only_the_journal_gets_priorities)
{
    assert_line_begins(NULL, MESH_LOG_ERROR, true, "<3>2026-");
    assert_line_begins(NULL, MESH_LOG_WARN, true, "<4>2026-");
    assert_line_begins(NULL, MESH_LOG_INFO, true, "<6>2026-");
    assert_line_begins(NULL, MESH_LOG_DEBUG, true, "<7>2026-");
    assert_line_begins(mesh_log_json, MESH_LOG_ERROR, true, "<3>{");
    assert_line_begins(NULL, MESH_LOG_ERROR, false, "2026-");
    assert_line_begins(mesh_log_json, MESH_LOG_ERROR, false, "{");
}

TEST(colours_surround_the_level_only)
{
    char line[LOG_LINE_MAX_BYTES];
    const mesh_log_event event = {MESH_LOG_WARN, WHEN_MS, "m", NULL, 0};
    size_t n = log_line(&event, true, line, sizeof line);
    const char want[] = "2026-11-23T21:41:52.123Z \033[33mWARN\033[0m m\n";
    assert_int_equal(n, sizeof want - 1);
    assert_memory_equal(line, want, n);
}

static const char *json_of(const mesh_log_field *fields, size_t count, const mesh_trace *trace)
{
    static char line[LOG_JSON_MAX_BYTES + 1];
    struct log_trace_space space;
    mesh_log_event event = {MESH_LOG_WARN, WHEN_MS, "m", fields, count};
    log_trace_add(&event, trace, &space);
    line[log_json_line(&event, line)] = 0;
    return line;
}

TEST(json_has_the_trace_and_the_fields)
{
    const mesh_log_field fields[] = {log_bytes("id", mesh_str("\"\n\xffä")), log_number("n", -1)};
    assert_string_equal(json_of(fields, 2, &(mesh_trace){{0xab}, {0xcd}, 0}),
                        "{\"time\":\"2026-11-23T21:41:52.123Z\",\"level\":\"warn\",\"msg\":\"m\","
                        "\"trace_id\":\"ab000000000000000000000000000000\",\"span_id\":\"cd00000000000000\","
                        "\"id\":\"\\\"\\u000a\\\\xffä\",\"n\":-1}\n");
}

TEST(long_json_loses_no_field)
{
    static char text[5000];
    mesh_log_field fields[MESH_LOG_FIELDS_MAX];
    memset(text, '"', sizeof text - 1);
    for (size_t i = 0; i < MESH_LOG_FIELDS_MAX; i++)
        fields[i] = i + 1 < MESH_LOG_FIELDS_MAX ? log_bytes(text, mesh_str(text)) : log_number("last", INT64_MIN);
    const char *line = json_of(fields, MESH_LOG_FIELDS_MAX, &(mesh_trace){{1}, {2}, 0});
    assert_non_null(strstr(line, "\\\"...\",\"last\":-9223372036854775808}\n"));
}

static const char bad_frame[] = "bad frame";

TEST(a_flood_is_limited_and_counted)
{
    const uint64_t second_ns = 1000000000U, start_ns = 77 * second_ns;
    struct capture c = {0};
    struct logger logger;
    struct log_limit limit = LOG_LIMIT(3);
    log_init(&logger, MESH_LOG_INFO, keep, &c);
    for (uint64_t i = 0; i < 10; i++)
        log_limited(&logger, &limit, start_ns + i, MESH_LOG_WARN, bad_frame, log_number("i", (int64_t)i));
    assert_int_equal(c.messages, 3);
    /* A time that another thread has read a moment earlier does not start a new second of the rate limit. */
    log_limited(&logger, &limit, start_ns - 1, MESH_LOG_WARN, bad_frame, log_number("i", 0));
    assert_int_equal(c.messages, 3);

    assert_true(log_admit(&logger, &limit, start_ns + second_ns, MESH_LOG_WARN, bad_frame));
    assert_string_equal(c.line, "2026-11-23T21:41:52.123Z WARN log messages suppressed by rate limit "
                                "message=\"bad frame\" dropped=8\n");
    assert_true(log_admit(&logger, &limit, start_ns + second_ns, MESH_LOG_WARN, bad_frame));
    log_report(&logger, UINT64_MAX);
    assert_int_equal(c.messages, 4);

    for (uint64_t i = 0; i < 5; i++)
        log_limited(&logger, &limit, start_ns + 5 * second_ns, MESH_LOG_WARN, bad_frame, log_number("i", 1));
    assert_int_equal(c.messages, 7);
    log_limited(&logger, &limit, start_ns + 9 * second_ns, MESH_LOG_WARN, bad_frame, log_number("i", 2));
    assert_int_equal(c.messages, 9); /* two new lines: the count of dropped messages, and this message */
    assert_string_equal(c.line, "2026-11-23T21:41:52.123Z WARN bad frame i=2\n");
}

static void count_wake(void *wakes)
{
    ++*(int *)wakes;
}

TEST(the_end_of_a_burst_is_reported_for_each_message)
{
    const uint64_t second_ns = 1000000000U, start_ns = 77 * second_ns;
    struct capture c = {0};
    struct logger logger;
    struct log_limit shared = LOG_LIMIT(1);
    int wakes = 0;
    log_init(&logger, MESH_LOG_INFO, keep, &c);
    logger.wake = count_wake;
    logger.wake_context = &wakes;
    for (uint64_t i = 0; i < 3; i++) {
        log_limited(&logger, &shared, start_ns, MESH_LOG_WARN, bad_frame, log_number("i", 0));
        log_limited(&logger, &shared, start_ns, MESH_LOG_ERROR, "bad peer", log_number("i", 0));
    }
    log_report(&logger, start_ns + second_ns - 1);
    assert_true(c.messages == 1 && wakes == 1 && log_has_unreported(&logger));
    log_report(&logger, start_ns + second_ns);
    assert_true(c.messages == 3 && !log_has_unreported(&logger));
    assert_string_equal(c.line, "2026-11-23T21:41:52.123Z ERROR log messages suppressed by rate limit "
                                "message=\"bad peer\" dropped=3\n");
}

enum { THREADS = 4, TRIES = 5000 };

struct flood {
    struct logger logger;
    struct log_limit limit;
};

static void *try_many(void *arg)
{
    struct flood *flood = arg;
    uintptr_t passed = 0;
    for (int i = 0; i < TRIES; i++)
        passed += log_admit(&flood->logger, &flood->limit, 1000000000U, MESH_LOG_WARN, bad_frame);
    return (void *)passed;
}

static void add_dropped(void *sum, const mesh_log_event *event)
{
    atomic_fetch_add((_Atomic int64_t *)sum, event->fields[1].number);
}

TEST(a_limit_holds_for_all_threads_together)
{
    struct flood flood = {.limit = LOG_LIMIT(100)};
    _Atomic int64_t dropped = 0;
    log_init(&flood.logger, MESH_LOG_INFO, add_dropped, (void *)&dropped);
    pthread_t threads[THREADS];
    uintptr_t passed = 0;
    for (size_t i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, try_many, &flood), 0);
    for (size_t i = 0; i < THREADS; i++) {
        void *result;
        assert_int_equal(pthread_join(threads[i], &result), 0);
        passed += (uintptr_t)result;
    }
    assert_int_equal(passed, 100);
    log_report(&flood.logger, UINT64_MAX);
    assert_int_equal(dropped, THREADS * TRIES - 100);
}
