/* The functions of mesh/store.h, which open, copy, rescue and close the built-in SQLite and PostgreSQL stores. They
 * validate their arguments and forward to src/store. */
#include <mesh/admin.h>
#include <mesh/store.h>

#include <stdlib.h>
#include <string.h>

#include "actor/state/state.h"
#include "actor/state/stored/store_adapter.h"
#include "base/util/alloc.h"
#include "base/util/threads/descriptors.h"
#include "node/api/check.h"
#include "node/core/node.h"
#include "node/storage/store_proof.h"
#include "store/address.h"
#include "store/store.h"

enum { API_STORE_CLOSE_MS = 5000 };

int mesh_store_stats_read(mesh_node *node, mesh_store_stats *stats)
{
    struct store_health h;
    if (!is_live(node) || stats == NULL || stats->size != sizeof *stats)
        return check_error(node);
    if (node->durable.store == NULL)
        return MESH_ENOSTORE;
    state_read_health(&node->runtime, node->durable.store, &h);
    if (node->membership != NULL)
        store_proof_add_health(node->membership, &h);
    *stats = (mesh_store_stats){.size = sizeof *stats,
                                .waiting = h.waiting,
                                .saved = h.saved,
                                .not_saved = h.not_saved,
                                .commits = h.commits,
                                .failures = h.failures,
                                .failing_since_ms = h.failing_since_ms,
                                .why = h.why,
                                .oldest_unsaved_ms = h.oldest_unsaved_ms,
                                .oldest_load_ms = h.oldest_load_ms,
                                .commit_times = h.commit_times};
    return MESH_OK;
}

/* Appends a hint if file descriptors have run out, which the errors of SQLite and libpq do not reveal. */
static void api_store_explain_fd_limit(mesh_reason *why)
{
    enum { API_STORE_DESCRIPTORS = 20 }; /* more descriptors than any store opens */
    const int error = descriptors_probe(API_STORE_DESCRIPTORS);
    const size_t len = strlen(why->text);
    if (descriptors_exhausted(error))
        snprintf(why->text + len, sizeof why->text - len, "; probably %s", descriptors_explain(error).text);
}

static int api_store_open(const char *where, bool existing, mesh_store **store, mesh_reason *why)
{
    struct store *opened;
    if (where == NULL || store == NULL)
        return MESH_EINVAL;
    const int rc = (existing ? store_open_existing : store_open)(where, &opened, why);
    if (rc != MESH_OK && why != NULL)
        api_store_explain_fd_limit(why);
    if (rc != MESH_OK)
        return rc;
    mesh_store *s = must_calloc(1, sizeof *s);
    *s = store_adapter_of(opened);
    *store = s;
    return MESH_OK;
}

int mesh_store_open(const char *where, mesh_store **store, mesh_reason *why)
{
    return api_store_open(where, false, store, why);
}

int mesh_store_open_existing(const char *where, mesh_store **store, mesh_reason *why)
{
    return api_store_open(where, true, store, why);
}

int mesh_store_check_address(const char *where, mesh_buf *shown, mesh_reason *why)
{
    if (where == NULL || shown == NULL)
        return MESH_EINVAL;
    return address_check(where, shown, why);
}

int mesh_check_store_files(const char *where, mesh_reason *why)
{
    mesh_reason own;
    why = why != NULL ? why : &own;
    why->text[0] = '\0';
    return where != NULL ? address_check_files(where, why) : MESH_EINVAL;
}

int mesh_store_copy(const mesh_store *store, const char *to, mesh_reason *why)
{
    if (store_of(store) == NULL || to == NULL)
        return MESH_EINVAL;
    return store_copy(store_of(store), to, why);
}

int mesh_store_rescue(const char *from, const char *to, uint64_t *whole, uint64_t *damaged, mesh_reason *why)
{
    struct store_rescued found;
    if (from == NULL || to == NULL)
        return MESH_EINVAL;
    const int rc = store_rescue(from, to, &found, why);
    if (rc == MESH_OK && whole != NULL)
        *whole = found.rows + found.commits;
    if (rc == MESH_OK && damaged != NULL)
        *damaged = found.damaged_rows + found.damaged_commits;
    return rc;
}

int mesh_store_close(mesh_store *store)
{
    if (store == NULL)
        return MESH_OK;
    if (store_of(store) == NULL || store_is_in_memory(store_of(store)))
        return MESH_EINVAL;
    if (store_is_used(store_of(store)))
        return MESH_ESTUCK;
    const int rc = store_close_or_abandon(store_of(store), API_STORE_CLOSE_MS);
    free(store);
    return rc;
}
