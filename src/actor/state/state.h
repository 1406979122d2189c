/* Saved state of processes that are not durable: snapshots, which the next activation of the same id starts from.
 *
 * A node keeps them in its memory (kind_memory.c) or in the program's mesh_store (kind_store.c). The rule is the same
 * for both: the next activation starts from the last saved snapshot, however this one ended. mesh_forget deletes the
 * snapshot. So does mesh_stop, unless the id has made a checkpoint: that mark is saved with each of its later
 * snapshots, and moves with them. version.h decides between two states of one process.
 *
 * Functions that take a coroutine follow the rules of actor/runtime/state_ops.h. The others are thread-safe. */
#ifndef ACTOR_STATE_STATE_H
#define ACTOR_STATE_STATE_H

#include <stdint.h>

#include <mesh/stats.h>

#include "actor/runtime/scheduler/background.h"
#include "actor/runtime/state_ops.h"
#include "actor/state/arrivals.h"
#include "actor/state/release.h"
#include "actor/state/snapshots.h"
#include "actor/state/stored/load_slots.h"
#include "actor/state/stored/unsaved.h"
#include "actor/state/version.h"
#include "actor/state/wipe.h"
#include "base/util/log/log.h"

struct runtime;
struct store;
struct store_health;

/* The state layer of one node. */
struct state {
    mesh_store store;           /* the program's store; all zero if it has none */
    struct snapshots snapshots; /* the snapshots in memory; with a store, only which processes to restart (awake.c) */
    struct spares spares;
    struct unsaved unsaved;
    struct arrivals arrivals;
    struct wipes wipes;
    struct load_slots loads;
    uint16_t retry_group; /* the built-in store's group in which `unsaved` retries its saves; constant */
    struct background stop_probe;
    struct background alarms;        /* starts the processes whose beacons have a time: awake.c */
    _Atomic uint64_t alarms_rest_ns; /* the next run of `alarms` begins no earlier than this; relaxed */
    _Atomic uint64_t stop_ns;        /* the beginning of the node's stop, or 0. Relaxed: it orders nothing */
    struct log_limit log_conflicts, log_failures, log_large, log_awake;
    /* Returns a conflicting state to the cluster, because its process cannot merge it now. The context is
     * runtime->routing.context. NULL: the node is in no cluster. */
    void (*requeue)(void *context, const struct class *class, mesh_bytes id, const struct saved_state *state);
};

/* Attaches the layer to an initialized runtime. store may be NULL. */
void state_init(struct state *state, struct runtime *rt, const mesh_store *store);

/* state_close detaches the store from the log, before runtime_fini. state_fini frees the snapshots, after that. */
void state_close(struct runtime *rt);
void state_fini(struct state *state);

/* Sets the snapshot counters in the statistics of a whole node. */
void state_read_stats(const struct runtime *rt, mesh_stats *stats);

/* Reads the health of the node's built-in store. Snapshots that are kept for a retry count as unsaved. */
void state_read_health(struct runtime *rt, struct store *store, struct store_health *health);

/* Records that the node has begun to stop, unless that is already known. From then on, every wait for the store ends
 * after drain_ms without progress. */
void state_begin_stop(struct runtime *rt);

/* Returns how long the stop may wait for other nodes: normally drain_ms. If the database does not respond, the wait
 * ends just after the database's deadline, because the other nodes are probably waiting for the database too. */
uint32_t state_stop_wait_ms(const struct runtime *rt);

/* Ends a stop. Returns and logs the number of unsaved changes plus `pending`, the number of states that are still
 * in a process or in transit. If all processes have `stopped`, the store's deadline applies until state_close, because
 * background jobs may still wait for the store. Otherwise the deadline is lifted now. */
uint64_t state_end_stop(struct runtime *rt, bool stopped, uint64_t pending);

/* Returns the time of state_begin_stop, or 0 outside a stop. */
uint64_t state_stop_began_ns(const struct runtime *rt);

/* Reads a saved snapshot for inspection. MESH_ENOPROCESS: there is none. */
int state_read(struct runtime *rt, const mesh_store_key *key, mesh_buf *out);

