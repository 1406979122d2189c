/* Methods that reply later, and what becomes of waiting calls when their callers go or their processes move. */
#include <mesh/actor.h>
#include <mesh_test.h>

#include "support/check.h"
#include "support/logged.h"
#include "support/random.h"

enum { NODES = 4, CALLS = 400, HALLS = 200, PATIENCE_MS = 600000 };

struct match {
    const char *opponent;
    int number;
};
MESH_FIELDS(match, opponent, number);

MESH_METHODS(hall, "Hall", (struct match, find, (mesh_process *, const char *, int), later),
             (struct match, stay, (const char *), later), (void, nap, (mesh_process *, int), later),
             (int8_t, ask, (mesh_requester, int), later), (void, wake, (void)), (void, close, (int)),
             (void, spoil, (void)), (int, count, (void), const), (int, relay, (mesh_process *)), (void, enlist, (void)),
             (void, undo, (void)));

struct waiter {
    const char *name;
    int rating;
    struct hall_find_reply reply;
};
MESH_FIELDS(waiter, name, rating, (struct hall_find_reply, reply));
MESH_LIST(waiters, struct waiter);
MESH_LIST(stayers, struct hall_stay_reply);

struct hall {
    int matches;
    struct waiters waiting;
    struct stayers staying;
    struct hall_nap_reply napping;
    struct hall_stay_reply last;
};
MESH_FIELDS(hall, matches, (MESH_UNSAVED, waiting), (MESH_UNSAVED, staying), (MESH_UNSAVED, napping),
            (MESH_UNSAVED, last));

static int stays;      /* the number of times that hall_stay has run */
static char told[256]; /* each reason of handle_leaving, and the names of the waiters that had gone */

/* Matches two players of the same rating. */
int hall_find(struct hall *l, mesh_process *self, const char *name, int rating, struct hall_find_reply reply)
{
    for (size_t i = 0; i < l->waiting.count; i++) {
        const struct waiter *w = &l->waiting.items[i];
        if (w->rating == rating) {
            mesh_answer(w->reply, (struct match){name, ++l->matches});
            return mesh_answer(reply, (struct match){w->name, l->matches});
        }
    }
    mesh_push(&l->waiting, (struct waiter){name, rating, reply});
    return rating < 0 ? mesh_refusef(422, ":unrated") : mesh_allow_repeat(self);
}

int hall_stay(struct hall *l, const char *name, struct hall_stay_reply reply)
{
    (void)name;
    stays++;
    l->last = reply;
    mesh_push(&l->staying, reply);
    return MESH_OK;
}

int hall_enlist(struct hall *l)
{
    mesh_push(&l->staying, l->last);
    return MESH_OK;
}

int hall_nap(struct hall *l, mesh_process *self, int ms, struct hall_nap_reply reply)
{
    mesh_pid own;
    mesh_self(self, &own);
    l->napping = reply;
    return mesh_send_afterf(mesh_process_node(self), (uint64_t)ms, &own, NULL, mesh_message(hall_wake));
}

int hall_wake(struct hall *l)
{
    return mesh_answer(l->napping);
}

int hall_ask(struct hall *l, mesh_requester who, int number, struct hall_ask_reply reply)
{
    (void)l, (void)who;
    return number < 0 ? mesh_refuse_callf(reply, 409, "{:negative, ~i}", number) : mesh_answer(reply, number);
}

int hall_close(struct hall *l, int status)
{
    for (size_t i = 0; i < l->waiting.count; i++)
        mesh_refuse_callf(l->waiting.items[i].reply, status, ":closed");
    return MESH_OK;
}

int hall_spoil(struct hall *l)
{
    l->matches += 1000;
    return mesh_refusef(0, ":spoilt");
}

int hall_undo(struct hall *l)
{
    mesh_answer(l->waiting.items[0].reply, (struct match){"nobody", ++l->matches});
    return mesh_refusef(0, ":undone");
}

