/* The checks of safety: see history.h. */
#include "simulated/property/product/history.h"

#include <mesh_test.h>

#include "base/util/minmax.h"
#include "simulated/property/fate.h"
#include "simulated/property/product/endings/custody.h"
#include "simulated/property/product/journals.h"
#include "simulated/property/product/plan.h"
#include "simulated/property/product/stamps.h"

enum { SHORT_KEY_MAX_MS = 40000, LONG_KEY_MS = 24 * 3600000, BACK_OFF_MAX_MS = 35000 };

struct history history;

static struct op ops[OPS_MAX];
static struct version versions[VERSIONS_MAX];

void history_begin(void)
{
    history = (struct history){.key_ms = run.has[USES_SHORT_KEYS] ? 1000 + run_below(SHORT_KEY_MAX_MS) : LONG_KEY_MS};
}

mesh_request request_to(int process)
{
    static const char *const modules[KINDS] = {"Durable", "ShortLived", "Snapshots", "Awake", "Stateless"};
    return (mesh_request){
        .capability = CAPABILITY, .module = modules[process / IDS], .id = {&"abcdefghijklmnopqrst"[process], 1}};
}

/* ---- Versions and ops ---- */

struct version *version_at(uint32_t number)
{
    if (number > history.version_count)
        run_fail("v%u does not exist", number);
    return &versions[number];
}

struct version *version_add(int process, uint32_t parent)
{
    if (history.version_count + 1 == VERSIONS_MAX)
        run_fail("the handlers of %c never come to rest", letter_of(process));
    struct version *v = &versions[++history.version_count];
    *v = *version_at(parent);
    v->number = history.version_count;
    v->parent = parent;
    v->depth++;
    v->process = process;
    v->made_ms = mesh_test_now_ms();
    v->op = v->returned = NULL;
    v->is_first = v->is_boundary = v->forgets = v->is_undone = v->is_tick = false;
    v->rank = v->fetched = v->early_receivers = 0;
    return v;
}

bool version_descends(uint32_t version, uint32_t ancestor)
{
    while (version > ancestor)
        version = versions[version].parent;
    return version == ancestor;
}

struct op *op_at(uint32_t number)
{
    if (number == 0 || number > history.op_count)
        run_fail("op%u does not exist", number);
    return &ops[number];
}

struct op *op_after(struct op *op)
{
    op = op != NULL ? op : ops;
    return op < &ops[history.op_count] ? op + 1 : NULL;
}

struct op *op_add(enum via via, int process, struct script script, uint32_t origin)
{
    static const char *const names[] = {"call", "cast",  "keyed call", "request", "join",
                                        "push", "timer", "post",       "reminder"};
    if (history.op_count + 1 == OPS_MAX)
        run_fail("the test has made too many ops");
    struct op *op = &ops[++history.op_count];
    *op = (struct op){.number = history.op_count, .via = via, .process = process, .script = script, .origin = origin};
    snprintf(op->name, sizeof op->name, "op%u", op->number);
    journals_draw_form(op);
    op->made_ms = mesh_test_now_ms();
    op->least = versions[history.processes[process].answered].rank;
    run_trace("[%c] op%u is a %s%s from v%u", letter_of(process), op->number, op->is_typed ? "typed " : "", names[via],
              origin);
    return op;
}

bool op_is_pending(const struct op *op)
{
    return op->via >= VIA_POST && versions[op->origin].rank != 0 && op->saves == 0 && !op->is_given_up &&
           !op->is_cancelled;
}

bool op_may_have_expired(const struct op *op)
{
    return (op->via == VIA_KEY || op->is_keyed_request) && mesh_test_now_ms() >= op->made_ms + history.key_ms;
}

