/* The copies of scanned rows: see scanned_rows.h. Each open cursor has a ring of its own, so that a nested scan leaves
 * the outer one's row alone. A ring is reused once its cursor has ended. */
#include "actor/runtime/typed/scanned_rows.h"

#include <string.h>

#include "base/containers/arena.h"
#include "base/term/fields/memory.h"

enum {
    SCANNED_KEPT_BYTES = 8 << 20,
    SCANNED_RING_BYTES = 256 << 10, /* the least size of a ring */
    /* A ring holds this many rows of the size of a new row, so the new row never overwrites the previous one. */
    SCANNED_RING_ROWS = 3
};

struct scanned_ring {
    struct scanned_ring *next;
    uint64_t cursor;
    mesh_bytes current; /* the cursor's row; empty if the ring has no cursor */
    size_t used, size;
    uint8_t bytes[];
};

/* Returns a ring without a cursor that suits a row of len bytes. The sizes double, so that few rings are made. */
static struct scanned_ring *scanned_rows_find_ring(struct scanned_rows *rows, size_t len)
{
    size_t size = SCANNED_RING_BYTES;
    while (size < SCANNED_RING_ROWS * len)
        size *= 2;
    struct scanned_ring *ring = rows->rings;
    while (ring != NULL && (ring->current.len > 0 || ring->size < size))
        ring = ring->next;
    if (ring == NULL) {
        ring = arena_must_allocate(&rows->memory, sizeof *ring + size);
        *ring = (struct scanned_ring){.next = rows->rings, .size = size};
        rows->rings = ring;
    }
    return ring;
}

mesh_bytes scanned_rows_add(struct scanned_rows *rows, uint64_t cursor, mesh_bytes row)
{
    for (struct scanned_ring *ring = rows->rings; ring != NULL; ring = ring->next)
        if (ring->cursor == cursor)
            ring->current.len = 0;
    if (row.len == 0)
        return row;
    if (rows->kept_bytes < SCANNED_KEPT_BYTES) {
        rows->kept_bytes += (row.len + _Alignof(max_align_t) - 1) / _Alignof(max_align_t) * _Alignof(max_align_t);
        return (mesh_bytes){memcpy(arena_must_allocate(&rows->memory, row.len), row.data, row.len), row.len};
    }
    struct scanned_ring *ring = scanned_rows_find_ring(rows, row.len);
    const size_t at = row.len <= ring->size - ring->used ? ring->used : 0;
    ring->cursor = cursor;
    ring->current = (mesh_bytes){memcpy(ring->bytes + at, row.data, row.len), row.len};
    ring->used = at + row.len;
    return ring->current;
}

bool scanned_rows_is_stale(const struct scanned_rows *rows, const void *address)
{
    const struct scanned_ring *ring = rows->rings;
    while (ring != NULL && !fields_is_within((mesh_bytes){ring->bytes, ring->size}, address))
        ring = ring->next;
    return ring != NULL && !fields_is_within(ring->current, address);
}
