/* Loads the saved ties of a process, and renews them at its start or in a merge: see ties.h. */
#include "actor/runtime/ties/ties_list.h"

#include <stdlib.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/hazards/losses.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/term/nil.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"

/* ---- Times ---- */

/* A loaded timer waits no longer than its delay, since its saved time may be from another node's clock. A repeating
 * timer that has missed ticks sends one at once, and keeps its phase. */
uint64_t ties_due_ns(const struct ties *t, const struct tie *tie)
{
    if (!tie->is_waiting)
        return timers_due_ns(t->runtime, tie->timer);
    const uint64_t now_ns = clock_now_ns(), now_ms = clock_wall_ms();
    if (tie->at_ms > now_ms)
        return now_ns + min_u64(tie->at_ms - now_ms, tie->delay_ms) * NS_PER_MS;
    const uint64_t late_ns = tie->type == TIE_INTERVAL ? (now_ms - tie->at_ms) % tie->delay_ms * NS_PER_MS : 0;
    return late_ns < now_ns ? now_ns - late_ns : 1;
}

uint64_t ties_first_due_ns(const struct actor *a)
{
    const struct ties *t = ties_if_any(a);
    uint64_t first_ns = UINT64_MAX;
    if (t != NULL)
        LIST_FOR_EACH (const struct tie, tie, &t->all, listed)
            if (tie_type_is_timer(tie->type))
                first_ns = min_u64(first_ns, max_u64(ties_due_ns(t, tie), 1));
    return first_ns;
}

/* ---- Loading ---- */

void ties_note_inherited(struct runtime *rt, struct actor *a)
{
    ties_of(rt, a)->is_inherited = true;
}

bool ties_are_inherited(const struct actor *a)
{
    return ties_if_any(a) != NULL && ties_if_any(a)->is_inherited;
}

bool ties_have_begun_since(const struct actor *a, uint32_t tick)
{
    return ties_if_any(a) != NULL && ties_if_any(a)->first_tick >= tick;
}

/* An unusable row is loaded as a timer that has ended, so that the next save deletes it. */
void ties_load_row(struct runtime *rt, struct actor *a, uint64_t row, mesh_bytes value, bool is_outdated)
{
    struct ties *t = ties_of(rt, a);
    struct tie_record record;
    const bool is_readable = value.data != NULL && tie_record_decode(value, &record) == MESH_OK;
    is_outdated = is_outdated || !ties_apply_to(a);
    const bool is_used = is_readable && !is_outdated &&
                         (tie_type_is_timer(record.type) || ties_find(t, record.type, record.subject) == NULL);
    t->unreadable += !is_readable && value.data != NULL;
    t->outdated += is_readable && is_outdated && record.type != TIE_HANDLE;
    t->last_row = max_u64(t->last_row, row);
    t->is_inherited = t->is_inherited || is_used;
    struct tie *tie = ties_add(t, is_used ? &record : &(struct tie_record){TIE_TIMER, .subject = term_nil()});
    tie->row = row;
    if (tie->chain.generation >= t->generation)
        t->generation = tie->chain.generation + 1;
    if (!is_used)
        ties_end(t, tie);
    else if (row == 0) /* a durable process is merging a state */
        ties_mark(t, tie);
}

void ties_load(struct runtime *rt, struct actor *a, mesh_bytes series, bool is_outdated)
{
    for (mesh_bytes value; tie_series_next(&series, &value);)
        ties_load_row(rt, a, 0, value, is_outdated);
}

/* ---- Renewing ---- */

/* A timer with the numbers by which it is sorted. */
struct ties_entry {
    uint64_t keys[2];
    struct tie *tie;
};

static int ties_compare_first(const void *a, const void *b)
{
    const struct ties_entry *x = a, *y = b;
    return (x->keys[0] > y->keys[0]) - (x->keys[0] < y->keys[0]);
}

static int ties_compare(const void *a, const void *b)
{
    const struct ties_entry *x = a, *y = b;
    return x->keys[0] != y->keys[0] ? ties_compare_first(a, b) : (x->keys[1] > y->keys[1]) - (x->keys[1] < y->keys[1]);
}

static struct ties_entry ties_entry_by_method(const struct ties *t, struct tie *tie)
{
    const uint64_t hash = siphash13(t->runtime->key, tie->subject, tie->len);
    return (struct ties_entry){{ties_method_of(t, ties_subject_of(tie)), hash + 2 * tie->delay_ms + tie->type}, tie};
}

