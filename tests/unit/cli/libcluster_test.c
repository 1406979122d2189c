/* Tests of configurations in the forms that users of libcluster write. Each must give the options that it means in
 * libcluster, or be refused with its cause. */
#include "support/check.h"

#include "cli/config/options.h"
#include "cli/config/sources.h"

static const char *or_none(const char *text)
{
    return text != NULL ? text : "-";
}

/* Describes the only strategy of the settings, with the options that the library gets. A default address appears as
 * "-". */
static const char *describe(const struct settings *s)
{
    static char text[512];
    struct settings_options o;
    options_init(&o, s);
    assert_int_equal(o.cluster.discovery_count, 1);
    FILE *to = fmemopen(text, sizeof text, "w");
    assert_non_null(to);
    fputs(o.strategies[0].strategy, to);
    for (size_t i = 0; i < o.epmd.count; i++)
        fprintf(to, " %s", o.epmd.hosts[i]);
    if (settings_on(s, SETTING_EPMD))
        fprintf(to, " %u", o.epmd.timeout_ms);
    if (settings_on(s, SETTING_ERLANG_HOSTS))
        fprintf(to, " %u", o.erlang_hosts.timeout_ms);
    if (settings_on(s, SETTING_GOSSIP))
        fprintf(to, " %u %s %s %s %u %d %s", o.gossip.port, or_none(o.gossip.if_addr), or_none(o.gossip.multicast_if),
                or_none(o.gossip.multicast_addr), o.gossip.multicast_ttl, o.gossip.broadcast_only,
                or_none(o.gossip.secret));
    if (settings_on(s, SETTING_KUBERNETES_DNS))
        fprintf(to, " %s %s %u", o.kubernetes_dns.service, o.kubernetes_dns.application_name,
                o.kubernetes_dns.polling_interval_ms);
    if (settings_on(s, SETTING_KUBERNETES_DNS_SRV))
        fprintf(to, " %s %s %s %u", o.kubernetes_dns_srv.service, o.kubernetes_dns_srv.application_name,
                o.kubernetes_dns_srv.in_namespace, o.kubernetes_dns_srv.polling_interval_ms);
    if (settings_on(s, SETTING_DNS_POLL))
        fprintf(to, " %s %s %u %s", or_none(o.dns_poll.query), or_none(o.dns_poll.node_basename),
                o.dns_poll.poll_interval_ms, or_none(o.dns_poll.server));
    assert_int_equal(fclose(to), 0);
    return text;
}

/* Parses a configuration. `expected` is the description of its strategy, or the reason for its refusal. */
static void check_file(const char *file, const char *expected)
{
    struct settings s;
    enum setting which;
    mesh_reason reason;
    settings_init(&s);
    const bool is_valid = config_parse(&s, "f", mesh_str(file), &reason) && settings_check(&s, &which, &reason);
    assert_string_equal(is_valid ? describe(&s) : reason.text, expected);
    settings_fini(&s);
}

