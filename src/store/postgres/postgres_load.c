/* Loads of processes from the PostgreSQL store. They run in batches: postgres_combine.h. */
#include "base/util/load.h"
#include "base/util/minmax.h"
#include "store/postgres/postgres_schema.h"

mesh_bytes postgres_bytes(const PGresult *result, int row, int column)
{
    if (pq.getisnull(result, row, column) != 0)
        return (mesh_bytes){NULL, 0};
    return (mesh_bytes){pq.getvalue(result, row, column), (size_t)pq.getlength(result, row, column)};
}

uint64_t postgres_number(const PGresult *result, int row, int column)
{
    return load_be64((const uint8_t *)pq.getvalue(result, row, column));
}

/* ---- Loads ----
 *
 * A batch limits the rows of each process. One with more is loaded again alone, with a limit only on its marks and
 * keys. */

enum { POSTGRES_ROWS_MAX = STORE_KEYS_LOADED + 1 }; /* of keys; and in a batch, of the other parts except marks */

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
    if (read->kind == STORE_READ_LARGE || slice->end - slice->first <= POSTGRES_ROWS_MAX) /* one is the state */
        postgres_deliver_rows(read, slice);
    else
        read->kind = STORE_READ_LARGE;
}

#define POSTGRES_LOAD_FORM(statement)                                                                                  \
    {                                                                                                                  \
        statement, POSTGRES_BOUNDED(statement, "n, a, b, c, name, value", "length(name)+length(value)"), 8,            \
            postgres_fill_loads, postgres_deliver_load                                                                 \
    }

const struct postgres_read_form postgres_load_call_form =
    POSTGRES_LOAD_FORM("SELECT * FROM mesh_load_parts($1, $2, $3, $4, $5, $6)");
const struct postgres_read_form postgres_load_query_form = POSTGRES_LOAD_FORM(POSTGRES_LOAD(POSTGRES_GENERATION));
const struct postgres_read_form postgres_load_plain_form = POSTGRES_LOAD_FORM(POSTGRES_LOAD("NULL::int8"));
