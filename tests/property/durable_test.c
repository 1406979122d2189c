/* Property test of calls to durable processes, under every fault of testbed.h. An acknowledged write is in the store
 * once. A rejected call has no effect on the store or on another process. Replies are linearizable: each is a prefix of
 * the final history, and contains every reply received before its call started.
 *
 * A process records the numbers of its writes, and replies to each call with all of them. */
#include "unit/check.h"

#include <string.h>

#include <mesh.h>
#include <mesh_test.h>

#include "property/testbed.h"

enum { SEEDS = 30, SEEDS_ENOUGH = 30, /* for one to be refused */ IDS = 3, OPS = 250, STEPS = 160, CALL_MS = 3000 };

/* How a handler gets to its reply. */
enum manner {
    AT_ONCE,
    AFTER_A_CALL,      /* to the witness */
    AFTER_CAST_A_CALL, /* which saves the handler in two steps */
    IN_A_LATER_STEP,   /* the next one of the process */
    FROM_OUTSIDE,      /* by the test, as by another thread */
    MANNERS
};

/* When the handler of a read calls mesh_read_only. */
enum claim { CLAIMS_NEVER, CLAIMS_FIRST, CLAIMS_LAST, CLAIMS };

struct op {
    uint8_t number;
    char id;
    bool writes;
    enum claim claim;
    enum manner manner;
    enum fate fate;
    uint32_t least;     /* the longest answer of its id when it was called */
    uint32_t witnessed; /* casts and calls that the witness has had from its handler */
    mesh_from from;     /* of a reply that is to come from outside; call NULL: none */
    uint32_t count;     /* of its answer, */
    uint8_t had[OPS];   /* … which is this */
};

static struct op op[OPS + 1];
static int ops;

/* ---- The processes ---- */

/* Takes its time, so that other nodes can write meanwhile. */
static int witness_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    uint8_t number;
    mesh_pid me;
    if (mesh_match(message, "~u", &number) == MESH_OK)
        op[number].witnessed++;
    *(mesh_from *)state = from;
    mesh_self(self, &me);
    return mesh_send_after(mesh_process_node(self), 1 + (uint32_t)testbed_random(20), &me, message, NULL);
}

static int witness_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self;
    return mesh_reply(*(mesh_from *)state, message);
}

static int witness_cast(mesh_process *self, void *state, mesh_term message)
{
    uint8_t number;
    (void)self;
    (void)state;
    if (mesh_match(message, "~u", &number) == MESH_OK)
        op[number].witnessed++;
    return MESH_OK;
}

static const mesh_module witness = {.size = sizeof witness,
                                    .name = "Witness",
                                    .state_size = sizeof(mesh_from),
                                    .handle_call = witness_call,
                                    .handle_cast = witness_cast,
                                    .handle_info = witness_info};

struct ledger {
    uint32_t count;
    uint8_t op[OPS];
    mesh_from owed; /* call NULL: none */
};

static mesh_bytes ledger_bytes(const struct ledger *l)
{
    return (mesh_bytes){l->op, l->count};
}

static void ledger_tell_witness(mesh_process *self, const struct op *o)
{
    const mesh_request r = {.module = "Witness", .capability = "ledgers", .id = {&o->number, 1}, .timeout_ms = 100};
    mesh_result result;
    if (o->manner == AFTER_CAST_A_CALL)
        (void)mesh_castf(mesh_process_node(self), &r, "~u", o->number);
    (void)mesh_callf(mesh_process_node(self), &r, &result, "~u", o->number);
}

