/* The bound on the memory of queued messages: see backlog.h. */
#include "actor/runtime/message/backlog.h"

#include "actor/runtime/actor.h"
#include "actor/runtime/message/timers.h"
#include "actor/runtime/runtime.h"
#include "base/containers/buffers.h"
#include "base/term/block.h"
#include "base/util/hot_path.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"

void backlog_charge(struct runtime *rt, uint64_t bytes)
{
    const uint64_t now = atomic_fetch_add_explicit(&rt->backlog.bytes, bytes, memory_order_relaxed) + bytes;
    if (now > atomic_load_explicit(&rt->backlog.peak_bytes, memory_order_relaxed))
        atomic_store_explicit(&rt->backlog.peak_bytes, now, memory_order_relaxed);
}

void backlog_refund(struct runtime *rt, uint64_t bytes)
{
    atomic_fetch_sub_explicit(&rt->backlog.bytes, bytes, memory_order_relaxed);
}

static ON_PATH uint64_t backlog_bytes(struct runtime *rt)
{
    return atomic_load_explicit(&rt->backlog.bytes, memory_order_relaxed) +
           atomic_load_explicit(&rt->messages.taken, memory_order_relaxed) * sizeof(struct message);
}

/* Whether queued messages exceed max_bytes, not counting timers, which have their own limit. The first comparison
 * avoids the cost of counting the timers. */
static bool backlog_exceeds(struct runtime *rt, uint64_t max_bytes)
{
    const uint64_t bytes = backlog_bytes(rt);
    return bytes > max_bytes && bytes > max_bytes + timers_count(rt) * sizeof(struct message);
}

/* Returns the bound for a class's mailboxes (NULL: the node's bound). A very large max_mailbox raises the bound. */
static uint64_t backlog_bound_of(const struct runtime *rt, const struct class *class)
{
    const uint64_t own_bytes = class != NULL ? 2 * (uint64_t) class->max_mailbox * sizeof(struct message) : 0;
    return own_bytes > rt->backlog.max_bytes ? own_bytes : rt->backlog.max_bytes;
}

/* ---- The shares of capabilities ---- */

/* Returns the bytes that count against the bound. */
static uint64_t backlog_used_bytes(struct runtime *rt)
{
    const uint64_t bytes = backlog_bytes(rt);
    return bytes - min_u64(bytes, timers_count(rt) * sizeof(struct message));
}

OFF_PATH bool backlog_is_counting(struct runtime *rt)
{
    return usage_is_shared(&rt->usages) && backlog_exceeds(rt, rt->backlog.max_bytes / BACKLOG_UNCOUNTED);
}

static void backlog_add_count(struct runtime *rt, const struct class *class, uint64_t bytes, uint64_t timers)
{
    struct usage *usage = class->capability->usage;
    if (timers != 0)
        atomic_fetch_add_explicit(&usage->timers, timers, memory_order_relaxed);
    if (bytes == 0)
        return;
    atomic_fetch_add_explicit(&usage->queued_bytes, bytes, memory_order_relaxed);
    atomic_fetch_add_explicit(&rt->backlog.counted_bytes, bytes, memory_order_relaxed);
}

static void backlog_begin_count(struct runtime *rt, const struct class *class, struct message *m, bool is_timer)
{
    assert(m->class == NULL && !class->absent);
    m->class = class;
    m->is_counted_timer = is_timer;
    m->counted_bytes = m->charged_bytes + (is_timer ? 0 : (uint32_t)sizeof *m);
    backlog_add_count(rt, class, m->counted_bytes, is_timer);
}

void backlog_count(struct runtime *rt, const struct class *class, struct message *m)
{
    if (usage_is_shared(&rt->usages) && m->class == NULL && backlog_is_counting(rt))
        backlog_begin_count(rt, class, m, false);
}

void backlog_count_timer(struct runtime *rt, const struct class *class, struct message *m)
{
    backlog_begin_count(rt, class, m, true);
}

void backlog_uncount(struct runtime *rt, const struct class *class, uint32_t bytes, bool is_timer)
{
    backlog_add_count(rt, class, -(uint64_t)bytes, -(uint64_t)is_timer);
}

