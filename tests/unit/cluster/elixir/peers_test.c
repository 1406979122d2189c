/* Tests of the capability exchange with Elixir Mesh nodes, which replay each of its races on a logical clock. */
#include "unit/cluster/elixir/world.h"

#include <stdio.h>
#include <string.h>

#include "cluster/elixir/state.h"

static void set_entry(struct world *w, char peer, char node, const char *capabilities)
{
    snprintf(world_entry(w, peer, node), 8, "%s", capabilities);
}

/* Lets the cluster converge, and discards the effects and notes that were recorded meanwhile. */
static void settle(struct world *w)
{
    struct elixir_note note;
    world_wait(w, 60000);
    w->effects[0] = '\0';
    while (elixir_take_note(w->elixir, &note))
        ;
}

/* Sets up a converged cluster in which the peers x and y and this node all have the capability g. */
static struct world *share(void **state)
{
    struct world *w = *state;
    for (const char *peer = "xy"; *peer != '\0'; peer++) {
        set_entry(w, *peer, 'x', "g");
        set_entry(w, *peer, 'y', "g");
        world_peer(w, *peer)->connected[0] = *peer == 'x' ? 'y' : 'x';
        world_up(w, *peer, true);
        world_update(w, *peer, *peer, "g");
    }
    world_own(w, "g:axy");
    settle(w);
    assert_int_equal(elixir_count(w->elixir)->differing, 0);
    return w;
}

/* Checks that `bits` has exactly the shards with shard % nodes == at or, if `owned` is false, exactly the others. */
static void assert_shards(const uint64_t *bits, uint32_t nodes, uint32_t at, bool owned)
{
    for (uint32_t s = 0; s < ELIXIR_SHARDS; s++)
        assert_int_equal(bits[s / 64] >> s % 64 & 1, (s % nodes == at) == owned);
}

static void assert_note(struct world *w, enum elixir_note_kind kind, const char *peer, const char *text)
{
    struct elixir_note note;
    assert_true(elixir_take_note(w->elixir, &note));
    assert_int_equal(note.kind, kind);
    assert_string_equal(note.peer, peer);
    assert_string_equal(note.text, text);
}

FIXTURE(world_begin, world_end)

/* ---- finding Elixir Mesh ----------------------------------------------------------------------------------------- */

TEST(probes_begin_with_the_first_capability)
{
    struct world *w = *state;
    assert_false(elixir_has_peers(w->elixir));
    world_up(w, 'x', false);
    assert_true(elixir_has_peers(w->elixir));
    world_wait(w, 60000);
    assert_int_equal(w->probes, 0);
    elixir_set_own(w->elixir, NULL, 0, true, 0, w->now_ms); /* Only another C node has a capability. */
    assert_int_equal(w->probes, 1);
}

TEST(former_capabilities_are_bounded)
{
    struct world *w = *state;
    char views[32];
    for (int i = 0; i < 2 * ELIXIR_CAPABILITIES_MAX; i++) {
        snprintf(views, sizeof views, "c%d:a", i);
        world_own(w, views);
    }
    assert_null(w->elixir->own->next);
}

TEST(probes_back_off_until_mesh_starts)
{
    struct world *w = *state;
    world_own(w, "g:a m:a");
    world_up(w, 'x', false);
    world_wait(w, 60000);
    assert_in_range(w->probes, 10, 22); /* Seven probes come at first, then one every five seconds. */
    world_peer(w, 'x')->runs = true;
    world_wait(w, PROBE_MAX_MS + 300);
    world_expect(w, "x: a has gm; ");
}

TEST(a_message_from_the_peer_shortens_the_wait)
{
    struct world *w = *state;
    world_own(w, "g:a");
    for (const char *peer = "xyz"; *peer != '\0'; peer++)
        world_up(w, *peer, false);
    world_wait(w, 12000);
    for (const char *peer = "xyz"; *peer != '\0'; peer++)
        world_peer(w, *peer)->runs = true;
    elixir_handle_lookup(w->elixir, mesh_str("x@h"), w->now_ms);
    world_update(w, 'y', 'y', "");
    world_wait(w, 300);
    world_expect(w, "y: a has g; x: a has g; ");
}

