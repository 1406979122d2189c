/* The layout of an entry in the in-memory snapshot store (snapshots.h). */
#ifndef STATE_SNAPSHOT_ENTRY_H
#define STATE_SNAPSHOT_ENTRY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "containers/table.h"

/* The upper bits of an entry's hash select its stripe: the id's phash2 modulo the stripes, like its shard. */
enum { SNAPSHOT_STRIPES = 4096, SNAPSHOT_STRIPE_BITS = 12 };

struct snapshot_entry {
    struct table_entry entry; /* first */
    uint32_t phash2;          /* of the id, all 32 bits */
    uint64_t epoch;
    uint32_t changed; /* as in struct state_version */
    uint32_t len;
    uint16_t id_len;
    uint8_t capability_len, module_len;     /* without their NULs */
    bool awake : 1, exact : 1, adopted : 1; /* as in struct saved_state */
    char bytes[];                           /* capability, module (both with a NUL), id; then the term */
};

/* The length of the entry's key. */
static inline size_t snapshots_key_bytes(const struct snapshot_entry *k)
{
    return (size_t)k->capability_len + 1 + k->module_len + 1 + k->id_len;
}

#endif
