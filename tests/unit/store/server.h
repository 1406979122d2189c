/* Controls a test's single PostgreSQL server. Any error fails the test. */
#ifndef TESTS_UNIT_STORE_SERVER_H
#define TESTS_UNIT_STORE_SERVER_H

#include "database.h"

/* Makes it. False: PostgreSQL is not installed. */
bool server_start(void);

/* Ends it and starts it again; at_once: as if it had crashed. */
void server_restart(bool at_once);

/* … the two halves of that. */
void server_end(bool at_once);
void server_begin(void);

void server_follow(void);
void server_unfollow(void);

/* Ends it, and removes all of it. */
void server_remove(void);

/* Its address for a store. */
const char *server_address(enum database_way way);

/* Runs statements; the first value that they give, or "". It stays until the next one. */
const char *server_ask(const char *statements);

#endif