int hall_count(const struct hall *l, int *count)
{
    *count = (int)(l->waiting.count + l->staying.count);
    return MESH_OK;
}

static mesh_request to_hall(const char *id, uint32_t timeout_ms)
{
    return (mesh_request){.capability = "c", .module = "Hall", .id = mesh_str(id), .timeout_ms = timeout_ms};
}

/* Waits for a match in the hall "a", and returns the number of that match. */
int hall_relay(struct hall *l, mesh_process *self, int *number)
{
    const mesh_request to = to_hall("a", PATIENCE_MS);
    struct match match = {0};
    const int rc = mesh_invoke(mesh_process_node(self), &to, NULL, hall_find, "relay", 1, &match);
    (void)l;
    *number = rc == MESH_OK ? match.number : -1;
    return MESH_OK;
}

static void tell(const char *text)
{
    (void)snprintf(told + strlen(told), sizeof told - strlen(told), "%s", text);
}

static int hall_on_leaving(mesh_process *self, void *state, mesh_term reason)
{
    const struct hall *l = state;
    char text[32];
    (void)self;
    tell(mesh_inspect_text(reason, text, sizeof text));
    for (size_t i = 0; i < l->waiting.count; i++)
        if (!mesh_is_waiting(l->waiting.items[i].reply.from))
            tell(mesh_textf(" %s", l->waiting.items[i].name));
    for (size_t i = 0; i < l->staying.count && mesh_match(reason, ":reload") == MESH_OK; i++)
        mesh_refuse_callf(l->staying.items[i], 503, ":reloading");
    return MESH_OK;
}

MESH_ACTOR(hall, .handle_leaving = hall_on_leaving);

/* ---- A plain module, which keeps one call until :open ---- */

static int gate_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_from *waiting = state;
    if (mesh_match(message, ":open") == MESH_OK)
        return mesh_replyf(from, "~i", mesh_is_waiting(*waiting) && mesh_replyf(*waiting, ":ok") == MESH_OK);
    *waiting = from;
    return mesh_match(message, ":repeatable") == MESH_OK ? mesh_allow_repeat(self) : MESH_OK;
}

static const mesh_module gate = {.size = sizeof gate,
                                 .name = "Gate",
                                 .state_size = sizeof(mesh_from),
                                 .handle_call = gate_call,
                                 .on_purpose = "discarded_state"};

/* ---- The world ---- */

static struct call {
    bool has_ended;
    int error;
    uint64_t at_ms;
    char reply[64];
} calls[CALLS];
static size_t call_count;
static mesh_node *nodes[NODES];
static mesh_store *store;
static mesh_module module;

/* Node 0 has no capability unless it is alone. */
static void start_node(int i, bool serves)
{
    const char *const names[NODES] = {"a@test", "b@test", "c@test", "d@test"};
    const mesh_capability_options few_shards = {.size = sizeof few_shards, .shards = 32};
    const mesh_node_options options = {
        .size = sizeof options, .name = names[i], .store = store, .log = logged_sink, .reloadable = true};
    assert_int_equal(mesh_node_start(&options, &nodes[i]), MESH_OK);
    assert_int_equal(mesh_register_module(nodes[i], &module), MESH_OK);
    assert_int_equal(mesh_register_module(nodes[i], &gate), MESH_OK);
    mesh_test_join(nodes[i]);
    if (serves)
        assert_int_equal(mesh_register_capability(nodes[i], "c", &few_shards), MESH_OK);
}

static void begin(uint64_t seed, bool is_durable)
{
    mesh_test_begin(seed);
    if (seed % 3 == 1)
        mesh_test_strict();
    store = is_durable ? mesh_test_store() : NULL;
    module = hall_module;
    call_count = 0;
    stays = 0;
    told[0] = '\0';
    logged_clear();
    start_node(0, false);
    start_node(1, true);
    mesh_test_advance(3000);
}

static int set_up(void **state)
{
    begin(0, *state != NULL);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    mesh_test_end();
    return 0;
}