TEST(an_unanswered_call_times_out)
{
    struct world *w = *state;
    world_own(w, "g:a");
    world_peer(w, 'x')->frozen = true;
    world_up(w, 'x', true);
    world_wait(w, 6000);
    assert_int_equal(w->probes, 2);
    world_peer(w, 'x')->frozen = false; /* The answer to the first probe now arrives late, and is ignored. */
    world_wait(w, 400);
    world_expect(w, "x: a has g; ");
}

TEST(a_peer_may_stop_mesh)
{
    struct world *w = share(state);
    world_peer(w, 'x')->runs = false;
    world_wait(w, CHECKUP_MAX_MS);
    assert_string_equal(w->heard, "x: ");
    memset(world_peer(w, 'x')->table, 0, sizeof world_peer(w, 'x')->table);
    set_entry(w, 'y', 'x', "");
    world_own(w, "g:ay");
    settle(w);
    world_peer(w, 'x')->runs = true;
    world_wait(w, PROBE_MAX_MS + 1000);
    assert_string_equal(world_entry(w, 'x', 'a'), "g");
    assert_string_equal(world_entry(w, 'x', 'y'), "g");
}

/* ---- updates from peers ------------------------------------------------------------------------------------------ */

TEST(capabilities_wait_for_the_settings)
{
    static const struct {
        const char *settings;
        uint32_t shards;
    } cases[] = {{"[]", 4096},
                 {":what", 4096},
                 {"[other: 1, shards: 1000]", 1000},
                 {"[hash_strategy: Mesh.Shards.HashStrategy.EventualConsistency, shards: 65536]", 65536},
                 {"[shards: 65537]", 0},
                 {"[shards: :many]", 0},
                 {"[shards: 1024, hash_strategy: MyApp.Ring]", 0}};
    struct world *w = *state;
    world_own(w, "g:a");
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        *world_peer(w, 'x') = (struct world_peer){.frozen = true, .settings = cases[i].settings};
        set_entry(w, 'x', 'x', "mn");
        w->heard_count = 0;
        world_up(w, 'x', true);
        world_update(w, 'x', 'x', "m");
        world_update(w, 'x', 'x', "mn");
        world_wait(w, 12000);
        assert_int_equal(w->heard_count, 0);
        world_peer(w, 'x')->frozen = false;
        world_wait(w, 100);
        assert_string_equal(w->heard, "x: mn");
        assert_int_equal(w->heard_shards, cases[i].shards);
        assert_int_equal(w->effects[0] != '\0', cases[i].shards == 4096);
        world_wait(w, UNUSUAL_MS);
        world_expect(w, "x: a has g; ");
        world_down(w, 'x');
    }
}

TEST(a_second_hand_update_counts_until_the_first_hand_one)
{
    struct world *w = *state;
    world_up(w, 'x', true);
    world_up(w, 'y', true);
    set_entry(w, 'x', 'x', "mn");
    world_update(w, 'y', 'x', "o");
    assert_string_equal(w->heard, "x: o");
    world_update(w, 'x', 'x', "mn");
    world_update(w, 'y', 'x', "");
    assert_string_equal(w->heard, "x: mn");
    assert_int_equal(elixir_count(w->elixir)->stale, 1);
    world_down(w, 'x');
    world_update(w, 'y', 'x', "o"); /* This update is ignored, because x is not connected. */
    assert_string_equal(w->heard, "x: mn");
    world_up(w, 'x', true);
    world_update(w, 'y', 'x', "p");
    assert_string_equal(w->heard, "x: p");
}

TEST(updates_about_other_nodes_are_ignored)
{
    struct world *w = *state;
    world_up(w, 'x', true);
    world_update(w, 'x', 'z', "g"); /* Node z is not connected. */
    world_update(w, 'x', 'a', "g"); /* Node a is this node itself. */
    world_update(w, 'c', 'x', "g"); /* The sender c is a C node. */
    world_update(w, 'c', 'c', "g");
    assert_int_equal(w->heard_count, 0);
    assert_int_equal(elixir_count(w->elixir)->stale, 4);
}

/* ---- announcements ----------------------------------------------------------------------------------------------- */

