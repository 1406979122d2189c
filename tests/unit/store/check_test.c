/* Tests of store_check: it accepts a store in every normal state, and names the invariant that a corruption violates.
 */

#include "base/util/threads/wait.h"
#include "store/file/file.h"
#include "store/postgres/postgres.h"
#include "store/postgres/postgres_pool.h"
#include "support/check.h"
#include "support/store/fake.h"
#include "support/store/folder.h"
#include "support/store/steps.h"

enum { LONG_MS = 60000 };

static void assert_names(const char *violated, const char *words)
{
    if (violated == NULL || strstr(violated, words) == NULL)
        fail_msg("expected \"%s\", got \"%s\"", words, violated != NULL ? violated : "no violation");
}

/* Sets `field` to a wrong value, expects `check` to name the invariant, and repairs the field. */
#define ASSERT_CAUGHT(check, field, wrong, words)                                                                      \
    do {                                                                                                               \
        __typeof__(field) right = (field);                                                                             \
        (field) = (wrong);                                                                                             \
        const char *violated = (check);                                                                                \
        (field) = right;                                                                                               \
        assert_names(violated, words);                                                                                 \
        assert_null(check);                                                                                            \
    } while (0)

TEST(a_save_lost_from_the_queue_is_caught)
{
    struct fake f;
    struct store_step steps[3];
    fake_init(&f);
    struct store *store = fake_open(&f, false);
    fake_hold(&f, true);
    step_begin(store, &steps[0], "a", 0, "in flight");
    fake_await(&f, &f.begun, 1);
    step_begin(store, &steps[1], "b", 0, "queued");
    step_begin(store, &steps[2], "c", 0, "queued");
    ASSERT_CAUGHT(store_check(store), steps[1].save.next, NULL, "`waiting` counts");
    fake_hold(&f, false);
    for (int i = 0; i < 3; i++)
        assert_int_equal(step_await(&steps[i]), MESH_OK);
    store_close(store, LONG_MS);
    fake_fini(&f);
}

/* ---- The file store ---- */

static struct file *file; /* the engine's state of the open store */

static int open_and_expose(const char *where, void **context, store_reason *why)
{
    const int error = file_engine.open(where, context, why);
    file = *context;
    return error;
}

static struct store *open_file(size_t merge_bytes)
{
    static struct store_engine engine;
    struct store *store = NULL;
    mesh_reason why = {""};
    engine = file_engine;
    engine.open = open_and_expose;
    file_merge_bytes = merge_bytes;
    if (store_open_as(&engine, folder_path("a.db"), &store, &why) != MESH_OK)
        fail_msg("%s", why.text);
    return store;
}

static void save_reminder(struct store *store, const char *id, uint64_t follows, uint64_t due_ms)
{
    const struct store_row row = {STORE_REMINDER, mesh_str("rent"), mesh_str("pay"), due_ms};
    const struct store_save save = {.of = step_id(id),
                                    .expected = step_version(follows),
                                    .version = step_version(follows + 1),
                                    .rows = &row,
                                    .row_count = 1};
    step_save(store, &save, MESH_OK);
}

static void await_merges(void)
{
    pthread_mutex_lock(&file->lock);
    while (file->busy)
        wait_for_change(&file->changed, &file->lock, UINT64_MAX);
    pthread_mutex_unlock(&file->lock);
}

TEST_WITH(the_invariants_hold_across_merges_and_deletions, folder_make, folder_remove)
{
    struct store *store = open_file(100);
    const uint64_t merged_at_open = file->merged;
    for (int i = 0; i < 12; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i % 3);
        assert_int_equal(step_do(store, id, 0, "state"), MESH_OK);
        save_reminder(store, id, 1, 1000);
        save_reminder(store, id, 2, 2000);
        step_save(store, &(struct store_save){.of = step_id(id), .expected = step_version(3)}, MESH_OK);
        await_merges();
        step_check(store);
    }
    assert_true(file->database.merged > merged_at_open);
    store_close(store, LONG_MS);
}

TEST_WITH(wrong_bookkeeping_of_a_file_store_is_caught, folder_make, folder_remove)
{
    struct store *store = open_file(1 << 20);
    assert_int_equal(step_do(store, "a", 0, "state"), MESH_OK);
    save_reminder(store, "b", 0, 1000);
    struct unmerged *r = file->active;
    struct unmerged_process *b = r->lists.processes;
    ASSERT_CAUGHT(store_check(store), r->bytes, r->bytes - 1, "`bytes`");
    ASSERT_CAUGHT(store_check(store), r->processes.count, 3, "counts the processes");
    ASSERT_CAUGHT(store_check(store), r->last, r->last + 1, "consecutive");
    ASSERT_CAUGHT(store_check(store), r->lists.commits->next, NULL, "exactly the unmerged commits");
    ASSERT_CAUGHT(store_check(store), r->lists.dues, NULL, "due list");
    ASSERT_CAUGHT(store_check(store), r->named.count, 0, "every row is found");
    ASSERT_CAUGHT(store_check(store), b->hashed.hash, b->hashed.hash + 1, "in the hash table");
    ASSERT_CAUGHT(store_check(store), b->version.count, 7, "version cache");
    ASSERT_CAUGHT(store_check(store), file->next, file->next + 1, "next commit number");
    ASSERT_CAUGHT(store_check(store), file->journal.first, r->last, "not trimmed");
    ASSERT_CAUGHT(store_check(store), file->merged, file->merged + 1, "`merged`");
    ASSERT_CAUGHT(store_check(store), file->merging, r, "has a thread");
    ASSERT_CAUGHT(store_check(store), file->database.stale_readers, 1, "idle readers");
    store_close(store, LONG_MS);
}

/* ---- PostgreSQL, whose check needs no server ---- */

TEST(wrong_bookkeeping_of_a_postgres_store_is_caught)
{
    struct postgres p = {.lock = PTHREAD_MUTEX_INITIALIZER, .pool.idle_count = 1};
    p.writers[0].done = true;
    ASSERT_CAUGHT(postgres_engine.check(&p, true), p.writers[1].fence, 1, "ends with its connection");
    ASSERT_CAUGHT(postgres_engine.check(&p, true), p.writers[0].in_doubt, true, "in doubt");
    ASSERT_CAUGHT(postgres_engine.check(&p, true), p.pool.used_count, POSTGRES_POOL_MAX, "fit the pool");
}
