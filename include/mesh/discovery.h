/* Discovery: the strategies by which nodes find each other, and their options.
 *
 * A strategy continuously reports the nodes that should be connected, so a node that restarts is reconnected
 * automatically. Strategies and options have libcluster's names, with a unit suffix on times. A field left 0 or NULL
 * takes its default, unless it is marked as required. See docs/reference/discovery.md. */
#ifndef MESH_DISCOVERY_H
#define MESH_DISCOVERY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Options of the "gossip" strategy, which announces the node by UDP every few seconds. It is compatible with
 * libcluster's Cluster.Strategy.Gossip. */
typedef struct mesh_gossip_options {
    uint32_t port;              /* UDP port, 1 to 65535; default 45892 */
    const char *if_addr;        /* IPv4 address to bind; default 0.0.0.0 */
    const char *multicast_if;   /* IPv4 address of the multicast interface; default: the system's choice */
    const char *multicast_addr; /* multicast group, or broadcast address; default 233.252.1.32 */
    uint32_t multicast_ttl;     /* time to live of multicast packets, 1 to 255; default 1 */
    bool broadcast_only;        /* use broadcast instead of multicast, to the address in multicast_addr */
    const char *secret;         /* encryption secret of 1 or more bytes, shared by all nodes; default: no encryption */
    uint32_t per_second;        /* maximum node names tried per second, 1 to 10,000; default 32 */
} mesh_gossip_options;

/* Options of the "epmd" strategy, which connects to a fixed list of nodes. */
typedef struct mesh_epmd_list_options {
    const char *const *hosts; /* full node names (name@host), despite libcluster's word "hosts"; required */
    size_t count;             /* number of entries in hosts, 1 to 1024 */
    uint32_t timeout_ms;      /* maximum interval in ms between attempts to connect to a node; default 1000 */
    uint32_t per_second;      /* maximum node names tried per second, 1 to 10,000; default 32 */
} mesh_epmd_list_options;

/* Options of the "local_epmd" strategy, which connects to every node registered with this machine's epmd. */
typedef struct mesh_local_epmd_options {
    uint32_t timeout_ms; /* interval in ms between queries to epmd; default 5000 */
    uint32_t epmd_port;  /* epmd's TCP port; default: ERL_EPMD_PORT, or else 4369 */
    uint32_t per_second; /* maximum node names tried per second, 1 to 10,000; default 32 */
} mesh_local_epmd_options;

/* Options of the "erlang_hosts" strategy, which reads host names from a file like net_adm:world/0, and connects to
 * every node registered with those hosts' epmds. */
typedef struct mesh_erlang_hosts_options {
    const char *file;    /* path of the hosts file; default: .hosts.erlang in the working directory, or else in $HOME */
    uint32_t timeout_ms; /* interval in ms between queries to the epmds; default 5000 */
    uint32_t epmd_port;  /* the epmds' TCP port; default: ERL_EPMD_PORT, or else 4369 */
    uint32_t per_second; /* maximum node names tried per second, 1 to 10,000; default 32 */
} mesh_erlang_hosts_options;

/* Options of the "kubernetes_dns" strategy, which connects to APPLICATION_NAME@ADDRESS for each address of a headless
 * Kubernetes service. */
typedef struct mesh_kubernetes_dns_options {
    /* DNS name of the service; the system's search list applies unless it ends in a dot; required */
    const char *service;
    const char *application_name; /* the part of node names before the @: 1 to 63 letters, digits, - and _; required */
    uint32_t polling_interval_ms; /* interval in ms between DNS queries; default 5000 */
    const char *server;           /* DNS server as ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT; default: the system's */
    uint32_t per_second;          /* maximum node names tried per second, 1 to 10,000; default 32 */
} mesh_kubernetes_dns_options;

/* Options of the "kubernetes_dns_srv" strategy, which finds the pods of a StatefulSet in the SRV records of its
 * headless service, and connects to APPLICATION_NAME@POD.SERVICE.NAMESPACE.svc.cluster.local. For another cluster
 * domain, write the namespace as NAMESPACE.svc.DOMAIN or set the environment variable CLUSTER_DOMAIN. */
typedef struct mesh_kubernetes_dns_srv_options {
    const char *service;          /* the headless service, as _PORT._tcp.NAME or, with CoreDNS, NAME; required */
    const char *application_name; /* the part of node names before the @; required */
    const char *in_namespace;     /* Kubernetes namespace (libcluster's `namespace`, a keyword in C++); required */
    uint32_t polling_interval_ms; /* interval in ms between DNS queries; default 5000 */
    const char *server;           /* DNS server as ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT; default: the system's */
    uint32_t per_second;          /* maximum node names tried per second, 1 to 10,000; default 32 */
} mesh_kubernetes_dns_srv_options;

/* Options of the "dns_poll" strategy, which connects to NODE_BASENAME@ADDRESS for each address of a DNS name. */
typedef struct mesh_dns_poll_options {
    const char *query;         /* the DNS name to resolve, as given or else with the search list; required */
    const char *node_basename; /* the part of node names before the @: 1 to 63 letters, digits, - and _; required */
    uint32_t poll_interval_ms; /* interval in ms between DNS queries; default 5000 */
    const char *server;        /* DNS server as ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT; default: the system's */
    uint32_t per_second;       /* maximum node names tried per second, 1 to 10,000; default 32 */
} mesh_dns_poll_options;

/* A discovery strategy with its options, for mesh_cluster_options.discovery. */
typedef struct mesh_discovery {
    const char *strategy; /* the strategy's name, such as "gossip" or "dns_poll" */
    const void *options;  /* the strategy's options struct, such as mesh_gossip_options; NULL for the defaults */
} mesh_discovery;

#ifdef __cplusplus
}
#endif

#endif
