/* Finds a loopback address among those of the interfaces. Trying an address would prove nothing: Linux lets a socket
 * bind to an address whose interface is down, and a connection may then follow the default route. */
#include "base/util/os/loopback.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stddef.h>
#include <string.h>
#include <strings.h>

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

/* Whether the name is the domain or lies below it. Case and a final dot do not matter. */
static bool loopback_is_in_domain(const char *name, const char *domain)
{
    const size_t all = strlen(name), len = all - (all > 0 && name[all - 1] == '.'), n = strlen(domain);
    return len >= n && strncasecmp(name + len - n, domain, n) == 0 && (len == n || name[len - n - 1] == '.');
}

static bool loopback_contains(const struct in6_addr *address)
{
    return IN6_IS_ADDR_LOOPBACK(address) || (IN6_IS_ADDR_V4MAPPED(address) && address->s6_addr[12] == IN_LOOPBACKNET);
}

bool loopback_is_host(const char *host)
{
    uint8_t v4[4];
    struct in6_addr v6;
    if (inet_pton(AF_INET, host, v4) == 1)
        return v4[0] == IN_LOOPBACKNET;
    if (inet_pton(AF_INET6, host, &v6) == 1)
        return loopback_contains(&v6);
    return loopback_is_in_domain(host, "localhost") || loopback_is_in_domain(host, "localhost.localdomain");
}

/* Returns an address in its IPv6 form. An IPv4 address becomes an IPv4-mapped one. */
static struct in6_addr loopback_ipv6_of(const struct sockaddr *address)
{
    struct in6_addr mapped = {.s6_addr = {[10] = 0xFF, [11] = 0xFF}};
    if (address->sa_family != AF_INET)
        return ((const struct sockaddr_in6 *)(const void *)address)->sin6_addr;
    memcpy(mapped.s6_addr + 12, &((const struct sockaddr_in *)(const void *)address)->sin_addr, 4);
    return mapped;
}

bool loopback_is_connection(const struct sockaddr *own, const struct sockaddr *peer)
{
    const struct in6_addr from = loopback_ipv6_of(own), to = loopback_ipv6_of(peer);
    return loopback_contains(&to) || memcmp(&from, &to, sizeof to) == 0;
}
