/* The history of one seed, and the checks of safety.
 *
 * Each change of a state creates a *version*, which links to the version before it. A state is only the number of its
 * version, and every reply and message names the version that sent it. The store reports each save (saves.h). So a torn
 * step, a lost change or a message that has overtaken its save fails the test at the moment when it happens. */
#ifndef TESTS_PROPERTY_PRODUCT_HISTORY_H
#define TESTS_PROPERTY_PRODUCT_HISTORY_H

#include <mesh.h>

#include "simulated/property/product/run.h"

struct node;

#define CAPABILITY "app"
#define TABLE "rows"
#define TAG "latest"

enum kind { KIND_DURABLE, KIND_SHORT_LIVED, KIND_SNAPSHOTS, KIND_AWAKE, KIND_STATELESS, KINDS };

enum {
    IDS = 4, /* The number of ids of each kind. A process is a number below PROCESSES, and its id is a letter. */
    PROCESSES = KINDS * IDS,
    STARTS_MAX = 32, /* the maximum number of nodes that one seed starts */
    ROWS = 4,
    FETCH_NAMES = 3,
    FLUSH_NAMES = 2,
    SCRIPT_ACTIONS = 3,
    ATTEMPTS = 3, /* the attempts that a post or reminder gets */
    ROLL_BACK_STATUS = 409,
    OPS_MAX = 1 << 13,
    VERSIONS_MAX = 1 << 16,
};

enum action {
    ACT_NOTHING,
    ACT_CALL,
    ACT_CAST,
    ACT_TASK,
    ACT_BLOCK,
    ACT_TIMER,
    ACT_PUBLISH,
    ACT_BROADCAST,
    ACT_CHECKPOINT,
    ACT_FETCH,
    ACT_CANCEL_FETCH,
    ACT_REPEAT_TIMER,
    ACT_POST, /* Only durable processes can perform this action and those below. */
    ACT_REMIND,
    ACT_CRON,
    ACT_WRITE_ROW,
    ACT_READ_ROWS,
    ACT_TAG,
    ACT_FIND,
    ACTIONS
};

enum reply { REPLY_LAST, REPLY_FIRST, REPLY_BY_TIMER, REPLY_BY_THREAD, REPLY_NEVER };
enum ending { END_RETURN, END_STOP, END_FORGET, END_FAIL, END_RETRY, END_KILL_NODE };
enum stamp_place { STAMP_NOWHERE, STAMP_IN_ROW, STAMP_IN_TAG, STAMP_PLACES };

/* The behaviour of a handler. */
struct script {
    enum action actions[SCRIPT_ACTIONS];
    enum reply reply;
    enum ending ending;
    uint32_t times;         /* how many runs end with END_FAIL or END_RETRY */
    uint32_t delay_ms;      /* the delay of a deferred reply, and the duration of a blocking function */
    enum stamp_place stamp; /* where the handler writes a serial number, if at all (stamps.h) */
    bool only_reads;        /* The handler does not change its state. */
    bool is_strict;         /* The handler fails if one of its actions does. */
    /* The handler refuses a client or a typed op. For a typed post or reminder, it refuses instead of failing. */
    bool refuses;
};

enum via { VIA_CALL, VIA_CAST, VIA_KEY, VIA_REQUEST, VIA_JOIN, VIA_PUSH, VIA_TIMER, VIA_POST, VIA_REMINDER };

/* An operation, or *op*: one message to one process, and what the test has observed of it. */
struct op {
    uint32_t number;
    char name[16];
    enum via via;
    int process;
    struct script script;
    uint32_t origin;              /* the version that sent the message, or 0 if the test did */
    uint32_t snapshot_of;         /* the version whose snapshot callback sent this cast, or 0 */
    struct op *cause;             /* the op whose handler sent this one, or NULL */
    const uint32_t *spawner;      /* the state of the process whose task sends this op, or NULL */
    const struct node *task_node; /* the node on which the sending task is still running, or NULL */
    uint32_t depth;               /* the number of handlers in the chain from the test to this op */
    uint32_t least; /* the rank of the latest version that the process had answered when this op was made */
    uint64_t made_ms;
    uint64_t due_ms;      /* when a timer or a reminder is due, by the wall clock */
    uint32_t delay_ms;    /* the delay of a timer */
    uint64_t last_run_ms; /* when the handler's latest run began */