TEST(changes_are_announced)
{
    struct world *w = *state;
    world_own(w, "g:a");
    world_up(w, 'x', true);
    settle(w);
    world_own(w, "g:a m:a");
    world_expect(w, "x: a has gm; ");
    world_own(w, "m:a");
    world_expect(w, "x: a has m; ");
    world_own(w, "");
    world_expect(w, "x: a has none; ");
    world_up(w, 'y', true);
    world_update(w, 'y', 'y', "");
    world_wait(w, 60000);
    world_expect(w, "");
}

TEST(an_update_that_fails_is_repeated)
{
    struct world *w = *state;
    world_own(w, "g:a");
    world_peer(w, 'x')->fails = "update_capabilities_from_remote";
    world_up(w, 'x', true);
    world_wait(w, 500);
    assert_note(w, ELIXIR_NOTE_FAILED, "x@h", "{:EXIT, :noproc}");
    world_peer(w, 'x')->fails = NULL;
    world_wait(w, ELIXIR_RETRY_MS);
    world_expect(w, "x: a has g; ");
    assert_int_equal(elixir_count(w->elixir)->failed, 1);
    assert_int_equal(elixir_count(w->elixir)->announced, 1);
}

/* A peer routes to the other peers as soon as it has the update, so their shard owners must already be running. */
TEST(all_owners_start_before_the_first_announcement)
{
    struct world *w = share(state);
    world_own(w, "");
    world_expect(w, "y: owners; x: owners; y: a has none; x: a has none; ");
    assert_shards(world_peer(w, 'x')->started, 2, 0, true);
    assert_shards(world_peer(w, 'y')->started, 2, 1, true);
    settle(w);
    world_peer(w, 'x')->locked = true;
    world_own(w, "g:axy");
    world_wait(w, 300);
    world_expect(w, "y: owners; ");
    world_peer(w, 'x')->locked = false;
    world_wait(w, 100);
    world_expect(w, "x: owners; y: a has g; x: a has g; ");
    assert_shards(world_peer(w, 'x')->started, 3, 1, true);
}

TEST(a_peer_delays_an_announcement_only_briefly)
{
    struct world *w = share(state);
    world_peer(w, 'x')->frozen = true;
    world_own(w, "");
    world_wait(w, PREPARE_LEAVE_MS - 100);
    world_expect(w, "y: owners; ");
    world_wait(w, 100);
    world_expect(w, "y: a has none; ");
    world_peer(w, 'x')->frozen = false;
    settle(w);
    assert_string_equal(world_entry(w, 'x', 'a'), "");
    world_peer(w, 'x')->fails = "zipwith";
    world_own(w, "g:axy");
    world_expect(w, "y: owners; y: a has g; x: a has g; ");
    assert_note(w, ELIXIR_NOTE_FAILED, "x@h", "{:EXIT, :noproc}");
}

TEST(a_leaving_node_waits_until_no_peer_routes_to_it)
{
    struct world *w = share(state);
    assert_non_null(elixir_find_dependent(w->elixir));
    world_peer(w, 'x')->deaf = true;
    world_own(w, "");
    world_wait(w, 1000);
    assert_string_equal(elixir_find_dependent(w->elixir), "x@h");
    set_entry(w, 'x', 'a', "");
    while (elixir_count(w->elixir)->differing > 0)
        world_wait(w, 100);
    assert_string_equal(elixir_find_dependent(w->elixir), "x@h"); /* A request from x may still be in transit. */
    world_wait(w, 300);
    assert_null(elixir_find_dependent(w->elixir));
}

/* The registration in progress on y has already listed this node, and would fail if this node were gone. */
TEST(a_leaving_node_waits_for_a_registration)
{
    struct world *w = share(state);
    world_peer(w, 'y')->registering = true;
    elixir_handle_registration(w->elixir, mesh_str("y@h"), w->now_ms);
    world_wait(w, 200);
    world_own(w, "");
    assert_string_equal(world_entry(w, 'y', 'a'), "");
    world_wait(w, 1000);
    assert_string_equal(elixir_find_dependent(w->elixir), "y@h");
    world_peer(w, 'y')->registering = false;
    world_wait(w, 1000);
    assert_null(elixir_find_dependent(w->elixir));
}

/* ---- check-ups --------------------------------------------------------------------------------------------------- */

