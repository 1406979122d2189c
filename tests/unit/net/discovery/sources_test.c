/* Conformance tests for the state machine (source) of every discovery strategy, on a logical clock. A `subject` adapts
 * one strategy: it creates the source and makes simulated nodes visible to it, through packets every 2.5 s, an epmd
 * registration, a DNS record, or the fixed list. */

#include <mesh/error.h>

#include "base/util/defs/defaults.h"
#include "base/util/minmax.h"
#include "net/discovery/dns/dns.h"
#include "net/discovery/epmd_sources.h"
#include "net/discovery/gossip.h"
#include "net/discovery/poller.h"
#include "support/check.h"
#include "unit/net/discovery/world.h"

/* The nodes of one DNS source differ only in what follows the @. */
#define OWN "game@127.0.0.9"
#define PEER "game@127.0.0.1"

#define HEARTBEAT_MS UINT64_C(2500)
#define SECOND_MS UINT64_C(1000)
#define MINUTE_MS UINT64_C(60000)

enum { MANY = 300, WATCHED = WORLD_NAMES - 2 };

struct subject;

struct run {
    const struct subject *subject;
    struct world world;
    struct source *source;
    const char *const *alive; /* The names of the nodes that can be found. */
    size_t alive_count;
    uint32_t interval_ms; /* The interval between polls, or 0 for the default. */
    uint64_t now_ms, heartbeat_ms;
    /* The time of the last dial of PEER, and the longest gap between its dials. */
    uint64_t last_seen_ms, longest_gap_ms;
    unsigned most_in_a_second, in_this_second;
    uint64_t second;
    unsigned sent;
};

struct subject {
    const char *name;
    struct source *(*make)(struct run *r, struct roster *roster);
    void (*show)(struct run *r);                /* Makes the live nodes send packets. It is NULL if they send none. */
    void (*answer)(struct run *r, size_t host); /* Answers a query. It is NULL if the source makes none. */
    bool fixed;                                 /* The names are configured, so they never expire. */
};

static struct source *make_gossip(struct run *r, struct roster *roster)
{
    struct source *s = NULL;
    (void)r;
    assert_int_equal(gossip_create(roster, &(mesh_gossip_options){0}, &s), MESH_OK);
    return s;
}

static struct source *make_secret_gossip(struct run *r, struct roster *roster)
{
    struct source *s = NULL;
    (void)r;
    assert_int_equal(gossip_create(roster, &(mesh_gossip_options){.secret = "s3cret"}, &s), MESH_OK);
    return s;
}

static struct source *make_list(struct run *r, struct roster *roster)
{
    return epmd_list_create(roster, &(mesh_epmd_list_options){.hosts = r->alive, .count = r->alive_count}, r->now_ms);
}

static struct source *make_local(struct run *r, struct roster *roster)
{
    const mesh_bytes host = mesh_str("127.0.0.1");
    return epmd_poll_create(roster, &host, 1, r->interval_ms, 0);
}

static struct source *make_hosts(struct run *r, struct roster *roster)
{
    const mesh_bytes hosts[] = {mesh_str("db1.example.com"), mesh_str("127.0.0.1"), mesh_str("127.0.0.9")};
    return epmd_poll_create(roster, hosts, 3, r->interval_ms, 0);
}

static struct source *make_addresses(struct run *r, struct roster *roster)
{
    return dns_create(roster, &(struct dns_options){.base = "game", .interval_ms = r->interval_ms}, 2);
}

static struct source *make_services(struct run *r, struct roster *roster)
{
    return dns_create(roster, &(struct dns_options){.base = "game", .interval_ms = r->interval_ms}, 1);
}

static void send_heartbeats(struct run *r, const char *secret)
{
    static const uint8_t iv[GOSSIP_IV_BYTES] = {3};
    struct gossip_codec codec;
    uint8_t packet[GOSSIP_PACKET_MAX_BYTES];
    assert_int_equal(gossip_codec_init(&codec, secret), MESH_OK);
    for (size_t i = 0; i < r->alive_count; i++) {
        size_t len = gossip_encode(&codec, r->alive[i], iv, packet);
        (void)gossip_receive(r->source, (mesh_bytes){packet, len}, r->now_ms);
    }
    gossip_codec_fini(&codec);
}

