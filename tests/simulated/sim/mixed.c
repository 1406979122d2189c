/* Simulation of mixed clusters: up to four C nodes and four Elixir Mesh nodes start, register, unregister, drain and
 * crash in any order. Changes overlap, and some handlers take seconds meanwhile. Links between live nodes never fail.
 *
 * Two seconds after each burst of changes, every node calls every id. Each id must answer, and have exactly one
 * process. No live C node may fail a registration, and no Elixir node may list a C node that exits after its drain. */
#include <stdio.h>
#include <string.h>

#include "simulated/sim/mixed.h"

enum {
    MIXED_EACH = 4,        /* the maximum number of C nodes, and of Elixir nodes */
    MIXED_GAP_MS = 1500,   /* the longest time between two changes */
    MIXED_RUSH_MS = 60,    /* the shorter limit of that time, which applies to most changes */
    MIXED_LEAVE_MS = 3000, /* the longest time that a draining node waits for the Elixir nodes */
    MIXED_POLL_MS = 10,
    MIXED_TOLD_MS = 300,  /* The Elixir nodes have told each other of a change within this time. */
    MIXED_CALM_MS = 2000, /* the time from the last change until the guarantees are checked */
    MIXED_ANSWER_MS = 1000,
    MIXED_CHANGES = 5,      /* the maximum number of changes in a burst */
    MIXED_MOVED_MS = 20000, /* the time after which every shard must be on its owner */
    MIXED_ENDED_MS = 60000, /* a burst of changes must have ended by then */
};

/* ---- remote function calls ---- */

struct block *mixed_bits(void)
{
    struct block *bits = block_create(sizeof(uint64_t) * SIM_CAPS_MAX * MIXED_WORDS);
    memset(bits->bytes, 0, bits->len);
    return bits;
}

static void mixed_send(struct sim *sim, uint16_t from, uint16_t to, struct packet *p)
{
    if (from != to) {
        sim_net_send(sim, from, to, p);
        return;
    }
    struct event *e = plan(sim, sim->now_ms, EVENT_DELIVER, to);
    e->other = from;
    e->packet = p;
}

void mixed_ask(struct sim *sim, uint16_t from, uint16_t to, uint32_t number, enum mixed_function function,
               uint16_t about, uint32_t caps, struct block *bits)
{
    struct packet *p = packet_new(sim, PACKET_ASK);
    p->call = number;
    p->error = (int)function;
    p->node = about;
    p->version = caps;
    p->bytes = bits;
    mixed_send(sim, from, to, p);
}

void mixed_tell(struct sim *sim, uint16_t from, uint16_t to, uint32_t number, enum mixed_function function, bool ok,
                uint32_t value)
{
    if (number == 0)
        return;
    struct packet *p = packet_new(sim, PACKET_TOLD);
    p->call = number;
    p->error = (int)function;
    p->version = value;
    p->epoch = ok;
    mixed_send(sim, from, to, p);
}

/* ---- events ---- */

static void mixed_link(struct sim *sim, struct node *n, const struct event *e)
{
    struct wire *w = wire_of(sim, e->node, e->other);
    bool *seen = &w->seen[e->node > e->other];
    const bool up = e->kind == EVENT_LINK_UP;
    if (e->generation != w->generation || *seen == up || (up && !w->up))
        return;
    *seen = up;
    w->up = up && w->up;
    trace(sim, "%s: link to %s %s", n->name, sim->nodes[e->other].name, up ? "up" : "down");
    if (n->beam != NULL)
        beam_link(sim, n, e->other, up);
    else
        exchange_link(sim, n, e->other, up);
}

static void mixed_deliver(struct sim *sim, struct node *n, const struct event *e)
{
    const struct wire *w = e->node != e->other ? wire_of(sim, e->node, e->other) : NULL;
    if (w != NULL && (e->packet->generation != w->generation || !w->up || !net_up(sim, e->node, e->other)))
        return;
    if (n->beam != NULL)
        beam_packet(sim, n, e->other, e->packet);
    else
        exchange_packet(sim, n, e->other, e->packet);
}

static void mixed_kill(struct sim *sim, uint16_t number)
{
    struct node *n = &sim->nodes[number];
    n->draining = true; /* Skips the tracking of lost versions, which does not matter in a mixed cluster. */
    node_crash(sim, number, false);
    sim_beam_kill_program(n);
    exchange_end(n);
}

/* Checks that no Elixir node still routes to a C node that exits. The check is skipped if an Elixir node has just
 * started, because that one may still spread an outdated entry. */
