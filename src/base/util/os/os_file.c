/* Reading of a small file, and checking of a text file: see os_file.h. */
#include "base/util/os/os_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/util/reason.h"
#include "base/util/utf8.h"

enum { OS_FILE_BLOCK_BYTES = 4096 };

ssize_t os_file_read_fd(int fd, char *into, size_t size)
{
    size_t len = 0;
    for (ssize_t n = 1; len < size && n != 0;) {
        n = read(fd, into + len, size - len);
        if (n < 0 && errno != EINTR)
            return -1;
        len += n > 0 ? (size_t)n : 0;
    }
    return (ssize_t)len;
}

ssize_t os_file_read(const char *path, char *into, size_t size)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return -1;
    const ssize_t len = os_file_read_fd(fd, into, size);
    const int error = errno;
    close(fd);
    errno = error;
    return len;
}

bool os_file_check_text_fd(int fd, const char *name, mesh_reason *reason)
{
    struct stat status;
    char block[OS_FILE_BLOCK_BYTES];
    size_t line = 1, valid = 1;
    ssize_t len = 0;
    if (fstat(fd, &status) != 0)
        return reason_fail_errno(reason, name);
    if (!S_ISREG(status.st_mode))
        return true;
    /* If the end of a block cuts a character, the next block is read from the start of that character. */
    for (off_t at = lseek(fd, 0, SEEK_CUR); valid > 0 && (len = pread(fd, block, sizeof block, at)) > 0;
         at += (off_t)valid)
        valid = utf8_span_text((mesh_bytes){block, (size_t)len}, &line);
    explicit_bzero(block, sizeof block); /* the file may hold a private key */
    if (len < 0)
        return reason_fail_errno(reason, name);
    return len == 0 || reason_fail(reason, "%.300s:%zu: " UTF8_REFUSAL, name, line);
}

bool os_file_check_text(const char *path, const char *name, mesh_reason *reason)
{
    struct stat status;
    if (stat(path, &status) == 0 && !S_ISREG(status.st_mode)) /* opening a named pipe would wake its writer */
        return access(path, R_OK) == 0 || reason_fail_errno(reason, name);
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    if (fd < 0)
        return reason_fail_errno(reason, name);
    const bool is_text = os_file_check_text_fd(fd, name, reason);
    close(fd);
    return is_text;
}
