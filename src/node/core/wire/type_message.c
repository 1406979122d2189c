/* The encoding of the `type` message: see type_message.h. */
#include "node/core/wire/type_message.h"

#include <mesh/pattern.h>

#include "base/term/wire_header.h"
#include "base/util/bytes.h"

int type_message_write(const struct type_message *message, mesh_buf *out)
{
    return mesh_build(out, "{:mesh, 1, :type, %{signature: ~b, number: ~u, max: ~u, ask: ~u}}", message->signature,
                      message->number, message->max_bytes, (uint64_t)message->asks);
}

int type_message_read(mesh_bytes bytes, struct type_message *message)
{
    struct wire_header h;
    struct type_message read;
    mesh_term map;
    uint64_t ask;
    if (!wire_header_read(bytes, &h) || !bytes_equal_text(h.op, "type"))
        return MESH_ENOMATCH;
    const mesh_limits limits = {.bytes = TYPE_MESSAGE_MAX_BYTES};
    const int rc = mesh_term_check(bytes.data, bytes.len, &limits, NULL);
    if (rc != MESH_OK)
        return rc;
    if (mesh_read_term(&h.map, &map) != MESH_OK ||
        mesh_match(map, "%{signature: ~b, number: ~u, max: ~u, ask: ~u}", &read.signature, &read.number,
                   &read.max_bytes, &ask) != MESH_OK ||
        read.number == 0 || read.max_bytes == 0 || ask > 1)
        return MESH_EBADTERM;
    read.asks = ask == 1;
    *message = read;
    return MESH_OK;
}
