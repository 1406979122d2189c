/* Scripts and their actions: see actions.h. */
#include "simulated/property/product/actions.h"

#include <string.h>

#include <mesh_test.h>

#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "simulated/property/product/endings/casts.h"
#include "simulated/property/product/endings/observed.h"
#include "simulated/property/product/fetches/fetches.h"
#include "simulated/property/product/journals.h"
#include "simulated/property/product/nodes.h"
#include "simulated/property/product/plan.h"
#include "simulated/property/product/schedules.h"

enum {
    DEPTH_MAX = 2,
    OPS_BUDGET = 1500, /* Handlers send no more messages once the seed has this many operations. */
    REMIND_MAX_MS = 100000,
    CLIENTS_LISTED = 16,
    POSTS_BURST_MAX = 16,
};

static const enum trait trait_of[ACTIONS] = {
    [ACT_CALL] = USES_NESTED_CALLS,
    [ACT_CAST] = USES_CASTS,
    [ACT_TASK] = USES_TASKS,
    [ACT_BLOCK] = USES_BLOCKING,
    [ACT_TIMER] = USES_TIMERS,
    [ACT_PUBLISH] = USES_TOPICS,
    [ACT_BROADCAST] = USES_CLIENTS,
    [ACT_CHECKPOINT] = USES_CHECKPOINTS,
    [ACT_POST] = USES_POSTS,
    [ACT_REMIND] = USES_REMINDERS,
    [ACT_WRITE_ROW] = USES_TABLES,
    [ACT_READ_ROWS] = USES_TABLES,
    [ACT_TAG] = USES_TAGS,
    [ACT_FIND] = USES_TAGS,
    [ACT_FETCH] = USES_FETCHES,
    [ACT_CANCEL_FETCH] = USES_CANCELS,
    [ACT_REPEAT_TIMER] = USES_REPEATING_TIMERS,
    [ACT_CRON] = USES_CRON,
};

static uint32_t ids; /* the number of ids that this seed uses for each kind of process */
static enum action favourite;
static bool has_poison;

/* ---- Scripts ---- */

void actions_begin(void)
{
    ids = 1 + run_below(IDS - 1); /* The remaining ids are reserved for new clients. */
    favourite = run.has[USES_POST_WINDOWS] && run_one_in(2) ? ACT_POST : (enum action)run_below(ACTIONS);
    favourite = run.has[USES_FETCHES] && (run.has[TINY_FETCH_BYTES] || run_one_in(3)) ? ACT_FETCH : favourite;
    has_poison = false;
}

int actions_pick_process(bool only_durable)
{
    for (;;) {
        const uint32_t kind = run_one_in(3) ? KIND_DURABLE : run_below(only_durable ? KIND_SNAPSHOTS : KINDS);
        if (run.has[USES_DURABLE + kind])
            return (int)(kind * IDS + run_below(ids));
    }
}

static bool strikes(enum trait fault, uint32_t one_in)
{
    return run.phase == PHASE_FAULTS && run.has[fault] && run_one_in(one_in);
}

static enum ending draw_ending(enum via via)
{
    if (strikes(FAULT_BUGS, 10))
        return END_FAIL;
    if (run.has[USES_FORGETTING] && run_one_in(15))
        return run_one_in(3) ? END_STOP : END_FORGET;
    return via >= VIA_POST && run_one_in(10) ? END_RETRY : END_RETURN;
}

static enum stamp_place draw_stamp(void)
{
    if (run.has[USES_ONLY_ROWS] && run_one_in(8))
        return STAMP_IN_ROW;
    return run.has[USES_ONLY_TAGS] && run_one_in(8) ? STAMP_IN_TAG : STAMP_NOWHERE;
}

