/* Version history of the simulated processes, for detecting lost updates.
 *
 * Each update creates a version on top of another, so a process's versions form a tree. An acknowledged update must
 * survive, unless
 *
 * - it was only in the memory of a node that crashed, or
 * - two nodes changed the process during a partition. Then the later change wins, except that a node that started in
 *   isolation never replaces an older cluster's state. This is checked when the two states are merged. */
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "simulated/sim/sim.h"

enum {
    SORTED_MS = 10,    /* time for two newly linked nodes to exchange their holds */
    WAY_MS = 30,       /* a message's latency, including its wait behind earlier messages */
    TOGETHER_MS = 220, /* clusters founded within this time count as equally old */
};

bool history_is_apart(struct sim *sim, const struct node *n)
{
    for (uint16_t i = 0; i < sim->node_count; i++) {
        const struct node *other = &sim->nodes[i];
        if (other == n || other->cluster == NULL)
            continue;
        const struct wire *w = wire_of(sim, n->number, i);
        if (other->state == NODE_PAUSED || w->breaking || w->cut[0] || w->cut[1] || !net_met(sim, n->number, i) ||
            sim->now_ms < w->met_ms + SORTED_MS || check_forced_lately(sim, n, other))
            return true;
    }
    return sim->now_ms <= n->told_ms;
}

/* Whether snapshots are queued for a node that does not answer. Other nodes cannot know of them before its link is
 * down, and may restart those processes without state. */
static bool history_is_under_way(const struct sim *sim)
{
    for (uint16_t i = 0; i < sim->node_count; i++) {
        struct cluster_stats stats = {.handoffs_queued = 0};
        if (sim->nodes[i].cluster != NULL)
            cluster_read_stats(sim->nodes[i].cluster, &stats);
        if (stats.handoffs_queued > 0)
            return true;
    }
    return false;
}

/* Whether the second version is the first, or descends from it. */
static bool history_is_before(const struct sim *sim, uint32_t first, uint32_t second)
{
    while (sim->versions[second].updates > sim->versions[first].updates)
        second = sim->versions[second].before;
    return second == first;
}

void history_had(struct sim *sim, struct node *n, uint32_t place, uint32_t version)
{
    const uint32_t known = n->known[place];
    n->known[place] = version;
    if (history_is_before(sim, known, version))
        return;
    if (n->given_count == n->given_room) {
        const uint32_t room = n->given_room ? 2 * n->given_room : 16;
        uint32_t *larger = must_calloc(room, sizeof *larger);
        if (n->given_count > 0)
            memcpy(larger, n->given, n->given_count * sizeof *larger);
        free(n->given);
        n->given = larger;
        n->given_room = room;
    }
    n->given[n->given_count++] = known;
}

bool history_joins(const struct node *n)
{
    struct cluster_stats stats = {.joins = false};
    if (n->cluster != NULL)
        cluster_read_stats(n->cluster, &stats);
    return stats.joins;
}

static bool history_any_joins(const struct sim *sim)
{
    bool any = false;
    for (uint16_t i = 0; i < sim->node_count && !any; i++)
        any = history_joins(&sim->nodes[i]);
    return any;
}

/* Whether peers can know the age of a node's cluster. They cannot while it is joining an older one. */
static bool history_has_told(const struct sim *sim, const struct node *n)
{
    return !history_joins(n) && sim->now_ms >= n->joined_ms + WAY_MS;
}

/* The earliest founding time among the clusters of a node and its peers. */
static uint64_t history_founded_ms(struct sim *sim, const struct node *n)
{
    uint64_t ms = n->founded_ms;
    for (uint16_t i = 0; i < sim->node_count; i++) {
        const struct node *other = &sim->nodes[i];
        if (i != n->number && other->cluster != NULL && net_met(sim, n->number, i) && other->founded_ms < ms &&
            history_has_told(sim, other))
            ms = other->founded_ms;
    }
    return ms;
}

uint32_t history_update(struct sim *sim, struct node *n, uint32_t cap, uint32_t id, uint32_t version, bool apart)
{
    if (sim->version_count == sim->version_room) {
        struct version *larger = must_calloc(2 * (size_t)sim->version_room, sizeof *larger);
        memcpy(larger, sim->versions, sim->version_count * sizeof *larger);
        free(sim->versions);
        sim->versions = larger;
        sim->version_room *= 2;
    }
    const struct version *on = &sim->versions[version];
    sim->versions[sim->version_count] =
        (struct version){.before = version,
                         .updates = on->updates + 1,
                         .ms = sim->now_ms,
                         .epoch = process_of(n, cap, id)->state.epoch,
                         .blind = cluster_partitioned_ms(n->cluster) == 0,
                         .began_ms = version != 0 ? on->began_ms : sim->now_ms,
                         .founded_ms = version != 0 ? on->founded_ms : history_founded_ms(sim, n),
                         .began_at = version != 0 ? on->began_at : n->number,
                         .joining = on->joining || history_joins(n),
                         .cap = (uint8_t)cap,
                         .id = (uint8_t)id,
                         .apart = apart || history_is_apart(sim, n) || (version == 0 && history_is_under_way(sim))};
    history_had(sim, n, cap * SIM_IDS_MAX + id, sim->version_count);
    return sim->version_count++;
}

