/* Thin wrappers around the system calls for non-blocking TCP sockets. */
#include "net/distribution/sockets/socket_io.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/util/os/loopback.h"

enum { SOCKET_BACKLOG = 1024, UNSENT_BYTES = 262144, SEGMENTS_MAX = 64, STALLED_RETRANSMITS = 3 };

bool socket_parse(const char *text, uint16_t port, union socket_address *out)
{
    union socket_address a;
    memset(&a, 0, sizeof a);
    if (inet_pton(AF_INET, text, &a.v4.sin_addr) == 1)
        a.v4.sin_family = AF_INET;
    else if (inet_pton(AF_INET6, text, &a.v6.sin6_addr) == 1)
        a.v6.sin6_family = AF_INET6;
    else
        return false;
    socket_set_port(&a, port);
    *out = a;
    return true;
}

uint16_t socket_port_of(const union socket_address *address)
{
    return ntohs(address->any.sa_family == AF_INET6 ? address->v6.sin6_port : address->v4.sin_port);
}

void socket_set_port(union socket_address *address, uint16_t port)
{
    if (address->any.sa_family == AF_INET6)
        address->v6.sin6_port = htons(port);
    else
        address->v4.sin_port = htons(port);
}

static socklen_t socket_size_of(const union socket_address *address)
{
    return address->any.sa_family == AF_INET6 ? sizeof address->v6 : sizeof address->v4;
}

static void socket_set(int fd, int level, int name, int value)
{
    setsockopt(fd, level, name, &value, sizeof value);
}

static int socket_fail(int fd)
{
    int error = errno;
    close(fd);
    return -error;
}

static int socket_listen_on(const union socket_address *address, bool both)
{
    if (shortage_strikes(SHORTAGE_DESCRIPTOR))
        return -EMFILE;
    int fd = socket(address->any.sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return -errno;
    socket_set(fd, SOL_SOCKET, SO_REUSEADDR, 1); /* a previous node's connections must not block the port */
    if (address->any.sa_family == AF_INET6)
        socket_set(fd, IPPROTO_IPV6, IPV6_V6ONLY, !both);
    if (bind(fd, &address->any, socket_size_of(address)) != 0 || listen(fd, SOCKET_BACKLOG) != 0)
        return socket_fail(fd);
    return fd;
}

int socket_listen(const union socket_address *address)
{
    return socket_listen_on(address, false);
}

int socket_listen_all(uint16_t port)
{
    union socket_address v6 = {.v6 = {.sin6_family = AF_INET6, .sin6_addr = in6addr_any}};
    union socket_address v4 = {.v4 = {.sin_family = AF_INET, .sin_addr = {INADDR_ANY}}};
    socket_set_port(&v6, port);
    socket_set_port(&v4, port);
    int fd = socket_listen_on(&v6, true);
    return fd == -EAFNOSUPPORT || fd == -EADDRNOTAVAIL ? socket_listen_on(&v4, false) : fd;
}

uint16_t socket_port(int fd)
{
    union socket_address a = {.v4 = {.sin_family = AF_UNSPEC}};
    socklen_t len = sizeof a;
    return getsockname(fd, &a.any, &len) == 0 ? socket_port_of(&a) : 0;
}

int socket_accept(int listener)
{
    if (shortage_strikes(SHORTAGE_DESCRIPTOR))
        return -EMFILE;
    int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    return fd < 0 ? -errno : fd;
}

int socket_connect(const union socket_address *to)
{
    if (shortage_strikes(SHORTAGE_DESCRIPTOR))
        return -EMFILE;
    int fd = socket(to->any.sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return -errno;
    if (connect(fd, &to->any, socket_size_of(to)) != 0 && errno != EINPROGRESS)
        return socket_fail(fd);
    return fd;
}

int socket_error(int fd)
{
    int error = 0;
    socklen_t len = sizeof error;
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &len) != 0)
        return -errno;
    return -error;
}

bool socket_peer(int fd, union socket_address *out)
{
    socklen_t len = sizeof *out;
    return getpeername(fd, &out->any, &len) == 0;
}

