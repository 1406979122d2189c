/* Idempotency keys: detecting repeated calls, storing their replies, and expiring the keys. */
#include "durable/keys.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/array.h"
#include "base/clock.h"
#include "base/load.h"
#include "durable/gate.h"
#include "durable/rows.h"
#include "runtime/actor.h"
#include "runtime/coroutine.h"
#include "runtime/message.h"
#include "runtime/process.h"
#include "runtime/runtime.h"
#include "runtime/signals.h"
#include "runtime/ticket.h"
#include "runtime/tracing.h"
#include "term/nil.h"

enum {
    KEYS_HASH_BYTES = 8,
    KEYS_DUE_STEPS = 16,              /* expiry is rounded up by 1/16 of the lifetime, to batch it */
    KEYS_DUE_MAX_MS = 60 * 60 * 1000, /* the maximum of that rounding */
};

/* A call that waits for a deferred reply: the first call with its key, or a repeat. */
struct keys_owed {
    uint64_t name; /* a hash of the key */
    mesh_from from;
    bool first;
};

struct keys {
    uint64_t kept_ms;
    uint64_t bytes; /* size of all key rows, for KEYS_BYTES_MAX */
    struct keys_owed *owed;
    uint32_t count, room;
};

void keys_free(struct keys *keys)
{
    if (keys != NULL)
        free(keys->owed);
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
    keys->kept_ms = a->class->module->ops.key_ms != 0 ? a->class->module->ops.key_ms : KEYS_DEFAULT_MS;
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

struct keys_asked {
    mesh_bytes key;
    mesh_term payload;
    uint64_t hash; /* of the payload; the same on every node */
};

static bool keys_read(const struct message *m, struct keys_asked *asked)
{
    if (mesh_match(payload_term(&m->body), "{~b, ~t}", &asked->key, &asked->payload) != MESH_OK ||
        asked->key.len == 0 || asked->key.len > MESH_KEY_MAX)
        return false;
    asked->hash = siphash13((struct siphash_key){0, 0}, asked->payload.data, asked->payload.len);
    return true;
}

/* ---- Calls that wait for a deferred reply ---- */

static uint64_t keys_name(const struct gate *g, mesh_bytes key)
{
    return siphash13(g->runtime->key, key.data, key.len);
}

static bool keys_is_open(const struct keys_owed *owed)
{
    return ticket_value(owed->from.call) == owed->from.ticket;
}

static void keys_note_owed(struct keys *keys, uint64_t name, struct message *m, bool first)
{
    uint32_t left = 0;
    for (uint32_t i = 0; i < keys->count; i++) /* drop the callers that have timed out */
        if (keys_is_open(&keys->owed[i]))
            keys->owed[left++] = keys->owed[i];
    keys->count = left;
    if (keys->count == keys->room)
        ARRAY_MUST_GROW(keys->owed, keys->room, 4);
    keys->owed[keys->count++] = (struct keys_owed){name, {m, ticket_value(m)}, first};
}

/* Whether the first call with this key can still get a reply. */
static bool keys_is_owed(const struct keys *keys, uint64_t name)
{
    for (uint32_t i = 0; i < keys->count; i++)
        if (keys->owed[i].first && keys->owed[i].name == name && keys_is_open(&keys->owed[i]))
            return true;
    return false;
}

/* Sends the first call's reply to the waiting repeats. */
static void keys_answer_repeats(struct runtime *rt, struct worker *w, struct keys *keys, uint64_t name,
                                mesh_term answer)
{
    uint32_t left = 0;
    for (uint32_t i = 0; i < keys->count; i++) {
        const struct keys_owed owed = keys->owed[i];
        if (owed.name != name)
            keys->owed[left++] = owed;
        else if (!owed.first)
            ticket_answer_on(rt, w, owed.from, answer);
    }
    keys->count = left;
}

/* ---- Rows ---- */

static uint64_t keys_due_ms(const struct keys *keys)
{
    uint64_t step = keys->kept_ms / KEYS_DUE_STEPS + 1;
    step = step < KEYS_DUE_MAX_MS ? step : KEYS_DUE_MAX_MS;
    return (clock_wall_ms() + keys->kept_ms + step - 1) / step * step;
}

/* Writes a key's row. reply.data NULL: there is no reply yet. */
static int keys_put(struct gate *g, const struct keys_asked *asked, mesh_term answer)
{
    struct keys *keys = g->keys;
    uint8_t hash[KEYS_HASH_BYTES];
    mesh_buf value;
    store_le64(hash, asked->hash);
    mesh_buf_init(&value);
    int rc = mesh_buf_append(&value, hash, sizeof hash);
    if (rc == MESH_OK && answer.data != NULL)
        rc = mesh_buf_append(&value, answer.data, answer.len);
    const struct store_row row = {
        .part = STORE_KEY, .name = asked->key, .value = mesh_buf_bytes(&value), .due_ms = keys_due_ms(keys)};
    const uint64_t before = keys_cost(rows_find(g->rows, STORE_KEY, asked->key));
    if (rc == MESH_OK)
        rc = rows_put(gate_rows(g), &row);
    if (rc == MESH_OK)
        keys->bytes = keys->bytes - before + keys_cost(&row);
    mesh_buf_fini(&value);
    return rc;
}

void keys_drop_due(struct gate *g)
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
        keys_drop_due(g);
    return g->keys->bytes < KEYS_BYTES_MAX;
}

