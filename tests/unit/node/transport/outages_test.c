/* Tests what a node logs when its surroundings fail: epmd, discovery, descriptors, memory and deadlines.
 *
 * The linker redirects five functions of the library to this file, for conditions that loopback cannot offer or that
 * would take too long. */
#include <errno.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/resource.h>
#include <time.h>

#include <uv.h>

#include "actor/runtime/message/signals.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "net/discovery/gossip.h"
#include "net/distribution/epmd/epmd_server.h"
#include "net/distribution/outbox.h"
#include "net/distribution/peers.h"
#include "net/distribution/sockets/socket_io.h"
#include "node/assembly/vitals.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"
#include "support/net/epmd_loop.h"
#include "support/shortage.h"
#include "unit/node/transport/mock_peer.h"

#define TWIN "a@twin.test"

enum { LARGE_BYTES = 2000 };

static atomic_int skipped_s;
static atomic_bool starved, disguised, resets, was_reset, lacks_loopback;
static struct link peer;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
int __real_clock_gettime(clockid_t clock, struct timespec *now);
int __wrap_clock_gettime(clockid_t clock, struct timespec *now);
void *__real_malloc(size_t size);
void *__wrap_malloc(size_t size);
int __real_getpeername(int fd, struct sockaddr *address, socklen_t *len);
int __wrap_getpeername(int fd, struct sockaddr *address, socklen_t *len);
int __real_bind(int fd, const struct sockaddr *address, socklen_t len);
int __wrap_bind(int fd, const struct sockaddr *address, socklen_t len);
int __wrap_uv_udp_try_send(uv_udp_t *socket, const uv_buf_t parts[], unsigned count, const struct sockaddr *to);

int __wrap_clock_gettime(clockid_t clock, struct timespec *now)
{
    const int rc = __real_clock_gettime(clock, now);
    now->tv_sec += clock == CLOCK_MONOTONIC ? skipped_s : 0;
    return rc;
}

void *__wrap_malloc(size_t size)
{
    return starved && size >= LARGE_BYTES ? NULL : __real_malloc(size);
}

/* Makes a loopback client look like one from another machine, or like one that resets its connection once accepted. */
int __wrap_getpeername(int fd, struct sockaddr *address, socklen_t *len)
{
    if (resets && atomic_exchange(&was_reset, true)) {
        errno = ENOTCONN;
        return -1;
    }
    const int rc = __real_getpeername(fd, address, len);
    if (rc == 0 && disguised)
        ((struct sockaddr_in *)address)->sin_addr.s_addr = inet_addr("192.0.2.1");
    return rc;
}

/* Makes a loopback address look like that of another machine. */
int __wrap_bind(int fd, const struct sockaddr *address, socklen_t len)
{
    if (!lacks_loopback)
        return __real_bind(fd, address, len);
    errno = EADDRNOTAVAIL;
    return -1;
}

