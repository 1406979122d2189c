/* The connection pool of the PostgreSQL store. Its connections serve queries, and the second half of a large commit.
 * All functions are thread-safe. */
#ifndef STORE_POSTGRES_POSTGRES_POOL_H
#define STORE_POSTGRES_POSTGRES_POOL_H

#include <stdint.h>

#include "base/util/list.h"
#include "store/postgres/postgres_connection.h"
#include "store/reason.h"

struct params;
struct postgres;

enum { POSTGRES_POOL_MAX = 9 };

/* Guarded by the store's lock. */
struct postgres_pool {
    struct list waiters; /* the queries that need a connection, oldest first */
    struct postgres_conn *idle[POSTGRES_POOL_MAX];
    unsigned idle_count, used_count; /* a connection counts as used while it is being opened */
    /* After a connection was refused, the pool has at most `limit` for a while, or until the server changes. */
    unsigned limit;
    uint64_t limit_until_ms, limit_generation;
};

/* Runs a query on a pooled connection. The query fails on a server that has become read-only, and is then repeated on
 * the new primary. The caller owns the result; NULL on failure. state receives the SQLSTATE of a failure, or "". Both
 * params and state may be NULL. */
PGresult *postgres_query(struct postgres *p, const char *query, const struct params *params, char state[6],
                         store_reason *why);

/* Takes a connection if one is idle or can be opened quickly, or else returns NULL. */
struct postgres_conn *postgres_pool_borrow(struct postgres *p);

/* Gives a connection back. A lost or outdated one is closed. */
void postgres_pool_return(struct postgres *p, struct postgres_conn *conn);

/* Closes the connections that have been idle for idle_ms, except for the `kept` that were used last. */
void postgres_pool_trim(struct postgres *p, unsigned kept, uint32_t idle_ms);

/* Closes the idle connections, and keeps the pool small for a while, so that the server has room for another one. */
void postgres_pool_shrink(struct postgres *p);

/* Frees a result. Returns MESH_ESYSTEM for the NULL of a failed query, in which pq.ntuples finds no rows. */
int postgres_end_query(PGresult *result);

#endif
