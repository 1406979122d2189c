/* Self-pipe for SIGINT, SIGTERM, SIGHUP and SIGWINCH, so that a terminal UI can poll signals along with its input. It
 * works whichever thread receives the signal, and interrupted system calls restart.
 *
 * One user at a time, on one thread. */
#ifndef CLI_TEXT_SIGNALS_H
#define CLI_TEXT_SIGNALS_H

#include <stdbool.h>

/* Installs the handlers. Returns false if the pipe cannot be created. signals_end restores the previous handlers. */
bool signals_begin(void);
void signals_end(void);

/* Returns a descriptor that is readable while a signal is pending. */
int signals_fd(void);

/* Returns the next pending signal, or 0. */
int signals_next(void);

#endif
