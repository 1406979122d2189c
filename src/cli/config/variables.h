/* Settings and the environment.
 *
 * Every setting can come from a variable: MESH_ and the name of its key in capitals, as MESH_MAX_MAILBOX and
 * MESH_GOSSIP_PORT. And a value of the file may name variables: cookie: ${MESH_COOKIE}. */
#ifndef CLI_CONFIG_VARIABLES_H
#define CLI_CONFIG_VARIABLES_H

#include <stdio.h>

#include "cli/config/settings.h"

/* Reads the variables of this process into settings that have nothing given. A text such as tcp://10.0.0.1:4369, which
 * Kubernetes puts into MESH_PORT for a service with the name mesh, is none of ours. False, with the reason, which names
 * the variable. */
bool variables_read(struct settings *s, mesh_reason *reason);

/* Names on `to` the variables of this process that are one letter away from one of ours, MESH_COOKEI for example, as
 * not read, with what was probably meant. Others that begin with MESH_ belong to other programs: nothing is said. */
void variables_doubt(const char *verb, FILE *to);

/* The variable of a setting: "MESH_GOSSIP_PORT". */
const char *variable_name(enum setting which, char *out, size_t size);

/* Fills in ${NAME} and ${NAME:-what else}; $${ stands for ${. Returns the text, the caller's to free, and its length in
 * *filled; NULL, with the reason, when a variable is not set, or something else than this stands behind ${. */
char *variables_fill(const char *text, size_t len, size_t *filled, mesh_reason *reason);

#endif
