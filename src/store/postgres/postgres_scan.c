/* The PostgreSQL store's scan and its count of clients (scan.h), on the caller's thread.
 *
 * A scan is a cursor in a read-only snapshot transaction, on a connection of its own. It blocks no writer, and works
 * through a transaction pooler. libpq holds a whole result in memory, so the cursor omits large values, and each is
 * read by a query in the same transaction. */
#include "store/postgres/postgres_pool.h"
#include "store/postgres/postgres_tables.h"
#include "store/scan.h"

#define POSTGRES_SCAN_FETCH "FETCH 1000 FROM mesh_scan"

enum postgres_scan_column {
    POSTGRES_SCAN_INDEX,
    POSTGRES_SCAN_CAPABILITY,
    POSTGRES_SCAN_MODULE,
    POSTGRES_SCAN_ID,
    POSTGRES_SCAN_COUNT,
    POSTGRES_SCAN_LIFE,
    POSTGRES_SCAN_PART,
    POSTGRES_SCAN_NAME,
    POSTGRES_SCAN_DUE,
    POSTGRES_SCAN_VALUE,
    POSTGRES_SCAN_LARGE, /* the key of the row if its value is omitted, or NULL */
    POSTGRES_SCAN_TABLE, /* the id of the row's table, or 0 */
};

/* The lateral join keeps the order of the processes, and appends the rows of each in the order of the branches. */
#define POSTGRES_SCAN(processes, rows)                                                                                 \
    "DECLARE mesh_scan NO SCROLL CURSOR FOR SELECT s.n, s.capability, s.module, s.id, r.count, r.life, r.part,"        \
    " r.name, r.due, CASE WHEN length(r.value)<=16384 THEN r.value END,"                                               \
    " CASE WHEN length(r.value)>16384 THEN r.row END, r.of_table FROM (" processes " OFFSET 0) s CROSS JOIN LATERAL"   \
    " (SELECT s.count, s.life, 0::int8 AS part, ''::bytea AS name, CASE WHEN s.state IS NULL THEN 0 ELSE s.note END "  \
    "AS due,"                                                                                                          \
    "  s.state AS value, s.key AS row, 0::int8 AS of_table" rows " OFFSET 0) r"

#define POSTGRES_SCAN_PARTS(condition)                                                                                 \
    " UNION ALL (SELECT 0, 0, part, name, due, value, row, 0 FROM mesh_rows WHERE key=s.key" condition                 \
    " ORDER BY part, name)"

/* A table may be too large to sort, so its rows are read in the order of the index. */
#define POSTGRES_SCAN_TABLES                                                                                           \
    " UNION ALL SELECT 0, 0, 12, t.name || w.row, 0, w.value, w.row, t.id"                                             \
    "  FROM (SELECT * FROM mesh_tables WHERE key=s.key AND count>0 ORDER BY name OFFSET 0) t CROSS JOIN LATERAL"       \
    "  (SELECT * FROM mesh_table_rows WHERE id=t.id AND row>=t.lowest ORDER BY row" POSTGRES_IN_INDEX_ORDER ") w"      \
    "  WHERE NOT t.has_gaps OR coalesce((SELECT low>w.row FROM mesh_gaps WHERE id=t.id AND high>w.row"                 \
    "   ORDER BY high LIMIT 1), true)"                                                                                 \
    " UNION ALL (SELECT 0, 0, 13, name, 0, value, NULL, 0 FROM mesh_tags WHERE key=s.key ORDER BY name)"

_Static_assert(STORE_TABLE_ROW == 12 && STORE_TAG == 13, "the scan names these parts");

#define POSTGRES_SCAN_ALL POSTGRES_SCAN_PARTS(" AND part<12") POSTGRES_SCAN_TABLES POSTGRES_SCAN_PARTS(" AND part>=12")

/* $1 has the capability, the module and the id, each of which may be NULL. The planner knows its value, and removes
 * the conditions that are always true. The order is that of the index mesh_states_names. */
#define POSTGRES_SCAN_LIKE                                                                                             \
    "SELECT 0::int8 AS n, * FROM mesh_states WHERE (($1::bytea[])[1] IS NULL OR capability=($1::bytea[])[1])"          \
    " AND (($1::bytea[])[2] IS NULL OR module=($1::bytea[])[2]) AND (($1::bytea[])[3] IS NULL"                         \
    "  OR " POSTGRES_ID_PREFIX "=substr(($1::bytea[])[3], 1, 1000) AND id=($1::bytea[])[3])"                           \
    " ORDER BY capability, module, " POSTGRES_ID_PREFIX ", id"

