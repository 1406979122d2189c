/* Tests of connecting nodes, from start to stop: with and without epmd, with wrong cookies, and with simultaneous and
 * repeated dials. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/util/threads/perturb.h"
#include "net/distribution/sockets/socket_io.h"
#include "support/check.h"
#include "support/fixtures/files.h"
#include "support/logged.h"
#include "support/net/beam.h"
#include "support/net/epmd_loop.h"
#include "support/net/link.h"
#include "support/net/loss.h"
#include "support/net/party.h"

static struct net_options on_port(uint16_t epmd_port)
{
    return (struct net_options){.epmd_port = epmd_port, .listen = "127.0.0.1"};
}

static bool says(struct party *p, enum net_end_reason why, enum refusal refusal)
{
    const struct net_reason reason = party_reason(p);
    return reason.why == why && reason.refusal == refusal;
}

/* Asserts that up and down events alternate, and that messages arrive only while the link is up. */
static void assert_ordered(const struct party *p)
{
    char before = 'd';
    for (const char *e = p->events; *e; e++) {
        if (*e == 'f')
            continue;
        assert_true(*e == 'u' ? before == 'd' : before != 'd');
        before = *e;
    }
}

TEST(two_nodes_connect_and_disconnect)
{
    struct party a, b;
    const struct net_options o = on_port(free_port());
    const int before = count_descriptors();
    party_start(&a, "a@127.0.0.1", &o); /* The first node also starts the embedded epmd. */
    party_start(&b, "b@127.0.0.1", &o);
    assert_int_not_equal(net_creation(a.net), net_creation(b.net));
    assert_null(net_find(a.net, mesh_str("b@127.0.0.1")));
    party_connect(&b, &a);
    assert_int_equal(party_peer_creation(&a), net_creation(b.net));
    assert_int_equal(party_peer_creation(&b), net_creation(a.net));
    struct net_link *to_b = party_link(&a, b.name), *to_a = party_link(&b, a.name);
    assert_string_equal(net_link_peer(to_b), b.name);
    assert_int_equal(party_send(&a, to_b, 1, 1, 0), MESH_OK);
    assert_int_equal(party_send(&b, to_a, 1, 1, 0), MESH_OK);
    party_await_messages(&a, 1);
    party_await_messages(&b, 1);
    assert_int_equal(net_dial(a.net, b.name), MESH_OK); /* The nodes are already connected. */
    net_disconnect(to_b);
    party_await(&a, &a.downs, 1);
    party_await(&b, &b.downs, 1);
    assert_true(says(&a, NET_DISCONNECTED, REFUSAL_NONE));
    assert_true(says(&b, NET_CLOSED, REFUSAL_NONE));
    assert_int_equal(party_send(&a, to_b, 1, 2, 0), MESH_ESTOPPED);
    net_link_release(to_b);
    net_link_release(to_a);
    assert_int_equal(net_dial(a.net, b.name), MESH_OK); /* The earlier dial may already be reconnecting. */
    party_await(&a, &a.ups, 2);
    party_await(&b, &b.ups, 2);
    party_stop(&a);
    party_await(&b, &b.downs, 2);
    assert_int_equal(party_count(&b, &b.failures), 0);
    party_stop(&b);
    assert_string_equal(b.events, "umdud");
    assert_int_equal(count_descriptors(), before);
}

TEST(both_dial_at_once)
{
    enum { ROUNDS = 60 };
    struct party a, b;
    const struct net_options o = on_port(free_port());
    party_start(&a, "a@127.0.0.1", &o);
    party_start(&b, "b@127.0.0.1", &o);
    for (int i = 1; i <= ROUNDS; i++) {
        struct party *first = i % 2 ? &a : &b, *second = i % 2 ? &b : &a;
        assert_int_equal(net_dial(first->net, second->name), MESH_OK);
        assert_int_equal(net_dial(second->net, first->name), MESH_OK);
        party_await(&a, &a.ups, i);
        party_await(&b, &b.ups, i);
        struct net_link *link = party_link(i % 3 ? &a : &b, i % 3 ? b.name : a.name);
        net_disconnect(link);
        net_link_release(link);
        party_await(&a, &a.downs, i);
        party_await(&b, &b.downs, i);
    }
    assert_int_equal(party_count(&a, &a.ups), ROUNDS);
    assert_int_equal(party_count(&b, &b.ups), ROUNDS);
    assert_int_equal(party_count(&a, &a.failures) + party_count(&b, &b.failures), 0);
    party_stop(&a);
    party_stop(&b);
    assert_ordered(&a);
    assert_ordered(&b);
}

