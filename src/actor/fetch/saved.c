/* Claims, retries and outcomes of saved fetches: see saved.h. */
#include "actor/fetch/saved.h"

#include <mesh/fetch.h>

#include "actor/durable/delivery/dead_letters.h"
#include "actor/durable/delivery/delivery.h"
#include "actor/durable/delivery/reminders_order.h"
#include "actor/durable/rows.h"
#include "actor/durable/schemas/schemas.h"
#include "actor/fetch/owned.h"
#include "actor/fetch/report.h"
#include "actor/fetch/waiters.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "base/term/local_buf.h"
#include "base/term/traceparent.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/quote.h"

enum {
    FETCH_UNREADABLE_MS = 3600 * 1000,
    FETCH_REJECTED_MS = 600 * 1000, /* a result whose saves have permanent errors for this long counts as lost */
};

/* ---- Rows ---- */

/* Writes the row of a fetch, marked as unclaimed. */
static int fetch_put(struct gate *g, mesh_bytes name, struct fetch_record record, uint64_t due_ms)
{
    LOCAL_BUF(value);
    record.is_claimed = 0;
    const int rc = fetch_record_encode(&record, &value);
    const struct store_row row = {STORE_FETCH, name, mesh_buf_bytes(&value), due_ms};
    return rc == MESH_OK ? rows_put(gate_rows(g), &row) : rc;
}

/* Postpones a fetch without using up an attempt. */
static int fetch_hold(struct gate *g, mesh_bytes name, struct fetch_record record, const char *why)
{
    const uint64_t now_ms = clock_wall_ms();
    record.reason = mesh_str(why);
    return fetch_put(g, name, record, now_ms + fetch_hold_delay_ms(&record, now_ms));
}

/* Asks for a place among the claims of a lane. If there is none, makes the fetch wait, and sets *rc to the result of
 * doing so. `row` is the fetch's saved row, or NULL if the fetch is new. */
static bool fetch_has_place(struct step *s, mesh_bytes name, const struct fetch_record *record,
                            const struct services_lane *lane, const struct store_row *row, int *rc)
{
    const size_t bytes = sizeof(struct transfer) + record->url.len + record->headers.len + record->body.len;
    const enum waiters_answer answer =
        waiters_ask(s->gate->runtime->fetches.context, s->coroutine->self.actor, lane, bytes, s->woken_ms != 0);
    if (answer == WAITERS_FULL)
        *rc = fetch_hold(s->gate, name, *record, "too many processes wait to send requests");
    else if (answer == WAITERS_QUEUED)
        *rc = row == NULL ? fetch_put(s->gate, name, *record, clock_wall_ms()) : MESH_OK;
    if (answer == WAITERS_QUEUED && *rc == MESH_OK)
        rows_set_waiting(s->gate->rows, rows_find(s->gate->rows, STORE_FETCH, name), true);
    return answer == WAITERS_OFFERED;
}

/* Adds the transfer for the next attempt of a fetch that has a place. */
static int fetch_add_transfer(struct coroutine *c, mesh_bytes name, struct fetch_record record,
                              const struct services_lane *lane, struct transfer **t)
{
    struct actor *a = c->self.actor;
    record.attempts++;
    record.is_claimed = 1;
    const int rc =
        transfer_create(c->self.runtime->fetches.context, lane, actor_number(a), name, &record, TRANSFER_SAVED, t);
    if (rc == MESH_OK) {
        waiters_use_offer(a, *t);
        owned_add(a, *t);
    }
    return rc;
}

/* Writes the claim for the transfer's attempt. The request is sent when the step is saved. After an error the transfer
 * is removed. */
static int fetch_claim(struct coroutine *c, struct transfer *t)
{
    const struct store_row row = {STORE_FETCH, t->name, transfer_encoded_record(t),
                                  clock_wall_ms() + fetch_retry_delay_ms(&t->record, 0)};
    const int rc = rows_put_claim(gate_rows(c->step->gate), &row);
    if (rc == MESH_OK)
        transfer_await_save(t, c->step->gate);
    else
        owned_remove(c->self.actor, t);
    return rc;
}

