/* Defines test cases that register themselves with cmocka, so that a program needs neither a list nor a main function.
 *
 *     FIXTURE(start_node, stop_node)
 *
 *     TEST(a_call_is_answered)
 *     {
 *         assert_int_equal(call("ping"), MESH_OK);
 *     }
 *
 * The cases of a program stand in one file, and run in its order. Each is a static function with cmocka's parameter
 * `void **state`. Any setup or teardown function may be NULL. */
#ifndef TESTS_SUPPORT_HARNESS_CASES_H
#define TESTS_SUPPORT_HARNESS_CASES_H

#include <stddef.h>

/* Defines a case that uses the fixture of its file. */
#define TEST(name) CASES_DEFINE(name, &cases_fixture, 1)

/* Sets the fixture of every TEST in the file. Without this macro, they have none. */
#define FIXTURE(setup, teardown)                                                                                       \
    __attribute__((constructor)) static void cases_register_fixture(void)                                              \
    {                                                                                                                  \
        cases_fixture.set_up = (setup);                                                                                \
        cases_fixture.tear_down = (teardown);                                                                          \
    }

/* Defines a case with a setup and a teardown of its own. */
#define TEST_WITH(name, setup, teardown) TEST_RUNS(name, RUN("", setup, teardown, NULL))

/* Defines a case that runs once for each RUN among the further arguments. */
#define TEST_RUNS(name, ...)                                                                                           \
    static const struct case_run name##_runs[] = {__VA_ARGS__};                                                        \
    CASES_DEFINE(name, name##_runs, sizeof name##_runs / sizeof name##_runs[0])

/* One run of a TEST_RUNS. The output shows `suffix` after the case's name. `state` is the initial value of *state. */
#define RUN(suffix, setup, teardown, state)                                                                            \
    {                                                                                                                  \
        suffix, setup, teardown, state                                                                                 \
    }

#ifdef __cplusplus
extern "C" {
#endif

/* Runs the cases between a setup and a teardown of the whole group, and returns the number that have failed. It runs
 * only those that match the shell pattern in MESH_TEST_CASES, if that is set, and fails if there is no case to run.
 * Only a program with a group fixture or another preparation defines main, and calls this there. */
int cases_run(int (*set_up)(void **state), int (*tear_down)(void **state));

/* The declarations below are only for the macros above. */

struct case_run {
    const char *suffix;
    int (*set_up)(void **state);
    int (*tear_down)(void **state);
    void *state;
};

extern struct case_run cases_fixture;

void cases_add(const char *name, void (*body)(void **state), int line, const struct case_run *runs, size_t count);

#ifdef __cplusplus
}
#endif

#define CASES_DEFINE(name, runs, count)                                                                                \
    static void name(void **state);                                                                                    \
    __attribute__((constructor)) static void name##_register(void)                                                     \
    {                                                                                                                  \
        cases_add(#name, name, __LINE__, runs, count);                                                                 \
    }                                                                                                                  \
    static void name(__attribute__((unused)) void **state)

#endif
