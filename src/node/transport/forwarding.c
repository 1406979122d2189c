/* Calls and casts by id from a hidden node. Such a node has no membership, and so does not know who holds a shard. It
 * passes each request to one member, its *entry*, which routes it like its own.
 *
 * The entry is the C member with the oldest link, so requests keep their order while that link lasts. Another hidden
 * node is never chosen, because two of them could pass a request back and forth. */
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "net/remote/remote.h"
#include "node/transport/junction.h"

/* Returns the member to which this hidden node passes its requests, or NULL. Requires junction->lock. */
static struct junction_peer *forwarding_find_entry(const struct junction *j)
{
    struct junction_peer *entry = NULL;
    for (struct junction_peer *p = j->peers; p != NULL; p = p->next) /* the newest link is first */
        if (net_link_flags(p->link) & DIST_MESH && !net_link_origin_of(p->link).hidden)
            entry = p;
    return entry;
}

static int forwarding_take(void *context, struct worker *w, const struct route *r)
{
    struct junction *j = context;
    pthread_mutex_lock(&j->lock);
    struct junction_peer *entry = forwarding_find_entry(j);
    if (entry != NULL)
        peer_hold(entry);
    pthread_mutex_unlock(&j->lock);
    if (entry == NULL)
        return MESH_ENOCAPABILITY;
    const int rc = remote_forward(j->node->remote, w, mesh_str(net_link_peer(entry->link)), r);
    peer_release(entry);
    return rc;
}

void forwarding_begin(struct junction *j)
{
    j->node->runtime.routing.context = j;
    j->node->runtime.routing.forward = forwarding_take;
}

void forwarding_await_entry(struct junction *j)
{
    const uint64_t until_ns = clock_now_ns() + j->admission.boot_ms * NS_PER_MS;
    pthread_mutex_lock(&j->lock);
    while (forwarding_find_entry(j) == NULL && junction_wait(j, until_ns) == MESH_OK)
        continue;
    pthread_mutex_unlock(&j->lock);
}
