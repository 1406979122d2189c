/* Model of the runtime's processes (actors): each has a mailbox, runs one handler at a time, and has a counter as
 * state.
 *
 * A process starts at its first request in a held shard, from a snapshot if there is one. When its shard is released,
 * it handles the messages already in its mailbox and ends; later messages are routed again. */
#include <string.h>

#include "simulated/sim/sim.h"

static struct cluster_key key_of(const struct sim *sim, uint32_t cap, uint32_t id, char text[16])
{
    struct cluster_key key = {sim_capability(cap), mesh_str("Counter"), sim_id(id, text), sim_shard(sim, id)};
    return key;
}

static void tell_snapshot(struct sim *sim, struct node *n, uint32_t cap, uint32_t id, const struct snapshot *s)
{
    char text[16];
    mesh_buf buf;
    struct cluster_key key = key_of(sim, cap, id, text);
    mesh_buf_init(&buf);
    (void)mesh_put_uint(&buf, s->version);
    const struct cluster_state state = {.epoch = s->epoch,
                                        .age_ms = s->changed_ms > 1 ? sim->now_ms - s->changed_ms : CLUSTER_ANCIENT,
                                        .snapshot = mesh_buf_bytes(&buf)};
    trace(sim, "%s: ends %u/%u of shard %u with version %u", n->name, cap, id, key.shard, s->version);
    cluster_snapshot(n->cluster, &key, &state);
    mesh_buf_fini(&buf);
}

static void begin_handling(struct sim *sim, struct node *n, struct process *p, uint32_t cap, uint32_t id)
{
    uint32_t ms = sim_between(sim, 1, 10);
    if (sim->options.faults & SIM_BUSY && sim_chance(sim, 3))
        ms = sim_between(sim, 200, 2000);
    else if (sim->options.faults & SIM_RUSH && sim_chance(sim, 20))
        ms = sim_between(sim, 20, 300);
    p->handling = true;
    p->apart = history_is_apart(sim, n);
    struct event *e = plan(sim, sim->now_ms + ms, EVENT_HANDLED, n->number);
    e->generation = n->creation;
    e->a = cap * SIM_IDS_MAX + id;
    e->b = p->serial;
}

static void start(struct sim *sim, struct node *n, uint32_t cap, uint32_t id)
{
    struct process *p = process_of(n, cap, id);
    struct snapshot *s = &n->store[cap * SIM_IDS_MAX + id];
    uint32_t serial = p->serial + 1;
    *p = (struct process){.live = true, .serial = serial, .state = *s, .began = *s};
    p->state.epoch = n->held[cap][sim_shard(sim, id)];
    *s = (struct snapshot){.there = false};
    sim->result.activations++;
    trace(sim, "%s: starts %u/%u with version %u", n->name, cap, id, p->state.version);
    check_start(sim, n, cap, id);
}

static void wait_for_wake(struct sim *sim, struct node *n, uint32_t call)
{
    struct packet request = {.kind = PACKET_REQUEST, .call = call};
    struct call *c = &sim->calls[call % SIM_CALLS_KEPT];
    c->indirect = true; /* The call is rerouted, so its order is no longer checked. */
    if (c->serial == call && !c->done)
        node_wait(n, &request);
}

