/* Links to peer nodes: handles the net's link events, dispatches incoming messages, and implements the membership's
 * transport. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/scheduler/thread_slot.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/state/state.h"
#include "base/term/block.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "net/remote/remote.h"
#include "node/core/links.h"
#include "node/core/name_list.h"
#include "node/core/rights.h"
#include "node/otp/services.h"

/* A thread that is blocked in junction_connect. It is listed in junction->waiters, under junction->lock. */
struct waiter {
    struct list in;
    const char *name;
    bool up, failed;
};

/* ---- peers ------------------------------------------------------------------------------------------------------- */

struct junction_peer *peer_hold(struct junction_peer *p)
{
    atomic_fetch_add_explicit(&p->refs, 1, memory_order_relaxed);
    return p;
}

void peer_release(struct junction_peer *p)
{
    /* Acquire-release: the thread that frees the peer sees the writes of all other owners. */
    if (atomic_fetch_sub_explicit(&p->refs, 1, memory_order_acq_rel) > 1)
        return;
    assert(p->incoming.count == 0);
    net_link_release(p->link);
    free(p);
}

/* Returns the peer whose link is up and known to the membership, or NULL. Requires the lock. */
static struct junction_peer *link_find_peer(const struct junction *j, mesh_bytes name)
{
    struct junction_peer *p = j->peers;
    while (p != NULL && !bytes_equal_text(name, net_link_peer(p->link)))
        p = p->next;
    return p;
}

/* Classifies a peer by the negotiated flags. If either side is hidden, the peer is not a cluster member. */
static enum cluster_kind link_kind_of(const struct net_link *link)
{
    const uint64_t flags = net_link_flags(link);
    if (!(flags & DIST_PUBLISHED))
        return CLUSTER_HIDDEN;
    return flags & DIST_MESH ? CLUSTER_C : CLUSTER_BEAM;
}

size_t junction_count_peers(struct junction *j, peer_filter selects)
{
    size_t count = 0;
    pthread_mutex_lock(&j->lock);
    for (const struct junction_peer *p = j->peers; p != NULL; p = p->next)
        count += selects(p);
    pthread_mutex_unlock(&j->lock);
    return count;
}

static bool link_is_visible(const struct junction_peer *p)
{
    return p->visible;
}

bool junction_has_visible_peer(struct junction *j)
{
    return junction_count_peers(j, link_is_visible) > 0;
}

static void link_notify_waiters(struct junction *j, const char *name, bool up)
{
    LIST_FOR_EACH (struct waiter, w, &j->waiters, in) {
        if (strcmp(w->name, name) != 0)
            continue;
        w->up |= up;
        w->failed |= !up;
    }
    pthread_cond_broadcast(&j->changed);
}

/* ---- link events ------------------------------------------------------------------------------------------------- */

static bool link_is_named(const void *link, mesh_bytes name)
{
    return net_link_certificate_matches(link, name);
}

/* Lets the link recognize the peer's membership messages without parsing their control tuple. */
static int link_expect_membership(struct net_link *link)
{
    LOCAL_BUF(control);
    const int rc = junction_put_to_mesh(&control, net_link_peer(link), net_link_creation(link));
    return rc ? rc : net_link_expect(link, mesh_buf_bytes(&control));
}

