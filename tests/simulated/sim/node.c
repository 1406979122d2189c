/* A simulated node. It drives the cluster state machine as src/node/core/ does: feeds in events, performs actions,
 * parks requests and verifies the invariants. A paused node queues its events. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/placement/ring.h"
#include "base/util/alloc.h"
#include "cluster/shards/message.h"
#include "simulated/sim/sim.h"

enum {
    EPOCH_2026_S = 1767225600,
    NARROW_BYTES = 100, /* a hand-off window so small that very few snapshots are in flight at a time */
    NOWHERE = UINT16_MAX,
};

struct times {
    uint32_t claim_ms, quiet_ms; /* the settings of the same names in struct cluster_config */
    uint32_t linger_ms;          /* how long a drained node stays up to receive the messages in flight */
};

static struct times times_of(const struct sim *sim)
{
    if (sim->options.faults & SIM_RUSH) /* Shards move sooner, and the timeouts allow for slow messages. */
        return (struct times){.claim_ms = 3000, .quiet_ms = 30, .linger_ms = 480};
    return (struct times){.claim_ms = 700, .quiet_ms = 200, .linger_ms = 60};
}

static uint64_t wall(const struct sim *sim, const struct node *n)
{
    /* The nodes' wall clocks differ slightly. */
    return (uint64_t)EPOCH_2026_S * 1000 + sim->now_ms + (uint64_t)n->number * 37;
}

void node_start(struct sim *sim, uint16_t number, uint32_t caps)
{
    struct node *n = &sim->nodes[number];
    n->state = NODE_UP;
    n->draining = n->drained = false;
    if (sim->options.faults & SIM_RENAME)
        snprintf(n->name, sizeof n->name, "n%u-%u@pod", number, sim->creations);
    n->creation = ++sim->creations;
    const struct times times = times_of(sim);
    const struct cluster_config config = {.name = mesh_str(n->name),
                                          .creation = n->creation,
                                          .discovery = true,
                                          .join_ms = 800,
                                          .claim_ms = times.claim_ms,
                                          .boot_ms = 600,
                                          .suspect_ms = SIM_SUSPECT_MS,
                                          .quiet_ms = sim->options.changes ? 500 : times.quiet_ms,
                                          .majority_of = sim->options.majority_of,
                                          .window_bytes = sim->options.seed % 2 ? NARROW_BYTES : 0,
                                          .rings = &sim->rings,
                                          .rules_off = sim->options.rules_off};
    n->cluster = cluster_create(&config, sim->now_ms, wall(sim, n));
    cluster_discovered(n->cluster);
    n->peer_of = must_calloc(sim->node_count, sizeof *n->peer_of);
    n->node_of = must_calloc(CLUSTER_MEMBERS_MAX, sizeof *n->node_of);
    n->processes = must_calloc((size_t)SIM_CAPS_MAX * SIM_IDS_MAX, sizeof *n->processes);
    n->store = must_calloc((size_t)SIM_CAPS_MAX * SIM_IDS_MAX, sizeof *n->store);
    n->known = must_calloc((size_t)SIM_CAPS_MAX * SIM_IDS_MAX, sizeof *n->known);
    for (uint32_t cap = 0; cap < sim->caps; cap++)
        n->held[cap] = must_calloc(sim->options.shards, sizeof(uint64_t));
    n->waiting_end = &n->waiting;
    n->backlog_end = &n->backlog;
    n->tick_ms = 0;
    n->started_ms = n->founded_ms = sim->now_ms;
    n->joined_ms = n->stale_epoch = 0;
    trace(sim, "%s: starts, creation %u", n->name, n->creation);
    for (uint32_t cap = 0; cap < sim->caps; cap++)
        if (caps >> cap & 1)
            node_register(sim, number, cap, true);
    for (uint16_t other = 0; !sim->at_once && other < sim->node_count; other++)
        if (other != number && sim->nodes[other].state != NODE_ABSENT)
            sim_net_dial(sim, number, other, sim_between(sim, 1, 60));
    node_begin(sim, n);
    node_settle(sim, n);
}

