/* Tables and tags in a store: how a save changes them, and how they are read.
 *
 * They belong to a process's *generation*, a random number from 1 to 2^63-1 that is stored with its version. A save
 * that names another generation, deletes the state without naming one, or deletes the process, empties them at once.
 * The store deletes the rows of the old generation in the background.
 *
 * A save that has one of these rows names its generation. Their due_ms is 0.
 *
 *   part                name                    value
 *   STORE_TABLE_RANGE   the first row's name    the name before which the deletion ends, in the same table or its end
 *   STORE_TABLE_ROW     table, a NUL, the key   a term; data NULL deletes the row
 *   STORE_TAG           the tag                 bytes that sort like keys; data NULL removes the tag
 *
 * The ranges of a save do not overlap, and take effect before its other rows, whatever their order in the save. A table
 * ends at its name followed by the byte 1. No change needs the previous row, so writers never wait for a read; the
 * store keeps the counts. A range of any size delays other saves by a bounded time.
 *
 * store_scan delivers the STORE_TABLE_ROW and STORE_TAG rows of the stored generation, named as above. */
#ifndef STORE_TABLES_H
#define STORE_TABLES_H

#include "base/util/bytes.h"
#include "store/store.h"

enum {
    STORE_TABLE_NAME_MAX = 255, /* the longest name of a table or tag, which is UTF-8 without a NUL, and not empty */
    STORE_TABLE_KEY_MAX = 1024, /* the longest key or value of a tag; either may be empty */
    STORE_TAGS_MAX = 64,        /* the most tags that one activation may set; a store accepts more */
    STORE_GENERATION_BYTES = 8, /* the size of the value of STORE_GENERATION, which is little-endian */
};

/* Returns why this program cannot use the tables and tags of a store, or NULL if it can. Constant while it is open. */
const char *store_lacks_tables(const struct store *store);

/* Like store_lacks_tables, for reads. A database role may be allowed to read them, but not to write. */
const char *store_cannot_read_tables(const struct store *store);

/* The keys from `from` up to but not including `to`, in byte order. If to.data is NULL, the range extends to the end.
 * Bounds may have one byte more than a key, since the successor of a key is that key and a NUL. */
struct store_key_range {
    mesh_bytes from, to;
};

struct store_table {
    struct store_id of;
    uint64_t generation; /* a table of another generation than the stored one is empty */
    mesh_bytes name;
};

struct store_table_query {
    struct store_table table;
    struct store_key_range keys;
    bool reverse;
    uint32_t limit;     /* the most rows to read; at least 1 */
    size_t limit_bytes; /* the read ends with the row at which its values reach this size */
};

/* Calls `row` for the committed rows in a range, in order, as of one moment that follows all acknowledged saves. The
 * range is exhausted if neither limit was reached. The cost does not depend on other rows. A database sets *version as
 * of that moment, and other stores set it to {0, 0} unless they are shared. `row` must not call into the store. Threads
 * and errors are as for store_load. */
typedef void (*store_table_fn)(void *context, mesh_bytes key, mesh_bytes value);
int store_read_table(struct store *store, const struct store_table_query *query, struct store_version *version,
                     store_table_fn row, void *context);

struct store_count_query {
    struct store_table table;
    const struct store_key_range *except; /* the ranges to leave out, in order and not overlapping */
    uint32_t except_count;
};

/* Counts the rows of a table outside the excepted ranges, so that a process can add its unconfirmed changes whether or
 * not they are committed yet. The cost depends on those ranges and their rows, not on the size of the table. Otherwise
 * like store_read_table. */
int store_count_table(struct store *store, const struct store_count_query *query, struct store_version *version,
                      uint64_t *count);

/* A table that has rows, or a tag. */
struct store_summary {
    enum store_part part; /* STORE_TABLE_ROW or STORE_TAG */
    uint64_t generation;
    mesh_bytes name;
    uint64_t count;   /* the number of rows, for a table */
    mesh_bytes value; /* the value, for a tag */
};

/* Lists the tables and then the tags of a process's stored generation, each in order of their names. Otherwise like
 * store_read_table. */
typedef void (*store_summary_fn)(void *context, const struct store_summary *item);
int store_list_tables(struct store *store, const struct store_id *of, store_summary_fn item, void *context);

enum { STORE_SIZES_PAGE = 1000, STORE_SIZES_LARGEST = 32, STORE_SIZES_SAMPLE = 2048 };

struct store_table_size {
    struct store_id of;
    mesh_bytes name;
    /* The number of rows, and the size of their keys and values. Both may include a deleted range that is not swept
     * yet. */
    uint64_t rows, bytes;
    uint64_t saved_ms; /* for a query with `only`, the Unix time of the process's last save, or 0 */
};

static inline bool store_is_same_table(const struct store_table_size *a, const struct store_table_size *b)
{
    return bytes_equal(a->of.id, b->of.id) && bytes_equal(a->name, b->name) &&
           bytes_equal(a->of.module, b->of.module) && bytes_equal(a->of.capability, b->of.capability);
}

struct store_sizes_query {
    const struct store_table_size *only; /* names the one table to measure; NULL for a page of all tables */
    uint64_t cursor;   /* the position of the page, which the query advances; 0 at first and after the last page */
    uint64_t min_rows; /* the page may omit tables that have fewer rows */
    bool unmerged;     /* the page of a file store also has the unmerged parts of all tables */
};

/* Estimates the sizes of tables. With `only`, it estimates one table, if that has rows, from STORE_SIZES_SAMPLE rows at
 * its two ends. Otherwise it examines the next STORE_SIZES_PAGE tables, and reports at least the STORE_SIZES_LARGEST
 * largest, as judged by one row of each. No large value is read. In other respects it is like store_read_table. */
typedef void (*store_size_fn)(void *context, const struct store_table_size *table);
int store_size_tables(struct store *store, struct store_sizes_query *query, store_size_fn found, void *context);

struct store_tagged {
    mesh_bytes value, id;
};

typedef void (*store_tagged_fn)(void *context, const struct store_tagged *found);

struct store_tag_read {
    const struct store_tag_query *query; /* NULL if there is no further query */
    store_tagged_fn found;
    void *context;
};

/* Describes the tag values that contain a time (base/term/key_order.h) in one of the known units, which are those whose
 * data is not NULL. `head` is the values' common prefix, up to the type of the time's count. */
enum { STORE_KNOWN_UNITS = 3, STORE_UNIT_MAX = 24 };
struct store_known_tags {
    mesh_bytes head, units[STORE_KNOWN_UNITS];
};

struct store_tag_query {
    mesh_bytes capability, module, tag;
    struct store_key_range values;
    const struct store_tagged *after; /* continues from the last result; NULL at first */
    bool reverse;
    uint32_t limit;
    struct store_known_tags known; /* an ascending query may skip these values at its beginning */
    struct store_tag_read next;    /* a further query of the same tag, which shares the round trip */
};

/* Lists up to `limit` processes whose tag is in a range, in order of the value. Equal values come in an order of the
 * store's choice, which is the same in every call. The cost does not depend on other processes. Otherwise like
 * store_read_table. */
int store_find_tagged(struct store *store, const struct store_tag_query *query, store_tagged_fn found, void *context);

/* Returns the table in the name of a row or range. It is empty if the name is malformed. */
static inline mesh_bytes store_table_of(mesh_bytes name)
{
    const uint8_t *end = name.len > 0 ? memchr(name.data, 0, name.len) : NULL;
    return (mesh_bytes){name.data, end != NULL ? (size_t)(end - (const uint8_t *)name.data) : 0};
}

#endif
