/* Tests of mesh_build: the encoding of each kind of hole, and invalid patterns and arguments. */
#include <math.h>
#include <stdio.h>

#include "unit/base/term/help.h"

#define assert_builds(text, ...)                                                                                       \
    do {                                                                                                               \
        assert_int_equal(mesh_build(&b, __VA_ARGS__), MESH_OK);                                                        \
        assert_int_equal(mesh_term_check(b.data, b.len, NULL, NULL), MESH_OK);                                         \
        assert_inspects(mesh_buf_term(&b), text);                                                                      \
    } while (0)

#define assert_refuses(at, ...)                                                                                        \
    do {                                                                                                               \
        size_t column = 0;                                                                                             \
        mesh_buf_append(&b, "x", 1);                                                                                   \
        assert_int_equal(mesh_build_at(&column, &b, __VA_ARGS__), MESH_EINVAL);                                        \
        assert_int_equal(column, at);                                                                                  \
        assert_int_equal(b.len, 0);                                                                                    \
    } while (0)

TEST(literals_are_written_as_a_beam_would)
{
    mesh_buf b;
    mesh_buf_init(&b);
    const uint8_t wanted[] = {116, 0,   0, 0,   1,   119, 6,   'a', 'c', 't', 'i', 'o',
                              'n', 119, 9, 'i', 'n', 'c', 'r', 'e', 'm', 'e', 'n', 't'};
    for (int i = 0; i < 3; i++) { /* the first round compiles the pattern, and the others use this call site's cache */
        assert_int_equal(mesh_build(&b, "%{action: :increment}"), MESH_OK);
        assert_int_equal(b.len, sizeof wanted);
        assert_memory_equal(b.data, wanted, sizeof wanted);
    }
    mesh_buf_fini(&b);
}

TEST(every_hole_takes_its_types)
{
    mesh_buf b;
    mesh_buf_init(&b);
    signed char c = -7;
    unsigned char uc = 200;
    short s = -300;
    unsigned short us = 60000;
    long long ll = INT64_MIN;
    unsigned long long ull = UINT64_MAX;
    mesh_pid pid = {5, 7, "n@h"};
    const mesh_pid *const_pid = &pid;
    mesh_ref ref = {9, 3, {1, 2, 3}, "n@h"};
    const mesh_ref *const_ref = &ref;
    mesh_bytes id = mesh_str("id");
    char text[] = "text";
    for (int i = 0; i < 2; i++) {
        assert_builds("{-7, 200, -300, 60000, 1, 2}", "{~i, ~i, ~i, ~i, ~i, ~i}", c, uc, s, us, 1, 2u);
        assert_builds("[-9223372036854775808, 18446744073709551615, 1]", "[~i, ~u, ~u]", ll, ull, 1L);
        assert_builds("{1.5, 2.5}", "{~f, ~f}", 1.5, 2.5f);
        assert_builds("{\"id\", \"text\", \"lit\"}", "{~b, ~s, ~s}", id, text, "lit");
        assert_builds("{:id, :text, Foo}", "{~a, ~a, ~a}", id, text, "Elixir.Foo");
        assert_builds("{true, false, true}", "{~o, ~o, ~o}", (bool)1, (bool)0, 2 > 1);
        assert_builds("{[], #PID<n@h.5.0>, #PID<n@h.5.0>}", "{~t, ~p, ~p}", TERM(106), &pid, const_pid);
        assert_builds("{#Reference<n@h.3.2.1>, #Reference<n@h.3.2.1>}", "{~r, ~r}", &ref, const_ref);
        assert_builds("[1, 2 | 3]", "[~i, ~i | ~i]", 1, 2, 3);
        assert_builds("%{3 => 1, :a => 2}", "%{a: ~i, ~i => 1}", 2, 3);
        assert_builds("%Foo{a: 1}", "%Foo{a: ~i}", 1);
    }
    mesh_buf_fini(&b);
}