void process_deliver(struct sim *sim, struct node *n, const struct packet *request)
{
    struct call *call = &sim->calls[request->call % SIM_CALLS_KEPT];
    struct process *p = process_of(n, call->cap, call->id);
    call->indirect = call->indirect || request->hops > 1 || p->ending;
    if (!p->live && n->held[call->cap][sim_shard(sim, call->id)] == 0) {
        wait_for_wake(sim, n, request->call);
        return;
    }
    if (!p->live)
        start(sim, n, call->cap, call->id);
    if (p->count == MAILBOX)
        return; /* The request is dropped. For simplicity, its caller sees a timeout instead of a refusal. */
    if (call->cast && !call->indirect) {
        if (call->order <= p->cast_seen[call->client])
            check_broken(sim, &sim->result.disordered, "%s: cast %llu of client %u to %u/%u came after %llu", n->name,
                         (unsigned long long)call->order, call->client, call->cap, call->id,
                         (unsigned long long)p->cast_seen[call->client]);
        p->cast_seen[call->client] = call->order;
    }
    if (call->cast)
        trace(sim, "%s: cast %llu of client %u to %u/%u, %u hops%s", n->name, (unsigned long long)call->order,
              call->client, call->cap, call->id, request->hops, p->ending ? ", ends" : "");
    call->came_ms = sim->now_ms;
    p->mail[p->count++] = request->call;
    if (!p->handling)
        begin_handling(sim, n, p, call->cap, call->id);
}

static void run(struct sim *sim, struct node *n, struct process *p, uint32_t number)
{
    struct call *call = &sim->calls[number % SIM_CALLS_KEPT];
    if (call->serial != number)
        return;
    if (++call->ran > 1)
        check_broken(sim, &sim->result.ran_twice, "%s: call %u ran again", n->name, number);
    p->state.version = history_update(sim, n, call->cap, call->id, p->state.version,
                                      p->ending || p->apart || call->came_ms <= n->told_ms);
    sim->versions[p->state.version].joining |= p->outdated;
    p->state.changed_ms = p->outdated ? 1 : sim->now_ms;
    p->outdated = false;
    if (call->cast)
        return;
    if (call->origin == n->number) {
        load_reply(sim, number, MESH_OK, p->state.version);
        return;
    }
    struct packet *reply = packet_new(sim, PACKET_REPLY);
    reply->call = number;
    reply->version = p->state.version;
    reply->epoch = p->state.epoch;
    reply->clock = cluster_clock(n->cluster);
    node_send_back(sim, n, reply);
}

void sim_process_meet(struct sim *sim, const struct node *n, struct snapshot *mine, const struct snapshot *theirs)
{
    const bool close = mine->changed_ms != 0 && theirs->changed_ms != 0 &&
                       mine->changed_ms < theirs->changed_ms + SIM_CLOSE_MS &&
                       theirs->changed_ms < mine->changed_ms + SIM_CLOSE_MS;
    const bool stays =
        close && mine->epoch != theirs->epoch ? mine->epoch > theirs->epoch : mine->changed_ms >= theirs->changed_ms;
    const struct snapshot *lost = stays ? theirs : mine;
    history_meet(sim, n, stays ? mine->version : theirs->version, lost->version, lost->changed_ms == 1);
    if (!stays)
        *mine = (struct snapshot){mine->there, theirs->version, theirs->epoch, theirs->changed_ms};
}

/* Merges a state from another node into a running process, as actor/state/merge.c does. */
void sim_process_meet_alive(struct sim *sim, const struct node *n, struct process *p, const struct snapshot *theirs)
{
    const uint64_t epoch = p->state.epoch;
    if (p->began.there && p->began.version == theirs->version && p->began.epoch == theirs->epoch)
        return;
    p->state.epoch = p->began.there && p->began.version == p->state.version ? p->began.epoch : theirs->epoch;
    sim_process_meet(sim, n, &p->state, theirs);
    p->state.epoch = epoch;
    if (p->state.version == theirs->version) {
        p->began = *theirs;
        p->outdated = false;
    }
}

static void end(struct sim *sim, struct node *n, uint32_t cap, uint32_t id)
{
    struct process *p = process_of(n, cap, id);
    struct snapshot *s = &n->store[cap * SIM_IDS_MAX + id];
    p->live = p->ending = p->handling = false;
    if (s->there) /* A state has arrived from an activation on another node. */
        sim_process_meet(sim, n, &p->state, s);
    tell_snapshot(sim, n, cap, id, &p->state);
    s->there = false;
    for (uint32_t i = 0; i < p->count; i++)
        wait_for_wake(sim, n, p->mail[i]);
    p->count = 0;
}

