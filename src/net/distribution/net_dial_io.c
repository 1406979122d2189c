/* Outgoing connections, on worker 0. A *dial request* lasts from net_dial until a link to that name is up or no attempt
 * is left. It waits if its attempt loses to the peer's own, or if an old link is still ending. It also survives a few
 * attempts that are reset, remembers the link number that they offered, and holds the next protection and cookie to try
 * (fallback.h).
 *
 * A request looks its host up once, before its first attempt. A slow resolver therefore uses up neither the deadlines
 * of epmd and the handshake, nor the room for handshakes. */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/log/limits.h"
#include "base/util/random.h"
#include "base/util/threads/descriptors.h"
#include "net/distribution/codec/flags.h"
#include "net/distribution/net_io.h"

enum { DIAL_YIELD_MS = 500 }; /* the delay before a redial, after the peer's simultaneous dial has won */

struct dial_request *dial_find(struct net *net, const char *name)
{
    LIST_FOR_EACH (struct dial_request, request, &net->dials, in)
        if (strcmp(request->name, name) == 0)
            return request;
    return NULL;
}

static void dial_release(struct dial_request *request)
{
    assert(request->holds > 0);
    if (--request->holds == 0)
        free(request);
}

static void dial_cancel_lookup(struct dial_request *request)
{
    if (request->lookup != NULL)
        lookup_cancel(request->lookup);
    request->lookup = NULL;
}

static void dial_remove(struct dial_request *request)
{
    assert(request->net->dial_count > 0);
    list_unlink(&request->in);
    request->net->dial_count--;
    dial_cancel_lookup(request);
    dial_release(request);
}

static void dial_report_failure(struct net *net, const char *name, enum net_end_reason why)
{
    const struct net_reason reason = {.why = why};
    net->ops->dial_failed(net->context, name, &reason);
}

static void dial_fail(struct dial_request *request, struct net_reason reason)
{
    struct net *net = request->net;
    reason.why = descriptors_exhausted(reason.error) ? NET_DESCRIPTORS : reason.why;
    reason.error = reason.why == NET_TIMEOUT ? -ETIMEDOUT : reason.error;
    reason.registered = request->registered;
    reason.connected = request->connected;
    net->ops->dial_failed(net->context, request->name, &reason);
    dial_remove(request);
}

bool dial_fall_back(struct attempt *s, struct net_reason *reason)
{
    const struct tls *tls = s->channel.tls;
    const struct fallback_failure failure = {.refusal = reason->refusal,
                                             .heard = tls != NULL ? tls->got_bytes : s->heard,
                                             .timed_out = reason->why == NET_TIMEOUT,
                                             .proved = s->handshake.state == HANDSHAKE_AWAITS_ACK};
    struct dial_request *request = dial_find(s->net, s->name);
    if (request == NULL)
        return false;
    request->plan = s->plan;
    const enum fallback_verdict verdict = fallback_next(&request->plan, protection_options_of(s), failure);
    if (!s->plan.is_probe)
        request->before_probe = *reason;
    else if (verdict == FALLBACK_FAILED || s->plan.rejected)
        *reason = request->before_probe;
    reason->mismatch = verdict == FALLBACK_MISMATCH;
    reason->wrong_cookie = reason->mismatch && !s->plan.is_probe && fallback_is_wrong_cookie(&s->plan, failure);
    reason->serving_state = tls != NULL && !s->heard ? tls->serving_state : s->handshake.peer_serving_state;
    return verdict == FALLBACK_RETRY;
}

static void dial_try(struct net *net, struct dial_request *request);

void dial_continue(struct net *net, const char *name, bool retry, struct net_reason reason)
{
    struct dial_request *request = dial_find(net, name);
    if (request == NULL || peers_find(&net->peers, mesh_str(name)) != NULL)
        return; /* another attempt is in progress, and its end calls this again */
    if (net_is_stopping(net)) {
        dial_fail(request, (struct net_reason){.why = NET_STOPPING});
    } else if (retry) {
        dial_try(net, request);
    } else if (reason.refusal == REFUSAL_PEER_NOK) {
        uint64_t until = clock_now_ms() + HANDSHAKE_TIMEOUT_MS; /* the peer's own dial has won, so wait for that */
        request->deadline_ms = until < request->deadline_ms ? until : request->deadline_ms;
        request->redial_ms = clock_now_ms() + DIAL_YIELD_MS;
    } else {
        dial_fail(request, reason);
    }
}

void dial_complete(struct net *net, const char *name)
{
    struct dial_request *request = dial_find(net, name);
    if (request != NULL)
        dial_remove(request);
}

