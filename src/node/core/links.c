/* Links to peer nodes: reference counting, and the entry points that the transport calls when a link comes up, receives
 * a message or goes down. Dispatches each message to routing, recalls, deadlock probes or the cluster. */
#include "node/core/links.h"

#include <assert.h>
#include <stdlib.h>

#include <mesh/pattern.h>

#include "actor/runtime/call/result.h"
#include "actor/runtime/runtime.h"
#include "base/containers/pids.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/hot_path.h"
#include "base/util/os/os_clock.h"
#include "net/groups/groups.h"
#include "net/remote/remote.h"
#include "node/beam/beam.h"
#include "node/core/calls/peer_types.h"
#include "node/core/calls/probes.h"
#include "node/core/calls/recalls.h"
#include "node/core/calls/relay.h"
#include "node/core/calls/request_routing.h"
#include "node/core/calls/requests.h"
#include "node/core/events.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "node/core/rights.h"
#include "node/core/wire/compact.h"
#include "node/core/wire/envelope.h"
#include "node/storage/quarantine_store.h"

struct node_link *link_hold(struct node_link *link)
{
    atomic_fetch_add_explicit(&link->refs, 1, memory_order_relaxed);
    return link;
}

static OFF_PATH void link_free(struct node_link *link)
{
    link->m->transport.ops->release(link->peer);
    block_release(link->place);
    straggler_set_clear(&link->stragglers.listed);
    straggler_set_clear(&link->stragglers.arriving);
    straggler_set_clear(&link->barrier.parked);
    straggler_set_clear(&link->barrier.arriving);
    free(atomic_load_explicit(&link->types, memory_order_relaxed));
    free(link);
}

void link_drop(struct node_link *link)
{
    /* Acquire-release: other owners' accesses happen before the free. */
    if (link != NULL && atomic_fetch_sub_explicit(&link->refs, 1, memory_order_acq_rel) == 1)
        link_free(link);
}

ON_PATH void link_hold_share(struct node_link *link, uint32_t share)
{
    if (atomic_fetch_add_explicit(&link->shares[share].refs, 1, memory_order_relaxed) == 0)
        link_hold(link);
}

ON_PATH void link_drop_share(struct node_link *link, uint32_t share)
{
    /* Acquire-release: other threads that used this count have finished with the link before it is freed. */
    if (atomic_fetch_sub_explicit(&link->shares[share].refs, 1, memory_order_acq_rel) == 1)
        link_drop(link);
}

bool link_await_reservations(const struct node_link *link)
{
    enum { LINK_PAUSE_NS = 100000, LINK_PAUSES = 10000 };
    int left = LINK_PAUSES;
    if (link_pending(link) != NULL)
        pending_synchronize(link_pending(link));
    /* The pending-call table holds one reference itself. Acquire: pairs with link_drop_share, so the sends are done. */
    for (size_t i = 0; i < PENDING_PARTS_MAX; i++)
        for (; left > 0 && atomic_load_explicit(&link->shares[i].refs, memory_order_acquire) > 1; left--)
            os_sleep_ns(LINK_PAUSE_NS);
    return left > 0;
}

struct block *link_place_of(const struct node_link *link, const mesh_pid *pid)
{
    if (pid->number == 0)
        return NULL;
    if (link_is_of_peer(link, pid))
        return link->place != NULL ? block_hold(link->place) : NULL;
    return result_encode_node(mesh_str(pid->node), pid->creation);
}

/* ---- up and down ---- */

void node_link_up(struct mesh_node *node, mesh_bytes name, uint32_t creation, enum cluster_kind kind, void *peer,
                  struct node_link **link)
{
    struct membership *m = node->membership;
    struct node_link *up = must_align(_Alignof(struct node_link), sizeof *up);
    up->m = m;
    up->peer = peer;
    up->kind = kind;
    up->compact = kind == CLUSTER_C && m->transport.ops->has_compact != NULL && m->transport.ops->has_compact(peer);
    up->full_compact =
        up->compact && m->transport.ops->has_full_compact != NULL && m->transport.ops->has_full_compact(peer);
    up->compact_max = up->full_compact ? node->runtime.options.max_message : 0;
    up->place = result_encode_node(name, creation);
    up->self.creation = creation;
    memcpy(up->self.node, name.data, name.len < MESH_NAME_SIZE ? name.len : MESH_NAME_SIZE - 1);
    up->hash = membership_hash_node(up->self.node, creation);
    atomic_init(&up->refs, 1);
    atomic_init(&up->has_crashed, false);
    atomic_init(&up->calls, NULL);
    atomic_init(&up->types, NULL);
    *link = up;
    pthread_mutex_lock(&m->lock);
    event_enqueue(up, EVENT_UP, NULL, 0);
    pthread_mutex_unlock(&m->lock);
    groups_peer_up(node->groups, name, creation, kind == CLUSTER_C);
}

