/* The thread of the PostgreSQL store that removes the rows in gaps (sql/tables_schema.sql), and the writers of
 * killed nodes.
 *
 * It polls, because nodes without tables and nodes that have ended leave gaps too. All progress is in the database, so
 * any node continues the work of another. A sweep is one short transaction on a connection of the pool. After each the
 * thread pauses for as long as the sweep took, which leaves the server and the swept table to the commits half of the
 * time. */
#include "base/util/log/log.h"
#include "base/util/threads/simulation.h"
#include "base/util/threads/wait.h"
#include "store/postgres/postgres_fence.h"
#include "store/postgres/postgres_pool.h"
#include "store/postgres/postgres_tables.h"

enum {
    POSTGRES_SWEEP_ROWS = 2000,
    POSTGRES_SWEEP_WRITERS_MS = 24 * 60 * 60 * 1000,
    POSTGRES_SWEEP_FAILURES = 3, /* this many failures in a row are logged; fewer accompany every failover */
};

/* Runs one sweep, and returns whether it has removed anything. *failures counts the failures in a row. */
static bool postgres_sweep_gaps(struct postgres *p, uint64_t *failures)
{
    store_reason why = {0};
    LOCAL_PARAMS(params);
    params_number(&params, POSTGRES_SWEEP_ROWS);
    PGresult *result = postgres_query(p, "SELECT * FROM mesh_sweep($1)", &params, NULL, &why);
    const bool has_swept = result != NULL && postgres_number(result, 0, 0) != 0;
    *failures = result != NULL ? 0 : *failures + 1;
    pq.clear(result);
    if (*failures == POSTGRES_SWEEP_FAILURES)
        store_log(atomic_load_explicit(&p->store, memory_order_acquire), MESH_LOG_WARN,
                  "store cannot remove deleted rows of tables; retrying", log_bytes("why", mesh_str(why.text)));
    return has_swept;
}

/* Waits for pause_ms. Returns false if the store closes. */
static bool postgres_sweeper_pause(struct postgres *p, uint64_t pause_ms)
{
    const uint64_t until_ms = os_now_ms() + pause_ms;
    pthread_mutex_lock(&p->lock);
    while (!p->sweeper.stopping && os_now_ms() < until_ms)
        postgres_sleep(&p->sweeper.stopped, &p->lock, until_ms);
    const bool proceeds = !p->sweeper.stopping;
    pthread_mutex_unlock(&p->lock);
    return proceeds;
}

static void postgres_sweeper_run(void *arg)
{
    struct postgres *p = arg;
    uint64_t failures = 0, writers_ms = 0;
    for (uint64_t pause_ms = p->times.sweep_ms; postgres_sweeper_pause(p, pause_ms);) {
        const uint64_t began_ms = os_now_ms();
        const bool has_swept = p->tables.can_write && postgres_sweep_gaps(p, &failures);
        if (began_ms >= writers_ms) {
            postgres_expire_writers(p);
            writers_ms = began_ms + POSTGRES_SWEEP_WRITERS_MS;
        }
        pause_ms = has_swept ? os_now_ms() - began_ms : p->times.sweep_ms;
    }
}

int postgres_sweeper_start(struct postgres *p, store_reason *why)
{
    const struct threads_options one = {.name = "mesh-sweeper", .max = 1};
    wait_init_cond(&p->sweeper.stopped);
    threads_init(&p->sweeper.thread, &one);
    p->sweeper.is_started = true;
    struct simulation *simulation = simulation_here();
    simulation_set(NULL); /* a real server needs a real thread */
    const int error = threads_run(&p->sweeper.thread, postgres_sweeper_run, p);
    simulation_set(simulation);
    return error ? store_explain(why, "%s: cannot start a thread", p->name) : MESH_OK;
}

void postgres_sweeper_stop(struct postgres *p)
{
    if (!p->sweeper.is_started)
        return;
    pthread_mutex_lock(&p->lock);
    p->sweeper.stopping = true;
    pthread_cond_signal(&p->sweeper.stopped);
    pthread_mutex_unlock(&p->lock);
    threads_fini(&p->sweeper.thread);
    pthread_cond_destroy(&p->sweeper.stopped);
}
