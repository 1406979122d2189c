/* Idempotency keys: detecting repeated calls, and storing their replies. */
#include "actor/durable/keys/keys.h"

#include <stdlib.h>

#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/keys/keys_state.h"
#include "actor/durable/rows.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/call/deferred_reply.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/term/canonical.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/term/wire.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/load.h"
#include "base/util/log/limits.h"

enum { KEYS_HASH_BYTES = 8, KEYS_COMPANION_BYTES = 2 + KEYS_HASH_BYTES };

struct keys *keys_of(struct gate *g)
{
    if (g->process.keys == NULL)
        g->process.keys = must_calloc(1, sizeof *g->process.keys);
    return g->process.keys;
}

void keys_free(struct keys *keys)
{
    if (keys == NULL)
        return;
    keys_waiters_fini(&keys->waiters);
    keys_free_uncached(keys);
    rows_free(keys->tentative);
    free(keys);
}

/* ---- The body of a call ---- */

mesh_bytes keys_bare(mesh_bytes key)
{
    const uint8_t *text = key.data;
    size_t len = key.len;
    while (len > 1 && text[len - 1] == ' ')
        len--;
    const bool is_quoted = len > 2 && text[0] == '"' && text[len - 1] == '"' && text[len - 2] != ' ';
    return is_quoted ? (mesh_bytes){text + 1, len - 2} : (mesh_bytes){text, len};
}

static int keys_wrap(const mesh_request *request, mesh_bytes key, bool has_alias, struct keys_request *keyed)
{
    static const uint8_t pair[] = {TAG_SMALL_TUPLE, 2}, marked_pair[] = {TAG_LARGE_TUPLE, 0, 0, 0, 2};
    mesh_buf_init(&keyed->body);
    int rc =
        mesh_buf_append(&keyed->body, has_alias ? marked_pair : pair, has_alias ? sizeof marked_pair : sizeof pair);
    rc = rc ? rc : mesh_put_binary(&keyed->body, key);
    rc = rc ? rc : mesh_put_term(&keyed->body, request->payload.data != NULL ? request->payload : term_nil());
    keyed->request = *request;
    keyed->request.payload = mesh_buf_term(&keyed->body);
    message_set_guarantee(&keyed->request, MESSAGE_ONCE_KEY);
    return rc;
}

int keys_make_request(const mesh_request *request, mesh_bytes key, struct keys_request *keyed)
{
    return keys_wrap(request, key, false, keyed);
}

int keys_make_http_request(const mesh_request *request, mesh_bytes header, struct keys_request *keyed)
{
    return keys_wrap(request, header, keys_bare(header).len != header.len, keyed);
}

struct keys_call {
    mesh_bytes key;
    mesh_bytes bare; /* the key's alias, or else the key */
    mesh_term payload;
    mesh_bytes compared; /* the part of the payload that must be equal in a repeat */
    uint64_t hash;       /* the hash of `compared` */
};

/* Hashes the bytes of a payload. The result is the same on every node. */
static uint64_t keys_hash_payload(mesh_bytes bytes)
{
    return siphash13((struct siphash_key){0, 0}, bytes.data, bytes.len);
}

/* Hashes the canonical encoding of a call's payload. MESH_ENOMEM. */
static int keys_hash_canonical(const struct keys_call *call, uint64_t *hash)
{
    LOCAL_BUF(canonical);
    const int rc = canonical_encode(call->compared, &canonical);
    if (rc == MESH_OK)
        *hash = keys_hash_payload(mesh_buf_bytes(&canonical));
    return rc;
}

/* Decodes the key, its alias and the payload of m into *call. Returns false if the body is invalid. */
static bool keys_decode_body(const struct message *m, struct keys_call *call)
{
    const mesh_term body = message_term(m);
    if (mesh_match(body, "{~b, ~t}", &call->key, &call->payload) != MESH_OK || call->key.len == 0 ||
        call->key.len > MESH_KEY_MAX)
        return false;
    call->bare = body.data[0] == TAG_LARGE_TUPLE ? keys_bare(call->key) : call->key;
    return true;
}