int __wrap_uv_udp_try_send(uv_udp_t *socket, const uv_buf_t parts[], unsigned count, const struct sockaddr *to)
{
    (void)socket, (void)parts, (void)count, (void)to;
    return UV_ENETUNREACH;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static int open_socket(void)
{
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_true(fd >= 0);
    return fd;
}

static int connect_socket(int fd, uint16_t port)
{
    const struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    assert_int_equal(connect(fd, (const struct sockaddr *)&to, sizeof to), 0);
    return fd;
}

TEST(a_rejected_peer_is_named_after_it_has_reset_the_connection)
{
    node_start((mesh_cluster_options){0});
    resets = true;
    link_connect(&peer, node_port);
    peer_send(&peer, "\0\0", 2);
    assert_logged("WARN peer rejected peer=\"127.0.0.1\" why=\"length out of range\"");
    resets = false;
    link_close(&peer);
    node_stop();
}

/* ---- epmd ---- */

TEST(the_embedded_epmd_logs_its_clients)
{
    const uint16_t port = free_port();
    uint32_t creation;
    node_start((mesh_cluster_options){.epmd_port = port});
    assert_logged("INFO epmd listening *port=%u*", port);
    assert_int_equal(mesh_connect(node, PEER, 60000), MESH_ELOST);
    assert_logged("WARN cannot connect to node peer=" PEER " why=\"not registered with the epmd on its host\"");
    close(link_register(port, PEER, 5000, &creation));
    assert_logged("INFO node registered with epmd name=b port=5000");
    assert_logged("INFO node unregistered from epmd name=b port=5000");

    disguised = true;
    link_connect(&peer, port);
    peer_send(&peer, "\0\1k", 3);
    assert_logged("WARN epmd rejected a request reason=\"request is allowed only from this machine\"");
    disguised = false;
    link_close(&peer);
    node_stop();
    assert_logged("INFO epmd stopping");
}

TEST(a_full_epmd_logs_its_refusal)
{
    static int registrations[EPMD_NODES_MAX - 1]; /* The node has a registration too. */
    const uint16_t port = free_port();
    char name[16];
    uint32_t creation;
    mesh_buf request;
    node_start((mesh_cluster_options){.epmd_port = port});
    for (size_t i = 0; i < sizeof registrations / sizeof *registrations; i++) {
        snprintf(name, sizeof name, "n%zu", i);
        registrations[i] = link_register(port, name, 5000, &creation);
    }
    mesh_buf_init(&request);
    assert_int_equal(epmd_put_register(&request, &(struct epmd_node){{"b", 1}, {NULL, 0}, 5000, EPMD_VISIBLE, 0, 6, 6}),
                     MESH_OK);
    link_connect(&peer, port);
    peer_send(&peer, request.data, request.len);
    assert_logged("WARN epmd rejected a request reason=\"epmd's table is full\"");
    mesh_buf_fini(&request);
    link_close(&peer);
    node_stop();
    for (size_t i = 0; i < sizeof registrations / sizeof *registrations; i++)
        close(registrations[i]);
}

TEST(an_outage_of_epmd_and_its_end_are_logged)
{
    const uint16_t port = free_port();
    const mesh_local_epmd_options often = {.timeout_ms = 10, .epmd_port = port};
    pid_t epmd = epmd_loop_start(port);
    node_start((mesh_cluster_options){.epmd_port = port,
                                      .no_epmd_start = true,
                                      .discovery = &(mesh_discovery){"local_epmd", &often},
                                      .discovery_count = 1});
    beam_kill_program(epmd);
    assert_logged("WARN not registered with epmd; retrying why=\"?*\"");
    assert_logged("WARN epmd query failed host=* why=\"?*\"");
    epmd = epmd_loop_start(port);
    assert_logged("INFO re-registered with epmd");
    assert_logged("INFO epmd recovered host=?*");
    node_stop();
    beam_kill_program(epmd);
}

/* ---- Limits ---- */

TEST(a_lack_of_descriptors_is_logged)
{
    const uint16_t port = free_port();
    const int to_node = open_socket(), to_epmd = open_socket();
    node_start((mesh_cluster_options){.epmd_port = port});
    const rlim_t before = shortage_limit_descriptors(3);
    connect_socket(to_node, node_port);
    connect_socket(to_epmd, port);
    assert_int_equal(mesh_connect(node, PEER, 60000), MESH_ELOST);
    assert_logged("WARN cannot connect to node peer=" PEER
                  " why=\"this node has reached its limit of open files (ulimit -n, LimitNOFILE)\"");
    assert_logged("ERROR cannot accept connections; pausing why=\"too many open files: the limit is 3 *");
    assert_logged("WARN epmd cannot accept connections; pausing why=\"too many open files: the limit is 3 *");
    shortage_limit_descriptors(before);
    node_stop();
    close(to_node);
    close(to_epmd);
}

TEST(too_many_handshakes_are_logged)
{
    static int idle[PEERS_HALF_OPEN_MAX + 1];
    node_start((mesh_cluster_options){0});
    for (size_t i = 0; i < sizeof idle / sizeof *idle; i++)
        idle[i] = connect_socket(open_socket(), node_port);
    assert_logged("WARN connection rejected: too many handshakes in progress under_way=512");
    assert_int_equal(mesh_connect(node, PEER, 60000), MESH_ELOST);
    assert_logged("WARN cannot connect to node peer=" PEER " why=\"too many handshakes in progress\"");
    node_stop();
    for (size_t i = 0; i < sizeof idle / sizeof *idle; i++)
        close(idle[i]);
}

TEST(a_lack_of_memory_ends_the_link)
{
    /* A header with 255 atom references, whose list is a large allocation. */
    static const uint8_t packet[4 + 200] = {0, 0, 0, 200, 0x83, 0x44, 255};
    node_start((mesh_cluster_options){0});
    peer_connect(&peer, DIST_HDR_ATOM_CACHE);
    starved = true;
    peer_send(&peer, packet, sizeof packet);
    assert_logged("INFO disconnected peer=" PEER " why=\"out of memory for the peer's data\"");
    starved = false;
    link_close(&peer);
    node_stop();
}

TEST(a_peer_that_does_not_read_is_sent_a_bounded_number_of_events)
{
    static uint8_t event[1 << 20] = {109, 0, 0x0f, 0xff, 0xfb}; /* An encoded binary. */
    const mesh_pid endpoint = {.number = 1, .creation = 7, .node = PEER};
    const struct signal info = {.kind = MESSAGE_INFO, .term = {event, sizeof event, NULL}};
    size_t sent = 0;
    node_start((mesh_cluster_options){0});
    peer_connect(&peer, 0);
    while (sent < 2 * (size_t)OUTBOX_LARGE_BYTES &&
           signal_link_admits(&node->runtime, mesh_str(PEER), sizeof event, SEND_ACCEPTED) &&
           signal_push_to_pid(&node->runtime, NULL, &endpoint, &info) == MESH_OK)
        sent += sizeof event;
    /* The kernel's buffers take some bytes too. */
    assert_in_range(sent, OUTBOX_LARGE_BYTES, 2 * OUTBOX_LARGE_BYTES - 1);
    assert_int_equal(signal_push_to_pid(&node->runtime, NULL, &endpoint, &info), MESH_OK);
    link_close(&peer);
    node_stop();
}

/* ---- Discovery and deadlines ---- */

TEST(a_failed_heartbeat_is_logged)
{
    const mesh_gossip_options loopback = {
        .port = free_port(), .if_addr = "127.0.0.1", .multicast_addr = "127.255.255.255", .broadcast_only = true};
    node_start((mesh_cluster_options){.discovery = &(mesh_discovery){"gossip", &loopback}, .discovery_count = 1});
    assert_logged("WARN cannot send gossip heartbeat why=\"network is unreachable\"");
    node_stop();
}

static atomic_bool called;

static int never_reply(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)state, (void)from, (void)message;
    called = true;
    return MESH_OK;
}

