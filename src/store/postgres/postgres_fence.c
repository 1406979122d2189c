/* Fencing of the PostgreSQL store's commits, run by the store thread.
 *
 * Retries must be idempotent, although a commit can succeed while its response is lost, and an old attempt can arrive
 * late. So each writer has a fence, a number in its row, and each batch carries the fence and a sequence number that is
 * committed with it. After an unknown outcome the writer raises its fence. That rejects all older batches, and the
 * server reports the last committed batch and which of its saves were rejected. Any connection can use a fence.
 *
 * While an old snapshot is open, such as that of pg_dump, the server keeps every version of the row, and a lookup
 * passes all that have its key. So a writer owns a range of keys, and moves its row on after some batches. A move needs
 * the fence like a batch, and a raise finds the row anywhere in the range, so no move needs to have a known outcome. */
#include "store/postgres/postgres_fence.h"

#include <assert.h>
#include <string.h>

#include "base/util/log/log.h"
#include "store/postgres/postgres_pool.h"
#include "store/postgres/postgres_probe.h"

enum { POSTGRES_CLOSE_MS = 1000 };

/* Whether an error proves that the statement was rolled back. SQLSTATE classes 08 (connection) and 57 (shutdown),
 * 40003, and the states that poolers report leave the outcome unknown. */
static bool postgres_is_rolled_back(const struct postgres_conn *conn, const char state[6])
{
    static const char *const unknown[] = {"08", "57", "40003", NULL};
    return !conn->lost && !postgres_lacks_state(state) && !postgres_state_is_among(state, unknown);
}

/* Whether the error of a commit that was rolled back is independent of the connection and its role: a missing table or
 * function, a lock or another state of an object, or a damaged file. */
static bool postgres_is_common(const char state[6])
{
    static const char *const common[] = {"42P01", "42883", "55", "58", NULL};
    return postgres_state_is_among(state, common);
}

PGresult *postgres_end_commit(struct postgres *p, struct postgres_conn *conn, char state[6], store_reason *why)
{
    PGresult *result = postgres_end_run(p, conn, state, why);
    if (conn->unconfirmed) {
        store_explain(why, "%s: a commit's wait for the synchronous standby was cancelled: check the standby", p->name);
        pq.clear(result);
        state[0] = '\0';
        return NULL;
    }
    if (result != NULL)
        return result;
    p->was_cancelled = p->was_cancelled || strcmp(state, POSTGRES_ABANDONED) == 0;
    if (!postgres_is_rolled_back(conn, state))
        state[0] = '\0';
    if (p->store != NULL && postgres_is_common(state))
        store_note_common_failure(p->store);
    /* A server that is read-only was demoted in a switchover. */
    conn->lost = state[0] == '\0' || postgres_is_read_only(state);
    return NULL;
}

void postgres_set_outcomes(const PGresult *result, const struct postgres_batch *batch)
{
    for (uint32_t i = 0; i < batch->count; i++)
        batch->saves[i]->outcome = MESH_OK;
    for (int i = 0; i < pq.ntuples(result); i++) {
        const uint64_t n = postgres_number(result, i, 0);
        if (n > 0 && n <= batch->count)
            batch->saves[n - 1]->outcome = MESH_ENOTSAVED;
    }
}

void postgres_doubt(struct postgres_writer *w)
{
    w->fence = 0;
    w->in_doubt = true;
}

/* The statement that raises a fence. It waits for the synchronous standby whatever the role's settings are, and so
 * confirms the batch that it reports. The backend of an abandoned attempt may still hold the row, hence the
 * lock_timeout. Returns no row for another store. An update that has waited for a move follows the row. A first raise
 * that is delayed until after a move can leave a second row, which has no batches, and a key that no move takes.
 *
 * It also lifts the session's statement_timeout. A pooler's session is shared, and stays as it is
 * (postgres_lift_timeout). The pooler is recognized by its own process id in $5. */
