/* System rows: what Mesh itself keeps in a store, apart from the rows of any process.
 *
 * They are the rows of one reserved process, which has no state and is never due, so no listing shows it. Its
 * capability begins with a NUL, as no real name can. Like any process it is saved by compare-and-swap. Thread-safe and
 * blocking.
 *
 * The records of schemas have further processes of that capability: actor/durable/schemas/schema_rows.h. */
#ifndef STORE_SYSTEM_ROWS_H
#define STORE_SYSTEM_ROWS_H

#include "store/edit.h"

extern const struct store_id system_rows_id;
/* The reserved process of the node table: node/storage/node_rows.h. */
extern const struct store_id system_rows_nodes_id;

/* Like store_read_now and store_load. Callers retry, so a continuing failure is logged only once a minute. */
int system_rows_read(struct store *store, struct store_read *read);
int system_rows_load(struct store *store, struct store_version *version, store_row_fn row, void *context);

/* Saves copies of rows, and waits for the commit. Returns MESH_ENOTSAVED if the stored version is not the expected one,
 * or another save of these rows is in flight. Returns MESH_ETIMEOUT if until_ns (of clock_now_ns) has passed or the
 * store has given up; the outcome is then unknown. May return MESH_ENOMEM. */
int system_rows_save(struct store *store, struct store_version expected, const struct store_row *rows, uint32_t count,
                     uint64_t until_ns);

/* Like system_rows_save, for the node table. Its saves are routine, and so are left out of the store's counts. */
int system_rows_save_nodes(struct store *store, struct store_version expected, const struct store_row *rows,
                           uint32_t count, uint64_t until_ns);

/* Runs store_edit on the system rows, with a `change` that calls system_rows_save. Returns MESH_ETIMEOUT if conflicts
 * last until the deadline. */
int system_rows_edit(struct store *store, store_change_fn change, void *context, uint64_t until_ns);

#endif
