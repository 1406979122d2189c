/* Merge of recent commits into the file store's table, in key order and in one transaction. Runs on the merge
 * thread. */
#include <stdatomic.h>
#include <stdlib.h>

#include "base/hot_path.h"
#include "store/engine.h"
#include "store/recent.h"
#include "store/sqlite.h"
#include "store/states.h"

int states_put_row(sqlite3_stmt *put, const struct store_id *of, struct store_version version,
                   const struct store_row *row, uint16_t shard)
{
    shard = row->due_ms != 0 ? shard : 0;
    states_bind_id(put, of);
    sql.bind_int64(put, 4, row->part);
    sqlite_bind(put, 5, row->name);
    sql.bind_int64(put, 6, (sqlite3_int64)version.count);
    sql.bind_int64(put, 7, (sqlite3_int64)version.activation);
    if (row->value.data != NULL)
        sqlite_bind(put, 8, row->value);
    else
        sql.bind_null(put, 8);
    sql.bind_int64(put, 9, states_checksum(of, version, row, shard));
    sql.bind_int64(put, 10, (sqlite3_int64)row->due_ms);
    sql.bind_int64(put, 11, shard);
    return sqlite_finish(put);
}

static int states_drop_row(struct states *s, const struct store_id *of, const struct store_row *row)
{
    states_bind_id(s->drop, of);
    sql.bind_int64(s->drop, 4, row->part);
    sqlite_bind(s->drop, 5, row->name);
    return sqlite_finish(s->drop);
}

/* Updates the version in a process's state row, and keeps the state. */
static int states_put_version(struct states *s, const struct recent_process *p)
{
    struct store_row row = {.part = STORE_STATE};
    struct store_version before;
    uint16_t shard;
    states_bind_id(s->find, &p->of);
    int rc = p->deleted ? SQLITE_DONE : sql.step(s->find);
    if (rc == SQLITE_ROW && !states_read_row(s->find, &p->of, &before, &row, &shard))
        rc = SQLITE_CORRUPT;
    if (rc == SQLITE_ROW || rc == SQLITE_DONE)
        rc = states_put_row(s->put, &p->of, p->version, &row, p->shard);
    sql.reset(s->find);
    return rc;
}

static int states_merge_process(struct states *s, const struct recent_process *p)
{
    int rc = SQLITE_OK;
    if (p->deleted) {
        states_bind_id(s->drop_all, &p->of);
        rc = sqlite_finish(s->drop_all);
    }
    if (rc != SQLITE_OK || store_version_same(p->version, (struct store_version){0, 0}))
        return rc;
    struct store *front = atomic_load_explicit(&s->front, memory_order_acquire);
    bool has_state_row = false;
    for (const struct recent_row *r = NULL; rc == SQLITE_OK && (r = recent_next_row(p, r)) != NULL;) {
        const bool state_row = store_is_state(&r->row);
        has_state_row = has_state_row || state_row;
        if (front != NULL)
            store_note_progress(front);
        if (state_row || r->row.value.data != NULL)
            rc = states_put_row(s->put, &p->of, state_row ? p->version : (struct store_version){0, 0}, &r->row,
                                p->shard);
        else
            rc = states_drop_row(s, &p->of, &r->row);
    }
    return rc == SQLITE_OK && !has_state_row ? states_put_version(s, p) : rc;
}

/* A stale reader would cause a partial checkpoint. SQLite neither syncs that part nor rewrites it if the sync of the
 * rest fails, so the checkpoint is all or nothing. The -wal file is then truncated, because a torn write over an older
 * version of the same page can look like a flipped bit (wal.h). */
int states_checkpoint(struct states *s)
{
    int frames = 0, moved = 0;
    const int rc = states_renew_readers(s)
                       ? sql.wal_checkpoint_v2(s->db, NULL, SQLITE_CHECKPOINT_PASSIVE, &frames, &moved)
                       : SQLITE_BUSY;
    if (rc == SQLITE_OK && moved == frames && states_renew_readers(s))
        sqlite_empty_wal(s->db);
    return rc;
}

/* Sorted order is random in memory, so prefetch the next process's bytes and the process after it. */
static void states_prefetch(const struct recent_process *next, const struct recent_process *after)
{
    path_fetch_lines(next->of.capability.data, 2);
    path_fetch_lines(next->state_row.row.value.data, 3);
    path_fetch_lines(after, 4);
}

int states_merge(struct states *s, const struct recent *r, mesh_reason *why)
{
    struct recent_process **sorted = recent_sort(r);
    if (sorted == NULL)
        return store_explain(why, "%s: out of memory for merging %u states", s->path, r->processes.count);
    int rc = sqlite_run(s->db, "BEGIN IMMEDIATE");
    for (size_t i = 0; i < r->processes.count && rc == SQLITE_OK; i++) {
        if (i + 2 < r->processes.count)
            states_prefetch(sorted[i + 1], sorted[i + 2]);
        rc = states_merge_process(s, sorted[i]);
    }
    free(sorted);
    if (rc == SQLITE_OK) {
        sql.bind_int64(s->set_merged, 1, (sqlite3_int64)r->last);
        rc = sqlite_finish(s->set_merged);
    }
    if (rc == SQLITE_OK)
        rc = sqlite_run(s->db, "COMMIT");
    if (rc == SQLITE_OK) {
        s->merged = r->last;
        states_checkpoint(s);
        return MESH_OK;
    }
    if (rc == SQLITE_CORRUPT)
        states_report_damage(s, why);
    else
        sqlite_explain(s->db, s->path, why);
    sqlite_run(s->db, "ROLLBACK"); /* fails harmlessly if SQLite has rolled back */
    return MESH_ESYSTEM;
}
