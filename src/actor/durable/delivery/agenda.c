/* The due work of a durable process, and its wake-ups: see agenda.h. */
#include "actor/durable/delivery/agenda.h"

#include <stdlib.h>

#include "actor/durable/delivery/dead_letters.h"
#include "actor/durable/delivery/delivery.h"
#include "actor/durable/delivery/due.h"
#include "actor/durable/delivery/reminders.h"
#include "actor/durable/durable.h"
#include "actor/durable/keys/keys.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/routing/closing.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/runtime.h"
#include "actor/state/state.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/minmax.h"

enum { AGENDA_RETRY_MS = 1000 };

/* The kinds of due work. The first kind has priority, and the others take turns. */
static const struct agenda_source {
    /* Returns the Unix time of the next work of this kind, or UINT64_MAX. Sets *row if that work is a saved message. */
    uint64_t (*next_ms)(const struct gate *g, uint64_t now_ms, const struct store_row **row);
    /* Does the next work of this kind, and consumes m. */
    enum fate (*run)(struct step *s, struct message *m, const struct store_row *row);
} agenda_sources[] = {
    {awake_next_ms, awake_restart},
    {reminders_next_ms, reminders_fire}, /* this also covers fetches */
    {dead_letters_next_ms, dead_letters_retry},
    {keys_next_ms, keys_expire},
};

enum { AGENDA_SOURCES = sizeof agenda_sources / sizeof *agenda_sources };

struct agenda_item {
    uint64_t at_ms; /* UINT64_MAX if there is no work */
    const struct agenda_source *source;
    const struct store_row *row;
    uint32_t place; /* the source's position in the order in which the sources were asked */
};

/* Returns the next work of a process. The rotation among the sources begins at random, because each activation may end
 * after one turn. */
static struct agenda_item agenda_next(const struct gate *g, uint64_t now_ms)
{
    struct agenda_item next = {.at_ms = UINT64_MAX};
    for (uint32_t i = 0; g->rows != NULL && i < AGENDA_SOURCES && next.at_ms > now_ms; i++) {
        const uint64_t rotated = 1 + (g->version.activation + g->rows->turns + i) % (AGENDA_SOURCES - 1);
        struct agenda_item item = {.source = &agenda_sources[i > 0 ? rotated : 0], .place = i};
        item.at_ms = item.source->next_ms(g, now_ms, &item.row);
        if (item.at_ms < next.at_ms)
            next = item;
    }
    return next;
}

static void agenda_schedule(struct runtime *rt, struct class *class, mesh_bytes id, uint64_t at_ms)
{
    if (at_ms != UINT64_MAX && !atomic_load_explicit(&rt->stopping, memory_order_relaxed))
        due_add(rt, class, id, at_ms);
}

/* Waits for the saves of earlier steps before a due row is handled. A handler may act outside Mesh on anything in the
 * state, so all of it must be saved. A fetch acts only after its claim is saved, and so waits only for its own row.
 * Skipping the work instead of waiting would starve it in a busy process. */
static void agenda_await_saves(struct step *s, const struct store_row *row)
{
    struct gate *g = s->gate;
    if (!rows_is_unsaved(row) && (row->part == STORE_FETCH || g->version.count == g->rows->ahead_version))
        return;
    gate_wait(g, s->coroutine->worker, s->coroutine);
    g->rows->ahead_version = g->version.count;
}

/* Returns the earliest time for the work that an activation leaves. After a permanent error of a save, that work is
 * delayed, since it may well fail again. */
static uint64_t agenda_earliest_ms(const struct gate *g)
{
    return g->permanent_error != NULL ? clock_wall_ms() + AGENDA_RETRY_MS : 0;
}

enum fate agenda_handle(struct step *s, struct message *m)
{
    struct coroutine *c = s->coroutine;
    if (m->by_pid)
        s->gate->is_woken = false;
    else if (s->gate->is_woken) /* a later MESSAGE_DUE in the mailbox will do the work */
        return process_after_handler(c->self.runtime, c, c->self.actor, m, MESH_OK);
    s->woken_ms = clock_wall_ms();
    s->is_polled = !m->by_pid;
    awake_drop_stale_beacon(s);
    if (fetch_hooks_have_waiters(&c->self.runtime->fetches))
        (void)c->self.runtime->fetches.resume(c);
    const struct agenda_item next = agenda_next(s->gate, s->woken_ms);
    /* Nothing in memory is due, but a poll may have found expired keys that are only in the store. */
    if (next.source == NULL || next.at_ms > s->woken_ms)
        return keys_expire(s, m, NULL);
    s->gate->rows->turns += next.place;
    /* A busy process has no idle turn in which to look for expired keys in the store, so schedule a sweep. */
    if (s->gate->rows->keys_incomplete)
        s->gate->rows->expiry_ms = min_u64(s->gate->rows->expiry_ms, s->woken_ms + DUE_POLL_MS);
    if (next.row != NULL)
        agenda_await_saves(s, next.row);
    if (gate_is_stale(s->gate))
        return process_after_handler(c->self.runtime, c, c->self.actor, m, MESH_OK);
    return next.source->run(s, m, next.row);
}

