/* Two players from Europe open a match on a node that serves only America. */
#include <stdio.h>

#include "arena.h"

static const char *const FROM_EUROPE[] = {"eu", "us", NULL};

static int ada_waits(mesh_node *node, void *key)
{
    return arena_find(node, FROM_EUROPE, (struct player){"Ada", 1500}, mesh_str(key), NULL, NULL);
}

static int open_match(mesh_node *node, struct seat seat)
{
    const mesh_request to = {.capability = seat.region, .id = mesh_str(seat.match)};
    struct match board;
    printf("Bob meets %s in %s, match %s\n", seat.opponent, seat.region, seat.match);
    int error = mesh_invoke(node, &to, NULL, match_take, 1, 3, 3);
    error = error ? error : mesh_invoke(node, &to, NULL, match_take, 2, 3, 4);
    error = error ? error : mesh_invoke(node, &to, NULL, match_show, &board);
    for (int row = 0; row < BOARD_SIZE && !error; row++) {
        for (int column = 0; column < BOARD_SIZE; column++)
            putchar(".XO"[board.grid[row][column]]);
        putchar('\n');
    }
    return error;
}

static int play(mesh_node *node)
{
    static char ada_key[32], bob_key[32]; /* each run makes new searches */
    snprintf(ada_key, sizeof ada_key, "ada-%llu", (unsigned long long)mesh_now_ms());
    snprintf(bob_key, sizeof bob_key, "bob-%llu", (unsigned long long)mesh_now_ms());
    int error = mesh_spawn(node, ada_waits, ada_key, NULL);
    if (error)
        return error;
    mesh_result reply;
    struct seat seat;
    error = arena_find(node, FROM_EUROPE, (struct player){"Bob", 1450}, mesh_str(bob_key), &reply, &seat);
    error = error ? error : open_match(node, seat);
    mesh_result_release(&reply);
    return error;
}

int main(int argc, char **argv)
{
    mesh_store *store;
    mesh_reason why = {"usage: game STORE"};
    if (argc != 2 || mesh_store_open(argv[1], &store, &why) != MESH_OK) {
        fprintf(stderr, "%s\n", why.text);
        return 1;
    }
    const mesh_node_options options = {.size = sizeof options, .store = store};
    mesh_node *node = NULL;
    int error = mesh_node_start(&options, &node);
    error = error ? error : mesh_register_module(node, &lobby_module);
    error = error ? error : mesh_register_module(node, &match_module);
    error = error ? error : mesh_register_capability(node, "us", NULL);
    error = error ? error : play(node);
    if (error)
        fprintf(stderr, "game: %s\n", mesh_strerror(error));
    return mesh_node_stop(node) || mesh_store_close(store) || error;
}
