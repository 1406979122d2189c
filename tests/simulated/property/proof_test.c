/* Tests of the rule by which nodes prove that they share a database, on random schedules of a model. */

#include "simulated/property/proof_world.h"
#include "support/check.h"
#include "support/random.h"

#define EXPECT(w, condition)                                                                                           \
    do {                                                                                                               \
        if (!(condition))                                                                                              \
            fail_msg("seed %llu: %s", (unsigned long long)(w)->seed, #condition);                                      \
    } while (0)

enum { SETTLE_MS = 3000, CEDE_MS = 6000, RETURN_MAX_MS = 90000 };

static void play(void (*scenario)(struct model *w))
{
    for (uint64_t seed = 1; seed <= random_seeds(20); seed++) {
        struct model *w = model_create(seed, 2 + (uint32_t)(seed % 4));
        scenario(w);
        model_destroy(w);
    }
}

/* Expects the nodes that are connected to `database`, or would connect to it, to serve all shards. */
static void expect_served_from(struct model *w, enum model_database_name database)
{
    uint32_t held = 0;
    for (uint32_t i = 0; i < w->count; i++) {
        if (w->nodes[i].cluster == NULL)
            continue;
        const bool serves = w->nodes[i].address == database;
        EXPECT(w, model_trust(w, i) == (serves ? CLUSTER_TRUSTED : CLUSTER_REFUTED));
        EXPECT(w, (model_held(w, i) > 0) == serves);
        held += model_held(w, i);
    }
    EXPECT(w, held == MODEL_SHARDS);
}

/* Starts the first `count` nodes on the original database, and copies that database while they run. */
static void start_and_copy(struct model *w, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        model_start(w, i, ORIGINAL, count > 1);
        model_link_to_all(w, i);
        model_wait(w, model_random(w, 40));
    }
    model_wait(w, SETTLE_MS);
    expect_served_from(w, ORIGINAL);
    w->databases[COPY] = w->databases[ORIGINAL];
    model_wait(w, 200);
    for (uint32_t i = 0; i < count; i++)
        w->nodes[i].releases = 0;
}

static void expect_no_shard_moved(struct model *w)
{
    for (uint32_t i = 0; i < w->count; i++)
        EXPECT(w, w->nodes[i].releases == 0 && !w->nodes[i].was_refuted);
}

/* Waits until the nodes that have ceded their shards have them again. Returns whether there were any. */
static bool await_returns(struct model *w)
{
    const uint64_t began_ms = w->now_ms;
    uint32_t cessions = 0;
    for (uint32_t i = 0; i < w->count; i++) {
        cessions += w->nodes[i].notes[CLUSTER_NOTE_CEDED];
        while (cluster_has_ceded(w->nodes[i].cluster, mesh_str("bank"))) {
            EXPECT(w, w->now_ms < began_ms + RETURN_MAX_MS);
            model_wait(w, 500);
        }
    }
    if (cessions > 0)
        model_wait(w, SETTLE_MS);
    return cessions > 0;
}

static void join_with_a_copy(struct model *w)
{
    const uint32_t last = w->count - 1;
    start_and_copy(w, last);
    w->replicates = model_random(w, 2) == 0;
    model_start(w, last, COPY, true);
    model_link_to_all(w, last);
    model_wait(w, 2 * SETTLE_MS);
    expect_served_from(w, ORIGINAL);
    EXPECT(w, w->nodes[last].holds == 0 && w->nodes[last].notes[CLUSTER_NOTE_DISAGREE] == 1);
    EXPECT(w, w->nodes[0].releases == 0 && w->nodes[0].notes[CLUSTER_NOTE_DISAGREE] == 1);

    for (uint32_t i = 0; i < last; i++)
        model_unlink(w, i, last);
    model_wait(w, SETTLE_MS);
    EXPECT(w, w->nodes[last].holds == 0);

    model_link_to_all(w, last);
    model_redirect(w, last, ORIGINAL);
    model_wait(w, 2 * SETTLE_MS);
    expect_served_from(w, ORIGINAL);
    EXPECT(w, w->answers[COPY] == 0 && w->nodes[last].notes[CLUSTER_NOTE_PROVEN] == 1);
}

TEST(a_node_with_a_copy_gets_nothing_until_it_has_the_original)
{
    play(join_with_a_copy);
}

static void meet_after_serving_a_copy(struct model *w)
{
    const uint32_t last = w->count - 1;
    start_and_copy(w, last);
    model_start(w, last, COPY, false);
    model_wait(w, 500);
    EXPECT(w, model_held(w, last) == MODEL_SHARDS);
    model_link_to_all(w, last);
    model_wait(w, 50); /* This is long enough for a hello to arrive. */
    w->answers[COPY] = 0;
    model_wait(w, SETTLE_MS);
    expect_served_from(w, ORIGINAL);
    EXPECT(w, w->answers[COPY] == 0);
}

