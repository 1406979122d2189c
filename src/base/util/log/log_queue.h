/* The queue of lines for standard error, which lets a node run on while nobody reads its log.
 *
 * A writer thread makes the calls that can block. A caller waits briefly for its line, so with a healthy reader the
 * line is written when the call returns. Lines keep their order. The state is global, like the descriptor. */
#ifndef BASE_UTIL_LOG_LOG_QUEUE_H
#define BASE_UTIL_LOG_LOG_QUEUE_H

#include <stdbool.h>
#include <stddef.h>

#include "base/util/os/must_check.h"

enum {
    LOG_QUEUE_BYTES = 512 * 1024, /* besides as many that the writer has taken */
    LOG_QUEUE_WAIT_MS = 50,       /* for one line */
    LOG_QUEUE_FLUSH_MS = 1000,
    LOG_QUEUE_FLUSH_MAX_MS = 10000,
};

/* Starts the writer for the first user. is_json selects the format of the line that reports dropped ones. Returns false
 * if the system has no thread. Otherwise the queue is flushed at exit, or by the matching log_queue_close. */
MUST_CHECK bool log_queue_open(bool is_json);

/* Flushes the queue. The last user also ends the writer, unless lines remain. */
void log_queue_close(void);

/* Writes a line that ends in a newline. Returns false if the queue is full: the line is
 * then dropped, which the writer reports later. Without a writer, as in a forked child, and in a simulation, it writes
 * directly. Keeps errno, and is async-signal-safe. */
bool log_queue_write(const char *line, size_t len);

/* Writes a line on the calling thread, which may block. Keeps errno. */
void log_queue_bypass(const char *line, size_t len);

/* Waits for the queued lines until the reader has paused for LOG_QUEUE_FLUSH_MS, or for LOG_QUEUE_FLUSH_MAX_MS in all.
 * The second function, for a crash, waits for LOG_QUEUE_FLUSH_MS in all. Neither waits if nothing was written since
 * such a wait failed. Async-signal-safe. */
void log_queue_flush(void);
void log_queue_flush_briefly(void);

#endif
