/* A query by tag as a term, in which form every caller passes it, and its cursor. Pure functions.
 *
 *     %{capability: Name, module: Name, tag: Name,    binaries or atoms; required
 *       equal: Key, from: Key, to: Key, prefix: Key,  terms, as for mesh_key_from_term
 *       reverse: Boolean, limit: Count, timeout: Ms, cursor: nil | Cursor}
 *
 * Another key is an error, since ignoring a condition would give wrong matches. A cursor is the value and the id of the
 * last match in hexadecimal, with a dot between them, so that it fits into a URL. */
#ifndef NODE_STORAGE_FIND_QUERY_H
#define NODE_STORAGE_FIND_QUERY_H

#include <mesh/find.h>

#include "base/term/key_order.h"
#include "store/tables.h"

/* The conditions of a query. The bound FIND_UPPER is exclusive. */
enum { FIND_EQUAL, FIND_LOWER, FIND_UPPER, FIND_PREFIX, FIND_CONDITIONS };

/* A decoded query. It is too large for a coroutine's stack. */
struct find_query {
    char capability[MESH_NAME_SIZE], module[MESH_NAME_SIZE], tag[MESH_NAME_SIZE];
    struct key_bound conditions[FIND_CONDITIONS];
    bool has[FIND_CONDITIONS], reverse;
    bool by_value;              /* order by value, since a bound has a number or a time, or there is no condition */
    uint32_t limit, timeout_ms; /* the defaults are filled in */
    struct key_bound after_value;
    size_t after_id_len; /* 0 for the first page, which has no cursor */
    uint8_t after_id[MESH_ID_MAX];
};

/* Appends a query as a term. Its names must not be NULL. Errors: MESH_ENOMEM. */
int find_query_write(const mesh_query *query, mesh_buf *out);

/* Decodes a query from a valid term. Errors: MESH_EINVAL, MESH_EBADNAME, MESH_ETOOBIG, MESH_ENOMEM. */
int find_query_read(mesh_term term, struct find_query *query);

/* Returns the key of a condition. Its data is NULL if the query lacks that condition. */
mesh_bytes find_query_condition(const struct find_query *query, int condition);

/* Replaces the content of `cursor` with the cursor that follows the match `last`. Errors: MESH_ENOMEM. */
int find_query_write_cursor(const struct store_tagged *last, mesh_buf *cursor);

#endif
