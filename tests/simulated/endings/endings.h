/* Every public function at every ending: does a node lose a state or a cast, and does it say so?
 *
 *   functions.def   a call of each exported function, or the reason for none
 *   functions.c     makes these calls
 *   cases.c         names and samples the cases
 *   processes.c     the modules, which write the ledger
 *   nodes.c         the nodes and their stores
 *   play.c          plays one case
 *   oracle.c        compares the ledger with the promises
 *
 * endings_test.c plays cases in the test kit, and tests/stress/endings_test.c on real threads. All of it uses only
 * public headers, so that the product cannot tell the test what is right.
 *
 * A case has one or more *groups* of processes. A group's *subject* calls the function, and returns its result. The
 * function addresses the group's *target*. The ending takes the capability "ends" from the node `home`, while
 * the capability "stays" lives on the healthy peer, or else on `home` too. */
#ifndef TESTS_ENDINGS_H
#define TESTS_ENDINGS_H

#include <mesh.h>
#include <stdatomic.h>

#define COUNT_OF(array) (sizeof(array) / sizeof *(array))

/* ---- The dimensions ---- */

enum dimension { FUNCTION, ENDING, LINK, NODE, PROCESS, STORE, MOMENT, HOLD, WORK, LIMITS, DIMENSIONS };

enum { NO_ENDING, STOP, DRAIN, REMOVAL, JOIN, PASSIVATION };

enum {
    UNLINKED,
    THROUGH_LINK, /* The subject is in the capability "stays", and is linked to its target. */
    WITH_PARTNER  /* An awake process in "stays", the *partner*, is linked to the subject. */
};

enum {
    OUTSIDE, /* The node is not in a cluster. */
    LAST,
    DEAD_PEER, /* The node's only peer is killed just before the ending. */
    PEER,
    STUCK_STOP /* Besides the peer, there is a node whose stop does not finish. */
};

enum { SNAPSHOTS, AWAKE, DURABLE, DURABLE_AWAKE };

enum { IN_MEMORY, BUILT_IN, CALLING /* a store that calls a process on another node */ };

/* Where the subject's handler is when the ending begins. HOLD says how long it waits there. */
enum {
    QUEUED, /* The handler has not begun. */
    INSIDE, /* The handler is inside the function, and the target delays its answer. */
    BEFORE  /* The handler waits in an earlier call, during which its target ends. */
};

enum { BRIEF, LONG /* longer than a stop or drain waits for a handler */ };

enum {
    ONE_CAST,
    BACKLOG, /* Further casts, which also use the function, are queued behind the first. */
    STREAM,  /* Plain casts arrive before the shard has a holder, and throughout the ending. */
    ENDLESS, /* Another process keeps casting to itself. */
    ONE_CALL,
    REMINDER,
    EXPORTED /* The peer also waits in a call of a function that mesh_export has exported. */
};

enum { DEFAULT_LIMITS, SMALL_LIMITS };

struct ending_case {
    size_t is[DIMENSIONS];
};

/* The differences between the test kit and real threads. */
struct world {
    bool is_real;
    size_t groups;
    uint32_t workers, shards;
    uint32_t drain_ms;   /* the nodes' option drain_ms, or 0 for its default */
    uint32_t hold_ms[2]; /* the duration of a handler's wait, indexed by BRIEF or LONG */
    uint32_t tick_ms;    /* the period of awake processes, streams and endless work */
    uint32_t starts;     /* the number of processes that each of a few tasks starts during the ending */
    uint32_t scan_ms;    /* the time for which mesh_passivate is called repeatedly */
    void (*begin)(uint64_t seed);
    void (*end)(void);
    const mesh_store *(*open_store)(void);
    /* Adds a node to the cluster of `others`. NULL entries are skipped. */
    void (*join)(mesh_node *node, mesh_node *const *others, size_t count);
    void (*kill)(mesh_node *node); /* available only in the test kit */
    void (*pass_time)(uint32_t ms);
    void (*block)(void *hold_ms); /* Blocks a thread, for mesh_blocking. The argument points to a uint32_t. */
};

/* ---- functions.c ---- */

enum {
    /* The preconditions of a function. */
    NEEDS_DURABLE = 1 << 0,
    NEEDS_STORE = 1 << 1, /* The function needs a built-in store. */
    NEEDS_CLUSTER = 1 << 2,
    NEEDS_NETWORK = 1 << 3, /* The function needs a cluster of real nodes. */
    NEEDS_KIT = 1 << 4,
    NEEDS_RELOADS = 1 << 5,
    NEEDS_CLIENT = 1 << 6,
    NEEDS_CALL = 1 << 7, /* The function answers the handler's call, and the state does not change. */
    NEEDS_REMINDER = 1 << 8,
    COMMITS = 1 << 9, /* The function commits, which the handler of a saved message may not do. */
    /* The effects of a function. */
    WAITS = 1 << 10, /* The function waits for the target or a thread. Any number of processes may call it at once. */
    CASTS = 1 << 11, /* The function casts to the target's id. */
    CASTS_TO_PID = 1 << 12, /* The function casts to a pid, so delivery is not promised. */
    LINKS = 1 << 13,        /* The function links to the target. */
    CRASHES = 1 << 14,      /* The function crashes its process on purpose. */
    STOPS = 1 << 15
};

/* The arguments of one call of a function. */
struct use {
    mesh_process *self;
    mesh_from from; /* the call to answer; set only for a function with NEEDS_CALL */
    mesh_request target;
    mesh_pid target_pid;
    uint32_t hold_ms; /* the time by which the target, or a thread, delays its answer */
};

struct function {
    const char *name;
    unsigned traits;
    int (*call)(const struct use *use, void *scratch);
};

