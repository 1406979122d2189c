/* Parser for listen addresses such as "127.0.0.1:8080" and "[::1]:8080". It resolves no host names, so the server binds
 * exactly the configured address; only "localhost" is accepted, as 127.0.0.1. Thread-safe. */
#ifndef HTTP_ENDPOINT_H
#define HTTP_ENDPOINT_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/socket.h>

struct endpoint {
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } address;
    bool loopback; /* reachable only from this machine */
};

/* Returns false if text, which may contain any bytes, is not a valid address. */
bool endpoint_parse(const char *text, size_t len, struct endpoint *out);

/* Like endpoint_parse, but accepts port 0 too, for which the system selects a free port. */
bool endpoint_parse_any_port(const char *text, size_t len, struct endpoint *out);

#endif
