/* Option checks and error messages shared by the discovery strategies (mesh/discovery.h). The caller owns the strings
 * in options, which must stay valid until `start` returns. */
#ifndef NET_DISCOVERY_OPTIONS_H
#define NET_DISCOVERY_OPTIONS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/discovery.h>
#include <mesh/error.h>

#include "net/discovery/env.h"

#define EPMD_HOSTS_MAX 1024u

/* Validates an interval and a rate. On MESH_EINVAL, *reason names the strategy and the option; `interval` is the
 * strategy's name for its interval option. */
int discovery_check_timing(const char *strategy, const char *interval, uint32_t interval_ms, uint32_t per_second,
                           mesh_reason *reason);

/* Validates that a port is at most 65535. On MESH_EINVAL, *reason names the strategy and the option. */
int discovery_check_port(const char *strategy, const char *option, uint32_t port, mesh_reason *reason);

#endif
