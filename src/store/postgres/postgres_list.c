/* Listings of the PostgreSQL store: due work, ids, capabilities, pages of rows, and the idempotency keys of a process.
 * Each query runs on the caller's thread, with a connection from the pool. */
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/load.h"
#include "base/util/minmax.h"
#include "store/page.h"
#include "store/postgres/postgres.h"
#include "store/postgres/postgres_pool.h"

/* ---- Due work ---- */

/* Wraps the query d, and adds the module and id of each process to its result. */
#define POSTGRES_NAMED(d)                                                                                              \
    "SELECT d.due, s.module, s.id FROM (" d ") d"                                                                      \
    " CROSS JOIN LATERAL (SELECT module, id FROM mesh_states WHERE key=d.key LIMIT 1) s ORDER BY d.due, d.key"

/* Lists the processes with due work. Only the earliest row of a process counts, and ties are ordered by key. The
 * subquery's LIMIT stops PostgreSQL from scanning all other processes' rows first. It runs after the grouping, because
 * a million keys may expire together. */
static const char postgres_due[] =
    POSTGRES_NAMED("SELECT due, key FROM (SELECT due, key, shard FROM mesh_rows WHERE " POSTGRES_DUE_RANGE
                   "   AND (due, key)>((SELECT $2), ($5::bytea[])[1]) ORDER BY due, key" POSTGRES_IN_INDEX_ORDER ") r"
                   " WHERE get_bit(($5::bytea[])[2], shard)=1 GROUP BY due, key HAVING due="
                   "  (SELECT e.due FROM mesh_rows e WHERE e.key=r.key AND e.due>0 ORDER BY e.due LIMIT 1)"
                   " ORDER BY due, key LIMIT $4");

/* Like postgres_due, for dated posts only. It reads mesh_rows_dated, or else mesh_rows_others. */
static const char postgres_posts[] = POSTGRES_NAMED(
    "SELECT min(due) AS due, key FROM"
    "  (SELECT home, due, key, shard FROM mesh_rows WHERE " POSTGRES_DATED_POSTS " ORDER BY key" POSTGRES_IN_INDEX_ORDER
    ") r"
    " WHERE home=$1 AND (due, key)>($2, ($5::bytea[])[1]) AND due<=$3 AND get_bit(($5::bytea[])[2], shard)=1"
    " GROUP BY key ORDER BY 1, 2 LIMIT $4");

int postgres_list_due(void *context, const struct store_due_query *query, store_due_fn due, void *due_context,
                      store_reason *why)
{
    uint8_t key[POSTGRES_KEY_BYTES] = {0}, shards[STORE_SHARDS / 8] = {0};
    if (query->after != NULL)
        postgres_key(&query->after->of, key);
    for (uint32_t shard = 0; shard < STORE_SHARDS; shard++)
        if (store_has_shard(query->shards, (uint16_t)shard))
            shards[shard / 8] |= (uint8_t)(1 << shard % 8);
    LOCAL_PARAMS(params);
    params_number(&params, postgres_home(query->capability));
    params_number(&params, query->after != NULL ? query->after->due_ms : 1);
    params_number(&params, query->until_ms < INT64_MAX ? query->until_ms : INT64_MAX);
    params_number(&params, query->limit);
    params_array(&params, PARAMS_BYTES);
    params_add_bytes(&params, (mesh_bytes){key, sizeof key});
    params_add_bytes(&params, (mesh_bytes){shards, sizeof shards});
    PGresult *result = postgres_query(context, query->posts ? postgres_posts : postgres_due, &params, NULL, why);
    for (int i = 0; i < pq.ntuples(result); i++)
        due(due_context,
            &(struct store_due){{query->capability, postgres_bytes(result, i, 1), postgres_bytes(result, i, 2)},
                                postgres_number(result, i, 0)});
    return postgres_end_query(result);
}

/* ---- Ids ---- */

/* Lists the ids of a module in a range. The index alone suffices, unless the bounds are longer than the prefix of an id
 * that it contains. `longer` then adds the exact conditions. */
