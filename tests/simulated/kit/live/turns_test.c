/* Tests that a room with a backlog serves its clients' subjects in turn, and that the queues for threads and loads do
 * so too. */

#include <mesh/endpoint.h>
#include <mesh_test.h>

#include "actor/state/stored/store_adapter.h"
#include "base/util/threads/simulation.h"
#include "base/util/threads/wait.h"
#include "support/check.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/kit/fibers.h"
#include "support/limits.h"
#include "support/store/fake.h"

enum { FLOOD = 1000, WORK_MS = 10, PATIENCE_MS = 60000, USERS = 100 };

static uint64_t handled[2], answered;
static int bobs; /* the number of Bob's joins whose end the room has not seen */
static mesh_endpoint *gateway;
static struct fake database;
static struct store *front;

static void take_ms(uint64_t ms)
{
    const struct simulation *s = simulation_here();
    for (const uint64_t until_ns = s->now_ns + ms * 1000000; s->now_ns < until_ns;)
        wait_ns(until_ns - s->now_ns);
}

static void take_a_second(void *arg)
{
    (void)arg;
    take_ms(1000);
}

/* A call with {flood, number} takes WORK_MS, by waiting for a call that gets no reply. */
static int room_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const mesh_request wait = {.capability = "town",
                               .module = "Room",
                               .id = mesh_str("mute"),
                               .payload = mesh_constant(":wait"),
                               .timeout_ms = WORK_MS};
    uint64_t flood, number;
    mesh_result result;
    (void)state;
    if (mesh_match(message, ":wait") == MESH_OK)
        return MESH_OK;
    if (mesh_match(message, "{:join, %{subject: \"bob\"}, _}") == MESH_OK)
        assert_int_equal(bobs++, 0);
    if (mesh_match(message, "{_, _, \"block\", _}") == MESH_OK &&
        mesh_blocking(mesh_process_node(self), take_a_second, NULL) != MESH_OK)
        return mesh_replyf(from, ":error");
    if (mesh_match(message, "{_, _, \"work\", nil}") == MESH_OK)
        assert_int_equal(mesh_call(mesh_process_node(self), &wait, &result), MESH_ETIMEOUT);
    if (mesh_match(message, "{_, _, _, {~u, ~u}}", &flood, &number) == MESH_OK) {
        assert_int_equal(number, handled[flood]++);
        assert_int_equal(mesh_call(mesh_process_node(self), &wait, &result), MESH_ETIMEOUT);
    }
    return mesh_replyf(from, "{:ok, 1}");
}

static int room_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state;
    bobs -= mesh_match(message, "{:left, %{subject: \"bob\"}}") == MESH_OK;
    return MESH_OK;
}

static void count_answer(void *context, int error, const mesh_result *result)
{
    (void)context;
    answered += error == MESH_OK && mesh_match(result->value, "{:ok, 1}") == MESH_OK;
}

static void on_joined(void *context, void *client, void **room, mesh_term reply)
{
    (void)context, (void)client, (void)reply;
    *room = handled;
}

/* Floods the room: Ada pushes events and then leaves, and anonymous clients make requests. */
static void flood_room(mesh_node *node, mesh_endpoint *endpoint)
{
    mesh_request to = {.capability = "town", .module = "Room", .id = mesh_str("main"), .timeout_ms = PATIENCE_MS};
    mesh_join *join;
    mesh_buf payload;
    mesh_buf_init(&payload);
    assert_int_equal(mesh_endpoint_join(endpoint, &to, &(mesh_identity){.subject = mesh_str("ada")}, NULL, &join),
                     MESH_OK);
    mesh_test_advance(1);
    for (uint64_t i = 0; i / 2 < FLOOD; i++) {
        mesh_buf_clear(&payload);
        assert_int_equal(mesh_build(&payload, "{~u, ~u}", i % 2, i / 2), MESH_OK);
        to.payload = mesh_buf_term(&payload);
        const int rc = i % 2 == 0
                           ? mesh_endpoint_push(join, mesh_str("work"), to.payload, PATIENCE_MS, count_answer, NULL)
                           : mesh_public_request(node, &to, &(mesh_identity){0}, mesh_str("work"), mesh_str(""),
                                                 count_answer, NULL);
        assert_int_equal(rc, MESH_OK);
    }
    mesh_endpoint_leave(join);
    mesh_buf_fini(&payload);
}

static int set_up(void **state)
{
    (void)state;
    mesh_test_begin(1);
    fibers_model_threads();
    return 0;
}

static mesh_node *begin(mesh_node_options settings)
{
    const mesh_module module = {.size = sizeof module,
                                .name = "Room",
                                .handle_call = room_call,
                                .handle_info = room_info,
                                .snapshot = snapshot_nil,
                                .restore = ignore_term,
                                .durable = settings.store != NULL};
    const mesh_endpoint_options options = {
        sizeof options, NULL, on_joined, ignore_event, ignore_event, ignore_ended_join, ignore_emptied_room};
    settings.log_level = MESH_LOG_ERROR;
    handled[0] = handled[1] = answered = 0;
    mesh_node *node = new_node(settings);
    serve_module(node, &module, "town");
    assert_int_equal(mesh_endpoint_open(node, &options, &gateway), MESH_OK);
    return node;
}