#define TEST_BOTH(name) TEST_RUNS(name, RUN("", set_up, tear_down, NULL), RUN(" (durable)", set_up, tear_down, calls))
#define TEST_DURABLE(name) TEST_RUNS(name, RUN("", set_up, tear_down, calls))

static void on_done(void *context, int error, const mesh_result *result)
{
    struct call *call = context;
    assert_false(call->has_ended);
    *call = (struct call){.has_ended = true, .error = error, .at_ms = mesh_test_now_ms()};
    if (error == MESH_OK)
        mesh_inspect_text(result->value, call->reply, sizeof call->reply);
}

static struct call *new_call(void)
{
    assert_true(call_count < CALLS);
    calls[call_count] = (struct call){0};
    return &calls[call_count++];
}

/* Begins a call of hall_find, with an idempotency key unless `key` is NULL. */
static struct call *find_with(int node, mesh_request to, const char *key, const char *name, int rating)
{
    struct call *call = new_call();
    assert_int_equal(key != NULL
                         ? mesh_call_once_asyncf(nodes[node], &to, mesh_str(key), on_done, call,
                                                 mesh_message(hall_find, name, rating))
                         : mesh_call_asyncf(nodes[node], &to, on_done, call, mesh_message(hall_find, name, rating)),
                     MESH_OK);
    mesh_test_settle();
    return call;
}

static struct call *find(int node, const char *id, const char *name, int rating)
{
    return find_with(node, to_hall(id, PATIENCE_MS), NULL, name, rating);
}

static struct call *send(int node, const char *module_name, const char *id, const char *message)
{
    struct call *call = new_call();
    mesh_request to = to_hall(id, PATIENCE_MS);
    to.module = module_name;
    assert_int_equal(mesh_call_asyncf(nodes[node], &to, on_done, call, "~a", message), MESH_OK);
    mesh_test_settle();
    return call;
}

static struct call *stay(const char *id)
{
    struct call *call = new_call();
    const mesh_request to = to_hall(id, PATIENCE_MS);
    assert_int_equal(mesh_call_asyncf(nodes[0], &to, on_done, call, mesh_message(hall_stay, "ada")), MESH_OK);
    mesh_test_settle();
    return call;
}

static const char *ask(const char *id, const char *message)
{
    return mesh_test_call(nodes[0], "c", "Hall", id, message);
}

static const char *id_of(size_t number)
{
    static char id[24];
    (void)snprintf(id, sizeof id, "%zu", number);
    return id;
}

static void reload(int node)
{
    module.post_attempts++;
    assert_int_equal(mesh_replace_modules(nodes[node], (const mesh_module *[]){&module}, 1, NULL), MESH_OK);
    mesh_test_settle();
}

static void stop(int node)
{
    assert_int_equal(mesh_node_stop(nodes[node]), MESH_OK);
    nodes[node] = NULL;
}

static const char *outcome_of(const struct call *call)
{
    mesh_test_settle();
    return !call->has_ended ? "waits" : call->error == MESH_OK ? call->reply : mesh_error_name(call->error);
}

#define assert_outcome(call, expected) assert_string_equal(outcome_of(call), expected)
#define MATCH(opponent, number) "%{number: " #number ", opponent: \"" opponent "\"}"

/* ---- Replies ---- */

TEST_BOTH(a_later_method_answers_an_earlier_call)
{
    const struct call *ada = find(0, "a", "ada", 1);
    const mesh_request to = to_hall("a", 0);
    struct match match;
    mesh_result reply;
    assert_outcome(ada, "waits");
    assert_int_equal(mesh_invoke(nodes[1], &to, &reply, hall_find, "bob", 1, &match), MESH_OK);
    assert_string_equal(match.opponent, "ada");
    mesh_result_release(&reply);
    assert_outcome(ada, MATCH("bob", 1));
    assert_string_equal(ask("a", ":count"), "0");
    assert_string_equal(told, "");
}