#define POSTGRES_IDS(longer)                                                                                           \
    "SELECT id FROM mesh_states WHERE capability=($1::bytea[])[1] AND module=($1::bytea[])[2]"                         \
    " AND " POSTGRES_ID_PREFIX " BETWEEN substr(($1::bytea[])[3], 1, 1000) AND ($1::bytea[])[4]"                       \
    " AND state IS NOT NULL" longer " ORDER BY " POSTGRES_ID_PREFIX ", id LIMIT $2"

static const char postgres_all_ids[] = POSTGRES_IDS("");
static const char postgres_long_ids[] =
    POSTGRES_IDS(" AND id>=($1::bytea[])[3] AND substr(id, 1, length(($1::bytea[])[5]))=($1::bytea[])[5]");

/* Lists up to `max` ids that have a prefix, from from->id on. */
static PGresult *postgres_query_ids(struct postgres *p, const struct store_id *from, mesh_bytes prefix, uint32_t max,
                                    store_reason *why)
{
    uint8_t last[POSTGRES_ID_PREFIX_BYTES];
    memset(last, 0xff, sizeof last);
    bytes_put(last, prefix.data, min_u64(prefix.len, sizeof last));
    LOCAL_PARAMS(params);
    params_array(&params, PARAMS_BYTES);
    params_add_bytes(&params, from->capability);
    params_add_bytes(&params, from->module);
    params_add_not_null(&params, from->id);
    params_add_bytes(&params, (mesh_bytes){last, sizeof last});
    params_add_not_null(&params, prefix);
    params_number(&params, max);
    const bool is_long = from->id.len > sizeof last || prefix.len > sizeof last;
    return postgres_query(p, is_long ? postgres_long_ids : postgres_all_ids, &params, NULL, why);
}

/* Lists the ids of one module, at most *max, and subtracts their number from *max. */
static int postgres_list_module(struct postgres *p, const struct store_ids_query *query, mesh_bytes module,
                                uint32_t *max, store_id_fn id, void *id_context, store_reason *why)
{
    const struct store_id *like = query->like, *after = query->after;
    struct store_id from = {like->capability, module, like->id};
    const int order = after != NULL ? bytes_compare(module, after->module) : 1;
    char *next = NULL;
    if (order < 0)
        return MESH_OK;
    if (order == 0 && bytes_compare(after->id, like->id) >= 0) {
        next = must_copy(after->id.data, after->id.len); /* the next possible id has a NUL appended */
        from.id = (mesh_bytes){next, after->id.len + 1};
    }
    PGresult *result = postgres_query_ids(p, &from, like->id, *max, why);
    free(next);
    for (int i = 0; i < pq.ntuples(result); i++)
        id(id_context, &(struct store_id){like->capability, module, postgres_bytes(result, i, 0)});
    *max -= (uint32_t)pq.ntuples(result);
    return postgres_end_query(result);
}

int postgres_list_ids(void *context, const struct store_ids_query *query, store_id_fn id, void *id_context,
                      store_reason *why)
{
    static const char next_module[] =
        "SELECT module FROM mesh_states WHERE capability=($1::bytea[])[1]"
        " AND (($1::bytea[])[2] IS NULL OR module>($1::bytea[])[2]) ORDER BY module LIMIT 1";
    mesh_bytes module = query->like->module;
    PGresult *result = NULL; /* owns the bytes of `module` */
    uint32_t max = query->limit;
    int error = MESH_OK;
    if (module.data != NULL)
        return postgres_list_module(context, query, module, &max, id, id_context, why);
    while (max > 0 && error == MESH_OK) {
        LOCAL_PARAMS(params);
        params_array(&params, PARAMS_BYTES);
        params_add_bytes(&params, query->like->capability);
        params_add_bytes(&params, module);
        pq.clear(result);
        result = postgres_query(context, next_module, &params, NULL, why);
        if (pq.ntuples(result) == 0)
            return postgres_end_query(result);
        module = postgres_bytes(result, 0, 0);
        error = postgres_list_module(context, query, module, &max, id, id_context, why);
    }
    pq.clear(result);
    return error;
}

