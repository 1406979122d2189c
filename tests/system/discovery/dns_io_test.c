/* System tests of the DNS discovery strategies against a real server whose records change. The strategies must follow
 * the answers. An error, a timeout or an absent server must not remove any node. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/error.h>

#include "base/util/log/log.h"
#include "net/discovery/dns/dns.h"
#include "net/discovery/dns/dns_query_io.h"
#include "support/shortage.h"
#include "system/discovery/dnsmasq.h"
#include "system/discovery/stage.h"
#include "system/discovery/truncating_dns.h"

#define OWN "game@127.0.0.9"
#define FIRST "game@127.0.0.2"
#define SECOND "game@127.0.0.3"
#define FIRST_LINE "127.0.0.2 game.test\n"
#define SECOND_LINE "127.0.0.3 game.test\n"

/* These options make dnsmasq answer for the domains `test` and `local` itself. It knows no other domains. */
static const char *const local[] = {"--local=/test/", "--local=/local/", NULL};

struct scene {
    struct stage stage;
    struct dnsmasq dns;
    const struct discovery_strategy *strategy;
    struct discovery *running;
};

static struct logger logger;
static char logged[8192]; /* the log since the scene was opened */

static void on_log(void *context, const mesh_log_event *event)
{
    (void)context;
    const size_t len = strlen(logged);
    assert_true(len + LOG_LINE_MAX_BYTES < sizeof logged);
    logged[len + log_line(event, false, logged + len, LOG_LINE_MAX_BYTES)] = '\0';
}

static unsigned times_logged(const char *text)
{
    unsigned times = 0;
    for (const char *at = strstr(logged, text); at != NULL; at = strstr(at + 1, text))
        times++;
    return times;
}

static void assert_logged_once(const char *text)
{
    if (times_logged(text) != 1)
        fail_msg("expected \"%s\" once in: %s", text, logged);
}

static void open_scene(struct scene *c)
{
    memset(c, 0, sizeof *c);
    logged[0] = '\0';
    stage_open(&c->stage);
    dnsmasq_open(&c->dns);
    world_watch(&c->stage.world, 0, FIRST);
    world_watch(&c->stage.world, 1, SECOND);
    world_watch(&c->stage.world, 2, OWN);
}

static void begin(struct scene *c, const struct discovery_strategy *strategy, const char *own, const void *options)
{
    struct discovery_env env = stage_env(&c->stage, own);
    mesh_reason reason = {""};
    env.logger = &logger;
    c->strategy = strategy;
    if (strategy->start(&env, options, &c->running, &reason) != MESH_OK)
        fail_msg("%s", reason.text);
}

static void begin_poll(struct scene *c, const char *query)
{
    begin(c, &discovery_dns_poll, OWN,
          &(mesh_dns_poll_options){
              .query = query, .node_basename = "game", .poll_interval_ms = 20, .server = c->dns.server});
}

static void close_scene(struct scene *c)
{
    assert_int_equal(c->stage.world.seen[2], 0); /* the node's own name is never reported */
    discovery_stop(c->running, stage_on_stopped, &c->stage);
    while (c->stage.stopped == 0)
        stage_step(&c->stage);
    dnsmasq_close(&c->dns);
    stage_close(&c->stage);
}

static bool is_failing(void)
{
    return times_logged("DNS query failed") > times_logged("DNS recovered");
}

/* Runs until the only query has failed `failures` times. */
static void await_failures(struct scene *c, unsigned failures)
{
    while (!is_failing())
        stage_step(&c->stage);
    stage_await_rounds(&c->stage, c->running, failures - 1);
    assert_true(is_failing());
}

/* Runs until each query has ended `rounds` times, and none is failing. */
static void await_answers(struct scene *c, unsigned rounds)
{
    stage_await_rounds(&c->stage, c->running, rounds);
    while (is_failing())
        stage_step(&c->stage);
}

static void await_seen(struct scene *c, int place)
{
    unsigned before = c->stage.world.seen[place];
    while (c->stage.world.seen[place] == before)
        stage_step(&c->stage);
}

static void await_gone(struct scene *c, int place)
{
    while (c->stage.world.gone[place] == 0)
        stage_step(&c->stage);
}