TEST_BOTH(a_timer_answers)
{
    const mesh_request to = to_hall("a", 0);
    const uint64_t began_ms = mesh_test_now_ms();
    assert_int_equal(mesh_invoke(nodes[0], &to, NULL, hall_nap, 700), MESH_OK);
    assert_int_equal(mesh_test_now_ms() - began_ms, 700);
}

TEST_BOTH(a_call_is_refused_later)
{
    const mesh_request to = to_hall("a", 0);
    mesh_result reply;
    const struct call *ada = find(0, "a", "ada", 1);
    assert_int_equal(mesh_invoke(nodes[0], &to, NULL, hall_close, 0), MESH_OK);
    assert_outcome(ada, "{:error, :closed}");
    assert_int_equal(mesh_invoke(nodes[0], &to, &reply, hall_find, "eve", -1, NULL), MESH_EREFUSED);
    assert_int_equal(mesh_match(reply.value, ":unrated"), MESH_OK);
    mesh_result_release(&reply);
    assert_string_equal(ask("a", ":count"), "0");
}

TEST_BOTH(a_client_gets_its_answer_or_refusal)
{
    mesh_test_client *client = mesh_test_connect(nodes[0], "ada", NULL);
    assert_string_equal(mesh_test_client_request(client, "c", "Hall", "a", "ask", "7", NULL), "{:ok, 7}");
    assert_string_equal(mesh_test_client_request(client, "c", "Hall", "a", "ask", "-7", NULL),
                        "{:error, 409, {:negative, -7}}");
    assert_non_null(strstr(mesh_test_client_request(client, "c", "Hall", "a", "ask", "300", NULL), "MESH_EINVAL"));
}

TEST_BOTH(a_cast_leaves_no_waiter)
{
    const mesh_request to = to_hall("a", 0);
    assert_int_equal(mesh_castf(nodes[0], &to, mesh_message(hall_find, "ada", 1)), MESH_OK);
    assert_outcome(find(0, "a", "bob", 1), "waits");
}

TEST_BOTH(a_handle_that_joins_a_list_after_its_call_has_ended_is_removed)
{
    const mesh_request to = to_hall("a", 50);
    assert_int_equal(mesh_invoke(nodes[0], &to, NULL, hall_stay, "ada", NULL), MESH_ETIMEOUT);
    mesh_test_advance(200);
    assert_string_equal(ask("a", ":count"), "0");
    assert_outcome(find(0, "a", "bob", 1), "waits");
    assert_string_equal(ask("a", ":enlist"), ":ok");
    assert_string_equal(ask("a", ":count"), "1");
}

static void on_ignored(void *context, int error, const mesh_result *result)
{
    (void)context, (void)error, (void)result;
}

/* This would take minutes if each arrival searched the list. */
TEST(an_arrival_does_not_pay_for_the_calls_that_wait)
{
    const mesh_request to = to_hall("a", PATIENCE_MS);
    begin(0, false);
    for (int i = 0; i < 100000; i++) {
        assert_int_equal(mesh_call_asyncf(nodes[1], &to, on_ignored, NULL, mesh_message(hall_stay, "ada")), MESH_OK);
        if (i % 500 == 0)
            mesh_test_settle();
    }
    assert_string_equal(ask("a", ":count"), "100000");
    mesh_test_end();
}

TEST(an_answer_evaluates_its_value_even_if_nobody_waits)
{
    const struct hall_ask_reply zeroed = {0};
    int value = 0;
    assert_int_equal(mesh_answer(zeroed, ++value), MESH_OK);
    assert_int_equal(mesh_refuse_callf(zeroed, 0, "~i", ++value), MESH_OK);
    assert_int_equal(value, 2);
}

struct saver {
    struct waiters waiting;
};
MESH_FIELDS(saver, (struct waiters, waiting));
MESH_METHODS(saver, "Saver", (void, take, (struct waiter)));

int saver_take(struct saver *s, struct waiter w)
{
    (void)s, (void)w;
    return MESH_OK;
}

MESH_ACTOR(saver);