static struct ties_entry ties_entry_by_time(const struct ties *t, struct tie *tie)
{
    (void)t;
    return (struct ties_entry){{tie->at_ms, tie->row}, tie};
}

enum ties_selection { TIES_LOADED, TIES_RUNNING, TIES_NEW };

static bool ties_is_selected(const struct tie *tie, enum ties_selection selection)
{
    return tie_type_is_timer(tie->type) &&
           (selection == TIES_NEW ? tie->is_new : tie->is_waiting == (selection == TIES_LOADED));
}

/* Returns the selected timers in the order of their entries, or NULL if there are none. The caller frees them. */
static struct ties_entry *ties_select(const struct ties *t, enum ties_selection selection, size_t *count,
                                      struct ties_entry (*entry_of)(const struct ties *t, struct tie *tie))
{
    size_t found = 0;
    LIST_FOR_EACH (const struct tie, tie, &t->all, listed)
        found += ties_is_selected(tie, selection);
    *count = 0;
    if (found == 0)
        return NULL;
    struct ties_entry *entries = must_calloc(found, sizeof *entries);
    LIST_FOR_EACH (struct tie, tie, &t->all, listed) {
        if (!ties_is_selected(tie, selection))
            continue;
        struct ties_entry *entry = &entries[(*count)++];
        *entry = entry_of(t, tie);
        if (entry->keys[1] == 0) /* timers without rows are ordered by their place in the list */
            entry->keys[1] = *count;
    }
    qsort(entries, found, sizeof *entries, ties_compare);
    return entries;
}

/* Gives a new timer the due time of an equal earlier one. It also takes over that timer's row, which then need not be
 * written. */
static void ties_pass_on(struct ties *t, struct tie *earlier, struct tie *later)
{
    const uint64_t due_ns = ties_due_ns(t, earlier);
    if (due_ns == 0 || !timers_move(t->runtime, later->timer, due_ns))
        return;
    if (later->is_held || later->row != 0 || earlier->row == 0 || earlier->changed.next != NULL)
        return;
    later->row = earlier->row;
    earlier->row = 0;
    ties_settle(t, later);
}

/* Makes the selected timers replace all other timers with the same methods, apart from new and held ones. */
static void ties_replace(struct ties *t, enum ties_selection winners)
{
    size_t count;
    struct ties_entry *later = ties_select(t, winners, &count, ties_entry_by_method);
    if (later == NULL)
        return;
    LIST_FOR_EACH_SAFE (struct tie, tie, &t->all, listed) {
        if (!tie_type_is_timer(tie->type) || tie->is_new || tie->is_held || ties_is_selected(tie, winners))
            continue;
        const struct ties_entry wanted = ties_entry_by_method(t, tie);
        const struct ties_entry *same = bsearch(&wanted, later, count, sizeof wanted, ties_compare);
        if (same == NULL && bsearch(&wanted, later, count, sizeof wanted, ties_compare_first) == NULL)
            continue;
        if (same != NULL && winners == TIES_NEW)
            ties_pass_on(t, tie, same->tie);
        ties_cancel(t, tie, winners != TIES_NEW); /* for a new timer, reload_timers_admit drops the message */
        ties_end(t, tie);
    }
    free(later);
}

/* Starts the loaded timers, in the order in which they are due. */
static void ties_renew_timers(struct coroutine *c, struct ties *t)
{
    size_t count;
    struct ties_entry *timers = ties_select(t, TIES_LOADED, &count, ties_entry_by_time);
    for (size_t i = 0; i < count; i++) {
        struct tie *tie = timers[i].tie;
        const bool is_started = ties_start_timer(t, user_end(c), tie, ties_due_ns(t, tie), tie->type == TIE_TIMER);
        user_begin(c->worker);
        if (is_started)
            continue;
        ties_report_loss(t, 1, tie_type_name(tie->type), mesh_error_name(MESH_ENOMEM));
        ties_end(t, tie);
    }
    free(timers);
}

/* Reports the outdated records. They are not a loss in a module with a restore of its own, which has renewed its ties
 * there, as release 0.6 requires. */
