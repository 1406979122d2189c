/* Test fixture for several nodes in one program. */
#include "support/net/nodes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "support/fixtures/setup.h"
#include "support/net/join.h"
#include "support/port.h"
#include "support/workers.h"

mesh_log_fn nodes_log;
bool nodes_are_reloadable;

static uint16_t epmd_port;
static uint32_t max_message = 64 << 20;

void nodes_begin(void)
{
    setenv("ERL_EPMD_ADDRESS", "127.0.0.1", 1);
    epmd_port = free_port();
}

void nodes_use_epmd(uint16_t port)
{
    epmd_port = port;
}

uint16_t nodes_epmd_port(void)
{
    return epmd_port;
}

void nodes_limit(uint32_t limit)
{
    max_message = limit;
}

static void quiet(void *context, const mesh_log_event *event)
{
    (void)context;
    if (getenv("NODES_LOG") == NULL)
        return;
    fprintf(stderr, "%s", event->message);
    for (size_t i = 0; i < event->count; i++)
        if (event->fields[i].bytes.data != NULL)
            fprintf(stderr, " %s=%.*s", event->fields[i].key, (int)event->fields[i].bytes.len,
                    (const char *)event->fields[i].bytes.data);
    fputc('\n', stderr);
}

mesh_node *nodes_start(const char *name, const mesh_cluster_options *options, int *rc)
{
    const mesh_node_options n = {.size = sizeof n,
                                 .name = name,
                                 .workers = workers_or(2),
                                 .log = nodes_log != NULL ? nodes_log : quiet,
                                 .no_spin = true,
                                 .reloadable = nodes_are_reloadable,
                                 .max_message = max_message,
                                 .drain_ms = PATIENCE_MS};
    const mesh_module module = agent_module(true);
    mesh_cluster_options o = {.size = sizeof o};
    mesh_reason reason;
    if (options != NULL)
        o = *options;
    o.cookie = o.cookie != NULL ? o.cookie : COOKIE;
    o.epmd_port = epmd_port;
    o.listen = o.listen != NULL ? o.listen : "127.0.0.1";
    o.quiet_ms = 50;
    o.claim_ms = PATIENCE_MS; /* long, because a shard whose claim expires is taken without its states */
    mesh_node *node = new_node(n);
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    int error = join_without_daemon(node, &o, &reason);
    if (rc != NULL)
        *rc = error;
    else if (error != MESH_OK)
        fail_msg("%s: %s", mesh_error_name(error), reason.text);
    return node;
}

static void pause_shortly(void)
{
    const struct timespec moment = {0, 2000000}; /* polls, since no event reports a changed view */
    nanosleep(&moment, NULL);
}

void nodes_await(mesh_node *node, size_t count)
{
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    for (size_t seen = count + 1; seen != count; pause_shortly()) {
        mesh_names *names;
        assert_int_equal(mesh_nodes(node, false, &names), MESH_OK);
        seen = names->count;
        mesh_names_free(names);
        if (now_ms() > until_ms)
            fail_msg("%s sees %zu nodes", mesh_node_name(node), seen);
    }
}

void nodes_connect(mesh_node *a, mesh_node *b)
{
    assert_int_equal(mesh_connect(a, mesh_node_name(b), PATIENCE_MS), MESH_OK);
    assert_int_equal(mesh_wait_for(a, 2, PATIENCE_MS), MESH_OK);
    assert_int_equal(mesh_wait_for(b, 2, PATIENCE_MS), MESH_OK);
}

static uint64_t held_by(mesh_node *node)
{
    mesh_cluster_stats stats = {.size = sizeof stats};
    assert_int_equal(mesh_cluster_stats_read(node, &stats), MESH_OK);
    return stats.claiming + stats.leaving == 0 ? stats.held : 0;
}

/* Returns whether every shard is held, and every node holds some. */
static bool is_shared(mesh_node **nodes, size_t count)
{
    uint64_t all = 0;
    for (size_t i = 0; i < count; i++) {
        uint64_t held = held_by(nodes[i]);
        all += held;
        if (held == 0)
            return false;
    }
    return all == MESH_DEFAULT_SHARDS;
}

void nodes_give(mesh_node **nodes, size_t count)
{
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    for (size_t i = 0; i < count; i++)
        assert_int_equal(mesh_register_capability(nodes[i], "test", NULL), MESH_OK);
    while (!is_shared(nodes, count)) {
        if (now_ms() > until_ms)
            fail_msg("the shards are not shared out");
        pause_shortly();
    }
}
