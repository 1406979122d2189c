/* The functions of mesh/quarantine.h. They validate their arguments and forward to the runtime and src/node/core. */
#include <mesh/quarantine.h>

#include <stdlib.h>

#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/scheduler/task.h"
#include "node/api/check.h"
#include "node/core/node.h"
#include "node/storage/quarantine_rows.h"
#include "node/storage/quarantine_store.h"

enum { API_QUARANTINE_STORE_MS = 5000 };

static int api_quarantine_key(const char *capability, const char *module, mesh_bytes id, struct quarantine_key *key)
{
    int rc = id.data == NULL && id.len > 0 ? MESH_EINVAL : check_name(capability);
    if (rc == MESH_OK)
        rc = check_name(module);
    if (rc == MESH_OK && (id.len == 0 || id.len > MESH_ID_MAX))
        rc = MESH_EBADID;
    if (rc == MESH_OK)
        *key = (struct quarantine_key){.capability = mesh_str(capability), .module = mesh_str(module), .id = id};
    return rc;
}

int mesh_quarantine_list(mesh_node *node, mesh_quarantined_ids **ids)
{
    if (!is_live(node) || ids == NULL)
        return check_error(node);
    return quarantine_list(&node->runtime, ids);
}

void mesh_quarantine_free(mesh_quarantined_ids *ids)
{
    free(ids);
}

struct api_quarantine_request {
    mesh_node *node;
    struct quarantine_key key;
    int rc;
};

static void api_quarantine_lift(void *arg)
{
    struct api_quarantine_request *r = arg;
    r->rc = quarantine_spread_lift(r->node, &r->key);
}

int mesh_quarantine_lift(mesh_node *node, const char *capability, const char *module, mesh_bytes id)
{
    struct api_quarantine_request r = {.node = node};
    int rc = is_live(node) ? api_quarantine_key(capability, module, id, &r.key) : check_error(node);
    if (rc == MESH_OK)
        rc = task_blocking(&node->runtime, api_quarantine_lift, &r);
    return rc == MESH_OK ? r.rc : rc;
}

int mesh_store_quarantine_list(const mesh_store *store, mesh_quarantined_ids **ids)
{
    if (store_of(store) == NULL || ids == NULL)
        return MESH_EINVAL;
    return quarantine_rows_list(store_of(store), ids);
}

int mesh_store_quarantine_lift(const mesh_store *store, const char *capability, const char *module, mesh_bytes id)
{
    struct quarantine_key key;
    const int rc = store_of(store) != NULL ? api_quarantine_key(capability, module, id, &key) : MESH_EINVAL;
    return rc == MESH_OK ? quarantine_rows_lift(store_of(store), &key, API_QUARANTINE_STORE_MS) : rc;
}
