/* Tests where the step of a typed method in C ends, and what a refusal or failure leaves behind. */
#include <mesh/actor.h>
#include <mesh/http.h>
#include <mesh_test.h>

#include "actor/durable/pending_output.h"
#include "actor/durable/step.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/logged.h"
#include "support/record.h"

#define OK(call) assert_int_equal(call, MESH_OK)

/* The desk counts its casts and infos. It is not durable. */
struct desk {
    int heard;
};
MESH_FIELDS(desk, heard);
MESH_METHODS(desk, "Desk", (void, hear, (void)), (int, read, (void), const), (void, enrol, (mesh_process *)));

/* The shop's methods run scripts, in which each letter is an action of shop_act. */
struct shop {
    int stock;
    const char *label;
    int visits;
};
MESH_FIELDS(shop, stock, label, (MESH_UNSAVED, visits));
MESH_METHODS(shop, "Shop", (int, run, (mesh_process *, const char *)), (int, rerun, (mesh_process *, const char *)),
             (void, ask, (mesh_process *, mesh_requester, const char *)), (int, stock, (void), const),
             (int, visits, (void), const));

static const mesh_request the_desk = {.capability = "c", .module = "Desk", .id = {"d", 1}},
                          other_desk = {.capability = "c", .module = "Desk", .id = {"e", 1}},
                          the_shop = {.capability = "c", .module = "Shop", .id = {"s", 1}};
static mesh_node *node;
static mesh_store *store;
static mesh_pid desk_pid;
static const char *start_script; /* the script that init and restore run */
static uint64_t row_count;
static int starts, examined, last_error, last_read;

int desk_hear(struct desk *d)
{
    d->heard++;
    return MESH_OK;
}

int desk_read(const struct desk *d, int *heard)
{
    *heard = d->heard;
    return MESH_OK;
}

int desk_enrol(struct desk *d, mesh_process *self)
{
    (void)d;
    mesh_self(self, &desk_pid);
    return mesh_subscribe(self, mesh_str("news"));
}

static void ignore_result(void *context, int error, const mesh_result *result)
{
    (void)context, (void)error, (void)result;
}

static int read_by_pid(void)
{
    mesh_result result;
    const int rc = mesh_gen_callf(node, &(mesh_server){.pid = &desk_pid}, 0, &result, ":read");
    return rc ? rc : mesh_match(result.value, "~i", &last_read);
}

static void send_nowhere(struct runtime *rt, struct worker *w, struct pending_message *m)
{
    (void)rt, (void)w, (void)m;
}

static bool count_examination(const struct pending_message *m, uint64_t number)
{
    (void)m, (void)number;
    examined++;
    return false;
}

/* Adds a publication to the step. The publication counts how often a call examines it. */
static int hold_counting_message(mesh_process *self)
{
    struct pending_message *m = malloc(sizeof *m);
    *m = (struct pending_message){.send = send_nowhere, .reaches = count_examination};
    output_hold_publication(self->coroutine->step, m, mesh_str("counted"), sizeof *m);
    return MESH_OK;
}

/* Calls a process that never answers. */
static int wait_for(uint32_t ms)
{
    const mesh_request mute = {.capability = "c", .module = "Mute", .id = {"m", 1}, .timeout_ms = ms};
    mesh_result result;
    return mesh_callf(node, &mute, &result, ":hello");
}

static int read_in_task(mesh_node *own, void *desk)
{
    return mesh_invoke(own, desk, NULL, desk_read, &last_read);
}

static void note_read(void *context, int error, const mesh_result *result)
{
    (void)context;
    OK(error);
    OK(mesh_match(result->value, "~i", &last_read));
}

static int read_asynchronously(mesh_node *own, void *desk)
{
    return mesh_call_asyncf(own, desk, note_read, NULL, ":read");
}

static void read_on_thread(void *outcome)
{
    *(int *)outcome = read_in_task(node, (void *)&the_desk);
}

static int read_in_blocking(mesh_node *own, void *unused)
{
    int outcome;
    (void)unused;
    OK(mesh_blocking(own, read_on_thread, &outcome));
    return outcome;
}

static void read_impatiently(void *unused)
{
    mesh_request desk = the_desk;
    (void)unused;
    desk.timeout_ms = 100;
    last_error = read_in_task(node, &desk);
    last_error = last_error != MESH_ETIMEOUT ? last_error : read_asynchronously(node, &desk);
}