static void show_plain(struct run *r)
{
    send_heartbeats(r, NULL);
}

static void show_secret(struct run *r)
{
    send_heartbeats(r, "s3cret");
}

/* Answers a query as epmd would, with the live nodes on this host. */
static void epmd_answers(struct run *r, size_t host)
{
    static char reply[MANY * 64]; /* The reply starts with four bytes for the port, which are not read. */
    const char *text = epmd_poll_host(r->source, host);
    size_t len = 4;
    for (size_t i = 0; i < r->alive_count; i++) {
        const char *at = strchr(r->alive[i], '@');
        if (strcmp(at + 1, text) == 0)
            len += (size_t)snprintf(reply + len, sizeof reply - len, "name %.*s at port 4000\n",
                                    (int)(at - r->alive[i]), r->alive[i]);
    }
    epmd_poll_answer(r->source, host, (mesh_bytes){reply, len}, r->now_ms);
}

/* Answers a query as DNS would, with the live nodes. If there are two record types, the first has no records. */
static void dns_answers(struct run *r, size_t question)
{
    static char hosts[MANY * 64];
    size_t len = 0;
    bool has_none = question == 0 && ((const struct poller *)r->source)->count == 2;
    for (size_t i = 0; i < r->alive_count && !has_none; i++)
        len += 1 + (size_t)snprintf(hosts + len, sizeof hosts - len, "%s", strchr(r->alive[i], '@') + 1);
    dns_answer(r->source, question, (mesh_bytes){hosts, len}, true, r->now_ms);
}

static const struct subject subjects[] = {
    {"gossip", make_gossip, show_plain, NULL, false},
    {"gossip, secret", make_secret_gossip, show_secret, NULL, false},
    {"epmd", make_list, NULL, NULL, true},
    {"local_epmd", make_local, NULL, epmd_answers, false},
    {"erlang_hosts", make_hosts, NULL, epmd_answers, false},
    {"dns_poll", make_addresses, NULL, dns_answers, false},
    {"kubernetes_dns_srv", make_services, NULL, dns_answers, false},
};

static void begin_polling(struct run *r, const struct subject *subject, const char *const *alive, size_t alive_count,
                          uint32_t interval_ms)
{
    *r = (struct run){.subject = subject,
                      .world.random = 7,
                      .alive = alive,
                      .alive_count = alive_count,
                      .interval_ms = interval_ms,
                      .now_ms = 1000000};
    world_watch(&r->world, 0, PEER);
    world_watch(&r->world, 1, OWN);
    r->source = subject->make(r, world_open(&r->world, OWN));
    r->heartbeat_ms = subject->show != NULL ? r->now_ms : UINT64_MAX;
    r->last_seen_ms = r->now_ms;
}

static void begin(struct run *r, const struct subject *subject, const char *const *alive, size_t alive_count)
{
    begin_polling(r, subject, alive, alive_count, 0);
}

static void end(struct run *r)
{
    if (r->world.seen[1] != 0)
        fail_msg("%s dialled its own name", r->subject->name);
    source_destroy(r->source);
    roster_fini(&r->world.roster);
}

static void dial(struct run *r)
{
    const unsigned all_before = r->world.all_seen, before = r->world.seen[0];
    world_run(&r->world, r->now_ms);
    r->in_this_second = (r->now_ms / SECOND_MS == r->second ? r->in_this_second : 0) + r->world.all_seen - all_before;
    r->second = r->now_ms / SECOND_MS;
    r->most_in_a_second = r->in_this_second > r->most_in_a_second ? r->in_this_second : r->most_in_a_second;
    if (r->world.seen[0] == before)
        return;
    r->longest_gap_ms = max_u64(r->longest_gap_ms, r->now_ms - r->last_seen_ms);
    r->last_seen_ms = r->now_ms;
}

