/* Conformance tests for queries by value (node/storage/find_merge.c). Seeded tags and bounds in mixed types and
 * units are compared with a plain filter, which has its own arithmetic. */
#include <stdio.h>

#include <mesh.h>

#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "node/storage/find.h"
#include "support/random.h"
#include "unit/store/common.h"

enum { PROCESSES = 120, TAGS = 8, ELEMENTS = 3, ENCODINGS = 3 };

__extension__ typedef __int128 ticks; /* a tick is a twelfth of a nanosecond */

static const struct {
    const char *text;
    int64_t quarter; /* a quarter of the unit, in ticks */
} units[] = {{NULL, 3000000},           {NULL, 3000000},           {":nanosecond", 3},
             {":microsecond", 3000},    {":second", 3000000000},   {":minute", 180000000000},
             {":hour", 10800000000000}, {":day", 259200000000000}, {"{1, 60}", 50000000}};

/* The layout of each tag's values: q is a quantity, and s a string. Several letters make a tuple. */
static const char *const layouts[TAGS] = {"q", "q", "q", "q", "sq", "qs", "qq", "qsq"};

struct value {
    ticks element[ELEMENTS];
    size_t count;
    char text[200];
    struct key_bound key;
};

static uint64_t random_state;
static struct value values[TAGS][PROCESSES];

static size_t pick(size_t below)
{
    return random_below(&random_state, below);
}

static size_t pick_encoding(void)
{
    return pick(2 * (sizeof units / sizeof *units));
}

/* Prints a quantity: a small count, one at a limit of a type, or one near a value that other units have too. */
static ticks print_quantity(FILE *to, size_t encoding)
{
    static const int limits[] = {8, 53, 63, 64};
    const int64_t quarter = units[encoding / 2].quarter;
    const char *unit = units[encoding / 2].text;
    const size_t kind = pick(8);
    ticks quarters = kind < 2    ? (ticks)pick(300)
                     : kind == 2 ? (ticks)4 << limits[pick(4)]
                                 : (ticks)pick(3) * 43200000000000 / quarter;
    quarters += pick(2) ? (int)pick(9) - 4 : 0;
    const bool negative = pick(5) == 0;
    quarters = quarters < 0 ? 0 : encoding % 2 ? (ticks)(double)quarters : quarters / 4 * 4;
    fprintf(to, "%s%s", unit != NULL ? "{" : "", negative ? "-" : "");
    if (encoding % 2)
        fprintf(to, "%.2f", (double)quarters / 4);
    else
        fprintf(to, "%.0llu%d", (unsigned long long)(quarters / 40), (int)(quarters / 4 % 10));
    if (unit != NULL)
        fprintf(to, ", %s}", unit);
    return (negative ? -quarters : quarters) * quarter;
}

/*
 * Makes a random value with this layout. `encodings` lists the usual encoding, a frequent one and a rare one. It is
 * NULL for the bound of a query, which may also be a shorter tuple.
 */
static void make_value(struct value *v, const char *layout, const size_t *encodings)
{
    LOCAL_BUF(key);
    FILE *to = fmemopen(v->text, sizeof v->text, "w");
    v->count = encodings != NULL || pick(2) ? strlen(layout) : 1 + pick(strlen(layout));
    for (size_t i = 0; i < v->count; i++) {
        fputs(i > 0 ? ", " : layout[1] != '\0' ? "{" : "", to);
        if (layout[i] == 's')
            fprintf(to, "\"%d\"", (int)(v->element[i] = (ticks)pick(3)));
        else
            v->element[i] = print_quantity(to, encodings ? encodings[pick(80) ? pick(3) == 0 : 2] : pick_encoding());
    }
    fputs(layout[1] != '\0' ? "}" : "", to);
    fclose(to);
    assert_int_equal(mesh_key_parse(mesh_str(v->text), &key), MESH_OK);
    key_bound_set(&v->key, mesh_buf_bytes(&key));
}

static int compare(const struct value *a, const struct value *b)
{
    for (size_t i = 0; i < a->count && i < b->count; i++)
        if (a->element[i] != b->element[i])
            return a->element[i] < b->element[i] ? -1 : 1;
    return (int)a->count - (int)b->count;
}