/* $1 has the keys of the processes. */
#define POSTGRES_SCAN_LISTED                                                                                           \
    "SELECT k.n-1 AS n, t.* FROM unnest($1::bytea[]) WITH ORDINALITY k(key, n)"                                        \
    " CROSS JOIN LATERAL (SELECT * FROM mesh_states WHERE key=k.key LIMIT 1) t"

/* The cursors of a scan, indexed by whether the store has tables. */
static const char *const postgres_scan_like[] = {POSTGRES_SCAN(POSTGRES_SCAN_LIKE, POSTGRES_SCAN_PARTS("")),
                                                 POSTGRES_SCAN(POSTGRES_SCAN_LIKE, POSTGRES_SCAN_ALL)};
static const char *const postgres_scan_listed[] = {POSTGRES_SCAN(POSTGRES_SCAN_LISTED, POSTGRES_SCAN_PARTS("")),
                                                   POSTGRES_SCAN(POSTGRES_SCAN_LISTED, POSTGRES_SCAN_ALL)};

struct postgres_scanner {
    struct postgres *p;
    struct postgres_conn *conn;
    store_scan_fn visit;
    void *context;
    store_reason *why;
};

/* Runs a statement; params may be NULL. The caller owns the result; NULL on failure. */
static PGresult *postgres_scan_run(const struct postgres_scanner *scan, const char *statement,
                                   const struct params *params)
{
    return postgres_run(scan->p, scan->conn, statement, params, NULL, scan->why);
}

static int postgres_scan_execute(const struct postgres_scanner *scan, const char *statement,
                                 const struct params *params)
{
    return postgres_end_query(postgres_scan_run(scan, statement, params));
}

/* After a bulk load the planner's statistics are stale, so it is told to use the indexes. A role that cannot read the
 * store's tables, or some of their rows, gets an error, and not a scan without them. */