void node_free(struct sim *sim, uint16_t number)
{
    struct node *n = &sim->nodes[number];
    cluster_destroy(n->cluster);
    n->cluster = NULL;
    while (n->waiting != NULL) {
        struct waiting *next = n->waiting->next;
        free(n->waiting);
        n->waiting = next;
    }
    while (n->backlog != NULL) {
        struct event *next = n->backlog->next;
        sim_event_free(sim, n->backlog);
        n->backlog = next;
    }
    for (uint32_t cap = 0; cap < sim->caps; cap++) {
        free(n->held[cap]);
        n->held[cap] = NULL;
    }
    free(n->peer_of);
    free(n->node_of);
    free(n->processes);
    free(n->store);
    free(n->known);
    free(n->given);
    n->peer_of = n->node_of = NULL;
    n->processes = NULL;
    n->store = NULL;
    n->known = n->given = NULL;
    n->given_count = n->given_room = 0;
}

static bool has_snapshots(const struct sim *sim, const struct node *n, uint32_t cap)
{
    for (uint32_t id = 0; id < sim->ids; id++)
        if (n->store[cap * SIM_IDS_MAX + id].there)
            return true;
    return false;
}

/* Whether any node has the capability, as far as this node knows. */
static bool is_elsewhere(const struct node *n, uint32_t cap)
{
    mesh_bytes names[CLUSTER_MEMBERS_MAX];
    return cluster_nodes(n->cluster, sim_capability(cap), names) > 0;
}

/* Allows the loss of the snapshots that a drained node could not hand over, because no reachable node has their
 * capability. */
static void take_along(struct sim *sim, const struct node *n)
{
    for (uint32_t cap = 0; cap < sim->caps; cap++) {
        if (!has_snapshots(sim, n, cap) || is_elsewhere(n, cap))
            continue;
        sim->forgetful = true;
        for (uint32_t id = 0; id < sim->ids; id++) {
            history_forgive(sim, n->store[cap * SIM_IDS_MAX + id].version);
            history_forgive(sim, n->known[cap * SIM_IDS_MAX + id]);
        }
    }
}

/* Crashes a node. If `slowly` is set, its peers get no connection reset, and notice the dead links only by a
 * timeout. */
void node_crash(struct sim *sim, uint16_t number, bool slowly)
{
    struct node *n = &sim->nodes[number];
    trace(sim, "%s: crashes", n->name);
    if (n->cluster == NULL) /* An Elixir node has no versions to lose. */
        ;
    else if (n->draining)
        take_along(sim, n); /* This is repeated, because snapshots may have arrived after the drain. */
    else
        history_forgive_all(sim, n);
    for (uint16_t other = 0; other < sim->node_count; other++) {
        if (other == number || sim->nodes[other].state == NODE_ABSENT)
            continue;
        struct wire *w = wire_of(sim, number, other);
        w->seen[number > other] = false;
        if (w->up && !w->breaking)
            net_break(sim, number, other, slowly ? 900 : 1, slowly ? 1500 : 30);
        w->up = false;
    }
    node_free(sim, number);
    n->state = NODE_DOWN;
    sim->forgetful = sim->forgetful || !n->drained; /* A drained node has handed all its states over. */
}

void node_register(struct sim *sim, uint16_t number, uint32_t cap, bool on)
{
    struct node *n = &sim->nodes[number];
    trace(sim, "%s: capability %u %s", n->name, cap, on ? "on" : "off");
    const struct cluster_capability own = {
        .strategy = MESH_CAPPED, .shards = sim->options.shards, .weight = 1 + number % 3};
    if (on)
        (void)cluster_register(n->cluster, sim_capability(cap), &own);
    else
        (void)cluster_unregister(n->cluster, sim_capability(cap));
}

