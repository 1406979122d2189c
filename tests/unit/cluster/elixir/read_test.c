/* Tests of the decoders for Elixir Mesh's rpc arguments, with valid and malformed terms. */
#include "support/check.h"
#include "support/fixtures/terms.h"

#include "cluster/elixir/read.h"
#include "shards.h"

TEST(updates_are_read)
{
    struct elixir_names names;
    mesh_bytes origin;
    mesh_buf args;
    parse_new(&args, "[:x@h, [:game, :\"My Cap\", Elixir.Mesh]]");
    assert_true(elixir_read_update(mesh_buf_term(&args), &origin, &names));
    assert_int_equal(origin.len, 3);
    assert_int_equal(names.count, 3);
    assert_memory_equal(names.at[1].data, "My Cap", 6);
    mesh_buf_fini(&args);
    parse_new(&args, "[:x@h, []]");
    assert_true(elixir_read_update(mesh_buf_term(&args), &origin, &names));
    assert_int_equal(names.count, 0);
    mesh_buf_fini(&args);
}

TEST(other_updates_are_refused)
{
    static const char *const bad[] = {"[]",           "[:x@h]",           "[:x@h, :game]",        "[:x@h, [\"game\"]]",
                                      "[:x@h, [1]]",  "[:x@h, [1, 300]]", "[:x@h, [:game | :b]]", "[\"x@h\", [:game]]",
                                      "[1, [:game]]", "[:x@h, [:\"\"]]",  "[:\"\", [:game]]",     "[:x@h, [], []]",
                                      "{:x@h, []}",   "[:x@h, %{}]",      "[:x@h, [[:game]]]"};
    struct elixir_names names = {.count = 77};
    mesh_bytes origin;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        mesh_buf args;
        parse_new(&args, bad[i]);
        assert_false(elixir_read_update(mesh_buf_term(&args), &origin, &names));
        assert_int_equal(names.count, 77);
        mesh_buf_fini(&args);
    }
}

TEST(names_with_nul_are_refused)
{
    static const uint8_t args[] = {108, 0, 0, 0, 1, 108, 0, 0, 0, 1, 119, 3, 'a', 0, 'b', 106, 106};
    struct elixir_names names;
    assert_false(elixir_read_mode((mesh_term){args, sizeof args, NULL}, &names));
}

/* A node can have only a limited number of capabilities, so the names beyond that limit are ignored. */
TEST(the_first_names_count)
{
    struct elixir_names names;
    mesh_buf list, args;
    mesh_buf_init(&list);
    mesh_buf_init(&args);
    assert_int_equal(mesh_put_list(&list, 1000), MESH_OK);
    for (int i = 0; i < 1000; i++) {
        char name[16];
        snprintf(name, sizeof name, "cap_%d", i);
        assert_int_equal(mesh_put_atom(&list, mesh_str(name)), MESH_OK);
    }
    assert_int_equal(mesh_put_empty(&list), MESH_OK);
    assert_int_equal(mesh_build(&args, "[~t]", mesh_buf_term(&list)), MESH_OK);
    assert_true(elixir_read_mode(mesh_buf_term(&args), &names));
    assert_int_equal(names.count, ELIXIR_CAPABILITIES_MAX);
    assert_memory_equal(names.at[255].data, "cap_255", 7);
    mesh_buf_fini(&args);
    mesh_buf_fini(&list);
}

TEST(names_of_processes_are_read)
{
    static const char *const bad[] = {"[]", "[\"Mesh\"]", "[:a, :b]", "[1]", "[[:a]]", "[:\"\"]"};
    mesh_bytes name;
    mesh_buf args;
    parse_new(&args, "[Mesh.Cluster.Capabilities]");
    assert_true(elixir_read_name(mesh_buf_term(&args), &name));
    assert_int_equal(name.len, strlen("Elixir.Mesh.Cluster.Capabilities"));
    mesh_buf_fini(&args);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        parse_new(&args, bad[i]);
        assert_false(elixir_read_name(mesh_buf_term(&args), &name));
        mesh_buf_fini(&args);
    }
}

