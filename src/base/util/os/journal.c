/* Priorities for systemd's journal: see journal.h. */
#include "base/util/os/journal.h"

#include <errno.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

/* Compares stderr with JOURNAL_STREAM, which is "DEVICE:INODE" (systemd.exec(5)). That the variable is set proves
 * nothing, because a child inherits it even if its stderr is redirected. */
static bool journal_is_stderr(void)
{
    struct stat s;
    int type;
    /* Checks first that stderr is a socket, because fstat of a file can block on its file system. */
    if (getsockopt(STDERR_FILENO, SOL_SOCKET, SO_TYPE, &type, &(socklen_t){sizeof type}) != 0 ||
        fstat(STDERR_FILENO, &s) != 0)
        return false;
    const char *stream = getenv("JOURNAL_STREAM");
    char *end;
    return stream != NULL && strtoull(stream, &end, 10) == s.st_dev && *end == ':' &&
           strtoull(end + 1, &end, 10) == s.st_ino && *end == '\0';
}

const char *journal_prefix(mesh_log_level level)
{
    const int saved = errno;
    const bool is_journal = journal_is_stderr();
    errno = saved;
    if (!is_journal)
        return "";
    switch (level) {
    case MESH_LOG_ERROR:
        return "<3>";
    case MESH_LOG_WARN:
        return "<4>";
    case MESH_LOG_DEBUG:
        return "<7>";
    default:
        return "<6>";
    }
}
