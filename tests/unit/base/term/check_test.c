/* Tests of term validation: malformed input, error offsets, limits and bounded cost. */
#include <stdio.h>
#include <stdlib.h>

#include "support/record.h"
#include "unit/base/term/help.h"

struct bad {
    const char *what;
    size_t len;
    uint8_t bytes[40];
    size_t offset;
};

#define BAD(what, offset, ...)                                                                                         \
    {                                                                                                                  \
        what, sizeof((uint8_t[]){__VA_ARGS__}), {__VA_ARGS__}, offset                                                  \
    }

static const struct bad malformed[] = {
    BAD("no such tag", 0, 1),
    BAD("atom cache reference", 0, 82, 0),
    BAD("compressed", 0, 80, 0, 0, 0, 2, 120, 156, 75, 100, 4, 0, 0, 199, 0, 98),
    BAD("a second version byte", 0, 131, 97, 1),
    BAD("trailing byte", 2, 97, 1, 0),
    BAD("cut integer", 0, 97),
    BAD("cut in a tuple", 4, 104, 2, 97, 1, 98, 0, 0),
    BAD("tuple short of elements", 0, 104, 3, 97, 1),
    BAD("tuple of 2^32-1", 0, 105, 255, 255, 255, 255, 97, 1),
    BAD("list of 2^31", 0, 108, 128, 0, 0, 0, 97, 1, 106),
    BAD("list of nothing", 0, 108, 0, 0, 0, 0, 106),
    BAD("list without a tail", 0, 108, 0, 0, 0, 2, 97, 1),
    BAD("map of 2^32-1", 0, 116, 255, 255, 255, 255),
    BAD("map without a value", 7, 116, 0, 0, 0, 1, 97, 1),
    BAD("key twice", 0, 116, 0, 0, 0, 2, 97, 1, 97, 2, 97, 1, 97, 3),
    BAD("binary key twice", 0, 116, 0, 0, 0, 2, 109, 0, 0, 0, 1, 'a', 97, 2, 109, 0, 0, 0, 1, 'a', 97, 3),
    BAD("key twice in other forms", 0, 116, 0, 0, 0, 2, 97, 1, 97, 2, 98, 0, 0, 0, 1, 97, 3),
    BAD("key twice as old atom", 0, 116, 0, 0, 0, 2, 119, 1, 'a', 97, 2, 100, 0, 1, 'a', 97, 3),
    BAD("key twice as string and list", 0, 116, 0, 0, 0, 2, 107, 0, 1, 9, 97, 2, 108, 0, 0, 0, 1, 97, 9, 106, 97, 3),
    BAD("inner key twice", 2, 104, 1, 116, 0, 0, 0, 2, 106, 106, 106, 106),
    BAD("0 bits", 0, 77, 0, 0, 0, 1, 0, 255),
    BAD("9 bits", 0, 77, 0, 0, 0, 1, 9, 255),
    BAD("bits of nothing", 0, 77, 0, 0, 0, 0, 1),
    BAD("binary longer than the rest", 0, 109, 255, 255, 255, 255, 1),
    BAD("atom not UTF-8", 0, 119, 1, 255),
    BAD("atom overlong UTF-8", 0, 119, 2, 0xC0, 0x80),
    BAD("atom with a surrogate", 0, 119, 3, 0xED, 0xA0, 0x80),
    BAD("NaN", 0, 70, 0x7F, 0xF8, 0, 0, 0, 0, 0, 0),
    BAD("infinity", 0, 70, 0x7F, 0xF0, 0, 0, 0, 0, 0, 0),
    BAD("-infinity", 0, 70, 0xFF, 0xF0, 0, 0, 0, 0, 0, 0),
    BAD("old float that is none", 0, 99, 'n', 'a', 'n', 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,
        0, 0, 0, 0, 0, 0, 0),
    BAD("bigint with sign 2", 0, 110, 5, 2, 1, 2, 3, 4, 5),
    BAD("bigint cut", 0, 110, 200, 0, 1),
    BAD("large bigint cut", 0, 111, 255, 255, 255, 255, 0, 1),
    BAD("pid without an atom", 0, 88, 97, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 1),
    BAD("pid cut", 0, 88, 119, 1, 'a', 0, 0, 0, 1, 0, 0, 0, 0, 0, 0),
    BAD("reference without words", 0, 90, 0, 0, 119, 1, 'a', 0, 0, 0, 1),
    BAD("reference of 6 words", 0, 90, 0, 6, 119, 1, 'a', 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 1, 0,
        0, 0, 1, 0, 0, 0, 1),
    BAD("port cut", 0, 120, 119, 1, 'a', 0, 0, 0, 1),
    BAD("export with a bad arity", 0, 113, 119, 1, 'a', 119, 1, 'b', 98, 0, 0, 0, 1),
    BAD("record with a number as a field's name", 12, 67, 0, 0, 0, 1, 1, 119, 1, 'm', 119, 1, 'r', 97, 1, 97, 1),
    BAD("record of 2^32-1", 0, 67, 255, 255, 255, 255, 1, 119, 1, 'm', 119, 1, 'r'),
    BAD("fun with size 0", 0, 112, 0, 0, 0, 0),
    BAD("fun larger than the rest", 0, 112, 255, 255, 255, 255, 0),
    BAD("fun of nothing", 0, 112, 0, 0, 0, 29, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0),
};