static int read_impatiently_in_blocking(mesh_node *own, void *unused)
{
    return mesh_blocking(own, read_impatiently, unused);
}

/* Runs a task, and returns its result. */
static int await(mesh_task_fn function, const mesh_request *desk)
{
    mesh_task *task;
    int outcome;
    OK(mesh_spawn(node, function, (void *)desk, &task));
    OK(mesh_await(task, MESH_NO_TIMEOUT, &outcome));
    return outcome;
}

static int read_in_inner_task(mesh_node *own, void *desk)
{
    (void)own;
    return await(read_in_task, desk);
}

static int restock_later(mesh_node *own, void *shop)
{
    (void)own, (void)wait_for(100);
    ((struct shop *)shop)->stock += 100;
    return MESH_OK;
}

static int shop_act(struct shop *s, mesh_process *self, char action)
{
    const mesh_request nobody = {.capability = "c", .module = "Nobody", .id = {"n", 1}};
    const mesh_request unnamed = {.capability = "c", .module = "Desk"};
    const mesh_term malformed = {.data = (const uint8_t *)"\x01", .len = 1};
    const mesh_fetch_request fetch = {.size = sizeof fetch, .service = "api", .url = "/"};
    mesh_pid own;
    mesh_self(self, &own);
    /* clang-format off */
    switch (action) {
    case '+': s->stock++; s->label = mesh_textf("%d", s->stock); return MESH_OK;
    case 'T': return mesh_table_put(self, "rows", mesh_key_int(s->stock), mesh_constant("1"));
    case '#': return mesh_table_count(self, "rows", &row_count);
    case 'v': s->visits++; return MESH_OK;
    case 't': return mesh_send_afterf(node, 500, &own, NULL, "{:run, \"+\"}");
    case 'm': return mesh_remindf(self, "m", mesh_now_ms() + 500, 0, "{:run, \"+\"}");
    case 'c': return mesh_castf(node, &the_desk, ":hear");
    case 'w': return mesh_cast_waitf(node, &the_desk, ":hear");
    case 's': return mesh_sendf(node, &desk_pid, ":hear");
    case 'p': return mesh_publishf(node, mesh_str("news"), ":hear");
    case 'h': return hold_counting_message(self);
    case 'u': return mesh_subscribe(self, mesh_str("supplies"));
    case 'U': return mesh_unsubscribe(self, mesh_str("supplies"));
    case 'b': return mesh_broadcastf(self, "event", "%{}");
    case '?': return mesh_invoke(node, &the_desk, NULL, desk_read, &last_read);
    case '@': return read_by_pid();
    case '&': return mesh_call_asyncf(node, &the_desk, ignore_result, NULL, ":read");
    case 'a': return await(read_in_task, &the_desk);
    case 'A': return await(read_in_inner_task, &the_desk);
    case 'O': return await(read_in_task, &other_desk);
    case 'd': return mesh_spawn(node, read_in_task, (void *)&the_desk, NULL);
    case 'k': return mesh_spawn(node, restock_later, s, NULL);
    case 'y': return await(read_asynchronously, &the_desk);
    case 'Y': return mesh_spawn(node, read_asynchronously, (void *)&the_desk, NULL);
    case 'l': return read_in_blocking(node, NULL);
    case 'L': return await(read_in_blocking, NULL);
    case 'D': return mesh_spawn(node, read_in_blocking, NULL, NULL);
    case 'I': return mesh_spawn(node, read_impatiently_in_blocking, NULL, NULL);
    case 'o': return mesh_invoke(node, &other_desk, NULL, desk_read, NULL);
    case 'z': return wait_for(100);
    case 'Z': return wait_for(2000) == MESH_ETIMEOUT ? MESH_OK : MESH_EINVAL;
    case '!': return mesh_commit(self);
    case 'f': return mesh_fetch(self, "f", &fetch, NULL);
    case 'F': return mesh_forget(self);
    case 'S': return mesh_stop(self, mesh_constant(":normal"));
    case 'C': return mesh_checkpoint(self);
    case 'R': return mesh_refusef(409, ":no");
    case 'B': return mesh_roll_backf(self, 409, ":no");
    case 'E': return MESH_EBADID;
    case 'X': return mesh_crashf(self, ":bug");
    /* These ignore their errors. */
    case '1': (void)mesh_castf(node, &nobody, ":hear"); return MESH_OK;
    case '2': (void)mesh_cast_waitf(node, &unnamed, ":hear"); return MESH_OK;
    case '3': (void)mesh_send(node, &own, malformed); return MESH_OK;
    case '4': (void)mesh_send_everyf(node, 0, &own, NULL, ":tick"); return MESH_OK;
    case '5': (void)mesh_publish(node, mesh_str("news"), malformed); return MESH_OK;
    case '6': (void)mesh_client_sendf(self, 1, "", "%{}"); return MESH_OK;
    case '7': (void)mesh_gen_cast(node, &(mesh_server){0}, mesh_constant(":hear")); return MESH_OK;
    case '8': (void)mesh_group_sendf(node, "", mesh_constant(":g"), ":hear"); return MESH_OK;
    case '9': (void)mesh_cast_waitf(node, &nobody, ":hear"); return MESH_OK;
    case '0': (void)mesh_client_sendf(self, 1, "gone", "%{}"); return MESH_OK;
    }
    /* clang-format on */
    return MESH_ENOMATCH;
}

