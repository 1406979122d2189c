/* The output gate of a durable process: delays its replies, casts and messages until the state behind them is saved.
 *
 * Each handler is one step, whose output collects in the gate. When the step ends, its state goes to the store, and the
 * output is emitted once that save is committed. The process continues with its next message at once. It has at most
 * one save in flight; later steps share one queued save, which has the newest state. A read-only step saves nothing,
 * but its output waits until the state that it has read is saved.
 *
 * With a shared store, a read-only step waits for a version check: a save without rows. The check must begin after the
 * step, so the save in flight does not count: the store may have committed it before another node's write. All steps
 * behind that save share the next one. This makes reads linearizable.
 *
 * If the store has another version, another node has changed the process. The save is refused, this activation is
 * stale, and its unsaved steps are discarded with their output.
 *
 * A call has then had no effect if the discarded step both handled it and replied, and no handler has since done
 * anything that bypasses the gate, such as a call. It is retried once, by the next activation, which starts from the
 * other node's state. If it cannot be retried, its caller gets MESH_ENOTSAVED. Any other call gets MESH_ELOST: the step
 * before a deferred reply may be saved, and so may the first part of a handler that has committed (step.h).
 *
 * A permanent error of a save ends the activation in the same way, but a caller that gets no retry gets MESH_ECRASHED
 * with the cause. See also rejections.h. */
#ifndef ACTOR_DURABLE_GATE_H
#define ACTOR_DURABLE_GATE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/module.h>

#include "actor/durable/durable_process.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/scheduler/defer_chain.h"
#include "base/util/list.h"
#include "base/util/threads/lock.h"
#include "store/store.h"

struct block;
struct cast_outbox;
struct class;
struct coroutine;
struct overlay;
struct rows;
struct runtime;
struct worker;

/* Pending output, oldest first. A reply is its call's message; anything else is a struct pending_output. */
struct gate_list {
    struct deferred *first, **last;
    size_t bytes; /* the memory of the entries, and of the rows that their finished steps have changed */
};

/* Output of a step other than a reply. `emit` is called exactly once and takes back ownership of the struct: with
 * MESH_OK on an entered worker when the step is saved, or with an error, and possibly w NULL, when it is discarded.
 * With MESH_ECRASHED it runs in a step that is being undone (undo.h), and may add output. */
struct pending_output {
    struct deferred item; /* must be the first member */
    void (*emit)(struct worker *w, struct pending_output *out, int outcome);
};

/* The steps whose changes share a save. */
struct gate_steps {
    uint32_t count;
    /* The steps whose failure no caller would learn of: `casts` counts those of casts, and `others` those of infos and
     * of endings. */
    uint32_t casts, others;
    uint64_t message; /* if count is 1, that step's coroutine.saved_message */
};

/* A save with its state, in one buffer unless the state is large. It is freed once the save completes, by a worker if
 * it has output, so an idle process keeps no second copy. */
struct gate_save_request {
    /* Must be the first member, because the store prefetches the cache lines that follow it. */
    struct store_save save;
    struct gate *gate;
    /* Runs on a worker after the save. It emits the gate's `ready` output, and discards its `failed` output. */
    struct deferred callback;
    struct defer_chain chain;  /* the callbacks of the saves that have completed just before this one */
    struct store_row row;      /* the row of the state; value.data is NULL if the state is unchanged or deleted */
    bool has_rows, has_tables; /* whether the save includes changes of g->rows, and of g->overlay */
    bool is_shared;            /* the save counts in its capability's usage */
    struct gate_steps steps;   /* the steps whose changes are in the save; set once it is in flight */
    void *table_rows;          /* the allocation that overlay_add_to_save has returned, or NULL */
    struct block *block;       /* the memory of a large state, or NULL if the state is in `bytes`; owned */
    char bytes[];
};

