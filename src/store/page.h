/* Paged listings of the rows of one part, for operators: posts, reminders, keys and dead letters.
 *
 * A listing reads the index of due rows, so its cost does not depend on the number of states and marks, or of rows that
 * are due after its limit. Dead letters are in that index even while they are not due: see STORE_DUE_PARKED. */
#ifndef STORE_PAGE_H
#define STORE_PAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "store/reason.h"
#include "store/store.h"

enum {
    STORE_PAGE_ROWS = 1000,
    STORE_PAGE_BYTES = 4 << 20, /* a page ends with the value that makes it reach this size */
};

struct store_entry {
    struct store_id of;
    /* If value.data is NULL, the row was deleted during the listing, and the entry serves only as `after`. */
    struct store_row row;
};

/* qsort's comparison for the entries of one capability, in the order of a listing. */
static inline int store_compare_entries(const void *one, const void *other)
{
    const struct store_entry *a = one, *b = other;
    if (a->row.due_ms != b->row.due_ms)
        return a->row.due_ms > b->row.due_ms ? 1 : -1;
    const int order = store_compare_ids(&a->of, &b->of);
    return order != 0 ? order : bytes_compare(a->row.name, b->row.name);
}

struct store_rows_query {
    struct store_id like; /* the required capability, module and id; data NULL: any */
    uint8_t part;         /* enum store_part */
    uint64_t until_ms;    /* list the rows that are due by this time, and all dead letters that are not due */
    const struct store_entry *after; /* the last entry of the previous page, whose value is not read; or NULL */
    uint32_t limit;                  /* 1 to STORE_PAGE_ROWS */
};

/* A zeroed page is empty. It owns the bytes of its entries. */
struct store_page {
    struct store_entry *entries;
    uint32_t count, limit;
    size_t bytes; /* the total size of the values */
    bool failed;  /* out of memory */
};

/* Fills *page with the next rows, ordered by capability and due time. Rows of one process and time are adjacent, and in
 * order of their names. Only an empty page ends the listing. Call store_page_fini afterwards, even on failure.
 * Visibility, threads and errors are as for store_list_due. */
int store_list_rows(struct store *store, const struct store_rows_query *query, struct store_page *page);
void store_page_fini(struct store_page *page);

/* ---- For store.c and the engines ---- */

struct store_engine;

/* Implements store_list_rows. */
int store_page_fill(const struct store_engine *engine, void *context, const struct store_rows_query *query,
                    struct store_page *page, store_reason *why);

bool store_page_is_full(const struct store_page *page);

/* Appends a copy of an entry to a page that is not full. */
void store_page_add(struct store_page *page, const struct store_entry *entry);

#endif
