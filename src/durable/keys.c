/* Idempotency keys: detecting repeated calls, storing their replies, and expiring the keys. */
#include "durable/keys.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/array.h"
#include "base/clock.h"
#include "base/load.h"
#include "durable/gate.h"
#include "durable/rows.h"
#include "durable/start.h"
#include "runtime/actor.h"
#include "runtime/coroutine.h"
#include "runtime/message.h"
#include "runtime/process.h"
#include "runtime/process_activation.h"
#include "runtime/runtime.h"
#include "runtime/signals.h"
#include "runtime/ticket.h"
#include "runtime/tracing.h"
#include "term/nil.h"

enum {
    KEYS_HASH_BYTES = 8,
    KEYS_EXPIRY_STEPS = 16,                    /* expiry is rounded up by 1/16 of the lifetime, to batch it */
    KEYS_EXPIRY_ROUND_MAX_MS = 60 * 60 * 1000, /* the maximum of that rounding */
};

/* A call that waits for a deferred reply: the first call with its key, or a repeat. */
struct keys_waiter {
    uint64_t name; /* a hash of the key */
    mesh_from from;
    bool first;
};

struct keys {
    uint64_t lifetime_ms;
    uint64_t bytes; /* size of all key rows, for KEYS_BYTES_MAX */
    struct keys_waiter *waiters;
    uint32_t count, capacity;
};

void keys_free(struct keys *keys)
{
    if (keys != NULL)
        free(keys->waiters);
    free(keys);
}

static uint64_t keys_cost(const struct store_row *row)
{
    return row != NULL ? KEYS_ROW_BYTES + row->name.len + row->value.len : 0;
}

/* Returns the process's keys, created by its first call with a key. */
static struct keys *keys_of(struct gate *g, const struct actor *a)
{
    if (g->keys != NULL)
        return g->keys;
    struct keys *keys = must_calloc(1, sizeof *keys);
    keys->lifetime_ms = a->class->module->ops.key_ms != 0 ? a->class->module->ops.key_ms : KEYS_DEFAULT_MS;
    for (const struct store_row *row = NULL; (row = rows_next(g->rows, STORE_KEY, row)) != NULL;)
        keys->bytes += keys_cost(row);
    g->keys = keys;
    return keys;
}

/* ---- The body of a call ---- */

int keys_make_request(const mesh_request *request, mesh_bytes key, struct keys_request *keyed)
{
    const mesh_term payload = request->payload.data != NULL ? request->payload : term_nil();
    mesh_buf_init(&keyed->body);
    const int rc = mesh_build(&keyed->body, "{~b, ~t}", key, payload);
    keyed->request = *request;
    keyed->request.payload = mesh_buf_term(&keyed->body);
    keyed->request.reserved = MESSAGE_ONCE_KEY;
    return rc;
}

struct keys_call {
    mesh_bytes key;
    mesh_term payload;
    uint64_t hash; /* of the payload; the same on every node */
};

static bool keys_decode(const struct message *m, struct keys_call *call)
{
    if (mesh_match(payload_term(&m->body), "{~b, ~t}", &call->key, &call->payload) != MESH_OK || call->key.len == 0 ||
        call->key.len > MESH_KEY_MAX)
        return false;
    call->hash = siphash13((struct siphash_key){0, 0}, call->payload.data, call->payload.len);
    return true;
}

/* ---- Calls that wait for a deferred reply ---- */

static uint64_t keys_hash(const struct gate *g, mesh_bytes key)
{
    return siphash13(g->runtime->key, key.data, key.len);
}

static bool keys_is_open(const struct keys_waiter *waiter)
{
    return ticket_value(waiter->from.call) == waiter->from.ticket;
}

static void keys_add_waiter(struct keys *keys, uint64_t name, struct message *m, bool first)
{
    uint32_t remaining = 0;
    for (uint32_t i = 0; i < keys->count; i++) /* drop the callers that have timed out */
        if (keys_is_open(&keys->waiters[i]))
            keys->waiters[remaining++] = keys->waiters[i];
    keys->count = remaining;
    if (keys->count == keys->capacity)
        ARRAY_MUST_GROW(keys->waiters, keys->capacity, 4);
    keys->waiters[keys->count++] = (struct keys_waiter){name, {m, ticket_value(m)}, first};
}

