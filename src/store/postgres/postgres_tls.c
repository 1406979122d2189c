/* Chooses the sslmode of a connection whose user has set none: see postgres_tls.h. It runs on the monitor's thread.
 *
 * libpq's default, "prefer", silently falls back to plain text, which anybody on the path can provoke. */
#include "store/postgres/postgres_tls.h"

#include <arpa/inet.h>
#include <limits.h>
#include <netdb.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/util/os/loopback.h"

#define POSTGRES_TLS_OF_LIBPQ "prefer"
#define POSTGRES_TLS_SYSTEM_FOLDER "/etc/postgresql-common" /* Debian's folder; libpq does not reveal its own */
#define POSTGRES_TLS_BLANKS " \t\r\n"

enum {
    POSTGRES_TLS_PASSWD_BYTES = 4096,
    POSTGRES_TLS_LINE_BYTES = 1024, /* libpq refuses a service file with a longer line */
};

/* Formats the path of a file in the user's home, which it finds as libpq does. The path is "" if there is no home. */
static void postgres_tls_home_path(const char *name, char path[PATH_MAX])
{
    char strings[POSTGRES_TLS_PASSWD_BYTES];
    struct passwd entry, *found = NULL;
    const char *home = getenv("HOME");
    if (home == NULL || home[0] == '\0')
        home = getpwuid_r(geteuid(), &entry, strings, sizeof strings, &found) == 0 && found ? found->pw_dir : NULL;
    if (home == NULL || snprintf(path, PATH_MAX, "%s/%s", home, name) >= PATH_MAX)
        path[0] = '\0';
}

/* ---- Whether the user has set a mode ---- */

/* Returns whether the file defines the service. If it gives the service an sslmode, sets *has_mode. */
static bool postgres_tls_read_service(const char *path, const char *service, bool *has_mode)
{
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return false;
    const size_t len = strlen(service);
    bool is_inside = false;
    for (char text[POSTGRES_TLS_LINE_BYTES]; fgets(text, sizeof text, file) != NULL;) {
        const char *line = text + strspn(text, POSTGRES_TLS_BLANKS);
        if (line[0] == '[' && is_inside)
            break;
        if (line[0] == '[')
            is_inside = strncmp(line + 1, service, len) == 0 && line[1 + len] == ']';
        else if (is_inside && strncmp(line, "sslmode=", strlen("sslmode=")) == 0)
            *has_mode = true;
    }
    fclose(file);
    return is_inside;
}

/* Whether a service file sets an sslmode for the service. The user's file takes precedence over that of the system. */
static bool postgres_tls_service_has_mode(const char *service)
{
    const char *of_user = getenv("PGSERVICEFILE"), *folder = getenv("PGSYSCONFDIR");
    char path[PATH_MAX];
    bool has_mode = false;
    postgres_tls_home_path(".pg_service.conf", path);
    if (!postgres_tls_read_service(of_user != NULL ? of_user : path, service, &has_mode)) {
        snprintf(path, sizeof path, "%s/pg_service.conf", folder != NULL ? folder : POSTGRES_TLS_SYSTEM_FOLDER);
        (void)postgres_tls_read_service(path, service, &has_mode);
    }
    return has_mode;
}

/* Whether the user has set an sslmode. libpq does not say where a value comes from, so if the mode equals its default,
 * each source is examined. */
static bool postgres_tls_is_explicit(const char *where, const PQconninfoOption *options)
{
    if (strcmp(pq_value(options, "sslmode"), POSTGRES_TLS_OF_LIBPQ) != 0 || getenv("PGSSLMODE") != NULL)
        return true;
    PQconninfoOption *written = pq.conninfoParse(where, NULL);
    if (written == NULL)
        return false;
    const char *service = pq_value(written, "service")[0] != '\0' ? pq_value(written, "service") : getenv("PGSERVICE");
    const bool is_explicit =
        pq_value(written, "sslmode")[0] != '\0' || (service != NULL && postgres_tls_service_has_mode(service));
    pq.conninfoFree(written);
    return is_explicit;
}

/* A root certificate that the user names counts even if it is missing, so that a wrong path fails the connection. */
enum postgres_tls postgres_tls_choose(const char *where, const PQconninfoOption *options)
{
    char root[PATH_MAX];
    if (postgres_tls_is_explicit(where, options))
        return POSTGRES_TLS_UNCHANGED;
    postgres_tls_home_path(".postgresql/root.crt", root);
    const bool has_root = pq_value(options, "sslrootcert")[0] != '\0' || access(root, F_OK) == 0;
    return has_root ? POSTGRES_TLS_VERIFIED : POSTGRES_TLS_REQUIRED;
}

const char *postgres_tls_sslmode(enum postgres_tls tls)
{
    return tls == POSTGRES_TLS_VERIFIED ? "verify-full" : tls == POSTGRES_TLS_REQUIRED ? "require" : "";
}

/* ---- Whether the server is on another machine ---- */

union postgres_tls_endpoint {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

/* Connecting a datagram socket sends nothing, but chooses its source address. For an address of this machine, that is
 * the address itself. Unlike a list of the interfaces, this needs no netlink socket, which a sandbox may forbid. */
bool postgres_tls_is_remote(const char *hostaddr)
{
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV, .ai_socktype = SOCK_DGRAM};
    struct addrinfo *server = NULL;
    if (getaddrinfo(hostaddr, "5432", &hints, &server) != 0)
        return hostaddr[0] != '\0';
    union postgres_tls_endpoint from = {0}, to = {0};
    const int fd = socket(server->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    const bool has_route = fd >= 0 && connect(fd, server->ai_addr, server->ai_addrlen) == 0 &&
                           getsockname(fd, &from.any, &(socklen_t){sizeof from}) == 0 &&
                           getpeername(fd, &to.any, &(socklen_t){sizeof to}) == 0;
    if (fd >= 0)
        close(fd);
    freeaddrinfo(server);
    return !has_route || !loopback_is_connection(&from.any, &to.any);
}
