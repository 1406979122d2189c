/* Random changes and reads of tables against a plain array, within the handlers that make them. Saves and loads overlap
 * in every order, and the cache holds nothing, a little or all. The keys are adjacent in byte order, so that bounds,
 * successors and prefixes coincide. The same steps also run on real threads, which evict each other's rows. */
#include "support/check.h"

#include <mesh_test.h>

#include "base/util/bytes.h"
#include "support/random.h"
#include "support/shelf.h"
#include "support/workers.h"

enum { KEYS = 1 + 4 + 16 + 64, TABLES = 2, PROCESSES = 8 };

static struct key {
    uint8_t bytes[3];
    size_t len;
} keys[KEYS];

/* The expected tables of each process. A value of 0 is a missing row. */
static struct model {
    uint64_t random;
    int values[TABLES][KEYS], last;
} models[PROCESSES];

static const char *const names[TABLES] = {"t", "t\1"};

static bool has_long_logs;

static mesh_bytes key_at(size_t i)
{
    return (mesh_bytes){keys[i].bytes, keys[i].len};
}

static void make_keys(struct key prefix, size_t *count)
{
    keys[(*count)++] = prefix;
    for (size_t i = 0; prefix.len < sizeof prefix.bytes && i < 4; i++) {
        struct key longer = prefix;
        longer.bytes[longer.len++] = (uint8_t) "\0\1a\377"[i];
        make_keys(longer, count);
    }
}

static bool chance(struct model *m, size_t one_in)
{
    return random_below(&m->random, one_in) == 0;
}

static mesh_range random_range(struct model *m)
{
    const size_t from = random_below(&m->random, KEYS), span = random_below(&m->random, chance(m, 2) ? 6 : KEYS);
    mesh_range range = {.reverse = chance(m, 2), .after = chance(m, 3)};
    if (!chance(m, 4))
        range.from = key_at(from);
    if (!chance(m, 4))
        range.to = key_at((range.reverse ? from + KEYS - span : from + span) % KEYS);
    if (chance(m, 5))
        range.prefix = key_at(random_below(&m->random, KEYS));
    return range;
}

static bool is_in(const mesh_range *r, mesh_bytes key)
{
    const bool is_beyond_from = bytes_compare(key, r->from) >= (r->after ? 1 : 0);
    return key.len >= r->prefix.len && bytes_equal((mesh_bytes){key.data, r->prefix.len}, r->prefix) &&
           (r->from.data == NULL || is_beyond_from != r->reverse) &&
           (r->to.data == NULL || (bytes_compare(key, r->to) < 0) != r->reverse);
}

static void assert_value(mesh_term term, int expected)
{
    int value;
    assert_int_equal(mesh_match(term, "~i", &value), MESH_OK);
    assert_int_equal(value, expected);
}

static void change(mesh_process *self, struct model *m, size_t t)
{
    const size_t kind = random_below(&m->random, 20), first = random_below(&m->random, KEYS);
    const size_t end = chance(m, 8) ? first + 24 : first + 1;
    const mesh_range range = random_range(m);
    if (kind == 0)
        assert_int_equal(mesh_table_delete_range(self, names[t], &range), MESH_OK);
    for (size_t k = 0; k < KEYS; k++) {
        if (kind == 0 ? !is_in(&range, key_at(k)) : k < first || k >= end)
            continue;
        m->values[t][k] = kind < 8 ? 0 : ++m->last;
        if (kind >= 8)
            assert_int_equal(mesh_table_putf(self, names[t], key_at(k), "~i", m->last), MESH_OK);
        else if (kind > 0)
            assert_int_equal(mesh_table_delete(self, names[t], key_at(k)), MESH_OK);
    }
}

static void scan(mesh_process *self, struct model *m, size_t t, mesh_range range, bool changes)
{
    mesh_cursor cursor;
    mesh_row row;
    assert_int_equal(mesh_table_scan(self, names[t], &range, &cursor), MESH_OK);
    for (size_t i = 0, found = 0; i < KEYS && (range.limit == 0 || found < range.limit); i++) {
        const size_t k = range.reverse ? KEYS - 1 - i : i;
        const int value = m->values[t][k];
        if (value == 0 || !is_in(&range, key_at(k)))
            continue;
        found++;
        assert_int_equal(mesh_table_next(self, &cursor, &row), MESH_OK);
        if (changes && chance(m, 3))
            change(self, m, t);
        assert_true(bytes_equal(row.key, key_at(k)));
        assert_value(row.value, value);
    }
    assert_int_equal(mesh_table_next(self, &cursor, &row), MESH_ENOROW);
}

static void get(mesh_process *self, struct model *m, size_t t)
{
    const size_t k = random_below(&m->random, KEYS);
    mesh_result result;
    assert_int_equal(mesh_table_get(self, names[t], key_at(k), &result), m->values[t][k] ? MESH_OK : MESH_ENOROW);
    if (m->values[t][k] != 0)
        assert_value(result.value, m->values[t][k]);
}

