/* Plays one case: starts the nodes, gives the subjects their work, carries out the ending, brings the capability back,
 * and asks the oracle. It runs in the test's thread, apart from the tasks that it spawns. */
#include "simulated/endings/endings.h"

#include <mesh_test.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    BACKLOG_CASTS = 5,
    BURST_CASTS = 3 * SMALL_MAILBOX,
    STREAM_CASTS = 5 * SMALL_MAILBOX,
    STARTERS = 4,
    STARTS_AT_ONCE = 16,
    RPCS = 2,
    AWAIT_MS = 60000 /* the deadline for anything that must happen */
};

struct run run;

static char command[2 * CASE_NAME_SIZE + 256]; /* the command that replays the current case */

/* Lets time pass until the check succeeds. After AWAIT_MS, records the check's finding as the violation. */
static void await(const char *(*check)(void))
{
    const uint64_t until_ms = mesh_now_ms() + AWAIT_MS;
    const char *finding;
    for (uint32_t ms = 1; run.violation == NULL && (finding = check()) != NULL;
         ms += ms < run.world->tick_ms ? ms : 0) {
        if (mesh_now_ms() >= until_ms)
            run.violation = finding;
        run.world->pass_time(ms);
    }
}

static mesh_node *subjects_node(void)
{
    return run.nodes[run.is[LINK] == THROUGH_LINK && has_peer() ? NODE_PEER : NODE_HOME];
}

/* ---- Work ---- */

static void note_answer(void *record, int error, const mesh_result *result)
{
    int64_t changes;
    ((struct record *)record)->answered +=
        error == MESH_OK && mesh_match(result->value, "{~i, _, _}", &changes) == MESH_OK;
    if (error != MESH_OK && run.failed_calls++ == 0 && run.is_traced)
        printf("a call has failed: %s, %s\n", mesh_error_name(error),
               mesh_inspect_text(result->value, (char[128]){""}, 128));
    run.pending--;
}

/* Returns whether to retry a request that got MESH_EBUSY, after a short wait. While a node's cluster catches up, all
 * ids with the same hash share as many places as one small mailbox has. */
static bool waits_for_room(int rc, uint32_t *waited_ms)
{
    if (rc != MESH_EBUSY || ++*waited_ms > AWAIT_MS)
        return false;
    run.world->pass_time(1);
    return true;
}

static void call(mesh_node *node, size_t group, enum role role, mesh_term message)
{
    char id[ID_SIZE];
    mesh_request to = process_address(group, role, id);
    uint32_t waited_ms = 0;
    int rc;
    to.payload = message;
    run.pending++;
    do
        rc = mesh_call_async(node, &to, note_answer, &run.groups[group].of[role]);
    while (waits_for_room(rc, &waited_ms));
    MUST(rc);
}

/* Casts come from the subject's node, because a remote mailbox may drop those that it has no room for. */
static int cast(mesh_node *node, size_t group, mesh_term message)
{
    char id[ID_SIZE];
    mesh_request to = process_address(group, SUBJECT, id);
    to.payload = message;
    const int rc = mesh_cast(node, &to);
    run.groups[group].accepted += rc == MESH_OK;
    return rc;
}

static int stream_casts(mesh_node *node, void *unused)
{
    (void)unused;
    for (int i = 0;
         i < STREAM_CASTS && process_wait(node, 0, run.world->hold_ms[BRIEF] / (2 * SMALL_MAILBOX)) == MESH_OK; i++)
        cast(node, 0, mesh_constant(":count"));
    run.pending--;
    return MESH_OK;
}

static int start_processes(mesh_node *node, void *unused)
{
    static _Atomic unsigned next_id;
    char id[ID_SIZE];
    (void)unused;
    for (uint32_t i = 1; i <= run.world->starts && !run.is_over; i++) {
        snprintf(id, sizeof id, "new%u", next_id++);
        const mesh_request to = {.capability = "ends", .module = "Helper", .id = mesh_str(id)};
        run.starts_accepted += mesh_castf(node, &to, ":start") == MESH_OK;
        if (i % STARTS_AT_ONCE == 0 && process_wait(node, 0, 1) != MESH_OK)
            break;
    }
    run.pending--;
    return MESH_OK;
}

/* The exported function. It runs longer than the processes of a leaving node, so that in the end the node waits for
 * this call alone. */
static int serve_rpc(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    mesh_stats stats = {.size = sizeof stats};
    int rc;
    (void)context;
    run.rpcs_begun++;
    do {
        MUST(mesh_stats_read(node, "ends", NULL, &stats));
        rc = process_wait(node, 0, run.world->hold_ms[BRIEF]);
    } while (rc == MESH_OK && node_leaves() && stats.processes > 0 && !run.is_over);
    return rc != MESH_OK ? rc : mesh_reply(from, args);
}

static int call_rpc(mesh_node *node, void *home_name)
{
    mesh_buf value;
    run.failed_rpcs += mesh_rpcf(node, home_name, "test", "wait", PATIENCE_MS, &value, "[]") != MESH_OK;
    mesh_buf_fini(&value);
    run.pending--;
    return MESH_OK;
}

