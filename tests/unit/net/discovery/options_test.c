/* Tests of discovery options: valid ones are accepted, and an error names the option and the expected value. */

#include <mesh/error.h>

#include "net/discovery/dns/dns.h"
#include "net/discovery/gossip.h"
#include "net/discovery/strategy.h"
#include "support/check.h"

static void refused(const struct discovery_strategy *s, const void *options, const char *reason)
{
    mesh_reason got = {""};
    assert_int_equal(s->check(options, &got), MESH_EINVAL);
    assert_string_equal(got.text, reason);
    assert_int_equal(s->check(options, NULL), MESH_EINVAL);
}

static void accepted(const struct discovery_strategy *s, const void *options)
{
    mesh_reason got = {""};
    if (s->check(options, &got) != MESH_OK)
        fail_msg("%s", got.text);
}

TEST(strategies_are_found_by_name)
{
    assert_ptr_equal(discovery_strategy_of("gossip"), &discovery_gossip);
    assert_ptr_equal(discovery_strategy_of("epmd"), &discovery_epmd);
    assert_ptr_equal(discovery_strategy_of("local_epmd"), &discovery_local_epmd);
    assert_ptr_equal(discovery_strategy_of("erlang_hosts"), &discovery_erlang_hosts);
    assert_ptr_equal(discovery_strategy_of("kubernetes_dns"), &discovery_kubernetes_dns);
    assert_ptr_equal(discovery_strategy_of("kubernetes_dns_srv"), &discovery_kubernetes_dns_srv);
    assert_ptr_equal(discovery_strategy_of("dns_poll"), &discovery_dns_poll);
    assert_null(discovery_strategy_of("kubernetes"));
    assert_null(discovery_strategy_of(""));
}

TEST(gossip_has_the_defaults_of_libcluster)
{
    mesh_gossip_options zero = {0};
    struct gossip_addresses a;
    assert_int_equal(gossip_options_check(&zero, &a, NULL), MESH_OK);
    assert_int_equal(a.port, 45892);
    assert_int_equal(a.ttl, 1);
    assert_memory_equal(a.if_addr, "\0\0\0\0", 4);
    assert_memory_equal(a.multicast_addr, "\xE9\xFC\1\x20", 4);
}

#define GOSSIP(...) (&(mesh_gossip_options){__VA_ARGS__})

TEST(gossip_options_are_validated)
{
    const struct discovery_strategy *s = &discovery_gossip;
    accepted(s, GOSSIP(.port = 65535, .multicast_ttl = 255, .secret = "x", .per_second = 10000));
    accepted(s, GOSSIP(.if_addr = "233.252.1.32"));
    accepted(s, GOSSIP(.multicast_if = "127.0.0.1", .multicast_addr = "239.0.0.1"));
    accepted(s, GOSSIP(.broadcast_only = true, .multicast_addr = "127.255.255.255", .if_addr = "127.0.0.1"));
    refused(s, GOSSIP(.port = 65536), "gossip: port: expected 1 to 65535, got 65536");
    refused(s, GOSSIP(.multicast_ttl = 256), "gossip: multicast_ttl: expected 1 to 255, got 256");
    refused(s, GOSSIP(.per_second = 10001), "gossip: per_second: expected 1 to 10000, got 10001");
    refused(s, GOSSIP(.secret = ""),
            "gossip: secret: expected at least one character, got none (leave it out for plain packets)");
    refused(s, GOSSIP(.multicast_addr = "10.0.0.1"),
            "gossip: multicast_addr: expected a group, 224.0.0.0 to 239.255.255.255, got \"10.0.0.1\"");
    refused(s, GOSSIP(.broadcast_only = true),
            "gossip: multicast_addr: expected with broadcast_only a broadcast address "
            "such as 255.255.255.255, got \"233.252.1.32\"");
    refused(s, GOSSIP(.multicast_if = "eth0"),
            "gossip: multicast_if: expected the IPv4 address of an interface, got \"eth0\"");
    refused(
        s, GOSSIP(.if_addr = "127.0.0.1"),
        "gossip: if_addr: expected 0.0.0.0 (a socket bound to one interface gets no multicast; multicast_if chooses "
        "the interface), got \"127.0.0.1\"");
}

