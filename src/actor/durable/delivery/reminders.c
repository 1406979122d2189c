/* Setting and firing reminders. A reminder's row has the value {Every, Message}, and is due at the reminder's time.
 * Every is an interval in milliseconds, or 0 for once. In the part STORE_CRON it is REMINDERS_CRON. */
#include "actor/durable/delivery/reminders.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/durable/delivery/dead_letters.h"
#include "actor/durable/delivery/delivery.h"
#include "actor/durable/delivery/due.h"
#include "actor/durable/durable.h"
#include "actor/durable/keys/keys.h"
#include "actor/durable/rows.h"
#include "actor/durable/start.h"
#include "actor/durable/step.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/calendar/cron.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/log/limits.h"

enum { REMINDERS_RETRY_MS = 1000 }; /* delay before a process that ended with work due is woken */

/* A reminder that is due. The views point into the buffers, because the row is replaced. */
struct reminders_occurrence {
    mesh_buf *info, *every;
    mesh_bytes name;
    mesh_term message;
    uint64_t at_ms, next_ms; /* next_ms 0: it does not repeat */
    uint64_t now_ms;         /* its missed times are counted up to this one */
    mesh_reason why;         /* empty, unless this node cannot tell the next time of a cron reminder */
};

/* ---- Rows ---- */

static int reminders_put(struct rows *rows, mesh_bytes name, uint64_t at_ms, mesh_term every, mesh_term message)
{
    LOCAL_BUF(value);
    int rc = mesh_build(&value, "{~t, ~t}", every, message);
    const uint8_t part = mesh_match(every, "~u", &(uint64_t){0}) == MESH_OK ? STORE_REMINDER : STORE_CRON;
    const struct store_row row = {.part = part, .name = name, .value = mesh_buf_bytes(&value), .due_ms = at_ms};
    return rc ? rc : rows_put(rows, &row);
}

/* Whether a reminder has this Every and, unless its data is NULL, this message. */
static bool reminders_row_has(const struct store_row *row, mesh_term every, mesh_term message)
{
    const mesh_term value = {.data = row->value.data, .len = row->value.len};
    mesh_term row_every, row_message;
    return mesh_match(value, "{~t, ~t}", &row_every, &row_message) == MESH_OK && mesh_term_equal(row_every, every) &&
           (message.data == NULL || mesh_term_equal(row_message, message));
}

/* Returns the first time after now_ms in a series that begins at at_ms. */
static uint64_t reminders_repeat_after(uint64_t at_ms, uint64_t every_ms, uint64_t now_ms)
{
    assert(every_ms > 0);
    return at_ms > now_ms ? at_ms : at_ms + ((now_ms - at_ms) / every_ms + 1) * every_ms;
}

/* Like cron_advance, for any Every and a time due_ms that has passed. Sets nothing if the reminder does not repeat. */
static int reminders_advance(mesh_term every, uint64_t due_ms, uint64_t now_ms, uint64_t *next_ms, uint64_t *missed,
                             mesh_reason *why)
{
    mesh_bytes cron, zone;
    uint64_t every_ms;
    if (mesh_match(every, REMINDERS_CRON, &cron, &zone) == MESH_OK)
        return cron_advance(cron, zone, due_ms, now_ms, next_ms, missed, why);
    const int rc = mesh_match(every, "~u", &every_ms);
    if (rc == MESH_OK && every_ms > 0) {
        *missed = (now_ms - due_ms) / every_ms;
        *next_ms = reminders_repeat_after(due_ms, every_ms, now_ms);
    }
    return rc;
}

static int reminders_replace(struct step *s, mesh_bytes name, uint64_t at_ms, mesh_term every, mesh_term message)
{
    s->gate->has_effect = true;
    int rc = reminders_put(s->gate->rows, name, at_ms, every, message);
    if (rc == MESH_OK)
        rc = delivery_reset_reminder(s, name, at_ms);
    return rc == MESH_OK ? delivery_drop_row(s->gate->rows, LETTER_SUCCESSOR, name) : rc;
}