static void save_tags(struct store *store, const char *module)
{
    size_t encodings[TAGS][ENCODINGS];
    for (int t = 0; t < TAGS; t++)
        for (int i = 0; i < ENCODINGS; i++)
            encodings[t][i] = i > 0 && pick(4) == 0 ? encodings[t][0] : pick_encoding();
    for (int p = 0; p < PROCESSES; p++) {
        const uint8_t id = (uint8_t)p;
        struct store_row rows[TAGS];
        for (int t = 0; t < TAGS; t++) {
            make_value(&values[t][p], layouts[t], encodings[t]);
            rows[t] = (struct store_row){STORE_TAG, {&"abcdefgh"[t], 1}, key_bound_bytes(&values[t][p].key), 0};
        }
        struct store_save save = {.of = {mesh_str("cap"), mesh_str(module), {&id, 1}},
                                  .version = step_version(1),
                                  .rows = rows,
                                  .row_count = TAGS,
                                  .generation = 7};
        step_save(store, &save, MESH_OK);
    }
}

struct listing {
    uint32_t count;
    uint8_t ids[PROCESSES];
};

static void on_match(void *context, const struct store_tagged *found)
{
    struct listing *l = context;
    assert_true(l->count < PROCESSES);
    l->ids[l->count++] = *(const uint8_t *)found->id.data;
}

static struct listing list_pages(struct store *store, mesh_query query, const struct value *of)
{
    static struct find_query decoded;
    struct listing l = {0};
    LOCAL_BUF(cursor);
    for (;;) {
        const uint32_t before = l.count;
        bool has_other_kind;
        LOCAL_BUF(term);
        assert_int_equal(find_query_write(&query, &term), MESH_OK);
        assert_int_equal(find_query_read(mesh_buf_term(&term), &decoded), MESH_OK);
        assert_int_equal(find_merge_page(store, &decoded, on_match, &l, &has_other_kind), MESH_OK);
        assert_false(has_other_kind);
        if (l.count - before <= query.limit)
            return l;
        const uint8_t *id = &l.ids[--l.count - 1];
        assert_int_equal(
            find_query_write_cursor(&(struct store_tagged){key_bound_bytes(&of[*id].key), {id, 1}}, &cursor), MESH_OK);
        query.cursor = mesh_buf_bytes(&cursor);
    }
}

static void check_query(struct store *store, const char *module, int t)
{
    struct value bounds[3] = {0}, *equal = &bounds[0], *lower = &bounds[1], *upper = &bounds[2];
    const char tag[] = {(char)('a' + t), '\0'};
    mesh_query q = {"cap", module, tag, .timeout_ms = 60000, .reverse = pick(2)};
    mesh_bytes *const fields[] = {&q.equal, q.reverse ? &q.to : &q.from, q.reverse ? &q.from : &q.to};
    q.limit = 1 + (uint32_t)pick(60);
    for (int i = 0; i < 3; i++) {
        if (pick(i == 0 ? 5 : 2) != 0)
            continue;
        if (pick(3) == 0)
            bounds[i] = values[t][pick(PROCESSES)];
        while (!key_has_quantity(key_bound_bytes(&bounds[i].key)))
            make_value(&bounds[i], layouts[t], NULL);
        *fields[i] = key_bound_bytes(&bounds[i].key);
    }
    const struct listing l = list_pages(store, q, values[t]);
    int found[PROCESSES] = {0};
    for (uint32_t i = 0; i < l.count; i++) {
        found[l.ids[i]]++;
        if (i > 0 && compare(&values[t][l.ids[i - 1]], &values[t][l.ids[i]]) * (q.reverse ? -1 : 1) > 0)
            fail_msg("%s: %s is followed by %s", module, values[t][l.ids[i - 1]].text, values[t][l.ids[i]].text);
    }
    for (int p = 0; p < PROCESSES; p++) {
        const struct value *v = &values[t][p];
        if (found[p] != ((equal->count == 0 || compare(v, equal) == 0) && compare(v, lower) >= 0 &&
                         (upper->count == 0 || compare(v, upper) < 0)))
            fail_msg("%s: %s is found %d times by equal %s, from %s, before %s", module, v->text, found[p], equal->text,
                     lower->text, upper->text);
    }
}