static void count(mesh_process *self, const struct model *m, size_t t)
{
    uint64_t counted, expected = 0;
    for (size_t k = 0; k < KEYS; k++)
        expected += m->values[t][k] != 0;
    assert_int_equal(mesh_table_count(self, names[t], &counted), MESH_OK);
    assert_int_equal(counted, expected);
}

static struct model *model_of(const mesh_process *self)
{
    return &models[*(const char *)mesh_id(self).data - 'a'];
}

/* Adds many unsaved changes. mesh_table_count must then read the old rows of their keys, even those of earlier
 * steps. */
static void lengthen_log(mesh_process *self)
{
    for (int i = 0; i < 300; i++)
        assert_int_equal(mesh_table_putf(self, "ballast", mesh_key_int(i), "nil"), MESH_OK);
}

static int step(mesh_process *self)
{
    struct model *m = model_of(self);
    if (has_long_logs && chance(m, 3))
        lengthen_log(self);
    for (size_t left = 1 + random_below(&m->random, 6); left > 0; left--) {
        const size_t t = chance(m, 4), kind = random_below(&m->random, 10);
        mesh_range range = random_range(m);
        range.limit = chance(m, 2) ? random_below(&m->random, 5) : 0;
        if ((has_long_logs && chance(m, 3)) || kind == 9)
            count(self, m, t);
        else if (kind < 5)
            change(self, m, t);
        else if (kind < 7)
            scan(self, m, t, range, chance(m, 4));
        else
            get(self, m, t);
    }
    return MESH_OK;
}

static int failing_step(mesh_process *self)
{
    struct model *m = model_of(self), before = *m;
    (void)step(self);
    memcpy(m->values, before.values, sizeof m->values);
    return MESH_EINVAL;
}

static int forgetting_step(mesh_process *self)
{
    (void)step(self);
    memset(model_of(self)->values, 0, sizeof models->values);
    return mesh_forget(self);
}

static int compare_all(mesh_process *self)
{
    for (size_t t = 0; t < TABLES; t++) {
        count(self, model_of(self), t);
        scan(self, model_of(self), t, (mesh_range){0}, false);
    }
    return MESH_OK;
}

static void reset_models(uint64_t seed)
{
    for (size_t p = 0; p < PROCESSES; p++)
        models[p] = (struct model){.random = seed * PROCESSES + p};
}

static uint64_t schedule;

static void take_time(struct fake *f)
{
    (void)f;
    shelf_wait_ms(random_below(&schedule, 3));
}

static void play(uint64_t seed)
{
    static const uint64_t caches[] = {1, 1500, 6000, 0};
    mesh_test_begin(schedule = seed);
    shelf_start(seed / 4 % 2 == 0, caches[seed % 4], 0);
    reset_models(seed);
    shelf.fake.meanwhile = take_time;
    shelf.fake.late = UINT32_MAX;
    if (seed / 4 % 2 == 0) /* a store that is not shared is read on the handler's stack */
        shelf.fake.slow_reads = shelf.fake.late_reads = UINT32_MAX;
    for (int round = 0; round < 12; round++) {
        for (size_t left = random_below(&schedule, 16); left > 0; left--)
            shelf_cast(random_below(&schedule, 4) == 0 ? "b" : "a", step);
        const size_t ending = random_below(&schedule, 12);
        const int rc = shelf_call("a", ending == 0 ? failing_step : ending == 1 ? forgetting_step : step);
        assert_int_equal(rc, ending == 0 ? MESH_ECRASHED : MESH_OK);
        if (ending < 6)
            mesh_test_advance(1000);
        if (ending < 6)
            shelf_passivate();
    }
    mesh_test_advance(1000);
    shelf_passivate();
    assert_int_equal(shelf_stats().table_cache_bytes, 0);
    assert_int_equal(shelf_call("a", compare_all), MESH_OK);
    assert_int_equal(shelf_call("b", compare_all), MESH_OK);
    shelf_stop();
    mesh_test_end();
}

TEST(a_handler_sees_all_earlier_changes)
{
    for (uint64_t seed = 1; seed <= 8 * random_seeds(4); seed++)
        play(seed);
}

TEST(counts_are_exact_behind_many_unsaved_changes)
{
    has_long_logs = true;
    for (uint64_t seed = 1; seed <= 8 * random_seeds(1); seed++)
        play(seed);
    has_long_logs = false;
}

TEST(threads_evict_rows_of_running_processes)
{
    for (int shared = 0; shared < 2; shared++) {
        shelf_start(shared, 8000, workers_or(4));
        reset_models(1);
        for (int round = 0; round < rounds_of(3, 200); round++) {
            for (int i = 0; i < 10 * PROCESSES; i++)
                shelf_cast((char[]){(char)('a' + i % PROCESSES), '\0'}, step);
            for (int p = 0; p < PROCESSES; p++)
                assert_int_equal(shelf_call((char[]){(char)('a' + p), '\0'}, compare_all), MESH_OK);
        }
        assert_true(shelf_stats().table_evictions > 0);
        shelf_stop();
    }
}

int main(void)
{
    make_keys((struct key){0}, &(size_t){0});
    return cases_run(NULL, NULL);
}
