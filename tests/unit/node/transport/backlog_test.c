/* Tests of a node whose peer does not read: what bounds the backlog, what overtakes it, and what a stop does with it.
 */
#include <pthread.h>
#include <sched.h>
#include <string.h>

#include "actor/state/state.h"
#include "mock_peer.h"
#include "net/distribution/net_io.h"
#include "node/transport/junction.h"
#include "support/limits.h"
#include "support/stop.h"

enum { CASTS_MAX = 400, CAST_BYTES = 50000 };

#define LOSS "ERROR stopping with undelivered messages*peer=" PEER "*"

static struct link peer;

static int send_cast(void)
{
    static const uint8_t zeros[CAST_BYTES];
    const mesh_bytes body = {zeros, sizeof zeros};
    const mesh_server to = mesh_server_named("x", PEER);
    return mesh_gen_castf(node, &to, "~b", body);
}

static void send_casts(int count)
{
    for (int i = 0; i < count; i++)
        assert_int_equal(send_cast(), MESH_OK);
}

/* Casts until the send queue is full, and returns the number of casts. */
static int fill_send_queue(void)
{
    int count = 0;
    for (int rc; (rc = send_cast()) != MESH_EBUSY; count++)
        assert_true(rc == MESH_OK && count < CASTS_MAX);
    return count;
}

/* Counts the casts before a message that contains the text, or before the end of the link. */
static int read_casts_until(const char *text)
{
    struct control c;
    int count = 0;
    while (link_next(&peer, &c) &&
           (text == NULL || c.message.len == 0 || memmem(c.message.data, c.message.len, text, strlen(text)) == NULL))
        count += c.message.len > CAST_BYTES;
    return count;
}

static void *stop(void *arg)
{
    (void)mesh_node_stop(node);
    return arg;
}

/* Returns the number of messages that the link has accepted. */
static uint64_t count_sent(void)
{
    struct net_link *link = net_find(junction_of(node)->net, mesh_str(PEER));
    assert_non_null(link);
    spin_lock(&link->lock);
    const uint64_t count = link->outbox.sequence;
    spin_unlock(&link->lock);
    net_link_release(link);
    return count;
}

/* Starts the node with a cast that waits for a connection to the returned listener. */
static int start_with_queued_cast(uint32_t drain_ms)
{
    uint16_t port;
    const int listener = link_listen(&port);
    node_drain_ms = drain_ms;
    node_start((mesh_cluster_options){.dial_port = port});
    send_casts(1);
    return listener;
}

TEST(a_full_link_to_a_beam_node_refuses_casts_but_not_calls)
{
    const mesh_server to = mesh_server_named("x", PEER);
    mesh_result result;
    node_start((mesh_cluster_options){0});
    peer_connect(&peer, 0);
    const int casts = fill_send_queue();
    assert_true(casts >= (int)OUTBOX_BYTES / (CAST_BYTES + 100));
    assert_int_equal(times_reached(node, "send_queue"), 1);
    assert_int_equal(mesh_gen_callf(node, &to, 1, &result, ":behind"), MESH_ETIMEOUT);
    assert_int_equal(read_casts_until("behind"), casts);
    send_casts(1);
    link_close(&peer);
    assert_logged("INFO disconnected peer=" PEER "*");
    node_stop();
}

TEST(a_table_overtakes_the_backlog)
{
    node_start((mesh_cluster_options){0});
    peer_connect(&peer, DIST_MESH);
    read_casts_until("hello");
    const int casts = fill_send_queue();
    const uint64_t sent = count_sent();
    assert_int_equal(mesh_register_capability(node, "test", NULL), MESH_OK);
    for (const uint64_t until_ms = beam_now_ms() + node_drain_ms; count_sent() == sent; sched_yield())
        assert_true(beam_now_ms() < until_ms);
    assert_true(read_casts_until("table") < casts);
    link_close(&peer);
    assert_logged("INFO disconnected peer=" PEER "*");
    node_stop();
}

TEST(a_stop_awaits_the_connection_for_a_cast)
{
    const struct handshake_config config = {.name = mesh_str(PEER),
                                            .cookie = mesh_str("mesh"),
                                            .flags = DIST_OFFERED & ~DIST_PUBLISHED,
                                            .creation = 7,
                                            .outstanding = peer_has_issued};
    const int listener = start_with_queued_cast(60000);
    struct junction *j = junction_of(node);
    pthread_t thread;
    pthread_mutex_lock(&j->lock);
    assert_int_equal(pthread_create(&thread, NULL, stop, NULL), 0);
    while (!j->closed)
        pthread_cond_wait(&j->changed, &j->lock);
    pthread_mutex_unlock(&j->lock);
    link_accept(&peer, listener);
    handshake_accept(&peer.handshake, &config, 1, beam_now_ms());
    assert_int_equal(link_run_handshake(&peer), HANDSHAKE_DONE);
    assert_int_equal(read_casts_until(NULL), 1);
    link_close(&peer);
    pthread_join(thread, NULL);
    assert_int_equal(logged_count(LOSS), 0);
    close(listener);
}

TEST(a_stop_reports_a_cast_without_a_connection)
{
    const int listener = start_with_queued_cast(1);
    stop_with_retries(node);
    assert_logged(LOSS);
    close(listener);
}

TEST(a_stop_reports_the_backlog_of_a_link_that_fails)
{
    node_drain_ms = 60000;
    node_start((mesh_cluster_options){0});
    peer_connect(&peer, 0);
    fill_send_queue();
    read_casts_until("$gen_cast");
    state_begin_stop(&node->runtime);
    socket_abort(peer.fd);
    link_close(&peer);
    assert_logged("INFO disconnected peer=" PEER "*");
    node_stop();
    assert_logged(LOSS);
}

TEST(a_request_to_mesh_admin_is_no_loss)
{
    static const uint8_t zeros[CAST_BYTES];
    const mesh_bytes body = {zeros, sizeof zeros};
    mesh_buf value;
    node_drain_ms = 1;
    node_start((mesh_cluster_options){0});
    peer_connect(&peer, 0);
    assert_int_equal(setsockopt(peer.fd, SOL_SOCKET, SO_RCVBUF, &(int){4096}, sizeof(int)), 0);
    for (int i = 0; i < 4; i++) {
        assert_int_equal(mesh_rpcf(node, PEER, "mesh_admin", "modules", 1, &value, "[~b]", body), MESH_ETIMEOUT);
        mesh_buf_fini(&value);
    }
    stop_with_retries(node);
    assert_int_equal(logged_count(LOSS), 0);
    link_close(&peer);
}

TEST(a_stop_reports_casts_that_are_still_in_the_socket)
{
    node_drain_ms = 1;
    node_start((mesh_cluster_options){0});
    peer_connect(&peer, 0);
    assert_int_equal(setsockopt(peer.fd, SOL_SOCKET, SO_RCVBUF, &(int){4096}, sizeof(int)), 0);
    send_casts(4);
    stop_with_retries(node);
    assert_logged(LOSS);
    link_close(&peer);
}
