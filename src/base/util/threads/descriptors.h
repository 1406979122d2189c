/* File descriptor limit (RLIMIT_NOFILE): reading it, reporting it in errors, and creating libuv loops safely close to
 * it. Thread-safe. */
#ifndef BASE_UTIL_THREADS_DESCRIPTORS_H
#define BASE_UTIL_THREADS_DESCRIPTORS_H

#include <stdbool.h>
#include <stdint.h>

#include <uv.h>

#include "base/util/threads/shortage.h"

/* The most descriptors that a libuv loop with an async handle uses: epoll, a signal pipe, an eventfd and, since libuv
 * 1.45, an io_uring. */
enum { DESCRIPTORS_PER_LOOP = 5 };

enum { DESCRIPTORS_PROBED_MAX = 32 };

struct descriptors_text {
    char text[128];
};

/* Returns the soft limit, capped at UINT32_MAX. */
uint32_t descriptors_limit(void);

/* Whether a negative errno means that the process or the system is out of descriptors. */
bool descriptors_exhausted(int error);

/* Describes a libuv error (a negative errno). For UV_EMFILE, the text includes the limit and how to raise it. */
struct descriptors_text descriptors_explain(int error);

/* Checks that `wanted` descriptors, at most DESCRIPTORS_PROBED_MAX, can be opened. Returns 0 or a negative errno. */
MUST_CHECK int descriptors_probe(int wanted);

/* Initializes a libuv loop, after checking that there are enough descriptors for it and one async handle. Without that
 * check, libuv aborts on the first loop of a process, and leaks a descriptor on later ones.
 *
 * Create, run and close loops only on the library's threads (threads_call). Closing a loop's io_uring interrupts every
 * thread that has used it, so a blocking call of the application would fail with EINTR. */
MUST_CHECK int descriptors_init_loop(uv_loop_t *loop);

#endif