    const char *subject;     /* the caller's identity if the request is part of a crowd (send_crowd), or NULL */
    const struct op *behind; /* the next request of the same crowd */
    uint64_t cut_links;      /* the cut links of the sending node when the crowd was sent, as bits */
    /* The node on which the process ended with this op still queued, and has not restarted since; or NULL. */
    const struct node *left_on;
    int ran_on; /* the node on which the handler last ran */

    uint32_t calls, refusals;    /* how often the op was sent, and how often it got an error that means "no effect" */
    uint32_t answer;             /* the version in the reply */
    uint32_t undone_run;         /* the latest run of the handler that rolled back, or 0 */
    uint32_t roll_backs;         /* how often the handler has rolled back */
    uint64_t temporary_refusals; /* the runs whose temporary refusal has reached a caller, as bits */
    uint32_t refused_run;        /* the run whose refusal a keyed call has received, or 0 */
    uint32_t stamp; /* the stamp that the latest run wrote, or the first run if the op may be a saved cast; or 0 */
    uint32_t runs, failures, kills; /* how often the handler has run, failed, and killed its node */
    uint32_t deaths;                /* the number of nodes that died while the op was saved and unfinished */
    uint32_t saves;                 /* the number of saved steps that have handled the op */
    bool is_typed;                  /* The op is a message for a typed method (journals.h). */
    bool has_effect;                /* The op has had an effect outside its own step. */
    bool is_keyed_request, is_hook; /* These mark the special kinds of VIA_REQUEST. */
    bool has_started;               /* The op has started its process in the same step. */
    bool has_busy_snapshot; /* The snapshot callback has run actions, which may have given the op's step an effect. */
    bool may_be_requeued;   /* The store has refused a save of the process on the node where the op ran. */
    bool is_accepted;       /* The op is a cast whose sender got MESH_OK. */
    /* A cast from a typed durable process to a durable one may be saved with its sender's step. It is sure to be saved
     * if the sender's handler also changes the state. */
    bool may_be_saved, is_saved;
    bool is_given_up, is_cancelled;
};

struct pending_fetch {
    uint32_t number;          /* the fetch's number, or 0 if the name is free */
    uint32_t attempt, events; /* the attempt in the last :fetch_started message, and the number of events since */
    uint32_t send;            /* the number of the request that the last event came from */
};

struct version {
    uint32_t number, parent; /* The parent is 0 if init has made the version. */
    uint32_t depth;          /* the number of its ancestors, including version 0 */
    int process;
    uint64_t made_ms;
    struct op *op;       /* the op whose handler made this version, or NULL */
    struct op *returned; /* the post whose return this version handles, or NULL */
    uint32_t fetched;    /* the fetch whose outcome this version handles, or 0 */
    bool is_first;       /* This is the first version that its handler made. */
    bool is_boundary;    /* A step may end at this version. */
    bool forgets;        /* The handler has ended with a request to forget the process. */
    bool is_undone;      /* mesh_roll_back has undone this version. */
    bool has_failed;     /* The handler has returned an error. */
    bool is_tick;
    /* If a typed init or restore made this version, the processes that its step has called, as bits. */
    uint32_t early_receivers;
    /* The version was made by init or restore, or by a reminder. Both run again if it is not saved. */
    bool is_start, is_reminder;
    uint32_t rank; /* the position among the saved versions of its process, or 0 if it is not saved */

    /* The remaining fields model the process's state. A version inherits them from its parent. */
    uint32_t rows[ROWS], tag;                  /* the version that last wrote each row and the tag, or 0 */
    const struct op *noted;                    /* the latest typed op that has changed the state, or NULL */
    uint32_t said;                             /* the number of broadcasts so far */
    struct pending_fetch fetches[FETCH_NAMES]; /* the pending fetches of a durable process, by name */
    uint64_t cron_ms;                          /* when the cron reminder is next due, or 0 if there is none */
    /* Per flush (schedules.h), the version that last set it, or 0 if it is not pending. */
    uint32_t flushes[FLUSH_NAMES];
    enum ending request; /* the request to stop or forget that was made since the last start, if any */
    bool ticks;          /* The process has a repeating reminder. */
    bool is_confirmed;   /* The process must outlive the client that has started it. */
};

