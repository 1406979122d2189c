/* Client side of calls and casts between C nodes: sends requests, and handles replies. relay_compact.c sends those that
 * go as compact frames. */
#include "node/core/calls/relay.h"

#include <string.h>

#include "actor/runtime/call/result.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/placement/phash2.h"
#include "base/term/frame/frame.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "base/util/hot_path.h"
#include "base/util/load.h"
#include "base/util/log/limits.h"
#include "node/beam/beam.h"
#include "node/core/calls/recalls.h"
#include "node/core/calls/request_routing.h"
#include "node/core/calls/requests.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/wire/compact.h"

/* ---- finding links ---- */

struct node_link *relay_find_link(struct membership *m, const struct class *class, mesh_bytes id)
{
    const uint32_t hash = phash2_binary(id);
    struct cluster_request r = {.key = {mesh_str(class->capability->name), mesh_str(class->module->ops.name), id, 0}};
    struct node_link *link = NULL;
    uint16_t peer = 0;
    struct cluster_view view;
    int error;
    pthread_mutex_lock(&m->lock);
    if (!m->closed && cluster_get_view(m->cluster, r.key.capability, &view)) {
        membership_refresh(m);
        r.key.shard = hash % view.shards;
        const enum cluster_decision decision = cluster_route(m->cluster, &r, &peer, &error);
        if ((decision == CLUSTER_TO || decision == CLUSTER_FOLLOW) && cluster_is_ready(m->cluster, peer))
            link = m->links[peer];
    }
    if (link != NULL)
        link_hold(link);
    pthread_mutex_unlock(&m->lock);
    return link;
}

struct node_link *relay_find_node(struct membership *m, mesh_bytes name)
{
    uint16_t peer = 0;
    struct node_link *link = NULL;
    pthread_mutex_lock(&m->lock);
    if (!m->closed && cluster_peer(m->cluster, name, &peer) && cluster_is_ready(m->cluster, peer))
        link = m->links[peer];
    if (link != NULL)
        link_hold(link);
    pthread_mutex_unlock(&m->lock);
    return link;
}

/* ---- sending requests ---- */

void relay_cancel(const struct reservation *res)
{
    pending_cancel(res);
    pending_release(res);
}

/* Returns an error if the peer is a BEAM node, and the request an exactly-once cast (post), a call with an idempotency
 * key, or a live client's call. Such a peer would run each retry again. */
static int relay_check_once(const struct node_link *link, uint8_t once)
{
    if (once == MESSAGE_ONCE_NONE || link->kind != CLUSTER_BEAM)
        return MESH_OK;
    return once & MESSAGE_FROM_CLIENT ? MESH_ENOCLIENTS : message_not_durable(once);
}

enum send_rank relay_rank(const struct request *q)
{
    if (!q->cast)
        return SEND_CALL;
    if (q->message != NULL && q->message->is_of_step)
        return SEND_OF_STEP;
    if (request_has_waited(q) && q->from == NULL)
        return SEND_FORCED;
    return request_is_accepted_cast(q) ? SEND_ACCEPTED : SEND_ONE_WAY;
}

int relay_check_room(const struct node_link *link, const struct request *q)
{
    const struct transport_ops *ops = link->m->transport.ops;
    const bool has_room = ops->has_room == NULL || ops->has_room(link->peer, q->payload.len, relay_rank(q));
    return has_room ? MESH_OK : limit_refuse(link->m->runtime->limits, LIMIT_SEND_QUEUE, MESH_EBUSY);
}

static int relay_send_cast(struct membership *m, const struct reservation *res, uint32_t hash,
                           const struct encoded_message *encoded, enum send_rank rank)
{
    return m->transport.ops->send(res->link->peer, encoded->bytes, encoded->block,
                                  (struct send_options){.order = relay_order(hash), .rank = (uint8_t)rank});
}

struct worker *relay_batch_worker(const struct message *message, struct worker *w)
{
    return message->waiter == WAITER_COROUTINE && message->home == w ? w : NULL;
}

