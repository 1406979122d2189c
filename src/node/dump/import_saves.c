/* The writing half of an import: it compares processes with the stored ones, and saves them. See import.h. */
#include <assert.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/minmax.h"
#include "base/util/reason.h"
#include "node/dump/import.h"
#include "store/engine.h"
#include "store/scan.h"

enum { IMPORT_TIMEOUT_MS = 60000 };

static uint64_t import_draw(struct import *im)
{
    const uint64_t number = ++im->draws;
    return siphash13(im->key, &number, sizeof number);
}

void import_choose_generation(struct import *im, struct import_process *p, const struct store_row *row)
{
    if (p->generation == 0 && import_has_generation(row))
        p->generation = import_draw(im) >> 1 | 1;
}

/* ---- Comparing ---- */

/* Whether a stored row needs a deletion when its process is replaced, unless the input has it too. */
static bool import_is_deletable(const struct store_row *row)
{
    return !store_is_state(row) && !import_is_sent(row) && !import_has_generation(row);
}

struct import_inspection {
    struct import *im;
    struct import_process *processes;
    uint32_t count;
    size_t rows, bytes; /* the number and the size of the prepared deletions */
};

/* Summarizes a stored row, and prepares its deletion. If the deletions exceed the limits of a batch, a process that is
 * inspected alone is replaced in steps, and a group of several fails with MESH_ETOOBIG. */
static int import_on_stored(void *context, const struct store_scanned *found)
{
    struct import_inspection *inspection = context;
    struct import_process *p = &inspection->processes[found->index];
    const struct store_row *row = &found->row;
    import_summarize(inspection->im, row, &p->stored);
    import_choose_generation(inspection->im, p, row);
    if (store_is_state(row)) {
        p->stored_version = found->version;
        p->is_placeholder = bytes_equal(row->value, store_importing_state());
        p->in_steps = p->in_steps || p->is_placeholder;
    }
    if (inspection->im->options->existing != MESH_EXISTING_OVERWRITE || p->in_steps || !import_is_deletable(row) ||
        (p->given_count > 0 && bsearch(row, p->rows.at, p->given_count, sizeof *row, store_compare_rows) != NULL))
        return MESH_OK;
    if (!import_is_full(inspection->rows++, inspection->bytes += row->name.len))
        return import_rows_add(&p->rows, &(struct store_row){.part = row->part, .name = row->name});
    p->in_steps = inspection->count == 1;
    return p->in_steps ? MESH_OK : MESH_ETOOBIG;
}

/* Checks that no node serves the processes, and summarizes their stored rows. */
static int import_inspect(struct import *im, struct import_process *processes, uint32_t count)
{
    if (im->store == NULL)
        return MESH_OK;
    struct import_inspection inspection = {.im = im, .processes = processes, .count = count};
    struct store_id *ids = must_calloc(count, sizeof *ids);
    const struct store_scan_query query = {.listed = ids, .listed_count = count};
    for (struct import_process *p = processes; p < processes + count; p++) {
        ids[p - processes] = p->save.of;
        p->stored = (struct import_summary){0};
        p->given_count = p->rows.count;
        if (p->given_count > 1)
            qsort(p->rows.at, p->given_count, sizeof *p->rows.at, store_compare_rows);
    }
    int rc = serving_check(&im->serving, ids, count, im->why);
    rc = rc == MESH_OK ? store_scan(im->store, &query, import_on_stored, &inspection, im->why) : rc;
    free(ids);
    return rc;
}

static bool import_is_unchanged(const struct import_process *p)
{
    return p->given.digest == p->stored.digest && p->given.sent <= p->stored.sent;
}

/* Decides whether a process is added, skipped or replaced. `complete` means that all its records have been read, so
 * that it can be compared with the stored one. */
static enum import_action import_decide(const struct import *im, const struct import_process *p, bool complete)
{
    if (p->stored_version.count == 0 || p->is_placeholder)
        return IMPORT_ADD;
    if (im->options->existing != MESH_EXISTING_OVERWRITE || (complete && import_is_unchanged(p)))
        return IMPORT_SKIP;
    return IMPORT_REPLACE;
}

