/* Environment variables in settings.
 *
 * Each setting has a variable, MESH_ plus its key in upper case (MESH_MAX_MAILBOX, MESH_GOSSIP_PORT). Values in the
 * configuration file can also refer to any variable: cookie: ${MESH_COOKIE}. */
#ifndef CLI_CONFIG_ENV_H
#define CLI_CONFIG_ENV_H

#include <stdio.h>

#include "cli/config/settings.h"

/* Reads the environment into empty settings. Ignores URLs in numeric settings, because Kubernetes sets MESH_PORT to
 * tcp://10.0.0.1:4369 for a service named mesh. On failure, returns false with a reason that names the variable. */
bool env_read(struct settings *s, mesh_reason *reason);

/* Removes the variables of all settings from the environment. */
void env_unset_settings(void);

/* Warns about variables that are one edit away from a known one, such as MESH_COOKEI. Other MESH_* variables may belong
 * to other programs and are ignored. */
void env_warn_typos(const char *command, FILE *to);

/* Formats a setting's variable name, such as "MESH_GOSSIP_PORT". Returns `out`. */
const char *env_name(enum setting which, char *out, size_t size);

/* Expands ${NAME} and ${NAME:-default}; $${ is a literal ${. Returns a string that the caller frees, with its length in
 * *filled. Returns NULL and sets `reason` for an unset variable or invalid syntax. */
char *env_expand(const char *text, size_t len, size_t *filled, mesh_reason *reason);

#endif
