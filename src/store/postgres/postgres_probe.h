/* A probe connects to one address of a PostgreSQL store, and asks the server what it is. It never blocks, so one
 * thread can run many. Every connection of the store begins as a probe. */
#ifndef STORE_POSTGRES_POSTGRES_PROBE_H
#define STORE_POSTGRES_POSTGRES_PROBE_H

#include <stdbool.h>
#include <stdint.h>

#include "store/postgres/postgres_connection.h"
#include "store/postgres/postgres_hosts.h"

struct postgres;

enum { POSTGRES_WRITERS = 2 };

struct postgres_server {
    struct postgres_address address;
    uint64_t started_us; /* the server's start time, which identifies one run of it; 0 if there is no server */
    uint64_t system;     /* the system identifier, equal for a primary and its standbys; 0 if unknown */
    uint64_t database;   /* the database's oid, which standbys share too; 0 if `system` is unknown */
    uint64_t timeline;   /* increases with each promotion; 0 if unknown */
    bool writable;
    bool behind; /* the server lacks a commit that was confirmed to this store */
};

/* The values that a probe expects from a server. */
struct postgres_expected {
    struct postgres_server current; /* the server in use */
    enum postgres_target target;
    bool has_id;
    uint64_t id; /* the store's id in mesh_store */
    /* For each writer, its first key, and its last confirmed batch or 0. */
    uint64_t writers[POSTGRES_WRITERS], batches[POSTGRES_WRITERS];
    bool only_current; /* any other server fails the probe, so its history is not needed */
};

enum postgres_step {
    POSTGRES_CONNECTING,
    POSTGRES_ASKING_ROLE,
    POSTGRES_ASKING_IDENTITY,
    POSTGRES_ASKING_CATALOG, /* asks for the identity again, by other means */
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
    short events;              /* the poll events to wait for while the probe is pending */
    char state[6], error[256]; /* the SQLSTATE or "", and the message of its last failure */
    bool is_rejected;          /* that failure is not an outage: the password is wrong, for example */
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

#endif
