/* How a PostgreSQL store chooses its server: the monitor thread that runs probes (postgres_probe.h) and searches
 * (postgres_search.h), and new connections. */
#ifndef STORE_POSTGRES_POSTGRES_PRIMARY_H
#define STORE_POSTGRES_POSTGRES_PRIMARY_H

#include <stdatomic.h>

#include "base/util/threads/threads.h"
#include "store/postgres/postgres_connection.h"
#include "store/postgres/postgres_hosts.h"
#include "store/postgres/postgres_probe.h"

/* ---- The server in use ----
 *
 * All functions are thread-safe, except for starting and stopping. */

struct postgres_primary {
    struct threads monitor;
    /* Both are written under the lock, and polled without it. Relaxed: they order no other data. */
    _Atomic uint64_t generation; /* increases when the server changes, which outdates all connections */
    _Atomic bool closing;

    /* Guarded by the store's lock. */
    pthread_cond_t requested, searched;
    struct postgres_expected expected; /* the probes' expected answers; each search rereads its `batches` */
    uint32_t connect_ms;
    bool has_several_hosts, is_requested;
    uint64_t begun, ended, succeeded; /* the numbers of the last searches that have begun, ended and succeeded */
    store_reason why;                 /* the error of the last search that has failed */
    unsigned seekers;                 /* the number of threads that wait for a search */
    struct postgres_conn *spare;      /* the last search's connection, for a seeker; or NULL */
};

/* Starts the monitor. Call postgres_primary_stop even after MESH_ESYSTEM. */
int postgres_primary_start(struct postgres *p, store_reason *why);
void postgres_primary_stop(struct postgres *p);

/* From now on, only a database with this id in mesh_store is used. */
void postgres_require_id(struct postgres *p, uint64_t id);

/* Has the monitor search soon, without waiting for it. */
void postgres_request_search(struct postgres *p);

/* Whether a connection leads to the server in use. Callable with the store's lock held. */
bool postgres_is_current(const struct postgres *p, const struct postgres_conn *conn);

/* The three ways to connect. On MESH_ESYSTEM, *conn is NULL.
 * - postgres_connect_current tries only the server in use, for up to limit_ms or, with 0, for connect_timeout.
 * - postgres_connect_anew waits for a search, and connects to its result.
 * - postgres_connect does the first, and then the second if necessary. */
int postgres_connect_current(struct postgres *p, uint32_t limit_ms, struct postgres_conn **conn, store_reason *why);
int postgres_connect_anew(struct postgres *p, struct postgres_conn **conn, store_reason *why);
int postgres_connect(struct postgres *p, struct postgres_conn **conn, store_reason *why);

#endif