void node_drain(struct sim *sim, uint16_t number)
{
    trace(sim, "%s: drains", sim->nodes[number].name);
    sim->nodes[number].draining = true;
    cluster_drain(sim->nodes[number].cluster);
}

/* ---- requests ---- */

static struct waiting *wait_here(struct node *n, const struct packet *request, uint16_t from)
{
    struct waiting *w = must_calloc(1, sizeof *w);
    w->request = *request;
    w->from = from;
    *n->waiting_end = w;
    n->waiting_end = &w->next;
    return w;
}

/* Parks a request whose process has ended before handling it. */
void node_wait(struct node *n, const struct packet *request)
{
    wait_here(n, request, n->number);
}

/* How many nodes had forwarded a call when it first came to this one. */
static uint8_t way_before(const struct call *call, const struct node *n)
{
    uint8_t count = 0;
    while (n->number != call->origin && count < call->way_count && call->way[count] != n->number)
        count++;
    return count;
}

void node_send_back(struct sim *sim, struct node *n, struct packet *answer)
{
    const struct call *call = &sim->calls[answer->call % SIM_CALLS_KEPT];
    const uint8_t before = way_before(call, n);
    const bool direct = before == 0 || net_up(sim, n->number, call->origin);
    sim_net_send(sim, n->number, direct ? call->origin : call->way[before - 1], answer);
}

static void send_request(struct sim *sim, struct node *n, const struct packet *request, uint16_t to, bool followed)
{
    struct call *call = &sim->calls[request->call % SIM_CALLS_KEPT];
    struct packet *p = packet_new(sim, PACKET_REQUEST);
    call->way_count = way_before(call, n);
    if (n->number != call->origin && call->way_count < SIM_WAY_MAX)
        call->way[call->way_count++] = n->number;
    *p = *request;
    p->parked_ms = 0;
    p->hops = (uint8_t)(request->hops + 1);
    if (p->hops > sim->result.most_hops)
        sim->result.most_hops = p->hops;
    p->followed = followed;
    p->clock = cluster_clock(n->cluster);
    sim_net_send(sim, n->number, n->node_of[to], p);
}

static void moved(struct sim *sim, struct node *n, const struct packet *p);

/* Sends a refusal or a redirection to the node where the call began. */
static void answer(struct sim *sim, struct node *n, const struct packet *request, enum packet_kind kind, int error,
                   uint16_t whom)
{
    const struct call *call = &sim->calls[request->call % SIM_CALLS_KEPT];
    if (call->origin == n->number) {
        if (kind == PACKET_REPLY)
            load_reply(sim, request->call, error, 0);
        else /* The request was forwarded back to its own origin. */
            moved(sim, n, &(struct packet){.call = request->call, .hops = request->hops, .node = whom});
        return;
    }
    struct packet *p = packet_new(sim, kind);
    p->call = request->call;
    p->error = error;
    p->node = whom;
    p->hops = request->hops;
    p->clock = cluster_clock(n->cluster);
    node_send_back(sim, n, p);
}

/* Whether a request must wait at its origin behind an earlier one for its id, as in node/core/calls/request_routing.c.
 * A route can appear without CLUSTER_WAKE, and the request would otherwise overtake those that were parked before. */
static bool waits_behind(const struct sim *sim, const struct node *n, const struct call *call,
                         const struct cluster_request *r, enum cluster_decision where)
{
    const bool relayed = where == CLUSTER_TO && cluster_needs_relay(n->cluster, r->key.capability, r->key.shard);
    if (call->origin != n->number || r->from != 0 || r->hops != 0 || where == CLUSTER_REFUSED || relayed)
        return false;
    for (const struct waiting *w = n->waiting; w != NULL; w = w->next) {
        const struct call *before = &sim->calls[w->request.call % SIM_CALLS_KEPT];
        if (before->serial == w->request.call && !before->done && !before->indirect && w->from == n->number &&
            before->cap == call->cap && before->id == call->id)
            return true;
    }
    return false;
}

