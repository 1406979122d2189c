/* The test kit's simulated network: in-memory links between nodes, with delays, cuts and crashes. */
#include "node/testkit/wires.h"

#include <stdlib.h>
#include <string.h>

#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/minmax.h"
#include "base/util/threads/wait.h"
#include "net/distribution/codec/flags.h"
#include "net/groups/groups.h"
#include "net/otp/service.h"
#include "net/remote/remote.h"
#include "node/assembly/node.h"
#include "node/core/calls/relay.h"
#include "node/core/membership.h"
#include "node/core/rights.h"
#include "node/storage/find.h"

#define SILENCE_NS (UINT64_C(1000000) * WIRES_SILENCE_MS)
#define WIRES_FLUSH_POLL_NS UINT64_C(1000000)

struct wires_node {
    struct wires_node *next;
    struct wires *wires;
    struct mesh_node *node;
    struct service service; /* the node's name and creation; its only action is send */
    uint64_t lost_bytes;    /* the undelivered bytes of the links that have ended during the node's stop */
    const struct service *lost_peer;
    uint64_t fragment_ns; /* for transport_ops.last_fragment_ns */
    bool stopped, crashed;
};

static bool wires_is_gone(const struct wires_node *m)
{
    return m->stopped || m->crashed;
}

/* The faults on one direction between two nodes. It is created on demand and is independent of any link. */
struct wire_path {
    struct wire_path *next;
    const struct wires_node *from, *to;
    uint64_t delay_ns;
    uint64_t cut_ns; /* when the path was cut; 0 if it is open */
};

enum packet_kind { PACKET_UP, PACKET_MESSAGE, PACKET_CONTROL, PACKET_DOWN };

struct wire_packet {
    struct wire_packet *next;
    enum packet_kind kind;
    struct block *block; /* the content of a request or control message */
    uint64_t number, due_ns;
};

struct wire_end {
    struct wire_end *next;
    struct wires_node *at;
    struct wire_end *other;
    struct node_link *link;            /* the membership's handle for this link */
    struct wire_packet *first, **last; /* FIFO of packets in flight to this end */
    struct wires_throttle *throttle;   /* for the messages from this end; NULL without a bandwidth */
    bool up;                           /* the node was notified that the link is up */
    bool down;                         /* the node was notified that the link is down, or never will be */
    bool closed;                       /* this end accepts no more sends */
    bool lost;                         /* incoming packets were dropped; PACKET_DOWN arrives even across a cut */
};

/* A node's pending request to connect to a peer. */
struct wires_dial {
    struct wires_dial *next;
    struct wires_node *at;
    char peer[MESH_NAME_SIZE];
};

struct wires {
    struct wires_node *members;
    struct wire_path *paths;
    struct wire_end *ends; /* the ends of all links, including the links that have ended */
    struct wires_dial *dials;
    uint64_t packets;
    struct wires_throttle *(*create_throttle)(void); /* creates the throttles of new links; may be NULL */
    bool relink;                                     /* a new link may have become possible */
    bool ended;                                      /* the test is ending: create no more links */
};

/* ---- Paths ---- */

static struct wire_path *wires_find_path(const struct wires *wires, const struct wires_node *from,
                                         const struct wires_node *to)
{
    struct wire_path *path = wires->paths;
    while (path != NULL && (path->from != from || path->to != to))
        path = path->next;
    return path;
}

/* Returns NULL if the node has not joined, has stopped or has crashed. */
static struct wires_node *wires_member_of(const struct wires *wires, const struct mesh_node *node)
{
    struct wires_node *m = wires->members;
    while (m != NULL && (m->node != node || wires_is_gone(m)))
        m = m->next;
    return m;
}

static struct wire_path *wires_make_path(struct wires *wires, const struct mesh_node *from, const struct mesh_node *to)
{
    const struct wires_node *a = wires_member_of(wires, from), *b = wires_member_of(wires, to);
    struct wire_path *path = wires_find_path(wires, a, b);
    if (path != NULL)
        return path;
    path = must_calloc(1, sizeof *path);
    *path = (struct wire_path){.next = wires->paths, .from = a, .to = b};
    wires->paths = path;
    return path;
}

/* Returns when the path was cut, or 0 if it is open. */
static uint64_t wires_cut_since(const struct wires *wires, const struct wires_node *from, const struct wires_node *to)
{
    const struct wire_path *path = wires_find_path(wires, from, to);
    return path != NULL ? path->cut_ns : 0;
}

