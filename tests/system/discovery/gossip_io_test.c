/* System tests of gossip discovery on loopback sockets: two nodes find each other, and invalid packets are ignored. */
#include <stdio.h>
#include <unistd.h>

#include <mesh/error.h>

#include "base/util/defs/defaults.h"
#include "net/discovery/gossip.h"
#include "system/discovery/stage.h"

#define ONE "one@127.0.0.1"
#define TWO "two@127.0.0.1"

static uint32_t port_of_this_process(void)
{
    return 30000 + (uint32_t)getpid() % 10000;
}

static struct discovery *start(struct stage *s, struct world *w, const char *node, const mesh_gossip_options *options)
{
    struct discovery_env env = stage_env_of(s, w, node);
    mesh_reason reason = {""};
    struct discovery *d = NULL;
    if (discovery_gossip.start(&env, options, &d, &reason) != MESH_OK)
        fail_msg("%s", reason.text);
    return d;
}

/* Runs until one more of the node's own heartbeats has come back. */
static void await_own_heartbeat(struct stage *s, struct discovery *d)
{
    for (d->source->status.has_listed_own = false; !d->source->status.has_listed_own;)
        stage_step(s);
}

/* Asserts that two nodes with these options report each other, and not themselves. */
static void find_each_other(const mesh_gossip_options *options)
{
    struct stage s;
    struct world two = {.random = 5};
    stage_open(&s);
    world_watch(&s.world, 0, TWO);
    world_watch(&two, 0, ONE);
    struct discovery *first = start(&s, &s.world, ONE, options), *second = start(&s, &two, TWO, options);
    while (s.world.seen[0] == 0 || two.seen[0] == 0 || !first->source->status.has_listed_own)
        stage_step(&s);
    assert_int_equal(s.world.all_seen, s.world.seen[0]);
    assert_int_equal(two.all_seen, two.seen[0]);
    discovery_stop(first, NULL, NULL);
    discovery_stop(second, NULL, NULL);
    stage_close(&s);
}

TEST(two_nodes_find_each_other_by_multicast)
{
    find_each_other(&(mesh_gossip_options){.port = port_of_this_process(), .multicast_if = "127.0.0.1"});
}

TEST(two_nodes_find_each_other_with_a_secret)
{
    find_each_other(
        &(mesh_gossip_options){.port = port_of_this_process(), .multicast_if = "127.0.0.1", .secret = "s3cret"});
}

TEST(two_nodes_find_each_other_bound_to_the_group)
{
    find_each_other(&(mesh_gossip_options){.port = port_of_this_process(),
                                           .if_addr = "239.7.7.7",
                                           .multicast_addr = "239.7.7.7",
                                           .multicast_if = "127.0.0.1"});
}

TEST(two_nodes_find_each_other_by_broadcast)
{
    find_each_other(&(mesh_gossip_options){
        .port = port_of_this_process(), .broadcast_only = true, .multicast_addr = "127.255.255.255"});
}

TEST(nodes_with_different_secrets_do_not_see_each_other)
{
    static const char *const secrets[] = {NULL, "s3cret", "another"};
    static const char *const names[] = {"a@h", "b@h", "c@h", "a2@h", "b2@h", "c2@h"};
    struct stage s;
    static struct world worlds[6];
    struct discovery *nodes[6];
    stage_open(&s);
    /* Nodes i and i + 3 share a secret. Each of the first three receives foreign heartbeats before that of its
     * partner. */
    for (int i = 0; i < 6; i++) {
        const mesh_gossip_options options = {
            .port = port_of_this_process(), .multicast_if = "127.0.0.1", .secret = secrets[i % 3]};
        world_watch(&worlds[i], 0, names[(i + 3) % 6]);
        nodes[i] = start(&s, &worlds[i], names[i], &options);
        await_own_heartbeat(&s, nodes[i]);
    }
    for (int i = 0; i < 3; i++) {
        while (worlds[i].seen[0] == 0)
            stage_step(&s);
        assert_int_equal(worlds[i].all_seen, worlds[i].seen[0]);
        assert_int_equal(nodes[i]->source->roster->count, 1);
    }
    for (int i = 0; i < 6; i++)
        discovery_stop(nodes[i], NULL, NULL);
    stage_close(&s);
}

