/* The encoding of terms as keys: its fixed bytes, its limits, and that random terms sort and come back as they were. */
#include "support/check.h"

#include <mesh/table.h>

#include "base/util/bytes.h"
#include "support/fixtures/terms.h"
#include "support/random.h"

static int sign_of(int order)
{
    return (order > 0) - (order < 0);
}

TEST(the_bytes_never_change)
{
    static const struct {
        const char *text, *bytes;
        size_t len;
    } cases[] = {{"\"plain\"", "plain", 5},
                 {"\"\"", "", 0},
                 {"0", "\2\200", 2},
                 {"256", "\2\202\1\0", 4},
                 {"-1", "\2\177\376", 3},
                 {"1.0", "\3\277\360\0\0\0\0\0\0", 9},
                 {"-0.0", "\3\200\0\0\0\0\0\0\0", 9},
                 {":ok", "\4ok\0", 4},
                 {"{{}, <<0, 1, 2>>}", "\5\5\0\6\1\1\1\2\2\0", 10}};
    mesh_buf term, key;
    mesh_buf_init(&term), mesh_buf_init(&key);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        parse_into(&term, cases[i].text);
        assert_int_equal(mesh_key_from_term(mesh_buf_term(&term), &key), MESH_OK);
        assert_true(bytes_equal(mesh_buf_bytes(&key), (mesh_bytes){cases[i].bytes, cases[i].len}));
    }
}

TEST(integers_have_short_forms)
{
    const int64_t values[] = {INT64_MIN, -65536, -256, -255, -1, 0, 1, 255, 256, INT64_MAX};
    mesh_buf key;
    int64_t read;
    mesh_buf_init(&key);
    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        assert_true(bytes_compare(mesh_buf_bytes(&key), mesh_key_int(values[i])) < 0);
        assert_int_equal(mesh_key_buildf(&key, "~i", values[i]), MESH_OK);
        assert_true(bytes_equal(mesh_buf_bytes(&key), mesh_key_int(values[i])));
        assert_int_equal(mesh_key_to_int(mesh_buf_bytes(&key), &read), MESH_OK);
        assert_true(read == values[i]);
    }
    assert_true(bytes_equal(mesh_key_uint(INT64_MAX), mesh_key_int(INT64_MAX)));
    assert_int_equal(mesh_key_to_int(mesh_key_uint(UINT64_MAX), &read), MESH_ENOMATCH);
    assert_int_equal(mesh_key_to_int(mesh_str("7"), &read), MESH_ENOMATCH);
}

TEST(other_terms_are_refused)
{
    static const uint8_t large[MESH_TABLE_KEY_MAX + 1];
    mesh_buf key, term;
    mesh_buf_init(&key), mesh_buf_init(&term);
    assert_int_equal(mesh_key_buildf(&key, "~b", ((mesh_bytes){large, sizeof large - 1})), MESH_OK);
    assert_int_equal(mesh_key_buildf(&key, "~b", ((mesh_bytes){large, sizeof large})), MESH_ETOOBIG);
    assert_int_equal(key.len, 0);
    assert_int_equal(mesh_key_buildf(&key, "{~b}", ((mesh_bytes){large, 512})), MESH_ETOOBIG);
    assert_int_equal(mesh_key_buildf(&key, "{{{{{{{{{{{{{{{{}}}}}}}}}}}}}}}}"), MESH_OK);
    assert_int_equal(mesh_key_buildf(&key, "{{{{{{{{{{{{{{{{{}}}}}}}}}}}}}}}}}"), MESH_ETOOBIG);
    assert_int_equal(mesh_key_buildf(&key, "{1, [2]}"), MESH_EINVAL);
    assert_int_equal(mesh_key_buildf(&key, "%{}"), MESH_EINVAL);
    assert_int_equal(mesh_key_from_term((mesh_term){large, 3, NULL}, &key), MESH_EBADTERM);
    assert_int_equal(mesh_key_from_term((mesh_term){0}, &key), MESH_EINVAL);
    assert_int_equal(mesh_key_to_term((mesh_bytes){large, sizeof large}, &term), MESH_ETOOBIG);
    mesh_buf_fini(&key);
}