static uint64_t backlog_held_bytes(const struct class *class)
{
    return atomic_load_explicit(&class->capability->usage->queued_bytes, memory_order_relaxed);
}

bool backlog_is_exhausted(struct runtime *rt, const struct class *class)
{
    const uint64_t bound = backlog_bound_of(rt, class);
    if (class == NULL || !usage_is_shared(&rt->usages))
        return backlog_exceeds(rt, bound);
    return usage_is_exhausted(&rt->usages, backlog_held_bytes(class), backlog_used_bytes(rt), bound);
}

/* Whether the capability of a class (may be NULL) holds less than is free, even if all uncounted bytes are its own. */
static bool backlog_is_modest(struct runtime *rt, const struct class *class)
{
    if (class == NULL || !usage_is_shared(&rt->usages))
        return false;
    const uint64_t used = backlog_used_bytes(rt);
    const uint64_t uncounted =
        used - min_u64(used, atomic_load_explicit(&rt->backlog.counted_bytes, memory_order_relaxed));
    return used + uncounted + backlog_held_bytes(class) < backlog_bound_of(rt, class);
}

/* ---- Admission ---- */

/* Whether queued messages take more than `eighths`/8 of the bound, and the class's capability is among the causes. */
static bool backlog_is_filled_by(struct runtime *rt, const struct class *class, uint64_t eighths)
{
    return backlog_exceeds(rt, backlog_bound_of(rt, class) / 8 * eighths) && !backlog_is_modest(rt, class);
}

bool backlog_is_nearly_full(struct runtime *rt, const struct class *class)
{
    return backlog_is_filled_by(rt, class, 7);
}

bool backlog_is_half_full(struct runtime *rt, const struct class *class)
{
    return backlog_exceeds(rt, backlog_bound_of(rt, class) / 2);
}

static void backlog_charge_block(struct runtime *rt, struct message *m, size_t min_bytes)
{
    if (m->body.block == NULL || m->body.len < min_bytes || m->charged_bytes != 0)
        return;
    /* Charge the whole buffer, including its spare bytes. If the body is only a small part of its block, charge only
     * the body, because many other messages may share that block. */
    const struct block *block = m->body.block;
    m->charged_bytes = (uint32_t)(m->body.len > block->len / 2 ? buffers_capacity(block->size) : m->body.len);
    /* The first cast to share a block is charged for it, because the cast keeps the block alive after the running
     * message, which holds the other reference, is freed. */
    if (message_has_inset(m) && atomic_load_explicit(&m->reply.block->refs, memory_order_relaxed) <= 2)
        m->charged_bytes += (uint32_t)m->reply.block->len;
    backlog_charge(rt, m->charged_bytes);
}

void backlog_charge_payload(struct runtime *rt, struct message *m)
{
    backlog_charge_block(rt, m, backlog_bytes(rt) > rt->backlog.max_bytes / 16 ? 0 : BACKLOG_LARGE_BYTES);
}

/* The message holds a reference to late_timers in its `reply` field, so the code that frees a message need not know
 * about timers. */
void backlog_charge_timer(struct runtime *rt, struct message *m)
{
    m->reply.block = block_hold(rt->backlog.late_timers);
}

uint64_t backlog_late_timers(const struct runtime *rt)
{
    return atomic_load_explicit(&rt->backlog.late_timers->refs, memory_order_relaxed) - 1;
}

/* Whether m is exempt from the bound. A conflicting state from a peer is in memory already, and refusing it would lose
 * it. */
static bool backlog_is_exempt(const struct message *m)
{
    return m->kind == MESSAGE_CONFLICT;
}

static void backlog_note_admitted(struct runtime *rt, const struct actor *a, struct message *m)
{
    if (m->kind == MESSAGE_SHORT)
        return;
    backlog_charge_payload(rt, m);
    backlog_count(rt, a->class, m);
}

static OFF_PATH int backlog_admit_slow(struct runtime *rt, const struct actor *a, struct message *m)
{
    if (backlog_is_exhausted(rt, a->class) && !backlog_is_exempt(m))
        return limit_refuse(rt->limits, LIMIT_QUEUED_BYTES, MESH_EBUSY);
    backlog_note_admitted(rt, a, m);
    return MESH_OK;
}