struct script actions_draw_script(enum via via)
{
    struct script s = {.ending = draw_ending(via)};
    if (via <= VIA_CAST && s.ending == END_RETURN) {
        s.stamp = draw_stamp();
        s.only_reads = s.stamp != STAMP_NOWHERE || (via == VIA_CALL && run_one_in(4));
    }
    /* In the calm phase a script has only one action, since a second might schedule a wake-up that the first has
     * missed. */
    const bool is_calm = run.phase == PHASE_CALM;
    for (int i = 0; i < (is_calm ? 1 : SCRIPT_ACTIONS); i++) {
        const enum action a = run_one_in(is_calm ? 2 : 4) ? favourite : (enum action)run_below(ACTIONS);
        if (run.has[trait_of[a]] && (!s.only_reads || a <= ACT_PUBLISH || a == ACT_READ_ROWS))
            s.actions[i] = a;
    }
    if (run.has[USES_DEFERRED] && run_one_in(3))
        s.reply = run_one_in(3) ? REPLY_NEVER : run_one_in(3) ? REPLY_BY_THREAD : REPLY_BY_TIMER;
    else if (run_one_in(5))
        s.reply = REPLY_FIRST;
    s.times = 1 + run_below(ATTEMPTS + 1);
    s.delay_ms = strikes(FAULT_SLOW_PROVIDER, 6) ? 1 + run_below(SLOW_DELAY_MAX_MS) : run_duration(DELAY_MAX_MS);
    s.is_strict = strikes(FAULT_BUGS, 3) || strikes(USES_RETURNED_ERRORS, 1) || plan_is_smooth();
    s.refuses = (via == VIA_REQUEST || via == VIA_JOIN) && run_one_in(6);
    if (run.has[USES_ONLY_PLANS]) {
        s.delay_ms = 1 + s.delay_ms % PLAN_DELAY_MAX_MS;
        const bool rolls_back = run.has[USES_ROLL_BACKS] || (run.has[USES_HOOKS] && run.has[USES_TYPED_ACTORS]);
        if (s.reply >= REPLY_BY_TIMER) /* a stop or a roll-back would leave the call unanswered */
            s.reply = run.has[USES_FORGETTING] || rolls_back ? REPLY_LAST : REPLY_BY_TIMER;
    }
    return s;
}

/* ---- Steps ---- */

struct version *step_change(struct script_step *s)
{
    if (s->script->only_reads)
        return version_at(*s->state);
    struct version *v = version_add(s->process, *s->state);
    const struct node *node = nodes_find(s->node);
    v->op = s->op;
    v->is_start = s->site == SITE_START;
    v->is_reminder = s->is_reminder;
    *s->state = v->number;
    if (journals_is_typed(s->process) && s->site < SITE_SNAPSHOT)
        journals_add((struct journal *)s->state, v);
    if (node->life != NODE_KILLED && s->site < SITE_SNAPSHOT)
        history.processes[s->process].running[node->number] = v->number;
    return v;
}

int step_note_effect(struct script_step *s, int result)
{
    if (s->failed_effect == MESH_OK)
        s->failed_effect = result;
    return result;
}

/* Call it before a handler calls, awaits or blocks. Records that the step may end there, and sometimes commits it. */
static void step_wait(struct script_step *s)
{
    if (!s->may_split || !is_durable(s->process))
        return;
    const bool commits = run_one_in(6);
    version_at(*s->state)->is_boundary |= s->has_output || commits;
    if (!commits)
        return;
    run_trace("[%c] v%u commits", letter_of(s->process), *s->state);
    s->op->has_effect = true;
    (void)step_note_effect(s, mesh_commit(s->self));
}

/* The version that must be saved before a cast or a publication arrives, or 0. */
static uint32_t step_origin(const struct script_step *s)
{
    return s->site < SITE_SNAPSHOT ? *s->state : 0;
}

static struct op *step_add_op(const struct script_step *s, enum via via, int process)
{
    struct op *op = op_add(via, process, actions_draw_script(via), via == VIA_CAST ? step_origin(s) : *s->state);
    if (via >= VIA_POST && s->site < SITE_SNAPSHOT && !has_poison && strikes(FAULT_POISON, 8)) {
        has_poison = true;
        op->script.ending = END_KILL_NODE;
    }
    op->cause = s->op;
    op->depth = s->op != NULL ? s->op->depth + 1 : DEPTH_MAX;
    return op;
}

