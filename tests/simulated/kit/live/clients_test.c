/* Live clients in the test kit: joins, events, requests, and every way in which a join is lost. */
#include "support/check.h"

#include <mesh.h>
#include <mesh/endpoint.h>
#include <mesh_test.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/process/relations.h"
#include "actor/state/merge.h"
#include "base/util/bytes.h"
#include "cluster/shards/state.h"
#include "net/remote/remote_state.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/record.h"
#include "support/store/fake.h"

#define OK(call) assert_int_equal(call, MESH_OK)
#define HEARS(client, text) assert_string_equal(or_nothing(mesh_test_client_next(client)), text)

static const char *const rooms[] = {"rooms"};

static struct {
    mesh_node *node, *front; /* `front` serves no capability. */
    struct fake fake;
    struct store *store;
    /* the store of the nodes that start from now on, or NULL to keep snapshots in memory */
    const mesh_store *snapshots;
    char left[256]; /* the subjects of the clients that have left, each followed by a space */
    size_t lefts, starts, events;
    mesh_from deferred;
    uint64_t last_id;
    mesh_pid pid;
} k;

static const char *or_nothing(const char *text)
{
    return text != NULL ? text : "";
}

/* ---- The room, whose state counts the messages that were said in it ---- */

struct room {
    int64_t said;
};

static const mesh_field room_fields[] = {MESH_FIELD(struct room, said), {0}};

static int room_init(mesh_process *self, void *state, mesh_term arg)
{
    (void)self, (void)state, (void)arg;
    k.starts++;
    return MESH_OK;
}

static int say(mesh_process *self, struct room *room)
{
    return mesh_broadcastf(self, "said", "~i", ++room->said);
}

/* Suspends the handler for `ms` milliseconds, by a call that times out. */
static void suspend(mesh_process *self, uint32_t ms)
{
    const mesh_request silent = {.capability = "rooms", .module = "Room", .id = mesh_str("silent"), .timeout_ms = ms};
    mesh_result result;
    assert_int_equal(mesh_callf(mesh_process_node(self), &silent, &result, ":defer"), MESH_ETIMEOUT);
}

/* Answers a join, an event or a request as its payload says. */
static int obey(mesh_process *self, struct room *room, mesh_from from, const mesh_client *client, mesh_term order)
{
    mesh_term term;
    uint32_t ms;
    k.last_id = client->id;
    mesh_self(self, &k.pid);
    if (mesh_match(order, "{:reply, ~t}", &term) == MESH_OK)
        return room->said++, mesh_reply(from, term);
    if (mesh_match(order, ":who") == MESH_OK)
        return mesh_replyf(from, "{:ok, {~b, ~t}}", client->subject, client->claims);
    if (mesh_match(order, ":drop") == MESH_OK)
        return mesh_from_drop(from);
    if (mesh_match(order, ":crash") == MESH_OK)
        return say(self, room), mesh_crashf(self, ":secret");
    if (mesh_match(order, "{:suspend, ~u}", &ms) == MESH_OK)
        suspend(self, ms);
    if (mesh_match(order, ":say") == MESH_OK)
        OK(say(self, room));
    if (mesh_match(order, ":defer") == MESH_OK || mesh_match(order, ":greet") == MESH_OK) {
        OK(say(self, room));
        assert_int_equal(mesh_client_sendf(self, client->id, "hello", "1"),
                         client->id != 0 ? MESH_OK : MESH_ENOPROCESS);
    }
    if (mesh_match(order, ":defer") == MESH_OK)
        return k.deferred = from, MESH_OK;
    const int rc = mesh_replyf(from, "{:ok, ~i}", room->said);
    return mesh_match(order, ":greet") == MESH_OK ? say(self, room) : rc;
}

static int list(mesh_process *self, mesh_from from)
{
    mesh_client clients[8], found;
    char names[128] = "";
    size_t count;
    OK(mesh_clients(self, clients, 8, &count));
    for (size_t i = 0; i < count && i < 8; i++) {
        OK(mesh_client_find(self, clients[i].id, &found));
        assert_in_range(found.id, 1, (UINT64_C(1) << 53) - 1);
        snprintf(names + strlen(names), 16, " %.*s", (int)found.subject.len, (const char *)found.subject.data);
    }
    return mesh_replyf(from, "{~u, ~s}", count, names);
}

static int broadcast_many(mesh_process *self, size_t count, size_t size)
{
    char *bytes = calloc(1, size);
    int rc = MESH_OK;
    for (size_t i = 0; i < count && rc == MESH_OK; i++)
        rc = mesh_broadcastf(self, "blob", "{:binary, ~b}", ((mesh_bytes){bytes, size}));
    free(bytes);
    return rc;
}

static int room_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_term who, order;
    mesh_client client;
    mesh_bytes name;
    size_t count, size;
    int rc = MESH_OK;
    k.events += mesh_match(message, "{:event, _, _, _}") == MESH_OK;
    if (mesh_match(message, "{:join, ~t, ~t}", &who, &order) == MESH_OK ||
        mesh_match(message, "{_, ~t, ~b, ~t}", &who, &name, &order) == MESH_OK) {
        OK(mesh_client_read(who, &client));
        return obey(self, state, from, &client, order);
    }
    if (mesh_match(message, ":defer") == MESH_OK)
        return MESH_OK;
    if (mesh_match(message, ":list") == MESH_OK)
        return list(self, from);
    if (mesh_match(message, ":say") == MESH_OK)
        rc = say(self, state);
    else if (mesh_match(message, ":whisper") == MESH_OK)
        rc = mesh_client_send(self, k.last_id, "psst", (mesh_term){0});
    else if (mesh_match(message, ":eject") == MESH_OK)
        rc = say(self, state), rc = rc != MESH_OK ? rc : mesh_client_eject(self, k.last_id);
    else if (mesh_match(message, ":stop") == MESH_OK)
        rc = mesh_stopf(self, ":normal");
    else if (mesh_match(message, ":accept") == MESH_OK)
        rc = mesh_replyf(k.deferred, "{:ok, ~i}", ((struct room *)state)->said);
    else if (mesh_match(message, "{:blobs, ~u, ~u}", &count, &size) == MESH_OK)
        rc = broadcast_many(self, count, size);
    else if (mesh_match(message, "{:name, ~b}", &name) == MESH_OK)
        rc = mesh_broadcastf(self,
                             bytes_equal_text(name, "long") ? memset((char[257]){0}, 'x', 256)
                                                            : strncat((char[32]){0}, name.data, name.len),
                             "1");
    return mesh_replyf(from, "~a", mesh_error_name(rc));
}

