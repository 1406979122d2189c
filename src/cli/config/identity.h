/* A node's full name and cookie, derived from the settings by the same rules as erl uses. */
#ifndef CLI_CONFIG_IDENTITY_H
#define CLI_CONFIG_IDENTITY_H

#include <mesh/node.h>

#include "cli/config/settings.h"

#define COOKIE_SIZE 256 /* maximum length plus the NUL */

/* This machine's host name. */
struct host {
    char full[MESH_NAME_SIZE];       /* fully qualified; "" if there is no domain */
    char short_name[MESH_NAME_SIZE]; /* up to the first dot; "" if there is no host name */
};

/* Reads the host name. If it has no domain and `look_up` is true, queries the resolver, which may take seconds. */
void host_read(struct host *host, bool look_up);

enum { HOSTS_LOCAL_MAX = 128 };

/* Lists this machine's distinct names and addresses, likeliest host of a local node first. Returns their number. */
size_t hosts_list_local(char hosts[HOSTS_LOCAL_MAX][MESH_NAME_SIZE]);

/* Builds the full node name from --name or --sname, adding the host if it is missing; "" if neither is set. The host of
 * a short name must have no dot. On failure, returns false and sets `reason` and the offending setting. */
bool identity_name(const struct settings *s, const struct host *host, char name[MESH_NAME_SIZE], enum setting *which,
                   mesh_reason *reason);

/* Determines the cookie file: "" if the cookie itself is set, else cookie-file, else .erlang.cookie in `home` (may be
 * NULL) or in .config/erlang. Returns false if no path can be formed or it is too long. */
bool identity_cookie_file(const struct settings *s, const char *home, char *path, size_t size, mesh_reason *reason);

/* Reads a cookie as erl does: one line of printable ASCII, followed only by spaces and newlines. The file must be a
 * regular file without group or other permissions. The reason for a failure starts with the path. */
bool cookie_read(const char *path, char cookie[COOKIE_SIZE], mesh_reason *reason);

bool cookie_parse(const char *text, size_t len, char cookie[COOKIE_SIZE], mesh_reason *reason);

#endif
