/* A node that has no memory for an accepted message counts it as dropped. The n-th allocation of a delivery fails, for
 * every n: the message must either arrive or be counted. */
#include "support/check.h"

#include <mesh.h>
#include <mesh/actor.h>
#include <mesh_test.h>

#include "base/containers/buffers.h"
#include "base/term/local_buf.h"
#include "net/groups/groups_state.h"
#include "net/groups/topics.h"
#include "net/remote/remote_state.h"
#include "node/core/membership.h"
#include "node/core/membership_view.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/refuse.h"

enum { LINKED_MS = 6000 };

/* The padding is too large for the inline storage of a mesh_buf or a message. */
static const char padding_bytes[600];
static const mesh_bytes padding = {padding_bytes, sizeof padding_bytes};

static mesh_node *sender, *receiver;
static mesh_pid subscriber; /* the listener that has last received a message */
static int heard;

static int handle_message(mesh_process *self, void *state, mesh_term message)
{
    (void)state;
    mesh_self(self, &subscriber);
    if (mesh_match(message, ":subscribe") == MESH_OK)
        return mesh_subscribe(self, mesh_str("news"));
    if (mesh_match(message, ":group") == MESH_OK)
        return mesh_group_join(self, NULL, message);
    heard++;
    return MESH_OK;
}

static const mesh_module listener = {
    .size = sizeof listener, .name = "Listener", .handle_cast = handle_message, .handle_info = handle_message};

/* {Group, Message} is sent to the group; any other message is published. */
static int speaker_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_term group;
    (void)state;
    const int rc = mesh_match(message, "{~t, _}", &group) == MESH_OK
                       ? mesh_group_send(mesh_process_node(self), NULL, group, message)
                       : mesh_publish(mesh_process_node(self), mesh_str("news"), message);
    return rc != MESH_OK ? rc : mesh_replyf(from, ":ok");
}

static const mesh_module speaker = {.size = sizeof speaker,
                                    .name = "Speaker",
                                    .handle_call = speaker_call,
                                    .snapshot = snapshot_nil,
                                    .restore = ignore_term,
                                    .durable = true};

static mesh_node *start_node(const char *name)
{
    return new_joined_node((mesh_node_options){.name = name, .store = mesh_test_store(), .log_level = MESH_LOG_ERROR});
}

static mesh_request request_to(const char *id)
{
    return (mesh_request){.module = "Listener", .capability = "listeners", .id = mesh_str(id)};
}

static void begin(int listeners)
{
    mesh_test_begin(1);
    sender = start_node("a@test");
    receiver = start_node("b@test");
    serve_module(receiver, &listener, "listeners");
    serve_module(sender, &speaker, "speakers");
    mesh_test_advance(LINKED_MS);
    for (int i = 0; i < listeners; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        const mesh_request request = request_to(id);
        assert_int_equal(mesh_castf(sender, &request, ":subscribe"), MESH_OK);
    }
    /* This makes the sender learn which node has the subscribers. */
    assert_int_equal(mesh_publishf(sender, mesh_str("other"), "nil"), MESH_OK);
    mesh_test_settle();
}

FIXTURE(NULL, end_test_kit)

static uint64_t count_drops(mesh_node *node)
{
    struct membership_stats cluster;
    const mesh_stats stats = stats_of(node);
    membership_read_stats(node->membership, &cluster);
    return stats.dropped + cluster.dropped;
}

static void fail_each_allocation(void (*send_one)(void), int listeners)
{
    begin(listeners);
    bool is_untouched = false;
    for (int n = 0; !is_untouched; n++) {
        const uint64_t before = count_drops(receiver);
        heard = 0;
        send_one();
        refuse_after(n);
        mesh_test_settle();
        is_untouched = refuse_end();
        assert_int_equal(count_drops(receiver) > before, heard < listeners);
    }
    assert_int_equal(heard, listeners);
    assert_true(count_drops(receiver) > 0);
}

static void cast_by_the_slow_path(void)
{
    const mesh_request request = request_to("0");
    assert_int_equal(mesh_castf(sender, &request, "~b", padding), MESH_OK);
    /* As after a pause, the receiver must now consult the cluster before it delivers. */
    atomic_store(&receiver->membership->fresh_until_ns, 0);
}

static void publish(void)
{
    assert_int_equal(mesh_publishf(sender, mesh_str("news"), "~b", padding), MESH_OK);
}

TEST(a_cast_of_a_peer_arrives_or_is_counted)
{
    fail_each_allocation(cast_by_the_slow_path, 1);
}

