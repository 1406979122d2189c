/* A new secret is written to a temporary file beside its place, and gets its name only when it is on the disk. */
#include "cli/config/new_secret.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/text/text.h"

enum { NEW_SECRET_BYTES = 32 };

/* Returns 0 or an errno. */
static int new_secret_write(int fd, mode_t mode)
{
    char line[2 * NEW_SECRET_BYTES + 1];
    if (!text_random_hex(line, sizeof line))
        return EIO;
    line[sizeof line - 1] = '\n';
    const ssize_t written = write(fd, line, sizeof line);
    explicit_bzero(line, sizeof line);
    if (written != (ssize_t)sizeof line)
        return written < 0 ? errno : ENOSPC;
    return fchmod(fd, mode) == 0 && fsync(fd) == 0 ? 0 : errno;
}

int new_secret_create(const char *path, mode_t mode)
{
    char draft[PATH_MAX];
    if (access(path, F_OK) == 0) /* checked first, since the folder may be read-only */
        return EEXIST;
    if (snprintf(draft, sizeof draft, "%s.XXXXXX", path) >= (int)sizeof draft)
        return ENAMETOOLONG;
    const int fd = mkostemp(draft, O_CLOEXEC);
    if (fd < 0)
        return errno;
    int error = new_secret_write(fd, mode);
    close(fd);
    /* NFS lacks RENAME_NOREPLACE, and some other file systems lack hard links. */
    if (error == 0 && renameat2(AT_FDCWD, draft, AT_FDCWD, path, RENAME_NOREPLACE) != 0 &&
        (errno == EEXIST || link(draft, path) != 0))
        error = errno;
    unlink(draft);
    return error;
}
