/* The log of refused sockets, joins and requests. A browser hides why a socket was refused, so the operator must be
 * able to read it. The loops only count a refusal, and the gateway's own thread writes at most one line a minute for
 * each reason. A flood with one reason therefore neither fills the log nor hides another reason. */
#ifndef GATEWAY_HTTP_REFUSAL_LOG_H
#define GATEWAY_HTTP_REFUSAL_LOG_H

#include <pthread.h>
#include <stdint.h>

enum { REFUSAL_LOG_REASONS = 128, REFUSAL_LOG_TEXT_SIZE = 256, REFUSAL_LOG_QUIET_MS = 60000 };

/* Initialize the lock, and zero the rest. */
struct refusal_log {
    pthread_mutex_t lock; /* a leaf lock: no other lock is taken under it */
    struct refusal_log_entry {
        char text[REFUSAL_LOG_TEXT_SIZE]; /* the reason, or "" if the entry is unused */
        char example[96];
        uint64_t count, next_ms;        /* the refusals since the last line, and the earliest time of the next line */
    } entries[REFUSAL_LOG_REASONS + 1]; /* the last entry counts the reasons for which there was no room */
};

/* Counts a refusal of `what`, such as "join". `name` and `message` give its reason, and must contain no text from the
 * client. `example` may be NULL, or text from the client that cannot be a secret. All strings are copied.
 * Thread-safe. */
void refusal_log_note(struct refusal_log *log, const char *what, const char *name, const char *message,
                      const char *example);

/* Passes the lines that are due to `put`, without holding the lock. */
void refusal_log_report(struct refusal_log *log, uint64_t now_ms, void (*put)(void *context, const char *line),
                        void *context);

#endif
