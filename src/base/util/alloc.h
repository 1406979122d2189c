/* Allocation that aborts when memory is exhausted, for small sizes that the library chooses itself. Sizes that come
 * from a peer, a file or a user go through malloc instead, and failure is reported as MESH_ENOMEM. */
#ifndef BASE_UTIL_ALLOC_H
#define BASE_UTIL_ALLOC_H

#include <stddef.h>

/* Returns p, the result of allocating count times size bytes. If p is NULL, prints one line and aborts. */
void *alloc_must(void *p, size_t count, size_t size);

/* Allocates zeroed memory like calloc, but aborts instead of returning NULL. Release the result with free. */
void *must_calloc(size_t count, size_t size);

/* Like malloc and realloc, but they abort instead of returning NULL. size must not be 0. */
void *must_malloc(size_t size);
void *must_realloc(void *memory, size_t size);

/* Allocates one zeroed object with the given alignment, a power of two. Aborts if memory is exhausted. */
void *must_align(size_t alignment, size_t size);

/* Returns a NUL-terminated copy of len bytes, which the caller frees. Aborts if memory is exhausted. */
char *must_copy(const void *data, size_t len);

/* Returns a copy of a C string, which the caller frees, or NULL for NULL. Aborts if memory is exhausted. */
char *must_strdup(const char *text);

#endif