static int end(void **state)
{
    (void)state;
    mesh_test_advance(PATIENCE_MS);
    mesh_endpoint_close(gateway);
    mesh_test_end();
    if (front != NULL) {
        store_close(front, PATIENCE_MS);
        fake_fini(&database);
    }
    front = NULL;
    return 0;
}

FIXTURE(set_up, end)

/* Makes `count` requests, and returns how many are admitted. If id is NULL, each request goes to a new process. */
static int request(mesh_node *node, const char *subject, int count, const char *id, const char *name)
{
    static int serial;
    int admitted = 0;
    for (int i = 0; i < count; i++) {
        char fresh[16];
        snprintf(fresh, sizeof fresh, "%d", serial++);
        const mesh_request to = {.capability = "town", .module = "Room", .id = mesh_str(id != NULL ? id : fresh)};
        admitted +=
            mesh_public_request(node, &to, &(mesh_identity){.subject = mesh_str(subject)}, mesh_str(name), mesh_str(""),
                                subject[0] == 'u' ? count_answer : ignore_result, NULL) == MESH_OK;
    }
    return admitted;
}

/* In each second, Ada and the anonymous clients make `count` requests each, and then five other users make one. */
static void expect_others_served(mesh_node *node, int count, const char *id, const char *name)
{
    for (int i = 0; i < USERS; i++) {
        char subject[16];
        snprintf(subject, sizeof subject, "user%d", i);
        if (i % 5 == 0) {
            mesh_test_advance(1000);
            request(node, "ada", count, id, name);
            request(node, "", count, id, name);
            mesh_test_advance(1);
        }
        request(node, subject, 1, id, name);
    }
    mesh_test_advance(PATIENCE_MS);
    assert_int_equal(answered, USERS);
}

TEST(a_flood_keeps_its_order_and_lets_others_pass)
{
    mesh_node *node = begin((mesh_node_options){0});
    flood_room(node, gateway);
    for (int i = 0; i < USERS; i++) {
        char subject[16];
        snprintf(subject, sizeof subject, "user%d", i);
        mesh_test_client *user = mesh_test_connect(node, subject, NULL);
        assert_string_equal(i % 2 == 0 ? mesh_test_client_join(user, "town", "Room", "main", NULL)
                                       : mesh_test_client_request(user, "town", "Room", "main", "hello", NULL, NULL),
                            "{:ok, 1}");
        if (i % 10 == 0) {
            assert_string_equal(mesh_test_client_push(user, "hello", NULL), "{:ok, 1}");
            mesh_test_client_leave(user);
        }
    }
    assert_true(handled[0] < FLOOD && handled[1] < FLOOD);
    mesh_test_advance(PATIENCE_MS);
    assert_int_equal(answered, 2 * FLOOD);
}

/* The two limits have the same ratio as their defaults. */
TEST(a_flood_leaves_threads_and_stacks_to_others)
{
    expect_others_served(begin((mesh_node_options){.max_threads = 16, .max_suspended = 512}), 32, NULL, "block");
}

TEST(a_flood_from_many_gateways_leaves_room_in_a_mailbox)
{
    mesh_node *node = begin((mesh_node_options){.max_mailbox = 512});
    expect_others_served(node, 512, "main", "work");
    mesh_test_advance(PATIENCE_MS);
    assert_int_equal(request(node, "ada", 100, "main", "hello"), 100);
    record_recovery("ration of public requests");
}

static bool reach_slowly(struct fake *f)
{
    (void)f;
    take_ms(200);
    return true;
}

TEST(a_flood_of_new_ids_leaves_loads_to_others)
{
    static mesh_store store;
    fake_init(&database);
    front = fake_open(&database, true);
    store = store_adapter_of(front);
    mesh_node *node = begin((mesh_node_options){.max_threads = 8, .store = &store});
    database.reach = reach_slowly;
    database.batch_max = 1;
    expect_others_served(node, 20, NULL, "hello");
    database.reach = NULL;
}

TEST(anonymous_clients_alone_get_a_whole_mailbox)
{
    assert_int_equal(request(begin((mesh_node_options){.max_mailbox = 512}), "", 600, "main", "hello"), 512);
}

/* The first join is still in the mailbox at the time of the leave. */
TEST(a_new_join_stays_behind_the_leave_of_its_subject)
{
    const mesh_request to = {.capability = "town", .module = "Room", .id = mesh_str("main")};
    mesh_node *node = begin((mesh_node_options){0});
    mesh_join *join = NULL;
    request(node, "ada", 200, "main", "work");
    for (int i = 0; i < 2; i++) {
        mesh_endpoint_leave(join);
        assert_int_equal(mesh_endpoint_join(gateway, &to, &(mesh_identity){.subject = mesh_str("bob")}, NULL, &join),
                         MESH_OK);
        mesh_test_advance(1);
    }
    mesh_test_advance(1000);
    assert_int_equal(bobs, 1);
}
