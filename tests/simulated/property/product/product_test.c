/* The seeded test of the whole product, on the test kit, with the real runtime.
 *
 * Each seed switches on a random subset of the features, limits and faults of run.h, as FoundationDB's simulation does
 * with its settings. Handlers run random scripts (actions.h), and history.h checks safety throughout.
 *
 * Random faults hide a lack of progress, because the next kill, heal or call gets things moving again. So, as in
 * TigerBeetle's liveness mode, the faults then end and the remaining work must finish by itself, in a bounded time.
 * That is the subject of this file.
 *
 *     SEED=n     plays one seed; with SEEDS, it is the first
 *     SEEDS=n    the number of seeds
 *     TRACE=1    prints every event and log line
 *     PAIRS=1    prints in how many seeds each pair of traits occurred */
#include <inttypes.h>
#include <stdarg.h>

#include <mesh_test.h>

#include "actor/fetch/transfer.h"
#include "base/util/minmax.h"
#include "node/core/node.h"
#include "simulated/property/product/actions.h"
#include "simulated/property/product/applications/backlog.h"
#include "simulated/property/product/applications/clerks.h"
#include "simulated/property/product/applications/counters.h"
#include "simulated/property/product/applications/shoppers.h"
#include "simulated/property/product/applications/team.h"
#include "simulated/property/product/browsers.h"
#include "simulated/property/product/bursts.h"
#include "simulated/property/product/endings/casts.h"
#include "simulated/property/product/endings/custody.h"
#include "simulated/property/product/endings/stops.h"
#include "simulated/property/product/faults.h"
#include "simulated/property/product/fetches/causes.h"
#include "simulated/property/product/fetches/fetches.h"
#include "simulated/property/product/fetches/provider.h"
#include "simulated/property/product/journals.h"
#include "simulated/property/product/load.h"
#include "simulated/property/product/modules.h"
#include "simulated/property/product/plan.h"
#include "simulated/property/product/schedules.h"
#include "simulated/property/product/stamps.h"
#include "simulated/property/product/stored.h"
#include "support/rounds.h"

enum {
    SEEDS_SHORT = 48,
    SEEDS_COVERING = 200, /* A short run continues up to this many seeds while a feature or fault has not occurred. */
    SEEDS_LONG = 2000,
    MOVES_MAX = 300,
    WATCH_MOVES = 4,
    PAUSE_MAX_MS = 180000,
    PATIENCE_MS = 300000, /* the time limit for finishing the work that the faults have left */
    DRAIN_MS = 90000,
    BALANCE_MS = 5000, /* the time until the first nodes have their shards */
    CALM_ROUNDS = 3,
    CALM_ROUND_S = 6,
    /* The tolerated lateness: longer than an action or a retry's delay, and far shorter than a poll's period. */
    LATE_MS = 3 * DELAY_MAX_MS,
};

/* These seeds have found bugs that the first seeds miss, so the short form of the test plays them too. */
static const uint64_t found_seeds[] = {72,   90,   236,  267,  494,  599,  1324, 1626, 1831, 2278,
                                       2397, 2823, 2923, 3746, 4097, 4254, 5176, 5269, 5367, 8704};

static char missing[256];            /* why the last condition did not hold */
static uint64_t quiet_ms;            /* when the last fault ended */
static uint64_t quiet_wall_ms;       /* the same moment by the wall clock */
static struct node *leaving;         /* the node that leaves in the final drain */
static bool is_forgotten[PROCESSES]; /* the processes that the cleanup has forgotten */

__attribute__((format(printf, 1, 2))) static bool lacks(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(missing, sizeof missing, format, args);
    va_end(args);
    return false;
}

/* Removes all clients and subscriptions if the limit on processes is tiny. They would keep their processes alive, and
 * others could not start. */
