/* Connection attempts, from dial or accept to the end of the handshake. Runs on worker 0, which owns the peer table.
 *
 * An attempt begins with the epmd query of a dial (net_dial_io.c) or with an accepted socket. It ends exactly once, in
 * attempt_end or by handing its connection to a link.
 *
 * The listener's link is up one message before the dialler's. If the connection is reset in between, the dialler keeps
 * the number of the link that it offered, and the next connection completes that link, whichever side dials. */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/random.h"
#include "distribution/flags.h"
#include "distribution/net_io.h"

enum { SHAKE_READ_BYTES = 2048 };

/* ---- lifecycle --------------------------------------------------------------------------------------------------- */

struct shake *shake_create(struct net *net, uint32_t challenge)
{
    struct shake *s = must_calloc(1, sizeof *s);
    s->net = net;
    s->conn = net->last_conn;
    s->challenge = challenge;
    s->deadline_ms = net_now_ms() + HANDSHAKE_TIMEOUT_MS;
    s->line = LINE_NONE;
    s->handles = 1;
    mesh_buf_init(&s->in);
    mesh_buf_init(&s->out);
    s->next = net->shakes;
    net->shakes = s;
    net->parts++;
    net_look_on(net);
    return s;
}

static void shake_release(struct shake *s)
{
    struct net *net = s->net;
    assert(s->handles > 0);
    if (--s->handles > 0)
        return;
    mesh_buf_fini(&s->in);
    mesh_buf_fini(&s->out);
    free(s);
    net_part_closed(net);
}

static void shake_on_poll_closed(uv_handle_t *handle)
{
    shake_release(handle->data);
}

void shake_part_closed(void *context)
{
    shake_release(context);
}

/* Removes the attempt from the list and the loop. Its descriptor stays open. */
static void shake_detach(struct shake *s)
{
    struct shake **at = &s->net->shakes;
    while (*at != s)
        at = &(*at)->next;
    *at = s->next;
    s->stage = SHAKE_OVER;
    if (s->query != NULL)
        epmd_query_cancel(s->query);
    if (s->connecting != NULL)
        connect_cancel(s->connecting);
    if (s->polls)
        uv_close((uv_handle_t *)&s->poll, shake_on_poll_closed);
}

/* Logs a refusal with the peer's name or, if that is unknown, its address. */
static void shake_refused(struct shake *s, enum refusal refusal)
{
    const char *name = s->name[0] != '\0' ? s->name : s->handshake.peer;
    union socket_address address;
    char text[SOCKET_TEXT_BYTES] = "";
    if (name[0] == '\0' && socket_peer(s->line.fd, &address))
        socket_text(&address, text);
    net_refused(s->net, mesh_str(name[0] != '\0' ? name : text), refusal);
}

/* Records in the dial request that the peer may have the link that this attempt offered. An attempt to resume a link
 * that found another creation has no dial request yet, and its old link is obsolete. */
static void shake_keep_offer(struct shake *s)
{
    struct net *net = s->net;
    if (!s->opened || !s->opening.begins || net_is_stopping(net))
        return;
    const struct net_peer *peer = peers_find(&net->peers, mesh_str(s->name));
    struct net_link *old = peer != NULL ? shake_find_link(net, peer->up) : NULL;
    if (old != NULL)
        link_ask_end(old, NET_REPLACED);
    dial_want(net, s->name);
    struct net_want *want = dial_find(net, s->name);
    if (want != NULL) {
        want->offered = true;
        want->number = s->opening.link;
    }
}

/* If `redials` is set, a dial request for the peer continues with another attempt. */
static void shake_close(struct shake *s, bool redials, enum net_why why, enum refusal refusal)
{
    struct net *net = s->net;
    shake_detach(s);
    line_close(&s->line);
    peers_closed(&net->peers, mesh_str(s->name), s->conn);
    if (s->name[0] != '\0')
        dial_reconsider(net, s->name, redials, why, refusal);
    if (s->goes_on != 0)
        again_over(net, s->goes_on);
    shake_release(s);
}

void shake_end(struct shake *s, enum net_why why, enum refusal refusal)
{
    if (s->stage == SHAKE_OVER)
        return;
    if (refusal == REFUSAL_SUPERSEDED)
        shake_keep_offer(s);
    else if (refusal != REFUSAL_NONE && refusal != REFUSAL_PEER_NOK)
        shake_refused(s, refusal);
    shake_close(s, !s->dialling || s->goes_on != 0, why, refusal);
}

