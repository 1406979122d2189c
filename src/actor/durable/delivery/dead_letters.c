/* Storing dead letters, and delivering those whose retry was requested: see dead_letters.h. */
#include "actor/durable/delivery/dead_letters.h"

#include "actor/durable/delivery/delivery.h"
#include "actor/durable/delivery/reminders.h"
#include "actor/durable/posts/saved_casts.h"
#include "actor/durable/rows.h"
#include "actor/durable/step.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/term/local_buf.h"
#include "base/term/text/outline.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/log/limits.h"

enum { DEAD_LETTERS_NAME_BYTES = 1 + MESH_NAME_SIZE };

/* Returns an unused name for a dead letter. Its number is based on the time, so a listing by name has the oldest
 * first. */
static mesh_bytes dead_letters_new_name(const struct gate *g, uint64_t now_ms, char space[DEAD_LETTERS_NAME_BYTES])
{
    uint8_t number[POSTS_NUMBER_BYTES];
    for (uint64_t n = now_ms * 1000 + g->step % 1000;; n++) {
        const mesh_bytes name = letter_name(LETTER_DEAD, posts_number_name(n, number), space);
        if (rows_find(g->rows, STORE_DEAD_LETTER, name) == NULL)
            return name;
    }
}

static void dead_letters_report(struct coroutine *c, const struct letter_dead *dead)
{
    struct actor *a = c->self.actor;
    char printed[256];
    mesh_bytes name = mesh_str("");
    if (mesh_match(dead->info, "{:reminder, ~b, _, _, _}", &name) != MESH_OK)
        (void)mesh_match(dead->info, "{:fetched, ~b, _, _}", &name);
    stats_count(worker_stats(c->worker, class_index_of(a->class)), COUNT_DEAD_LETTERS);
    log_limited(&c->self.runtime->log, &c->self.runtime->log_errors, clock_now_ns(), MESH_LOG_ERROR,
                "message given up; kept as a dead letter", GATE_LOG_FIELDS(c->step->gate),
                log_bytes("letter", mesh_str(outline_text(dead->info, printed, sizeof printed))),
                log_number("attempts", dead->attempts), log_bytes("reason", dead->reason), log_bytes("name", name));
}

/* Gives up the running delivery, and writes its dead letter under this name. */
static int dead_letters_put(struct coroutine *c, mesh_bytes name, mesh_term info, mesh_term stopped)
{
    const struct delivery *d = c->step->delivery;
    struct letter_dead dead = {.info = info,
                               .key = {d->key, sizeof d->key},
                               .every = stopped,
                               .attempts = attempts_next_number(&d->attempt.history) - 1,
                               .died_ms = clock_wall_ms(),
                               .reason = mesh_str(d->attempt.reason)};
    struct rows *rows = gate_rows(c->step->gate);
    LOCAL_BUF(value);
    int rc = letter_encode_dead(&dead, &value);
    const struct store_row row = {.part = STORE_DEAD_LETTER, .name = name, .value = mesh_buf_bytes(&value)};
    if (rc == MESH_OK)
        rc = delivery_drop_row(rows, d->kind, d->name);
    if (rc == MESH_OK)
        rc = delivery_drop_row(rows, LETTER_DEAD, name); /* the attempt row of a dead letter that this one replaces */
    if (rc == MESH_OK)
        rc = rows_put(rows, &row);
    if (rc == MESH_OK)
        dead_letters_report(c, &dead);
    tracing_postpone(c);
    return rc;
}

int dead_letters_add(struct coroutine *c, mesh_term info, mesh_bytes repeating, mesh_term stopped)
{
    char space[DEAD_LETTERS_NAME_BYTES];
    const struct rows *rows = c->step->gate->rows;
    const mesh_bytes name = repeating.len > 0 && repeating.len < sizeof space
                                ? letter_name(LETTER_REMINDER, repeating, space)
                                : dead_letters_new_name(c->step->gate, clock_wall_ms(), space);
    if (rows_count(rows, STORE_DEAD_LETTER) < DEAD_LETTERS_MAX || rows_find(rows, STORE_DEAD_LETTER, name) != NULL)
        return dead_letters_put(c, name, info, stopped);
    return limit_refuse(c->self.runtime->limits, LIMIT_DEAD_LETTERS, MESH_ELIMIT);
}

void dead_letters_add_cast(struct coroutine *c, const mesh_request *cast, const char *reason)
{
    struct gate *g = c->step->gate;
    const struct posts_view v = posts_view_of(cast, NULL);
    const uint8_t no_key[LETTER_KEY_BYTES] = {0};
    char space[DEAD_LETTERS_NAME_BYTES];
    LOCAL_BUF(info);
    LOCAL_BUF(value);
    int rc =
        rows_count(g->rows, STORE_DEAD_LETTER) < DEAD_LETTERS_MAX
            ? mesh_build(&info, "{:cast, {~b, ~b, ~b}, ~t, ~t}", v.capability, v.module, v.id, v.payload, v.init_arg)
            : limit_refuse(g->runtime->limits, LIMIT_DEAD_LETTERS, MESH_ELIMIT);
    const struct letter_dead dead = {.info = mesh_buf_term(&info),
                                     .key = {no_key, sizeof no_key},
                                     .attempts = 1,
                                     .died_ms = clock_wall_ms(),
                                     .reason = mesh_str(reason)};
    if (rc == MESH_OK)
        rc = letter_encode_dead(&dead, &value);
    const struct store_row row = {STORE_DEAD_LETTER, dead_letters_new_name(g, dead.died_ms, space),
                                  mesh_buf_bytes(&value), 0};
    if (rc == MESH_OK && (rc = rows_put(gate_rows(g), &row)) == MESH_OK) {
        dead_letters_report(c, &dead);
        return;
    }
    discard_message(g->runtime, c->worker, class_index_of(g->class), DISCARD_CAST, DISCARD_LIMIT);
    discard_log_cast(g->runtime, DISCARD_LIMIT, v.capability, v.module, rc);
}