int shop_run(struct shop *s, mesh_process *self, const char *script, int *stock)
{
    int rc = MESH_OK;
    for (; *script != '\0' && rc == MESH_OK; script++)
        rc = shop_act(s, self, *script);
    *stock = s->stock;
    last_error = rc != MESH_OK ? rc : last_error;
    return rc;
}

int shop_rerun(struct shop *s, mesh_process *self, const char *script, int *stock)
{
    return shop_run(s, self, script, stock);
}

int shop_ask(struct shop *s, mesh_process *self, mesh_requester who, const char *script)
{
    (void)who;
    return shop_run(s, self, script, &(int){0});
}

int shop_stock(const struct shop *s, int *stock)
{
    *stock = s->stock;
    return MESH_OK;
}

int shop_visits(const struct shop *s, int *visits)
{
    *visits = s->visits;
    return MESH_OK;
}

static int shop_start(mesh_process *self, struct shop *s, mesh_term term)
{
    (void)term;
    starts++;
    return shop_run(s, self, start_script, &(int){0});
}

/* The body of a hook is a script, in which '=' replies with the status 401, and '~' with 200. */
static int shop_serve_hook(mesh_process *self, struct shop *s, mesh_from from, mesh_bytes body)
{
    int rc = MESH_OK;
    for (const char *at = body.data; at < (const char *)body.data + body.len && rc == MESH_OK; at++)
        rc = *at == '=' || *at == '~' ? mesh_hook_reply(from, *at == '=' ? 401 : 200, "said") : shop_act(s, self, *at);
    return rc;
}

/* This handler is not a typed method. It ignores the errors of its script. */
static int shop_run_carelessly(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_hook_request hook;
    if (mesh_hook_read(message, &hook) == MESH_OK)
        return shop_serve_hook(self, state, from, hook.body);
    const char *script = mesh_match(message, ":revoke_and_forget") == MESH_OK ? "fF" : "";
    (void)shop_run(state, self, script, &(int){0});
    return mesh_replyf(from, ":ok");
}

MESH_ACTOR(desk, .durable = false);
MESH_ACTOR(shop, .durable = true, .init = shop_start, .restore = shop_start, .handle_call = shop_run_carelessly);

static int never_reply(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)state, (void)from, (void)message;
    return MESH_OK;
}

static void start_with(const mesh_module *shop)
{
    static const mesh_module mute = {.size = sizeof mute, .name = "Mute", .handle_call = never_reply};
    const mesh_service_options api = {.size = sizeof api, .url = "https://api.test"};
    node = new_node((mesh_node_options){.store = store, .log = logged_sink});
    OK(mesh_add_service(node, "api", &api, NULL));
    OK(mesh_register_module(node, &desk_module));
    OK(mesh_register_module(node, &mute));
    OK(mesh_register_module(node, shop));
    serve_shards(node, "c", 2);
    OK(mesh_invoke(node, &the_desk, NULL, desk_enrol));
}

static void begin_with(const mesh_module *shop)
{
    mesh_test_begin(1);
    logged_clear();
    store = mesh_test_store();
    start_script = "";
    starts = 0;
    start_with(shop);
}