/* Enters a call in the pending table, and sends it. MESH_OK takes ownership of q. After an error, nothing was sent. */
static ON_PATH int relay_send_call(struct membership *m, struct request *q, const struct reservation *res,
                                   const struct encoded_message *encoded, struct worker *batch)
{
    uint64_t due_ns = UINT64_MAX;
    /* Read q now: once it is in the pending table, another thread may free it. */
    const struct send_options opts = {relay_order(q->hash), .rank = SEND_CALL, .batch = batch};
    if (!pending_insert(res, q, &due_ns))
        return MESH_EMOVED;
    runner_wake_at(m, due_ns);
    int rc = m->transport.ops->send(res->link->peer, encoded->bytes, encoded->block, opts);
    if (rc == MESH_OK || pending_take(res->calls, res->number) == NULL) /* sent, or ended by another thread */
        return MESH_OK;
    return rc;
}

/* Sends a local cast to a C node as an Erlang term, because it cannot go in a compact frame. */
static int relay_cast_as_term(struct membership *m, const struct route *r, uint32_t hash, const struct reservation *res)
{
    const struct message *message = r->message;
    struct encoded_message encoded;
    struct envelope e;
    if (!message_make_term(r->message))
        return MESH_ENOMEM;
    envelope_clear(&e, ENVELOPE_CAST);
    e.clock = membership_clock(m);
    e.once = message_once_of(message);
    e.traceparent = tracing_of_message(message);
    e.left_ms = CAST_WAIT_MS;
    e.hops = 1;
    e.capability = r->class->capability_name;
    e.module = r->class->module_name;
    e.id = r->id;
    e.payload = message_term(message);
    if (message->init_arg.data != NULL)
        e.init_arg = payload_term(&message->init_arg);
    e.chain_count = message->chain_count;
    relay_copy_chain(m->self_hash, message->chain, message->chain_count, e.chain);
    int rc = relay_check_once(res->link, e.once);
    if (rc != MESH_OK || (rc = envelope_write(&e, &encoded)) != MESH_OK)
        return rc;
    rc = relay_send_cast(m, res, hash, &encoded, SEND_ONE_WAY);
    encoded_fini(&encoded);
    return rc == MESH_ENOPROCESS ? MESH_EMOVED : rc;
}

static OFF_PATH int relay_send_as_term(struct membership *m, struct worker *w, const struct route *r, uint32_t hash,
                                       struct pending_calls *calls, uint64_t version)
{
    struct reservation res;
    const bool call = r->message->kind == MESSAGE_CALL;
    int rc =
        pending_reserve(calls, call ? r->message->home : w, call, r->class->capability_name, m->max_requests, &res);
    if (rc != MESH_OK)
        return rc;
    const bool is_stale = route_cache_has_changed(&m->route_cache, version);
    if (!is_stale && !res.call) {
        rc = relay_cast_as_term(m, r, hash, &res);
        if (rc == MESH_OK)
            message_finish(m->runtime, w, r->message);
        pending_release(&res);
        return rc;
    }
    struct request *q = is_stale ? NULL : request_from_message(r, hash);
    if (q == NULL) {
        relay_cancel(&res);
        return is_stale ? MESH_EMOVED : MESH_ENOMEM;
    }
    q->ordered = true; /* this path uses a cached route, and those are only for requests that keep their order */
    rc = relay_forward(m, w, q, &res, false);
    if (rc != MESH_OK)
        request_free(q); /* the caller keeps the message */
    return rc;
}

ON_PATH int relay_send(struct membership *m, struct worker *w, const struct route *r, uint32_t hash,
                       struct pending_calls *calls, uint64_t version)
{
    const int rc = relay_send_compact(m, w, r, hash, calls, version);
    return rc != MESH_ENOMATCH ? rc : relay_send_as_term(m, w, r, hash, calls, version);
}

static void relay_fill_envelope(struct membership *m, const struct request *q, struct envelope *e)
{
    envelope_clear(e, q->cast ? ENVELOPE_CAST : ENVELOPE_CALL);
    e->clock = q->cast || q->stamp != 0 ? q->stamp : membership_clock(m);
    e->once = q->once;
    e->traceparent = q->traceparent;
    e->left_ms = relay_left_ms(q->deadline_ns, clock_now_ns());
    /* Tell the peer that the cast has already waited, by a left_ms below CAST_WAIT_MS (request_from_peer). */
    if (q->cast && q->parked_ns != 0 && e->left_ms >= CAST_WAIT_MS)
        e->left_ms = CAST_WAIT_MS - 1;
    e->hops = q->hops + 1U;
    e->capability = q->capability;
    e->module = q->module;
    e->id = q->id;
    e->payload = q->payload;
    e->init_arg = q->init_arg;
    e->chain_count = q->chain_count;
    if (q->message != NULL)
        relay_copy_chain(m->self_hash, q->chain, q->chain_count, e->chain);
    else
        memcpy(e->chain, q->chain, q->chain_count * sizeof *q->chain);
}

