/* Records the signals that a test has provoked, for check.sh: errors, log messages and the like. */
#ifndef TESTS_SIGNALS_RECORD_H
#define TESTS_SIGNALS_RECORD_H

#include <fcntl.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#include <mesh/error.h>

/* Appends "KIND<tab>TEXT" to the file with a single write, so that the records of concurrent tests do not interleave
 * and a killed process loses none. Returns whether it was written. path may be NULL. Async-signal-safe. */
static inline bool signal_append(const char *path, const char *kind, const char *text)
{
    const struct iovec parts[] = {{(void *)kind, strlen(kind)}, {"\t", 1}, {(void *)text, strlen(text)}, {"\n", 1}};
    const int fd = path != NULL ? open(path, O_WRONLY | O_APPEND | O_CLOEXEC) : -1;
    if (fd < 0)
        return false;
    const bool written = writev(fd, parts, 4) > 0;
    close(fd);
    return written;
}

/* Records a signal that the test has received and asserted. check.sh lists the kinds. */
static inline void signal_record(const char *kind, const char *text)
{
    signal_append(getenv("MESH_TEST_SIGNALS"), kind, text);
}

/* Asserts that a function of the public API has given its caller this error, and records it. */
#define assert_error(received, expected)                                                                               \
    do {                                                                                                               \
        assert_int_equal((received), (expected));                                                                      \
        signal_record("error", mesh_error_name(expected));                                                             \
    } while (0)

#endif