/* Routes a request: serves, forwards, parks or refuses it. `from` is the node that sent it, or this node. */
static void route(struct sim *sim, struct node *n, const struct packet *request, uint16_t from, uint16_t hint)
{
    struct call *call = &sim->calls[request->call % SIM_CALLS_KEPT];
    char id[16];
    bool local = from == n->number;
    const uint64_t parked_ms = local ? call->parked_ms : request->parked_ms;
    if (call->serial != request->call || call->done)
        return; /* The call has already ended. */
    struct cluster_request r = {.from = local             ? 0
                                        : from == NOWHERE ? NOWHERE
                                                          : n->peer_of[from],
                                .hint = hint,
                                .hops = request->hops,
                                .moved = !call->cast && !call->elsewhere,
                                .followed = request->followed,
                                .waited_ms = parked_ms != 0 && !call->cast ? sim->now_ms - parked_ms : 0};
    r.key = (struct cluster_key){sim_capability(call->cap), mesh_str("Counter"), sim_id(call->id, id),
                                 sim_shard(sim, call->id)};
    if (!local && r.from == 0)
        r.from = NOWHERE; /* The link to the sender is down. */
    uint16_t peer = 0;
    int error = MESH_OK;
    enum cluster_decision where = cluster_route(n->cluster, &r, &peer, &error);
    if (waits_behind(sim, n, call, &r, where))
        where = CLUSTER_WAIT;
    trace(sim, "%s: call %u to %u/%u, %u hops, from %s: route %d, %s", n->name, request->call, call->cap, call->id,
          request->hops, local ? "here" : "elsewhere", (int)where, sim->nodes[n->node_of[peer]].name);
    switch (where) {
    case CLUSTER_SERVE:
        process_deliver(sim, n, request);
        break;
    case CLUSTER_TO:
        send_request(sim, n, request, peer, false);
        break;
    case CLUSTER_FOLLOW:
        send_request(sim, n, request, peer, true);
        break;
    case CLUSTER_MOVED:
        answer(sim, n, request, PACKET_MOVED, 0, n->node_of[peer]);
        break;
    case CLUSTER_WAIT:
        wait_here(n, request, from)->request.parked_ms = parked_ms != 0 ? parked_ms : sim->now_ms;
        if (local && parked_ms == 0)
            call->parked_ms = sim->now_ms;
        break;
    case CLUSTER_REFUSED:
        answer(sim, n, request, PACKET_REPLY, error, 0);
        break;
    }
}

void node_route(struct sim *sim, struct node *n, const struct packet *request, uint16_t from)
{
    route(sim, n, request, from, 0);
}

/* Prepares a parked request of another node for rerouting. It gets one more hop, and may also return to its sender. */
static void go_once_more(struct sim *sim, struct waiting *w)
{
    w->from = NOWHERE;
    if (w->request.hops >= CLUSTER_HOPS_MAX)
        w->request.hops = CLUSTER_HOPS_MAX - 1;
    sim->calls[w->request.call % SIM_CALLS_KEPT].indirect = true;
}

static void wake(struct sim *sim, struct node *n)
{
    const uint32_t woken = n->woken;
    struct waiting *list = n->waiting;
    n->woken = 0;
    n->waiting = NULL;
    n->waiting_end = &n->waiting;
    while (list != NULL) {
        struct waiting *w = list;
        list = w->next;
        if (!(woken >> sim->calls[w->request.call % SIM_CALLS_KEPT].cap & 1)) {
            w->next = NULL;
            *n->waiting_end = w;
            n->waiting_end = &w->next;
            continue;
        }
        if (w->from == n->number)
            w->request.hops = 0;
        else
            go_once_more(sim, w);
        route(sim, n, &w->request, w->from, 0);
        free(w);
    }
}

