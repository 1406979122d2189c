/* Conformance tests for tables and tags (store/tables.h). Every save is applied to a store and to a plain model, whose
 * names and keys are awkward on purpose, and every query is compared with the model. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "store/scan.h"
#include "store/tables.h"
#include "support/random.h"
#include "unit/store/common.h"

enum { PROCESSES = 5, NAMES = 4, KEYS = 12, END = KEYS, CHANGES_MAX = NAMES * (KEYS + 3), VALUE_MAX = 6000 };

/* ---- Names, keys and values. Each list is in byte order ---- */

static char long_id[4096], long_name[STORE_TABLE_NAME_MAX], long_keys[3][STORE_TABLE_KEY_MAX];

/* The first three processes have the same module, and so share one index of tags. */
static const struct store_id ids[PROCESSES] = {
    {{"cap", 3}, {"Mod", 3}, {"p", 1}},
    {{"cap", 3}, {"Mod", 3}, {"p\0", 2}},
    {{"cap", 3}, {"Mod", 3}, {long_id, sizeof long_id}},
    {{"cap", 3}, {"Mode", 4}, {"p", 1}},
    {{"caps", 4}, {"Mod", 3}, {"p", 1}},
};

/* The names of tables and of tags. The second name is also the upper bound of the first table's rows. */
static const mesh_bytes names[NAMES] = {{"a", 1}, {"a\1", 2}, {"ab", 2}, {long_name, sizeof long_name}};

/*
 * The keys of rows, which also serve as the values of tags. The last entry is not a key, but stands for the end of a
 * table.
 */
static const mesh_bytes keys[KEYS + 1] = {
    {"", 0},
    {"\0", 1},
    {"\0\0", 2},
    {"\1", 1},
    {"b", 1},
    {"b\0", 2},
    {"b\xff", 2},
    {long_keys[0], STORE_TABLE_KEY_MAX},
    {long_keys[1], STORE_TABLE_KEY_MAX},
    {"\xff", 1},
    {"\xff\xff", 2},
    {long_keys[2], STORE_TABLE_KEY_MAX},
    {NULL, 0},
};

static mesh_bytes value_of(unsigned number, uint8_t space[VALUE_MAX])
{
    const size_t len = number % 7 == 0 ? VALUE_MAX - number % 100 : 1 + number % 50;
    for (size_t i = 0; i < len; i++)
        space[i] = (uint8_t)((number >> 8 * (i % 2)) + i / 2);
    return (mesh_bytes){space, len};
}

static mesh_bytes row_name(int table, int key, uint8_t *space)
{
    uint8_t *end = bytes_put(space, names[table].data, names[table].len);
    *end++ = key == END;
    return (mesh_bytes){space, (size_t)(bytes_put(end, keys[key].data, keys[key].len) - space)};
}

static void assert_bytes(mesh_bytes actual, mesh_bytes expected)
{
    assert_int_equal(actual.len, expected.len);
    assert_true(bytes_equal(actual, expected));
}

/* ---- The model ---- */

static struct process {
    uint64_t count, generation;
    unsigned rows[NAMES][KEYS]; /* the number from which value_of makes the row's value; 0 if there is no row */
    int tags[NAMES];            /* the index of the tag's value in `keys`, plus 1; 0 if there is no tag */
} model[PROCESSES];

static struct store *store;

struct change {
    enum store_part part;
    int name, key;  /* `key` is a row's key, a range's first key or a tag's value; a state uses neither field */
    unsigned value; /* for a range, the index of its end; otherwise, 0 means a deletion */
};

#define PUT(table, key, value)                                                                                         \
    {                                                                                                                  \
        STORE_TABLE_ROW, table, key, value                                                                             \
    }
#define RANGE(table, from, to)                                                                                         \
    {                                                                                                                  \
        STORE_TABLE_RANGE, table, from, to                                                                             \
    }
#define TAG(tag, value)                                                                                                \
    {                                                                                                                  \
        STORE_TAG, tag, value, 1                                                                                       \
    }
#define UNTAG(tag)                                                                                                     \
    {                                                                                                                  \
        STORE_TAG, tag, 0, 0                                                                                           \
    }
#define STATE(exists)                                                                                                  \
    {                                                                                                                  \
        STORE_STATE, 0, 0, exists                                                                                      \
    }
