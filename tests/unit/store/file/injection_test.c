/* Fault injection for the file store. A fixed workload creates a store, commits, merges, makes a backup, closes and
 * reopens. Its n-th write, truncation or sync fails, either once or from then on. Each operation must succeed or say
 * which file failed, and the store must then open with every answered save, also after a power cut.
 *
 * The long form tries every n. The short form tries a sample, which SEED=n changes. */
#include <inttypes.h>
#include <malloc.h>
#include <unistd.h>

#include "support/check.h"
#include "support/rounds.h"
#include "support/store/disk.h"
#include "support/store/folder.h"
#include "unit/store/file/workload.h"

enum { SAVES_PER_RUN = SAVES_PER_MERGE + 2, RUNS = 2 };

struct outcome {
    size_t answered;
    size_t backed_up; /* the number of saves before the backup; 0 if the backup has failed */
};

/* Returns whether an operation has succeeded, and checks its explanation otherwise. */
static bool succeeded(int error, const store_reason *why)
{
    if (error != MESH_OK &&
        (error != MESH_ESYSTEM || strstr(why->text, folder_path("")) == NULL || strstr(why->text, "rescue") != NULL))
        fail_msg("%serror %d: %s", story, error, why->text);
    return error == MESH_OK;
}

static void run_program(struct outcome *o, bool backs_up)
{
    void *f = NULL;
    store_reason why = {0};
    if (!succeeded(file_engine.open(folder_path("a.db"), &f, &why), &why))
        return;
    await_merge(f);
    o->answered = count_saves(f, o->answered);
    for (int i = 0; i < SAVES_PER_RUN && succeeded(try_save_nth(f, o->answered, &why), &why); i++)
        o->answered++;
    if (backs_up && succeeded(file_copy(f, folder_path("a.backup"), &why), &why))
        o->backed_up = o->answered;
    else if (backs_up)
        assert_int_not_equal(access(folder_path("a.backup"), F_OK), 0);
    assert_int_equal(count_saves(f, o->answered), o->answered);
    file_engine.close(f);
}

static void assert_saves(const char *name, size_t promised)
{
    if (!is_new_image(name, promised))
        return;
    disk_stop_recording();
    struct file *f = open_store(name);
    count_saves(f, promised);
    file_engine.close(f);
}

/*
 * Runs the workload with `failures` failures after n disk operations. Returns false if it has ended before the first
 * one.
 */
static bool fail_nth(uint32_t n, uint32_t failures)
{
    struct outcome o = {0};
    journal_shrink_bytes = 0;
    disk_restart(&(struct history){0}, 0, HISTORY_CUT_ALL);
    snprintf(story, sizeof story, "%s after %" PRIu32 ": ", failures == 1 ? "one failure" : "failures", n);
    disk.spared = n;
    disk.any_fails = failures;
    for (int i = 0; i < RUNS; i++)
        run_program(&o, i == 0);
    const bool has_failed = disk.any_fails != failures;
    disk.any_fails = 0;
    if (failures == 1) /* a single failure may spoil at most one run */
        assert_true(o.answered >= (RUNS - 1) * (size_t)SAVES_PER_RUN);
    if (!has_failed)
        assert_true(o.answered == RUNS * (size_t)SAVES_PER_RUN && o.backed_up == SAVES_PER_RUN);
    struct history h = disk_take_history();
    const uint64_t crashes[] = {HISTORY_KILL, HISTORY_CUT_ALL, draw() + 1};
    for (size_t i = 0; i < sizeof crashes / sizeof *crashes; i++) {
        disk_restart(&h, h.count, crashes[i]);
        assert_saves("a.db", o.answered);
        if (o.backed_up > 0)
            assert_saves("a.backup", o.backed_up);
    }
    history_fini(&h);
    return has_failed;
}

static void fail_each(uint32_t failures)
{
    const uint32_t stride = (uint32_t)rounds_of(29, 1);
    uint32_t n = (uint32_t)(draw() % stride);
    while (fail_nth(n, failures))
        n += stride;
    assert_true(n > 200);
}

