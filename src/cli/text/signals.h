/* Self-pipe for SIGWINCH and the signals of shutdown.h, so that a command can poll them along with its input. It
 * works whichever thread receives the signal, and interrupted system calls restart.
 *
 * Used by one thread. */
#ifndef CLI_TEXT_SIGNALS_H
#define CLI_TEXT_SIGNALS_H

#include <stdbool.h>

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
