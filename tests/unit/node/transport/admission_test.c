/* Tests of whole nodes whose configured peers refuse them, and of the statistics that show a change of secrets. Each
 * node has its own loopback address, and all use one port. */
#include <unistd.h>

#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/net/certificates.h"
#include "support/net/nodes.h"
#include "support/port.h"
#include "support/record.h"

enum { A, B, C, NODES, QUICK_BOOT_MS = 50 };

static const char *const names[NODES] = {"a@127.0.0.1", "b@127.0.0.2", "c@127.0.0.3"};
static uint16_t port;

static const char *host_of(int i)
{
    return strchr(names[i], '@') + 1;
}

/* Starts node i with the capability "test". Without other discovery, it lists all nodes. */
static mesh_node *start(int i, mesh_cluster_options o)
{
    const mesh_epmd_list_options list = {.hosts = names, .count = NODES, .timeout_ms = 200, .per_second = 1000};
    const mesh_discovery discovery = {"epmd", &list};
    o.size = sizeof o;
    o.no_epmd = true;
    o.port = port;
    o.listen = host_of(i);
    o.boot_ms = o.boot_ms != 0 ? o.boot_ms : QUICK_BOOT_MS;
    o.discovery = o.discovery != NULL ? o.discovery : &discovery;
    o.discovery_count = 1;
    mesh_node *node = nodes_start(names[i], &o, NULL);
    serve_shards(node, "test", 16);
    return node;
}

static mesh_cluster_options with_certificate(const char *name, const char *authority)
{
    struct net_options net = {.name = NULL};
    certificates_use(&net, name, authority);
    return (mesh_cluster_options){.tls_cert = net.tls_cert, .tls_key = net.tls_key, .tls_ca = net.tls_ca};
}

static mesh_cluster_options with_tls(int i)
{
    return with_certificate(host_of(i), "ca");
}

static mesh_cluster_options with_cookie(const char *cookie)
{
    return (mesh_cluster_options){.cookie = cookie};
}

static mesh_health health_of(mesh_node *node)
{
    mesh_health health = {.size = sizeof health};
    assert_int_equal(mesh_health_read(node, &health), MESH_OK);
    return health;
}

static int64_t add(mesh_node *node)
{
    return act_number(node, "counter", act_add, NULL);
}

static int try_add(mesh_node *node)
{
    return act_call(node, "counter", act_add, NULL, NULL);
}

static void await_refusing_peers(mesh_node *node, uint64_t count)
{
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    while (cluster_stats_of(node).refusing_peers != count && now_ms() < until_ms)
        usleep(10000);
    assert_int_equal(cluster_stats_of(node).refusing_peers, count);
}

/* Checks that the node's very first call fails and starts no process, and that its health gives the reason `why`. */
static void assert_refused(mesh_node *node, const char *why)
{
    const int inits = script_count(&script.inits);
    assert_int_equal(try_add(node), MESH_ENOQUORUM);
    assert_int_equal(script_count(&script.inits), inits);
    await_refusing_peers(node, 1);
    assert_int_equal(cluster_stats_of(node).held, 0);
    const mesh_health health = health_of(node);
    assert_int_equal(health.state, MESH_HEALTH_REFUSED);
    assert_contains(health.why.text, why);
    signal_record("health", mesh_health_name(health.state));
    assert_int_equal(mesh_wait_for(node, 1, 0), MESH_ETIMEOUT);
}

