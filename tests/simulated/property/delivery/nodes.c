/* Starts, drains and stops the nodes of the delivery test: see nodes.h. */
#include "simulated/property/delivery/nodes.h"

#include <inttypes.h>
#include <mesh_test.h>

#include "node/core/node.h"
#include "simulated/property/delivery/actors.h"
#include "simulated/property/delivery/ledger.h"
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/kit/fibers.h"
#include "support/kit/throttle.h"
#include "support/random.h"

enum { DELAY_MAX_MS = 30, QUIET_MS = 2500 };
enum { LINK_BYTES_PER_S = 1000000, LINK_QUEUE_BYTES = 1024, NARROW_TRANSIT_MS = 300 };

static struct nodes {
    struct node {
        mesh_node *handle; /* NULL if the place is free */
        int number;
        bool drains;
    } all[NODES_MAX];
    int most, started, picked;
    bool is_cluster, are_stopping;
    uint64_t chance;
    mesh_store *store;
    mesh_capability_options placement;
} nodes;

/* Loops over the running nodes among the first `count` slots, in a variable called `n`. */
#define FOR_EACH_NODE(count)                                                                                           \
    for (struct node *n = nodes.all; n < nodes.all + (count); n++)                                                     \
        if (n->handle != NULL)

static uint32_t below(uint32_t n)
{
    return (uint32_t)random_below(&nodes.chance, n);
}

int nodes_number(const mesh_node *node)
{
    return atoi(mesh_node_name(node) + 1);
}

bool nodes_are_stopping(void)
{
    return nodes.are_stopping;
}

mesh_node *nodes_pick(void)
{
    if (below(20) == 0)
        nodes.picked = (int)below(NODES_MAX);
    while (nodes.all[nodes.picked].handle == NULL)
        nodes.picked = (nodes.picked + 1) % NODES_MAX;
    return nodes.all[nodes.picked].handle;
}

bool nodes_find_name(const char *name, mesh_pid *pid)
{
    int found = 0;
    FOR_EACH_NODE (nodes.most)
        found += mesh_whereis(n->handle, name, pid) == MESH_OK;
    EXPECT(found <= 1, "%d nodes have the name %s", found, name);
    return found > 0;
}

/* ---- Logs and discards ---- */

static void on_log(void *context, const mesh_log_event *event)
{
    char text[400] = "";
    for (size_t i = 0, at = 0; i < event->count && at < sizeof text; i++) {
        const mesh_log_field *f = &event->fields[i];
        at += (size_t)(f->kind == MESH_LOG_NUMBER
                           ? snprintf(text + at, sizeof text - at, " %s=%" PRId64, f->key, f->number)
                           : snprintf(text + at, sizeof text - at, " %s=%.*s", f->key, (int)f->bytes.len,
                                      f->bytes.len > 0 ? (const char *)f->bytes.data : ""));
    }
    ledger_trace("n%d logs: %s%s", ((const struct node *)context)->number, event->message, text);
    const bool is_failure =
        strcmp(event->message, "process crashed") == 0 || strcmp(event->message, "message failed") == 0;
    EXPECT(event->level != MESH_LOG_ERROR && !is_failure, "a node logs: %s%s", event->message, text);
}

/* Checks that a node has discarded nothing, except messages to a channel whose listener was moving. The ledger checks
 * whether those had to arrive. */
static void check_discards(const struct node *n)
{
    mesh_discard d;
    for (size_t i = 0; mesh_discard_read(n->handle, i, &d) == MESH_OK; i++) {
        const bool has_met_move = strcmp(d.cause, "no_route") == 0 || strcmp(d.cause, "interrupted") == 0;
        EXPECT(d.count == 0 || strcmp(d.cause, "no_process") == 0 || (has_met_move && strcmp(d.kind, "info") == 0),
               "n%d has discarded a %s for the cause %s", n->number, d.kind, d.cause);
    }
}

/* ---- Changes ---- */

static int count_serving(void)
{
    int count = 0;
    FOR_EACH_NODE (nodes.most)
        count += !n->drains;
    return count;
}

/* A message by way of a third node can overtake one on a direct link, if the delays differ enough. */
static uint32_t draw_delay_ms(void)
{
    return below(3) == 0 ? DELAY_MAX_MS - 1 : below(below(2) == 0 ? DELAY_MAX_MS : 3);
}

static void delay_links(const struct node *newcomer)
{
    FOR_EACH_NODE (nodes.most)
        if (n != newcomer) {
            mesh_test_delay(n->handle, newcomer->handle, draw_delay_ms());
            mesh_test_delay(newcomer->handle, n->handle, draw_delay_ms());
        }
}

/* The kit has no discovery, so the operator waits until the node knows its peers, and until they know that it serves.
 */
