/* The default TLS mode of a PostgreSQL store. Thread-safe. */
#ifndef STORE_POSTGRES_POSTGRES_TLS_H
#define STORE_POSTGRES_POSTGRES_TLS_H

#include <stdbool.h>

#include "store/postgres/pq.h"

enum postgres_tls {
    POSTGRES_TLS_UNCHANGED, /* the user's sslmode applies, or else that of libpq */
    POSTGRES_TLS_REQUIRED,
    POSTGRES_TLS_VERIFIED, /* the server's certificate must also be signed by the root, and name the host */
};

/* Returns the mode for the servers of `where` that are on other machines. `options` are those of a connection to it,
 * so they include the environment, the service and libpq's defaults. May read files. */
enum postgres_tls postgres_tls_choose(const char *where, const PQconninfoOption *options);

/* Whether a connection to this numeric address may leave the machine. It does not for "", which means a Unix socket. */
bool postgres_tls_is_remote(const char *hostaddr);

/* Returns the value of sslmode, or "" for POSTGRES_TLS_UNCHANGED. */
const char *postgres_tls_sslmode(enum postgres_tls tls);

#endif