/* ---- Waits ---- */

static uint32_t wait_timeout_ms(void)
{
    return run.has[USES_ONLY_PLANS] ? PLAN_TIMEOUT_MS : DELAY_MAX_MS;
}

/* Adds the operation for a nested call. In a seed with only planned changes, a process calls only processes with higher
 * numbers, to avoid deadlocks; for any other callee, this returns NULL. */
static struct op *step_add_call(const struct script_step *s)
{
    const int process = actions_pick_process(false);
    return run.has[USES_ONLY_PLANS] && process <= s->process ? NULL : step_add_op(s, VIA_CALL, process);
}

static int call(mesh_node *node, void *arg)
{
    struct op *op = arg;
    mesh_request to = request_to(op->process);
    mesh_result result;
    to.timeout_ms = wait_timeout_ms();
    to.init_arg = run_draw_ballast();
    const int rc = journals_call(node, &to, op, &result);
    plan_on_outcome(nodes_find(node), op, rc);
    op->task_node = NULL;
    EXPECT(op->spawner == NULL || *op->spawner == 0 ||
               version_at(*op->spawner)->process == version_at(op->origin)->process,
           "the task of op%u has outlived its state", op->number);
    return rc;
}

/* Records that the step is about to wait for a call, its own or that of a task. The messages that its init or restore
 * has sent to the callee must arrive before that call. */
static void step_await_call(const struct script_step *s, int callee)
{
    const uint32_t running = history.processes[s->process].running[nodes_find(s->node)->number];
    if (journals_is_typed(s->process) && is_durable(s->process)) /* a restore may precede the old state's terminate */
        history_on_typed_call(s->site < SITE_SNAPSHOT ? *s->state : running, callee);
}

static int call_from_handler(struct script_step *s)
{
    struct op *op = step_add_call(s);
    if (op == NULL)
        return MESH_OK;
    step_wait(s);
    step_await_call(s, op->process);
    const int rc = call(s->node, op);
    /* A call is rightly refused if it would overtake the output that the step holds back. */
    return rc == MESH_ECONTEXT && s->holds_output ? MESH_OK : rc;
}

static int spawn(struct script_step *s)
{
    struct op *op = step_add_call(s);
    mesh_task *task = NULL;
    if (op == NULL)
        return MESH_OK;
    op->spawner = s->site < SITE_SNAPSHOT ? s->state : NULL;
    op->task_node = nodes_find(s->node);
    int rc = mesh_spawn(s->node, call, op, run_one_in(3) ? NULL : &task), value = MESH_OK;
    if (rc != MESH_OK)
        op->task_node = NULL;
    if (rc != MESH_OK || task == NULL)
        return rc;
    step_wait(s);
    step_await_call(s, op->process);
    do
        rc = mesh_await(task, MESH_NO_TIMEOUT, &value);
    while (rc == MESH_ESTOPPING);
    if (rc != MESH_OK)
        nodes_adopt_task(task);
    /* The task's call may be refused for the same reason as in call_from_handler. */
    return rc != MESH_OK ? rc : value == MESH_ECONTEXT && s->holds_output ? MESH_OK : value;
}

static void ask_provider(void *arg)
{
    const struct script_step *s = arg;
    const bool is_slow = s->script->delay_ms > DELAY_MAX_MS;
    if (is_slow && run.phase != PHASE_FAULTS)
        return;
    if (is_slow)
        run_note_until(FAULT_SLOW_PROVIDER, mesh_test_now_ms() + s->script->delay_ms);
    if (s->op != NULL)
        s->op->has_effect = true;
    run_sleep(s->script->delay_ms);
}

/* ---- Messages ---- */

static int set_timer(struct script_step *s)
{
    struct op *op = step_add_op(s, VIA_TIMER, s->process);
    const uint32_t delay_ms = run_duration(10000);
    mesh_pid me;
    mesh_self(s->self, &me);
    op->delay_ms = delay_ms;
    op->due_ms = mesh_now_ms() + delay_ms;
    return SEND_OP(op, mesh_send_afterf, s->node, delay_ms, &me, NULL);
}

