/* I/O of the Gossip discovery strategy: one UDP socket for sending and receiving.
 *
 * - SO_REUSEADDR lets several nodes on a machine share the port, including libcluster's.
 * - The socket binds to 0.0.0.0 or the group, and joins and sends on multicast_if. Multicast loopback is on, so
 *   multicast_if 127.0.0.1 gives a single-machine cluster that needs no route.
 * - IP_MULTICAST_ALL is off. Otherwise Linux delivers every group joined on the machine, and clusters separated by
 *   multicast_addr or multicast_if would find each other.
 * - Broadcast is allowed, as in libcluster. With broadcast_only, no group is joined.
 *
 * Sending never blocks or queues: if the kernel rejects a packet, that is logged, and the next follows in seconds. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/error.h>

#include "base/util/alloc.h"
#include "base/util/defs/defaults.h"
#include "base/util/reason.h"
#include "net/discovery/driver_io.h"
#include "net/discovery/gossip.h"

struct gossip_io {
    struct discovery base;
    uv_udp_t socket;
    struct sockaddr_in target;
    bool failing;                               /* the last packet could not be sent */
    char received[GOSSIP_PACKET_MAX_BYTES + 1]; /* one extra byte detects an oversized packet */
};

static void gossip_io_on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    struct gossip_io *io = handle->data;
    (void)suggested;
    *buf = uv_buf_init(io->received, sizeof io->received);
}

static void gossip_io_on_packet(uv_udp_t *socket, ssize_t n, const uv_buf_t *buf, const struct sockaddr *from,
                                unsigned flags)
{
    struct gossip_io *io = socket->data;
    (void)flags;               /* a truncated packet fills the buffer, and so counts as too long */
    if (from == NULL || n < 0) /* nothing more to read, or an error of an earlier send (ICMP) */
        return;
    gossip_receive(io->base.source, (mesh_bytes){buf->base, (size_t)n}, driver_now_ms(&io->base));
    driver_schedule(&io->base);
}

static void gossip_io_perform(struct discovery *d, const struct source_action *action)
{
    struct gossip_io *io = (struct gossip_io *)d;
    uv_buf_t buf = uv_buf_init((char *)(uintptr_t)action->packet.data, (unsigned)action->packet.len);
    int n = uv_udp_try_send(&io->socket, &buf, 1, (const struct sockaddr *)&io->target);
    if (n < 0 && !io->failing && d->env.logger != NULL) /* log only the first failure in a row */
        log_write(d->env.logger, MESH_LOG_WARN, "cannot send gossip heartbeat",
                  log_bytes("why", mesh_str(uv_strerror(n))));
    io->failing = n < 0;
}

static void gossip_io_on_socket_closed(uv_handle_t *handle)
{
    struct gossip_io *io = handle->data;
    driver_release(&io->base);
}

static void gossip_io_close_socket(struct discovery *d)
{
    uv_close((uv_handle_t *)&((struct gossip_io *)d)->socket, gossip_io_on_socket_closed);
}

static const struct driver_ops gossip_io_ops = {.perform = gossip_io_perform, .close = gossip_io_close_socket};

static struct sockaddr_in gossip_io_address_of(const uint8_t ip[4], uint16_t port)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
    memcpy(&address.sin_addr, ip, 4);
    return address;
}

/* Converts the libuv result of a setup step into an error that names the option. */
static int gossip_io_step(int error, const char *option, const char *value, mesh_reason *reason)
{
    if (error == 0)
        return MESH_OK;
    return reason_set(reason, MESH_ESYSTEM, "gossip: %s %s: %s", option, value, uv_strerror(error));
}

static int gossip_io_refuse_other_groups(uv_udp_t *socket)
{
    uv_os_fd_t fd;
    int error = uv_fileno((const uv_handle_t *)socket, &fd);
    if (error == 0 && setsockopt(fd, IPPROTO_IP, IP_MULTICAST_ALL, &(int){0}, sizeof(int)) != 0)
        error = uv_translate_sys_error(errno);
    return error;
}

