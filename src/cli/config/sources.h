/* The sources of a node's settings: the configuration file, the environment and the flags. resolve.h merges them. */
#ifndef CLI_CONFIG_SOURCES_H
#define CLI_CONFIG_SOURCES_H

#include <stdio.h>

#include <mesh/bytes.h>

#include "cli/config/settings.h"
#include "cli/text/args.h"

/* ---- config.c: the YAML file ---- */

#define CONFIG_MAX_BYTES (1u << 20)

/* Parses a configuration into empty settings. `name` is the file name for error messages. On failure, returns false
 * with the reason "FILE:LINE: ..."; `s` may then only be freed. */
bool config_parse(struct settings *s, const char *name, mesh_bytes text, mesh_reason *reason);

/* Reads a file and calls config_parse. The reason for an I/O error is "FILE: ...". */
bool config_read(struct settings *s, const char *path, mesh_reason *reason);

/* ---- env.c: environment variables ---- */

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

/* ---- flags.c: command-line flags, and their help text ---- */

/* Parses the flag of a setting, consuming the next argument if it is the value. Repeating a list's flag appends to the
 * list. On failure, returns false with a reason such as "--port: expected ...". */
bool flags_parse(struct settings *s, enum setting which, struct args *args, const struct arg *arg, mesh_reason *reason);

/* Prints the common settings, then the others by subject. Omits those of the gateway unless `http` is true. */
void flags_help(FILE *to, bool http);

/* Whether the flag's value may contain a secret. A stray word after it may be the rest, and must not be printed. */
bool flags_has_secret(const struct arg *arg);

#endif
