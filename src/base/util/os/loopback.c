/* Finds a loopback address among those of the interfaces. Trying an address would prove nothing: Linux lets a socket
 * bind to an address whose interface is down, and a connection may then follow the default route. */
#include "base/util/os/loopback.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdbool.h>
#include <stddef.h>
#include <string.h>

/* Whether the interface's IPv4 network includes 127.0.0.1. On a loopback interface, the whole network is local. */
static bool loopback_has_ipv4(const struct ifaddrs *a)
{
    struct sockaddr_in address, mask;
    if (a->ifa_addr->sa_family != AF_INET || a->ifa_netmask == NULL)
        return false;
    memcpy(&address, a->ifa_addr, sizeof address);
    memcpy(&mask, a->ifa_netmask, sizeof mask);
    return ((address.sin_addr.s_addr ^ htonl(INADDR_LOOPBACK)) & mask.sin_addr.s_addr) == 0;
}

static bool loopback_has_ipv6(const struct ifaddrs *a)
{
    struct sockaddr_in6 address;
    if (a->ifa_addr->sa_family != AF_INET6)
        return false;
    memcpy(&address, a->ifa_addr, sizeof address);
    return IN6_IS_ADDR_LOOPBACK(&address.sin6_addr);
}

const char *loopback_address(void)
{
    struct ifaddrs *all;
    bool ipv4 = false, ipv6 = false;
    if (getifaddrs(&all) != 0) /* a sandbox may forbid the call, so assume the usual address */
        return "127.0.0.1";
    for (const struct ifaddrs *a = all; a != NULL; a = a->ifa_next) {
        if (a->ifa_addr == NULL || (a->ifa_flags & IFF_LOOPBACK) == 0 || (a->ifa_flags & IFF_UP) == 0)
            continue;
        ipv4 |= loopback_has_ipv4(a);
        ipv6 |= loopback_has_ipv6(a);
    }
    freeifaddrs(all);
    return ipv4 ? "127.0.0.1" : ipv6 ? "::1" : NULL;
}