/* ---- Packets ---- */

static void wires_enqueue(struct wire_end *to, enum packet_kind kind, struct block *block, uint64_t delay_ns)
{
    struct wire_packet *p = must_calloc(1, sizeof *p);
    *p = (struct wire_packet){.kind = kind, .block = block, .number = ++to->at->wires->packets};
    p->due_ns = clock_now_ns() + delay_ns;
    *to->last = p;
    to->last = &p->next;
}

/* Enqueues a packet for the other end, with the path's delay. */
static void wires_send_packet(struct wire_end *from, enum packet_kind kind, struct block *block)
{
    const struct wire_path *path = wires_find_path(from->at->wires, from->at, from->other->at);
    wires_enqueue(from->other, kind, block, path != NULL ? path->delay_ns : 0);
}

static struct wire_packet *wires_dequeue(struct wire_end *e)
{
    struct wire_packet *p = e->first;
    e->first = p->next;
    if (e->first == NULL)
        e->last = &e->first;
    return p;
}

static void wires_free_packet(struct wire_packet *p)
{
    block_release(p->block);
    free(p);
}

/* Returns how many marked bytes are still in the throttle of a live link. With `mark`, it first marks all bytes
 * there. */
static uint64_t wires_count_owed(const struct wire_end *e, bool mark)
{
    return e->throttle != NULL && !e->lost && !e->down ? outbox_count_owed(&e->throttle->outbox, mark) : 0;
}

/* Counts the undelivered bytes of e's link as lost, if e's node is stopping. Call it when the link ends. */
static void wires_note_loss(const struct wire_end *e)
{
    const uint64_t bytes = wires_count_owed(e, true);
    if (bytes == 0 || state_stop_began_ns(&e->at->node->runtime) == 0)
        return;
    e->at->lost_bytes += bytes;
    e->at->lost_peer = &e->other->at->service;
}

/* Drops the packets in flight to e, and enqueues the notice that its link is down. */
static void wires_drop_link(struct wire_end *e)
{
    while (e->first != NULL)
        wires_free_packet(wires_dequeue(e));
    wires_note_loss(e);
    e->closed = e->lost = true;
    if (!e->down)
        wires_enqueue(e, PACKET_DOWN, NULL, 0);
}

/* Closes a link from e's side. The packets that e has already sent are still delivered. */
static void wires_close_link(struct wire_end *e)
{
    if (e->closed)
        return;
    e->closed = true;
    if (!e->other->closed && !e->other->lost)
        wires_send_packet(e, PACKET_DOWN, NULL);
    e->other->closed = true;
    wires_drop_link(e);
}

/* ---- Transport callbacks ---- */

static int wires_send_copy(struct wire_end *from, enum packet_kind kind, mesh_bytes a, mesh_bytes b)
{
    struct block *block = block_create(a.len + b.len);
    if (block == NULL)
        return MESH_ENOMEM;
    bytes_put(bytes_put(block->bytes, a.data, a.len), b.data, b.len);
    wires_send_packet(from, kind, block);
    return MESH_OK;
}

static int wires_send(struct wire_end *e, uint8_t kind, struct outbox_message m)
{
    if (e->closed || e->other->lost) /* if only the peer's end is lost, e does not know yet */
        return e->closed ? MESH_ENOPROCESS : MESH_OK;
    return e->throttle != NULL ? e->throttle->put(e->throttle, kind, m)
                               : wires_send_copy(e, kind, m.control, m.message);
}

static void wires_on_passed(void *context, uint8_t kind, mesh_bytes body)
{
    if (wires_send_copy(context, kind, body, (mesh_bytes){0}) != MESH_OK)
        wires_close_link(context);
}

static int wires_on_send(void *peer, mesh_bytes message, struct block *block, struct send_options opts)
{
    const struct outbox_message m = {.control = opts.head,
                                     .message = message,
                                     .block = block,
                                     .sender = opts.order,
                                     .rank = opts.rank,
                                     .fence = opts.fence,
                                     .modulus = opts.modulus,
                                     .urgent = opts.urgent,
                                     .housekeeping = opts.urgent || opts.fence};
    return wires_send(peer, PACKET_MESSAGE, m);
}

static bool wires_on_has_room(void *peer, size_t bytes, enum send_rank rank)
{
    const struct wire_end *e = peer;
    return e->throttle == NULL || outbox_admit(&e->throttle->outbox, bytes, rank);
}

