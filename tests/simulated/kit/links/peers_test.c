/* Tests of peers that differ from a node in their rights, their errors or their placement function. */
#include "support/check.h"

#include <mesh_test.h>

#include "base/placement/phash2.h"
#include "base/term/local_buf.h"
#include "node/assembly/node.h"
#include "node/core/membership.h"
#include "node/core/rights.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/record.h"

#define PEER "peer@test"

enum { SETTLED_MS = 6000, DELAY_MS = 10 };

/* ---- The module ---- */

struct account {
    int64_t sum;
};

static int cycles;

static mesh_request request_to(const char *capability)
{
    return (mesh_request){.capability = capability, .module = "Account", .id = mesh_str("x")};
}

static int read_sum(mesh_node *node, const char *capability, int64_t *sum)
{
    const mesh_request r = request_to(capability);
    mesh_result result;
    int rc = mesh_call(node, &r, &result);
    if (rc == MESH_OK)
        rc = mesh_match(result.value, "~i", sum);
    mesh_result_release(&result);
    return rc;
}

static int account_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)message;
    return mesh_replyf(from, "~i", ((struct account *)state)->sum);
}

/* Calls the account in the capability that the message names. */
static int account_cast(mesh_process *self, void *state, mesh_term message)
{
    const char *capability = mesh_match(message, ":bank") == MESH_OK ? "bank" : "shop";
    cycles += read_sum(mesh_process_node(self), capability, &((struct account *)state)->sum) == MESH_ECYCLE;
    return MESH_OK;
}

static mesh_node *start(const char *name)
{
    static const mesh_field fields[] = {MESH_FIELD(struct account, sum), {0}};
    const mesh_module module = {.size = sizeof module,
                                .name = "Account",
                                .fields = fields,
                                .handle_call = account_call,
                                .handle_cast = account_cast};
    mesh_node *node = new_node((mesh_node_options){.name = name, .log = logged_sink});
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    return node;
}

/* ---- A scripted peer, which serves the capability "shop" ---- */

static struct {
    mesh_node *node; /* the real node at the other end of the peer's link */
    struct node_link *link;
    uint64_t call_number; /* the number of the last call that the peer has received */
} peer;

static int peer_receive(void *handle, mesh_bytes message, struct block *block, struct send_options opts)
{
    (void)handle, (void)block, (void)opts;
    const mesh_term term = {.data = message.data, .len = message.len};
    (void)mesh_match(term, "{:mesh, 1, :call, %{number: ~u}}", &peer.call_number);
    return MESH_OK;
}

static uint64_t peer_stop(void *context, uint64_t until_ns, char name[MESH_NAME_SIZE])
{
    (void)context, (void)until_ns;
    name[0] = '\0';
    return 0;
}

static bool peer_is_named(const void *of, mesh_bytes name)
{
    (void)name;
    return *(const bool *)of;
}

static void peer_send(mesh_term message)
{
    assert_int_equal(node_link_message(peer.link, NULL, (mesh_bytes){message.data, message.len}), MESH_OK);
}

/* Starts a node that serves "bank", and links the peer to it. */
static void peer_connect(bool may_serve_bank)
{
    static const struct transport_ops ops = {
        .send = peer_receive, .close = do_nothing, .release = do_nothing, .stop = peer_stop};
    const mesh_cluster_options rules = {
        .tls_cert = "", .may_serve = &(const char *){"bank=bank"}, .may_serve_count = 1};
    peer.node = start("a@test");
    assert_true(rights_create(&rules, &peer.node->runtime.log, &peer.node->rights, NULL));
    assert_int_equal(node_join_cluster(peer.node, &(struct membership_options){0}, &(struct transport){&ops, NULL}),
                     MESH_OK);
    serve_shards(peer.node, "bank", 1);
    mesh_test_advance(SETTLED_MS);
    rights_peer_up(peer.node->rights, mesh_str(PEER), peer_is_named, &may_serve_bank);
    node_link_up(peer.node, mesh_str(PEER), 1, CLUSTER_C, &peer, &peer.link);
    peer_send(
        mesh_constant("{:mesh, 1, :hello, %{versions: [1], clock: 1, counter: 1, digest: 0, holds: [], knows: 503, "
                      "entries: [{\"shop\", :modulo, 1, 1, :active, 0, 0, 0, 0, 0, 0, 1, :modulo, 1}]}}"));
    mesh_test_settle();
}

static void peer_disconnect(void)
{
    node_link_down(peer.link, NULL);
    rights_peer_down(peer.node->rights, mesh_str(PEER));
    mesh_test_advance(SETTLED_MS);
}

/* ---- Tests ---- */

/* The peer sends a state, and its link ends before the runner has applied that message. Returns the account's sum. */
static int64_t hand_over_and_disconnect(bool may_serve_bank)
{
    const mesh_term snapshot = mesh_constant("%{sum: 7}");
    const mesh_bytes bytes = {snapshot.data, snapshot.len};
    int64_t sum = -1;
    LOCAL_BUF(parcel);
    assert_int_equal(mesh_build(&parcel,
                                "{:mesh, 1, :parcel, %{capability: \"bank\", shards: 1, seq: 1, "
                                "items: [{0, \"Account\", \"x\", 1, ~b, 0}]}}",
                                bytes),
                     MESH_OK);
    peer_connect(may_serve_bank);
    peer_send(mesh_buf_term(&parcel));
    peer_disconnect();
    assert_int_equal(read_sum(peer.node, "bank", &sum), MESH_OK);
    return sum;
}

static int set_up(void **state)
{
    (void)state;
    mesh_test_begin(1);
    logged_clear();
    return 0;
}

