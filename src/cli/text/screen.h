/* A terminal that a program has for itself: another screen than the one that was there, keys as they are typed, and
 * afterwards everything as it was.
 *
 * One at a time, for one thread: SIGINT, SIGTERM, SIGHUP and SIGWINCH of the process are its own meanwhile. */
#ifndef CLI_TEXT_SCREEN_H
#define CLI_TEXT_SCREEN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Takes the terminal of stdin and stdout. False: they are none. screen_end gives it back. */
bool screen_begin(void);
void screen_end(void);

/* How many places there are; 80 and 24 where the terminal does not say. */
void screen_size(size_t *width, size_t *height);

/* Shows the text of lines, from the top, in place of what was there. False: the terminal is gone. */
bool screen_show(const char *text);

enum screen_event {
    SCREEN_TIME,   /* the time is over */
    SCREEN_RESIZE, /* the window has another size */
    SCREEN_NEWS,   /* there is something to read */
    SCREEN_LEAVE,  /* q, Ctrl-C, a signal that ends programs, or the terminal is gone */
};

/* Waits until until_ns on the clock that only goes forward, UINT64_MAX: for ever, or for what comes before. news: a
 * descriptor to be read by the caller. Keys and signals come first. */
enum screen_event screen_wait(uint64_t until_ns, int news);

#endif