/* Fails the requests that were sent over a lost link, since they may have been handled. Reroutes the unsent ones. */
static void link_end_lost(struct membership *m, struct worker *w, struct list *lost)
{
    LIST_FOR_EACH_SAFE (struct request, q, lost, item.in) {
        list_remove(&q->item.in);
        const bool unsent = beam_is_unsent(q);
        beam_detach(q);
        if (!unsent && !q->cast) {
            pthread_mutex_lock(&m->lock);
            m->stats.lost++;
            pthread_mutex_unlock(&m->lock);
        }
        if (!unsent)
            request_end(m, w, q, MESH_ELOST);
        else if (!request_reroute(m, q))
            request_end(m, w, q, MESH_ESTOPPING);
    }
}

void node_link_down(struct node_link *link, struct worker *w)
{
    struct membership *m = link->m;
    struct list lost;
    list_init(&lost);
    groups_peer_down(((struct mesh_node *)m->runtime->owner)->groups, mesh_str(link->self.node));
    reply_batches_flush(&m->replies, w);
    credits_end_link(link);
    pthread_mutex_lock(&m->lock);
    assert(!link->is_down);
    link->is_down = true;
    deferred_reply_note_departure(m->runtime);
    struct pending_calls *calls = link_pending(link);
    if (calls != NULL)
        pending_close(calls, &lost);
    event_enqueue(link, EVENT_DOWN, NULL, 0);
    pthread_mutex_unlock(&m->lock);
    if (link->kind == CLUSTER_BEAM)
        beam_link_down(m, link);
    link_end_lost(m, w, &lost);
    link_drop(link);
}

/* ---- incoming messages ---- */

/* Queues an event from the peer, if the link's queue has room. Always takes ownership of `block`. */
static int link_queue_block(struct node_link *link, enum event_kind kind, struct block *block, uint64_t number)
{
    pthread_mutex_lock(&link->m->lock);
    const int rc = event_check_room(link);
    if (rc == MESH_OK)
        event_enqueue(link, kind, block, number);
    pthread_mutex_unlock(&link->m->lock);
    if (rc != MESH_OK)
        block_release(block);
    return rc;
}

/* Closes the link to a peer that breaks an access rule. The check is made before an event is queued, because a peer's
 * rights are forgotten when its link ends. Returns MESH_OK, since the message is not malformed. */
static int link_close_unauthorized(const struct node_link *link)
{
    log_write(&link->m->runtime->log, MESH_LOG_ERROR, "peer is not authorized to serve its capability; disconnecting",
              log_name("peer", mesh_str(link->self.node)));
    link->m->transport.ops->close(link->peer);
    return MESH_OK;
}

static int link_queue_message(struct node_link *link, mesh_bytes message)
{
    if (!rights_may_send(link->m->node->rights, mesh_str(link->self.node), message))
        return link_close_unauthorized(link);
    struct block *block = block_copy(message.data, message.len);
    if (block == NULL)
        return MESH_ENOMEM;
    return link_queue_block(link, EVENT_MESSAGE, block, 0);
}

static OFF_PATH int link_receive_sync(struct node_link *link, const struct envelope *e)
{
    struct membership *m = link->m;
    int rc = MESH_OK;
    pthread_mutex_lock(&m->lock);
    membership_observe_clock(m, e->clock);
    if (e->op == ENVELOPE_SYNCED) {
        link->synced = e->number > link->synced ? e->number : link->synced;
        barrier_receive_synced(link);
        pthread_cond_broadcast(&m->changed);
    } else if ((rc = event_check_room(link)) == MESH_OK) {
        event_enqueue(link, EVENT_SYNC, NULL, e->number);
    }
    pthread_mutex_unlock(&m->lock);
    return rc;
}

static OFF_PATH int link_receive_recall(struct node_link *link, const struct envelope *e)
{
    struct membership *m = link->m;
    pthread_mutex_lock(&m->lock);
    membership_observe_clock(m, e->clock);
    const int rc = e->op == ENVELOPE_RECALLED ? MESH_OK : event_check_room(link);
    if (rc == MESH_OK && e->op == ENVELOPE_RECALL)
        event_enqueue_shard(link, EVENT_RECALL, e->capability, e->shard, e->number);
    else if (e->op == ENVELOPE_RECALLED)
        recalls_on_recalled(link, e);
    else if (rc == MESH_OK && rights_may_serve(m->node->rights, mesh_str(link->self.node), e->capability))
        recalls_on_redirect(link, e);
    pthread_mutex_unlock(&m->lock);
    return rc;
}

