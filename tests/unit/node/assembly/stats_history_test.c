/* Tests of a node's statistics history, queried by rpc with a manually advanced clock. */
#include "support/check.h"

#include <mesh.h>

#include "base/util/clock.h"
#include "node/assembly/stats_history.h"
#include "node/assembly/vitals.h"
#include "node/core/node.h"
#include "support/fixtures/terms.h"
#include "support/net/nodes.h"

#define EVERY_NS ((uint64_t)STATS_HISTORY_EVERY_MS * 1000000)

/* Reads one column of the history, which is a list of numbers. Returns its length, and stores its last value. */
static uint32_t column(mesh_term history, const char *pattern, uint64_t *last)
{
    mesh_term list;
    uint32_t count;
    assert_int_equal(mesh_match(history, pattern, &list), MESH_OK);
    mesh_reader r = mesh_reader_of(list);
    assert_int_equal(mesh_read_list(&r, &count), MESH_OK);
    for (uint32_t i = 0; i < count; i++)
        assert_int_equal(mesh_read_uint(&r, last), MESH_OK);
    return count;
}

static int ask_history(mesh_node *node, const char *of, const char *args, mesh_buf *value)
{
    mesh_buf list;
    parse_new(&list, args);
    const int rc = mesh_rpc(node, of, "mesh_admin", "history", mesh_buf_term(&list), 60000, value);
    mesh_buf_fini(&list);
    return rc;
}

TEST(history_covers_one_hour)
{
    nodes_begin();
    mesh_node *nodes[] = {nodes_start("a@127.0.0.1", NULL, NULL), nodes_start("b@127.0.0.1", NULL, NULL)};
    uint64_t now_ns = clock_now_ns(), at_ms, number;
    mesh_buf value;
    nodes_connect(nodes[0], nodes[1]);
    for (int i = 0; i < STATS_HISTORY_SAMPLES + 10; i++) {
        stats_history_tick(nodes[0]->history, now_ns += EVERY_NS);
        stats_history_tick(nodes[0]->history, now_ns + EVERY_NS / 2); /* This tick is too early for a sample. */
    }
    assert_int_equal(ask_history(nodes[1], "a@127.0.0.1", "[3600]", &value), MESH_OK);
    const mesh_term history = mesh_buf_term(&value);
    assert_int_equal(column(history, "%{at_ms: ~t}", &at_ms), STATS_HISTORY_SAMPLES);
    assert_true(at_ms > clock_wall_ms() + (uint64_t)STATS_HISTORY_SAMPLES * STATS_HISTORY_EVERY_MS);
    assert_int_equal(column(history, "%{span_ms: ~t}", &number), STATS_HISTORY_SAMPLES);
    assert_int_equal(number, STATS_HISTORY_EVERY_MS);
    assert_int_equal(column(history, "%{calls: ~t}", &number), STATS_HISTORY_SAMPLES);
    assert_int_equal(column(history, "%{call_p99_ns: ~t}", &number), STATS_HISTORY_SAMPLES);
    assert_int_equal(column(history, "%{unsaved: ~t}", &number), STATS_HISTORY_SAMPLES);
    assert_int_equal(column(history, "%{memory_bytes: ~t}", &number), STATS_HISTORY_SAMPLES);
    assert_true(number > 1 << 20);
    mesh_buf_fini(&value);
    static const char *const bad[] = {"[0]", "[3601]", "[:a]", "[-1]"};
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_int_equal(ask_history(nodes[1], "a@127.0.0.1", bad[i], &value), MESH_ECRASHED);
        assert_int_equal(mesh_match(mesh_buf_term(&value), "{:EXIT, {:badarg, _}}"), MESH_OK);
        mesh_buf_fini(&value);
    }
    for (size_t i = 0; i < 2; i++)
        assert_int_equal(mesh_node_stop(nodes[i]), MESH_OK);
}