/* Returns the row that has the claim of a transfer, or NULL. */
static const struct store_row *fetch_find_claim(const struct rows *rows, const struct transfer *t)
{
    const struct store_row *row = rows_find(rows, STORE_FETCH, t->name);
    struct fetch_record record;
    const bool has_claim = row != NULL && fetch_record_decode(row->value, &record) == MESH_OK && record.is_claimed &&
                           record.attempts == t->record.attempts && bytes_equal(record.key, t->record.key);
    return has_claim ? row : NULL;
}

bool fetch_saved_is_current(const struct rows *rows, const struct transfer *t)
{
    const struct store_row *row = fetch_find_claim(rows, t);
    return row != NULL && rows_is_own_claim(row);
}

/* ---- For the handler ---- */

/* Prepares to cancel or replace the fetch of this name. The step may yet be undone, so a transfer that was already sent
 * goes on until the process sees that its row is gone. */
static int fetch_supersede(struct coroutine *c, mesh_bytes name)
{
    for (struct transfer *t = NULL; (t = owned_find(c->self.runtime, c->self.actor, name, t)) != NULL;) {
        (void)transfer_interrupt(t, true);
        transfer_notify(t, NULL);
    }
    return delivery_supersede(c->step, LETTER_FETCH, name);
}

int fetch_saved_start(struct coroutine *c, mesh_bytes name, const struct fetch_record *record,
                      const struct services_lane *lane)
{
    struct transfer *t;
    int rc = fetch_supersede(c, name);
    if (rc != MESH_OK)
        return rc;
    c->step->gate->process.has_effect = true;
    /* If the process is starting in order to send another fetch, that fetch must keep the offered place. */
    const struct delivery *d = c->step->delivery;
    const bool starts_for_fetch = callback_is_start(&c->self) && d != NULL && d->precedes_send && !d->only_starts;
    if (!owned_may_send(c->self.runtime, c->self.actor) || record->attempt_message.len > 0 || starts_for_fetch)
        return fetch_put(c->step->gate, name, *record, clock_wall_ms()); /* the agenda sends it later */
    if (!fetch_has_place(c->step, name, record, lane, NULL, &rc))
        return rc;
    rc = fetch_add_transfer(c, name, *record, lane, &t);
    return rc == MESH_OK ? fetch_claim(c, t) : rc;
}

int fetch_saved_cancel(struct coroutine *c, mesh_bytes name)
{
    const int rc = fetch_supersede(c, name);
    return rc == MESH_OK ? rows_drop(c->step->gate->rows, STORE_FETCH, name) : rc;
}

/* ---- Outcomes ---- */

/* Replaces the request with the response. Only the summary of the request is still of use, to an operator. */
static int fetch_put_outcome(struct coroutine *c, mesh_bytes name, struct fetch_record record,
                             const struct fetch_result *result)
{
    LOCAL_BUF(response);
    fetch_report_attempt(c, name, &record, result, true);
    const int rc = fetch_result_build(result, record.attempts, &response);
    record.response = mesh_buf_term(&response);
    record.headers = mesh_constant("[]");
    /* The record no longer needs the methods that these messages invoke, so a new build may remove them. */
    record.start_message = record.event_message = mesh_constant("nil");
    record.body = record.reason = mesh_str("");
    record.attempt_message = (mesh_term){0};
    record.conflict_ms = 0;
    return rc == MESH_OK ? fetch_put(c->step->gate, name, record, clock_wall_ms()) : rc;
}

struct fetch_letter {
    const struct store_row *row;
    struct fetch_record record;
    struct services_lane lane; /* set only for an attempt, not for an outcome */
};

static int fetch_build_info(const struct fetch_letter *l, mesh_term response, mesh_buf *info)
{
    return mesh_build(info, "{:fetched, ~b, ~t, ~t}", l->row->name, response, l->record.message);
}

static int fetch_consume(struct step *s, void *letter)
{
    return rows_drop(s->gate->rows, STORE_FETCH, ((struct fetch_letter *)letter)->row->name);
}