static void ties_report_outdated(const struct ties *t)
{
    struct actor *a = t->actor;
    if (losses_has_plain_restore(a))
        ties_report_loss(t, t->outdated, "any", "an earlier release or a plain module has saved the process since");
    else if (t->outdated > 0)
        log_limited(&t->runtime->log, &t->runtime->log_errors, clock_now_ns(), MESH_LOG_INFO,
                    "leaving outdated timers and subscriptions to restore", log_name("module", a->class->module_name),
                    log_name("capability", a->class->capability_name),
                    log_bytes("id", (mesh_bytes){actor_id(a), a->id_len}), log_number("count", t->outdated));
}

/* Renews the loaded ties, and reports those that are lost. */
static void ties_renew(struct coroutine *c, struct ties *t)
{
    ties_report_outdated(t);
    ties_report_loss(t, t->unreadable, "any", "the record is unreadable");
    t->outdated = t->unreadable = 0;
    LIST_FOR_EACH_SAFE (struct tie, tie, &t->all, listed) {
        tie->is_new = false;
        if (!tie->is_waiting || tie_type_is_timer(tie->type))
            continue;
        const int rc =
            tie->type != TIE_HANDLE ? t->runtime->ties.apply(&c->self, tie->type, ties_subject_of(tie), true) : MESH_OK;
        if (rc != MESH_OK)
            ties_report_loss(t, 1, tie_type_name(tie->type), mesh_error_name(rc));
        if (tie->is_waiting)
            ties_end(t, tie);
    }
    ties_renew_timers(c, t);
}

bool ties_module_notices_restore(const struct ties *t)
{
    return actor_module(t->actor)->has_unsaved || !losses_has_plain_restore(t->actor);
}

/* Replacing a state begins a new generation only if the module can notice the replacement. */
void ties_resume(struct coroutine *c)
{
    struct ties *t = ties_if_any(c->self.actor);
    if (t == NULL)
        return;
    ties_replace(t, TIES_NEW);
    ties_replace(t, TIES_LOADED); /* timers are still running only if their state has lost a merge */
    ties_renew(c, t);
    if (c->self.callback == IN_REPLACING_RESTORE && ties_module_notices_restore(t))
        t->generation++;
}

/* ---- Merges ---- */

/* Ends the one-shot timers of the losing state that are due, since the winner may have handled them. As user code. */
static void ties_end_due(struct ties *t, enum ties_selection losers)
{
    LIST_FOR_EACH_SAFE (struct tie, tie, &t->all, listed) {
        if (tie->type != TIE_TIMER || tie->is_held || !ties_is_selected(tie, losers))
            continue;
        const uint64_t due_ns = ties_due_ns(t, tie);
        if (due_ns > clock_now_ns())
            continue;
        ties_cancel(t, tie, true);
        ties_end(t, tie);
    }
}

void ties_merge_winner(struct coroutine *c, mesh_bytes series)
{
    struct actor *a = c->self.actor;
    user_begin(c->worker);
    if (ties_if_any(a) != NULL)
        ties_end_due(ties_if_any(a), TIES_RUNNING);
    ties_load(c->self.runtime, a, series, false);
    (void)user_end(c);
}

void ties_merge_loser(struct coroutine *c, mesh_bytes series)
{
    if (series.len == 0)
        return;
    const uint8_t outer = c->self.callback;
    struct ties *t = ties_of(c->self.runtime, c->self.actor);
    callback_enter(c->worker, c, IN_REPLACING_RESTORE);
    ties_load(t->runtime, t->actor, series, false);
    ties_end_due(t, TIES_LOADED);
    ties_replace(t, TIES_RUNNING);
    ties_renew(c, t);
    (void)user_end(c);
    c->self.callback = outer;
}

/* ---- Crashes ---- */

void ties_note_crash(struct actor *a, const struct message *m)
{
    struct ties *t = ties_if_any(a);
    if (t != NULL && m != NULL && message_is_timer(m) && !timers_is_tick(m))
        t->crashed_method = ties_method_of(t, payload_value(&m->body));
}

bool ties_has_crashed(const struct actor *a)
{
    return ties_if_any(a) != NULL && ties_if_any(a)->crashed_method != 0;
}

void ties_drop_crashed(struct actor *a)
{
    struct ties *t = ties_if_any(a);
    const uint64_t now_ms = clock_wall_ms() + 1; /* the saved times are rounded up */
    LIST_FOR_EACH_SAFE (struct tie, tie, &t->all, listed)
        if (tie->type == TIE_TIMER && tie->is_waiting && tie->at_ms <= now_ms &&
            ties_method_of(t, ties_subject_of(tie)) == t->crashed_method)
            ties_end(t, tie);
}