static void link_on_up(void *context, struct net_link *link)
{
    struct junction *j = context;
    struct junction_peer *p = must_calloc(1, sizeof *p);
    *p = (struct junction_peer){.junction = j, .link = net_link_hold(link), .kind = link_kind_of(link)};
    p->visible = p->kind != CLUSTER_HIDDEN;
    atomic_init(&p->refs, 1);
    incoming_init(&p->incoming);
    net_link_set_user(link, p);
    log_write(&j->node->runtime.log, p->visible ? MESH_LOG_INFO : MESH_LOG_DEBUG, "connected",
              log_name("peer", mesh_str(net_link_peer(link))));
    rotation_on_link_up(j, link);
    rights_peer_up(j->node->rights, mesh_str(net_link_peer(link)), link_is_named, link);
    services_up(p);
    remote_peer_up(j->node->remote, thread_slot_current()->worker, mesh_str(net_link_peer(link)));
    if (p->visible && !j->hidden) {
        atomic_store_explicit(&j->linked_ms, clock_now_ms(), memory_order_relaxed);
        admission_on_link_up(j, link);
        node_link_up(j->node, mesh_str(net_link_peer(link)), net_link_creation(link), p->kind, peer_hold(p),
                     &p->member);
        if (p->kind == CLUSTER_C && link_expect_membership(link) != MESH_OK)
            net_abort(link); /* out of memory: the peer's compact frames could not be read */
    }
    pthread_mutex_lock(&j->lock);
    p->next = j->peers;
    j->peers = p;
    link_notify_waiters(j, net_link_peer(link), true);
    pthread_mutex_unlock(&j->lock);
    junction_discovery_on_link_up(j, link);
}

/* Returns whether a message is for the membership. Excludes an application's gen_server messages to the name `mesh`,
 * which would fail to parse and close the link. */
static bool link_is_to_mesh(const struct control *c)
{
    return c->kind == CONTROL_SEND_NAME && mesh_match(c->to, ":mesh") == MESH_OK &&
           mesh_match(c->message, "{:\"$gen_call\", _, _}") != MESH_OK &&
           mesh_match(c->message, "{:\"$gen_cast\", _}") != MESH_OK;
}

/* Whether a BEAM node's message answers a call or cast that the membership has sent to it. */
static bool link_is_for_requests(const struct junction_peer *p, const struct control *c)
{
    uint64_t number;
    return p->kind == CLUSTER_BEAM && p->member != NULL &&
           (c->kind == CONTROL_SEND || c->kind == CONTROL_DOWN || c->kind == CONTROL_SPAWN_REPLY) &&
           service_is_own(&p->junction->system.service, c->to, &number) && number == PIDS_REQUESTS;
}

static void link_on_message(void *context, struct net_link *link, const struct control *message, struct block *hold)
{
    struct junction_peer *p = net_link_user(link);
    (void)context;
    (void)hold;
    if (link_is_for_requests(p, message)) {
        node_link_control(p->member, thread_slot_current()->worker, message);
        return;
    }
    if (p->kind != CLUSTER_C || p->member == NULL || !link_is_to_mesh(message)) {
        if (!incoming_handle(p, thread_slot_current()->worker, message) &&
            !services_try_deliver(p->junction, mesh_str(net_link_peer(link)), message))
            services_message(p->junction, mesh_str(net_link_peer(link)), message);
        return;
    }
    const mesh_bytes bytes = {message->message.data, message->message.len};
    if (node_link_message(p->member, thread_slot_current()->worker, bytes) != MESH_OK)
        net_abort(link);
}

static enum refusal link_on_expected(void *context, struct net_link *link, mesh_bytes message, struct block *hold)
{
    const struct junction_peer *p = net_link_user(link);
    (void)context;
    int rc =
        p->member != NULL ? node_link_message_in(p->member, thread_slot_current()->worker, message, hold) : MESH_OK;
    return rc == MESH_OK ? REFUSAL_NONE : rc == MESH_ETOOBIG ? REFUSAL_TOO_BIG : REFUSAL_TERM;
}

/* Handles a compact frame. The peer is always a member, since only a member's link accepts such frames. */
static int link_on_compact(void *user, struct worker *w, mesh_bytes frame, struct block *hold)
{
    return node_link_message_in(((const struct junction_peer *)user)->member, w, frame, hold);
}

