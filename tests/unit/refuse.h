/* Injection of allocation failures, for one thread and one allocation at a time.
 *
 * The linker redirects the library's allocations to refuse.c (mesh_refuses in tests/unit/CMakeLists.txt). must_calloc
 * never fails here: it serves only the library's own sizes, and a failure would abort the program. */
#ifndef TESTS_UNIT_REFUSE_H
#define TESTS_UNIT_REFUSE_H

#include <stdbool.h>

/* The calling thread gets n more allocations; the one after is refused, and all later ones succeed. */
void refuse_after(int n);

/* Ends that. True: nothing was refused since refuse_after. */
bool refuse_end(void);

/* How many are left until one is refused; -1: none will be. */
int refuse_left(void);

#endif
