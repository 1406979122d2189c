/* The scriptable HTTP server: see web_server.h. Its threads block SIGPIPE. */
#include "support/net/web_server.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <unistd.h>

#include <openssl/ssl.h>

#include "base/util/alloc.h"
#include "base/util/os/os_clock.h"
#include "base/util/os/os_thread.h"
#include "support/check.h"

enum { WEB_SERVER_HEAD_MAX = 128 << 10 };

struct web_peer {
    struct web_server *server;
    struct web_peer *next;
    pthread_t thread;
    int fd; /* closed under the server's lock, and then -1 */
    SSL *tls;
};

struct web_server {
    web_script *script;
    void *context;
    SSL_CTX *tls;
    int listener;
    unsigned port;
    char url[32];
    pthread_t acceptor;

    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct web_peer *peers;
    struct web_seen **seen;
    unsigned connections, requests, gate;
    bool is_stopping;
};

bool web_peer_send(struct web_peer *peer, mesh_bytes bytes)
{
    for (size_t done = 0; done < bytes.len;) {
        const char *rest = (const char *)bytes.data + done;
        const ssize_t n = peer->tls != NULL ? SSL_write(peer->tls, rest, (int)(bytes.len - done))
                                            : write(peer->fd, rest, bytes.len - done);
        if (n <= 0)
            return false;
        done += (size_t)n;
    }
    return true;
}

static bool web_peer_head(struct web_peer *peer, unsigned status, const char *headers, const char *framing)
{
    const size_t size = strlen(headers) + 128;
    char *head = must_malloc(size);
    snprintf(head, size, "HTTP/1.1 %u Scripted\r\n%s%s\r\n\r\n", status, headers, framing);
    const bool is_sent = web_peer_send(peer, mesh_str(head));
    free(head);
    return is_sent;
}

bool web_peer_reply(struct web_peer *peer, unsigned status, const char *headers, mesh_bytes body)
{
    char length[48];
    snprintf(length, sizeof length, "Content-Length: %zu", body.len);
    return web_peer_head(peer, status, headers, length) && web_peer_send(peer, body);
}

bool web_peer_begin_chunks(struct web_peer *peer, unsigned status, const char *headers)
{
    return web_peer_head(peer, status, headers, "Transfer-Encoding: chunked");
}

bool web_peer_chunk(struct web_peer *peer, mesh_bytes bytes)
{
    char size[24];
    snprintf(size, sizeof size, "%zx\r\n", bytes.len);
    return web_peer_send(peer, mesh_str(size)) && web_peer_send(peer, bytes) && web_peer_send(peer, mesh_str("\r\n"));
}

bool web_peer_await_gate(struct web_peer *peer, unsigned gate)
{
    struct web_server *s = peer->server;
    pthread_mutex_lock(&s->lock);
    while (s->gate < gate && !s->is_stopping)
        pthread_cond_wait(&s->changed, &s->lock);
    const bool is_open = !s->is_stopping;
    pthread_mutex_unlock(&s->lock);
    return is_open;
}

void web_peer_delay(struct web_peer *peer, int ms)
{
    (void)poll(&(struct pollfd){.fd = peer->fd, .events = POLLRDHUP}, 1, ms);
}

void web_peer_cut(struct web_peer *peer)
{
    shutdown(peer->fd, SHUT_RDWR);
}

void web_peer_close_tls(struct web_peer *peer)
{
    (void)SSL_shutdown(peer->tls);
}

static bool web_peer_read(struct web_peer *peer, char *to, size_t len)
{
    for (size_t done = 0; done < len;) {
        const ssize_t n = peer->tls != NULL ? SSL_read(peer->tls, to + done, (int)(len - done))
                                            : read(peer->fd, to + done, len - done);
        if (n <= 0)
            return false;
        done += (size_t)n;
    }
    return true;
}

/* Returns the next request, or NULL. `head` is scratch space. */
static struct web_seen *web_peer_receive(struct web_peer *peer, char *head)
{
    size_t len = 0;
    while (len < 4 || memcmp(head + len - 4, "\r\n\r\n", 4) != 0)
        if (len == WEB_SERVER_HEAD_MAX - 1 || !web_peer_read(peer, head + len++, 1))
            return NULL;
    head[len] = '\0';
    const char *length = strcasestr(head, "\r\nContent-Length:"), *path = strchr(head, ' ');
    const size_t body_len = length != NULL ? strtoul(strchr(length, ':') + 1, NULL, 10) : 0;
    char *body = must_calloc(1, body_len + 1);
    if (path == NULL || !web_peer_read(peer, body, body_len)) {
        free(body);
        return NULL;
    }
    struct web_seen *seen = must_malloc(sizeof *seen);
    *seen = (struct web_seen){
        .path = must_copy(path + 1, strcspn(path + 1, " ")), .head = must_strdup(head), .body = {body, body_len}};
    return seen;
}

static void *web_peer_run(void *context)
{
    struct web_peer *peer = context;
    struct web_server *s = peer->server;
    char *head = must_malloc(WEB_SERVER_HEAD_MAX);
    peer->tls = s->tls != NULL ? SSL_new(s->tls) : NULL;
    const bool is_open = peer->tls == NULL || (SSL_set_fd(peer->tls, peer->fd) == 1 && SSL_accept(peer->tls) == 1);
    for (struct web_seen *seen; is_open && (seen = web_peer_receive(peer, head)) != NULL;) {
        pthread_mutex_lock(&s->lock);
        s->seen = must_realloc(s->seen, (s->requests + 1) * sizeof(struct web_seen *));
        seen->number = s->requests++;
        s->seen[seen->number] = seen;
        pthread_cond_broadcast(&s->changed);
        pthread_mutex_unlock(&s->lock);
        s->script(peer, seen, s->context);
    }
    free(head);
    SSL_free(peer->tls);
    pthread_mutex_lock(&s->lock);
    close(peer->fd);
    peer->fd = -1;
    pthread_mutex_unlock(&s->lock);
    return NULL;
}

