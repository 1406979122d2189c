/* Random puts, deletes, scans and tags, on a process and on its model. See tables_model.h. */
#include "simulated/property/tables_model.h"

#include "base/util/bytes.h"
#include "support/check.h"
#include "support/random.h"

enum { KEY_BYTES = 4, HOT_KEYS = 12, LARGE_BYTES = 20000 };

/* One name is a prefix of the other. */
static const char *const table_names[MODEL_TABLES] = {"t", "tt"};
const char *const model_tag_names[MODEL_TAGS] = {"s", "st"};

static struct {
    uint8_t bytes[KEY_BYTES];
    size_t len;
} keys[MODEL_KEYS];

void model_init(void)
{
    static const uint8_t alphabet[] = {0, 1, 'a', 255};
    for (size_t i = 1; i < MODEL_KEYS; i++) {
        keys[i] = keys[i - 1];
        if (keys[i].len < KEY_BYTES) {
            keys[i].bytes[keys[i].len++] = 0;
            continue;
        }
        while (keys[i].bytes[keys[i].len - 1] == 255)
            keys[i].len--;
        uint8_t *last = &keys[i].bytes[keys[i].len - 1];
        *last = ((const uint8_t *)memchr(alphabet, *last, sizeof alphabet))[1];
    }
}

mesh_bytes model_key(size_t number)
{
    return (mesh_bytes){keys[number].bytes, keys[number].len};
}

static size_t pick(struct model_step *s, size_t n)
{
    return random_below(&s->chance, n);
}

/* Picks a random key. Half of the picks go to a few keys, so that operations often collide. */
static size_t pick_key(struct model_step *s)
{
    return pick(s, 2) == 0 ? pick(s, HOT_KEYS) * (MODEL_KEYS - 1) / (HOT_KEYS - 1) : pick(s, MODEL_KEYS);
}

/* Returns rc if it is MESH_OK or an error that makes the step void. Fails the test for any other error. */
static int checked(const struct model_step *s, int rc)
{
    if (rc != MESH_OK && rc != MESH_ESYSTEM && rc != MESH_ENOTSAVED && rc != MESH_ESTOPPING)
        fail_msg("seed %d: unexpected %s", (int)s->seed, mesh_error_name(rc));
    return rc;
}

/* Returns the size of a value's padding. A few values are large, so that a scan's pages also reach their limit in
 * bytes. */
static size_t padding_of(uint16_t value)
{
    return value % 64 == 0 ? LARGE_BYTES : value % 8;
}

static void compare_value(const struct model_step *s, size_t table, size_t key, mesh_term found)
{
    const uint16_t expected = s->model->rows[table][key];
    uint16_t value = 0;
    mesh_bytes padding = {0};
    if (mesh_match(found, "{~u, ~b}", &value, &padding) != MESH_OK || value != expected ||
        padding.len != padding_of(value))
        fail_msg("seed %d: key %zu of table %zu has %d, not %d", (int)s->seed, key, table, value, expected);
}

/* ---- Ranges ---- */

struct range {
    mesh_range given;
    size_t from, to; /* the numbers of the keys that bound the range */
};

static struct range pick_range(struct model_step *s)
{
    struct range r = {.from = pick_key(s), .to = pick_key(s), .given.reverse = pick(s, 2) == 0};
    if (pick(s, 3) > 0) {
        r.given.from = model_key(r.from);
        r.given.after = pick(s, 2) == 0;
    }
    if (pick(s, 2) == 0)
        r.given.to = model_key(r.to);
    if (pick(s, 3) == 0) {
        r.given.prefix = model_key(pick_key(s));
        r.given.prefix.len = pick(s, r.given.prefix.len + 1);
    }
    return r;
}

static bool range_has(const struct range *r, size_t key)
{
    const mesh_range *g = &r->given;
    if (g->from.data != NULL && (key >= r->from + g->after) == g->reverse)
        return false;
    if (g->to.data != NULL && (key < r->to) == g->reverse)
        return false;
    return g->prefix.len == 0 ||
           (keys[key].len >= g->prefix.len && memcmp(keys[key].bytes, g->prefix.data, g->prefix.len) == 0);
}

/* ---- Writes ---- */

static int put(struct model_step *s, size_t table, size_t key)
{
    static const uint8_t zeros[LARGE_BYTES];
    const uint16_t value = (uint16_t)(1 + pick(s, UINT16_MAX));
    const mesh_bytes padding = {zeros, padding_of(value)};
    s->model->rows[table][key] = value;
    return mesh_table_putf(s->self, table_names[table], model_key(key), "{~u, ~b}", value, padding);
}

