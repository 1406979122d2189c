/* Validation of a process's snapshot, wherever it comes from.
 *
 * The limits are the same on every node and do not depend on max_state, so whatever was saved can be loaded, moved and
 * exported. The size bounds the number of elements. */
#ifndef BASE_TERM_SNAPSHOT_H
#define BASE_TERM_SNAPSHOT_H

#include <mesh/term.h>

/* Validates a snapshot as a term, within the limits for snapshots. Returns the errors of mesh_term_check. */
static inline int term_check_snapshot(mesh_bytes snapshot)
{
    const mesh_limits limits = {.bytes = MESH_SNAPSHOT_MAX_BYTES, .elements = UINT32_MAX};
    return mesh_term_check(snapshot.data, snapshot.len, &limits, NULL);
}

#endif
