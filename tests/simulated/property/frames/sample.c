/* Generates, spoils and encodes samples: see sample.h. */
#include "sample.h"

#include <math.h>

#include "support/check.h"
#include "support/random.h"

#define OK(call) assert_int_equal(call, MESH_OK)

/* Returns a random integer, often near a boundary between two encodings. */
static uint64_t random_integer(uint64_t *random)
{
    const uint64_t border = (UINT64_C(1) << random_below(random, 64)) - 1 + random_below(random, 3);
    return random_below(random, 4) == 0 ? random_next(random) : random_below(random, 2) ? border : 0 - border;
}

static double random_double(uint64_t *random)
{
    const double special[] = {0.0, -0.0, HUGE_VAL, -HUGE_VAL, (double)NAN, 5e-324, 1.0};
    return random_below(random, 4) == 0 ? special[random_below(random, sizeof special / sizeof *special)]
                                        : (double)(int64_t)random_integer(random) / 3;
}

static const char *random_text(uint64_t *random, char *text, size_t size)
{
    const size_t len = random_below(random, size);
    for (size_t i = 0; i < len; i++)
        text[i] = (char)(1 + random_below(random, 255));
    text[len] = '\0';
    return text;
}

static void make_matrices(uint64_t *random, struct sample *v)
{
    for (size_t i = 0; i < 3; i++)
        random_text(random, v->names[i], sizeof v->names[i]);
    for (size_t i = 0; i < 4; i++) {
        v->marks[i / 2][0][i % 2] = random_below(random, 2);
        v->labels[i / 2][i % 2] = (const char *[]){NULL, "", "label", v->text}[random_below(random, 4)];
        v->board[i / 2][i % 2].weight = random_double(random);
    }
    v->row_count = (uint8_t)random_below(random, 4);
}

void sample_make(uint64_t *random, struct specimen *s)
{
    const mesh_term terms[] = {{0}, mesh_constant("1"), mesh_constant("{:error, [1, \"two\", %{a: {}}]}")};
    struct sample *v = &s->value;
    for (size_t i = 0; i < sizeof *s; i++)
        ((uint8_t *)s)[i] = (uint8_t)random_next(random);
    v->huge = random_integer(random);
    v->large = (uint32_t)random_integer(random);
    v->wide = (int64_t)random_integer(random);
    v->single = (float)random_double(random);
    v->colour = (enum colour[]){RED, GREEN, BLUE}[random_below(random, 3)];
    random_text(random, v->name, sizeof v->name);
    v->text = random_below(random, 5) == 0 ? NULL : random_text(random, s->text, sizeof s->text);
    v->bytes = random_below(random, 5) == 0 ? (mesh_bytes){0} : (mesh_bytes){s->bytes, random_below(random, 300)};
    v->term = terms[random_below(random, 3)];
    v->flag = random_below(random, 2);
    for (size_t i = 0; i < 3; i++)
        v->flags[i] = random_below(random, 2);
    v->corners[0].weight = random_double(random);
    v->corners[1].weight = random_double(random);
    v->level_count = (int)random_below(random, 5);
    v->items = (struct items){.items = s->items, .count = random_below(random, SAMPLE_ITEMS + 1)};
    for (size_t i = 0; i < SAMPLE_ITEMS; i++) {
        random_text(random, s->items[i].code, sizeof s->items[i].code);
        s->items[i].label = (const char *[]){NULL, "", "label"}[random_below(random, 3)];
    }
    v->numbers = random_below(random, 3) == 0
                     ? (struct numbers){0}
                     : (struct numbers){.items = s->numbers, .count = random_below(random, SAMPLE_NUMBERS + 1)};
    for (size_t i = 0; i < SAMPLE_NUMBERS; i++)
        s->numbers[i] = random_double(random);
    make_matrices(random, v);
}

void sample_spoil(struct sample *value, enum flaw flaw)
{
    static struct item unended = {.code = {'a', 'b', 'c', 'd', 'e', 'f'}};
    static const uint8_t like_a_frame[] = {1, 1, 0, 0};
    if (flaw == NO_NUL)
        memset(value->name, 'x', sizeof value->name);
    else if (flaw == NO_NUL_IN_NAMES)
        memset(value->names[1], 'x', sizeof value->names[1]);
    else if (flaw == NO_NUL_IN_ITEM || flaw == NO_ITEMS)
        value->items = (struct items){.items = flaw == NO_ITEMS ? NULL : &unended, .count = 1};
    else if (flaw == UNNAMED_COLOUR)
        value->colour = value->flag ? 1 : 4;
    else if (flaw == HIGH_COUNT || flaw == NEGATIVE_COUNT)
        value->level_count = flaw == HIGH_COUNT ? 5 : -1;
    else
        value->term = (mesh_term){like_a_frame, sizeof like_a_frame, NULL};
}

/* Appends a key, and returns the buffer for its value. */
static mesh_buf *key(mesh_buf *out, const char *name)
{
    OK(mesh_put_atom(out, mesh_str(name)));
    return out;
}

void sample_put_point(mesh_buf *out, struct point point)
{
    OK(mesh_put_map(out, 3));
    OK(mesh_put_int(key(out, "x"), point.x));
    OK(mesh_put_int(key(out, "y"), point.y));
    OK(mesh_put_float(key(out, "weight"), point.weight));
}

