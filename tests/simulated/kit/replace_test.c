/* Tests of what a process keeps when its state is replaced. Each runs on ordinary and on reloadable nodes. */
#include "support/check.h"

#include <stdio.h>
#include <string.h>

#include <mesh.h>
#include <mesh_test.h>

#include "support/logged.h"

enum { ROOMS = 8, TICK_MS = 5000 };

static struct script {
    bool is_reloadable;
    int ticks;
} script;

struct room {
    int calls;
};

static int room_start(mesh_process *self, void *state, mesh_term term)
{
    mesh_pid pid;
    (void)state, (void)term;
    mesh_self(self, &pid);
    return mesh_send_everyf(mesh_process_node(self), TICK_MS, &pid, NULL, ":tick");
}

static int room_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)message;
    return mesh_replyf(from, "{:ok, ~i}", ++((struct room *)state)->calls);
}

static int room_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state;
    script.ticks += mesh_match(message, ":tick") == MESH_OK;
    return MESH_OK;
}

static mesh_node *start(const char *name)
{
    static const mesh_field fields[] = {MESH_FIELD(struct room, calls), {0}};
    mesh_module room = {.size = sizeof room,
                        .name = "Room",
                        .fields = fields,
                        .init = room_start,
                        .restore = room_start,
                        .handle_call = room_call,
                        .handle_info = room_info};
    const mesh_node_options options = {
        .size = sizeof options, .name = name, .log = logged_sink, .reloadable = script.is_reloadable};
    mesh_node *node;
    assert_int_equal(mesh_node_start(&options, &node), MESH_OK);
    assert_int_equal(mesh_register_module(node, &room), MESH_OK);
    room.handle_cast = room_info; /* makes it another version */
    if (script.is_reloadable)
        assert_int_equal(mesh_replace_modules(node, (const mesh_module *[]){&room}, 1, NULL), MESH_OK);
    mesh_test_join(node);
    assert_int_equal(mesh_register_capability(node, "c", NULL), MESH_OK);
    return node;
}

static int begin(void **state)
{
    script = (struct script){.is_reloadable = *state != NULL};
    logged_clear();
    mesh_test_begin(0);
    return 0;
}

static int end(void **state)
{
    (void)state;
    mesh_test_end();
    return 0;
}

static void call_all(mesh_node *node, const char *reply)
{
    for (char id[] = "a"; id[0] < 'a' + ROOMS; id[0]++)
        assert_string_equal(mesh_test_call(node, "c", "Room", id, "nil"), reply);
}

/* Starts each room on both sides of a partition. The states of the second node are the later ones. */
static mesh_node *diverge(void)
{
    mesh_node *a = start("a@test"), *b = start("b@test");
    mesh_test_advance(3000);
    mesh_test_cut(a, b);
    mesh_test_advance(7500);
    call_all(a, "{:ok, 1}");
    mesh_test_advance(1000);
    call_all(b, "{:ok, 1}");
    call_all(b, "{:ok, 2}");
    return a;
}

static void heal(void)
{
    mesh_test_heal();
    mesh_test_advance(10000);
}

static void a_merge_does_not_double_a_timer(void **state)
{
    (void)state;
    mesh_node *node = diverge();
    heal();
    call_all(node, "{:ok, 3}");
    mesh_test_advance(100);
    script.ticks = 0;
    mesh_test_advance(TICK_MS);
    assert_int_equal(script.ticks, ROOMS);
}

#define BOTH(test)                                                                                                     \
    {#test, test, begin, end, NULL},                                                                                   \
    {                                                                                                                  \
#test " (reloadable)", test, begin, end, &script                                                               \
    }

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH(a_merge_does_not_double_a_timer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
