/* Delivery of saved messages under the retry rule: see delivery.h. */
#include "actor/durable/delivery/delivery.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actor/durable/delivery/markers.h"
#include "actor/durable/delivery/reminders_order.h"
#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/rows.h"
#include "actor/durable/schemas/schemas.h"
#include "actor/durable/undo.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/siphash.h"

enum {
    DELIVERY_POSTPONE_MS = 60000,
    DELIVERY_NO_MEMORY_MS = 1000,
    DELIVERY_CAST_STARTS = 3, /* the failures of init after which a saved cast is given up */
    /* A reminder that is due this soon gets a nonce too, since the clock that fired the earlier one may be ahead. */
    DELIVERY_SKEW_MS = 60000,
};

/* ---- Attempt rows ---- */

const struct store_row *delivery_find_row(const struct rows *rows, enum letter_kind kind, mesh_bytes name)
{
    char space[LETTER_NAME_BYTES];
    if (rows_count(rows, STORE_ATTEMPT) == 0 || name.len >= sizeof space)
        return NULL;
    return rows_find(rows, STORE_ATTEMPT, letter_name(kind, name, space));
}

bool delivery_read_row(const struct rows *rows, enum letter_kind kind, mesh_bytes name, uint64_t subject,
                       struct letter_attempt *attempt)
{
    const struct store_row *row = delivery_find_row(rows, kind, name);
    if (row != NULL && letter_decode_attempt(row->value, attempt) == MESH_OK && attempt->subject == subject)
        return true;
    *attempt = (struct letter_attempt){.subject = subject};
    return false;
}

int delivery_put_row(struct rows *rows, enum letter_kind kind, mesh_bytes name, const struct letter_attempt *attempt)
{
    char space[LETTER_NAME_BYTES];
    assert(name.len < sizeof space);
    LOCAL_BUF(value);
    const int rc = letter_encode_attempt(attempt, &value);
    const struct store_row row = {STORE_ATTEMPT, letter_name(kind, name, space), mesh_buf_bytes(&value), 0};
    return rc ? rc : rows_put(rows, &row);
}

int delivery_drop_row(struct rows *rows, enum letter_kind kind, mesh_bytes name)
{
    const struct store_row *row = delivery_find_row(rows, kind, name);
    return row != NULL ? rows_drop(rows, STORE_ATTEMPT, row->name) : MESH_OK;
}

/* For each kind of message, the part of the store that has its rows. It is 0 for an incoming post, whose row is at its
 * sender. */
static const uint8_t delivery_parts[UINT8_MAX + 1] = {[LETTER_REMINDER] = STORE_REMINDER,
                                                      [LETTER_SUCCESSOR] = STORE_REMINDER,
                                                      [LETTER_OUTGOING] = STORE_POST,
                                                      [LETTER_FETCH] = STORE_FETCH,
                                                      [LETTER_DEAD] = STORE_DEAD_LETTER};

int delivery_drop_letter(struct rows *rows, enum letter_kind kind, mesh_bytes name)
{
    int rc = delivery_drop_row(rows, kind, name);
    if (rc == MESH_OK && kind == LETTER_REMINDER)
        rc = delivery_drop_row(rows, LETTER_SUCCESSOR, name);
    return rc == MESH_OK ? rows_drop(rows, delivery_parts[kind], name) : rc;
}

int delivery_drop_letters(struct rows *rows, enum letter_kind kind, bool (*selects)(const struct store_row *row))
{
    const struct store_row *next = rows_next(rows, delivery_parts[kind], NULL);
    int rc = MESH_OK;
    for (const struct store_row *row; rc == MESH_OK && (row = next) != NULL;) {
        next = rows_next(rows, delivery_parts[kind], row);
        if (selects == NULL || selects(row))
            rc = delivery_drop_letter(rows, kind, row->name);
    }
    return rc;
}

/* Whether the message of an attempt row is gone. For an incoming post, that is known only if the sender's mark is in
 * memory. */
static bool delivery_is_stale(const struct rows *rows, const struct store_row *row)
{
    struct letter_attempt attempt;
    if (row->name.len == 0)
        return false;
    const uint8_t kind = *(const uint8_t *)row->name.data;
    const mesh_bytes name = {(const char *)row->name.data + 1, row->name.len - 1};
    if (kind != LETTER_INCOMING)
        return delivery_parts[kind] != 0 && rows_find(rows, delivery_parts[kind], name) == NULL;
    return letter_decode_attempt(row->value, &attempt) == MESH_OK &&
           posts_mark_of(rows, name).number >= attempt.subject;
}

