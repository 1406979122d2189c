/* Tests of mesh/table.h in the test kit: what is loaded, cached and saved, and the errors of bad input.
 * simulated/property/durable/overlay_test.c compares the results of random steps with a model. */
#include "support/check.h"

#include <mesh_test.h>

#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/tables/overlay.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "node/core/node.h"
#include "store/tables.h"
#include "support/limits.h"
#include "support/record.h"
#include "support/shelf.h"

#define OK(call) assert_int_equal(call, MESH_OK)

enum { ROWS = 300, CACHE_BYTES = 200000 };

static uint8_t large[MESH_TABLE_VALUE_MAX];
static uint64_t counted;

static int nothing(mesh_process *self)
{
    (void)self;
    return MESH_OK;
}

static int fill(mesh_process *self)
{
    for (int i = 0; i < ROWS; i++)
        OK(mesh_table_putf(self, "t", mesh_key_int(i), "~i", i));
    return MESH_OK;
}

static int count(mesh_process *self)
{
    return mesh_table_count(self, "t", &counted);
}

static uint64_t count_of(const char *id)
{
    OK(shelf_call(id, count));
    return counted;
}

/* Returns the number of reads of the store that a call takes. */
static uint32_t reads_of(shelf_fn fn)
{
    const uint32_t before = shelf.fake.reads;
    OK(shelf_call("x", fn));
    return shelf.fake.reads - before;
}

static uint32_t commits_of(shelf_fn fn)
{
    const uint32_t before = shelf.fake.commits;
    OK(shelf_call("x", fn));
    return shelf.fake.commits - before;
}

static void restart(void)
{
    mesh_test_advance(1000);
    shelf_passivate();
}

/* Scans a range, and asserts that it returns `rows` consecutive integer keys, beginning with `first`. */
static void assert_scan(mesh_process *self, const mesh_range *range, int64_t first, int64_t rows)
{
    mesh_cursor cursor;
    mesh_row row;
    OK(mesh_table_scan(self, "t", range, &cursor));
    for (int64_t i = 0, key; i < rows; i++) {
        OK(mesh_table_next(self, &cursor, &row));
        OK(mesh_key_to_int(row.key, &key));
        assert_int_equal(key, range != NULL && range->reverse ? first - i : first + i);
    }
    assert_error(mesh_table_next(self, &cursor, &row), MESH_ENOROW);
    assert_error(mesh_table_next(self, &cursor, &row), MESH_ENOROW);
}

/* ---- Loads ---- */

static int scan_documented_ranges(mesh_process *self)
{
    const mesh_bytes a = mesh_key_int(100), b = mesh_key_int(110);
    assert_scan(self, &(mesh_range){.from = a, .to = b}, 100, 10);
    assert_scan(self, &(mesh_range){.from = b, .to = a, .reverse = true}, 109, 10);
    assert_scan(self, &(mesh_range){.from = a, .reverse = true, .limit = 50}, 99, 50);
    assert_scan(self, &(mesh_range){.from = a, .after = true, .limit = 50}, 101, 50);
    assert_scan(self, &(mesh_range){.from = a, .after = true, .reverse = true}, 100, 101);
    assert_scan(self, &(mesh_range){.from = b, .to = a}, 0, 0);
    assert_scan(self, NULL, 0, ROWS);
    return MESH_OK;
}

static int get_two(mesh_process *self)
{
    mesh_result found, missing;
    OK(mesh_table_get(self, "t", mesh_key_int(7), &found));
    assert_error(mesh_table_get(self, "t", mesh_key_int(-7), &missing), MESH_ENOROW);
    OK(mesh_match(missing.value, "nil"));
    OK(mesh_table_putf(self, "t", mesh_key_int(7), "7"));
    OK(mesh_match(found.value, "7"));
    mesh_result_release(&found);
    return MESH_OK;
}

static int append(mesh_process *self)
{
    OK(count(self));
    assert_scan(self, &(mesh_range){.reverse = true, .limit = 1}, (int64_t)counted - 1, 1);
    return mesh_table_putf(self, "t", mesh_key_uint(counted), "nil");
}

static int put_and_count(mesh_process *self)
{
    OK(mesh_table_putf(self, "t", mesh_key_int(50), "1"));
    OK(mesh_table_putf(self, "u", mesh_key_int(50), "1"));
    return count(self);
}

