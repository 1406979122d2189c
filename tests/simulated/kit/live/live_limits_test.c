/* Tests of the limits on presence, and on the warning about payloads that are not objects. */
#include <stdio.h>

#include <mesh/endpoint.h>
#include <mesh_test.h>

#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"

enum { MAX_PRESENT = 16384, MAX_WARNINGS = 256 };

static unsigned joined, refused, warnings, farewells;

static int room_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)state;
    return mesh_match(message, "{:join, _, _}") == MESH_OK ? mesh_replyf(from, "{:ok, nil}")
                                                           : mesh_replyf(from, "{:ok, 1}");
}

static mesh_node *start(mesh_node_options options)
{
    static const mesh_module room = {
        .size = sizeof room, .name = "Room", .presence = true, .handle_call = room_call, .handle_info = ignore_term};
    mesh_test_begin(1);
    mesh_node *node = new_node(options);
    assert_int_equal(mesh_register_module(node, &room), MESH_OK);
    serve_shards(node, "app", 2);
    return node;
}

static void on_joined(void *context, void *client, void **room, mesh_term reply)
{
    (void)context, (void)client, (void)reply;
    *room = &joined;
    joined++;
}

static void on_ended(void *context, void *client, mesh_join_end how, const mesh_outcome *outcome)
{
    (void)context, (void)client;
    refused += how == MESH_JOIN_REFUSED && outcome->error == MESH_ELIMIT;
}

/* Joins the room `count` times, and returns the last join. */
static mesh_join *enter(mesh_endpoint *endpoint, unsigned count)
{
    const mesh_request to = {.capability = "app", .module = "Room", .id = mesh_str("hall")};
    mesh_join *join = NULL;
    while (count-- > 0) {
        assert_int_equal(mesh_endpoint_join(endpoint, &to, &(mesh_identity){0}, NULL, &join), MESH_OK);
        if (count % 512 == 0)
            mesh_test_settle();
    }
    mesh_test_advance(2000);
    return join;
}

TEST(presence_refuses_one_client_too_many)
{
    const mesh_endpoint_options options = {.size = sizeof options,
                                           .joined = on_joined,
                                           .broadcast = ignore_event,
                                           .message = ignore_event,
                                           .ended = on_ended,
                                           .emptied = ignore_emptied_room};
    mesh_node *node = start((mesh_node_options){0});
    mesh_endpoint *endpoint;
    assert_int_equal(mesh_endpoint_open(node, &options, &endpoint), MESH_OK);
    mesh_join *last = enter(endpoint, MAX_PRESENT);
    enter(endpoint, 1);
    assert_int_equal(joined, MAX_PRESENT);
    assert_int_equal(refused, 1);
    assert_int_equal(times_reached(node, "clients"), 1);
    mesh_endpoint_leave(last);
    mesh_test_settle();
    enter(endpoint, 2);
    assert_int_equal(joined, MAX_PRESENT + 1);
    assert_int_equal(refused, 2);
    mesh_endpoint_close(endpoint);
    mesh_test_end();
}

static void count_warning(void *context, const mesh_log_event *event)
{
    (void)context;
    if (strstr(event->message, "is not an object") == NULL)
        return;
    const mesh_bytes hint = event->fields[2].bytes, farewell = mesh_str("further hazards are not reported");
    warnings++;
    farewells += hint.len >= farewell.len && memcmp(hint.data, farewell.data, farewell.len) == 0;
}

TEST(the_last_warning_says_that_it_is_the_last)
{
    mesh_node *node = start(
        (mesh_node_options){.reloadable = true, .guard_states = true, .check_read_only = true, .log = count_warning});
    mesh_test_client *ada = mesh_test_connect(node, "ada", NULL);
    assert_string_equal(mesh_test_client_join(ada, "app", "Room", "hall", NULL), "{:ok, nil}");
    for (unsigned i = 1; i <= MAX_WARNINGS + 2; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", i);
        for (int repeat = 0; repeat < 2; repeat++)
            assert_string_equal(mesh_test_client_push(ada, name, NULL), "{:ok, 1}");
        assert_int_equal(warnings, i < MAX_WARNINGS ? i : MAX_WARNINGS);
        assert_int_equal(farewells, i >= MAX_WARNINGS);
    }
    mesh_test_end();
}
