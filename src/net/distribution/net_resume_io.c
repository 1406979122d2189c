/* Reconnection of resumable links between C nodes, on worker 0. After a connection breaks, both sides dial the other's
 * listening port until one succeeds or the peer is known to be down.
 *
 * A refused connection means that the peer has exited, but only if this node has reached that port before: some
 * networks never allow it. The accepting side therefore looks for the port while the link is healthy
 * (net_locate_io.c). epmd is not queried, because it may have exited with the peer or restarted empty. Unanswered
 * dials are repeated until the link times out (net_worker_io.c). */
#include <errno.h>
#include <stdlib.h>

#include "actor/runtime/scheduler/worker.h"
#include "base/util/alloc.h"
#include "base/util/random.h"
#include "net/distribution/net_io.h"

enum {
    RESUME_EVERY_MS = 250,
    RESUME_PARALLEL_MS = 40,  /* delay before an unanswered attempt gets a parallel one */
    RESUME_CONNECT_MS = 1000, /* connect timeout: the kernel's own SYN retransmission delay */
};

/* Notice of a broken connection, from the link's worker to worker 0. */
struct resume_notice {
    struct poll_callback deferred;
    struct net_link *link; /* a counted reference */
    uint64_t connection, received;
    enum net_end_reason why;
};

void resume_on_other_node(struct attempt *s)
{
    struct net_link *link = s->resumes != 0 ? attempt_find_link(s->net, s->resumes) : NULL;
    if (link != NULL && link->broken && link->address_confirmed)
        link_schedule_end(link, link->break_reason);
}

/* A link resumes the way it was made. */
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
        if (fd == -ECONNREFUSED && link != NULL && link->broken && link->reached)
            link_schedule_end(link, link->break_reason);
        attempt_end(s, NET_UNREACHED, REFUSAL_NONE);
        return;
    }
    if (link != NULL && locate_is_named(link))
        link->reached = true;
    if (link != NULL && link->broken &&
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

static const struct connect_fns resume_connect_fns = {.connected = resume_on_connected,
                                                      .closed = attempt_on_handle_closed};

/* A closing port may drop a SYN instead of refusing it, and the kernel retransmits only after a second. An unanswered
 * attempt therefore gets a parallel one. The first continues, because the route may just be slow. */
enum resume_attempts { RESUME_NONE, RESUME_ONE_UNANSWERED, RESUME_ENOUGH };

static enum resume_attempts resume_attempts_of(const struct net_link *link)
{
    enum resume_attempts found = RESUME_NONE;
    for (const struct attempt *s = link->net->attempts; s != NULL; s = s->next)
        if (s->resumes == link->conn)
            found = found == RESUME_NONE && s->stage == ATTEMPT_CONNECTING ? RESUME_ONE_UNANSWERED : RESUME_ENOUGH;
    return found;
}

struct attempt *resume_create_attempt(const struct net_link *link)
{
    struct net *net = link->net;
    uint32_t challenge;
    if ((net_is_stopping(net) && !link->broken) || random_bytes(&challenge, sizeof challenge) != MESH_OK ||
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
    link->dialled_ms = clock_now_ms();
    struct attempt *s = resume_attempts_of(link) != RESUME_ENOUGH ? resume_create_attempt(link) : NULL;
    if (s == NULL)
        return;
    s->resumes = link->conn;
    s->connector = connect_start_to(link->net->deadline_timer.loop, &link->peer_address, &resume_connect_fns, s);
}

/* An exiting node may accept one last connection and drop it. Retry once without delay, to see the refusal early. */
void resume_on_attempt_ended(struct net *net, uint64_t conn)
{
    struct net_link *link = attempt_find_link(net, conn);
    if (link != NULL && !link->broken && !link->reached && locate_is_named(link))
        locate_log_failure(link);
    if (link == NULL || !link->broken || link->retried)
        return;
    link->retried = true;
    resume_dial(link);
}

bool resume_redial_due(struct net *net, uint64_t now_ms)
{
    bool any = false;
    for (struct net_link *link = net->links; link != NULL; link = link->next) {
        if (!link->broken || atomic_load_explicit(&link->end_requested, memory_order_relaxed))
            continue;
        any = true;
        const uint64_t pause_ms =
            resume_attempts_of(link) == RESUME_ONE_UNANSWERED ? RESUME_PARALLEL_MS : RESUME_EVERY_MS;
        if (now_ms >= link->dialled_ms + pause_ms)
            resume_dial(link);
    }
    return any;
}

static void resume_on_notice(struct worker *w, struct poll_callback *e)
{
    struct resume_notice *notice = (struct resume_notice *)e;
    struct net_link *link = notice->link;
    (void)w;
    if (notice->connection == link->assigned_conn &&
        attempt_find_link(link->net, link->conn) != NULL) { /* not a stale notice */
        link->broken = true;
        link->retried = false;
        link->break_reason = notice->why;
        link->broken_at = notice->received;
        resume_dial(link);
        net_start_deadline_timer(link->net);
    }
    net_link_release(link);
    free(notice);
}

void resume_notify_broken(struct net_link *link, enum net_end_reason why)
{
    struct resume_notice *notice = must_calloc(1, sizeof *notice);
    notice->deferred.run = resume_on_notice;
    notice->link = net_link_hold(link);
    notice->connection = link->connection;
    notice->received = link->reader.received;
    notice->why = why;
    worker_defer_to_poll(&link->net->runtime->workers[0], &notice->deferred);
}
