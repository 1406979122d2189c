/* Fuzz target for the splitting of bodies. The first two bytes choose the limit and the size of the pieces. The events
 * must not depend on that size, and server-sent ones must be UTF-8. */
#include "base/util/bytes.h"
#include "base/util/utf8.h"
#include "fuzz/fuzz.h"
#include "unit/base/web/web_events.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    for (enum web_framing framing = WEB_STREAM_EVENTS; framing <= WEB_STREAM_LINES && size >= 2; framing++) {
        const mesh_bytes body = {data + 2, size - 2};
        mesh_buf whole, divided;
        size_t characters;
        web_events(framing, data[0], body, SIZE_MAX, &whole);
        web_events(framing, data[0], body, 1 + data[1] % 16U, &divided);
        if (!bytes_equal(mesh_buf_bytes(&whole), mesh_buf_bytes(&divided)) ||
            (framing == WEB_STREAM_EVENTS && !utf8_count(whole.data, whole.len, &characters)))
            abort();
        mesh_buf_fini(&whole);
        mesh_buf_fini(&divided);
    }
    return 0;
}
