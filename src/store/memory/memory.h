/* A store engine in memory, for the test kit. It keeps everything in ordered sets, and a commit never fails.
 *
 *   memory.c          processes and their rows; commits and loads
 *   memory_tables.c   tables and tags
 *   memory_list.c     listings and scans
 *
 * The operations of memory_engine take the lock, and so are thread-safe. The functions of this header need it held. */
#ifndef STORE_MEMORY_MEMORY_H
#define STORE_MEMORY_MEMORY_H

#include <pthread.h>

#include "base/util/container_of.h"
#include "base/util/tree.h"
#include "store/engine.h"

struct memory_process;

/* A stored row. Its name and value follow it in the same allocation, and the value ends with an uncounted NUL. */
struct memory_row {
    struct tree_node by_name; /* the node in its process's `rows` or, for a STORE_TABLE_ROW, in its table's `rows` */
    struct tree_node indexed; /* for a tag, the node in the store's `tags`; for a due row, in its process's `due` */
    struct memory_process *process;
    struct store_row row; /* its due_ms is the stored one (store_stored_due_ms) */
};

/* A table that has rows. */
struct memory_table {
    struct tree_node by_name;
    struct tree rows;
    mesh_bytes name;
};

struct memory_process {
    struct tree_node by_id;
    struct store_id of;
    struct store_version version;
    uint64_t generation; /* 0 if the process has none, and then it has no tables or tags */
    uint16_t shard;
    struct tree rows;   /* ordered by part and name */
    struct tree due;    /* the due rows, ordered by time, part and name */
    struct tree tags;   /* ordered by name */
    struct tree tables; /* ordered by name */
};

struct memory {
    pthread_mutex_t lock; /* a leaf lock, except that the callbacks of queries run under it */
    struct tree processes;
    struct tree tags; /* the tags of all processes, ordered by capability, module, tag, value and id */
};

/* Each `open` creates an empty store, whatever the address. Its context is a struct memory. */
extern const struct store_engine memory_engine;

struct memory *memory_create(void);
void memory_destroy(struct memory *memory);

/* These four return the struct that contains a tree node, or NULL for NULL. */
static inline struct memory_process *memory_process_at(const struct tree_node *node)
{
    return node != NULL ? container_of((struct tree_node *)(uintptr_t)node, struct memory_process, by_id) : NULL;
}

static inline struct memory_row *memory_row_at(const struct tree_node *node)
{
    return node != NULL ? container_of((struct tree_node *)(uintptr_t)node, struct memory_row, by_name) : NULL;
}

static inline struct memory_row *memory_indexed_at(const struct tree_node *node)
{
    return node != NULL ? container_of((struct tree_node *)(uintptr_t)node, struct memory_row, indexed) : NULL;
}

static inline struct memory_table *memory_table_at(const struct tree_node *node)
{
    return node != NULL ? container_of((struct tree_node *)(uintptr_t)node, struct memory_table, by_name) : NULL;
}

/* ---- memory.c ---- */

/* The orders of `processes`, whose key is a store_id, and of the sets of rows, whose key is a store_row. */
int memory_order_by_id(const void *key, const struct tree_node *node);
int memory_order_by_name(const void *key, const struct tree_node *node);

/* These find a process and a row, and return NULL if there is none. `process` may be NULL. */
struct memory_process *memory_find_process(const struct memory *memory, const struct store_id *of);
struct memory_row *memory_find_row(const struct memory_process *process, uint8_t part, mesh_bytes name);

/* Returns a copy of a row, which is not yet in any set. Release it with free. */
struct memory_row *memory_copy_row(struct memory_process *process, const struct store_row *row);

/* Applies a save if it expects the stored version, and sets its outcome. */
void memory_apply(struct memory *memory, struct store_save *save);

/* Implements a load. It starts from the counts in *loaded, so a caller can lower the limits. */
void memory_deliver(const struct memory *memory, const struct store_id *of, struct store_loaded *loaded,
                    struct store_version *version, store_row_fn row, void *context);

/* ---- memory_tables.c ---- */

void memory_apply_tables(struct memory *memory, struct memory_process *process, const struct store_save *save);
void memory_clear_tables(struct memory *memory, struct memory_process *process);

/* ---- Operations of the engine ---- */

int memory_read_table(void *context, const struct store_table_query *query, struct store_version *version,
                      store_table_fn row, void *row_context, store_reason *why);
int memory_count_table(void *context, const struct store_count_query *query, struct store_version *version,
                       uint64_t *count, store_reason *why);
int memory_list_tables(void *context, const struct store_id *of, store_summary_fn item, void *item_context,
                       store_reason *why);
int memory_size_tables(void *context, struct store_sizes_query *query, store_size_fn found, void *found_context,
                       store_reason *why);
int memory_find_tagged(void *context, const struct store_tag_query *query, store_tagged_fn found, void *found_context,
                       store_reason *why);

int memory_list_expired(void *context, const struct store_expired_query *query, store_row_fn row, void *row_context,
                        store_reason *why);
int memory_measure_keys(void *context, const struct store_id *of, uint32_t limit, struct store_size *size,
                        store_reason *why);
int memory_digest_keys(void *context, const struct store_id *of, uint32_t limit, store_digest_fn digest,
                       void *digest_context, store_reason *why);
int memory_list_capabilities(void *context, store_name_fn name, void *name_context, store_reason *why);
int memory_list_due(void *context, const struct store_due_query *query, store_due_fn due, void *due_context,
                    store_reason *why);
int memory_list_ids(void *context, const struct store_ids_query *query, store_id_fn id, void *id_context,
                    store_reason *why);
int memory_list_rows(void *context, const struct store_range *range, struct store_page *page, store_reason *why);
int memory_scan(void *context, const struct store_scan_query *query, store_scan_fn visit, void *visit_context,
                store_reason *why);

#endif
