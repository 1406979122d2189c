/* Lifecycle and connection tracking of the HTTP server.
 *
 * libmicrohttpd times out silent connections, but not those that trickle bytes. So each connection records when its
 * current phase began, and http_sweep, on another thread, shuts down overdue sockets; the daemon thread then sees end
 * of input. Descriptors in the list are valid under the lock, because libmicrohttpd reports a closing connection before
 * it closes the descriptor. */
#include "http/server.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "http/exchange.h"

uint64_t http_now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* ---- Connections ---- */

static void http_add_client(struct http_server *server, struct MHD_Connection *connection, void **context)
{
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD);
    struct http_connection *client = calloc(1, sizeof *client);
    if (client == NULL)
        abort();
    client->fd = info->connect_fd;
    client->since_ms = http_now_ms();
    *context = client;
    pthread_mutex_lock(&server->lock);
    server->connecting--;
    client->over_limit = ++server->client_count > server->max_connections;
    client->next = server->clients;
    if (client->next != NULL)
        client->next->prev = client;
    server->clients = client;
    pthread_mutex_unlock(&server->lock);
}

static void http_remove_client(struct http_server *server, struct http_connection *client)
{
    pthread_mutex_lock(&server->lock);
    server->client_count--;
    if (client->prev != NULL)
        client->prev->next = client->next;
    else
        server->clients = client->next;
    if (client->next != NULL)
        client->next->prev = client->prev;
    pthread_mutex_unlock(&server->lock);
    free(client);
}

static void http_on_connection(void *server, struct MHD_Connection *connection, void **context,
                               enum MHD_ConnectionNotificationCode how)
{
    if (how == MHD_CONNECTION_NOTIFY_STARTED)
        http_add_client(server, connection, context);
    else if (*context != NULL)
        http_remove_client(server, *context);
}

/* Passes a new connection to the daemon, or closes it if even the spare slots are taken. Listener thread. */
static void http_admit(void *context, int fd, const struct sockaddr *address, socklen_t len)
{
    struct http_server *server = context;
    pthread_mutex_lock(&server->lock);
    const bool room = server->client_count + server->connecting < server->max_connections + HTTP_SPARE_CONNECTIONS;
    server->connecting += room;
    pthread_mutex_unlock(&server->lock);
    if (room && MHD_add_connection(server->daemon, fd, address, len) == MHD_YES)
        return;
    atomic_fetch_add_explicit(&server->rejected, 1, memory_order_relaxed);
    if (!room) {
        close(fd);
        return;
    }
    pthread_mutex_lock(&server->lock); /* libmicrohttpd has closed fd */
    server->connecting--;
    pthread_mutex_unlock(&server->lock);
}

void http_read_health(struct http_server *server, mesh_health *health)
{
    *health = (mesh_health){.size = sizeof *health};
    if (server->state == HTTP_CLOSED || mesh_health_read(server->node, health) != MESH_OK)
        health->state = MESH_HEALTH_DRAINING;
    else if (server->state != HTTP_READY && health->state != MESH_HEALTH_CRASHED &&
             (server->state != HTTP_STARTING || health->state != MESH_HEALTH_REFUSED))
        health->state = server->state == HTTP_STARTING ? MESH_HEALTH_STARTING : MESH_HEALTH_DRAINING;
}

void http_sweep(struct http_server *server)
{
    const uint64_t now = http_now_ms(), idle_ms = (uint64_t)server->idle_s * 1000;
    pthread_mutex_lock(&server->lock);
    for (struct http_connection *client = server->clients; client != NULL; client = client->next)
        if (!client->suspended && now > client->since_ms + server->slow_ms + (client->idle ? idle_ms : 0))
            shutdown(client->fd, SHUT_RDWR);
    const bool ready = server->state == HTTP_READY;
    if (ready) /* keeps the probe of an idle database current, however rarely /health is requested */
        http_read_health(server, &(mesh_health){0});
    pthread_mutex_unlock(&server->lock);
    if (ready)
        query_cache_sweep(server->queries);
}

uint64_t http_rejected_connections(const struct http_server *server)
{
    return atomic_load_explicit(&server->rejected, memory_order_relaxed);
}

int http_take_shortage(struct http_server *server)
{
    return listener_take_shortage(&server->listener);
}

/* ---- Lifecycle ---- */

/* Disables libmicrohttpd's URL decoding, because target_parse decodes each segment separately. */
static size_t http_keep_escapes(void *context, struct MHD_Connection *connection, char *text)
{
    (void)context;
    (void)connection;
    return strlen(text);
}