static void mixed_check_unlisted(struct sim *sim, const struct node *leaver)
{
    const struct node *lists = NULL;
    for (const struct node *n = sim->nodes; n < sim->nodes + sim->node_count; n++) {
        if (mixed_is_beam(sim, n->number) && n->state != NODE_ABSENT && sim->now_ms - n->started_ms < MIXED_CALM_MS)
            return;
        if (n->beam != NULL && beam_believes(n, leaver->number) != 0)
            lists = n;
    }
    if (lists != NULL)
        check_broken(sim, &sim->result.unserved, "%s exits while %s routes to it", leaver->name, lists->name);
}

/* A drained node exits once no Elixir node depends on it, as in node/core/drain.c. */
static void mixed_leave(struct sim *sim, struct node *n)
{
    if (exchange_has_dependent(n) && sim->now_ms - n->drain_ms < MIXED_LEAVE_MS) {
        plan(sim, sim->now_ms + MIXED_POLL_MS, EVENT_RESTART, n->number)->generation = n->creation;
        return;
    }
    mixed_check_unlisted(sim, n);
    mixed_kill(sim, n->number);
}

static bool mixed_is_meant(const struct sim *sim, const struct event *e)
{
    if (e->kind == EVENT_LINK_UP || e->kind == EVENT_LINK_DOWN)
        return mixed_is_beam(sim, e->node) || mixed_is_beam(sim, e->other);
    if (e->kind == EVENT_DELIVER)
        return mixed_is_beam(sim, e->node) || e->packet->kind >= PACKET_ASK;
    return e->kind == EVENT_MIXED || e->kind == EVENT_RESTART;
}

bool mixed_takes(struct sim *sim, const struct event *e)
{
    struct node *n = &sim->nodes[e->node];
    if (!mixed_is_meant(sim, e))
        return false;
    const bool own = e->kind == EVENT_MIXED || e->kind == EVENT_RESTART;
    if (n->state != NODE_UP || (own && e->generation != n->creation))
        return true;
    if (e->kind == EVENT_RESTART) { /* The node has finished its drain. */
        mixed_leave(sim, n);
        return true;
    }
    if (n->cluster != NULL)
        node_begin(sim, n);
    if (e->kind == EVENT_DELIVER)
        mixed_deliver(sim, n, e);
    else if (e->kind != EVENT_MIXED)
        mixed_link(sim, n, e);
    else if (n->beam != NULL)
        beam_event(sim, n, e);
    else
        exchange_event(sim, n, e);
    n->unchecked |= e->kind != EVENT_DELIVER || e->packet->kind != PACKET_REQUEST;
    if (n->cluster != NULL)
        node_settle(sim, n);
    return true;
}

/* ---- membership changes ---- */

static uint32_t mixed_all(const struct sim *sim)
{
    return (1U << sim->caps) - 1;
}

static void mixed_start(struct sim *sim, uint16_t number)
{
    struct node *n = &sim->nodes[number];
    if (!mixed_is_beam(sim, number)) {
        node_start(sim, number, 1 + sim_below(sim, mixed_all(sim)));
        exchange_start(sim, n);
        return;
    }
    n->state = NODE_UP;
    n->creation = ++sim->creations;
    n->started_ms = sim->now_ms;
    trace(sim, "%s: starts, with Mesh 0.1.4", n->name);
    sim_beam_start(sim, number, sim_chance(sim, 50) ? 0 : sim_below(sim, 500));
    for (uint16_t other = 0; other < sim->node_count; other++)
        if (other != number && sim->nodes[other].state == NODE_UP)
            sim_net_dial(sim, number, other, sim_between(sim, 1, 60));
}

/* A C node registers or gives up one capability. An Elixir node mostly keeps those that it has. */
static void mixed_register(struct sim *sim, struct node *n)
{
    if (n->beam != NULL) {
        if (beam_runs(n) && !beam_registers(n))
            beam_register(sim, n, (sim_chance(sim, 80) ? beam_has(n) : 0) | sim_below(sim, mixed_all(sim) + 1));
        return;
    }
    node_begin(sim, n);
    node_register(sim, n->number, sim_below(sim, sim->caps), sim_chance(sim, 60));
    node_settle(sim, n);
}

