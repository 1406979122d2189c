/* Runs the source of the node table on a libuv loop: see node_table_io.h. A timer polls for the end of a round, so the
 * thread that runs it never touches the loop, and a stop need not wait for that thread. */
#include "net/discovery/node_table_io.h"

#include "base/util/alloc.h"
#include "net/discovery/driver_io.h"

enum { NODE_TABLE_IO_CHECK_MS = 20 };

struct node_table_io {
    struct discovery driver; /* must be the first member */
    struct node_table_access *access;
    uv_timer_t check;
};

static void node_table_io_check(uv_timer_t *timer)
{
    struct node_table_io *io = timer->data;
    if (!io->access->has_ended(io->access))
        return;
    uv_timer_stop(timer);
    node_table_end_round(io->driver.source, clock_now_ms());
    driver_schedule(&io->driver);
}

static void node_table_io_perform(struct discovery *d, const struct source_action *action)
{
    struct node_table_io *io = (struct node_table_io *)d;
    (void)action;
    io->access->begin(io->access);
    uv_timer_start(&io->check, node_table_io_check, NODE_TABLE_IO_CHECK_MS, NODE_TABLE_IO_CHECK_MS);
}

static void node_table_io_on_closed(uv_handle_t *handle)
{
    driver_release(handle->data);
}

static void node_table_io_close(struct discovery *d)
{
    uv_close((uv_handle_t *)&((struct node_table_io *)d)->check, node_table_io_on_closed);
}

static bool node_table_io_is_wildcard(const union socket_address *a)
{
    return a->any.sa_family == AF_INET ? a->v4.sin_addr.s_addr == INADDR_ANY
                                       : IN6_IS_ADDR_UNSPECIFIED(&a->v6.sin6_addr);
}

/* Finds the address to record: the one that the node listens on, or else that of the machine's first interface to the
 * outside, with a preference for IPv4. Leaves `text` empty if there is none. */
static void node_table_io_find_address(const char *listen, char text[SOCKET_TEXT_BYTES])
{
    union socket_address address;
    if (listen != NULL && socket_parse(listen, 0, &address) && !node_table_io_is_wildcard(&address)) {
        socket_text(&address, text);
        return;
    }
    uv_interface_address_t *all;
    int count;
    if (uv_interface_addresses(&all, &count) != 0)
        return;
    for (int i = 0; i < count; i++) {
        address.v6 = all[i].address.address6; /* the larger member of both unions */
        const bool is_ipv4 = address.any.sa_family == AF_INET;
        if (all[i].is_internal || (!is_ipv4 && (text[0] != '\0' || IN6_IS_ADDR_LINKLOCAL(&address.v6.sin6_addr))))
            continue;
        socket_text(&address, text);
        if (is_ipv4)
            break;
    }
    uv_free_interface_addresses(all, count);
}

static int node_table_io_start(const struct discovery_env *env, const void *options, struct discovery **out,
                               mesh_reason *reason)
{
    static const struct driver_ops ops = {node_table_io_perform, node_table_io_close};
    const struct node_table_io_options *o = options;
    struct node_table_options source = {.own.port = o->port,
                                        .is_passive = o->is_passive,
                                        .ignores_ports = o->ignores_ports,
                                        .round = &o->access->round};
    (void)reason;
    node_table_io_find_address(o->listen, source.own.address);
    struct node_table_io *io = must_calloc(1, sizeof *io);
    io->access = o->access;
    driver_open(&io->driver, &ops, env, node_table_create(env->roster, &source));
    uv_timer_init(env->loop, &io->check);
    io->check.data = io;
    driver_hold(&io->driver);
    *out = &io->driver;
    return MESH_OK;
}

const struct discovery_strategy discovery_node_table = {.name = "store", .start = node_table_io_start};
