/* Tests of mesh_admin:largest_tables and its census: with a file and PostgreSQL, and in memory on the kit's clock. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/durable/tables/table_census.h"
#include "actor/runtime/scheduler/background.h"
#include "base/term/items.h"
#include "base/util/clock.h"
#include "base/util/load.h"
#include "base/util/threads/wait.h"
#include "node/admin/functions.h"
#include "store/scan.h"
#include "support/database.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/store/folder.h"
#include "support/store/steps.h"

enum { MINUTE_MS = 60000, HOUR_MS = 60 * MINUTE_MS, NAME_BYTES = 4, ROW_NAME_BYTES = 9 };

static const uint8_t filler[100000];
static struct database server;
static mesh_store *opened;
static struct store *store;
static struct table_census *census;
static mesh_buf reply;

/* ---- Fixture ---- */

static int open_at(const char *where)
{
    assert_int_equal(mesh_store_open(where, &opened, NULL), MESH_OK);
    store = store_of(opened);
    census = table_census_create();
    mesh_buf_init(&reply);
    return 0;
}

static int open_file(void **state)
{
    assert_int_equal(folder_make(state), 0);
    return open_at(folder_path("a.db"));
}

static int open_postgres(void **state)
{
    assert_int_equal(folder_make(state), 0);
    assert_non_null(
        database_query(&server, "SET client_min_messages=warning; DROP SCHEMA public CASCADE; CREATE SCHEMA public"));
    return open_at(database_address(&server, DATABASE_DIRECT));
}

static int close_store(void **state)
{
    mesh_buf_fini(&reply);
    table_census_destroy(census);
    assert_int_equal(mesh_store_close(opened), MESH_OK);
    return folder_remove(state);
}

/* Describes the rows to write: the numbers `from` to from + rows - 1, in each of the tables "0000", "0001" and so
 * on. */
struct writing {
    const char *id;
    uint32_t tables, from, rows;
    size_t bytes; /* The size of each value. A size of 0 deletes the rows. */
    uint64_t ago_ms;
};

static void write_rows(struct writing w)
{
    const uint32_t count = w.tables * w.rows;
    struct store_row *rows = calloc(count + 1, sizeof *rows);
    char *names = calloc(count, ROW_NAME_BYTES);
    for (uint32_t i = 0; i < count; i++) {
        char *name = names + (size_t)i * ROW_NAME_BYTES;
        snprintf(name, NAME_BYTES + 1, "%04u", i / w.rows % 10000);
        store_be32((uint8_t *)name + NAME_BYTES + 1, w.from + i % w.rows);
        rows[i] = (struct store_row){STORE_TABLE_ROW, {name, ROW_NAME_BYTES}, {w.bytes ? filler : NULL, w.bytes}, 0};
    }
    rows[count] = (struct store_row){STORE_STATE, {"", 0}, {filler, 1}, clock_wall_ms() - w.ago_ms};
    struct store_save save = {.of = step_id(w.id), .rows = rows, .row_count = count + 1, .generation = 1};
    assert_int_equal(store_load(store, &save.of, &save.expected, NULL, NULL), MESH_OK);
    save.version = step_version(save.expected.count + 1);
    step_save(store, &save, MESH_OK);
    free(names);
    free(rows);
}

static void settle(void)
{
    assert_int_equal(store_settle(store, &(mesh_reason){""}), MESH_OK);
}

/* Returns the reply as "complete: id/table rows bytes growing; ...". */
static const char *listed(void)
{
    static char text[2048];
    mesh_term list, item;
    mesh_bytes id, name;
    int64_t rows, bytes;
    bool flag;
    assert_int_equal(mesh_match(mesh_buf_term(&reply), "%{complete: ~o, tables: ~t}", &flag, &list), MESH_OK);
    int len = snprintf(text, sizeof text, flag ? "complete:" : "partial:");
    for (struct item_cursor at = items_of(list); items_next(&at, &item);) {
        assert_int_equal(
            mesh_match(item,
                       "%{capability: \"cap\", module: \"Mod\", id: ~b, table: ~b, rows: ~i, bytes: ~i, growing: ~o}",
                       &id, &name, &rows, &bytes, &flag),
            MESH_OK);
        len +=
            snprintf(text + len, sizeof text - (size_t)len, " %.*s/%.*s %d %d%s;", (int)id.len, (const char *)id.data,
                     (int)name.len, (const char *)name.data, (int)rows, (int)bytes, flag ? " growing" : "");
    }
    return text;
}

