/* Prevention of overlapping partitions in the global name server. A node that loses a connection notifies all known
 * nodes. Each forwards the notice once and asks the lost node to disconnect; that disconnect is not announced again.
 *
 * This applies to BEAM nodes only. C nodes may overlap, because a shard has one holder in any topology. The loss of a C
 * node is not announced, and a BEAM's notice about a C node is ignored. Nor is a failed dial announced, since it does
 * not reveal the kind of the node; a BEAM node reports its own. */
#include "net/otp/global_state.h"

#include <stdlib.h>

#include "base/term/local_buf.h"
#include "base/util/alloc.h"

/* A received notice that node A lost its connection to node B. */
struct lost {
    struct lost *next;
    int64_t incarnation, op; /* node A's incarnation, and the sequence number that it gave the notice */
    uint64_t until_ms;
    char a[NAME_MAX_BYTES + 1], b[NAME_MAX_BYTES + 1];
};

bool lost_prevents_overlap(const struct global *g)
{
    return !g->config.overlapping && !g->closing;
}

/* Sends a message to every connected peer that is known or in a session, apart from the node `except`. */
static void lost_multicast(struct global *g, mesh_bytes except, mesh_term message)
{
    for (struct peer_state *p = g->peers; p; p = p->next) {
        if (!p->up || !(p->known || p->pending) || bytes_equal_text(except, p->name))
            continue;
        LOCAL_BUF(copy);
        global_info(g, p, mesh_put_term(&copy, message), &copy);
    }
}

void lost_announce(struct global *g, mesh_bytes node)
{
    LOCAL_BUF(message);
    if (mesh_build(&message, "{:lost_connection, ~a, ~i, ~i, ~a}", service_self(g->service), g->incarnation,
                   ++g->last_op, node) == MESH_OK)
        lost_multicast(g, node, mesh_buf_term(&message));
}

void lost_expire(struct global *g)
{
    size_t count = 0;
    for (struct lost **at = &g->lost; *at;) {
        struct lost *l = *at;
        if (l->until_ms <= g->now_ms || ++count > GLOBAL_LOST_MAX) {
            *at = l->next;
            free(l);
        } else {
            at = &l->next;
        }
    }
}

/* Records the notice that node `a` has lost node `b`. Returns false if that notice or a later one is known. */
static bool lost_is_new(struct global *g, mesh_bytes a, mesh_bytes b, int64_t incarnation, int64_t op)
{
    struct lost *l = g->lost;
    while (l && !(bytes_equal_text(a, l->a) && bytes_equal_text(b, l->b)))
        l = l->next;
    if (l && l->incarnation == incarnation && op <= l->op)
        return false;
    if (!l) {
        l = must_calloc(1, sizeof *l);
        memcpy(l->a, a.data, a.len);
        memcpy(l->b, b.data, b.len);
        l->next = g->lost;
        g->lost = l;
    }
    l->incarnation = incarnation;
    l->op = op;
    l->until_ms = g->now_ms + GLOBAL_LOST_MS;
    lost_expire(g);
    return true;
}

void lost_connection(struct global *g, mesh_term message)
{
    mesh_bytes a, b;
    int64_t incarnation, op;
    if (mesh_match(message, "{:lost_connection, ~a, ~i, ~i, ~a}", &a, &incarnation, &op, &b) != MESH_OK ||
        !names_valid_node(a) || !names_valid_node(b))
        return;
    struct peer_state *p = peer_find(g, global_is_self(g, b) ? a : b);
    if ((p && p->is_mesh) || !lost_prevents_overlap(g) || !lost_is_new(g, a, b, incarnation, op))
        return;
    lost_multicast(g, a, message);
    if (!p || !(p->known || p->pending))
        return;
    LOCAL_BUF(request);
    global_info(g, p, mesh_build(&request, "{:remove_connection, ~a}", service_self(g->service)), &request);
    global_node_down(g, p);
    p->removing = true;
}

void lost_remove(struct global *g, mesh_bytes node)
{
    struct peer_state *p = peer_find(g, node);
    if (!p || !(p->known || p->pending))
        return;
    g->service->actions->disconnect(g->service->context, node);
    global_node_down(g, p);
    p->removing = true;
}

void lost_fini(struct global *g)
{
    while (g->lost) {
        struct lost *l = g->lost;
        g->lost = l->next;
        free(l);
    }
}