extern const struct function functions[];
extern const size_t function_count;

int function_use(const struct function *function, const struct use *use);

/* ---- The ledger, which records what the test has observed ---- */

enum role { SUBJECT, TARGET, PARTNER, ROLES };

/* The saved state of a process. */
struct tally {
    int64_t changes; /* the number of calls that have changed the state */
    int64_t handled; /* the number of casts and reminders that took effect */
    int64_t sent;    /* the number of accepted casts to the target */
};

struct record {
    _Atomic int answered, handled, ticks, endings;
    _Atomic bool is_passivated;
};

struct group {
    const struct function *function;
    struct record of[ROLES];
    _Atomic int accepted; /* the number of accepted casts and reminders for the subject */
    _Atomic int begun, running, uses, first_error;
    _Atomic int excused; /* the number of failed casts that do not count as lost */
    _Atomic bool was_interrupted, may_have_lost_cast, has_crashed_marked, has_crashed_unmarked;
};

enum { NODE_HOME, NODE_PEER, NODE_JOINER, NODE_STUCK, NODE_GUEST, NODE_KEEPER, NODES };

/* The case that is being played. Only the test's thread writes the fields that are not atomic, and it does so before
 * any handler can read them. */
extern struct run {
    const struct world *world;
    size_t is[DIMENSIONS];
    bool is_traced;
    mesh_node *nodes[NODES];
    struct group *groups;

    _Atomic bool has_begun, is_over; /* whether the ending has begun, and whether it is over */
    _Atomic bool may_passivate;      /* whether even a process that was active a moment ago may be passivated */
    _Atomic int pending;             /* the number of unfinished tasks and calls */
    _Atomic bool is_stop_stuck;
    _Atomic int starts_accepted, starts_handled; /* the numbers of accepted and of handled casts to new ids */
    _Atomic int failed_calls, rpcs_begun, failed_rpcs;
    _Atomic(const char *) violation; /* the first broken promise that was noticed, or NULL */

    uint64_t result;       /* the number of losses that the stop has reported, or UINT32_MAX after a failed drain */
    uint64_t later_result; /* the number of losses reported by the stop that follows a drain */
} run;

static inline bool has_peer(void)
{
    return run.is[NODE] >= PEER;
}

static inline bool is_durable(void)
{
    return run.is[PROCESS] >= DURABLE;
}

static inline bool node_leaves(void)
{
    return run.is[ENDING] == STOP || run.is[ENDING] == DRAIN;
}

static inline bool capability_leaves(void)
{
    return run.is[ENDING] != NO_ENDING && run.is[ENDING] != PASSIVATION;
}

/* Returns whether some node serves the capability "ends" throughout the ending. */
static inline bool has_taker(void)
{
    return has_peer() || run.is[ENDING] == JOIN;
}

/* ---- cases.c ---- */

enum { CASE_NAME_SIZE = 160 };

/* Returns the name of a dimension's value, or NULL after its last value. */
const char *case_value_name(enum dimension dimension, size_t value);
void case_name(const struct ending_case *c, char name[CASE_NAME_SIZE]);

/* Returns whether this world can run the case. */
bool case_is_possible(const struct world *world, const struct ending_case *c);

/* Visits the possible cases that match a pattern, in an order that spreads over all dimensions, until `visit` returns
 * false. The pattern has a shell pattern for each dimension, separated by slashes; missing ones match everything.
 * function: the only one to visit, or SIZE_MAX for all. */
void case_each(const struct world *world, const char *pattern, size_t function, uint64_t seed,
               bool (*visit)(const struct ending_case *c, void *context), void *context);

/* ---- processes.c ---- */

enum { ID_SIZE = 24, HOUR_MS = 3600000, PATIENCE_MS = 600000 /* the timeout of every call */ };

void processes_register(mesh_node *node);
const mesh_module *processes_helper_module(void);

/* Returns the address of a group's process. The address points to the buffer `id`, which this function fills. */
mesh_request process_address(size_t group, enum role role, char id[ID_SIZE]);

/* Suspends a handler or task for `ms` milliseconds, by a call whose reply is delayed. */
int process_wait(mesh_node *node, size_t group, uint32_t ms);

/* ---- nodes.c ---- */

enum { SMALL_MAILBOX = 8 };

/* Ends the program unless a step of the set-up has succeeded. */
#define MUST(call) must_succeed((call), #call)
void must_succeed(int rc, const char *call);

void nodes_open_store(void);
mesh_node *nodes_add(size_t index);
void nodes_serve(mesh_node *node, const char *capability);
void nodes_add_stuck_stop(void);
void nodes_stop_all(void);

/* Returns the total of the losses that mesh_discard_read reports on the running nodes with an index of `first` or
 * more. */
uint64_t nodes_count_losses(size_t first);

/* ---- play.c ---- */

/* Plays a case. If a promise is broken, prints the violation and the command that replays the case, and returns
 * false. */
bool play(const struct world *world, const struct ending_case *c, uint64_t seed, const char *program);

/* ---- oracle.c ---- */

enum phase { BEFORE_ENDING, DURING_ENDING, TOO_LATE /* the process was interrupted, or its shard has left */ };

/* Returns the phase of a handler that begins now. is_original says that its process was running before the ending. */
enum phase oracle_phase(const struct group *group, bool is_original);

/* Notes that a subject's handler returns an error. */
void oracle_note_failure(struct group *group, int error, bool is_original, bool is_cast, enum phase began);

/* Each of these checks returns a description of a promise that is not fulfilled at present, or NULL. */
const char *oracle_check_idle(void);
const char *oracle_check_release(void);
const char *oracle_check_ticks(void);
const char *oracle_check_losses(void);

#endif
