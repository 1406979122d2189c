/* Modules: the table of callbacks that implements a kind of process (actor), and the interface of snapshot stores.
 * MESH_ACTOR (mesh/actor.h) defines a module from a struct and its methods, and takes these members as settings.
 *
 * The handlers of one process never overlap. Handlers of different processes run in parallel, on any worker thread. A
 * handler may call mesh_call and other suspending functions; it resumes with its stack intact when the result arrives.
 * It can change threads only at such a call. Across one, it must not
 * - hold a mutex, which a handler that runs meanwhile may need (use a process to serialize access), or
 * - keep a pointer to a thread-local variable (errno itself is preserved).
 *
 * A handler that computes for over 5 ms occupies a core, but delays no other process, because its worker continues on
 * another thread. Wrap blocking system calls in mesh_blocking. */
#ifndef MESH_MODULE_H
#define MESH_MODULE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/term.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The handle of the process whose handler is running. It is valid until that handler returns. */
typedef struct mesh_process mesh_process;

/* The handle for replying to one call, passed by value. Its owner must end the call exactly once, with mesh_reply or
 * mesh_from_drop (mesh/call.h). Copies refer to the same call. The fields are private. */
typedef struct mesh_from {
    void *call;
    uint64_t ticket;
} mesh_from;

/* The definition of a module: the callbacks and settings of its processes. Set size to sizeof(mesh_module). Only name
 * is required. Without handle_call, calls fail with MESH_ENOREPLY; without handle_cast or handle_info, those messages
 * are dropped. Both are reported as a hazard (see on_purpose).
 *
 * Each callback gets state, the process's private block of state_size bytes. It is zeroed before init, aligned for any
 * type of that size, and valid until terminate returns. Terms passed to a handler are valid until it returns, even
 * across suspensions; use mesh_term_keep to keep one longer.
 *
 * A handler returns MESH_OK, or MESH_EREPLIED, which mesh_reply returns if the caller has timed out. Any other value
 * crashes the process (mesh_crash supplies a reason): its callers get MESH_ECRASHED, and the next call starts a new
 * process. Other processes are not affected. An error that a live client's value can cause only refuses that
 * client: see docs/reference/sockets.md.
 *
 * A process that is about to end, as in a move or a stop, survives any error that does not blame the program. It keeps
 * its state, with a half-made change, unless it is durable or has called mesh_crash: see
 * docs/reference/plain-modules.md.
 *
 * In a typed actor, an error fails only its message: see docs/lifecycle.md. */
