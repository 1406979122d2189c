/* The timers, subscriptions, groups and names of a typed C actor move and are saved with its state. */
#include <stdio.h>

#include <mesh/actor.h>
#include <mesh_test.h>

#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

#define OK(call) assert_int_equal(call, MESH_OK)

enum { IDS = 8, SETTLE_MS = 8000 };

/* Where a lamp's state is kept. */
enum keeper { MEMORY, SNAPSHOTS, DURABLE, KEEPERS };

/* Its methods run scripts, in which each letter is an action of lamp_act. */
struct lamp {
    int changes;
};
MESH_FIELDS(lamp, changes);
MESH_METHODS(lamp, "Lamp", (void, run, (mesh_process *, const char *)), (void, hear, (void)));

static enum keeper keeper;
static mesh_store *store;
static const char *init_script, *restore_script;
static int heard;
static bool has_begun;

static int lamp_act(struct lamp *l, mesh_process *self, char action)
{
    /* clang-format off */
    switch (action) {
    case '+': l->changes++; return MESH_OK;
    case 's': return mesh_subscribe(self, mesh_str("news"));
    }
    /* clang-format on */
    return MESH_ENOMATCH;
}

int lamp_run(struct lamp *l, mesh_process *self, const char *script)
{
    int rc = MESH_OK;
    for (; *script != '\0' && rc == MESH_OK; script++)
        rc = lamp_act(l, self, *script);
    return rc;
}

int lamp_hear(struct lamp *l)
{
    (void)l;
    heard++;
    return MESH_OK;
}

static int lamp_init(mesh_process *self, struct lamp *l, mesh_term argument)
{
    (void)argument;
    return lamp_run(l, self, init_script);
}

static int lamp_restore(mesh_process *self, struct lamp *l, mesh_term snapshot)
{
    (void)snapshot;
    return lamp_run(l, self, restore_script);
}

MESH_ACTOR(lamp, .init = lamp_init, .restore = lamp_restore);

/* restore_with NULL: the module has no restore. */
static void begin(enum keeper kept_by, const char *init_with, const char *restore_with)
{
    if (has_begun)
        mesh_test_end();
    has_begun = true;
    mesh_test_begin(1);
    logged_clear();
    keeper = kept_by;
    store = keeper != MEMORY ? mesh_test_store() : NULL;
    init_script = init_with;
    restore_script = restore_with;
    heard = 0;
}

static mesh_node *serve(mesh_node *node)
{
    mesh_module module = lamp_module;
    module.restore = restore_script != NULL ? module.restore : NULL;
    module.durable = keeper == DURABLE;
    OK(mesh_register_module(node, &module));
    serve_shards(node, "c", 16);
    return node;
}

static mesh_node *join(const char *name)
{
    mesh_node *node = serve(new_joined_node((mesh_node_options){.name = name, .store = store, .log = logged_sink}));
    mesh_test_advance(SETTLE_MS);
    return node;
}

static int run_in(mesh_node *node, int id, const char *script)
{
    char text[16];
    snprintf(text, sizeof text, "%d", id);
    const mesh_request to = {.capability = "c", .id = mesh_str(text)};
    return mesh_invoke(node, &to, NULL, lamp_run, script);
}

static void run_all(mesh_node *node, const char *script)
{
    for (int id = 0; id < IDS; id++)
        OK(run_in(node, id, script));
}

/* Returns how many lamps hear a publication. */
static int subscribers(mesh_node *node)
{
    heard = 0;
    OK(mesh_publishf(node, mesh_str("news"), mesh_message(lamp_hear)));
    mesh_test_advance(100);
    return heard;
}

static int end(void **state)
{
    has_begun = false;
    return end_test_kit(state);
}

FIXTURE(NULL, end)

/* ---- Moves ---- */

TEST(subscribers_restart_after_a_move)
{
    for (enum keeper k = 0; k < KEEPERS; k++) {
        begin(k, "s", "s");
        mesh_node *a = join("a@test");
        run_all(a, "+");
        mesh_node *b = join("b@test");
        assert_in_range(stats_of(b).processes, 1, IDS - 1);
        assert_int_equal(subscribers(a), IDS);
    }
}