TEST(a_pending_call_of_a_tool_is_logged_at_a_stop)
{
    const mesh_module module = {.size = sizeof module, .name = "Agent", .handle_call = never_reply};
    const mesh_pid from = {.node = PEER, .number = 1, .creation = 7};
    const uint64_t until_ms = beam_now_ms() + BEAM_DEADLINE_MS;
    mesh_buf call, rex;
    node_drain_ms = 50;
    node_start((mesh_cluster_options){0});
    node_drain_ms = 60000;
    serve_module(node, &module, "test");
    peer_connect(&peer, 0);
    mesh_buf_init(&call);
    mesh_buf_init(&rex);
    assert_int_equal(mesh_build(&rex, ":rex"), MESH_OK);
    assert_int_equal(mesh_build(&call,
                                "{:\"$gen_call\", {~p, 1}, {:call, :mesh_admin, :call, "
                                "[\"test\", \"Agent\", \"a\", 1, nil, 60000], ~p}}",
                                &from, &from),
                     MESH_OK);
    const mesh_term pid = {.data = (const uint8_t *)PID_OF(PEER), .len = sizeof PID_OF(PEER) - 1};
    link_send(&peer,
              &(struct control){
                  .kind = CONTROL_SEND_NAME, .from = pid, .to = mesh_buf_term(&rex), .message = mesh_buf_term(&call)});
    for (; !called; usleep(1000))
        assert_true(beam_now_ms() < until_ms);
    while (mesh_node_stop(node) == MESH_ESTUCK) /* The stop may time out, since drain_ms is short. */
        assert_true(beam_now_ms() < until_ms);
    assert_logged("WARN stopping with rpc calls still pending drain_ms=50");
    mesh_buf_fini(&call);
    mesh_buf_fini(&rex);
    link_close(&peer);
}

/* The dial hangs, as when a pod returns at a new address. If both attempts had connected, this node's would win by its
 * name. */
