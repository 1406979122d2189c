/* User-space IP router that delays packets between TUN devices. See router.h. */
#include "router.h"

#include <assert.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "base/util/clock.h"

enum { MTU_BYTES = 1500, IPV4_HEADER_BYTES = 20, QUEUE_PACKETS = 2048, IDLE_MS = 100 };

struct packet {
    uint64_t due_ns;
    size_t len;
    uint8_t bytes[MTU_BYTES];
};

struct port {
    uint8_t host;
    _Atomic uint32_t delay_ms;
    struct packet *queue; /* a ring buffer of QUEUE_PACKETS packets */
    size_t first, count;
};

struct router {
    struct port ports[ROUTER_PORTS_MAX];
    struct pollfd devices[ROUTER_PORTS_MAX];
    size_t count;
    pthread_t thread;
    bool running;
    _Atomic bool stopping;
};

static struct port *find_port(struct router *r, uint8_t host)
{
    for (size_t i = 0; i < r->count; i++)
        if (r->ports[i].host == host)
            return &r->ports[i];
    return NULL;
}

/* Queues the packets that a device has sent. */
static void receive(struct router *r, int device)
{
    struct packet p;
    for (ssize_t n; (n = read(device, p.bytes, sizeof p.bytes)) > 0;) {
        const bool is_ipv4 = n >= IPV4_HEADER_BYTES && p.bytes[0] >> 4 == 4;
        struct port *to = is_ipv4 ? find_port(r, p.bytes[IPV4_HEADER_BYTES - 1]) : NULL;
        if (to == NULL || to->count == QUEUE_PACKETS)
            continue;
        p.len = (size_t)n;
        p.due_ns = clock_now_ns() + (uint64_t)atomic_load(&to->delay_ms) * 1000000;
        to->queue[(to->first + to->count++) % QUEUE_PACKETS] = p;
    }
}

/* Delivers the packets that are due. Returns the time until the next one is, in ms, and at most wait_ms. */
static int deliver(struct port *port, int device, int wait_ms)
{
    const uint64_t now_ns = clock_now_ns();
    for (; port->count > 0; port->count--, port->first = (port->first + 1) % QUEUE_PACKETS) {
        const struct packet *p = &port->queue[port->first];
        if (p->due_ns > now_ns) {
            const int left_ms = (int)((p->due_ns - now_ns) / 1000000) + 1;
            return left_ms < wait_ms ? left_ms : wait_ms;
        }
        if (write(device, p->bytes, p->len) < 0)
            continue; /* the device is down, so the packet is lost */
    }
    return wait_ms;
}

static void *route(void *arg)
{
    struct router *r = arg;
    while (!atomic_load(&r->stopping)) {
        int wait_ms = IDLE_MS;
        for (size_t i = 0; i < r->count; i++)
            wait_ms = deliver(&r->ports[i], r->devices[i].fd, wait_ms);
        if (poll(r->devices, r->count, wait_ms) <= 0)
            continue;
        for (size_t i = 0; i < r->count; i++)
            if (r->devices[i].revents & POLLIN)
                receive(r, r->devices[i].fd);
    }
    return NULL;
}

struct router *router_create(void)
{
    return must_calloc(1, sizeof(struct router));
}

void router_destroy(struct router *r)
{
    if (r == NULL)
        return;
    atomic_store(&r->stopping, true);
    if (r->running)
        pthread_join(r->thread, NULL);
    for (size_t i = 0; i < r->count; i++) {
        close(r->devices[i].fd);
        free(r->ports[i].queue);
    }
    free(r);
}

bool router_add_port(struct router *r, uint8_t host)
{
    struct ifreq request = {.ifr_name = "eth0", .ifr_flags = IFF_TUN | IFF_NO_PI};
    assert(r->count < ROUTER_PORTS_MAX && !r->running);
    const int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return false;
    r->devices[r->count] = (struct pollfd){.fd = fd, .events = POLLIN};
    r->ports[r->count].host = host;
    r->ports[r->count++].queue = must_calloc(QUEUE_PACKETS, sizeof(struct packet));
    return ioctl(fd, TUNSETIFF, &request) == 0;
}

bool router_start(struct router *r)
{
    r->running = pthread_create(&r->thread, NULL, route, r) == 0;
    return r->running;
}

void router_delay(struct router *r, uint8_t host, uint32_t delay_ms)
{
    struct port *port = find_port(r, host);
    assert(port != NULL);
    atomic_store(&port->delay_ms, delay_ms);
}
