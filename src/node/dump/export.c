/* An export: one scan of the store, whose rows become records. */
#include "actor/durable/rows.h"
#include "actor/durable/schemas/schema_rows.h"
#include "base/util/reason.h"
#include "node/dump/dump.h"
#include "node/dump/records.h"
#include "store/engine.h"
#include "store/scan.h"

struct export_job {
    mesh_record_sink sink;
    void *context;
    mesh_transfer_result *result;
    mesh_reason *why;
    struct records_space space;
    mesh_buf record;
    bool with_types;
    bool has_anchor; /* the current process has an anchor row; its rows come in the order of their parts */
};

static int export_on_row(void *context, const struct store_scanned *found)
{
    struct export_job *e = context;
    struct records_row row = {.of = found->of, .row = found->row, .version = found->version.count};
    mesh_reason process;
    const struct store_id types = schema_rows_id(NULL);
    if (e->with_types && store_id_matches(&row.of, &types))
        row.of.capability = mesh_str(DUMP_TYPES);
    else if (store_is_reserved(found->of.capability))
        return MESH_OK;
    if (store_is_state(&row.row) && bytes_equal(row.row.value, store_importing_state()))
        return reason_set(e->why, MESH_ESYSTEM, "the import of %s was interrupted: run `mesh import` again",
                          records_describe(&row.of, &process));
    e->has_anchor = !store_is_state(&row.row) && (e->has_anchor || rows_is_anchor(&row.row));
    if (rows_needs_anchor(&row.row) && !e->has_anchor)
        return MESH_OK; /* an import would revive this row of a forgotten process */
    const int rc = records_encode(&row, &e->space, &e->record);
    if (rc != MESH_OK)
        return reason_set(e->why, MESH_ESYSTEM, "%s: %s", records_describe(&row.of, &process), mesh_strerror(rc));
    e->result->processes += store_is_state(&row.row);
    e->result->records++;
    return e->sink(e->context, mesh_buf_term(&e->record));
}

int export_run(struct store *store, const mesh_transfer_options *options, mesh_record_sink sink, void *context,
               mesh_transfer_result *result, mesh_reason *why)
{
    const struct store_scan_query query = {.like = dump_selection(options)};
    struct export_job e = {.sink = sink, .context = context, .result = result, .why = why};
    e.with_types = options->with_types;
    if (e.with_types && (options->capability != NULL || options->module != NULL || options->id.data != NULL))
        return reason_set(why, MESH_EINVAL, "only the export of a whole store can have its types");
    struct store_clients clients;
    int rc = store_count_clients(store, &clients, why);
    if (rc != MESH_OK)
        return rc;
    result->nodes_connected = clients.nodes > 0;
    records_space_init(&e.space);
    mesh_buf_init(&e.record);
    rc = store_scan(store, &query, export_on_row, &e, why);
    mesh_buf_fini(&e.record);
    records_space_fini(&e.space);
    return rc;
}