static void make_room(void)
{
    if (run.phase != PHASE_QUIET || (!run.has[TINY_PROCESSES] && !run.has[TINY_SHARD]))
        return;
    for (struct client *c; (c = browsers_pick()) != NULL;)
        browsers_leave(c);
    FOR_EACH_NODE (NODE_DRAINING)
        (void)mesh_publishf(node->handle, mesh_str(TOPIC), ":unsubscribe");
}

/* Advances the clock until the condition holds, or fails after patience_ms. A poison message may still kill nodes, and
 * each restart resets that time. */
static void await(bool (*holds)(void), uint64_t patience_ms)
{
    for (uint64_t since_ms = mesh_test_now_ms(); !holds(); mesh_test_advance(100 + run_below(1000))) {
        const int started = nodes.started;
        EXPECT(mesh_test_now_ms() < since_ms + patience_ms, "%s", missing);
        if (nodes_count(NODE_SERVING) == 0)
            nodes_start();
        make_room();
        since_ms = nodes.started != started ? mesh_test_now_ms() : since_ms;
    }
}

/* ---- Conditions that only observe, since a call would wake a process and so hide a missing wake-up ---- */

static bool clients_are_current(void)
{
    const struct client *c = browsers_find_behind();
    return c == NULL || lacks("%c has left the client op%u behind", letter_of(c->op->process), c->op->number);
}

static bool calls_have_ended(void)
{
    const struct op *op = load_find_open_call();
    if (op != NULL)
        return lacks("%c gives op%u no outcome", letter_of(op->process), op->number);
    if (clerks_find_open_export() != NULL)
        return lacks("n%d does not answer an exported call", clerks_find_open_export()->number);
    return run.jobs == 0 || lacks("a node does not stop");
}

static bool saved_messages_are_handled(void)
{
    for (uint32_t number = 1; number <= history.op_count; number++) {
        const struct op *op = op_at(number);
        if (op_is_pending(op))
            return lacks("%c does not get the %s op%u", letter_of(op->process),
                         op->via == VIA_POST ? "post" : "reminder", number);
    }
    return fake_count_due(&nodes.states, STORE_POST, UINT64_MAX) == 0 || lacks("a handled post stays in the store");
}

static bool casts_are_accounted_for(void)
{
    const char *mismatch = casts_find_mismatch();
    return mismatch == NULL || lacks("%s", mismatch);
}

static bool payers_have_posted(void)
{
    uint32_t payer;
    return !backlog_find_late_payer(&payer) || lacks("$%u does not get its reminder", payer);
}

static bool awake_processes_tick(void)
{
    uint32_t id;
    if (team_find_silent(quiet_ms, &id))
        return lacks("&%u does not tick", id);
    return !counters_find_silent(quiet_ms, &id) || lacks("#%u does not tick", id);
}

static bool repeats_have_fired(void)
{
    for (int process = 0; process < PROCESSES; process++) {
        const struct process *p = &history.processes[process];
        if (version_at(p->stored)->ticks && !p->has_dead_tick && p->ticked_ms <= quiet_ms)
            return lacks("%c does not get its repeating reminder", letter_of(process));
        const uint64_t cron_ms = is_durable(process) ? version_at(p->stored)->cron_ms : 0;
        if (cron_ms != 0 && cron_ms <= quiet_wall_ms && !schedules_may_give_up())
            return lacks("%c does not get its cron reminder", letter_of(process));
        for (int name = 0; name < FLUSH_NAMES; name++)
            if (version_at(p->stored)->flushes[name] != 0 && !schedules_may_give_up())
                return lacks("%c does not get its flush", letter_of(process));
    }
    return true;
}

/* Whether all fetches have ended. A service's lane exists as long as it has a transfer, even one that awaits a
 * retry. */
static bool fetches_have_ended(void)
{
    const struct fetch *f = fetches_find_pending();
    if (f != NULL)
        return lacks("%c gives fetch%u no outcome", letter_of(f->process), f->number);
    FOR_EACH_NODE (NODE_DRAINING)
        if (node->handle->runtime.fetches.context->lanes.count > 0)
            return lacks("n%d keeps a transfer", node->number);
    return fake_count_due(&nodes.states, STORE_FETCH, UINT64_MAX) == 0 || lacks("a fetch stays in the store");
}

