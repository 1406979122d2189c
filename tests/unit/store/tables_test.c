/*
 * Tests of the file store's large values and tables: how much a query reads, that deletions free disk space, and that
 * damage is found and rescued. common_tables.c has the tests that all engines share.
 */
#include <sys/stat.h>
#include <unistd.h>

#include <mesh.h>

#include "base/util/load.h"
#include "store/file/database/database.h"
#include "store/file/file.h"
#include "store/file/sqlite/sqlite.h"
#include "store/file/sqlite/vfs.h"
#include "store/front.h"
#include "support/check.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/store/folder.h"
#include "support/store/steps.h"

enum { LONG_MS = 60000, LARGE_BYTES = 200000, NAME_BYTES = 6, EMPTY_BYTES = 64 << 10 };

static const uint8_t filler[LARGE_BYTES];
static struct store *store;

static int set_up(void **state)
{
    database_sweep_bytes = 4 << 20;
    journal_preallocate_bytes = 0;
    return folder_make(state);
}

FIXTURE(set_up, folder_remove)

static void open_store(const char *name)
{
    mesh_reason why = {""};
    if (store_open(folder_path(name), &store, &why) != MESH_OK)
        fail_msg("%s", why.text);
}

static void reopen(void)
{
    store_close(store, LONG_MS);
    open_store("a.db");
}

/* Waits for the merge of all saves, and for the sweeps. */
static void settle(void)
{
    struct file *f = store->context;
    assert_int_equal(store_settle(store, &(mesh_reason){""}), MESH_OK);
    pthread_mutex_lock(&f->lock);
    while (f->busy)
        pthread_cond_wait(&f->changed, &f->lock);
    pthread_mutex_unlock(&f->lock);
}

static struct store_version version_of(const char *id)
{
    const struct store_id of = step_id(id);
    struct store_version version;
    assert_int_equal(store_load(store, &of, &version, ignore_row, NULL), MESH_OK);
    return version;
}

static void save(const char *id, uint64_t generation, const struct store_row *rows, uint32_t count)
{
    const struct store_version version = version_of(id);
    const struct store_save s = {.of = step_id(id),
                                 .expected = version,
                                 .version = step_version(count > 0 ? version.count + 1 : 0),
                                 .rows = rows,
                                 .row_count = count,
                                 .generation = generation};
    step_save(store, &s, MESH_OK);
}

static void save_state(const char *id, const void *data, size_t len)
{
    save(id, 0, &(struct store_row){.part = STORE_STATE, .value = {data, len}}, 1);
}

static mesh_bytes name_of(uint8_t to[NAME_BYTES], uint32_t key)
{
    to[0] = 't';
    to[1] = 0;
    store_be32(to + 2, key);
    return (mesh_bytes){to, NAME_BYTES};
}

/* Saves rows with consecutive names, as those of the table "t" or as marks. */
static void save_many(const char *id, uint8_t part, uint32_t from, uint32_t count, mesh_bytes value)
{
    struct store_row *rows = calloc(count, sizeof *rows);
    uint8_t *names = calloc(count, NAME_BYTES);
    for (uint32_t i = 0; i < count; i++)
        rows[i] = (struct store_row){part, name_of(names + (size_t)i * NAME_BYTES, from + i), value, 0};
    save(id, 1, rows, count);
    free(names);
    free(rows);
}

static void delete_range(const char *id, uint32_t from, uint32_t to)
{
    uint8_t names[2][NAME_BYTES];
    save(id, 1, &(struct store_row){STORE_TABLE_RANGE, name_of(names[0], from), name_of(names[1], to), 0}, 1);
}

static void count_row(void *context, mesh_bytes key, mesh_bytes value)
{
    (void)key, (void)value;
    ++*(uint64_t *)context;
}

/* Returns the number of rows read, or UINT64_MAX after an error. */
static uint64_t read_rows(const char *id, uint32_t from, uint32_t limit)
{
    uint8_t name[NAME_BYTES];
    uint64_t count = 0;
    name_of(name, from);
    const struct store_table_query query = {
        {step_id(id), 1, {"t", 1}}, {{name + 2, NAME_BYTES - 2}, {NULL, 0}}, false, limit, SIZE_MAX};
    return store_read_table(store, &query, &(struct store_version){0}, count_row, &count) == MESH_OK ? count
                                                                                                     : UINT64_MAX;
}

