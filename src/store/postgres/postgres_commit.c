/* Write path of the PostgreSQL store, run by the store thread. postgres_fence.c makes its retries idempotent.
 *
 * A commit whose wait for the synchronous standby was cut short is visible on the primary, but a failover can lose it.
 * The log is sequential, so any later commit that has waited confirms it too. Therefore, on a server with such a
 * standby, even a batch of only version checks writes, and no outcome is reported unless its wait has completed.
 *
 * A batch is limited by server CPU, and a connection uses one core there. So a large commit is split over several
 * writers, which is safe because each save is accepted or rejected on its own. For the same reason a writer can
 * commit its share in several batches, which it does after a batch was cut short, as by a statement_timeout. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/minmax.h"
#include "store/postgres/postgres.h"
#include "store/postgres/postgres_fence.h"
#include "store/postgres/postgres_pool.h"
#include "store/postgres/postgres_probe.h"
#include "store/postgres/postgres_tables.h"

/* After this many cut attempts on a server that responds, a lone save is taken never to fit. */
enum { POSTGRES_CUTS_MAX = 4 };

/* The result columns of a commit. The second tells whether version checks must write. A check that does not write would
 * succeed on a demoted server, which the last column prevents. */
#define POSTGRES_COMMIT_COLUMNS                                                                                        \
    "SELECT *, " POSTGRES_IS_REPLICATED ", " POSTGRES_SHOW_WARNINGS ", " POSTGRES_REQUIRE_WRITABLE
#define POSTGRES_FROM_COMMIT                                                                                           \
    " FROM mesh_commit($1,$2,$3,$4,$5,$6,$7,$8,$9,$10,$11,$12,$13,$14,$15,$16,$17,$18,$19,$20,$21,$22,$23)"

static const char postgres_commit_sql[] = POSTGRES_COMMIT_COLUMNS POSTGRES_FROM_COMMIT;

/* The statement for a batch in which a save names a generation. */
static const char postgres_commit_tables_sql[] =
    POSTGRES_COMMIT_COLUMNS " FROM mesh_commit_tables(ARRAY(SELECT *" POSTGRES_FROM_COMMIT "),"
                            "$24,$25,$26,$27,$28,$29,$30,$31,$32,$33,$34,$35,$36,$37,$38)";

/* ---- The batch ---- */

static const struct store_row *postgres_state_of(const struct store_save *save)
{
    for (uint32_t i = 0; i < save->row_count; i++)
        if (store_is_state(&save->rows[i]))
            return &save->rows[i];
    return NULL;
}

static void postgres_put_versions(struct params *params, const struct postgres_batch *batch)
{
    for (int which = 0; which < 4; which++) {
        params_array(params, PARAMS_INT8);
        for (uint32_t i = 0; i < batch->count; i++) {
            const struct store_save *save = batch->saves[i];
            const struct store_version v = which < 2 ? save->expected : save->version;
            params_add_number(params, which % 2 == 0 ? v.count : v.activation);
        }
    }
}

/* Appends the capability, module and id of each save. They are sent only for new processes. */
static void postgres_put_names(struct params *params, const struct postgres_batch *batch)
{
    for (int which = 0; which < 3; which++) {
        params_array(params, PARAMS_BYTES);
        for (uint32_t i = 0; i < batch->count; i++) {
            const struct store_save *save = batch->saves[i];
            const mesh_bytes name = which == 0 ? save->of.capability : which == 1 ? save->of.module : save->of.id;
            if (save->expected.count == 0)
                params_add_not_null(params, name);
            else
                params_add_bytes(params, (mesh_bytes){NULL, 0});
        }
    }
}

