/* WebSocket framing. A control frame may interrupt a fragmented message, so it is collected behind the fragments and
 * removed again. */
#include "gateway/websocket/frame.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/convert.h"

enum { WS_FRAME_FIN = 0x80, WS_FRAME_RESERVED = 0x70, WS_FRAME_MASKED = 0x80, WS_FRAME_KEY_BYTES = 4 };

static bool ws_reader_fail(struct ws_input *input, enum ws_close_code code, const char *why)
{
    *input = (struct ws_input){.fault = code, .why = why};
    return false;
}

static enum ws_opcode ws_reader_opcode(const struct ws_reader *r)
{
    return r->head[0] & 0x0F;
}

/* Returns the length of the head, as far as its first bytes tell. An unmasked frame is refused after two. */
static size_t ws_reader_head_bytes(const struct ws_reader *r)
{
    if (r->head_len < 2 || (r->head[1] & WS_FRAME_MASKED) == 0)
        return 2;
    const unsigned len = r->head[1] & 0x7F;
    return (len == 127 ? 10U : len == 126 ? 4U : 2U) + WS_FRAME_KEY_BYTES;
}

static uint64_t ws_reader_payload_bytes(const struct ws_reader *r)
{
    uint64_t len = r->head_len == 2 + WS_FRAME_KEY_BYTES ? r->head[1] & 0x7F : 0;
    for (size_t i = 2; i + WS_FRAME_KEY_BYTES < r->head_len; i++)
        len = len << 8 | r->head[i];
    return len;
}

/* Records where the payload of the current frame begins and ends. A length beyond all limits is capped, since such a
 * frame is only skipped. */
static void ws_reader_expect(struct ws_reader *r, uint64_t len)
{
    r->frame_at = r->len;
    r->frame_end = r->len + (len < UINT32_MAX / 2 ? (uint32_t)len : UINT32_MAX / 2);
}

/* Validates a complete head, and prepares for its payload. */
static bool ws_reader_begin_frame(struct ws_reader *r, uint32_t max_bytes, struct ws_input *input)
{
    const enum ws_opcode opcode = ws_reader_opcode(r);
    const uint64_t len = ws_reader_payload_bytes(r);
    ws_reader_expect(r, len);
    if ((r->head[1] & WS_FRAME_MASKED) == 0)
        return ws_reader_fail(input, WS_CLOSE_PROTOCOL, "a frame is not masked");
    if ((r->head[0] & WS_FRAME_RESERVED) != 0 || (opcode & 7) > WS_BINARY || len >> 63 != 0)
        return ws_reader_fail(input, WS_CLOSE_PROTOCOL, "a frame uses a reserved bit or opcode");
    if (opcode >= WS_CLOSE && ((r->head[0] & WS_FRAME_FIN) == 0 || len > WS_FRAME_MAX_CONTROL_BYTES))
        return ws_reader_fail(input, WS_CLOSE_PROTOCOL, "a control frame is fragmented or too long");
    if (opcode < WS_CLOSE && (opcode == WS_CONTINUATION) != (r->opcode != 0))
        return ws_reader_fail(input, WS_CLOSE_PROTOCOL, "a fragment is out of sequence");
    if (opcode < WS_CLOSE && (len > max_bytes - r->len || r->fragments++ > max_bytes))
        return ws_reader_fail(input, WS_CLOSE_TOO_BIG, "a message is too long");
    if (opcode == WS_TEXT || opcode == WS_BINARY)
        r->opcode = (uint8_t)opcode;
    return true;
}

/* Returns true once the head is complete. */
static bool ws_reader_fill_head(struct ws_reader *r, mesh_bytes *bytes)
{
    const uint8_t *at = bytes->data;
    size_t taken = 0;
    for (size_t wanted; taken < bytes->len && r->head_len < (wanted = ws_reader_head_bytes(r));) {
        const size_t len = wanted - r->head_len < bytes->len - taken ? wanted - r->head_len : bytes->len - taken;
        memcpy(r->head + r->head_len, at + taken, len);
        r->head_len = (uint8_t)(r->head_len + len);
        taken += len;
    }
    *bytes = (mesh_bytes){at + taken, bytes->len - taken};
    return r->head_len == ws_reader_head_bytes(r);
}

/* Returns true once the head is complete and valid. */
static bool ws_reader_take_head(struct ws_reader *r, mesh_bytes *bytes, uint32_t max_bytes, struct ws_input *input)
{
    return r->head_len == ws_reader_head_bytes(r) ||
           (ws_reader_fill_head(r, bytes) && ws_reader_begin_frame(r, max_bytes, input));
}

static void ws_frame_unmask(uint8_t *to, const uint8_t *from, size_t len, const uint8_t *key, size_t phase)
{
    uint8_t keys[8];
    uint64_t word, mask;
    size_t i;
    for (i = 0; i < sizeof keys; i++)
        keys[i] = key[(phase + i) % WS_FRAME_KEY_BYTES];
    memcpy(&mask, keys, sizeof mask);
    for (i = 0; i + sizeof word <= len; i += sizeof word) {
        memcpy(&word, from + i, sizeof word);
        word ^= mask;
        memcpy(to + i, &word, sizeof word);
    }
    for (; i < len; i++)
        to[i] = from[i] ^ keys[i % sizeof keys];
}

