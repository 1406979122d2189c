/* Decides whether the client of a connection within this machine runs as this program's user or as root. The kernel
 * records who has created each socket, so the client needs no secret. One thread at a time may use a peer_users. */
#ifndef GATEWAY_HTTP_PEER_USER_H
#define GATEWAY_HTTP_PEER_USER_H

#include <sys/types.h>

enum peer_user {
    PEER_USER_ADMITTED, /* this program's effective user, or root */
    PEER_USER_OTHER,
    PEER_USER_UNKNOWN, /* the client has closed its socket or is not on this system, or the kernel does not tell */
};

struct peer_users {
    int diag_fd;    /* a socket of NETLINK_SOCK_DIAG, or -1 if the system does not answer there */
    uid_t unmapped; /* the id that stands for all users outside this user namespace, or -1 if there are none */
};

/* Prepares the queries about the clients of a listening TCP socket. Call peer_users_fini afterwards. */
void peer_users_init(struct peer_users *users, int listening_fd);
void peer_users_fini(struct peer_users *users);

/* Classifies the client of an accepted socket. Does not wait. */
enum peer_user peer_users_classify(const struct peer_users *users, int fd);

#endif
