/* Serves a batch of reads (store/reads.h) from PostgreSQL with one statement: loads, the marks and keys that a load
 * omits, and rows and counts of tables, which arrive together after a move. Runs on the store's readers, or a caller.
 *
 * Each read has a *position* in the batch, counted from 1; a lookup has one for each name. The first column of a result
 * is the position of its row, in ascending order. */
#include <string.h>

#include "base/util/clock.h"
#include "base/util/log/log.h"
#include "base/util/minmax.h"
#include "store/postgres/postgres.h"
#include "store/postgres/postgres_pool.h"
#include "store/postgres/postgres_schema.h"
#include "store/reads.h"

/* The reads that share a statement. */
struct postgres_reads {
    struct store_read *const *reads;
    uint32_t count;
};

/* The rows of a result that belong to one read. */
struct postgres_slice {
    const PGresult *result;
    int first, end;
    uint64_t position; /* the read's first position */
};

/* How one kind of read is run. */
struct postgres_read_form {
    const char *statement;
    const char *bounded; /* the statement wrapped in POSTGRES_BOUNDED, or NULL if its results are small */
    int columns;         /* the number of columns of `statement` */
    void (*fill)(struct params *params, const struct postgres_reads *batch);
    void (*deliver)(struct store_read *read, const struct postgres_slice *slice);
};

/* Ends a result at 8 MiB, except for the rows of its first position. `columns` names the position `n`, and the columns
 * of the expression `size`. The next column after the statement's is the position of the following row, even if that is
 * omitted. The server does not fetch a large value for its length. */
#define POSTGRES_BOUNDED(statement, columns, size)                                                                     \
    "SELECT * FROM (SELECT *, lead(n) OVER w AS following, n=first_value(n) OVER w OR"                                 \
    " sum(64+coalesce(" size ", 0)) OVER w<=8388608 AS fits FROM (" statement ") r(" columns ")"                       \
    " WINDOW w AS (ROWS UNBOUNDED PRECEDING)) b WHERE fits"

/* ---- Loads ----
 *
 * A batch limits the rows of each process. One with more is loaded again alone, with a limit only on its marks and
 * keys. */

/* The most idempotency keys that a load reads. In a batch, it is also the most rows of the other parts except marks. */
enum { POSTGRES_ROWS_MAX = STORE_KEYS_LOADED + 1 };

/* Adds an array with the key of each process, or of a row of it. */
static void postgres_fill_keys(struct params *params, const struct postgres_reads *batch, const struct store_row *row)
{
    params_array(params, PARAMS_BYTES);
    for (uint32_t i = 0; i < batch->count; i++) {
        uint8_t process[POSTGRES_KEY_BYTES], key[POSTGRES_KEY_BYTES];
        postgres_key(batch->reads[i]->of, process);
        if (row != NULL)
            postgres_row_key(process, row, key);
        params_add_bytes(params, (mesh_bytes){row != NULL ? key : process, sizeof key});
    }
}

/* A load reads one mark and one key more than it admits, and so learns whether there are further ones. */
static void postgres_fill_loads(struct params *params, const struct postgres_reads *batch)
{
    uint64_t marks_max = 0;
    for (uint32_t i = 0; i < batch->count; i++)
        marks_max = max_u64(marks_max, store_marks_max(batch->reads[i]));
    postgres_fill_keys(params, batch, NULL);
    params_number(params, POSTGRES_ROWS_MAX);
    params_number(params, STORE_KEY_BYTES_LOADED);
    params_number(params, marks_max + 1);
    params_number(params, batch->reads[0]->kind == STORE_READ_LARGE ? INT64_MAX : POSTGRES_ROWS_MAX);
    postgres_fill_keys(params, batch, &(struct store_row){.part = STORE_MARK});
}

