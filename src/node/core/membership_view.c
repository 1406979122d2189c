/* Read-only queries of a node's view of the cluster. Each copies its result out under membership->lock. */
#include "node/core/membership_view.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/runtime.h"
#include "base/placement/phash2.h"
#include "base/placement/ring.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/threads/wait.h"
#include "node/core/calls/pending_calls.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/name_list.h"

bool membership_has_changed(struct membership *m, uint64_t *seen)
{
    pthread_mutex_lock(&m->lock);
    bool changed = m->runner.running || m->runner.changed || m->runner.runs != *seen;
    if (!m->runner.running)
        *seen = m->runner.runs;
    pthread_mutex_unlock(&m->lock);
    return changed;
}

int membership_nodes_for(struct membership *m, const char *capability, mesh_names **names)
{
    mesh_bytes views[CLUSTER_MEMBERS_MAX];
    char **list = must_calloc(CLUSTER_MEMBERS_MAX, sizeof *list);
    pthread_mutex_lock(&m->lock);
    const uint32_t count = cluster_nodes(m->cluster, mesh_str(capability), views);
    for (uint32_t i = 0; i < count; i++)
        list[i] = must_copy(views[i].data, views[i].len);
    pthread_mutex_unlock(&m->lock);
    return name_list_take_sorted(list, count, names);
}

int membership_names(struct membership *m, mesh_names **names)
{
    char **list = must_calloc(CLUSTER_CAPABILITIES_MAX, sizeof *list);
    size_t count = 0;
    bool exists = true;
    pthread_mutex_lock(&m->lock);
    for (uint32_t i = 0; exists && count < CLUSTER_CAPABILITIES_MAX; i++) {
        mesh_bytes name = cluster_capability_name(m->cluster, i, &exists);
        if (name.len > 0)
            list[count++] = must_copy(name.data, name.len);
    }
    pthread_mutex_unlock(&m->lock);
    return name_list_take_sorted(list, count, names);
}

int membership_registrants(struct membership *m, const char *capability, const char *self, mesh_names **names)
{
    char **list = must_calloc(CLUSTER_MEMBERS_MAX + 1, sizeof *list);
    size_t count = 0;
    if (self != NULL)
        list[count++] = must_strdup(self);
    pthread_mutex_lock(&m->lock);
    for (uint16_t peer = 0; peer < CLUSTER_MEMBERS_MAX; peer++)
        if (m->links[peer] != NULL && cluster_peer_has(m->cluster, mesh_str(capability), peer))
            list[count++] = must_strdup(m->links[peer]->self.node);
    pthread_mutex_unlock(&m->lock);
    return name_list_take_sorted(list, count, names);
}

/* Gets the shard count of a capability that some node serves. Requires the lock. */
static int membership_count_shards(struct membership *m, mesh_bytes capability, uint32_t *shards)
{
    struct cluster_view sight;
    if (!cluster_get_view(m->cluster, capability, &sight) || sight.nodes == 0)
        return MESH_ENOCAPABILITY;
    *shards = sight.shards;
    return MESH_OK;
}

int membership_shards(struct membership *m, const char *capability, uint32_t *shards)
{
    pthread_mutex_lock(&m->lock);
    int rc = membership_count_shards(m, mesh_str(capability), shards);
    pthread_mutex_unlock(&m->lock);
    return rc;
}

bool membership_has_capability(void *context, const char *name)
{
    uint32_t shards;
    return membership_shards(context, name, &shards) == MESH_OK;
}

bool membership_is_discovering(struct membership *m)
{
    pthread_mutex_lock(&m->lock);
    const bool discovers = cluster_is_discovering(m->cluster);
    pthread_mutex_unlock(&m->lock);
    return discovers;
}

bool membership_has_taker(struct membership *m, const char *capability)
{
    mesh_names *nodes = NULL;
    bool found = membership_nodes_for(m, capability, &nodes) != MESH_OK;
    for (size_t i = 0; !found && i < nodes->count; i++)
        found = strcmp(nodes->name[i], m->runtime->name) != 0;
    free(nodes);
    return found;
}

/* Gets a shard's owner according to the ring. If there is no ring, gets its last known holder. Requires the lock. */
static int membership_find_owner(struct membership *m, mesh_bytes capability, uint32_t shard, mesh_bytes *name)
{
    uint32_t shards = 0;
    int rc = membership_count_shards(m, capability, &shards);
    if (rc != MESH_OK || shard >= shards)
        return rc != MESH_OK ? rc : MESH_EINVAL;
    const struct ring *ring = cluster_ring(m->cluster, capability);
    *name = ring != NULL ? ring_name(ring, ring_owner(ring, shard)) : cluster_holder(m->cluster, capability, shard);
    return name->len > 0 ? MESH_OK : MESH_ENOCAPABILITY;
}

