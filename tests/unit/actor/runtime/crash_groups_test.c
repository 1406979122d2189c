/* Tests of the patterns by which crash reasons are grouped, and of the bounds of the table of groups. */
#include "support/check.h"

#include "actor/runtime/actor.h"
#include "actor/runtime/crash/crash_groups.h"

TEST(ids_and_numbers_are_replaced)
{
    static const char *const cases[][2] = {
        {":MESH_ENOMATCH", ":MESH_ENOMATCH"},
        {"{:utf8, :ann}", "{:utf8, :ann}"},
        {"\"boom\"", "\"boom\""},
        {"{:error, \"disk full\"}", "{:error, \"disk full\"}"},
        {"{:overdrawn, -17}", "{:overdrawn, *}"},
        {"{:ratio, 1.5e-7}", "{:ratio, *}"},
        {"{:not_found, \"bob\"}", "{:not_found, *}"},
        {"{:not_found, \"a\\\"b\", :x}", "{:not_found, *, :x}"},
        {":user_17", ":*"},
        {"{:bad, [1, 2, 3], <<1, 255>>}", "{:bad, [*], <<*>>}"},
        {"%{id: 7, name: \"x\"}", "%{id: *, name: *}"},
        {"{:down, #PID<0.12.0>}", "{:down, #PID<*>}"},
        {"\"ann cannot plan for anna\"", "\"* cannot plan for anna\""},
        {"\"no order 3f2a-b-c for eve@example.org.\"", "\"no order * for *.\""},
        {"{:cut, \"off\\", "{:cut, *"},
    };
    char pattern[CRASH_REASON_SIZE];
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        crash_pattern_of(cases[i][0], mesh_str("ann"), pattern);
        assert_string_equal(pattern, cases[i][1]);
    }
}

/* Each reason is allocated with its exact size, so that the sanitizer detects a read past its end. */
TEST(any_text_has_a_pattern_that_is_no_longer)
{
    static const char alphabet[] = "\"\\ ,*-.@:_a1\xc3";
    char pattern[CRASH_REASON_SIZE];
    uint32_t random = 1;
    for (size_t round = 0; round < 5000; round++) {
        const size_t len = 1 + (round % 10 == 0 ? CRASH_REASON_SIZE - 2 : round % 12);
        char *reason = calloc(len + 1, 1);
        for (size_t i = 0; i < len; i++) {
            random = random * 1664525 + 1013904223;
            reason[i] = alphabet[(random >> 16) % (sizeof alphabet - 1)];
        }
        crash_pattern_of(reason, (mesh_bytes){"a\"a\0", 1 + round % 4}, pattern);
        assert_in_range(strlen(pattern), 1, len);
        free(reason);
    }
}

struct search {
    const struct class *class;
    const char *pattern;
    uint64_t groups, crashes; /* the number of all groups, and the crashes of the group that matches */
};

static void visit(void *context, const struct crash_group *g)
{
    struct search *s = context;
    s->groups++;
    if (g->class == s->class && strcmp(g->pattern, s->pattern) == 0)
        s->crashes += g->crashes;
}

static struct search search(struct crash_groups *groups, const struct class *class, const char *pattern)
{
    struct search s = {.class = class, .pattern = pattern};
    crash_groups_each(groups, visit, &s);
    return s;
}

TEST(a_flood_of_reasons_displaces_no_group)
{
    static const struct module modules[2];
    const struct class quiet = {.module = &modules[0]}, noisy = {.module = &modules[1]};
    struct crash_groups *groups = crash_groups_create();
    char reason[32];
    crash_groups_note(groups, &quiet, mesh_str("a"), ":rare", 1);
    for (unsigned i = 0; i < 500; i++) {
        snprintf(reason, sizeof reason, "{:number, %u}", i);
        crash_groups_note(groups, &noisy, mesh_str("a"), reason, 2);
        snprintf(reason, sizeof reason, ":%c%c", 'a' + i / 26, 'a' + i % 26);
        crash_groups_note(groups, &noisy, mesh_str("a"), reason, 2);
    }
    assert_int_equal(search(groups, &quiet, ":rare").crashes, 1);
    assert_int_equal(search(groups, &noisy, "{:number, *}").crashes, 500);
    assert_int_equal(search(groups, &noisy, "").crashes, 500 - (CRASH_GROUPS_PER_MODULE - 1));
    assert_int_equal(search(groups, NULL, "").groups, 1 + CRASH_GROUPS_PER_MODULE + 1);

    crash_groups_note(groups, &noisy, mesh_str("a"), ":later", 2 + CRASH_GROUP_QUIET_NS);
    assert_int_equal(search(groups, &noisy, ":later").crashes, 1);
    assert_int_equal(search(groups, NULL, "").groups, 1 + CRASH_GROUPS_PER_MODULE + 1);
    crash_groups_destroy(groups);
}

TEST(a_full_table_forgets_the_quietest_group)
{
    static struct module modules[CRASH_GROUPS_MAX + 1];
    static struct class classes[CRASH_GROUPS_MAX + 1];
    struct crash_groups *groups = crash_groups_create();
    for (size_t i = 0; i <= CRASH_GROUPS_MAX; i++) {
        classes[i].module = &modules[i];
        crash_groups_note(groups, &classes[i], mesh_str("a"), ":boom", i == 5 ? 1 : 2);
    }
    assert_int_equal(search(groups, NULL, "").groups, CRASH_GROUPS_MAX);
    for (size_t i = 0; i <= CRASH_GROUPS_MAX; i++)
        assert_int_equal(search(groups, &classes[i], ":boom").crashes, i != 5);
    crash_groups_destroy(groups);
}
