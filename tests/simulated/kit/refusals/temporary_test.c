/* A refusal with 429 or 503 is temporary: its key is not remembered, unless the handler has committed.
 *
 * A seeded run repeats a few keys through both nodes of a cluster. The handler's conduct is drawn for each attempt, and
 * a model of the keys predicts whether it runs, what its caller gets, and how many keys the store has. */
#include <mesh/actor.h>
#include <mesh/cpp_support.h>
#include <mesh/endpoint.h>
#include <mesh_test.h>

#include "actor/durable/keys/keys.h"
#include "base/json/annotation.h"
#include "store/store.h"
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/random.h"

#define OK(call) assert_int_equal(call, MESH_OK)

enum { KEYS = 24, ATTEMPTS = 100, TEXT = 64 };

enum caller { BY_KEY, BY_QUOTED_HEADER, BY_CLIENT, CALLERS };
enum ending { AT_ONCE, AFTER_CHANGE, ROLLS_BACK, DEFERS_TO_HANDLER, DEFERS_TO_THREAD, ENDINGS };

/* The behaviour of the next handler that runs. */
static struct conduct {
    enum ending ending;
    bool commits, allows_repeat;
    int status; /* the status of the handler's refusal, or 0 if it accepts */
} conduct;

static mesh_node *nodes[2];
static mesh_store *store;
static int runs;
static mesh_from owed;
static bool owes_client;

/* ---- The modules: a typed one, which never defers, and a plain one ---- */

struct quota {
    int changes;
};
MESH_FIELDS(quota, changes);
MESH_METHODS(quota, "Typed", (int, take, (mesh_process *)), (int, ask, (mesh_process *, mesh_requester)));

static void begin_conduct(struct quota *q, mesh_process *self)
{
    runs++;
    q->changes += conduct.commits;
    if (conduct.commits)
        OK(mesh_commit(self));
    q->changes += conduct.ending == AFTER_CHANGE;
}

int quota_take(struct quota *q, mesh_process *self, int *run)
{
    begin_conduct(q, self);
    *run = runs;
    if (conduct.status == 0)
        return MESH_OK;
    return conduct.ending == ROLLS_BACK ? mesh_roll_backf(self, conduct.status, "~i", runs)
                                        : mesh_refusef(conduct.status, "~i", runs);
}

int quota_ask(struct quota *q, mesh_process *self, mesh_requester who, int *run)
{
    (void)who;
    return quota_take(q, self, run);
}

MESH_ACTOR(quota, .durable = true);

/* Answers the deferred call. A caller that is not a client gets the status of a refusal in the way that mesh::deferred
 * sends it. */
static int answer(void)
{
    if (conduct.status == 0)
        return mesh_replyf(owed, "{:ok, ~i}", runs);
    if (owes_client)
        return mesh_replyf(owed, "{:error, ~i, ~i}", conduct.status, runs);
    mesh_buf reason = {0};
    OK(mesh_build(&reason, "~i", runs));
    const int rc = mesh_cpp_refuse_with_status(NULL, &owed, conduct.status, mesh_buf_term(&reason));
    mesh_buf_fini(&reason);
    return rc;
}

static int plain_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    if (mesh_match(message, ":open") == MESH_OK)
        return mesh_replyf(from, ":ok");
    begin_conduct(state, self);
    if (conduct.allows_repeat)
        OK(mesh_allow_repeat(self));
    owed = from;
    owes_client = mesh_match(message, "{:request, _, _, _}") == MESH_OK;
    if (conduct.ending == ROLLS_BACK && conduct.status != 0)
        return mesh_roll_backf(self, conduct.status, "~i", runs);
    return conduct.ending >= DEFERS_TO_HANDLER ? MESH_OK : answer();
}

static int plain_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state, (void)message;
    return answer();
}

static const mesh_module plain_module = {.size = sizeof plain_module,
                                         .name = "Plain",
                                         .fields = quota_fields,
                                         .durable = true,
                                         .handle_call = plain_call,
                                         .handle_cast = plain_cast};

/* ---- Calls ---- */

struct outcome {
    bool is_done, is_refusal;
    int error, run;
};

