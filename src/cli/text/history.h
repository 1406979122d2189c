/* What was typed in a shell, kept for the next one: an expression a line, the newest last, in a file that only its
 * owner can read.
 *
 * Shells that run at the same time add to one file, under its lock; none writes over what another has added. Any
 * thread; may wait for the lock. */
#ifndef CLI_TEXT_HISTORY_H
#define CLI_TEXT_HISTORY_H

#include <stdbool.h>
#include <stddef.h>

#include <mesh/error.h>

enum {
    HISTORY_MAX_BYTES = 256 * 1024, /* of the file; beyond it the older half goes */
    HISTORY_MAX_LINE = 16 * 1024,   /* bytes; what is longer is not kept */
};

/* Where XDG's base directories have it: $XDG_STATE_HOME/mesh/shell_history, else ~/.local/state/mesh/shell_history.
 * False: there is neither, or the path is too long. */
bool history_path(char *path, size_t size);

/* Gives each line to take, the oldest first, as far as they are within the bounds. A file that is not there has none,
 * and neither has what is no file, such as /dev/null. False, with the reason: it cannot be read. */
bool history_load(const char *path, void (*take)(void *context, const char *line), void *context, mesh_reason *reason);

/* Adds a line, without its end; the file is made if need be, with the folders that it is in. False, with the reason: it
 * cannot be written. */
bool history_add(const char *path, const char *line, mesh_reason *reason);

/* Writes an expression of one or more lines as one that means the same: without comments, \n for the line ends in
 * quotes. text: len bytes and a NUL. out: room for 2 * len + 1 bytes. Returns the length. */
size_t history_fold(const char *text, size_t len, char *out);

#endif
