/* Model of an Elixir Mesh 0.1.4 node, with the same steps in the same order as its source.
 *
 * The node has a table of all nodes' capabilities, updated by peers and by registrations. When a peer connects, the
 * node clears that peer's entry and, once Elixir Mesh runs there, sends it the whole table. Shard ownership is a
 * function of the table, without claims. A per-shard process starts actors if this node has any of the shard's
 * capabilities, even for a request to a capability that it lacks. A registration makes the old owners stop their
 * actors, and is announced last. It fails if a node is lost while it is called: the entry then stays unannounced, and
 * the nodes stay in the rebalancing mode.
 *
 * Not modelled: timeouts of ten seconds or more, and the cleanup of misplaced actors once a minute. */
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "simulated/sim/mixed.h"

enum {
    BEAM_AGAIN_MS = 50,     /* the interval at which a peer is asked whether Elixir Mesh runs there */
    BEAM_GIVE_UP_MS = 2000, /* An update for a peer is dropped if Elixir Mesh has not started there by then. */
    BEAM_SYNC_MS = 60,      /* the longest duration of a pass over all shards */
    BEAM_ASK_MS = 5,        /* the interval of the checks whether a registration has ended */
    BEAM_STEPS = 4,
};

/* A pending update: node `to` is to be told that node `about` has the capabilities `caps`. */
struct beam_task {
    struct beam_task *next;
    uint32_t number;
    uint16_t to, about;
    uint32_t caps;
    uint64_t until_ms;
};

/* The progress of a registration of capabilities, which calls the affected nodes in four steps. */
struct beam_round {
    bool on;
    uint32_t caps;
    uint32_t step;           /* 0: enter the rebalancing mode, 1: stop actors, 2: sync shards, 3: exit the mode */
    uint32_t left;           /* the nodes that this step still has to call, as bits */
    uint32_t called, failed; /* the numbers of finished and of failed calls in this step */
    uint32_t number;
    struct block *moved[MIXED_NODES]; /* per node, the shards that it loses */
};

struct beam {
    bool runs;               /* Elixir Mesh has started. Until then, the node only tracks its links. */
    bool up[MIXED_NODES];    /* per node, whether the link to it is up */
    bool known[MIXED_NODES]; /* per node, whether the table of capabilities has an entry for it */
    uint32_t has[MIXED_NODES];
    uint32_t moving; /* the capabilities that are in the rebalancing mode, and so not served, as bits */
    uint64_t owners[MIXED_WORDS];
    uint32_t syncs; /* the number of running passes over all shards */
    bool actors[SIM_CAPS_MAX][SIM_IDS_MAX];
    struct beam_task *tasks;
    struct beam_round round;
    uint32_t last_number;
};

static void beam_go_on(struct sim *sim, struct node *n);
static void beam_called(struct sim *sim, struct node *n, bool ok);

void sim_beam_start(struct sim *sim, uint16_t number, uint32_t from_ms)
{
    struct node *n = &sim->nodes[number];
    n->beam = must_calloc(1, sizeof *n->beam);
    n->beam->runs = from_ms == 0;
    n->beam->known[number] = true;
    if (from_ms == 0)
        return;
    struct event *e = plan(sim, sim->now_ms + from_ms, EVENT_MIXED, number);
    e->generation = n->creation;
    e->a = MIXED_BEGINS;
}

bool beam_runs(const struct node *n)
{
    return n->beam->runs;
}

void sim_beam_kill_program(struct node *n)
{
    if (n->beam == NULL)
        return;
    while (n->beam->tasks != NULL) {
        struct beam_task *next = n->beam->tasks->next;
        free(n->beam->tasks);
        n->beam->tasks = next;
    }
    for (size_t i = 0; i < MIXED_NODES; i++)
        if (n->beam->round.moved[i] != NULL)
            block_release(n->beam->round.moved[i]);
    free(n->beam);
    n->beam = NULL;
}

/* ---- the table of capabilities ---- */

static uint32_t beam_nodes_for(const struct beam *b, uint32_t cap)
{
    uint32_t nodes = 0;
    for (uint32_t i = 0; i < MIXED_NODES; i++)
        nodes |= (uint32_t)(b->known[i] && b->has[i] >> cap & 1) << i;
    return nodes;
}

/* Returns the owner of a shard among `nodes` (bits), or UINT16_MAX if there are none. Elixir Mesh orders the nodes by
 * name, which here is the order of their numbers. */
