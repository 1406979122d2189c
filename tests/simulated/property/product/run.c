/* The traits, the trace and the statistics of the product test: see run.h. */
#include "simulated/property/product/run.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

#include <mesh_test.h>

#include "base/util/alloc.h"
#include "base/util/durations.h"
#include "base/util/load.h"
#include "base/util/minmax.h"
#include "base/util/threads/simulation.h"
#include "base/util/threads/wait.h"
#include "net/distribution/codec/frame.h"
#include "support/kit/fibers.h"
#include "support/random.h"

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/common_interface_defs.h>
#endif

struct run run;

#define FEATURE_NAME(name) "USES_" #name,
#define LIMIT_NAME(name) "TINY_" #name,
#define FAULT_NAME(name) "FAULT_" #name,
static const char *const names[TRAITS] = {FEATURES(FEATURE_NAME) TINY_LIMITS(LIMIT_NAME) "TINY_CACHES", "TINY_BACKLOG",
                                          FAULTS(FAULT_NAME)};

static uint32_t pairs[TRAITS][TRAITS]; /* per pair of traits, the number of seeds in which both occurred */
static char replay[512];
static bool is_traced;

/* ---- Random choices ---- */

uint32_t run_below(uint32_t n)
{
    return (uint32_t)random_below(&run.random, n);
}

bool run_one_in(uint32_t n)
{
    return run_below(n) == 0;
}

uint32_t run_duration(uint32_t max_ms)
{
    for (uint32_t steps = run_below(4); steps > 0 && max_ms >= 6; steps--)
        max_ms /= 6;
    return 1 + run_below(max_ms);
}

mesh_term run_ballast(void)
{
    enum { BINARY_EXT = 109, HEADER_BYTES = 5 };
    static uint8_t encoded[HEADER_BYTES + FRAME_PIECE_BYTES];
    encoded[0] = BINARY_EXT;
    store_be32(encoded + 1, FRAME_PIECE_BYTES);
    return (mesh_term){encoded, sizeof encoded, NULL};
}

mesh_term run_draw_ballast(void)
{
    if (!run.has[USES_LARGE_MESSAGES] || !run_one_in(8))
        return mesh_constant("nil");
    run_note(USES_LARGE_MESSAGES);
    return run_ballast();
}

/* Enables each trait of a range with this probability. That varies by seed too: a seed with few traits uses each of
 * them often, and has no kills that would hide a stuck node. */
static void draw_subset(int first, int end, uint32_t percent)
{
    for (int trait = first; trait < end; trait++)
        run.has[trait] = run_below(100) < percent;
}

/* Restricts the traits to those that plan.h allows. Few seeds get many states, which take long to move and to
 * simulate. */
static void draw_plan(void)
{
    static const enum trait small[] = {TINY_MAILBOX,          TINY_SUSPENDED,  TINY_THREADS,
                                       TINY_WAITING_REQUESTS, TINY_DUE_WINDOW, TINY_CACHES};
    bool *has = run.has;
    draw_subset(FIRST_LIMIT, TRAITS, 0);
    draw_subset(FIRST_FAULT, FAULT_KILL, 60);
    has[FAULT_HASTE] = run_one_in(4);
    has[USES_OVERLOAD] = has[USES_UNDO] = false;
    has[USES_ROLL_BACKS] &= run_one_in(2); /* Roll-backs rule out deferred replies. */
    has[USES_RETURNED_ERRORS] = !has[FAULT_HASTE];
    has[USES_MANY_STATES] = run_one_in(12);
    has[USES_BANDWIDTH] |= has[USES_MANY_STATES];
    /* A passivated state is in the store, and so would not move. */
    has[USES_PASSIVATION] &= !has[USES_MANY_STATES] || run_one_in(4);
    has[USES_COUNTERS] = true;
    has[USES_TEAM] |= run_one_in(2);
    has[USES_TIGHT_PLANS] = !has[USES_MANY_STATES] && run_one_in(3);
    for (size_t i = 0; i < sizeof small / sizeof *small; i++)
        has[small[i]] = has[USES_TIGHT_PLANS] && run_one_in(2);
}

static void draw_store(void)
{
    bool *has = run.has;
    const uint32_t store = run_below(20);
    has[USES_MEMORY] = store < 3;
    has[USES_CUSTOM_STORE] = store >= 3 && store < 6;
    has[USES_FILE_STORE] = store >= 6 && store < 8;
    has[USES_DATABASE] = store >= 8;
    has[USES_CALLING_STORE] = has[USES_CUSTOM_STORE] && run_one_in(2);
    has[USES_DURABLE] = run_has_built_in_store() && !run_one_in(8);
    has[USES_STANDALONE] = run_one_in(has[USES_DATABASE] ? 16 : 4);
    if (!has[USES_STANDALONE])
        return;
    has[USES_BEAM_CLIENTS] = has[USES_EXPORTS] = has[USES_BANDWIDTH] = has[USES_MANY_STATES] = false;
    has[FAULT_PARTITION] = false;
    has[FAULT_OUTAGE] = true;
}