static void begin(void)
{
    begin_with(&shop_module);
}

static int run(const char *script)
{
    return mesh_invoke(node, &the_shop, NULL, shop_run, script, NULL);
}

static int run_once(const char *script, const char *key)
{
    mesh_result result;
    const int rc = mesh_call_oncef(node, &the_shop, mesh_str(key), &result, "{:run, ~s}", script);
    const bool is_refused = rc == MESH_OK && mesh_match(result.value, "{:error, :no}") == MESH_OK;
    mesh_result_release(&result);
    return is_refused ? MESH_EREFUSED : rc;
}

static int stock(void)
{
    int value = -1;
    OK(mesh_invoke(node, &the_shop, NULL, shop_stock, &value));
    return value;
}

static int visits(void)
{
    int value = -1;
    OK(mesh_invoke(node, &the_shop, NULL, shop_visits, &value));
    return value;
}

static int heard(void)
{
    int value = -1;
    mesh_test_settle();
    OK(mesh_invoke(node, &the_desk, NULL, desk_read, &value));
    return value;
}

static void kill_and_restart(void)
{
    mesh_test_crash(node);
    start_with(&shop_module);
}

static int stock_after_a_kill(void)
{
    kill_and_restart();
    return stock();
}

FIXTURE(NULL, end_test_kit)

/* ---- Refusals ---- */

TEST(a_refusal_undoes_changes_messages_timers_and_reminders)
{
    static const char *const scripts[] = {"+R", "cR", "sR", "pR", "tR", "mR", "FR", "+csptmoR", "+pboB"};
    begin();
    assert_int_equal(run("+R"), MESH_EREFUSED);
    OK(run("+"));
    for (size_t i = 0; i < 2 * sizeof scripts / sizeof *scripts; i++) {
        if (i % 2 == 1) /* The refusal then occurs in the first step after a restore. */
            kill_and_restart();
        assert_int_equal(run(scripts[i / 2]), MESH_EREFUSED);
        OK(mesh_castf(node, &the_shop, "{:run, ~s}", scripts[i / 2]));
        assert_int_equal(run_once(scripts[i / 2], i % 2 == 1 ? scripts[i / 2] : &"abcdefghijklmnopqr"[i]),
                         MESH_EREFUSED);
        mesh_test_advance(1000);
        assert_int_equal(stock(), 1);
        assert_int_equal(heard(), 0);
    }
    assert_int_equal(stock_after_a_kill(), 1);
}

TEST(a_refusal_in_a_first_step_keeps_the_saved_rows)
{
    begin();
    OK(run("T+T"));
    for (int is_first = 0; is_first < 2; is_first++) {
        if (is_first)
            kill_and_restart();
        assert_int_equal(run("+TR"), MESH_EREFUSED);
        OK(run("#"));
        assert_int_equal(row_count, 2);
    }
}

TEST(a_client_gets_the_status_of_a_refusal_that_undoes)
{
    begin();
    OK(run("+"));
    mesh_test_client *ada = mesh_test_connect(node, "ada", NULL);
    assert_string_equal(mesh_test_client_request(ada, "c", "Shop", "s", "ask", "\"+R\"", NULL), "{:error, 409, :no}");
    assert_logged("WARN refusal has undone a change method=ask *");
    assert_int_equal(stock_after_a_kill(), 1);
}

static int status_of_hook(const char *script)
{
    const mesh_hook_outcome got =
        mesh_test_hook(node, "c", "Shop", "s", &(mesh_hook_request){.body = mesh_str(script)});
    OK(got.error);
    assert_int_equal(got.body.len, strlen("said"));
    return got.status;
}

TEST(the_error_status_of_a_hook_undoes_its_step)
{
    static const char *const scripts[] = {"+=", "=+", "c=", "m=", "F=", "+o="};
    begin();
    assert_int_equal(status_of_hook("+c="), 401);
    assert_int_equal(status_of_hook("+~"), 200);
    for (size_t i = 0; i < 2 * sizeof scripts / sizeof *scripts; i++) {
        if (i % 2 == 1)
            kill_and_restart();
        assert_int_equal(status_of_hook(scripts[i / 2]), 401);
        mesh_test_advance(1000);
        assert_int_equal(stock(), 1);
        assert_int_equal(heard(), 0);
    }
    assert_logged("WARN refusal has undone a change *");
    assert_int_equal(status_of_hook("+!+="), 401);
    assert_int_equal(stock_after_a_kill(), 2);
}