TEST(a_hanging_dial_does_not_keep_the_peer_out)
{
    uint16_t port;
    const int listener = link_listen(&port);
    assert_int_equal(listen(listener, 0), 0);
    const int queued = connect_socket(open_socket(), port); /* The listener now ignores further connections. */
    node_start((mesh_cluster_options){.dial_port = port});
    assert_int_equal(mesh_connect(node, "A@127.0.0.1", 0), MESH_OK);
    peer_connect_as(&peer, "A@127.0.0.1", 0);
    assert_int_equal(logged_count("WARN *"), 0);
    link_close(&peer);
    node_stop();
    close(queued);
    close(listener);
}

/* This test comes last, because it skips the clock ahead, which makes later timed waits longer by that amount. */
TEST(a_silent_handshake_times_out)
{
    uint16_t port;
    char first;
    const int listener = link_listen(&port);
    node_start((mesh_cluster_options){.dial_port = port});
    assert_int_equal(mesh_connect(node, PEER, 0), MESH_OK);
    link_accept(&peer, listener);
    assert_int_equal(recv(peer.fd, &first, 1, 0), 1); /* The first byte shows that the node has set its deadline. */
    skipped_s += HANDSHAKE_TIMEOUT_MS / 1000;
    assert_logged("WARN cannot connect to node peer=" PEER " why=\"timed out\"");
    link_close(&peer);
    node_stop();
    close(listener);
}

/* Opens the socket of a DNS server, which it returns, and writes its address to `server`. */
static int open_dns(char server[32])
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof at;
    const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    assert_true(fd >= 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &len), 0);
    snprintf(server, 32, "127.0.0.1:%u", ntohs(at.sin_port));
    return fd;
}

TEST(a_wait_for_discovery_is_logged_and_ends)
{
    char server[32];
    const int silent = open_dns(server);
    const mesh_dns_poll_options dns = {.query = "nodes.test", .node_basename = "a", .server = server};
    node_start((mesh_cluster_options){.discovery = &(mesh_discovery){"dns_poll", &dns}, .discovery_count = 1});
    skipped_s += 5;
    assert_logged("INFO waiting for discovery before serving *");
    assert_int_equal(logged_count("*discovery timed out*"), 0);
    skipped_s += 25;
    assert_logged("WARN discovery timed out; serving without it");
    node_stop();
    close(silent);
}

/* Answers one query with the address 127.0.0.HOST, or for 0 with "no such name". */
static void answer_dns(int fd, uint8_t host)
{
    enum { HEADER_BYTES = 12, QUERY_BYTES = 512 };
    const uint8_t flags_and_counts[] = {0x85, host != 0 ? 0x80 : 0x83, 0, 1, 0, host != 0, 0, 0, 0, 0};
    const uint8_t record[] = {0xc0, HEADER_BYTES, 0, 1, 0, 1, 0, 0, 0, 30, 0, 4, 127, 0, 0, host};
    uint8_t packet[2 * QUERY_BYTES] = {0};
    struct sockaddr_in from;
    socklen_t len = sizeof from;
    assert_true(recvfrom(fd, packet, QUERY_BYTES, 0, (struct sockaddr *)&from, &len) > HEADER_BYTES);
    /* The question ends after its name, type and class. */
    const size_t end = HEADER_BYTES + strlen((char *)packet + HEADER_BYTES) + 5;
    memcpy(packet + 2, flags_and_counts, sizeof flags_and_counts);
    memcpy(packet + end, record, sizeof record);
    assert_true(sendto(fd, packet, end + (host != 0 ? sizeof record : 0), 0, (struct sockaddr *)&from, len) > 0);
}

TEST(a_pod_outwaits_stale_addresses_before_it_serves_alone)
{
    char server[32];
    const int fd = open_dns(server);
    const mesh_kubernetes_dns_options dns = {.service = "pods.test.", .application_name = "a", .server = server};
    node_start((mesh_cluster_options){.discovery = &(mesh_discovery){"kubernetes_dns", &dns}, .discovery_count = 1});
    answer_dns(fd, 2);
    assert_logged("WARN cannot connect to node peer=a@127.0.0.2 *");
    skipped_s += 30;
    assert_logged("INFO waiting for discovery before serving why=*listed pod a@127.0.0.2*");
    skipped_s += 10;
    assert_logged("WARN discovery timed out; serving without it");
    node_stop();
    close(fd);
}

static mesh_health read_health(void)
{
    mesh_health health = {.size = sizeof health};
    assert_int_equal(mesh_health_read(node, &health), MESH_OK);
    return health;
}

