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
    static const char *const prefixes[] = {
        [MESH_LOG_ERROR] = "<3>", [MESH_LOG_WARN] = "<4>", [MESH_LOG_INFO] = "<6>", [MESH_LOG_DEBUG] = "<7>"};
    const int saved = errno;
    const bool is_journal = journal_is_stderr();
    errno = saved;
    return is_journal ? prefixes[level] : "";
}