typedef struct mesh_module {
    size_t size;
    /* The module's name: 1 to 248 characters of UTF-8, at most 255 bytes. Examples: "Counter", or "MyApp.Counter" to
     * serve requests for the Elixir module of that name. */
    const char *name;
    size_t state_size; /* size of each process's state in bytes; at most 16 MiB */

    /* Initializes a new process, before it handles the message that started it. init_arg comes from that request, and
     * is nil if the request has none. Any result but MESH_OK aborts the start, and the caller gets MESH_EINIT.
     * A process with a saved state runs restore instead, so a plain module sets timers and subscribes in both. */
    int (*init)(mesh_process *self, void *state, mesh_term init_arg);

    /* Handles a call. Answer it with mesh_reply(from, term), now or later from any thread. */
    int (*handle_call)(mesh_process *self, void *state, mesh_from from, mesh_term message);

    /* Handles a cast, a message that expects no reply. */
    int (*handle_cast)(mesh_process *self, void *state, mesh_term message);

    /* Handles all other messages (infos): those of mesh_send, timers, topics and reminders, {:DOWN, ref, :process, pid,
     * reason} from monitors, and {:EXIT, pid, reason} for trapped exits. */
    int (*handle_info)(mesh_process *self, void *state, mesh_term message);

    /* Handles a post of this process that could not be delivered (mesh_post): {:returned, reason, {capability, module,
     * id}, payload}. Without it, such a post becomes a dead letter, or goes to the handle_info of a plain module. */
    int (*handle_returned)(mesh_process *self, void *state, mesh_term message);

    /* Runs when the process ends, except after a failed init, and should free the resources in state. reason is
     * :normal, :shutdown, :passivate, :reload (mesh/reload.h), or the reason of a crash or exit signal.
     * docs/reference/callbacks.md lists the functions that it and snapshot may use. */
    void (*terminate)(mesh_process *self, void *state, mesh_term reason);

    /* Serializes state as a term into out (use mesh_build), so that it survives passivation and moves to other nodes.
     * Runs between handlers, also for :sys.get_state from a BEAM node, and must not suspend. Without it or fields, the
     * state is not kept, and its loss is reported as a hazard. */
    int (*snapshot)(mesh_process *self, const void *state, mesh_buf *out);

    /* Rebuilds state from a saved snapshot. Runs instead of init when the id has a snapshot. Any result but MESH_OK
     * aborts the start: the caller gets MESH_EINIT, with the reason of mesh_crash or else {:restore, error name}. */
    int (*restore)(mesh_process *self, void *state, mesh_term snapshot);

    /* Merges two versions of a process that ran on both sides of a network partition (docs/reference/guarantees.md).
     * state is the version that changed last, on either node, and snapshot is the other one, which is discarded
     * afterwards. An error crashes the process, as in a handler. If NULL, the snapshot is discarded and this is logged.
     */
    int (*conflict)(mesh_process *self, void *state, mesh_term snapshot);

    /* Time in ms without a message after which a process is passivated (saved and freed). Default: the node's setting.
     * MESH_NEVER disables it, and also keeps the process when the node is short of memory. */
    uint32_t idle_timeout_ms;
    uint32_t max_mailbox; /* maximum queued messages per process; default: the node's setting */

    /* Saves the state after each handler, before the handler's replies, casts and other messages are sent, so that no
     * acknowledged change is lost (docs/durability.md). Requires fields, or snapshot and restore, and a node with a
     * store from mesh_store_open. An error that is sent with mesh_reply is saved like any other reply: to undo the
     * changes, use mesh_roll_back.
     * Set it to true or false. A typed actor that leaves it out is durable if its node has such a store, it saves a
     * member, and it has no conflict callback. On a node with a custom store, that actor must set it to false. */
    int durable;

    /* Restarts a running process on its new node as soon as its shard moves or its node drains, instead of at its next
     * message; snapshot is not required. If the module has snapshots and the node has a store from mesh_store_open, the
     * process is also restarted after its node was killed or was the last to stop; otherwise it is not. Its start and
     * its end then each cost a commit. A typed actor needs no setting while it has a timer, a subscription, a group or
     * a name. */
    bool awake;

    /* Minimum time in ms for which a durable process keeps the reply to a call with an idempotency key
     * (mesh_call_once); default: one day. */
    uint64_t key_ms;

    /* How often a durable process's handler may fail on a post or a returned post before that is given up, and the
     * delay in ms after the first failure. The delay doubles up to an hour. Defaults: 8 attempts, and 25 ms. */
    uint32_t post_attempts, post_retry_ms;

    /* The attempts and the first delay for a reminder. Defaults: 32 attempts, and 1,000 ms; in all, 20 hours. */
    uint32_t reminder_attempts, reminder_retry_ms;

    /* For durable processes that post and are then forgotten, such as one per order: their posts leave no rows in the
     * store, neither here nor at the receivers. Each post then costs two more commits. A typed actor needs this only if
     * more than 64 of its posts may wait for one receiver. */
    bool short_lived;

    /* The field table of the state (mesh/fields.h), which replaces snapshot and state_size. It is not copied. The state
     * has the table's defaults before init. restore is optional, and runs after the fields are read: use it to set
     * timers, tags or members that are not saved. The strings and terms that the state owns are freed after terminate,
     * and after a failed init or restore; set one to NULL if you free it yourself. */
    const struct mesh_field *fields;

    /* The messages that the handlers accept (mesh/describe.h), which gives them typed routes over HTTP. Optional, and
     * not copied. */
    const struct mesh_method *methods;
    const struct mesh_shape *shape; /* private: the description of a typed C++ actor */

    /* Tells the live clients of each process who has joined it (mesh/clients.h). A reload may change this. */
    bool presence;

    bool ignores_init_arg; /* private: the init of a C++ class does not pass on its argument */

    /* The names of the hazards that the module has on purpose, separated by commas, such as "discarded_state". They are
     * neither logged, nor do they fail a strict test (docs/reference/hazards.md). Other names, such as "crash", only
     * excuse a warning in a strict test. Optional, and not copied. */
    const char *on_purpose;
    uint32_t traits; /* private: flags that describe a C++ class or a typed actor */

    /* Runs as a handler when calls with deferred replies leave the process, once for all that leave together. reason:
     *
     *     :timeout       the deadlines of some have passed. mesh_is_waiting is now false for those
     *     :caller_down   the same, for callers that were interrupted, have removed their monitor or have lost their
     *                    link. It runs within a second. Of any other caller that ends, such as a client of HTTP or
     *                    of Elixir's Mesh.call, only the deadline tells. A call that has used its idempotency key stays
     *                    open for a repeat (docs/reference/processes.md#unanswered-calls)
     *     :move, :reload the process is about to do that. It can still answer or refuse its calls. The others are
     *                    repeated (mesh_allow_repeat), or delay it (docs/reference/stopping.md#busy-processes)
     *     :stop          the same, when its node or capability stops and no other node takes it; not for mesh_stop */
    int (*handle_leaving)(mesh_process *self, void *state, mesh_term reason);
} mesh_module;