static int room_cast(mesh_process *self, void *state, mesh_term message)
{
    uint32_t ms;
    if (mesh_match(message, "{:suspend, ~u}", &ms) == MESH_OK)
        suspend(self, ms);
    return say(self, state);
}

static int room_info(mesh_process *self, void *state, mesh_term message)
{
    mesh_term who;
    mesh_client client, found;
    (void)state;
    OK(mesh_match(message, "{:left, ~t}", &who));
    OK(mesh_client_read(who, &client));
    assert_int_equal(mesh_client_find(self, client.id, &found), MESH_ENOPROCESS);
    if (k.lefts++ < 8)
        snprintf(k.left + strlen(k.left), 16, "%.*s ", (int)client.subject.len, (const char *)client.subject.data);
    return MESH_OK;
}

#define ROOM                                                                                                           \
    .size = sizeof(mesh_module), .fields = room_fields, .init = room_init, .handle_call = room_call,                   \
    .handle_cast = room_cast, .handle_info = room_info
static const mesh_module room = {ROOM, .name = "Room", .idle_timeout_ms = 10000, .max_mailbox = 8};
static const mesh_module saved = {ROOM, .name = "Saved", .durable = true};

/* ---- The fixture ---- */

static mesh_node *start(const char *name, bool serves)
{
    mesh_node *node = new_joined_node(
        (mesh_node_options){.name = name, .log = ignore_log, .max_message = 2 << 20, .store = k.snapshots});
    if (!serves)
        return node;
    node->durable.store = k.store;
    if (k.node == NULL)
        OK(mesh_register_module(node, &saved));
    OK(mesh_register_module(node, &room));
    serve_shards(node, "rooms", 4);
    return node;
}

static int set_up(void **state)
{
    (void)state;
    memset(&k, 0, sizeof k);
    mesh_test_begin(1);
    fake_init(&k.fake);
    k.store = fake_open(&k.fake, true);
    k.node = start("a@test", true);
    k.front = start("front@test", false);
    mesh_test_advance(2000);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    mesh_test_end();
    store_close(k.store, 0);
    fake_fini(&k.fake);
    return 0;
}

FIXTURE(set_up, tear_down)

static mesh_test_client *joined(mesh_node *node, const char *subject, const char *module)
{
    mesh_test_client *client = mesh_test_connect(node, subject, NULL);
    assert_memory_equal(mesh_test_client_join(client, "rooms", module, "r", NULL), "{:ok, ", 6);
    return client;
}

static const char *tell(const char *module, const char *message)
{
    return mesh_test_call(k.node, "rooms", module, "r", message);
}

static const char *request(mesh_test_client *client, const char *module, const char *order, const char *key)
{
    return mesh_test_client_request(client, "rooms", module, "r", "name", order, key);
}

static mesh_stats settled_stats(mesh_node *node, const char *module)
{
    mesh_stats stats = {.size = sizeof stats};
    mesh_test_settle();
    OK(mesh_stats_read(node, module != NULL ? "rooms" : NULL, module, &stats));
    return stats;
}

static const struct store_id saved_r = {{"rooms", 5}, {"Saved", 5}, {"r", 1}};

static bool is_stored(void)
{
    struct store_version version = {0};
    mesh_test_settle();
    return fake_state(&k.fake, &saved_r, &version)[0] != '\0' || version.count != 0;
}

/* ---- A gateway with many joins, which does not wait for them ---- */

static struct gateway {
    mesh_endpoint *endpoint;
    size_t joined, broadcasts, messages, ended[MESH_JOIN_LOST + 1], emptied, rooms;
    int error;
    char heard[128];
} g;

static void gateway_note(const char *name, mesh_term term)
{
    char text[32];
    if (strlen(g.heard) < sizeof g.heard - 40)
        snprintf(g.heard + strlen(g.heard), 40, "%.5s %s, ", name, mesh_inspect_text(term, text, sizeof text));
}

static void on_joined(void *context, void *client, void **at, mesh_term reply)
{
    (void)context, (void)client;
    g.joined++;
    g.rooms += *at == NULL;
    *at = &g;
    gateway_note("ok", reply);
}

static void on_broadcast(void *context, void *at, mesh_bytes name, mesh_term payload)
{
    (void)context, (void)name;
    assert_ptr_equal(at, &g);
    g.broadcasts++;
    gateway_note("all", payload);
}

static void on_message(void *context, void *client, mesh_bytes name, mesh_term payload)
{
    (void)context, (void)client;
    g.messages++;
    gateway_note(bytes_equal_text(name, "hello") ? "hello" : "one", payload);
}

static void on_ended(void *context, void *client, mesh_join_end how, const mesh_outcome *outcome)
{
    (void)context, (void)client;
    g.ended[how]++;
    g.error = outcome->error;
}

static void on_emptied(void *context, void *at)
{
    (void)context, (void)at;
    g.emptied++;
}

static const mesh_endpoint_options callbacks = {sizeof callbacks, NULL,     on_joined, on_broadcast,
                                                on_message,       on_ended, on_emptied};

static void open_gateway(mesh_node *node)
{
    g = (struct gateway){0};
    OK(mesh_endpoint_open(node, &callbacks, &g.endpoint));
}

static int begin_join(const char *module, mesh_term order, mesh_join **join)
{
    const mesh_request to = {.capability = "rooms", .module = module, .id = mesh_str("r"), .payload = order};
    return mesh_endpoint_join(g.endpoint, &to, &(mesh_identity){.subject = mesh_str("g")}, NULL, join);
}

static mesh_join *settle_join(const char *module, mesh_term order)
{
    mesh_join *join = NULL;
    OK(begin_join(module, order, &join));
    mesh_test_settle();
    return join;
}

static void never_done(void *context, int error, const mesh_result *result)
{
    (void)context, (void)error, (void)result;
    fail();
}

/* ---- Joins and events ---- */

