/* The nodes of a case, and their stores. Only the callbacks run outside the test's thread. */
#include "simulated/endings/endings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SMALL_THREADS = 4, STUCK_DRAIN_MS = 100 };

/* Shards are placed on the node whose name sorts last, so the joiner is preferred to `home`, and `home` to the peer. */
static const char *const node_names[NODES] = {
    [NODE_STUCK] = "a@127.0.0.2",  [NODE_PEER] = "b@127.0.0.3",      [NODE_HOME] = "c@127.0.0.4",
    [NODE_JOINER] = "d@127.0.0.5", [NODE_GUEST] = "guest@127.0.0.6", [NODE_KEEPER] = "keeper@127.0.0.7"};

static const mesh_store *store;

void must_succeed(int rc, const char *call)
{
    if (rc == MESH_OK)
        return;
    fprintf(stderr, "%s: %s\n", call, mesh_error_name(rc));
    abort();
}

static void log_if_traced(void *name, const mesh_log_event *event)
{
    if (!run.is_traced)
        return;
    printf("%.1s %7llu %s", (const char *)name, (unsigned long long)event->wall_ms % 10000000, event->message);
    for (const mesh_log_field *f = event->fields; f < event->fields + event->count; f++)
        if (f->kind == MESH_LOG_NUMBER)
            printf(" %s=%lld", f->key, (long long)f->number);
        else
            printf(" %s=%.*s", f->key, (int)f->bytes.len, (const char *)f->bytes.data);
    putchar('\n');
}

static mesh_node *start_node(size_t index, mesh_node_options options)
{
    options.size = sizeof options;
    options.name = node_names[index];
    options.workers = index <= NODE_JOINER ? run.world->workers : 1;
    options.no_spin = true;
    options.log = log_if_traced;
    options.log_context = (void *)node_names[index];
    MUST(mesh_node_start(&options, &run.nodes[index]));
    return run.nodes[index];
}

/* ---- The calling store, which keeps each snapshot in a process of the node `keeper` ---- */

struct kept {
    uint64_t epoch;
    mesh_term snapshot;
};

static int keeper_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct kept *kept = state;
    uint64_t epoch;
    mesh_term snapshot;
    (void)self;
    if (mesh_match(message, "{~i, ~t}", &epoch, &snapshot) != MESH_OK)
        return mesh_reply(from, kept->snapshot);
    if (epoch < kept->epoch)
        return mesh_replyf(from, "~i", MESH_EMOVED);
    kept->epoch = epoch;
    mesh_term_release(&kept->snapshot);
    return mesh_replyf(from, "~i", mesh_term_keep(snapshot, &kept->snapshot));
}

static void keeper_terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)self, (void)reason;
    mesh_term_release(&((struct kept *)state)->snapshot);
}

static mesh_request keeper_address(const mesh_store_key *key, char id[ID_SIZE])
{
    snprintf(id, ID_SIZE, "%s %.*s", key->module, (int)key->id.len, (const char *)key->id.data);
    return (mesh_request){.capability = "keeps", .module = "Keeper", .id = mesh_str(id), .timeout_ms = PATIENCE_MS};
}

static int calling_save(void *keeper, const mesh_store_key *key, uint64_t epoch, mesh_term snapshot)
{
    char id[ID_SIZE];
    const mesh_request to = keeper_address(key, id);
    mesh_result result;
    int rc = mesh_callf(keeper, &to, &result, "{~i, ~t}", epoch, snapshot);
    if (rc == MESH_OK)
        MUST(mesh_match(result.value, "~i", &rc));
    mesh_result_release(&result);
    return rc;
}

static int calling_load(void *keeper, const mesh_store_key *key, mesh_buf *out)
{
    char id[ID_SIZE];
    const mesh_request to = keeper_address(key, id);
    mesh_result result;
    int rc = mesh_call(keeper, &to, &result);
    if (rc == MESH_OK)
        rc = mesh_match(result.value, "nil") == MESH_OK ? MESH_ENOPROCESS : mesh_put_term(out, result.value);
    mesh_result_release(&result);
    return rc;
}

static const mesh_store *open_calling_store(void)
{
    static const mesh_module module = {.size = sizeof module,
                                       .name = "Keeper",
                                       .state_size = sizeof(struct kept),
                                       .handle_call = keeper_call,
                                       .terminate = keeper_terminate,
                                       .on_purpose = "discarded_state"};
    static mesh_store calling = {.size = sizeof calling, .save = calling_save, .load = calling_load};
    calling.context = start_node(NODE_KEEPER, (mesh_node_options){0});
    MUST(mesh_register_module(calling.context, &module));
    nodes_serve(calling.context, "keeps");
    return &calling;
}

