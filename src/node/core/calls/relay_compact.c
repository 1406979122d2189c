/* Sends requests and replies between C nodes as compact frames (wire/compact.h). Any thread.
 *
 * The usual request is numbered, entered in the pending-call table and appended to the link's output under one lock,
 * that of its worker's part of the table. The lock keeps the link alive and the call from ending, so the request needs
 * no reference to either, and its payload is copied once. The transport takes a frame in this way only if it has room
 * ready. Any other frame is first made independent of its message, and then sent without the lock.
 *
 * Typed arguments and results (base/term/frame/frame.h) go as they are, under the peer's number for their type, if that
 * is known (peer_types.h). Otherwise their term goes. */
#include "actor/runtime/routing/route.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/term/frame/frame.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/hot_path.h"
#include "node/core/calls/peer_types.h"
#include "node/core/calls/relay.h"
#include "node/core/calls/requests.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/wire/compact.h"

enum { RELAY_SPACE_BYTES = COMPACT_MAX_BYTES + FRAME_HEAD_BYTES };

/* A compact frame in two parts. */
struct relay_parts {
    uint8_t *space; /* RELAY_SPACE_BYTES, which begin with the head */
    size_t len;
    mesh_bytes rest;
    struct block *block; /* contains `rest`, or is NULL */
};

/* Makes `value` follow a head of p->len bytes, which may be encoded later. Returns false if the link does not take such
 * a frame. A typed value's own head is replaced, and so joins the first part. */
static ON_PATH bool relay_take_value(struct relay_parts *p, const struct node_link *to, const struct payload *value)
{
    p->rest = payload_bytes(value);
    p->block = value->block;
    if (__builtin_expect(p->len + p->rest.len > COMPACT_MAX_BYTES, 0)
            ? !to->full_compact || p->len > COMPACT_MAX_BYTES || p->block == NULL
            : !to->compact)
        return false;
    const mesh_term typed = {.data = p->rest.data, .len = p->rest.len};
    if (!frame_is(typed))
        return true;
    const uint32_t head = peer_types_head(to, typed);
    __builtin_memcpy(p->space + p->len, &head, sizeof head); /* it is 0 unless this machine is little-endian */
    p->len += FRAME_HEAD_BYTES;
    p->rest = (mesh_bytes){typed.data + FRAME_HEAD_BYTES, typed.len - FRAME_HEAD_BYTES};
    return head != 0;
}

static ON_PATH bool relay_append(const struct node_link *to, const struct relay_parts *p, const struct worker *batch)
{
    const struct transport_ops *ops = to->m->transport.ops;
    return ops->append != NULL && ops->append(to->peer, (mesh_bytes){p->space, p->len}, p->rest, batch);
}

/* Makes a frame independent of its message: joins the parts of a short one, and holds the block of a long one. */
static void relay_detach(struct relay_parts *p)
{
    if (p->len + p->rest.len > COMPACT_MAX_BYTES) {
        block_hold(p->block);
        return;
    }
    p->len = (size_t)(bytes_put(p->space + p->len, p->rest.data, p->rest.len) - p->space);
    p->block = NULL;
}

/* Sends and consumes a detached frame. Errors: the transport's. */
static int relay_send_detached(const struct node_link *to, const struct relay_parts *p, struct send_options opts)
{
    const mesh_bytes first = {p->space, p->len};
    opts.frame = true;
    opts.head = p->block != NULL ? first : (mesh_bytes){0};
    const int rc = to->m->transport.ops->send(to->peer, p->block != NULL ? p->rest : first, p->block, opts);
    block_release(p->block);
    return rc;
}

/* ---- Requests ---- */

/* Describes a local message as a compact request, except for its number. */
static ON_PATH struct compact_request relay_describe(struct membership *m, struct worker *w, const struct route *r)
{
    const struct message *message = r->message;
    const bool call = message->kind == MESSAGE_CALL;
    return (struct compact_request){
        .call = call,
        .clock = membership_clock(m),
        .left_ms = call ? relay_left_ms(message->deadline_ns, w != NULL ? w->now_ns : clock_now_ns()) : CAST_WAIT_MS,
        .capability = r->class->capability_name,
        .module = r->class->module_name,
        .id = r->id,
        .init_arg = payload_bytes(&message->init_arg),
        .chain = message->chain,
        .chain_count = message->chain_count,
        .chain_hash = m->self_hash};
}

/* Removes a call that could not be sent from the pending table. Returns false if another thread has ended it. */
static bool relay_take_back(struct pending_calls *calls, uint64_t number)
{
    struct request *q = pending_take(calls, number);
    if (q != NULL)
        request_free(q); /* the caller keeps the message */
    return q != NULL;
}

