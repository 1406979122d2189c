/* The life of a link, an established connection to another node: creation, start, resumption and end. Its input is in
 * net_read_io.c, and its output in net_write_io.c.
 *
 * A resumable link (net.h) survives a broken connection until worker 0 supplies a new one. Every link ends exactly
 * once, in link_end on its worker, which notifies worker 0 last. */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "actor/runtime/scheduler/worker.h"
#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "base/util/threads/wait.h"
#include "net/distribution/codec/flags.h"
#include "net/distribution/net_io.h"

/* ---- creation and accessors -------------------------------------------------------------------------------------- */

static void net_link_start(struct worker *w, struct poll_callback *e);

/* Returns the port of the connection's dialling end, or 0 if the connection has been reset. */
static uint16_t net_link_dialler_port_of(int fd, bool dialled)
{
    union socket_address peer;
    if (dialled)
        return socket_port(fd);
    return socket_peer(fd, &peer) ? socket_port_of(&peer) : 0;
}

struct net_link *link_create(struct net *net, struct channel channel, const struct handshake *h, uint64_t conn,
                             mesh_bytes early, mesh_bytes unsent)
{
    struct net_link *link = must_align(_Alignof(struct net_link), sizeof *link);
    const mesh_bytes name = mesh_str(h->peer);
    atomic_init(&link->refs, 1);
    link->net = net;
    link->conn = link->assigned_conn = link->connection = conn;
    link->flags = h->flags;
    link->resumable = (h->flags & DIST_RESUME) != 0;
    link->creation = h->peer_creation;
    link->hash = net_hash(name);
    link->part = &net->parts[link->hash % net->part_count];
    memcpy(link->peer, name.data, name.len);
    pthread_mutex_init(&link->room_lock, NULL);
    wait_init_cond(&link->room);
    outbox_init(&link->outbox, &net->options.send);
    if (link->resumable)
        outbox_retain(&link->outbox);
    if (unsent.len > 0)
        outbox_put_raw(&link->outbox, unsent);
    link->channel = channel;
    link->stalled = CHANNEL_NONE;
    link->dialler_port = net_link_dialler_port_of(channel.fd, h->dialling);
    /* An immediate acknowledgement tells the peer our dialler_port. It must not overtake the handshake's remaining
     * output, `unsent`. */
    link->ack_due = link->resumable && unsent.len == 0;
    link->certificate = channel.tls != NULL ? tls_certificate(channel.tls) : NULL;
    frame_reader_init(&link->reader, &net->options.receive);
    link->reader.resumable = link->resumable;
    link->reader.plain = link->outbox.plain = !(link->flags & DIST_FRAGMENTS);
    if (link->flags & DIST_HDR_ATOM_CACHE) {
        link->atoms = atoms_out_create();
        if (link->atoms == NULL || !frame_reader_enable_atoms(&link->reader))
            link->out_of_memory = true; /* net_link_start will end the link */
    }
    mesh_buf_init(&link->early);
    mesh_buf_init(&link->expected);
    if (mesh_buf_append(&link->early, early.data, early.len) != MESH_OK)
        link->out_of_memory = true;
    link->packs = must_align(_Alignof(struct net_pack), net->part_count * sizeof *link->packs);
    for (uint32_t i = 0; i < net->part_count; i++) {
        link->packs[i].deferred.run = link_run_pack;
        link->packs[i].link = link;
    }
    link->stream.read = link_read_stream;
    link->start.run = net_link_start;
    link->flush.run = link_run_flush;
    link->close.run = link_run_close;
    link->end.run = link_run_end;
    link->unlist.run = net_unlist_link;
    return link;
}

struct net_link *net_link_hold(struct net_link *link)
{
    atomic_fetch_add_explicit(&link->refs, 1, memory_order_relaxed);
    return link;
}

void net_link_release(struct net_link *link)
{
    /* Acquire-release: the thread that frees the link sees the writes of all earlier owners. */
    if (atomic_fetch_sub_explicit(&link->refs, 1, memory_order_acq_rel) > 1)
        return;
    assert(link->phase == LINK_ENDED && link->resume_phase == RESUME_UNLISTED && !link_is_connected(link));
    outbox_fini(&link->outbox);
    mesh_buf_fini(&link->early);
    mesh_buf_fini(&link->expected);
    pthread_mutex_destroy(&link->room_lock);
    pthread_cond_destroy(&link->room);
    X509_free(link->certificate);
    free(link->packs);
    free(link);
}

const char *net_link_peer(const struct net_link *link)
{
    return link->peer;
}

bool net_link_certificate_matches(const struct net_link *link, mesh_bytes name)
{
    return link->certificate != NULL && credentials_match_host(link->certificate, name);
}

