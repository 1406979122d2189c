/* Routing of calls and casts in a cluster: decides under the membership's lock whether to deliver, send, park or reject
 * a request, and acts without the lock. Also has the lock-free fast paths for local and incoming requests. */
#include "node/core/calls/request_routing.h"

#include <assert.h>
#include <string.h>

#include "actor/runtime/call/incoming.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/runtime.h"
#include "base/placement/phash2.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "node/core/calls/recalls.h"
#include "node/core/calls/relay.h"
#include "node/core/calls/requests.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "node/core/rights.h"
#include "node/core/wire/compact.h"

/* Each waiting request adds this much to the delay before a retry, because a retry reroutes all of a shard's
 * requests. */
#define REQUEST_RETRY_NS UINT64_C(2000)

/* The delay also grows by this fraction of the time since a waiting cast was last delivered, up to a maximum. */
enum { REQUEST_RETRY_FRACTION = 8, REQUEST_RETRY_MAX_MS = 1000 };

/* ---- deciding; with the lock ---- */

/* Builds the query for cluster_route. A request that has waited here is allowed at least one more hop. A `recallable`
 * request, which its origin can take back, may always be redirected to any node. */
static struct cluster_request request_build_query(struct request *q, bool recallable)
{
    struct cluster_request r = {
        .key = {q->capability, q->module, q->id, q->shard}, .hint = q->hint, .hops = q->hops, .followed = q->followed};
    if (recallable) {
        r.moved = true;
        r.from = UINT16_MAX;
    } else if (q->from != NULL) {
        r.moved = !q->cast;
        r.from = q->woken || q->from->slot == 0 ? UINT16_MAX : q->from->slot;
        if (q->woken && r.hops >= CLUSTER_HOPS_MAX)
            r.hops = CLUSTER_HOPS_MAX - 1;
    } else if (q->woken) {
        r.hops = 0;
    }
    if (q->parked_ns != 0 && !q->cast)
        r.waited_ms = (clock_now_ns() - q->parked_ns) / 1000000;
    r.is_cast = q->cast;
    r.is_under_way = q->cast && (q->parked_ns != 0 || q->from != NULL);
    q->hops = r.hops;
    return r;
}

static void request_wake_runner_if_due(struct membership *m)
{
    if (cluster_wake_ms(m->cluster) <= clock_boot_ms())
        runner_wake(m);
}

/* Asks the cluster where q belongs. Also sets q->shard, q->ordered and the shard count *shards. */
static enum cluster_decision request_query_cluster(struct membership *m, struct request *q, uint32_t *shards,
                                                   uint16_t *peer, int *error)
{
    const bool recallable = recalls_is_recallable(m, q);
    membership_refresh(m);
    *shards = request_find_shard(m, q);
    const struct cluster_request r = request_build_query(q, recallable);
    *error = MESH_OK;
    const enum cluster_decision where = cluster_route(m->cluster, &r, peer, error);
    m->requests.awaits_discovery |= where == CLUSTER_WAIT && *error == MESH_ENOCAPABILITY;
    if (where == CLUSTER_TO && q->from == NULL && cluster_needs_relay(m->cluster, q->capability, q->shard))
        q->relayed = true; /* a peer must forward it, since the holder may be unreachable from here */
    q->ordered = recallable || (q->from == NULL && q->hint == 0 && q->hops == 0 && !q->relayed);
    request_wake_runner_if_due(m);
    return where;
}

/* Asks q's process to reopen its closed mailbox once the waiting requests reach half of a limit. */
static void request_relieve(struct membership *m, const struct request *q, uint32_t places)
{
    struct class *class;
    if (relay_find_class(m, q->module, q->capability, &class) != MESH_OK)
        return;
    if (m->requests.parked_by_hash[q->hash % REQUEST_CELLS] >= min_u64(places, class->max_mailbox) / 2 ||
        m->requests.count >= m->max_requests / 2)
        deferred_reply_reopen(m->runtime, class, q->id);
}

/* Returns how many requests may wait for the mailbox of q's process. */
static uint32_t request_places(const struct membership *m, const struct request *q)
{
    const uint32_t places = request_places_max(m);
    return q->class != NULL && !q->class->absent && q->class->max_mailbox < places ? q->class->max_mailbox : places;
}

/* Makes a request wait, in order. `behind_release` means that it waits for its process, as if in the mailbox: a cast
 * then has no deadline, and a new request gets MESH_EBUSY if too many already wait for its id. */
