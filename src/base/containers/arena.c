/* Arena allocator: hands out memory from a list of chunks, which are all freed at once. Each chunk is a buffer. */
#include "base/containers/arena.h"

#include "base/containers/buffers.h"
#include "base/util/alloc.h"
#include "base/util/minmax.h"

enum { ARENA_FIRST_BYTES = 256, ARENA_GROWTH_MAX_BYTES = 1 << 20 }; /* both include the chunk's header */

static size_t arena_chunk_bytes(const struct arena *chunk)
{
    return sizeof *chunk + chunk->size;
}

/* Adds a chunk to the arena, and allocates its first `size` bytes. */
static __attribute__((noinline)) void *arena_grow(struct arena **arena, size_t size)
{
    if (size >= PTRDIFF_MAX - sizeof **arena)
        return NULL;
    const size_t usual =
        *arena != NULL ? min_u64(2 * arena_chunk_bytes(*arena), ARENA_GROWTH_MAX_BYTES) : ARENA_FIRST_BYTES;
    const size_t bytes = sizeof **arena + size <= usual ? usual : buffers_capacity(sizeof **arena + size);
    struct arena *chunk = buffers_get(bytes);
    if (chunk == NULL)
        return NULL;
    *chunk = (struct arena){.next = *arena, .used = size, .size = bytes - sizeof *chunk};
    *arena = chunk;
    return chunk->bytes;
}

void *arena_allocate(struct arena **arena, size_t size)
{
    uint8_t *memory = arena_peek(*arena, size);
    if (memory == NULL)
        return arena_grow(arena, size);
    arena_take_peeked(*arena, memory + size);
    return memory;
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
        size += arena_chunk_bytes(arena);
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
        buffers_put(arena, arena_chunk_bytes(arena));
    }
}