TEST_DURABLE(a_handle_can_be_neither_saved_nor_sent)
{
    mesh_module sender = saver_module;
    mesh_reason why;
    sender.fields = match_fields;
    sender.state_size = 0;
    assert_int_equal(mesh_replace_modules(nodes[1], (const mesh_module *[]){&saver_module}, 1, &why), MESH_EINVAL);
    assert_non_null(strstr(why.text, "a waiting call cannot be saved: write (MESH_UNSAVED, waiting)"));
    assert_int_equal(mesh_replace_modules(nodes[1], (const mesh_module *[]){&sender}, 1, &why), MESH_EINVAL);
    assert_non_null(strstr(why.text, "the handle of a waiting call cannot be an argument or a result"));
}

/* ---- Callers that go ---- */

TEST_BOTH(a_caller_that_retries_at_once_does_not_meet_itself)
{
    const mesh_request to = to_hall("a", 50);
    assert_outcome(find(0, "a", "patient", 2), "waits");
    for (int i = 0; i < 4; i++)
        assert_int_equal(mesh_invoke(nodes[i % 2], &to, NULL, hall_find, "ada", 1, NULL), MESH_ETIMEOUT);
    mesh_test_advance(200);
    assert_string_equal(told, ":timeout ada:timeout ada:timeout ada:timeout ada");
    assert_string_equal(ask("a", ":count"), "1");
}

TEST_BOTH(a_waiter_whose_node_is_killed_is_not_matched)
{
    start_node(2, false);
    (void)find(2, "a", "ada", 1);
    mesh_test_crash(nodes[2]);
    mesh_test_advance(1100);
    assert_string_equal(told, ":caller_down ada");
    assert_outcome(find(0, "a", "bob", 1), "waits");
}

TEST_BOTH(a_waiter_that_has_ended_is_not_matched)
{
    const mesh_request to = to_hall("b", 0);
    mesh_result reply;
    assert_int_equal(mesh_invoke(nodes[1], &to, &reply, hall_count, NULL), MESH_OK);
    (void)send(1, "Hall", "b", "relay");
    assert_int_equal(mesh_exit(nodes[1], &reply.pid, mesh_constant(":kill")), MESH_OK);
    mesh_result_release(&reply);
    mesh_test_settle();
    assert_outcome(find(0, "a", "bob", 1), "waits");
    assert_string_equal(told, ":caller_down relay");
}

/* ---- Processes that go ---- */

TEST_BOTH(waiting_calls_follow_their_processes_when_a_node_joins)
{
    for (size_t i = 0; i < HALLS; i++)
        (void)find((int)(i % 2), id_of(i), "ada", 1);
    start_node(2, true);
    mesh_test_advance(1500);
    assert_non_null(strstr(told, ":move"));
    mesh_test_advance(15000);
    for (size_t i = 0; i < HALLS; i++) {
        assert_outcome(&calls[i], "waits");
        assert_outcome(find(2, id_of(i), "bob", 1), MATCH("ada", 1));
        assert_outcome(&calls[i], MATCH("bob", 1));
    }
}

TEST_BOTH(a_waiting_call_outlasts_each_node_that_it_has_waited_on)
{
    const struct call *ada = find(0, "a", "ada", 1);
    for (int i = 0; i < 12; i++) {
        start_node(2 - i % 2, true);
        const uint64_t began_ms = mesh_test_now_ms();
        stop(1 + i % 2);
        assert_in_range(mesh_test_now_ms() - began_ms, 0, 900);
        mesh_test_advance(10);
        assert_string_equal(ask("a", ":count"), "1");
    }
    assert_outcome(find(0, "a", "bob", 1), MATCH("ada", 1));
    assert_outcome(ada, MATCH("bob", 1));
    assert_int_equal(logged_count("WARN*") + logged_count("ERROR*"), 0);
}

