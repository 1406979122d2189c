/* Contract tests that run over every discovery strategy, on an event loop with real loopback sockets. Behaviour that
 * depends on elapsed time is tested in tests/unit/net/discovery/sources_test.c. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <mesh/error.h>

#include "support/fixtures/files.h"
#include "system/discovery/dnsmasq.h"
#include "system/discovery/fake_epmd.h"
#include "system/discovery/stage.h"

#define OWN "own@127.0.0.1"
#define PEER "peer@127.0.0.1"

enum { SUBJECTS = 7 };

struct subject {
    const struct discovery_strategy *strategy;
    const void *options;
};

/* The source of each strategy, where PEER can be found: an epmd, a list, a hosts file, a DNS server, and a node that
 * gossips. */
struct sources {
    struct fake_epmd epmd;
    char hosts_path[64];
    const char *list[3];
    mesh_gossip_options gossip;
    mesh_epmd_list_options epmd_list;
    mesh_local_epmd_options local;
    mesh_erlang_hosts_options hosts;
    struct discovery *speaker;
    struct world speaker_world;
    struct dnsmasq dns;
    mesh_kubernetes_dns_options service;
    mesh_kubernetes_dns_srv_options pods;
    mesh_dns_poll_options poll;
    struct subject subjects[SUBJECTS];
};

/* Returns gossip options whose port is derived from the pid, so that concurrent tests use different ports. */
static mesh_gossip_options loopback_gossip(void)
{
    return (mesh_gossip_options){.port = 10000 + (uint32_t)getpid() % 10000, .multicast_if = "127.0.0.1"};
}

/* Starts the DNS server. Its node names differ only in the host after the @, and OWN is not among them. */
static void open_dns(struct sources *c)
{
    static const char *const records[] = {"--local=/test/", "--srv-host=peers.prod.svc.cluster.local,127.0.0.1,1",
                                          "--srv-host=peers.prod.svc.cluster.local,127.0.0.2,1", NULL};
    dnsmasq_open(&c->dns);
    dnsmasq_hosts(&c->dns, "127.0.0.1 peers.test\n127.0.0.2 peers.test\n");
    dnsmasq_start(&c->dns, records);
    c->service = (mesh_kubernetes_dns_options){"peers.test.", "peer", 20, c->dns.server, 0};
    c->pods = (mesh_kubernetes_dns_srv_options){"peers", "peer", "prod", 20, c->dns.server, 0};
    c->poll = (mesh_dns_poll_options){"peers.test", "peer", 20, c->dns.server, 0};
    c->subjects[4] = (struct subject){&discovery_kubernetes_dns, &c->service};
    c->subjects[5] = (struct subject){&discovery_kubernetes_dns_srv, &c->pods};
    c->subjects[6] = (struct subject){&discovery_dns_poll, &c->poll};
}

static void open_sources(struct stage *s, struct sources *c)
{
    memset(c, 0, sizeof *c);
    fake_epmd_open(&c->epmd, &s->loop, FAKE_ANSWERS,
                   "name own at port 4000\nname peer at port 4001\nname third at port 4002\n");
    snprintf(c->hosts_path, sizeof c->hosts_path, "/tmp/mesh-hosts-%d", (int)getpid());
    write_text_to(c->hosts_path, "'127.0.0.1'.\n");
    c->list[0] = OWN;
    c->list[1] = PEER;
    c->list[2] = "third@127.0.0.1";
    c->gossip = loopback_gossip();
    c->epmd_list = (mesh_epmd_list_options){.hosts = c->list, .count = 3, .timeout_ms = 20};
    c->local = (mesh_local_epmd_options){.timeout_ms = 20, .epmd_port = c->epmd.port};
    c->hosts = (mesh_erlang_hosts_options){.file = c->hosts_path, .timeout_ms = 20, .epmd_port = c->epmd.port};
    c->subjects[0] = (struct subject){&discovery_gossip, &c->gossip};
    c->subjects[1] = (struct subject){&discovery_epmd, &c->epmd_list};
    c->subjects[2] = (struct subject){&discovery_local_epmd, &c->local};
    c->subjects[3] = (struct subject){&discovery_erlang_hosts, &c->hosts};
    open_dns(c);
    struct discovery_env speaker = stage_env_of(s, &c->speaker_world, PEER);
    assert_int_equal(discovery_gossip.start(&speaker, &c->gossip, &c->speaker, NULL), MESH_OK);
}

