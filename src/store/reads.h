/* A struct store_read describes a read of one process, so that a database can queue reads and serve them in batches.
 *
 * A query costs a database a round trip and more work than its rows do. So the reads of one kind that wait share one
 * query, on one of a few threads of the store, and their callers need no thread. The caller bounds their number. */
#ifndef STORE_READS_H
#define STORE_READS_H

#include "base/containers/fair_queue.h"
#include "store/tables.h"

enum store_read_kind {
    STORE_READ_PROCESS, /* store_load */
    STORE_READ_NAMED,   /* store_find, for one or more names */
    STORE_READ_TABLE,   /* store_read_table */
    STORE_READ_COUNT,   /* store_count_table */
    STORE_READ_LARGE,   /* private; an engine changes a load to this kind if it needs a query of its own */
    STORE_READ_KINDS
};

struct store_named_query {
    enum store_part part;
    const mesh_bytes *names;
    uint32_t count; /* at least 1 */
};

/* A read and its results. Zero the fields that do not apply. */
struct store_read {
    enum store_read_kind kind;
    const struct store_id *of;
    union {
        const struct store_named_query *named;
        const struct store_table_query *table;
        const struct store_count_query *counted;
    };
    uint32_t marks_max;       /* the most marks that a load delivers, if it needs fewer than STORE_MARKS_LOADED */
    store_row_fn row;         /* receives the rows of a load, or the named rows; may be NULL */
    store_table_fn table_row; /* receives the rows of a table */
    void *context;            /* the first argument of those two callbacks */

    /* Results. */
    int error;
    struct store_version version;
    /* The number of a table's rows. For named rows, the number of names that were looked up, which are the first one or
     * more. */
    uint64_t count;

    /* For store_queue_read. `done` runs on a thread of the store, like the callbacks above, and must not block. */
    void (*done)(void *done_context);
    void *done_context;
    struct fair_item item; /* the caller sets its tenant; tenants take turns */
    bool is_minor; /* The read's capability has few reads compared with others, so it does not queue behind theirs. */

    uint64_t queued_ns; /* private, like the next field */
    bool is_importing;
};

/* Runs a read on the calling thread, and returns its error. Threads and errors are as for store_load. */
int store_read_now(struct store *store, struct store_read *read);

/* Whether the store is a database, which supports store_queue_read. */
bool store_queues_reads(const struct store *store);

/* Enqueues a read, which the store owns until it calls `done`. A read that fails at once, or that is very large, does
 * not fail the others of its batch; a query that stalls fails them all. Thread-safe and non-blocking. */
void store_queue_read(struct store *store, struct store_read *read);

#endif