static bool keys_decode(const struct message *m, struct keys_call *call)
{
    if (!keys_decode_body(m, call))
        return false;
    mesh_reader rest = mesh_reader_of(call->payload);
    uint32_t arity;
    /* The key of a client's request includes its subject, except for a request from `mesh call --as`. */
    const bool key_has_subject = m->client && *(const char *)call->key.data == '\0';
    /* Leave out the Client of {:request, Client, Name, Payload}, because its token may be renewed before a
     * repeat. */
    if (key_has_subject && mesh_read_tuple(&rest, &arity) == MESH_OK && mesh_read_skip(&rest) == MESH_OK)
        (void)mesh_read_skip(&rest);
    call->compared = (mesh_bytes){rest.at, (size_t)(rest.end - rest.at)};
    call->hash = keys_hash_payload(call->compared);
    return true;
}

/* ---- Refusals ----
 *
 * The keys of requests that a process refuses must not fill the store. A refusal that is temporary or has no effect
 * needs no key, since its handler can run again. Any other refusal is stored, even if the handler has only asked
 * another process about the client. So each subject, the client's identity, has an allowance of stored refusals at each
 * process, which an accepted request renews. Beyond it, a request with a new key is refused before its handler runs. */

/* A subject may have KEYS_REFUSALS_MAX stored refusals, and one more after every KEYS_REFUSAL_S seconds. */
enum { KEYS_REFUSALS_MAX = 100, KEYS_REFUSAL_S = 60 };

/* Whether m, which has its outcome, is a client's call that was refused or dropped. */
static bool keys_is_refusal(const struct message *m)
{
    return m->client && (m->error != MESH_OK || m->runtime->clients.is_refusal(payload_term(&m->reply)));
}

/* Whether m, which has its outcome, was refused with 429 or 503. A plain handler puts the status into its reply to a
 * client. */
static bool keys_is_temporary(const struct message *m)
{
    int status = 0;
    if (m->error != MESH_OK || m->is_temporary || !m->client)
        return m->error == MESH_OK && m->is_temporary;
    return mesh_match(payload_term(&m->reply), "{:error, ~i, _}", &status) == MESH_OK && ticket_is_temporary(status);
}

/* Whether the running step has done more than reply to m. May take a snapshot. */
static bool keys_step_has_effect(struct coroutine *c, const struct message *m)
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
 * Allowances outlive activations, so they are in a table of the node. A slot has the upper half of the hash of a
 * process and a subject, and the second at which the allowance is whole again. A collision only renews an allowance.
 * Relaxed: a slot orders no other data. */

struct keys_allowance {
    _Atomic uint64_t *slot;
    uint64_t tag;
    uint32_t now_s, used_s;
};

/* Looks up the allowance of a request's subject. Here and below, `request` is the payload of a client's call with a
 * key. */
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

/* Whether the request's subject may use a new key. */
static bool keys_has_allowance(const struct gate *g, mesh_term request)
{
    return keys_allowance_of(g, request).used_s <= (KEYS_REFUSALS_MAX - 1) * KEYS_REFUSAL_S;
}

/* Counts a stored outcome: a refusal uses the subject's allowance, and an acceptance renews it. */
static void keys_count_outcome(const struct gate *g, mesh_term request, bool is_refusal)
{
    const struct keys_allowance a = keys_allowance_of(g, request);
    if (is_refusal || a.used_s > 0)
        atomic_store_explicit(a.slot, is_refusal ? a.tag << 32 | (a.now_s + a.used_s + KEYS_REFUSAL_S) : 0,
                              memory_order_relaxed);
}

/* ---- Tentative processes ---- */

/* Records a key for keys_drop_tentative. */
static void keys_note_tentative(struct gate *g, mesh_bytes key)
{
    if (g->process.keys->tentative == NULL)
        g->process.keys->tentative = rows_create(g->runtime->key);
    /* Without memory, here or below, the key stays until it expires. */
    (void)rows_add_loaded(g->process.keys->tentative,
                          &(struct store_row){.part = STORE_KEY, .name = key, .value = {"", 0}});
}