/* Starts a node whose DNS server answers "no such name". Returns that server's socket. */
static int start_unlisted(bool waits)
{
    char server[32];
    const int fd = open_dns(server);
    const mesh_kubernetes_dns_options dns = {
        .service = "pods.test.", .application_name = "a", .server = server, .polling_interval_ms = 10};
    node_start((mesh_cluster_options){.discovery = &(mesh_discovery){"kubernetes_dns", &dns},
                                      .discovery_count = 1,
                                      .boot_ms = 1,
                                      .wait_for_dns = waits});
    assert_int_equal(mesh_register_capability(node, "game", NULL), MESH_OK);
    answer_dns(fd, 0);
    return fd;
}

TEST(a_pod_serves_only_once_dns_lists_it)
{
    const int fd = start_unlisted(true);
    assert_logged("INFO DNS name has no records *");
    skipped_s += 5;
    assert_logged("INFO waiting for discovery before serving why=*until DNS lists it under pods.test.*");
    skipped_s += 60;
    assert_logged("WARN DNS does not list this node name=pods.test.");
    assert_int_equal(read_health().state, MESH_HEALTH_STARTING);
    assert_non_null(strstr(read_health().why.text, "until DNS lists it under pods.test."));
    answer_dns(fd, 1);
    assert_int_equal(mesh_wait_for(node, 1, 60000), MESH_OK);
    assert_int_equal(logged_count("*discovery timed out*"), 0);
    node_stop();
    close(fd);
}

TEST(a_service_of_ready_pods_lets_the_first_one_serve)
{
    const int fd = start_unlisted(false);
    assert_int_equal(mesh_wait_for(node, 1, 60000), MESH_OK);
    assert_int_equal(logged_count("*discovery timed out*"), 0);
    node_stop();
    close(fd);
}

/* Waits until the node's vitals match a pattern without holes. */
#define AWAIT_VITALS(pattern)                                                                                          \
    for (int tries = 0;; tries++, usleep(5000)) {                                                                      \
        LOCAL_BUF(vitals);                                                                                             \
        assert_int_equal(vitals_build(node->vitals, clock_now_ns(), &vitals), MESH_OK);                                \
        if (mesh_match(mesh_buf_term(&vitals), pattern) == MESH_OK)                                                    \
            break;                                                                                                     \
        assert_true(tries < 6000);                                                                                     \
    }

TEST(a_listed_node_is_missing_until_it_connects)
{
    const mesh_epmd_list_options list = {.hosts = (const char *[]){PEER}, .count = 1, .timeout_ms = 100};
    node_start((mesh_cluster_options){
        .discovery = &(mesh_discovery){"epmd", &list}, .discovery_count = 1, .dial_port = free_port()});
    assert_logged("WARN cannot connect to node peer=" PEER " *");
    AWAIT_VITALS("%{missing: [], logged: [%{message: \"cannot connect to node\"}]}")
    assert_logged("DEBUG cannot connect to node peer=" PEER " *");
    assert_int_equal(logged_count("WARN cannot connect to node*"), 0);
    skipped_s += 20;
    AWAIT_VITALS("%{missing: [%{node: \"" PEER "\", why: \"" PHRASE_PORT_UNREACHABLE "\"}]}")
    peer_connect(&peer, 0);
    skipped_s += 1;
    AWAIT_VITALS("%{missing: []}")
    link_close(&peer);
    node_stop();
}

TEST(a_dns_name_without_records_is_reported)
{
    char server[32];
    const int fd = open_dns(server);
    const mesh_dns_poll_options dns = {.query = "nodes.test.", .node_basename = "a", .server = server};
    node_start((mesh_cluster_options){.discovery = &(mesh_discovery){"dns_poll", &dns}, .discovery_count = 1});
    answer_dns(fd, 0);
    assert_logged("INFO DNS name has no records *");
    AWAIT_VITALS("%{apart: []}")
    skipped_s += 20;
    assert_logged("WARN DNS lists no nodes name=nodes.test.");
    AWAIT_VITALS("%{apart: [%{kind: :no_records, name: \"nodes.test.\"}]}")
    node_stop();
    close(fd);
}

