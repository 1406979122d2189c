/* The keys of requests that a process refuses, which must not fill the store. Runs in a step.
 *
 * A refusal without an effect needs no key, since its handler can run again. Any other refusal is stored, even if the
 * handler has only asked another process about the client. So each subject has an allowance of those at each process,
 * which an accepted request renews. Beyond it, a request with a new key is refused before its handler runs. */
#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/keys/keys_state.h"
#include "actor/durable/rows.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"

enum { KEYS_REFUSALS_MAX = 100, KEYS_REFUSAL_S = 60 /* after which one more is allowed */ };

bool keys_is_refusal(const struct message *m)
{
    return m->client && (m->error != MESH_OK || m->runtime->clients.is_refusal(payload_term(&m->reply)));
}

bool keys_step_has_effect(struct coroutine *c, const struct message *m)
{
    struct gate *g = c->step->gate;
    spin_lock(&g->lock);
    const bool only_replies = g->current.first == &m->item && m->item.next == NULL;
    spin_unlock(&g->lock);
    if (!only_replies || g->effect_step == g->step || c->self.requests.stop || rows_are_changed(g->rows) ||
        gate_has_table_changes(g))
        return true;
    LOCAL_BUF(state);
    return c->self.requests.access != ACCESS_READS &&
           (callback_snapshot(c, &state) != MESH_OK || !gate_has_state(g, mesh_buf_bytes(&state)));
}

/* ---- Allowances ----
 *
 * They outlive activations, in a table of the node. A slot has the upper half of a hash, and the second at which the
 * allowance is whole again. A collision only renews an allowance. Relaxed: a slot orders no other data. */

struct keys_allowance {
    _Atomic uint64_t *slot;
    uint64_t tag;
    uint32_t now_s, used_s;
};

static struct keys_allowance keys_allowance_of(const struct gate *g, mesh_term request)
{
    const struct runtime *rt = g->runtime;
    mesh_bytes subject = mesh_str("");
    (void)mesh_match(request, "{:request, %{subject: ~b}, _, _}", &subject);
    const uint64_t process = siphash13(rt->key, g->names, (size_t)g->capability_len + g->module_len + g->id_len);
    const uint64_t hash = siphash13((struct siphash_key){process, process}, subject.data, subject.len);
    struct keys_allowance a = {.slot = &rt->durable->refusals[hash % DURABLE_REFUSAL_SLOTS],
                               .tag = hash >> 32,
                               .now_s = (uint32_t)(clock_now_ns() / 1000000000)};
    const uint64_t slot = atomic_load_explicit(a.slot, memory_order_relaxed);
    if (slot >> 32 == a.tag && (uint32_t)slot > a.now_s)
        a.used_s = (uint32_t)slot - a.now_s;
    return a;
}

bool keys_has_allowance(const struct gate *g, mesh_term request)
{
    return keys_allowance_of(g, request).used_s <= (KEYS_REFUSALS_MAX - 1) * KEYS_REFUSAL_S;
}

void keys_count_outcome(const struct gate *g, mesh_term request, bool is_refusal)
{
    const struct keys_allowance a = keys_allowance_of(g, request);
    if (is_refusal || a.used_s > 0)
        atomic_store_explicit(a.slot, is_refusal ? a.tag << 32 | (a.now_s + a.used_s + KEYS_REFUSAL_S) : 0,
                              memory_order_relaxed);
}

/* ---- Tentative processes ---- */

void keys_note_tentative(struct gate *g, mesh_bytes key)
{
    if (g->keys->tentative == NULL)
        g->keys->tentative = rows_create(g->runtime->key);
    /* Without memory, here or below, the key stays until it expires. */
    (void)rows_add_loaded(g->keys->tentative, &(struct store_row){.part = STORE_KEY, .name = key, .value = {"", 0}});
}

void keys_drop_tentative(struct gate *g)
{
    const struct rows *names = g->keys != NULL && g->posts == NULL ? g->keys->tentative : NULL;
    for (const struct store_row *key = NULL; (key = rows_next(names, STORE_KEY, key)) != NULL;) {
        if (rows_find(g->rows, STORE_KEY, key->name) != NULL)
            (void)rows_drop(g->rows, STORE_KEY, key->name);
        else
            (void)rows_drop_uncached(g->rows, STORE_KEY, key->name);
    }
}