void keys_drop_tentative(struct gate *g)
{
    const struct rows *names = g->process.keys != NULL && g->process.posts == NULL ? g->process.keys->tentative : NULL;
    for (const struct store_row *key = NULL; (key = rows_next(names, STORE_KEY, key)) != NULL;) {
        if (rows_find(g->rows, STORE_KEY, key->name) != NULL)
            (void)rows_drop(g->rows, STORE_KEY, key->name);
        else
            (void)rows_drop_uncached(g->rows, STORE_KEY, key->name);
    }
}

/* ---- Rows ---- */

/* Returns the hash that identifies a key in the table of waiting calls. */
static uint64_t keys_hash(const struct gate *g, mesh_bytes key)
{
    return siphash13(g->runtime->key, key.data, key.len);
}

/* Returns the name of the companion row of a key whose row has this hash. The name begins with two NULs, and a client's
 * key with only one, so they cannot collide. */
static mesh_bytes keys_companion_name(mesh_bytes bare, uint64_t hash, uint8_t name[KEYS_COMPANION_BYTES])
{
    name[0] = name[1] = '\0';
    store_le64(name + 2, siphash13((struct siphash_key){hash, 0}, bare.data, bare.len));
    return (mesh_bytes){name, KEYS_COMPANION_BYTES};
}

/* Writes a key's companion row, unless its payload is canonical. */
static int keys_put_companion(struct gate *g, const struct keys_call *call, uint64_t due_ms, bool is_tentative)
{
    uint8_t name[KEYS_COMPANION_BYTES], value[KEYS_HASH_BYTES];
    uint64_t canonical;
    const int rc = keys_hash_canonical(call, &canonical);
    if (rc != MESH_OK || canonical == call->hash)
        return rc;
    store_le64(value, canonical);
    const struct store_row row = {.part = STORE_KEY,
                                  .name = keys_companion_name(call->bare, call->hash, name),
                                  .value = {value, sizeof value},
                                  .due_ms = due_ms};
    if (is_tentative)
        keys_note_tentative(g, row.name);
    return rows_put(gate_rows(g), &row);
}

/* Writes the rows of a key. reply.data is NULL if there is no reply yet. If is_tentative is set, keys_drop_tentative
 * may delete the rows. */
static int keys_put_until(struct gate *g, const struct keys_call *call, mesh_term reply, uint64_t due_ms,
                          bool is_tentative)
{
    uint8_t hash[KEYS_HASH_BYTES];
    store_le64(hash, call->hash);
    LOCAL_BUF(value);
    int rc = mesh_buf_append(&value, hash, sizeof hash);
    if (rc == MESH_OK && reply.data != NULL)
        rc = mesh_buf_append(&value, reply.data, reply.len);
    struct store_row row = {.part = STORE_KEY, .name = call->key, .value = mesh_buf_bytes(&value), .due_ms = due_ms};
    if (is_tentative)
        keys_note_tentative(g, call->key);
    if (rc == MESH_OK)
        rc = keys_put_companion(g, call, row.due_ms, is_tentative);
    if (rc == MESH_OK)
        rc = rows_put(gate_rows(g), &row);
    row.name = call->bare;
    if (rc == MESH_OK && call->bare.len != call->key.len)
        rc = rows_put(gate_rows(g), &row);
    struct keys_uncached *u = keys_of(g)->uncached;
    if (u != NULL && row.due_ms <= u->cursor.due_ms) /* the key is released, or the clock has stepped back */
        u->cursor = (struct store_cursor){.due_ms = row.due_ms};
    return rc;
}

static int keys_put(struct gate *g, const struct keys_call *call, mesh_term reply, bool is_tentative)
{
    return keys_put_until(g, call, reply, keys_expiry_ms(g), is_tentative);
}

/* Lets a repeat of m, which was refused temporarily, be handled anew, unless it would run a committed part again.
 *
 * Only a deferred call that is not repeatable has rows. They expire instead of being deleted, and the sweep waits for
 * their save: a key that is missing from memory is looked up in the store, which has the old rows until then. */
