/* Allocation of messages from per-worker caches, and their payloads: see message.h.
 *
 * A worker uses its own cache without a lock. An empty cache takes a batch from the pool and a full one returns a
 * batch, so the lock is taken once per MESSAGE_BATCH messages, even if one worker allocates and another frees. */
#include "actor/runtime/message/message.h"

#include <assert.h>
#include <stddef.h>

#include "actor/runtime/routing/absent.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/containers/buffers.h"
#include "base/util/alloc.h"

enum { CACHE_MAX = 4 * MESSAGE_BATCH, SHARED_MIN_BYTES = 16384 };

_Static_assert(offsetof(struct message, body) == MESSAGE_SHORT_BYTES && offsetof(struct message, inline_body) == 128 &&
                   offsetof(struct message, init_arg) == 256,
               "what a call touches fills four cache lines");
_Static_assert(sizeof(struct message) == 512, "what a waiting message takes");

static struct message *message_pop(struct message_cache *cache)
{
    struct message *m = cache->free;
    cache->free = (struct message *)m->item.next;
    cache->count--;
    return m;
}

static ON_PATH void message_keep(struct message_cache *cache, struct message *m)
{
    m->item.next = (struct deferred *)cache->free;
    cache->free = m;
    cache->count++;
}

static OFF_PATH void message_push(struct message_pool *pool, struct message_cache *cache, struct message *m)
{
    message_keep(cache, m);
    if (cache->count < CACHE_MAX)
        return;
    struct message *last = m;
    for (uint32_t i = 1; i < MESSAGE_BATCH; i++)
        last = (struct message *)last->item.next;
    cache->free = (struct message *)last->item.next;
    cache->count -= MESSAGE_BATCH;
    last->item.next = NULL;
    m->is_bare = false; /* the pool links its batches by the list_next of their first messages */
    bool shared = cache == &pool->loose;
    if (!shared)
        spin_lock(&pool->lock);
    message_pool_put_batch(pool, m);
    if (!shared)
        spin_unlock(&pool->lock);
}

/* Prepares a message for reuse, clearing only the fields that are read before they are written. message_put has
 * released the payload blocks. The ticket is kept, so that a stale mesh_from never matches. */
static ON_PATH void message_reset(struct message *m)
{
    m->by_link = m->by_pid = m->local = m->handed = false;
    m->completing = m->timed_out = m->answered = m->traced = false;
    m->body.data = m->init_arg.data = m->reply.data = NULL;
    m->deadline_ns = m->from = m->ref = 0;
    m->error = 0;
    m->client = m->watched = m->spare = m->allowed = m->gated = false;
    m->once = MESSAGE_ONCE_NONE;
    m->home = NULL;
    m->coroutine = NULL;
    atomic_store_explicit(&m->thread, 0, memory_order_relaxed);
    m->done_context = NULL;
    m->list_next = NULL;
    m->pid = 0;
    atomic_store_explicit(&m->refs, 1, memory_order_relaxed);
}

static OFF_PATH struct message *message_take_from_pool(struct message_pool *pool, struct message_cache *cache)
{
    spin_lock(&pool->lock);
    if (cache == NULL)
        cache = &pool->loose;
    struct message *m = cache->free != NULL || message_pool_take_batch(pool, cache) ? message_pop(cache) : NULL;
    spin_unlock(&pool->lock);
    return m;
}

ON_PATH struct message *message_get(struct message_pool *pool, struct message_cache *cache)
{
    const bool is_cached = __builtin_expect(cache != NULL && cache->free != NULL, 1);
    struct message *m = is_cached ? message_pop(cache) : message_take_from_pool(pool, cache);
    if (is_cached || m != NULL)
        message_reset(m);
    return m;
}

static OFF_PATH struct message *message_make_bare(struct message_pool *pool, struct message_cache *cache)
{
    struct message *m = message_get(pool, cache);
    if (m != NULL)
        m->is_bare = true;
    return m;
}

ON_PATH struct message *message_get_bare(struct message_pool *pool, struct message_cache *cache)
{
    const bool is_ready = cache != NULL && cache->free != NULL && cache->free->is_bare;
    if (__builtin_expect(!is_ready, 0))
        return message_make_bare(pool, cache);
    struct message *m = message_pop(cache);
    PATH_ASSUME(m != NULL);
    return m;
}

/* Whether message_reset would change nothing but the fields that the sender of a bare message sets. */
static bool message_is_really_bare(const struct message *m)
{
    const bool has_flags = m->local || m->handed || m->completing || m->timed_out || m->answered || m->traced ||
                           m->client || m->watched || m->allowed || m->gated;
    const bool has_pointers = m->init_arg.data != NULL || m->reply.data != NULL || m->home != NULL ||
                              m->coroutine != NULL || m->done_context != NULL || m->list_next != NULL;
    return !has_flags && !has_pointers && !message_has_references(m) && m->once == MESSAGE_ONCE_NONE &&
           (m->deadline_ns | m->from | m->ref) == 0 && m->error == 0 && m->chain_count == 0 && m->refs == 1;
}

static ON_PATH void message_drop_body(struct message *m)
{
    if (m->charged_bytes != 0)
        backlog_refund(m->runtime, m->charged_bytes);
    m->charged_bytes = 0;
    payload_drop(&m->body);
}

