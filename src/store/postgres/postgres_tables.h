/* Tables and tags (store/tables.h) in the PostgreSQL store. sql/tables_schema.sql describes how they are stored. */
#ifndef STORE_POSTGRES_POSTGRES_TABLES_H
#define STORE_POSTGRES_POSTGRES_TABLES_H

#include "store/postgres/postgres.h"

struct postgres_batch;

/* The name of a row is stored without the name of its table: a NUL and the key. The byte 1 follows all such names. */
#define POSTGRES_NUL "decode('00', 'hex')"
#define POSTGRES_TABLE_END "decode('01', 'hex')"

/* Whether the store has the additions for tables. Those of another store on the search_path do not count. */
#define POSTGRES_HAS_TABLES                                                                                            \
    "(SELECT count(*)=2 AND count(DISTINCT relnamespace)=1 FROM pg_class"                                              \
    " WHERE oid IN (to_regclass('mesh_states'), to_regclass('mesh_tables')))"

/* The note of a process that has a generation but no state. A save that deletes the state sets the note to 0, which
 * tells the trigger that the process is forgotten even if it had no state before. */
#define POSTGRES_STATELESS_NOTE 1

_Static_assert(POSTGRES_STATELESS_NOTE == 1, "mesh_commit_tables sets it");
_Static_assert(STORE_TABLE_KEY_MAX == 1024, "mesh_find_tagged has a bound that follows all values");

/* The settings of a function whose plans must use indexes. */
#define POSTGRES_INDEXED                                                                                               \
    "SET enable_seqscan=off SET enable_bitmapscan=off SET enable_hashjoin=off SET enable_mergejoin=off SET jit=off"    \
    " SET plan_cache_mode=force_generic_plan"

/* ---- Commits ---- */

/* Whether a save sets the generation of its process, and so may change its tables and tags. */
static inline bool postgres_names_generation(const struct store_save *save)
{
    return save->generation != 0 && save->version.count != 0 && !postgres_is_version_check(save);
}

static inline bool postgres_is_table_part(uint8_t part)
{
    return part == STORE_TABLE_RANGE || part == STORE_TABLE_ROW || part == STORE_TAG;
}

/* Appends the arguments of mesh_commit_tables that follow the first. batch->keys must be set. */
void postgres_put_table_changes(struct params *params, const struct postgres_batch *batch);

/* A hash of capability, module and tag, for the column `scope`. */
void postgres_tag_scope(mesh_bytes capability, mesh_bytes module, mesh_bytes tag, uint8_t scope[POSTGRES_KEY_BYTES]);

/* ---- Operations of struct store_engine ---- */

int postgres_list_tables(void *context, const struct store_id *of, store_summary_fn item, void *item_context,
                         store_reason *why);
int postgres_size_tables(void *context, struct store_sizes_query *query, store_size_fn found, void *found_context,
                         store_reason *why);
int postgres_find_tagged(void *context, const struct store_tag_query *query, store_tagged_fn found, void *found_context,
                         store_reason *why);

/* ---- The sweeper ---- */

/* Starts the thread that removes deleted rows. Call postgres_sweeper_stop even without a start, or after an error. */
int postgres_sweeper_start(struct postgres *p, store_reason *why);
void postgres_sweeper_stop(struct postgres *p);

#endif
