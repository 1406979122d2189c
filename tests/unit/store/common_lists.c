/* Conformance tests of the listing queries, for every store engine. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "unit/store/common.h"

enum { LONG_MS = 60000 };

/* ---- Due rows ---- */

struct heard {
    char text[512];
    struct store_due last; /* the last result, whose id points into `id` */
    char id[16];
    uint32_t count;
};

static void hear_due(void *context, const struct store_due *due)
{
    struct heard *heard = context;
    const size_t used = strlen(heard->text);
    snprintf(heard->text + used, sizeof heard->text - used, "%.*s@%d ", (int)due->of.id.len,
             (const char *)due->of.id.data, (int)due->due_ms);
    assert_in_range(due->of.id.len, 1, sizeof heard->id);
    memcpy(heard->id, due->of.id.data, due->of.id.len);
    heard->last = (struct store_due){step_id(""), due->due_ms};
    heard->last.of.id = (mesh_bytes){heard->id, due->of.id.len};
    heard->count++;
}

static void assert_due(struct store *store, const uint64_t *shards, uint64_t until_ms, const char *expected)
{
    struct heard heard = {.count = 0};
    assert_int_equal(store_list_due(store, mesh_str("cap"), shards, until_ms, NULL, hear_due, &heard), MESH_OK);
    assert_string_equal(heard.text, expected);
}

static void assert_dated_posts(struct store *store, const uint64_t *shards, const char *expected)
{
    struct heard heard = {.count = 0};
    assert_int_equal(store_list_dated_posts(store, mesh_str("cap"), shards, NULL, hear_due, &heard), MESH_OK);
    assert_string_equal(heard.text, expected);
}

static void keep_note(void *context, const struct store_row *row)
{
    if (row->part == STORE_STATE)
        *(uint64_t *)context = row->due_ms;
}

static void assert_note(struct store *store, const char *id, uint64_t expected)
{
    const struct store_id of = step_id(id);
    struct store_version version;
    uint64_t note = 0;
    assert_int_equal(store_load(store, &of, &version, keep_note, &note), MESH_OK);
    assert_int_equal(note, expected);
}

static void save_due(struct store *store, const char *id, uint16_t shard, uint64_t follows,
                     const struct store_row *rows, uint32_t count)
{
    const struct store_save save = {.of = step_id(id),
                                    .expected = step_version(follows),
                                    .version = step_version(follows + 1),
                                    .shard = shard,
                                    .rows = rows,
                                    .row_count = count};
    step_save(store, &save, MESH_OK);
}

static struct store *reopen(struct store *store, bool closes)
{
    if (!closes)
        return store;
    store_close(store, LONG_MS);
    return common_open();
}

/* Checks the listings of due rows. They must be the same whether or not the store is reopened between the steps. */
static void what_is_due(bool closes)
{
    const mesh_bytes x = mesh_str("x"), y = mesh_str("y"), v = mesh_str("v");
    /* The due_ms of a state row is only stored, and never makes it due. */
    const struct store_row state = {.part = STORE_STATE, .value = v, .due_ms = 20};
    const struct store_row two[] = {state, {STORE_REMINDER, x, v, 50}, {STORE_REMINDER, y, v, 30}};
    const struct store_row one[] = {state, {STORE_POST, x, v, 40}};
    const struct store_row sooner[] = {{STORE_REMINDER, y, v, 60}}, later[] = {{STORE_REMINDER, x, v, 55}},
                           gone[] = {{STORE_REMINDER, x, {0}, 0}}, kept[] = {{STORE_POST, x, v, 0}};
    uint64_t shards[STORE_SHARD_WORDS] = {0};
    struct store *store = common_open();
    assert_due(store, NULL, 100, "");
    save_due(store, "a", 7, 0, two, 3);
    save_due(store, "b", 4095, 0, one, 2);
    save_due(store, "c", 7, 0, &state, 1);
    store = reopen(store, closes);
    assert_note(store, "a", 20);
    assert_due(store, NULL, 29, "");
    assert_due(store, NULL, 30, "a@30 ");
    assert_due(store, NULL, 100, "a@30 b@40 ");
    assert_due(store, shards, 100, "");
    assert_dated_posts(store, NULL, "b@40 ");
    assert_dated_posts(store, shards, "");
    shards[63] = 1ULL << 63;
    assert_due(store, shards, 100, "b@40 ");
    struct heard other = {.count = 0};
    assert_int_equal(store_list_due(store, mesh_str("other"), NULL, 100, NULL, hear_due, &other), MESH_OK);
    assert_int_equal(other.count, 0);

    save_due(store, "a", 7, 1, sooner, 1);
    store = reopen(store, closes);
    assert_note(store, "a", 20);
    assert_due(store, NULL, 100, "b@40 a@50 ");
    save_due(store, "a", 7, 2, later, 1);
    save_due(store, "b", 4095, 1, kept, 1);
    store = reopen(store, closes);
    assert_due(store, NULL, 100, "a@55 ");
    save_due(store, "a", 7, 3, gone, 1);
    store = reopen(store, closes);
    assert_due(store, NULL, 100, "a@60 ");
    const struct store_save goes = {.of = step_id("a"), .expected = step_version(4), .shard = 7};
    step_save(store, &goes, MESH_OK);
    store = reopen(store, closes);
    assert_due(store, NULL, 100, "");
    save_due(store, "a", 7, 0, one, 2);
    assert_due(store, NULL, 100, "a@40 ");
    const struct store_row at_once[] = {state, {STORE_POST, x, v, STORE_DUE_AT_ONCE}},
                           behind[] = {
                               state, {STORE_REMINDER, x, v, 70}, {STORE_POST, x, v, 80}, {STORE_POST, y, v, 90}};
    save_due(store, "d", 7, 0, at_once, 2);
    save_due(store, "e", 7, 0, behind, 4);
    store = reopen(store, closes);
    assert_due(store, NULL, 100, "d@1 a@40 e@70 ");
    assert_dated_posts(store, NULL, "a@40 e@80 ");
    store_close(store, LONG_MS);
}