/* Handles a message that was too large: delivers a short error in its place, where possible. */
static void link_on_skipped(void *context, struct net_link *link, const struct control *control, bool is_oversized)
{
    struct junction_peer *p = net_link_user(link);
    struct control instead;
    if (p->kind == CLUSTER_C && p->member != NULL && link_is_to_mesh(control)) {
        if (!oversized_handle_envelope(p, thread_slot_current()->worker, control->message))
            net_abort(link);
        return;
    }
    mesh_pid to;
    if (control->kind == CONTROL_SEND && mesh_match(control->to, "~p", &to) == MESH_OK) {
        struct runtime *rt = &((struct junction *)context)->node->runtime;
        clients_on_dropped(rt, thread_slot_current()->worker, runtime_number(rt, &to), control->message);
    }
    LOCAL_BUF(buf);
    if (oversized_replace(p, control, is_oversized, &instead, &buf))
        link_on_message(context, link, &instead, NULL);
}

static void link_on_skipped_compact(void *context, struct net_link *link, mesh_bytes prefix)
{
    struct junction_peer *p = net_link_user(link);
    (void)context;
    if (!oversized_handle_compact(p, thread_slot_current()->worker, prefix))
        net_abort(link);
}

/* If the node is stopping, adds undelivered bytes to the losses that the stop reports. */
static void link_note_lost(struct junction *j, const char *peer, uint64_t bytes)
{
    pthread_mutex_lock(&j->lock);
    if (bytes > 0 && (j->stopping || state_stop_began_ns(&j->node->runtime) != 0)) {
        j->lost_bytes += bytes;
        bytes_to_text(j->lost_peer, mesh_str(peer));
    }
    pthread_mutex_unlock(&j->lock);
}

static void link_on_down(void *context, struct net_link *link, const struct net_reason *reason)
{
    struct junction *j = context;
    struct junction_peer *p = net_link_user(link);
    const bool notable = p->visible && reason->why != NET_STOPPING;
    log_write(&j->node->runtime.log, notable ? MESH_LOG_INFO : MESH_LOG_DEBUG, "disconnected",
              log_name("peer", mesh_str(net_link_peer(link))), log_bytes("why", mesh_str(net_reason_text(reason))));
    const bool client_left = !p->visible && !j->hidden && (reason->why == NET_CLOSED || reason->why == NET_BROKEN);
    if (!client_left)
        link_note_lost(j, net_link_peer(link), reason->untaken);
    /* Tell the OTP services first, so that they notify peers of the lost node before local code can react and restart
     * it. Otherwise the peers would apply the notice to the restarted node. */
    services_down(j, net_link_peer(link));
    pthread_mutex_lock(&j->lock);
    struct junction_peer **at = &j->peers;
    while (*at != p)
        at = &(*at)->next;
    *at = p->next;
    pthread_cond_broadcast(&j->changed);
    pthread_mutex_unlock(&j->lock);
    incoming_close(p);
    assert((p->member != NULL) == (p->visible && !j->hidden));
    if (p->member != NULL)
        node_link_down(p->member, thread_slot_current()->worker);
    remote_peer_down(j->node->remote, thread_slot_current()->worker, mesh_str(net_link_peer(link)));
    rpc_fail(j, net_link_peer(link), MESH_ELOST);
    rights_peer_down(j->node->rights, mesh_str(net_link_peer(link)));
    junction_discovery_on_link_down(j, link, reason, p->kind == CLUSTER_C && !j->hidden);
    peer_release(p);
}

static bool link_is_awaited(struct junction *j, const char *name)
{
    bool found = false;
    pthread_mutex_lock(&j->lock);
    LIST_FOR_EACH (struct waiter, w, &j->waiters, in)
        found |= strcmp(w->name, name) == 0;
    pthread_mutex_unlock(&j->lock);
    return found;
}