static void only_unknown_rows_are_loaded(void **state)
{
    (void)state;
    assert_int_equal(reads_of(fill) + reads_of(scan_documented_ranges) + reads_of(get_two) + reads_of(count), 0);
    restart();
    assert_int_equal(reads_of(nothing) + reads_of(fill), 0);
    restart();
    assert_int_equal(reads_of(get_two), 2);
    assert_int_equal(reads_of(get_two), 0);
    assert_int_equal(reads_of(append), 2);
    assert_int_equal(reads_of(append) + reads_of(append), 0);
    assert_int_equal(reads_of(put_and_count), 1);
    assert_int_equal(counted, ROWS + 3);
    assert_int_equal(shelf_stats().table_loads, 5);
    OK(shelf_call("y", fill));
    restart();
    OK(shelf_call("y", scan_documented_ranges));
    const uint32_t reads = shelf.fake.reads;
    OK(shelf_call("y", scan_documented_ranges));
    assert_int_equal(shelf.fake.reads, reads);
}

static int pop_all(mesh_process *self)
{
    mesh_cursor cursor;
    mesh_row row;
    for (int i = 0; i < ROWS; i++) {
        assert_scan(self, &(mesh_range){.limit = 1}, i, 1);
        OK(mesh_table_delete(self, "t", mesh_key_int(i)));
    }
    OK(mesh_table_putf(self, "t", mesh_str("\2\201\100 between"), "nil"));
    OK(mesh_table_scan(self, "t", NULL, &cursor));
    return mesh_table_next(self, &cursor, &row);
}

static void a_table_serves_as_a_queue(void **state)
{
    (void)state;
    OK(shelf_call("x", fill));
    restart();
    OK(shelf_call("x", pop_all));
    restart();
    assert_int_equal(count_of("x"), 1);
}

static size_t runs_of_deleted_keys(const mesh_process *self)
{
    return self->coroutine->step->gate->overlay->used->runs.count;
}

static int pop_both_ends(mesh_process *self)
{
    for (int i = 0; i < 100; i++) {
        assert_scan(self, &(mesh_range){.limit = 1}, i, 1);
        OK(mesh_table_delete(self, "t", mesh_key_int(i)));
        assert_scan(self, &(mesh_range){.reverse = true, .limit = 1}, ROWS - 1 - i, 1);
        OK(mesh_table_delete(self, "t", mesh_key_int(ROWS - 1 - i)));
    }
    assert_int_equal(runs_of_deleted_keys(self), 2);
    OK(mesh_table_putf(self, "t", mesh_key_int(50), "nil"));
    assert_int_equal(runs_of_deleted_keys(self), 3);
    assert_scan(self, &(mesh_range){.from = mesh_key_int(20), .to = mesh_key_int(100)}, 50, 1);
    OK(mesh_table_delete(self, "t", mesh_key_int(50)));
    assert_scan(self, NULL, 100, ROWS - 200);
    assert_int_equal(runs_of_deleted_keys(self), 2);
    return MESH_OK;
}

static void searches_skip_all_runs_of_unsaved_deletions(void **state)
{
    (void)state;
    OK(shelf_call("x", fill));
    restart();
    OK(shelf_call("x", pop_both_ends));
}

/* Counts the rows before and after it writes three keys of "t" without reading them. Only one of these keys is new. */
static int count_after_blind_writes(mesh_process *self)
{
    OK(count(self));
    for (int i = 0; i < ROWS; i++) {
        if (i % 100 == 0)
            OK(mesh_table_putf(self, "t", mesh_key_int(i + 100), "nil"));
        OK(mesh_table_putf(self, "u", mesh_key_int(i), "nil"));
    }
    return count(self);
}

static void a_count_looks_up_a_few_written_keys(void **state)
{
    (void)state;
    OK(shelf_call("x", fill));
    restart();
    assert_int_equal(reads_of(count_after_blind_writes), 1 + 3);
    assert_int_equal(counted, ROWS + 1);
}

/*
 * A sliding window of table rows. To count rows, the store has to go through all unsaved changes, so a loop must not
 * make it count in each round.
 */
static struct {
    int64_t first, end; /* the window has the keys from `first` up to, but not including, `end` */
    int64_t rounds, expired, added;
} window;

static int add_to_window(mesh_process *self)
{
    for (int64_t i = 0; i < window.added; i++)
        OK(mesh_table_putf(self, "t", mesh_key_int(window.end++), "nil"));
    return MESH_OK;
}