/* ---- Capabilities ---- */

/* Seeks each next capability in the index mesh_states_names. */
static const char postgres_capabilities[] =
    "WITH RECURSIVE c(name) AS ((SELECT capability FROM mesh_states ORDER BY 1 LIMIT 1)"
    " UNION ALL SELECT (SELECT capability FROM mesh_states WHERE capability>c.name ORDER BY 1 LIMIT 1)"
    " FROM c WHERE name IS NOT NULL) SELECT name FROM c WHERE name IS NOT NULL ORDER BY 1";

int postgres_list_capabilities(void *context, store_name_fn name, void *name_context, store_reason *why)
{
    PGresult *result = postgres_query(context, postgres_capabilities, NULL, NULL, why);
    for (int i = 0; i < pq.ntuples(result); i++)
        name(name_context, postgres_bytes(result, i, 0));
    return postgres_end_query(result);
}

/* ---- Rows ---- */

/* Lists one page of rows. $7 has the key and the name of the last row, and then the required module and id. The
 * subqueries with a LIMIT force a lookup by key. `before` is the size of the earlier values, which `length` knows
 * without reading them. */
static const char postgres_rows_page[] =
    "SELECT module, id, name, value, due FROM (SELECT *, sum(length(value)) OVER"
    "  (ORDER BY due, key, name ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS before FROM"
    "  (SELECT name, value, due, key FROM mesh_rows r"
    "   WHERE " POSTGRES_DUE_RANGE " AND (due, key)>=((SELECT $2), ($7::bytea[])[1])"
    "   AND part=$4 AND (due, key, name)>((SELECT $2), ($7::bytea[])[1], ($7::bytea[])[2])"
    "   AND (coalesce(($7::bytea[])[3], ($7::bytea[])[4]) IS NULL OR (SELECT coalesce(module=($7::bytea[])[3], true)"
    "    AND coalesce(id=($7::bytea[])[4], true) FROM mesh_states WHERE key=r.key LIMIT 1))"
    "   ORDER BY due, key, name LIMIT (SELECT $5)) l) p"
    " CROSS JOIN LATERAL (SELECT module, id FROM mesh_states WHERE key=p.key LIMIT 1) s"
    " WHERE coalesce(before, 0)<$6 ORDER BY due, key, name";

int postgres_list_rows(void *context, const struct store_range *range, struct store_page *page, store_reason *why)
{
    const struct store_entry *after = range->after;
    uint8_t key[POSTGRES_KEY_BYTES] = {0};
    if (after != NULL)
        postgres_key(&after->of, key);
    LOCAL_PARAMS(params);
    params_number(&params, postgres_home(range->like.capability));
    params_number(&params, range->from_ms);
    params_number(&params, range->until_ms);
    params_number(&params, range->part);
    params_number(&params, page->limit - page->count);
    params_number(&params, STORE_PAGE_BYTES - page->bytes);
    params_array(&params, PARAMS_BYTES);
    params_add_bytes(&params, (mesh_bytes){key, after != NULL ? sizeof key : 0});
    params_add_not_null(&params, after != NULL ? after->row.name : mesh_str(""));
    params_add_bytes(&params, range->like.module);
    params_add_bytes(&params, range->like.id);
    PGresult *result = postgres_query(context, postgres_rows_page, &params, NULL, why);
    for (int i = 0; i < pq.ntuples(result) && !store_page_is_full(page); i++) {
        const struct store_entry entry = {
            {range->like.capability, postgres_bytes(result, i, 0), postgres_bytes(result, i, 1)},
            {range->part, postgres_bytes(result, i, 2), postgres_bytes(result, i, 3), postgres_number(result, i, 4)}};
        store_page_add(page, &entry);
    }
    return postgres_end_query(result);
}

/* ---- The keys of a process ---- */

/* Selects up to $2 idempotency keys of a process that are due from $3 to $4. The ORDER BY keeps the planner on the
 * index mesh_rows_process, and so does the subquery, which hides the limit's size. */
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

/* The query returns one row for each expiry time, with all its digests joined, so that a key takes only 8 bytes. */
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