#define SAVE(p, generation, ...)                                                                                       \
    save(p, generation, (const struct change[]){__VA_ARGS__},                                                          \
         sizeof(const struct change[]){__VA_ARGS__} / sizeof(struct change), MESH_OK)

static void begin(void)
{
    memset(long_id, 'q', sizeof long_id);
    memset(long_name, 'z', sizeof long_name);
    memset(long_keys, 'k', sizeof long_keys);
    long_keys[1][STORE_TABLE_KEY_MAX - 1] = 'l';
    memset(long_keys[2], 0xff, sizeof long_keys[2]);
    memset(model, 0, sizeof model);
    store = common_open();
}

static void model_apply(struct process *p, uint64_t generation, const struct change *changes, size_t count)
{
    uint64_t next = generation != 0 ? generation : p->generation;
    for (size_t i = 0; i < count; i++)
        if (changes[i].part == STORE_STATE && changes[i].value == 0)
            next = generation;
    if (next != p->generation)
        *p = (struct process){.count = p->count, .generation = next};
    p->count++;
    for (const struct change *c = changes; c < changes + count; c++)
        for (int key = c->key; c->part == STORE_TABLE_RANGE && key < (int)c->value; key++)
            p->rows[c->name][key] = 0;
    for (const struct change *c = changes; c < changes + count; c++) {
        if (c->part == STORE_TABLE_ROW)
            p->rows[c->name][c->key] = c->value;
        if (c->part == STORE_TAG)
            p->tags[c->name] = c->value != 0 ? c->key + 1 : 0;
    }
}

struct row_space {
    uint8_t name[STORE_TABLE_NAME_MAX + 1 + STORE_TABLE_KEY_MAX], value[VALUE_MAX];
};

static struct store_row row_of(const struct change *c, struct row_space *space)
{
    struct store_row row = {.part = (uint8_t)c->part, .name = {"", 0}};
    if (c->part != STORE_STATE)
        row.name = c->part == STORE_TAG ? names[c->name] : row_name(c->name, c->key, space->name);
    if (c->part == STORE_TABLE_RANGE)
        row.value = row_name(c->name, (int)c->value, space->value);
    else if (c->value != 0)
        row.value = c->part == STORE_TAG ? keys[c->key] : value_of(c->value, space->value);
    return row;
}

/* Saves changes of the process p, and expects `outcome`. For MESH_ENOTSAVED, the save is made with a wrong version. */
static void save(int p, uint64_t generation, const struct change *changes, size_t count, int outcome)
{
    static struct row_space spaces[CHANGES_MAX];
    struct store_row rows[CHANGES_MAX];
    const uint64_t follows = model[p].count + (outcome != MESH_OK);
    for (size_t i = 0; i < count; i++)
        rows[i] = row_of(&changes[i], &spaces[i]);
    step_save(store,
              &(struct store_save){.of = ids[p],
                                   .expected = step_version(follows),
                                   .version = step_version(follows + 1),
                                   .rows = rows,
                                   .row_count = (uint32_t)count,
                                   .generation = generation},
              outcome);
    if (outcome == MESH_OK)
        model_apply(&model[p], generation, changes, count);
}

static void delete_process(int p)
{
    step_save(store, &(struct store_save){.of = ids[p], .expected = step_version(model[p].count)}, MESH_OK);
    model[p] = (struct process){0};
}

/* Gives a process all rows of all tables, and all tags. */
static void fill(int p, uint64_t generation)
{
    struct change all[CHANGES_MAX] = {STATE(1)};
    size_t count = 1;
    for (int name = 0; name < NAMES; name++) {
        all[count++] = (struct change)TAG(name, (p + name) % 3);
        for (int key = 0; key < KEYS; key++, count++)
            all[count] = (struct change)PUT(name, key, (unsigned)(count + generation % 100));
    }
    save(p, generation, all, count, MESH_OK);
}

/* ---- Comparing tables ---- */

struct reading {
    const unsigned *rows;
    int expected[KEYS], count, seen;
};

static void on_row(void *context, mesh_bytes key, mesh_bytes value)
{
    struct reading *r = context;
    uint8_t space[VALUE_MAX];
    assert_true(r->seen < r->count);
    assert_bytes(key, keys[r->expected[r->seen]]);
    assert_bytes(value, value_of(r->rows[r->expected[r->seen++]], space));
}