static int fetch_put_back(struct step *s, void *letter, uint64_t wait_ms)
{
    (void)wait_ms;
    return s->delivery->retry_requested ? rows_put(s->gate->rows, ((struct fetch_letter *)letter)->row) : MESH_OK;
}

/* Makes the outcome a dead letter. If the process could not start in order to send the request, the fetch ends without
 * another attempt. */
static int fetch_give_up(struct step *s, void *letter)
{
    const struct fetch_letter *l = letter;
    const struct fetch_result unsent = {.error = l->record.attempts > 0 ? FETCH_UNKNOWN : FETCH_UNAVAILABLE,
                                        .detail = "its process cannot start"};
    LOCAL_BUF(response);
    LOCAL_BUF(info);
    int rc = fetch_record_has_response(&l->record) ? mesh_put_term(&response, l->record.response)
                                                   : fetch_result_build(&unsent, l->record.attempts, &response);
    rc = rc ? rc : fetch_build_info(l, mesh_buf_term(&response), &info);
    rc = rc ? rc : dead_letters_add(s->coroutine, mesh_buf_term(&info), (mesh_bytes){0}, (mesh_term){0});
    return rc ? rc : fetch_consume(s, letter);
}

static enum fate fetch_deliver(struct step *s, struct message *m, struct fetch_letter *l, const struct letter_ops *ops,
                               mesh_term info, int error)
{
    const struct delivery_message message = {.kind = LETTER_FETCH,
                                             .name = l->row->name,
                                             .subject = l->row->due_ms,
                                             .key = l->record.key.data,
                                             .term = info,
                                             .error = error,
                                             .trace = traceparent_view(l->record.trace),
                                             .is_first = rows_is_own(l->row),
                                             .is_reminder = true,
                                             .precedes_send = !fetch_record_has_response(&l->record)};
    return (message.trace != NULL && info.data != NULL ? deliver_traced : deliver)(s, m, &message, ops, l);
}

/* Delivers the saved outcome to the handler. The caller has checked that the row can be decoded. */
static enum fate fetch_deliver_outcome(struct step *s, struct message *m, const struct store_row *row)
{
    static const struct letter_ops ops = {
        .before = fetch_consume, .postponed = fetch_put_back, .given_up = fetch_give_up};
    struct fetch_letter l = {.row = row};
    LOCAL_BUF(info);
    (void)fetch_record_read(row->value, &l.record);
    const int rc = fetch_build_info(&l, l.record.response, &info);
    return fetch_deliver(s, m, &l, &ops, mesh_buf_term(&info), rc);
}

/* ---- The end of an attempt ---- */

static int fetch_put_retry(struct coroutine *c, mesh_bytes name, struct fetch_record record,
                           const struct fetch_result *result)
{
    mesh_reason text;
    fetch_report_attempt(c, name, &record, result, false);
    record.reason = mesh_str(fetch_result_describe(result, text.text, sizeof text.text));
    const uint64_t now_ms = clock_wall_ms(), delay_ms = fetch_record_schedule_retry(&record, result, now_ms);
    return fetch_put(c->step->gate, name, record, now_ms + delay_ms);
}

/* Withdraws the claim of a transfer that was not sent, so that its attempt does not count. */
static int fetch_withdraw_claim(struct gate *g, const struct transfer *t)
{
    struct fetch_record record = t->record;
    record.attempts--;
    return t->result.error == FETCH_UNAVAILABLE ? fetch_hold(g, t->name, record, t->result.detail)
                                                : fetch_put(g, t->name, record, STORE_DUE_AT_ONCE);
}

