/* Tables and tags: state of a durable process that is saved by the row, and values by which it can be found.
 *
 * A table is an ordered map from keys (bytes, in byte order) to terms. It belongs to one durable process, and exists
 * while it has rows. Changes are part of the step: they are saved with the state, posts and reminders, or not at all.
 * Reads see all earlier changes, saved or not. mesh_forget empties all tables and removes all tags when its handler
 * returns. docs/tables.md has examples.
 *
 * Writes never wait. A read loads the rows that are not cached, which suspends the handler but not its worker, and does
 * not end the step. If a load fails (MESH_ESYSTEM), or finds that another node has changed the process
 * (MESH_ENOTSAVED), the step is *void*: all further calls return that error, and nothing of the step is saved or sent,
 * whatever the handler returns. MESH_ENOSTORE, if the store cannot hold tables, does the same. No other error affects
 * the step.
 *
 * Call the functions that take `self` from init, restore or a handler, in the thread that runs it. The name
 * of a table or a tag is 1 to 255 bytes of UTF-8. Arguments are copied. After an error nothing has changed. These
 * errors are not repeated below:
 *   MESH_EINVAL       a NULL argument, or bytes with a length but no data
 *   MESH_ECONTEXT     self is NULL or not the running process, as in a task or another thread; or the caller is
 *                     snapshot, terminate or a completion callback
 *   MESH_ENOTDURABLE  the module is not durable
 *   MESH_EBADNAME     the name is empty, too long or not UTF-8
 *   MESH_ETOOBIG      a key or a value to be written is over its limit. Reads, deletions and ranges take keys of
 *                     any length
 *   MESH_ELIMIT       the step has reached MESH_TABLE_STEP_BYTES or MESH_TABLES_MAX
 *   MESH_ENOMEM, and the error of a void step */
#ifndef MESH_TABLE_H
#define MESH_TABLE_H

#include <mesh/call.h>
#include <mesh/format.h>
#include <mesh/process.h>