static int relay_write_request(struct membership *m, const struct request *q, const struct reservation *res,
                               bool follow, struct encoded_message *encoded)
{
    struct envelope e;
    relay_fill_envelope(m, q, &e);
    e.number = res->call ? res->number : 0;
    e.followed = follow;
    e.way = e.hops == 1 && !q->ordered ? ENVELOPE_RELAYED : ENVELOPE_DEFAULT;
    return envelope_write(&e, encoded);
}

/* The cast is sent even if the link is full. That is safe, because only a bounded number of casts can wait here. */
int relay_return_cast(struct membership *m, const struct request *q, mesh_bytes node)
{
    struct envelope e;
    struct encoded_message encoded;
    relay_fill_envelope(m, q, &e);
    e.way = ENVELOPE_RETURNED;
    e.node = node;
    int rc = envelope_write(&e, &encoded);
    if (rc != MESH_OK)
        return rc;
    rc = m->transport.ops->send(q->from->peer, encoded.bytes, encoded.block,
                                (struct send_options){relay_recall_order(q->shard), .rank = SEND_FORCED});
    encoded_fini(&encoded);
    return rc;
}

int relay_forward(struct membership *m, struct worker *w, struct request *q, const struct reservation *res, bool follow)
{
    struct encoded_message encoded;
    int rc = relay_check_once(res->link, q->once);
    if (rc == MESH_OK)
        rc = request_make_term(q);
    if (rc == MESH_OK && res->link->kind == CLUSTER_BEAM) {
        int sent = beam_send(m, w, q, res);
        pending_release(res);
        return sent;
    }
    if (rc == MESH_OK)
        rc = relay_write_request(m, q, res, follow, &encoded);
    if (rc != MESH_OK) {
        relay_cancel(res);
        return rc;
    }
    rc = res->call ? relay_send_call(m, q, res, &encoded, w != NULL ? relay_batch_worker(q->message, w) : NULL)
                   : relay_send_cast(m, res, q->hash, &encoded, relay_rank(q));
    if (rc == MESH_OK && !res->call)
        request_finish_cast(m, NULL, q);
    pending_release(res);
    encoded_fini(&encoded);
    return rc == MESH_ENOPROCESS ? MESH_EMOVED : rc;
}

/* ---- replies from peers ---- */

/* Maps an error code that only a later release knows to MESH_ELOST, which means that the outcome is unknown. */
static int relay_known_error(int error)
{
#define RELAY_ERROR(name, text) MESH_##name,
    static const int known[] = {MESH_OK, MESH_ERRORS(RELAY_ERROR)};
#undef RELAY_ERROR
    return (size_t)error < sizeof known / sizeof *known ? known[error] : MESH_ELOST;
}

void relay_end(struct membership *m, struct worker *w, struct request *q, int error, mesh_term value, uint64_t number,
               struct block *place)
{
    if (q->from == NULL) {
        ticket_end(m->runtime, w, q->message, error, value, number, place);
        request_free(q);
        return;
    }
    struct envelope reply;
    envelope_clear(&reply, ENVELOPE_REPLY);
    reply.number = q->from_number;
    reply.error = error;
    reply.value = value;
    if (place != NULL) {
        result_pid_at((mesh_bytes){place->bytes, place->len}, number, &reply.pid);
        block_release(place);
    }
    relay_send_envelope(m, q->from, &reply);
    request_free(q);
}

static OFF_PATH void relay_forward_reply(struct node_link *from, struct request *q, const struct envelope *e)
{
    struct envelope reply;
    envelope_clear(&reply, ENVELOPE_REPLY);
    reply.number = q->from_number;
    reply.error = e->error;
    reply.value = e->value;
    reply.pid = link_is_of_peer(from, &e->pid) ? from->self : e->pid;
    reply.pid.number = e->pid.number;
    relay_send_envelope(from->m, q->from, &reply);
    request_free(q);
}