static void link_on_dial_failed(void *context, const char *name, const struct net_reason *reason)
{
    struct junction *j = context;
    const bool is_news = junction_discovery_on_dial_failed(j, name, reason) || link_is_awaited(j, name);
    const mesh_log_level level = is_news ? MESH_LOG_WARN : MESH_LOG_DEBUG;
    if (reason->why != NET_STOPPING)
        log_limited(&j->node->runtime.log, is_news ? &j->log_dial : &j->log_redial, clock_now_ns(), level,
                    "cannot connect to node", log_name("peer", mesh_str(name)),
                    log_bytes("why", mesh_str(net_reason_text(reason))));
    if (reason->why == NET_STOPPING || reason->why == NET_TIMEOUT) /* other failures mean there is no receiver */
        link_note_lost(j, name, remote_count_queued(j->node->remote, mesh_str(name)));
    services_down(j, name);
    remote_peer_down(j->node->remote, thread_slot_current()->worker, mesh_str(name));
    pthread_mutex_lock(&j->lock);
    link_notify_waiters(j, name, false);
    pthread_mutex_unlock(&j->lock);
}

const struct net_ops junction_net_ops = {.created = junction_created,
                                         .up = link_on_up,
                                         .message = link_on_message,
                                         .expected = link_on_expected,
                                         .compact = link_on_compact,
                                         .skipped = link_on_skipped,
                                         .skipped_compact = link_on_skipped_compact,
                                         .down = link_on_down,
                                         .dial_failed = link_on_dial_failed};

/* ---- sending ----------------------------------------------------------------------------------------------------- */

/* Maps the net's error for a closed link to MESH_ENOPROCESS, which transport_ops promises. */
static int link_map_error(int error)
{
    return error == MESH_ESTOPPED ? MESH_ENOPROCESS : error;
}

/* Encodes and sends a control message, with net_send_packed on worker w, or with net_send if w is NULL. */
static int link_send(struct net_link *link, struct worker *w, const struct control *message, struct outbox_message *m,
                     uint32_t wait_ms)
{
    LOCAL_BUF(control);
    int rc = control_put(&control, message, net_link_flags(link), &m->message);
    if (rc == MESH_OK && message->head.len > 0)
        rc = mesh_buf_append(&control, message->head.data, message->head.len);
    m->control = mesh_buf_bytes(&control);
    if (m->message.len == 0)
        m->block = NULL; /* this peer gets the term inside the control tuple, so the block is not needed */
    if (rc == MESH_OK && message->kind == CONTROL_SEND_ALIAS)
        net_note_reply_sent(link, message->to);
    if (rc == MESH_OK)
        rc = link_map_error(w != NULL ? net_send_packed(link, w, m) : net_send(link, m, wait_ms));
    return rc;
}

int link_send_control(struct net_link *link, const struct control *message, uint64_t sender, enum send_rank rank,
                      bool housekeeping, uint32_t wait_ms)
{
    struct outbox_message m = {.block = block_of_term(message->message),
                               .sender = sender,
                               .rank = (uint8_t)rank,
                               .housekeeping = housekeeping};
    return link_send(link, NULL, message, &m, wait_ms);
}

int link_send_or_close(struct junction *j, mesh_bytes peer, const struct control *message, uint64_t sender,
                       bool housekeeping)
{
    struct net_link *link = net_find(j->net, peer);
    if (link == NULL)
        return MESH_ENOPROCESS;
    int rc = link_send_control(link, message, sender, SEND_FORCED, housekeeping, 0);
    if (rc != MESH_OK && rc != MESH_ENOPROCESS) {
        net_abort(link);
        rc = MESH_OK; /* the receiver stops waiting when it sees the link end */
    }
    net_link_release(link);
    return rc;
}

struct node_link *link_member(struct junction *j, mesh_bytes peer)
{
    pthread_mutex_lock(&j->lock);
    const struct junction_peer *p = link_find_peer(j, peer);
    struct node_link *member = p != NULL && p->member != NULL ? link_hold(p->member) : NULL;
    pthread_mutex_unlock(&j->lock);
    return member;
}

