/* Tests of the roster, on a logical clock: which names it dials and when, its limits, and its record of failures. */
#include <errno.h>

#include <uv.h>

#include "base/util/minmax.h"
#include "support/check.h"
#include "support/limits.h"
#include "unit/net/discovery/world.h"

/* The numbers of the test's sources, which follow ROSTER_MEMORY. */
enum { GOSSIP = 1, CONFIGURED, PATIENT };
enum { PER_SECOND = 10, START_MS = 100000, SECOND_MS = 1000, MINUTE_MS = 60000, DAY_MS = 86400000 };

static struct world world;
static struct roster *const roster = &world.roster;
static struct net_dial_options last_options;

static void on_dial(void *context, const char *name, struct net_dial_options options)
{
    last_options = options;
    world_on_dial(context, name, options);
}

static int set_up(void **state)
{
    (void)state;
    world = (struct world){.random = 1, .now_ms = START_MS};
    world_open(&world, "own@host");
    world_watch(&world, 0, "a@h");
    world_watch(&world, 1, "b@h");
    roster->options.dial = on_dial;
    roster->options.refusal_ms = 3000;
    roster->options.limits = limits_create(limits_ignore_wake, NULL);
    (void)roster_add_source(roster, (struct roster_policy){.per_second = PER_SECOND});
    (void)roster_add_source(roster, (struct roster_policy){.is_configured = true});
    (void)roster_add_source(roster, (struct roster_policy){.is_configured = true, .retry_ms = MINUTE_MS});
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    free(roster->options.limits);
    roster_fini(roster);
    return 0;
}

FIXTURE(set_up, tear_down)

enum roster_outcome { ROSTER_LISTED, ROSTER_OWN, ROSTER_EVICTED, ROSTER_FULL };

static bool is_in_table(const char *name)
{
    for (size_t i = 0; i < roster->count; i++)
        if (strcmp(roster->peers[i].name, name) == 0)
            return true;
    return false;
}

/* Lists a name in the roster, and returns how that has changed the roster's table. */
static enum roster_outcome list_until(size_t source, const char *name, uint64_t until_ms)
{
    const struct roster_listing listing = {.source = source, .until_ms = until_ms, .is_alive = source == GOSSIP};
    const size_t count = roster->count;
    const bool is_new = !is_in_table(name);
    if (roster_list(roster, mesh_str(name), &listing, world.now_ms))
        return ROSTER_OWN;
    if (!is_in_table(name))
        return ROSTER_FULL;
    return is_new && roster->count == count ? ROSTER_EVICTED : ROSTER_LISTED;
}

static enum roster_outcome list(size_t source, const char *name)
{
    return list_until(source, name, ROSTER_FOREVER);
}

static const char *numbered(const char *prefix, unsigned number)
{
    static char name[32];
    snprintf(name, sizeof name, "%s%u@h", prefix, number);
    return name;
}

/* Advances the clock by `ms`, and returns the number of dials in that time. Each dial fails at once. */
static unsigned pass(uint64_t ms)
{
    const unsigned before = world.all_seen;
    const uint64_t end_ms = world.now_ms + ms;
    world_run(&world, world.now_ms);
    while (world.now_ms < end_ms)
        world_run(&world, min_u64(roster->next_ms, end_ms));
    return world.all_seen - before;
}

/* Links a node for a minute, and ends the link. */
static void link_and_end(const char *name, uint32_t creation, enum roster_end end)
{
    roster_link_up(roster, name, world.now_ms);
    world.now_ms += MINUTE_MS;
    roster_link_down(roster, name, creation, end, world.now_ms);
}

/* Waits for the next dial of a@h, and makes it fail. Returns whether the roster wants the failure logged. */
static bool fail_next(struct net_reason reason)
{
    while (world_find(&world, "a@h")->state != ROSTER_DIALLING) {
        world.now_ms = max_u64(world.now_ms, roster->next_ms);
        roster_run(roster, world.now_ms);
    }
    return roster_dial_failed(roster, "a@h", &reason, world.now_ms);
}

/* ---- listed names ---- */

TEST(an_empty_table_dials_nothing)
{
    assert_int_equal(pass(MINUTE_MS), 0);
    assert_true(roster->next_ms == ROSTER_FOREVER);
}