static void moved(struct sim *sim, struct node *n, const struct packet *p)
{
    struct packet request = {.kind = PACKET_REQUEST, .call = p->call, .hops = p->hops};
    if (p->node == n->number || n->peer_of[p->node] == 0)
        route(sim, n, &request, n->number, 0);
    else
        route(sim, n, &request, n->number, n->peer_of[p->node]);
}

/* ---- actions ---- */

static uint32_t cap_number(mesh_bytes name)
{
    return (uint32_t)(((const char *)name.data)[0] - 'a');
}

static uint32_t id_number(mesh_bytes id)
{
    char text[16] = {0};
    memcpy(text, (const char *)id.data + 1, id.len - 1);
    return (uint32_t)strtoul(text, NULL, 10);
}

static uint32_t place_of(const struct cluster_action *a)
{
    return cap_number(a->key.capability) * SIM_IDS_MAX + id_number(a->key.id);
}

/* Decodes the process state that an action carries. */
static struct snapshot read_state(struct sim *sim, const struct node *n, const struct cluster_action *a)
{
    const struct cluster_state *s = &a->state;
    int64_t version = 0;
    const mesh_term term = {s->snapshot.data, s->snapshot.len, NULL};
    if (mesh_match(term, "~i", &version) != MESH_OK)
        check_broken(sim, &sim->result.protocol_errors, "%s adopts a malformed snapshot", n->name);
    return (struct snapshot){true, (uint32_t)version, s->epoch,
                             s->age_ms == CLUSTER_UNCHANGED ? 0
                             : s->age_ms < sim->now_ms      ? sim->now_ms - s->age_ms
                                                            : 1};
}

/* Adopts a state from another node. If this node already has one, running or stored, the two are merged. */
static void adopt(struct sim *sim, struct node *n, const struct cluster_action *a)
{
    struct snapshot *stored = &n->store[place_of(a)];
    struct process *p = &n->processes[place_of(a)];
    const struct snapshot s = read_state(sim, n, a);
    sim->result.parcels++;
    if (p->live && a->kind == CLUSTER_CONFLICT)
        sim_process_meet_alive(sim, n, p, &s);
    else if (stored->there)
        sim_process_meet(sim, n, stored, &s);
    else
        *stored = s;
    history_had(sim, n, place_of(a), p->live ? p->state.version : stored->version);
}

static void note(struct sim *sim, struct node *n, const struct cluster_action *a)
{
    trace(sim, "%s: note %d, peer %s, number %llu %.*s", n->name, (int)a->note,
          a->peer ? sim->nodes[n->node_of[a->peer]].name : "-", (unsigned long long)a->number, (int)a->text.len,
          (const char *)a->text.data);
    if (a->note == CLUSTER_NOTE_UNBACKED)
        check_unbacked(sim, n);
    if (a->note == CLUSTER_NOTE_FORCED) {
        wire_of(sim, n->number, n->node_of[a->peer])->forced_ms = sim->now_ms;
        sim->result.forced += a->number;
        sim->forgetful = true;
    }
}

static void hold(struct sim *sim, struct node *n, const struct cluster_action *a)
{
    uint32_t cap = cap_number(a->capability);
    trace(sim, "%s: holds %.*s/%u, epoch %llx", n->name, (int)a->capability.len, (const char *)a->capability.data,
          a->shard, (unsigned long long)a->epoch);
    n->held[cap][a->shard] = a->epoch;
    sim_process_hold(sim, n, cap, a->shard);
    sim->result.holds++;
    check_hold(sim, n, cap, a->shard);
}

/* Whether a message is a parcel. Only its first fields are read, since most messages are not, and parsing is slow. */
static bool is_parcel(mesh_bytes message)
{
    mesh_reader r = mesh_reader_of((mesh_term){message.data, message.len, NULL});
    uint32_t arity;
    uint64_t version;
    return mesh_read_tuple(&r, &arity) == MESH_OK && mesh_read_atom_named(&r, "mesh") == MESH_OK &&
           mesh_read_uint(&r, &version) == MESH_OK && mesh_read_atom_named(&r, "parcel") == MESH_OK;
}