void dial_check_deadlines(struct net *net, uint64_t now_ms)
{
    LIST_FOR_EACH_SAFE (struct dial_request, request, &net->dials, in) {
        if (request->deadline_ms <= now_ms) {
            dial_fail(request, (struct net_reason){.why = NET_TIMEOUT});
        } else if (request->redial_ms != 0 && request->redial_ms <= now_ms) {
            request->redial_ms = 0;
            dial_try(net, request);
        }
    }
}

void dial_stop(struct net *net)
{
    LIST_FOR_EACH_SAFE (struct dial_request, request, &net->dials, in)
        dial_fail(request, (struct net_reason){.why = NET_STOPPING});
}

static bool dial_is_restricted(const struct net_dial_options *o)
{
    return o->creation != 0 || o->predecessor != 0;
}

bool dial_accepts_creation(const struct attempt *s)
{
    const struct dial_request *request = s->resumed_first == 0 ? dial_find(s->net, s->name) : NULL;
    const struct net_dial_options *o = request != NULL ? &request->options : &s->dial_options;
    const struct handshake *h = &s->handshake;
    const bool is_lone = h->peer_serving_state == HANDSHAKE_NEWCOMER && !(h->peer_flags & DIST_IS_JOINING);
    const bool is_successor = o->predecessor != 0 && o->predecessor != h->peer_creation && is_lone;
    return !dial_is_restricted(o) || (o->creation != 0 && o->creation == h->peer_creation) || is_successor;
}

static void dial_on_connected(void *context, int fd, const union socket_address *address)
{
    struct attempt *s = context;
    s->connector = NULL;
    if (fd < 0) {
        attempt_fail(s, fd, NET_UNREACHED, REFUSAL_NONE);
        return;
    }
    struct dial_request *request = dial_find(s->net, s->name);
    if (request != NULL)
        request->connected = true;
    s->address = *address;
    attempt_start_handshake(s, fd);
}

static const struct connect_fns dial_connect_fns = {.connected = dial_on_connected, .closed = attempt_release};

void dial_connect(struct attempt *s, uint16_t port)
{
    assert(s->stage == ATTEMPT_LOOKUP && s->query == NULL && s->listing == NULL);
    s->stage = ATTEMPT_CONNECTING;
    s->handles++;
    s->connector = connect_start(s->net->deadline_timer.loop, &s->addresses, port, &dial_connect_fns, s);
}

static void dial_begin(struct net *net, struct dial_request *request, uint32_t challenge)
{
    const char *name = request->name;
    struct attempt *s = attempt_create(net, challenge);
    s->dialling = true;
    s->plan = request->plan;
    s->addresses = request->addresses;
    s->dial_options = request->options;
    request->registered = request->connected = false;
    memcpy(s->name, name, strlen(name));
    net_count(&net->dialled, 1);
    const uint16_t port = request->options.endpoint.port;
    if (net->options.no_epmd || port != 0)
        dial_connect(s, port != 0 ? port : net->options.dial_port);
    else
        port_find(s);
}

static bool dial_is_ending(struct net *net, const char *name)
{
    struct net_link *link = net->links;
    while (link != NULL && strcmp(link->peer, name) != 0)
        link = link->next;
    return link == NULL || atomic_load_explicit(&link->end_requested, memory_order_relaxed);
}

/* Appends the endpoint's address to the request's addresses, so that it is tried last. Returns false if the endpoint
 * has no address. */
static bool dial_append_endpoint(struct dial_request *request)
{
    struct lookup_addresses *all = &request->addresses, known;
    if (!lookup_parse(request->options.endpoint.address, &known))
        return false;
    all->count -= all->count == LOOKUP_ADDRESSES_MAX;
    all->list[all->count++] = known.list[0];
    return true;
}

static void dial_on_found(void *context, int error, const struct lookup_addresses *addresses)
{
    struct dial_request *request = context;
    struct net *net = request->net;
    assert(request->in.next != NULL && request->lookup != NULL); /* removing a request cancels its lookup */
    request->lookup = NULL;
    request->addresses = *addresses;
    if (dial_append_endpoint(request))
        error = 0;
    request->deadline_ms = clock_now_ms() + NET_DIAL_MS;
    /* After a failed lookup, continue only if the peer has connected meanwhile. */
    if (error == 0 || peers_find(&net->peers, mesh_str(request->name)) != NULL)
        dial_try(net, request);
    else
        dial_fail(request, (struct net_reason){.why = NET_UNRESOLVED, .error = error});
}