static void check_back_off(size_t source, uint64_t longest_ms)
{
    assert_int_equal(list(source, "a@h"), ROSTER_LISTED);
    assert_int_equal(pass(0), 1);
    assert_int_equal(last_options.untrusted, source == GOSSIP);
    assert_int_equal(last_options.creation, 0);
    for (uint64_t i = 0, delay_ms = 250; i < 40; i++, delay_ms = min_u64(2 * delay_ms, longest_ms)) {
        const uint64_t next_ms = roster->next_ms;
        assert_in_range(next_ms - world.now_ms, delay_ms * 3 / 4, delay_ms);
        list(source, "a@h"); /* Listing the name again does not bring its next dial forward. */
        assert_int_equal(pass(next_ms - 1 - world.now_ms), 0);
        assert_int_equal(pass(1), 1);
    }
}

TEST(a_stranger_backs_off_to_five_seconds)
{
    check_back_off(GOSSIP, 5000);
}

TEST(a_configured_name_backs_off_to_a_second)
{
    check_back_off(CONFIGURED, SECOND_MS);
}

TEST(an_explicit_interval_holds)
{
    check_back_off(PATIENT, MINUTE_MS);
}

TEST(a_name_has_one_dial_at_a_time_and_a_slow_one_is_repeated_at_once)
{
    list(CONFIGURED, "a@h");
    list(GOSSIP, "a@h");
    for (uint64_t now_ms = START_MS; now_ms <= START_MS + 7000; now_ms += 100)
        roster_run(roster, now_ms);
    assert_int_equal(world.seen[0], 1);
    (void)roster_dial_failed(roster, "a@h", &(struct net_reason){.why = NET_TIMEOUT}, START_MS + 7000);
    roster_run(roster, START_MS + 7000);
    assert_int_equal(world.seen[0], 2);
    roster_run(roster, roster->next_ms); /* The dial has had no result at all. */
    assert_int_equal(world.seen[0], 3);
}

TEST(a_packet_hurries_a_trusted_name_within_bounds)
{
    link_and_end("a@h", 7, ROSTER_END_INTENDED);
    list(GOSSIP, "a@h");
    pass(MINUTE_MS);
    (void)fail_next((struct net_reason){.why = NET_UNKNOWN});
    assert_int_equal(pass(300), 0);
    list(GOSSIP, "a@h");
    assert_int_equal(pass(0), 1);
    unsigned dials = 0;
    for (int i = 0; i < 10 * SECOND_MS; i++) {
        list(GOSSIP, "a@h");
        dials += pass(1);
    }
    assert_int_equal(dials, 40);
}

TEST(an_alias_of_this_node_is_not_absent_but_may_change)
{
    assert_int_equal(list(GOSSIP, "own@host"), ROSTER_OWN);
    roster_introduce(roster, "own@host", 7, world.now_ms);
    assert_int_equal(roster->count, 0);
    list(CONFIGURED, "a@h");
    assert_false(fail_next((struct net_reason){.why = NET_HANDSHAKE, .other_host = true, .is_self = true}));
    list(CONFIGURED, "a@h");
    while (world.now_ms < START_MS + MINUTE_MS) {
        assert_false(roster_is_absent(roster, world_find(&world, "a@h"), world.now_ms));
        assert_false(fail_next((struct net_reason){.why = NET_HANDSHAKE, .is_self = true}));
    }
    assert_in_range(world.seen[0], 12, 24);
    assert_true(fail_next((struct net_reason){.why = NET_UNKNOWN}));
    assert_true(roster_is_absent(roster, world_find(&world, "a@h"), world.now_ms));
}

TEST(a_name_stays_until_its_last_listing_and_its_link_have_ended)
{
    world_connect(&world, "b@h");
    list_until(GOSSIP, "a@h", START_MS + 2000);
    list_until(GOSSIP, "b@h", START_MS + 2000);
    list(CONFIGURED, "a@h");
    pass(MINUTE_MS);
    assert_int_equal(world.all_gone + world.seen[1], 0);
    roster_unlist(roster, CONFIGURED, 0, world.now_ms);
    world_connect(&world, NULL);
    assert_int_equal(pass(SECOND_MS), 0);
    assert_int_equal(roster->count, 0);
    assert_true(roster->next_ms == ROSTER_FOREVER);
    list(GOSSIP, "a@h"); /* A name that returns is treated as new. */
    assert_int_equal(pass(0), 1);
}