void link_dial(void *context, mesh_bytes peer)
{
    const struct junction *j = context;
    char name[NAME_MAX_BYTES + 1] = "";
    memcpy(name, peer.data, peer.len);
    (void)net_dial(j->net, name); /* fails only while the node stops */
}

void link_disconnect(void *context, mesh_bytes peer)
{
    const struct junction *j = context;
    struct net_link *link = net_find(j->net, peer);
    if (link == NULL)
        return;
    net_abort(link);
    net_link_release(link);
}

static uint64_t link_sender_of(struct send_options opts)
{
    if (opts.is_signal)
        return opts.order;
    return opts.order != 0 ? SENDER_REQUESTS | opts.order : SENDER_MEMBERSHIP;
}

/* Implements transport_ops.send. If the link fails, a reply that was sent before a stop began does not count as a loss
 * of that stop. It has usually arrived, since TCP delays the acknowledgement, and otherwise its caller gets
 * MESH_ELOST. */
static int link_transport_send(void *peer, mesh_bytes message, struct block *block, struct send_options opts)
{
    const struct junction_peer *p = peer;
    const struct outbox_message m = {.control = opts.frame ? opts.head : mesh_buf_bytes(&p->junction->to_mesh),
                                     .message = message,
                                     .block = block,
                                     .sender = link_sender_of(opts),
                                     .rank = opts.rank,
                                     .fence = opts.fence,
                                     .modulus = opts.modulus,
                                     .urgent = opts.urgent,
                                     .housekeeping = opts.urgent | opts.fence,
                                     .awaited = opts.reply && state_stop_began_ns(&p->junction->node->runtime) == 0};
    return link_map_error(opts.batch != NULL ? net_send_packed(p->link, opts.batch, &m) : net_send(p->link, &m, 0));
}

static PATH_ENTRY struct frame_place link_transport_reserve(void *peer, size_t len, const struct worker *batch)
{
    struct frame_place place;
    place.to = net_reserve(((struct junction_peer *)peer)->link, batch, len, &place.lock);
    return place;
}

static int link_transport_send_control(void *peer, const struct control *message, struct send_options opts)
{
    struct outbox_message m = {.block = block_of_term(message->message),
                               .sender = SENDER_REQUESTS | opts.order,
                               .rank = opts.rank,
                               .housekeeping = control_is_relation(message->kind)};
    return link_send(((struct junction_peer *)peer)->link, opts.batch, message, &m, 0);
}

static bool link_transport_has_room(void *peer, size_t bytes, enum send_rank rank)
{
    return net_admit(((struct junction_peer *)peer)->link, bytes, rank);
}

static bool link_transport_has_compact(void *peer)
{
    return (net_link_flags(((struct junction_peer *)peer)->link) & DIST_COMPACT) != 0;
}

static bool link_transport_has_full_compact(void *peer)
{
    return (net_link_flags(((struct junction_peer *)peer)->link) & DIST_COMPACT_FULL) != 0;
}

static void link_transport_close(void *peer)
{
    net_abort(((struct junction_peer *)peer)->link);
}

static void link_transport_release(void *peer)
{
    peer_release(peer);
}

static void link_transport_on_slow_reply(void *peer)
{
    net_note_slow_reply(((struct junction_peer *)peer)->link);
}

static uint64_t link_transport_last_fragment_ns(void *context)
{
    return net_last_fragment_ns(((struct junction *)context)->net);
}

static void link_transport_mark_output(void *context)
{
    struct junction *j = context;
    pthread_mutex_lock(&j->lock);
    for (const struct junction_peer *p = j->peers; p != NULL; p = p->next)
        (void)net_count_untaken(p->link, true);
    pthread_mutex_unlock(&j->lock);
}