static void stop(mesh_node *node)
{
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

/* Waits until node i reports in its handshakes that it is refused. A node b whose only peer is i then starts to
 * serve. */
static void await_outcast(int i)
{
    const mesh_epmd_list_options list = {.hosts = &names[i], .count = 1};
    const mesh_discovery discovery = {"epmd", &list};
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    for (bool serves = false; !serves;) {
        assert_true(now_ms() < until_ms);
        mesh_node *b = start(B, (mesh_cluster_options){.discovery = &discovery});
        serves = try_add(b) == MESH_OK;
        stop(b);
    }
}

/* Node a starts first, while its peers are down. Node b is refused and waits, and a keeps serving although b refuses it
 * too. */
static void check_second_node_waits(mesh_cluster_options of_a, mesh_cluster_options of_b, const char *why)
{
    mesh_node *a = start(A, of_a);
    assert_int_equal(add(a), 1);
    mesh_node *b = start(B, of_b);
    assert_refused(b, why);
    assert_int_equal(mesh_connect(a, names[B], PATIENCE_MS), MESH_ELOST);
    assert_int_equal(add(a), 2);
    assert_int_equal(cluster_stats_of(a).refusing_peers, 0);
    stop(b);
    stop(a);
}

TEST(a_refused_node_waits_and_its_peer_serves)
{
    check_second_node_waits(with_cookie("old"), with_cookie("new"), "a@127.0.0.1 refuses this node: the peer closed");
    check_second_node_waits(with_cookie(NULL), with_tls(B), "this node requires TLS");
    check_second_node_waits(with_tls(A), with_cookie(NULL), "the peer requires TLS");
}

TEST(a_refusal_ends_when_the_peer_is_gone_or_is_overridden)
{
    mesh_node *a = start(A, with_cookie("old"));
    assert_int_equal(add(a), 1);
    mesh_node *c = start(C, (mesh_cluster_options){.cookie = "other", .serve_when_refused = true});
    assert_int_equal(add(c), 1);
    stop(c);
    mesh_node *b = start(B, with_cookie("new"));
    assert_refused(b, "cookies differ");
    stop(a);
    await_refusing_peers(b, 0);
    assert_int_equal(add(b), 1);
    assert_int_equal(health_of(b).state, MESH_HEALTH_SERVING);
    stop(b);
}

/* The secret is changed node by node without a transition. Two changed nodes must not serve beside the third. */
static void check_changed_nodes_wait(mesh_cluster_options of_a, mesh_cluster_options of_b, mesh_cluster_options of_c)
{
    const mesh_epmd_list_options only_a = {.hosts = &names[A], .count = 1};
    mesh_node *c = start(C, (mesh_cluster_options){.discovery = &(mesh_discovery){"epmd", &only_a}});
    mesh_node *a = start(A, with_cookie(NULL));
    assert_int_equal(mesh_wait_for(c, 2, PATIENCE_MS), MESH_OK);
    assert_int_equal(add(c), 1);
    stop(a);
    a = start(A, of_a);
    assert_refused(a, "c@127.0.0.3");
    await_outcast(A);
    mesh_node *b = start(B, of_b);
    nodes_await(b, 1);
    assert_refused(b, "c@127.0.0.3");
    assert_refused(a, "c@127.0.0.3");
    assert_int_equal(add(c), 2);
    stop(c);
    c = start(C, of_c);
    await_refusing_peers(a, 0);
    await_refusing_peers(b, 0);
    assert_true(add(a) > 0);
    stop(a);
    stop(b);
    stop(c);
}

TEST(refused_nodes_do_not_form_a_second_cluster)
{
    check_changed_nodes_wait(with_cookie("new"), with_cookie("new"), with_cookie("new"));
    check_changed_nodes_wait(with_tls(A), with_tls(B), with_tls(C));
}

/* TLS fails before the handshake in which nodes report their serving state. */
TEST(nodes_with_rejected_certificates_do_not_form_a_second_cluster)
{
    const mesh_epmd_list_options only_a = {.hosts = &names[A], .count = 1};
    const mesh_discovery discovery = {"epmd", &only_a};
    mesh_cluster_options of_c = with_tls(C);
    of_c.discovery = &discovery;
    mesh_node *c = start(C, of_c), *a = start(A, with_tls(A));
    assert_int_equal(mesh_wait_for(c, 2, PATIENCE_MS), MESH_OK);
    assert_int_equal(add(c), 1);
    stop(a);
    a = start(A, with_certificate("other_a", "other_ca"));
    assert_refused(a, "c@127.0.0.3 refuses this node: the peer's certificate");
    await_outcast(A);
    mesh_node *b = start(B, with_certificate("other_b", "other_ca"));
    nodes_await(b, 1);
    assert_refused(b, "c@127.0.0.3");
    assert_refused(a, "c@127.0.0.3");
    assert_int_equal(add(c), 2);
    stop(a);
    stop(b);
    stop(c);
}

/* Node c is misconfigured and waits for a. It must block neither a node that joins a, nor one that can reach only c. */
TEST(a_misconfigured_node_stops_nobody)
{
    const mesh_epmd_list_options only_c = {.hosts = &names[C], .count = 1, .timeout_ms = 50};
    const mesh_discovery discovery = {"epmd", &only_c};
    mesh_node *a = start(A, (mesh_cluster_options){.discovery = &discovery});
    assert_int_equal(add(a), 1);
    mesh_node *c = start(C, with_cookie("wrong"));
    assert_refused(c, "a@127.0.0.1");
    await_outcast(C);
    mesh_node *b = start(B, with_cookie(NULL));
    assert_int_equal(mesh_wait_for(b, 2, PATIENCE_MS), MESH_OK);
    await_refusing_peers(b, 0);
    assert_int_equal(add(b), 2);
    assert_int_equal(cluster_stats_of(c).held, 0);
    stop(c);
    stop(b);
    stop(a);
}

/* Node a has found its peers down, so it counts as the first node, whatever they do later. */
TEST(a_later_cluster_does_not_stop_the_first_node)
{
    mesh_cluster_options wrong = {.cookie = "wrong", .serve_when_refused = true};
    mesh_node *a = start(A, with_cookie(NULL));
    assert_int_equal(add(a), 1);
    mesh_node *b = start(B, wrong), *c = start(C, wrong);
    assert_int_equal(mesh_wait_for(b, 2, PATIENCE_MS), MESH_OK);
    const uint64_t until_ms = now_ms() + 250; /* After two ticks, b reports its serving state. */
    for (int64_t sum = 2, last = 0; !last; sum++) {
        last = now_ms() > until_ms;
        assert_int_equal(mesh_connect(a, names[B], PATIENCE_MS), MESH_ELOST);
        assert_int_equal(add(a), sum);
        usleep(50000);
    }
    stop(c);
    stop(b);
    stop(a);
}

TEST(refusals_by_nodes_in_an_epmd_listing_do_not_count)
{
    nodes_begin();
    const mesh_local_epmd_options local = {.epmd_port = nodes_epmd_port()};
    const mesh_discovery discovery = {"local_epmd", &local};
    const mesh_cluster_options o = {
        .size = sizeof o, .cookie = "other", .boot_ms = QUICK_BOOT_MS, .discovery = &discovery, .discovery_count = 1};
    mesh_node *a = nodes_start("a@127.0.0.1", NULL, NULL), *b = nodes_start("b@127.0.0.1", &o, NULL);
    assert_int_equal(mesh_register_capability(b, "test", NULL), MESH_OK);
    assert_int_equal(add(b), 1);
    assert_true(cluster_stats_of(a).refused > 0);
    stop(b);
    stop(a);
}

/* Both nodes are listed with the host `localhost`, but their names have the host 127.0.0.1. */
TEST(a_peer_with_another_host_name_refuses_but_an_alias_of_this_node_does_not)
{
    nodes_begin();
    const mesh_epmd_list_options list = {.hosts = (const char *[]){"a@localhost", "b@localhost"}, .count = 2};
    const mesh_discovery discovery = {"epmd", &list};
    const mesh_cluster_options o = {
        .size = sizeof o, .boot_ms = QUICK_BOOT_MS, .discovery = &discovery, .discovery_count = 1};
    mesh_node *a = nodes_start("a@127.0.0.1", &o, NULL);
    assert_int_equal(mesh_register_capability(a, "test", NULL), MESH_OK);
    assert_int_equal(add(a), 1);
    mesh_node *b = nodes_start("b@127.0.0.1", &o, NULL);
    assert_int_equal(mesh_register_capability(b, "test", NULL), MESH_OK);
    assert_refused(b, "a@localhost refuses this node");
    assert_int_equal(mesh_connect(b, "a@127.0.0.1", PATIENCE_MS), MESH_OK);
    await_refusing_peers(b, 0);
    assert_int_equal(add(b), 2);
    stop(b);
    stop(a);
}

TEST(a_peer_that_keeps_dialling_with_a_wrong_cookie_is_logged_once)
{
    logged_clear();
    nodes_log = logged_sink;
    mesh_node *a = start(A, with_cookie("old"));
    nodes_log = NULL;
    mesh_node *b = start(B, with_cookie("new"));
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    while (cluster_stats_of(a).refused < 10)
        assert_true(mesh_connect(b, names[A], PATIENCE_MS) == MESH_ELOST && now_ms() < until_ms);
    assert_int_equal(logged_count("WARN peer rejected*cookie*"), 1);
    stop(b);
    stop(a);
}

/* The dashboard gets the statistics from mesh_admin:health. */
static void assert_health_matches(mesh_node *from, mesh_node *of, const mesh_cluster_stats *stats)
{
    mesh_buf none, value;
    uint64_t expires_ms;
    mesh_buf_init(&none);
    assert_int_equal(mesh_build(&none, "[]"), MESH_OK);
    assert_int_equal(
        mesh_rpc(from, mesh_node_name(of), "mesh_admin", "health", mesh_buf_term(&none), PATIENCE_MS, &value), MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&value),
                                "%{certificate_expires_ms: ~u, plain_allowed: 1, plain_links: 1, old_cookie_links: 1}",
                                &expires_ms),
                     MESH_OK);
    assert_true(expires_ms > 0 && expires_ms == stats->certificate_expires_ms);
    mesh_buf_fini(&value);
    mesh_buf_fini(&none);
}