TEST(added_and_removed_records_are_followed)
{
    struct scene c;
    open_scene(&c);
    dnsmasq_hosts(&c.dns, FIRST_LINE "127.0.0.9 game.test\n127.0.0.4 other.test\n");
    dnsmasq_start(&c.dns, local);
    begin_poll(&c, "game.test");
    await_seen(&c, 0);
    assert_int_equal(c.stage.world.seen[1], 0);
    dnsmasq_hosts(&c.dns, FIRST_LINE SECOND_LINE);
    await_seen(&c, 1);
    dnsmasq_hosts(&c.dns, SECOND_LINE);
    await_gone(&c, 0);
    assert_int_equal(c.stage.world.gone[1], 0);
    dnsmasq_hosts(&c.dns, FIRST_LINE SECOND_LINE);
    await_seen(&c, 0);
    close_scene(&c);
}

TEST(connected_node_without_a_record_stays_connected)
{
    struct scene c;
    open_scene(&c);
    dnsmasq_hosts(&c.dns, FIRST_LINE SECOND_LINE);
    dnsmasq_start(&c.dns, local);
    begin_poll(&c, "game.test");
    await_seen(&c, 0);
    await_seen(&c, 1);
    world_connect(&c.stage.world, FIRST);
    dnsmasq_hosts(&c.dns, "");
    await_gone(&c, 1); /* an answer without records removes the nodes that are not connected */
    await_answers(&c, 3);
    assert_int_equal(c.stage.world.gone[0], 0);
    world_connect(&c.stage.world, NULL);
    await_gone(&c, 0);
    close_scene(&c);
}

static uint16_t bind_udp(struct stage *s, uv_udp_t *udp)
{
    struct sockaddr_in address;
    int len = sizeof address;
    assert_int_equal(uv_udp_init(&s->loop, udp), 0);
    assert_int_equal(uv_ip4_addr("127.0.0.1", 0, &address), 0);
    assert_int_equal(uv_udp_bind(udp, (struct sockaddr *)&address, 0), 0);
    assert_int_equal(uv_udp_getsockname(udp, (struct sockaddr *)&address, &len), 0);
    return ntohs(address.sin_port);
}

/* ---- The search list, which main sets ---- */

static void begin_search(struct scene *c, const char *own)
{
    begin(c, &discovery_kubernetes_dns, own,
          &(mesh_kubernetes_dns_options){
              .service = "game", .application_name = "game", .polling_interval_ms = 20, .server = c->dns.server});
}

static const char *const searched[] = {"--local=/test/", "--local=/game/", NULL};

TEST(the_first_domain_with_records_decides)
{
    struct scene c;
    open_scene(&c);
    dnsmasq_hosts(&c.dns, "127.0.0.2 game.b.test\n127.0.0.3 game.c.test\n");
    dnsmasq_start(&c.dns, searched);
    begin_search(&c, OWN);
    await_seen(&c, 0);
    assert_int_equal(c.stage.world.seen[1], 0);
    dnsmasq_hosts(&c.dns, "127.0.0.3 game.c.test\n");
    await_gone(&c, 0);
    assert_null(strstr(logged, "DNS name has no records"));
    close_scene(&c);
}

/* A query of Elixir's dns_cluster relies on the search list. A name that exists as given keeps its answer. */
TEST(dns_poll_searches_after_the_name_as_given)
{
    struct scene c;
    open_scene(&c);
    world_watch(&c.stage.world, 3, "game@fd00::3");
    world_watch(&c.stage.world, 4, "game@127.0.0.4");
    dnsmasq_hosts(&c.dns, "127.0.0.2 game.test.b.test\n");
    dnsmasq_start(&c.dns, local);
    begin(&c, &discovery_dns_poll, "game@somewhere.test",
          &(mesh_dns_poll_options){
              .query = "game.test", .node_basename = "game", .poll_interval_ms = 20, .server = c.dns.server});
    await_seen(&c, 0);
    dnsmasq_hosts(&c.dns, SECOND_LINE "127.0.0.2 game.test.b.test\n");
    await_seen(&c, 1);
    await_gone(&c, 0);
    await_answers(&c, 2); /* lets any search end that has found the name missing */
    dnsmasq_hosts(&c.dns, SECOND_LINE "127.0.0.4 game.test\nfd00::3 game.test.b.test\n");
    await_seen(&c, 4);
    await_answers(&c, 3);
    assert_int_equal(c.stage.world.seen[3], 0);
    close_scene(&c);
}

