/* The operations table for the kinds of process state: the runtime's only interface to src/actor/state and
 * src/actor/durable.
 *
 *   kind      a process's state is saved                 table in
 *   none      nowhere                                    actor/state/state.c
 *   memory    in the node's memory, when it ends         actor/state/kind_memory.c
 *   store     in a mesh_store, when it ends              actor/state/stored/kind_store.c
 *   durable   in the node's store, after each handler    actor/durable/durable.c
 *
 * Each class has one table. A member is NULL if the kind has nothing to do there. A function that takes a coroutine c
 * runs on it, with ownership of the process a. It may run user code, so c->worker may change. */
#ifndef ACTOR_RUNTIME_STATE_OPS_H
#define ACTOR_RUNTIME_STATE_OPS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/call.h>

#include "actor/runtime/process/fate.h"
#include "actor/runtime/running_step.h"

struct actor;
struct call_server;
struct class;
struct coroutine;
struct dispatch;
struct gate;
struct message;
struct process_ending;
struct module;
struct route;
struct runtime;
struct saved_state;
struct signal;
struct worker;

struct state_ops {
    uint32_t extra_bytes; /* the bytes that each actor reserves for this kind of state, between the state and the id */
    bool in_memory;       /* saved states are in this node's memory, and move with their shard */

    /* ---- Start and end of a process ---- */

    /* Whether the saved states have reached max_snapshot_bytes, and whether an id has one. Only for the kind memory. */
    bool (*is_full)(const struct runtime *rt);
    bool (*has_id)(struct runtime *rt, const struct class *class, mesh_bytes id);
    /* Whether there is capacity to start a process for a call. Only the durable kind sets this member. */
    bool (*may_start)(struct runtime *rt, const struct class *class);
    /* Whether the start of the process must wait for capacity. If so, m is put back into the mailbox. If *fate is then
     * ACTOR_GONE, the caller no longer owns the actor, and this layer schedules it later. */
    bool (*defer_start)(struct coroutine *c, struct actor *a, struct message *m, enum fate *fate);
    /* Loads the saved state into the process, or only prepares its deletion if `discard` is set. Returns
     * MESH_ENOPROCESS if no state is saved. */
    int (*restore)(struct coroutine *c, struct actor *a, bool discard);
    /* Saves the state, and logs and counts a failure. is_last: the process ends even if the save fails, so the limits
     * that would keep it running do not apply. Returns false if the process still has the only copy of its state. */
    bool (*save)(struct coroutine *c, struct actor *a, bool is_last);
    /* For a strict test: passivates the idle process, restores it, and handles m. The snapshot is not saved, so a later
     * kill or crash loses as much as without this rehearsal. NULL if a passivation would save nothing new. */
    enum fate (*rehearse)(struct coroutine *c, struct actor *a, struct message *m);
    /* Replaces the state with one that is restored from its own snapshot, so that `restore` sets its timers again. If
     * that fails, the snapshot is saved, and the process ends. Only for the kinds memory and store. */
    enum fate (*renew)(struct coroutine *c, struct actor *a);
    /* Deletes the saved state. request: the MESSAGE_FORGET, which gets the error of a failure; NULL for mesh_stop and
     * mesh_forget. */
    void (*forget)(struct coroutine *c, struct actor *a, struct message *request);
    /* Whether the process must not be passivated: a save is in flight, or its snapshot could not be kept.
     * has_timed_out: the only reason to passivate it is its idle timeout. */
    bool (*is_busy)(struct runtime *rt, const struct actor *a, bool has_timed_out);
    /* Runs first when a process ends, and waits until its pending output is sent. Returns false if the process is
     * durable and its state may differ from the saved state. After a fatal signal, c runs a task that acts for the
     * process, and has neither a step nor an ending. */
    bool (*flush)(struct coroutine *c, struct actor *a);
    /* Runs after `flush`, whose result is is_saved, and calls process_terminate with it. If this member is NULL, the
     * runtime calls process_terminate itself. */
    void (*finish)(struct coroutine *c, bool is_saved);
    /* Called when an ending process is about to refuse `failed` (may be NULL) and the list `refused`. */
    void (*on_dropped)(struct runtime *rt, struct actor *a, const struct message *failed,
                       const struct message *refused);

    /* ---- Moves and merges ---- */

