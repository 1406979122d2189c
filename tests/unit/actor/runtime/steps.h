/* Test helper: records a supervisor's actions as text, and names its options as OTP does. */
#ifndef TESTS_UNIT_RUNTIME_STEPS_H
#define TESTS_UNIT_RUNTIME_STEPS_H

#include "support/check.h"

/* OTP's names, indexed by mesh_restart_strategy and by mesh_restart. */
static const char *const strategy_names[] = {"one_for_one", "one_for_all", "rest_for_one"};
static const char *const restart_names[] = {"permanent", "transient", "temporary"};

/* Appends to a text buffer of `size` bytes. */
static inline void steps_add(char *text, size_t size, const char *what)
{
    const size_t len = strlen(text), more = strlen(what);
    assert_true(len + more < size);
    memcpy(text + len, what, more + 1);
}

/* Appends a step to the text. For child 0, "+0" is a start, "!0" a refused start, and "-0" an end. */
static inline void steps_note(char *text, size_t size, char what, char child)
{
    const char step[] = {what, child, '\0'};
    steps_add(text, size, step);
}

#endif