TEST(clients_join_hear_and_leave)
{
    mesh_test_client *ada = mesh_test_connect(k.node, "ada", "%{\"role\" => \"admin\"}");
    assert_string_equal(mesh_test_client_push(ada, "x", ":say"), "MESH_ENOPROCESS");
    assert_string_equal(mesh_test_client_join(ada, "rooms", "Room", "r", ":who"),
                        "{:ok, {\"ada\", %{\"role\" => \"admin\"}}}");
    mesh_test_client *bob = joined(k.front, "bob", "Room"), *anonymous = joined(k.front, NULL, "Room");
    assert_string_equal(tell("Room", ":list"), "{3, \" ada bob \"}");
    assert_string_equal(mesh_test_client_push(anonymous, "x", ":who"), "{:ok, {\"\", %{}}}");
    assert_string_equal(mesh_test_client_push(bob, "x", ":say"), "{:ok, 1}");
    assert_string_equal(tell("Room", ":whisper"), ":MESH_OK");
    HEARS(ada, "{\"said\", 1}");
    HEARS(ada, "");
    HEARS(bob, "{\"said\", 1}");
    HEARS(bob, "{\"psst\", nil}");
    assert_int_equal(settled_stats(k.node, NULL).clients, 3);
    assert_int_equal(settled_stats(k.front, NULL).client_messages, 3);
    mesh_test_client_leave(bob);
    assert_string_equal(k.left, "bob ");
    assert_string_equal(tell("Room", ":whisper"), ":MESH_ENOPROCESS");
    assert_string_equal(tell("Room", ":list"), "{2, \" ada \"}");
}

TEST(replies_follow_the_table)
{
    static const char *const cases[][3] = {
        /* Each row has the handler's reply, the resulting outcome of a join, and that of an event or a request. */
        {"{:ok, 1}", "{:ok, 1}", "{:ok, 1}"},
        {":ok", "{:error, nil}", "{:ok, nil}"},
        {"[1]", "{:error, [1]}", "{:ok, [1]}"},
        {":error", "{:error, nil}", "{:error, nil}"},
        {"{:error, :no}", "{:error, :no}", "{:error, :no}"},
        {"{:error, 403, :no}", "{:error, 403, :no}", "{:error, 403, :no}"},
        {"{:error, 200, :no}", "{:error, :no}", "{:error, :no}"},
    };
    mesh_test_client *ada = joined(k.front, "ada", "Room"), *bob = mesh_test_connect(k.front, "bob", NULL);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char order[64];
        snprintf(order, sizeof order, "{:reply, %s}", cases[i][0]);
        assert_string_equal(mesh_test_client_join(bob, "rooms", "Room", "r", order), cases[i][1]);
        assert_string_equal(mesh_test_client_push(bob, "x", NULL)[0] == '{' ? "joined" : "", i == 0 ? "joined" : "");
        assert_string_equal(mesh_test_client_push(ada, "x", order), cases[i][2]);
        assert_string_equal(request(bob, "Room", order, NULL), cases[i][2]);
    }
    assert_string_equal(k.left, "bob "); /* Only one of the joins was accepted, so only one has left. */
    assert_string_equal(mesh_test_client_join(bob, "rooms", "Room", "r", ":drop"), "MESH_ENOREPLY");
    assert_string_equal(tell("Room", ":list"), "{1, \" ada\"}");
    assert_string_equal(k.left, "bob bob ");
    assert_string_equal(mesh_test_client_join(bob, "rooms", "Nobody", "r", NULL), "MESH_ENOMODULE");
}

TEST(a_client_hears_what_follows_its_reply)
{
    for (int durable = 0; durable < 2; durable++) {
        mesh_test_client *ada = mesh_test_connect(k.front, "ada", NULL);
        assert_string_equal(mesh_test_client_join(ada, "rooms", durable ? "Saved" : "Room", "r", ":greet"), "{:ok, 1}");
        HEARS(ada, "{\"hello\", 1}");
        HEARS(ada, "{\"said\", 2}");
        HEARS(ada, "");
    }
}

TEST(a_deferred_reply_has_a_place_among_the_events)
{
    for (int i = 0; i < 4; i++) {
        const char *module = i % 2 == 0 ? "Room" : "Saved";
        open_gateway(k.front);
        mesh_join *join = settle_join(module, mesh_constant(":defer"));
        assert_int_equal(mesh_endpoint_push(join, mesh_str("x"), (mesh_term){0}, 0, never_done, NULL), MESH_ENOPROCESS);
        tell(module, ":say");
        assert_string_equal(tell(module, ":list"), "{0, \"\"}");
        if (i < 2)
            tell(module, ":accept");
        else
            OK(mesh_replyf(k.deferred, "{:ok, :late}"));
        tell(module, ":say");
        mesh_test_settle();
        assert_string_equal(g.heard, i < 2 ? "ok 2, hello 1, all 3, " : "ok :late, hello 1, one 5, all 6, ");
        mesh_endpoint_close(g.endpoint);
    }
}

/* The reply is sent from outside the process, so it waits in the mailbox, behind the signal that kills the process. */
TEST(an_acceptance_that_comes_too_late_fails_at_once)
{
    open_gateway(k.front);
    settle_join("Room", mesh_constant(":defer"));
    OK(mesh_exitf(k.node, &k.pid, ":kill"));
    OK(mesh_replyf(k.deferred, "{:ok, 1}"));
    mesh_test_settle();
    assert_true(g.ended[MESH_JOIN_REFUSED] == 1 && g.error == MESH_ENOPROCESS);
    mesh_endpoint_close(g.endpoint);
}

TEST(an_ejected_client_first_hears_the_rest)
{
    mesh_test_client *ada = joined(k.front, "ada", "Saved");
    assert_string_equal(tell("Saved", ":eject"), ":MESH_OK");
    HEARS(ada, "{\"said\", 1}");
    HEARS(ada, ":ejected");
    assert_string_equal(k.left, "ada ");
    assert_string_equal(tell("Saved", ":eject"), ":MESH_ENOPROCESS");
    open_gateway(k.front);
    settle_join("Saved", mesh_constant(":defer"));
    tell("Saved", ":eject");
    tell("Saved", ":accept");
    mesh_test_settle();
    assert_true(g.joined == 0 && g.ended[MESH_JOIN_REFUSED] == 1 && k.lefts == 2);
    mesh_endpoint_close(g.endpoint);
}

static void save_slowly(struct fake *f)
{
    (void)f;
    mesh_test_advance(200);
}

/* The endpoint's check of a new stream, or of a late acceptance, arrives while the eject is being saved. */
TEST(an_eject_right_after_the_join_is_no_loss)
{
    k.fake.meanwhile = save_slowly;
    mesh_test_delay(k.front, k.node, 50);
    for (int is_late = 0; is_late < 2; is_late++) {
        open_gateway(k.front);
        settle_join("Saved", is_late ? mesh_constant(":defer") : (mesh_term){0});
        for (int ms = 0; ms < 1000 && g.joined == 0; ms++)
            mesh_test_advance(1);
        k.fake.late = 1;
        if (is_late)
            OK(mesh_replyf(k.deferred, "{:ok, 1}"));
        tell("Saved", ":eject");
        mesh_test_advance(1000);
        assert_true(g.joined == 1 && g.broadcasts == 1 && g.ended[MESH_JOIN_EJECTED] == 1);
        mesh_endpoint_close(g.endpoint);
    }
}