static int postgres_scan_begin(const struct postgres_scanner *scan, const struct store_scan_query *query)
{
    static const char settings[] =
        "SELECT " POSTGRES_HAS_TABLES "::int::int8, set_config('enable_seqscan', 'off', true),"
        " set_config('enable_bitmapscan', 'off', true), set_config('jit', 'off', true)";
    if (postgres_scan_execute(scan, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY", NULL) != MESH_OK)
        return MESH_ESYSTEM;
    if (!scan->p->has_policies && postgres_scan_execute(scan, "SET LOCAL row_security=off", NULL) != MESH_OK)
        return MESH_ESYSTEM;
    PGresult *result = postgres_scan_run(scan, settings, NULL);
    if (result == NULL)
        return MESH_ESYSTEM;
    const bool has_tables = postgres_number(result, 0, 0) != 0;
    pq.clear(result);
    LOCAL_PARAMS(params);
    params_array(&params, PARAMS_BYTES);
    if (query->listed == NULL) {
        params_add_bytes(&params, query->like.capability);
        params_add_bytes(&params, query->like.module);
        params_add_bytes(&params, query->like.id);
        return postgres_scan_execute(scan, postgres_scan_like[has_tables], &params);
    }
    for (uint32_t i = 0; i < query->listed_count; i++)
        postgres_add_process(&params, &query->listed[i]);
    return postgres_scan_execute(scan, postgres_scan_listed[has_tables], &params);
}

static int postgres_scan_visit_large(const struct postgres_scanner *scan, struct store_scanned *found, mesh_bytes key,
                                     uint64_t table)
{
    const char *query = table != 0 ? "SELECT value FROM mesh_table_rows WHERE id=$2 AND row=($1::bytea[])[1]"
                        : store_is_state(&found->row) ? "SELECT state FROM mesh_states WHERE " POSTGRES_OF
                                                      : "SELECT value FROM mesh_rows WHERE row=($1::bytea[])[1]";
    LOCAL_PARAMS(params);
    params_array(&params, PARAMS_BYTES);
    params_add_bytes(&params, key);
    params_number(&params, table);
    PGresult *result = postgres_scan_run(scan, query, &params);
    if (result == NULL)
        return MESH_ESYSTEM;
    const bool exists = pq.ntuples(result) == 1;
    if (exists)
        found->row.value = postgres_bytes(result, 0, 0);
    const int error = exists ? scan->visit(scan->context, found)
                             : store_explain(scan->why, "%s: a row has vanished from a snapshot", scan->p->name);
    pq.clear(result);
    return error;
}

static int postgres_scan_visit(const struct postgres_scanner *scan, const PGresult *result, int i)
{
    struct store_scanned found = {
        .of = {postgres_bytes(result, i, POSTGRES_SCAN_CAPABILITY), postgres_bytes(result, i, POSTGRES_SCAN_MODULE),
               postgres_bytes(result, i, POSTGRES_SCAN_ID)},
        .index = (uint32_t)postgres_number(result, i, POSTGRES_SCAN_INDEX),
        .version = {postgres_number(result, i, POSTGRES_SCAN_COUNT), postgres_number(result, i, POSTGRES_SCAN_LIFE)},
        .row = {(uint8_t)postgres_number(result, i, POSTGRES_SCAN_PART), postgres_bytes(result, i, POSTGRES_SCAN_NAME),
                postgres_bytes(result, i, POSTGRES_SCAN_VALUE), postgres_number(result, i, POSTGRES_SCAN_DUE)}};
    const mesh_bytes large = postgres_bytes(result, i, POSTGRES_SCAN_LARGE);
    return large.data != NULL
               ? postgres_scan_visit_large(scan, &found, large, postgres_number(result, i, POSTGRES_SCAN_TABLE))
               : scan->visit(scan->context, &found);
}

int postgres_scan(void *context, const struct store_scan_query *query, store_scan_fn visit, void *visit_context,
                  store_reason *why)
{
    struct postgres_scanner scan = {context, NULL, visit, visit_context, why};
    int error = postgres_connect(scan.p, &scan.conn, why);
    if (error)
        return error;
    scan.conn->limit_ms = scan.p->times.silent_ms * POSTGRES_LONG_FACTOR; /* a fetch may pass over many rows */
    error = postgres_scan_begin(&scan, query);
    for (int count = 1; error == MESH_OK && count > 0;) {
        PGresult *result = postgres_scan_run(&scan, POSTGRES_SCAN_FETCH, NULL);
        count = result != NULL ? pq.ntuples(result) : 0;
        error = result != NULL ? MESH_OK : MESH_ESYSTEM;
        for (int i = 0; i < count && error == MESH_OK; i++)
            error = postgres_scan_visit(&scan, result, i);
        pq.clear(result);
    }
    if (error == MESH_OK) /* End the transaction, so that a pooler can reuse its server connection. */
        error = postgres_scan_execute(&scan, "COMMIT", NULL);
    postgres_disconnect(scan.conn);
    return error;
}

/* ---- Clients ---- */

/* Counts the other clients, and the nodes among them. Any role sees the database, user and application of every
 * session, but the type and query of only its own. A node whose address sets another application_name is known by its
 * last commit. */
static const char postgres_scan_clients[] =
    "SELECT count(*), count(*) FILTER (WHERE application_name='mesh' OR query LIKE 'SELECT % mesh\\_commit%')"
    " FROM pg_stat_activity WHERE datname=current_database() AND usesysid IS NOT NULL"
    " AND coalesce(backend_type, 'client backend')='client backend' AND pid<>pg_backend_pid()"
    " AND application_name<>'" STORE_TRANSFER_NAME "'";

/* Detects a pooler, which gives its clients a process id of its own making instead of the backend's. */
static int postgres_scan_detect_pooler(struct postgres *p, bool *pooled, store_reason *why)
{
    struct postgres_scanner scan = {.p = p, .why = why};
    if (postgres_connect(p, &scan.conn, why) != MESH_OK)
        return MESH_ESYSTEM;
    PGresult *result = postgres_scan_run(&scan, "SELECT pg_backend_pid()::int8", NULL);
    if (result != NULL)
        *pooled = postgres_number(result, 0, 0) != (uint64_t)pq.backendPID(scan.conn->pq);
    postgres_disconnect(scan.conn);
    return postgres_end_query(result);
}

int postgres_count_clients(void *context, struct store_clients *clients, store_reason *why)
{
    store_reason failure = {0};
    PGresult *result = postgres_query(context, postgres_scan_clients, NULL, NULL, &failure);
    if (result == NULL && postgres_is_outage(&failure))
        return store_relay(why, &failure);
    clients->hidden = result == NULL;
    clients->all = result != NULL ? postgres_number(result, 0, 0) : 0;
    clients->nodes = result != NULL ? postgres_number(result, 0, 1) : 0;
    pq.clear(result);
    return postgres_scan_detect_pooler(context, &clients->pooled, why);
}
