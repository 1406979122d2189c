/* Shell history file. Each operation opens, locks and closes it. It is modified in place and never renamed, so that all
 * shells lock the same inode. */
#include "cli/text/history.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/util/reason.h"

bool history_path(char *path, size_t size)
{
    const char *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
    int len = -1;
    if (state != NULL && state[0] == '/') /* the XDG specification ignores relative paths */
        len = snprintf(path, size, "%s/mesh/shell_history", state);
    else if (home != NULL && home[0] == '/')
        len = snprintf(path, size, "%s/.local/state/mesh/shell_history", home);
    return len > 0 && (size_t)len < size;
}

/* Creates the parent directories with mode 0700. Errors surface when the file is opened. */
static void history_make_folders(const char *path)
{
    char *folder = strdup(path);
    for (char *end = folder; end != NULL && (end = strchr(end + 1, '/')) != NULL; *end = '/') {
        *end = '\0';
        (void)mkdir(folder, 0700);
    }
    free(folder);
}

/* Returns a locked descriptor, or -1 with errno set. errno is 0 if the path is not a regular file. */
static int history_open_locked(const char *path, bool create)
{
    const int flags = O_RDWR | O_CLOEXEC | O_NONBLOCK | O_NOCTTY;
    int fd = open(path, flags);
    if (fd < 0 && errno == ENOENT && create) {
        history_make_folders(path);
        fd = open(path, flags | O_CREAT, 0600);
    }
    struct stat found;
    if (fd < 0)
        return -1;
    if (fstat(fd, &found) != 0 || !S_ISREG(found.st_mode)) {
        close(fd);
        errno = 0;
        return -1;
    }
    if ((found.st_mode & 077) != 0)
        (void)fchmod(fd, 0600);
    while (flock(fd, LOCK_EX) != 0)
        if (errno != EINTR)
            break; /* the file system has no locks; continue without one */
    return fd;
}

/* Reads the last complete lines, at most `max` bytes. The caller frees the result. Returns NULL with errno set. */
static char *history_read_last(int fd, size_t max, size_t *len)
{
    const off_t end = lseek(fd, 0, SEEK_END), begin = end > (off_t)max ? end - (off_t)max : 0;
    char *text = malloc(max + 1);
    ssize_t n = 0;
    *len = 0;
    while (text != NULL && *len < max && (n = pread(fd, text + *len, max - *len, begin + (off_t)*len)) > 0)
        *len += (size_t)n;
    if (text == NULL || n < 0) {
        free(text);
        return NULL;
    }
    if (begin > 0) {
        const char *whole = memchr(text, '\n', *len);
        *len = whole != NULL ? *len - (size_t)(whole + 1 - text) : 0;
        memmove(text, whole != NULL ? whole + 1 : text, *len);
    }
    text[*len] = '\0';
    return text;
}

bool history_load(const char *path, void (*visit)(void *context, const char *line), void *context, mesh_reason *reason)
{
    size_t len;
    int fd = history_open_locked(path, false);
    if (fd < 0)
        return errno == 0 || errno == ENOENT || reason_fail_errno(reason, path);
    char *text = history_read_last(fd, HISTORY_MAX_BYTES, &len);
    const bool done = text != NULL || reason_fail_errno(reason, path);
    close(fd);
    for (char *line = text, *end; line != NULL && (end = strchr(line, '\n')) != NULL; line = end + 1) {
        *end = '\0';
        if (end > line && end - line <= HISTORY_MAX_LINE)
            visit(context, line);
    }
    free(text);
    return done;
}

static bool history_write_all(int fd, const char *text, size_t len, off_t at)
{
    for (ssize_t n; len > 0; text += n, len -= (size_t)n, at += n)
        if ((n = pwrite(fd, text, len, at)) <= 0)
            return false;
    return true;
}

/* Drops the older half of the file. */
static bool history_shorten(int fd)
{
    size_t len;
    char *text = history_read_last(fd, HISTORY_MAX_BYTES / 2, &len);
    const bool done = text != NULL && history_write_all(fd, text, len, 0) && ftruncate(fd, (off_t)len) == 0;
    free(text);
    return done;
}

/* Appends a line, and removes a partial write on failure. */
static bool history_append(int fd, const char *line, size_t len)
{
    const off_t end = lseek(fd, 0, SEEK_END);
    if (history_write_all(fd, line, len, end) && history_write_all(fd, "\n", 1, end + (off_t)len))
        return end + (off_t)len < HISTORY_MAX_BYTES || history_shorten(fd);
    const int why = errno;
    (void)!ftruncate(fd, end);
    errno = why;
    return false;
}

bool history_add(const char *path, const char *line, mesh_reason *reason)
{
    const size_t len = strlen(line);
    if (len == 0 || len > HISTORY_MAX_LINE)
        return true;
    int fd = history_open_locked(path, true);
    if (fd < 0)
        return errno == 0 || reason_fail_errno(reason, path);
    const bool added = history_append(fd, line, len) || reason_fail_errno(reason, path);
    close(fd);
    return added;
}

/* Collapses a newline and adjacent white space and comments into a space (none at a bracket). Returns their end. */
static size_t history_join_newline(const char *text, size_t len, size_t at, char *out, size_t *n)
{
    while (at < len && strchr(" \t\r\n#", text[at]) != NULL && text[at] != '\0')
        at += text[at] == '#' ? strcspn(text + at, "\n") : 1;
    while (*n > 0 && (out[*n - 1] == ' ' || out[*n - 1] == '\t' || out[*n - 1] == '\r'))
        (*n)--;
    if (*n > 0 && at < len && strchr("([{", out[*n - 1]) == NULL && strchr(")]}", text[at]) == NULL)
        out[(*n)++] = ' ';
    return at;
}

size_t history_join_lines(const char *text, size_t len, char *out)
{
    size_t n = 0;
    char quote = '\0';
    for (size_t i = 0; i < len; i++) {
        const char c = text[i];
        if (quote == '\0' && (c == '#' || c == '\n')) {
            i = history_join_newline(text, len, i, out, &n) - 1;
        } else if (c == '\n') {
            out[n++] = '\\';
            out[n++] = 'n';
        } else {
            out[n++] = c;
            if (quote != '\0' && c == '\\' && i + 1 < len)
                out[n++] = text[++i] == '\n' ? 'n' : text[i];
            else if (quote == '\0' ? c == '"' || c == '\'' : c == quote)
                quote = quote == '\0' ? c : '\0';
        }
    }
    out[n] = '\0';
    return n;
}