/* Disables the team's traits where they conflict with others. Supervised processes and ticking members are never
 * passivated, and so need room. A poison message could kill a node while it removes a capability. */
static void draw_team(void)
{
    bool *has = run.has;
    const bool has_room = !has[TINY_PROCESSES] && !has[TINY_SHARD] && !has[TINY_TIMERS];
    has[USES_TEAM] &= has_room;
    has[USES_SUPERVISORS] &= has_room && !has[FAULT_SHORTAGE];   /* a child without a stack uses up its restarts */
    has[USES_LINKS] &= has[USES_TEAM] && !has[USES_MANY_STATES]; /* a slow link could miss its process */
    has[USES_SWEEPS] &= has[USES_TEAM] && !has[FAULT_POISON];
    has[FAULT_REMOVAL] &= has[USES_TEAM] && !has[FAULT_POISON];
}

static void draw_traits(void)
{
    bool *has = run.has;
    draw_subset(0, USES_TYPED_ACTORS, 30 + run_below(60));
    /* This is not drawn, so that the seeds which have found bugs stay the same. */
    has[USES_TYPED_ACTORS] = run.seed % 4 >= 2;
    draw_subset(FIRST_LIMIT, FIRST_FAULT, run_below(40));
    draw_subset(FIRST_FAULT, TRAITS, 10 + run_below(50));
    has[USES_ONLY_PLANS] = run_one_in(3);
    has[USES_MANY_STATES] = has[USES_TIGHT_PLANS] = has[FAULT_HASTE] = false;
    has[USES_TEAM] &= run_one_in(2);
    has[USES_COUNTERS] &= run_one_in(2);
    has[USES_LATENCY] &= has[USES_ONLY_PLANS]; /* The other seeds have FAULT_SLOW_LINK instead. */
    /* A bandwidth limit multiplies the steps of the clock. */
    has[USES_BANDWIDTH] &= has[USES_ONLY_PLANS] || run_one_in(3);
    has[USES_RETURNED_ERRORS] &= run_one_in(2);
    has[TINY_FETCH_BYTES] |= run_one_in(4); /* Little else postpones a fetch in the calm phase. */
    has[FAULT_POISON] |= run_one_in(3);     /* This is drawn more often, since it needs several other traits. */
    if (has[USES_ONLY_PLANS])
        draw_plan();
    /* Ticking counters are never passivated, and so need room. */
    has[USES_COUNTERS] &= !has[TINY_PROCESSES] && !has[TINY_SHARD] && !has[TINY_TIMERS];
    has[USES_LARGE_MESSAGES] &= !has[TINY_QUEUED_BYTES];
    draw_store();
    has[USES_POSTS] |= has[TINY_POSTS]; /* the limit is on the reserved posts of short-lived processes */
    has[USES_POSTS] |= has[USES_POST_WINDOWS];
    has[USES_SHORT_LIVED] |= has[TINY_POSTS];
    has[USES_SHORT_LIVED] &= has[USES_DURABLE];
    has[USES_FETCHES] |= has[USES_STREAMS] || has[USES_CANCELS];
    has[TINY_TRANSFERS] |= has[TINY_FETCH_WAITERS]; /* so that fetches wait */
    has[USES_SHORT_KEYS] &= !has[FAULT_CLOCK];
    has[USES_SNAPSHOTS] |= !has[USES_DURABLE];
    has[USES_PASSIVATION] |= has[TINY_SHARD];                        /* nothing else makes room in a shard */
    has[FAULT_BURST] = has[USES_BANDWIDTH] && !has[USES_ONLY_PLANS]; /* Planned changes allow no refused message. */
    has[FAULT_BACKLOG] &= run_has_built_in_store() && !has[USES_TIGHT_PLANS];
    has[FAULT_POISON] &= has[USES_DATABASE]; /* the fake file store does not record that it was left open */
    draw_team();
    has[USES_SHOP] = has[USES_TYPED_ACTORS] && !has[TINY_PROCESSES] && !has[TINY_SHARD];
    has[USES_TEMPORARY_REFUSALS] = has[USES_ROLL_BACKS] && (has[USES_KEYS] || has[USES_PUBLIC_KEYS]);
}

/* ---- Simulated threads ---- */

struct job {
    void (*fn)(void *arg);
    void *arg;
};

static void run_job(void *arg)
{
    struct job *job = arg;
    job->fn(job->arg);
    run.jobs--;
    free(job);
}

void run_spawn(void (*fn)(void *arg), void *arg)
{
    struct simulation *s = simulation_here();
    run.jobs++;
    s->run(s, run_job, must_copy(&(struct job){fn, arg}, sizeof(struct job)));
}

void run_sleep(uint64_t ms)
{
    const struct simulation *s = simulation_here();
    const uint64_t until_ns = s->now_ns + ms * NS_PER_MS;
    do /* The end of the test cuts a sleep short, but a loop of retries must still reach its deadline. */
        wait_ns(min_u64(until_ns - s->now_ns, 1000 * NS_PER_MS));
    while (s->now_ns < until_ns && run.phase != PHASE_OVER);
}

