/* The saves of the file store's crash and fault tests (see workload.h). */
#include "unit/store/file/workload.h"

#include <sqlite3.h>
#include <unistd.h>

#include "store/file/database/database.h"
#include "support/check.h"
#include "support/store/disk.h"
#include "support/store/folder.h"
#include "support/store/steps.h"

enum { IMAGE_SLOTS = 1 << 14 };

static uint64_t seed;
/* The checksums that is_new_image has seen; a newer one may replace an older one, and 0 is a free slot. */
static uint64_t images[IMAGE_SLOTS];
char story[256];
bool has_old_saves, keeps_format;
size_t forked_at;

int set_up(void **state)
{
    file_merge_bytes = (size_t)SAVES_PER_MERGE * VALUE_BYTES;
    journal_preallocate_bytes = 1; /* preallocation then takes a single write */
    journal_checkpoint_frames = 6;
    const char *given = getenv("SEED");
    seed = given != NULL ? strtoull(given, NULL, 10) : 1;
    story[0] = '\0';
    memset(images, 0, sizeof images);
    has_old_saves = keeps_format = false;
    database_sweep_bytes = 1; /* each sweep then deletes a single row */
    journal_shrink_bytes = UINT64_MAX;
    forked_at = SIZE_MAX;
    const int error = folder_make(state);
    disk_reset();
    return error;
}

uint64_t draw(void)
{
    seed = seed * 6364136223846793005 + 1442695040888963407;
    return seed >> 33;
}

struct file *open_store(const char *name)
{
    void *f = NULL;
    store_reason why = {0};
    const bool may_fail = disk.sync_fails + disk.write_fails > 0;
    int error = (keeps_format ? file_engine.open_existing : file_engine.open)(folder_path(name), &f, &why);
    if (error && may_fail)
        error = file_engine.open(folder_path(name), &f, &why);
    if (error)
        fail_msg("%s%s", story, why.text);
    return f;
}

static void fill_value(char value[VALUE_BYTES], size_t n)
{
    for (size_t i = 0; i < VALUE_BYTES; i++)
        value[i] = (char)((n + 1) * (i + 7) + (n >= forked_at));
}

void await_merge(struct file *f)
{
    pthread_mutex_lock(&f->lock);
    while (f->busy && f->why.text[0] == '\0')
        pthread_cond_wait(&f->changed, &f->lock);
    pthread_mutex_unlock(&f->lock);
}

/* ---- The process with a table. Its large value is a row, and its state is only the beginning of that. ---- */

enum { WITH_TABLE = 1, SMALL_BYTES = 16 };

static bool has_table(size_t n)
{
    return n % IDS == WITH_TABLE && !keeps_format;
}

/* A generation lasts for two saves: the first adds the keys a, b and c, and the second leaves c and d. */
static void add_table_rows(struct store_save *save, struct store_row *rows, size_t n)
{
    const mesh_bytes large = rows[0].value, small = {large.data, SMALL_BYTES};
    const bool first = n / IDS % 2 == 0;
    rows[0].value = small;
    rows[1] = (struct store_row){STORE_TAG, {"tag", 3}, small, 0};
    rows[2] = (struct store_row){STORE_TABLE_ROW, {first ? "t\0a" : "t\0d", 3}, large, 0};
    rows[3] = first ? (struct store_row){STORE_TABLE_ROW, {"t\0b", 3}, small, 0}
                    : (struct store_row){STORE_TABLE_RANGE, {"t\0", 2}, {"t\0c", 3}, 0};
    rows[4] = (struct store_row){STORE_TABLE_ROW, {"t\0c", 3}, small, 0};
    save->row_count = 5;
    save->generation = n / IDS / 2 + 1;
}

struct table_check {
    const char *value;
    char keys[8];
    size_t count;
};

static void check_row(void *context, mesh_bytes key, mesh_bytes value)
{
    struct table_check *check = context;
    assert_true(key.len == 1 && check->count + 1 < sizeof check->keys);
    const char letter = check->keys[check->count++] = *(const char *)key.data;
    assert_int_equal(value.len, letter == 'a' || letter == 'd' ? VALUE_BYTES : SMALL_BYTES);
    assert_memory_equal(value.data, check->value, value.len);
}

static void check_tagged(void *context, const struct store_tagged *found)
{
    struct table_check *check = context;
    assert_true(bytes_equal(found->value, (mesh_bytes){check->value, SMALL_BYTES}) && bytes_equal_text(found->id, "1"));
    check->count++;
}