static bool wires_on_has_compact(void *peer)
{
    (void)peer;
    return true;
}

static void wires_on_close(void *peer)
{
    wires_close_link(peer);
}

static void wires_on_release(void *peer)
{
    ((struct wire_end *)peer)->link = NULL;
}

/* Returns at's end of its link to peer, which may not be up yet, or NULL once it has been notified of the end. */
static struct wire_end *wires_find_end(const struct wires_node *at, mesh_bytes peer)
{
    struct wire_end *e = at->wires->ends;
    while (e != NULL && (e->at != at || e->down || !bytes_equal(service_self(&e->other->at->service), peer)))
        e = e->next;
    return e;
}

static int wires_on_control(void *context, mesh_bytes peer, const struct control *message, uint64_t sender)
{
    struct wire_end *e = wires_find_end(context, peer);
    struct outbox_message m = {.sender = ~sender, .rank = SEND_FORCED}; /* ~ avoids the `order` of any request */
    if (e == NULL || !e->up)
        return MESH_ENOPROCESS;
    LOCAL_BUF(control);
    int rc = control_put(&control, message, DIST_OFFERED | DIST_MESH, &m.message);
    m.control = mesh_buf_bytes(&control);
    m.housekeeping = sender == PIDS_GROUPS || control_is_relation(message->kind);
    return rc ? rc : wires_send(e, PACKET_CONTROL, m);
}

static bool wires_on_typed(void *context, mesh_bytes peer, uint32_t creation, const struct typed_signal *signal,
                           uint64_t sender)
{
    const struct wire_end *e = wires_find_end(context, peer);
    return e != NULL && e->up && e->link != NULL && relay_send_signal(e->link, creation, signal, ~sender);
}

static bool wires_on_admit(void *context, mesh_bytes peer, size_t bytes, enum send_rank rank)
{
    struct wire_end *e = wires_find_end(context, peer);
    return e == NULL || wires_on_has_room(e, bytes, rank);
}

static struct access *wires_on_access_of(void *context, mesh_bytes peer)
{
    const struct wires_node *at = context;
    return rights_access_of(at->node->rights, peer);
}

static void wires_on_connect(void *context, mesh_bytes peer)
{
    struct wires_node *at = context;
    struct wires_dial *dial = must_calloc(1, sizeof *dial);
    *dial = (struct wires_dial){.next = at->wires->dials, .at = at};
    memcpy(dial->peer, peer.data, peer.len);
    at->wires->dials = dial;
}

/* Sends a protocol reply, such as noproc or an unlink acknowledgement. */
static void wires_on_reply(void *context, mesh_bytes peer, const struct control *message)
{
    (void)wires_on_control(context, peer, message, 0);
}

/* ---- Delivery ---- */

/* Dispatches a control message the way src/net/otp/system.c does in production. */
static void wires_deliver_control(struct wires_node *at, mesh_bytes peer, mesh_bytes body)
{
    struct control c;
    if (control_read(body, peer, NULL, &c) != REFUSAL_NONE)
        abort(); /* cannot happen: this program encoded it */
    uint64_t number;
    if (!service_is_own(&at->service, c.to, &number))
        number = 0;
    bool delivered =
        groups_deliver(at->node->groups, NULL, peer, number, &c) || remote_deliver(at->node->remote, NULL, peer, &c);
    if (c.kind == CONTROL_UNLINK) {
        const struct control ack = {.kind = CONTROL_UNLINK_ACK, .id = c.id, .from = c.to, .to = c.from};
        wires_on_reply(at, peer, &ack);
    } else if (!delivered && (c.kind == CONTROL_MONITOR || c.kind == CONTROL_LINK)) {
        service_noproc(&at->service, peer, &c);
    }
}

static void wires_notify_down(struct wire_end *e)
{
    struct wires_node *at = e->at;
    wires_note_loss(e);
    at->wires->relink = e->down = true;
    if (!e->up)
        return;
    node_link_down(e->link, NULL);
    remote_peer_down(at->node->remote, NULL, service_self(&e->other->at->service));
}

