/* The queue of lines for standard error, and its thread "mesh-log": see log_queue.h.
 *
 * Callers append to one buffer while the writer empties the other. Each write(2) has whole lines and at most PIPE_BUF
 * bytes, so that the lines of different processes do not interleave. Write errors are ignored.
 *
 * A crash report, which runs in a signal handler, must be able to use the queue. So threads wait on futexes, and hold
 * the spin lock only with all signals blocked. */
#include "base/util/log/log_queue.h"

#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/util/log/log.h"
#include "base/util/minmax.h"
#include "base/util/os/os_clock.h"
#include "base/util/os/wait_budget.h"
#include "base/util/threads/lock.h"
#include "base/util/threads/simulation.h"
#include "base/util/threads/threads.h"
#include "base/util/threads/wait.h"

static struct {
    _Atomic pid_t pid; /* the OS process that has the writer thread, or 0; cleared under the lock */
    _Atomic bool is_json, must_end;

    /* The total bytes queued and written so far, modulo 2^32. They are sequentially consistent, so a thread that sees
     * `written` reach its line also sees the write. */
    _Atomic uint32_t queued, written;
    _Atomic uint32_t wakes;    /* a futex word that is incremented to wake the writer thread */
    _Atomic bool is_behind;    /* a wait timed out, or a line was dropped, since the queue was last empty */
    _Atomic bool is_abandoned; /* a flush has given up, and nothing has been written since */
    struct wait_budget budget;

    struct spin lock; /* leaf lock for the fields below */
    size_t filling;   /* the index of the buffer to which callers append */
    size_t len;
    uint64_t dropped; /* the number of lines dropped since the callers' buffer became full */
} log_queue;

static char log_queue_buffers[2][LOG_QUEUE_BYTES];

static struct {
    pthread_mutex_t lock; /* protects this struct; taken before log_queue.lock */
    size_t count;
    pthread_t writer;
} log_queue_users = {.lock = PTHREAD_MUTEX_INITIALIZER};

static void log_queue_lock(sigset_t *previous)
{
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, previous);
    spin_lock(&log_queue.lock);
}

static void log_queue_unlock(const sigset_t *previous)
{
    spin_unlock(&log_queue.lock);
    pthread_sigmask(SIG_SETMASK, previous, NULL);
}

/* ---- The writer ---- */

static void log_queue_write_all(const char *text, size_t len, bool awaits_room)
{
    for (size_t done = 0; done < len;) {
        const ssize_t n = write(STDERR_FILENO, text + done, len - done);
        if (n > 0)
            done += (size_t)n;
        else if (n < 0 && errno == EAGAIN && awaits_room)
            (void)poll(&(struct pollfd){.fd = STDERR_FILENO, .events = POLLOUT}, 1, -1);
        else if (n == 0 || errno != EINTR)
            return;
    }
}

static void log_queue_write_buffer(const char *text, size_t len)
{
    for (const char *end = text + len, *next; text < end; text = next) {
        const size_t max = min_u64((size_t)(end - text), PIPE_BUF);
        const char *newline = memrchr(text, '\n', max);
        next = newline != NULL ? newline + 1 : text + max;
        log_queue_write_all(text, (size_t)(next - text), true);
        log_queue.is_abandoned = false;
        log_queue.written += (uint32_t)(next - text);
        wait_wake_all(&log_queue.written);
    }
}

/* Logs the number of dropped lines. It runs on the writer thread, which does not wait for this line to be written,
 * because the drop has set is_behind. */
static void log_queue_report(uint64_t dropped)
{
    struct logger logger;
    log_init(&logger, MESH_LOG_WARN, log_queue.is_json ? mesh_log_json : NULL, NULL);
    log_write(&logger, MESH_LOG_WARN, "log lines dropped because standard error was blocked",
              log_number("dropped", (int64_t)dropped));
}

static void *log_queue_run(void *arg)
{
    pthread_setname_np(pthread_self(), "mesh-log");
    for (uint32_t wakes = log_queue.wakes; !log_queue.must_end; wakes = log_queue.wakes) {
        sigset_t signals;
        log_queue_lock(&signals);
        const char *text = log_queue_buffers[log_queue.filling];
        const size_t len = log_queue.len;
        const uint64_t dropped = log_queue.dropped;
        log_queue.filling ^= 1;
        log_queue.len = 0;
        log_queue.dropped = 0;
        log_queue_unlock(&signals);
        if (dropped > 0)
            log_queue_report(dropped);
        log_queue_write_buffer(text, len);
        if (log_queue.written == log_queue.queued) {
            log_queue.is_behind = false;
            wait_on_word(&log_queue.wakes, wakes, UINT64_MAX);
        }
    }
    return arg;
}

static void log_queue_wake_writer(void)
{
    log_queue.wakes++;
    wait_wake_all(&log_queue.wakes);
}

/* ---- Callers ---- */

static bool log_queue_is_used(void)
{
    return log_queue.pid == getpid() && simulation_here() == NULL;
}

/* Waits until the total of written bytes has reached `count`. Returns false at the deadline. */
static bool log_queue_await(uint32_t count, uint64_t until_ns)
{
    for (uint32_t written; (int32_t)(count - (written = log_queue.written)) > 0;) {
        if (os_now_ns() >= until_ns)
            return false;
        wait_on_word(&log_queue.written, written, until_ns);
    }
    return true;
}