static uint64_t count_rows(const char *id)
{
    uint64_t count = 0;
    const struct store_count_query query = {.table = {step_id(id), 1, {"t", 1}}};
    return store_count_table(store, &query, &(struct store_version){0}, &count) == MESH_OK ? count : UINT64_MAX;
}

/* ---- Costs ---- */

/* Returns the bytes that this program has read from files since the last call. */
static uint64_t bytes_read(void)
{
    static unsigned long long before;
    unsigned long long now = 0;
    FILE *file = fopen("/proc/self/io", "r");
    if (file == NULL) {
        print_message("skipped: this kernel does not count reads\n");
        return 0;
    }
    assert_int_equal(fscanf(file, "rchar: %llu", &now), 1);
    fclose(file);
    const uint64_t since = now - before;
    before = now;
    return since;
}

static void count_id(void *context, const struct store_id *of)
{
    (void)of;
    ++*(uint64_t *)context;
}

TEST(a_query_reads_no_large_neighbour)
{
    const mesh_bytes large = {filler, LARGE_BYTES}, small = {filler, 10};
    const struct store_id of = step_id("b"), any = step_id("");
    uint64_t ids = 0;
    open_store("a.db");
    save_state("a", filler, LARGE_BYTES);
    save_state("b", filler, 10);
    save_state("c", filler, LARGE_BYTES);
    save("b", 0, &(struct store_row){STORE_KEY, {"k", 1}, small, 9}, 1);
    save_many("c", STORE_MARK, 0, 10000, small);
    save_state("d", filler, LARGE_BYTES);
    save_many("b", STORE_TABLE_ROW, 0, 5, large);
    save_many("b", STORE_TABLE_ROW, 2, 1, small);
    reopen();
    bytes_read();
    assert_int_equal(version_of("b").count, 4);
    assert_int_equal(store_find(store, &of, STORE_KEY, mesh_str("k"), NULL, ignore_row, NULL), MESH_OK);
    assert_int_equal(store_list_ids(store, &any, NULL, 10, count_id, &ids), MESH_OK);
    assert_int_equal(ids, 4);
    assert_int_equal(read_rows("b", 2, 1), 1);
    assert_int_equal(count_rows("b"), 5);
    assert_in_range(bytes_read(), 0, LARGE_BYTES / 2);
    store_close(store, LONG_MS);
}

TEST(reads_and_merges_do_not_pass_a_large_deleted_range)
{
    enum { ROWS = 10000, ROW_BYTES = 100 };
    open_store("a.db");
    save_many("a", STORE_TABLE_ROW, 0, ROWS, (mesh_bytes){filler, ROW_BYTES});
    database_sweep_bytes = 0;
    reopen();
    bytes_read();
    delete_range("a", 1, ROWS - 1);
    assert_int_equal(read_rows("a", 0, 10), 2);
    settle();
    save_many("a", STORE_TABLE_ROW, ROWS / 2, 1, (mesh_bytes){filler, 1});
    settle();
    assert_int_equal(read_rows("a", 0, 10), 3);
    assert_in_range(bytes_read(), 0, ROWS * ROW_BYTES / 3);
    assert_int_equal(count_rows("a"), 3);
    store_close(store, LONG_MS);
}

/*
 * A table that is used as a queue deletes its rows one by one. Without a merge, each read would have to skip all those
 * deletions.
 */
TEST(a_read_past_many_deleted_rows_starts_a_merge)
{
    open_store("a.db");
    struct file *f = store->context;
    save_many("a", STORE_TABLE_ROW, 0, 2001, (mesh_bytes){filler, 1});
    save_many("a", STORE_TABLE_ROW, 0, 2000, (mesh_bytes){NULL, 0});
    assert_int_equal(read_rows("a", 0, 10), 1);
    pthread_mutex_lock(&f->lock);
    while (f->busy)
        pthread_cond_wait(&f->changed, &f->lock);
    const uint64_t unmerged = f->active->last;
    pthread_mutex_unlock(&f->lock);
    assert_int_equal(unmerged, 0);
    store_close(store, LONG_MS);
}

/* ---- Space ---- */

static uint64_t size_of(const char *name)
{
    struct stat s;
    assert_int_equal(stat(folder_path(name), &s), 0);
    return (uint64_t)s.st_size;
}

static void assert_shrinks(void)
{
    assert_true(size_of("a.db") > LARGE_BYTES);
    settle();
    assert_in_range(size_of("a.db"), 0, EMPTY_BYTES);
}