int delivery_drop_stale_rows(struct rows *rows)
{
    const struct store_row *next = rows_next(rows, STORE_ATTEMPT, NULL);
    int rc = MESH_OK;
    for (const struct store_row *row; rc == MESH_OK && (row = next) != NULL;) {
        next = rows_next(rows, STORE_ATTEMPT, row);
        if (delivery_is_stale(rows, row))
            rc = rows_drop(rows, STORE_ATTEMPT, row->name);
    }
    return rc;
}

static int delivery_save_attempt(struct step *s)
{
    return delivery_put_row(gate_rows(s->gate), s->delivery->kind, s->delivery->name, &s->delivery->attempt);
}

static void delivery_set_reason(struct delivery *d, const char *reason)
{
    snprintf(d->attempt.reason, sizeof d->attempt.reason, "%s", reason);
}

/* ---- Attempt keys ---- */

/* Computes the attempt key, with two chains of SipHash. Every node and every later release must compute the same
 * key. */
static void delivery_derive_key(const struct gate *g, struct delivery *d, mesh_bytes content)
{
    const struct store_id of = gate_id(g);
    const mesh_bytes parts[] = {of.capability, of.module, of.id, {d->row_name, 1 + d->name.len}, content};
    struct siphash_key chain = {d->attempt.subject, d->attempt.nonce};
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        const void *data = parts[i].len > 0 ? parts[i].data : "";
        chain = (struct siphash_key){siphash13(chain, data, parts[i].len),
                                     siphash13((struct siphash_key){chain.k0, ~chain.k1}, data, parts[i].len)};
    }
    store_le64(d->key, chain.k0);
    store_le64(d->key + 8, chain.k1);
}

static bool delivery_reads_keys(const struct rows *rows)
{
    return rows_find(rows, STORE_ATTEMPT, mesh_str("")) != NULL;
}

/* Whether a later reminder could get the key of the one that the step delivers. */
static bool delivery_key_may_recur(const struct step *s)
{
    return s->delivery->attempt.nonce == 0 && !delivery_reads_keys(s->gate->rows);
}

/* Ensures that no later reminder gets the key of the one that the step delivers. */
static int delivery_keep_key_unique(struct step *s)
{
    const struct store_row reads_keys = {.part = STORE_ATTEMPT, .name = mesh_str(""), .value = mesh_str("")};
    return delivery_key_may_recur(s) ? rows_put(gate_rows(s->gate), &reads_keys) : MESH_OK;
}

/* Whether the running step delivers this message. */
static bool delivery_is_of(const struct delivery *d, enum letter_kind kind, mesh_bytes name)
{
    return d != NULL && d->kind == kind && bytes_equal(d->name, name);
}

bool delivery_handles_reminder(const struct step *s, mesh_bytes name)
{
    return delivery_is_of(s->delivery, LETTER_REMINDER, name) && s->coroutine->self.callback == IN_HANDLER;
}

int delivery_supersede(struct step *s, enum letter_kind kind, mesh_bytes name)
{
    if (delivery_is_of(s->delivery, kind, name))
        s->delivery->is_replaced = true;
    return delivery_drop_row(s->gate->rows, kind, name);
}

/* Whether a reminder or fetch of an earlier activation is due. */
static bool delivery_has_loaded_work(struct rows *rows, uint64_t now_ms)
{
    for (uint32_t i = 0; i < rows->reminders.count; i++) {
        const struct store_row *row = reminders_order_at(&rows->reminders, i);
        if (!rows_is_own(row))
            return row->due_ms <= now_ms;
    }
    return false;
}

int delivery_reset_reminder(struct step *s, mesh_bytes name, uint64_t at_ms)
{
    struct gate *g = s->gate;
    const uint64_t now_ms = clock_wall_ms();
    const bool has_nonce =
        g->class->module->ops.short_lived || (delivery_reads_keys(g->rows) && at_ms <= now_ms + DELIVERY_SKEW_MS);
    /* A round of reminders ends with its activation, which may end after each turn. So the row saves when the reminder
     * was set, and older due work goes first. */
    const bool is_dated = at_ms < now_ms && delivery_has_loaded_work(g->rows, now_ms);
    const struct letter_attempt attempt = {.subject = at_ms,
                                           .nonce = has_nonce ? g->version.activation + g->step : 0,
                                           .history.last_ms = is_dated ? now_ms : 0};
    const int rc = delivery_supersede(s, LETTER_REMINDER, name);
    return rc == MESH_OK && (has_nonce || is_dated) ? delivery_put_row(g->rows, LETTER_REMINDER, name, &attempt) : rc;
}