/* ---- Calls ---- */

/* Handles m, a repeat of the call that `row` records. */
static void keys_repeat(struct gate *g, struct worker *w, struct message *m, const struct keys_asked *asked,
                        const struct store_row *row)
{
    const mesh_from from = {m, ticket_value(m)};
    const uint8_t *value = row->value.data;
    const uint64_t name = keys_name(g, asked->key);
    const mesh_term answer = {.data = value + KEYS_HASH_BYTES, .len = row->value.len - KEYS_HASH_BYTES};
    if (load_le64(value) != asked->hash)
        ticket_fail(g->runtime, w, m, MESH_EINVAL, (mesh_term){0});
    else if (answer.len > 0)
        ticket_answer_on(g->runtime, w, from, answer);
    else if (keys_is_owed(g->keys, name))
        keys_note_owed(g->keys, name, m, false);
    else
        ticket_fail(g->runtime, w, m, MESH_ENOREPLY, (mesh_term){0});
}

/* Returns true and the payload if the handler must run. Otherwise m has been answered, or waits for the first call. */
static bool keys_begin(struct worker *w, struct coroutine *c, struct actor *a, struct message *m, mesh_term *payload)
{
    struct gate *g = c->gate;
    struct keys_asked asked;
    (void)keys_of(g, a);
    if (!keys_read(m, &asked)) {
        ticket_fail(g->runtime, w, m, MESH_EINVAL, (mesh_term){0});
        return false;
    }
    const struct store_row *row = rows_find(g->rows, STORE_KEY, asked.key);
    if (row != NULL && row->value.len >= KEYS_HASH_BYTES && row->due_ms > clock_wall_ms()) {
        tracing_note_repeat(c);
        keys_repeat(g, w, m, &asked, row);
        return false;
    }
    if (!keys_have_room(g)) {
        tracing_fail(c, MESH_EBUSY, (mesh_term){0});
        ticket_fail(g->runtime, w, m, MESH_EBUSY, (mesh_term){0});
        return false;
    }
    *payload = asked.payload;
    return true;
}

/* Records the key of m after its handler has returned, with the reply unless that is deferred. */
static int keys_end(struct coroutine *c, struct message *m)
{
    struct gate *g = c->gate;
    struct keys_asked asked;
    if (!keys_read(m, &asked))
        return MESH_EINVAL;
    const bool has_answer = gate_has_answer(g, m);
    if (!has_answer)
        keys_note_owed(g->keys, keys_name(g, asked.key), m, true);
    return keys_put(g, &asked, has_answer && m->error == MESH_OK ? payload_term(&m->reply) : (mesh_term){0});
}

bool keys_receive(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m)
{
    mesh_term payload;
    m->pid = actor_number(a);
    if (!keys_begin(c->worker, c, a, m, &payload))
        return process_after_handler(rt, c, a, m, MESH_OK);
    c->gate->whole = true;
    const int rc = process_run_handler(c->worker, c, a, m, payload);
    const int noted = keys_end(c, m);
    return process_after_handler(rt, c, a, m, rc != MESH_OK ? rc : noted);
}

/* ---- Deferred replies ---- */

void keys_answered(struct gate *g, struct worker *w, struct message *m)
{
    struct keys_asked asked;
    const mesh_term answer = payload_term(&m->reply);
    if (keys_read(m, &asked) && keys_put(g, &asked, answer) == MESH_OK) {
        keys_answer_repeats(g->runtime, w, g->keys, keys_name(g, asked.key), answer);
        return;
    }
    payload_drop(&m->reply);
    m->error = MESH_ENOREPLY; /* a reply that is not stored could not be repeated */
}

bool keys_go_on(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m)
{
    struct message *answered = m->done_context;
    (void)a;
    gate_take_answer(c->gate, answered);
    keys_answered(c->gate, c->worker, answered);
    message_unref(rt, c->worker, m);
    return true;
}

void keys_send(struct runtime *rt, struct worker *w, struct message *m)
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