TEST(malformed_bytes_are_rejected_with_their_offset)
{
    for (size_t i = 0; i < sizeof malformed / sizeof *malformed; i++) {
        const struct bad *b = &malformed[i];
        uint8_t *copy = malloc(b->len); /* a block of the exact size lets a sanitizer detect a read past the end */
        size_t offset = 12345;
        assert_non_null(copy);
        memcpy(copy, b->bytes, b->len);
        if (mesh_term_check(copy, b->len, NULL, &offset) != MESH_EBADTERM || offset != b->offset)
            fail_msg("%s: offset %zu", b->what, offset);
        assert_int_equal(mesh_term_check(copy, b->len, NULL, NULL), MESH_EBADTERM);
        free(copy);
    }
    assert_int_equal(mesh_term_check(NULL, 0, NULL, NULL), MESH_EBADTERM);
}

static const struct {
    size_t len;
    uint8_t bytes[40];
} good[] = {
#define GOOD(...)                                                                                                      \
    {                                                                                                                  \
        sizeof((uint8_t[]){__VA_ARGS__}),                                                                              \
        {                                                                                                              \
            __VA_ARGS__                                                                                                \
        }                                                                                                              \
    }
    GOOD(97, 255),
    GOOD(98, 255, 255, 255, 255),
    GOOD(110, 0, 0),
    GOOD(110, 1, 1, 9),
    GOOD(111, 0, 0, 0, 1, 0, 9),
    GOOD(70, 0x3F, 0xF0, 0, 0, 0, 0, 0, 0),
    GOOD(99, '1', '.', '5', '0', 'e', '+', '0', '1', 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,
         0),
    GOOD(119, 0),
    GOOD(118, 0, 2, 0xC3, 0xA9),
    GOOD(100, 0, 1, 0xE9),
    GOOD(115, 1, 0xE9),
    GOOD(109, 0, 0, 0, 0),
    GOOD(77, 0, 0, 0, 1, 3, 0xFF),
    GOOD(77, 0, 0, 0, 1, 8, 0xFF),
    GOOD(107, 0, 2, 0, 255),
    GOOD(107, 0, 0),
    GOOD(104, 0),
    GOOD(105, 0, 0, 0, 1, 106),
    GOOD(106),
    GOOD(108, 0, 0, 0, 1, 97, 1, 97, 2),
    GOOD(116, 0, 0, 0, 0),
    GOOD(116, 0, 0, 0, 2, 97, 1, 106, 70, 0x3F, 0xF0, 0, 0, 0, 0, 0, 0, 106),
    GOOD(88, 119, 1, 'a', 0, 0, 0, 1, 0, 0, 0, 2, 0, 0, 0, 3),
    GOOD(103, 100, 0, 1, 'a', 0, 0, 0, 1, 0, 0, 0, 2, 3),
    GOOD(90, 0, 2, 119, 1, 'a', 0, 0, 0, 1, 0, 0, 0, 2, 0, 0, 0, 3),
    GOOD(114, 0, 1, 119, 1, 'a', 1, 0, 0, 0, 2),
    GOOD(101, 119, 1, 'a', 0, 0, 0, 2, 1),
    GOOD(120, 119, 1, 'a', 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 1),
    GOOD(89, 119, 1, 'a', 0, 0, 0, 2, 0, 0, 0, 1),
    GOOD(102, 119, 1, 'a', 0, 0, 0, 2, 1),
    GOOD(113, 119, 1, 'a', 119, 1, 'b', 97, 2),
    GOOD(67, 0, 0, 0, 2, 1, 119, 1, 'm', 119, 2, 'p', 't', 119, 1, 'x', 119, 1, 'y', 97, 1, 104, 1, 106),
    GOOD(67, 0, 0, 0, 0, 0, 119, 1, 'm', 119, 1, 'e'),
};

