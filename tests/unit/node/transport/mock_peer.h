/* A fixture with a node whose log the test checks (support/logged.h), and a loopback peer that sends whatever the test
 * says. */
#ifndef TESTS_UNIT_JOIN_MOCK_PEER_H
#define TESTS_UNIT_JOIN_MOCK_PEER_H

#include <sys/socket.h>
#include <unistd.h>

#include <mesh.h>

#include "net/distribution/codec/flags.h"
#include "support/check.h"
#include "support/logged.h"
#include "support/net/beam.h"
#include "support/net/link.h"
#include "support/port.h"

#define NODE "a@127.0.0.1"
#define PEER "b@127.0.0.1"
/* An encoded pid. The node name must have 11 bytes. */
#define PID_OF(name) "\x58\x77\x0b" name "\0\0\0\1\0\0\0\0\0\0\0\7"

static mesh_node *node;
static uint16_t node_port;
static uint32_t node_drain_ms = 60000;

/* Starts the node. It uses no epmd unless the options have an epmd_port. A new node also has new rate limits. */
static inline void node_start_as(const char *name, mesh_cluster_options options)
{
    const mesh_node_options basics = {.size = sizeof basics,
                                      .name = name,
                                      .workers = 1,
                                      .no_spin = true,
                                      .drain_ms = node_drain_ms,
                                      .log = logged_sink,
                                      .log_level = MESH_LOG_DEBUG};
    mesh_reason why;
    options.size = sizeof options;
    options.cookie = "mesh";
    options.listen = "127.0.0.1";
    options.port = node_port = free_port();
    options.no_epmd = options.epmd_port == 0;
    logged_clear();
    assert_int_equal(mesh_node_start(&basics, &node), MESH_OK);
    if (mesh_cluster_join(node, &options, &why) != MESH_OK)
        fail_msg("%s", why.text);
}

static inline void node_start(mesh_cluster_options options)
{
    node_start_as(NODE, options);
}

static inline void node_stop(void)
{
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

static inline void peer_send(const struct link *peer, const void *bytes, size_t len)
{
    assert_int_equal(send(peer->fd, bytes, len, MSG_NOSIGNAL), len);
}

static inline bool peer_has_issued(void *context, uint32_t challenge)
{
    (void)context, (void)challenge;
    return false;
}

/* Connects to the node as a BEAM would, with these flags besides the usual ones, and waits until the link is up. */
static inline void peer_connect_as(struct link *peer, const char *name, uint64_t flags)
{
    static struct handshake_config config = {.creation = 7, .outstanding = peer_has_issued};
    config.name = mesh_str(name);
    config.cookie = mesh_str("mesh");
    config.flags = DIST_OFFERED | flags;
    link_connect(peer, node_port);
    handshake_dial(&peer->handshake, &config, mesh_str(mesh_node_name(node)), 1, beam_now_ms());
    assert_int_equal(link_run_handshake(peer), HANDSHAKE_DONE);
    assert_logged("INFO connected peer=%s*", name);
}

static inline void peer_connect(struct link *peer, uint64_t flags)
{
    peer_connect_as(peer, PEER, flags);
}

#endif