static int move_window(mesh_process *self)
{
    window.first += window.expired;
    OK(add_to_window(self));
    return mesh_table_delete_range(self, "t", &(mesh_range){.to = mesh_key_int(window.first)});
}

static int count_window(mesh_process *self)
{
    OK(count(self));
    assert_int_equal(counted, window.end - window.first);
    return MESH_OK;
}

static int slide_window(mesh_process *self)
{
    for (int64_t i = 0; i < window.rounds; i++) {
        OK(move_window(self));
        OK(count_window(self));
    }
    return MESH_OK;
}

/* Fills the table, and restarts the node so that no row is cached. */
static void open_window(int64_t rounds, int64_t expired, int64_t added)
{
    window.first = window.end = 0;
    window.added = rounds * expired + 10;
    OK(shelf_call("x", add_to_window));
    restart();
    window.rounds = rounds;
    window.expired = expired;
    window.added = added;
}

static void a_loop_of_changes_and_counts_reads_each_row_once(void **state)
{
    (void)state;
    open_window(2000, 1, 1);
    assert_in_range(reads_of(slide_window), 1, 2000 / 10);
    assert_in_range(shelf.fake.counts, 1, 40);
    restart();
    OK(shelf_call("x", count_window));
}

static void a_loop_of_large_deletions_needs_few_counts(void **state)
{
    (void)state;
    open_window(30, 300, 0);
    OK(shelf_call("x", slide_window));
    assert_in_range(shelf.fake.counts, 1, 5);
}

static void slide_in_steps(struct fake *f)
{
    for (int64_t i = 0; i < window.rounds; i++) {
        shelf_cast("x", move_window);
        shelf_cast("x", count_window);
    }
    shelf_wait_ms(100);
    assert_int_equal(window.first, window.rounds);
    assert_in_range(f->counts, 1, 70);
}

static void steps_behind_a_slow_save_need_few_counts(void **state)
{
    (void)state;
    open_window(400, 1, 1);
    shelf.fake.meanwhile = slide_in_steps;
    shelf.fake.late = 1;
    OK(shelf_call("x", add_to_window));
    OK(shelf_call("x", count_window));
    assert_int_equal(window.first, window.rounds);
}

static int release_from_the_oldest(mesh_process *self)
{
    mesh_result rows[8];
    for (int i = 0; i < 8; i++)
        OK(mesh_table_get(self, "t", mesh_key_int(i), &rows[i]));
    mesh_result_release(&rows[3]);
    mesh_result_release(&rows[0]);
    mesh_result_release(&rows[1]);
    mesh_result_release(&rows[2]);
    for (int i = 4; i < 8; i++)
        mesh_result_release(&rows[i]);
    assert_null(self->coroutine->results);
    for (int i = 0; i < 8; i++)
        OK(mesh_table_get(self, "t", mesh_key_int(i), &rows[i]));
    for (int i = 0; i < 7; i++) {
        mesh_result_release(&rows[i]);
        assert_ptr_equal(self->coroutine->results, rows[i + 1].held);
    }
    return MESH_OK;
}

static void releasing_results_in_order_needs_one_search(void **state)
{
    (void)state;
    OK(shelf_call("x", fill));
    OK(shelf_call("x", release_from_the_oldest));
}

static int scan_within_the_cache(mesh_process *self)
{
    for (int i = 0; i < ROWS; i += 50) {
        assert_scan(self, &(mesh_range){.from = mesh_key_int(i), .limit = 50}, i, 50);
        assert_in_range(shelf_stats().table_cache_bytes, 1, CACHE_BYTES);
    }
    return MESH_OK;
}

static void idle_processes_give_up_their_rows(void **state)
{
    char id[16];
    (void)state;
    for (int i = 0; i < 20; i++) {
        snprintf(id, sizeof id, "%d", i % 10);
        OK(shelf_call(id, i < 10 ? fill : scan_within_the_cache));
        assert_in_range(shelf_stats().table_cache_bytes, 1, CACHE_BYTES);
    }
    assert_true(shelf_stats().table_evictions > ROWS && shelf_stats().table_loads > 0);
    restart();
    assert_int_equal(shelf_stats().table_cache_bytes, 0);
}

/* ---- Saves ---- */

static int tag_on(mesh_process *self)
{
    return mesh_tag(self, "status", mesh_str("on"));
}

static int tag_empty(mesh_process *self)
{
    return mesh_tag(self, "status", (mesh_bytes){0});
}