static uint16_t beam_owner(uint32_t nodes, uint32_t shard)
{
    uint32_t at = nodes != 0 ? shard % (uint32_t)__builtin_popcount(nodes) : 0;
    for (uint32_t i = 0; i < MIXED_NODES; i++)
        if (nodes >> i & 1 && at-- == 0)
            return (uint16_t)i;
    return UINT16_MAX;
}

uint32_t beam_has(const struct node *n)
{
    return n->beam->has[n->number];
}

uint32_t beam_believes(const struct node *n, uint16_t other)
{
    return n->beam->known[other] ? n->beam->has[other] : 0;
}

/* ---- shards and actors ---- */

static void beam_sync_later(struct sim *sim, const struct node *n, uint32_t call, uint16_t from)
{
    struct event *e = plan(sim, sim->now_ms + sim_between(sim, 5, BEAM_SYNC_MS), EVENT_MIXED, n->number);
    n->beam->syncs++;
    e->generation = n->creation;
    e->a = MIXED_SYNCED;
    e->b = call;
    e->other = from;
}

/* Starts an owner process for each shard that belongs to this node in any capability. Stops the owners of all other
 * shards, and with them their actors. */
static void beam_sync(struct sim *sim, struct beam *b, uint16_t self)
{
    uint32_t nodes[SIM_CAPS_MAX];
    for (uint32_t cap = 0; cap < sim->caps; cap++)
        nodes[cap] = beam_nodes_for(b, cap);
    for (uint32_t shard = 0; shard < ELIXIR_SHARDS; shard++) {
        bool mine = false;
        for (uint32_t cap = 0; cap < sim->caps; cap++)
            mine = mine || beam_owner(nodes[cap], shard) == self;
        b->owners[shard / 64] = (b->owners[shard / 64] & ~((uint64_t)1 << shard % 64)) | (uint64_t)mine << shard % 64;
    }
    for (uint32_t id = 0; id < sim->ids; id++) {
        const uint32_t shard = sim_shard(sim, id);
        for (uint32_t cap = 0; cap < sim->caps && !(b->owners[shard / 64] >> shard % 64 & 1); cap++)
            b->actors[cap][id] = false;
    }
}

static void beam_stop(struct sim *sim, struct beam *b, uint16_t self, const struct block *bits)
{
    for (uint32_t cap = 0; cap < sim->caps; cap++)
        for (uint32_t id = 0; id < sim->ids; id++) {
            const uint32_t shard = sim_shard(sim, id);
            if (!b->actors[cap][id] || !(mixed_words(bits, cap)[shard / 64] >> shard % 64 & 1))
                continue;
            trace(sim, "%s: stops %u/%u", sim->nodes[self].name, cap, id);
            b->actors[cap][id] = false;
        }
}

bool beam_is_paused(const struct node *n, uint32_t cap)
{
    return n->beam->moving >> cap & 1;
}

bool beam_lives(const struct node *n, uint32_t cap, uint32_t id)
{
    return n->beam->actors[cap][id];
}

/* ---- updates to other nodes ---- */

static struct beam_task *beam_find_task(const struct beam *b, uint32_t number)
{
    struct beam_task *task = b->tasks;
    while (task != NULL && task->number != number)
        task = task->next;
    return task;
}

static void beam_drop_task(struct beam *b, struct beam_task *task)
{
    struct beam_task **at = &b->tasks;
    while (*at != task)
        at = &(*at)->next;
    *at = task->next;
    free(task);
}

/* Tells node `to` that node `about` has these capabilities. The update is sent only after `to` has confirmed that it
 * runs Mesh. */
static void beam_propagate(struct sim *sim, struct node *n, uint16_t to, uint16_t about, uint32_t caps)
{
    struct beam_task *task = must_calloc(1, sizeof *task);
    *task = (struct beam_task){.next = n->beam->tasks,
                               .number = ++n->beam->last_number,
                               .to = to,
                               .about = about,
                               .caps = caps,
                               .until_ms = sim->now_ms + BEAM_GIVE_UP_MS};
    n->beam->tasks = task;
    mixed_ask(sim, n->number, to, task->number, FUNCTION_WHEREIS, 0, 0, NULL);
}

static void beam_told_task(struct sim *sim, struct node *n, struct beam_task *task, bool runs)
{
    if (!runs && sim->now_ms < task->until_ms && n->beam->up[task->to]) {
        struct event *e = plan(sim, sim->now_ms + BEAM_AGAIN_MS, EVENT_MIXED, n->number);
        e->generation = n->creation;
        e->a = MIXED_PROBE;
        e->b = task->number;
        return;
    }
    if (runs)
        mixed_ask(sim, n->number, task->to, 0, FUNCTION_UPDATE, task->about, task->caps, NULL);
    beam_drop_task(n->beam, task);
}

