/* Reading of a small file into the caller's buffer, and checking of a text file. Thread-safe. */
#ifndef BASE_UTIL_OS_OS_FILE_H
#define BASE_UTIL_OS_OS_FILE_H

#include <stdbool.h>
#include <sys/types.h>

#include <mesh/error.h>

/* These read until the file ends or the buffer is full, and add no NUL. They return the length, or -1 with errno. */
ssize_t os_file_read(const char *path, char *into, size_t size);
ssize_t os_file_read_fd(int fd, char *into, size_t size);

/* These check that a file which is parsed later, such as PEM by OpenSSL, is readable text (utf8.h). They read only a
 * regular file, so they consume nothing of a pipe, and they leave the descriptor's offset unchanged. The reason begins
 * with `name`, and may be NULL. */
bool os_file_check_text(const char *path, const char *name, mesh_reason *reason);
bool os_file_check_text_fd(int fd, const char *name, mesh_reason *reason);

#endif
