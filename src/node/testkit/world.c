/* The test kit's scheduler: picks the next event among a test's nodes, jobs and links, and advances the simulated
 * clock. It implements the functions of mesh_test.h that begin, run and end a test. */
#include "node/testkit/world.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include <mesh_test.h>

#include "actor/durable/delivery/due.h"
#include "actor/inspect/reports.h"
#include "actor/runtime/crash/crash.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/state/stored/store_adapter.h"
#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "base/util/list.h"
#include "base/util/minmax.h"
#include "base/util/threads/simulation.h"
#include "node/assembly/node.h"
#include "node/testkit/servers.h"
#include "node/testkit/strict.h"
#include "node/testkit/wires.h"
#include "store/store.h"

/* The clock starts at one hour, so that subtracting a timeout from the current time cannot underflow. */
#define BEGIN_NS UINT64_C(3600000000000)
/* A wait without a timeout counts as hung if no event is due within this time after the last step. */
#define WORLD_HANG_NS UINT64_C(3600000000000)

enum { STEPS_MAX = 10000000 /* the most steps without the clock advancing */, WORLD_LAST_STEPS = 10000 };

/* A simulated node, which has exactly one worker. */
struct world_member {
    struct world_member *next; /* the node started before this one */
    struct runtime *runtime;
    int64_t skew_ms; /* offset of the node's wall clock */
    uint16_t number; /* the node's number; nodes are numbered from 1 in the order of their starts */
    bool frozen;
};

/* A store that lasts until the end of the test. */
struct world_store {
    struct world_store *next;
    mesh_store given;
    bool is_own; /* the store is from mesh_test_store; otherwise it is kept for a killed node */
};

struct world_queued_job {
    struct list link;
    struct world_job job;
};

struct world {
    struct simulation simulation; /* must be the first member */
    uint64_t seed;
    struct world_member *members;
    uint32_t member_count;
    uint16_t started;                     /* the number of nodes started, including those that have stopped */
    uint64_t killed[UINT16_MAX / 64 + 1]; /* the killed nodes, as a bit set by node number */
    struct world_store *stores;
    struct world_cleanup *cleanups;
    struct list jobs;                    /* the jobs that have not started */
    const struct world_threads *threads; /* may be NULL */
    struct wires *wires;
    struct servers *servers;
    uint32_t source; /* next event source to try: 0 jobs, 1 links and servers, then the nodes */
    uint64_t steps, stepped_ns;
    uint64_t user_code_ns; /* when the program's own code last ran */
    mesh_buf text;
    bool failing;
};

/* ---- Reporting misuse ---- */

/* Prints a node's suspended handlers and the operations that they wait for. */
static void world_print_waits(struct runtime *rt)
{
    mesh_waits *waits = NULL;
    if (waiting_list(rt, &waits) != MESH_OK)
        return;
    for (size_t i = 0; i < waits->count; i++) {
        const mesh_wait *w = &waits->wait[i];
        const mesh_bytes id = w->id, on = w->on_id;
        fprintf(stderr, "  on %s: %s %.*s waits in %s %s %.*s\n", rt->name, w->module != NULL ? w->module : "a task",
                (int)id.len, (const char *)id.data, w->on, w->on_module != NULL ? w->on_module : "", (int)on.len,
                (const char *)on.data);
    }
    free(waits);
}

/* A strict test reports fatal signals, but not the abort that follows its own report. */
static void world_end_strictness(void)
{
    struct simulation *s = simulation_here();
    if (s != NULL && s->is_strict) {
        s->is_strict = false;
        crash_uninstall();
    }
}

static void world_report(const struct world *world, const char *function, const char *message)
{
    world_end_strictness();
    fprintf(stderr, "%s: %s\n", function, message);
    if (world != NULL)
        fprintf(stderr, "  %llu ms after mesh_test_begin(%llu)\n", (unsigned long long)mesh_test_now_ms(),
                (unsigned long long)world->seed);
}

_Noreturn void world_fail(const struct world *world, const char *function, const char *message)
{
    world_report(world, function, message);
    abort();
}

