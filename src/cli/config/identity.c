/* Node names and cookies. The rules are from OTP's net_kernel.erl (create_name) and auth.erl (read_cookie). */
#include "cli/config/identity.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/util/os/loopback.h"
#include "base/util/os/secret_file.h"
#include "base/util/reason.h"
#include "base/util/utf8.h"

/* ---- Names ---- */

static bool identity_has_dot(const char *text)
{
    return strchr(text, '.') != NULL;
}

/* Replaces `full` with its fully qualified name, if the resolver has one. */
static void identity_look_up_domain(char full[MESH_NAME_SIZE])
{
    struct addrinfo *found = NULL;
    const struct addrinfo hints = {.ai_flags = AI_CANONNAME, .ai_socktype = SOCK_STREAM};
    if (getaddrinfo(full, NULL, &hints, &found) != 0)
        return;
    if (found->ai_canonname && identity_has_dot(found->ai_canonname) && strlen(found->ai_canonname) < MESH_NAME_SIZE)
        snprintf(full, MESH_NAME_SIZE, "%s", found->ai_canonname);
    freeaddrinfo(found);
}

void host_read(struct host *host, bool look_up)
{
    if (gethostname(host->full, sizeof host->full) != 0)
        host->full[0] = '\0';
    host->full[sizeof host->full - 1] = '\0';
    snprintf(host->short_name, sizeof host->short_name, "%.*s", (int)strcspn(host->full, "."), host->full);
    if (look_up && host->full[0] && !identity_has_dot(host->full))
        identity_look_up_domain(host->full);
    if (!identity_has_dot(host->full))
        host->full[0] = '\0';
}

static size_t identity_add_host(char hosts[HOSTS_LOCAL_MAX][MESH_NAME_SIZE], size_t count, const char *host)
{
    if (host[0] == '\0' || count == HOSTS_LOCAL_MAX || strlen(host) >= MESH_NAME_SIZE)
        return count;
    for (size_t i = 0; i < count; i++)
        if (strcasecmp(hosts[i], host) == 0)
            return count;
    memcpy(hosts[count], host, strlen(host) + 1);
    return count + 1;
}

/* Adds the addresses in 127.0.0.0/8 at which a program listens, since no interface lists them. The kernel prints a
 * listener as "N: ADDRESS:PORT 00000000:0000 0A", and prints all listeners before the connections. */
static size_t identity_add_listeners(char hosts[HOSTS_LOCAL_MAX][MESH_NAME_SIZE], size_t count)
{
    char line[256], text[INET_ADDRSTRLEN];
    FILE *file = fopen("/proc/net/tcp", "re");
    if (file == NULL)
        return count;
    for (const char *colon; fgets(line, sizeof line, file) != NULL;) {
        if ((colon = strchr(line, ':')) == NULL) /* the heading */
            continue;
        if (strstr(colon, " 00000000:0000 0A ") == NULL)
            break;
        const struct in_addr address = {(in_addr_t)strtoul(colon + 1, NULL, 16)};
        if (ntohl(address.s_addr) >> 24 == IN_LOOPBACKNET && inet_ntop(AF_INET, &address, text, sizeof text) != NULL)
            count = identity_add_host(hosts, count, text);
    }
    fclose(file);
    return count;
}

size_t hosts_list_local(char hosts[HOSTS_LOCAL_MAX][MESH_NAME_SIZE])
{
    struct host host;
    struct ifaddrs *all = NULL;
    host_read(&host, false);
    const char *loopback = loopback_address();
    size_t count = identity_add_host(hosts, 0, loopback != NULL ? loopback : ""); /* needs no DNS lookup */
    count = identity_add_host(hosts, count, host.short_name);
    count = identity_add_host(hosts, count, host.full);
    count = identity_add_host(hosts, count, "localhost");
    if (getifaddrs(&all) != 0)
        return identity_add_listeners(hosts, count);
    for (const struct ifaddrs *a = all; a != NULL; a = a->ifa_next) {
        char text[NI_MAXHOST];
        const int family = a->ifa_addr != NULL ? a->ifa_addr->sa_family : AF_UNSPEC;
        const socklen_t len = family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
        if ((family == AF_INET || family == AF_INET6) &&
            getnameinfo(a->ifa_addr, len, text, sizeof text, NULL, 0, NI_NUMERICHOST) == 0 && strchr(text, '%') == NULL)
            count = identity_add_host(hosts, count, text);
    }
    freeifaddrs(all);
    return identity_add_listeners(hosts, count);
}