/* The traits of a mesh_module. The numbers are part of the ABI. Internal. */
enum {
    MESH_MODULE_CLASS_ = 1,         /* the module is a C++ class */
    MESH_MODULE_HAS_STATE_ = 2,     /* the class is neither typed nor empty */
    MESH_MODULE_PLAIN_RESTORE_ = 4, /* the class's restore only reads the fields */
    MESH_MODULE_TYPED_ = 8,         /* the module is a MESH_ACTOR written in C */
    MESH_MODULE_FRAMES_ = 16,       /* the handlers belong to the library, and also take a frame as their message */
    MESH_MODULE_NO_INIT_ = 256,     /* the module is a typed C++ class without init */
    MESH_MODULE_DEFERS_ = 512       /* the module is a typed C++ class that can defer a reply */
};

/* The `durable` of a typed actor that has not set it. No flag has this value, so any assignment is a setting.
 * Internal. */
enum { MESH_DURABLE_UNSET_ = -INT32_MAX };

/* The identity of a process whose snapshot a mesh_store saves or loads. */
typedef struct mesh_store_key {
    const char *capability;
    const char *module;
    mesh_bytes id;
} mesh_store_key;

/* A snapshot store, as a table of callbacks: get one from mesh_store_open, or implement your own. The callbacks run
 * on any worker, inside the process that is starting or ending, and must use mesh_blocking to block.
 * Each snapshot has an epoch, and the higher epoch wins: save must reject a snapshot with MESH_EMOVED if the stored
 * one has a higher epoch, and accept it if they are equal. The epoch is the time of the state's last change, or the
 * time at which the node acquired the shard if that is later. It always exceeds the epochs of the state's earlier
 * versions, even if clocks are wrong. A state that has not changed since it was loaded or initialized may have epoch
 * 1. */
typedef struct mesh_store {
    size_t size;   /* the caller sets this to sizeof(mesh_store) */
    void *context; /* first argument of each callback */
    /* Saves the snapshot of key, at a checkpoint or when the process ends. Required. Returns MESH_EMOVED if the stored
     * snapshot has a higher epoch; the save may then be retried. After any other error the node keeps the snapshot,
     * and calls save again from a task until it succeeds. That does not keep a process from ending. */
    int (*save)(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term snapshot);
    /* Writes the snapshot of key into out. Required. Returns MESH_OK, or MESH_ENOPROCESS if there is none. Any other
     * error aborts the start of the process, and its caller gets MESH_EINIT with {:load, error name}. */
    int (*load)(void *context, const mesh_store_key *key, mesh_buf *out);
    /* Optional: notifies the store that a process has started from the snapshot of key. Keep the snapshot: if this
     * process crashes, the next one with the same id starts from it too. */
    void (*restored)(void *context, const mesh_store_key *key);
    /* Optional: deletes the snapshot of key, unless it has a higher epoch. Called after mesh_stop and mesh_forget,
     * so that the next process starts with init. If NULL, the snapshot remains, and mesh_forget fails. */
    int (*forget)(void *context, const mesh_store_key *key, uint64_t epoch);
    /* Optional: sets *epoch to the epoch of the snapshot of key. Returns MESH_OK, or MESH_ENOPROCESS if there is none.
     * Called after each load and each rejected save. If NULL, a loaded state counts as older than any change on the
     * other side of a partition, a state that moves is saved by both nodes, and a save that is rejected because of a
     * wrong clock is retried with higher epochs. */
    int (*epoch_of)(void *context, const mesh_store_key *key, uint64_t *epoch);
} mesh_store;

#ifdef __cplusplus
}
#endif

#endif