TEST(integers_have_their_shortest_form)
{
    mesh_buf b;
    mesh_buf_init(&b);
    const struct {
        int64_t value;
        size_t len;
    } cases[] = {
        {0, 2},          {255, 2},         {256, 5},           {-1, 5},         {INT32_MAX, 5},  {INT32_MIN, 5},
        {2147483648, 7}, {-2147483649, 7}, {1099511627776, 9}, {INT64_MAX, 11}, {INT64_MIN, 11}, {65536, 5},
        {4294967295, 7}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        int64_t back = 0;
        assert_int_equal(mesh_build(&b, "~i", cases[i].value), MESH_OK);
        assert_int_equal(b.len, cases[i].len);
        assert_int_equal(mesh_match(mesh_buf_term(&b), "~i", &back), MESH_OK);
        assert_true(back == cases[i].value);
    }
    mesh_buf_fini(&b);
}

TEST(sixteen_holes_and_no_more)
{
    mesh_buf b;
    mesh_buf_init(&b);
    assert_builds("{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}",
                  "{~i, ~i, ~i, ~i, ~i, ~i, ~i, ~i, ~i, ~i, ~i, ~i, ~i, ~i, ~i, ~i}", 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11,
                  12, 13, 14, 15, 16);
    mesh_arg args[17];
    for (int i = 0; i < 17; i++)
        args[i] = mesh_arg_int(i);
    size_t column = 0;
    assert_int_equal(mesh_build_args(&b, "{~i,~i,~i,~i,~i,~i,~i,~i,~i,~i,~i,~i,~i,~i,~i,~i,~i}", args, 17, &column),
                     MESH_EINVAL);
    assert_int_equal(column, 50);
    mesh_buf_fini(&b);
}

TEST(invalid_arguments_are_rejected_with_their_column)
{
    mesh_buf b;
    mesh_buf_init(&b);
    mesh_pid no_node = {1, 1, ""};
    memset(no_node.node, 'a', sizeof no_node.node);
    mesh_ref no_words = {1, 0, {0}, "n@h"};
    char long_name[257];
    memset(long_name, 'a', 256);
    long_name[256] = '\0';
    const char *none = NULL;
    const mesh_term nothing = {NULL, 0, NULL};
    for (int i = 0; i < 2; i++) {
        assert_refuses(2, "{~i}", "text");
        assert_refuses(2, "{~i}", 1.5);
        assert_refuses(6, "{~i, ~b}", 1, 2);
        assert_refuses(2, "{~u}", -1);
        assert_refuses(1, "~f", 1);
        assert_refuses(1, "~s", mesh_str("x"));
        assert_refuses(1, "~b", "x");
        assert_refuses(1, "~a", 1);
        assert_refuses(1, "~a", long_name);
        assert_refuses(1, "~a", "\xFF");
        assert_refuses(1, "~s", none);
        assert_refuses(1, "~o", "true");
        assert_refuses(1, "~t", mesh_str("x"));
        assert_refuses(1, "~t", nothing);
        assert_refuses(1, "~p", &no_words);
        assert_refuses(1, "~p", &no_node);
        assert_refuses(1, "~r", &no_words);
        assert_refuses(2, "{~i}");
        assert_refuses(6, "{~i, ~i}", 1);
        assert_refuses(5, "{~i}", 1, 2);
        assert_refuses(2, "{_}");
        assert_refuses(3, "%{~i => 1, ~i => 2}", 7, 7);
        assert_refuses(3, "%{~i => 1, 7 => 2}", 7);
    }
    mesh_buf_fini(&b);
}

TEST(malformed_patterns_are_refused_with_their_column)
{
    mesh_buf b;
    mesh_buf_init(&b);
    for (int i = 0; i < 2; i++) {
        assert_refuses(1, "");
        assert_refuses(2, "{");
        assert_refuses(3, "{1");
        assert_refuses(2, "[");
        assert_refuses(1, "foo");
        assert_refuses(4, "{1,");
        assert_refuses(1, "~z");
        assert_refuses(6, "%{a: }");
        assert_refuses(5, "%{1 2}");
        assert_refuses(13, "%{a: 1, a: 2}");
        assert_refuses(4, "[1 2]");
        assert_refuses(6, "[1 | ]");
        assert_refuses(4, "[1,,]");
        assert_refuses(5, "{1, ]");
        assert_refuses(7, "[1 | 2, 3]");
        assert_refuses(3, "1 2");
        assert_refuses(1, "nul");
    }
    mesh_buf_fini(&b);
}

