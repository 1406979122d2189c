/* Tests that when a typed C state in memory moves, a value that no snapshot can hold loses only its own field. */
#include <mesh/actor.h>
#include <mesh_test.h>

#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

enum rank { UNRANKED, NOVICE, MASTER };
static const char *const rank_names[] = {NULL, "novice", "master"};

struct seat {
    enum rank rank;
    int chips;
};
MESH_FIELDS(seat, (MESH_ENUM, rank, rank_names), chips);

struct club {
    int coins, rolls[2], roll_count;
    struct seat seats[2];
    const char *guests[1];
    unsigned guest_count, debt_count;
    int debts[2];
};
MESH_FIELDS(club, coins, (MESH_ARRAY, rolls, roll_count), (struct seat, seats), (MESH_ARRAY, guests, guest_count),
            (MESH_ARRAY, debts, debt_count));
MESH_METHODS(club, "Club", (void, spoil, (const char *)), (void, check, (void), const));

static struct club seen;

int club_spoil(struct club *c, const char *guest)
{
    *c = (struct club){.coins = 5,
                       .rolls = {3, 4},
                       .roll_count = 3,
                       .seats = {{UNRANKED, 10}, {MASTER, 20}},
                       .guests = {guest},
                       .guest_count = 2};
    c->debt_count--;
    return MESH_OK;
}

int club_check(const struct club *c)
{
    seen = *c;
    return MESH_OK;
}

MESH_ACTOR(club);

TEST(a_move_keeps_all_but_the_invalid_values)
{
    const mesh_request chess = {.capability = "c", .id = {"chess", 5}};
    mesh_test_begin(1);
    mesh_node *first = new_joined_node((mesh_node_options){.name = "a@test", .log = logged_sink});
    serve_module(first, &club_module, "c");
    assert_int_equal(mesh_invoke(first, &chess, NULL, club_spoil, "ada"), MESH_OK);
    mesh_node *second = new_joined_node((mesh_node_options){.name = "b@test", .log = logged_sink});
    serve_module(second, &club_module, "c");
    mesh_test_advance(5000);
    assert_int_equal(mesh_node_stop(first), MESH_OK);
    assert_int_equal(mesh_invoke(second, &chess, NULL, club_check), MESH_OK);
    assert_int_equal(seen.coins, 5);
    assert_true(seen.roll_count == 2 && seen.rolls[0] == 3 && seen.rolls[1] == 4);
    assert_true(seen.seats[0].rank == UNRANKED && seen.seats[0].chips == 10);
    assert_true(seen.seats[1].rank == MASTER && seen.seats[1].chips == 20);
    assert_true(seen.guest_count == 0 && seen.debt_count == 0);
    assert_logged("ERROR state has an invalid field * reason=*rolls*capacity*");
    mesh_test_end();
}
