/* Tests that strict mode fails a test for each mistake of a module, unless on_purpose names the mistake, and that it
 * passes similar correct code. Each trial runs in a child process, with a node that logs no warnings. */
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <mesh_test.h>

#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

struct account {
    int cents;
    char code[2];
};

static const mesh_field account_fields[] = {MESH_FIELD(struct account, cents), MESH_FIELD(struct account, code), {0}};

/* ---- The module, which makes the mistake that a message names ---- */

#define IS(pattern) (mesh_match(message, pattern) == MESH_OK)

static mesh_request account_at(const char *id)
{
    return (mesh_request){.capability = "app", .module = "Account", .id = mesh_str(id)};
}

static void send_carelessly(mesh_process *self, mesh_term message)
{
    mesh_node *node = mesh_process_node(self);
    mesh_request to = account_at("b");
    mesh_result result;
    mesh_term how;
    if (mesh_match(message, "{~t, ~t}", &how, &message) != MESH_OK)
        return;
    to.module = IS(":module") ? "account" : IS(":no_module") ? NULL : to.module;
    to.capability = IS(":capability") ? "ap" : to.capability;
    to.id = IS(":literal") ? (mesh_bytes){"b", 0} : IS(":self") ? mesh_id(self) : to.id;
    (void)mesh_match(message, "~b", &to.id);
    const int amount = IS(":negative") ? -5 : 5;
    message = how;
    if (IS(":post"))
        (void)mesh_postf(self, &to, "{:credit, ~u}", amount);
    else if (IS(":cast"))
        (void)mesh_castf(node, &to, "{:credit, ~u}", amount);
    else if (IS(":call"))
        (void)mesh_callf(node, &to, &result, ":read");
}

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct account *a = state;
    mesh_request to = account_at("b");
    if (IS(":silence"))
        return MESH_OK;
    if (mesh_match(message, "{:checked, ~b}", &to.id) == MESH_OK && mesh_postf(self, &to, "{:credit, 5.0}") != MESH_OK)
        return mesh_replyf(from, "{:error, :id}");
    a->cents -= IS(":read") ? 0 : 5;
    if (IS(":no_nul"))
        memset(a->code, 'x', sizeof a->code);
    send_carelessly(self, message);
    if (IS(":pattern"))
        (void)mesh_postf(self, &to, "{:credit, ~i", 5);
    else if (IS(":hole"))
        (void)mesh_match(message, "{:credit, ~f}", &a->cents);
    else if (IS(":prefix"))
        (void)mesh_table_delete_range(self, "t", &(mesh_range){.prefix = {"a", 0}});
    else if (IS(":no_prefix"))
        (void)mesh_table_delete_range(self, "t", &(mesh_range){.prefix = mesh_str("")});
    else if (IS(":interval"))
        (void)mesh_remind_everyf(self, "tick", 0, ":tick");
    else if (IS(":log"))
        (void)mesh_log(mesh_process_node(self), MESH_LOG_ERROR, "the program's own error", NULL, 0);
    else if (IS(":twice"))
        (void)mesh_replyf(from, ":first");
    else if (IS(":twice_long"))
        (void)mesh_replyf(from, "\"This reply is too long for the fast path, which copies only a few dozen bytes\"");
    return mesh_replyf(from, "~i", a->cents);
}

static int handle_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)state;
    if (IS(":abort"))
        abort();
    if (IS(":busy"))
        return MESH_EBUSY;
    return IS(":crash") ? mesh_crashf(self, ":bug") : mesh_match(message, "{:credit, _}");
}

static int refuse_start(mesh_process *self, void *state, mesh_term term)
{
    (void)self;
    (void)state;
    return mesh_match(term, "{:start, _}");
}

/* ---- Trials ---- */

enum setup { DURABLE, PLAIN, CLUSTER, FAILING_INIT, FAILING_RESTORE, NO_HANDLER, NO_FIELDS, AFTER_KILL, TYPED };
enum action { CALL, CAST, KEEP_RESULT, KEEP_COMPLETION, REGISTER };

struct trial {
    enum setup setup;
    enum action action;
    const char *message;
    const char *on_purpose; /* the name that allows this mistake, or NULL if the trial makes none */
    const char *report;     /* a part of the expected report */
};

static mesh_log_level log_level = MESH_LOG_ERROR;

static mesh_node *start(const char *name, const mesh_module *module, mesh_store *store, bool joins)
{
    mesh_node *node =
        new_node((mesh_node_options){.name = name, .store = store, .log = logged_sink, .log_level = log_level});
    if (joins)
        mesh_test_join(node);
    serve_module(node, module, "app");
    return node;
}