/* All three nodes dial each other at once, then each link is closed from either side. Scheduling is perturbed. */
TEST(three_nodes_survive_a_reconnection_storm)
{
    enum { NODES = 3, ROUNDS = 30 };
    static const char *const names[NODES] = {"a@127.0.0.1", "b@127.0.0.1", "c@127.0.0.1"};
    static struct party p[NODES];
    const struct net_options o = on_port(free_port());
    perturb_seed(7);
    for (int i = 0; i < NODES; i++)
        party_start(&p[i], names[i], &o);
    for (int round = 1; round <= ROUNDS; round++) {
        for (int i = 0; i < NODES * NODES; i++)
            if (i / NODES != i % NODES)
                assert_int_equal(net_dial(p[i / NODES].net, names[i % NODES]), MESH_OK);
        for (int i = 0; i < NODES; i++)
            party_await(&p[i], &p[i].ups, 2 * round);
        for (int i = 0; i < NODES; i++) {
            struct net_link *link = party_link(&p[i], names[(i + 1 + round % 2) % NODES]);
            net_disconnect(link);
            net_link_release(link);
        }
        for (int i = 0; i < NODES; i++)
            party_await(&p[i], &p[i].downs, 2 * round);
    }
    for (int i = 0; i < NODES; i++) {
        assert_int_equal(party_count(&p[i], &p[i].ups), 2 * ROUNDS);
        assert_int_equal(party_count(&p[i], &p[i].failures), 0);
    }
    for (int i = 0; i < NODES; i++)
        party_stop(&p[i]);
    perturb_seed(0);
}

/* Dials without waiting for the old link to close. The link must come up again exactly once. */
TEST(a_dial_while_a_link_ends_is_not_lost)
{
    struct party a, b;
    const struct net_options o = on_port(free_port());
    party_start(&a, "a@127.0.0.1", &o);
    party_start(&b, "b@127.0.0.1", &o);
    party_connect(&a, &b);
    for (int i = 2; i < 20; i++) {
        struct net_link *link = party_link(&a, b.name);
        net_disconnect(link);
        net_link_release(link);
        assert_int_equal(net_dial(a.net, b.name), MESH_OK);
        party_await(&a, &a.ups, i);
    }
    party_await(&b, &b.ups, 19);
    party_stop(&a);
    party_stop(&b);
    assert_ordered(&a);
    assert_ordered(&b);
}

TEST(a_wrong_cookie_is_refused)
{
    struct party a, b;
    struct net_stats stats;
    struct net_options o = on_port(free_port());
    party_start(&a, "a@127.0.0.1", &o);
    o.cookie = mesh_str("hsem");
    party_start(&b, "b@127.0.0.1", &o);
    assert_int_equal(net_dial(b.net, a.name), MESH_OK);
    party_await(&b, &b.failures, 1);
    assert_true(says(&b, NET_HANDSHAKE, REFUSAL_NONE)); /* The peer gives no reason. */
    assert_int_equal(net_dial(a.net, b.name), MESH_OK);
    party_await(&a, &a.failures, 1);
    net_read_stats(a.net, &stats);
    assert_int_equal(stats.refusals[REFUSAL_DIGEST], 1);
    net_read_stats(b.net, &stats);
    assert_int_equal(stats.refusals[REFUSAL_DIGEST], 1);
    assert_int_equal(party_count(&a, &a.ups) + party_count(&b, &b.ups), 0);
    party_stop(&a);
    party_stop(&b);
}

TEST(a_dial_of_an_unusable_name_fails)
{
    struct party b;
    struct net_options o = on_port(free_port());
    party_start(&b, "b@127.0.0.1", &o);
    assert_int_equal(net_dial(b.net, "nobody@127.0.0.1"), MESH_OK);
    party_await(&b, &b.failures, 1);
    assert_true(says(&b, NET_UNKNOWN, REFUSAL_NONE));
    assert_int_equal(net_dial(b.net, b.name), MESH_OK);
    party_await(&b, &b.failures, 2);
    assert_true(says(&b, NET_NAME, REFUSAL_NONE));
    assert_int_equal(net_dial(b.net, "no name"), MESH_OK);
    party_await(&b, &b.failures, 3);
    assert_true(says(&b, NET_NAME, REFUSAL_NONE));
    party_stop(&b);
}