static void mixed_change(struct sim *sim)
{
    const uint16_t number = (uint16_t)sim_below(sim, sim->node_count);
    struct node *n = &sim->nodes[number];
    uint32_t up = 0;
    for (uint16_t i = 0; i < sim->node_count; i++)
        up += sim->nodes[i].state == NODE_UP;
    sim->result.faults++;
    if (n->state != NODE_UP) {
        mixed_start(sim, number);
    } else if (up > 2 && sim_chance(sim, 40)) {
        mixed_kill(sim, number);
    } else if (up > 2 && n->cluster != NULL && sim_chance(sim, 30)) {
        n->drain_ms = n->draining ? n->drain_ms : sim->now_ms;
        node_begin(sim, n);
        node_drain(sim, number);
        node_settle(sim, n);
    } else {
        mixed_register(sim, n);
    }
}

/* Starts a registration and, while it waits for a node, kills that node or starts others. By chance alone, few
 * registrations would overlap with another change. */
static void mixed_disturb_registration(struct sim *sim)
{
    struct node *n = sim->nodes;
    while (n < sim->nodes + sim->node_count &&
           (n->beam == NULL || !beam_runs(n) || beam_registers(n) || beam_has(n) == mixed_all(sim)))
        n++;
    if (n == sim->nodes + sim->node_count)
        return;
    beam_register(sim, n, mixed_all(sim));
    sim_run_until(sim, sim->now_ms + sim_below(sim, 2 * MIXED_RUSH_MS));
    if (beam_registers(n) && beam_callee(n) != n->number && sim->nodes[beam_callee(n)].state == NODE_UP &&
        sim_chance(sim, 50)) {
        mixed_kill(sim, beam_callee(n));
        return;
    }
    for (uint16_t i = 0; i < sim->node_count && beam_registers(n); i++)
        if (sim->nodes[i].state != NODE_UP && sim_chance(sim, 50))
            mixed_start(sim, i);
}

/* Whether a change is still in progress: an Elixir node is starting or registering, or a C node is draining. */
static bool mixed_changes(const struct sim *sim)
{
    bool any = false;
    for (uint16_t i = 0; i < sim->node_count; i++) {
        const struct node *n = &sim->nodes[i];
        any = any || (n->beam != NULL && (beam_registers(n) || !beam_runs(n))) || (n->cluster != NULL && n->draining);
    }
    return any;
}

/* ---- checks ---- */

static bool mixed_is_served(const struct sim *sim, uint32_t cap)
{
    bool any = false;
    for (uint16_t i = 0; i < sim->node_count; i++) {
        const struct node *n = &sim->nodes[i];
        mesh_bytes names[CLUSTER_MEMBERS_MAX];
        any = any || (n->beam != NULL && beam_has(n) >> cap & 1) ||
              (n->cluster != NULL && cluster_nodes(n->cluster, sim_capability(cap), names) > 0);
    }
    return any;
}

static uint32_t mixed_call(struct sim *sim, struct node *n, uint32_t cap, uint32_t id)
{
    const uint32_t number = sim->next_call++;
    const struct packet request = {.kind = PACKET_REQUEST, .call = number};
    sim->calls[number % SIM_CALLS_KEPT] = (struct call){.cap = (uint8_t)cap,
                                                        .id = (uint8_t)id,
                                                        .client = SIM_CLIENTS_MAX - 1,
                                                        .elsewhere = n->beam != NULL,
                                                        .origin = n->number,
                                                        .origin_creation = n->creation,
                                                        .serial = number,
                                                        .begun_ms = sim->now_ms,
                                                        .deadline_ms = sim->now_ms + MIXED_ANSWER_MS};
    sim->result.calls++;
    if (n->beam != NULL) {
        beam_call(sim, n, number);
        return number;
    }
    node_begin(sim, n);
    node_route(sim, n, &request, n->number);
    node_settle(sim, n);
    return number;
}

/* Every node calls every id. */
static void mixed_call_all(struct sim *sim)
{
    for (uint16_t i = 0; i < sim->node_count; i++)
        for (uint32_t cap = 0; cap < sim->caps; cap++)
            for (uint32_t id = 0; id < sim->ids; id++)
                if (sim->nodes[i].state == NODE_UP && mixed_is_served(sim, cap))
                    mixed_call(sim, &sim->nodes[i], cap, id);
}

/* The capabilities of dead nodes that an Elixir node lists, as bits. Only a C node with the capability removes those.
 */
static uint32_t mixed_listed_dead(const struct sim *sim)
{
    uint32_t caps = 0;
    for (uint16_t i = 0; i < sim->node_count; i++)
        for (uint16_t dead = 0; dead < sim->node_count && sim->nodes[i].beam != NULL; dead++)
            caps |= sim->nodes[dead].state != NODE_UP ? beam_believes(&sim->nodes[i], dead) : 0;
    return caps;
}

