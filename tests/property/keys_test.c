/* Property test of idempotency keys. Callers retry with the same key after every fault of testbed.h. Each key must be
 * handled once, and all its replies must be equal. A process records the keys that it has handled and replies with the
 * key's position; some replies are deferred until the next message. In most seeds a process caches only a few keys, so
 * the faults also meet evictions, lookups in the store and scans for a filter. */
#include "unit/check.h"

#include <stdio.h>
#include <string.h>

#include <mesh.h>
#include <mesh_test.h>

#include "durable/keys.h"
#include "property/testbed.h"

enum { SEEDS = 20, IDS = 3, OPS = 120, OWED_MAX = 8, STEPS = 200, CALL_MS = 400 };

/* ---- The process ---- */

struct clerk {
    uint32_t count;
    uint8_t op[OPS + 1];
    uint32_t owed; /* answers that are to come with the next message */
    struct {
        mesh_from from;
        uint32_t place;
    } answer[OWED_MAX];
};

static void clerk_pay_debts(struct clerk *c)
{
    while (c->owed > 0) {
        c->owed--;
        (void)mesh_replyf(c->answer[c->owed].from, "~u", c->answer[c->owed].place);
    }
}

static int clerk_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct clerk *c = state;
    uint8_t op;
    bool late;
    (void)self;
    clerk_pay_debts(c);
    if (mesh_match(message, "{~u, ~o}", &op, &late) != MESH_OK)
        return mesh_replyf(from, "~b", ((mesh_bytes){c->op, c->count}));
    if (c->count > OPS)
        return MESH_EINVAL;
    c->op[c->count++] = op;
    if (!late || c->owed == OWED_MAX)
        return mesh_replyf(from, "~u", c->count);
    c->answer[c->owed].from = from;
    c->answer[c->owed++].place = c->count;
    return MESH_OK;
}

static int clerk_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    const struct clerk *c = state;
    (void)self;
    return mesh_build(out, "~b", ((mesh_bytes){c->op, c->count}));
}

static int clerk_restore(mesh_process *self, void *state, mesh_term saved)
{
    struct clerk *c = state;
    mesh_bytes ops;
    (void)self;
    if (mesh_match(saved, "~b", &ops) != MESH_OK || ops.len > sizeof c->op)
        return MESH_EINVAL;
    memcpy(c->op, ops.data, ops.len);
    c->count = (uint32_t)ops.len;
    return MESH_OK;
}

static const mesh_module clerk = {.size = sizeof clerk,
                                  .name = "Clerk",
                                  .state_size = sizeof(struct clerk),
                                  .handle_call = clerk_call,
                                  .snapshot = clerk_snapshot,
                                  .restore = clerk_restore,
                                  .durable = true};

/* ---- A run ---- */

struct op {
    uint8_t number;
    char id;
    bool late;
    uint32_t calls, answers, refusals;
    uint32_t place; /* the first answer; 0: none yet */
    int error;      /* of the last call that ended */
};

static void while_late(const struct testbed_node *late);

static struct testbed testbed = {.module = &clerk, .capability = "desk", .on_unconfirmed_commit = while_late};
static struct op op[OPS + 1];
static int ops;
static uint64_t repeated, unanswered, lookups, scans; /* of all seeds */

static void note(void *context, int error, const mesh_result *result)
{
    struct op *o = context;
    uint32_t place;
    o->error = error;
    o->refusals += fate_of(error) == FATE_REFUSED;
    if (error != MESH_OK)
        return;
    assert_int_equal(mesh_match(result->value, "~u", &place), MESH_OK);
    if (o->answers++ == 0)
        o->place = place;
    if (o->place != place)
        fail_msg("seed %d: key %d is answered with %d and %d", (int)testbed.seed, o->number, (int)o->place, (int)place);
}

/* Calls under the key of an op, from any node. */
static void call(struct op *o)
{
    mesh_buf message;
    char key[8];
    snprintf(key, sizeof key, "k%d", o->number);
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "{~u, ~o}", o->number, o->late), MESH_OK);
    const mesh_request r = {.module = "Clerk",
                            .capability = "desk",
                            .id = {&o->id, 1},
                            .payload = mesh_buf_term(&message),
                            .timeout_ms = CALL_MS};
    o->calls++;
    const int rc = mesh_call_once_async(testbed_random_node(&testbed)->node, &r, mesh_str(key), note, o);
    if (rc != MESH_OK)
        note(o, rc, NULL);
    mesh_buf_fini(&message);
}

