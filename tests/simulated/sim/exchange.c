/* The C node's side of the exchange with simulated Elixir Mesh nodes: drives src/cluster/elixir/ as
 * node/otp/elixir.c and node/beam/yields.c do. */
#include <stdlib.h>
#include <string.h>

#include "base/term/items.h"
#include "base/util/alloc.h"
#include "simulated/sim/mixed.h"

enum {
    EXCHANGE_MS = 100,       /* the interval at which a C node checks for changed capabilities */
    EXCHANGE_STOP_MS = 9500, /* the longest time that the processes of yielded shards may take to end */
    EXCHANGE_YIELD_MS = 3000,
    EXCHANGE_VACANT_MS = 3,
};

/* An Elixir node's request to stop the actors of some shards. It is answered when this node has yielded them. */
struct exchange_stop {
    struct exchange_stop *next;
    uint32_t number;
    uint16_t from;
    uint64_t until_ms;
    struct block *bits;
};

struct speaker {
    struct sim *sim;
    struct node *node;
    struct elixir *elixir;
    struct exchange_stop *stops;
};

static uint16_t exchange_node(const struct sim *sim, mesh_bytes name)
{
    for (uint16_t i = 0; i < sim->node_count; i++)
        if (strlen(sim->nodes[i].name) == name.len && memcmp(sim->nodes[i].name, name.data, name.len) == 0)
            return i;
    return UINT16_MAX;
}

static uint32_t exchange_caps(const struct elixir_names *names)
{
    uint32_t caps = 0;
    for (size_t i = 0; i < names->count; i++)
        caps |= 1U << (((const char *)names->at[i].data)[0] - 'a');
    return caps;
}

/* ---- calls to Elixir nodes ---- */

static struct block *exchange_read_stop(mesh_term args)
{
    struct elixir_shards *sets;
    size_t count;
    struct block *bits = mixed_bits();
    if (!elixir_read_stop(args, &sets, &count))
        abort();
    for (size_t i = 0; i < count; i++)
        memcpy(mixed_words(bits, (uint32_t)(((const char *)sets[i].capability.data)[0] - 'a')), sets[i].bits,
               MIXED_WORDS * sizeof *sets[i].bits);
    free(sets);
    return bits;
}

static struct block *exchange_read_owners(mesh_term args)
{
    struct block *bits = mixed_bits();
    mesh_term children, child;
    uint32_t shard;
    if (mesh_match(args, "[_, _, [_, [_, _, ~t]]]", &children) != MESH_OK)
        abort();
    for (struct item_cursor at = items_of(children); items_next(&at, &child);)
        if (mesh_match(child, "{Mesh.Actors.ActorOwner, ~u}", &shard) == MESH_OK)
            mixed_words(bits, 0)[shard / 64] |= UINT64_C(1) << shard % 64;
    return bits;
}

static uint16_t exchange_read_nodes(const struct sim *sim, mesh_term list)
{
    struct elixir_names names;
    uint32_t nodes = 0;
    if (!elixir_read_names(list, &names))
        abort();
    for (size_t i = 0; i < names.count; i++)
        nodes |= 1U << exchange_node(sim, names.at[i]);
    return (uint16_t)nodes;
}

static enum mixed_function exchange_function(const struct elixir_call *call)
{
    static const char *const functions[] = {
        [FUNCTION_WHEREIS] = "whereis",
        [FUNCTION_SETTINGS] = "get_all_env",
        [FUNCTION_UPDATE] = "update_capabilities_from_remote",
        [FUNCTION_MULTICAST] = "multicast",
        [FUNCTION_NAMES] = "all_capabilities",
        [FUNCTION_MODES] = "map",
        [FUNCTION_ROWS] = "map",
        [FUNCTION_LINKS] = "get_state",
        [FUNCTION_LOCK] = "trans",
        [FUNCTION_OWNERS] = "zipwith",
        [FUNCTION_CONNECTED] = "list",
        [FUNCTION_ENTER] = "enter_rebalancing_mode_local",
        [FUNCTION_STOP] = "stop_actors_for_shards_local",
        [FUNCTION_SYNC] = "sync_shards",
        [FUNCTION_EXIT] = "exit_rebalancing_mode_local",
    };
    char args[128];
    uint32_t function = 0;
    while (strcmp(functions[function], call->function) != 0)
        function++;
    if (function == FUNCTION_MODES)
        mesh_inspect_text(call->args, args, sizeof args);
    return function == FUNCTION_MODES && strstr(args, "nodes_for") != NULL ? FUNCTION_ROWS
                                                                           : (enum mixed_function)function;
}

