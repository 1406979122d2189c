/* Keeps a *twin*, a second running node with the name of a linked C node, from taking that node's link. Runs on
 * worker 0.
 *
 * OTP lets the newer connection win, so two such nodes would displace each other for ever. But a twin's dial looks like
 * that of a restarted node. Its handshake therefore waits, until the link ends or has shown that its peer still runs
 * (peers_judge_claim). A link to a BEAM node keeps OTP's rule, since its silence limit exceeds a handshake's time. */
#include "net/distribution/codec/flags.h"
#include "net/distribution/net_io.h"

enum { TWIN_LOG_MS = 60000 };

/* Returns the link to a C node with the same name as the dialling node but another incarnation number, or NULL. */
static struct net_link *twin_find_holder(const struct attempt *s, const struct net_peer *peer)
{
    struct net_link *link = peer != NULL ? attempt_find_link(s->net, peer->up) : NULL;
    return link != NULL && link->flags & DIST_MESH && link->creation != s->handshake.peer_creation ? link : NULL;
}

static void twin_report(const struct attempt *s, struct net_link *holder, uint64_t now_ms)
{
    struct net *net = s->net;
    struct net_outsider twin = {.refused_ms = now_ms};
    memcpy(twin.name, holder->peer, sizeof twin.name);
    socket_text(&s->address, twin.address);
    pthread_mutex_lock(&net->lock);
    net->twin = twin;
    pthread_mutex_unlock(&net->lock);
    if (now_ms < holder->twin_log_due_ms)
        return;
    holder->twin_log_due_ms = now_ms + TWIN_LOG_MS;
    log_write(&net->runtime->log, MESH_LOG_WARN, "node rejected: its name is in use",
              log_name("peer", mesh_str(twin.name)), log_name("address", mesh_str(twin.address)));
}

enum peers_verdict twin_judge(struct attempt *s)
{
    const struct net_peer *peer = peers_find(&s->net->peers, mesh_str(s->handshake.peer));
    struct net_link *link = twin_find_holder(s, peer);
    if (link == NULL)
        return PEERS_REPLACE;
    const uint64_t heard_ms = link_heard_ms(link), now_ms = clock_now_ms();
    if (s->claimed_ms == 0)
        s->claimed_ms = now_ms;
    const struct peers_claim claim = {.waited_ms = now_ms - s->claimed_ms,
                                      .serving_state = s->handshake.peer_serving_state,
                                      .holder = link->origin.serving_state,
                                      .silence_limit_ms = net_worker_silence_ms(link),
                                      .silent_ms = now_ms > heard_ms ? now_ms - heard_ms : 0,
                                      .broken = link_is_broken(link),
                                      .broken_ms =
                                          peer->in.conn == 0 && peer->out.conn == 0 ? now_ms - link->noticed_ms : 0,
                                      .behind_relay = link->reached && !link->direct};
    const enum peers_verdict verdict = peers_judge_claim(&claim);
    if (verdict == PEERS_TWIN)
        twin_report(s, link, now_ms);
    /* Find out whether the peer has restarted. It may refuse this node's redials because it is dialling too, so the
     * probe uses another node name. */
    if (verdict == PEERS_WAIT && link_is_broken(link) && !s->probed) {
        s->probed = true;
        resume_probe(link);
    }
    return verdict;
}

void twin_on_link_ended(struct net *net, const char *name)
{
    pthread_mutex_lock(&net->lock);
    if (strcmp(net->twin.name, name) == 0)
        net->twin = (struct net_outsider){.refused_ms = 0};
    pthread_mutex_unlock(&net->lock);
}

bool twin_is_at_guess(const struct attempt *s)
{
    const struct net_link *link = s->resumes != 0 ? attempt_find_link(s->net, s->resumes) : NULL;
    return link != NULL && !link->reached && link->creation != s->handshake.peer_creation;
}