/* Since epmd stores no hosts, an unregistered client accepts any node with the right name before the @, and then uses
 * that node's full name. */
TEST(an_unregistered_client_adopts_the_actual_name)
{
    struct party a, b, tool;
    struct net_options o = on_port(free_port());
    party_start(&a, "a@nowhere.invalid", &o);
    party_start(&b, "b@127.0.0.1", &o);
    o.unregistered = o.hidden = true;
    party_start(&tool, "tool@127.0.0.1", &o);
    for (int i = 1; i <= 2; i++) { /* In the second round, the client is already connected. */
        assert_int_equal(net_dial(tool.net, "a@127.0.0.1"), MESH_OK);
        party_await(&tool, &tool.failures, i);
        assert_true(says(&tool, NET_HANDSHAKE, REFUSAL_OTHER_NAME));
        party_await(&tool, &tool.ups, 1);
    }
    assert_logged("WARN node name differs from the name dialled peer=a@127.0.0.1 name=a@nowhere.invalid");
    struct net_link *link = party_link(&tool, a.name);
    net_link_release(link);
    assert_int_equal(net_dial(b.net, "a@127.0.0.1"), MESH_OK); /* Other nodes must dial the exact name. */
    party_await(&b, &b.failures, 1);
    party_stop(&tool);
    party_await(&a, &a.downs, 1);
    party_stop(&b);
    party_stop(&a);
    assert_string_equal(a.events, "ud");
}

static struct net_reason failure_of(struct party *p, const char *name, struct net_dial_options options)
{
    const int failures = party_count(p, &p->failures);
    assert_int_equal(net_dial_with(p->net, name, options), MESH_OK);
    party_await(p, &p->failures, failures + 1);
    return party_reason(p);
}

TEST(a_failed_dial_tells_who_answered)
{
    struct party a, b;
    const struct net_options o = on_port(free_port());
    party_start(&a, "a@nowhere.invalid", &o);
    party_start(&b, "b@nowhere.invalid", &o);
    struct net_reason r = failure_of(&b, "a@127.0.0.1", (struct net_dial_options){0});
    assert_true(r.registered && r.connected && r.other_host && !r.is_self && !r.mismatch);
    r = failure_of(&b, "b@127.0.0.1", (struct net_dial_options){0});
    assert_true(r.is_self && !r.mismatch);
    r = failure_of(&b, "c@127.0.0.1", (struct net_dial_options){0});
    assert_true(r.why == NET_UNKNOWN && r.error == 0 && !r.registered && !r.connected && !r.other_host);
    party_stop(&b);
    party_stop(&a);
    assert_int_equal(a.ups + b.ups, 0);
}

TEST(a_dial_can_demand_a_creation)
{
    struct party a, b;
    const struct net_options o = on_port(free_port());
    party_start(&a, "a@127.0.0.1", &o);
    party_start(&b, "b@127.0.0.1", &o);
    const struct net_reason r = failure_of(&b, a.name, (struct net_dial_options){.creation = ~net_creation(a.net)});
    assert_true(r.why == NET_CREATION && !r.mismatch);
    assert_int_equal(net_dial_with(b.net, a.name, (struct net_dial_options){.creation = net_creation(a.net)}), MESH_OK);
    party_await(&b, &b.ups, 1);
    party_stop(&b);
    party_stop(&a);
    assert_string_equal(a.events, "ud");
}

TEST(a_dial_can_demand_a_successor)
{
    struct party a, b;
    const struct net_options o = on_port(free_port());
    party_start(&a, "a@127.0.0.1", &o);
    party_start(&b, "b@127.0.0.1", &o);
    const uint32_t creation = net_creation(a.net);
    assert_true(failure_of(&b, a.name, (struct net_dial_options){.predecessor = creation}).why == NET_CREATION);
    assert_int_equal(net_dial_with(b.net, a.name, (struct net_dial_options){.predecessor = ~creation}), MESH_OK);
    party_await(&b, &b.ups, 1);
    party_stop(&b);
    party_stop(&a);
}

TEST(a_duplicate_name_cannot_start)
{
    struct party a, again;
    const struct net_options o = on_port(free_port());
    party_start(&a, "a@127.0.0.1", &o);
    assert_int_equal(party_try(&again, "a@127.0.0.1", &o), MESH_EEXISTS);
    party_stop(&a);
    party_start(&a, "a@127.0.0.1", &o);
    party_stop(&a);
}