/* This must hold even on one machine, whose kernel has joined both multicast groups. */
TEST(nodes_of_different_groups_do_not_see_each_other)
{
    struct stage s;
    struct world others = {.random = 5};
    const mesh_gossip_options options = {
        .port = port_of_this_process(), .multicast_addr = "239.7.7.7", .multicast_if = "127.0.0.1"};
    mesh_gossip_options other = options;
    other.multicast_addr = "239.7.7.8";
    stage_open(&s);
    struct discovery *a = start(&s, &s.world, ONE, &options), *b = start(&s, &others, TWO, &other);
    while (!a->source->status.has_listed_own || !b->source->status.has_listed_own)
        stage_step(&s);
    /* Waits for the second heartbeat of each node too. */
    a->source->status.has_listed_own = b->source->status.has_listed_own = false;
    while (!a->source->status.has_listed_own || !b->source->status.has_listed_own)
        stage_step(&s);
    assert_int_equal(s.world.all_seen, 0);
    assert_int_equal(others.all_seen, 0);
    discovery_stop(a, NULL, NULL);
    discovery_stop(b, NULL, NULL);
    stage_close(&s);
}

/* Opens a plain socket that sends datagrams to the multicast group. */
static int open_sender(struct sockaddr_in *group)
{
    const struct in_addr interface = {htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    assert_true(fd >= 0);
    assert_int_equal(setsockopt(fd, IPPROTO_IP, IP_MULTICAST_IF, &interface, sizeof interface), 0);
    assert_int_equal(uv_ip4_addr(DEFAULT_GOSSIP_MULTICAST_ADDR, (int)port_of_this_process(), group), 0);
    return fd;
}

static void send_one(int fd, const struct sockaddr_in *group, const void *data, size_t len)
{
    assert_int_equal(sendto(fd, data, len, 0, (const struct sockaddr *)group, sizeof *group), (ssize_t)len);
}

TEST(invalid_packet_is_skipped)
{
    static uint8_t largest[65507];
    static const char compressed[] = "heartbeat::\x83\x50\xFF\xFF\xFF\xFF\x78\x9C\x2B\x61";
    struct stage s;
    struct gossip_codec codec;
    uint8_t packet[GOSSIP_PACKET_MAX_BYTES];
    struct sockaddr_in group;
    stage_open(&s);
    world_watch(&s.world, 0, TWO);
    mesh_gossip_options options = {.port = port_of_this_process(), .multicast_if = "127.0.0.1"};
    struct discovery *d = start(&s, &s.world, ONE, &options);
    int fd = open_sender(&group);
    snprintf((char *)largest, sizeof largest, "heartbeat::");
    send_one(fd, &group, "", 0);
    send_one(fd, &group, "garbage", 7);
    send_one(fd, &group, largest, sizeof largest);
    send_one(fd, &group, compressed, sizeof compressed - 1);
    send_one(fd, &group, "heartbeat::\x83\x74\0\0\0\1\x77\4node\x77\6nohost", 31);
    assert_int_equal(gossip_codec_init(&codec, NULL), MESH_OK);
    size_t len = gossip_encode(&codec, TWO, NULL, packet);
    send_one(fd, &group, packet, len);
    gossip_codec_fini(&codec);
    while (s.world.seen[0] == 0)
        stage_step(&s);
    assert_int_equal(s.world.all_seen, s.world.seen[0]);
    assert_int_equal(d->source->roster->count, 1);
    discovery_stop(d, NULL, NULL);
    close(fd);
    stage_close(&s);
}

TEST(failed_start_cleans_up_and_reports_the_reason)
{
    struct stage s;
    mesh_reason reason = {""};
    struct discovery *d = NULL;
    stage_open(&s);
    struct discovery_env env = stage_env(&s, ONE);
    mesh_gossip_options options = {.port = port_of_this_process(), .multicast_if = "192.0.2.1"};
    assert_int_equal(discovery_gossip.start(&env, &options, &d, &reason), MESH_ESYSTEM);
    assert_string_equal(reason.text, "gossip: multicast_if 192.0.2.1: no such device");
    options = (mesh_gossip_options){
        .port = port_of_this_process(), .if_addr = "192.0.2.1", .broadcast_only = true, .multicast_addr = "255.0.0.1"};
    assert_int_equal(discovery_gossip.start(&env, &options, &d, &reason), MESH_ESYSTEM);
    assert_non_null(strstr(reason.text, "gossip: port "));
    assert_non_null(strstr(reason.text, ": address not available"));
    assert_null(d);
    stage_close(&s);
}
