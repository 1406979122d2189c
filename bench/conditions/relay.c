/* A relay between a store and its PostgreSQL server, which delays the server's replies and counts them.
 *
 * It listens on a Unix socket beside the server's, and one thread serves all connections. A store reads the whole reply
 * to a request before it sends the next, so the relay's writes may block. Delaying the requests by half of the time
 * would change only how long the server holds its locks, which one node does not compete for. */
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/util/load.h"
#include "conditions.h"

enum { RELAY_LINKS = 64, RELAY_SERVER_PORT = 5432, RELAY_PORT = 5433, RELAY_HEADER_BYTES = 5 };

/* Bytes from the server that wait for their time. */
struct relay_chunk {
    struct relay_chunk *next;
    uint64_t due_ns;
    size_t len;
    uint8_t bytes[];
};

struct relay_link {
    struct pollfd *client, *server; /* their descriptors are -1 in a free link */
    struct relay_chunk *first, **last;
    uint8_t header[RELAY_HEADER_BYTES]; /* of the server's current message: its type and its length */
    size_t at;                          /* bytes of that message so far */
};

static struct {
    const char *folder;
    struct pollfd polled[2 * RELAY_LINKS + 1]; /* the listener is the last */
    struct relay_link links[RELAY_LINKS];
    _Atomic uint64_t delay_ns, round_trips; /* shared with the main thread; they publish nothing else */
} relay;

static int relay_socket(int port, bool listens)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const struct sockaddr *at = (const struct sockaddr *)&address;
    snprintf(address.sun_path, sizeof address.sun_path, "%s/.s.PGSQL.%d", relay.folder, port);
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || (listens ? bind(fd, at, sizeof address) || listen(fd, RELAY_LINKS) : connect(fd, at, sizeof address)))
        bench_die("%s: %s", address.sun_path, strerror(errno));
    return fd;
}

static void relay_accept(int listener)
{
    struct relay_link *link = relay.links;
    while (link->client->fd >= 0)
        if (++link == relay.links + RELAY_LINKS)
            bench_die("the store has more than %d connections", RELAY_LINKS);
    link->client->fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    if (link->client->fd < 0)
        bench_die("accepting a connection: %s", strerror(errno));
    link->server->fd = relay_socket(RELAY_SERVER_PORT, false);
    link->last = &link->first;
    link->at = 0;
}

static void relay_drop_first(struct relay_link *link)
{
    struct relay_chunk *chunk = link->first;
    link->first = chunk->next;
    if (link->first == NULL)
        link->last = &link->first;
    free(chunk);
}

static void relay_close(struct relay_link *link)
{
    close(link->client->fd);
    close(link->server->fd);
    *link->client = *link->server = (struct pollfd){.fd = -1, .events = POLLIN};
    while (link->first != NULL)
        relay_drop_first(link);
}

/* Counts the messages ReadyForQuery, with which the server ends each reply. */
static void relay_count(struct relay_link *link, const uint8_t *bytes, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        if (link->at < RELAY_HEADER_BYTES)
            link->header[link->at] = bytes[i];
        if (++link->at >= RELAY_HEADER_BYTES && link->at == 1 + (size_t)load_be32(link->header + 1)) {
            relay.round_trips += link->header[0] == 'Z';
            link->at = 0;
        }
    }
}

static void relay_hold(struct relay_link *link, const uint8_t *bytes, size_t len)
{
    struct relay_chunk *chunk = malloc(sizeof *chunk + len);
    if (chunk == NULL)
        bench_die("no memory for a reply of the database");
    *chunk = (struct relay_chunk){.due_ns = bench_now_ns() + relay.delay_ns, .len = len};
    memcpy(chunk->bytes, bytes, len);
    *link->last = chunk;
    link->last = &chunk->next;
    relay_count(link, bytes, len);
}

/* Forwards requests, and the replies that are due. Returns false if either side has closed the connection. */
static bool relay_forward(struct relay_link *link)
{
    static uint8_t bytes[65536];
    if (link->client->revents != 0) {
        const ssize_t len = read(link->client->fd, bytes, sizeof bytes);
        if (len <= 0 || send(link->server->fd, bytes, (size_t)len, MSG_NOSIGNAL) != len)
            return false;
    }
    if (link->server->revents != 0) {
        const ssize_t len = read(link->server->fd, bytes, sizeof bytes);
        if (len <= 0)
            return false;
        relay_hold(link, bytes, (size_t)len);
    }
    for (; link->first != NULL && link->first->due_ns <= bench_now_ns(); relay_drop_first(link))
        if (send(link->client->fd, link->first->bytes, link->first->len, MSG_NOSIGNAL) < 0)
            return false;
    return true;
}

static void *relay_serve(void *arg)
{
    const struct pollfd *listener = arg;
    for (;;) {
        uint64_t next_ns = UINT64_MAX;
        for (struct relay_link *link = relay.links; link < relay.links + RELAY_LINKS; link++) {
            if (!relay_forward(link))
                relay_close(link);
            if (link->first != NULL && link->first->due_ns < next_ns)
                next_ns = link->first->due_ns;
        }
        if (listener->revents != 0)
            relay_accept(listener->fd);
        const uint64_t now_ns = bench_now_ns(), left_ns = next_ns > now_ns ? next_ns - now_ns : 0;
        const struct timespec left = {(time_t)(left_ns / 1000000000u), (long)(left_ns % 1000000000u)};
        while (ppoll(relay.polled, 2 * RELAY_LINKS + 1, next_ns == UINT64_MAX ? NULL : &left, NULL) < 0)
            if (errno != EINTR)
                bench_die("the relay cannot poll: %s", strerror(errno));
    }
}

void relay_insert(struct bench_store_node *b)
{
    struct pollfd *polled = relay.polled;
    pthread_t thread;
    relay.folder = bench_database_folder();
    for (size_t i = 0; i < RELAY_LINKS; i++, polled += 2) {
        polled[0] = polled[1] = (struct pollfd){.fd = -1, .events = POLLIN};
        relay.links[i] = (struct relay_link){.client = &polled[0], .server = &polled[1]};
    }
    *polled = (struct pollfd){.fd = relay_socket(RELAY_PORT, true), .events = POLLIN};
    if (pthread_create(&thread, NULL, relay_serve, polled) != 0)
        bench_die("no thread for the relay");
    pthread_detach(thread);
    snprintf(b->file, sizeof b->file, "postgresql://postgres@/postgres?host=%s&port=%d", relay.folder, RELAY_PORT);
}

void relay_delay(uint32_t round_trip_ms)
{
    relay.delay_ns = round_trip_ms * UINT64_C(1000000);
}

uint64_t relay_round_trips(void)
{
    return relay.round_trips;
}