static int request_park(struct membership *m, struct request *q, bool behind_release)
{
    const uint32_t places = request_places(m, q);
    const bool is_new = !request_has_waited(q) && !request_is_accepted_cast(q);
    if (behind_release && is_new && m->requests.parked_by_hash[q->hash % REQUEST_CELLS] >= places)
        return limit_refuse(m->runtime->limits, LIMIT_MAILBOX, MESH_EBUSY);
    q->behind_release = behind_release;
    if (behind_release && q->cast)
        q->deadline_ns = 0;
    request_enlist(m, q, REQUEST_PARKED);
    if (behind_release)
        request_relieve(m, q, places);
    return MESH_OK;
}

/* If an earlier request for q's id is waiting, here or at a peer, makes q wait behind it and sets *d. Otherwise returns
 * false. */
static bool request_decide_behind(struct membership *m, struct request *q, struct request_decision *d)
{
    q->is_deferred = q->ordered && stragglers_defer(m, q);
    const struct request *before = q->is_deferred ? NULL : request_parked_before(m, q);
    if (before == NULL && !q->is_deferred)
        return false;
    q->hint = before != NULL ? before->hint : 0;
    d->error = request_park(m, q, before == NULL || before->behind_release);
    d->kind = d->error == MESH_OK ? DECISION_QUEUED : DECISION_REFUSED;
    return true;
}

/* Applies recalls and overrides to a local request's route, and caches the route if it holds for the whole shard. */
static enum cluster_decision request_route_local(struct membership *m, struct request *q, enum cluster_decision where,
                                                 uint32_t shards, uint16_t *peer)
{
    bool cacheable;
    where = recalls_route(m, q, where, peer, &cacheable);
    if (where == CLUSTER_TO && cacheable && q->class != NULL &&
        cluster_routes_uniformly(m->cluster, q->capability, q->shard))
        route_cache_store(&m->route_cache, q->class, shards, q->shard, *peer);
    return where;
}

static void request_decide_send(struct membership *m, struct request *q, uint16_t peer, struct request_decision *d)
{
    d->kind = DECISION_QUEUED;
    if (m->links[peer] == NULL) {
        request_enlist(m, q, REQUEST_PARKED);
        return;
    }
    int rc = pending_reserve(pending_tables_find(&m->pending, peer), NULL, !q->cast, q->capability, m->max_requests,
                             &d->res);
    if (rc == MESH_EMOVED) { /* the link is down, but the runner has not handled that event yet */
        request_requeue(m, q);
    } else {
        d->kind = rc == MESH_OK ? DECISION_SEND : DECISION_REFUSED;
        d->error = rc;
    }
}

static void request_decide_moved(struct membership *m, uint16_t peer, struct request_decision *d)
{
    const mesh_bytes name = cluster_name(m->cluster, peer);
    const size_t len = name.len < sizeof d->name ? name.len : 0;
    memcpy(d->name, name.data, len);
    d->name[len] = '\0';
    d->kind = DECISION_MOVED;
    m->stats.moved++;
}

void request_decide(struct membership *m, struct request *q, struct request_decision *d)
{
    uint16_t peer = 0;
    uint32_t shards;
    enum cluster_decision where = request_query_cluster(m, q, &shards, &peer, &d->error);
    d->by_runner = false;
    d->reopenings = m->requests.reopenings;
    if (where != CLUSTER_REFUSED && request_decide_behind(m, q, d))
        return;
    if (q->ordered && q->from == NULL) {
        where = request_route_local(m, q, where, shards, &peer);
    } else if (q->ordered && (where == CLUSTER_MOVED || where == CLUSTER_FOLLOW)) {
        d->kind = DECISION_QUEUED;
        recalls_redirect(m, q, peer);
        return;
    }
    switch (where) {
    case CLUSTER_SERVE:
        d->start_epoch =
            cluster_start_epoch(m->cluster, &(struct cluster_key){q->capability, q->module, q->id, q->shard});
        m->stats.served += q->from != NULL;
        d->kind = DECISION_SERVE;
        break;
    case CLUSTER_TO:
    case CLUSTER_FOLLOW:
        d->follow = where == CLUSTER_FOLLOW;
        request_decide_send(m, q, peer, d);
        break;
    case CLUSTER_MOVED:
        request_decide_moved(m, peer, d);
        break;
    case CLUSTER_WAIT:
        d->kind = DECISION_QUEUED;
        request_enlist(m, q, REQUEST_PARKED);
        break;
    case CLUSTER_REFUSED:
        d->kind = DECISION_REFUSED;
        break;
    }
}

