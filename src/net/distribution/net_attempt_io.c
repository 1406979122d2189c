/* Connection attempts, from dial or accept to the end of the handshake. Runs on worker 0, which owns the peer table.
 *
 * An attempt begins with the epmd query of a dial (net_dial_io.c) or with an accepted socket. It ends exactly once, in
 * attempt_end or by handing its connection to a link.
 *
 * The accepting node has its link one message before the dialling node does. If the connection is reset in between, the
 * dialler remembers the link number that it proposed. The next connection, from either side, completes that link. */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/log/limits.h"
#include "base/util/random.h"
#include "net/distribution/codec/flags.h"
#include "net/distribution/net_io.h"

enum { ATTEMPT_READ_BYTES = 2048 };

/* ---- lifecycle --------------------------------------------------------------------------------------------------- */

struct attempt *attempt_create(struct net *net, uint32_t challenge)
{
    struct attempt *s = must_calloc(1, sizeof *s);
    s->net = net;
    s->conn = net->last_conn;
    s->challenge = challenge;
    s->config = net->config;
    s->deadline_ms = clock_now_ms() + HANDSHAKE_TIMEOUT_MS;
    s->channel = CHANNEL_NONE;
    s->handles = 1;
    mesh_buf_init(&s->in);
    mesh_buf_init(&s->out);
    s->next = net->attempts;
    net->attempts = s;
    net->open_count++;
    net_start_deadline_timer(net);
    return s;
}

void attempt_release(void *context)
{
    struct attempt *s = context;
    struct net *net = s->net;
    assert(s->handles > 0);
    if (--s->handles > 0)
        return;
    assert(s->stage == ATTEMPT_ENDED);
    mesh_buf_fini(&s->in);
    mesh_buf_fini(&s->out);
    free(s);
    net_note_closed(net);
}

static void attempt_on_poll_closed(uv_handle_t *handle)
{
    attempt_release(handle->data);
}

/* Removes the attempt from the list and the loop. Its descriptor stays open. */
static void attempt_detach(struct attempt *s)
{
    struct attempt **at = &s->net->attempts;
    while (*at != s)
        at = &(*at)->next;
    *at = s->next;
    list_remove(&s->in_turns);
    s->stage = ATTEMPT_ENDED;
    if (s->lookup != NULL)
        lookup_cancel(s->lookup);
    if (s->query != NULL)
        epmd_query_cancel(s->query);
    if (s->listing != NULL)
        port_leave_listing(s);
    if (s->connector != NULL)
        connect_cancel(s->connector);
    if (s->polls) {
        socket_keep_alive(s->channel.fd, false); /* a link sends its own keep-alives instead */
        uv_close((uv_handle_t *)&s->poll, attempt_on_poll_closed);
    }
}

/* Logs a refusal with the peer's name or, if that is unknown, its address. Peers dial every second, so repeats within a
 * minute are only counted. A name in use is also only counted, because twin_judge or the failed dial logs it. */
static void attempt_log_refusal(struct attempt *s, enum refusal refusal)
{
    const char *name = s->name[0] != '\0' ? s->name : s->handshake.peer;
    char text[SOCKET_TEXT_BYTES] = "";
    if (name[0] == '\0')
        socket_text(&s->address, text);
    const mesh_bytes peer = mesh_str(name[0] != '\0' ? name : text);
    const uint32_t key = net_hash(peer) + (uint32_t)refusal;
    struct net_logged_refusal *last = &s->net->logged_refusals[key % NET_REFUSALS_LOGGED];
    const uint64_t now_ms = clock_now_ms();
    if (refusal == REFUSAL_NAME_IN_USE || refusal == REFUSAL_OWN_NAME_IN_USE ||
        (last->key == key && now_ms < last->until_ms)) {
        net_count(&s->net->refusals[refusal], 1);
        return;
    }
    *last = (struct net_logged_refusal){key, now_ms + NET_REFUSAL_LOG_MS};
    net_refused(s->net, peer, refusal);
}

/* Saves the link number that this attempt has proposed in the dial request, since the peer may already use it. If the
 * attempt began as a resume and found the peer restarted, this also ends the old link and creates the dial request. */
