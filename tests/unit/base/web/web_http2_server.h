/* A scripted HTTP/2 server on 127.0.0.1, with a certificate of the authority "ca". It decodes no headers. A client that
 * does not offer HTTP/2 gets the status 204. Each HTTP/2 request takes the next letter of the script:
 *
 *     a  answers with 200                      l  sends a GOAWAY that includes the request, and answers
 *     h  sends only the head                   g  sends a GOAWAY that excludes the request, and closes
 *     r  resets with REFUSED_STREAM            k  sends a GOAWAY that includes the request, and cuts
 *     e  resets with INTERNAL_ERROR            c  cuts the connection
 *     d  resets with HTTP_1_1_REQUIRED         n  answers, and sends a PING and close_notify, but no GOAWAY
 *     b  answers with a body of 250 bytes, each in a frame of its own
 */
#ifndef TESTS_WEB_HTTP2_SERVER_H
#define TESTS_WEB_HTTP2_SERVER_H

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <unistd.h>

#include <openssl/ssl.h>

#include "base/util/alloc.h"
#include "support/check.h"
#include "support/net/certificates.h"

enum { HTTP2_HEADERS = 1, HTTP2_RESET = 3, HTTP2_SETTINGS = 4, HTTP2_PING = 6, HTTP2_GOAWAY = 7, HTTP2_PEERS_MAX = 8 };
enum { HTTP2_DATA = 0, HTTP2_BODY_BYTES = 250 };
enum { HTTP2_END_STREAM = 1, HTTP2_ACK = 1, HTTP2_END_HEADERS = 4 };

struct http2_server {
    char url[32];
    const char *script;
    void (*_Atomic before_close)(void), (*_Atomic after_close)(void); /* hooks for the script letter n */
    SSL_CTX *tls;
    int listener;
    pthread_t thread;
    atomic_size_t requests;
    size_t peer_count;
    struct http2_peer {
        struct http2_server *server;
        pthread_t thread;
        int fd;
    } peers[HTTP2_PEERS_MAX];
};

static bool http2_read(SSL *ssl, uint8_t *to, size_t len)
{
    for (size_t got; len > 0; to += got, len -= got)
        if (SSL_read_ex(ssl, to, len, &got) != 1)
            return false;
    return true;
}

static void http2_send(SSL *ssl, uint8_t type, uint8_t flags, uint8_t stream, const uint8_t *payload, uint8_t len)
{
    uint8_t frame[32] = {0, 0, len, type, flags, 0, 0, 0, stream};
    memcpy(frame + 9, payload, len);
    (void)SSL_write(ssl, frame, 9 + len);
}

/* Returns whether the connection stays open. */
static bool http2_answer(struct http2_server *s, SSL *ssl, uint8_t stream)
{
    static const uint8_t status_200[] = {0x88};
    const size_t number = s->requests++;
    const int act = number < strlen(s->script) ? s->script[number] : 'a';
    const uint8_t last = (uint8_t)(act != 'g' ? stream : stream > 1 ? stream - 2 : 0);
    if (strchr("lgk", act) != NULL)
        http2_send(ssl, HTTP2_GOAWAY, 0, 0, (uint8_t[8]){[3] = last}, 8);
    if (strchr("red", act) != NULL)
        http2_send(ssl, HTTP2_RESET, 0, stream, (uint8_t[4]){[3] = act == 'r' ? 7 : act == 'e' ? 2 : 13}, 4);
    if (strchr("alhnb", act) != NULL)
        http2_send(ssl, HTTP2_HEADERS, HTTP2_END_HEADERS | (strchr("hb", act) == NULL ? HTTP2_END_STREAM : 0), stream,
                   status_200, 1);
    for (int i = 1; act == 'b' && i <= HTTP2_BODY_BYTES; i++)
        http2_send(ssl, HTTP2_DATA, i == HTTP2_BODY_BYTES ? HTTP2_END_STREAM : 0, stream, (uint8_t[1]){'x'}, 1);
    if (act == 'n') {
        s->before_close();
        http2_send(ssl, HTTP2_PING, 0, 0, (uint8_t[8]){0}, 8);
        (void)SSL_shutdown(ssl);
        s->after_close();
    }
    return strchr("gkcn", act) == NULL;
}

