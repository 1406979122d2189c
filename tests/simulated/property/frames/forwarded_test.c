/* A handler that forwards the bytes that it has received shares them, and every receiver still gets what was sent.
 *
 * A relay casts random parts of a parcel on, at once or through further relays. The content of a parcel follows from
 * its number, so each receiver checks it without the sender's help. */
#include <mesh/actor.h>
#include <mesh/cpp_support.h>
#include <mesh_test.h>

#include "base/util/threads/simulation.h"
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/random.h"

#define OK(call) assert_int_equal(call, MESH_OK)

enum { PARCEL_MAX = 40000, LONG_BYTES = 20000, IDS = 8, SETTLE_MS = 8000, HOLD_MS = 500 };

struct parcel {
    const char *label;
    mesh_bytes body;
    /* The body must be `len` bytes of the parcel with this number, from the offset `skipped`. */
    int64_t number, skipped, len;
};
MESH_FIELDS(parcel, label, body, number, skipped, len);

static uint64_t seed;
static size_t sent, arrived, wrong, refused;
static bool relay_waits, sink_fails;
static const void *first_seen, *last_seen; /* the address of the latest parcel's body, at its first and last process */

static uint8_t byte_of(int64_t number, int64_t at)
{
    return (uint8_t)(1 + (number * 31 + at * 7 + at / 251) % 255);
}

static void check_body(mesh_bytes body, int64_t number, int64_t skipped, int64_t len)
{
    bool is_right = (int64_t)body.len == len;
    for (int64_t i = 0; is_right && i < len; i++)
        is_right = ((const uint8_t *)body.data)[i] == byte_of(number, skipped + i);
    wrong += !is_right;
    last_seen = body.data;
}

static mesh_request address(const char *module, const char *id)
{
    return (mesh_request){.capability = "c", .module = module, .id = mesh_str(id)};
}

/* ---- The receivers ---- */

static int never_reply(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)state, (void)from, (void)message;
    return MESH_OK;
}

static const mesh_module mute_module = {.size = sizeof mute_module, .name = "Mute", .handle_call = never_reply};

/* Suspends a handler for HOLD_MS, so that its mailbox fills. */
static int hold_up(mesh_process *self)
{
    const mesh_request to = {.capability = "mute", .module = "Mute", .id = mesh_str("m"), .timeout_ms = HOLD_MS};
    (void)mesh_call(mesh_process_node(self), &to, &(mesh_result){0});
    return MESH_OK;
}

struct sink {
    struct parcel kept;
};
MESH_FIELDS(sink, (struct parcel, kept));
MESH_METHODS(sink, "Sink", (void, take, (struct parcel)), (void, hold, (mesh_process *)), (void, check, (void)));

int sink_take(struct sink *s, struct parcel p)
{
    check_body(p.body, p.number, p.skipped, p.len);
    wrong += strcmp(p.label, "relayed") != 0 || ((const char *)p.body.data)[p.body.len] != '\0';
    arrived++;
    s->kept = p;
    return !sink_fails ? MESH_OK : p.number % 2 == 0 ? MESH_EINVAL : mesh_refusef(0, ":no");
}

int sink_hold(struct sink *s, mesh_process *self)
{
    (void)s;
    return hold_up(self);
}

int sink_check(struct sink *s)
{
    check_body(s->kept.body, s->kept.number, s->kept.skipped, s->kept.len);
    return MESH_OK;
}

MESH_ACTOR(sink, .durable = false, .max_mailbox = 12);

/* A second receiver with the same type of frame. It reads the body as a C string, and its state has no pointers. */
struct letter {
    const char *label, *body;
    int64_t number, skipped, len;
};
MESH_FIELDS(letter, label, body, number, skipped, len);

struct reader {
    int letters;
};
MESH_FIELDS(reader, letters, (MESH_DROPPED, "kept"));
MESH_METHODS(reader, "Sink", (void, take, (struct letter)), (void, hold, (mesh_process *)));

int reader_take(struct reader *r, struct letter l)
{
    check_body(mesh_str(l.body), l.number, l.skipped, l.len);
    r->letters++;
    arrived++;
    return MESH_OK;
}

int reader_hold(struct reader *r, mesh_process *self)
{
    (void)r;
    return hold_up(self);
}

MESH_ACTOR(reader, .durable = false, .max_mailbox = 12);

