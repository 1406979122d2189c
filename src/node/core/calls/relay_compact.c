/* Sends requests, replies and signals between C nodes as compact frames (wire/compact.h). Any thread.
 *
 * The usual request is numbered, entered in the pending-call table and written into the link's output under one lock,
 * that of its worker's part of the table. The lock keeps the link alive and the call from ending, so the request needs
 * no reference to either, and its payload is copied once. The transport takes a frame in this way only if it has room
 * ready. Any other frame is first made independent of its message, and then sent without the lock.
 *
 * Typed arguments and results (base/term/frame/frame.h) go as they are, under the peer's number for their type, if that
 * is known (peer_types.h). Otherwise their term goes. */
#include <assert.h>

#include "actor/runtime/routing/absent.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/term/frame/frame.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/hot_path.h"
#include "net/remote/remote.h"
#include "node/core/calls/peer_types.h"
#include "node/core/calls/relay.h"
#include "node/core/calls/requests.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/wire/compact.h"

/* The payload or reply that follows the head of a compact frame. */
struct relay_value {
    uint32_t typed_head; /* if not 0, the head that replaces the first bytes of a typed value */
    mesh_bytes bytes;
    struct block *block; /* the block that contains the bytes, or NULL */
};

/* Describes a payload in *value. Returns false if the link cannot carry it in a compact frame whose head has head_len
 * bytes. */
static ON_PATH bool relay_take_value(const struct node_link *to, size_t head_len, const struct payload *payload,
                                     struct relay_value *value)
{
    *value = (struct relay_value){.bytes = payload_bytes(payload), .block = payload->block};
    if (__builtin_expect(head_len + value->bytes.len > COMPACT_MAX_BYTES, 0)
            ? !to->full_compact || head_len > COMPACT_MAX_BYTES || value->block == NULL
            : !to->compact)
        return false;
    const mesh_term typed = {.data = value->bytes.data, .len = value->bytes.len};
    return !frame_is(typed) || (value->typed_head = peer_types_head(to, typed)) != 0;
}

/* Writes the first len bytes of a value. len is either the value's whole length, or at least FRAME_HEAD_BYTES. */
static ON_PATH void relay_put_value(uint8_t *to, const struct relay_value *value, size_t len)
{
    copy_bytes(to, value->bytes.data, len);
    if (value->typed_head != 0) /* only a little-endian machine has a typed head (peer_types.c) */
        __builtin_memcpy(to, &value->typed_head, sizeof value->typed_head);
}

/* Calls the transport's `reserve`. If it returns a place, relay_commit must follow. */
static ON_PATH struct frame_place relay_reserve(const struct node_link *to, size_t len, const struct worker *batch)
{
    const struct transport_ops *ops = to->m->transport.ops;
    return __builtin_expect(ops->reserve != NULL, 1) ? ops->reserve(to->peer, len, batch) : (struct frame_place){0};
}

static ON_PATH void relay_commit(struct frame_place place)
{
    if (place.lock != NULL)
        spin_unlock(place.lock);
}

/* A compact frame that stays valid after its message has ended. A long frame copies only the first bytes of its value,
 * and holds a reference to the rest. */
struct relay_frame {
    size_t len;
    mesh_bytes rest;
    /* A reference to the block that contains `rest`; NULL for a short frame. */
    struct block *block;
    uint8_t space[COMPACT_MAX_BYTES + FRAME_HEAD_BYTES]; /* a short frame, or the first bytes of a long one */
};

/* Adds the value to a frame whose head, of head_len bytes, is already in f->space. */
static void relay_complete_frame(struct relay_frame *f, size_t head_len, const struct relay_value *value)
{
    const bool is_long = head_len + value->bytes.len > COMPACT_MAX_BYTES && value->bytes.len > FRAME_HEAD_BYTES;
    const size_t copied = is_long ? FRAME_HEAD_BYTES : value->bytes.len;
    relay_put_value(f->space + head_len, value, copied);
    f->len = head_len + copied;
    f->block = is_long ? block_hold(value->block) : NULL;
    if (is_long)
        f->rest = (mesh_bytes){(const uint8_t *)value->bytes.data + copied, value->bytes.len - copied};
}

/* Sends and consumes a frame. Errors: the transport's. */
static int relay_send_frame(const struct node_link *to, const struct relay_frame *f, struct send_options opts)
{
    const mesh_bytes first = {f->space, f->len};
    opts.frame = true;
    opts.head = f->block != NULL ? first : (mesh_bytes){0};
    const int rc = to->m->transport.ops->send(to->peer, f->block != NULL ? f->rest : first, f->block, opts);
    block_release(f->block);
    return rc;
}

/* ---- Requests ---- */