TEST(every_encoding_is_accepted_and_its_prefixes_rejected)
{
    for (size_t i = 0; i < sizeof good / sizeof *good; i++) {
        assert_int_equal(mesh_term_check(good[i].bytes, good[i].len, NULL, NULL), MESH_OK);
        for (size_t len = 1; len < good[i].len; len++) {
            uint8_t *copy = malloc(len);
            size_t offset = 0;
            assert_non_null(copy);
            memcpy(copy, good[i].bytes, len);
            assert_int_equal(mesh_term_check(copy, len, NULL, &offset), MESH_EBADTERM);
            assert_true(offset <= len);
            free(copy);
        }
    }
}

/* A fun as a BEAM sends it: arity 1, index 2, no free variable. */
static const uint8_t fun[] = {112, 0,  0,  0,   54, 1,   1, 2, 3, 4, 5,   6, 7,   8,   9,   10, 11, 12, 13, 14,
                              15,  16, 0,  0,   0,  2,   0, 0, 0, 0, 119, 3, 'f', 'o', 'o', 97, 2,  98, 0,  0,
                              1,   0,  88, 119, 1,  'a', 0, 0, 0, 1, 0,   0, 0,   0,   0,   0,  0,  1};

TEST(funs_are_checked_inside)
{
    uint8_t copy[sizeof fun];
    memcpy(copy, fun, sizeof fun);
    copy[4] = (uint8_t)(sizeof fun - 1);
    assert_int_equal(mesh_term_check(copy, sizeof copy, NULL, NULL), MESH_OK);
    copy[31] = 200; /* corrupts the length of the module's name */
    assert_int_equal(mesh_term_check(copy, sizeof copy, NULL, NULL), MESH_EBADTERM);
    memcpy(copy, fun, sizeof fun);
    copy[4] = (uint8_t)(sizeof fun - 1);
    copy[29] = 1; /* announces a free variable that is missing */
    assert_int_equal(mesh_term_check(copy, sizeof copy, NULL, NULL), MESH_EBADTERM);
    copy[29] = 0;
    copy[35] = 119; /* makes the index something other than an integer */
    assert_int_equal(mesh_term_check(copy, sizeof copy, NULL, NULL), MESH_EBADTERM);
}

TEST(limits_are_enforced)
{
    const uint8_t nested[] = {104, 1, 104, 1, 104, 1, 97, 1};
    size_t offset = 0;
    assert_int_equal(mesh_term_check(nested, sizeof nested, &(mesh_limits){.depth = 3}, NULL), MESH_OK);
    assert_error(mesh_term_check(nested, sizeof nested, &(mesh_limits){.depth = 2}, &offset), MESH_ETOOBIG);
    assert_int_equal(offset, 4);
    assert_int_equal(mesh_term_check(nested, sizeof nested, &(mesh_limits){.elements = 4}, NULL), MESH_OK);
    assert_int_equal(mesh_term_check(nested, sizeof nested, &(mesh_limits){.elements = 3}, &offset), MESH_ETOOBIG);
    assert_int_equal(mesh_term_check(nested, sizeof nested, &(mesh_limits){.bytes = 8}, NULL), MESH_OK);
    assert_int_equal(mesh_term_check(nested, sizeof nested, &(mesh_limits){.bytes = 7}, &offset), MESH_ETOOBIG);
    assert_int_equal(offset, 7);
}