void request_submit(struct membership *m, struct request *q, struct request_decision *d)
{
    if (m->closed) {
        d->kind = DECISION_REFUSED;
        d->error = MESH_ESTOPPING;
    } else if (m->runner.running) {
        d->kind = DECISION_QUEUED;
        request_enlist(m, q, REQUEST_QUEUED);
    } else {
        request_decide(m, q, d);
    }
}

/* Whether max_requests, and the share of q's capability, leave room for q to wait. */
static bool request_has_room(const struct membership *m, const struct request *q)
{
    const uint32_t total = m->requests.count - m->requests.foreign;
    if (total < m->max_requests / 2 ||
        share_tally_has_room(&m->requests.by_capability, request_cell_of(q->capability), total, m->max_requests))
        return true;
    return total < m->max_requests && !cluster_has_other_capability(m->cluster, q->capability);
}

/* Checks whether q may join the waiting requests. Casts from peers take no room from the others, so that a flood for
 * one process cannot make this node refuse calls. */
static int request_check_waiting(struct membership *m, const struct request *q)
{
    struct runtime *rt = m->runtime;
    if (!request_is_accepted_cast(q))
        return request_has_room(m, q) ? MESH_OK : limit_refuse(rt->limits, LIMIT_WAITING_REQUESTS, MESH_EBUSY);
    const bool fits = m->requests.count < BACKLOG_SHORT || backlog_may_accept(rt, NULL);
    return fits ? MESH_OK : limit_refuse(rt->limits, LIMIT_QUEUED_BYTES, MESH_EBUSY);
}

/* Checks the limits before a new request is queued, because a queued cast is later sent even if the link is full. A
 * cast to a BEAM node also needs room in the pending-call table. Errors: MESH_EBUSY, and those of cluster_route. */
static int request_check_room(struct membership *m, struct request *q)
{
    uint16_t peer = 0;
    uint32_t shards;
    int error = request_check_waiting(m, q);
    if (error != MESH_OK || !m->runner.running || !q->cast || q->from != NULL)
        return error;
    const enum cluster_decision where = request_query_cluster(m, q, &shards, &peer, &error);
    if (where == CLUSTER_SERVE && !request_is_accepted_cast(q) &&
        request_count_ahead(m, q->hash) >= request_places(m, q))
        return limit_refuse(m->runtime->limits, LIMIT_MAILBOX, MESH_EBUSY);
    const struct node_link *link = where == CLUSTER_TO || where == CLUSTER_FOLLOW ? m->links[peer] : NULL;
    if (link == NULL)
        /* If the cluster refuses the cast, fail it now, while its sender can still be told. */
        return where == CLUSTER_REFUSED && m->runner.events == 0 ? error : MESH_OK;
    if (link->kind == CLUSTER_BEAM && pending_count(link_pending(link)) + m->requests.count >= m->max_requests)
        return limit_refuse(m->runtime->limits, LIMIT_PEER_CALLS, MESH_EBUSY);
    return relay_check_room(link, q);
}

/* Submits a request that is new to this node. It first lets the runner catch up, and enforces the limits. */
static void request_submit_new(struct membership *m, struct request *q, struct request_decision *d)
{
    runner_await_routing(m);
    d->kind = DECISION_REFUSED;
    d->error = m->closed ? MESH_ESTOPPING : request_check_room(m, q);
    if (d->error == MESH_OK)
        request_submit(m, q, d);
}

/* ---- executing; without the lock ---- */

static int request_serve_local(struct membership *m, struct worker *w, struct request *q, uint64_t start_epoch)
{
    struct route r = {.class = q->class,
                      .id = q->id,
                      .init_arg = q->init_arg,
                      .message = q->message,
                      .origin = ROUTE_FROM_CLUSTER,
                      .start_epoch = start_epoch};
    if (r.class->absent) { /* the module or capability may have been registered since the message was built */
        int rc = runtime_class_here(m->runtime, r.class->module->ops.name, r.class->capability->name, &r.class);
        if (rc != MESH_OK)
            return rc;
        q->class = r.class;
        r.message->class_index = class_index_of(r.class);
    }
    if (message_needs_durable(q->once) && !r.class->durable)
        return message_not_durable(q->once);
    r.message->allowed = true;
    if (q->cast)
        r.message->is_accepted = request_is_accepted_cast(q);
    route_prepare(m->runtime, w, &r);
    return route_to_id(m->runtime, w, &r);
}

