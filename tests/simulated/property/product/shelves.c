/* The callbacks of the custom store, and its keeper: see shelves.h. */
#include "simulated/property/product/shelves.h"

#include <mesh_test.h>

#include "simulated/property/product/applications/counters.h"
#include "simulated/property/product/applications/shop.h"
#include "simulated/property/product/endings/custody.h"
#include "simulated/property/product/faults.h"
#include "simulated/property/product/saves.h"
#include "support/fixtures/callbacks.h"

#define KEEPERS "keepers"

static struct shelf {
    uint64_t epoch;
    mesh_term snapshot; /* data is NULL if there is none */
} shelves[IDENTITIES];

static mesh_node *keepers_node;
static bool has_epochs;

static int identity_of(const mesh_store_key *key)
{
    const int id = *(const uint8_t *)key->id.data;
    if (strcmp(key->capability, CAPABILITY) == 0)
        return id - 'a';
    if (strcmp(key->capability, SHOP) == 0)
        return id + FIRST_CART;
    return id + (strcmp(key->capability, COUNTERS) == 0 ? FIRST_COUNTER : FIRST_MEMBER);
}

static void take_a_moment(void *arg)
{
    (void)arg;
    run_sleep(1);
}

static int call_keeper(const mesh_store_key *key)
{
    const mesh_request to = {.capability = KEEPERS, .module = "Keeper", .id = key->id};
    mesh_result result;
    const int rc = mesh_callf(keepers_node, &to, &result, "nil");
    mesh_result_release(&result);
    run_note(USES_CALLING_STORE);
    return rc;
}

/* Simulates the delay and the faults of one access to the store. `failures` points to the number of operations of this
 * kind that are still to fail on this node. */
static int reach_shelves(struct node *node, const mesh_store_key *key, uint32_t *failures)
{
    if (run.phase == PHASE_OVER)
        return MESH_OK;
    const int rc = run.has[USES_CALLING_STORE] ? call_keeper(key) : mesh_blocking(node->handle, take_a_moment, NULL);
    if (rc != MESH_OK)
        run_trace("[%s] the store of n%d gets %s", custody_name(identity_of(key)), node->number, mesh_error_name(rc));
    if (rc != MESH_OK || (*failures == 0 && !faults_store_is_away(node)))
        return rc;
    *failures -= *failures > 0;
    faults_on_store_error();
    return MESH_ESYSTEM;
}

static int save_to_shelf(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term snapshot)
{
    struct node *node = context;
    const int who = identity_of(key), rc = reach_shelves(node, key, &node->fake.fail);
    struct shelf *s = &shelves[who];
    if (rc != MESH_OK || s->epoch > epoch)
        return rc != MESH_OK ? rc : MESH_EMOVED;
    run_trace("[%s] n%d %s its snapshot", custody_name(who), node->number, snapshot.data != NULL ? "saves" : "forgets");
    mesh_term_release(&s->snapshot);
    s->epoch = snapshot.data != NULL ? epoch : 0;
    if (who < PROCESSES)
        saves_on_custom_save(who, snapshot);
    return snapshot.data != NULL ? mesh_term_keep(snapshot, &s->snapshot) : MESH_OK;
}

static int forget_shelf(void *context, const mesh_store_key *key, uint64_t epoch)
{
    return save_to_shelf(context, key, epoch, (mesh_term){0});
}

static int load_from_shelf(void *context, const mesh_store_key *key, mesh_buf *out)
{
    struct node *node = context;
    const int rc = reach_shelves(node, key, &node->fake.load_fails);
    const mesh_term snapshot = shelves[identity_of(key)].snapshot;
    if (rc != MESH_OK)
        return rc;
    return snapshot.data != NULL ? mesh_build(out, "~t", snapshot) : MESH_ENOPROCESS;
}

static int read_shelf_epoch(void *context, const mesh_store_key *key, uint64_t *epoch)
{
    (void)context;
    *epoch = shelves[identity_of(key)].epoch;
    return *epoch != 0 ? MESH_OK : MESH_ENOPROCESS;
}

mesh_store shelves_store_of(struct node *node)
{
    return (mesh_store){.size = sizeof(mesh_store),
                        .context = node,
                        .save = save_to_shelf,
                        .load = load_from_shelf,
                        .forget = forget_shelf,
                        .epoch_of = has_epochs ? read_shelf_epoch : NULL};
}

void shelves_begin(void)
{
    static const mesh_module keeper = {.size = sizeof keeper, .name = "Keeper", .handle_call = reply_with_message};
    const mesh_node_options options = {.size = sizeof options, .name = "keepers@test", .log_level = MESH_LOG_ERROR};
    const mesh_capability_options shards = {.size = sizeof shards, .shards = 1};
    has_epochs = !run_one_in(4);
    if (!run.has[USES_CALLING_STORE])
        return;
    EXPECT_OK(mesh_node_start(&options, &keepers_node));
    EXPECT_OK(mesh_register_module(keepers_node, &keeper));
    EXPECT_OK(mesh_register_capability(keepers_node, KEEPERS, &shards));
}

void shelves_end(void)
{
    for (struct shelf *s = shelves; s < shelves + IDENTITIES; s++) {
        mesh_term_release(&s->snapshot);
        *s = (struct shelf){0};
    }
}