/* Handles a `stragglers` message. It takes effect at once, and so before the SYNCED or the snapshots that follow it. */
static int link_receive_stragglers(struct node_link *link, mesh_bytes bytes)
{
    struct membership *m = link->m;
    struct straggler_message message;
    const int rc = straggler_message_read(bytes, &message);
    if (rc != MESH_OK)
        return rc;
    pthread_mutex_lock(&m->lock);
    if (message.part == STRAGGLERS_PARKED)
        barrier_receive_parked(link, &message);
    else if (!m->closed)
        stragglers_receive(link, &message);
    pthread_mutex_unlock(&m->lock);
    return MESH_OK;
}

static mesh_bytes link_crash_message(void)
{
    const mesh_term message = mesh_constant("{:mesh, 1, :crashed, %{}}");
    return (mesh_bytes){message.data, message.len};
}

static mesh_bytes link_drop_message(void)
{
    const mesh_term message = mesh_constant("{:mesh, 1, :dropped, %{}}");
    return (mesh_bytes){message.data, message.len};
}

/* Sends a short notice to a peer. Errors are ignored: without the notice, the peer only fails to report a problem. */
static void link_announce(const struct node_link *link, mesh_bytes message)
{
    (void)link->m->transport.ops->send(link->peer, message, NULL,
                                       (struct send_options){.rank = SEND_FORCED, .urgent = true});
}

void link_announce_drop(const struct node_link *link)
{
    link_announce(link, link_drop_message());
}

void links_announce_crash(struct membership *m)
{
    size_t count;
    struct node_link **links = membership_hold_peers(m, &count);
    for (size_t i = 0; i < count; i++)
        link_announce(links[i], link_crash_message());
    membership_drop_peers(links, count);
}

static OFF_PATH int link_receive_other(struct node_link *link, mesh_bytes message)
{
    struct runtime *rt = link->m->runtime;
    if (bytes_equal(message, link_drop_message())) {
        discard(rt, NULL, DISCARD_STATE, DISCARD_NOT_HANDED_OVER);
        log_limited(&rt->log, &rt->state->log_failures, clock_now_ns(), MESH_LOG_ERROR,
                    "peer has dropped a moved state", log_name("peer", mesh_str(link->self.node)));
    }
    if (bytes_equal(message, link_crash_message()))
        atomic_store_explicit(&link->has_crashed, true, memory_order_relaxed);
    int rc = straggler_message_is(message) ? link_receive_stragglers(link, message) : credits_receive(link, message);
    if (rc == MESH_ENOMATCH)
        rc = probes_receive(link, message);
    if (rc == MESH_ENOMATCH)
        rc = peer_types_receive(link, message);
    if (rc == MESH_ENOMATCH)
        rc = quarantine_spread_receive(link, message);
    return rc == MESH_ENOMATCH ? link_queue_message(link, message) : rc;
}

static OFF_PATH int link_note_error(struct node_link *link, int rc)
{
    if (rc == MESH_EBADTERM || rc == MESH_ETOOBIG) {
        pthread_mutex_lock(&link->m->lock);
        link->m->stats.malformed++;
        pthread_mutex_unlock(&link->m->lock);
    }
    return rc;
}

/* Lets a payload share the block in which it has arrived (payload_set_slow). */
static ON_PATH void link_lend_block(mesh_term *payload, struct block *block)
{
    if (__builtin_expect(block != NULL, 0))
        payload->owner = block;
}

static PATH_ENTRY OFF_PATH int link_receive_signal(struct node_link *link, struct worker *w, mesh_bytes frame,
                                                   struct block *block)
{
    struct typed_signal signal;
    struct remote *remote = link->m->node->remote;
    const int rc = remote != NULL ? compact_read_signal(frame, link->compact_max, &signal) : MESH_EBADTERM;
    if (rc != MESH_OK)
        return link_note_error(link, rc);
    const mesh_bytes peer = mesh_str(link->self.node);
    if (signal.number == PIDS_TOPICS) {
        groups_deliver_publication(link->m->node->groups, w, peer, signal.name, signal.values);
        return MESH_OK;
    }
    link_lend_block(&signal.values, block);
    remote_deliver_typed(remote, w, peer, &signal);
    return MESH_OK;
}