static void attempt_save_offer(struct attempt *s)
{
    struct net *net = s->net;
    if (!s->request_sent || !s->link_request.is_new || net_is_stopping(net))
        return;
    const struct net_peer *peer = peers_find(&net->peers, mesh_str(s->name));
    struct net_link *old = peer != NULL ? attempt_find_link(net, peer->up) : NULL;
    if (old != NULL)
        link_schedule_end(old, NET_REPLACED);
    dial_add(net, s->name, (struct net_dial_options){.creation = s->handshake.peer_creation});
    struct dial_request *request = dial_find(net, s->name);
    if (request != NULL) {
        request->offered = true;
        request->number = s->link_request.link;
    }
}

/* Closes and releases the attempt. If `redials` is set, a dial request for the peer makes another attempt. */
static void attempt_close(struct attempt *s, bool redials, struct net_reason reason)
{
    struct net *net = s->net;
    attempt_detach(s);
    channel_close(&s->channel);
    peers_closed(&net->peers, mesh_str(s->name), s->conn);
    if (s->name[0] != '\0')
        dial_continue(net, s->name, redials, reason);
    if (s->resumes != 0)
        resume_on_attempt_ended(net, s->resumes);
    if (s->checks != 0)
        resume_on_check_ended(s);
    attempt_release(s);
}

/* Whether the refused peer has the kind of TLS that this node demands, and so will dial again. It only tried without
 * TLS first. */
static bool attempt_is_upgraded(const struct attempt *s, enum refusal refusal)
{
    return !s->dialling && refusal == REFUSAL_NO_TLS &&
           s->handshake.peer_flags & s->config.tls_flags & (DIST_HAS_TLS | DIST_HAS_KEY);
}

/* Whether the peer has closed the connection during the TLS handshake, and nothing suggests wrong settings. A dialler
 * with the right key does so whenever this node's own dial has won. */
static bool attempt_is_abandoned(const struct attempt *s, enum refusal refusal)
{
    return refusal == REFUSAL_TLS_ENDED && (s->dialling || s->channel.tls->key.offer == COOKIE_KEY_RIGHT);
}

/* Whether the refusal points to a fault, and not to the normal course of a dial or of two simultaneous ones. */
static bool attempt_is_fault(const struct attempt *s, enum refusal refusal)
{
    return refusal != REFUSAL_NONE && refusal != REFUSAL_SUPERSEDED && refusal != REFUSAL_PEER_NOK &&
           refusal != REFUSAL_KEY_REQUIRED && !attempt_is_abandoned(s, refusal) && !attempt_is_upgraded(s, refusal);
}

/* Whether the peer now has other settings than those with which this attempt's link was made. */
static bool attempt_finds_other_settings(enum refusal refusal)
{
    return refusal == REFUSAL_NO_TLS || refusal == REFUSAL_NO_OWN_TLS || refusal == REFUSAL_KEY_REQUIRED ||
           refusal == REFUSAL_DIGEST;
}

/* Ends a broken link and dials for a new one. Called when an attempt to resume the link finds that the peer has
 * restarted, perhaps with other settings. */
static void attempt_give_up_link(struct attempt *s)
{
    struct net_link *link = attempt_find_link(s->net, s->resumed_first);
    if (link == NULL || !link_is_broken(link) || !link->address_confirmed)
        return;
    link_schedule_end(link, link->break_reason);
    dial_add(s->net, s->name, (struct net_dial_options){0});
}

/* Whether a redial with the cookie key has met a restarted peer, while this node has a certificate. The peer may now
 * have one too, and only a new dial finds that out. */
static bool attempt_may_miss_certificate(const struct attempt *s)
{
    return s->resumes != 0 && s->handshake.peer_creation != s->creation && s->net->credentials != NULL &&
           protection_of(s) == PROTECTION_KEY;
}

/* Whether this node is connected to itself: the other end has its name and its creation (incarnation number). */
static bool attempt_meets_self(const struct attempt *s)
{
    return strcmp(s->handshake.peer, s->net->options.name) == 0 && s->handshake.peer_creation == s->config.creation;
}

static struct net_reason attempt_explain(const struct attempt *s, enum net_end_reason why, enum refusal refusal)
{
    const bool other_name = refusal == REFUSAL_OTHER_NAME && strcmp(s->name, s->handshake.peer) != 0;
    return (struct net_reason){.why = why,
                               .refusal = refusal,
                               .error = s->error,
                               .other_host =
                                   other_name && strncmp(s->name, s->handshake.peer, strcspn(s->name, "@") + 1) == 0,
                               .is_joining = (s->handshake.peer_flags & DIST_IS_JOINING) != 0,
                               .is_self = other_name && attempt_meets_self(s)};
}