/* Returns the bytes of an IPv4 or IPv4-mapped address, or else NULL. */
static const uint8_t *socket_ipv4_of(const union socket_address *a)
{
    if (a->any.sa_family == AF_INET)
        return (const uint8_t *)&a->v4.sin_addr;
    return IN6_IS_ADDR_V4MAPPED(&a->v6.sin6_addr) ? (const uint8_t *)&a->v6.sin6_addr + 12 : NULL;
}

void socket_text(const union socket_address *address, char text[SOCKET_TEXT_BYTES])
{
    const uint8_t *v4 = socket_ipv4_of(address);
    const void *bytes = v4 != NULL ? (const void *)v4 : &address->v6.sin6_addr;
    if (inet_ntop(v4 != NULL ? AF_INET : AF_INET6, bytes, text, SOCKET_TEXT_BYTES) == NULL)
        text[0] = '\0';
}

bool socket_is_local(int fd, const union socket_address *peer)
{
    union socket_address local = {.v6 = {.sin6_family = AF_UNSPEC}};
    socklen_t len = sizeof local;
    return getsockname(fd, &local.any, &len) == 0 && loopback_is_connection(&local.any, &peer->any);
}

void socket_tune(int fd, uint32_t timeout_ms)
{
    socket_set(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    socket_set(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, UNSENT_BYTES);
    setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof timeout_ms);
}

size_t socket_unacknowledged(int fd)
{
    int bytes = 0;
    return ioctl(fd, TIOCOUTQ, &bytes) == 0 ? (unsigned)bytes : 0;
}

bool socket_is_retransmitting(int fd)
{
    struct tcp_info info = {0};
    socklen_t len = sizeof info;
    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0 &&
           (info.tcpi_retransmits > 0 || info.tcpi_probes > 1);
}

bool socket_is_stalled(int fd)
{
    struct tcp_info info = {0};
    socklen_t len = sizeof info;
    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0 && info.tcpi_retransmits >= STALLED_RETRANSMITS;
}

void socket_keep_alive(int fd, bool on)
{
    if (on) {
        socket_set(fd, IPPROTO_TCP, TCP_KEEPIDLE, 1);
        socket_set(fd, IPPROTO_TCP, TCP_KEEPINTVL, 1);
    }
    socket_set(fd, SOL_SOCKET, SO_KEEPALIVE, on);
}

void socket_abort(int fd)
{
    const struct sockaddr none = {.sa_family = AF_UNSPEC};
    (void)connect(fd, &none, sizeof none); /* AF_UNSPEC resets the connection */
}

void socket_close(int fd)
{
    shutdown(fd, SHUT_RDWR);
    close(fd);
}

ssize_t socket_write(int fd, const mesh_bytes *segments, uint32_t count)
{
    struct iovec vec[SEGMENTS_MAX];
    struct msghdr message = {.msg_iov = vec};
    for (; message.msg_iovlen < count && message.msg_iovlen < SEGMENTS_MAX; message.msg_iovlen++) {
        const mesh_bytes *s = &segments[message.msg_iovlen];
        vec[message.msg_iovlen] = (struct iovec){(void *)(uintptr_t)s->data, s->len};
    }
    ssize_t n;
    do {
        n = sendmsg(fd, &message, MSG_NOSIGNAL | MSG_DONTWAIT);
    } while (n < 0 && errno == EINTR);
    return n < 0 ? -errno : n;
}

ssize_t socket_read(int fd, void *into, size_t size)
{
    ssize_t n;
    do {
        n = recv(fd, into, size, MSG_DONTWAIT);
    } while (n < 0 && errno == EINTR);
    return n < 0 ? -errno : n;
}

ssize_t socket_peek(int fd, uint8_t *byte)
{
    ssize_t n;
    do
        n = recv(fd, byte, 1, MSG_PEEK | MSG_DONTWAIT);
    while (n < 0 && errno == EINTR);
    return n < 0 ? -errno : n;
}
