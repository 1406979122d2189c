/* Tests that repeat something have a short form, which `make test` plays, and a long one for scripts/seeds.sh. */
#ifndef TESTS_ROUNDS_H
#define TESTS_ROUNDS_H

#include <stdlib.h>

/* The second number if the environment has LONG_TESTS, else the first. */
static inline int rounds_of(int short_form, int long_form)
{
    return getenv("LONG_TESTS") != NULL ? long_form : short_form;
}

#endif
