/* Listings of the PostgreSQL store's tables and tags. Each is one statement, with a connection from the pool. */
#include "store/postgres/postgres_pool.h"
#include "store/postgres/postgres_schema.h"
#include "store/postgres/postgres_tables.h"

static PGresult *postgres_query_tables(struct postgres *p, const char *query, const struct params *params,
                                       store_reason *why)
{
    if (p->tables.can_read)
        return postgres_query(p, query, params, NULL, why);
    *why = p->tables.why_not;
    return NULL;
}

/* ---- The tables and tags of a process ---- */

/* A store without the additions has no tables, unless a node has added them since it was opened. */
static int postgres_list_no_tables(struct postgres *p, store_reason *why)
{
    PGresult *result = postgres_query(p, "SELECT WHERE " POSTGRES_HAS_TABLES, NULL, NULL, why);
    const bool has_tables = pq.ntuples(result) > 0;
    const int error = postgres_end_query(result);
    return has_tables ? store_relay(why, &p->tables.why_not) : error;
}

int postgres_list_tables(void *context, const struct store_id *of, store_summary_fn item, void *item_context,
                         store_reason *why)
{
    static const char statement[] =
        "SELECT NULL::bytea, name, generation, CASE WHEN has_gaps"
        "  THEN (mesh_count_table(key, generation, name, '{}', '{}')).total ELSE count END, false AS is_tag"
        " FROM mesh_tables WHERE " POSTGRES_OF " UNION ALL SELECT value, name,"
        "  (SELECT generation FROM mesh_tables WHERE " POSTGRES_OF " AND name=''), 0, true"
        " FROM mesh_tags WHERE " POSTGRES_OF " ORDER BY is_tag, name";
    struct postgres *p = context;
    if (!p->tables.can_read)
        return postgres_list_no_tables(p, why);
    LOCAL_PARAMS(params);
    params_array(&params, PARAMS_BYTES);
    postgres_add_process(&params, of);
    PGresult *result = postgres_query(p, statement, &params, NULL, why);
    for (int i = 0; i < pq.ntuples(result); i++) {
        const mesh_bytes value = postgres_bytes(result, i, 0);
        const struct store_summary summary = {.part = value.data != NULL ? STORE_TAG : STORE_TABLE_ROW,
                                              .generation = postgres_number(result, i, 2),
                                              .name = postgres_bytes(result, i, 1),
                                              .count = postgres_number(result, i, 3),
                                              .value = value};
        if (summary.part == STORE_TAG || summary.count > 0)
            item(item_context, &summary);
    }
    return postgres_end_query(result);
}

/* ---- Sizes ---- */

/* The sizes of some rows at one end of the table t. `length` does not read a large value. */
#define POSTGRES_END_ROWS(order, limit)                                                                                \
    "(SELECT * FROM (SELECT row, length(row)-1+length(value) AS size FROM mesh_table_rows WHERE id=t.id"               \
    " AND row>=t.lowest ORDER BY row " order POSTGRES_IN_INDEX_ORDER ") r LIMIT " limit ")"
#define POSTGRES_LAST_ROW POSTGRES_END_ROWS("DESC", "1")
#define POSTGRES_BOTH_ENDS POSTGRES_END_ROWS("", "1024") " UNION " POSTGRES_END_ROWS("DESC", "1024")

_Static_assert(STORE_SIZES_PAGE == 1000 && STORE_SIZES_LARGEST == 32 && STORE_SIZES_SAMPLE == 2 * 1024, "in the SQL");

int postgres_size_tables(void *context, struct store_sizes_query *query, store_size_fn found, void *found_context,
                         store_reason *why)
{
    static const char one[] = "SELECT count, (SELECT round(avg(size)*count)::int8 FROM (" POSTGRES_BOTH_ENDS ") e),"
                              " coalesce((SELECT note FROM mesh_states WHERE key=t.key), 0)"
                              " FROM mesh_tables t WHERE " POSTGRES_OF " AND name=$1[2]";
    static const char page[] =
        "WITH p AS (SELECT * FROM mesh_tables WHERE id>coalesce(nullif($1, 0), -9223372036854775808) ORDER BY id"
        " LIMIT 1000) SELECT l.count, bytes, name, capability, module, s.id, next"
        " FROM (SELECT CASE count(*) WHEN 1000 THEN max(id) ELSE 0 END AS next FROM p) c LEFT JOIN"
        " (SELECT key, name, count, count*size AS bytes FROM p t, LATERAL " POSTGRES_LAST_ROW " e"
        "  WHERE count>=$2 ORDER BY 4 DESC LIMIT 32) l ON true"
        " LEFT JOIN LATERAL (SELECT capability, module, id FROM mesh_states WHERE key=l.key LIMIT 1) s ON true";
    LOCAL_PARAMS(params);
    if (query->only != NULL) {
        params_array(&params, PARAMS_BYTES);
        postgres_add_process(&params, &query->only->of);
        params_add_bytes(&params, query->only->name);
    } else {
        params_number(&params, query->cursor);
        params_number(&params, query->min_rows);
    }
    PGresult *r = postgres_query_tables(context, query->only != NULL ? one : page, &params, why);
    for (int i = 0; i < pq.ntuples(r); i++) {
        struct store_table_size size =
            query->only != NULL
                ? *query->only
                : (struct store_table_size){{postgres_bytes(r, i, 3), postgres_bytes(r, i, 4), postgres_bytes(r, i, 5)},
                                            .name = postgres_bytes(r, i, 2)};
        query->cursor = query->only != NULL ? 0 : postgres_number(r, i, 6);
        if (postgres_bytes(r, i, 1).data == NULL || size.of.id.data == NULL)
            continue;
        size.rows = postgres_number(r, i, 0);
        size.bytes = postgres_number(r, i, 1);
        size.saved_ms = query->only != NULL ? postgres_number(r, i, 2) : 0;
        found(found_context, &size);
    }
    return postgres_end_query(r);
}