struct net_link_origin net_link_origin_of(const struct net_link *link)
{
    return link->origin;
}

uint32_t net_link_creation(const struct net_link *link)
{
    return link->creation;
}

uint64_t net_link_flags(const struct net_link *link)
{
    return link->flags;
}

void net_link_set_user(struct net_link *link, void *user)
{
    link->user = user;
}

void *net_link_user(const struct net_link *link)
{
    return link->user;
}

int net_link_expect(struct net_link *link, mesh_bytes control)
{
    assert(link->phase == LINK_RUNNING && !link_is_connected(link) && link->expected.len == 0);
    return mesh_buf_append(&link->expected, control.data, control.len);
}

/* ---- connections ------------------------------------------------------------------------------------------------- */

static void net_link_on_poll_closed(uv_handle_t *handle)
{
    struct net_link *link = handle->data;
    free(handle);
    net_link_release(link);
}

static void net_link_on_ready(uv_poll_t *poll, int status, int events)
{
    struct net_link *link = poll->data;
    if (status < 0) { /* libuv has stopped polling */
        link_fail(link, status);
        return;
    }
    if (events & UV_READABLE)
        link_read_stream(&link->stream);
    if (events & UV_WRITABLE)
        link_flush(link);
}

void link_set_polled(struct net_link *link, int events)
{
    if (link->paused)
        events &= ~UV_READABLE;
    if (link->polled == events)
        return;
    link->polled = events;
    uv_poll_start(link->poll, events, net_link_on_ready);
}

/* Adds the channel to the worker's loop, and enters the first phase of its traffic. */
static bool net_link_connect(struct net_link *link, enum link_traffic first)
{
    struct worker *w = link->part->worker;
    assert(channel_is_open(&link->channel) && link->poll == NULL && !link->paused);
    uv_poll_t *poll = must_calloc(1, sizeof *poll);
    if (uv_poll_init(&w->loop, poll, link->channel.fd) != 0) {
        free(poll);
        return false;
    }
    poll->data = net_link_hold(link);
    link->poll = poll;
    link->polled = 0;
    link_set_traffic(link, first);
    worker_add_stream(w, &link->stream);
    return true;
}

static void net_link_close_channel(struct net_link *link)
{
    if (link_is_connected(link)) {
        if (!link->paused)
            worker_remove_stream(link->part->worker, &link->stream);
        uv_close((uv_handle_t *)link->poll, net_link_on_poll_closed);
    }
    channel_close(&link->channel);
    link->poll = NULL;
    link->paused = false;
    link_set_traffic(link, TRAFFIC_NONE);
}

void link_close_stalled(struct net_link *link)
{
    if (channel_is_open(&link->stalled))
        socket_abort(link->stalled.fd);
    channel_close(&link->stalled);
}

/* ---- ending ------------------------------------------------------------------------------------------------------ */

/* Sends the end packet to a C node. It sends nothing if the peer has replaced the link, or if another packet is partly
 * written. A peer that misses the end packet gets it when it redials. */
static void net_link_send_end(struct net_link *link, const struct net_reason *reason)
{
    const mesh_bytes end = frame_end_packet(reason->intended);
    if (link->resumable && link_is_connected(link) && link->traffic != TRAFFIC_OUTPUT_ENDED &&
        link->batch.at == link->batch.count && reason->why != NET_REPLACED)
        (void)channel_write(&link->channel, &end, 1);
}

/* Whether the link ends on purpose, by net_disconnect or a node's stop. A hidden C node sends no end packet, so its
 * timeout looks the same. This assumes a timeout if that node ended the link in answer to a resume, if this process was
 * paused, or if TCP is retransmitting. */
static bool net_link_is_end_intended(const struct net_link *link, enum net_end_reason why)
{
    if (why == NET_DISCONNECTED || link->phase == LINK_CLOSING)
        return true;
    if (why != NET_CLOSED || !link_is_connected(link) || !(link->flags & DIST_MESH))
        return false;
    if (link->peer_cause != FRAME_UNSTATED)
        return link->peer_cause == FRAME_INTENDED;
    return link_has_begun_output(link) && !net_worker_was_paused(link) && !socket_is_retransmitting(link->channel.fd);
}

