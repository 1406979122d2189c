/* Export and import of a store's contents as records. mesh/transfer.h has the contract. Both run on the caller's
 * thread, on a store that no node of this program uses.
 *
 * An error that comes from the store's log (a failed commit or listing) leaves why empty. */
#ifndef NODE_DUMP_DUMP_H
#define NODE_DUMP_DUMP_H

#include <mesh/transfer.h>

#include "store/store.h"

/* Exports a store's contents to `sink`. The options must have been validated. */
int export_run(struct store *store, const mesh_transfer_options *options, mesh_record_sink sink, void *context,
               mesh_transfer_result *result, mesh_reason *why);

/* Imports the records of `source`. In a dry run, `store` may be NULL, and is then taken as empty. */
int import_run(struct store *store, const mesh_transfer_options *options, mesh_record_source source, void *context,
               mesh_transfer_result *result, mesh_reason *why);

/* Returns the pattern of the processes that the options select, for store_id_matches. */
static inline struct store_id dump_selection(const mesh_transfer_options *options)
{
    return (struct store_id){mesh_str(options->capability), mesh_str(options->module), options->id};
}

/* The name that an export uses in place of the reserved capability of schema_rows.h. */
#define DUMP_TYPES "mesh:types"

#endif