/* ---- A rare unit among many times ---- */

struct times {
    const char *module, *before, *unit, *after;
    long long first;
};

static void make_time(struct value *v, const struct times *t, long long count, const char *unit)
{
    LOCAL_BUF(key);
    snprintf(v->text, sizeof v->text, "%s{%lld, %s}%s", t->before, count, unit, t->after);
    assert_int_equal(mesh_key_parse(mesh_str(v->text), &key), MESH_OK);
    key_bound_set(&v->key, mesh_buf_bytes(&key));
}

static void save_time(struct store *store, const struct times *t, uint8_t id, uint64_t step, const char *unit)
{
    make_time(&values[0][id], t, t->first + id, unit);
    struct store_row row = {STORE_TAG, mesh_str("t"), key_bound_bytes(&values[0][id].key), 0};
    struct store_save save = {.of = {mesh_str("cap"), mesh_str(t->module), {&id, 1}},
                              .expected = step_version(step - 1),
                              .version = step_version(step),
                              .rows = &row,
                              .row_count = 1,
                              .generation = 7};
    step_save(store, &save, MESH_OK);
}

/*
 * Checks that a query finds a new time unit. Before each query, an earlier one has seen all units so far, and a commit
 * has then added another unit in the middle of the index.
 */
static void check_rare_units(struct store *store, const struct times *t)
{
    static const char *const rare[] = {":day", "{604800, 1}", ":hour", ":minute"};
    struct value above;
    make_time(&above, t, t->first + PROCESSES, t->unit);
    const mesh_query q = {"cap", t->module, "t", .from = key_bound_bytes(&above.key), .limit = 2, .timeout_ms = 60000};
    for (uint8_t id = 0; id < 40; id++)
        save_time(store, t, id, 1, t->unit);
    for (uint8_t i = 0; i < 4; i++) {
        assert_int_equal(list_pages(store, q, values[0]).count, i);
        save_time(store, t, (uint8_t)(30 - i), 2, rare[i]);
    }
    assert_int_equal(list_pages(store, q, values[0]).count, 4);
}

void common_known_times_are_skipped(void **state)
{
    const struct times t = {"Known", "", ":second", "", 0};
    const struct store_tag_query query = {
        mesh_str("cap"), mesh_str(t.module),
        mesh_str("t"),   {mesh_str("\5\2"), mesh_str("\6")},
        .limit = 1,      .known = {mesh_str("\5\2"), {{"\4second", sizeof "\4second"}}}};
    struct store *store = common_open();
    struct listing l = {0};
    (void)state;
    for (uint8_t id = 0; id < 4; id++)
        save_time(store, &t, id, 1, id == 2 ? ":hour" : t.unit);
    assert_int_equal(store_find_tagged(store, &query, on_match, &l), MESH_OK);
    save_time(store, &t, 2, 2, t.unit);
    assert_int_equal(store_find_tagged(store, &query, on_match, &l), MESH_OK);
    assert_int_equal(l.count, 1);
    assert_int_equal(l.ids[0], 2);
    store_close(store, 10000);
}

void common_tags_reveal_a_rare_unit(void **state)
{
    static const struct times cases[] = {{"Durations", "", ":second", "", 0},
                                         {"Dates", "", ":second", "", INT32_MAX - 30},
                                         {"Frames", "{", "{1, 60}", ", \"a\"}", 0},
                                         {"Second", "{{1, :second}, ", ":second", "}", 0}};
    struct store *store = common_open();
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        check_rare_units(store, &cases[i]);
    store_close(store, 10000);
}

void common_tags_compare_by_value(void **state)
{
    struct store *store = common_open();
    (void)state;
    for (uint64_t seed = 0; seed < random_seeds(5); seed += store_is_database(store) ? 5 : 1) {
        char module[32];
        snprintf(module, sizeof module, "Seed%u", (unsigned)seed);
        random_state = seed;
        save_tags(store, module);
        for (int i = 0; i < 4 * TAGS; i++)
            check_query(store, module, i % TAGS);
    }
    store_close(store, 10000);
}
