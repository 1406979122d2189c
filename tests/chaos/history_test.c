/* Tests of the history checks: each detects its violation and accepts a correct history. Times are in milliseconds. */
#include "history.h"

#include <stdio.h>
#include <string.h>

#include <mesh/error.h>

#include "support/check.h"

enum { IDS = 4, NODE_A = 1, NODE_B = 2, PID_A = 100, PID_B = 200 };

#define MS(n) ((uint64_t)(n)*1000000)

static void write_event(struct history *h, uint8_t node, uint8_t kind, uint32_t at_ms, uint64_t activation,
                        uint64_t epoch, const char *id)
{
    struct lifetime_event e = {.at_ns = MS(at_ms), .activation = activation, .epoch = epoch, .kind = kind};
    e.id_len = (uint8_t)strlen(id);
    memcpy(e.id, id, e.id_len);
    history_add_lifetimes(h, node, &e, 1);
}

static uint64_t number(uint64_t pid, uint64_t count)
{
    return pid << 32 | count;
}

/* Records a lifetime of account 0. If until_ms is 0, no stop is recorded. */
static void live(struct history *h, uint8_t node, uint64_t count, uint64_t epoch, uint32_t from_ms, uint32_t until_ms)
{
    const uint64_t activation = number(node == NODE_A ? PID_A : PID_B, count);
    write_event(h, node, LIFETIME_START, from_ms, activation, epoch, "accounts/0/17");
    if (until_ms > 0)
        write_event(h, node, LIFETIME_STOP, until_ms, activation, epoch, "accounts/0/17");
}

static struct call_record *add_call(struct history *h, uint32_t from_ms, uint32_t until_ms, int error)
{
    struct call_record *r = history_call(h, MS(from_ms));
    assert_non_null(r);
    r->error = (uint16_t)error;
    atomic_store(&r->end_ns, MS(until_ms));
    return r;
}

static void answered_by(struct call_record *r, uint8_t node, uint64_t count, uint64_t epoch)
{
    r->node = node;
    r->activation = number(node == NODE_A ? PID_A : PID_B, count);
    r->epoch = epoch;
}

TEST(ids_are_read_from_names)
{
    assert_int_equal(history_id("accounts/12/9", 13), 12);
    assert_int_equal(history_id("accounts/3", 10), 3);
    assert_int_equal(history_id("accounts", 8), UINT32_MAX);
    assert_int_equal(history_id("accounts/", 9), UINT32_MAX);
    assert_int_equal(history_id("accounts//1", 11), UINT32_MAX);
    assert_int_equal(history_id("accounts/1x", 11), UINT32_MAX);
    assert_int_equal(history_id("a/99999999999", 13), UINT32_MAX);
}

TEST(sequential_activations_are_accepted)
{
    struct history h;
    history_init(&h, IDS, 8);
    live(&h, NODE_A, 1, 10, 0, 100);
    live(&h, NODE_B, 1, 11, 100, 0);
    answered_by(add_call(&h, 10, 20, MESH_OK), NODE_A, 1, 10);
    answered_by(add_call(&h, 90, 130, MESH_OK), NODE_B, 1, 11); /* this call waited for the move */
    history_close(&h, NULL, 0);
    assert_int_equal(history_doubled(&h, 0, UINT64_MAX), 0);
    assert_int_equal(history_stale(&h, 0, UINT64_MAX), 0);
    assert_int_equal(history_contradictions(&h), 0);
    history_fini(&h);
}

TEST(overlapping_activations_are_detected_during_the_overlap)
{
    struct history h;
    history_init(&h, IDS, 8);
    live(&h, NODE_B, 1, 11, 90, 0);
    live(&h, NODE_A, 1, 10, 0, 100);
    history_close(&h, NULL, 0);
    assert_int_equal(history_doubled(&h, 0, UINT64_MAX), 1);
    assert_int_equal(history_doubled(&h, MS(99), UINT64_MAX), 1);
    assert_int_equal(history_doubled(&h, MS(100), UINT64_MAX), 0);
    assert_int_equal(history_doubled(&h, 0, MS(90)), 0);
    assert_int_equal(history_doubled_until(&h, 0, UINT64_MAX), MS(100));
    assert_int_equal(history_doubled_until(&h, 0, MS(95)), MS(95));
    assert_int_equal(history_doubled_until(&h, MS(100), UINT64_MAX), 0);
    history_fini(&h);
}