/* The peer's port accepts connections, as that of a paused node does. */
TEST(a_hung_peer_delays_the_start_and_is_reported_afterwards)
{
    union socket_address address;
    assert_true(socket_parse("127.0.0.1", 0, &address));
    const int listener = socket_listen(&address);
    const mesh_epmd_list_options list = {.hosts = (const char *[]){PEER}, .count = 1};
    node_start((mesh_cluster_options){
        .discovery = &(mesh_discovery){"epmd", &list}, .discovery_count = 1, .dial_port = socket_port(listener)});
    assert_int_equal(mesh_register_capability(node, "game", NULL), MESH_OK);
    struct pollfd pending = {.fd = listener, .events = POLLIN};
    assert_int_equal(poll(&pending, 1, 60000), 1);
    while (logged_count("WARN cannot connect to node*") == 0) {
        skipped_s += 1;
        usleep(100000);
    }
    skipped_s += 4;
    while (strstr(read_health().why.text, "waits for " PEER ", which may be running") == NULL)
        assert_int_equal(mesh_wait_for(node, 1, 10), MESH_ETIMEOUT);
    skipped_s += 30;
    assert_logged("WARN discovery timed out; serving without it");
    assert_logged("WARN serving alone although a listed node may be running name=" PEER " why=\"timed out\"");
    AWAIT_VITALS("%{apart: [%{kind: :alone, name: \"" PEER "\"}]}")
    peer_connect(&peer, DIST_PUBLISHED);
    AWAIT_VITALS("%{apart: []}")
    link_close(&peer);
    node_stop();
    close(listener);
}

TEST(a_twin_that_gossips_is_reported_and_delays_the_start)
{
    struct gossip_codec codec;
    uint8_t packet[GOSSIP_PACKET_MAX_BYTES];
    const mesh_gossip_options gossip = {
        .port = free_port(), .broadcast_only = true, .multicast_addr = "127.255.255.255"};
    const struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons((uint16_t)gossip.port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    assert_int_equal(gossip_codec_init(&codec, NULL), MESH_OK);
    const size_t len = gossip_encode(&codec, TWIN, NULL, packet);
    gossip_codec_fini(&codec);
    node_start_as(TWIN,
                  (mesh_cluster_options){.discovery = &(mesh_discovery){"gossip", &gossip}, .discovery_count = 1});
    assert_int_equal(mesh_register_capability(node, "game", NULL), MESH_OK);
    lacks_loopback = true;
    const uint64_t began_ms = clock_now_ms();
    for (int tries = 0; logged_count("WARN another machine announces*") == 0; tries++, usleep(10000))
        assert_true(tries < 6000 && sendto(fd, packet, len, 0, (const struct sockaddr *)&to, sizeof to) > 0);
    lacks_loopback = false;
    assert_logged("WARN another machine announces this node's name address=127.0.0.1");
    AWAIT_VITALS("%{apart: [%{kind: :twin, name: \"" TWIN "\"}]}")
    assert_non_null(strstr(read_health().why.text, "127.0.0.1 announces this node's name"));
    skipped_s += 10;
    assert_int_equal(mesh_wait_for(node, 1, 15000), MESH_OK); /* The twin has gone. */
    peer_connect(&peer, DIST_MESH);
    /* The report has ended because of the link, and not by its age. */
    AWAIT_VITALS("%{apart: []}")
    assert_true(clock_now_ms() < began_ms + GOSSIP_SILENCE_MS);
    link_close(&peer);
    node_stop();
    close(fd);
}

TEST(a_node_that_serves_alone_says_if_its_name_confines_its_gossip)
{
    const mesh_gossip_options gossip = {.port = free_port(), .broadcast_only = true, .multicast_addr = "192.0.2.255"};
    node_start_as(
        "a@127.0.0.1",
        (mesh_cluster_options){.discovery = &(mesh_discovery){"gossip", &gossip}, .discovery_count = 1, .boot_ms = 1});
    assert_int_equal(mesh_register_capability(node, "game", NULL), MESH_OK);
    assert_logged("WARN serving alone; a loopback name keeps gossip within this machine name=a@127.0.0.1");
    node_stop();
}

int main(void)
{
    setenv("ERL_EPMD_ADDRESS", "127.0.0.1", 1);
    setenv("PATH", "/nowhere", 1); /* Without an epmd program, the node serves epmd itself. */
    shortage_limit_descriptors(2 * EPMD_NODES_MAX + 200);
    return cases_run(NULL, NULL);
}