/* A headless service has no name while none of its pods is ready. */
TEST(nxdomain_for_a_search_domain_name_removes_nothing)
{
    struct scene c;
    open_scene(&c);
    dnsmasq_hosts(&c.dns, "127.0.0.2 game.b.test\n");
    dnsmasq_start(&c.dns, searched);
    begin_search(&c, OWN);
    await_seen(&c, 0);
    logged[0] = '\0';
    dnsmasq_hosts(&c.dns, "");
    while (strstr(logged, "no records") == NULL)
        stage_step(&c.stage);
    await_answers(&c, 3);
    assert_int_equal(c.stage.world.all_gone, 0);
    await_seen(&c, 0);
    assert_logged_once("INFO DNS name has no records name=game\n");
    assert_null(strstr(logged, "WARN"));
    dnsmasq_hosts(&c.dns, "127.0.0.3 game.b.test\n");
    await_gone(&c, 0);
    close_scene(&c);
}

TEST(a_failing_domain_removes_nothing_and_hides_nothing)
{
    static const char *const refusing[] = {"--local=/b.test/", "--local=/c.test/", "--local=/game/", NULL};
    struct scene c;
    open_scene(&c);
    dnsmasq_hosts(&c.dns, "127.0.0.2 game.a.test\n");
    dnsmasq_start(&c.dns, refusing);
    begin_search(&c, OWN);
    await_seen(&c, 0);
    logged[0] = '\0';
    dnsmasq_hosts(&c.dns, "");
    await_failures(&c, 2);
    dnsmasq_hosts(&c.dns, "127.0.0.3 game.c.test\n");
    await_seen(&c, 1);
    await_seen(&c, 0);
    assert_int_equal(c.stage.world.all_gone, 0);
    assert_logged_once("WARN DNS query failed name=game type=A why=\"game.a.test: ");
    dnsmasq_hosts(&c.dns, "127.0.0.3 game.a.test\n");
    await_gone(&c, 0);
    assert_logged_once("INFO DNS recovered name=game type=A\n");
    close_scene(&c);
}

/* dnsmasq refuses queries outside its local domains. With an alias, the reply for the missing family is not empty. */
TEST(a_missing_address_family_is_no_failure)
{
    static const char *const first[] = {"--local=/a.test/", NULL};
    static const char *const alias[] = {"--local=/test/", "--cname=game.a.test,target.test", NULL};
    static const char *const *const options[] = {searched, local, first, alias};
    static const char *const hosts[] = {"127.0.0.2 game.c.test\n", "fd00::2 game.c.test\n", "127.0.0.2 game.a.test\n",
                                        "127.0.0.2 target.test\n"};
    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++) {
        struct scene c;
        open_scene(&c);
        dnsmasq_hosts(&c.dns, hosts[i]);
        dnsmasq_start(&c.dns, options[i]);
        begin_search(&c, "game@somewhere.test");
        while (c.stage.world.all_seen == 0)
            stage_step(&c.stage);
        stage_await_rounds(&c.stage, c.running, 2); /* earlier queries have ended */
        const unsigned failed = times_logged("DNS query failed");
        stage_await_rounds(&c.stage, c.running, 4);
        assert_int_equal(times_logged("DNS query failed"), failed);
        assert_int_equal(times_logged("DNS recovered"), failed);
        assert_null(strstr(logged, "no records"));
        close_scene(&c);
    }
}

struct outcome {
    char text[512]; /* the error, or the first host */
    bool closed;
};

static void on_answered(void *context, const char *error, mesh_bytes hosts, bool complete)
{
    struct outcome *o = context;
    snprintf(o->text, sizeof o->text, "%s",
             error != NULL               ? error
             : complete && hosts.len > 0 ? (const char *)hosts.data
                                         : "");
}

static void on_closed(void *context)
{
    ((struct outcome *)context)->closed = true;
}

TEST(a_silent_first_server_does_not_use_up_the_time)
{
    static const struct dns_query_fns fns = {.answered = on_answered, .closed = on_closed};
    struct scene c;
    uv_udp_t silent;
    struct outcome outcome = {.closed = false};
    char servers[2 * sizeof c.dns.server];
    open_scene(&c);
    const int port = bind_udp(&c.stage, &silent);
    dnsmasq_hosts(&c.dns, FIRST_LINE "127.0.0.3 game\n");
    dnsmasq_start(&c.dns, searched);
    begin_poll(&c, "game.test");
    await_seen(&c, 0);
    snprintf(servers, sizeof servers, "127.0.0.1:%d,%s", port, c.dns.server);
    const struct dns_question question = {
        .name = "game", .type = DNS_A, .search = DNS_SEARCH_BY_NDOTS, .server = servers};
    dns_query_start(&c.stage.loop, &question, &fns, &outcome);
    while (!outcome.closed)
        stage_step(&c.stage);
    assert_string_equal(outcome.text, "127.0.0.3");
    uv_close((uv_handle_t *)&silent, NULL);
    close_scene(&c);
}

