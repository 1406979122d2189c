/* Tests of reloading (mesh/reload.h) with statically linked versions of one module. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/message/timers.h"
#include "actor/runtime/reload/versions.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/logged.h"

static mesh_store *store;
static mesh_node *node;

/* ---- The module ----
 *
 * Version 1 keeps its number in the state, and versions 2 and 3 on the heap. A script is a string of operations. A call
 * runs its message as one, and replies {Version, Number}. */

static struct {
    const char *restore[4], *terminate; /* the scripts of restore, indexed by version, and of terminate */
    char events[256];                   /* a log of the calls of restore and terminate */
    char infos[256];
    mesh_from owed;
    mesh_timer timer;
    int error; /* the error that the operation 'e' returns */
} seen;

struct narrow {
    int number;
};

struct wide {
    char padding[200];
    int *number;
};

static int *number_of(int version, const void *state)
{
    return version == 1 ? &((struct narrow *)state)->number : ((const struct wide *)state)->number;
}

static mesh_request request_to(const char *module, const char *id)
{
    return (mesh_request){.capability = "c", .module = module, .id = mesh_str(id)};
}

static void note(char log[256], const char *text, const char *separator, int number)
{
    snprintf(log + strlen(log), 256 - strlen(log), "%s%s%d ", text, separator, number);
}

static int run_durable_operation(mesh_process *self, char operation, int *number)
{
    const mesh_request sink = request_to("Sink", "s");
    uint64_t rows = 0;
    int rc;
    switch (operation) {
    case 'p':
        return mesh_postf(self, &sink, "~i", *number);
    case 'c':
        return mesh_castf(node, &sink, "~i", -*number);
    case 'm':
        return mesh_remindf(self, "r", mesh_now_ms() + 1000, 0, "~i", *number);
    case 'M':
        return mesh_cancel_reminder(self, "r");
    case 'w':
        return mesh_table_putf(self, "t", ((mesh_bytes){number, sizeof *number}), "nil");
    case 'W':
        return mesh_table_delete_range(self, "t", NULL);
    case 'g':
        return mesh_tag(self, "tag", mesh_str("value"));
    default:
        rc = mesh_table_count(self, "t", &rows);
        *number = (int)rows;
        return rc;
    }
}

static int run_operation(mesh_process *self, char operation, int *number)
{
    const mesh_request slow = {.capability = "c", .module = "Sink", .id = mesh_str("slow"), .timeout_ms = 100};
    mesh_result result;
    mesh_pid pid;
    mesh_self(self, &pid);
    switch (operation) {
    case '+':
        return ++*number, MESH_OK;
    case '!':
        return MESH_ENOMATCH;
    case 'e':
        return seen.error;
    case '?': /* refuses large numbers */
        return *number >= 2 ? mesh_crashf(self, "{:too_large, ~i}", *number) : MESH_OK;
    case 't':
        return mesh_send_afterf(mesh_process_node(self), 1000, &pid, &seen.timer, ":tick");
    case 'o':
        return mesh_send_afterf(node, 1000, &pid, &seen.timer, ":other");
    case 'T':
        return (void)mesh_cancel_timer(node, seen.timer), MESH_OK;
    case 's':
        return mesh_subscribe(self, mesh_str("news"));
    case 'S':
        return mesh_unsubscribe(self, mesh_str("news"));
    case 'n':
        return mesh_register_name(node, "cell", &pid);
    case 'N':
        return mesh_unregister_name(node, "cell");
    case 'x':
        return mesh_stop(self, (mesh_term){0});
    case 'b':
        return mesh_broadcastf(self, "number", "~i", *number);
    case 'z': /* suspends for 100 ms */
        return mesh_callf(node, &slow, &result, "nil") == MESH_ETIMEOUT ? MESH_OK : MESH_EINVAL;
    default:
        return run_durable_operation(self, operation, number);
    }
}

static int run(mesh_process *self, const char *script, size_t len, int *number)
{
    int rc = MESH_OK;
    for (size_t i = 0; i < len && rc == MESH_OK; i++)
        rc = script[i] != 'd' ? run_operation(self, script[i], number) : MESH_OK;
    return rc;
}

static int cell_init(int version, void *state)
{
    if (version > 1)
        ((struct wide *)state)->number = calloc(1, sizeof(int));
    return MESH_OK;
}

static int cell_restore(int version, mesh_process *self, void *state, mesh_term saved)
{
    const char *script = seen.restore[version] != NULL ? seen.restore[version] : "";
    (void)cell_init(version, state);
    note(seen.events, mesh_is_reloading(self) ? "switch" : "restore", "", version);
    int rc = mesh_match(saved, "{_, ~i}", number_of(version, state));
    rc = rc ? rc : run(self, script, strlen(script), number_of(version, state));
    if (rc != MESH_OK && version > 1)
        free(number_of(version, state));
    return rc;
}

