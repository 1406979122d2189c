/* Tests of typed arguments and results between nodes: when they cross a link as they are, under which number, and what
 * a peer cannot achieve with them. A spy on each node's transport sees what it sends. */
#include "support/check.h"

#include <mesh/actor.h>
#include <mesh_test.h>

#include "base/term/frame/frame.h"
#include "base/term/local_buf.h"
#include "base/term/wire_header.h"
#include "base/util/bytes.h"
#include "net/distribution/codec/frame.h"
#include "net/remote/remote_state.h"
#include "node/core/calls/peer_types.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "node/core/wire/compact.h"
#include "node/core/wire/type_message.h"
#include "support/fixtures/setup.h"

enum { SETTLE_MS = 15000, IDS = 16 };

/* ---- The module ---- */

struct item {
    int64_t count;
    const char *name;
};

struct shelf {
    int64_t total;
};

MESH_LIST(amounts, int64_t);
MESH_FIELDS(item, count, name);
MESH_FIELDS(shelf, total);
MESH_METHODS(shelf, "Shelf", (int64_t, add, (int64_t)), (struct item, echo, (struct item)),
             (bool, listen, (mesh_bytes)), (void, ignore, (struct amounts)));

int shelf_add(struct shelf *shelf, int64_t amount, int64_t *total)
{
    *total = shelf->total += amount;
    return MESH_OK;
}

int shelf_echo(struct shelf *shelf, struct item item, struct item *out)
{
    (void)shelf;
    *out = item;
    return MESH_OK;
}

int shelf_listen(struct shelf *shelf, mesh_bytes topic, bool *is_listening)
{
    (void)shelf;
    *is_listening = mesh_subscribe(mesh_process_here(), topic) == MESH_OK;
    return MESH_OK;
}

int shelf_ignore(struct shelf *shelf, struct amounts amounts)
{
    (void)shelf, (void)amounts;
    return MESH_OK;
}

MESH_ACTOR(shelf);

/* ---- The spy ---- */

static struct {
    const struct transport_ops *real;
    struct transport_ops ops;
    bool is_old;          /* whether the nodes act like a release without full compact frames */
    bool drops_types;     /* whether `type` messages are dropped */
    bool drops_requests;  /* whether compact requests are dropped */
    uint32_t types;       /* counts the `type` messages */
    uint32_t typed;       /* counts the requests and replies with typed values */
    uint32_t signals;     /* counts the casts and infos with typed values to a pid or a name */
    size_t longest;       /* the length of the longest compact frame */
    uint32_t typed_head;  /* the head of the latest typed request */
    uint64_t call_number; /* the call number of the latest compact request */
} spy;

static int spy_send(void *peer, mesh_bytes message, struct block *block, struct send_options opts)
{
    struct wire_header header;
    struct envelope e;
    if (!opts.frame) {
        const bool is_type = wire_header_read(message, &header) && bytes_equal_text(header.op, "type");
        spy.types += is_type;
        return is_type && spy.drops_types ? MESH_OK : spy.real->send(peer, message, block, opts);
    }
    if (opts.is_signal) {
        spy.signals++;
        return spy.real->send(peer, message, block, opts);
    }
    assert_int_equal(compact_read_head(opts.head.len > 0 ? opts.head : message, &e), MESH_OK);
    spy.typed += frame_is(e.payload) || frame_is(e.value);
    spy.longest = opts.head.len + message.len > spy.longest ? opts.head.len + message.len : spy.longest;
    if (e.op == ENVELOPE_REPLY)
        return spy.real->send(peer, message, block, opts);
    spy.typed_head = frame_is(e.payload) ? load_le32(e.payload.data) : 0;
    spy.call_number = e.number;
    return spy.drops_requests ? MESH_OK : spy.real->send(peer, message, block, opts);
}

static bool spy_has_full_compact(void *peer)
{
    (void)peer;
    return !spy.is_old;
}

static mesh_node *start(const char *name, bool serves, uint32_t max_message)
{
    mesh_node *node =
        new_joined_node((mesh_node_options){.name = name, .log_level = MESH_LOG_ERROR, .max_message = max_message});
    spy.real = node->membership->transport.ops;
    spy.ops = *spy.real;
    spy.ops.send = spy_send;
    spy.ops.has_full_compact = spy_has_full_compact;
    node->membership->transport.ops = &spy.ops;
    if (serves)
        serve_module(node, &shelf_module, "shop");
    return node;
}

/* ---- A client and a server ---- */

static mesh_node *client, *server;

