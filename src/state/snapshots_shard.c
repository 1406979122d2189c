/* The snapshots of one shard: taken out, or listed, when the shard moves. A stripe is locked only while its keys are
 * written down; what is done with them is done without a lock. */
#include "state/snapshots_shard.h"

#include <string.h>

#include "state/snapshot_entry.h"
#include "state/snapshots.h"

/* Appends the keys of a shard's entries in one stripe, each as the entry's header and key. The stripe is locked only
 * while they are copied. */
static void snapshots_list(struct table_stripe *stripe, const char *capability, uint32_t shard, uint32_t shards,
                           bool awake, mesh_buf *keys)
{
    const size_t before = keys->len;
    size_t need = 0, room;
    do {
        room = need;
        need = 0;
        keys->len = before;
        if (mesh_buf_reserve(keys, room) != MESH_OK)
            return; /* unlisted entries stay in the table */
        uint32_t cursor = 0;
        table_lock(stripe);
        for (struct table_entry *e; (e = table_next(stripe, &cursor)) != NULL;) {
            const struct snapshot_kept *k = (const struct snapshot_kept *)e;
            if (k->phash2 % shards != shard || (awake && !k->awake) || strcmp(k->bytes, capability) != 0)
                continue;
            size_t bytes = offsetof(struct snapshot_kept, bytes) + snapshots_key_bytes(k);
            need += bytes;
            if (need <= room)
                mesh_buf_append(keys, k, bytes);
        }
        table_unlock(stripe);
    } while (need > room);
}

bool snapshots_next_key(const mesh_buf *keys, size_t *at, mesh_store_key *key)
{
    struct snapshot_kept head;
    if (*at >= keys->len)
        return false;
    const char *capability = (const char *)keys->data + *at + offsetof(struct snapshot_kept, bytes);
    memcpy(&head, keys->data + *at, offsetof(struct snapshot_kept, bytes));
    *at += offsetof(struct snapshot_kept, bytes) + snapshots_key_bytes(&head);
    const char *module = capability + head.capability_len + 1;
    *key =
        (mesh_store_key){.capability = capability, .module = module, .id = {module + head.module_len + 1, head.id_len}};
    return true;
}

static void snapshots_take_listed(struct snapshots *s, const mesh_buf *keys, const struct snapshots_taker *taker)
{
    mesh_store_key key;
    for (size_t at = 0; snapshots_next_key(keys, &at, &key);) {
        struct saved_state left;
        struct snapshot_kept *k = taker->wants(taker->context, &key) ? snapshots_take(s, &key, &left) : NULL;
        if (k != NULL)
            taker->take(taker->context, &key, &left);
        snapshots_free(s, k);
    }
}

static uint32_t snapshots_common_divisor(uint32_t a, uint32_t b)
{
    while (b != 0) {
        uint32_t rest = a % b;
        a = b;
        b = rest;
    }
    return a;
}

void snapshots_take_shard(struct snapshots *s, const char *capability, uint32_t shard, uint32_t shards,
                          const struct snapshots_taker *taker)
{
    if (snapshots_empty(s))
        return;
    mesh_buf keys;
    mesh_buf_init(&keys);
    uint32_t step = snapshots_common_divisor(shards, SNAPSHOT_STRIPES);
    for (uint32_t stripe = shard % step; stripe < SNAPSHOT_STRIPES; stripe += step) {
        mesh_buf_clear(&keys);
        snapshots_list(&s->table.stripes[stripe], capability, shard, shards, false, &keys);
        snapshots_take_listed(s, &keys, taker);
    }
    mesh_buf_fini(&keys);
}

static void snapshots_set_stripe(struct table_stripe *stripe, const char *capability, uint32_t shard, uint32_t shards,
                                 uint32_t tick)
{
    uint32_t cursor = 0;
    table_lock(stripe);
    for (struct table_entry *e; (e = table_next(stripe, &cursor)) != NULL;) {
        struct snapshot_kept *k = (struct snapshot_kept *)e;
        if (k->changed != 0 && k->phash2 % shards == shard && strcmp(k->bytes, capability) == 0)
            k->changed = tick;
    }
    table_unlock(stripe);
}

void snapshots_set_changed(struct snapshots *s, const char *capability, uint32_t shard, uint32_t shards, uint32_t tick)
{
    uint32_t step = snapshots_common_divisor(shards, SNAPSHOT_STRIPES);
    for (uint32_t stripe = shard % step; !snapshots_empty(s) && stripe < SNAPSHOT_STRIPES; stripe += step)
        snapshots_set_stripe(&s->table.stripes[stripe], capability, shard, shards, tick);
}

void snapshots_list_awake(struct snapshots *s, const char *capability, uint32_t shard, uint32_t shards, mesh_buf *keys)
{
    uint32_t step = snapshots_common_divisor(shards, SNAPSHOT_STRIPES);
    for (uint32_t stripe = shard % step; !snapshots_empty(s) && stripe < SNAPSHOT_STRIPES; stripe += step)
        snapshots_list(&s->table.stripes[stripe], capability, shard, shards, true, keys);
}