ON_PATH void message_put_bare(struct message_pool *pool, struct message_cache *cache, struct message *m)
{
    if (m->body.block != NULL) {
        message_drop_body(m);
        if (__builtin_expect(m->reply.block != NULL, 0)) /* the content of an inset */
            payload_drop(&m->reply);
    }
    assert(!CHECKED_BUILD || (m->is_bare && message_is_really_bare(m)));
    if (__builtin_expect(cache->count + 1 < CACHE_MAX, 1))
        message_keep(cache, m);
    else
        message_push(pool, cache, m);
}

static void message_drop_class(struct message *m)
{
    if (m->class != NULL && !m->class->absent)
        backlog_uncount(m->runtime, m->class, m->counted_bytes, m->is_counted_timer);
    else
        class_release(m->class);
    m->class = NULL;
}

static OFF_PATH void message_put_slow(struct message_pool *pool, struct message_cache *cache, struct message *m)
{
    if (message_has_references(m)) {
        message_drop_body(m);
        message_drop_class(m);
        block_release(m->term);
        m->term = NULL;
        payload_drop(&m->init_arg);
        payload_drop(&m->reply);
    }
    if (m->chain_count > 1)
        buffers_put(m->chain, m->chain_count * sizeof *m->chain);
    m->chain_count = 0;
    if (cache != NULL) {
        message_push(pool, cache, m);
        return;
    }
    spin_lock(&pool->lock);
    message_push(pool, &pool->loose, m);
    spin_unlock(&pool->lock);
}

void message_put(struct message_pool *pool, struct message_cache *cache, struct message *m)
{
    assert(!CHECKED_BUILD || (m->kind != MESSAGE_CAST && m->kind != MESSAGE_INFO) || !m->is_owed);
    m->is_bare = false;
    if (__builtin_expect(
            cache == NULL || cache->count + 1 >= CACHE_MAX || m->chain_count > 1 || message_has_references(m), 0)) {
        message_put_slow(pool, cache, m);
        return;
    }
    m->chain_count = 0;
    message_keep(cache, m);
}

ON_PATH void message_unref(struct runtime *rt, struct worker *w, struct message *m)
{
    if (m->local) {
        uint32_t left = atomic_load_explicit(&m->refs, memory_order_relaxed) - 1;
        atomic_store_explicit(&m->refs, left, memory_order_relaxed);
        if (left > 0)
            return;
    } else if (atomic_load_explicit(&m->refs, memory_order_acquire) > 1 && /* skip the decrement if the count is 1 */
               atomic_fetch_sub_explicit(&m->refs, 1, memory_order_acq_rel) > 1) {
        return;
    }
    message_put(&rt->messages, worker_messages(w), m);
}

/* Returns a block that already contains a long term, to avoid a copy: the term's own, or that of the message being
 * handled. Returns NULL if no such block is known, or the term fills less than half of it. */
static struct block *message_enclosing_block(mesh_term term)
{
    struct block *block = block_of_term(term);
    if (block_is_lent(term))
        return block;
    if (term.len < SHARED_MIN_BYTES)
        return NULL;
    if (block == NULL) {
        const struct thread_slot *thread = thread_slot_current();
        const struct coroutine *c = thread != NULL ? thread->running : NULL;
        block = c != NULL && c->current != NULL ? c->current->body.block : NULL;
    }
    const uintptr_t at = (uintptr_t)term.data, begin = block != NULL ? (uintptr_t)block->bytes : 0;
    const bool inside = block != NULL && at >= begin && at + term.len <= begin + block->len;
    return inside && term.len >= block->len / 2 ? block : NULL;
}

int payload_set_slow(struct payload *p, mesh_term term)
{
    struct block *around = message_enclosing_block(term);
    if (around != NULL) {
        *p = (struct payload){.data = term.data, .len = term.len, .block = block_hold(around)};
        return MESH_OK;
    }
    *p = (struct payload){0};
    struct block *block = block_copy(term.data, term.len);
    if (block == NULL)
        return MESH_ENOMEM;
    *p = (struct payload){.data = block->bytes, .len = term.len, .block = block};
    return MESH_OK;
}

OFF_PATH int payload_take_slow(struct payload *p, mesh_term term, mesh_buf *holder)
{
    if (holder == NULL || holder->data != term.data || holder->len != term.len)
        return payload_set_slow(p, term);
    struct block *block = block_take_from(holder);
    *p = block != NULL ? (struct payload){block->bytes, block->len, block} : (struct payload){0};
    return block != NULL ? MESH_OK : MESH_ENOMEM;
}

OFF_PATH bool message_make_term(struct message *m)
{
    const mesh_term body = payload_value(&m->body);
    assert(m->kind != MESSAGE_RELEASE); /* the body of a MESSAGE_RELEASE is an id, not a term */
    if (!frame_is(body) || m->term != NULL)
        return true;
    message_end_bare(m);
    return (m->term = frame_term_block(body)) != NULL;
}

OFF_PATH mesh_term message_term_slow(const struct message *m)
{
    if (!message_make_term((struct message *)m))
        (void)alloc_must(NULL, 1, frame_term_room((mesh_term){m->body.data, m->body.len, NULL}));
    return (mesh_term){m->term->bytes, m->term->len, MESH_TERM_SOUND};
}

bool message_body_contains(const struct message *m, const void *address)
{
    const mesh_term body = payload_value(&m->body);
    const struct block *shared = m->kind == MESSAGE_CAST ? m->reply.block : NULL;
    return (uintptr_t)address - (uintptr_t)body.data <= body.len ||
           (shared != NULL && (uintptr_t)address - (uintptr_t)shared->bytes <= shared->len) ||
           (m->term != NULL && (uintptr_t)address - (uintptr_t)m->term->bytes <= m->term->len);
}