struct process {
    struct op *last_op; /* the op whose handler began last, or NULL */
    uint32_t stored, ranks;
    uint32_t answered;            /* the latest version that a caller has seen, or that planned changes must not lose */
    uint32_t accepted;            /* the latest version that has answered without refusing */
    uint32_t running[STARTS_MAX]; /* per node, the version that the process has there, or 0 */
    uint64_t active_ms;           /* when a callback or action last began, by the wall clock */
    uint64_t ticked_ms;           /* when its repeating reminder was last saved as handled */
    uint32_t deaths;              /* the number of nodes that have died since ticked_ms */
    uint64_t failed_ms;           /* when a callback last failed, other than by a roll-back; or 0 */
    /* An operator's command may have stopped the process, or put it to sleep. */
    bool may_be_signalled, may_be_put_to_sleep;
    bool was_deleted, may_be_deleted, has_dead_tick;
    bool has_subscribed; /* Some activation of the process has subscribed to TOPIC. */
};

extern struct history {
    struct process processes[PROCESSES];
    uint32_t op_count, version_count, reservation_count;
    uint32_t key_ms; /* the lifetime of idempotency keys */
    uint32_t deaths; /* the number of nodes that have died */
    uint32_t stops;  /* the number of nodes whose stop is in progress */
} history;

void history_begin(void);

static inline bool is_durable(int process)
{
    return process / IDS <= KIND_SHORT_LIVED;
}

static inline char letter_of(int process)
{
    return (char)('a' + process);
}

mesh_request request_to(int process);

/* Returns the number of the version in an encoded state or row. */
uint32_t version_in(mesh_bytes encoded);

/* Returns the version with this number. Version 0 is the empty state. */
struct version *version_at(uint32_t number);
struct version *version_add(int process, uint32_t parent);
bool version_descends(uint32_t version, uint32_t ancestor);

/* Loops over all ops, oldest first, in a variable called `op`. */
#define FOR_EACH_OP() for (struct op *op = op_after(NULL); op != NULL; op = op_after(op))
struct op *op_after(struct op *op);

struct op *op_at(uint32_t number);
struct op *op_add(enum via via, int process, struct script script, uint32_t origin);

/* Whether the op comes from a live client, a public request or a hook. */
static inline bool op_is_public(const struct op *op)
{
    return op->via >= VIA_REQUEST && op->via <= VIA_PUSH;
}

/* Whether a post or reminder is saved, and is neither handled nor given up. */
bool op_is_pending(const struct op *op);

/* Whether the op has a key that is so old that a repeat may run as a new call. */
bool op_may_have_expired(const struct op *op);

/* Returns the status with which the handler of op rolls back. op may be NULL. */
int op_roll_back_status(const struct op *op);

/* Returns how often the timer op may be repeated: once for each failure, if a typed start has set it. */
uint32_t op_repeats_after_failures(const struct op *op);

/* Whether a cast is accepted and sent, but not handled. */
bool op_is_open_cast(const struct op *op);

/* ---- Events, each of which is checked ---- */

/* Checks the version with which a callback begins. It is 0 for init. */
void history_on_state(int process, uint32_t version);

/* Records that a handler has ended with this version, without a crash. */
void history_on_return(uint32_t version);

/* Records that the step of a read-only op is discarded, together with the casts that it has sent. */
void history_on_discarded_step(struct op *op);

/* Records that a handler rolls back at this version. op may be NULL. */
void history_on_roll_back(uint32_t version, struct op *op);

/* Checks a reply, saved message or event that this version has sent: a durable version must be saved first. */
void history_on_output(uint32_t version);

/* Like history_on_output, for a cast or a publication. `receiver` is the process that gets the cast, or -1. */
void history_on_message(uint32_t version, int receiver);

/* Records a call by a typed process. Any messages of its init or restore for the callee are sent before that call. */
void history_on_typed_call(uint32_t version, int callee);

/* Checks the version with which a reminder's handler begins. The handler may act on it outside Mesh. */
void history_on_reminder(uint32_t version);

/* Encodes the tag that a version sets: its number as a time in seconds, in a type and unit that vary. */
mesh_bytes history_tag_of(uint32_t version, mesh_buf *key);

/* Records that the calling node restores a state of the process, and so restarts its saved timers. */
void history_on_restore(int process);

/* Records that the process has stopped, or that a drain or a stop has interrupted it. If its shard moves before it
 * restarts on that node, later messages may overtake those in its mailbox. */
void history_on_left_mailbox(int process, const struct node *node);

/* Records that the process starts on a node that holds its shard. */
void history_on_start(int process, const struct node *node);

/* Checks and records that the handler of op begins with this version. */
void history_on_run(struct op *op, int node, uint32_t version);

void history_on_outcome(struct op *op, int error, const mesh_result *result);
void history_on_death(int node);

/* Checks that no refused call has had an effect. */
void history_check_refusals(void);

#endif