TEST(a_node_that_started_alone_with_a_copy_gives_way)
{
    play(meet_after_serving_a_copy);
}

static void reconnect_to_a_copy(struct model *w)
{
    start_and_copy(w, w->count);
    const uint32_t stays = model_random(w, w->count), moves = (stays + 1) % w->count;
    w->nodes[stays].is_idle = model_random(w, 2) == 0;
    w->replicates = model_random(w, 2) == 0;
    if (model_random(w, 2) == 0)
        w->databases[COPY] = w->databases[ORIGINAL]; /* The copy is so recent that no commit is missing in it. */
    for (uint32_t i = 0; i < w->count; i++)
        if (i == moves || (i != stays && model_random(w, 2) == 0))
            model_redirect(w, i, COPY);
    model_wait(w, SETTLE_MS);
    expect_served_from(w, ORIGINAL);
    EXPECT(w, w->answers[COPY] == 0);
}

TEST(a_node_that_stays_wins_over_all_that_reconnect_to_a_copy)
{
    play(reconnect_to_a_copy);
}

static void reconnect_to_a_copy_during_a_partition(struct model *w)
{
    start_and_copy(w, w->count);
    const uint32_t moves = model_random(w, w->count);
    for (uint32_t i = 0; i < w->count; i++)
        model_unlink(w, moves, i);
    model_redirect(w, moves, COPY);
    model_wait(w, 1000);
    model_link_to_all(w, moves);
    model_wait(w, 50);
    w->answers[COPY] = 0;
    model_wait(w, SETTLE_MS);
    expect_served_from(w, ORIGINAL);
    EXPECT(w, w->answers[COPY] == 0);
}

TEST(a_reconnect_during_a_partition_is_proven_afterwards)
{
    play(reconnect_to_a_copy_during_a_partition);
}

/* A pooler can lead a connection to another server without a reconnect. */
static void meet_again_without_a_reconnect(struct model *w)
{
    start_and_copy(w, 2);
    model_unlink(w, 0, 1);
    w->nodes[1].address = w->nodes[1].database = COPY;
    model_wait(w, 500);
    model_link(w, 0, 1);
    model_wait(w, SETTLE_MS);
    expect_served_from(w, model_trust(w, 0) == CLUSTER_TRUSTED ? ORIGINAL : COPY);
}

TEST(nodes_that_meet_again_repeat_the_proof)
{
    play(meet_again_without_a_reconnect);
}

/* The original database is down for up to 8 s, and some nodes connect to the copy meanwhile. */
static void restart_the_original(struct model *w)
{
    start_and_copy(w, w->count);
    const uint32_t stays = model_random(w, w->count), moves = (stays + 1) % w->count;
    w->databases[ORIGINAL].is_down = true;
    for (uint32_t i = 0; i < w->count; i++)
        model_redirect(w, i, i == moves || (i != stays && model_random(w, 2) == 0) ? COPY : ORIGINAL);
    model_wait(w, model_random(w, 8000));
    w->databases[ORIGINAL].is_down = false;
    model_wait(w, 2 * SETTLE_MS);
    expect_served_from(w, ORIGINAL);
    EXPECT(w, w->answers[COPY] == 0);
}

TEST(an_outdated_copy_does_not_win_while_the_original_is_down)
{
    play(restart_the_original);
}

/* The primary dies or freezes, and the nodes reach the promoted standby up to 3 s apart. */
static void fail_over(struct model *w)
{
    start_and_copy(w, w->count);
    if (model_random(w, 4) > 0) /* the standby is synchronous */
        w->databases[COPY] = w->databases[ORIGINAL];
    *(model_random(w, 2) == 0 ? &w->databases[ORIGINAL].is_down : &w->databases[ORIGINAL].is_frozen) = true;
    for (uint32_t i = 1; i < w->count; i++)
        w->nodes[i].is_idle = model_random(w, 2) == 0;
    const uint64_t failed_ms = w->now_ms;
    uint32_t prompt = 0; /* the number of nodes that reconnect too soon to give up their shards */
    for (uint32_t i = 0; i < w->count; i++) {
        model_wait(w, model_random(w, 3000));
        model_redirect(w, i, COPY);
        prompt += w->now_ms < failed_ms + CEDE_MS;
    }
    model_wait(w, 2000);
    for (uint32_t i = 0; i < w->count; i++)
        EXPECT(w, model_trust(w, i) == CLUSTER_TRUSTED && !w->nodes[i].was_refuted);
    for (uint32_t i = 0; i < prompt; i++)
        EXPECT(w, w->nodes[i].notes[CLUSTER_NOTE_CEDED] == 0);
    if (!await_returns(w))
        expect_no_shard_moved(w);
    expect_served_from(w, COPY);
}