/* Leaves half of the descriptors for links between nodes. */
static size_t http_default_max_connections(void)
{
    struct rlimit files;
    const rlim_t half = getrlimit(RLIMIT_NOFILE, &files) == 0 ? files.rlim_cur / 2 : HTTP_MAX_CONNECTIONS;
    return half < HTTP_MAX_CONNECTIONS ? (size_t)half : HTTP_MAX_CONNECTIONS;
}

static struct MHD_Daemon *http_start_daemon(struct http_server *server)
{
    const unsigned flags = MHD_USE_EPOLL_INTERNAL_THREAD | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_NO_LISTEN_SOCKET;
    return MHD_start_daemon(flags, 0, NULL, NULL, exchange_run, server, MHD_OPTION_CONNECTION_LIMIT,
                            (unsigned)server->max_connections + HTTP_SPARE_CONNECTIONS + 1,
                            MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)HTTP_MAX_HEAD_BYTES,
                            MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)server->idle_s, MHD_OPTION_STRICT_FOR_CLIENT, 1,
                            MHD_OPTION_UNESCAPE_CALLBACK, http_keep_escapes, NULL, MHD_OPTION_NOTIFY_COMPLETED,
                            exchange_end, server, MHD_OPTION_NOTIFY_CONNECTION, http_on_connection, server,
                            MHD_OPTION_END);
}

static void http_destroy(struct http_server *server)
{
    listener_close(&server->listener);
    if (server->daemon != NULL)
        MHD_stop_daemon(server->daemon);
    query_cache_destroy(server->queries);
    pthread_mutex_destroy(&server->lock);
    free(server);
}

int http_start(const struct http_options *options, mesh_node *node, struct http_server **server, mesh_reason *reason)
{
    struct http_server *s = calloc(1, sizeof *s);
    if (s == NULL)
        abort();
    if (!listener_open(&s->listener, &options->endpoint)) {
        snprintf(reason->text, sizeof reason->text, "cannot listen: %s", strerror(errno));
        free(s);
        return MESH_ESYSTEM;
    }
    s->node = node;
    s->queries = query_cache_create(node, options->dashboard_of);
    s->dashboard_only = options->dashboard_of != NULL;
    s->state = HTTP_STARTING;
    s->local_hosts = options->tokens == NULL;
    s->slow_ms = options->slow_ms != 0 ? options->slow_ms : HTTP_SLOW_MS;
    s->idle_s = options->idle_s != 0 ? options->idle_s : HTTP_IDLE_S;
    s->hosts = options->hosts;
    s->host_count = options->host_count;
    s->tokens = options->tokens;
    s->read_tokens = options->read_tokens;
    s->max_connections = options->max_connections != 0 ? options->max_connections : http_default_max_connections();
    pthread_mutex_init(&s->lock, NULL);
    s->daemon = http_start_daemon(s);
    if (s->daemon == NULL || !listener_start(&s->listener, http_admit, s)) {
        snprintf(reason->text, sizeof reason->text, "cannot start libmicrohttpd: out of threads, files or memory");
        http_destroy(s);
        return MESH_ESYSTEM;
    }
    *server = s;
    return MESH_OK;
}

uint16_t http_port(const struct http_server *server)
{
    return listener_port(&server->listener);
}

static void http_set_state(struct http_server *server, enum http_state state)
{
    pthread_mutex_lock(&server->lock);
    server->state = state;
    pthread_mutex_unlock(&server->lock);
}

void http_ready(struct http_server *server)
{
    http_set_state(server, HTTP_READY);
}

void http_drain(struct http_server *server)
{
    http_set_state(server, HTTP_DRAINING);
}

void http_close(struct http_server *server)
{
    http_set_state(server, HTTP_CLOSED);
}

/* Waits up to timeout_ms for a counter to reach 0. Returns its last value. */
static size_t http_await_zero(const atomic_size_t *count, uint32_t timeout_ms)
{
    static const struct timespec pause = {.tv_nsec = 5000000};
    const uint64_t end = http_now_ms() + timeout_ms;
    size_t left;
    while ((left = atomic_load_explicit(count, memory_order_relaxed)) > 0 && http_now_ms() < end)
        nanosleep(&pause, NULL);
    return left;
}

size_t http_await_calls(struct http_server *server, uint32_t timeout_ms)
{
    return http_await_zero(&server->waiting, timeout_ms);
}

void http_await_responses(struct http_server *server, uint32_t timeout_ms)
{
    (void)http_await_zero(&server->open, timeout_ms);
}

bool http_stop(struct http_server *server, uint32_t timeout_ms)
{
    http_await_responses(server, timeout_ms);
    if (atomic_load_explicit(&server->waiting, memory_order_acquire) > 0)
        return false;
    http_destroy(server);
    return true;
}