static void on_done(void *context, int error, const mesh_result *result)
{
    struct outcome *o = context;
    *o = (struct outcome){.is_done = true, .error = error};
    if (error != MESH_OK || mesh_match(result->value, "~i", &o->run) == MESH_OK ||
        mesh_match(result->value, "{:ok, ~i}", &o->run) == MESH_OK)
        return;
    o->is_refusal = mesh_match(result->value, "{:error, ~i}", &o->run) == MESH_OK ||
                    mesh_match(result->value, "{:error, _, ~i}", &o->run) == MESH_OK;
}

static mesh_request request_to(const char *module)
{
    return (mesh_request){.capability = "c", .module = module, .id = mesh_str("p")};
}

static void send_call(mesh_node *node, const char *module, enum caller caller, int number, struct outcome *o)
{
    char key[TEXT];
    mesh_request to = request_to(module);
    snprintf(key, sizeof key, caller == BY_QUOTED_HEADER ? "\"%d\"" : "%d", number);
    *o = (struct outcome){0};
    if (caller == BY_CLIENT) {
        const mesh_identity ada = {.subject = mesh_str("ada")};
        OK(mesh_public_request(node, &to, &ada, mesh_str("ask"), mesh_str(key), on_done, o));
    } else {
        to.payload = mesh_constant(":take");
        /* With this annotation, as on a typed route, the caller gets the status of a refusal. */
        to.init_arg = caller == BY_QUOTED_HEADER ? annotation_nil() : (mesh_term){0};
        OK((caller == BY_KEY ? mesh_call_once_async : mesh_http_call_once)(node, &to, mesh_str(key), on_done, o));
    }
    mesh_test_advance(20);
}

static void give_deferred_reply(void)
{
    const mesh_request to = request_to("Plain");
    OK(conduct.ending == DEFERS_TO_THREAD ? answer() : mesh_castf(nodes[0], &to, ":answer"));
    mesh_test_advance(20);
}

static void assert_outcome(struct outcome got, struct outcome expected)
{
    assert_true(got.is_done);
    assert_int_equal(got.error, expected.error);
    assert_int_equal(got.is_refusal, expected.is_refusal);
    assert_int_equal(got.run, expected.run);
}

/* ---- The store ---- */

static void count_key(void *count, const struct store_row *row)
{
    *(int *)count += row->part == STORE_KEY && *(const char *)row->name.data != '"';
}

static int load_keys(const char *module, struct store_version *version)
{
    const struct store_id of = {mesh_str("c"), mesh_str(module), mesh_str("p")};
    int count = 0;
    OK(store_load(store_of(store), &of, version, count_key, &count));
    return count;
}

static void begin(uint64_t seed)
{
    mesh_test_begin(seed);
    logged_clear();
    store = mesh_test_store();
    for (int i = 0; i < 2; i++) {
        nodes[i] =
            new_joined_node((mesh_node_options){.name = i ? "b@test" : "a@test", .store = store, .log = logged_sink});
        OK(mesh_register_module(nodes[i], &quota_module));
        OK(mesh_register_module(nodes[i], &plain_module));
    }
    serve_shards(nodes[0], "c", 2);
    mesh_test_advance(15000);
    /* Create both processes first, since only an existing process keeps the keys of its refusals. */
    conduct = (struct conduct){.ending = AFTER_CHANGE};
    mesh_test_call(nodes[0], "c", "Typed", "p", ":take");
    mesh_test_call(nodes[0], "c", "Plain", "p", ":open");
}

/* ---- Tests ---- */

/* Draws a random conduct. A permanent refusal of a client is stored only if its handler had an effect, and a commit
 * counts as an effect in every module. */
static struct conduct draw_conduct(uint64_t *seed, bool is_typed, enum caller caller)
{
    static const int statuses[] = {429, 503, 429, 503, 429, 503, 402, 500, 0};
    struct conduct c = {.ending = (enum ending)random_below(seed, is_typed ? DEFERS_TO_HANDLER : ENDINGS),
                        .status = statuses[random_below(seed, sizeof statuses / sizeof *statuses)]};
    c.commits = random_below(seed, 10) == 0 || (caller == BY_CLIENT && (c.status == 402 || c.status == 500));
    c.allows_repeat = c.ending >= DEFERS_TO_HANDLER && caller != BY_CLIENT && random_below(seed, 2) == 0;
    return c;
}