static void exchange_on_call(void *context, const struct elixir_call *call)
{
    const struct speaker *s = context;
    const enum mixed_function function = exchange_function(call);
    struct elixir_names names = {.count = 0};
    struct block *bits = NULL;
    mesh_bytes origin;
    mesh_term list, update;
    uint16_t about = 0;
    if (function == FUNCTION_UPDATE && elixir_read_update(call->args, &origin, &names))
        about = exchange_node(s->sim, origin);
    else if (function == FUNCTION_MULTICAST && mesh_match(call->args, "[~t, _, _, ~t]", &list, &update) == MESH_OK &&
             elixir_read_update(update, &origin, &names))
        about = exchange_read_nodes(s->sim, list);
    else if (function == FUNCTION_EXIT)
        (void)elixir_read_mode(call->args, &names);
    else if (function == FUNCTION_STOP)
        bits = exchange_read_stop(call->args);
    else if (function == FUNCTION_OWNERS)
        bits = exchange_read_owners(call->args);
    else if ((function == FUNCTION_MODES || function == FUNCTION_ROWS) &&
             mesh_match(call->args, "[_, ~t]", &list) == MESH_OK)
        (void)elixir_read_names(list, &names);
    const uint32_t caps = exchange_caps(&names);
    trace(s->sim, "%s: calls %s of %.*s, %x", s->node->name, call->function, (int)call->peer.len,
          (const char *)call->peer.data, caps);
    mixed_ask(s->sim, s->node->number, exchange_node(s->sim, call->peer), call->number, function, about, caps, bits);
}

static void exchange_on_capabilities(void *context, mesh_bytes peer, const struct elixir_names *names, uint32_t shards)
{
    const struct speaker *s = context;
    const uint16_t slot = s->node->peer_of[exchange_node(s->sim, peer)];
    if (slot != 0)
        cluster_beam_capabilities(s->node->cluster, slot, names->at, names->count, shards);
}

/* Does nothing, because the model has no cache of pids to clear. */
static void exchange_on_settled(void *context, const struct elixir_names *names)
{
    (void)context;
    (void)names;
}

static void exchange_put_nodes(const struct sim *sim, uint32_t nodes, mesh_buf *out)
{
    (void)mesh_put_list(out, (uint32_t)__builtin_popcount(nodes));
    for (uint16_t i = 0; i < sim->node_count; i++)
        if (nodes >> i & 1)
            (void)mesh_put_atom(out, mesh_str(sim->nodes[i].name));
    (void)mesh_put_empty(out);
}

/* Encodes a list with the name, the mode or the nodes of each capability, depending on the function that was called. */
static void exchange_put_capabilities(const struct sim *sim, const struct packet *p, mesh_buf *out)
{
    const uint32_t caps = p->error == FUNCTION_NAMES ? p->version : p->version >> MIXED_ASKED_SHIFT;
    (void)mesh_put_list(out, (uint32_t)__builtin_popcount(caps));
    for (uint32_t cap = 0; cap < sim->caps; cap++) {
        const uint32_t byte = p->version >> 8 * cap & 0xff;
        if (caps >> cap & 1 && p->error == FUNCTION_ROWS)
            exchange_put_nodes(sim, byte, out);
        else if (caps >> cap & 1)
            (void)mesh_put_atom(out,
                                p->error == FUNCTION_NAMES ? sim_capability(cap) : mesh_str(byte ? "true" : "false"));
    }
    (void)mesh_put_empty(out);
}