TEST(a_failover_ends_with_all_nodes_proven)
{
    play(fail_over);
}

static void fail_over_without_one_node(struct model *w)
{
    start_and_copy(w, w->count);
    w->databases[COPY] = w->databases[ORIGINAL];
    w->databases[ORIGINAL].is_frozen = true;
    for (uint32_t i = 1; i < w->count; i++)
        model_redirect(w, i, COPY);
    model_wait(w, 6000);
    EXPECT(w, model_trust(w, 1) == (w->count > 2 ? CLUSTER_TRUSTED : CLUSTER_PENDING));
    EXPECT(w, w->nodes[1].notes[CLUSTER_NOTE_PROVING] == (w->count == 2));
    w->databases[ORIGINAL].is_frozen = false;
    w->answers[ORIGINAL] = 0;
    model_wait(w, SETTLE_MS);
    expect_served_from(w, w->count > 2 ? COPY : ORIGINAL);
    EXPECT(w, w->answers[w->count > 2 ? ORIGINAL : COPY] == 0);
}

TEST(only_a_majority_goes_on_without_a_stalled_node)
{
    play(fail_over_without_one_node);
}

/* All nodes but the first lose their route to the database, or freeze. */
static void disable_peers(struct model *w)
{
    for (uint32_t i = 1; i < w->count; i++) {
        w->nodes[i].is_idle = model_random(w, 2) == 0;
        if (model_random(w, 2) == 0)
            w->nodes[i].is_frozen = true;
        else
            model_redirect(w, i, DISCONNECTED);
    }
}

static void enable_peers(struct model *w, enum model_database_name database)
{
    for (uint32_t i = 1; i < w->count; i++) {
        w->nodes[i].is_frozen = false;
        model_redirect(w, i, database);
    }
}

static void reconnect_among_disabled_peers(struct model *w)
{
    start_and_copy(w, w->count);
    w->is_standby = model_random(w, 2) == 0;
    const enum model_database_name database = w->is_standby ? COPY : ORIGINAL;
    disable_peers(w);
    model_wait(w, model_random(w, 2) * 5000);
    w->databases[COPY] = w->databases[ORIGINAL];
    model_redirect(w, 0, database);
    model_wait(w, 6500);
    EXPECT(w, model_trust(w, 0) == CLUSTER_TRUSTED);
    model_redirect(w, 0, database);
    model_wait(w, 600);
    EXPECT(w, model_trust(w, 0) == CLUSTER_TRUSTED);
    enable_peers(w, database);
    model_wait(w, SETTLE_MS);
    for (uint32_t i = 0; i < w->count; i++)
        EXPECT(w, model_trust(w, i) == CLUSTER_TRUSTED && !w->nodes[i].was_refuted);
    EXPECT(w, w->nodes[0].notes[CLUSTER_NOTE_CEDED] == 0);
    if (!await_returns(w))
        expect_no_shard_moved(w);
    expect_served_from(w, database);
}

TEST(disabled_peers_do_not_stop_a_node_that_finds_its_database_again)
{
    play(reconnect_among_disabled_peers);
}

/* The copy is a dump that has all commits of the node, or a physical copy that lacks some. */
static void find_a_copy_among_disabled_peers(struct model *w)
{
    start_and_copy(w, w->count);
    w->is_standby = model_random(w, 2) == 0;
    disable_peers(w);
    if (!w->is_standby)
        w->databases[COPY] = w->databases[ORIGINAL];
    for (int n = 0; n < 2; n++) {
        model_redirect(w, 0, COPY);
        model_wait(w, 6500);
        EXPECT(w, model_trust(w, 0) == CLUSTER_PENDING);
    }
    EXPECT(w, w->answers[COPY] == 0 && w->nodes[0].notes[CLUSTER_NOTE_PROVING] == 1);
}

TEST(a_node_that_may_have_found_a_copy_waits_for_disabled_peers)
{
    play(find_a_copy_among_disabled_peers);
}

/* The former primary recovers just when the nodes that have failed over cannot write. */
static void recover_after_being_outvoted(struct model *w)
{
    start_and_copy(w, w->count);
    w->is_standby = true;
    w->databases[COPY] = w->databases[ORIGINAL];
    w->databases[ORIGINAL].is_frozen = true;
    enable_peers(w, COPY);
    model_wait(w, 6000);
    EXPECT(w, model_trust(w, 1) == CLUSTER_TRUSTED);
    w->databases[COPY].is_frozen = true;
    model_wait(w, 14000);
    w->databases[ORIGINAL].is_frozen = false;
    w->answers[ORIGINAL] = 0;
    model_wait(w, SETTLE_MS);
    EXPECT(w, w->answers[ORIGINAL] == 0);
}