struct gate {
    _Atomic uint32_t refs;      /* held by the process, by each call that it handles, and by the save in flight */
    struct spin lock;           /* guards the members up to queued_save, except the constant and atomic ones */
    struct runtime *runtime;    /* constant */
    struct class *class;        /* constant */
    struct gate_list current;   /* the output of the running step */
    struct gate_list queued;    /* the output that waits for queued_save */
    struct gate_list in_flight; /* the output that waits for active_save */
    struct gate_list ready;     /* the output that is saved, but not yet emitted */
    struct gate_list failed;    /* the output to discard after a refused save */
    uint64_t step;              /* the number of the last step begun, from 1; partial saves do not advance it */
    uint64_t effect_step;       /* the number of the last step with an effect that cannot be undone */
    int refused;                /* the error that made this activation stale, or MESH_OK */
    uint16_t worker;            /* the index of the worker on which the process last ran */
    bool running;               /* a step is in progress */
    bool is_aborted;            /* a step has failed, so only step_open_last may begin another */
    bool emit_scheduled;        /* the `callback` of a save is pending on a worker */
    bool deletes;               /* the queued save deletes the whole process */
    bool deletes_state;         /* the queued save deletes only the state of the process */
    bool changes;               /* the queued save writes a new version, and is not just a version check */
    bool saw_other_save;        /* a lookup has seen a save of another activation */
    _Atomic bool has_replied;   /* `current` has a reply. Relaxed: it orders no other data */
    /* The process has a MESSAGE_DUE of its own in its mailbox (delivery/agenda.c). Sequentially consistent. */
    _Atomic bool is_woken;
    uint8_t capability_len, module_len;    /* the lengths of the first two parts of `names`; constant */
    uint16_t id_len;                       /* the length of the last part of `names`; constant */
    uint16_t shard;                        /* the store's shard of the id; constant */
    struct store_version version;          /* the version of the newest state, saved or not */
    uint64_t hash;                         /* the gate_hash of the newest state, or 0 if there is no state */
    struct store_version stored;           /* the version that the store has once the save in flight commits */
    int64_t shared_bytes;                  /* the unsaved bytes that also count in the capability's usage */
    struct gate_steps queued_steps;        /* the steps whose changes are in queued_save */
    struct gate_save_request *active_save; /* the save in flight, or NULL */
    struct gate_save_request *queued_save; /* the save that follows active_save, or NULL */
    struct rows *rows;                     /* the process's rows, or NULL. rows.h has their locking rules */
    /* The process's tables and tags, or NULL. overlay.h has their locking rules. */
    struct overlay *overlay;
    /* The process's saved casts, or NULL. The owner sets it once; tasks read it. */
    struct cast_outbox *_Atomic outbox;
    struct step *_Atomic lent_step; /* the running step while it awaits a task, or NULL: see step_lend */
    struct durable_process process; /* used only by the owner of the process, without the lock */
    /* The reason why a save has failed for good, or NULL. Owned. It is set once, before `refused`. */
    char *_Atomic permanent_error;
    struct list in_node; /* the link in durable->gates, which only the test kit keeps */
    char names[];        /* the capability, the module and the id, without terminators; constant */
};

struct gate_step {
    mesh_bytes state;        /* the new state; data is NULL if the state is unchanged */
    mesh_buf *buffer;        /* the buffer that holds `state`, or NULL. The save may take over its memory */
    bool deletes;            /* the step deletes the state. A process without a state is deleted with its last row */
    bool partial;            /* the handler continues, and its remainder is saved later */
    bool handles_call;       /* the step handles a call, whose reply may be deferred */
    struct gate_steps steps; /* the counts for this step; they are 0 unless it has run user code */
};

/* Creates the gate of a starting process, with one reference. Errors: MESH_ENOMEM. */
int gate_create(struct runtime *rt, const mesh_store_key *key, struct gate **gate);

/* The process's id in the store. The views are valid as long as the gate. */
struct store_id gate_id(const struct gate *g);

/* The fields with which a log message names the process. */
#define GATE_LOG_FIELDS(g)                                                                                             \
    log_name("module", gate_id(g).module), log_name("capability", gate_id(g).capability), log_bytes("id", gate_id(g).id)

/* Records the version and the state (data NULL: none) that were loaded from the store. */
void gate_set_loaded(struct gate *g, struct store_version version, mesh_bytes state);

/* Records that a process without a saved state has the defaults of its module, which must outlive the gate. They count
 * as saved, but are written only with the first change of the state or of a row. */
void gate_set_defaults(struct gate *g, mesh_bytes defaults);

/* Replaces process.state_copy, if the process keeps one. */
void gate_copy_state(struct gate *g, mesh_bytes state);

/* Records the version that a lookup has seen in the store, or {0, 0} for none. If another activation has written that
 * version, all further saves and version checks are refused, even if a failover undoes the write. */
void gate_note_lookup(struct gate *g, struct store_version version);

/* Describes the saves that a read of the store must see if it begins now. */
struct gate_history {
    struct store_version confirmed;
    bool deletes;   /* an unconfirmed save deletes the process */
    bool is_shared; /* the store is shared, and so reports versions */
};

struct gate_history gate_read_history(struct gate *g);

/* Checks the version that a read has seen against `before`, which gate_read_history returned before that read. Returns
 * true if the version is from this activation's history and includes all its confirmed saves. Otherwise all further
 * saves are refused. */
bool gate_is_current(struct gate *g, const struct gate_history *before, struct store_version version);

void gate_hold(struct gate *g);
void gate_release(struct gate *g);

/* Begins a step. If the activation is stale, returns g->refused instead. Needs ownership of the process. */
int gate_begin(struct gate *g, struct worker *w);

/* Whether the step with this number is still running. Any thread. */
bool gate_runs_step(struct gate *g, uint64_t step);

/* Returns the process's rows for the running step, and creates their table if necessary. */
struct rows *gate_rows(struct gate *g);

/* Returns the process's overlay, and creates it if necessary. `generation` is that of the stored tables, or 0 if there
 * are none. */