static int untag(mesh_process *self)
{
    return mesh_untag(self, "status");
}

static char tag_value[8];

static void on_summary(void *context, const struct store_summary *item)
{
    (void)context;
    if (item->part == STORE_TAG)
        snprintf(tag_value, sizeof tag_value, "=%.*s", (int)item->value.len, (const char *)item->value.data);
}

static const char *stored_tag(void)
{
    const struct store_id x = {mesh_str("c"), mesh_str("Shelf"), mesh_str("x")};
    tag_value[0] = '\0';
    OK(store_list_tables(shelf.fake.front, &x, on_summary, NULL));
    return tag_value;
}

static void a_known_tag_is_not_written_again(void **state)
{
    (void)state;
    OK(shelf_call("x", nothing));
    assert_int_equal(commits_of(untag), 0);
    assert_int_equal(commits_of(tag_on), 1);
    assert_int_equal(commits_of(tag_on), 0);
    assert_string_equal(stored_tag(), "=on");
    assert_int_equal(commits_of(tag_empty), 1);
    assert_string_equal(stored_tag(), "=");
    restart();
    assert_int_equal(commits_of(untag), 1);
    assert_int_equal(commits_of(untag), 0);
    assert_string_equal(stored_tag(), "");
}

static int count_and_tag(mesh_process *self)
{
    OK(count(self));
    return tag_on(self);
}

static void init_and_restore_may_use_tables(void **state)
{
    (void)state;
    shelf.on_init = fill;
    shelf.on_restore = count_and_tag;
    OK(shelf_call("x", mesh_read_only));
    restart();
    counted = 0;
    OK(shelf_call("x", mesh_read_only));
    assert_int_equal(counted, ROWS);
    assert_string_equal(stored_tag(), "=on");
}

static int fill_read_only(mesh_process *self)
{
    OK(mesh_read_only(self));
    return fill(self);
}

static void a_read_only_step_saves_its_rows(void **state)
{
    (void)state;
    OK(shelf_call("x", nothing));
    OK(shelf_call("x", fill_read_only));
    assert_int_equal(shelf.fake.largest_save, ROWS);
    restart();
    assert_int_equal(count_of("x"), ROWS);
}

static int fill_and_forget(mesh_process *self)
{
    OK(fill(self));
    OK(tag_on(self));
    return mesh_forget(self);
}

static int put_one(mesh_process *self)
{
    return mesh_table_putf(self, "t", (mesh_bytes){"key", 3}, "{~i, ~s}", 1, "one");
}

static void a_forgotten_id_begins_empty(void **state)
{
    mesh_result result;
    const mesh_request x = shelf_at("x");
    (void)state;
    for (int has_key = 0; has_key < 2; has_key++) { /* an idempotency key outlives the state */
        if (has_key)
            OK(mesh_call_oncef(shelf.node, &x, mesh_str("k"), &result, "~u", shelf_message(nothing)));
        if (has_key)
            mesh_result_release(&result);
        OK(shelf_call("x", tag_on));
        shelf_cast("x", fill);
        shelf_cast("x", fill);
        OK(shelf_call("x", fill_and_forget));
        assert_string_equal(stored_tag(), "");
        assert_int_equal(count_of("x"), 0);
        OK(shelf_call("x", put_one));
        restart();
        assert_int_equal(count_of("x"), 1);
    }
}

/* ---- Bad input ---- */

