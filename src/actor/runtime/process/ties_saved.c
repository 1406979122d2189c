/* Loading, renewing and saving the ties of a process: see ties.h. */
#include "actor/runtime/process/ties_list.h"

#include <stdlib.h>

#include "actor/runtime/hazards/losses.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"

enum {
    TIES_DEFERRED_MAX = 16,  /* the most changes that wait for another reason to save */
    TIES_DEFERRED_MS = 1000, /* how long they wait if a successor has other arguments */
};

/* ---- Times ---- */

/* Returns when a timer is due. The delay bounds that, since another clock may have saved it. A repeating timer that has
 * missed ticks sends one at once, and keeps its phase. */
static uint64_t ties_due_ns(const struct ties *t, const struct tie *tie)
{
    if (!tie->is_waiting)
        return timers_due_ns(t->runtime, tie->timer);
    const uint64_t now_ns = clock_now_ns(), now_ms = clock_wall_ms();
    if (tie->at_ms > now_ms)
        return now_ns + min_u64(tie->at_ms - now_ms, tie->delay_ms) * NS_PER_MS;
    const uint64_t late_ns = tie->type == TIE_INTERVAL ? (now_ms - tie->at_ms) % tie->delay_ms * NS_PER_MS : 0;
    return late_ns < now_ns ? now_ns - late_ns : 1;
}

