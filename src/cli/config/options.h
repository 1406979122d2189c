/* The library's options as derived from a node's settings. Does no I/O. */
#ifndef CLI_CONFIG_OPTIONS_H
#define CLI_CONFIG_OPTIONS_H

#include <mesh.h>
#include <mesh/gateway.h>

#include "cli/config/settings.h"

enum { OPTIONS_STRATEGIES_MAX = 9 };

struct settings_options {
    mesh_node_options node;       /* without name and store */
    mesh_cluster_options cluster; /* without the cookies */
    mesh_gateway_options gateway;
    mesh_trace_options trace; /* a setting that is not given stays 0 or NULL, so that OpenTelemetry's variables apply */

    /* Storage for cluster.discovery: */
    mesh_discovery strategies[OPTIONS_STRATEGIES_MAX];
    mesh_gossip_options gossip, old_gossip;
    mesh_epmd_list_options connect, epmd;
    mesh_local_epmd_options local_epmd;
    mesh_erlang_hosts_options erlang_hosts;
    mesh_kubernetes_dns_options kubernetes_dns;
    mesh_kubernetes_dns_srv_options kubernetes_dns_srv;
    char in_namespace[2 * SYNTAX_NAME_MAX_BYTES]; /* includes the cluster domain */
    mesh_dns_poll_options dns_poll;
};

/* Fills in the options, which point into *s and *o. */
void options_init(struct settings_options *o, const struct settings *s);

#endif