static void check_version(int p, struct store_version version)
{
    if (store_is_database(store) || store_is_shared(store) || version.count != 0)
        assert_true(store_version_same(version, step_version(model[p].count)));
}

static struct store_table table_of(int p, int table)
{
    return (struct store_table){ids[p], model[p].generation != 0 ? model[p].generation : 1, names[table]};
}

/* Reads the keys from index `from` to `to`, with the direction and the limits of `query`. */
static void check_read(int p, int table, int from, int to, struct store_table_query query)
{
    struct reading r = {.rows = model[p].rows[table]};
    struct store_version version;
    uint8_t space[VALUE_MAX];
    size_t bytes = 0;
    for (int i = from; i < to && r.count < (int)query.limit && bytes < query.limit_bytes; i++) {
        const int key = query.reverse ? to - 1 - (i - from) : i;
        if (r.rows[key] != 0) {
            r.expected[r.count++] = key;
            bytes += value_of(r.rows[key], space).len;
        }
    }
    query.table = table_of(p, table);
    query.keys = (struct store_key_range){keys[from], keys[to]};
    assert_int_equal(store_read_table(store, &query, &version, on_row, &r), MESH_OK);
    assert_int_equal(r.seen, r.count);
    check_version(p, version);
}

static struct store_table_query unlimited(bool reverse)
{
    return (struct store_table_query){.reverse = reverse, .limit = 1000, .limit_bytes = 1 << 20};
}

/* Checks the number of a table's rows outside some ranges. `bounds` has a pair of key indexes for each range. */
static void check_count(int p, int table, const int *bounds, uint32_t pairs)
{
    struct store_key_range except[KEYS];
    struct store_version version;
    uint64_t expected = 0, count = 99;
    for (int key = 0; key < KEYS; key++)
        expected += model[p].rows[table][key] != 0;
    for (uint32_t i = 0; i < pairs; i++, bounds += 2) {
        except[i] = (struct store_key_range){keys[bounds[0]], keys[bounds[1]]};
        for (int key = bounds[0]; key < bounds[1]; key++)
            expected -= model[p].rows[table][key] != 0;
    }
    const struct store_count_query query = {table_of(p, table), pairs > 0 ? except : NULL, pairs};
    assert_int_equal(store_count_table(store, &query, &version, &count), MESH_OK);
    assert_int_equal(count, expected);
    check_version(p, version);
}

static void check_generation_is_empty(int p, uint64_t generation)
{
    struct store_table_query query = unlimited(false);
    struct store_version version;
    uint64_t count = 99;
    query.table = (struct store_table){ids[p], generation, names[0]};
    query.keys.from = keys[0];
    assert_int_equal(store_read_table(store, &query, &version, on_row, &(struct reading){0}), MESH_OK);
    check_version(p, version);
    assert_int_equal(store_count_table(store, &(struct store_count_query){.table = query.table}, &version, &count),
                     MESH_OK);
    assert_int_equal(count, 0);
    check_version(p, version);
}

/* ---- Comparing tags ---- */

struct finding {
    int p, tag, from, to; /* p is any process of the module whose tags are searched */
    bool reverse;
    int order[PROCESSES], count;
    struct store_tagged last;
};

static bool is_match(const struct finding *f, int p)
{
    const int value = model[p].tags[f->tag] - 1;
    return bytes_equal(ids[p].capability, ids[f->p].capability) && bytes_equal(ids[p].module, ids[f->p].module) &&
           value >= f->from && value < f->to;
}

static void on_tagged(void *context, const struct store_tagged *found)
{
    struct finding *f = context;
    int p = 0;
    while (p < PROCESSES && !(is_match(f, p) && bytes_equal(ids[p].id, found->id)))
        p++;
    assert_true(p < PROCESSES);
    const mesh_bytes value = keys[model[p].tags[f->tag] - 1];
    assert_bytes(found->value, value);
    for (int i = 0; i < f->count; i++)
        assert_int_not_equal(f->order[i], p);
    assert_true(f->count == 0 || bytes_compare(value, f->last.value) * (f->reverse ? -1 : 1) >= 0);
    f->order[f->count++] = p;
    f->last = (struct store_tagged){value, ids[p].id};
}

