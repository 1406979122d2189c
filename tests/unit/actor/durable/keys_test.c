/* Idempotency keys: a durable process handles a call once, and gives its repeats the same reply. */
#include "support/agent.h"

#include <stdio.h>
#include <stdlib.h>

#include "actor/durable/keys/keys.h"
#include "actor/runtime/call/call.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"
#include "support/record.h"
#include "support/store/fake.h"

struct keyed {
    struct fake fake;
    struct store *store;
    mesh_node *node;
};

/* Starts a node on the fixture's store. The previous node must have stopped. */
static void keyed_start(struct keyed *k, uint64_t key_ms)
{
    mesh_module module = agent_module(true), plain = agent_module(true);
    script_reset();
    k->node = new_node((mesh_node_options){.workers = 2, .drain_ms = PATIENCE_MS});
    k->node->durable.store = k->store;
    module.durable = true;
    module.key_ms = key_ms;
    plain.name = "Plain";
    assert_int_equal(mesh_register_module(k->node, &module), MESH_OK);
    assert_int_equal(mesh_register_module(k->node, &plain), MESH_OK);
    assert_int_equal(mesh_register_capability(k->node, "test", NULL), MESH_OK);
}

static void keyed_open(struct keyed *k, uint64_t key_ms)
{
    fake_init(&k->fake);
    k->store = fake_open(&k->fake, false);
    keyed_start(k, key_ms);
}

static void keyed_close(struct keyed *k)
{
    agent_stop(k->node);
    store_close(k->store, PATIENCE_MS);
    fake_fini(&k->fake);
}

/*
 * Makes an agent run fn(arg) in a call with an idempotency key. Sets *n to the reply if it is an integer, or else to
 * -1.
 */
static int once_within(struct keyed *k, const char *key, act_fn fn, const void *arg, uint32_t timeout_ms, int64_t *n)
{
    mesh_buf message;
    mesh_result result;
    act_message(&message, fn, arg);
    mesh_request r = act_request("a", &message);
    r.timeout_ms = timeout_ms;
    const int rc = mesh_call_once(k->node, &r, mesh_str(key), &result);
    if (mesh_match(result.value, "~i", n) != MESH_OK)
        *n = -1;
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    return rc;
}

static int64_t once(struct keyed *k, const char *key, act_fn fn, const void *arg)
{
    int64_t n;
    assert_int_equal(once_within(k, key, fn, arg, PATIENCE_MS, &n), MESH_OK);
    return n;
}

static int once_fails(struct keyed *k, const char *key, act_fn fn, const void *arg)
{
    int64_t n;
    return once_within(k, key, fn, arg, PATIENCE_MS, &n);
}

TEST(a_key_is_handled_once)
{
    struct keyed k;
    const int ten = 10;
    keyed_open(&k, 0);
    assert_int_equal(once(&k, "first", act_add, NULL), 1);
    assert_int_equal(once(&k, "second", act_add, &ten), 11);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(once(&k, "first", act_add, NULL), 1);
        assert_int_equal(once(&k, "second", act_add, &ten), 11);
        assert_int_equal(once_fails(&k, "first", act_add, &ten), MESH_EINVAL);
        if (i == 0) {
            agent_passivate(k.node, 1);
        } else {
            agent_stop(k.node);
            keyed_start(&k, 0);
        }
    }
    assert_int_equal(act_number(k.node, "a", act_add, NULL), 12);
    keyed_close(&k);
}

TEST(a_key_survives_forget)
{
    struct keyed k;
    keyed_open(&k, 0);
    assert_int_equal(once(&k, "first", act_add, NULL), 1);
    const mesh_request r = {.module = "Agent", .capability = "test", .id = mesh_str("a"), .timeout_ms = PATIENCE_MS};
    assert_int_equal(call_forget(&k.node->runtime, &r), MESH_OK);
    assert_int_equal(once(&k, "first", act_add, NULL), 1);
    assert_int_equal(once(&k, "second", act_add, NULL), 1);
    keyed_close(&k);
}

