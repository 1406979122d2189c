/* Line editor for the shell, based on libedit: Emacs keys or ~/.editrc, history, Ctrl-R search and Tab completion.
 *
 * Only one editor may exist at a time, used by one thread. It requires signals_begin. */
#ifndef CLI_TEXT_EDITOR_H
#define CLI_TEXT_EDITOR_H

#include "cli/shell/complete.h"

struct editor;

/* Computes completions like shell_complete. `text` is the line up to the cursor. */
typedef void (*editor_complete_fn)(void *context, const char *text, size_t len, struct shell_candidates *out);

/* Takes over the terminal. Returns NULL unless stdin and stdout are a terminal with cursor movement. */
struct editor *editor_create(editor_complete_fn complete, void *context);

/* Restores the terminal. Accepts NULL. */
void editor_destroy(struct editor *e);

/* Adds a line, without its newline, to the in-memory history. */
void editor_add_history(struct editor *e, const char *line);

enum editor_event {
    EDITOR_LINE,    /* a line was entered */
    EDITOR_DROPPED, /* Ctrl-C discarded the line */
    EDITOR_END,     /* Ctrl-D, a termination signal, or the terminal was closed */
};

/* Waits for input. On EDITOR_LINE, *line includes its newline and is valid until the next call. */
enum editor_event editor_read(struct editor *e, const char *prompt, const char **line);

#endif
