/* Tests of listing the nodes that are registered with an epmd. */
#include "support/net/nodes.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <mesh/admin.h>

#include "net/distribution/epmd/epmd.h"
#include "support/fixtures/setup.h"
#include "support/net/beam.h"

TEST(registered_nodes_are_listed)
{
    mesh_names *names = NULL;
    mesh_reason reason;
    const uint16_t port = free_port();
    /* No epmd runs on this port yet. */
    assert_int_equal(mesh_epmd_names(NULL, port, &names, &reason), MESH_ESYSTEM);
    assert_string_not_equal(reason.text, "");
    assert_null(names);

    nodes_use_epmd(port);
    mesh_node *b = nodes_start("b@127.0.0.1", NULL, NULL), *a = nodes_start("a@127.0.0.1", NULL, NULL);
    assert_int_equal(mesh_epmd_names(NULL, port, &names, NULL), MESH_OK);
    assert_int_equal(names->count, 2);
    assert_string_equal(names->name[0], "a");
    assert_string_equal(names->name[1], "b");
    mesh_names_free(names);
    assert_int_equal(mesh_node_stop(a), MESH_OK);
    assert_int_equal(mesh_node_stop(b), MESH_OK);
}

TEST(an_invalid_port_is_rejected)
{
    mesh_names *names;
    mesh_reason reason;
    assert_int_equal(mesh_epmd_names(NULL, 1, NULL, NULL), MESH_EINVAL);
    assert_int_equal(setenv("ERL_EPMD_PORT", "x", 1), 0);
    assert_int_equal(mesh_epmd_names(NULL, 0, &names, &reason), MESH_EINVAL);
    assert_string_equal(reason.text, "ERL_EPMD_PORT: expected 1 to 65535");
    assert_int_equal(unsetenv("ERL_EPMD_PORT"), 0);
}

/* Registers a name as a BEAM node would. It stays registered as long as the returned connection is open. */
static int register_another(uint16_t port)
{
    const struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const struct epmd_node node = {.name = mesh_str("beam"), .port = 9, .type = 77, .highest = 6, .lowest = 5};
    uint8_t answer[8];
    mesh_buf request;
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    mesh_buf_init(&request);
    assert_int_equal(epmd_put_register(&request, &node), MESH_OK);
    assert_int_equal(connect(fd, (const struct sockaddr *)&to, sizeof to), 0);
    assert_int_equal(send(fd, request.data, request.len, MSG_NOSIGNAL), (ssize_t)request.len);
    assert_true(recv(fd, answer, sizeof answer, 0) > 1);
    assert_int_equal(answer[1], 0); /* The registration has succeeded. */
    mesh_buf_fini(&request);
    return fd;
}

/* A node that finds no epmd starts one as a separate program. That epmd outlives the node while others are
 * registered. */
TEST(epmd_outlives_the_node_that_started_it)
{
    const uint16_t port = free_port();
    const mesh_cluster_options cluster = {.size = sizeof cluster, .cookie = COOKIE, .epmd_port = port};
    mesh_names *names;
    assert_int_equal(setenv("ERL_EPMD_ADDRESS", "127.0.0.1", 1), 0);
    assert_int_equal(setenv("PATH", MESH_PROGRAMS, 1), 0);
    mesh_node *node = new_node((mesh_node_options){.name = "a@127.0.0.1", .log_level = MESH_LOG_ERROR});
    assert_int_equal(mesh_cluster_join(node, &cluster, NULL), MESH_OK);
    const int fd = register_another(port);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(mesh_epmd_names(NULL, port, &names, NULL), MESH_OK);
    assert_true(names->count > 0);
    assert_string_equal(names->name[names->count - 1], "beam"); /* Node a may stay listed for a moment. */
    mesh_names_free(names);
    close(fd); /* When its last registration ends, the epmd exits. */
}