/* Like world_fail, and also lists the suspended handlers, which usually explain a hang. */
static _Noreturn void world_fail_with_waits(struct world *world, const char *message)
{
    if (world->failing) /* listing the handlers takes steps, which can fail again */
        abort();
    world->failing = true;
    world->steps = 0;
    world_report(world, "mesh_test", message);
    for (struct world_member *m = world->members; m != NULL; m = m->next)
        if (!m->frozen)
            world_print_waits(m->runtime);
    abort();
}

struct world *world_require(const char *function)
{
    struct world *world = (struct world *)simulation_here();
    if (world == NULL)
        world_fail(NULL, function, "this thread has not called mesh_test_begin");
    return world;
}

struct world *world_here(const char *function)
{
    struct world *world = world_require(function);
    if (thread_slot_current() != NULL)
        world_fail(world, function, "called in a handler; only the test itself may call it");
    return world;
}

/* ---- Scheduling ---- */

static struct world_member *world_member_at(const struct world *world, uint32_t index)
{
    struct world_member *m = world->members;
    while (index-- > 0)
        m = m->next;
    return m;
}

const struct runtime *world_runtime_at(const struct world *world, uint32_t index)
{
    return index < world->member_count ? world_member_at(world, index)->runtime : NULL;
}

/* Returns NULL if the node is not one of the world. Does not access the node. */
static struct world_member *world_member_of(const struct world *world, const struct mesh_node *node)
{
    struct world_member *m = world->members;
    while (m != NULL && m->runtime->owner != node)
        m = m->next;
    return m;
}

/* Checks the invariants of each node's store and durable layer. Frozen nodes are skipped: they do not change, and a
 * crashed one may have lost its store. */
static void world_check_invariants(const struct world *world)
{
    for (const struct world_member *m = world->members; m != NULL; m = m->next) {
        struct durable *durable = m->runtime->durable;
        if (m->frozen || durable->store == NULL)
            continue;
        const char *violated = store_check(durable->store);
        if (violated == NULL)
            violated = durable_check(durable);
        if (violated != NULL)
            world_fail(world, "mesh_test: invariant violated", violated);
    }
}

/* Resumes a job whose wait has timed out, or starts one. Returns false if there is none. */
static bool world_step_jobs(struct world *world)
{
    if (world->threads != NULL && world->threads->step())
        return true;
    if (list_is_empty(&world->jobs))
        return false;
    struct world_queued_job *queued = container_of(world->jobs.next, struct world_queued_job, link);
    list_unlink(&queued->link);
    world->simulation.skew_ms = queued->job.skew_ms;
    world->simulation.origin = queued->job.origin;
    if (world->threads != NULL)
        world->threads->start(&queued->job);
    else
        queued->job.fn(queued->job.arg);
    free(queued);
    return true;
}

static enum worker_turn_result world_take_turn(struct world *world, uint32_t source, uint64_t choice)
{
    world->simulation.origin = 0;
    if (source == 0)
        return world_step_jobs(world) ? TURN_USER : TURN_IDLE;
    if (source == 1)
        return wires_step(world->wires, world->simulation.now_ns, choice) || servers_step(world->servers) ? TURN_USER
                                                                                                          : TURN_IDLE;
    const struct world_member *m = world_member_at(world, source - 2);
    world->simulation.skew_ms = m->skew_ms;
    world->simulation.origin = m->number;
    return m->frozen ? TURN_IDLE : worker_turn(m->runtime->workers, choice);
}

/* Offers a turn to each source of events until one takes it. */
static enum worker_turn_result world_offer_turn(struct world *world)
{
    const uint32_t count = world->member_count + 2;
    const uint64_t choice = world->seed != 0 ? simulation_random(&world->simulation) : 0;
    const int64_t own_skew_ms = world->simulation.skew_ms;
    enum worker_turn_result turn = TURN_IDLE;
    if (choice != 0)
        world->source = (uint32_t)(choice >> 32);
    for (uint32_t i = 0; i < count && turn == TURN_IDLE; i++) {
        turn = world_take_turn(world, world->source++ % count, choice);
        world->simulation.skew_ms = own_skew_ms;
    }
    return turn;
}