void history_forgive(struct sim *sim, uint32_t version)
{
    for (; version != 0; version = sim->versions[version].before)
        sim->versions[version].forgiven = true;
}

void history_forgive_all(struct sim *sim, const struct node *n)
{
    for (uint32_t i = 0; i < SIM_CAPS_MAX * SIM_IDS_MAX; i++) {
        history_forgive(sim, n->known[i]);
        history_forgive(sim, n->store[i].version); /* A stored state may have arrived while the process was running. */
    }
    for (uint32_t i = 0; i < n->given_count; i++)
        history_forgive(sim, n->given[i]);
}

/* Returns the latest common ancestor. *first_a and *first_b get its successor on each side, or 0. */
static uint32_t history_common(const struct sim *sim, uint32_t a, uint32_t b, uint32_t *first_a, uint32_t *first_b)
{
    *first_a = *first_b = 0;
    while (a != b) {
        uint32_t *deeper = sim->versions[a].updates > sim->versions[b].updates ? &a : &b;
        *(deeper == &a ? first_a : first_b) = *deeper;
        *deeper = sim->versions[*deeper].before;
    }
    return a;
}

/* The earliest change towards `state` that is not allowed to be lost. Its ancestors were in the memory of a crashed
 * node, so the process may have restarted without state since, although a copy survived somewhere. */
static uint32_t history_first_known(const struct sim *sim, uint32_t state, uint32_t common, uint32_t first)
{
    if (sim->versions[state].forgiven)
        return first;
    while (sim->versions[state].before != common && !sim->versions[sim->versions[state].before].forgiven)
        state = sim->versions[state].before;
    return state;
}

/* Whether the process started without state on an isolated node that has just joined the older version's cluster. */
static bool history_is_newcomer(const struct sim *sim, const struct version *v, const struct version *older)
{
    return v->founded_ms > older->began_ms && v->founded_ms > older->founded_ms + TOGETHER_MS &&
           v->ms < sim->nodes[v->began_at].joined_ms + WAY_MS &&
           sim->now_ms < sim->nodes[v->began_at].joined_ms + TOGETHER_MS;
}

static bool history_met_since(struct sim *sim, const struct node *n, uint64_t ms)
{
    for (uint16_t i = 0; i < sim->node_count; i++) {
        const struct wire *w = i != n->number ? wire_of(sim, n->number, i) : NULL;
        /* met_ms is 0 while the two are still exchanging hellos. */
        if (w != NULL && w->up && (w->met_ms == 0 || w->met_ms >= ms))
            return true;
    }
    return false;
}

/* The largest error in a node's estimate of a state's age. It includes the latency of the link's fastest message, which
 * may be high on a new link. It also includes a pause of the node, if that was short or the messages were the first of
 * their link: then only the two nodes' clocks, which differ, show the delay. */
static uint64_t history_unknown_ms(struct sim *sim, const struct node *n)
{
    const uint64_t way_ms = sim->options.faults & SIM_RUSH ? WAY_MS + SIM_SLOW_MS : WAY_MS;
    const bool unknown = n->stood_ms <= SIM_SUSPECT_MS || history_met_since(sim, n, n->resumed_ms);
    return way_ms + (sim->now_ms < n->resumed_ms + WAY_MS && unknown ? n->stood_ms : 0);
}

/* Both versions started without state. The runtime separates reads from changes only during a partition, so a node
 * that takes a shard without its states must know of one. The old holder cannot know before its link is down. */
static void history_check_restart(struct sim *sim, const struct version *a, const struct version *b)
{
    const struct version *first = a->ms < b->ms ? a : b, *second = first == a ? b : a;
    if (second->before != 0 || first->before != 0 || !second->blind || second->epoch <= first->epoch)
        return;
    if (sim->options.faults & SIM_DRAIN || (sim->options.faults & SIM_CRASH && !(sim->options.faults & SIM_RENAME)))
        /* This is tolerated, since the node's only peer may have left before announcing the others. */
        sim->result.blind++;
    else
        check_broken(sim, &sim->result.blind, "a read of %u/%u at %s would have erased its state", a->cap, a->id,
                     sim->nodes[second->began_at].name);
}

