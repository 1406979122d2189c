/* Tests of the store's front end: group commit, retries, completion callbacks and closing. */
#include <stdatomic.h>

#include <mesh_test.h>

#include "base/util/alloc.h"
#include "base/util/log/log.h"
#include "store/subqueues.h"
#include "support/check.h"
#include "support/store/fake.h"
#include "support/store/steps.h"
#include "unit/store/common.h"

static void assert_state(struct fake *f, const char *id, uint64_t count, const char *value)
{
    const struct store_id of = step_id(id);
    struct store_version version;
    assert_string_equal(fake_state(f, &of, &version), value);
    assert_int_equal(version.count, count);
}

static void queued_saves_form_the_next_commit(void **state)
{
    (void)state;
    struct fake f;
    fake_init(&f);
    struct store *store = fake_open(&f, false);
    fake_hold(&f, true);
    struct store_step first, others[100];
    step_begin(store, &first, "first", 0, "a");
    fake_await(&f, &f.begun, 1);
    for (int i = 0; i < 100; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        step_begin(store, &others[i], id, 0, id);
    }
    struct store_health health;
    store_read_health(store, &health);
    assert_int_equal(health.waiting, 101);
    fake_hold(&f, false);
    assert_int_equal(step_await(&first), MESH_OK);
    for (int i = 0; i < 100; i++)
        assert_int_equal(step_await(&others[i]), MESH_OK);
    assert_int_equal(f.begun, 2);
    assert_int_equal(f.largest, 100);
    store_close(store, 1000);
    assert_state(&f, "42", 1, "42");
    fake_fini(&f);
}

static void begin_in_group(struct store *store, struct store_step *step, const char *capability, uint16_t group)
{
    *step = (struct store_step){.row = {.part = STORE_STATE, .value = mesh_str("new")}};
    snprintf(step->id, sizeof step->id, "%u", group);
    step->save = (struct store_save){
        .of = step_id(step->id), .version = step_version(1), .group = group, .rows = &step->row, .row_count = 1};
    step->save.of.capability = mesh_str(capability);
    step_begin_save(store, step);
}

/*
 * Saves of different groups share no commit. So of the saves that the store thread takes together, one is in the
 * running commit, and the others wait for later commits.
 */
static void giving_up_a_capability_spares_the_saves_of_others(void **state)
{
    (void)state;
    struct fake f;
    fake_init(&f);
    f.hold = true;
    struct store *store = fake_open(&f, true);
    struct store_step first, running, taken, spared, queued;
    begin_in_group(store, &first, "a", 1);
    fake_await(&f, &f.begun, 1);
    begin_in_group(store, &running, "b", 2);
    begin_in_group(store, &taken, "c", 3);
    begin_in_group(store, &spared, "d", 4);
    fake_set(&f, &f.fail, UINT32_MAX);
    store_give_up(store, mesh_str("a"));
    fake_hold(&f, false);
    assert_int_equal(step_await(&first), MESH_ELOST);

    fake_await(&f, &f.begun, 2);
    begin_in_group(store, &queued, "c", 5);
    store_give_up(store, mesh_str("c"));
    assert_int_equal(step_await(&taken), MESH_ELOST);
    assert_int_equal(step_await(&queued), MESH_ELOST);
    fake_set(&f, &f.fail, 0);
    assert_int_equal(step_await(&running), MESH_OK);
    assert_int_equal(step_await(&spared), MESH_OK);
    store_close(store, 1000);
    fake_fini(&f);
}

static bool has_poisoned_state(struct fake *f, const struct store_save *save)
{
    (void)f;
    return bytes_equal_text(save->rows[0].value, "poison");
}

/*
 * Commits a batch in which every `stride`th save has a permanent error, while acknowledgements are also lost. Returns
 * the number of attempts.
 */
static uint32_t commit_with_poison(int stride)
{
    enum { SAVES = 256 };
    static struct store_step first, steps[SAVES];
    struct fake f;
    fake_init(&f);
    f.is_poison = has_poisoned_state;
    struct store *store = fake_open(&f, false);
    fake_hold(&f, true);
    step_begin(store, &first, "first", 0, "a");
    fake_await(&f, &f.begun, 1);
    for (int i = 0; i < SAVES; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        step_begin(store, &steps[i], id, 0, i % stride == stride - 1 ? "poison" : "sound");
    }
    fake_set(&f, &f.lose, 3);
    fake_hold(&f, false);
    assert_int_equal(step_await(&first), MESH_OK);
    for (int i = 0; i < SAVES; i++) {
        const bool fails = i % stride == stride - 1;
        assert_int_equal(step_await(&steps[i]), fails ? MESH_ESYSTEM : MESH_OK);
        assert_state(&f, steps[i].id, !fails, fails ? "" : "sound");
    }
    mesh_reason why;
    store_read_permanent_error(store, &why);
    assert_string_equal(why.text, "poison");
    store_close(store, 1000);
    fake_fini(&f);
    return f.begun;
}

