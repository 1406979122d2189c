/* Fan-out of one info message to many local processes. A small term is copied into each message; a larger one is in a
 * shared block. */
#include "runtime/fanout.h"

#include <string.h>

#include "runtime/message.h"
#include "runtime/route_pid.h"
#include "runtime/runtime.h"
#include "runtime/stats.h"
#include "runtime/worker.h"

enum { FANOUT_BATCH_MAX = 64 }; /* receivers per entry into the runtime, between which the worker can be moved */

/* Copies a large term into a new block. False: no memory. */
static bool fanout_begin(mesh_term message, struct block **block)
{
    *block = message.len > MESSAGE_INLINE ? block_create(message.len) : NULL;
    if (*block != NULL)
        memcpy((*block)->bytes, message.data, message.len);
    return *block != NULL || message.len <= MESSAGE_INLINE;
}

static int fanout_one(struct runtime *rt, struct worker *w, uint64_t to, mesh_term message, struct block *block)
{
    struct message_cache *cache = w != NULL ? &w->messages : NULL;
    struct message *m = message_get(&rt->messages, cache);
    if (m == NULL)
        return MESH_ENOMEM;
    m->kind = MESSAGE_INFO;
    if (block != NULL)
        m->body = (struct payload){.data = block->bytes, .len = block->len, .block = block_hold(block)};
    else
        (void)payload_set(&m->body, m->inline_body, message);
    const int rc = route_to_pid(rt, w, to, m);
    if (rc == MESH_EBUSY)
        stats_note(rt, w, m->class_index, COUNT_DROPPED);
    if (rc != MESH_OK)
        message_put(&rt->messages, cache, m);
    return MESH_OK;
}

static int fanout_batch(struct runtime *rt, struct worker *w, const uint64_t *to, uint32_t count, mesh_term message,
                        struct block *block)
{
    int rc = MESH_OK;
    for (uint32_t i = 0; rc == MESH_OK && i < count; i++)
        rc = fanout_one(rt, w, to[i], message, block);
    return rc;
}

int fanout_push(struct runtime *rt, struct worker *w, const uint64_t *to, uint32_t count, mesh_term message)
{
    struct block *block;
    if (!fanout_begin(message, &block))
        return MESH_ENOMEM;
    const int rc = fanout_batch(rt, w, to, count, message, block);
    if (block != NULL)
        block_release(block);
    return rc;
}

int fanout_send(struct runtime *rt, const uint64_t *to, uint32_t count, mesh_term message)
{
    struct block *block;
    int rc = MESH_OK;
    if (!fanout_begin(message, &block))
        return MESH_ENOMEM;
    for (uint32_t i = 0; rc == MESH_OK && i < count; i += FANOUT_BATCH_MAX) {
        struct worker *w = worker_enter();
        const uint32_t left = count - i, some = left < FANOUT_BATCH_MAX ? left : FANOUT_BATCH_MAX;
        rc = fanout_batch(rt, w != NULL && w->runtime == rt ? w : NULL, to + i, some, message, block);
        if (w != NULL)
            worker_leave(w);
    }
    if (block != NULL)
        block_release(block);
    return rc;
}
