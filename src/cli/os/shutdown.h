/* Shutdown signals for a foreground node: SIGTERM, SIGINT, and SIGHUP unless it is ignored (nohup).
 *
 * The first signal starts a graceful shutdown. Another one kills the program if it arrives at least a second later;
 * `timeout` and terminals can deliver the first one twice. The state is global to the OS process. */
#ifndef CLI_OS_SHUTDOWN_H
#define CLI_OS_SHUTDOWN_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>

struct logger;

void shutdown_signal_set(sigset_t *set);

/* Blocks the signals in this thread and in those that it creates afterwards, and starts a thread that takes them.
 * Returns false if that cannot be started. */
bool shutdown_watch_signals(void);

/* Waits until that thread has taken a signal. Returns false on timeout. */
bool shutdown_await(uint32_t timeout_ms);

/* These log the beginning and the end of a node's stop, if a signal has caused it. The log of a failed start ends with
 * its error instead. */
void shutdown_log_begin(struct logger *log);
void shutdown_log_end(struct logger *log, int exit_code);

/* Flushes the log and stdout, each for at most a second. Returns false if stdout is blocked: exit would wait for it.
 * Call it once, as the program ends. */
bool shutdown_flush(void);

/* Returns the first signal, or 0. */
int shutdown_signal(void);

/* In place of shutdown_watch_signals, a command can poll a self-pipe along with its input, for these signals and
 * SIGWINCH. It works whichever thread receives the signal, and interrupted system calls restart. One thread uses it. */

/* Installs the handlers for the rest of the program. Call it once. Returns false if the pipe cannot be created. */
bool signals_begin(void);

/* While interactive, SIGINT is reported but requests no shutdown. */
void signals_set_interactive(bool interactive);

/* Returns a descriptor that is readable while a signal is pending. */
int signals_fd(void);

/* Returns the next pending signal, else shutdown_signal(). Call it before polling. */
int signals_next(void);

/* Waits until fd is readable. Returns false at a signal, except for SIGWINCH, which stays pending. */
bool signals_await_readable(int fd);

#endif