void attempt_end(struct attempt *s, enum net_end_reason why, enum refusal refusal)
{
    struct net_reason reason = attempt_explain(s, why, refusal);
    if (s->stage == ATTEMPT_ENDED)
        return;
    if (s->checks != 0) { /* the attempt has only checked an address, so its failure is not logged as a refusal */
        attempt_close(s, true, reason);
        return;
    }
    const bool resuming = s->resumes != 0 || s->resumed_first != 0;
    bool falls_back = false;
    if (refusal == REFUSAL_SUPERSEDED) {
        attempt_save_offer(s);
    } else if (s->dialling && s->stage == ATTEMPT_HANDSHAKE && why != NET_STOPPING && why != NET_CREATION) {
        if (!resuming)
            falls_back = dial_fall_back(s, &reason);
        else if (s->resumes == 0 || attempt_finds_other_settings(refusal))
            attempt_give_up_link(s);
    }
    const bool is_fault = attempt_is_fault(s, reason.refusal);
    if (is_fault && !falls_back)
        attempt_log_refusal(s, reason.refusal);
    reason.needs_plain =
        is_fault && reason.refusal == REFUSAL_NO_TLS && s->net->credentials == NULL && !s->net->options.allow_plain;
    if (reason.needs_plain)
        protection_note_plain_peer(s);
    attempt_close(s, !s->dialling || resuming || falls_back, reason);
}

void attempt_fail(struct attempt *s, int error, enum net_end_reason why, enum refusal refusal)
{
    const bool reset = error == -ECONNRESET || error == -ECONNABORTED || error == -EPIPE;
    if (reset)
        attempt_save_offer(s);
    s->error = error;
    struct dial_request *request = reset && s->dialling && s->checks == 0 ? dial_find(s->net, s->name) : NULL;
    if (request != NULL && request->redials++ < NET_REDIALS_MAX)
        attempt_close(s, true, (struct net_reason){.why = why});
    else
        attempt_end(s, why, refusal);
}

/* ---- the handshake ----------------------------------------------------------------------------------------------- */

static void attempt_on_ready(uv_poll_t *poll, int status, int events);

static bool attempt_is_resumable(const struct attempt *s)
{
    return (s->handshake.flags & DIST_RESUME) != 0;
}

/* Appends the dialler's link request to its challenge reply, so that the listener has it before it confirms the
 * connection. If the peer has restarted, the old link cannot be resumed, and this requests a new one. */
static int attempt_put_link_request(struct attempt *s)
{
    uint8_t bytes[LINK_REQUEST_BYTES];
    if (s->resumes == 0 || s->handshake.peer_creation != s->creation) {
        const struct dial_request *request = dial_find(s->net, s->name);
        const uint32_t number = request != NULL && request->offered ? request->number : s->challenge;
        s->resumes = 0;
        s->deadline_ms = s->handshake.deadline_ms;
        s->link_request = (struct link_request){.is_new = true, .link = number, .port = s->net->port};
    }
    s->request_sent = true;
    link_request_put(bytes, &s->link_request);
    return mesh_buf_append(&s->out, bytes, sizeof bytes);
}

/* Polls for input, and for writability if output is pending. With TLS only encrypted output counts, because plaintext
 * cannot be written until the TLS handshake is done. */
static int attempt_poll(struct attempt *s, bool writes)
{
    const bool room = s->channel.tls != NULL ? channel_has_output(&s->channel) : writes;
    return uv_poll_start(&s->poll, UV_READABLE | (room ? UV_WRITABLE : 0), attempt_on_ready);
}

/* Writes the output of the handshake. Returns 0, or a negative errno. */
static int attempt_write_out(struct attempt *s)
{
    const mesh_bytes more = handshake_output(&s->handshake);
    if (mesh_buf_append(&s->out, more.data, more.len) != MESH_OK)
        return -ENOMEM;
    if (s->dialling && attempt_is_resumable(s) && !s->request_sent && attempt_put_link_request(s) != MESH_OK)
        return -ENOMEM;
    while (s->out_at < s->out.len) {
        const mesh_bytes rest = {s->out.data + s->out_at, s->out.len - s->out_at};
        ssize_t n = channel_write(&s->channel, &rest, 1);
        if (n == -EAGAIN)
            return attempt_poll(s, true);
        if (n < 0)
            return (int)n;
        s->out_at += (size_t)n;
    }
    mesh_buf_clear(&s->out);
    s->out_at = 0;
    return s->stage == ATTEMPT_AWAITS_OLD ? 0 : attempt_poll(s, false);
}

