/* Lifecycle of the HTTP server, the admission of its connections, and its periodic work. */
#include "gateway/routes/server.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "base/util/defs/defaults.h"
#include "base/util/os/os_clock.h"
#include "base/util/os/os_usage.h"
#include "base/util/reason.h"
#include "gateway/routes/exchange.h"

enum { HTTP_RETIRE_MS = 500, HTTP_CAPABILITIES_PER_SWEEP = 1000 };

uint32_t http_now_s(void)
{
    return (uint32_t)(os_clock_ns(CLOCK_MONOTONIC_COARSE) / (1000 * NS_PER_MS));
}

enum http_state http_lock(struct http_server *server)
{
    pthread_rwlock_rdlock(&server->lock);
    return server->state;
}

void http_unlock(struct http_server *server)
{
    pthread_rwlock_unlock(&server->lock);
}

/* Serves a new connection, or closes it if even the spare slots are taken. Only the first loop adds connections.
 * The limit grows with the requests beyond each tenant's first, so that others can connect to claim their shares. */
static void http_admit(void *context, struct loop *loop, int fd)
{
    struct http_server *server = context;
    struct connections *all = &server->connections;
    const size_t surplus = quota_surplus(&server->quota);
    const size_t extra = surplus < server->max_extra_connections ? surplus : server->max_extra_connections;
    const size_t max = server->max_connections + extra;
    const size_t count = eviction_make_room(&all->eviction, &all->count, max, max - surplus, uv_now(&loop->uv));
    if (count >= max + HTTP_SPARE_CONNECTIONS) {
        atomic_fetch_add_explicit(&server->rejected, 1, memory_order_relaxed);
        close(fd);
        return;
    }
    atomic_fetch_add_explicit(&all->count, 1, memory_order_relaxed);
    const enum peer_user user = server->checks_users ? peer_users_classify(&server->users, fd) : PEER_USER_ADMITTED;
    connection_start(all, stream_create(loop, fd), count >= max, user);
}

void http_read_health(struct http_server *server, mesh_health *health)
{
    *health = (mesh_health){.size = sizeof *health};
    if (server->node == NULL)
        *health = server->health;
    else if (server->state == HTTP_CLOSED || mesh_health_read(server->node, health) != MESH_OK)
        health->state = MESH_HEALTH_DRAINING;
    else if (server->state != HTTP_READY && health->state != MESH_HEALTH_CRASHED &&
             (server->state != HTTP_STARTING || health->state != MESH_HEALTH_REFUSED))
        health->state = server->state == HTTP_STARTING ? MESH_HEALTH_STARTING : MESH_HEALTH_DRAINING;
}

void http_set_health(struct http_server *server, const mesh_health *health)
{
    pthread_rwlock_wrlock(&server->lock);
    server->health = *health;
    pthread_rwlock_unlock(&server->lock);
}

/* Records the cluster's capabilities in server->capabilities. The more there are, the less often it does so, so that an
 * idle server stays cheap. */
static void http_note_capabilities(struct http_server *server)
{
    mesh_names *names;
    if (server->sweeps_to_skip > 0) {
        server->sweeps_to_skip--;
    } else if (mesh_all_capabilities(server->node, &names) == MESH_OK) {
        for (size_t i = 0; i < names->count; i++)
            recent_capabilities_add(&server->capabilities, names->name[i], http_now_s());
        server->sweeps_to_skip = names->count / HTTP_CAPABILITIES_PER_SWEEP;
        mesh_names_free(names);
    }
}

void http_sweep(struct http_server *server)
{
    if (atomic_load_explicit(&server->connections.count, memory_order_relaxed) > 0)
        loops_sweep(&server->loops);
    loops_balance(&server->loops);
    const bool ready = http_lock(server) == HTTP_READY;
    if (ready) /* keeps the probe of an idle database current, however rarely /health is requested */
        http_read_health(server, &(mesh_health){0});
    if (ready && !server->dashboard_only && server->connections.service == &exchange_service)
        http_note_capabilities(server);
    http_unlock(server);
    if (ready)
        query_cache_sweep(server->queries);
}

uint64_t http_rejected_connections(const struct http_server *server)
{
    return atomic_load_explicit(&server->rejected, memory_order_relaxed);
}

uint64_t http_evicted_connections(const struct http_server *server)
{
    return atomic_load_explicit(&server->connections.eviction.evicted, memory_order_relaxed);
}

/* ---- Lifecycle ---- */

/* Lowers a number of connections to a fraction of the descriptors, which leaves the rest for links between nodes. */
static size_t http_fit_descriptors(size_t wanted, unsigned divisor)
{
    struct rlimit files;
    const rlim_t part = getrlimit(RLIMIT_NOFILE, &files) == 0 ? files.rlim_cur / divisor : wanted;
    return part < wanted ? (size_t)part : wanted;
}

static void http_destroy(struct http_server *server)
{
    loops_stop(&server->loops);
    listener_close(&server->listener);
    if (server->checks_users)
        peer_users_fini(&server->users);
    loops_fini(&server->loops);
    eviction_fini(&server->connections.eviction);
    quota_fini(&server->quota);
    query_cache_destroy(server->queries);
    catalog_cache_release(server->catalogs);
    pthread_rwlock_destroy(&server->lock);
    free(server);
}