static const char *count_within(uint32_t pass_ms)
{
    assert_int_equal(table_census_count(census, store, pass_ms, NULL), MESH_OK);
    assert_int_equal(table_census_build(census, "", &reply), MESH_OK);
    return listed();
}

static const char *count_all(void)
{
    return count_within(HOUR_MS);
}

static const char *ask(mesh_node *node)
{
    mesh_buf_clear(&reply);
    assert_int_equal(functions_call_standalone(node, "largest_tables", mesh_constant("[]"), &reply), MESH_OK);
    return listed();
}

static mesh_node *start_node(const mesh_store *with)
{
    return new_node((mesh_node_options){.store = with, .log_level = MESH_LOG_ERROR});
}

/* ---- Files and PostgreSQL ---- */

static void merged_and_unmerged_rows_count_once(void **state)
{
    (void)state;
    static const char expected[] = "partial: a/0000 3000 312000 growing; b/0000 3 300012 growing;";
    assert_string_equal(count_all(), "complete:");
    write_rows((struct writing){"a", 1, 0, 2000, 100, 0});
    settle();
    write_rows((struct writing){"a", 1, 1000, 2000, 100, 0});
    write_rows((struct writing){"b", 1, 0, 3, sizeof filler, 0});
    assert_string_equal(count_all(), expected);
    settle();
    assert_string_equal(count_all(), expected);
    mesh_buf_fini(&reply);
    assert_int_equal(mesh_store_admin(opened, "largest_tables", mesh_constant("[]"), &reply, NULL), MESH_OK);
    assert_string_equal(listed(), expected);
}

static void only_recent_growth_counts(void **state)
{
    (void)state;
    write_rows((struct writing){"a", 1, 0, 10, 96, UINT64_C(2) * HOUR_MS});
    assert_string_equal(count_all(), "complete: a/0000 10 1000;");
    write_rows((struct writing){"a", 1, 0, 10, 96, 0});
    assert_string_equal(count_all(), "complete: a/0000 10 1000;");
    write_rows((struct writing){"a", 1, 10, 10, 96, UINT64_C(2) * HOUR_MS});
    assert_string_equal(count_all(), "complete: a/0000 20 2000;");
    write_rows((struct writing){"a", 1, 20, 1, 96, 0});
    assert_string_equal(count_all(), "complete: a/0000 21 2100 growing;");
    write_rows((struct writing){"a", 1, 0, 11, 0, 0});
    assert_string_equal(count_all(), "complete: a/0000 10 1000;");
    write_rows((struct writing){"a", 1, 11, 10, 196, 0});
    assert_string_equal(count_all(), "complete: a/0000 10 2000 growing;");
    write_rows((struct writing){"a", 1, 11, 10, 0, 0});
    assert_string_equal(count_all(), "complete:");
}

/* The rows between the two samples are larger, so the size shows that they were not read. */
static void only_the_ends_of_a_table_are_read(void **state)
{
    (void)state;
    write_rows((struct writing){"a", 1, 0, STORE_SIZES_SAMPLE + 952, 6, 0});
    write_rows((struct writing){"a", 1, STORE_SIZES_SAMPLE / 2, 952, 500, 0});
    settle();
    assert_string_equal(count_all(), "partial: a/0000 3000 30000 growing;");
}

static void ignore_size(void *context, const struct store_table_size *table)
{
    (void)context, (void)table;
}

static void a_pass_continues_page_by_page(void **state)
{
    (void)state;
    enum { PAGES = 3 };
    struct store_sizes_query query = {.min_rows = 1};
    mesh_term list;
    write_rows((struct writing){"many", (PAGES - 1) * STORE_SIZES_PAGE + 500, 0, 1, 10, 0});
    settle();
    write_rows((struct writing){"z", 1, 0, 1, 996, 0});
    settle();
    for (int page = 1; page <= PAGES; page++) {
        assert_int_equal(store_size_tables(store, &query, ignore_size, NULL), MESH_OK);
        assert_int_equal(query.cursor == 0, page == PAGES);
    }
    for (int page = 0; page < PAGES; page++) /* These pages are the quick pass, for which no table has enough rows. */
        assert_string_equal(count_within(0), "partial:");
    for (int page = 0; page < 2 * PAGES; page++)
        if (count_within(0) != NULL && page >= PAGES - 1)
            assert_ptr_equal(strstr(listed(), "partial: z/0000 1 1000 growing; many/"), listed());
    assert_int_equal(mesh_match(mesh_buf_term(&reply), "%{tables: ~t}", &list), MESH_OK);
    assert_int_equal(items_of(list).left, TABLE_CENSUS_LISTED);
}