static struct tie_record ties_record_of(const struct ties *t, const struct tie *tie)
{
    struct tie_record record = {tie->type, ties_subject_of(tie), tie->at_ms, tie->delay_ms, tie->is_of_start};
    if (tie->timer.timer != NULL) {
        const uint64_t now_ns = clock_now_ns(), due_ns = max_u64(timers_due_ns(t->runtime, tie->timer), now_ns);
        record.at_ms = clock_wall_ms() + (due_ns - now_ns + NS_PER_MS - 1) / NS_PER_MS;
    }
    return record;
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

bool ties_have_just_begun(const struct actor *a)
{
    return ties_if_any(a) != NULL && ties_if_any(a)->first_tick == tick_now();
}

/* A row that is of no use becomes a timer that has ended, so that the next save deletes it. */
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
    tie->is_inherited = true;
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

/* Returns the sorted timers that are waiting, or else those that are new; NULL if there are none. The caller frees. */
static struct ties_entry *ties_select(const struct ties *t, bool waiting, size_t *count,
                                      struct ties_entry (*entry_of)(const struct ties *t, struct tie *tie))
{
    size_t found = 0;
    LIST_FOR_EACH (const struct tie, tie, &t->all, listed)
        found += tie_type_is_timer(tie->type) && (waiting ? tie->is_waiting : tie->is_new);
    *count = 0;
    if (found == 0)
        return NULL;
    struct ties_entry *entries = must_calloc(found, sizeof *entries);
    LIST_FOR_EACH (struct tie, tie, &t->all, listed) {
        if (!tie_type_is_timer(tie->type) || !(waiting ? tie->is_waiting : tie->is_new))
            continue;
        struct ties_entry *entry = &entries[(*count)++];
        *entry = entry_of(t, tie);
        if (entry->keys[1] == 0) /* without rows, the list has their order */
            entry->keys[1] = *count;
    }
    qsort(entries, found, sizeof *entries, ties_compare);
    return entries;
}

/* Gives a new timer the time of the same earlier one, and its row, which then need not be written. */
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

/* Makes the new timers replace all others of their methods. Or makes the loaded ones, which a merge has brought,
 * replace the running ones. */
static void ties_replace(struct ties *t, bool by_loaded)
{
    size_t count;
    struct ties_entry *later = ties_select(t, by_loaded, &count, ties_entry_by_method);
    if (later == NULL)
        return;
    LIST_FOR_EACH_SAFE (struct tie, tie, &t->all, listed) {
        if (!tie_type_is_timer(tie->type) || tie->is_new || tie->is_held || (by_loaded && tie->is_waiting))
            continue;
        const struct ties_entry wanted = ties_entry_by_method(t, tie);
        const struct ties_entry *same = bsearch(&wanted, later, count, sizeof wanted, ties_compare);
        if (same == NULL && bsearch(&wanted, later, count, sizeof wanted, ties_compare_first) == NULL)
            continue;
        if (same != NULL && !by_loaded)
            ties_pass_on(t, tie, same->tie);
        ties_cancel(t, tie, by_loaded); /* reload_timers_admit decides about the message of another */
        ties_end(t, tie);
    }
    free(later);
}

/* Starts the loaded timers, in the order in which they are due. */
static void ties_renew_timers(struct coroutine *c, struct ties *t)
{
    size_t count;
    struct ties_entry *timers = ties_select(t, true, &count, ties_entry_by_time);
    for (size_t i = 0; i < count; i++) {
        struct tie *tie = timers[i].tie;
        const bool is_started = ties_start_timer(t, user_end(c), tie, ties_due_ns(t, tie), tie->type == TIE_TIMER);
        user_begin(c->worker);
        t->has_inherited_interval = t->has_inherited_interval || tie->type == TIE_INTERVAL;
        if (is_started)
            continue;
        ties_report_loss(t, 1, tie_type_name(tie->type), mesh_error_name(MESH_ENOMEM));
        ties_end(t, tie);
    }
    free(timers);
}

/* A module with a restore of its own has renewed its ties there, as release 0.6 requires. So they are no loss. */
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

void ties_resume(struct coroutine *c)
{
    struct ties *t = ties_if_any(c->self.actor);
    if (t == NULL)
        return;
    ties_report_outdated(t);
    ties_report_loss(t, t->unreadable, "any", "the record is unreadable");
    t->outdated = t->unreadable = 0;
    ties_replace(t, false);
    ties_replace(t, true);
    LIST_FOR_EACH_SAFE (struct tie, tie, &t->all, listed) {
        tie->is_new = false;
        if (!tie->is_waiting || tie_type_is_timer(tie->type))
            continue;
        const int rc =
            tie->type != TIE_HANDLE ? t->runtime->apply_tie(&c->self, tie->type, ties_subject_of(tie), true) : MESH_OK;
        if (rc != MESH_OK)
            ties_report_loss(t, 1, tie_type_name(tie->type), mesh_error_name(rc));
        if (tie->is_waiting)
            ties_end(t, tie);
    }
    ties_renew_timers(c, t);
}

/* ---- Snapshots ---- */

static int ties_encode_one(const struct ties *t, const struct tie *tie, mesh_buf *value)
{
    const struct tie_record record = ties_record_of(t, tie);
    mesh_buf_clear(value);
    return tie_record_encode(&record, value);
}

int ties_encode(struct actor *a, mesh_buf *out)
{
    struct ties *t = ties_if_any(a);
    if (t == NULL)
        return MESH_OK;
    int rc = MESH_OK;
    LOCAL_BUF(value);
    ties_prune(t, true);
    LIST_FOR_EACH (const struct tie, tie, &t->all, listed) {
        if (rc == MESH_OK && !tie->is_held && (rc = ties_encode_one(t, tie, &value)) == MESH_OK)
            rc = tie_series_append(out, mesh_buf_bytes(&value));
    }
    return rc;
}

void ties_note_crash(struct actor *a, const struct message *m)
{
    struct ties *t = ties_if_any(a);
    if (t != NULL && m != NULL && message_is_timer(m) && !timers_is_tick(m))
        t->crashed_method = ties_method_of(t, payload_term(&m->body));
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

/* ---- Rows ---- */

/* Whether `later` continues the chain of the saved timer `fired`, closely enough to stay unsaved. */
static bool ties_continues(const struct ties *t, const struct tie *fired, const struct tie *later)
{
    if (later->has_ended || later->row != 0 || later->type != TIE_TIMER || later->delay_ms >= TIES_SHORT_MS)
        return false;
    if (bytes_equal((mesh_bytes){fired->subject, fired->len}, (mesh_bytes){later->subject, later->len}))
        return true;
    return clock_now_ns() - t->saved_ns < TIES_DEFERRED_MS * NS_PER_MS &&
           ties_method_of(t, ties_subject_of(fired)) == ties_method_of(t, ties_subject_of(later));
}

bool ties_are_unsaved(const struct actor *a)
{
    const struct ties *t = ties_if_any(a);
    const struct tie *handle = t != NULL && t->held == 0 ? ties_find(t, TIE_HANDLE, term_nil()) : NULL;
    return t != NULL && (handle != NULL || !list_is_empty(&t->changes));
}

bool ties_need_save(const struct actor *a)
{
    const struct ties *t = ties_if_any(a);
    const struct tie *fired[TIES_DEFERRED_MAX];
    size_t count = 0;
    if (t == NULL)
        return false;
    LIST_FOR_EACH (const struct tie, tie, &t->changes, changed) {
        if (tie->has_fired && count < TIES_DEFERRED_MAX) {
            fired[count++] = tie;
            continue;
        }
        size_t i = 0;
        while (i < count && !ties_continues(t, fired[i], tie))
            i++;
        if (i == count)
            return true;
        fired[i] = fired[--count];
    }
    return count > 0;
}

/* Writes the row of a tie that exists. It takes the number of `ended`, unless that is NULL, which spares a deletion. */
static int ties_write_row(struct ties *t, struct tie *tie, struct tie *ended, ties_write_fn write, void *context)
{
    const uint64_t row = tie->row != 0 ? tie->row : ended != NULL ? ended->row : t->last_row + 1;
    LOCAL_BUF(value);
    int rc = ties_encode_one(t, tie, &value);
    rc = rc ? rc : write(context, row, mesh_buf_bytes(&value));
    if (rc != MESH_OK)
        return rc;
    if (ended != NULL && ended->row == row)
        ties_settle(t, ended);
    tie->row = row;
    t->last_row = max_u64(t->last_row, row);
    ties_settle(t, tie);
    return MESH_OK;
}

static void ties_mark_intervals(struct ties *t)
{
    LIST_FOR_EACH (struct tie, tie, &t->all, listed)
        if (tie->type == TIE_INTERVAL && !tie->is_held)
            ties_mark(t, tie);
}

int ties_save_rows(struct actor *a, enum ties_extent extent, ties_write_fn write, void *context)
{
    struct ties *t = ties_if_any(a);
    struct tie *fired = NULL;
    int rc = MESH_OK;
    if (t == NULL)
        return MESH_OK;
    ties_prune(t, extent == TIES_LAST);
    if (extent == TIES_LAST)
        ties_mark_intervals(t);
    LIST_FOR_EACH_SAFE (struct tie, tie, &t->changes, changed) {
        if (tie->has_fired)
            fired = tie;
        if (rc != MESH_OK || tie->has_ended || tie->is_held || (extent == TIES_TIMERS && !tie_type_is_timer(tie->type)))
            continue;
        rc = ties_write_row(t, tie, fired, write, context);
        fired = NULL;
    }
    LIST_FOR_EACH_SAFE (struct tie, tie, &t->changes, changed) {
        if (rc != MESH_OK || (extent == TIES_TIMERS && !tie_type_is_timer(tie->type)))
            continue;
        if (tie->row != 0 && (rc = write(context, tie->row, (mesh_bytes){0})) != MESH_OK)
            continue;
        tie->row = 0;
        ties_settle(t, tie);
    }
    t->saved_ns = clock_now_ns();
    return rc;
}