/* Returns for how long q has waited without any waiting cast being delivered. */
static uint64_t request_stalled_ns(struct membership *m, const struct request *q)
{
    const uint64_t delivered_ns = atomic_load_explicit(&m->requests.delivered_ns, memory_order_relaxed);
    const uint64_t now_ns = clock_now_ns();
    return q->parked_ns != 0 ? now_ns - min_u64(max_u64(q->parked_ns, delivered_ns), now_ns) : 0;
}

/* Whether a refused request is to wait for room. Only an accepted cast does. If the limit queued_bytes has refused it,
 * the cast waits only if it has waited before, since it then takes no more memory. */
static bool request_awaits_room(const struct request *q, int error)
{
    return request_is_accepted_cast(q) && (error == MESH_ELIMIT || (error == MESH_EBUSY && q->accepted));
}

/* Whether a cast must give up its wait for room. A limit on processes may never clear, and too many waiting casts would
 * then keep the node from taking those for its running processes. Requires the lock. */
static bool request_is_surplus(struct membership *m, const struct request *q)
{
    return (m->requests.count >= request_places_max(m) || backlog_is_crowded(m->runtime, NULL)) &&
           request_stalled_ns(m, q) > CAST_STALL_MS * NS_PER_MS;
}

static uint64_t request_retry_delay_ns(struct membership *m, const struct request *q)
{
    return NS_PER_MS + m->requests.count * REQUEST_RETRY_NS +
           min_u64(request_stalled_ns(m, q) / REQUEST_RETRY_FRACTION, REQUEST_RETRY_MAX_MS * NS_PER_MS);
}

/* Counts a cast that has been delivered or forwarded after a wait. `hash` is the hash of its id. */
static void request_note_delivered(struct membership *m, uint32_t hash)
{
    atomic_fetch_add_explicit(&m->requests.delivered_by_hash[hash % REQUEST_CELLS], 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&m->requests.delivered, 1, memory_order_relaxed);
    atomic_store_explicit(&m->requests.delivered_ns, clock_now_ns(), memory_order_relaxed);
}

/* Makes a request that its process or link refused wait, ahead of later ones, until the shard changes or the mailbox
 * reopens. If a mailbox has reopened since the decision, the request is woken at once. Any refusal but MESH_EMOVED is
 * by a limit. No event announces free room, so a timer then retries the request. */
static int request_keep_place(struct membership *m, struct request *q, const struct request_decision *d, int refusal)
{
    const bool retries = refusal != MESH_EMOVED;
    int rc = MESH_OK;
    pthread_mutex_lock(&m->lock);
    m->stats.served -= d->kind == DECISION_SERVE && q->from != NULL;
    if (m->closed) {
        rc = MESH_ESTOPPING;
    } else if (refusal == MESH_ELIMIT && request_is_surplus(m, q)) {
        rc = refusal;
    } else {
        rc = request_park(m, q, retries || d->start_epoch == 0);
        if (retries) {
            wheel_add(&m->requests.deadlines, &q->timer, clock_now_ns() + request_retry_delay_ns(m, q));
            runner_wake(m); /* the runner must set its timer for the retry */
        }
        if (d->reopenings != m->requests.reopenings)
            request_wake(m, q->capability, q->shard);
    }
    pthread_mutex_unlock(&m->lock);
    return rc;
}

/* Forwards a peer's cast to a C node. Without credit or room on the link, it waits here, which in turn slows down its
 * origin (crowds.h). A node that is leaving forwards without credit, since the cast is safer on the next node. */
static int request_forward_cast(struct membership *m, struct request *q, const struct request_decision *d)
{
    const uint32_t hash = q->hash;
    const bool has_waited = q->parked_ns != 0;
    const bool needs_credit = routing_has_accounts(&m->runtime->routing) && !runtime_is_leaving(m->runtime);
    int rc = needs_credit ? credits_take_to_forward(d->res.link, q) : MESH_OK;
    if (rc == MESH_OK)
        rc = relay_forward(m, NULL, q, &d->res, d->follow);
    else
        relay_cancel(&d->res);
    if (rc == MESH_OK && has_waited)
        request_note_delivered(m, hash);
    return rc == MESH_EBUSY ? request_keep_place(m, q, d, rc) : rc;
}