/* Whether the node holds at most max_bytes, which is a large part of the bound, and is not counting messages for
 * capabilities. */
static ON_PATH bool backlog_is_calm(struct runtime *rt, uint64_t max_bytes)
{
    const uint64_t bytes = backlog_bytes(rt);
    return __builtin_expect(bytes * BACKLOG_UNCOUNTED <= rt->backlog.max_bytes, 1) ||
           (bytes <= max_bytes && !(usage_is_shared(&rt->usages) && backlog_is_counting(rt)));
}

ON_PATH bool backlog_has_room(struct runtime *rt)
{
    return backlog_is_calm(rt, rt->backlog.max_bytes);
}

ON_PATH int backlog_admit(struct runtime *rt, const struct actor *a, struct message *m)
{
    const bool is_small = m->kind == MESSAGE_SHORT || m->body.block == NULL;
    return is_small && backlog_has_room(rt) ? MESH_OK : backlog_admit_slow(rt, a, m);
}

bool backlog_may_accept(struct runtime *rt, const struct class *class)
{
    return !backlog_exceeds(rt, backlog_bound_of(rt, class) / 4 * 5);
}

bool backlog_is_crowded(struct runtime *rt, const struct class *class)
{
    return backlog_is_filled_by(rt, class, 6);
}

ON_PATH bool backlog_fits_uncrowded(struct runtime *rt, const struct message *m)
{
    return (m->kind == MESSAGE_SHORT || m->body.block == NULL) && backlog_is_calm(rt, rt->backlog.max_bytes / 2);
}

uint32_t backlog_crowded_length(struct runtime *rt, const struct class *class)
{
    const uint32_t max = atomic_load_explicit(&class->max_mailbox, memory_order_relaxed);
    return max > BACKLOG_SHORT && backlog_is_crowded(rt, class) ? BACKLOG_SHORT : max;
}

/* Whether an accepted message must be dropped. A single slow receiver does not slow down a fan-out. So a full mailbox
 * takes a fan-out's messages only up to five eighths of the bound; otherwise one stuck subscriber would crowd all
 * mailboxes of the node. */
static bool backlog_must_drop(struct runtime *rt, const struct class *class, const struct message *m, uint32_t queued)
{
    if (m->is_fanout && queued >= atomic_load_explicit(&class->max_mailbox, memory_order_relaxed))
        return backlog_exceeds(rt, backlog_bound_of(rt, class) / 8 * 5);
    /* The short messages of a fan-out count for no capability, so they could never exhaust a capability's part. */
    return !backlog_may_accept(rt, class) && (m->kind == MESSAGE_SHORT || backlog_is_exhausted(rt, class));
}

int backlog_admit_accepted(struct runtime *rt, const struct actor *a, struct message *m, uint32_t queued)
{
    const bool is_crowded = queued >= backlog_crowded_length(rt, a->class);
    if (is_crowded) {
        atomic_fetch_add_explicit(&rt->backlog.crowdings, 1, memory_order_relaxed);
        if (queued >= BACKLOG_SHORT && backlog_must_drop(rt, a->class, m, queued))
            return limit_refuse(rt->limits, LIMIT_QUEUED_BYTES, MESH_EBUSY);
    }
    backlog_note_admitted(rt, a, m);
    return MESH_OK;
}

static bool backlog_is_repeatable(const struct actor *a, const struct message *m)
{
    if (m->kind != MESSAGE_EXIT)
        return m->kind == MESSAGE_MONITOR || m->kind == MESSAGE_LINK;
    return !m->by_link && (m->code == EXIT_NORMAL || (m->code == EXIT_PLAIN && actor_has_flag(a, ACTOR_TRAPS)));
}

int backlog_admit_signal(struct runtime *rt, const struct actor *a, const struct message *m)
{
    if (actor_queued(a) >= a->class->max_mailbox && backlog_is_repeatable(a, m) &&
        backlog_exceeds(rt, backlog_bound_of(rt, a->class)))
        return limit_refuse(rt->limits, LIMIT_QUEUED_BYTES, MESH_EBUSY);
    return MESH_OK;
}
