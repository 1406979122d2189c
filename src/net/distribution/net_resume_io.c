/* Reconnection of resumable links between C nodes, on worker 0. After a connection breaks, both sides dial the other's
 * listening port until one succeeds or the peer is known to be down.
 *
 * A refused connection means that the peer has exited, but only if this node has reached that port before, which some
 * networks never allow. The accepting side therefore looks for the port while the link is healthy (see below). A
 * proxy's refusal means nothing, since it may be restarting. epmd is not queried, because it may have exited with the
 * peer or restarted empty. Unanswered dials are repeated until the link times out (net_worker_io.c).
 *
 * A link whose connection is open but delivers nothing has *stalled*. Its peer is probed every 250 ms. The link drops
 * that connection only when the peer has answered on a new one. */
#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/scheduler/worker.h"
#include "base/util/alloc.h"
#include "base/util/random.h"
#include "net/distribution/net_io.h"

enum {
    RESUME_EVERY_MS = 250,
    RESUME_PARALLEL_MS = 40,  /* the delay after which a second dial starts beside an unanswered one */
    RESUME_CONNECT_MS = 1000, /* the connect timeout, which equals the kernel's delay before it repeats a SYN */
};

/* A message about a link's connection, which the link's worker and worker 0 send each other. */
struct resume_notice {
    struct poll_callback deferred;
    void (*handle)(const struct resume_notice *notice);
    struct net_link *link; /* the link that the notice is about; holds a reference */
    uint64_t connection, received, heard_ms;
    enum net_end_reason why;
    bool relayed;
};

void resume_on_other_node(struct attempt *s)
{
    struct net_link *link = s->resumes != 0 ? attempt_find_link(s->net, s->resumes) : NULL;
    if (link != NULL && link_is_broken(link) && link->address_confirmed)
        link_schedule_end(link, link->break_reason);
}

/* Whether the host part of the peer's name is a numeric address that equals link->peer_address. */
static bool resume_is_address_named(const struct net_link *link)
{
    char text[SOCKET_TEXT_BYTES];
    socket_text(&link->peer_address, text);
    return strcmp(text, names_host_text(link->peer)) == 0;
}

static void resume_log_unreached(const struct net_link *link)
{
    if (!net_is_stopping(link->net))
        log_write(&link->net->runtime->log, MESH_LOG_INFO, "peer cannot be dialled back",
                  log_name("peer", mesh_str(link->peer)), log_number("port", socket_port_of(&link->peer_address)));
}

static void resume_on_connected(void *context, int fd, const union socket_address *address)
{
    struct attempt *s = context;
    struct net_link *link = attempt_find_link(s->net, s->resumes);
    s->connector = NULL;
    if (fd < 0) {
        if (fd == -ECONNREFUSED && link != NULL && link_is_broken(link) && link->reached && link->direct)
            link_schedule_end(link, link->break_reason);
        attempt_end(s, NET_UNREACHED, REFUSAL_NONE);
        return;
    }
    if (link != NULL && resume_is_address_named(link))
        link->reached = true;
    if (link != NULL && link_is_broken(link) &&
        peers_redial(&s->net->peers, mesh_str(s->name), s->conn, s->challenge) == PEERS_GO) {
        s->link_request =
            (struct link_request){.link = link->number, .received = link->broken_at, .port = s->net->port};
        s->creation = link->creation;
        s->address = *address;
        attempt_start_handshake(s, fd);
    } else {
        socket_close(fd);
        attempt_end(s, NET_UNREACHED, REFUSAL_NONE);
    }
}

static const struct connect_fns resume_connect_fns = {.connected = resume_on_connected, .closed = attempt_release};

struct resume_attempts {
    unsigned unanswered;
    bool connected;
    bool probing; /* a probe has connected */
};