TEST(bad_events_are_refused)
{
    mesh_test_client *ada = joined(k.front, "ada", "Room");
    mesh_client client;
    assert_string_equal(tell("Room", "{:name, \"phx_close\"}"), ":MESH_EBADNAME");
    assert_string_equal(tell("Room", "{:name, \"chan_reply_1\"}"), ":MESH_EBADNAME");
    assert_string_equal(tell("Room", "{:name, \"\"}"), ":MESH_EBADNAME");
    assert_string_equal(tell("Room", "{:name, <<255>>}"), ":MESH_EBADNAME");
    assert_string_equal(tell("Room", "{:name, \"long\"}"), ":MESH_EBADNAME");
    assert_string_equal(tell("Room", "{:blobs, 1, 2097130}"), ":MESH_ETOOBIG");
    assert_string_equal(mesh_test_client_push(ada, "phx_join", NULL), "MESH_EBADNAME");
    assert_string_equal(mesh_test_client_request(ada, "rooms", "Room", "r", "phx_x", NULL, NULL), "MESH_EBADNAME");
    assert_string_equal(mesh_test_client_join(mesh_test_connect(k.node, "x", "[]"), "rooms", "Room", "r", NULL),
                        "MESH_EINVAL");
    assert_string_equal(mesh_test_call(k.node, "rooms", "mesh_endpoint", "r", "1"), "MESH_EINIT");
    assert_int_equal(mesh_client_read(mesh_constant("%{id: 1}"), &client), MESH_ENOMATCH);
    assert_string_equal(tell("Room", "{:blobs, 1, 2}"), ":MESH_OK");
    HEARS(ada, "{\"blob\", {:binary, <<0, 0>>}}");
}

TEST(a_process_with_clients_does_not_sleep)
{
    mesh_test_client *ada = joined(k.front, "ada", "Room");
    uint64_t count = 1;
    mesh_test_advance(15000);
    OK(mesh_passivate(k.node, "rooms", 0, &count));
    assert_int_equal(count, 0);
    HEARS(ada, "");
    mesh_test_client_leave(ada);
    mesh_test_advance(15000);
    assert_int_equal(settled_stats(k.node, "Room").processes, 0);
    /* Live clients add nothing to the size of this struct, nor to that of struct actor. */
    assert_int_equal(sizeof(struct relations), 128);
}

TEST(a_join_that_times_out_is_left)
{
    mesh_test_client *ada = joined(k.node, "ada", "Room"), *bob = mesh_test_connect(k.front, "bob", NULL);
    assert_string_equal(mesh_test_client_join(bob, "rooms", "Room", "r", ":defer"), "MESH_ETIMEOUT");
    mesh_test_advance(500);
    assert_string_equal(k.left, "bob ");
    assert_string_equal(mesh_test_client_join(bob, "rooms", "Room", "r", "{:suspend, 10}"), "{:ok, 1}");
    mesh_test_delay(k.node, k.front, 2000);
    open_gateway(k.front);
    const mesh_request hasty = {.capability = "rooms", .module = "Room", .id = mesh_str("r"), .timeout_ms = 100};
    OK(mesh_endpoint_join(g.endpoint, &hasty, &(mesh_identity){.subject = mesh_str("g")}, NULL, &(mesh_join *){NULL}));
    mesh_test_advance(2500);
    assert_true(g.joined == 0 && g.error == MESH_ETIMEOUT);
    assert_string_equal(k.left, "bob g ");
    assert_string_equal(tell("Room", ":list"), "{2, \" ada bob\"}");
    HEARS(ada, "{\"said\", 1}");
    mesh_endpoint_close(g.endpoint);
}

/* Counts the nested calls that have had their whole timeout. */
static int patient_wait(mesh_process *self, void *state, mesh_term arg)
{
    const uint64_t began_ms = mesh_test_now_ms();
    (void)state, (void)arg;
    suspend(self, 200);
    k.events += mesh_test_now_ms() - began_ms >= 200;
    return MESH_OK;
}

static int patient_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    OK(patient_wait(self, state, message));
    return mesh_replyf(from, "{:ok, nil}");
}

static void times_out(void *context, int error, const mesh_result *result)
{
    (void)context, (void)result;
    assert_int_equal(error, MESH_ETIMEOUT);
}

TEST(nested_calls_do_not_inherit_the_deadline_of_a_client)
{
    static const mesh_module patient = {.size = sizeof patient,
                                        .name = "Patient",
                                        .fields = room_fields,
                                        .init = patient_wait,
                                        .handle_call = patient_call,
                                        .durable = true};
    const mesh_identity who = {.subject = mesh_str("eve")};
    mesh_request to = {.capability = "rooms", .module = "Patient", .id = mesh_str("r"), .timeout_ms = 30};
    OK(mesh_register_module(k.node, &patient));
    OK(mesh_public_request(k.front, &to, &who, mesh_str("x"), mesh_str(""), times_out, NULL));
    to.id = mesh_str("keyed");
    OK(mesh_public_request(k.node, &to, &who, mesh_str("x"), mesh_str("key"), times_out, NULL));
    mesh_test_advance(1000);
    assert_int_equal(k.events, 4); /* Two of these nested calls were made in `init`. */
    open_gateway(k.front);
    mesh_join *join = settle_join("Patient", (mesh_term){0});
    mesh_test_advance(1000);
    OK(mesh_endpoint_push(join, mesh_str("x"), (mesh_term){0}, 30, times_out, NULL));
    mesh_test_advance(1000);
    assert_int_equal(k.events, 6);
    mesh_endpoint_close(g.endpoint);
}

/* The room's mailbox takes 8 messages, so some of the leaves must be repeated. */
TEST(a_large_room_gets_one_callback_for_each_broadcast)
{
    enum { JOINS = 1500 };
    static mesh_join *joins[JOINS];
    open_gateway(k.front);
    for (size_t i = 0; i < JOINS; i++)
        joins[i] = settle_join("Room", (mesh_term){0});
    tell("Room", ":say");
    mesh_test_settle();
    assert_true(g.joined == JOINS && g.rooms == 1 && g.broadcasts == 1);
    mesh_test_client *busy = joined(k.node, "busy", "Room");
    for (size_t i = 0; i < JOINS; i++)
        mesh_endpoint_leave(joins[i]);
    mesh_test_client_push(busy, "x", "{:suspend, 1000}");
    mesh_test_advance(2000);
    assert_true(g.ended[MESH_JOIN_LEFT] == JOINS && g.emptied == 1 && k.lefts == JOINS);
    assert_true(times_reached(k.node, "max_mailbox") > 0);
    assert_int_equal(settled_stats(k.node, NULL).clients, 1);
    mesh_endpoint_close(g.endpoint);
}

