/* Test helpers that save, load and check a store. */
#include "support/store/steps.h"

#include "support/check.h"

struct store *step_open_store(const char *address)
{
    struct store *store = NULL;
    mesh_reason why = {""};
    if (store_open(address, &store, &why) != MESH_OK)
        fail_msg("%s", why.text);
    return store;
}

struct store_id step_id(const char *id)
{
    return (struct store_id){mesh_str("cap"), mesh_str("Mod"), mesh_str(id)};
}

struct store_version step_version(uint64_t count)
{
    return (struct store_version){count, count != 0};
}

static void step_done(struct store_save *save, int outcome)
{
    struct store_step *step = (struct store_step *)save;
    step->outcome = outcome;
    sem_post(&step->done);
}

void step_check(struct store *store)
{
    const char *violated = store_check(store);
    if (violated == NULL)
        return;
    fprintf(stderr, "invariant violated: %s\n", violated);
    abort(); /* cmocka's failures work in the main thread only */
}

void step_begin_save(struct store *store, struct store_step *step)
{
    step->save.done = step_done;
    sem_init(&step->done, 0, 0);
    store_put(store, &step->save);
    step_check(store);
}

void step_begin(struct store *store, struct store_step *step, const char *id, uint64_t follows, const char *value)
{
    memset(step, 0, sizeof *step);
    snprintf(step->id, sizeof step->id, "%s", id);
    snprintf(step->value, sizeof step->value, "%s", value);
    step->row = (struct store_row){.part = STORE_STATE, .value = mesh_str(step->value)};
    step->save = (struct store_save){.of = step_id(step->id),
                                     .expected = step_version(follows),
                                     .version = step_version(follows + 1),
                                     .rows = &step->row,
                                     .row_count = 1};
    step_begin_save(store, step);
}

int step_await(struct store_step *step)
{
    while (sem_wait(&step->done) != 0)
        ;
    sem_destroy(&step->done);
    return step->outcome;
}

int step_do(struct store *store, const char *id, uint64_t follows, const char *value)
{
    struct store_step step;
    step_begin(store, &step, id, follows, value);
    const int outcome = step_await(&step);
    step_check(store);
    return outcome;
}

void step_save(struct store *store, const struct store_save *save, int outcome)
{
    struct store_step step = {.save = *save};
    step_begin_save(store, &step);
    assert_int_equal(step_await(&step), outcome);
    step_check(store);
}

struct step_found {
    char value[64];
    int rows;
};

static void step_keep(void *context, const struct store_row *row)
{
    struct step_found *found = context;
    assert_int_equal(row->part, STORE_STATE);
    assert_int_equal(row->name.len, 0);
    assert_true(row->value.len < sizeof found->value);
    memcpy(found->value, row->value.data, row->value.len);
    found->rows++;
}

void step_assert(struct store *store, const char *id, uint64_t count, const char *value)
{
    const struct store_id of = step_id(id);
    struct store_version version;
    struct step_found found = {.rows = 0};
    assert_int_equal(store_load(store, &of, &version, step_keep, &found), MESH_OK);
    step_check(store);
    assert_int_equal(version.count, count);
    assert_int_equal(version.activation, count != 0);
    assert_int_equal(found.rows, count != 0);
    assert_string_equal(found.value, value);
}