    /* Ends the process because its shard moves (m is the MESSAGE_RELEASE), and hands its state to that move. */
    enum fate (*release)(struct coroutine *c, struct actor *a, struct message *m, const struct process_ending *e);
    /* Called for a MESSAGE_RELEASE or MESSAGE_ANSWER that will not be handled. Does not consume m. w may be NULL. */
    void (*refuse)(struct runtime *rt, struct worker *w, const struct class *class, struct message *m);
    /* Hashes the state during a partition, so that a merge can tell whether later messages have changed it. */
    void (*baseline)(struct coroutine *c, struct actor *a);
    /* Handles m for a process with ACTOR_COMPARES: first merges a state that another node has saved meanwhile. */
    enum fate (*compare)(struct coroutine *c, struct actor *a, struct message *m);
    /* Merges the conflicting state in m, and consumes m. */
    enum fate (*merge)(struct coroutine *c, struct actor *a, struct message *m);
    /* Gives the conflicting state in m back to the cluster layer, since its process has ended. Does not consume m. */
    void (*requeue)(struct runtime *rt, const struct class *class, mesh_bytes id, const struct message *m);

    /* ---- Durable steps. The runtime calls most of them only while the coroutine or the message has a gate ---- */

    /* Handles m as a step: sets c->step, calls process_dispatch, and saves. */
    enum fate (*step)(struct coroutine *c, struct actor *a, struct message *m);
    /* Handles a post, a call with a key, a MESSAGE_EDIT, MESSAGE_ANSWER, MESSAGE_POSTS or MESSAGE_DUE. */
    enum fate (*handle)(struct coroutine *c, struct actor *a, struct message *m);
    /* Ends the step without its save, and consumes m, which may be NULL. */
    enum fate (*fail)(struct step *s, enum step_cause cause, struct message *m, int error);
    /* Sets a savepoint before a restore that may be undone (reload.h). Nothing is saved until the step ends. */
    struct savepoint_speculation *(*begin_speculation)(struct coroutine *c);
    /* Ends the restore that begin_speculation has prepared. Unless `accepted`, undoes its changes in the step, which
     * may force the step to fail. */
    void (*end_speculation)(struct coroutine *c, struct savepoint_speculation *spec, bool accepted);
    /* Detect whether a handler has changed the state or the rows, for the hazard checks of guard_states. `digest` runs
     * before the handler and `has_changed` after it, both as user code (durable/step.c). */
    struct step_digest (*digest)(struct step *s);
    bool (*has_changed)(struct step *s, const struct step_digest *before);
    /* Called before a handler runs with this message. */
    void (*on_handler)(struct step *s, mesh_term message);
    /* Called when a handler has returned with its step's has_refused set. It may request a roll-back. */
    void (*on_refusal)(struct step *s);
    /* Records that user code on c answers the call m with a refusal, and goes on. It may set the step's has_refused. */
    void (*note_refusal)(const struct coroutine *c, const struct message *m);
    /* Whether the refusal of the running method must roll its step back. Runs as user code. */
    bool (*refusal_needs_undo)(struct step *s);
    /* Returns the number of the attempt to deliver the saved message that is being handled, or 0 if there is none. */
    uint32_t (*attempt)(const struct coroutine *c);
    /* Called before the handler suspends. `call` is the call that the handler is making, or NULL; it must not overtake
     * the handler's output. The function can fail only for such a call, either as `admit_call` does or while the call
     * waits for saved casts. */
    int (*on_suspend)(struct worker *w, struct coroutine *c, const struct dispatch *call);
    /* These are called before and after the handler waits for a task, which may act for the step meanwhile. */
    void (*lend)(struct step *s);
    void (*take_back)(struct step *s);
    /* Returns MESH_ECONTEXT if a call would overtake a message of the running step. w: c's worker, entered, or NULL.
     * A blocking function of c may call it, and then also waits for the messages of finished steps, or gets
     * MESH_ETIMEOUT. */
    int (*admit_call)(struct worker *w, struct coroutine *c, const struct dispatch *call);
    /* Takes over an asynchronous call of the running step that could overtake the messages of a finished one, and
     * routes it later. False: the caller routes it. */
    bool (*hold_call)(struct coroutine *c, const struct route *r);
    /* Sets *mark for a task that the step's user code spawns, and leaves it unchanged if no message waits. */
    void (*mark_output)(const struct step *s, struct step_mark *mark);
    /* Admits a call by a task that has a mark. The task runs on c; w is its entered worker, or NULL in its blocking
     * function. The call waits for the marked messages to the callee, or returns MESH_ECONTEXT if their handler may be
     * awaiting the task. This function may release the mark's gate. */
    int (*admit_task_call)(struct worker *w, struct coroutine *c, struct step_mark *mark, const struct dispatch *call);
    /* Called when the handler has an effect that a refused save cannot undo. */
    void (*on_effect)(const struct coroutine *c);
    /* Called when user code sends a message, even if the message has no receiver. */
    void (*on_send)(const struct coroutine *c);
    /* Called when a message from user code is refused because the link to its node is full. */
    void (*on_full_link)(const struct coroutine *c);
    /* These queue a handler's casts, signals and replies until its state is saved. */
    int (*cast)(struct runtime *rt, struct worker *w, struct coroutine *c, const mesh_request *request);
    int (*cast_to_server)(struct coroutine *c, const struct call_server *to);
    int (*signal)(struct coroutine *c, const mesh_pid *pid, const struct signal *signal);
    void (*reply)(struct runtime *rt, struct worker *w, struct message *m);
    /* Detaches a deferred call from its gate and its key, so that it can be delivered again. Owner only. */
    void (*withdraw_call)(struct message *m);
    /* Add and drop a reference to a gate, for a process or a task. */
    void (*hold_gate)(struct gate *g);
    void (*release_gate)(struct gate *g);