/* Marks the process as one that reads keys. The handler may already have set its own reminder again. */
static int delivery_begin_reading_keys(struct step *s)
{
    const struct delivery *d = s->delivery;
    const struct store_row *again = d->is_replaced ? rows_find(s->gate->rows, STORE_REMINDER, d->name) : NULL;
    const int rc = delivery_keep_key_unique(s);
    return rc == MESH_OK && again != NULL ? delivery_reset_reminder(s, d->name, again->due_ms) : rc;
}

/* ---- For the handler ---- */

bool delivery_is_repeatable(const struct step *s)
{
    return s->delivery != NULL && !s->delivery->is_cast;
}

int delivery_consume_cast(struct step *s)
{
    const struct delivery *d = s->delivery;
    if (d == NULL || !d->is_cast || posts_mark_of(s->gate->rows, d->name).number == d->attempt.subject)
        return MESH_OK;
    const int rc = delivery_drop_row(s->gate->rows, d->kind, d->name);
    return rc ? rc : posts_put_mark(gate_rows(s->gate), d->name, (struct posts_mark){d->attempt.subject, false});
}

static struct delivery *delivery_of_handler(const struct coroutine *c)
{
    return c->step != NULL && c->self.callback == IN_HANDLER && delivery_is_repeatable(c->step) ? c->step->delivery
                                                                                                : NULL;
}

uint32_t delivery_attempt(const struct coroutine *c)
{
    const struct delivery *d = delivery_of_handler(c);
    return d != NULL ? attempts_next_number(&d->attempt.history) : 0;
}

int delivery_read_key(struct coroutine *c, uint8_t key[LETTER_KEY_BYTES])
{
    struct delivery *d = delivery_of_handler(c);
    if (d == NULL)
        return MESH_ECONTEXT;
    if (d->kind == LETTER_REMINDER) {
        const int rc = delivery_key_may_recur(c->step) ? delivery_begin_reading_keys(c->step) : MESH_OK;
        if (rc != MESH_OK)
            return rc;
        d->key_read = true;
    }
    memcpy(key, d->key, sizeof d->key);
    return MESH_OK;
}

int delivery_request_retry(struct coroutine *c, uint32_t delay_ms)
{
    struct delivery *d = delivery_of_handler(c);
    if (d == NULL)
        return MESH_ECONTEXT;
    d->retry_requested = true;
    d->wait_ms = delay_ms;
    return MESH_OK;
}

/* ---- One suspect at a time ---- */

/* Begins the turn of a suspect, and returns the time of its end, or 0 if another suspect has the turn. A turn is
 * limited, because its handler may never return. Relaxed, here and below: the time orders no data. */
static uint64_t delivery_begin_turn(struct durable *durable, uint32_t turn_ms)
{
    const uint64_t now_ns = clock_now_ns(), until_ns = now_ns + turn_ms * UINT64_C(1000000);
    uint64_t other_ns = atomic_load_explicit(&durable->suspect_until_ns, memory_order_relaxed);
    const bool begun =
        other_ns <= now_ns && atomic_compare_exchange_strong_explicit(&durable->suspect_until_ns, &other_ns, until_ns,
                                                                      memory_order_relaxed, memory_order_relaxed);
    return begun ? until_ns : 0;
}

/* Ends a suspect's turn, unless another turn has begun since. */
static void delivery_end_turn(struct durable *durable, uint64_t until_ns)
{
    (void)atomic_compare_exchange_strong_explicit(&durable->suspect_until_ns, &until_ns, 0, memory_order_relaxed,
                                                  memory_order_relaxed);
}

void delivery_free(struct step *s)
{
    if (s->delivery != NULL && s->delivery->turn_ns != 0)
        delivery_end_turn(s->gate->runtime->durable, s->delivery->turn_ns);
    if (delivery_is_repeatable(s) && s->delivery->kind == LETTER_INCOMING)
        s->gate->process.round_posts_ns += clock_now_ns() - s->delivery->began_ns;
    free(s->delivery);
    s->delivery = NULL;
}