/* Checks a conflict in which a node keeps the version `stays` and discards `lost`. `outdated` means that the latter
 * lost by rule 10 of the protocol, which prefers the older cluster. That rule also applies to a node that reached the
 * older cluster before, but was cut off again before it had joined. */
void history_meet(struct sim *sim, const struct node *at, uint32_t stays, uint32_t lost, bool outdated)
{
    uint32_t first_stays, first_lost, common = history_common(sim, stays, lost, &first_stays, &first_lost);
    const struct version *v = sim->versions, *gone = &v[lost];
    if (sim->options.elixir)
        return; /* processes that ran in Elixir leave no state */
    /* If a drained node declines a copy of a busy process's state, it may arrive after the process has resumed. */
    const bool copies = sim->options.faults & SIM_RUSH && sim->options.faults & SIM_DRAIN;
    if (common == lost && stays != lost && !sim->forgetful && !copies)
        check_broken(sim, &sim->result.echoes, "%s treats an ancestor of %u/%u as a conflict", at->name, gone->cap,
                     gone->id);
    if (common == lost || gone->forgiven)
        return;
    first_stays = common != stays ? history_first_known(sim, stays, common, first_stays) : first_stays;
    first_lost = history_first_known(sim, lost, common, first_lost);
    const struct version *later = v[first_stays].ms > v[first_lost].ms ? &v[first_stays] : &v[first_lost];
    const bool strangers =
        common == 0 && (v[stays].founded_ms != gone->founded_ms || v[stays].joining || gone->joining ||
                        history_any_joins(sim) || (outdated && v[stays].began_ms < gone->began_ms));
    trace(sim, "%s: version %u of %u/%u wins over %u", at->name, stays, gone->cap, gone->id, lost);
    if (common == stays)
        check_broken(sim, &sim->result.lost, "%s keeps %u/%u without %u later updates", at->name, gone->cap, gone->id,
                     gone->updates - v[stays].updates);
    else if (!later->apart)
        check_broken(sim, &sim->result.lost, "%u/%u was changed on two sides that were connected", gone->cap, gone->id);
    else if (v[stays].ms + SIM_CLOSE_MS + history_unknown_ms(sim, at) < gone->ms && !strangers)
        check_broken(sim, &sim->result.lost, "%s keeps the earlier change of %u/%u", at->name, gone->cap, gone->id);
    if (common == 0 && stays != 0 && !strangers)
        history_check_restart(sim, &v[first_stays], &v[first_lost]);
    sim->result.forks++;
    sim->result.replaced += strangers && history_is_newcomer(sim, &v[stays], gone);
    for (; lost != common; lost = sim->versions[lost].before)
        sim->versions[lost].forgiven = true;
}

/* The current version of a process, whether it is running or stored. */
static uint32_t history_now(struct sim *sim, uint32_t cap, uint32_t id)
{
    uint32_t version = 0;
    for (uint16_t i = 0; i < sim->node_count; i++) {
        struct node *n = &sim->nodes[i];
        if (n->cluster == NULL)
            continue;
        const struct process *p = process_of(n, cap, id);
        const struct snapshot *s = &n->store[cap * SIM_IDS_MAX + id];
        if (p->live)
            return p->state.version;
        if (s->there && n->held[cap][sim_shard(sim, id)] != 0)
            version = s->version;
    }
    return version;
}

static bool history_is_held(const struct sim *sim, uint32_t cap, uint32_t id)
{
    for (uint16_t i = 0; i < sim->node_count; i++)
        if (sim->nodes[i].cluster != NULL && sim->nodes[i].held[cap][sim_shard(sim, id)] != 0)
            return true;
    return false;
}

/* Looks for lost acknowledged updates, once the cluster has settled. */
void history_end(struct sim *sim)
{
    bool held[SIM_CAPS_MAX][SIM_IDS_MAX];
    for (uint32_t cap = 0; cap < sim->caps; cap++)
        for (uint32_t id = 0; id < sim->ids; id++) {
            held[cap][id] = history_is_held(sim, cap, id);
            for (uint32_t v = history_now(sim, cap, id); v != 0; v = sim->versions[v].before)
                sim->versions[v].kept = true;
        }
    for (uint32_t i = 1; i < sim->version_count; i++) {
        const struct version *v = &sim->versions[i];
        if (v->answered && !v->forgiven && !v->kept && held[v->cap][v->id])
            check_broken(sim, &sim->result.lost, "version %u of %u/%u is gone", i, v->cap, v->id);
    }
}