/* Runs one event, which may be internal to the runtime. */
static enum worker_turn_result world_next_turn(struct world *world)
{
    const int64_t own_skew_ms = world->simulation.skew_ms;
    const uint16_t own_origin = world->simulation.origin;
    enum worker_turn_result turn = world_offer_turn(world);
    if (turn == TURN_IDLE) /* the alarm of an idle worker may have started a job */
        turn = world_take_turn(world, 0, 0);
    if (turn == TURN_IDLE && world->simulation.bounds_pools) /* a job may queue work and resume its wait */
        turn = world->threads != NULL && world->threads->poll() ? TURN_USER : world_offer_turn(world);
    world->simulation.skew_ms = own_skew_ms;
    world->simulation.origin = own_origin;
    if (turn == TURN_IDLE)
        return turn;
    world->stepped_ns = world->simulation.now_ns;
    if (++world->steps > STEPS_MAX)
        world_fail_with_waits(world, "livelock: 10,000,000 steps have run without the clock advancing");
    world_check_invariants(world);
    if (turn == TURN_USER)
        world->user_code_ns = world->simulation.now_ns;
    return turn;
}

bool mesh_test_step(void)
{
    struct world *world = world_here(__func__);
    enum worker_turn_result turn;
    do
        turn = world_next_turn(world);
    while (turn == TURN_INNER);
    return turn == TURN_USER;
}

/* Returns the time of the next timer or delivery, or UINT64_MAX if there is none. */
static uint64_t world_next_ns(const struct world *world)
{
    uint64_t next = min_u64(wires_next_ns(world->wires), servers_next_ns(world->servers));
    if (world->threads != NULL)
        next = min_u64(next, world->threads->next_ns());
    for (struct world_member *m = world->members; m != NULL; m = m->next)
        if (!m->frozen)
            next = min_u64(next, worker_next_ns(m->runtime->workers));
    return next;
}

static void world_move_clock(struct world *world, uint64_t to_ns)
{
    if (to_ns <= world->simulation.now_ns)
        return;
    world->simulation.now_ns = to_ns;
    world->steps = 0;
}

/* ---- Hooks for base/util/threads/simulation.h ---- */

static void world_on_failure(const struct simulation *s, const char *message)
{
    world_fail((const struct world *)s, "mesh_test", message);
}

static bool world_is_killed(const struct simulation *s, uint16_t origin)
{
    return (((const struct world *)s)->killed[origin / 64] >> origin % 64 & 1) != 0;
}

static void world_step_or_advance(struct world *world, uint64_t until_ns)
{
    if (world_next_turn(world) != TURN_IDLE)
        return;
    const uint64_t next = world_next_ns(world);
    if (until_ns == UINT64_MAX && (next == UINT64_MAX || next > world->stepped_ns + WORLD_HANG_NS)) {
        world->simulation.now_ns = world->user_code_ns; /* report the time at which the hang began */
        world_fail_with_waits(world, "deadlock: the test waits without a timeout, and no event is pending");
    }
    world_move_clock(world, next < until_ns ? next : until_ns);
}

static void world_wait_turn(struct simulation *s, uint64_t until_ns, bool for_event)
{
    struct world *world = (struct world *)s;
    if (thread_slot_current() != NULL)
        world_fail(world, "mesh_test", "a handler blocks its thread, for example by awaiting a task of another node");
    if (world->threads == NULL || !world->threads->wait(until_ns, for_event))
        world_step_or_advance(world, until_ns);
}

static void world_run(struct simulation *s, void (*fn)(void *arg), void *arg)
{
    struct world *world = (struct world *)s;
    const struct world_member *m = world->members;
    while (m != NULL && m->number != s->origin)
        m = m->next;
    struct world_queued_job *queued = must_calloc(1, sizeof *queued);
    queued->job = (struct world_job){fn, arg, m != NULL ? m->skew_ms : s->skew_ms, s->origin};
    list_append(&world->jobs, &queued->link);
}

