/* The module and the model of the team: see team.h. A message is {Use, DelayMs, Cast}. Its handler does what `enum use`
 * names, and then adds one to the count. */
#include "simulated/property/product/applications/team.h"
#include "base/util/minmax.h"

#include <mesh_test.h>

#include "simulated/property/product/applications/clerks.h"
#include "simulated/property/product/endings/casts.h"
#include "simulated/property/product/endings/custody.h"
#include "simulated/property/product/endings/observed.h"
#include "simulated/property/product/plan.h"

enum { TICKING = MEMBERS / 2, TEAM_BURST_MAX = 10, TEAM_CALLS = 3, LINK_MS = 50, NAME_BYTES = 16 };
enum { TEAM_LONG_BURST = 40 }; /* enough casts for the mailbox to store them in packs */

enum use { USE_NOTHING, USE_THREAD, USE_CLERK, USE_COLLEAGUE, USE_PID, USES };

struct member {
    uint32_t count;
};

struct member_model {
    uint32_t count;
    uint64_t changed_ms, ticked_ms, started_ms;
    mesh_pid pid;            /* the pid of the member's last start */
    const struct node *node; /* the node of that pid, or NULL once the process has ended */
    uint64_t linked_ms;      /* when that pid was linked, or 0 if it has no link */
    uint64_t failed_ms, passivated_ms;
    bool must_tick;
    bool is_linking; /* The member's partner may not have received the link yet. */
};

static struct team {
    struct member_model models[MEMBERS];
    uint32_t tick_ms, idle_ms;
    uint32_t sweep_ms; /* the idle time of the last mesh_passivate on sweeper, or 0 */
    const struct node *sweeper;
    /* Per node: a mesh_passivate that has timed out still ends the members that were last used before this time. */
    uint64_t swept_ms[STARTS_MAX];
    bool is_durable, is_awake;
    bool refuses_calls[STARTS_MAX]; /* per node, whether a stop has interrupted a member there */
} team;

static uint32_t member_of(const mesh_process *self)
{
    return *(const uint8_t *)mesh_id(self).data;
}

static int identity_of_member(uint32_t id)
{
    return FIRST_MEMBER + (int)id;
}

static mesh_request request_to_member(uint32_t id)
{
    return (mesh_request){
        .capability = TEAM, .module = "Member", .id = {&"\0\1\2\3\4\5\6\7"[id], 1}, .timeout_ms = PLAN_TIMEOUT_MS};
}

static const char *name_of_member(uint32_t id, char name[NAME_BYTES])
{
    snprintf(name, NAME_BYTES, "member%u", id);
    return name;
}

/* ---- Handlers ---- */

static void add_to_member(mesh_process *self, struct member *member, uint32_t amount)
{
    const uint32_t id = member_of(self);
    struct member_model *m = &team.models[id];
    run_trace("[&%u] n%d adds %u to %u", id, nodes_find(mesh_process_node(self))->number, amount, member->count);
    if (member->count != m->count)
        custody_on_loss(identity_of_member(id), m->changed_ms);
    if (member->count != m->count || amount > 0)
        m->changed_ms = mesh_test_now_ms();
    m->count = member->count += amount;
}

static void work_for(void *ms)
{
    run_sleep(*(const uint32_t *)ms);
}

/* Uses a thread, a clerk or another member. To avoid deadlocks, members call only the last member, which calls none. */
static int use(mesh_node *node, uint32_t id, enum use what, uint32_t delay_ms)
{
    const mesh_request colleague = request_to_member(MEMBERS - 1);
    const mesh_pid pid = team.models[MEMBERS - 1].pid;
    const mesh_server server = mesh_server_pid(&pid);
    mesh_result result;
    int rc = what != USE_NOTHING ? mesh_blocking(node, work_for, &delay_ms) : MESH_OK;
    if (rc == MESH_OK && what == USE_CLERK && run.has[USES_SUPERVISORS])
        return clerks_call(node, run_below(delay_ms));
    if (rc != MESH_OK || what < USE_COLLEAGUE || id == MEMBERS - 1 || pid.number == 0)
        return rc;
    rc = what == USE_PID ? mesh_gen_callf(node, &server, PLAN_TIMEOUT_MS, &result, "{0, 0, 0}")
                         : mesh_callf(node, &colleague, &result, "{0, 0, 0}");
    mesh_result_release(&result);
    return rc;
}