TEST(run_time_patterns_are_compiled_on_each_call)
{
    mesh_buf b;
    mesh_buf_init(&b);
    char pattern[32];
    for (int i = 0; i < 3; i++) {
        snprintf(pattern, sizeof pattern, "{%d, ~i}", i);
        assert_int_equal(mesh_build(&b, pattern, 9), MESH_OK);
        char wanted[32];
        snprintf(wanted, sizeof wanted, "{%d, 9}", i);
        assert_inspects(mesh_buf_term(&b), wanted);
        assert_int_equal(mesh_build(&b, i % 2 ? "[1]" : "[2]"), MESH_OK);
        assert_inspects(mesh_buf_term(&b), i % 2 ? "[1]" : "[2]");
    }
    mesh_buf_fini(&b);
}

static void assert_encoded_like(const mesh_buf *built, const char *flat)
{
    mesh_buf b;
    mesh_buf_init(&b);
    const mesh_term wanted = parsed(&b, flat);
    assert_int_equal(built->len, wanted.len);
    assert_memory_equal(built->data, wanted.data, wanted.len);
    mesh_buf_fini(&b);
}

TEST(a_tail_that_is_a_list_is_joined)
{
    mesh_buf b;
    mesh_buf_init(&b);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(mesh_build(&b, "%{at: [~i | ~t]}", 1, mesh_constant("[:b, {}]")), MESH_OK);
        assert_encoded_like(&b, "%{at: [1, :b, {}]}");
        assert_int_equal(mesh_build(&b, "{[[:a | ~t] | ~t], []}", TERM(107, 0, 2, 2, 3), mesh_constant("[:b | :c]")),
                         MESH_OK);
        assert_encoded_like(&b, "{[[:a, 2, 3], :b | :c], []}");
        assert_int_equal(mesh_build(&b, "[:a | [:b | [[:c] | {[:d]}]]]"), MESH_OK);
        assert_encoded_like(&b, "[:a, :b, [:c] | {[:d]}]");
    }
    parsed(&b, "[:a | [:b | [:c]]]");
    assert_encoded_like(&b, "[:a, :b, :c]");
    /* mesh_build does not validate a term that it gets as an argument. */
    assert_int_equal(mesh_build(&b, "[1 | ~t]", ((mesh_term){(const uint8_t[]){108, 0, 0}, 3, NULL})), MESH_OK);
    assert_int_equal(mesh_term_check(b.data, b.len, NULL, NULL), MESH_EBADTERM);
    mesh_buf_fini(&b);
}

TEST(prepending_adds_no_depth)
{
    enum { COUNT = MESH_TERM_MAX_DEPTH + 2 };
    mesh_buf b[2];
    mesh_buf_init(&b[0]);
    mesh_buf_init(&b[1]);
    parsed(&b[0], "[]");
    for (int i = 0; i < COUNT; i++)
        assert_int_equal(mesh_build(&b[(i + 1) % 2], "[~i | ~t]", i, mesh_buf_term(&b[i % 2])), MESH_OK);
    mesh_reader r = mesh_reader_of(checked(b[COUNT % 2].data, b[COUNT % 2].len));
    uint32_t count = 0;
    assert_int_equal(mesh_read_list(&r, &count), MESH_OK);
    assert_int_equal(count, COUNT);
    mesh_buf_fini(&b[0]);
    mesh_buf_fini(&b[1]);
}

TEST(long_patterns_work_too)
{
    mesh_buf b;
    mesh_buf_init(&b);
    for (int i = 0; i < 3; i++)
        assert_builds(
            "{\"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
            "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\", "
            "1}",
            "{\"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
            "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\", "
            "~i}",
            1);
    mesh_buf_fini(&b);
}

TEST(large_arguments_grow_the_buffer)
{
    mesh_buf b;
    static char large[100000];
    mesh_buf_init(&b);
    for (int i = 0; i < 2; i++) {
        mesh_bytes back = {NULL, 0};
        assert_int_equal(mesh_build(&b, "{:large, ~b}", ((mesh_bytes){large, sizeof large})), MESH_OK);
        assert_int_equal(mesh_match(mesh_buf_term(&b), "{:large, ~b}", &back), MESH_OK);
        assert_int_equal(back.len, sizeof large);
    }
    mesh_buf_fini(&b);
}
