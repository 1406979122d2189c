/* The mesh_admin functions quarantined and lift, which list the quarantined ids and release one. */
#include <stdlib.h>

#include "actor/runtime/crash/quarantine.h"
#include "base/term/items.h"
#include "node/admin/arguments.h"
#include "node/admin/jobs.h"
#include "node/storage/quarantine_rows.h"
#include "node/storage/quarantine_store.h"

enum { QUARANTINED_STORE_MS = 5000 }; /* for a lift without a node */

enum spawn_outcome admin_quarantined(struct functions *f, mesh_term args, mesh_buf *result)
{
    mesh_quarantined_ids *ids;
    (void)args;
    const int rc = f->node != NULL ? quarantine_list(&f->node->runtime, &ids) : quarantine_rows_list(f->store, &ids);
    if (rc != MESH_OK)
        return outcome_of_store(rc, result);
    LOCAL_ITEMS(items);
    for (const mesh_quarantined_id *q = ids->id; q < ids->id + ids->count; q++)
        ITEMS_ADD(&items, "%{capability: ~s, module: ~s, id: ~b, build: ~u, signal: ~s, signals: ~u, remaining_ms: ~u}",
                  q->capability, q->module, q->id, q->build, q->signal, q->signals, q->remaining_ms);
    free(ids);
    return outcome_of(items_finish(&items, result), result);
}

enum spawn_outcome admin_lift(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct process_argument p;
    if (!arguments_process(args, &p))
        return outcome_badarg(result);
    const struct quarantine_key key = {
        .capability = mesh_str(p.capability.text), .module = mesh_str(p.module.text), .id = p.id};
    const int rc = f->node != NULL ? quarantine_spread_lift(f->node, &key)
                                   : quarantine_rows_lift(f->store, &key, QUARANTINED_STORE_MS);
    if (rc == MESH_OK)
        return OUTCOME_BUILD(result, ":ok");
    const char *text = rc == MESH_ENOPROCESS ? "this id is not in quarantine"
                       : rc == MESH_ETIMEOUT && f->node != NULL
                           ? "lifted on this node; another node or the store has yet to confirm it"
                           : NULL;
    return outcome_failed(rc, text, result);
}