/* ---- Beginning an attempt ---- */

/* Returns the interval between the probes of a marker, or 0 if the store is not shared. Together, the probes take at
 * least as long as a quarantine. */
static uint32_t delivery_probe_ms(const struct runtime *rt)
{
    if (!store_is_shared(rt->durable->store))
        return 0;
    const uint32_t probe_ms = rt->options.quarantine_ms / ATTEMPTS_PROBES + 1;
    return probe_ms > ATTEMPTS_PROBE_MIN_MS ? probe_ms : ATTEMPTS_PROBE_MIN_MS;
}

static struct attempts_policy delivery_policy(const struct runtime *rt, const mesh_module *module, bool is_reminder)
{
    const uint32_t max = is_reminder ? module->reminder_attempts : module->post_attempts;
    const uint32_t delay_ms = is_reminder ? module->reminder_retry_ms : module->post_retry_ms;
    const uint32_t usual_max = is_reminder ? ATTEMPTS_REMINDER_MAX : ATTEMPTS_POST_MAX;
    const uint32_t usual_delay_ms = is_reminder ? ATTEMPTS_REMINDER_DELAY_MS : ATTEMPTS_POST_DELAY_MS;
    return (struct attempts_policy){.max = max != 0 ? max : usual_max,
                                    .delay_ms = delay_ms != 0 ? delay_ms : usual_delay_ms,
                                    .suspect_ms = rt->options.quarantine_ms,
                                    .probe_ms = delivery_probe_ms(rt)};
}

static struct delivery *delivery_create(struct coroutine *c, const struct delivery_message *message)
{
    struct delivery *d = must_calloc(1, sizeof *d + 1 + message->name.len);
    (void)letter_name(message->kind, message->name, d->row_name);
    d->kind = message->kind;
    d->name = (mesh_bytes){d->row_name + 1, message->name.len};
    d->policy = delivery_policy(c->self.runtime, &actor_module(c->self.actor)->ops, message->is_reminder);
    (void)delivery_read_row(c->step->gate->rows, d->kind, d->name, message->subject, &d->attempt);
    d->attempt.returned = message->returned;
    d->is_cast = message->is_cast;
    d->policy.max = d->is_cast ? 1 : d->policy.max;
    d->began_ns = d->kind == LETTER_INCOMING ? clock_now_ns() : 0;
    d->due_ms = message->due_ms;
    d->only_starts = message->term.data == NULL;
    d->precedes_send = message->precedes_send;
    if (message->key != NULL)
        memcpy(d->key, message->key, sizeof d->key);
    else if (d->is_cast) /* a cast's handler reads no key, and the name of its stream is unique */
        store_le64(d->key, siphash13((struct siphash_key){message->subject, 0}, d->name.data, d->name.len));
    else
        delivery_derive_key(c->step->gate, d, message->content);
    return d;
}

/* Returns the number that identifies the message in crash reports, which is never 0. A dead letter that is retried gets
 * another one, and so begins without blame. */
static uint64_t delivery_identity(const struct delivery *d)
{
    return (load_le64(d->key) + (d->kind == LETTER_DEAD ? d->attempt.subject << 1 : 0)) | 1;
}

static struct attempts_decision delivery_decide(struct coroutine *c, struct delivery *d, bool is_first)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    struct attempts *history = &d->attempt.history;
    const uint32_t signals = history->signals;
    const struct quarantine_status blame =
        quarantine_look_up(rt, a->class, (mesh_bytes){actor_id(a), a->id_len}, delivery_identity(d));
    const bool suspect = signals > 0 || history->started || blame.signals > 0;
    d->turn_ns = suspect ? delivery_begin_turn(rt->durable, d->policy.suspect_ms) : 0;
    const struct attempts_situation situation = {
        .now_ms = clock_wall_ms(),
        .blocked_ms = durable_start_delay_ms(rt, a),
        .since_unclean_ms = quarantine_since_unclean_ms(rt),
        .blamed = blame.signals,
        .random =
            (uint32_t)((c->step->gate->version.activation + c->step->gate->step) * UINT64_C(0x9e3779b97f4a7c15) >> 32),
        .is_first = is_first,
        .suspect_running = suspect && d->turn_ns == 0};
    const struct attempts_decision decision = attempts_decide(history, &d->policy, &situation);
    if (history->signals > signals)
        delivery_set_reason(d, blame.signals > signals ? blame.signal : "its node died during an attempt");
    if (d->turn_ns != 0 && decision.verdict != ATTEMPTS_RUN_MARKED) {
        delivery_end_turn(rt->durable, d->turn_ns);
        d->turn_ns = 0;
    }
    return decision;
}