static void wires_deliver(struct wire_end *e, const struct wire_packet *p)
{
    struct wires_node *at = e->at;
    const struct service *other = &e->other->at->service;
    const mesh_bytes peer = service_self(other);
    const mesh_bytes body = p->block != NULL ? (mesh_bytes){p->block->bytes, p->block->len} : (mesh_bytes){NULL, 0};
    switch (p->kind) {
    case PACKET_UP:
        e->up = true;
        remote_peer_up(at->node->remote, NULL, peer);
        node_link_up(at->node, peer, other->creation, CLUSTER_C, e, &e->link);
        break;
    case PACKET_MESSAGE:
        if (node_link_message_in(e->link, NULL, body, p->block) != MESH_OK)
            wires_close_link(e);
        break;
    case PACKET_CONTROL:
        wires_deliver_control(at, peer, body);
        break;
    case PACKET_DOWN:
        wires_notify_down(e);
        break;
    }
}

/* ---- Creating and ending links ---- */

static struct wire_end *wires_make_end(struct wires_node *at)
{
    struct wire_end *e = must_calloc(1, sizeof *e);
    *e = (struct wire_end){.next = at->wires->ends, .at = at};
    e->last = &e->first;
    if (at->wires->create_throttle != NULL)
        e->throttle = at->wires->create_throttle();
    at->wires->ends = e;
    return e;
}

static bool wires_may_link(const struct wires_node *a, const struct wires_node *b)
{
    const struct wires *wires = a->wires;
    return !wires->ended && !wires_is_gone(a) && !wires_is_gone(b) && wires_cut_since(wires, a, b) == 0 &&
           wires_cut_since(wires, b, a) == 0;
}

/* Links every pair of nodes that has no link, as discovery would. A node is skipped until it has been notified that its
 * previous link to a node of that name is down. */
static void wires_link_all(struct wires *wires)
{
    wires->relink = false;
    for (struct wires_node *a = wires->members; a != NULL; a = a->next)
        for (struct wires_node *b = a->next; b != NULL; b = b->next) {
            if (!wires_may_link(a, b) || wires_find_end(a, service_self(&b->service)) != NULL ||
                wires_find_end(b, service_self(&a->service)) != NULL)
                continue;
            struct wire_end *x = wires_make_end(a), *y = wires_make_end(b);
            x->other = y;
            y->other = x;
            wires_enqueue(x, PACKET_UP, NULL, 0);
            wires_enqueue(y, PACKET_UP, NULL, 0);
        }
}

/* Returns the running member with this name, or NULL. */
static const struct wires_node *wires_member_named(const struct wires *wires, mesh_bytes name)
{
    const struct wires_node *m = wires->members;
    while (m != NULL && (wires_is_gone(m) || !bytes_equal(service_self(&m->service), name)))
        m = m->next;
    return m;
}

/* Returns whether a link to peer exists or will be created. */
static bool wires_will_link(const struct wires_node *at, mesh_bytes peer)
{
    const struct wires_node *m = wires_member_named(at->wires, peer);
    return wires_find_end(at, peer) != NULL || (m != NULL && m != at && wires_may_link(at, m));
}

static void wires_resolve_dial(struct wires *wires)
{
    struct wires_dial *dial = wires->dials;
    wires->dials = dial->next;
    if (!wires_is_gone(dial->at) && !wires_will_link(dial->at, mesh_str(dial->peer)))
        remote_peer_down(dial->at->node->remote, NULL, mesh_str(dial->peer));
    free(dial);
}

/* Returns since when a cut has kept e from receiving; 0 if it can receive, or its link has ended. */
static uint64_t wires_silent_since(const struct wire_end *e)
{
    return wires_is_gone(e->at) || e->down || e->lost ? 0 : wires_cut_since(e->at->wires, e->other->at, e->at);
}

/* Returns whether the other end has dropped the link, and no packet will notify e. */
static bool wires_is_abandoned(const struct wire_end *e)
{
    return !wires_is_gone(e->at) && !e->closed && e->other->lost;
}

/* Ends links that have been silent for too long. The other end follows as soon as its path is open, or times out
 * too. */
static void wires_end_silent_links(struct wires *wires, uint64_t now_ns)
{
    for (struct wire_end *e = wires->ends; e != NULL; e = e->next) {
        const uint64_t since = wires_silent_since(e);
        if (since != 0 ? now_ns >= since + SILENCE_NS : wires_is_abandoned(e))
            wires_drop_link(e);
    }
}

/* ---- Steps ---- */

static bool wires_is_blocked(const struct wire_end *e)
{
    return wires_is_gone(e->at) || (!e->lost && wires_cut_since(e->at->wires, e->other->at, e->at) != 0);
}

