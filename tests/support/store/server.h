/* Controls a test's single PostgreSQL server. Any error fails the test. */
#ifndef TESTS_UNIT_STORE_SERVER_H
#define TESTS_UNIT_STORE_SERVER_H

#include "support/database.h"

/* Creates and starts the server. Returns false if PostgreSQL is not installed. */
bool server_start(void);

/* Restarts the server. With at_once, it stops as in a crash. */
void server_restart(bool at_once);

/* The two halves of server_restart. */
void server_end(bool at_once);
void server_begin(void);

void server_follow(void);
void server_unfollow(void);

/* Stops the server, and deletes its files. */
void server_remove(void);

/* Returns the server's store URL. */
const char *server_address(enum database_route way);

/* Runs statements, and returns the first value of the result or "", valid until the next call. */
const char *server_ask(const char *statements);

#endif
