/* Finds out whether nodes serve the processes that an import is about to write, or any at all.
 *
 * The program that opens a file store locks it, so only a database needs this. A node keeps a holder row there for
 * each capability that it serves (node/storage/quarantine_store.h). But a killed node leaves its rows behind, and
 * a starting one has written none yet, so the database's connections count too:
 *
 * - A capability with a holder is served, unless no client is connected. A pooler may hide clients.
 * - While any node is connected, it may be about to serve a capability. It is taken as free only if the
 *   store had no process of it, and holders of other capabilities account for the connections.
 *
 * The functions block. Errors are as in transfer.h. */
#ifndef NODE_DUMP_SERVING_H
#define NODE_DUMP_SERVING_H

#include <mesh/term.h>

#include "store/store.h"

struct serving {
    struct store *store;   /* NULL if there is nothing to check */
    mesh_buf capabilities; /* the store's capabilities at the start, as binaries */
    bool is_incomplete;    /* memory ran out, so `capabilities` lacks some */
};

/* How many times serving_check queries the database before it refuses. It retries because the server still lists a
 * node's connections for a moment after the node has ended. It is a variable so that tests can lower it. */
extern int serving_attempts;

/* Prepares the checks of a store, which may be NULL. Call serving_fini even after a failure. */
int serving_init(struct serving *s, struct store *store);
void serving_fini(struct serving *s);

/* Returns MESH_ESTUCK if nodes serve, or may serve, the capability of one of these processes. */
int serving_check(const struct serving *s, const struct store_id *processes, uint32_t count, mesh_reason *why);

/* Returns MESH_ESTUCK if nodes serve, or may serve, any capability, or if a connection pooler may hide them. */
int serving_require_none(struct store *store, mesh_reason *why);

#endif
