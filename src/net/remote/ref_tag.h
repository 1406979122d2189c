/* Tagged references: Erlang references that this node attaches to outgoing requests and monitors, and gets back in the
 * response. The kind selects the module that handles the response, and the number identifies the request. Like a BEAM's
 * own references they have three words:
 *
 *      bits 0-17 of the number | bits 18-49 | kind (8 bits) and bits 50-57
 *
 * The third word is 0 in references made by processes and below 256 in those of services, so none collide. */
#ifndef NET_REMOTE_REF_TAG_H
#define NET_REMOTE_REF_TAG_H

#include "actor/runtime/runtime.h"

enum ref_tag_kind {
    REF_TAG_NONE,
    REF_TAG_REQUEST, /* a request to a BEAM node (beam.h) */
    REF_TAG_MONITOR, /* a monitor of a process on a BEAM node */
    REF_TAG_CHECK,   /* a lookup or liveness check of a monitored BEAM process; it reuses the monitor's number */
    REF_TAG_CALL,    /* an outgoing gen_server call (remote_client.c) */
};

enum { REF_TAG_BITS = 58, REF_TAG_INDEX_BITS = 24 };

_Static_assert(32 + REF_TAG_INDEX_BITS <= REF_TAG_BITS, "a handle must fit a tagged reference");

/* Convert between a handle of a handle_table and a number. The handle's index must be below 2^REF_TAG_INDEX_BITS. */
static inline uint64_t ref_tag_from_handle(uint64_t handle)
{
    return (handle >> 32) << REF_TAG_INDEX_BITS | (handle & ((1U << REF_TAG_INDEX_BITS) - 1));
}

static inline uint64_t ref_tag_to_handle(uint64_t number)
{
    return (number >> REF_TAG_INDEX_BITS) << 32 | (number & ((1U << REF_TAG_INDEX_BITS) - 1));
}

/* Appends a tagged reference. number must be below 2^REF_TAG_BITS. Returns the errors of mesh_put_ref. */
int ref_tag_put(mesh_buf *out, const struct runtime *rt, enum ref_tag_kind kind, uint64_t number);

/* Reads a tagged reference of this node. For any other term, returns REF_TAG_NONE and leaves *r unchanged. */
enum ref_tag_kind ref_tag_read(mesh_reader *r, const struct runtime *rt, uint64_t *number);

#endif