void common_due_rows_are_listed(void **state)
{
    (void)state;
    what_is_due(false);
}

void common_due_rows_survive_a_restart(void **state)
{
    (void)state;
    what_is_due(true);
}

/* More processes than fit in a page are due at the same time, and the listing must return each of them. */
void common_due_listings_are_paginated(void **state)
{
    (void)state;
    enum { MANY = STORE_DUE_MAX + 500 };
    static const struct store_row reminder = {STORE_REMINDER, {"r", 1}, {"v", 1}, 1000};
    struct store *store = common_open();
    struct store_step *steps = calloc(MANY, sizeof *steps);
    for (int i = 0; i < MANY; i++) {
        snprintf(steps[i].id, sizeof steps[i].id, "%d", i);
        steps[i].save = (struct store_save){
            .of = step_id(steps[i].id), .version = step_version(1), .rows = &reminder, .row_count = 1};
        step_begin_save(store, &steps[i]);
    }
    for (int i = 0; i < MANY; i++)
        assert_int_equal(step_await(&steps[i]), MESH_OK);
    free(steps);
    for (int round = 0; round < 2; round++) {
        struct heard first = {.count = 0}, rest = {.count = 0};
        assert_int_equal(store_list_due(store, mesh_str("cap"), NULL, 1000, NULL, hear_due, &first), MESH_OK);
        assert_int_equal(first.count, STORE_DUE_MAX);
        assert_int_equal(store_list_due(store, mesh_str("cap"), NULL, 1000, &first.last, hear_due, &rest), MESH_OK);
        assert_int_equal(rest.count, MANY - STORE_DUE_MAX);
        store = reopen(store, true);
    }
    store_close(store, LONG_MS);
}

/* ---- Ids ---- */

static void hear_id(void *context, const struct store_id *of)
{
    char *text = context;
    snprintf(text + strlen(text), 256 - strlen(text), "%.*s/%.*s ", (int)of->module.len, (const char *)of->module.data,
             (int)of->id.len, (const char *)of->id.data);
}

static void assert_ids(struct store *store, struct store_id like, const struct store_id *after, uint32_t limit,
                       const char *expected)
{
    char text[256] = "";
    assert_int_equal(store_list_ids(store, &like, after, limit, hear_id, text), MESH_OK);
    assert_string_equal(text, expected);
}

