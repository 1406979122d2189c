/* Growth of heap arrays: see array.h. */
#include "base/util/array.h"

#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"

bool array_resize(void *pointer, size_t count, size_t new_count, size_t size)
{
    char *array;
    if (new_count <= count || new_count > SIZE_MAX / size) /* the capacity or the size has overflowed */
        return false;
    memcpy((void *)&array, pointer, sizeof array);
    array = realloc(array, new_count * size);
    if (array == NULL)
        return false;
    memset(array + count * size, 0, (new_count - count) * size);
    memcpy(pointer, (void *)&array, sizeof array);
    return true;
}

void *array_must_resize(void *array, size_t count, size_t new_count, size_t size)
{
    assert(new_count > count);
    void *larger = must_calloc(new_count, size);
    if (count > 0)
        memcpy(larger, array, count * size);
    free(array);
    return larger;
}

void *array_grow_local(void *array, const void *local, size_t size)
{
    if (array != local)
        return realloc(array, 2 * size);
    void *larger = malloc(2 * size);
    return larger != NULL ? memcpy(larger, local, size) : NULL;
}