static void mixed_check_calls(struct sim *sim, uint32_t first, uint32_t in_c)
{
    const uint32_t promised = in_c | ~mixed_listed_dead(sim);
    for (uint32_t i = first; i != sim->next_call; i++) {
        struct call *call = &sim->calls[i % SIM_CALLS_KEPT];
        if ((!call->done || call->error != MESH_OK) && promised >> call->cap & 1)
            check_broken(sim, &sim->result.unserved, "%s gets no answer from %u/%u: %s", sim->nodes[call->origin].name,
                         call->cap, call->id, call->done ? mesh_error_name(call->error) : "it waits");
        call->done = true;
    }
}

/* Checks that no id has two processes. Two exceptions are allowed. Without a C node, two Elixir nodes may each have
 * one, which Elixir Mesh 0.1.4 detects only once a minute. And a node may still have the idle processes of a capability
 * that it gave up before it met a C node. */
static void mixed_check_lives(struct sim *sim, uint32_t in_c)
{
    for (uint32_t cap = 0; cap < sim->caps; cap++)
        for (uint32_t id = 0; id < sim->ids; id++) {
            uint32_t live = 0, here = 0;
            char where[200] = "";
            for (uint16_t i = 0; i < sim->node_count; i++) {
                struct node *n = &sim->nodes[i];
                if (n->beam != NULL ? !beam_lives(n, cap, id) || !(beam_has(n) >> cap & 1)
                                    : n->cluster == NULL || !process_of(n, cap, id)->live)
                    continue;
                live++;
                here += n->cluster != NULL;
                snprintf(where + strlen(where), sizeof where - strlen(where), " %s", n->name);
            }
            if (live > 1 && (here > 0 || in_c >> cap & 1))
                check_broken(sim, &sim->result.doubled_processes, "%u/%u runs %u times:%s", cap, id, live, where);
        }
}

/* A snapshot that a C node keeps for a shard of an Elixir node would be outdated when the shard returns. */
static void mixed_check_snapshots(struct sim *sim)
{
    for (uint16_t i = 0; i < sim->node_count; i++)
        for (uint32_t cap = 0; cap < sim->caps && sim->nodes[i].cluster != NULL; cap++)
            for (uint32_t id = 0; id < sim->ids; id++) {
                const struct node *n = &sim->nodes[i];
                const struct ring *ring = cluster_ring(n->cluster, sim_capability(cap));
                if (ring != NULL && n->store[cap * SIM_IDS_MAX + id].there && n->held[cap][sim_shard(sim, id)] == 0)
                    check_broken(sim, &sim->result.unsettled, "%s keeps a snapshot of %u/%u", n->name, cap, id);
            }
}

/* Checks that each C node holds exactly the shards that the ring assigns to it. */
static void mixed_check_holds(struct sim *sim)
{
    for (uint16_t i = 0; i < sim->node_count; i++)
        for (uint32_t cap = 0; cap < sim->caps && sim->nodes[i].cluster != NULL; cap++) {
            const struct node *n = &sim->nodes[i];
            const struct ring *ring = cluster_ring(n->cluster, sim_capability(cap));
            uint32_t wrong = 0;
            for (uint32_t s = 0; ring != NULL && s < sim->options.shards; s++) {
                const mesh_bytes owner = ring_name(ring, ring_owner(ring, s));
                const bool mine = owner.len == strlen(n->name) && memcmp(owner.data, n->name, owner.len) == 0;
                wrong += mine != (n->held[cap][s] != 0);
            }
            if (wrong > 0)
                check_broken(sim, &sim->result.unsettled, "%s has %u shards of %u that it should not have, or lacks",
                             n->name, wrong, cap);
        }
}

/* Returns the capabilities that C nodes have, as bits. For these, the C nodes repair the tables of the Elixir nodes. */
static uint32_t mixed_in_c(const struct sim *sim)
{
    uint32_t caps = 0;
    for (uint16_t i = 0; i < sim->node_count; i++)
        for (uint32_t cap = 0; cap < sim->caps && sim->nodes[i].cluster != NULL; cap++) {
            const struct node *n = &sim->nodes[i];
            mesh_bytes names[CLUSTER_MEMBERS_MAX];
            const size_t count = cluster_nodes(n->cluster, sim_capability(cap), names);
            for (size_t k = 0; k < count; k++)
                if (names[k].len == strlen(n->name) && memcmp(names[k].data, n->name, names[k].len) == 0)
                    caps |= 1U << cap;
        }
    return caps;
}

