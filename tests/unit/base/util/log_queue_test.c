/*
 * Tests of the queue of log lines for standard error. The tests replace standard error by a pipe whose reader is slow
 * or stops.
 */
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/util/log/log.h"
#include "base/util/log/log_queue.h"
#include "base/util/os/os_clock.h"
#include "support/check.h"
#include "support/limits.h"

enum { PATIENCE_MS = 60000, PIPE_BYTES = 4096 };

static struct logger logger;
static int original, reader;

static void redirect(mesh_log_fn sink, int flags)
{
    int ends[2];
    assert_int_equal(pipe2(ends, flags), 0);
    assert_true(fcntl(ends[0], F_SETPIPE_SZ, PIPE_BYTES) >= PIPE_BYTES);
    reader = ends[0];
    log_init(&logger, MESH_LOG_INFO, sink, NULL);
    logger.limits = limits_create(limits_ignore_wake, NULL);
    assert_true(log_queue_open(sink != NULL));
    original = dup(STDERR_FILENO);
    dup2(ends[1], STDERR_FILENO);
    close(ends[1]);
}

static int restore(void **state)
{
    (void)state;
    log_queue_close();
    dup2(original, STDERR_FILENO);
    close(original);
    close(reader);
    free(logger.limits);
    return 0;
}

FIXTURE(NULL, restore)

static void log_numbered(int64_t number)
{
    static const char filler[900] = {0};
    log_write(&logger, MESH_LOG_INFO, "line", log_number("n", number),
              log_bytes("filler", (mesh_bytes){filler, sizeof filler}));
}

/* Returns the next line, which is valid until the next call. */
static const char *read_line(void)
{
    static char text[2 * LOG_JSON_MAX_BYTES];
    static size_t len, taken;
    memmove(text, text + taken, len -= taken);
    char *end;
    while ((end = memchr(text, '\n', len)) == NULL) {
        assert_int_equal(poll(&(struct pollfd){.fd = reader, .events = POLLIN}, 1, PATIENCE_MS), 1);
        const ssize_t n = read(reader, text + len, sizeof text - len);
        assert_true(n > 0);
        len += (size_t)n;
    }
    *end = '\0';
    taken = (size_t)(end - text) + 1;
    return text;
}

static int64_t number_after(const char *line, const char *key)
{
    const char *at = strstr(line, key);
    assert_non_null(at);
    return strtoll(at + strlen(key), NULL, 10);
}

static void overflow_and_recover(mesh_log_fn sink, int flags, const char *number_key, const char *dropped_key)
{
    enum { LINES = 3 * LOG_QUEUE_BYTES / 1000 };
    redirect(sink, flags);
    for (int i = 0; i < LINES; i++)
        log_numbered(i);
    log_queue_flush();
    assert_in_range(times_reached_in(logger.limits, "log_queue"), 1, LINES - LOG_QUEUE_BYTES / LOG_JSON_MAX_BYTES);
    const int64_t dropped = (int64_t)times_reached_in(logger.limits, "log_queue");

    for (int i = 0; i < LINES - dropped; i++)
        assert_int_equal(number_after(read_line(), number_key), i);
    assert_int_equal(number_after(read_line(), dropped_key), dropped);
    log_numbered(LINES);
    assert_int_equal(number_after(read_line(), number_key), LINES);
    record_recovery("log_queue");
}

TEST(an_unread_log_keeps_the_oldest_lines_and_reports_the_rest)
{
    overflow_and_recover(NULL, 0, " n=", "WARN log lines dropped because standard error was blocked dropped=");
}

TEST(so_does_a_log_in_json_that_does_not_block)
{
    overflow_and_recover(mesh_log_json, O_NONBLOCK, "\"n\":", "was blocked\",\"dropped\":");
}

enum { SLOW_LINES = 400, SLOW_READ_MS = 8 };
static _Atomic int lines_read;
static _Atomic bool is_logged;

static void *read_slowly(void *arg)
{
    for (; lines_read < SLOW_LINES; lines_read++) {
        (void)read_line();
        if (!is_logged)
            os_sleep_ns(SLOW_READ_MS * NS_PER_MS);
    }
    return arg;
}

/* The reader is slow, but no single wait for it reaches LOG_QUEUE_WAIT_MS. */
TEST(a_slow_reader_does_not_set_the_pace)
{
    pthread_t thread;
    redirect(NULL, 0);
    assert_int_equal(pthread_create(&thread, NULL, read_slowly, NULL), 0);
    for (int i = 0; i < SLOW_LINES; i++)
        log_numbered(i);
    const int read_meanwhile = lines_read;
    is_logged = true;
    pthread_join(thread, NULL);
    assert_in_range(read_meanwhile, 0, SLOW_LINES / 2);
}

/* The reader takes several times LOG_QUEUE_FLUSH_MS in total, because the pipe holds only a few lines. */
TEST(a_flush_waits_for_a_reader_that_makes_progress)
{
    pthread_t thread;
    lines_read = 0;
    is_logged = false;
    redirect(NULL, 0);
    for (int i = 0; i < SLOW_LINES; i++)
        log_numbered(i);
    assert_int_equal(pthread_create(&thread, NULL, read_slowly, NULL), 0);
    log_queue_flush();
    const int read_meanwhile = lines_read;
    is_logged = true;
    pthread_join(thread, NULL);
    assert_in_range(read_meanwhile, SLOW_LINES - 20, SLOW_LINES);
}

TEST(a_forked_child_writes_its_own_lines)
{
    redirect(NULL, 0);
    const pid_t child = fork();
    if (child == 0) {
        log_numbered(7);
        _exit(0);
    }
    assert_int_equal(number_after(read_line(), " n="), 7);
    assert_int_equal(waitpid(child, NULL, 0), child);
}