static struct finding find_in_pages(struct finding f, uint32_t limit)
{
    struct store_tag_query query = {ids[f.p].capability,        ids[f.p].module,      names[f.tag],
                                    {keys[f.from], keys[f.to]}, .reverse = f.reverse, .limit = limit};
    struct store_tagged after;
    for (int before = -(int)limit; f.count == before + (int)limit; after = f.last, query.after = &after) {
        before = f.count;
        assert_int_equal(store_find_tagged(store, &query, on_tagged, &f), MESH_OK);
        assert_true(f.count <= before + (int)limit);
    }
    return f;
}

static void check_find(struct finding f, uint32_t limit)
{
    const struct finding whole = find_in_pages(f, 1000), paged = limit < 1000 ? find_in_pages(f, limit) : whole;
    int expected = 0;
    for (int p = 0; p < PROCESSES; p++)
        expected += is_match(&f, p);
    assert_int_equal(whole.count, expected);
    assert_int_equal(paged.count, expected);
    assert_memory_equal(paged.order, whole.order, sizeof whole.order);
}

/* ---- Comparing loads, summaries and scans ---- */

static void on_loaded(void *context, const struct store_row *row)
{
    assert_true(row->part == STORE_STATE || row->part == STORE_GENERATION);
    if (row->part == STORE_GENERATION)
        assert_int_equal(row->value.len, STORE_GENERATION_BYTES);
    for (size_t i = 0; row->part == STORE_GENERATION && i < row->value.len; i++)
        *(uint64_t *)context |= (uint64_t)((const uint8_t *)row->value.data)[i] << 8 * i;
}

struct summaries {
    struct store_summary expected[2 * NAMES];
    int count, seen;
};

static void on_summary(void *context, const struct store_summary *item)
{
    struct summaries *s = context;
    assert_true(s->seen < s->count);
    const struct store_summary *expected = &s->expected[s->seen++];
    assert_int_equal(item->part, expected->part);
    assert_int_equal(item->generation, expected->generation);
    assert_bytes(item->name, expected->name);
    if (item->part == STORE_TAG)
        assert_bytes(item->value, expected->value);
    else
        assert_int_equal(item->count, expected->count);
}

static void check_process(int p)
{
    const struct process *m = &model[p];
    struct summaries s = {.count = 0};
    struct store_version version;
    uint64_t generation = 0;
    assert_int_equal(store_load(store, &ids[p], &version, on_loaded, &generation), MESH_OK);
    assert_int_equal(generation, m->generation);
    for (int name = 0; name < NAMES; name++) {
        uint64_t count = 0;
        for (int key = 0; key < KEYS; key++)
            count += m->rows[name][key] != 0;
        if (count > 0)
            s.expected[s.count++] = (struct store_summary){STORE_TABLE_ROW, generation, names[name], .count = count};
    }
    for (int name = 0; name < NAMES; name++)
        if (m->tags[name] != 0)
            s.expected[s.count++] =
                (struct store_summary){STORE_TAG, generation, names[name], .value = keys[m->tags[name] - 1]};
    assert_int_equal(store_list_tables(store, &ids[p], on_summary, &s), MESH_OK);
    assert_int_equal(s.seen, s.count);
}

/* The rows of the model, numbered in the order of a scan. */
enum { SLOTS_EACH = NAMES * KEYS + NAMES, SLOTS = PROCESSES * SLOTS_EACH };

static struct change change_at(int slot)
{
    const struct process *p = &model[slot / SLOTS_EACH];
    const int at = slot % SLOTS_EACH, tag = at - NAMES * KEYS;
    if (tag < 0)
        return (struct change)PUT(at / KEYS, at % KEYS, p->rows[at / KEYS][at % KEYS]);
    return (struct change){STORE_TAG, tag, p->tags[tag] - 1, p->tags[tag] != 0};
}

static int next_slot(int slot)
{
    while (slot < SLOTS && change_at(slot).value == 0)
        slot++;
    return slot;
}