/* Commits the marker, and returns whether the attempt may run. A stored marker counts probes in the place of failed
 * starts, so that count is then restored from `failed_starts`. */
static bool delivery_commit_marker(struct coroutine *c, uint32_t failed_starts)
{
    struct attempts *history = &c->step->delivery->attempt.history;
    const int rc = step_commit_rows(c->step);
    history->failed_starts = failed_starts;
    if (rc == MESH_ENOMEM) {
        history->started = false;
        (void)delivery_save_attempt(c->step); /* if that fails too, the marker counts against the message */
    } else if (rc != MESH_ENOTSAVED) {
        marker_begin(c);
    }
    if (rc == MESH_ELOST) /* the store may have committed the marker */
        marker_end(c);
    return rc == MESH_OK;
}

/* Counts the previous attempt if its save has had a permanent error (rejections.h). */
static void delivery_count_rejection(struct coroutine *c, struct delivery *d)
{
    char *why =
        rejections_take_blame(&c->self.runtime->durable->rejections, c->step->gate->shard, delivery_identity(d));
    if (why == NULL)
        return;
    attempts_on_failure(&d->attempt.history, &d->policy, clock_wall_ms());
    stats_count(worker_stats(c->worker, class_index_of(c->self.actor->class)), COUNT_FAILED_ATTEMPTS);
    delivery_set_reason(d, why);
    free(why);
    (void)delivery_save_attempt(c->step); /* without memory, the attempt is not counted */
}

enum delivery_verdict { DELIVERY_RUN, DELIVERY_WAIT, DELIVERY_GIVE_UP };

/* Sets c->step->delivery, and decides about an attempt. May suspend c. */
static enum delivery_verdict delivery_begin(struct coroutine *c, const struct delivery_message *message)
{
    struct gate *g = c->step->gate;
    assert(c->step->delivery == NULL && c->saved_message == 0);
    struct delivery *d = c->step->delivery = delivery_create(c, message);
    if (message->undeliverable != NULL) {
        delivery_set_reason(d, message->undeliverable);
        return DELIVERY_GIVE_UP;
    }
    if (d->is_cast && !d->attempt.history.started && d->attempt.history.failed_starts >= DELIVERY_CAST_STARTS &&
        durable_is_forgotten(c->self.actor))
        return DELIVERY_GIVE_UP; /* the cast's own init_arg may be the reason why init fails */
    delivery_count_rejection(c, d);
    const uint32_t failed_starts = d->attempt.history.started ? 0 : d->attempt.history.failed_starts;
    const struct attempts_decision decision = delivery_decide(c, d, message->is_first);
    d->wait_ms = decision.wait_ms > 0 ? decision.wait_ms : DELIVERY_NO_MEMORY_MS;
    /* An attempt that has killed its node may have read the key. A later, equal reminder must inherit neither that key
     * nor the blame. */
    if (message->kind == LETTER_REMINDER && d->attempt.history.signals > 0 &&
        delivery_keep_key_unique(c->step) != MESH_OK)
        return DELIVERY_WAIT;
    if (decision.verdict == ATTEMPTS_GIVE_UP)
        return DELIVERY_GIVE_UP;
    if ((decision.changed && delivery_save_attempt(c->step) != MESH_OK) || decision.verdict == ATTEMPTS_WAIT)
        return DELIVERY_WAIT;
    if (decision.verdict == ATTEMPTS_PROBE) {
        (void)step_commit_rows(c->step);
        return DELIVERY_WAIT;
    }
    if (decision.verdict == ATTEMPTS_RUN_MARKED && !delivery_commit_marker(c, failed_starts))
        return DELIVERY_WAIT;
    d->active = true;
    /* Renew the savepoint, so that a failure keeps the outcome of a fetch. */
    *c->step->begun = savepoint_of(g);
    c->saved_message = delivery_identity(d);
    c->step->may_split = d->is_cast;
    return DELIVERY_RUN;
}

/* ---- The end of an attempt ---- */

