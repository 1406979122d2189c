/* Parser for the HTTP server's listen address (IP address and port). */
#include "gateway/http/listen_address.h"

#include <arpa/inet.h>
#include <stdint.h>
#include <string.h>
#include <strings.h>

#include "base/util/utf8.h"

static bool listen_address_is_loopback(const struct in6_addr *a)
{
    return IN6_IS_ADDR_LOOPBACK(a) || (IN6_IS_ADDR_V4MAPPED(a) && a->s6_addr[12] == 127);
}

bool listen_address_parse_any_port(const char *text, size_t len, struct listen_address *out)
{
    char host[INET6_ADDRSTRLEN + 1];
    const char *colon = memrchr(text, ':', len);
    size_t host_len = colon != NULL ? (size_t)(colon - text) : 0;
    const bool v6 = host_len >= 2 && text[0] == '[' && text[host_len - 1] == ']';
    struct listen_address e = {.loopback = false};
    uint16_t port;
    if (host_len == 0 || host_len >= sizeof host || memchr(text, '\0', len) != NULL ||
        !utf8_parse_port(colon + 1, len - host_len - 1, &port))
        return false;
    const size_t brackets = v6 ? 2 : 0;
    memcpy(host, text + brackets / 2, host_len - brackets);
    host[host_len - brackets] = '\0';
    if (!v6 && strcasecmp(host, "localhost") == 0)
        memcpy(host, "127.0.0.1", sizeof "127.0.0.1");
    if (v6) {
        e.address.v6 = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = htons(port)};
        if (inet_pton(AF_INET6, host, &e.address.v6.sin6_addr) != 1)
            return false;
        e.loopback = listen_address_is_loopback(&e.address.v6.sin6_addr);
    } else {
        e.address.v4 = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port)};
        if (inet_pton(AF_INET, host, &e.address.v4.sin_addr) != 1)
            return false;
        e.loopback = ntohl(e.address.v4.sin_addr.s_addr) >> 24 == 127;
    }
    *out = e;
    return true;
}

bool listen_address_parse(const char *text, size_t len, struct listen_address *out)
{
    struct listen_address e;
    if (!listen_address_parse_any_port(text, len, &e) ||
        (e.address.any.sa_family == AF_INET6 ? e.address.v6.sin6_port : e.address.v4.sin_port) == 0)
        return false;
    *out = e;
    return true;
}
