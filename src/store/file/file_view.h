/* A view is a consistent snapshot of the file store's tables or tags: up to two layers of unmerged changes, and the
 * database below them.
 *
 * The layers are frozen (unmerged_tree.h), and the database is read in one transaction. So a view holds no lock while
 * it waits for the disk, and commits and merges continue. One thread uses a view. */
#ifndef STORE_FILE_FILE_VIEW_H
#define STORE_FILE_FILE_VIEW_H

#include "store/file/database/table_rows.h"
#include "store/file/file.h"
#include "store/file/unmerged_tables.h"
#include "store/tag_key.h"

enum { FILE_VIEW_LAYERS = 2 };

struct file_layer {
    struct unmerged *unmerged;
    uint64_t last;                  /* the number of the layer's newest commit that belongs to the view */
    struct unmerged_tree *trees[2]; /* the frozen trees, to be thawed when the view closes; the second may be NULL */
    struct unmerged_node *names, *tags; /* the frozen roots of the two trees */
};

struct file_view_row {
    bool exists;
    int layer; /* the index of the row's layer, or layer_count if the row is in the database */
    mesh_bytes name;
    mesh_bytes value; /* for a row of the database, only file_view_next sets it */
};

struct file_view {
    struct file *file;
    struct file_pinned pinned;
    struct database_reader *reader;
    struct query *query;                        /* the reader's series of statements */
    struct file_layer layers[FILE_VIEW_LAYERS]; /* newest first */
    int layer_count;
    bool has_version; /* the process has unmerged changes, and `version` is from them */
    struct store_version version;
    uint64_t generation; /* the process's generation (store/tables.h), or 0 */
    bool has_stored;     /* the process's tables and tags in the database are of that generation */
    uint64_t waste;      /* the number of steps that a merge would have saved */

    /* The selected table, or the index of tags if the name is empty. */
    mesh_bytes table;
    bool is_stored;
    struct table_rows_cursor cursor;

    /* The state of the current walk. */
    bool reverse;
    struct store_key_range names;
    struct unmerged_bound bound;
    bool is_known[FILE_VIEW_LAYERS + 1];
    struct file_view_row next[FILE_VIEW_LAYERS + 1]; /* the next row of each layer together with those below it */
    uint8_t last_name[TAG_KEY_MAX], sought_name[TAG_KEY_MAX], stored_name[UNMERGED_NAME_MAX];
};

/* Opens a view of a process's tables and tags or, if `of` is NULL, of the index of all tags. */
void file_view_open(struct file_view *view, struct file *f, const struct store_id *of);

/* Closes a view. Returns MESH_ESYSTEM if any of its reads has failed. */
int file_view_close(struct file_view *view, store_reason *why);

/* Returns the version of the process if the store is shared, and otherwise {0, 0}. */
struct store_version file_view_version(struct file_view *view, const struct store_id *of);

/* Selects a table of the process. The name must stay valid. */
void file_view_select(struct file_view *view, const struct store_id *of, mesh_bytes table);

/* Converts a range of keys in the selected table to row names (table, NUL, key), which it writes to `from` and `to`. */
struct store_key_range file_view_name_range(const struct file_view *view, struct store_key_range keys,
                                            uint8_t from[UNMERGED_NAME_MAX], uint8_t to[UNMERGED_NAME_MAX]);

/* Begins a walk over a range of names, which must stay valid. In a table, rows are named as in a save. */
void file_view_walk(struct file_view *view, struct store_key_range names, bool reverse);

/* Returns the next row of the walk with its value, valid until the next call. */
struct file_view_row file_view_next(struct file_view *view);

/* Counts the rows of the selected table in a range of keys. */
uint64_t file_view_count(struct file_view *view, struct store_key_range keys);

#endif