enum fate fetch_saved_end(struct coroutine *c, struct message *m, struct transfer *t)
{
    struct fetch_result result = t->result;
    if (result.error == FETCH_UNAVAILABLE)
        fetch_report_held(c, t->name, result.detail);
    if (result.error == FETCH_INTERRUPTED) /* an interruption has the same outcome as a kill of the node */
        result.error = FETCH_UNKNOWN;
    const bool is_outcome = t->is_sent && !fetch_record_retries(&t->record, &result, clock_wall_ms());
    const int rc = is_outcome   ? fetch_put_outcome(c, t->name, t->record, &result)
                   : t->is_sent ? fetch_put_retry(c, t->name, t->record, &result)
                                : fetch_withdraw_claim(c->step->gate, t);
    if (rc == MESH_OK && t->is_sent) /* if the save is refused, the next activation needs the result */
        transfer_await_save(t, c->step->gate);
    else if (rc == MESH_OK) /* remove the unsent transfer, or it would match the next claim, which looks the same */
        owned_remove(c->self.actor, t);
    if (rc == MESH_OK && is_outcome)
        return fetch_deliver_outcome(c->step, m, rows_find(c->step->gate->rows, STORE_FETCH, t->name));
    return process_after_handler(c->self.runtime, c, c->self.actor, m, rc);
}

/* If memory runs out, a claim is not withdrawn, and its attempt is used up. */
void fetch_saved_withdraw(struct coroutine *c)
{
    for (struct transfer *t = NULL; (t = owned_next(c->self.actor, t)) != NULL;)
        if (!transfer_interrupt(t, true) && fetch_saved_is_current(c->step->gate->rows, t))
            (void)fetch_withdraw_claim(c->step->gate, t);
}

/* This clears the waiting mark of all rows. A row that waits for a place in a lane is marked again when it is next
 * tried. */
void fetch_saved_on_tick(struct coroutine *c)
{
    struct actor *a = c->self.actor;
    struct rows *rows = c->step->gate->rows;
    for (struct transfer *t = NULL; (t = owned_next(a, t)) != NULL;)
        if (!fetch_saved_is_current(rows, t)) /* an operator has deleted its row */
            transfer_notify(t, c->worker);
    if (!owned_is_leaving(a) || !owned_may_send(c->self.runtime, a))
        return;
    for (const struct store_row *row = NULL; (row = rows_next(rows, STORE_FETCH, row)) != NULL;)
        if (rows_is_waiting(row)) /* a newly deferred reply may depend on this fetch */
            rows_set_waiting(rows, row, false);
}

/* ---- Rows that are due ---- */

/* The result of an attempt that another activation has claimed and not finished. */
static const struct fetch_result fetch_lost = {.error = FETCH_UNKNOWN,
                                               .detail = "its process has ended during the attempt"};

static int fetch_hold_and_report(struct coroutine *c, const struct fetch_letter *l, const char *why)
{
    fetch_report_held(c, l->row->name, why);
    return fetch_hold(c->step->gate, l->row->name, l->record, why);
}

static int fetch_open_attempt(struct step *s, void *letter)
{
    const struct fetch_letter *l = letter;
    struct transfer *t;
    const int rc = fetch_add_transfer(s->coroutine, l->row->name, l->record, &l->lane, &t);
    if (rc == MESH_OK)
        owned_of(s->coroutine->self.actor)->unclaimed = t;
    return rc;
}

static void fetch_drop_attempt(struct actor *a)
{
    struct owned_transfers *owned = owned_of(a);
    if (owned != NULL && owned->unclaimed != NULL) {
        owned_remove(a, owned->unclaimed);
        owned->unclaimed = NULL;
    }
}

static int fetch_postpone_attempt(struct step *s, void *letter, uint64_t wait_ms)
{
    (void)wait_ms;
    fetch_drop_attempt(s->coroutine->self.actor);
    if (s->delivery->is_held)
        fetch_report_held(s->coroutine, ((struct fetch_letter *)letter)->row->name, s->delivery->attempt.reason);
    return MESH_OK;
}

/* Claims the attempt that fetch_open_attempt has prepared, if this build can read the start and event messages of its
 * stream. Unlike an outcome, those messages cannot wait for a build that can. One check is enough, because a reload
 * that would misread them is refused. */
