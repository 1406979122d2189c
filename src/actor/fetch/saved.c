/* Claims, retries and outcomes of saved fetches: see saved.h. */
#include "actor/fetch/saved.h"

#include <string.h>

#include "actor/durable/delivery/dead_letters.h"
#include "actor/durable/delivery/delivery.h"
#include "actor/durable/delivery/due.h"
#include "actor/durable/delivery/reminders.h"
#include "actor/durable/rows.h"
#include "actor/durable/start.h"
#include "actor/durable/step.h"
#include "actor/fetch/owned.h"
#include "actor/fetch/report.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/runtime.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"

enum { FETCH_UNREADABLE_MS = 3600 * 1000 };

/* ---- Rows ---- */

/* Puts a row without a claim. name and the record may point into the row that it replaces, and are invalid then. */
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

/* Whether the process must leave new attempts to its next activation. */
static bool fetch_is_ending(const struct coroutine *c)
{
    return owned_is_leaving(c->self.actor) || atomic_load_explicit(&c->self.runtime->stopping, memory_order_relaxed);
}

/* Claims the next attempt, which is sent when the step is saved. If its lane is full, it waits in the store instead. */
static int fetch_claim(struct coroutine *c, mesh_bytes name, const struct fetch_record *record,
                       const struct services_lane *lane)
{
    struct actor *a = c->self.actor;
    struct fetch_record claim = *record;
    struct transfer *t;
    claim.attempts++;
    claim.is_claimed = 1;
    int rc = transfer_create(c->self.runtime->fetches.context, lane, actor_number(a), name, &claim, false, &t);
    if (rc == MESH_ELIMIT) {
        c->gate->check_reminders = true;
        return fetch_hold(c->gate, name, *record, "too many requests wait for its server");
    }
    if (rc != MESH_OK)
        return rc;
    const struct store_row row = {STORE_FETCH, t->name, transfer_encoded_record(t),
                                  clock_wall_ms() + fetch_retry_delay_ms(&t->record, 0)};
    rc = rows_put_claim(gate_rows(c->gate), &row);
    if (rc != MESH_OK) {
        transfer_release(t);
        return rc;
    }
    owned_add(a, t);
    transfer_submit_after_save(t, c->gate);
    return MESH_OK;
}

bool fetch_saved_is_current(const struct coroutine *c, const struct transfer *t)
{
    const struct store_row *row = rows_find(c->gate->rows, STORE_FETCH, t->name);
    struct fetch_record record;
    return row != NULL && rows_is_own_claim(row) && fetch_record_read(row->value, &record) == MESH_OK &&
           record.attempts == t->record.attempts && bytes_equal(record.key, t->record.key);
}

/* ---- For the handler ---- */

/* The step may yet be undone. So a transfer that is sent goes on, until the process sees that its row is gone. */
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
    const int rc = fetch_supersede(c, name);
    if (rc != MESH_OK)
        return rc;
    c->gate->has_effect = true;
    return fetch_is_ending(c) ? fetch_put(c->gate, name, *record, STORE_DUE_AT_ONCE)
                              : fetch_claim(c, name, record, lane);
}

int fetch_saved_cancel(struct coroutine *c, mesh_bytes name)
{
    const int rc = fetch_supersede(c, name);
    return rc == MESH_OK ? rows_drop(c->gate->rows, STORE_FETCH, name) : rc;
}

/* ---- Outcomes ---- */

/* Replaces the request with the response. Only the summary of the request is still of use, to an operator. */
static int fetch_encode_outcome(struct fetch_record record, const struct fetch_result *result, mesh_buf *value)
{
    LOCAL_BUF(response);
    const int rc = fetch_result_build(result, record.attempts, &response);
    record.is_claimed = 0;
    record.response = mesh_buf_term(&response);
    record.headers = mesh_constant("[]");
    record.start_message = record.event_message = mesh_constant("nil"); /* their methods may now be removed */
    record.body = record.reason = mesh_str("");
    return rc == MESH_OK ? fetch_record_encode(&record, value) : rc;
}

static int fetch_run_outcome(struct coroutine *c, struct message *m, const struct store_row *row, mesh_term info)
{
    struct gate *g = c->gate;
    int rc = rows_drop(g->rows, STORE_FETCH, row->name);
    if (rc == MESH_OK)
        rc = delivery_run(c, m, info);
    return rc == MESH_OK && c->step->delivery->retry_requested ? rows_put(g->rows, row) : rc;
}

