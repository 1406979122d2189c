/* Stress test of local names: threads look names up while one name passes from process to process. There are more names
 * than the cache of recent names holds, so its entries are rewritten while other threads read them. */
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>

#include <mesh.h>

#include "actor/runtime/process/registered.h"
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/workers.h"

enum { READERS = 3, OWNERS = 3 * REGISTERED_RECENT, PATIENCE_MS = 600000 };

static mesh_node *node;
static mesh_pid owners[OWNERS];
static char own_names[OWNERS][64];

/* Owners with an index below `lost` have given up the passing name, and none above `offered` has had it yet. */
static _Atomic int lost, offered, reached = -1, wrong;

static int owner_init(mesh_process *self, void *state, mesh_term arg)
{
    (void)self;
    return mesh_match(arg, "~i", (int *)state);
}

static int owner_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self;
    (void)message;
    return mesh_replyf(from, "~i", *(int *)state);
}

/* Starts an owner and registers its name. The names have every length, up to one that is too long for the cache. */
static void start_owner(int index)
{
    mesh_request to = {.module = "Owner", .capability = "a", .timeout_ms = PATIENCE_MS};
    mesh_result result;
    mesh_buf init;
    snprintf(own_names[index], sizeof own_names[index], "%0*d", index % 50, index);
    mesh_buf_init(&init);
    assert_int_equal(mesh_build(&init, "~i", index), MESH_OK);
    to.id = mesh_str(own_names[index]);
    to.init_arg = mesh_buf_term(&init);
    assert_int_equal(mesh_call(node, &to, &result), MESH_OK);
    owners[index] = result.pid;
    mesh_result_release(&result);
    mesh_buf_fini(&init);
    assert_int_equal(mesh_register_name(node, own_names[index], &owners[index]), MESH_OK);
}

static void call_passing_name(void)
{
    const mesh_server to = mesh_server_named("passing", mesh_node_name(node));
    const int first = lost;
    int owner = -1;
    mesh_result result;
    const int error = mesh_gen_call(node, &to, (mesh_term){0}, PATIENCE_MS, &result);
    if (error == MESH_OK && mesh_match(result.value, "~i", &owner) == MESH_OK && owner >= first && owner <= offered)
        reached = owner;
    else
        wrong += error != MESH_ENOPROCESS;
    mesh_result_release(&result);
}

static void *read_names(void *arg)
{
    (void)arg;
    while (lost < OWNERS) {
        call_passing_name();
        for (int i = 0; i < OWNERS; i++) {
            mesh_pid pid;
            wrong += mesh_whereis(node, own_names[i], &pid) != MESH_OK || !mesh_pid_equal(&pid, &owners[i]);
        }
    }
    return NULL;
}

TEST(a_name_leads_to_no_former_owner_nor_to_that_of_another_name)
{
    const mesh_module module = {.size = sizeof module,
                                .name = "Owner",
                                .state_size = sizeof(int),
                                .init = owner_init,
                                .handle_call = owner_call};
    pthread_t readers[READERS];
    node = new_node((mesh_node_options){.workers = workers_or(2)});
    serve_module(node, &module, "a");
    for (int i = 0; i < OWNERS; i++)
        start_owner(i);
    for (int i = 0; i < READERS; i++)
        assert_int_equal(pthread_create(&readers[i], NULL, read_names, NULL), 0);
    for (int i = 0; i < OWNERS; i++) {
        mesh_pid pid;
        offered = i;
        wrong += mesh_register_name(node, "passing", &owners[i]) != MESH_OK;
        while (reached != i && wrong == 0)
            sched_yield();
        wrong += mesh_unregister_name(node, "passing") != MESH_OK;
        lost = i + 1;
        wrong += mesh_whereis(node, "passing", &pid) != MESH_ENOPROCESS;
    }
    for (int i = 0; i < READERS; i++)
        assert_int_equal(pthread_join(readers[i], NULL), 0);
    assert_int_equal(wrong, 0);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}
