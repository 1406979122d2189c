/* Fuzz target for the `credit` message between nodes. An accepted message must round-trip. */
#include "fuzz/fuzz.h"

#include <stdlib.h>

#include "base/util/bytes.h"
#include "node/core/wire/credit_message.h"

static void must(bool ok)
{
    if (!ok)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct credit_message message, again;
    if (credit_message_read((mesh_bytes){data, size}, &message) != MESH_OK)
        return 0;
    mesh_buf out;
    mesh_buf_init(&out);
    must(credit_message_write(&message, &out) == MESH_OK);
    must(credit_message_read(mesh_buf_bytes(&out), &again) == MESH_OK);
    must(bytes_equal(message.capability, again.capability) && message.key == again.key);
    must(message.more == again.more && message.max == again.max);
    mesh_buf_fini(&out);
    return 0;
}