/* Describes a local message as a compact request, except for its number and its times. */
static ON_PATH struct compact_request relay_describe(const struct route *r)
{
    const struct message *message = r->message;
    return (struct compact_request){.call = message->kind == MESSAGE_CALL,
                                    .capability = r->class->capability_name,
                                    .module = r->class->module_name,
                                    .id = r->id,
                                    .init_arg = payload_bytes(&message->init_arg),
                                    .chain = message->chain,
                                    .chain_count = message->chain_count};
}

static ON_PATH size_t relay_head_bytes(const struct route *r)
{
    const struct compact_request request = relay_describe(r);
    return compact_request_bytes(&request);
}

/* Writes the head of r's request. This function is not inlined, because its caller would then keep all the request's
 * fields on the stack while it reserves room on the link. */
static OFF_PATH PATH_ENTRY void relay_put_head(uint8_t *to, struct membership *m, const struct route *r,
                                               uint64_t number, uint64_t now_ns)
{
    struct compact_request request = relay_describe(r);
    request.number = number;
    request.clock = membership_clock(m);
    request.left_ms = request.call ? relay_left_ms(r->message->deadline_ns, now_ns) : CAST_WAIT_MS;
    request.chain_hash = m->self_hash;
    compact_put_request(to, &request);
}

/* Removes a call that could not be sent from the pending table. Returns false if another thread has ended it. */
static bool relay_take_back(struct pending_calls *calls, uint64_t number)
{
    struct request *q = pending_take(calls, number);
    if (q != NULL)
        request_free(q); /* the caller keeps the message */
    return q != NULL;
}

/* Sends r's numbered request when the transport had no room ready for it. Unlocks t, the request's part of the
 * pending-call table. */
static OFF_PATH int relay_unlock_and_send(struct pending_calls *calls, struct pending_part *t, const struct route *r,
                                          uint64_t number, uint64_t now_ns, struct relay_value value,
                                          struct send_options opts)
{
    struct relay_frame frame;
    relay_put_head(frame.space, t->link->m, r, number, now_ns);
    relay_complete_frame(&frame, relay_head_bytes(r), &value);
    const struct reservation res = pending_hold(calls, t, number);
    pending_unlock(t);
    int rc = relay_send_frame(res.link, &frame, opts);
    if (rc != MESH_OK && opts.rank == SEND_CALL && !relay_take_back(calls, number))
        rc = MESH_OK;
    pending_release(&res);
    return rc == MESH_ENOPROCESS ? MESH_EMOVED : rc;
}

/* Unlocks part t after its link has refused `body` as a compact frame. If the body is typed, asks the peer for its
 * number for that type. */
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

/* Sends r's message with this body, as a call or a cast. The results are those of relay_send_compact. */
static ON_PATH int relay_send_body(struct membership *m, struct worker *w, const struct route *r, uint32_t hash,
                                   struct pending_calls *calls, uint64_t version, const struct payload *body, bool call)
{
    struct message *message = r->message;
    const uint64_t now_ns = !call ? 0 : __builtin_expect(w != NULL, 1) ? w->now_ns : clock_now_ns();
    struct pending_part *t = pending_lock(calls, call ? message->home : w);
    const size_t head_len = relay_head_bytes(r);
    struct relay_value value;
    uint64_t number, due_ns = UINT64_MAX;
    int rc = t->link == NULL || route_cache_has_changed(&m->route_cache, version) ? MESH_EMOVED : MESH_OK;
    if (rc == MESH_OK && __builtin_expect(!relay_take_value(t->link, head_len, body, &value), 0)) {
        relay_unlock_and_ask(calls, t, body);
        return MESH_ENOMATCH;
    }
    struct worker *batch = call ? relay_batch_worker(message, w) : NULL;
    if (rc == MESH_OK && call)
        rc = pending_put(calls, t, r, batch != NULL ? message->coroutine : NULL, m->max_requests, &number, &due_ns);
    else if (rc == MESH_OK)
        number = pending_put_cast(t);
    if (__builtin_expect(rc != MESH_OK, 0)) {
        pending_unlock(t);
        return rc;
    }
    const struct frame_place place = relay_reserve(t->link, head_len + value.bytes.len, batch);
    if (__builtin_expect(place.to != NULL, 1)) {
        relay_put_value(place.to + head_len, &value, value.bytes.len);
        relay_put_head(place.to, m, r, number, now_ns);
        relay_commit(place);
        pending_unlock(t);
    } else {
        const struct send_options opts = {relay_order(hash), call ? SEND_CALL : SEND_ONE_WAY, .batch = batch};
        rc = relay_unlock_and_send(calls, t, r, number, now_ns, value, opts);
    }
    if (__builtin_expect(due_ns != UINT64_MAX, 0))
        runner_wake_at(m, due_ns);
    if (!call && rc == MESH_OK) {
        class_release_from(w, message);
        message_finish(m->runtime, w, message);
    }
    if (!call && w != NULL)
        w->turns++; /* makes w poll sooner: the cast is written only at a poll, and the peer idles until then */
    return rc;
}

