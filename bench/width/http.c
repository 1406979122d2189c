/* An HTTP client with one connection and one request at a time. The main thread runs it. */
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "support/item.h"
#include "width.h"

enum { HEAD_BYTES = 1000 };

static char request[HEAD_BYTES + WIDTH_MAX_BYTES];
static int request_len;
static const char *wanted_status;

int width_connect(uint16_t port)
{
    const struct sockaddr_in at = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int fd = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    WIDTH_NEED(connect(fd, (const struct sockaddr *)&at, sizeof at) == 0);
    WIDTH_NEED(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0);
    return fd;
}

void width_prepare_post(const struct width_row *row)
{
    static const char *const methods[WIDTH_PAYLOADS] = {"integer", "item", "text", "text"};
    static char body[WIDTH_MAX_BYTES + sizeof "\"\""];
    const mesh_bytes text = width_bytes(row->payload);
    const bool calls = row->interface == WIDTH_CALL_ID;
    if (row->payload == WIDTH_INTEGER)
        snprintf(body, sizeof body, "%lld", (long long)WIDTH_TIMESTAMP);
    else if (row->payload == WIDTH_STRUCT)
        snprintf(body, sizeof body, "{\"sku\":\"%s\",\"qty\":%d,\"cents\":%d}", ITEM_SKU, ITEM_QTY, ITEM_CENTS);
    else
        snprintf(body, sizeof body, "\"%.*s\"", (int)text.len, (const char *)text.data);
    request_len = snprintf(request, sizeof request,
                           "POST /%s/" WIDTH_CAPABILITY "/%s/" WIDTH_ID "/%s HTTP/1.1\r\nHost: localhost\r\n"
                           "Content-Type: application/json\r\nContent-Length: %zu\r\n\r\n%s",
                           calls ? "call" : "cast", row->language->module, methods[row->payload], strlen(body), body);
    wanted_status = calls ? "HTTP/1.1 200" : "HTTP/1.1 202";
}

/* Returns the body of a response, or NULL while that is incomplete. */
static const char *body_of(const char *response)
{
    static const char label[] = "Content-Length:";
    const char *end = strstr(response, "\r\n\r\n"), *length = strstr(response, label);
    if (end == NULL)
        return NULL;
    WIDTH_NEED(length != NULL);
    return strlen(end + 4) == strtoul(length + strlen(label), NULL, 10) ? end + 4 : NULL;
}

int64_t width_post(int fd)
{
    char response[HEAD_BYTES];
    const char *body = NULL;
    WIDTH_NEED(send(fd, request, (size_t)request_len, MSG_NOSIGNAL) == request_len);
    for (size_t len = 0; body == NULL; body = body_of(response)) {
        const ssize_t more = recv(fd, response + len, sizeof response - 1 - len, 0);
        WIDTH_NEED(more > 0);
        len += (size_t)more;
        response[len] = '\0';
    }
    if (strncmp(response, wanted_status, strlen(wanted_status)) != 0)
        width_fail(response, __FILE__, __LINE__);
    return strtoll(body, NULL, 10);
}