static int keys_release(struct gate *g, const struct message *m, const struct keys_call *call)
{
    if (m->has_committed && m->client)
        keys_count_outcome(g, call->payload, true);
    if (m->has_committed || m->once != MESSAGE_ONCE_DEFERRED ||
        keys_waiters_payload_of(&keys_of(g)->waiters, keys_hash(g, call->bare)) != NULL)
        return MESH_OK;
    const struct store_row *row = rows_find(g->rows, STORE_KEY, call->key);
    if (row != NULL && row->value.len > KEYS_HASH_BYTES) /* the key has expired, and a later call has used it again */
        return MESH_OK;
    keys_of(g)->batch_version = g->version.count + 1;
    return keys_put_until(g, call, (mesh_term){0}, STORE_DUE_AT_ONCE, false);
}

/* ---- Calls ---- */

/* Fails m, whose handler has not run. Returns false. */
static bool keys_fail(struct coroutine *c, struct message *m, int error, mesh_term reason)
{
    tracing_fail(c, error, reason);
    ticket_fail(c->step->gate->runtime, c->worker, m, error, reason);
    return false;
}

/* Fails m with MESH_EBUSY, and the name of the limit as the reason. */
static bool keys_fail_at_limit(struct coroutine *c, struct message *m, enum limit limit)
{
    uint8_t space[MESSAGE_INLINE];
    limit_reached(c->step->gate->runtime->limits, limit);
    return keys_fail(c, m, MESH_EBUSY, process_atom_term(limit_name(limit), space));
}

/* Lets m wait for the reply to the first call with its key. Returns false if it has failed m instead. */
static bool keys_wait_with_first(struct coroutine *c, struct message *m, const struct keys_call *call)
{
    struct gate *g = c->step->gate;
    const int rc = keys_waiters_add_repeat(&g->process.keys->waiters, c->worker, keys_hash(g, call->bare), m);
    if (rc == MESH_EBUSY)
        return keys_fail_at_limit(c, m, LIMIT_KEY_WAITERS);
    return rc == MESH_OK || keys_fail(c, m, rc, (mesh_term){0});
}

/* Handles m, a repeat of a deferred call that may be repeated, and so has no row yet. `payload` is the canonical hash
 * of that call's payload. */
static void keys_handle_early_repeat(struct coroutine *c, struct message *m, const struct keys_call *call,
                                     uint64_t payload)
{
    uint64_t own;
    const int rc = keys_hash_canonical(call, &own);
    tracing_note_repeat(c);
    if (rc != MESH_OK || own != payload)
        keys_fail(c, m, rc != MESH_OK ? rc : MESH_EINVAL, (mesh_term){0});
    else if (keys_wait_with_first(c, m, call))
        deferred_reply_allow_repeat(c->self.actor, m);
}

/* Handles m, a repeat of the call that `row` records. */
static void keys_handle_repeat(struct coroutine *c, struct message *m, const struct keys_call *call,
                               const struct store_row *row)
{
    struct gate *g = c->step->gate;
    const uint8_t *value = row->value.data;
    const mesh_term reply = {.data = value + KEYS_HASH_BYTES, .len = row->value.len - KEYS_HASH_BYTES};
    tracing_note_repeat(c);
    if (load_le64(value) != call->hash)
        keys_fail(c, m, MESH_EINVAL, (mesh_term){0});
    else if (reply.len > 0)
        ticket_answer_on(g->runtime, c->worker, (mesh_from){m, ticket_value(m)}, reply);
    else
        (void)keys_wait_with_first(c, m, call);
}

static bool keys_is_live(const struct store_row *row)
{
    return row != NULL && row->value.len >= KEYS_HASH_BYTES && row->due_ms > clock_wall_ms();
}

/* A durable_names_fn that names the rows which a queued call with a key will need. */
static void keys_name_ahead(struct gate *g, const struct message *m, struct durable_names *names)
{
    struct keys_call call;
    if (m->once != MESSAGE_ONCE_KEY || !keys_decode_body(m, &call))
        return;
    keys_add_name(g, call.key, names);
    if (call.bare.len != call.key.len)
        keys_add_name(g, call.bare, names);
}

/* Sets *row to the live row of a call's key or alias, or to NULL. May suspend c. */
static int keys_find_live(struct coroutine *c, const struct keys_call *call, const struct store_row **row)
{
    int rc = keys_find(c, call->key, keys_name_ahead, row);
    if (rc == MESH_OK && !keys_is_live(*row) && call->bare.len != call->key.len)
        rc = keys_find(c, call->bare, NULL, row);
    if (rc == MESH_OK && !keys_is_live(*row))
        *row = NULL;
    return rc;
}

