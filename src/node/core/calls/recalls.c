/* Both sides of the recall protocol. Before a shard's route changes, the node that sent requests takes back those that
 * still wait at the old peer, so that they stay in order. */
#include "node/core/calls/recalls.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/runtime.h"
#include "base/placement/phash2.h"
#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"
#include "cluster/shards/shards.h"
#include "node/core/calls/relay.h"
#include "node/core/calls/requests.h"
#include "node/core/events.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/node.h"

/* While nodes disagree about a shard's holder, recalls keep returning the same requests. After RECALL_QUICK_ROUNDS such
 * recalls in a row, each further one is followed by a pause. */
enum { RECALL_QUICK_ROUNDS = 3, RECALL_PAUSE_MS = 10 };

struct route_override {
    struct route_override *next;
    uint16_t peer;
    uint32_t module_len, id_len;
    uint8_t bytes[]; /* the module, then the id */
};

/* One shard's open recalls and route overrides (routes for single ids). Freed after RECALL_IDLE_MS without either. */
struct recall_shard {
    struct list in; /* in recalls->shards; must be first */
    struct recall_capability *capability;
    uint32_t shard;
    bool suspended; /* the shard's requests must wait: a recall is open, or the pause after one is running */
    bool counted;   /* the shard is counted in requests->waiting, because it is suspended or has overrides */
    uint8_t rounds; /* the number of consecutive recalls that have returned requests */
    uint32_t open_count;
    uint64_t open[CLUSTER_MEMBERS_MAX / 64]; /* bit set of the peers that still owe a `recalled` reply */
    uint64_t first_number;                   /* a reply with a lower number belongs to an expired recall */
    uint64_t began_ns, due_ns;
    uint64_t stamp;       /* the highest stamp of a returned request */
    struct list returned; /* the requests that peers have returned, oldest first */
    struct route_override *overrides;
};

struct recall_route {
    uint16_t peer;                /* the peer that last got the shard's requests; 0 if there are none to recall */
    struct recall_shard *changes; /* the shard's recalls and overrides, or NULL */
};

struct recall_capability {
    struct recall_capability *next;
    struct recall_route *routes; /* by shard */
    uint32_t count;
    uint32_t changing; /* the number of routes whose `changes` is set */
    bool gone;         /* no node had the capability at the last pruning, and it has not been used since */
    mesh_bytes name;   /* owned copy */
};

void recalls_init(struct recalls *recalls)
{
    list_init(&recalls->shards);
    recalls->due_ns = recalls->prune_ns = UINT64_MAX;
    recalls->log_limit = (struct log_limit)LOG_LIMIT(1);
}

/* ---- capabilities and their routes ---- */

static struct recall_capability **recall_find_capability(struct membership *m, mesh_bytes name)
{
    struct recall_capability **at = &m->recalls.capabilities[phash2_binary(name) % RECALL_BUCKETS];
    while (*at != NULL && !bytes_equal((*at)->name, name))
        at = &(*at)->next;
    return at;
}

/* Returns a shard's route, which is all zeros if no request was sent for the shard. */
static struct recall_route recall_route_of(struct membership *m, mesh_bytes capability, uint32_t shard)
{
    struct recall_capability *cap = *recall_find_capability(m, capability);
    if (cap != NULL)
        cap->gone = false;
    return cap != NULL && shard < cap->count ? cap->routes[shard] : (struct recall_route){0, NULL};
}

static void recall_free_capability(struct recall_capability **at)
{
    struct recall_capability *cap = *at;
    assert(cap->changing == 0);
    *at = cap->next;
    free((void *)cap->name.data);
    free(cap->routes);
    free(cap);
}

static void recall_schedule_pruning(struct membership *m)
{
    struct recalls *recalls = &m->recalls;
    if (recalls->prune_ns != UINT64_MAX)
        return;
    recalls->prune_ns = clock_now_ns() + RECALL_WAIT_MS * UINT64_C(1000000);
    recalls->due_ns = min_u64(recalls->due_ns, recalls->prune_ns);
    runner_wake_at(m, recalls->prune_ns);
}

/* Frees a capability's routes once two consecutive passes have found that no node has the capability. One pass is not
 * enough, because a peer may still redirect a request. */
