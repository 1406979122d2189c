/* Conformance tests for a process with more marks and keys than a load delivers. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/reads.h"
#include "unit/store/common.h"

enum { KEYS_MANY = 2400, KEYS_TIMES = 4, KEYS_OTHERS = 1100, KEYS_CLOSE_MS = 60000 };

/* Returns the due time of key i, which is 1000, 2000, 3000 or 4000. The name of row i is its number. */
static uint64_t keys_due_ms(int i)
{
    return 1000 * (uint64_t)(1 + i % KEYS_TIMES);
}

static int keys_number_of(mesh_bytes name)
{
    char text[8];
    snprintf(text, sizeof text, "%.*s", (int)name.len, (const char *)name.data);
    return (int)strtol(text, NULL, 10);
}

static void keys_save_rows(struct store *store, const char *id, uint64_t *count, const struct store_row *rows,
                           int row_count)
{
    const struct store_save save = {.of = step_id(id),
                                    .expected = step_version(*count),
                                    .version = step_version(*count + 1),
                                    .shard = 7,
                                    .rows = rows,
                                    .row_count = (uint32_t)row_count};
    step_save(store, &save, MESH_OK);
    ++*count;
}

/* Saves the rows from `first` up to `end` of a part. */
static void keys_save(struct store *store, const char *id, uint64_t *count, uint8_t part, int first, int end,
                      mesh_bytes value)
{
    static struct store_row rows[KEYS_MANY];
    static char names[KEYS_MANY][12];
    for (int i = first; i < end; i++) {
        snprintf(names[i], sizeof names[i], "%d", i);
        rows[i] = (struct store_row){part, mesh_str(names[i]), value,
                                     part == STORE_KEY || part == STORE_REMINDER ? keys_due_ms(i) : 0};
    }
    keys_save_rows(store, id, count, rows + first, end - first);
}

static struct store *keys_reopen(struct store *store)
{
    store_close(store, KEYS_CLOSE_MS);
    return common_open();
}

/* ---- Loads ---- */

struct keys_loaded {
    int parts[STORE_MORE_KEYS + 1];
    bool own_mark;
};

static void keys_count_row(void *context, const struct store_row *row)
{
    struct keys_loaded *loaded = context;
    loaded->parts[row->part]++;
    loaded->own_mark = loaded->own_mark || (row->part == STORE_MARK && row->name.len == 0);
}

static struct keys_loaded keys_load(struct store *store, const char *id, uint64_t count)
{
    const struct store_id of = step_id(id);
    struct store_version version;
    struct keys_loaded loaded = {0};
    assert_int_equal(store_load(store, &of, &version, keys_count_row, &loaded), MESH_OK);
    assert_int_equal(version.count, count);
    return loaded;
}

static void keys_keep_value(void *context, const struct store_row *row)
{
    snprintf(context, 8, "%.*s", (int)row->value.len, (const char *)row->value.data);
}

static void keys_assert_found(struct store *store, enum store_part part, const char *name, const char *expected)
{
    const struct store_id of = step_id("a");
    char value[8] = "";
    assert_int_equal(store_find(store, &of, part, mesh_str(name), NULL, keys_keep_value, value), MESH_OK);
    assert_string_equal(value, expected);
}

static void keys_assert_few_marks(struct store *store)
{
    enum { FEW = 3 };
    const struct store_id of = step_id("a");
    struct keys_loaded loaded = {0};
    struct store_read read = {STORE_READ_PROCESS, &of, .marks_max = FEW, .row = keys_count_row, .context = &loaded};
    assert_int_equal(store_read_now(store, &read), MESH_OK);
    assert_true(loaded.own_mark);
    assert_in_range(loaded.parts[STORE_MARK], FEW, 2 * FEW + 1);
    assert_int_equal(loaded.parts[STORE_MORE_MARKS], 1);
    assert_int_equal(loaded.parts[STORE_REMINDER] + loaded.parts[STORE_ATTEMPT], 2 * KEYS_OTHERS);
}

static void keys_assert_limited(struct store *store, uint64_t count)
{
    keys_assert_few_marks(store);
    const struct keys_loaded loaded = keys_load(store, "a", count);
    assert_true(loaded.own_mark);
    assert_int_equal(loaded.parts[STORE_STATE], 1);
    assert_int_equal(loaded.parts[STORE_REMINDER], KEYS_OTHERS);
    assert_int_equal(loaded.parts[STORE_ATTEMPT], KEYS_OTHERS);
    assert_int_equal(loaded.parts[STORE_MORE_MARKS], 1);
    assert_int_equal(loaded.parts[STORE_MORE_KEYS], 1);
    assert_in_range(loaded.parts[STORE_MARK], STORE_MARKS_LOADED, 2 * STORE_MARKS_LOADED + 1);
    assert_in_range(loaded.parts[STORE_KEY], STORE_KEYS_LOADED, 2 * STORE_KEYS_LOADED);
}