static int use_bad_arguments(mesh_process *self)
{
    const mesh_bytes key = mesh_str("k"), longest = {large, MESH_TABLE_KEY_MAX}, longer = {large, longest.len + 1};
    mesh_cursor cursor;
    mesh_result result;
    mesh_row row;
    assert_error(mesh_table_putf(self, NULL, key, "1"), MESH_EINVAL);
    assert_error(mesh_table_putf(self, "", key, "1"), MESH_EBADNAME);
    assert_error(mesh_tag(self, "\377", key), MESH_EBADNAME);
    assert_error(mesh_table_delete(self, "t", (mesh_bytes){NULL, 1}), MESH_EINVAL);
    assert_error(mesh_table_putf(self, "t", longer, "1"), MESH_ETOOBIG);
    assert_error(mesh_table_get(self, "t", longer, &result), MESH_ENOROW);
    OK(mesh_table_delete(self, "t", longer));
    assert_error(mesh_tag(self, "status", longer), MESH_ETOOBIG);
    assert_error(mesh_table_putf(self, "t", key, "~b", ((mesh_bytes){large, sizeof large - 4})), MESH_ETOOBIG);
    assert_error(mesh_table_put(self, "t", key, (mesh_term){large, 2, NULL}), MESH_EBADTERM);
    assert_error(mesh_table_delete_range(self, "t", &(mesh_range){.limit = 1}), MESH_EINVAL);
    assert_error(mesh_table_next(self, &cursor, &row), MESH_ECONTEXT);
    OK(mesh_table_scan(self, "t", &(mesh_range){.prefix = longer}, &cursor));
    assert_error(mesh_table_next(self, &cursor, &row), MESH_ENOROW);
    assert_error(mesh_table_count(self, "t", NULL), MESH_EINVAL);
    OK(mesh_table_putf(self, "t", longest, "~b", ((mesh_bytes){large, sizeof large - 5})));
    OK(mesh_table_put(self, "t", (mesh_bytes){0}, (mesh_term){0}));
    return mesh_table_delete_range(self, "t", &(mesh_range){.from = longest, .after = true});
}

static int expect_no_context(mesh_process *self)
{
    assert_error(put_one(self), MESH_ECONTEXT);
    assert_error(count(self), MESH_ECONTEXT);
    assert_error(tag_on(self), MESH_ECONTEXT);
    return MESH_OK;
}

static int task_without_context(mesh_node *node, void *self)
{
    (void)node;
    return expect_no_context(self);
}

static int spawn_task(mesh_process *self)
{
    mesh_task *task;
    OK(mesh_spawn(shelf.node, task_without_context, self, &task));
    return mesh_await(task, 0, NULL);
}

static void bad_input_changes_nothing(void **state)
{
    mesh_request plain = shelf_at("x");
    mesh_result result;
    (void)state;
    shelf.on_snapshot = shelf.on_terminate = expect_no_context;
    OK(shelf_call("x", use_bad_arguments));
    OK(shelf_call("x", spawn_task));
    OK(expect_no_context(NULL));
    restart();
    assert_int_equal(shelf.terminated, 1);
    assert_int_equal(count_of("x"), 2);
    plain.module = "Plain";
    assert_error(mesh_callf(shelf.node, &plain, &result, "~u", shelf_message(put_one)), MESH_ECRASHED);
    OK(mesh_match(result.value, ":MESH_ENOTDURABLE"));
    mesh_result_release(&result);
}

static mesh_cursor kept;

static int keep_cursor(mesh_process *self)
{
    OK(mesh_table_scan(self, "t", NULL, &kept));
    return mesh_table_next(self, &kept, &(mesh_row){0});
}

static int use_kept_cursor(mesh_process *self)
{
    mesh_cursor own;
    OK(mesh_table_scan(self, "t", NULL, &own));
    assert_error(mesh_table_next(self, &kept, &(mesh_row){0}), MESH_ECONTEXT);
    mesh_table_close(self, &kept);
    return mesh_table_next(self, &own, &(mesh_row){0});
}

static void a_cursor_ends_with_its_step(void **state)
{
    (void)state;
    shelf.on_init = fill;
    OK(shelf_call("x", keep_cursor));
    OK(shelf_call("y", use_kept_cursor));
    OK(shelf_call("x", use_kept_cursor));
    restart();
    OK(shelf_call("x", use_kept_cursor));
}

/* ---- Limits ---- */

static int exceed_numbers(mesh_process *self)
{
    char name[16];
    mesh_cursor cursors[MESH_CURSORS_MAX + 1];
    for (int i = 0; i <= MESH_CURSORS_MAX; i++)
        assert_int_equal(mesh_table_scan(self, "0", NULL, &cursors[i]), i < MESH_CURSORS_MAX ? MESH_OK : MESH_ELIMIT);
    mesh_table_close(self, &cursors[3]);
    OK(mesh_table_scan(self, "0", NULL, &cursors[3]));
    for (int i = 0; i <= MESH_TABLES_MAX; i++) {
        snprintf(name, sizeof name, "%d", i);
        assert_int_equal(mesh_table_putf(self, name, mesh_str(""), "1"), i < MESH_TABLES_MAX ? MESH_OK : MESH_ELIMIT);
        if (i <= MESH_TAGS_MAX)
            assert_int_equal(mesh_tag(self, name, mesh_str("a")), i < MESH_TAGS_MAX ? MESH_OK : MESH_ELIMIT);
    }
    OK(mesh_tag(self, "0", mesh_str("b")));
    OK(mesh_untag(self, "1"));
    OK(mesh_tag(self, "another", mesh_str("a")));
    OK(mesh_untag(self, "another"));
    return MESH_OK;
}

