/* Fan-out of one info message to many local processes: see fanout.h.
 *
 * Short messages are allocated in chunks, which the last receiver frees. Chunks are small, because one slow receiver
 * keeps a whole chunk for each of its messages. A fan-out to fewer processes than a chunk holds uses whole messages. */
#include "actor/runtime/message/fanout.h"

#include <stdlib.h>
#include <string.h>

#include "actor/runtime/call/cast.h"
#include "actor/runtime/message/backlog.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/term/block.h"
#include "base/util/log/limits.h"

enum { FANOUT_CHUNK = 15, FANOUT_BATCH_MAX = 4 * FANOUT_CHUNK /* receivers per worker_enter in fanout_send */ };

/* The term that all chunks of a fan-out share. Bodies and chunks drop references with acquire-release order, so that
 * every read precedes the free. */
struct fanout_body {
    _Atomic uint32_t refs; /* one for the sender, and one for each chunk */
    struct payload term;   /* the term, which is always stored in a block */
};

struct fanout_chunk {
    _Alignas(64) unsigned char entries[FANOUT_CHUNK][MESSAGE_SHORT_BYTES];
    _Atomic uint32_t refs; /* one for the sender, and one for each entry that was not yet expanded or refused */
    struct fanout_body *body;
};

struct fanout_sender {
    struct runtime *rt;
    mesh_term message;
    struct payload shared;    /* the term in a block, or nil if whole messages hold it inline */
    struct fanout_body *body; /* the term that short messages share; NULL if whole messages are sent */
};

static void fanout_release_body(struct runtime *rt, struct fanout_body *body)
{
    if (atomic_fetch_sub_explicit(&body->refs, 1, memory_order_acq_rel) > 1)
        return;
    backlog_refund(rt, body->term.len);
    payload_drop(&body->term);
    free(body);
}

static void fanout_release_chunk(struct runtime *rt, struct fanout_chunk *chunk)
{
    if (atomic_fetch_sub_explicit(&chunk->refs, 1, memory_order_acq_rel) > 1)
        return;
    backlog_refund(rt, sizeof *chunk);
    fanout_release_body(rt, chunk->body);
    free(chunk);
}

/* Returns an info whose term is inline if it is small, and otherwise that of `shared`. NULL without memory. */
static struct message *fanout_make_info(struct runtime *rt, struct worker *w, mesh_term term,
                                        const struct payload *shared)
{
    struct message *m = message_get(&rt->messages, worker_messages(w));
    if (m == NULL)
        return NULL;
    m->kind = MESSAGE_INFO;
    if (term.len > MESSAGE_INLINE)
        m->body = (struct payload){shared->data, shared->len, block_hold(shared->block)};
    else
        (void)payload_set(&m->body, m->inline_body, term);
    return m;
}

/* ---- Receiving ---- */

static struct fanout_chunk *fanout_chunk_of(const struct message *entry)
{
    return (struct fanout_chunk *)((const char *)entry - (size_t)entry->chunk_place * MESSAGE_SHORT_BYTES);
}

mesh_term fanout_term(const struct message *entry)
{
    return payload_value(&fanout_chunk_of(entry)->body->term);
}

struct message *fanout_expand(struct worker *w, struct message *entry)
{
    struct runtime *rt = entry->runtime;
    struct fanout_chunk *chunk = fanout_chunk_of(entry);
    struct message *m = fanout_make_info(rt, w, fanout_term(entry), &chunk->body->term);
    if (m != NULL) {
        m->by_pid = true;
        m->pid = entry->pid;
        m->class_index = entry->class_index;
    } else {
        discard_message(rt, w, entry->class_index, DISCARD_INFO, DISCARD_LIMIT);
    }
    fanout_release_chunk(rt, chunk);
    return m;
}

/* ---- Sending ---- */

/* Pushes m to a process, and counts a loss if the node has no room. If this returns false, the caller still owns m. */
static bool fanout_deliver(struct runtime *rt, struct worker *w, uint64_t to, struct message *m)
{
    m->is_accepted = m->is_fanout = true;
    const int rc = route_to_pid(rt, w, to, m);
    if (rc == MESH_EBUSY)
        discard_message(rt, w, m->class_index, DISCARD_INFO, DISCARD_LIMIT);
    else if (rc == MESH_ENOPROCESS)
        discard(rt, w, DISCARD_INFO, DISCARD_NO_PROCESS);
    return rc == MESH_OK;
}

static int fanout_send_whole(const struct fanout_sender *s, struct worker *w, const uint64_t *to, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct message *m = fanout_make_info(s->rt, w, s->message, &s->shared);
        if (m == NULL)
            return MESH_ENOMEM;
        if (!fanout_deliver(s->rt, w, to[i], m))
            message_put(&s->rt->messages, worker_messages(w), m);
    }
    return MESH_OK;
}