static int cell_call(int version, mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_bytes script = {0};
    if (mesh_match(message, "~b", &script) != MESH_OK) /* Any message that is not a script is a client's join. */
        return mesh_replyf(from, "{:ok, nil}");
    const int rc = run(self, script.data, script.len, number_of(version, state));
    if (script.len > 0 && *(const char *)script.data == 'd') {
        seen.owed = from;
        return rc;
    }
    return rc ? rc : mesh_replyf(from, "{~i, ~i}", version, *number_of(version, state));
}

static void cell_terminate(int version, mesh_process *self, void *state, mesh_term reason)
{
    char text[64];
    note(seen.events, mesh_inspect_text(reason, text, sizeof text), "", version);
    if (seen.terminate != NULL && mesh_is_reloading(self))
        assert_int_equal(run(self, seen.terminate, strlen(seen.terminate), number_of(version, state)), MESH_OK);
    if (version > 1)
        free(number_of(version, state));
}

static int cell_info(int version, mesh_term message)
{
    char text[64];
    (void)mesh_match(message, "{:reminder, _, _, _, ~t}", &message);
    note(seen.infos, mesh_inspect_text(message, text, sizeof text), "@", version);
    return MESH_OK;
}

#define VERSION(n, type)                                                                                               \
    static int init##n(mesh_process *self, void *state, mesh_term arg)                                                 \
    {                                                                                                                  \
        return (void)self, (void)arg, cell_init(n, state);                                                             \
    }                                                                                                                  \
    static int call##n(mesh_process *self, void *state, mesh_from from, mesh_term message)                             \
    {                                                                                                                  \
        return cell_call(n, self, state, from, message);                                                               \
    }                                                                                                                  \
    static int info##n(mesh_process *self, void *state, mesh_term message)                                             \
    {                                                                                                                  \
        return (void)self, (void)state, cell_info(n, message);                                                         \
    }                                                                                                                  \
    static int snapshot##n(mesh_process *self, const void *state, mesh_buf *out)                                       \
    {                                                                                                                  \
        return (void)self, mesh_build(out, "{~i, ~i}", n, *number_of(n, state));                                       \
    }                                                                                                                  \
    static int restore##n(mesh_process *self, void *state, mesh_term saved)                                            \
    {                                                                                                                  \
        return cell_restore(n, self, state, saved);                                                                    \
    }                                                                                                                  \
    static void terminate##n(mesh_process *self, void *state, mesh_term reason)                                        \
    {                                                                                                                  \
        cell_terminate(n, self, state, reason);                                                                        \
    }                                                                                                                  \
    static const mesh_module version##n = {.size = sizeof(mesh_module),                                                \
                                           .name = "Cell",                                                             \
                                           .state_size = sizeof(type),                                                 \
                                           .init = init##n,                                                            \
                                           .handle_call = call##n,                                                     \
                                           .handle_info = info##n,                                                     \
                                           .snapshot = snapshot##n,                                                    \
                                           .restore = restore##n,                                                      \
                                           .terminate = terminate##n}

VERSION(1, struct narrow);
VERSION(2, struct wide);
VERSION(3, struct wide);

static int sink_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state;
    return cell_info(0, message);
}

static const mesh_field sink_fields[] = {MESH_FIELD(struct narrow, number), {0}};
static const mesh_module sink = {.size = sizeof sink,
                                 .name = "Sink",
                                 .fields = sink_fields,
                                 .durable = true,
                                 .handle_call = never_reply,
                                 .handle_cast = sink_cast};

/* ---- Helpers ---- */

static bool is_durable;

static mesh_module cell(int version)
{
    mesh_module module = version == 1 ? version1 : version == 2 ? version2 : version3;
    module.durable = is_durable;
    return module;
}

static mesh_node *start_node(const char *name, const mesh_module *module)
{
    mesh_node *started =
        new_node((mesh_node_options){.name = name, .store = store, .log = logged_sink, .reloadable = true});
    assert_int_equal(mesh_register_module(started, module), MESH_OK);
    assert_int_equal(mesh_register_module(started, &sink), MESH_OK);
    if (name != NULL)
        mesh_test_join(started);
    assert_int_equal(mesh_register_capability(started, "c", NULL), MESH_OK);
    return started;
}

static void start(mesh_module module)
{
    node = start_node(NULL, &module);
}

static int begin_plain(void **state)
{
    (void)state;
    memset(&seen, 0, sizeof seen);
    is_durable = false;
    logged_clear();
    mesh_test_begin(0);
    store = mesh_test_store();
    return 0;
}

static int begin_durable(void **state)
{
    (void)begin_plain(state);
    is_durable = true;
    return 0;
}

FIXTURE(begin_plain, end_test_kit)

#define PLAIN RUN("", begin_plain, end_test_kit, NULL)
#define DURABLE RUN(" (durable)", begin_durable, end_test_kit, NULL)
#define BOTH PLAIN, DURABLE

static int replace(mesh_module module, mesh_reason *why)
{
    return mesh_replace_modules(node, (const mesh_module *[]){&module}, 1, why);
}

static mesh_reload_report report = {.size = sizeof report};

