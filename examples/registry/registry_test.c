/* Tests of the device registry, on one thread with a simulated clock and a store in memory. */
#include <string.h>

#include <mesh_test.h>

#include "../support/check.h"
#include "registry.c" // NOLINT(bugprone-suspicious-include)

static mesh_node *node;
static int alarms;

static int subscribe(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)state;
    const int error = mesh_subscribe(self, mesh_str("alarms"));
    return error ? error : mesh_reply(from, message);
}

static int count_alarm(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state;
    alarms += mesh_match(message, "{:offline, \"d1\"}") == MESH_OK;
    return MESH_OK;
}

static void expect(const char *module, const char *id, const char *message, const char *reply)
{
    CHECK(strcmp(mesh_test_call(node, "iot", module, id, message), reply) == 0);
}

static void start(mesh_store *store)
{
    static const mesh_module pager = {
        .size = sizeof pager, .name = "Pager", .handle_call = subscribe, .handle_info = count_alarm};
    CHECK(mesh_node_start(&(mesh_node_options){.size = sizeof(mesh_node_options), .store = store}, &node) == MESH_OK);
    CHECK(mesh_register_module(node, &device_module) == MESH_OK &&
          mesh_register_module(node, &fleet_module) == MESH_OK);
    CHECK(mesh_register_module(node, &pager) == MESH_OK && mesh_register_capability(node, "iot", NULL) == MESH_OK);
    expect("Pager", "p", ":listen", ":listen");
}

int main(void)
{
    mesh_test_begin(1);
    mesh_test_strict();
    mesh_store *store = mesh_test_store();
    start(store);
    expect("Device", "d1", "{:report, %{model: \"T2\", place: %{floor: 2}, sensors: [%{value: 21}]}}", ":ok");
    expect("Device", "d2", "{:report, %{}}", ":ok");
    CHECK(strstr(mesh_test_call(node, "iot", "Device", "d1", "{:report, %{model: 7}}"), ":bad_argument") != NULL);
    mesh_test_advance(SILENCE_MS - 1000);
    expect("Device", "d2", "{:report, %{}}", ":ok");
    expect("Fleet", "all", "{:offline, \"\"}", "%{ids: [], next: \"\"}");

    mesh_test_crash(node); /* the state, the tags and the reminders survive */
    start(store);
    mesh_test_advance(SILENCE_MS / 2);
    CHECK(alarms == 1);
    expect("Fleet", "all", "{:offline, \"\"}", "%{ids: [\"d1\"], next: \"\"}");
    expect("Device", "d1", ":show",
           "%{model: \"T2\", place: %{floor: 2, site: \"\"}, sensors: [%{name: \"\", value: 21.0}]}");

    expect("Device", "d1", "{:report, %{}}", ":ok");
    expect("Fleet", "all", "{:offline, \"\"}", "%{ids: [], next: \"\"}");
    expect("Fleet", "all", "{:offline, \"what\"}", "{:error, :bad_cursor}");
    mesh_test_end();
    return 0;
}