TEST(an_outvoted_node_does_not_go_on_alone)
{
    play(recover_after_being_outvoted);
}

static void split_evenly(struct model *w)
{
    start_and_copy(w, 2);
    w->databases[COPY] = w->databases[ORIGINAL];
    model_redirect(w, 0, ORIGINAL);
    model_redirect(w, 1, COPY);
    model_wait(w, 6000);
    EXPECT(w, model_trust(w, 0) == CLUSTER_PENDING && model_trust(w, 1) == CLUSTER_PENDING);
    EXPECT(w, w->nodes[0].notes[CLUSTER_NOTE_PROVING] == 1);
    model_stop(w, 1);
    model_wait(w, 500);
    expect_served_from(w, ORIGINAL);
}

TEST(a_tie_waits_until_one_side_stops)
{
    play(split_evenly);
}

static void disturb(struct model *w)
{
    const uint32_t i = model_random(w, w->count), j = model_random(w, w->count);
    const enum model_database_name database = model_random(w, 3) == 0 ? COPY : ORIGINAL;
    switch (model_random(w, 8)) {
    case 0:
        model_stop(w, i);
        model_start(w, i, database, model_random(w, 2) == 0);
        break;
    case 1:
        model_unlink(w, i, j);
        break;
    case 2:
    case 3:
        model_link_to_all(w, i);
        break;
    case 4:
        w->databases[database].is_down = model_random(w, 3) == 0;
        break;
    case 5:
        w->databases[database].is_frozen = model_random(w, 3) == 0;
        break;
    default:
        model_redirect(w, i, database);
        break;
    }
}

/* One node is restarted afterwards, because the faults may have ended all that were not refuted. */
static void recover_from_random_faults(struct model *w)
{
    start_and_copy(w, w->count);
    for (int n = 0; n < 30; n++) {
        disturb(w);
        model_wait(w, model_random(w, 3) == 0 ? model_random(w, 2000) : model_random(w, 60));
    }
    for (int d = 0; d < MODEL_DATABASES; d++)
        w->databases[d].is_down = w->databases[d].is_frozen = false;
    model_stop(w, 0);
    model_start(w, 0, ORIGINAL, true);
    for (uint32_t i = 0; i < w->count; i++)
        model_link_to_all(w, i);
    model_wait(w, 2 * SETTLE_MS);
    memset(w->answers, 0, sizeof w->answers);
    model_wait(w, 1000);
    EXPECT(w, w->answers[ORIGINAL] == 0 || w->answers[COPY] == 0);
    for (uint32_t i = 0; i < w->count; i++)
        model_redirect(w, i, ORIGINAL);
    model_wait(w, 2 * SETTLE_MS);
    for (uint32_t i = 0; i < w->count; i++)
        EXPECT(w, model_trust(w, i) == CLUSTER_TRUSTED);
    (void)await_returns(w);
}

TEST(random_faults_end_with_one_database)
{
    play(recover_from_random_faults);
}

TEST(the_cost_is_linear)
{
    struct model *w = model_create(1, (uint32_t)rounds_of(24, MODEL_NODES));
    for (uint32_t i = 0; i < w->count; i++) {
        model_start(w, i, ORIGINAL, true);
        model_link_to_all(w, i);
    }
    model_wait(w, SETTLE_MS);
    expect_served_from(w, ORIGINAL);
    /* A node may ask for a proof before it knows the earliest node. */
    assert_in_range(w->requests, w->count - 1, 6 * w->count);
    assert_in_range(w->accesses, w->count, 8 * w->count);

    w->requests = w->accesses = 0;
    for (uint32_t i = 0; i < w->count; i++)
        model_redirect(w, i, ORIGINAL);
    model_wait(w, 1000);
    expect_served_from(w, ORIGINAL);
    assert_in_range(w->requests, w->count, 8 * w->count);
    assert_in_range(w->accesses, w->count, 12 * w->count);

    w->requests = w->accesses = 0;
    for (uint32_t i = 0; i < w->count; i++) {
        w->nodes[i].is_idle = i > 0; /* the others learn of the restart only when they are asked */
        model_redirect(w, i, ORIGINAL);
    }
    model_wait(w, SETTLE_MS);
    expect_served_from(w, ORIGINAL);
    assert_in_range(w->accesses, w->count, 25 * w->count);

    w->requests = w->accesses = 0;
    model_stop(w, 0);
    model_wait(w, SETTLE_MS);
    assert_int_equal(w->accesses, 0);
    model_destroy(w);
}