/* ---- Successors ---- */

static int reminders_put_successor(struct rows *rows, const struct store_row *due, uint64_t at_ms, mesh_term every,
                                   mesh_term message)
{
    char space[1 + MESH_NAME_SIZE];
    assert(due->name.len < sizeof space);
    LOCAL_BUF(value);
    int rc = mesh_build(&value, "{~u, ~u, ~t, ~t}", due->due_ms, at_ms, every, message);
    const struct store_row row = {.part = STORE_ATTEMPT,
                                  .name = letter_name(LETTER_SUCCESSOR, due->name, space),
                                  .value = mesh_buf_bytes(&value)};
    return rc ? rc : rows_put(rows, &row);
}

/* Returns the first time of a successor. If o has been delayed beyond at_ms, and has counted a missed time since, a
 * repeating successor skips the times that have passed, so that no period counts twice. */
static uint64_t reminders_successor_ms(const struct reminders_occurrence *o, uint64_t at_ms, mesh_term every)
{
    uint64_t counted_ms = UINT64_MAX, missed;
    if (at_ms > o->at_ms && at_ms <= o->now_ms)
        (void)reminders_advance(mesh_buf_term(o->every), o->at_ms, at_ms - 1, &counted_ms, &missed, NULL);
    if (counted_ms <= o->now_ms)
        (void)reminders_advance(every, at_ms, o->now_ms, &at_ms, &missed, NULL);
    return at_ms;
}

/* Sets the successor, if there is one, of an occurrence that is done. */
static int reminders_promote_successor(struct step *s, const struct reminders_occurrence *o)
{
    const mesh_bytes name = o->name;
    char space[1 + MESH_NAME_SIZE];
    if (rows_count(s->gate->rows, STORE_ATTEMPT) == 0 || name.len >= sizeof space)
        return MESH_OK;
    const struct store_row *row = rows_find(s->gate->rows, STORE_ATTEMPT, letter_name(LETTER_SUCCESSOR, name, space));
    if (row == NULL)
        return MESH_OK;
    const mesh_term value = {.data = row->value.data, .len = row->value.len};
    uint64_t subject, at_ms;
    mesh_term every, message;
    if (mesh_term_check(value.data, value.len, NULL, NULL) != MESH_OK ||
        mesh_match(value, "{~u, ~u, ~t, ~t}", &subject, &at_ms, &every, &message) != MESH_OK || subject != o->at_ms)
        return delivery_drop_row(s->gate->rows, LETTER_SUCCESSOR, name);
    return reminders_replace(s, name, reminders_successor_ms(o, at_ms, every), every, message);
}

/* ---- Setting ---- */

static int reminders_schedule(struct coroutine *c, mesh_bytes name, uint64_t at_ms, mesh_term every, mesh_term message)
{
    struct rows *rows = gate_rows(c->gate);
    const struct store_row *pending = rows_find(rows, STORE_REMINDER, name);
    if (pending == NULL && rows_count(rows, STORE_REMINDER) >= REMINDERS_MAX)
        return limit_refuse(c->self.runtime->limits, LIMIT_REMINDERS, MESH_ELIMIT);
    const uint64_t due_ms = at_ms != 0 ? at_ms : STORE_DUE_AT_ONCE;
    c->gate->check_reminders = true;
    if (message.data == NULL)
        message = term_nil();
    if (pending == NULL || delivery_handles_reminder(c->step, name))
        return reminders_replace(c->step, name, due_ms, every, message);
    const uint64_t now_ms = clock_wall_ms();
    const bool fires_first =
        callback_is_start(&c->self) && pending->due_ms <= now_ms && !rows_is_of_step(rows, pending);
    const bool has_same_time = pending->due_ms == due_ms || (fires_first && due_ms <= now_ms);
    if (has_same_time && reminders_row_has(pending, every, message)) /* it keeps its attempts and its key */
        return delivery_drop_row(rows, LETTER_SUCCESSOR, name);
    return fires_first ? reminders_put_successor(rows, pending, due_ms, every, message)
                       : reminders_replace(c->step, name, due_ms, every, message);
}