/* Returns when the throttle of the messages to e advances next, or UINT64_MAX. */
static uint64_t wires_throttle_due_ns(const struct wire_end *e)
{
    return e->other->throttle == NULL || e->other->lost || e->lost || wires_is_blocked(e) ? UINT64_MAX
                                                                                          : e->other->throttle->due_ns;
}

bool wires_step(struct wires *wires, uint64_t now_ns, uint64_t random)
{
    struct wire_end *chosen = NULL;
    uint32_t count = 0;
    wires_end_silent_links(wires, now_ns);
    if (wires->relink)
        wires_link_all(wires);
    if (wires->dials != NULL) {
        wires_resolve_dial(wires);
        return true;
    }
    for (struct wire_end *e = wires->ends; e != NULL; e = e->next) {
        while (wires_throttle_due_ns(e) <= now_ns)
            if (e->other->throttle->advance(e->other->throttle, wires_on_passed, e->other))
                e->at->fragment_ns = e->other->at->fragment_ns = now_ns;
        if (e->first == NULL || e->first->due_ns > now_ns || wires_is_blocked(e))
            continue;
        count++;
        if (chosen == NULL || (random == 0 ? e->first->number < chosen->first->number : random % count == 0))
            chosen = e;
    }
    if (chosen == NULL)
        return false;
    struct wire_packet *p = wires_dequeue(chosen);
    wires_deliver(chosen, p);
    wires_free_packet(p);
    return true;
}

uint64_t wires_next_ns(const struct wires *wires)
{
    uint64_t next = UINT64_MAX;
    for (const struct wire_end *e = wires->ends; e != NULL; e = e->next) {
        const uint64_t since = wires_silent_since(e);
        uint64_t at = since != 0 ? since + SILENCE_NS : UINT64_MAX;
        if (e->first != NULL && !wires_is_blocked(e))
            at = e->first->due_ns;
        next = min_u64(next, min_u64(at, wires_throttle_due_ns(e)));
    }
    return next;
}

/* ---- Members ---- */

static uint64_t wires_on_last_fragment_ns(void *context)
{
    return ((const struct wires_node *)context)->fragment_ns;
}

static void wires_on_mark_output(void *context)
{
    const struct wires_node *m = context;
    for (struct wire_end *e = m->wires->ends; e != NULL; e = e->next)
        if (e->at == m)
            (void)wires_count_owed(e, true);
}

static uint64_t wires_on_count_untaken(void *context, char peer[MESH_NAME_SIZE])
{
    const struct wires_node *m = context;
    uint64_t bytes = 0;
    for (const struct wire_end *e = m->wires->ends; e != NULL; e = e->next) {
        if (e->at != m || wires_count_owed(e, false) == 0)
            continue;
        bytes += wires_count_owed(e, false);
        bytes_to_text(peer, service_self(&e->other->at->service));
    }
    return bytes;
}

/* Closes all links of a stopping node, which receives nothing afterwards. */
static uint64_t wires_on_stop(void *context, uint64_t until_ns, char peer[MESH_NAME_SIZE])
{
    struct wires_node *m = context;
    for (wires_on_mark_output(m); wires_on_count_untaken(m, peer) > 0 && clock_now_ns() < until_ns;
         wires_on_mark_output(m))
        wait_ns(WIRES_FLUSH_POLL_NS);
    m->stopped = true;
    for (struct wire_end *e = m->wires->ends; e != NULL; e = e->next) {
        if (e->at != m || e->down)
            continue;
        wires_close_link(e);
        while (e->first != NULL)
            wires_free_packet(wires_dequeue(e));
        wires_notify_down(e);
    }
    if (m->lost_bytes > 0)
        bytes_to_text(peer, service_self(m->lost_peer));
    return m->lost_bytes;
}

static const struct transport_ops wires_transport_ops = {.send = wires_on_send,
                                                         .has_room = wires_on_has_room,
                                                         .has_compact = wires_on_has_compact,
                                                         .has_full_compact = wires_on_has_compact,
                                                         .close = wires_on_close,
                                                         .release = wires_on_release,
                                                         .last_fragment_ns = wires_on_last_fragment_ns,
                                                         .mark_output = wires_on_mark_output,
                                                         .count_untaken = wires_on_count_untaken,
                                                         .stop = wires_on_stop};
static const struct remote_ops wires_remote_ops = {.send = wires_on_control,
                                                   .send_typed = wires_on_typed,
                                                   .admit = wires_on_admit,
                                                   .connect = wires_on_connect,
                                                   .access_of = wires_on_access_of,
                                                   .find = find_serve};
