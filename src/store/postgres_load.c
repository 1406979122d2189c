/* Loads of the PostgreSQL store. Each query runs on the caller's thread, with a connection from
 * a small pool. */
#include <stdlib.h>

#include "base/alloc.h"
#include "base/load.h"
#include "store/postgres_schema.h"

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

/* By whether the role can read tables. */
static const char *const postgres_rows[] = {POSTGRES_ROWS("NULL::int8"), "SELECT * FROM mesh_load($1, $2, $3)"};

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
#define POSTGRES_LARGE_ROWS(generation)                                                                                \
    "SELECT 1::int8, count, life, 0::int8, ''::bytea, state, note, " generation                                        \
    " FROM mesh_states s WHERE " POSTGRES_OF                                                                           \
    " UNION ALL SELECT 1, 0, 0, part, name, value, due, NULL FROM mesh_rows WHERE " POSTGRES_OF                        \
    " AND " POSTGRES_OTHER_PARTS                                                                                       \
    " UNION ALL SELECT 1, 0, 0, part, name, value, due, NULL FROM mesh_rows WHERE row=($1::bytea[])[2]"                \
    " UNION ALL SELECT 1, 0, 0, m.*, NULL FROM " POSTGRES_SOME_MARKS " m"                                              \
    " UNION ALL SELECT 1, 0, 0, k.*, NULL FROM " POSTGRES_SOME_KEYS " k"

static const char *const postgres_large_rows[] = {POSTGRES_LARGE_ROWS("NULL::int8"),
                                                  POSTGRES_LARGE_ROWS(POSTGRES_GENERATION)};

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
    shared->result = postgres_query(p, postgres_rows[p->tables.can_read], postgres_fill_loads, loads, &shared->why);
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

static void postgres_deliver_generation(uint64_t generation, store_row_fn row, void *context)
{
    uint8_t value[STORE_GENERATION_BYTES];
    store_le64(value, generation);
    row(context, &(struct store_row){.part = STORE_GENERATION, .name = mesh_str(""), .value = {value, sizeof value}});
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
        if (pq.getisnull(result, i, 7) == 0)
            postgres_deliver_generation(postgres_number(result, i, 7), row, context);
    }
    loaded.more_keys = loaded.more_keys || omitted;
    store_report_omitted(&loaded, row, context);
}

static int postgres_load_large(struct postgres *p, const struct store_id *of, struct store_version *version,
                               store_row_fn row, void *context, mesh_reason *why)
{
    PGresult *result = postgres_query(p, postgres_large_rows[p->tables.can_read], postgres_fill_large_load, of, why);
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
