/* Tests that the file store paces the writes of its merges. This program replaces sync_file_range to observe that. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "store/file/file.h"
#include "store/file/sqlite/vfs.h"
#include "support/check.h"
#include "support/fixtures/files.h"
#include "support/store/disk.h"
#include "support/store/folder.h"
#include "support/store/steps.h"

enum { LONG_MS = 60000, STATES = 4 };

enum target { TABLE, TABLE_WAL, OTHER, TARGETS };

static char large[VFS_PACE_BYTES];

/* The calls of sync_file_range for each file. The merge thread updates them, and file_settle waits for that thread. */
static struct {
    int calls[TARGETS];
    int errors[TARGETS]; /* the errno with which the next call fails, or 0 */
} paces;

static bool is_file(int fd, const char *name)
{
    struct stat open_file, named;
    return fstat(fd, &open_file) == 0 && stat(folder_path(name), &named) == 0 && open_file.st_ino == named.st_ino;
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the C library's names are reserved */
__attribute__((visibility("default"))) int sync_file_range(int fd, off_t offset, off_t count, unsigned flags)
{
    const enum target target = is_file(fd, "a.db") ? TABLE : is_file(fd, "a.db-wal") ? TABLE_WAL : OTHER;
    (void)offset, (void)count, (void)flags;
    paces.calls[target]++;
    errno = paces.errors[target];
    paces.errors[target] = 0;
    return errno != 0 ? -1 : 0;
}

/* Opens a new store, and leaves several large states in its journal. */
static struct file *open_and_commit(void)
{
    struct file *file = NULL;
    store_reason why;
    memset(&paces, 0, sizeof paces);
    disk_reset();
    assert_int_equal(file_engine.open(folder_path("a.db"), (void **)&file, &why), MESH_OK);
    for (int i = 0; i < STATES; i++) {
        const struct store_row row = {.part = STORE_STATE, .value = {large, sizeof large}};
        const char id[] = {(char)('a' + i), '\0'};
        struct store_save save = {.of = step_id(id), .version = {1, 1}, .rows = &row, .row_count = 1};
        assert_int_equal(file_engine.commit(file, &save, false, &why), MESH_OK);
    }
    return file;
}

static void add_size(void *context, const struct store_row *row)
{
    *(size_t *)context += row->value.len;
}

static void expect_states_after_a_power_cut(void)
{
    struct store *store = NULL;
    size_t bytes = 0;
    disk_copy_crashed(HISTORY_CUT_ALL);
    assert_int_equal(store_open(folder_path("b.db"), &store, &(mesh_reason){""}), MESH_OK);
    for (int i = 0; i < STATES; i++) {
        const char id[] = {(char)('a' + i), '\0'};
        const struct store_id of = step_id(id);
        assert_int_equal(store_load(store, &of, &(struct store_version){0}, add_size, &bytes), MESH_OK);
    }
    assert_int_equal(bytes, STATES * sizeof large);
    store_close(store, LONG_MS);
}

FIXTURE(folder_make, folder_remove)

TEST(a_merge_paces_both_files_of_the_table)
{
    const int descriptors = count_descriptors();
    struct file *file = open_and_commit();
    assert_int_equal(file_settle(file, &(store_reason){0}), MESH_OK);
    assert_int_equal(paces.calls[TABLE_WAL], STATES);
    assert_int_equal(paces.calls[TABLE], STATES);
    assert_int_equal(paces.calls[OTHER], 0); /* the journal is not paced, because replies wait for it */
    file_engine.close(file);
    assert_int_equal(count_descriptors(), descriptors);
}

TEST(a_system_without_the_call_merges_unpaced)
{
    static const int errors[] = {ENOSYS, EINVAL, ESPIPE, EOPNOTSUPP, EPERM};
    for (size_t i = 0; i < sizeof errors / sizeof *errors; i++) {
        assert_true(folder_remove(state) == 0 && folder_make(state) == 0);
        struct file *file = open_and_commit();
        paces.errors[TABLE] = paces.errors[TABLE_WAL] = errors[i];
        assert_int_equal(file_settle(file, &(store_reason){0}), MESH_OK);
        assert_true(paces.calls[TABLE] == 1 && paces.calls[TABLE_WAL] == 1);
        file_engine.close(file);
    }
}

TEST(an_error_fails_the_merge)
{
    store_reason why = {0};
    struct file *file = open_and_commit();
    paces.errors[TABLE_WAL] = ENOSPC;
    assert_int_equal(file_settle(file, &why), MESH_ESYSTEM);
    assert_non_null(strstr(why.text, "disk is full"));
    file_engine.close(file); /* closing repeats the merge */
    expect_states_after_a_power_cut();
}

TEST(an_error_leaves_the_checkpoint_unfinished)
{
    struct stat wal;
    struct file *file = open_and_commit();
    paces.errors[TABLE] = EIO;
    assert_int_equal(file_settle(file, &(store_reason){0}), MESH_OK);
    assert_int_equal(paces.calls[TABLE], 1);
    assert_int_equal(stat(folder_path("a.db-wal"), &wal), 0);
    assert_true((size_t)wal.st_size > STATES * sizeof large);
    expect_states_after_a_power_cut();
    file_engine.close(file);
}

int main(void)
{
    file_idle_ms = UINT32_MAX; /* only the test begins a merge */
    disk_install();
    return cases_run(NULL, NULL);
}
