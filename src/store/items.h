/* The rows of processes' tables in the file store's database, by table number. file.c describes the stored format.
 *
 * A range that is too large to delete at once becomes a *hole*: its rows stay, but no read sees them, and sweeps delete
 * them later. Holes never overlap, and a put cuts its key out of one. Errors go to the series of statements. */
#ifndef STORE_ITEMS_H
#define STORE_ITEMS_H

#include "store/query.h"
#include "store/tables.h"

struct states;

enum { ITEMS_TAGGED = 0 }; /* the number under which the index of tags is stored */

/* All keys. Its `from` is the lowest one. */
#define ITEMS_ALL ((struct store_key_range){{"", 0}, {NULL, 0}})

/* The record of a table in `tables`. */
struct items_table {
    uint64_t number;
    struct store_id of;
    mesh_bytes name;
    uint64_t generation;
    uint64_t count; /* includes the rows in holes */
};

int64_t items_checksum(uint64_t number, mesh_bytes key, mesh_bytes value);
int64_t items_hole_checksum(uint64_t number, struct store_key_range hole);
int64_t items_table_checksum(const struct items_table *table);

/* ---- Reading, on any connection ---- */

/* Returns false if there is no such table. The names are valid until the next call. */
bool items_find_table(struct query *q, uint64_t number, struct items_table *table);

bool items_has_holes(struct query *q, uint64_t number);

/* Finds the last hole that begins at a key or before it, or with `before` only before it. It may end before the key
 * too. The result is valid until the next call. */
bool items_find_hole(struct query *q, uint64_t number, mesh_bytes key, bool before, struct store_key_range *hole);

/* Counts the rows in a range that are in no hole, and adds the rows that it had to read to *work. */
uint64_t items_count(struct query *q, uint64_t number, bool has_holes, struct store_key_range keys, uint64_t *work);

/* Reads the rows of a table that are in no hole. The caller sets the first four fields. One cursor per connection. */
struct items_cursor {
    struct query *query;
    uint64_t number;
    bool reverse, has_holes;
    struct store_key_range keys;
    struct sqlite3_stmt *row; /* NULL at the end */
    mesh_bytes key;           /* of that row, valid until the cursor moves */
    uint8_t resumed[STORE_TABLE_KEY_MAX + 1];
};

/* Moves to the first row of a range, whose bounds must stay unchanged while the cursor uses it. */
void items_seek(struct items_cursor *cursor, struct store_key_range keys);
void items_step(struct items_cursor *cursor);

/* Reads and verifies the value at the cursor, valid until it moves. Its data is NULL after a failure. */
mesh_bytes items_value(const struct items_cursor *cursor);

/* ---- Writing, in a transaction of the merge thread's connection ---- */

/* These return whether the row existed. items_put_row does not look for holes. */
bool items_put_row(struct states *s, uint64_t number, mesh_bytes key, mesh_bytes value);
bool items_drop_row(struct states *s, uint64_t number, mesh_bytes key);

/* Deletes rows of a range until their size exhausts s->budget, and makes a hole of the rest. Returns the number of
 * deleted rows. */
uint64_t items_drop_range(struct states *s, uint64_t number, struct store_key_range keys);

/* Adds a hole, which absorbs those that it touches. */
void items_add_hole(struct states *s, uint64_t number, struct store_key_range keys);

/* Cuts a key out of the hole that covers it, if there is one. */
void items_uncover(struct states *s, uint64_t number, mesh_bytes key);

/* Like items_drop_range for any hole. Sets *number to its table, or returns false if there is none. */
bool items_sweep(struct states *s, uint64_t *number, uint64_t *deleted);

/* Writes the record of a table. */
void items_put_table(struct states *s, const struct items_table *table);

#endif
