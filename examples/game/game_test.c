/* Tests of the game example. Its timers fire only when the test advances the simulated clock. */
#include <mesh_test.h>

#include "../support/check.h"

/* The example is included as source, with its main function renamed. */
int game_main(void);
#define main game_main
#include "game.c" // NOLINT(bugprone-suspicious-include)
#undef main

enum { END_MS = ROUND_MS * (LAST_ROUND + 1) }; /* when the cave collapses */

static mesh_node *node;

static void begin(uint64_t seed)
{
    const mesh_node_options options = {.size = sizeof options, .log_level = MESH_LOG_ERROR};
    mesh_test_begin(seed);
    mesh_test_strict();
    CHECK(mesh_node_start(&options, &node) == MESH_OK);
    CHECK(mesh_register_module(node, &ROOM) == MESH_OK);
    CHECK(mesh_register_module(node, &PLAYER) == MESH_OK);
    CHECK(mesh_register_capability(node, "game", NULL) == MESH_OK);
}

static void a_tick_tells_every_player(void)
{
    const mesh_request cave = {.capability = "game", .module = "Room", .id = mesh_str("cave")};
    mesh_result result;
    begin(0);
    CHECK(tell_players(node, "enter", "cave") == MESH_OK);
    CHECK(expect_ok(mesh_callf(node, &cave, &result, ":start"), &result) == MESH_OK);
    CHECK(mesh_sendf(node, &result.pid, ":tick") == MESH_OK); /* in place of the timer */

    CHECK(mesh_test_step()); /* runs only the room's handler */
    for (size_t i = 0; i < PLAYER_COUNT; i++) {
        char id[NAME_SIZE];
        int round;
        mesh_test_message message;
        snprintf(id, sizeof id, "player-%zu", i + 1);
        CHECK(mesh_test_mailbox(node, "game", "Player", id, &message, 1) == 1);
        CHECK(mesh_match(message.term, "{:round, ~i}", &round) == MESH_OK && round == 1);
    }
    mesh_test_end();
}

/* The result must not depend on the order in which the players are notified. */
static void players_flee_when_the_cave_falls_in(void)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        begin(seed);
        CHECK(tell_players(node, "enter", "cave") == MESH_OK);
        CHECK(tell_room(node, "cave", "start") == MESH_OK);
        CHECK(tell_players(node, "left", "cave") == MESH_OK); /* returns when the players have fled */
        CHECK(mesh_test_now_ms() == END_MS);
        CHECK(tell_room(node, "inn", "close") == MESH_OK);
        CHECK(tell_players(node, "left", "inn") == MESH_OK);
        mesh_test_end();
    }
}

int main(void)
{
    a_tick_tells_every_player();
    players_flee_when_the_cave_falls_in();
    mesh_test_begin(1);
    mesh_test_strict();
    CHECK(game_main() == 0); /* runs the whole program in simulated time */
    CHECK(mesh_test_now_ms() >= END_MS);
    mesh_test_end();
    return 0;
}
