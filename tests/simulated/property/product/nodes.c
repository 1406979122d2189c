/* Starts the nodes of the product test: see nodes.h. */
#include "simulated/property/product/nodes.h"

#include <inttypes.h>
#include <string.h>

#include <mesh_test.h>

#include "actor/durable/delivery/due.h"
#include "actor/durable/keys/keys.h"
#include "actor/durable/keys/keys_state.h"
#include "actor/durable/posts/posts.h"
#include "actor/durable/posts/posts_queues.h"
#include "actor/durable/rows.h"
#include "actor/fetch/transfer.h"
#include "actor/runtime/call/deferred_reply.h"
#include "actor/state/stored/store_adapter.h"
#include "base/util/defs/defaults.h"
#include "base/util/log/limits.h"
#include "net/remote/remote_state.h"
#include "node/admin/functions.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "node/testkit/wires.h"
#include "node/testkit/world.h"
#include "simulated/property/product/applications/backlog.h"
#include "simulated/property/product/applications/clerks.h"
#include "simulated/property/product/applications/counters.h"
#include "simulated/property/product/applications/shoppers.h"
#include "simulated/property/product/applications/team.h"
#include "simulated/property/product/browsers.h"
#include "simulated/property/product/endings/casts.h"
#include "simulated/property/product/faults.h"
#include "simulated/property/product/fetches/provider.h"
#include "simulated/property/product/logs.h"
#include "simulated/property/product/modules.h"
#include "simulated/property/product/plan.h"
#include "simulated/property/product/saves.h"
#include "simulated/property/product/shelves.h"
#include "support/kit/throttle.h"

enum { LATENCY_MAX_MS = 20, REMOVAL_MAX_MS = 3000 };

struct nodes nodes;

static uint32_t tiny[TRAITS]; /* the value of each limit, or 0 for the default */
static mesh_task *adopted[OPS_MAX];
static uint32_t adopted_count;

/* ---- Limits ---- */

static const struct global_limit {
    enum trait trait;
    uint32_t *value;
} global_limits[] = {{TINY_DUE_ITEMS, &due_items_max},
                     {TINY_DUE_WINDOW, &due_window_max},
                     {TINY_KEY_WAITERS, &keys_waiters_max},
                     {TINY_POSTS, &posts_reservations_max},
                     {TINY_CACHES, &keys_cached},
                     {TINY_CACHES, &posts_marks_cached},
                     {TINY_CACHES, &rows_many}};

enum { GLOBAL_LIMITS = sizeof global_limits / sizeof global_limits[0] };

static void draw_limits(void)
{
    static const uint32_t least[TRAITS] = {
        [TINY_SUSPENDED] = 2,        [TINY_PROCESSES] = 3,     [TINY_SHARD] = 2,
        [TINY_QUEUED_BYTES] = 8192,  [TINY_DUE_ITEMS] = 2,     [TINY_UNSAVED_BYTES] = 512,
        [TINY_WAITING_REQUESTS] = 2, [TINY_FETCH_BYTES] = 768, [TINY_BACKLOG] = 256};
    static uint32_t defaults[GLOBAL_LIMITS];
    for (int limit = FIRST_LIMIT; limit < FIRST_FAULT; limit++)
        tiny[limit] = run.has[limit] ? (least[limit] != 0 ? least[limit] : 1) * (1 + run_below(3)) : 0;
    deferred_reply_key_ms = 20000; /* some calls are never answered */
    for (int i = 0; i < GLOBAL_LIMITS; i++) {
        const struct global_limit *g = &global_limits[i];
        defaults[i] = defaults[i] != 0 ? defaults[i] : *g->value;
        *g->value = run.has[g->trait] ? tiny[g->trait] : defaults[i];
    }
}

/* Simulates memory that is always short. It shrinks for some seconds at a time, but never so far that a start is
 * refused. */
static struct os_room measure_short_memory(struct runtime *rt)
{
    const uint64_t reserve_kib = (12 << 10) + 128 * runtime_live(rt), sixteenths = 56 - mesh_test_now_ms() / 200 % 32;
    return (struct os_room){.capacity_bytes = UINT64_C(64) << 30, .bytes = reserve_kib * sixteenths / 16 << 10};
}