bool dead_letters_is_reminder(const struct store_row *row)
{
    struct letter_dead dead;
    return letter_decode_dead(row->value, &dead) == MESH_OK &&
           (mesh_match(dead.info, "{:reminder, _, _, _, _}") == MESH_OK ||
            mesh_match(dead.info, "{:fetched, _, _, _}") == MESH_OK);
}

uint64_t dead_letters_next_ms(const struct gate *g, uint64_t now_ms, const struct store_row **row)
{
    uint64_t next_ms = UINT64_MAX;
    for (const struct store_row *each = NULL; g->rows->due_letters > 0 && next_ms > STORE_DUE_AT_ONCE &&
                                              (each = rows_next(g->rows, STORE_DEAD_LETTER, each)) != NULL;) {
        struct letter_dead dead;
        struct letter_attempt attempt;
        if (each->due_ms == 0 || letter_decode_dead(each->value, &dead) != MESH_OK)
            continue;
        (void)delivery_read_row(g->rows, LETTER_DEAD, each->name, dead.died_ms, &attempt);
        const uint64_t due_ms = attempts_turn_ms(&attempt.history, STORE_DUE_AT_ONCE, now_ms);
        if (due_ms < next_ms) {
            *row = each;
            next_ms = due_ms;
        }
    }
    return next_ms;
}

const char *dead_letters_lack_of_handler(const struct actor *a, bool is_return)
{
    if (is_return)
        return module_takes_returns(actor_module(a)) ? NULL : "the sender has no handle_returned";
    return actor_module(a)->ops.handle_info != NULL ? NULL : "the process has no handle_info";
}

struct dead_letter {
    mesh_bytes name;
    struct letter_dead dead;
};

/* Sets a repeating reminder again if it was stopped with this dead letter. That happens before the handler runs, so
 * that the handler can cancel it. */
static int dead_letters_resume(struct step *s, void *letter)
{
    const struct dead_letter *l = letter;
    return reminders_resume(s->coroutine, l->dead.info, l->dead.every);
}

static int dead_letters_delete(struct step *s, void *letter)
{
    return rows_drop(s->gate->rows, STORE_DEAD_LETTER, ((const struct dead_letter *)letter)->name);
}

static int dead_letters_keep(struct step *s, void *letter)
{
    const struct dead_letter *l = letter;
    return dead_letters_put(s->coroutine, l->name, l->dead.info, l->dead.every);
}

/* Replaces the dead letter of a cast with a new saved cast from this process. Returns MESH_ENOMATCH if the dead letter
 * is not that of a cast. */
static int dead_letters_resend(struct step *s, const struct dead_letter *l)
{
    char capability[MESH_NAME_SIZE], module[MESH_NAME_SIZE];
    mesh_request cast = {.capability = capability, .module = module};
    mesh_bytes names[2];
    if (mesh_match(l->dead.info, "{:cast, {~b, ~b, ~b}, ~t, ~t}", &names[0], &names[1], &cast.id, &cast.payload,
                   &cast.init_arg) != MESH_OK ||
        names[0].len >= sizeof capability || names[1].len >= sizeof module || cast.id.len > MESH_ID_MAX)
        return MESH_ENOMATCH;
    bytes_to_text(capability, names[0]);
    bytes_to_text(module, names[1]);
    const int rc = saved_casts_add_last(s, &cast, NULL);
    return rc == MESH_OK ? rows_drop(s->gate->rows, STORE_DEAD_LETTER, l->name) : rc;
}

enum fate dead_letters_retry(struct step *s, struct message *m, const struct store_row *row)
{
    static const struct letter_ops ops = {
        .before = dead_letters_resume, .handled = dead_letters_delete, .given_up = dead_letters_keep};
    struct dead_letter l = {.name = row->name};
    (void)letter_decode_dead(row->value, &l.dead); /* dead_letters_next_ms has checked that the row is valid */
    const int resent = dead_letters_resend(s, &l);
    if (resent != MESH_ENOMATCH) {
        message_unref(s->gate->runtime, s->coroutine->worker, m);
        return resent == MESH_OK ? ACTOR_KEPT : step_fail(s, STEP_CRASH, NULL, MESH_ENOMEM);
    }
    const bool is_reminder = dead_letters_is_reminder(row);
    struct delivery_message message = {.kind = LETTER_DEAD,
                                       .name = row->name,
                                       .subject = l.dead.died_ms,
                                       .key = l.dead.key.data,
                                       .undeliverable =
                                           dead_letters_lack_of_handler(s->coroutine->self.actor, !is_reminder),
                                       .term = l.dead.info,
                                       .is_reminder = is_reminder};
    (void)mesh_match(l.dead.info, "{:reminder, _, ~u, _, _}", &message.due_ms);
    return deliver_traced(s, m, &message, &ops, &l);
}
