/* Keys of the file store's index of tags. They sort by tag, then by value, and then by id. Pure functions.
 *
 *     0  8   a hash of capability, module and tag (tag_key_hash), little-endian; the last byte is even
 *     8  …   the value, with the byte 1 after each NUL
 *        2   two NULs
 *        …   the id of the process */
#ifndef STORE_TAG_KEY_H
#define STORE_TAG_KEY_H

#include <mesh/node.h>

#include "store/tables.h"

enum { TAG_KEY_HASH_BYTES = 8, TAG_KEY_MAX = TAG_KEY_HASH_BYTES + 2 * (STORE_TABLE_KEY_MAX + 1) + 2 + MESH_ID_MAX };

/* Whether a process's id and a tag's value are short enough for a key. */
static inline bool tag_key_fits(mesh_bytes id, mesh_bytes value)
{
    return id.len <= MESH_ID_MAX && value.len <= STORE_TABLE_KEY_MAX;
}

uint64_t tag_key_hash(const struct store_id *of, mesh_bytes tag);

/* Encodes a key into `to`, and returns it. */
mesh_bytes tag_key_write(uint8_t to[TAG_KEY_MAX], const struct store_id *of, mesh_bytes tag, mesh_bytes value);

/* Encodes the bound that precedes all keys with this value or, if value.data is NULL, follows all keys of the tag. */
mesh_bytes tag_key_write_bound(uint8_t to[TAG_KEY_MAX], const struct store_id *of, mesh_bytes tag, mesh_bytes value);

/* Decodes a key. The value is copied to `value`, and the id points into the key. Returns false if it is malformed. */
bool tag_key_read(mesh_bytes key, uint8_t value[STORE_TABLE_KEY_MAX], struct store_tagged *found);

#endif
