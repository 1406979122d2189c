/* Fake DNS server that truncates its answers. See truncating_dns.h. The message format is in RFC 1035, section 4. */
#include "system/discovery/truncating_dns.h"

#include <arpa/inet.h>
#include <unistd.h>

#include "support/check.h"

enum { HEADER_BYTES = 12, QUESTION_MAX_BYTES = 512, RECORD_BYTES = 16, LENGTH_BYTES = 2 };

/* A TCP connection, which carries one question. */
struct client {
    uv_poll_t poll;
    struct truncating_dns *server;
};

/* Turns the question in message into its answer, and returns the answer's length. */
static size_t make_answer(uint8_t *message, const struct truncating_dns_answer *a)
{
    /* The start of a record: a pointer to the queried name, the type A and the class IN. */
    static const uint8_t record[] = {0xC0, HEADER_BYTES, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4};
    size_t len = HEADER_BYTES + strlen((char *)message + HEADER_BYTES) + 1 + 4;
    assert_true(a->records <= TRUNCATING_DNS_MAX_RECORDS);
    message[2] = a->truncated ? 0x87 : 0x85;
    message[3] = a->no_such_name ? 0x83 : 0x80;
    message[6] = (uint8_t)(a->records >> 8);
    message[7] = (uint8_t)a->records;
    memset(message + 8, 0, 4);
    if (a->referral) {
        /* An NS record that refers to the queried name. */
        static const uint8_t server[] = {0xC0, HEADER_BYTES, 0, 2, 0, 1, 0, 0, 0, 0, 0, 2, 0xC0, HEADER_BYTES};
        message[2] = 0x81;
        message[3] = 0;
        message[9] = 1;
        memcpy(message + len, server, sizeof server);
        return len + sizeof server;
    }
    for (unsigned i = 0; i < a->records; i++, len += RECORD_BYTES) {
        const uint32_t address = htonl(a->first + i);
        memcpy(message + len, record, sizeof record);
        memcpy(message + len + sizeof record, &address, sizeof address);
    }
    return len;
}

static int socket_of(const uv_poll_t *poll)
{
    int fd = -1;
    assert_int_equal(uv_fileno((const uv_handle_t *)poll, &fd), 0);
    return fd;
}

static void close_socket(uv_poll_t *poll, uv_close_cb closed)
{
    const int fd = socket_of(poll);
    uv_close((uv_handle_t *)poll, closed);
    close(fd);
}

static void on_datagram(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    uint8_t message[QUESTION_MAX_BYTES] = {0};
    struct sockaddr_in from;
    socklen_t size = sizeof from;
    if (recvfrom(socket_of(poll), message, sizeof message, 0, (struct sockaddr *)&from, &size) < HEADER_BYTES)
        return;
    const size_t len = make_answer(message, &(struct truncating_dns_answer){.truncated = true});
    assert_int_equal(sendto(socket_of(poll), message, len, 0, (struct sockaddr *)&from, size), len);
}

static void on_client_closed(uv_handle_t *poll)
{
    free(poll->data);
}

/* Answers the question, and closes the connection when the client does. */
static void on_question(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    static uint8_t packet[LENGTH_BYTES + QUESTION_MAX_BYTES + TRUNCATING_DNS_MAX_RECORDS * RECORD_BYTES];
    const struct client *c = poll->data;
    if (read(socket_of(poll), packet, LENGTH_BYTES + QUESTION_MAX_BYTES) < LENGTH_BYTES + HEADER_BYTES) {
        close_socket(poll, on_client_closed);
        return;
    }
    const size_t len = make_answer(packet + LENGTH_BYTES, &c->server->answer);
    packet[0] = (uint8_t)(len >> 8);
    packet[1] = (uint8_t)len;
    (void)send(socket_of(poll), packet, LENGTH_BYTES + len, MSG_NOSIGNAL); /* the client may have given up */
}

static void watch(uv_loop_t *loop, uv_poll_t *poll, int fd, uv_poll_cb readable, void *data)
{
    assert_int_equal(uv_poll_init_socket(loop, poll, fd), 0);
    assert_int_equal(uv_poll_start(poll, UV_READABLE, readable), 0);
    poll->data = data;
}

static void on_connection(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    const int room = 1 << 17, fd = accept4(socket_of(poll), NULL, NULL, SOCK_CLOEXEC);
    if (fd < 0)
        return;
    struct client *c = calloc(1, sizeof *c);
    assert_non_null(c);
    c->server = poll->data;
    /* So that any answer fits in one send. */
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &room, sizeof room), 0);
    watch(poll->loop, &c->poll, fd, on_question, c);
}

/* Listens on a TCP port that the system chooses. Returns false if the same UDP port is taken. */
static bool try_port(struct truncating_dns *d, uv_loop_t *loop)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof at;
    const int tcp = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), udp = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(tcp, (struct sockaddr *)&at, size), 0);
    assert_int_equal(getsockname(tcp, (struct sockaddr *)&at, &size), 0);
    if (bind(udp, (struct sockaddr *)&at, size) != 0) {
        close(tcp);
        close(udp);
        return false;
    }
    assert_int_equal(listen(tcp, 8), 0);
    snprintf(d->server, sizeof d->server, "127.0.0.1:%u", ntohs(at.sin_port));
    watch(loop, &d->udp, udp, on_datagram, d);
    watch(loop, &d->tcp, tcp, on_connection, d);
    return true;
}

void truncating_dns_open(struct truncating_dns *d, uv_loop_t *loop)
{
    *d = (struct truncating_dns){.answer.records = 0};
    for (int i = 0; i < 100; i++)
        if (try_port(d, loop))
            return;
    fail_msg("no port is free");
}

void truncating_dns_close(struct truncating_dns *d)
{
    close_socket(&d->udp, NULL);
    close_socket(&d->tcp, NULL);
}
