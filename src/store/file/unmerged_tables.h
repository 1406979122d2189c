/* The unmerged changes to tables and tags, a part of unmerged.h and under the same lock.
 *
 * Saves are blind, so these changes do not know the stored generation. They apply on top of older ones only if those
 * have the same generation, and it has not been reset here. */
#ifndef STORE_FILE_UNMERGED_TABLES_H
#define STORE_FILE_UNMERGED_TABLES_H

#include "store/file/record.h"
#include "store/file/unmerged.h"
#include "store/tables.h"

enum { UNMERGED_NAME_MAX = STORE_TABLE_NAME_MAX + 1 + STORE_TABLE_KEY_MAX + 1 }; /* of a row, or a bound of a range */

/* A process has these once a save names or ends a generation. The numbers of commits let a query of tags disregard the
 * changes that follow its beginning. */
struct unmerged_tables {
    uint64_t generation;       /* 0: it has none */
    uint64_t first_generation; /* as of the commit `since`, which is the first one that set it here */
    uint64_t since;
    uint64_t reset_since;      /* the first commit that emptied the tables and tags, or 0 */
    struct unmerged_tree rows; /* named as in a save */
    struct unmerged_tree tags; /* a node's `since` is the first commit that changed the tag; none is ever removed */
};

/* Names the generation of a process, or ends it with 0, as of the newest commit. */
void unmerged_set_generation(struct unmerged *r, struct unmerged_process *p, uint64_t generation);

/* Applies the ranges among a save's rows, which the reader is about to read. */
void unmerged_delete_ranges(struct unmerged *r, struct unmerged_process *p, struct record_reader rows, uint64_t count);

/* Applies a STORE_TABLE_ROW or STORE_TAG. Like a range, it is ignored if it breaks the rules of tables.h. */
void unmerged_put_table_row(struct unmerged *r, struct unmerged_process *p, const struct store_row *row);

/* Whether the commits up to `last` supersede an older tag of a process, which has this generation. */
bool unmerged_supersedes_tag(const struct unmerged *r, uint64_t last, const struct store_id *of, mesh_bytes tag,
                             uint64_t generation);

/* Returns the key in the name of a row of this table. For the end of the table, its data is NULL. */
mesh_bytes unmerged_key_of(mesh_bytes name, mesh_bytes table);

/* The reverse. Writes the name to `to`, and returns it. */
mesh_bytes unmerged_name_of(uint8_t to[UNMERGED_NAME_MAX], mesh_bytes table, mesh_bytes key);

#endif