static struct resume_attempts resume_attempts_of(const struct net_link *link)
{
    struct resume_attempts found = {0, false, false};
    for (const struct attempt *s = link->net->attempts; s != NULL; s = s->next) {
        found.unanswered += s->resumes == link->conn && s->stage == ATTEMPT_CONNECTING;
        found.connected |= s->resumes == link->conn && s->stage != ATTEMPT_CONNECTING;
        found.probing |= s->checks == link->conn && s->probes && s->stage != ATTEMPT_CONNECTING;
    }
    return found;
}

/* Creates an attempt to dial the link's peer; the caller starts its connector. Returns NULL if none may start now. */
static struct attempt *resume_create_attempt(const struct net_link *link)
{
    struct net *net = link->net;
    uint32_t challenge;
    if ((net_is_stopping(net) && !link_is_broken(link)) || random_bytes(&challenge, sizeof challenge) != MESH_OK ||
        !peers_admit(&net->peers))
        return NULL;
    net->last_conn++;
    struct attempt *s = attempt_create(net, challenge);
    s->dialling = true;
    /* Use the same protection and cookie as when the link was made. */
    s->plan = (struct fallback){.protection = link->origin.protection, .old_cookie = link->origin.old_cookie};
    s->stage = ATTEMPT_CONNECTING;
    s->deadline_ms = clock_now_ms() + RESUME_CONNECT_MS;
    memcpy(s->name, link->peer, sizeof s->name);
    s->handles++;
    net_count(&net->dialled, 1);
    return s;
}

/* Dials a resumable link's peer. That resumes a broken link; otherwise it only tests whether the port is reachable. */
static void resume_dial(struct net_link *link)
{
    assert(link->resumable);
    link->dialled_ms = clock_now_ms();
    struct attempt *s = resume_attempts_of(link).connected ? NULL : resume_create_attempt(link);
    if (s == NULL)
        return;
    s->resumes = link->conn;
    s->connector = connect_start_to(link->net->deadline_timer.loop, &link->peer_address, &resume_connect_fns, s);
}

/* The first retry is immediate, because an exiting node may accept and drop one last connection before it refuses. */
void resume_on_attempt_ended(struct net *net, uint64_t conn)
{
    struct net_link *link = attempt_find_link(net, conn);
    if (link != NULL && !link_is_broken(link) && !link->reached && resume_is_address_named(link))
        resume_log_unreached(link);
    if (link == NULL || link->resume_phase != RESUME_BROKEN)
        return;
    link_set_resume_phase(link, RESUME_RETRIED);
    resume_dial(link);
}

/* Starts another dial or probe if one is due. The kernel repeats a lost SYN only after a second, so new dials start
 * beside unanswered ones, which continue in case the route is just slow. The second dial starts early, because a
 * closing port may drop a SYN instead of refusing it. Probes, and dials beyond the second, start only while less than
 * half of the limit on handshakes is in use. No probe starts while one has reached the peer itself, and not a proxy:
 * on a busy machine, each further handshake would delay the answer. */
static void resume_dial_if_due(struct net_link *link, uint64_t now_ms)
{
    const struct peers *peers = &link->net->peers;
    const struct resume_attempts attempts = resume_attempts_of(link);
    const unsigned unanswered = link_is_broken(link) ? attempts.unanswered : 0;
    if (now_ms < link->dialled_ms + (unanswered == 1 ? RESUME_PARALLEL_MS : RESUME_EVERY_MS) ||
        ((!link_is_broken(link) || unanswered > 1) && peers->half_open >= peers->half_open_max / 2))
        return;
    link->dialled_ms = now_ms;
    if (link_is_broken(link))
        resume_dial(link);
    else if (!attempts.probing || !link->direct)
        resume_probe(link);
}

static bool resume_is_stalled(const struct net_link *link)
{
    return link->stalled_ms != 0 && link->stalled_ms == link_heard_ms(link);
}