/* Returns the counts of the report: switched, waiting, refused and next_start. */
static const char *await(void)
{
    static char text[96];
    const int rc = mesh_await_reload(node, 10, &report);
    assert_int_equal(rc, report.waiting > 0 ? MESH_ETIMEOUT : MESH_OK);
    snprintf(text, sizeof text, "%d %d %d %d%s", (int)report.switched, (int)report.waiting, (int)report.refused,
             (int)report.next_start, report.rejected ? " rejected" : "");
    return text;
}

static const char *reload(int version)
{
    assert_int_equal(replace(cell(version), NULL), MESH_OK);
    return await();
}

static const char *call(const char *id, const char *script)
{
    char message[64];
    snprintf(message, sizeof message, "\"%s\"", script);
    return mesh_test_call(node, "c", "Cell", id, message);
}

static mesh_pid pid_of(const char *id)
{
    const mesh_request to = request_to("Cell", id);
    mesh_result result;
    assert_int_equal(mesh_callf(node, &to, &result, "\"\""), MESH_OK);
    const mesh_pid pid = result.pid;
    mesh_result_release(&result);
    return pid;
}

static void on_done(void *context, int error, const mesh_result *result)
{
    char text[64];
    note(context, mesh_inspect_text(result->value, text, sizeof text), "/", error);
}

static void call_later(const char *id, const char *script, char replies[256])
{
    const mesh_request to = request_to("Cell", id);
    assert_int_equal(mesh_call_asyncf(node, &to, on_done, replies, "~s", script), MESH_OK);
}

static void passivate(void)
{
    mesh_test_settle();
    assert_int_equal(mesh_passivate(node, "c", 0, NULL), MESH_OK);
}

/* Asserts that a log has the expected text, and clears it. */
#define assert_seen(log, expected) (assert_string_equal(log, expected), (void)((log)[0] = '\0'))

/* ---- Switching ---- */

TEST_RUNS(a_process_switches_before_its_next_message, BOTH)
{
    char replies[256] = "";
    start(cell(1));
    assert_string_equal(call("a", "++"), "{1, 2}");
    const mesh_pid pid = pid_of("a");
    /* This call is queued ahead of the message by which the reload switches the process. */
    call_later("a", "+", replies);
    assert_int_equal(replace(cell(2), NULL), MESH_OK);
    assert_string_equal(call("a", "+"), "{2, 4}");
    assert_seen(replies, "{2, 3}/0 ");
    assert_seen(seen.events, "switch2 :reload1 ");
    assert_int_equal(pid_of("a").number, pid.number);
    assert_string_equal(await(), "1 0 0 0");
    assert_string_equal(call("b", "+"), "{2, 1}");
    assert_string_equal(reload(1), "2 0 0 0");
    assert_string_equal(call("a", ""), "{1, 4}");
    assert_int_equal(report.reloads, 2);
    assert_string_equal(reload(1), "2 0 0 0"); /* Reloading the same version changes nothing. */
    assert_int_equal(report.reloads, 2);
}

TEST_RUNS(idle_processes_switch_and_stay_idle, BOTH)
{
    char id[16];
    mesh_module module = cell(1);
    module.idle_timeout_ms = 60000;
    start(module);
    assert_string_equal(call("asleep", "+"), "{1, 1}");
    passivate();
    for (int i = 0; i < 300; i++) {
        snprintf(id, sizeof id, "%d", i);
        assert_string_equal(call(id, "+"), "{1, 1}");
    }
    mesh_test_advance(8000);
    module = cell(2);
    module.idle_timeout_ms = 10000; /* The new timeout takes effect too. */
    assert_int_equal(replace(module, NULL), MESH_OK);
    assert_string_equal(await(), "300 0 0 0");
    mesh_test_advance(6000);
    seen.events[0] = '\0';
    assert_string_equal(call("7", ""), "{2, 1}");
    assert_string_equal(call("asleep", ""), "{2, 1}");
    assert_seen(seen.events, "restore2 restore2 ");
}

TEST_RUNS(an_owed_reply_delays_the_switch, BOTH)
{
    char replies[256] = "";
    start(cell(1));
    call_later("a", "d+", replies);
    mesh_test_settle();
    assert_string_equal(reload(2), "0 1 0 0");
    assert_string_equal(call("a", "+"), "{1, 2}");
    assert_string_equal(reload(3), "0 1 0 0");
    assert_int_equal(mesh_replyf(seen.owed, ":late"), MESH_OK);
    /* The process switches without a further message, and directly to the newest version. */
    assert_string_equal(await(), "1 0 0 0");
    assert_seen(seen.events, "switch3 :reload1 ");
    assert_string_equal(call("a", ""), "{3, 2}");
    assert_seen(replies, ":late/0 ");
}

TEST_RUNS(a_suspended_handler_finishes_on_the_old_code, BOTH)
{
    char replies[256] = "";
    start(cell(1));
    call_later("a", "+z+", replies);
    mesh_test_settle();
    assert_string_equal(reload(2), "0 1 0 0");
    seen.restore[2] = "z+"; /* This switch suspends, and the next reload arrives meanwhile. */
    mesh_test_advance(150);
    assert_seen(replies, "{1, 2}/0 ");
    assert_string_equal(reload(3), "0 1 0 0");
    mesh_test_advance(100);
    assert_string_equal(await(), "1 0 0 0");
    assert_seen(seen.events, "switch2 :reload1 switch3 :reload2 ");
    assert_string_equal(call("a", ""), "{3, 3}");
}