static void spawn(mesh_node *node, mesh_task_fn task, void *arg)
{
    run.pending++;
    MUST(mesh_spawn(node, task, arg, NULL));
}

static const char *check_rpcs_begun(void)
{
    return run.rpcs_begun < RPCS ? "the exported function did not run" : NULL;
}

static void give_other_work(void)
{
    static char home_name[MESH_NAME_SIZE];
    mesh_node *home = run.nodes[NODE_HOME];
    if (run.is[WORK] == STREAM)
        spawn(subjects_node(), stream_casts, NULL);
    if (run.is[WORK] == ENDLESS)
        MUST(mesh_castf(home, &(mesh_request){.capability = "ends", .module = "Helper", .id = mesh_str("e")},
                        ":endless"));
    if (run.is[WORK] != EXPORTED)
        return;
    snprintf(home_name, sizeof home_name, "%s", mesh_node_name(home));
    MUST(mesh_export(home, "test", "wait", 0, serve_rpc, NULL));
    for (int i = 0; i < RPCS; i++)
        spawn(run.nodes[NODE_PEER], call_rpc, home_name);
    await(check_rpcs_begun);
}

static void give_work(size_t group)
{
    if (run.is[WORK] == ONE_CALL) {
        call(run.nodes[has_peer() ? NODE_PEER : NODE_HOME], group, SUBJECT, mesh_constant(":use"));
    } else if (run.is[WORK] == REMINDER) {
        call(subjects_node(), group, SUBJECT, mesh_constant(":remind"));
    } else {
        for (uint32_t waited_ms = 0; waits_for_room(cast(subjects_node(), group, mesh_constant(":use")), &waited_ms);)
            continue;
        for (int i = 0; run.is[WORK] == BACKLOG && i < BACKLOG_CASTS; i++)
            cast(subjects_node(), group, mesh_constant(":use"));
    }
}

/* ---- The set-up ---- */

static const char *check_burst_handled(void)
{
    return run.groups[0].of[SUBJECT].handled < run.groups[0].accepted ? "a cast from before the first claim was lost"
                                                                      : NULL;
}

static const char *check_placement(void)
{
    for (size_t n = NODE_HOME; n <= NODE_PEER && run.nodes[n] != NULL; n++) {
        mesh_names *ends, *stays;
        MUST(mesh_nodes_for(run.nodes[n], "ends", &ends));
        MUST(mesh_nodes_for(run.nodes[n], "stays", &stays));
        const bool is_known = ends->count == (run.nodes[NODE_PEER] != NULL ? 2 : 1) && stays->count == 1;
        mesh_names_free(ends);
        mesh_names_free(stays);
        if (!is_known)
            return "the nodes did not learn of each other's capabilities";
    }
    return NULL;
}

static const char *check_work_begun(void)
{
    for (size_t i = 0; i < run.world->groups; i++)
        if (run.groups[i].begun == 0)
            return "a subject did not begin its work";
    return NULL;
}

static void start_nodes(void)
{
    nodes_open_store();
    mesh_node *home = nodes_add(NODE_HOME), *peer = run.is[NODE] >= DEAD_PEER ? nodes_add(NODE_PEER) : NULL;
    nodes_serve(home, "ends");
    nodes_serve(has_peer() ? peer : home, "stays");
    for (int i = 0; run.is[WORK] == STREAM && i < BURST_CASTS; i++)
        cast(subjects_node(), 0, mesh_constant(":count"));
    await(check_burst_handled);
    for (size_t i = 0; i < run.world->groups; i++)
        call(home, i, TARGET, mesh_constant(":change"));
    await(oracle_check_idle);
    if (peer != NULL)
        nodes_serve(peer, "ends");
    await(check_placement);
}

/* Makes one answered change in each subject and partner, which also creates their links. */
static void start_groups(void)
{
    char id[ID_SIZE];
    for (size_t i = 0; i < run.world->groups; i++) {
        call(run.nodes[NODE_HOME], i, SUBJECT, mesh_constant(":change"));
        if (run.is[LINK] == WITH_PARTNER)
            call(run.nodes[NODE_HOME], i, PARTNER, mesh_constant(":change"));
    }
    await(oracle_check_idle);
    if (run.failed_calls > 0)
        run.violation = "a call failed before the ending";
    const mesh_request subject = process_address(0, SUBJECT, id);
    if (run.groups[0].function->traits & NEEDS_CLIENT)
        mesh_test_client_join(mesh_test_connect(run.nodes[has_peer() ? NODE_PEER : NODE_HOME], NULL, NULL),
                              subject.capability, subject.module, id, NULL);
}

/* Assigns each possible function to one group, beginning with the second group. All other groups use the case's
 * function. */
static void choose_functions(const struct ending_case *c)
{
    struct ending_case other = *c;
    other.is[FUNCTION] = 0;
    for (size_t i = 0; i < run.world->groups; i++) {
        while (other.is[FUNCTION] < function_count && !case_is_possible(run.world, &other))
            other.is[FUNCTION]++;
        const bool is_other = i > 0 && other.is[FUNCTION] < function_count;
        run.groups[i].function = &functions[is_other ? other.is[FUNCTION]++ : c->is[FUNCTION]];
    }
}