static bool keys_have_expired(void)
{
    return fake_count_due(&nodes.states, STORE_KEY, UINT64_MAX) == 0 || lacks("an expired key stays in the store");
}

static bool forgotten_data_is_gone(void)
{
    for (int process = 0; is_durable(process); process++) {
        const char *leftover = is_forgotten[process] ? stored_find_leftover(process) : NULL;
        if (leftover != NULL)
            return lacks("%c is forgotten, but keeps %s", letter_of(process), leftover);
    }
    return true;
}

static bool nodes_are_healthy(void)
{
    FOR_EACH_NODE (NODE_DRAINING) {
        mesh_health health = {.size = sizeof health};
        mesh_reload_report report = {.size = sizeof report};
        EXPECT_OK(mesh_health_read(node->handle, &health));
        if (health.state != (node->life == NODE_SERVING ? MESH_HEALTH_SERVING : MESH_HEALTH_DRAINED))
            return lacks("n%d stays %s", node->number, mesh_health_name(health.state));
        if (run.has[USES_RELOADS] && mesh_await_reload(node->handle, MESH_NO_WAIT, &report) != MESH_OK)
            return lacks("n%d does not finish its reload", node->number);
    }
    return nodes_count(NODE_SERVING) > 0 || lacks("no node serves");
}

static bool drain_has_ended(void)
{
    return stops_check_drain(leaving) || lacks("n%d does not drain", leaving->number);
}

static bool stop_has_ended(void)
{
    return leaving->life == NODE_STOPPED || lacks("n%d does not stop", leaving->number);
}

/* ---- Conditions that call the processes ---- */

static int probed;
static struct op *repeated;

static bool process_answers(void)
{
    const mesh_request to = request_to(probed);
    mesh_result result;
    uint32_t version = 0;
    size_t listed = 0;
    const int rc = mesh_callf(nodes_pick(NODE_SERVING)->handle, &to, &result, ":probe");
    if (rc == MESH_OK)
        EXPECT_OK(mesh_match(result.value, "{~u, ~u}", &version, &listed));
    mesh_result_release(&result);
    if (rc != MESH_OK)
        return lacks("%c does not answer: %s", letter_of(probed), mesh_error_name(rc));
    history_on_output(version);
    if (!browsers_agree(probed))
        return lacks("the clients of %c have a wrong presence", letter_of(probed));
    return listed == browsers_count(probed) ||
           lacks("%c lists %zu clients instead of %zu", letter_of(probed), listed, browsers_count(probed));
}

static bool process_forgets(void)
{
    const int rc = load_forget(probed);
    return rc == MESH_OK || lacks("%c does not forget: %s", letter_of(probed), mesh_error_name(rc));
}

static bool counters_answer(void)
{
    uint32_t id;
    const int rc = counters_probe(&id);
    return rc == MESH_OK || lacks("#%u does not answer: %s", id, mesh_error_name(rc));
}

static bool team_answers(void)
{
    uint32_t id;
    const int rc = team_probe(&id);
    return rc == MESH_OK || lacks("&%u does not answer: %s", id, mesh_error_name(rc));
}

static bool carts_answer(void)
{
    uint32_t id;
    const int rc = shoppers_probe(&id);
    return rc == MESH_OK || lacks("cart %u does not answer: %s", id, mesh_error_name(rc));
}

static bool backlog_is_paid(void)
{
    uint32_t payer;
    const int rc = backlog_audit(&payer);
    return rc == MESH_OK || lacks("the audit of $%u fails with %s", payer, mesh_error_name(rc));
}

/* Whether repeating a keyed call returns its saved reply. MESH_ENOREPLY means that the call was handled, and its
 * deferred reply was lost. */
