/* A game with a capability for each region. A lobby pairs players of similar strength, who then take squares in turn.
 * docs/regions.md is the guide.
 *
 *    mesh run --name game@127.0.0.1 --module ./arena.so --capability eu --capability us --store game.db &
 *    mesh call eu Lobby duel '{:seek, %{name: "ada", rating: 1500}}' &
 *    mesh call eu Lobby duel '{:seek, %{name: "bob", rating: 1450}}'
 *    mesh call eu Match duel-1 '{:take, 1, 3, 4}' */
#include "arena.h"

#include <stdlib.h>
#include <string.h>

#include <mesh/actor.h>

enum { RATING_GAP = 100 };

/* Mesh removes a waiter from its list once its call is answered, or its caller has gone. */
struct waiter {
    struct player player;
    struct lobby_seek_reply reply;
};
MESH_FIELDS(waiter, (struct player, player), (struct lobby_seek_reply, reply));
MESH_LIST(waiters, struct waiter);

struct lobby {
    long matches;
    struct waiters waiting;
};
MESH_FIELDS(lobby, matches, (MESH_UNSAVED, waiting));

int lobby_seek(struct lobby *l, mesh_process *self, struct player player, struct lobby_seek_reply reply)
{
    for (size_t i = 0; i < l->waiting.count; i++) {
        const struct waiter *w = &l->waiting.items[i];
        if (abs(w->player.rating - player.rating) > RATING_GAP || strcmp(w->player.name, player.name) == 0)
            continue;
        const char *region = mesh_capability(self), *match = mesh_textf("%s-%ld", mesh_id_text(self), ++l->matches);
        const int error = mesh_answer(w->reply, (struct seat){region, match, player.name, 1});
        return error ? error : mesh_answer(reply, (struct seat){region, match, w->player.name, 2});
    }
    mesh_push(&l->waiting, (struct waiter){player, reply});
    return mesh_allow_repeat(self); /* the call follows the lobby through a move or a reload */
}

int lobby_count_waiting(const struct lobby *l, size_t *count)
{
    *count = l->waiting.count;
    return MESH_OK;
}

MESH_ACTOR(lobby);

/* Nothing creates a match: its first move starts it, with an empty board. */
int match_take(struct match *m, int side, uint8_t row, uint8_t column)
{
    if (side != m->moves % 2 + 1)
        return mesh_refusef(409, ":not_your_turn");
    if (row >= BOARD_SIZE || column >= BOARD_SIZE || m->grid[row][column] != 0)
        return mesh_refusef(422, ":not_free");
    m->grid[row][column] = side;
    m->moves++;
    return MESH_OK;
}

int match_show(const struct match *m, struct match *shown)
{
    *shown = *m;
    return MESH_OK;
}

MESH_ACTOR(match);