static void close_sources(struct sources *c)
{
    fake_epmd_close(&c->epmd);
    dnsmasq_close(&c->dns);
    discovery_stop(c->speaker, NULL, NULL);
    unlink(c->hosts_path);
}

static struct discovery *start(struct stage *s, const struct subject *subject)
{
    return stage_start_as(s, OWN, subject->strategy, subject->options);
}

static void watch(struct stage *s)
{
    world_watch(&s->world, 0, PEER);
    world_watch(&s->world, 1, OWN);
}

static void strategy_reports_a_node_until_it_is_connected(struct stage *s, const struct subject *subject)
{
    watch(s);
    struct discovery *d = start(s, subject);
    assert_int_equal(s->world.all_seen, 0); /* nothing is reported before the loop runs */
    while (s->world.seen[0] < 3)
        stage_step(s);
    world_connect(&s->world, PEER);
    unsigned before = s->world.seen[0];
    const uint64_t until_ms = uv_now(&s->loop) + 50;
    while (uv_now(&s->loop) < until_ms) /* the gossiping node wakes the loop, if nothing else does */
        stage_step(s);
    assert_int_equal(s->world.seen[0], before);
    world_connect(&s->world, NULL);
    stage_on_changed(stage_env(s, OWN).context);
    while (s->world.seen[0] == before)
        stage_step(s);
    assert_int_equal(s->world.seen[1], 0);
    discovery_stop(d, stage_on_stopped, s);
    while (s->stopped == 0)
        stage_step(s);
}

static void strategy_can_stop_before_its_first_poll(struct stage *s, const struct subject *subject)
{
    struct discovery *d = start(s, subject);
    discovery_stop(d, stage_on_stopped, s);
    while (s->stopped == 0)
        stage_step(s);
    assert_int_equal(s->world.all_seen + s->world.all_gone + s->world.runs, 0);
}

/* Nothing is called after stop, although most strategies poll every few milliseconds. */
static void stopped_strategy_reports_nothing(struct stage *s, const struct subject *subject)
{
    struct discovery *d = start(s, subject);
    while (s->world.all_seen == 0)
        stage_step(s);
    discovery_stop(d, NULL, NULL);
    assert_int_equal(uv_timer_stop(&((struct stage_owner *)stage_env(s, OWN).context)->timer), 0);
    const unsigned before = s->world.runs;
    for (int i = 0; i < 3; i++)
        uv_run(&s->loop, UV_RUN_NOWAIT);
    assert_int_equal(s->world.runs, before);
}

struct stopper {
    struct stage *stage;
    struct discovery *running;
    unsigned calls;
};

static void stop_at_once(void *context)
{
    struct stopper *stopper = context;
    stopper->calls++;
    discovery_stop(stopper->running, stage_on_stopped, stopper->stage);
}

/* When the callback stops the strategy, most sources still have a query in flight. */
static void strategy_can_stop_from_its_callback(struct stage *s, const struct subject *subject)
{
    struct stopper stopper = {.stage = s};
    struct discovery_env env = stage_env(s, OWN);
    env.context = &stopper;
    env.changed = stop_at_once;
    assert_int_equal(stage_start(subject->strategy, env, subject->options, &stopper.running, NULL), MESH_OK);
    while (s->stopped == 0)
        stage_step(s);
    assert_int_equal(stopper.calls, 1);
}

static void over_all(void (*test)(struct stage *s, const struct subject *subject))
{
    for (size_t i = 0; i < SUBJECTS; i++) {
        struct stage s;
        struct sources c;
        stage_open(&s);
        open_sources(&s, &c);
        print_message("  %s\n", c.subjects[i].strategy->name);
        test(&s, &c.subjects[i]);
        assert_true(s.stopped <= 1);
        close_sources(&c);
        stage_close(&s);
    }
}

#define OVER_ALL(test)                                                                                                 \
    static void test##_all(void **state)                                                                               \
    {                                                                                                                  \
        (void)state;                                                                                                   \
        over_all(test);                                                                                                \
    }

OVER_ALL(strategy_reports_a_node_until_it_is_connected)
OVER_ALL(strategy_can_stop_before_its_first_poll)
OVER_ALL(stopped_strategy_reports_nothing)
OVER_ALL(strategy_can_stop_from_its_callback)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(strategy_reports_a_node_until_it_is_connected_all),
        cmocka_unit_test(strategy_can_stop_before_its_first_poll_all),
        cmocka_unit_test(stopped_strategy_reports_nothing_all),
        cmocka_unit_test(strategy_can_stop_from_its_callback_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
