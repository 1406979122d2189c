/* Setting and firing reminders. A reminder's row has the value {Every, Message}, and is due at the reminder's time.
 * Every is an interval in milliseconds, or 0 for once. In the part STORE_CRON it is REMINDERS_CRON. */
#include "actor/durable/delivery/reminders.h"

#include <assert.h>

#include "actor/durable/delivery/dead_letters.h"
#include "actor/durable/delivery/delivery.h"
#include "actor/durable/delivery/reminders_order.h"
#include "actor/durable/durable.h"
#include "actor/durable/rows.h"
#include "actor/durable/step.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/calendar/cron.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"

struct reminders_occurrence {
    const struct store_row *row;
    mesh_term every, message; /* these point into the row */
    mesh_term info;           /* the info message for the handler */
    uint64_t next_ms;         /* the reminder's next time, or 0 if it does not repeat */
    uint64_t now_ms;          /* the time up to which missed occurrences are counted */
    mesh_reason why;          /* empty, unless this node cannot tell the next time of a cron reminder */
};

/* ---- Rows ---- */

static int reminders_put(struct gate *g, mesh_bytes name, uint64_t at_ms, mesh_term every, mesh_term message)
{
    LOCAL_BUF(value);
    int rc = mesh_build(&value, "{~t, ~t}", every, message);
    const uint8_t part = mesh_match(every, "~u", &(uint64_t){0}) == MESH_OK ? STORE_REMINDER : STORE_CRON;
    const struct store_row row = {.part = part, .name = name, .value = mesh_buf_bytes(&value), .due_ms = at_ms};
    watermark_note(&g->runtime->durable->watermark);
    return rc ? rc : rows_put(g->rows, &row);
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

/* Sets a reminder, and replaces any of the same name. One that stays due keeps its turn in the current round. */
static int reminders_replace(struct step *s, mesh_bytes name, uint64_t at_ms, mesh_term every, mesh_term message)
{
    const struct store_row *old = rows_find(s->gate->rows, STORE_REMINDER, name);
    s->gate->process.has_effect = true;
    int rc = reminders_put(s->gate, name, at_ms, every, message);
    if (rc == MESH_OK && old != NULL && rows_has_turn(old) && at_ms <= clock_wall_ms())
        rows_set_turn(rows_find(s->gate->rows, STORE_REMINDER, name), true);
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

/* Returns the first time of a successor that was set for at_ms. The occurrence o may have been delayed beyond at_ms,
 * and have counted a missed time since. A repeating successor then skips the times that have passed, so that no period
 * counts twice. */
static uint64_t reminders_successor_ms(const struct reminders_occurrence *o, uint64_t at_ms, mesh_term every)
{
    uint64_t counted_ms = UINT64_MAX, missed;
    if (at_ms > o->row->due_ms && at_ms <= o->now_ms)
        (void)reminders_advance(o->every, o->row->due_ms, at_ms - 1, &counted_ms, &missed, NULL);
    if (counted_ms <= o->now_ms)
        (void)reminders_advance(every, at_ms, o->now_ms, &at_ms, &missed, NULL);
    return at_ms;
}

/* After an occurrence of a reminder is done, sets the reminder's successor, if it has one. */
static int reminders_promote_successor(struct step *s, void *letter)
{
    const struct reminders_occurrence *o = letter;
    const mesh_bytes name = o->row->name;
    const struct store_row *row = delivery_find_row(s->gate->rows, LETTER_SUCCESSOR, name);
    if (row == NULL)
        return MESH_OK;
    const mesh_term value = {.data = row->value.data, .len = row->value.len};
    uint64_t subject, at_ms;
    mesh_term every, message;
    if (!letter_is_term(row->value) ||
        mesh_match(value, "{~u, ~u, ~t, ~t}", &subject, &at_ms, &every, &message) != MESH_OK ||
        subject != o->row->due_ms)
        return delivery_drop_row(s->gate->rows, LETTER_SUCCESSOR, name);
    return reminders_replace(s, name, reminders_successor_ms(o, at_ms, every), every, message);
}

/* ---- Setting ---- */

/* Returns the due time of a reminder that is set for the time 0. A repeating one counts its repeats from now, unless
 * the same reminder is already due. */
static uint64_t reminders_at_once_ms(const struct store_row *pending, mesh_term every, mesh_term message)
{
    if (mesh_match(every, "0") == MESH_OK)
        return STORE_DUE_AT_ONCE;
    const bool is_same = pending != NULL && reminders_row_has(pending, every, message);
    return min_u64(clock_wall_ms(), is_same ? pending->due_ms : UINT64_MAX);
}

static int reminders_schedule(struct coroutine *c, mesh_bytes name, uint64_t at_ms, mesh_term every, mesh_term message)
{
    struct rows *rows = gate_rows(c->step->gate);
    const struct store_row *pending = rows_find(rows, STORE_REMINDER, name);
    if (pending == NULL && rows_count(rows, STORE_REMINDER) >= REMINDERS_MAX)
        return limit_refuse(c->self.runtime->limits, LIMIT_REMINDERS, MESH_ELIMIT);
    if (step_check_room(c->step) != MESH_OK)
        return MESH_ELIMIT;
    if (message.data == NULL)
        message = term_nil();
    const uint64_t due_ms = at_ms != 0 ? at_ms : reminders_at_once_ms(pending, every, message);
    if (pending == NULL || delivery_handles_reminder(c->step, name))
        return reminders_replace(c->step, name, due_ms, every, message);
    const uint64_t now_ms = clock_wall_ms();
    const bool fires_first =
        callback_is_start(&c->self) && pending->due_ms <= now_ms && !rows_is_of_step(rows, pending);
    const bool renews_series =
        callback_is_start(&c->self) && mesh_match(every, "0") != MESH_OK && !rows_is_of_step(rows, pending);
    const bool has_same_time = pending->due_ms == due_ms || (fires_first && due_ms <= now_ms) || renews_series;
    /* A reminder that is unchanged keeps its attempts and its key. */
    if (has_same_time && reminders_row_has(pending, every, message)) {
        rows->ahead_version = 0;
        return delivery_drop_row(rows, LETTER_SUCCESSOR, name);
    }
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
    const struct store_row *pending = rows_find(c->step->gate->rows, STORE_REMINDER, name);
    const uint64_t now_ms = clock_wall_ms();
    LOCAL_BUF(every);
    (void)mesh_put_uint(&every, every_ms); /* a number fits into the buffer's inline space */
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
                    "cron reminder refused", GATE_LOG_FIELDS(c->step->gate), log_bytes("name", name),
                    log_bytes("why", mesh_str(why.text)));
    return rc ? rc : reminders_schedule(c, name, at_ms, every, message);
}

/* A reminder with the same schedule keeps its time. That needs no time zone, so the process can also start on a node
 * that lacks the zone. */
int reminders_set_cron(struct coroutine *c, mesh_bytes name, mesh_bytes cron, mesh_bytes zone, mesh_term message)
{
    const struct store_row *pending = rows_find(c->step->gate->rows, STORE_REMINDER, name);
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
    const int rc = delivery_drop_letter(c->step->gate->rows, LETTER_REMINDER, name);
    return rc == MESH_OK ? delivery_supersede(c->step, LETTER_REMINDER, name) : rc;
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
        rows_find(c->step->gate->rows, STORE_REMINDER, name) != NULL)
        return MESH_OK;
    if (is_cron)
        return reminders_begin_cron(c, name, at_ms > now_ms ? at_ms : now_ms, every, message);
    return reminders_set(c, name, reminders_repeat_after(at_ms + every_ms, every_ms, now_ms), every_ms, message);
}