/* Handles a message. Unless the seed injects bugs, it returns only the errors that cannot crash the process. */
static int work(mesh_process *self, struct member *member, mesh_term message)
{
    struct node *node = nodes_find(mesh_process_node(self));
    const uint32_t id = member_of(self);
    const int who = identity_of_member(id);
    uint32_t what = 0, delay_ms = 0;
    EXPECT_OK(mesh_match(message, "{~u, ~u, _}", &what, &delay_ms));
    custody_on_message(who, self);
    const int rc = run.phase != PHASE_OVER ? use(node->handle, id, (enum use)what, delay_ms) : MESH_OK;
    const bool is_linked = team.models[id].linked_ms != 0;
    const enum verdict verdict = rc != MESH_OK ? verdict_on_error(self, rc, is_linked) : VERDICT_EITHER;
    if (rc == MESH_OK || (verdict != VERDICT_SURVIVES && (!run.has[FAULT_BUGS] || run.phase != PHASE_FAULTS))) {
        add_to_member(self, member, 1);
        return MESH_OK;
    }
    run_trace("[&%u] n%d returns %s", id, node->number, mesh_error_name(rc));
    if (verdict != VERDICT_SURVIVES)
        run_note(FAULT_BUGS);
    team.refuses_calls[node->number] |= rc == MESH_ESTOPPING && node->life == NODE_STOPPING && what <= USE_THREAD &&
                                        !is_linked && observed_holds_shard(self);
    custody_on_error(who, self, rc, verdict);
    return rc;
}

static int on_member_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const int rc = work(self, state, message);
    return rc == MESH_OK ? mesh_replyf(from, ":ok") : rc;
}

/* A cast counts as lost if its handler begins after the process has started to end, and fails for that reason. */
static int on_member_cast(mesh_process *self, void *state, mesh_term message)
{
    struct node *node = nodes_find(mesh_process_node(self));
    const bool is_late = !observed_holds_shard(self) || team.refuses_calls[node->number];
    uint32_t cast = 0;
    EXPECT_OK(mesh_match(message, "{_, _, ~u}", &cast));
    const int rc = work(self, state, message);
    const bool is_excused = rc != MESH_OK && verdict_on_error(self, rc, false) == VERDICT_SURVIVES;
    casts_on_handled(cast, !is_excused); /* After a crash, the cast is counted as part of the lost state. */
    node->spoiled_casts += is_excused && is_late;
    return rc;
}

static int on_member_info(mesh_process *self, void *state, mesh_term message)
{
    const uint32_t id = member_of(self);
    struct member_model *m = &team.models[id], *partner = &team.models[id ^ 1];
    custody_on_message(identity_of_member(id), self);
    if (mesh_match(message, ":tick") == MESH_OK) {
        m->ticked_ms = mesh_test_now_ms();
        add_to_member(self, state, id % 2);
    } else if (mesh_match(message, ":linked") == MESH_OK) {
        partner->is_linking = false;
    } else if (partner->node != NULL && mesh_link(self, &partner->pid) == MESH_OK) {
        run_trace("[&%u] links to [&%u]", id, id ^ 1);
        m->linked_ms = partner->linked_ms = mesh_test_now_ms();
        /* A busy connection delays the link. This message follows it, and so shows when it has arrived. */
        m->is_linking = run.has[USES_BANDWIDTH] && partner->node != m->node &&
                        mesh_sendf(mesh_process_node(self), &partner->pid, ":linked") == MESH_OK;
    }
    return MESH_OK;
}

