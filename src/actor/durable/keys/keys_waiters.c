/* The keyed calls that wait for a deferred reply: see keys_state.h. */
#include "actor/durable/keys/keys_state.h"

#include <stdlib.h>

#include "actor/runtime/call/deferred_reply.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"

uint32_t keys_waiters_max = 1 << 18;

enum {
    KEYS_PRUNE_MIN = 16,        /* a table with fewer calls is not pruned */
    KEYS_PRUNE_NS = 1000000000, /* a full table is pruned at this interval, so that a refusal stays cheap */
};

struct keys_repeat {
    struct keys_repeat *next;
    mesh_from from;
    uint64_t deadline_ns; /* the deadline of the repeated call, or 0 if it has none */
};

struct keys_awaited {
    struct hash_node hashed;
    uint64_t due_ms;
    struct keys_repeat *repeats; /* the repeats of the first call, newest first */
    bool is_repeatable;
    uint64_t payload; /* if is_repeatable, the canonical hash of the first call's payload */
};

static struct keys_awaited *keys_find_awaited(const struct keys_waiters *waiters, uint64_t key)
{
    struct hash_node *node = hash_table_find(&waiters->keys, key);
    return node != NULL ? container_of(node, struct keys_awaited, hashed) : NULL;
}

static void keys_remove_repeat(struct keys_waiters *waiters, struct keys_repeat **at)
{
    struct keys_repeat *repeat = *at;
    *at = repeat->next;
    waiters->repeats--;
    free(repeat);
}

static void keys_remove_awaited(struct keys_waiters *waiters, struct keys_awaited *key)
{
    while (key->repeats != NULL)
        keys_remove_repeat(waiters, &key->repeats);
    hash_table_remove(&waiters->keys, &key->hashed);
    free(key);
}

void keys_waiters_fini(struct keys_waiters *waiters)
{
    for (struct hash_node *next, *n = hash_table_iterate(&waiters->keys, NULL); n != NULL; n = next) {
        next = hash_table_iterate(&waiters->keys, n);
        keys_remove_awaited(waiters, container_of(n, struct keys_awaited, hashed));
    }
    hash_table_fini(&waiters->keys, NULL);
}

/* ---- Pruning ---- */

/* Removes the repeats of a key that no longer wait. A caller that times out leaves its call open, so such a repeat is
 * failed here, which releases its message. */
static void keys_prune_repeats(struct keys_waiters *waiters, struct worker *w, struct keys_awaited *key,
                               uint64_t now_ns)
{
    for (struct keys_repeat **at = &key->repeats, *repeat; (repeat = *at) != NULL;) {
        if (ticket_is_waiting(repeat->from) && repeat->deadline_ns != 0 && repeat->deadline_ns <= now_ns)
            ticket_fail(w->runtime, w, repeat->from.call, MESH_ETIMEOUT, (mesh_term){0});
        if (ticket_is_waiting(repeat->from))
            at = &repeat->next;
        else
            keys_remove_repeat(waiters, at);
    }
}

/* Removes the calls that no longer wait, if their number has doubled, or if the caller needs room. */
static void keys_prune(struct keys_waiters *waiters, struct worker *w, bool full)
{
    if (waiters->keys.count + waiters->repeats < waiters->prune_at + KEYS_PRUNE_MIN &&
        (!full || clock_now_ns() - waiters->pruned_ns < KEYS_PRUNE_NS))
        return;
    const uint64_t now_ns = clock_now_ns(), now_ms = clock_wall_ms();
    for (struct hash_node *next, *n = hash_table_iterate(&waiters->keys, NULL); n != NULL; n = next) {
        struct keys_awaited *key = container_of(n, struct keys_awaited, hashed);
        next = hash_table_iterate(&waiters->keys, n);
        keys_prune_repeats(waiters, w, key, now_ns);
        if (key->repeats == NULL && key->due_ms <= now_ms)
            keys_remove_awaited(waiters, key);
    }
    hash_table_shrink(&waiters->keys);
    waiters->prune_at = 2 * (waiters->keys.count + waiters->repeats);
    waiters->pruned_ns = now_ns;
}

/* ---- Calls ---- */

bool keys_waiters_have_room(struct keys_waiters *waiters, struct worker *w)
{
    if (waiters->keys.count >= keys_waiters_max)
        keys_prune(waiters, w, true);
    return waiters->keys.count < keys_waiters_max;
}

void keys_waiters_add_first(struct keys_waiters *waiters, struct worker *w, uint64_t key, uint64_t due_ms,
                            const uint64_t *payload)
{
    keys_prune(waiters, w, false);
    /* The key may already be there, if it has expired and is now used again. */
    struct keys_awaited *awaited = keys_find_awaited(waiters, key);
    if (awaited == NULL) {
        awaited = must_calloc(1, sizeof *awaited);
        awaited->hashed.hash = key;
        hash_table_must_add(&waiters->keys, &awaited->hashed);
    }
    awaited->due_ms = due_ms;
    awaited->is_repeatable = payload != NULL;
    awaited->payload = payload != NULL ? *payload : 0;
}

const uint64_t *keys_waiters_payload_of(const struct keys_waiters *waiters, uint64_t key)
{
    const struct keys_awaited *awaited = keys_find_awaited(waiters, key);
    return awaited != NULL && awaited->is_repeatable ? &awaited->payload : NULL;
}

void keys_waiters_remove(struct keys_waiters *waiters, uint64_t key)
{
    struct keys_awaited *awaited = keys_find_awaited(waiters, key);
    if (awaited != NULL)
        keys_remove_awaited(waiters, awaited);
    hash_table_shrink(&waiters->keys);
}

void keys_waiters_give_back(struct keys_waiters *waiters, struct worker *w, struct actor *a, uint64_t key)
{
    const struct keys_awaited *awaited = keys_find_awaited(waiters, key);
    for (const struct keys_repeat *repeat = awaited->repeats; repeat != NULL; repeat = repeat->next)
        deferred_reply_give_back_one(w->runtime, w, a, repeat->from);
    keys_waiters_remove(waiters, key);
}

int keys_waiters_add_repeat(struct keys_waiters *waiters, struct worker *w, uint64_t key, struct message *m)
{
    keys_prune(waiters, w, waiters->repeats >= keys_waiters_max);
    struct keys_awaited *awaited = keys_find_awaited(waiters, key);
    if (awaited == NULL)
        return MESH_ENOREPLY;
    if (waiters->repeats >= keys_waiters_max)
        return MESH_EBUSY;
    struct keys_repeat *repeat = malloc(sizeof *repeat);
    if (repeat == NULL)
        return MESH_ENOMEM;
    *repeat = (struct keys_repeat){awaited->repeats, {m, ticket_value(m)}, m->deadline_ns};
    awaited->repeats = repeat;
    waiters->repeats++;
    return MESH_OK;
}

void keys_waiters_reply(struct keys_waiters *waiters, struct runtime *rt, struct worker *w, uint64_t key,
                        mesh_term reply)
{
    struct keys_awaited *awaited = keys_find_awaited(waiters, key);
    if (awaited == NULL)
        return;
    for (const struct keys_repeat *repeat = awaited->repeats; repeat != NULL; repeat = repeat->next) {
        if (reply.data != NULL)
            ticket_answer_on(rt, w, repeat->from, reply);
        else if (ticket_is_waiting(repeat->from))
            ticket_fail(rt, w, repeat->from.call, MESH_ENOREPLY, reply);
    }
    keys_remove_awaited(waiters, awaited);
    hash_table_shrink(&waiters->keys);
}
