/* The checks of safety: see history.h. */
#include "simulated/property/product/history.h"

#include <mesh_test.h>

#include "actor/durable/delivery/letter_rows.h"
#include "actor/durable/gate.h"
#include "actor/durable/posts/posts.h"
#include "actor/durable/rows.h"
#include "actor/durable/schemas/schema_rows.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/minmax.h"
#include "simulated/property/fate.h"
#include "simulated/property/product/causes.h"
#include "simulated/property/product/fetches.h"
#include "simulated/property/product/nodes.h"
#include "simulated/property/product/plan.h"
#include "simulated/property/product/provider.h"
#include "simulated/property/product/schedules.h"
#include "simulated/property/product/stamps.h"
#include "simulated/property/product/stored.h"
#include "store/memory/memory.h"

enum { SHORT_KEY_MAX_MS = 40000, LONG_KEY_MS = 24 * 3600000 };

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
    v->process = process;
    v->made_ms = mesh_test_now_ms();
    v->op = v->returned = NULL;
    v->is_first = v->is_boundary = v->forgets = v->is_undone = v->is_tick = false;
    v->rank = v->fetched = 0;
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

struct op *op_add(enum via via, int process, struct script script, uint32_t origin)
{
    static const char *const names[] = {"call", "cast",  "keyed call", "request", "join",
                                        "push", "timer", "post",       "reminder"};
    if (history.op_count + 1 == OPS_MAX)
        run_fail("the test has made too many ops");
    struct op *op = &ops[++history.op_count];
    *op = (struct op){.number = history.op_count, .via = via, .process = process, .script = script, .origin = origin};
    op->made_ms = mesh_test_now_ms();
    op->least = versions[history.processes[process].answered].rank;
    run_trace("[%c] op%u is a %s from v%u", letter_of(process), op->number, names[via], origin);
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

bool op_is_open_cast(const struct op *op)
{
    const struct version *origin = &versions[op->origin];
    const bool is_sent = op->origin == 0 || !is_durable(origin->process) || origin->rank != 0;
    const bool is_saved = op->script.only_reads ? op->runs > 0 && stamps_are_saved(op) : op->saves > 0;
    return op->is_accepted && is_sent && (is_durable(op->process) ? !is_saved && op->failures == 0 : op->runs == 0);
}

/* ---- Handlers and callers ---- */

void history_excuse(int process, uint64_t until_ms)
{
    struct process *p = &history.processes[process];
    p->excused_until_ms = max_u64(p->excused_until_ms, until_ms);
}

void history_excuse_all(uint64_t until_ms)
{
    for (int process = 0; process < PROCESSES; process++)
        history_excuse(process, until_ms);
}

/* A durable process may run on a stale state, as long as it saves and answers nothing. */
void history_on_state(int process, uint32_t version)
{
    const struct process *p = &history.processes[process];
    EXPECT(version == 0 || version_at(version)->process == process, "%c has v%u, of another process",
           letter_of(process), version);
    EXPECT(!versions[version].is_undone, "%c runs with v%u, which was rolled back", letter_of(process), version);
    if (is_durable(process) || process / IDS == KIND_STATELESS || nodes.is_cut ||
        versions[p->answered].made_ms <= p->excused_until_ms || version_descends(version, p->answered))
        return;
    EXPECT(history.stops > 0, "%c has lost the answered v%u, and runs with v%u", letter_of(process), p->answered,
           version);
    history.lost_in_a_stop = p->answered;
    history_excuse(process, mesh_test_now_ms());
}

void history_on_return(uint32_t version)
{
    const struct version *v = version_at(version);
    if (plan_is_lossless() && !is_durable(v->process) && v->is_confirmed)
        history.processes[v->process].answered = version;
}

/* No such version is a boundary or gets a descendant, so the usual checks reject its save and its output. */
void history_on_roll_back(uint32_t version, struct op *op)
{
    for (; version != 0 && !versions[version].is_boundary; version = versions[version].parent)
        versions[version].is_undone = true;
    if (op == NULL)
        return;
    op->failures++;
    op->undone_run = op->runs;
    /* The casts of a handler that only reads name a version that stays. */
    for (struct op *sent = op; op->script.only_reads && sent <= &ops[history.op_count]; sent++)
        sent->is_accepted &= sent->cause != op;
}

void history_on_output(uint32_t version)
{
    const struct version *v = version_at(version);
    EXPECT(version == 0 || !is_durable(v->process) || v->rank != 0, "%c has sent output of v%u, which is not saved",
           letter_of(v->process), version);
}

void history_on_run(struct op *op, int node)
{
    const char id = letter_of(op->process);
    if (op->via == VIA_CAST || op->via >= VIA_POST)
        history_on_output(op->origin);
    if (op->cause != NULL)
        op->cause->has_effect = true;
    const bool may_repeat = op->via >= VIA_POST || op->via == VIA_KEY || op->calls > 1;
    EXPECT(may_repeat || !op->has_effect, "%c runs op%u again, although it has had an effect", id, op->number);
    EXPECT(op->refused_run == 0 || op_may_have_expired(op) || nodes.was_cut,
           "%c runs op%u again, although its key has a refusal", id, op->number);
    EXPECT(op->via != VIA_TIMER || !versions[op->origin].is_undone, "%c gets the timer op%u, which was rolled back", id,
           op->number);
    EXPECT(op->via != VIA_TIMER || mesh_test_now_ms() >= op->due_ms, "%c gets the timer op%u early", id, op->number);
    EXPECT(op->via != VIA_REMINDER || mesh_now_ms() >= op->due_ms || run.occurred[FAULT_CLOCK],
           "%c gets the reminder op%u early", id, op->number);
    for (const struct op *later = op->behind; later != NULL && op->runs == 0; later = later->behind) {
        /* In a partition, a process can run on two nodes, between which there is no order. */
        if (later->runs == 0 || (nodes.was_cut && later->ran_on != node))
            continue;
        EXPECT(later->subject != op->subject, "%c runs op%u after op%u of the same subject", id, op->number,
               later->number);
        run_note(USES_TURNS);
    }
    history.processes[op->process].last_op = op;
    op->runs++;
    op->ran_on = node;
    op->has_effect |= !is_durable(op->process);
}

static uint32_t number_in(mesh_bytes encoded)
{
    uint32_t number = 0;
    const mesh_term term = {encoded.data, encoded.len, NULL};
    if (mesh_match(term, "~u", &number) != MESH_OK)
        EXPECT_OK(mesh_match(term, "{~u, _}", &number)); /* a large state */
    return number;
}

static uint32_t version_in_reply(const struct op *op, mesh_term reply)
{
    uint32_t version = 0, status = 0;
    mesh_bytes body = {0};
    if (!op->is_hook) {
        EXPECT_OK(mesh_match(reply, "{_, ~u}", &version));
        return version;
    }
    EXPECT_OK(mesh_match(reply, "{:http, ~u, _, ~b}", &status, &body));
    EXPECT((status >= 400) == op->script.refuses, "the hook op%u has the status %u", op->number, status);
    run_note(USES_HOOKS);
    return number_in(body);
}

/* A roll-back is no crash, either for its caller or for later ones. A failed load backs off too. A roll-back on a stale
 * state counts for nothing: its call is queued again, where a kill of the process fails it like any other. */
static void check_error(const struct op *op, int error, const mesh_result *result)
{
    const char id = letter_of(op->process);
    const bool may_have_crashed =
        history.processes[op->process].has_failed || run.occurred[FAULT_STORE_ERROR] || run.occurred[FAULT_STORE_STALL];
    EXPECT(error != MESH_EBACKOFF || !is_durable(op->process) || may_have_crashed, "%c backs off without a crash", id);
    if (error != MESH_ECRASHED && error != MESH_ENOREPLY)
        return;
    EXPECT(result == NULL || mesh_match(result->value, "{:refused, _}") != MESH_OK,
           "%c fails op%u with the reason of a roll-back", id, op->number);
    const bool was_killed_in_queue = op->may_be_requeued && error == MESH_ECRASHED && result != NULL &&
                                     mesh_match(result->value, ":killed") == MESH_OK;
    EXPECT(op->undone_run == 0 || op->runs > 1 || op->calls > 1 || may_have_crashed || was_killed_in_queue,
           "%c has rolled back op%u, but answers %s", id, op->number, mesh_error_name(error));
}

/* Returns whether the reply is that of a roll-back. */
static bool check_roll_back(struct op *op, mesh_term reply)
{
    const char id = letter_of(op->process);
    uint32_t status = 0, refused = 0;
    if (mesh_match(reply, "{:error, %{run: ~u}}", &refused) != MESH_OK)
        (void)mesh_match(reply, "{:error, ~u, %{run: ~u}}", &status, &refused);
    EXPECT(op->refused_run == 0 || op->refused_run == refused || op_may_have_expired(op),
           "%c has not repeated its refusal of op%u", id, op->number);
    if (refused == 0)
        return false;
    EXPECT(refused <= op->undone_run, "%c refuses op%u without a roll-back", id, op->number);
    EXPECT(status == (op->via >= VIA_REQUEST ? ROLL_BACK_STATUS : 0), "%c refuses op%u with the status %u", id,
           op->number, status);
    if (op->via == VIA_KEY && !op_may_have_expired(op)) {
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
    if (mesh_match(result->value, "{:error, 413, _}") == MESH_OK) /* its step was undone */
        return;
    if ((op->is_keyed_request && op->script.only_reads) || op_may_have_expired(op)) /* it may run again */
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
        struct process *p = &history.processes[process];
        bool runs_elsewhere = false;
        p->running[node] = 0;
        p->deaths++;
        for (int other = 0; other < STARTS_MAX; other++)
            runs_elsewhere |= p->running[other] != 0;
        if (!runs_elsewhere)
            history_excuse(process, mesh_test_now_ms());
    }
}

/* ---- Saves ---- */

static void give_up(struct op *op)
{
    const char id = letter_of(op->process);
    EXPECT(op->failures >= ATTEMPTS || op->deaths >= 2, "%c has given up op%u after %u failures and %u deaths", id,
           op->number, op->failures, op->deaths);
    EXPECT(op->saves == 0 && !op->is_given_up, "%c has given up op%u, which had ended before", id, op->number);
    op->is_given_up = true;
}

static void on_dead_letter(int process, mesh_bytes value)
{
    struct process *p = &history.processes[process];
    const char id = letter_of(process);
    struct letter_dead dead;
    uint32_t number = 0;
    EXPECT_OK(letter_decode_dead(value, &dead));
    run_trace("[%c] has a dead letter: %.*s", id, (int)dead.reason.len, (const char *)dead.reason.data);
    if (mesh_match(dead.info, "{:reminder, _, _, _, ~u}", &number) == MESH_OK) {
        give_up(op_at(number));
    } else if (mesh_match(dead.info, "{:returned, _, _, ~u}", &number) == MESH_OK) {
        EXPECT(p->was_deleted || op_at(number)->deaths >= 2, "%c has given up the return of op%u", id, number);
        give_up(op_at(number));
    } else if (fetches_subject_of(dead.info) != NULL) {
        fetches_on_dead_letter(fetches_subject_of(dead.info), &dead);
    } else if (mesh_match(dead.info, "{:reminder, \"cron\", _, _, _}") == MESH_OK) {
        EXPECT(schedules_may_give_up(), "%c has given up its cron reminder", id);
    } else {
        EXPECT(p->deaths >= 2, "%c has given up its repeating reminder after %u deaths", id, p->deaths);
        p->has_dead_tick = true;
    }
}

static void on_handled(struct op *op)
{
    const char id = letter_of(op->process);
    EXPECT(++op->saves == 1 || op_may_have_expired(op), "%c has saved op%u twice", id, op->number);
    EXPECT(op->refused_run == 0 || op_may_have_expired(op), "%c has saved the refused op%u", id, op->number);
    EXPECT(!op->is_given_up && !op->is_cancelled, "%c has saved op%u, which was given up", id, op->number);
    if (op->via != VIA_POST)
        return;
    for (const struct op *other = &ops[1]; other <= &ops[history.op_count]; other++) {
        if (other->via != VIA_POST || other->process != op->process ||
            versions[other->origin].process != versions[op->origin].process)
            continue;
        EXPECT(other > op ? other->saves == 0 : !op_is_pending(other),
               "%c has saved the post op%u out of order with op%u", id, op->number, other->number);
    }
}

/* Marks the versions up to `head` as saved, oldest first. */
static void commit(int process, uint32_t head)
{
    static uint32_t unsaved[VERSIONS_MAX];
    struct process *p = &history.processes[process];
    uint32_t count = 0, at = head;
    EXPECT(versions[head].is_boundary, "%c has saved v%u, a part of a step", letter_of(process), head);
    for (; at != 0 && versions[at].rank == 0; at = versions[at].parent)
        unsaved[count++] = at;
    EXPECT(at == p->stored, "%c has saved v%u, which lacks the saved v%u", letter_of(process), head, p->stored);
    while (count > 0) {
        struct version *v = &versions[unsaved[--count]];
        v->rank = ++p->ranks;
        if (v->is_first && v->op != NULL)
            on_handled(v->op);
        fetches_on_commit(v);
        if (v->returned != NULL)
            give_up(v->returned);
        if (v->is_tick) {
            p->ticked_ms = mesh_test_now_ms();
            p->deaths = 0;
        }
    }
    p->stored = head;
}

/* A deletion has no state, so the steps that it includes are those of the process that waits for it. gate is
 * NULL for an operator's edit, which includes no step. */
static void on_deletion(int process, int node, const struct gate *gate)
{
    struct process *p = &history.processes[process];
    const struct version *last = &versions[gate != NULL && p->running[node] != 0 ? p->running[node] : p->stored];
    const bool is_confirmed = last->is_confirmed || (p->accepted != 0 && version_descends(last->number, p->accepted));
    const bool is_last_save = gate != NULL && gate->step > 0 && !gate->running && gate->queued_save == NULL;
    if (p->stored == 0 && (!last->is_boundary || !is_last_save))
        return; /* a version check, or the rows of a process without a state */
    run_trace("[%c] is deleted at v%u", letter_of(process), last->number);
    EXPECT(last->request == END_FORGET || !is_confirmed || p->may_be_deleted, "%c has been deleted at v%u",
           letter_of(process), last->number);
    commit(process, last->number);
    for (struct op *op = &ops[1]; op <= &ops[history.op_count]; op++)
        op->is_cancelled |= op->via == VIA_REMINDER && op->process == process && op_is_pending(op);
    p->stored = 0;
    p->was_deleted = true;
    stamps_on_deletion(process);
}

static void check_anchor(int process, const struct memory_process *stored)
{
    bool has_anchor = false, needs_anchor = false;
    for (const struct tree_node *n = stored != NULL ? tree_first(&stored->rows) : NULL; n != NULL; n = tree_next(n)) {
        const struct store_row *row = &memory_row_at(n)->row;
        has_anchor |= rows_is_anchor(row);
        needs_anchor |= row->part == STORE_FETCH || row->part == STORE_CRON;
    }
    EXPECT(has_anchor == needs_anchor, "%c %s anchor", letter_of(process), has_anchor ? "keeps its" : "has no");
}

/* The stored table and tag must be those of the stored version. */
static void check_rows(int process)
{
    const struct version *v = &versions[history.processes[process].stored];
    const struct memory_row *tag = stored_tag(process, TAG);
    uint32_t rows[ROWS] = {0};
    for (const struct memory_row *r = stored_first_row(process, TABLE); r != NULL;
         r = memory_row_at(tree_next(&r->by_name))) {
        const uint32_t writer = number_in(r->row.value);
        rows[writer % ROWS] = writer;
    }
    EXPECT(memcmp(rows, v->rows, sizeof rows) == 0, "%c has saved v%u with other rows", letter_of(process), v->number);
    LOCAL_BUF(key);
    EXPECT(tag != NULL ? bytes_equal(tag->row.value, history_tag_of(v->tag, &key)) : v->tag == 0,
           "%c has saved v%u with another tag", letter_of(process), v->number);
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

static void on_snapshot(int process, uint32_t head)
{
    struct process *p = &history.processes[process];
    EXPECT(head == 0 || versions[head].is_boundary, "%c has saved v%u, a part of a handler", letter_of(process), head);
    EXPECT(version_descends(head, p->stored) || p->may_be_deleted || !versions[p->stored].is_confirmed || nodes.was_cut,
           "%c has replaced the snapshot v%u with v%u", letter_of(process), p->stored, head);
    p->stored = head;
}

/* A delayed :reserve can create the reservation of a finished post again, with another nonce. That one stays, because
 * the receiver cannot tell it from one whose sender is slow. So a tiny limit grows by its place. */
static void on_reservation(mesh_bytes value)
{
    static struct {
        uint64_t tag, nonce;
    } seen[OPS_MAX];
    struct letter_attempt saved;
    uint32_t i = 0;
    EXPECT(letter_decode_attempt(value, &saved) == MESH_OK, "a reservation is malformed");
    while (i < history.reservation_count && seen[i].tag != saved.subject)
        i++;
    EXPECT(i < OPS_MAX, "the run has too many reservations");
    if (i == history.reservation_count)
        seen[history.reservation_count++].tag = saved.subject;
    else if (seen[i].nonce != saved.nonce)
        posts_reservations_max++;
    seen[i].nonce = saved.nonce;
}

/* A key ends with the number of its op. */
static void on_key(mesh_bytes key)
{
    const char *text = key.data;
    uint32_t number = 0;
    for (size_t i = 0; i < key.len; i++)
        number = text[i] >= '0' && text[i] <= '9' ? number * 10 + (uint32_t)(text[i] - '0') : 0;
    const struct op *op = op_at(number);
    run.occurred[USES_SHORT_KEYS] = run.has[USES_SHORT_KEYS];
    EXPECT(!op->is_keyed_request || !op->script.only_reads || op->has_started || op->has_busy_snapshot,
           "%c has stored the key of op%u, a refusal without an effect", letter_of(op->process), number);
}

void history_on_refused_save(int node, const struct store_save *save)
{
    if (!bytes_equal(save->of.capability, mesh_str(CAPABILITY)))
        return;
    const int process = *(const char *)save->of.id.data - 'a';
    for (struct op *op = &ops[1]; op <= &ops[history.op_count]; op++)
        op->may_be_requeued |= op->process == process && op->runs > 0 && op->ran_on == node;
}

void history_on_save(int node, const struct store_save *save, const struct memory *memory)
{
    if (run.phase == PHASE_OVER)
        return;
    for (const struct store_row *row = save->rows; row != NULL && row < save->rows + save->row_count; row++)
        if (letter_is_reservation(row) && row->value.data != NULL) /* also at the receiver of the backlog */
            on_reservation(row->value);
    if (!bytes_equal(save->of.capability, mesh_str(CAPABILITY)))
        return;
    const int process = *(const char *)save->of.id.data - 'a';
    const struct memory_process *stored = memory_find_process(memory, &save->of);
    const struct memory_row *state = memory_find_row(stored, STORE_STATE, mesh_str(""));
    const uint32_t head = state != NULL ? number_in(state->row.value) : 0;
    run_trace("[%c] n%d saves v%u, in %u rows", letter_of(process), node, head, save->row_count);
    /* A state that is not durable also moves on from a node that could not record its type. */
    const bool may_owe =
        !is_durable(process) && (run.has[FAULT_STORE_STALL] || run.has[FAULT_STORE_ERROR] || run.has[FAULT_SLOW_STORE]);
    if (head != 0 && run.has[USES_SCHEMAS] && !may_owe) {
        const struct store_id records = schema_rows_id(request_to(process).module);
        EXPECT(memory_find_process(memory, &records) != NULL, "%c is saved before its type", letter_of(process));
        run_note(USES_SCHEMAS);
    }
    if (!is_durable(process)) {
        on_snapshot(process, head);
        return;
    }
    const struct op *last = head != 0 ? versions[head].op : NULL;
    EXPECT(last == NULL || !last->is_hook || !last->has_started, "%c is saved, although it has refused the hook op%u",
           letter_of(process), last->number);
    EXPECT(!versions[head].forgets, "%c has saved v%u instead of forgetting it", letter_of(process), head);
    if (head != 0)
        commit(process, head);
    else if (save->version.count == 0 || (save->row_count > 0 && save->rows[0].part == STORE_STATE))
        on_deletion(process, node, save->prefetch);
    check_rows(process);
    for (const struct store_row *row = save->rows; row != NULL && row < save->rows + save->row_count; row++) {
        provider_check_secret(row->value, "the store");
        if (row->part == STORE_DEAD_LETTER && row->value.data != NULL)
            on_dead_letter(process, row->value);
        else if (row->part == STORE_FETCH && row->value.data != NULL)
            fetches_on_write(node, row);
        else if (row->part == STORE_KEY && row->value.data != NULL)
            on_key(row->name);
    }
    if (save->row_count > 0)
        causes_on_write(process, &nodes.all[node]);
    fetches_check_rows(process, node, stored);
    check_anchor(process, stored);
}