/* Records that a node has had the states in a parcel that it sends or receives, even if it only forwards them. */
static void note_parcels(struct sim *sim, struct node *n, mesh_bytes message)
{
    struct cluster_message m;
    uint32_t arity;
    int error = is_parcel(message) ? message_read(message, &m) : MESH_ENOMATCH;
    if (error)
        return;
    struct items it = message_items(&m, F_ITEMS);
    while (message_items_next(&it, 4, &arity, &error)) {
        int64_t version = 0;
        (void)items_number(&it, UINT32_MAX, &error);
        (void)items_bytes(&it, &error);
        const uint32_t id = id_number(items_bytes(&it, &error));
        (void)items_number(&it, INT64_MAX, &error);
        const mesh_bytes state = arity > 4 ? items_bytes(&it, &error) : (mesh_bytes){NULL, 0};
        items_close(&it, arity, arity > 4 ? 5 : 4, &error);
        const mesh_term term = {state.data, state.len, NULL};
        if (state.len > 0 && mesh_match(term, "~i", &version) == MESH_OK)
            history_had(sim, n, cap_number(message_bytes(&m, F_CAP)) * SIM_IDS_MAX + id, (uint32_t)version);
    }
}

static void trace_message(const struct sim *sim, const struct node *n, const char *way, uint16_t other,
                          mesh_bytes message)
{
    char text[2000];
    if (sim->options.trace)
        trace(sim, "%s %s %s: %s", n->name, way, sim->nodes[other].name,
              mesh_inspect_text((mesh_term){message.data, message.len, NULL}, text, sizeof text));
}

static void send(struct sim *sim, struct node *n, const struct cluster_action *a)
{
    struct packet *p = packet_new(sim, PACKET_MESSAGE);
    p->bytes = block_hold(a->block);
    if (sim->options.faults & SIM_STALL && is_parcel(a->message))
        net_stall(sim, n->number, n->node_of[a->peer]);
    note_parcels(sim, n, a->message);
    trace_message(sim, n, "->", n->node_of[a->peer], a->message);
    sim_net_send(sim, n->number, n->node_of[a->peer], p);
}

static void act(struct sim *sim, struct node *n, const struct cluster_action *a)
{
    switch (a->kind) {
    case CLUSTER_SEND:
        send(sim, n, a);
        break;
    case CLUSTER_HOLD:
        hold(sim, n, a);
        break;
    case CLUSTER_RELEASE:
        trace(sim, "%s: releases %.*s/%u", n->name, (int)a->capability.len, (const char *)a->capability.data, a->shard);
        n->held[cap_number(a->capability)][a->shard] = 0;
        if (a->wipes)
            process_wipe(sim, n, cap_number(a->capability), a->shard);
        else
            process_release(sim, n, cap_number(a->capability), a->shard);
        break;
    case CLUSTER_ADOPT:
        adopt(sim, n, a);
        break;
    case CLUSTER_CONFLICT:
        trace(sim, "%s: conflicting snapshot of %u/%u", n->name, cap_number(a->key.capability), id_number(a->key.id));
        sim->result.conflicts++;
        adopt(sim, n, a);
        break;
    case CLUSTER_OUTDATE:
        trace(sim, "%s: outdates %.*s/%u", n->name, (int)a->capability.len, (const char *)a->capability.data, a->shard);
        sim_process_outdate(sim, n, cap_number(a->capability), a->shard);
        break;
    case CLUSTER_ELSEWHERE: /* the model has no stores */
    case CLUSTER_PAUSE:     /* the model routes every request anew */
    case CLUSTER_SUPERSEDE: /* the model has no deferred replies, and finishes its short queue */
        break;
    case CLUSTER_RENEW:
        n->stale_epoch = 0;
        break;
    case CLUSTER_BUSY_ELSEWHERE:
        if (process_of(n, cap_number(a->key.capability), id_number(a->key.id))->live)
            cluster_report_local(n->cluster, &a->key);
        break;
    case CLUSTER_WAKE:
        n->woken |= 1U << cap_number(a->capability);
        break;
    case CLUSTER_STAMP:
    case CLUSTER_GIVE_UP:
    case CLUSTER_TRUST: /* the simulated nodes have no database */
    case CLUSTER_DIAL:  /* the simulated network restores every link by itself */
        break;
    case CLUSTER_CLOSE:
        net_break(sim, n->number, n->node_of[a->peer], 1, 30);
        break;
    case CLUSTER_LOG:
        note(sim, n, a);
        break;
    case CLUSTER_DRAINED:
        trace(sim, "%s: drained", n->name);
        n->drained = true;
        take_along(sim, n);
        plan(sim, sim->now_ms + times_of(sim).linger_ms, EVENT_RESTART, n->number)->generation = n->creation;
        break;
    }
}

