/* The supervisor, the clerks and the exported function of each node: see clerks.h. */
#include "simulated/property/product/applications/clerks.h"

#include <mesh_test.h>

#include "net/otp/spawn.h"
#include "node/core/calls/callables.h"
#include "node/core/node.h"
#include "simulated/property/product/plan.h"

enum { CLERKS = 2, RESTART_MS = 300000, EXPORT_MAX_MS = 1000 };

static const char *const names[CLERKS] = {"clerk", "deputy"};

static struct office {
    struct spawn_requester requester; /* This must be the first field, because on_export_done casts it to the office. */
    struct node *node;
    mesh_restart_strategy strategy;
    uint32_t open_calls;
} offices[STARTS_MAX];

static void sleep_for(void *ms)
{
    run_sleep(*(const uint32_t *)ms);
}

/* ---- Clerks ---- */

static int on_clerk_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    uint32_t delay_ms = 0;
    (void)state;
    EXPECT_OK(mesh_match(message, "~u", &delay_ms));
    if (delay_ms > 0)
        (void)mesh_blocking(mesh_process_node(self), sleep_for, &delay_ms);
    (void)mesh_replyf(from, ":ok");
    return MESH_OK;
}

int clerks_call(mesh_node *node, uint32_t delay_ms)
{
    const mesh_server clerk = mesh_server_named(names[run_below(CLERKS)], mesh_node_name(node));
    mesh_result result;
    const int rc = mesh_gen_callf(node, &clerk, PLAN_TIMEOUT_MS, &result, "~u", delay_ms);
    mesh_result_release(&result);
    return rc;
}

static bool find_clerks(const struct node *node, mesh_pid pids[CLERKS])
{
    return mesh_whereis(node->handle, names[0], &pids[0]) == MESH_OK &&
           mesh_whereis(node->handle, names[1], &pids[1]) == MESH_OK;
}

void clerks_crash(const struct node *node)
{
    const mesh_restart_strategy strategy = offices[node->number].strategy;
    const uint32_t victim = run_below(CLERKS);
    const uint64_t began_ms = mesh_test_now_ms();
    mesh_pid before[CLERKS], after[CLERKS];
    if (node->life != NODE_SERVING)
        return;
    run_trace("the %s of n%d is killed", names[victim], node->number);
    EXPECT(find_clerks(node, before), "n%d lacks a clerk", node->number);
    EXPECT_OK(mesh_exit(node->handle, &before[victim], mesh_constant(":kill")));
    do {
        EXPECT(mesh_test_now_ms() < began_ms + RESTART_MS, "the %s of n%d does not restart", names[victim],
               node->number);
        mesh_test_advance(1 + (mesh_test_now_ms() - began_ms) / 2);
        if (node->life != NODE_SERVING)
            return;
    } while (!find_clerks(node, after) || after[victim].number == before[victim].number);
    const uint32_t sibling = 1 - victim;
    const bool must_restart = strategy == MESH_ONE_FOR_ALL || (strategy == MESH_REST_FOR_ONE && sibling > victim);
    EXPECT((after[sibling].number != before[sibling].number) == must_restart, "the %s of n%d has %srestarted",
           names[sibling], node->number, must_restart ? "not " : "");
    run_note(USES_SUPERVISORS);
}

/* ---- The exported function ---- */

/* The exported function. It sleeps, and then calls a clerk to see whether the node has begun to end its processes. */
static int serve_export(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    uint32_t delay_ms = run_duration(run.has[TINY_THREADS] ? PLAN_DELAY_MAX_MS : EXPORT_MAX_MS);
    (void)context, (void)args;
    int rc = mesh_blocking(node, sleep_for, &delay_ms);
    if (rc == MESH_OK)
        rc = clerks_call(node, 0);
    const bool lacks_clerk = rc == MESH_ENOPROCESS && run.has[USES_SUPERVISORS] && nodes_find(node)->has_begun_stop;
    return rc == MESH_ESTOPPING || lacks_clerk ? rc : mesh_replyf(from, ":ok");
}

/* Checks the result of an exported call. `token` is the time at which the call began. */
static void on_export_done(struct spawn_requester *requester, uint64_t token, enum spawn_outcome outcome,
                           mesh_bytes head, mesh_term result)
{
    struct office *office = (struct office *)requester;
    struct node *node = office->node;
    char text[48];
    (void)head;
    run_trace("n%d answers an exported call with %s", node->number, mesh_inspect_text(result, text, sizeof text));
    EXPECT(office->open_calls-- > 0, "n%d answers an exported call twice", node->number);
    run_note(USES_EXPORTS);
    if (outcome == SPAWN_RETURN || run_was_active(FAULT_SHORTAGE, token))
        return;
    EXPECT(node->life == NODE_STOPPING, "an exported call on n%d fails with %s", node->number, text);
    snprintf(node->owed_report, sizeof node->owed_report, "an exported call has failed with %s", text);
}

void clerks_call_export(struct node *node)
{
    struct office *office = &offices[node->number];
    struct spawn_function f;
    const struct spawn_call call = {.module = mesh_str("office"),
                                    .function = mesh_str("wait"),
                                    .args = mesh_constant("[]"),
                                    .token = mesh_test_now_ms(),
                                    .requester = &office->requester};
    mesh_buf result;
    if (!spawn_table_find(callables_table(node->handle->callables), call.module, call.function, 0, &f))
        return;
    run_trace("n%d gets an exported call", node->number);
    mesh_buf_init(&result);
    office->open_calls++;
    EXPECT(f.run(f.context, &call, &result) == SPAWN_LATER, "n%d refuses an exported call", node->number);
    mesh_buf_fini(&result);
}

const struct node *clerks_find_open_export(void)
{
    FOR_EACH_NODE (NODE_STOPPED)
        if (offices[node->number].open_calls > 0)
            return node;
    return NULL;
}

/* ---- Nodes ---- */

void clerks_deploy(struct node *node)
{
    static const mesh_module clerk = {.size = sizeof clerk, .name = "Clerk", .handle_call = on_clerk_call};
    struct office *office = &offices[node->number];
    *office = (struct office){{.answer = on_export_done}, node, .strategy = (mesh_restart_strategy)run_below(3)};
    const mesh_child children[CLERKS] = {{.id = names[0], .module = clerk.name, .name = names[0]},
                                         {.id = names[1], .module = clerk.name, .name = names[1]}};
    const mesh_supervisor tree = {
        .size = sizeof tree, .strategy = office->strategy, .max_restarts = 100, .children = children, .count = CLERKS};
    mesh_pid supervisor;
    if (run.has[USES_EXPORTS])
        EXPECT_OK(mesh_export(node->handle, "office", "wait", 0, serve_export, NULL));
    if (!run.has[USES_SUPERVISORS])
        return;
    EXPECT_OK(mesh_register_module(node->handle, &clerk));
    EXPECT_OK(mesh_supervisor_start(node->handle, &tree, &supervisor));
}
