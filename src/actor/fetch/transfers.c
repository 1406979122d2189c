/* The transfers of a node, and its engine: see transfers.h. */
#include "actor/fetch/transfers.h"

#include <assert.h>
#include <stdlib.h>

#include <mesh/version.h>

#include "actor/fetch/fetch.h"
#include "actor/fetch/transfer.h"
#include "actor/fetch/waiters.h"
#include "actor/runtime/runtime.h"
#include "base/util/alloc.h"

struct fetches *transfers_create(struct runtime *rt, struct services *services)
{
    struct fetches *f = must_malloc(sizeof *f);
    *f = (struct fetches){.runtime = rt,
                          .services = services,
                          .lane_bytes = TRANSFER_LANE_BYTES,
                          .response_max = pressure_fit(&rt->pressure, TRANSFER_RESPONSE_BYTES),
                          .process_max = FETCHES_MAX,
                          .log_retry = LOG_LIMIT(10),
                          .log_failed = LOG_LIMIT(10),
                          .log_held = LOG_LIMIT(10),
                          .log_dropped = LOG_LIMIT(10)};
    pthread_mutex_init(&f->engine_lock, NULL);
    pthread_mutex_init(&f->servers_lock, NULL);
    pthread_mutex_init(&f->lock, NULL);
    list_init(&f->starved);
    waiters_init(f);
    return f;
}

void transfers_stop(struct fetches *f)
{
    if (atomic_load_explicit(&f->has_engine, memory_order_acquire))
        f->engine.destroy(f->engine.context);
}

void transfers_destroy(struct fetches *f)
{
    waiters_fini(f);
    assert(f->lanes.count == 0 && f->open == 0 && f->waiting == 0 && f->response_bytes == 0);
    assert(list_is_empty(&f->starved) && f->overdrafts[0] == 0 && f->overdrafts[1] == 0);
    hash_table_fini(&f->lanes, NULL);
    pthread_mutex_destroy(&f->lock);
    pthread_mutex_destroy(&f->engine_lock);
    pthread_mutex_destroy(&f->servers_lock);
    free(f);
}

void transfers_set_engine(struct fetches *f, const struct transfer_engine *engine)
{
    f->engine = *engine;
    atomic_store_explicit(&f->has_engine, true, memory_order_release);
}

int transfers_open_engine(struct fetches *f, mesh_reason *why)
{
    struct web_engine *web = NULL;
    pthread_mutex_lock(&f->engine_lock);
    const bool has_engine = atomic_load_explicit(&f->has_engine, memory_order_acquire);
    const int rc = has_engine ? MESH_OK : web_engine_create("mesh/" MESH_VERSION_STRING, &web, why);
    if (web != NULL)
        transfers_set_engine(f, &(struct transfer_engine){web_engine_start, web_engine_cancel, web_engine_resume,
                                                          web_engine_destroy, web});
    pthread_mutex_unlock(&f->engine_lock);
    return rc;
}

void transfers_read_stats(struct fetches *f, mesh_stats *stats)
{
    pthread_mutex_lock(&f->lock);
    stats->open_transfers = f->open;
    stats->waiting_transfers = f->waiting;
    pthread_mutex_unlock(&f->lock);
}
