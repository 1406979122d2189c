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

/* Returns the memory with which the next allocation begins, if at least `size` bytes are left there, and otherwise
 * NULL. The caller may write to them, and then allocate a part with arena_take_peeked. */
static inline uint8_t *arena_peek(struct arena *arena, size_t size)
{
    const size_t mask = _Alignof(max_align_t) - 1, at = arena != NULL ? (arena->used + mask) & ~mask : 0;
    return arena != NULL && at <= arena->size && size <= arena->size - at ? arena->bytes + at : NULL;
}

static inline void arena_take_peeked(struct arena *arena, const uint8_t *end)
{
    arena->used = (size_t)(end - arena->bytes);
}

/* Whether an address lies in memory that was allocated from the arena. */
bool arena_contains(const struct arena *arena, const void *address);

/* Returns the size of the arena's chunks in bytes. */
size_t arena_measure(const struct arena *arena);

/* Moves all memory of the arena `other` into *arena, which frees it from then on. */
void arena_join(struct arena **arena, struct arena *other);

void arena_free(struct arena *arena);

#endif