void beam_link(struct sim *sim, struct node *n, uint16_t other, bool up)
{
    struct beam *b = n->beam;
    b->up[other] = up;
    if (!b->runs)
        return;
    if (up) {
        for (uint16_t i = 0; i < sim->node_count; i++)
            if (b->known[i] && i != other)
                beam_propagate(sim, n, other, i, b->has[i]);
    }
    b->known[other] = up;
    b->has[other] = 0;
    beam_sync_later(sim, n, 0, 0);
    if (!up && b->round.on && beam_callee(n) == other)
        beam_called(sim, n, false);
}

/* ---- a registration ---- */

bool beam_registers(const struct node *n)
{
    return n->beam->round.on;
}

uint16_t beam_callee(const struct node *n)
{
    return (uint16_t)__builtin_ctz(n->beam->round.left);
}

/* Returns the reachable nodes that have one of the capabilities being registered, as bits. */
static uint32_t beam_affected(const struct node *n)
{
    const struct beam *b = n->beam;
    uint32_t nodes = 0;
    for (uint32_t cap = 0; cap < SIM_CAPS_MAX; cap++)
        nodes |= b->round.caps >> cap & 1 ? beam_nodes_for(b, cap) : 0;
    for (uint32_t i = 0; i < MIXED_NODES; i++)
        if (i != n->number && !b->up[i])
            nodes &= ~(1U << i);
    return nodes;
}

static void beam_plan_moves(struct sim *sim, struct beam *b, const uint32_t *before)
{
    for (uint32_t cap = 0; cap < sim->caps; cap++) {
        const uint32_t now = beam_nodes_for(b, cap);
        for (uint32_t shard = 0; b->round.caps >> cap & 1 && shard < ELIXIR_SHARDS; shard++) {
            const uint16_t old = beam_owner(before[cap], shard), new = beam_owner(now, shard);
            if (old == UINT16_MAX || old == new)
                continue;
            if (b->round.moved[old] == NULL)
                b->round.moved[old] = mixed_bits();
            mixed_words(b->round.moved[old], cap)[shard / 64] |= (uint64_t)1 << shard % 64;
        }
    }
}

void beam_register(struct sim *sim, struct node *n, uint32_t caps)
{
    struct beam *b = n->beam;
    uint32_t before[SIM_CAPS_MAX];
    for (uint32_t cap = 0; cap < sim->caps; cap++)
        before[cap] = beam_nodes_for(b, cap);
    trace(sim, "%s: registers %x", n->name, caps);
    b->has[n->number] = caps;
    b->round.on = true;
    b->round.caps = caps;
    b->round.step = b->round.called = b->round.failed = 0;
    beam_plan_moves(sim, b, before);
    b->round.left = beam_affected(n);
    beam_go_on(sim, n);
}

static void beam_end_round(struct sim *sim, struct node *n, bool ok)
{
    struct beam *b = n->beam;
    trace(sim, "%s: registration %s", n->name, ok ? "succeeds" : "fails");
    sim->result.failed_registrations += !ok;
    b->round.on = false;
    for (uint16_t i = 0; i < sim->node_count; i++) {
        if (b->round.moved[i] != NULL)
            block_release(b->round.moved[i]);
        b->round.moved[i] = NULL;
        if (ok && b->up[i])
            beam_propagate(sim, n, i, n->number, b->round.caps);
    }
}

/* Continues the registration with its next call. Each step calls its nodes one at a time. */
static void beam_go_on(struct sim *sim, struct node *n)
{
    static const enum mixed_function functions[BEAM_STEPS] = {FUNCTION_ENTER, FUNCTION_STOP, FUNCTION_SYNC,
                                                              FUNCTION_EXIT};
    struct beam_round *r = &n->beam->round;
    while (r->left == 0) {
        /* The step that stops actors fails only if more than half of its calls do. The last step cannot fail. */
        const bool fails = r->step == 1 ? 2 * r->failed > r->called : r->failed > 0 && r->step < BEAM_STEPS - 1;
        if (fails || ++r->step == BEAM_STEPS) {
            beam_end_round(sim, n, !fails);
            return;
        }
        r->called = r->failed = 0;
        r->left = r->step == 1 ? 0 : beam_affected(n);
        for (uint32_t i = 0; i < MIXED_NODES && r->step == 1; i++)
            r->left |= (uint32_t)(r->moved[i] != NULL) << i;
    }
    const uint16_t to = beam_callee(n);
    if (to != n->number && !n->beam->up[to]) {
        beam_called(sim, n, false);
        return;
    }
    r->number = ++n->beam->last_number;
    mixed_ask(sim, n->number, to, r->number, functions[r->step], 0, r->caps,
              r->step == 1 ? block_hold(r->moved[to]) : NULL);
}

