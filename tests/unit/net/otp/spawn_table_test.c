/* Tests of the table of remotely callable functions. */
#include "net/otp/spawn.h"

#include "support/check.h"

enum { MANY = 1000 };

static char names[MANY][16];

static struct spawn_function function_of(const char *module, const char *name, uint32_t arity, void *context)
{
    return (struct spawn_function){.module = module, .function = name, .arity = arity, .context = context};
}

static bool finds(struct spawn_table *t, const char *module, const char *name, uint32_t arity, const void *context)
{
    struct spawn_function f = {.context = &f};
    bool found = spawn_table_find(t, mesh_str(module), mesh_str(name), arity, &f);
    assert_ptr_equal(f.context, found ? context : &f);
    return found;
}

TEST(only_added_functions_are_found)
{
    struct spawn_table t = {0};
    assert_false(finds(&t, "m", "f", 1, NULL));
    for (int i = 0; i < MANY; i++) {
        snprintf(names[i], sizeof names[i], "f%d", i);
        const struct spawn_function two[] = {function_of("m", names[i], 1, names[i]),
                                             function_of("m", names[i], 2, names)};
        assert_int_equal(spawn_table_add(&t, two, 2), MESH_OK);
    }
    for (int i = 0; i < MANY; i++) {
        assert_true(finds(&t, "m", names[i], 1, names[i]));
        assert_true(finds(&t, "m", names[i], 2, names));
        assert_false(finds(&t, "m", names[i], 0, NULL));
        assert_false(finds(&t, "n", names[i], 1, NULL));
    }
    assert_false(finds(&t, "m", "f", 1, NULL));
    assert_false(finds(&t, "mf", "0", 1, NULL));
    assert_int_equal(t.entries.count, 2 * MANY);
    spawn_table_fini(&t);
}

TEST(all_or_none_are_added)
{
    struct spawn_table t = {0};
    const struct spawn_function twice[] = {function_of("m", "a", 0, NULL), function_of("m", "b", 0, NULL),
                                           function_of("m", "a", 0, NULL)};
    assert_int_equal(spawn_table_add(&t, twice, 3), MESH_EEXISTS);
    assert_false(finds(&t, "m", "a", 0, NULL));
    assert_false(finds(&t, "m", "b", 0, NULL));
    assert_int_equal(spawn_table_add(&t, twice, 1), MESH_OK);
    assert_int_equal(spawn_table_add(&t, twice + 1, 2), MESH_EEXISTS);
    assert_true(finds(&t, "m", "a", 0, NULL));
    assert_false(finds(&t, "m", "b", 0, NULL));
    assert_int_equal(spawn_table_add(&t, NULL, 0), MESH_OK);
    spawn_table_fini(&t);
}
