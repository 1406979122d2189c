/* The settings that should be equal on the nodes of a cluster. */
#ifndef CLI_CONFIG_SHARED_H
#define CLI_CONFIG_SHARED_H

#include <mesh/term.h>

#include "cli/config/settings.h"

/* Builds their report for mesh_report_set in an empty buffer. Errors: MESH_ENOMEM. */
int shared_settings_build(const struct settings *s, mesh_buf *out);

#endif
