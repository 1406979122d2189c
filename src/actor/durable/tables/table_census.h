/* A cached list of the largest tables of a store, for the metrics, the dashboard and `mesh tables`.
 *
 * A count continues a pass over the store's tables for a limited time, and then samples the largest of those and the
 * ones already known. All functions are thread-safe. */
#ifndef ACTOR_DURABLE_TABLES_TABLE_CENSUS_H
#define ACTOR_DURABLE_TABLES_TABLE_CENSUS_H

#include <stdatomic.h>

#include <mesh/admin.h>

#include "store/tables.h"

enum { TABLE_CENSUS_LISTED = 20 };

struct table_census *table_census_create(void);
void table_census_destroy(struct table_census *census);

/* Counts the tables, and blocks. Only one count may run at a time. The pass over the store pauses after pass_ms. After
 * an error, or if *stop is set, the previous count remains. stop may be NULL. Returns MESH_ENOSTORE if the tables
 * cannot be read. */
int table_census_count(struct table_census *census, struct store *store, uint32_t pass_ms, const _Atomic bool *stop);

/* Sets the time of the last count and the size of the largest table in *stats. */
void table_census_read(struct table_census *census, mesh_table_stats *stats);

/* Builds the reply of largest_tables. */
int table_census_build(struct table_census *census, const char *label, mesh_buf *out);

#endif
