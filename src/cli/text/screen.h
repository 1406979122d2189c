/* Full-screen terminal mode: switches to the alternate screen with unbuffered keys, and restores both afterwards.
 *
 * One user at a time, on one thread. It handles SIGINT, SIGTERM, SIGHUP and SIGWINCH while active. */
#ifndef CLI_TEXT_SCREEN_H
#define CLI_TEXT_SCREEN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Enters full-screen mode. Returns false if stdin or stdout is not a terminal. */
bool screen_begin(void);
void screen_end(void);

/* Window size in terminal cells. */
struct size {
    size_t width, height; /* 0 for unlimited */
};

/* Returns the terminal size, or 80 by 24 if it is unknown. */
struct size screen_size(void);

/* Replaces the screen contents with newline-terminated lines. Returns false if the terminal was closed. */
bool screen_show(const char *text);

enum screen_event {
    SCREEN_TIMEOUT,  /* the deadline passed */
    SCREEN_RESIZE,   /* the window was resized */
    SCREEN_READABLE, /* the caller's descriptor is readable */
    SCREEN_QUIT,     /* q, Ctrl-C, a termination signal, or the terminal was closed */
};

/* Waits for an event or until until_ns on the monotonic clock (UINT64_MAX: no deadline). Also polls `fd`, which the
 * caller reads. Keys and signals take priority. */
enum screen_event screen_wait(uint64_t until_ns, int fd);

#endif