FIXTURE(set_up, folder_remove)

TEST(each_write_or_sync_fails_once)
{
    fail_each(1);
}

TEST(the_disk_fails_from_each_write_or_sync_on)
{
    fail_each(UINT32_MAX);
}

/* ---- Upgrades ---- */

static int format_of(const char *name)
{
    uint8_t head[64];
    FILE *file = fopen(folder_path(name), "rb");
    assert_non_null(file);
    assert_int_equal(fread(head, sizeof head, 1, file), 1);
    fclose(file);
    return head[63];
}

static void lay_out_older_store(void)
{
    disk_restart(&(struct history){0}, 0, HISTORY_CUT_ALL);
    folder_copy_vector("2-killed.db", "a.db");
    has_old_saves = true;
    disk_reset();
}

/*
 * Runs an upgrade with `failures` failures after n disk operations. Returns false if it has ended before the first one.
 */
static bool fail_nth_of_upgrade(uint32_t n, uint32_t failures)
{
    void *f = NULL;
    store_reason why = {0};
    lay_out_older_store();
    snprintf(story, sizeof story, "%" PRIu32 " failures of an upgrade after %" PRIu32 ": ", failures, n);
    disk.spared = n;
    disk.any_fails = failures;
    if (succeeded(file_engine.open(folder_path("a.db"), &f, &why), &why))
        file_engine.close(f);
    const bool has_failed = disk.any_fails != failures;
    disk.any_fails = 0;
    assert_true(format_of("a.db.journal") <= format_of("a.db"));
    assert_int_not_equal(access(folder_path("a.db" DATABASE_UPGRADE_SUFFIX), F_OK), 0);
    struct history h = disk_take_history();
    const uint64_t crashes[] = {HISTORY_KILL, draw() + 1};
    for (size_t i = 0; i < sizeof crashes / sizeof *crashes; i++) {
        disk_restart(&h, h.count, crashes[i]);
        assert_saves("a.db", 0);
    }
    history_fini(&h);
    return has_failed;
}

TEST(each_write_or_sync_of_an_upgrade_fails)
{
    const uint32_t stride = (uint32_t)rounds_of(29, 1);
    uint32_t n = (uint32_t)(draw() % stride);
    while (fail_nth_of_upgrade(n, 1) && fail_nth_of_upgrade(n, UINT32_MAX))
        n += stride;
    assert_true(n > 100);
}

TEST(an_upgrade_on_a_full_disk_says_what_it_needs)
{
    void *f = NULL;
    store_reason why = {0};
    lay_out_older_store();
    disk.full = true;
    assert_int_equal(file_engine.open(folder_path("a.db"), &f, &why), MESH_ESYSTEM);
    assert_non_null(strstr(why.text, "the disk is full"));
    assert_non_null(strstr(why.text, "Upgrading a.db needs about 32 MB"));
    assert_true(format_of("a.db") == 2 && format_of("a.db.journal") == 2);
    disk.full = false;
    assert_saves("a.db", 0);
}

TEST(the_name_of_a_store_is_not_taken_for_damage)
{
    void *f = NULL;
    store_reason why = {0};
    disk_restart(&(struct history){0}, 0, HISTORY_CUT_ALL);
    folder_copy_vector("2-killed.db", "mesh rescue.db");
    disk_reset();
    disk.full = true;
    assert_int_equal(file_engine.open(folder_path("mesh rescue.db"), &f, &why), MESH_ESYSTEM);
    disk.full = false;
    assert_non_null(strstr(why.text, "Upgrading mesh rescue.db needs about"));
    assert_int_equal(why.cause, STORE_CAUSE_SPACE);
}

int main(void)
{
    mallopt(M_MMAP_THRESHOLD, 1 << 20); /* otherwise calloc clears megabytes each time a store is opened */
    mallopt(M_TRIM_THRESHOLD, 64 << 20);
    disk_install();
    return cases_run(NULL, NULL);
}