TEST(checkups_become_rare_and_change_nothing)
{
    struct world *w = share(state);
    const uint64_t before = w->reads;
    w->settled = 0;
    world_wait(w, 70000);
    assert_int_equal(w->settled, 0);
    assert_int_equal(w->reads - before, 20);
    world_expect(w, "");
}

TEST(this_nodes_entry_is_corrected)
{
    static const char *const wrong[] = {"", "gm", "m"};
    struct world *w = share(state);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        set_entry(w, 'x', 'a', wrong[i]);
        world_wait(w, CHECKUP_MAX_MS + 1000);
        world_expect(w, "x: a has g; y: stops; x: stops; y: syncs; x: syncs; ");
        assert_int_equal(elixir_count(w->elixir)->corrections, i + 1);
    }
}

TEST(a_dead_node_is_removed_and_the_peers_are_settled)
{
    struct world *w = share(state);
    set_entry(w, 'x', 'z', "g");
    world_update(w, 'x', 'x', "g");
    assert_true(elixir_differs(w->elixir, mesh_str("g")));
    assert_false(elixir_differs(w->elixir, mesh_str("m")));
    world_wait(w, 300);
    world_expect(w, "x: z has none; y: stops; y: syncs; ");
    world_wait(w, 700);
    /* Both peers are settled again, because x may have sent requests to y meanwhile. */
    world_expect(w, "y: stops; x: stops; y: syncs; x: syncs; ");
    assert_shards(world_peer(w, 'x')->stopped, 3, 1, false);
    assert_shards(world_peer(w, 'y')->stopped, 3, 2, false);
    assert_false(elixir_differs(w->elixir, mesh_str("g")));
}

TEST(a_forgotten_node_is_restored)
{
    struct world *w = share(state);
    set_entry(w, 'y', 'y', "gm");
    set_entry(w, 'x', 'y', "");
    world_update(w, 'y', 'y', "gm");
    world_wait(w, 300);
    world_expect(w, "x: y has gm; y: stops; y: syncs; ");
}

TEST(an_update_in_flight_is_not_repeated)
{
    struct world *w = share(state);
    set_entry(w, 'x', 'y', "");
    world_update(w, 'y', 'y', "g");
    world_wait(w, 100);
    set_entry(w, 'x', 'y', "g");
    world_wait(w, 200);
    world_expect(w, "");
}

/* Node z has begun to register the capability g, and the registration has failed after pausing x and y. */
TEST(a_failed_registration_is_completed)
{
    struct world *w = share(state);
    *world_peer(w, 'z') = (struct world_peer){.connected = "xy"};
    set_entry(w, 'z', 'x', "g");
    set_entry(w, 'z', 'y', "g");
    world_up(w, 'z', true);
    settle(w);
    set_entry(w, 'z', 'z', "g");
    world_peer(w, 'z')->registering = true;
    world_peer(w, 'x')->paused[0] = 'g';
    elixir_handle_registration(w->elixir, mesh_str("z@h"), w->now_ms);
    world_wait(w, 8000);
    assert_null(strstr(w->effects, "releases"));
    assert_null(strstr(w->effects, "announces"));
    assert_note(w, ELIXIR_NOTE_DIFFERS, "x@h", "g");
    w->effects[0] = '\0';
    world_peer(w, 'z')->registering = false;
    world_wait(w, 200);
    world_expect(w, "x: releases g; ");
    world_wait(w, 100);
    world_expect(w, "z: announces g to axy; ");
    assert_int_equal(elixir_count(w->elixir)->failed, 0);
}

/* This node already knows that x has the capability, so no announcement would tell it to reclaim the shards it
 * yielded. */
TEST(the_end_of_a_failed_registration_is_reported)
{
    struct world *w = share(state);
    const size_t before = w->heard_count;
    world_peer(w, 'x')->registering = true;
    elixir_handle_registration(w->elixir, mesh_str("x@h"), w->now_ms);
    world_wait(w, 500);
    assert_int_equal(w->heard_count, before);
    world_peer(w, 'x')->registering = false;
    world_wait(w, 500);
    assert_int_equal(w->heard_count, before + 1);
    assert_string_equal(w->heard, "x: g");
}