/* ---- Lost joins ---- */

TEST(the_end_of_a_life_is_told)
{
    mesh_test_client *ada = joined(k.node, "ada", "Saved"), *bob = joined(k.front, "bob", "Saved");
    tell("Saved", ":stop");
    assert_string_equal(mesh_test_client_push(bob, "x", ":say"), "MESH_ENOPROCESS");
    HEARS(ada, ":lost");
    HEARS(bob, ":lost");
    assert_true(settled_stats(k.node, "Saved").processes == 0 && k.events == 0 && k.lefts == 0);
    assert_true(settled_stats(k.node, NULL).clients == 0 && settled_stats(k.front, NULL).lost_joins == 1);
    ada = joined(k.front, "ada", "Saved");
    assert_string_equal(mesh_test_client_push(ada, "x", ":crash"), "MESH_ECRASHED");
    HEARS(ada, ":lost"); /* The client does not hear the events of the discarded step. */
    mesh_test_advance(1000);
    ada = joined(k.front, "ada", "Saved");
    OK(mesh_exitf(k.node, &k.pid, ":kill"));
    HEARS(ada, ":lost");
    ada = joined(k.front, "ada", "Room");
    OK(mesh_unregister_capabilities(k.node, rooms, 1));
    mesh_test_advance(100);
    HEARS(ada, ":lost");
}

TEST(an_event_never_reaches_another_life)
{
    mesh_test_client *ada = joined(k.front, "ada", "Room");
    mesh_test_delay(k.node, k.front, 1000);
    tell("Room", ":stop");
    tell("Room", ":say");
    assert_string_equal(mesh_test_client_push(ada, "x", ":say"), "MESH_ENOPROCESS");
    assert_int_equal(k.events, 0);
    HEARS(ada, ":lost");
}

TEST(a_lost_link_or_gateway_is_told_to_both_sides)
{
    mesh_test_client *ada = joined(k.front, "ada", "Room");
    mesh_test_break(k.node, k.front);
    mesh_test_advance(3000);
    HEARS(ada, ":lost");
    assert_string_equal(k.left, "ada ");
    open_gateway(k.front);
    settle_join("Room", (mesh_term){0});
    mesh_endpoint_close(g.endpoint);
    assert_true(g.ended[MESH_JOIN_LOST] == 1 && g.error == MESH_ESTOPPING && g.emptied == 1);
    joined(k.front, "bob", "Room");
    mesh_test_crash(k.front);
    mesh_test_advance(100);
    assert_string_equal(k.left, "ada g bob ");
}

TEST(an_event_for_a_lost_gateway_is_no_loss)
{
    const mesh_request to = {.capability = "rooms", .module = "Room", .id = mesh_str("r")};
    mesh_discard d;
    joined(k.front, "ada", "Room");
    OK(mesh_castf(k.node, &to, "{:suspend, 1000}"));
    mesh_test_settle();
    mesh_test_crash(k.front);
    mesh_test_advance(30000);
    for (size_t i = 0; mesh_discard_read(k.node, i, &d) == MESH_OK; i++)
        assert_true(!d.is_loss || d.count == 0);
}

static void hold_endpoint(bool holds)
{
    struct class *class;
    OK(runtime_class_here(&k.front->runtime, "mesh_endpoint", "mesh_supervised", &class));
    class->max_mailbox = holds ? 0 : 1000;
}

TEST(a_dropped_last_message_is_told)
{
    mesh_test_client *ada = joined(k.front, "ada", "Room");
    for (int count = 1; count <= 2000; count += 1999) {
        hold_endpoint(true);
        tell("Room", count == 1 ? ":say" : "{:blobs, 2000, 1}");
        mesh_test_settle();
        hold_endpoint(false);
        HEARS(ada, ":lost");
        assert_string_equal(tell("Room", ":list"), "{0, \"\"}");
        mesh_test_client_join(ada, "rooms", "Room", "r", NULL);
    }
    assert_int_equal(times_reached(k.front, "endpoint_queue"), 2001);
    tell("Room", ":say");
    HEARS(ada, "{\"said\", 2}");
    record_recovery("endpoint_queue");
}

static int (*real_send)(void *context, const mesh_pid *pid, const struct signal *signal);
static int send_result;

static int lose_one_send(void *context, const mesh_pid *pid, const struct signal *signal)
{
    (void)context, (void)pid, (void)signal;
    k.node->runtime.remote.send = real_send;
    return send_result;
}

static void lose_next_send(int result)
{
    real_send = k.node->runtime.remote.send;
    k.node->runtime.remote.send = lose_one_send;
    send_result = result;
}

TEST(a_failed_send_or_a_missing_number_is_told)
{
    mesh_test_client *ada = joined(k.front, "ada", "Saved");
    lose_next_send(MESH_EBUSY);
    tell("Saved", ":say");
    HEARS(ada, ":lost");
    ada = joined(k.front, "bob", "Saved");
    lose_next_send(MESH_OK);
    tell("Saved", ":say");
    tell("Saved", ":say");
    HEARS(ada, ":lost");
    assert_string_equal(k.left, "ada bob ");
    lose_next_send(MESH_OK); /* The next send is the acceptance of the join. */
    assert_string_equal(mesh_test_client_join(ada, "rooms", "Saved", "r", NULL), "MESH_ETIMEOUT");
    mesh_test_settle();
    assert_string_equal(tell("Saved", ":list"), "{0, \"\"}");
}

TEST(a_join_without_a_timeout_ends_if_its_acceptance_is_lost)
{
    const mesh_request to = {.capability = "rooms", .module = "Room", .id = mesh_str("r"), .timeout_ms = MESH_NEVER};
    mesh_join *join;
    open_gateway(k.front);
    lose_next_send(MESH_OK);
    OK(mesh_endpoint_join(g.endpoint, &to, &(mesh_identity){.subject = mesh_str("g")}, NULL, &join));
    mesh_test_advance(6000);
    assert_true(g.ended[MESH_JOIN_REFUSED] == 1 && g.error == MESH_ETIMEOUT);
    assert_string_equal(k.left, "g ");
    mesh_endpoint_close(g.endpoint);
}