bool resume_redial_due(struct net *net, uint64_t now_ms)
{
    bool any = false;
    for (struct net_link *link = net->links; link != NULL; link = link->next) {
        if ((!link_is_broken(link) && !resume_is_stalled(link)) ||
            atomic_load_explicit(&link->end_requested, memory_order_relaxed))
            continue;
        any = true;
        resume_dial_if_due(link, now_ms);
    }
    return any;
}

/* ---- notices ----------------------------------------------------------------------------------------------------- */

static void resume_run_notice(struct worker *w, struct poll_callback *e)
{
    struct resume_notice *notice = (struct resume_notice *)e;
    (void)w;
    notice->handle(notice);
    net_link_release(notice->link);
    free(notice);
}

static void resume_post(struct worker *to, void (*handle)(const struct resume_notice *), struct resume_notice notice)
{
    struct resume_notice *copy = must_calloc(1, sizeof *copy);
    *copy = notice;
    copy->deferred.run = resume_run_notice;
    copy->handle = handle;
    net_link_hold(copy->link);
    worker_defer_to_poll(to, &copy->deferred);
}

static bool resume_is_current(const struct resume_notice *notice)
{
    const struct net_link *link = notice->link;
    return notice->connection == link->assigned_conn && attempt_find_link(link->net, link->conn) != NULL;
}

static void resume_on_broken(const struct resume_notice *notice)
{
    struct net_link *link = notice->link;
    if (resume_is_current(notice)) {
        link_set_resume_phase(link, RESUME_BROKEN);
        link->noticed_ms = clock_now_ms();
        link->direct = !notice->relayed;
        link->break_reason = notice->why;
        link->broken_at = notice->received;
        resume_dial(link);
        net_start_deadline_timer(link->net);
    }
}

void resume_notify_broken(struct net_link *link, enum net_end_reason why)
{
    resume_post(&link->net->runtime->workers[0], resume_on_broken,
                (struct resume_notice){.link = link,
                                       .connection = link->connection,
                                       .received = link->reader.received,
                                       .why = why,
                                       .relayed = link->relayed});
}

static void resume_on_stalled(const struct resume_notice *notice)
{
    if (resume_is_current(notice)) {
        notice->link->stalled_ms = notice->heard_ms;
        notice->link->direct = !notice->relayed;
        net_start_deadline_timer(notice->link->net);
    }
}

void resume_notify_stalled(struct net_link *link)
{
    resume_post(
        &link->net->runtime->workers[0], resume_on_stalled,
        (struct resume_notice){
            .link = link, .connection = link->connection, .heard_ms = link_heard_ms(link), .relayed = link->relayed});
}

/* Runs on the link's worker after the peer has answered a probe, and replaces the stalled connection. */
static void resume_on_reachable(const struct resume_notice *notice)
{
    link_retire(notice->link, notice->heard_ms);
}

static void resume_on_probe_answered(const struct attempt *s)
{
    struct net_link *link = attempt_find_link(s->net, s->checks);
    const bool same = link != NULL && link->creation == s->handshake.peer_creation;
    if (link != NULL && !same && link_is_broken(link) && link->reached)
        link_schedule_end(link, NET_REPLACED);
    else if (same && resume_is_stalled(link))
        resume_post(link->part->worker, resume_on_reachable,
                    (struct resume_notice){.link = link, .heard_ms = link->stalled_ms});
}

/* ---- the search for the address at which a peer listens, by the side that has accepted its link ----
 *
 * The link request names only the port. The connection's source address is a guess: the peer may listen on another of
 * its addresses, or be behind NAT. If the peer's name contains that same address, a successful connect confirms it.
 * Otherwise another program may own that port, and its exit must not be mistaken for the peer's. A *check* therefore
 * runs a handshake up to the challenge, which reveals the listener's name and incarnation. The source address is
 * checked first, and then all addresses of the host in the peer's name at once.
 *
 * A check dials under an alias. Under this node's name, it would supersede the peer's own connection attempts. */