/* ---- Wake-ups ---- */

static bool agenda_wake_now(struct gate *g, struct worker *w, uint64_t process)
{
    if (atomic_exchange(&g->is_woken, true) ||
        signal_push(w->runtime, w, process, &(struct signal){.kind = MESSAGE_DUE}) == MESH_OK)
        return true;
    g->is_woken = false;
    return false;
}

/* A wake-up that waits for its step's save. The scheduler gets its time only after the commit, because a poll of the
 * store that ran in between would forget it. */
struct agenda_wakeup {
    struct pending_output output; /* must be the first member */
    struct gate *gate;            /* the gate that emits this output, and so outlives it */
    uint64_t process, at_ms;
    bool is_own_work; /* no sender would repeat the step if its save is refused, so a wake-up must */
};

static void agenda_on_saved(struct worker *w, struct pending_output *out, int outcome)
{
    const struct agenda_wakeup *wakeup = (struct agenda_wakeup *)out;
    struct gate *g = wakeup->gate;
    /* While fetches wait, polls rely on the time that agenda_settle has reported. A refused save makes that time
     * wrong. */
    const bool polls_are_outdated = fetch_hooks_have_waiters(&g->runtime->fetches);
    if (outcome != MESH_OK && (wakeup->is_own_work || polls_are_outdated))
        agenda_schedule(g->runtime, g->class, gate_id(g).id, agenda_earliest_ms(g));
    else if (outcome == MESH_OK && (wakeup->at_ms > clock_wall_ms() || !agenda_wake_now(g, w, wakeup->process)))
        agenda_schedule(g->runtime, g->class, gate_id(g).id, wakeup->at_ms);
    if (outcome == MESH_OK)
        due_note_saved(g->runtime);
    free(out);
}

static void agenda_wake_after_save(struct step *s, uint64_t at_ms)
{
    const bool is_outcome = s->delivery != NULL && s->delivery->kind == LETTER_FETCH;
    struct agenda_wakeup *wakeup = must_calloc(1, sizeof *wakeup);
    *wakeup = (struct agenda_wakeup){.output.emit = agenda_on_saved,
                                     .gate = s->gate,
                                     .process = actor_number(s->coroutine->self.actor),
                                     .at_ms = at_ms,
                                     .is_own_work = s->woken_ms != 0 || !s->ran_user_code || is_outcome};
    gate_add_output(s->gate, &wakeup->output, sizeof *wakeup);
}

/* Whether the due row `next` may be handled before the running step is saved, and so share its commit. After a handler
 * that may have acted outside Mesh it waits, so that a stale activation or a node's death repeats only one such effect.
 * It also waits after a marker, which would blame this message for the death that the next one causes. */
static bool agenda_may_run_ahead(const struct step *s, const struct store_row *next)
{
    const struct delivery *d = s->delivery;
    if (d == NULL) /* no handler has run, unless this is the step of an ordinary message */
        return s->woken_ms != 0 || !s->ran_user_code;
    if (!d->active || d->attempt.history.started || gate_is_full(s->gate->runtime, s->gate->class))
        return false;
    if (d->only_starts)
        return true;
    return d->kind == LETTER_REMINDER && !d->key_read && !d->retry_requested && s->gate->effect_step != s->gate->step &&
           rows_is_reminder(next) && !rows_is_unsaved(next);
}

void agenda_settle(struct step *s)
{
    struct gate *g = s->gate;
    const uint64_t process = actor_number(s->coroutine->self.actor);
    const bool has_worked =
        g->rows != NULL && (g->rows->affects_agenda || rows_are_changed(g->rows) || s->ran_user_code);
    const uint64_t now_ms = has_worked ? clock_wall_ms() : s->woken_ms;
    struct agenda_item next = agenda_next(g, now_ms);
    if (next.at_ms <= now_ms && !has_worked) /* the work is blocked, for example by a quarantine */
        next.at_ms = now_ms + (s->delivery != NULL ? s->delivery->wait_ms : AGENDA_RETRY_MS);
    const bool runs_ahead = next.at_ms <= now_ms && next.row != NULL && agenda_may_run_ahead(s, next.row) &&
                            agenda_wake_now(g, s->coroutine->worker, process);
    if (runs_ahead && g->rows->ahead_version == g->version.count)
        g->rows->ahead_version += rows_are_changed(g->rows);
    if (has_worked)
        g->rows->affects_agenda = false;
    if (fetch_hooks_have_waiters(&g->runtime->fetches))
        g->runtime->fetches.on_agenda(g, next.at_ms, next.at_ms > now_ms);
    if (g->rows != NULL && g->rows->keys_incomplete) /* only the store knows when the uncached keys expire */
        due_poll_after(g->runtime, DUE_POLL_MS);
    /* The wake-up is output, so it makes even an idle step check its version. A shared store may have work that this
     * activation does not know. */
    if (runs_ahead ? rows_are_changed(g->rows) : has_worked || s->is_polled)
        agenda_wake_after_save(s, runs_ahead ? UINT64_MAX : next.at_ms);
    else if (!runs_ahead)
        agenda_schedule(g->runtime, g->class, gate_id(g).id, next.at_ms);
}