TEST_RUNS(a_process_keeps_its_relations_whatever_terminate_does, BOTH)
{
    mesh_pid named;
    start(cell(1));
    mesh_test_client *client = mesh_test_connect(node, "ada", NULL);
    assert_string_equal(call("a", is_durable ? "sno+m" : "sno+"), "{1, 1}");
    assert_string_equal(mesh_test_client_join(client, "c", "Cell", "a", NULL), "{:ok, nil}");
    const mesh_pid pid = pid_of("a");
    seen.restore[2] = "n";
    seen.terminate = is_durable ? "SNTtxbzMp" : "SNTtxbz";
    assert_int_equal(replace(cell(2), NULL), MESH_OK);
    assert_string_equal(call("a", "+b"), "{2, 2}");
    assert_string_equal(mesh_test_client_next(client), "{\"number\", 2}");
    assert_null(mesh_test_client_next(client));
    assert_int_equal(mesh_whereis(node, "cell", &named), MESH_OK);
    assert_int_equal(named.number, pid.number);
    assert_int_equal(mesh_publishf(node, mesh_str("news"), ":news"), MESH_OK);
    mesh_test_advance(5000);
    assert_non_null(strstr(seen.infos, ":news@2 "));
    assert_non_null(strstr(seen.infos, ":other@2 "));
    assert_int_equal(strlen(seen.infos), strlen(is_durable ? ":news@2 :other@2 1@2 " : ":news@2 :other@2 "));
}

TEST_RUNS(a_timer_of_restore_replaces_those_with_its_message, BOTH)
{
    start(cell(1));
    assert_string_equal(call("a", "to"), "{1, 0}");
    seen.restore[1] = seen.restore[2] = "t";
    mesh_test_advance(500);
    for (int i = 0; i < 9; i++)
        assert_string_equal(reload(2 - i % 2), "1 0 0 0");
    assert_int_equal(timers_count(&node->runtime), 3);
    mesh_test_advance(700);
    assert_seen(seen.infos, ":tick@2 :other@2 ");
    mesh_test_advance(700);
    assert_seen(seen.infos, "");
    assert_string_equal(call("a", "t"), "{2, 0}");
    mesh_test_advance(5000);
    assert_seen(seen.infos, ":tick@2 ");
}

TEST(a_module_without_snapshots_switches_at_its_next_start)
{
    mesh_module first = cell(1), second = cell(2);
    first.snapshot = second.snapshot = NULL;
    first.restore = second.restore = NULL;
    start(first);
    assert_string_equal(call("a", "+"), "{1, 1}");
    assert_int_equal(replace(second, NULL), MESH_OK);
    assert_string_equal(await(), "0 0 0 1");
    assert_string_equal(call("b", ""), "{2, 0}");
    assert_string_equal(call("a", "+x"), "{1, 2}");
    assert_string_equal(call("a", ""), "{2, 0}");
    assert_string_equal(await(), "0 0 0 0");
}

TEST(a_supervised_process_switches)
{
    const mesh_child child = {.id = "cell", .module = "Cell", .name = "cell"};
    const mesh_supervisor spec = {.size = sizeof spec, .children = &child, .count = 1};
    mesh_pid supervisor, before, after;
    start(cell(1));
    assert_int_equal(mesh_supervisor_start(node, &spec, &supervisor), MESH_OK);
    assert_int_equal(mesh_whereis(node, "cell", &before), MESH_OK);
    assert_string_equal(reload(2), "1 0 0 0");
    assert_int_equal(mesh_whereis(node, "cell", &after), MESH_OK);
    assert_int_equal(after.number, before.number);
    assert_int_equal(mesh_supervisor_stop(node, &supervisor, 1000), MESH_OK);
    /* The child is shut down through its link to the supervisor. */
    assert_seen(seen.events, "switch2 :reload1 :shutdown2 ");
}

/* ---- Refusals ---- */

TEST_RUNS(a_refusal_leaves_the_process_on_the_old_code, BOTH)
{
    start(cell(1));
    assert_string_equal(call("small", "+"), "{1, 1}");
    assert_string_equal(call("large", "++"), "{1, 2}");
    const mesh_pid pid = pid_of("large");
    seen.restore[2] = "tx?";
    seen.restore[3] = "t?";
    assert_string_equal(reload(3), "1 0 1 0");
    assert_string_equal(report.module, "Cell");
    assert_string_equal(report.capability, "c");
    assert_string_equal(report.id, "large");
    assert_string_equal(report.reason.text, "{:too_large, 2}");
    assert_logged("WARN process stays on the old code module=Cell capability=c id=\"large\" reason=*too_large*");
    seen.events[0] = '\0';
    assert_string_equal(call("large", "+"), "{1, 3}");
    assert_string_equal(call("new", ""), "{3, 0}");
    assert_seen(seen.events, ""); /* The refused switch is not attempted again. */
    mesh_test_advance(5000);
    assert_seen(seen.infos, ":tick@3 ");
    /* The restore of version 2 stops the processes that it accepts. */
    assert_int_equal(replace(cell(2), NULL), MESH_OK);
    assert_string_equal(call("large", ""), "{1, 3}");
    seen.restore[2] = NULL;
    mesh_test_settle();
    assert_string_equal(reload(2), "1 0 0 0"); /* A reload with the same definition tries the switch again. */
    assert_string_equal(report.id, "");
    assert_int_equal(pid_of("large").number, pid.number);
}