static void postgres_deliver_rows(struct store_read *read, const struct postgres_slice *slice)
{
    const PGresult *result = slice->result;
    struct store_loaded loaded = {.marks_max = store_marks_max(read)};
    bool omitted = false;
    for (int i = slice->first; i < slice->end; i++) {
        const struct store_row found = {.part = (uint8_t)postgres_number(result, i, 3),
                                        .name = postgres_bytes(result, i, 4),
                                        .value = postgres_bytes(result, i, 5),
                                        .due_ms = postgres_number(result, i, 6)};
        if (postgres_number(result, i, 1) != 0)
            read->version = (struct store_version){postgres_number(result, i, 1), postgres_number(result, i, 2)};
        if (found.value.data == NULL)
            omitted = omitted || found.part == STORE_KEY;
        else if (store_admit_row(&loaded, &found))
            store_deliver_row(read, &found);
        if (pq.getisnull(result, i, 7) == 0)
            store_deliver_generation(postgres_number(result, i, 7), store_deliver_row, read);
    }
    loaded.more_keys = loaded.more_keys || omitted;
    store_report_omitted(&loaded, store_deliver_row, read);
}

static void postgres_deliver_load(struct store_read *read, const struct postgres_slice *slice)
{
    /* One of the rows is the state. */
    if (read->kind == STORE_READ_LARGE || slice->end - slice->first <= POSTGRES_ROWS_MAX)
        postgres_deliver_rows(read, slice);
    else
        read->kind = STORE_READ_LARGE;
}

#define POSTGRES_LOAD_FORM(statement)                                                                                  \
    {                                                                                                                  \
        statement, POSTGRES_BOUNDED(statement, "n, a, b, c, name, value", "length(name)+length(value)"), 8,            \
            postgres_fill_loads, postgres_deliver_load                                                                 \
    }

/* Three forms of a load: by the function mesh_load_parts, by that function's query, and by that query without
 * generations. */
static const struct postgres_read_form postgres_load_call_form =
    POSTGRES_LOAD_FORM("SELECT * FROM mesh_load_parts($1, $2, $3, $4, $5, $6)");
static const struct postgres_read_form postgres_load_query_form =
    POSTGRES_LOAD_FORM(POSTGRES_LOAD(POSTGRES_GENERATION));
static const struct postgres_read_form postgres_load_plain_form = POSTGRES_LOAD_FORM(POSTGRES_LOAD("NULL::int8"));

/* ---- Rows by name ---- */

/* $1 has the key of each process, $2 its first position, and $3 the key of each row. */
static void postgres_fill_named(struct params *params, const struct postgres_reads *batch)
{
    uint8_t process[POSTGRES_KEY_BYTES], row[POSTGRES_KEY_BYTES];
    postgres_fill_keys(params, batch, NULL);
    params_array(params, PARAMS_INT8);
    for (uint32_t i = 0, position = 1; i < batch->count; position += batch->reads[i++]->named->count)
        params_add_number(params, position);
    params_array(params, PARAMS_BYTES);
    for (uint32_t i = 0; i < batch->count; i++) {
        const struct store_named_query *query = batch->reads[i]->named;
        postgres_key(batch->reads[i]->of, process);
        for (uint32_t k = 0; k < query->count; k++) {
            postgres_row_key(process, &(struct store_row){.part = (uint8_t)query->part, .name = query->names[k]}, row);
            params_add_bytes(params, (mesh_bytes){row, sizeof row});
        }
    }
}

static void postgres_deliver_named(struct store_read *read, const struct postgres_slice *slice)
{
    const PGresult *result = slice->result;
    for (int i = slice->first; i < slice->end; i++) {
        const struct store_row found = {.part = (uint8_t)read->named->part,
                                        .name = read->named->names[postgres_number(result, i, 0) - slice->position],
                                        .value = postgres_bytes(result, i, 1),
                                        .due_ms = postgres_number(result, i, 2)};
        if (found.value.data != NULL)
            store_deliver_row(read, &found);
        else
            read->version = (struct store_version){postgres_number(result, i, 2), postgres_number(result, i, 3)};
    }
}

/* Looks up rows by name. A result row without a value has the version of a process. */
#define POSTGRES_NAMED_ROWS                                                                                            \
    "SELECT n, NULL::bytea, count, life FROM unnest($1::bytea[], $2::int8[]) k(process, n)"                            \
    " CROSS JOIN LATERAL (SELECT count, life FROM mesh_states WHERE key=process LIMIT 1) s"                            \
    " UNION ALL SELECT n, value, due, 0 FROM unnest($3::bytea[]) WITH ORDINALITY k(wanted, n)"                         \
    " CROSS JOIN LATERAL (SELECT value, due FROM mesh_rows WHERE row=wanted LIMIT 1) f ORDER BY 1"