/* Appends each save's kind (0: keep the state; 1: replace it; 2: version check), the state and its note. */
static void postgres_put_states(struct params *params, const struct postgres_batch *batch)
{
    params_array(params, PARAMS_INT8);
    for (uint32_t i = 0; i < batch->count; i++)
        params_add_number(params,
                          postgres_is_version_check(batch->saves[i]) ? 2 : postgres_state_of(batch->saves[i]) != NULL);
    /* An extra kind without a save matches no row, but makes mesh_commit write the batch's number. */
    if (batch->writes)
        params_add_number(params, 0);
    params_array(params, PARAMS_BYTES);
    for (uint32_t i = 0; i < batch->count; i++) {
        const struct store_row *row = postgres_state_of(batch->saves[i]);
        params_add_bytes(params, row != NULL ? row->value : (mesh_bytes){NULL, 0});
    }
    params_array(params, PARAMS_INT8);
    for (uint32_t i = 0; i < batch->count; i++) {
        const struct store_row *row = postgres_state_of(batch->saves[i]);
        const uint64_t stateless = postgres_names_generation(batch->saves[i]) ? POSTGRES_STATELESS_NOTE : 0;
        params_add_number(params, row != NULL && row->value.data != NULL ? row->due_ms : stateless);
    }
}

/* The parameters of mesh_commit that describe the other rows, in order. */
enum postgres_column {
    POSTGRES_SAVE, /* 1-based position of the row's save */
    POSTGRES_PART,
    POSTGRES_NAME,
    POSTGRES_VALUE,
    POSTGRES_ROW, /* the row's key */
    POSTGRES_DUE,
    POSTGRES_HOME,
    POSTGRES_SHARD,
    POSTGRES_PROCESS, /* the process's key */
    POSTGRES_COLUMNS
};

/* Appends one column of one row, which belongs to save number n. */
static void postgres_put_field(struct params *params, enum postgres_column column, uint64_t n,
                               const struct store_save *save, const struct store_row *row,
                               const uint8_t process[POSTGRES_KEY_BYTES])
{
    const bool is_due = store_stored_due_ms(row) != 0 && row->value.data != NULL;
    uint8_t key[POSTGRES_KEY_BYTES];
    switch (column) {
    case POSTGRES_SAVE:
        params_add_number(params, n);
        break;
    case POSTGRES_PART:
        params_add_number(params, row->part);
        break;
    case POSTGRES_NAME:
        params_add_not_null(params, row->name);
        break;
    case POSTGRES_VALUE:
        params_add_bytes(params, row->value);
        break;
    case POSTGRES_ROW:
        postgres_row_key(process, row, key);
        params_add_bytes(params, (mesh_bytes){key, sizeof key});
        break;
    case POSTGRES_DUE:
        params_add_number(params, is_due ? store_stored_due_ms(row) : 0);
        break;
    case POSTGRES_HOME:
        params_add_number(params, is_due ? postgres_home(save->of.capability) : 0);
        break;
    case POSTGRES_SHARD:
        params_add_number(params, is_due ? save->shard : 0);
        break;
    default:
        params_add_bytes(params, (mesh_bytes){process, POSTGRES_KEY_BYTES});
        break;
    }
}

static void postgres_put_column(struct params *params, const struct postgres_batch *batch, enum postgres_column column)
{
    const bool is_bytes =
        column == POSTGRES_NAME || column == POSTGRES_VALUE || column == POSTGRES_ROW || column == POSTGRES_PROCESS;
    params_array(params, is_bytes ? PARAMS_BYTES : PARAMS_INT8);
    for (uint32_t n = 0; n < batch->count; n++) {
        const struct store_save *save = batch->saves[n];
        const struct store_row *state = postgres_state_of(save);
        for (const struct store_row *row = save->rows; row < save->rows + save->row_count; row++)
            if (row != state && !postgres_is_table_part(row->part))
                postgres_put_field(params, column, n + 1, save, row, batch->keys[n]);
    }
}