TEST_RUNS(a_version_that_refuses_everything_leaves_all_ids_usable, BOTH)
{
    start(cell(1));
    assert_string_equal(call("asleep", "++"), "{1, 2}");
    passivate();
    seen.restore[2] = seen.restore[3] = is_durable ? "+wmpt!" : "+t!";
    assert_string_equal(reload(2), "0 0 0 0");
    assert_string_equal(call("asleep", "+"), "{1, 3}");
    assert_string_equal(await(), "0 0 1 0 rejected");
    assert_string_equal(report.reason.text, "{:restore, :MESH_ENOMATCH}");
    assert_string_equal(call("new", "+"), "{1, 1}");
    assert_string_equal(reload(3), "0 0 2 0 rejected");
    mesh_test_advance(5000);
    assert_seen(seen.infos, "");
    passivate();
    assert_string_equal(await(), "0 0 0 0 rejected");
    seen.events[0] = '\0';
    assert_string_equal(call("new", "+"), "{1, 2}");
    assert_seen(seen.events, "restore3 restore1 ");
    seen.restore[2] = NULL;
    assert_string_equal(reload(2), "1 0 0 0");
    assert_string_equal(call("asleep", ""), "{2, 3}");
}

TEST_RUNS(a_snapshot_that_no_version_reads_rejects_none, BOTH)
{
    start(cell(1));
    assert_string_equal(call("a", "++"), "{1, 2}");
    passivate();
    seen.restore[1] = "!";
    seen.restore[2] = "?";
    assert_string_equal(reload(2), "0 0 0 0");
    assert_string_equal(call("a", ""), "MESH_EINIT");
    assert_logged("WARN process failed to start *too_large*");
    assert_string_equal(await(), "0 0 0 0");
    assert_string_equal(call("b", ""), "{2, 0}");
}

TEST_RUNS(a_transient_error_of_restore_selects_no_old_code, BOTH)
{
    static const int errors[] = {MESH_ETIMEOUT, MESH_ECRASHED, MESH_EBUSY, MESH_ENOMEM, MESH_ESYSTEM, MESH_EINIT};
    start(cell(1));
    assert_string_equal(call("a", "+"), "{1, 1}");
    assert_string_equal(reload(2), "1 0 0 0");
    passivate();
    seen.restore[2] = "e";
    for (size_t i = 0; i < sizeof errors / sizeof *errors; i++) {
        seen.error = errors[i];
        assert_string_equal(call("a", ""), "MESH_EINIT");
        mesh_test_advance(6000);
    }
    /* A transient error selects no older code either when it occurs in the fallback from a version that has refused. */
    seen.restore[3] = "!";
    assert_string_equal(reload(3), "0 0 0 0");
    assert_string_equal(call("a", ""), "MESH_EINIT");
    seen.error = MESH_OK;
    assert_string_equal(call("a", ""), "{2, 1}");
}

static int refuse_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self, (void)state, (void)out;
    return MESH_ETOOBIG;
}

TEST(a_failing_snapshot_is_no_fault_of_the_new_version)
{
    mesh_module broken = cell(1);
    broken.snapshot = refuse_snapshot;
    start(broken);
    assert_string_equal(call("a", "+"), "{1, 1}");
    assert_string_equal(reload(2), "0 0 1 0");
    assert_string_equal(report.reason.text, "{:snapshot, :MESH_ETOOBIG}");
    assert_string_equal(call("a", ""), "{1, 1}");
    assert_string_equal(call("b", ""), "{2, 0}");
}

TEST_RUNS(a_version_that_cannot_save_is_refused, BOTH)
{
    mesh_module broken = cell(2);
    broken.snapshot = refuse_snapshot;
    start(cell(1));
    assert_string_equal(call("a", "+"), "{1, 1}");
    assert_int_equal(replace(broken, NULL), MESH_OK);
    assert_string_equal(await(), "0 0 1 0 rejected");
    assert_string_equal(report.reason.text, "{:snapshot, :MESH_ETOOBIG}");
    assert_seen(seen.events, "switch2 :reload2 ");
    assert_string_equal(call("a", "+"), "{1, 2}");
    assert_string_equal(reload(3), "1 0 0 0");
}

