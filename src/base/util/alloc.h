/* Allocation that aborts when memory is exhausted, for small sizes that the library chooses itself. Sizes that come
 * from a peer, a file or a user go through malloc instead, and failure is reported as MESH_ENOMEM. */
#ifndef BASE_UTIL_ALLOC_H
#define BASE_UTIL_ALLOC_H

#include <stddef.h>

/* Returns p, the result of allocating count times size bytes. If p is NULL, prints one line and aborts. */
void *alloc_must(void *p, size_t count, size_t size);

/* Like calloc, but aborts instead of returning NULL. Release the result with free. */
void *must_calloc(size_t count, size_t size);

/* Like malloc and realloc, but they abort instead of returning NULL. size must not be 0. */
void *must_malloc(size_t size);
void *must_realloc(void *memory, size_t size);

/* Like must_calloc, for one object with the given alignment, a power of two. */
void *must_align(size_t alignment, size_t size);

/* Returns a NUL-terminated copy of len bytes, allocated with must_calloc. */
char *must_copy(const void *data, size_t len);

/* Like must_copy, for a C string. Returns NULL for NULL. */
char *must_strdup(const char *text);

#endif
