/* A log sink that keeps its lines: see logged.h. */
#include "support/logged.h"

#include <fnmatch.h>
#include <pthread.h>
#include <time.h>

#include "base/util/log/log.h"
#include "project/signals/observer.h"
#include "support/check.h"

enum { LOGGED_LINES = 256, LOGGED_WAIT_S = 60 };

static struct {
    pthread_mutex_t lock;
    pthread_cond_t added;
    /* The number of lines so far. Line n is in slot n % LOGGED_LINES, which is emptied when the line is taken. */
    size_t count;
    char lines[LOGGED_LINES][LOG_LINE_MAX_BYTES];
} logged = {.lock = PTHREAD_MUTEX_INITIALIZER, .added = PTHREAD_COND_INITIALIZER};

static int logged_records_fd;

__attribute__((constructor)) static void logged_init(void)
{
    logged_records_fd = signal_open(getenv("MESH_TEST_SIGNALS"));
}

/* The library records nothing in the preset release, or when it is out of descriptors. */
static void logged_record(const char *kind, const char *text)
{
    signal_write(logged_records_fd, kind, text);
}

void logged_sink(void *context, const mesh_log_event *event)
{
    char line[LOG_LINE_MAX_BYTES];
    (void)context;
    line[log_line(event, false, line, sizeof line) - 1] = '\0';
    observer_each_signal(event, logged_record);
    pthread_mutex_lock(&logged.lock);
    snprintf(logged.lines[logged.count++ % LOGGED_LINES], LOG_LINE_MAX_BYTES, "%s", strchr(line, ' ') + 1);
    pthread_cond_broadcast(&logged.added);
    pthread_mutex_unlock(&logged.lock);
}

/* Returns the n-th oldest slot. The lock is held. */
static char *logged_slot(size_t n)
{
    return logged.lines[(logged.count + n) % LOGGED_LINES];
}

static bool logged_matches(const char *pattern, const char *line)
{
    return line[0] != '\0' && fnmatch(pattern, line, FNM_NOESCAPE) == 0;
}

/* Removes the oldest matching line, and returns whether there was one. The caller holds the lock. */
static bool logged_remove(const char *pattern)
{
    for (size_t n = 0; n < LOGGED_LINES; n++)
        if (logged_matches(pattern, logged_slot(n))) {
            logged_slot(n)[0] = '\0';
            return true;
        }
    return false;
}

void logged_take(const char *file, int line, const char *format, ...)
{
    const struct timespec deadline = {.tv_sec = time(NULL) + LOGGED_WAIT_S};
    char pattern[LOG_LINE_MAX_BYTES];
    va_list args;
    va_start(args, format);
    vsnprintf(pattern, sizeof pattern, format, args);
    va_end(args);

    pthread_mutex_lock(&logged.lock);
    bool found = logged_remove(pattern);
    while (!found && pthread_cond_timedwait(&logged.added, &logged.lock, &deadline) == 0)
        found = logged_remove(pattern);
    for (size_t n = 0; !found && n < LOGGED_LINES; n++)
        if (logged_slot(n)[0] != '\0')
            fprintf(stderr, "logged: %s\n", logged_slot(n));
    pthread_mutex_unlock(&logged.lock);
    if (!found)
        fail_msg("%s:%d: not logged: %s", file, line, pattern);
}

size_t logged_count(const char *pattern)
{
    size_t count = 0;
    pthread_mutex_lock(&logged.lock);
    for (size_t n = 0; n < LOGGED_LINES; n++)
        count += logged_matches(pattern, logged_slot(n));
    pthread_mutex_unlock(&logged.lock);
    return count;
}

void logged_clear(void)
{
    pthread_mutex_lock(&logged.lock);
    for (size_t n = 0; n < LOGGED_LINES; n++)
        logged_slot(n)[0] = '\0';
    pthread_mutex_unlock(&logged.lock);
}