/* Converts the result of a simulated call into the term that Elixir Mesh would return, and passes it to the C node. */
static void exchange_answered(const struct speaker *s, const struct packet *p)
{
    mesh_buf value;
    const mesh_pid pid = {.number = 1, .creation = 1, .node = "x@h"};
    mesh_buf_init(&value);
    if (p->error == FUNCTION_WHEREIS)
        (void)(p->version ? mesh_put_pid(&value, &pid) : mesh_put_nil(&value));
    else if (p->error == FUNCTION_SETTINGS)
        (void)mesh_put_empty(&value);
    else if (p->error == FUNCTION_CONNECTED)
        exchange_put_nodes(s->sim, p->version, &value);
    else if (p->error == FUNCTION_NAMES || p->error == FUNCTION_MODES || p->error == FUNCTION_ROWS)
        exchange_put_capabilities(s->sim, p, &value);
    else
        (void)mesh_put_atom(&value, mesh_str(p->error == FUNCTION_LOCK && p->version == 0 ? "aborted" : "ok"));
    elixir_handle_reply(s->elixir, p->call, p->epoch != 0, mesh_buf_term(&value), s->sim->now_ms);
    mesh_buf_fini(&value);
}

/* ---- calls from Elixir nodes ---- */

static void exchange_yield(struct sim *sim, struct node *n, uint16_t from, const struct packet *p)
{
    struct exchange_stop *stop = must_calloc(1, sizeof *stop);
    *stop =
        (struct exchange_stop){n->speaker->stops, p->call, from, sim->now_ms + EXCHANGE_STOP_MS, block_hold(p->bytes)};
    n->speaker->stops = stop;
    for (uint32_t cap = 0; cap < sim->caps; cap++)
        cluster_yield(n->cluster, sim_capability(cap), mixed_words(p->bytes, cap), ELIXIR_SHARDS,
                      stop->until_ms + EXCHANGE_YIELD_MS);
    struct event *e = plan(sim, sim->now_ms + EXCHANGE_VACANT_MS, EVENT_MIXED, n->number);
    e->generation = n->creation;
    e->a = MIXED_VACANT;
    e->b = p->call;
    e->other = from;
}

static bool exchange_is_vacant(const struct sim *sim, const struct node *n, const struct exchange_stop *stop)
{
    bool vacant = true;
    for (uint32_t cap = 0; cap < sim->caps; cap++)
        vacant =
            vacant && cluster_has_yielded(n->cluster, sim_capability(cap), mixed_words(stop->bits, cap), ELIXIR_SHARDS);
    return vacant;
}

static void exchange_look_at_stops(struct sim *sim, struct node *n, const struct event *e)
{
    struct exchange_stop **at = &n->speaker->stops, *stop;
    while ((stop = *at) != NULL && (stop->number != e->b || stop->from != e->other))
        at = &stop->next;
    if (stop == NULL)
        return;
    const bool vacant = exchange_is_vacant(sim, n, stop);
    if (!vacant && sim->now_ms < stop->until_ms) {
        struct event *next = plan(sim, sim->now_ms + EXCHANGE_VACANT_MS, EVENT_MIXED, n->number);
        next->generation = e->generation;
        next->a = e->a;
        next->b = e->b;
        next->other = e->other;
        return;
    }
    if (!vacant)
        check_broken(sim, &sim->result.unserved, "%s fails a registration of %s", n->name, sim->nodes[stop->from].name);
    for (uint32_t cap = 0; cap < sim->caps; cap++)
        cluster_yield_until(n->cluster, sim_capability(cap), sim->now_ms + EXCHANGE_YIELD_MS);
    mixed_tell(sim, n->number, stop->from, stop->number, FUNCTION_STOP, vacant, 1);
    *at = stop->next;
    block_release(stop->bits);
    free(stop);
}

static void exchange_asked(struct sim *sim, struct node *n, uint16_t from, const struct packet *p)
{
    struct elixir_names names = {.count = 0};
    if (p->error == FUNCTION_STOP) {
        exchange_yield(sim, n, from, p);
        return;
    }
    if (p->error == FUNCTION_WHEREIS) {
        elixir_handle_lookup(n->speaker->elixir, mesh_str(sim->nodes[from].name), sim->now_ms);
    } else if (p->error == FUNCTION_ENTER) {
        elixir_handle_registration(n->speaker->elixir, mesh_str(sim->nodes[from].name), sim->now_ms);
    } else if (p->error == FUNCTION_UPDATE) {
        for (uint32_t cap = 0; cap < sim->caps; cap++)
            if (p->version >> cap & 1)
                names.at[names.count++] = sim_capability(cap);
        elixir_update(n->speaker->elixir, mesh_str(sim->nodes[from].name), mesh_str(sim->nodes[p->node].name), &names,
                      sim->now_ms);
    }
    mixed_tell(sim, n->number, from, p->call, (enum mixed_function)p->error, true, 1);
}

