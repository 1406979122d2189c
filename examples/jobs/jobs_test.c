/* Tests of the job service, on simulated nodes with a store in memory. */
#include <mesh_test.h>

#include "../support/check.h"
#include "jobs.c" // NOLINT(bugprone-suspicious-include)

static mesh_store *store;
static mesh_node *front; /* it serves no tenant, and only calls */

static mesh_node *start(const char *name, const char *const *tenants)
{
    const mesh_node_options options = {.size = sizeof options, .name = name, .store = store};
    mesh_node *node;
    CHECK(mesh_node_start(&options, &node) == MESH_OK);
    mesh_test_join(node);
    CHECK(mesh_register_module(node, &queue_module) == MESH_OK);
    CHECK(mesh_register_module(node, &worker_module) == MESH_OK);
    CHECK(mesh_register_module(node, &report_module) == MESH_OK);
    for (; *tenants != NULL; tenants++)
        CHECK(mesh_register_capability(node, *tenants, NULL) == MESH_OK);
    mesh_test_advance(2000);
    return node;
}

/* Returns the job's number, or 0 if it is refused. */
static int64_t submit(const char *tenant, const char *key, int ms)
{
    const mesh_request queue = {.capability = tenant, .id = mesh_str("main")};
    int64_t number = 0;
    const int error = mesh_invoke_once(front, &queue, mesh_str(key), NULL, queue_submit, ms, &number);
    CHECK(error == MESH_OK || error == MESH_EREFUSED);
    return error ? 0 : number;
}

static void expect_report(const char *tenant, int64_t jobs, int64_t ms)
{
    const mesh_request report = {.capability = tenant, .id = mesh_str("main")};
    struct usage usage;
    mesh_test_advance(5000);
    CHECK(mesh_invoke(front, &report, NULL, report_next, &usage) == MESH_OK);
    CHECK(usage.jobs == jobs && usage.ms == ms);
}

static struct burst {
    int accepted, refused;
    int refused_index;
} burst;

static int submit_one(mesh_node *node, void *index)
{
    (void)node;
    if (submit("acme", mesh_textf("burst-%d", *(int *)index), 0) != 0) {
        burst.accepted++;
    } else {
        burst.refused++;
        burst.refused_index = *(int *)index;
    }
    return MESH_OK;
}

int main(void)
{
    mesh_test_begin(0); /* in order of arrival, so that the burst is there before its first job ends */
    mesh_test_strict();
    store = mesh_test_store();
    front = start("front@test", (const char *[]){NULL});
    mesh_node *shared = start("shared@test", (const char *[]){"acme", "bakery", NULL});

    /* A key counts once, and each tenant has its own. */
    CHECK(submit("bakery", "a", 2) == 1 && submit("bakery", "a", 2) == 1 && submit("bakery", "b", 3) == 2);
    CHECK(submit("bakery", "c", JOB_MAX_MS + 1) == 0);
    expect_report("bakery", 2, 5);
    expect_report("bakery", 0, 0);

    /* The quota refuses the rest of a burst, and a refused key may try again. */
    int indexes[JOBS_QUOTA + 1];
    for (int i = 0; i <= JOBS_QUOTA; i++) {
        indexes[i] = i;
        CHECK(mesh_spawn(front, submit_one, &indexes[i], NULL) == MESH_OK);
    }
    expect_report("acme", JOBS_QUOTA, 0);
    CHECK(burst.accepted == JOBS_QUOTA && burst.refused == 1);
    char key[32];
    snprintf(key, sizeof key, "burst-%d", burst.refused_index);
    CHECK(submit("acme", key, 0) == JOBS_QUOTA + 1 && submit("acme", "a", 1) == JOBS_QUOTA + 2);

    /* The noisy tenant gets its own node, and takes its jobs and keys along, even after a kill. */
    mesh_test_crash(shared);
    start("shared@test", (const char *[]){"bakery", NULL});
    start("own@test", (const char *[]){"acme", NULL});
    CHECK(submit("acme", "a", 1) == JOBS_QUOTA + 2 && submit("bakery", "d", 1) == 3);
    expect_report("acme", 2, 1);
    expect_report("bakery", 1, 1);
    mesh_test_end();
    return 0;
}
