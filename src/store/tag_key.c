/* Encoder and bounds-checked decoder of the keys of tags. tag_key.h has the byte format. */
#include "store/tag_key.h"

#include <assert.h>

#include "base/util/bytes.h"
#include "base/util/load.h"
#include "base/util/siphash.h"

uint64_t tag_key_hash(const struct store_id *of, mesh_bytes tag)
{
    const mesh_bytes names[] = {of->capability, of->module, tag};
    uint64_t hash = 0;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        hash = siphash13((struct siphash_key){hash, 0x6d6573682d746167}, names[i].data, names[i].len);
    return hash;
}

mesh_bytes tag_key_write_bound(uint8_t to[TAG_KEY_MAX], const struct store_id *of, mesh_bytes tag, mesh_bytes value)
{
    assert(value.len <= STORE_TABLE_KEY_MAX + 1);
    size_t len = TAG_KEY_HASH_BYTES;
    store_le64(to, tag_key_hash(of, tag));
    to[len - 1] = (uint8_t)((to[len - 1] & 0xfe) | (value.data == NULL));
    for (size_t i = 0; value.data != NULL && i < value.len; i++) {
        const uint8_t byte = ((const uint8_t *)value.data)[i];
        to[len++] = byte;
        if (byte == 0)
            to[len++] = 1;
    }
    return (mesh_bytes){to, len};
}

mesh_bytes tag_key_write(uint8_t to[TAG_KEY_MAX], const struct store_id *of, mesh_bytes tag, mesh_bytes value)
{
    assert(tag_key_fits(of->id, value));
    uint8_t *end = to + tag_key_write_bound(to, of, tag, value.data != NULL ? value : mesh_str("")).len;
    end = bytes_put(bytes_put(end, "\0", 2), of->id.data, of->id.len);
    return (mesh_bytes){to, (size_t)(end - to)};
}

bool tag_key_read(mesh_bytes key, uint8_t value[STORE_TABLE_KEY_MAX], struct store_tagged *found)
{
    const uint8_t *bytes = key.data;
    size_t len = 0;
    for (size_t at = TAG_KEY_HASH_BYTES; at + 2 <= key.len; at += bytes[at] == 0 ? 2 : 1) {
        if (bytes[at] == 0 && bytes[at + 1] == 0) {
            *found = (struct store_tagged){{value, len}, {bytes + at + 2, key.len - at - 2}};
            return true;
        }
        if (len == STORE_TABLE_KEY_MAX)
            break;
        value[len++] = bytes[at];
    }
    return false;
}
