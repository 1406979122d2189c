/* Private PostgreSQL server for a test or benchmark, optionally behind pgbouncer. Debian's programs run in a temporary
 * folder and listen on Unix sockets there. They stop when this program exits for any reason. Not thread-safe. */
#ifndef TESTS_DATABASE_H
#define TESTS_DATABASE_H

#include <stdbool.h>
#include <sys/types.h>

/* How its address leads to it. The pools give a connection for as long as a client has one, for a transaction, or for
 * a statement. The last logs in as the role "clerk", which the test creates. */
enum database_route { DATABASE_DIRECT, DATABASE_SESSION_POOL, DATABASE_TRANSACTION_POOL, DATABASE_STATEMENT_POOL };

struct database {
    char folder[64], programs[64]; /* where it is, and what it is made of */
    const char *host;              /* its TCP address; NULL: it has none */
    bool synced;
    pid_t itself, pool, follower; /* the server, pgbouncer, pg_receivewal; 0: none */
    char answer[256];
};

/* Whether PostgreSQL, or pgbouncer, is installed. */
bool database_is_installed(void);
bool database_can_pool(void);

/* Makes one and starts it. synced: with the settings that Debian's has, and on a disk; else it is quick, and a power
 * cut would damage it. False: stderr says why; database_remove all the same. */
bool database_create(struct database *d, bool synced);

/* Ends what runs, and removes all. */
void database_remove(struct database *d);

/* Ends the server, by SIGINT (it ends all connections, and then in order) or SIGQUIT (at once, as if it had crashed);
 * and starts it again. False: stderr says why. */
void database_stop(struct database *d, int signal);
bool database_start(struct database *d);

/* Restarts the server so that it also listens on a TCP address, and trusts every client there: for a network namespace
 * of the program's own. host: not copied. Returns the address of a store there, as database_address does. */
const char *database_listen(struct database *d, const char *host);

/* Attaches a replication client that acts as a standby, until database_stop_standby. */
bool database_start_standby(struct database *d);
void database_stop_standby(struct database *d);

/* Stops the server and all its processes with SIGSTOP, and returns their number. A pool keeps running. */
int database_freeze(struct database *d);
void database_thaw(struct database *d);

/* Ends the server, frozen or not, without a word to its clients, as the loss of its host does. */
void database_crash(struct database *d);

/* Changes a setting for good, and waits until new connections have it. False: stderr says why. */
bool database_set(struct database *d, const char *name, const char *value);

/* Makes d a real standby of `primary`, named "standby", from a new base backup, and starts it. d is zeroed, or else an
 * earlier server, which is ended and loses its data; its pool stays. False: stderr says why; database_remove all the
 * same. The standby is synchronous if the primary's synchronous_standby_names names it, and inherits that setting. */
bool database_replicate(struct database *d, struct database *primary);

/* Promotes a standby, and waits until it has left recovery. False: stderr says why. */
bool database_promote(struct database *d);

/* Like database_address, for a store that is on either of two servers. Each gets its own pool. */
const char *database_address_of_both(struct database *first, struct database *second, enum database_route way);

/* The address of a store there; it stays until the next one is asked for. A pool is started when it is needed. NULL:
 * stderr says why. */
const char *database_address(struct database *d, enum database_route way);

/* Runs statements; the first value that they give, or "". It stays until the next one. NULL: stderr says why. */
const char *database_query(struct database *d, const char *statements);

#endif
