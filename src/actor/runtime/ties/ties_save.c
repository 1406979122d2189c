/* Saves the ties of a process, beside its snapshot or as rows: see ties.h. */
#include "actor/runtime/ties/ties_list.h"

#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"

enum {
    TIES_DEFERRED_MAX = 16,  /* the most changes that may stay unsaved until there is another reason to save */
    TIES_DEFERRED_MS = 1000, /* how long changes may stay unsaved if a timer's successor has other arguments */
};

static struct tie_record ties_record_of(const struct ties *t, const struct tie *tie)
{
    struct tie_record record = {tie->type,     ties_subject_of(tie), tie->at_ms,
                                tie->delay_ms, tie->is_of_start,     tie->chain};
    if (tie->timer.timer != NULL) {
        const uint64_t now_ns = clock_now_ns(), due_ns = max_u64(timers_due_ns(t->runtime, tie->timer), now_ns);
        record.at_ms = clock_wall_ms() + (due_ns - now_ns + NS_PER_MS - 1) / NS_PER_MS;
    }
    return record;
}

static int ties_encode_one(const struct ties *t, const struct tie *tie, mesh_buf *value)
{
    const struct tie_record record = ties_record_of(t, tie);
    mesh_buf_clear(value);
    return tie_record_encode(&record, value);
}

/* ---- Snapshots ---- */

int ties_encode(struct actor *a, mesh_buf *out)
{
    struct ties *t = ties_if_any(a);
    if (t == NULL)
        return MESH_OK;
    int rc = MESH_OK;
    LOCAL_BUF(value);
    ties_prune(t);
    LIST_FOR_EACH (const struct tie, tie, &t->all, listed) {
        if (rc == MESH_OK && !tie->is_held && (rc = ties_encode_one(t, tie, &value)) == MESH_OK)
            rc = tie_series_append(out, mesh_buf_bytes(&value));
    }
    return rc;
}

/* ---- Rows ---- */

/* Whether `later` continues the chain of the saved timer `fired`, closely enough to stay unsaved. */
static bool ties_continues(const struct ties *t, const struct tie *fired, const struct tie *later)
{
    if (later->has_ended || later->row != 0 || later->type != TIE_TIMER || later->delay_ms >= TIES_SHORT_MS)
        return false;
    if (ties_has_subject(later, ties_subject_of(fired)))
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

/* Writes the row of a tie that exists. If the tie has no row yet, it reuses that of `ended` (may be NULL), which saves
 * a deletion. */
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
    if (extent == TIES_LAST) {
        ties_prune(t);
        ties_mark_intervals(t);
    } else {
        ties_prune_handle(t);
    }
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
