/* Lifecycle of the WebSocket server, the admission of sockets, and its metrics. */
#include <assert.h>
#include <inttypes.h>
#include <sys/resource.h>

#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "base/util/minmax.h"
#include "base/util/os/os_clock.h"
#include "gateway/routes/exchange.h"
#include "gateway/websocket/handshake.h"
#include "gateway/websocket/state.h"

enum {
    WS_POLL_MS = 5,
    WS_BATCH_MS = 50,
    WS_BATCH_MIN = 100,
    WS_CLOSE_WAIT_MS = 30000,
    WS_MAX_EVICTED = 256,  /* the most evicted sockets that their hubs have not closed yet */
    WS_SPARE_FILES = 4096, /* descriptors left for HTTP connections, links between nodes and stores */
};

#define WS_LIMITS_ROW(limit, name, standard, max) [limit] = {name, standard, max},
static const struct {
    const char *name;
    uint32_t standard, max;
} ws_limits[WS_LIMITS_COUNT] = {WS_LIMITS(WS_LIMITS_ROW)};

uint32_t ws_limit_value(const struct ws_server *server, enum ws_limit limit)
{
    return server->limits[limit];
}

const char *ws_limit_name(enum ws_limit limit)
{
    return ws_limits[limit].name;
}

void ws_limit_reached(struct ws_server *server, enum ws_limit limit)
{
    atomic_fetch_add_explicit(&server->reached[limit], 1, memory_order_relaxed);
}

uint64_t ws_limit_count(const struct ws_server *server, enum ws_limit limit)
{
    return atomic_load_explicit(&server->reached[limit], memory_order_relaxed);
}

struct subjects *ws_busiest(struct ws_server *server)
{
    return &server->busiest;
}

struct refusal_log *ws_refusals(struct ws_server *server)
{
    return &server->refusals;
}

void ws_note_subjects(struct ws_server *server, enum ws_subjects level)
{
    if (ws_server_subjects(server) < level)
        atomic_store_explicit(&server->subjects, level, memory_order_relaxed);
}

size_t ws_count(const struct ws_server *server)
{
    return atomic_load_explicit(&server->sockets, memory_order_relaxed);
}

/* ---- Admission ---- */

/* Returns the list in which a socket ranks, by the number of its tenant's sockets. Requires the lock. */
static struct list *ws_server_rank_of(const struct ws_socket *s)
{
    struct list *rank = s->server->ranks;
    for (size_t held = s->share->held; held > 1; held /= 2)
        rank++;
    return rank;
}

/* Returns a recent socket of the tenant with the most sockets, to within a factor of two, or NULL. A tenant's newest
 * socket never ranks too low, and those that rank too high are corrected here. Requires the lock. */
static struct ws_socket *ws_server_top_socket(struct ws_server *server)
{
    for (struct list *rank = &server->ranks[WS_RANKS - 1]; rank > server->ranks; rank--) {
        while (!list_is_empty(rank)) {
            struct ws_socket *s = container_of(rank->prev, struct ws_socket, ranked);
            if (ws_server_rank_of(s) >= rank)
                return s;
            list_unlink(&s->ranked);
            list_append(ws_server_rank_of(s), &s->ranked);
        }
    }
    return NULL;
}

/* Evicts a socket of the largest tenant, to make room for a tenant with `held` sockets. Returns the hub that must close
 * the evicted socket, or NULL if none may be evicted. A reserve would not work in place of eviction: it would stay
 * unused, or be used up for hours. The loser keeps at least as many sockets as the winner gets, so it cannot win the
 * place back. Requires the lock. */
static struct ws_hub *ws_server_evict(struct ws_server *server, size_t held)
{
    struct ws_socket *s = ws_server_top_socket(server);
    if (s == NULL || s->share->held < held + 2 || ws_count(server) >= server->shares.total + WS_MAX_EVICTED)
        return NULL;
    shares_release(&server->shares, s->share, 1);
    s->share = NULL;
    list_unlink(&s->ranked);
    list_append(&s->hub->evicted, &s->ranked);
    return s->hub;
}

struct ws_socket *ws_server_take_evicted(struct ws_hub *hub)
{
    pthread_mutex_lock(&hub->server->lock);
    struct ws_socket *s =
        list_is_empty(&hub->evicted) ? NULL : container_of(hub->evicted.next, struct ws_socket, ranked);
    if (s != NULL)
        list_unlink(&s->ranked);
    pthread_mutex_unlock(&hub->server->lock);
    return s;
}

