/* Fuzz target for the `stragglers` message between nodes. An accepted message must round-trip. */
#include "fuzz/fuzz.h"

#include <stdlib.h>
#include <string.h>

#include "node/core/wire/straggler_message.h"

static void must(bool ok)
{
    if (!ok)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const mesh_bytes bytes = {data, size};
    struct straggler_message message, again;
    if (!straggler_message_is(bytes) || straggler_message_read(bytes, &message) != MESH_OK)
        return 0;
    mesh_buf out;
    mesh_buf_init(&out);
    must(straggler_message_write(&message, &out) == MESH_OK);
    must(straggler_message_read(mesh_buf_bytes(&out), &again) == MESH_OK);
    must(message.part == again.part && message.stamp == again.stamp && message.count == again.count);
    must(memcmp(message.items, again.items, message.count * sizeof *message.items) == 0);
    mesh_buf_fini(&out);
    return 0;
}
