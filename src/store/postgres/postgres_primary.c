/* Failover of the PostgreSQL store: see postgres_primary.h.
 *
 * All connections lead to one server, which only the monitor thread changes. It searches when a connection is needed,
 * when a statement stalls, and periodically while nothing is committed, because a deposed primary still serves loads.
 * It does not search while commits succeed. A change of server increases the generation, which ends all waits for the
 * old one. Between searches, the monitor trims the pool. */
#include "store/postgres/postgres_primary.h"

#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/log/log.h"
#include "base/util/threads/simulation.h"
#include "base/util/threads/wait.h"
#include "store/postgres/postgres.h"
#include "store/postgres/postgres_pool.h"
#include "store/postgres/postgres_probe.h"
#include "store/postgres/postgres_search.h"

bool postgres_is_current(const struct postgres *p, const struct postgres_conn *conn)
{
    return conn->generation == atomic_load_explicit(&p->primary.generation, memory_order_relaxed);
}

void postgres_require_id(struct postgres *p, uint64_t id)
{
    pthread_mutex_lock(&p->lock);
    p->primary.expected.has_id = true;
    p->primary.expected.id = id;
    for (int i = 0; i < POSTGRES_WRITERS; i++)
        p->primary.expected.writers[i] = p->writers[i].number;
    pthread_mutex_unlock(&p->lock);
}

void postgres_request_search(struct postgres *p)
{
    pthread_mutex_lock(&p->lock);
    p->primary.is_requested = true;
    pthread_cond_signal(&p->primary.requested);
    pthread_mutex_unlock(&p->lock);
}

/* ---- The monitor ---- */

static uint64_t postgres_count_batches(const struct postgres *p)
{
    uint64_t count = 0;
    for (int i = 0; i < POSTGRES_WRITERS; i++)
        count += atomic_load_explicit(&p->writers[i].batch, memory_order_relaxed);
    return count;
}

/* Waits up to times.idle_ms for a request, and returns whether a search is due. The lock must be held. */
static bool postgres_await_request(struct postgres *p)
{
    struct postgres_primary *primary = &p->primary;
    const uint64_t batches = postgres_count_batches(p), until_ms = os_now_ms() + p->times.idle_ms;
    while (!primary->closing && !primary->is_requested && os_now_ms() < until_ms)
        postgres_sleep(&primary->requested, &p->lock, until_ms);
    const bool is_due = primary->is_requested || (primary->has_several_hosts && postgres_count_batches(p) == batches);
    primary->is_requested = false;
    return is_due && !primary->closing;
}

/* Whether the store moves to a server that a search has found. A copy of the database on another host replaces the
 * server in use only if a connection has failed, and not because that server is slow. The lock must be held. */
static bool postgres_may_move(const struct postgres_primary *primary, const struct postgres_server *found)
{
    const struct postgres_server *current = &primary->expected.current;
    return primary->seekers > 0 || found->system == current->system ||
           (strcmp(found->address.host, current->address.host) == 0 &&
            strcmp(found->address.port, current->address.port) == 0);
}

/* Records the result of a search, and returns whether the server has changed. Takes *conn if a thread waits for one.
 * The lock must be held. */
static bool postgres_record_found(struct postgres_primary *primary, const struct postgres_server *found,
                                  struct postgres_conn **conn)
{
    struct postgres_server *current = &primary->expected.current;
    const bool moves =
        !postgres_is_same_server(found, current) || !postgres_is_same_address(&found->address, &current->address);
    if (moves && !postgres_may_move(primary, found))
        return false;
    /* A probe that could not read the timeline does not erase an earlier answer. */
    if (moves || found->timeline != 0 || current->system == 0)
        *current = *found;
    primary->generation += moves;
    primary->succeeded = primary->begun;
    (*conn)->generation = primary->generation;
    if (primary->seekers > 0) {
        struct postgres_conn *unused = primary->spare;
        primary->spare = *conn;
        *conn = unused;
    }
    return moves;
}

/* Runs one search for the primary. has_failed says that a connection has failed. If none has, the address in use stays
 * a candidate even if its host name no longer resolves to it, so that a name with rotating addresses does not interrupt
 * every slow statement. */
static void postgres_run_search(struct postgres *p, struct postgres_expected *expected, bool has_failed,
                                struct postgres_hosts *hosts)
{
    struct postgres_primary *primary = &p->primary;
    struct postgres_server found;
    store_reason why = {0};
    postgres_list_hosts(p->where, hosts);
    if (!has_failed && hosts->listed > 0 && expected->current.started_us != 0)
        postgres_add_address(hosts, &expected->current.address);
    expected->target = hosts->target;
    for (int i = 0; i < POSTGRES_WRITERS; i++)
        expected->batches[i] = atomic_load_explicit(&p->writers[i].batch, memory_order_relaxed);
    struct postgres_conn *conn = postgres_search(p, hosts, expected, &found, &why);

    pthread_mutex_lock(&p->lock);
    if (conn != NULL) {
        primary->expected.target = hosts->target;
        primary->connect_ms = hosts->connect_ms;
        primary->has_several_hosts = hosts->listed > 1;
    } else {
        primary->why = why;
    }
    const bool moved = conn != NULL && postgres_record_found(primary, &found, &conn);
    struct store *store = atomic_load_explicit(&p->store, memory_order_acquire);
    /* Counted under the lock, so that no commit to the new server precedes it. */
    if (store != NULL && postgres_is_replaced(&expected->current, &primary->expected.current))
        store_count_replacement(store);
    else if (store != NULL && moved)
        store_count_reconnect(store);
    primary->ended = primary->begun;
    pthread_cond_broadcast(&primary->searched);
    pthread_mutex_unlock(&p->lock);
    postgres_disconnect(conn);
    if (moved && expected->current.started_us != 0)
        store_log(atomic_load_explicit(&p->store, memory_order_acquire), MESH_LOG_INFO,
                  "store uses a new or restarted server", log_name("host", mesh_str(found.address.host)),
                  log_name("port", mesh_str(found.address.port)), log_number("timeline", (int64_t)found.timeline));
}