TEST(unlisting_a_group_leaves_the_others)
{
    static const char *const names[] = {"a@h", "b@h", "c@h"};
    for (size_t i = 0; i < 3; i++) {
        const struct roster_listing listing = {
            .source = CONFIGURED, .group = (uint8_t)(i / 2), .until_ms = ROSTER_FOREVER};
        roster_list(roster, mesh_str(names[i]), &listing, world.now_ms);
    }
    pass(MINUTE_MS);
    roster_unlist(roster, CONFIGURED, 0, world.now_ms);
    list(CONFIGURED, "b@h");
    pass(10000);
    assert_int_equal(world.all_gone, 1);
    assert_int_equal(world.gone[0], 1);
    assert_int_equal(world_find(&world, "b@h")->failure.since_ms, START_MS);
}

/* ---- remembered names ---- */

TEST(a_lost_node_is_dialled_at_once_and_for_a_day)
{
    link_and_end("a@h", 7, ROSTER_END_LOST);
    assert_int_equal(pass(0), 1);
    assert_int_equal(last_options.creation, 7);
    assert_int_equal(last_options.predecessor, 7);
    assert_false(last_options.untrusted);
    assert_in_range(pass(MINUTE_MS), 60, 82);
    assert_in_range(pass(DAY_MS - MINUTE_MS - 10000), DAY_MS / 2000 - 40, DAY_MS / 1500);
    assert_true(pass(10000) > 0);
    assert_int_equal(pass(MINUTE_MS), 0);
    assert_int_equal(roster->count, 0);
}

TEST(a_listed_name_may_have_any_creation)
{
    list(PATIENT, "a@h");
    link_and_end("a@h", 7, ROSTER_END_LOST);
    assert_in_range(pass(MINUTE_MS), 60, 83);
    assert_int_equal(last_options.creation, 0);
    assert_int_equal(last_options.predecessor, 0);
}

TEST(a_stopped_node_is_dialled_for_its_next_run_only)
{
    link_and_end("a@h", 7, ROSTER_END_INTENDED);
    assert_false(fail_next((struct net_reason){.why = NET_TIMEOUT}));
    assert_int_equal(last_options.creation, 0);
    assert_int_equal(last_options.predecessor, 7);
    struct net_reason other_cookie = {.why = NET_HANDSHAKE, .mismatch = true, .wrong_cookie = true};
    (void)fail_next(other_cookie); /* The node may be restarted with the right cookie, so the dials go on. */
    assert_in_range(pass(MINUTE_MS), 55, 82);
    other_cookie.serving_state = HANDSHAKE_ESTABLISHED;
    (void)fail_next(other_cookie);
    assert_int_equal(pass(MINUTE_MS), 0);
}

TEST(another_creation_at_the_address_ends_the_dials)
{
    link_and_end("a@h", 7, ROSTER_END_LOST);
    (void)fail_next((struct net_reason){.why = NET_CREATION, .is_joining = true});
    assert_true(pass(SECOND_MS) > 0);
    (void)fail_next((struct net_reason){.why = NET_CREATION});
    roster_introduce(roster, "a@h", 7, world.now_ms);
    assert_int_equal(pass(MINUTE_MS), 0);
}

TEST(a_restarted_node_is_dialled_although_a_peer_named_it_during_an_older_dial)
{
    link_and_end("a@h", 7, ROSTER_END_LOST);
    world.now_ms += SECOND_MS;
    roster_run(roster, world.now_ms);
    assert_int_equal(last_options.creation, 7);
    roster_introduce(roster, "a@h", 8, world.now_ms);
    (void)roster_dial_failed(roster, "a@h", &(struct net_reason){.why = NET_CREATION}, world.now_ms);
    roster_introduce(roster, "a@h", 8, world.now_ms);
    assert_true(pass(SECOND_MS) > 0);
    assert_int_equal(last_options.creation, 8);
}

TEST(a_link_that_fails_at_once_is_not_dialled_in_a_loop)
{
    link_and_end("a@h", 7, ROSTER_END_LOST);
    for (uint64_t end_ms = world.now_ms + MINUTE_MS; world.now_ms < end_ms; world.now_ms += 10) {
        roster_run(roster, world.now_ms);
        if (world_find(&world, "a@h")->state != ROSTER_DIALLING)
            continue;
        roster_link_up(roster, "a@h", world.now_ms);
        roster_link_down(roster, "a@h", 7, ROSTER_END_LOST, world.now_ms);
    }
    assert_int_equal(world.seen[0], 60);
}