TEST(lists_are_searched)
{
    static const char *const bad[] = {":ok", "[1]", "[:b@h, \"a@h\"]", "{:a@h}", "[:a@h | :b@h]"};
    bool listed;
    mesh_buf list;
    parse_new(&list, "[:b@h, :a@h]");
    assert_true(elixir_read_listed(mesh_buf_term(&list), "a@h", &listed) && listed);
    assert_true(elixir_read_listed(mesh_buf_term(&list), "a@", &listed) && !listed);
    mesh_buf_fini(&list);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        parse_new(&list, bad[i]);
        assert_false(elixir_read_listed(mesh_buf_term(&list), "a@h", &listed));
        mesh_buf_fini(&list);
    }
}

/* ---- shards ------------------------------------------------------------------------------------------------------ */

TEST(stops_are_read)
{
    struct elixir_shards *sets;
    size_t count;
    mesh_buf args;
    parse_new(&args, "[[{0, :game}, {4095, :chat}, {7, :game}, {0, :game}], 12]");
    assert_true(elixir_read_stop(mesh_buf_term(&args), &sets, &count));
    assert_int_equal(count, 2);
    assert_memory_equal(sets[0].capability.data, "game", 4);
    for (uint32_t s = 0; s < ELIXIR_SHARDS; s++) {
        assert_int_equal(elixir_has(&sets[0], s), s == 0 || s == 7);
        assert_int_equal(elixir_has(&sets[1], s), s == 4095);
    }
    free(sets);
    mesh_buf_fini(&args);
    parse_new(&args, "[[]]");
    assert_true(elixir_read_stop(mesh_buf_term(&args), &sets, &count));
    assert_int_equal(count, 0);
    free(sets);
    mesh_buf_fini(&args);
}

TEST(other_stops_are_refused)
{
    static const char *const bad[] = {"[]",
                                      "[:all]",
                                      "[[1, 2]]",
                                      "[[{1}]]",
                                      "[[{1, :a, :b}]]",
                                      "[[{65536, :a}]]",
                                      "[[{-1, :a}]]",
                                      "[[{1.0, :a}]]",
                                      "[[{1, \"a\"}]]",
                                      "[[{1, :\"\"}]]",
                                      "[[{1, :a} | {2, :a}]]",
                                      "[[{1, :a}, {18446744073709551616, :a}]]",
                                      "[[{1, :a}], 1, 2]",
                                      "[%{1 => :a}]"};
    struct elixir_shards *sets;
    size_t count;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        mesh_buf args;
        parse_new(&args, bad[i]);
        assert_false(elixir_read_stop(mesh_buf_term(&args), &sets, &count));
        mesh_buf_fini(&args);
    }
}

static void put_stop(mesh_buf *out, int capabilities, uint32_t shards)
{
    mesh_buf list;
    mesh_buf_init(&list);
    mesh_buf_init(out);
    assert_int_equal(mesh_put_list(&list, (uint32_t)capabilities * shards), MESH_OK);
    for (int i = 0; i < capabilities; i++) {
        char name[16];
        snprintf(name, sizeof name, "cap_%d", i);
        for (uint32_t s = 0; s < shards; s++) {
            assert_int_equal(mesh_put_tuple(&list, 2), MESH_OK);
            assert_int_equal(mesh_put_uint(&list, s), MESH_OK);
            assert_int_equal(mesh_put_atom(&list, mesh_str(name)), MESH_OK);
        }
    }
    assert_int_equal(mesh_put_empty(&list), MESH_OK);
    assert_int_equal(mesh_build(out, "[~t, 1]", mesh_buf_term(&list)), MESH_OK);
    mesh_buf_fini(&list);
}

TEST(stops_are_large_and_bounded)
{
    struct elixir_shards *sets;
    size_t count;
    mesh_buf args;
    put_stop(&args, 8, ELIXIR_SHARDS);
    assert_true(elixir_read_stop(mesh_buf_term(&args), &sets, &count));
    assert_int_equal(count, 8);
    for (size_t i = 0; i < count; i++)
        for (uint32_t s = 0; s < ELIXIR_SHARDS; s++)
            assert_true(elixir_has(&sets[i], s));
    free(sets);
    mesh_buf_fini(&args);
    put_stop(&args, ELIXIR_CAPABILITIES_MAX, 1);
    assert_true(elixir_read_stop(mesh_buf_term(&args), &sets, &count));
    assert_int_equal(count, ELIXIR_CAPABILITIES_MAX);
    free(sets);
    mesh_buf_fini(&args);
    put_stop(&args, ELIXIR_CAPABILITIES_MAX + 1, 1);
    assert_false(elixir_read_stop(mesh_buf_term(&args), &sets, &count));
    mesh_buf_fini(&args);
}
