/* Collects the cases of a program before main begins, and passes them to cmocka. It allocates nothing, because tests
 * count and refuse allocations. Only the main thread runs it. */
#include "support/harness/cases.h"

#include <fnmatch.h>

#include "support/check.h"

enum { CASES_MAX = 512, CASES_NAME_BYTES = 256 };

struct case_entry {
    const char *name;
    void (*body)(void **state);
    int line;
    const struct case_run *run;
};

struct case_run cases_fixture = RUN("", NULL, NULL, NULL);

/* The cases are sorted by line, since compilers promise no order of constructors. */
static struct case_entry cases_entries[CASES_MAX];
static size_t cases_count;

static void cases_insert(struct case_entry entry)
{
    if (cases_count == CASES_MAX) {
        fprintf(stderr, "this program has more than %d cases: split it\n", CASES_MAX);
        abort();
    }
    size_t at = cases_count++;
    for (; at > 0 && cases_entries[at - 1].line > entry.line; at--)
        cases_entries[at] = cases_entries[at - 1];
    cases_entries[at] = entry;
}

void cases_add(const char *name, void (*body)(void **state), int line, const struct case_run *runs, size_t count)
{
    for (size_t i = 0; i < count; i++)
        cases_insert((struct case_entry){name, body, line, &runs[i]});
}

int cases_run(int (*set_up)(void **state), int (*tear_down)(void **state))
{
    static char names[CASES_MAX][CASES_NAME_BYTES];
    static struct CMUnitTest tests[CASES_MAX];
    const char *pattern = getenv("MESH_TEST_CASES");
    size_t count = 0;
    for (size_t i = 0; i < cases_count; i++) {
        const struct case_entry *entry = &cases_entries[i];
        const struct case_run *run = entry->run;
        snprintf(names[i], sizeof names[i], "%s%s", entry->name, run->suffix);
        if (pattern == NULL || fnmatch(pattern, names[i], 0) == 0)
            tests[count++] = (struct CMUnitTest){names[i], entry->body, run->set_up, run->tear_down, run->state};
    }
    if (count == 0) {
        fputs(cases_count == 0 ? "this program has no case\n" : "no case matches MESH_TEST_CASES\n", stderr);
        return 1;
    }
    /* cmocka's macro would take the count from the size of the array, so its function is called directly. */
    return _cmocka_run_group_tests("tests", tests, count, set_up, tear_down);
}

/* This main is weak, so that a program can define its own. */
__attribute__((weak)) int main(void)
{
    return cases_run(NULL, NULL);
}
