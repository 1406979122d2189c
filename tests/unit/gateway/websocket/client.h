/* A blocking WebSocket client for the tests of the server. In its texts, ' stands for ". */
#ifndef TESTS_UNIT_WS_CLIENT_H
#define TESTS_UNIT_WS_CLIENT_H

#include "unit/gateway/routes/world.h"

#include <stdarg.h>

#include "gateway/websocket/frame.h"

#define UPGRADE                                                                                                        \
    "Connection: keep-alive, Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"                           \
    "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n"

/* Reads the head of a response into w->answer, and sets w->status. */
static inline void receive_head(struct world *w, int fd)
{
    for (w->len = 0; w->len < 4 || memcmp(w->answer + w->len - 4, "\r\n\r\n", 4) != 0; w->len++)
        assert_int_equal(recv(fd, w->answer + w->len, 1, 0), 1);
    w->answer[w->len] = '\0';
    w->status = atoi(w->answer + 9);
}

/* Tries to open a WebSocket. Returns its descriptor, or -1 with the refusal in w->status and w->body. */
static inline int try_socket(struct world *w, const char *query, const char *headers)
{
    const int fd = dial(w);
    send_bytes(
        fd, w->answer,
        (size_t)sprintf(w->answer, "GET /socket/websocket?vsn=2.0.0%s HTTP/1.1\r\n" UPGRADE "%s\r\n", query, headers));
    receive_head(w, fd);
    if (w->status == 101)
        return fd;
    const int status = w->status;
    shutdown(fd, SHUT_WR);
    receive(w, fd);
    w->status = status;
    w->body = w->answer;
    return -1;
}

static inline int open_socket(struct world *w, const char *query)
{
    const int fd = try_socket(w, query, LOCAL);
    assert_int_equal(w->status, 101);
    return fd;
}

static inline void send_frame(int fd, unsigned first_byte, mesh_bytes payload)
{
    uint8_t *frame = calloc(1, WS_FRAME_MAX_HEAD_BYTES + payload.len);
    const size_t head_len = ws_frame_write_head(WS_TEXT, payload.len, frame);
    frame[0] = (uint8_t)first_byte;
    frame[1] |= 0x80;
    memset(frame + head_len, 0x5A, 4);
    for (size_t i = 0; i < payload.len; i++)
        frame[head_len + 4 + i] = ((const uint8_t *)payload.data)[i] ^ 0x5A;
    send_bytes(fd, frame, head_len + 4 + payload.len);
    free(frame);
}

static inline void replace_all(char *text, char old, char with)
{
    while ((text = strchr(text, old)) != NULL)
        *text++ = with;
}

__attribute__((format(printf, 2, 3))) static inline void say(int fd, const char *format, ...)
{
    char text[1024];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    replace_all(text, '\'', '"');
    send_frame(fd, 0x80 | WS_TEXT, mesh_str(text));
}

/* Reads a frame, and returns its opcode. w->len is the payload's length, and w->answer has it if it fits. */
static inline int receive_frame(struct world *w, int fd)
{
    uint8_t head[10];
    assert_int_equal(recv(fd, head, 2, MSG_WAITALL), 2);
    const size_t more = head[1] == 127 ? 8 : head[1] == 126 ? 2 : 0;
    assert_true((head[0] & 0xF0) == 0x80 && head[1] < 0x80);
    assert_true(more == 0 || recv(fd, head + 2, more, MSG_WAITALL) == (ssize_t)more);
    w->len = more == 0 ? head[1] : 0;
    for (size_t i = 0; i < more; i++)
        w->len = w->len << 8 | head[2 + i];
    w->answer[0] = '\0';
    for (size_t left = w->len, piece; left > 0; left -= piece) {
        piece = left < sizeof w->answer ? left : sizeof w->answer - 1;
        assert_int_equal(recv(fd, w->answer, piece, MSG_WAITALL), (ssize_t)piece);
        w->answer[piece] = '\0';
    }
    return head[0] & 0x0F;
}

/* Asserts that the next frame is text that contains `wanted`. */
static inline void hears(struct world *w, int fd, const char *wanted)
{
    const int opcode = receive_frame(w, fd);
    replace_all(w->answer, '"', '\'');
    if (opcode != WS_TEXT || strstr(w->answer, wanted) == NULL)
        fail_msg("opcode %d, %s has not %s", opcode, w->answer, wanted);
}

/* Checks the code and reason of the close frame that was just read, answers it, and closes this end. */
static inline void assert_close_frame(struct world *w, int fd, int code, const char *reason)
{
    char byte;
    assert_int_equal((uint8_t)w->answer[0] << 8 | (uint8_t)w->answer[1], code);
    assert_contains(w->answer + 2, reason);
    if (code != 1000) /* A frame with code 1000 answers this client's own close frame. */
        send_frame(fd, 0x80 | WS_CLOSE, mesh_str(""));
    assert_int_equal(recv(fd, &byte, 1, 0), 0);
    close(fd);
}

static inline void is_closed(struct world *w, int fd, int code, const char *reason)
{
    assert_int_equal(receive_frame(w, fd), WS_CLOSE);
    assert_close_frame(w, fd, code, reason);
}

/* Asserts that the socket is open, and that nothing else has been sent to it. */
static inline void is_quiet(struct world *w, int fd)
{
    say(fd, "[null,'h','phoenix','heartbeat',{}]");
    hears(w, fd, "[null,'h','phoenix','phx_reply',{'status':'ok','response':{}}]");
}

#endif
