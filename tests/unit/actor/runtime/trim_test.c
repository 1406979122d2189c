/* Tests that a running node gives the memory of a burst back to the system by itself. */
#include "support/agent.h"

#include <stdio.h>
#include <unistd.h>

#include "actor/runtime/message/message.h"
#include "actor/runtime/scheduler/trim.h"
#include "base/util/alloc.h"
#include "base/util/threads/wait.h"
#include "node/core/node.h"

enum { MESSAGES = 60000, MESSAGES_BYTES = MESSAGES * 512, PAYLOAD_BYTES = 400 };

#ifdef MESH_PERTURB
/* A sanitizer keeps freed heap memory, and its own memory grows by megabytes with each worker that runs a handler. So
 * only the message pool is measured. message_pool_test.c checks that the pool's pages reach the system. */
static const bool measures_heap = false;

static int64_t resident_bytes(mesh_node *node)
{
    struct message_pool *pool = &node->runtime.messages;
    spin_lock(&pool->lock);
    const uint64_t messages = pool->resident;
    spin_unlock(&pool->lock);
    return (int64_t)(messages * sizeof(struct message));
}
#else
static const bool measures_heap = true;

static int64_t resident_bytes(mesh_node *node)
{
    (void)node;
    char text[128];
    FILE *file = fopen("/proc/self/statm", "r");
    assert_non_null(file);
    assert_non_null(fgets(text, sizeof text, file));
    fclose(file);
    return strtoll(strchr(text, ' '), NULL, 10) * sysconf(_SC_PAGESIZE);
}
#endif

/* No event marks the end of a trim, so this polls. */
static void await_resident_below(mesh_node *node, int64_t bytes)
{
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    while (resident_bytes(node) >= bytes) {
        assert_true(now_ms() < until_ms);
        wait_ns(20000000);
    }
}

static struct gate entered = GATE_INIT, released = GATE_INIT;

static void wait_for_release(void *arg)
{
    (void)arg;
    gate_add(&entered);
    gate_await(&released, 1);
}

static int act_block(struct scene *s)
{
    return mesh_blocking(s->node, wait_for_release, NULL);
}

static int act_nothing(struct scene *s)
{
    (void)s;
    return MESH_OK;
}

TEST(the_memory_of_a_long_mailbox_returns)
{
    struct parked parked = PARKED_INIT;
    mesh_buf message;
    mesh_node *node = agent_node(&(mesh_node_options){.max_mailbox = 2 * MESSAGES});
    assert_int_equal(act_cast(node, "a", act_block, NULL), MESH_OK);
    gate_await(&entered, 1);
    const int64_t before = resident_bytes(node);
    act_message(&message, act_nothing, NULL);
    mesh_request request = act_request("a", &message);
    request.init_arg = request.payload; /* casts with an init_arg are not packed, so each takes a message of its own */
    for (int i = 0; i < MESSAGES; i++) {
        if (i == MESSAGES / 2)
            act_abandon(node, "b", &parked);
        assert_int_equal(mesh_cast(node, &request), MESH_OK);
    }
    mesh_buf_fini(&message);
    reply_late(parked.from[0]);
    const int64_t peak = resident_bytes(node);
    assert_true(peak > before + (int64_t)MESSAGES_BYTES / 4 * 3);

    gate_add(&released);
    await_resident_below(node, peak - (int64_t)MESSAGES_BYTES / 4 * 3);
    assert_int_equal(reply_number(parked.from[0], 1), MESH_EREPLIED);
    assert_int_equal(act_number(node, "a", act_add, NULL), 1);
    agent_stop(node);
}

TEST(the_timers_of_an_ended_process_return_with_their_payloads)
{
    static const char padding[PAYLOAD_BYTES];
    mesh_pid pid;
    mesh_buf message;
    mesh_node *node = agent_node(NULL);
    assert_int_equal(act_call(node, "a", act_self, &pid, NULL), MESH_OK);
    mesh_buf_init(&message);
    assert_int_equal(mesh_put_binary(&message, (mesh_bytes){padding, sizeof padding}), MESH_OK);
    for (int i = 0; i < MESSAGES; i++)
        assert_int_equal(mesh_send_after(node, 3600000, &pid, mesh_buf_term(&message), NULL), MESH_OK);
    mesh_buf_fini(&message);
    void *top = malloc(PAYLOAD_BYTES); /* this block at the top keeps the heap from shrinking by itself */
    const int64_t peak = resident_bytes(node);

    assert_int_equal(act_call(node, "a", act_stop, NULL, NULL), MESH_OK);
    await_resident_below(node,
                         peak - (int64_t)(MESSAGES_BYTES + (measures_heap ? MESSAGES * PAYLOAD_BYTES : 0)) / 4 * 3);
    free(top);
    agent_stop(node);
}

/*
 * The node has no counter for these heap blocks, just as it has none for the peaks of its links and its store. So only
 * the periodic trim can return them.
 */
TEST(free_heap_memory_returns_without_a_noticed_burst)
{
    enum { BLOCKS = 1000, BLOCK_BYTES = 32 << 10 };
    static void *volatile blocks[BLOCKS];
    if (!measures_heap)
        skip();
    const uint64_t usual_ns = trim_period_ns;
    trim_period_ns = 2000000000;
    mesh_node *node = agent_node(NULL);
    for (int i = 0; i < BLOCKS; i++)
        blocks[i] = memset(must_calloc(1, BLOCK_BYTES), 1, BLOCK_BYTES);
    const int64_t peak = resident_bytes(node);
    for (int i = 0; i < BLOCKS; i += 2) /* the remaining blocks keep the heap from shrinking by itself */
        free(blocks[i]);

    await_resident_below(node, peak - (int64_t)BLOCKS * BLOCK_BYTES / 4);
    for (int i = 1; i < BLOCKS; i += 2)
        free(blocks[i]);
    agent_stop(node);
    trim_period_ns = usual_ns;
}