TEST(addresses_are_four_numbers)
{
    static const char *const bad[] = {"",          "0",         "0.0.0",      "0.0.0.0.0", "0.0.0.256", "0.0.0.-1",
                                      " 0.0.0.0",  "0.0.0.0 ",  "0..0.0",     "00.0.0.0",  "0.0.0.01",  "0.0.0.0000",
                                      "localhost", "999.0.0.0", "1234.0.0.0", ".0.0.0.0",  "0x0.0.0.0", "0.0.0.0."};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        mesh_reason reason = {""};
        assert_int_equal(discovery_gossip.check(GOSSIP(.if_addr = bad[i]), &reason), MESH_EINVAL);
        assert_non_null(strstr(reason.text, "if_addr: expected an IPv4 address such as 0.0.0.0, got"));
    }
}

TEST(epmd_options_are_validated)
{
    const struct discovery_strategy *s = &discovery_epmd;
    static const char *const good[] = {"a@127.0.0.1", "b@127.0.0.1"}, *const bad[] = {"a@127.0.0.1", "127.0.0.1"};
    accepted(s, &(mesh_epmd_list_options){.hosts = good, .count = 2});
    refused(s, &(mesh_epmd_list_options){0}, "epmd: hosts: expected 1 to 1024 node names, got 0");
    refused(s, &(mesh_epmd_list_options){.hosts = good, .count = 1025},
            "epmd: hosts: expected 1 to 1024 node names, got 1025");
    refused(s, &(mesh_epmd_list_options){.hosts = bad, .count = 2},
            "epmd: hosts: expected names such as game@127.0.0.1, got \"127.0.0.1\" (number 2)");
    refused(s, &(mesh_epmd_list_options){.hosts = good, .count = 2, .timeout_ms = 9},
            "epmd: timeout: expected 10 to 3600000 ms, got 9");
    refused(s, &(mesh_epmd_list_options){.hosts = good, .count = 2, .per_second = 10001},
            "epmd: per_second: expected 1 to 10000, got 10001");
}

TEST(epmd_polling_options_are_validated)
{
    accepted(&discovery_local_epmd, &(mesh_local_epmd_options){0});
    accepted(&discovery_erlang_hosts, &(mesh_erlang_hosts_options){0});
    refused(&discovery_local_epmd, &(mesh_local_epmd_options){.epmd_port = 65536},
            "local_epmd: epmd_port: expected 1 to 65535, got 65536");
    refused(&discovery_local_epmd, &(mesh_local_epmd_options){.timeout_ms = 3600001},
            "local_epmd: timeout: expected 10 to 3600000 ms, got 3600001");
    refused(&discovery_erlang_hosts, &(mesh_erlang_hosts_options){.timeout_ms = 1},
            "erlang_hosts: timeout: expected 10 to 3600000 ms, got 1");
    refused(&discovery_erlang_hosts, &(mesh_erlang_hosts_options){.epmd_port = 70000},
            "erlang_hosts: epmd_port: expected 1 to 65535, got 70000");
}

#define SERVICE(name, base, ms, address)                                                                               \
    (&(mesh_kubernetes_dns_options){                                                                                   \
        .service = (name), .application_name = (base), .polling_interval_ms = (ms), .server = (address)})
#define PODS(name, base, where)                                                                                        \
    (&(mesh_kubernetes_dns_srv_options){.service = (name), .application_name = (base), .in_namespace = (where)})
#define POLL(name, base, ms, address)                                                                                  \
    (&(mesh_dns_poll_options){.query = (name), .node_basename = (base), .poll_interval_ms = (ms), .server = (address)})

TEST(dns_options_are_validated)
{
    const struct discovery_strategy *dns = &discovery_kubernetes_dns, *srv = &discovery_kubernetes_dns_srv,
                                    *poll = &discovery_dns_poll;
    accepted(dns, SERVICE("game-headless", "game", 10, "10.96.0.10"));
    accepted(dns, SERVICE("game.prod.svc.cluster.local.", "game_1", 3600000, "[fd00::a]:53"));
    accepted(srv, PODS("game", "game", "prod"));
    accepted(srv, PODS("_dist._tcp.game", "game", "prod"));
    accepted(poll, POLL("game.example.com", "game", 0, "127.0.0.1:5353"));
    accepted(poll, POLL("_game._tcp.example.com", "GAME-1", 0, "::1"));
    refused(dns, SERVICE(NULL, NULL, 0, NULL),
            "kubernetes_dns: service: expected a name in DNS such as game.example.com, got none");
    refused(dns, SERVICE("game..local", "game", 0, NULL),
            "kubernetes_dns: service: expected a name in DNS such as game.example.com, got \"game..local\"");
    refused(dns, SERVICE("game", NULL, 0, NULL),
            "kubernetes_dns: application_name: expected 1 to 63 letters, digits, - and _, got none");
    refused(dns, SERVICE("game", "game@here", 0, NULL),
            "kubernetes_dns: application_name: expected 1 to 63 letters, digits, - and _, got \"game@here\"");
    refused(dns, SERVICE("game", "game", 9, NULL),
            "kubernetes_dns: polling_interval: expected 10 to 3600000 ms, got 9");
    refused(srv, PODS("game", "game", NULL),
            "kubernetes_dns_srv: namespace: expected 1 to 63 letters, digits, - and _, got none");
    refused(srv, PODS("game.prod", "game", "prod"),
            "kubernetes_dns_srv: service: expected SERVICE or _PORT._tcp.SERVICE, got \"game.prod\"");
    refused(srv, PODS("_dist._tcp.game.prod", "game", "prod"),
            "kubernetes_dns_srv: service: expected SERVICE or _PORT._tcp.SERVICE, got \"_dist._tcp.game.prod\"");
    refused(poll, POLL(NULL, NULL, 0, NULL),
            "dns_poll: query: expected a name in DNS such as game.example.com, got none");
    refused(poll, POLL("game.test", NULL, 0, NULL),
            "dns_poll: node_basename: expected 1 to 63 letters, digits, - and _, got none");
    refused(poll, POLL("game.test", "game", 3600001, NULL),
            "dns_poll: poll_interval: expected 10 to 3600000 ms, got 3600001");
}

