/* The address at which this machine's programs reach each other. Thread-safe. */
#ifndef BASE_UTIL_OS_LOOPBACK_H
#define BASE_UTIL_OS_LOOPBACK_H

#include <stdbool.h>

struct sockaddr;

/* Returns "127.0.0.1" if that address is usable, or else "::1". Returns NULL if neither is, as when the loopback
 * interface is down; no TCP connection within the machine is then possible. */
const char *loopback_address(void);

/* Whether `host` means "this machine" on every machine: a loopback address, localhost, localhost.localdomain, or a name
 * below localhost (RFC 6761). It asks no resolver. */
bool loopback_is_host(const char *host);

/* Whether a connection between two IPv4 or IPv6 addresses stays within this machine, and so needs no encryption. */
bool loopback_is_connection(const struct sockaddr *own, const struct sockaddr *peer);

#endif