static bool ws_server_refuse_at(struct ws_server *server, enum ws_limit limit, struct http_refusal *refusal)
{
    char message[96];
    snprintf(message, sizeof message, "too many sockets are open: %s is %" PRIu32, ws_limit_name(limit),
             server->limits[limit]);
    refusal_make(refusal, limit == WS_LIMIT_SOCKETS ? 503 : 429, "HTTP_SOCKETS", message);
    ws_limit_reached(server, limit);
    return false;
}

/* Counts a new socket of the tenant `name`, or returns false with a refusal. Requires the lock. */
static bool ws_server_admit(struct ws_server *server, mesh_bytes name, struct share **share, struct ws_hub **evicting,
                            struct http_refusal *refusal)
{
    const int rc = server->is_stopping        ? MESH_ESTOPPING
                   : server->endpoint == NULL ? ws_room_open_endpoint(server)
                                              : MESH_OK;
    if (rc != MESH_OK) {
        refusal_set(refusal, rc, NULL);
        return false;
    }
    const size_t held = shares_held(&server->shares, name);
    if (name.len > 0 && held >= server->limits[WS_LIMIT_SUBJECT])
        return ws_server_refuse_at(server, WS_LIMIT_SUBJECT, refusal);
    if (!shares_allow(&server->shares, held, 1) && (*evicting = ws_server_evict(server, held)) == NULL)
        return ws_server_refuse_at(server, WS_LIMIT_SOCKETS, refusal);
    if (name.len > 0)
        ws_note_subjects(server, WS_SUBJECTS_SEEN);
    *share = shares_charge(&server->shares, name, 1);
    server->peak = max_u64(server->peak, atomic_fetch_add_explicit(&server->sockets, 1, memory_order_relaxed) + 1);
    atomic_fetch_add_explicit(&server->opened, 1, memory_order_relaxed);
    return true;
}

bool ws_accept(struct ws_server *server, struct connection *c, const struct http_request *request,
               struct ws_identity *identity, struct http_refusal *refusal)
{
    char headers[WS_HANDSHAKE_HEADERS_SIZE];
    struct share *share = NULL;
    struct ws_hub *evicting = NULL;
    bool ok = ws_handshake_answer(request, headers, refusal);
    pthread_mutex_lock(&server->lock);
    ok = ok && ws_server_admit(server, identity->who.subject, &share, &evicting, refusal);
    pthread_mutex_unlock(&server->lock);
    if (!ok) {
        if (identity->release != NULL)
            identity->release(identity);
        return false;
    }
    if (evicting != NULL)
        ws_hub_order(evicting, WS_ORDER_EVICT, 0);
    struct ws_socket *s = must_malloc(sizeof *s);
    *s = (struct ws_socket){.server = server, .identity = identity, .share = share, .refs = 1};
    s->version = ws_handshake_version(request);
    connection_upgrade(c, mesh_str(headers), ws_socket_start, s);
    return true;
}

static struct ws_hub *ws_server_add_hub(struct ws_server *server, struct loop *loop)
{
    struct ws_hub *hub = must_align(_Alignof(struct ws_hub), sizeof *hub);
    *hub = (struct ws_hub){.server = server, .loop = loop, .next = server->hubs};
    hub->swept_s = ws_hub_now_ms(hub) / 1000;
    list_init(&hub->evicted);
    list_init(&hub->corked);
    mesh_buf_init(&hub->input);
    mesh_buf_init(&hub->output);
    server->hubs = hub;
    atomic_fetch_add_explicit(&server->hub_count, 1, memory_order_relaxed);
    return hub;
}

bool ws_server_place(struct ws_socket *s, struct loop *loop)
{
    struct ws_server *server = s->server;
    pthread_mutex_lock(&server->lock);
    struct ws_hub *hub = server->hubs;
    while (hub != NULL && hub->loop != loop)
        hub = hub->next;
    s->hub = hub != NULL ? hub : ws_server_add_hub(server, loop);
    list_append(ws_server_rank_of(s), &s->ranked);
    const bool is_serving = !server->is_stopping;
    pthread_mutex_unlock(&server->lock);
    return is_serving;
}

