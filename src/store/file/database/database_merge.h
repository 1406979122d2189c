/* Merges into the file store's database, and its generations, tables and tags. file.c describes the stored format.
 * Functions that take `struct database` run on the merge thread, and all but merges and sweeps within a transaction. */
#ifndef STORE_FILE_DATABASE_DATABASE_MERGE_H
#define STORE_FILE_DATABASE_DATABASE_MERGE_H

#include "store/file/database/database.h"
#include "store/file/database/table_rows.h"

struct unmerged;

/* These return 0 if the process has no generation, or no such table. */
uint64_t database_find_generation(struct query *q, const struct store_id *of);
uint64_t database_find_table(struct query *q, const struct store_id *of, mesh_bytes name);

/* Decodes the value of a DATABASE_GENERATION or DATABASE_TABLE row. */
uint64_t database_number_in(struct query *q, const struct store_row *row);
void database_put_number(struct database *s, const struct store_id *of, uint8_t part, mesh_bytes name, uint64_t number);

/* Adds a tag to the index. */
void database_index_tag(struct database *s, const struct store_id *of, const struct store_row *tag,
                        uint64_t generation);

/* Merges all changes in r in one transaction. After MESH_ESYSTEM, retry. */
int database_merge(struct database *s, const struct unmerged *r, store_reason *why);

/* The budget of a merge for deleting ranges, and the least one of a sweep, in bytes of rows. Tests lower it; with
 * 0, an open store keeps its holes. */
extern uint64_t database_sweep_bytes;

/* Deletes rows from holes in one transaction, up to a budget. May return MESH_ESYSTEM. */
int database_sweep(struct database *s, uint64_t budget, store_reason *why);

/* Deletes the rows of all holes, in as many transactions as that takes. May return MESH_ESYSTEM. */
int database_sweep_all(struct database *s, store_reason *why);

#endif