int reminders_set(struct coroutine *c, mesh_bytes name, uint64_t at_ms, uint64_t every_ms, mesh_term message)
{
    LOCAL_BUF(every);
    const int rc = mesh_put_uint(&every, every_ms);
    return rc ? rc : reminders_schedule(c, name, at_ms, mesh_buf_term(&every), message);
}

int reminders_set_every(struct coroutine *c, mesh_bytes name, uint64_t every_ms, mesh_term message)
{
    const struct store_row *pending = rows_find(c->gate->rows, STORE_REMINDER, name);
    const uint64_t now_ms = clock_wall_ms();
    LOCAL_BUF(every);
    (void)mesh_put_uint(&every, every_ms); /* it fits the inline space */
    if (pending == NULL || !callback_is_start(&c->self) ||
        !reminders_row_has(pending, mesh_buf_term(&every), (mesh_term){0}))
        return reminders_set(c, name, now_ms + every_ms, every_ms, message);
    const bool is_same = reminders_row_has(pending, mesh_buf_term(&every), message.data != NULL ? message : term_nil());
    const uint64_t at_ms = is_same ? pending->due_ms : reminders_repeat_after(pending->due_ms, every_ms, now_ms);
    return reminders_set(c, name, at_ms, every_ms, message);
}

/* Sets a cron reminder for its first time after after_ms. */
static int reminders_begin_cron(struct coroutine *c, mesh_bytes name, uint64_t after_ms, mesh_term every,
                                mesh_term message)
{
    mesh_reason why = {"the schedule is unreadable"};
    uint64_t at_ms = 0;
    const int rc = reminders_advance(every, 0, after_ms, &at_ms, &(uint64_t){0}, &why);
    if (rc != MESH_OK)
        log_limited(&c->self.runtime->log, &c->self.runtime->durable->log_cron, clock_now_ns(), MESH_LOG_WARN,
                    "cron reminder refused", log_name("module", c->gate->class->module_name),
                    log_name("capability", c->gate->class->capability_name), log_bytes("id", gate_id(c->gate).id),
                    log_bytes("name", name), log_bytes("why", mesh_str(why.text)));
    return rc ? rc : reminders_schedule(c, name, at_ms, every, message);
}

/* Keeping the time needs no zone, so a process can also start on a node that lacks it. */
int reminders_set_cron(struct coroutine *c, mesh_bytes name, mesh_bytes cron, mesh_bytes zone, mesh_term message)
{
    const struct store_row *pending = rows_find(c->gate->rows, STORE_REMINDER, name);
    const uint64_t now_ms = clock_wall_ms();
    LOCAL_BUF(built);
    const int rc = mesh_build(&built, REMINDERS_CRON, cron, zone);
    const mesh_term every = mesh_buf_term(&built);
    if (rc != MESH_OK || pending == NULL || !reminders_row_has(pending, every, (mesh_term){0}) ||
        (pending->due_ms <= now_ms && callback_is_start(&c->self) &&
         !reminders_row_has(pending, every, message.data != NULL ? message : term_nil())))
        return rc ? rc : reminders_begin_cron(c, name, now_ms, every, message);
    return reminders_schedule(c, name, pending->due_ms, every, message);
}

int reminders_cancel(struct coroutine *c, mesh_bytes name)
{
    int rc = rows_drop(c->gate->rows, STORE_REMINDER, name);
    if (rc == MESH_OK)
        rc = delivery_reset_reminder(c->step, name, 0);
    return rc == MESH_OK ? delivery_drop_row(c->gate->rows, LETTER_SUCCESSOR, name) : rc;
}

