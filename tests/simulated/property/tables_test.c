/* Model test of tables and tags, under every fault of testbed.h, with crashes, passivation and mesh_forget.
 *
 * Each step that writes creates a *version*: a copy of the model with that step's changes, and a link to its parent.
 * The process saves the version's number with those changes. Every read must agree with the version that the process
 * has, so a torn step, a stale cache or a mixture of two owners' rows fails at once. Processes a and b keep the number
 * in their state, and c in a row, so that its steps change nothing but rows.
 *
 * The links show the rest: an answered write is an ancestor of all that later calls see, once, unless a forget has
 * ended its lineage. A refused or crashed step is an ancestor of nothing. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "base/util/bytes.h"
#include "simulated/property/tables_model.h"
#include "simulated/property/testbed.h"
#include "support/fixtures/callbacks.h"
#include "support/random.h"

enum { SEEDS = 9, IDS = 3, OPS = 400, VERSIONS = 6 * OPS, ROUNDS = 2, STEPS = 110, CALL_MS = 3000, ACTIONS = 6 };

enum manner {
    READS,
    WRITES,
    WRITES_TWICE, /* writes before and after a cast and a call, which splits the handler into two steps */
    CRASHES,      /* writes, and then crashes */
    FORGETS,      /* writes, and then forgets the process */
    STOPS,        /* writes, and then stops, so that the next call finds no cache */
    COMPARES_ALL,
};

struct op {
    uint32_t number;
    char id;
    enum manner manner;
    enum call_fate fate;
    uint32_t least;    /* the newest version of the id that had been answered when this call began */
    uint32_t answered; /* the version in its reply */
};

/* Version 0 is the empty model of a new or forgotten process. */
struct version {
    uint32_t parent, root;
    const struct op *by;
    bool is_last; /* This is the last version that its handler made. */
    struct model model;
};

static struct op ops[OPS + 1];
static struct version versions[VERSIONS];
static uint32_t op_count, version_count, newest[IDS];
static uint64_t fates[FATES], void_steps, forgotten_lineages; /* totals over all seeds */

static void while_late(const struct testbed_node *late);

static struct testbed testbed = {.capability = "books", .on_unconfirmed_commit = while_late};

/* ---- The process ---- */

static int read_version(mesh_process *self, const uint32_t *state, const struct op *o, uint32_t *version)
{
    mesh_result row;
    *version = *state;
    if (o->id != 'c')
        return MESH_OK;
    const int rc = mesh_table_get(self, "version", mesh_str(""), &row);
    if (rc == MESH_OK)
        assert_int_equal(mesh_match(row.value, "~u", version), MESH_OK);
    return rc == MESH_ENOROW ? MESH_OK : rc;
}

/* Makes random reads and writes, and advances *version. */
static int write_version(struct model_step *s, uint32_t *state, const struct op *o, uint32_t *version)
{
    assert_true(version_count + 1 < VERSIONS);
    const uint32_t made = ++version_count;
    versions[made] =
        (struct version){*version, *version != 0 ? versions[*version].root : made, o, false, versions[*version].model};
    *version = made;
    s->model = &versions[made].model;
    s->may_write = true;
    int rc = MESH_OK;
    for (size_t i = 1 + random_below(&s->chance, ACTIONS); i > 0 && rc == MESH_OK; i--)
        rc = random_below(&s->chance, 3) == 0 ? model_read(s) : model_write(s);
    if (o->id != 'c')
        *state = made;
    return rc == MESH_OK && o->id == 'c' ? mesh_table_putf(s->self, "version", mesh_str(""), "~u", made) : rc;
}

static void suspend_after_output(mesh_process *self)
{
    const mesh_request r = {.module = "Echo", .capability = "books", .id = mesh_str("echo"), .timeout_ms = 100};
    mesh_result result;
    (void)mesh_castf(mesh_process_node(self), &r, "nil");
    (void)mesh_callf(mesh_process_node(self), &r, &result, "nil");
}

static int run_op(mesh_process *self, uint32_t *state, const struct op *o, uint32_t *version)
{
    struct model_step s = {.self = self, .chance = testbed.seed * OPS + o->number, .seed = testbed.seed};
    int rc = read_version(self, state, o, version);
    s.model = &versions[*version].model;
    if (rc == MESH_OK && o->manner == COMPARES_ALL)
        return model_compare_all(&s);
    if (o->manner == READS) {
        assert_int_equal(mesh_read_only(self), MESH_OK);
        for (int i = 0; i < ACTIONS && rc == MESH_OK; i++)
            rc = model_read(&s);
        return rc;
    }
    rc = rc == MESH_OK ? write_version(&s, state, o, version) : rc;
    if (rc == MESH_OK && o->manner == WRITES_TWICE) {
        suspend_after_output(self);
        rc = write_version(&s, state, o, version);
    }
    versions[*version].is_last |= rc == MESH_OK;
    return rc;
}