/* Saves a state from another node, unless the saved state wins. MESH_EMOVED: the saved state wins, and a change is
 * lost. Other errors are the store's. Sets *conflict if the node's memory had a different changed state. May block. */
int state_adopt(struct runtime *rt, const mesh_store_key *key, const struct saved_state *state, bool *conflict);

/* ---- For the kinds of state ---- */

extern const struct state_ops state_memory_ops, state_store_ops;

/* Returns a process's store key, which points to its names and id. */
mesh_store_key state_key_of(struct actor *a);

/* Checks that the output of callback_snapshot is a valid term. A typed snapshot that its encoder has marked as valid is
 * trusted, unless check_read_only is set. */
int state_check_snapshot(const struct runtime *rt, const mesh_buf *snapshot);

/* Returns whether a snapshot of this size is within max_state, and counts the limit as reached if not. Logs an
 * activation's first snapshot that is over half of max_state. */
bool state_check_size(struct runtime *rt, struct actor *a, size_t bytes);

/* Encodes {:max_state, Bytes, Limit}, the reason for a snapshot that is too large, into space. */
mesh_term state_size_reason(size_t bytes, uint32_t limit, uint8_t space[MESSAGE_INLINE]);

/* Takes a valid snapshot of a process that moves, with the time of its last change. *state points into `out`. False:
 * the process saves no snapshots, or `snapshot` has failed, which is logged and counted. */
bool state_take_for_move(struct coroutine *c, struct actor *a, mesh_buf *out, struct saved_state *state);

/* Appends the ties of a process that is not durable to `out`, which is empty or has state->snapshot, and makes *state
 * point to both. Errors: those of ties_encode. */
int state_add_ties(struct actor *a, mesh_buf *out, struct saved_state *state);

/* Deletes ties from the last saved snapshot of an ending process that saves no further snapshot. It deletes all if
 * drops_all is set, and otherwise those that ties_drop_crashed does. The process then has the remaining ties, without
 * their timers. */
void state_drop_saved_ties(struct coroutine *c, struct actor *a, bool drops_all);

/* Returns the epoch under which this node holds the process's shard. */
uint64_t state_hold_epoch(const struct actor *a);

/* Whether the saved state of a process can be deleted, which it cannot in a custom store without `forget`. */
bool state_may_delete(const struct runtime *rt, const struct actor *a);

/* These implement the operations of struct state_ops that snapshots in memory and in a store share. */
int state_restore(struct coroutine *c, struct actor *a, bool discard);
bool state_save(struct coroutine *c, struct actor *a, bool is_last);
enum fate state_rehearse(struct coroutine *c, struct actor *a, struct message *m);
enum fate state_renew(struct coroutine *c, struct actor *a);
void state_forget(struct coroutine *c, struct actor *a, struct message *request);

/* Implements state_ops.defer_start for every kind of state that loads from a store. */
bool state_store_defer_start(struct coroutine *c, struct actor *a, struct message *m, enum fate *fate);

/* Reads a snapshot with the `load` callback of the program's store. */
int state_store_read(struct runtime *rt, const mesh_store_key *key, mesh_buf *out);

/* Writes to the store a snapshot that was kept for a retry (unsaved.h), and reports it if a change is lost.
 * MESH_EMOVED: the store has a later state. */
int state_store_retry(struct runtime *rt, const mesh_store_key *key, const struct unsaved_write *write);

/* The two halves of state_adopt with a store. The first records the `awake` flag without blocking, and returns whether
 * there is also a snapshot. The second saves that snapshot, and the caller counts a failure. */
bool state_store_beacon(struct runtime *rt, const mesh_store_key *key, const struct saved_state *state);
int state_store_adopt(struct runtime *rt, const mesh_store_key *key, const struct saved_state *state);

/* Counts a snapshot that was not saved. */
void state_count_failure(struct runtime *rt, const mesh_store_key *key);

/* These log and count a failed save or deletion, for the process that c runs. */
void state_report_reason(struct coroutine *c, struct actor *a, const char *text, mesh_term reason);
void state_report_failure(struct coroutine *c, struct actor *a, const char *text, int rc);

#endif