static void call_something(void)
{
    if (ops > 0 && (ops == OPS || testbed_random(3) > 0)) {
        call(&op[1 + testbed_random((size_t)ops)]);
        return;
    }
    struct op *o = &op[++ops];
    *o = (struct op){.number = (uint8_t)ops, .late = testbed_random(4) == 0};
    o->id = (char)('a' + testbed_random(IDS));
    call(o);
}

static void while_late(const struct testbed_node *late)
{
    (void)late;
    call_something();
    call_something();
}

/* What a process has, which also has it answer what it owes. */
static void read_clerk(char id, uint32_t times[OPS + 1])
{
    mesh_result result;
    mesh_bytes had;
    testbed_query(&testbed, id, &result);
    assert_int_equal(mesh_match(result.value, "~b", &had), MESH_OK);
    for (size_t i = 0; i < had.len && times != NULL; i++)
        times[((const uint8_t *)had.data)[i]]++;
    mesh_result_release(&result);
}

/* A key whose calls were all refused has not been handled. */
static void expect_refusals_were_true(void)
{
    uint32_t times[OPS + 1] = {0};
    for (int i = 0; i < IDS; i++)
        read_clerk((char)('a' + i), times);
    for (int n = 1; n <= ops; n++)
        if (op[n].refusals == op[n].calls && times[n] > 0)
            fail_msg("seed %d: key %d was handled, and got %s", (int)testbed.seed, n, mesh_error_name(op[n].error));
}

/* Everything is well again, and each caller asks once more. A call that was handled, and whose answer has got lost with
 * its process, is told so. */
static void expect_all(void)
{
    uint32_t times[OPS + 1] = {0};
    expect_refusals_were_true();
    for (int n = 1; n <= ops; n++) {
        struct op *o = &op[n];
        call(o);
        mesh_test_advance(CALL_MS / 2);
        read_clerk(o->id, NULL); /* it comes behind the call */
        mesh_test_advance(CALL_MS);
        if (o->error != MESH_OK && o->error != MESH_ENOREPLY)
            fail_msg("seed %d: key %d ends with %s", (int)testbed.seed, n, mesh_error_name(o->error));
        if (o->error != MESH_OK && o->answers > 0)
            fail_msg("seed %d: key %d was answered, and is no more", (int)testbed.seed, n);
        unanswered += o->error != MESH_OK;
        repeated += o->answers > 1;
    }
    for (int i = 0; i < IDS; i++)
        read_clerk((char)('a' + i), times);
    for (int n = 1; n <= ops; n++)
        if (times[n] != 1)
            fail_msg("seed %d: key %d was handled %d times", (int)testbed.seed, n, (int)times[n]);
}

static void play(uint64_t seed)
{
    static const uint32_t cached[] = {4096, 1, 4, 16}, loaded[] = {0, 1, 2, 8};
    ops = 0;
    keys_cached = cached[seed % 4];
    testbed.keys_loaded = loaded[seed % 4];
    testbed_start(&testbed, seed);
    for (int i = 0; i < STEPS; i++) {
        if (testbed_random(25) == 0)
            testbed_random_node(&testbed)->fake.find_fails++;
        if (testbed_random(10) < 6)
            call_something();
        else if (testbed_random(3) == 0)
            testbed_inject_fault(&testbed);
        else
            mesh_test_advance(testbed_random(4) == 0 ? testbed_random(3000) : testbed_random(20));
    }
    testbed_heal(&testbed, 60000);
    expect_all();
    for (int i = 0; i < testbed.started; i++) {
        lookups += testbed.members[i].fake.finds;
        scans += testbed.members[i].fake.scans;
    }
    testbed_stop(&testbed);
}

static void each_key_is_handled_once(void **state)
{
    (void)state;
    const uint64_t seeds = testbed_run_seeds(SEEDS, play);
    print_message("%d had their answer again, %d never had one\n", (int)repeated, (int)unanswered);
    assert_true(seeds == 1 || repeated > seeds); /* it was not all in vain */
    assert_true(seeds == 1 || (lookups > 10 * seeds && scans > seeds));
    assert_true(seeds == 1 || unanswered < repeated / 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_key_is_handled_once)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
