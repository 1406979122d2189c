/* The state of a running durable step, which is a durable process's handling of one message. actor/durable/step.h has
 * its rules and functions. The runtime only sets ran_user_code, and reports failures through state_ops.fail. */
#ifndef ACTOR_RUNTIME_RUNNING_STEP_H
#define ACTOR_RUNTIME_RUNNING_STEP_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/call.h>

#include "actor/runtime/message/message.h"
#include "base/util/hash_table.h"

struct state_ops;

enum step_phase { STEP_OPEN, STEP_LOADING, STEP_UNDOING, STEP_CLOSED };

/* Why a step ends without its save. */
enum step_cause {
    STEP_CRASH,          /* the handler has returned an error */
    STEP_FAILED_START,   /* the load, init or restore has failed, or the process may not start */
    STEP_FAILED_ATTEMPT, /* the step has failed, in any way, while delivering a post, a reminder or a fetch's result */
    STEP_REFUSED_SNAPSHOT, /* the state is too large, or a handler that was declared read-only has changed it */
    STEP_STALE,            /* the store has refused the save of an earlier step */
    STEP_VOID,             /* loading a table or a schema has failed, or has given outdated data */
    STEP_BAD_VALUE,        /* the handler has failed because a client sent an invalid value */
    STEP_FAILED_END,       /* the last snapshot of an ending process has failed */
    STEP_FATAL_SIGNAL,     /* a fatal signal has stopped the coroutine for good, and another thread cleans up */
};

/* A summary of a step's changes up to some point, used only to compare it with a later one. */
struct step_digest {
    uint64_t state_hash; /* the hash of the process's state; 0 if unknown */
    const void *rows;    /* the end of the list of changed rows, or NULL */
    size_t table_bytes;
    bool is_saved; /* the step has changed nothing */
};

/* The unsent messages of a typed process at the time when it spawns a task. The task's calls must not overtake them. */
struct step_mark {
    const struct state_ops *ops;
    struct gate *gate; /* a counted reference; NULL if there are no such messages, or they have been sent */
    uint64_t step;
    uint64_t receivers;  /* a Bloom filter of the messages' receivers (pending_output.c) */
    uint32_t count;      /* the step's held_count when the task was spawned */
    bool follows_start;  /* some of the messages were sent by init or restore */
    bool may_be_awaited; /* the handler may await the task, so the task must not wait for the step's end */
};

/* The unsent messages of a step, indexed so that a call need not search them. The gate owns them: pending_output.c. */
struct step_unsent {
    uint32_t of_start;   /* an upper bound on the number of messages from init and restore, which are not indexed */
    bool has_typed_cast; /* the step has a typed cast, so its save may have to store casts as rows */
    struct hash_node *unindexed;          /* the messages that the handler has sent since its last call */
    struct hash_table by_address;         /* one of the handler's earlier messages for each receiver or topic */
    struct pending_message *publications; /* the entries of by_address that are addressed to a topic */
};

/* A running step. It is on its coroutine's stack, and only the owner of the process may access it. */
struct step {
    struct coroutine *coroutine;
    struct gate *gate;
    uint8_t phase, resumes; /* enum step_phase: the current phase, and the phase to return to after STEP_LOADING */
    bool ran_user_code;     /* user code has run, so the state may have changed */
    bool may_split;         /* the changes so far may be saved when the handler suspends */
    bool is_of_client;      /* the message is a live client's call. Constant */
    bool is_of_cast;     /* the message is a cast or a conflict, so losing the step counts as a lost cast. Constant */
    bool is_polled;      /* the MESSAGE_DUE is from the node's scheduler, not from the process itself */
    bool handles_call;   /* the message is a call, whose reply may reveal what the step has read */
    bool checks_write;   /* a write to a table is being checked, and must not suspend */
    bool is_split;       /* some of the step's changes were saved when the handler suspended */
    bool has_committed;  /* the handler has called mesh_commit or mesh_cast_wait */
    bool must_forget;    /* the handler's commit has included mesh_forget, so no later failure cancels the deletion */
    bool has_sent;       /* since the last save, the handler has sent a message, even one without a receiver */
    bool has_refused;    /* the call's unsaved reply is a refusal that must undo the step (undo_note_refusal) */
    bool casts_at_once;  /* mesh_cast_wait is running, so its cast bypasses the gate */
    bool is_undone;      /* the step was undone, and the activation kept. If this save fails too, the activation ends */
    int void_error;      /* the error that makes the step fail whatever its handler returns, or MESH_OK */
    uint32_t held_count; /* a counter that numbers the step's pending messages */
    uint64_t woken_ms;   /* for a MESSAGE_DUE, the Unix time at which the step looked for due work; otherwise 0 */
    struct step_unsent unsent; /* the messages that wait for the step's next save */
    struct savepoint *begun;   /* the savepoint to which a failure rolls back */
    struct undo *undo; /* the data that undoes the step without ending the activation; NULL if that is impossible */
    struct undo *undo_space; /* the memory to which `undo` points */
    mesh_term message;       /* the running handler's message, from which the name of its method is read */
    uint64_t held_since_ns;  /* when the handler first waited with unsent messages; 0 while `held` is not in use */
    /* The timer, in the worker's wheel, for the warning that the handler waits with unsent messages. */
    struct deadline held;
    struct reload_timers *timers; /* the timers that a roll-back must cancel if `undo` is NULL; owned, or NULL */
    struct delivery *delivery;    /* the delivery of the saved message that the step handles, or NULL */
    struct schemas_check *checks; /* the schema checks that must pass before the step is saved */
    /* The cast of mesh_cast_wait during its commit, until the cast becomes a row; otherwise NULL. */
    const mesh_request *waiting_cast;
    bool saves_waiting_cast; /* waiting_cast is saved even if the step has changed nothing */
    mesh_term reason;        /* why the snapshot was refused, or the fatal signal's name; otherwise `data` is NULL */
    uint8_t reason_space[MESSAGE_INLINE];
};

#endif