int request_execute(struct membership *m, struct worker *w, struct request *q, const struct request_decision *d)
{
    int rc = MESH_OK;
    switch (d->kind) {
    case DECISION_QUEUED:
        return MESH_OK;
    case DECISION_REFUSED:
        return d->error;
    case DECISION_MOVED:
        relay_send_moved(m, q->from, q->from_number, mesh_str(d->name));
        request_free(q);
        return MESH_OK;
    case DECISION_SERVE:
        rc = q->message != NULL ? request_serve_local(m, w, q, d->start_epoch) : relay_serve(m, w, q, d->start_epoch);
        if (rc == MESH_OK) {
            if (q->cast && q->parked_ns != 0)
                request_note_delivered(m, q->hash);
            q->accepted = false; /* the mailbox has the message now, so request_free loses no cast */
            request_free(q);
            return MESH_OK;
        }
        if (rc == MESH_EMOVED ? d->by_runner : request_awaits_room(q, rc))
            return request_keep_place(m, q, d, rc);
        break;
    case DECISION_SEND:
        if (q->cast && q->from != NULL && d->res.link->kind != CLUSTER_BEAM)
            rc = request_forward_cast(m, q, d);
        else
            rc = relay_forward(m, NULL, q, &d->res, d->follow);
        break;
    }
    if (rc == MESH_EMOVED) /* the shard has moved or the link has ended since the decision */
        return request_reroute(m, q) ? MESH_OK : MESH_ESTOPPING;
    return rc;
}

/* ---- entry points ---- */

static OFF_PATH int request_route_uncached(struct membership *m, struct worker *w, const struct route *r, uint32_t hash)
{
    struct request_decision d;
    struct request *q = request_from_message(r, hash);
    if (q == NULL)
        return MESH_ENOMEM;
    assert(r->origin == ROUTE_FROM_SENDER || r->origin == ROUTE_FROM_MAILBOX);
    q->from_mailbox = r->origin == ROUTE_FROM_MAILBOX;
    q->parked_ns = q->cast && q->from_mailbox ? clock_now_ns() : 0;
    pthread_mutex_lock(&m->lock);
    q->stamp = q->from_mailbox ? 0 : membership_clock(m);
    request_submit_new(m, q, &d);
    pthread_mutex_unlock(&m->lock);
    int rc = request_execute(m, w, q, &d);
    if (rc != MESH_OK)
        request_free(q); /* the caller keeps the message */
    return rc;
}

/* Whether r's message is a new cast, whose sender can still be told of a refusal. */
static bool request_needs_credit(const struct route *r)
{
    return r->message->kind == MESSAGE_CAST && !r->message->is_accepted && r->origin == ROUTE_FROM_SENDER;
}

/* Handles the error rc, with which the link to a cached route's peer has refused r's message. */
static OFF_PATH int request_follow_refusal(struct membership *m, struct worker *w, const struct route *r, uint32_t hash,
                                           uint16_t peer, int rc)
{
    /* The slow path sends an accepted cast even on a full link (relay_rank). */
    if (rc == MESH_EMOVED || (rc == MESH_EBUSY && message_is_accepted(r->message)))
        return request_route_uncached(m, w, r, hash);
    if (rc == MESH_EBUSY && r->obstacle != NULL)
        r->obstacle->line = peer;
    return rc;
}

static ON_PATH int request_route_new(struct membership *m, struct worker *w, const struct route *r)
{
    const uint32_t hash = r->local != NULL ? r->phash : phash2_binary(r->id);
    if (routing_has_accounts(&m->runtime->routing) && request_needs_credit(r) && credits_take(m, r) != MESH_OK)
        return MESH_EBUSY;
    const uint64_t version = route_cache_state(&m->route_cache);
    /* The cache has routes for whole shards, but a request to one id may have to wait for stragglers. */
    const bool may_wait = routing_has_waiting(&m->runtime->routing) && request_count_ahead(m, hash) > 0;
    const uint16_t peer =
        r->origin == ROUTE_FROM_SENDER && !may_wait ? route_cache_find(&m->route_cache, r->class, hash) : 0;
    if (__builtin_expect(peer == 0, 0))
        return request_route_uncached(m, w, r, hash);
    const int rc = relay_send(m, w, r, hash, pending_tables_find(&m->pending, peer), version);
    return __builtin_expect(rc == MESH_OK, 1) ? rc : request_follow_refusal(m, w, r, hash, peer, rc);
}