TEST(an_intended_end_parts_two_nodes_until_they_are_linked_again)
{
    link_and_end("a@h", 7, ROSTER_END_INTENDED);
    link_and_end("b@h", 8, ROSTER_END_OTHER);
    (void)fail_next((struct net_reason){.why = NET_CREATION});
    assert_int_equal(pass(DAY_MS), 0);
    roster_introduce(roster, "a@h", 7, world.now_ms);
    assert_int_equal(pass(MINUTE_MS), 0);
    roster_introduce(roster, "a@h", 9, world.now_ms); /* A new creation means that the node has restarted. */
    assert_int_equal(pass(0), 1);
    assert_int_equal(last_options.creation, 9);
    link_and_end("a@h", 9, ROSTER_END_INTENDED);
    link_and_end("a@h", 9, ROSTER_END_LOST);
    assert_int_equal(pass(0), 1);
}

TEST(a_source_dials_a_parted_node_after_its_interval)
{
    list(CONFIGURED, "a@h");
    link_and_end("a@h", 7, ROSTER_END_INTENDED);
    assert_int_equal(pass(SECOND_MS - 1), 0);
    assert_int_equal(pass(1), 1);
}

TEST(the_newest_remembered_and_parted_names_stay)
{
    list(CONFIGURED, "a@h");
    link_and_end("a@h", 7, ROSTER_END_LOST); /* A listed name does not count towards the limits. */
    for (unsigned i = 0; i < ROSTER_REMEMBERED_MAX + 3; i++)
        link_and_end(numbered("lost", i), 7, ROSTER_END_LOST);
    for (unsigned i = 0; i < ROSTER_PARTED_MAX + 3; i++)
        link_and_end(numbered("parted", i), 7, ROSTER_END_INTENDED);
    pass(0);
    assert_int_equal(roster->count, 1 + ROSTER_REMEMBERED_MAX + ROSTER_PARTED_MAX);
    assert_int_equal(times_reached_in(roster->options.limits, "discovered_names"), 3);
    for (unsigned i = 0; i < 4; i++) {
        assert_int_equal(world_find(&world, numbered("lost", i)) != NULL, i == 3);
        assert_int_equal(world_find(&world, numbered("parted", i)) != NULL, i == 3);
    }
    for (unsigned i = 3; i < ROSTER_PARTED_MAX + 3; i++)
        assert_int_equal(roster_is_listed_by(world_find(&world, numbered("parted", i)), ROSTER_MEMORY, world.now_ms),
                         i >= ROSTER_PARTED_MAX + 3 - ROSTER_REMEMBERED_MAX);
}

/* A peer introduces many nodes, as it does when a node with one seed joins a large cluster. */
TEST(nodes_that_a_peer_still_has_displace_no_lost_node)
{
    link_and_end("a@h", 7, ROSTER_END_LOST);
    for (int second = 0; second < 10; second++) {
        for (unsigned i = 0; i < 2 * ROSTER_REMEMBERED_MAX; i++)
            roster_introduce(roster, numbered("n", i), 7, world.now_ms);
        pass(SECOND_MS);
    }
    assert_int_equal(world.all_gone + times_reached_in(roster->options.limits, "discovered_names"), 0);
    pass(10000);
    assert_int_equal(roster->count, ROSTER_REMEMBERED_MAX);
}

/* ---- floods ---- */

TEST(dials_are_rate_limited_and_fair)
{
    enum { NAMES = 95 };
    for (unsigned i = 0; i < NAMES; i++)
        list(GOSSIP, numbered("n", i));
    assert_int_equal(pass(SECOND_MS - 1), PER_SECOND);
    for (int second = 0; second < NAMES / PER_SECOND; second++)
        assert_int_equal(pass(SECOND_MS), PER_SECOND);
    for (unsigned i = 0; i < NAMES; i++)
        assert_true(world_find(&world, numbered("n", i))->dials > 0);
}

TEST(names_that_were_linked_come_first)
{
    for (unsigned i = 0; i < 3 * PER_SECOND; i++)
        list(GOSSIP, numbered("forged", i));
    list(GOSSIP, "a@h");
    assert_int_equal(pass(0), PER_SECOND);
    assert_int_equal(world.seen[0], 0);
    world_connect(&world, "a@h"); /* The node a@h has dialled this node. */
    world_connect(&world, NULL);
    assert_int_equal(pass(SECOND_MS), PER_SECOND);
    assert_int_equal(world.seen[0], 1);
}