TEST(a_refusal_that_undoes_a_change_is_logged_once_for_each_method)
{
    begin();
    assert_int_equal(run("R"), MESH_EREFUSED);
    assert_int_equal(run("+B"), MESH_EREFUSED);
    assert_int_equal(run("+!R"), MESH_EREFUSED);
    assert_int_equal(logged_count("WARN *"), 0);
    assert_int_equal(run("+R"), MESH_EREFUSED);
    assert_int_equal(run_once("+R", "k"), MESH_EREFUSED);
    assert_error(mesh_invoke(node, &the_shop, NULL, shop_rerun, "+R", NULL), MESH_EREFUSED);
    assert_logged("WARN refusal has undone a change method=run hint=*mesh_commit*mesh_roll_backf* module=Shop *");
    assert_logged("WARN refusal has undone a change method=rerun *");
    assert_int_equal(logged_count("WARN *"), 0);
}

TEST(a_module_may_commit_its_refusals_on_purpose)
{
    mesh_module counting = shop_module;
    counting.on_purpose = "committed_refusal";
    begin_with(&counting);
    assert_int_equal(run("+cR"), MESH_EREFUSED);
    assert_int_equal(run("+B"), MESH_EREFUSED);
    assert_int_equal(status_of_hook("+="), 401);
    assert_int_equal(heard(), 1);
    assert_int_equal(logged_count("WARN *"), 0);
    assert_int_equal(stock_after_a_kill(), 2);
}

TEST(a_failure_without_a_change_keeps_the_process_and_its_unsaved_members)
{
    static const char *const scripts[] = {"R", "B", "E", "coR", "pB"};
    begin();
    for (int round = 0; round < 2; round++) { /* The first round follows an init, and the second a restore. */
        assert_int_not_equal(run(round == 0 ? "B" : "E"), MESH_OK);
        OK(run("+v"));
        for (size_t i = 0; i < sizeof scripts / sizeof *scripts; i++)
            assert_int_not_equal(run(scripts[i]), MESH_OK);
        assert_int_equal(run("vR"), MESH_EREFUSED);
        assert_int_equal(visits(), 2);
        assert_int_equal(starts, round + 1);
        kill_and_restart();
    }
}

TEST(a_failure_keeps_what_a_detached_task_has_written_before_it)
{
    static const char *const scripts[] = {"R", "+R", "+E", "+X"};
    begin();
    for (int i = 0; i < 4; i++) {
        OK(run("k"));
        mesh_test_advance(1000);
        assert_int_not_equal(run(scripts[i]), MESH_OK);
        assert_int_equal(logged_count("WARN refusal has undone *"), i == 1);
        logged_clear();
        assert_int_equal(stock_after_a_kill(), 100 * (i + 1));
    }
}

TEST(restore_renews_the_subscription_that_a_failed_step_has_ended)
{
    static const struct {
        const char *script;
        int stock;
    } cases[] = {{"UE", 1}, {"UB", 2}, {"U+R", 3}, {"U!E", 3}};
    begin();
    start_script = "u";
    OK(run(""));
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_int_not_equal(run(cases[i].script), MESH_OK);
        OK(mesh_publishf(node, mesh_str("supplies"), "{:run, \"+\"}"));
        mesh_test_settle();
        assert_int_equal(stock(), cases[i].stock);
    }
}

TEST(a_roll_back_resets_an_unsaved_member_that_it_has_changed)
{
    begin();
    OK(run("+"));
    assert_int_equal(run("vB"), MESH_EREFUSED);
    assert_int_equal(visits(), 0);
}

TEST(the_work_of_a_start_is_neither_lost_nor_doubled_by_a_failed_first_call)
{
    static const char *const scripts[] = {"R", "B", "+R", "cB"};
    for (size_t i = 0; i < 2 * sizeof scripts / sizeof *scripts; i++) {
        if (i > 0)
            mesh_test_end();
        begin();
        if (i % 2 == 1) {
            OK(run(""));
            kill_and_restart();
        }
        start_script = "+c";
        assert_int_equal(run(scripts[i / 2]), MESH_EREFUSED);
        assert_int_equal(stock(), 1);
        assert_int_equal(heard(), 1);
    }
}