void link_end(struct net_link *link, enum net_end_reason why, enum refusal refusal)
{
    struct net *net = link->net;
    if (link->phase == LINK_ENDED)
        return;
    /* Worker 0 may drop its reference before this returns, so the caller or the poll handle must hold another. */
    assert(atomic_load_explicit(&link->refs, memory_order_relaxed) > 1);
    /* If the peer closed a link that had no backlog, the messages still on their way do not count as lost. */
    const bool declined = why == NET_CLOSED && link_has_begun_output(link) && !link_is_congested(link);
    const struct net_reason reason = {.why = link->phase == LINK_CLOSING && declined ? NET_STOPPING : why,
                                      .refusal = refusal,
                                      .intended = net_link_is_end_intended(link, why),
                                      .untaken = declined ? 0 : link_count_lost(link, why)};
    link_set_phase(link, LINK_ENDED);
    net_link_send_end(link, &reason);
    spin_lock(&link->lock);
    link_close_outbox(link);
    outbox_finish(&link->outbox, &link->batch);
    outbox_fini(&link->outbox);
    spin_unlock(&link->lock);
    link_notify_room(link);
    net_worker_remove_link(link);
    if (why == NET_SILENT && channel_is_open(&link->channel))
        socket_abort(link->channel.fd); /* a FIN would wait behind data that the silent peer may never acknowledge */
    net_link_close_channel(link);
    link_close_stalled(link);
    frame_reader_fini(&link->reader);
    atoms_out_destroy(link->atoms);
    link->atoms = NULL;
    net->ops->down(net->context, link, &reason);
    worker_defer_to_poll(&net->runtime->workers[0], &link->unlist);
}

static void net_link_await_resume(struct net_link *link, enum net_end_reason why)
{
    net_link_close_channel(link);
    link->broken_ms = uv_now(&link->part->worker->loop);
    resume_notify_broken(link, why);
}

void link_break(struct net_link *link, enum net_end_reason why)
{
    assert(link_is_connected(link));
    if (!link->resumable) {
        link_end(link, why, REFUSAL_NONE);
        return;
    }
    link_measure_taken(link);
    net_link_await_resume(link, why);
}

/* The stalled connection is no longer read, because the resume request must state the final count of received bytes. It
 * stays open until the peer uses the new one: the peer would redial a closed connection too, and end the link if that
 * dial were refused.
 *
 * The peer has just answered a probe, which ends its silence. The resume needs a second handshake, and on a busy
 * machine the silence limit would otherwise pass during it. That happens once for each connection, so a link whose
 * resumes fail still ends. */
void link_retire(struct net_link *link, uint64_t heard_ms)
{
    if (link_read_some(link) || !link_is_connected(link) || link_heard_ms(link) != heard_ms)
        return;
    uv_update_time(&link->part->worker->loop);
    link_note_heard(link, uv_now(&link->part->worker->loop));
    link_measure_taken(link);
    link_close_stalled(link);
    link->stalled = link->channel;
    link->channel = CHANNEL_NONE;
    net_link_await_resume(link, NET_SILENT);
}

/* Delivers the input that arrived before the error. It skips that while input from the handshake is undelivered, since
 * the order would be wrong. */
void link_fail(struct net_link *link, int error)
{
    link->is_reset = error == -ECONNRESET;
    while (link->early_delivered && link_read_some(link))
        ;
    link->is_reset = false;
    if (link_is_connected(link)) /* otherwise a read has already handled the error */
        link_break(link, NET_BROKEN);
}

void link_schedule_end(struct net_link *link, enum net_end_reason why)
{
    if (atomic_exchange_explicit(&link->end_requested, true, memory_order_relaxed))
        return;
    link->end_reason = why; /* only the first caller gets here; queueing the callback makes this write visible */
    net_link_hold(link);
    worker_defer_to_poll(link->part->worker, &link->end);
}

/* Whether the link still accepts messages. A closing link ignores requests to end, so that it can finish its output. */
static bool net_link_is_open(struct net_link *link)
{
    spin_lock(&link->lock);
    const bool closed = link->outbox_closed;
    spin_unlock(&link->lock);
    return !closed;
}

void net_abort(struct net_link *link)
{
    if (net_link_is_open(link))
        link_schedule_end(link, NET_ABORTED);
}

/* The link's number is remembered, so that a peer that misses the end packet learns the cause when it redials. */
void net_disconnect(struct net_link *link)
{
    struct net *net = link->net;
    if (!net_link_is_open(link))
        return;
    pthread_mutex_lock(&net->lock);
    net->parted[net->parted_count++ % NET_PARTED_MAX] = link->number;
    pthread_mutex_unlock(&net->lock);
    link_schedule_end(link, NET_DISCONNECTED);
}

bool link_was_parted(struct net *net, uint32_t number)
{
    bool found = false;
    pthread_mutex_lock(&net->lock);
    for (uint64_t i = 0; i < net->parted_count && i < NET_PARTED_MAX; i++)
        found |= net->parted[i] == number;
    pthread_mutex_unlock(&net->lock);
    return found;
}

/* ---- starting ---------------------------------------------------------------------------------------------------- */