void ws_server_remove(struct ws_socket *s)
{
    struct ws_server *server = s->server;
    if (s->identity->release != NULL)
        s->identity->release(s->identity);
    pthread_mutex_lock(&server->lock);
    list_remove(&s->ranked);
    if (s->share != NULL)
        shares_release(&server->shares, s->share, 1);
    atomic_fetch_sub_explicit(&server->sockets, 1, memory_order_relaxed);
    pthread_mutex_unlock(&server->lock);
}

/* ---- Metrics ---- */

/* Hubs are only added, at the front, so the list can be walked without the lock. */
static struct ws_hub *ws_server_hubs(struct ws_server *server)
{
    pthread_mutex_lock(&server->lock);
    struct ws_hub *hubs = server->hubs;
    pthread_mutex_unlock(&server->lock);
    return hubs;
}

static uint64_t ws_server_sum(struct ws_server *server, enum ws_counter counter)
{
    uint64_t sum = 0;
    for (const struct ws_hub *hub = ws_server_hubs(server); hub != NULL; hub = hub->next)
        sum += atomic_load_explicit(&hub->counters[counter], memory_order_relaxed);
    return sum;
}

static uint64_t ws_server_joins(struct ws_server *server)
{
    const uint64_t ended = ws_server_sum(server, WS_ENDED), joined = ws_server_sum(server, WS_JOINED);
    return joined > ended ? joined - ended : 0;
}

struct ws_usage ws_take_usage(struct ws_server *server)
{
    struct ws_usage usage = {.joins = ws_server_joins(server)};
    pthread_mutex_lock(&server->lock);
    usage.opened = atomic_load_explicit(&server->opened, memory_order_relaxed);
    usage.peak = server->peak;
    usage.sockets = server->peak = ws_count(server);
    pthread_mutex_unlock(&server->lock);
    return usage;
}

void ws_server_write_metrics(void *context, FILE *to)
{
    struct ws_server *server = context;
    metrics_put_number(to, "sockets", "Open WebSockets.", ws_count(server));
    metrics_put_number(to, "socket_joins", "Topics that the sockets have joined.", ws_server_joins(server));
    metrics_put_number(to, "sockets_opened_total", "WebSockets that were accepted.",
                       atomic_load_explicit(&server->opened, memory_order_relaxed));
    metrics_put_number(to, "socket_joins_lost_total", "Joins that ended with phx_error.",
                       ws_server_sum(server, WS_LOST));
    metrics_put_number(to, "socket_received_total", "Messages and control frames received from sockets.",
                       ws_server_sum(server, WS_RECEIVED));
    metrics_put_number(to, "socket_sent_total", "Messages, pings and pongs queued for sockets.",
                       ws_server_sum(server, WS_SENT));
    metrics_put_number(to, "socket_queued_bytes", "Memory of the messages that wait for their clients to read.",
                       ws_count(server) > 0 ? atomic_load_explicit(&server->queued_bytes, memory_order_relaxed) : 0);
    metrics_put_number(to, "socket_tokens_expired_total", "Sockets closed because their token expired or was revoked.",
                       atomic_load_explicit(&server->expired, memory_order_relaxed));
    metrics_put_head(to, "socket_limit_reached_total", "Refusals, pauses and closes, by the limit that caused them.",
                     "counter");
    for (enum ws_limit limit = 0; limit < WS_LIMITS_COUNT; limit++)
        fprintf(to, "mesh_socket_limit_reached_total{limit=\"%s\"} %" PRIu64 "\n", ws_limit_name(limit),
                ws_limit_count(server, limit));
}

/* ---- Lifecycle ---- */

static uint32_t ws_server_default(enum ws_limit limit)
{
    const uint32_t standard = ws_limits[limit].standard;
    struct rlimit files;
    if (limit != WS_LIMIT_SOCKETS || getrlimit(RLIMIT_NOFILE, &files) != 0)
        return standard;
    const rlim_t room = files.rlim_cur / 2 >= WS_SPARE_FILES ? files.rlim_cur - WS_SPARE_FILES : files.rlim_cur / 4;
    return room < standard ? (uint32_t)room : standard;
}

