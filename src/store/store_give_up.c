/* Gives up the saves of one capability, and the loads, so that its processes can leave a node whose database fails.
 *
 * The saves of other capabilities keep waiting, unless they share the running commit with one that is given up: the
 * outcome of that commit is unknown as a whole. A commit that still reaches the database is harmless, because each save
 * compares its version. It runs on the caller's thread. */
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "store/front.h"
#include "store/system_rows.h"

/* Whether a save delays the capability's processes. Besides their own saves, they may wait for the record of a schema,
 * which belongs to a reserved process other than that of the system rows. */
static bool store_delays_capability(const struct store_save *save, const void *capability)
{
    const bool is_record = bytes_equal(save->of.capability, system_rows_id.capability) &&
                           !bytes_equal(save->of.module, system_rows_id.module);
    return is_record || bytes_equal(save->of.capability, *(const mesh_bytes *)capability);
}

/* Makes the store thread give up its commit if that delays the capability, and returns such saves that it has taken for
 * later commits. The lock must be held. */
static struct store_save *store_give_up_taken(struct store *store, mesh_bytes capability)
{
    struct store_save *taken = NULL;
    const struct store_save *save = store->commit.batch;
    while (save != NULL && !store_delays_capability(save, &capability))
        save = save->next;
    if (save != NULL) {
        atomic_store_explicit(&store->gives_up_batch, true, memory_order_relaxed);
        pthread_cond_signal(&store->work);
    }
    (void)store_extract_saves(&store->commit.rest, store_delays_capability, &capability, &taken);
    store_lanes_extract(&store->lanes, store_delays_capability, &capability, &taken);
    return taken;
}

void store_give_up(struct store *store, mesh_bytes capability)
{
    pthread_mutex_lock(&store->lock);
    atomic_store_explicit(&store->gives_up_loads_ns, clock_now_ns(), memory_order_relaxed);
    struct store_save *taken = store->commit.has_batch ? store_give_up_taken(store, capability) : NULL;
    struct store_save *queued = store_take_queued(store, store_delays_capability, &capability);
    pthread_mutex_unlock(&store->lock);
    if (taken != NULL)
        store_complete(store, taken, MESH_ELOST);
    if (queued != NULL)
        store_complete(store, queued, MESH_ELOST);
}

bool store_gave_up_since(const struct store *store, uint64_t since_ns)
{
    return atomic_load_explicit(&store->gives_up_loads_ns, memory_order_relaxed) > since_ns;
}
