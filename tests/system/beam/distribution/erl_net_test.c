/* System tests of the connection layer against a real BEAM, with a short net_ticktime and Mesh's embedded epmd:
 * connections opened by either side, keepalive ticks, messages, and the death of the BEAM. */
#include <poll.h>

#include "support/check.h"
#include "support/net/beam.h"
#include "support/net/party.h"

#define THEM "va@127.0.0.1"
#define US "n@127.0.0.1"

enum { TICKTIME_MS = 4000, TICK_BYTES = 4, TICKS = 6 };

static struct party us;
static struct beam them;

static void expect(const char *expressions, const char *wanted)
{
    beam_expect(&them, expressions, wanted);
}

/* Waits until nodes() on the BEAM has this value. Each side notices a change of the link independently. */
static void await_nodes(const char *wanted)
{
    beam_await(&them, "nodes()", wanted);
}

static uint64_t bytes_in(void)
{
    struct net_stats stats;
    net_read_stats(us.net, &stats);
    return stats.bytes_in;
}

/* Waits for more ticks than fit into one ticktime. */
static void hear_ticks(void)
{
    const uint64_t enough = bytes_in() + (uint64_t)TICKS * TICK_BYTES, until = party_now_ms() + BEAM_DEADLINE_MS;
    while (bytes_in() < enough) {
        assert_true(party_now_ms() < until);
        poll(NULL, 0, 10);
    }
}

TEST(beam_connects_and_disconnects)
{
    const struct net_options o = {.epmd_port = free_port(), .listen = "127.0.0.1", .ticktime_ms = TICKTIME_MS};
    party_start(&us, US, &o);
    beam_start(&them, "-name", THEM, "mesh", o.epmd_port);
    expect("net_kernel:set_net_ticktime(4, 0)", "change_initiated");

    /* The C node dials. The BEAM greets each new node with a message to rex. */
    assert_int_equal(net_dial(us.net, THEM), MESH_OK);
    party_await(&us, &us.ups, 1);
    party_await_messages(&us, 1);
    await_nodes("['" US "']");
    hear_ticks();
    assert_int_equal(party_count(&us, &us.downs), 0);
    expect("nodes()", "['" US "']"); /* the BEAM has received the C node's ticks */

    /* The BEAM disconnects, and then dials. */
    expect("erlang:disconnect_node('" US "')", "true");
    party_await(&us, &us.downs, 1);
    assert_int_equal(party_reason(&us).why, NET_CLOSED);
    expect("net_kernel:connect_node('" US "')", "true");
    party_await(&us, &us.ups, 2);
    hear_ticks();
    assert_int_equal(party_count(&us, &us.downs), 1);
    expect("[{x, '" US "'} ! {0, I} || I <- lists:seq(1, 1000)], ok", "ok");
    party_await_messages(&us, 1002);

    /* The C node disconnects, and then both sides dial at once. */
    for (int i = 3; i < 13; i++) {
        struct net_link *link = party_link(&us, THEM);
        net_disconnect(link);
        net_link_release(link);
        party_await(&us, &us.downs, i - 1);
        beam_send_input(&them, "net_kernel:connect_node('" US "')");
        assert_int_equal(net_dial(us.net, THEM), MESH_OK);
        party_await(&us, &us.ups, i);
        beam_expect_result(&them, "connect_node", "true"); /* true even before the BEAM notices the disconnect */
        await_nodes("['" US "']");
    }
    assert_int_equal(party_count(&us, &us.ups), 12);

    beam_stop(&them); /* kills the BEAM with SIGKILL */
    party_await(&us, &us.downs, 12);
    assert_int_not_equal(party_reason(&us).why, NET_SILENT); /* detected by the socket, not by a timeout */
    assert_int_equal(net_dial(us.net, THEM), MESH_OK);
    party_await(&us, &us.failures, 1);
    assert_int_equal(party_reason(&us).why, NET_UNKNOWN);
    party_stop(&us);
    assert_int_equal(us.disorder, 0);
}

/* Uses Erlang's own epmd, which is killed and restarted. */
TEST(node_registers_again_after_epmd_restarts)
{
    const uint16_t port = free_port();
    const struct net_options o = {.epmd_port = port, .listen = "127.0.0.1", .no_epmd_server = true};
    pid_t epmd = beam_start_epmd(port);
    party_start(&us, US, &o);
    struct party again;
    assert_int_equal(party_try(&again, US, &o), MESH_EEXISTS);
    beam_kill_program(epmd);
    epmd = beam_start_epmd(port);
    party_await(&us, &us.registered_again, 1);
    beam_start(&them, "-name", THEM, "mesh", port);
    expect("net_kernel:connect_node('" US "')", "true");
    party_await(&us, &us.ups, 1);
    beam_stop(&them);
    party_await(&us, &us.downs, 1);
    party_stop(&us);
    beam_kill_program(epmd);
}

TEST(beam_with_another_cookie_is_rejected)
{
    struct net_stats stats;
    const struct net_options o = {.epmd_port = free_port(), .listen = "127.0.0.1", .cookie = {"other", 5}};
    party_start(&us, US, &o);
    beam_start(&them, "-name", THEM, "mesh", o.epmd_port);
    expect("net_kernel:connect_node('" US "')", "false");
    assert_int_equal(net_dial(us.net, THEM), MESH_OK);
    party_await(&us, &us.failures, 1);
    assert_int_equal(party_reason(&us).why, NET_HANDSHAKE);
    net_read_stats(us.net, &stats);
    assert_true(stats.refusals[REFUSAL_DIGEST] >= 1);
    assert_int_equal(party_count(&us, &us.ups), 0);
    beam_stop(&them);
    party_stop(&us);
}

int main(void)
{
    beam_require();
    return cases_run(NULL, NULL);
}