static int import_check_conflict(struct import *im, const struct import_process *p)
{
    mesh_reason text;
    if (p->action != IMPORT_SKIP || import_is_unchanged(p) || im->options->existing == MESH_EXISTING_KEEP)
        return MESH_OK;
    reason_fail(im->why, "the store already has %s, with other contents", records_describe(&p->save.of, &text));
    im->result->line = p->line;
    return MESH_EEXISTS;
}

static void import_count(struct import *im, const struct import_process *p)
{
    mesh_transfer_result *result = im->result;
    result->added += p->action == IMPORT_ADD;
    result->replaced += p->action == IMPORT_REPLACE;
    result->unchanged += p->action == IMPORT_SKIP && import_is_unchanged(p);
    result->kept += p->action == IMPORT_SKIP && !import_is_unchanged(p);
}

/* ---- Saving ---- */

static bool import_writes(const struct import *im, const struct import_process *p)
{
    return !im->options->dry_run && p->action != IMPORT_SKIP;
}

/* Does nothing: the outcome stays in the save, and the lock in store_read_health publishes it. */
static void import_on_saved(struct store_save *save, int outcome)
{
    (void)save;
    (void)outcome;
}

/* Enqueues a save. Its activation is new, which makes any activation of the process stale. The version's count
 * exceeds the stored count, because for a snapshot it is the epoch, which must not go back. */
static void import_put(struct import *im, struct import_process *p, const struct store_row *rows, uint32_t count)
{
    const uint64_t stored = p->stored_version.count;
    const uint64_t lowest = p->is_placeholder || stored >= INT64_MAX ? stored : stored + 1;
    p->save.expected = p->stored_version;
    p->save.version = (struct store_version){p->version > lowest ? p->version : lowest, import_draw(im)};
    p->save.generation = p->generation;
    p->save.rows = rows;
    p->save.row_count = count;
    p->save.done = import_on_saved;
    store_put(im->store, &p->save);
}

/* Waits until the queued saves have ended. At the deadline the store gives them up. But a write to a disk cannot be
 * interrupted, and still reads the rows, so the import waits until that write returns. */
static void import_await(struct import *im)
{
    struct store_health health;
    uint32_t timeout_ms = im->options->timeout_ms > 0 ? im->options->timeout_ms : IMPORT_TIMEOUT_MS;
    do {
        store_flush(im->store, timeout_ms);
        store_read_health(im->store, &health);
        timeout_ms = 0;
    } while (health.waiting > 0);
}

static int import_take_outcome(struct import *im, struct import_process *p)
{
    mesh_reason text;
    if (p->save.outcome == MESH_OK) {
        p->stored_version = p->save.version;
        return MESH_OK;
    }
    if (p->save.outcome == MESH_ESYSTEM) {
        mesh_reason cause;
        store_read_permanent_error(im->store, &cause);
        return reason_set(im->why, MESH_ESYSTEM, "cannot save %s: %s", records_describe(&p->save.of, &text),
                          cause.text);
    }
    if (p->save.outcome != MESH_ENOTSAVED)
        return MESH_ESYSTEM;
    return reason_set(im->why, MESH_ENOTSAVED, "a node or another import has changed %s meanwhile",
                      records_describe(&p->save.of, &text));
}

/* Saves rows of one process, and waits. */
static int import_save_now(struct import *im, struct import_process *p, const struct store_row *rows, uint32_t count)
{
    import_put(im, p, rows, count);
    import_await(im);
    const int rc = import_take_outcome(im, p);
    return rc == MESH_OK ? store_settle(im->store, im->why) : rc;
}

/* Moves the state, the tags and the count of posts to the rows of the last save. The count is left out if the stored
 * one is higher. */
static int import_complete_rows(struct import_process *p)
{
    int rc = MESH_OK;
    for (uint32_t i = 0; i < p->last.count && rc == MESH_OK; i++)
        if (!import_is_sent(&p->last.at[i]) || p->given.sent >= p->stored.sent)
            rc = import_rows_add(&p->rows, &p->last.at[i]);
    import_rows_fini(&p->last);
    return rc;
}

/* ---- In steps ---- */

struct import_clearing {
    struct import *im;
    struct import_process *process;
    struct import_rows deletions;
};

static int import_save_deletions(struct import_clearing *c)
{
    const int rc =
        c->deletions.count > 0 ? import_save_now(c->im, c->process, c->deletions.at, c->deletions.count) : MESH_OK;
    import_rows_fini(&c->deletions);
    return rc;
}