static int put_many(struct model_step *s, size_t table)
{
    int rc = MESH_OK;
    const size_t stride = 1 + pick(s, 4);
    for (size_t key = pick(s, MODEL_KEYS / 2); key < MODEL_KEYS && rc == MESH_OK; key += stride)
        rc = put(s, table, key);
    return rc;
}

static int delete_range(struct model_step *s, size_t table)
{
    const struct range r = pick_range(s);
    for (size_t key = 0; key < MODEL_KEYS; key++)
        if (range_has(&r, key))
            s->model->rows[table][key] = 0;
    return mesh_table_delete_range(s->self, table_names[table], &r.given);
}

static int change_tag(struct model_step *s)
{
    const size_t tag = pick(s, MODEL_TAGS), value = pick(s, 4);
    s->model->tags[tag] = (uint16_t)value;
    return value > 0 ? mesh_tag(s->self, model_tag_names[tag], model_key(value))
                     : mesh_untag(s->self, model_tag_names[tag]);
}

int model_write(struct model_step *s)
{
    const size_t table = pick(s, MODEL_TABLES), key = pick_key(s), what = pick(s, 20);
    if (what < 9)
        return checked(s, put(s, table, key));
    if (what < 10)
        return checked(s, put_many(s, table));
    if (what < 12)
        return checked(s, delete_range(s, table));
    if (what < 15)
        return checked(s, change_tag(s));
    s->model->rows[table][key] = 0;
    return checked(s, mesh_table_delete(s->self, table_names[table], model_key(key)));
}

/* ---- Reads ---- */

static int get(struct model_step *s, size_t table, size_t key)
{
    mesh_result row;
    const int rc = mesh_table_get(s->self, table_names[table], model_key(key), &row);
    if (rc == MESH_ENOROW && s->model->rows[table][key] != 0)
        fail_msg("seed %d: key %zu of table %zu is missing", (int)s->seed, key, table);
    if (rc == MESH_OK)
        compare_value(s, table, key, row.value);
    return rc == MESH_ENOROW ? MESH_OK : checked(s, rc);
}

static int count(struct model_step *s, size_t table)
{
    uint64_t found = 0, expected = 0;
    for (size_t key = 0; key < MODEL_KEYS; key++)
        expected += s->model->rows[table][key] != 0;
    const int rc = checked(s, mesh_table_count(s->self, table_names[table], &found));
    if (rc == MESH_OK && found != expected)
        fail_msg("seed %d: table %zu counts %d rows, not %d", (int)s->seed, table, (int)found, (int)expected);
    return rc;
}

/* Scans a range, and compares it with the model. If `writes` is set, the tables are changed between some rows. */
static int scan(struct model_step *s, size_t table, const struct range *r, bool writes)
{
    mesh_cursor cursor;
    mesh_row row;
    uint64_t left = r->given.limit > 0 ? r->given.limit : UINT64_MAX;
    int rc = mesh_table_scan(s->self, table_names[table], &r->given, &cursor);
    for (size_t i = 0; i < MODEL_KEYS && left > 0 && rc == MESH_OK; i++) {
        const size_t key = r->given.reverse ? MODEL_KEYS - 1 - i : i;
        if (s->model->rows[table][key] == 0 || !range_has(r, key))
            continue;
        rc = mesh_table_next(s->self, &cursor, &row);
        if (rc == MESH_ENOROW || (rc == MESH_OK && !bytes_equal(row.key, model_key(key))))
            fail_msg("seed %d: a scan of table %zu does not return key %zu next", (int)s->seed, table, key);
        if (rc == MESH_OK)
            compare_value(s, table, key, row.value);
        if (rc == MESH_OK && writes && pick(s, 16) == 0)
            rc = model_write(s);
        left--;
    }
    if (rc == MESH_OK && (rc = mesh_table_next(s->self, &cursor, &row)) == MESH_OK)
        fail_msg("seed %d: a scan of table %zu returns a row too many", (int)s->seed, table);
    return rc == MESH_ENOROW ? MESH_OK : checked(s, rc);
}

static int scan_some(struct model_step *s, size_t table, bool writes)
{
    struct range r = pick_range(s);
    r.given.limit = pick(s, 3) > 0 ? 1 + pick(s, 8) : 0;
    return scan(s, table, &r, writes);
}

int model_read(struct model_step *s)
{
    const size_t table = pick(s, MODEL_TABLES), what = pick(s, 5);
    if (what < 2)
        return get(s, table, pick_key(s));
    return what < 3 ? count(s, table) : scan_some(s, table, s->may_write && pick(s, 3) == 0);
}

int model_compare_all(struct model_step *s)
{
    int rc = MESH_OK;
    for (size_t table = 0; table < MODEL_TABLES && rc == MESH_OK; table++) {
        rc = count(s, table);
        rc = rc == MESH_OK ? scan(s, table, &(struct range){0}, false) : rc;
    }
    return rc;
}