TEST_BOTH(a_call_without_consent_runs_once_and_delays_a_move_for_a_second)
{
    const struct call *ada = find(0, "a", "ada", 1), *once = stay("a");
    start_node(2, true);
    const uint64_t began_ms = mesh_test_now_ms();
    stop(1);
    assert_outcome(once, "MESH_ENOREPLY");
    assert_in_range(once->at_ms - began_ms, 1000, 1500);
    assert_int_equal(stays, 1);
    assert_string_equal(told, ":move");
    assert_outcome(ada, "waits");
    assert_string_equal(ask("a", ":count"), "1");
}

TEST_BOTH(a_reload_keeps_the_waiters_and_lets_the_process_answer)
{
    const struct call *ada = find(0, "a", "ada", 1), *bob = find(1, "a", "bob", 2), *once = stay("a");
    reload(1);
    assert_string_equal(told, ":reload");
    assert_outcome(once, "{:error, :reloading}");
    assert_string_equal(ask("a", ":count"), "2");
    assert_string_equal(ask("a", "{:close, 0}"), ":ok");
    assert_outcome(ada, "{:error, :closed}");
    assert_outcome(bob, "{:error, :closed}");
}

TEST_DURABLE(an_undone_step_loses_no_waiter)
{
    const struct call *ada = find(0, "a", "ada", 1);
    assert_string_equal(ask("a", ":spoil"), "{:error, :spoilt}");
    assert_outcome(find(0, "a", "bob", 1), MATCH("ada", 1));
    assert_outcome(ada, MATCH("bob", 1));
}

TEST_DURABLE(an_answer_of_an_undone_step_is_never_sent)
{
    const struct call *ada = find(0, "a", "ada", 1), *bob = find(0, "a", "bob", 2);
    assert_string_equal(ask("a", ":undo"), "{:error, :undone}");
    assert_outcome(ada, "MESH_ECRASHED");
    assert_outcome(find(0, "a", "cyd", 2), MATCH("bob", 1));
    assert_outcome(bob, MATCH("cyd", 1));
}

static int fail_on_leaving(mesh_process *self, void *state, mesh_term reason)
{
    ((struct hall *)state)->matches++;
    (void)hall_on_leaving(self, state, reason);
    return strlen(told) < 100 ? mesh_refusef(0, ":no") : MESH_OK;
}

TEST_DURABLE(a_callback_whose_step_is_undone_is_not_told_again)
{
    module.handle_leaving = fail_on_leaving;
    reload(1);
    const struct call *ada = find(0, "a", "ada", 1), *bob = find(0, "a", "bob", 2), *cyd = find(0, "a", "cyd", 3);
    reload(1);
    reload(1);
    start_node(2, true);
    stop(1);
    assert_string_equal(ask("a", ":count"), "3");
    stop(2);
    assert_string_equal(told, ":reload:reload:move:stop");
    assert_outcome(ada, "MESH_ENOCAPABILITY");
    assert_outcome(bob, "MESH_ENOCAPABILITY");
    assert_outcome(cyd, "MESH_ENOCAPABILITY");
}

TEST_DURABLE(a_kill_leaves_no_waiter)
{
    const struct call *ada = find(0, "a", "ada", 1);
    mesh_test_crash(nodes[1]);
    start_node(2, true);
    mesh_test_advance(10000);
    assert_outcome(ada, "MESH_ELOST");
    assert_outcome(find(0, "a", "bob", 1), "waits");
}

TEST_BOTH(the_last_node_refuses_waiting_calls_at_once)
{
    const struct call *ada = find(0, "a", "ada", 1);
    const uint64_t began_ms = mesh_test_now_ms();
    (void)mesh_node_stop(nodes[1]); /* Without a store, this stop reports the loss of the state. */
    assert_in_range(mesh_test_now_ms() - began_ms, 0, 900);
    assert_string_equal(told, ":stop");
    assert_outcome(ada, "MESH_ENOCAPABILITY");
}