static void a_permanent_error_fails_only_its_save(void **state)
{
    (void)state;
    assert_in_range(commit_with_poison(171), 10, 40);
    assert_in_range(commit_with_poison(7), 36, 512);
    assert_in_range(commit_with_poison(1), 256, 280);
}

static void count_saved(struct store_save *save, int outcome)
{
    *(int *)(uintptr_t)save->prefetch += outcome == MESH_OK;
}

static void saves_in_subqueues_are_counted_and_join_the_next_commit(void **state)
{
    enum { SAVES = 4 * STORE_SUBQUEUES };
    static struct store_save saves[SAVES];
    static char ids[SAVES][8];
    struct fake f;
    struct store_step first;
    struct store_health health;
    int saved = 0;
    (void)state;
    fake_init(&f);
    struct store *store = fake_open(&f, false);
    fake_hold(&f, true);
    step_begin(store, &first, "first", 0, "a");
    fake_await(&f, &f.begun, 1);
    for (uint32_t i = 0; i < SAVES; i++) {
        snprintf(ids[i], sizeof ids[i], "%u", i);
        saves[i] = (struct store_save){.of = step_id(ids[i]), .prefetch = &saved, .done = count_saved};
        store_put_in_subqueue(store, i, &saves[i]);
        step_check(store);
        if (i == SAVES / 2) {
            store_read_health(store, &health);
            assert_int_equal(health.waiting, 1 + i + 1);
        }
    }
    fake_hold(&f, false);
    assert_int_equal(step_await(&first), MESH_OK);
    store_close(store, 60000);
    assert_int_equal(saved, SAVES);
    assert_int_equal(f.begun, 2);
    fake_fini(&f);
}

/*
 * The engines compare versions before a commit, so two saves of one process in the same commit would both be accepted.
 */
static void groups_share_no_commit(void **state)
{
    (void)state;
    struct fake f;
    fake_init(&f);
    struct store *store = fake_open(&f, false);
    fake_hold(&f, true);
    struct store_step first, own, edits[3];
    step_begin(store, &first, "first", 0, "a");
    fake_await(&f, &f.begun, 1);
    step_begin(store, &own, "x", 0, "own");
    const uint16_t one = store_new_group(store), groups[] = {one, one, store_new_group(store)};
    for (int i = 0; i < 3; i++) {
        edits[i].save = (struct store_save){.of = step_id(i == 1 ? "y" : "x"), .group = groups[i]};
        step_begin_save(store, &edits[i]);
    }
    fake_hold(&f, false);
    assert_int_equal(step_await(&first), MESH_OK);
    assert_int_equal(step_await(&own), MESH_OK);
    for (int i = 0; i < 3; i++)
        assert_int_equal(step_await(&edits[i]), i == 1 ? MESH_OK : MESH_ENOTSAVED);
    assert_int_equal(f.begun, 4);
    store_close(store, 1000);
    fake_fini(&f);
}

static void saves_are_accepted_or_rejected_individually(void **state)
{
    (void)state;
    struct fake f;
    fake_init(&f);
    const struct store_id stolen = step_id("stolen");
    fake_write(&f, &stolen, (struct store_version){1, 99}, mesh_str("theirs"));
    struct store *store = fake_open(&f, true);
    assert_true(store_is_shared(store));
    fake_hold(&f, true);
    struct store_step first, mine, late;
    step_begin(store, &first, "first", 0, "a");
    fake_await(&f, &f.begun, 1);
    step_begin(store, &late, "stolen", 1, "ours"); /* this save expects the version {1, 1} */
    step_begin(store, &mine, "mine", 0, "ours");
    fake_hold(&f, false);
    assert_int_equal(step_await(&first), MESH_OK);
    assert_int_equal(step_await(&late), MESH_ENOTSAVED);
    assert_int_equal(step_await(&mine), MESH_OK);
    store_close(store, 1000);
    assert_state(&f, "stolen", 1, "theirs");
    assert_state(&f, "mine", 1, "ours");
    fake_fini(&f);
}

/* ---- Failures ---- */