TEST(another_build_ends_a_quarantine)
{
    struct class *class;
    start(cell(1));
    assert_int_equal(runtime_class_here(&node->runtime, "Cell", "c", &class), MESH_OK);
    quarantine_blame(&node->runtime, class, mesh_str("a"), 0, "SIGSEGV", 60000);
    assert_string_equal(reload(2), "0 0 0 0");
    assert_string_equal(call("a", ""), "MESH_EBACKOFF");
    versions_newest(class->module)->module.build.hash++; /* Pretend that the version has come from another file. */
    assert_string_equal(call("a", ""), "{2, 0}");
}

/* ---- Durable processes ---- */

static size_t tagged(void)
{
    mesh_found found;
    assert_int_equal(mesh_find(node, &(mesh_query){.capability = "c", .module = "Cell", .tag = "tag"}, &found),
                     MESH_OK);
    const size_t count = found.count;
    mesh_found_release(&found);
    return count;
}

TEST_RUNS(a_durable_switch_is_saved_as_a_step, DURABLE)
{
    start(cell(1));
    assert_string_equal(call("a", "w+w"), "{1, 1}");
    seen.restore[2] = "+wgpz";
    assert_int_equal(replace(cell(2), NULL), MESH_OK);
    mesh_test_advance(50);
    assert_seen(seen.infos, ""); /* Nothing is saved while the restore is suspended. */
    mesh_test_advance(100);
    assert_seen(seen.infos, "2@0 ");
    mesh_test_crash(node);
    seen.restore[2] = NULL;
    start(cell(2));
    assert_int_equal(tagged(), 1);
    assert_string_equal(call("a", ""), "{2, 2}");
    assert_string_equal(call("a", "#"), "{2, 3}");
}

TEST_RUNS(a_refused_step_is_discarded, DURABLE)
{
    char replies[256] = "";
    start(cell(1));
    const mesh_pid pid = pid_of("a");
    call_later("a", "+w+wmp", replies);
    while (mesh_test_mailbox(node, "c", "Cell", "a", NULL, 0) > 0)
        assert_true(mesh_test_step());
    seen.restore[2] = "W++wgMmppcz!"; /* This restore runs while the previous step is not yet saved. */
    assert_int_equal(replace(cell(2), NULL), MESH_OK);
    assert_string_equal(call("a", "+p#"), "{1, 2}");
    assert_string_equal(await(), "0 0 1 0 rejected");
    mesh_test_advance(5000);
    assert_seen(seen.infos, "2@0 3@0 2@1 ");
    assert_int_equal(pid_of("a").number, pid.number);
    assert_string_equal(call("a", "+w#"), "{1, 3}");
    mesh_test_crash(node);
    start(cell(1));
    assert_int_equal(tagged(), 0);
    assert_string_equal(call("a", "+p#"), "{1, 3}");
    mesh_test_advance(5000);
    assert_seen(seen.infos, "4@0 ");
}

TEST_RUNS(clients_do_not_hear_a_refused_restore, DURABLE)
{
    start(cell(1));
    mesh_test_client *client = mesh_test_connect(node, "ada", NULL);
    assert_string_equal(mesh_test_client_join(client, "c", "Cell", "a", NULL), "{:ok, nil}");
    seen.restore[2] = "!";
    assert_string_equal(reload(2), "0 0 1 0 rejected");
    assert_string_equal(call("a", "+b"), "{1, 1}");
    assert_string_equal(mesh_test_client_next(client), "{\"number\", 1}");
    seen.restore[2] = "+b!"; /* The discarded event leaves a gap in the client's stream. */
    assert_string_equal(reload(2), "0 0 1 0 rejected");
    assert_string_equal(mesh_test_client_next(client), ":lost");
    assert_string_equal(mesh_test_client_join(client, "c", "Cell", "a", NULL), "{:ok, nil}");
}

TEST_RUNS(a_reminder_wakes_an_id_whose_snapshot_is_refused, DURABLE)
{
    start(cell(1));
    assert_string_equal(call("a", "+m"), "{1, 1}");
    passivate();
    seen.restore[2] = "+m!";
    assert_string_equal(reload(2), "0 0 0 0");
    mesh_test_advance(5000);
    assert_seen(seen.infos, "1@1 ");
}

/* ---- Field tables ---- */

struct before {
    char *name;
    int dropped;
};

struct after {
    int added;
    char *name;
};

struct between {
    int added, dropped;
    char *name;
};

static const mesh_field between_fields[] = {
    MESH_FIELD(struct between, added), MESH_FIELD(struct between, dropped), MESH_FIELD(struct between, name), {0}};
static const mesh_field before_fields[] = {MESH_FIELD(struct before, name), MESH_FIELD(struct before, dropped), {0}};
static const mesh_field after_fields[] = {MESH_FIELD(struct after, added), MESH_FIELD(struct after, name), {0}};

static int before_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct before *s = state;
    (void)self, (void)message;
    s->name = s->name != NULL ? s->name : strdup("ada");
    return mesh_replyf(from, "{~s, ~i}", (const char *)s->name, ++s->dropped);
}

static int after_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct after *s = state;
    (void)self, (void)message;
    return mesh_replyf(from, "{~i, ~s}", ++s->added, (const char *)s->name);
}