int reminders_forget(struct rows *rows)
{
    int rc = delivery_drop_letters(rows, LETTER_DEAD, dead_letters_is_reminder);
    rc = rc ? rc : delivery_drop_letters(rows, LETTER_REMINDER, NULL);
    return rc ? rc : delivery_drop_letters(rows, LETTER_FETCH, NULL);
}

/* ---- Rounds ---- */

/* Returns the time at which a reminder fires: its due time, or the end of its delay after an attempt. */
static uint64_t reminders_time_of(const struct rows *rows, const struct store_row *row, uint64_t now_ms)
{
    struct letter_attempt attempt;
    (void)delivery_read_row(rows, row->part == STORE_FETCH ? LETTER_FETCH : LETTER_REMINDER, row->name, row->due_ms,
                            &attempt);
    return rows_is_waiting(row) ? UINT64_MAX : attempts_turn_ms(&attempt.history, row->due_ms, now_ms);
}

/* Finds the earliest row; with in_round, only among those that are due and have a turn. */
static uint64_t reminders_find_first(struct rows *rows, uint64_t now_ms, bool in_round, const struct store_row **row)
{
    uint64_t next_ms = in_round ? now_ms + 1 : UINT64_MAX;
    for (uint32_t i = 0; i < rows->reminders.count; i++) {
        const struct store_row *each = reminders_order_at(&rows->reminders, i);
        if (each->due_ms >= next_ms)
            break;
        const uint64_t due_ms = in_round && !rows_has_turn(each) ? UINT64_MAX : reminders_time_of(rows, each, now_ms);
        if (due_ms < next_ms) {
            *row = each;
            next_ms = due_ms;
        }
        if (due_ms == each->due_ms)
            break; /* later rows can pass only one that waits for a retry, a fetch slot or the next round */
    }
    return next_ms;
}

