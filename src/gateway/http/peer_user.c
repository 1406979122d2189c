/* Finds the owner of a local client's socket: see peer_user.h. Runs on the loop that accepts connections.
 *
 * One query of sock_diag(7) finds a socket by its addresses. Emulators such as qemu, and some kernels and sandboxes,
 * lack that interface. There the tables in /proc are searched instead, which takes longer with every socket. */
#include "gateway/http/peer_user.h"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    PEER_USER_LOOPBACK_INDEX = 1, /* the index of the loopback interface, in every network namespace */
    PEER_USER_DEFAULT_UNMAPPED = 65534,
    PEER_USER_LINE_SIZE = 256,
};

/* ---- Addresses ---- */

/* Reads the address and the port of one end of a socket. Returns the family, or AF_UNSPEC. */
static uint8_t peer_user_read_end(int fd, bool is_remote, uint32_t address[4], uint16_t *port)
{
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } end = {.v6 = {0}};
    socklen_t len = sizeof end;
    if ((is_remote ? getpeername(fd, &end.any, &len) : getsockname(fd, &end.any, &len)) != 0)
        return AF_UNSPEC;
    if (end.any.sa_family == AF_INET6) {
        memcpy(address, &end.v6.sin6_addr, sizeof end.v6.sin6_addr);
        *port = end.v6.sin6_port;
    } else {
        address[0] = end.v4.sin_addr.s_addr;
        *port = end.v4.sin_port;
    }
    return (uint8_t)end.any.sa_family;
}

/* Returns a query for a TCP socket. It names the loopback interface, so that it also finds a client that is bound to
 * that interface. */
static struct inet_diag_req_v2 peer_user_new_query(void)
{
    return (struct inet_diag_req_v2){
        .sdiag_protocol = IPPROTO_TCP,
        .id = {.idiag_if = PEER_USER_LOOPBACK_INDEX, .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}};
}

/* ---- sock_diag ---- */

/* Sends a query and reads its reply. This does not wait, because the kernel has queued the reply when send returns. */
static bool peer_user_ask(int diag_fd, const struct inet_diag_req_v2 *query, struct inet_diag_msg *found)
{
    const struct {
        struct nlmsghdr head;
        struct inet_diag_req_v2 query;
    } request = {{.nlmsg_len = sizeof request, .nlmsg_type = SOCK_DIAG_BY_FAMILY, .nlmsg_flags = NLM_F_REQUEST},
                 *query};
    struct {
        struct nlmsghdr head;
        struct inet_diag_msg socket;
    } reply; /* recv discards the attributes that follow */
    if (send(diag_fd, &request, sizeof request, 0) != sizeof request ||
        recv(diag_fd, &reply, sizeof reply, MSG_DONTWAIT) != sizeof reply ||
        reply.head.nlmsg_type != SOCK_DIAG_BY_FAMILY)
        return false;
    *found = reply.socket;
    return true;
}

/* Returns a socket that only the kernel can write to, or -1. A kernel without the module for TCP claims that no socket
 * exists, so this function first asks about the listening socket, which does exist. */
static int peer_user_open_diag(int listening_fd)
{
    const struct sockaddr_nl kernel = {.nl_family = AF_NETLINK};
    struct inet_diag_req_v2 query = peer_user_new_query();
    query.sdiag_family = peer_user_read_end(listening_fd, false, query.id.idiag_src, &query.id.idiag_sport);
    const int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    if (fd < 0 || (connect(fd, (const struct sockaddr *)&kernel, sizeof kernel) == 0 &&
                   peer_user_ask(fd, &query, &(struct inet_diag_msg){0})))
        return fd;
    close(fd);
    return -1;
}

/* ---- /proc ---- */

/* Returns the number in a column of a line, counted from 0, or 0 if it has none. */
static unsigned long peer_user_column(const char *line, int column, int base)
{
    for (; column > 0; column--) {
        line += strspn(line, " ");
        line += strcspn(line, " ");
    }
    return strtoul(line, NULL, base);
}

/* Finds the line of a table in which "ADDRESS:PORT ADDRESS:PORT" is followed by the socket's state, three other
 * columns, its owner, one more column and its inode. */
