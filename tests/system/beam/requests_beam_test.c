/* System tests of mesh_call and mesh_cast to GenServers under Elixir Mesh 0.1.4
 * (tests/system/beam/elixir/mesh_peer.exs). */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include "cluster/elixir/state.h"
#include "node/beam/beam.h"
#include "node/core/node.h"
#include "node/transport/junction.h"
#include "support/fixtures/terms.h"
#include "support/net/beam_counts.h"
#include "support/net/pair.h"

#define BEAM "b@127.0.0.1"

enum { MANY = 1000, MANY_MS = 1500 };

/* ---- set-up ---- */

/* Waits until the C node sees `wanted` nodes with the capability: 1 for the BEAM node, or 0. */
static void await_owners(struct pair *p, size_t wanted)
{
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    mesh_names *names;
    size_t count = wanted + 1;
    while (count != wanted) {
        assert_true(now_ms() < until_ms);
        assert_int_equal(mesh_nodes_for(p->node, "counter", &names), MESH_OK);
        count = names->count;
        mesh_names_free(names);
        sched_yield();
    }
}

/* Two ways for the BEAM node to register its capability: with and without starting the owners of its shards. */
#define REGISTER "Mesh.register_capabilities([:counter])"
#define REGISTER_WITHOUT_OWNERS "GenServer.call(Mesh.Cluster.Capabilities, {:register, node(), MapSet.new([:counter])})"

static void begin(struct pair *p, const char *registration)
{
    pair_start_elixir(p, BEAM, "c@127.0.0.1");
    beam_expect(&p->beam, "Mesh.Supervisor.start()", ":ok");
    beam_expect(&p->beam, registration, ":ok");
    assert_int_equal(mesh_connect(p->node, BEAM, PATIENCE_MS), MESH_OK);
    await_owners(p, 1);
}

static struct beam_counts counts_of(const struct pair *p)
{
    struct beam_counts counts;
    beam_count(p->node->membership, &counts);
    return counts;
}

/* Waits until the C node has dropped all its state about the BEAM node. */
static void await_nothing(const struct pair *p)
{
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    struct beam_counts counts;
    mesh_cluster_stats stats = {.size = sizeof stats};
    do {
        counts = counts_of(p);
        assert_int_equal(mesh_cluster_stats_read(p->node, &stats), MESH_OK);
        if (now_ms() > until_ms)
            fail_msg("%u processes, %u known, %u requests", counts.actors, counts.known, (unsigned)stats.waiting);
        sched_yield();
    } while (counts.actors > 0 || counts.known > 0 || stats.waiting > 0);
}

/* Returns whether the task that empties the cache of pids has ended. It runs some time after the nodes connect
 * (elixir_ops.settled). */
static bool is_settled(const struct pair *p)
{
    struct junction *j = junction_of(p->node);
    pthread_mutex_lock(&j->services_lock);
    const struct elixir_checkup *checkup = &elixir_peer_find(j->elixir, mesh_str(BEAM))->checkup;
    const bool has_started = checkup->read_ms != 0 && !checkup->unsettled;
    pthread_mutex_unlock(&j->services_lock);
    return has_started && atomic_load(&p->node->runtime.tasks) == 0;
}

static int start(void **state)
{
    static struct pair p;
    begin(&p, REGISTER);
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS; !is_settled(&p); sched_yield())
        assert_true(now_ms() < until_ms);
    *state = &p;
    return 0;
}

static int start_without_owners(void **state)
{
    static struct pair p;
    begin(&p, REGISTER_WITHOUT_OWNERS);
    *state = &p;
    return 0;
}

/* ---- calling ---- */

/* A request, with the buffers of the terms that were parsed from text for it. */
struct asked {
    mesh_buf payload, init_arg;
    mesh_request request;
};

static void ask(struct asked *a, const char *id, const char *payload, const char *init_arg)
{
    parse_new(&a->payload, payload);
    parse_new(&a->init_arg, init_arg != NULL ? init_arg : "nil");
    a->request = (mesh_request){.module = "MyApp.Counter",
                                .id = mesh_str(id),
                                .payload = mesh_buf_term(&a->payload),
                                .capability = "counter",
                                .init_arg = mesh_buf_term(&a->init_arg),
                                .timeout_ms = PATIENCE_MS};
}

static void asked_free(struct asked *a)
{
    mesh_buf_fini(&a->payload);
    mesh_buf_fini(&a->init_arg);
}

