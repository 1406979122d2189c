/* The checks of each save: see saves.h. */
#include "simulated/property/product/saves.h"

#include <mesh_test.h>

#include "actor/durable/delivery/letter_rows.h"
#include "actor/durable/gate.h"
#include "actor/durable/posts/posts.h"
#include "actor/durable/rows.h"
#include "actor/durable/schemas/schema_rows.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "simulated/property/product/endings/custody.h"
#include "simulated/property/product/fetches/causes.h"
#include "simulated/property/product/fetches/fetches.h"
#include "simulated/property/product/fetches/provider.h"
#include "simulated/property/product/journals.h"
#include "simulated/property/product/schedules.h"
#include "simulated/property/product/stamps.h"
#include "simulated/property/product/stored.h"
#include "store/memory/memory.h"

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
    mesh_term message;
    EXPECT_OK(letter_decode_dead(value, &dead));
    run_trace("[%c] has a dead letter: %.*s", id, (int)dead.reason.len, (const char *)dead.reason.data);
    if (mesh_match(dead.info, "{:reminder, _, _, _, {:flush, _}}") == MESH_OK) {
        EXPECT(schedules_may_give_up(), "%c has given up a flush", id);
    } else if (mesh_match(dead.info, "{:reminder, _, _, _, ~t}", &message) == MESH_OK &&
               mesh_match(message, "nil") != MESH_OK) {
        give_up(journals_op_in(message));
    } else if (mesh_match(dead.info, "{:returned, _, _, ~t}", &message) == MESH_OK) {
        struct op *op = journals_op_in(message);
        EXPECT(p->was_deleted || op->deaths >= 2, "%c has given up the return of op%u", id, op->number);
        give_up(op);
    } else if (mesh_match(dead.info, "{:cast, _, ~t, _}", &message) == MESH_OK) {
        struct op *op = journals_op_in(message);
        EXPECT(op->may_be_saved && !op->is_given_up, "%c has a dead letter for the cast op%u", id, op->number);
        op->is_given_up = true;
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
    /* A handler that fails may have committed a part of its work. */
    EXPECT(++op->saves <= 1 + op_repeats_after_failures(op) || op_may_have_expired(op), "%c has saved op%u twice", id,
           op->number);
    EXPECT(op->refused_run == 0 || op_may_have_expired(op), "%c has saved the refused op%u", id, op->number);
    EXPECT(!op->is_given_up && !op->is_cancelled, "%c has saved op%u, which was given up", id, op->number);
    if (op->via != VIA_POST)
        return;
    for (struct op *other = op_after(NULL); other != NULL; other = op_after(other)) {
        if (other->via != VIA_POST || other->process != op->process ||
            version_at(other->origin)->process != version_at(op->origin)->process)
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
    EXPECT(version_at(head)->is_boundary, "%c has saved v%u, a part of a step", letter_of(process), head);
    for (; at != 0 && version_at(at)->rank == 0; at = version_at(at)->parent)
        unsaved[count++] = at;
    EXPECT(at == p->stored, "%c has saved v%u, which lacks the saved v%u", letter_of(process), head, p->stored);
    while (count > 0) {
        struct version *v = version_at(unsaved[--count]);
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

/* Returns the last version that a deletion includes, which is normally `last`. But if a handler has committed a request
 * to forget and is then discarded, the request stays, and the version of that commit is returned. Refusing the only
 * client of an unconfirmed process counts as such a request. */
static uint32_t version_to_delete(const struct version *last, bool is_confirmed)
{
    const struct version *v = last;
    while (v->number != 0 && !v->is_boundary)
        v = version_at(v->parent);
    const bool is_committed = v->rank != 0 && v->op != NULL && v->op == last->op &&
                              (v->request == END_FORGET || (!is_confirmed && v->op->script.refuses));
    return is_committed && (last->has_failed || last->is_undone) ? v->number : last->number;
}

/* A handler that only reads has no version of its own, but its failure discards the start that shares its step. */
static bool is_discarded_start(const struct version *last, const struct gate *gate)
{
    return gate->is_aborted && last->is_start && last->has_failed && last->request != END_FORGET;
}

/* Checks the deletion of a process. A deletion carries no state, so its steps are taken from the running process that
 * waits for it. `gate` is NULL for an operator's edit, which includes no step. */
static void on_deletion(int process, int node, const struct gate *gate)
{
    struct process *p = &history.processes[process];
    const struct version *last = version_at(gate != NULL && p->running[node] != 0 ? p->running[node] : p->stored);
    const bool is_confirmed = last->is_confirmed || (p->accepted != 0 && version_descends(last->number, p->accepted));
    const bool is_last_save = gate != NULL && gate->step > 0 && !gate->running && gate->queued_save == NULL;
    if (p->stored == 0 && (!last->is_boundary || !is_last_save || is_discarded_start(last, gate)))
        return; /* This save only checks the version, or writes the rows of a process without a state. */
    run_trace("[%c] is deleted at v%u", letter_of(process), last->number);
    EXPECT(last->request == END_FORGET || !is_confirmed || p->may_be_deleted, "%c has been deleted at v%u",
           letter_of(process), last->number);
    FOR_EACH_OP () /* the unsaved casts of a failed handler are discarded with its step */
        if (last->has_failed && last->op != NULL && op->cause == last->op && version_at(op->origin)->rank == 0)
            op->is_accepted = false;
    commit(process, version_to_delete(last, is_confirmed));
    FOR_EACH_OP ()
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
    const struct version *v = version_at(history.processes[process].stored);
    const struct memory_row *tag = stored_tag(process, TAG);
    uint32_t rows[ROWS] = {0};
    for (const struct memory_row *r = stored_first_row(process, TABLE); r != NULL;
         r = memory_row_at(tree_next(&r->by_name))) {
        const uint32_t writer = version_in(r->row.value);
        rows[writer % ROWS] = writer;
    }
    EXPECT(memcmp(rows, v->rows, sizeof rows) == 0, "%c has saved v%u with other rows", letter_of(process), v->number);
    LOCAL_BUF(key);
    EXPECT(tag != NULL ? bytes_equal(tag->row.value, history_tag_of(v->tag, &key)) : v->tag == 0,
           "%c has saved v%u with another tag", letter_of(process), v->number);
}

static void on_snapshot(int process, uint32_t head)
{
    struct process *p = &history.processes[process];
    EXPECT(head == 0 || version_at(head)->is_boundary, "%c has saved v%u, a part of a handler", letter_of(process),
           head);
    EXPECT(version_descends(head, p->stored) || p->may_be_deleted || !version_at(p->stored)->is_confirmed ||
               custody_was_split(process, version_at(p->stored)->made_ms),
           "%c has replaced the snapshot v%u with v%u", letter_of(process), p->stored, head);
    p->stored = head;
}

void saves_on_custom_save(int process, mesh_term snapshot)
{
    on_snapshot(process, snapshot.data != NULL ? version_in((mesh_bytes){snapshot.data, snapshot.len}) : 0);
}

/* Records a saved reservation for a post. A delayed :reserve can recreate the reservation of a finished post, with
 * another nonce. The receiver keeps that one, because it cannot tell it from that of a slow sender. So the test raises
 * the limit on reservations by one. */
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

/* Checks a saved idempotency key. Each key ends with the number of its op. */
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
    EXPECT(op_roll_back_status(op) == ROLL_BACK_STATUS || op->roll_backs < op->runs,
           "%c has stored the key of op%u, which it has only refused temporarily", letter_of(op->process), number);
}

void saves_on_refusal(int node, const struct store_save *save)
{
    if (!bytes_equal(save->of.capability, mesh_str(CAPABILITY)))
        return;
    const int process = *(const char *)save->of.id.data - 'a';
    run_trace("[%c] the store refuses a save of n%d", letter_of(process), node);
    FOR_EACH_OP () {
        if (op->process != process || op->runs == 0 || op->ran_on != node)
            continue;
        op->may_be_requeued = true;
        history_on_discarded_step(op);
    }
}

void saves_on_save(int node, const struct store_save *save, const struct memory *memory)
{
    if (run.phase == PHASE_OVER)
        return;
    for (const struct store_row *row = save->rows; row != NULL && row < save->rows + save->row_count; row++)
        /* This includes the reservations of the bank in backlog.h. */
        if (letter_is_reservation(row) && row->value.data != NULL)
            on_reservation(row->value);
    if (!bytes_equal(save->of.capability, mesh_str(CAPABILITY)))
        return;
    const int process = *(const char *)save->of.id.data - 'a';
    const struct memory_process *stored = memory_find_process(memory, &save->of);
    const struct memory_row *state = memory_find_row(stored, STORE_STATE, mesh_str(""));
    const uint32_t head = state != NULL ? version_in(state->row.value) : 0;
    run_trace("[%c] n%d saves v%u, in %u rows", letter_of(process), node, head, save->row_count);
    /* A state that is not durable moves on even if its node could not record its type in the store. */
    const bool may_owe = !is_durable(process) && (run_store_was_down(0) || run.occurred[FAULT_SLOW_STORE]);
    if (head != 0 && run.has[USES_SCHEMAS] && !may_owe) {
        const struct store_id records = schema_rows_id(request_to(process).module);
        const struct memory_process *of_type = memory_find_process(memory, &records);
        EXPECT(of_type != NULL && of_type->rows.root != NULL, "%c is saved before its type", letter_of(process));
        run_note(USES_SCHEMAS);
    }
    if (!is_durable(process)) {
        on_snapshot(process, head);
        return;
    }
    const struct op *last = head != 0 ? version_at(head)->op : NULL;
    EXPECT(last == NULL || !last->is_hook || !last->has_started, "%c is saved, although it has refused the hook op%u",
           letter_of(process), last->number);
    EXPECT(!version_at(head)->forgets, "%c has saved v%u instead of forgetting it", letter_of(process), head);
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