static int book_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    uint32_t number, version;
    assert_int_equal(mesh_match(message, "~u", &number), MESH_OK);
    const struct op *o = &ops[number];
    const int rc = run_op(self, state, o, &version);
    if (rc != MESH_OK) { /* half of the handlers ignore the error */
        void_steps++;
        return number % 2 == 0 ? rc : mesh_replyf(from, ":void");
    }
    if (o->manner == CRASHES)
        return MESH_EINVAL;
    if (o->manner == FORGETS)
        assert_int_equal(mesh_forget(self), MESH_OK);
    if (o->manner == STOPS)
        assert_int_equal(mesh_stop(self, (mesh_term){0}), MESH_OK);
    return mesh_replyf(from, "~u", version);
}

static int book_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self;
    return mesh_build(out, "~u", *(const uint32_t *)state);
}

static int book_restore(mesh_process *self, void *state, mesh_term saved)
{
    (void)self;
    return mesh_match(saved, "~u", (uint32_t *)state);
}

static const mesh_module book = {.size = sizeof book,
                                 .name = "Book",
                                 .state_size = sizeof(uint32_t),
                                 .handle_call = book_call,
                                 .snapshot = book_snapshot,
                                 .restore = book_restore,
                                 .durable = true};
static const mesh_module echo = {.size = sizeof echo, .name = "Echo", .handle_call = reply_with_message};

/* ---- The history ---- */

static bool descends(uint32_t descendant, uint32_t ancestor)
{
    while (descendant > ancestor)
        descendant = versions[descendant].parent;
    return descendant == ancestor;
}

static bool is_forget(uint32_t version)
{
    return versions[version].is_last && versions[version].by->manner == FORGETS;
}

/* Whether a forget that may have taken effect descends from this version. */
static bool may_be_forgotten(uint32_t version)
{
    for (uint32_t later = version; later <= version_count; later++)
        if (is_forget(later) && versions[later].by->fate != FATE_REFUSED && descends(later, version))
            return true;
    return false;
}

static void expect_ancestors(const struct op *o)
{
    uint8_t times[OPS + 1] = {0};
    for (uint32_t v = o->answered; v != 0; v = versions[v].parent) {
        const struct op *by = versions[v].by;
        if (by->id != o->id || by->manner == CRASHES || by->fate == FATE_REFUSED || (by != o && is_forget(v)) ||
            ++times[by->number] > (by->manner == WRITES_TWICE ? 2 : 1))
            fail_msg("seed %d: %d sees an effect of %d (manner %d, fate %d) that must not exist", (int)testbed.seed,
                     (int)o->number, (int)by->number, (int)by->manner, (int)by->fate);
    }
}

/* Checks that a call's answer has only valid ancestors, and includes every write that was answered before the call
 * began. */
static void expect_answer(const struct op *o)
{
    expect_ancestors(o);
    if (descends(o->answered, o->least))
        return;
    if (versions[o->answered].root == versions[o->least].root || !may_be_forgotten(o->least))
        fail_msg("seed %d: %d has version %d, which lacks the answered version %d", (int)testbed.seed, (int)o->number,
                 (int)o->answered, (int)o->least);
    forgotten_lineages++;
}

/* ---- A run ---- */

static void note(void *context, int error, const mesh_result *result)
{
    struct op *o = context;
    o->fate = fate_of(error);
    if (error == MESH_OK && mesh_match(result->value, "~u", &o->answered) != MESH_OK)
        fail_msg("seed %d: the reply of the void step of %d was sent", (int)testbed.seed, (int)o->number);
    if (error == MESH_OK && o->answered > newest[o->id - 'a'])
        newest[o->id - 'a'] = o->answered;
}

static const struct op *call(mesh_node *node, char id, enum manner manner)
{
    assert_true(op_count < OPS);
    struct op *o = &ops[++op_count];
    *o = (struct op){.number = op_count, .id = id, .manner = manner, .least = newest[id - 'a']};
    const mesh_request r = {.module = "Book", .capability = "books", .id = {&o->id, 1}, .timeout_ms = CALL_MS};
    const int rc = mesh_call_asyncf(node, &r, note, o, "~u", o->number);
    if (rc != MESH_OK)
        o->fate = fate_of(rc);
    return o;
}