static const struct postgres_read_form postgres_named_form = {
    POSTGRES_NAMED_ROWS, POSTGRES_BOUNDED(POSTGRES_NAMED_ROWS, "n, value", "length(value)"), 4, postgres_fill_named,
    postgres_deliver_named};

/* ---- Rows of tables ---- */

static void postgres_fill_reads(struct params *params, const struct postgres_reads *batch)
{
    params_array(params, PARAMS_BYTES);
    for (uint32_t n = 0; n < batch->count; n++) {
        const struct store_table_query *query = batch->reads[n]->table;
        postgres_add_process(params, &query->table.of);
        params_add_bytes(params, query->table.name);
        params_add_not_null(params, query->keys.from);
        params_add_bytes(params, query->keys.to);
    }
    params_array(params, PARAMS_INT8);
    for (uint32_t n = 0; n < batch->count; n++) {
        const struct store_table_query *query = batch->reads[n]->table;
        params_add_number(params, query->table.generation);
        params_add_number(params, query->reverse);
        params_add_number(params, query->limit);
        params_add_number(params, query->limit_bytes < INT64_MAX ? query->limit_bytes : INT64_MAX);
    }
}

static void postgres_deliver_table(struct store_read *read, const struct postgres_slice *slice)
{
    const PGresult *result = slice->result;
    if (slice->first < slice->end)
        read->version =
            (struct store_version){postgres_number(result, slice->first, 1), postgres_number(result, slice->first, 2)};
    for (int i = slice->first + 1; i < slice->end; i++) {
        const mesh_bytes name = postgres_bytes(result, i, 1);
        read->table_row(read->context, (mesh_bytes){(const char *)name.data + 1, name.len - 1},
                        postgres_bytes(result, i, 2));
    }
}

#define POSTGRES_READ_TABLES "SELECT * FROM mesh_read_tables($1, $2)"

static const struct postgres_read_form postgres_table_form = {
    POSTGRES_READ_TABLES, POSTGRES_BOUNDED(POSTGRES_READ_TABLES, "n, name, value", "length(name)+length(value)"), 3,
    postgres_fill_reads, postgres_deliver_table};

/* ---- Counts ---- */

/* $1 has the process and the table of each count. $2 has its generation, and the positions of its first and last range
 * in $3 and $4. */
static void postgres_fill_counts(struct params *params, const struct postgres_reads *batch)
{
    params_array(params, PARAMS_BYTES);
    for (uint32_t n = 0; n < batch->count; n++) {
        const struct store_count_query *query = batch->reads[n]->counted;
        postgres_add_process(params, &query->table.of);
        params_add_bytes(params, query->table.name);
    }
    params_array(params, PARAMS_INT8);
    uint64_t ranges = 0;
    for (uint32_t n = 0; n < batch->count; n++) {
        const struct store_count_query *query = batch->reads[n]->counted;
        params_add_number(params, query->table.generation);
        params_add_number(params, ranges + 1);
        params_add_number(params, ranges += query->except_count);
    }
    for (int is_end = 0; is_end <= 1; is_end++) {
        params_array(params, PARAMS_BYTES);
        for (uint32_t n = 0; n < batch->count; n++) {
            const struct store_count_query *query = batch->reads[n]->counted;
            for (uint32_t i = 0; i < query->except_count; i++)
                if (is_end)
                    params_add_bytes(params, query->except[i].to);
                else
                    params_add_not_null(params, query->except[i].from);
        }
    }
}

static void postgres_deliver_count(struct store_read *read, const struct postgres_slice *slice)
{
    const PGresult *result = slice->result;
    read->version =
        (struct store_version){postgres_number(result, slice->first, 1), postgres_number(result, slice->first, 2)};
    read->count = postgres_number(result, slice->first, 3);
}

static const struct postgres_read_form postgres_count_form = {
    "SELECT n::int8, c.* FROM generate_series(1, cardinality($2)/3) n, mesh_count_table($1[2*n-1], $2[3*n-2],"
    " $1[2*n], $3[$2[3*n-1]:$2[3*n]], $4[$2[3*n-1]:$2[3*n]]) c ORDER BY 1",
    .fill = postgres_fill_counts, .deliver = postgres_deliver_count};