/* Flat maps in a list are checked by other code than single maps, but the same rules must apply. */
TEST(maps_in_a_list_are_checked_like_others)
{
    static const uint8_t first[] = {108, 0, 0, 0, 2, 116, 0, 0, 0, 2, 119, 1, 'a', 97, 1, 119, 1, 'b', 97, 2};
    static const uint8_t second[] = {116, 0, 0, 0, 1, 119, 1, 'a', 97, 3, 106};
    uint8_t list[sizeof first + sizeof second];
    size_t offset = 0;
    memcpy(list, first, sizeof first);
    memcpy(list + sizeof first, second, sizeof second);
    assert_int_equal(mesh_term_check(list, sizeof list, NULL, NULL), MESH_OK);
    assert_int_equal(mesh_term_check(list, sizeof list, &(mesh_limits){.elements = 10, .depth = 2}, NULL), MESH_OK);
    for (uint32_t elements = 1; elements < 10; elements++)
        assert_int_equal(mesh_term_check(list, sizeof list, &(mesh_limits){.elements = elements}, NULL), MESH_ETOOBIG);
    assert_int_equal(mesh_term_check(list, sizeof list, &(mesh_limits){.depth = 1}, NULL), MESH_ETOOBIG);
    for (size_t len = 0; len < sizeof list; len++)
        assert_int_equal(mesh_term_check(list, len, NULL, NULL), MESH_EBADTERM);
    list[17] = 'a'; /* duplicates a key */
    assert_int_equal(mesh_term_check(list, sizeof list, NULL, &offset), MESH_EBADTERM);
    assert_int_equal(offset, 5);
    list[17] = 0xFF; /* makes a key invalid UTF-8 */
    assert_int_equal(mesh_term_check(list, sizeof list, NULL, &offset), MESH_EBADTERM);
    assert_int_equal(offset, 15);
}

TEST(depth_bombs_end_at_the_limit)
{
    const size_t len = (size_t)292 * 1024;
    uint8_t *bomb = malloc(len);
    size_t offset = 0;
    assert_non_null(bomb);
    for (size_t i = 0; i + 1 < len; i += 2) {
        bomb[i] = 104;
        bomb[i + 1] = 1;
    }
    bomb[len - 1] = 106;
    assert_int_equal(mesh_term_check(bomb, len, NULL, &offset), MESH_ETOOBIG);
    assert_int_equal(offset, 2 * MESH_TERM_MAX_DEPTH);
    const size_t deepest = (size_t)2 * MESH_TERM_MAX_DEPTH;
    bomb[deepest] = 106;
    assert_int_equal(mesh_term_check(bomb, deepest + 1, NULL, NULL), MESH_OK);
    free(bomb);
}

TEST(atoms_count_characters)
{
    uint8_t atom[3 + 600] = {118};
    for (size_t i = 0; i < 256; i++) {
        atom[3 + 2 * i] = 0xC3;
        atom[4 + 2 * i] = 0xA9;
    }
    atom[1] = 510 >> 8;
    atom[2] = 510 & 255;
    assert_int_equal(mesh_term_check(atom, 3 + 510, NULL, NULL), MESH_OK);
    atom[2]++;
    atom[2]++;
    assert_int_equal(mesh_term_check(atom, 3 + 512, NULL, NULL), MESH_EBADTERM);
}

/* Writes a map with n integer keys in a scrambled order. The last key is `last`. */
static mesh_buf *integer_map(mesh_buf *b, uint32_t n, int64_t last)
{
    mesh_buf_clear(b);
    assert_int_equal(mesh_put_map(b, n), MESH_OK);
    for (uint32_t i = 0; i < n; i++) {
        uint32_t key = (uint32_t)((i * UINT64_C(2654435761)) & 0xFFFFFFFF);
        assert_int_equal(mesh_put_int(b, i + 1 == n ? last : key), MESH_OK);
        assert_int_equal(mesh_put_empty(b), MESH_OK);
    }
    return b;
}