/* Appends a random term. It uses few distinct values, so that terms often have a common prefix. */
static void put_random(uint64_t *seed, mesh_buf *term, int depth)
{
    static const double floats[] = {-1e300, -1.5, -5e-324, 0.0, 5e-324, 1.5, 2.0, 1e300};
    uint8_t bytes[12];
    const size_t kind = depth == 0 ? 4 : random_below(seed, depth < 3 ? 5 : 4), len = random_below(seed, 3);
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t) "\0\1\2\177\377"[random_below(seed, kind == 2 ? 4 : 5)];
    if (kind == 0) {
        const size_t digits = len * len * 3 / (1 + random_below(seed, 3));
        bytes[digits > 0 ? digits - 1 : 0] |= 1;
        assert_int_equal(mesh_put_bigint(term, digits > 0 && *seed % 2 == 0, (mesh_bytes){bytes, digits}), MESH_OK);
    } else if (kind == 1) {
        assert_int_equal(mesh_put_float(term, floats[random_below(seed, 8)]), MESH_OK);
    } else if (kind < 4) {
        assert_int_equal((kind == 2 ? mesh_put_atom : mesh_put_binary)(term, (mesh_bytes){bytes, len}), MESH_OK);
    } else {
        assert_int_equal(mesh_put_tuple(term, (uint32_t)len), MESH_OK);
        for (size_t i = 0; i < len; i++)
            put_random(seed, term, depth + 1);
    }
}

/* Compares two terms in Erlang's order, except that tuples compare by their elements before their size. Sets *is_prefix
 * if `a` is a tuple with whose elements `b` begins. */
static int compare(mesh_term a, mesh_term b, bool *is_prefix)
{
    mesh_reader x = mesh_reader_of(a), y = mesh_reader_of(b);
    uint32_t x_arity, y_arity;
    *is_prefix = false;
    if (mesh_read_tuple(&x, &x_arity) != MESH_OK || mesh_read_tuple(&y, &y_arity) != MESH_OK)
        return sign_of(mesh_term_compare(a, b));
    for (uint32_t i = 0; i < x_arity && i < y_arity; i++) {
        assert_true(mesh_read_term(&x, &a) == MESH_OK && mesh_read_term(&y, &b) == MESH_OK);
        const int order = compare(a, b, &(bool){false});
        if (order != 0)
            return order;
    }
    *is_prefix = x_arity <= y_arity;
    return (x_arity > y_arity) - (x_arity < y_arity);
}

TEST(keys_sort_like_their_terms)
{
    mesh_buf terms[2], keys[2], back;
    uint64_t seed = 1;
    for (int round = 0; round < rounds_of(10000, 2000000); round++) {
        for (int i = 0; i < 2; i++) {
            mesh_buf_init(&terms[i]), mesh_buf_init(&keys[i]), mesh_buf_init(&back);
            put_random(&seed, &terms[i], 0);
            assert_int_equal(mesh_key_from_term(mesh_buf_term(&terms[i]), &keys[i]), MESH_OK);
            assert_int_equal(mesh_key_to_term(mesh_buf_bytes(&keys[i]), &back), MESH_OK);
            assert_true(bytes_equal(mesh_buf_bytes(&back), mesh_buf_bytes(&terms[i])));
            mesh_buf_fini(&back);
        }
        bool is_prefix;
        const int order = compare(mesh_buf_term(&terms[0]), mesh_buf_term(&terms[1]), &is_prefix);
        assert_int_equal(sign_of(bytes_compare(mesh_buf_bytes(&keys[0]), mesh_buf_bytes(&keys[1]))), order);
        assert_int_equal(keys[0].len <= keys[1].len && memcmp(keys[0].data, keys[1].data, keys[0].len) == 0, is_prefix);
        for (int i = 0; i < 2; i++)
            mesh_buf_fini(&terms[i]), mesh_buf_fini(&keys[i]);
    }
}