static int import_on_obsolete(void *context, const struct store_scanned *found)
{
    struct import_clearing *c = context;
    if (!import_is_deletable(&found->row))
        return MESH_OK;
    const int rc =
        import_rows_add(&c->deletions, &(struct store_row){.part = found->row.part, .name = found->row.name});
    return rc == MESH_OK && import_is_full(c->deletions.count, c->deletions.bytes) ? import_save_deletions(c) : rc;
}

/* Saves the placeholder, and deletes the stored rows. Deleting the process instead would let a node start it anew. */
static int import_begin_steps(struct import *im, struct import_process *p)
{
    const struct store_row placeholder = {.part = STORE_STATE, .value = store_importing_state()};
    const struct store_scan_query query = {.listed = &p->save.of, .listed_count = 1};
    struct import_clearing clearing = {.im = im, .process = p};
    int rc = import_save_now(im, p, &placeholder, 1);
    p->is_placeholder = true;
    rc = rc == MESH_OK ? store_scan(im->store, &query, import_on_obsolete, &clearing, im->why) : rc;
    rc = rc == MESH_OK ? import_save_deletions(&clearing) : rc;
    import_rows_fini(&clearing.deletions);
    return rc;
}

int import_save_step(struct import *im, struct import_process *p)
{
    int rc;
    if (p->action == IMPORT_UNDECIDED) {
        p->in_steps = true;
        rc = import_inspect(im, p, 1);
        p->action = import_decide(im, p, false);
        rc = rc == MESH_OK && import_writes(im, p) ? import_begin_steps(im, p) : rc;
    } else {
        rc = serving_check(&im->serving, &p->save.of, 1, im->why);
    }
    if (rc == MESH_OK && import_writes(im, p))
        rc = import_save_now(im, p, p->rows.at, p->rows.count);
    import_rows_fini(&p->rows);
    return rc;
}

/* ---- Complete processes ---- */

/* Decides the action of each process, and prepares the last save of those that are written. */
static int import_prepare(struct import *im, struct import_process *processes, uint32_t count)
{
    const bool has_begun = processes[0].action != IMPORT_UNDECIDED;
    assert(!has_begun || count == 1);
    int rc = has_begun ? MESH_OK : import_inspect(im, processes, count);
    for (struct import_process *p = processes; p < processes + count && rc == MESH_OK; p++) {
        p->action = has_begun ? p->action : import_decide(im, p, true);
        rc = import_check_conflict(im, p);
    }
    for (struct import_process *p = processes; p < processes + count && rc == MESH_OK; p++) {
        if (!import_writes(im, p))
            continue;
        rc = p->in_steps && !has_begun ? import_begin_steps(im, p) : MESH_OK;
        rc = rc == MESH_OK ? import_complete_rows(p) : rc;
    }
    return rc;
}

static int import_save_together(struct import *im, struct import_process *processes, uint32_t count)
{
    int rc = import_prepare(im, processes, count);
    if (rc != MESH_OK)
        return rc;
    for (struct import_process *p = processes; p < processes + count; p++)
        if (import_writes(im, p))
            import_put(im, p, p->rows.at, p->rows.count);
    if (!im->options->dry_run)
        import_await(im);
    for (struct import_process *p = processes; p < processes + count; p++) {
        const int outcome = import_writes(im, p) ? import_take_outcome(im, p) : MESH_OK;
        if (outcome == MESH_OK)
            import_count(im, p);
        rc = rc == MESH_OK ? outcome : rc;
    }
    return rc;
}

/* The processes are saved as one group, which is halved until its deletions fit into a batch. */
int import_save_complete(struct import *im, struct import_process *processes, uint32_t count)
{
    for (uint32_t done = 0, group = count; done < count;) {
        const int rc = import_save_together(im, processes + done, group);
        if (rc == MESH_OK) {
            for (uint32_t i = 0; i < group; i++)
                import_rows_fini(&processes[done++].rows);
            group = (uint32_t)min_u64(UINT64_C(2) * group, count - done);
        } else if (rc == MESH_ETOOBIG && group > 1) {
            for (uint32_t i = done; i < done + group; i++)
                import_rows_truncate(&processes[i].rows, processes[i].given_count);
            group /= 2;
        } else {
            return rc;
        }
    }
    return MESH_OK;
}
