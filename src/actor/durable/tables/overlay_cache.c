/* Eviction of the cached rows of tables: see overlay_cache.h. Runs on any thread that has added to the cache. */
#include "actor/durable/tables/overlay_cache.h"

#include "actor/durable/tables/overlay.h"
#include "base/util/defs/defaults.h"

enum {
    OVERLAY_CACHE_TURN = 256, /* the most entries that one overlay loses in a turn */
    OVERLAY_CACHE_SMALL = 8,  /* an overlay is small if it is below the limit divided by this */
};

void overlay_cache_init(struct overlay_cache *cache, uint64_t max_bytes)
{
    *cache = (struct overlay_cache){.max_bytes = max_bytes != 0 ? max_bytes : DEFAULT_MAX_TABLE_CACHE};
    list_init(&cache->overlays);
}

/* Updates cache->bytes with the overlay's current size. A decrease is added as a number that wraps around. The
 * overlay's lock is held. */
static void overlay_cache_report(struct overlay *o)
{
    if (o->cached_bytes != o->reported_bytes)
        atomic_fetch_add_explicit(&o->cache->bytes, o->cached_bytes - o->reported_bytes, memory_order_relaxed);
    o->reported_bytes = o->cached_bytes;
}

/* Returns the overlay that is next in turn for eviction, locked; or NULL if that one is in use or empty. Sets *count to
 * the number of overlays. */
static struct overlay *overlay_cache_take_turn(struct overlay_cache *cache, size_t *count)
{
    spin_lock(&cache->lock);
    *count = cache->count;
    struct overlay *o = cache->count > 0 ? container_of(cache->overlays.next, struct overlay, in_node) : NULL;
    if (o != NULL) {
        list_unlink(&o->in_node);
        list_append(&cache->overlays, &o->in_node);
        o = spin_trylock(&o->lock) ? o : NULL;
    }
    if (o != NULL && o->cached_bytes == 0) {
        list_unlink(&o->in_node);
        cache->count--;
        o->in_cache = false;
        spin_unlock(&o->lock);
        o = NULL;
    }
    spin_unlock(&cache->lock);
    return o;
}

/* Evicts up to an eighth of an overlay's bytes, so that each overlay loses in proportion to its size. Returns the
 * number of evicted entries. */
static uint32_t overlay_cache_evict_from(struct overlay *o)
{
    const size_t kept_bytes = o->cached_bytes - o->cached_bytes / 8;
    const bool is_spared = o->is_recent && o->cached_bytes < o->cache->max_bytes / OVERLAY_CACHE_SMALL;
    uint32_t evicted = 0;
    o->is_recent = false;
    for (; !is_spared && o->cached_bytes > kept_bytes && evicted < OVERLAY_CACHE_TURN; evicted++)
        overlay_evict(o);
    overlay_cache_report(o);
    return evicted;
}

/* Evicts entries until the cache is within its limit. It gives up after two rounds without an eviction: the overlays
 * are then locked by other threads, which will trim the cache themselves. */
static void overlay_cache_trim(struct overlay_cache *cache)
{
    size_t fruitless = 0, most = 0, count;
    while (atomic_load_explicit(&cache->bytes, memory_order_relaxed) > cache->max_bytes && fruitless <= 2 * most) {
        struct overlay *o = overlay_cache_take_turn(cache, &count);
        const uint32_t evicted = o != NULL ? overlay_cache_evict_from(o) : 0;
        if (o != NULL)
            spin_unlock(&o->lock);
        if (evicted > 0)
            atomic_fetch_add_explicit(&cache->evictions, evicted, memory_order_relaxed);
        most = count > most ? count : most;
        fruitless = evicted > 0 ? 0 : fruitless + 1;
    }
}

void overlay_unlock(struct overlay *o)
{
    struct overlay_cache *cache = o->cache;
    const bool joins = !o->in_cache && o->cached_bytes > 0;
    o->in_cache = o->in_cache || joins;
    overlay_cache_report(o);
    spin_unlock(&o->lock);
    if (joins) {
        spin_lock(&cache->lock);
        list_append(&cache->overlays, &o->in_node);
        cache->count++;
        spin_unlock(&cache->lock);
    }
    overlay_cache_trim(cache);
}

void overlay_cache_remove(struct overlay *o)
{
    struct overlay_cache *cache = o->cache;
    spin_lock(&cache->lock);
    cache->count -= o->in_node.next != NULL;
    list_remove(&o->in_node);
    spin_unlock(&cache->lock);
    spin_lock(&o->lock);
    atomic_fetch_sub_explicit(&cache->bytes, o->reported_bytes, memory_order_relaxed);
    spin_unlock(&o->lock);
}
