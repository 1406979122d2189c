/* The addresses of a PostgreSQL store: see postgres_hosts.h.
 *
 * libpq can choose among several hosts, but not well enough for a failover. It tries them in turn, takes the first that
 * claims to be writable, and believes a pooler, which repeats what its server said long ago. So libpq only parses the
 * URL, and each connection is directed to one address by overriding host, hostaddr and port. */
#include "store/postgres/postgres_hosts.h"

#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "base/util/random.h"

#define POSTGRES_CONNECT_DEFAULT_S "5"

/* The options that apply unless the address, its service or the environment sets them. TCP gives up on an unreachable
 * server after about ten seconds. */
static const struct postgres_default {
    const char *key, *value;
} postgres_defaults[] = {
    {"fallback_application_name", "mesh"},
    {"connect_timeout", POSTGRES_CONNECT_DEFAULT_S},
    {"keepalives_idle", "3"},
    {"keepalives_interval", "2"},
    {"keepalives_count", "3"},
    {"tcp_user_timeout", "10000"},
    /* Without this, OpenSSL prompts on the terminal for the password of an encrypted client key. */
    {"sslpassword", "none"},
};

enum {
    POSTGRES_DEFAULTS = sizeof postgres_defaults / sizeof *postgres_defaults,
    POSTGRES_OVERRIDES_MAX = 5,
    POSTGRES_OPTIONS_MAX = 2 + POSTGRES_DEFAULTS + POSTGRES_OVERRIDES_MAX,
    POSTGRES_CONNECT_MIN_S = 2, /* as in libpq */
};

/* Returns a bit for each default whose option is unset. An option that this version of libpq lacks gets none. */
static unsigned postgres_select_defaults(const PQconninfoOption *options)
{
    unsigned selected = 0;
    for (const PQconninfoOption *o = options; o->keyword != NULL; o++)
        for (unsigned i = 0; i < POSTGRES_DEFAULTS; i++)
            if (strcmp(o->keyword, postgres_defaults[i].key) == 0 && (o->val == NULL || o->val[0] == '\0'))
                selected |= 1u << i;
    return selected;
}

/* Starts a connection with the selected defaults and the given options. Later values win, and empty ones are ignored.
 * Only the address may change target_session_attrs: a setting that is shared with other programs must not lead a node
 * to the stale data of a standby. */
static PGconn *postgres_start_with(const char *where, unsigned defaults, const char *const keys[POSTGRES_OVERRIDES_MAX],
                                   const char *const values[POSTGRES_OVERRIDES_MAX])
{
    const char *all_keys[POSTGRES_OPTIONS_MAX + 1] = {"target_session_attrs", "dbname"};
    const char *all_values[POSTGRES_OPTIONS_MAX + 1] = {"read-write", where};
    size_t count = 2;
    for (unsigned i = 0; i < POSTGRES_DEFAULTS; i++)
        if ((defaults & 1u << i) != 0) {
            all_keys[count] = postgres_defaults[i].key;
            all_values[count++] = postgres_defaults[i].value;
        }
    for (unsigned i = 0; i < POSTGRES_OVERRIDES_MAX; i++) {
        all_keys[count] = keys[i];
        all_values[count++] = values[i];
    }
    return pq.connectStartParams(all_keys, all_values, 1);
}

PGconn *postgres_dial(const char *where, const struct postgres_address *address, enum postgres_target target)
{
    const char *const keys[] = {"host", "hostaddr", "port", "target_session_attrs", "sslmode"};
    /* libpq compares a certificate only with `host`, so an IP address must stand in for a missing name. */
    const bool lacks_name = address->tls == POSTGRES_TLS_VERIFIED && address->host[0] == '\0';
    const char *values[] = {lacks_name ? address->hostaddr : address->host, address->hostaddr, address->port,
                            target == POSTGRES_WRITABLE ? "any" : "", postgres_tls_sslmode(address->tls)};
    /* An empty value overrides nothing, but a list of two empty values does. */
    char lists[3][2 * sizeof address->host];
    for (int i = 0; i < 3 && address->has_gap; i++) {
        snprintf(lists[i], sizeof lists[i], "%.255s,%.255s", values[i], values[i]);
        values[i] = lists[i];
    }
    return postgres_start_with(where, address->defaults, keys, values);
}

bool postgres_is_same_address(const struct postgres_address *a, const struct postgres_address *b)
{
    return strcmp(a->host, b->host) == 0 && strcmp(a->hostaddr, b->hostaddr) == 0 && strcmp(a->port, b->port) == 0;
}

/* ---- Listing ---- */

/* Returns the options that the user has set, or NULL. Only a connection applies the service file that the URL
 * names, so one is started with an invalid option, which ends it before any I/O. */
static PQconninfoOption *postgres_effective_options(const char *where)
{
    static const char *const keys[POSTGRES_OVERRIDES_MAX] = {"gssencmode"};
    static const char *const values[POSTGRES_OVERRIDES_MAX] = {"invalid"};
    PGconn *conn = postgres_start_with(where, 0, keys, values);
    if (conn == NULL)
        return NULL;
    PQconninfoOption *options = pq.conninfo(conn);
    pq.finish(conn);
    return options;
}

static unsigned postgres_count_items(const char *list)
{
    unsigned count = list[0] != '\0';
    for (; *list != '\0'; list++)
        count += *list == ',';
    return count;
}

