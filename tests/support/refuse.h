/* Injection of allocation failures, for one thread and one allocation at a time.
 *
 * The linker redirects the library's allocations to refuse.c (REFUSES in tests/CMakeLists.txt). must_calloc
 * never fails here: it serves only the library's own sizes, and a failure would abort the program. */
#ifndef TESTS_UNIT_REFUSE_H
#define TESTS_UNIT_REFUSE_H

#include <stdbool.h>

/* Lets the calling thread's next n allocations succeed, and fails the one after them. All later ones succeed. */
void refuse_after(int n);

/* Cancels the injection. Returns true if no allocation has failed since refuse_after. */
bool refuse_end(void);

/* Returns the number of allocations that succeed before one fails, or -1 if none will fail. */
int refuse_left(void);

/* Lets calloc always succeed. In a unity build the linker cannot tell the calls of must_calloc from the others, so a
 * test that reaches must_calloc needs this. Call it before any thread starts. */
void refuse_spare_calloc(void);

#endif
