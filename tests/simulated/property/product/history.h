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
    IDS = 4, /* of each kind. A process is a number below PROCESSES, and its id is a letter */
    PROCESSES = KINDS * IDS,
    STARTS_MAX = 32, /* of nodes */
    ROWS = 4,
    FETCH_NAMES = 3,
    FLUSH_NAMES = 2,
    SCRIPT_ACTIONS = 3,
    ATTEMPTS = 3, /* of a post or reminder */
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
    ACT_POST, /* from here on, only durable processes */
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
    uint32_t times;         /* that END_FAIL or END_RETRY applies */
    uint32_t delay_ms;      /* of its deferred reply and its blocking function */
    enum stamp_place stamp; /* stamps.h */
    bool only_reads;        /* its state */
    bool is_strict;         /* it fails if an action does */
    bool refuses;           /* a client, or a typed op. A typed post or reminder does so instead of failing */
};

enum via { VIA_CALL, VIA_CAST, VIA_KEY, VIA_REQUEST, VIA_JOIN, VIA_PUSH, VIA_TIMER, VIA_POST, VIA_REMINDER };

/* One message to one process. */
struct op {
    uint32_t number;
    char name[16];
    enum via via;
    int process;
    struct script script;
    uint32_t origin;              /* the version that has sent it; 0: the test */
    uint32_t snapshot_of;         /* the version whose snapshot has cast it, or 0 */
    struct op *cause;             /* whose handler has sent it, or NULL */
    const uint32_t *spawner;      /* the state of the process whose task sends it, or NULL */
    const struct node *task_node; /* on which that task has yet to return, or NULL */
    uint32_t depth;               /* handlers between the test and this one */
    uint32_t least;               /* the rank of the latest version that its process had answered before */
    uint64_t made_ms;
    uint64_t due_ms;      /* of a timer or a reminder, by the wall clock */
    uint32_t delay_ms;    /* of a timer */
    uint64_t last_run_ms; /* when its latest run began */

    const char *subject;        /* of a request in a crowd, or NULL */
    const struct op *behind;    /* the next request of that crowd */
    uint64_t cut_links;         /* those of its node when that crowd was sent */
    const struct node *left_on; /* on which its process has ended with it queued, and has not restarted; or NULL */
    int ran_on;                 /* the node of its latest run */

    uint32_t calls, refusals;       /* a refusal is an error that means "no effect" */
    uint32_t answer;                /* a version */
    uint32_t undone_run;            /* the latest one that has rolled back, or 0 */
    uint32_t roll_backs;            /* of its handler */
    uint64_t temporary_refusals;    /* the runs whose temporary refusal a caller has got, as bits */
    uint32_t refused_run;           /* the one whose refusal a keyed call has got, or 0 */
    uint32_t stamp;                 /* of its latest run, or of the first if it may be a saved cast; or 0 */
    uint32_t runs, failures, kills; /* of its handler */
    uint32_t deaths;                /* of nodes, while it was saved and unfinished */
    uint32_t saves;                 /* of steps that have handled it */
    bool is_typed;                  /* journals.h */
    bool has_effect;                /* outside its own step */
    bool is_keyed_request, is_hook; /* kinds of VIA_REQUEST */
    bool has_started;               /* its process, in the same step */
    bool has_busy_snapshot;         /* which may have given its step an effect */
    bool may_be_requeued;           /* the store has refused a save of its process since it ran there */
    bool is_accepted;               /* a cast */
    bool may_be_saved, is_saved; /* a cast between durable processes, from a typed one; with a change of its handler */
    bool is_given_up, is_cancelled;
};

struct pending_fetch {
    uint32_t number;          /* 0: the name is free */
    uint32_t attempt, events; /* of its last start message, and since then */
    uint32_t send;            /* that its last event came from */
};

struct version {
    uint32_t number, parent; /* parent 0: made by init */
    uint32_t depth;          /* its ancestors, with version 0 */
    int process;
    uint64_t made_ms;
    struct op *op;       /* whose handler has made it, or NULL */
    struct op *returned; /* the post whose return it handles, or NULL */
    uint32_t fetched;    /* the fetch whose outcome it handles, or 0 */
    bool is_first;       /* of its handler */
    bool is_boundary;    /* a step may end here */
    bool forgets;        /* its handler has ended with that request */
    bool is_undone;      /* by mesh_roll_back */
    bool has_failed;     /* its handler has returned an error */
    bool is_tick;
    uint32_t early_receivers;   /* if a typed start has made it: the processes that its step has called, as bits */
    bool is_start, is_reminder; /* made by one of those, which runs again if it is not saved */
    uint32_t rank;              /* its place among the saved versions of its process; 0: not saved */

