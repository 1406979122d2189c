/* Reads OpenTelemetry's environment variables into the settings of tracing (config.h). */
#ifndef ACTOR_TRACE_OTEL_H
#define ACTOR_TRACE_OTEL_H

#include <mesh/trace.h>

struct trace_config;
struct trace_warnings;

/* Fills the fields that the options have left 0 or NULL. */
void trace_environment_read(const mesh_trace_options *options, const struct trace_warnings *warnings,
                            struct trace_config *config);

#endif