/* Writes the pending output to a new connection, and delivers the input that came with its handshake. */
static void net_link_begin_traffic(struct net_link *link, mesh_bytes early)
{
    link->early_delivered = false;
    link_flush(link);
    if (link_is_connected(link)) /* if the flush has broken the connection, the peer resends `early` */
        link_feed(link, early);
    link->early_delivered = true;
}

/* Calls `up`, then starts reading, beginning with the input that followed the handshake. */
static void net_link_start(struct worker *w, struct poll_callback *e)
{
    struct net_link *link = container_of(e, struct net_link, start);
    struct net *net = link->net;
    uv_update_time(&w->loop);
    link->ticked_ms = uv_now(&w->loop);
    link_note_heard(link, link->ticked_ms);
    net_worker_add_link(link);
    net_count(&net->ups, 1);
    link_set_phase(link, LINK_RUNNING);
    net->ops->up(net->context, link);
    if (link->out_of_memory || !net_link_connect(link, TRAFFIC_FLOWING)) {
        link_end(net_link_hold(link), NET_BROKEN, REFUSAL_NONE);
        net_link_release(link);
        return;
    }
    net_link_begin_traffic(link, mesh_buf_bytes(&link->early));
    mesh_buf_fini(&link->early);
    mesh_buf_init(&link->early);
}

/* ---- resuming ---------------------------------------------------------------------------------------------------- */

/* A new connection, passed from worker 0 to the link's worker. */
struct net_link_resumption {
    struct poll_callback deferred;
    struct net_link *link; /* the link to resume; holds a reference */
    struct channel channel;
    uint64_t conn;
    bool dialled;
    uint64_t received;
    mesh_buf early;
};

static void net_link_switch_channel(struct net_link *link, const struct net_link_resumption *c)
{
    struct net *net = link->net;
    uv_loop_t *loop = &link->part->worker->loop;
    uv_update_time(loop);
    const uint64_t now_ms = uv_now(loop), since_ms = channel_is_open(&link->channel) ? 0 : now_ms - link->broken_ms;
    net_link_close_channel(link); /* the old connection is still open if the peer noticed the break first */
    link->channel = c->channel;
    link->dialler_port = net_link_dialler_port_of(c->channel.fd, c->dialled);
    link->connection = c->conn;
    link->resumed_ms = now_ms;
    link_note_heard(link, now_ms);
    frame_reader_rewind(&link->reader);
    spin_lock(&link->lock);
    outbox_finish(&link->outbox, &link->batch);
    const bool valid = c->dialled || outbox_rewind(&link->outbox, c->received);
    spin_unlock(&link->lock);
    if (!valid || !net_link_connect(link, c->dialled ? TRAFFIC_AWAITS_ACK : TRAFFIC_FLOWING)) {
        link_end(link, NET_BROKEN, REFUSAL_NONE);
        return;
    }
    net_count(&net->resumptions, 1);
    log_write(&net->runtime->log, MESH_LOG_INFO, "link resumed on a new connection",
              log_name("peer", mesh_str(link->peer)), log_number("ms", (int64_t)since_ms));
    link->acked = link->reader.received; /* the link request, or first_ack below, reports this count to the peer */
    if (!c->dialled) {
        frame_put_ack(link->first_ack, link->acked, link->dialler_port);
        outbox_begin(&link->batch, (mesh_bytes){link->first_ack, sizeof link->first_ack});
    }
    net_link_begin_traffic(link, mesh_buf_bytes(&c->early));
}

static void net_link_run_resume(struct worker *w, struct poll_callback *e)
{
    struct net_link_resumption *c = (struct net_link_resumption *)e;
    struct net_link *link = c->link;
    (void)w;
    if (link->phase == LINK_ENDED)
        channel_close(&c->channel); /* the peer will redial, and then learns that the link has ended */
    else
        net_link_switch_channel(link, c);
    mesh_buf_fini(&c->early);
    free(c);
    net_link_release(link);
}

void link_resume(struct net_link *link, struct channel channel, uint64_t conn, bool dialled, uint64_t received,
                 mesh_bytes early)
{
    struct net_link_resumption *c = must_calloc(1, sizeof *c);
    *c = (struct net_link_resumption){.deferred.run = net_link_run_resume,
                                      .link = net_link_hold(link),
                                      .channel = channel,
                                      .conn = conn,
                                      .dialled = dialled,
                                      .received = received};
    mesh_buf_init(&c->early);
    if (mesh_buf_append(&c->early, early.data, early.len) != MESH_OK)
        shutdown(channel.fd, SHUT_RDWR); /* the input is lost, so break this connection; the peer resends on the next */
    link->assigned_conn = conn;
    link_set_resume_phase(link, RESUME_CONNECTED);
    worker_defer_to_poll(link->part->worker, &c->deferred);
}