/* The variable CLUSTER_DOMAIN sets the domain, as it does in libcluster. */
TEST(the_cluster_domain_is_configurable)
{
    static const char *const domains[][2] = {{"cluster.local", "game.prod.svc.cluster.local."},
                                             {"k8s.example.org.", "game.prod.svc.k8s.example.org."},
                                             {"", "game.prod.svc.cluster.local."}};
    const struct dns_options pods = {.srv = true, .name = "game", .cluster = "prod"};
    char name[DNS_NAME_MAX_BYTES + 2];
    for (size_t i = 0; i < sizeof domains / sizeof *domains; i++) {
        assert_int_equal(setenv("CLUSTER_DOMAIN", domains[i][0], 1), 0);
        accepted(&discovery_kubernetes_dns_srv, PODS("game", "game", "prod"));
        dns_options_name(&pods, name);
        assert_string_equal(name, domains[i][1]);
    }
    assert_int_equal(setenv("CLUSTER_DOMAIN", "a b", 1), 0);
    refused(&discovery_kubernetes_dns_srv, PODS("game", "game", "prod"),
            "kubernetes_dns_srv: CLUSTER_DOMAIN: expected a name in DNS such as cluster.local, got \"a b\"");
    /* The setting takes precedence over the environment variable. */
    accepted(&discovery_kubernetes_dns_srv, PODS("game", "game", "prod.svc.corp.test"));
    dns_options_name(&(struct dns_options){.srv = true, .name = "game", .cluster = "prod.svc.corp.test"}, name);
    assert_string_equal(name, "game.prod.svc.corp.test.");
    refused(&discovery_kubernetes_dns_srv, PODS("game", "game", "prod.svc."),
            "kubernetes_dns_srv: cluster_domain: expected a name in DNS such as cluster.local, got \"\"");
    unsetenv("CLUSTER_DOMAIN");
}

TEST(names_in_dns_have_labels)
{
    char longest[260] = "";
    static const char *const bad[] = {
        "",    ".",   ".a",          "a..b",
        "a b", "a/b", "gr\xC3\xBCn", "a.1234567890123456789012345678901234567890123456789012345678901234"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_int_equal(discovery_dns_poll.check(POLL(bad[i], "game", 0, NULL), NULL), MESH_EINVAL);
    for (size_t i = 0; i < 253; i++)
        longest[i] = i % 2 == 0 ? 'a' : '.';
    accepted(&discovery_dns_poll, POLL(longest, "game", 0, NULL));
    longest[253] = '.';
    assert_int_equal(discovery_dns_poll.check(POLL(longest, "game", 0, NULL), NULL), MESH_EINVAL);
}

TEST(servers_are_addresses)
{
    static const char *const bad[] = {
        "",        "dns.example.com", "127.0.0.1:",    "127.0.0.1:0", "127.0.0.1:65536", "::1:x",           "[::1]",
        "[::1]:0", "[127.0.0.1]:53",  "127.0.0.1:53x", "[::1:53",     "127.0.0.1,::1",   "127.0.0.1:000053"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        mesh_reason reason = {""};
        assert_int_equal(discovery_dns_poll.check(POLL("game.test", "game", 0, bad[i]), &reason), MESH_EINVAL);
        assert_non_null(strstr(reason.text, "server: expected ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT, got"));
    }
}