int reminders_resume(struct coroutine *c, mesh_term info, mesh_term every)
{
    const uint64_t now_ms = clock_wall_ms();
    mesh_bytes name;
    uint64_t at_ms, every_ms;
    mesh_term message;
    const bool is_cron = mesh_match(every, "~u", &every_ms) != MESH_OK;
    if ((!is_cron && every_ms == 0) ||
        mesh_match(info, "{:reminder, ~b, ~u, _, ~t}", &name, &at_ms, &message) != MESH_OK ||
        rows_find(c->gate->rows, STORE_REMINDER, name) != NULL)
        return MESH_OK;
    if (is_cron)
        return reminders_begin_cron(c, name, at_ms > now_ms ? at_ms : now_ms, every, message);
    return reminders_set(c, name, reminders_repeat_after(at_ms + every_ms, every_ms, now_ms), every_ms, message);
}

int reminders_forget(struct rows *rows)
{
    const struct store_row *next = rows_next(rows, STORE_REMINDER, NULL);
    int rc = dead_letters_forget(rows);
    for (const struct store_row *row; rc == MESH_OK && (row = next) != NULL;) {
        next = rows_next(rows, STORE_REMINDER, row);
        rc = delivery_drop_row(rows, LETTER_REMINDER, row->name);
        if (rc == MESH_OK)
            rc = delivery_drop_row(rows, LETTER_SUCCESSOR, row->name);
        if (rc == MESH_OK)
            rc = rows_drop(rows, STORE_REMINDER, row->name);
    }
    next = rows_next(rows, STORE_FETCH, NULL);
    for (const struct store_row *row; rc == MESH_OK && (row = next) != NULL;) {
        next = rows_next(rows, STORE_FETCH, row);
        rc = delivery_drop_row(rows, LETTER_FETCH, row->name);
        if (rc == MESH_OK)
            rc = rows_drop(rows, STORE_FETCH, row->name);
    }
    return rc;
}

/* Returns the time at which a reminder fires: its due time, or the end of its delay after an attempt. */
static uint64_t reminders_time_of(const struct rows *rows, const struct store_row *row, uint64_t now_ms)
{
    struct letter_attempt attempt;
    if (rows_count(rows, STORE_ATTEMPT) == 0 ||
        !delivery_read_row(rows, row->part == STORE_FETCH ? LETTER_FETCH : LETTER_REMINDER, row->name, row->due_ms,
                           &attempt))
        return row->due_ms;
    const uint64_t remaining_ms = attempts_remaining_ms(&attempt.history, now_ms);
    if (remaining_ms > 0)
        return now_ms + remaining_ms > row->due_ms ? now_ms + remaining_ms : row->due_ms;
    /* A retry takes its turn by the end of its delay, so that one without a delay cannot starve the others. */
    const uint64_t ended_ms = attempt.history.last_ms + attempt.history.delay_ms;
    return ended_ms > row->due_ms && ended_ms <= now_ms ? ended_ms : row->due_ms;
}

/* Returns the reminder or retried dead letter that is next, and sets *at_ms to its time; or returns NULL. */
static const struct store_row *reminders_next(struct gate *g, uint64_t now_ms, uint64_t *at_ms)
{
    const struct store_row *next = dead_letters_next(g, now_ms, at_ms);
    for (uint32_t i = 0; g->rows != NULL && i < g->rows->reminders.count; i++) {
        const struct store_row *row = reminders_order_at(&g->rows->reminders, i);
        if (next != NULL && row->due_ms >= *at_ms)
            break; /* only a reminder that waits for a retry lets later ones pass */
        const uint64_t row_ms = reminders_time_of(g->rows, row, now_ms);
        if (next == NULL || row_ms < *at_ms) {
            next = row;
            *at_ms = row_ms;
        }
    }
    return next;
}

/* ---- Steps ---- */

struct reminders_step {
    struct pending_output output; /* first */
    uint64_t process;
};

static void reminders_on_step_done(struct worker *w, struct pending_output *out, int outcome)
{
    const struct reminders_step *step = (struct reminders_step *)out;
    const struct signal due = {.kind = MESSAGE_DUE};
    if (outcome == MESH_OK)
        (void)signal_push(w->runtime, w, step->process, &due); /* if the process has ended, see reminders_on_exit */
    free(out);
}

