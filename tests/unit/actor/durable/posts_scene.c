#include "unit/actor/durable/posts_scene.h"

#include <string.h>

#include "actor/durable/delivery/delivery.h"
#include "actor/durable/step.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "base/util/durations.h"
#include "base/util/threads/wait.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/kit/fibers.h"

struct scene scene;
struct fake fake;
mesh_node *senders, *receivers;

static struct store *store;

/* ---- A sender numbers its posts. A receiver's state is the number of posts that it has handled ---- */

static int sender_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    static const char padding[32768];
    const mesh_request to = {.capability = "in", .module = "Receiver", .id = mesh_str("r")};
    int64_t *last = state, count;
    int rc = mesh_match(message, "~i", &count);
    for (; rc == MESH_OK && count > 0; count--)
        rc = mesh_postf(self, &to, "{~i, ~b}", ++*last, ((mesh_bytes){padding, scene.padding}));
    return rc == MESH_OK ? mesh_replyf(from, ":ok") : rc;
}

static void hang(mesh_process *self, const char *capability, uint32_t ms)
{
    const mesh_request silent = {.capability = capability, .module = "Silent", .id = mesh_str("s"), .timeout_ms = ms};
    mesh_result result;
    assert_int_not_equal(mesh_call(mesh_process_node(self), &silent, &result), MESH_OK);
}

static int sender_cast(mesh_process *self, void *state, mesh_term message)
{
    uint32_t ms;
    (void)state;
    assert_int_equal(mesh_match(message, "~u", &ms), MESH_OK);
    hang(self, "out", ms);
    return MESH_OK;
}

static int sender_info(mesh_process *self, void *state, mesh_term message)
{
    int64_t number;
    (void)self, (void)state;
    assert_int_equal(mesh_match(message, "{:returned, :crashed, _, {~i, _}}", &number), MESH_OK);
    assert_int_equal(number, scene.poison);
    scene.returned++;
    return MESH_OK;
}

static int receiver_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    if (mesh_match(message, ":slow") == MESH_OK)
        hang(self, "in", HANDLER_MS);
    if (mesh_match(message, ":stop") == MESH_OK)
        assert_int_equal(mesh_stop(self, (mesh_term){0}), MESH_OK);
    return mesh_replyf(from, "~i", *(int64_t *)state);
}

static int receiver_cast(mesh_process *self, void *state, mesh_term message)
{
    const uint32_t weight = atomic_load(&senders->durable.posts_weight);
    const struct delivery *delivery = self->coroutine->step->delivery;
    int64_t number;
    assert_int_equal(mesh_match(message, "{~i, _}", &number), MESH_OK);
    scene.runs++;
    scene.noted_runs += delivery != NULL && delivery->attempt.history.started;
    scene.most_weight = weight > scene.most_weight ? weight : scene.most_weight;
    if (scene.retry_ms != 0)
        return mesh_retry_after(self, scene.retry_ms);
    scene.is_dying = scene.is_dying || number == scene.fatal;
    if (number == scene.fatal)
        hang(self, "in", SETTLE_MS);
    if (scene.slow_from != 0 && number >= scene.slow_from)
        hang(self, "in", HANDLER_MS);
    ++*(int64_t *)state;
    return number == scene.poison ? MESH_EINVAL : MESH_OK;
}

/* ---- Fixture: the senders and the receiver are on different nodes ---- */

mesh_node *scene_start_node(const char *name, const char *capability, uint32_t max_mailbox)
{
    const mesh_module silent = {.size = sizeof silent, .name = "Silent", .handle_call = never_reply};
    mesh_module module = {.size = sizeof module,
                          .name = "Sender",
                          .state_size = sizeof(int64_t),
                          .handle_call = sender_call,
                          .handle_cast = sender_cast,
                          .handle_info = sender_info,
                          .snapshot = snapshot_int64,
                          .restore = restore_int64,
                          .durable = true,
                          .short_lived = scene.short_lived,
                          .idle_timeout_ms = scene.idle_timeout_ms,
                          .post_attempts = 2};
    mesh_node *node = new_node((mesh_node_options){.name = name, .log = ignore_log, .max_mailbox = max_mailbox});
    node->durable.store = store;
    if (scene.has_markers)
        quarantine_note_unclean(&node->runtime);
    mesh_test_join(node);
    assert_int_equal(mesh_register_module(node, &silent), MESH_OK);
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    module.name = "Receiver", module.handle_call = receiver_call, module.handle_cast = receiver_cast;
    serve_module(node, &module, capability);
    mesh_test_advance(5000);
    return node;
}

static bool reach_distant_store(struct fake *f)
{
    (void)f;
    if (thread_slot_current() == NULL) /* only threads outside the runtime are delayed, since a worker must not wait */
        wait_ns(5 * NS_PER_MS);
    return true;
}

int scene_begin_with(uint32_t receivers_mailbox)
{
    memset(&scene, 0, sizeof scene);
    mesh_test_begin(1);
    fibers_model_threads();
    fake_init(&fake);
    fake.reach = reach_distant_store;
    store = fake_open(&fake, true);
    senders = scene_start_node("a@test", "out", 0);
    receivers = scene_start_node("b@test", "in", receivers_mailbox);
    return 0;
}

int scene_begin(void **state)
{
    (void)state;
    return scene_begin_with(0);
}

int scene_end(void **state)
{
    (void)state;
    assert_int_equal(atomic_load(&senders->durable.posts_weight), 0);
    assert_int_equal(fake_count_due(&fake, STORE_POST, UINT64_MAX), 0);
    mesh_test_end();
    store_close(store, 0);
    fake_fini(&fake);
    return 0;
}

void send_posts(const char *id, int count)
{
    const mesh_request to = {.capability = "out", .module = "Sender", .id = mesh_str(id)};
    mesh_result result;
    assert_int_equal(mesh_callf(senders, &to, &result, "~i", count), MESH_OK);
    mesh_result_release(&result);
}

int64_t count_handled(void)
{
    const mesh_request to = {.capability = "in", .module = "Receiver", .id = mesh_str("r"), .timeout_ms = SETTLE_MS};
    mesh_result result;
    int64_t count;
    assert_int_equal(mesh_call(receivers, &to, &result), MESH_OK);
    assert_int_equal(mesh_match(result.value, "~i", &count), MESH_OK);
    mesh_result_release(&result);
    return count;
}

uint64_t count_retries(void)
{
    return stats_of(senders).post_retries;
}