/* ---- Batches ---- */

/* With many more positions, the server would compile the statement, which takes longer. */
enum { POSTGRES_POSITIONS_MAX = 4096 };
enum { POSTGRES_FUNCTION_RETRY_MS = 60000 };

/* Returns the form for a kind of read, or NULL if the role cannot run such reads. */
static const struct postgres_read_form *postgres_form_of(struct postgres *p, enum store_read_kind kind)
{
    switch (kind) {
    case STORE_READ_PROCESS:
    case STORE_READ_LARGE:
        postgres_log_findings(p); /* this is reached early, since a node's start loads its system rows */
        if (p->tables.has_load_function &&
            clock_now_ms() >= atomic_load_explicit(&p->load_function_ms, memory_order_relaxed))
            return &postgres_load_call_form;
        return p->tables.can_read ? &postgres_load_query_form : &postgres_load_plain_form;
    case STORE_READ_NAMED:
        return &postgres_named_form;
    default:
        return !p->tables.can_read ? NULL : kind == STORE_READ_TABLE ? &postgres_table_form : &postgres_count_form;
    }
}

static uint32_t postgres_positions_of(const struct store_read *read)
{
    return read->kind == STORE_READ_NAMED ? read->named->count : 1;
}

/* Delivers the rows of the positions before `omitted`. Returns the number of reads that have at least one of those. */
static uint32_t postgres_deliver_batch(const struct postgres_read_form *form, const struct postgres_reads *batch,
                                       const PGresult *result, uint64_t omitted)
{
    struct postgres_slice slice = {.result = result, .position = 1};
    uint32_t served = 0;
    for (; served < batch->count && slice.position < omitted; served++) {
        struct store_read *read = batch->reads[served];
        const uint64_t next = min_u64(slice.position + postgres_positions_of(read), omitted);
        slice.first = slice.end;
        while (slice.end < pq.ntuples(result) && postgres_number(result, slice.end, 0) < next)
            slice.end++;
        read->count = next - slice.position;
        form->deliver(read, &slice);
        slice.position = next;
    }
    return served;
}

static PGresult *postgres_run_batch(struct postgres *p, const struct postgres_read_form *form, bool is_bounded,
                                    const struct postgres_reads *batch, store_reason *why)
{
    char state[6];
    LOCAL_PARAMS(params);
    form->fill(&params, batch);
    PGresult *result = postgres_query(p, is_bounded ? form->bounded : form->statement, &params, state, why);
    if (result != NULL || form != &postgres_load_call_form || strcmp(state, "42883") != 0)
        return result;
    /* The server has been replaced by a copy from before the function was added. */
    atomic_store_explicit(&p->load_function_ms, clock_now_ms() + POSTGRES_FUNCTION_RETRY_MS, memory_order_relaxed);
    store_log(atomic_load_explicit(&p->store, memory_order_acquire), MESH_LOG_WARN,
              "store lacks a function; loads are slower", log_bytes("why", mesh_str(why->text)));
    form = &postgres_load_query_form;
    return postgres_query(p, is_bounded ? form->bounded : form->statement, &params, NULL, why);
}

int postgres_read(void *context, struct store_read *const *reads, uint32_t *count, store_reason *why)
{
    struct postgres *p = context;
    const struct postgres_read_form *form = postgres_form_of(p, reads[0]->kind);
    if (form == NULL)
        return store_relay(why, &p->tables.why_not);
    struct postgres_reads batch = {reads, 0};
    uint32_t positions = 0;
    while (batch.count < *count && positions < POSTGRES_POSITIONS_MAX)
        positions += postgres_positions_of(reads[batch.count++]);
    const bool is_bounded = positions > 1 && form->bounded != NULL;
    PGresult *result = postgres_run_batch(p, form, is_bounded, &batch, why);
    if (result == NULL)
        return MESH_ESYSTEM;
    const int last = pq.ntuples(result) - 1;
    const bool is_cut = is_bounded && last >= 0 && pq.getisnull(result, last, form->columns) == 0;
    *count = postgres_deliver_batch(form, &batch, result,
                                    is_cut ? postgres_number(result, last, form->columns) : UINT64_MAX);
    pq.clear(result);
    return MESH_OK;
}
