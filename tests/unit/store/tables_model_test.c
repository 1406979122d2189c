/*
 * Compares the file store's tables and tags with plain arrays, in every stage of a merge or sweep. The test performs
 * those stages itself, even in the middle of a query, which must still return the data as of its start. Backups must
 * equal the arrays too.
 */
#include <unistd.h>

#include "store/file/database/database.h"
#include "store/file/file.h"
#include "store/file/journal.h"
#include "support/check.h"
#include "support/rounds.h"
#include "support/store/folder.h"
#include "support/store/steps.h"

enum { PROCESSES = 3, KEYS = 24, VALUES = 4, LARGE_BYTES = 600 };

/*
 * The model of a process. A key, value or tag is one byte, and 0 means that there is none. The value VALUES is stored
 * as a large value.
 */
struct model {
    uint64_t count, generation;
    uint8_t rows[KEYS], tag, state;
};

static struct model models[PROCESSES];
static struct file *file;
static bool is_backup; /* `file` is a backup, and must not be changed */
static uint64_t seed;
static const char *const ids[PROCESSES] = {"0", "1", "2"};

static unsigned below(unsigned n)
{
    seed = seed * 6364136223846793005 + 1442695040888963407;
    return (unsigned)(seed >> 33) % n;
}

static mesh_bytes value_of(uint8_t value)
{
    static uint8_t bytes[VALUES + 1][LARGE_BYTES];
    bytes[value][0] = value;
    return (mesh_bytes){value != 0 ? bytes[value] : NULL, value == VALUES ? LARGE_BYTES : value != 0};
}

/* Returns the name of the row with this key. The key KEYS stands for the end of the table. */
static mesh_bytes name_of(unsigned key)
{
    static uint8_t names[KEYS][3];
    return key == KEYS ? (mesh_bytes){"t\1", 2}
                       : (mesh_bytes){memcpy(names[key], (uint8_t[]){'t', 0, (uint8_t)key}, 3), 3};
}

static mesh_bytes key_of(unsigned key)
{
    return key == KEYS ? (mesh_bytes){NULL, 0} : (mesh_bytes){(const uint8_t *)name_of(key).data + 2, 1};
}

/* ---- Changes ---- */

static uint32_t draw_rows(struct model *m, struct store_row *rows)
{
    uint32_t count = 0;
    if (below(3) == 0) {
        const unsigned from = below(KEYS), to = from + 1 + below(KEYS - from);
        rows[count++] =
            (struct store_row){STORE_TABLE_RANGE, from == 0 ? (mesh_bytes){"t", 2} : name_of(from), name_of(to), 0};
        memset(m->rows + from, 0, to - from);
    }
    for (unsigned key = below(KEYS); key < KEYS; key += 1 + below(5)) {
        m->rows[key] = (uint8_t)below(VALUES + 1);
        rows[count++] = (struct store_row){STORE_TABLE_ROW, name_of(key), value_of(m->rows[key]), 0};
    }
    if (below(2) == 0) {
        m->tag = (uint8_t)below(VALUES + 1);
        rows[count++] = (struct store_row){STORE_TAG, {"g", 1}, value_of(m->tag), 0};
    }
    return count;
}

/* Saves only a state, which the store overwrites in memory. */
static void save_state(void)
{
    const unsigned p = below(PROCESSES);
    struct model *m = &models[p];
    m->state = (uint8_t)(1 + below(VALUES));
    const struct store_row row = {.part = STORE_STATE, .value = value_of(m->state)};
    struct store_save s = {.of = step_id(ids[p]), .expected = step_version(m->count), .rows = &row, .row_count = 1};
    s.version = step_version(++m->count);
    assert_int_equal(file_commit(file, &s, false, &(store_reason){0}), MESH_OK);
    assert_int_equal(s.outcome, MESH_OK);
}

