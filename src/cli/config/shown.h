/* The values that `mesh check-config` prints and `mesh run` logs and reports, without secrets. */
#ifndef CLI_CONFIG_SHOWN_H
#define CLI_CONFIG_SHOWN_H

#include <mesh/term.h>

#include "cli/config/setting_defs.h"

struct resolved;
struct settings;

struct shown_value {
    char *text;
    char *json; /* the value as JSON, or NULL if that is just `text` as a string */
};

/* Returns a setting's value for display. The secrets and services must have passed outside_check. The caller passes the
 * result to shown_value_fini. Aborts if out of memory. */
struct shown_value shown_value_of(const struct resolved *r, enum setting which);
void shown_value_fini(struct shown_value *value);

/* Builds the report (mesh_report_set) of the settings that should be equal on the nodes of a cluster, in an empty
 * buffer. Errors: MESH_ENOMEM. */
int shown_report_shared(const struct settings *s, mesh_buf *out);

#endif
