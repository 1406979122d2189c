/* Tests of calls between two nodes, with sizes around the limit of a compact frame. */
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/net/nodes.h"

#include <mesh/actor.h>

#include "base/util/minmax.h"
#include "node/core/calls/pending_calls.h"
#include "node/core/wire/compact.h"

enum { LONGEST = COMPACT_MAX_BYTES + 8, SHORT_CALLS = 200 };

static mesh_node *caller, *server;

static bool is_echoed(size_t id_len, size_t len)
{
    char *text = malloc(len + id_len);
    mesh_result result;
    mesh_bytes back = {NULL, 0};
    memset(text, (int)(id_len + len), len + id_len);
    const mesh_request to = {.module = "Echo", .capability = "far", .id = {text, id_len}, .timeout_ms = PATIENCE_MS};
    const mesh_bytes sent = {text, len};
    const bool is = mesh_callf(caller, &to, &result, "~b", sent) == MESH_OK &&
                    mesh_match(result.value, "~b", &back) == MESH_OK && back.len == len &&
                    memcmp(back.data, text, len) == 0 && result.pid.number != 0 &&
                    strcmp(result.pid.node, mesh_node_name(server)) == 0;
    mesh_result_release(&result);
    free(text);
    return is;
}

/* Makes calls with payloads and ids of many sizes, and returns how many were not echoed correctly. */
static int call_all_sizes(mesh_node *node, void *arg)
{
    int wrong = 0;
    (void)node;
    (void)arg;
    for (size_t len = 0; len <= LONGEST; len += len < 70 || len > COMPACT_MAX_BYTES - 60 ? 1 : 91)
        wrong += !is_echoed(3, len);
    for (size_t id_len = 1; id_len <= PENDING_ID_MAX + 2; id_len++)
        wrong += !is_echoed(id_len, 3);
    return wrong;
}

/* An actor that counts the numbers that arrive in order. */
struct tape {
    int64_t next;
};

MESH_FIELDS(tape, next);
MESH_METHODS(tape, "Tape", (int64_t, put, (int64_t, mesh_bytes)));

int tape_put(struct tape *tape, int64_t number, mesh_bytes padding, int64_t *next)
{
    (void)padding;
    *next = tape->next += number == tape->next;
    return MESH_OK;
}

MESH_ACTOR(tape);

static int begin(void **state)
{
    static const mesh_module module = {.size = sizeof module, .name = "Echo", .handle_call = reply_with_message};
    (void)state;
    nodes_begin();
    script_reset();
    caller = nodes_start("a@127.0.0.1", NULL, NULL);
    server = nodes_start("b@127.0.0.1", NULL, NULL);
    assert_int_equal(mesh_register_module(server, &module), MESH_OK);
    assert_int_equal(mesh_register_module(server, &tape_module), MESH_OK);
    serve_shards(server, "far", 1);
    nodes_connect(caller, server);
    assert_int_equal(mesh_wait_for(caller, 2, PATIENCE_MS), MESH_OK);
    return 0;
}

static int end(void **state)
{
    (void)state;
    agent_stop(caller);
    agent_stop(server);
    return 0;
}

TEST(every_size_is_delivered)
{
    mesh_task *task;
    int wrong = -1;
    assert_int_equal(call_all_sizes(caller, NULL), 0);
    assert_int_equal(mesh_spawn(caller, call_all_sizes, NULL, &task), MESH_OK);
    assert_int_equal(mesh_await(task, PATIENCE_MS, &wrong), MESH_OK);
    assert_int_equal(wrong, 0);
}

/* The sizes fill a chunk of the send queue, a packet, and several fragments. The term encoding would add 150 bytes each
 * way. */
TEST(long_messages_use_compact_frames)
{
    static const size_t sizes[] = {1000, 16300, 16400, 65400, 65536, 200000};
    assert_true(is_echoed(3, 3));
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        uint64_t least = UINT64_MAX; /* The minimum counts, since ticks and cluster messages add to some rounds. */
        for (int round = 0; round < 8; round++) {
            const uint64_t before = cluster_stats_of(caller).bytes_in;
            assert_true(is_echoed(3, sizes[i]));
            least = min_u64(least, cluster_stats_of(caller).bytes_in - before);
        }
        assert_in_range(least, sizes[i], sizes[i] + 100 + sizes[i] / 1000); /* Each fragment has a header. */
    }
}

/* In the term encoding, a reply has over 150 bytes. A call uses that encoding too while the cluster is changing. */
TEST(short_replies_use_compact_frames)
{
    assert_true(is_echoed(3, 3));
    const uint64_t before = cluster_stats_of(caller).bytes_in;
    for (int i = 0; i < SHORT_CALLS; i++)
        assert_true(is_echoed(3, 3));
    assert_in_range(cluster_stats_of(caller).bytes_in - before, SHORT_CALLS * 40, SHORT_CALLS * 80);
}

/* A small message must not overtake a large one, whichever encoding each of them uses. */
TEST(typed_messages_to_a_pid_keep_their_order_among_terms)
{
    static const char padding[200000];
    static const size_t sizes[] = {0, sizeof padding, 5, 20000, 1000};
    const mesh_request to = {.module = "Tape", .capability = "far", .id = {"t", 1}, .timeout_ms = PATIENCE_MS};
    mesh_result result;
    int64_t sent = 0, next = 0;
    assert_int_equal(mesh_callf(caller, &to, &result, "{:put, -1, <<>>}"), MESH_OK);
    const mesh_pid pid = result.pid;
    const mesh_server tape = mesh_server_pid(&pid);
    mesh_result_release(&result);
    for (int round = 0; round < 2; round++) { /* The first round announces the type. */
        for (int i = 0; i < 15; i++, sent++) {
            const mesh_bytes bytes = {padding, sizes[i % 5]};
            const int rc = i % 3 == 0   ? mesh_sendf(caller, &pid, mesh_message(tape_put, sent, bytes))
                           : i % 3 == 1 ? mesh_gen_castf(caller, &tape, mesh_message(tape_put, sent, bytes))
                                        : mesh_gen_castf(caller, &tape, "{:put, ~i, ~b}", sent, bytes);
            assert_int_equal(rc, MESH_OK);
        }
        assert_int_equal(mesh_gen_callf(caller, &tape, PATIENCE_MS, &result, "{:put, -1, <<>>}"), MESH_OK);
        assert_int_equal(mesh_match(result.value, "~i", &next), MESH_OK);
        mesh_result_release(&result);
        assert_int_equal(next, sent);
    }
    const uint64_t before = cluster_stats_of(server).bytes_in;
    for (int i = 0; i < SHORT_CALLS; i++)
        assert_int_equal(mesh_sendf(caller, &pid, mesh_message(tape_put, sent++, mesh_str(""))), MESH_OK);
    assert_int_equal(mesh_gen_callf(caller, &tape, PATIENCE_MS, &result, "{:put, -1, <<>>}"), MESH_OK);
    mesh_result_release(&result);
    /* As terms, the messages would take 55 bytes each. */
    assert_in_range(cluster_stats_of(server).bytes_in - before, SHORT_CALLS * 30, SHORT_CALLS * 45);
}

int main(void)
{
    return cases_run(begin, end);
}