/* Makes a random save. It chooses among few generations, so that an earlier generation can come back. */
static void save(void)
{
    const unsigned p = below(PROCESSES), kind = below(24);
    struct model *m = &models[p];
    struct store_row rows[KEYS + 2] = {{.part = STORE_STATE}};
    struct store_save s = {.of = step_id(ids[p]), .expected = step_version(m->count), .rows = rows};
    s.generation = kind < 2 ? 0 : kind < 4 || m->generation == 0 ? 1 + below(2) : m->generation;
    if (s.generation != m->generation)
        *m = (struct model){m->count, s.generation, {0}, 0, m->state};
    m->state = kind < 2 ? 0 : m->state;
    m->count = kind == 0 ? 0 : m->count + 1;
    s.version = step_version(m->count);
    s.row_count = kind < 2 ? kind : draw_rows(m, rows);
    assert_int_equal(file_commit(file, &s, false, &(store_reason){0}), MESH_OK);
    assert_int_equal(s.outcome, MESH_OK);
}

/* Takes the next of the merge thread's three steps. */
static void advance_merge(bool may_write)
{
    if (file->merging == NULL && file->active->last != 0) {
        file->merging = file->active;
        file->active = file_new_unmerged(file);
    } else if (file->merging != NULL && file->database.merged == file->merging->last) {
        struct file_pinned old = {.of = {file->merging}};
        file->merged = file->merging->last;
        file->merging = NULL;
        file_unpin(file, &old);
    } else if (file->merging != NULL && may_write) {
        database_sweep_bytes = below(3) * UINT64_C(50);
        assert_int_equal(database_merge(&file->database, file->merging, &(store_reason){0}), MESH_OK);
    }
}

/*
 * Makes a random change. `may_write` is false during a query, because a write to the table would wait for the query's
 * reader.
 */
static void change(bool may_write)
{
    const unsigned kind = below(8);
    if (kind < 4)
        save();
    else if (kind < 5)
        save_state();
    else if (kind < 7)
        advance_merge(may_write);
    else if (may_write && below(3) == 0)
        assert_int_equal(database_sweep(&file->database, 100, &(store_reason){0}), MESH_OK);
}

FIXTURE(folder_make, folder_remove)

/* ---- Queries ---- */

/* The expected results, as pairs of bytes. */
struct expected {
    uint8_t pairs[KEYS][2];
    unsigned count, seen;
    bool reverse;
};

static void expect(struct expected *e, unsigned first, unsigned second)
{
    e->pairs[e->count][0] = (uint8_t)first;
    e->pairs[e->count++][1] = (uint8_t)second;
}

static void check_pair(struct expected *e, mesh_bytes name, mesh_bytes value)
{
    assert_true(e->seen < e->count && name.len == 1);
    const uint8_t *pair = e->pairs[e->reverse ? e->count - 1 - e->seen : e->seen];
    assert_int_equal(*(const uint8_t *)name.data, pair[0]);
    assert_true(bytes_equal(value, value_of(pair[1])));
    e->seen++;
    if (!is_backup && below(8) == 0)
        change(false);
}

static void on_row(void *context, mesh_bytes key, mesh_bytes value)
{
    check_pair(context, key, value);
}

static void on_tagged(void *context, const struct store_tagged *found)
{
    check_pair(context, found->id, found->value);
}

static void check_table(unsigned p)
{
    const struct model *m = &models[p];
    const unsigned from = below(2) * below(KEYS), to = below(2) == 0 ? KEYS : from + below(KEYS - from);
    const struct store_table table = {step_id(ids[p]), m->generation != 0 ? m->generation : 1, {"t", 1}};
    const struct store_table_query query = {table, {key_of(from), key_of(to)}, below(2) == 0, KEYS, SIZE_MAX};
    struct expected e = {.reverse = query.reverse};
    uint64_t outside = 0, count;
    for (unsigned key = 0; key < KEYS; key++)
        if (m->rows[key] != 0 && key >= from && key < to)
            expect(&e, key, m->rows[key]);
        else
            outside += m->rows[key] != 0;
    struct store_version version;
    store_reason why;
    const struct store_count_query counting = {table, &query.keys, 1};
    assert_int_equal(file_count_table(file, &counting, &version, &count, &why), MESH_OK);
    assert_int_equal(count, outside);
    assert_int_equal(file_read_table(file, &query, &version, on_row, &e, &why), MESH_OK);
    assert_int_equal(e.seen, e.count);
}