static void relay_end_local(struct node_link *from, struct worker *w, struct message *message, const struct envelope *e)
{
    struct block *place = link_place_of(from, &e->pid);
    ticket_end(from->m->runtime, w, message, relay_known_error(e->error), e->value, place != NULL ? e->pid.number : 0,
               place);
}

/* Handles `moved`: the peer did not handle the call, and names the node to try instead. */
static OFF_PATH void relay_on_moved(struct node_link *from, struct worker *w, struct request *q,
                                    const struct envelope *e)
{
    struct membership *m = from->m;
    uint16_t peer = 0;
    struct request_decision d;
    if (q->from != NULL) {
        relay_send_moved(m, q->from, q->from_number, e->node);
        request_free(q);
        return;
    }
    pthread_mutex_lock(&m->lock);
    if (q->hops == 0 && !q->relayed && recalls_take_back(from, q, e->node)) {
        d.kind = DECISION_QUEUED;
    } else {
        q->hint = cluster_peer(m->cluster, e->node, &peer) ? peer : 0;
        q->woken = false;
        q->followed = false;
        q->hops++;
        request_submit(m, q, &d);
    }
    pthread_mutex_unlock(&m->lock);
    int rc = request_execute(m, w, q, &d);
    if (rc != MESH_OK)
        request_end(m, w, q, rc);
}

/* Whether a reply's value can go to the caller without conversion. That holds for a term, and for a typed result if the
 * call had typed arguments of the same type. */
static ON_PATH bool relay_accepts(const struct message *call, mesh_term value)
{
    return !frame_is(value) || (call != NULL && frame_is(payload_value(&call->body)) &&
                                load_le32(call->body.data) == frame_head(FRAME_TAG_CALL, frame_number(value)));
}

void relay_make_reply_term(struct envelope *reply, mesh_buf *space)
{
    if (frame_to_term(&reply->value, space) == MESH_OK)
        return;
    reply->error = MESH_ENOREPLY; /* not MESH_ENOMEM, which would mean that the call was not handled */
    reply->value = (mesh_term){0};
}

/* Ends the call that a reply answers: the local `message`, or the forwarded q, or neither. It may change e->value. */
static void relay_end_replied(struct node_link *from, struct worker *w, struct message *message, struct request *q,
                              struct envelope *e)
{
    LOCAL_BUF(space);
    if ((message != NULL || q != NULL) && !relay_accepts(message, e->value))
        relay_make_reply_term(e, &space);
    if (message != NULL)
        relay_end_local(from, w, message, e);
    else if (q != NULL)
        relay_forward_reply(from, q, e);
}

void relay_handle_reply(struct node_link *from, struct worker *w, struct envelope *e)
{
    struct pending_calls *calls = link_pending(from);
    struct message *message = NULL;
    struct request *q = NULL;
    membership_observe_clock(from->m, e->clock);
    if (calls != NULL)
        q = e->op == ENVELOPE_MOVED ? pending_take(calls, e->number) : pending_take_replied(calls, e->number, &message);
    if (q != NULL && e->op == ENVELOPE_MOVED)
        relay_on_moved(from, w, q, e);
    else
        relay_end_replied(from, w, message, q, e);
}

static OFF_PATH void relay_end_compact(struct node_link *from, struct worker *w, struct message *message,
                                       struct request *q, struct compact_reply reply)
{
    struct envelope e;
    compact_reply_envelope(&reply, &e);
    relay_end_replied(from, w, message, q, &e);
}

ON_PATH void relay_handle_compact_reply(struct node_link *from, struct worker *w, const struct compact_reply *reply)
{
    struct pending_calls *calls = link_pending(from);
    struct message *message = NULL;
    membership_observe_clock(from->m, reply->clock);
    struct request *q = calls != NULL ? pending_take_replied(calls, reply->number, &message) : NULL;
    if (__builtin_expect(message == NULL || from->place == NULL || !relay_accepts(message, reply->value) ||
                             !ticket_end_fast(from->m->runtime, w, message, reply->value, reply->pid, from->place),
                         0))
        relay_end_compact(from, w, message, q, *reply);
}