static void http2_serve_frames(struct http2_server *s, SSL *ssl)
{
    uint8_t head[9], payload[1 << 16];
    http2_send(ssl, HTTP2_SETTINGS, 0, 0, (uint8_t[1]){0}, 0);
    while (http2_read(ssl, head, sizeof head) && http2_read(ssl, payload, (size_t)head[1] << 8 | head[2])) {
        if (head[3] == HTTP2_SETTINGS && (head[4] & HTTP2_ACK) == 0)
            http2_send(ssl, HTTP2_SETTINGS, HTTP2_ACK, 0, payload, 0);
        if (head[3] <= HTTP2_HEADERS && (head[4] & HTTP2_END_STREAM) != 0 && !http2_answer(s, ssl, head[8]))
            return;
    }
}

static void *http2_serve(void *peer)
{
    static const char plain[] = "HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n";
    const struct http2_peer *p = peer;
    uint8_t preface[24];
    SSL *ssl = SSL_new(p->server->tls);
    (void)setsockopt(p->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    if (SSL_set_fd(ssl, p->fd) == 1 && SSL_accept(ssl) == 1 && http2_read(ssl, preface, sizeof preface)) {
        if (memcmp(preface, "PRI ", 4) == 0)
            http2_serve_frames(p->server, ssl);
        else
            (void)SSL_write(ssl, plain, sizeof plain - 1);
    }
    SSL_free(ssl);
    (void)shutdown(p->fd, SHUT_WR);
    return NULL;
}

static void *http2_accept(void *server)
{
    struct http2_server *s = server;
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, NULL);
    for (int fd; s->peer_count < HTTP2_PEERS_MAX && (fd = accept(s->listener, NULL, NULL)) >= 0;) {
        struct http2_peer *p = &s->peers[s->peer_count++];
        *p = (struct http2_peer){.server = s, .fd = fd};
        if (pthread_create(&p->thread, NULL, http2_serve, p) != 0)
            abort();
    }
    return NULL;
}

static int http2_select(SSL *ssl, const uint8_t **out, uint8_t *out_len, const uint8_t *in, unsigned len, void *arg)
{
    (void)ssl, (void)arg;
    *out = in + 1; /* selects the first protocol that the client offers */
    *out_len = in[0];
    return len > 0 ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

static struct http2_server *http2_server_start(const char *script)
{
    char path[CERTIFICATES_PATH];
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct http2_server *s = must_calloc(1, sizeof *s);
    s->script = script;
    s->tls = SSL_CTX_new(TLS_server_method());
    s->listener = socket(AF_INET, SOCK_STREAM, 0);
    certificates_host("server", "127.0.0.1", "ca", -2, 1);
    assert_int_equal(SSL_CTX_use_certificate_chain_file(s->tls, certificates_path("server.pem", path)), 1);
    assert_int_equal(SSL_CTX_use_PrivateKey_file(s->tls, certificates_path("server.key", path), SSL_FILETYPE_PEM), 1);
    SSL_CTX_set_alpn_select_cb(s->tls, http2_select, NULL);
    assert_int_equal(bind(s->listener, (struct sockaddr *)&address, sizeof address), 0);
    assert_int_equal(listen(s->listener, HTTP2_PEERS_MAX), 0);
    assert_int_equal(getsockname(s->listener, (struct sockaddr *)&address, &(socklen_t){sizeof address}), 0);
    snprintf(s->url, sizeof s->url, "https://127.0.0.1:%u", ntohs(address.sin_port));
    assert_int_equal(pthread_create(&s->thread, NULL, http2_accept, s), 0);
    return s;
}

/* Frees the server, and returns the number of HTTP/2 requests that it has received. */
static size_t http2_server_stop(struct http2_server *s)
{
    (void)shutdown(s->listener, SHUT_RDWR);
    pthread_join(s->thread, NULL);
    for (size_t i = 0; i < s->peer_count; i++) {
        (void)shutdown(s->peers[i].fd, SHUT_RDWR);
        pthread_join(s->peers[i].thread, NULL);
        close(s->peers[i].fd);
    }
    const size_t requests = s->requests;
    close(s->listener);
    SSL_CTX_free(s->tls);
    free(s);
    return requests;
}

#endif
