/* The encoding of the `stragglers` message: see straggler_message.h. */
#include "node/core/wire/straggler_message.h"

#include <assert.h>

#include <mesh/pattern.h>

#include "base/term/wire_header.h"
#include "base/util/bytes.h"
#include "base/util/load.h"
#include "base/util/siphash.h"

enum { STRAGGLER_BYTES = 16 };

uint64_t straggler_key(mesh_bytes capability, mesh_bytes module, uint32_t id_hash)
{
    const uint64_t seed = siphash24((struct siphash_key){0, 0}, capability.data, capability.len);
    return siphash24((struct siphash_key){seed, 0}, module.data, module.len) << 32 | id_hash;
}

int straggler_message_write(const struct straggler_message *message, mesh_buf *out)
{
    uint8_t items[STRAGGLER_MESSAGE_ITEMS * STRAGGLER_BYTES], *at = items;
    assert(message->count <= STRAGGLER_MESSAGE_ITEMS);
    for (uint32_t i = 0; i < message->count; i++, at += STRAGGLER_BYTES) {
        store_be64(at, message->items[i].key);
        store_be64(at + sizeof(uint64_t), message->items[i].stamp);
    }
    return mesh_build(out, "{:mesh, 1, :stragglers, %{part: ~u, stamp: ~u, items: ~b}}", (uint32_t)message->part,
                      message->stamp, ((mesh_bytes){items, (size_t)(at - items)}));
}

bool straggler_message_is(mesh_bytes bytes)
{
    struct wire_header h;
    return wire_header_read(bytes, &h) && bytes_equal_text(h.op, "stragglers");
}

int straggler_message_read(mesh_bytes bytes, struct straggler_message *message)
{
    const mesh_limits limits = {.bytes = STRAGGLER_MESSAGE_MAX};
    struct wire_header h;
    mesh_term map;
    mesh_bytes items;
    uint32_t part;
    const int rc = mesh_term_check(bytes.data, bytes.len, &limits, NULL);
    if (rc != MESH_OK)
        return rc;
    if (!wire_header_read(bytes, &h) || mesh_read_term(&h.map, &map) != MESH_OK ||
        mesh_match(map, "%{part: ~u, stamp: ~u, items: ~b}", &part, &message->stamp, &items) != MESH_OK ||
        part > STRAGGLERS_LAST || message->stamp > INT64_MAX || items.len % STRAGGLER_BYTES != 0 ||
        items.len / STRAGGLER_BYTES > STRAGGLER_MESSAGE_ITEMS)
        return MESH_EBADTERM;
    message->part = (enum straggler_part)part;
    message->count = (uint32_t)(items.len / STRAGGLER_BYTES);
    const uint8_t *at = items.data;
    for (uint32_t i = 0; i < message->count; i++, at += STRAGGLER_BYTES)
        message->items[i] = (struct straggler){load_be64(at), load_be64(at + sizeof(uint64_t))};
    return MESH_OK;
}
