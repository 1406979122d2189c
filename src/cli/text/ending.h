/* How a node in the foreground is told to end: by SIGTERM, SIGINT or SIGHUP (its terminal is closed; under nohup that
 * one is nothing). Orderly by the first, at once by one that comes a second later or more: `timeout` and a terminal
 * send the first one twice. One node a process. */
#ifndef CLI_TEXT_ENDING_H
#define CLI_TEXT_ENDING_H

#include <stdbool.h>
#include <stdint.h>

/* They are held back from here on, in this thread and in those that it starts, until ending_await takes one. */
void ending_hold(void);

/* Waits for one of them; false when none has come within timeout_ms. */
bool ending_await(uint32_t timeout_ms);

/* The next one ends the program as if nobody had asked for it, unless it belongs to the one that ending_await took. */
void ending_release(void);

#endif