TEST(statistics_show_the_links_that_have_not_changed)
{
    mesh_cluster_options changing = with_tls(A);
    changing.cookie = "new";
    changing.old_cookie = COOKIE;
    changing.allow_plain = true;
    mesh_node *a = start(A, changing), *b = start(B, with_cookie(NULL));
    nodes_await(a, 1);
    mesh_cluster_stats stats = cluster_stats_of(a);
    assert_int_equal(stats.old_cookie_links, 1);
    assert_int_equal(stats.plain_links, 1);
    assert_int_equal(stats.plain_allowed, 1);
    assert_health_matches(b, a, &stats);
    stop(b);
    nodes_await(a, 0);
    mesh_cluster_options changed = with_tls(B);
    changed.cookie = "new";
    b = start(B, changed);
    nodes_await(a, 1);
    stats = cluster_stats_of(a);
    assert_int_equal(stats.old_cookie_links + stats.plain_links, 0);
    assert_int_equal(stats.old_cookie_connections, 1);
    assert_int_equal(cluster_stats_of(b).plain_allowed, 0);
    stop(b);
    stop(a);
}

TEST(a_short_cookie_on_all_addresses_requires_allow_plain)
{
    mesh_cluster_options o = {.size = sizeof o, .cookie = "short", .no_epmd = true, .port = port, .listen = "0.0.0.0"};
    int rc;
    stop(nodes_start(names[A], &o, &rc));
    assert_int_equal(rc, MESH_EINVAL);
    o.allow_plain = true;
    stop(nodes_start(names[A], &o, NULL));
}

int main(void)
{
    port = free_port();
    certificates_begin();
    certificates_authority("ca");
    certificates_authority("other_ca");
    certificates_host("other_a", host_of(A), "other_ca", -1, 1);
    certificates_host("other_b", host_of(B), "other_ca", -1, 1);
    for (int i = 0; i < NODES; i++)
        certificates_host(host_of(i), host_of(i), "ca", -1, 1);
    return cases_run(NULL, NULL);
}