static void recall_prune(struct membership *m)
{
    m->recalls.prune_ns = UINT64_MAX;
    for (size_t i = 0; i < RECALL_BUCKETS; i++)
        for (struct recall_capability *cap, **at = &m->recalls.capabilities[i]; (cap = *at) != NULL;) {
            struct cluster_view view;
            const bool gone = !cluster_get_view(m->cluster, cap->name, &view) || view.nodes == 0;
            if (gone && cap->gone && cap->changing == 0) {
                recall_free_capability(at);
                continue;
            }
            cap->gone = gone;
            if (gone)
                recall_schedule_pruning(m);
            at = &cap->next;
        }
}

/* Finds or creates a capability's entry, and grows its routes to include `shard`. */
static struct recall_capability *recall_get_capability(struct membership *m, mesh_bytes name, uint32_t shard)
{
    struct recall_capability **at = recall_find_capability(m, name);
    assert(shard < RING_SHARDS_MAX);
    if (*at == NULL) {
        *at = must_calloc(1, sizeof **at);
        (*at)->name = (mesh_bytes){must_copy(name.data, name.len), name.len};
        recall_schedule_pruning(m);
    }
    struct recall_capability *cap = *at;
    if (shard < cap->count)
        return cap;
    const uint32_t count = shard < RING_SHARDS_MAX / 2 ? 2 * shard + 1 : RING_SHARDS_MAX;
    cap->routes = array_must_resize(cap->routes, cap->count, count, sizeof *cap->routes);
    cap->count = count;
    return cap;
}

/* ---- shards ---- */

static void recall_set_due(struct membership *m, struct recall_shard *s, uint32_t after_ms)
{
    s->due_ns = clock_now_ns() + (uint64_t)after_ms * 1000000;
    m->recalls.due_ns = min_u64(m->recalls.due_ns, s->due_ns);
    runner_wake_at(m, s->due_ns);
}

static struct recall_shard *recall_get_shard(struct membership *m, mesh_bytes capability, uint32_t shard)
{
    struct recall_capability *cap = recall_get_capability(m, capability, shard);
    if (cap->routes[shard].changes != NULL)
        return cap->routes[shard].changes;
    struct recall_shard *s = cap->routes[shard].changes = must_calloc(1, sizeof *s);
    cap->changing++;
    s->capability = cap;
    s->shard = shard;
    s->first_number = m->last_number + 1;
    list_init(&s->returned);
    list_append(&m->recalls.shards, &s->in);
    recall_set_due(m, s, RECALL_IDLE_MS);
    return s;
}

static void recall_free_shard(struct recall_shard *s)
{
    assert(!s->counted && list_is_empty(&s->returned));
    assert(s->capability->routes[s->shard].changes == s && s->capability->changing > 0);
    s->capability->routes[s->shard].changes = NULL;
    s->capability->changing--;
    list_remove(&s->in);
    free(s);
}

/* Keeps the shard in requests->waiting while it is suspended or has overrides. Earlier requests may then be at a peer,
 * and the count stops local senders from overtaking them on the fast path. */
static void recall_recount(struct membership *m, struct recall_shard *s)
{
    const bool counted = s->suspended || s->overrides != NULL;
    if (counted != s->counted)
        request_count_waiting(m, s->shard, counted);
    s->counted = counted;
}

static void recall_resume(struct membership *m, struct recall_shard *s)
{
    assert(s->suspended && s->open_count == 0);
    s->suspended = false;
    assert(m->recalls.suspended > 0);
    m->recalls.suspended--;
    request_wake(m, s->capability->name, s->shard);
    list_prepend_all(&m->runner.queue, &s->returned);
    recall_recount(m, s);
    recall_set_due(m, s, (uint32_t)RECALL_IDLE_MS << (s->overrides != NULL ? s->rounds + 1 : 0));
    runner_wake(m);
}

/* ---- route overrides ---- */

