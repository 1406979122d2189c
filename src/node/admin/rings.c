/* The mesh_admin functions ring, leave and drain, which show a capability's placement, preview a node's departure, and
 * hand this node's shards over. They run on helper threads. */
#include <stdlib.h>

#include "base/placement/ring.h"
#include "base/term/items.h"
#include "base/util/alloc.h"
#include "base/util/load.h"
#include "base/util/reason.h"
#include "node/admin/jobs.h"
#include "node/admin/view.h"
#include "node/core/leaving.h"
#include "node/core/membership.h"

/* ---- rings ------------------------------------------------------------------------------------------------------- */

static enum spawn_outcome rings_put_ring(const struct ring *ring, const struct cluster_view *view, mesh_buf *result)
{
    const uint32_t shards = ring_shards(ring);
    uint8_t *owners = must_calloc(shards, 2);
    mesh_term list;
    LOCAL_ITEMS(nodes);
    for (size_t i = 0; i < ring_nodes(ring); i++)
        ITEMS_ADD(&nodes, "%{name: ~b, weight: ~u, owned: ~u}", ring_name(ring, i), ring_weight(ring, i),
                  ring_owned(ring, i));
    for (uint32_t s = 0; s < shards; s++)
        store_be16(owners + 2 * (size_t)s, (uint16_t)ring_owner(ring, s));
    int rc = items_list(&nodes, &list);
    rc = rc ? rc
            : mesh_build(result, "%{shards: ~u, strategy: ~a, disagree: ~o, nodes: ~t, owners: ~b}", shards,
                         ring_strategy_name(view->strategy), view->disagree, list,
                         ((mesh_bytes){owners, 2 * (size_t)shards}));
    free(owners);
    return outcome_of(rc, result);
}

/* Builds the ring of the remaining nodes, in their original order. */
static int rings_build_rest(const struct ring *ring, const struct cluster_view *view, size_t leaver, struct ring **out)
{
    size_t count = ring_nodes(ring), n = 0;
    mesh_bytes *names = must_calloc(count, sizeof *names);
    uint32_t *weights = must_calloc(count, sizeof *weights);
    for (size_t i = 0; i < count; i++) {
        if (i == leaver)
            continue;
        names[n] = ring_name(ring, i);
        weights[n++] = ring_weight(ring, i);
    }
    int rc = ring_create(view->strategy, names, weights, n, ring_shards(ring), view->place, view->context, out);
    free(weights);
    free(names);
    return rc;
}

/* Compares the owners shard by shard. A node's gains are after - owned, plus the shards that it loses. */
static int rings_compare(const struct ring *ring, const struct ring *rest, size_t leaver, mesh_buf *result)
{
    uint32_t moved = 0, *gains = must_calloc(ring_nodes(ring), sizeof *gains);
    mesh_term list;
    for (uint32_t s = 0; s < ring_shards(ring); s++) {
        size_t before = ring_owner(ring, s), after = ring_owner(rest, s);
        after += after >= leaver;
        gains[after] += after != before;
        moved += after != before;
    }
    LOCAL_ITEMS(nodes);
    for (size_t i = 0; i < ring_nodes(ring); i++)
        ITEMS_ADD(&nodes, "%{name: ~b, owned: ~u, after: ~u, gains: ~u}", ring_name(ring, i), ring_owned(ring, i),
                  i == leaver ? 0 : ring_owned(rest, i < leaver ? i : i - 1), gains[i]);
    free(gains);
    const int rc = items_list(&nodes, &list);
    return rc ? rc : mesh_build(result, "%{moved: ~u, least: ~u, nodes: ~t}", moved, ring_owned(ring, leaver), list);
}

static enum spawn_outcome rings_put_leave(const struct ring *ring, const struct cluster_view *view, const char *node,
                                          mesh_buf *result)
{
    struct ring *rest;
    size_t leaver;
    if (!ring_find(ring, mesh_str(node), &leaver))
        return outcome_failed(MESH_EINVAL, "the node has no shards of this capability", result);
    if (ring_nodes(ring) == 1)
        return outcome_failed(MESH_EINVAL, "no other node has this capability", result);
    int rc = rings_build_rest(ring, view, leaver, &rest);
    if (rc != MESH_OK) /* MESH_EINVAL: a custom placement function is unavailable, or its result is invalid */
        return rc == MESH_EINVAL ? outcome_failed(rc, NULL, result) : outcome_of(rc, result);
    rc = rings_compare(ring, rest, leaver, result);
    ring_release(rest);
    return outcome_of(rc, result);
}

/* Replies with a capability's ring or, unless leaver is NULL, with the effect of that node's departure. */
static enum spawn_outcome rings_reply(struct functions *f, const char *capability, const char *leaver, mesh_buf *result)
{
    struct cluster_view view;
    struct ring *ring = NULL;
    if (!view_placement(f->node, capability, &view, &ring))
        return outcome_failed(MESH_ENOCAPABILITY, NULL, result);
    if (ring == NULL)
        return outcome_failed(MESH_ENOCAPABILITY,
                              view.nodes == 0 ? "all nodes are releasing this capability"
                                              : "this node does not have the capability's custom placement strategy",
                              result);
    const enum spawn_outcome outcome =
        leaver != NULL ? rings_put_leave(ring, &view, leaver, result) : rings_put_ring(ring, &view, result);
    ring_release(ring);
    return outcome;
}

enum spawn_outcome admin_ring(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct name_argument name;
    return arguments_name(args, &name) ? rings_reply(f, name.text, NULL, result) : outcome_badarg(result);
}

enum spawn_outcome admin_leave(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct name_argument name, node;
    return arguments_name_node(args, &name, &node) ? rings_reply(f, name.text, node.text, result)
                                                   : outcome_badarg(result);
}

/* ---- drain ------------------------------------------------------------------------------------------------------- */

/* Fails with MESH_ENOCAPABILITY if no other node has one of this node's capabilities. */
static int rings_check_takers(struct mesh_node *node, mesh_reason *why)
{
    mesh_names *own = NULL;
    int rc = capabilities_names(&node->capabilities, &own);
    for (size_t i = 0; rc == MESH_OK && i < own->count; i++)
        if (!membership_has_taker(node->membership, own->name[i]))
            rc = reason_set(why, MESH_ENOCAPABILITY, "no other node has %s: the state of its processes would be lost",
                            own->name[i]);
    mesh_names_free(own);
    return rc;
}

/* [TimeoutMs], or [TimeoutMs, force] to drain even the last node of a capability. */
enum spawn_outcome admin_drain(struct functions *f, mesh_term args, mesh_buf *result)
{
    uint32_t timeout_ms;
    mesh_reason why = {0};
    bool forced;
    if (!arguments_timeout(args, &timeout_ms, &forced))
        return outcome_badarg(result);
    int rc = forced ? MESH_OK : rings_check_takers(f->node, &why);
    if (rc == MESH_OK && !view_stats(f->node).draining)
        log_text(&f->node->runtime.log, MESH_LOG_INFO, "drain started by operator");
    if (rc == MESH_OK)
        rc = leaving_drain(f->node, timeout_ms, forced, &why);
    if (rc == MESH_OK && !forced) /* the other nodes may have gone during the drain */
        rc = rings_check_takers(f->node, &why);
    if (rc == MESH_ETIMEOUT && atomic_load_explicit(&f->node->runtime.stopping, memory_order_acquire))
        return outcome_failed(MESH_ESTOPPING, NULL, result);
    return rc == MESH_OK ? OUTCOME_BUILD(result, ":ok")
                         : outcome_failed(rc, why.text[0] != '\0' ? why.text : NULL, result);
}