/* row: a copy of the row in the table. */
static bool fetch_deliver_outcome(struct coroutine *c, struct message *m, const struct store_row *row)
{
    const struct store_row *current = rows_find(c->gate->rows, STORE_FETCH, row->name);
    struct fetch_record record;
    LOCAL_BUF(info);
    int rc = fetch_record_read(row->value, &record);
    if (rc == MESH_OK)
        rc = mesh_build(&info, "{:fetched, ~b, ~t, ~t}", row->name, record.response, record.message);
    if (rc != MESH_OK)
        return reminders_continue_at_once(c, m, rc);
    const struct delivery_message message = {.kind = LETTER_FETCH,
                                             .name = row->name,
                                             .subject = row->due_ms,
                                             .key = record.key.data,
                                             .is_first = rows_is_own(current),
                                             .is_reminder = true};
    const enum delivery_verdict verdict = delivery_begin(c, m, &message);
    if (verdict == DELIVERY_FAILED_START)
        return step_fail(c->step, STEP_FAILED_START, m, MESH_EINIT);
    if (verdict == DELIVERY_RUN && !c->step->delivery->superseded) /* restore may have cancelled it */
        rc = fetch_run_outcome(c, m, row, mesh_buf_term(&info));
    else if (verdict == DELIVERY_GIVE_UP && dead_letters_add(c, mesh_buf_term(&info), (mesh_bytes){0}, (mesh_term){0}))
        rc = rows_drop(c->gate->rows, STORE_FETCH, row->name);
    return rc == MESH_OK ? reminders_continue(c, m) : step_fail(c->step, STEP_FAILED_ATTEMPT, m, rc);
}

/* ---- The end of an attempt ---- */

static int fetch_put_retry(struct coroutine *c, mesh_bytes name, struct fetch_record record,
                           const struct fetch_result *result)
{
    mesh_reason text;
    fetch_report_attempt(c, name, &record, result, false);
    record.reason = mesh_str(fetch_result_describe(result, text.text, sizeof text.text));
    return fetch_put(c->gate, name, record, clock_wall_ms() + fetch_retry_delay_ms(&record, result->retry_after_ms));
}

/* Puts the row with the outcome, and makes *row a copy whose value is in `value`. */
static int fetch_put_outcome(struct coroutine *c, const struct fetch_record *record, const struct fetch_result *result,
                             mesh_buf *value, struct store_row *row)
{
    fetch_report_attempt(c, row->name, record, result, true);
    const int rc = fetch_encode_outcome(*record, result, value);
    *row = (struct store_row){STORE_FETCH, row->name, mesh_buf_bytes(value), clock_wall_ms()};
    return rc == MESH_OK ? rows_put(c->gate->rows, row) : rc;
}

/* Gives back the attempt of a transfer that was not sent. */
static int fetch_withdraw_claim(struct gate *g, const struct transfer *t)
{
    struct fetch_record record = t->record;
    record.attempts--;
    return t->result.error == FETCH_UNAVAILABLE ? fetch_hold(g, t->name, record, t->result.detail)
                                                : fetch_put(g, t->name, record, STORE_DUE_AT_ONCE);
}

bool fetch_saved_end(struct coroutine *c, struct message *m, struct transfer *t)
{
    struct fetch_result result = t->result;
    struct store_row row = {.name = t->name};
    LOCAL_BUF(value);
    if (result.error == FETCH_UNAVAILABLE)
        fetch_report_held(c, t->name, result.detail);
    if (result.error == FETCH_INTERRUPTED) /* the same outcome as after a kill */
        result.error = FETCH_UNKNOWN;
    const bool is_outcome = t->is_sent && !fetch_record_retries(&t->record, &result);
    const int rc = is_outcome   ? fetch_put_outcome(c, &t->record, &result, &value, &row)
                   : t->is_sent ? fetch_put_retry(c, t->name, t->record, &result)
                                : fetch_withdraw_claim(c->gate, t);
    if (rc == MESH_OK) /* or else the activation ends, and its transfer makes the next one start */
        owned_remove(c->self.actor, t);
    if (rc == MESH_OK && is_outcome)
        return fetch_deliver_outcome(c, m, &row);
    tracing_postpone(c);
    return reminders_continue_at_once(c, m, rc);
}

