/* `mesh rescue` copies every row that lies outside the damaged pages, invents none, and reports any loss. */
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "store/file/file.h"
#include "store/file/sqlite/sqlite.h"
#include "store/file/sqlite/vfs.h"
#include "support/check.h"
#include "support/rounds.h"
#include "support/store/folder.h"
#include "support/store/steps.h"

/* Eight small rows fit in a page, so the table has three levels. The large ones have overflow pages. */
enum { ROWS = 200, SMALL_BYTES = 440, LARGE_BYTES = 10000, TAG_BYTES = 4 };

static const char *const suffixes[] = {"", "-wal", ".journal", ".journal-wal"};

/* Replaces link(), to simulate a file system without hard links or RENAME_NOREPLACE. */
__attribute__((visibility("default"))) int link(const char *from, const char *to)
{
    (void)from;
    (void)to;
    errno = EPERM;
    return -1;
}

__attribute__((visibility("default"))) int renameat2(int oldfd, const char *old, int newfd, const char *new,
                                                     unsigned flags)
{
    if (flags == 0)
        return renameat(oldfd, old, newfd, new);
    errno = EINVAL;
    return -1;
}

static struct file *open_at(const char *name)
{
    void *f = NULL;
    store_reason why = {0};
    if (file_engine.open(folder_path(name), &f, &why) != MESH_OK)
        fail_msg("%s", why.text);
    return f;
}

static void copy_store(const char *from, const char *to)
{
    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++) {
        char source[32], target[32];
        snprintf(source, sizeof source, "%s%s", from, suffixes[i]);
        snprintf(target, sizeof target, "%s%s", to, suffixes[i]);
        folder_copy(folder_path(source), folder_path(target));
    }
}

/* Returns the value of row n. It repeats a four-byte tag that contains n, by which a test finds the row's pages. */
static mesh_bytes value_of(int n)
{
    static uint8_t value[LARGE_BYTES];
    const size_t len = n % 20 == 7 ? LARGE_BYTES : SMALL_BYTES;
    for (size_t i = 0; i < len; i += TAG_BYTES)
        memcpy(value + i, (uint8_t[]){0xfa, 0xfb, (uint8_t)n, 0xfc}, TAG_BYTES);
    return (mesh_bytes){value, len};
}

/* Returns the process of row n. Each process has two rows: its state and a reminder. */
static struct store_id id_of(int n)
{
    static char id[16];
    snprintf(id, sizeof id, "%03d", n / 2);
    return step_id(id);
}

static void save_rows(struct file *f)
{
    for (int n = 0; n < ROWS; n++) {
        const struct store_row row = n % 2 == 0 ? (struct store_row){.part = STORE_STATE, .value = value_of(n)}
                                                : (struct store_row){STORE_REMINDER, {"r", 1}, value_of(n), 1000};
        struct store_save save = {.of = id_of(n),
                                  .expected = step_version((uint64_t)n % 2),
                                  .version = step_version((uint64_t)n % 2 + 1),
                                  .rows = &row,
                                  .row_count = 1};
        assert_int_equal(file_commit(f, &save, false, &(store_reason){0}), MESH_OK);
        assert_int_equal(save.outcome, MESH_OK);
    }
}

/* Makes table.db, whose rows are only in its table, and killed.db, whose rows are only in its journal. */
static int make_stores(void **state)
{
    journal_preallocate_bytes = 0;
    journal_checkpoint_frames = 100;
    const int error = folder_make(state);
    struct file *f = open_at("table.db");
    save_rows(f);
    copy_store("table.db", "killed.db");
    file_engine.close(f);
    unlink(folder_path("table.db.journal"));
    return error;
}

FIXTURE(make_stores, folder_remove)

static long count_pages(const char *name)
{
    struct stat s;
    assert_int_equal(stat(folder_path(name), &s), 0);
    return s.st_size / VFS_PAGE_BYTES;
}

/* Overwrites a page with one byte value, and sets `hit` for each row that was at least partly on that page. */
static void destroy_page(const char *name, long index, int byte, bool hit[ROWS])
{
    uint8_t page[VFS_PAGE_BYTES];
    FILE *file = fopen(folder_path(name), "r+b");
    assert_non_null(file);
    assert_int_equal(pread(fileno(file), page, sizeof page, index * VFS_PAGE_BYTES), sizeof page);
    for (const uint8_t *p = page; p + TAG_BYTES <= page + sizeof page; p++)
        if (p[0] == 0xfa && p[1] == 0xfb && p[2] < ROWS && p[3] == 0xfc)
            hit[p[2]] = true;
    memset(page, byte, sizeof page);
    assert_int_equal(pwrite(fileno(file), page, sizeof page, index * VFS_PAGE_BYTES), sizeof page);
    fclose(file);
}

static void note_row(void *context, const struct store_row *row)
{
    bool *found = context;
    const int n = ((const uint8_t *)row->value.data)[2];
    assert_true(bytes_equal(row->value, value_of(n)));
    assert_int_equal(row->due_ms, n % 2 == 0 ? 0 : 1000);
    found[n] = true;
}

/*
 * Rescues a store, and sets `found` for each row that the new store has. Returns how much damage the rescue has
 * reported.
 */
static uint64_t rescue(const char *name, bool found[ROWS])
{
    struct store_rescued counts;
    struct store_version version;
    mesh_reason why = {""};
    if (store_rescue(folder_path(name), folder_path("new.db"), &counts, &why) != MESH_OK)
        fail_msg("%s", why.text);
    struct file *f = open_at("new.db");
    for (int n = 0; n < ROWS; n += 2) {
        const struct store_id of = id_of(n);
        assert_int_equal(file_load(f, &of, STORE_MARKS_LOADED, &version, note_row, found, &(store_reason){0}), MESH_OK);
        assert_int_equal(version.count > 0, found[n] || found[n + 1]);
    }
    file_engine.close(f);
    unlink(folder_path("new.db"));
    unlink(folder_path("new.db.journal"));
    return counts.damaged_rows + counts.damaged_commits;
}

