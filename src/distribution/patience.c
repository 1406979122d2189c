/* Heuristic that delays reads on a busy link to batch messages. Each millisecond's statistics decide the next. */
#include "distribution/patience.h"

#include <stdatomic.h>
#include <string.h>

#include "base/clock.h"

/* At most one reply is sampled per millisecond; otherwise fast replies would be overrepresented. */
enum patience_following { FOLLOWS_NEXT, FOLLOWS_NONE, FOLLOWS_SOON };

/* Identifies a reference by its first two id words. The encoding is: tag, word count, node, creation, words. */
static uint64_t patience_mark_of(mesh_term ref)
{
    const uint8_t *bytes = ref.data;
    uint64_t mark = 0;
    const size_t words = ref.len > 3 ? (size_t)bytes[1] << 8 | bytes[2] : 0;
    if (words >= 2 && 4 * words < ref.len)
        memcpy(&mark, bytes + ref.len - 4 * words, sizeof mark);
    return mark > FOLLOWS_SOON ? mark : FOLLOWS_NONE;
}

void patience_answer(struct patience *p, mesh_term alias)
{
    uint64_t next = FOLLOWS_NEXT;
    if (atomic_load_explicit(&p->followed, memory_order_relaxed) != next ||
        !atomic_compare_exchange_strong_explicit(&p->followed, &next, FOLLOWS_SOON, memory_order_relaxed,
                                                 memory_order_relaxed))
        return;
    p->answered_ns = clock_now_ns();
    atomic_store_explicit(&p->followed, patience_mark_of(alias), memory_order_release); /* publishes replied_ns */
}

void patience_heard(struct patience *p, mesh_term ref)
{
    const uint64_t followed = atomic_load_explicit(&p->followed, memory_order_acquire);
    if (followed <= FOLLOWS_SOON || followed != patience_mark_of(ref))
        return;
    /* Allow for one millisecond caused by the read delay itself. */
    p->heard_late = clock_now_ns() - p->answered_ns >= PATIENCE_LONG_NS + (uint64_t)PATIENCE_MS * 1000000;
    atomic_store_explicit(&p->followed, FOLLOWS_NONE, memory_order_relaxed);
}

static void patience_follow_next(struct patience *p, uint64_t now_ms)
{
    const uint64_t followed = atomic_load_explicit(&p->followed, memory_order_relaxed);
    if (followed == FOLLOWS_NEXT || followed == FOLLOWS_SOON) {
        p->followed_ms = now_ms;
    } else if (followed == FOLLOWS_NONE || now_ms - p->followed_ms >= PATIENCE_LOST_MS) {
        p->heard_late = p->heard_late && followed == FOLLOWS_NONE;
        atomic_store_explicit(&p->followed, FOLLOWS_NEXT, memory_order_relaxed);
        p->followed_ms = now_ms;
    }
}

bool patience_look(struct patience *p, uint64_t now_ms)
{
    if (now_ms == p->looked_ms)
        return p->nobody_hurries;
    /* Relaxed: an independent counter. Increments by other workers may count in the next millisecond. */
    const uint32_t waited = atomic_exchange_explicit(&p->waited, 0, memory_order_relaxed);
    patience_follow_next(p, now_ms);
    p->nobody_hurries = p->told >= PATIENCE_LEAST && (p->heard_late || waited >= p->told - p->told / 4);
    p->told = 0;
    p->looked_ms = now_ms;
    return p->nobody_hurries;
}