static const struct service_actions wires_service_actions = {.send = wires_on_reply};

bool wires_join(struct wires *wires, struct mesh_node *node)
{
    if (!node_can_join(node) || wires_member_named(wires, mesh_str(node->runtime.name)) != NULL)
        return false;
    const struct runtime *rt = &node->runtime;
    struct wires_node *m = must_calloc(1, sizeof *m);
    *m = (struct wires_node){.next = wires->members, .wires = wires, .node = node};
    m->service = (struct service){.actions = &wires_service_actions, .context = m, .creation = rt->creation};
    memcpy(m->service.self, rt->name, rt->name_size);
    const struct transport transport = {&wires_transport_ops, m};
    const struct membership_options options = {.discovery = false};
    node->remote = remote_create(&node->runtime, &wires_remote_ops, m, NULL);
    node_join_cluster(node, &options, &transport);
    const struct groups_transport groups = {
        .send = wires_on_control, .send_typed = wires_on_typed, .access_of = wires_on_access_of, .context = m};
    groups_connect(node->groups, &groups, NULL);
    wires->members = m;
    wires->relink = true;
    return true;
}

bool wires_has(const struct wires *wires, const struct mesh_node *node)
{
    return wires_member_of(wires, node) != NULL;
}

bool wires_has_predecessor(const struct wires *wires, const struct mesh_node *node)
{
    for (const struct wires_node *m = wires->members; m != NULL; m = m->next) {
        const struct wire_end *e = wires_is_gone(m) ? NULL : wires_find_end(m, mesh_str(node->runtime.name));
        if (e != NULL && wires_is_gone(e->other->at))
            return true;
    }
    return false;
}

/* ---- Faults ---- */

void wires_set_throttles(struct wires *wires, struct wires_throttle *(*create)(void))
{
    wires->create_throttle = create;
}

void wires_cut(struct wires *wires, struct mesh_node *from, struct mesh_node *to)
{
    struct wire_path *path = wires_make_path(wires, from, to);
    if (path->cut_ns == 0)
        path->cut_ns = clock_now_ns();
}

void wires_delay(struct wires *wires, struct mesh_node *from, struct mesh_node *to, uint64_t delay_ns)
{
    wires_make_path(wires, from, to)->delay_ns = delay_ns;
}

void wires_break(struct wires *wires, struct mesh_node *a, struct mesh_node *b)
{
    const struct wires_node *x = wires_member_of(wires, a), *y = wires_member_of(wires, b);
    for (struct wire_end *e = wires->ends; e != NULL; e = e->next)
        if (!e->lost && ((e->at == x && e->other->at == y) || (e->at == y && e->other->at == x)))
            wires_drop_link(e);
}

void wires_heal(struct wires *wires)
{
    for (struct wire_path *path; (path = wires->paths) != NULL;) {
        wires->paths = path->next;
        free(path);
    }
    wires->relink = true;
}

void wires_crash(struct wires *wires, struct mesh_node *node)
{
    struct wires_node *m = wires_member_of(wires, node);
    for (struct wire_end *e = wires->ends; e != NULL; e = e->next)
        if (e->at == m && !e->other->lost)
            wires_drop_link(e->other);
    m->crashed = true;
}

void wires_end(struct wires *wires)
{
    wires->ended = true;
    for (struct wires_node *m = wires->members; m != NULL; m = m->next)
        m->crashed = false; /* the node is about to be stopped, and must see its links end first */
    for (struct wire_end *e = wires->ends; e != NULL; e = e->next)
        if (!e->lost)
            wires_drop_link(e);
}

/* ---- Creation and destruction ---- */

struct wires *wires_create(void)
{
    return must_calloc(1, sizeof(struct wires));
}

void wires_destroy(struct wires *wires)
{
    wires_heal(wires);
    while (wires->dials != NULL)
        wires_resolve_dial(wires);
    for (struct wire_end *e; (e = wires->ends) != NULL;) {
        wires->ends = e->next;
        while (e->first != NULL)
            wires_free_packet(wires_dequeue(e));
        if (e->throttle != NULL)
            e->throttle->destroy(e->throttle);
        free(e);
    }
    for (struct wires_node *m; (m = wires->members) != NULL;) {
        wires->members = m->next;
        free(m);
    }
    free(wires);
}
