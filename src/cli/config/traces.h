/* The options of span export that a node's settings give. */
#ifndef CLI_CONFIG_TRACES_H
#define CLI_CONFIG_TRACES_H

#include <stdio.h>

#include <mesh/trace.h>

#include "cli/config/settings.h"

/* A setting that is not given stays 0 or NULL, so that OpenTelemetry's variables apply. The result points into s. */
mesh_trace_options traces_options(const struct settings *s);

/* Prints the variables that a node would ignore. Returns false, and prints why, if the settings themselves are invalid.
 */
bool traces_check(const struct settings *s, const char *command, FILE *to);

#endif
