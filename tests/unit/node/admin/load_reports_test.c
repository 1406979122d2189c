/* Tests of the mesh_admin functions hot_ids, modules, crashes, builds, health and vitals, and of
 * mesh_module_stats_read, on a server and a gateway that lacks its capability and its module Worker. */
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include <mesh/admin.h>

#include <mesh/endpoint.h>

#include "actor/runtime/routing/absent.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "node/assembly/stats_history.h"
#include "node/assembly/vitals.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/net/memnet.h"
#include "unit/node/admin/client.h"

enum { SHARDS = 16, SLOW_MS = 120 };

static struct memnet *net;
static mesh_node *server, *gateway;
static struct admin_client client; /* The client that calls the server's functions. */

static int set_up(void **state)
{
    mesh_module worker = agent_module(false);
    (void)state;
    worker.name = "Worker";
    net = memnet_create();
    server = memnet_node(net, 0, "test", SHARDS);
    gateway = memnet_node(net, 1, NULL, 0);
    assert_int_equal(mesh_register_module(server, &worker), MESH_OK);
    memnet_link(net, server, gateway);
    memnet_await_held(server, SHARDS);
    memnet_await_nodes(gateway, "test", 1);
    admin_client_init(&client, server);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    assert_int_equal(mesh_node_stop(gateway), MESH_OK);
    assert_int_equal(mesh_node_stop(server), MESH_OK);
    admin_client_fini(&client);
    memnet_destroy(net);
    return 0;
}

FIXTURE(set_up, tear_down)

/* Returns the first element of a list that matches a pattern, or an empty term. */
static mesh_term find(mesh_term list, const char *pattern)
{
    mesh_reader at = mesh_reader_of(list);
    mesh_term item;
    uint32_t count;
    assert_int_equal(mesh_read_list(&at, &count), MESH_OK);
    while (count-- > 0 && mesh_read_term(&at, &item) == MESH_OK)
        if (mesh_match(item, pattern) == MESH_OK)
            return item;
    return (mesh_term){0};
}

static mesh_term member(mesh_term map, const char *pattern)
{
    mesh_term value;
    assert_int_equal(mesh_match(map, pattern, &value), MESH_OK);
    return value;
}

/* ---- hot_ids ---- */

static void rest(void *unused)
{
    (void)unused;
    poll(NULL, 0, SLOW_MS);
}

static int act_wait(struct scene *s)
{
    mesh_blocking(s->node, rest, NULL);
    return act_ok(s);
}

/* The load is repeated until the report shows it, since samples expire and a handler ends after its reply. */
TEST(a_hot_id_and_a_waiting_one_are_found)
{
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    mesh_term slow = {0}, first = {0};
    uint64_t mean_ns, max_ns;
    char id[16];
    while (slow.data == NULL || mesh_match(first, "%{capability: \"test\", module: \"Agent\", id: \"hot\"}") != 0) {
        assert_true(now_ms() < until_ms);
        assert_int_equal(act_call(gateway, "slow", act_wait, NULL, NULL), MESH_OK);
        for (int i = 0; i < 300; i++) {
            snprintf(id, sizeof id, "cool-%d", i);
            assert_int_equal(act_cast(server, i % 3 == 0 ? "hot" : id, act_add, NULL), MESH_OK);
        }
        assert_int_equal(act_call(server, "hot", act_ok, NULL, NULL), MESH_OK);
        const mesh_term report = admin_call(&client, "hot_ids", "[]");
        assert_int_equal(mesh_match(report, "%{window_ms: 5000, messages: _}"), MESH_OK);
        slow = find(member(report, "%{slowest: ~t}"), "%{id: \"slow\", truncated: false}");
        first = find(member(report, "%{most_called: ~t}"), "_");
    }
    assert_int_equal(mesh_match(slow, "%{mean_ns: ~u, max_ns: ~u}", &mean_ns, &max_ns), MESH_OK);
    assert_true(mean_ns >= SLOW_MS * UINT64_C(900000) && max_ns >= mean_ns);
}