TEST(nested_and_triple_activations_are_detected)
{
    struct history h;
    history_init(&h, IDS, 8);
    live(&h, NODE_A, 1, 10, 0, 0);
    live(&h, NODE_B, 1, 11, 10, 20);
    live(&h, NODE_B, 2, 12, 30, 40);
    history_close(&h, NULL, 0);
    assert_int_equal(history_doubled(&h, 0, UINT64_MAX), 2);
    history_fini(&h);
}

TEST(activations_end_when_their_node_is_killed)
{
    const struct death death = {PID_A, MS(50), MS(52)};
    struct history h;
    history_init(&h, IDS, 8);
    live(&h, NODE_A, 1, 10, 0, 0);
    live(&h, NODE_B, 1, 11, 51, 0);
    answered_by(add_call(&h, 51, 51, MESH_OK), NODE_A, 1, 10); /* possible: the node was still dying */
    answered_by(add_call(&h, 53, 54, MESH_OK), NODE_A, 1, 10); /* impossible: the node was gone */
    history_close(&h, &death, 1);
    assert_int_equal(history_doubled(&h, 0, UINT64_MAX), 0);
    assert_int_equal(history_contradictions(&h), 1);
    history_fini(&h);
}

TEST(stale_epoch_is_detected)
{
    struct history h;
    history_init(&h, IDS, 8);
    live(&h, NODE_A, 1, 10, 0, 10);
    live(&h, NODE_B, 1, 9, 20, 0);
    history_close(&h, NULL, 0);
    assert_int_equal(history_stale(&h, 0, UINT64_MAX), 1);
    assert_int_equal(history_stale(&h, MS(21), UINT64_MAX), 0);
    history_fini(&h);
}

TEST(reply_without_an_activation_is_detected)
{
    struct history h;
    history_init(&h, IDS, 8);
    live(&h, NODE_A, 1, 10, 50, 100);
    answered_by(add_call(&h, 10, 20, MESH_OK), NODE_A, 1, 10);   /* before the process started */
    answered_by(add_call(&h, 110, 120, MESH_OK), NODE_A, 1, 10); /* after the process ended */
    answered_by(add_call(&h, 60, 70, MESH_OK), NODE_A, 2, 10);   /* from an unknown activation */
    answered_by(add_call(&h, 60, 70, MESH_OK), NODE_A, 1, 9);    /* an answer with an earlier epoch */
    answered_by(add_call(&h, 60, 70, MESH_OK), NODE_B, 1, 10);   /* an answer from another node */
    answered_by(add_call(&h, 60, 70, MESH_OK), NODE_A, 1, 10);
    add_call(&h, 60, 70, MESH_ELOST);
    history_close(&h, NULL, 0);
    assert_int_equal(history_contradictions(&h), 5);
    history_fini(&h);
}

TEST(inconsistent_records_are_counted)
{
    struct history h;
    history_init(&h, IDS, 8);
    write_event(&h, NODE_A, LIFETIME_START, 0, number(PID_A, 1), 10, "accounts/4/0"); /* no such id */
    write_event(&h, NODE_A, 7, 0, number(PID_A, 2), 10, "accounts/0/0");
    write_event(&h, NODE_A, LIFETIME_STOP, 0, number(PID_A, 3), 10, "accounts/0/0"); /* a stop without a start */
    write_event(&h, NODE_A, LIFETIME_START, 0, number(PID_A, 4), 10, "accounts/0/0");
    /* A second start of the same activation. */
    write_event(&h, NODE_A, LIFETIME_START, 1, number(PID_A, 4), 10, "accounts/0/0");
    history_close(&h, NULL, 0);
    assert_int_equal(history_contradictions(&h), 4);
    history_fini(&h);
}