/* ---- No answer ---- */

/* An upstream server for dnsmasq, which answers every query with SERVFAIL. */
static void refuse_all(uv_udp_t *udp, ssize_t len, const uv_buf_t *buf, const struct sockaddr *from, unsigned flags)
{
    (void)flags;
    if (len < 12 || from == NULL)
        return;
    buf->base[2] = (char)(buf->base[2] | 0x80);         /* marks it as a response */
    buf->base[3] = (char)((buf->base[3] & 0xF0) | 0x2); /* sets the response code to SERVFAIL */
    uv_buf_t answer = uv_buf_init(buf->base, (unsigned)len);
    assert_int_equal(uv_udp_try_send(udp, &answer, 1, from), len);
}

static void give_buffer(uv_handle_t *udp, size_t suggested, uv_buf_t *buf)
{
    static char bytes[2048];
    (void)udp;
    (void)suggested;
    *buf = uv_buf_init(bytes, sizeof bytes);
}

static uint16_t listen_and_fail(struct stage *s, uv_udp_t *udp)
{
    const uint16_t port = bind_udp(s, udp);
    assert_int_equal(uv_udp_recv_start(udp, give_buffer, refuse_all), 0);
    return port;
}

TEST(servfail_removes_nothing)
{
    struct scene c;
    uv_udp_t upstream;
    char forward[48];
    const char *const forwarding[] = {forward, NULL};
    open_scene(&c);
    snprintf(forward, sizeof forward, "--server=/test/127.0.0.1#%u", listen_and_fail(&c.stage, &upstream));
    dnsmasq_hosts(&c.dns, FIRST_LINE);
    dnsmasq_start(&c.dns, local);
    begin_poll(&c, "game.test");
    await_seen(&c, 0);
    dnsmasq_stop(&c.dns);
    dnsmasq_hosts(&c.dns, "");
    dnsmasq_start(&c.dns, forwarding);
    await_failures(&c, 5);
    await_seen(&c, 0);
    assert_int_equal(c.stage.world.all_gone, 0);
    dnsmasq_hosts(&c.dns, SECOND_LINE);
    await_seen(&c, 1);
    await_gone(&c, 0);
    uv_close((uv_handle_t *)&upstream, NULL);
    close_scene(&c);
}

TEST(a_silent_server_removes_nothing)
{
    struct scene c;
    open_scene(&c);
    dnsmasq_hosts(&c.dns, FIRST_LINE);
    dnsmasq_start(&c.dns, local);
    begin_poll(&c, "game.test");
    await_seen(&c, 0);
    dnsmasq_silence(&c.dns, 1);
    uint64_t start_ms = uv_now(&c.stage.loop);
    await_failures(&c, 1);
    assert_true(uv_now(&c.stage.loop) - start_ms >= 1000);
    await_seen(&c, 0);
    assert_int_equal(c.stage.world.all_gone, 0);
    dnsmasq_silence(&c.dns, 0);
    dnsmasq_hosts(&c.dns, SECOND_LINE);
    await_gone(&c, 0);
    close_scene(&c);
}

TEST(a_shortage_of_descriptors_removes_nothing)
{
    struct scene c;
    open_scene(&c);
    dnsmasq_hosts(&c.dns, FIRST_LINE);
    dnsmasq_start(&c.dns, local);
    begin_poll(&c, "game.test");
    await_seen(&c, 0);
    const rlim_t usual = shortage_limit_descriptors(3);
    await_failures(&c, 2);
    shortage_limit_descriptors(usual);
    dnsmasq_hosts(&c.dns, FIRST_LINE SECOND_LINE);
    await_seen(&c, 1);
    assert_int_equal(c.stage.world.gone[0], 0);
    close_scene(&c);
}

