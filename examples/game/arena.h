/* The interface of the game: its methods, and the search for an opponent. Each region is a capability. */
#ifndef GAME_ARENA_H
#define GAME_ARENA_H

#include <mesh/actor.h>

enum { BOARD_SIZE = 8, SEARCH_MS = 60000 };

struct player {
    const char *name;
    uint16_t rating;
};
MESH_FIELDS(player, name, rating);

/* A match stays in its region, so send every move there, even while that has no node. In another region the same id is
 * another match. */
struct seat {
    const char *region, *match, *opponent;
    int side; /* 1 moves first, and 2 second */
};
MESH_FIELDS(seat, region, match, opponent, side);

struct match {
    int grid[BOARD_SIZE][BOARD_SIZE]; /* the side that has taken each square, or 0 */
    int moves;
};
MESH_FIELDS(match, grid, moves);

// clang-format off
MESH_METHODS(lobby, "Lobby",
    (struct seat, seek, (mesh_process *, struct player), later),
    (size_t, count_waiting, (void), const));

MESH_METHODS(match, "Match",
    (void, take, (int, uint8_t, uint8_t)), /* side, row, column */
    (struct match, show, (void), const));
// clang-format on

/* Waits for an opponent in the first region that has a node. The list of regions ends with NULL.
 * key: names this search. After MESH_ELOST, repeat it with the same key, which returns a seat that was already given.
 * reply: holds the strings of the seat, until mesh_result_release. */
static inline int arena_find(mesh_node *node, const char *const *regions, struct player player, mesh_bytes key,
                             mesh_result *reply, struct seat *seat)
{
    int error = MESH_ENOCAPABILITY; /* no lobby has given a seat, so the next one may be asked */
    for (; *regions != NULL && error == MESH_ENOCAPABILITY; regions++) {
        const mesh_request lobby = {.capability = *regions, .id = mesh_str("duel"), .timeout_ms = SEARCH_MS};
        error = mesh_invoke_once(node, &lobby, key, reply, lobby_seek, player, seat);
    }
    return error;
}

#endif
