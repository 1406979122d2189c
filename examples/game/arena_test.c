/* Tests of the game, on simulated nodes with a store in memory. */
#include <mesh_test.h>

#include "../support/check.h"
#include "arena.c" // NOLINT(bugprone-suspicious-include)

static mesh_store *store;
static mesh_node *front; /* it serves no region, and only calls */

static mesh_node *start(const char *name, const char *region)
{
    const mesh_node_options options = {.size = sizeof options, .name = name, .store = store};
    mesh_node *node;
    CHECK(mesh_node_start(&options, &node) == MESH_OK);
    mesh_test_join(node);
    CHECK(mesh_register_module(node, &lobby_module) == MESH_OK && mesh_register_module(node, &match_module) == MESH_OK);
    CHECK(region == NULL || mesh_register_capability(node, region, NULL) == MESH_OK);
    mesh_test_advance(2000);
    return node;
}

struct search {
    struct player player;
    char outcome[64]; /* empty while the player waits */
};

static int run_search(mesh_node *node, void *argument)
{
    struct search *s = argument;
    struct seat seat;
    const int error =
        arena_find(node, (const char *[]){"eu", "us", NULL}, s->player, mesh_str(s->player.name), NULL, &seat);
    if (error)
        snprintf(s->outcome, sizeof s->outcome, "%s", mesh_error_name(error));
    else
        snprintf(s->outcome, sizeof s->outcome, "%s %s %s %d", seat.region, seat.match, seat.opponent, seat.side);
    return MESH_OK;
}

static void search(struct search *s, const char *name, uint16_t rating)
{
    *s = (struct search){.player = {name, rating}};
    CHECK(mesh_spawn(front, run_search, s, NULL) == MESH_OK);
    mesh_test_advance(100);
}

static bool has(const struct search *s, const char *outcome)
{
    return strcmp(s->outcome, outcome) == 0;
}

static void expect_move(const char *region, const char *message, const char *reply)
{
    CHECK(strcmp(mesh_test_call(front, region, "Match", "duel-1", message), reply) == 0);
}

int main(void)
{
    struct search ada, bob, cyd, dee;
    mesh_test_begin(1);
    mesh_test_strict();
    store = mesh_test_store();
    front = start("front@test", NULL);
    start("america@test", "us");
    mesh_node *paris = start("paris@test", "eu");

    /* Waiting players follow their lobby to another node. */
    search(&ada, "ada", 1500);
    search(&cyd, "cyd", 2000);
    mesh_node *rome = start("rome@test", "eu");
    CHECK(mesh_node_stop(paris) == MESH_OK);
    CHECK(has(&ada, "") && has(&cyd, ""));
    search(&bob, "bob", 1450);
    CHECK(has(&ada, "eu duel-1 bob 1") && has(&bob, "eu duel-1 ada 2") && has(&cyd, ""));
    search(&ada, "ada", 1500); /* the same key */
    CHECK(has(&ada, "eu duel-1 bob 1"));

    expect_move("eu", "{:take, 1, 3, 4}", ":ok");
    expect_move("eu", "{:take, 1, 0, 0}", "{:error, :not_your_turn}");
    expect_move("eu", "{:take, 2, 3, 4}", "{:error, :not_free}");
    expect_move("eu", "{:take, 2, 8, 0}", "{:error, :not_free}");

    /* While a region has no node, searches fall back, and its matches wait. */
    mesh_test_crash(rome);
    mesh_test_advance(2000);
    CHECK(has(&cyd, "MESH_ELOST"));
    search(&cyd, "cyd", 2000);
    search(&dee, "dee", 2100);
    CHECK(has(&cyd, "us duel-1 dee 1") && has(&dee, "us duel-1 cyd 2"));
    expect_move("us", "{:take, 1, 3, 4}", ":ok");
    expect_move("eu", "{:take, 2, 7, 7}", "MESH_ENOCAPABILITY");

    start("rome@test", "eu");
    expect_move("eu", "{:take, 2, 7, 7}", ":ok");
    const mesh_request first = {.capability = "eu", .id = mesh_str("duel-1")};
    struct match board;
    CHECK(mesh_invoke(front, &first, NULL, match_show, &board) == MESH_OK);
    CHECK(board.moves == 2 && board.grid[3][4] == 1 && board.grid[7][7] == 2);

    /* A player who has given up is not matched. */
    search(&ada, "eve", 900);
    mesh_test_advance(SEARCH_MS + 1000);
    search(&bob, "fay", 900);
    CHECK(has(&ada, "MESH_ETIMEOUT") && has(&bob, ""));
    mesh_test_advance(SEARCH_MS + 1000);
    mesh_test_end();
    return 0;
}