/* Sets call->hash to `saved`, the hash in the key's row, if the two payloads are equal but encoded differently. May
 * suspend c. */
static int keys_adopt_hash(struct coroutine *c, struct keys_call *call, uint64_t saved)
{
    uint8_t name[KEYS_COMPANION_BYTES];
    const struct store_row *companion = NULL;
    uint64_t canonical;
    int rc = keys_hash_canonical(call, &canonical);
    if (rc == MESH_OK && canonical != saved)
        rc = keys_find(c, keys_companion_name(call->bare, saved, name), NULL, &companion);
    if (rc == MESH_OK && canonical == (keys_is_live(companion) ? load_le64(companion->value.data) : saved))
        call->hash = saved;
    return rc;
}

/* Returns true and the payload if the handler must run. Otherwise m has been answered, or waits for the first call. May
 * suspend c. */
static bool keys_begin(struct coroutine *c, struct message *m, mesh_term *payload)
{
    struct keys *keys = keys_of(c->step->gate);
    struct keys_call call;
    const struct store_row *row = NULL;
    int rc = keys_decode(m, &call) ? keys_find_live(c, &call, &row) : MESH_EINVAL;
    if (rc == MESH_OK && row != NULL && load_le64(row->value.data) != call.hash) {
        rc = keys_adopt_hash(c, &call, load_le64(row->value.data));
        /* Find the row again, since the lookup of the companion may have evicted it. */
        rc = rc ? rc : keys_find_live(c, &call, &row);
    }
    if (rc == MESH_OK && row != NULL) {
        keys_handle_repeat(c, m, &call, row);
        return false;
    }
    if (rc != MESH_OK)
        return keys_fail(c, m, rc, (mesh_term){0});
    const uint64_t *first = keys->waiters.keys.count > 0
                                ? keys_waiters_payload_of(&keys->waiters, keys_hash(c->step->gate, call.bare))
                                : NULL;
    if (first != NULL) {
        keys_handle_early_repeat(c, m, &call, *first);
        return false;
    }
    if (!keys_waiters_have_room(&keys->waiters, c->worker))
        return keys_fail_at_limit(c, m, LIMIT_KEY_WAITERS);
    if (m->client && !keys_has_allowance(c->step->gate, call.payload))
        return keys_fail_at_limit(c, m, LIMIT_REFUSED_KEYS);
    m->is_temporary = m->has_committed = false;
    *payload = call.payload;
    return true;
}

/* Notes that the reply to m is deferred. Returns true if m stays repeatable, and so needs no row yet. */
static bool keys_await(struct coroutine *c, struct message *m, const struct keys_call *call)
{
    struct gate *g = c->step->gate;
    uint64_t payload;
    const bool is_allowed = deferred_reply_may_repeat(c->self.actor, m);
    const bool is_repeatable = is_allowed && !m->has_committed && keys_hash_canonical(call, &payload) == MESH_OK;
    if (is_allowed && !is_repeatable)
        deferred_reply_allow_repeat(c->self.actor, NULL);
    keys_waiters_add_first(&g->process.keys->waiters, c->worker, keys_hash(g, call->bare), keys_expiry_ms(g),
                           is_repeatable ? &payload : NULL);
    return is_repeatable;
}

/* Records the key of m after its handler has returned, with the reply unless that is deferred. */
static int keys_end(struct coroutine *c, struct message *m)
{
    struct gate *g = c->step->gate;
    struct keys_call call;
    if (!keys_decode(m, &call))
        return MESH_EINVAL;
    const bool has_reply = gate_has_reply(g, m);
    if (has_reply && keys_is_temporary(m))
        return keys_release(g, m, &call);
    const bool is_refusal = has_reply && keys_is_refusal(m);
    if (is_refusal && !keys_step_has_effect(c, m))
        return MESH_OK;
    if (has_reply && m->client)
        keys_count_outcome(g, call.payload, is_refusal);
    if (!has_reply && keys_await(c, m, &call))
        return MESH_OK;
    return keys_put(g, &call, has_reply && m->error == MESH_OK ? payload_term(&m->reply) : (mesh_term){0},
                    actor_is_tentative(c->self.actor));
}