static const mesh_request shelf_x = {.capability = "shop", .module = "Shelf", .id = {"x", 1}};

static int64_t add(const mesh_request *to, int64_t amount)
{
    int64_t total = 0;
    assert_int_equal(mesh_invoke(client, to, NULL, shelf_add, amount, &total), MESH_OK);
    return total;
}

static void assert_echoed(size_t len)
{
    char *name = calloc(1, len + 1);
    const struct item sent = {INT64_MIN, memset(name, 'n', len)};
    struct item back;
    mesh_result reply;
    assert_int_equal(mesh_invoke(client, &shelf_x, &reply, shelf_echo, sent, &back), MESH_OK);
    assert_true(back.count == INT64_MIN);
    assert_string_equal(back.name, name);
    mesh_result_release(&reply);
    free(name);
}

/* Starts the process and caches its route, with calls that announce no type. */
static void warm_up(void)
{
    mesh_test_advance(SETTLE_MS);
    for (int i = 0; i < 2; i++) {
        (void)mesh_test_call(client, "shop", "Shelf", "x", "{:add, 0}");
        mesh_test_advance(SETTLE_MS);
    }
}

static void begin_with(bool is_old, uint32_t max_message)
{
    memset(&spy, 0, sizeof spy);
    spy.is_old = is_old;
    mesh_test_begin(1);
    server = start("server@test", true, max_message);
    client = start("client@test", false, 0);
    if (is_old)
        mesh_test_break(client, server); /* The first link was made before the client's spy was installed. */
    warm_up();
}

/* Hands a node a message as if its only peer had sent it. */
static int inject(mesh_node *node, mesh_bytes message)
{
    size_t count;
    struct node_link **links = membership_hold_peers(node->membership, &count);
    assert_int_equal(count, 1);
    const int rc = node_link_message(links[0], NULL, message);
    membership_drop_peers(links, count);
    return rc;
}

static int inject_type(mesh_node *node, const char *signature, uint64_t number)
{
    LOCAL_BUF(buf);
    const struct type_message message = {mesh_str(signature), number, MESH_TERM_MAX_BYTES, .asks = true};
    assert_int_equal(type_message_write(&message, &buf), MESH_OK);
    return inject(node, mesh_buf_bytes(&buf));
}

#define ADD "'add'(l)l"

static uint32_t number_of_add(void)
{
    const uint32_t number = frame_lookup(mesh_str(ADD));
    assert_int_not_equal(number, 0);
    return number;
}

/* Writes a head and the first `len` bytes of the 64-bit number 5, as typed values. Returns the end of the written
 * bytes. */
static uint8_t *put_five(uint8_t *to, uint32_t head, size_t len)
{
    static const uint8_t five[9] = {5};
    for (int i = 0; i < FRAME_HEAD_BYTES; i++)
        *to++ = (uint8_t)(head >> 8 * i);
    return bytes_put(to, five, len);
}

static int inject_cast(uint32_t head, size_t len)
{
    uint8_t bytes[COMPACT_MAX_BYTES];
    const struct compact_request r = {
        .number = 1, .capability = mesh_str("shop"), .module = mesh_str("Shelf"), .id = shelf_x.id};
    compact_put_request(bytes, &r);
    return inject(server,
                  (mesh_bytes){bytes, (size_t)(put_five(bytes + compact_request_bytes(&r), head, len) - bytes)});
}

FIXTURE(NULL, end_test_kit)

TEST(values_are_typed_once_both_sides_have_announced_the_type)
{
    begin_with(false, 0);
    assert_int_equal(add(&shelf_x, 2), 2);
    assert_true(spy.types == 2 && spy.typed == 0);
    assert_int_equal(add(&shelf_x, -5), -3);
    assert_true(spy.types == 2 && spy.typed == 2);
    assert_echoed(1);
    for (size_t len = 0; len < 300000; len += len < 700 ? 50 : len < 780 ? 1 : 99000) {
        spy.typed = 0;
        assert_echoed(len);
        assert_int_equal(spy.typed, 2);
    }
}

TEST(a_request_stays_typed_after_the_link_was_idle)
{
    begin_with(false, 0);
    (void)add(&shelf_x, 1);
    for (uint32_t calls = 1; calls <= 20; calls++) {
        mesh_test_advance(37);
        (void)add(&shelf_x, 1);
        assert_int_equal(spy.typed, 2 * calls);
    }
}