static struct route_override *recall_find_override(const struct recall_shard *s, const struct request *q)
{
    struct route_override *d = s != NULL ? s->overrides : NULL;
    while (d != NULL && (d->module_len != q->module.len || d->id_len != q->id.len ||
                         memcmp(d->bytes, q->module.data, d->module_len) != 0 ||
                         memcmp(d->bytes + d->module_len, q->id.data, d->id_len) != 0))
        d = d->next;
    return d;
}

/* Routes q's id to `peer`, unless the id already has a route override. Returns false if there are too many. */
static bool recall_add_override(struct membership *m, struct recall_shard *s, const struct request *q, uint16_t peer)
{
    if (recall_find_override(s, q) != NULL)
        return true;
    if (m->recalls.overrides >= m->max_requests)
        return false;
    struct route_override *d = must_calloc(1, sizeof *d + q->module.len + q->id.len);
    *d = (struct route_override){s->overrides, peer, (uint32_t)q->module.len, (uint32_t)q->id.len};
    memcpy(d->bytes, q->module.data, q->module.len);
    memcpy(d->bytes + q->module.len, q->id.data, q->id.len);
    s->overrides = d;
    m->recalls.overrides++;
    recall_recount(m, s);
    return true;
}

static void recall_drop_overrides(struct membership *m, struct recall_shard *s, uint16_t peer)
{
    for (struct route_override **at = &s->overrides; *at != NULL;) {
        struct route_override *d = *at;
        if (d->peer != peer) {
            at = &d->next;
            continue;
        }
        *at = d->next;
        assert(m->recalls.overrides > 0);
        m->recalls.overrides--;
        free(d);
    }
    recall_recount(m, s);
}

/* ---- one recall ---- */

static bool recall_is_open(const struct recall_shard *s, uint16_t peer)
{
    return s != NULL && bit_get(s->open, peer);
}

/* Starts a recall from a connected peer: suspends the shard, drops its routes to the peer, and queues `recall`. */
static void recall_begin(struct membership *m, struct recall_shard *s, uint16_t peer)
{
    struct recall_route *route = &s->capability->routes[s->shard];
    assert(m->links[peer] != NULL);
    m->recalls.suspended += !s->suspended;
    s->suspended = true;
    if (route->peer == peer)
        route->peer = 0;
    recall_drop_overrides(m, s, peer);
    if (recall_is_open(s, peer))
        return;
    bit_set(s->open, peer);
    s->open_count++;
    s->began_ns = clock_now_ns();
    recall_set_due(m, s, RECALL_WAIT_MS);
    m->runner.changed = true; /* invalidates the route cache */
    event_enqueue_shard(m->links[peer], EVENT_SEND_RECALL, s->capability->name, s->shard, ++m->last_number);
}

static void recall_end(struct membership *m, struct recall_shard *s, uint16_t peer)
{
    assert(s->open_count > 0);
    assert(s->suspended && recall_is_open(s, peer));
    bit_clear(s->open, peer);
    if (--s->open_count > 0)
        return;
    s->rounds = list_is_empty(&s->returned) ? 0 : (uint8_t)(s->rounds + (s->rounds <= RECALL_QUICK_ROUNDS));
    if (s->rounds > RECALL_QUICK_ROUNDS)
        recall_set_due(m, s, RECALL_PAUSE_MS);
    else
        recall_resume(m, s);
}

/* ---- routing ---- */

static bool recall_is_sent(enum cluster_decision decision)
{
    return decision == CLUSTER_TO || decision == CLUSTER_FOLLOW;
}

static bool recall_is_supported(struct membership *m, uint16_t peer)
{
    return m->links[peer] != NULL && cluster_is_ready(m->cluster, peer);
}

/* Routes a request whose id has a route override to peer `to`. If the process is no longer remote, or that peer has
 * lost the capability, this recalls the requests from the peer instead. */
static enum cluster_decision recall_route_override(struct membership *m, struct recall_shard *s, uint16_t to,
                                                   enum cluster_decision decision, uint16_t *peer)
{
    if (decision == CLUSTER_FOLLOW && *peer == to)
        return decision;
    if (recall_is_sent(decision) && cluster_peer_has(m->cluster, s->capability->name, to)) {
        *peer = to;
        return CLUSTER_TO;
    }
    recall_begin(m, s, to);
    return CLUSTER_WAIT;
}