struct net_link *attempt_find_link(struct net *net, uint64_t conn)
{
    struct net_link *link = net->links; /* only this worker changes the list */
    while (link != NULL && link->conn != conn)
        link = link->next;
    return link != NULL && !atomic_load_explicit(&link->end_requested, memory_order_relaxed) ? link : NULL;
}

static void attempt_become_link(struct attempt *s)
{
    struct net *net = s->net;
    const mesh_bytes unsent = {s->out.data + s->out_at, s->out.len - s->out_at};
    assert(s->handshake.state == HANDSHAKE_ENDED);
    attempt_detach(s);
    struct net_link *link = link_create(net, s->channel, &s->handshake, s->conn, mesh_buf_bytes(&s->in), unsent);
    link->origin = protection_origin_of(s);
    if (link->resumable) {
        link->number = s->link_request.link;
        link->peer_address = s->address; /* where to redial; only a guess if the peer has dialled (net_resume_io.c) */
        link->reached = link->address_confirmed = s->dialling;
        if (!s->dialling)
            socket_set_port(&link->peer_address, s->link_request.port);
    }
    pthread_mutex_lock(&net->lock);
    link->next = net->links;
    net->links = link;
    pthread_mutex_unlock(&net->lock);
    dial_complete(net, s->name);
    worker_defer_to_poll(link->part->worker, &link->start);
    if (link->resumable && !link->reached)
        resume_locate_peer(link);
    attempt_release(s);
}

/* Queues an acknowledgement of 0 bytes. A peer that asks to resume a link waits for one, even if this node has only
 * just created the link. */
static void attempt_accept_resume(struct attempt *s)
{
    uint8_t ack[FRAME_ACK_BYTES];
    frame_put_ack(ack, 0, 0);
    if (mesh_buf_append(&s->out, ack, sizeof ack) != MESH_OK)
        socket_abort(s->channel.fd); /* the reset makes the peer dial again */
}

static void attempt_establish(struct attempt *s)
{
    struct net *net = s->net;
    if (net->closing) {
        attempt_end(s, NET_STOPPING, REFUSAL_NONE);
        return;
    }
    peers_set_up(&net->peers, mesh_str(s->name), s->conn);
    (void)handshake_finish(&s->handshake);
    if (attempt_write_out(s) != 0) /* the error is ignored here, because the link's first read reports it */
        s->out_at = s->out.len;
    if (attempt_is_resumable(s) && !s->link_request.is_new)
        attempt_accept_resume(s);
    attempt_become_link(s);
}

/* Hands the connection to an existing link. */
static void attempt_resume_link(struct attempt *s, struct net_link *link)
{
    struct net *net = s->net;
    assert(s->handshake.state == HANDSHAKE_ENDED);
    attempt_detach(s);
    link->address_confirmed |= s->dialling;
    link->reached |= s->dialling;
    link_resume(link, s->channel, s->conn, s->dialling, s->link_request.received, mesh_buf_bytes(&s->in));
    peers_closed(&net->peers, mesh_str(s->name), s->conn);
    attempt_release(s);
}

/* Starts a new link, after any older link has ended completely. */
static void attempt_start_link(struct attempt *s, uint64_t old)
{
    struct net *net = s->net;
    if (old == 0) {
        attempt_establish(s);
        return;
    }
    s->stage = ATTEMPT_AWAITS_OLD;
    uv_poll_stop(&s->poll);
    struct net_link *link = attempt_find_link(net, old);
    if (link != NULL)
        link_schedule_end(link, NET_REPLACED);
}

/* Whether the peer asks to resume a link that it has, but this node lacks. This node proposed that link on a connection
 * that then failed. */
static bool attempt_resumes_offer(struct attempt *s)
{
    const struct dial_request *request = dial_find(s->net, s->name);
    return request != NULL && request->offered && request->number == s->link_request.link &&
           s->link_request.received == 0;
}

/* Handles a dialling C node's request to start or resume a link. If it asks to start a link that already exists, that
 * link is resumed from its first byte. */
