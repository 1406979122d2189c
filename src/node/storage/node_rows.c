/* Reads and writes the rows of the node table, on a helper thread: see node_rows.h. */
#include "node/storage/node_rows.h"

#include <stdlib.h>

#include <mesh/pattern.h>

#include "actor/runtime/scheduler/background.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/load.h"
#include "base/util/minmax.h"
#include "net/discovery/node_table_io.h"
#include "net/distribution/codec/names.h"
#include "store/system_rows.h"

enum { NODE_ROWS_KEY_BYTES = 8, NODE_ROWS_WRITE_MS = 2000 };

struct node_rows {
    struct node_table_access access; /* must be first */
    struct background job;
    struct store *store;
    uint64_t previous_ns; /* job.ended_ns when the last round began; only worker 0 uses it */
};

static bool node_rows_decode(const struct store_row *stored, struct node_row *row)
{
    const mesh_term value = {stored->value.data, stored->value.len, NULL};
    if (stored->name.len != NODE_ROWS_KEY_BYTES || mesh_term_check(value.data, value.len, NULL, NULL) != MESH_OK)
        return false;
    row->key = load_be64(stored->name.data);
    return mesh_match(value, "{~u, ~s, ~s, ~u, ~o}", &row->renewal, row->name, row->endpoint.address,
                      &row->endpoint.port, &row->is_passive) == MESH_OK &&
           names_valid_discovered(mesh_str(row->name));
}

static int node_rows_save(const struct node_table_round *round, const struct store_try *loaded)
{
    const struct node_row *own = &round->own;
    LOCAL_BUF(value);
    int rc = mesh_build(&value, "{~u, ~s, ~s, ~u, ~o}", own->renewal, (const char *)own->name,
                        (const char *)own->endpoint.address, own->endpoint.port, own->is_passive);
    if (rc != MESH_OK)
        return rc;
    const uint32_t count = round->expired_count + 1;
    struct store_row *rows = must_calloc(count, sizeof *rows);
    uint8_t(*keys)[NODE_ROWS_KEY_BYTES] = must_calloc(count, sizeof *keys);
    for (uint32_t i = 0; i < count; i++) {
        store_be64(keys[i], i == 0 ? own->key : round->expired[i - 1]);
        rows[i] = (struct store_row){.part = STORE_NODE, .name = {keys[i], sizeof keys[i]}};
    }
    rows[0].value = mesh_buf_bytes(&value);
    rc = system_rows_save_nodes(loaded->store, loaded->save.expected, rows, count,
                                clock_now_ns() + NODE_ROWS_WRITE_MS * NS_PER_MS);
    free(keys);
    free(rows);
    return rc;
}

static int node_rows_change(void *context, const struct store_try *loaded)
{
    struct node_table_round *round = context;
    free(round->rows);
    round->rows = must_calloc(min_u64(loaded->count, NODE_TABLE_ROWS_MAX) + 1, sizeof *round->rows);
    round->count = 0;
    for (uint32_t i = 0; i < loaded->count && round->count < NODE_TABLE_ROWS_MAX; i++)
        round->count += node_rows_decode(&loaded->rows[i], &round->rows[round->count]);
    return round->renews ? node_rows_save(round, loaded) : MESH_OK;
}

static int node_rows_run(struct background *job)
{
    struct node_rows *n = container_of(job, struct node_rows, job);
    n->access.round.outcome = store_edit(n->store, &(struct store_edit_plan){.of = system_rows_nodes_id,
                                                                             .parts = 1U << STORE_NODE,
                                                                             .load = system_rows_read,
                                                                             .change = node_rows_change,
                                                                             .context = &n->access.round,
                                                                             .tries = 1});
    return n->access.round.outcome;
}

static void node_rows_begin(struct node_table_access *access)
{
    struct node_rows *n = (struct node_rows *)access;
    access->round.outcome = MESH_ESYSTEM; /* the outcome if the job gets no thread */
    n->previous_ns = atomic_load(&n->job.ended_ns);
    background_request(&n->job, 0);
}

/* job.ended_ns is stored after the round's result, so loading it also acquires that result. */
static bool node_rows_has_ended(const struct node_table_access *access)
{
    const struct node_rows *n = (const struct node_rows *)access;
    return atomic_load(&n->job.ended_ns) != n->previous_ns;
}

struct node_table_access *node_rows_create(struct runtime *rt, struct store *store)
{
    /* The job does not retry. The discovery source repeats a failed round itself, and owns the round's data in
     * between. */
    static const struct background_type type = {.name = "node table", .run = node_rows_run};
    if (store == NULL || !store_is_database(store))
        return NULL;
    struct node_rows *n = must_calloc(1, sizeof *n);
    n->access.begin = node_rows_begin;
    n->access.has_ended = node_rows_has_ended;
    n->store = store;
    background_init(&n->job, rt, &type);
    return &n->access;
}

void node_rows_destroy(struct node_table_access *access)
{
    if (access != NULL)
        free(access->round.rows);
    free(access);
}