/* ---- Commits ---- */

TEST(a_commit_keeps_what_precedes_it)
{
    begin();
    assert_int_equal(run("+c!+cR"), MESH_EREFUSED);
    assert_int_equal(run("+c!+cB"), MESH_EREFUSED);
    assert_int_equal(run("+w+cR"), MESH_EREFUSED);
    assert_int_equal(run("+c!+cX"), MESH_ECRASHED);
    assert_int_equal(heard(), 4);
    assert_int_equal(logged_count("* hazard=split_step *") + logged_count("* hazard=committed_refusal *"), 0);
    assert_int_equal(stock_after_a_kill(), 4);
    assert_error(mesh_commit(NULL), MESH_EINVAL);
}

TEST(a_refusal_may_forget_a_new_id_or_after_a_commit)
{
    begin();
    assert_int_equal(run("FR"), MESH_EREFUSED);
    mesh_test_settle();
    assert_int_equal(stats_of(node).processes, 1); /* Only the desk is running. */
    OK(run("+"));
    assert_int_equal(run("F!R"), MESH_EREFUSED);
    assert_int_equal(logged_count("WARN *"), 0);
    assert_int_equal(stock_after_a_kill(), 0);
}

TEST(a_failure_does_not_cancel_a_committed_request_to_forget)
{
    static const char *const scripts[] = {"F!E", "F!B", "F!+R", "+F!+TE", "F!k+E", "kF!+R", "F!+X", "tF!+X"};
    begin();
    for (size_t i = 0; i < 2 * sizeof scripts / sizeof *scripts; i++) {
        OK(run("+T"));
        if (i % 2 == 1)
            kill_and_restart();
        assert_int_not_equal(run(scripts[i / 2]), MESH_OK);
        mesh_test_advance(10000);
        assert_int_equal(stock_after_a_kill(), 0);
        OK(run("#"));
        assert_int_equal(row_count, 0);
    }
}

TEST(a_failure_does_not_cancel_the_request_of_restore_to_forget)
{
    static const char *const scripts[] = {"E", "B", "!E"};
    begin();
    for (size_t i = 0; i < sizeof scripts / sizeof *scripts; i++) {
        OK(run("+"));
        kill_and_restart();
        start_script = "F";
        assert_int_not_equal(run(scripts[i]), MESH_OK);
        (void)stock();
        start_script = "";
        assert_int_equal(stock(), 0);
    }
}

TEST(a_failure_in_memory_cancels_only_the_requests_of_its_handler)
{
    static const struct {
        const char *of_start, *of_handler;
        int starts, stock;
    } cases[] = {{"", "+FE", 1, 2},  {"", "+SE", 1, 2},  {"F", "+E", 2, 0},
                 {"S", "+FE", 2, 1}, {"CS", "+E", 2, 2}, {"S", "+CE", 2, 1}};
    mesh_module cache = shop_module;
    cache.durable = false;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        if (i > 0)
            mesh_test_end();
        begin_with(&cache);
        OK(run("+C"));
        mesh_test_advance(100);
        mesh_test_crash(node);
        start_with(&cache);
        starts = 0;
        start_script = cases[i].of_start;
        assert_int_equal(run(cases[i].of_handler), MESH_ECRASHED);
        start_script = "";
        assert_int_equal(stock(), cases[i].stock);
        assert_int_equal(starts, cases[i].starts);
    }
}

TEST(a_commit_is_harmless_in_a_module_that_is_not_durable)
{
    mesh_module cache = shop_module;
    cache.durable = false;
    begin_with(&cache);
    assert_int_equal(run("+c!?R"), MESH_EREFUSED);
    assert_int_equal(last_read, 1);
    assert_int_equal(stock(), 1);
    assert_int_equal(logged_count("WARN *"), 0);
}

TEST(a_repeat_with_a_key_never_runs_a_committed_part_again)
{
    begin();
    for (int repeat = 0; repeat < 2; repeat++) {
        assert_int_equal(run_once("+!R", "refused"), MESH_EREFUSED);
        OK(run_once("+!+!", "accepted"));
        assert_int_equal(run_once("+!X", "crashed"), repeat == 0 ? MESH_ECRASHED : MESH_ENOREPLY);
        assert_int_equal(stock_after_a_kill(), 4);
    }
}

