/* One seed of the product test: the traits that it switches on, its random numbers, its trace and its failure. */
#ifndef TESTS_PROPERTY_PRODUCT_RUN_H
#define TESTS_PROPERTY_PRODUCT_RUN_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <mesh/term.h>

/* clang-format off */
#define FEATURES(X) \
    X(DURABLE) X(SHORT_LIVED) X(SNAPSHOTS) X(AWAKE) X(STATELESS) X(MEMORY) X(FILE_STORE) X(DATABASE) \
    X(DEFERRED) X(NESTED_CALLS) X(CASTS) X(TASKS) X(BLOCKING) X(TIMERS) X(KEYS) X(POSTS) X(REMINDERS) X(REPEATS) \
    X(TABLES) X(TAGS) X(TOPICS) X(CLIENTS) X(PUBLIC) X(PASSIVATION) X(CHECKPOINTS) X(FORGETTING) X(RELOADS) X(ADMIN) \
    X(BUSY_STARTS) X(PRESENCE) X(PUBLIC_KEYS) X(UNDO) X(TURNS) X(SCHEMAS) X(BEAM_CLIENTS) \
    X(POST_WINDOWS) X(OVERLOAD) X(FETCHES) X(STREAMS) X(CANCELS) X(HOOKS) X(CRON) \
    X(REPEATING_TIMERS) X(ONLY_PLANS) X(RETURNED_ERRORS) X(BANDWIDTH) X(LARGE_MESSAGES) X(LARGE_STATES) X(COUNTERS) \
    X(MANY_STATES) X(UPGRADES) X(LATENCY) X(ONLY_ROWS) X(ONLY_TAGS) X(SHORT_KEYS) X(BUSY_SNAPSHOTS) \
    X(BUSY_ENDS) X(SLOW_ANSWERS) X(CONFLICTS) X(SIGNATURES) X(ROLL_BACKS) X(STANDALONE) X(CUSTOM_STORE) \
    X(CALLING_STORE) X(TIGHT_PLANS) X(TEAM) X(LINKS) X(NAMES) X(SWEEPS) X(SUPERVISORS) X(EXPORTS) X(TYPED_ACTORS) \
    X(SHOP) X(TEMPORARY_REFUSALS)

/* The limits that a seed may lower. Each has the name of its entry in base/util/log/limits.def. */
#define TINY_LIMITS(X) \
    X(MAILBOX) X(SUSPENDED) X(PROCESSES) X(SHARD) X(THREADS) X(TIMERS) X(QUEUED_BYTES) X(UNSAVED_BYTES) \
    X(UNSAVED_SNAPSHOTS) X(DUE_ITEMS) X(KEY_WAITERS) X(POSTS) X(CLIENTS) X(UNANSWERED_JOINS) X(WAITING_REQUESTS) \
    X(BEAM_JOINS) X(TRANSFERS) X(FETCHES) X(FETCH_BYTES) X(FETCH_WAITERS) X(FETCH_RESPONSES) X(DUE_WINDOW)

/* The faults that a seed may inject. Those before KILL are planned changes. HASTE gives stops too little time, and an
 * OUTAGE then stops all nodes at once. */
#define FAULTS(X) \
    X(STOP) X(DRAIN) X(JOIN) X(RESTART) X(OUTAGE) X(BACKLOG) X(REMOVAL) \
    X(KILL) X(PARTITION) X(CUT) X(SLOW_LINK) X(BURST) X(STORE_STALL) X(STORE_ERROR) X(SLOW_STORE) \
    X(CLOCK) X(SHORTAGE) X(PAUSE) X(BUGS) X(POISON) X(SLOW_PROVIDER) X(BAD_SERVER) X(NO_SERVICE) X(HASTE)

#define RUN_FEATURE(name) USES_##name,
#define RUN_LIMIT(name) TINY_##name,
#define RUN_FAULT(name) FAULT_##name,
enum trait { FEATURES(RUN_FEATURE) TINY_LIMITS(RUN_LIMIT) TINY_CACHES, TINY_BACKLOG, FAULTS(RUN_FAULT) TRAITS };
/* clang-format on */

enum { FIRST_LIMIT = TINY_MAILBOX, FIRST_FAULT = FAULT_STOP };

enum phase {
    PHASE_CALM,   /* load before any fault, so nothing may be late */
    PHASE_FAULTS, /* load and faults */
    PHASE_QUIET,  /* no load and no faults: handlers only finish the existing work */
    PHASE_DRAIN,  /* load without faults */
    PHASE_OVER,   /* the kit ends the remaining nodes, also the killed ones, so nothing is checked */
};

extern struct run {
    uint64_t seed, random;
    uint64_t digest; /* a hash of the trace, which shows whether a seed replays exactly */
    enum phase phase;
    bool has[TRAITS];
    bool occurred[TRAITS];
    uint64_t until_ms[TRAITS]; /* per trait, when its latest occurrence ends */
    uint32_t jobs;             /* the number of unfinished threads of run_spawn */
} run;

/* Starts the test kit, and draws the traits. */
void run_begin(uint64_t seed);

/* Counts the pairs of the traits that have occurred. */
void run_end(void);

/* Whether every feature and fault has occurred in some seed. */
bool run_has_covered_all(void);

/* Prints the counts of all seeds. Returns whether every feature and fault has occurred and, if with_limits is set,
 * every limit too. */
bool run_report(bool with_limits);

uint32_t run_below(uint32_t n);
bool run_one_in(uint32_t n);

/* Returns 1 to max_ms, with every order of magnitude about as likely. */
uint32_t run_duration(uint32_t max_ms);

/* Returns a static binary that a link has to send in fragments. */
mesh_term run_ballast(void);

/* Returns run_ballast() at random if the seed has large messages, and otherwise nil. */
mesh_term run_draw_ballast(void);

/* Records that a feature was used, a limit reached or a fault injected. */
void run_note(enum trait trait);

/* Records a fault that lasts until until_ms. */
void run_note_until(enum trait trait, uint64_t until_ms);

/* Whether a fault has been in effect at any time since since_ms. A check that tolerates a failure because of a fault
 * must use this, and not just run.occurred. */
bool run_was_active(enum trait trait, uint64_t since_ms);
bool run_store_was_down(uint64_t since_ms);

/* Whether the nodes have a file store or a database. */
bool run_has_built_in_store(void);

/* Whether only one node can run at a time. */
bool run_has_single_node(void);

/* Runs fn(arg) as a simulated thread, which may call run_sleep and the blocking functions of Mesh. */
void run_spawn(void (*fn)(void *arg), void *arg);
void run_sleep(uint64_t ms);

/* Prints an event if TRACE is set in the environment. */
__attribute__((format(printf, 1, 2))) void run_trace(const char *format, ...);
bool run_is_traced(void);

/* Reports a violated promise, and aborts. Any abort prints the command that replays the seed. */
__attribute__((format(printf, 1, 2))) _Noreturn void run_fail(const char *format, ...);
#define EXPECT(holds, ...) ((holds) || run.phase == PHASE_OVER ? (void)0 : run_fail(__VA_ARGS__))
#define EXPECT_OK(call) EXPECT((call) == MESH_OK, "%s has failed", #call)

#endif