static void operate(mesh_node *node, char id)
{
    static const enum manner rare[] = {WRITES_TWICE, WRITES_TWICE, STOPS, STOPS, STOPS, CRASHES, FORGETS};
    const size_t what = testbed_random(28);
    if (op_count < OPS - 3 * ROUNDS * IDS)
        call(node, id, what < 7 ? rare[what] : what < 15 ? READS : WRITES);
}

static char some_id(void)
{
    return (char)('a' + testbed_random(IDS));
}

/* Runs while a commit or a read of this node waits: another owner may write meanwhile. */
static void while_late(const struct testbed_node *late)
{
    const char id = some_id();
    operate(testbed_random_node(&testbed)->node, id);
    mesh_test_advance(1);
    if (late->node != NULL)
        operate(late->node, id);
}

static void delay_or_fail_reads(void)
{
    struct fake *f = &testbed_random_node(&testbed)->fake;
    const size_t what = testbed_random(5);
    *(what < 2 ? &f->slow_reads : what < 4 ? &f->late_reads : &f->read_fails) += 1 + (uint32_t)testbed_random(2);
}

/* Returns the model of a process, after comparing all its rows. */
static const struct model *compare_all(char id)
{
    const struct op *o = NULL;
    for (int attempt = 0; attempt < 3 && (o == NULL || o->fate != FATE_DONE); attempt++) {
        o = call(testbed_random_node(&testbed)->node, id, COMPARES_ALL);
        mesh_test_advance(CALL_MS + 1);
    }
    if (o->fate != FATE_DONE)
        fail_msg("seed %d: %c does not answer", (int)testbed.seed, id);
    return &versions[o->answered].model;
}

static void compare_tag(const struct model *const models[IDS], size_t tag)
{
    const mesh_query query = {.capability = "books", .module = "Book", .tag = model_tag_names[tag], .limit = 1};
    mesh_node *node = testbed_random_node(&testbed)->node;
    mesh_found page;
    bool found[IDS] = {false};
    assert_int_equal(mesh_find(node, &query, &page), MESH_OK);
    while (page.count > 0) {
        const int id = *(const char *)page.match->id.data - 'a';
        if (found[id] || models[id]->tags[tag] == 0 ||
            !bytes_equal(page.match->value, model_key(models[id]->tags[tag])))
            fail_msg("seed %d: tag %zu of %c is wrong", (int)testbed.seed, tag, 'a' + id);
        found[id] = true;
        assert_int_equal(mesh_find_next(node, &page), MESH_OK);
    }
    mesh_found_release(&page);
    for (int id = 0; id < IDS; id++)
        if (!found[id] && models[id]->tags[tag] != 0)
            fail_msg("seed %d: tag %zu of %c is missing", (int)testbed.seed, tag, 'a' + id);
}

static void play_round(void)
{
    for (int i = 0; i < STEPS; i++) {
        const size_t what = testbed_random(24);
        if (what < 14)
            operate(testbed_random_node(&testbed)->node, some_id());
        else if (what < 15)
            delay_or_fail_reads();
        else if (what < 18)
            testbed_inject_fault(&testbed);
        else
            mesh_test_advance(testbed_random(6) == 0 ? testbed_random(5000) : testbed_random(20));
    }
    testbed_heal(&testbed, 20000);
    const struct model *models[IDS];
    for (int id = 0; id < IDS; id++)
        models[id] = compare_all((char)('a' + id));
    for (size_t tag = 0; tag < MODEL_TAGS; tag++)
        compare_tag(models, tag);
}

static void play(uint64_t seed)
{
    static const uint64_t cache_bytes[] = {0, 1, 8192};
    op_count = version_count = 0;
    memset(newest, 0, sizeof newest);
    testbed.trusts_read_only = seed % 2 != 0;
    testbed.max_table_cache = cache_bytes[seed % 3];
    testbed_start(&testbed, seed);
    for (int round = 0; round < ROUNDS; round++)
        play_round();
    for (const struct op *o = &ops[1]; o <= &ops[op_count]; o++) {
        fates[o->fate]++;
        if (o->fate == FATE_DONE)
            expect_answer(o);
    }
    testbed_stop(&testbed);
}

TEST(tables_and_tags_agree_with_an_ordered_map)
{
    model_init();
    testbed.module = &book;
    testbed.other = &echo;
    const uint64_t seeds = testbed_run_seeds(SEEDS, play);
    print_message("%d done, %d refused, %d unknown; %d void steps, %d calls after a forget\n", (int)fates[FATE_DONE],
                  (int)fates[FATE_REFUSED], (int)fates[FATE_UNKNOWN], (int)void_steps, (int)forgotten_lineages);
    assert_true(seeds < SEEDS || (fates[FATE_DONE] > fates[FATE_UNKNOWN] && void_steps > 0 && forgotten_lineages > 0));
}