TEST(a_commit_keeps_a_process_that_a_refused_client_has_started)
{
    begin();
    mesh_test_client *ada = mesh_test_connect(node, "ada", NULL);
    assert_string_equal(mesh_test_client_request(ada, "c", "Shop", "s", "ask", "\"+!R\"", "k"), "{:error, 409, :no}");
    mesh_test_settle();
    assert_int_equal(stock_after_a_kill(), 1);
}

static int post_script(mesh_process *self, void *state, mesh_from from, mesh_term script)
{
    (void)state;
    const int rc = mesh_postf(self, &the_shop, "{:run, ~t}", script);
    return rc ? rc : mesh_replyf(from, ":ok");
}

TEST(the_handler_of_a_post_cannot_commit)
{
    mesh_module poster = {
        .size = sizeof poster, .name = "Poster", .fields = desk_fields, .handle_call = post_script, .durable = true};
    begin();
    OK(mesh_register_module(node, &poster));
    assert_string_equal(mesh_test_call(node, "c", "Poster", "p", "\"+!\""), ":ok");
    mesh_test_settle();
    assert_int_equal(last_error, MESH_ECONTEXT);
    assert_logged("WARN * function=mesh_commit why=*saved as one step*");
    assert_int_equal(stock(), 0);
}

/* ---- Calls and waits ---- */

TEST(a_call_fails_instead_of_overtaking_a_message)
{
    static const char *const scripts[] = {"+c?", "+c@", "+c&", "+s?", "+s@", "+p?", "+p@", "+cl", "+pl"};
    begin();
    OK(run(""));
    for (size_t i = 0; i < sizeof scripts / sizeof *scripts; i++) {
        last_error = MESH_OK;
        assert_int_equal(run(scripts[i]), MESH_ECRASHED);
        assert_int_equal(last_error, MESH_ECONTEXT);
    }
    assert_logged("WARN call would overtake a message of its step method=run hint=*mesh_commit*");
    assert_int_equal(stock() + heard(), 0);
    OK(run("c!?"));
    assert_int_equal(last_read, 1);
    OK(run("p!s!@"));
    assert_int_equal(last_read, 3);
    OK(run("cw?"));
    assert_int_equal(last_read, 5);
    OK(run("?cspo"));
    assert_int_equal(heard(), 8);
}

TEST(so_does_the_call_of_an_awaited_task)
{
    static const char *const scripts[] = {"+ca", "+sa", "+cA", "+cy", "+cL"};
    begin();
    for (size_t i = 0; i < sizeof scripts / sizeof *scripts; i++) {
        last_error = MESH_OK;
        assert_int_equal(run(scripts[i]), MESH_ECRASHED);
        assert_int_equal(last_error, MESH_ECONTEXT);
    }
    assert_logged("WARN call would overtake a message of its step method=task hint=*mesh_commit*");
    assert_int_equal(stock() + heard(), 0);
    OK(run("c!a"));
    assert_int_equal(last_read, 1);
    OK(run("cO"));
    assert_int_equal(heard(), 2);
}

TEST(the_call_of_a_detached_task_waits_for_the_messages_before_it)
{
    static const struct {
        const char *script;
        int heard;
    } cases[] = {{"+cd", 1}, {"+cdo", 2}, {"+cdo!", 3}, {"+cdoB", 3}, {"+cdoX", 3}, {"+cYo", 4}, {"+cD", 5}};
    begin();
    OK(run("+"));
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        last_read = -1;
        (void)run(cases[i].script);
        mesh_test_settle();
        assert_int_equal(last_read, cases[i].heard);
        assert_int_equal(heard(), cases[i].heard);
    }
}

TEST(a_blocking_function_waits_for_those_messages_only_until_its_timeout)
{
    begin();
    OK(run("+"));
    last_error = MESH_OK;
    last_read = -1;
    OK(run("+cIZ"));
    assert_int_equal(last_error, MESH_ETIMEOUT);
    assert_int_equal(heard(), 1);
    assert_int_equal(last_read, -1);
}

TEST(a_call_does_not_search_the_messages_of_its_step)
{
    begin();
    OK(run("o"));
    examined = 0;
    OK(run("hohohohohohohoho"));
    assert_int_equal(examined, 8);
}