TEST(a_process_that_is_not_durable_refuses_keys)
{
    struct keyed k;
    mesh_buf message;
    mesh_result result;
    char long_key[MESH_KEY_MAX + 2] = "";
    keyed_open(&k, 0);
    memset(long_key, 'k', sizeof long_key - 1);
    act_message(&message, act_add, NULL);
    mesh_request r = act_request("a", &message);
    assert_int_equal(mesh_call_once(k.node, &r, mesh_str(long_key), &result), MESH_EINVAL);
    assert_int_equal(mesh_call_once(k.node, &r, mesh_str(""), &result), MESH_EINVAL);
    r.module = "Plain";
    assert_error(mesh_call_once(k.node, &r, mesh_str("k"), &result), MESH_ENOTDURABLE);
    r.module = "Nobody";
    assert_int_equal(mesh_call_once(k.node, &r, mesh_str("k"), &result), MESH_ENOMODULE);
    assert_int_equal(script_count(&script.inits), 0);
    mesh_buf_fini(&message);
    keyed_close(&k);
}

/* ---- Deferred replies ---- */

struct answer {
    struct gate gate;
    int error;
    int64_t n;
};

static void note_answer(void *context, int error, const mesh_result *result)
{
    struct answer *a = context;
    a->error = error;
    if (mesh_match(result->value, "~i", &a->n) != MESH_OK)
        a->n = -1;
    gate_add(&a->gate);
}

static void once_async(struct keyed *k, const char *key, act_fn fn, const void *arg, uint32_t timeout_ms,
                       struct answer *a)
{
    mesh_buf message;
    *a = (struct answer){.gate = GATE_INIT};
    act_message(&message, fn, arg);
    mesh_request r = act_request("a", &message);
    r.timeout_ms = timeout_ms;
    assert_int_equal(mesh_call_once_async(k->node, &r, mesh_str(key), note_answer, a), MESH_OK);
    mesh_buf_fini(&message);
}

TEST(repeats_wait_for_the_first_reply)
{
    struct keyed k;
    struct parked parked = PARKED_INIT;
    struct answer first, repeat[3], other;
    keyed_open(&k, 0);
    once_async(&k, "late", act_park, &parked, PATIENCE_MS, &first);
    gate_await(&parked.gate, 1);
    for (int i = 0; i < 3; i++)
        once_async(&k, "late", act_park, &parked, PATIENCE_MS, &repeat[i]);
    once_async(&k, "other", act_add, NULL, PATIENCE_MS, &other);
    gate_await(&other.gate, 1); /* the process has now received all the earlier calls */
    assert_int_equal(gate_count(&parked.gate), 1);
    assert_int_equal(reply_number(parked.from[0], 77), MESH_OK);
    gate_await(&first.gate, 1);
    assert_int_equal(first.n, 77);
    for (int i = 0; i < 3; i++) {
        gate_await(&repeat[i].gate, 1);
        assert_int_equal(repeat[i].n, 77);
    }
    assert_int_equal(once(&k, "late", act_park, &parked), 77);
    agent_stop(k.node);
    keyed_start(&k, 0);
    assert_int_equal(once(&k, "late", act_park, &parked), 77);
    keyed_close(&k);
}

/* The caller times out before the deferred reply. The reply is stored with the key, so that a repeated call gets it. */
TEST(a_reply_is_stored_after_its_caller_timed_out)
{
    struct keyed k;
    struct parked parked = PARKED_INIT;
    int64_t n;
    keyed_open(&k, 0);
    /* A call may time out before its handler runs, so retry with a longer timeout. */
    for (uint32_t ms = 20; gate_count(&parked.gate) == 0; ms *= 2)
        assert_int_equal(once_within(&k, "late", act_park, &parked, ms, &n), MESH_ETIMEOUT);
    assert_int_equal(reply_number(parked.from[0], 5), MESH_OK);
    assert_int_equal(once(&k, "late", act_park, &parked), 5);
    assert_int_equal(gate_count(&parked.gate), 1);
    keyed_close(&k);
}