TEST(unknown_fields_survive_switches)
{
    mesh_module before = {.size = sizeof before, .name = "Cell", .fields = before_fields, .handle_call = before_call};
    mesh_module after = {.size = sizeof after, .name = "Cell", .fields = after_fields, .handle_call = after_call};
    start(before);
    assert_string_equal(call("a", ""), "{\"ada\", 1}");
    /* Without this version, the next one would look like a rename. */
    assert_int_equal(replace((mesh_module){.size = sizeof before, .name = "Cell", .fields = between_fields}, NULL),
                     MESH_OK);
    mesh_test_settle();
    assert_int_equal(replace(after, NULL), MESH_OK);
    assert_string_equal(call("a", ""), "{1, \"ada\"}");
    assert_string_equal(reload(2), "0 0 1 0 rejected"); /* Version 2 cannot read a map. */
    assert_int_equal(replace(before, NULL), MESH_OK);
    assert_string_equal(call("a", ""), "{\"ada\", 2}");
    assert_int_equal(replace(after, NULL), MESH_OK);
    assert_string_equal(call("a", ""), "{2, \"ada\"}");
}

/* ---- Clusters ---- */

TEST_RUNS(a_snapshot_moves_to_a_node_that_refuses_it, BOTH)
{
    const mesh_module first = cell(1);
    char id[16];
    mesh_node *other = node = start_node("a@host", &first);
    for (int i = 0; i < 8; i++) {
        snprintf(id, sizeof id, "%d", i);
        assert_string_equal(call(id, i % 2 ? "+" : "++"), i % 2 ? "{1, 1}" : "{1, 2}");
    }
    node = start_node("b@host", &first);
    seen.restore[2] = "?";
    assert_string_equal(reload(2), "0 0 0 0");
    mesh_test_advance(3000);
    assert_int_equal(mesh_node_stop(other), MESH_OK);
    for (int i = 0; i < 8; i++) {
        snprintf(id, sizeof id, "%d", i);
        assert_string_equal(call(id, ""), i % 2 ? "{2, 1}" : "{1, 2}");
    }
    assert_string_equal(await(), "0 0 4 0");
}

/* ---- The functions ---- */

static void assert_refused(mesh_module module, int error, const char *text)
{
    const mesh_module added = {.size = sizeof added, .name = "Added"};
    mesh_reason why;
    assert_int_equal(mesh_replace_modules(node, (const mesh_module *[]){&added, &module}, 2, &why), error);
    assert_string_equal(why.text, text);
    assert_string_equal(mesh_test_call(node, "c", "Added", "a", "nil"), "MESH_ENOMODULE");
}

TEST(a_replacement_is_all_or_none)
{
    mesh_module module = cell(2);
    start(cell(1));
    module.durable = true;
    assert_refused(module, MESH_EINVAL, "module Cell: only a restart can change whether it is durable");
    module = cell(2), module.awake = true;
    assert_refused(module, MESH_EINVAL, "module Cell: only a restart can change whether it is awake");
    module = cell(2), module.snapshot = NULL;
    assert_refused(module, MESH_EINVAL, "module Cell: only a restart can change whether it has snapshots");
    module = cell(2), module.name = "Added";
    assert_refused(module, MESH_EINVAL, "module Added has two definitions");
    module = cell(2), module.fields = sink_fields;
    assert_refused(module, MESH_EINVAL, "module Cell: it has both fields and snapshot");
    module.size = 1;
    assert_refused(module, MESH_EINVAL,
                   "modules[1]: set .size = sizeof(mesh_module), or rebuild the program with this release");
    assert_string_equal(call("a", ""), "{1, 0}");
    module = cell(2), module.name = "Added";
    assert_int_equal(replace(module, NULL), MESH_OK);
    assert_string_equal(mesh_test_call(node, "c", "Added", "a", "\"+\""), "{2, 1}");
    assert_string_equal(reload(2), "1 0 0 0");
    module = cell(2);
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    assert_int_equal(mesh_register_module(node, &version1), MESH_EEXISTS);
}

TEST(reloads_need_the_option_and_are_limited)
{
    mesh_reason why;
    assert_int_equal(mesh_node_start(NULL, &node), MESH_OK);
    assert_int_equal(replace(cell(1), &why), MESH_EINVAL);
    assert_string_equal(why.text, "the node is not reloadable");
    assert_int_equal(mesh_await_reload(node, 0, &report), MESH_EINVAL);
    start(cell(1));
    assert_int_equal(mesh_await_reload(node, 0, &(mesh_reload_report){0}), MESH_EINVAL);
    assert_string_equal(call("a", "+"), "{1, 1}");
    for (int i = 0; i < MESH_RELOADS_MAX; i++)
        assert_int_equal(replace(cell(2 + i % 2), NULL), MESH_OK);
    assert_refused(cell(1), MESH_ELIMIT, "the node has been reloaded 500 times, and needs a restart");
    assert_int_equal(times_reached(node, "reloads"), 1);
    assert_string_equal(call("a", ""), "{3, 1}");
    /* Old code is never unloaded, so only a restart makes room. */
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    start(cell(1));
    assert_int_equal(replace(cell(2), NULL), MESH_OK);
    record_recovery("reloads");
}