static int fetch_claim_attempt(struct step *s, void *letter)
{
    const struct fetch_letter *l = letter;
    struct coroutine *c = s->coroutine;
    mesh_reason why;
    if ((s->delivery != NULL && s->delivery->is_replaced) || c->self.requests.forget) {
        fetch_drop_attempt(c->self.actor);
        return MESH_OK;
    }
    if (l->record.is_claimed)
        fetch_report_attempt(c, l->row->name, &l->record, &fetch_lost, false);
    if (schemas_admit_delivery(c, l->record.start_message, false, why.text, sizeof why.text) != MESH_OK ||
        schemas_admit_delivery(c, l->record.event_message, false, why.text, sizeof why.text) != MESH_OK) {
        fetch_drop_attempt(c->self.actor);
        return fetch_hold_and_report(c, l, why.text);
    }
    struct transfer *t = owned_of(c->self.actor)->unclaimed;
    owned_of(c->self.actor)->unclaimed = NULL;
    return fetch_claim(c, t);
}

/* Ends a fetch whose handler for attempts keeps failing. If that handler has crashed nodes, the outcome becomes a dead
 * letter, since starting the process to deliver it would crash more. */
static int fetch_give_up_attempt(struct step *s, void *letter)
{
    const struct fetch_letter *l = letter;
    const struct fetch_result unsent = {.error = FETCH_UNAVAILABLE, .detail = s->delivery->attempt.reason};
    if (s->delivery->attempt.history.signals >= ATTEMPTS_SIGNALS_MAX)
        return fetch_give_up(s, letter);
    const int rc = delivery_drop_row(s->gate->rows, LETTER_FETCH, l->row->name);
    return rc == MESH_OK ? fetch_put_outcome(s->coroutine, l->row->name, l->record, &unsent) : rc;
}

/* Runs the handler that adds headers to an attempt, in the step that claims it. */
static enum fate fetch_deliver_attempt(struct step *s, struct message *m, struct fetch_letter *l)
{
    static const struct letter_ops ops = {fetch_open_attempt, fetch_claim_attempt, fetch_postpone_attempt,
                                          fetch_give_up_attempt};
    const struct fetch_record *r = &l->record;
    char key[2 * FETCH_KEY_BYTES];
    LOCAL_BUF(info);
    const int rc = mesh_build(&info, "{:fetch_attempt, ~b, %{number: ~u, key: ~b, method: ~b, url: ~b, body: ~b}, ~t}",
                              l->row->name, r->attempts + 1, quote_hex(r->key.data, FETCH_KEY_BYTES, key), r->method,
                              r->url, r->body, r->attempt_message);
    return fetch_deliver(s, m, l, &ops, mesh_buf_term(&info), rc);
}

/* A request is sent only for a process that can handle its results, so a dormant one starts first, once the fetch has a
 * place. The start may change the rows, so the claim is a step of its own. */
static enum fate fetch_begin_attempt(struct step *s, struct message *m, struct fetch_letter *l)
{
    static const struct letter_ops start = {.postponed = fetch_postpone_attempt, .given_up = fetch_give_up};
    struct coroutine *c = s->coroutine;
    mesh_reason why;
    if (l->record.is_claimed)
        fetch_record_note_retry(&l->record, &fetch_lost, clock_wall_ms());
    user_begin(c->worker);
    int rc = transfer_check(c->self.runtime->fetches.context, &l->record, &l->lane, &why);
    (void)user_end(c);
    if (rc != MESH_OK) {
        rc = fetch_hold_and_report(c, l, why.text);
    } else if (fetch_has_place(s, l->row->name, &l->record, &l->lane, l->row, &rc)) {
        if (l->record.attempt_message.len > 0)
            return fetch_deliver_attempt(s, m, l);
        if (actor_is_dormant(c->self.actor))
            return fetch_deliver(s, m, l, &start, (mesh_term){0}, MESH_OK);
        rc = delivery_drop_row(s->gate->rows, LETTER_FETCH, l->row->name); /* deletes the record of failed starts */
        rc = rc ? rc : fetch_open_attempt(s, l);
        rc = rc ? rc : fetch_claim_attempt(s, l);
    }
    return process_after_handler(c->self.runtime, c, c->self.actor, m, rc);
}