/* Makes a call, and asserts its error and its value, in the form that inspect prints. */
static void expect_for(struct pair *p, const char *module, const char *id, const char *payload, const char *init_arg,
                       int error, const char *value)
{
    struct asked a;
    char text[256];
    mesh_result result = {.fault_at = 0};
    ask(&a, id, payload, init_arg);
    a.request.module = module;
    int rc = mesh_call(p->node, &a.request, &result);
    mesh_inspect_text(result.value, text, sizeof text);
    if (rc != error || strncmp(text, value, strlen(value)) != 0)
        fail_msg("%s of %s gives %s %s instead of %s %s", payload, id, mesh_error_name(rc), text,
                 mesh_error_name(error), value);
    if (rc == MESH_OK)
        assert_string_equal(result.pid.node, BEAM);
    mesh_result_release(&result);
    asked_free(&a);
}

static void expect(struct pair *p, const char *id, const char *payload, const char *value)
{
    expect_for(p, "MyApp.Counter", id, payload, NULL, MESH_OK, value);
}

static void cast(struct pair *p, const char *id, const char *payload)
{
    struct asked a;
    ask(&a, id, payload, NULL);
    assert_int_equal(mesh_cast(p->node, &a.request), MESH_OK);
    asked_free(&a);
}

#define INC "%{action: :increment}"

/* Checks how many calls and casts the BEAM node's shard owners have been asked for, since call counting began. */
static void expect_owner_requests(struct pair *p, int least, int most)
{
    char text[256];
    snprintf(text, sizeof text,
             "Enum.sum(for f <- [:call, :cast], do: "
             "elem(:erlang.trace_info({Mesh.Actors.ActorOwner, f, 5}, :call_count), 1)) in %d..%d",
             least, most);
    beam_expect(&p->beam, text, "true");
}

/* The first call goes through the owner of the shard, and later ones go directly to the process. */
static void calls_and_casts_reach_a_gen_server(void **state)
{
    struct pair *p = *state;
    beam_expect(&p->beam, ":erlang.trace_pattern({Mesh.Actors.ActorOwner, :_, :_}, true, [:call_count]) > 0", "true");
    expect(p, "a", INC, "1");
    expect(p, "a", INC, "2");
    expect(p, "a", "{:echo, [1.5, \"x\", %{a: nil}]}", "[1.5, \"x\", %{a: nil}]");
    expect_owner_requests(p, 1, 1);
    for (int i = 0; i < 100; i++)
        cast(p, "a", INC);
    expect(p, "a", INC, "103");
    expect_owner_requests(p, 1, 1);
    /* Of the casts that wait together, only the first takes a round trip. */
    kill(p->beam.pid, SIGSTOP);
    for (int i = 0; i < MANY; i++)
        cast(p, "casts", INC);
    kill(p->beam.pid, SIGCONT);
    expect(p, "casts", INC, "1001");
    expect_owner_requests(p, 2, MANY / 2);
    expect_for(p, "MyApp.Counter", "init", INC, "100", MESH_OK, "101");
    expect_for(p, "Elixir.MyApp.Counter", "init", INC, NULL, MESH_OK, "102");
}

static void gen_server_failures_map_to_error_codes(void **state)
{
    struct pair *p = *state;
    expect_for(p, "MyApp.Counter", "r", INC, ":refuse", MESH_EINIT, ":refused");
    expect_for(p, "MyApp.Nothing", "r", INC, NULL, MESH_ENOMODULE, "");
    /* First a crash in the first call, which goes through the owner and crashes it too. Then a crash in a direct
     * call. */
    expect_for(p, "MyApp.Counter", "c", ":crash", NULL, MESH_ECRASHED, "{%RuntimeError{message: \"as told\"}, [");
    expect(p, "d", INC, "1");
    expect_for(p, "MyApp.Counter", "d", ":crash", NULL, MESH_ECRASHED, "{%RuntimeError{message: \"as told\"}, [");
    expect(p, "d", INC, "1");
    expect(p, "d", ":stop", ":stopping");
    expect(p, "c", INC, "1");
}

/* A process that ends by itself is forgotten, and the next call starts another one. */
static void call_restarts_a_terminated_process(void **state)
{
    struct pair *p = *state;
    expect(p, "e", INC, "1");
    expect(p, "e", INC, "2");
    beam_expect(&p->beam,
                "for {{_, _, \"e\"}, pid, _} <- Mesh.Actors.ActorTable.entries(), do: Process.exit(pid, :kill)",
                "[true]");
    /* The kill's DOWN reaches the C node before the answer to this call. */
    expect(p, "sync", INC, "1");
    expect(p, "e", INC, "1");
    const uint32_t known = counts_of(p).known;
    assert_true(known > 0);
    beam_forget(p->node->membership, mesh_str("other"));
    assert_int_equal(counts_of(p).known, known);
    beam_forget(p->node->membership, mesh_str("counter"));
    await_nothing(p);
    expect(p, "e", INC, "2"); /* the process is still alive, and is looked up again */
}