void nodes_open_store(void)
{
    store = run.is[STORE] == BUILT_IN  ? run.world->open_store()
            : run.is[STORE] == CALLING ? open_calling_store()
                                       : NULL;
}

/* ---- Nodes ---- */

mesh_node *nodes_add(size_t index)
{
    static const mesh_child server = {.id = "server", .module = "Helper", .name = "server"};
    static const mesh_supervisor supervisor = {.size = sizeof supervisor, .children = &server, .count = 1};
    const bool is_small = run.is[LIMITS] == SMALL_LIMITS;
    mesh_pid pid;
    mesh_node *node =
        start_node(index, (mesh_node_options){.store = store,
                                              .max_mailbox = is_small ? SMALL_MAILBOX : 0,
                                              .max_threads = is_small ? SMALL_THREADS : 0,
                                              .drain_ms = index == NODE_STUCK ? STUCK_DRAIN_MS : run.world->drain_ms,
                                              .reloadable = (functions[run.is[FUNCTION]].traits & NEEDS_RELOADS) != 0});
    processes_register(node);
    if (run.is[NODE] != OUTSIDE) {
        run.nodes[index] = NULL;
        mesh_node *const others[] = {run.nodes[NODE_HOME], run.nodes[NODE_PEER], run.nodes[NODE_JOINER],
                                     run.is_stop_stuck ? NULL : run.nodes[NODE_STUCK]};
        run.world->join(node, others, COUNT_OF(others));
        run.nodes[index] = node;
    }
    MUST(mesh_supervisor_start(node, &supervisor, &pid));
    return node;
}

static size_t place_on_last(void *context, uint32_t shard, const mesh_bytes *nodes, size_t count)
{
    (void)context, (void)shard, (void)nodes;
    return count - 1;
}

void nodes_serve(mesh_node *node, const char *capability)
{
    const mesh_capability_options options = {
        .size = sizeof options, .strategy = MESH_CUSTOM, .place = place_on_last, .shards = run.world->shards};
    MUST(mesh_register_capability(node, capability, &options));
}

uint64_t nodes_count_losses(size_t first)
{
    uint64_t losses = 0;
    mesh_discard discard;
    for (size_t n = first; n <= NODE_JOINER; n++)
        for (size_t i = 0; run.nodes[n] != NULL && mesh_discard_read(run.nodes[n], i, &discard) == MESH_OK; i++) {
            losses += discard.is_loss ? discard.count : 0;
            if (run.is_traced && discard.count > 0)
                printf("%.1s has discarded %llu: %s, %s\n", node_names[n], (unsigned long long)discard.count,
                       discard.kind, discard.cause);
        }
    return losses;
}

/* ---- A stuck stop ---- */

static _Atomic(mesh_task *) stuck_task;

/* Keeps the node's stop from finishing. The task awaits itself, because that is the only wait which no stop interrupts
 * and which the test kit can suspend. */
static int stay_stuck(mesh_node *node, void *unused)
{
    (void)unused;
    while (stuck_task == NULL)
        (void)mesh_blocking(node, run.world->block, &(uint32_t){0});
    while (run.is_stop_stuck)
        (void)mesh_await(stuck_task, run.world->tick_ms, NULL);
    mesh_detach(atomic_exchange(&stuck_task, NULL));
    return MESH_OK;
}

/* Adds a node whose stop does not finish. A guest node then leaves, which makes the other nodes compare their links
 * again. */
void nodes_add_stuck_stop(void)
{
    mesh_task *task;
    mesh_node *stuck = nodes_add(NODE_STUCK), *guest = nodes_add(NODE_GUEST);
    nodes_serve(stuck, "ends");
    run.is_stop_stuck = true;
    MUST(mesh_spawn(stuck, stay_stuck, NULL, &task));
    stuck_task = task;
    MUST(mesh_node_stop(stuck) == MESH_ESTUCK ? MESH_OK : MESH_EINVAL);
    MUST(mesh_node_stop(guest));
    run.nodes[NODE_GUEST] = NULL;
}

void nodes_stop_all(void)
{
    static const size_t order[] = {NODE_STUCK, NODE_PEER, NODE_HOME, NODE_JOINER, NODE_KEEPER};
    run.is_stop_stuck = false;
    for (size_t i = 0; i < COUNT_OF(order); i++) {
        int rc = MESH_ESTUCK;
        for (int tries = 0; rc == MESH_ESTUCK && tries < 100; tries++)
            rc = mesh_node_stop(run.nodes[order[i]]);
        MUST(rc);
    }
}
