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
    LOG_QUEUE_BYTES = 512 * 1024, /* the size of each of the two buffers */
    LOG_QUEUE_WAIT_MS = 50,       /* the longest that a caller waits for its line */
    LOG_QUEUE_FLUSH_MS = 1000,
    LOG_QUEUE_FLUSH_MAX_MS = 10000,
};

/* Starts the writer thread for the first user. is_json selects the format of the report of dropped lines. Returns false
 * if no thread can be created. The queue is flushed at exit, or by the matching log_queue_close. */
MUST_CHECK bool log_queue_open(bool is_json);

/* Flushes the queue. The last user also ends the writer, unless lines remain. */
void log_queue_close(void);

/* Writes a line that ends in a newline. Returns false if the queue is full: the line is
 * then dropped, which the writer reports later. Without a writer, as in a forked child, and in a simulation, it writes
 * directly. Keeps errno, and is async-signal-safe. */
bool log_queue_write(const char *line, size_t len);

/* Writes a line on the calling thread, which may block. Keeps errno. */
void log_queue_bypass(const char *line, size_t len);

/* Wait until the queued lines are written. log_queue_flush gives up after LOG_QUEUE_FLUSH_MS without progress, or
 * LOG_QUEUE_FLUSH_MAX_MS in all; log_queue_flush_briefly, for a crash, after LOG_QUEUE_FLUSH_MS in all. Neither waits
 * if nothing was written since a flush last gave up. Async-signal-safe. */
void log_queue_flush(void);
void log_queue_flush_briefly(void);

#endif