static void attempt_on_link_request(struct attempt *s)
{
    struct net *net = s->net;
    mesh_bytes in = mesh_buf_bytes(&s->in);
    uint64_t old;
    const enum link_request_state state = link_request_read(&in, &s->link_request);
    if (state == LINK_REQUEST_MORE)
        return;
    if (state == LINK_REQUEST_BAD || !peers_authenticated(&net->peers, mesh_str(s->name), s->conn, &old)) {
        attempt_end(s, NET_HANDSHAKE, state == LINK_REQUEST_BAD ? REFUSAL_MALFORMED : REFUSAL_SUPERSEDED);
        return;
    }
    if (in.len > 0)
        memmove(s->in.data, in.data, in.len);
    s->in.len = in.len;
    struct net_link *link = attempt_find_link(net, old);
    const bool known = link != NULL && link->number == s->link_request.link &&
                       link->creation == s->handshake.peer_creation && protection_suits_link(s, link);
    if (!known && (s->link_request.is_new || attempt_resumes_offer(s))) {
        attempt_start_link(s, old);
        return;
    }
    (void)handshake_finish(&s->handshake);
    if (attempt_write_out(s) != 0 || s->out.len > 0) { /* a few bytes always fit into a new socket */
        attempt_end(s, NET_HANDSHAKE, REFUSAL_NONE);
        return;
    }
    if (known) {
        attempt_resume_link(s, link);
        return;
    }
    const mesh_bytes end_packet = frame_end_packet(net->closing || link_was_parted(net, s->link_request.link));
    (void)channel_write(&s->channel, &end_packet, 1);
    attempt_end(s, NET_HANDSHAKE, REFUSAL_NONE);
}

static void attempt_on_authenticated(struct attempt *s)
{
    struct net *net = s->net;
    uint64_t old;
    if (!peers_authenticated(&net->peers, mesh_str(s->name), s->conn, &old)) {
        attempt_end(s, NET_HANDSHAKE, REFUSAL_SUPERSEDED);
        return;
    }
    if (!s->dialling && attempt_is_resumable(s)) {
        s->stage = ATTEMPT_AWAITS_REQUEST;
        attempt_on_link_request(s);
        return;
    }
    struct net_link *link = s->resumes != 0 ? attempt_find_link(net, s->resumes) : NULL;
    if (s->resumes == 0 || !attempt_is_resumable(s)) {
        s->resumes = 0;
        attempt_start_link(s, old);
    } else if (link != NULL) {
        (void)handshake_finish(&s->handshake);
        attempt_resume_link(s, link);
    } else {
        attempt_end(s, NET_HANDSHAKE, REFUSAL_SUPERSEDED);
    }
}

static struct attempt *attempt_find(const struct net *net, uint64_t conn)
{
    struct attempt *s = conn != 0 ? net->attempts : NULL;
    while (s != NULL && s->conn != conn)
        s = s->next;
    return s;
}

static bool attempt_is_connecting(const struct net *net, const char *name)
{
    const struct net_peer *peer = peers_find(&net->peers, mesh_str(name));
    const struct attempt *out = peer != NULL ? attempt_find(net, peer->out.conn) : NULL;
    return out != NULL &&
           (out->stage == ATTEMPT_LOOKUP || out->stage == ATTEMPT_CONNECTING || out->stage == ATTEMPT_AWAITS_TURN);
}

/* Chooses the handshake status for a peer that has sent its name, and ends any attempt that loses to this one. Returns
 * HANDSHAKE_NAMED if the answer must wait, because another link still has that name. */
static enum handshake_event attempt_on_name(struct attempt *s)
{
    struct net *net = s->net;
    uint64_t abort;
    if (protection_of(s) == PROTECTION_CERTIFICATE &&
        !tls_matches_host(s->channel.tls, names_host(mesh_str(s->handshake.peer)))) {
        const enum handshake_event event = handshake_answer(&s->handshake, HANDSHAKE_NOT_ALLOWED);
        s->handshake.why = REFUSAL_CERTIFICATE_HOST;
        return event;
    }
    if (attempt_meets_self(s)) /* this node has dialled itself; s->name stays empty, so no link results */
        return handshake_answer(&s->handshake, HANDSHAKE_OK);
    const enum peers_verdict verdict = twin_judge(s);
    if (verdict != PEERS_REPLACE)
        return verdict == PEERS_WAIT ? HANDSHAKE_NAMED : handshake_answer(&s->handshake, HANDSHAKE_NAME_IN_USE);
    memcpy(s->name, s->handshake.peer, sizeof s->name);
    const enum handshake_status status = peers_accept(&net->peers, mesh_str(s->name), s->conn, s->challenge,
                                                      attempt_is_connecting(net, s->name), &abort);
    struct attempt *loser = attempt_find(net, abort);
    if (loser != NULL)
        attempt_end(loser, NET_HANDSHAKE, REFUSAL_SUPERSEDED);
    return handshake_answer(&s->handshake, status);
}