static int on_scanned(void *context, const struct store_scanned *found)
{
    int *slot = context;
    struct row_space space;
    if (found->row.part == STORE_STATE || found->row.part == STORE_GENERATION)
        return MESH_OK;
    assert_true(*slot < SLOTS);
    const struct change change = change_at(*slot);
    const struct store_row expected = row_of(&change, &space);
    assert_true(store_id_matches(&found->of, &ids[*slot / SLOTS_EACH]));
    assert_int_equal(found->row.part, expected.part);
    assert_bytes(found->row.name, expected.name);
    assert_non_null(found->row.value.data);
    assert_bytes(found->row.value, expected.value);
    *slot = next_slot(*slot + 1);
    return MESH_OK;
}

static void check_scan(void)
{
    int slot = next_slot(0);
    assert_int_equal(store_scan(store, &(struct store_scan_query){0}, on_scanned, &slot, &(mesh_reason){""}), MESH_OK);
    assert_int_equal(slot, SLOTS);
}

static void check_all(void)
{
    for (int p = 0; p < PROCESSES; p++) {
        check_process(p);
        for (int name = 0; name < NAMES && (model[p].count > 0 || name == 0); name++) {
            check_read(p, name, 0, END, unlimited(name % 2));
            check_count(p, name, NULL, 0);
            check_find((struct finding){.p = p, .tag = name, .to = END}, 1000);
        }
    }
    check_scan();
}

static void merge(void)
{
    assert_int_equal(store_settle(store, &(mesh_reason){""}), MESH_OK);
}

static void reopen(void)
{
    store_close(store, 10000);
    store = common_open();
}

static void end(void)
{
    check_all();
    reopen();
    check_all();
    store_close(store, 10000);
}

/* ---- Tests ---- */

static void check_every_range(int p, int table)
{
    for (int from = 0; from < KEYS; from++)
        for (int to = from; to <= END; to++) {
            check_read(p, table, from, to, unlimited((from + to) % 2));
            check_count(p, table, (const int[]){from, to}, from < to);
        }
}

static void on_any_row(void *context, mesh_bytes key, mesh_bytes value)
{
    (void)key, (void)value;
    ++*(int *)context;
}

/* Counts the rows of the first table, either from or up to the key that directly follows a key of maximum length. */
static int count_at_successor(int key, bool from, bool reverse)
{
    char successor[STORE_TABLE_KEY_MAX + 1] = "";
    const mesh_bytes bound = {memcpy(successor, keys[key].data, STORE_TABLE_KEY_MAX), sizeof successor};
    struct store_table_query query = unlimited(reverse);
    int count = 0;
    query.table = table_of(0, 0);
    query.keys = from ? (struct store_key_range){.from = bound} : (struct store_key_range){keys[0], bound};
    assert_int_equal(store_read_table(store, &query, &(struct store_version){0}, on_any_row, &count), MESH_OK);
    return count;
}

void common_tables_are_read_by_range(void **state)
{
    (void)state;
    begin();
    check_all();
    for (int p = 0; p < PROCESSES; p++)
        fill(p, 7);
    for (int reverse = 0; reverse < 2; reverse++) {
        assert_int_equal(count_at_successor(7, true, reverse), KEYS - 8);
        assert_int_equal(count_at_successor(7, false, reverse), 8);
        assert_int_equal(count_at_successor(KEYS - 1, true, reverse), 0);
        for (uint32_t limit = 1; limit <= 3; limit++) {
            check_read(0, 0, 1, END,
                       (struct store_table_query){.reverse = reverse, .limit = limit, .limit_bytes = 99999});
            check_read(0, 0, 1, END,
                       (struct store_table_query){.reverse = reverse, .limit = 99, .limit_bytes = (size_t)10 * limit});
        }
        merge();
    }
    SAVE(0, 7, PUT(0, 0, 0), PUT(0, 2, 500), PUT(0, 5, 0), PUT(0, 11, 0), RANGE(0, 7, 9));
    check_every_range(0, 0);
    check_count(0, 0, (const int[]){0, 2, 2, 3, 5, 8, 10, END}, 4);
    end();
}

