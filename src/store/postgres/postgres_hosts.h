/* The addresses that a PostgreSQL store's URL leads to, and connecting to one of them. */
#ifndef STORE_POSTGRES_POSTGRES_HOSTS_H
#define STORE_POSTGRES_POSTGRES_HOSTS_H

#include <stdbool.h>
#include <stdint.h>

#include "store/postgres/postgres_tls.h"
#include "store/postgres/pq.h"

enum {
    POSTGRES_ADDRESSES_MAX = 64,
    POSTGRES_CONNECT_MAX_S = 600, /* the highest connect_timeout, which also replaces "no limit" */
};

/* Values of libpq's options. If all are empty, libpq chooses. */
struct postgres_address {
    char host[256];    /* a name, an IP address or the folder of a socket */
    char hostaddr[64]; /* the IP address; "" for a socket */
    char port[16];
    bool has_gap;      /* one of the three is empty, although the URL has a list for that option */
    unsigned defaults; /* a bit for each of Mesh's default options that the user has not replaced */
    enum postgres_tls tls;
};

/* The kind of server that target_session_attrs requests. */
enum postgres_target { POSTGRES_WRITABLE, POSTGRES_ANY, POSTGRES_PREFER_STANDBY };

struct postgres_hosts {
    /* The addresses in the order of the URL, or in a random order with load_balance_hosts. Any beyond the maximum are
     * ignored. */
    struct postgres_address addresses[POSTGRES_ADDRESSES_MAX];
    unsigned count;
    unsigned listed; /* the number of hosts in the URL, each of which may have several addresses or none */
    enum postgres_target target;
    uint32_t connect_ms;
    char error[256]; /* why the last host without an address has none, or "" */
};

/* Lists the addresses of `where`, with the defaults from the environment and the service file. Blocks while names are
 * resolved. */
void postgres_list_hosts(const char *where, struct postgres_hosts *hosts);

/* Appends an address unless it is listed. */
void postgres_add_address(struct postgres_hosts *hosts, const struct postgres_address *address);

/* Starts to connect to one address without blocking. Returns NULL if memory runs out. */
PGconn *postgres_dial(const char *where, const struct postgres_address *address, enum postgres_target target);

bool postgres_is_same_address(const struct postgres_address *a, const struct postgres_address *b);

#endif
