/* The search for the primary among PostgreSQL servers. */
#ifndef STORE_POSTGRES_POSTGRES_SEARCH_H
#define STORE_POSTGRES_POSTGRES_SEARCH_H

#include <stdbool.h>

#include "store/reason.h"

struct postgres;
struct postgres_conn;
struct postgres_expected;
struct postgres_hosts;
struct postgres_server;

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

#endif