void shake_fail(struct shake *s, int error, enum net_why why, enum refusal refusal)
{
    const bool reset = error == -ECONNRESET || error == -ECONNABORTED || error == -EPIPE;
    if (reset)
        shake_keep_offer(s);
    struct net_want *want = reset && s->dialling ? dial_find(s->net, s->name) : NULL;
    if (want != NULL && want->redials++ < NET_REDIALS_MAX)
        shake_close(s, true, why, REFUSAL_NONE);
    else
        shake_end(s, why, refusal);
}

/* ---- the handshake ----------------------------------------------------------------------------------------------- */

static void shake_on_ready(uv_poll_t *poll, int status, int events);

static bool shake_lasts(const struct shake *s)
{
    return (s->handshake.flags & DIST_LASTS) != 0;
}

/* The dialler appends its link request to the challenge reply, so the listener has it before it confirms the
 * connection. If the peer's creation has changed, the old link cannot be resumed, and a new one is requested. */
static int shake_put_opening(struct shake *s)
{
    uint8_t bytes[OPENING_BYTES];
    if (s->goes_on == 0 || s->handshake.peer_creation != s->creation) {
        const struct net_want *want = dial_find(s->net, s->name);
        const uint32_t number = want != NULL && want->offered ? want->number : s->challenge;
        s->goes_on = 0;
        s->deadline_ms = s->handshake.deadline_ms;
        s->opening = (struct opening){.begins = true, .link = number, .port = s->net->port};
    }
    s->opened = true;
    opening_put(bytes, &s->opening);
    return mesh_buf_append(&s->out, bytes, sizeof bytes);
}

/* Polls for input, and for writability if output is pending. With TLS only encrypted output counts, because the rest
 * waits for the peer until the TLS handshake is done. */
static int shake_poll(struct shake *s, bool writes)
{
    const bool room = s->line.tls != NULL ? line_waits(&s->line) : writes;
    return uv_poll_start(&s->poll, UV_READABLE | (room ? UV_WRITABLE : 0), shake_on_ready);
}

/* Writes the output of the handshake. Returns 0, or a negative errno. */
static int shake_write_out(struct shake *s)
{
    const mesh_bytes more = handshake_output(&s->handshake);
    if (mesh_buf_append(&s->out, more.data, more.len) != MESH_OK)
        return -ENOMEM;
    if (s->dialling && shake_lasts(s) && !s->opened && shake_put_opening(s) != MESH_OK)
        return -ENOMEM;
    while (s->out_at < s->out.len) {
        const mesh_bytes rest = {s->out.data + s->out_at, s->out.len - s->out_at};
        ssize_t n = line_write(&s->line, &rest, 1);
        if (n == -EAGAIN)
            return shake_poll(s, true);
        if (n < 0)
            return (int)n;
        s->out_at += (size_t)n;
    }
    mesh_buf_clear(&s->out);
    s->out_at = 0;
    return s->stage == SHAKE_AWAITS_OLD ? 0 : shake_poll(s, false);
}

struct net_link *shake_find_link(struct net *net, uint64_t conn)
{
    struct net_link *link = net->links; /* only this worker changes the list */
    while (link != NULL && link->conn != conn)
        link = link->next;
    return link != NULL && !atomic_load_explicit(&link->end_asked, memory_order_relaxed) ? link : NULL;
}

/* Records where to redial the peer. The accepting side can only guess, and must probe the address once. */
static void shake_find_home(const struct shake *s, struct net_link *link)
{
    link->number = s->opening.link;
    link->home = s->address;
    link->reached = link->home_is_certain = s->dialling;
    if (!s->dialling)
        socket_set_port(&link->home, s->opening.port);
}

static void shake_become_link(struct shake *s)
{
    struct net *net = s->net;
    const mesh_bytes late = {s->out.data + s->out_at, s->out.len - s->out_at};
    shake_detach(s);
    struct net_link *link = link_create(net, s->line, &s->handshake, s->conn, mesh_buf_bytes(&s->in), late);
    if (link->lasts)
        shake_find_home(s, link);
    pthread_mutex_lock(&net->lock);
    link->next = net->links;
    net->links = link;
    pthread_mutex_unlock(&net->lock);
    dial_up(net, s->name);
    link_start(link);
    if (link->lasts && !link->reached)
        again_dial(link);
    shake_release(s);
}

static void shake_finish(struct shake *s)
{
    enum handshake_event event = handshake_finish(&s->handshake);
    assert(event == HANDSHAKE_DONE);
    (void)event;
}

/* The peer resumes a link that is new to this node, and waits for an acknowledgement of 0 bytes. */
static void shake_accept_resume(struct shake *s)
{
    uint8_t taken[FRAME_TAKEN_BYTES];
    frame_put_taken(taken, 0);
    if (mesh_buf_append(&s->out, taken, sizeof taken) != MESH_OK)
        socket_abort(s->line.fd); /* the peer dials again */
}

