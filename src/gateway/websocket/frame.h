/* WebSocket framing (RFC 6455, 5), for a server without extensions. It does no I/O.
 *
 *    byte 0    FIN (0x80), three reserved bits, the opcode (0x0F)
 *    byte 1    MASK (0x80) and the payload's length; 126: two bytes of length follow; 127: eight bytes follow
 *    then      the masking key of four bytes, in a client's frames only, and the payload */
#ifndef GATEWAY_WEBSOCKET_FRAME_H
#define GATEWAY_WEBSOCKET_FRAME_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

enum { WS_FRAME_MAX_HEAD_BYTES = 14, WS_FRAME_MAX_CONTROL_BYTES = 125 };

enum ws_opcode { WS_CONTINUATION, WS_TEXT, WS_BINARY, WS_CLOSE = 8, WS_PING, WS_PONG };

enum ws_close_code {
    WS_CLOSE_GOING_AWAY = 1001,
    WS_CLOSE_PROTOCOL = 1002,
    WS_CLOSE_BAD_DATA = 1007,
    WS_CLOSE_POLICY = 1008,
    WS_CLOSE_TOO_BIG = 1009,
    WS_CLOSE_INTERNAL = 1011,
};

/* Reassembles a client's messages. A zeroed struct is ready, and it owns no memory between messages. */
struct ws_reader {
    uint8_t *data; /* the unmasked fragments of the message, followed by the payload of the current frame */
    uint32_t len, cap;
    uint32_t frame_at, frame_end; /* the place of the current frame's payload in data */
    uint32_t fragments;
    uint8_t head[WS_FRAME_MAX_HEAD_BYTES], head_len;
    uint8_t opcode; /* the opcode of the incomplete message, or 0 */
};

/* A complete message, a control frame, or a violation. */
struct ws_input {
    enum ws_opcode opcode;
    mesh_bytes payload;       /* valid until ws_reader_release */
    enum ws_close_code fault; /* 0, or the code to close with; the reader can then only skip */
    const char *why;          /* describes the fault */
};

/* Consumes bytes up to the end of a message or control frame. Returns false if it has consumed them all without
 * reaching one. After true, call ws_reader_release before reading on. Text and close frames are validated. A message
 * may have max_bytes bytes, in at most as many fragments; memory is allocated only for bytes that have arrived. */
bool ws_reader_read(struct ws_reader *r, mesh_bytes *bytes, uint32_t max_bytes, struct ws_input *input);
void ws_reader_release(struct ws_reader *r);

/* Discards bytes, in place of all further ws_reader_read. Returns true once the client's close frame has begun, or
 * frames cannot be told apart. */
bool ws_reader_skip(struct ws_reader *r, mesh_bytes bytes);

/* Frees the memory, and resets the reader. */
void ws_reader_fini(struct ws_reader *r);

/* Writes the head of a server's unfragmented frame, and returns its length. */
size_t ws_frame_write_head(enum ws_opcode opcode, size_t len, uint8_t head[WS_FRAME_MAX_HEAD_BYTES]);

#endif
