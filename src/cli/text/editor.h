/* Lines that somebody types at a terminal: edited with the usual keys (those of emacs, or what ~/.editrc says), with
 * history, search in it by Ctrl-R, and completion by Tab.
 *
 * The work is libedit's. One editor at a time, in one thread; it has the signals of cli/text/signals.h. */
#ifndef CLI_TEXT_EDITOR_H
#define CLI_TEXT_EDITOR_H

#include "shell/complete.h"

struct editor;

/* Finds what could stand before the cursor, as shell_complete does; text: the line up to there. */
typedef void (*editor_complete_fn)(void *context, const char *text, size_t len, struct shell_candidates *out);

/* Takes the terminal of stdin and stdout. NULL: they are none that a cursor moves on. */
struct editor *editor_create(editor_complete_fn complete, void *context);

/* Gives the terminal back; NULL is allowed. */
void editor_destroy(struct editor *e);

/* Adds a line, without its end, to those that the keys bring back. */
void editor_remember(struct editor *e, const char *line);

enum editor_event {
    EDITOR_LINE,    /* there is one */
    EDITOR_DROPPED, /* Ctrl-C: what was typed is not meant */
    EDITOR_END,     /* Ctrl-D, a signal that ends programs, or the terminal is gone */
};

/* Waits for a line. line: with its end, until the next call; set only with EDITOR_LINE. */
enum editor_event editor_read(struct editor *e, const char *prompt, const char **line);

#endif