TEST(lost_and_duplicate_updates_are_detected)
{
    static const struct {
        int64_t value;
        uint64_t missing, excess;
    } cases[] = {{1, 1, 0}, {2, 0, 0}, {3, 0, 0}, {5, 0, 2}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct history h;
        history_init(&h, IDS, 8);
        add_call(&h, 0, 1, MESH_OK);
        add_call(&h, 2, 3, MESH_OK);
        add_call(&h, 4, 5, MESH_ETIMEOUT); /* this update may have been applied */
        add_call(&h, 6, 7, MESH_EBUSY);    /* this update was not applied */
        struct call_record *r = add_call(&h, 10, 11, MESH_OK);
        r->kind = CALL_AUDIT;
        r->value = cases[i].value;
        history_close(&h, NULL, 0);
        assert_int_equal(history_missing(&h), cases[i].missing);
        assert_int_equal(history_excess(&h), cases[i].excess);
        history_fini(&h);
    }
}

TEST(unanswered_and_late_calls_are_counted)
{
    struct history h;
    history_init(&h, IDS, 3);
    add_call(&h, 0, 0, MESH_OK);
    add_call(&h, 0, 5100, MESH_ETIMEOUT);
    add_call(&h, 1, 5102, MESH_ETIMEOUT);
    assert_null(history_call(&h, 0));
    history_close(&h, NULL, 0);
    assert_int_equal(history_unanswered(&h), 1);
    assert_int_equal(history_late(&h, 5000), 1);
    history_fini(&h);
}

/* Returns whether a call from 2,000 to 7,400 ms, which is 300 ms too long, counts as late if the callers stall from
 * from_ms to until_ms. */
static bool is_late_with_stall(uint32_t from_ms, uint32_t until_ms)
{
    struct history h;
    history_init(&h, IDS, 1);
    add_call(&h, 2000, 7400, MESH_ETIMEOUT);
    for (uint32_t ms = 1; ms < 10000; ms++)
        if (ms <= from_ms || ms >= until_ms)
            history_tick(&h, MS(ms));
    const bool late = history_late(&h, 5000) == 1;
    history_fini(&h);
    return late;
}

TEST(only_a_stall_during_a_call_extends_its_deadline)
{
    assert_true(is_late_with_stall(0, 0));
    assert_true(is_late_with_stall(500, 1500));
    assert_true(is_late_with_stall(8000, 9000));
    assert_true(is_late_with_stall(7000, 7299));
    assert_false(is_late_with_stall(7000, 7300));
    /* Only the part of a stall that overlaps the call counts. */
    assert_true(is_late_with_stall(1000, 2299));
    assert_false(is_late_with_stall(1000, 2300));
    assert_true(is_late_with_stall(7101, 9000));
    assert_false(is_late_with_stall(7100, 9000));
}

/* Counts the disagreements if the process that answered the first caller ends at first_until_ms. */
static uint64_t disagreements_with(uint32_t first_until_ms)
{
    struct history h;
    history_init(&h, IDS, 8);
    live(&h, NODE_A, 1, 10, 0, first_until_ms);
    live(&h, NODE_B, 1, 11, 0, 0);
    for (uint8_t from = 0; from < 2; from++) {
        struct call_record *r = add_call(&h, 10, 20, MESH_OK);
        r->kind = CALL_AUDIT;
        r->from = from;
        answered_by(r, from == 0 ? NODE_A : NODE_B, 1, from == 0 ? 10 : 11);
    }
    history_close(&h, NULL, 0);
    const uint64_t count = history_disagreements(&h);
    history_fini(&h);
    return count;
}

TEST(callers_reaching_different_activations_are_detected)
{
    assert_int_equal(disagreements_with(0), 1);
    assert_int_equal(disagreements_with(15), 0);
}

static struct call_record *add_answer(struct history *h, uint32_t from_ms, uint32_t until_ms, enum call_kind kind,
                                      int64_t value)
{
    struct call_record *r = add_call(h, from_ms, until_ms, MESH_OK);
    r->kind = (uint8_t)kind;
    r->value = value;
    return r;
}

TEST(stuck_calls_are_detected)
{
    struct history h;
    history_init(&h, IDS, 8);
    add_call(&h, 50, 5050, MESH_ETIMEOUT); /* began before the interval */
    add_call(&h, 100, 200, MESH_OK);
    add_call(&h, 100, 110, MESH_ENOQUORUM);
    add_call(&h, 100, 201, MESH_OK);                           /* stuck: served too late */
    add_call(&h, 100, 110, MESH_ELOST);                        /* stuck: neither served nor refused */
    add_call(&h, 100, 0, MESH_OK);                             /* stuck: no outcome */
    add_call(&h, 950, 5950, MESH_ETIMEOUT)->kind = CALL_AUDIT; /* began too near the end of the interval */
    add_answer(&h, 960, 961, CALL_AUDIT, 0);
    assert_int_equal(history_stuck(&h, MS(100), MS(1000), 100), 3);
    assert_int_equal(history_failed_audits(&h), 1);
    history_fini(&h);
}

