/* Loads of processes from the PostgreSQL store. They run in batches: postgres_combine.h. */
#include <assert.h>

#include "base/util/load.h"
#include "store/postgres/postgres_schema.h"

mesh_bytes postgres_bytes(const PGresult *result, int row, int column)
{
    if (pq.getisnull(result, row, column) != 0)
        return (mesh_bytes){NULL, 0};
    return (mesh_bytes){pq.getvalue(result, row, column), (size_t)pq.getlength(result, row, column)};
}

uint64_t postgres_number(const PGresult *result, int row, int column)
{
    return params_read_number(pq.getvalue(result, row, column));
}

/* ---- Loads ----
 *
 * A process with many rows is loaded again by a query of its own, which limits only its marks and keys. */

enum { POSTGRES_ROWS_MAX = STORE_KEYS_LOADED + 1 }; /* per process in a batch, without the state */

static void postgres_fill_loads(struct params *params, const void *context)
{
    const struct postgres_reads *batch = context;
    params_array(params, PARAMS_BYTES);
    for (uint32_t i = 0; i < batch->count; i++) {
        uint8_t key[POSTGRES_KEY_BYTES];
        postgres_key(batch->reads[i]->of, key);
        params_add_bytes(params, (mesh_bytes){key, sizeof key});
    }
    params_number(params, POSTGRES_ROWS_MAX);
    params_number(params, STORE_KEY_BYTES_LOADED);
}

/* $1 has the keys of the process and of its mark with an empty name. */
static void postgres_fill_large_load(struct params *params, const void *context)
{
    const struct postgres_reads *batch = context;
    uint8_t process[POSTGRES_KEY_BYTES], mark[POSTGRES_KEY_BYTES];
    assert(batch->count == 1);
    postgres_key(batch->reads[0]->of, process);
    postgres_row_key(process, &(struct store_row){.part = STORE_MARK}, mark);
    params_array(params, PARAMS_BYTES);
    params_add_bytes(params, (mesh_bytes){process, sizeof process});
    params_add_bytes(params, (mesh_bytes){mark, sizeof mark});
    params_number(params, POSTGRES_ROWS_MAX);
    params_number(params, STORE_KEY_BYTES_LOADED);
}

_Static_assert(STORE_MARKS_LOADED + 1 == POSTGRES_ROWS_MAX, "a load reads one mark more than it admits");

#define POSTGRES_SOME_MARKS POSTGRES_SOME_ROWS(POSTGRES_OF " AND due=0 AND part=2 AND name<>''")
#define POSTGRES_SOME_KEYS POSTGRES_SOME_ROWS(POSTGRES_OF " AND due>0 AND part=4")

/* The columns are those of POSTGRES_ROWS. The second branch uses the index mesh_rows_others. */
#define POSTGRES_LARGE_ROWS(generation)                                                                                \
    "SELECT 1::int8, count, life, 0::int8, ''::bytea, state, note, " generation                                        \
    " FROM mesh_states s WHERE " POSTGRES_OF                                                                           \
    " UNION ALL SELECT 1, 0, 0, part, name, value, due, NULL FROM mesh_rows WHERE " POSTGRES_OF                        \
    " AND " POSTGRES_OTHER_PARTS                                                                                       \
    " UNION ALL SELECT 1, 0, 0, part, name, value, due, NULL FROM mesh_rows WHERE row=($1::bytea[])[2]"                \
    " UNION ALL SELECT 1, 0, 0, m.*, NULL FROM " POSTGRES_SOME_MARKS " m"                                              \
    " UNION ALL SELECT 1, 0, 0, k.*, NULL FROM " POSTGRES_SOME_KEYS " k"

static void postgres_deliver_generation(struct store_read *read, uint64_t generation)
{
    uint8_t value[STORE_GENERATION_BYTES];
    store_le64(value, generation);
    store_deliver_row(
        read, &(struct store_row){.part = STORE_GENERATION, .name = mesh_str(""), .value = {value, sizeof value}});
}

static void postgres_deliver_rows(struct store_read *read, const struct postgres_slice *slice)
{
    const PGresult *result = slice->result;
    struct store_loaded loaded = {0};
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
            postgres_deliver_generation(read, postgres_number(result, i, 7));
    }
    loaded.more_keys = loaded.more_keys || omitted;
    store_report_omitted(&loaded, store_deliver_row, read);
}

static void postgres_deliver_load(struct store_read *read, const struct postgres_slice *slice)
{
    if (slice->end - slice->first <= POSTGRES_ROWS_MAX) /* one of them is the state */
        postgres_deliver_rows(read, slice);
    else
        read->kind = STORE_READ_LARGE;
}

#define POSTGRES_LOAD_FORM(statement)                                                                                  \
    {                                                                                                                  \
        statement, POSTGRES_BOUNDED(statement, "n, a, b, c, name, value", "length(name)+length(value)"), 8,            \
            postgres_fill_loads, postgres_deliver_load                                                                 \
    }

const struct postgres_read_form postgres_load_forms[2] = {POSTGRES_LOAD_FORM(POSTGRES_ROWS("NULL::int8")),
                                                          POSTGRES_LOAD_FORM("SELECT * FROM mesh_load($1, $2, $3)")};

const struct postgres_read_form postgres_large_forms[2] = {
    {POSTGRES_LARGE_ROWS("NULL::int8"), .fill = postgres_fill_large_load, .deliver = postgres_deliver_rows},
    {POSTGRES_LARGE_ROWS(POSTGRES_GENERATION), .fill = postgres_fill_large_load, .deliver = postgres_deliver_rows}};
