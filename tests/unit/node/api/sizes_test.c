/* Tests that a public struct is accepted only with its full size. Each size tried here ends before one of its
 * members. */
#include "support/check.h"

#include <mesh.h>
#include <mesh/check.h>
#include <mesh/transfer.h>

#include "support/fixtures/setup.h"
#include "support/record.h"

#define UP_TO(type, member, ...) (&(type){.size = offsetof(type, member), __VA_ARGS__})
#define ADVICE(type) "set .size = sizeof(" #type "), or rebuild"

static int save_nothing(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term snapshot)
{
    (void)context, (void)key, (void)epoch, (void)snapshot;
    return MESH_OK;
}

static int load_nothing(void *context, const mesh_store_key *key, mesh_buf *out)
{
    (void)context, (void)key, (void)out;
    return MESH_ENOPROCESS;
}

TEST(a_node_does_not_start_with_shorter_options_or_a_shorter_store)
{
    mesh_node *node;
    const mesh_store *store = UP_TO(mesh_store, epoch_of, .save = save_nothing, .load = load_nothing);
    assert_error(mesh_node_start(UP_TO(mesh_node_options, reloadable, .workers = 1), &node), MESH_EINVAL);
    assert_error(mesh_node_start(&(mesh_node_options){.size = sizeof(mesh_node_options), .store = store}, &node),
                 MESH_EINVAL);
}

TEST(shorter_options_are_refused_with_advice)
{
    mesh_node *node = new_node((mesh_node_options){.workers = 1, .reloadable = true});
    const mesh_module *module = UP_TO(mesh_module, on_purpose, .name = "Short");
    mesh_transfer_result result = {.size = sizeof result};
    mesh_reason why;
    mesh_buf out;
    mesh_buf_init(&out);
    assert_error(mesh_replace_modules(node, &module, 1, &why), MESH_EINVAL);
    assert_contains(why.text, ADVICE(mesh_module));
    assert_error(mesh_cluster_join(node, UP_TO(mesh_cluster_options, old_cookie, .no_epmd = true), &why), MESH_EINVAL);
    assert_contains(why.text, ADVICE(mesh_cluster_options));
    assert_error(mesh_trace_check(UP_TO(mesh_trace_options, ca_file, .optional = true), &out, &why), MESH_EINVAL);
    assert_contains(why.text, ADVICE(mesh_trace_options));
    assert_error(mesh_check_types(UP_TO(mesh_check_options, strict, .file = "none.so"), &out, &why), MESH_EINVAL);
    assert_contains(why.text, ADVICE(mesh_check_options));
    assert_error(
        mesh_store_export(UP_TO(mesh_transfer_options, with_types, .store = "none.db"), NULL, NULL, &result, &why),
        MESH_EINVAL);
    assert_contains(why.text, ADVICE(mesh_transfer_options));
    mesh_buf_fini(&out);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

TEST(shorter_statistics_are_refused)
{
    mesh_node *node = new_node((mesh_node_options){.workers = 1});
    assert_error(mesh_stats_read(node, NULL, NULL, UP_TO(mesh_stats, snapshot_bytes, .calls = 0)), MESH_EINVAL);
    assert_error(mesh_store_stats_read(node, UP_TO(mesh_store_stats, oldest_unsaved_ms, .saved = 0)), MESH_EINVAL);
    assert_error(mesh_trace_stats_read(node, UP_TO(mesh_trace_stats, rejected, .sent = 0)), MESH_EINVAL);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}