enum cluster_decision recalls_route(struct membership *m, const struct request *q, enum cluster_decision decision,
                                    uint16_t *peer, bool *cacheable)
{
    const struct recall_route route = recall_route_of(m, q->capability, q->shard);
    const struct route_override *override = recall_find_override(route.changes, q);
    const uint16_t to = recall_is_sent(decision) ? *peer : 0;
    *cacheable = route.changes == NULL || !route.changes->counted;
    if (route.changes != NULL && route.changes->suspended)
        return CLUSTER_WAIT;
    if (decision == CLUSTER_REFUSED)
        return decision;
    if (route.changes != NULL && override != NULL)
        return recall_route_override(m, route.changes, override->peer, decision, peer);
    if (decision == CLUSTER_WAIT && route.peer != 0) /* recall early, before snapshots fill the link */
        recall_begin(m, recall_get_shard(m, q->capability, q->shard), route.peer);
    /* While this node releases the shard, wait: the sender's next request could enter a mailbox that is still open, and
     * overtake this one. */
    if (decision == CLUSTER_WAIT ||
        (decision == CLUSTER_TO && cluster_is_releasing(m->cluster, q->capability, q->shard)))
        return CLUSTER_WAIT;
    /* This node no longer holds the shard (epoch 0), but the process is still busy here, so deliver it here. */
    if (decision == CLUSTER_SERVE && cluster_epoch(m->cluster, q->capability, q->shard) == 0)
        return decision;
    if (decision == CLUSTER_FOLLOW &&
        !(recall_is_supported(m, to) && recall_add_override(m, recall_get_shard(m, q->capability, q->shard), q, to)))
        return decision;
    if (route.peer != 0 && route.peer != to) {
        recall_begin(m, recall_get_shard(m, q->capability, q->shard), route.peer);
        return CLUSTER_WAIT;
    }
    if (decision == CLUSTER_TO && route.peer == 0 && recall_is_supported(m, to))
        recall_get_capability(m, q->capability, q->shard)->routes[q->shard].peer = to;
    return decision;
}

void recalls_on_hold(struct membership *m, mesh_bytes capability, uint32_t shard)
{
    const uint16_t peer = recall_route_of(m, capability, shard).peer;
    if (peer != 0)
        recall_begin(m, recall_get_shard(m, capability, shard), peer);
}

/* ---- messages from peers ---- */

void recalls_on_redirect(struct node_link *link, const struct envelope *e)
{
    struct membership *m = link->m;
    const struct recall_capability *cap = *recall_find_capability(m, e->capability);
    if (cap != NULL && e->shard < cap->count && link->slot != 0 && !node_has_reached(m->node, NODE_SENDING_CASTS))
        recall_begin(m, recall_get_shard(m, e->capability, e->shard), link->slot);
}

void recalls_on_recalled(struct node_link *link, const struct envelope *e)
{
    struct recall_shard *s = recall_route_of(link->m, e->capability, e->shard).changes;
    if (recall_is_open(s, link->slot) && e->number >= s->first_number)
        recall_end(link->m, s, link->slot);
}

/* Routes the id of a returned request to `node`, which the peer suggested, unless this node has newer information. */
static void recall_follow_name(struct membership *m, struct recall_shard *s, struct request *q, mesh_bytes node)
{
    const struct cluster_request query = {.key = {q->capability, q->module, q->id, q->shard}};
    uint16_t named = 0, own = 0;
    int error;
    if (!cluster_peer(m->cluster, node, &named)) {
        /* After several recalls in a row, let a peer forward the request. */
        q->relayed = s->rounds > RECALL_QUICK_ROUNDS;
        return;
    }
    if (named == 0 || !recall_is_sent(cluster_route(m->cluster, &query, &own, &error)) || own == named)
        return;
    if (!recall_is_supported(m, named))
        q->hint = named;
    else if (cluster_peer_has(m->cluster, q->capability, named))
        q->relayed = !recall_add_override(m, s, q, named);
}

