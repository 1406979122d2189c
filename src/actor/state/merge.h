/* Merging two states of one process after a partition: the winner (version.h) becomes the process's state, and the
 * loser goes to the module's `conflict` callback or to the log.
 *
 * Functions that take a coroutine follow the rules of actor/runtime/state_ops.h. The others are thread-safe. */
#ifndef ACTOR_STATE_MERGE_H
#define ACTOR_STATE_MERGE_H

#include "actor/runtime/state_ops.h"
#include "actor/state/version.h"

struct capability;

/* ---- For the node ---- */

/* Sends a state from the node `peer` to its process for a merge. The process starts if it is not running. Returns the
 * errors of incoming_send_to_id. */
int merge_send(struct runtime *rt, const mesh_store_key *key, const struct saved_state *state, mesh_bytes peer);

/* Whether a passivated process must be started for a merge with this state: its module has `conflict`, and a different
 * snapshot may be saved. */
bool merge_needs_process(struct runtime *rt, const struct class *class, const mesh_store_key *key,
                         const struct saved_state *state);

/* Whether m is a message of merge_send that carries the same snapshot as `state`. */
bool merge_message_has(const struct message *m, const struct saved_state *state);

/* Whether the module's `conflict` callback must receive this state if it loses a merge. */
bool merge_is_wanted(struct runtime *rt, const mesh_store_key *key, const struct saved_state *state);

/* Wraps a snapshot in a state that loses to any changed state. Used when only the `conflict` callback needs it. */
struct saved_state merge_loser_of(mesh_term snapshot);

/* Whether adopting this state without a merge would drop a snapshot that the `conflict` callback must receive. */
bool merge_is_required(struct runtime *rt, const mesh_store_key *key, const struct saved_state *state);

/* Marks all states of a shard, running or saved in memory, as changed long ago, so that they lose every merge. */
void merge_outdate(struct runtime *rt, struct capability *cap, uint32_t shard);

/* Logs and counts a state that is dropped in a conflict, because no `conflict` callback receives it. */
void merge_log(struct runtime *rt, const mesh_store_key *key, mesh_bytes peer, bool peer_wins);

/* ---- For the kinds of state ---- */

struct merge {
    struct saved_state own, incoming;
    mesh_bytes peer; /* the node from which `incoming` came */
    bool incoming_wins;
    bool is_conflict; /* the loser has a change, which must be reported */
};

/* Returns a keyed hash of a snapshot, which is 0 only if there is no snapshot. */
uint64_t merge_hash(const struct runtime *rt, mesh_term snapshot);

/* Pairs a running process's snapshot with the time of its last change. The caller must own the process. */
struct saved_state merge_describe(const struct runtime *rt, const struct actor *a, mesh_term snapshot);

/* Takes the process's snapshot into out, and describes it in *own. If `snapshot` fails, that is logged and its error
 * returned. *own then has no snapshot and no change, so it loses the merge. */
int merge_take_own(struct coroutine *c, struct actor *a, mesh_buf *out, struct saved_state *own);

/* Gives the state `other`, which `kept` has replaced, to the cluster for a later merge. Does nothing if `other` is
 * unchanged since `init`, or equals `kept`. */
void merge_defer(struct runtime *rt, const struct class *class, mesh_bytes id, const struct saved_state *kept,
                 const struct saved_state *other);

/* Carries out a merge whose winner is decided, for the conflict message m. Returns MESH_OK or a handler's error. */
int merge_apply(struct coroutine *c, struct actor *a, struct message *m, const struct merge *merge);

/* These implement the operations baseline, merge and requeue of struct state_ops. */
void merge_take_baseline(struct coroutine *c, struct actor *a);
enum fate merge_handle(struct coroutine *c, struct actor *a, struct message *m);
void merge_requeue(struct runtime *rt, const struct class *class, mesh_bytes id, const struct message *m);

#endif
