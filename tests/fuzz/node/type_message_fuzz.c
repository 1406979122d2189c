/* Fuzz target for the `type` message between nodes. An accepted message must round-trip, and its signature must be safe
 * to look up. */
#include "fuzz/fuzz.h"

#include <stdlib.h>

#include "base/term/frame/frame.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "node/core/wire/type_message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct type_message message, again;
    LOCAL_BUF(out);
    if (type_message_read((mesh_bytes){data, size}, &message) != MESH_OK)
        return 0;
    const uint32_t known = frame_intern(mesh_str("'add'(l)l"));
    if (frame_lookup(message.signature) != (bytes_equal_text(message.signature, "'add'(l)l") ? known : 0))
        abort();
    if (type_message_write(&message, &out) != MESH_OK || type_message_read(mesh_buf_bytes(&out), &again) != MESH_OK ||
        !bytes_equal(message.signature, again.signature) || message.number != again.number ||
        message.max_bytes != again.max_bytes || message.asks != again.asks)
        abort();
    return 0;
}