TEST(an_unanswered_call_uses_up_its_key)
{
    struct keyed k;
    struct parked parked = PARKED_INIT;
    struct answer first;
    keyed_open(&k, 0);
    once_async(&k, "late", act_park, &parked, PATIENCE_MS, &first);
    gate_await(&parked.gate, 1);
    assert_int_equal(act_call(k.node, "a", act_stop, NULL, NULL), MESH_OK);
    gate_await(&first.gate, 1);
    assert_int_equal(first.error, MESH_ENOREPLY);
    assert_int_equal(once_fails(&k, "late", act_park, &parked), MESH_ENOREPLY);
    assert_int_equal(gate_count(&parked.gate), 1);
    keyed_close(&k);
}

static int crash_once(struct scene *s)
{
    int *crashes = s->arg;
    return (*crashes)++ == 0 ? MESH_EINVAL : reply_number(s->from, *crashes);
}

TEST(a_call_that_crashed_was_not_handled)
{
    struct keyed k;
    int crashes = 0;
    keyed_open(&k, 0);
    assert_int_equal(once_fails(&k, "bad", crash_once, &crashes), MESH_ECRASHED);
    assert_int_equal(once(&k, "bad", crash_once, &crashes), 2);
    assert_int_equal(once(&k, "bad", crash_once, &crashes), 2);
    keyed_close(&k);
}

/* ---- The lifetime and size of keys ---- */

TEST(a_key_expires_after_its_lifetime)
{
    struct keyed k;
    keyed_open(&k, 1);
    assert_int_equal(once(&k, "first", act_add, NULL), 1);
    const uint64_t until = now_ms() + PATIENCE_MS;
    while (once(&k, "first", act_add, NULL) == 1)
        assert_true(now_ms() < until);
    keyed_close(&k);
}

static int answer_a_lot(struct scene *s)
{
    static uint8_t bytes[4 << 20];
    mesh_buf reply;
    mesh_buf_init(&reply);
    int rc = mesh_put_binary(&reply, (mesh_bytes){bytes, sizeof bytes});
    if (rc == MESH_OK)
        rc = mesh_reply(s->from, mesh_buf_term(&reply));
    mesh_buf_fini(&reply);
    return rc;
}

TEST(a_process_does_not_fill_up_with_keys)
{
    struct keyed k;
    char key[16];
    keyed_open(&k, 0);
    for (int i = 0; i < 10; i++) { /* 40 MiB in total */
        snprintf(key, sizeof key, "%d", i);
        assert_int_equal(once_fails(&k, key, answer_a_lot, NULL), MESH_OK);
    }
    assert_int_equal(once_fails(&k, "0", answer_a_lot, NULL), MESH_OK);
    assert_int_equal(once_fails(&k, "0", answer_a_lot, &k), MESH_EINVAL);
    assert_int_equal(act_number(k.node, "a", act_add, NULL), 1);
    agent_passivate(k.node, 1);
    assert_int_equal(once_fails(&k, "5", answer_a_lot, &k), MESH_EINVAL);
    assert_int_equal(once_fails(&k, "new", answer_a_lot, NULL), MESH_OK);
    keyed_close(&k);
}

/*
 * This test uses real threads, so that ThreadSanitizer sees evictions and the scan that builds the Bloom filter run
 * concurrently with commits.
 */
TEST(keys_are_evicted_while_they_are_saved)
{
    enum { KEYS = 200 };
    static struct answer answers[KEYS];
    const uint32_t usual = keys_cached;
    struct keyed k;
    char key[16];
    keys_cached = 8;
    fake_init(&k.fake);
    k.fake.keys = 4;
    k.store = fake_open(&k.fake, true);
    keyed_start(&k, 0);
    for (int count = KEYS / 4; count <= KEYS; count *= 2) {
        for (int i = 0; i < count; i++) {
            snprintf(key, sizeof key, "%d", i);
            once_async(&k, key, act_add, NULL, PATIENCE_MS, &answers[i]);
        }
        for (int i = 0; i < count; i++) {
            gate_await(&answers[i].gate, 1);
            assert_int_equal(answers[i].n, i + 1);
        }
        agent_passivate(k.node, 1);
    }
    keyed_close(&k);
    keys_cached = usual;
}