static int cast(struct script_step *s)
{
    struct op *op = step_add_op(s, VIA_CAST, actions_pick_process(false));
    mesh_request to = request_to(op->process);
    to.init_arg = run_draw_ballast();
    op->snapshot_of = s->snapshot_of;
    op->may_be_saved = journals_is_typed(s->process) && is_durable(s->process) && is_durable(op->process);
    op->is_saved = op->may_be_saved && s->op != NULL && !s->op->script.only_reads;
    (void)casts_add(nodes_find(s->node), op->process, op);
    const int rc = SEND_OP(op, mesh_castf, s->node, &to);
    plan_on_outcome(nodes_find(s->node), op, rc);
    if (s->site >= SITE_SNAPSHOT && observed_undo(s->self))
        op->is_accepted = false; /* The cast may be discarded with the step that is being undone. */
    return rc;
}

static int post_to(struct script_step *s, int process, bool is_last_hop)
{
    struct op *op = step_add_op(s, VIA_POST, process);
    op->depth = is_last_hop ? DEPTH_MAX : op->depth;
    const mesh_request to = request_to(op->process);
    const int rc = SEND_OP(op, mesh_postf, s->self, &to);
    op->is_cancelled = rc != MESH_OK;
    version_at(*s->state)->is_confirmed |=
        rc == MESH_OK && s->op != NULL && s->op->via == VIA_REQUEST && !s->script->refuses;
    return rc;
}

/* Sends a post, and sometimes a burst of them that fills the receiver's window. The handlers of a burst send nothing,
 * or they would use up the seed's budget of operations. */
static int post(struct script_step *s)
{
    const int process = actions_pick_process(true);
    int rc = post_to(s, process, false);
    if (run.has[USES_POST_WINDOWS] && run_one_in(2))
        for (uint32_t more = run_below(POSTS_BURST_MAX); more > 0 && rc == MESH_OK; more--)
            rc = post_to(s, process, true);
    return rc;
}

static int remind(struct script_step *s)
{
    if (s->site < SITE_SNAPSHOT && run_one_in(2))
        return schedules_set_flush(s);
    struct op *op = step_add_op(s, VIA_REMINDER, s->process);
    op->due_ms = run_one_in(4) ? 0 : mesh_now_ms() + run_duration(REMIND_MAX_MS);
    const int rc = SEND_OP(op, mesh_remindf, s->self, op->name, op->due_ms, 0);
    op->is_cancelled = rc != MESH_OK;
    return rc;
}

/* Sometimes sends to each client singly, which makes no difference unless a join is deferred. */
int step_broadcast(struct script_step *s)
{
    mesh_client listed[CLIENTS_LISTED];
    size_t count = 0;
    int rc = mesh_clients(s->self, listed, CLIENTS_LISTED, &count);
    const bool is_single = !run.has[USES_DEFERRED] && count > 0 && count <= CLIENTS_LISTED && run_one_in(4);
    for (size_t i = 0; is_single && i < count && rc == MESH_OK; i++)
        rc = mesh_client_sendf(s->self, listed[i].id, "said", "~u", *s->state);
    if (!is_single)
        rc = step_note_effect(s, mesh_broadcastf(s->self, "said", "~u", *s->state));
    version_at(*s->state)->said += rc == MESH_OK;
    return rc;
}

/* ---- Tables and tags ---- */

static int write_row(struct script_step *s)
{
    struct version *v = version_at(*s->state);
    const uint32_t key = v->number % ROWS, choice = run_below(8);
    const int rc = choice == 0   ? mesh_table_delete_range(s->self, TABLE, NULL)
                   : choice == 1 ? mesh_table_delete(s->self, TABLE, mesh_key_uint(key))
                                 : mesh_table_putf(s->self, TABLE, mesh_key_uint(key), "~u", v->number);
    if (rc == MESH_OK && choice == 0)
        memset(v->rows, 0, sizeof v->rows);
    else if (rc == MESH_OK)
        v->rows[key] = choice == 1 ? 0 : v->number;
    return rc;
}

