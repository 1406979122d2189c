/* A set-associative cache of name hashes. Two threads that add at once may lose an entry, until it is added again. */
#include "gateway/routes/recent_capabilities.h"

#include <string.h>

#include "base/util/siphash.h"

enum { RECENT_CAPABILITIES_WAYS = 8 };

/* Only names that the cluster has are added, so clients cannot choose collisions, and the hash needs no secret key. */
static uint32_t recent_capabilities_hash(const char *name)
{
    return (uint32_t)siphash13((struct siphash_key){0, 0}, name, strlen(name)) | UINT32_C(1) << 31;
}

/* Returns the index of the hash's slot, or else of the oldest slot of its set, and that slot's content. */
static size_t recent_capabilities_find(const struct recent_capabilities *seen, uint32_t hash, uint64_t *content)
{
    size_t found = 0;
    *content = UINT64_MAX;
    for (size_t way = 0; way < RECENT_CAPABILITIES_WAYS; way++) {
        const size_t i = ((size_t)hash * RECENT_CAPABILITIES_WAYS + way) % RECENT_CAPABILITIES_SLOTS;
        const uint64_t slot = atomic_load_explicit(&seen->slots[i], memory_order_relaxed);
        if (slot >> 32 == hash || (uint32_t)slot < (uint32_t)*content) {
            found = i;
            *content = slot;
        }
        if (slot >> 32 == hash)
            break;
    }
    return found;
}

void recent_capabilities_add(struct recent_capabilities *seen, const char *name, uint32_t now_s)
{
    const uint32_t hash = recent_capabilities_hash(name);
    uint64_t content;
    const size_t i = recent_capabilities_find(seen, hash, &content);
    if (content != ((uint64_t)hash << 32 | now_s))
        atomic_store_explicit(&seen->slots[i], (uint64_t)hash << 32 | now_s, memory_order_relaxed);
}

bool recent_capabilities_has(const struct recent_capabilities *seen, const char *name, uint32_t now_s)
{
    const uint32_t hash = recent_capabilities_hash(name);
    uint64_t content;
    (void)recent_capabilities_find(seen, hash, &content);
    return content >> 32 == hash && now_s <= (uint64_t)(uint32_t)content + RECENT_CAPABILITIES_KEEP_S;
}
