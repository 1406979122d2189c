/* The rows beside a durable process's state: lookup by name, and changes that are saved or discarded with their
 * step. */
#include "support/agent.h"

#include <stdio.h>

#include "actor/durable/rows.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"
#include "support/store/fake.h"
#include "unit/actor/durable/own_rows.h"

static struct store_row row_of(enum store_part part, const char *name, const char *value)
{
    return (struct store_row){.part = (uint8_t)part, .name = mesh_str(name), .value = mesh_str(value)};
}

/* ---- The table ---- */

TEST(rows_are_found_by_part_and_name)
{
    struct rows *rows = rows_create((struct siphash_key){1, 2});
    char name[16];
    assert_null(rows_find(NULL, STORE_KEY, mesh_str("0")));
    for (int times = 0; times < 2; times++)
        for (int i = 0; i < 1000; i++) {
            snprintf(name, sizeof name, "%d", i);
            const struct store_row row = row_of(i % 2 ? STORE_KEY : STORE_MARK, name, times ? name : "");
            assert_int_equal(rows_put(rows, &row), MESH_OK);
        }
    for (int i = 0; i < 1000; i++) {
        snprintf(name, sizeof name, "%d", i);
        const struct store_row *row = rows_find(rows, i % 2 ? STORE_KEY : STORE_MARK, mesh_str(name));
        assert_non_null(row);
        assert_int_equal(row->value.len, strlen(name));
        assert_memory_equal(row->value.data, name, row->value.len);
        assert_null(rows_find(rows, i % 2 ? STORE_MARK : STORE_KEY, mesh_str(name)));
    }
    assert_int_equal(rows_count(rows, STORE_KEY), 500);
    rows_free(rows);
}

TEST(rows_can_be_dropped_during_iteration)
{
    struct rows *rows = rows_create((struct siphash_key){1, 2});
    char name[16];
    uint32_t seen = 0;
    for (int i = 0; i < 100; i++) {
        snprintf(name, sizeof name, "%d", i);
        const struct store_row row = row_of(STORE_REMINDER, name, "x");
        assert_int_equal(rows_put(rows, &row), MESH_OK);
    }
    const struct store_row *next = rows_next(rows, STORE_REMINDER, NULL);
    for (const struct store_row *row; (row = next) != NULL; seen++) {
        next = rows_next(rows, STORE_REMINDER, row);
        if (seen % 2 == 0)
            assert_int_equal(rows_drop(rows, STORE_REMINDER, row->name), MESH_OK);
    }
    assert_int_equal(seen, 100);
    assert_int_equal(rows_count(rows, STORE_REMINDER), 50);
    assert_false(rows_are_empty(rows));
    rows_free(rows);
}

/* ---- The anchor ---- */

static bool has_anchor(const struct rows *rows)
{
    return rows_find(rows, STORE_REMINDER, rows_anchor.name) != NULL;
}

static void put(struct rows *rows, enum store_part part, const char *name)
{
    const struct store_row row = row_of(part, name, "v");
    assert_int_equal(rows_put(rows, &row), MESH_OK);
}

/*
 * Saves the step, and checks the saved rows. `expected` has for each row + (put) or - (deleted), its part, and its
 * name.
 */
static void expect_save(struct rows *rows, const char *expected)
{
    char text[128] = "";
    uint32_t count;
    rows_end_step(rows);
    rows_release_removed(rows);
    rows_begin_save(rows);
    const struct store_row *list = rows_list(rows, NULL, &count);
    for (const struct store_row *r = list; r < list + count; r++)
        snprintf(text + strlen(text), sizeof text - strlen(text), "%c%d%c ", r->value.data != NULL ? '+' : '-', r->part,
                 rows_is_anchor(r) ? '@' : *(const char *)r->name.data);
    rows_end_save(rows);
    assert_string_equal(text, expected);
}

