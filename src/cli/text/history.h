/* Persistent shell history: one expression per line, newest last, in a file with mode 0600.
 *
 * Concurrent shells append under a file lock, so no entry is overwritten. Thread-safe; may block on the lock. */
#ifndef CLI_TEXT_HISTORY_H
#define CLI_TEXT_HISTORY_H

#include <stdbool.h>
#include <stddef.h>

#include <mesh/error.h>

enum {
    HISTORY_MAX_BYTES = 256 * 1024, /* at this file size the older half is dropped */
    HISTORY_MAX_LINE = 16 * 1024,   /* bytes; longer lines are not saved */
};

/* Formats $XDG_STATE_HOME/mesh/shell_history, else ~/.local/state/mesh/shell_history. Returns false if neither
 * XDG_STATE_HOME nor HOME is an absolute path, or the result is too long. */
bool history_path(char *path, size_t size);

/* Calls `visit` for each line within the size limits, oldest first. A missing or non-regular file, such as /dev/null,
 * counts as empty. On a read error, returns false and sets `reason`. */
bool history_load(const char *path, void (*visit)(void *context, const char *line), void *context, mesh_reason *reason);

/* Appends a line, given without its newline. Creates the file and its directories if needed. On a write error, returns
 * false and sets `reason`. */
bool history_add(const char *path, const char *line, mesh_reason *reason);

/* Joins a multi-line expression into one equivalent line: drops comments and escapes newlines in strings. `text` has
 * len bytes plus a NUL; `out` needs 2 * len + 1 bytes. Returns the new length. */
size_t history_join_lines(const char *text, size_t len, char *out);

#endif