TEST(start_errors_are_explained)
{
    struct party a, b;
    struct net_options o = on_port(free_port());
    const int before = count_descriptors();
    assert_int_equal(party_try(&a, "a@127.0.0.1", &(struct net_options){.listen = "127.0.0.1", .ticktime_ms = 10}),
                     MESH_EINVAL);
    assert_int_equal(party_try(&a, "a@127.0.0.1", &(struct net_options){.listen = "here", .allow_plain = true}),
                     MESH_EINVAL);
    setenv("ERL_EPMD_PORT", "4369x", 1);
    assert_int_equal(party_try(&a, "a@127.0.0.1", &(struct net_options){.listen = "127.0.0.1"}), MESH_EINVAL);
    unsetenv("ERL_EPMD_PORT");
    o.no_epmd_server = true;
    assert_int_equal(party_try(&a, "a@127.0.0.1", &o), MESH_ESYSTEM);
    o.no_epmd = true;
    party_start(&a, "a@127.0.0.1", &o);
    o.port = net_port(a.net);
    assert_int_equal(party_try(&b, "b@127.0.0.1", &o), MESH_ESYSTEM);
    party_stop(&a);
    assert_int_equal(count_descriptors(), before);
}

TEST(nodes_connect_without_epmd)
{
    struct party a, b;
    struct net_options o = {.no_epmd = true,
                            .cookie = mesh_str("long enough for all addresses")}; /* Node a is reached over IPv6. */
    party_start(&a, "a@::1", &o);
    o.dial_port = net_port(a.net);
    party_start(&b, "b@127.0.0.1", &o);
    assert_true(net_creation(a.net) >= 4 && net_creation(b.net) >= 4);
    party_connect(&b, &a);
    party_stop(&b);
    party_stop(&a);
}

TEST(a_node_restarts_with_the_same_name)
{
    struct party a, b;
    const struct net_options o = on_port(free_port());
    party_start(&a, "a@127.0.0.1", &o);
    uint32_t creation = 0;
    for (int i = 1; i <= 5; i++) {
        party_start(&b, "b@127.0.0.1", &o);
        assert_int_not_equal(net_creation(b.net), creation);
        creation = net_creation(b.net);
        assert_int_equal(net_dial(b.net, a.name), MESH_OK);
        party_await(&a, &a.ups, i);
        assert_int_equal(party_peer_creation(&a), creation);
        party_stop(&b);
    }
    party_await(&a, &a.downs, 5);
    party_stop(&a);
    assert_string_equal(a.events, "ududududud");
}

/* An external epmd is killed and restarted, and the nodes register again. */
TEST(nodes_survive_an_epmd_restart)
{
    struct party a, b;
    struct net_options o = on_port(free_port());
    pid_t epmd = epmd_loop_start(o.epmd_port);
    o.no_epmd_server = true;
    party_start(&a, "a@127.0.0.1", &o);
    party_start(&b, "b@127.0.0.1", &o);
    const uint32_t creation = net_creation(a.net);
    beam_kill_program(epmd);
    epmd = epmd_loop_start(o.epmd_port);
    party_await(&a, &a.registered_again, 1);
    party_await(&b, &b.registered_again, 1);
    assert_int_equal(net_creation(a.net), creation);
    party_connect(&a, &b);
    party_stop(&a);
    party_stop(&b);
    beam_kill_program(epmd);
}

/* When the node that serves epmd stops, another takes over. The nodes register again and keep their creations. */
TEST(epmd_is_taken_over)
{
    struct party a, b, c, d;
    const struct net_options o = on_port(free_port());
    party_start(&a, "a@127.0.0.1", &o);
    party_start(&b, "b@127.0.0.1", &o);
    party_start(&c, "c@127.0.0.1", &o);
    const uint32_t creation = net_creation(b.net);
    party_stop(&a);
    party_await(&b, &b.registered_again, 1);
    party_await(&c, &c.registered_again, 1);
    assert_int_equal(net_creation(b.net), creation);
    party_connect(&c, &b);
    assert_int_equal(party_peer_creation(&c), creation);
    party_start(&d, "d@127.0.0.1", &o);
    party_connect(&d, &b);
    party_stop(&b);
    party_stop(&c);
    party_stop(&d);
}

/* Returns the other end of a connection within this program. */
static int other_end_of(int fd)
{
    union socket_address address;
    assert_true(socket_peer(fd, &address));
    for (int other = 0; other < 1024; other++)
        if (socket_port(other) == socket_port_of(&address))
            return other;
    fail();
    return -1;
}