void process_handled(struct sim *sim, const struct event *e)
{
    struct node *n = &sim->nodes[e->node];
    uint32_t cap = e->a / SIM_IDS_MAX, id = e->a % SIM_IDS_MAX;
    struct process *p = process_of(n, cap, id);
    if (!p->live || p->serial != e->b)
        return;
    uint32_t call = p->mail[0];
    memmove(p->mail, p->mail + 1, --p->count * sizeof *p->mail);
    p->handling = false;
    run(sim, n, p, call);
    if (p->ending && --p->to_handle == 0)
        end(sim, n, cap, id);
    else if (p->count > 0)
        begin_handling(sim, n, p, cap, id);
}

/* Gives the shard's new epoch to its running processes. One that is ending keeps the epoch that the shard had when it
 * was asked to end. */
void sim_process_hold(struct sim *sim, struct node *n, uint32_t cap, uint32_t shard)
{
    for (uint32_t id = 0; id < sim->ids; id++) {
        struct process *p = process_of(n, cap, id);
        if (p->live && !p->ending && sim_shard(sim, id) == shard)
            p->state.epoch = n->held[cap][shard];
    }
}

/* Performs CLUSTER_OUTDATE: marks the shard's states as older than any other. That also applies to the change of a
 * handler that is already running. */
void sim_process_outdate(struct sim *sim, struct node *n, uint32_t cap, uint32_t shard)
{
    for (uint32_t id = 0; id < sim->ids; id++) {
        struct process *p = process_of(n, cap, id);
        if (sim_shard(sim, id) != shard)
            continue;
        struct snapshot *s = &n->store[cap * SIM_IDS_MAX + id];
        p->state.changed_ms = p->live && p->state.changed_ms != 0;
        s->changed_ms = s->there && s->changed_ms != 0;
        p->outdated = p->handling;
    }
}

static void plan_for_shard(struct sim *sim, struct node *n, uint32_t in_ms, enum event_kind kind, uint32_t cap,
                           uint32_t shard)
{
    struct event *e = plan(sim, sim->now_ms + in_ms, kind, n->number);
    e->generation = n->creation;
    e->a = cap;
    e->b = shard;
}

void process_release_now(struct sim *sim, struct node *n, uint32_t cap, uint32_t shard)
{
    char text[16];
    for (uint32_t id = 0; id < sim->ids; id++) {
        struct process *p = process_of(n, cap, id);
        struct snapshot *s = &n->store[cap * SIM_IDS_MAX + id];
        if (sim_shard(sim, id) != shard)
            continue;
        if (p->live && p->handling) {
            struct cluster_key key = key_of(sim, cap, id, text);
            if (!p->ending)
                p->to_handle = p->count;
            p->ending = true;
            trace(sim, "%s: process %u/%u is busy", n->name, cap, id);
            cluster_busy(n->cluster, &key);
        } else if (p->live) {
            end(sim, n, cap, id);
        } else if (s->there) {
            s->there = false;
            tell_snapshot(sim, n, cap, id, s);
        }
    }
    plan_for_shard(sim, n, sim_below(sim, 12), EVENT_RELEASED, cap, shard);
}

void process_wipe(struct sim *sim, struct node *n, uint32_t cap, uint32_t shard)
{
    for (uint32_t id = 0; id < sim->ids; id++)
        if (sim_shard(sim, id) == shard)
            n->store[cap * SIM_IDS_MAX + id].there = false;
    plan_for_shard(sim, n, sim_below(sim, 12), EVENT_RELEASED, cap, shard);
}

void process_release(struct sim *sim, struct node *n, uint32_t cap, uint32_t shard)
{
    if (sim->options.faults & SIM_RUSH && sim_chance(sim, 50))
        plan_for_shard(sim, n, sim_below(sim, 80), EVENT_RELEASE, cap, shard);
    else
        process_release_now(sim, n, cap, shard);
}