TEST(an_upgraded_store_returns_space_while_it_is_open)
{
    folder_copy_vector("2.db", "a.db");
    database_sweep_bytes = 50000;
    open_store("a.db");
    for (int way = 0; way < 3; way++) { /* a state shrinks, is forgotten, or is deleted with its process */
        save_state("a", filler, LARGE_BYTES);
        settle();
        if (way < 2)
            save_state("a", way == 0 ? filler : NULL, way == 0);
        else
            save("a", 0, NULL, 0);
        assert_shrinks();
    }
    /* The rows are deleted by a range, by a new generation, by a forget, or with their process. */
    for (int way = 0; way < 4; way++) {
        save_many("a", STORE_TABLE_ROW, 0, 400, (mesh_bytes){filler, way % 2 == 0 ? 500 : 600});
        settle();
        if (way == 0)
            delete_range("a", 1, 400);
        else
            save("a", way == 1 ? 2 : 0, &(struct store_row){.part = STORE_STATE}, way < 3);
        assert_shrinks();
    }
    store_close(store, LONG_MS);
}

TEST(a_backup_and_a_restart_finish_the_deletion)
{
    database_sweep_bytes = 0;
    open_store("a.db");
    save_many("a", STORE_TABLE_ROW, 0, 10, (mesh_bytes){filler, LARGE_BYTES});
    settle();
    save_state("a", NULL, 0);
    assert_int_equal(store_copy(store, folder_path("b.db"), &(mesh_reason){""}), MESH_OK);
    assert_in_range(size_of("b.db"), 0, EMPTY_BYTES);
    store_close(store, LONG_MS);
    assert_in_range(size_of("a.db.journal"), 0, EMPTY_BYTES);
    assert_true(size_of("a.db") > UINT64_C(10) * LARGE_BYTES);
    database_sweep_bytes = LARGE_BYTES;
    open_store("a.db");
    settle();
    assert_in_range(size_of("a.db"), 0, EMPTY_BYTES);
    store_close(store, LONG_MS);
}

/* ---- Damage ---- */

static void edit_database(const char *statements)
{
    sqlite3 *db;
    assert_int_equal(sqlite_open(folder_path("a.db"), SQLITE_OPEN_READWRITE, &db, &(store_reason){0}), MESH_OK);
    assert_int_equal(sqlite_run(db, statements), SQLITE_OK);
    sqlite3_close(db);
}

enum { SMALL_ROWS = 100, LARGE_ROWS = 10, HOLE_ROWS = 5, LIVE_ROWS = SMALL_ROWS + LARGE_ROWS - HOLE_ROWS };

/*
 * Makes kept.db with a tag, and with a table that has a hole (a deleted range that is not swept yet). A page holds at
 * most 20 of the table's rows.
 */
static void make_table(void)
{
    database_sweep_bytes = 0;
    open_store("kept.db");
    save_many("a", STORE_TABLE_ROW, 0, SMALL_ROWS, (mesh_bytes){filler, 200});
    save_many("a", STORE_TABLE_ROW, SMALL_ROWS, LARGE_ROWS, (mesh_bytes){filler, 1000});
    save("a", 1, &(struct store_row){STORE_TAG, {"g", 1}, {"v", 1}, 0}, 1);
    settle();
    delete_range("a", 1, 1 + HOLE_ROWS);
    store_close(store, LONG_MS);
}

static void restore_table(void)
{
    folder_copy(folder_path("kept.db"), folder_path("a.db"));
    unlink(folder_path("a.db.journal"));
}

static void count_tagged(void *context, const struct store_tagged *found)
{
    assert_true(bytes_equal_text(found->id, "a") && bytes_equal_text(found->value, "v"));
    ++*(uint64_t *)context;
}

static uint64_t find_tagged(void)
{
    const struct store_id of = step_id("");
    const struct store_tag_query query = {of.capability, of.module, {"g", 1}, .limit = 9};
    uint64_t count = 0;
    return store_find_tagged(store, &query, count_tagged, &count) == MESH_OK ? count : UINT64_MAX;
}

/* Rescues a.db, and opens the new store. Returns the number of rows and commits that are reported as damaged. */
static uint64_t rescue(void)
{
    struct store_rescued found;
    mesh_reason why = {""};
    unlink(folder_path("new.db"));
    unlink(folder_path("new.db.journal"));
    if (store_rescue(folder_path("a.db"), folder_path("new.db"), &found, &why) != MESH_OK)
        fail_msg("%s", why.text);
    open_store("new.db");
    return found.damaged_rows + found.damaged_commits;
}