/* ---- Starts and ends ---- */

/* Serves as init and restore. A merge restores a state into the running process, which already has its name and
 * timer. */
static int on_member_start(mesh_process *self, void *state, mesh_term term)
{
    const struct node *node = nodes_find(mesh_process_node(self));
    const uint32_t id = member_of(self);
    struct member_model *m = &team.models[id];
    char name[NAME_BYTES];
    mesh_pid me, named;
    (void)term;
    mesh_self(self, &me);
    run_trace("[&%u] n%d starts it with %u", id, node->number, ((struct member *)state)->count);
    custody_on_start(identity_of_member(id), self);
    m->pid = me;
    m->node = node;
    m->started_ms = mesh_test_now_ms();
    if (run.has[USES_NAMES] && mesh_whereis(node->handle, name_of_member(id, name), &named) == MESH_OK)
        EXPECT(named.number == me.number, "the name of &%u has outlived its process on n%d", id, node->number);
    else if (run.has[USES_NAMES])
        EXPECT_OK(mesh_register_name(node->handle, name, &me));
    m->must_tick =
        id < TICKING && team.is_awake && mesh_send_everyf(node->handle, team.tick_ms, &me, NULL, ":tick") == MESH_OK;
    return MESH_OK;
}

static bool was_idle(const mesh_process *self)
{
    const int who = identity_of_member(member_of(self));
    return custody_was_idle(who, self, team.idle_ms) ||
           custody_used_ms(who, self) < team.swept_ms[nodes_find(mesh_process_node(self))->number] ||
           (team.sweeper == nodes_find(mesh_process_node(self)) && custody_was_idle(who, self, team.sweep_ms));
}

static bool has_linked_too_late(const struct member_model *m, mesh_term reason)
{
    return m->linked_ms != 0 && m->is_linking && mesh_match(reason, ":noproc") == MESH_OK;
}

/* Whether the end of the member's partner, or the loss of the connection to it, explains this exit reason. */
static bool has_failed_link(const struct member_model *m, const struct member_model *partner, mesh_term reason)
{
    if (mesh_match(reason, ":noconnection") == MESH_OK || mesh_match(reason, ":noproc") == MESH_OK)
        return (m->linked_ms != 0 && !plan_is_smooth()) || has_linked_too_late(m, reason);
    return m->linked_ms != 0 && partner->failed_ms >= m->linked_ms && mesh_match(reason, ":shutdown") != MESH_OK &&
           mesh_match(reason, ":passivate") != MESH_OK;
}

static void on_member_end(mesh_process *self, void *state, mesh_term reason)
{
    const struct node *node = nodes_find(mesh_process_node(self));
    const uint32_t id = member_of(self);
    struct member_model *m = &team.models[id];
    const struct member_model *partner = &team.models[id ^ 1];
    char text[64];
    mesh_inspect_text(reason, text, sizeof text);
    run_trace("[&%u] n%d terminates it with %u: %s", id, node->number, ((struct member *)state)->count, text);
    EXPECT(plan_allows_exit(reason) || has_linked_too_late(m, reason), "&%u has crashed with %s", id, text);
    if (has_failed_link(m, partner, reason)) {
        custody_on_error(identity_of_member(id), self, MESH_OK, VERDICT_CRASHES);
        custody_excuse(identity_of_member(id), mesh_test_now_ms());
        run_note(FAULT_BUGS);
    }
    custody_on_terminate(identity_of_member(id), self, reason);
    if (!observed_ending(self))
        return;
    if (mesh_match(reason, ":passivate") == MESH_OK) {
        EXPECT(was_idle(self) || (m->linked_ms != 0 && partner->passivated_ms >= m->linked_ms),
               "&%u is passivated, although it is not idle", id);
        m->must_tick &= !was_idle(self);
        m->passivated_ms = mesh_test_now_ms();
    } else if (mesh_match(reason, ":shutdown") != MESH_OK) {
        m->failed_ms = mesh_test_now_ms();
    }
    if (m->linked_ms != 0)
        run_note(USES_LINKS);
    if (m->node == node) /* A second activation on another node may have the link. */
        m->node = NULL;
    if (!custody_was_split(identity_of_member(id), m->linked_ms))
        m->linked_ms = 0;
}

