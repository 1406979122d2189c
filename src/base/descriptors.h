/* The limit of open files: reading it, naming it in errors, and making libuv loops safely below it. Any thread. */
#ifndef BASE_DESCRIPTORS_H
#define BASE_DESCRIPTORS_H

#include <stdbool.h>
#include <stdint.h>

#include <uv.h>

/* The most that one loop with an async handle keeps open: epoll, a signal pipe, an eventfd and, from libuv 1.45 on, an
 * io_uring. */
enum { DESCRIPTORS_PER_LOOP = 5 };

enum { DESCRIPTORS_PROBED_MAX = 32 };

struct descriptors_text {
    char text[128];
};

/* The soft limit of this process; UINT32_MAX if it is higher. */
uint32_t descriptors_limit(void);

/* Whether a negative errno says that the process or the system has no descriptor left. */
bool descriptors_exhausted(int error);

/* The text of a libuv error (a negative errno). That of UV_EMFILE names the limit and how to raise it. */
struct descriptors_text descriptors_explain(int error);

/* Opens and closes that many descriptors, at most DESCRIPTORS_PROBED_MAX. Returns 0, or the negative errno. */
int descriptors_probe(int wanted);

/* Like uv_loop_init, but checks first that enough descriptors are free, also for one async handle. Without them libuv
 * aborts when it makes the first loop of a process, and leaks a descriptor with later ones.
 *
 * Make, run and close loops only on threads of the library (threads_call): when a loop's io_uring is closed, the kernel
 * interrupts every thread that has used it, and a blocking call of the program would fail with EINTR. */
int descriptors_init_loop(uv_loop_t *loop);

#endif