static void turn(struct run *r)
{
    struct source_action action;
    for (unsigned actions = 0; source_next(r->source, r->now_ms, &action); actions++) {
        if (actions > 2 * MANY)
            fail_msg("%s never rests", r->subject->name);
        if (r->subject->answer != NULL)
            r->subject->answer(r, action.host);
        r->sent++;
    }
    if (source_next_ms(r->source) <= r->now_ms)
        fail_msg("%s wants a turn at once, but has nothing to do", r->subject->name);
    dial(r);
}

static uint64_t next_ms_of(const struct run *r)
{
    return min_u64(source_next_ms(r->source), r->world.roster.next_ms);
}

/* Advances the logical clock by ms. */
static void pass(struct run *r, uint64_t ms)
{
    uint64_t end_ms = r->now_ms + ms;
    while (r->now_ms <= end_ms) {
        if (r->now_ms >= r->heartbeat_ms) {
            r->subject->show(r);
            r->heartbeat_ms = r->now_ms + HEARTBEAT_MS;
        }
        turn(r);
        r->now_ms = min_u64(next_ms_of(r), r->heartbeat_ms);
    }
    r->now_ms = r->world.now_ms = end_ms;
}

static const char *const peer_alive[] = {PEER, OWN};

static void reports_at_start(const struct subject *subject)
{
    struct run r;
    begin(&r, subject, peer_alive, 2);
    pass(&r, 0);
    assert_int_equal(r.world.seen[0], 1);
    end(&r);
}

static void keeps_reporting_while_not_connected(const struct subject *subject)
{
    struct run r;
    begin(&r, subject, peer_alive, 2);
    pass(&r, 10 * MINUTE_MS);
    const uint64_t gap_ms = subject->fixed || subject->answer == dns_answers ? SECOND_MS : DEFAULT_DISCOVERY_MS;
    assert_in_range(r.world.seen[0], 10 * MINUTE_MS / gap_ms, 15 * MINUTE_MS / gap_ms);
    assert_in_range(r.longest_gap_ms, 1, gap_ms);
    assert_int_equal(r.world.all_gone, 0);
    end(&r);
}

static void is_silent_while_connected_and_reports_again_after_a_loss(const struct subject *subject)
{
    struct run r;
    begin(&r, subject, peer_alive, 2);
    pass(&r, 0);
    world_connect(&r.world, PEER);
    world_forget(&r.world);
    pass(&r, 10 * MINUTE_MS);
    assert_int_equal(r.world.all_seen + r.world.all_gone, 0);
    world_connect(&r.world, NULL);
    pass(&r, SECOND_MS);
    assert_true(r.world.seen[0] >= 1);
    end(&r);
}

/* A node dies, and restarts under the same name ten minutes later. */
static void a_node_that_went_away_is_found_when_it_is_back(const struct subject *subject)
{
    struct run r;
    begin(&r, subject, peer_alive, 2);
    pass(&r, MINUTE_MS);
    r.alive_count = 0;
    world_forget(&r.world);
    pass(&r, MINUTE_MS);
    assert_int_equal(r.world.gone[0], subject->fixed ? 0 : 1);
    world_forget(&r.world);
    pass(&r, 10 * MINUTE_MS);
    assert_int_equal(r.world.gone[0], 0);
    assert_int_equal(r.world.seen[0] > 0, subject->fixed);
    r.alive_count = 2;
    world_forget(&r.world);
    pass(&r, DEFAULT_DISCOVERY_MS);
    assert_true(r.world.seen[0] >= 1);
    end(&r);
}

/* A node that the source no longer lists is reported as gone only after it disconnects. */
static void a_connected_node_that_the_source_forgets_is_gone_after_its_loss(const struct subject *subject)
{
    struct run r;
    begin(&r, subject, peer_alive, 2);
    pass(&r, 0);
    world_connect(&r.world, PEER);
    world_forget(&r.world);
    r.alive_count = 0;
    pass(&r, 5 * MINUTE_MS);
    assert_int_equal(r.world.all_seen + r.world.all_gone, 0);
    world_connect(&r.world, NULL);
    pass(&r, DEFAULT_DISCOVERY_MS);
    assert_int_equal(r.world.gone[0], subject->fixed ? 0 : 1);
    assert_int_equal(r.world.seen[0] > 0, subject->fixed);
    end(&r);
}