TEST(strangers_that_never_answer_leave_dials_for_the_others)
{
    for (unsigned i = 0; i < 1000; i++)
        list(GOSSIP, numbered("forged", i));
    for (; world.now_ms < START_MS + 30000; world.now_ms += SECOND_MS)
        roster_run(roster, world.now_ms);
    assert_int_equal(world.all_seen, ROSTER_STRANGERS_MAX);
    list(CONFIGURED, "a@h");
    (void)roster_dial_failed(roster, "forged0@h", &(struct net_reason){.why = NET_TIMEOUT}, world.now_ms);
    roster_run(roster, world.now_ms);
    assert_int_equal(world.all_seen, ROSTER_STRANGERS_MAX + 2);
}

TEST(a_full_table_evicts_only_untrusted_names)
{
    link_and_end("a@h", 7, ROSTER_END_LOST);
    assert_int_equal(list(CONFIGURED, "b@h"), ROSTER_LISTED);
    for (unsigned i = 0; i < ROSTER_MAX - 2; i++)
        assert_int_equal(list_until(GOSSIP, numbered("forged", i), world.now_ms + 1000 + i), ROSTER_LISTED);
    for (unsigned i = 0; i < 2 * ROSTER_MAX; i++)
        assert_int_equal(list_until(GOSSIP, numbered("more", i), world.now_ms + 10000 + i), ROSTER_EVICTED);
    assert_int_equal(roster->count, ROSTER_MAX);
    pass(0);
    assert_int_equal(world.seen[0] + world.seen[1], 2);
}

TEST(a_full_table_counts_its_evictions)
{
    for (unsigned i = 0; i <= ROSTER_MAX; i++)
        list_until(GOSSIP, numbered("n", i), i < ROSTER_MAX ? ROSTER_FOREVER : START_MS + 1);
    assert_int_equal(times_reached_in(roster->options.limits, "discovered_names"), 1);
    pass(SECOND_MS); /* Removes the name that has expired. */
    assert_int_equal(list(GOSSIP, "more@h"), ROSTER_LISTED);
    assert_int_equal(times_reached_in(roster->options.limits, "discovered_names"), 1);
    record_recovery("discovered_names");
}

TEST(a_table_of_configured_names_takes_others_only_in_their_place)
{
    for (unsigned i = 0; i < ROSTER_MAX; i++)
        assert_int_equal(list(CONFIGURED, numbered("n", i)), ROSTER_LISTED);
    assert_int_equal(list(GOSSIP, "more@h"), ROSTER_FULL);
    assert_int_equal(list(GOSSIP, "n7@h"), ROSTER_LISTED);
    roster_unlist(roster, CONFIGURED, 0, world.now_ms);
    assert_int_equal(list(CONFIGURED, "more@h"), ROSTER_EVICTED);
}

/* ---- failures ---- */

static const struct net_reason silence = {.why = NET_HOST, .error = -ETIMEDOUT};
static const struct net_reason down = {.why = NET_UNKNOWN};
static const struct net_reason refusal = {
    .why = NET_HANDSHAKE, .mismatch = true, .serving_state = HANDSHAKE_ESTABLISHED};