TEST(a_long_id_is_whole_while_its_process_lives)
{
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    char id[MESH_ID_MAX + 1] = "";
    memset(id, 'x', MESH_ID_MAX);
    for (int ended = 0; ended <= 1; ended++) {
        mesh_term entry = {0};
        mesh_bytes shown;
        while (entry.data == NULL) {
            assert_true(now_ms() < until_ms);
            assert_int_equal(act_call(server, id, ended ? act_stop : act_ok, NULL, NULL), MESH_OK);
            entry = find(member(admin_call(&client, "hot_ids", "[]"), "%{most_called: ~t}"),
                         ended ? "%{truncated: true}" : "%{truncated: false}");
        }
        assert_int_equal(mesh_match(entry, "%{id: ~b}", &shown), MESH_OK);
        assert_int_equal(shown.len, ended ? HANDLER_SAMPLE_ID_BYTES : MESH_ID_MAX);
        assert_memory_equal(shown.data, id, shown.len);
    }
}

/* ---- Endpoints ---- */

static void on_joined(void *context, void *joiner, void **room, mesh_term reply)
{
    (void)context, (void)joiner, (void)room, (void)reply;
}

/* This callback blocks, which makes the endpoint the slowest and busiest process. */
static void on_ended(void *ended, void *joiner, mesh_join_end how, const mesh_outcome *outcome)
{
    (void)joiner, (void)how, (void)outcome;
    rest(NULL);
    gate_add(ended);
}

TEST(endpoints_are_neither_counted_nor_listed)
{
    static const char *const reports[][2] = {{"hot_ids", "[]"},  {"modules", "[]"}, {"largest", "[0]"},
                                             {"find", "[\"\"]"}, {"waits", "[]"},   {"busy", "[]"}};
    static char text[8192];
    struct gate ended = GATE_INIT;
    const mesh_endpoint_options options = {sizeof options, &ended,   on_joined,          ignore_event,
                                           ignore_event,   on_ended, ignore_emptied_room};
    const mesh_request to = {.capability = "test", .module = "Nobody", .id = mesh_str("a")};
    mesh_endpoint *endpoint;
    mesh_join *join;
    assert_int_equal(act_call(server, "a", act_ok, NULL, NULL), MESH_OK);
    assert_int_equal(mesh_endpoint_open(server, &options, &endpoint), MESH_OK);
    for (int i = 1; i <= 2; i++) {
        assert_int_equal(mesh_endpoint_join(endpoint, &to, &(mesh_identity){0}, NULL, &join), MESH_OK);
        gate_await(&ended, i);
        mesh_endpoint_leave(join);
    }
    for (size_t i = 0; i < sizeof reports / sizeof *reports; i++) {
        mesh_inspect_text(admin_call(&client, reports[i][0], reports[i][1]), text, sizeof text);
        if (strstr(text, "mesh_endpoint") != NULL && strstr(text, "stuck: true") == NULL)
            fail_msg("%s: %s", reports[i][0], text);
    }
    assert_int_equal(mesh_match(admin_call(&client, "stats", "[]"), "%{processes: 1}"), MESH_OK);
    mesh_endpoint_close(endpoint);
}

/* ---- modules ---- */

struct attempt {
    const char *capability, *module, *id;
    act_fn act;
};

static int call_from(mesh_node *node, void *arg)
{
    const struct attempt *a = arg;
    mesh_buf message;
    mesh_result result;
    act_message(&message, a->act, NULL);
    mesh_request request = act_request(a->id, &message);
    request.capability = a->capability;
    request.module = a->module;
    const int rc = mesh_call(node, &request, &result);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    return rc;
}

static int call_from_task(mesh_node *node, struct attempt *a)
{
    mesh_task *task;
    int rc;
    assert_int_equal(mesh_spawn(node, call_from, a, &task), MESH_OK);
    assert_int_equal(mesh_await(task, PATIENCE_MS, &rc), MESH_OK);
    return rc;
}

static void on_done(void *gate, int error, const mesh_result *result)
{
    (void)result;
    if (error == MESH_ECRASHED)
        gate_add(gate);
}

