/* Reconnection of resumable links between C nodes, on worker 0. After a connection breaks, both sides dial the other's
 * listening port until one succeeds or the peer is known to be down.
 *
 * A refused connection means that the peer has exited, but only if this node has reached that port before, which some
 * networks never allow. The accepting side therefore looks for the port while the link is healthy (net_locate_io.c). A
 * proxy's refusal means nothing, since it may be restarting. epmd is not queried, because it may have exited with the
 * peer or restarted empty. Unanswered dials are repeated until the link times out (net_worker_io.c).
 *
 * A link whose connection is open but delivers nothing has *stalled*. Its peer is probed every 250 ms. The link drops
 * that connection only when the peer has answered on a new one. */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>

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

/* Returns the transport and the cookie for resuming a link: the same as when it was made. */
static struct fallback resume_plan_of(const struct net_link *link)
{
    const enum handshake_transport plain = link->net->credentials != NULL ? HANDSHAKE_PLAIN_OR_TLS : HANDSHAKE_PLAIN;
    return (struct fallback){.transport = link->origin.plain ? plain : HANDSHAKE_TLS,
                             .old_cookie = link->origin.old_cookie};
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
    if (link != NULL && locate_is_named(link))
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

/* The attempts in progress to resume a link. */
struct resume_attempts {
    unsigned unanswered;
    bool connected;
};

static struct resume_attempts resume_attempts_of(const struct net_link *link)
{
    struct resume_attempts found = {0, false};
    for (const struct attempt *s = link->net->attempts; s != NULL; s = s->next) {
        found.unanswered += s->resumes == link->conn && s->stage == ATTEMPT_CONNECTING;
        found.connected |= s->resumes == link->conn && s->stage != ATTEMPT_CONNECTING;
    }
    return found;
}

struct attempt *resume_create_attempt(const struct net_link *link)
{
    struct net *net = link->net;
    uint32_t challenge;
    if ((net_is_stopping(net) && !link_is_broken(link)) || random_bytes(&challenge, sizeof challenge) != MESH_OK ||
        !peers_admit(&net->peers))
        return NULL;
    net->last_conn++;
    struct attempt *s = attempt_create(net, challenge);
    s->dialling = true;
    s->plan = resume_plan_of(link);
    s->stage = ATTEMPT_CONNECTING;
    s->deadline_ms = clock_now_ms() + RESUME_CONNECT_MS;
    memcpy(s->name, link->peer, sizeof s->name);
    s->handles++;
    net_count(&net->dialled, 1);
    return s;
}

void resume_dial(struct net_link *link)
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
    if (link != NULL && !link_is_broken(link) && !link->reached && locate_is_named(link))
        locate_log_failure(link);
    if (link == NULL || link->resume_phase != RESUME_BROKEN)
        return;
    link_set_resume_phase(link, RESUME_RETRIED);
    resume_dial(link);
}

/* Starts another dial or probe if one is due. The kernel repeats a lost SYN only after a second, so new dials start
 * beside unanswered ones, which continue in case the route is just slow. The second dial starts early, because a
 * closing port may drop a SYN instead of refusing it. Probes, and dials beyond the second, start only while less than
 * half of the limit on handshakes is in use. */
static void resume_dial_if_due(struct net_link *link, uint64_t now_ms)
{
    const struct peers *peers = &link->net->peers;
    const unsigned unanswered = link_is_broken(link) ? resume_attempts_of(link).unanswered : 0;
    if (now_ms < link->dialled_ms + (unanswered == 1 ? RESUME_PARALLEL_MS : RESUME_EVERY_MS) ||
        ((!link_is_broken(link) || unanswered > 1) && peers->half_open >= peers->half_open_max / 2))
        return;
    link->dialled_ms = now_ms;
    if (link_is_broken(link))
        resume_dial(link);
    else
        locate_probe(link);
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

static void resume_post(struct worker *to, void (*run)(struct worker *, struct poll_callback *),
                        struct resume_notice notice)
{
    struct resume_notice *copy = must_calloc(1, sizeof *copy);
    *copy = notice;
    copy->deferred.run = run;
    net_link_hold(copy->link);
    worker_defer_to_poll(to, &copy->deferred);
}

static void resume_free_notice(struct resume_notice *notice)
{
    net_link_release(notice->link);
    free(notice);
}

static bool resume_is_current(const struct resume_notice *notice)
{
    const struct net_link *link = notice->link;
    return notice->connection == link->assigned_conn && attempt_find_link(link->net, link->conn) != NULL;
}

static void resume_on_broken(struct worker *w, struct poll_callback *e)
{
    struct resume_notice *notice = (struct resume_notice *)e;
    struct net_link *link = notice->link;
    (void)w;
    if (resume_is_current(notice)) {
        link_set_resume_phase(link, RESUME_BROKEN);
        link->noticed_ms = clock_now_ms();
        link->direct = !notice->relayed;
        link->break_reason = notice->why;
        link->broken_at = notice->received;
        resume_dial(link);
        net_start_deadline_timer(link->net);
    }
    resume_free_notice(notice);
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

static void resume_on_stalled(struct worker *w, struct poll_callback *e)
{
    struct resume_notice *notice = (struct resume_notice *)e;
    (void)w;
    if (resume_is_current(notice)) {
        notice->link->stalled_ms = notice->heard_ms;
        net_start_deadline_timer(notice->link->net);
    }
    resume_free_notice(notice);
}

void resume_notify_stalled(struct net_link *link)
{
    resume_post(&link->net->runtime->workers[0], resume_on_stalled,
                (struct resume_notice){.link = link, .connection = link->connection, .heard_ms = link_heard_ms(link)});
}

/* Runs on the link's worker after the peer has answered a probe, and replaces the stalled connection. */
static void resume_on_reachable(struct worker *w, struct poll_callback *e)
{
    struct resume_notice *notice = (struct resume_notice *)e;
    (void)w;
    link_retire(notice->link, notice->heard_ms);
    resume_free_notice(notice);
}

void resume_on_probe_answered(const struct attempt *s)
{
    struct net_link *link = attempt_find_link(s->net, s->checks);
    const bool same = link != NULL && link->creation == s->handshake.peer_creation;
    if (link != NULL && !same && link_is_broken(link) && link->reached)
        link_schedule_end(link, NET_REPLACED);
    else if (same && resume_is_stalled(link))
        resume_post(link->part->worker, resume_on_reachable,
                    (struct resume_notice){.link = link, .heard_ms = link->stalled_ms});
}
