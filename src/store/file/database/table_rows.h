/* The rows of processes' tables in the file store's database, by table number. file.c describes the stored format.
 *
 * A range that is too large to delete at once becomes a *hole*: its rows stay, but no read sees them, and sweeps delete
 * them later. Holes never overlap, and a put cuts its key out of the hole that covers it. Errors are recorded in the
 * struct query (query.h). */
#ifndef STORE_FILE_DATABASE_TABLE_ROWS_H
#define STORE_FILE_DATABASE_TABLE_ROWS_H

#include "store/file/sqlite/query.h"
#include "store/tables.h"

struct database;

enum { TABLE_ROWS_TAGGED = 0 }; /* the number under which the index of tags is stored */

/* The range of all keys. Its `from` is the empty key, which is the lowest. */
#define TABLE_ROWS_ALL ((struct store_key_range){{"", 0}, {NULL, 0}})

/* The record of a table in `tables`. */
struct table_rows_table {
    uint64_t number;
    struct store_id of;
    mesh_bytes name;
    uint64_t generation;
    uint64_t count; /* the number of rows, including those in holes */
};

int64_t table_rows_checksum(uint64_t number, mesh_bytes key, mesh_bytes value);
int64_t table_rows_hole_checksum(uint64_t number, struct store_key_range hole);
int64_t table_rows_table_checksum(const struct table_rows_table *table);

/* ---- Reading, on any connection ---- */

/* Reads the record of a table, or returns false if there is none. The names are valid until the next call. */
bool table_rows_find_table(struct query *q, uint64_t number, struct table_rows_table *table);

bool table_rows_has_holes(struct query *q, uint64_t number);

/* Counts the rows in a range that are in no hole, and adds the rows that it had to read to *work. */
uint64_t table_rows_count(struct query *q, uint64_t number, bool has_holes, struct store_key_range keys,
                          uint64_t *work);

/* Reads the rows of a table that are in no hole. The caller sets the first four fields. A connection can have only one
 * cursor at a time. */
struct table_rows_cursor {
    struct query *query;
    uint64_t number;
    bool reverse, has_holes;
    struct store_key_range keys;
    struct sqlite3_stmt *row; /* the current row; NULL at the end */
    mesh_bytes key;           /* the key of the current row, valid until the cursor moves */
    uint8_t resumed[STORE_TABLE_KEY_MAX + 1];
    bool only_lengths; /* table_rows_value gives only the length of a large value */
};

/* Moves to the first row of a range, whose bounds must stay unchanged while the cursor uses it. */
void table_rows_seek(struct table_rows_cursor *cursor, struct store_key_range keys);
void table_rows_step(struct table_rows_cursor *cursor);

/* Reads and verifies the value at the cursor, valid until it moves. Its data is NULL after a failure. */
mesh_bytes table_rows_value(const struct table_rows_cursor *cursor);

/* ---- Writing, in a transaction of the merge thread's connection ---- */

/* These return whether the row existed. table_rows_put_row does not look for holes. */
bool table_rows_put_row(struct database *s, uint64_t number, mesh_bytes key, mesh_bytes value);
bool table_rows_drop_row(struct database *s, uint64_t number, mesh_bytes key);

/* Deletes rows of a range until their size exhausts s->budget, and makes a hole of the rest. Returns the number of
 * deleted rows. */
uint64_t table_rows_drop_range(struct database *s, uint64_t number, struct store_key_range keys);

/* Adds a hole, which absorbs those that it touches. */
void table_rows_add_hole(struct database *s, uint64_t number, struct store_key_range keys);

/* Cuts a key out of the hole that covers it, if there is one. */
void table_rows_uncover(struct database *s, uint64_t number, mesh_bytes key);

/* Deletes rows from one hole, like table_rows_drop_range, and sets *number to the hole's table. Returns false if there
 * is no hole. */
bool table_rows_sweep(struct database *s, uint64_t *number, uint64_t *deleted);

/* Writes the record of a table. */
void table_rows_put_table(struct database *s, const struct table_rows_table *table);

#endif