/* Checks the table and the tag of the process after it has been saved `saves` times, the last time with `value`. */
static void check_table(struct file *f, size_t saves, const char *value)
{
    const struct store_table table = {step_id("1"), (saves + 1) / 2 + (saves == 0), {"t", 1}};
    const struct store_table_query rows = {table, .limit = 9, .limit_bytes = SIZE_MAX};
    const struct store_tag_query tags = {table.of.capability, table.of.module, {"tag", 3}, .limit = 9};
    struct table_check read = {.value = value}, tagged = read;
    struct store_version version;
    store_reason why = {0};
    uint64_t count = 0;
    if (file_read_table(f, &rows, &version, check_row, &read, &why) != MESH_OK ||
        file_count_table(f, &(struct store_count_query){.table = table}, &version, &count, &why) != MESH_OK ||
        file_find_tagged(f, &tags, check_tagged, &tagged, &why) != MESH_OK)
        fail_msg("%s%s", story, why.text);
    if (strcmp(read.keys, saves == 0       ? ""
                          : saves % 2 == 1 ? "abc"
                                           : "cd") != 0 ||
        count != read.count || tagged.count != (saves > 0))
        fail_msg("%safter %zu saves, the keys are \"%s\", or a count is wrong", story, saves, read.keys);
}

/* ---- Saves ---- */

int try_save_nth(struct file *f, size_t n, store_reason *why)
{
    char id[] = {(char)('0' + n % IDS), '\0'}, value[VALUE_BYTES];
    fill_value(value, n);
    struct store_row rows[5] = {{.part = STORE_STATE, .value = {value, sizeof value}}};
    struct store_save save = {.of = step_id(id),
                              .expected = step_version(n / IDS),
                              .version = step_version(n / IDS + 1),
                              .rows = rows,
                              .row_count = 1};
    if (has_table(n))
        add_table_rows(&save, rows, n);
    for (int tries = 1; file_commit(f, &save, tries > 1, why) != MESH_OK; tries++)
        if (tries == TRIES)
            return MESH_ESYSTEM;
    assert_int_equal(save.outcome, MESH_OK);
    await_merge(f);
    disk_promise(n + 1);
    return MESH_OK;
}

void save_nth(struct file *f, size_t n)
{
    store_reason why = {0};
    if (try_save_nth(f, n, &why) != MESH_OK)
        fail_msg("%s%s", story, why.text);
}

static void keep_value(void *context, const struct store_row *row)
{
    assert_in_range(row->value.len, 1, VALUE_BYTES);
    if (row->part == STORE_STATE)
        memcpy(context, row->value.data, row->value.len);
}

/* Loads a process's state into `value`, and returns the count of its version. */
static size_t load(struct file *f, const char *id, char value[VALUE_BYTES])
{
    const struct store_id of = step_id(id);
    struct store_version version;
    store_reason why = {0};
    if (file_load(f, &of, STORE_MARKS_LOADED, &version, keep_value, value, &why) != MESH_OK)
        fail_msg("%s%s", story, why.text);
    return version.count;
}

size_t count_saves(struct file *f, size_t promised)
{
    char value[VALUE_BYTES], expected[VALUE_BYTES];
    size_t counts[IDS], all = 0;
    for (size_t i = 0; i < IDS; i++) {
        all += counts[i] = load(f, (char[]){(char)('0' + i), '\0'}, value);
        fill_value(expected, (counts[i] - 1) * IDS + i);
        if (counts[i] > 0)
            assert_memory_equal(value, expected, has_table(i) ? SMALL_BYTES : VALUE_BYTES);
        if (has_table(i))
            check_table(f, counts[i], expected);
    }
    if (all < promised)
        fail_msg("%s%zu of %zu saves are left", story, all, promised);
    for (size_t i = 0; i < IDS; i++)
        assert_int_equal(counts[i], (all + IDS - 1 - i) / IDS);
    if (has_old_saves) {
        assert_int_equal(load(f, "table", value), 1);
        assert_int_equal(load(f, "both", value), 2);
        assert_int_equal(load(f, "journal", value), 1);
        assert_int_equal(load(f, "gone", value), 0);
    }
    return all;
}

bool is_new_image(const char *name, size_t promised)
{
    const uint64_t sum = disk_checksum(name) + promised;
    const bool is_new = sum == 0 || images[sum % IMAGE_SLOTS] != sum;
    images[sum % IMAGE_SLOTS] = sum;
    return is_new;
}

struct history run(size_t promised, size_t saves)
{
    struct file *f = open_store("a.db");
    await_merge(f);
    const size_t found = count_saves(f, promised);
    disk_promise(found);
    for (size_t n = found; n < found + saves; n++)
        save_nth(f, n);
    file_engine.close(f);
    return disk_take_history();
}

static int expect_ok(void *context, int columns, char **values, char **names)
{
    (void)context;
    (void)names;
    return columns != 1 || strcmp(values[0], "ok") != 0;
}

void check_integrity(const char *name)
{
    sqlite3 *db = NULL;
    if (access(folder_path(name), F_OK) != 0)
        return;
    if (sqlite3_open(folder_path(name), &db) != SQLITE_OK ||
        sqlite3_exec(db, "PRAGMA integrity_check", expect_ok, NULL, NULL) != SQLITE_OK)
        fail_msg("%s%s: %s", story, name, sqlite3_errmsg(db));
    assert_int_equal(sqlite3_close(db), SQLITE_OK);
}