uint64_t reminders_next_ms(const struct gate *g, uint64_t now_ms, const struct store_row **row)
{
    const uint64_t first_ms = reminders_find_first(g->rows, now_ms, false, row);
    if (first_ms <= now_ms && !rows_has_turn(*row))
        (void)reminders_find_first(g->rows, now_ms, true, row);
    return first_ms;
}

/* Uses up the turn of the row that fires next. If that row has no turn, a new round begins. */
static void reminders_take_turn(struct rows *rows, const struct store_row *row, uint64_t now_ms)
{
    const bool begins_round = !rows_has_turn(row);
    for (uint32_t i = 0; begins_round && i < rows->reminders.count; i++) {
        const struct store_row *each = reminders_order_at(&rows->reminders, i);
        if (each->due_ms > now_ms)
            break;
        rows_set_turn(each, reminders_time_of(rows, each, now_ms) <= now_ms);
    }
    rows_set_turn(row, false);
}

/* ---- Firing ---- */

static int reminders_read(struct reminders_occurrence *o, mesh_buf *info)
{
    const struct store_row *row = o->row;
    const mesh_term value = {.data = row->value.data, .len = row->value.len};
    uint64_t missed = 0;
    int rc = mesh_match(value, "{~t, ~t}", &o->every, &o->message);
    rc = rc ? rc : reminders_advance(o->every, row->due_ms, o->now_ms, &o->next_ms, &missed, &o->why);
    rc = rc ? rc : mesh_build(info, "{:reminder, ~b, ~u, ~u, ~t}", row->name, row->due_ms, missed, o->message);
    o->info = mesh_buf_term(info);
    return rc;
}

/* Deletes the reminder's row, or advances it to its next time. */
static int reminders_consume(struct step *s, void *letter)
{
    const struct reminders_occurrence *o = letter;
    if (o->next_ms == 0)
        return rows_drop(s->gate->rows, STORE_REMINDER, o->row->name);
    return reminders_put(s->gate, o->row->name, o->next_ms, o->every, o->message);
}

static int reminders_put_back(struct step *s, void *letter, uint64_t wait_ms)
{
    const struct reminders_occurrence *o = letter;
    (void)wait_ms;
    /* The old row stays if no handler has run, and gets its turn back. A row that is written anew has no turn. */
    rows_set_turn(o->row, true);
    return s->delivery->retry_requested ? rows_put(s->gate->rows, o->row) : MESH_OK;
}

/* Turns an occurrence into a dead letter. A repeating reminder continues with its next time, unless it has killed
 * nodes, since it would do so again each time. */
static int reminders_give_up(struct step *s, void *letter)
{
    struct reminders_occurrence *o = letter;
    const bool stops = s->delivery->attempt.history.signals >= ATTEMPTS_SIGNALS_MAX;
    int rc = dead_letters_add(s->coroutine, o->info, o->next_ms > 0 ? o->row->name : (mesh_bytes){0},
                              stops ? o->every : (mesh_term){0});
    if (rc == MESH_OK && stops)
        return delivery_drop_letter(s->gate->rows, LETTER_REMINDER, o->row->name);
    rc = rc ? rc : reminders_consume(s, o);
    return rc ? rc : reminders_promote_successor(s, o);
}

/* The handler gets the reminder as an info message, in the step that updates its row. A cron reminder whose zone this
 * node lacks is postponed without an attempt, so it is never given up. */
enum fate reminders_fire(struct step *s, struct message *m, const struct store_row *row)
{
    static const struct letter_ops ops = {.before = reminders_consume,
                                          .handled = reminders_promote_successor,
                                          .postponed = reminders_put_back,
                                          .given_up = reminders_give_up};
    const struct gate *g = s->gate;
    reminders_take_turn(g->rows, row, s->woken_ms);
    if (row->part == STORE_FETCH)
        return g->runtime->fetches.fire(s->coroutine, m, row);
    LOCAL_BUF(info);
    struct reminders_occurrence o = {.row = row, .now_ms = s->woken_ms};
    const int rc = reminders_read(&o, &info);
    const struct delivery_message message = {.kind = LETTER_REMINDER,
                                             .name = row->name,
                                             .subject = row->due_ms,
                                             .content = row->value,
                                             .undeliverable = o.why.text[0] != '\0' ? o.why.text : NULL,
                                             .term = o.info,
                                             .error = rc,
                                             .due_ms = row->due_ms,
                                             .is_first = rows_is_own(row),
                                             .is_reminder = true};
    if (message.undeliverable != NULL)
        log_limited(&g->runtime->log, &g->runtime->durable->log_zone, clock_now_ns(), MESH_LOG_ERROR,
                    "cron reminder waits", GATE_LOG_FIELDS(g), log_bytes("name", row->name),
                    log_bytes("why", mesh_str(o.why.text)));
    return deliver_traced(s, m, &message, &ops, &o);
}