static const char postgres_fence_sql[] =
    "WITH s AS (SELECT FROM mesh_store WHERE id=$2"
    "  AND (SELECT set_config('lock_timeout', $3::text, true) || " POSTGRES_SHOW_WARNINGS
    "   || set_config('synchronous_commit', CASE current_setting('synchronous_commit') WHEN 'remote_apply'"
    "   THEN 'remote_apply' ELSE 'on' END, true))<>'' LIMIT 1),"
    " u AS (UPDATE mesh_writers SET session=session+1, seen=now() WHERE EXISTS(TABLE s) AND writer BETWEEN $1 AND $4"
    "  RETURNING session, batch, writer),"
    " i AS (INSERT INTO mesh_writers AS w(writer, session, batch) SELECT $1, 1, 0 FROM s WHERE NOT EXISTS(TABLE u)"
    "  ON CONFLICT(writer) DO UPDATE SET session=w.session+1, seen=now() RETURNING session, batch, writer)"
    " SELECT *, " POSTGRES_IS_REPLICATED ","
    "  CASE WHEN pg_backend_pid()=$5 THEN set_config('statement_timeout', '0', false) END"
    " FROM (TABLE u UNION ALL TABLE i) r ORDER BY batch DESC";

/* Raises the fence, and returns it and the number of the last committed batch. Sets w->key. */
static int postgres_raise_fence(struct postgres *p, struct postgres_writer *w, uint64_t *fence, uint64_t *last,
                                store_reason *why)
{
    LOCAL_PARAMS(params);
    char state[6];
    params_number(&params, w->number);
    params_number(&params, p->id);
    params_number(&params, p->times.lock_ms);
    params_number(&params, w->number + (POSTGRES_WRITER_KEYS - 1));
    params_number(&params, (uint64_t)pq.backendPID(p->conn->pq));
    if (postgres_begin_run(p, p->conn, postgres_fence_sql, &params, NULL, why) != MESH_OK)
        return MESH_ESYSTEM;
    PGresult *result = postgres_end_commit(p, p->conn, state, why);
    if (result == NULL)
        return MESH_ESYSTEM;
    const bool raised = pq.ntuples(result) > 0;
    if (raised) {
        *fence = postgres_number(result, 0, 0);
        *last = postgres_number(result, 0, 1);
        w->key = postgres_number(result, 0, 2);
        p->replicated = postgres_number(result, 0, 3) != 0;
    }
    pq.clear(result);
    if (raised)
        return MESH_OK;
    p->conn->lost = true;
    postgres_explain(p, "", "the server " POSTGRES_OTHER_STORE, why);
    return MESH_ESYSTEM;
}

/* Reads the outcomes of a batch that was committed although its response was lost. */
static int postgres_fetch_outcomes(struct postgres *p, const struct postgres_writer *w,
                                   const struct postgres_batch *batch, store_reason *why)
{
    LOCAL_PARAMS(params);
    params_number(&params, w->key);
    params_number(&params, w->batch + 1);
    PGresult *result =
        postgres_run(p, p->conn, "SELECT save FROM mesh_refused WHERE writer=$1 AND batch=$2", &params, NULL, why);
    if (result != NULL)
        postgres_set_outcomes(result, batch);
    return postgres_end_query(result);
}

/* Reports that the server has lost acknowledged commits. The store carries on: a process whose saves were lost has a
 * version that the server lacks, so its next save or read is rejected, and it starts again from what the server has. */
static void postgres_report_loss(const struct postgres *p, uint64_t commits)
{
    struct store *store = p->store;
    if (store == NULL)
        return;
    store_count_setback(store);
    store_log(store, MESH_LOG_ERROR, "store has lost acknowledged commits", log_bytes("store", mesh_str(p->name)),
              log_number("commits", (int64_t)commits));
}

int postgres_resume(struct postgres *p, struct postgres_writer *w, struct postgres_batch *batch, store_reason *why)
{
    uint64_t fence, last;
    if (postgres_raise_fence(p, w, &fence, &last, why) != MESH_OK)
        return MESH_ESYSTEM;
    const bool committed = w->in_doubt && last == w->batch + 1;
    if (committed && postgres_fetch_outcomes(p, w, batch, why) != MESH_OK)
        return MESH_ESYSTEM;
    if (last < w->batch)
        postgres_report_loss(p, w->batch - last);
    if (w->in_doubt && !committed) {
        w->cuts += batch->count == 1;
        w->limit = batch->count = (batch->count + 1) / 2;
    }
    w->fence = fence;
    w->batch = last;
    w->in_doubt = false;
    w->done = w->done || committed;
    return MESH_OK;
}