static bool admit_only_calls(void *context, mesh_bytes peer, size_t bytes, enum send_rank rank)
{
    (void)context, (void)peer, (void)bytes;
    return rank == SEND_CALL;
}

TEST(a_full_link_takes_only_the_notice)
{
    mesh_test_client *ada = joined(k.front, "ada", "Room"), *bob = joined(k.front, "bob", "Saved");
    mesh_test_client *near = joined(k.node, "near", "Room");
    k.node->remote->ops.admit = admit_only_calls;
    tell("Room", "{:blobs, 20, 1}");
    HEARS(ada, ":lost");
    assert_memory_equal(or_nothing(mesh_test_client_next(near)), "{\"blob\"", 7);
    assert_string_equal(tell("Room", ":list"), "{1, \" near\"}");
    tell("Saved", ":eject"); /* The outlet is closed before its event is dropped. */
    HEARS(bob, ":lost");
    assert_int_equal(times_reached(k.node, "endpoint_queue"), 2);
}

/* The process sees the link end while the acceptance is on its way, and before the endpoint has a monitor. */
TEST(a_stream_that_has_closed_before_its_monitor_is_told)
{
    open_gateway(k.front);
    mesh_test_delay(k.node, k.front, 100);
    settle_join("Room", (mesh_term){0});
    lose_next_send(MESH_OK);
    const struct signal reset = {.kind = MESSAGE_CLIENTS, .ref = CLIENTS_RESET};
    OK(signal_send(&k.node->runtime, k.pid.number, &reset));
    mesh_test_advance(1000);
    assert_true(g.joined == 1 && g.ended[MESH_JOIN_LOST] == 1);
    mesh_endpoint_close(g.endpoint);
}

/* The test uses a cast, since the retry of a call would end the stale process anyway. */
TEST(a_refused_save_is_told_and_not_heard)
{
    mesh_test_client *ada = joined(k.front, "ada", "Saved");
    const mesh_term other = mesh_constant("%{said: 7}");
    HEARS(ada, "");
    fake_write(&k.fake, &saved_r, (struct store_version){.count = 9, .activation = 9},
               (mesh_bytes){other.data, other.len});
    OK(mesh_castf(k.node, &(mesh_request){.capability = "rooms", .module = "Saved", .id = mesh_str("r")}, "1"));
    HEARS(ada, ":lost");
    assert_string_equal(mesh_test_client_join(ada, "rooms", "Saved", "r", NULL), "{:ok, 7}");
}

TEST(a_healed_partition_is_told)
{
    mesh_node *b = start("b@test", true);
    mesh_test_advance(3000);
    mesh_test_cut(k.node, b);
    mesh_test_cut(k.front, b);
    mesh_test_advance(8000);
    mesh_test_client *ada = joined(k.node, "ada", "Room"), *bob = joined(b, "bob", "Room");
    assert_int_equal(k.starts, 2);
    mesh_test_heal();
    mesh_test_advance(8000);
    HEARS(ada, ":lost");
    HEARS(bob, ":lost");
}

/* The test writes to the store as a node on the other side of a partition would. */
static void assert_an_unknown_save_is_told(void)
{
    const mesh_term other = mesh_constant("%{said: 7}");
    mesh_test_client *ada = joined(k.front, "ada", "Saved"), *bob = joined(k.node, "bob", "Saved");
    mesh_test_advance(600000);
    HEARS(ada, "");
    fake_write(&k.fake, &saved_r, (struct store_version){.count = 9, .activation = 9},
               (mesh_bytes){other.data, other.len});
    mesh_test_advance(5100);
    HEARS(ada, ":lost");
    HEARS(bob, ":lost");
    assert_string_equal(mesh_test_client_join(ada, "rooms", "Saved", "r", NULL), "{:ok, 7}");
}

TEST(an_idle_client_is_told_of_a_save_beyond_a_partition)
{
    mesh_node *b = start("b@test", true);
    mesh_test_advance(3000);
    mesh_test_cut(k.node, b);
    mesh_test_cut(k.front, b);
    mesh_test_advance(8000);
    assert_an_unknown_save_is_told();
}

TEST(an_idle_client_is_told_of_a_save_by_an_unknown_node)
{
    assert_an_unknown_save_is_told();
}

/* A client that joins again whenever its join is lost, and checks that each event follows from the previous one. */
struct follower {
    mesh_test_client *client;
    long said; /* the room's count as last heard, or -1 while the client has not joined */
};

static void follow(struct follower *f)
{
    for (const char *heard; (heard = mesh_test_client_next(f->client)) != NULL;) {
        if (strcmp(heard, ":lost") == 0)
            f->said = -1;
        else
            assert_int_equal(strtol(heard + strlen("{\"said\", "), NULL, 10), ++f->said);
    }
    const char *reply = f->said < 0 ? mesh_test_client_join(f->client, "rooms", "Merged", "r", NULL) : "";
    if (strncmp(reply, "{:ok, ", 6) == 0)
        f->said = strtol(reply + 6, NULL, 10);
}

static const mesh_request merged_r = {.capability = "rooms", .module = "Merged", .id = {"r", 1}};

struct side {
    mesh_node *node;
    struct follower follower;
};

/* Begins a new test whose nodes are cut off from each other. Each runs the room, with a client. The i-th node to change
 * its room counts up to 10 i + 1. The seed chooses the order of the nodes, and where snapshots are kept. */
static void begin_apart(struct side *sides, unsigned count, unsigned seed)
{
    static const mesh_module merged = {ROOM, .name = "Merged", .conflict = room_cast};
    static const char *const names[] = {"a@test", "b@test", "c@test"};
    mesh_test_end();
    mesh_test_begin(seed);
    k.snapshots = seed % 4 < 2 ? NULL : mesh_test_store();
    for (unsigned i = 0; i < count; i++)
        OK(mesh_register_module(sides[i].node = start(names[i], true), &merged));
    mesh_test_advance(3000);
    for (unsigned i = 0; i < count; i++)
        mesh_test_cut(sides[i].node, sides[(i + 1) % count].node);
    mesh_test_advance(8000);
    for (unsigned i = 0; i < count; i++) {
        struct side *side = &sides[(i + seed) % count];
        side->follower = (struct follower){mesh_test_connect(side->node, "ada", NULL), -1};
        follow(&side->follower);
        for (unsigned said = 0; said <= 10 * i; said++)
            OK(mesh_cast(side->node, &merged_r));
        mesh_test_advance(2000);
    }
}