/* Appends all parameters after writer, fence and batch number. */
static void postgres_put_batch(struct params *params, const struct postgres_batch *batch)
{
    params_array(params, PARAMS_BYTES);
    for (uint32_t i = 0; i < batch->count; i++) {
        postgres_key(&batch->saves[i]->of, batch->keys[i]);
        params_add_bytes(params, (mesh_bytes){batch->keys[i], POSTGRES_KEY_BYTES});
    }
    postgres_put_versions(params, batch);
    postgres_put_names(params, batch);
    postgres_put_states(params, batch);
    for (enum postgres_column column = POSTGRES_SAVE; column < POSTGRES_COLUMNS; column++)
        postgres_put_column(params, batch, column);
}

/* ---- Sending ---- */

static void postgres_close_connection(struct postgres *p)
{
    postgres_disconnect(p->conn);
    p->conn = NULL;
    for (int i = 0; i < POSTGRES_WRITERS; i++)
        p->writers[i].fence = 0;
}

/* Makes p->conn a connection to the primary. If that fails, the pool is shrunk, since it may be holding the server's
 * last connections. */
static int postgres_reconnect(struct postgres *p, store_reason *why)
{
    if (p->conn != NULL && postgres_is_current(p, p->conn))
        return MESH_OK;
    const bool has_moved = p->conn != NULL;
    postgres_close_connection(p);
    if ((has_moved ? postgres_connect : postgres_connect_anew)(p, &p->conn, why) != MESH_OK) {
        postgres_pool_shrink(p);
        return MESH_ESYSTEM;
    }
    if (p->store != NULL)
        store_count_reconnect(p->store);
    return postgres_review_risk(p, why);
}

/* Ends a batch that has a permanent error, and that no attempt has committed. The fence must be raised before that is
 * reported, so an error that hits every write, as before a wraparound of transaction ids, only fails the commit. */
static int postgres_refuse(struct postgres *p, struct postgres_writer *w, const struct postgres_batch *batch,
                           const char *why)
{
    for (uint32_t i = 0; i < batch->count; i++)
        batch->saves[i]->outcome = MESH_ESYSTEM;
    store_explain_as(&p->refusal, STORE_CAUSE_CONTENT, "%s", why);
    w->done = true;
    w->fence = 0;
    return MESH_EMOVED;
}

/* Sends a writer's batch. Returns MESH_EMOVED if the batch has got its outcomes without being sent. */
static int postgres_send(struct postgres *p, struct postgres_conn *conn, struct postgres_writer *w,
                         struct postgres_batch *batch, store_reason *why)
{
    LOCAL_PARAMS(params);
    assert(w->fence != 0 && !w->in_doubt); /* a new batch number must not follow an unknown outcome */
    bool has_tables = false;
    batch->writes = p->replicated;
    for (uint32_t i = 0; i < batch->count; i++) {
        batch->writes |= !postgres_is_version_check(batch->saves[i]);
        has_tables |= postgres_names_generation(batch->saves[i]);
    }
    params_number(&params, w->key);
    params_number(&params, w->fence);
    params_number(&params, w->batch + 1);
    postgres_put_batch(&params, batch);
    if (has_tables)
        postgres_put_table_changes(&params, batch);
    if (params.total_bytes > PARAMS_MAX_BYTES)
        return postgres_refuse(p, w, batch, "the save is too large for PostgreSQL");
    if (p->was_cancelled)
        postgres_lift_timeout(conn);
    const int error =
        postgres_begin_run(p, conn, has_tables ? postgres_commit_tables_sql : postgres_commit_sql, &params, NULL, why);
    if (error)
        postgres_doubt(w);
    return error;
}

/* Whether the server lacked memory or another resource, which may pass, or be due to the size of the batch. Such a
 * batch is treated like one that was cut short: it is halved, and a lone save fails if that keeps happening. */
static bool postgres_may_exceed_server(const char *state)
{
    static const char *const states[] = {"53000", "53200", NULL};
    return postgres_state_is_among(state, states);
}

/* Waits for the batch's result. Returns MESH_EMOVED if the batch was certainly not committed. Unless w->done is set, it
 * should then be sent again at once. */