static void world_begin(struct simulation *s, void *runtime)
{
    struct world *world = (struct world *)s;
    struct world_member *m = must_calloc(1, sizeof *m);
    if (++world->started == 0)
        world_fail(world, "mesh_node_start", "a test can start 65,535 nodes");
    *m = (struct world_member){
        .next = world->members, .runtime = runtime, .skew_ms = s->skew_ms, .number = world->started};
    m->runtime->threads.simulated_origin = m->number;
    world->members = m;
    world->member_count++;
    servers_attach(world->servers, runtime);
}

static void world_end(struct simulation *s, void *runtime)
{
    struct world *world = (struct world *)s;
    struct world_member **at = &world->members;
    while ((*at)->runtime != runtime)
        at = &(*at)->next;
    struct world_member *m = *at;
    *at = m->next;
    world->member_count--;
    s->has_faults = true;
    free(m);
}

/* ---- Stores ---- */

static mesh_store *world_keep_store(struct world *world, struct store *store, bool is_own)
{
    struct world_store *kept = must_calloc(1, sizeof *kept);
    *kept = (struct world_store){world->stores, store_adapter_of(store), is_own};
    world->stores = kept;
    return &kept->given;
}

mesh_store *mesh_test_store(void)
{
    return world_keep_store(world_here(__func__), store_open_in_memory(), true);
}

static void world_close_stores(struct world *world)
{
    for (struct world_store *kept; (kept = world->stores) != NULL; free(kept)) {
        world->stores = kept->next;
        if (kept->is_own)
            store_close(store_of(&kept->given), 0);
        else
            store_release(store_of(&kept->given));
    }
}

/* ---- Life cycle and faults ---- */

void mesh_test_begin(uint64_t seed)
{
    if (simulation_here() != NULL || thread_slot_current() != NULL)
        world_fail(NULL, __func__, "called before mesh_test_end, or in a handler");
    struct world *world = must_calloc(1, sizeof *world);
    *world = (struct world){.seed = seed, .stepped_ns = BEGIN_NS, .user_code_ns = BEGIN_NS};
    world->simulation = (struct simulation){.now_ns = BEGIN_NS,
                                            .random = seed,
                                            .turn = world_wait_turn,
                                            .run = world_run,
                                            .begin = world_begin,
                                            .end = world_end,
                                            .is_killed = world_is_killed,
                                            .fail = world_on_failure,
                                            .check_log = strict_check_log};
    list_init(&world->jobs);
    world->wires = wires_create();
    world->servers = servers_create();
    mesh_buf_init(&world->text);
    simulation_set(&world->simulation);
}

void mesh_test_strict(void)
{
    struct simulation *s = &world_here(__func__)->simulation;
    if (!s->is_strict)
        crash_install();
    s->is_strict = true;
}

void world_set_threads(struct world *world, const struct world_threads *threads)
{
    assert(world->threads == NULL);
    world->threads = threads;
}

void world_add_cleanup(struct world *world, struct world_cleanup *cleanup)
{
    cleanup->next = world->cleanups;
    world->cleanups = cleanup;
}

/* Disconnects the nodes, and stops them, newest first. */
void mesh_test_end(void)
{
    struct world *world = world_here(__func__);
    /* A strict test first runs the work that is ready, because the stop would excuse a mistake in it. The steps are
     * limited, since that work may be endless. */
    for (int steps = 0; world->simulation.is_strict && steps < WORLD_LAST_STEPS && mesh_test_step();)
        steps++;
    world->simulation.is_ending = world->simulation.has_faults = true;
    wires_end(world->wires);
    while (world->members != NULL) {
        world->members->frozen = false;
        world->simulation.origin = world->members->number;
        if (node_destroy(world->members->runtime->owner, &(uint64_t){0}) != MESH_OK)
            world_fail(world, __func__, "a node does not stop: the log lists its running handlers");
    }
    for (struct world_cleanup *next, *cleanup = world->cleanups; cleanup != NULL; cleanup = next) {
        next = cleanup->next;
        cleanup->run(cleanup);
    }
    world_close_stores(world);
    while (!list_is_empty(&world->jobs) || (world->threads != NULL && !world->threads->are_done()))
        world_step_or_advance(world, UINT64_MAX);
    if (world->threads != NULL)
        world->threads->end();
    wires_destroy(world->wires);
    servers_destroy(world->servers);
    world_end_strictness();
    simulation_set(NULL);
    mesh_buf_fini(&world->text);
    free(world);
}