void node_begin(struct sim *sim, struct node *n)
{
    cluster_begin(n->cluster, sim->now_ms, wall(sim, n));
}

/* Checks the invariants after each step of the state machine: an event, a run or an action, but not the mere routing of
 * a request. A check visits every member and shard, so runs with many of either check only a sample of the steps. */
static void check_invariants(struct sim *sim, struct node *n)
{
    const uint32_t every = sim->node_count > 64 ? 256 : sim->options.shards > 256 ? 32 : 1;
    if (!n->unchecked || sim->result.invariants > 0)
        return;
    n->unchecked = false;
    if (++sim->steps % every != 0)
        return;
    const char *violated = cluster_check(n->cluster);
    if (violated != NULL)
        check_broken(sim, &sim->result.invariants, "%s violates the invariant: %s", n->name, violated);
}

/* Hashes where this node would send its own requests to a sample of the ids. Never 0. */
static uint64_t digest_routes(const struct sim *sim, struct node *n)
{
    enum { SAMPLED_IDS = 16 };
    uint64_t digest = 0;
    for (uint32_t i = 0; i < sim->caps * SAMPLED_IDS; i++) {
        char id[16];
        const uint32_t number = i / sim->caps % sim->ids;
        const struct cluster_request r = {
            .key = {sim_capability(i % sim->caps), mesh_str("Counter"), sim_id(number, id), sim_shard(sim, number)}};
        uint16_t peer = 0;
        int error = MESH_OK;
        const enum cluster_decision where = cluster_route(n->cluster, &r, &peer, &error);
        digest = digest * 1000003 + (uint64_t)where * CLUSTER_MEMBERS_MAX + peer;
    }
    return digest << 1 | 1;
}

/* Runs a steady cluster, and checks that its routes stay the same if it emits no action. A real node relies on that to
 * keep its cached routes. */
static void settle_steady(struct sim *sim, struct node *n)
{
    const uint64_t before = n->routes != 0 ? n->routes : digest_routes(sim, n), actions = sim->actions;
    node_settle(sim, n);
    if (sim->actions != actions)
        return;
    n->routes = digest_routes(sim, n);
    if (n->routes != before)
        check_broken(sim, &sim->result.invariants, "%s has changed a route while it was steady", n->name);
}

void node_settle(struct sim *sim, struct node *n)
{
    struct cluster_action a;
    n->routes = 0;
    do {
        n->unchecked |= cluster_wake_ms(n->cluster) <= sim->now_ms;
        cluster_run(n->cluster);
        while (cluster_next(n->cluster, &a)) {
            act(sim, n, &a);
            sim->actions++;
            n->unchecked = true;
        }
        check_invariants(sim, n);
        if (n->woken != 0)
            wake(sim, n);
    } while (cluster_wake_ms(n->cluster) <= sim->now_ms);
    uint64_t ms = cluster_wake_ms(n->cluster);
    if (n->tick_ms <= sim->now_ms || ms < n->tick_ms) {
        n->tick_ms = ms;
        plan(sim, ms, EVENT_TICK, n->number)->generation = n->creation;
    }
}

