/* Server side of calls and casts between C nodes: delivers peers' requests to local processes, and replies. */
#include <string.h>

#include "actor/runtime/call/incoming.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/routing/route_table.h"
#include "actor/runtime/runtime.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/half_quota.h"
#include "base/util/hot_path.h"
#include "base/util/log/limits.h"
#include "node/core/calls/relay.h"
#include "node/core/calls/requests.h"
#include "node/core/links.h"
#include "node/core/membership.h"

/* ---- replying ---- */

static void relay_send_with(struct membership *m, struct node_link *to, struct envelope *e, struct send_options opts)
{
    struct encoded_message encoded;
    e->clock = membership_clock(m);
    if (atomic_load_explicit(&to->is_down, memory_order_relaxed)) /* the link is down, so `send` would fail */
        return;
    if (envelope_write(e, &encoded) != MESH_OK) {
        e->error = e->error != MESH_OK ? e->error : MESH_ENOREPLY; /* not MESH_ENOMEM, since the call was handled */
        e->value = (mesh_term){0};
        if (envelope_write(e, &encoded) != MESH_OK) {
            m->transport.ops->close(to->peer); /* so that the caller learns that the outcome is unknown */
            return;
        }
    }
    opts.rank = SEND_FORCED;
    if (m->transport.ops->send(to->peer, encoded.bytes, encoded.block, opts) != MESH_OK)
        m->transport.ops->close(to->peer);
    encoded_fini(&encoded);
}

void relay_send_envelope(struct membership *m, struct node_link *to, struct envelope *e)
{
    const struct send_options opts = {.order = e->op == ENVELOPE_REPLY ? relay_reply_order(e->number) : 0,
                                      .fence = e->op == ENVELOPE_SYNC || e->op == ENVELOPE_SYNCED,
                                      .reply = e->op == ENVELOPE_REPLY};
    relay_send_with(m, to, e, opts);
}

/* A stopping node that has drained replies `moved` instead of MESH_ESTOPPING. It names the peer itself, which means
 * "route again": the call was not handled, and the peer has already learnt the new holder over this link. */
void relay_reject(struct membership *m, struct node_link *to, uint64_t number, int error)
{
    struct envelope e = {.op = ENVELOPE_REPLY, .number = number, .error = error};
    if (error == MESH_ESTOPPING && atomic_load_explicit(&m->drained, memory_order_relaxed))
        relay_send_moved(m, to, number, mesh_str(to->self.node));
    else
        relay_send_envelope(m, to, &e);
}

void relay_send_moved(struct membership *m, struct node_link *to, uint64_t number, mesh_bytes node)
{
    struct envelope e = {.op = ENVELOPE_MOVED, .number = number, .node = node};
    relay_send_envelope(m, to, &e);
}

void relay_return_call(struct membership *m, const struct request *q, mesh_bytes node)
{
    struct envelope e = {.op = ENVELOPE_MOVED, .number = q->from_number, .node = node};
    relay_send_with(m, q->from, &e, (struct send_options){.order = relay_recall_order(q->shard)});
}

void relay_send_sync(struct membership *m, struct node_link *to, uint64_t number, bool reply)
{
    relay_send_envelope(m, to, &(struct envelope){.op = reply ? ENVELOPE_SYNCED : ENVELOPE_SYNC, .number = number});
}

/* Returns a capability's number of shards, or 0 if it is unknown. */
static uint32_t relay_count_shards(struct membership *m, mesh_bytes capability)
{
    struct cluster_view view;
    pthread_mutex_lock(&m->lock);
    const bool known = cluster_get_view(m->cluster, capability, &view);
    pthread_mutex_unlock(&m->lock);
    return known ? view.shards : 0;
}

/* A `recall` must arrive after its shard's requests, so it is sent as a fence, which waits for earlier messages. The
 * link recognizes the shard's requests by their `order` (the id's hash) modulo the shard count. */
void relay_send_recall_op(struct node_link *to, enum envelope_op op, mesh_bytes capability, uint32_t shard,
                          uint64_t number)
{
    struct envelope e = {.op = op, .number = number, .capability = capability, .shard = shard};
    const struct send_options opts = {.order = op == ENVELOPE_REDIRECT ? 0 : relay_recall_order(shard),
                                      .fence = op == ENVELOPE_RECALL,
                                      .modulus = op == ENVELOPE_RECALL ? relay_count_shards(to->m, capability) : 0};
    relay_send_with(to->m, to, &e, opts);
}

/* ---- serving ---- */

/* Indexes into the tags of a peer's call. The first tag is the call's number. The second is 1 + the call's cell in
 * link->durable, or 0 if the call is not counted there. */
enum { RELAY_TAG_NUMBER, RELAY_TAG_DURABLE };

static OFF_PATH void relay_uncount_durable(struct node_link *from, const struct message *call)
{
    share_quota_release(&from->durable, (uint16_t)(call->tags[RELAY_TAG_DURABLE] - 1));
}