struct lines {
    pthread_mutex_t lock;
    char text[1024];
};

static void keep_line(void *context, const mesh_log_event *event)
{
    struct lines *lines = context;
    pthread_mutex_lock(&lines->lock);
    const size_t used = strlen(lines->text);
    snprintf(lines->text + used, sizeof lines->text - used, "%s\n", event->message);
    pthread_mutex_unlock(&lines->lock);
}

static void a_failed_commit_is_retried_and_logged(void **state)
{
    (void)state;
    struct fake f;
    fake_init(&f);
    struct lines lines = {.lock = PTHREAD_MUTEX_INITIALIZER};
    struct logger logger;
    log_init(&logger, MESH_LOG_INFO, keep_line, &lines);
    struct store *store = fake_open(&f, false);
    store_attach(store, &logger);
    fake_set(&f, &f.fail, UINT32_MAX);
    struct store_step step;
    step_begin(store, &step, "x", 0, "a");
    fake_await(&f, &f.begun, 3);
    struct store_health health;
    store_read_health(store, &health);
    assert_int_equal(health.waiting, 1);
    assert_in_range(health.failures, 2, 1000);
    assert_true(health.failing_since_ms > 0);
    assert_string_equal(health.why.text, "the test says so");
    fake_set(&f, &f.fail, 0);
    assert_int_equal(step_await(&step), MESH_OK);
    store_flush(store, 1000);
    store_read_health(store, &health);
    assert_int_equal(health.failing_since_ms, 0);
    assert_string_equal(health.why.text, "");
    assert_int_equal(health.saved, 1);
    assert_true(store_is_used(store));
    store_detach(store, &logger);
    assert_false(store_is_used(store));
    store_close(store, 1000);
    assert_string_equal(lines.text, "store write failed; retrying\nstore recovered\n");
    fake_fini(&f);
}

/*
 * The commit succeeds, but its confirmation is lost. The save must take effect only once, and be reported as
 * successful.
 */
static void a_lost_acknowledgement_is_retried(void **state)
{
    (void)state;
    struct fake f;
    fake_init(&f);
    struct store *store = fake_open(&f, true);
    fake_set(&f, &f.lose, 2);
    struct store_step step;
    step_begin(store, &step, "x", 0, "a");
    assert_int_equal(step_await(&step), MESH_OK);
    assert_int_equal(f.begun, 3);
    store_close(store, 1000);
    assert_state(&f, "x", 1, "a");
    fake_fini(&f);
}

static void saves_past_the_deadline_are_reported_lost(void **state)
{
    (void)state;
    struct fake f;
    fake_init(&f);
    struct store *store = fake_open(&f, false);
    fake_set(&f, &f.fail, UINT32_MAX);
    struct store_step first, second, third;
    step_begin(store, &first, "x", 0, "a");
    fake_await(&f, &f.begun, 1);
    step_begin(store, &second, "y", 0, "a");
    store_flush(store, 0);
    assert_int_equal(step_await(&first), MESH_ELOST);
    assert_int_equal(step_await(&second), MESH_ELOST);
    fake_set(&f, &f.fail, 0);
    step_begin(store, &third, "x", 0, "b"); /* the store still accepts saves */
    assert_int_equal(step_await(&third), MESH_OK);
    store_close(store, 1000);
    assert_state(&f, "x", 1, "b");
    assert_state(&f, "y", 0, "");
    fake_fini(&f);
}

static void close_waits_for_saves_in_flight(void **state)
{
    (void)state;
    struct fake f;
    fake_init(&f);
    struct store *store = fake_open(&f, false);
    fake_set(&f, &f.fail, 3);
    struct store_step steps[10];
    for (int i = 0; i < 10; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        step_begin(store, &steps[i], id, 0, id);
    }
    store_close(store, 60000);
    for (int i = 0; i < 10; i++)
        assert_int_equal(step_await(&steps[i]), MESH_OK);
    store_close(NULL, 0);
    fake_fini(&f);
}

/* ---- Loads ---- */

static void copy_state(void *context, const struct store_row *row)
{
    assert_int_equal(row->part, STORE_STATE);
    memcpy(context, row->value.data, row->value.len);
}