/* ---- events ---- */

static void pass_back(struct sim *sim, struct node *n, const struct packet *answer)
{
    struct packet *copy = packet_new(sim, answer->kind);
    *copy = *answer;
    node_send_back(sim, n, copy);
}

static void deliver(struct sim *sim, struct node *n, const struct event *e)
{
    struct packet *p = e->packet;
    const struct wire *w = wire_of(sim, e->node, e->other);
    bool received = w->up || e->a; /* e->a is set if the packet reached a paused node before the link broke. */
    if (p->generation != w->generation || !net_up(sim, e->node, e->other) || !received)
        return;
    if (p->kind == PACKET_MESSAGE) {
        const mesh_bytes message = {p->bytes->bytes, p->bytes->len};
        trace_message(sim, n, "<-", e->other, message);
        int error = cluster_receive(n->cluster, n->peer_of[e->other], message);
        note_parcels(sim, n, message);
        if (error)
            check_broken(sim, &sim->result.protocol_errors, "%s refuses a message of %s: %s", n->name,
                         sim->nodes[e->other].name, mesh_error_name(error));
        return;
    }
    cluster_clock_seen(n->cluster, p->clock);
    if (p->kind == PACKET_REQUEST)
        node_route(sim, n, p, e->other);
    else if (sim->calls[p->call % SIM_CALLS_KEPT].origin != n->number)
        pass_back(sim, n, p);
    else if (p->kind == PACKET_REPLY)
        load_reply(sim, p->call, p->error, p->version);
    else
        moved(sim, n, p);
}

static bool stale(const struct node *n, const struct event *e)
{
    bool own =
        e->kind == EVENT_TICK || e->kind == EVENT_HANDLED || e->kind == EVENT_RELEASE || e->kind == EVENT_RELEASED;
    return n->cluster == NULL || (own && e->generation != n->creation);
}

static void handle(struct sim *sim, struct node *n, struct event *e)
{
    if (stale(n, e))
        return;
    node_begin(sim, n);
    n->unchecked |= e->kind == EVENT_DELIVER ? e->packet->kind == PACKET_MESSAGE : e->kind != EVENT_HANDLED;
    if (e->kind == EVENT_DELIVER)
        deliver(sim, n, e);
    else if (e->kind == EVENT_LINK_UP || e->kind == EVENT_LINK_DOWN)
        net_link_event(sim, e);
    else if (e->kind == EVENT_HANDLED)
        process_handled(sim, e);
    else if (e->kind == EVENT_RELEASE)
        process_release_now(sim, n, e->a, e->b);
    else if (e->kind == EVENT_RELEASED)
        cluster_released(n->cluster, sim_capability(e->a), e->b);
    if (e->kind != EVENT_TICK)
        n->routes = 0;
    if (e->kind == EVENT_TICK && cluster_is_steady(n->cluster)) {
        settle_steady(sim, n);
    } else if (!sim->at_once || e->kind == EVENT_TICK) {
        node_settle(sim, n);
    } else if (n->tick_ms != sim->now_ms + 1) {
        /* During the set-up of a large cluster, many events share a millisecond. One run follows them all. */
        n->tick_ms = sim->now_ms + 1;
        plan(sim, n->tick_ms, EVENT_TICK, n->number)->generation = n->creation;
    }
}

/* Handles a node's event and frees it. A paused node queues the event until it resumes. */
void node_event(struct sim *sim, struct event *e)
{
    struct node *n = &sim->nodes[e->node];
    if (n->state == NODE_PAUSED) {
        if (e->kind == EVENT_DELIVER)
            e->a = wire_of(sim, e->node, e->other)->up;
        e->next = NULL;
        *n->backlog_end = e;
        n->backlog_end = &e->next;
        return;
    }
    handle(sim, n, e);
    sim_event_free(sim, e);
}