/* Lowers the limits that have no option. */
static void lower_limits(mesh_node *n)
{
#define LOWER(limit, field) ((field) = run.has[limit] ? tiny[limit] : (field))
    LOWER(TINY_TIMERS, n->runtime.backlog.max_timers);
    LOWER(TINY_QUEUED_BYTES, n->runtime.backlog.max_bytes);
    LOWER(TINY_UNSAVED_BYTES, n->durable.unsaved_max);
    LOWER(TINY_UNSAVED_SNAPSHOTS, n->state.unsaved.max_bytes);
    LOWER(TINY_CLIENTS, n->clients.max_clients);
    LOWER(TINY_UNANSWERED_JOINS, n->clients.max_unanswered);
    LOWER(TINY_FETCHES, n->runtime.fetches.context->process_max);
    LOWER(TINY_FETCH_BYTES, n->runtime.fetches.context->lane_bytes);
    LOWER(TINY_FETCH_RESPONSES, n->runtime.fetches.context->response_max);
    LOWER(TINY_FETCH_WAITERS, n->runtime.fetches.context->waiters_max);
    if (!run.has[USES_STANDALONE]) {
        LOWER(TINY_BEAM_JOINS, n->remote->limits.joins);
        LOWER(TINY_WAITING_REQUESTS, n->membership->max_requests);
    }
    if (run.has[TINY_PROCESSES] && nodes.started % 2 != 0) {
        n->runtime.pressure.measure = measure_short_memory;
        n->runtime.pressure.due_ns = 0;
    }
    n->durable.watermark.is_written = true;
    n->durable.posts_window = run_one_in(3) ? 1 + run_below(4) : POSTS_WINDOW_MAX;
}

void nodes_note_limits(const struct node *node)
{
#define NOTE(name) run.occurred[TINY_##name] |= run.has[TINY_##name] && limit_count(limits, LIMIT_##name) > 0;
    const struct limits *limits = node->handle->runtime.limits;
    TINY_LIMITS(NOTE)
    run.occurred[USES_OVERLOAD] |= run.has[USES_OVERLOAD] && limit_count(limits, LIMIT_OVERLOAD) > 0;
    run.occurred[TINY_CACHES] |= run.has[TINY_CACHES] && node->fake.finds + node->fake.reads > 0;
}

bool nodes_have_lacked_capacity(void)
{
    FOR_EACH_NODE (NODE_DRAINING)
        nodes_note_limits(node);
    return run.occurred[TINY_PROCESSES] || run.occurred[TINY_SHARD] || run.occurred[TINY_SUSPENDED] ||
           run.occurred[TINY_THREADS] || run.occurred[TINY_DUE_ITEMS];
}

void nodes_note_windows(void)
{
    if (run.phase == PHASE_OVER) /* Some nodes have already been freed. */
        return;
    FOR_EACH_NODE (NODE_DRAINING)
        run.occurred[USES_POST_WINDOWS] |= atomic_load(&node->handle->durable.posts_weight) > 0;
}

/* ---- Lookups ---- */

/* Searches from the newest node, because a new node may have the same address as a stopped one. */
struct node *nodes_find(const mesh_node *handle)
{
    struct node *node = &nodes.all[nodes.started - 1];
    while (node->handle != handle)
        node--;
    return node;
}

struct node *nodes_from(struct node *from, enum life latest)
{
    while (from < nodes.all + nodes.started && from->life > latest)
        from++;
    return from < nodes.all + nodes.started ? from : NULL;
}

int nodes_count(enum life latest)
{
    int count = 0;
    for (int i = 0; i < nodes.started; i++)
        count += nodes.all[i].life <= latest;
    return count;
}

bool nodes_were_split(uint64_t since_ms)
{
    return nodes.is_cut || (nodes.merged_ms != 0 && nodes.merged_ms >= since_ms);
}

struct node *nodes_pick(enum life latest)
{
    while (nodes_count(latest) > 0) {
        struct node *node = &nodes.all[run_below((uint32_t)nodes.started)];
        if (node->life <= latest)
            return node;
    }
    return NULL;
}

/* ---- Commands ---- */

static void on_command_done(void *context, uint64_t token, enum spawn_outcome outcome, mesh_term result)
{
    char text[200];
    (void)token;
    mesh_inspect_text(result, text, sizeof text);
    run_trace("n%d answers a command with %s", ((struct node *)context)->number, text);
    EXPECT(outcome == SPAWN_RETURN || run.has[FAULT_SHORTAGE], "a command has failed with %s", text);
}

void nodes_command(struct node *node, const char *function, mesh_term args)
{
    struct spawn_call call = {.args = args, .token = 1};
    mesh_reader reader = mesh_reader_of(args);
    size_t count;
    mesh_buf result;
    EXPECT_OK(mesh_read_list(&reader, &call.arity));
    const struct spawn_function *f = functions_table(node->admin, &count);
    while (strcmp(f->function, function) != 0 || f->arity != call.arity)
        f++;
    mesh_buf_init(&result);
    const enum spawn_outcome outcome = f->run(f->context, &call, &result);
    if (outcome != SPAWN_LATER)
        on_command_done(node, call.token, outcome, mesh_buf_term(&result));
    mesh_buf_fini(&result);
}

/* ---- Starts ---- */