TEST(unanswered_query_can_be_cancelled)
{
    struct scene c;
    open_scene(&c);
    dnsmasq_start(&c.dns, local);
    begin_poll(&c, "game.test");
    await_answers(&c, 1);
    dnsmasq_silence(&c.dns, 1);
    while (!((const struct poller *)c.running->source)->queries[0].in_flight)
        stage_step(&c.stage);
    for (int i = 0; i < 3; i++) /* lets the query be sent */
        uv_run(&c.stage.loop, UV_RUN_NOWAIT);
    close_scene(&c);
}

TEST(server_that_starts_later_is_used)
{
    struct scene c;
    open_scene(&c);
    begin_poll(&c, "game.test");
    await_failures(&c, 2);
    dnsmasq_hosts(&c.dns, FIRST_LINE);
    dnsmasq_start(&c.dns, local);
    await_seen(&c, 0);
    close_scene(&c);
}

/* ---- Other records ---- */

TEST(srv_records_name_pods)
{
    static const char *const records[] = {
        "--local=/local/", "--srv-host=game.prod.svc.cluster.local,game-0.game.prod.svc.cluster.local,4370",
        "--srv-host=game.prod.svc.cluster.local,game-1.game.prod.svc.cluster.local,4370",
        "--srv-host=game.prod.svc.cluster.local,game-1.game.prod.svc.cluster.local,8080", NULL};
    struct scene c;
    open_scene(&c);
    world_watch(&c.stage.world, 2, "game@game-0.game.prod.svc.cluster.local");
    world_watch(&c.stage.world, 3, "game@game-1.game.prod.svc.cluster.local");
    dnsmasq_start(&c.dns, records);
    begin(&c, &discovery_kubernetes_dns_srv, "game@game-0.game.prod.svc.cluster.local",
          &(mesh_kubernetes_dns_srv_options){.service = "game",
                                             .application_name = "game",
                                             .in_namespace = "prod",
                                             .polling_interval_ms = 20,
                                             .server = c.dns.server});
    await_seen(&c, 3);
    assert_true(c.running->source->status.has_listed_own && c.running->source->roster->count == 1);
    assert_int_equal(c.stage.world.all_seen, c.stage.world.seen[3]); /* DNS has two records of one node */
    dnsmasq_stop(&c.dns);
    dnsmasq_start(&c.dns, local);
    await_gone(&c, 3);
    close_scene(&c);
}

TEST(address_family_follows_the_local_node)
{
    static const char *const owns[] = {"game@fd00::9", OWN, "game@somewhere.test"};
    static const bool ipv4[] = {false, true, true}, ipv6[] = {true, false, true};
    for (int i = 0; i < 3; i++) {
        struct scene c;
        open_scene(&c);
        world_watch(&c.stage.world, 3, "game@fd00::2");
        dnsmasq_hosts(&c.dns, FIRST_LINE "fd00::2 game.test\nfd00::9 game.test\n127.0.0.9 game.test\n");
        dnsmasq_start(&c.dns, local);
        if (i == 2)
            /* The node's own name has a host name, so it does not recognize its addresses in the answer. */
            world_watch(&c.stage.world, 2, owns[i]);
        begin(&c, &discovery_dns_poll, owns[i],
              &(mesh_dns_poll_options){
                  .query = "game.test", .node_basename = "game", .poll_interval_ms = 20, .server = c.dns.server});
        await_answers(&c, 4);
        while (ipv4[i] && c.stage.world.seen[0] == 0)
            stage_step(&c.stage);
        while (ipv6[i] && c.stage.world.seen[3] == 0)
            stage_step(&c.stage);
        assert_int_equal(c.stage.world.seen[0] > 0, ipv4[i]);
        assert_int_equal(c.stage.world.seen[3] > 0, ipv6[i]);
        close_scene(&c);
    }
}

TEST(an_alias_is_followed)
{
    static const char *const alias[] = {"--local=/test/", "--cname=alias.test,game.test", NULL};
    struct scene c;
    open_scene(&c);
    dnsmasq_hosts(&c.dns, FIRST_LINE);
    dnsmasq_start(&c.dns, alias);
    begin_poll(&c, "alias.test");
    await_seen(&c, 0);
    close_scene(&c);
}

/* ---- Many records ---- */