static int put_large(mesh_process *self)
{
    static int64_t next;
    return mesh_table_putf(self, "t", mesh_key_int(next++), "~b", ((mesh_bytes){large, sizeof large - 5}));
}

static int exceed_step(mesh_process *self)
{
    for (int i = 0; i < 15; i++)
        OK(put_large(self));
    assert_error(put_large(self), MESH_ELIMIT);
    for (int i = 0; i < 4; i++) /* a change that is overwritten does not count against the limit */
        OK(mesh_table_putf(self, "t", mesh_str("same"), "~b", ((mesh_bytes){large, sizeof large / 2})));
    return MESH_OK;
}

static void a_step_has_limits(void **state)
{
    (void)state;
    OK(shelf_call("x", exceed_numbers));
    OK(shelf_call("x", exceed_numbers));
    assert_int_equal(times_reached(shelf.node, "cursors"), 2);
    assert_int_equal(times_reached(shelf.node, "tables"), 2);
    assert_int_equal(times_reached(shelf.node, "tags"), 2);
    /* The second step got as far as the first before it was refused, so the limits apply to each step anew. */
    record_recovery("cursors");
    record_recovery("tables");
    record_recovery("tags");
    OK(shelf_call("x", exceed_step));
    assert_int_equal(times_reached(shelf.node, "table_step_bytes"), 1);
    assert_int_equal(count_of("x"), 16);
    OK(shelf_call("x", put_large));
    assert_int_equal(count_of("x"), 17);
    record_recovery("table_step_bytes");
}

static void delay_first_commit(struct fake *f)
{
    (void)f;
    shelf_wait_ms(100);
    assert_int_equal(shelf_stats().casts, 4);
    assert_int_equal(times_reached(shelf.node, "table_queue"), 1);
    shelf.node->durable.unsaved_max = 4 << 20;
    assert_error(shelf_call("y", nothing), MESH_EBUSY);
    shelf.node->durable.unsaved_max = 1 << 30;
}

static void a_process_waits_for_a_slow_store(void **state)
{
    (void)state;
    OK(shelf_call("x", nothing));
    shelf.fake.meanwhile = delay_first_commit;
    shelf.fake.late = 1;
    for (int i = 0; i < 7; i++)
        shelf_cast("x", put_large);
    assert_int_equal(count_of("x"), 7);
    assert_int_equal(times_reached(shelf.node, "unsaved_bytes"), 1);
    assert_int_equal(durable_unsaved_bytes(&shelf.node->durable), 0);
    OK(shelf_call("y", nothing));
    record_recovery("table_queue");
}

static int set_up(void **state)
{
    (void)state;
    mesh_test_begin(0);
    shelf_start(false, CACHE_BYTES, 0);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    shelf_stop();
    mesh_test_end();
    return 0;
}

#define WITH_NODE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_NODE(only_unknown_rows_are_loaded),
        WITH_NODE(a_table_serves_as_a_queue),
        WITH_NODE(only_unknown_rows_are_loaded),
        WITH_NODE(searches_skip_all_runs_of_unsaved_deletions),
        WITH_NODE(only_unknown_rows_are_loaded),
        WITH_NODE(a_count_looks_up_a_few_written_keys),
        WITH_NODE(only_unknown_rows_are_loaded),
        WITH_NODE(releasing_results_in_order_needs_one_search),
        WITH_NODE(idle_processes_give_up_their_rows),
        WITH_NODE(a_known_tag_is_not_written_again),
        WITH_NODE(init_and_restore_may_use_tables),
        WITH_NODE(a_read_only_step_saves_its_rows),
        WITH_NODE(a_forgotten_id_begins_empty),
        WITH_NODE(bad_input_changes_nothing),
        WITH_NODE(a_cursor_ends_with_its_step),
        WITH_NODE(a_step_has_limits),
        WITH_NODE(a_process_waits_for_a_slow_store),
        WITH_NODE(a_loop_of_changes_and_counts_reads_each_row_once),
        WITH_NODE(a_loop_of_large_deletions_needs_few_counts),
        WITH_NODE(steps_behind_a_slow_save_need_few_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