/* Makes an attempt with a key. *stored is the outcome that the model expects the store to have for that key. Its
 * is_done is false while the key is unused. */
static void attempt(uint64_t *seed, const char *module, int number, struct outcome *stored)
{
    const enum caller caller = (enum caller)(number % CALLERS);
    const int before = runs;
    struct outcome first, repeat;
    struct store_version old, now;
    conduct = draw_conduct(seed, strcmp(module, "Typed") == 0, caller);
    const bool is_temporary = conduct.status == 429 || conduct.status == 503;
    (void)load_keys(module, &old);
    send_call(nodes[random_below(seed, 2)], module, caller, number, &first);
    assert_int_equal(runs, before + !stored->is_done);
    if (stored->is_done) {
        assert_outcome(first, *stored);
        return;
    }
    const struct outcome expected = {.is_done = true, .is_refusal = conduct.status != 0, .run = runs};
    if (conduct.ending >= DEFERS_TO_HANDLER) {
        send_call(nodes[random_below(seed, 2)], module, caller, number, &repeat);
        assert_false(first.is_done || repeat.is_done);
        give_deferred_reply();
        assert_outcome(repeat, expected);
    }
    assert_outcome(first, expected);
    (void)load_keys(module, &now);
    const bool needs_no_save = conduct.ending == AT_ONCE || conduct.ending == ROLLS_BACK || conduct.allows_repeat;
    if (is_temporary && !conduct.commits && needs_no_save)
        assert_int_equal(now.count, old.count);
    if (!is_temporary)
        *stored = expected;
    else if (conduct.commits)
        *stored = (struct outcome){.is_done = true, .error = MESH_ENOREPLY};
}

static void play(uint64_t seed, const char *module)
{
    struct outcome stored[KEYS] = {0};
    struct store_version version;
    const uint32_t usual = keys_cached;
    keys_cached = seed % 2 == 0 ? 2 : usual;
    begin(seed);
    for (int i = 0; i < ATTEMPTS; i++) {
        const int number = (int)random_below(&seed, KEYS);
        int used = 0;
        attempt(&seed, module, number, &stored[number]);
        for (int k = 0; k < KEYS; k++)
            used += stored[k].is_done;
        assert_int_equal(load_keys(module, &version), used);
        if (random_below(&seed, 16) == 0)
            OK(mesh_passivate(nodes[0], "c", 0, &(uint64_t){0}));
    }
    mesh_test_end();
    keys_cached = usual;
}

TEST(only_a_lasting_outcome_is_remembered)
{
    for (uint64_t seed = 1; seed <= random_seeds(10); seed++) {
        play(2 * seed + seed % 2, "Typed");
        play(2 * seed, "Plain");
        play(2 * seed + 1, "Plain");
    }
}

TEST(temporary_refusals_do_not_use_up_the_allowance_of_a_client)
{
    begin(1);
    for (int number = 0; number < 250; number++) {
        struct outcome o;
        conduct = (struct conduct){.ending = number % 2 == 0 ? AFTER_CHANGE : DEFERS_TO_HANDLER, .status = 429};
        send_call(nodes[0], "Plain", BY_CLIENT, number, &o);
        if (conduct.ending == DEFERS_TO_HANDLER)
            give_deferred_reply();
        assert_outcome(o, (struct outcome){.is_done = true, .is_refusal = true, .run = runs});
    }
    mesh_test_end();
}

/* Only in a reply to a client is the second element of this tuple a status. */
static int reply_with_numbers(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)state, (void)message;
    return mesh_replyf(from, "{:error, 429, ~i}", ++runs);
}

TEST(a_plain_reply_that_contains_the_number_429_is_remembered)
{
    static const mesh_module module = {.size = sizeof module,
                                       .name = "Numbers",
                                       .fields = quota_fields,
                                       .durable = true,
                                       .handle_call = reply_with_numbers};
    struct outcome first, repeat;
    begin(1);
    OK(mesh_register_module(nodes[0], &module));
    send_call(nodes[0], "Numbers", BY_KEY, 1, &first);
    send_call(nodes[0], "Numbers", BY_KEY, 1, &repeat);
    assert_true(first.is_refusal);
    assert_outcome(repeat, first);
    mesh_test_end();
}
