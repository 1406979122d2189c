/* Notes in a store that the states of a capability are in another one.
 *
 * Of nodes with different stores, only those with the earliest one serve (cluster/shards/views.c). If an excluded node
 * forgot that, it would serve empty states after a restart ahead of the others. So it writes a note, and a node whose
 * store has one is excluded from its start. An import deletes the notes, because it is how states change stores.
 *
 * A database that has processes of the capability gets no note: other nodes may depend on it, and one node with a wrong
 * setting must not keep them from starting.
 *
 * A note is a system row of part STORE_ELSEWHERE. Its name is the capability, and its value a text for the log, which
 * names the other store and a node of it. */
#ifndef NODE_STORAGE_ELSEWHERE_H
#define NODE_STORAGE_ELSEWHERE_H

#include <mesh/bytes.h>

#include "actor/runtime/scheduler/background.h"

struct cluster_capability;
struct elsewhere_note;
struct membership;
struct store;

/* The node's notes. The struct is part of the membership, and guarded by its lock. */
struct elsewhere {
    struct elsewhere_note *loaded;  /* the notes that the store had at the node's start; constant */
    struct elsewhere_note *unsaved; /* the new notes that are yet to be saved; only `job` removes one */
    bool is_store_used;             /* the store has a process, and the cluster has been told so */
    struct background job;
};

/* Loads the notes from the store, and blocks. Call it while the membership is being created. */
void elsewhere_init(struct membership *m);
void elsewhere_fini(struct membership *m);

/* Adds to a capability's registration whether the store is unused, and the capability's note if it has one. Does
 * nothing if the registration names no store. Requires the lock. */
void elsewhere_describe(const struct membership *m, mesh_bytes capability, struct cluster_capability *own);

/* Tells the cluster when the store has got its first process. Call it before each run of the cluster, with the lock. */
void elsewhere_before_run(struct membership *m);

/* Performs CLUSTER_ELSEWHERE. Call without the lock. */
void elsewhere_record(struct membership *m, mesh_bytes capability, mesh_bytes text);

/* Deletes all notes of a store, and blocks. The errors are those of system_rows_edit. */
int elsewhere_clear(struct store *store);

#endif