/* ---- Processes by tag ---- */

/* $1 has the direction and the limit of each query. $2 has the scope, and then 8 elements for each query. */
static void postgres_fill_tagged(struct params *params, const struct store_tag_query *first)
{
    const struct store_tag_query *query = first;
    uint8_t key[POSTGRES_KEY_BYTES];
    /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): a search has at least one query */
    postgres_tag_scope(query->capability, query->module, query->tag, key);
    params_array(params, PARAMS_INT8);
    for (; query != NULL; query = query->next.query) {
        params_add_number(params, query->reverse);
        params_add_number(params, query->limit);
    }
    params_array(params, PARAMS_BYTES);
    params_add_bytes(params, (mesh_bytes){key, sizeof key});
    for (query = first; query != NULL; query = query->next.query) {
        params_add_not_null(params, query->values.from);
        params_add_bytes(params, query->values.to);
        if (query->after != NULL) {
            postgres_key(&(struct store_id){query->capability, query->module, query->after->id}, key);
            params_add_not_null(params, query->after->value);
        } else {
            params_add_bytes(params, (mesh_bytes){0});
        }
        params_add_bytes(params, (mesh_bytes){key, sizeof key});
        params_add_bytes(params, query->known.head);
        for (int i = 0; i < STORE_KNOWN_UNITS; i++)
            params_add_bytes(params, query->known.units[i]);
    }
}

#define POSTGRES_FIND_FROM(low)                                                                                        \
    "SELECT n::int8, a, b FROM generate_series(1, cardinality($1)/2) n, mesh_find_tagged($2[1], " low ","              \
    " $2[8*n-5], $2[8*n-4], $2[8*n-3], $1[2*n-1]<>0, $1[2*n]) WITH ORDINALITY ORDER BY 1, ordinality"
/* Finds the first value from `low` on whose time is not in a known unit. A unit follows a count, whose length is in its
 * first byte unless it is a float. */
#define POSTGRES_FIRST_UNKNOWN(low)                                                                                    \
    "CASE WHEN $2[8*n-2] IS NULL THEN $2[8*n-6] ELSE (SELECT coalesce((SELECT value FROM mesh_tags WHERE scope=$2[1]"  \
    " AND value>=" low " AND value<$2[8*n-5] AND CASE WHEN length(value)>h AND substr(value, 1, h)=head THEN"          \
    " h+CASE get_byte(head, h-1) WHEN 3 THEN 9 ELSE 2+abs(get_byte(value, h)-128) END"                                 \
    " IN (position(x IN value||e), position(y IN value||e), position(z IN value||e)) END IS NOT TRUE"                  \
    " ORDER BY value LIMIT 1), $2[8*n-5]) FROM (SELECT $2[8*n-2], length($2[8*n-2]), $2[8*n-1]||e, $2[8*n]||e,"        \
    " $2[8*n+1]||e, e FROM " POSTGRES_NUL " e OFFSET 0) known(head, h, x, y, z, e)) END"
/* Finds where that search can begin, by seeking the lowest value of each unit in mesh_tags_units, unless there are too
 * many units. */
#define POSTGRES_PAST_KNOWN                                                                                            \
    "(WITH RECURSIVE u(units, lowest) AS (SELECT ''::bytea, head||decode('ff', 'hex') UNION ALL SELECT t.* "           \
    "FROM u,"                                                                                                          \
    " LATERAL (SELECT " POSTGRES_UNITS ", value FROM mesh_tags WHERE scope=$2[1] AND " POSTGRES_MAY_BE_TIME            \
    " AND " POSTGRES_UNITS ">units ORDER BY 1, 2 LIMIT 1) t) SELECT greatest($2[8*n-6], CASE WHEN count(*)<32 THEN"    \
    " (array_agg(lowest ORDER BY lowest))[1] END) FROM (SELECT lowest FROM u"                                          \
    " WHERE encode(units, 'escape') IN (encode(x, 'hex'), encode(y, 'hex'), encode(z, 'hex')) IS NOT TRUE LIMIT 32) "  \
    "others)"

int postgres_find_tagged(void *context, const struct store_tag_query *query, store_tagged_fn found, void *found_context,
                         store_reason *why)
{
    const struct postgres *p = context;
    const char *statement = POSTGRES_FIND_FROM("$2[8*n-6]");
    for (const struct store_tag_query *q = query; q != NULL; q = q->next.query)
        if (q->known.head.data != NULL)
            statement = p->findings.indexes[POSTGRES_INDEX_UNITS].is_valid
                            ? POSTGRES_FIND_FROM(POSTGRES_FIRST_UNKNOWN(POSTGRES_PAST_KNOWN))
                            : POSTGRES_FIND_FROM(POSTGRES_FIRST_UNKNOWN("$2[8*n-6]"));
    LOCAL_PARAMS(params);
    postgres_fill_tagged(&params, query);
    PGresult *result = postgres_query_tables(context, statement, &params, why);
    struct store_tag_read read = {query, found, found_context};
    for (int i = 0, n = 1; read.query != NULL; n++, read = read.query->next)
        for (; i < pq.ntuples(result) && postgres_number(result, i, 0) == (uint64_t)n; i++)
            read.found(read.context,
                       &(struct store_tagged){postgres_bytes(result, i, 1), postgres_bytes(result, i, 2)});
    return postgres_end_query(result);
}