#ifdef __cplusplus
extern "C" {
#endif

enum {
    MESH_TABLE_KEY_MAX = 1024,        /* bytes of a key or of a tag's value, which may be empty */
    MESH_TABLE_VALUE_MAX = 1 << 20,   /* bytes of a row's encoded value */
    MESH_TABLE_STEP_BYTES = 16 << 20, /* changes of one step; each counts its table's name, key, value and 32 bytes */
    MESH_TABLES_MAX = 256,            /* tables that one step uses */
    MESH_CURSORS_MAX = 64,            /* scans that one step has open */
    MESH_TAGS_MAX = 64,               /* tags that a process has set since it started, and not removed */
};

/* ---- Keys ----
 *
 * Any bytes are a key, such as mesh_str("alice"). These functions encode terms as keys that sort like their values:
 *
 *   a binary    its own bytes, unless it is in a tuple
 *   an integer  by value; up to 256 bits
 *   a float     by value; -0.0 is the same key as 0.0. An infinity or NaN is an atom (mesh_put_float)
 *   an atom     by its name
 *   a tuple     by its elements, from the left; up to 255 of these types, nested up to 16 deep
 *
 * Within a tuple, integers sort before floats, then atoms, tuples and binaries. The key of a tuple is a prefix of the
 * keys of all longer tuples that begin with its elements, and of no others: {7} selects {7, "a"} and {7, "b", 1}.
 * Encoded keys begin with a byte from 2 to 5. The encoding is the same in every release. Thread-safe. */

/* Replaces the content of `key` with the encoding of term, which must not point into it. Pass mesh_buf_bytes(key) on.
 * Errors, which leave key empty: MESH_EINVAL (NULL, or another type of term), MESH_EBADTERM, MESH_ETOOBIG (over
 * MESH_TABLE_KEY_MAX or a limit above), MESH_ENOMEM. */
MESH_API int mesh_key_from_term(mesh_term term, mesh_buf *key);

/* Like mesh_key_from_term, for a read, a deletion or a range. An encoding that is too long is cut off one byte beyond
 * MESH_TABLE_KEY_MAX, so that it equals no key, and keeps its place among them. */
MESH_API int mesh_key_for_lookup(mesh_term term, mesh_buf *key);

/* Replaces the content of `term` with the value of a key, which must not point into it. A key that is not the encoding
 * of another term is a binary, so mesh_key_from_term always gives the same key back.
 * Errors, which leave term empty: MESH_EINVAL (NULL), MESH_ETOOBIG, MESH_ENOMEM. */
MESH_API int mesh_key_to_term(mesh_bytes key, mesh_buf *term);

/* int mesh_key_buildf(mesh_buf *key, const char *pattern, …)
 * Like mesh_build followed by mesh_key_from_term: mesh_key_buildf(&key, "{~i, ~s}", price, order_id). */
#define mesh_key_buildf(key, ...) MESH_FORMAT_SHORT_(mesh_key_buildf_args, mesh_buf *, key, __VA_ARGS__)

/* mesh_bytes mesh_key_int(int64_t value), mesh_bytes mesh_key_uint(uint64_t value)
 * Return the key of an integer, which is valid until the end of the enclosing block in C, and of the full expression in
 * C++. Equal numbers have equal keys. The _in functions write it to `space`. */
enum { MESH_KEY_INT_BYTES = 10 };
typedef struct mesh_key_space {
    uint8_t bytes[MESH_KEY_INT_BYTES];
} mesh_key_space;
MESH_API mesh_bytes mesh_key_int_in(mesh_key_space *space, int64_t value);
MESH_API mesh_bytes mesh_key_uint_in(mesh_key_space *space, uint64_t value);

/* Reads the key of an integer. Errors: MESH_EINVAL (NULL), MESH_ENOMATCH (another key, or it does not fit). */
MESH_API int mesh_key_to_int(mesh_bytes key, int64_t *value);

/* ---- Rows ---- */

/* Inserts or replaces a row. value: nil if data is NULL. Errors: MESH_EBADTERM. */
MESH_API int mesh_table_put(mesh_process *self, const char *table, mesh_bytes key, mesh_term value);

/* int mesh_table_putf(mesh_process *self, const char *table, mesh_bytes key, const char *pattern, …)
 * Like mesh_build followed by mesh_table_put. key may be a compound literal. */

/* Reads a row into result->value.
 * result: always set, to nil after an error. It stays valid if the row changes, and is released when the handler
 * returns. A long loop should call mesh_result_release itself.
 * Errors: MESH_ENOROW (the table has no such key), MESH_ESYSTEM and MESH_ENOTSAVED (the step is void). */
MESH_API int mesh_table_get(mesh_process *self, const char *table, mesh_bytes key, mesh_result *result);

/* Deletes a row. A missing key is not an error. */
MESH_API int mesh_table_delete(mesh_process *self, const char *table, mesh_bytes key);

/* Sets *count to the number of rows. The cost does not depend on the size of the table, but may on the number of rows
 * in deleted ranges that the store has not yet removed, and on the number of unsaved changes.
 * Errors: MESH_ESYSTEM and MESH_ENOTSAVED (the step is void). */
MESH_API int mesh_table_count(mesh_process *self, const char *table, uint64_t *count);

/* ---- Ranges ---- */

/* A range of keys, and a direction. Zeroed, or as a NULL pointer, it is the whole table in ascending order.
 *
 * A scan begins at `from` and ends at `to`. Each denotes the position just before its key, which need not exist:
 *
 *   {.from = a, .to = b}                           a <= key < b, ascending
 *   {.from = b, .to = a, .reverse = true}          the same rows, descending
 *   {.from = k, .reverse = true, .limit = 50}      the 50 rows before k, nearest first
 *   {.from = k, .after = true, .limit = 50}        the 50 rows after k
 *   {.from = k, .after = true, .reverse = true}    k and all rows before it
 *
 * A range whose `to` is not beyond its `from` is empty. */
typedef struct mesh_range {
    mesh_bytes from, to; /* data NULL: the respective end of the table */
    mesh_bytes prefix;   /* only keys that begin with these bytes */
    uint64_t limit;      /* the maximum number of rows; 0: all */
    bool reverse;        /* descending order */
    bool after;          /* `from` denotes the position just after its key */
} mesh_range;

/* Deletes the rows that a scan of the range would return, without reading them, as one change however many they are.
 * Errors: MESH_EINVAL (the range has a limit). */
MESH_API int mesh_table_delete_range(mesh_process *self, const char *table, const mesh_range *range);

/* A handle of a scan. It owns nothing, and ends with its handler. The fields are private. */
typedef struct mesh_cursor {
    uint64_t step, number;
} mesh_cursor;

typedef struct mesh_row {
    mesh_bytes key;
    mesh_term value;
} mesh_row;

/* Opens a scan, which reads nothing yet. It is closed when it reaches its end, by mesh_table_close, or when the handler
 * returns. After an error, *cursor is invalid.
 * Errors: MESH_ELIMIT (MESH_CURSORS_MAX scans are open). */
MESH_API int mesh_table_scan(mesh_process *self, const char *table, const mesh_range *range, mesh_cursor *cursor);

/* Returns the next row of a scan, as the table is now: the handler may change the table meanwhile, and the scan sees
 * the changes that are ahead of it. Rows are loaded a page at a time, so a scan of any length needs little memory.
 * row: views that are valid until the next call with this cursor, or the end of the handler, even if the row changes.
 * In a typed C actor, the first 8 MiB of rows last until the handler returns.
 * Errors: MESH_ENOROW (the scan is at its end, or closed), MESH_ECONTEXT (the cursor is invalid, or from another step
 * or process), MESH_ESYSTEM and MESH_ENOTSAVED (the step is void). */
MESH_API int mesh_table_next(mesh_process *self, const mesh_cursor *cursor, mesh_row *row);

/* Closes a scan before its end. NULL, and a cursor that is closed or invalid, are ignored. */
MESH_API void mesh_table_close(mesh_process *self, const mesh_cursor *cursor);

/* ---- Tags ---- */

/* Sets a tag, by which mesh_find finds the process once the step is saved. value: bytes that sort like a key. Setting
 * the value that this activation has set before writes nothing.
 * Errors: MESH_ELIMIT (MESH_TAGS_MAX). */
MESH_API int mesh_tag(mesh_process *self, const char *tag, mesh_bytes value);

/* Removes a tag. An unknown tag is not an error. */
MESH_API int mesh_untag(mesh_process *self, const char *tag);

/* ---- The functions behind the macros. Pass NULL for site, in which the macros cache the compiled pattern ---- */

MESH_API int mesh_key_buildf_args(struct mesh_pattern *site, mesh_buf *key, const char *pattern, const mesh_arg *args,
                                  size_t count);
MESH_API int mesh_table_putf_args(struct mesh_pattern *site, mesh_process *self, const char *table, mesh_bytes key,
                                  const char *pattern, const mesh_arg *args, size_t count);

#ifdef __cplusplus
}

inline mesh_bytes mesh_key_int(int64_t value, mesh_key_space &&space = mesh_key_space())
{
    return mesh_key_int_in(&space, value);
}

inline mesh_bytes mesh_key_uint(uint64_t value, mesh_key_space &&space = mesh_key_space())
{
    return mesh_key_uint_in(&space, value);
}

#else

#define mesh_key_int(value) mesh_key_int_in(&(mesh_key_space){{0}}, value)
#define mesh_key_uint(value) mesh_key_uint_in(&(mesh_key_space){{0}}, value)

#endif

#pragma GCC system_header /* see mesh/format.h */

#define mesh_table_putf(self, table, key, ...)                                                                         \
    MESH_FORMAT_(mesh_table_putf_args, 3, (mesh_process *, const char *, mesh_bytes), void *, (self, table, key),      \
                 __VA_ARGS__)

#endif