    /* The model of the state, which a version inherits. */
    uint32_t rows[ROWS], tag;                  /* the versions that have written them; 0: none */
    const struct op *noted;                    /* the latest typed op that has changed it, or NULL */
    uint32_t said;                             /* broadcasts */
    struct pending_fetch fetches[FETCH_NAMES]; /* of a durable process */
    uint64_t cron_ms;                          /* the next time of its cron reminder; 0: it has none */
    uint32_t flushes[FLUSH_NAMES];             /* the versions that have last set those reminders; 0: not pending */
    enum ending request;                       /* to stop or forget, since the last start */
    bool ticks;                                /* it has a repeating reminder */
    bool is_confirmed;                         /* it must outlive the client that has started it */
};

struct process {
    struct op *last_op; /* that it has begun, or NULL */
    uint32_t stored, ranks;
    uint32_t answered;            /* the latest version that a caller has seen, or that a plan must keep */
    uint32_t accepted;            /* the latest one that has answered without refusing */
    uint32_t running[STARTS_MAX]; /* its version on each node, or 0 */
    uint64_t active_ms;           /* when a callback or action last began, by the wall clock */
    uint64_t ticked_ms;           /* when its repeating reminder was last saved as handled */
    uint32_t deaths;              /* of nodes since then */
    uint64_t failed_ms;           /* when a callback last failed, other than by a roll-back; or 0 */
    bool may_be_signalled, may_be_put_to_sleep; /* by an operator */
    bool was_deleted, may_be_deleted, has_dead_tick;
    bool has_subscribed; /* to the topic, in any activation */
};

extern struct history {
    struct process processes[PROCESSES];
    uint32_t op_count, version_count, reservation_count;
    uint32_t key_ms; /* the lifetime of idempotency keys */
    uint32_t deaths; /* of nodes */
    uint32_t stops;  /* in progress */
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

/* Returns the version in a state or a row. */
uint32_t version_in(mesh_bytes encoded);

/* Version 0 is empty. */
struct version *version_at(uint32_t number);
struct version *version_add(int process, uint32_t parent);
bool version_descends(uint32_t version, uint32_t ancestor);

/* Loops over all ops, oldest first, in a variable called `op`. */
#define FOR_EACH_OP() for (struct op *op = op_after(NULL); op != NULL; op = op_after(op))
struct op *op_after(struct op *op);

struct op *op_at(uint32_t number);
struct op *op_add(enum via via, int process, struct script script, uint32_t origin);

/* Whether a live client, a public request or a hook has sent it. */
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

/* A callback begins with this version; 0 for init. */
void history_on_state(int process, uint32_t version);

/* A handler has ended with this version, without a crash. */
void history_on_return(uint32_t version);

/* The step of an op that only reads is discarded, with the casts that it has sent. */
void history_on_discarded_step(struct op *op);

/* A handler rolls back at this version. op may be NULL. */
void history_on_roll_back(uint32_t version, struct op *op);

/* A reply, saved message or event of this version has arrived. */
void history_on_output(uint32_t version);

/* A cast or a publication of this version has arrived. receiver: the process of a cast, or -1. */
void history_on_message(uint32_t version, int receiver);

/* A typed process calls at this version, which first sends what its start has for the callee. */
void history_on_typed_call(uint32_t version, int callee);

/* The handler of a reminder begins with this version, and may act on it outside Mesh. */
void history_on_reminder(uint32_t version);

/* Encodes the tag that a version sets: as many seconds, in a type and unit that vary. */
mesh_bytes history_tag_of(uint32_t version, mesh_buf *key);

/* The calling node restores a state of the process, and then renews its saved timers. */
void history_on_restore(int process);

/* The process has stopped, or a drain or a stop has interrupted it. If its shard moves before it restarts there, later
 * messages may overtake those in its mailbox. */
void history_on_left_mailbox(int process, const struct node *node);

/* The process starts on a node that holds its shard. */
void history_on_start(int process, const struct node *node);

/* The handler of op begins with this version. */
void history_on_run(struct op *op, int node, uint32_t version);

void history_on_outcome(struct op *op, int error, const mesh_result *result);
void history_on_death(int node);

/* Checks that no refused call has had an effect. */
void history_check_refusals(void);

#endif
