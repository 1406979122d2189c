/* The outboxes of saved casts between two activations: see cast_parking.h. */
#include "actor/durable/posts/cast_parking.h"

#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/posts/cast_outbox.h"
#include "actor/runtime/runtime.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "store/scan.h"

/* How long an outbox stays parked. The scheduler of due work restarts a process with casts much sooner. */
enum { CAST_PARKING_MS = 60000 };

void cast_parking_init(struct cast_parking *parking)
{
    *parking = (struct cast_parking){.count = 0};
    list_init(&parking->by_age);
}

static void cast_parking_release(struct hash_node *node)
{
    cast_outbox_release(container_of(node, struct cast_outbox, parked));
}

void cast_parking_fini(struct cast_parking *parking)
{
    hash_table_fini(&parking->by_id, cast_parking_release);
}

static uint64_t cast_parking_hash_of(const struct gate *g)
{
    return siphash13(g->runtime->key, g->names, (size_t)g->capability_len + g->module_len + g->id_len);
}

/* Removes an outbox from the parked ones, and returns it. Lock held. */
static struct cast_outbox *cast_parking_remove(struct cast_parking *parking, struct cast_outbox *o)
{
    hash_table_remove(&parking->by_id, &o->parked);
    list_unlink(&o->in_parked);
    atomic_store_explicit(&parking->count, parking->by_id.count, memory_order_relaxed);
    return o;
}

/* Each call that parks an outbox also releases the oldest one, if no activation has claimed it in time, as after a
 * move. */
void cast_parking_on_exit(struct gate *g, struct worker *w)
{
    struct cast_parking *parking = &g->runtime->durable->parking;
    struct cast_outbox *o = g->outbox, *oldest = NULL;
    if (o == NULL)
        return;
    cast_outbox_release_calls(o, w);
    if (gate_is_stale(g) || g->saw_other_save)
        return;
    o->version = g->stored;
    if (g->process.has_parked || !cast_outbox_has_streams(o, false))
        return;
    g->process.has_parked = true;
    o->parked.hash = cast_parking_hash_of(g);
    o->parked_ns = clock_now_ns();
    cast_outbox_hold(o);
    spin_lock(&parking->lock);
    if (!list_is_empty(&parking->by_age))
        oldest = container_of(parking->by_age.next, struct cast_outbox, in_parked);
    oldest = oldest != NULL && oldest->parked_ns + CAST_PARKING_MS * NS_PER_MS < o->parked_ns
                 ? cast_parking_remove(parking, oldest)
                 : NULL;
    hash_table_must_add(&parking->by_id, &o->parked);
    list_append(&parking->by_age, &o->in_parked);
    atomic_store_explicit(&parking->count, parking->by_id.count, memory_order_relaxed);
    spin_unlock(&parking->lock);
    cast_outbox_release(oldest);
}

/* Returns the number of casts in an outbox, including those that have arrived. The outbox's lock is held. */
static uint32_t cast_parking_count_items(const struct cast_outbox *o)
{
    uint32_t count = 0;
    for (const struct cast_outbox_item *item = o->done; item != NULL; item = item->next)
        count += item->is_cast;
    for (struct hash_node *node = NULL; (node = hash_table_iterate(&o->streams, node)) != NULL;)
        for (const struct cast_outbox_item *item = container_of(node, struct cast_outbox_stream, hashed)->first;
             item != NULL; item = item->next)
            count += item->is_cast;
    return count;
}

bool cast_parking_adopt(struct gate *g, uint64_t process, uint32_t count)
{
    struct cast_parking *parking = &g->runtime->durable->parking;
    if (atomic_load_explicit(&parking->count, memory_order_relaxed) == 0)
        return false;
    const uint64_t hash = cast_parking_hash_of(g);
    const struct store_id of = gate_id(g);
    spin_lock(&parking->lock);
    struct hash_node *node = hash_table_find(&parking->by_id, hash);
    struct cast_outbox *o =
        node != NULL ? cast_parking_remove(parking, container_of(node, struct cast_outbox, parked)) : NULL;
    spin_unlock(&parking->lock);
    if (o == NULL)
        return false;
    spin_lock(&o->lock);
    const bool is_current = store_id_matches(&o->of, &of) && store_version_same(o->version, g->process.loaded) &&
                            !o->has_stray_rows && !o->is_sealed && cast_parking_count_items(o) >= count;
    if (is_current) {
        o->process = process;
        o->timer_ns = UINT64_MAX;
        o->is_signalled = o->is_watched = false;
    }
    spin_unlock(&o->lock);
    if (is_current)
        g->outbox = o;
    else
        cast_outbox_release(o);
    return is_current;
}
