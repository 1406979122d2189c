/* A module whose struct has an unlisted member is refused. layouts_test.py tries random layouts with each compiler. */
#include <mesh/actor.h>
#include <mesh_test.h>

#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/record.h"

/* A member may have the name of a macro. */
#define min(a, b) ((a) < (b) ? (a) : (b))

static mesh_node *node;

static int begin(void **state)
{
    (void)state;
    logged_clear();
    mesh_test_begin(1);
    node = new_node((mesh_node_options){.store = mesh_test_store(), .log = logged_sink, .reloadable = true});
    assert_int_equal(mesh_register_capability(node, "app", NULL), MESH_OK);
    return 0;
}

FIXTURE(begin, end_test_kit)

static void assert_refused(mesh_module module, const char *why)
{
    mesh_reason reason;
    assert_error(mesh_register_module(node, &module), MESH_EINVAL);
    assert_logged("WARN definition refused * why=\"%s*MESH_UNSAVED*on_purpose*\"", why);
    assert_error(mesh_replace_modules(node, &(const mesh_module *){&module}, 1, &reason), MESH_EINVAL);
    assert_non_null(strstr(reason.text, why));
    assert_string_equal(mesh_test_call(node, "app", module.name, "a", "nil"), "MESH_ENOMODULE");
}

static mesh_module module_with(const mesh_field *fields)
{
    return (mesh_module){.size = sizeof(mesh_module), .name = "Hall", .fields = fields};
}

/* ---- Tables that are written by hand ---- */

struct seat {
    char row;
    int64_t price;
    _Alignas(16) int32_t holders[3];
    uint8_t holder_count;
    double extra;
    _Alignas(16) bool is_sold;
};

struct hall {
    struct seat seats[2];
    size_t count;
};

#define ROW MESH_FIELD(struct seat, row)
#define PRICE MESH_FIELD(struct seat, price), MESH_DEFAULT(struct seat, price, 5)
#define HOLDERS MESH_ARRAY(struct seat, holders, holder_count)
#define EXTRA MESH_UNSAVED(struct seat, extra)
#define IS_SOLD MESH_FIELD(struct seat, is_sold)
static const mesh_field whole[] = {MESH_DROPPED("old"), IS_SOLD, EXTRA, HOLDERS, PRICE, ROW, {0}};
static const mesh_field without_first[] = {PRICE, HOLDERS, EXTRA, IS_SOLD, {0}};
static const mesh_field without_middle[] = {ROW, PRICE, EXTRA, IS_SOLD, {0}};
static const mesh_field without_last[] = {ROW, PRICE, HOLDERS, EXTRA, {0}};
static const mesh_field nested[] = {MESH_ARRAY(struct hall, seats, count, without_last), {0}};

TEST(a_table_with_a_gap_is_refused)
{
    assert_refused(module_with(without_first), "struct seat has an unlisted member at its start");
    assert_refused(module_with(without_middle), "struct seat has an unlisted member after price");
    assert_refused(module_with(without_last), "struct seat has an unlisted member after extra");
    assert_refused(module_with(nested), "struct seat has an unlisted member after extra");
    const mesh_module complete = module_with(whole);
    assert_int_equal(mesh_register_module(node, &complete), MESH_OK);
}

/* ---- MESH_FIELDS ---- */

struct parcel {
    const char *code;
    int min, grams; /* `grams` is unlisted, and lies where the struct would otherwise have padding. */
};
MESH_FIELDS(parcel, code, min);

struct depot {
    int count;
};
MESH_FIELDS(depot, count);
MESH_METHODS(depot, "Depot", (void, take, (struct parcel)));
MESH_ACTOR(depot);

int depot_take(struct depot *d, struct parcel p)
{
    d->count += p.min;
    return MESH_OK;
}

TEST(a_member_in_padding_is_found_in_a_state_and_in_a_parameter)
{
    assert_refused(module_with(parcel_fields), "struct parcel has an unlisted member after min");
    assert_refused(depot_module, "struct parcel has an unlisted member after min");
}

struct tagged {
    char kind;
    union {
        char text[9];
        double number;
    };
    char last;
};
MESH_FIELDS(tagged, kind, (MESH_UNSAVED, text), (MESH_UNSAVED, number), (MESH_UNSAVED, last));

struct grouped {
    char kind;
    struct {
        char first;
        int64_t second;
    };
};
MESH_FIELDS(grouped, kind, (MESH_UNSAVED, first), second);

struct placed {
    char kind;
    struct seat seat;
};

TEST(the_padding_of_an_inner_struct_or_union_is_no_member)
{
#define AT(member) MESH_UNSAVED(struct placed, member)
#define IN(member) MESH_UNSAVED(struct tagged, member)
    static const mesh_field by_path[] = {
        AT(kind),         AT(seat.row), AT(seat.price), AT(seat.holders), AT(seat.holder_count), AT(seat.extra),
        AT(seat.is_sold), {0}};
    static const mesh_field by_hand[] = {IN(kind), IN(text), IN(number), IN(last), {0}};
    const mesh_field *const tables[] = {tagged_fields, grouped_fields, by_path, by_hand};
    for (size_t i = 0; i < 4; i++) {
        mesh_module module = module_with(tables[i]);
        module.name = (const char *[]){"A", "B", "C", "D"}[i];
        assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    }
}

struct flags {
    int count;
    unsigned is_open : 1;
};
MESH_FIELDS(flags, count);

TEST(a_marker_admits_a_member_that_no_row_can_name)
{
    mesh_module module = module_with(flags_fields);
    assert_refused(module, "struct flags has an unlisted member after count");
    module.on_purpose = "unlisted_member";
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    assert_int_equal(logged_count("*on_purpose has no effect*"), 0);
}

/* ---- Rows ---- */

struct shelf {
    int puts;
};
MESH_FIELDS(shelf, puts);
MESH_METHODS(shelf, "Shelf", (int, put, (mesh_process *, bool)));
MESH_ACTOR(shelf, .durable = true);

int shelf_put(struct shelf *s, mesh_process *self, bool is_whole, int *puts)
{
    const struct seat seat = {0};
    (void)mesh_table_putf(self, "seats", mesh_str("1"), "~m", mesh_struct(is_whole ? whole : without_last, &seat));
    *puts = ++s->puts;
    return MESH_OK;
}

TEST(a_row_with_an_unlisted_member_fails_its_method)
{
    const mesh_request to = {.capability = "app", .id = mesh_str("a")};
    int puts = 0;
    assert_int_equal(mesh_register_module(node, &shelf_module), MESH_OK);
    for (int round = 1; round <= 2; round++) {
        assert_int_not_equal(mesh_invoke(node, &to, NULL, shelf_put, false, &puts), MESH_OK);
        assert_logged("WARN * function=mesh_table_putf why=\"struct seat has an unlisted member after extra*");
        assert_int_equal(mesh_invoke(node, &to, NULL, shelf_put, true, &puts), MESH_OK);
        assert_int_equal(puts, round);
    }
}