/* Returns the link for which the attempt verifies an address, or NULL if it has ended or its address is confirmed. */
static struct net_link *resume_find_unconfirmed(const struct attempt *s)
{
    struct net_link *link = attempt_find_link(s->net, s->checks);
    return link != NULL && !link->address_confirmed ? link : NULL;
}

static void resume_on_check_connected(void *context, int fd, const union socket_address *address)
{
    struct attempt *s = context;
    s->connector = NULL;
    if (fd < 0) {
        attempt_end(s, NET_UNREACHED, REFUSAL_NONE);
        return;
    }
    snprintf(s->alias, sizeof s->alias, "check-%" PRIx32 "@%s", s->challenge, names_host_text(s->net->options.name));
    s->config.name = mesh_str(s->alias);
    s->address = *address;
    attempt_start_handshake(s, fd);
}

/* Starts a check of one address. Returns NULL if no attempt may start now. */
static struct attempt *resume_check_address(const struct net_link *link, const union socket_address *address,
                                            bool is_source)
{
    static const struct connect_fns fns = {.connected = resume_on_check_connected, .closed = attempt_release};
    struct attempt *s = resume_create_attempt(link);
    if (s == NULL)
        return NULL;
    s->checks = link->conn;
    s->checks_source = is_source;
    s->connector = connect_start_to(link->net->deadline_timer.loop, address, &fns, s);
    return s;
}

void resume_probe(const struct net_link *link)
{
    struct attempt *s = resume_check_address(link, &link->peer_address, false);
    if (s != NULL)
        s->probes = true;
}

void resume_locate_peer(struct net_link *link)
{
    if (resume_is_address_named(link))
        resume_dial(link);
    else
        resume_check_address(link, &link->peer_address, true);
}

void resume_on_challenge(struct attempt *s)
{
    char text[SOCKET_TEXT_BYTES];
    struct net_link *link = resume_find_unconfirmed(s);
    if (s->probes) {
        resume_on_probe_answered(s);
    } else if (link != NULL && link->creation == s->handshake.peer_creation) {
        /* The attempts to resume the link dial the guessed address, where a refusal proves nothing, so they are
         * ended. */
        attempt_end_resuming(s->net, link->conn);
        link->peer_address = s->address;
        link->reached = link->address_confirmed = true;
        socket_text(&s->address, text);
        log_write(&s->net->runtime->log, MESH_LOG_DEBUG, "peer address confirmed",
                  log_name("peer", mesh_str(link->peer)), log_name("address", mesh_str(text)));
    }
    attempt_end(s, NET_HANDSHAKE, REFUSAL_NONE);
}

static void resume_on_found(void *context, int error, const struct lookup_addresses *addresses)
{
    struct attempt *s = context;
    const struct net_link *link = resume_find_unconfirmed(s);
    s->lookup = NULL;
    for (unsigned i = 0; link != NULL && error == 0 && i < addresses->count; i++) {
        union socket_address address = addresses->list[i];
        socket_set_port(&address, socket_port_of(&link->peer_address));
        resume_check_address(link, &address, false);
    }
    attempt_end(s, NET_UNREACHED, REFUSAL_NONE);
}

static void resume_resolve_host(const struct net_link *link)
{
    static const struct lookup_fns fns = {.found = resume_on_found, .closed = attempt_release};
    struct attempt *s = resume_create_attempt(link);
    if (s == NULL)
        return;
    s->checks = link->conn;
    s->deadline_ms = clock_now_ms() + LOOKUP_TIMEOUT_MS;
    s->lookup = lookup_start(link->net->deadline_timer.loop, names_host_text(link->peer), false, &fns, s);
}

void resume_on_check_ended(const struct attempt *s)
{
    const struct net_link *link = s->probes ? NULL : resume_find_unconfirmed(s);
    if (link != NULL && s->checks_source)
        resume_resolve_host(link);
    const struct attempt *other = s->net->attempts;
    while (other != NULL && other->checks != s->checks)
        other = other->next;
    if (link != NULL && other == NULL)
        resume_log_unreached(link);
}
