/* Queries of the PostgreSQL store for the rows that a load omits: marks and keys by name, in batches
 * (postgres_combine.h), and the idempotency keys of one process, on the caller's thread. */
#include <openssl/evp.h>
#include <stdlib.h>

#include "base/util/load.h"
#include "store/postgres/postgres.h"

/* ---- Rows by name ---- */

/* $1 has the key of each process, $2 its first position, and $3 the key of each row. */
static void postgres_fill_named(struct params *params, const struct postgres_reads *batch)
{
    uint8_t process[POSTGRES_KEY_BYTES], row[POSTGRES_KEY_BYTES];
    params_array(params, PARAMS_BYTES);
    for (uint32_t i = 0; i < batch->count; i++)
        postgres_add_process(params, batch->reads[i]->of);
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

/* A row without a value has the version of a process. */
#define POSTGRES_NAMED_ROWS                                                                                            \
    "SELECT n, NULL::bytea, count, life FROM unnest($1::bytea[], $2::int8[]) k(process, n)"                            \
    " CROSS JOIN LATERAL (SELECT count, life FROM mesh_states WHERE key=process LIMIT 1) s"                            \
    " UNION ALL SELECT n, value, due, 0 FROM unnest($3::bytea[]) WITH ORDINALITY k(wanted, n)"                         \
    " CROSS JOIN LATERAL (SELECT value, due FROM mesh_rows WHERE row=wanted LIMIT 1) f ORDER BY 1"

const struct postgres_read_form postgres_named_form = {
    POSTGRES_NAMED_ROWS, POSTGRES_BOUNDED(POSTGRES_NAMED_ROWS, "n, value", "length(value)"), 4, postgres_fill_named,
    postgres_deliver_named};

/* ---- The keys of a process ---- */

/* The order keeps the planner on the index mesh_rows_process, and so does the subquery, which hides the limit's size.
 */
#define POSTGRES_KEY_RANGE                                                                                             \
    "(SELECT name, value, due FROM mesh_rows WHERE " POSTGRES_OF " AND due BETWEEN $3 AND $4 AND part=4"               \
    " ORDER BY due LIMIT (SELECT $2)) k"

/* Runs a query of POSTGRES_KEY_RANGE. */
static PGresult *postgres_query_keys(struct postgres *p, const char *query, const struct store_id *of, uint32_t limit,
                                     uint64_t from_ms, uint64_t until_ms, store_reason *why)
{
    LOCAL_PARAMS(params);
    params_array(&params, PARAMS_BYTES);
    postgres_add_process(&params, of);
    params_number(&params, limit);
    params_number(&params, from_ms > 0 ? from_ms : 1);
    params_number(&params, until_ms);
    return postgres_query(p, query, &params, NULL, why);
}

int postgres_list_expired(void *context, const struct store_expired_query *query, store_row_fn row, void *row_context,
                          store_reason *why)
{
    PGresult *result = postgres_query_keys(context, "SELECT name, due FROM " POSTGRES_KEY_RANGE, query->of,
                                           query->limit, query->cursor->due_ms, query->until_ms, why);
    for (int i = 0; i < pq.ntuples(result); i++)
        row(row_context, &(struct store_row){.part = STORE_KEY,
                                             .name = postgres_bytes(result, i, 0),
                                             .due_ms = postgres_number(result, i, 1)});
    return postgres_end_query(result);
}

int postgres_measure_keys(void *context, const struct store_id *of, uint32_t limit, struct store_size *size,
                          store_reason *why)
{
    static const char query[] =
        "SELECT count(*), coalesce(sum(length(name)+length(value)), 0) FROM " POSTGRES_KEY_RANGE;
    PGresult *result = postgres_query_keys(context, query, of, limit, 0, INT64_MAX, why);
    if (result != NULL)
        *size = (struct store_size){postgres_number(result, 0, 0), postgres_number(result, 0, 1)};
    return postgres_end_query(result);
}

/* ---- Digests ---- */

uint64_t store_digest(mesh_bytes name)
{
    uint8_t hash[POSTGRES_KEY_BYTES];
    if (EVP_Digest(name.data, name.len, hash, NULL, EVP_sha256(), NULL) != 1)
        abort(); /* libcrypto's SHA-256 fails only if out of memory */
    return load_le64(hash);
}

/* One result row for each expiry time, so that a key takes 8 bytes. */
int postgres_digest_keys(void *context, const struct store_id *of, uint32_t limit, store_digest_fn digest,
                         void *digest_context, store_reason *why)
{
    static const char query[] =
        "SELECT due, string_agg(substr(sha256(name), 1, 8), '') FROM " POSTGRES_KEY_RANGE " GROUP BY due ORDER BY due";
    PGresult *result = postgres_query_keys(context, query, of, limit, 0, INT64_MAX, why);
    for (int i = 0; i < pq.ntuples(result); i++) {
        const mesh_bytes digests = postgres_bytes(result, i, 1);
        for (size_t at = 0; at + sizeof(uint64_t) <= digests.len; at += sizeof(uint64_t))
            digest(digest_context, load_le64((const uint8_t *)digests.data + at), postgres_number(result, i, 0));
    }
    return postgres_end_query(result);
}
