/* Write path of the PostgreSQL store, run by the store thread.
 *
 * Retries must be idempotent, although a commit can succeed while its response is lost, and an old attempt can arrive
 * late. So each writer has a session, and each batch carries the session and a sequence number that is committed with
 * it. After a lost connection the writer opens a new session. That fences off all older batches, and the server reports
 * the last committed batch and which of its saves were rejected.
 *
 * A batch is limited by server CPU, and a connection uses one core there. So a large commit is split over several
 * writers, which is safe because each save is accepted or rejected on its own. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "store/postgres.h"

static const char postgres_commit_sql[] =
    "SELECT * FROM mesh_commit($1,$2,$3,$4,$5,$6,$7,$8,$9,$10,$11,$12,$13,$14,$15,$16,$17,$18,$19,$20,$21,$22,$23)";

/* The saves that one writer commits, and the keys of their processes. */
struct postgres_batch {
    struct store_save **saves;
    uint32_t count;
    uint8_t (*keys)[POSTGRES_KEY_BYTES];
};

/* ---- The session ---- */

/* Rejects the saves whose 1-based positions are in the result's first column, and accepts all others. */
static void postgres_set_outcomes(const PGresult *result, const struct postgres_batch *batch)
{
    for (uint32_t i = 0; i < batch->count; i++)
        batch->saves[i]->outcome = MESH_OK;
    for (int i = 0; i < pq.ntuples(result); i++) {
        const uint64_t n = params_read_number(pq.getvalue(result, i, 0));
        if (n > 0 && n <= batch->count)
            batch->saves[n - 1]->outcome = MESH_ENOTSAVED;
    }
}

static void postgres_disconnect(struct postgres_writer *w)
{
    if (w->conn != NULL)
        pq.finish(w->conn);
    w->conn = NULL;
    w->session = 0;
}

/* Opens a new session, which fences off the batches of older ones. */
static int postgres_open_session(const struct postgres *p, struct postgres_writer *w, mesh_reason *why)
{
    int error = w->conn != NULL ? MESH_OK : postgres_connect(p, &w->conn, why);
    if (error)
        return error;
    struct params params;
    params_init(&params);
    params_number(&params, w->number);
    PGresult *result = postgres_run(p, w->conn,
                                    "INSERT INTO mesh_writers AS w(writer, session, batch) VALUES($1, 1, 0)"
                                    " ON CONFLICT(writer) DO UPDATE SET session=w.session+1, seen=now()"
                                    " RETURNING session, batch",
                                    &params, NULL, why);
    if (result == NULL)
        return MESH_ESYSTEM;
    w->session = params_read_number(pq.getvalue(result, 0, 0));
    w->batch = params_read_number(pq.getvalue(result, 0, 1));
    pq.clear(result);
    return MESH_OK;
}

/* Reads the outcomes of a batch that was committed although its response was lost. */
static int postgres_fetch_outcomes(const struct postgres *p, struct postgres_writer *w,
                                   const struct postgres_batch *batch, mesh_reason *why)
{
    struct params params;
    params_init(&params);
    params_number(&params, w->number);
    params_number(&params, w->batch);
    PGresult *result =
        postgres_run(p, w->conn, "SELECT save FROM mesh_refused WHERE writer=$1 AND batch=$2", &params, NULL, why);
    if (result == NULL)
        return MESH_ESYSTEM;
    postgres_set_outcomes(result, batch);
    pq.clear(result);
    return MESH_OK;
}

/* Opens a session, and sets w->done if the retried batch turns out to be committed. */
static int postgres_resume(const struct postgres *p, struct postgres_writer *w, const struct postgres_batch *batch,
                           bool retry, mesh_reason *why)
{
    const uint64_t before = w->batch;
    int error = postgres_open_session(p, w, why);
    const bool committed = error == MESH_OK && retry && w->in_doubt && w->batch == before + 1;
    if (committed)
        error = postgres_fetch_outcomes(p, w, batch, why);
    if (error == MESH_OK) {
        w->in_doubt = false;
        w->done = committed;
        return MESH_OK;
    }
    postgres_disconnect(w);
    w->batch = before;
    return error;
}