TEST(each_failure_has_one_verdict)
{
    static const struct {
        struct net_reason reason;
        enum dial_verdict verdict;
    } cases[] = {
        {{.why = NET_UNRESOLVED, .error = UV_EAI_NONAME}, DIAL_NO_HOST},
        {{.why = NET_UNRESOLVED, .error = UV_EAI_NODATA}, DIAL_NO_HOST},
        {{.why = NET_UNKNOWN}, DIAL_DOWN},
        {{.why = NET_HOST, .error = -ECONNREFUSED}, DIAL_DOWN},
        {{.why = NET_UNREACHED, .error = -ECONNREFUSED, .registered = true}, DIAL_DOWN},
        {{.why = NET_HANDSHAKE, .connected = true}, DIAL_CLOSED},
        {{.why = NET_HOST, .error = -ETIMEDOUT}, DIAL_SILENT},
        {{.why = NET_HOST, .error = -EHOSTUNREACH}, DIAL_SILENT},
        {{.why = NET_UNREACHED, .error = -ENETUNREACH}, DIAL_SILENT},
        {{.why = NET_TIMEOUT, .error = -ETIMEDOUT}, DIAL_SILENT},
        {{.why = NET_UNRESOLVED, .error = UV_EAI_AGAIN}, DIAL_UNASKED},
        {{.why = NET_DESCRIPTORS, .error = -EMFILE}, DIAL_UNASKED},
        {{.why = NET_FULL}, DIAL_UNASKED},
        {{.why = NET_TIMEOUT, .registered = true}, DIAL_HUNG},
        {{.why = NET_TIMEOUT, .connected = true}, DIAL_HUNG},
        {{.why = NET_UNREACHED, .error = -EHOSTUNREACH, .registered = true}, DIAL_HUNG},
        {{.why = NET_HANDSHAKE, .mismatch = true}, DIAL_REFUSED},
        {{.why = NET_HANDSHAKE, .other_host = true}, DIAL_REFUSED},
        {{.why = NET_HANDSHAKE, .other_host = true, .is_self = true}, DIAL_SELF},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        if (verdict_of(&cases[i].reason) != cases[i].verdict)
            fail_msg("case %zu has the verdict %d", i, verdict_of(&cases[i].reason));
}

TEST(a_name_is_absent_since_its_first_failure_until_it_is_linked)
{
    list(GOSSIP, "a@h");
    const struct roster_peer *a = world_find(&world, "a@h");
    assert_true(roster_dial_failed(roster, "stranger@h", &down, world.now_ms));
    assert_true(roster_is_absent(roster, a, world.now_ms) && !roster_is_expected(roster, a, world.now_ms));
    assert_int_equal(a->failure.verdict, DIAL_NO_FAILURE);
    (void)fail_next(silence);
    (void)fail_next(refusal);
    assert_string_equal(a->failure.why, net_reason_text(&refusal));
    assert_true(a->failure.since_ms == START_MS && a->failure.verdict == DIAL_REFUSED && !a->is_trusted);
    world_connect(&world, "a@h");
    assert_false(roster_is_absent(roster, a, world.now_ms));
    world_connect(&world, NULL);
    assert_true(roster_is_absent(roster, a, world.now_ms));
    assert_true(a->failure.verdict == DIAL_NO_FAILURE && a->refusal.why == NULL && a->is_trusted);
}

TEST(only_a_node_that_stays_down_ends_its_refusal)
{
    static const struct net_reason unproven[] = {{.why = NET_HOST, .error = -ETIMEDOUT},
                                                 {.why = NET_UNREACHED, .error = -EHOSTUNREACH},
                                                 {.why = NET_UNRESOLVED, .error = UV_EAI_AGAIN},
                                                 {.why = NET_TIMEOUT, .registered = true}};
    list(CONFIGURED, "a@h");
    const struct roster_peer *a = world_find(&world, "a@h");
    (void)fail_next(silence);
    (void)fail_next(refusal);
    assert_true(a->refusal.overrules);
    for (size_t i = 0; i < 100; i++)
        (void)fail_next(unproven[i % 4]);
    (void)fail_next(down);
    const uint64_t down_ms = world.now_ms;
    while (a->refusal.why != NULL)
        (void)fail_next(down);
    assert_in_range(world.now_ms - down_ms, 3000, 4000);
    (void)fail_next(refusal);
    /* The refusing cluster is younger than this node, so it does not overrule it. */
    assert_true(a->refusal.why != NULL && !a->refusal.overrules);
}

TEST(a_refusal_is_binding_only_if_the_node_may_have_the_same_cookie)
{
    static const struct {
        enum refusal refusal;
        bool needs_plain, is_binding;
    } cases[] = {
        {REFUSAL_NO_TLS, true, true},
        {REFUSAL_DIGEST, false, false},
        {REFUSAL_OWN_NAME_IN_USE, false, true},
        {REFUSAL_NO_TLS, false, false}, /* This node has a certificate. */
    };
    list(CONFIGURED, "a@h");
    const struct roster_peer *a = world_find(&world, "a@h");
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct net_reason reason = refusal;
        reason.refusal = cases[i].refusal;
        reason.needs_plain = cases[i].needs_plain;
        (void)fail_next(reason);
        assert_non_null(a->refusal.why);
        assert_int_equal(a->refusal.is_binding, cases[i].is_binding);
    }
}