static void shake_come_up(struct shake *s)
{
    struct net *net = s->net;
    peers_set_up(&net->peers, mesh_str(s->name), s->conn);
    shake_finish(s);
    if (shake_write_out(s) != 0) /* the link's first read reports the error */
        s->out_at = s->out.len;
    if (shake_lasts(s) && !s->opening.begins)
        shake_accept_resume(s);
    shake_become_link(s);
}

/* Hands the connection to an existing link. */
static void shake_go_on(struct shake *s, struct net_link *link)
{
    struct net *net = s->net;
    shake_detach(s);
    link->home_is_certain |= s->dialling;
    link_go_on(link, s->line, s->conn, s->dialling, s->opening.taken, mesh_buf_bytes(&s->in));
    peers_closed(&net->peers, mesh_str(s->name), s->conn);
    shake_release(s);
}

/* Starts a new link, after any older link has ended completely. */
static void shake_begin(struct shake *s, uint64_t old)
{
    struct net *net = s->net;
    if (old == 0) {
        shake_come_up(s);
        return;
    }
    s->stage = SHAKE_AWAITS_OLD;
    uv_poll_stop(&s->poll);
    struct net_link *link = shake_find_link(net, old);
    if (link != NULL)
        link_ask_end(link, NET_REPLACED);
}

/* Whether the peer resumes a link that this node offered, and that came up only at the peer. */
static bool shake_resumes_offer(struct shake *s)
{
    const struct net_want *want = dial_find(s->net, s->name);
    return want != NULL && want->offered && want->number == s->opening.link && s->opening.taken == 0;
}

/* Handles a dialling C node's link request. A link that is offered a second time is resumed from its first byte. */
static void shake_open(struct shake *s)
{
    struct net *net = s->net;
    mesh_bytes in = mesh_buf_bytes(&s->in);
    uint64_t old;
    const enum opening_state state = opening_read(&in, &s->opening);
    if (state == OPENING_MORE)
        return;
    if (state == OPENING_BAD || !peers_proven(&net->peers, mesh_str(s->name), s->conn, &old)) {
        shake_end(s, NET_HANDSHAKE, state == OPENING_BAD ? REFUSAL_MALFORMED : REFUSAL_SUPERSEDED);
        return;
    }
    if (in.len > 0)
        memmove(s->in.data, in.data, in.len);
    s->in.len = in.len;
    struct net_link *link = shake_find_link(net, old);
    const bool known = link != NULL && link->number == s->opening.link && link->creation == s->handshake.peer_creation;
    if (!known && (s->opening.begins || shake_resumes_offer(s))) {
        shake_begin(s, old);
        return;
    }
    shake_finish(s);
    if (shake_write_out(s) != 0 || s->out.len > 0) { /* a few bytes always fit into a new socket */
        shake_end(s, NET_HANDSHAKE, REFUSAL_NONE);
        return;
    }
    if (known) {
        shake_go_on(s, link);
        return;
    }
    const mesh_bytes over = {FRAME_END_BYTES, sizeof FRAME_END_BYTES - 1};
    (void)line_write(&s->line, &over, 1);
    shake_end(s, NET_HANDSHAKE, REFUSAL_NONE);
}

static void shake_proven(struct shake *s)
{
    struct net *net = s->net;
    uint64_t old;
    if (!peers_proven(&net->peers, mesh_str(s->name), s->conn, &old)) {
        shake_end(s, NET_HANDSHAKE, REFUSAL_SUPERSEDED);
        return;
    }
    if (!s->dialling && shake_lasts(s)) {
        s->stage = SHAKE_OPENS;
        shake_open(s);
        return;
    }
    struct net_link *link = s->goes_on != 0 ? shake_find_link(net, s->goes_on) : NULL;
    if (s->goes_on == 0 || !shake_lasts(s)) {
        s->goes_on = 0;
        shake_begin(s, old);
    } else if (link != NULL) {
        shake_finish(s);
        shake_go_on(s, link);
    } else {
        shake_end(s, NET_HANDSHAKE, REFUSAL_SUPERSEDED);
    }
}

