/* Links: reading and writing established connections to other nodes, each on its worker's loop.
 *
 * The worker flushes at its next poll after a send (net_send_io.c), so everything sent until then shares one writev; an
 * idle worker polls immediately. Output that the socket does not accept waits until it is writable. Reading never waits
 * for writing, because two nodes with full buffers would deadlock.
 *
 * A resumable link (net.h) survives a broken connection until worker 0 supplies a new one. Every link ends exactly
 * once, in link_end on its worker, which notifies worker 0 last. */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/container_of.h"
#include "base/path.h"
#include "base/wait.h"
#include "distribution/flags.h"
#include "distribution/net_io.h"
#include "distribution/stump.h"
#include "runtime/worker.h"

enum {
    READS_AT_ONCE = 4,         /* reads of NET_READ_BYTES before yielding to the worker's other work */
    FLUSH_BYTES = 1024 * 1024, /* bytes written before yielding */
    TAKEN_BYTES = 64 * 1024,   /* bytes received between acknowledgements */
    TAKEN_LARGE = 4            /* multiplies that during a large message, whose end is always acknowledged */
};

/* ---- creation and accessors -------------------------------------------------------------------------------------- */

static void net_link_read_stream(struct stream *s);
static void net_link_start(struct worker *w, struct errand *e);
static void net_link_flush_errand(struct worker *w, struct errand *e);
static void net_link_end_errand(struct worker *w, struct errand *e);
static void net_link_on_ready(uv_poll_t *poll, int status, int events);

struct net_link *link_create(struct net *net, struct line line, const struct handshake *h, uint64_t conn,
                             mesh_bytes early, mesh_bytes late)
{
    struct net_link *link = must_align(_Alignof(struct net_link), sizeof *link);
    const mesh_bytes name = mesh_str(h->peer);
    atomic_init(&link->refs, 1);
    link->net = net;
    link->conn = link->carrier = link->connection = conn;
    link->flags = h->flags;
    link->lasts = (h->flags & DIST_LASTS) != 0;
    link->creation = h->peer_creation;
    link->hash = net_hash(name);
    link->shard = &net->shards[link->hash % net->shard_count];
    memcpy(link->peer, name.data, name.len);
    pthread_mutex_init(&link->room_lock, NULL);
    wait_init_cond(&link->room);
    outbox_init(&link->outbox, &net->options.send);
    if (link->lasts)
        outbox_keep(&link->outbox);
    if (late.len > 0)
        outbox_put_raw(&link->outbox, late);
    link->line = line;
    link->certificate = line.tls != NULL ? tls_certificate(line.tls) : NULL;
    frame_reader_init(&link->reader, &net->options.receive);
    link->reader.spares = link->outbox.spares = &link->shard->spares;
    link->reader.lasts = link->lasts;
    link->reader.plain = link->outbox.plain = !(link->flags & DIST_FRAGMENTS);
    if (link->flags & DIST_HDR_ATOM_CACHE) {
        link->atoms = atoms_out_create();
        if (link->atoms == NULL || !frame_reader_take_atoms(&link->reader))
            link->short_of_memory = true; /* net_link_start ends the link */
    }
    mesh_buf_init(&link->early);
    mesh_buf_init(&link->expected);
    if (mesh_buf_append(&link->early, early.data, early.len) != MESH_OK)
        link->short_of_memory = true;
    link->packs = must_align(_Alignof(struct net_pack), net->shard_count * sizeof *link->packs);
    for (uint32_t i = 0; i < net->shard_count; i++) {
        link->packs[i].errand.run = link_take_pack;
        link->packs[i].link = link;
    }
    link->stream.read = net_link_read_stream;
    link->start.run = net_link_start;
    link->flush.run = net_link_flush_errand;
    link->end.run = net_link_end_errand;
    link->over.run = net_link_over;
    return link;
}

