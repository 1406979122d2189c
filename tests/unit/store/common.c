/* Conformance tests of saves and loads, for every store engine. */
#include "unit/store/common.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct store *(*common_open)(void);

enum { NO_MS = 0, LONG_MS = 60000 };

void common_saves_and_loads(void **state)
{
    (void)state;
    struct store *store = common_open();
    step_assert(store, "a", 0, "");
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    step_assert(store, "a", 1, "one");
    assert_int_equal(step_do(store, "a", 1, "two"), MESH_OK);
    assert_int_equal(step_do(store, "b", 0, ""), MESH_OK);
    store_close(store, LONG_MS);
    store = common_open();
    step_assert(store, "a", 2, "two");
    step_assert(store, "b", 1, "");
    assert_int_equal(step_do(store, "a", 2, "three"), MESH_OK);
    step_assert(store, "a", 3, "three");
    store_close(store, LONG_MS);
}

void common_versions_decide(void **state)
{
    (void)state;
    struct store *store = common_open();
    assert_int_equal(step_do(store, "a", 1, "follows what is not there"), MESH_ENOTSAVED);
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    assert_int_equal(step_do(store, "a", 0, "other"), MESH_ENOTSAVED);
    assert_int_equal(step_do(store, "a", 1, "two"), MESH_OK);
    assert_int_equal(step_do(store, "a", 1, "other"), MESH_ENOTSAVED);
    /* A save is also refused if it expects the right count but another activation. */
    const struct store_row row = {.part = STORE_STATE, .value = mesh_str("other")};
    const struct store_save theirs = {
        .of = step_id("a"), .expected = {2, 99}, .version = {3, 99}, .rows = &row, .row_count = 1};
    step_save(store, &theirs, MESH_ENOTSAVED);
    store_close(store, LONG_MS);
    store = common_open();
    step_assert(store, "a", 2, "two");
    assert_int_equal(step_do(store, "a", 1, "other"), MESH_ENOTSAVED);
    store_close(store, LONG_MS);
}

void common_version_checks_write_nothing(void **state)
{
    (void)state;
    struct store *store = common_open();
    struct store_save ask = {.of = step_id("a")};
    step_save(store, &ask, MESH_OK); /* the check succeeds, since it expects no stored process */
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    step_save(store, &ask, MESH_ENOTSAVED);
    ask.expected = ask.version = step_version(1);
    step_save(store, &ask, MESH_OK);
    step_assert(store, "a", 1, "one");
    store_close(store, LONG_MS);
}

static void common_keep_bytes(void *context, const struct store_row *row)
{
    mesh_bytes *found = context;
    char *copy = malloc(row->value.len + 1);
    memcpy(copy, row->value.data, row->value.len);
    free((void *)(uintptr_t)found->data);
    *found = (mesh_bytes){copy, row->value.len};
}

static void assert_bytes(struct store *store, const struct store_id *of, mesh_bytes value)
{
    mesh_bytes found = {NULL, 0};
    struct store_version version;
    assert_int_equal(store_load(store, of, &version, common_keep_bytes, &found), MESH_OK);
    assert_int_equal(version.count, 1);
    assert_int_equal(found.len, value.len);
    assert_memory_equal(found.data, value.data, value.len);
    free((void *)(uintptr_t)found.data);
}

void common_any_bytes(void **state)
{
    (void)state;
    static const char *const ids[] = {"'; DROP TABLE states; --", "%s%n", "\\x00", "\xff\xfe", "a\nb", "", " "};
    char all[256];
    for (int i = 0; i < 256; i++)
        all[i] = (char)i;
    struct store *store = common_open();
    for (int round = 0; round < 2; round++) {
        for (size_t i = 0; i <= sizeof ids / sizeof *ids; i++) {
            const mesh_bytes id = i < sizeof ids / sizeof *ids ? mesh_str(ids[i]) : (mesh_bytes){all, sizeof all};
            const struct store_row row = {.part = STORE_STATE, .value = {all, sizeof all}};
            const struct store_save save = {.of = {{all + 1, 40}, {all + 200, 50}, id},
                                            .version = {1, UINT64_MAX - i},
                                            .rows = &row,
                                            .row_count = 1};
            if (round == 0)
                step_save(store, &save, MESH_OK);
            assert_bytes(store, &save.of, row.value);
        }
        store_close(store, LONG_MS);
        store = common_open();
    }
    store_close(store, LONG_MS);
}

/* ---- Rows ---- */

struct common_rows {
    char text[256];
};

