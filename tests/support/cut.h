/* Fault injection into this program's TCP connections, without privileges. */
#ifndef TESTS_UNIT_CUT_H
#define TESTS_UNIT_CUT_H

#include <arpa/inet.h>
#include <dirent.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

static inline uint16_t cut_port_of(const struct sockaddr_storage *address)
{
    return ntohs(address->ss_family == AF_INET6 ? ((const struct sockaddr_in6 *)address)->sin6_port
                                                : ((const struct sockaddr_in *)address)->sin_port);
}

/* Returns whether fd is an IP connection, with neither end on the port `spared`. */
static inline int cut_is_target(int fd, uint16_t spared)
{
    struct sockaddr_storage here = {.ss_family = AF_UNSPEC}, there = here;
    socklen_t here_len = sizeof here, there_len = sizeof there;
    return getsockname(fd, (struct sockaddr *)&here, &here_len) == 0 &&
           (here.ss_family == AF_INET || here.ss_family == AF_INET6) &&
           getpeername(fd, (struct sockaddr *)&there, &there_len) == 0 && cut_port_of(&here) != spared &&
           cut_port_of(&there) != spared;
}

/* Resets a connection. Data in flight is lost, and both ends see the reset. */
static inline int cut_reset(int fd)
{
    const struct sockaddr nobody = {.sa_family = AF_UNSPEC}; /* connecting to AF_UNSPEC resets a TCP socket */
    /* Acts like a reset by the kernel, unseen by the owner. */
    return syscall(SYS_connect, fd, &nobody, sizeof nobody) == 0;
}

/* Makes an IPv4 socket silently drop every arriving packet, by requiring a TTL that none has. A socket filter would
 * need privileges on some kernels. */
static inline int cut_drop_input(int fd)
{
    const int least_ttl = 255;
    return setsockopt(fd, IPPROTO_IP, IP_MINTTL, &least_ttl, sizeof least_ttl) == 0;
}

/* Applies a fault to all connections except those of the port `spared`, which is epmd's or 0. Returns the number of
 * sockets affected. */
static inline int cut_each(int (*fault)(int fd), uint16_t spared)
{
    int count = 0;
    DIR *d = opendir("/proc/self/fd");
    for (const struct dirent *e; d != NULL && (e = readdir(d)) != NULL;) {
        const int fd = atoi(e->d_name);
        if (cut_is_target(fd, spared))
            count += fault(fd);
    }
    if (d != NULL)
        closedir(d);
    return count;
}

static inline int cut_connections(uint16_t spared)
{
    return cut_each(cut_reset, spared);
}

#endif
