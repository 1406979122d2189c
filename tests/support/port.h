/* Reserves loopback ports for the servers that a test starts. */
#ifndef TESTS_UNIT_PORT_H
#define TESTS_UNIT_PORT_H

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "support/check.h"

/* Returns a free port of 127.0.0.1. A bound socket that does not listen reserves it until this program ends. Servers
 * that set SO_REUSEADDR, as epmd, Erlang and libuv do, can still use it. */
static inline uint16_t free_port(void)
{
    const int on = 1;
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof at;
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_true(fd >= 0);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on), 0);
    assert_int_equal(bind(fd, (const struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &len), 0);
    return ntohs(at.sin_port);
}

#endif
