/* TCP relay that resets connections for tests. Its sockets block, because test nodes read promptly and send little. */
#include "unit/net/distribution/relay.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "net/distribution/codec/cursor.h"
#include "net/distribution/codec/link_request.h"
#include "support/check.h"
#include "support/net/link.h"

enum { REPLY_BYTES = 23, WATCHED = 1 + RELAY_WAYS + 2 * RELAY_PAIRS_MAX };

static void reset_end(int *fd)
{
    const struct linger at_once = {.l_onoff = 1};
    if (*fd < 0)
        return;
    setsockopt(*fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
    close(*fd);
    *fd = -1;
}

static void reset_pair(struct relay_pair *p)
{
    reset_end(&p->fds[0]);
    reset_end(&p->fds[1]);
}

static void accept_pair(struct relay *r, enum relay_way way)
{
    const int on = 1;
    const struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(r->targets[way]), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct relay_pair pair = {
        {accept4(r->listeners[way], NULL, NULL, SOCK_CLOEXEC), socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)},
        way,
        r->armed};
    size_t at = 0;
    while (at < RELAY_PAIRS_MAX && r->pairs[at].fds[0] >= 0)
        at++;
    if (at == RELAY_PAIRS_MAX || pair.fds[0] < 0 ||
        connect(pair.fds[1], (const struct sockaddr *)&to, sizeof to) != 0) {
        reset_pair(&pair);
        return;
    }
    for (int i = 0; i < 2; i++)
        setsockopt(pair.fds[i], IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    r->pairs[at] = pair;
}

/* Rewrites the port in a dialler's opening packet, which is written together with its challenge reply, and counts
 * acks. */
static void inspect(struct relay *r, enum relay_way way, uint8_t *bytes, size_t len)
{
    static const uint8_t taken[] = {0, 0, 0, FRAME_ACK_BYTES - 4, 1};
    if (len == REPLY_BYTES + LINK_REQUEST_BYTES && bytes[2] == 'r')
        store_be16(bytes + len - 2, r->ports[way == RELAY_FORTH ? RELAY_BACK : RELAY_FORTH]);
    r->acknowledgements += memmem(bytes, len, taken, sizeof taken) != NULL;
}

static void fire(struct relay *r, struct relay_pair *p)
{
    r->armed = false;
    memcpy(r->stalls, r->fault.stalls, sizeof r->stalls);
    reset_end(&p->fds[1]);
    if (!r->fault.spares_dialler)
        reset_end(&p->fds[0]);
}

static void forward(struct relay *r, struct relay_pair *p, int from)
{
    uint8_t bytes[4096];
    const ssize_t got = recv(p->fds[from], bytes, sizeof bytes, MSG_DONTWAIT);
    if (got <= 0) {
        reset_pair(p);
        return;
    }
    size_t len = (size_t)got;
    if (from == 0)
        inspect(r, p->way, bytes, len);
    const bool counts = r->armed && p->counts;
    if (counts) {
        len = len < r->fault.after_bytes ? len : r->fault.after_bytes;
        r->fault.after_bytes -= len;
    }
    if (p->fds[1 - from] >= 0)
        (void)send(p->fds[1 - from], bytes, len, MSG_NOSIGNAL); /* A failure is noticed when that end is read. */
    if (counts && r->fault.after_bytes == 0)
        fire(r, p);
}

static bool is_open(const struct relay *r, size_t way)
{
    return r->targets[way] != 0 && !r->stalls[way];
}

/* Handles only one event per poll, because it may close descriptors to which further events refer. */
static void step(struct relay *r)
{
    struct pollfd fds[WATCHED], *ends = fds + 1 + RELAY_WAYS;
    eventfd_t count;
    fds[0] = (struct pollfd){.fd = r->wake, .events = POLLIN};
    for (size_t way = 0; way < RELAY_WAYS; way++)
        fds[1 + way] = (struct pollfd){.fd = is_open(r, way) ? r->listeners[way] : -1, .events = POLLIN};
    for (size_t i = 0; i < WATCHED - 1 - RELAY_WAYS; i++)
        ends[i] = (struct pollfd){.fd = r->pairs[i / 2].fds[i % 2], .events = POLLIN};
    pthread_mutex_unlock(&r->lock);
    poll(fds, WATCHED, -1);
    pthread_mutex_lock(&r->lock);
    if (eventfd_read(r->wake, &count) == 0)
        return;
    size_t i = 1;
    while (i < WATCHED && fds[i].revents == 0)
        i++;
    if (i <= RELAY_WAYS)
        accept_pair(r, (enum relay_way)(i - 1));
    else if (i < WATCHED)
        forward(r, &r->pairs[(i - 1 - RELAY_WAYS) / 2], (int)((i - 1 - RELAY_WAYS) % 2));
}

static void *run(void *arg)
{
    struct relay *r = arg;
    pthread_mutex_lock(&r->lock);
    while (!r->stopping) {
        for (size_t i = 0; i < RELAY_PAIRS_MAX && r->fault.resets_present_first; i++)
            reset_pair(&r->pairs[i]);
        r->fault.resets_present_first = false;
        step(r);
    }
    pthread_mutex_unlock(&r->lock);
    return NULL;
}

/* Wakes the relay's thread, so that it sees the changes, and releases the lock. */
static void publish(struct relay *r)
{
    eventfd_write(r->wake, 1);
    pthread_mutex_unlock(&r->lock);
}

void relay_start(struct relay *r)
{
    *r = (struct relay){.wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
    pthread_mutex_init(&r->lock, NULL);
    for (size_t way = 0; way < RELAY_WAYS; way++)
        r->listeners[way] = link_listen(&r->ports[way]);
    for (size_t i = 0; i < RELAY_PAIRS_MAX; i++)
        r->pairs[i].fds[0] = r->pairs[i].fds[1] = -1;
    assert_int_equal(pthread_create(&r->thread, NULL, run, r), 0);
}

void relay_stop(struct relay *r)
{
    pthread_mutex_lock(&r->lock);
    r->stopping = true;
    publish(r);
    pthread_join(r->thread, NULL);
    for (size_t i = 0; i < RELAY_PAIRS_MAX; i++)
        reset_pair(&r->pairs[i]);
    for (size_t way = 0; way < RELAY_WAYS; way++)
        close(r->listeners[way]);
    close(r->wake);
    pthread_mutex_destroy(&r->lock);
}

void relay_route(struct relay *r, enum relay_way way, uint16_t port)
{
    pthread_mutex_lock(&r->lock);
    r->targets[way] = port;
    publish(r);
}

void relay_arm(struct relay *r, const struct relay_fault *fault)
{
    pthread_mutex_lock(&r->lock);
    r->fault = *fault;
    r->armed = true;
    publish(r);
}

bool relay_is_armed(struct relay *r)
{
    pthread_mutex_lock(&r->lock);
    const bool armed = r->armed;
    pthread_mutex_unlock(&r->lock);
    return armed;
}

unsigned relay_acknowledgements(struct relay *r)
{
    pthread_mutex_lock(&r->lock);
    const unsigned count = r->acknowledgements;
    pthread_mutex_unlock(&r->lock);
    return count;
}