/* Whether the next reminder may fire before the running step is saved, and so share its commit. After a handler that
 * may have acted outside Mesh it waits, so that a stale activation or a node's death repeats only one such effect. It
 * also waits after a note, which would blame this reminder for the death that the next one causes. */
static bool reminders_can_run_ahead(struct step *s)
{
    const struct delivery *d = s->delivery;
    if (d == NULL || d->name_space[0] != LETTER_REMINDER || !d->active || d->key_read || d->attempt.history.started ||
        d->retry_requested || s->gate->effect_step == s->gate->step || gate_is_full(s->gate->runtime))
        return false;
    const uint64_t now_ms = clock_wall_ms();
    uint64_t at_ms;
    const struct store_row *next = reminders_next(s->gate, now_ms, &at_ms);
    return next != NULL && rows_is_reminder(next) && at_ms <= now_ms && !rows_is_unsaved(next);
}

void reminders_end_step(struct coroutine *c)
{
    const struct signal due = {.kind = MESSAGE_DUE};
    if (!c->gate->check_reminders)
        return;
    c->gate->check_reminders = false;
    const uint64_t process = actor_number(c->self.actor);
    if (reminders_can_run_ahead(c->step) && signal_push(c->self.runtime, c->worker, process, &due) == MESH_OK)
        return;
    struct reminders_step *step = must_calloc(1, sizeof *step);
    *step = (struct reminders_step){{.emit = reminders_on_step_done}, process};
    gate_add_output(c->gate, &step->output, sizeof *step);
}

/* ---- Stale activations ----
 *
 * If another node has run the process meanwhile, the store refuses this activation's next save or version check. There
 * may be no further message to start the next activation, so the scheduler of due work is made to wake it. */

struct reminders_watch {
    struct pending_output output; /* first */
    struct runtime *runtime;
    struct class *class;
    size_t id_len;
    char id[];
};

static void reminders_on_watch_done(struct worker *w, struct pending_output *out, int outcome)
{
    const struct reminders_watch *watch = (struct reminders_watch *)out;
    (void)w;
    if (outcome != MESH_OK)
        due_add(watch->runtime, watch->class, (mesh_bytes){watch->id, watch->id_len}, 0);
    free(out);
}

/* Wakes the process again if the running step is refused. With a shared store, this makes even an idle step check its
 * version. */
static void reminders_watch_step(struct runtime *rt, struct coroutine *c, struct actor *a)
{
    struct reminders_watch *watch = store_is_shared(rt->durable->store) ? malloc(sizeof *watch + a->id_len) : NULL;
    if (watch == NULL)
        return; /* if out of memory, the scheduler's next poll finds the work */
    *watch = (struct reminders_watch){{.emit = reminders_on_watch_done}, rt, a->class, a->id_len};
    memcpy(watch->id, actor_id(a), a->id_len);
    gate_add_output(c->gate, &watch->output, sizeof *watch);
}

/* ---- Firing ---- */

static int reminders_read(const struct store_row *row, struct reminders_occurrence *o)
{
    mesh_term every;
    uint64_t missed = 0;
    int rc = mesh_match(((mesh_term){.data = row->value.data, .len = row->value.len}), "{~t, ~t}", &every, &o->message);
    rc = rc ? rc : reminders_advance(every, o->at_ms, o->now_ms, &o->next_ms, &missed, &o->why);
    rc = rc ? rc : mesh_put_term(o->every, every);
    rc = rc ? rc : mesh_build(o->info, "{:reminder, ~b, ~u, ~u, ~t}", row->name, o->at_ms, missed, o->message);
    return rc ? rc : mesh_match(mesh_buf_term(o->info), "{_, ~b, _, _, ~t}", &o->name, &o->message);
}

/* Deletes the reminder's row, or advances it to its next time. */
static int reminders_consume(struct rows *rows, const struct reminders_occurrence *o)
{
    if (o->next_ms == 0)
        return rows_drop(rows, STORE_REMINDER, o->name);
    return reminders_put(rows, o->name, o->next_ms, mesh_buf_term(o->every), o->message);
}