/* Handles any message from a peer, except for a compact signal (wire/compact.h). */
static OFF_PATH int link_receive(struct node_link *link, struct worker *w, mesh_bytes message, struct block *block)
{
    struct envelope e;
    if (link->kind != CLUSTER_C)
        return MESH_OK;
    int rc = link->compact && compact_is_frame(message)
                 ? compact_read(message, link->compact_max, &e)
                 : envelope_read(message, link->m->runtime->options.max_message, &e);
    if (rc == MESH_OK && e.op <= ENVELOPE_REPLY)
        link_lend_block(e.op == ENVELOPE_REPLY ? &e.value : &e.payload, block);
    if (rc == MESH_OK && e.op == ENVELOPE_OTHER)
        rc = link_receive_other(link, message);
    else if (rc == MESH_OK && e.op <= ENVELOPE_CAST)
        request_receive(link, w, message, &e);
    else if (rc == MESH_OK && e.op >= ENVELOPE_REDIRECT)
        rc = link_receive_recall(link, &e);
    else if (rc == MESH_OK && e.op >= ENVELOPE_SYNC)
        rc = link_receive_sync(link, &e);
    else if (rc == MESH_OK)
        relay_handle_reply(link, w, &e);
    return rc == MESH_OK ? rc : link_note_error(link, rc);
}

/* The fast path of link_receive, for a compact request of a class that the link has cached. */
static PATH_ENTRY OFF_PATH int link_receive_request(struct node_link *link, struct worker *w, mesh_bytes frame,
                                                    struct block *block)
{
    struct compact_request r;
    struct chain_entry chain[MESSAGE_CHAIN_MAX];
    mesh_term payload;
    struct class *class = compact_open_request(frame, &r, chain, &payload) && link->m->node->rights == NULL
                              ? relay_cached_class(link, r.module, r.capability)
                              : NULL;
    if (__builtin_expect(class == NULL, 0))
        return link_receive(link, w, frame, block);
    const int rc = compact_check(frame, r.init_arg, payload, link->compact_max);
    if (__builtin_expect(rc != MESH_OK, 0))
        return link_note_error(link, rc);
    link_lend_block(&payload, block);
    request_receive_compact(link, w, frame, class, &r, payload);
    return MESH_OK;
}

/* The fast path of link_receive, for a compact reply. */
static PATH_ENTRY OFF_PATH int link_receive_reply(struct node_link *link, struct worker *w, mesh_bytes frame,
                                                  struct block *block)
{
    struct compact_reply r;
    const int rc = compact_open_reply(frame, &r) ? compact_check(frame, (mesh_bytes){0}, r.value, link->compact_max)
                                                 : MESH_EBADTERM;
    if (__builtin_expect(rc != MESH_OK, 0))
        return link_note_error(link, rc);
    link_lend_block(&r.value, block);
    relay_handle_compact_reply(link, w, &r);
    return MESH_OK;
}

static ON_PATH int link_dispatch(struct node_link *link, struct worker *w, mesh_bytes message, struct block *block)
{
    if (!link->compact || !compact_is_frame(message))
        return (link->compact && compact_is_signal(message) ? link_receive_signal : link_receive)(link, w, message,
                                                                                                  block);
    return (compact_is_reply(message) ? link_receive_reply : link_receive_request)(link, w, message, block);
}

/* Passes a reply to the worker that has made its call, and handles any other message. */
static OFF_PATH int link_batch_or_dispatch(struct node_link *link, struct worker *w, mesh_bytes message)
{
    const uint64_t number = compact_is_frame(message) ? compact_reply_number(message) : envelope_reply_number(message);
    return reply_batches_add(link, w, number, message) ? MESH_OK : link_dispatch(link, w, message, NULL);
}

int node_link_message(struct node_link *link, struct worker *w, mesh_bytes message)
{
    return node_link_message_in(link, w, message, NULL);
}

int node_link_message_in(struct node_link *link, struct worker *w, mesh_bytes message, struct block *block)
{
    const bool may_batch =
        link->m->replies.count > 1 && block == NULL && (!compact_is_frame(message) || compact_is_reply(message));
    return may_batch ? link_batch_or_dispatch(link, w, message) : link_dispatch(link, w, message, block);
}

void link_handle_reply(struct node_link *link, struct worker *w, mesh_bytes message)
{
    if (link->kind == CLUSTER_BEAM)
        beam_handle_reply(link, w, message);
    else if (link_dispatch(link, w, message, NULL) != MESH_OK)
        link->m->transport.ops->close(link->peer);
}

void node_link_control(struct node_link *link, struct worker *w, const struct control *message)
{
    if (link->kind == CLUSTER_BEAM)
        beam_receive(link, w, message);
}

int node_link_capabilities(struct node_link *link, const mesh_bytes *names, size_t count, uint32_t shards)
{
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++) {
        if (!rights_may_serve(link->m->node->rights, mesh_str(link->self.node), names[i]))
            return link_close_unauthorized(link);
        bytes += names[i].len + 1;
    }
    struct block *block = block_create(bytes);
    if (block == NULL)
        return MESH_ENOMEM;
    char *at = (char *)block->bytes;
    for (size_t i = 0; i < count; i++) {
        bytes_to_text(at, names[i]);
        at += names[i].len + 1;
    }
    return link_queue_block(link, EVENT_CAPABILITIES, block, shards);
}