static int postgres_receive(struct postgres *p, struct postgres_conn *conn, struct postgres_writer *w,
                            const struct postgres_batch *batch, store_reason *why)
{
    char state[6];
    PGresult *result = postgres_end_commit(p, conn, state, why);
    if (result == NULL && state[0] != '\0' && why->cause == STORE_CAUSE_CONTENT)
        return postgres_refuse(p, w, batch, why->text);
    if (result == NULL && postgres_may_exceed_server(state)) {
        p->cut = *why;
        postgres_doubt(w);
        return MESH_ESYSTEM;
    }
    if (result == NULL && state[0] != '\0')
        return strncmp(state, "40", 2) == 0 ? MESH_EMOVED : MESH_ESYSTEM; /* deadlock or serialization failure */
    if (result == NULL) {
        postgres_doubt(w);
        return MESH_ESYSTEM;
    }
    if (pq.ntuples(result) > 0) {
        p->replicated = postgres_number(result, 0, 1) != 0;
        w->done = batch->writes || !p->replicated;
    } else {
        w->fence = 0; /* the writer's row was deleted, or has reverted to an earlier state */
        store_explain(why, "%s: the server does not keep this node's row in mesh_writers", p->name);
    }
    if (w->done) {
        postgres_set_outcomes(result, batch);
        w->batch += batch->writes;
        w->uses += batch->writes;
    }
    pq.clear(result);
    return w->done ? MESH_OK : MESH_EMOVED;
}

static bool postgres_is_due(const struct postgres_writer *w, const struct postgres_batch *batch)
{
    return batch->count > 0 && !w->done;
}

/* Commits the parts of both writers: in parallel if the pool has a connection to spare, or else in turn. */
static int postgres_commit_both(struct postgres *p, struct postgres_batch *batches, store_reason *why)
{
    _Static_assert(POSTGRES_WRITERS == 2, "one writer has the store's connection, and one borrows");
    struct postgres_writer *first = &p->writers[0], *second = &p->writers[1];
    struct postgres_conn *borrowed = postgres_pool_borrow(p), *conn = borrowed != NULL ? borrowed : p->conn;
    int error = postgres_send(p, p->conn, first, &batches[0], why);
    if (error == MESH_OK && borrowed == NULL)
        error = postgres_receive(p, p->conn, first, &batches[0], why);
    if (error == MESH_OK) {
        int other = postgres_send(p, conn, second, &batches[1], why);
        if (borrowed != NULL)
            error = postgres_receive(p, p->conn, first, &batches[0], why);
        if (other == MESH_OK)
            other = postgres_receive(p, conn, second, &batches[1], why);
        error = error == MESH_ESYSTEM || other == MESH_OK ? error : other;
    }
    if (borrowed != NULL)
        postgres_pool_return(p, borrowed);
    return error;
}

/* Makes one attempt to commit the batches. A writer without saves raises its fence too, because that reveals whether
 * the server has lost its commits. */
static int postgres_try(struct postgres *p, struct postgres_batch *batches, store_reason *why)
{
    int error = postgres_reconnect(p, why);
    for (int i = 0; i < POSTGRES_WRITERS && error == MESH_OK; i++) {
        struct postgres_writer *w = &p->writers[i];
        if (w->fence != 0 && postgres_is_due(w, &batches[i]))
            error = postgres_move_writer(p, w, why);
        if (error == MESH_OK && w->fence == 0 && (batches[i].count > 0 || w->batch > 0))
            error = postgres_resume(p, w, &batches[i], why);
        if (error == MESH_OK && !w->done && w->cuts >= POSTGRES_CUTS_MAX)
            error = postgres_refuse(p, w, &batches[i], p->cut.text);
    }
    if (error)
        return error;
    const int i = postgres_is_due(&p->writers[0], &batches[0]) ? 0 : 1;
    if (i == 0 && postgres_is_due(&p->writers[1], &batches[1]))
        return postgres_commit_both(p, batches, why);
    if (!postgres_is_due(&p->writers[i], &batches[i]))
        return MESH_OK;
    error = postgres_send(p, p->conn, &p->writers[i], &batches[i], why);
    return error ? error : postgres_receive(p, p->conn, &p->writers[i], &batches[i], why);
}

