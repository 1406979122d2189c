/* Deletes the rows that forgotten senders of posts leave in a store: their marks at the receivers, and their last
 * numbers.
 *
 * A mark must stay while a duplicate can arrive. A stale activation can resend a post at any time, and nothing in the
 * store shows that one exists. So no node may be running. Then each send begins with a post's row, and a sender that
 * has none needs no marks. Nor does a stream of saved casts (saved_casts.h) without rows, even if its sender lives.
 *
 * A node may start during a run. So its absence is checked between judging rows and deleting them, and rows are deleted
 * only if their process is unchanged since the scan.
 *
 * Without its number, a sender that comes back counts from 1. That is safe for the receivers in this store, whose marks
 * are deleted first. But it repeats attempt keys, and a receiver in another store keeps its mark. So numbers are
 * deleted only on request. An interrupted run leaves a valid store, and can be repeated. */
#ifndef ACTOR_DURABLE_POSTS_POSTS_RECLAIM_H
#define ACTOR_DURABLE_POSTS_POSTS_RECLAIM_H

#include <stdbool.h>
#include <stdint.h>

#include "store/store.h"

struct posts_reclaim_request {
    mesh_bytes capability, module; /* the capability and the module of the senders */
    bool with_numbers;
    bool deletes;            /* if false, the rows are only counted */
    uint64_t marks, numbers; /* the results: how many marks and last numbers were found */
    /* Called before each deletion; an error ends the run. NULL: no node can open the store. */
    int (*require_no_nodes)(struct store *store, mesh_reason *why);
};

/* Runs the request, and blocks. Errors: those of store_scan, require_no_nodes and stored_edits_run. Among those of
 * stored_edits_run, only MESH_ESTUCK fills `why`. */
int posts_reclaim(struct store *store, struct posts_reclaim_request *request, mesh_reason *why);

#endif