/* Chooses the status for a peer that has sent its name, and ends any attempt that loses to this one. */
static enum handshake_event shake_named(struct shake *s)
{
    struct net *net = s->net;
    uint64_t abort;
    if (s->line.tls != NULL && !tls_is_for(s->line.tls, names_host(mesh_str(s->handshake.peer)))) {
        const enum handshake_event event = handshake_answer(&s->handshake, HANDSHAKE_NOT_ALLOWED);
        s->handshake.why = REFUSAL_CERTIFICATE_HOST;
        return event;
    }
    memcpy(s->name, s->handshake.peer, sizeof s->name);
    enum handshake_status status = peers_accept(&net->peers, mesh_str(s->name), s->conn, s->challenge, &abort);
    for (struct shake *other = abort != 0 ? net->shakes : NULL; other != NULL; other = other->next)
        if (other->conn == abort) {
            shake_end(other, NET_HANDSHAKE, REFUSAL_SUPERSEDED);
            break;
        }
    return handshake_answer(&s->handshake, status);
}

/* Continues under the actual name when a different node answered the dial, and logs that. Returns false if that node
 * already has a connection or an attempt. */
static bool shake_meet(struct shake *s)
{
    struct net *net = s->net;
    char dialled[sizeof s->name];
    memcpy(dialled, s->name, sizeof dialled);
    log_write(&net->runtime->log, MESH_LOG_WARN, "a node has another name than was dialled",
              log_name("peer", mesh_str(dialled)), log_name("name", mesh_str(s->handshake.peer)));
    if (peers_dial(&net->peers, mesh_str(s->handshake.peer), s->conn, s->challenge) != PEERS_GO)
        return false;
    memcpy(s->name, s->handshake.peer, sizeof s->name);
    peers_closed(&net->peers, mesh_str(dialled), s->conn);
    dial_reconsider(net, dialled, false, NET_HANDSHAKE, REFUSAL_OTHER_NAME);
    return true;
}

/* Processes the buffered input. */
static void shake_talk(struct shake *s)
{
    struct net *net = s->net;
    mesh_bytes in = mesh_buf_bytes(&s->in);
    enum handshake_event event;
    if (s->stage == SHAKE_OPENS) {
        shake_open(s);
        return;
    }
    do {
        event = handshake_feed(&s->handshake, &in, net_now_ms());
        if (event == HANDSHAKE_NAMED)
            event = shake_named(s);
        else if (event == HANDSHAKE_ASKED)
            event = handshake_insist(&s->handshake, peers_wants(&net->peers, mesh_str(s->name), s->conn));
    } while (event == HANDSHAKE_MORE && in.len > 0);
    if (in.len > 0)
        memmove(s->in.data, in.data, in.len);
    s->in.len = in.len;
    if (s->handshake.any_name && strcmp(s->name, s->handshake.peer) != 0 && !shake_meet(s)) {
        shake_end(s, NET_HANDSHAKE, REFUSAL_OTHER_NAME);
        return;
    }
    const int error = shake_write_out(s);
    if (event == HANDSHAKE_FAILED && s->handshake.why == REFUSAL_OTHER_NAME)
        again_meet_stranger(s);
    if (event == HANDSHAKE_FAILED)
        shake_end(s, NET_HANDSHAKE, s->handshake.why);
    else if (error != 0)
        shake_fail(s, error, NET_HANDSHAKE, REFUSAL_NONE);
    else if (event == HANDSHAKE_PROVEN)
        shake_proven(s);
}

/* Called after a read without payload. The TLS handshake may have advanced, so pending output is tried again. */
static void shake_wait(struct shake *s)
{
    const int error = s->out.len > 0 || line_waits(&s->line) ? shake_write_out(s) : 0;
    if (error != 0)
        shake_fail(s, error, NET_HANDSHAKE, REFUSAL_NONE);
}

static void shake_on_ready(uv_poll_t *poll, int status, int events)
{
    struct shake *s = poll->data;
    uint8_t *buffer = s->net->shards[0].buffer;
    (void)status; /* the read reports any error */
    const int error = events & UV_WRITABLE ? shake_write_out(s) : 0;
    if (error != 0) {
        shake_fail(s, error, NET_HANDSHAKE, line_refusal(&s->line));
        return;
    }
    ssize_t n = line_read(&s->line, buffer, s->line.tls != NULL ? NET_READ_BYTES : SHAKE_READ_BYTES);
    if (n == -EAGAIN) {
        shake_wait(s);
        return;
    }
    if (n <= 0) {
        shake_fail(s, (int)n, NET_HANDSHAKE, line_refusal(&s->line));
        return;
    }
    if (mesh_buf_append(&s->in, buffer, (size_t)n) != MESH_OK) {
        shake_end(s, NET_HANDSHAKE, REFUSAL_MEMORY);
        return;
    }
    net_count(&s->net->bytes_in, (uint64_t)n);
    if (s->goes_on != 0)
        s->deadline_ms = net_now_ms() + NET_RESUME_STEP_MS;
    shake_talk(s);
}

