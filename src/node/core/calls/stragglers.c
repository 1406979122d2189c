/* The peers' lists of stragglers, and the requests that wait for them: see stragglers.h. */
#include "node/core/calls/stragglers.h"

#include "actor/runtime/runtime.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "node/core/rights.h"

/* Returns the next link after *slot that has a list, or NULL. */
static struct node_link *stragglers_next_link(const struct membership *m, uint16_t *slot)
{
    while (m->stragglers.count > 0 && ++*slot < m->pending.end)
        if (m->links[*slot] != NULL && m->links[*slot]->stragglers.listed.count > 0)
            return m->links[*slot];
    return NULL;
}

static void stragglers_count(struct membership *m, const struct straggler_set *set, bool waits)
{
    for (uint32_t i = 0; i < set->count; i++)
        request_count_waiting(m, (uint32_t)set->items[i].key, waits);
    m->stragglers.count = waits ? m->stragglers.count + set->count : m->stragglers.count - set->count;
}

/* Counts the new list before it uncounts the old one, so that the fast path stays closed for a receiver in both. */
static void stragglers_replace(struct node_link *link)
{
    struct membership *m = link->m;
    struct peer_stragglers *peer = &link->stragglers;
    stragglers_count(m, &peer->arriving, true);
    stragglers_count(m, &peer->listed, false);
    if (peer->listed.count > 0 && m->requests.deferred > 0) {
        request_wake(m, (mesh_bytes){NULL, 0}, CLUSTER_ALL);
        runner_wake(m);
    }
    straggler_set_move(&peer->listed, &peer->arriving);
}

/* Makes stragglers_run look at all lists. */
static void stragglers_reschedule(struct membership *m)
{
    m->stragglers.due_ns = 0;
    runner_wake(m);
}

/* Completes the arriving list. The time limit starts anew only if all of its entries are new. */
static void stragglers_complete(struct peer_stragglers *peer)
{
    struct straggler_set *set = &peer->arriving;
    uint64_t oldest = UINT64_MAX;
    uint32_t kept = 0;
    straggler_set_sort(set);
    for (uint32_t i = 0; i < set->count; i++) {
        if (set->items[i].stamp < peer->overdue_stamp)
            continue;
        oldest = min_u64(oldest, set->items[i].stamp);
        set->items[kept++] = set->items[i];
    }
    if (kept == set->count)
        peer->overdue_stamp = 0;
    set->count = kept;
    if (peer->listed.count == 0 || oldest >= peer->stamp) {
        peer->stamp = peer->barrier_stamp;
        peer->until_ns = clock_now_ns() + STRAGGLERS_WAIT_MS * NS_PER_MS;
    }
}

void stragglers_receive(struct node_link *from, const struct straggler_message *message)
{
    membership_observe_clock(from->m, message->stamp);
    for (uint32_t i = 0; i < message->count; i++)
        straggler_set_add(&from->stragglers.arriving, message->items[i]);
    if (message->part != STRAGGLERS_LAST)
        return;
    from->stragglers.barrier_stamp = message->stamp;
    stragglers_complete(&from->stragglers);
    stragglers_replace(from);
    stragglers_reschedule(from->m);
}

void stragglers_forget(struct node_link *link)
{
    straggler_set_clear(&link->stragglers.arriving);
    stragglers_replace(link);
}

/* Whether a process of the peer may have cast to q's receiver, and may then have moved here. Only such a peer may delay
 * this node's requests. */
static bool stragglers_may_delay(const struct node_link *link, const struct request *q)
{
    struct rights *rights = link->m->node->rights;
    const mesh_bytes peer = mesh_str(link->self.node);
    const struct capability *cap = link->m->runtime->capabilities;
    while (cap != NULL && !rights_may_serve(rights, peer, mesh_str(cap->name)))
        cap = cap->next;
    return cap != NULL && rights_may_call(rights, peer, q->capability);
}

bool stragglers_defer(struct membership *m, const struct request *q)
{
    if (m->stragglers.count == 0 || q->from != NULL)
        return false;
    const uint64_t key = straggler_key(q->capability, q->module, q->hash);
    uint16_t slot = 0;
    for (const struct node_link *link; (link = stragglers_next_link(m, &slot)) != NULL;) {
        const struct straggler *oldest = straggler_set_find(&link->stragglers.listed, key);
        if (oldest != NULL && oldest->stamp < q->stamp && stragglers_may_delay(link, q))
            return true;
    }
    return false;
}

void stragglers_end_by(struct membership *m, uint64_t at_ns)
{
    m->stragglers.last_ns = min_u64(m->stragglers.last_ns, at_ns);
    if (m->stragglers.count > 0)
        stragglers_reschedule(m);
}

void stragglers_run(struct membership *m)
{
    struct stragglers *s = &m->stragglers;
    uint16_t slot = 0;
    if (s->due_ns == UINT64_MAX)
        return;
    const bool is_ending = barrier_is_ending(m);
    const uint64_t now_ns = clock_now_ns();
    if (now_ns < s->due_ns && !is_ending)
        return;
    s->due_ns = UINT64_MAX;
    for (struct node_link *link; (link = stragglers_next_link(m, &slot)) != NULL;) {
        const uint64_t until_ns = min_u64(link->stragglers.until_ns, s->last_ns);
        if (now_ns < until_ns && !is_ending) {
            s->due_ns = min_u64(s->due_ns, until_ns);
            continue;
        }
        if (m->requests.deferred > 0)
            barrier_give_up(m, link->self.node);
        link->stragglers.overdue_stamp = link->stragglers.stamp;
        stragglers_forget(link);
    }
}