int op_roll_back_status(const struct op *op)
{
    static const int statuses[] = {ROLL_BACK_STATUS, 429, ROLL_BACK_STATUS, 503};
    const bool has_key = op != NULL && (op->via == VIA_KEY || op->is_keyed_request);
    return has_key && run.has[USES_TEMPORARY_REFUSALS] ? statuses[op->number % 4] : ROLL_BACK_STATUS;
}

uint32_t op_repeats_after_failures(const struct op *op)
{
    return op->via == VIA_TIMER && journals_is_typed(op->process) && op->cause == NULL ? op->failures : 0;
}

/* The cast of a durable process's snapshot belongs to the step that the snapshot saves, and is discarded with it. */
bool op_is_open_cast(const struct op *op)
{
    const uint32_t sender = op->origin != 0 ? op->origin : op->snapshot_of;
    const struct version *origin = &versions[sender];
    const bool is_sent = sender == 0 || !is_durable(origin->process) || origin->rank != 0;
    const bool is_saved = op->script.only_reads ? op->runs > 0 && stamps_are_saved(op) : op->saves > 0;
    return op->is_accepted && is_sent && (is_durable(op->process) ? !is_saved && op->failures == 0 : op->runs == 0);
}

/* ---- Handlers and callers ---- */

/* A durable process may run on a stale state, as long as it saves and answers nothing. */
void history_on_state(int process, uint32_t version)
{
    const struct process *p = &history.processes[process];
    EXPECT(version == 0 || version_at(version)->process == process, "%c has v%u, of another process",
           letter_of(process), version);
    EXPECT(!versions[version].is_undone, "%c runs with v%u, which was rolled back", letter_of(process), version);
    if (is_durable(process) || process / IDS == KIND_STATELESS)
        return;
    EXPECT(version_descends(version, p->stored) || p->may_be_deleted || !versions[p->stored].is_confirmed ||
               custody_was_split(process, versions[p->stored].made_ms),
           "%c runs with v%u, which is older than its snapshot v%u", letter_of(process), version, p->stored);
    if (!version_descends(version, p->answered))
        custody_on_loss(process, versions[p->answered].made_ms);
}

void history_on_return(uint32_t version)
{
    const struct version *v = version_at(version);
    if (run.has[USES_ONLY_PLANS] && !is_durable(v->process) && v->is_confirmed)
        history.processes[v->process].answered = version;
}

/* A read-only handler's casts carry an existing version, which stays saved. So they are marked as discarded here. */
void history_on_discarded_step(struct op *op)
{
    for (struct op *sent = op; op->script.only_reads && sent <= &ops[history.op_count]; sent++)
        sent->is_accepted &= sent->cause != op;
}

/* Marks the step's versions as undone. None of them is a boundary or gets a descendant, so the usual checks reject
 * their save and their output. */
void history_on_roll_back(uint32_t version, struct op *op)
{
    for (; version != 0 && !versions[version].is_boundary; version = versions[version].parent)
        versions[version].is_undone = true;
    if (op == NULL)
        return;
    op->failures++;
    op->roll_backs++;
    op->undone_run = op->runs;
    history_on_discarded_step(op);
}

void history_on_output(uint32_t version)
{
    const struct version *v = version_at(version);
    EXPECT(version == 0 || !is_durable(v->process) || v->rank != 0, "%c has sent output of v%u, which is not saved",
           letter_of(v->process), version);
}

/* A publication that is sent early, ahead of a call to one subscriber, also reaches all other subscribers early. */
void history_on_message(uint32_t version, int receiver)
{
    for (int callee = 0; callee < PROCESSES; callee++)
        if ((version_at(version)->early_receivers >> callee & 1) != 0 &&
            (receiver >= 0 ? callee == receiver : history.processes[callee].has_subscribed))
            return;
    history_on_output(version);
}

void history_on_typed_call(uint32_t version, int callee)
{
    _Static_assert(PROCESSES <= 32, "early_receivers has a bit for each");
    for (struct version *v = version_at(version); v->number != 0 && v->rank == 0; v = version_at(v->parent))
        v->early_receivers |= (uint32_t)v->is_start << callee;
}