/* UV_ENODEV means that no interface has the address multicast_if, or that there is no route to the group, as on a
 * machine without a network. */
static int gossip_io_join_group(uv_udp_t *socket, const char *group, const char *interface, mesh_reason *reason)
{
    const int error = uv_udp_set_membership(socket, group, interface, UV_JOIN_GROUP);
    if (interface != NULL)
        return gossip_io_step(error, "multicast_if", interface, reason);
    if (error != UV_ENODEV)
        return gossip_io_step(error, "multicast_addr", group, reason);
    return reason_set(
        reason, MESH_ESYSTEM,
        "gossip: there is no route to %s: expected multicast_if, which is 127.0.0.1 for nodes of one machine", group);
}

static int gossip_io_join(struct gossip_io *io, const mesh_gossip_options *o, uint8_t ttl, mesh_reason *reason)
{
    const char *group = o->multicast_addr != NULL ? o->multicast_addr : DEFAULT_GOSSIP_MULTICAST_ADDR;
    int error = gossip_io_step(gossip_io_refuse_other_groups(&io->socket), "multicast", "", reason);
    if (error == MESH_OK)
        error = gossip_io_join_group(&io->socket, group, o->multicast_if, reason);
    if (error == MESH_OK && o->multicast_if != NULL)
        error = gossip_io_step(uv_udp_set_multicast_interface(&io->socket, o->multicast_if), "multicast_if",
                               o->multicast_if, reason);
    if (error == MESH_OK)
        error = gossip_io_step(uv_udp_set_multicast_ttl(&io->socket, ttl), "multicast_ttl", "", reason);
    return error == MESH_OK
               ? gossip_io_step(uv_udp_set_multicast_loop(&io->socket, 1), "multicast loopback", "", reason)
               : error;
}

static int gossip_io_open_socket(struct gossip_io *io, const mesh_gossip_options *o, const struct gossip_addresses *a,
                                 mesh_reason *reason)
{
    struct sockaddr_in local = gossip_io_address_of(a->if_addr, a->port);
    char port[16];
    snprintf(port, sizeof port, "%u", (unsigned)a->port);
    int error = gossip_io_step(uv_udp_bind(&io->socket, (const struct sockaddr *)&local, UV_UDP_REUSEADDR), "port",
                               port, reason);
    if (error == MESH_OK)
        error = gossip_io_step(uv_udp_set_broadcast(&io->socket, 1), "broadcast", "", reason);
    if (error == MESH_OK && !o->broadcast_only)
        error = gossip_io_join(io, o, a->ttl, reason);
    if (error == MESH_OK)
        error = gossip_io_step(uv_udp_recv_start(&io->socket, gossip_io_on_alloc, gossip_io_on_packet), "port", port,
                               reason);
    return error;
}

static int gossip_io_check(const void *options, mesh_reason *reason)
{
    return gossip_options_check(options, NULL, reason);
}

static int gossip_io_start(const struct discovery_env *given, const void *options, struct discovery **out,
                           mesh_reason *reason)
{
    const mesh_gossip_options *o = options;
    struct discovery_env env = driver_env(given);
    struct gossip_addresses addresses;
    struct source *source;
    int error = gossip_options_check(o, &addresses, reason);
    if (error != MESH_OK)
        return error;
    error = gossip_create(&env, o, &source);
    if (error != MESH_OK)
        return driver_fail("gossip", given, error, reason);
    struct gossip_io *io = must_calloc(1, sizeof *io);
    io->target = gossip_io_address_of(addresses.multicast_addr, addresses.port);
    io->socket.data = io;
    driver_open(&io->base, &gossip_io_ops, &env, source);
    driver_hold(&io->base);
    uv_udp_init(env.loop, &io->socket); /* opens nothing yet, and so cannot fail */
    error = gossip_io_open_socket(io, o, &addresses, reason);
    if (error != MESH_OK) {
        discovery_stop(&io->base, NULL, NULL);
        return error;
    }
    *out = &io->base;
    return MESH_OK;
}

const struct discovery_strategy discovery_gossip = {
    .name = "gossip", .check = gossip_io_check, .start = gossip_io_start};