static void check_tags(void)
{
    const struct store_id of = step_id("");
    const struct store_tag_query query = {of.capability, of.module, {"g", 1}, .reverse = below(2) == 0, .limit = 9};
    struct expected e = {.reverse = query.reverse};
    for (unsigned value = 1; value <= VALUES; value++)
        for (unsigned p = 0; p < PROCESSES; p++)
            if (models[p].tag == value)
                expect(&e, '0' + p, value);
    assert_int_equal(file_find_tagged(file, &query, on_tagged, &e, &(store_reason){0}), MESH_OK);
    assert_int_equal(e.seen, e.count);
}

static void on_loaded(void *context, const struct store_row *row)
{
    if (store_is_state(row))
        *(uint8_t *)context = *(const uint8_t *)row->value.data;
}

static void check_state(unsigned p)
{
    const struct store_id of = step_id(ids[p]);
    struct store_version version;
    uint8_t state = 0;
    assert_int_equal(file_load(file, &of, STORE_MARKS_LOADED, &version, on_loaded, &state, &(store_reason){0}),
                     MESH_OK);
    assert_int_equal(version.count, models[p].count);
    assert_int_equal(state, models[p].state);
}

static void check_backup(void)
{
    struct file *source = file;
    void *opened = NULL;
    assert_int_equal(file_copy(source, folder_path("b.db"), &(store_reason){0}), MESH_OK);
    assert_int_equal(file_engine.open(folder_path("b.db"), &opened, &(store_reason){0}), MESH_OK);
    file = opened;
    is_backup = true;
    for (unsigned p = 0; p < PROCESSES; p++) {
        check_state(p);
        check_table(p);
    }
    check_tags();
    is_backup = false;
    file = source;
    file_engine.close(opened);
    unlink(folder_path("b.db"));
    unlink(folder_path("b.db.journal"));
}

static uint64_t count_in(const char *query)
{
    const uint64_t count = query_integer(&file->database.query, query, NULL, 0);
    assert_int_equal(query_end(&file->database.query, &(store_reason){0}), MESH_OK);
    return count;
}

/* After the last merge and sweep, the database has no row that the model lacks. */
static void check_leftovers(void)
{
    uint64_t items = 0, large_items = 0, large_states = 0;
    while (file->merging != NULL || file->active->last != 0)
        advance_merge(true);
    assert_int_equal(database_sweep_all(&file->database, &(store_reason){0}), MESH_OK);
    for (const struct model *m = models; m < models + PROCESSES; m++) {
        items += m->tag != 0;
        large_states += (uint64_t)(m->tag == VALUES) + (m->state == VALUES);
        for (unsigned key = 0; key < KEYS; key++) {
            items += m->rows[key] != 0;
            large_items += m->rows[key] == VALUES;
        }
    }
    assert_int_equal(count_in("SELECT count(*) FROM items"), items);
    assert_int_equal(count_in("SELECT count(*) FROM large_items"), large_items);
    assert_int_equal(count_in("SELECT count(*) FROM large_states"), large_states);
    assert_int_equal(count_in("SELECT count(*) FROM tables"), count_in("SELECT count(*) FROM states WHERE part=12"));
}

TEST(layers_follow_a_model)
{
    void *opened = NULL;
    seed = 1;
    assert_int_equal(file_engine.open(folder_path("a.db"), &opened, &(store_reason){0}), MESH_OK);
    file = opened;
    file->busy = file->watching = true; /* keeps the store from starting its own merge thread */
    file->max_memory = SIZE_MAX;
    for (int step = 1; step <= rounds_of(2000, 100000); step++) {
        change(true);
        check_table(below(PROCESSES));
        check_state(below(PROCESSES));
        check_tags();
        if (step % 199 == 0)
            check_backup();
        if (step % 500 == 0)
            check_leftovers();
    }
    file->busy = false;
    file_engine.close(file);
}

int main(void)
{
    database_sweep_bytes = 4 << 20;
    journal_preallocate_bytes = 0;
    return cases_run(NULL, NULL);
}