FIXTURE(set_up, end_test_kit)

TEST(the_last_state_of_an_authorized_peer_is_adopted)
{
    assert_int_equal(hand_over_and_disconnect(true), 7);
}

TEST(the_last_state_of_an_unauthorized_peer_is_refused)
{
    assert_int_equal(hand_over_and_disconnect(false), 0);
    assert_logged("ERROR peer is not authorized to serve its capability; disconnecting peer=%s", PEER);
}

/* Sends the peer's list of undelivered casts, with one cast to the account and one to the receiver `other`. */
static void peer_send_stragglers(uint64_t other)
{
    const uint64_t key = straggler_key(mesh_str("bank"), mesh_str("Account"), phash2_binary(mesh_str("x")));
    const struct straggler_message list = {STRAGGLERS_LAST, 2, 2, {{key, 1}, {other, 1}}};
    LOCAL_BUF(message);
    assert_int_equal(straggler_message_write(&list, &message), MESH_OK);
    peer_send(mesh_buf_term(&message));
    mesh_test_settle();
}

TEST(a_peer_from_which_no_process_can_come_delays_no_call)
{
    int64_t sum;
    peer_connect(false);
    peer_send_stragglers(0);
    const int rc = read_sum(peer.node, "bank", &sum);
    peer_disconnect();
    assert_int_equal(rc, MESH_OK);
}

TEST(a_changing_list_does_not_prolong_the_wait_for_a_cast)
{
    /* In total, this exceeds the minute for which a node waits for an undelivered cast. */
    enum { LISTS = 6, PERIOD_MS = 11000 };
    int64_t sum;
    peer_connect(true);
    peer_send_stragglers(0);
    const int early = read_sum(peer.node, "bank", &sum);
    for (uint64_t i = 1; i <= LISTS; i++) {
        mesh_test_advance(PERIOD_MS);
        peer_send_stragglers(i);
    }
    const int late = read_sum(peer.node, "bank", &sum);
    peer_disconnect();
    assert_int_equal(early, MESH_ETIMEOUT);
    assert_int_equal(late, MESH_OK);
}

/* Returns the error of a call to which the peer replies with `error`. */
static int call_failing_peer(int error)
{
    const mesh_request r = request_to("shop");
    int outcome = -1;
    LOCAL_BUF(reply);
    assert_int_equal(mesh_call_async(peer.node, &r, keep_error, &outcome), MESH_OK);
    mesh_test_settle();
    assert_int_equal(
        mesh_build(&reply, "{:mesh, 1, :reply, %{number: ~u, clock: 1, error: ~i}}", peer.call_number, error), MESH_OK);
    peer_send(mesh_buf_term(&reply));
    mesh_test_settle();
    return outcome;
}

TEST(only_an_unknown_error_becomes_an_unknown_outcome)
{
    peer_connect(true);
    assert_int_equal(call_failing_peer(1000), MESH_ELOST);
    assert_int_equal(call_failing_peer(MESH_ENOCLIENTS), MESH_ENOCLIENTS);
    peer_disconnect();
}

static void note_error(void *context, int error, const mesh_result *result)
{
    (void)result;
    *(int *)context = error;
}

/* The transport cannot send to the BEAM node, so a request that was passed on would crash the test. */
TEST(a_process_on_a_beam_node_takes_no_client_and_no_key)
{
    static const struct transport_ops ops = {.close = do_nothing, .release = do_nothing, .stop = peer_stop};
    const mesh_request shop = request_to("shop");
    const mesh_bytes capability = mesh_str("shop");
    const mesh_identity ada = {.subject = mesh_str("ada")};
    mesh_node *node = start("a@test");
    struct node_link *link;
    mesh_result result;
    int outcome = MESH_OK;
    assert_int_equal(node_join_cluster(node, &(struct membership_options){0}, &(struct transport){&ops, NULL}),
                     MESH_OK);
    node_link_up(node, mesh_str("beam@test"), 1, CLUSTER_BEAM, &peer, &link);
    assert_int_equal(node_link_capabilities(link, &capability, 1, 1), MESH_OK);
    mesh_test_advance(SETTLED_MS);
    const int rc = mesh_public_request(node, &shop, &ada, mesh_str("sum"), (mesh_bytes){0}, note_error, &outcome);
    mesh_test_settle();
    assert_error(rc != MESH_OK ? rc : outcome, MESH_ENOCLIENTS);
    assert_error(mesh_call_once(node, &shop, mesh_str("key"), &result), MESH_ENOTDURABLE);
    node_link_down(link, NULL);
}

static size_t place_on_first(void *context, uint32_t shard, const mesh_bytes *nodes, size_t count)
{
    (void)context, (void)shard, (void)nodes, (void)count;
    return 0;
}

TEST(a_deadlock_is_found_without_the_placement_function)
{
    const mesh_capability_options custom = {.size = sizeof custom, .strategy = MESH_CUSTOM, .place = place_on_first};
    const mesh_request bank = request_to("bank"), shop = request_to("shop");
    mesh_node *a = start("a@test"), *b = start("b@test");
    mesh_test_join(a);
    mesh_test_join(b);
    assert_int_equal(mesh_register_capability(a, "bank", &custom), MESH_OK);
    assert_int_equal(mesh_register_capability(b, "shop", NULL), MESH_OK);
    mesh_test_advance(SETTLED_MS);
    mesh_test_delay(a, b, DELAY_MS);
    assert_int_equal(mesh_castf(a, &bank, ":shop"), MESH_OK);
    assert_int_equal(mesh_castf(b, &shop, ":bank"), MESH_OK);
    mesh_test_advance(SETTLED_MS);
    assert_int_equal(cycles, 1);
}
