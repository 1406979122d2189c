/* The search for the address at which a peer listens, by the side that has accepted its link. Runs on worker 0.
 *
 * The link request names only the port. The connection's source address is a guess: the peer may listen on another of
 * its addresses, or be behind NAT. If the peer's name contains that same address, a successful connect confirms it.
 * Otherwise another program may own that port, and its exit must not be mistaken for the peer's. A *check* therefore
 * runs a handshake up to the challenge, which reveals the listener's name and incarnation. The source address is
 * checked first, and then all addresses of the host in the peer's name at once.
 *
 * A check dials under an alias. Under this node's name, it would supersede the peer's own connection attempts. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "net/distribution/net_io.h"

bool locate_is_named(const struct net_link *link)
{
    char text[SOCKET_TEXT_BYTES];
    socket_text(&link->peer_address, text);
    return strcmp(text, names_host_text(link->peer)) == 0;
}

/* Returns the link for which the attempt verifies an address, or NULL if it has ended or its address is confirmed. */
static struct net_link *locate_find_link(const struct attempt *s)
{
    struct net_link *link = attempt_find_link(s->net, s->checks);
    return link != NULL && !link->address_confirmed ? link : NULL;
}

static void locate_on_connected(void *context, int fd, const union socket_address *address)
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
static struct attempt *locate_check(const struct net_link *link, const union socket_address *address, bool is_source)
{
    static const struct connect_fns fns = {.connected = locate_on_connected, .closed = attempt_release};
    struct attempt *s = resume_create_attempt(link);
    if (s == NULL)
        return NULL;
    s->checks = link->conn;
    s->checks_source = is_source;
    s->connector = connect_start_to(link->net->deadline_timer.loop, address, &fns, s);
    return s;
}

void locate_probe(const struct net_link *link)
{
    struct attempt *s = locate_check(link, &link->peer_address, false);
    if (s != NULL)
        s->probes = true;
}

void locate_start(struct net_link *link)
{
    if (locate_is_named(link))
        resume_dial(link);
    else
        locate_check(link, &link->peer_address, true);
}

void locate_on_challenge(struct attempt *s)
{
    char text[SOCKET_TEXT_BYTES];
    struct net_link *link = locate_find_link(s);
    if (s->probes) {
        resume_on_probe_answered(s);
    } else if (link != NULL && link->creation == s->handshake.peer_creation) {
        /* Those attempts dial the guessed address, so a refusal there proves nothing. */
        attempt_end_resuming(s->net, link->conn);
        link->peer_address = s->address;
        link->reached = link->address_confirmed = true;
        socket_text(&s->address, text);
        log_write(&s->net->runtime->log, MESH_LOG_DEBUG, "peer address confirmed",
                  log_name("peer", mesh_str(link->peer)), log_name("address", mesh_str(text)));
    }
    attempt_end(s, NET_HANDSHAKE, REFUSAL_NONE);
}

static void locate_on_found(void *context, int error, const struct lookup_addresses *addresses)
{
    struct attempt *s = context;
    const struct net_link *link = locate_find_link(s);
    s->lookup = NULL;
    for (unsigned i = 0; link != NULL && error == 0 && i < addresses->count; i++) {
        union socket_address address = addresses->list[i];
        socket_set_port(&address, socket_port_of(&link->peer_address));
        locate_check(link, &address, false);
    }
    attempt_end(s, NET_UNREACHED, REFUSAL_NONE);
}

static void locate_resolve(const struct net_link *link)
{
    static const struct lookup_fns fns = {.found = locate_on_found, .closed = attempt_release};
    struct attempt *s = resume_create_attempt(link);
    if (s == NULL)
        return;
    s->checks = link->conn;
    s->deadline_ms = clock_now_ms() + LOOKUP_TIMEOUT_MS;
    s->lookup = lookup_start(link->net->deadline_timer.loop, names_host_text(link->peer), false, &fns, s);
}

void locate_log_failure(const struct net_link *link)
{
    if (!net_is_stopping(link->net))
        log_write(&link->net->runtime->log, MESH_LOG_INFO, "peer cannot be dialled back",
                  log_name("peer", mesh_str(link->peer)), log_number("port", socket_port_of(&link->peer_address)));
}

void locate_on_check_ended(const struct attempt *s)
{
    const struct net_link *link = s->probes ? NULL : locate_find_link(s);
    if (link != NULL && s->checks_source)
        locate_resolve(link);
    const struct attempt *other = s->net->attempts;
    while (other != NULL && other->checks != s->checks)
        other = other->next;
    if (link != NULL && other == NULL)
        locate_log_failure(link);
}
