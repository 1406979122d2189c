/* mesh_store_reclaim: validates its arguments, makes sure that no node uses the store, and calls posts_reclaim. */
#include <mesh/admin.h>

#include <string.h>

#include "actor/durable/posts/posts_reclaim.h"
#include "node/dump/serving.h"
#include "store/scan.h"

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
                                            .require_no_nodes = serving_require_none};
    if (reclaim->deletes) /* refuse now, and not after the long scan */
        rc = serving_require_none(store, why);
    if (rc == MESH_OK)
        rc = posts_reclaim(store, &request, why);
    store_close(store, 0); /* every save has ended, or has timed out */
    if (rc == MESH_OK) {
        reclaim->marks = request.marks;
        reclaim->senders = request.numbers;
    }
    return rc;
}