void link_start(struct net_link *link)
{
    worker_errand(link->shard->worker, &link->start);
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

bool net_link_is_named(const struct net_link *link, mesh_bytes name)
{
    return link->certificate != NULL && credentials_is_for(link->certificate, name);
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
    return mesh_buf_append(&link->expected, control.data, control.len);
}

/* ---- connections ------------------------------------------------------------------------------------------------- */

static void net_link_on_poll_closed(uv_handle_t *handle)
{
    struct net_link *link = handle->data;
    free(handle);
    net_link_release(link);
}

/* Adds the channel to the worker's loop. */
static bool net_link_connect(struct net_link *link)
{
    struct worker *w = link->shard->worker;
    uv_poll_t *poll = must_calloc(1, sizeof *poll);
    if (uv_poll_init(&w->loop, poll, link->line.fd) != 0) {
        free(poll);
        return false;
    }
    poll->data = net_link_hold(link);
    link->poll = poll;
    link->polled = 0;
    worker_read_on(w, &link->stream);
    return true;
}

static void net_link_let_go(struct net_link *link)
{
    if (link->poll != NULL) {
        if (!link->pauses)
            worker_read_no_more(link->shard->worker, &link->stream);
        uv_close((uv_handle_t *)link->poll, net_link_on_poll_closed);
    }
    line_close(&link->line);
    link->poll = NULL;
    link->pauses = false;
}

/* ---- ending ------------------------------------------------------------------------------------------------------ */

/* Sends the end packet, unless the peer has replaced the link or a packet is partly written. A peer that misses it gets
 * it when it redials. */
static void net_link_say_end(struct net_link *link, enum net_why why)
{
    const mesh_bytes end = {FRAME_END_BYTES, sizeof FRAME_END_BYTES - 1};
    if (link->lasts && link->poll != NULL && link->batch.at == link->batch.count && why != NET_REPLACED)
        (void)line_write(&link->line, &end, 1);
}

void link_end(struct net_link *link, enum net_why why, enum refusal refusal)
{
    struct net *net = link->net;
    const struct net_reason reason = {why, refusal};
    if (link->ended)
        return;
    link->ended = true;
    atomic_store_explicit(&link->end_asked, true, memory_order_relaxed); /* suppresses later requests */
    atomic_store_explicit(&link->up, false, memory_order_release);
    net_link_say_end(link, why);
    spin_lock(&link->lock);
    link_close_outbox(link);
    outbox_finish(&link->outbox, &link->batch);
    outbox_fini(&link->outbox);
    spin_unlock(&link->lock);
    link_tell_of_room(link);
    net_shard_leave(link);
    if (why == NET_SILENT && line_is_there(&link->line))
        socket_abort(link->line.fd); /* reset: a FIN would queue behind data that the peer may never acknowledge */
    net_link_let_go(link);
    frame_reader_fini(&link->reader);
    if (link->shard->links == NULL)
        spares_fini(&link->shard->spares);
    atoms_out_destroy(link->atoms);
    link->atoms = NULL;
    net_count(&net->downs, 1);
    net->ops->down(net->context, link, &reason);
    worker_errand(&net->runtime->workers[0], &link->over);
}

/* Handles a lost connection. A resumable link survives, unless this node is stopping or the peer has been silent for
 * half its limit. In that case the peer has probably ended the link itself, and is unreachable from here. */
static void net_link_break(struct net_link *link, enum net_why why)
{
    const uint64_t silent_ms = uv_now(&link->shard->worker->loop) - link->heard_ms;
    if (!link->lasts || link->leaving_ms != 0 || silent_ms >= net_shard_silence_ms(link) / 2) {
        link_end(link, why, REFUSAL_NONE);
        return;
    }
    net_link_let_go(link);
    link->broken_ms = uv_now(&link->shard->worker->loop);
    again_tell(link, why);
}

void link_ask_end(struct net_link *link, enum net_why why)
{
    if (atomic_exchange_explicit(&link->end_asked, true, memory_order_relaxed))
        return;
    link->end_why = why; /* only the first requester writes; the deferred callback publishes it */
    net_link_hold(link);
    worker_errand(link->shard->worker, &link->end);
}

void net_disconnect(struct net_link *link)
{
    link_ask_end(link, NET_DISCONNECTED);
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

static void net_link_set_polled(struct net_link *link, int events)
{
    if (link->pauses)
        events &= ~UV_READABLE;
    if (link->polled == events)
        return;
    link->polled = events;
    uv_poll_start(link->poll, events, net_link_on_ready);
}

/* Enqueues an acknowledgement, so that the peer can free its sent data. Requires link->lock. */
static void net_link_put_taken(struct net_link *link)
{
    uint8_t packet[FRAME_TAKEN_BYTES];
    link->tells = false;
    link->told = link->reader.taken;
    frame_put_taken(packet, link->told);
    outbox_put_raw(&link->outbox, (mesh_bytes){packet, sizeof packet});
}

/* Replaces the written batch with the next. Returns false if nothing is pending. */
static bool net_link_next_batch(struct net_link *link)
{
    spin_lock(&link->lock);
    bool had = link->batch.count > 0;
    outbox_finish(&link->outbox, &link->batch);
    if (link->tells)
        net_link_put_taken(link);
    bool more = !link->awaits && outbox_fill(&link->outbox, &link->batch);
    link_note_packs(link);
    spin_unlock(&link->lock);
    if (had)
        link_tell_of_room(link);
    if (more && link->atoms != NULL)
        outbox_cache_atoms(&link->batch, link->atoms, link->shard->buffer);
    return more;
}

void link_flush(struct net_link *link)
{
    struct outbox_batch *batch = &link->batch;
    if (link->poll == NULL)
        return;
    for (size_t written = 0; written < FLUSH_BYTES;) {
        if (batch->at == batch->count && !net_link_next_batch(link)) {
            if (line_push(&link->line) != 0)
                break; /* the next read reports any error */
            if (link->leaving_ms != 0)
                link_end(link, link->end_why, REFUSAL_NONE);
            else
                net_link_set_polled(link, UV_READABLE);
            return;
        }
        ssize_t n = line_write(&link->line, batch->stretches + batch->at, batch->count - batch->at);
        if (n == -EAGAIN)
            break;
        if (n < 0) {
            net_link_break(link, NET_BROKEN);
            return;
        }
        outbox_wrote(batch, (size_t)n);
        written += (size_t)n;
        link->wrote = true;
        net_count(&link->net->bytes_out, (uint64_t)n);
    }
    net_link_set_polled(link, UV_READABLE | UV_WRITABLE);
}

static void net_link_flush_errand(struct worker *w, struct errand *e)
{
    struct net_link *link = container_of(e, struct net_link, flush);
    (void)w;
    spin_lock(&link->lock);
    link->flush_given = false;
    spin_unlock(&link->lock);
    if (!link->ended)
        link_flush(link);
    net_link_release(link);
}

static bool net_link_waits(struct net_link *link)
{
    spin_lock(&link->lock);
    bool any = link->batch.at < link->batch.count || !outbox_is_empty(&link->outbox);
    spin_unlock(&link->lock);
    return any || line_waits(&link->line);
}

/* Starts the final flush when the node stops with output pending, such as a large reply. No more messages are accepted,
 * and the link ends when all are written or after NET_LINGER_MS. */
static void net_link_leave(struct net_link *link)
{
    spin_lock(&link->lock);
    link_close_outbox(link);
    spin_unlock(&link->lock);
    link_tell_of_room(link);
    uv_update_time(&link->shard->worker->loop);
    link->leaving_ms = uv_now(&link->shard->worker->loop);
}

static void net_link_end_errand(struct worker *w, struct errand *e)
{
    struct net_link *link = container_of(e, struct net_link, end);
    (void)w;
    if (!link->ended && link->end_why != NET_REPLACED)
        link_flush(link);
    if (link->poll != NULL && link->end_why == NET_STOPPING && net_link_waits(link))
        net_link_leave(link);
    else
        link_end(link, link->end_why, REFUSAL_NONE);
    net_link_release(link);
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

static void net_link_refuse(struct net_link *link, enum refusal refusal)
{
    net_refused(link->net, mesh_str(link->peer), refusal);
    link_end(link, NET_REFUSED, refusal);
}

static bool net_link_is_expected(const struct net_link *link, mesh_bytes body)
{
    const mesh_buf *e = &link->expected;
    return e->len > 0 && body.len > e->len && memcmp(body.data, e->data, e->len) == 0;
}

/* Reports a message that exceeds a limit. The message is lost, but the link stays up. */
static void net_link_pass_over(struct net_link *link, mesh_bytes stump, size_t size, enum refusal why)
{
    struct net *net = link->net;
    struct control control;
    mesh_buf mended;
    net_count(&net->skipped, 1);
    log_limited(&net->runtime->log, &net->log_skipped, clock_now_ns(), MESH_LOG_WARN, "a message was skipped",
                log_bytes("peer", mesh_str(link->peer)), log_number("bytes", (int64_t)size),
                log_number("max_message", net->runtime->options.max_message),
                log_bytes("why", mesh_str(refusal_text(why))));
    if (net->ops->skipped == NULL)
        return;
    mesh_buf_init(&mended);
    stump.len = stump.len < FRAME_STUMP_BYTES ? stump.len : FRAME_STUMP_BYTES;
    if (stump_mend(stump, "toobig", &mended) == MESH_OK &&
        control_read(mesh_buf_bytes(&mended), mesh_str(link->peer), &net->terms, &control) == REFUSAL_NONE)
        net->ops->skipped(net->context, link, &control);
    mesh_buf_fini(&mended);
}

static OFF_PATH enum refusal net_link_tell_term(struct net_link *link, const struct frame *frame)
{
    struct net *net = link->net;
    struct control control;
    if (net_link_is_expected(link, frame->body)) {
        const size_t at = link->expected.len;
        const mesh_bytes message = {(const uint8_t *)frame->body.data + at, frame->body.len - at};
        return net->ops->expected(net->context, link, message, frame->block);
    }
    enum refusal why = control_read(frame->body, mesh_str(link->peer), &net->terms, &control);
    control.message.owner = frame->block;
    if (why == REFUSAL_NONE && control.kind == CONTROL_DEMONITOR)
        patience_heard(&link->patience, control.ref);
    if (why == REFUSAL_NONE)
        net->ops->message(net->context, link, &control, frame->block);
    return why;
}

static ON_PATH enum refusal net_link_tell(struct net_link *link, const struct frame *frame)
{
    struct net *net = link->net;
    if (link->flags & DIST_BRIEFS && link->expected.len > 0 && frame->body.len > 0 &&
        *(const uint8_t *)frame->body.data < DIST_BRIEF_END)
        return net->ops->expected(net->context, link, frame->body, frame->block);
    return net_link_tell_term(link, frame);
}

/* Handles an acknowledgement. The first on a new connection sets the offset from which output is resent. */
static enum refusal net_link_hear_taken(struct net_link *link, uint64_t taken)
{
    const bool first = link->awaits;
    bool possible = true;
    spin_lock(&link->lock);
    if (first)
        possible = outbox_rewind(&link->outbox, taken);
    else
        outbox_arrived(&link->outbox, taken);
    link_note_packs(link);
    spin_unlock(&link->lock);
    link_tell_of_room(link);
    link->awaits = false;
    if (first)
        link_ask_flush(link);
    return possible ? REFUSAL_NONE : REFUSAL_MALFORMED;
}

static bool net_link_is_to_tell(const struct net_link *link, bool large)
{
    const uint64_t news = link->reader.taken - link->told;
    const uint64_t enough = link->reader.unfinished_count > 0 ? TAKEN_LARGE * TAKEN_BYTES : TAKEN_BYTES;
    return link->lasts && !link->tells && (large || news >= enough);
}

static void net_link_feed(struct net_link *link, mesh_bytes in)
{
    struct frame frame;
    enum refusal why = REFUSAL_NONE;
    enum frame_event event = FRAME_TICK;
    uint64_t messages = 0;
    bool large = false;
    worker_clock(link->shard->worker); /* refresh once for all this input; deadlines start from it */
    while (why == REFUSAL_NONE && event != FRAME_END) {
        event = frame_read(&link->reader, &in, &frame, &why);
        if (event == FRAME_MORE)
            break;
        if (event == FRAME_TAKEN)
            why = net_link_hear_taken(link, frame.taken);
        if (event != FRAME_MESSAGE && event != FRAME_SKIPPED)
            continue; /* a tick, an ack, or an event that ends the loop */
        large |= event == FRAME_SKIPPED || frame.body.len > FRAME_PIECE_BYTES;
        if (event == FRAME_MESSAGE)
            why = net_link_tell(link, &frame);
        messages += why == REFUSAL_NONE;
        if (event == FRAME_SKIPPED || why == REFUSAL_TOO_BIG || why == REFUSAL_TERM_LIMITS) {
            net_link_pass_over(link, frame.body, event == FRAME_SKIPPED ? frame.size : frame.body.len, why);
            why = REFUSAL_NONE;
        }
    }
    link->patience.told += (uint32_t)messages;
    if (messages > 0) {
        worker_stir(link->shard->worker);
        net_count(&link->net->messages_in, messages);
    }
    if (why != REFUSAL_NONE) {
        net_link_refuse(link, why);
    } else if (event == FRAME_END) {
        link_end(link, NET_CLOSED, REFUSAL_NONE);
    } else if (net_link_is_to_tell(link, large)) {
        link->tells = true;
        link_ask_flush(link);
    }
}

void net_waited_long(struct net_link *link)
{
    atomic_fetch_add_explicit(&link->patience.waited, 1, memory_order_relaxed);
}

void net_answers(struct net_link *link, mesh_term alias)
{
    patience_answer(&link->patience, alias);
}

static void net_link_on_pause_over(uv_timer_t *timer)
{
    struct net_shard *shard = timer->data;
    for (struct net_link *link = shard->links; link != NULL; link = link->shard_next) {
        if (!link->pauses)
            continue;
        link->pauses = false;
        worker_read_on(shard->worker, &link->stream);
        net_link_set_polled(link, link->polled | UV_READABLE);
    }
}

/* Stops reading for a moment. Paused links share one timer, so this one may resume a little early. */
static void net_link_pause_reading(struct net_link *link)
{
    struct net_shard *shard = link->shard;
    link->pauses = true;
    worker_read_no_more(shard->worker, &link->stream);
    net_link_set_polled(link, link->polled);
    if (!uv_is_active((uv_handle_t *)&shard->pause))
        uv_timer_start(&shard->pause, net_link_on_pause_over, PATIENCE_MS, 0);
}

bool link_read_some(struct net_link *link)
{
    uint8_t *buffer = link->shard->buffer;
    bool any = false;
    for (int i = 0; i < READS_AT_ONCE && link->poll != NULL; i++) {
        ssize_t n = line_read(&link->line, buffer, NET_READ_BYTES);
        if (n == -EAGAIN)
            break;
        if (n <= 0) {
            net_link_break(link, n == 0 ? NET_CLOSED : NET_BROKEN);
            break;
        }
        any = true;
        link->heard_ms = uv_now(&link->shard->worker->loop);
        net_count(&link->net->bytes_in, (uint64_t)n);
        net_link_feed(link, (mesh_bytes){buffer, (size_t)n});
        if (!line_has_more(&link->line, n, NET_READ_BYTES))
            break;
    }
    return any;
}

static void net_link_read(struct net_link *link)
{
    link_read_some(link);
    if (link->poll != NULL && line_waits(&link->line)) /* TLS has generated or buffered output */
        net_link_set_polled(link, link->polled | UV_WRITABLE);
    if (link->poll != NULL && patience_look(&link->patience, uv_now(&link->shard->worker->loop)))
        net_link_pause_reading(link);
}

static void net_link_read_stream(struct stream *s)
{
    struct net_link *link = container_of(s, struct net_link, stream);
    net_link_read(link);
}

static void net_link_on_ready(uv_poll_t *poll, int status, int events)
{
    struct net_link *link = poll->data;
    if (status < 0) { /* libuv has stopped polling: read the remaining input, then the error */
        while (link_read_some(link))
            ;
        if (link->poll != NULL) /* the reads did not reach the error */
            net_link_break(link, NET_BROKEN);
        return;
    }
    if (events & UV_READABLE)
        net_link_read(link);
    if (events & UV_WRITABLE)
        link_flush(link);
}

/* ---- starting ---------------------------------------------------------------------------------------------------- */

/* Calls `up`, then starts reading, beginning with the input that followed the handshake. */
static void net_link_start(struct worker *w, struct errand *e)
{
    struct net_link *link = container_of(e, struct net_link, start);
    struct net *net = link->net;
    uv_update_time(&w->loop);
    link->heard_ms = link->ticked_ms = uv_now(&w->loop);
    net_shard_enter(link);
    net_count(&net->ups, 1);
    atomic_store_explicit(&link->up, true, memory_order_release);
    net->ops->up(net->context, link);
    if (link->short_of_memory || !net_link_connect(link)) {
        link_end(link, NET_BROKEN, REFUSAL_NONE);
        return;
    }
    link_flush(link);
    if (link->poll != NULL) /* otherwise the connection broke, and the peer resends this input */
        net_link_feed(link, mesh_buf_bytes(&link->early));
    mesh_buf_fini(&link->early);
    mesh_buf_init(&link->early);
}

/* ---- resuming ---------------------------------------------------------------------------------------------------- */

/* A new connection, passed from worker 0 to the link's worker. */
struct net_carrier {
    struct errand errand;
    struct net_link *link; /* a counted reference */
    struct line line;
    uint64_t conn;
    bool dialled;
    uint64_t taken;
    mesh_buf early;
};

static void net_link_go_on(struct net_link *link, const struct net_carrier *c)
{
    struct net *net = link->net;
    uv_loop_t *loop = &link->shard->worker->loop;
    uv_update_time(loop);
    const uint64_t now_ms = uv_now(loop), since_ms = line_is_there(&link->line) ? 0 : now_ms - link->broken_ms;
    net_link_let_go(link); /* the peer may have noticed the break first */
    link->line = c->line;
    link->connection = c->conn;
    link->awaits = c->dialled;
    link->heard_ms = now_ms;
    frame_reader_rewind(&link->reader);
    spin_lock(&link->lock);
    outbox_finish(&link->outbox, &link->batch);
    const bool possible = c->dialled || outbox_rewind(&link->outbox, c->taken);
    spin_unlock(&link->lock);
    if (!possible || !net_link_connect(link)) {
        link_end(link, NET_BROKEN, REFUSAL_NONE);
        return;
    }
    net_count(&net->agains, 1);
    log_write(&net->runtime->log, MESH_LOG_INFO, "a connection broke; its link goes on over another one",
              log_name("peer", mesh_str(link->peer)), log_number("ms", (int64_t)since_ms));
    link->told = link->reader.taken; /* acknowledged by the link request, or below */
    if (!c->dialled) {
        frame_put_taken(link->first, link->told);
        outbox_begin(&link->batch, (mesh_bytes){link->first, sizeof link->first});
    }
    link_flush(link);
    if (link->poll != NULL)
        net_link_feed(link, mesh_buf_bytes(&c->early));
}

static void net_link_carrier_errand(struct worker *w, struct errand *e)
{
    struct net_carrier *c = (struct net_carrier *)e;
    struct net_link *link = c->link;
    (void)w;
    if (link->ended)
        line_close(&c->line); /* the peer redials, and gets the end packet */
    else
        net_link_go_on(link, c);
    mesh_buf_fini(&c->early);
    free(c);
    net_link_release(link);
}

void link_go_on(struct net_link *link, struct line line, uint64_t conn, bool dialled, uint64_t taken, mesh_bytes early)
{
    struct net_carrier *c = must_calloc(1, sizeof *c);
    *c = (struct net_carrier){.errand.run = net_link_carrier_errand,
                              .link = net_link_hold(link),
                              .line = line,
                              .conn = conn,
                              .dialled = dialled,
                              .taken = taken};
    mesh_buf_init(&c->early);
    if (mesh_buf_append(&c->early, early.data, early.len) != MESH_OK)
        shutdown(line.fd, SHUT_RDWR); /* force another reconnection */
    link->carrier = conn;
    link->broken = false;
    worker_errand(link->shard->worker, &c->errand);
}