/* ---- Nodes ---- */

void team_begin(void)
{
    team = (struct team){.tick_ms = 8000 + run_below(8000), .is_awake = !run_one_in(4)};
    team.idle_ms = run.has[USES_PASSIVATION] ? 2 * team.tick_ms : 0;
    team.is_durable = run.has[USES_DURABLE] && run.has[USES_ONLY_PLANS] && run_one_in(3);
}

void team_deploy(const struct node *node)
{
    static const mesh_field fields[] = {MESH_FIELD(struct member, count), {0}};
    const mesh_module module = {.size = sizeof module,
                                .name = "Member",
                                .fields = fields,
                                .init = on_member_start,
                                .restore = on_member_start,
                                .handle_call = on_member_call,
                                .handle_cast = on_member_cast,
                                .handle_info = on_member_info,
                                .terminate = on_member_end,
                                .idle_timeout_ms = team.idle_ms,
                                .durable = team.is_durable,
                                .awake = team.is_awake,
                                .on_purpose = "linked_exit"};
    if (nodes_count(NODE_SERVING) == 0)
        team_on_outage();
    if (run.has[USES_TEAM])
        EXPECT_OK(mesh_register_module(node->handle, &module));
}

/* Sometimes sends work at once, so that it arrives before the node has its shards. */
void team_serve(const struct node *node)
{
    const mesh_capability_options options = {.size = sizeof options, .shards = SHARDS};
    if (!run.has[USES_TEAM])
        return;
    EXPECT_OK(mesh_register_capability(node->handle, TEAM, &options));
    if (run_one_in(2))
        team_give_work(node);
}

void team_on_outage(void)
{
    for (uint32_t id = 0; id < TICKING; id++)
        team.models[id].must_tick &= run_has_built_in_store();
}

/* ---- Callers ---- */

static bool stays(uint32_t id)
{
    const struct node *node = team.models[id].node;
    char owner[MESH_NAME_SIZE];
    uint32_t shard = 0;
    return node != NULL && node->life == NODE_SERVING &&
           mesh_shard_for_capability(node->handle, TEAM, request_to_member(id).id, &shard) == MESH_OK &&
           mesh_owner_node(node->handle, shard, TEAM, owner, sizeof owner) == MESH_OK &&
           strcmp(owner, mesh_node_name(node->handle)) == 0;
}

void team_link(void)
{
    if (!run.has[USES_LINKS] || nodes_count(NODE_STOPPING) > nodes_count(NODE_SERVING))
        return;
    for (uint32_t id = 0; id < MEMBERS; id += 2)
        if (stays(id) && stays(id + 1) && team.models[id].linked_ms == 0 && team.models[id + 1].linked_ms == 0)
            (void)mesh_sendf(team.models[id].node->handle, &team.models[id].pid, ":link");
    mesh_test_advance(LINK_MS);
}

static void on_member_done(void *context, int error, const mesh_result *result)
{
    (void)result;
    run_trace("[&] n%d gets %s", ((const struct node *)context)->number, mesh_error_name(error));
}

static int cast_to_member(const struct node *node, uint32_t id, uint32_t what, uint32_t delay_ms, bool waits)
{
    mesh_request to = request_to_member(id);
    const uint32_t cast = casts_add(node, identity_of_member(id), NULL);
    to.timeout_ms = waits ? run_duration(PLAN_DELAY_MAX_MS) : 0;
    const int rc = waits ? casts_after_wait(mesh_cast_waitf(node->handle, &to, "{~u, ~u, ~u}", what, delay_ms, cast))
                         : mesh_castf(node->handle, &to, "{~u, ~u, ~u}", what, delay_ms, cast);
    if (run.has[FAULT_REMOVAL] && nodes_count(NODE_SERVING) == 1)
        casts_allow_discard(cast);
    casts_on_result(cast, rc);
    return rc;
}

