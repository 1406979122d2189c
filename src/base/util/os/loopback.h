/* The address at which this machine's programs reach each other. Thread-safe. */
#ifndef BASE_UTIL_OS_LOOPBACK_H
#define BASE_UTIL_OS_LOOPBACK_H

/* Returns "127.0.0.1" if that address is usable, or else "::1". Returns NULL if neither is, as when the loopback
 * interface is down; no TCP connection within the machine is then possible. */
const char *loopback_address(void);

#endif