/* The call to the first remaining node of the step has ended. */
static void beam_called(struct sim *sim, struct node *n, bool ok)
{
    struct beam_round *r = &n->beam->round;
    r->left &= r->left - 1;
    r->called++;
    r->failed += !ok;
    beam_go_on(sim, n);
}

/* ---- requests of other nodes ---- */

static void beam_answer(struct sim *sim, const struct node *n, uint32_t number, uint16_t from, int error)
{
    const struct call *call = &sim->calls[number % SIM_CALLS_KEPT];
    if (error == MESH_EBUSY && sim->nodes[from].cluster != NULL) { /* a C node tries again */
        struct packet *p = packet_new(sim, PACKET_AGAIN);
        p->call = number;
        sim_net_send(sim, n->number, from, p);
        return;
    }
    if (call->origin == n->number) {
        load_reply(sim, number, error, 0);
        return;
    }
    struct packet *p = packet_new(sim, PACKET_REPLY);
    p->call = number;
    p->error = error;
    sim_net_send(sim, n->number, call->origin, p);
}

/* Models ActorOwner.call: the shard's owner process must exist, and starts the actor if necessary. */
static void beam_serve(struct sim *sim, struct node *n, uint32_t number, uint16_t from)
{
    const struct call *call = &sim->calls[number % SIM_CALLS_KEPT];
    const uint32_t shard = sim_shard(sim, call->id);
    if (call->serial != number || call->done)
        return;
    if (!(n->beam->owners[shard / 64] >> shard % 64 & 1)) {
        beam_answer(sim, n, number, from, MESH_EBUSY);
        return;
    }
    if (!n->beam->actors[call->cap][call->id])
        trace(sim, "%s: starts %u/%u", n->name, call->cap, call->id);
    n->beam->actors[call->cap][call->id] = true;
    beam_answer(sim, n, number, from, MESH_OK);
}

void beam_call(struct sim *sim, struct node *n, uint32_t number)
{
    struct beam *b = n->beam;
    const struct call *call = &sim->calls[number % SIM_CALLS_KEPT];
    const uint16_t owner = beam_owner(beam_nodes_for(b, call->cap), sim_shard(sim, call->id));
    if (b->round.on || beam_is_paused(n, call->cap)) {
        load_reply(sim, number, MESH_EBUSY, 0);
    } else if (owner == UINT16_MAX || (owner != n->number && !b->up[owner])) {
        load_reply(sim, number, owner == UINT16_MAX ? MESH_ENOCAPABILITY : MESH_ELOST, 0);
    } else if (owner == n->number) {
        beam_serve(sim, n, number, n->number);
    } else {
        struct packet *p = packet_new(sim, PACKET_REQUEST);
        p->call = number;
        p->hops = 1;
        sim_net_send(sim, n->number, owner, p);
    }
}

/* Encodes an answer with one byte for each capability: its nodes as bits, or whether it is in the rebalancing mode. */
static uint32_t beam_list(const struct node *n, uint32_t caps, bool modes)
{
    uint32_t value = caps << MIXED_ASKED_SHIFT;
    for (uint32_t cap = 0; cap < SIM_CAPS_MAX; cap++)
        value |= (modes ? beam_is_paused(n, cap) : beam_nodes_for(n->beam, cap)) << 8 * cap;
    return value;
}

/* Answers FUNCTION_MODES. In Elixir Mesh, one process both answers this and runs registrations, so the answer waits
 * until a running registration has ended. */
static void beam_tell_modes(struct sim *sim, const struct node *n, uint16_t from, uint32_t number, uint32_t caps)
{
    if (!n->beam->round.on) {
        mixed_tell(sim, n->number, from, number, FUNCTION_MODES, true, beam_list(n, caps, true));
        return;
    }
    struct event *e = plan(sim, sim->now_ms + BEAM_ASK_MS, EVENT_MIXED, n->number);
    e->generation = n->creation;
    e->a = MIXED_ASKED;
    e->b = caps << MIXED_ASKED_SHIFT | number;
    e->other = from;
}

