/* Serves a batch of reads (store/reads.h) from PostgreSQL with one statement.
 *
 * Each read has a *position* in the batch, counted from 1; a lookup has one for each name. The first column of a result
 * is the position of its row, in ascending order. */
#ifndef STORE_POSTGRES_POSTGRES_COMBINE_H
#define STORE_POSTGRES_POSTGRES_COMBINE_H

#include "store/postgres/postgres_pool.h"
#include "store/reads.h"

/* The reads that share a statement. */
struct postgres_reads {
    struct store_read *const *reads;
    uint32_t count;
};

/* The rows of a result that belong to one read. */
struct postgres_slice {
    const PGresult *result;
    int first, end;
    uint64_t position; /* the read's first */
};

/* How one kind of read is run. */
struct postgres_read_form {
    const char *statement;
    const char *bounded; /* its POSTGRES_BOUNDED, or NULL if results are small */
    int columns;         /* of `statement` */
    void (*fill)(struct params *params, const struct postgres_reads *batch);
    void (*deliver)(struct store_read *read, const struct postgres_slice *slice);
};

/* Ends a result at 8 MiB, except for the rows of its first position. `columns` names the position `n`, and the columns
 * of the expression `size`. The next column after the statement's is the position of the following row, even if that is
 * omitted. The server does not fetch a large value for its length. */
#define POSTGRES_BOUNDED(statement, columns, size)                                                                     \
    "SELECT * FROM (SELECT *, lead(n) OVER w AS following, n=first_value(n) OVER w OR"                                 \
    " sum(64+coalesce(" size ", 0)) OVER w<=8388608 AS fits FROM (" statement ") r(" columns ")"                       \
    " WINDOW w AS (ROWS UNBOUNDED PRECEDING)) b WHERE fits"

/* Those of loads: by the function mesh_load_parts, by its query, and by that query without generations. */
extern const struct postgres_read_form postgres_load_call_form, postgres_load_query_form, postgres_load_plain_form;
extern const struct postgres_read_form postgres_named_form, postgres_table_form, postgres_count_form;

/* The operation `read` of struct store_engine. */
int postgres_read(void *context, struct store_read *const *reads, uint32_t *count, store_reason *why);

#endif