mesh_buf *world_text(struct world *world)
{
    return &world->text;
}

struct wires *world_wires(const struct world *world)
{
    return world->wires;
}

struct servers *world_servers(const struct world *world)
{
    return world->servers;
}

static int world_save_nothing(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term snapshot)
{
    (void)context;
    (void)key;
    (void)epoch;
    (void)snapshot;
    return MESH_OK;
}

static int world_load_nothing(void *context, const mesh_store_key *key, mesh_buf *out)
{
    (void)context;
    (void)key;
    (void)out;
    return MESH_ENOPROCESS;
}

void world_pause(struct world *world, const struct mesh_node *node, bool paused)
{
    struct world_member *m = world_member_of(world, node);
    if (m != NULL)
        m->frozen = paused;
}

bool world_has_killed(const struct mesh_node *node)
{
    const struct simulation *s = simulation_here();
    const struct world_member *m = s != NULL ? world_member_of((const struct world *)s, node) : NULL;
    return m != NULL && world_is_killed(s, m->number);
}

bool world_crash(struct world *world, struct mesh_node *node)
{
    struct world_member *m = world_member_of(world, node);
    if (m == NULL || world_has_killed(node))
        return false;
    m->frozen = world->simulation.has_faults = true;
    log_set_level(&node->runtime.log, (mesh_log_level)0); /* a level below that of every message */
    world->killed[m->number / 64] |= UINT64_C(1) << m->number % 64;
    if (node->durable.store != NULL) {
        store_hold(node->durable.store);
        world_keep_store(world, node->durable.store, false);
    }
    state_close(&node->runtime); /* detach the store now: once it is replaced, the test's end cannot */
    node->state.store =
        (mesh_store){.size = sizeof(mesh_store), .save = world_save_nothing, .load = world_load_nothing};
    if (wires_has(world->wires, node))
        wires_crash(world->wires, node);
    return true;
}

static void world_set_skew_of_jobs(struct world *world, uint16_t origin, int64_t skew_ms)
{
    LIST_FOR_EACH (struct world_queued_job, queued, &world->jobs, link)
        if (queued->job.origin == origin)
            queued->job.skew_ms = skew_ms;
    if (world->threads != NULL)
        world->threads->set_skew(origin, skew_ms);
}

void world_set_skew(struct world *world, const struct mesh_node *node, int64_t skew_ms)
{
    if (node == NULL)
        world->simulation.skew_ms = skew_ms;
    for (struct world_member *m = world->members; m != NULL; m = m->next)
        if (m->runtime->owner == node) {
            m->skew_ms = skew_ms;
            world_set_skew_of_jobs(world, m->number, skew_ms);
            due_ring(m->runtime);
        }
}

uint64_t mesh_test_now_ms(void)
{
    return (world_require(__func__)->simulation.now_ns - BEGIN_NS) / 1000000;
}

uint64_t mesh_test_settle(void)
{
    uint64_t steps = 0;
    (void)world_here(__func__);
    while (mesh_test_step())
        steps++;
    return steps;
}

void mesh_test_advance(uint64_t ms)
{
    struct world *world = world_here(__func__);
    const uint64_t until_ns = world->simulation.now_ns + ms * 1000000;
    for (;;) {
        mesh_test_settle();
        const uint64_t next = world_next_ns(world);
        if (world->simulation.now_ns >= until_ns) /* a blocking function may have advanced the clock further */
            return;
        world_move_clock(world, next < until_ns ? next : until_ns);
    }
}