/* Each case adds an answer to two updates: one from 10 to 20 ms that returned 3, and one from 30 to 60 ms that returned
 * 4. */
TEST(non_linearizable_replies_are_detected)
{
    static const struct {
        uint32_t from_ms;
        enum call_kind kind;
        int64_t value;
        uint64_t wrong;
    } cases[] = {{40, CALL_READ, 3, 0}, {40, CALL_READ, 4, 0}, {40, CALL_READ, 2, 1}, {61, CALL_READ, 3, 1},
                 {40, CALL_ADD, 5, 0},  {40, CALL_ADD, 4, 1},  {61, CALL_ADD, 2, 1}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct history h;
        history_init(&h, IDS, 8);
        add_answer(&h, 10, 20, CALL_ADD, 3);
        add_answer(&h, 30, 60, CALL_ADD, 4);
        add_answer(&h, 35, 36, CALL_READ, 0)->id = 1;
        add_answer(&h, cases[i].from_ms, 70, cases[i].kind, cases[i].value);
        assert_int_equal(history_unlinearizable(&h), cases[i].wrong);
        history_fini(&h);
    }
}

TEST(a_read_bounds_later_reads)
{
    struct history h;
    history_init(&h, IDS, 8);
    add_call(&h, 0, 5000, MESH_ETIMEOUT);
    add_answer(&h, 10, 20, CALL_READ, 1);
    add_answer(&h, 30, 40, CALL_READ, 0);
    assert_int_equal(history_unlinearizable(&h), 1);
    history_fini(&h);
}

TEST(value_below_a_checkpoint_is_detected)
{
    struct history h;
    history_init(&h, IDS, 8);
    add_answer(&h, 10, 20, CALL_ADD_SAVED, 3);
    add_answer(&h, 30, 40, CALL_ADD, 4);
    add_answer(&h, 50, 60, CALL_READ, 3); /* the last update was not saved */
    assert_int_equal(history_below_saved(&h), 0);
    add_answer(&h, 70, 80, CALL_ADD, 3);
    assert_int_equal(history_below_saved(&h), 1);
    history_fini(&h);
}

TEST(reply_from_a_superseded_process_is_detected)
{
    struct history h;
    history_init(&h, IDS, 8);
    live(&h, NODE_A, 1, 10, 1, 0);
    live(&h, NODE_B, 1, 11, 50, 0);
    answered_by(add_answer(&h, 50, 51, CALL_READ, 0), NODE_B, 1, 11);
    answered_by(add_answer(&h, 55, 90, CALL_ADD, 7), NODE_A, 1, 10); /* B has changed nothing yet */
    answered_by(add_answer(&h, 60, 70, CALL_ADD, 1), NODE_B, 1, 11);
    answered_by(add_answer(&h, 80, 91, CALL_READ, 7), NODE_A, 1, 10); /* A answers after B's update */
    answered_by(add_answer(&h, 95, 96, CALL_READ, 1), NODE_B, 1, 11);
    history_close(&h, NULL, 0);
    assert_int_equal(history_superseded(&h), 1);
    history_fini(&h);
}

TEST(rejected_update_that_took_effect_is_detected)
{
    static const struct {
        int error;
        bool in_state;
        uint64_t wrong;
    } cases[] = {{MESH_ENOTSAVED, true, 1},
                 {MESH_ENOQUORUM, true, 1},
                 {MESH_ENOTSAVED, false, 0},
                 {MESH_ELOST, true, 0},
                 {MESH_OK, true, 0}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct history h;
        history_init(&h, IDS, 8);
        const uint32_t token = history_token(&h, add_call(&h, 0, 10, cases[i].error));
        add_answer(&h, 20, 30, CALL_READ, 1)->previous = cases[i].in_state ? token : 0;
        assert_int_equal(history_false_refusals(&h), cases[i].wrong);
        history_fini(&h);
    }
}