/* Returns -1 once the listener is shut down. accept4 reserves a descriptor before it waits, so it would fail while a
 * test lowers the limit on open files. */
static int web_server_next(struct web_server *s)
{
    while (poll(&(struct pollfd){.fd = s->listener, .events = POLLIN}, 1, -1) < 0)
        if (errno != EINTR)
            abort();
    return accept4(s->listener, NULL, NULL, SOCK_CLOEXEC);
}

static void *web_server_accept(void *server)
{
    struct web_server *s = server;
    for (int fd; (fd = web_server_next(s)) >= 0;) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
        struct web_peer *peer = must_malloc(sizeof *peer);
        pthread_mutex_lock(&s->lock);
        *peer = (struct web_peer){.server = s, .next = s->peers, .fd = fd};
        s->peers = peer;
        s->connections++;
        pthread_mutex_unlock(&s->lock);
        if (!os_thread_start(&peer->thread, NULL, "web-peer", web_peer_run, peer))
            abort();
    }
    return NULL;
}

struct web_server *web_server_start_tls(web_script *script, void *context, const char *cert_file, const char *key_file,
                                        const char *client_ca_file)
{
    struct web_server *s = must_malloc(sizeof *s);
    *s = (struct web_server){.script = script, .context = context};
    pthread_mutex_init(&s->lock, NULL);
    pthread_cond_init(&s->changed, NULL);
    if (cert_file != NULL) {
        s->tls = SSL_CTX_new(TLS_server_method());
        assert_int_equal(SSL_CTX_use_certificate_chain_file(s->tls, cert_file), 1);
        assert_int_equal(SSL_CTX_use_PrivateKey_file(s->tls, key_file, SSL_FILETYPE_PEM), 1);
    }
    if (client_ca_file != NULL) {
        assert_int_equal(SSL_CTX_load_verify_locations(s->tls, client_ca_file, NULL), 1);
        assert_int_equal(SSL_CTX_set_session_id_context(s->tls, (const unsigned char *)"test", 4), 1);
        SSL_CTX_set_verify(s->tls, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    }
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    s->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(s->listener, (struct sockaddr *)&address, sizeof address), 0);
    assert_int_equal(listen(s->listener, SOMAXCONN), 0);
    assert_int_equal(getsockname(s->listener, (struct sockaddr *)&address, &(socklen_t){sizeof address}), 0);
    s->port = ntohs(address.sin_port);
    snprintf(s->url, sizeof s->url, "%s://127.0.0.1:%u", s->tls != NULL ? "https" : "http", s->port);
    assert_true(os_thread_start(&s->acceptor, NULL, "web-server", web_server_accept, s));
    return s;
}

struct web_server *web_server_start(web_script *script, void *context)
{
    return web_server_start_tls(script, context, NULL, NULL, NULL);
}

void web_server_stop(struct web_server *server)
{
    shutdown(server->listener, SHUT_RDWR);
    pthread_join(server->acceptor, NULL);
    close(server->listener);
    pthread_mutex_lock(&server->lock);
    server->is_stopping = true;
    pthread_cond_broadcast(&server->changed);
    for (struct web_peer *peer = server->peers; peer != NULL; peer = peer->next)
        if (peer->fd >= 0)
            web_peer_cut(peer);
    pthread_mutex_unlock(&server->lock);
    for (struct web_peer *peer = server->peers, *next; peer != NULL; peer = next) {
        next = peer->next;
        pthread_join(peer->thread, NULL);
        free(peer);
    }
    for (unsigned i = 0; i < server->requests; i++) {
        free((void *)server->seen[i]->path);
        free((void *)server->seen[i]->head);
        free((void *)server->seen[i]->body.data);
        free(server->seen[i]);
    }
    free(server->seen);
    SSL_CTX_free(server->tls);
    pthread_cond_destroy(&server->changed);
    pthread_mutex_destroy(&server->lock);
    free(server);
}

unsigned web_server_port(const struct web_server *server)
{
    return server->port;
}

const char *web_server_url(const struct web_server *server)
{
    return server->url;
}

static unsigned web_server_read(struct web_server *server, const unsigned *count)
{
    pthread_mutex_lock(&server->lock);
    const unsigned value = *count;
    pthread_mutex_unlock(&server->lock);
    return value;
}

unsigned web_server_connections(struct web_server *server)
{
    return web_server_read(server, &server->connections);
}

unsigned web_server_requests(struct web_server *server)
{
    return web_server_read(server, &server->requests);
}

const struct web_seen *web_server_await(struct web_server *server, unsigned number)
{
    const struct timespec deadline = os_timespec(os_clock_ns(CLOCK_REALTIME) + UINT64_C(60000) * NS_PER_MS);
    pthread_mutex_lock(&server->lock);
    while (server->requests <= number && pthread_cond_timedwait(&server->changed, &server->lock, &deadline) == 0)
        ;
    const struct web_seen *seen = server->requests > number ? server->seen[number] : NULL;
    pthread_mutex_unlock(&server->lock);
    assert_non_null(seen);
    return seen;
}

void web_server_open_gate(struct web_server *server, unsigned gate)
{
    pthread_mutex_lock(&server->lock);
    server->gate = gate;
    pthread_cond_broadcast(&server->changed);
    pthread_mutex_unlock(&server->lock);
}
