/* The mesh_store interface of a built-in store (SQLite or PostgreSQL). */
#ifndef ACTOR_STATE_STORED_STORE_ADAPTER_H
#define ACTOR_STATE_STORED_STORE_ADAPTER_H

#include <mesh/module.h>

#include "store/reads.h"

struct module;
struct unsaved_write;

/* Wraps a built-in store as a mesh_store. The result borrows the store, and store_of returns it again. */
mesh_store store_adapter_of(struct store *store);

/* The data that only a built-in store keeps beside a snapshot. With another store, a load leaves it unchanged. */
struct store_adapter_extras {
    bool has_checkpoint;
    bool ties_are_outdated; /* release 0.6 has saved the snapshot after the ties were saved */
    mesh_buf *ties;         /* receives the series of the ties (tie_record.h); may be NULL */
};

/* These call the `load` and the `save` of any mesh_store. `module` is the key's module, or NULL if the node lacks
 * it. */
int store_adapter_load(const mesh_store *store, const mesh_store_key *key, mesh_buf *out,
                       struct store_adapter_extras *extras);
int store_adapter_save(const mesh_store *store, const mesh_store_key *key, const struct module *module,
                       const struct unsaved_write *write);

/* Repeats a failed `save` of a built-in store, or its `forget` if the write has no snapshot. `group` is from
 * store_new_group. Returns MESH_ETIMEOUT if the store is stalled, and MESH_ENOTSAVED if the version was different at
 * every attempt. */
int store_adapter_retry(struct store *store, uint16_t group, const mesh_store_key *key, const struct module *module,
                        const struct unsaved_write *write);

/* Returns once a commit has confirmed a load of a process, so that a failover cannot undo what it has read. `session`
 * is the store_session from before the load. MESH_ETIMEOUT: the store is stalled. MESH_ENOTSAVED: the store has
 * reconnected, and has another version. */
int store_adapter_confirm(struct store *store, const struct store_id *of, struct store_version loaded,
                          uint64_t session);

/* Decides on a row's new value. old.data is NULL if there is no row. Returns whether to save; an empty value deletes.
 */
typedef bool (*store_adapter_edit_fn)(mesh_bytes old, mesh_buf *value);

/* Changes the row of a part that has an empty name, and keeps the snapshot and its epoch. May call `edit` repeatedly.
 * Nothing retries the change later, so a process waits for it through a stall, until a stop gives it up.
 * MESH_EEXISTS: `edit` has found nothing to change. */
int store_adapter_edit_row(struct store *store, const mesh_store_key *key, uint8_t part, store_adapter_edit_fn edit);

/* Like store_read_now, for user code: suspends the process or task, within the limit on concurrent loads. */
int store_adapter_read(struct store *store, struct store_read *read);

/* Suspends the process until the save completes or, if it is watched, until the store stalls. A plain thread blocks,
 * and its save is always watched. MESH_ETIMEOUT: the store is stalled. The save may still be committed, but not after a
 * later one of the process. */
int store_adapter_commit(struct store *store, const struct store_save *save, bool is_watched);

#endif
