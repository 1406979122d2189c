/* Bounds-checked decoder of SQLite's b-tree pages and records, for files that SQLite must not open or cannot read. A
 * page has VFS_PAGE_BYTES. Pure functions.
 *
 * File format: https://www.sqlite.org/fileformat2.html#b_tree_pages */
#ifndef STORE_FILE_RESCUE_BTREE_H
#define STORE_FILE_RESCUE_BTREE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "store/file/sqlite/vfs.h"

enum { BTREE_USABLE_BYTES = VFS_PAGE_BYTES - VFS_SUM_BYTES };

struct btree_page {
    const uint8_t *bytes;
    bool is_leaf;
    bool is_index; /* an index or a WITHOUT ROWID table, whose interior cells hold rows too */
    uint32_t cell_count;
    uint32_t right; /* the last child of an interior page */
};

struct btree_cell {
    uint32_t child;    /* the child page; only in an interior page */
    uint64_t rowid;    /* only in a table that has rowids */
    uint64_t len;      /* the length of the whole record; 0 in the interior page of a table */
    mesh_bytes local;  /* the beginning of the record, which is stored in the page */
    uint32_t overflow; /* the page on which the record continues, if it does */
};

/* A column. An integer has no bytes, a blob or text has the number 0, and NULL has neither. */
struct btree_value {
    uint64_t number;
    mesh_bytes bytes;
};

/* Decodes the header of any page but the first. Returns false if it is not a b-tree page. */
bool btree_read_page(const uint8_t *bytes, struct btree_page *page);

/* Decodes the cell at `index`, which is below page->cell_count. Returns false if the cell does not fit in the page. */
bool btree_read_cell(const struct btree_page *page, uint32_t index, struct btree_cell *cell);

/* Decodes up to `max` columns, which point into the record, and makes the other values NULL. Returns their number, or 0
 * if the record is malformed. */
size_t btree_read_record(mesh_bytes record, struct btree_value *values, size_t max);

#endif