TEST(repeated_failures_are_logged_once_a_minute)
{
    unsigned lines = 0;
    list(CONFIGURED, "a@h");
    while (world.now_ms < START_MS + 10 * MINUTE_MS)
        lines += fail_next(world.now_ms % 2 ? down : silence);
    assert_in_range(lines, 10, 11);
    assert_true(fail_next(refusal));
    assert_false(fail_next(refusal));
    /* A failure of a dial that mesh_connect made is always logged. */
    assert_true(roster_dial_failed(roster, "a@h", &refusal, world.now_ms));
    link_and_end("a@h", 7, ROSTER_END_INTENDED);
    assert_false(fail_next(down));
    roster_unlist(roster, CONFIGURED, 0, world.now_ms);
    link_and_end("a@h", 7, ROSTER_END_LOST);
    lines = 0;
    for (int i = 0; i < 1000; i++)
        lines += fail_next(silence);
    assert_int_equal(lines, 1);
}

/* ---- random events ---- */

enum { MODEL_NAMES = 6 };

/* The test's own model of the state of one name. */
struct model {
    bool is_linked, is_listed, is_remembered, is_parted;
    uint64_t dial_ends_ms; /* The time at which the current dial ends, or 0 if there is none. */
    uint64_t idle_ms;      /* The time since which the name has been waiting for a dial. */
};

static struct model models[MODEL_NAMES];

static void on_model_dial(void *context, const char *name, struct net_dial_options options)
{
    struct model *m = &models[name[1] - '0'];
    assert_true(!m->is_linked && m->dial_ends_ms == 0 && (m->is_listed || m->is_remembered));
    assert_int_equal(options.creation, m->is_listed || m->is_parted ? 0 : 7);
    assert_int_equal(options.predecessor, m->is_listed ? 0 : 7);
    m->dial_ends_ms = world.now_ms + 1 + world_random(context) % 2 * (world_random(context) % 7000);
}

static void change_at_random(struct model *m, unsigned i)
{
    const char *name = numbered("n", i);
    const struct roster_listing listing = {.source = CONFIGURED, .group = (uint8_t)i, .until_ms = ROSTER_FOREVER};
    if (world_random(&world) % 2) {
        m->is_listed = !m->is_listed;
        if (m->is_listed)
            roster_list(roster, mesh_str(name), &listing, world.now_ms);
        else
            roster_unlist(roster, CONFIGURED, listing.group, world.now_ms);
    } else if (m->is_linked) {
        const enum roster_end end = (enum roster_end)(world_random(&world) % 3);
        *m = (struct model){.is_listed = m->is_listed,
                            .is_remembered = end != ROSTER_END_OTHER,
                            .is_parted = end == ROSTER_END_INTENDED,
                            .idle_ms = world.now_ms};
        roster_link_down(roster, name, 7, end, world.now_ms);
    } else {
        *m = (struct model){.is_linked = true, .is_listed = m->is_listed};
        roster_link_up(roster, name, world.now_ms);
    }
}

/* Only listed and remembered names are dialled, one dial at a time. A listed one never waits for more than a second,
 * and a remembered one never for more than two. */
TEST(wanted_names_never_wait_long)
{
    for (uint64_t seed = 1; seed <= random_seeds(20); seed++) {
        tear_down(state);
        set_up(state);
        memset(models, 0, sizeof models);
        world.random = seed;
        roster->options.dial = on_model_dial;
        for (; world.now_ms < START_MS + 10 * MINUTE_MS; world.now_ms += 10) {
            for (unsigned i = 0; i < MODEL_NAMES; i++) {
                struct model *m = &models[i];
                const bool was_listed = m->is_listed;
                if (world_random(&world) % 3000 == 0)
                    change_at_random(m, i);
                if (m->is_linked || m->dial_ends_ms != 0 || !(m->is_listed || m->is_remembered) ||
                    was_listed != m->is_listed)
                    m->idle_ms = world.now_ms;
                if (m->dial_ends_ms != 0 && m->dial_ends_ms <= world.now_ms) {
                    m->dial_ends_ms = 0;
                    (void)roster_dial_failed(roster, numbered("n", i), &silence, world.now_ms);
                }
                if (world.now_ms - m->idle_ms > (m->is_listed ? SECOND_MS : 2 * SECOND_MS) + 10)
                    fail_msg("seed %u: n%u is not dialled", (unsigned)seed, i);
            }
            roster_run(roster, world.now_ms);
        }
    }
}