/* Lists the saves to send, and returns their number. The server would fail the whole batch for a save that needs tables
 * which this role cannot write, so such a save is rejected here. */
static uint32_t postgres_admit_saves(const struct postgres *p, struct store_save *batch, struct store_save **saves)
{
    uint32_t count = 0;
    for (struct store_save *save = batch; save != NULL; save = save->next)
        if (p->tables.can_write || !postgres_names_generation(save))
            saves[count++] = save;
        else
            save->outcome = MESH_ENOTSAVED;
    return count;
}

/* Commits the next batch of each writer's share. After an error, the next call has the same batches. */
static int postgres_commit_next(struct postgres *p, const struct postgres_batch *shares, store_reason *why)
{
    enum { POSTGRES_ATTEMPTS = 20 };
    struct postgres_batch batches[POSTGRES_WRITERS];
    for (int i = 0; i < POSTGRES_WRITERS; i++) {
        const struct postgres_writer *w = &p->writers[i];
        const uint32_t count = (uint32_t)min_u64(shares[i].count - w->settled, w->limit);
        batches[i] = (struct postgres_batch){shares[i].saves + w->settled, count, shares[i].keys + w->settled, false};
    }
    int error = MESH_EMOVED;
    for (int i = 0; i < POSTGRES_ATTEMPTS && error == MESH_EMOVED; i++)
        error = postgres_try(p, batches, why);
    for (int i = 0; i < POSTGRES_WRITERS && error == MESH_OK; i++) {
        p->writers[i].settled += batches[i].count;
        p->writers[i].done = false;
        p->writers[i].cuts = 0;
    }
    if (error == MESH_OK && p->store != NULL)
        store_note_progress(p->store);
    return error;
}

int postgres_commit(void *context, struct store_save *batch, bool retry, store_reason *why)
{
    enum { POSTGRES_SPLIT_SAVES = 32 }; /* fewer saves are not worth another statement */
    struct postgres *p = context;
    uint32_t count = 0;
    for (const struct store_save *save = batch; save != NULL; save = save->next)
        count++;
    struct store_save **saves = must_calloc(count, sizeof *saves);
    uint8_t(*keys)[POSTGRES_KEY_BYTES] = must_calloc(count, sizeof *keys);
    count = postgres_admit_saves(p, batch, saves);

    /* The split is deterministic, so a retry gives each writer the same saves. */
    const uint32_t split = count >= 2 * POSTGRES_SPLIT_SAVES ? count / 2 : count;
    const struct postgres_batch shares[POSTGRES_WRITERS] = {{saves, split, keys, false},
                                                            {saves + split, count - split, keys + split, false}};
    for (struct postgres_writer *w = p->writers; !retry && w < p->writers + POSTGRES_WRITERS; w++) {
        w->done = w->in_doubt = false; /* the outcome of an abandoned batch says nothing about this one */
        w->settled = w->cuts = 0;
        w->limit = UINT32_MAX;
    }
    if (!retry)
        store_explain(&p->cut, "PostgreSQL or its pooler keeps interrupting this save: check their logs");
    p->was_cancelled = p->was_cancelled && retry;
    p->refusal.cause = retry ? p->refusal.cause : STORE_CAUSE_OTHER;
    int error;
    do
        error = postgres_commit_next(p, shares, why);
    while (error == MESH_OK && p->writers[0].settled + p->writers[1].settled < count);
    if (p->conn != NULL && p->conn->lost)
        postgres_close_connection(p);
    if (error == MESH_OK && p->refusal.cause == STORE_CAUSE_CONTENT)
        *why = p->refusal;
    free(keys);
    free(saves);
    return error;
}