static void many_nodes_are_all_reported_but_not_at_once(const struct subject *subject)
{
    static char text[MANY][32];
    static const char *names[MANY];
    struct run r;
    for (int i = 0; i < MANY; i++) {
        snprintf(text[i], sizeof text[i], subject->answer == dns_answers ? "game@n%d" : "n%d@127.0.0.1", i);
        names[i] = text[i];
    }
    begin(&r, subject, names, MANY);
    for (size_t i = 0; i < WATCHED; i++)
        world_watch(&r.world, 2 + i, text[i * (MANY / WATCHED)]);
    pass(&r, 0);
    assert_int_equal(r.world.all_seen, ROSTER_PER_SECOND);
    pass(&r, 2 * MINUTE_MS);
    assert_in_range(r.most_in_a_second, ROSTER_PER_SECOND, 2 * ROSTER_PER_SECOND);
    assert_true(r.world.all_seen <= ROSTER_PER_SECOND * (2 * MINUTE_MS / SECOND_MS + 2));
    for (size_t i = 0; i < WATCHED; i++)
        assert_true(r.world.seen[2 + i] > 0);
    end(&r);
}

static void a_long_interval_does_not_delay_a_known_node(const struct subject *subject)
{
    struct run r;
    begin_polling(&r, subject, peer_alive, 2, DISCOVERY_INTERVAL_MAX_MS);
    pass(&r, 0);
    world_connect(&r.world, PEER);
    pass(&r, MINUTE_MS);
    world_connect(&r.world, NULL);
    r.last_seen_ms = r.now_ms;
    pass(&r, 10 * MINUTE_MS);
    assert_in_range(r.longest_gap_ms, 1, SECOND_MS);
    end(&r);
}

/* ---- strategy-specific tests ------------------------------------------------------------------------------------- */

static void gossip_sends_at_start_and_then_every_2_5_seconds_on_average(void **state)
{
    (void)state;
    struct run r;
    begin(&r, &subjects[0], NULL, 0);
    pass(&r, 0);
    assert_int_equal(r.sent, 1);
    uint64_t start_ms = r.now_ms;
    for (int i = 0; i < 1000; i++) {
        uint64_t next_ms = source_next_ms(r.source);
        assert_in_range(next_ms - r.now_ms, 1, 5000);
        r.now_ms = next_ms;
        turn(&r);
    }
    assert_int_equal(r.sent, 1001);
    assert_in_range((r.now_ms - start_ms) / 1000, 2300, 2700);
    end(&r);
}

/* Each packet has a new name. Memory and reports stay bounded, and a real node is found again. */
static void a_flood_of_forged_names_is_bounded_and_blocks_no_real_node(void **state)
{
    (void)state;
    struct run r;
    struct gossip_codec codec;
    uint8_t packet[GOSSIP_PACKET_MAX_BYTES];
    char name[64];
    begin(&r, &subjects[0], peer_alive, 1);
    assert_int_equal(gossip_codec_init(&codec, NULL), MESH_OK);
    pass(&r, 0);
    world_connect(&r.world, PEER);
    pass(&r, DEFAULT_DISCOVERY_MS);
    unsigned admitted = 0;
    for (unsigned i = 0; i < 30000; i++) {
        snprintf(name, sizeof name, "forged%u@10.0.0.1", i);
        size_t len = gossip_encode(&codec, name, NULL, packet);
        (void)gossip_receive(r.source, (mesh_bytes){packet, len}, r.now_ms);
        admitted += strcmp(r.world.roster.peers[r.world.roster.count - 1].name, name) == 0;
        r.now_ms += i % 10 == 0;
        if (i % 100 == 0)
            turn(&r);
        if (i == 20000) {
            world_connect(&r.world, NULL);
            world_forget(&r.world);
        }
        r.heartbeat_ms = r.now_ms;
    }
    assert_true(r.world.roster.count <= ROSTER_MAX);
    assert_in_range(r.most_in_a_second, 1, 2 * ROSTER_PER_SECOND);
    pass(&r, DEFAULT_DISCOVERY_MS);
    assert_true(r.world.seen[0] >= 1);
    assert_true(admitted > ROSTER_MAX + 20000); /* The names beyond the limit were admitted by evicting others. */
    gossip_codec_fini(&codec);
    end(&r);
}

