/* Private PostgreSQL server for a test or benchmark, optionally behind pgbouncer. Debian's programs run in a temporary
 * folder and listen on Unix sockets there. They stop when this program exits for any reason. Not thread-safe. */
#ifndef TESTS_DATABASE_H
#define TESTS_DATABASE_H

#include <stdbool.h>
#include <sys/types.h>

/* How a client reaches the server: directly, or through a pool that lends a connection per session, per transaction or
 * per statement. The statement pool logs in as the role "clerk", which the test creates. */
enum database_route { DATABASE_DIRECT, DATABASE_SESSION_POOL, DATABASE_TRANSACTION_POOL, DATABASE_STATEMENT_POOL };

struct database {
    char folder[64], programs[64]; /* the server's temporary folder, and the folder of PostgreSQL's programs */
    const char *host;              /* the server's TCP address, or NULL */
    bool synced;
    pid_t itself, pool, follower; /* the pids of the server, pgbouncer and pg_receivewal, or 0 */
    char answer[256];
};

/* Return whether PostgreSQL and pgbouncer, respectively, are installed. */
bool database_is_installed(void);
bool database_can_pool(void);

/* Creates a server and starts it. With `synced`, it has Debian's settings and is on a disk. Otherwise it is faster, but
 * would not survive a power cut. On failure, prints why and returns false. Call database_remove in either case. */
bool database_create(struct database *d, bool synced);

/* Stops the server and its helper programs, and removes its folder. */
void database_remove(struct database *d);

/* database_stop stops the server with SIGINT (a clean shutdown that ends all connections) or SIGQUIT (immediately, as
 * in a crash). database_start starts it again; on failure, it prints the reason and returns false. */
void database_stop(struct database *d, int signal);
bool database_start(struct database *d);

/* Restarts the server so that it also listens on a TCP address. It trusts every client there, so use this only in the
 * program's own network namespace. `host` is not copied. Returns the store's address, as database_address does. */
const char *database_listen(struct database *d, const char *host);

/* Attaches a replication client that acts as a standby, until database_stop_standby. */
bool database_start_standby(struct database *d);
void database_stop_standby(struct database *d);

/* Stops the server and all its processes with SIGSTOP, and returns their number. A pool keeps running. */
int database_freeze(struct database *d);
void database_thaw(struct database *d);

/* Kills the server, even if it is frozen, without notifying its clients, as the loss of its host would. */
void database_crash(struct database *d);

/* Changes a setting permanently, and waits until new connections have it. On failure, prints why and returns false. */
bool database_set(struct database *d, const char *name, const char *value);

/* Makes d a real standby of `primary`, named "standby", from a new base backup, and starts it. d must be zeroed or an
 * earlier server. An earlier server is stopped and loses its data, but keeps its pool. The standby is synchronous if
 * the primary's synchronous_standby_names names it, and inherits that setting. On failure, prints the reason and
 * returns false. Call database_remove in either case. */
bool database_replicate(struct database *d, struct database *primary);

/* Promotes a standby, and waits until it has left recovery. On failure, prints why and returns false. */
bool database_promote(struct database *d);

/* Like database_address, for a store that is on either of two servers. Each gets its own pool. */
const char *database_address_of_both(struct database *first, struct database *second, enum database_route way);

/* Returns the address of a store on this server, valid until the next call. Starts the pool if the route needs it. On
 * failure, prints the reason and returns NULL. */
const char *database_address(struct database *d, enum database_route way);

/* Runs SQL statements, and returns the first value of the result or "", valid until the next call. On failure, prints
 * the reason and returns NULL. */
const char *database_query(struct database *d, const char *statements);

#endif