/* Continues under the actual name when a different node answered the dial, and logs that. Returns false if that node
 * already has a connection or an attempt. */
static bool attempt_adopt_name(struct attempt *s)
{
    struct net *net = s->net;
    char dialled[sizeof s->name];
    memcpy(dialled, s->name, sizeof dialled);
    log_write(&net->runtime->log, MESH_LOG_WARN, "node name differs from the name dialled",
              log_name("peer", mesh_str(dialled)), log_name("name", mesh_str(s->handshake.peer)));
    if (peers_dial(&net->peers, mesh_str(s->handshake.peer), s->conn, s->challenge) != PEERS_GO)
        return false;
    memcpy(s->name, s->handshake.peer, sizeof s->name);
    peers_closed(&net->peers, mesh_str(dialled), s->conn);
    dial_continue(net, dialled, false, (struct net_reason){.why = NET_HANDSHAKE, .refusal = REFUSAL_OTHER_NAME});
    return true;
}

static void attempt_process_input(struct attempt *s)
{
    struct net *net = s->net;
    mesh_bytes in = mesh_buf_bytes(&s->in);
    enum handshake_event event;
    if (s->stage == ATTEMPT_AWAITS_REQUEST) {
        attempt_on_link_request(s);
        return;
    }
    do {
        event = handshake_feed(&s->handshake, &in, clock_now_ms());
        if (event == HANDSHAKE_NAMED && net->closing && peers_find(&net->peers, mesh_str(s->handshake.peer)) == NULL) {
            attempt_end(s, NET_STOPPING, REFUSAL_NONE); /* the peer would mistake a later close for a wrong cookie */
            return;
        }
        if (event == HANDSHAKE_NAMED)
            event = attempt_on_name(s);
        else if (event == HANDSHAKE_MUST_CONFIRM)
            event = handshake_confirm(&s->handshake, peers_is_current(&net->peers, mesh_str(s->name), s->conn));
    } while (event == HANDSHAKE_MORE && in.len > 0);
    if (in.len > 0)
        memmove(s->in.data, in.data, in.len);
    s->in.len = in.len;
    if (event == HANDSHAKE_NAMED) {
        s->stage = ATTEMPT_AWAITS_NAME;
        s->deadline_ms = clock_now_ms() + 1; /* the deadline timer's next run checks the name again */
        uv_poll_stop(&s->poll);
        return;
    }
    if (s->checks != 0 && s->handshake.state == HANDSHAKE_AWAITS_ACK) {
        resume_on_challenge(s);
        return;
    }
    if (s->handshake.state == HANDSHAKE_AWAITS_ACK && (!dial_accepts_creation(s) || twin_is_at_guess(s))) {
        attempt_end(s, NET_CREATION, REFUSAL_NONE);
        return;
    }
    if (s->handshake.state == HANDSHAKE_AWAITS_ACK && attempt_may_miss_certificate(s)) {
        attempt_give_up_link(s);
        attempt_end(s, NET_CREATION, REFUSAL_NONE);
        return;
    }
    if (s->handshake.any_name && strcmp(s->name, s->handshake.peer) != 0 && !attempt_adopt_name(s)) {
        attempt_end(s, NET_HANDSHAKE, REFUSAL_OTHER_NAME);
        return;
    }
    const int error = attempt_write_out(s);
    if (event == HANDSHAKE_FAILED && s->handshake.why == REFUSAL_OTHER_NAME)
        resume_on_other_node(s);
    if (event == HANDSHAKE_FAILED)
        attempt_end(s, NET_HANDSHAKE, s->handshake.why);
    else if (error != 0)
        attempt_fail(s, error, NET_HANDSHAKE, REFUSAL_NONE);
    else if (event == HANDSHAKE_AUTHENTICATED)
        attempt_on_authenticated(s);
}