/* A packet is replayed for 100 seconds. That costs no more than one name that does not answer. */
static void a_replayed_packet_is_one_name_that_backs_off(void **state)
{
    (void)state;
    struct run r;
    begin(&r, &subjects[1], peer_alive, 1);
    for (int i = 0; i < 100000; i++) {
        if (i % 100 == 0)
            show_secret(&r);
        r.now_ms++;
        turn(&r);
    }
    assert_in_range(r.world.seen[0], 20, 60);
    assert_int_equal(r.world.roster.count, 1);
    end(&r);
}

static void invalid_epmd_replies_are_ignored(void **state)
{
    (void)state;
    struct run r;
    struct source_action action;
    begin(&r, &subjects[3], NULL, 0);
    assert_true(source_next(r.source, r.now_ms, &action));
    assert_false(source_next(r.source, r.now_ms, &action)); /* No second query is made while one is pending. */
    assert_true(source_next_ms(r.source) == ROSTER_FOREVER);
    assert_true(r.source->status.is_pending);
    static const char reply[] = "\0\0\x11\x11name good at port 1\nname b d at port 1\nnonsense\n";
    epmd_poll_answer(r.source, 0, (mesh_bytes){reply, sizeof reply - 1}, r.now_ms);
    assert_non_null(world_find(&r.world, "good@127.0.0.1"));
    assert_false(source_next(r.source, r.now_ms, &action));
    assert_false(r.source->status.is_pending);
    r.now_ms += DEFAULT_DISCOVERY_MS;
    assert_true(source_next(r.source, r.now_ms, &action));
    epmd_poll_answer(r.source, 0, (mesh_bytes){"cut", 3}, r.now_ms);
    world_run(&r.world, r.now_ms + DEFAULT_DISCOVERY_MS);
    assert_int_equal(r.world.all_gone, 0);
    assert_int_equal(r.world.roster.count, 1);
    end(&r);
}

/* A reply that omits a name removes it at once, so it is gone within two intervals, not three. */
static void a_name_that_epmd_no_longer_lists_is_gone_soon(void **state)
{
    (void)state;
    struct run r;
    begin(&r, &subjects[3], peer_alive, 1);
    pass(&r, MINUTE_MS);
    r.alive_count = 0;
    pass(&r, 2ULL * DEFAULT_DISCOVERY_MS);
    assert_int_equal(r.world.gone[0], 1);
    end(&r);
}

/* A failed query says nothing about epmd's nodes, so they expire only after three intervals. */
static void names_outlive_three_intervals_without_their_epmd(void **state)
{
    (void)state;
    struct run r;
    struct source_action action;
    begin(&r, &subjects[3], peer_alive, 1);
    pass(&r, 0);
    const uint64_t start_ms = r.now_ms;
    while (r.world.gone[0] == 0 && r.now_ms < start_ms + MINUTE_MS) {
        r.now_ms = next_ms_of(&r);
        while (source_next(r.source, r.now_ms, &action))
            epmd_poll_failed(r.source, action.host, DIAL_DOWN, r.now_ms);
        world_run(&r.world, r.now_ms);
    }
    assert_in_range(r.now_ms - start_ms, 3 * DEFAULT_DISCOVERY_MS, 4 * DEFAULT_DISCOVERY_MS);
    end(&r);
}

/* Neither an hour of failures nor an incomplete answer removes a node. */
static void names_outlive_all_failures_of_dns(void **state)
{
    (void)state;
    struct run r;
    struct source_action action;
    begin(&r, &subjects[6], peer_alive, 1);
    pass(&r, 0);
    world_forget(&r.world);
    unsigned queries[2] = {0, 0}; /* The numbers of failed and of incomplete queries. */
    for (uint64_t end_ms = r.now_ms + 60 * MINUTE_MS; r.now_ms < end_ms; r.now_ms = next_ms_of(&r)) {
        while (source_next(r.source, r.now_ms, &action)) {
            queries[r.now_ms % 2]++;
            if (r.now_ms % 2 == 0)
                dns_failed(r.source, action.host, r.now_ms);
            else
                dns_answer(r.source, action.host, (mesh_bytes){"a.b", 4}, false, r.now_ms);
        }
        world_run(&r.world, r.now_ms);
    }
    assert_int_equal(r.world.all_gone, 0);
    assert_true(r.world.seen[0] > 60 * MINUTE_MS / SECOND_MS);
    assert_in_range(queries[0], 100, 1000);
    assert_in_range(queries[1], 100, 1000);
    pass(&r, DEFAULT_DISCOVERY_MS + SECOND_MS); /* The source now gets a complete answer that lists only PEER. */
    assert_int_equal(r.world.gone[0], 0);
    assert_int_equal(r.world.all_gone, 1);
    end(&r);
}