/* Delays a message that the process cannot take now, without using up an attempt. */
static int delivery_hold(struct step *s)
{
    struct delivery *d = s->delivery;
    attempts_on_failed_start(&d->attempt.history, &d->policy, clock_wall_ms());
    d->wait_ms = d->attempt.history.delay_ms;
    d->retry_requested = d->is_held = true;
    return delivery_save_attempt(s);
}

/* Whether the process will stop before it can send a fetch's request, and so would start again at once. If so, sets the
 * delivery's reason. */
static bool delivery_stops_early(const struct coroutine *c, struct delivery *d)
{
    const bool stops = d->precedes_send && !d->is_replaced && c->self.requests.stop && !c->self.requests.forget;
    if (stops)
        delivery_set_reason(d, "its process stops before the request is sent");
    return stops;
}

/* Runs the handler. After MESH_OK the message is handled, unless retry_requested is set. */
static int delivery_run(struct coroutine *c, struct message *m, mesh_term term)
{
    struct delivery *d = c->step->delivery;
    const bool is_post = d->kind == LETTER_INCOMING;
    int rc = delivery_drop_row(c->step->gate->rows, d->kind, d->name);
    if (rc == MESH_OK && delivery_stops_early(c, d))
        return delivery_hold(c->step);
    if (rc != MESH_OK || d->only_starts)
        return rc;
    if (schemas_admit_delivery(c, term, !is_post, d->attempt.reason, sizeof d->attempt.reason) != MESH_OK)
        return delivery_hold(c->step);
    const uint8_t kind = m->kind;
    m->kind = is_post ? MESSAGE_CAST : kind; /* a post travels as a call, but its handler sees a cast */
    rc = process_run_handler(c->worker, c, c->self.actor, m, term);
    m->kind = kind;
    d->retry_requested = d->retry_requested && !d->is_replaced;
    if (rc != MESH_OK && rc != MESH_EREPLIED)
        return rc;
    if (!d->retry_requested)
        return delivery_stops_early(c, d) ? delivery_hold(c->step) : MESH_OK;
    attempts_on_retry_request(&d->attempt.history, (uint32_t)d->wait_ms, clock_wall_ms());
    delivery_set_reason(d, "the handler asked for a retry");
    return delivery_save_attempt(c->step);
}

/* Whether the node has interrupted the handler. A node that stops, closes the shard or ends an overdue process makes
 * the handler's calls fail, which is not the fault of the message. An ordinary move fails no calls. */
static bool delivery_is_interrupted(const struct coroutine *c)
{
    const struct actor *a = c->self.actor;
    const bool ends = (atomic_load_explicit(&a->flags, memory_order_relaxed) & (ACTOR_ENDING | ACTOR_SUPERSEDED)) != 0;
    return atomic_load_explicit(&c->self.runtime->stopping, memory_order_relaxed) ||
           (ends && !shard_is_held(a->class->capability, a->shard));
}

void delivery_excuse_failure(const struct coroutine *c)
{
    if (c->step != NULL && c->step->delivery != NULL)
        c->step->delivery->is_excused = true;
}

void delivery_record_failure(struct step *s, mesh_term reason, bool started)
{
    struct coroutine *c = s->coroutine;
    struct delivery *d = s->delivery;
    struct actor *a = c->self.actor;
    if (d == NULL || !d->active)
        return;
    d->active = false;
    s->gate->process.has_failed_work = d->kind != LETTER_INCOMING;
    actor_set_fact(a, ACTOR_FAILED_POST, d->kind == LETTER_INCOMING && !d->is_cast);
    if (d->is_final && delivery_consume_cast(s) == MESH_OK) {
        d->wait_ms = 0; /* the cast's next copy is acknowledged as a duplicate */
        return;
    }
    if (started && !d->only_starts && !d->is_excused && !delivery_is_interrupted(c)) {
        attempts_on_failure(&d->attempt.history, &d->policy, clock_wall_ms());
        stats_count(worker_stats(c->worker, class_index_of(a->class)), COUNT_FAILED_ATTEMPTS);
    } else {
        attempts_on_failed_start(&d->attempt.history, &d->policy, clock_wall_ms());
    }
    d->wait_ms = d->attempt.history.delay_ms;
    mesh_inspect_text(reason, d->attempt.reason, sizeof d->attempt.reason);
    if (!d->key_read || delivery_keep_key_unique(s) == MESH_OK)
        (void)delivery_save_attempt(s); /* without memory, the attempt is not counted */
}