static void assert_dial_replaces_connection(bool loses_data)
{
    struct party b;
    uint16_t port;
    uint8_t name[256];
    loss_require();
    const int listener = link_listen(&port);
    if (loses_data)
        loss_begin(listener, LOSS_DATA);
    party_start(&b, "b@127.0.0.1", &(struct net_options){.no_epmd = true, .dial_port = port, .listen = "127.0.0.1"});
    assert_int_equal(net_dial(b.net, "x@127.0.0.1"), MESH_OK);
    const int first = accept(listener, NULL, NULL);
    assert_true(first >= 0);
    if (!loses_data) {
        const int dialler = other_end_of(first);
        assert_true(read(first, name, sizeof name) > 0);
        for (const uint64_t until_ms = party_now_ms() + PARTY_TIMEOUT_MS; socket_unacknowledged(dialler) > 0;)
            assert_true(party_now_ms() < until_ms);
        loss_begin(dialler, LOSS_ALL);
        socket_abort(first);
        loss_end(dialler);
    }
    assert_int_equal(poll(&(struct pollfd){.fd = listener, .events = POLLIN}, 1, PARTY_TIMEOUT_MS), 1);
    close(listener);
    party_await(&b, &b.failures, 1);
    const struct net_reason reason = party_reason(&b);
    assert_true(reason.error == -ECONNREFUSED && !reason.connected && !reason.mismatch);
    party_stop(&b);
    close(first);
}

TEST(a_dial_replaces_a_connection_that_loses_its_data)
{
    assert_dial_replaces_connection(true);
}

TEST(a_dial_replaces_a_connection_whose_reset_was_lost)
{
    assert_dial_replaces_connection(false);
}

/* The peer accepts the connection, but stays silent. */
TEST(pending_dials_fail_when_the_node_stops)
{
    struct party b;
    uint16_t port;
    int listener = link_listen(&port);
    const struct net_options o = {.no_epmd = true, .dial_port = port, .listen = "127.0.0.1"};
    party_start(&b, "b@127.0.0.1", &o);
    for (int i = 0; i < 10; i++)
        assert_int_equal(net_dial(b.net, "x@127.0.0.1"), MESH_OK); /* Pending dials share one attempt. */
    int fd = accept(listener, NULL, NULL);
    assert_true(fd >= 0);
    assert_int_equal(net_stop(b.net, 0), MESH_OK);
    assert_true(net_is_stopping(b.net));
    assert_int_equal(net_dial(b.net, "x@127.0.0.1"), MESH_ESTOPPED);
    /* Each dial that is handled after the stop fails separately. */
    assert_in_range(party_count(&b, &b.failures), 1, 10);
    assert_true(says(&b, NET_STOPPING, REFUSAL_NONE));
    net_destroy(b.net);
    assert_int_equal(mesh_node_stop(b.node), MESH_OK);
    close(fd);
    close(listener);
}

/* Starts and stops a node before any test counts descriptors, since libuv keeps two for the rest of the program. */
static int warm_up(void **state)
{
    (void)state;
    struct party a;
    party_start(&a, "a@127.0.0.1", &(struct net_options){.no_epmd = true, .listen = "127.0.0.1"});
    party_stop(&a);
    return 0;
}

/* The forked child still holds copies of all the node's descriptors. */
TEST(a_node_stops_beside_a_forked_process)
{
    struct party a, b;
    struct net_options o = on_port(free_port());
    o.ticktime_ms = o.probe_ms = 10 * PARTY_TIMEOUT_MS; /* The stop must not be detected by a timeout. */
    party_start(&a, "a@127.0.0.1", &o);
    o.port = free_port();
    party_start(&b, "b@127.0.0.1", &o);
    party_connect(&a, &b);
    const pid_t child = fork();
    if (child == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL); /* The child must not outlive a failed test. */
        pause();
        _exit(0);
    }
    party_stop(&b);
    party_await(&a, &a.downs, 1);
    party_start(&b, "b@127.0.0.1", &o); /* The name and the port are free again. */
    party_connect(&a, &b);
    party_stop(&a);
    party_await(&b, &b.downs, 1);
    party_stop(&b);
    party_start(&a, "a@127.0.0.1", &o); /* The port of epmd is free too. */
    party_stop(&a);
    beam_kill_program(child);
}

int main(void)
{
    party_log = logged_sink;
    return cases_run(warm_up, NULL);
}
