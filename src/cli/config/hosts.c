/* Enumeration of this machine's host names and interface addresses. */
#include "cli/config/hosts.h"

#include <ifaddrs.h>
#include <netdb.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>

#include "cli/config/identity.h"

static size_t hosts_add(char hosts[HOSTS_LOCAL_MAX][MESH_NAME_SIZE], size_t count, const char *host)
{
    if (host[0] == '\0' || count == HOSTS_LOCAL_MAX || strlen(host) >= MESH_NAME_SIZE)
        return count;
    for (size_t i = 0; i < count; i++)
        if (strcasecmp(hosts[i], host) == 0)
            return count;
    memcpy(hosts[count], host, strlen(host) + 1);
    return count + 1;
}

size_t hosts_list_local(char hosts[HOSTS_LOCAL_MAX][MESH_NAME_SIZE])
{
    struct host host;
    struct ifaddrs *all = NULL;
    host_read(&host, false);
    size_t count = hosts_add(hosts, 0, "127.0.0.1"); /* needs no DNS lookup */
    count = hosts_add(hosts, count, host.short_name);
    count = hosts_add(hosts, count, host.full);
    count = hosts_add(hosts, count, "localhost");
    if (getifaddrs(&all) != 0)
        return count;
    for (const struct ifaddrs *a = all; a != NULL; a = a->ifa_next) {
        char text[NI_MAXHOST];
        const int family = a->ifa_addr != NULL ? a->ifa_addr->sa_family : AF_UNSPEC;
        const socklen_t len = family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
        if ((family == AF_INET || family == AF_INET6) &&
            getnameinfo(a->ifa_addr, len, text, sizeof text, NULL, 0, NI_NUMERICHOST) == 0 && strchr(text, '%') == NULL)
            count = hosts_add(hosts, count, text);
    }
    freeifaddrs(all);
    return count;
}
