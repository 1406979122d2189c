/* Calls to durable processes, under every fault of branches.h. What was answered is in the store, what was refused is
 * not, nothing is there twice, and no answer is older than one that was given before its call was made.
 *
 * A process keeps the numbers of the operations that it has had, and answers each with all of them. */
#include "unit/check.h"

#include <string.h>

#include <mesh.h>
#include <mesh_test.h>

#include "property/branches.h"

enum { SEEDS = 30, SEEDS_ENOUGH = 30, /* for one to be refused */ IDS = 4, OPS = 160, STEPS = 140, CALL_MS = 3000 };

/* ---- The process ---- */

struct ledger {
    uint32_t count;
    uint8_t op[OPS];
};

static mesh_bytes ledger_bytes(const struct ledger *l)
{
    return (mesh_bytes){l->op, l->count};
}

static int ledger_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct ledger *l = state;
    uint8_t op;
    (void)self;
    if (mesh_match(message, "~u", &op) == MESH_OK) {
        if (l->count == OPS)
            return MESH_EINVAL;
        l->op[l->count++] = op;
    }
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
    mesh_bytes ops;
    (void)self;
    int rc = mesh_match(saved, "~b", &ops);
    if (rc != MESH_OK || ops.len > OPS)
        return MESH_EINVAL;
    memcpy(l->op, ops.data, ops.len);
    l->count = (uint32_t)ops.len;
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

struct op {
    uint8_t number;
    char id;
    enum fate fate;
    bool before[OPS + 1]; /* of its id, done when this was called */
};

static struct branches branches = {.module = &ledger, .capability = "ledgers"};
static struct op op[OPS + 1];
static int ops;
static uint64_t fates[FATES]; /* of all seeds */

static void expect_all_before(const struct op *o, mesh_bytes had)
{
    for (int n = 1; n <= ops; n++)
        if (o->before[n] && (had.len == 0 || memchr(had.data, n, had.len) == NULL))
            fail_msg("seed %d: %d was answered before %d was called, whose answer lacks it", (int)branches.seed, n,
                     o->number);
}

static void note(void *context, int error, const mesh_result *result)
{
    struct op *o = context;
    mesh_bytes had = {0};
    o->fate = fate_of(error);
    if (error != MESH_OK)
        return;
    assert_int_equal(mesh_match(result->value, "~b", &had), MESH_OK);
    expect_all_before(o, had);
}

static void operate(void)
{
    struct op *o = &op[++ops];
    *o = (struct op){.number = (uint8_t)ops, .id = (char)('a' + branches_below(IDS))};
    for (int n = 1; n < ops; n++)
        o->before[n] = op[n].id == o->id && op[n].fate == FATE_DONE;
    mesh_buf message;
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "~u", o->number), MESH_OK);
    const mesh_request r = {.module = "Ledger",
                            .capability = "ledgers",
                            .id = {&o->id, 1},
                            .payload = mesh_buf_term(&message),
                            .timeout_ms = CALL_MS};
    int rc = mesh_call_async(branches_some(&branches)->node, &r, note, o);
    if (rc != MESH_OK)
        o->fate = fate_of(rc);
    mesh_buf_fini(&message);
}

/* Everything is well again: what does a process have? */
static void expect_ledger(char id)
{
    uint32_t times[OPS + 1] = {0};
    mesh_bytes had = {0};
    mesh_result result;
    branches_ask(&branches, id, &result);
    assert_int_equal(mesh_match(result.value, "~b", &had), MESH_OK);
    for (size_t i = 0; i < had.len; i++)
        times[((const uint8_t *)had.data)[i]]++;
    for (int n = 1; n <= ops; n++) {
        const uint32_t least = op[n].id == id && op[n].fate == FATE_DONE;
        const uint32_t most = op[n].id == id && op[n].fate != FATE_REFUSED;
        if (times[n] < least || times[n] > most)
            fail_msg("seed %d: %c has %d %d times, which was %s", (int)branches.seed, id, n, (int)times[n],
                     op[n].fate == FATE_DONE ? "answered" : "refused, or nobody knows");
    }
    mesh_result_release(&result);
}

static void play(uint64_t seed)
{
    ops = 0;
    branches_begin(&branches, seed);
    for (int i = 0; i < STEPS; i++) {
        if (branches_below(10) < 7 && ops < OPS - 1)
            operate();
        else if (branches_below(2) == 0)
            branches_break(&branches);
        else
            mesh_test_advance(branches_below(3) == 0 ? branches_below(5000) : branches_below(20));
    }
    branches_heal(&branches, 20000);
    for (int id = 0; id < IDS; id++)
        expect_ledger((char)('a' + id));
    for (int n = 1; n <= ops; n++)
        fates[op[n].fate]++;
    branches_end(&branches);
}

static void what_was_answered_is_saved(void **state)
{
    (void)state;
    const uint64_t seeds = branches_play(SEEDS, play);
    print_message("%d done, %d refused, %d unknown\n", (int)fates[FATE_DONE], (int)fates[FATE_REFUSED],
                  (int)fates[FATE_UNKNOWN]);
    assert_true(seeds == 1 || fates[FATE_DONE] > fates[FATE_UNKNOWN]); /* it was not all in vain */
    assert_true(seeds < SEEDS_ENOUGH || fates[FATE_REFUSED] > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(what_was_answered_is_saved)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
