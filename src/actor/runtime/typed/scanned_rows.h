/* The copies of the table rows that a handler of a typed C actor has scanned.
 *
 * Like all that the handler receives, they should last until it returns. But a scan of any length must need little
 * memory, so that holds only for the first 8 MiB. Later rows go into a *ring*, in which they overwrite each other. So a
 * pointer to such a row can be recognized, and never points to freed memory. */
#ifndef ACTOR_RUNTIME_TYPED_SCANNED_ROWS_H
#define ACTOR_RUNTIME_TYPED_SCANNED_ROWS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

struct arena;
struct scanned_ring;

/* A zeroed struct has no rows. Not thread-safe. */
struct scanned_rows {
    struct arena *memory;       /* holds all copies; the owner of this struct frees it */
    size_t kept_bytes;          /* the size of the rows that last until the handler returns */
    struct scanned_ring *rings; /* NULL until the first row that goes into a ring */
};

/* Returns a copy of a cursor's next row. An empty row says that the cursor has ended. Aborts without memory. */
mesh_bytes scanned_rows_add(struct scanned_rows *rows, uint64_t cursor, mesh_bytes row);

/* Whether an address lies in a row that may have been overwritten. That is never so for the current row of a cursor. */
bool scanned_rows_is_stale(const struct scanned_rows *rows, const void *address);

#endif
