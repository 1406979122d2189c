/* mesh_store_reclaim: validates its arguments, makes sure that no node uses the store, and calls posts_reclaim. */
#include <mesh/admin.h>

#include <inttypes.h>
#include <string.h>

#include "durable/posts_reclaim.h"
#include "node/quarantine_rows.h"
#include "store/engine.h"
#include "store/scan.h"

/* The program that opens a file store locks it. In a database, a node shows by the name of its connections. If it has
 * renamed them, it shows by its holder rows, which a killed node leaves too. */
static int api_reclaim_require_no_nodes(struct store *store, mesh_reason *why)
{
    struct store_clients clients;
    struct quarantine_rows rows;
    int rc = store_count_clients(store, &clients, why);
    if (rc != MESH_OK)
        return rc;
    rc = quarantine_rows_load(store, &rows);
    const bool is_held = rows.holders.count > 0;
    quarantine_rows_fini(&rows);
    if (rc != MESH_OK)
        return rc;
    if (clients.pooled)
        store_explain(why, "%s: a pooler hides whether nodes are connected: use the server's own address",
                      store_name(store));
    else if (clients.nodes > 0 || (is_held && clients.all > 0))
        store_explain(why,
                      "%s: nodes may be running, since it has other connections (%" PRIu64 "): stop them all first",
                      store_name(store), is_held ? clients.all : clients.nodes);
    else
        return MESH_OK;
    return MESH_ESTUCK;
}

static bool api_reclaim_is_name(const char *name)
{
    return name != NULL && name[0] != '\0' && strlen(name) < MESH_NAME_SIZE;
}

int mesh_store_reclaim(const char *where, mesh_reclaim *reclaim, mesh_reason *why)
{
    mesh_reason own;
    struct store *store;
    why = why != NULL ? why : &own;
    why->text[0] = '\0';
    if (where == NULL || reclaim == NULL || reclaim->size != sizeof *reclaim ||
        !api_reclaim_is_name(reclaim->capability) || !api_reclaim_is_name(reclaim->module))
        return MESH_EINVAL;
    int rc = store_open_for_transfer(where, true, &store, why);
    if (rc != MESH_OK)
        return rc;
    struct posts_reclaim_request request = {mesh_str(reclaim->capability), mesh_str(reclaim->module),
                                            .with_numbers = reclaim->ids_are_retired, .deletes = reclaim->deletes,
                                            .require_no_nodes = api_reclaim_require_no_nodes};
    if (reclaim->deletes) /* refuses before the long scan */
        rc = api_reclaim_require_no_nodes(store, why);
    if (rc == MESH_OK)
        rc = posts_reclaim(store, &request, why);
    store_close(store, 0); /* every save has ended, or has timed out */
    if (rc == MESH_OK) {
        reclaim->marks = request.marks;
        reclaim->senders = request.numbers;
    }
    return rc;
}