/* The heal ends the joins, and a {:left, client} before the merge would count as the later change. */
TEST(clients_do_not_decide_which_state_wins)
{
    struct side sides[2];
    for (unsigned seed = 0; seed < 4; seed++) {
        begin_apart(sides, 2, seed);
        mesh_test_heal();
        mesh_test_advance(4000);
        for (size_t i = 0; i < 2; i++) {
            follow(&sides[i].follower);
            assert_int_equal(sides[i].follower.said, 12); /* The later state has 11, and `conflict` adds one. */
        }
    }
}

TEST(no_client_hears_a_state_that_it_has_not_joined)
{
    struct side sides[3];
    for (unsigned seed = 0; seed < 12; seed++) {
        begin_apart(sides, 3, seed);
        /* The state of this side arrives late. */
        OK(mesh_castf(sides[seed / 4 % 3].node, &merged_r, "{:suspend, 1000}"));
        mesh_test_settle();
        mesh_test_heal();
        for (unsigned i = 0; i < 3; i++)
            mesh_test_delay(sides[i].node, sides[(i + 1) % 3].node, (seed >> i) % 5 * 15);
        for (unsigned i = 0; i < 150; i++) {
            OK(mesh_cast(sides[seed % 3].node, &merged_r));
            mesh_test_advance(i < 147 ? 10 : 3000);
            follow(&sides[i % 3].follower);
        }
        for (size_t i = 0; i < 3; i++) {
            follow(&sides[i].follower);
            assert_true(sides[i].follower.said > 0 && sides[i].follower.said == sides[0].follower.said);
        }
    }
}

/* The cast is in the mailbox when the merge begins. */
TEST(a_merge_ends_the_joins_before_the_next_message)
{
    const mesh_store_key key = {.capability = "rooms", .module = "Room", .id = mesh_str("r")};
    mesh_test_client *ada = joined(k.front, "ada", "Room");
    mesh_test_advance(2000);
    const struct saved_state other = {.version.changed = tick_now(), .snapshot = mesh_constant("%{said: 7}")};
    OK(merge_send(&k.node->runtime, &key, &other, mesh_str("b@test")));
    OK(mesh_castf(k.node, &(mesh_request){.capability = "rooms", .module = "Room", .id = key.id}, ":say"));
    HEARS(ada, ":lost");
    assert_string_equal(k.left, "ada ");
    assert_string_equal(mesh_test_client_join(ada, "rooms", "Room", "r", NULL), "{:ok, 8}");
}

/* ---- Clients whose message starts a new process (strangers) ---- */

TEST(a_refusal_of_a_stranger_leaves_nothing)
{
    mesh_test_client *eve = mesh_test_connect(k.front, "eve", NULL);
    for (int i = 0; i < 2; i++) {
        const char *module = i == 0 ? "Room" : "Saved";
        assert_string_equal(request(eve, module, "{:reply, :error}", i == 0 ? NULL : "key"), "{:error, nil}");
        assert_true(!is_stored() && settled_stats(k.node, module).processes == 0);
        assert_string_equal(mesh_test_client_join(eve, "rooms", module, "r", "{:reply, 1}"), "{:error, 1}");
        assert_true(!is_stored() && settled_stats(k.node, module).processes == 0);
        assert_string_equal(request(eve, module, ":drop", NULL), "MESH_ENOREPLY");
        assert_true(!is_stored() && settled_stats(k.node, module).processes == 0);
        assert_string_equal(mesh_test_client_join(eve, "rooms", module, "r", ":defer"), "MESH_ETIMEOUT");
        mesh_test_advance(500);
        assert_true(!is_stored() && settled_stats(k.node, module).processes == 0);
    }
    assert_true(settled_stats(k.node, NULL).snapshots == 0 && settled_stats(k.node, NULL).dropped == 0 &&
                k.starts == 8);
}

TEST(a_refusal_deletes_nothing_that_was_answered)
{
    mesh_test_client *eve = mesh_test_connect(k.front, "eve", NULL);
    open_gateway(k.front);
    for (int i = 0; i < 2; i++) {
        const char *module = i == 0 ? "Room" : "Saved";
        settle_join(module, mesh_constant(":defer"));
        assert_string_equal(request(eve, module, "{:reply, :error}", NULL), "{:error, nil}");
        tell(module, ":say");
        OK(mesh_replyf(k.deferred, ":error"));
        assert_string_equal(request(eve, module, NULL, NULL), "{:ok, 3}");
    }
    tell("Saved", ":stop");
    assert_string_equal(request(eve, "Saved", "{:reply, :error}", NULL), "{:error, nil}");
    assert_true(is_stored());
    assert_string_equal(mesh_test_client_request(eve, "rooms", "Saved", "s", "x", ":say", NULL), "{:ok, 1}");
    mesh_test_client_request(eve, "rooms", "Saved", "s", "x", "{:reply, :error}", NULL);
    assert_string_equal(mesh_test_client_request(eve, "rooms", "Saved", "s", "x", NULL, NULL), "{:ok, 2}");
    mesh_endpoint_close(g.endpoint);
}

/* This call is an effect that no client has caused. */
static int order_init(mesh_process *self, void *state, mesh_term arg)
{
    (void)state, (void)arg;
    suspend(self, 1);
    return MESH_OK;
}

/* A client's payload is {effect, answer}. Any other call reads the state. */
static int order_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const mesh_request till = {.capability = "rooms", .module = "Saved", .id = mesh_str("till")};
    struct room *order = state;
    mesh_term plan;
    if (mesh_match(message, "{:join, _, ~t}", &plan) != MESH_OK &&
        mesh_match(message, "{:request, _, _, ~t}", &plan) != MESH_OK)
        return mesh_replyf(from, "~i", order->said);
    order->said++;
    if (mesh_match(plan, "{:post, _}") == MESH_OK)
        OK(mesh_post(self, &till));
    if (mesh_match(plan, "{:cast, _}") == MESH_OK)
        OK(mesh_cast(k.node, &till));
    if (mesh_match(plan, "{:publish, _}") == MESH_OK)
        OK(mesh_publish(k.node, mesh_str("orders"), plan));
    if (mesh_match(plan, "{:call, _}") == MESH_OK)
        suspend(self, 1);
    if (mesh_match(plan, "{:remind, _}") == MESH_OK)
        OK(mesh_remind(self, "ship", mesh_now_ms() + 3600000, 0, plan));
    if (mesh_match(plan, "{:checkpoint, _}") == MESH_OK)
        OK(mesh_checkpoint(self));
    if (mesh_match(plan, "{_, :refuse}") == MESH_OK)
        return mesh_replyf(from, ":error");
    return mesh_match(plan, "{_, :drop}") == MESH_OK ? mesh_from_drop(from) : MESH_OK;
}

