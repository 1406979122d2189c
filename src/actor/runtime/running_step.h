/* The record of the durable step that a coroutine runs. actor/durable/step.h has its rules and its functions. The
 * runtime notes in it that user code has run, and reports failures through state_ops.fail. */
#ifndef ACTOR_RUNTIME_RUNNING_STEP_H
#define ACTOR_RUNTIME_RUNNING_STEP_H

#include <stdbool.h>
#include <stdint.h>

#include "actor/runtime/message/message.h"

enum step_phase { STEP_OPEN, STEP_LOADING, STEP_UNDOING, STEP_CLOSED };

/* Why a step ends without its save. */
enum step_cause {
    STEP_CRASH,            /* its handler has returned an error */
    STEP_FAILED_START,     /* the load, init or restore has failed, or the process may not start */
    STEP_FAILED_ATTEMPT,   /* any failure while it delivers saved work */
    STEP_REFUSED_SNAPSHOT, /* the state is too large, or a read-only handler has changed it */
    STEP_STALE,            /* the store has refused the save of an earlier step */
    STEP_VOID,             /* a load of a table or a schema has failed, or was outdated */
    STEP_BAD_VALUE,        /* it has failed because of a client's value */
    STEP_FAILED_END,       /* the last snapshot of an ending process has failed */
    STEP_FATAL_SIGNAL,     /* its coroutine never continues, and a plain thread cleans up */
};

/* A summary of a step's changes up to some point, used only to compare it with a later one. */
struct step_digest {
    uint64_t state_hash; /* 0: unknown */
    const void *rows;    /* the end of the changed rows, or NULL */
    size_t table_bytes;
    bool is_saved; /* the step has changed nothing */
};

/* A running step. It is on its coroutine's stack, and only the owner of the process may access it. */
struct step {
    struct coroutine *coroutine;
    struct gate *gate;
    uint8_t phase, resumes;       /* enum step_phase: the current one, and the one that follows STEP_LOADING */
    bool ran_user_code;           /* user code has run, so the state may have changed. Only callback.h sets it */
    bool may_split;               /* a suspension may save a part of it. Constant */
    bool is_of_client;            /* its message is a client's. Constant */
    bool is_of_cast;              /* its message is a cast. Constant */
    bool is_polled;               /* its MESSAGE_DUE is from the scheduler, not from the process */
    bool handles_call;            /* it handles a call, whose reply may reveal what it has read */
    bool checks_write;            /* a write to a table is being checked, and must not suspend */
    bool is_split;                /* a suspension has saved changes */
    bool is_undone;               /* in place. If its save fails too, the activation ends */
    int void_error;               /* why it is void, or MESH_OK */
    uint64_t woken_ms;            /* when its MESSAGE_DUE has looked for work, in Unix time; otherwise 0 */
    struct savepoint *begun;      /* the savepoint to which a failure rolls back */
    struct undo *undo;            /* NULL: it cannot be undone in place */
    struct reload_timers *timers; /* timers that it has set without an undo, for a roll-back; owned, or NULL */
    struct delivery *delivery;    /* the delivery of its saved message, or NULL */
    struct schemas_check *checks; /* the schema checks that must pass before it is saved */
    mesh_term reason;             /* why its snapshot was refused, or the fatal signal; otherwise data is NULL */
    uint8_t reason_space[MESSAGE_INLINE];
};

#endif