static void http_configure(struct http_server *s, const struct http_options *options)
{
    pthread_rwlockattr_t attributes;
    s->health.state = MESH_HEALTH_STARTING;
    s->queries = query_cache_create(s->node, s->node != NULL ? options->dashboard_of : "");
    s->catalogs = catalog_cache_create(s->node);
    s->dashboard_only = options->dashboard_of != NULL;
    s->no_dashboard = options->no_dashboard;
    s->service_context = options->service_context;
    s->connections.service = options->service != NULL ? options->service : &exchange_service;
    s->connections.hooks = options->hooks;
    s->connections.on_slow = options->on_slow;
    s->connections.context = s;
    s->connections.evicts = options->evicts;
    eviction_init(&s->connections.eviction, connection_abandon);
    s->connections.slow_ms = options->slow_ms != 0 ? options->slow_ms : HTTP_SLOW_MS;
    s->connections.idle_s = options->idle_s != 0 ? options->idle_s : DEFAULT_HTTP_IDLE_S;
    s->sockets = options->sockets;
    s->page_folder = options->page_folder;
    s->hosts = options->hosts;
    s->host_count = options->host_count;
    s->tokens = options->tokens;
    s->read_tokens = options->read_tokens;
    s->refusals = options->refusals;
    s->checks_users = options->tokens == NULL && options->service == NULL;
    if (s->checks_users)
        peer_users_init(&s->users, s->listener.fd);
    s->max_connections =
        options->max_connections != 0 ? options->max_connections : http_fit_descriptors(HTTP_MAX_CONNECTIONS, 2);
    /* The extra connections get an eighth of the descriptors, since WebSockets may have a quarter. */
    s->max_extra_connections = http_fit_descriptors(s->max_connections, 8);
    quota_init(&s->quota, s->max_connections, s->max_extra_connections, HTTP_MAX_BODIES_BYTES);
    pthread_rwlockattr_init(&attributes);
    pthread_rwlockattr_setkind_np(&attributes, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    pthread_rwlock_init(&s->lock, &attributes);
    pthread_rwlockattr_destroy(&attributes);
}

int http_start(const struct http_options *options, mesh_node *node, struct http_server **server, mesh_reason *reason)
{
    struct http_server *s = must_calloc(1, sizeof *s);
    if (!listener_open(&s->listener, &options->endpoint)) {
        reason_fail(reason, "cannot listen: %s", strerror(errno));
        free(s);
        return MESH_ESYSTEM;
    }
    os_usage_prepare();
    s->node = node;
    http_configure(s, options);
    if (!loops_init(&s->loops, options->max_threads) || !listener_start(&s->listener, s->loops.at[0], http_admit, s) ||
        !loops_start(&s->loops)) {
        reason_fail(reason, "cannot start the HTTP server: out of threads, files or memory");
        http_destroy(s);
        return MESH_ESYSTEM;
    }
    *server = s;
    return MESH_OK;
}

uint16_t http_port(const struct http_server *server)
{
    return server->listener.port;
}

static void http_set_state(struct http_server *server, enum http_state state)
{
    enum connection_reuse reuse = CONNECTION_REUSE;
    if (state != HTTP_READY)
        atomic_compare_exchange_strong(&server->connections.reuse, &reuse, CONNECTION_CLOSE_AFTER);
    pthread_rwlock_wrlock(&server->lock);
    if (state > server->state)
        server->state = state;
    pthread_rwlock_unlock(&server->lock);
}

void http_ready(struct http_server *server)
{
    http_set_state(server, HTTP_READY);
}

void http_drain(struct http_server *server)
{
    http_set_state(server, http_serves(server->state) ? HTTP_DRAINING : HTTP_CLOSED);
}

void http_close(struct http_server *server)
{
    http_set_state(server, HTTP_CLOSED);
}

/* Waits up to timeout_ms for a counter to fall to `floor`, or to 0 if that is NULL. Returns its last value. */
static size_t http_await(const atomic_size_t *count, const atomic_size_t *floor, uint32_t timeout_ms)
{
    const uint64_t end = os_now_ms() + timeout_ms;
    size_t left;
    while ((left = atomic_load(count)) > (floor != NULL ? atomic_load(floor) : 0) && os_now_ms() < end)
        os_sleep_ns(5 * NS_PER_MS);
    return left;
}

void http_retire(struct http_server *server)
{
    listener_retire(&server->listener);
    (void)http_await(&server->listener.listening, NULL, HTTP_SLOW_MS);
    (void)http_await(&server->connections.count, &server->waiting, HTTP_RETIRE_MS);
    atomic_store(&server->connections.reuse, CONNECTION_CLOSE_IDLE);
    loops_sweep(&server->loops);
}

size_t http_await_calls(struct http_server *server, uint32_t timeout_ms)
{
    return http_await(&server->waiting, NULL, timeout_ms);
}

void http_await_responses(struct http_server *server, uint32_t timeout_ms)
{
    (void)http_await(&server->open, NULL, timeout_ms);
}

bool http_stop(struct http_server *server, uint32_t timeout_ms)
{
    http_await_responses(server, timeout_ms);
    if (http_await(&server->waiting, NULL, HTTP_RETIRE_MS) > 0) /* a response may overtake its exchange_resume */
        return false;
    http_destroy(server);
    return true;
}