static void on_save(struct fake *fake, const struct store_save *save)
{
    saves_on_save(((struct node *)fake)->number, save, nodes.states.memory);
}

static void on_refusal(struct fake *fake, const struct store_save *save)
{
    saves_on_refusal(((struct node *)fake)->number, save);
}

static const mesh_store *open_store(struct node *node)
{
    fake_init(&node->fake);
    if (run.has[USES_MEMORY])
        return NULL;
    if (run.has[USES_CUSTOM_STORE]) {
        node->adapter = shelves_store_of(node);
        return &node->adapter;
    }
    node->fake.at = &nodes.states;
    node->fake.is_database = run.has[USES_DATABASE];
    node->fake.keys = node->fake.marks = node->fake.batch_max = tiny[TINY_CACHES];
    node->fake.on_save = on_save;
    node->fake.on_refusal = on_refusal;
    faults_attach(node);
    node->store = fake_open(&node->fake, run.has[USES_DATABASE]);
    node->adapter = store_adapter_of(node->store);
    return &node->adapter;
}

static void delay_links(const struct node *newcomer)
{
    FOR_EACH_NODE (NODE_DRAINING) {
        mesh_test_delay(newcomer->handle, node->handle, run_duration(LATENCY_MAX_MS));
        mesh_test_delay(node->handle, newcomer->handle, run_duration(LATENCY_MAX_MS));
        run_note(USES_LATENCY);
    }
}

static void join_cluster(struct node *node)
{
    if (run.has[USES_STANDALONE])
        run_note(USES_STANDALONE);
    else
        EXPECT(wires_join(world_wires(world_here(__func__)), node->handle), "n%d cannot join", node->number);
    lower_limits(node->handle);
    if (run.has[USES_LATENCY])
        delay_links(node);
    node->side = !run_one_in(4);
    if (nodes.is_split)
        faults_cut_off(node);
    mesh_test_settle();
}

static bool is_known_to_peers(const struct node *one)
{
    int aware = 0;
    FOR_EACH_NODE (NODE_SERVING) {
        mesh_names *names = NULL;
        EXPECT_OK(mesh_nodes_for(node->handle, CAPABILITY, &names));
        for (size_t i = 0; i < names->count; i++)
            aware += strcmp(names->name[i], mesh_node_name(one->handle)) == 0;
        mesh_names_free(names);
    }
    return aware == nodes_count(NODE_SERVING);
}

/* An operator makes the next change only when the new node passes its health check. Without discovery, it does so
 * even before its peers have heard of it, and a peer that left then would act as the last node. */
static void await_readiness(const struct node *node)
{
    mesh_health health = {.size = sizeof health};
    const uint64_t began_ms = mesh_test_now_ms();
    do {
        EXPECT(mesh_test_now_ms() < began_ms + PLAN_TIMEOUT_MS, "n%d does not become ready", node->number);
        mesh_test_advance(run.has[USES_LATENCY] ? 10 * LATENCY_MAX_MS : 10);
        EXPECT_OK(mesh_health_read(node->handle, &health));
    } while (health.state != MESH_HEALTH_SERVING || !is_known_to_peers(node));
}

static void serve_scripts_and_counters(const struct node *node)
{
    const mesh_capability_options shards = {.size = sizeof shards, .shards = SHARDS};
    EXPECT_OK(mesh_register_capability(node->handle, CAPABILITY, &shards));
    counters_serve(node);
}

void nodes_start(void)
{
    if (run_has_single_node() && nodes_count(NODE_STOPPING) > 0)
        return;
    EXPECT(nodes.started < STARTS_MAX, "the test has started too many nodes");
    struct node *node = &nodes.all[nodes.started];
    char name[16];
    *node = (struct node){.number = nodes.started++, .life = NODE_STOPPED};
    snprintf(name, sizeof name, "n%d@test", node->number);
    const mesh_node_options options = {.size = sizeof options,
                                       .name = name,
                                       .log = logs_on_event,
                                       .log_context = node,
                                       .store = open_store(node),
                                       .drain_ms = nodes.drain_ms,
                                       .reloadable = run.has[USES_RELOADS],
                                       .max_mailbox = tiny[TINY_MAILBOX],
                                       .max_suspended = tiny[TINY_SUSPENDED],
                                       .max_processes = tiny[TINY_PROCESSES],
                                       .max_shard = tiny[TINY_SHARD],
                                       .max_threads = tiny[TINY_THREADS],
                                       .max_table_cache = tiny[TINY_CACHES]};
    run_trace("n%d starts", node->number);
    faults_end_shortage(); /* This test does not cover nodes that fail to start. */
    EXPECT_OK(mesh_node_start(&options, &node->handle));
    node->handle->runtime.options.check_read_only = run_one_in(4); /* The check is off in production. */
    node->admin = functions_create(node->handle, on_command_done, node);
    modules_register(node->handle);
    counters_deploy(node);
    backlog_deploy(node);
    team_deploy(node);
    shoppers_deploy(node);
    node->lacks_service = run.has[FAULT_NO_SERVICE] && run.phase == PHASE_FAULTS && run_one_in(3);
    if (!node->lacks_service)
        provider_add_service(node->handle, nodes.max_transfers);
    join_cluster(node);
    browsers_open(node);
    node->life = NODE_SERVING;
    node->started_ms = mesh_test_now_ms();
    serve_scripts_and_counters(node);
    backlog_serve(node);
    team_serve(node);
    shoppers_serve(node);
    node->has_registered = true;
    clerks_deploy(node);
    mesh_test_settle();
    if (run.has[USES_ONLY_PLANS])
        await_readiness(node);
}