static void handle_cast(struct history *h, uint8_t node, uint32_t at_ms, const char *id, uint32_t cast)
{
    struct lifetime_event e = {
        .at_ns = MS(at_ms), .number = cast, .kind = LIFETIME_CAST, .id_len = (uint8_t)strlen(id)};
    memcpy(e.id, id, e.id_len);
    history_add_lifetimes(h, node, &e, 1);
}

TEST(reordered_casts_are_detected_across_nodes)
{
    struct history h;
    history_init(&h, IDS, 8);
    handle_cast(&h, NODE_B, 20, "accounts/0", 7);
    handle_cast(&h, NODE_A, 10, "accounts/0", 3);
    handle_cast(&h, NODE_A, 30, "accounts/1", 2);
    assert_int_equal(history_overtaken(&h), 0);
    handle_cast(&h, NODE_B, 21, "accounts/0", 5);
    handle_cast(&h, NODE_B, 22, "accounts/0", 6);
    handle_cast(&h, NODE_B, 31, "accounts/1", 2); /* this cast is handled twice */
    assert_int_equal(history_overtaken(&h), 3);
    history_fini(&h);
}

TEST(moves_are_compared_with_the_minimum)
{
    const struct change leave = {MS(50), MS(150), CHANGE_LEAVE, NODE_A}, join = {MS(150), MS(300), CHANGE_JOIN, NODE_A};
    struct moves moves = {0, 0};
    struct history h;
    history_init(&h, IDS, 8);
    live(&h, NODE_A, 1, 10, 0, 60);
    live(&h, NODE_B, 1, 11, 61, 70); /* account 0 moves to B, restarts there, and returns to A */
    live(&h, NODE_B, 2, 12, 80, 200);
    write_event(&h, NODE_B, LIFETIME_START, 0, number(PID_B, 9), 10, "accounts/1/0"); /* account 1 stays on B */
    live(&h, NODE_A, 2, 13, 201, 0);
    history_close(&h, NULL, 0);
    history_moves(&h, &leave, &moves);
    assert_int_equal(moves.moved, 1);
    assert_int_equal(moves.least, 1);
    history_moves(&h, &join, &moves);
    assert_int_equal(moves.moved, 2);
    assert_int_equal(moves.least, 2);
    history_fini(&h);
}

TEST(an_outage_is_the_longest_time_without_an_answer)
{
    static const uint32_t watch_ids[] = {0, 1};
    /* The answer times of the first watch, whose process was on A. */
    static const uint32_t ends[] = {90, 110, 400, 410, 950};
    const struct change loss = {MS(100), MS(1000), CHANGE_LOSS, NODE_A};
    const struct change split = {MS(100), MS(1000), CHANGE_SPLIT, NODE_A};
    uint64_t outages[2];
    struct history h;
    history_init(&h, IDS, 16);
    live(&h, NODE_A, 1, 10, 0, 0);
    write_event(&h, NODE_B, LIFETIME_START, 0, number(PID_B, 9), 10, "accounts/1/0");
    for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++)
        add_call(&h, ends[i] - 1, ends[i], MESH_OK)->watch = 0;
    add_call(&h, 600, 610, MESH_ELOST)->watch = 0;
    add_call(&h, 699, 700, MESH_OK)->watch = 1;
    add_call(&h, 650, 660, MESH_OK); /* this call belongs to no watch */
    history_close(&h, NULL, 0);
    assert_int_equal(history_outages(&h, &loss, watch_ids, 2, outages), 1);
    assert_int_equal(outages[0], MS(540));
    assert_int_equal(history_outages(&h, &split, watch_ids, 2, outages), 2);
    assert_int_equal(outages[1], MS(600));
    history_fini(&h);
}

/* ---- keys, posts and reminders ---- */

/* Records a call to account 0 that takes 10 ms, with its answer if `error` is MESH_OK. */
static struct call_record *add_outcome(struct history *h, enum call_kind kind, int error, int64_t value,
                                       uint32_t previous)
{
    const uint32_t from_ms = 20 * (uint32_t)h->call_count;
    struct call_record *r = add_call(h, from_ms, from_ms + 10, error);
    r->kind = (uint8_t)kind;
    r->repeats = kind == CALL_REPEAT; /* a repeat refers to the first call, whose token is 1 */
    r->value = value;
    r->previous = previous;
    return r;
}