void common_ranges_are_deleted_first(void **state)
{
    (void)state;
    begin();
    fill(0, 7);
    fill(1, 7);
    merge();
    SAVE(0, 7, PUT(0, 4, 100), RANGE(0, 2, 6), RANGE(0, 9, END), PUT(0, 5, 0), PUT(0, 11, 101));
    check_all();
    SAVE(0, 7, RANGE(0, 0, END), RANGE(2, 0, 1), RANGE(3, 8, 11));
    check_all();
    /* Puts a row into a deleted range, and deletes a row that does not exist. */
    SAVE(0, 7, PUT(0, 3, 102), PUT(0, 4, 0));
    SAVE(0, 7, RANGE(1, 0, 5));
    SAVE(0, 7, RANGE(1, 3, 8), PUT(1, 4, 103));
    SAVE(2, 9, RANGE(0, 0, END), PUT(1, 1, 0), UNTAG(0)); /* deletes rows and a tag of a process that has none */
    end();
}

void common_generations_empty_tables_and_tags(void **state)
{
    (void)state;
    begin();
    for (int p = 0; p < PROCESSES; p++)
        fill(p, 7);
    merge();
    check_generation_is_empty(0, 8);
    SAVE(0, 0, STATE(2)); /* this save keeps the tables and tags */
    SAVE(1, INT64_MAX, PUT(0, 1, 100), TAG(1, 4));
    SAVE(2, 0, STATE(0));
    SAVE(3, 7, STATE(0)); /* this save keeps the tables and tags */
    delete_process(4);
    check_all();
    for (int p = 1; p < PROCESSES; p += 1 + (p == 2))
        check_generation_is_empty(p, 7);
    SAVE(0, 8, STATE(0), PUT(2, 2, 101));
    SAVE(2, 0, STATE(1));
    SAVE(3, 9, STATE(3));
    SAVE(4, 1, TAG(0, 0));
    end();
}

void common_refused_saves_change_no_table(void **state)
{
    const struct change changes[] = {STATE(0), RANGE(0, 0, END), PUT(1, 1, 100), PUT(1, 2, 0), TAG(0, 9), UNTAG(1)};
    (void)state;
    begin();
    fill(0, 7);
    save(0, 7, changes, 6, MESH_ENOTSAVED);
    save(0, 8, changes, 6, MESH_ENOTSAVED);
    save(0, 0, changes, 1, MESH_ENOTSAVED);
    save(1, 8, changes, 6, MESH_ENOTSAVED);
    step_save(store, &(struct store_save){.of = ids[0], .expected = step_version(5)}, MESH_ENOTSAVED);
    step_save(store, &(struct store_save){.of = ids[0], .expected = step_version(1), .version = step_version(1)},
              MESH_OK);
    end();
}

void common_tags_are_found_by_range(void **state)
{
    (void)state;
    begin();
    for (int p = 0; p < PROCESSES; p++)
        SAVE(p, 7, STATE(1), TAG(0, 4), TAG(1, p == 1 ? 0 : 11), TAG(2, 5), TAG(3, 7 + p % 2));
    merge();
    SAVE(1, 7, TAG(0, 4), UNTAG(2));
    SAVE(2, 7, TAG(2, 0));
    for (int tag = 0; tag < NAMES; tag++)
        for (int from = 0; from < KEYS; from += 1 + from % 3)
            for (int to = END; to >= from; to -= 1 + (to + tag) % 4)
                check_find((struct finding){.tag = tag, .from = from, .to = to, .reverse = (from + to) % 2}, 1);
    end();
}

enum { CROWD = 60 };

struct crowd {
    unsigned seen[CROWD], count;
    char id[8];
    struct store_tagged last;
};

static void on_crowd(void *context, const struct store_tagged *found)
{
    struct crowd *c = context;
    bytes_to_text(c->id, found->id);
    c->seen[strtoul(c->id, NULL, 10)]++;
    c->count++;
    c->last = (struct store_tagged){keys[4], mesh_str(c->id)};
}