bool recalls_take_back(struct node_link *link, struct request *q, mesh_bytes node)
{
    struct membership *m = link->m;
    if (m->closed)
        return false;
    (void)request_find_shard(m, q);
    struct recall_shard *s = recall_route_of(m, q->capability, q->shard).changes;
    if (!recall_is_open(s, link->slot))
        return false;
    q->hint = 0;
    q->hops = 0;
    /* A call that took the fast path has kept no stamp. It is no older than the requests returned before it. */
    q->stamp = q->stamp != 0 || q->cast || q->from_mailbox ? q->stamp : s->stamp;
    s->stamp = max_u64(s->stamp, q->stamp);
    q->parked_ns = q->parked_ns != 0 ? q->parked_ns : clock_now_ns(); /* the request has waited at the peer */
    recall_follow_name(m, s, q, node);
    request_enlist(m, q, REQUEST_QUEUED);
    list_remove(&q->item.in);
    list_append(&s->returned, &q->item.in);
    barrier_count(m, q);
    return true;
}

void recalls_visit_returned(struct membership *m, request_visitor *visit, void *context)
{
    LIST_FOR_EACH (struct recall_shard, s, &m->recalls.shards, in)
        request_visit_list(&s->returned, visit, context);
}

/* ---- expiry and teardown ---- */

void recalls_on_link_down(struct membership *m, uint16_t slot)
{
    for (size_t i = 0; i < RECALL_BUCKETS; i++)
        for (struct recall_capability *cap = m->recalls.capabilities[i]; cap != NULL; cap = cap->next)
            for (uint32_t shard = 0; shard < cap->count; shard++)
                if (cap->routes[shard].peer == slot)
                    cap->routes[shard].peer = 0;
    LIST_FOR_EACH (struct recall_shard, s, &m->recalls.shards, in) {
        recall_drop_overrides(m, s, slot);
        if (recall_is_open(s, slot))
            recall_end(m, s, slot);
    }
}

uint64_t recalls_backlog_deadline_ns(const struct membership *m, uint64_t since_ns, uint64_t wait_ms)
{
    const struct transport *t = &m->transport;
    const uint64_t last_ns = t->ops->last_fragment_ns != NULL ? t->ops->last_fragment_ns(t->context) : 0;
    return last_ns != 0 ? min_u64(last_ns + wait_ms * NS_PER_MS, since_ns + RECALL_BACKLOG_MS * NS_PER_MS) : 0;
}

bool recalls_is_repeating(struct membership *m, const struct request *q)
{
    const struct recall_shard *s = recall_route_of(m, q->capability, q->shard).changes;
    return s != NULL && s->rounds > RECALL_QUICK_ROUNDS;
}

/* Resumes a suspended shard without waiting for the missing `recalled` replies, and returns their number. */
static uint32_t recall_expire(struct membership *m, struct recall_shard *s)
{
    const uint32_t missing = s->open_count;
    memset(s->open, 0, sizeof s->open);
    s->open_count = 0;
    s->first_number = m->last_number + 1;
    recall_resume(m, s);
    return missing;
}

uint32_t recalls_run(struct membership *m, uint64_t now_ns)
{
    struct recalls *recalls = &m->recalls;
    /* Each run scans all shards, so runs are at least RECALL_PAUSE_MS apart. */
    const uint64_t soonest_ns = now_ns + RECALL_PAUSE_MS * UINT64_C(1000000);
    uint64_t due_ns = UINT64_MAX;
    uint32_t missing = 0;
    if (now_ns < recalls->due_ns)
        return 0;
    LIST_FOR_EACH_SAFE (struct recall_shard, s, &recalls->shards, in) {
        if (s->due_ns <= now_ns && !s->counted) {
            recall_free_shard(s);
            continue;
        }
        if (s->due_ns <= now_ns && s->open_count > 0)
            s->due_ns = max_u64(now_ns + request_extension_ms(m, RECALL_WAIT_MS) * UINT64_C(1000000),
                                recalls_backlog_deadline_ns(m, s->began_ns, RECALL_WAIT_MS));
        if (s->due_ns <= now_ns && s->suspended)
            missing += recall_expire(m, s);
        const bool ends_overrides = s->due_ns <= now_ns && !node_has_reached(m->node, NODE_SENDING_CASTS);
        while (ends_overrides && s->overrides != NULL)
            recall_begin(m, s, s->overrides->peer);
        due_ns = min_u64(due_ns, s->due_ns);
    }
    if (now_ns >= recalls->prune_ns)
        recall_prune(m);
    due_ns = min_u64(due_ns, recalls->prune_ns);
    recalls->due_ns = max_u64(due_ns, soonest_ns);
    return missing;
}

