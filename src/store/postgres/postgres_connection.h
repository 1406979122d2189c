/* The nonblocking connections of the PostgreSQL store, their pool, and statements whose waits have a deadline. One
 * thread at a time uses a connection. */
#ifndef STORE_POSTGRES_POSTGRES_CONNECTION_H
#define STORE_POSTGRES_POSTGRES_CONNECTION_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/util/list.h"
#include "base/util/os/os_clock.h"
#include "store/postgres/params.h"
#include "store/postgres/pq.h"

struct postgres;

struct postgres_conn {
    PGconn *pq;
    PGresult *result;    /* the running statement's first error, or else its last result so far */
    uint64_t generation; /* the generation of the connection's server (postgres_primary.h) */
    uint64_t used_ms;    /* when the connection last returned to the pool */
    uint32_t limit_ms;   /* how long the server may be silent; 0 for the store's default */
    bool writable;       /* the server was writable when the connection was opened */
    bool lost;           /* the connection has broken, or a wait has ended early; it can only be closed */
    bool unconfirmed;    /* the last statement's commit has stopped waiting for the synchronous standby */
    bool is_pipelined;   /* set from postgres_lift_timeout until the end of the next statement */
};

/* The intervals of the store, which tests shorten before they open it. */
extern struct postgres_times {
    uint32_t stall_ms;  /* a wait requests a search for the primary at this interval */
    uint32_t silent_ms; /* a wait fails after this time without a byte from or to the server */
    uint32_t lock_ms;   /* the server ends a wait for a lock; less than silent_ms */
    /* After this time without use, a pooled connection closes, and a store with several hosts searches for the
     * primary. */
    uint32_t idle_ms;
    uint32_t sweep_ms; /* the sweeper looks for deleted rows of tables at this interval */
} postgres_default_times;

/* A statement that reads whole tables may be silent for this many times silent_ms. */
enum { POSTGRES_LONG_FACTOR = 60 };

/* Like wait_for_change, for a time of os_now_ms: the server is real, so its clock is never simulated. */
void postgres_sleep(pthread_cond_t *changed, pthread_mutex_t *lock, uint64_t until_ms);

/* Takes ownership of a libpq connection, which may still be connecting. */
struct postgres_conn *postgres_adopt(PGconn *started);

/* Closes and frees a connection without blocking. conn may be NULL. */
void postgres_disconnect(struct postgres_conn *conn);

/* One wait of a thread for the server. */
struct postgres_wait {
    uint64_t began_ms;
    uint64_t heard_ms; /* the time of the last progress */
    uint64_t asked_ms; /* the time of the last progress, or of the last request for a search */
    uint32_t limit_ms; /* how long the server may be silent; 0 for the store's default */
};

struct postgres_wait postgres_wait_begin(uint32_t limit_ms);

/* Returns MESH_ETIMEOUT or MESH_ESTOPPING, with why, if the wait must end. Callable with the store's lock held. */
int postgres_wait_check(struct postgres *p, const struct postgres_wait *wait, store_reason *why);

/* Waits briefly for poll events on a connection, and sets *ready. Returns the errors of postgres_wait_check, or
 * MESH_EMOVED if the store has moved to another server; the connection is then lost. */
int postgres_poll(struct postgres *p, struct postgres_conn *conn, short events, struct postgres_wait *wait, bool *ready,
                  store_reason *why);

/* Sends and receives what it can without blocking. Returns the poll events to wait for, or 0 if the statement has ended
 * or the connection is lost. */
short postgres_pump(struct postgres_conn *conn);

/* Whether the statement that has ended has succeeded. If so, conn->result has its rows. */
bool postgres_has_succeeded(const struct postgres_conn *conn);

/* Returns the message of a statement that has failed, and sets *state to its SQLSTATE or "". Both are valid until the
 * result is cleared. */
const char *postgres_failure(const struct postgres_conn *conn, const char **state);

/* Runs a statement; params may be NULL. Returns a binary result that the caller owns, or NULL on failure.
 * state (may be NULL) receives the SQLSTATE, POSTGRES_ABANDONED if the wait has ended early, or "" if a new connection
 * may succeed. */
PGresult *postgres_run(struct postgres *p, struct postgres_conn *conn, const char *statement,
                       const struct params *params, char state[6], store_reason *why);
#define POSTGRES_ABANDONED "57014"

/* The two halves of postgres_run: postgres_begin_run sends the statement, and needs params; postgres_end_run waits for
 * the result. After an error in the first, skip the second. */
int postgres_begin_run(struct postgres *p, struct postgres_conn *conn, const char *statement,
                       const struct params *params, char state[6], store_reason *why);
PGresult *postgres_end_run(struct postgres *p, struct postgres_conn *conn, char state[6], store_reason *why);

/* Exempts the next statement from statement_timeout. The setting is part of that statement's transaction, so it works
 * behind a pooler too. */
void postgres_lift_timeout(struct postgres_conn *conn);

/* Like postgres_run, for several statements. The result is the last one's, as text. */
PGresult *postgres_run_script(struct postgres *p, struct postgres_conn *conn, const char *statements, char state[6],
                              store_reason *why);

#endif