void history_on_reminder(uint32_t version)
{
    for (const struct version *v = version_at(version); v->number != 0 && v->rank == 0; v = version_at(v->parent))
        EXPECT(v->is_start || v->is_reminder, "%c gets a reminder after v%u, which is not saved", letter_of(v->process),
               v->number);
}

mesh_bytes history_tag_of(uint32_t version, mesh_buf *key)
{
    if (version % 3 == 0)
        EXPECT_OK(mesh_key_buildf(key, "~u", version * UINT64_C(1000)));
    else if (version % 3 == 1)
        EXPECT_OK(mesh_key_buildf(key, "~f", version * 1000.0));
    else
        EXPECT_OK(mesh_key_buildf(key, "{~u, :second}", version));
    return mesh_buf_bytes(key);
}

/* Whether a fault has lost the last run of a typed timer, so that its process has returned to a save that still has the
 * timer. `version` is the present state of that process. */
static bool has_lost_run_of_timer(const struct op *op, uint32_t version)
{
    if (op->via != VIA_TIMER || !journals_is_typed(op->process))
        return false;
    for (; version > op->origin; version = versions[version].parent)
        if (versions[version].op == op)
            return false;
    return custody_was_disturbed(op->process, op->last_run_ms);
}

/* A saved timer never waits longer than its delay. So a node whose clock is behind gives it an earlier time. */
void history_on_restore(int process)
{
    FOR_EACH_OP ()
        if (op->via == VIA_TIMER && op->process == process)
            op->due_ms = min_u64(op->due_ms, mesh_now_ms() + op->delay_ms);
}

/* A saved timer follows the wall clock of the node that renews it. A clock that has stepped may have stepped back. */
static bool is_timer_due(const struct op *op)
{
    return mesh_test_now_ms() >= op->made_ms + op->delay_ms ||
           (journals_is_typed(op->process) &&
            (mesh_now_ms() >= op->due_ms || run_was_active(FAULT_CLOCK, op->made_ms)));
}

void history_on_left_mailbox(int process, const struct node *node)
{
    FOR_EACH_OP ()
        if (op->process == process && op->behind != NULL && op->runs == 0 && op->left_on == NULL)
            op->left_on = node;
}

void history_on_start(int process, const struct node *node)
{
    FOR_EACH_OP ()
        if (op->process == process && op->left_on == node)
            op->left_on = NULL;
}

void history_on_run(struct op *op, int node, uint32_t version)
{
    const char id = letter_of(op->process);
    if (op->via == VIA_CAST)
        history_on_message(op->origin, op->process);
    else if (op->via >= VIA_POST)
        history_on_output(op->origin);
    if (op->cause != NULL)
        op->cause->has_effect = true;
    const bool may_repeat = op->via >= VIA_POST || op->via == VIA_KEY || op->calls > 1 || op->may_be_saved ||
                            op_repeats_after_failures(op) > 0 || has_lost_run_of_timer(op, version);
    EXPECT(may_repeat || !op->has_effect, "%c runs op%u again, although it has had an effect", id, op->number);
    EXPECT(op->refused_run == 0 || op_may_have_expired(op) || custody_was_split(op->process, op->made_ms),
           "%c runs op%u again, although its key has a refusal", id, op->number);
    EXPECT(op->via != VIA_TIMER || !versions[op->origin].is_undone, "%c gets the timer op%u, which was rolled back", id,
           op->number);
    EXPECT(op->via != VIA_TIMER || is_timer_due(op), "%c gets the timer op%u early", id, op->number);
    EXPECT(op->via != VIA_REMINDER || mesh_now_ms() >= op->due_ms || run_was_active(FAULT_CLOCK, op->made_ms),
           "%c gets the reminder op%u early", id, op->number);
    for (const struct op *later = op->behind; later != NULL && op->runs == 0 && op->left_on == NULL;
         later = later->behind) {
        /* In a partition, a process can run on two nodes, between which there is no order. */
        if (later->runs == 0 || (custody_was_split(op->process, op->made_ms) && later->ran_on != node))
            continue;
        if ((op->cut_links >> node & 1) != 0) /* Nor is there an order if the link is cut and a third node relays. */
            continue;
        EXPECT(later->subject != op->subject, "%c runs op%u after op%u of the same subject", id, op->number,
               later->number);
        run_note(USES_TURNS);
    }
    history.processes[op->process].last_op = op;
    op->runs++;
    op->ran_on = node;
    op->last_run_ms = mesh_test_now_ms();
    op->has_effect |= !is_durable(op->process);
}

