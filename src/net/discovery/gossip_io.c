/* I/O of the Gossip discovery strategy: one UDP socket for sending and receiving.
 *
 * - SO_REUSEADDR lets several nodes on a machine share the port, including libcluster's.
 * - The socket binds to 0.0.0.0 or the group, and joins and sends on multicast_if. Multicast loopback is on, so
 *   multicast_if 127.0.0.1 gives a single-machine cluster that needs no route.
 * - IP_MULTICAST_ALL is off. Otherwise Linux delivers every group joined on the machine, and clusters separated by
 *   multicast_addr or multicast_if would find each other.
 * - Broadcast is allowed, as in libcluster. With broadcast_only, no group is joined.
 * - A node that only its machine can dial keeps gossip within its machine. It ignores other machines' packets, and
 *   sends with a time to live of 0, or to the loopback network's broadcast address. It still joins the group on the
 *   usual interface, because libcluster sends there.
 *
 * Each heartbeat gets a new socket, because the kernel drops a group's membership when its interface is removed, and
 * tells nobody. The old socket stays until the new one has joined. Sending never blocks or queues: if the kernel
 * rejects a packet, that is logged, and the next follows in a second. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <mesh/error.h>

#include "base/util/alloc.h"
#include "base/util/defs/defaults.h"
#include "base/util/os/loopback.h"
#include "base/util/reason.h"
#include "net/discovery/driver_io.h"
#include "net/discovery/gossip.h"

enum { GOSSIP_IO_DRAIN_MAX = 256 }; /* the most packets read from an old socket, about what the kernel buffers */

struct gossip_io {
    struct discovery base;
    uv_udp_t *socket; /* NULL only during a start that fails */
    struct gossip_addresses addresses;
    char group[INET_ADDRSTRLEN];
    char interface[INET_ADDRSTRLEN]; /* the option multicast_if, or "" if it is not set */
    bool broadcast_only;
    bool failing;                               /* the last packet could not be sent */
    char received[GOSSIP_PACKET_MAX_BYTES + 1]; /* one extra byte detects an oversized packet */
};

static void gossip_io_on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    struct gossip_io *io = handle->data;
    (void)suggested;
    *buf = uv_buf_init(io->received, sizeof io->received);
}

enum gossip_io_origin { GOSSIP_IO_UNKNOWN, GOSSIP_IO_THIS_MACHINE, GOSSIP_IO_OTHER_MACHINE };

/* Finds out whether a packet's sender is on this machine. Binding to another machine's address fails. If
 * ip_nonlocal_bind allows it, connecting from there still fails. Neither call sends a packet. */
static enum gossip_io_origin gossip_io_origin_of(struct sockaddr_in sender)
{
    const struct sockaddr_in source = {.sin_family = AF_INET, .sin_addr = sender.sin_addr};
    if (sender.sin_addr.s_addr == htonl(INADDR_ANY)) /* the sender is a machine that has no address yet */
        return GOSSIP_IO_OTHER_MACHINE;
    const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return GOSSIP_IO_UNKNOWN;
    const bool is_own = bind(fd, (const struct sockaddr *)&source, sizeof source) == 0 &&
                        connect(fd, (const struct sockaddr *)&sender, sizeof sender) == 0;
    const bool is_foreign = !is_own && (errno == EADDRNOTAVAIL || errno == ENETUNREACH);
    close(fd);
    return is_own ? GOSSIP_IO_THIS_MACHINE : is_foreign ? GOSSIP_IO_OTHER_MACHINE : GOSSIP_IO_UNKNOWN;
}

static void gossip_io_on_packet(uv_udp_t *socket, ssize_t n, const uv_buf_t *buf, const struct sockaddr *from,
                                unsigned flags)
{
    struct gossip_io *io = socket->data;
    const uint64_t now_ms = clock_now_ms();
    struct sockaddr_in sender;
    char text[INET_ADDRSTRLEN];
    (void)flags;               /* a truncated packet fills the buffer, and so counts as too long */
    if (from == NULL || n < 0) /* nothing more to read, or an error of an earlier send (ICMP) */
        return;
    memcpy(&sender, from, sizeof sender);
    if (io->base.env.is_local && gossip_io_origin_of(sender) != GOSSIP_IO_THIS_MACHINE)
        return;
    if (gossip_receive(io->base.source, (mesh_bytes){buf->base, (size_t)n}, now_ms) &&
        gossip_io_origin_of(sender) == GOSSIP_IO_OTHER_MACHINE && uv_ip4_name(&sender, text, sizeof text) == 0)
        gossip_note_twin(io->base.source, text, now_ms);
    driver_schedule(&io->base);
}

/* Handles the packets that wait in a socket that is about to be replaced. */
static void gossip_io_drain(struct gossip_io *io)
{
    const uv_buf_t buf = uv_buf_init(io->received, sizeof io->received);
    uv_os_fd_t fd;
    if (io->socket == NULL || uv_fileno((const uv_handle_t *)io->socket, &fd) != 0)
        return;
    for (ssize_t i = 0, n = 0; i < GOSSIP_IO_DRAIN_MAX && n >= 0; i++) {
        struct sockaddr from;
        n = recvfrom(fd, buf.base, buf.len, MSG_DONTWAIT, &from, &(socklen_t){sizeof from});
        gossip_io_on_packet(io->socket, n, &buf, &from, 0);
    }
}

static void gossip_io_on_socket_closed(uv_handle_t *handle)
{
    struct gossip_io *io = handle->data;
    free(handle);
    driver_release(&io->base);
}

static void gossip_io_close_socket(uv_udp_t *socket)
{
    if (socket != NULL)
        uv_close((uv_handle_t *)socket, gossip_io_on_socket_closed);
}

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

