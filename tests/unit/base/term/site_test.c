/* Tests of the pattern cache at each call site, including concurrent first use. */
#include <pthread.h>
#include <stdatomic.h>

#include "base/term/pattern.h"
#include "unit/base/term/help.h"

enum { THREADS = 4, TURNS = 2000 };

static atomic_int wrong;
static pthread_barrier_t together;

static void turn(mesh_buf *b, int i)
{
    int n = 0;
    mesh_bytes name = {NULL, 0};
    if (mesh_build(b, "{:hello, %{number: ~i, name: ~s}}", i, "somebody") != MESH_OK ||
        mesh_match(mesh_buf_term(b), "{:hello, %{number: ~i, name: ~b}}", &n, &name) != MESH_OK || n != i ||
        name.len != 8 || mesh_match(mesh_buf_term(b), "{:hello, %{name: ~b}}", &name) != MESH_OK ||
        mesh_build(b, "{~i", i) != MESH_EINVAL)
        atomic_fetch_add(&wrong, 1);
}

static void *many_turns(void *arg)
{
    mesh_buf b;
    mesh_buf_init(&b);
    pthread_barrier_wait(&together);
    for (int i = 0; i < TURNS; i++)
        turn(&b, i);
    mesh_buf_fini(&b);
    return arg;
}

TEST(threads_share_a_call_site)
{
    pthread_t threads[THREADS];
    pthread_barrier_init(&together, NULL, THREADS);
    for (int i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, many_turns, NULL), 0);
    for (int i = 0; i < THREADS; i++)
        pthread_join(threads[i], NULL);
    pthread_barrier_destroy(&together);
    assert_int_equal(atomic_load(&wrong), 0);
}

static atomic_int told;

static void count_mistake(const char *literal, size_t column)
{
    assert_string_equal(literal, "{:wrong, ~i}");
    assert_int_equal(column, 10);
    atomic_fetch_add(&told, 1);
}

/* Each call site reports its error once, although the two sites may share one string literal. */
TEST(equal_errors_are_reported_for_each_call_site)
{
    mesh_buf b;
    mesh_buf_init(&b);
    pattern_set_error_callback(count_mistake);
    for (int i = 1; i <= 3; i++) {
        assert_int_equal(mesh_build(&b, "{:wrong, ~i}", 1.5), MESH_EINVAL);
        assert_int_equal(atomic_load(&told), i > 1 ? 2 : 1);
        assert_int_equal(mesh_build(&b, "{:wrong, ~i}"), MESH_EINVAL);
        assert_int_equal(atomic_load(&told), 2);
    }
    pattern_set_error_callback(NULL);
    mesh_buf_fini(&b);
}

/* When this function is inlined, its one call site is used with two different patterns. */
static inline __attribute__((always_inline)) int build_inlined(mesh_buf *b, const char *pattern)
{
    return mesh_build(b, pattern);
}

TEST(a_call_site_may_have_several_literals)
{
    mesh_buf b;
    mesh_buf_init(&b);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(build_inlined(&b, "{:one}"), MESH_OK);
        assert_inspects(mesh_buf_term(&b), "{:one}");
        assert_int_equal(build_inlined(&b, "{:two}"), MESH_OK);
        assert_inspects(mesh_buf_term(&b), "{:two}");
    }
    mesh_buf_fini(&b);
}

static inline __attribute__((always_inline)) int match_inlined(mesh_term term, const char *pattern, mesh_arg arg)
{
    return mesh_match(term, pattern, arg);
}

TEST(a_refusal_holds_only_for_the_cached_literal)
{
    int n = 0;
    for (int i = 0; i < 3; i++) {
        assert_int_equal(match_inlined(mesh_constant("{:two, 2}"), "{:one, ~i}", mesh_arg_to_int(&n)), MESH_ENOMATCH);
        assert_int_equal(match_inlined(mesh_constant("{:two, 2}"), "{:two, ~i}", mesh_arg_to_int(&n)), MESH_OK);
    }
}

TEST(a_wrong_argument_is_reported_by_a_clause_that_does_not_match)
{
    int n;
    double f;
    const mesh_arg args[] = {mesh_arg_to_int(&n), mesh_arg_to_int(&n), mesh_arg_to_double(&f), mesh_arg_to_int(NULL)};
    atomic_store(&told, 0);
    pattern_set_error_callback(count_mistake);
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(mesh_match(mesh_constant(":other"), "{:wrong, ~i}", args[i]),
                         i < 2 ? MESH_ENOMATCH : MESH_EINVAL);
        assert_int_equal(atomic_load(&told), i >= 2);
    }
    pattern_set_error_callback(NULL);
}