uint32_t version_in(mesh_bytes encoded)
{
    uint32_t number = 0;
    const mesh_term term = {encoded.data, encoded.len, NULL};
    if (mesh_match(term, "~u", &number) != MESH_OK && mesh_match(term, "%{version: ~u}", &number) != MESH_OK)
        EXPECT_OK(mesh_match(term, "{~u, _}", &number)); /* the format of a large state */
    return number;
}

static uint32_t version_in_reply(const struct op *op, mesh_term reply)
{
    uint32_t version = 0, status = 0;
    mesh_bytes body = {0};
    if (op->is_typed) {
        const int rc = op->script.refuses ? mesh_match(reply, "{:error, ~u}", &version)
                                          : mesh_match(reply, "%{version: ~u}", &version);
        EXPECT(rc == MESH_OK, "the typed op%u gets no %s", op->number, op->script.refuses ? "refusal" : "result");
        return version;
    }
    if (!op->is_hook) {
        EXPECT_OK(mesh_match(reply, "{_, ~u}", &version));
        return version;
    }
    EXPECT_OK(mesh_match(reply, "{:http, ~u, _, ~b}", &status, &body));
    EXPECT((status >= 400) == op->script.refuses, "the hook op%u has the status %u", op->number, status);
    run_note(USES_HOOKS);
    return version_in(body);
}

/* Checks that a roll-back does not count as a crash, either for its caller or, by a back-off, for later callers. A
 * failed load may cause a back-off, though. A roll-back on a stale state is ignored: its call is queued again, and a
 * kill of the process then fails it like any other queued call. */
static void check_error(const struct op *op, int error, const mesh_result *result)
{
    const char id = letter_of(op->process);
    const uint64_t failed_ms = history.processes[op->process].failed_ms;
    const uint64_t since_ms = op->made_ms - min_u64(op->made_ms, BACK_OFF_MAX_MS);
    const bool may_have_crashed = (failed_ms != 0 && failed_ms >= since_ms) || run_store_was_down(since_ms);
    EXPECT(error != MESH_EBACKOFF || !is_durable(op->process) || may_have_crashed, "%c backs off without a crash", id);
    if (error != MESH_ECRASHED && error != MESH_ENOREPLY)
        return;
    EXPECT(result == NULL || mesh_match(result->value, "{:refused, %{run: _}}") != MESH_OK,
           "%c fails op%u with the reason of a roll-back", id, op->number);
    const bool was_killed_in_queue = op->may_be_requeued && error == MESH_ECRASHED && result != NULL &&
                                     mesh_match(result->value, ":killed") == MESH_OK;
    EXPECT(op->undone_run == 0 || op->runs > 1 || op->calls > 1 || may_have_crashed || was_killed_in_queue,
           "%c has rolled back op%u, but answers %s", id, op->number, mesh_error_name(error));
}