/* Copies item n of a list, or its only item. Returns whether the list has a gap there. */
static bool postgres_copy_item(const char *list, unsigned n, char *item, size_t size)
{
    const char *at = list;
    for (; n > 0 && strchr(at, ',') != NULL; n--)
        at = strchr(at, ',') + 1;
    snprintf(item, size, "%.*s", (int)strcspn(at, ","), at);
    return item[0] == '\0' && list[0] != '\0';
}

void postgres_add_address(struct postgres_hosts *hosts, const struct postgres_address *address)
{
    for (unsigned i = 0; i < hosts->count; i++)
        if (postgres_is_same_address(&hosts->addresses[i], address))
            return;
    if (hosts->count < POSTGRES_ADDRESSES_MAX)
        hosts->addresses[hosts->count++] = *address;
}

/* Adds each IP address of a host. */
static void postgres_resolve(struct postgres_hosts *hosts, struct postgres_address *address)
{
    const struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    const int error = getaddrinfo(address->host, NULL, &hints, &found);
    if (error != 0) {
        snprintf(hosts->error, sizeof hosts->error, "could not translate host name \"%.100s\" to address: %s\n",
                 address->host, gai_strerror(error));
        return;
    }
    for (const struct addrinfo *one = found; one != NULL; one = one->ai_next)
        if (getnameinfo(one->ai_addr, one->ai_addrlen, address->hostaddr, sizeof address->hostaddr, NULL, 0,
                        NI_NUMERICHOST) == 0)
            postgres_add_address(hosts, address);
    freeaddrinfo(found);
}

static void postgres_add_hosts(struct postgres_hosts *hosts, const char *names, const char *ips, const char *ports)
{
    const unsigned name_count = postgres_count_items(names), ip_count = postgres_count_items(ips);
    const unsigned port_count = postgres_count_items(ports);
    hosts->listed = ip_count > 0 ? ip_count : name_count > 0 ? name_count : 1;
    if ((name_count > 0 && name_count != hosts->listed) || (port_count > 1 && port_count != hosts->listed)) {
        postgres_add_address(hosts, &(struct postgres_address){.has_gap = false}); /* libpq explains the mismatch */
        return;
    }
    for (unsigned i = 0; i < hosts->listed; i++) {
        struct postgres_address address = {.has_gap = false};
        address.has_gap = postgres_copy_item(names, i, address.host, sizeof address.host);
        address.has_gap |= postgres_copy_item(ips, i, address.hostaddr, sizeof address.hostaddr);
        address.has_gap |= postgres_copy_item(ports, i, address.port, sizeof address.port);
        const bool is_socket = address.host[0] == '\0' || address.host[0] == '/' || address.host[0] == '@';
        if (is_socket || address.hostaddr[0] != '\0')
            postgres_add_address(hosts, &address);
        else
            postgres_resolve(hosts, &address);
    }
}

/* Shuffles the addresses. Among equally good servers, a search takes the one in use or else the first, so the order
 * only spreads the nodes over them. */
static void postgres_shuffle(struct postgres_hosts *hosts)
{
    uint32_t draws[POSTGRES_ADDRESSES_MAX];
    if (random_bytes(draws, sizeof draws) != MESH_OK)
        return;
    for (unsigned left = hosts->count; left > 1; left--) {
        struct postgres_address *drawn = &hosts->addresses[draws[left - 1] % left];
        const struct postgres_address last = hosts->addresses[left - 1];
        hosts->addresses[left - 1] = *drawn;
        *drawn = last;
    }
}

void postgres_list_hosts(const char *where, struct postgres_hosts *hosts)
{
    hosts->count = hosts->listed = 0;
    hosts->error[0] = '\0';
    PQconninfoOption *options = postgres_effective_options(where);
    if (options == NULL) {
        snprintf(hosts->error, sizeof hosts->error, "out of memory");
        return;
    }
    const char *target = pq_value(options, "target_session_attrs"), *timeout = pq_value(options, "connect_timeout");
    hosts->target = target[0] == '\0' || strcmp(target, "read-write") == 0 ? POSTGRES_WRITABLE
                    : strcmp(target, "prefer-standby") == 0                ? POSTGRES_PREFER_STANDBY
                                                                           : POSTGRES_ANY;
    char *end;
    long seconds = strtol(timeout[0] != '\0' ? timeout : POSTGRES_CONNECT_DEFAULT_S, &end, 10);
    seconds = seconds <= 0 || seconds > POSTGRES_CONNECT_MAX_S ? POSTGRES_CONNECT_MAX_S : seconds;
    hosts->connect_ms = (uint32_t)(seconds < POSTGRES_CONNECT_MIN_S ? POSTGRES_CONNECT_MIN_S : seconds) * 1000;
    if (end[strspn(end, " ")] != '\0')
        snprintf(hosts->error, sizeof hosts->error, "connect_timeout must be a number of seconds");
    else
        postgres_add_hosts(hosts, pq_value(options, "host"), pq_value(options, "hostaddr"), pq_value(options, "port"));
    const enum postgres_tls tls = postgres_tls_choose(where, options);
    for (struct postgres_address *a = hosts->addresses; a < hosts->addresses + hosts->count; a++) {
        a->defaults = postgres_select_defaults(options);
        a->tls = postgres_tls_is_remote(a->hostaddr) ? tls : POSTGRES_TLS_UNCHANGED;
    }
    if (strcmp(pq_value(options, "load_balance_hosts"), "random") == 0)
        postgres_shuffle(hosts);
    pq.conninfoFree(options);
}
