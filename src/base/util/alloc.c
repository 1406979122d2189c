/* Allocation that aborts when memory is exhausted: see alloc.h. */
#include "base/util/alloc.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/os/journal.h"

void *alloc_must(void *p, size_t count, size_t size)
{
    if (p == NULL) {
        fprintf(stderr, "%smesh: out of memory: %zu x %zu bytes\n", journal_prefix(MESH_LOG_ERROR), count, size);
        abort();
    }
    return p;
}

void *must_calloc(size_t count, size_t size)
{
    return alloc_must(calloc(count, size), count, size);
}

void *must_malloc(size_t size)
{
    return alloc_must(malloc(size), 1, size);
}

void *must_realloc(void *memory, size_t size)
{
    return alloc_must(realloc(memory, size), 1, size);
}

void *must_align(size_t alignment, size_t size)
{
    size = (size + alignment - 1) / alignment * alignment; /* aligned_alloc needs a multiple of the alignment */
    return memset(alloc_must(aligned_alloc(alignment, size), 1, size), 0, size);
}

char *must_copy(const void *data, size_t len)
{
    char *p = must_calloc(1, len + 1);
    if (len > 0)
        memcpy(p, data, len);
    return p;
}

char *must_strdup(const char *text)
{
    return text != NULL ? must_copy(text, strlen(text)) : NULL;
}
