/* The file store's helpers for SQLite. Functions with `why` return MESH_OK or MESH_ESYSTEM; the others return SQLite
 * codes. */
#ifndef STORE_FILE_SQLITE_SQLITE_H
#define STORE_FILE_SQLITE_SQLITE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <sqlite3.h>

#include "store/reason.h"

/* Registers the VFS of vfs.h, once per program. Thread-safe. Fails if the SQLite library is too old. */
int sqlite_init(store_reason *why);

/* Opens a database for writing, with page checksums (vfs.h). flags are those of sqlite3_open_v2. A
 * new database is private, whereas SQLite would let every user read it. */
int sqlite_open(const char *path, int flags, sqlite3 **db, store_reason *why);

sqlite3_file *sqlite_main_file(sqlite3 *db);

/* Checks the application id in the main file's header, and that its format is at most `format`. A blank database
 * passes. Neither writes nor locks. */
int sqlite_identify(sqlite3_file *file, const char *path, uint32_t application, uint32_t format, store_reason *why);

/* These read the header in a database's first page. A blank header is all zeros, or is the one that SQLite writes when
 * a new journal is locked. */
bool sqlite_head_is_blank(const uint8_t *head);
bool sqlite_head_uses_wal(const uint8_t *head);
uint32_t sqlite_head_format(const uint8_t *head);

/* Whether the main file's header says WAL mode, or is unreadable. */
bool sqlite_uses_wal(sqlite3 *db);

/* Puts a database in WAL mode, and syncs its files and directory. A killed program leaves commits that are readable but
 * not durable, so call this before relying on anything read. */
int sqlite_make_durable(sqlite3 *db, const char *path, store_reason *why);

/* Checkpoints and syncs the database, then truncates the -wal file without a sync. Waits up to busy_timeout for
 * readers. */
int sqlite_empty_wal(sqlite3 *db);

/* The root pages of the journal's two SQL tables: it creates `store` first and the other second, and SQLite does not
 * move a root page. Up to format 2, the store's table had the same layout. */
enum { SQLITE_STORE_PAGE = 2, SQLITE_DATA_PAGE = 3 };

/* The columns of the `store` row that link each version of it to the previous one (file.c), and the assignments that
 * make a new version. A stamp always takes eight bytes, so the layout of its page stays the same. */
#define SQLITE_NEW_STAMP "(abs(random() / 4) | (1 << 61))"
#define SQLITE_STAMP "parent=stamp+merged, stamp=" SQLITE_NEW_STAMP

#define SQLITE_ADD_COLUMN(name) "ALTER TABLE store ADD COLUMN " name " INTEGER NOT NULL DEFAULT 0;"
#define SQLITE_ADD_STAMPS SQLITE_ADD_COLUMN("run") SQLITE_ADD_COLUMN("stamp") SQLITE_ADD_COLUMN("parent")

/* Sets *found to whether the `store` row has the columns run, stamp and parent. */
int sqlite_has_stamps(sqlite3 *db, bool *found);

int sqlite_run(sqlite3 *db, const char *statements);

int sqlite_prepare(sqlite3 *db, const char *statement, sqlite3_stmt **prepared);

/* Reads the first integer of a query's result, or 0 if it has no rows or fails. */
int sqlite_query_number(sqlite3 *db, const char *query, uint64_t *number);

/* Executes a statement that returns no rows, and resets it. */
int sqlite_finish(sqlite3_stmt *statement);

/* Binds a blob without copying it. Empty bytes are an empty blob, not NULL. */
int sqlite_bind(sqlite3_stmt *statement, int index, mesh_bytes bytes);
mesh_bytes sqlite_bytes(sqlite3_stmt *statement, int column);

/* Fills why with db's last error and a remedy. Returns MESH_ESYSTEM. */
int sqlite_explain(sqlite3 *db, const char *path, store_reason *why);

/* Fills why for a row with a wrong checksum. Returns MESH_ESYSTEM. */
int sqlite_report_damage(const char *path, store_reason *why);

/* Like sqlite_explain, from SQLite's code and text, and from errno (`error`, or 0). */
int sqlite_describe(const char *path, int code, int error, const char *text, store_reason *why);

#endif