int membership_owner(struct membership *m, const char *capability, uint32_t shard, char *owner, size_t size)
{
    mesh_bytes name;
    pthread_mutex_lock(&m->lock);
    int rc = membership_find_owner(m, mesh_str(capability), shard, &name);
    if (rc == MESH_OK && name.len >= size)
        rc = MESH_ETOOBIG;
    if (rc == MESH_OK)
        bytes_to_text(owner, name);
    pthread_mutex_unlock(&m->lock);
    return rc;
}

static int membership_compare_links(const void *a, const void *b)
{
    return strcmp(((const struct membership_link *)a)->node, ((const struct membership_link *)b)->node);
}

struct membership_link *membership_links(struct membership *m, size_t *count)
{
    struct membership_link *links = must_calloc(CLUSTER_MEMBERS_MAX, sizeof *links);
    size_t n = 0;
    pthread_mutex_lock(&m->lock);
    for (size_t slot = 0; slot < CLUSTER_MEMBERS_MAX; slot++) {
        const struct node_link *link = m->links[slot];
        if (link == NULL)
            continue;
        memcpy(links[n].node, link->self.node, MESH_NAME_SIZE);
        links[n].creation = link->self.creation;
        links[n++].kind = link->kind;
    }
    pthread_mutex_unlock(&m->lock);
    qsort(links, n, sizeof *links, membership_compare_links);
    *count = n;
    return links;
}

static void membership_copy_name(char out[MESH_NAME_SIZE], mesh_bytes name)
{
    snprintf(out, MESH_NAME_SIZE, "%.*s", (int)name.len, name.len > 0 ? (const char *)name.data : "");
}

bool membership_busy_node(struct membership *m, const mesh_store_key *key, char node[MESH_NAME_SIZE])
{
    struct cluster_key k = {mesh_str(key->capability), mesh_str(key->module), key->id, 0};
    uint32_t shards;
    pthread_mutex_lock(&m->lock);
    if (membership_count_shards(m, k.capability, &shards) == MESH_OK)
        k.shard = phash2_range(k.id, shards);
    const mesh_bytes name = cluster_busy_node(m->cluster, &k);
    membership_copy_name(node, name);
    pthread_mutex_unlock(&m->lock);
    return name.len > 0;
}

struct membership_move *membership_moves(struct membership *m, size_t *count)
{
    struct cluster_move *seen = must_calloc(MEMBERSHIP_MOVES_MAX, sizeof *seen);
    struct membership_move *moves = must_calloc(MEMBERSHIP_MOVES_MAX, sizeof *moves);
    pthread_mutex_lock(&m->lock);
    *count = cluster_moves(m->cluster, seen, MEMBERSHIP_MOVES_MAX);
    for (size_t i = 0; i < *count; i++) {
        membership_copy_name(moves[i].capability, seen[i].capability);
        membership_copy_name(moves[i].from, seen[i].from);
        membership_copy_name(moves[i].to, seen[i].to);
        moves[i].shards = seen[i].shards;
    }
    pthread_mutex_unlock(&m->lock);
    free(seen);
    return moves;
}

bool membership_placement(struct membership *m, const char *capability, struct cluster_view *sight, struct ring **ring)
{
    pthread_mutex_lock(&m->lock);
    bool any = cluster_get_view(m->cluster, mesh_str(capability), sight);
    const struct ring *view = any && ring != NULL ? cluster_ring(m->cluster, mesh_str(capability)) : NULL;
    if (ring != NULL)
        *ring = view != NULL ? ring_hold((struct ring *)view) : NULL;
    pthread_mutex_unlock(&m->lock);
    return any;
}

void membership_read_stats(struct membership *m, struct membership_stats *stats)
{
    pthread_mutex_lock(&m->lock);
    *stats = m->stats;
    stats->draining = m->draining;
    stats->drained = m->drained;
    stats->requests = m->requests.count;
    stats->parked = m->requests.parked_count;
    uint16_t slot = 0;
    for (struct pending_calls *calls; (calls = pending_tables_next(&m->pending, &slot)) != NULL;)
        pending_add_stats(calls, stats);
    cluster_read_stats(m->cluster, &stats->cluster);
    pthread_mutex_unlock(&m->lock);
}

/* Whether the runner is idle and no shard is moving. Requires the lock. */
static bool membership_is_settled(struct membership *m)
{
    struct cluster_stats stats;
    cluster_read_stats(m->cluster, &stats);
    return !m->runner.running && stats.synced && !stats.boots && stats.claiming == 0 && stats.releasing == 0;
}

int membership_await(struct membership *m, uint64_t links, uint32_t timeout_ms)
{
    const uint64_t until_ns = clock_now_ns() + (uint64_t)timeout_ms * 1000000;
    int rc = 0;
    pthread_mutex_lock(&m->lock);
    while (rc == 0 && !m->closed && (m->stats.links < links || !membership_is_settled(m)))
        rc = wait_for_change(&m->changed, &m->lock, until_ns);
    bool closed = m->closed;
    pthread_mutex_unlock(&m->lock);
    return closed ? MESH_ESTOPPING : rc == 0 ? MESH_OK : MESH_ETIMEOUT;
}
