/* Runs a series of SQL statements on one connection, with one error check at the end.
 *
 * After the first failure, further statements do nothing and return no rows. Statements are prepared at their first
 * use, and are identified by the address of their text, which must be static. A statement cannot be started again while
 * its rows are being read. Not thread-safe. */
#ifndef STORE_FILE_SQLITE_QUERY_H
#define STORE_FILE_SQLITE_QUERY_H

#include "store/reason.h"
#include "store/store.h"

struct sqlite3;
struct sqlite3_stmt;

enum { QUERY_STATEMENTS = 48 };

struct query {
    struct sqlite3 *db;
    const char *path; /* the database's path, for error messages */
    bool failed;
    store_reason why;
    unsigned count;
    const char *texts[QUERY_STATEMENTS];
    struct sqlite3_stmt *statements[QUERY_STATEMENTS];
};

/* The value of a parameter. Bytes are not copied, and must stay unchanged while the statement runs. */
struct query_value {
    enum { QUERY_NULL, QUERY_NUMBER, QUERY_BYTES } kind;
    uint64_t number;
    mesh_bytes bytes;
};

static inline struct query_value query_number(uint64_t number)
{
    return (struct query_value){QUERY_NUMBER, number, {NULL, 0}};
}

static inline struct query_value query_bytes(mesh_bytes bytes)
{
    return (struct query_value){QUERY_BYTES, 0, bytes};
}

static inline struct query_value query_bytes_or_null(mesh_bytes bytes)
{
    return (struct query_value){bytes.data != NULL ? QUERY_BYTES : QUERY_NULL, 0, bytes};
}

/* Expands to the arguments `values` and `count` of the functions below, for the parameters ?1, ?2 and so on. */
#define QUERY_WITH(...)                                                                                                \
    (const struct query_value[]){__VA_ARGS__},                                                                         \
        sizeof((const struct query_value[]){__VA_ARGS__}) / sizeof(struct query_value)
#define QUERY_ID(of) query_bytes((of)->capability), query_bytes((of)->module), query_bytes((of)->id)

/* Starts a statement. Returns it at its first row, or NULL if it has none or has failed. */
struct sqlite3_stmt *query_first(struct query *q, const char *text, const struct query_value *values, size_t count);

/* Advances a statement to its next row. Returns it, or NULL at the end or after a failure. */
struct sqlite3_stmt *query_next(struct query *q, struct sqlite3_stmt *rows);

/* Returns the first integer of a statement's result, or 0. */
uint64_t query_integer(struct query *q, const char *text, const struct query_value *values, size_t count);

/* Runs statements without parameters, such as BEGIN. It first ends those that are still being read. */
void query_script(struct query *q, const char *statements);

/* Fails the series, because a row has a wrong checksum or form. */
void query_report_damage(struct query *q);

/* Ends the series and its statements. Returns MESH_OK, or MESH_ESYSTEM with the first failure in why. */
int query_end(struct query *q, store_reason *why);

/* Frees the statements, and leaves the connection open. */
void query_fini(struct query *q);

/* These read a column. An SQL NULL gives 0, or bytes whose data is NULL. */
uint64_t query_number_at(struct sqlite3_stmt *row, int column);
mesh_bytes query_bytes_or_null_at(struct sqlite3_stmt *row, int column);

#endif
