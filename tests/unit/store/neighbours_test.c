/* Tests of a store that a noisy capability and a quiet one share. A test steps through the commits of the store thread,
 * and checks what each contains. */
#include <stdatomic.h>

#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/threads/wait.h"
#include "store/file/file.h"
#include "store/front.h"
#include "support/check.h"
#include "support/store/disk.h"
#include "support/store/fake.h"
#include "support/store/folder.h"
#include "support/store/steps.h"

enum { LONG_MS = 60000, BATCH = 4096, BACKLOG = 3 * BATCH };

#define AWAIT(condition)                                                                                               \
    for (const uint64_t until_ns = clock_now_ns() + LONG_MS * NS_PER_MS; !(condition); wait_ns(NS_PER_MS))             \
    assert_true(clock_now_ns() < until_ns)

static struct fake fake;
static struct store *store;
static sem_t permits; /* each permit lets one commit begin */
static _Atomic uint32_t arrivals, noisy_saved, noisy_lost;
static _Atomic bool is_open;

static struct noisy_save {
    struct store_save save;
    uint32_t id;
} backlog[BACKLOG];

static bool await_permit(struct fake *f)
{
    (void)f;
    arrivals++;
    while (!is_open && sem_wait(&permits) != 0)
        ;
    return true;
}

static void count_outcome(struct store_save *save, int outcome)
{
    (void)save;
    noisy_saved += outcome == MESH_OK;
    noisy_lost += outcome == MESH_ELOST;
}

static void put_noisy(uint32_t count, const struct store_row *row)
{
    noisy_saved = noisy_lost = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct noisy_save *s = &backlog[i];
        s->id = i;
        s->save = (struct store_save){.of = {mesh_str("noisy"), mesh_str("Mod"), {&s->id, sizeof s->id}},
                                      .version = step_version(1),
                                      .rows = row,
                                      .row_count = 1,
                                      .done = count_outcome};
        store_put(store, &s->save);
    }
}

static const struct store_row small_row = {.part = STORE_STATE, .value = {"n", 1}};

/* Lets the waiting commit run, and waits until the next one is about to begin. */
static void next_commit(void)
{
    const uint32_t before = arrivals;
    sem_post(&permits);
    AWAIT(arrivals > before);
    step_check(store);
}

/* Opens the store, and leaves its thread waiting to begin a commit with one save of the noisy capability. */
static int begin(void **state)
{
    static struct store_step first;
    (void)state;
    arrivals = 0;
    is_open = false;
    store_stall_ms = LONG_MS;
    sem_init(&permits, 0, 0);
    fake_init(&fake);
    fake.reach = await_permit;
    store = fake_open(&fake, false);
    first.save = (struct store_save){.of = {mesh_str("noisy"), mesh_str("Mod"), mesh_str("first")}};
    step_begin_save(store, &first);
    AWAIT(arrivals == 1);
    return 0;
}

static void drain(void)
{
    is_open = true;
    sem_post(&permits);
    store_flush(store, LONG_MS);
}

static int end(void **state)
{
    (void)state;
    drain();
    store_close(store, LONG_MS);
    fake_fini(&fake);
    return 0;
}

static bool is_done(struct store_step *step)
{
    int value = 0;
    return sem_getvalue(&step->done, &value) == 0 && value > 0;
}

TEST_WITH(a_quiet_save_waits_only_for_the_running_commit_and_its_own, begin, end)
{
    static struct store_step quiet;
    put_noisy(BACKLOG, &small_row);
    next_commit();
    step_begin(store, &quiet, "q", 0, "a");
    next_commit();
    assert_int_equal(noisy_saved, BATCH);
    next_commit();
    assert_true(is_done(&quiet));
    assert_int_equal(noisy_saved, BATCH);
    drain();
    assert_int_equal(noisy_saved, BACKLOG);
}

TEST_WITH(giving_up_reaches_the_saves_in_the_lanes, begin, end)
{
    static struct store_step quiet;
    put_noisy(BACKLOG, &small_row);
    step_begin(store, &quiet, "q", 0, "a");
    next_commit();
    store_give_up(store, mesh_str("noisy"));
    assert_int_equal(noisy_lost, BACKLOG);
    step_check(store);
    drain();
    assert_int_equal(step_await(&quiet), MESH_OK);
}

static _Atomic bool is_notified;