static int ledger_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct ledger *l = state;
    uint8_t number;
    if (l->owed.call != NULL)
        (void)mesh_replyf(l->owed, "~b", ledger_bytes(l));
    l->owed.call = NULL;
    if (mesh_match(message, "~u", &number) != MESH_OK)
        return mesh_replyf(from, "~b", ledger_bytes(l));
    struct op *o = &op[number];
    if (l->count == OPS)
        return MESH_EINVAL;
    if (o->writes)
        l->op[l->count++] = number;
    if (o->claim == CLAIMS_FIRST)
        assert_int_equal(mesh_read_only(self), MESH_OK);
    if (o->manner == IN_A_LATER_STEP) {
        l->owed = from;
        return MESH_OK;
    }
    if (o->manner == FROM_OUTSIDE) {
        o->from = from;
        o->count = l->count;
        memcpy(o->had, l->op, l->count);
        return MESH_OK;
    }
    if (o->manner != AT_ONCE)
        ledger_tell_witness(self, o);
    if (o->claim == CLAIMS_LAST)
        assert_int_equal(mesh_read_only(self), MESH_OK);
    return mesh_replyf(from, "~b", ledger_bytes(l));
}

static int ledger_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self;
    return mesh_build(out, "~b", ledger_bytes(state));
}

static int ledger_restore(mesh_process *self, void *state, mesh_term saved)
{
    struct ledger *l = state;
    mesh_bytes had;
    (void)self;
    int rc = mesh_match(saved, "~b", &had);
    if (rc != MESH_OK || had.len > OPS)
        return MESH_EINVAL;
    memcpy(l->op, had.data, had.len);
    l->count = (uint32_t)had.len;
    return MESH_OK;
}

static const mesh_module ledger = {.size = sizeof ledger,
                                   .name = "Ledger",
                                   .state_size = sizeof(struct ledger),
                                   .handle_call = ledger_call,
                                   .snapshot = ledger_snapshot,
                                   .restore = ledger_restore,
                                   .durable = true};

/* ---- A run ---- */

static void while_late(const struct testbed_node *late);

static struct testbed testbed = {
    .module = &ledger, .other = &witness, .capability = "ledgers", .on_unconfirmed_commit = while_late};
static uint32_t longest[IDS]; /* of the answers so far */
static uint64_t fates[FATES]; /* of all seeds */

static void note(void *context, int error, const mesh_result *result)
{
    struct op *o = context;
    mesh_bytes had = {0};
    o->fate = fate_of(error);
    if (error != MESH_OK)
        return;
    assert_int_equal(mesh_match(result->value, "~b", &had), MESH_OK);
    if (had.len < o->least)
        fail_msg("seed %d: the answer to %d (manner %d) is stale: it has %d writes, and an earlier one had %d",
                 (int)testbed.seed, o->number, (int)o->manner, (int)had.len, (int)o->least);
    o->count = (uint32_t)had.len;
    if (had.len > 0)
        memcpy(o->had, had.data, had.len);
    if (o->count > longest[o->id - 'a'])
        longest[o->id - 'a'] = o->count;
}

static void call(mesh_node *node, char id, bool writes, enum manner manner)
{
    if (ops == OPS)
        return;
    struct op *o = &op[++ops];
    *o = (struct op){.number = (uint8_t)ops, .id = id, .writes = writes, .manner = manner};
    o->claim = writes ? CLAIMS_NEVER : (enum claim)((testbed.seed + o->number) % CLAIMS);
    o->least = longest[o->id - 'a'];
    mesh_buf message;
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "~u", o->number), MESH_OK);
    const mesh_request r = {.module = "Ledger",
                            .capability = "ledgers",
                            .id = {&o->id, 1},
                            .payload = mesh_buf_term(&message),
                            .timeout_ms = CALL_MS};
    int rc = mesh_call_async(node, &r, note, o);
    if (rc != MESH_OK)
        o->fate = fate_of(rc);
    mesh_buf_fini(&message);
}

static char some_id(void)
{
    return (char)('a' + testbed_random(IDS));
}

static void operate(void)
{
    const char id = some_id();
    const bool writes = testbed_random(2) == 0;
    const enum manner manner = testbed_random(2) == 0 ? AT_ONCE : (enum manner)testbed_random(MANNERS);
    call(testbed_random_node(&testbed)->node, id, writes, manner);
}