TEST(a_loss_behind_an_unknown_update_is_detected)
{
    struct history h;
    history_init(&h, IDS, 8);
    add_outcome(&h, CALL_ADD, MESH_OK, 1, 0);
    add_outcome(&h, CALL_ADD, MESH_ETIMEOUT, 0, 0);
    struct call_record *next = add_outcome(&h, CALL_ADD, MESH_OK, 2, 1);
    struct call_record *audit = add_outcome(&h, CALL_AUDIT, MESH_OK, 2, 3);
    assert_int_equal(history_replaced(&h), 0);
    next->previous = 2;
    assert_int_equal(history_missing(&h) + history_unlinearizable(&h), 0);
    assert_int_equal(history_replaced(&h), 1);
    audit->previous = 2;
    assert_int_equal(history_replaced(&h), 2);
    history_fini(&h);
}

TEST(a_repeat_answers_for_its_first_call)
{
    struct history h;
    history_init(&h, IDS, 8);
    add_outcome(&h, CALL_ADD_KEYED, MESH_ENOTSAVED, 0, 0);
    add_outcome(&h, CALL_REPEAT, MESH_OK, 1, 0);
    add_outcome(&h, CALL_ADD, MESH_OK, 2, 1);
    add_outcome(&h, CALL_REPEAT, MESH_OK, 1, 0); /* a repeat gets the old reply, which is no stale read */
    add_outcome(&h, CALL_REPEAT, MESH_EBUSY, 0, 0);
    struct call_record *audit = add_outcome(&h, CALL_AUDIT, MESH_OK, 2, 3);
    assert_int_equal(history_merge_repeats(&h), 0);
    assert_int_equal(call_end_ns(&h.calls[0]), MS(30));
    assert_int_equal(history_missing(&h) + history_excess(&h) + history_replaced(&h), 0);
    assert_int_equal(history_unlinearizable(&h) + history_false_refusals(&h), 0);
    audit->value = 1;
    assert_int_equal(history_missing(&h), 1);
    add_outcome(&h, CALL_REPEAT, MESH_OK, 3, 3);
    assert_int_equal(history_merge_repeats(&h), 1);
    history_fini(&h);
}

TEST(a_key_may_take_effect_once_unless_all_its_calls_were_refused)
{
    struct history h;
    history_init(&h, IDS, 8);
    add_outcome(&h, CALL_ADD_KEYED, MESH_ENOTSAVED, 0, 0);
    struct call_record *repeat = add_outcome(&h, CALL_REPEAT, MESH_EBUSY, 0, 0);
    struct call_record *audit = add_outcome(&h, CALL_AUDIT, MESH_OK, 1, 1);
    assert_int_equal(history_merge_repeats(&h), 0);
    assert_int_equal(history_false_refusals(&h), 1);
    repeat->error = MESH_ETIMEOUT;
    add_outcome(&h, CALL_REPEAT, MESH_ETIMEOUT, 0, 0);
    assert_int_equal(history_merge_repeats(&h), 0);
    assert_int_equal(history_false_refusals(&h) + history_excess(&h), 0);
    audit->value = 2;
    assert_int_equal(history_excess(&h), 1);
    history_fini(&h);
}

TEST(wrong_posts_and_reminders_are_detected)
{
    const struct tally_record right = {.read = true, .updates = 3, .posts = 3, .reminders = 3, .reminder_sum = 6};
    struct history h;
    history_init(&h, IDS, 8);
    h.tallies[0] = h.tallies[1] = h.tallies[2] = right;
    struct tally_faults faults = history_tally_faults(&h);
    assert_int_equal(faults.unread, 1);
    assert_int_equal(faults.updates_twice + faults.posts + faults.reminders, 0);
    h.tallies[0].updates = 5;
    h.tallies[0].reminders = 1;
    h.tallies[1].misplaced = 1;
    h.tallies[1].reminder_sum = 5; /* one reminder was lost, and another fired twice */
    h.tallies[2].repeated = 1;
    faults = history_tally_faults(&h);
    assert_int_equal(faults.posts, 3);
    assert_int_equal(faults.reminders, 3);
    assert_int_equal(faults.updates_twice, 1);
    history_fini(&h);
}
