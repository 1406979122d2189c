/* Codec for the link request, by which a dialling C node starts or resumes a link. The format is in link_request.h. */
#include "distribution/opening.h"

#include "distribution/cursor.h"

enum { OPENING_BEGINS = 3, OPENING_GOES_ON = 4, OPENING_LENGTH_BYTES = 4 };

void opening_put(uint8_t to[OPENING_BYTES], const struct opening *opening)
{
    wire_put_u32(to, OPENING_BYTES - OPENING_LENGTH_BYTES);
    to[4] = opening->begins ? OPENING_BEGINS : OPENING_GOES_ON;
    wire_put_u32(to + 5, opening->link);
    wire_put_u64(to + 9, opening->taken);
    wire_put_u16(to + 17, opening->port);
}

enum opening_state opening_read(mesh_bytes *in, struct opening *out)
{
    struct cursor c = cursor_of(*in);
    const uint32_t len = cursor_u32(&c);
    if (c.failed)
        return OPENING_MORE;
    if (len < OPENING_BYTES - OPENING_LENGTH_BYTES || len > OPENING_MAX_BYTES)
        return OPENING_BAD;
    if (cursor_left(&c) < len)
        return OPENING_MORE;
    struct cursor fields = cursor_of((mesh_bytes){cursor_take(&c, len), len});
    const uint8_t kind = cursor_u8(&fields);
    if (kind != OPENING_BEGINS && kind != OPENING_GOES_ON)
        return OPENING_BAD;
    out->begins = kind == OPENING_BEGINS;
    out->link = cursor_u32(&fields);
    out->taken = cursor_u64(&fields);
    out->port = cursor_u16(&fields);
    *in = cursor_rest(&c);
    return OPENING_READ;
}
