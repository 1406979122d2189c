/* The PostgreSQL store's listing of rows (page.h). Each query runs on the caller's thread. */
#include "store/page.h"
#include "store/postgres.h"

struct postgres_rows_query {
    const struct store_range *range;
    const struct store_page *page;
};

static void postgres_rows_fill(struct params *params, const void *context)
{
    const struct postgres_rows_query *query = context;
    const struct store_range *range = query->range;
    const struct store_entry *after = range->after;
    uint8_t key[POSTGRES_KEY_BYTES] = {0};
    if (after != NULL)
        postgres_key(&after->of, key);
    params_number(params, postgres_home(range->like.capability));
    params_number(params, range->from_ms);
    params_number(params, range->until_ms);
    params_number(params, range->part);
    params_number(params, query->page->limit - query->page->count);
    params_number(params, STORE_PAGE_BYTES - query->page->bytes);
    params_array(params, PARAMS_BYTES);
    params_add_bytes(params, (mesh_bytes){key, after != NULL ? sizeof key : 0});
    params_add_not_null(params, after != NULL ? after->row.name : mesh_str(""));
    params_add_bytes(params, range->like.module);
    params_add_bytes(params, range->like.id);
}

/* $7 has the key and the name of the last row, and then the required module and id. The subqueries with a LIMIT force
 * a lookup by key. `before` is the size of the earlier values, which `length` knows without reading them. */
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

int postgres_list_rows(void *context, const struct store_range *range, struct store_page *page, mesh_reason *why)
{
    const struct postgres_rows_query query = {range, page};
    PGresult *result = postgres_query(context, postgres_rows_page, postgres_rows_fill, &query, why);
    if (result == NULL)
        return MESH_ESYSTEM;
    for (int i = 0; i < pq.ntuples(result) && !store_page_is_full(page); i++) {
        const struct store_entry entry = {
            {range->like.capability, postgres_bytes(result, i, 0), postgres_bytes(result, i, 1)},
            {range->part, postgres_bytes(result, i, 2), postgres_bytes(result, i, 3), postgres_number(result, i, 4)}};
        store_page_add(page, &entry);
    }
    pq.clear(result);
    return MESH_OK;
}