/* The edits simulate a record that was damaged in memory, before its page was written. */
TEST(a_damaged_record_is_not_served)
{
    static const struct {
        const char *edit;
        uint64_t rescued_rows;
    } cases[] = {
        {"UPDATE items SET value=x'00' WHERE number=1 AND key=x'00000020'", LIVE_ROWS - 1},
        {"UPDATE large_items SET value=x'00' WHERE n=1", LIVE_ROWS - 1},
        {"UPDATE items SET value=x'0000000000000009' WHERE number=0", LIVE_ROWS},
        {"UPDATE tables SET count=7", LIVE_ROWS},
        {"UPDATE holes SET stop=x'00000009'", LIVE_ROWS + HOLE_ROWS},
        {"UPDATE states SET value=x'0900000000000000' WHERE part=11", LIVE_ROWS},
        {"UPDATE states SET value=x'0900000000000000' WHERE part=12", LIVE_ROWS},
    };
    make_table();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        restore_table();
        edit_database(cases[i].edit);
        open_store("a.db");
        const uint64_t read = read_rows("a", 0, 1000), count = count_rows("a"), tagged = find_tagged();
        assert_true(read == UINT64_MAX || count == UINT64_MAX || tagged == UINT64_MAX);
        assert_true((read == UINT64_MAX || read == LIVE_ROWS) && (count == UINT64_MAX || count == LIVE_ROWS));
        store_close(store, LONG_MS);
        assert_int_equal(rescue(), 1);
        assert_int_equal(read_rows("a", 0, 1000), cases[i].rescued_rows);
        assert_int_equal(count_rows("a"), cases[i].rescued_rows);
        assert_int_equal(find_tagged(), 1);
        store_close(store, LONG_MS);
    }
}

TEST(a_lost_page_costs_a_table_only_the_rows_on_it)
{
    make_table();
    for (uint32_t page = 1; page <= size_of("kept.db") / VFS_PAGE_BYTES; page++) {
        restore_table();
        FILE *file = fopen(folder_path("a.db"), "r+b");
        assert_int_equal(pwrite(fileno(file), filler, VFS_PAGE_BYTES, (off_t)(page - 1) * VFS_PAGE_BYTES),
                         VFS_PAGE_BYTES);
        fclose(file);
        const uint64_t damaged = rescue(), read = read_rows("a", 0, 1000);
        assert_in_range(read, LIVE_ROWS - 20, LIVE_ROWS + (page == DATABASE_ROOT_HOLES ? HOLE_ROWS : 0));
        assert_true(read == LIVE_ROWS || damaged > 0);
        assert_int_equal(count_rows("a"), read);
        assert_int_equal(find_tagged(), page != DATABASE_ROOT_STATES);
        store_close(store, LONG_MS);
    }
}

/*
 * Damages the store of make_table with an SQL statement, and starts a node on it, so that the test can read the node's
 * log.
 */
static mesh_node *start_damaged(const char *statement, uint64_t sweep_bytes, mesh_store **opened)
{
    make_table();
    restore_table();
    edit_database(statement);
    database_sweep_bytes = sweep_bytes;
    assert_int_equal(mesh_store_open(folder_path("a.db"), opened, NULL), MESH_OK);
    mesh_node *node = new_node((mesh_node_options){.store = *opened, .workers = 1, .log = logged_sink});
    store = store_of(*opened);
    return node;
}

TEST(a_failed_sweep_is_logged_and_stops_no_merge)
{
    mesh_store *opened = NULL;
    mesh_node *node = start_damaged("UPDATE holes SET sum=0", 1, &opened);
    save_state("b", filler, 1);
    settle();
    assert_logged("WARN store cannot free the space of deleted rows why=*wrong checksum*");
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(mesh_store_close(opened), MESH_OK);
}

TEST(a_failed_merge_is_logged_and_loses_nothing)
{
    mesh_store *opened = NULL;
    mesh_node *node = start_damaged("UPDATE tables SET sum=~sum", 0, &opened);
    save_many("a", STORE_TABLE_ROW, 500, 1, (mesh_bytes){filler, 1});
    assert_int_equal(store_settle(store, &(mesh_reason){""}), MESH_ESYSTEM);
    assert_logged("WARN store cannot merge its journal why=*wrong checksum*");
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(mesh_store_close(opened), MESH_ESYSTEM);
    edit_database("UPDATE tables SET sum=~sum");
    open_store("a.db");
    settle();
    assert_int_equal(count_rows("a"), LIVE_ROWS + 1);
    store_close(store, LONG_MS);
}