static OFF_PATH void relay_reply_as_term(struct node_link *to, struct message *call, int error)
{
    struct envelope e;
    mesh_result result;
    LOCAL_BUF(space);
    if (error == MESH_ESTOPPING) {
        relay_reject(to->m, to, call->tags[RELAY_TAG_NUMBER], error);
        return;
    }
    result_read(to->m->runtime, call, &result);
    envelope_clear(&e, ENVELOPE_REPLY);
    e.number = call->tags[RELAY_TAG_NUMBER];
    e.error = error;
    if (error == MESH_OK || error == MESH_ECRASHED || error == MESH_EINIT || error == MESH_ECYCLE ||
        error == MESH_EBACKOFF || error == MESH_EBUSY)
        e.value = result.value;
    relay_make_reply_term(&e, &space);
    e.pid.number = result.pid.number;
    e.pid.creation = result.pid.creation;
    memcpy(e.pid.node, result.pid.node, strlen(result.pid.node) + 1);
    relay_send_envelope(to->m, to, &e);
}

PATH_ENTRY void relay_on_reply(struct message *call, int error)
{
    struct node_link *to = call->done_context;
    if (__builtin_expect(call->tags[RELAY_TAG_DURABLE] != 0, 0))
        relay_uncount_durable(to, call);
    if (__builtin_expect(error != MESH_OK || call->kind == MESSAGE_ANSWERED, 0) ||
        !relay_reply_compact(to, call->tags[RELAY_TAG_NUMBER], call->pid, &call->reply))
        relay_reply_as_term(to, call, error);
    link_drop(to);
}

/* Answers the call with a `moved` that names the calling peer itself, which means "route again" (see relay_reject). */
void relay_return_served(struct message *call)
{
    struct node_link *to = call->done_context;
    if (call->tags[RELAY_TAG_DURABLE] != 0)
        relay_uncount_durable(to, call);
    relay_send_moved(to->m, to, call->tags[RELAY_TAG_NUMBER], mesh_str(to->self.node));
    link_drop(to);
}

bool relay_is_caller_down(const struct message *call)
{
    const struct node_link *from = call->done_context;
    return atomic_load_explicit(&from->is_down, memory_order_relaxed);
}

ON_PATH int relay_serve_message(struct membership *m, struct worker *w, struct incoming_request *s,
                                struct node_link *from, uint64_t number)
{
    const bool durable = s->class->durable && number != 0;
    const uint16_t cell = durable ? incoming_cell_of(m->runtime, s->class) : SHARE_NO_CELL;
    if (durable && !share_quota_acquire(&from->durable, cell, half_quota_of(m->max_requests))) {
        limit_reached(m->runtime->limits, LIMIT_INCOMING_CALLS);
        return stats_note_refused(m->runtime, w, s->class, MESH_EBUSY);
    }
    s->chain_hash = m->self_hash;
    s->kind = number != 0 ? MESSAGE_CALL : MESSAGE_CAST;
    if (number != 0) {
        s->context = link_hold(from);
        s->tags[RELAY_TAG_NUMBER] = number;
        s->tags[RELAY_TAG_DURABLE] = durable ? cell + 1U : 0;
    }
    int rc = incoming_send_inline(m->runtime, w, s);
    if (rc != MESH_OK && durable)
        share_quota_release(&from->durable, cell);
    if (rc != MESH_OK && number != 0)
        link_drop(from);
    return rc;
}

OFF_PATH int relay_find_class(struct membership *m, mesh_bytes module, mesh_bytes capability, struct class **class)
{
    char module_name[MESH_NAME_SIZE], capability_name[MESH_NAME_SIZE];
    bytes_to_text(module_name, module);
    bytes_to_text(capability_name, capability);
    return runtime_class_here(m->runtime, module_name, capability_name, class);
}

int relay_serve(struct membership *m, struct worker *w, struct request *q, uint64_t start_epoch)
{
    struct incoming_request s = {.id = q->id,
                                 .payload = q->payload,
                                 .init_arg = q->init_arg,
                                 .deadline_ns = q->cast ? 0 : q->deadline_ns,
                                 .start_epoch = start_epoch,
                                 .origin = ROUTE_FROM_CLUSTER,
                                 .is_accepted = q->cast,
                                 .once = q->once,
                                 .trace = q->traceparent,
                                 .chain = q->chain,
                                 .chain_count = q->chain_count};
    int rc = relay_find_class(m, q->module, q->capability, &s.class);
    return rc == MESH_OK ? relay_serve_message(m, w, &s, q->from, q->from_number) : rc;
}

static ON_PATH bool relay_is_named(mesh_bytes name, mesh_bytes bytes)
{
    return name.len == bytes.len && route_same_id(name.data, bytes.data, name.len);
}

static ON_PATH struct class **relay_class_cell(struct node_link *from, mesh_bytes module, mesh_bytes capability)
{
    const uint8_t last = ((const uint8_t *)module.data)[module.len - 1];
    return &from->class_cache[(last + module.len + capability.len) % LINK_CLASSES];
}

ON_PATH struct class *relay_cached_class(struct node_link *from, mesh_bytes module, mesh_bytes capability)
{
    struct class *class = module.len > 0 ? *relay_class_cell(from, module, capability) : NULL;
    return class != NULL && relay_is_named(class->module_name, module) &&
                   relay_is_named(class->capability_name, capability)
               ? class
               : NULL;
}

struct class *relay_find_cached_class(struct node_link *from, mesh_bytes module, mesh_bytes capability)
{
    struct class *class = relay_cached_class(from, module, capability);
    if (class != NULL)
        return class;
    return relay_find_class(from->m, module, capability, &class) == MESH_OK
               ? *relay_class_cell(from, module, capability) = class
               : NULL;
}