void delivery_ask_to_resend(struct coroutine *c, struct message *m)
{
    const struct delivery *d = c->step->delivery;
    LOCAL_BUF(hint);
    const int rc = mesh_build(&hint, "{:retry_in, ~u, ~s}", d->wait_ms, (const char *)d->attempt.reason);
    ticket_fail(c->self.runtime, c->worker, m, MESH_EBACKOFF, rc == MESH_OK ? mesh_buf_term(&hint) : (mesh_term){0});
}

/* ---- Delivering ---- */

static int delivery_postpone(struct step *s, const struct letter_ops *ops, void *letter)
{
    if (!s->ran_user_code)
        tracing_postpone(s->coroutine);
    return ops->postponed != NULL ? ops->postponed(s, letter, s->delivery->wait_ms) : MESH_OK;
}

static int delivery_give_up(struct step *s, const struct delivery_message *message, const struct letter_ops *ops,
                            void *letter)
{
    struct delivery *d = s->delivery;
    const struct rows_position before = rows_position_of(gate_rows(s->gate));
    const int rc = message->error != MESH_OK ? message->error : ops->given_up(s, letter);
    if (rc == MESH_OK)
        return MESH_OK;
    rows_roll_back(s->gate->rows, before);
    attempts_on_retry_request(&d->attempt.history, DELIVERY_POSTPONE_MS, clock_wall_ms());
    if (d->attempt.reason[0] == '\0')
        delivery_set_reason(d, mesh_strerror(rc));
    d->wait_ms = DELIVERY_POSTPONE_MS;
    (void)delivery_save_attempt(s); /* without memory, the message is offered again sooner */
    return delivery_postpone(s, ops, letter);
}

static int delivery_try(struct step *s, struct message *m, const struct delivery_message *message,
                        const struct letter_ops *ops, void *letter)
{
    int rc = message->error;
    if (rc == MESH_OK && ops->before != NULL)
        rc = ops->before(s, letter);
    if (rc == MESH_OK)
        rc = delivery_run(s->coroutine, m, message->term);
    if (rc == MESH_OK && s->delivery->retry_requested)
        return delivery_postpone(s, ops, letter);
    return rc == MESH_OK && ops->handled != NULL ? ops->handled(s, letter) : rc;
}

enum fate deliver(struct step *s, struct message *m, const struct delivery_message *message,
                  const struct letter_ops *ops, void *letter)
{
    struct coroutine *c = s->coroutine;
    const enum delivery_verdict verdict = delivery_begin(c, message);
    int rc = MESH_OK;
    if (verdict == DELIVERY_WAIT)
        rc = delivery_postpone(s, ops, letter);
    else if (verdict == DELIVERY_GIVE_UP)
        rc = delivery_give_up(s, message, ops, letter);
    else if (durable_start(c, m) != MESH_OK)
        return step_fail(s, STEP_FAILED_START, m, MESH_EINIT);
    else if (!s->delivery->is_replaced) /* restore may have cancelled the message */
        rc = delivery_try(s, m, message, ops, letter);
    if (rc == MESH_OK)
        return process_after_handler(c->self.runtime, c, c->self.actor, m, MESH_OK);
    const enum fate fate = step_fail(s, STEP_FAILED_ATTEMPT, m, rc);
    /* If the activation continues, a returned post must be scheduled again here. The agenda or the sender does that for
     * other messages. */
    if (s->phase == STEP_OPEN && message->kind == LETTER_OUTGOING)
        (void)delivery_postpone(s, ops, letter); /* postponing a returned post cannot fail */
    return fate;
}

/* Not inlined, because the span would enlarge the stack frame of all housekeeping steps. */
__attribute__((noinline)) enum fate deliver_traced(struct step *s, struct message *m,
                                                   const struct delivery_message *message, const struct letter_ops *ops,
                                                   void *letter)
{
    const enum span_kind kind = message->kind == LETTER_OUTGOING ? SPAN_RETURNED
                                : message->kind == LETTER_FETCH  ? SPAN_FETCHED
                                                                 : SPAN_REMINDER;
    struct span span;
    tracing_begin_saved(s->coroutine, message->trace, kind, &span);
    const enum fate fate = deliver(s, m, message, ops, letter);
    tracing_end(s->coroutine);
    return fate;
}