/* The statement that moves a writer's row to its next key. It does not wait for the disk or a standby, since the next
 * batch does. The last batch's outcomes are known, so the record of its rejected saves is deleted. */
static const char postgres_move_sql[] =
    "WITH m AS (UPDATE mesh_writers SET writer=$4 WHERE writer=$1 AND session=$2 AND batch=$3 RETURNING writer),"
    " r AS (DELETE FROM mesh_refused WHERE writer=$1 AND EXISTS(TABLE m))"
    " SELECT set_config('synchronous_commit', 'off', true) FROM m";

int postgres_move_writer(struct postgres *p, struct postgres_writer *w, store_reason *why)
{
    assert(w->fence != 0 && !w->in_doubt);
    if (w->uses < POSTGRES_KEY_USES)
        return MESH_OK;
    w->uses = 0; /* a move that keeps failing must not stop the commits */
    const uint64_t key = w->number + 1 + (w->key - w->number) % (POSTGRES_WRITER_KEYS - 1);
    LOCAL_PARAMS(params);
    char state[6];
    params_number(&params, w->key);
    params_number(&params, w->fence);
    params_number(&params, w->batch);
    params_number(&params, key);
    const bool is_sent = postgres_begin_run(p, p->conn, postgres_move_sql, &params, NULL, why) == MESH_OK;
    PGresult *result = is_sent ? postgres_end_commit(p, p->conn, state, why) : NULL;
    if (result != NULL && pq.ntuples(result) > 0)
        w->key = key;
    else
        w->fence = 0;
    return postgres_end_query(result);
}

void postgres_delete_writers(struct postgres *p)
{
    static const char statement[] =
        "WITH r AS (DELETE FROM mesh_refused WHERE writer=ANY($1)), w AS (DELETE FROM mesh_writers WHERE "
        "writer=ANY($1))"
        " SELECT set_config('synchronous_commit', 'off', true), set_config('lock_timeout', '1s', true)";
    if (p->conn == NULL || (p->writers[0].fence == 0 && p->writers[1].fence == 0))
        return;
    LOCAL_PARAMS(params);
    store_reason why;
    params_array(&params, PARAMS_INT8);
    for (int i = 0; i < POSTGRES_WRITERS; i++)
        if (p->writers[i].fence != 0)
            params_add_number(&params, p->writers[i].key);
    p->conn->limit_ms = POSTGRES_CLOSE_MS;
    pq.clear(postgres_run(p, p->conn, statement, &params, NULL, &why));
}

/* The statement that marks this store's writers as seen, and deletes expired ones. They expire only after a year,
 * because a node that misses its row reports lost commits, and cannot mark the row while it is suspended or cut off. */
static const char postgres_expire_sql[] =
    "WITH u AS (UPDATE mesh_writers SET seen=now() WHERE writer&$1 IN ($2, $3) AND seen<now()-interval '1 hour'),"
    " w AS (DELETE FROM mesh_writers WHERE writer&$1 NOT IN ($2, $3) AND seen<now()-interval '1 year' RETURNING "
    "writer),"
    " r AS (DELETE FROM mesh_refused WHERE writer IN (TABLE w)) SELECT set_config('synchronous_commit', 'off', true)";

void postgres_expire_writers(struct postgres *p)
{
    struct postgres_conn *conn = postgres_pool_borrow(p);
    LOCAL_PARAMS(params);
    if (conn == NULL)
        return;
    params_number(&params, ~(uint64_t)(POSTGRES_WRITER_KEYS - 1));
    for (int i = 0; i < POSTGRES_WRITERS; i++)
        params_number(&params, p->writers[i].number);
    pq.clear(postgres_run(p, conn, postgres_expire_sql, &params, NULL, &(store_reason){0}));
    postgres_pool_return(p, conn);
}
