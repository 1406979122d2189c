/* How a PostgreSQL store chooses its server: probes, searches, the monitor thread that runs them, and new connections.
 */
#ifndef STORE_POSTGRES_POSTGRES_PRIMARY_H
#define STORE_POSTGRES_POSTGRES_PRIMARY_H

#include <stdatomic.h>

#include "base/util/threads/threads.h"
#include "store/postgres/postgres_connection.h"
#include "store/postgres/postgres_hosts.h"

/* ---- Probes ----
 *
 * A probe connects to one address of a PostgreSQL store, and asks the server what it is. It never blocks, so one thread
 * can run many. Every connection of the store begins as a probe. */

enum { POSTGRES_WRITERS = 2 };

struct postgres_server {
    struct postgres_address address;
    uint64_t started_us; /* identifies one run of one server; 0: there is no server */
    uint64_t system;     /* equal for a primary and its standbys; 0 if unknown */
    uint64_t database;   /* its oid, which standbys share too; 0 if `system` is unknown */
    uint64_t timeline;   /* increases with each promotion; 0 if unknown */
    bool writable;
    bool behind; /* it lacks a commit that was confirmed to this store */
};

/* The values that a probe expects from a server. */
struct postgres_expected {
    struct postgres_server current; /* the server in use */
    enum postgres_target target;
    bool has_id;
    uint64_t id;                                                   /* in mesh_store */
    uint64_t writers[POSTGRES_WRITERS], batches[POSTGRES_WRITERS]; /* each writer's last confirmed batch, or 0 */
    bool only_current; /* any other server fails the probe, so its history is not needed */
};

enum postgres_step {
    POSTGRES_CONNECTING,
    POSTGRES_ASKING_ROLE,
    POSTGRES_ASKING_IDENTITY,
    POSTGRES_ASKING_CATALOG, /* for the identity again, by other means */
    POSTGRES_ASKING_TIMELINE,
    POSTGRES_ASKING_STORE,
    POSTGRES_USABLE,
    POSTGRES_UNUSABLE
};

struct postgres_probe {
    const struct postgres *store;
    const struct postgres_expected *expected;
    struct postgres_server server;
    struct postgres_conn *conn; /* NULL if unusable. The owner of the probe takes or closes it */
    enum postgres_step step;
    short events;              /* for poll, while it is pending */
    char state[6], error[256]; /* the SQLSTATE or "", and the message of its last failure */
    bool is_rejected;          /* that failure is no outage: the password is wrong, for example */
};

static inline bool postgres_probe_is_pending(const struct postgres_probe *probe)
{
    return probe->step < POSTGRES_USABLE;
}

/* Starts or restarts a probe whose store, expected and server.address are set. */
void postgres_probe_start(struct postgres_probe *probe);

/* Continues a pending probe whose events have occurred. */
void postgres_probe_continue(struct postgres_probe *probe);

/* Makes a probe unusable. `problem` continues a sentence that begins with the server's address. */
void postgres_probe_fail(struct postgres_probe *probe, const char *problem);

/* Whether two probes have found the same server in the same role. */
static inline bool postgres_is_same_server(const struct postgres_server *a, const struct postgres_server *b)
{
    return a->started_us == b->started_us && a->writable == b->writable;
}

/* ---- Searches among all addresses ---- */

/* Probes all addresses at once, and returns a connection to the best server, which it describes in *server. Returns
 * NULL and fills why if none is usable. Blocks for up to hosts->connect_ms, or until the store closes. */
struct postgres_conn *postgres_search(const struct postgres *p, const struct postgres_hosts *hosts,
                                      const struct postgres_expected *expected, struct postgres_server *server,
                                      store_reason *why);

/* Whether a is a better server than b. If neither is, the order of the URL decides. */
bool postgres_is_better(const struct postgres_server *a, const struct postgres_server *b,
                        const struct postgres_expected *expected);

/* Whether `now` may have a logical copy of the database of `before`, such as a restored dump, or may be a former
 * primary. */
bool postgres_is_replaced(const struct postgres_server *before, const struct postgres_server *now);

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
    struct postgres_expected expected; /* without `batches`, which each search reads anew */
    uint32_t connect_ms;
    bool has_several_hosts, is_requested;
    uint64_t begun, ended, succeeded; /* numbers of the last such searches */
    store_reason why;                 /* of the last search that has failed */
    unsigned seekers;                 /* threads that wait for a search */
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
