/* The settings of fetches: secrets, services and allowed address ranges.
 *
 * Each secret and each service is one item of a list, in the syntax of its flag: NAME=FILE, or NAME,OPTION=VALUE,...
 * In the second, a backslash makes the next character literal. The library validates the items as it adds them. */
#ifndef CLI_CONFIG_OUTSIDE_H
#define CLI_CONFIG_OUTSIDE_H

#include <stdio.h>

#include "cli/config/resolve.h"

struct outside_problem {
    enum setting which;
    unsigned line; /* the line of the faulty item, if it comes from the file */
    mesh_reason reason;
};

/* Checks the options of a service, which may be incomplete. Does no I/O. */
bool outside_check_service(const char *item, mesh_reason *reason);

/* Adds the settings to a node. Without reads_files, each secret gets a placeholder, and TLS files are omitted. */
bool outside_add(mesh_node *node, const struct resolved *r, bool reads_files, struct outside_problem *problem);

/* Like outside_add, with a temporary node. */
bool outside_check(const struct resolved *r, bool reads_files, struct outside_problem *problem);

/* Prints a secret or a service that outside_check has accepted, without the parts that may be a key. */
void outside_print(const struct resolved *r, enum setting which, const char *item, FILE *to);

#endif