/* ---- The ending ---- */

static uint64_t stop_home(void)
{
    uint64_t unsaved = 0;
    if (mesh_node_finish_stop(run.nodes[NODE_HOME], &unsaved) == MESH_OK)
        run.nodes[NODE_HOME] = NULL;
    else
        run.violation = "the stop does not finish";
    return unsaved;
}

/* The first scans must passivate nothing, since no process has been idle for an hour, however the scans and the ticks
 * interleave. The last scan passivates every idle process. */
static void passivate(mesh_node *home)
{
    const uint64_t until_ms = mesh_now_ms() + run.world->scan_ms;
    do
        MUST(mesh_passivate(home, "ends", HOUR_MS, NULL));
    while (mesh_now_ms() < until_ms);
    run.may_passivate = true;
    (void)mesh_passivate(home, "ends", 0, NULL); /* This may time out if a process has just become busy. */
}

static void end(void)
{
    mesh_node *home = run.nodes[NODE_HOME];
    if (run.is[NODE] == DEAD_PEER) {
        run.world->kill(run.nodes[NODE_PEER]);
        run.nodes[NODE_PEER] = NULL;
        run.world->pass_time(run.is[MOMENT] == QUEUED ? 0 : 10);
    }
    if (run.is[ENDING] == JOIN)
        nodes_add(NODE_JOINER);
    for (int i = 0; i < STARTERS; i++)
        spawn(home, start_processes, NULL);
    run.has_begun = true;
    if (run.is[ENDING] == STOP) {
        run.result = stop_home();
    } else if (run.is[ENDING] == DRAIN) {
        const int rc = mesh_drain(home, AWAIT_MS);
        if (rc != MESH_OK && rc != MESH_ENOTSAVED)
            run.violation = "the drain does not finish";
        run.result = rc == MESH_OK ? 0 : UINT32_MAX;
    } else if (run.is[ENDING] == REMOVAL) {
        MUST(mesh_unregister_capabilities(home, &(const char *){"ends"}, 1));
    } else if (run.is[ENDING] == JOIN) {
        nodes_serve(run.nodes[NODE_JOINER], "ends");
    } else if (run.is[ENDING] == PASSIVATION) {
        passivate(home);
    }
    await(oracle_check_idle);
    await(oracle_check_release);
    run.is_over = true;
}

static void bring_back(void)
{
    if (run.is[ENDING] == DRAIN)
        run.later_result = stop_home();
    if (!capability_leaves() || has_taker() || run.violation != NULL)
        return;
    if (node_leaves())
        nodes_serve(nodes_add(NODE_HOME), "stays");
    nodes_serve(run.nodes[NODE_HOME], "ends");
}

/* ---- A case ---- */

/* The handler of SIGABRT, which MUST and the library's assertions raise. */
static void name_unfinished_case(int signal_number)
{
    (void)signal_number;
    fprintf(stderr, "aborted in %s\n", command); /* NOLINT(bugprone-signal-handler,cert-sig30-c) */
}

static void play_phases(void)
{
    start_nodes();
    start_groups();
    if (run.is[NODE] == STUCK_STOP)
        nodes_add_stuck_stop();
    if (run.violation != NULL)
        return;
    give_other_work();
    for (size_t i = 0; i < run.world->groups; i++)
        give_work(i);
    if (run.is[MOMENT] != QUEUED || run.is[WORK] == REMINDER)
        await(check_work_begun);
    end();
    bring_back();
    for (size_t i = 0; i < run.world->groups; i++)
        run.groups[i].of[SUBJECT].ticks = run.groups[i].of[PARTNER].ticks = 0;
    await(oracle_check_ticks); /* Ticks are checked first, because reading a state would start its process. */
    await(oracle_check_losses);
}

bool play(const struct world *world, const struct ending_case *c, uint64_t seed, const char *program)
{
    char name[CASE_NAME_SIZE];
    case_name(c, name);
    snprintf(command, sizeof command, "CASE=%s SEED=%llu TRACE=1 %s", name, (unsigned long long)seed, program);
    signal(SIGABRT, name_unfinished_case);
    run = (struct run){.world = world, .is_traced = getenv("TRACE") != NULL};
    for (enum dimension d = 0; d < DIMENSIONS; d++)
        run.is[d] = c->is[d];
    run.groups = calloc(world->groups, sizeof *run.groups);
    MUST(run.groups != NULL ? MESH_OK : MESH_ENOMEM);
    choose_functions(c);
    world->begin(seed);
    play_phases();
    const char *violation = run.violation;
    if (violation != NULL)
        printf("%s\n    %s\n", violation, command);
    run.is_over = run.may_passivate = true;
    nodes_stop_all();
    world->end();
    free(run.groups);
    signal(SIGABRT, SIG_DFL);
    return violation == NULL;
}