static void put_lists(mesh_buf *out, const struct sample *v)
{
    OK(mesh_put_list(key(out, "corners"), 2));
    sample_put_point(out, v->corners[0]);
    sample_put_point(out, v->corners[1]);
    OK(mesh_put_empty(out));
    OK(mesh_put_list(key(out, "flags"), 3));
    for (size_t i = 0; i < 3; i++)
        OK(mesh_put_bool(out, v->flags[i]));
    OK(mesh_put_empty(out));
    OK(mesh_put_list(key(out, "levels"), (uint32_t)v->level_count));
    for (int i = 0; i < v->level_count; i++)
        OK(mesh_put_int(out, v->levels[i]));
    OK(mesh_put_empty(out));
    OK(mesh_put_list(key(out, "items"), (uint32_t)v->items.count));
    for (size_t i = 0; i < v->items.count; i++) {
        OK(mesh_put_map(out, 3));
        OK(mesh_put_binary(key(out, "code"), mesh_str(v->items.items[i].code)));
        OK(mesh_put_uint(key(out, "amount"), v->items.items[i].count));
        OK(mesh_put_binary(key(out, "label"), mesh_str(v->items.items[i].label)));
    }
    OK(mesh_put_empty(out));
    OK(mesh_put_list(key(out, "numbers"), (uint32_t)v->numbers.count));
    for (size_t i = 0; i < v->numbers.count; i++)
        OK(mesh_put_float(out, v->numbers.items[i]));
    OK(mesh_put_empty(out));
}

static void put_matrices(mesh_buf *out, const struct sample *v)
{
    mesh_buf part = {0};
    OK(mesh_build(&part, "[[~i, ~i, ~i], [~i, ~i, ~i]]", v->grid[0][0], v->grid[0][1], v->grid[0][2], v->grid[1][0],
                  v->grid[1][1], v->grid[1][2]));
    OK(mesh_put_term(key(out, "grid"), mesh_buf_term(&part)));
    const char *const bools[] = {"false", "true"};
    OK(mesh_build(&part, "[[[~a, ~a]], [[~a, ~a]]]", bools[v->marks[0][0][0]], bools[v->marks[0][0][1]],
                  bools[v->marks[1][0][0]], bools[v->marks[1][0][1]]));
    OK(mesh_put_term(key(out, "marks"), mesh_buf_term(&part)));
    OK(mesh_build(&part, "[~b, ~b, ~b]", mesh_str(v->names[0]), mesh_str(v->names[1]), mesh_str(v->names[2])));
    OK(mesh_put_term(key(out, "names"), mesh_buf_term(&part)));
    OK(mesh_build(&part, "[[~b, ~b], [~b, ~b]]", mesh_str(v->labels[0][0]), mesh_str(v->labels[0][1]),
                  mesh_str(v->labels[1][0]), mesh_str(v->labels[1][1])));
    OK(mesh_put_term(key(out, "labels"), mesh_buf_term(&part)));
    OK(mesh_put_list(key(out, "board"), 2));
    for (size_t i = 0; i < 2; i++) {
        OK(mesh_put_list(out, 2));
        sample_put_point(out, v->board[i][0]);
        sample_put_point(out, v->board[i][1]);
        OK(mesh_put_empty(out));
    }
    OK(mesh_put_empty(out));
    OK(mesh_put_list(key(out, "rows"), v->row_count));
    for (size_t i = 0; i < v->row_count; i++) {
        OK(mesh_build(&part, "[~u, ~u]", v->rows[i][0], v->rows[i][1]));
        OK(mesh_put_term(out, mesh_buf_term(&part)));
    }
    OK(mesh_put_empty(out));
    mesh_buf_fini(&part);
}

void sample_put(mesh_buf *out, const struct sample *v)
{
    OK(mesh_put_map(out, 23));
    OK(mesh_put_int(key(out, "tiny"), v->tiny));
    OK(mesh_put_uint(key(out, "huge"), v->huge));
    OK(mesh_put_int(key(out, "small"), v->small));
    OK(mesh_put_bool(key(out, "flag"), v->flag));
    OK(mesh_put_uint(key(out, "large"), v->large));
    OK(mesh_put_int(key(out, "wide"), v->wide));
    OK(mesh_put_float(key(out, "single"), (double)v->single));
    OK(mesh_put_atom(key(out, "colour"), mesh_str(colour_names[v->colour])));
    OK(mesh_put_binary(key(out, "name"), mesh_str(v->name)));
    OK(mesh_put_binary(key(out, "text"), mesh_str(v->text)));
    OK(mesh_put_binary(key(out, "bytes"), v->bytes));
    OK(mesh_put_term(key(out, "term"), v->term.len > 0 ? v->term : mesh_constant("nil")));
    put_lists(out, v);
    put_matrices(out, v);
}

static bool has_zero_tail(const char *text, size_t size)
{
    while (size > 0 && text[size - 1] == '\0')
        size--;
    return memchr(text, '\0', size) == NULL;
}

bool sample_is_clean(const struct sample *v)
{
    bool is_clean = has_zero_tail(v->name, sizeof v->name) && v->text != NULL && v->bytes.data != NULL &&
                    (uintptr_t)v->numbers.items % _Alignof(double) == 0;
    for (int i = v->level_count; i < 4; i++)
        is_clean = is_clean && v->levels[i] == 0;
    for (size_t i = 0; i < 3; i++)
        is_clean = is_clean && has_zero_tail(v->names[i], sizeof v->names[i]) &&
                   (i < v->row_count || (v->rows[i][0] == 0 && v->rows[i][1] == 0));
    for (size_t i = 0; i < 4; i++)
        is_clean = is_clean && v->labels[i / 2][i % 2] != NULL;
    for (size_t i = 0; i < v->items.count; i++) {
        const struct item *item = &v->items.items[i];
        is_clean = is_clean && has_zero_tail(item->code, sizeof item->code) && item->label != NULL && item->cache == 0;
    }
    return is_clean;
}