TEST(the_anchor_exists_while_a_row_needs_it)
{
    struct rows *rows = rows_create((struct siphash_key){1, 2});
    put(rows, STORE_CRON, "a");
    put(rows, STORE_FETCH, "a");
    expect_save(rows, "+3@ +15a +16a ");
    assert_int_equal(rows_count(rows, STORE_REMINDER), 1);
    put(rows, STORE_REMINDER, "a");
    expect_save(rows, "+3a -15a ");
    assert_int_equal(rows_drop(rows, STORE_FETCH, mesh_str("a")), MESH_OK);
    expect_save(rows, "-3@ -16a ");
    put(rows, STORE_CRON, "a");
    expect_save(rows, "+3@ -3a +15a ");
    assert_int_equal(rows_drop(rows, STORE_REMINDER, mesh_str("a")), MESH_OK);
    expect_save(rows, "-3@ -15a ");
    assert_true(rows_are_empty(rows));
    rows_free(rows);
}

TEST(a_roll_back_restores_the_anchor)
{
    struct rows *rows = rows_create((struct siphash_key){1, 2});
    for (uint32_t anchored = 0; anchored < 2; anchored++) {
        const struct rows_position begun = rows_position_of(rows);
        put(rows, STORE_REMINDER, "a");
        put(rows, STORE_FETCH, "b");
        assert_int_equal(rows_drop(rows, STORE_FETCH, mesh_str("b")), MESH_OK);
        put(rows, anchored ? STORE_REMINDER : STORE_CRON, "c");
        assert_int_equal(has_anchor(rows), !anchored);
        rows_roll_back(rows, begun);
        assert_int_equal(has_anchor(rows), anchored);
        assert_int_equal(rows->anchored, anchored);
        assert_int_equal(rows->reminders.count, anchored);
        put(rows, STORE_CRON, "a");
        expect_save(rows, anchored ? "+15a " : "+3@ +15a ");
    }
    rows_free(rows);
}

TEST(roll_backs_nest)
{
    struct rows *rows = rows_create((struct siphash_key){1, 2});
    put(rows, STORE_REMINDER, "a");
    put(rows, STORE_MARK, "m");
    expect_save(rows, "+2m +3a ");
    const struct store_row *saved = rows_find(rows, STORE_REMINDER, mesh_str("a"));
    const struct rows_position outer = rows_position_of(rows);
    put(rows, STORE_REMINDER, "a");
    const struct store_row *replaced = rows_find(rows, STORE_REMINDER, mesh_str("a"));
    const struct rows_position inner = rows_position_of(rows);
    assert_int_equal(rows_drop(rows, STORE_REMINDER, mesh_str("a")), MESH_OK);
    put(rows, STORE_REMINDER, "b");
    rows_evict(rows, STORE_MARK, NULL, NULL);

    rows_roll_back(rows, inner);
    assert_ptr_equal(rows_find(rows, STORE_REMINDER, mesh_str("a")), replaced);
    assert_int_equal(rows->reminders.count, 1);
    rows_roll_back(rows, outer);
    assert_ptr_equal(rows_find(rows, STORE_REMINDER, mesh_str("a")), saved);
    assert_int_equal(rows_count(rows, STORE_MARK), 0); /* an eviction is not a change, so nothing is saved */
    expect_save(rows, "");
    rows_free(rows);
}

static void expect_outdated(const struct store_row *loaded, size_t count, uint32_t orphans, const char *save)
{
    struct rows *rows = rows_create((struct siphash_key){1, 2});
    uint32_t dropped = 0;
    for (size_t i = 0; i < count; i++)
        assert_int_equal(rows_add_loaded(rows, &loaded[i]), MESH_OK);
    assert_int_equal(rows_drop_outdated(rows, &dropped), MESH_OK);
    assert_int_equal(dropped, orphans);
    expect_save(rows, save);
    rows_free(rows);
}