static OFF_PATH int relay_send_term_of_typed(struct membership *m, struct worker *w, const struct route *r,
                                             uint32_t hash, struct pending_calls *calls, uint64_t version)
{
    if (!message_make_term(r->message))
        return MESH_ENOMEM;
    const mesh_term term = message_term(r->message);
    const struct payload body = {term.data, term.len, r->message->term};
    return relay_send_body(m, w, r, hash, calls, version, &body, r->message->kind == MESSAGE_CALL);
}

ON_PATH int relay_send_compact(struct membership *m, struct worker *w, const struct route *r, uint32_t hash,
                               struct pending_calls *calls, uint64_t version)
{
    const struct message *message = r->message;
    if (message->once != MESSAGE_ONCE_NONE || message->client || message->traced || r->id.len > PENDING_ID_MAX)
        return MESH_ENOMATCH;
    const int rc = message->kind == MESSAGE_CALL
                       ? relay_send_body(m, w, r, hash, calls, version, &message->body, true)
                       : relay_send_body(m, w, r, hash, calls, version, &message->body, false);
    if (__builtin_expect(rc != MESH_ENOMATCH, 1) || !frame_is(payload_value(&message->body)))
        return rc;
    return relay_send_term_of_typed(m, w, r, hash, calls, version);
}

/* ---- Replies ---- */

static OFF_PATH void relay_send_reply(struct node_link *to, uint64_t number, uint64_t pid, struct relay_value value)
{
    struct relay_frame frame;
    const struct send_options opts = {relay_reply_order(number), .rank = SEND_FORCED, .reply = true};
    compact_put_reply(frame.space, number, membership_clock(to->m), pid);
    relay_complete_frame(&frame, COMPACT_REPLY_BYTES, &value);
    if (relay_send_frame(to, &frame, opts) != MESH_OK)
        to->m->transport.ops->close(to->peer);
}

ON_PATH bool relay_reply_compact(struct node_link *to, uint64_t number, uint64_t pid, const struct payload *reply)
{
    struct relay_value value;
    if (!relay_take_value(to, COMPACT_REPLY_BYTES, reply, &value))
        return false;
    const struct frame_place place = relay_reserve(to, COMPACT_REPLY_BYTES + value.bytes.len, NULL);
    if (__builtin_expect(place.to == NULL, 0)) {
        relay_send_reply(to, number, pid, value);
        return true;
    }
    compact_put_reply(place.to, number, membership_clock(to->m), pid);
    relay_put_value(place.to + COMPACT_REPLY_BYTES, &value, value.bytes.len);
    relay_commit(place);
    return true;
}

/* ---- Signals ---- */

/* Sends a signal without a reserved place. The transport copies its values. */
static OFF_PATH bool relay_send_signal_copy(struct node_link *to, const struct typed_signal *signal,
                                            const struct relay_value *value, uint64_t sender)
{
    uint8_t head[COMPACT_SIGNAL_BYTES + UINT8_MAX + FRAME_HEAD_BYTES];
    const size_t head_len = COMPACT_SIGNAL_BYTES + signal->name.len;
    const mesh_bytes rest = {signal->values.data + FRAME_HEAD_BYTES, signal->values.len - FRAME_HEAD_BYTES};
    const struct send_options opts = {sender, SEND_FORCED, .frame = true, .is_signal = true,
                                      .head = {head, head_len + FRAME_HEAD_BYTES}};
    compact_put_signal(head, signal);
    relay_put_value(head + head_len, value, FRAME_HEAD_BYTES);
    return to->m->transport.ops->send(to->peer, rest, NULL, opts) == MESH_OK;
}

bool relay_send_signal(struct node_link *to, uint32_t creation, const struct typed_signal *signal, uint64_t sender)
{
    assert(frame_is(signal->values) && signal->name.len <= UINT8_MAX);
    if (!to->full_compact || (signal->number != 0 && creation != to->self.creation))
        return false;
    const struct relay_value value = {.typed_head = peer_types_head(to, signal->values),
                                      .bytes = {signal->values.data, signal->values.len}};
    if (value.typed_head == 0) {
        peer_types_ask(to, frame_number(signal->values));
        return false;
    }
    const size_t head_len = COMPACT_SIGNAL_BYTES + signal->name.len;
    const struct frame_place place = relay_reserve(to, head_len + value.bytes.len, NULL);
    if (place.to == NULL)
        return relay_send_signal_copy(to, signal, &value, sender);
    compact_put_signal(place.to, signal);
    relay_put_value(place.to + head_len, &value, value.bytes.len);
    relay_commit(place);
    return true;
}