struct overlay *gate_overlay(struct gate *g, uint64_t generation);

/* Whether the running step has changed a table or a tag. */
bool gate_has_table_changes(const struct gate *g);

/* The memory of the unsaved changes that finished steps have made to tables. g->overlay is not NULL. */
size_t gate_unsaved_table_bytes(struct gate *g);

/* Identifies a state; never 0. The hash has the node's secret key, so that collisions cannot be crafted. */
uint64_t gate_hash(const struct gate *g, mesh_bytes state);

/* Whether these bytes are the newest state, saved or not. */
bool gate_has_state(const struct gate *g, mesh_bytes state);

/* Whether gate_save would change saved data. */
bool gate_would_change(const struct gate *g, const struct gate_step *step);

/* Ends the running step and saves its state and rows; its output is emitted after the commit. w: the running worker.
 * MESH_ENOMEM: nothing was done. */
int gate_save(struct gate *g, struct worker *w, const struct gate_step *step);

/* Saves the changes in `changed`, a separate set of rows, ahead of the running step, which is not affected. The process
 * must have stored rows. w is its worker, entered. Errors: MESH_ENOMEM; MESH_EBUSY if the step has ended, or a save is
 * in flight or was refused. */
int gate_save_ahead(struct gate *g, struct worker *w, struct rows *changed);

/* Aborts the running step, and moves its output to a list for gate_discard_list. Its replies become this error and
 * reason. MESH_ENOTSAVED becomes MESH_ELOST where an effect may remain. */
void gate_abort(struct gate *g, int error, mesh_term reason, struct gate_list *output);

/* Discards the output that the running step has added since `kept`, a copy of g->current. */
void gate_discard_output_after(struct gate *g, struct worker *w, const struct gate_list *kept);

/* Discards the output of the running step, which continues. Its replies become MESH_ECRASHED. */
void gate_undo_output(struct gate *g, struct worker *w);

/* Removes the reply to the running step's own call from its output, and returns it; or NULL. */
struct message *gate_take_reply(struct gate *g);

/* Records that the handler on c causes an effect that a refused save cannot undo. */
void gate_note_effect(const struct coroutine *c);

/* Return whether the running step has output, and how much memory that output takes. */
bool gate_has_output(struct gate *g);
size_t gate_output_bytes(struct gate *g);

/* Calls `visit` for the output of the running step, other than replies, oldest first, while it returns true. It holds
 * no lock meanwhile. */
void gate_visit_output(struct gate *g, bool (*visit)(struct pending_output *out, void *context), void *context);

/* Sends the reply in m, or queues it until its state is saved. w: the running worker or NULL. */
void gate_reply(struct runtime *rt, struct worker *w, struct message *m);

/* Whether the running step has replied to m, a call with a key. If not, marks the reply as deferred (keys.h). */
bool gate_has_reply(struct gate *g, struct message *m);

/* Adds the deferred reply to a call with a key to the output of the running step. */
void gate_add_reply(struct gate *g, struct message *m);

/* Adds output to the running step. bytes: its size, for gate_is_full. */
void gate_add_output(struct gate *g, struct pending_output *out, size_t bytes);

/* Queues output behind that of the finished steps. Returns false, and queues nothing, if they have no pending
 * output. */
bool gate_add_behind(struct gate *g, struct pending_output *out);

/* Whether the unsaved output has reached the node's limit, or the share of the class's capability. New calls and casts
 * to the class are then refused. */
bool gate_is_full(const struct runtime *rt, const struct class *class);

/* Suspends the running coroutine until all output of finished steps is emitted or discarded. */
void gate_wait(struct gate *g, struct worker *w, struct coroutine *c);

/* Selects output of the running step, other than replies. `matches` runs under the gate's lock. */
struct gate_query {
    bool (*matches)(const struct pending_output *out, const void *context);
    const void *context;
    bool may_wait;
};

/* Like gate_wait, for any coroutine. If output of the running step matches the query, it also waits for that output;
 * or, unless query->may_wait is set, returns false at once. query may be NULL. */
bool gate_wait_behind(struct gate *g, struct worker *w, struct coroutine *c, const struct gate_query *query);

/* Like gate_wait_behind, for the thread of a blocking function, and with the timeout of a call. Errors: MESH_ECONTEXT,
 * MESH_ETIMEOUT. */
int gate_wait_in_thread(struct gate *g, const struct gate_query *query, uint32_t timeout_ms);

/* gate_refusal returns the error with which a save has been refused, or MESH_OK. gate_is_stale returns whether a save
 * has been refused. */
int gate_refusal(struct gate *g);
bool gate_is_stale(struct gate *g);

/* Whether a save is in flight, or output is about to be emitted. */
bool gate_is_busy(struct gate *g);

/* Frees a save that is not with the store. NULL is ignored. Any thread. */
void gate_free_save(struct gate_save_request *s);

#endif