void common_loads_limit_only_marks_and_keys(void **state)
{
    const struct store_row own[] = {{STORE_STATE, {0}, mesh_str("s"), 0}, {STORE_MARK, {0}, mesh_str("own"), 0}};
    uint64_t count = 0;
    (void)state;
    struct store *store = common_open();
    keys_save_rows(store, "a", &count, own, 2);
    keys_save(store, "a", &count, STORE_MARK, 0, KEYS_MANY, mesh_str("one"));
    keys_save(store, "a", &count, STORE_KEY, 0, KEYS_MANY, mesh_str("one"));
    keys_save(store, "a", &count, STORE_REMINDER, 0, KEYS_OTHERS, mesh_str("one"));
    keys_save(store, "a", &count, STORE_ATTEMPT, 0, KEYS_OTHERS, mesh_str("one"));
    keys_assert_limited(store, count);
    store = keys_reopen(store); /* a file store has now merged the rows into its table */
    keys_assert_limited(store, count);
    keys_save(store, "a", &count, STORE_MARK, 0, KEYS_MANY / 2, mesh_str("two"));
    keys_save(store, "a", &count, STORE_KEY, 0, KEYS_MANY / 2, mesh_str("two"));
    keys_save(store, "a", &count, STORE_KEY, 5, 6, (mesh_bytes){0});
    keys_assert_limited(store, count);
    for (int part = STORE_MARK; part <= STORE_KEY; part += STORE_KEY - STORE_MARK) {
        keys_assert_found(store, (enum store_part)part, "0", "two");
        keys_assert_found(store, (enum store_part)part, "5", part == STORE_KEY ? "" : "two");
        keys_assert_found(store, (enum store_part)part, "2399", "one");
        keys_assert_found(store, (enum store_part)part, "2400", "");
    }
    store_close(store, KEYS_CLOSE_MS);
}

/* A load that reports no further keys must have delivered all. */
void common_few_keys_are_loaded_completely(void **state)
{
    uint64_t few = 0, more = 0;
    (void)state;
    struct store *store = common_open();
    keys_save(store, "few", &few, STORE_KEY, 0, STORE_KEYS_LOADED, mesh_str("x"));
    keys_save(store, "few", &few, STORE_MARK, 0, STORE_MARKS_LOADED, mesh_str("x"));
    keys_save(store, "more", &more, STORE_KEY, 0, STORE_KEYS_LOADED + 1, mesh_str("x"));
    for (int round = 0; round < 2; round++) {
        const struct keys_loaded loaded = keys_load(store, "few", few);
        assert_int_equal(loaded.parts[STORE_KEY], STORE_KEYS_LOADED);
        assert_int_equal(loaded.parts[STORE_MARK], STORE_MARKS_LOADED);
        assert_int_equal(loaded.parts[STORE_MORE_KEYS] + loaded.parts[STORE_MORE_MARKS], 0);
        assert_int_equal(keys_load(store, "more", more).parts[STORE_MORE_KEYS], 1);
        store = keys_reopen(store);
    }
    store_close(store, KEYS_CLOSE_MS);
}

void common_loads_limit_the_bytes_of_keys(void **state)
{
    static const char large[STORE_KEY_BYTES_LOADED / 2];
    uint64_t count = 0;
    (void)state;
    struct store *store = common_open();
    keys_save(store, "a", &count, STORE_KEY, 0, 3, (mesh_bytes){large, sizeof large});
    for (int round = 0; round < 2; round++) {
        const struct keys_loaded loaded = keys_load(store, "a", count);
        assert_int_equal(loaded.parts[STORE_KEY], 2);
        assert_int_equal(loaded.parts[STORE_MORE_KEYS], 1);
        store = keys_reopen(store);
    }
    store_close(store, KEYS_CLOSE_MS);
}

/* ---- Expiry ---- */

enum { KEYS_BATCH = 170 };

struct keys_listed {
    int count;
    struct store_row rows[KEYS_BATCH];
    char names[KEYS_BATCH][8];
    int times[KEYS_MANY]; /* how often each key was listed, or had its digest reported */
};

static void keys_keep_expired(void *context, const struct store_row *row)
{
    struct keys_listed *listed = context;
    if (listed->count == KEYS_BATCH || row->name.len >= sizeof *listed->names)
        abort();
    memcpy(listed->names[listed->count], row->name.data, row->name.len);
    listed->rows[listed->count] =
        (struct store_row){.part = row->part, .name = {listed->names[listed->count], row->name.len}};
    listed->count++;
    listed->times[keys_number_of(row->name)]++;
}

static void keys_assert_size(struct store *store, const char *id, uint32_t limit, uint64_t count)
{
    const struct store_id of = step_id(id);
    struct store_size size;
    assert_int_equal(store_measure_keys(store, &of, limit, &size), MESH_OK);
    assert_int_equal(size.count, count);
    assert_in_range(size.bytes, 4 * count, 7 * count); /* each key has a name of 1 to 4 digits and a value of 3 bytes */
}

