/* ws_floor PORT: the floor of the WebSocket rows. A server on libuv, on one thread, that echoes each message. A message
 * that asks for an event makes it write that to each client. It expects one short frame per read, sends a constant
 * handshake, and has no JSON, limits or timeouts. */
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "gateway/gateway_ws.h"

enum { MAX_CLIENTS = 1024, HEAD_BYTES = 6 };

static uv_tcp_t clients[MAX_CLIENTS];
static unsigned count, ticks;

static void put(uv_tcp_t *to, char *bytes, size_t len)
{
    if (uv_try_write((uv_stream_t *)to, &(uv_buf_t){bytes, len}, 1) != (int)len)
        exit(1);
}

static void send_tick(void)
{
    char frame[2 + TICK_BYTES + 8] = {(char)0x81, TICK_BYTES};
    snprintf(frame + 2, sizeof frame - 2, TICK_FORMAT, "Room", TICK_FIRST + ticks++);
    for (unsigned i = 0; i < count; i++)
        put(&clients[i], frame, 2 + TICK_BYTES);
}

static void on_allocate(uv_handle_t *handle, size_t wanted, uv_buf_t *buffer)
{
    static char input[65536];
    (void)handle;
    (void)wanted;
    *buffer = (uv_buf_t){input, sizeof input};
}

static void on_read(uv_stream_t *stream, ssize_t len, const uv_buf_t *buffer)
{
    static char accepted[] = "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\r\n";
    const char *in = buffer->base;
    char out[2 + 128] = {(char)0x81, (char)(in[1] & 0x7F)};
    if (len > 0 && in[0] == 'G') {
        put((uv_tcp_t *)stream, accepted, sizeof accepted - 1);
        return;
    }
    if (len != HEAD_BYTES + out[1])
        exit(len != UV_EOF);
    for (int i = 0; i < out[1]; i++)
        out[2 + i] = in[HEAD_BYTES + i] ^ in[2 + i % 4];
    if (strstr(out + 2, "\"tick\",") != NULL)
        send_tick();
    else
        put((uv_tcp_t *)stream, out, 2 + (size_t)out[1]);
}

static void on_connection(uv_stream_t *listener, int status)
{
    uv_tcp_t *c = &clients[count];
    if (status != 0 || count++ == MAX_CLIENTS || uv_tcp_init(listener->loop, c) != 0 ||
        uv_accept(listener, (uv_stream_t *)c) != 0)
        exit(1);
    uv_tcp_nodelay(c, 1);
    uv_read_start((uv_stream_t *)c, on_allocate, on_read);
}

int main(int argc, char **argv)
{
    uv_tcp_t listener;
    struct sockaddr_in at;
    if (argc != 2 || uv_ip4_addr("127.0.0.1", atoi(argv[1]), &at) != 0 ||
        uv_tcp_init(uv_default_loop(), &listener) != 0 || uv_tcp_bind(&listener, (struct sockaddr *)&at, 0) != 0 ||
        uv_listen((uv_stream_t *)&listener, SOMAXCONN, on_connection) != 0)
        return 1;
    puts("ready");
    fflush(stdout);
    return uv_run(uv_default_loop(), UV_RUN_DEFAULT);
}
