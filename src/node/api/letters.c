/* The functions of mesh/admin.h that concern a store or the reports of a node. */
#include <mesh/admin.h>

#include "node/admin/functions.h"
#include "node/admin/letters.h"
#include "node/admin/saved_tables.h"
#include "node/api/check.h"
#include "node/api/store_errors.h"
#include "node/assembly/vitals.h"
#include "node/core/node.h"
#include "store/store.h"

int mesh_letter_stats_read(mesh_node *node, mesh_letter_stats *stats)
{
    if (!is_live(node) || stats == NULL || stats->size != sizeof *stats)
        return check_error(node);
    if (node->durable.store == NULL)
        return MESH_ENOSTORE;
    letters_read_stats(node, stats);
    return MESH_OK;
}

int mesh_table_stats_read(mesh_node *node, mesh_table_stats *stats)
{
    if (!is_live(node) || stats == NULL || stats->size != sizeof *stats)
        return check_error(node);
    if (node->durable.store == NULL)
        return MESH_ENOSTORE;
    saved_tables_read_stats(node, stats);
    return MESH_OK;
}

int mesh_report_set(mesh_node *node, const char *name, mesh_term report)
{
    int rc = is_live(node) ? check_name(name) : check_error(node);
    rc = rc ? rc : check_term(report, MESH_REPORT_MAX_BYTES, NULL);
    return rc ? rc : vitals_set_report(node->vitals, name, report);
}

int mesh_store_admin(const mesh_store *store, const char *function, mesh_term args, mesh_buf *value, mesh_reason *why)
{
    struct store_errors errors;
    if (value == NULL)
        return MESH_EINVAL;
    mesh_buf_init(value);
    if (store_of(store) == NULL || function == NULL || args.data == NULL || store_is_used(store_of(store)))
        return MESH_EINVAL;
    if (mesh_term_check(args.data, args.len, NULL, NULL) != MESH_OK)
        return MESH_EBADTERM;
    store_errors_attach(&errors, store_of(store));
    const int rc = functions_call_offline(store, function, args, value);
    store_errors_detach(&errors, store_of(store));
    if (why != NULL)
        *why = errors.why;
    return rc;
}