/* This is where a reminder fires: the handler gets it as an info message, in the step that updates its row. */
static int reminders_fire(struct coroutine *c, struct message *m, const struct reminders_occurrence *o)
{
    struct gate *g = c->gate;
    c->step->delivery->due_ms = o->at_ms;
    int rc = reminders_consume(g->rows, o);
    if (rc == MESH_OK)
        rc = delivery_run(c, m, mesh_buf_term(o->info));
    if (rc == MESH_OK && c->step->delivery->retry_requested)
        rc = reminders_put(g->rows, o->name, o->at_ms, mesh_buf_term(o->every), o->message);
    else if (rc == MESH_OK)
        rc = reminders_promote_successor(c->step, o);
    return rc;
}

/* A repeating reminder continues with its next time, unless it has ended nodes: it would end more at each. */
static int reminders_give_up(struct coroutine *c, struct reminders_occurrence *o)
{
    const bool stops = c->step->delivery->attempt.history.signals >= ATTEMPTS_SIGNALS_MAX;
    if (!dead_letters_add(c, mesh_buf_term(o->info), o->next_ms > 0 ? o->name : (mesh_bytes){0},
                          stops ? mesh_buf_term(o->every) : (mesh_term){0}))
        return MESH_OK;
    o->next_ms = stops ? 0 : o->next_ms;
    const int rc = reminders_consume(c->gate->rows, o);
    if (rc != MESH_OK)
        return rc;
    return stops ? delivery_drop_row(c->gate->rows, LETTER_SUCCESSOR, o->name)
                 : reminders_promote_successor(c->step, o);
}

bool reminders_continue(struct coroutine *c, struct message *m)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    struct gate *g = c->gate;
    if (c->step->ran_user_code || rows_are_changed(g->rows) ||
        c->step->delivery->has_probed) /* see reminders_end_step */
        g->check_reminders = g->rows->reminders.count > 0 || g->retries_letters;
    else
        due_add(rt, a->class, (mesh_bytes){actor_id(a), a->id_len}, clock_wall_ms() + c->step->delivery->wait_ms);
    if (!c->step->ran_user_code)
        tracing_postpone(c);
    reminders_watch_step(rt, c, a);
    return process_after_handler(rt, c, a, m, MESH_OK);
}

bool reminders_continue_at_once(struct coroutine *c, struct message *m, int rc)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    if (rc != MESH_OK)
        reminders_retry_due(rt, a);
    else if (signal_push(rt, c->worker, actor_number(a), &(struct signal){.kind = MESSAGE_DUE}) != MESH_OK)
        c->gate->check_reminders = true;
    reminders_watch_step(rt, c, a);
    return process_after_handler(rt, c, a, m, rc);
}

/* A cron reminder whose zone this node lacks is postponed without an attempt, so it is never given up. */
static bool reminders_deliver(struct coroutine *c, struct message *m, const struct store_row *row, uint64_t now_ms)
{
    LOCAL_BUF(info);
    LOCAL_BUF(every);
    struct reminders_occurrence o = {.info = &info, .every = &every, .at_ms = row->due_ms, .now_ms = now_ms};
    int rc = reminders_read(row, &o);
    const struct delivery_message message = {.kind = LETTER_REMINDER,
                                             .name = row->name,
                                             .subject = row->due_ms,
                                             .content = row->value,
                                             .undeliverable = o.why.text[0] != '\0' ? o.why.text : NULL,
                                             .is_first = rows_is_own(row),
                                             .is_reminder = true};
    if (message.undeliverable != NULL)
        log_limited(&c->self.runtime->log, &c->self.runtime->durable->log_zone, clock_now_ns(), MESH_LOG_ERROR,
                    "cron reminder waits", log_name("module", c->gate->class->module_name),
                    log_name("capability", c->gate->class->capability_name), log_bytes("id", gate_id(c->gate).id),
                    log_bytes("name", row->name), log_bytes("why", mesh_str(o.why.text)));
    const enum delivery_verdict verdict = delivery_begin(c, m, &message);
    if (verdict == DELIVERY_FAILED_START)
        return step_fail(c->step, STEP_FAILED_START, m, MESH_EINIT);
    if (verdict == DELIVERY_WAIT || c->step->delivery->superseded) /* restore has cancelled it, and freed the row */
        return reminders_continue(c, m);
    const bool is_read = rc == MESH_OK;
    if (is_read)
        rc = verdict == DELIVERY_RUN ? reminders_fire(c, m, &o) : reminders_give_up(c, &o);
    if (rc != MESH_OK && (verdict == DELIVERY_RUN || is_read)) /* discards a dead letter whose reminder remains */
        return step_fail(c->step, STEP_FAILED_ATTEMPT, m, rc);
    if (rc != MESH_OK)
        delivery_postpone(c, mesh_strerror(rc));
    return reminders_continue(c, m);
}