/* The retry does not depend on the polling interval. The node is in doubt only if the failure is inconclusive. */
static void a_failed_poll_is_repeated_within_a_second(void **state)
{
    static const enum dial_verdict verdicts[] = {DIAL_NO_HOST, DIAL_DOWN, DIAL_SILENT, DIAL_UNASKED};
    (void)state;
    for (size_t i = 0; i < sizeof verdicts / sizeof *verdicts; i++) {
        struct run r;
        struct source_action action;
        begin_polling(&r, &subjects[3], peer_alive, 1, DISCOVERY_INTERVAL_MAX_MS);
        for (int failures = 0; failures < 100; failures++) {
            assert_true(source_next(r.source, r.now_ms, &action));
            epmd_poll_failed(r.source, action.host, verdicts[i], r.now_ms);
            assert_in_range(source_next_ms(r.source) - r.now_ms, failures < 2 ? 100 : 750, SECOND_MS);
            assert_false(r.source->status.is_pending);
            assert_int_equal(r.source->status.is_doubtful, verdicts[i] == DIAL_UNASKED);
            r.now_ms = source_next_ms(r.source);
        }
        pass(&r, 10 * MINUTE_MS);
        assert_int_equal(r.sent, 1);
        assert_false(r.source->status.is_doubtful);
        end(&r);
    }
}

/* DNS may list the pods just after the first pod's query, and that pod must find them before it serves. */
static void an_empty_answer_is_checked_again_soon(void **state)
{
    (void)state;
    struct run r;
    begin_polling(&r, &subjects[6], peer_alive, 0, MINUTE_MS);
    const uint64_t start_ms = r.now_ms;
    pass(&r, 2 * SECOND_MS);
    assert_in_range(r.sent, 4, 5);
    pass(&r, 10 * MINUTE_MS);
    assert_in_range(r.sent, 15, 25);
    assert_int_equal(r.source->status.empty_ms, start_ms);
    r.alive = &peer_alive[1]; /* DNS lists only this node, as in a cluster of one. */
    r.alive_count = 1;
    pass(&r, MINUTE_MS);
    assert_int_equal(r.source->status.empty_ms, 0);
    end(&r);
}

static void gossip_is_eager_at_the_start_after_a_failure_and_towards_a_twin(void **state)
{
    (void)state;
    struct run r;
    begin(&r, &subjects[0], NULL, 0);
    pass(&r, 2 * SECOND_MS);
    assert_true(r.sent >= 4);
    pass(&r, MINUTE_MS);
    for (int i = 0; i < 20; i++) {
        gossip_note_failure(r.source, r.now_ms);
        assert_true(source_next_ms(r.source) <= r.now_ms + SECOND_MS);
        pass(&r, SECOND_MS);
    }
    /* A twin is another node with this node's name. Even one with a loopback name is noted, if the node listens beyond
     * loopback. */
    gossip_note_twin(r.source, "10.0.0.3", r.now_ms);
    assert_int_equal(source_next_ms(r.source), r.now_ms);
    assert_string_equal(r.source->status.twin, "10.0.0.3");
    r.sent = 0;
    for (int i = 0; i < 600; i++) { /* Two twins must not answer each other for ever. */
        gossip_note_twin(r.source, "10.0.0.3", r.now_ms);
        pass(&r, 100);
    }
    assert_in_range(r.sent, 12, 50);
    end(&r);
}