/* After each page, its last process loses its tag. The next page must still continue from that process. */
void common_equal_tags_are_paginated(void **state)
{
    (void)state;
    begin();
    for (int reverse = 0; reverse < 2; reverse++) {
        const mesh_bytes module = mesh_str(reverse ? "Down" : "Up");
        const struct store_row tag = {STORE_TAG, names[0], keys[4], 0}, untag = {.part = STORE_TAG, .name = names[0]};
        struct store_save s = {.of = {.capability = ids[0].capability, .module = module},
                               .version = step_version(1),
                               .rows = &tag,
                               .row_count = 1,
                               .generation = 7};
        struct store_tag_query query = {s.of.capability,    module,    names[0], {keys[4], keys[5]},
                                        .reverse = reverse, .limit = 7};
        struct crowd c = {.count = 0}, previous;
        for (int i = 0; i < CROWD; i++) {
            snprintf(c.id, sizeof c.id, "%d", i);
            s.of.id = mesh_str(c.id);
            step_save(store, &s, MESH_OK);
            if (i == CROWD / 2)
                merge();
        }
        s.expected = s.version, s.version = step_version(2), s.rows = &untag;
        while (c.count < CROWD) {
            const unsigned before = c.count;
            assert_int_equal(store_find_tagged(store, &query, on_crowd, &c), MESH_OK);
            assert_int_equal(c.count, before + 7 < CROWD ? before + 7 : CROWD);
            previous = c;
            s.of.id = previous.last.id = mesh_str(previous.id);
            query.after = &previous.last;
            step_save(store, &s, MESH_OK);
        }
        assert_int_equal(store_find_tagged(store, &query, on_crowd, &c), MESH_OK);
        for (int i = 0; i < CROWD; i++)
            assert_int_equal(c.seen[i], 1);
    }
    store_close(store, 10000);
}

/* ---- Random histories ---- */

static uint64_t random_state;

static int pick(int below)
{
    return (int)random_below(&random_state, (size_t)below);
}

static size_t random_changes(struct change *changes)
{
    size_t count = 0;
    for (int name = 0; name < NAMES; name++) {
        const int density = pick(3) == 0 ? 0 : 1 + pick(6), from = pick(KEYS);
        for (int key = 0; key < KEYS; key++)
            if (pick(KEYS) < density)
                changes[count++] = (struct change)PUT(name, key, pick(3) == 0 ? 0 : 1 + (unsigned)pick(60000));
        if (pick(5) == 0)
            changes[count++] = (struct change)RANGE(name, from, (unsigned)(from + 1 + pick(KEYS - from)));
        if (pick(3) == 0)
            changes[count++] = (struct change){STORE_TAG, name, pick(2) ? pick(KEYS) : 4, pick(4) != 0};
    }
    if (count == 0 || pick(2) == 0) { /* the state must be the first row of a save */
        changes[count++] = changes[0];
        changes[0] = (struct change)STATE(1);
    }
    return count;
}

static void random_save(int p)
{
    static uint64_t generations = 100;
    struct change changes[CHANGES_MAX] = {STATE(1)};
    const int kind = pick(30);
    if (kind == 0)
        delete_process(p);
    else if (kind <= 2)
        SAVE(p, 0, STATE(kind == 1));
    else
        save(p, kind == 3 || model[p].generation == 0 ? ++generations : model[p].generation, changes,
             random_changes(changes), kind == 4 ? MESH_ENOTSAVED : MESH_OK);
}

static void random_queries(int p)
{
    const int name = pick(NAMES), from = pick(KEYS), to = from + 1 + pick(KEYS - from);
    const struct store_table_query limits = {
        .reverse = pick(2), .limit = 1 + (uint32_t)pick(KEYS), .limit_bytes = pick(3) ? 99999 : 1 + (size_t)pick(99)};
    check_read(p, name, from, to, limits);
    check_read(p, name, 0, END, unlimited(pick(2)));
    check_count(p, name, (const int[]){from, to, to, END}, to < END ? (uint32_t)pick(3) : 1);
    check_find((struct finding){.p = p, .tag = name, .from = pick(2) ? from : 0, .to = to, .reverse = pick(2)},
               1 + (uint32_t)pick(2));
    check_process(p);
}

void common_tables_follow_a_model(void **state)
{
    (void)state;
    begin();
    random_state = 1;
    const int steps = store_is_database(store) ? rounds_of(25, 10000) : rounds_sequential(150, 10000);
    for (int step = 0; step < steps; step++) {
        const int p = pick(PROCESSES), event = pick(50);
        random_save(p);
        random_queries(p);
        if (event < 2)
            merge();
        else if (event == 2)
            reopen();
        else if (event == 3)
            check_all();
    }
    end();
}