static int read_rows(struct script_step *s)
{
    uint32_t rows[ROWS] = {0}, writer = 0;
    mesh_cursor cursor;
    mesh_row row;
    int rc = mesh_table_scan(s->self, TABLE, NULL, &cursor);
    while (rc == MESH_OK && (rc = mesh_table_next(s->self, &cursor, &row)) == MESH_OK) {
        EXPECT_OK(mesh_match(row.value, "~u", &writer));
        rows[writer % ROWS] = writer;
    }
    if (rc != MESH_ENOROW)
        return rc;
    EXPECT(memcmp(rows, version_at(*s->state)->rows, sizeof rows) == 0, "%c reads other rows than those of v%u",
           letter_of(s->process), *s->state);
    return MESH_OK;
}

static int tag(struct script_step *s)
{
    const uint32_t value = run_one_in(5) ? 0 : *s->state;
    LOCAL_BUF(key);
    const int rc = value == 0 ? mesh_untag(s->self, TAG) : mesh_tag(s->self, TAG, history_tag_of(value, &key));
    if (rc == MESH_OK)
        version_at(*s->state)->tag = value;
    return rc;
}

static int find(struct script_step *s)
{
    const uint32_t lowest = *s->state / 2;
    LOCAL_BUF(key);
    const mesh_query query = {CAPABILITY, request_to(s->process).module, TAG, .from = history_tag_of(lowest, &key),
                              .timeout_ms = wait_timeout_ms()};
    mesh_found found;
    const int rc = mesh_find(s->node, &query, &found);
    for (uint32_t i = 0, version = lowest; i < found.count; i++) {
        while (!bytes_equal(history_tag_of(version, &key), found.match[i].value))
            EXPECT(++version < UINT16_MAX, "a query from v%u has a match out of range or order", lowest);
        history_on_output(version);
    }
    mesh_found_release(&found);
    return rc;
}

/* ---- Running a script ---- */

static int perform(struct script_step *s, enum action action)
{
    const bool sends = action == ACT_CAST || action == ACT_PUBLISH || action == ACT_BROADCAST;
    s->has_output |= sends && !journals_is_typed(s->process); /* only a reply ends a typed step */
    s->holds_output |= sends && journals_is_typed(s->process) && is_durable(s->process);
    switch (action) {
    case ACT_CALL:
        return call_from_handler(s);
    case ACT_BLOCK:
        step_wait(s);
        return mesh_blocking(s->node, ask_provider, s);
    case ACT_CAST:
        return cast(s);
    case ACT_TASK:
        return spawn(s);
    case ACT_TIMER:
        return set_timer(s);
    case ACT_PUBLISH:
        return mesh_publishf(s->node, mesh_str(TOPIC), "{:news, ~u}", step_origin(s));
    case ACT_BROADCAST:
        return step_broadcast(s);
    case ACT_CHECKPOINT:
        return mesh_checkpoint(s->self);
    case ACT_FETCH:
        return fetches_start(s);
    case ACT_CANCEL_FETCH:
        return fetches_cancel(s);
    case ACT_REPEAT_TIMER:
        return schedules_start_timer(s);
    case ACT_CRON:
        return step_note_effect(s, schedules_change_cron(s));
    case ACT_POST:
        return step_note_effect(s, post(s));
    case ACT_REMIND:
        return step_note_effect(s, remind(s));
    case ACT_WRITE_ROW:
        return step_note_effect(s, write_row(s));
    case ACT_READ_ROWS:
        return read_rows(s);
    case ACT_TAG:
        return step_note_effect(s, tag(s));
    default:
        return find(s);
    }
}

/* Whether the model can check this action in this callback. It has no version for an effect that is saved with a
 * snapshot, or for a numbered event that terminate broadcasts. */