/* Takes ownership of fd and adds it to the loop. host is the dialled host, or has NULL data when accepting. */
static bool shake_watch(struct shake *s, int fd, mesh_bytes host)
{
    struct net *net = s->net;
    s->line.fd = fd;
    socket_tune(fd, net->options.ticktime_ms);
    if (net->credentials != NULL) {
        net_look_at_credentials(net);
        s->line.tls = tls_create(net->credentials, host);
    }
    if ((net->credentials != NULL && s->line.tls == NULL) || uv_poll_init(net->look.loop, &s->poll, fd) != 0)
        return false;
    s->poll.data = s;
    s->polls = true;
    s->handles++;
    s->stage = SHAKE_TALKS;
    return uv_poll_start(&s->poll, UV_READABLE, shake_on_ready) == 0;
}

void shake_accept(struct net *net, int fd)
{
    uint32_t challenge;
    net_count(&net->accepted, 1);
    if (!peers_admit(&net->peers)) {
        net_count(&net->turned_away, 1);
        log_limited(&net->runtime->log, &net->log_accept, clock_now_ns(), MESH_LOG_WARN,
                    "a connection was turned away: too many handshakes are under way",
                    log_number("under_way", net->peers.half_open));
        socket_close(fd);
        return;
    }
    if (random_bytes(&challenge, sizeof challenge) != MESH_OK) {
        peers_closed(&net->peers, (mesh_bytes){NULL, 0}, 0);
        socket_close(fd);
        return;
    }
    net->last_conn++;
    struct shake *s = shake_create(net, challenge);
    handshake_accept(&s->handshake, &net->config, challenge, net_now_ms());
    /* The address is read now: a socket that has been reset has none. */
    if (!shake_watch(s, fd, (mesh_bytes){NULL, 0}) || !socket_peer(fd, &s->address))
        shake_end(s, NET_HANDSHAKE, REFUSAL_NONE);
}

void shake_dialled(struct shake *s, int fd)
{
    struct net *net = s->net;
    s->deadline_ms = net_now_ms() + (s->goes_on != 0 ? NET_RESUME_STEP_MS : HANDSHAKE_TIMEOUT_MS);
    const bool watched = shake_watch(s, fd, names_host(mesh_str(s->name)));
    enum handshake_event event =
        handshake_dial(&s->handshake, &net->config, mesh_str(s->name), s->challenge, net_now_ms());
    s->handshake.any_name = net->options.unregistered && s->goes_on == 0; /* a client; epmd does not store hosts */
    if (event == HANDSHAKE_FAILED) {
        shake_end(s, NET_HANDSHAKE, s->handshake.why);
        return;
    }
    const int error = watched ? shake_write_out(s) : -ENOMEM;
    if (error != 0)
        shake_fail(s, error, NET_UNREACHED, REFUSAL_NONE);
}

/* ---- external events --------------------------------------------------------------------------------------------- */

static struct shake *shake_find_resuming(struct net *net, uint64_t conn)
{
    struct shake *s = net->shakes;
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): an attempt that has ended is not in the list */
    while (s != NULL && s->goes_on != conn)
        s = s->next;
    return s;
}

void shake_link_over(struct net *net, const char *name, uint64_t conn)
{
    peers_closed(&net->peers, mesh_str(name), conn);
    struct shake *s;
    while ((s = shake_find_resuming(net, conn)) != NULL) /* there may be two (net_resume_io.c) */
        shake_end(s, NET_HANDSHAKE, REFUSAL_NONE);
    s = net->shakes;
    while (s != NULL && (s->stage != SHAKE_AWAITS_OLD || strcmp(s->name, name) != 0))
        s = s->next;
    if (s != NULL)
        shake_come_up(s);
    else
        dial_reconsider(net, name, true, NET_BROKEN, REFUSAL_NONE);
}

/* Returns the first expired attempt. Ending one can end others, so each search starts from the head. */
static struct shake *shake_find_late(struct net *net, uint64_t now_ms)
{
    struct shake *s = net->shakes;
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): an attempt that has ended is not in the list */
    while (s != NULL && s->deadline_ms > now_ms)
        s = s->next;
    return s;
}

void shake_look(struct net *net, uint64_t now_ms)
{
    for (struct shake *s; (s = shake_find_late(net, now_ms)) != NULL;)
        shake_end(s, NET_TIMEOUT, s->dialling ? REFUSAL_NONE : REFUSAL_TIMEOUT);
}

void shake_stop(struct net *net)
{
    while (net->shakes != NULL)
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): an attempt that has ended is not in the list */
        shake_end(net->shakes, NET_STOPPING, REFUSAL_NONE);
}