static bool key_has_its_reply(void)
{
    if (op_may_have_expired(repeated))
        return true;
    const int rc = load_repeat_key(repeated);
    return rc == MESH_OK || (rc == MESH_ENOREPLY && repeated->answer == 0 && repeated->refused_run == 0) ||
           lacks("%c answers the key of op%u with %s", letter_of(repeated->process), repeated->number,
                 mesh_error_name(rc));
}

static void expect_answers(void)
{
    for (probed = 0; probed < PROCESSES; probed++)
        if (run.has[USES_DURABLE + probed / IDS])
            await(process_answers, PATIENCE_MS);
    await(counters_answer, PATIENCE_MS);
    await(team_answers, PATIENCE_MS);
    await(carts_answer, PATIENCE_MS);
    await(backlog_is_paid, PATIENCE_MS);
    FOR_EACH_NODE (NODE_SERVING)
        backlog_check_resends(node);
}

static void expect_keys(void)
{
    for (uint32_t number = 1; number <= history.op_count; number++) {
        repeated = op_at(number);
        if (repeated->via == VIA_KEY && (repeated->saves > 0 || repeated->refused_run != 0))
            await(key_has_its_reply, PATIENCE_MS);
    }
}

/* ---- Phases ---- */

static void enter(enum phase phase)
{
    run_trace("phase %d begins", (int)phase);
    run.phase = phase;
}

static void expect_punctuality(void)
{
    for (int process = 0; process < PROCESSES; process++) {
        const uint64_t since_ms = max_u64(stored_due_ms(process), history.processes[process].active_ms);
        EXPECT(since_ms >= mesh_now_ms() - LATE_MS || nodes_have_lacked_capacity(),
               "%c is idle, although a reminder or fetch is overdue", letter_of(process));
    }
}

/* Checks that reminders and fetches run on time without faults. The later phases allow so much time that a poll of the
 * store would hide a missing wake-up. */
static void play_calm(void)
{
    enter(PHASE_CALM);
    /* A process whose shard is still moving would leave its fetches to the next holder. */
    mesh_test_advance(BALANCE_MS);
    for (int second = 0; second < CALM_ROUNDS * CALM_ROUND_S; second++) {
        if (second % CALM_ROUND_S == 0)
            load_call_durables();
        mesh_test_advance(1000);
        expect_punctuality();
    }
}

static void watch_discards(void)
{
    casts_watch();
    FOR_EACH_NODE (NODE_DRAINING)
        if (node->life == NODE_DRAINING)
            (void)stops_check_drain(node);
}

static void play_faults(void)
{
    /* Each planned change brings its own surge of load. */
    const uint32_t moves_max = run.has[USES_ONLY_PLANS] ? MOVES_MAX / 2 : MOVES_MAX;
    enter(PHASE_FAULTS);
    for (uint32_t moves = 30 + run_below(moves_max); moves > 0; moves--) {
        const uint32_t choice = run_below(100);
        if (moves % WATCH_MOVES == 0)
            watch_discards();
        if (choice < 50)
            load_add();
        else if (choice < 65)
            faults_inject();
        else if (choice < 70)
            nodes_supervise();
        else if (choice < 72)
            /* Checks this now, before another message reveals a missed event. */
            await(clients_are_current, PATIENCE_MS);
        else
            mesh_test_advance(run_duration(choice < 74 ? PAUSE_MAX_MS : choice < 82 ? 5000 : 100));
    }
}

static void await_rest(void)
{
    quiet_ms = mesh_test_now_ms();
    quiet_wall_ms = mesh_now_ms();
    await(calls_have_ended, PATIENCE_MS);
    await(payers_have_posted, PATIENCE_MS);
    await(saved_messages_are_handled, PATIENCE_MS);
    await(casts_are_accounted_for, PATIENCE_MS);
    await(awake_processes_tick, PATIENCE_MS);
    await(fetches_have_ended, PATIENCE_MS);
    await(repeats_have_fired, PATIENCE_MS);
    await(saved_messages_are_handled, PATIENCE_MS);
    await(clients_are_current, PATIENCE_MS);
    await(nodes_are_healthy, PATIENCE_MS);
    history_check_refusals();
    expect_answers();
}