static bool check_term_of_parcel(mesh_term message)
{
    mesh_bytes body;
    int64_t number, skipped, len;
    if (mesh_match(message, "{:take, %{body: ~b, number: ~i, skipped: ~i, len: ~i}}", &body, &number, &skipped, &len) !=
        MESH_OK)
        return false;
    check_body(body, number, skipped, len);
    return true;
}

static int plain_handle(mesh_process *self, void *state, mesh_term message)
{
    (void)state;
    if (!check_term_of_parcel(message))
        return hold_up(self);
    arrived++;
    return MESH_OK;
}

static const mesh_module plain_module = {
    .size = sizeof plain_module, .name = "Sink", .handle_cast = plain_handle, .max_mailbox = 12};

/* ---- The relay ---- */

struct relay {
    int parcels;
};
MESH_FIELDS(relay, parcels);
MESH_METHODS(relay, "Relay", (void, pass, (mesh_process *, const char *, int, bool, struct parcel)));

/* Passes a parcel on through `hops` more relays, of which each may cut some bytes off either end. */
int relay_pass(struct relay *r, mesh_process *self, const char *sink, int hops, bool cuts, struct parcel p)
{
    const int64_t front = cuts ? (int64_t)random_below(&seed, (uint64_t)p.len / 2 + 1) : 0;
    const int64_t back = cuts && p.len > 2 && random_below(&seed, 3) == 0;
    const mesh_bytes part = {(const uint8_t *)p.body.data + front, (size_t)(p.len - front - back)};
    const struct parcel next = {"relayed", part, p.number, p.skipped + front, (int64_t)part.len};
    const mesh_request to = hops > 0 ? address(NULL, (char[]){'r', (char)('0' + hops), '\0'}) : address(NULL, sink);
    mesh_node *node = mesh_process_node(self);
    first_seen = first_seen != NULL ? first_seen : p.body.data;
    r->parcels++;
    const int rc = hops > 0      ? mesh_castf(node, &to, mesh_message(relay_pass, sink, hops - 1, cuts, next))
                   : relay_waits ? mesh_cast_waitf(node, &to, mesh_message(sink_take, next))
                                 : mesh_castf(node, &to, mesh_message(sink_take, next));
    refused += rc == MESH_EBUSY;
    wrong += rc != MESH_OK && rc != MESH_EBUSY;
    if (cuts && random_below(&seed, 2) == 0) /* Converting the message to a term must leave its arguments valid. */
        wrong += mesh_cpp_message_term(self).len < p.body.len;
    check_body(p.body, p.number, p.skipped, p.len);
    return MESH_OK;
}

MESH_ACTOR(relay, .durable = false);

static void send_parcel(mesh_node *node, const char *sink, size_t len, int hops, bool cuts)
{
    static uint8_t body[PARCEL_MAX];
    const int64_t number = (int64_t)sent++;
    const mesh_request to = address(NULL, "first");
    for (size_t i = 0; i < len; i++)
        body[i] = byte_of(number, (int64_t)i);
    first_seen = NULL;
    OK(mesh_castf(
        node, &to,
        mesh_message(relay_pass, sink, hops, cuts, (struct parcel){"", {body, len}, number, 0, (int64_t)len})));
}

static void send_random_parcels(mesh_node *node, const char *sink, int count)
{
    for (int i = 0; i < count; i++)
        send_parcel(node, sink, random_below(&seed, PARCEL_MAX), (int)random_below(&seed, 4),
                    random_below(&seed, 2) == 0);
    mesh_test_settle();
}

static mesh_node *serve(mesh_node_options options, const mesh_module *sink)
{
    options.log = logged_sink;
    mesh_node *node = options.name != NULL ? new_joined_node(options) : new_node(options);
    OK(mesh_register_module(node, sink));
    OK(mesh_register_module(node, &relay_module));
    OK(mesh_register_module(node, &mute_module));
    serve_shards(node, "mute", 1);
    serve_shards(node, "c", 16);
    mesh_test_advance(SETTLE_MS);
    return node;
}

/* Leaves `count` parcels in the mailbox of a sink. Three others go first, so that the relays have a cached pointer (a
 * hint) to the sink. */