/* A process may move while its asynchronous call is still on a link, so such a call is noted for the next barrier. */
PATH_ENTRY int request_route_message(void *context, struct worker *w, const struct route *r)
{
    struct membership *m = context;
    const bool is_async = r->message->kind == MESSAGE_CALL && r->message->waiter == WAITER_DONE;
    const int rc = request_route_new(m, w, r);
    if (is_async && signal_running(m->runtime) != 0)
        routing_note_sent(&m->runtime->routing);
    return rc;
}

bool request_admit_cast(void *context, struct class *class, mesh_bytes id, size_t bytes)
{
    struct membership *m = context;
    struct node_link *link = relay_find_link(m, class, id);
    const bool has_room = link == NULL || m->transport.ops->has_room == NULL ||
                          m->transport.ops->has_room(link->peer, bytes, SEND_OF_HANDLER);
    link_drop(link);
    if (!has_room) {
        limit_reached(m->runtime->limits, LIMIT_SEND_QUEUE);
        return false;
    }
    return !routing_has_accounts(&m->runtime->routing) ||
           credits_take(m, &(struct route){.class = class, .id = id}) == MESH_OK;
}

ON_PATH bool request_needs_cluster(struct membership *m, uint64_t now_ns)
{
    return !route_cache_serves(&m->route_cache) ||
           now_ns >= atomic_load_explicit(&m->fresh_until_ns, memory_order_relaxed);
}

/* Answers a peer's call with an error, or reports its cast as dropped. */
static void request_reject_envelope(struct node_link *from, const struct envelope *e, int error)
{
    if (e->op == ENVELOPE_CALL)
        relay_reject(from->m, from, e->number, error);
    else
        request_report_dropped(from->m, e->capability, e->module, error, discard_cause_of(error));
}

/* Updates the cluster's clocks, which starts the runner if this node has been paused. Returns the result of
 * request_needs_cluster after that. */
static OFF_PATH bool request_needs_cluster_after_refresh(struct membership *m, uint64_t now_ns)
{
    if (!route_cache_serves(&m->route_cache))
        return true;
    pthread_mutex_lock(&m->lock);
    if (route_cache_serves(&m->route_cache) && !m->closed) {
        membership_refresh(m);
        request_wake_runner_if_due(m);
    }
    const bool needs_cluster = m->closed || request_needs_cluster(m, now_ns);
    pthread_mutex_unlock(&m->lock);
    return needs_cluster;
}

/* The fast path: delivers a peer's request without consulting the cluster. It works only while the route cache is open,
 * since all earlier messages of the link have then taken effect. `number` is 0 for a cast. Returns MESH_EMOVED if the
 * request must be routed. Every result can be passed to request_follow_up. */
static ON_PATH int request_serve_at_once(struct node_link *from, struct worker *w, struct incoming_request *s,
                                         uint64_t number, uint64_t left_ms, uint64_t clock)
{
    struct membership *m = from->m;
    struct pending_calls *calls = link_pending(from);
    const uint64_t now_ns = w != NULL ? w->now_ns : clock_now_ns(); /* when the bytes were read */
    if (calls == NULL ||
        (__builtin_expect(request_needs_cluster(m, now_ns), 0) && request_needs_cluster_after_refresh(m, now_ns)) ||
        (routing_has_waiting(&m->runtime->routing) && request_count_ahead(m, phash2_binary(s->id)) > 0))
        return MESH_EMOVED;
    s->origin = ROUTE_FROM_CLUSTER;
    s->is_accepted = number == 0;
    s->deadline_ns = number != 0 ? request_deadline_in(left_ms, now_ns) : 0;
    const int rc = relay_serve_message(m, w, s, from, number);
    if (rc == MESH_EMOVED || (rc == MESH_ELIMIT && number == 0))
        return MESH_EMOVED;
    membership_observe_clock(m, clock);
    pending_increment(&calls->received);
    if (rc == MESH_OK)
        pending_increment(&calls->served);
    return rc;
}

static ON_PATH bool request_may_have_crowded(const struct node_link *from, bool is_cast)
{
    return is_cast && __builtin_expect(backlog_count_crowdings(&from->m->runtime->backlog) != from->crowdings, 0);
}