TEST(an_inline_fan_out_arrives_or_is_counted)
{
    fail_each_allocation(publish, TOPICS_INLINE_MAX);
}

TEST(a_queued_fan_out_arrives_or_is_counted)
{
    fail_each_allocation(publish, TOPICS_INLINE_MAX + 1);
}

static struct groups_transport wire;

/* Sends over the simulated link without failing any of its allocations. A real link ends if it has no memory, which
 * reports the loss. */
static int send_without_failure(void *context, mesh_bytes peer, const struct control *c, uint64_t from)
{
    const int left = refuse_left();
    refuse_end();
    const int rc = wire.send(context, peer, c, from);
    refuse_after(left);
    return rc;
}

static int call_speaker(mesh_term message)
{
    const mesh_request request = {
        .module = "Speaker", .capability = "speakers", .id = mesh_str("s"), .payload = message};
    mesh_result result;
    const int rc = mesh_call(sender, &request, &result);
    mesh_result_release(&result);
    return rc;
}

/* Checks that a step that has replied has also sent its message, or has counted it as dropped. */
static void fail_each_allocation_of_step(const char *pattern)
{
    const mesh_request member = request_to("0");
    LOCAL_BUF(message);
    begin(1);
    wire = sender->groups->transport;
    sender->groups->transport.send = sender->remote->ops.send = send_without_failure;
    assert_int_equal(mesh_castf(sender, &member, ":group"), MESH_OK);
    assert_int_equal(mesh_build(&message, pattern, padding), MESH_OK);
    bool is_untouched = false;
    for (int n = 0; !is_untouched; n++) {
        /* This call restarts the speaker after a failed step. */
        assert_int_equal(call_speaker(mesh_buf_term(&message)), MESH_OK);
        mesh_test_settle();
        const uint64_t before = count_drops(sender) + count_drops(receiver);
        heard = 0;
        refuse_after(n);
        const int rc = call_speaker(mesh_buf_term(&message));
        is_untouched = refuse_end();
        mesh_test_advance(LINKED_MS);
        if (rc == MESH_OK)
            assert_int_equal(count_drops(sender) + count_drops(receiver) - before, 1 - heard);
    }
    assert_int_equal(heard, 1);
}

TEST(a_durable_publication_arrives_or_is_counted)
{
    fail_each_allocation_of_step("~b");
}

TEST(a_durable_group_message_arrives_or_is_counted)
{
    fail_each_allocation_of_step("{:group, ~b}");
}

/* ---- No memory for the conversion of a frame to a term ---- */

MESH_LIST(flag_list, bool);
struct panel;
/* The Listener is untyped, so it needs the message as a term. */
MESH_METHODS(panel, "Listener", (void, show, (struct flag_list)));

static bool flags[1 << 16];

/* Casts, publishes or sends a frame, depending on `way`. As a term, the frame is seven times as large. */
static int send_flags(mesh_node *from, int way)
{
    const struct flag_list list = {.items = flags, .count = sizeof flags};
    const mesh_request request = request_to("0");
    return way == 0   ? mesh_castf(from, &request, mesh_message(panel_show, list))
           : way == 1 ? mesh_publishf(from, mesh_str("news"), mesh_message(panel_show, list))
                      : mesh_sendf(from, &subscriber, mesh_message(panel_show, list));
}

TEST(a_frame_without_memory_for_its_term_is_refused_or_counted)
{
    begin(1);
    wire = sender->groups->transport;
    sender->groups->transport.send = sender->remote->ops.send = send_without_failure;
    /* Use the method once with enough memory. If its first use lacked memory, it would never be sent as a frame. */
    assert_int_equal(send_flags(receiver, 0), MESH_OK);
    mesh_test_settle();
    for (int way = 0; way < 6; way++) {
        mesh_node *from = way < 3 ? receiver : sender;
        bool is_untouched = false;
        for (int n = 0; !is_untouched; n++) {
            const uint64_t before = count_drops(sender) + count_drops(receiver);
            buffers_trim_depot();
            heard = 0;
            refuse_after(n);
            const int rc = send_flags(from, way % 3);
            if (from == receiver)
                mesh_test_settle();
            is_untouched = refuse_end();
            mesh_test_advance(LINKED_MS);
            assert_true(rc == MESH_OK || rc == MESH_ENOMEM);
            if (rc == MESH_OK)
                assert_int_equal(count_drops(sender) + count_drops(receiver) - before, 1 - heard);
        }
        assert_int_equal(heard, 1);
    }
}

int main(void)
{
    refuse_spare_calloc();
    return cases_run(NULL, NULL);
}
