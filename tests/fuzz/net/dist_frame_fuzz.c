/* Fuzz target for packet framing. Reading the input at once and byte by byte must deliver and skip the same messages,
 * and give the same refusal. If the input starts with a link request, the link is resumable; if it starts with a packet
 * of type 112, the peer lacks fragments. */
#include <stdlib.h>

#include "fuzz/fuzz.h"
#include "net/distribution/codec/frame.h"
#include "net/distribution/codec/link_request.h"

struct result {
    uint64_t hash;
    unsigned messages, ticks;
    enum refusal why;
};

/* Adds bytes to an FNV-1a hash, by which two streams of messages are compared. */
static uint64_t add(uint64_t hash, mesh_bytes bytes)
{
    const uint8_t *p = bytes.data;
    for (size_t i = 0; i < bytes.len; i++)
        hash = (hash ^ p[i]) * UINT64_C(0x100000001B3);
    return (hash ^ bytes.len) * UINT64_C(0x100000001B3);
}

static struct result read_all(const uint8_t *data, size_t size, size_t portion, bool resumable, bool plain)
{
    const struct frame_limits limits = {
        .max_message = (size_t)3 * FRAME_PIECE_BYTES, .unfinished = 3, .unfinished_bytes = 4096};
    struct result r = {0, 0, 0, REFUSAL_NONE};
    struct frame_reader reader;
    frame_reader_init(&reader, &limits);
    reader.resumable = resumable;
    reader.plain = plain;
    for (size_t at = 0; at < size && !r.why; at += portion) {
        mesh_bytes in = {data + at, size - at < portion ? size - at : portion};
        struct frame f;
        enum frame_event event;
        while ((event = frame_read(&reader, &in, &f, &r.why)) != FRAME_MORE && event != FRAME_REFUSED) {
            r.ticks += event == FRAME_TICK;
            if (event == FRAME_END && f.cause > FRAME_INTENDED)
                abort();
            if (event == FRAME_ACK)
                r.hash = add(add(r.hash, (mesh_bytes){&f.received, sizeof f.received}),
                             (mesh_bytes){&f.port, sizeof f.port});
            if (event == FRAME_SKIPPED) {
                if (f.body.len > FRAME_PREFIX_BYTES || f.size <= f.body.len / 2)
                    abort();
                r.hash = add(add(r.hash, f.body), (mesh_bytes){&f.size, sizeof f.size}) + r.why;
                r.why = REFUSAL_NONE;
            }
            if (event != FRAME_MESSAGE)
                continue;
            if (f.body.len == 0 || f.body.len > limits.max_message)
                abort();
            r.messages++;
            r.hash = add(r.hash, f.body);
        }
        if (reader.received > at + portion)
            abort();
        if ((reader.packet && reader.packet->len > 2 * size + 4096) || reader.unfinished_bytes > size)
            abort();
    }
    frame_reader_fini(&reader);
    return r;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct link_request request;
    mesh_bytes in = {data, size};
    const bool resumable = link_request_read(&in, &request) == LINK_REQUEST_READ;
    data = in.data;
    size = in.len;
    const bool plain = !resumable && size > 4 && data[4] == 112;
    struct result whole = read_all(data, size, size + 1, resumable, plain);
    struct result drip = read_all(data, size, 1, resumable, plain);
    if (whole.hash != drip.hash || whole.messages != drip.messages || whole.ticks != drip.ticks ||
        whole.why != drip.why)
        abort();
    return 0;
}