/* Writes pending output again after a read that gave no data, because the TLS handshake may have advanced. */
static void attempt_retry_output(struct attempt *s)
{
    const int error = s->out.len > 0 || channel_has_output(&s->channel) ? attempt_write_out(s) : 0;
    if (error != 0)
        attempt_fail(s, error, NET_HANDSHAKE, REFUSAL_NONE);
}

/* Chooses the transport of an accepted connection by its first byte. Returns false if the attempt cannot read yet. */
static bool attempt_detect_transport(struct attempt *s)
{
    uint8_t first = 0;
    const ssize_t n = socket_peek(s->channel.fd, &first);
    if (n > 0 && protection_accept(s, first)) {
        s->stage = ATTEMPT_HANDSHAKE;
        if (s->channel.tls != NULL)
            turn_await(s);
        return s->stage == ATTEMPT_HANDSHAKE;
    }
    if (n != -EAGAIN)
        attempt_end(s, NET_HANDSHAKE, n > 0 ? REFUSAL_TLS : REFUSAL_NONE);
    return false;
}

static void attempt_on_ready(uv_poll_t *poll, int status, int events)
{
    struct attempt *s = poll->data;
    uint8_t *buffer = s->net->parts[0].buffer;
    (void)status; /* the read reports any error */
    if (s->stage == ATTEMPT_DETECTING && !attempt_detect_transport(s))
        return;
    const int error = events & UV_WRITABLE ? attempt_write_out(s) : 0;
    const size_t size = s->channel.tls != NULL ? NET_READ_BYTES : ATTEMPT_READ_BYTES;
    const ssize_t n = error != 0 ? error : channel_read(&s->channel, buffer, size);
    if (n == -EAGAIN) {
        attempt_retry_output(s);
        return;
    }
    if (n <= 0) {
        attempt_fail(s, (int)n, NET_HANDSHAKE, channel_refusal(&s->channel));
        return;
    }
    if (mesh_buf_append(&s->in, buffer, (size_t)n) != MESH_OK) {
        attempt_end(s, NET_HANDSHAKE, REFUSAL_MEMORY);
        return;
    }
    s->heard = true;
    net_count(&s->net->bytes_in, (uint64_t)n);
    if (s->resumes != 0)
        s->deadline_ms = clock_now_ms() + NET_RESUME_STEP_MS;
    attempt_process_input(s);
}

static void attempt_send_first(struct attempt *s)
{
    const int error = attempt_write_out(s);
    if (error != 0)
        attempt_fail(s, error, NET_UNREACHED, REFUSAL_NONE);
}

void attempt_take_turn(struct attempt *s)
{
    const int error = attempt_poll(s, false);
    if (error != 0)
        attempt_fail(s, error, NET_HANDSHAKE, REFUSAL_NONE);
    else if (s->dialling)
        attempt_send_first(s);
    else
        attempt_on_ready(&s->poll, 0, UV_READABLE);
}

/* Takes ownership of fd, which is connected to s->address, and adds it to the loop. */
static bool attempt_watch(struct attempt *s, int fd)
{
    struct net *net = s->net;
    s->channel.fd = fd;
    s->is_local = socket_is_local(fd, &s->address);
    socket_tune(fd, net->options.ticktime_ms);
    socket_keep_alive(fd, true); /* detects a connection whose reset was lost in a network outage */
    if (uv_poll_init(net->deadline_timer.loop, &s->poll, fd) != 0)
        return false;
    s->poll.data = s;
    s->polls = true;
    s->handles++;
    return uv_poll_start(&s->poll, UV_READABLE, attempt_on_ready) == 0;
}