/* Sends a request that pending_put has numbered, if the transport cannot append it. Unlocks t, the part that has it. */
static OFF_PATH int relay_unlock_and_send(struct pending_calls *calls, struct pending_part *t, uint64_t number,
                                          struct relay_parts parts, struct send_options opts)
{
    relay_detach(&parts);
    const struct reservation res = pending_hold(calls, t, number);
    pending_unlock(t);
    int rc = relay_send_detached(res.link, &parts, opts);
    if (rc != MESH_OK && opts.rank == SEND_CALL && !relay_take_back(calls, number))
        rc = MESH_OK;
    pending_release(&res);
    return rc == MESH_ENOPROCESS ? MESH_EMOVED : rc;
}

/* Unlocks a part whose link does not take `body`, and asks the peer for the type of a typed one. */
static OFF_PATH void relay_unlock_and_ask(struct pending_calls *calls, struct pending_part *t,
                                          const struct payload *body)
{
    if (!t->link->full_compact || !frame_is(payload_value(body))) {
        pending_unlock(t);
        return;
    }
    const struct reservation res = pending_hold(calls, t, 0);
    pending_unlock(t);
    peer_types_ask(res.link, frame_number(payload_value(body)));
    pending_release(&res);
}

/* Sends r's message with this body. Results are those of relay_send_compact. */
static ON_PATH int relay_send_body(struct membership *m, struct worker *w, const struct route *r, uint32_t hash,
                                   struct pending_calls *calls, uint64_t version, const struct payload *body)
{
    uint8_t space[RELAY_SPACE_BYTES];
    struct message *message = r->message;
    struct compact_request request = relay_describe(m, w, r);
    struct relay_parts parts = {.space = space, .len = compact_request_bytes(&request)};
    struct worker *batch = request.call ? relay_batch_worker(message, w) : NULL;
    uint64_t due_ns = UINT64_MAX;
    struct pending_part *t = pending_lock(calls, request.call ? message->home : w);
    int rc = t->link == NULL || routes_have_changed(&m->routes, version) ? MESH_EMOVED : MESH_OK;
    if (rc == MESH_OK && !relay_take_value(&parts, t->link, body)) {
        relay_unlock_and_ask(calls, t, body);
        return MESH_ENOMATCH;
    }
    if (rc == MESH_OK)
        rc = pending_put(calls, t, r, batch != NULL ? message->coroutine : NULL, m->max_requests, &request.number,
                         &due_ns);
    if (__builtin_expect(rc != MESH_OK, 0)) {
        pending_unlock(t);
        return rc;
    }
    compact_put_request(space, &request);
    if (__builtin_expect(relay_append(t->link, &parts, batch), 1))
        pending_unlock(t);
    else
        rc = relay_unlock_and_send(
            calls, t, request.number, parts,
            (struct send_options){relay_order(hash), .rank = request.call ? SEND_CALL : SEND_ONE_WAY, .batch = batch});
    if (due_ns != UINT64_MAX)
        runner_wake_at(m, due_ns);
    if (!request.call && rc == MESH_OK)
        message_finish(m->runtime, w, message);
    if (!request.call && w != NULL)
        w->turns++; /* makes w poll sooner; the cast is written only then, and the peer idles until it is */
    return rc;
}

static OFF_PATH int relay_send_term_of_typed(struct membership *m, struct worker *w, const struct route *r,
                                             uint32_t hash, struct pending_calls *calls, uint64_t version)
{
    const mesh_term term = message_term(r->message);
    return relay_send_body(m, w, r, hash, calls, version, &(struct payload){term.data, term.len, r->message->term});
}

ON_PATH int relay_send_compact(struct membership *m, struct worker *w, const struct route *r, uint32_t hash,
                               struct pending_calls *calls, uint64_t version)
{
    const struct message *message = r->message;
    if (message->once != MESSAGE_ONCE_NONE || message->client || message->traced || r->id.len > PENDING_ID_MAX)
        return MESH_ENOMATCH;
    const int rc = relay_send_body(m, w, r, hash, calls, version, &message->body);
    if (__builtin_expect(rc != MESH_ENOMATCH, 1) || !frame_is(payload_value(&message->body)))
        return rc;
    return relay_send_term_of_typed(m, w, r, hash, calls, version);
}

/* ---- Replies ---- */

static OFF_PATH void relay_send_reply(struct node_link *to, uint64_t number, struct relay_parts parts)
{
    const struct send_options opts = {relay_reply_order(number), .rank = SEND_FORCED, .reply = true};
    relay_detach(&parts);
    if (relay_send_detached(to, &parts, opts) != MESH_OK)
        to->m->transport.ops->close(to->peer);
}

ON_PATH bool relay_reply_compact(struct node_link *to, uint64_t number, uint64_t pid, const struct payload *value)
{
    uint8_t space[RELAY_SPACE_BYTES];
    struct relay_parts parts = {.space = space, .len = COMPACT_REPLY_BYTES};
    if (!relay_take_value(&parts, to, value))
        return false;
    compact_put_reply(space, number, membership_clock(to->m), pid);
    if (!relay_append(to, &parts, NULL))
        relay_send_reply(to, number, parts);
    return true;
}