/* Returns true once the payload is complete. */
static bool ws_reader_take_payload(struct ws_reader *r, mesh_bytes *bytes, struct ws_input *input)
{
    const uint32_t len = bytes->len < r->frame_end - r->len ? (uint32_t)bytes->len : r->frame_end - r->len;
    if (len > r->cap - r->len) {
        const uint32_t cap = r->len + (len > r->len ? len : r->len);
        uint8_t *data = realloc(r->data, cap);
        if (data == NULL)
            return ws_reader_fail(input, WS_CLOSE_INTERNAL, "out of memory");
        r->data = data;
        r->cap = cap;
    }
    if (len > 0)
        ws_frame_unmask(r->data + r->len, bytes->data, len, r->head + r->head_len - WS_FRAME_KEY_BYTES,
                        r->len - r->frame_at);
    r->len += len;
    *bytes = (mesh_bytes){(const uint8_t *)bytes->data + len, bytes->len - len};
    return r->len == r->frame_end;
}

/* The codes that may be sent are those of RFC 6455, 7.4, and of IANA's registry. */
static void ws_reader_check_close(struct ws_input *input)
{
    const uint8_t *at = input->payload.data;
    const unsigned code = input->payload.len >= 2 ? (unsigned)at[0] << 8 | at[1] : 0;
    if (!((code >= 1000 && code <= 1003) || (code >= 1007 && code <= 1014) || (code >= 3000 && code <= 4999)))
        ws_reader_fail(input, WS_CLOSE_PROTOCOL, "a close code is invalid");
    else if (!convert_is_utf8((mesh_bytes){at + 2, input->payload.len - 2}))
        ws_reader_fail(input, WS_CLOSE_BAD_DATA, "a close reason is not UTF-8");
}

static void ws_reader_complete(const struct ws_reader *r, struct ws_input *input)
{
    const bool is_control = ws_reader_opcode(r) >= WS_CLOSE;
    const uint32_t begin = is_control ? r->frame_at : 0;
    input->opcode = is_control ? ws_reader_opcode(r) : r->opcode;
    input->payload = r->len > begin ? (mesh_bytes){r->data + begin, r->len - begin} : mesh_str("");
    if (input->opcode == WS_TEXT && !convert_is_utf8(input->payload))
        ws_reader_fail(input, WS_CLOSE_BAD_DATA, "a text message is not UTF-8");
    else if (input->opcode == WS_CLOSE && input->payload.len > 0)
        ws_reader_check_close(input);
}

bool ws_reader_read(struct ws_reader *r, mesh_bytes *bytes, uint32_t max_bytes, struct ws_input *input)
{
    assert(max_bytes < UINT32_MAX / 4);
    input->fault = 0;
    while (bytes->len > 0 && ws_reader_take_head(r, bytes, max_bytes, input) &&
           ws_reader_take_payload(r, bytes, input)) {
        r->head_len = 0;
        if ((r->head[0] & WS_FRAME_FIN) != 0) {
            ws_reader_complete(r, input);
            return true;
        }
    }
    return input->fault != 0;
}

bool ws_reader_skip(struct ws_reader *r, mesh_bytes bytes)
{
    for (;; r->head_len = 0, r->len = 0) {
        if (r->head_len != ws_reader_head_bytes(r)) {
            if (!ws_reader_fill_head(r, &bytes))
                return false;
            ws_reader_expect(r, ws_reader_payload_bytes(r));
        }
        if (ws_reader_opcode(r) == WS_CLOSE || (r->head[1] & WS_FRAME_MASKED) == 0)
            return true;
        const uint32_t len = bytes.len < r->frame_end - r->len ? (uint32_t)bytes.len : r->frame_end - r->len;
        bytes = (mesh_bytes){(const uint8_t *)bytes.data + len, bytes.len - len};
        if ((r->len += len) < r->frame_end)
            return false;
    }
}

void ws_reader_release(struct ws_reader *r)
{
    if (r->head_len > 0) /* a fault has stopped the reader within a frame */
        return;
    if (ws_reader_opcode(r) >= WS_CLOSE && r->opcode != 0)
        r->len = r->frame_at;
    else
        ws_reader_fini(r);
}

void ws_reader_fini(struct ws_reader *r)
{
    free(r->data);
    *r = (struct ws_reader){0};
}

size_t ws_frame_write_head(enum ws_opcode opcode, size_t len, uint8_t head[WS_FRAME_MAX_HEAD_BYTES])
{
    const size_t more = len < 126 ? 0 : len <= UINT16_MAX ? 2 : 8;
    head[0] = (uint8_t)(WS_FRAME_FIN | opcode);
    head[1] = (uint8_t)(more == 0 ? len : more == 2 ? 126 : 127);
    for (size_t i = 0; i < more; i++)
        head[2 + i] = (uint8_t)((uint64_t)len >> 8 * (more - 1 - i));
    return 2 + more;
}
