/* Construction of placement rings: validates the arguments, sorts the nodes, and lets a strategy place the shards.
 *
 * One allocation contains struct ring, the names, the weights and owned counts, the owners, and the names' bytes.
 * It is at most about 1.2 MB, and may fail because peers choose its size. */
#include <assert.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/error.h>

#include "base/placement/ring.h"
#include "base/placement/strategy.h"
#include "base/util/bytes.h"

struct ring {
    atomic_uint references;
    uint32_t shards;
    size_t count;
    mesh_bytes *names; /* this and the following pointers point into the ring's allocation */
    uint32_t *weights, *owned;
    uint16_t *owners;
    char *text;
};

struct ring_entry {
    mesh_bytes name;
    uint32_t weight;
};

static int ring_compare_entries(const void *a, const void *b)
{
    return bytes_compare(((const struct ring_entry *)a)->name, ((const struct ring_entry *)b)->name);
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

/* Allocates a zeroed ring and sets its pointers. */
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
    ring->text = (char *)(ring->owners + shards);
    return ring;
}

static void ring_copy_nodes(struct ring *ring, const struct ring_entry *entries)
{
    char *text = ring->text;
    for (size_t i = 0; i < ring->count; i++) {
        memcpy(text, entries[i].name.data, entries[i].name.len);
        ring->names[i] = (mesh_bytes){text, entries[i].name.len};
        ring->weights[i] = entries[i].weight;
        text += entries[i].name.len;
    }
}

/* Sorts the nodes by name into *out, which the caller frees. */
static int ring_sort_nodes(const mesh_bytes *nodes, const uint32_t *weights, size_t count, struct ring_entry **out)
{
    struct ring_entry *entries = malloc(count * sizeof *entries);
    if (entries == NULL)
        return MESH_ENOMEM;
    for (size_t i = 0; i < count; i++)
        entries[i] = (struct ring_entry){nodes[i], weights != NULL ? weights[i] : 1};
    qsort(entries, count, sizeof *entries, ring_compare_entries);
    for (size_t i = 1; i < count; i++) {
        if (ring_compare_entries(&entries[i - 1], &entries[i]) == 0) {
            free(entries);
            return MESH_EINVAL;
        }
    }
    *out = entries;
    return MESH_OK;
}

int ring_create(enum mesh_strategy which, const mesh_bytes *nodes, const uint32_t *weights, size_t count,
                uint32_t shards, mesh_place_fn place, void *context, struct ring **out)
{
    const struct strategy *strategy = strategy_of(which);
    if (strategy == NULL || out == NULL || !ring_valid(nodes, weights, count, shards))
        return MESH_EINVAL;
    struct ring_entry *entries;
    int error = ring_sort_nodes(nodes, weights, count, &entries);
    if (error)
        return error;
    struct ring *ring = ring_allocate(entries, count, shards);
    if (ring != NULL)
        ring_copy_nodes(ring, entries);
    free(entries);
    if (ring == NULL)
        return MESH_ENOMEM;

    const struct placement_input placement_input = {ring->names, ring->weights, count, shards, place, context};
    error = strategy->place(&placement_input, ring->owners);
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
    (void)before;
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
    size_t low = 0, high = ring->count;
    while (low < high && name.len > 0) {
        size_t middle = low + (high - low) / 2;
        int order = bytes_compare(name, ring->names[middle]);
        if (order == 0) {
            *node = middle;
            return true;
        }
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    return false;
}