static void note_stall(struct store_watched_save *save)
{
    (void)save;
    is_notified = true;
}

static void unwatch(struct store_save *save, int outcome)
{
    (void)outcome;
    (void)store_unwatch(store, (struct store_watched_save *)save);
}

/*
 * The engines compare versions before a commit, so two saves of one process in the same commit would both be accepted.
 */
TEST_WITH(a_save_whose_owner_has_stopped_waiting_shares_no_commit_with_its_successor, begin, end)
{
    static struct store_watched_save watched = {.on_stall = note_stall};
    static struct store_step successor;
    const struct store_id of = {mesh_str("noisy"), mesh_str("Mod"), mesh_str("x")};
    put_noisy(BATCH, &small_row);
    watched.save = (struct store_save){.of = of, .done = unwatch};
    assert_true(store_put_watched(store, &watched));
    next_commit();
    pthread_mutex_lock(&store->lock);
    store_stall_ms = 0;
    pthread_mutex_unlock(&store->lock);
    AWAIT(is_notified);
    successor.save = (struct store_save){.of = of};
    step_begin_save(store, &successor);
    drain();
    assert_int_equal(fake.begun, 4);
}

/* ---- The file store ---- */

static uint64_t room(void)
{
    return file_engine.room(store->context);
}

TEST_WITH(a_noisy_capability_leaves_memory_to_others_during_a_merge, folder_make, folder_remove)
{
    enum { MEMORY = 8 << 20, SAVES = 1500 };
    static char large[8192];
    const struct store_row row = {.part = STORE_STATE, .value = {large, sizeof large}};
    uint64_t version = 0;
    store_stall_ms = LONG_MS;
    disk_reset();
    store = step_open_store(folder_path("a.db"));
    store_limit_memory(store, MEMORY);
    disk.table_hangs = true;
    assert_int_equal(step_do(store, "q", version++, "a"), MESH_OK);
    put_noisy(SAVES, &row);
    while (disk.hanging == 0)
        assert_int_equal(step_do(store, "q", version++, "a"), MESH_OK);
    for (uint32_t calm = 0, saved = 0; calm < 20; saved = noisy_saved) {
        assert_int_equal(step_do(store, "q", version++, "a"), MESH_OK);
        calm = noisy_saved == saved ? calm + 1 : 0;
    }
    const uint64_t left = room();
    const uint32_t saved = noisy_saved;
    disk.table_hangs = false;
    store_close(store, LONG_MS);
    assert_true(left > 0);
    assert_in_range(saved, SAVES / 4, SAVES - 1);
    assert_int_equal(noisy_saved, SAVES);
}

static _Atomic uint32_t checkpoints;

/*
 * Counts the saves that are followed by a checkpoint. This callback runs on the store thread, which owns the journal.
 */
static void count_checkpoint(struct store_save *save, int outcome)
{
    const struct file *f = store->context;
    checkpoints += outcome == MESH_OK && f->journal.is_checkpointed;
    (void)save;
}

/* Returns the journal's checkpoints during 12 saves of 1 MB, each of which follows a save of `neighbour`. */
static uint32_t checkpoints_beside(const char *neighbour, const char *path)
{
    static char large[1000000];
    const struct store_row row = {.part = STORE_STATE, .value = {large, sizeof large}};
    checkpoints = 0;
    store = step_open_store(folder_path(path));
    for (uint32_t i = 0; i < 24; i++) {
        const bool is_large = i % 2 == 1;
        struct store_save save = {.of = {mesh_str(is_large ? "noisy" : neighbour), mesh_str("Mod"), {&i, sizeof i}},
                                  .version = step_version(1),
                                  .rows = is_large ? &row : &small_row,
                                  .row_count = 1,
                                  .done = count_checkpoint};
        store_put(store, &save);
        store_flush(store, LONG_MS);
    }
    store_close(store, LONG_MS);
    return checkpoints;
}

/* A checkpoint blocks the store thread for about as long as all the commits that it copies have taken together. */
TEST_WITH(checkpoints_do_not_pile_up_beside_a_quiet_capability, folder_make, folder_remove)
{
    assert_in_range(checkpoints_beside("noisy", "one.db"), 2, 3);
    assert_int_equal(checkpoints_beside("quiet", "two.db"), 12);
}

int main(void)
{
    disk_install();
    return cases_run(NULL, NULL);
}