/* ---- The batch ---- */

static const struct store_row *postgres_state_of(const struct store_save *save)
{
    for (uint32_t i = 0; i < save->row_count; i++)
        if (store_is_state(&save->rows[i]))
            return &save->rows[i];
    return NULL;
}

static bool postgres_is_version_check(const struct store_save *save)
{
    return save->row_count == 0 && store_version_same(save->expected, save->version);
}

static void postgres_put_keys(struct params *params, const struct postgres_batch *batch)
{
    params_array(params, PARAMS_BYTES);
    for (uint32_t i = 0; i < batch->count; i++)
        params_add_bytes(params, (mesh_bytes){batch->keys[i], POSTGRES_KEY_BYTES});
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

/* Appends bytes that are never SQL NULL, even if empty with data NULL. */
static void postgres_put_bytes(struct params *params, mesh_bytes bytes)
{
    params_add_bytes(params, (mesh_bytes){bytes.len > 0 ? bytes.data : "", bytes.len});
}

/* Names are sent only for new processes. */
static void postgres_put_names(struct params *params, const struct postgres_batch *batch)
{
    for (int which = 0; which < 3; which++) {
        params_array(params, PARAMS_BYTES);
        for (uint32_t i = 0; i < batch->count; i++) {
            const struct store_save *save = batch->saves[i];
            const mesh_bytes name = which == 0 ? save->of.capability : which == 1 ? save->of.module : save->of.id;
            if (save->expected.count == 0)
                postgres_put_bytes(params, name);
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
    params_array(params, PARAMS_BYTES);
    for (uint32_t i = 0; i < batch->count; i++) {
        const struct store_row *row = postgres_state_of(batch->saves[i]);
        params_add_bytes(params, row != NULL ? row->value : (mesh_bytes){NULL, 0});
    }
    params_array(params, PARAMS_INT8);
    for (uint32_t i = 0; i < batch->count; i++) {
        const struct store_row *row = postgres_state_of(batch->saves[i]);
        params_add_number(params, row != NULL && row->value.data != NULL ? row->due_ms : 0);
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
        postgres_put_bytes(params, row->name);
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
            if (row != state)
                postgres_put_field(params, column, n + 1, save, row, batch->keys[n]);
    }
}

/* Appends all parameters after writer, session and batch number. */
static void postgres_put_batch(struct params *params, const struct postgres_batch *batch)
{
    for (uint32_t i = 0; i < batch->count; i++)
        postgres_key(&batch->saves[i]->of, batch->keys[i]);
    postgres_put_keys(params, batch);
    postgres_put_versions(params, batch);
    postgres_put_names(params, batch);
    postgres_put_states(params, batch);
    for (enum postgres_column column = POSTGRES_SAVE; column < POSTGRES_COLUMNS; column++)
        postgres_put_column(params, batch, column);
}

static bool postgres_writes(const struct postgres_batch *batch)
{
    uint32_t i = 0;
    while (i < batch->count && postgres_is_version_check(batch->saves[i]))
        i++;
    return i < batch->count;
}

/* ---- Sending ---- */

/* Whether an error proves that the batch was rolled back. SQLSTATE classes 08 (connection) and 57 (shutdown), which
 * poolers also report, and 40003 leave the outcome unknown. */
static bool postgres_is_rolled_back(const struct postgres_writer *w, const char state[6])
{
    return pq.status(w->conn) == PQ_CONNECTION_OK && state[0] != '\0' && strncmp(state, "08", 2) != 0 &&
           strncmp(state, "57", 2) != 0 && strcmp(state, "40003") != 0;
}

/* Sends a batch, unless an earlier attempt committed it. */
static int postgres_send(const struct postgres *p, struct postgres_writer *w, const struct postgres_batch *batch,
                         bool retry, mesh_reason *why)
{
    struct params params;
    int error = w->session == 0 ? postgres_resume(p, w, batch, retry, why) : MESH_OK;
    if (error || w->done)
        return error;
    assert(w->conn != NULL && !w->in_doubt); /* a new batch number must not follow an unknown outcome */
    params_init(&params);
    params_number(&params, w->number);
    params_number(&params, w->session);
    params_number(&params, w->batch + 1);
    postgres_put_batch(&params, batch);
    error = postgres_begin_run(p, w->conn, postgres_commit_sql, &params, why);
    if (error) {
        postgres_disconnect(w);
        w->in_doubt = true;
    }
    return error;
}

/* Waits for the batch's result. MESH_EMOVED: it was certainly not committed, and should be sent again at once. */
static int postgres_receive(const struct postgres *p, struct postgres_writer *w, const struct postgres_batch *batch,
                            mesh_reason *why)
{
    char state[6];
    PGresult *result = postgres_end_run(p, w->conn, state, why);
    if (result == NULL && postgres_is_rolled_back(w, state)) {
        if (strcmp(state, "25006") == 0)
            postgres_disconnect(w); /* read-only: the server was demoted in a failover */
        return strncmp(state, "40", 2) == 0 ? MESH_EMOVED : MESH_ESYSTEM; /* deadlock or serialization failure */
    }
    if (result == NULL) {
        postgres_disconnect(w);
        w->in_doubt = true;
        return MESH_ESYSTEM;
    }
    w->done = pq.ntuples(result) > 0;
    if (w->done) {
        postgres_set_outcomes(result, batch);
        w->batch += postgres_writes(batch);
    } else {
        w->session = 0; /* the session's row was deleted */
    }
    pq.clear(result);
    return w->done ? MESH_OK : MESH_EMOVED;
}

/* Makes one attempt, in which all writers commit their parts in parallel. */
static int postgres_try(struct postgres *p, const struct postgres_batch *batches, bool retry, mesh_reason *why)
{
    int errors[POSTGRES_WRITERS] = {MESH_OK}, worst = MESH_OK;
    bool sent[POSTGRES_WRITERS] = {false};
    for (int i = 0; i < POSTGRES_WRITERS; i++) {
        struct postgres_writer *w = &p->writers[i];
        if (batches[i].count == 0 || w->done)
            continue;
        errors[i] = postgres_send(p, w, &batches[i], retry, why);
        sent[i] = errors[i] == MESH_OK && !w->done;
    }
    for (int i = 0; i < POSTGRES_WRITERS; i++) {
        if (sent[i])
            errors[i] = postgres_receive(p, &p->writers[i], &batches[i], why);
        if (errors[i] != MESH_OK && worst != MESH_ESYSTEM)
            worst = errors[i];
    }
    return worst;
}

int postgres_commit(void *context, struct store_save *batch, bool retry, mesh_reason *why)
{
    enum { POSTGRES_ATTEMPTS = 20, POSTGRES_SPLIT_SAVES = 32 }; /* fewer saves are not worth another statement */
    struct postgres *p = context;
    struct postgres_batch batches[POSTGRES_WRITERS] = {{NULL, 0, NULL}};
    uint32_t count = 0, taken = 0;
    for (const struct store_save *save = batch; save != NULL; save = save->next)
        count++;
    struct store_save **saves = must_calloc(count, sizeof *saves);
    uint8_t(*keys)[POSTGRES_KEY_BYTES] = must_calloc(count, sizeof *keys);
    for (struct store_save *save = batch; save != NULL; save = save->next)
        saves[taken++] = save;

    /* The split is deterministic, so a retry gives each writer the same saves. */
    const uint32_t max =
        count / POSTGRES_SPLIT_SAVES < POSTGRES_WRITERS ? count / POSTGRES_SPLIT_SAVES : POSTGRES_WRITERS;
    const uint32_t parts = max > 0 ? max : 1;
    for (uint32_t i = 0; i < POSTGRES_WRITERS; i++) {
        const uint32_t from = i < parts ? count * i / parts : 0, to = i < parts ? count * (i + 1) / parts : 0;
        batches[i] = (struct postgres_batch){saves + from, to - from, keys + from};
        p->writers[i].done &= retry;
    }
    int error = MESH_EMOVED;
    for (int i = 0; i < POSTGRES_ATTEMPTS && error == MESH_EMOVED; i++)
        error = postgres_try(p, batches, retry, why);
    free(keys);
    free(saves);
    return error;
}
