/* The queue of lines for standard error, which keeps a node running even while nobody reads its log.
 *
 * A writer thread makes the write calls, which can block. A caller waits briefly for its line, so the line is normally
 * written when the call returns. Lines keep their order. The state is global, like the descriptor. */
#ifndef BASE_UTIL_LOG_LOG_QUEUE_H
#define BASE_UTIL_LOG_LOG_QUEUE_H

#include <stdbool.h>
#include <stddef.h>

#include "base/util/os/must_check.h"

enum {
    LOG_QUEUE_BYTES = 512 * 1024, /* the size of each of the queue's two buffers */
    LOG_QUEUE_WAIT_MS = 50,       /* the longest time that a caller waits for its line to be written */
    LOG_QUEUE_FLUSH_MS = 1000,
    LOG_QUEUE_FLUSH_MAX_MS = 10000,
};

/* Registers a user of the queue, and starts the writer thread for the first one. is_json selects how dropped lines are
 * reported. Returns false if no thread can be created. The queue is flushed at exit, or by log_queue_close. */
MUST_CHECK bool log_queue_open(bool is_json);

/* Flushes the queue. When the last user closes it, the writer thread ends too, unless unwritten lines remain. */
void log_queue_close(void);

/* Writes a line that ends in a newline. If the queue is full, it drops the line and returns false; the writer thread
 * reports that later. In a simulation, or without a writer thread (as in a forked child), it writes directly to stderr.
 * It preserves errno, and is async-signal-safe. */
bool log_queue_write(const char *line, size_t len);

/* Writes a line directly to stderr, without the queue, so the calling thread may block. Preserves errno. */
void log_queue_bypass(const char *line, size_t len);

/* These wait until the queued lines are written, and are async-signal-safe. log_queue_flush gives up after
 * LOG_QUEUE_FLUSH_MS without progress, or after LOG_QUEUE_FLUSH_MAX_MS in all. log_queue_flush_briefly, for a crash,
 * waits at most LOG_QUEUE_FLUSH_MS. Neither waits if nothing was written since a flush last gave up. */
void log_queue_flush(void);
void log_queue_flush_briefly(void);

#endif
