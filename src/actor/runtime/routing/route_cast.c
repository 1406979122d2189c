/* The fast path of a cast: a short term, with no init_arg or trace, to a local process that has a hint.
 *
 * It needs no struct route, and no message if the term joins a pack. It refuses nothing: whenever a limit or a move may
 * matter, it leaves the cast to route_to_id. */
#include "actor/runtime/routing/route.h"

#include "actor/runtime/actor.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/message/pack.h"
#include "actor/runtime/routing/route_hints.h"
#include "actor/runtime/routing/route_table.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/hot_path.h"

static ON_PATH bool route_cast_is_open(const struct actor *a)
{
    return (atomic_load_explicit(&a->flags, memory_order_relaxed) & ACTOR_CLOSED) == 0;
}

static ON_PATH struct message *route_cast_make(struct runtime *rt, struct worker *w, const struct class *class,
                                               mesh_bytes term)
{
    struct message *m = message_get(&rt->messages, worker_messages(w));
    if (__builtin_expect(m == NULL, 0))
        return NULL;
    m->kind = MESSAGE_CAST;
    m->class_index = class_index_of(class);
    payload_set_short(&m->body, m->inline_body, term);
    return m;
}

/* Casts to the actor a, which the caller has just acquired, and schedules it. On failure, releases the actor. */
static ON_PATH bool route_cast_to_idle(struct runtime *rt, struct worker *w, struct actor *a, const struct class *class,
                                       mesh_bytes id, mesh_bytes term)
{
    struct message *m =
        route_has_key(a, class, id) && route_cast_is_open(a) ? route_cast_make(rt, w, class, term) : NULL;
    if (__builtin_expect(m == NULL, 0)) {
        route_put_back(rt, w, a);
        return false;
    }
    actor_put_first(a, m);
    worker_queue_inline(rt, w, a);
    return true;
}

/* Pushes the cast, or returns false if there is no room. Under the stripe lock. Sets *queue like route_deliver. */
static ON_PATH bool route_cast_push(struct runtime *rt, struct worker *w, struct actor *a, mesh_bytes term, bool *queue)
{
    const uint32_t queued = actor_queued(a);
    if (queued >= atomic_load_explicit(&a->class->max_mailbox, memory_order_relaxed) ||
        (queued >= BACKLOG_SHORT && !backlog_has_room(rt)))
        return false;
    if (queued >= PACK_MIN_QUEUED && pack_append_cast(a, term))
        return true;
    struct message *m = route_cast_make(rt, w, a->class, term);
    if (m != NULL)
        *queue = actor_push(a, queued >= PACK_MIN_QUEUED ? pack_begin(m) : m);
    return m != NULL;
}

static ON_PATH bool route_cast_to_busy(struct runtime *rt, struct worker *w, const struct actor *hinted,
                                       const struct class *class, mesh_bytes id, mesh_bytes term)
{
    struct id_table_stripe *stripe;
    struct actor *a = route_lock_hinted(rt, hinted, class, id, &stripe);
    bool queue = false;
    if (__builtin_expect(a == NULL, 0))
        return false;
    const bool is_sent = route_cast_is_open(a) && route_cast_push(rt, w, a, term, &queue);
    id_table_unlock(stripe);
    if (__builtin_expect(queue, 0))
        worker_queue(rt, w, (struct work){.actor = a});
    return is_sent;
}

ON_PATH bool route_cast(struct runtime *rt, struct worker *w, struct worker *home, const mesh_request *to,
                        mesh_bytes term)
{
    const struct class *class = runtime_cached_class(rt, w, to->module, to->capability);
    if (__builtin_expect(class == NULL || class->absent, 0) || routing_has_waiting(&rt->routing))
        return false;
    struct actor *a = route_hint_find(home, route_hint_hash(class, to->id));
    if (a == NULL)
        return false;
    return actor_acquire_if_idle(a) ? route_cast_to_idle(rt, w, a, class, to->id, term)
                                    : route_cast_to_busy(rt, w, a, class, to->id, term);
}