static int fanout_send_chunk(const struct fanout_sender *s, struct worker *w, const uint64_t *to, uint32_t count)
{
    struct fanout_chunk *chunk = aligned_alloc(_Alignof(struct fanout_chunk), sizeof *chunk);
    if (chunk == NULL)
        return MESH_ENOMEM;
    memset(chunk->entries, 0, sizeof chunk->entries);
    atomic_init(&chunk->refs, count + 1);
    chunk->body = s->body;
    atomic_fetch_add_explicit(&s->body->refs, 1, memory_order_relaxed);
    backlog_charge(s->rt, sizeof *chunk);
    for (uint32_t i = 0; i < count; i++) {
        struct message *entry = (struct message *)(void *)chunk->entries[i];
        entry->runtime = s->rt;
        entry->kind = MESSAGE_SHORT;
        entry->chunk_place = (uint8_t)i;
        if (!fanout_deliver(s->rt, w, to[i], entry))
            atomic_fetch_sub_explicit(&chunk->refs, 1, memory_order_relaxed); /* this is never the last reference */
    }
    fanout_release_chunk(s->rt, chunk);
    return MESH_OK;
}

static int fanout_batch(const struct fanout_sender *s, struct worker *w, const uint64_t *to, uint32_t count)
{
    int rc = MESH_OK;
    if (s->body == NULL)
        return fanout_send_whole(s, w, to, count);
    for (uint32_t i = 0; rc == MESH_OK && i < count; i += FANOUT_CHUNK)
        rc = fanout_send_chunk(s, w, to + i, count - i < FANOUT_CHUNK ? count - i : FANOUT_CHUNK);
    return rc;
}

/* Puts the term into a shared block, unless each message can hold it inline. Call fanout_end even after an error. */
static int fanout_begin(struct fanout_sender *s, uint32_t count)
{
    if (count < FANOUT_CHUNK && s->message.len <= MESSAGE_INLINE)
        return MESH_OK;
    if (payload_set_slow(&s->shared, s->message) != MESH_OK)
        return MESH_ENOMEM;
    if (count < FANOUT_CHUNK)
        return MESH_OK;
    s->body = malloc(sizeof *s->body);
    if (s->body == NULL)
        return MESH_ENOMEM;
    atomic_init(&s->body->refs, 1);
    s->body->term = (struct payload){s->shared.data, s->shared.len, block_hold(s->shared.block)};
    backlog_charge(s->rt, s->shared.len);
    return MESH_OK;
}

static void fanout_end(const struct fanout_sender *s)
{
    if (s->body != NULL)
        fanout_release_body(s->rt, s->body);
    block_release(s->shared.block);
}

int fanout_push(struct runtime *rt, struct worker *w, const uint64_t *to, uint32_t count, mesh_term message)
{
    struct fanout_sender s = {.rt = rt, .message = message};
    int rc = fanout_begin(&s, count);
    if (rc == MESH_OK)
        rc = fanout_batch(&s, w, to, count);
    fanout_end(&s);
    return rc;
}

int fanout_send(struct runtime *rt, const uint64_t *to, uint32_t count, mesh_term message)
{
    /* If the receivers could not share a copy of the term, send each an ordinary message, until one of them meets a
     * limit. */
    if ((count == 1 && !block_is_lent(message)) || (count < FANOUT_CHUNK && message.len <= MESSAGE_INLINE))
        for (; count > 0 && cast_to_pid(rt, *to, MESSAGE_INFO, (mesh_bytes){message.data, message.len}); count--)
            to++;
    if (count == 0)
        return MESH_OK;
    struct fanout_sender s = {.rt = rt, .message = message};
    int rc = fanout_begin(&s, count);
    for (uint32_t i = 0; rc == MESH_OK && i < count; i += FANOUT_BATCH_MAX) {
        struct worker *w = worker_enter();
        const uint32_t left = count - i, some = left < FANOUT_BATCH_MAX ? left : FANOUT_BATCH_MAX;
        rc = fanout_batch(&s, w != NULL && w->runtime == rt ? w : NULL, to + i, some);
        worker_leave(w);
    }
    fanout_end(&s);
    return rc;
}

/* Whether more messages for this process would soon be lost. */
static bool fanout_is_behind(struct runtime *rt, uint64_t number)
{
    struct process_info info;
    if (!route_inspect(rt, number, &info, NULL) || info.messages < BACKLOG_SHORT)
        return false;
    return info.messages >= info.class->max_mailbox ? backlog_is_half_full(rt, info.class)
                                                    : backlog_is_nearly_full(rt, info.class);
}

int fanout_admit(struct runtime *rt, const uint64_t *to, uint32_t count)
{
    const uint32_t samples = count < FANOUT_SAMPLES ? count : FANOUT_SAMPLES;
    uint32_t behind = 0;
    if (!backlog_is_half_full(rt, NULL))
        return MESH_OK;
    for (uint32_t i = 0; i < samples; i++)
        behind += fanout_is_behind(rt, to[(uint64_t)i * count / samples]);
    return behind > samples / 2 ? limit_refuse(rt->limits, LIMIT_QUEUED_BYTES, MESH_EBUSY) : MESH_OK;
}
