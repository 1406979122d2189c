/* The number of workers that a test uses, as chosen by tests/support/workers.sh. */
#ifndef TESTS_WORKERS_H
#define TESTS_WORKERS_H

#include <stdint.h>
#include <stdlib.h>

/* Returns the number of workers for a test's node: MESH_TEST_WORKERS, or `otherwise` if that is unset or empty. */
static inline uint32_t workers_or(uint32_t otherwise)
{
    const char *text = getenv("MESH_TEST_WORKERS");
    return text != NULL && text[0] != '\0' ? (uint32_t)strtoul(text, NULL, 10) : otherwise;
}

#endif
