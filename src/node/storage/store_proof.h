/* Connects the proof that nodes share a database (shards/database/proof_state.c) with the store and the durable layer.
 *
 * It reports reconnects and failures to the cluster, and performs its accesses to the stamps in a job. A reconnect
 * happens inside a commit, so that commit cannot be prevented. But every output of a durable process waits for a save
 * or a version check, so the outcomes of those are *withheld* until the session is proven. If it is refuted or ends
 * first, they become MESH_ELOST. There is at most one for each process.
 *
 * With a store that is not a database, all of this does nothing. */
#ifndef NODE_STORAGE_STORE_PROOF_H
#define NODE_STORAGE_STORE_PROOF_H

#include <stdatomic.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "actor/runtime/scheduler/background.h"
#include "node/storage/elsewhere.h"

struct membership;
struct store;
struct store_health;
struct store_save;

/* The state of the proof. It is part of the membership, and guarded by its lock. */
struct store_proof {
    struct store *store; /* the node's database, or NULL if it has none; constant */
    /* The store's session (store_session) if all capabilities are trusted, and otherwise 0. Read without the lock; it
     * publishes no other data. */
    _Atomic uint64_t trusted_session;
    uint64_t session, setbacks, replacements; /* the store's counters, as last reported to the cluster */
    struct store_save *withheld;              /* the withheld saves of `session`, linked by `next` */
    struct store_save *lost;                  /* the withheld saves of earlier sessions */
    _Atomic uint64_t since_ns; /* since when saves are withheld, or 0; also read without the lock, and orders nothing */
    _Atomic uint64_t doubted_ns; /* since when some capability is not trusted, or 0; accessed like since_ns */
    uint64_t stamp;              /* the stamp that the running job writes; 0 if it only reads */
    uint64_t probe_ns;           /* when the next probe of the database is due */
    struct background job;
    struct elsewhere elsewhere; /* the notes that states are in another store; used with any built-in store */
};

/* Call it while the membership is being created, after its cluster. */
void store_proof_init(struct membership *m);

/* Call these before and after each run of the cluster. They require the lock. */
void store_proof_before_run(struct membership *m);
void store_proof_after_run(struct membership *m);

/* Performs CLUSTER_STAMP. Call without the lock. */
void store_proof_access(struct membership *m, uint64_t stamp);

/* Completes the withheld saves whose fate is known, and all of them once the membership is closed. Call without the
 * lock. */
void store_proof_release(struct membership *m);

/* Performs CLUSTER_GIVE_UP, for withheld saves too. Call without the lock. */
void store_proof_give_up(struct membership *m, mesh_bytes capability);

/* Adds the withheld saves to the store's health. A long wait for a proof counts as a stall. Any thread. */
void store_proof_add_health(struct membership *m, struct store_health *health);

#endif
