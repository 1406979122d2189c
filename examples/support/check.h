/* The check of the examples' tests, for C and C++. */
#ifndef EXAMPLES_SUPPORT_CHECK_H
#define EXAMPLES_SUPPORT_CHECK_H

#include <stdio.h>
#include <stdlib.h>

/* Aborts if the condition is false. Unlike assert, it also runs with NDEBUG, so the condition may have effects. */
#define CHECK(condition)                                                                                               \
    ((condition) ? (void)0 : (fprintf(stderr, "%s:%d: check failed: %s\n", __FILE__, __LINE__, #condition), abort()))

#endif