int keys_use_early(struct coroutine *c, struct message *m)
{
    struct keys_call call;
    if (c->step->has_committed)
        return MESH_OK;
    m->has_committed = true;
    return keys_decode(m, &call) ? keys_put(c->step->gate, &call, (mesh_term){0}, actor_is_tentative(c->self.actor))
                                 : MESH_EINVAL;
}

enum fate keys_receive(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m)
{
    mesh_term payload;
    m->pid = actor_number(a);
    if (!keys_begin(c, m, &payload))
        return process_after_handler(rt, c, a, m, MESH_OK);
    if (durable_start(c, m) != MESH_OK)
        return process_fail_start(c, m, MESH_EINIT);
    const int rc = process_run_handler(c->worker, c, a, m, payload);
    /* A tentative process that has refused its client is forgotten, and so stores no key. */
    const bool leaves_nothing = c->self.requests.forget && actor_is_tentative(a);
    const bool has_failed = (rc != MESH_OK && rc != MESH_EREPLIED) || c->step->void_error != MESH_OK;
    const int recorded = !has_failed && !leaves_nothing ? keys_end(c, m) : MESH_OK;
    return process_after_handler(rt, c, a, m, rc != MESH_OK ? rc : recorded);
}

/* ---- Deferred replies ---- */

void keys_store_reply(struct gate *g, struct worker *w, struct message *m)
{
    struct keys_call call;
    mesh_term reply = payload_term(&m->reply);
    /* Only the refusal of a failed step gets here with MESSAGE_ONCE_KEY. */
    const bool is_tentative = m->once == MESSAGE_ONCE_KEY && actor_is_tentative(worker_running(w)->self.actor);
    if (!keys_decode(m, &call))
        return;
    const bool is_temporary = keys_is_temporary(m);
    if ((is_temporary ? keys_release(g, m, &call) : keys_put(g, &call, reply, is_tentative)) != MESH_OK) {
        payload_drop(&m->reply);
        m->error = MESH_ENOREPLY; /* a reply that is not stored could not be repeated */
        reply = (mesh_term){0};
    } else if (m->client && !is_temporary) {
        keys_count_outcome(g, call.payload, keys_is_refusal(m));
    }
    keys_waiters_reply(&g->process.keys->waiters, g->runtime, w, keys_hash(g, call.bare), reply);
}

void keys_forward_failure(struct gate *g, struct worker *w, const struct message *m)
{
    struct keys_call call;
    if (!keys_decode_body(m, &call))
        return;
    if (m->client)
        keys_count_outcome(g, call.payload, true);
    (void)signal_push(g->runtime, w, m->pid,
                      &(struct signal){.kind = MESSAGE_ANSWER, .subject = keys_hash(g, call.bare)});
}

enum fate keys_handle_reply(struct coroutine *c, struct message *m)
{
    struct gate *g = c->step->gate;
    struct message *call = m->done_context;
    if (call != NULL) {
        gate_add_reply(g, call);
        keys_store_reply(g, c->worker, call);
    } else if (keys_waiters_payload_of(&g->process.keys->waiters, m->subject) != NULL) {
        keys_waiters_give_back(&g->process.keys->waiters, c->worker, c->self.actor, m->subject);
    } else {
        keys_waiters_reply(&g->process.keys->waiters, g->runtime, c->worker, m->subject, (mesh_term){0});
    }
    message_unref(g->runtime, c->worker, m);
    return ACTOR_KEPT;
}

/* The key of a deferred call is removed from the waiters. Its repeats are given back together with that call. */
void keys_withdraw_call(struct message *m)
{
    struct gate *g = m->gate;
    struct keys_call call;
    if (m->once == MESSAGE_ONCE_DEFERRED && keys_decode_body(m, &call)) {
        keys_waiters_remove(&g->process.keys->waiters, keys_hash(g, call.bare));
        m->once = MESSAGE_ONCE_KEY;
    }
    m->gated = false;
    gate_release(g);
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