/* An answer removes the addresses of its own family, IPv4 or IPv6, and leaves those of the other. */
static void an_answer_affects_only_its_record_type(void **state)
{
    (void)state;
    struct run r;
    struct source_action action;
    begin(&r, &subjects[5], NULL, 0);
    world_watch(&r.world, 2, "game@fd00::1");
    for (int round = 0; round < 3; round++, r.now_ms += DEFAULT_DISCOVERY_MS) {
        while (source_next(r.source, r.now_ms, &action))
            if (action.host == 1)
                dns_answer(r.source, 1, (mesh_bytes){"fd00::1", 8}, true, r.now_ms);
            else
                dns_answer(r.source, 0, (mesh_bytes){"127.0.0.1", round == 0 ? 10 : 0}, true, r.now_ms);
        world_run(&r.world, r.now_ms);
    }
    assert_int_equal(r.world.gone[0], 1);
    assert_int_equal(r.world.gone[2], 0);
    end(&r);
}

/* One SRV target is only a dot, and the other is too long. */
static void invalid_dns_records_are_ignored(void **state)
{
    (void)state;
    char hosts[1 + 254 + 2];
    struct run r;
    struct source_action action;
    begin(&r, &subjects[6], NULL, 0);
    memset(hosts, 'a', sizeof hosts);
    hosts[0] = hosts[sizeof hosts - 1] = 0;
    assert_true(source_next(r.source, r.now_ms, &action));
    dns_answer(r.source, 0, (mesh_bytes){hosts, sizeof hosts}, true, r.now_ms);
    assert_false(source_next(r.source, r.now_ms, &action));
    assert_int_equal(r.world.roster.count, 0);
    assert_false(r.source->status.is_pending);
    end(&r);
}

#define OVER_ALL(test)                                                                                                 \
    static void test##_all(void **state)                                                                               \
    {                                                                                                                  \
        (void)state;                                                                                                   \
        for (size_t i = 0; i < sizeof subjects / sizeof *subjects; i++) {                                              \
            print_message("  %s\n", subjects[i].name);                                                                 \
            test(&subjects[i]);                                                                                        \
        }                                                                                                              \
    }

OVER_ALL(reports_at_start)
OVER_ALL(keeps_reporting_while_not_connected)
OVER_ALL(is_silent_while_connected_and_reports_again_after_a_loss)
OVER_ALL(a_node_that_went_away_is_found_when_it_is_back)
OVER_ALL(a_connected_node_that_the_source_forgets_is_gone_after_its_loss)
OVER_ALL(many_nodes_are_all_reported_but_not_at_once)
OVER_ALL(a_long_interval_does_not_delay_a_known_node)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reports_at_start_all),
        cmocka_unit_test(keeps_reporting_while_not_connected_all),
        cmocka_unit_test(is_silent_while_connected_and_reports_again_after_a_loss_all),
        cmocka_unit_test(a_node_that_went_away_is_found_when_it_is_back_all),
        cmocka_unit_test(a_connected_node_that_the_source_forgets_is_gone_after_its_loss_all),
        cmocka_unit_test(many_nodes_are_all_reported_but_not_at_once_all),
        cmocka_unit_test(a_long_interval_does_not_delay_a_known_node_all),
        cmocka_unit_test(gossip_sends_at_start_and_then_every_2_5_seconds_on_average),
        cmocka_unit_test(a_flood_of_forged_names_is_bounded_and_blocks_no_real_node),
        cmocka_unit_test(a_replayed_packet_is_one_name_that_backs_off),
        cmocka_unit_test(invalid_epmd_replies_are_ignored),
        cmocka_unit_test(a_name_that_epmd_no_longer_lists_is_gone_soon),
        cmocka_unit_test(names_outlive_three_intervals_without_their_epmd),
        cmocka_unit_test(a_failed_poll_is_repeated_within_a_second),
        cmocka_unit_test(an_empty_answer_is_checked_again_soon),
        cmocka_unit_test(gossip_is_eager_at_the_start_after_a_failure_and_towards_a_twin),
        cmocka_unit_test(names_outlive_all_failures_of_dns),
        cmocka_unit_test(an_answer_affects_only_its_record_type),
        cmocka_unit_test(invalid_dns_records_are_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
