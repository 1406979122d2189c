/* Reconnection of resumable links between C nodes, on worker 0. After a connection breaks, both sides dial the other's
 * listening port until one succeeds or the peer is known to be down.
 *
 * A refused connection means that the peer has exited, but only if this node has reached that port before: some
 * networks never allow it. The accepting side therefore probes the port once while the link is healthy. epmd is not
 * queried, because it may have exited with the peer or restarted empty. Unanswered dials are repeated until the link
 * times out (net_worker_io.c). */
#include <errno.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/random.h"
#include "distribution/net_io.h"
#include "runtime/worker.h"

enum {
    AGAIN_EVERY_MS = 250,
    AGAIN_BESIDE_MS = 40,    /* delay before an unanswered attempt gets a parallel one */
    AGAIN_CONNECT_MS = 1000, /* connect timeout: the kernel's own SYN retransmission delay */
};

/* Notice of a broken connection, from the link's worker to worker 0. */
struct again_news {
    struct errand errand;
    struct net_link *link; /* a counted reference */
    uint64_t connection, taken;
    enum net_why why;
};

void again_meet_stranger(struct shake *s)
{
    struct net_link *link = s->goes_on != 0 ? shake_find_link(s->net, s->goes_on) : NULL;
    if (link != NULL && link->broken && link->home_is_certain)
        link_ask_end(link, link->broken_why);
}

static void again_on_connected(void *context, int fd, const union socket_address *address)
{
    struct shake *s = context;
    struct net_link *link = shake_find_link(s->net, s->goes_on);
    s->connecting = NULL;
    if (fd < 0) {
        if (fd == -ECONNREFUSED && link != NULL && link->broken && link->reached)
            link_ask_end(link, link->broken_why);
        shake_end(s, NET_UNREACHED, REFUSAL_NONE);
        return;
    }
    if (link != NULL)
        link->reached = true;
    if (link != NULL && link->broken &&
        peers_dial_again(&s->net->peers, mesh_str(s->name), s->conn, s->challenge) == PEERS_GO) {
        s->opening = (struct opening){.link = link->number, .taken = link->broken_at, .port = s->net->port};
        s->creation = link->creation;
        s->address = *address;
        shake_dialled(s, fd);
    } else {
        socket_close(fd);
        shake_end(s, NET_UNREACHED, REFUSAL_NONE);
    }
}

static const struct connect_fns again_connect_fns = {.connected = again_on_connected, .closed = shake_part_closed};

/* A closing port may drop a SYN instead of refusing it, and the kernel retransmits only after a second. An unanswered
 * attempt therefore gets a parallel one. The first continues, because the route may just be slow. */
enum again_attempts { AGAIN_NONE, AGAIN_ONE_UNANSWERED, AGAIN_ENOUGH };

static enum again_attempts again_attempts_of(const struct net_link *link)
{
    enum again_attempts found = AGAIN_NONE;
    for (const struct shake *s = link->net->shakes; s != NULL; s = s->next)
        if (s->goes_on == link->conn)
            found = found == AGAIN_NONE && s->stage == SHAKE_CONNECTS ? AGAIN_ONE_UNANSWERED : AGAIN_ENOUGH;
    return found;
}

void again_dial(struct net_link *link)
{
    struct net *net = link->net;
    const mesh_bytes name = mesh_str(link->peer);
    uint32_t challenge;
    link->dialled_ms = net_now_ms();
    if (net_is_stopping(net) || again_attempts_of(link) == AGAIN_ENOUGH ||
        random_bytes(&challenge, sizeof challenge) != MESH_OK || !peers_admit(&net->peers))
        return;
    net->last_conn++;
    struct shake *s = shake_create(net, challenge);
    s->dialling = true;
    s->goes_on = link->conn;
    s->stage = SHAKE_CONNECTS;
    s->deadline_ms = link->dialled_ms + AGAIN_CONNECT_MS;
    memcpy(s->name, name.data, name.len);
    s->handles++;
    net_count(&net->dialled, 1);
    s->connecting = connect_start_to(net->look.loop, &link->home, &again_connect_fns, s);
}

/* An exiting node may accept one last connection and drop it. Retry once without delay, to see the refusal early. */
void again_over(struct net *net, uint64_t conn)
{
    struct net_link *link = shake_find_link(net, conn);
    if (link == NULL || !link->broken || link->retried)
        return;
    link->retried = true;
    again_dial(link);
}

bool again_look(struct net *net, uint64_t now_ms)
{
    bool any = false;
    for (struct net_link *link = net->links; link != NULL; link = link->next) {
        if (!link->broken || atomic_load_explicit(&link->end_asked, memory_order_relaxed))
            continue;
        any = true;
        const uint64_t pause_ms = again_attempts_of(link) == AGAIN_ONE_UNANSWERED ? AGAIN_BESIDE_MS : AGAIN_EVERY_MS;
        if (now_ms >= link->dialled_ms + pause_ms)
            again_dial(link);
    }
    return any;
}

static void again_hear(struct worker *w, struct errand *e)
{
    struct again_news *news = (struct again_news *)e;
    struct net_link *link = news->link;
    (void)w;
    if (news->connection == link->carrier && shake_find_link(link->net, link->conn) != NULL) { /* not a stale notice */
        link->broken = true;
        link->retried = false;
        link->broken_why = news->why;
        link->broken_at = news->taken;
        again_dial(link);
        net_look_on(link->net);
    }
    net_link_release(link);
    free(news);
}

void again_tell(struct net_link *link, enum net_why why)
{
    struct again_news *news = must_calloc(1, sizeof *news);
    news->errand.run = again_hear;
    news->link = net_link_hold(link);
    news->connection = link->connection;
    news->taken = link->reader.taken;
    news->why = why;
    worker_errand(&link->net->runtime->workers[0], &news->errand);
}
