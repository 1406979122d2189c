/* Reading of a small file into the caller's buffer. Thread-safe. */
#ifndef BASE_UTIL_OS_OS_FILE_H
#define BASE_UTIL_OS_OS_FILE_H

#include <sys/types.h>

/* These read until the file ends or the buffer is full, and add no NUL. They return the length, or -1 with errno. */
ssize_t os_file_read(const char *path, char *into, size_t size);
ssize_t os_file_read_fd(int fd, char *into, size_t size);

#endif