TEST(each_strategy_is_read_as_written)
{
    static const char *const cases[][2] = {
        {"epmd: [timeout: 30_000, hosts: [\"a@10.0.0.1\", \"b@10.0.0.2\"]]", "epmd a@10.0.0.1 b@10.0.0.2 30000"},
        {"epmd:\n  timeout: :infinity\n  hosts:\n    - :\"a@10.0.0.1\"\n    - :b@db2\n", "epmd a@10.0.0.1 b@db2 1000"},
        {"epmd:\n  hosts: :\"a@10.0.0.1\", :\"b@10.0.0.2\"\n", "epmd a@10.0.0.1 b@10.0.0.2 1000"},
        {"local_epmd: []", "local_epmd"},
        {"erlang_hosts: [timeout: 30_000]", "erlang_hosts 30000"},
        {"erlang_hosts: {timeout: infinity}", "erlang_hosts 5000"},
        {"gossip: []", "gossip 45892 - - - 1 0 -"},
        {"gossip: [\n  port: 45_900,\n  if_addr: \"0.0.0.0\",\n  multicast_if: \"10.0.0.1\",\n"
         "  multicast_addr: \"230.1.1.251\",\n  multicast_ttl: 2,\n  secret: \"word\"]",
         "gossip 45900 - 10.0.0.1 230.1.1.251 2 0 word"},
        {"gossip: [if_addr: {0, 0, 0, 0}, multicast_addr: {255,255,255,255}, broadcast_only: true]",
         "gossip 45892 - - 255.255.255.255 1 1 -"},
        {"gossip: [if_addr: '0.0.0.0', multicast_addr: ~c\"230.1.1.1\", multicast_if: nil]",
         "gossip 45892 - - 230.1.1.1 1 0 -"},
        {"kubernetes_dns: [service: \"shop-headless\", application_name: \"shop_web\", polling_interval: 10_000]",
         "kubernetes_dns shop-headless shop_web 10000"},
        {"kubernetes_dns:\n  service: ~c\"shop.prod.svc\"\n  application_name: :shop\n",
         "kubernetes_dns shop.prod.svc shop 5000"},
        {"kubernetes_dns_srv: [service: \"shop\", application_name: \"web\", namespace: \"default\",\n"
         "  polling_interval: 10_000]",
         "kubernetes_dns_srv shop web default 10000"},
        {"dns_poll: [polling_interval: 2_000, query: \"shop.internal\", node_basename: \"shop\"]",
         "dns_poll shop.internal shop 2000 -"},
        {"dns_poll: {poll_interval: 2_000, query: shop.internal, node_basename: shop}",
         "dns_poll shop.internal shop 2000 -"},
        {"dns-poll-polling-interval: 2s\ndns-poll-query: a\ndns-poll-node-basename: b", "dns_poll a b 2000 -"},
        {"dns_poll: [query: a, prune: false, node_basename: b]", "dns_poll a b 5000 -"},
        {"gossip: [max_new_node_names: 10_000, port: 1]", "gossip 1 - - - 1 0 -"},
        /* These only look like Elixir's literals. */
        {"gossip:\n  secret: :word\n", "gossip 45892 - - - 1 0 :word"},
        {"dns_poll: {query: nil, node_basename: b, server: '::1'}", "dns_poll nil b 5000 ::1"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        check_file(cases[i][0], cases[i][1]);
}

TEST(the_rest_is_refused_with_its_cause)
{
    static const char *const cases[][2] = {
        {"dns_poll: [resolver: &Shop.lookup/1]",
         "f:1: dns-poll: expected a setting, got \"resolver\"; a C node cannot call an Elixir function, so remove it, "
         "or name a DNS server with server"},
        {"epmd:\n  list_nodes: x",
         "f:2: epmd: expected a setting, got \"list_nodes\"; a C node cannot call an Elixir function, so remove it"},
        {"topologies: [lan: [strategy: Cluster.Strategy.Gossip]]",
         "f:1: expected a setting, got \"topologies\"; name the strategy and give it the options, as in gossip: "
         "[port: 45892]"},
        {"kubernetes_dns: [namespace: \"prod\"]", "f:1: kubernetes-dns: expected a setting, got \"namespace\"; it is "
                                                  "an option of another strategy, and libcluster ignores it here"},
        {"epmd: [hosts: [:\"a@h\", :\"b@h\"]]", "f:1: invalid YAML: within brackets, write an atom without its colon"},
        {"epmd: [\n  timeout: :infinity]", "f:2: invalid YAML: within brackets, write an atom without its colon"},
        {"dns_poll: [prune: [a]]", "f:1: dns-poll.prune: expected a single value, got a list"},
        {"gossip: [prune: false]", "f:1: gossip: expected a setting, got \"prune\""},
        {"epmd: [hosts: []]", "requires hosts, a list of node names"},
        {"epmd: [a@h]", "f:1: epmd: expected OPTION: VALUE, got \"a@h\""},
        {"dns_poll:\n  poll_interval: 10\n  polling_interval: 10",
         "f:3: dns-poll.poll_interval: given twice (first on line 2)"},
        {"dns_poll: [polling_interval: infinity]", "f:1: dns-poll.poll_interval: expected a duration such as 30s, or "
                                                   "milliseconds from 10 to 3600000, got \"infinity\""},
    };
    static const char *const tuples[] = {"{}", "{1, 2, 3}", "{1, 2, 3, 4, 5}", "{1, 2, 3, 256}", "{1: 2, 2, 3, 4}"};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        check_file(cases[i][0], cases[i][1]);
    for (size_t i = 0; i < sizeof tuples / sizeof *tuples; i++) {
        char file[64];
        snprintf(file, sizeof file, "gossip: [if_addr: %s]", tuples[i]);
        check_file(file, "f:1: gossip.if_addr: expected an IPv4 address, or its four numbers");
    }
}

TEST(an_alias_is_also_a_flag)
{
    char *words[] = {"--dns-poll-polling-interval=2_000", "--dns-poll-poll-interval=10"};
    struct settings s;
    struct args args;
    struct arg arg;
    mesh_reason reason;
    settings_init(&s);
    args_init(&args, 2, words);
    for (int i = 0; args_next(&args, &arg); i++) {
        assert_int_equal(setting_by_flag(arg.flag), SETTING_DNS_POLL_POLL_INTERVAL);
        assert_int_equal(flags_parse(&s, SETTING_DNS_POLL_POLL_INTERVAL, &args, &arg, &reason), i == 0);
    }
    assert_string_equal(reason.text, "--dns-poll-poll-interval: given twice");
    assert_string_equal(describe(&s), "dns_poll - - 2000 -");
    settings_fini(&s);
}

TEST(an_alias_is_also_a_variable)
{
    struct settings s;
    mesh_reason reason;
    env_unset_settings();
    settings_init(&s);
    assert_int_equal(setenv("MESH_DNS_POLL_POLLING_INTERVAL", "2_000", 1), 0);
    assert_true(env_read(&s, &reason));
    assert_string_equal(describe(&s), "dns_poll - - 2000 -");
    settings_fini(&s);
    assert_int_equal(setenv("MESH_DNS_POLL_POLL_INTERVAL", "10", 1), 0);
    assert_false(env_read(&s, &reason));
    assert_string_equal(reason.text, "MESH_DNS_POLL_POLLING_INTERVAL: given twice");
    settings_fini(&s);
    env_unset_settings();
    assert_null(getenv("MESH_DNS_POLL_POLLING_INTERVAL"));
}
