/* The C side of arrays_test.cpp: an actor whose state, parameter, result and list elements have arrays of arrays. */
#include <stdio.h>

#include <mesh/actor.h>
#include <mesh/json.h>

struct cell {
    int height;
    const char *owner;
};
MESH_FIELDS(cell, height, owner, (MESH_DEFAULT, height, 1));

struct position {
    int grid[2][3];
    char names[2][4];
};
MESH_FIELDS(position, grid, names);
MESH_LIST(positions, struct position);

struct game {
    struct position now;
    struct positions earlier;
    struct cell cells[2][1][2];
    const char *notes[2][2];
    struct cell drafts[2][2][2];
};
MESH_FIELDS(game, (struct position, now), (struct positions, earlier), (struct cell, cells), (MESH_UNSAVED, notes),
            (MESH_UNSAVED, drafts));
MESH_METHODS(game, "Game", (struct position, play, (struct position)), (void, claim, (mesh_process *, const char *)),
             (const char *, note, (void), const), (void, spoil, (void)), (const char *, json, (const char *), const));

int game_play(struct game *g, struct position next, struct position *before)
{
    mesh_push(&g->earlier, *before = g->now);
    g->now = next;
    return MESH_OK;
}

static const char *argument; /* the argument of the latest call of game_claim, which is invalid after that call */

int game_claim(struct game *g, mesh_process *self, const char *who)
{
    g->cells[0][0][0].owner = mesh_capability(self);
    g->cells[0][0][1].owner = mesh_id_text(self);
    g->cells[1][0][1].owner = who;
    g->notes[1][1] = mesh_textf("%s", "by");
    g->drafts[1][1][1].owner = argument = who;
    return MESH_OK;
}

int game_note(const struct game *g, const char **note)
{
    const char *owner = g->drafts[1][1][1].owner;
    *note = mesh_textf("%s %s", g->notes[1][1], owner != argument ? owner : "a string that was not copied");
    return MESH_OK;
}

int game_spoil(struct game *g)
{
    memset(g->now.names[1], 'x', sizeof g->now.names[1]);
    return MESH_OK;
}

/* Returns the state as JSON, with a position that is read from JSON. */
int game_json(const struct game *g, const char *position, const char **out)
{
    struct game copy = *g;
    mesh_buf json = {0};
    int rc = mesh_from_json(mesh_str(position), mesh_struct(position_fields, &copy.now), NULL);
    rc = rc ? rc : mesh_to_json(&json, mesh_struct(game_fields, &copy), 0, NULL);
    *out = rc ? mesh_error_name(rc) : mesh_textf("%.*s", (int)json.len, (const char *)json.data);
    mesh_buf_fini(&json);
    return MESH_OK;
}

MESH_ACTOR(game);

/* Defines a build of the actor whose arrays have other dimensions. */
#define BUILD(tag, rows, columns, letters)                                                                             \
    struct tag {                                                                                                       \
        int grid[rows][columns];                                                                                       \
        char names[rows][letters];                                                                                     \
    };                                                                                                                 \
    MESH_FIELDS(tag, grid, names);                                                                                     \
    MESH_METHODS(tag, "Board", (struct tag, count, (void)));                                                           \
    int tag##_count(struct tag *b, struct tag *out)                                                                    \
    {                                                                                                                  \
        snprintf(b->names[1], sizeof b->names[1], "%d", ++b->grid[1][0]);                                              \
        *out = *b;                                                                                                     \
        return MESH_OK;                                                                                                \
    }                                                                                                                  \
    MESH_ACTOR(tag)

BUILD(square, 2, 2, 16);
BUILD(larger, 3, 3, 20);
BUILD(narrow, 2, 1, 16);
BUILD(terse, 2, 2, 15);