/* ---- events ---- */

static void exchange_look(struct sim *sim, struct node *n)
{
    struct elixir_view views[SIM_CAPS_MAX];
    const char *nodes[SIM_CAPS_MAX][MIXED_NODES];
    size_t count = 0;
    for (uint32_t cap = 0; cap < sim->caps; cap++) {
        mesh_bytes names[CLUSTER_MEMBERS_MAX];
        const uint32_t total = cluster_nodes(n->cluster, sim_capability(cap), names);
        bool own = false;
        for (uint32_t i = 0; i < total; i++) {
            const uint16_t node = exchange_node(sim, names[i]);
            nodes[count][i] = sim->nodes[node].name;
            own = own || node == n->number;
        }
        if (own) {
            views[count] = (struct elixir_view){(const char *)sim_capability(cap).data, nodes[count], total};
            count++;
        }
    }
    struct cluster_stats stats;
    cluster_read_stats(n->cluster, &stats);
    elixir_set_own(n->speaker->elixir, views, count, stats.capabilities > 0, stats.linked, sim->now_ms);
}

static void exchange_plan(struct sim *sim, const struct node *n)
{
    struct event *e = plan(sim, sim->now_ms + EXCHANGE_MS, EVENT_MIXED, n->number);
    e->generation = n->creation;
    e->a = MIXED_SPEAK;
}

void exchange_start(struct sim *sim, struct node *n)
{
    const struct elixir_ops ops = {exchange_on_call, exchange_on_capabilities, exchange_on_settled};
    n->speaker = must_calloc(1, sizeof *n->speaker);
    n->speaker->sim = sim;
    n->speaker->node = n;
    n->speaker->elixir = elixir_create(n->name, &ops, n->speaker);
    exchange_plan(sim, n);
}

void exchange_end(struct node *n)
{
    if (n->speaker == NULL)
        return;
    while (n->speaker->stops != NULL) {
        struct exchange_stop *next = n->speaker->stops->next;
        block_release(n->speaker->stops->bits);
        free(n->speaker->stops);
        n->speaker->stops = next;
    }
    elixir_destroy(n->speaker->elixir);
    free(n->speaker);
    n->speaker = NULL;
}

bool exchange_has_dependent(const struct node *n)
{
    return elixir_find_dependent(n->speaker->elixir) != NULL;
}

void exchange_link(struct sim *sim, struct node *n, uint16_t other, bool up)
{
    const mesh_bytes name = mesh_str(sim->nodes[other].name);
    if (up) {
        uint16_t peer = 0;
        if (cluster_link_up(n->cluster, name, sim->nodes[other].creation, CLUSTER_BEAM, &peer) != MESH_OK)
            abort();
        n->peer_of[other] = peer;
        n->node_of[peer] = other;
        exchange_look(sim, n);
        elixir_peer_up(n->speaker->elixir, name, sim->now_ms);
        return;
    }
    cluster_link_down(n->cluster, n->peer_of[other]);
    n->peer_of[other] = 0;
    elixir_peer_down(n->speaker->elixir, name, sim->now_ms);
}

void exchange_packet(struct sim *sim, struct node *n, uint16_t from, const struct packet *p)
{
    if (p->kind == PACKET_ASK) {
        exchange_asked(sim, n, from, p);
    } else if (p->kind == PACKET_TOLD) {
        exchange_look(sim, n);
        exchange_answered(n->speaker, p);
    } else if (p->kind == PACKET_AGAIN) {
        struct event *e = plan(sim, sim->now_ms + sim_between(sim, 10, 320), EVENT_MIXED, n->number);
        e->generation = n->creation;
        e->a = MIXED_ROUTE;
        e->b = p->call;
    }
}

void exchange_event(struct sim *sim, struct node *n, const struct event *e)
{
    if (e->a == MIXED_SPEAK) {
        exchange_look(sim, n);
        elixir_tick(n->speaker->elixir, sim->now_ms);
        exchange_plan(sim, n);
    } else if (e->a == MIXED_VACANT) {
        exchange_look_at_stops(sim, n, e);
    } else if (e->a == MIXED_ROUTE) {
        const struct packet request = {.kind = PACKET_REQUEST, .call = e->b};
        node_route(sim, n, &request, n->number);
    }
}