/* Returns whether the reply is the refusal of a roll-back, and checks it if so. */
static bool check_roll_back(struct op *op, mesh_term reply)
{
    const char id = letter_of(op->process);
    uint32_t status = 0, refused = 0;
    mesh_bytes body;
    if (mesh_match(reply, "{:http, ~u, _, ~b}", &status, &body) == MESH_OK)
        (void)mesh_match(((mesh_term){body.data, body.len, NULL}), "%{run: ~u}", &refused);
    else if (mesh_match(reply, "{:error, %{run: ~u}}", &refused) != MESH_OK)
        (void)mesh_match(reply, "{:error, ~u, %{run: ~u}}", &status, &refused);
    EXPECT(op->refused_run == 0 || op->refused_run == refused || op_may_have_expired(op),
           "%c has not repeated its refusal of op%u", id, op->number);
    if (refused == 0)
        return false;
    EXPECT(refused <= op->undone_run, "%c refuses op%u without a roll-back", id, op->number);
    EXPECT((int)status == (op->via >= VIA_REQUEST ? op_roll_back_status(op) : 0), "%c refuses op%u with the status %u",
           id, op->number, status);
    if (op_roll_back_status(op) != ROLL_BACK_STATUS) {
        const uint64_t bit = refused < 64 ? UINT64_C(1) << refused : 0;
        EXPECT((op->temporary_refusals & bit) == 0, "%c has repeated a temporary refusal of op%u", id, op->number);
        op->temporary_refusals |= bit;
        run_note(USES_TEMPORARY_REFUSALS);
    } else if (op->via == VIA_KEY && !op_may_have_expired(op)) {
        EXPECT(op->saves == 0, "%c has both saved and refused op%u", id, op->number);
        op->refused_run = refused;
    }
    return true;
}

void history_on_outcome(struct op *op, int error, const mesh_result *result)
{
    struct process *p = &history.processes[op->process];
    const char id = letter_of(op->process);
    uint32_t answer = 0;
    run_trace("[%c] op%u ends with %s", id, op->number, mesh_error_name(error));
    op->refusals += fate_of(error) == FATE_REFUSED;
    check_error(op, error, result);
    if (error != MESH_OK || run.phase == PHASE_OVER || check_roll_back(op, result->value))
        return;
    if (mesh_match(result->value, "{:error, 413, _}") == MESH_OK) /* The op's step was undone. */
        return;
    /* A typed process undoes its step for other errors too. */
    if (journals_is_typed(op->process) && op_is_public(op) && op->failures > 0 &&
        mesh_match(result->value, "{:error, _, %{reason: _}}") == MESH_OK)
        return;
    /* The op may run again, and then have another answer. */
    if ((op->is_keyed_request && op->script.only_reads) || op_may_have_expired(op))
        op->answer = 0;
    answer = version_in_reply(op, result->value);
    history_on_output(answer);
    EXPECT(op->answer == 0 || op->answer == answer, "%c has answered op%u with v%u and v%u", id, op->number, op->answer,
           answer);
    EXPECT(versions[answer].rank >= op->least, "%c has answered op%u with the stale v%u", id, op->number, answer);
    EXPECT(stamps_are_saved(op), "%c has answered op%u, but has not saved stamp%u", id, op->number, op->stamp);
    op->answer = answer;
    if (!op->script.refuses && answer > p->accepted)
        p->accepted = answer;
    if (is_durable(op->process) ? versions[answer].rank > versions[p->answered].rank
                                : answer > p->answered && !op->script.refuses)
        p->answered = answer;
}

void history_check_refusals(void)
{
    for (const struct op *op = &ops[1]; op <= &ops[history.op_count]; op++)
        EXPECT(op->calls == 0 || op->refusals < op->calls || (op->saves == 0 && !op->has_effect),
               "%c has refused op%u, which has had an effect", letter_of(op->process), op->number);
}

void history_on_death(int node)
{
    history.deaths++;
    for (struct op *op = &ops[1]; op <= &ops[history.op_count]; op++)
        op->deaths += op_is_pending(op);
    for (int process = 0; process < PROCESSES; process++) {
        history.processes[process].running[node] = 0;
        history.processes[process].deaths++;
    }
}