void nodes_add_services(void)
{
    FOR_EACH_NODE (NODE_DRAINING)
        if (node->lacks_service)
            provider_add_service(node->handle, nodes.max_transfers);
}

void nodes_supervise(void)
{
    if (nodes_count(NODE_SERVING) < nodes.wanted)
        nodes_start();
}

/* Draws the time for a drain and the links' bandwidth. With many states, the links are so slow that a move takes longer
 * than a call waits. */
static void draw_speeds(void)
{
    const uint64_t bytes_per_s = run.has[USES_MANY_STATES] ? 700000 : UINT64_C(1000000) << run_below(5);
    nodes.drain_ms = run.has[FAULT_HASTE] ? 10 + run_duration(1000) : DEFAULT_DRAIN_MS;
    if (!run.has[USES_BANDWIDTH])
        return;
    run_trace("links carry %" PRIu64 " bytes a second", bytes_per_s);
    throttle_links(bytes_per_s, tiny[TINY_BACKLOG]);
    run_note(USES_BANDWIDTH);
    run.occurred[TINY_BACKLOG] = run.has[TINY_BACKLOG];
}

void nodes_begin(void)
{
    static const enum trait stores[] = {USES_MEMORY, USES_CUSTOM_STORE, USES_FILE_STORE, USES_DATABASE};
    nodes = (struct nodes){.wanted = run_has_single_node() ? 1 : 1 + (int)run_below(3)};
    for (size_t i = 0; i < sizeof stores / sizeof *stores; i++)
        run.occurred[stores[i]] = run.has[stores[i]];
    shelves_begin();
    fake_init(&nodes.states);
    draw_limits();
    nodes.max_transfers = tiny[TINY_TRANSFERS];
    draw_speeds();
    while (nodes.started < nodes.wanted)
        nodes_start();
}

/* ---- Undraining, removing capabilities, and the end ---- */

void nodes_undrain(struct node *node)
{
    run_trace("n%d is undrained", node->number);
    nodes_command(node, "undrain", mesh_constant("[]"));
    node->life = NODE_SERVING;
    node->draining_ms = 0;
    node->has_lost_peers = false;
    if (run.has[USES_ONLY_PLANS])
        await_readiness(node);
}

void nodes_remove_capabilities(struct node *node, bool all)
{
    static const char *const names[] = {TEAM, CAPABILITY, COUNTERS};
    run_trace("n%d removes %s", node->number, all ? "its capabilities" : "the team");
    if (nodes_count(NODE_SERVING) == 1) {
        team_on_outage();
        casts_on_last_removal();
    }
    node->has_left_before = true;
    (void)mesh_unregister_capabilities(node->handle, names, all ? 3 : 1);
    mesh_test_advance(run_duration(REMOVAL_MAX_MS));
    run_trace("n%d registers again", node->number);
    faults_end_shortage();
    team_serve(node);
    if (all)
        serve_scripts_and_counters(node);
    if (run.has[USES_ONLY_PLANS])
        mesh_test_advance(UINT64_C(10) * LATENCY_MAX_MS);
}

void nodes_adopt_task(mesh_task *task)
{
    adopted[adopted_count++] = task;
}

void nodes_end(void)
{
    FOR_EACH_NODE (NODE_DRAINING)
        nodes_note_limits(node);
    FOR_EACH_NODE (NODE_DRAINING)
        /* The kit does not repeat a stop that has run out of time. */
        node->handle->runtime.options.drain_ms = DEFAULT_DRAIN_MS;
    mesh_test_end();
    while (adopted_count > 0)
        (void)mesh_await(adopted[--adopted_count], MESH_NO_TIMEOUT, NULL);
    FOR_EACH_NODE (NODE_KILLED) {
        browsers_close(node);
        functions_destroy(node->admin);
        store_close(node->store, 0);
        fake_fini(&node->fake);
    }
    fake_fini(&nodes.states);
    shelves_end();
}