static int call_by_pid(mesh_node *node, void *pid)
{
    const mesh_server to = mesh_server_pid(pid);
    mesh_result reply;
    calls[0].error = mesh_gen_callf(node, &to, PATIENCE_MS, &reply, mesh_message(hall_find, "ada", 1));
    calls[0].has_ended = true;
    mesh_result_release(&reply);
    return MESH_OK;
}

TEST_BOTH(a_call_by_pid_survives_a_reload_and_is_refused_in_a_move)
{
    const mesh_request to = to_hall("a", 0);
    const struct call *ada = new_call();
    mesh_result reply;
    assert_int_equal(mesh_invoke(nodes[0], &to, &reply, hall_count, NULL), MESH_OK);
    assert_int_equal(mesh_spawn(nodes[0], call_by_pid, &reply.pid, NULL), MESH_OK);
    mesh_test_settle();
    reload(1);
    assert_string_equal(ask("a", ":count"), "1");
    start_node(2, true);
    stop(1);
    assert_outcome(ada, "MESH_ENOPROCESS");
    assert_string_equal(ask("a", ":count"), "0");
    mesh_result_release(&reply);
}

TEST_BOTH(a_plain_module_needs_only_its_consent)
{
    const struct call *repeatable = send(0, "Gate", "a", "repeatable"), *binding = send(0, "Gate", "b", "binding");
    start_node(2, true);
    const uint64_t began_ms = mesh_test_now_ms();
    assert_int_equal(mesh_drain(nodes[1], 60000), MESH_OK);
    assert_outcome(binding, "MESH_ENOREPLY");
    assert_in_range(binding->at_ms - began_ms, 10000, 11500);
    assert_outcome(send(0, "Gate", "a", "open"), "1");
    assert_outcome(repeatable, ":ok");
    assert_outcome(send(0, "Gate", "b", "open"), "0");
}

/* ---- Keys ---- */

static struct call *find_once(const char *name, uint32_t timeout_ms)
{
    return find_with(0, to_hall("a", timeout_ms), "key", name, 1);
}

TEST_DURABLE(a_key_has_one_waiter_and_one_reply_through_a_reload_and_a_move)
{
    const struct call *first = find_once("ada", PATIENCE_MS), *second = find_once("ada", PATIENCE_MS);
    assert_outcome(find_once("eve", PATIENCE_MS), "MESH_EINVAL");
    reload(1);
    assert_string_equal(ask("a", ":count"), "1");
    start_node(2, true);
    stop(1);
    assert_string_equal(ask("a", ":count"), "1");
    assert_outcome(find(0, "a", "bob", 1), MATCH("ada", 1));
    assert_outcome(first, MATCH("bob", 1));
    assert_outcome(second, MATCH("bob", 1));
    assert_outcome(find_once("ada", PATIENCE_MS), MATCH("bob", 1));
}

TEST_DURABLE(a_repeat_takes_the_place_of_a_call_that_times_out)
{
    const struct call *first = find_once("ada", 100), *second = find_once("ada", 5000);
    mesh_test_advance(1000);
    assert_outcome(first, "MESH_ETIMEOUT");
    assert_outcome(second, "waits");
    assert_string_equal(ask("a", ":count"), "1");
    mesh_test_advance(5000);
    assert_string_equal(ask("a", ":count"), "0");
    const struct call *third = find_once("ada", PATIENCE_MS);
    assert_outcome(find(0, "a", "bob", 1), MATCH("ada", 1));
    assert_outcome(third, MATCH("bob", 1));
}

TEST_DURABLE(a_keyed_waiter_whose_node_is_killed_is_not_matched)
{
    start_node(2, false);
    (void)find_with(2, to_hall("a", PATIENCE_MS), "key", "ada", 1);
    mesh_test_crash(nodes[2]);
    mesh_test_advance(1100);
    assert_string_equal(told, ":caller_down ada");
    const struct call *repeat = find_once("ada", PATIENCE_MS);
    assert_outcome(find(0, "a", "bob", 1), MATCH("ada", 1));
    assert_outcome(repeat, MATCH("bob", 1));
}