static void dial_on_lookup_closed(void *context)
{
    struct dial_request *request = context;
    struct net *net = request->net;
    dial_release(request);
    net_note_closed(net);
}

static void dial_look_up(struct net *net, struct dial_request *request)
{
    static const struct lookup_fns fns = {.found = dial_on_found, .closed = dial_on_lookup_closed};
    dial_cancel_lookup(request);
    request->holds++;
    net->open_count++;
    request->deadline_ms = clock_now_ms() + LOOKUP_TIMEOUT_MS + NET_DIAL_MS;
    request->lookup = lookup_start(net->deadline_timer.loop, names_host_text(request->name), request->options.untrusted,
                                   &fns, request);
}

static void dial_try(struct net *net, struct dial_request *request)
{
    const char *name = request->name;
    uint32_t challenge;
    if (request->lookup != NULL)
        return;
    if (request->addresses.count == 0 && peers_find(&net->peers, mesh_str(name)) == NULL &&
        strcmp(name, net->options.name) != 0) {
        dial_look_up(net, request);
        return;
    }
    if (random_bytes(&challenge, sizeof challenge) != MESH_OK) {
        dial_fail(request, (struct net_reason){.why = NET_BROKEN});
        return;
    }
    switch (peers_dial(&net->peers, mesh_str(name), ++net->last_conn, challenge)) {
    case PEERS_GO:
        dial_begin(net, request, challenge);
        return;
    case PEERS_IS_PENDING:
        return;
    case PEERS_IS_UP:
        if (!dial_is_ending(net, name))
            dial_remove(request);
        return; /* if the old link is ending, the request stays and dials again after that end */
    case PEERS_FULL:
        limit_reached(net->runtime->limits, LIMIT_CONNECTING);
        dial_fail(request, (struct net_reason){.why = NET_FULL});
        return;
    case PEERS_IS_SELF:
        dial_fail(request, (struct net_reason){.why = NET_NAME});
        return;
    }
}

/* Gives a running request an endpoint. An attempt that has not connected begins again, because it may be waiting for an
 * address that the node has left. This may end the request. */
static void dial_redirect(struct dial_request *request, const struct net_endpoint *endpoint)
{
    request->options.endpoint = *endpoint;
    struct attempt *s = request->net->attempts;
    while (s != NULL && !(s->dialling && s->resumes == 0 && s->checks == 0 && strcmp(s->name, request->name) == 0))
        s = s->next;
    if (s == NULL || (s->stage != ATTEMPT_LOOKUP && s->stage != ATTEMPT_CONNECTING))
        return;
    request->addresses.count = 0; /* the next attempt looks a host name up again */
    (void)lookup_parse(names_host_text(request->name), &request->addresses);
    attempt_fail(s, -ECONNABORTED, NET_TIMEOUT, REFUSAL_NONE);
}

void dial_add(struct net *net, const char *name, struct net_dial_options options)
{
    const mesh_bytes bytes = mesh_str(name);
    if (net_is_stopping(net)) {
        dial_report_failure(net, name, NET_STOPPING);
        return;
    }
    if (!names_valid_node(bytes)) {
        dial_report_failure(net, name, NET_NAME);
        return;
    }
    struct dial_request *request = dial_find(net, name);
    if (request != NULL) {
        const bool gains_trust = request->options.untrusted && !options.untrusted;
        request->options.untrusted &= options.untrusted;
        if (dial_is_restricted(&request->options)) {
            request->options.creation = options.creation;
            request->options.predecessor = options.predecessor;
        }
        if (gains_trust && request->lookup != NULL)
            dial_look_up(net, request);
        if (options.endpoint.port != 0 || options.endpoint.address[0] != '\0')
            dial_redirect(request, &options.endpoint);
        return;
    }
    if (net->dial_count == NET_DIALS_MAX) {
        limit_reached(net->runtime->limits, LIMIT_CONNECTING);
        dial_report_failure(net, name, NET_FULL);
        return;
    }
    request = must_calloc(1, sizeof *request);
    request->net = net;
    request->holds = 1;
    request->options = options;
    if (!lookup_parse(names_host_text(name), &request->addresses) && options.skips_lookup)
        (void)dial_append_endpoint(request);
    memcpy(request->name, bytes.data, bytes.len);
    request->deadline_ms = clock_now_ms() + NET_DIAL_MS;
    list_append(&net->dials, &request->in);
    net->dial_count++;
    net_start_deadline_timer(net);
    dial_try(net, request);
}