TEST(a_new_link_starts_without_numbers)
{
    begin_with(false, 0);
    assert_int_equal(add(&shelf_x, 1), 1);
    assert_int_equal(add(&shelf_x, 1), 2);
    mesh_test_break(client, server);
    warm_up();
    spy.types = spy.typed = 0;
    assert_int_equal(add(&shelf_x, 1), 3);
    assert_true(spy.types == 2 && spy.typed == 0);
}

TEST(an_unanswered_question_is_repeated)
{
    begin_with(false, 0);
    spy.drops_types = true;
    for (int i = 1; i <= PEER_TYPES_ASK_EVERY; i++)
        assert_int_equal(add(&shelf_x, 1), i);
    assert_true(spy.types == 1 && spy.typed == 0);
    spy.drops_types = false;
    (void)add(&shelf_x, 1);
    (void)add(&shelf_x, 1);
    assert_int_equal(spy.typed, 2);
}

TEST(a_request_bears_the_number_of_its_receiver)
{
    begin_with(false, 0);
    const uint32_t other = number_of_add() % FRAME_NUMBER_MAX + 1;
    spy.drops_types = spy.drops_requests = true;
    assert_int_equal(inject_type(client, ADD, other), MESH_OK);
    assert_int_equal(mesh_castf(client, &shelf_x, mesh_message(shelf_add, 1)), MESH_OK);
    assert_int_equal(spy.typed_head, frame_head(FRAME_TAG_MESSAGE, other));
}

TEST(a_peer_of_the_previous_release_gets_terms_and_short_frames)
{
    begin_with(true, 0);
    for (int i = 1; i <= 3; i++) {
        assert_int_equal(add(&shelf_x, 1), i);
        assert_echoed(1000);
    }
    assert_true(spy.types == 0 && spy.typed == 0);
    assert_in_range(spy.longest, 1, COMPACT_MAX_BYTES);
    assert_int_equal(inject_cast(frame_head(FRAME_TAG_MESSAGE, number_of_add()), 8), MESH_EBADTERM);
}

TEST(values_that_a_peer_may_find_too_large_go_as_terms)
{
    enum { LIMIT = 4096 };
    begin_with(false, LIMIT);
    assert_echoed(1);
    assert_echoed(1);
    assert_int_not_equal(spy.typed_head, 0);
    assert_echoed(LIMIT - 50);
    assert_int_equal(spy.typed_head, 0);
}

TEST(typed_casts_follow_their_processes_to_a_new_node)
{
    enum { ROUNDS = 200 };
    char ids[IDS];
    mesh_request to = shelf_x;
    begin_with(false, 0);
    mesh_test_delay(client, server, 100);
    for (int round = 0; round < ROUNDS; round++) {
        if (round == 20)
            (void)start("second@test", true, 0);
        for (int i = 0; i < IDS; i++) {
            ids[i] = (char)('a' + i);
            to.id = (mesh_bytes){&ids[i], 1};
            assert_int_equal(mesh_castf(client, &to, mesh_message(shelf_add, round)), MESH_OK);
        }
        mesh_test_advance(20);
    }
    assert_true(spy.typed > IDS * ROUNDS / 2 && spy.types == 4);
    for (int i = 0; i < IDS; i++) {
        to.id = (mesh_bytes){&ids[i], 1};
        assert_int_equal(add(&to, 0), ROUNDS * (ROUNDS - 1) / 2);
    }
}

TEST(invalid_values_are_refused)
{
    begin_with(false, 0);
    const uint32_t number = number_of_add();
    uint32_t unknown = 1;
    while (frame_type_exists(unknown))
        unknown++;
    const uint32_t heads[] = {frame_head(FRAME_TAG_MESSAGE, 0), frame_head(FRAME_TAG_MESSAGE, unknown),
                              frame_head(FRAME_TAG_MESSAGE, FRAME_NUMBER_MAX + 1), frame_head(FRAME_TAG_RESULT, number),
                              number << 8};
    for (size_t i = 0; i < sizeof heads / sizeof *heads; i++)
        assert_int_equal(inject_cast(heads[i], 8), MESH_EBADTERM);
    assert_int_equal(inject_cast(frame_head(FRAME_TAG_MESSAGE, number), 7), MESH_EBADTERM);
    assert_int_equal(inject_cast(frame_head(FRAME_TAG_MESSAGE, number), 9), MESH_EBADTERM);
    assert_int_equal(inject_cast(frame_head(FRAME_TAG_MESSAGE, number), 8), MESH_OK);
    assert_int_equal(inject_cast(frame_head(FRAME_TAG_CALL, number), 8), MESH_OK);
    assert_int_equal(add(&shelf_x, 0), 10);
}

