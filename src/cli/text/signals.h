/* Signals as something to read beside the input of a program that has a terminal: none is missed, whatever thread takes
 * it, and none interrupts anything.
 *
 * One user at a time, in one thread: SIGINT, SIGTERM, SIGHUP and SIGWINCH of the process are its own meanwhile. */
#ifndef CLI_TEXT_SIGNALS_H
#define CLI_TEXT_SIGNALS_H

#include <stdbool.h>

/* False: there is no pipe for them. signals_end puts back what was there. */
bool signals_begin(void);
void signals_end(void);

/* Readable when one has come. */
int signals_fd(void);

/* The number of the next one; 0: none is left. */
int signals_next(void);

#endif