static void postgres_monitor(void *arg)
{
    struct postgres *p = arg;
    struct postgres_hosts *hosts = must_calloc(1, sizeof *hosts);
    while (!atomic_load_explicit(&p->primary.closing, memory_order_relaxed)) {
        pthread_mutex_lock(&p->lock);
        const bool is_due = postgres_await_request(p);
        struct postgres_expected expected = p->primary.expected;
        const bool has_failed = p->primary.seekers > 0;
        p->primary.begun += is_due;
        pthread_mutex_unlock(&p->lock);
        postgres_pool_trim(p, 1, p->times.idle_ms);
        if (is_due)
            postgres_run_search(p, &expected, has_failed, hosts);
    }
    free(hosts);
}

int postgres_primary_start(struct postgres *p, store_reason *why)
{
    const struct threads_options one = {.name = "mesh-postgres", .max = 1};
    wait_init_cond(&p->primary.requested);
    wait_init_cond(&p->primary.searched);
    threads_init(&p->primary.monitor, &one);
    struct simulation *simulation = simulation_here();
    simulation_set(NULL); /* a real server needs a real thread */
    const int error = threads_run(&p->primary.monitor, postgres_monitor, p);
    simulation_set(simulation);
    return error ? store_explain(why, "%s: cannot start a thread", p->name) : MESH_OK;
}

void postgres_primary_stop(struct postgres *p)
{
    pthread_mutex_lock(&p->lock);
    p->primary.closing = true;
    pthread_cond_signal(&p->primary.requested);
    pthread_mutex_unlock(&p->lock);
    threads_fini(&p->primary.monitor);
    postgres_disconnect(p->primary.spare);
    pthread_cond_destroy(&p->primary.requested);
    pthread_cond_destroy(&p->primary.searched);
}

/* ---- Connecting ---- */

int postgres_connect_current(struct postgres *p, uint32_t limit_ms, struct postgres_conn **conn, store_reason *why)
{
    pthread_mutex_lock(&p->lock);
    struct postgres_expected expected = p->primary.expected;
    const uint64_t generation = p->primary.generation;
    struct postgres_wait wait = postgres_wait_begin(limit_ms != 0 ? limit_ms : p->primary.connect_ms);
    pthread_mutex_unlock(&p->lock);

    expected.only_current = true;
    struct postgres_probe probe = {.store = p, .expected = &expected, .server.address = expected.current.address};
    postgres_probe_start(&probe);
    int error = MESH_OK;
    while (postgres_probe_is_pending(&probe) && error == MESH_OK) {
        bool ready;
        probe.conn->generation = generation;
        error = postgres_poll(p, probe.conn, probe.events, &wait, &ready, why);
        if (error == MESH_OK && ready)
            postgres_probe_continue(&probe);
    }
    *conn = probe.step == POSTGRES_USABLE ? probe.conn : NULL;
    if (*conn != NULL)
        return MESH_OK;
    postgres_disconnect(probe.conn);
    /* A pooler keeps the open connections through a restart of its server, so nothing else may ever start a search. */
    if (probe.server.started_us != 0 && !postgres_is_same_server(&probe.server, &expected.current))
        postgres_request_search(p);
    return error ? MESH_ESYSTEM : postgres_explain(p, probe.state, probe.error, why);
}

int postgres_connect_anew(struct postgres *p, struct postgres_conn **conn, store_reason *why)
{
    struct postgres_primary *primary = &p->primary;
    /* An open store retries after its timeout, and so rejoins a long search. A store that is being opened does not
     * retry, so it waits longer than any connect_timeout. */
    const bool is_open = atomic_load_explicit(&p->store, memory_order_acquire) != NULL;
    const struct postgres_wait wait =
        postgres_wait_begin(is_open ? 0 : p->times.silent_ms + POSTGRES_CONNECT_MAX_S * 1000);
    int error = MESH_OK;
    pthread_mutex_lock(&p->lock);
    /* The failure of a search that is already running does not count, because the server may have started since. */
    const uint64_t running = primary->ended + 1, fresh = primary->begun + 1;
    primary->is_requested = true;
    primary->seekers++;
    pthread_cond_signal(&primary->requested);
    while (primary->succeeded < running && primary->ended < fresh && error == MESH_OK) {
        postgres_sleep(&primary->searched, &p->lock, os_now_ms() + STORE_GIVE_UP_POLL_MS);
        error = postgres_wait_check(p, &wait, why);
    }
    primary->seekers--;
    const bool found = primary->succeeded >= running;
    if (!found && error == MESH_OK)
        *why = primary->why;
    *conn = found ? primary->spare : NULL;
    primary->spare = found ? NULL : primary->spare;
    pthread_mutex_unlock(&p->lock);
    if (!found)
        return MESH_ESYSTEM;
    return *conn != NULL ? MESH_OK : postgres_connect_current(p, 0, conn, why);
}

int postgres_connect(struct postgres *p, struct postgres_conn **conn, store_reason *why)
{
    return postgres_connect_current(p, 0, conn, why) == MESH_OK ? MESH_OK : postgres_connect_anew(p, conn, why);
}