enum fate fetch_saved_fire(struct coroutine *c, struct message *m, const struct store_row *row)
{
    struct fetch_record record;
    int rc = MESH_OK;
    if (row->name.len >= MESH_NAME_SIZE || fetch_record_decode(row->value, &record) != MESH_OK) {
        const struct store_row later = {row->part, row->name, row->value, clock_wall_ms() + FETCH_UNREADABLE_MS};
        fetch_report_held(c, row->name, "the row is unreadable");
        rc = rows_put(c->step->gate->rows, &later);
    } else if (fetch_record_has_response(&record)) {
        return fetch_deliver_outcome(c->step, m, row);
    } else if (record.is_claimed && !fetch_record_retries(&record, &fetch_lost, clock_wall_ms())) {
        /* The outcome is saved before it is delivered, since the module may have to start for it. */
        rc = fetch_put_outcome(c, row->name, record, &fetch_lost);
    } else if (!owned_may_send(c->self.runtime, c->self.actor)) {
        rows_set_waiting(c->step->gate->rows, row, true);
    } else {
        return fetch_begin_attempt(c->step, m, &(struct fetch_letter){.row = row, .record = record});
    }
    return process_after_handler(c->self.runtime, c, c->self.actor, m, rc);
}

/* ---- Between two activations ---- */

/* A transfer that was not sent is never kept: if the store refused its claim, another node may have saved an identical
 * claim. */
void fetch_saved_keep_transfers(struct runtime *rt, struct actor *a)
{
    struct gate *g = a->relations->gate;
    if (crash_has_happened(rt) || !shard_is_held(a->class->capability, a->shard))
        return;
    for (struct transfer *t, *next = owned_next(a, NULL); (t = next) != NULL;) {
        next = owned_next(a, t);
        const bool is_current = fetch_saved_is_current(g->rows, t);
        const bool is_rejected = !is_current && g->permanent_error != NULL;
        if (is_rejected && t->give_up_ms == 0)
            t->give_up_ms = clock_now_ms() + FETCH_REJECTED_MS;
        if (t->record.stream != MESH_FETCH_WHOLE || !transfer_interrupt(t, true) ||
            (!gate_is_stale(g) && !is_current) || (is_rejected && clock_now_ms() >= t->give_up_ms))
            continue;
        owned_give_up(a, t);
        waiters_add_orphan(a, t, g->permanent_error != NULL);
    }
}

static void fetch_adopt(struct coroutine *c, struct transfer *t)
{
    const struct store_row *row = fetch_find_claim(c->step->gate->rows, t);
    if (row == NULL || rows_is_own_claim(row) || transfer_set_process(t, actor_number(c->self.actor)) != MESH_OK) {
        transfer_abandon(t);
        return;
    }
    rows_adopt_claim(c->step->gate->rows, row);
    owned_adopt(c->self.actor, t);
}

/* Puts the oldest fetch that waits for this lane back on the process's agenda. */
static void fetch_resume_oldest(struct fetches *f, struct rows *rows, const char *lane_name)
{
    for (uint32_t i = 0; rows != NULL && rows->waiting > 0 && i < rows->reminders.count; i++) {
        const struct store_row *row = reminders_order_at(&rows->reminders, i);
        struct fetch_record record;
        struct services_lane lane;
        if (rows_is_waiting(row) && fetch_record_read(row->value, &record) == MESH_OK &&
            transfer_check(f, &record, &lane, NULL) == MESH_OK && strcmp(lane.name, lane_name) == 0) {
            rows_set_waiting(rows, row, false);
            return;
        }
    }
}

bool fetch_saved_resume(struct coroutine *c)
{
    struct fetches *f = c->self.runtime->fetches.context;
    for (struct transfer *t; (t = waiters_take_orphan(f, c->self.actor)) != NULL;)
        fetch_adopt(c, t);
    for (char lane[SERVICES_LANE_SIZE]; waiters_next_offer(f, c->self.actor, lane);)
        fetch_resume_oldest(f, c->step->gate->rows, lane);
    return waiters_has(f, c->self.actor);
}