bool identity_name(const struct settings *s, const struct host *host, char name[MESH_NAME_SIZE], enum setting *which,
                   mesh_reason *reason)
{
    const char *given = settings_name(s);
    const bool is_long = settings_text(s, SETTING_NAME) != NULL;
    *which = is_long ? SETTING_NAME : SETTING_SNAME;
    name[0] = '\0';
    if (given == NULL)
        return true;
    const char *at = strchr(given, '@'), *own = is_long ? host->full : host->short_name;
    if (at && !is_long && identity_has_dot(at))
        return reason_fail(reason, "expected a host without dots, got \"%s\" (use name instead of sname)", at + 1);
    if (!at && own[0] == '\0')
        return reason_fail(reason, "expected %s@HOST, because this machine has no %s", given,
                           is_long ? "domain name" : "host name");
    int len = snprintf(name, MESH_NAME_SIZE, "%s%s%s", given, at ? "" : "@", at ? "" : own);
    return (len > 0 && len < MESH_NAME_SIZE) ||
           reason_fail(reason, "expected at most %d bytes, host included", MESH_NAME_SIZE - 1);
}

/* ---- Cookies ---- */

/* Searches like erl: the home directory, then the XDG configuration directory. Returns the length like snprintf. */
static int identity_find_cookie(const char *home, char *path, size_t size)
{
    const char *config = getenv("XDG_CONFIG_HOME");
    const bool own = config != NULL && config[0] == '/';
    const int len = snprintf(path, size, "%s/.erlang.cookie", home);
    if (len < 0 || (size_t)len >= size || access(path, F_OK) == 0)
        return len;
    const int other = snprintf(path, size, "%s%s/erlang/.erlang.cookie", own ? config : home, own ? "" : "/.config");
    return other > 0 && (size_t)other < size && access(path, F_OK) == 0
               ? other
               : snprintf(path, size, "%s/.erlang.cookie", home);
}

bool identity_cookie_file(const struct settings *s, const char *home, char *path, size_t size, mesh_reason *reason)
{
    const char *file = settings_text(s, SETTING_COOKIE_FILE);
    int len = 0;
    path[0] = '\0';
    if (settings_text(s, SETTING_COOKIE) != NULL)
        return true;
    if (file != NULL)
        len = snprintf(path, size, "%s", file);
    else if (home != NULL && home[0] != '\0')
        len = identity_find_cookie(home, path, size);
    else
        return reason_fail(reason, "expected a cookie or a cookie-file, because HOME is not set");
    return (size_t)len < size || reason_fail(reason, "the path of the cookie file is too long");
}

bool cookie_parse(const char *text, size_t len, char cookie[COOKIE_SIZE], mesh_reason *reason)
{
    size_t n = 0;
    while (n < len && text[n] >= ' ' && text[n] <= '~')
        n++;
    for (size_t i = n; i < len; i++)
        if (text[i] != '\n' && text[i] != '\r' && text[i] != ' ')
            return reason_fail(
                reason, "expected one line of printable ASCII as the cookie, got an invalid character at byte %zu",
                i + 1);
    if (n == 0)
        return reason_fail(reason, "expected a cookie, got an empty line");
    if (n >= COOKIE_SIZE)
        return reason_fail(reason, "expected a cookie of at most %d characters, got %zu", COOKIE_SIZE - 1, n);
    memcpy(cookie, text, n);
    cookie[n] = '\0';
    return true;
}

bool cookie_read(const char *path, char cookie[COOKIE_SIZE], mesh_reason *reason)
{
    struct secret_reading *r = secret_read(path, SECRET_OWNER);
    mesh_bytes text = {r->bytes, r->len};
    size_t line;
    bool ok = secret_reading_is_private(r, reason);
    if (ok && !utf8_take_text(&text, &line))
        ok = reason_fail(reason, "%.300s:%zu: " UTF8_REFUSAL, path, line);
    if (ok && !cookie_parse(text.data, text.len, cookie, reason))
        ok = reason_fail(reason, "%.300s:1: %.200s", path, reason->text);
    secret_reading_destroy(r);
    return ok;
}