/* Returns the lines of a hosts file that give game.test this many addresses, from 127.1.0.0 on. */
static char *many_lines(unsigned addresses)
{
    const size_t size = 32 * (size_t)addresses + 1;
    char *lines = calloc(1, size);
    size_t len = 0;
    assert_non_null(lines);
    for (unsigned i = 0; i < addresses; i++)
        len +=
            (size_t)snprintf(lines + len, size - len, "127.%u.%u.%u game.test\n", 1 + (i >> 16), i >> 8 & 255, i & 255);
    return lines;
}

TEST(a_thousand_records_come_by_tcp)
{
    struct scene c;
    char *lines = many_lines(1000);
    open_scene(&c);
    world_watch(&c.stage.world, 3, "game@127.1.0.0");
    world_watch(&c.stage.world, 4, "game@127.1.3.231");
    dnsmasq_hosts(&c.dns, lines);
    free(lines);
    dnsmasq_start(&c.dns, local);
    begin(&c, &discovery_dns_poll, OWN,
          &(mesh_dns_poll_options){.query = "game.test",
                                   .node_basename = "game",
                                   .poll_interval_ms = 20,
                                   .per_second = DISCOVERY_PER_SECOND_MAX,
                                   .server = c.dns.server});
    while (c.stage.world.seen[3] == 0 || c.stage.world.seen[4] == 0)
        stage_step(&c.stage);
    assert_null(strstr(logged, "truncated"));
    assert_int_equal(c.running->source->roster->count, 1000);
    close_scene(&c);
}

/* Lists FIRST by a whole answer, then sends the truncated one twice, which must be logged with `warning`. FIRST must
 * stay listed, until a whole answer leaves it out. Returns how many other names were listed meanwhile. */
static size_t survive_truncation(struct truncating_dns_answer truncated, const char *warning)
{
    struct scene c;
    struct truncating_dns server;
    open_scene(&c);
    truncating_dns_open(&server, &c.stage.loop);
    server.answer = (struct truncating_dns_answer){.first = INADDR_LOOPBACK + 1, .records = 1};
    begin(&c, &discovery_dns_poll, OWN,
          &(mesh_dns_poll_options){.query = "game.test",
                                   .node_basename = "game",
                                   .poll_interval_ms = 20,
                                   .per_second = DISCOVERY_PER_SECOND_MAX,
                                   .server = server.server});
    await_seen(&c, 0);
    server.answer = truncated;
    while (strstr(logged, warning) == NULL && c.stage.world.all_gone == 0)
        stage_step(&c.stage);
    stage_await_rounds(&c.stage, c.running, 1);
    assert_int_equal(c.stage.world.all_gone, 0);
    const size_t records = c.running->source->roster->count - 1;
    await_seen(&c, 0);
    server.answer = (struct truncating_dns_answer){.first = INADDR_LOOPBACK + 2, .records = 1};
    await_seen(&c, 1);
    await_gone(&c, 0);
    truncating_dns_close(&server);
    close_scene(&c);
    return records;
}

/* A query's health is logged once at each change, and a timeout on a busy machine is a change too. */
static void assert_logged_once_per_change(const char *text)
{
    assert_in_range(times_logged(text), 1, 1 + times_logged("Timeout while contacting DNS servers"));
}

TEST(a_truncated_answer_adds_its_records_and_removes_nothing)
{
    const struct truncating_dns_answer full = {
        .first = 0x7F010000, .records = TRUNCATING_DNS_MAX_RECORDS, .truncated = true};
    assert_int_equal(survive_truncation(full, "DNS reply truncated"), TRUNCATING_DNS_MAX_RECORDS);
    assert_logged_once_per_change("WARN DNS reply truncated; some nodes are not discovered name=game.test\n");
    assert_logged_once_per_change("INFO DNS recovered");
}

TEST(a_truncated_answer_without_records_removes_nothing)
{
    survive_truncation((struct truncating_dns_answer){.truncated = true}, "DNS query failed");
    survive_truncation((struct truncating_dns_answer){.truncated = true, .no_such_name = true}, "DNS query failed");
}

TEST(a_referral_removes_nothing)
{
    survive_truncation((struct truncating_dns_answer){.referral = true}, "DNS query failed");
    assert_logged_once("The server refers to others instead of answering");
}

int main(void)
{
    log_init(&logger, MESH_LOG_INFO, on_log, NULL);
    setenv("LOCALDOMAIN", "a.test b.test c.test", 1);
    setenv("RES_OPTIONS", "ndots:5", 1);
    return cases_run(NULL, NULL);
}
