/* The peers' lists of stragglers, and the requests that wait for them: see stragglers.h. */
#include "node/core/calls/stragglers.h"

#include "actor/runtime/runtime.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "node/services/rights.h"

enum { STRAGGLERS_SCAN_MAX = 64 }; /* with more entries, a search for a shard costs more than the route cache saves */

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
    straggler_set_sort(&peer->arriving);
    stragglers_count(m, &peer->arriving, true);
    stragglers_count(m, &peer->listed, false);
    if (peer->listed.count > 0 && m->requests.deferred > 0) {
        request_wake(m, (mesh_bytes){NULL, 0}, CLUSTER_ALL);
        runner_wake(m);
    }
    straggler_set_move(&peer->listed, &peer->arriving);
    peer->until_ns = clock_now_ns() + STRAGGLERS_WAIT_MS * NS_PER_MS;
}

void stragglers_receive(struct node_link *from, const struct straggler_message *message)
{
    struct stragglers *stragglers = &from->m->stragglers;
    stragglers->clock = max_u64(stragglers->clock, message->stamp);
    for (uint32_t i = 0; i < message->count; i++)
        straggler_set_add(&from->stragglers.arriving, message->items[i]);
    if (message->part == STRAGGLERS_LAST)
        stragglers_replace(from);
}

void stragglers_forget(struct node_link *link)
{
    straggler_set_clear(&link->stragglers.arriving);
    stragglers_replace(link);
}

bool stragglers_defer(struct membership *m, const struct request *q)
{
    if (m->stragglers.count == 0 || q->stamp == 0)
        return false;
    const uint64_t key = straggler_key(q->capability, q->module, q->hash);
    uint16_t slot = 0;
    for (const struct node_link *link; (link = stragglers_next_link(m, &slot)) != NULL;) {
        const struct straggler *oldest = straggler_set_find(&link->stragglers.listed, key);
        if (oldest != NULL && oldest->stamp < q->stamp &&
            (m->node->rights == NULL || rights_may_call(m->node->rights, mesh_str(link->self.node), q->capability)))
            return true;
    }
    return false;
}

bool stragglers_may_be_in(const struct membership *m, uint32_t shard, uint32_t shards)
{
    uint16_t slot = 0;
    if (m->stragglers.count > STRAGGLERS_SCAN_MAX)
        return true;
    for (const struct node_link *link; (link = stragglers_next_link(m, &slot)) != NULL;)
        for (uint32_t i = 0; i < link->stragglers.listed.count; i++)
            if ((uint32_t)link->stragglers.listed.items[i].key % shards == shard)
                return true;
    return false;
}

void stragglers_end_by(struct membership *m, uint64_t at_ns)
{
    m->stragglers.last_ns = min_u64(m->stragglers.last_ns, at_ns);
    if (m->stragglers.count > 0)
        runner_wake(m);
}

bool stragglers_run(struct membership *m, uint64_t now_ns)
{
    bool gives_up = false;
    uint16_t slot = 0;
    for (struct node_link *link; (link = stragglers_next_link(m, &slot)) != NULL;) {
        const uint64_t until_ns = min_u64(link->stragglers.until_ns, m->stragglers.last_ns);
        if (now_ns < until_ns && !m->closed && !crash_has_happened(m->runtime)) {
            runner_wake_at(m, until_ns);
            continue;
        }
        gives_up |= m->requests.deferred > 0;
        stragglers_forget(link);
    }
    return gives_up;
}
