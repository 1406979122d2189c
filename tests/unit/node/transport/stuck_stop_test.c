/* Tests that a stop names all lost states if it fails in the middle of a hand-off, while the runner is behind. */
#include "support/net/nodes.h"

#include <stdio.h>
#include <unistd.h>

#include "node/core/membership.h"
#include "node/core/membership_view.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/net/join.h"
#include "support/net/runner.h"
#include "support/stop.h"

enum { IDS = 3 };

static struct gate begun = GATE_INIT, peer_is_locked = GATE_INIT, release = GATE_INIT;
static atomic_int snapshots;

/* The last snapshot blocks. The earlier ones stay unacknowledged, because the peer's membership is locked. */
static int snapshot_or_block(mesh_process *self, const void *state, mesh_buf *out)
{
    gate_add(&begun);
    gate_await(++snapshots == IDS ? &release : &peer_is_locked, 1);
    return snapshot_int64(self, state, out);
}

static const mesh_module room = {.size = sizeof room,
                                 .name = "Room",
                                 .state_size = sizeof(int64_t),
                                 .handle_call = reply_with_message,
                                 .snapshot = snapshot_or_block,
                                 .restore = restore_int64};

static mesh_node *start_with_one_worker(void)
{
    const mesh_cluster_options cluster = {
        .size = sizeof cluster, .cookie = COOKIE, .epmd_port = nodes_epmd_port(), .listen = "127.0.0.1"};
    mesh_node *node =
        new_node((mesh_node_options){.name = "a@127.0.0.1", .workers = 1, .drain_ms = 50, .log = logged_sink});
    assert_int_equal(join_without_daemon(node, &cluster, NULL), MESH_OK);
    return node;
}

static void assert_stop_names_all(mesh_node *node)
{
    uint64_t unsaved;
    logged_clear();
    assert_int_equal(mesh_node_finish_stop(node, &unsaved), MESH_ESTUCK);
    assert_int_equal(unsaved, IDS);
    assert_int_equal(logged_count("ERROR state is not handed over *"), IDS);
    for (int i = 0; i < IDS; i++)
        assert_logged("ERROR state is not handed over module=Room capability=rooms id=\"r%d\"", i);
}

TEST(a_stuck_stop_names_the_states_in_transit)
{
    nodes_begin();
    mesh_node *a = start_with_one_worker(), *b = nodes_start("b@127.0.0.1", NULL, NULL);
    assert_int_equal(mesh_register_module(a, &room), MESH_OK);
    assert_int_equal(mesh_register_module(b, &room), MESH_OK);
    serve_shards(a, "rooms", 1);
    for (int i = 0; i < IDS; i++) {
        char id[16];
        snprintf(id, sizeof id, "r%d", i);
        const mesh_request to = {
            .capability = "rooms", .module = "Room", .id = mesh_str(id), .timeout_ms = PATIENCE_MS};
        mesh_result result;
        assert_int_equal(mesh_callf(a, &to, &result, ":hello"), MESH_OK);
        mesh_result_release(&result);
    }
    nodes_connect(a, b);
    serve_shards(b, "rooms", 1);
    const uint64_t until_ms = os_now_ms() + PATIENCE_MS;
    for (; !membership_has_taker(a->membership, "rooms"); usleep(1000))
        assert_true(os_now_ms() < until_ms);
    assert_int_equal(mesh_drain(a, 0), MESH_ETIMEOUT);
    gate_await(&begun, 1);
    pthread_mutex_lock(&b->membership->lock);
    gate_add(&peer_is_locked);
    for (; runtime_live(&a->runtime) > 1; usleep(1000))
        assert_true(os_now_ms() < until_ms);
    gate_await(&begun, IDS);
    hold_runner(a, true);
    assert_stop_names_all(a);

    /* The same holds if the runner has taken the states back from the peer's queue, but has not saved them yet. */
    pthread_mutex_lock(&a->membership->lock);
    cluster_run(a->membership->cluster);
    pthread_mutex_unlock(&a->membership->lock);
    assert_stop_names_all(a);

    pthread_mutex_unlock(&b->membership->lock);
    gate_add(&release);
    hold_runner(a, false);
    stop_with_retries(a);
    stop_with_retries(b);
}
