/* Loses the packets that arrive at a TCP socket, with a socket filter. Accepted sockets inherit their listener's. */
#ifndef TESTS_SUPPORT_NET_LOSS_H
#define TESTS_SUPPORT_NET_LOSS_H

#include <linux/filter.h>
#include <sys/socket.h>
#include <unistd.h>

#include "support/check.h"

/* The size of the largest packet that passes, from its TCP header on. */
enum loss { LOSS_ALL = 0, LOSS_DATA = 44 };

static inline bool loss_try(int fd, enum loss loss)
{
    struct sock_filter code[] = {BPF_STMT(BPF_LD | BPF_W | BPF_LEN, 0), BPF_JUMP(BPF_JMP | BPF_JGT | BPF_K, loss, 0, 1),
                                 BPF_STMT(BPF_RET | BPF_K, 0), BPF_STMT(BPF_RET | BPF_K, UINT32_MAX)};
    const struct sock_fprog filter = {.len = sizeof code / sizeof *code, .filter = code};
    return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter) == 0;
}

/* Skips the test if the system allows no filter. */
static inline void loss_require(void)
{
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    const bool allowed = loss_try(fd, LOSS_ALL);
    close(fd);
    if (!allowed) {
        print_message("skipped: this system allows no socket filter\n");
        skip();
    }
}

static inline void loss_begin(int fd, enum loss loss)
{
    assert_true(loss_try(fd, loss));
}

static inline void loss_end(int fd)
{
    const int unused = 0;
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_DETACH_FILTER, &unused, sizeof unused), 0);
}

#endif