static void crash_asynchronously(mesh_node *node, const char *module, const char *id)
{
    static struct gate done = GATE_INIT;
    const int before = gate_count(&done);
    mesh_buf message;
    act_message(&message, act_crash, NULL);
    mesh_request request = act_request(id, &message);
    request.module = module;
    assert_int_equal(mesh_call_async(node, &request, on_done, &done), MESH_OK);
    gate_await(&done, before + 1);
    mesh_buf_fini(&message);
}

/* Returns the statistics of a module or, if `module` is NULL, the entry that sums up the remaining modules. */
static mesh_module_stats module_stats_of(mesh_node *node, const char *module)
{
    mesh_module_stats_list *list;
    mesh_module_stats found = {0};
    assert_int_equal(mesh_module_stats_read(node, &list), MESH_OK);
    for (const mesh_module_stats *s = list->entry; s < list->entry + list->count; s++)
        if (module != NULL ? s->module != NULL && strcmp(s->module, module) == 0 : s->module == NULL)
            found = *s;
    mesh_module_stats_free(list);
    return found;
}

TEST(each_error_is_counted_once_under_its_module)
{
    static struct parked parked = PARKED_INIT;
    assert_int_equal(call_from(gateway, &(struct attempt){"test", "Worker", "a", act_crash}), MESH_ECRASHED);
    assert_int_equal(call_from_task(gateway, &(struct attempt){"test", "Worker", "b", act_crash}), MESH_ECRASHED);
    crash_asynchronously(gateway, "Worker", "c");
    assert_int_equal(call_from(server, &(struct attempt){"test", "Agent", "a", act_crash}), MESH_ECRASHED);
    assert_int_equal(call_from_task(server, &(struct attempt){"test", "Agent", "b", act_crash}), MESH_ECRASHED);
    crash_asynchronously(server, "Agent", "c");
    assert_int_equal(call_from(gateway, &(struct attempt){"test", "Typo", "a", act_ok}), MESH_ENOMODULE);
    act_abandon(gateway, "d", &parked);
    reply_late(parked.from[0]);

    assert_int_equal(module_stats_of(gateway, "Worker").errors[MESH_ECRASHED], 3);
    assert_string_equal(module_stats_of(gateway, "Worker").capability, "test");
    assert_int_equal(module_stats_of(gateway, "Worker").calls, 0);
    assert_true(module_stats_of(gateway, "Agent").errors[MESH_ETIMEOUT] >= 1);
    assert_int_equal(module_stats_of(gateway, NULL).errors[MESH_ENOMODULE], 1);
    assert_int_equal(module_stats_of(server, "Agent").errors[MESH_ETIMEOUT], 0);

    const mesh_term modules = member(admin_call(&client, "modules", "[]"), "%{count: 2, modules: ~t}");
    assert_non_null(
        find(modules, "%{capability: \"test\", module: \"Worker\", calls: 3, crashes: 3, errors: []}").data);
    const mesh_term agent = find(modules, "%{module: \"Agent\", errors: [{:MESH_ECRASHED, 3}]}");
    assert_non_null(find(member(agent, "%{handler_times: ~t}"), "{_, _}").data);
}

static int act_drop(struct scene *s)
{
    return mesh_from_drop(s->from);
}

TEST(the_total_of_errors_includes_those_without_a_counter)
{
    struct stats_history *history = stats_history_create(&server->runtime);
    mesh_buf samples;
    assert_int_equal(act_call(server, "a", act_crash, NULL, NULL), MESH_ECRASHED);
    assert_int_equal(act_call(server, "b", act_drop, NULL, NULL), MESH_ENOREPLY);
    assert_int_equal(act_call(server, "c", act_drop, NULL, NULL), MESH_ENOREPLY);
    assert_int_equal(mesh_match(admin_call(&client, "stats", "[]"), "%{crashes: 1, refused: 0, errors: 3}"), MESH_OK);

    stats_history_tick(history, clock_now_ns() + STATS_HISTORY_EVERY_MS * UINT64_C(1000000));
    mesh_buf_init(&samples);
    assert_int_equal(stats_history_put(history, 3600, &samples), MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&samples), "%{errors: [3]}"), MESH_OK);
    mesh_buf_fini(&samples);
    stats_history_destroy(history);
}

