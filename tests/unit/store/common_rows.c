/* Conformance tests of store_list_rows, for the file store and PostgreSQL. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "store/page.h"
#include "unit/store/common.h"

enum { ROWS_CLOSE_MS = 60000, ROWS_TEXT_SIZE = 256 };

#define SHOWN(bytes) (int)(bytes).len, (const char *)(bytes).data

static void save_rows(struct store *store, struct store_id of, uint64_t follows, const struct store_row *rows,
                      uint32_t count)
{
    const struct store_save save = {.of = of,
                                    .expected = step_version(follows),
                                    .version = step_version(follows + 1),
                                    .shard = 7,
                                    .rows = rows,
                                    .row_count = count};
    step_save(store, &save, MESH_OK);
}

/* Pages through a listing. Writes "ID.NAME=VALUE@DUE " for each row to text, unless that is NULL. */
static uint32_t list_all(struct store *store, struct store_rows_query query, char *text, uint32_t *pages)
{
    struct store_page page, previous = {0};
    uint32_t count = 0;
    for (*pages = 0;; ++*pages) {
        assert_int_equal(store_list_rows(store, &query, &page), MESH_OK);
        store_page_fini(&previous);
        previous = page;
        assert_true(page.count <= query.limit);
        if (page.count == 0)
            break;
        for (const struct store_entry *e = page.entries; text != NULL && e < page.entries + page.count; e++)
            snprintf(text + strlen(text), ROWS_TEXT_SIZE - strlen(text), "%.*s.%.*s=%.*s@%d ", SHOWN(e->of.id),
                     SHOWN(e->row.name), SHOWN(e->row.value), (int)e->row.due_ms);
        count += page.count;
        query.after = &page.entries[page.count - 1];
    }
    store_page_fini(&previous);
    return count;
}

/* Asserts the result of a listing, which must be the same for each page size. */
static void assert_rows(struct store *store, struct store_id like, uint8_t part, uint64_t until_ms,
                        const char *expected)
{
    static const uint32_t limits[] = {1, 2, STORE_PAGE_ROWS};
    for (size_t i = 0; i < sizeof limits / sizeof *limits; i++) {
        char text[ROWS_TEXT_SIZE] = "";
        uint32_t pages;
        list_all(store, (struct store_rows_query){like, part, until_ms, NULL, limits[i]}, text, &pages);
        assert_string_equal(text, expected);
    }
}

static void keep_dead_letter_due(void *context, const struct store_row *row)
{
    if (row->part == STORE_DEAD_LETTER)
        *(uint64_t *)context += row->due_ms + 1000;
}

static void count_due(void *context, const struct store_due *due)
{
    (void)due;
    ++*(uint32_t *)context;
}

/* Asserts that a dead letter is never listed as due, although the listing of rows finds it in the index of due rows. */
static void assert_never_due(struct store *store, const struct store_id *of)
{
    struct store_version version;
    uint64_t due = 0;
    uint32_t count = 0;
    assert_int_equal(store_load(store, of, &version, keep_dead_letter_due, &due), MESH_OK);
    assert_int_equal(due, 1000);
    assert_int_equal(store_list_due(store, of->capability, NULL, INT64_MAX, NULL, count_due, &count), MESH_OK);
    assert_int_equal(count, 0);
}

static struct store *reopen_store(struct store *store)
{
    store_close(store, ROWS_CLOSE_MS);
    return common_open();
}

