/* Saved tables and tags, for operators. Keys and values are text in Elixir syntax, because a text can be
 * truncated, and fits into a reply however deep its term is. The functions of tables block on the store. */
#ifndef NODE_ADMIN_SAVED_H
#define NODE_ADMIN_SAVED_H

#include <mesh/admin.h>

#include "base/term/items.h"
#include "store/store.h"

struct mesh_node;

#define SAVED_TABLES_UNCONFIRMED "the store has not confirmed the state: try again, or read it unconfirmed with --store"

/* The members `tables`, `table_count`, `tags` and `tag_count` of mesh_admin:show. */
struct saved_tables {
    struct item_list tables, tags;
    uint64_t table_count, tag_count; /* the counts include the entries beyond FUNCTIONS_TABLES_MAX */
};

void saved_tables_init(struct saved_tables *s);
void saved_tables_fini(struct saved_tables *s);

/* Lists a process's tables and tags in *s. Errors: those of store_list_tables. An error in building a list stays in
 * that list. */
int saved_tables_list(struct store *store, const struct store_id *of, struct saved_tables *s);

/* Like store_adapter_confirm, after reads that followed the load. Any error becomes MESH_ETIMEOUT. */
int saved_tables_confirm(struct store *store, const struct store_id *of, struct store_version loaded, uint64_t session);

/* Implements mesh_table_stats_read for a node that has a store. Unlike the others, it does not block. */
void saved_tables_read_stats(struct mesh_node *node, mesh_table_stats *stats);
extern const struct background_type saved_tables_census;

#endif