/* ---- servers by pid and name ---- */

static void expect_gen_call(struct pair *p, mesh_server to, const char *request, int error, const char *value)
{
    char text[256];
    mesh_result result;
    mesh_buf term;
    parse_new(&term, request);
    int rc = mesh_gen_call(p->node, &to, mesh_buf_term(&term), PATIENCE_MS, &result);
    mesh_inspect_text(result.value, text, sizeof text);
    if (rc != error || strncmp(text, value, strlen(value)) != 0)
        fail_msg("%s gives %s %s instead of %s %s", request, mesh_error_name(rc), text, mesh_error_name(error), value);
    mesh_result_release(&result);
    mesh_buf_fini(&term);
}

/* Retries a call to a global name, because the nodes exchange their names only some time after they connect. */
static void await_global(struct pair *p, const mesh_server *global)
{
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    mesh_buf message;
    mesh_result result;
    int rc;
    parse_new(&message, ":where");
    while ((rc = mesh_gen_call(p->node, global, mesh_buf_term(&message), PATIENCE_MS, &result)) == MESH_ENOPROCESS)
        assert_true(now_ms() < until_ms);
    assert_int_equal(rc, MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
}

static void named_and_global_servers_are_called(void **state)
{
    struct pair *p = *state;
    mesh_buf name, message;
    parse_new(&name, "{:boss, 1}");
    parse_new(&message, INC);
    beam_expect(&p->beam,
                "{:ok, pid} = GenServer.start(MyApp.Counter, {\"s\", 0}, name: :boss); "
                ":global.register_name({:boss, 1}, pid)",
                ":yes");
    const mesh_server named = mesh_server_named("boss", BEAM), global = mesh_server_global(mesh_buf_term(&name));
    expect_gen_call(p, named, INC, MESH_OK, "1");
    await_global(p, &global);
    expect_gen_call(p, global, INC, MESH_OK, "2");
    assert_int_equal(mesh_gen_cast(p->node, &named, mesh_buf_term(&message)), MESH_OK);
    assert_int_equal(mesh_gen_cast(p->node, &global, mesh_buf_term(&message)), MESH_OK);
    expect_gen_call(p, named, INC, MESH_OK, "5");
    expect_gen_call(p, mesh_server_named("nobody", BEAM), INC, MESH_ENOPROCESS, "");
    expect_gen_call(p, mesh_server_named("boss", "nobody@127.0.0.1"), INC, MESH_ELOST, "");

    mesh_result result;
    assert_int_equal(mesh_gen_call(p->node, &global, mesh_buf_term(&message), PATIENCE_MS, &result), MESH_OK);
    const mesh_pid pid = result.pid;
    mesh_result_release(&result);
    assert_string_equal(pid.node, BEAM);
    expect_gen_call(p, mesh_server_pid(&pid), "{:echo, \"x\"}", MESH_OK, "\"x\"");
    expect_gen_call(p, mesh_server_pid(&pid), ":crash", MESH_ECRASHED, "{%RuntimeError{");
    expect_gen_call(p, mesh_server_pid(&pid), INC, MESH_ENOPROCESS, "");
    expect_gen_call(p, global, INC, MESH_ENOPROCESS, "");
    mesh_buf_fini(&name);
    mesh_buf_fini(&message);
}

/* ---- many ---- */

struct many {
    struct gate done;
    _Atomic int errors[64];
};

static void done(void *context, int error, const mesh_result *result)
{
    struct many *m = context;
    (void)result;
    m->errors[error]++;
    gate_add(&m->done);
}

static void expect_many(const struct many *m, int error)
{
    for (int i = 0; i < 64; i++)
        if (i != error && m->errors[i] > 0)
            fail_msg("%d calls gave %s", m->errors[i], mesh_error_name(i));
    assert_int_equal(m->errors[error], MANY);
}

/* Starts MANY calls, to ids that begin with the character `family`. */
static void call_many(struct pair *p, struct many *m, char family, const char *payload, uint32_t timeout_ms)
{
    for (int i = 0; i < MANY; i++) {
        struct asked a;
        char id[16];
        snprintf(id, sizeof id, "%c%d", family, i);
        ask(&a, id, payload, NULL);
        a.request.timeout_ms = timeout_ms;
        assert_int_equal(mesh_call_async(p->node, &a.request, done, m), MESH_OK);
        asked_free(&a);
    }
}

/* Caches the pids of half of the processes. Calls to the other half must then go through the owners of their shards. */
static void know_half(struct pair *p, char family)
{
    for (int i = 0; i < MANY; i += 2) {
        char id[16];
        snprintf(id, sizeof id, "%c%d", family, i);
        expect(p, id, INC, "1");
        expect(p, id, "{:echo, 1}", "1"); /* waits for the liveness check that follows the first reply */
    }
}

/* A call to a shard whose owner has not started yet is retried. */
static void call_is_retried_until_the_shard_owner_starts(void **state)
{
    struct pair *p = *state;
    static struct many m = {.done = GATE_INIT};
    call_many(p, &m, 'm', INC, PATIENCE_MS);
    cast(p, "m1", INC);
    cast(p, "m2", INC);
    beam_expect(&p->beam, "Mesh.Actors.ActorOwnerSupervisor.sync_shards()", ":ok");
    gate_await(&m.done, MANY);
    expect_many(&m, MESH_OK);
    expect(p, "m1", INC, "3");
    expect(p, "m2", INC, "3");
}

static void calls_to_a_paused_beam_time_out(void **state)
{
    struct pair *p = *state;
    static struct many m = {.done = GATE_INIT};
    know_half(p, 's');
    kill(p->beam.pid, SIGSTOP);
    int status;
    assert_int_equal(waitpid(p->beam.pid, &status, WUNTRACED), p->beam.pid);
    assert_true(WIFSTOPPED(status));
    const uint64_t before = now_ms();
    call_many(p, &m, 's', INC, MANY_MS);
    gate_await(&m.done, MANY);
    assert_true(now_ms() - before >= MANY_MS);
    expect_many(&m, MESH_ETIMEOUT);
    kill(p->beam.pid, SIGCONT);
    expect(p, "sync", "{:echo, 1}", "1"); /* by now the late answers have arrived and been dropped */
    for (int i = 0; i < MANY; i += 2) {
        char id[16];
        snprintf(id, sizeof id, "s%d", i);
        expect(p, id, INC, "3"); /* the late answer was 2 */
    }
    assert_int_equal(gate_count(&m.done), MANY);
    assert_int_equal(mesh_disconnect(p->node, BEAM), MESH_OK);
    await_nothing(p);
    assert_int_equal(mesh_connect(p->node, BEAM, PATIENCE_MS), MESH_OK);
    await_owners(p, 1);
}

static void a_stop_delivers_the_waiting_casts(void **state)
{
    struct pair *p = *state;
    kill(p->beam.pid, SIGSTOP);
    for (int i = 0; i < MANY; i++) {
        char id[16];
        snprintf(id, sizeof id, "stop%d", i % (2 * BEAM_WINDOW_CASTS));
        cast(p, id, INC);
    }
    kill(p->beam.pid, SIGCONT);
    agent_stop(p->node);
    p->node = NULL;
    beam_await(&p->beam,
               "Enum.sum(for {{_, _, \"stop\" <> _}, pid, _} <- Mesh.Actors.ActorTable.entries(), "
               "do: elem(:sys.get_state(pid), 1))",
               "1000");
}

/* This test must come last, because it kills the BEAM. */
static void pending_calls_fail_when_the_beam_is_killed(void **state)
{
    struct pair *p = *state;
    static struct many m = {.done = GATE_INIT};
    know_half(p, 'k');
    call_many(p, &m, 'k', "{:sleep, 600000}", PATIENCE_MS);
    expect(p, "sync", "{:echo, 1}", "1");
    kill(p->beam.pid, SIGKILL);
    gate_await(&m.done, MANY);
    assert_int_equal(m.errors[MESH_ELOST] + m.errors[MESH_ENOCAPABILITY], MANY);
    assert_true(m.errors[MESH_ELOST] >= MANY / 2);
    await_nothing(p);
    await_owners(p, 0);
}

int main(void)
{
    const struct CMUnitTest usual[] = {cmocka_unit_test(calls_and_casts_reach_a_gen_server),
                                       cmocka_unit_test(gen_server_failures_map_to_error_codes),
                                       cmocka_unit_test(call_restarts_a_terminated_process),
                                       cmocka_unit_test(named_and_global_servers_are_called),
                                       cmocka_unit_test(calls_to_a_paused_beam_time_out),
                                       cmocka_unit_test(pending_calls_fail_when_the_beam_is_killed)};
    const struct CMUnitTest without_owners[] = {cmocka_unit_test(call_is_retried_until_the_shard_owner_starts),
                                                cmocka_unit_test(a_stop_delivers_the_waiting_casts)};
    beam_require_elixir();
    int failed = cmocka_run_group_tests(usual, start, pair_stop);
    return cmocka_run_group_tests(without_owners, start_without_owners, pair_stop) + failed;
}