static void keys_sweep(struct store *store, uint64_t *count, uint64_t until_ms, struct store_cursor *cursor,
                       struct keys_listed *listed)
{
    const struct store_id of = step_id("b");
    for (int batch = 0; batch < KEYS_MANY; batch++) {
        listed->count = 0;
        assert_int_equal(store_list_expired(store, &of, until_ms, KEYS_BATCH, cursor, keys_keep_expired, listed),
                         MESH_OK);
        if (listed->count == 0)
            return;
        keys_save_rows(store, "b", count, listed->rows, listed->count);
    }
    fail_msg("the sweep does not end");
}

void common_expired_keys_are_listed_in_batches(void **state)
{
    static struct keys_listed listed;
    const struct store_row renewed = {STORE_KEY, mesh_str("0"), mesh_str("new"), 4000};
    struct store_cursor cursor = {0};
    uint64_t a = 0, b = 0, c = 0;
    (void)state;
    listed = (struct keys_listed){0};
    struct store *store = common_open();
    keys_save(store, "a", &a, STORE_KEY, 0, 40, mesh_str("one"));
    keys_save(store, "c", &c, STORE_KEY, 0, 40, mesh_str("one"));
    keys_save(store, "b", &b, STORE_REMINDER, 0, 40, mesh_str("one"));
    keys_save(store, "b", &b, STORE_KEY, 0, KEYS_MANY / 2, mesh_str("one"));
    store = keys_reopen(store);
    keys_save(store, "b", &b, STORE_KEY, KEYS_MANY / 4, KEYS_MANY, mesh_str("two"));
    keys_save_rows(store, "b", &b, &renewed, 1);
    keys_assert_size(store, "b", 10000, KEYS_MANY);
    keys_assert_size(store, "b", 1, 1);
    keys_sweep(store, &b, 2999, &cursor, &listed);
    for (int i = 0; i < KEYS_MANY; i++)
        assert_int_equal(listed.times[i], i > 0 && keys_due_ms(i) <= 2999);
    keys_assert_size(store, "b", 10000, KEYS_MANY / 2 + 1);
    keys_sweep(store, &b, 4000, &cursor, &listed);
    for (int i = 0; i < KEYS_MANY; i++)
        assert_int_equal(listed.times[i], 1);
    keys_assert_size(store, "b", 10000, 0);
    keys_assert_size(store, "a", 10000, 40);
    assert_int_equal(keys_load(store, "b", b).parts[STORE_REMINDER], 40);
    store_close(store, KEYS_CLOSE_MS);
}

/* ---- Digests and capabilities ---- */

static void keys_sum_digest(void *context, uint64_t digest, uint64_t due_ms)
{
    *(uint64_t *)context += digest * due_ms;
}

void common_digests_match_the_keys(void **state)
{
    const struct store_id of = step_id("a");
    uint64_t count = 0, sum = 0, expected = 0;
    char name[12];
    (void)state;
    struct store *store = common_open();
    keys_save(store, "a", &count, STORE_KEY, 0, 100, mesh_str("x"));
    keys_save(store, "a", &count, STORE_REMINDER, 0, 10, mesh_str("x"));
    for (int i = 0; i < 100; i++) {
        snprintf(name, sizeof name, "%d", i);
        keys_sum_digest(&expected, store_digest(mesh_str(name)), keys_due_ms(i));
    }
    assert_true(store_can_digest(store));
    assert_int_equal(store_digest_keys(store, &of, 1000, keys_sum_digest, &sum), MESH_OK);
    assert_int_equal(sum, expected);
    store_close(store, KEYS_CLOSE_MS);
}

static void keys_append_name(void *context, mesh_bytes name)
{
    char *text = context;
    snprintf(text + strlen(text), 32 - strlen(text), "%.*s ", (int)name.len, (const char *)name.data);
}

static void keys_keep_due(void *context, const struct store_due *due)
{
    keys_append_name(context, due->of.id);
}

void common_capabilities_and_their_next_work(void **state)
{
    static const char *const capabilities[] = {"d", "b", "b", "c", "a", "b"};
    static const uint64_t times[] = {1, 9, 7, 1, 1, 8};
    char text[32] = "";
    (void)state;
    struct store *store = common_open();
    for (int i = 0; i < 6; i++) {
        const char id = (char)('0' + i);
        const struct store_row row = {STORE_REMINDER, mesh_str("r"), mesh_str("x"), times[i]};
        const struct store_save save = {.of = {mesh_str(capabilities[i]), mesh_str("M"), {&id, 1}},
                                        .version = {1, 1},
                                        .rows = &row,
                                        .row_count = 1};
        step_save(store, &save, MESH_OK);
        if (i == 2)
            store = keys_reopen(store);
    }
    assert_int_equal(store_list_capabilities(store, keys_append_name, text), MESH_OK);
    assert_int_equal(store_find_next_due(store, mesh_str("b"), NULL, keys_keep_due, text), MESH_OK);
    assert_string_equal(text, "a b c d 2 ");
    store_close(store, KEYS_CLOSE_MS);
}