/* A write through any node, and then a read through the one that waits for its store. */
static void while_late(const struct testbed_node *late)
{
    const char id = some_id();
    call(testbed_random_node(&testbed)->node, id, true, AT_ONCE);
    mesh_test_advance(1);
    if (late->node != NULL)
        call(late->node, id, false, AT_ONCE);
}

static void reply_from_outside(void)
{
    for (struct op *o = &op[1]; o <= &op[ops]; o++) {
        if (o->from.call != NULL)
            (void)mesh_replyf(o->from, "~b", ((mesh_bytes){o->had, o->count}));
        o->from.call = NULL;
    }
}

/* history: the writes that the process of o has in the end. */
static void expect_op(const struct op *o, mesh_bytes history)
{
    const int seed = (int)testbed.seed;
    uint32_t times = 0;
    for (size_t i = 0; i < history.len; i++)
        times += ((const uint8_t *)history.data)[i] == o->number;
    if (times > 1 || o->witnessed > (o->manner == AFTER_CAST_A_CALL ? 2U : 1U))
        fail_msg("seed %d: %d (manner %d) has had its effect twice", seed, o->number, (int)o->manner);
    if (o->fate == FATE_REFUSED && times + o->witnessed > 0)
        fail_msg("seed %d: %d (manner %d) was refused, and has had an effect", seed, o->number, (int)o->manner);
    if (o->fate != FATE_DONE)
        return;
    if (o->writes && times == 0)
        fail_msg("seed %d: %d (manner %d) was answered, and is not saved", seed, o->number, (int)o->manner);
    if (o->count > history.len || (o->count > 0 && memcmp(o->had, history.data, o->count) != 0))
        fail_msg("seed %d: the answer to %d (manner %d) is no state of the history", seed, o->number, (int)o->manner);
}

/* Everything is well again: what does a process have? */
static void expect_ledger(char id)
{
    mesh_bytes history = {0};
    mesh_result result;
    testbed_query(&testbed, id, &result);
    assert_int_equal(mesh_match(result.value, "~b", &history), MESH_OK);
    for (int n = 1; n <= ops; n++)
        if (op[n].id == id)
            expect_op(&op[n], history);
    mesh_result_release(&result);
}

static void play(uint64_t seed)
{
    ops = 0;
    memset(longest, 0, sizeof longest);
    testbed.trusts_read_only = seed % 4 != 0;
    testbed_start(&testbed, seed);
    for (int i = 0; i < STEPS; i++) {
        const size_t what = testbed_random(20);
        if (what < 11)
            operate();
        else if (what < 12)
            reply_from_outside();
        else if (what < 15)
            testbed_inject_fault(&testbed);
        else
            mesh_test_advance(testbed_random(6) == 0 ? testbed_random(5000) : testbed_random(20));
    }
    reply_from_outside();
    testbed_heal(&testbed, 20000);
    for (int id = 0; id < IDS; id++)
        expect_ledger((char)('a' + id));
    for (int n = 1; n <= ops; n++)
        fates[op[n].fate]++;
    testbed_stop(&testbed);
}

static void replies_are_linearizable_and_rejected_calls_have_no_effect(void **state)
{
    (void)state;
    const uint64_t seeds = testbed_run_seeds(SEEDS, play);
    print_message("%d done, %d refused, %d unknown\n", (int)fates[FATE_DONE], (int)fates[FATE_REFUSED],
                  (int)fates[FATE_UNKNOWN]);
    assert_true(seeds == 1 || fates[FATE_DONE] > fates[FATE_UNKNOWN]); /* it was not all in vain */
    assert_true(seeds < SEEDS_ENOUGH || fates[FATE_REFUSED] > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(replies_are_linearizable_and_rejected_calls_have_no_effect)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