TEST(rows_that_an_earlier_release_has_outdated_are_dropped)
{
    const struct store_row cron = row_of(STORE_CRON, "a", "v"), fetch = row_of(STORE_FETCH, "a", "v"),
                           plain = row_of(STORE_REMINDER, "a", "v");
    expect_outdated((struct store_row[]){cron, fetch, rows_anchor}, 3, 0, "");
    expect_outdated((struct store_row[]){plain, cron, fetch}, 3, 2, "-15a -16a ");
    expect_outdated((struct store_row[]){rows_anchor, plain, cron, fetch}, 4, 0, "-15a ");
    expect_outdated((struct store_row[]){cron, plain, rows_anchor}, 3, 0, "-3@ -15a ");
    expect_outdated(&rows_anchor, 1, 0, "-3@ ");
}

/* The changes of several steps are merged into one save, which has only the last change of each row. */
TEST(a_save_has_each_name_once)
{
    struct rows *rows = rows_create((struct siphash_key){1, 2});
    const struct store_row steps[] = {row_of(STORE_KEY, "a", "1"), row_of(STORE_MARK, "a", "1"),
                                      row_of(STORE_KEY, "a", "2"), row_of(STORE_KEY, "b", "1"),
                                      row_of(STORE_KEY, "a", "3")},
                           first = row_of(STORE_STATE, "", "all");
    uint32_t count;
    for (int i = 0; i < 5; i++) {
        assert_int_equal(rows_put(rows, &steps[i]), MESH_OK);
        rows_end_step(rows);
    }
    assert_int_equal(rows_drop(rows, STORE_KEY, mesh_str("b")), MESH_OK);
    rows_end_step(rows);
    rows_begin_save(rows);
    const struct store_row *list = rows_list(rows, &first, &count);
    assert_int_equal(count, 4);
    assert_int_equal(list[0].part, STORE_STATE);
    for (uint32_t i = 1; i < count; i++)
        if (list[i].part == STORE_MARK)
            assert_memory_equal(list[i].value.data, "1", 1);
        else if (*(const char *)list[i].name.data == 'a')
            assert_memory_equal(list[i].value.data, "3", 1);
        else
            assert_null(list[i].value.data);
    rows_end_save(rows);
    rows_free(rows);
}

/* ---- With a process ---- */

struct kept {
    struct fake fake;
    struct store *store;
    mesh_node *node;
};

static void kept_open(struct kept *k)
{
    mesh_module module = agent_module(true);
    module.durable = true;
    fake_init(&k->fake);
    k->store = fake_open(&k->fake, false);
    script_reset();
    k->node = new_node((mesh_node_options){.workers = 2, .drain_ms = PATIENCE_MS});
    k->node->durable.store = k->store;
    serve_module(k->node, &module, "test");
}

static void kept_close(struct kept *k)
{
    agent_stop(k->node);
    store_close(k->store, PATIENCE_MS);
    fake_fini(&k->fake);
}

/* Puts a key, a reminder and a mark, and replies with the number of keys. */
static int put_rows(struct scene *s)
{
    struct rows *rows = own_rows(s->self);
    struct store_row all[] = {row_of(STORE_KEY, s->arg, "v"), row_of(STORE_REMINDER, s->arg, "v"),
                              row_of(STORE_MARK, s->arg, "")};
    all[1].due_ms = UINT64_C(1) << 60; /* the reminder never becomes due during a test */
    int rc = MESH_OK;
    for (int i = 0; i < 3 && rc == MESH_OK; i++)
        rc = rows_put(rows, &all[i]);
    return rc == MESH_OK ? reply_number(s->from, rows_count(rows, STORE_KEY)) : rc;
}

static int put_and_crash(struct scene *s)
{
    (void)put_rows(s);
    return MESH_EINVAL;
}

/* Replies with 100 times the number of keys, plus 10 times that of reminders, plus that of marks. */
static int count_rows(struct scene *s)
{
    const struct rows *rows = own_rows(s->self);
    return reply_number(s->from, 100 * (int64_t)rows_count(rows, STORE_KEY) +
                                     10 * (int64_t)rows_count(rows, STORE_REMINDER) +
                                     (int64_t)rows_count(rows, STORE_MARK));
}