/* Not inlined: the span would enlarge the frame of all housekeeping. */
__attribute__((noinline)) static bool reminders_deliver_traced(struct coroutine *c, struct message *m,
                                                               const struct store_row *row, uint64_t now_ms)
{
    struct span span;
    tracing_begin_saved(c, NULL, SPAN_REMINDER, &span);
    const bool alive = rows_is_reminder(row) ? reminders_deliver(c, m, row, now_ms) : dead_letters_deliver(c, m, row);
    tracing_end(c);
    return alive;
}

/* A handler may act outside Mesh, so it must not run for a reminder that may never be saved. Skipping the reminder
 * instead of waiting would starve one that every message sets again. Returns false if a save was refused. */
static bool reminders_await_save(struct coroutine *c, const struct store_row *row)
{
    if (rows_is_unsaved(row))
        gate_wait(c->gate, c->worker, c);
    return !gate_is_stale(c->gate);
}

bool reminders_handle_due(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m)
{
    const uint64_t now_ms = clock_wall_ms();
    uint64_t at_ms;
    const struct store_row *next = reminders_next(c->gate, now_ms, &at_ms);
    if (next != NULL && at_ms <= now_ms && reminders_await_save(c, next))
        return next->part == STORE_FETCH ? rt->fetches.fire(c, m, next) : reminders_deliver_traced(c, m, next, now_ms);
    keys_expire(c);
    if (!m->by_pid) /* a shared store may have work that this activation lacks */
        reminders_watch_step(rt, c, a);
    if (next != NULL)
        due_add(rt, a->class, (mesh_bytes){actor_id(a), a->id_len}, at_ms);
    message_unref(rt, c->worker, m);
    return true;
}

void reminders_on_exit(struct runtime *rt, struct actor *a, struct gate *g)
{
    if (g->rows == NULL || atomic_load_explicit(&rt->stopping, memory_order_relaxed))
        return;
    const uint64_t now_ms = clock_wall_ms();
    uint64_t at_ms = UINT64_MAX;
    if (reminders_next(g, now_ms, &at_ms) != NULL && at_ms <= now_ms)
        at_ms = now_ms + durable_start_delay_ms(rt, a);
    /* After a refused save the rows differ from the store's, so the next activation must check. The rows of posts and
     * claimed fetches are not in the order. */
    const bool has_claims =
        g->rows->reminders.count < rows_count(g->rows, STORE_REMINDER) + rows_count(g->rows, STORE_FETCH);
    if ((rows_are_changed(g->rows) || rows_count(g->rows, STORE_POST) > 0 || has_claims || actor_has_transfers(a)) &&
        at_ms > now_ms + REMINDERS_RETRY_MS)
        at_ms = now_ms + REMINDERS_RETRY_MS;
    if (at_ms != UINT64_MAX)
        due_add(rt, a->class, (mesh_bytes){actor_id(a), a->id_len}, at_ms);
}

void reminders_retry_due(struct runtime *rt, struct actor *a)
{
    if (!atomic_load_explicit(&rt->stopping, memory_order_relaxed))
        due_add(rt, a->class, (mesh_bytes){actor_id(a), a->id_len}, clock_wall_ms() + REMINDERS_RETRY_MS);
}