/* Whether the first call with this key can still get a reply. */
static bool keys_first_is_waiting(const struct keys *keys, uint64_t name)
{
    for (uint32_t i = 0; i < keys->count; i++)
        if (keys->waiters[i].first && keys->waiters[i].name == name && keys_is_open(&keys->waiters[i]))
            return true;
    return false;
}

/* Sends the first call's reply to the waiting repeats. */
static void keys_reply_to_repeats(struct runtime *rt, struct worker *w, struct keys *keys, uint64_t name,
                                  mesh_term reply)
{
    uint32_t remaining = 0;
    for (uint32_t i = 0; i < keys->count; i++) {
        const struct keys_waiter waiter = keys->waiters[i];
        if (waiter.name != name)
            keys->waiters[remaining++] = waiter;
        else if (!waiter.first)
            ticket_answer_on(rt, w, waiter.from, reply);
    }
    keys->count = remaining;
}

/* ---- Rows ---- */

static uint64_t keys_expiry_ms(const struct keys *keys)
{
    uint64_t step = keys->lifetime_ms / KEYS_EXPIRY_STEPS + 1;
    step = step < KEYS_EXPIRY_ROUND_MAX_MS ? step : KEYS_EXPIRY_ROUND_MAX_MS;
    return (clock_wall_ms() + keys->lifetime_ms + step - 1) / step * step;
}

/* Writes a key's row. reply.data NULL: there is no reply yet. */
static int keys_put(struct gate *g, const struct keys_call *call, mesh_term reply)
{
    struct keys *keys = g->keys;
    uint8_t hash[KEYS_HASH_BYTES];
    mesh_buf value;
    store_le64(hash, call->hash);
    mesh_buf_init(&value);
    int rc = mesh_buf_append(&value, hash, sizeof hash);
    if (rc == MESH_OK && reply.data != NULL)
        rc = mesh_buf_append(&value, reply.data, reply.len);
    const struct store_row row = {
        .part = STORE_KEY, .name = call->key, .value = mesh_buf_bytes(&value), .due_ms = keys_expiry_ms(keys)};
    const uint64_t before = keys_cost(rows_find(g->rows, STORE_KEY, call->key));
    if (rc == MESH_OK)
        rc = rows_put(gate_rows(g), &row);
    if (rc == MESH_OK)
        keys->bytes = keys->bytes - before + keys_cost(&row);
    mesh_buf_fini(&value);
    return rc;
}

/* A key expires here, when its row is deleted. */
void keys_expire(struct gate *g)
{
    const uint64_t now_ms = clock_wall_ms();
    const struct store_row *next = rows_next(g->rows, STORE_KEY, NULL);
    for (const struct store_row *row; (row = next) != NULL;) {
        next = rows_next(g->rows, STORE_KEY, row);
        const uint64_t cost = keys_cost(row);
        if (row->due_ms <= now_ms && rows_drop(g->rows, STORE_KEY, row->name) == MESH_OK && g->keys != NULL)
            g->keys->bytes -= cost; /* if out of memory, the key expires next time */
    }
}

static bool keys_have_room(struct gate *g)
{
    if (g->keys->bytes >= KEYS_BYTES_MAX)
        keys_expire(g);
    return g->keys->bytes < KEYS_BYTES_MAX;
}

/* ---- Calls ---- */