static void a_state_is_loaded_with_its_version(void **state)
{
    (void)state;
    struct fake f;
    fake_init(&f);
    struct store *store = fake_open(&f, false);
    struct store_step step;
    step_begin(store, &step, "x", 0, "abc");
    assert_int_equal(step_await(&step), MESH_OK);
    const struct store_id x = step_id("x"), nobody = step_id("nobody");
    struct store_version version;
    char text[16] = "";
    assert_int_equal(store_load(store, &x, &version, copy_state, text), MESH_OK);
    assert_string_equal(text, "abc");
    assert_int_equal(version.count, 1);
    assert_int_equal(store_load(store, &nobody, &version, copy_state, text), MESH_OK);
    assert_true(store_version_same(version, (struct store_version){0, 0}));
    fake_set(&f, &f.load_fails, 1);
    assert_int_equal(store_load(store, &x, &version, copy_state, text), MESH_ESYSTEM);
    store_close(store, 1000);
    fake_fini(&f);
}

/* ---- Many threads ---- */

enum { THREADS = 4, ROUNDS = 300 };

struct saver {
    struct store *store;
    char id[16];
    uint32_t saved;
};

static void *save_again_and_again(void *arg)
{
    struct saver *saver = arg;
    for (uint64_t i = 0; i < ROUNDS; i++) {
        struct store_step step;
        step_begin(saver->store, &step, saver->id, i, "v");
        saver->saved += step_await(&step) == MESH_OK;
    }
    return NULL;
}

static void threads_save_concurrently(void **state)
{
    (void)state;
    struct fake f;
    fake_init(&f);
    struct store *store = fake_open(&f, false);
    struct saver savers[THREADS];
    pthread_t threads[THREADS];
    for (int i = 0; i < THREADS; i++) {
        savers[i] = (struct saver){.store = store};
        snprintf(savers[i].id, sizeof savers[i].id, "%d", i);
        assert_int_equal(pthread_create(&threads[i], NULL, save_again_and_again, &savers[i]), 0);
    }
    for (int i = 0; i < THREADS; i++)
        pthread_join(threads[i], NULL);
    store_close(store, 1000);
    for (int i = 0; i < THREADS; i++) {
        assert_int_equal(savers[i].saved, ROUNDS);
        assert_state(&f, savers[i].id, ROUNDS, "v");
    }
    fake_fini(&f);
}

/* ---- In a simulation ---- */

static void a_simulation_commits_without_a_thread(void **state)
{
    (void)state;
    struct fake f;
    fake_init(&f);
    mesh_test_begin(1);
    struct store *store = fake_open(&f, false);
    fake_set(&f, &f.fail, 2);
    struct store_step steps[3];
    for (uint64_t i = 0; i < 3; i++) {
        step_begin(store, &steps[i], "x", i, "v");
        mesh_test_advance(1000);
        assert_int_equal(step_await(&steps[i]), MESH_OK);
    }
    fake_set(&f, &f.fail, UINT32_MAX);
    step_begin(store, &steps[0], "x", 3, "w");
    store_close(store, 1000);
    assert_int_equal(step_await(&steps[0]), MESH_ELOST);
    mesh_test_end();
    assert_state(&f, "x", 3, "v");
    fake_fini(&f);
}

/* ---- The conformance tests of all engines ---- */

static struct fake common_fake;

static struct store *open_fake(void)
{
    return fake_open(&common_fake, false);
}

static int make_fake(void **state)
{
    (void)state;
    fake_init(&common_fake);
    return 0;
}

static int end_fake(void **state)
{
    (void)state;
    fake_fini(&common_fake);
    return 0;
}

int main(void)
{
    common_open = open_fake;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(queued_saves_form_the_next_commit),
        cmocka_unit_test(saves_in_subqueues_are_counted_and_join_the_next_commit),
        cmocka_unit_test(groups_share_no_commit),
        cmocka_unit_test(giving_up_a_capability_spares_the_saves_of_others),
        cmocka_unit_test(a_permanent_error_fails_only_its_save),
        cmocka_unit_test(saves_are_accepted_or_rejected_individually),
        cmocka_unit_test(a_failed_commit_is_retried_and_logged),
        cmocka_unit_test(a_lost_acknowledgement_is_retried),
        cmocka_unit_test(saves_past_the_deadline_are_reported_lost),
        cmocka_unit_test(close_waits_for_saves_in_flight),
        cmocka_unit_test(a_state_is_loaded_with_its_version),
        cmocka_unit_test(threads_save_concurrently),
        cmocka_unit_test(a_simulation_commits_without_a_thread),
        COMMON_TESTS(make_fake, end_fake),
        COMMON_LIST_TESTS(make_fake, end_fake),
        COMMON_KEY_TESTS(make_fake, end_fake),
        COMMON_ROW_TESTS(make_fake, end_fake),
        COMMON_TABLE_TESTS(make_fake, end_fake),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