TEST(a_refusal_without_a_counter_of_its_own_is_one_error)
{
    assert_int_equal(call_from(server, &(struct attempt){"test", "Typo", "a", act_ok}), MESH_ENOMODULE);
    assert_int_equal(mesh_match(admin_call(&client, "stats", "[]"), "%{refused: 1, errors: 1}"), MESH_OK);
    assert_int_equal(call_from(server, &(struct attempt){"typo", "Agent", "a", act_ok}), MESH_ENOCAPABILITY);
    assert_int_equal(mesh_match(admin_call(&client, "stats", "[]"), "%{errors: 2}"), MESH_OK);
}

TEST(refused_casts_are_counted)
{
    uint64_t refused = 0;
    for (int i = 0; refused == 0; i++) { /* Crashes the process until its id backs off. */
        assert_true(i < 1000);
        (void)act_call(server, "a", act_crash, NULL, NULL);
        const uint64_t before = module_stats_of(server, "Agent").errors[MESH_EBACKOFF];
        refused = act_cast(server, "a", act_add, NULL) == MESH_EBACKOFF;
        assert_int_equal(module_stats_of(server, "Agent").errors[MESH_EBACKOFF], before + refused);
    }
}

TEST(the_names_of_other_nodes_modules_are_bounded)
{
    mesh_module_stats_list *list;
    char name[16];
    for (int i = 0; i < ABSENT_ERRORS_MAX + 3; i++) {
        mesh_module module = agent_module(false);
        snprintf(name, sizeof name, "M%d", i);
        module.name = name;
        assert_int_equal(mesh_register_module(server, &module), MESH_OK);
        assert_int_equal(call_from(gateway, &(struct attempt){"test", name, "a", act_crash}), MESH_ECRASHED);
    }
    assert_int_equal(mesh_module_stats_read(gateway, &list), MESH_OK);
    assert_int_equal(list->count, ABSENT_ERRORS_MAX + 1);
    mesh_module_stats_free(list);
    assert_int_equal(module_stats_of(gateway, NULL).errors[MESH_ECRASHED], 3);
    assert_int_equal(mesh_module_stats_read(NULL, &list), MESH_EINVAL);
    assert_int_equal(mesh_module_stats_read(gateway, NULL), MESH_EINVAL);
    mesh_module_stats_free(NULL);
}

/* ---- crashes, builds and health ---- */

static int act_overdraw(struct scene *s)
{
    mesh_buf reason;
    mesh_buf_init(&reason);
    (void)mesh_build(&reason, "{:overdrawn, ~i}", agent_number_in_id(s->self));
    const int rc = mesh_crash(s->self, mesh_buf_term(&reason));
    mesh_buf_fini(&reason);
    return rc;
}

TEST(crashes_are_grouped_by_module_and_reason)
{
    char id[16];
    for (int i = 1; i <= 40; i++) {
        snprintf(id, sizeof id, "a%d", i);
        assert_int_equal(act_call(gateway, id, act_overdraw, NULL, NULL), MESH_ECRASHED);
    }
    assert_int_equal(call_from(server, &(struct attempt){"test", "Worker", "w7", act_overdraw}), MESH_ECRASHED);
    script.on_init = act_crash;
    assert_int_equal(act_call(server, "unborn", act_ok, NULL, NULL), MESH_EINIT);
    script.on_init = NULL;
    assert_int_equal(mesh_match(admin_call(&client, "crashes", "[]"),
                                "[%{module: \"Agent\", pattern: \"{:overdrawn, *}\", crashes: 40, capability: "
                                "\"test\", id: \"a40\", reason: \"{:overdrawn, 40}\", ago_ms: _}, "
                                "%{module: \"Worker\", crashes: 1, id: \"w7\"}, "
                                "%{module: \"Agent\", pattern: \":MESH_EINVAL\", crashes: 1, id: \"unborn\"}]"),
                     MESH_OK);
}