TEST(a_call_waits_for_the_messages_of_an_earlier_step)
{
    static const char *const scripts[] = {"?", "a", "d", "y", "l", "L"};
    begin();
    OK(run("+"));
    for (int i = 0; i < 60; i++) {
        OK(mesh_castf(node, &the_shop, "{:run, \"+c\"}"));
        OK(run(scripts[i % 6]));
        mesh_test_settle();
        assert_int_equal(last_read, i + 1);
    }
}

TEST(a_message_of_a_start_precedes_a_call)
{
    begin();
    start_script = "c?c!sw";
    OK(run("?"));
    assert_int_equal(last_read, 4);
    start_script = "c";
    kill_and_restart();
    const int before = heard();
    OK(run_once("?", "k"));
    assert_int_equal(last_read, before + 1);
    assert_int_equal(heard(), before + 1);
}

TEST(it_also_precedes_the_call_of_a_task_or_a_blocking_function)
{
    static const struct {
        const char *of_start, *of_handler;
    } cases[] = {{"ca", ""}, {"cy", ""},  {"cL", ""}, {"cA", ""}, {"cl", ""},  {"pl", ""},
                 {"sa", ""}, {"cdo", ""}, {"c", "a"}, {"c", "l"}, {"c", "do"}, {"pa", ""}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        if (i > 0)
            mesh_test_end();
        begin();
        last_read = -1;
        start_script = cases[i].of_start;
        OK(run(cases[i].of_handler));
        assert_int_equal(heard(), 1);
        assert_int_equal(last_read, 1);
    }
}

TEST(a_task_that_calls_another_process_sends_nothing_early)
{
    begin();
    start_script = "cOE";
    assert_int_equal(run(""), MESH_EINIT);
    assert_int_equal(heard(), 0);
}

TEST(a_long_wait_with_unsent_messages_is_logged)
{
    begin();
    OK(run("b!Z"));
    OK(run("Zb"));
    assert_int_equal(logged_count("WARN messages are unsent *"), 0);
    OK(run("bZ"));
    assert_logged("WARN messages are unsent while their method waits method=run hint=*mesh_commit*");
    assert_error(mesh_invoke(node, &the_shop, NULL, shop_rerun, "cz", NULL), MESH_ECRASHED);
    assert_logged("WARN messages are unsent while their method waits method=rerun *");
}

TEST(the_unsent_messages_of_a_step_are_bounded)
{
    static const char *const scripts[] = {"cc", "cs", "cp", "cb"};
    const size_t usual = step_rows_max_bytes;
    begin();
    step_rows_max_bytes = 1;
    for (size_t i = 0; i < sizeof scripts / sizeof *scripts; i++) {
        last_error = MESH_OK;
        assert_int_equal(run(scripts[i]), MESH_ECRASHED);
        assert_int_equal(last_error, MESH_ELIMIT);
        assert_logged("WARN * why=*call mesh_commit*");
    }
    OK(run("c!c!c"));
    step_rows_max_bytes = usual;
    assert_int_equal(times_reached(node, "step_bytes"), 4);
    assert_int_equal(heard(), 3);
}

/* ---- Failed sends ---- */

TEST(a_send_or_timer_with_invalid_arguments_fails_its_method)
{
    static const char *const scripts[] = {"+1", "+2", "+3", "+4", "+5", "+6", "+7", "+8", "+9", "+1!"};
    begin();
    for (size_t i = 0; i < sizeof scripts / sizeof *scripts; i++) {
        assert_int_equal(run(scripts[i]), MESH_ECRASHED);
        assert_int_equal(stock(), 0);
    }
    assert_int_equal(run("1R"), MESH_EREFUSED);
    OK(run("+0")); /* A receiver that is gone does not make the arguments invalid. */
}

TEST(a_handler_cannot_both_fetch_and_forget)
{
    mesh_result result;
    begin();
    OK(run("+"));
    assert_int_equal(run("fF"), MESH_ECRASHED);
    assert_logged("WARN * reason=*:forget_refused*when the response arrives*");
    assert_int_equal(mesh_callf(node, &the_shop, &result, ":revoke_and_forget"), MESH_ECRASHED);
    mesh_result_release(&result);
    assert_int_equal(run("Ff"), MESH_ECRASHED);
    assert_logged("WARN * function=mesh_fetch why=*when the response arrives*");
    assert_null(mesh_test_next_fetch());
    assert_int_equal(stock_after_a_kill(), 1);
}
