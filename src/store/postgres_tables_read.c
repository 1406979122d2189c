/* Queries of the PostgreSQL store for tables and tags. Each is one statement on the caller's thread, with a connection
 * from the pool. */
#include "store/postgres_tables.h"

static PGresult *postgres_query_tables(struct postgres *p, const char *query, postgres_fill_fn fill,
                                       const void *context, mesh_reason *why)
{
    if (p->tables.can_read)
        return postgres_query(p, query, fill, context, why);
    *why = p->tables.why_not;
    return NULL;
}

static void postgres_fill_process(struct params *params, const void *context)
{
    uint8_t key[POSTGRES_KEY_BYTES];
    postgres_key(context, key);
    params_array(params, PARAMS_BYTES);
    params_add_bytes(params, (mesh_bytes){key, sizeof key});
}

/* The first arguments of a function that reads a table. $1 begins with the process's key and the table's name. */
#define POSTGRES_TABLE_ARGUMENTS "($1::bytea[])[1], $2, ($1::bytea[])[2]"

/* ---- Rows ---- */

static void postgres_fill_read(struct params *params, const void *context)
{
    const struct store_table_query *query = context;
    postgres_fill_process(params, &query->table.of);
    params_add_bytes(params, query->table.name);
    params_add_not_null(params, query->keys.from);
    params_add_bytes(params, query->keys.to);
    params_number(params, query->table.generation);
    params_number(params, query->reverse);
    params_number(params, query->limit);
    params_number(params, query->limit_bytes < INT64_MAX ? query->limit_bytes : INT64_MAX);
}

int postgres_read_table(void *context, const struct store_table_query *query, struct store_version *version,
                        store_table_fn row, void *row_context, mesh_reason *why)
{
    static const char statement[] =
        "SELECT * FROM mesh_read_table(" POSTGRES_TABLE_ARGUMENTS ", " POSTGRES_NUL " || ($1::bytea[])[3],"
        " coalesce(" POSTGRES_NUL " || ($1::bytea[])[4], " POSTGRES_TABLE_END "), $3<>0, $4, $5)";
    PGresult *result = postgres_query_tables(context, statement, postgres_fill_read, query, why);
    if (result == NULL)
        return MESH_ESYSTEM;
    *version = (struct store_version){0};
    if (pq.ntuples(result) > 0)
        *version = (struct store_version){postgres_number(result, 0, 0), postgres_number(result, 0, 1)};
    for (int i = 1; i < pq.ntuples(result); i++) {
        const mesh_bytes name = postgres_bytes(result, i, 0);
        row(row_context, (mesh_bytes){(const char *)name.data + 1, name.len - 1}, postgres_bytes(result, i, 1));
    }
    pq.clear(result);
    return MESH_OK;
}

/* ---- Counts ---- */

static void postgres_fill_count(struct params *params, const void *context)
{
    const struct store_count_query *query = context;
    postgres_fill_process(params, &query->table.of);
    params_add_bytes(params, query->table.name);
    params_number(params, query->table.generation);
    params_array(params, PARAMS_BYTES);
    for (uint32_t i = 0; i < query->except_count; i++)
        params_add_not_null(params, query->except[i].from);
    params_array(params, PARAMS_BYTES);
    for (uint32_t i = 0; i < query->except_count; i++)
        params_add_bytes(params, query->except[i].to);
}

int postgres_count_table(void *context, const struct store_count_query *query, struct store_version *version,
                         uint64_t *count, mesh_reason *why)
{
    static const char statement[] = "SELECT * FROM mesh_count_table(" POSTGRES_TABLE_ARGUMENTS ", $3, $4)";
    PGresult *result = postgres_query_tables(context, statement, postgres_fill_count, query, why);
    if (result == NULL)
        return MESH_ESYSTEM;
    *version = (struct store_version){postgres_number(result, 0, 0), postgres_number(result, 0, 1)};
    *count = postgres_number(result, 0, 2);
    pq.clear(result);
    return MESH_OK;
}

/* ---- The tables and tags of a process ---- */

/* A store without the additions has no tables, unless a node has added them since it was opened. */
static int postgres_list_no_tables(struct postgres *p, mesh_reason *why)
{
    PGresult *result = postgres_query(p, "SELECT WHERE " POSTGRES_HAS_TABLES, NULL, NULL, why);
    if (result == NULL)
        return MESH_ESYSTEM;
    const bool has_tables = pq.ntuples(result) > 0;
    pq.clear(result);
    return has_tables ? store_explain(why, "%s", p->tables.why_not.text) : MESH_OK;
}

int postgres_list_tables(void *context, const struct store_id *of, store_summary_fn item, void *item_context,
                         mesh_reason *why)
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
    PGresult *result = postgres_query(p, statement, postgres_fill_process, of, why);
    if (result == NULL)
        return MESH_ESYSTEM;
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
    pq.clear(result);
    return MESH_OK;
}

/* ---- Processes by tag ---- */

static void postgres_fill_tagged(struct params *params, const void *context)
{
    const struct store_tag_query *query = context;
    uint8_t key[POSTGRES_KEY_BYTES];
    postgres_tag_scope(query->capability, query->module, query->tag, key);
    params_number(params, query->reverse);
    params_number(params, query->limit);
    params_array(params, PARAMS_BYTES);
    params_add_bytes(params, (mesh_bytes){key, sizeof key});
    params_add_not_null(params, query->values.from);
    params_add_bytes(params, query->values.to);
    if (query->after == NULL)
        return;
    postgres_key(&(struct store_id){query->capability, query->module, query->after->id}, key);
    params_add_not_null(params, query->after->value);
    params_add_bytes(params, (mesh_bytes){key, sizeof key});
}

int postgres_find_tagged(void *context, const struct store_tag_query *query, store_tagged_fn found, void *found_context,
                         mesh_reason *why)
{
    static const char statement[] = "SELECT * FROM mesh_find_tagged(($3::bytea[])[1], ($3::bytea[])[2],"
                                    " ($3::bytea[])[3], ($3::bytea[])[4], ($3::bytea[])[5], $1<>0, $2)";
    PGresult *result = postgres_query_tables(context, statement, postgres_fill_tagged, query, why);
    if (result == NULL)
        return MESH_ESYSTEM;
    for (int i = 0; i < pq.ntuples(result); i++)
        found(found_context, &(struct store_tagged){postgres_bytes(result, i, 0), postgres_bytes(result, i, 1)});
    pq.clear(result);
    return MESH_OK;
}