static void ids_in_order(struct store *store)
{
    const mesh_bytes cap = mesh_str("cap"), a = mesh_str("A"), b = mesh_str("B"), any = {NULL, 0}, all = mesh_str("");
    const struct store_id first = {cap, a, mesh_str("x")}, second = {cap, a, mesh_str("xyz")}, last = {cap, b, b};
    assert_ids(store, (struct store_id){cap, any, all}, NULL, 100, "A/x A/xy A/xyz A/y\xff A/z B/xy B/\xff\xff ");
    assert_ids(store, (struct store_id){cap, any, all}, NULL, 2, "A/x A/xy ");
    assert_ids(store, (struct store_id){cap, any, all}, &first, 2, "A/xy A/xyz ");
    assert_ids(store, (struct store_id){cap, any, all}, &second, 3, "A/y\xff A/z B/xy ");
    assert_ids(store, (struct store_id){cap, any, all}, &last, 3, "B/xy B/\xff\xff ");
    assert_ids(store, (struct store_id){cap, a, all}, &second, 100, "A/y\xff A/z ");
    assert_ids(store, (struct store_id){cap, any, mesh_str("xy")}, NULL, 100, "A/xy A/xyz B/xy ");
    assert_ids(store, (struct store_id){cap, any, mesh_str("xy")}, &second, 100, "B/xy ");
    assert_ids(store, (struct store_id){cap, a, mesh_str("y\xff")}, NULL, 100, "A/y\xff ");
    assert_ids(store, (struct store_id){cap, any, mesh_str("\xff")}, NULL, 100, "B/\xff\xff ");
    assert_ids(store, (struct store_id){mesh_str("ca"), any, all}, NULL, 100, "");
    assert_ids(store, (struct store_id){cap, mesh_str("C"), all}, NULL, 100, "");
}

/* Saves one row of a process that has been saved `follows` times. If `row` is NULL, deletes the process. */
static void save_id(struct store *store, const char *capability, const char *module, const char *id, uint64_t follows,
                    const struct store_row *row)
{
    const struct store_save save = {.of = {mesh_str(capability), mesh_str(module), mesh_str(id)},
                                    .expected = step_version(follows),
                                    .version = step_version(row != NULL ? follows + 1 : 0),
                                    .rows = row,
                                    .row_count = row != NULL};
    step_save(store, &save, MESH_OK);
}

static void hear_size(void *context, const struct store_id *of)
{
    size_t *heard = context; /* heard[0] is the number of ids, and their lengths follow */
    heard[++heard[0]] = of->id.len;
}

/* Ids may be longer than the largest key of an index. */
static void long_ids(struct store *store)
{
    static const size_t sizes[] = {999, 1000, 1001, 4096};
    static const struct store_row full = {.part = STORE_STATE, .value = {"v", 1}};
    char id[4096];
    struct store_id of[4];
    memset(id, 'x', sizeof id);
    for (int i = 0; i < 4; i++) {
        of[i] = (struct store_id){mesh_str("long"), mesh_str("A"), {id, sizes[i]}};
        const struct store_save save = {.of = of[i], .version = step_version(1), .rows = &full, .row_count = 1};
        step_save(store, &save, MESH_OK);
    }
    for (int begin = 0; begin < 4; begin++)
        for (int after = -1; after < 4; after++) {
            size_t heard[5] = {0};
            assert_int_equal(store_list_ids(store, &of[begin], after >= 0 ? &of[after] : NULL, 4, hear_size, heard),
                             MESH_OK);
            const int first = after + 1 > begin ? after + 1 : begin;
            assert_int_equal(heard[0], 4 - first);
            for (int i = first; i < 4; i++)
                assert_int_equal(heard[1 + i - first], sizes[i]);
        }
}

void common_ids_in_order(void **state)
{
    (void)state;
    static const struct store_row full = {.part = STORE_STATE, .value = {"v", 1}}, empty = {.part = STORE_STATE},
                                  mark = {.part = STORE_MARK, .name = {"m", 1}, .value = {"1", 1}};
    struct store *store = common_open();
    save_id(store, "cap", "A", "z", 0, &full);
    save_id(store, "cap", "A", "xyz", 0, &full);
    save_id(store, "cap", "A", "xyy", 0, &full); /* this process is deleted later */
    save_id(store, "cap", "A", "xz", 0, &full);  /* this process later loses its state, but keeps its mark */
    save_id(store, "cap", "B", "xy", 0, &full);
    store = reopen(store, true);
    save_id(store, "cap", "A", "x", 0, &full);
    save_id(store, "cap", "A", "xy", 0, &full);
    save_id(store, "cap", "A", "y\xff", 0, &full);
    save_id(store, "cap", "A", "xyy", 1, NULL);
    save_id(store, "cap", "A", "xz", 1, &mark);
    save_id(store, "cap", "A", "xz", 2, &empty);
    save_id(store, "cap", "B", "\xff\xff", 0, &full);
    save_id(store, "cap2", "A", "x", 0, &full);
    ids_in_order(store);
    store = reopen(store, true);
    ids_in_order(store);
    long_ids(store);
    store_close(store, LONG_MS);
}