static void start(struct node *n)
{
    char name[16];
    *n = (struct node){.number = nodes.started++};
    snprintf(name, sizeof name, "n%d@test", n->number);
    ledger_trace("n%d starts", n->number);
    mesh_node *handle = new_node((mesh_node_options){.name = name,
                                                     .log = on_log,
                                                     .log_context = n,
                                                     .store = nodes.store,
                                                     .drain_ms = ACTORS_PATIENCE_MS,
                                                     .max_mailbox = program.max_mailbox,
                                                     .max_processes = program.max_processes,
                                                     .max_shard = program.max_shard,
                                                     .max_suspended = program.max_suspended,
                                                     .idle_timeout_ms = program.idle_timeout_ms});
    n->handle = handle;
    /* Fills the limit on queued bytes. Only its reserve for accepted messages, a quarter, is left. */
    if (program.has[LITTLE_MEMORY])
        backlog_charge(&handle->runtime, handle->runtime.backlog.max_bytes);
    actors_register(handle);
    if (nodes.is_cluster)
        mesh_test_join(handle);
    if (program.has[DELAYS] && nodes.is_cluster)
        delay_links(n);
    mesh_test_advance(UINT64_C(4) * DELAY_MAX_MS);
    nodes.placement.weight = nodes.placement.strategy == MESH_CAPPED ? 1 + below(3) : 1;
    assert_int_equal(mesh_register_capability(handle, ACTORS_CAPABILITY, &nodes.placement), MESH_OK);
    mesh_test_advance(UINT64_C(4) * DELAY_MAX_MS);
}

static void drain(struct node *n)
{
    ledger_trace("n%d drains", n->number);
    n->drains = true;
    const int rc = mesh_drain(n->handle, MESH_NO_WAIT);
    EXPECT(rc == MESH_OK || rc == MESH_ETIMEOUT, "the drain of n%d has failed with %s", n->number, mesh_error_name(rc));
}

static void stop(struct node *n)
{
    uint64_t losses = 0;
    ledger_trace("n%d stops", n->number);
    check_discards(n);
    ledger_on_stop(n->number);
    const int rc = mesh_node_finish_stop(n->handle, &losses);
    n->handle = NULL;
    EXPECT(rc == MESH_OK && losses == 0, "the stop of n%d has ended with %s, and %d losses", n->number,
           mesh_error_name(rc), (int)losses);
    mesh_test_advance(UINT64_C(2) * DELAY_MAX_MS);
}

/* The drained nodes stop first, since they need a peer. */
static void stop_all(void)
{
    nodes.are_stopping = true;
    FOR_EACH_NODE (nodes.most)
        if (n->drains)
            stop(n);
    FOR_EACH_NODE (nodes.most)
        stop(n);
    nodes.are_stopping = false;
}

static void move(struct node *n)
{
    if (n->handle == NULL)
        start(n);
    else if (n->drains || (count_serving() > 1 && below(2) == 0))
        stop(n);
    else if (count_serving() > 1)
        drain(n);
}

static void passivate(const struct node *n)
{
    ledger_trace("n%d passivates", n->number);
    const int rc = mesh_passivate(n->handle, ACTORS_CAPABILITY, 0, NULL);
    EXPECT(rc == MESH_OK || n->drains, "mesh_passivate has failed with %s", mesh_error_name(rc));
}

static void restart_all(void)
{
    stop_all();
    mesh_test_advance(below(3000));
    for (int i = 0; i < nodes.most; i++)
        start(&nodes.all[i]);
}

void nodes_maybe_change(void)
{
    struct node *n = &nodes.all[below((uint32_t)nodes.most)];
    const uint32_t draw = below(24);
    const bool moves = draw < 5 && program.has[MOVES], restarts = draw == 6 && program.has[RESTARTS];
    if (draw == 5 && program.has[PASSIVATION] && n->handle != NULL)
        passivate(n);
    if (!moves && !restarts)
        return;
    ledger_on_change();
    if (moves)
        move(n);
    else
        restart_all();
    ledger_on_change_done();
}

void nodes_await_calm(void)
{
    const uint64_t deadline_ms = mesh_test_now_ms() + ACTORS_PATIENCE_MS;
    ledger_on_change();
    for (struct node *n = nodes.all; n < nodes.all + nodes.most; n++) {
        if (n->handle != NULL && n->drains)
            stop(n);
        if (n->handle == NULL)
            start(n);
    }
    ledger_on_change_done();
    while (mesh_test_now_ms() < ledger_last_change_ms() + QUIET_MS && mesh_test_now_ms() < deadline_ms)
        mesh_test_advance(ledger_last_change_ms() + QUIET_MS - mesh_test_now_ms());
    EXPECT(mesh_test_now_ms() < deadline_ms, "actors do not stop moving");
}

/* The first membership of a node reaches its peers after a handshake of three messages, as with Erlang's pg. */
static uint64_t transit_ms(void)
{
    if (nodes.most == 1)
        return 0;
    return program.has[NARROW_LINKS] ? NARROW_TRANSIT_MS : program.has[DELAYS] ? 3 * DELAY_MAX_MS : 0;
}

void nodes_begin(int most)
{
    static const uint32_t shards[] = {1, 3, 8, 32};
    nodes = (struct nodes){.most = most, .chance = ~program.seed * (uint64_t)most};
    nodes.is_cluster = most > 1 || below(2) == 0;
    nodes.placement.size = sizeof nodes.placement;
    nodes.placement.strategy = below(3) == 0 ? MESH_MODULO : MESH_CAPPED;
    nodes.placement.shards = shards[below(4)];
    mesh_test_begin(below(8) == 0 ? 0 : program.seed);
    fibers_model_threads();
    ledger_begin(transit_ms());
    if (program.has[NARROW_LINKS])
        throttle_links(LINK_BYTES_PER_S, LINK_QUEUE_BYTES);
    if (program.has[STORE])
        nodes.store = mesh_test_store();
    nodes_await_calm();
}

void nodes_end(void)
{
    stop_all();
    mesh_test_end();
}
