/* Read path of the PostgreSQL store: loads and listings. Each query runs on the caller's thread, with a connection from
 * a small pool. */
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "store/postgres.h"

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
 * A query costs the server more than its rows do, so loads are batched. They queue while POSTGRES_QUERIES_MAX queries
 * are in flight. The next free caller queries for the queued loads, and each load reads its rows from the shared
 * result. A process with many rows is loaded again by a query of its own, which limits only its marks and keys. */

enum {
    POSTGRES_QUERIES_MAX = 4,
    POSTGRES_LOADS_MAX = 64,
    POSTGRES_ROWS_MAX = STORE_KEYS_LOADED + 1, /* per process in a batch, without the state */
};

struct postgres_load_result {
    PGresult *result; /* NULL on failure, with why */
    mesh_reason why;
    unsigned refs;
};

struct postgres_load_request {
    struct postgres_load_request *next;
    const struct store_id *of;
    uint64_t n; /* 1-based position in the query; 0 while it is queued */
    struct postgres_load_result *shared;
};

static void postgres_fill_loads(struct params *params, const void *context)
{
    params_array(params, PARAMS_BYTES);
    for (const struct postgres_load_request *load = context; load != NULL; load = load->next) {
        uint8_t key[POSTGRES_KEY_BYTES];
        postgres_key(load->of, key);
        params_add_bytes(params, (mesh_bytes){key, sizeof key});
    }
    params_number(params, POSTGRES_ROWS_MAX);
    params_number(params, STORE_KEY_BYTES_LOADED);
}

/* The first $2 rows that match a condition. Keys beyond $3 bytes have no value. The order keeps the planner on the
 * index mesh_rows_process, and so does the subquery, which hides the limit's size. */
#define POSTGRES_SOME_ROWS(condition)                                                                                  \
    "(SELECT part, name, CASE WHEN part<>4 OR sum(CASE part WHEN 4 THEN length(value) ELSE 0 END)"                     \
    "  OVER (ROWS UNBOUNDED PRECEDING)<=$3 THEN value END AS value, due"                                               \
    " FROM (SELECT * FROM mesh_rows WHERE " condition " ORDER BY due LIMIT (SELECT $2)) f)"

/* The lateral joins force a lookup by key, regardless of the planner's size estimates. */
static const char postgres_rows[] =
    "SELECT k.n, s.count, s.life, 0::int8, ''::bytea, s.state, s.note"
    " FROM unnest($1::bytea[]) WITH ORDINALITY k(key, n)"
    " CROSS JOIN LATERAL (SELECT * FROM mesh_states WHERE key=k.key LIMIT 1) s"
    " UNION ALL SELECT k.n, 0, 0, r.* FROM unnest($1::bytea[]) WITH ORDINALITY k(key, n)"
    " CROSS JOIN LATERAL " POSTGRES_SOME_ROWS("key=k.key") " r ORDER BY 1";

