/* Reads of a table that the overlay may not be able to answer alone. They run in user code on c, and may suspend it.
 *
 * The caller holds the overlay's lock, which is released during each load. So the result of a load is used before any
 * thread can evict it. Errors: MESH_ENOMEM; MESH_ESYSTEM and MESH_ENOTSAVED, which make the step void;
 * MESH_EBUSY, if step.checks_write forbids the load. */
#ifndef ACTOR_DURABLE_TABLES_TABLES_LOAD_H
#define ACTOR_DURABLE_TABLES_TABLES_LOAD_H

#include "actor/durable/tables/overlay.h"

struct coroutine;

/* The size of a position among the keys. A bound may be one byte longer than a key, and its successor two. */
enum { TABLES_POSITION_BYTES = STORE_TABLE_KEY_MAX + 2 };

/* Truncates a position to one byte more than the longest key, which is enough to order it among all keys. */
static inline mesh_bytes tables_as_bound(mesh_bytes position)
{
    return (mesh_bytes){position.data, position.len <= STORE_TABLE_KEY_MAX ? position.len : STORE_TABLE_KEY_MAX + 1};
}

/* The progress of a read through a range. `keys` may point into the struct itself. */
struct tables_reader {
    struct overlay_table *table;
    struct store_key_range keys; /* the keys that remain to be read */
    struct overlay_entry *row;   /* the last row found, on which the reader has a hold; or NULL */
    uint32_t page_rows;          /* the number of rows that the next load requests */
    bool reverse;
    uint8_t from[TABLES_POSITION_BYTES], to[TABLES_POSITION_BYTES];
};

enum { TABLES_PAGE_ROWS_MAX = 1024 };

/* Sets the remaining keys, by copy. They may point into the reader. Needs no lock. */
void tables_set_keys(struct tables_reader *r, struct store_key_range keys);

/* Advances r->row to the next row. MESH_ENOROW: there is none. */
int tables_read_next(struct coroutine *c, struct tables_reader *r);

/* Sets *row, which the caller frees, to the first row that the store has in r's range. MESH_ENOROW. */
int tables_read_saved(struct coroutine *c, const struct tables_reader *r, struct overlay_entry **row);

/* Makes t->count exact. */
int tables_read_count(struct coroutine *c, struct overlay_table *t);

#endif