    /* ---- Snapshots, for src/actor/state. All but `prepare_merge` run as user code, since a store may suspend ---- */

    /* Reads the snapshot and the time of its last change, sets ACTOR_HAS_CHECKPOINT, and loads the ties (ties.h).
     * MESH_ENOPROCESS: there is none. */
    int (*load)(struct runtime *rt, struct actor *a, mesh_buf *out, uint32_t *changed);
    /* Called when the process has started from the loaded snapshot. */
    void (*on_restored)(struct runtime *rt, struct actor *a);
    /* Write and delete the snapshot. MESH_EMOVED: another activation has stored a later state. */
    int (*put)(struct runtime *rt, struct actor *a, struct saved_state *state);
    int (*remove)(struct runtime *rt, struct actor *a);
    /* Fills in state->version before the state moves to another node. If the state may replace a stored snapshot that
     * the module's `conflict` callback should see, reads that snapshot into `rival`. */
    void (*prepare_move)(struct runtime *rt, struct actor *a, struct saved_state *state, mesh_buf *rival);
    /* Saves a state from another node, unless the saved state wins. state_adopt has the errors and `conflict`. */
    int (*adopt)(struct runtime *rt, const mesh_store_key *key, const struct saved_state *state, bool *conflict);
    /* Fills in own->version before a merge. Returns false if `incoming` duplicates an earlier state of the process. */
    bool (*prepare_merge)(struct runtime *rt, struct actor *a, struct saved_state *own,
                          const struct saved_state *incoming);
    /* Called after the process's state has been merged with `incoming`. */
    void (*on_merged)(struct runtime *rt, struct actor *a, const struct saved_state *incoming, bool incoming_wins);
};

/* The tables that a node's classes choose from. Set before the first module is registered. */
struct state_kinds {
    const struct state_ops *none;
    const struct state_ops *snapshots; /* memory or store */
    const struct state_ops *durable;
    bool may_be_durable; /* the node has a built-in store */
    /* Whether a stopping node must keep waiting for its store, which has a deadline of its own. */
    bool (*delays_stop)(struct runtime *rt);
    /* Record in the store that a process which may be awake is starting for m, or ending (stored/awake_beacon.h).
     * begin_awake returns false if m is an outdated MESSAGE_WAKE, which must not start the process. */
    bool (*begin_awake)(struct coroutine *c, const struct message *m);
    void (*end_awake)(struct coroutine *c);
    /* Lets a process's shard move without it. request is its MESSAGE_RELEASE. Owner only. */
    void (*report_busy)(const struct class *class, struct message *request);
    /* Restarts the `.awake` processes that are recorded as running but are not (durable/awake_restart.h). */
    void (*restart_awake)(struct runtime *rt, uint32_t delay_ms);
    /* `wrap` adds the type checks to a new module, under runtime->lock. `before_save` must succeed before a snapshot is
     * written, and may block. Both are NULL without a built-in store. See durable/schemas/schemas.h. */
    void (*wrap)(struct runtime *rt, struct module *m);
    int (*before_save)(struct runtime *rt, const char *module);
};

#endif