static mesh_pid pid_of_x(void)
{
    mesh_result reply;
    assert_int_equal(mesh_callf(client, &shelf_x, &reply, "{:add, 0}"), MESH_OK);
    const mesh_pid pid = reply.pid;
    mesh_result_release(&reply);
    return pid;
}

/* Adds 7 to the shelf, in three messages. */
static void signal_x(const mesh_pid *pid)
{
    const mesh_server by_pid = mesh_server_pid(pid), by_name = mesh_server_named("shelf", "server@test");
    assert_int_equal(mesh_sendf(client, pid, mesh_message(shelf_add, 1)), MESH_OK);
    assert_int_equal(mesh_gen_castf(client, &by_pid, mesh_message(shelf_add, 2)), MESH_OK);
    assert_int_equal(mesh_gen_castf(client, &by_name, mesh_message(shelf_add, 4)), MESH_OK);
    mesh_test_advance(10);
}

TEST(messages_to_a_pid_or_a_name_are_typed_unless_the_peer_is_old)
{
    for (int is_old = 0; is_old < 2; is_old++) {
        begin_with(is_old, 0);
        const mesh_pid pid = pid_of_x();
        assert_int_equal(mesh_register_name(server, "shelf", &pid), MESH_OK);
        signal_x(&pid);
        assert_int_equal(spy.signals, 0);
        signal_x(&pid);
        assert_int_equal(spy.signals, is_old ? 0 : 3);
        assert_int_equal(add(&shelf_x, 0), 14);
        if (!is_old)
            mesh_test_end();
    }
}

TEST(publications_are_typed_unless_the_topic_is_long)
{
    static const char text[UINT8_MAX + 1];
    begin_with(false, 0);
    (void)add(&shelf_x, 0);
    for (size_t len = UINT8_MAX; len <= sizeof text; len++) {
        const mesh_bytes topic = {text, len};
        bool is_listening = false;
        assert_int_equal(mesh_invoke(client, &shelf_x, NULL, shelf_listen, topic, &is_listening), MESH_OK);
        assert_true(is_listening);
        assert_int_equal(mesh_publishf(client, topic, mesh_message(shelf_add, 3)), MESH_OK);
        mesh_test_advance(10);
        assert_int_equal(spy.signals, 1);
    }
    assert_int_equal(add(&shelf_x, 0), 6);
}

/* whether the full queue is the one for large messages, or else the one for small ones */
static bool large_queue_is_full;

static bool admit_to_one_queue(void *context, mesh_bytes peer, size_t bytes, enum send_rank rank)
{
    (void)context, (void)peer, (void)rank;
    return (bytes > FRAME_PIECE_BYTES) != large_queue_is_full;
}

/* An amount takes 8 bytes as a typed value, and 2 or 11 as a term. So only one form of each message is large. */
TEST(a_message_that_goes_as_a_term_needs_room_for_that_term)
{
    static int64_t items[9000];
    begin_with(true, 0);
    const mesh_pid pid = pid_of_x();
    const mesh_server by_pid = mesh_server_pid(&pid);
    client->remote->ops.admit = admit_to_one_queue;
    for (int grows = 0; grows < 2; grows++) {
        const struct amounts amounts = {.items = items, .count = grows ? 7000 : 9000};
        for (size_t i = 0; i < amounts.count; i++)
            items[i] = grows ? INT64_MAX : 0;
        large_queue_is_full = grows;
        assert_int_equal(mesh_sendf(client, &pid, mesh_message(shelf_ignore, amounts)), MESH_EBUSY);
        assert_int_equal(mesh_gen_castf(client, &by_pid, mesh_message(shelf_ignore, amounts)), MESH_EBUSY);
        assert_int_equal(mesh_publishf(client, mesh_str("news"), mesh_message(shelf_ignore, amounts)), MESH_EBUSY);
    }
    assert_int_equal(mesh_sendf(client, &pid, mesh_message(shelf_add, 1)), MESH_OK);
}

TEST(a_pid_of_an_earlier_run_reaches_no_process)
{
    begin_with(false, 0);
    mesh_pid pid = pid_of_x();
    (void)add(&shelf_x, 0);
    pid.creation ^= 1;
    signal_x(&pid);
    assert_int_equal(spy.signals, 1); /* Only the cast by name was sent, and no process has that name. */
    assert_int_equal(add(&shelf_x, 0), 0);
}

static int refusals;