static uint64_t assert_rescued(const char *name, const bool hit[ROWS])
{
    bool found[ROWS] = {false};
    const uint64_t damaged = rescue(name, found);
    for (int n = 0; n < ROWS; n++)
        if (!found[n] && (!hit[n] || damaged == 0))
            fail_msg("row %d is lost, %s", n, hit[n] ? "and no damage is reported" : "but it is intact");
    return damaged;
}

/* Destroys the pages up to the root, then each single page, then many at once. */
static void destroy_pages(const char *store, const char *file)
{
    copy_store(store, "a.db");
    const long pages = count_pages(file);
    bool hit[ROWS] = {false};
    assert_int_equal(assert_rescued("a.db", hit), 0);
    for (long page = 0; page < DATABASE_ROOT_STATES; page++)
        destroy_page(file, page, 0, hit);
    assert_true(assert_rescued("a.db", hit) > 0);
    for (long page = 0; page < pages; page += rounds_of(29, 1)) {
        copy_store(store, "a.db");
        memset(hit, 0, sizeof hit);
        destroy_page(file, page, page % 2 == 0 ? 0 : 2, hit); /* 2 is the first byte of an interior b-tree page */
        assert_rescued("a.db", hit);
    }
    uint64_t random = 1;
    for (int round = 0; round < rounds_of(3, 100); round++) {
        copy_store(store, "a.db");
        memset(hit, 0, sizeof hit);
        for (int i = 0; i < 2 + round % 5 * 10; i++) {
            random = random * 6364136223846793005 + 1442695040888963407;
            destroy_page(file, (long)(random >> 33) % pages, round % 2 == 0 ? 0 : (int)(random >> 60), hit);
        }
        assert_rescued("a.db", hit);
    }
}

TEST(rows_outside_damaged_pages_are_rescued)
{
    destroy_pages("table.db", "a.db");
}

TEST(commits_outside_damaged_pages_are_rescued)
{
    sqlite3 *db = NULL; /* opening and closing this connection checkpoints all pages into the main file */
    assert_int_equal(sqlite3_open_v2(folder_path("killed.db.journal"), &db, SQLITE_OPEN_READWRITE, NULL), SQLITE_OK);
    assert_int_equal(sqlite_run(db, "PRAGMA integrity_check"), SQLITE_OK);
    sqlite3_close(db);
    destroy_pages("killed.db", "a.db.journal");
}

/*
 * A free page still contains its deleted rows. Only older formats have such pages, so the test enables them with
 * PRAGMAs.
 */
TEST(deleted_rows_do_not_return)
{
    sqlite3 *db = NULL;
    bool hit[ROWS] = {false}, found[ROWS] = {false};
    assert_int_equal(sqlite_open(folder_path("table.db"), SQLITE_OPEN_READWRITE, &db, &(store_reason){0}), MESH_OK);
    assert_int_equal(sqlite_run(db, "PRAGMA auto_vacuum=INCREMENTAL; PRAGMA secure_delete=OFF;"
                                    "DELETE FROM states WHERE id>=CAST('050' AS BLOB);"
                                    "DELETE FROM large_states WHERE id>=CAST('050' AS BLOB)"),
                     SQLITE_OK);
    sqlite3_close(db);
    destroy_page("table.db", DATABASE_ROOT_STATES - 1, 0, hit);
    assert_true(rescue("table.db", found) > 0);
    for (int n = 0; n < ROWS; n++)
        assert_true(n >= ROWS / 2 ? !found[n] : found[n] || hit[n]);
}

TEST(symbolic_links_are_followed)
{
    const bool hit[ROWS] = {false};
    assert_int_equal(symlink("killed.db", folder_path("link.db")), 0);
    assert_int_equal(assert_rescued("link.db", hit), 0);
    assert_int_equal(rename(folder_path("killed.db.journal"), folder_path("elsewhere")), 0);
    assert_int_equal(rename(folder_path("killed.db.journal-wal"), folder_path("elsewhere-wal")), 0);
    assert_int_equal(symlink("elsewhere", folder_path("killed.db.journal")), 0);
    assert_int_equal(assert_rescued("link.db", hit), 0);
    file_engine.close(open_at("link.db"));
    assert_int_equal(assert_rescued("link.db", hit), 0);
}

TEST(a_journal_is_rescued_without_its_table)
{
    assert_int_equal(unlink(folder_path("killed.db")), 0);
    assert_true(assert_rescued("killed.db", (bool[ROWS]){false}) > 0);
}

TEST(the_source_is_not_overwritten)
{
    struct store_rescued counts;
    mesh_reason why;
    copy_store("killed.db", "b.db.part");
    assert_int_equal(store_rescue(folder_path("b.db.part"), folder_path("b.db"), &counts, &why), MESH_EINVAL);
    assert_int_equal(assert_rescued("b.db.part", (bool[ROWS]){false}), 0);
    assert_int_equal(unlink(folder_path("killed.db")), 0);
    assert_int_equal(store_rescue(folder_path("killed.db"), folder_path("killed.db"), &counts, &why), MESH_EINVAL);
}

TEST(an_open_store_is_not_rescued)
{
    mesh_reason why = {""};
    struct file *f = open_at("table.db");
    assert_int_equal(store_rescue(folder_path("table.db"), folder_path("new.db"), &(struct store_rescued){0}, &why),
                     MESH_ESYSTEM);
    assert_non_null(strstr(why.text, "already open"));
    file_engine.close(f);
}