void attempt_accept(void *context, int fd)
{
    struct net *net = context;
    uint32_t challenge;
    net_count(&net->accepted, 1);
    if (!peers_admit(&net->peers)) {
        net_count(&net->rejected, 1);
        limit_reached(net->runtime->limits, LIMIT_CONNECTING);
        log_limited(&net->runtime->log, &net->log_accept, clock_now_ns(), MESH_LOG_WARN,
                    "connection rejected: too many handshakes in progress",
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
    struct attempt *s = attempt_create(net, challenge);
    handshake_accept(&s->handshake, &s->config, challenge, clock_now_ms());
    s->stage = ATTEMPT_DETECTING;
    /* Read the peer's address now, because a socket no longer reports it after a reset. */
    const bool has_address = socket_peer(fd, &s->address);
    if (!attempt_watch(s, fd) || !has_address)
        attempt_end(s, NET_HANDSHAKE, REFUSAL_NONE);
}

void attempt_start_handshake(struct attempt *s, int fd)
{
    struct net *net = s->net;
    assert(s->dialling && s->stage == ATTEMPT_CONNECTING && !s->polls);
    s->deadline_ms = clock_now_ms() + (s->resumes != 0 || s->probes ? NET_RESUME_STEP_MS : HANDSHAKE_TIMEOUT_MS);
    if (s->plan.is_probe)
        s->deadline_ms = clock_now_ms() + NET_PROBE_STEP_MS;
    s->resumed_first = s->resumes;
    s->stage = ATTEMPT_HANDSHAKE;
    const bool watched = attempt_watch(s, fd);
    const enum refusal unprotected = protection_dial(s);
    enum handshake_event event =
        handshake_dial(&s->handshake, &s->config, mesh_str(s->name), s->challenge, clock_now_ms());
    s->handshake.old_cookie = s->plan.old_cookie;
    s->handshake.old_cookie_creation = s->resumes != 0 ? s->creation : 0;
    /* A node that is not registered with epmd accepts a peer of any name. epmd stores no host names, so the host part
     * of the dialled name may be wrong. */
    s->handshake.any_name = net->options.unregistered && s->resumes == 0 && s->checks == 0;
    if (event == HANDSHAKE_FAILED || unprotected != REFUSAL_NONE) {
        attempt_end(s, NET_HANDSHAKE, event == HANDSHAKE_FAILED ? s->handshake.why : unprotected);
        return;
    }
    if (!watched)
        attempt_fail(s, -ENOMEM, NET_UNREACHED, REFUSAL_NONE);
    else if (s->channel.tls != NULL)
        turn_await(s);
    else
        attempt_send_first(s);
}

/* ---- external events --------------------------------------------------------------------------------------------- */

static struct attempt *attempt_find_resuming(struct net *net, uint64_t conn)
{
    struct attempt *s = net->attempts;
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): an attempt that has ended is not in the list */
    while (s != NULL && s->resumes != conn)
        s = s->next;
    return s;
}

void attempt_end_resuming(struct net *net, uint64_t conn)
{
    for (struct attempt *s; (s = attempt_find_resuming(net, conn)) != NULL;)
        attempt_end(s, NET_HANDSHAKE, REFUSAL_NONE);
}

void attempt_on_link_ended(struct net *net, const char *name, uint64_t conn)
{
    peers_closed(&net->peers, mesh_str(name), conn);
    twin_on_link_ended(net, name);
    attempt_end_resuming(net, conn);
    struct attempt *s = net->attempts;
    while (s != NULL && (s->stage != ATTEMPT_AWAITS_OLD || strcmp(s->name, name) != 0))
        s = s->next;
    if (s != NULL)
        attempt_establish(s);
    else
        dial_continue(net, name, true, (struct net_reason){.why = NET_BROKEN});
}

/* Returns the first attempt that has expired, or whose connection has stalled. Ending an attempt can end others, so
 * each search starts from the head of the list. */
static struct attempt *attempt_find_expired(struct net *net, uint64_t now_ms)
{
    struct attempt *s = net->attempts;
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): an attempt that has ended is not in the list */
    while (s != NULL && s->deadline_ms > now_ms && !(s->polls && socket_is_stalled(s->channel.fd)))
        s = s->next;
    return s;
}

void attempt_check_deadlines(struct net *net, uint64_t now_ms)
{
    for (struct attempt *s; (s = attempt_find_expired(net, now_ms)) != NULL;) {
        const bool stalled = s->deadline_ms > now_ms;
        if (s->stage == ATTEMPT_AWAITS_NAME && !stalled) {
            s->stage = ATTEMPT_HANDSHAKE;
            s->deadline_ms = s->handshake.deadline_ms;
            attempt_process_input(s);
            continue;
        }
        if (stalled) /* TCP would wait ever longer to resend, so reset the connection and dial again */
            socket_abort(s->channel.fd);
        attempt_fail(s, stalled ? -ECONNABORTED : -ETIMEDOUT, NET_TIMEOUT,
                     s->dialling ? REFUSAL_NONE : REFUSAL_TIMEOUT);
    }
}

void attempt_end_all(struct net *net)
{
    while (net->attempts != NULL)
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): an attempt that has ended is not in the list */
        attempt_end(net->attempts, NET_STOPPING, REFUSAL_NONE);
}