/* Whether an ending activation leaves work that no source of the agenda reports, or has rows that the store has
 * refused. */
static bool agenda_is_interrupted(struct gate *g)
{
    const bool is_refused = rows_are_changed(g->rows) || (g->process.has_failed_work && gate_is_stale(g));
    const bool has_claims =
        g->rows->reminders.count < rows_count(g->rows, STORE_REMINDER) + rows_count(g->rows, STORE_FETCH);
    /* While the node stops, no lane wakes the fetches that wait. */
    const bool has_withheld = g->rows->waiting > 0 && state_stop_began_ns(g->runtime) != 0;
    return has_claims || has_withheld || rows_count(g->rows, STORE_POST) > 0 || g->process.has_parked || is_refused;
}

void agenda_on_exit(struct actor *a, struct gate *g, bool is_passivated)
{
    const bool must_restart = rows_count(g->rows, STORE_AWAKE) > 0 && !actor_is_dormant(a) && !is_passivated;
    const uint64_t now_ms = clock_wall_ms();
    uint64_t at_ms = agenda_next(g, now_ms).at_ms;
    /* All work of the process depends on the start that has just failed. */
    if (must_restart && !g->process.has_snapshot)
        at_ms = now_ms + AGENDA_RETRY_MS;
    else if (at_ms <= now_ms)
        at_ms = now_ms + durable_start_delay_ms(g->runtime, a);
    /* After a failed attempt, the process restarts at once, because that attempt must delay only its own message. */
    if (must_restart || (g->rows != NULL && agenda_is_interrupted(g)))
        at_ms = min_u64(at_ms, now_ms + (g->process.has_failed_work ? 0 : AGENDA_RETRY_MS));
    at_ms = max_u64(at_ms, agenda_earliest_ms(g));
    if (fetch_hooks_have_waiters(&g->runtime->fetches))
        g->runtime->fetches.on_agenda(g, at_ms, true);
    agenda_schedule(g->runtime, g->class, gate_id(g).id, at_ms);
    g->process.has_ended = true;
}

void agenda_on_dropped(struct runtime *rt, struct actor *a, const struct message *failed, const struct message *refused)
{
    while (refused != NULL && refused->kind != MESSAGE_DUE)
        refused = (const struct message *)refused->item.next;
    if (refused != NULL || (failed != NULL && failed->kind == MESSAGE_DUE))
        agenda_schedule(rt, a->class, (mesh_bytes){actor_id(a), a->id_len}, clock_wall_ms() + AGENDA_RETRY_MS);
}

/* Whether the process has work that is due before until_ms. The keys are checked one by one, because their expiry time
 * is only a lower bound: the earliest key may have been renewed. */
static bool agenda_has_work_before(const struct gate *g, uint64_t now_ms, uint64_t until_ms)
{
    const struct agenda_item next = agenda_next(g, now_ms);
    if (next.at_ms >= until_ms || next.source->run != keys_expire)
        return next.at_ms < until_ms;
    if (g->rows->keys_incomplete) /* an earlier activation may have left an uncached key for a poll to find */
        until_ms -= DUE_POLL_MS;
    const struct store_row *key = rows_next(g->rows, STORE_KEY, NULL);
    while (key != NULL && key->due_ms >= until_ms)
        key = rows_next(g->rows, STORE_KEY, key);
    return key != NULL;
}

/* The check allows for two delays. Blocked work is tried again within DURABLE_QUARANTINE_POLL_MS, and rows that another
 * node saves may wait for a poll. */
const char *agenda_check(struct gate *g)
{
    struct runtime *rt = g->runtime;
    struct process_info info;
    uint64_t now_ms, wake_ms;
    if (g->rows == NULL || g->process.has_ended || gate_is_busy(g) || gate_is_stale(g) ||
        closing_delays_wakeup(rt, g->class, gate_id(g).id) ||
        !due_find_wakeup(rt, g->class, gate_id(g).id, &now_ms, &wake_ms))
        return NULL;
    const struct store_id id = gate_id(g);
    const bool may_be_stale = g->process.loaded.count > 0 || quarantine_since_unclean_ms(rt) != UINT64_MAX ||
                              store_has_other_version(rt->durable->store, &id, g->stored);
    const uint64_t poll_ms = may_be_stale && store_is_shared(rt->durable->store) ? DUE_POLL_MS : 0;
    wake_ms -= DURABLE_QUARANTINE_POLL_MS + poll_ms;
    if (wake_ms <= now_ms || !agenda_has_work_before(g, now_ms, wake_ms) ||
        !route_inspect(rt, route_number(rt, g->class, gate_id(g).id), &info, NULL) || info.activity != ACTIVITY_IDLE)
        return NULL;
    return "agenda: an idle process has due work, but neither a wake-up nor a poll in time";
}
