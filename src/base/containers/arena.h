/* Arena: memory that is allocated piece by piece, and freed all at once. It is a list of chunks that double in size, so
 * NULL is an empty arena. Not thread-safe. */
#ifndef BASE_CONTAINERS_ARENA_H
#define BASE_CONTAINERS_ARENA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct arena {
    struct arena *next;
    size_t used, size;
    _Alignas(max_align_t) uint8_t bytes[];
};

/* Both return uninitialized memory, aligned for any type. If memory runs out, they return NULL or (_must_) abort. */
void *arena_allocate(struct arena **arena, size_t size);
void *arena_must_allocate(struct arena **arena, size_t size);

/* Whether an address lies in memory that was allocated from the arena. */
bool arena_contains(const struct arena *arena, const void *address);

/* Returns the size of the arena's chunks in bytes. */
size_t arena_measure(const struct arena *arena);

/* Moves all memory of the arena `other` into *arena, which frees it from then on. */
void arena_join(struct arena **arena, struct arena *other);

void arena_free(struct arena *arena);

#endif