static void log_queue_await_line(uint32_t count)
{
    const uint64_t start_ns = os_now_ns();
    if (log_queue.is_behind || !wait_budget_allows(&log_queue.budget, start_ns))
        return;
    if (!log_queue_await(count, start_ns + LOG_QUEUE_WAIT_MS * NS_PER_MS)) {
        log_queue.is_behind = true;
        log_queue_wake_writer(); /* if the writer has just gone idle, it must wake to clear is_behind */
    }
    wait_budget_spend(&log_queue.budget, start_ns);
}

enum log_queue_outcome { LOG_QUEUE_ADDED, LOG_QUEUE_FULL, LOG_QUEUE_UNUSED };

/* Queues a line, and sets *count to the new total of queued bytes. After one line is dropped, even lines that would fit
 * are dropped until the writer takes the buffer, so that the log has a single gap. */
static enum log_queue_outcome log_queue_add(const char *line, size_t len, uint32_t *count)
{
    enum log_queue_outcome outcome = LOG_QUEUE_ADDED;
    sigset_t signals;
    log_queue_lock(&signals);
    if (log_queue.pid == 0) {
        outcome = LOG_QUEUE_UNUSED;
    } else if (log_queue.dropped > 0 || len > LOG_QUEUE_BYTES - log_queue.len) {
        outcome = LOG_QUEUE_FULL;
        log_queue.dropped++;
        log_queue.is_behind = true;
    } else {
        memcpy(log_queue_buffers[log_queue.filling] + log_queue.len, line, len);
        log_queue.len += len;
        log_queue.queued += (uint32_t)len;
        *count = log_queue.queued;
    }
    log_queue_unlock(&signals);
    return outcome;
}

void log_queue_bypass(const char *line, size_t len)
{
    const int saved = errno;
    log_queue_write_all(line, len, false);
    errno = saved;
}

bool log_queue_write(const char *line, size_t len)
{
    assert(len > 0 && len <= LOG_QUEUE_BYTES);
    const int saved = errno;
    uint32_t count = 0;
    const enum log_queue_outcome outcome = log_queue_is_used() ? log_queue_add(line, len, &count) : LOG_QUEUE_UNUSED;
    if (outcome == LOG_QUEUE_UNUSED)
        log_queue_bypass(line, len);
    if (outcome == LOG_QUEUE_ADDED) {
        log_queue_wake_writer();
        log_queue_await_line(count);
    }
    errno = saved;
    return outcome != LOG_QUEUE_FULL;
}

static void log_queue_flush_within(uint32_t max_ms)
{
    const uint64_t until_ns = os_now_ns() + max_ms * NS_PER_MS;
    /* The second round waits for the line that reports dropped lines, which the writer may queue during the first. */
    for (int round = 0; round < 2 && log_queue_is_used(); round++) {
        const uint32_t count = log_queue.queued;
        for (uint32_t written; !log_queue.is_abandoned && (int32_t)(count - (written = log_queue.written)) > 0;)
            if (os_now_ns() >= until_ns ||
                !log_queue_await(written + 1, min_u64(until_ns, os_now_ns() + LOG_QUEUE_FLUSH_MS * NS_PER_MS))) {
                log_queue.is_abandoned = true;
                return;
            }
    }
}

void log_queue_flush(void)
{
    log_queue_flush_within(LOG_QUEUE_FLUSH_MAX_MS);
}

void log_queue_flush_briefly(void)
{
    log_queue_flush_within(LOG_QUEUE_FLUSH_MS);
}

/* ---- Opening and closing ---- */

/* Resets the queue in a forked child, which has no writer thread. The parent writes the queued lines. */
static void log_queue_reset(void)
{
    memset(&log_queue, 0, sizeof log_queue);
    pthread_mutex_init(&log_queue_users.lock, NULL);
    log_queue_users.count = 0;
}

/* Registers the handlers for fork and exit. Errors are ignored: both calls fail only if memory is exhausted. */
static void log_queue_install(void)
{
    (void)pthread_atfork(NULL, NULL, log_queue_reset);
    (void)atexit(log_queue_flush);
}

bool log_queue_open(bool is_json)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, log_queue_install);
    pthread_mutex_lock(&log_queue_users.lock);
    const bool has_writer = log_queue.pid != 0 || threads_start(&log_queue_users.writer, NULL, log_queue_run, NULL);
    if (has_writer) {
        log_queue.is_json = is_json;
        log_queue.pid = getpid();
        log_queue_users.count++;
    }
    pthread_mutex_unlock(&log_queue_users.lock);
    return has_writer;
}

void log_queue_close(void)
{
    sigset_t signals;
    log_queue_flush();
    pthread_mutex_lock(&log_queue_users.lock);
    log_queue_lock(&signals);
    const bool ends = --log_queue_users.count == 0 && log_queue.written == log_queue.queued;
    if (ends)
        log_queue.pid = 0;
    log_queue_unlock(&signals);
    if (ends) {
        log_queue.must_end = true;
        log_queue_wake_writer();
        pthread_join(log_queue_users.writer, NULL);
        log_queue.must_end = false;
    }
    pthread_mutex_unlock(&log_queue_users.lock);
}