void common_rows_are_listed(void **state)
{
    (void)state;
    const mesh_bytes x = mesh_str("x"), y = mesh_str("y"), z = mesh_str("z"), v = mesh_str("v"), w = mesh_str("w");
    const struct store_id any = {.id = {NULL, 0}}, a = step_id("a"),
                          b = {a.capability, mesh_str("Other"), mesh_str("b")},
                          c = {mesh_str("later"), a.module, mesh_str("c")};
    const struct store_row of_a[] = {{STORE_POST, y, v, 1},        {STORE_POST, x, v, 1},
                                     {STORE_REMINDER, x, v, 50},   {STORE_REMINDER, y, v, 30},
                                     {STORE_KEY, x, v, 20},        {STORE_MARK, x, v, 0},
                                     {STORE_DEAD_LETTER, x, v, 0}, {STORE_DEAD_LETTER, y, v, 0},
                                     {STORE_ATTEMPT, x, v, 0},     {STORE_CRON, x, v, 60},
                                     {STORE_FETCH, x, v, 2}},
                           of_b[] = {{STORE_REMINDER, z, v, 40}, {STORE_DEAD_LETTER, z, v, 1}},
                           of_c[] = {{STORE_DEAD_LETTER, x, w, 0}};
    struct store *store = common_open();
    assert_rows(store, any, STORE_DEAD_LETTER, 100, "");
    save_rows(store, a, 0, of_a, sizeof of_a / sizeof *of_a);
    save_rows(store, b, 0, of_b, 2);
    save_rows(store, c, 0, of_c, 1);
    for (int i = 0; i < 2; i++, store = reopen_store(store)) {
        assert_rows(store, any, STORE_POST, 100, "a.x=v@1 a.y=v@1 ");
        assert_rows(store, any, STORE_CRON, 100, "a.x=v@60 ");
        assert_rows(store, any, STORE_FETCH, 100, "a.x=v@2 ");
        assert_rows(store, any, STORE_REMINDER, 49, "a.y=v@30 b.z=v@40 ");
        assert_rows(store, any, STORE_DEAD_LETTER, 1, "b.z=v@1 a.x=v@0 a.y=v@0 c.x=w@0 ");
        assert_rows(store, (struct store_id){.capability = c.capability}, STORE_DEAD_LETTER, 1, "c.x=w@0 ");
        assert_rows(store, (struct store_id){a.capability, a.module, {NULL, 0}}, STORE_REMINDER, UINT64_MAX,
                    "a.y=v@30 a.x=v@50 ");
        assert_rows(store, b, STORE_REMINDER, 100, "b.z=v@40 ");
        assert_rows(store, step_id("b"), STORE_REMINDER, 100, "");
        assert_never_due(store, &c);
    }

    /*
     * In a file store, these edits override rows that are already merged. The reminder y is moved, and then returns to
     * its earlier time.
     */
    const struct store_row edits[] = {{STORE_POST, x, {0}, 0},
                                      {STORE_POST, z, w, 1},
                                      {STORE_REMINDER, y, w, 45},
                                      {STORE_DEAD_LETTER, x, w, 1}},
                           away[] = {{STORE_REMINDER, y, w, 46}, {STORE_CRON, x, {0}, 0}, {STORE_FETCH, x, w, 70}};
    save_rows(store, a, 1, edits, 4);
    save_rows(store, a, 2, away, 3);
    save_rows(store, a, 3, &edits[2], 1);
    step_save(store, &(struct store_save){.of = b, .expected = step_version(1)}, MESH_OK);
    for (int i = 0; i < 2; i++, store = reopen_store(store)) {
        assert_rows(store, any, STORE_POST, 100, "a.y=v@1 a.z=w@1 ");
        assert_rows(store, any, STORE_CRON, 100, "");
        assert_rows(store, any, STORE_FETCH, 100, "a.x=w@70 ");
        assert_rows(store, any, STORE_REMINDER, 100, "a.y=w@45 a.x=v@50 ");
        assert_rows(store, any, STORE_DEAD_LETTER, 1, "a.x=w@1 a.y=v@0 c.x=w@0 ");
    }
    store_close(store, ROWS_CLOSE_MS);
}

void common_row_pages_are_bounded(void **state)
{
    (void)state;
    enum { SMALL = STORE_PAGE_ROWS + 10, LARGE = 3 };
    struct store_row *rows = must_calloc(SMALL + LARGE, sizeof *rows);
    char(*names)[8] = must_calloc(SMALL + LARGE, sizeof *names);
    const mesh_bytes large = {must_calloc(STORE_PAGE_BYTES / 2, 1), STORE_PAGE_BYTES / 2};
    for (int i = 0; i < SMALL + LARGE; i++) {
        snprintf(names[i], sizeof names[i], "%d", i);
        rows[i] = i < SMALL ? (struct store_row){STORE_POST, mesh_str(names[i]), mesh_str("v"), STORE_DUE_AT_ONCE}
                            : (struct store_row){STORE_DEAD_LETTER, mesh_str(names[i]), large, 0};
    }
    struct store *store = common_open();
    save_rows(store, step_id("a"), 0, rows, SMALL + LARGE);
    struct store_rows_query query = {.part = STORE_POST, .until_ms = 1, .limit = STORE_PAGE_ROWS};
    uint32_t pages;
    assert_int_equal(list_all(store, query, NULL, &pages), SMALL);
    assert_int_equal(pages, 2);
    query.part = STORE_DEAD_LETTER;
    assert_int_equal(list_all(store, query, NULL, &pages), LARGE);
    assert_int_equal(pages, 2);
    store_close(store, ROWS_CLOSE_MS);
    free((void *)(uintptr_t)large.data);
    free((void *)names);
    free(rows);
}
