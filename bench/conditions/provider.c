/* An HTTP/1.1 server on loopback for the benchmarks of fetches. It is a child process with one thread. A GET begins an
 * endless stream of numbered server-sent events, and a POST gets a document. A request must arrive in one read. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <openssl/pem.h>
#include <openssl/ssl.h>

#include "conditions.h"

enum { PROVIDER_FILES = 6000, PROVIDER_EVENT_MS = 500, PROVIDER_BATCH = 64 };

static struct provider_peer {
    SSL *tls;
    bool is_stream;
    unsigned events;
} provider_peers[PROVIDER_FILES]; /* by descriptor */

/* A failed write is followed by a failed read, which closes the connection. */
static void provider_send(int fd, const char *text, int len)
{
    if (provider_peers[fd].tls != NULL)
        (void)SSL_write(provider_peers[fd].tls, text, len);
    else
        (void)send(fd, text, (size_t)len, 0);
}

static void provider_read(int fd)
{
    static const char stream[] = "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n"
                                 "Transfer-Encoding: chunked\r\n\r\n";
    static const char reply[] = "HTTP/1.1 200 OK\r\nDate: Mon, 01 Jan 2024 00:00:00 GMT\r\n"
                                "Content-Type: application/json\r\nContent-Length: 100\r\n\r\n" PROVIDER_DOCUMENT;
    _Static_assert(sizeof PROVIDER_DOCUMENT - 1 == 100, "Content-Length");
    struct provider_peer *peer = &provider_peers[fd];
    char request[2048];
    const int len =
        peer->tls != NULL ? SSL_read(peer->tls, request, sizeof request) : (int)read(fd, request, sizeof request);
    if (len > 0) {
        peer->is_stream = request[0] == 'G';
        provider_send(fd, peer->is_stream ? stream : reply, peer->is_stream ? sizeof stream - 1 : sizeof reply - 1);
    } else if (peer->tls == NULL || SSL_get_error(peer->tls, len) != SSL_ERROR_WANT_READ) {
        SSL_free(peer->tls);
        *peer = (struct provider_peer){0};
        close(fd);
    }
}

static void provider_accept(int listener, int epoll, SSL_CTX *tls)
{
    for (int fd; (fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK)) >= 0;) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
        (void)epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &(struct epoll_event){.events = EPOLLIN, .data.fd = fd});
        if (tls != NULL) {
            provider_peers[fd].tls = SSL_new(tls);
            (void)SSL_set_fd(provider_peers[fd].tls, fd);
            SSL_set_accept_state(provider_peers[fd].tls);
        }
    }
}

static void provider_send_events(void)
{
    char chunk[160];
    for (int fd = 0; fd < PROVIDER_FILES; fd++)
        if (provider_peers[fd].is_stream)
            provider_send(fd, chunk,
                          snprintf(chunk, sizeof chunk, "79\r\nid: %08u\ndata: " PROVIDER_DOCUMENT "\n\n\r\n",
                                   provider_peers[fd].events++));
}

__attribute__((noreturn)) static void provider_serve(int listener, SSL_CTX *tls)
{
    const int epoll = epoll_create1(0);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)signal(SIGPIPE, SIG_IGN);
    (void)epoll_ctl(epoll, EPOLL_CTL_ADD, listener, &(struct epoll_event){.events = EPOLLIN, .data.fd = listener});
    for (uint64_t due_ns = 0;;) {
        struct epoll_event events[PROVIDER_BATCH];
        const int count = epoll_wait(epoll, events, PROVIDER_BATCH, PROVIDER_EVENT_MS / 10);
        for (int i = 0; i < count; i++) {
            if (events[i].data.fd == listener)
                provider_accept(listener, epoll, tls);
            else
                provider_read(events[i].data.fd);
        }
        if (bench_now_ns() >= due_ns) {
            provider_send_events();
            due_ns = bench_now_ns() + (uint64_t)PROVIDER_EVENT_MS * 1000000;
        }
    }
}

/* Makes a self-signed certificate for 127.0.0.1, and writes it to a new file of the name that completes `path`. */
static SSL_CTX *provider_create_tls(char *path)
{
    SSL_CTX *tls = SSL_CTX_new(TLS_server_method());
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *cert = X509_new();
    X509_NAME *name = X509_get_subject_name(cert);
    FILE *file = fdopen(mkstemp(path), "w");
    if (file == NULL ||
        !X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, (const uint8_t *)"127.0.0.1", -1, -1, 0) ||
        !X509_set_issuer_name(cert, name) || !X509_gmtime_adj(X509_getm_notBefore(cert), -3600) ||
        !X509_gmtime_adj(X509_getm_notAfter(cert), 3600) || !X509_set_pubkey(cert, key) ||
        !X509_sign(cert, key, EVP_sha256()) || !PEM_write_X509(file, cert) || fclose(file) != 0 ||
        !SSL_CTX_use_certificate(tls, cert) || !SSL_CTX_use_PrivateKey(tls, key))
        bench_die("cannot make a certificate");
    X509_free(cert);
    EVP_PKEY_free(key);
    return tls;
}

struct provider provider_start(bool has_tls)
{
    struct provider p = {.ca_file = "/tmp/mesh-bench-XXXXXX", .has_tls = has_tls};
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    if (setrlimit(RLIMIT_NOFILE, &(struct rlimit){PROVIDER_FILES, PROVIDER_FILES}) != 0)
        bench_skip("it needs a limit of 6,000 open files");
    const int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) != 0 || listen(listener, PROVIDER_FILES) != 0 ||
        getsockname(listener, (struct sockaddr *)&address, &(socklen_t){sizeof address}) != 0)
        bench_die("cannot listen on loopback");
    snprintf(p.url, sizeof p.url, "%s://127.0.0.1:%u/", has_tls ? "https" : "http", ntohs(address.sin_port));
    SSL_CTX *tls = has_tls ? provider_create_tls(p.ca_file) : NULL;
    if (setenv("no_proxy", "*", 1) != 0 || (p.pid = fork()) < 0)
        bench_die("cannot start the server");
    if (p.pid == 0)
        provider_serve(listener, tls);
    SSL_CTX_free(tls);
    close(listener);
    return p;
}

void provider_stop(const struct provider *p)
{
    kill(p->pid, SIGKILL);
    waitpid(p->pid, NULL, 0);
    if (p->has_tls)
        unlink(p->ca_file);
}