/* ---- Traces and failures ---- */

bool run_is_traced(void)
{
    return is_traced;
}

static void print_event(const char *prefix, const char *format, va_list args) __attribute__((format(printf, 2, 0)));

static void print_event(const char *prefix, const char *format, va_list args)
{
    printf("%7" PRIu64 " %s", simulation_here() != NULL ? mesh_test_now_ms() : 0, prefix);
    vprintf(format, args);
    printf("\n");
    fflush(stdout);
}

void run_trace(const char *format, ...)
{
    if (run.phase == PHASE_OVER)
        return;
    run.digest = (run.digest ^ run.random ^ mesh_test_now_ms()) * UINT64_C(0x100000001b3);
    va_list args;
    va_start(args, format);
    if (is_traced)
        print_event("", format, args);
    va_end(args);
}

_Noreturn void run_fail(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    print_event("FAILED: ", format, args);
    va_end(args);
    abort();
}

static void print_replay(void)
{
    (void)!write(STDERR_FILENO, replay, strlen(replay));
}

static void on_fatal_signal(int number)
{
    print_replay();
    raise(number);
}

static void on_cpu_deadline(int number)
{
    static const char text[] = "FAILED: the seed spins\n";
    (void)number;
    (void)!write(STDERR_FILENO, text, sizeof text - 1);
    abort();
}

/* Limits the CPU time of a seed, which normally takes under a second. A loop that never waits stops the simulated
 * clock, so no other deadline would end it. */
static void set_cpu_deadline(void)
{
    sigaction(SIGPROF, &(struct sigaction){.sa_handler = on_cpu_deadline}, NULL);
    setitimer(ITIMER_PROF, &(struct itimerval){.it_value.tv_sec = 120}, NULL);
}

static void prepare_replay(void)
{
    const struct sigaction once = {.sa_handler = on_fatal_signal, .sa_flags = (int)SA_RESETHAND};
    snprintf(replay, sizeof replay, "To replay: SEED=%" PRIu64 " TRACE=1 %s\n", run.seed, program_invocation_name);
    sigaction(SIGABRT, &once, NULL);
#ifdef __SANITIZE_ADDRESS__
    __sanitizer_set_death_callback(print_replay);
#else
    sigaction(SIGSEGV, &once, NULL);
#endif
}

/* ---- Seeds ---- */

void run_begin(uint64_t seed)
{
    run = (struct run){.seed = seed, .random = seed, .phase = PHASE_FAULTS};
    /* Gives the test another sequence than the kit, which uses the seed itself. */
    run.random = random_next(&run.random);
    is_traced = getenv("TRACE") != NULL;
    prepare_replay();
    set_cpu_deadline();
    mesh_test_begin(seed);
    fibers_model_threads();
    draw_traits();
    for (int trait = 0; trait < TRAITS; trait++)
        if (run.has[trait])
            run_trace("with %s", names[trait]);
}

void run_note(enum trait trait)
{
    run_note_until(trait, mesh_test_now_ms());
}

void run_note_until(enum trait trait, uint64_t until_ms)
{
    run.occurred[trait] = true;
    run.until_ms[trait] = max_u64(run.until_ms[trait], until_ms);
}

bool run_was_active(enum trait trait, uint64_t since_ms)
{
    return run.occurred[trait] && run.until_ms[trait] >= since_ms;
}

bool run_store_was_down(uint64_t since_ms)
{
    return run_was_active(FAULT_STORE_STALL, since_ms) || run_was_active(FAULT_STORE_ERROR, since_ms);
}

bool run_has_built_in_store(void)
{
    return run.has[USES_FILE_STORE] || run.has[USES_DATABASE];
}

bool run_has_single_node(void)
{
    return run.has[USES_FILE_STORE] || run.has[USES_STANDALONE];
}

void run_end(void)
{
    for (int a = 0; a < TRAITS; a++)
        for (int b = 0; b < TRAITS; b++)
            pairs[a][b] += run.occurred[a] && run.occurred[b];
    replay[0] = '\0';
}

static bool is_missing(int trait, bool with_limits)
{
    return pairs[trait][trait] == 0 && (with_limits || trait < FIRST_LIMIT || trait >= FIRST_FAULT);
}

bool run_has_covered_all(void)
{
    for (int trait = 0; trait < TRAITS; trait++)
        if (is_missing(trait, false))
            return false;
    return true;
}

bool run_report(bool with_limits)
{
    int count = 0;
    bool is_complete = true;
    for (int a = 0; a < TRAITS; a++) {
        if (is_missing(a, with_limits)) {
            printf("%s never occurred\n", names[a]);
            is_complete = false;
        }
        for (int b = a + 1; b < TRAITS; b++) {
            count += pairs[a][b] > 0;
            if (getenv("PAIRS") != NULL)
                printf("%6" PRIu32 " %s %s\n", pairs[a][b], names[a], names[b]);
        }
    }
    printf("%d of %d pairs of features, limits and faults occurred\n", count, TRAITS * (TRAITS - 1) / 2);
    return is_complete;
}
