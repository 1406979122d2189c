/* SQLite, for stores in files. The library is loaded when the first of them is opened, so that programs without one
 * need none, and it stays. */
#ifndef STORE_SQLITE_H
#define STORE_SQLITE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/error.h>
#include <sqlite3.h>

#define SQLITE_FUNCTIONS(X)                                                                                            \
    X(backup_finish)                                                                                                   \
    X(backup_init)                                                                                                     \
    X(backup_step)                                                                                                     \
    X(bind_blob)                                                                                                       \
    X(bind_int64)                                                                                                      \
    X(bind_null)                                                                                                       \
    X(bind_text)                                                                                                       \
    X(changes)                                                                                                         \
    X(close)                                                                                                           \
    X(column_blob)                                                                                                     \
    X(column_bytes)                                                                                                    \
    X(column_int64)                                                                                                    \
    X(column_type)                                                                                                     \
    X(db_config)                                                                                                       \
    X(db_readonly)                                                                                                     \
    X(errmsg)                                                                                                          \
    X(errstr)                                                                                                          \
    X(exec)                                                                                                            \
    X(extended_errcode)                                                                                                \
    X(extended_result_codes)                                                                                           \
    X(file_control)                                                                                                    \
    X(finalize)                                                                                                        \
    X(libversion)                                                                                                      \
    X(libversion_number)                                                                                               \
    X(open_v2)                                                                                                         \
    X(prepare_v2)                                                                                                      \
    X(reset)                                                                                                           \
    X(step)                                                                                                            \
    X(system_errno)                                                                                                    \
    X(vfs_find)                                                                                                        \
    X(vfs_register)                                                                                                    \
    X(wal_checkpoint_v2)

/* Its functions, as sql.open_v2 for sqlite3_open_v2. */
struct sqlite {
#define SQLITE_MEMBER(name) __typeof__(sqlite3_##name) *(name);
    SQLITE_FUNCTIONS(SQLITE_MEMBER)
#undef SQLITE_MEMBER
};

/* Filled by sqlite_load, and then constant. */
extern struct sqlite sql;

/* Any thread. MESH_ESYSTEM: the library is not there, or too old. */
int sqlite_load(mesh_reason *why);

/* Opens a database, with the way of reading and writing pages that vfs.h has. flags: SQLITE_OPEN_READWRITE, … why names
 * the path. MESH_ESYSTEM. */
int sqlite_open(const char *path, int flags, sqlite3 **db, mesh_reason *why);

/* Whether a database that sqlite_open has opened is of this kind and not newer than *format, which becomes what older
 * versions of Mesh take it for; one without anything in it is of any format. Nothing is written, nor locked.
 * MESH_ESYSTEM: it is not, and why says what it is. */
int sqlite_identify(sqlite3 *db, const char *path, uint32_t application, uint32_t *format, mesh_reason *why);

/* Whether the header of the database at this path says that it has a -wal file while it is open. True as well if the
 * header cannot be read. Changes no file, and keeps the locks that this program holds on it. */
bool sqlite_uses_wal(const char *path);

/* Puts a database in WAL mode, and syncs its contents and the names of its files. A program that was killed leaves
 * commits that can be read and that a power cut would undo, so this precedes any use of what was read. MESH_ESYSTEM. */
int sqlite_make_durable(sqlite3 *db, const char *path, mesh_reason *why);

/* Moves the contents of the -wal file into the database, syncs that, and truncates the -wal file without a sync. Waits
 * for readers as long as the connection's busy_timeout. The result is SQLite's. */
int sqlite_empty_wal(sqlite3 *db);

/* Brings a database whose file says that it is older to the format `to`, by these statements; what it has in the -wal
 * file comes into the file, since that is what older versions of Mesh look at. The result is SQLite's. */
int sqlite_migrate(sqlite3 *db, uint32_t to, const char *statements);

/* Whether the -wal file of a database is damaged in its middle: MESH_ESYSTEM, and why says where. */
int sqlite_check_wal(const char *path, mesh_reason *why);

/* Runs statements without results; the result is SQLite's. */
int sqlite_run(sqlite3 *db, const char *statements);

int sqlite_prepare(sqlite3 *db, const char *statement, sqlite3_stmt **prepared);

/* Runs a statement that gives no rows, and makes it ready for the next time. SQLITE_OK or an error. */
int sqlite_finish(sqlite3_stmt *statement);

/* Any bytes, which stay valid until the statement has run; none are an empty blob and not NULL. */
int sqlite_bind(sqlite3_stmt *statement, int index, mesh_bytes bytes);
mesh_bytes sqlite_bytes(sqlite3_stmt *statement, int column);

/* Writes what went wrong last with db, whose path is given, as a sentence with the way out. Returns MESH_ESYSTEM. */
int sqlite_explain(sqlite3 *db, const char *path, mesh_reason *why);

#endif