/* Without memory a claim stays, and its attempt is used up. */
void fetch_saved_withdraw(struct coroutine *c)
{
    for (struct transfer *t = NULL; (t = owned_next(c->self.actor, t)) != NULL;)
        if (!transfer_interrupt(t, true) && fetch_saved_is_current(c, t))
            (void)fetch_withdraw_claim(c->gate, t);
}

/* ---- Rows that are due ---- */

/* The result of the attempt that another activation has claimed. */
static const struct fetch_result fetch_lost = {.error = FETCH_UNKNOWN,
                                               .detail = "its process has ended during the attempt"};

/* This outcome is saved before its delivery, since the module may have to start. */
static int fetch_put_unknown(struct coroutine *c, mesh_bytes name, const struct fetch_record *record)
{
    LOCAL_BUF(value);
    return fetch_put_outcome(c, record, &fetch_lost, &value, &(struct store_row){.name = name});
}

static int fetch_begin_attempt(struct coroutine *c, mesh_bytes name, const struct fetch_record *record)
{
    struct services_lane lane;
    mesh_reason why;
    if (record->is_claimed)
        fetch_report_attempt(c, name, record, &fetch_lost, false);
    user_begin(c->worker);
    const int rc = transfer_check(c->self.runtime->fetches.context, record, &lane, &why);
    (void)user_end(c);
    if (rc == MESH_OK)
        return fetch_claim(c, name, record, &lane);
    fetch_report_held(c, name, why.text);
    return fetch_hold(c->gate, name, *record, why.text);
}

/* Starts the module of a dormant process, since a request is sent only for a process that can handle its results. The
 * start may change the rows, so the fetch is looked up again afterwards. */
static bool fetch_start_module(struct coroutine *c, struct message *m)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    const uint32_t delay_ms = durable_start_delay_ms(rt, a);
    if (delay_ms > 0) {
        due_add(rt, a->class, (mesh_bytes){actor_id(a), a->id_len}, clock_wall_ms() + delay_ms);
        return process_after_handler(rt, c, a, m, MESH_OK);
    }
    if (durable_start(c, m) != MESH_OK)
        return !process_fail_start(rt, c->worker, c, a, m, MESH_EINIT);
    return reminders_continue_at_once(c, m, MESH_OK);
}

/* Not inlined: the span would enlarge the frame of the other cases. */
__attribute__((noinline)) static bool fetch_fire_outcome(struct coroutine *c, struct message *m,
                                                         const struct store_row *row, mesh_bytes trace_bytes)
{
    struct span span;
    mesh_trace trace;
    LOCAL_BUF(copy);
    int rc = mesh_buf_append(&copy, row->name.data, row->name.len);
    if (rc == MESH_OK)
        rc = mesh_buf_append(&copy, row->value.data, row->value.len);
    if (rc != MESH_OK)
        return reminders_continue_at_once(c, m, rc);
    const struct store_row own = {
        STORE_FETCH, {copy.data, row->name.len}, {copy.data + row->name.len, row->value.len}, row->due_ms};
    if (trace_bytes.len > 0)
        tracing_begin_saved(c, memcpy(&trace, trace_bytes.data, sizeof trace), SPAN_FETCHED, &span);
    const bool alive = fetch_deliver_outcome(c, m, &own);
    tracing_end(c);
    return alive;
}

bool fetch_saved_fire(struct coroutine *c, struct message *m, const struct store_row *row)
{
    struct fetch_record record;
    if (row->name.len >= MESH_NAME_SIZE || fetch_record_decode(row->value, &record) != MESH_OK) {
        const struct store_row later = {row->part, row->name, row->value, clock_wall_ms() + FETCH_UNREADABLE_MS};
        fetch_report_held(c, row->name, "the row is unreadable");
        return reminders_continue_at_once(c, m, rows_put(c->gate->rows, &later));
    }
    if (fetch_record_has_response(&record))
        return fetch_fire_outcome(c, m, row, record.trace);
    if (record.is_claimed && !fetch_record_retries(&record, &fetch_lost))
        return reminders_continue_at_once(c, m, fetch_put_unknown(c, row->name, &record));
    if (fetch_is_ending(c)) /* reminders_on_exit schedules the next activation */
        return process_after_handler(c->self.runtime, c, c->self.actor, m, MESH_OK);
    if (actor_is_dormant(c->self.actor))
        return fetch_start_module(c, m);
    return reminders_continue_at_once(c, m, fetch_begin_attempt(c, row->name, &record));
}