static void beam_asked(struct sim *sim, struct node *n, uint16_t from, const struct packet *p)
{
    struct beam *b = n->beam;
    uint32_t value = 1;
    if (!b->runs) {
        mixed_tell(sim, n->number, from, p->call, (enum mixed_function)p->error, p->error == FUNCTION_WHEREIS, 0);
        return;
    }
    switch ((enum mixed_function)p->error) {
    case FUNCTION_WHEREIS:
    case FUNCTION_SETTINGS:
    case FUNCTION_LINKS:
        break;
    case FUNCTION_LOCK:
        value = b->syncs == 0;
        break;
    case FUNCTION_OWNERS:
        for (size_t i = 0; i < MIXED_WORDS; i++)
            b->owners[i] |= mixed_words(p->bytes, 0)[i];
        break;
    case FUNCTION_MULTICAST:
        for (uint16_t i = 0; i < sim->node_count; i++)
            if (p->node >> i & 1 && b->up[i])
                mixed_ask(sim, n->number, i, 0, FUNCTION_UPDATE, n->number, p->version, NULL);
        break;
    case FUNCTION_UPDATE: /* The update is accepted even if it is about a node that is not connected. */
        trace(sim, "%s: update from %s: %s has %x", n->name, sim->nodes[from].name, sim->nodes[p->node].name,
              p->version);
        b->known[p->node] = true;
        b->has[p->node] = p->version;
        beam_sync_later(sim, n, 0, 0);
        break;
    case FUNCTION_NAMES:
        value = 0;
        for (uint32_t cap = 0; cap < sim->caps; cap++)
            value |= (uint32_t)(beam_nodes_for(b, cap) != 0) << cap;
        break;
    case FUNCTION_MODES:
        beam_tell_modes(sim, n, from, p->call, p->version);
        return;
    case FUNCTION_ROWS:
        value = beam_list(n, p->version, false);
        break;
    case FUNCTION_CONNECTED:
        value = 0;
        for (uint32_t i = 0; i < MIXED_NODES; i++)
            value |= (uint32_t)b->up[i] << i;
        break;
    case FUNCTION_ENTER:
        b->moving |= p->version;
        break;
    case FUNCTION_EXIT:
        b->moving &= ~p->version;
        break;
    case FUNCTION_STOP:
        beam_stop(sim, b, n->number, p->bytes);
        break;
    case FUNCTION_SYNC:
        beam_sync_later(sim, n, p->call, from);
        return;
    }
    mixed_tell(sim, n->number, from, p->call, (enum mixed_function)p->error, true, value);
}

static void beam_told(struct sim *sim, struct node *n, const struct packet *p)
{
    struct beam_task *task = beam_find_task(n->beam, p->call);
    if (task != NULL) {
        beam_told_task(sim, n, task, p->version == 1);
    } else if (n->beam->round.on && n->beam->round.number == p->call) {
        beam_called(sim, n, p->epoch != 0);
    }
}

void beam_packet(struct sim *sim, struct node *n, uint16_t from, const struct packet *p)
{
    if (p->kind == PACKET_REQUEST)
        beam_serve(sim, n, p->call, from);
    else if (p->kind == PACKET_REPLY)
        load_reply(sim, p->call, p->error, p->version);
    else if (p->kind == PACKET_ASK)
        beam_asked(sim, n, from, p);
    else if (p->kind == PACKET_TOLD)
        beam_told(sim, n, p);
}

void beam_event(struct sim *sim, struct node *n, const struct event *e)
{
    if (e->a == MIXED_SYNCED) {
        n->beam->syncs--;
        beam_sync(sim, n->beam, n->number);
        mixed_tell(sim, n->number, e->other, e->b, FUNCTION_SYNC, true, 1);
        return;
    }
    if (e->a == MIXED_ASKED) {
        beam_tell_modes(sim, n, e->other, e->b % (1U << MIXED_ASKED_SHIFT), e->b >> MIXED_ASKED_SHIFT);
        return;
    }
    if (e->a == MIXED_BEGINS) {
        n->beam->runs = true;
        return;
    }
    struct beam_task *task = beam_find_task(n->beam, e->b);
    if (task != NULL && n->beam->up[task->to])
        mixed_ask(sim, n->number, task->to, task->number, FUNCTION_WHEREIS, 0, 0, NULL);
    else if (task != NULL)
        beam_drop_task(n->beam, task);
}