TEST_DURABLE(only_a_final_refusal_uses_the_key)
{
    const struct call *first = find_once("ada", PATIENCE_MS);
    assert_string_equal(ask("a", "{:close, 503}"), ":ok");
    assert_outcome(first, "{:error, :closed}");
    assert_outcome(find_once("ada", PATIENCE_MS), "waits");
    assert_string_equal(ask("a", "{:close, 409}"), ":ok");
    assert_outcome(find_once("ada", PATIENCE_MS), "{:error, :closed}");
}

/* ---- Random runs ---- */

enum { SEEDED_HALLS = 3, SEEDED_RATINGS = 3, SEEDED_STEPS = 80 };

/* Returns the part of a match that names the opponent, or the whole outcome if the call has no match. */
static const char *opponent_of(const struct call *call)
{
    const char *outcome = outcome_of(call), *end = strstr(outcome, " opponent:");
    return end != NULL ? end : outcome;
}

static void seeded_change_nodes(uint64_t *random)
{
    const int node = 1 + (int)random_below(random, NODES - 1);
    const int running = (nodes[1] != NULL) + (nodes[2] != NULL) + (nodes[3] != NULL);
    if (nodes[node] == NULL)
        start_node(node, true);
    else if (running > 1 && random_below(random, 3) > 0)
        stop(node);
    else
        reload(node);
}

/* The model has one seat for each hall and rating. A player is matched if and only if another one waits in that seat
 * and its deadline has not passed, whatever happens to the nodes meanwhile. A call may fail only by its deadline. */
static void seeded_play(uint64_t seed)
{
    struct seat {
        const struct call *call;
        uint64_t until_ms;
    } seats[SEEDED_HALLS][SEEDED_RATINGS] = {0};
    uint64_t random = seed;
    char name[24], expected[48];
    begin(seed, seed % 2 == 0);
    nodes[2] = nodes[3] = NULL;
    for (int step = 0; step < SEEDED_STEPS; step++) {
        const size_t id = random_below(&random, SEEDED_HALLS), rating = random_below(&random, SEEDED_RATINGS);
        const uint32_t timeout_ms = random_below(&random, 3) == 0 ? 1500 : PATIENCE_MS;
        struct seat *seat = &seats[id][rating];
        if (random_below(&random, 4) == 0)
            seeded_change_nodes(&random);
        if (random_below(&random, 8) == 0 && store != NULL)
            assert_string_equal(ask(id_of(id), ":spoil"), "{:error, :spoilt}");
        mesh_test_advance(random_below(&random, 600));
        if (seat->call != NULL && seat->until_ms <= mesh_test_now_ms() + 300) {
            mesh_test_advance(seat->until_ms > mesh_test_now_ms() ? seat->until_ms - mesh_test_now_ms() : 0);
            assert_outcome(seat->call, "MESH_ETIMEOUT");
            seat->call = NULL;
        }
        (void)snprintf(name, sizeof name, "%zu", call_count);
        const char *key = store != NULL && random_below(&random, 2) == 0 ? name : NULL;
        const uint64_t until_ms = mesh_test_now_ms() + timeout_ms;
        const struct call *call = find_with(0, to_hall(id_of(id), timeout_ms), key, name, (int)rating);
        if (seat->call == NULL) {
            assert_outcome(call, "waits");
            *seat = (struct seat){call, until_ms};
            continue;
        }
        mesh_test_advance(200);
        (void)snprintf(expected, sizeof expected, " opponent: \"%td\"}", seat->call - calls);
        assert_string_equal(opponent_of(call), expected);
        (void)snprintf(expected, sizeof expected, " opponent: \"%s\"}", name);
        assert_string_equal(opponent_of(seat->call), expected);
        seat->call = NULL;
    }
    mesh_test_end();
}

TEST(players_are_matched_exactly_while_nodes_come_and_go)
{
    for (uint64_t seed = 1; seed <= random_seeds(6); seed++)
        seeded_play(seed);
}