/* Handles m, a repeat of the call that `row` records. */
static void keys_handle_repeat(struct gate *g, struct worker *w, struct message *m, const struct keys_call *call,
                               const struct store_row *row)
{
    const mesh_from from = {m, ticket_value(m)};
    const uint8_t *value = row->value.data;
    const uint64_t name = keys_hash(g, call->key);
    const mesh_term reply = {.data = value + KEYS_HASH_BYTES, .len = row->value.len - KEYS_HASH_BYTES};
    if (load_le64(value) != call->hash)
        ticket_fail(g->runtime, w, m, MESH_EINVAL, (mesh_term){0});
    else if (reply.len > 0)
        ticket_answer_on(g->runtime, w, from, reply);
    else if (keys_first_is_waiting(g->keys, name))
        keys_add_waiter(g->keys, name, m, false);
    else
        ticket_fail(g->runtime, w, m, MESH_ENOREPLY, (mesh_term){0});
}

/* Returns true and the payload if the handler must run. Otherwise m has been answered, or waits for the first call. */
static bool keys_begin(struct worker *w, struct coroutine *c, struct actor *a, struct message *m, mesh_term *payload)
{
    struct gate *g = c->gate;
    struct keys_call call;
    (void)keys_of(g, a);
    if (!keys_decode(m, &call)) {
        ticket_fail(g->runtime, w, m, MESH_EINVAL, (mesh_term){0});
        return false;
    }
    const struct store_row *row = rows_find(g->rows, STORE_KEY, call.key);
    if (row != NULL && row->value.len >= KEYS_HASH_BYTES && row->due_ms > clock_wall_ms()) {
        tracing_note_repeat(c);
        keys_handle_repeat(g, w, m, &call, row);
        return false;
    }
    if (!keys_have_room(g)) {
        tracing_fail(c, MESH_EBUSY, (mesh_term){0});
        ticket_fail(g->runtime, w, m, MESH_EBUSY, (mesh_term){0});
        return false;
    }
    *payload = call.payload;
    return true;
}

/* Records the key of m after its handler has returned, with the reply unless that is deferred. */
static int keys_end(struct coroutine *c, struct message *m)
{
    struct gate *g = c->gate;
    struct keys_call call;
    if (!keys_decode(m, &call))
        return MESH_EINVAL;
    const bool has_reply = gate_has_reply(g, m);
    if (!has_reply)
        keys_add_waiter(g->keys, keys_hash(g, call.key), m, true);
    return keys_put(g, &call, has_reply && m->error == MESH_OK ? payload_term(&m->reply) : (mesh_term){0});
}

bool keys_receive(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m)
{
    mesh_term payload;
    m->pid = actor_number(a);
    if (!keys_begin(c->worker, c, a, m, &payload))
        return process_after_handler(rt, c, a, m, MESH_OK);
    if (durable_start(c, m) != MESH_OK)
        return !process_fail_start(rt, c->worker, c, a, m, MESH_EINIT);
    c->gate->indivisible = true;
    const int rc = process_run_handler(c->worker, c, a, m, payload);
    const int recorded = keys_end(c, m);
    return process_after_handler(rt, c, a, m, rc != MESH_OK ? rc : recorded);
}

/* ---- Deferred replies ---- */

void keys_store_reply(struct gate *g, struct worker *w, struct message *m)
{
    struct keys_call call;
    const mesh_term reply = payload_term(&m->reply);
    if (keys_decode(m, &call) && keys_put(g, &call, reply) == MESH_OK) {
        keys_reply_to_repeats(g->runtime, w, g->keys, keys_hash(g, call.key), reply);
        return;
    }
    payload_drop(&m->reply);
    m->error = MESH_ENOREPLY; /* a reply that is not stored could not be repeated */
}

bool keys_handle_reply(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m)
{
    struct message *call = m->done_context;
    (void)a;
    gate_add_reply(c->gate, call);
    keys_store_reply(c->gate, c->worker, call);
    message_unref(rt, c->worker, m);
    return true;
}

void keys_forward_reply(struct runtime *rt, struct worker *w, struct message *m)
{
    if (signal_push(rt, w, m->pid, &(struct signal){.kind = MESSAGE_ANSWER, .context = m}) != MESH_OK)
        keys_refuse(rt, w, m);
}

void keys_refuse(struct runtime *rt, struct worker *w, struct message *m)
{
    payload_drop(&m->reply);
    m->error = MESH_ENOREPLY;
    ticket_deliver(rt, w, m);
}