static bool mixed_is_forgotten(const struct sim *sim, uint16_t number)
{
    const uint32_t in_c = mixed_in_c(sim);
    bool any = false;
    for (uint16_t i = 0; i < sim->node_count; i++)
        for (uint32_t cap = 0; cap < sim->caps && sim->nodes[i].beam != NULL; cap++)
            any = any ||
                  (!(in_c >> cap & 1) && beam_is_paused(&sim->nodes[i], cap) &&
                   beam_has(&sim->nodes[number]) >> cap & 1) ||
                  (beam_believes(&sim->nodes[i], number) | in_c) != (beam_has(&sim->nodes[number]) | in_c);
    return any;
}

/* Makes the next Elixir node whose capabilities are recorded wrongly register again, and returns whether there was one.
 *
 * A starting Elixir node may announce that a peer has no capabilities, if it has not heard of them yet, and a
 * registration may fail. Unless a C node has the capability, only a new registration repairs that. The nodes take
 * turns, because a node that is unannounced leaves the rebalancing mode only by its own registration. */
static bool mixed_remind(struct sim *sim, uint32_t *turn)
{
    for (uint16_t left = sim->node_count; left > 0; left--) {
        struct node *n = &sim->nodes[(*turn)++ % sim->node_count];
        if (n->beam == NULL || !mixed_is_forgotten(sim, n->number))
            continue;
        beam_register(sim, n, beam_has(n));
        return true;
    }
    return false;
}

static void mixed_await_calm(struct sim *sim)
{
    const uint64_t until_ms = sim->now_ms + MIXED_ENDED_MS;
    uint32_t turn = 0;
    do {
        while (mixed_changes(sim) && sim->now_ms < until_ms)
            sim_run_until(sim, sim->now_ms + 1);
        sim_run_until(sim, sim->now_ms + MIXED_TOLD_MS);
    } while (sim->now_ms < until_ms && mixed_remind(sim, &turn));
    if (sim->now_ms >= until_ms)
        check_broken(sim, &sim->result.unsettled, "registrations or drains continue after %d ms", MIXED_ENDED_MS);
}

static void mixed_look(struct sim *sim)
{
    mixed_await_calm(sim);
    sim_run_until(sim, sim->now_ms + MIXED_CALM_MS - MIXED_TOLD_MS);
    const uint32_t first = sim->next_call;
    for (size_t i = 0; i < SIM_CALLS_KEPT; i++)
        sim->calls[i].done = true; /* The calls that were made during the changes are past their deadlines. */
    mixed_call_all(sim);
    sim_run_until(sim, sim->now_ms + MIXED_ANSWER_MS);
    mixed_check_calls(sim, first, mixed_in_c(sim));
    mixed_check_lives(sim, mixed_in_c(sim));
}

void mixed_run(struct sim *sim)
{
    sim->scripted = sim->forgetful = true;
    sim->quiet_ms = 0; /* A drained node does not restart by itself. */
    while (__builtin_popcount(sim->beams) < MIXED_EACH)
        sim->beams |= 1U << sim_below(sim, sim->node_count);
    for (uint16_t i = 0; i < sim->node_count; i++)
        if (sim_chance(sim, 60))
            mixed_start(sim, i);
    for (const uint64_t end_ms = sim->end_ms; sim->now_ms < end_ms && !sim_broken(&sim->result);) {
        sim->options.faults |= SIM_BUSY;
        for (uint32_t left = 1 + sim_below(sim, MIXED_CHANGES); left > 0; left--) {
            if (sim_chance(sim, 50))
                mixed_call_all(sim);
            sim_run_until(sim, sim->now_ms + sim_below(sim, sim_chance(sim, 70) ? MIXED_RUSH_MS : MIXED_GAP_MS));
            if (sim_chance(sim, 30))
                mixed_disturb_registration(sim);
            mixed_change(sim);
        }
        sim->options.faults &= ~(uint32_t)SIM_BUSY;
        mixed_look(sim);
    }
    if (sim_broken(&sim->result))
        return;
    sim_run_until(sim, sim->now_ms + MIXED_MOVED_MS);
    mixed_check_holds(sim);
    mixed_check_snapshots(sim);
}

void mixed_end(struct sim *sim)
{
    for (uint16_t i = 0; i < sim->node_count; i++) {
        sim_beam_kill_program(&sim->nodes[i]);
        exchange_end(&sim->nodes[i]);
    }
}
