/* The mesh_store interface of a built-in store (SQLite or PostgreSQL). */
#ifndef STATE_STORE_ADAPTER_H
#define STATE_STORE_ADAPTER_H

#include <mesh/module.h>

struct store;

/* The result borrows the store, and store_of returns it again. */
mesh_store store_adapter_of(struct store *store);

/* Decides on a row's new value. old.data is NULL if there is no row. Returns whether to save; an empty value deletes.
 */
typedef bool (*store_adapter_edit_fn)(mesh_bytes old, mesh_buf *value);

/* Changes the row of a part that has an empty name, and keeps the snapshot and its epoch. Waits like a save of the
 * mesh_store, and may call `edit` repeatedly. */
int store_adapter_edit_row(struct store *store, const mesh_store_key *key, uint8_t part, store_adapter_edit_fn edit);

#endif
