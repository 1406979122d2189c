/* Includes cmocka and the standard headers below, which a test need not include again, and adds what cmocka lacks. */
#ifndef TESTS_UNIT_CHECK_H
#define TESTS_UNIT_CHECK_H

#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "support/harness/cases.h"

/* cmocka 2 deprecates assert_in_range for an unsigned form that cmocka 1 lacks. Both compare as unsigned. */
#ifdef assert_uint_in_range
#undef assert_in_range
#define assert_in_range(value, least, most)                                                                            \
    assert_uint_in_range((uintmax_t)(value), (uintmax_t)(least), (uintmax_t)(most))
#endif

/* Fails unless `part` occurs in `text`, and then prints both. */
#define assert_contains(text, part) assert_true(check_contains(text, part))

static inline bool check_contains(const char *text, const char *part)
{
    if (strstr(text, part) != NULL)
        return true;
    fprintf(stderr, "expected \"%s\" in: %s\n", part, text);
    return false;
}

/* Ends a program that can check nothing here, with the exit code that ctest reports as skipped. If every case called
 * cmocka's skip() instead, ctest would report a pass. */
static inline void skip_program(const char *reason)
{
    printf("skipped: %s\n", reason);
    exit(77);
}

#endif