static uint64_t link_transport_count_untaken(void *context, char peer[MESH_NAME_SIZE])
{
    struct junction *j = context;
    uint64_t total = 0;
    pthread_mutex_lock(&j->lock);
    for (const struct junction_peer *p = j->peers; p != NULL; p = p->next) {
        const uint64_t bytes = net_count_untaken(p->link, false);
        if (bytes > 0)
            bytes_to_text(peer, mesh_str(net_link_peer(p->link)));
        total += bytes;
    }
    pthread_mutex_unlock(&j->lock);
    return total;
}

static int link_transport_ask(void *context, const char *peer, const char *function, mesh_term args,
                              uint32_t timeout_ms, mesh_buf *reply)
{
    struct junction *j = context;
    struct net_link *link = net_find(j->net, mesh_str(peer));
    if (link == NULL)
        return MESH_ENOPROCESS;
    net_link_release(link);
    return junction_rpc(j, peer, "mesh_admin", function, args, timeout_ms, reply);
}

const struct transport_ops junction_transport_ops = {.send = link_transport_send,
                                                     .reserve = link_transport_reserve,
                                                     .send_control = link_transport_send_control,
                                                     .has_room = link_transport_has_room,
                                                     .has_compact = link_transport_has_compact,
                                                     .has_full_compact = link_transport_has_full_compact,
                                                     .waited_long = link_transport_on_slow_reply,
                                                     .close = link_transport_close,
                                                     .release = link_transport_release,
                                                     .list_peers = rotation_list_peers,
                                                     .view_differs = elixir_view_differs,
                                                     .has_dependent = elixir_has_dependent,
                                                     .last_fragment_ns = link_transport_last_fragment_ns,
                                                     .mark_output = link_transport_mark_output,
                                                     .count_untaken = link_transport_count_untaken,
                                                     .introduce = discovery_introduce,
                                                     .ask = link_transport_ask,
                                                     .stop = junction_stop,
                                                     .destroy = junction_destroy};

/* ---- connections ------------------------------------------------------------------------------------------------- */

int junction_connect(struct junction *j, const char *name, uint32_t timeout_ms)
{
    struct waiter w = {.name = name};
    const uint64_t until_ns = clock_now_ns() + (uint64_t)timeout_ms * 1000000;
    pthread_mutex_lock(&j->lock);
    if (link_find_peer(j, mesh_str(name)) != NULL) {
        pthread_mutex_unlock(&j->lock);
        return MESH_OK;
    }
    list_append(&j->waiters, &w.in);
    pthread_mutex_unlock(&j->lock);
    int rc = net_dial(j->net, name) == MESH_OK ? MESH_OK : MESH_ESTOPPING;
    pthread_mutex_lock(&j->lock);
    while (rc == MESH_OK && timeout_ms > 0 && !w.up)
        rc = w.failed && !j->stopping ? MESH_ELOST : junction_wait(j, until_ns);
    list_unlink(&w.in);
    pthread_mutex_unlock(&j->lock);
    return rc;
}

int junction_disconnect(struct junction *j, const char *name)
{
    struct net_link *link = net_find(j->net, mesh_str(name));
    if (link == NULL)
        return MESH_ENOPROCESS;
    net_disconnect(link);
    net_link_release(link);
    return MESH_OK;
}

int junction_list_peers(struct junction *j, peer_filter selects, mesh_names **names)
{
    size_t count = 0, room = 0;
    pthread_mutex_lock(&j->lock);
    for (const struct junction_peer *p = j->peers; p != NULL; p = p->next)
        room++;
    const char **list = must_calloc(room + 1, sizeof *list);
    for (const struct junction_peer *p = j->peers; p != NULL; p = p->next)
        if (selects == NULL || selects(p))
            list[count++] = net_link_peer(p->link);
    qsort(list, count, sizeof *list, bytes_compare_texts);
    int rc = name_list_create(list, count, names);
    pthread_mutex_unlock(&j->lock);
    free(list);
    return rc;
}

int junction_nodes(struct junction *j, bool hidden, mesh_names **names)
{
    return junction_list_peers(j, hidden ? NULL : link_is_visible, names);
}
