/* Property test: the inline fast paths of mesh/pattern.h build and match exactly as the library does. */
#include <mesh.h>

#include "support/check.h"
#include "support/random.h"

static void assert_same(const mesh_buf *a, const mesh_buf *b)
{
    assert_int_equal(a->len, b->len);
    assert_memory_equal(a->data, b->data, a->len);
    assert_ptr_equal(mesh_buf_term(a).owner, mesh_buf_term(b).owner);
}

static void check_integer(int64_t value)
{
    mesh_buf here, there;
    int64_t wide = 0;
    int32_t narrow[2] = {7, 7};
    const mesh_arg arg = mesh_arg_int(value);
    const bool fits = value == (int32_t)value;
    mesh_buf_init(&here);
    mesh_buf_init(&there);
    assert_int_equal(mesh_build(&here, "~i", value), MESH_OK);
    assert_int_equal(mesh_build_args(&there, "~i", &arg, 1, NULL), MESH_OK);
    assert_same(&here, &there);
    assert_int_equal(mesh_match(mesh_buf_term(&there), "~i", &wide), MESH_OK);
    assert_true(wide == value);
    assert_int_equal(mesh_match(mesh_buf_term(&there), "~i", &narrow[0]), fits ? MESH_OK : MESH_ENOMATCH);
    assert_true(narrow[0] == (fits ? value : 7) && narrow[1] == 7);
}

TEST(inline_integers_match_the_library_at_every_width)
{
    uint64_t seed = 1;
    for (int bits = 0; bits < 63; bits++)
        for (int64_t beside = -1; beside <= 1; beside++) {
            check_integer(((int64_t)1 << bits) + beside);
            check_integer(-((int64_t)1 << bits) + beside);
            check_integer((int64_t)random_next(&seed) / ((int64_t)1 << bits));
        }
}

/* The loop runs twice: the first pass compiles each pattern, and the second uses the cached form. */
TEST(inline_constants_and_near_misses_match_the_library)
{
    mesh_buf here, there;
    int number;
    mesh_buf_init(&here);
    mesh_buf_init(&there);
    for (int turn = 0; turn < 2; turn++) {
        assert_int_equal(mesh_build(&here, ":a_name_of_thirty_characters___"), MESH_OK);
        assert_int_equal(mesh_build_args(&there, ":a_name_of_thirty_characters___", NULL, 0, NULL), MESH_OK);
        assert_same(&here, &there);
        assert_int_equal(mesh_match(mesh_buf_term(&there), ":a_name_of_thirty_characters___"), MESH_OK);
        assert_int_equal(mesh_match(mesh_buf_term(&there), ":a_name_of_thirty_characters__x"), MESH_ENOMATCH);
        assert_int_equal(mesh_build(&here, ":a_name_of_thirty_one_characters"), MESH_OK);
        assert_int_equal(mesh_match_args(mesh_buf_term(&here), ":a_name_of_thirty_one_characters", NULL, 0, NULL),
                         MESH_OK);
        assert_int_equal(mesh_build(&here, "%{a: 1, b: 2}"), MESH_OK);
        assert_int_equal(mesh_match(mesh_buf_term(&here), "%{b: 2}"), MESH_OK);
        /* This atom's encoding is as long as that of an integer. */
        assert_int_equal(mesh_build(&here, ":abc"), MESH_OK);
        assert_int_equal(mesh_match(mesh_buf_term(&here), "~i", &number), MESH_ENOMATCH);
        assert_int_equal(mesh_build(&here, "{:ok, _}"), MESH_EINVAL);
        assert_int_equal(mesh_build(&here, "{:ok, ~i}"), MESH_EINVAL);
    }
}