/* $1 has the keys of the process and of its mark with an empty name. */
static void postgres_fill_large_load(struct params *params, const void *context)
{
    uint8_t process[POSTGRES_KEY_BYTES], mark[POSTGRES_KEY_BYTES];
    postgres_key(context, process);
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

/* The columns are those of postgres_rows. The second branch uses the index mesh_rows_others. */
static const char postgres_large_rows[] =
    "SELECT 1::int8, count, life, 0::int8, ''::bytea, state, note FROM mesh_states WHERE " POSTGRES_OF
    " UNION ALL SELECT 1, 0, 0, part, name, value, due FROM mesh_rows WHERE " POSTGRES_OF " AND " POSTGRES_OTHER_PARTS
    " UNION ALL SELECT 1, 0, 0, part, name, value, due FROM mesh_rows WHERE row=($1::bytea[])[2]"
    " UNION ALL SELECT 1, 0, 0, m.* FROM " POSTGRES_SOME_MARKS " m"
    " UNION ALL SELECT 1, 0, 0, k.* FROM " POSTGRES_SOME_KEYS " k";

/* Dequeues up to POSTGRES_LOADS_MAX loads, and numbers them. The lock must be held. */
static struct postgres_load_request *postgres_dequeue_loads(struct postgres *p)
{
    struct postgres_load_request *first = p->loads, *end = first;
    for (end->n = 1; end->next != NULL && end->n < POSTGRES_LOADS_MAX; end = end->next)
        end->next->n = end->n + 1;
    p->loads = end->next;
    if (p->loads == NULL)
        p->loads_tail = &p->loads;
    end->next = NULL;
    return first;
}

/* Runs one query for queued loads, and attaches the result to each. Releases the held lock during the query. */
static void postgres_run_loads(struct postgres *p)
{
    struct postgres_load_request *loads = postgres_dequeue_loads(p);
    p->queries++;
    pthread_mutex_unlock(&p->lock);
    struct postgres_load_result *shared = must_calloc(1, sizeof *shared);
    shared->result = postgres_query(p, postgres_rows, postgres_fill_loads, loads, &shared->why);
    pthread_mutex_lock(&p->lock);
    for (; loads != NULL; loads = loads->next, shared->refs++)
        loads->shared = shared;
    p->queries--;
    pthread_cond_broadcast(&p->query_done);
}

/* Removes a load that no query has taken. The lock must be held. */
static void postgres_unqueue_load(struct postgres *p, const struct postgres_load_request *load)
{
    struct postgres_load_request **link = &p->loads;
    while (*link != load)
        link = &(*link)->next;
    *link = load->next;
    if (load->next == NULL)
        p->loads_tail = link;
}

/* Waits until the load has a result. It fails if it stays in the queue for too long; a query has its own deadline. */
static int postgres_await(struct postgres *p, struct postgres_load_request *load, mesh_reason *why)
{
    const struct postgres_wait wait = postgres_wait_begin(0);
    int error = MESH_OK;
    pthread_mutex_lock(&p->lock);
    *p->loads_tail = load;
    p->loads_tail = &load->next;
    while (load->shared == NULL && error == MESH_OK) {
        if (p->loads != NULL && p->queries < POSTGRES_QUERIES_MAX)
            postgres_run_loads(p);
        else
            postgres_sleep(&p->query_done, &p->lock, postgres_now_ms() + STORE_GIVE_UP_POLL_MS);
        if (load->n == 0)
            error = postgres_wait_check(p, &wait, why);
    }
    if (error)
        postgres_unqueue_load(p, load);
    pthread_mutex_unlock(&p->lock);
    return error;
}

static void postgres_release(struct postgres *p, struct postgres_load_result *shared)
{
    pthread_mutex_lock(&p->lock);
    const bool last = --shared->refs == 0;
    pthread_mutex_unlock(&p->lock);
    if (!last)
        return;
    pq.clear(shared->result);
    free(shared);
}

/* Returns the index of the first result row whose load number is at least n. */
static int postgres_find_rows(const PGresult *result, uint64_t n)
{
    int low = 0, high = pq.ntuples(result);
    while (low < high) {
        const int middle = low + (high - low) / 2;
        if (postgres_number(result, middle, 0) < n)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Delivers the rows of a result from `first` up to `end`. */
static void postgres_deliver_rows(const PGresult *result, int first, int end, struct store_version *version,
                                  store_row_fn row, void *context)
{
    struct store_loaded loaded = {0};
    bool omitted = false;
    *version = (struct store_version){0};
    for (int i = first; i < end; i++) {
        const struct store_row found = {.part = (uint8_t)postgres_number(result, i, 3),
                                        .name = postgres_bytes(result, i, 4),
                                        .value = postgres_bytes(result, i, 5),
                                        .due_ms = postgres_number(result, i, 6)};
        if (postgres_number(result, i, 1) != 0)
            *version = (struct store_version){postgres_number(result, i, 1), postgres_number(result, i, 2)};
        if (found.value.data == NULL)
            omitted = omitted || found.part == STORE_KEY;
        else if (store_admit_row(&loaded, &found))
            row(context, &found);
    }
    loaded.more_keys = loaded.more_keys || omitted;
    store_report_omitted(&loaded, row, context);
}

static int postgres_load_large(struct postgres *p, const struct store_id *of, struct store_version *version,
                               store_row_fn row, void *context, mesh_reason *why)
{
    PGresult *result = postgres_query(p, postgres_large_rows, postgres_fill_large_load, of, why);
    if (result == NULL)
        return MESH_ESYSTEM;
    postgres_deliver_rows(result, 0, pq.ntuples(result), version, row, context);
    pq.clear(result);
    return MESH_OK;
}

int postgres_load(void *context, const struct store_id *of, struct store_version *version, store_row_fn row,
                  void *row_context, mesh_reason *why)
{
    struct postgres_load_request load = {.of = of};
    postgres_log_findings(context); /* a node's start loads its system rows */
    if (postgres_await(context, &load, why) != MESH_OK)
        return MESH_ESYSTEM;
    const PGresult *result = load.shared->result;
    if (result == NULL) {
        *why = load.shared->why;
        postgres_release(context, load.shared);
        return MESH_ESYSTEM;
    }
    const int first = postgres_find_rows(result, load.n), end = postgres_find_rows(result, load.n + 1);
    const bool complete = end - first <= POSTGRES_ROWS_MAX; /* one of them is the state */
    if (complete)
        postgres_deliver_rows(result, first, end, version, row, row_context);
    postgres_release(context, load.shared);
    return complete ? MESH_OK : postgres_load_large(context, of, version, row, row_context, why);
}

const char *postgres_check_loads(struct postgres *p)
{
    pthread_mutex_lock(&p->lock);
    struct postgres_load_request **link = &p->loads;
    while (*link != NULL && (*link)->shared == NULL)
        link = &(*link)->next;
    const bool queue_ok = *link == NULL && link == p->loads_tail && p->queries <= POSTGRES_QUERIES_MAX;
    const bool pool_ok =
        p->pool.idle_count <= POSTGRES_POOL_MAX && p->pool.used_count <= POSTGRES_POOL_MAX - p->pool.idle_count;
    pthread_mutex_unlock(&p->lock);
    if (!queue_ok)
        return "PostgreSQL: the queue holds the unsent loads, and queries stay within their limit";
    return pool_ok ? NULL : "PostgreSQL: idle and used connections fit the pool";
}

/* ---- Due work ---- */

static void postgres_fill_due(struct params *params, const void *context)
{
    const struct store_due_query *query = context;
    uint8_t key[POSTGRES_KEY_BYTES] = {0}, shards[STORE_SHARDS / 8] = {0};
    if (query->after != NULL)
        postgres_key(&query->after->of, key);
    for (uint32_t shard = 0; shard < STORE_SHARDS; shard++)
        if (store_has_shard(query->shards, (uint16_t)shard))
            shards[shard / 8] |= (uint8_t)(1 << shard % 8);
    params_number(params, postgres_home(query->capability));
    params_number(params, query->after != NULL ? query->after->due_ms : 1);
    params_number(params, query->until_ms < INT64_MAX ? query->until_ms : INT64_MAX);
    params_number(params, query->limit);
    params_array(params, PARAMS_BYTES);
    params_add_bytes(params, (mesh_bytes){key, sizeof key});
    params_add_bytes(params, (mesh_bytes){shards, sizeof shards});
}

/* Adds the names to the result d. */
#define POSTGRES_NAMED(d)                                                                                              \
    "SELECT d.due, s.module, s.id FROM (" d ") d"                                                                      \
    " CROSS JOIN LATERAL (SELECT module, id FROM mesh_states WHERE key=d.key LIMIT 1) s ORDER BY d.due, d.key"

/* Only the earliest row of a process counts, and ties are ordered by key. The subquery's LIMIT stops PostgreSQL from
 * scanning all other processes' rows first. It runs after the grouping, because a million keys may expire together. */
static const char postgres_due[] =
    POSTGRES_NAMED("SELECT due, key FROM (SELECT due, key, shard FROM mesh_rows WHERE " POSTGRES_DUE_RANGE
                   "   AND (due, key)>((SELECT $2), ($5::bytea[])[1]) ORDER BY due, key" POSTGRES_IN_INDEX_ORDER ") r"
                   " WHERE get_bit(($5::bytea[])[2], shard)=1 GROUP BY due, key HAVING due="
                   "  (SELECT e.due FROM mesh_rows e WHERE e.key=r.key AND e.due>0 ORDER BY e.due LIMIT 1)"
                   " ORDER BY due, key LIMIT $4");

/* Like postgres_due, for posts (part 1) only. Their times span those of all keys, so it reads mesh_rows_others. */
static const char postgres_posts[] = POSTGRES_NAMED(
    "SELECT min(due) AS due, key FROM"
    "  (SELECT home, due, key, shard FROM mesh_rows WHERE part=1 ORDER BY key" POSTGRES_IN_INDEX_ORDER ") r"
    " WHERE home=$1 AND (due, key)>($2, ($5::bytea[])[1]) AND due<=$3 AND get_bit(($5::bytea[])[2], shard)=1"
    " GROUP BY key ORDER BY 1, 2 LIMIT $4");

int postgres_list_due(void *context, const struct store_due_query *query, store_due_fn due, void *due_context,
                      mesh_reason *why)
{
    PGresult *result =
        postgres_query(context, query->posts ? postgres_posts : postgres_due, postgres_fill_due, query, why);
    if (result == NULL)
        return MESH_ESYSTEM;
    for (int i = 0; i < pq.ntuples(result); i++)
        due(due_context,
            &(struct store_due){{query->capability, postgres_bytes(result, i, 1), postgres_bytes(result, i, 2)},
                                postgres_number(result, i, 0)});
    pq.clear(result);
    return MESH_OK;
}

/* ---- Ids ---- */

/* Parameters of the query for a capability's next module. With module.data NULL, it finds the first. */
static void postgres_fill_module(struct params *params, const void *context)
{
    const struct store_id *of = context;
    params_array(params, PARAMS_BYTES);
    params_add_bytes(params, of->capability);
    params_add_bytes(params, of->module);
}

struct postgres_ids {
    struct store_id from; /* from.id is the inclusive lower bound */
    mesh_bytes prefix;    /* required prefix of the ids */
    uint32_t max;
};

static void postgres_fill_ids(struct params *params, const void *context)
{
    const struct postgres_ids *ids = context;
    uint8_t last[POSTGRES_ID_PREFIX_BYTES];
    memset(last, 0xff, sizeof last);
    if (ids->prefix.len > 0)
        memcpy(last, ids->prefix.data, ids->prefix.len < sizeof last ? ids->prefix.len : sizeof last);
    params_array(params, PARAMS_BYTES);
    params_add_bytes(params, ids->from.capability);
    params_add_bytes(params, ids->from.module);
    params_add_not_null(params, ids->from.id);
    params_add_bytes(params, (mesh_bytes){last, sizeof last});
    params_add_not_null(params, ids->prefix);
    params_number(params, ids->max);
}

/* The index suffices, unless the bounds are longer than its prefix of an id. */
#define POSTGRES_IDS(longer)                                                                                           \
    "SELECT id FROM mesh_states WHERE capability=($1::bytea[])[1] AND module=($1::bytea[])[2]"                         \
    " AND " POSTGRES_ID_PREFIX " BETWEEN substr(($1::bytea[])[3], 1, 1000) AND ($1::bytea[])[4]"                       \
    " AND state IS NOT NULL" longer " ORDER BY " POSTGRES_ID_PREFIX ", id LIMIT $2"

static const char postgres_all_ids[] = POSTGRES_IDS("");
static const char postgres_long_ids[] =
    POSTGRES_IDS(" AND id>=($1::bytea[])[3] AND substr(id, 1, length(($1::bytea[])[5]))=($1::bytea[])[5]");

/* Lists the ids of one module, at most *max, and subtracts their number from *max. */
static int postgres_list_module(struct postgres *p, const struct store_ids_query *query, mesh_bytes module,
                                uint32_t *max, store_id_fn id, void *id_context, mesh_reason *why)
{
    const struct store_id *like = query->like, *after = query->after;
    struct postgres_ids ids = {{like->capability, module, like->id}, like->id, *max};
    const int order = after != NULL ? bytes_compare(module, after->module) : 1;
    char *next = NULL;
    if (order < 0)
        return MESH_OK;
    if (order == 0 && bytes_compare(after->id, like->id) >= 0) {
        next = must_copy(after->id.data, after->id.len); /* the next possible id has a NUL appended */
        ids.from.id = (mesh_bytes){next, after->id.len + 1};
    }
    const bool is_long = ids.from.id.len > POSTGRES_ID_PREFIX_BYTES || ids.prefix.len > POSTGRES_ID_PREFIX_BYTES;
    PGresult *result = postgres_query(p, is_long ? postgres_long_ids : postgres_all_ids, postgres_fill_ids, &ids, why);
    free(next);
    if (result == NULL)
        return MESH_ESYSTEM;
    for (int i = 0; i < pq.ntuples(result); i++)
        id(id_context, &(struct store_id){like->capability, module, postgres_bytes(result, i, 0)});
    *max -= (uint32_t)pq.ntuples(result);
    pq.clear(result);
    return MESH_OK;
}

int postgres_list_ids(void *context, const struct store_ids_query *query, store_id_fn id, void *id_context,
                      mesh_reason *why)
{
    struct store_id at = {.capability = query->like->capability};
    PGresult *result = NULL;
    uint32_t max = query->limit;
    int error = MESH_OK;
    if (query->like->module.data != NULL)
        return postgres_list_module(context, query, query->like->module, &max, id, id_context, why);
    for (bool more = true; more && max > 0 && error == MESH_OK;) {
        PGresult *next =
            postgres_query(context,
                           "SELECT module FROM mesh_states WHERE capability=($1::bytea[])[1]"
                           " AND (($1::bytea[])[2] IS NULL OR module>($1::bytea[])[2]) ORDER BY module LIMIT 1",
                           postgres_fill_module, &at, why);
        pq.clear(result);
        result = next;
        more = result != NULL && pq.ntuples(result) > 0;
        if (more)
            at.module = postgres_bytes(result, 0, 0);
        error = result == NULL ? MESH_ESYSTEM
                : more         ? postgres_list_module(context, query, at.module, &max, id, id_context, why)
                               : MESH_OK;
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

int postgres_list_capabilities(void *context, store_name_fn name, void *name_context, mesh_reason *why)
{
    PGresult *result = postgres_query(context, postgres_capabilities, NULL, NULL, why);
    if (result == NULL)
        return MESH_ESYSTEM;
    for (int i = 0; i < pq.ntuples(result); i++)
        name(name_context, postgres_bytes(result, i, 0));
    pq.clear(result);
    return MESH_OK;
}