static int send_long_burst(mesh_node *node, void *model)
{
    const uint32_t id = (uint32_t)((struct member_model *)model - team.models);
    for (int i = 0, rc = MESH_OK; i < TEAM_LONG_BURST && rc == MESH_OK && run.phase != PHASE_OVER; i++)
        rc = cast_to_member(nodes_find(node), id, USE_NOTHING, 1, true);
    return MESH_OK;
}

void team_give_work(const struct node *node)
{
    if (!run.has[USES_TEAM])
        return;
    const uint32_t id = TICKING + run_below(MEMBERS - TICKING), what = run_below(USES);
    const uint32_t delay_ms = 1 + run_below(PLAN_DELAY_MAX_MS * (run.has[FAULT_HASTE] ? 10 : 1));
    run_note(USES_TEAM);
    for (uint32_t count = 1 + run_below(TEAM_BURST_MAX); count > 0; count--)
        (void)cast_to_member(node, id, what, delay_ms, false);
    if (delay_ms % 2 == 0)
        (void)mesh_spawn(node->handle, send_long_burst, &team.models[id], NULL);
    for (int i = 0; i < TEAM_CALLS; i++) {
        const mesh_request other = request_to_member(TICKING + run_below(MEMBERS - TICKING));
        const uint32_t other_use = run_below(USES);
        (void)mesh_call_asyncf(node->handle, &other, on_member_done, &nodes.all[node->number], "{~u, ~u, 0}", other_use,
                               delay_ms);
    }
}

void team_passivate(const struct node *node)
{
    uint64_t count = 0;
    team.sweeper = node;
    team.sweep_ms = run_duration(3 * team.tick_ms);
    run_trace("n%d passivates the members that are idle for %u ms", node->number, team.sweep_ms);
    if (mesh_passivate(node->handle, TEAM, team.sweep_ms, &count) == MESH_OK)
        team.sweeper = NULL;
    else if (mesh_test_now_ms() > team.sweep_ms)
        team.swept_ms[node->number] = max_u64(team.swept_ms[node->number], mesh_test_now_ms() - team.sweep_ms);
    if (count > 0)
        run_note(USES_SWEEPS);
}

/* ---- Checks at rest ---- */

static void check_name(uint32_t id)
{
    char name[NAME_BYTES];
    mesh_pid named;
    FOR_EACH_NODE (NODE_DRAINING) {
        const bool is_named = mesh_whereis(node->handle, name_of_member(id, name), &named) == MESH_OK;
        EXPECT(is_named == custody_runs_on(identity_of_member(id), node), "n%d %s the name of &%u", node->number,
               is_named ? "keeps" : "lacks", id);
    }
    run_note(USES_NAMES);
}

int team_probe(uint32_t *id)
{
    for (*id = 0; *id < MEMBERS && run.has[USES_TEAM]; ++*id) {
        const mesh_request to = request_to_member(*id);
        mesh_result result;
        const int rc = mesh_callf(nodes_pick(NODE_SERVING)->handle, &to, &result, "{0, 0, 0}");
        mesh_result_release(&result);
        if (rc != MESH_OK)
            return rc;
        mesh_test_settle();
        if (run.has[USES_NAMES])
            check_name(*id);
    }
    return MESH_OK;
}

bool team_find_silent(uint64_t since_ms, uint32_t *id)
{
    for (*id = 0; *id < TICKING; ++*id) {
        const struct member_model *m = &team.models[*id];
        const uint64_t seen_ms = m->ticked_ms > m->started_ms ? m->ticked_ms : m->started_ms;
        if (m->must_tick && m->ticked_ms <= since_ms && !custody_was_disturbed(identity_of_member(*id), seen_ms))
            return true;
    }
    return false;
}
