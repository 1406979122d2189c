/* Tests of the lists of monitors and links: single cases, and random operations compared with a model. */
#include "actor/runtime/process/relations.h"

#include "actor/runtime/actor.h"
#include "support/check.h"
#include "support/random.h"

static int set_up(void **state)
{
    *state = calloc(1, sizeof(struct relation_list));
    return *state == NULL;
}

static int tear_down(void **state)
{
    free(((struct relation_list *)*state)->relation);
    free(*state);
    return 0;
}

FIXTURE(set_up, tear_down)

TEST_WITH(relations_are_allocated_on_first_use, NULL, NULL)
{
    struct class class = {0};
    struct actor a = {.class = &class};
    struct relations *relations = relations_of(&a);
    assert_non_null(relations);
    assert_ptr_equal(relations_of(&a), relations);
    assert_int_equal(relations->watchers.count + relations->watching.count + relations->links.count, 0);
    assert_null(relations->deferred_replies);
    relation_add(&relations->watchers, 1, 1);
    relation_add(&relations->watching, 2, 2);
    relation_add(&relations->links, 3, 0);
    relations_free(relations);
    relations_free(NULL);
}

TEST(an_empty_list_has_nothing)
{
    struct relation_list *list = *state;
    assert_false(relation_has(list, 1, 1));
    assert_false(relation_has(list, 0, 0));
    assert_false(relation_remove(list, 0, 1));
}

TEST(a_relation_is_keyed_by_pid_and_ref)
{
    struct relation_list *list = *state;
    relation_add(list, 5, 70);
    relation_add(list, 5, 71); /* two monitors of one process */
    relation_add(list, 6, 0);  /* ref 0 means a link */
    assert_true(relation_has(list, 5, 70));
    assert_false(relation_has(list, 6, 70));
    assert_false(relation_has(list, 5, 0));
    assert_false(relation_remove(list, 5, 72));
    assert_false(relation_remove(list, 7, 70));
    assert_int_equal(list->count, 3);
    assert_true(relation_remove(list, 5, 70));
    assert_false(relation_remove(list, 5, 70));
    assert_true(relation_has(list, 5, 71) && relation_has(list, 6, 0));
}

/* A DOWN message identifies its monitor only by the ref, so pid 0 must match any pid. */
TEST(pid_0_is_any)
{
    struct relation_list *list = *state;
    relation_add(list, 5, 70);
    relation_add(list, 6, 71);
    assert_true(relation_has(list, 0, 71));
    assert_true(relation_remove(list, 0, 71));
    assert_false(relation_has(list, 6, 71));
    assert_true(relation_has(list, 5, 70));
    assert_false(relation_remove(list, 0, 72));
}

TEST(removal_takes_one_duplicate)
{
    struct relation_list *list = *state;
    for (int i = 0; i < 3; i++)
        relation_add(list, 5, 70);
    for (int i = 0; i < 3; i++)
        assert_true(relation_remove(list, 5, 70));
    assert_false(relation_remove(list, 5, 70));
    assert_int_equal(list->count, 0);
}

TEST(random_use_agrees_with_counts)
{
    enum { PIDS = 13, REFS = 11, TURNS = 20000 };
    struct relation_list *list = *state;
    uint32_t have[PIDS + 1][REFS] = {{0}}, count = 0;
    uint64_t seed = 7;
    for (int turn = 0; turn < TURNS; turn++) {
        uint64_t pid = 1 + random_next(&seed) % PIDS, ref = random_next(&seed) % REFS;
        bool there = have[pid][ref] > 0;
        assert_int_equal(relation_has(list, pid, ref), there);
        /*
         * Additions are likelier in the early turns and removals in the late ones, so the list grows and then shrinks.
         */
        if (random_next(&seed) % TURNS > (uint64_t)turn) {
            relation_add(list, pid, ref);
            have[pid][ref]++;
            count++;
        } else {
            assert_int_equal(relation_remove(list, pid, ref), there);
            have[pid][ref] -= there;
            count -= there;
        }
        assert_int_equal(list->count, count);
    }
    assert_true(list->capacity > 100);
}

/* Looks up and removes 300,000 entries in a scattered order. With a linear search, this would take minutes. */
TEST(long_lists_are_quick)
{
    enum { MANY = 300000 };
    struct relation_list *list = *state;
    for (uint64_t i = 1; i <= MANY; i++)
        relation_add(list, i, i % 2 * i);
    for (uint64_t i = MANY; i > 0; i--) {
        const uint64_t pid = i * 7919 % (MANY + 1), ref = pid % 2 * pid; /* visits each pid once, in large jumps */
        if (pid == 0)
            continue;
        assert_true(relation_has(list, pid, ref));
        assert_true(relation_remove(list, ref != 0 ? 0 : pid, ref));
        assert_false(relation_has(list, pid, ref));
    }
    assert_int_equal(list->count, 0);
}