static void a_stalled_store_is_not_awaited(void **state)
{
    (void)state;
    mesh_table_stats stats = {.size = sizeof stats};
    write_rows((struct writing){"a", 1, 0, 100, 96, 0}); /* These are enough rows for the quick pass. */
    mesh_node *node = start_node(opened);
    assert_true(database_freeze(&server) > 0);
    assert_int_equal(mesh_table_stats_read(node, &stats), MESH_OK);
    assert_int_equal(stats.counted_ms, 0);
    assert_string_equal(ask(node), "partial:");
    database_thaw(&server);
    for (int ms = 0; strstr(ask(node), " a/0000 100 10000 growing;") == NULL; ms++) {
        assert_true(ms < MINUTE_MS);
        wait_ns(1000000);
    }
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

/* ---- In memory ---- */

static int room_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)state;
    const int rc = mesh_table_put(self, "t", (mesh_bytes){message.data, message.len}, message);
    return rc == MESH_OK ? mesh_reply(from, message) : rc;
}

static void a_count_is_reused_and_growth_expires(void **state)
{
    (void)state;
    static const mesh_module room = {.size = sizeof room,
                                     .name = "Mod",
                                     .handle_call = room_call,
                                     .snapshot = snapshot_nil,
                                     .restore = ignore_term,
                                     .durable = true};
    mesh_table_stats stats = {.size = sizeof stats};
    mesh_test_begin(1);
    mesh_buf_init(&reply);
    mesh_node *node = start_node(mesh_test_store());
    serve_module(node, &room, "cap");
    assert_string_equal(mesh_test_call(node, "cap", "Mod", "a", "1"), "1");
    assert_string_equal(ask(node), "complete: a/t 1 4 growing;");
    assert_string_equal(mesh_test_call(node, "cap", "Mod", "a", "2"), "2");
    assert_string_equal(ask(node), "complete: a/t 1 4 growing;");
    mesh_test_advance(BACKGROUND_REST_MS);
    assert_string_equal(ask(node), "complete: a/t 2 8 growing;");
    mesh_test_advance(HOUR_MS - MINUTE_MS);
    assert_string_equal(mesh_test_call(node, "cap", "Mod", "a", "2"), "2");
    assert_string_equal(ask(node), "complete: a/t 2 8 growing;");
    mesh_test_advance(MINUTE_MS);
    assert_string_equal(ask(node), "complete: a/t 2 8;");
    assert_int_equal(mesh_table_stats_read(node, &stats), MESH_OK);
    assert_int_equal(stats.largest_bytes, 8);
    assert_int_equal(mesh_table_stats_read(node, &(mesh_table_stats){.size = 1}), MESH_EINVAL);
    assert_int_equal(mesh_node_stop(node), MESH_OK);

    node = start_node(NULL);
    (void)ask(node);
    assert_int_equal(mesh_match(mesh_buf_term(&reply), "%{store: \"\", counted_ms: 0, tables: []}"), MESH_OK);
    assert_int_equal(mesh_table_stats_read(node, &stats), MESH_ENOSTORE);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    mesh_buf_fini(&reply);
    mesh_test_end();
}

#define ENGINE_TESTS(open)                                                                                             \
    cmocka_unit_test_setup_teardown(merged_and_unmerged_rows_count_once, open, close_store),                           \
        cmocka_unit_test_setup_teardown(only_recent_growth_counts, open, close_store),                                 \
        cmocka_unit_test_setup_teardown(only_the_ends_of_a_table_are_read, open, close_store),                         \
        cmocka_unit_test_setup_teardown(a_pass_continues_page_by_page, open, close_store)

int main(void)
{
    const struct CMUnitTest local[] = {ENGINE_TESTS(open_file), cmocka_unit_test(a_count_is_reused_and_growth_expires)};
    const struct CMUnitTest postgres[] = {
        ENGINE_TESTS(open_postgres),
        cmocka_unit_test_setup_teardown(a_stalled_store_is_not_awaited, open_postgres, close_store)};
    const int failed = cmocka_run_group_tests(local, NULL, NULL);
    if (!database_is_installed()) {
        print_message("skipped: PostgreSQL is not installed\n");
        return failed;
    }
    const bool passed = database_create(&server, false) && cmocka_run_group_tests(postgres, NULL, NULL) == 0;
    database_remove(&server);
    return failed + !passed;
}