/* Ends the faults, and waits for all work to finish. Clients must learn of missed events even before the links heal. */
static void play_recovery(void)
{
    enter(PHASE_QUIET);
    faults_end();
    counters_complete_builds();
    await(clients_are_current, PATIENCE_MS);
    faults_heal_links();
    await_rest();
    expect_keys();
}

static void play_drain(void)
{
    leaving = nodes_pick(NODE_SERVING);
    if (nodes_count(NODE_SERVING) == 1)
        nodes_start();
    enter(PHASE_DRAIN);
    for (int i = 0; i < 3; i++)
        load_start_stream(UINT32_MAX);
    mesh_test_advance(2000);
    counters_start_stream();
    (void)backlog_start();
    team_link();
    load_give_work(leaving);
    if (!run_one_in(3)) {
        stops_drain(leaving);
        await(drain_has_ended, DRAIN_MS);
    }
    stops_stop(leaving);
    await(stop_has_ended, DRAIN_MS);
    enter(PHASE_QUIET);
    await_rest();
}

/* Checks that idempotency keys expire in processes that run, sleep or are forgotten. Short keys must expire without a
 * step of the clocks, which would make every node poll the store. */
static void play_cleanup(void)
{
    run_trace("the cleanup begins");
    for (probed = 0; is_durable(probed); probed++) {
        is_forgotten[probed] = run.has[USES_DURABLE + probed / IDS] && !run_one_in(3);
        if (is_forgotten[probed])
            await(process_forgets, PATIENCE_MS);
    }
    if (!run.has[USES_SHORT_KEYS])
        faults_skip_time(2 * history.key_ms);
    await(keys_have_expired, PATIENCE_MS);
    await(forgotten_data_is_gone, PATIENCE_MS);
}

/* Returns a digest of the seed's events. */
static uint64_t play(uint64_t seed)
{
    run_begin(seed);
    history_begin();
    journals_begin();
    custody_begin();
    discards_begin();
    casts_begin();
    team_begin();
    actions_begin();
    fetches_begin();
    causes_begin();
    provider_begin();
    schedules_begin();
    stamps_begin();
    modules_begin();
    browsers_begin();
    load_begin();
    faults_begin();
    plan_begin();
    counters_begin();
    backlog_begin();
    shoppers_begin();
    bursts_begin();
    nodes_begin();
    await(counters_answer, PATIENCE_MS);
    await(team_answers, PATIENCE_MS);
    if (run.has[USES_DURABLE])
        play_calm();
    play_faults();
    play_recovery();
    if (!run_has_single_node())
        play_drain();
    if (run.has[USES_DURABLE])
        play_cleanup();
    enter(PHASE_OVER);
    nodes_end();
    browsers_end();
    return run.digest;
}

static uint64_t number_or(const char *variable, uint64_t otherwise)
{
    const char *text = getenv(variable);
    return text != NULL ? strtoull(text, NULL, 10) : otherwise;
}

int main(void)
{
    const int usual = getenv("SEED") != NULL ? 1 : rounds_scaled(SEEDS_SHORT, SEEDS_LONG, rounds_of(1, 20));
    const uint64_t first = number_or("SEED", 1), count = number_or("SEEDS", (uint64_t)usual);
    const uint64_t digest = play(first);
    run_end();
    uint64_t played = 1;
    while (played < count || (count >= SEEDS_SHORT && played < SEEDS_COVERING && !run_has_covered_all())) {
        (void)play(first + played++);
        run_end();
    }
    for (size_t i = 0; i < sizeof found_seeds / sizeof *found_seeds && count == SEEDS_SHORT; i++, played++) {
        (void)play(found_seeds[i]);
        run_end();
    }
    if (count > 1 && play(first) != digest)
        run_fail("a seed does not replay exactly");
    printf("%" PRIu64 " seeds passed\n", played);
    return count >= SEEDS_SHORT && !run_report(count >= SEEDS_LONG);
}