TEST(builds_name_the_object_of_each_module)
{
    char program[4096];
    mesh_bytes version, build, file;
    mesh_term modules;
    assert_int_equal(mesh_match(admin_call(&client, "builds", "[]"), "%{version: ~b, build: ~b, modules: ~t}", &version,
                                &build, &modules),
                     MESH_OK);
    assert_true(version.len >= strlen("0.0.0") && build.len >= 16);
    assert_int_equal(mesh_match(find(modules, "%{name: \"Worker\"}"), "%{build: ~b, file: ~b}", &build, &file),
                     MESH_OK);
    assert_true(build.len >= 16);
    assert_int_equal(file.len, readlink("/proc/self/exe", program, sizeof program));
    assert_memory_equal(file.data, program, file.len);
}

TEST(health_names_the_state_and_its_cause)
{
    assert_int_equal(mesh_match(admin_call(&client, "health", "[]"),
                                "%{state: :serving, why: \"\", now_ms: _, certificate_expires_ms: 0}"),
                     MESH_OK);
    serve_shards(gateway, "test", SHARDS);
    memnet_await_nodes(server, "test", 2);
    admin_call_expect(&client, "drain", "[60000]", ":ok");
    assert_int_equal(mesh_match(admin_call(&client, "health", "[]"),
                                "%{state: :drained, why: \"the node has handed all its shards over\"}"),
                     MESH_OK);
}

/* ---- vitals ---- */

TEST(vitals_count_only_recent_errors)
{
    static const char one_crash[] = "%{errors: [%{module: \"Agent\", error: :MESH_ECRASHED, count: 1}]}";
    LOCAL_BUF(reply);
    assert_int_equal(call_from(server, &(struct attempt){"test", "Agent", "a", act_crash}), MESH_ECRASHED);
    limit_reached(server->runtime.limits, LIMIT_TIMERS);
    uint64_t now_ns = clock_now_ns();
    for (int i = 0; i <= VITALS_SAMPLES; i++, now_ns += VITALS_EVERY_MS * UINT64_C(1000000)) {
        mesh_buf_clear(&reply);
        assert_int_equal(vitals_build(server->vitals, now_ns, &reply), MESH_OK);
        const mesh_term vitals = mesh_buf_term(&reply);
        assert_int_equal(mesh_match(vitals, one_crash) == MESH_OK, i < VITALS_SAMPLES);
        assert_int_equal(mesh_match(vitals, "%{limits: [%{limit: \"timers\", count: 1}]}") == MESH_OK,
                         i < VITALS_SAMPLES);
    }
    assert_int_equal(mesh_match(mesh_buf_term(&reply), "%{span_ms: 30000, errors: [], limits: []}"), MESH_OK);
    assert_int_equal(call_from(server, &(struct attempt){"test", "Agent", "b", act_crash}), MESH_ECRASHED);
    assert_int_equal(mesh_match(admin_call(&client, "vitals", "[]"), one_crash), MESH_OK);
}

TEST(reports_are_replaced_and_bounded)
{
    char name[16];
    assert_int_equal(mesh_report_set(NULL, "a", mesh_constant("1")), MESH_EINVAL);
    assert_int_equal(mesh_report_set(server, "", mesh_constant("1")), MESH_EBADNAME);
    assert_int_equal(mesh_report_set(server, "a", (mesh_term){(const uint8_t *)"junk", 4, NULL}), MESH_EBADTERM);
    assert_int_equal(mesh_report_set(server, "a", mesh_constant(":old")), MESH_OK);
    assert_int_equal(mesh_report_set(server, "a", mesh_constant(":new")), MESH_OK);
    assert_int_equal(mesh_match(admin_call(&client, "vitals", "[]"), "%{reports: [:new]}"), MESH_OK);
    for (int i = 1; i <= MESH_REPORTS_MAX; i++) {
        snprintf(name, sizeof name, "r%d", i);
        assert_int_equal(mesh_report_set(server, name, mesh_constant(":more")),
                         i < MESH_REPORTS_MAX ? MESH_OK : MESH_ELIMIT);
    }
    assert_int_equal(times_reached(server, "reports"), 1);
    assert_int_equal(mesh_report_set(server, "a", (mesh_term){0}), MESH_OK);
    assert_int_equal(mesh_report_set(server, name, mesh_constant(":last")), MESH_OK);
    assert_int_equal(mesh_match(admin_call(&client, "vitals", "[]"), "%{reports: [:last, :more | _]}"), MESH_OK);
    record_recovery("reports");
}
