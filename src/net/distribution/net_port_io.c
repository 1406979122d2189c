/* Asks a peer's epmd for the port that an attempt dials. Runs on worker 0.
 *
 * Each query is a connection to one thread on the peer's machine. If N nodes start there and each dial asks alone, that
 * thread has N * N queries to answer with one N-th of the CPU time, and the dials time out. So only a few attempts ask
 * the same host at once. All further ones share one request for its *listing*, which has the ports of all its nodes.
 * The slower an epmd is, the more dials share each answer.
 *
 * A listing only saves queries. It may be older than an attempt that joined it late, so an attempt whose node it lacks
 * asks alone. */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "net/distribution/net_io.h"

enum { PORT_QUERIES_MAX = 2 }; /* the most concurrent queries to one host; further attempts share a listing */

/* A request for a host's listing. It lasts while an attempt waits for it, and counts in net->open_count. */
struct port_listing {
    struct net *net;
    struct epmd_query *query; /* the running query; NULL once it has ended */
    size_t waiters;           /* the number of attempts that wait for this listing */
};

static mesh_bytes port_alive_of(const struct attempt *s)
{
    return (mesh_bytes){s->name, strcspn(s->name, "@")};
}

static struct epmd_query *port_query(const struct attempt *s, mesh_bytes alive, const struct epmd_query_fns *fns,
                                     void *context)
{
    const struct net *net = s->net;
    return epmd_query_start_at(net->deadline_timer.loop, &s->addresses, net->options.epmd_port, alive, fns, context);
}

static void port_on_found(struct attempt *s, uint16_t port)
{
    struct dial_request *request = dial_find(s->net, s->name);
    if (request != NULL)
        request->registered = true;
    dial_connect(s, port);
}

/* ---- a query for one node ---- */

static void port_on_answered(void *context, int error, mesh_bytes reply)
{
    struct attempt *s = context;
    struct epmd_node node;
    enum refusal why = REFUSAL_NONE;
    assert(s->stage == ATTEMPT_LOOKUP);
    s->query = NULL;
    if (error != 0) {
        attempt_fail(s, error, NET_HOST, REFUSAL_NONE);
        return;
    }
    const enum epmd_read answer = epmd_read_lookup(reply, port_alive_of(s), &node, &why);
    if (answer == EPMD_COMPLETE)
        port_on_found(s, node.port);
    else if (answer == EPMD_DENIED)
        attempt_end(s, NET_UNKNOWN, REFUSAL_NONE);
    else
        attempt_end(s, NET_HOST, why != REFUSAL_NONE ? why : REFUSAL_LENGTH);
}

static void port_ask_alone(struct attempt *s)
{
    static const struct epmd_query_fns fns = {.answered = port_on_answered, .closed = attempt_release};
    s->handles++;
    s->query = port_query(s, port_alive_of(s), &fns, s);
}

/* ---- a shared listing ---- */

void port_leave_listing(struct attempt *s)
{
    struct port_listing *listing = s->listing;
    assert(listing->waiters > 0);
    s->listing = NULL;
    if (--listing->waiters == 0 && listing->query != NULL)
        epmd_query_cancel(listing->query);
}

static void port_on_listed(void *context, int error, mesh_bytes reply)
{
    struct port_listing *listing = context;
    listing->query = NULL;
    while (listing->waiters > 0) { /* ending an attempt can end others, so each search starts from the head */
        struct attempt *s = listing->net->attempts;
        while (s->listing != listing)
            s = s->next;
        port_leave_listing(s);
        const uint16_t port = error == 0 ? epmd_find_port(reply, port_alive_of(s)) : 0;
        if (port != 0)
            port_on_found(s, port);
        else if (error == 0 || error == -EMSGSIZE)
            port_ask_alone(s);
        else
            attempt_fail(s, error, NET_HOST, REFUSAL_NONE);
    }
}

static void port_on_listing_closed(void *context)
{
    struct port_listing *listing = context;
    struct net *net = listing->net;
    assert(listing->waiters == 0);
    free(listing);
    net_note_closed(net);
}

static struct port_listing *port_request_listing(const struct attempt *s)
{
    static const struct epmd_query_fns fns = {.answered = port_on_listed, .closed = port_on_listing_closed};
    struct port_listing *listing = must_calloc(1, sizeof *listing);
    listing->net = s->net;
    listing->net->open_count++;
    listing->query = port_query(s, (mesh_bytes){NULL, 0}, &fns, listing);
    return listing;
}

void port_find(struct attempt *s)
{
    struct port_listing *listing = NULL;
    size_t queries = 0;
    for (const struct attempt *other = s->net->attempts; other != NULL && listing == NULL; other = other->next) {
        const bool shares = other->listing != NULL && other->listing->query != NULL;
        if ((shares || other->query != NULL) && strcmp(names_host_text(other->name), names_host_text(s->name)) == 0) {
            listing = other->listing;
            queries++;
        }
    }
    if (listing == NULL && queries < PORT_QUERIES_MAX) {
        port_ask_alone(s);
        return;
    }
    s->listing = listing != NULL ? listing : port_request_listing(s);
    s->listing->waiters++;
}