static void act(mesh_node *node, const struct trial *t)
{
    const mesh_request to = account_at("a");
    mesh_completion completion;
    mesh_result result;
    mesh_queue *queue = NULL;
    if (t->action == CALL) {
        (void)mesh_test_call(node, "app", "Account", "a", t->message);
    } else if (t->action == CAST) {
        assert_int_equal(mesh_castf(node, &to, t->message), MESH_OK);
    } else if (t->action == KEEP_RESULT) {
        assert_int_equal(mesh_callf(node, &to, &result, t->message), MESH_OK);
    } else if (t->action == KEEP_COMPLETION) {
        assert_int_equal(mesh_queue_create(node, &queue), MESH_OK);
        assert_int_equal(mesh_call_queuedf(node, &to, queue, NULL, t->message), MESH_OK);
        mesh_test_settle();
        assert_true(mesh_queue_take(queue, &completion));
        mesh_queue_destroy(queue);
    } else {
        assert_int_equal(mesh_register_module(node, &(mesh_module){.name = "Unsized"}), MESH_EINVAL);
    }
}

static void play(const struct trial *t, const char *on_purpose)
{
    static const mesh_shape typed = {0};
    const mesh_module module = {.size = sizeof module,
                                .name = "Account",
                                .shape = t->setup == TYPED ? &typed : NULL,
                                .fields = t->setup != NO_FIELDS ? account_fields : NULL,
                                .state_size = sizeof(struct account),
                                .durable = t->setup == DURABLE,
                                .init = t->setup == FAILING_INIT ? refuse_start : NULL,
                                .restore = t->setup == FAILING_RESTORE ? refuse_start : NULL,
                                .handle_call = t->setup != NO_HANDLER ? handle_call : NULL,
                                .handle_cast = handle_cast,
                                .on_purpose = on_purpose};
    mesh_test_begin(1);
    mesh_test_strict();
    mesh_store *store = mesh_test_store();
    if (t->setup == AFTER_KILL)
        mesh_test_crash(start("b@host", &module, store, false));
    mesh_node *node = start("a@host", &module, store, t->setup == CLUSTER);
    if (t->setup == CLUSTER) {
        (void)start("b@host", &module, store, true);
        mesh_test_advance(5000);
    }
    act(node, t);
    if (t->setup == FAILING_RESTORE)
        act(node, t);
    mesh_test_end();
}