static int drop_all(struct scene *s)
{
    struct rows *rows = own_rows(s->self);
    const enum store_part parts[] = {STORE_KEY, STORE_REMINDER, STORE_MARK};
    for (int i = 0; i < 3; i++)
        for (const struct store_row *row; (row = rows_next(rows, parts[i], NULL)) != NULL;)
            if (rows_drop(rows, parts[i], row->name) != MESH_OK)
                return MESH_ENOMEM;
    return reply_number(s->from, 0);
}

static int forget(struct scene *s)
{
    int rc = mesh_forget(s->self);
    return rc == MESH_OK ? reply_number(s->from, 0) : rc;
}

TEST(rows_are_saved_and_loaded_with_their_process)
{
    struct kept k;
    kept_open(&k);
    assert_int_equal(act_number(k.node, "a", act_add, NULL), 1);
    assert_int_equal(act_number(k.node, "a", put_rows, "one"), 1); /* this step changes only rows, not the state */
    assert_int_equal(k.fake.commits, 2);
    assert_int_equal(act_call(k.node, "a", put_and_crash, "two", NULL), MESH_ECRASHED);
    assert_int_equal(act_number(k.node, "a", count_rows, NULL), 111);
    agent_passivate(k.node, 1);
    assert_int_equal(act_number(k.node, "a", put_rows, "two"), 2);
    assert_int_equal(act_number(k.node, "a", act_add, NULL), 2);
    kept_close(&k);
}

TEST(marks_survive_forget)
{
    struct kept k;
    const struct store_id of = {mesh_str("test"), mesh_str("Agent"), mesh_str("a")};
    struct store_version version;
    kept_open(&k);
    assert_int_equal(act_number(k.node, "a", act_add, NULL), 1);
    assert_int_equal(act_number(k.node, "a", put_rows, "one"), 1);
    assert_int_equal(act_number(k.node, "a", forget, NULL), 0);
    assert_string_equal(fake_state(&k.fake, &of, &version), "");
    assert_int_equal(version.count, 3);
    assert_int_equal(act_number(k.node, "a", count_rows, NULL), 101);
    assert_int_equal(act_number(k.node, "a", act_add, NULL), 1);
    assert_int_equal(act_number(k.node, "a", drop_all, NULL), 0);
    assert_int_equal(act_number(k.node, "a", forget, NULL), 0);
    fake_state(&k.fake, &of, &version);
    assert_int_equal(version.count, 0); /* nothing of the process is left in the store */
    kept_close(&k);
}

static void count_mark(void *context, const struct store_row *row)
{
    *(int *)context += row->part == STORE_MARK;
}

/* A busy process saves the changes of many steps at once. */
TEST(no_row_is_lost_between_saves)
{
    static char names[97][4];
    struct kept k;
    kept_open(&k);
    for (int i = 0; i < 97; i++)
        snprintf(names[i], sizeof names[i], "%d", i);
    for (int i = 0; i < 300; i++) {
        if (i % 100 == 50)
            fake_set(&k.fake, &k.fake.lose, 3);
        assert_int_equal(act_cast(k.node, "a", put_rows, names[i % 97]), MESH_OK);
    }
    assert_int_equal(act_number(k.node, "a", count_rows, NULL), 97 * 111);
    agent_passivate(k.node, 1);
    assert_int_equal(act_number(k.node, "a", count_rows, NULL), 97 * 110 + 16); /* a start loads only 16 of the marks */
    const struct store_id of = {mesh_str("test"), mesh_str("Agent"), mesh_str("a")};
    int marks = 0;
    assert_int_equal(store_load(k.store, &of, &(struct store_version){0}, count_mark, &marks), MESH_OK);
    assert_int_equal(marks, 97);
    kept_close(&k);
}