static void fill_mailbox(mesh_node *node, const char *sink, int count)
{
    const mesh_request to = address(NULL, sink);
    send_random_parcels(node, sink, 3);
    OK(mesh_castf(node, &to, mesh_message(sink_hold)));
    send_random_parcels(node, sink, count);
}

static void assert_all_arrived(void)
{
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(wrong, 0);
    assert_int_equal(arrived + refused, sent);
}

static int begin(void **state)
{
    (void)state;
    sent = arrived = wrong = refused = 0;
    relay_waits = sink_fails = false;
    mesh_test_begin(++seed);
    simulation_here()->is_unchecked = true;
    return 0;
}

FIXTURE(begin, end_test_kit)

TEST(long_bytes_are_not_copied_on_their_way)
{
    mesh_node *node = serve((mesh_node_options){0}, &sink_module);
    const mesh_request to = address(NULL, "s");
    for (int i = 0; i < 3; i++) { /* The first parcels start the processes, and fill the routing caches. */
        send_parcel(node, "s", LONG_BYTES, 3, false);
        mesh_test_settle();
    }
    assert_ptr_equal(last_seen, first_seen);
    OK(mesh_invoke(node, &to, NULL, sink_check));
    assert_all_arrived();
}

TEST(every_kind_of_receiver_gets_the_bytes)
{
    const mesh_module *const sinks[] = {&sink_module, &reader_module, &plain_module};
    for (size_t i = 0; i < 6; i++) {
        mesh_node *node = serve((mesh_node_options){.guard_states = i >= 3}, sinks[i % 3]);
        for (int round = 0; round < rounds_of(3, 300); round++) {
            fill_mailbox(node, "s", 16);
            assert_all_arrived();
        }
        OK(mesh_node_stop(node));
    }
    assert_true(refused > 0);
}

TEST(a_cast_that_waits_for_room_has_the_bytes)
{
    mesh_node *node = serve((mesh_node_options){0}, &sink_module);
    relay_waits = true;
    fill_mailbox(node, "s", 30);
    assert_true(arrived < sent);
    assert_all_arrived();
    assert_int_equal(refused, 0);
}

TEST(the_bytes_outlast_a_method_that_fails_or_refuses)
{
    mesh_node *node = serve((mesh_node_options){0}, &sink_module);
    const mesh_request to = address(NULL, "s");
    sink_fails = true;
    fill_mailbox(node, "s", 10);
    assert_all_arrived();
    OK(mesh_invoke(node, &to, NULL, sink_check));
    assert_int_equal(wrong, 0);
}

TEST(a_mailbox_lists_the_bytes)
{
    mesh_node *node = serve((mesh_node_options){0}, &sink_module);
    mesh_test_message listed[10];
    fill_mailbox(node, "s", 10);
    assert_int_equal(mesh_test_mailbox(node, "c", "Sink", "s", listed, 10), 10);
    for (size_t i = 0; i < 10; i++)
        assert_true(check_term_of_parcel(listed[i].term));
    assert_all_arrived();
}

TEST(waiting_bytes_survive_a_reload)
{
    mesh_node *node = serve((mesh_node_options){.reloadable = true}, &sink_module);
    fill_mailbox(node, "s", 10);
    OK(mesh_replace_modules(node, &(const mesh_module *){&reader_module}, 1, NULL));
    assert_all_arrived();
}

TEST(waiting_bytes_survive_a_move)
{
    mesh_node *node = serve((mesh_node_options){.name = "a@test"}, &sink_module);
    mesh_node *heir = new_joined_node((mesh_node_options){.name = "b@test", .log = logged_sink});
    OK(mesh_register_module(heir, &sink_module));
    OK(mesh_register_module(heir, &relay_module));
    mesh_test_advance(SETTLE_MS);
    for (char id[] = "a"; id[0] < 'a' + IDS; id[0]++) {
        const mesh_request to = address(NULL, id);
        fill_mailbox(node, id, 0);
        OK(mesh_castf(node, &to, mesh_message(sink_hold)));
    }
    serve_shards(heir, "c", 16);
    for (int step = 0; step < 10; step++) { /* some parcels queue behind the request to move */
        for (char id[] = "a"; id[0] < 'a' + IDS; id[0]++)
            send_random_parcels(node, id, 1);
        mesh_test_advance(HOLD_MS / 5);
    }
    OK(mesh_drain(node, 60000));
    assert_all_arrived();
}
