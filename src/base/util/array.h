/* Growth of heap arrays by doubling. The macros take the array's pointer and its capacity as lvalues, which they
 * evaluate several times; the capacity may be of any unsigned type. New elements are zeroed. Callers enforce their own
 * maximum.
 *
 *     if (set->count == set->capacity && !ARRAY_GROW(set->items, set->capacity, 8))
 *         return MESH_ENOMEM;
 */
#ifndef BASE_UTIL_ARRAY_H
#define BASE_UTIL_ARRAY_H

#include <stdbool.h>
#include <stddef.h>

#define ARRAY_DOUBLED(capacity, initial) ((capacity) > 0 ? 2 * (capacity) : (initial))

/* Doubles the capacity, or raises 0 to `initial`. Returns false, changing nothing, if memory is exhausted. */
#define ARRAY_GROW(array, capacity, initial)                                                                           \
    (array_resize((void *)&(array), (capacity), ARRAY_DOUBLED(capacity, initial), sizeof *(array)) &&                  \
     ((capacity) = ARRAY_DOUBLED(capacity, initial), true))

/* Doubles the capacity, or raises 0 to `initial`. Aborts if memory is exhausted. */
#define ARRAY_MUST_GROW(array, capacity, initial)                                                                      \
    ((array) = array_must_resize((void *)(array), (capacity), ARRAY_DOUBLED(capacity, initial), sizeof *(array)),      \
     (void)((capacity) = ARRAY_DOUBLED(capacity, initial)))

/* Enlarges an array from count to new_count elements of size bytes. `pointer` is the address of the array's pointer. */
bool array_resize(void *pointer, size_t count, size_t new_count, size_t size);

/* Enlarges an array from count to new_count elements of size bytes, and returns it. Aborts if memory is exhausted. */
void *array_must_resize(void *array, size_t count, size_t new_count, size_t size);

/* Doubles an array of `size` bytes, and does not zero the new half. An array that is still the caller's storage `local`
 * moves to the heap. Returns NULL, changing nothing, if memory is exhausted. */
void *array_grow_local(void *array, const void *local, size_t size);

#endif
