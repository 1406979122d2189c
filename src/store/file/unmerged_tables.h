/* The unmerged changes to tables and tags, a part of unmerged.h and under the same lock.
 *
 * A save reads nothing, so these changes do not know the stored generation (store/tables.h). They apply on top of older
 * changes only if those have the same generation, and the tables have not been emptied here. */
#ifndef STORE_FILE_UNMERGED_TABLES_H
#define STORE_FILE_UNMERGED_TABLES_H

#include "store/file/record.h"
#include "store/file/unmerged.h"
#include "store/tables.h"

/* The longest name of a row, or bound of a range. */
enum { UNMERGED_NAME_MAX = STORE_TABLE_NAME_MAX + 1 + STORE_TABLE_KEY_MAX + 1 };

/* The changes to one process's tables and tags. A process has them once a save names or ends a generation. The commit
 * numbers let a query of tags disregard the changes that were made after it began. */
struct unmerged_tables {
    uint64_t generation;       /* the current generation; 0 if the process has none */
    uint64_t first_generation; /* the generation as of the commit `since`, the first commit here that set one */
    uint64_t since;
    uint64_t reset_since;      /* the first commit that emptied the tables and tags, or 0 */
    struct unmerged_tree rows; /* the changed rows, named as in a save: table, NUL, key */
    /* The changed tags. A node's `since` is the first commit that changed the tag. No node is ever removed. */
    struct unmerged_tree tags;
};

/* Sets the generation of a process as of the newest commit. The value 0 ends the generation. */
void unmerged_set_generation(struct unmerged *r, struct unmerged_process *p, uint64_t generation);

/* Applies the range deletions among the `count` rows of a save, which the reader is about to read. */
void unmerged_delete_ranges(struct unmerged *r, struct unmerged_process *p, struct record_reader rows, uint64_t count);

/* Applies a STORE_TABLE_ROW or STORE_TAG. Like a range, it is ignored if it breaks the rules of tables.h. */
void unmerged_put_table_row(struct unmerged *r, struct unmerged_process *p, const struct store_row *row);

/* Whether the commits up to `last` supersede an older tag of a process, which has this generation. */
bool unmerged_supersedes_tag(const struct unmerged *r, uint64_t last, const struct store_id *of, mesh_bytes tag,
                             uint64_t generation);

/* Returns the key from the name of a row of this table. For the name that marks the table's end, the key's data is
 * NULL. */
mesh_bytes unmerged_key_of(mesh_bytes name, mesh_bytes table);

/* The reverse of unmerged_key_of: writes the row name for a table and a key to `to`, and returns it. */
mesh_bytes unmerged_name_of(uint8_t to[UNMERGED_NAME_MAX], mesh_bytes table, mesh_bytes key);

#endif