void recalls_close(struct membership *m)
{
    LIST_FOR_EACH_SAFE (struct recall_shard, s, &m->recalls.shards, in) {
        if (s->suspended)
            (void)recall_expire(m, s);
        while (s->overrides != NULL)
            recall_drop_overrides(m, s, s->overrides->peer);
        recall_free_shard(s);
    }
    assert(m->recalls.suspended == 0 && m->recalls.overrides == 0);
    for (size_t i = 0; i < RECALL_BUCKETS; i++)
        while (m->recalls.capabilities[i] != NULL)
            recall_free_capability(&m->recalls.capabilities[i]);
}

/* ---- at the receiver of a request ---- */

bool recalls_is_recallable(const struct membership *m, const struct request *q)
{
    return q->direct && cluster_is_ready(m->cluster, q->from->slot);
}

void recalls_redirect(struct membership *m, struct request *q, uint16_t peer)
{
    assert(q->direct && q->from != NULL);
    q->hint = peer;
    request_enlist(m, q, REQUEST_PARKED);
    if (!q->redirected)
        event_enqueue_shard(q->from, EVENT_SEND_REDIRECT, q->capability, q->shard, ++m->last_number);
    q->redirected = true;
}

void recalls_collect(struct membership *m, struct link_event *recall)
{
    const mesh_bytes capability = event_capability(recall);
    struct list *parked = request_bucket(m, capability, recall->shard);
    bool has_led = false;
    LIST_FOR_EACH_SAFE (struct request, q, parked, item.in) {
        if (q->from != recall->link || !q->direct || !request_is_in(q, capability, recall->shard))
            continue;
        request_delist(m, q);
        request_extend_cast(m, q, clock_now_ns()); /* the origin may not know that the hand-off is progressing */
        list_append(&recall->returned, &q->item.in);
        m->stats.moved += !q->cast;
        has_led |= q->is_straggler;
    }
    if (has_led) /* requests from other nodes may have waited behind the returned ones */
        request_wake(m, capability, recall->shard);
}

void recalls_adopt(struct membership *m, struct node_link *link)
{
    for (struct list *parked = m->requests.parked; parked < m->requests.parked + REQUEST_BUCKETS; parked++) {
        bool any = false;
        LIST_FOR_EACH (struct request, q, parked, item.in) {
            if (q->from == link && q->direct && q->cast) {
                request_make_local(q);
                any = true;
                if (q->is_straggler) /* the peer's list of stragglers has ended, so this node must list the cast */
                    barrier_request(m);
            }
        }
        while (any && !list_is_empty(parked)) {
            const struct request *first = (struct request *)parked->next;
            request_wake(m, first->capability, first->shard);
        }
    }
}

void recalls_return(struct membership *m, struct link_event *recall)
{
    LIST_FOR_EACH_SAFE (struct request, q, &recall->returned, item.in) {
        char node[MESH_NAME_SIZE]; /* where the request belongs, or its origin if that is unknown */
        pthread_mutex_lock(&m->lock);
        const struct node_link *to = q->hint != 0 && m->links[q->hint] != NULL ? m->links[q->hint] : q->from;
        memcpy(node, q->behind_release ? m->runtime->name : to->self.node, MESH_NAME_SIZE);
        pthread_mutex_unlock(&m->lock);
        const int rc = q->cast ? relay_return_cast(m, q, mesh_str(node)) : MESH_OK;
        if (!q->cast) {
            relay_return_call(m, q, mesh_str(node));
            request_free(q);
        } else if (rc != MESH_OK) {
            request_end(m, NULL, q, rc);
        } else {
            request_finish_cast(m, NULL, q);
        }
    }
    list_init(&recall->returned);
    relay_send_recall_op(recall->link, ENVELOPE_RECALLED, event_capability(recall), recall->shard, recall->number);
}