TEST(an_unanswered_stranger_erases_no_state_that_has_had_an_effect)
{
    static const char *const cases[][3] = {
        /* Each row has the module, the payload, and the state afterwards. */
        {"Order", "{:post, :defer}", "1"}, {"Order", "{:post, :drop}", "1"},       {"Order", "{:post, :refuse}", "0"},
        {"Order", "{:call, :defer}", "1"}, {"Order", "{:call, :drop}", "0"},       {"Order", "{:call, :refuse}", "0"},
        {"Order", "{:cast, :defer}", "1"}, {"Order", "{:publish, :defer}", "1"},   {"Order", "{:remind, :defer}", "1"},
        {"Order", "{nil, :defer}", "0"},   {"Cart", "{:checkpoint, :defer}", "1"}, {"Cart", "{nil, :defer}", "0"},
    };
    mesh_module module = {
        .size = sizeof module, .name = "Cart", .fields = room_fields, .init = order_init, .handle_call = order_call};
    OK(mesh_register_module(k.node, &module));
    module.name = "Order";
    module.durable = true;
    OK(mesh_register_module(k.node, &module));
    mesh_test_client *eve = mesh_test_connect(k.front, "eve", NULL);
    for (size_t i = 0; i < 2 * (sizeof cases / sizeof *cases); i++) {
        const char *const *row = cases[i / 2], id[] = {(char)('a' + i), '\0'};
        if (i % 2 == 0)
            mesh_test_client_request(eve, "rooms", row[0], id, "place", row[1], NULL);
        else
            mesh_test_client_join(eve, "rooms", row[0], id, row[1]);
        mesh_test_advance(1000);
        if (strcmp(mesh_test_call(k.node, "rooms", row[0], id, ":get"), row[2]) != 0)
            fail_msg("after %s, the state of %s %s is not %s", row[1], row[0], id, row[2]);
    }
}

static int reloading_order_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    static const mesh_module next = {
        .size = sizeof next, .name = "Order", .fields = room_fields, .handle_call = order_call, .durable = true};
    OK(mesh_replace_modules(k.node, (const mesh_module *[]){&next}, 1, NULL));
    return order_call(self, state, from, message);
}

TEST(a_reload_that_ends_a_first_request_erases_no_state)
{
    const mesh_module module = {.size = sizeof module,
                                .name = "Order",
                                .fields = room_fields,
                                .handle_call = reloading_order_call,
                                .durable = true};
    k.node =
        new_node((mesh_node_options){.name = "shop@test", .log = ignore_log, .reloadable = true, .drain_ms = 1000});
    k.node->durable.store = k.store;
    mesh_test_join(k.node);
    serve_module(k.node, &module, "shop");
    mesh_test_advance(2000);
    mesh_test_client *eve = mesh_test_connect(k.front, "eve", NULL);
    assert_string_equal(mesh_test_client_request(eve, "shop", "Order", "a", "place", "{:cast, :defer}", NULL),
                        "MESH_ENOREPLY");
    mesh_test_advance(1000);
    assert_string_equal(mesh_test_call(k.node, "shop", "Order", "a", ":get"), "1");
}

TEST(public_keys_belong_to_a_subject)
{
    mesh_test_client *ada = mesh_test_connect(k.front, "ada", "%{\"exp\" => 1}");
    char long_key[MESH_PUBLIC_KEY_MAX] = {0};
    assert_string_equal(request(ada, "Saved", ":say", "key"), "{:ok, 1}");
    assert_string_equal(request(mesh_test_connect(k.node, "ada", "%{\"exp\" => 2}"), "Saved", ":say", "key"),
                        "{:ok, 1}");
    assert_string_equal(request(mesh_test_connect(k.node, "ad", NULL), "Saved", ":say", "akey"), "{:ok, 2}");
    assert_string_equal(request(mesh_test_connect(k.node, "bob", NULL), "Saved", ":say", "key"), "{:ok, 3}");
    assert_string_equal(request(ada, "Saved", ":who", "key"), "MESH_EINVAL");
    assert_string_equal(mesh_test_client_request(ada, "rooms", "Saved", "r", "other", ":say", "key"), "MESH_EINVAL");
    assert_string_equal(request(mesh_test_connect(k.node, NULL, NULL), "Saved", ":say", "key"), "MESH_EINVAL");
    assert_string_equal(request(ada, "Room", ":say", "key"), "MESH_ENOTDURABLE");
    assert_string_equal(request(ada, "Saved", ":say", memset(long_key, 'k', sizeof long_key - 3)), "{:ok, 4}");
    assert_string_equal(request(ada, "Saved", ":say", memset(long_key, 'k', sizeof long_key - 2)), "MESH_EINVAL");
}

/* ---- Limits ---- */

TEST(limits_are_counted)
{
    k.node->clients.max_clients = 2;
    k.front->clients.max_unanswered = 1;
    mesh_test_client *ada = joined(k.node, "ada", "Room");
    open_gateway(k.front);
    settle_join("Room", mesh_constant(":defer"));
    assert_int_equal(begin_join("Room", (mesh_term){0}, &(mesh_join *){NULL}), MESH_EBUSY);
    assert_int_equal(times_reached(k.front, "unanswered_joins"), 1);
    assert_string_equal(mesh_test_client_join(mesh_test_connect(k.node, "bob", NULL), "rooms", "Room", "r", NULL),
                        "MESH_ELIMIT");
    assert_int_equal(times_reached(k.node, "clients"), 1);
    mesh_test_client_leave(ada);
    assert_string_equal(tell("Room", "{:blobs, 5, 1000000}"), ":MESH_OK");
    mesh_test_settle();
    assert_true(g.ended[MESH_JOIN_REFUSED] == 1 && g.error == MESH_EBUSY);
    assert_int_equal(times_reached(k.node, "held_events"), 1);
    assert_string_equal(k.left, "ada g ");
    settle_join("Room", mesh_constant(":defer"));
    assert_string_equal(tell("Room", "{:blobs, 4, 1000000}"), ":MESH_OK");
    OK(mesh_replyf(k.deferred, "{:ok, 1}"));
    mesh_test_settle();
    assert_true(g.joined == 1 && g.messages == 5);
    joined(k.node, "bob", "Room");
    record_recovery("unanswered_joins");
    record_recovery("clients");
    record_recovery("held_events");
    mesh_endpoint_close(g.endpoint);
}
