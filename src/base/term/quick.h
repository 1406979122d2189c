/* Fast, conservative validation of terms. Most messages are small and flat, and mesh_term_check is too slow for every
 * call. A term that is accepted here is valid; one that is not may still be valid. */
#ifndef BASE_TERM_QUICK_H
#define BASE_TERM_QUICK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define QUICK_ELEMENTS_MAX 64 /* the most elements that quick_length accepts, which also bounds the depth */

/* Returns the size of the valid term at the start of data, or 0 if it needs a full check. Other bytes may follow. */
size_t quick_length(const uint8_t *data, size_t len);

struct quick_extent {
    uint32_t depth;    /* the limit on the term's levels of containers */
    uint32_t elements; /* the limit on the number of elements; on success, their actual number */
    size_t scanned;    /* the bytes that were read; on success, the size of the term */
};

/* Like quick_length for a term of any size, which may have maps within maps. Returns false if it needs a full check. */
bool quick_walk(const uint8_t *data, size_t len, struct quick_extent *walk);

/* Returns true if data is exactly one valid term, and false if mesh_term_check must decide. */
static inline bool quick_check(const uint8_t *data, size_t len)
{
    size_t length = quick_length(data, len);
    return length > 0 && length == len;
}

#endif