/* ---- States that tasks point into ---- */

struct account {
    int64_t unused[2], balance; /* `unused` comes first, because the allocator overwrites the start of a freed block. */
    char *owner;
};

static int (*start_bonus)(void *account); /* one of the bonus_by functions */
static int bonuses;                       /* the number of bonuses that have found their account intact */

static void bonus_add(void *context, int error, const mesh_result *result)
{
    struct account *account = context;
    (void)error, (void)result;
    bonuses += account->owner != NULL && strcmp(account->owner, "ada") == 0;
    account->balance += 7;
}

static int bonus_after_wait(mesh_done_fn done, void *account)
{
    const mesh_request slow = {.capability = "c", .module = "Sink", .id = mesh_str("slow"), .timeout_ms = 100};
    return mesh_call_async(node, &slow, done, account);
}

static int bonus_by_completion(void *account)
{
    return bonus_after_wait(bonus_add, account);
}

static int bonus_task(mesh_node *own, void *account)
{
    const mesh_request slow = {.capability = "c", .module = "Sink", .id = mesh_str("slow"), .timeout_ms = 100};
    mesh_result result;
    bonus_add(account, mesh_call(own, &slow, &result), NULL);
    return MESH_OK;
}

static int bonus_by_task(void *account)
{
    return mesh_spawn(node, bonus_task, account, NULL);
}

static void chain_blocking(void *account)
{
    assert_int_equal(bonus_by_task(account), MESH_OK);
}

static int chain_task(mesh_node *own, void *account)
{
    return mesh_blocking(own, chain_blocking, account);
}

static void chain_completion(void *account, int error, const mesh_result *result)
{
    (void)error, (void)result;
    assert_int_equal(mesh_spawn(node, chain_task, account, NULL), MESH_OK);
}

/* A completion starts a task, whose blocking function starts another. */
static int bonus_by_chain(void *account)
{
    return bonus_after_wait(chain_completion, account);
}

static int account_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct account *account = state;
    int rc = MESH_OK;
    if (mesh_match(message, "\"open\"") == MESH_OK) {
        account->owner = strdup("ada");
        rc = start_bonus(account);
    } else if (mesh_match(message, "\"stop\"") == MESH_OK) {
        rc = mesh_stop(self, (mesh_term){0});
    } else if (mesh_match(message, "\"crash\"") == MESH_OK) {
        rc = MESH_ENOMATCH;
    }
    return rc ? rc : mesh_replyf(from, "~i", account->balance);
}

static int account_refuse(mesh_process *self, void *state, mesh_term saved)
{
    (void)self, (void)saved;
    assert_int_equal(start_bonus(state), MESH_OK);
    return MESH_ENOMATCH;
}

enum parting { BY_PASSIVATION, BY_STOP, BY_CRASH, BY_SWITCH, BY_REFUSAL, PARTINGS };

static void assert_state_outlives(enum parting parting, bool reloadable)
{
    static const mesh_field fields[] = {MESH_FIELD(struct account, balance),
                                        MESH_FIELD(struct account, owner),
                                        MESH_UNSAVED(struct account, unused),
                                        {0}};
    mesh_module module = {
        .size = sizeof module, .name = "Cell", .fields = fields, .handle_call = account_call, .durable = is_durable};
    node = new_node((mesh_node_options){.store = mesh_test_store(), .log = logged_sink, .reloadable = reloadable});
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    assert_int_equal(mesh_register_module(node, &sink), MESH_OK);
    assert_int_equal(mesh_register_capability(node, "c", NULL), MESH_OK);
    bonuses = 0;
    assert_string_equal(call("a", "open"), "0");
    if (parting == BY_PASSIVATION) {
        passivate();
    } else if (parting < BY_SWITCH) {
        (void)call("a", parting == BY_STOP ? "stop" : "crash");
    } else {
        module.handle_cast = sink_cast;
        module.restore = parting == BY_REFUSAL ? account_refuse : NULL;
        assert_int_equal(replace(module, NULL), MESH_OK);
    }
    mesh_test_settle();
    assert_int_equal(bonuses, 0);
    for (int round = 0; round < 2; round++) { /* One round runs before the bonus is added, and one after it. */
        for (char id[] = "b"; id[0] <= 'z'; id[0]++)
            assert_string_equal(call(id, ""), "0");
        mesh_test_advance(300);
    }
    assert_int_equal(bonuses, parting == BY_REFUSAL ? 2 : 1);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

TEST_RUNS(a_state_outlives_the_tasks_and_completions_of_its_process, BOTH)
{
    int (*const starts[])(void *) = {bonus_by_task, bonus_by_completion, bonus_by_chain};
    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++) {
        start_bonus = starts[i];
        for (enum parting parting = 0; parting < PARTINGS; parting++) {
            assert_state_outlives(parting, true);
            if (parting < BY_SWITCH)
                assert_state_outlives(parting, false);
        }
    }
}