static int compare_rows(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void common_keep_row(void *context, const struct store_row *row)
{
    struct common_rows *rows = context;
    const size_t used = strlen(rows->text);
    snprintf(rows->text + used, sizeof rows->text - used, "%u%.*s=%.*s ", row->part, (int)row->name.len,
             (const char *)row->name.data, (int)row->value.len, (const char *)row->value.data);
}

/* Asserts the version count of the process "a", and its rows as sorted text. */
static void assert_rows(struct store *store, uint64_t count, const char *expected)
{
    const struct store_id of = step_id("a");
    struct store_version version;
    struct common_rows rows = {""};
    assert_int_equal(store_load(store, &of, &version, common_keep_row, &rows), MESH_OK);
    assert_int_equal(version.count, count);
    char *words[16], sorted[256] = "", *rest = NULL;
    size_t n = 0;
    for (char *word = strtok_r(rows.text, " ", &rest); word != NULL; word = strtok_r(NULL, " ", &rest))
        words[n++] = word;
    qsort(words, n, sizeof *words, compare_rows);
    for (size_t i = 0; i < n; i++)
        snprintf(sorted + strlen(sorted), sizeof sorted - strlen(sorted), "%s%s", i > 0 ? " " : "", words[i]);
    assert_string_equal(sorted, expected);
}

static void save_rows(struct store *store, uint64_t follows, const struct store_row *rows, uint32_t count)
{
    const struct store_save save = {.of = step_id("a"),
                                    .expected = step_version(follows),
                                    .version = step_version(follows + 1),
                                    .rows = rows,
                                    .row_count = count};
    step_save(store, &save, MESH_OK);
}

void common_parts_of_a_process(void **state)
{
    (void)state;
    const struct store_row first[] = {{STORE_STATE, {0}, mesh_str("s1"), 0},
                                      {7, mesh_str("x"), mesh_str("x1"), 0},
                                      {7, mesh_str("y"), mesh_str("y1"), 0}};
    const struct store_row second[] = {{7, mesh_str("x"), mesh_str("x2"), 0}, {7, mesh_str("y"), {NULL, 0}, 0}};
    const struct store_row third[] = {{STORE_STATE, {0}, {NULL, 0}, 0}, {8, mesh_str("x"), mesh_str("z"), 0}};
    struct store *store = common_open();
    save_rows(store, 0, first, 3);
    assert_rows(store, 1, "0=s1 7x=x1 7y=y1");
    store_close(store, LONG_MS);
    store = common_open();
    save_rows(store, 1, second, 2); /* this save keeps the state */
    assert_rows(store, 2, "0=s1 7x=x2");
    store_close(store, LONG_MS);
    store = common_open();
    assert_rows(store, 2, "0=s1 7x=x2");
    save_rows(store, 2, third, 2); /* this save deletes the state, and keeps the other rows */
    assert_rows(store, 3, "7x=x2 8x=z");
    store_close(store, LONG_MS);
    store = common_open();
    assert_rows(store, 3, "7x=x2 8x=z");
    store_close(store, LONG_MS);
}

void common_deleting_a_process(void **state)
{
    (void)state;
    const struct store_row rows[] = {{STORE_STATE, {0}, mesh_str("s"), 0}, {7, mesh_str("x"), mesh_str("x"), 0}};
    struct store *store = common_open();
    for (int closes = 0; closes < 4; closes++) { /* each bit of `closes` reopens the store at one of two places */
        save_rows(store, 0, rows, 2);
        if ((closes & 1) != 0) {
            store_close(store, LONG_MS);
            store = common_open();
        }
        const struct store_save goes = {.of = step_id("a"), .expected = step_version(1)};
        step_save(store, &goes, MESH_OK);
        assert_int_equal(step_do(store, "a", 1, "late"), MESH_ENOTSAVED);
        if ((closes & 2) != 0) {
            store_close(store, LONG_MS);
            store = common_open();
        }
        assert_rows(store, 0, "");
        assert_int_equal(step_do(store, "a", 0, "new"), MESH_OK);
        assert_rows(store, 1, "0=new");
        step_save(store, &goes, MESH_OK);
    }
    store_close(store, LONG_MS);
}

/* ---- Sizes ---- */

void common_large_states(void **state)
{
    (void)state;
    /* The last size is large enough to use postgres_send_large. */
    const size_t sizes[] = {1000, 5000, 100000, 3000000, 21 << 20};
    struct store *store = common_open();
    for (int round = 0; round < 2; round++) {
        for (uint64_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
            char *value = malloc(sizes[i]), id[16];
            for (size_t k = 0; k < sizes[i]; k++)
                value[k] = (char)(k * 31 + i);
            snprintf(id, sizeof id, "%d", (int)i);
            const struct store_row row = {.part = STORE_STATE, .value = {value, sizes[i]}};
            const struct store_save save = {.of = step_id(id), .version = {1, 1}, .rows = &row, .row_count = 1};
            if (round == 0)
                step_save(store, &save, MESH_OK);
            assert_bytes(store, &save.of, row.value);
            free(value);
        }
        store_close(store, LONG_MS);
        store = common_open();
    }
    store_close(store, LONG_MS);
}

void common_many_in_one_commit(void **state)
{
    (void)state;
    enum { COMMON_MANY = 3000 };
    struct store *store = common_open();
    struct store_step *steps = calloc(COMMON_MANY, sizeof *steps);
    char id[16];
    for (uint64_t round = 0; round < 2; round++) {
        for (int i = 0; i < COMMON_MANY; i++) {
            snprintf(id, sizeof id, "%d", i);
            /*
             * In the second round, every tenth save expects a wrong version. Its refusal must not affect the other
             * saves.
             */
            step_begin(store, &steps[i], id, round != 0 && i % 10 == 0 ? 5 : round, id);
        }
        for (int i = 0; i < COMMON_MANY; i++)
            assert_int_equal(step_await(&steps[i]), round != 0 && i % 10 == 0 ? MESH_ENOTSAVED : MESH_OK);
    }
    free(steps);
    store_close(store, LONG_MS);
    store = common_open();
    for (int i = 0; i < COMMON_MANY; i += 7) {
        snprintf(id, sizeof id, "%d", i);
        step_assert(store, id, i % 10 == 0 ? 1 : 2, id);
    }
    store_close(store, LONG_MS);
}