/* Joins a multicast group. UV_ENODEV means that no interface has the address multicast_if, or that there is no route to
 * the group, as on a machine without a network. */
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

static int gossip_io_join(const struct gossip_io *io, uv_udp_t *socket, mesh_reason *reason)
{
    const char *interface = io->interface[0] != '\0' ? io->interface : NULL;
    int error = gossip_io_step(gossip_io_refuse_other_groups(socket), "multicast", "", reason);
    if (error == MESH_OK)
        error = gossip_io_join_group(socket, io->group, interface, reason);
    if (error == MESH_OK && interface != NULL)
        error = gossip_io_step(uv_udp_set_multicast_interface(socket, interface), "multicast_if", interface, reason);
    if (error == MESH_OK)
        error = gossip_io_step(uv_udp_set_multicast_ttl(socket, io->addresses.ttl), "multicast_ttl", "", reason);
    return error == MESH_OK ? gossip_io_step(uv_udp_set_multicast_loop(socket, 1), "multicast loopback", "", reason)
                            : error;
}

/* Replaces the socket, or keeps the old one after an error. */
static int gossip_io_renew_socket(struct gossip_io *io, mesh_reason *reason)
{
    const struct sockaddr_in local = gossip_io_address_of(io->addresses.if_addr, io->addresses.port);
    uv_udp_t *socket = must_calloc(1, sizeof *socket);
    char port[16];
    snprintf(port, sizeof port, "%u", (unsigned)io->addresses.port);
    socket->data = io;
    driver_hold(&io->base);
    uv_udp_init(io->base.env.loop, socket); /* opens nothing yet, and so cannot fail */
    int error =
        gossip_io_step(uv_udp_bind(socket, (const struct sockaddr *)&local, UV_UDP_REUSEADDR), "port", port, reason);
    if (error == MESH_OK)
        error = gossip_io_step(uv_udp_set_broadcast(socket, 1), "broadcast", "", reason);
    if (error == MESH_OK && !io->broadcast_only)
        error = gossip_io_join(io, socket, reason);
    if (error == MESH_OK)
        error =
            gossip_io_step(uv_udp_recv_start(socket, gossip_io_on_alloc, gossip_io_on_packet), "port", port, reason);
    gossip_io_drain(io);
    gossip_io_close_socket(error == MESH_OK ? io->socket : socket);
    io->socket = error == MESH_OK ? socket : io->socket;
    return error;
}

static void gossip_io_perform(struct discovery *d, const struct source_action *action)
{
    struct gossip_io *io = (struct gossip_io *)d;
    const struct sockaddr_in target = gossip_io_address_of(io->addresses.multicast_addr, io->addresses.port);
    const uv_buf_t buf = uv_buf_init((char *)(uintptr_t)action->packet.data, (unsigned)action->packet.len);
    (void)gossip_io_renew_socket(io, NULL); /* if the network is down, the send fails too, and is logged */
    const int n = uv_udp_try_send(io->socket, &buf, 1, (const struct sockaddr *)&target);
    if (n < 0 && !io->failing && d->env.logger != NULL) /* log only the first failure in a row */
        log_write(d->env.logger, MESH_LOG_WARN, "cannot send gossip heartbeat",
                  log_bytes("why", mesh_str(uv_strerror(n))));
    io->failing = n < 0;
    if (io->failing)
        gossip_note_failure(d->source, clock_now_ms());
}

static void gossip_io_close(struct discovery *d)
{
    gossip_io_close_socket(((struct gossip_io *)d)->socket);
}

static const struct driver_ops gossip_io_ops = {.perform = gossip_io_perform, .close = gossip_io_close};

static int gossip_io_check(const void *options, mesh_reason *reason)
{
    return gossip_options_check(options, NULL, reason);
}

/* Changes the addresses so that heartbeats stay on this machine. A broadcast cannot have a time to live of 0. */
static void gossip_io_confine(struct gossip_addresses *a, bool broadcast_only)
{
    if (broadcast_only)
        *a = (struct gossip_addresses){.port = a->port, .multicast_addr = {IN_LOOPBACKNET, 255, 255, 255}};
    a->ttl = 0;
}

static int gossip_io_start(const struct discovery_env *env, const void *options, struct discovery **out,
                           mesh_reason *reason)
{
    const mesh_gossip_options *o = options;
    struct gossip_addresses addresses;
    struct source *source;
    int error = gossip_options_check(o, &addresses, reason);
    if (error != MESH_OK)
        return error;
    error = gossip_create(env->roster, o, &source);
    if (error != MESH_OK)
        return reason_set(reason, error, "gossip: %s", mesh_strerror(error));
    struct gossip_io *io = must_calloc(1, sizeof *io);
    io->addresses = addresses;
    if (env->is_local)
        gossip_io_confine(&io->addresses, o->broadcast_only);
    const char *network = o->broadcast_only ? o->multicast_addr : o->multicast_if;
    source->status.is_confined = env->is_local && (network == NULL || !loopback_is_host(network));
    io->broadcast_only = o->broadcast_only;
    snprintf(io->group, sizeof io->group, "%s",
             o->multicast_addr != NULL ? o->multicast_addr : DEFAULT_GOSSIP_MULTICAST_ADDR);
    snprintf(io->interface, sizeof io->interface, "%s", o->multicast_if != NULL ? o->multicast_if : "");
    driver_open(&io->base, &gossip_io_ops, env, source);
    error = gossip_io_renew_socket(io, reason);
    if (error != MESH_OK) {
        discovery_stop(&io->base, NULL, NULL);
        return error;
    }
    *out = &io->base;
    return MESH_OK;
}

const struct discovery_strategy discovery_gossip = {
    .name = "gossip", .check = gossip_io_check, .start = gossip_io_start};