TEST(keys_of_large_maps_are_compared_in_bounded_time)
{
    mesh_buf b;
    mesh_buf_init(&b);
    integer_map(&b, 200000, -1);
    assert_int_equal(mesh_term_check(b.data, b.len, NULL, NULL), MESH_OK);
    integer_map(&b, 200000, 2654435761);
    assert_int_equal(mesh_term_check(b.data, b.len, NULL, NULL), MESH_EBADTERM);
    mesh_buf_fini(&b);
}

/* Checks large maps and sets whose keys are points in a scrambled order, both as text and as terms. */
TEST(large_maps_may_have_compound_keys)
{
    enum { KEYS = 8000 };
    static const char *const forms[][2] = {{"%{", "0 => 0}"}, {"MapSet.new([", "0])"}};
    static char text[KEYS * 32];
    mesh_buf b;
    mesh_buf_init(&b);
    for (size_t form = 0; form < 2; form++) {
        char *end = stpcpy(text, forms[form][0]);
        for (int i = 0; i < KEYS; i++)
            end += form == 0 ? sprintf(end, "%%{y: %d, x: %d} => 1,", i * 7919 % KEYS / 100, i * 7919 % 100)
                             : sprintf(end, "{%%{x: %d}, [%%{y: %d}]},", i * 7919 % KEYS / 100, i * 7919 % 100);
        stpcpy(end, forms[form][1]);
        const mesh_term term = parsed(&b, text);
        assert_int_equal(mesh_term_check(term.data, term.len, NULL, NULL), MESH_OK);
    }
    mesh_buf_fini(&b);
}

/* Writes a map with three keys that are themselves such maps, `levels` deep. */
static void put_key_tree(mesh_buf *b, unsigned levels, int64_t seed)
{
    if (levels == 0) {
        mesh_put_int(b, seed);
        return;
    }
    mesh_put_map(b, 3);
    for (int64_t i = 3; i > 0; i--) {
        put_key_tree(b, levels - 1, seed * 3 + i);
        mesh_put_empty(b);
    }
}

TEST(maps_inside_keys_are_limited)
{
    mesh_buf b;
    mesh_buf_init(&b);
    put_key_tree(&b, 4, 0);
    assert_int_equal(mesh_term_check(b.data, b.len, NULL, NULL), MESH_OK);
    mesh_buf_clear(&b);
    put_key_tree(&b, MESH_TERM_MAX_KEY_MAPS + 1, 0);
    int error = mesh_term_check(b.data, b.len, NULL, NULL);
    /* The check may exceed its work budget, depending on the size, but is never slow. */
    assert_true(error == MESH_OK || error == MESH_ETOOBIG);
    mesh_buf_clear(&b);
    put_key_tree(&b, MESH_TERM_MAX_KEY_MAPS + 2, 0);
    assert_int_equal(mesh_term_check(b.data, b.len, NULL, NULL), MESH_ETOOBIG);
    mesh_buf_fini(&b);
}

TEST(decode_requires_the_version_byte)
{
    mesh_term t = {NULL, 0, NULL};
    size_t offset = 9;
    const uint8_t bytes[] = {131, 104, 1, 1};
    assert_int_equal(mesh_decode((mesh_bytes){bytes, 4}, NULL, &t, &offset), MESH_EBADTERM);
    assert_int_equal(offset, 3);
    assert_int_equal(mesh_decode((mesh_bytes){bytes + 1, 3}, NULL, &t, &offset), MESH_EBADTERM);
    assert_int_equal(offset, 0);
    assert_int_equal(mesh_decode((mesh_bytes){NULL, 0}, NULL, &t, NULL), MESH_EBADTERM);
    assert_int_equal(mesh_decode((mesh_bytes){bytes, 1}, NULL, &t, &offset), MESH_EBADTERM);
    assert_int_equal(offset, 1);
    assert_null(t.data);
}
