/* The store's *records*: the parts of schemas (base/schema/schema.h) with which a module's data was written.
 *
 * Each module has a reserved process (store/system_rows.h), with a row of the part STORE_SCHEMA for each record. The
 * value is the part, and the name is its store_digest, so nodes that record the same part write the same row. In a
 * store that is not shared, the process exists without rows once a node has served the module. These functions need no
 * node. Those that take a store block. */
#ifndef ACTOR_DURABLE_SCHEMAS_SCHEMA_ROWS_H
#define ACTOR_DURABLE_SCHEMAS_SCHEMA_ROWS_H

#include "base/schema/schema.h"
#include "base/util/bytes.h"
#include "store/store.h"

enum { SCHEMA_ROWS_MAX = 1024 }; /* the most records that a module may have */

struct schema_row {
    mesh_term part; /* the encoded part; owned */
    struct schema_id id;
    uint8_t name[sizeof(uint64_t)];
    bool is_obsolete; /* set by the caller, for schema_rows_save */
};

/* The records of one module. A zeroed struct has none. */
struct schema_rows {
    struct store_version version;
    struct schema_row *at;
    uint32_t count, capacity;
    uint32_t skipped; /* the number of rows that are damaged or from a later release; they stay in the store */
};

/* Returns a view of the name of a module's reserved process, which store_scan can select. */
struct store_id schema_rows_id(const char *module);

/* schema_rows_load returns the errors of store_load. schema_rows_fini must follow it, even after a failure. */
int schema_rows_load(struct store *store, const char *module, struct schema_rows *rows);
void schema_rows_fini(struct schema_rows *rows);

/* Replaces the content of out with the list of the parts, for schema_compare. Errors: MESH_ENOMEM. */
int schema_rows_list(const struct schema_rows *rows, mesh_buf *out);

enum schema_rows_wait { SCHEMA_ROWS_NO_WAIT, SCHEMA_ROWS_UNTIL_STALL, SCHEMA_ROWS_UNTIL_OUTCOME };

/* Deletes the obsolete records, and adds the list `parts`. Always sets *next to the intended result. Waits
 * and fails like store_adapter_commit. */
int schema_rows_save(struct store *store, const char *module, const struct schema_rows *rows, mesh_term parts,
                     enum schema_rows_wait wait, struct schema_rows *next);

/* Replaces the records with id's kind and name by `part`, which is empty if the module no longer has it. Errors:
 * MESH_ENOROW (there is no such record), MESH_ETIMEOUT, MESH_ENOTSAVED, MESH_ENOMEM, and those of store_load. */
int schema_rows_accept(struct store *store, const char *module, const struct schema_id *id, mesh_term part);

static inline bool schema_row_is_of(const struct schema_row *row, const struct schema_id *id)
{
    return row->id.kind == id->kind && bytes_equal(row->id.name, id->name);
}

static inline bool schema_row_has(const struct schema_row *row, mesh_term part)
{
    return bytes_equal((mesh_bytes){row->part.data, row->part.len}, (mesh_bytes){part.data, part.len});
}

#endif
