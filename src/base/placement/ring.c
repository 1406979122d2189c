/* Construction of placement rings: validates the arguments, sorts the nodes, and lets a strategy place the shards.
 *
 * One allocation contains struct ring, the names, the weights and owned counts, the owners, and the names' bytes.
 * It is at most about 1.2 MB, and may fail because peers choose its size. */
#include <assert.h>
#include <stdatomic.h>
#include <stdlib.h>

#include <mesh/error.h>

#include "base/placement/capped.h"
#include "base/placement/ring.h"
#include "base/util/bytes.h"

struct ring {
    atomic_uint references;
    uint32_t shards;
    size_t count;
    mesh_bytes *names; /* this and the following pointers point into the ring's allocation */
    uint32_t *weights, *owned;
    uint16_t *owners;
};

struct ring_entry {
    mesh_bytes name;
    uint32_t weight;
};

const char *ring_strategy_name(enum mesh_strategy which)
{
    static const char *const names[] = {[MESH_CAPPED] = "capped", [MESH_MODULO] = "modulo", [MESH_CUSTOM] = "custom"};
    return (size_t)which < sizeof names / sizeof *names ? names[which] : NULL;
}

static bool ring_valid(const mesh_bytes *nodes, const uint32_t *weights, size_t count, uint32_t shards)
{
    if (nodes == NULL || count == 0 || count > RING_NODES_MAX || shards == 0 || shards > RING_SHARDS_MAX)
        return false;
    for (size_t i = 0; i < count; i++) {
        if (nodes[i].data == NULL || nodes[i].len == 0 || nodes[i].len > RING_NAME_MAX_BYTES)
            return false;
        if (weights != NULL && (weights[i] == 0 || weights[i] > RING_WEIGHT_MAX))
            return false;
    }
    return true;
}

/* Allocates a ring with a copy of the nodes, and no owners yet. */
static struct ring *ring_allocate(const struct ring_entry *entries, size_t count, uint32_t shards)
{
    size_t text_bytes = 0;
    for (size_t i = 0; i < count; i++)
        text_bytes += entries[i].name.len;
    struct ring *ring = calloc(1, sizeof *ring + count * (sizeof *ring->names + 2 * sizeof *ring->owned) +
                                      shards * sizeof *ring->owners + text_bytes);
    if (ring == NULL)
        return NULL;
    ring->shards = shards;
    ring->count = count;
    ring->names = (mesh_bytes *)(ring + 1);
    ring->weights = (uint32_t *)(ring->names + count);
    ring->owned = ring->weights + count;
    ring->owners = (uint16_t *)(ring->owned + count);
    uint8_t *text = (uint8_t *)(ring->owners + shards);
    for (size_t i = 0; i < count; i++) {
        ring->names[i] = bytes_pack(&text, entries[i].name);
        ring->weights[i] = entries[i].weight;
    }
    return ring;
}

/* Assigns the shards of a ring whose nodes are sorted. Returns MESH_EINVAL or MESH_ENOMEM on failure.
 *
 * `modulo` is the rule of Elixir Mesh's Mesh.Cluster.HashRing. It ignores weights and is perfectly even, but nearly
 * every shard moves when a node joins or leaves. */
static int ring_place(struct ring *ring, enum mesh_strategy which, mesh_place_fn place, void *context)
{
    for (size_t i = 1; i < ring->count; i++)
        if (bytes_equal(ring->names[i - 1], ring->names[i]))
            return MESH_EINVAL;
    if (which == MESH_CAPPED)
        return capped_place(ring->names, ring->weights, ring->count, ring->shards, ring->owners);
    for (uint32_t shard = 0; shard < ring->shards; shard++) {
        const size_t node =
            which == MESH_CUSTOM ? place(context, shard, ring->names, ring->count) : shard % ring->count;
        if (node >= ring->count)
            return MESH_EINVAL;
        ring->owners[shard] = (uint16_t)node;
    }
    return MESH_OK;
}

int ring_create(enum mesh_strategy which, const mesh_bytes *nodes, const uint32_t *weights, size_t count,
                uint32_t shards, mesh_place_fn place, void *context, struct ring **out)
{
    if (ring_strategy_name(which) == NULL || (which == MESH_CUSTOM && place == NULL) || out == NULL ||
        !ring_valid(nodes, weights, count, shards))
        return MESH_EINVAL;
    struct ring_entry *entries = malloc(count * sizeof *entries);
    if (entries == NULL)
        return MESH_ENOMEM;
    for (size_t i = 0; i < count; i++)
        entries[i] = (struct ring_entry){nodes[i], weights != NULL ? weights[i] : 1};
    qsort(entries, count, sizeof *entries, bytes_compare_items);
    struct ring *ring = ring_allocate(entries, count, shards);
    free(entries);
    const int error = ring != NULL ? ring_place(ring, which, place, context) : MESH_ENOMEM;
    if (error) {
        free(ring);
        return error;
    }
    for (uint32_t shard = 0; shard < shards; shard++)
        ring->owned[ring->owners[shard]]++;
    atomic_init(&ring->references, 1);
    *out = ring;
    return MESH_OK;
}

struct ring *ring_hold(struct ring *ring)
{
    /* Relaxed: the caller already has a reference, so the increment orders nothing. */
    unsigned before = atomic_fetch_add_explicit(&ring->references, 1, memory_order_relaxed);
    assert(before > 0);
    return ring;
}

void ring_release(struct ring *ring)
{
    if (ring == NULL)
        return;
    /* Acquire-release: pairs with other threads' calls of ring_release, so that all their reads precede the free. */
    unsigned before = atomic_fetch_sub_explicit(&ring->references, 1, memory_order_acq_rel);
    assert(before > 0);
    if (before == 1)
        free(ring);
}

size_t ring_nodes(const struct ring *ring)
{
    return ring->count;
}

uint32_t ring_shards(const struct ring *ring)
{
    return ring->shards;
}

uint16_t ring_owner(const struct ring *ring, uint32_t shard)
{
    assert(shard < ring->shards);
    return ring->owners[shard];
}

mesh_bytes ring_name(const struct ring *ring, size_t node)
{
    assert(node < ring->count);
    return ring->names[node];
}

uint32_t ring_weight(const struct ring *ring, size_t node)
{
    assert(node < ring->count);
    return ring->weights[node];
}

uint32_t ring_owned(const struct ring *ring, size_t node)
{
    assert(node < ring->count);
    return ring->owned[node];
}

bool ring_find(const struct ring *ring, mesh_bytes name, size_t *node)
{
    const mesh_bytes *found = bsearch(&name, ring->names, ring->count, sizeof name, bytes_compare_items);
    if (found != NULL)
        *node = (size_t)(found - ring->names);
    return found != NULL;
}