static bool may_call_nothing(const struct access *access, const char *capability)
{
    (void)access, (void)capability;
    return false;
}

static void count_refusal(struct access *access, mesh_bytes peer, const char *capability, enum access_item item)
{
    (void)access, (void)peer, (void)item;
    refusals += strcmp(capability, "shop") == 0;
}

static struct access *no_access(void *context, mesh_bytes peer)
{
    static struct access none = {may_call_nothing, count_refusal};
    (void)context, (void)peer;
    return &none;
}

TEST(a_restricted_peer_reaches_no_protected_process)
{
    begin_with(false, 0);
    const mesh_pid pid = pid_of_x();
    (void)add(&shelf_x, 0);
    assert_int_equal(mesh_register_name(server, "shelf", &pid), MESH_OK);
    server->remote->ops.access_of = no_access;
    signal_x(&pid);
    assert_true(spy.signals == 3 && refusals == 3);
    assert_int_equal(add(&shelf_x, 0), 0);
}

static int inject_signal(uint64_t number, const char *name, uint32_t head, size_t len)
{
    uint8_t bytes[COMPACT_MAX_BYTES];
    compact_put_signal(bytes, &(struct typed_signal){.is_cast = true, .number = number, .name = mesh_str(name)});
    const uint8_t *end = put_five(bytes + COMPACT_SIGNAL_BYTES + strlen(name), head, len);
    return inject(server, (mesh_bytes){bytes, (size_t)(end - bytes)});
}

TEST(invalid_signals_are_refused)
{
    begin_with(false, 0);
    const uint64_t x = pid_of_x().number;
    const uint32_t head = frame_head(FRAME_TAG_MESSAGE, number_of_add());
    assert_int_equal(inject_signal(0, "", head, 8), MESH_EBADTERM);
    assert_int_equal(inject_signal(x, "shelf", head, 8), MESH_EBADTERM);
    /* A cast cannot be addressed to a topic. */
    assert_int_equal(inject_signal(PIDS_TOPICS, "news", head, 8), MESH_EBADTERM);
    assert_int_equal(inject_signal(x, "", head, 7), MESH_EBADTERM);
    assert_int_equal(inject_signal(x, "", frame_head(FRAME_TAG_RESULT, number_of_add()), 8), MESH_EBADTERM);
    assert_int_equal(inject_signal(x, "", 'b', 1), MESH_EBADTERM); /* The payload is a term, and not a typed value. */
    const uint64_t nobody[] = {x | PIDS_REMOTE, PIDS_REMOTE, PIDS_MESH, x + (UINT64_C(1) << 32)};
    for (size_t i = 0; i < sizeof nobody / sizeof *nobody; i++)
        assert_int_equal(inject_signal(nobody[i], "", head, 8), MESH_OK);
    assert_int_equal(inject_signal(x, "", head, 8), MESH_OK);
    assert_int_equal(add(&shelf_x, 0), 5);
}

TEST(a_peer_adds_no_type)
{
    begin_with(false, 0);
    assert_int_equal(inject_type(server, "'unheard_of'(l)", 1), MESH_OK);
    assert_int_equal(frame_lookup(mesh_str("'unheard_of'(l)")), 0);
    assert_int_equal(inject_type(server, ADD, UINT64_MAX), MESH_OK);
    assert_int_equal(spy.types, 0);
    assert_int_equal(inject_type(server, ADD, 0), MESH_EBADTERM);
}

static int expect_five(mesh_node *node, void *arg)
{
    mesh_result result;
    (void)arg;
    const int rc = mesh_callf(node, &shelf_x, &result, "{:add, 0}");
    return rc != MESH_OK ? rc : mesh_match(result.value, "5");
}

TEST(a_typed_result_that_was_not_asked_for_becomes_a_term)
{
    uint8_t bytes[COMPACT_MAX_BYTES];
    mesh_task *task;
    int rc = -1;
    begin_with(false, 0);
    spy.drops_requests = true;
    assert_int_equal(mesh_spawn(client, expect_five, NULL, &task), MESH_OK);
    mesh_test_advance(1);
    compact_put_reply(bytes, spy.call_number, 1, 1);
    const uint8_t *end = put_five(bytes + COMPACT_REPLY_BYTES, frame_head(FRAME_TAG_RESULT, number_of_add()), 8);
    assert_int_equal(inject(client, (mesh_bytes){bytes, (size_t)(end - bytes)}), MESH_OK);
    assert_int_equal(mesh_await(task, 1000, &rc), MESH_OK);
    assert_int_equal(rc, MESH_OK);
}