TEST(the_actors_of_an_unregistered_capability_are_stopped)
{
    struct world *w = share(state);
    set_entry(w, 'x', 'y', "");
    set_entry(w, 'y', 'y', "");
    world_update(w, 'y', 'y', "");
    world_own(w, "g:ax");
    world_wait(w, 1000);
    assert_shards(world_peer(w, 'y')->stopped, 1, 1, false);
    w->effects[0] = '\0';
    world_update(w, 'x', 'x', "g");
    world_wait(w, 1000);
    world_expect(w, "x: stops; x: syncs; ");
}

/* Until the new C node is linked to all others, it can send a call to the wrong Elixir node, which starts the actor. */
TEST(the_peers_are_settled_after_a_c_node_without_capabilities_has_joined)
{
    struct world *w = share(state);
    w->c_peers++;
    world_own(w, "g:axy");
    world_wait(w, 1000);
    world_expect(w, "y: stops; x: stops; y: syncs; x: syncs; ");
}

/* The first C node by name is 0@h, which sorts before this node, a@h. It has not listed itself in any peer's table. */
TEST(other_c_nodes_leave_a_repair_to_the_first)
{
    static const char *const nodes[] = {"0@h", "a@h", "x@h", "y@h"};
    struct world *w = share(state);
    world_peer(w, 'x')->paused[0] = 'g';
    elixir_set_own(w->elixir, &(struct elixir_view){"g", nodes, 4}, 1, true, 0, w->now_ms);
    world_wait(w, STANDBY_MS - 100);
    world_expect(w, "");
    world_wait(w, 1000);
    world_expect(w, "x: releases g; ");
}

/* The peer x is connected to z and this node is not, so their lists of nodes keep differing. */
TEST(a_lasting_difference_is_reported_until_it_ends)
{
    struct world *w = share(state);
    struct elixir_note note;
    world_peer(w, 'x')->connected[1] = 'z';
    set_entry(w, 'x', 'z', "g");
    world_wait(w, 60000);
    world_expect(w, "y: stops; y: syncs; ");
    assert_int_equal(elixir_count(w->elixir)->differing, 1);
    assert_note(w, ELIXIR_NOTE_DIFFERS, "x@h", "g");
    assert_false(elixir_take_note(w->elixir, &note));
    set_entry(w, 'x', 'z', "");
    world_wait(w, CHECKUP_MAX_MS);
    assert_note(w, ELIXIR_NOTE_AGREES, "x@h", "");
    assert_int_equal(elixir_count(w->elixir)->differing, 0);
    set_entry(w, 'x', 'z', "g");
    world_wait(w, CHECKUP_MAX_MS);
    world_down(w, 'x');
    assert_int_equal(elixir_count(w->elixir)->differing, 0);
}

/* The C nodes exclude the Elixir node y from the capability, as they do if the capability is durable. */
TEST(an_excluded_nodes_registration_is_not_undone)
{
    struct world *w = share(state);
    world_own(w, "g:ax");
    world_wait(w, 60000);
    world_expect(w, "");
    assert_true(elixir_differs(w->elixir, mesh_str("g")));
}

/* The call of sync_shards fails on x, as it does while the supervisor of the shard owners is restarting. */
TEST(a_failed_sync_is_repeated)
{
    struct world *w = share(state);
    world_peer(w, 'x')->fails = "sync_shards";
    world_update(w, 'x', 'x', "g");
    world_wait(w, 300);
    world_expect(w, "y: stops; x: stops; y: syncs; ");
    world_peer(w, 'x')->fails = NULL;
    world_wait(w, 1000);
    world_expect(w, "x: stops; x: syncs; ");
}

TEST(malformed_tables_are_noted_and_counted)
{
    static const char *const odd[] = {":ok", "[]", "[[1]]", "[[:b@h | :c@h]]", "{[:b@h]}", "[\"a@h\"]"};
    struct world *w = share(state);
    struct elixir_note note;
    uint64_t notes = 0;
    for (size_t i = 0; i < 3 * sizeof odd / sizeof *odd; i++) {
        world_peer(w, 'x')->rows = odd[i / 3];
        world_wait(w, CHECKUP_MAX_MS);
    }
    world_expect(w, "");
    while (elixir_take_note(w->elixir, &note))
        notes++;
    assert_int_equal(notes, NOTES_MAX);
    assert_int_equal(elixir_count(w->elixir)->failed, 18);
}