struct ws_server *ws_create(mesh_node *node, const struct ws_options *options)
{
    struct ws_server *server = must_malloc(sizeof *server);
    *server = (struct ws_server){.node = node};
    pthread_mutex_init(&server->lock, NULL);
    pthread_mutex_init(&server->refusals.lock, NULL);
    pthread_mutex_init(&server->busiest.lock, NULL);
    for (enum ws_limit limit = 0; limit < WS_LIMITS_COUNT; limit++) {
        const uint32_t value = options->limits[limit] != 0 ? options->limits[limit] : ws_server_default(limit);
        server->limits[limit] = value < ws_limits[limit].max ? value : ws_limits[limit].max;
    }
    server->shares.capacity = server->limits[WS_LIMIT_SOCKETS];
    for (size_t i = 0; i < WS_RANKS; i++)
        list_init(&server->ranks[i]);
    return server;
}

static void ws_server_order(struct ws_server *server, enum ws_order order, size_t count)
{
    for (struct ws_hub *hub = ws_server_hubs(server); hub != NULL; hub = hub->next) {
        atomic_fetch_add_explicit(&server->closing_hubs, order == WS_ORDER_CLOSE, memory_order_relaxed);
        ws_hub_order(hub, order, count);
    }
}

/* A socket cannot move when its loop gets busy, so many sockets are spread before there is any load. */
void ws_sweep(struct ws_server *server)
{
    for (const struct ws_hub *hub = ws_server_hubs(server); hub != NULL; hub = hub->next)
        loops_reserve(hub->loop->all, (unsigned)(1 + ws_count(server) / WS_SOCKETS_PER_LOOP));
    if (ws_count(server) > 0)
        ws_server_order(server, WS_ORDER_SWEEP, 0);
}

/* Waits until a counter is 0, or until a time of os_now_ms. Returns true in the first case. */
static bool ws_server_await(const atomic_size_t *count, uint64_t end_ms)
{
    while (atomic_load(count) > 0 && os_now_ms() < end_ms)
        os_sleep_ns(WS_POLL_MS * NS_PER_MS);
    return atomic_load(count) == 0;
}

static void ws_server_stop_admitting(struct ws_server *server)
{
    pthread_mutex_lock(&server->lock);
    server->is_stopping = true;
    pthread_mutex_unlock(&server->lock);
}

/* The batches take at most half of the time, which leaves the rest for pending calls and closing handshakes. */
void ws_drain(struct ws_server *server, uint32_t timeout_ms)
{
    const uint64_t end_ms = os_now_ms() + timeout_ms;
    ws_server_stop_admitting(server);
    const size_t share = ws_count(server) / (timeout_ms / 2 / WS_BATCH_MS + 1) + 1;
    for (uint64_t now_ms; ws_count(server) > 0 && (now_ms = os_now_ms()) < end_ms;) {
        ws_server_order(server, WS_ORDER_FINISH, share > WS_BATCH_MIN ? share : WS_BATCH_MIN);
        ws_sweep(server);
        (void)ws_server_await(&server->sockets, now_ms + WS_BATCH_MS);
    }
}

/* The endpoint stays open if a loop does not respond, since that loop may still use it. */
void ws_close(struct ws_server *server)
{
    ws_server_stop_admitting(server);
    ws_server_order(server, WS_ORDER_CLOSE, SIZE_MAX);
    if (!ws_server_await(&server->closing_hubs, os_now_ms() + WS_CLOSE_WAIT_MS))
        return;
    mesh_endpoint_close(server->endpoint);
    server->endpoint = NULL;
}

size_t ws_await_calls(struct ws_server *server, uint32_t timeout_ms)
{
    const uint64_t end_ms = os_now_ms() + timeout_ms;
    size_t pending = server->endpoint != NULL;
    for (const struct ws_hub *hub = ws_server_hubs(server); hub != NULL; hub = hub->next)
        pending += ws_server_await(&hub->calls, end_ms) ? 0 : atomic_load(&hub->calls);
    return pending;
}

void ws_destroy(struct ws_server *server)
{
    assert(ws_count(server) == 0 && server->shares.total == 0);
    for (struct ws_hub *hub = server->hubs, *next; hub != NULL; hub = next) {
        next = hub->next;
        mesh_buf_fini(&hub->input);
        mesh_buf_fini(&hub->output);
        free(hub);
    }
    pthread_mutex_destroy(&server->refusals.lock);
    pthread_mutex_destroy(&server->busiest.lock);
    pthread_mutex_destroy(&server->lock);
    free(server);
}
