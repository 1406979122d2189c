/* Arena allocator: hands out memory from a list of malloc'ed chunks, which are all freed at once. */
#include "base/containers/arena.h"

#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/minmax.h"

enum { ARENA_FIRST_BYTES = 224, ARENA_GROWTH_MAX_BYTES = 1 << 20 };

static struct arena *arena_create(size_t size)
{
    struct arena *chunk = size < PTRDIFF_MAX - sizeof *chunk ? malloc(sizeof *chunk + size) : NULL;
    if (chunk != NULL)
        *chunk = (struct arena){.size = size};
    return chunk;
}

void *arena_allocate(struct arena **arena, size_t size)
{
    const size_t mask = _Alignof(max_align_t) - 1;
    struct arena *chunk = *arena;
    size_t at = chunk != NULL ? (chunk->used + mask) & ~mask : 0;
    if (chunk == NULL || at > chunk->size || size > chunk->size - at) {
        const size_t usual = chunk != NULL ? min_u64(2 * chunk->size, ARENA_GROWTH_MAX_BYTES) : ARENA_FIRST_BYTES;
        if ((chunk = arena_create(max_u64(size, usual))) == NULL)
            return NULL;
        arena_join(arena, chunk);
        at = 0;
    }
    chunk->used = at + size;
    return chunk->bytes + at;
}

void *arena_must_allocate(struct arena **arena, size_t size)
{
    return alloc_must(arena_allocate(arena, size), 1, size);
}

bool arena_contains(const struct arena *arena, const void *address)
{
    while (arena != NULL && (uintptr_t)address - (uintptr_t)arena->bytes >= arena->used)
        arena = arena->next;
    return arena != NULL;
}

size_t arena_measure(const struct arena *arena)
{
    size_t size = 0;
    for (; arena != NULL; arena = arena->next)
        size += sizeof *arena + arena->size;
    return size;
}

void arena_join(struct arena **arena, struct arena *other)
{
    struct arena **end = &other;
    while (*end != NULL)
        end = &(*end)->next;
    *end = *arena;
    *arena = other;
}

void arena_free(struct arena *arena)
{
    for (struct arena *next; arena != NULL; arena = next) {
        next = arena->next;
        free(arena);
    }
}