/* Runs a trial in a child process, and returns whether it has passed. Copies its standard error to `printed`. */
static bool passes(const struct trial *t, const char *on_purpose, char printed[4096])
{
    FILE *output = tmpfile();
    int status = 0;
    assert_non_null(output);
    const pid_t child = fork();
    if (child == 0) {
        dup2(fileno(output), STDERR_FILENO);
        signal(SIGABRT, SIG_DFL);
        setenv("CMOCKA_TEST_ABORT", "1", 1);
        play(t, on_purpose);
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    rewind(output);
    printed[fread(printed, 1, 4095, output)] = '\0';
    fclose(output);
    return status == 0;
}

static void check(const struct trial *trials, size_t count)
{
    char printed[4096];
    for (const struct trial *t = trials; t < trials + count; t++) {
        if (!passes(t, t->on_purpose, printed))
            fail_msg("trial %td, %s, has failed: %s", t - trials, t->message, printed);
        if (t->on_purpose != NULL && (passes(t, "another", printed) || strstr(printed, t->report) == NULL ||
                                      strstr(printed, "a strict test has met") == NULL))
            fail_msg("trial %td, %s, lacks its report: %s", t - trials, t->message, printed);
    }
}

TEST(a_logged_mistake_fails_the_test)
{
    static const struct trial trials[] = {{DURABLE, CALL, ":pattern", "invalid_argument", "in: Account pattern\n"},
                                          {PLAIN, CALL, ":hole", "invalid_argument", "pattern=\"{:credit, ~f}\""},
                                          {PLAIN, CALL, ":no_nul", "unsaved_state", "code"},
                                          {DURABLE, CALL, ":no_nul", "crash", "code"},
                                          {PLAIN, CAST, ":unknown", "crash", "method=unknown"},
                                          {TYPED, CAST, ":unknown", "crash", "message failed"},
                                          {PLAIN, CAST, ":crash", "crash", "list crash in the module's on_purpose"},
                                          {PLAIN, CAST, ":busy", "crash", "remedy: remove the cause"},
                                          {DURABLE, CALL, ":no_nul", "crash", "remedy: remove the cause"},
                                          {AFTER_KILL, CAST, ":unknown", "crash", "process crashed"},
                                          {FAILING_INIT, CALL, ":read", "failed_start", "method=init"},
                                          {FAILING_RESTORE, CALL, ":read", "failed_start", "method=restore"},
                                          {PLAIN, REGISTER, "", "invalid_argument", "name=Unsized why=\"set .size"},
                                          {NO_FIELDS, CALL, ":read", "discarded_state", "hazard=discarded_state"}};
    check(trials, sizeof trials / sizeof *trials);
}

TEST(a_fatal_signal_names_the_process)
{
    char printed[4096];
    assert_false(passes(&(struct trial){.setup = PLAIN, .action = CAST, .message = ":abort"}, NULL, printed));
    assert_non_null(strstr(printed, "crashed by SIGABRT in process module=\"Account\""));
    assert_false(passes(&(struct trial){.setup = PLAIN, .action = CAST, .message = ":crash"}, NULL, printed));
    assert_null(strstr(printed, "crashed by"));
}

TEST(a_refused_request_fails_the_test)
{
    static const struct trial trials[] = {
        {DURABLE, CALL, "{:cast, :module}", "unknown_module", "to_module=account module=Account"},
        {PLAIN, CALL, "{:cast, :module}", "unknown_module", "to_module=account"},
        {PLAIN, CALL, "{:cast, :capability}", "unknown_module", "to_capability=ap"},
        {CLUSTER, CALL, "{:cast, :module}", "unknown_module", "module=account"},
        {CLUSTER, CALL, "{:cast, :capability}", "unknown_module", "capability=ap"},
        {DURABLE, CALL, "{:post, :module}", "unknown_module", "to_module=account"},
        {DURABLE, CALL, "{:post, :capability}", "unknown_module", "to_capability=ap"},
        {DURABLE, CALL, "{:post, :literal}", "invalid_request", ".id = mesh_str(text)"},
        {PLAIN, CALL, "{:cast, :literal}", "invalid_request", "hazard=invalid_request"},
        {PLAIN, CALL, "{:call, :literal}", "invalid_request", "hazard=invalid_request"},
        {DURABLE, CALL, "{:post, :no_module}", "invalid_request", "hazard=invalid_request"},
        {DURABLE, CALL, "{:post, :negative}", "invalid_argument", "column=11"},
        {PLAIN, CALL, "{:cast, :negative}", "invalid_argument", "column=11"},
        {PLAIN, CALL, "{:post, :correct}", "not_durable", "hazard=not_durable"},
        {DURABLE, CALL, "{:post, \"\"}", "ignored_error", "function=mesh_post"},
        {PLAIN, CALL, "{:call, :module}", "ignored_error", "function=mesh_call"},
        {PLAIN, CALL, "{:call, :self}", "ignored_error", "function=mesh_call"},
        {DURABLE, CALL, ":interval", "ignored_error", "function=mesh_remind_every"},
        {DURABLE, CALL, ":prefix", "text_as_bytes", "member=prefix"}};
    check(trials, sizeof trials / sizeof *trials);
}

TEST(a_mishandled_reply_fails_the_test)
{
    static const struct trial trials[] = {
        {PLAIN, CALL, ":twice", "second_reply", "method=twice module=Account"},
        {DURABLE, CALL, ":twice", "second_reply", "hazard=second_reply"},
        {PLAIN, CALL, ":twice_long", "second_reply", "hazard=second_reply"},
        {PLAIN, CALL, ":silence", "no_reply", "method=silence"},
        {NO_HANDLER, CALL, ":read", "no_handler", "method=handle_call"},
        {PLAIN, KEEP_RESULT, ":read", "unreleased_result", "module=Account"},
        {PLAIN, KEEP_COMPLETION, ":read", "unreleased_result", "mesh_result_release"}};
    check(trials, sizeof trials / sizeof *trials);
}

TEST(correct_code_and_faults_pass)
{
    static const struct trial trials[] = {{DURABLE, CALL, .message = "{:post, :correct}"},
                                          {PLAIN, CALL, .message = "{:cast, :correct}"},
                                          {CLUSTER, CALL, .message = "{:cast, :correct}"},
                                          {PLAIN, CALL, .message = "{:call, :correct}"},
                                          {DURABLE, CALL, .message = "{:checked, \"\"}"},
                                          {DURABLE, CALL, .message = ":no_prefix"},
                                          {PLAIN, CALL, .message = ":log"},
                                          {AFTER_KILL, CAST, .message = ":busy"}};
    check(trials, sizeof trials / sizeof *trials);
}

/* Each call site with an invalid pattern is logged only once, and the trial's child inherits the record that this
 * process has already logged it. */
TEST(a_pattern_that_an_earlier_test_has_logged_still_fails)
{
    const struct trial trial = {PLAIN, CALL, ":hole", "invalid_argument", "pattern="};
    const mesh_module module = {
        .size = sizeof module, .name = "Account", .fields = account_fields, .handle_call = handle_call};
    mesh_test_begin(1);
    act(start("a@host", &module, NULL, false), &trial);
    mesh_test_end();
    check(&trial, 1);
}

TEST(a_plain_test_only_logs_the_hazards)
{
    static const struct trial trials[] = {{DURABLE, CALL, ":twice", .report = "second_reply"},
                                          {DURABLE, CALL, "{:post, :literal}", .report = "invalid_request"},
                                          {DURABLE, CALL, ":prefix", .report = "text_as_bytes"},
                                          {DURABLE, KEEP_RESULT, ":read", .report = "unreleased_result"}};
    const mesh_module module = {.size = sizeof module,
                                .name = "Account",
                                .fields = account_fields,
                                .handle_call = handle_call,
                                .durable = true};
    log_level = MESH_LOG_WARN;
    for (size_t i = 0; i < sizeof trials / sizeof *trials; i++) {
        mesh_test_begin(1);
        mesh_node *node = start("a@host", &module, mesh_test_store(), false);
        act(node, &trials[i]);
        assert_int_equal(mesh_node_stop(node), MESH_OK);
        mesh_test_end();
        assert_logged("WARN * module=Account * hazard=%s*", trials[i].report);
    }
    log_level = MESH_LOG_ERROR;
}
