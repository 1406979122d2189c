/* The contenders of table_scan: see bare_table.h. Both use a prepared statement and integer keys. */
#include "bare_table.h"

#include <sqlite3.h>
#include <stdio.h>
#include <string.h>

#include "durable/table_process.h"
#include "store/postgres/pq.h"

#define BARE_NEWEST(process) "SELECT key, value FROM book WHERE process=" process " ORDER BY key DESC LIMIT 50"
_Static_assert(BOOK_NEWEST == 50, "the limit of BARE_NEWEST");

static void bare_check_row(const void *value, int len, uint32_t key)
{
    if (len != BOOK_ROW_BYTES || memcmp(value, &key, sizeof key) != 0)
        bench_die("a bare scan returned the wrong row");
}

/* ---- SQLite ---- */

enum { BARE_SMALL, BARE_LARGE }; /* the processes */

static sqlite3 *bare_db;
static sqlite3_stmt *bare_statement;

static void bare_sqlite_must(int rc, int expected)
{
    if (rc != expected)
        bench_die("SQLite: %s", sqlite3_errmsg(bare_db));
}

static void bare_sqlite_close(void)
{
    sqlite3_finalize(bare_statement);
    bare_sqlite_must(sqlite3_close(bare_db), SQLITE_OK);
}

static void bare_sqlite_insert(int process, uint32_t rows)
{
    uint8_t value[BOOK_ROW_BYTES];
    sqlite3_bind_int(bare_statement, 1, process);
    for (uint32_t key = 0; key < rows; key++) {
        book_value(key, 0, value, sizeof value);
        sqlite3_bind_int64(bare_statement, 2, key);
        sqlite3_bind_blob(bare_statement, 3, value, sizeof value, SQLITE_STATIC);
        bare_sqlite_must(sqlite3_step(bare_statement), SQLITE_DONE);
        sqlite3_reset(bare_statement);
    }
}

static void bare_sqlite_fill(const char *where, uint32_t rows)
{
    bare_sqlite_must(sqlite3_open(where, &bare_db), SQLITE_OK);
    bare_sqlite_must(sqlite3_exec(bare_db,
                                  "CREATE TABLE book(process INTEGER, key INTEGER, value BLOB,"
                                  " PRIMARY KEY(process, key)) WITHOUT ROWID; BEGIN",
                                  NULL, NULL, NULL),
                     SQLITE_OK);
    bare_sqlite_must(sqlite3_prepare_v2(bare_db, "INSERT INTO book VALUES(?, ?, ?)", -1, &bare_statement, NULL),
                     SQLITE_OK);
    bare_sqlite_insert(BARE_SMALL, BOOK_SMALL_ROWS);
    bare_sqlite_insert(BARE_LARGE, rows);
    bare_sqlite_must(sqlite3_exec(bare_db, "COMMIT; PRAGMA journal_mode=wal", NULL, NULL, NULL), SQLITE_OK);
    bare_sqlite_close();
}

static void bare_sqlite_read(int process, uint32_t rows)
{
    sqlite3_bind_int(bare_statement, 1, process);
    for (uint32_t i = 1; i <= BOOK_NEWEST; i++) {
        bare_sqlite_must(sqlite3_step(bare_statement), SQLITE_ROW);
        const void *value = sqlite3_column_blob(bare_statement, 1);
        bare_check_row(value, sqlite3_column_bytes(bare_statement, 1), rows - i);
    }
    bare_sqlite_must(sqlite3_step(bare_statement), SQLITE_DONE);
    sqlite3_reset(bare_statement);
}

static void bare_sqlite_open(const char *where)
{
    bare_sqlite_must(sqlite3_open(where, &bare_db), SQLITE_OK);
    bare_sqlite_must(sqlite3_prepare_v2(bare_db, BARE_NEWEST("?"), -1, &bare_statement, NULL), SQLITE_OK);
    bare_sqlite_read(BARE_SMALL, BOOK_SMALL_ROWS);
}

static void bare_sqlite_scan(uint32_t rows)
{
    bare_sqlite_read(BARE_LARGE, rows);
}

const struct bare_table bare_sqlite = {"sqlite", bare_sqlite_fill, bare_sqlite_open, bare_sqlite_scan,
                                       bare_sqlite_close};

/* ---- PostgreSQL ---- */

static PGconn *bare_conn;

static void bare_postgres_connect(const char *where)
{
    const char *const keys[] = {"dbname", NULL}, *const values[] = {where, NULL};
    bare_conn = pq.connectdbParams(keys, values, 1); /* the server's fixture has loaded the library */
}

static void bare_postgres_run(const char *statement)
{
    PGresult *result = pq.exec(bare_conn, statement);
    if (pq.resultStatus(result) != PGRES_COMMAND_OK)
        bench_die("PostgreSQL: %s", pq.errorMessage(bare_conn));
    pq.clear(result);
}

static void bare_postgres_close(void)
{
    pq.finish(bare_conn);
}

/* A value begins with its key in this machine's byte order, as book_value writes it. */
static void bare_postgres_fill(const char *where, uint32_t rows)
{
    char statement[512];
    snprintf(statement, sizeof statement,
             "CREATE TABLE book(process int8, key int8, value bytea);"
             "INSERT INTO book SELECT 1, k, substr(b, 4, 1) || substr(b, 3, 1) || substr(b, 2, 1) || substr(b, 1, 1)"
             " || sha384(b) || sha384(b || b) FROM (SELECT k, int4send(k) b FROM generate_series(0, %u) k) s;"
             "ALTER TABLE book ADD PRIMARY KEY(process, key)",
             rows - 1);
    bare_postgres_connect(where);
    bare_postgres_run(statement);
    bare_postgres_close();
}

static void bare_postgres_open(const char *where)
{
    bare_postgres_connect(where);
    bare_postgres_run("PREPARE newest AS " BARE_NEWEST("1"));
}

static void bare_postgres_scan(uint32_t rows)
{
    const int binary = 1;
    PGresult *result = pq.sendQueryParams(bare_conn, "EXECUTE newest", 0, NULL, NULL, NULL, NULL, binary)
                           ? pq.getResult(bare_conn)
                           : NULL;
    if (result == NULL || pq.ntuples(result) != BOOK_NEWEST || pq.getResult(bare_conn) != NULL)
        bench_die("PostgreSQL did not return the newest rows: %s", pq.errorMessage(bare_conn));
    for (int i = 0; i < BOOK_NEWEST; i++)
        bare_check_row(pq.getvalue(result, i, 1), pq.getlength(result, i, 1), rows - 1 - (uint32_t)i);
    pq.clear(result);
}

const struct bare_table bare_postgres = {"postgres", bare_postgres_fill, bare_postgres_open, bare_postgres_scan,
                                         bare_postgres_close};