static bool peer_user_search_table(const char *table, const char *ends, struct inet_diag_msg *found)
{
    char line[PEER_USER_LINE_SIZE];
    const char *at = NULL;
    FILE *file = fopen(table, "re");
    if (file == NULL)
        return false;
    while (at == NULL && fgets(line, sizeof line, file) != NULL)
        at = strstr(line, ends);
    fclose(file);
    if (at != NULL)
        *found = (struct inet_diag_msg){.idiag_state = (uint8_t)peer_user_column(at, 2, 16),
                                        .idiag_uid = (uint32_t)peer_user_column(at, 6, 10),
                                        .idiag_inode = (uint32_t)peer_user_column(at, 8, 10)};
    return at != NULL;
}

/* Finds a socket in the tables of /proc. The client of an IPv4 connection may have an IPv6 socket with mapped
 * addresses. Note that systemd's ProcSubset=pid hides /proc/net. */
static bool peer_user_search(const struct inet_diag_req_v2 *query, struct inet_diag_msg *found)
{
    char ends[PEER_USER_LINE_SIZE];
    const unsigned from_port = ntohs(query->id.idiag_sport), to_port = ntohs(query->id.idiag_dport);
    const uint32_t *from = query->id.idiag_src, *to = query->id.idiag_dst;
    const uint32_t mapped_from[4] = {0, 0, htonl(0xFFFF), from[0]}, mapped_to[4] = {0, 0, htonl(0xFFFF), to[0]};
    if (query->sdiag_family == AF_INET) {
        snprintf(ends, sizeof ends, " %08X:%04X %08X:%04X ", from[0], from_port, to[0], to_port);
        if (peer_user_search_table("/proc/thread-self/net/tcp", ends, found))
            return true;
        from = mapped_from;
        to = mapped_to;
    }
    snprintf(ends, sizeof ends, " %08X%08X%08X%08X:%04X %08X%08X%08X%08X:%04X ", from[0], from[1], from[2], from[3],
             from_port, to[0], to[1], to[2], to[3], to_port);
    return peer_user_search_table("/proc/thread-self/net/tcp6", ends, found);
}

/* Returns a number in the first line of a file, or `otherwise` if the file is unreadable or empty. */
static unsigned long peer_user_read_number(const char *path, int column, unsigned long otherwise)
{
    char line[PEER_USER_LINE_SIZE];
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return otherwise;
    const bool has_line = fgets(line, sizeof line, file) != NULL;
    fclose(file);
    return has_line ? peer_user_column(line, column, 10) : otherwise;
}

/* ---- The decision ---- */

void peer_users_init(struct peer_users *users, int listening_fd)
{
    const bool maps_all = peer_user_read_number("/proc/self/uid_map", 2, 0) == UINT32_MAX;
    users->diag_fd = peer_user_open_diag(listening_fd);
    users->unmapped = maps_all
                          ? (uid_t)-1
                          : (uid_t)peer_user_read_number("/proc/sys/kernel/overflowuid", 0, PEER_USER_DEFAULT_UNMAPPED);
}

void peer_users_fini(struct peer_users *users)
{
    if (users->diag_fd >= 0)
        close(users->diag_fd);
}

/* A socket that its client has closed has no inode, and its owner reads as root. Once it is gone, a query finds a
 * listener on its port instead, or a socket that is about to connect from there. */
static bool peer_user_is_open(const struct inet_diag_msg *found)
{
    return found->idiag_inode != 0 && (found->idiag_state == TCP_ESTABLISHED || found->idiag_state == TCP_FIN_WAIT1 ||
                                       found->idiag_state == TCP_FIN_WAIT2);
}

/* After a reset, the connection's input is still readable, while its addresses may already belong to a new connection
 * of another user. So the connection must still have its peer after the query. */
enum peer_user peer_users_classify(const struct peer_users *users, int fd)
{
    struct inet_diag_req_v2 query = peer_user_new_query();
    struct inet_diag_sockid *id = &query.id;
    struct inet_diag_msg found;
    query.sdiag_family = peer_user_read_end(fd, true, id->idiag_src, &id->idiag_sport);
    if (query.sdiag_family == AF_UNSPEC || peer_user_read_end(fd, false, id->idiag_dst, &id->idiag_dport) == AF_UNSPEC)
        return PEER_USER_UNKNOWN;
    const bool is_found =
        users->diag_fd >= 0 ? peer_user_ask(users->diag_fd, &query, &found) : peer_user_search(&query, &found);
    if (!is_found || !peer_user_is_open(&found) || found.idiag_uid == users->unmapped ||
        peer_user_read_end(fd, true, id->idiag_src, &id->idiag_sport) == AF_UNSPEC)
        return PEER_USER_UNKNOWN;
    return found.idiag_uid == 0 || found.idiag_uid == geteuid() ? PEER_USER_ADMITTED : PEER_USER_OTHER;
}