static bool is_modelled(enum site site, enum action a)
{
    if (site == SITE_SNAPSHOT)
        return a <= ACT_PUBLISH || a == ACT_CHECKPOINT || a >= ACT_WRITE_ROW;
    return site != SITE_TERMINATE || a != ACT_BROADCAST;
}

static bool is_possible(const struct script_step *s, enum action a)
{
    const bool adds_op = (a <= ACT_TIMER && a != ACT_BLOCK) || a == ACT_POST || a == ACT_REMIND;
    if (a == ACT_NOTHING || run.phase == PHASE_OVER || (a >= ACT_POST && !is_durable(s->process)))
        return false;
    if (a == ACT_FETCH || a == ACT_REPEAT_TIMER)
        return run.phase != PHASE_QUIET;
    if (adds_op)
        return run.phase != PHASE_QUIET && history.op_count < OPS_BUDGET && (s->op == NULL || s->op->depth < DEPTH_MAX);
    return a != ACT_CHECKPOINT || s->process / IDS != KIND_STATELESS;
}

int step_act(struct script_step *s)
{
    static const char *const names[ACTIONS] = {"",
                                               "calls",
                                               "casts",
                                               "spawns",
                                               "blocks",
                                               "sets a timer",
                                               "publishes",
                                               "broadcasts",
                                               "checkpoints",
                                               "fetches",
                                               "cancels a fetch",
                                               "repeats a timer",
                                               "posts",
                                               "reminds",
                                               "changes its cron reminder",
                                               "writes a row",
                                               "reads rows",
                                               "tags",
                                               "finds"};
    for (const enum action *a = s->script->actions; a < s->script->actions + SCRIPT_ACTIONS; a++) {
        if (!is_possible(s, *a) || !is_modelled(s->site, *a))
            continue;
        run_trace("[%c] v%u %s", letter_of(s->process), step_change(s)->number, names[*a]);
        history.processes[s->process].active_ms = mesh_now_ms();
        const int rc = perform(s, *a);
        if (rc != MESH_OK)
            run_trace("[%c] v%u gets %s", letter_of(s->process), *s->state, mesh_error_name(rc));
        else if (*a != ACT_BROADCAST && *a != ACT_CRON && *a != ACT_REPEAT_TIMER)
            run_note(trait_of[*a]); /* The three excluded features are counted when their message arrives. */
        s->is_void |= *a == ACT_READ_ROWS && rc == MESH_ESYSTEM;
        if (rc != MESH_OK && rc != MESH_EEXISTS && !plan_is_refusal(rc) &&
            s->script->is_strict) /* a pending fetch is no failure */
            return rc;
    }
    return MESH_OK;
}

void actions_run_outside_step(mesh_process *self, int process, uint32_t version, enum site site)
{
    const enum trait trait = site == SITE_SNAPSHOT ? USES_BUSY_SNAPSHOTS : USES_BUSY_ENDS;
    if (plan_is_smooth() && nodes_count(NODE_SERVING) == 0) /* the last node would lose a cast, and report that */
        return;
    if (!strikes(trait, site == SITE_SNAPSHOT ? 16 : 4))
        return;
    struct script script = actions_draw_script(VIA_TIMER);
    struct script_step s = {self, mesh_process_node(self), process, &version, &script, .site = site};
    s.snapshot_of = site == SITE_SNAPSHOT ? version : 0;
    script.is_strict = false;
    script.delay_ms %= PLAN_DELAY_MAX_MS;
    run_trace("[%c] acts in %s", letter_of(process), site == SITE_SNAPSHOT ? "snapshot" : "terminate");
    run_note(trait);
    if (site == SITE_SNAPSHOT && history.processes[process].last_op != NULL)
        history.processes[process].last_op->has_busy_snapshot = true;
    if (site == SITE_TERMINATE)
        EXPECT_OK(mesh_broadcastf(self, "farewell", "~u", version));
    (void)step_act(&s);
    if (run_one_in(2))
        (void)(is_durable(process) && run_one_in(2) ? mesh_forget(self) : mesh_stop(self, (mesh_term){0}));
}