/* Takes back one of this node's casts, which a peer has returned. Returns false if no recall is open for it, or if
 * there is no room. The caller then routes it like any other cast from that peer. */
static OFF_PATH bool request_take_returned(struct node_link *from, mesh_bytes bytes, const struct envelope *e)
{
    struct membership *m = from->m;
    struct request *q = e->op == ENVELOPE_CAST ? request_from_peer(from, bytes, e) : NULL;
    if (q == NULL)
        return false;
    pthread_mutex_lock(&m->lock);
    request_make_local(q);
    const bool taken = request_check_waiting(m, q) == MESH_OK && recalls_take_back(from, q, e->node);
    pthread_mutex_unlock(&m->lock);
    if (!taken)
        request_free(q);
    return taken;
}

static OFF_PATH void request_route_received(struct node_link *from, struct worker *w, mesh_bytes bytes,
                                            const struct envelope *e)
{
    struct membership *m = from->m;
    struct request_decision d;
    struct request *q = request_from_peer(from, bytes, e);
    if (q == NULL) {
        request_reject_envelope(from, e, MESH_ENOMEM);
        return;
    }
    pthread_mutex_lock(&m->lock);
    membership_observe_clock(m, e->clock);
    m->stats.received++;
    m->drain.has_backlog |= q->cast && bytes.len > RECALL_LARGE_BYTES;
    request_submit_new(m, q, &d);
    pthread_mutex_unlock(&m->lock);
    int rc = request_execute(m, w, q, &d);
    if (rc != MESH_OK)
        request_end(m, w, q, rc);
    if (e->op == ENVELOPE_CAST) // NOLINT(clang-analyzer-unix.Malloc): q is in a list
        crowds_check_cast(from, e);
}

/* Acts on the result of request_serve_at_once. */
static void request_follow_up(struct node_link *from, struct worker *w, mesh_bytes bytes, const struct envelope *e,
                              int rc)
{
    if (rc == MESH_EMOVED) {
        request_route_received(from, w, bytes, e);
        return;
    }
    if (rc != MESH_OK)
        request_reject_envelope(from, e, rc);
    if (request_may_have_crowded(from, e->op == ENVELOPE_CAST))
        crowds_check_cast(from, e);
}

void request_receive(struct node_link *from, struct worker *w, mesh_bytes bytes, const struct envelope *e)
{
    struct rights *rights = from->m->node->rights;
    if (e->way == ENVELOPE_RETURNED && request_take_returned(from, bytes, e))
        return;
    if (rights != NULL && !rights_may_call(rights, mesh_str(from->self.node), e->capability)) {
        request_reject_envelope(from, e, MESH_EDENIED);
        return;
    }
    struct incoming_request s = {.class = relay_find_cached_class(from, e->module, e->capability),
                                 .id = e->id,
                                 .payload = e->payload,
                                 .init_arg = e->init_arg,
                                 .once = e->once,
                                 .trace = e->traceparent,
                                 .chain = e->chain,
                                 .chain_count = e->chain_count};
    const uint64_t number = e->op == ENVELOPE_CALL ? e->number : 0;
    /* If this node lacks the module or capability, the cluster finds a route. */
    const int rc = s.class != NULL ? request_serve_at_once(from, w, &s, number, e->left_ms, e->clock) : MESH_EMOVED;
    request_follow_up(from, w, bytes, e, rc);
}

static OFF_PATH void request_follow_up_compact(struct node_link *from, struct worker *w, mesh_bytes frame, int rc)
{
    struct envelope e;
    const int error = compact_read_head(frame, &e);
    assert(error == MESH_OK); /* the frame is valid */
    (void)error;
    request_follow_up(from, w, frame, &e, rc);
}

ON_PATH void request_receive_compact(struct node_link *from, struct worker *w, mesh_bytes frame, struct class *class,
                                     const struct compact_request *r, mesh_term payload)
{
    struct incoming_request s = {.class = class,
                                 .id = r->id,
                                 .payload = payload,
                                 .init_arg = compact_term_of(r->init_arg),
                                 .chain = r->chain,
                                 .chain_count = r->chain_count};
    const int rc = request_serve_at_once(from, w, &s, r->call ? r->number : 0, r->left_ms, r->clock);
    if (__builtin_expect(rc != MESH_OK, 0) || request_may_have_crowded(from, !r->call))
        request_follow_up_compact(from, w, frame, rc);
}
