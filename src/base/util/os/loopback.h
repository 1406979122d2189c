/* The address at which this machine's programs reach each other. Thread-safe. */
#ifndef BASE_UTIL_OS_LOOPBACK_H
#define BASE_UTIL_OS_LOOPBACK_H

#include <stdbool.h>

/* Returns "127.0.0.1" if that address is usable, or else "::1". Returns NULL if neither is, as when the loopback
 * interface is down; no TCP connection within the machine is then possible. */
const char *loopback_address(void);

/* Whether `host` means "this machine" on every machine: a loopback address, localhost, localhost.localdomain, or a name
 * below localhost (RFC 6761). It asks no resolver. */
bool loopback_is_host(const char *host);

#endif
